/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/agent/agent_follow.h"

#include <daos_errno.h>
#include <semaphore.h>
#include <stdlib.h>
#include <time.h>

#include "platform/platform.h"

#define INTERVAL_S 60

struct agent_follow {
	void (*ask)(void *arg);
	void               *arg;
	sem_t               stop;
	struct plat_thread *thread;
};

static void
follow_thread(void *arg)
{
	struct agent_follow *follow = arg;
	struct timespec      until;

	do {
		follow->ask(follow->arg);
		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_sec += INTERVAL_S;
	} while (sem_clockwait(&follow->stop, CLOCK_MONOTONIC, &until) != 0);
}

int
agent_follow_start(void (*ask)(void *arg), void *arg, struct agent_follow **ret_follow)
{
	struct agent_follow *follow = calloc(1, sizeof(*follow));
	int                  rc;

	if (follow == NULL)
		return -DER_NOMEM;
	follow->ask = ask;
	follow->arg = arg;
	sem_init(&follow->stop, 0, 0);
	rc = plat_thread_create("follow", follow_thread, follow, &follow->thread);
	if (rc == 0)
		*ret_follow = follow;
	else
		agent_follow_stop(follow);
	return rc;
}

void
agent_follow_stop(struct agent_follow *follow)
{
	if (follow == NULL)
		return;
	sem_post(&follow->stop);
	if (follow->thread != NULL)
		plat_thread_join(follow->thread);
	sem_destroy(&follow->stop);
	free(follow);
}
