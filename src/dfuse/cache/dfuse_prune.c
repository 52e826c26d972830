/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The limit on the inodes of a mount. dfuse must keep an inode for as long as the kernel knows it, and the kernel does not count
 * dfuse's memory. So above the limit, dfuse asks the kernel to forget the closed files that were looked up least recently.
 */
#include "dfuse/dfuse.h"

#include <linux/fuse.h>
#include <unistd.h>
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

#define NOTIFY_PRUNE 9 /* Linux 6.18 */
#define BATCH_NR     256
#define CHECKS_NR    8 /* while as many inodes are made as the limit allows */

/** It has no reference, so the inode may be freed meanwhile. */
struct victim {
	uint64_t      used_at;
	const void   *space;
	daos_obj_id_t oid;
};

struct victims {
	struct dfuse  *d;
	struct victim *v;
	size_t         nr, room;
};

static uint64_t
inode_nr_max(const struct dfuse *d)
{
	return d->args.inode_nr_max != 0 ? d->args.inode_nr_max : DFUSE_INODE_NR_DEFAULT;
}

static void
victim_add(struct dfuse_ientry *e, void *arg)
{
	struct dfuse_inode *inode = CONTAINER_OF(e, struct dfuse_inode, ie);
	struct victims     *victims = arg;

	if (victims->nr < victims->room && inode->cont != NULL && __atomic_load_n(&inode->open_nr, __ATOMIC_RELAXED) == 0)
		victims->v[victims->nr++] = (struct victim){inode->used_at, e->space, e->oid};
}

static int
victims_compare(const void *a, const void *b)
{
	uint64_t first = ((const struct victim *)a)->used_at, second = ((const struct victim *)b)->used_at;

	return (first > second) - (first < second);
}

/** Runs on a helper thread, because it takes long. */
static int
victims_list(void *arg)
{
	struct victims *victims = arg;

	dfuse_itable_each(victims->d->itable, victim_add, victims);
	qsort(victims->v, victims->nr, sizeof(*victims->v), victims_compare);
	return 0;
}

struct prune_job {
	int device_fd;
	struct {
		struct fuse_out_header header;
		uint32_t               nr, unused[3];
		uint64_t               nodes[BATCH_NR];
	} message;
};

/** Runs on a helper thread, because the kernel may need a worker to free an inode. EINVAL: it is too old */
static int
prune_send(void *arg)
{
	struct prune_job *job = arg;

	job->message.header.error = NOTIFY_PRUNE;
	job->message.header.len = sizeof(job->message) - (BATCH_NR - job->message.nr) * sizeof(uint64_t);
	return write(job->device_fd, &job->message, job->message.header.len) < 0 ? errno : 0;
}

static MAY_YIELD void
batch_prune(struct dfuse *d, const struct victim *victims, size_t nr)
{
	struct prune_job    job = {.device_fd = fuse_session_fd(d->session)};
	struct dfuse_inode *inodes[BATCH_NR];
	int                 rc;

	for (size_t i = 0; i < nr; i++) {
		struct dfuse_ientry *e = dfuse_itable_find(d->itable, victims[i].space, victims[i].oid);

		if (e == NULL)
			continue;
		inodes[job.message.nr] = CONTAINER_OF(e, struct dfuse_inode, ie);
		job.message.nodes[job.message.nr] = dfuse_ino_of(d, inodes[job.message.nr]);
		job.message.nr++;
	}
	restart_busy_add(d, 1);
	rc = ult_offload(prune_send, &job);
	restart_busy_add(d, -1);
	for (uint32_t i = 0; i < job.message.nr; i++) {
		/* An older kernel drops a name even if it is in use, which would break getcwd(3) below a directory. */
		if (rc == EINVAL && !S_ISDIR(inodes[i]->st.st_mode) && !dfuse_has_ended())
			(void)!dfuse_name_forget(d, inodes[i]);
		inodes[i]->used_at = plat_now_ns(); /* if the kernel keeps it, others come first the next time */
		dfuse_inode_put(d, inodes[i], 1);
	}
}

static MAY_YIELD void
surplus_prune(struct dfuse *d)
{
	uint64_t       step_nr = inode_nr_max(d) / CHECKS_NR;
	struct victims victims = {.d = d, .room = dfuse_itable_nr(d->itable)};
	size_t         nr;

	if (victims.room + step_nr <= inode_nr_max(d))
		return;
	victims.v = malloc(victims.room * sizeof(*victims.v));
	if (victims.v != NULL)
		(void)ult_offload(victims_list, &victims);
	nr = MIN_OF(victims.nr, victims.room + 2 * step_nr - inode_nr_max(d));
	for (size_t at = 0; at < nr && !dfuse_has_ended(); at += BATCH_NR)
		batch_prune(d, victims.v + at, MIN_OF(nr - at, (size_t)BATCH_NR));
	free(victims.v);
}

static MAY_YIELD void
pruner_run(void *arg)
{
	struct dfuse *d = arg;

	for (uint32_t due_nr = d->prune_due_nr; due_nr > 0; due_nr = atomic_fetch_sub(&d->prune_due_nr, due_nr) - due_nr)
		surplus_prune(d);
}

void
dfuse_prune_note(struct dfuse *d)
{
	if (++d->made_inode_nr % (inode_nr_max(d) / CHECKS_NR) == 0 && d->prune_due_nr++ == 0 && dfuse_aside(pruner_run, d) != 0)
		d->prune_due_nr = 0;
}
