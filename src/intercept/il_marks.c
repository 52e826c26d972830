/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "intercept/il_marks.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/shm.h>

struct segment {
	struct segment                  *next;
	const struct dfuse_bypass_marks *marks;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* of the list */
static struct segment *segments;

static const struct dfuse_bypass_marks *
marks_attach(int id, uint64_t token)
{
	const struct dfuse_bypass_marks *marks;
	struct shmid_ds                  segment;

	if (shmctl(id, IPC_STAT, &segment) != 0 || segment.shm_segsz != sizeof(*marks))
		return NULL;
	marks = shmat(id, NULL, SHM_RDONLY);
	if ((intptr_t)marks == -1)
		return NULL;
	if (marks->token == token)
		return marks;
	(void)shmdt(marks);
	return NULL;
}

/** The caller holds the lock. */
static struct segment *
segment_add(int id, uint64_t token)
{
	struct segment *segment = malloc(sizeof(*segment));

	if (segment == NULL)
		return NULL;
	*segment = (struct segment){segments, marks_attach(id, token)};
	if (segment->marks == NULL) {
		free(segment);
		return NULL;
	}
	segments = segment;
	return segment;
}

const struct dfuse_bypass_marks *
il_marks_get(int id, uint64_t token)
{
	struct segment *segment;

	pthread_mutex_lock(&lock);
	segment = segments;
	while (segment != NULL && segment->marks->token != token)
		segment = segment->next;
	if (segment == NULL)
		segment = segment_add(id, token);
	pthread_mutex_unlock(&lock);
	return segment == NULL ? NULL : segment->marks;
}
