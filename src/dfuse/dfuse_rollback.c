/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Notices a rollback, retires the container that was open, and gives the mount a new root. */
#include "dfuse/dfuse.h"

#include <linux/fuse.h>
#include "client/client_internal.h"
#include "container/cont_client.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfuse/dfuse_snap.h"
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

#define WAIT_NS     (30 * NSEC_PER_SEC) /* an exclusive handle can also belong to a check that takes hours */
#define POLL_MIN_NS (10 * NSEC_PER_MSEC)
#define POLL_MAX_NS (250 * NSEC_PER_MSEC)

/** Returns the container whose handle @inode uses, or NULL. */
static struct dfuse_cont *
live_cont_of(const struct dfuse_inode *inode)
{
	if (inode->cont == NULL)
		return inode->snaps_of;
	return inode->cont->live != NULL ? inode->cont->live : inode->cont;
}

bool
dfuse_cont_is_stale(const struct dfuse_cont *cont)
{
	enum dfuse_cont_state state;

	if (cont == NULL)
		return false;
	state = (cont->live != NULL ? cont->live : cont)->rollback.state;
	return state == DFUSE_CONT_DROPPING || state == DFUSE_CONT_STALE;
}

static bool
is_in_doubt(const struct dfuse_cont *cont)
{
	enum dfuse_cont_state state = cont->rollback.state;

	return (state == DFUSE_CONT_REFUSED || state == DFUSE_CONT_CHECKING) && plat_now_ns() < cont->rollback.wait_until_ns;
}

static bool
state_change(struct dfuse_rollback *rollback, enum dfuse_cont_state from, enum dfuse_cont_state to)
{
	return atomic_compare_exchange_strong(&rollback->state, &from, to);
}

static void
on_refusal(struct dc_refusal_watch *watch)
{
	struct dfuse_rollback *rollback = CONTAINER_OF(watch, struct dfuse_rollback, watch);

	if (rollback->state != DFUSE_CONT_OPEN)
		return;
	rollback->wait_until_ns = UINT64_MAX; /* the time counts from the start of the check */
	(void)state_change(rollback, DFUSE_CONT_OPEN, DFUSE_CONT_REFUSED);
}

/** Not 0 if the handle reads a snapshot. */
static daos_epoch_t
handle_epoch(daos_handle_t coh)
{
	struct dc_cont *handle = dc_hdl2cont(client_current(), coh);
	daos_epoch_t    epoch = handle->dc_snap;

	dc_cont_put(handle);
	return epoch;
}

/** With --export, a file has the same node before and after a rollback. Old and new writes could not be told apart. */
void
dfuse_rollback_init(struct dfuse *d, struct dfuse_cont *cont)
{
	cont->rollback.d = d;
	cont->rollback.last = dc_cont_last_rollback(client_current(), cont->coh);
	cont->rollback.watch.on_refusal = on_refusal;
	if (d->args.exported)
		return;
	/* The next daemon may get a later state of a follower's copy. For open files that is like a rollback. */
	cont->rollback.last = handle_epoch(cont->coh) ?: cont->rollback.last;
	dc_cont_watch_refusals(client_current(), cont->coh, &cont->rollback.watch);
}

/* ---- the kernel's caches ---- */

/** The nodes need no references. If the kernel forgets one meanwhile, at worst another file loses its cache. */
struct drop_job {
	struct dfuse_cont *cont;
	off_t              from; /* -1 drops attributes, and 0 also drops pages */
	fuse_ino_t        *nodes;
	size_t             nr, nr_max;
};

static void
node_collect(struct dfuse_ientry *e, void *arg)
{
	struct dfuse_inode *inode = CONTAINER_OF(e, struct dfuse_inode, ie);
	struct drop_job    *job = arg;

	if (live_cont_of(inode) != job->cont)
		return;
	restart_node_retire(inode);
	if (job->nr++ < job->nr_max)
		job->nodes[job->nr - 1] = dfuse_ino_of(job->cont->rollback.d, inode);
}

/** Runs on a helper thread, because the kernel waits until the workers have refused its dirty pages. */
static int
drop_run(void *arg)
{
	struct drop_job *job = arg;
	struct dfuse    *d = job->cont->rollback.d;

	do {
		free(job->nodes);
		job->nr_max = job->nr + 1024;
		job->nr = 0;
		job->nodes = calloc(job->nr_max, sizeof(*job->nodes));
		if (job->nodes == NULL)
			return ENOMEM;
		dfuse_itable_each(d->itable, node_collect, job);
	} while (job->nr > job->nr_max);
	for (size_t i = 0; i < job->nr && !fuse_session_exited(d->session); i++)
		(void)fuse_lowlevel_notify_inval_inode(d->session, job->nodes[i], job->from, 0);
	free(job->nodes);
	return 0;
}

static MAY_YIELD void
kernel_drop(struct dfuse_cont *cont, off_t from)
{
	while (ult_offload(drop_run, &(struct drop_job){.cont = cont, .from = from}) != 0 && dfuse_pause(POLL_MAX_NS))
		;
}

/* ---- opening the container again ---- */

/** A snapshot that was mounted by its name has its epoch only in its handle. */
static daos_epoch_t
snapshot_epoch(const struct dfuse_cont *snap)
{
	daos_handle_t coh = DAOS_HDL_INVAL;
	daos_epoch_t  epoch;

	(void)dfs_cont_get(snap->dfs, &coh);
	epoch = handle_epoch(coh);
	(void)dfs_cont_put(snap->dfs, coh);
	return epoch;
}

/** Returns when the fate of @cont is known, or has been awaited for too long. */
static MAY_YIELD void
check_await(struct dfuse_cont *cont)
{
	do
		dfuse_rollback_check(cont);
	while (is_in_doubt(cont) && dfuse_pause(POLL_MIN_NS));
}

/** Finds the root of the container or snapshot that takes the place of @stale. */
static MAY_YIELD int
successor_root_get(struct dfuse *d, const struct dfuse_cont *stale, struct dfuse_inode **ret_inode)
{
	char               name[DAOS_UUID_STR_SIZE];
	struct dfuse_cont *live, *cont;
	int                rc;

	uuid_unparse_lower(stale->uuid, name);
	rc = dfuse_cont_get(d, stale->pool, name, &live);
	if (rc != 0)
		return rc;
	cont = live;
	if (stale->live != NULL)
		rc = dfuse_snap_get(d, live, snapshot_epoch(stale), NULL, &cont);
	if (rc == 0)
		rc = dfuse_inode_get_cont(d, cont, ret_inode);
	if (rc == EINVAL) /* there may have been another rollback */
		on_refusal(&live->rollback.watch);
	dfuse_rollback_check(live);
	return rc;
}

MAY_YIELD int
dfuse_rollback_get_root(struct dfuse *d, struct dfuse_cont *cont, struct dfuse_inode **ret_inode)
{
	int rc = dfuse_inode_get_cont(d, cont, ret_inode);

	if (rc == 0)
		return 0;
	check_await(cont);
	return dfuse_cont_is_stale(cont) ? successor_root_get(d, cont, ret_inode) : rc;
}

/** Replaces a stale root. The old inode keeps its reference, because requests use the root without one. */
static MAY_YIELD void
root_renew(struct dfuse *d)
{
	struct dfuse_inode *old, *root;
	int                 rc = 0;

	ult_mutex_lock(&d->root_lock);
	old = d->root;
	if (old->cont != NULL && live_cont_of(old)->rollback.state == DFUSE_CONT_STALE) {
		rc = successor_root_get(d, old->cont, &root);
		if (rc == 0) {
			old->was_root = true;
			restart_root_save(d, root);
			d->root = root;
		}
	}
	ult_mutex_unlock(&d->root_lock);
	if (rc != 0)
		D_WARN("cannot open the container after its rollback; the next call tries again: %s\n", strerror(rc));
}

/* ---- the check ---- */

static MAY_YIELD void
cont_retire(struct dfuse *d, struct dfuse_cont *cont)
{
	D_WARN("container " DF_UUID " was closed for a rollback; programs must open their files again\n", DP_UUID(cont->uuid));
	cont->rollback.state = DFUSE_CONT_DROPPING;
	restart_cont_retire(cont);
	dfs_leases_stop(cont->dfs);
	dfs_reaper_stop(cont->dfs);
	readlease_retire(cont);
	kernel_drop(cont, -1);
	cont->rollback.state = DFUSE_CONT_STALE;
	if (!dfuse_has_ended())
		root_renew(d);
	kernel_drop(cont, 0);
}

static MAY_YIELD void
check_run(void *arg)
{
	struct dfuse_cont           *cont = arg;
	bool                         is_rolled_back = false;
	struct dc_cont_eviction_args args = {cont->coh, &is_rolled_back};
	uint64_t                     pause_ns = POLL_MIN_NS, until_ns = plat_now_ns() + WAIT_NS;
	int                          rc;

	do {
		cont->rollback.wait_until_ns = until_ns;
		rc = client_run(dc_cont_query_eviction, &args, sizeof(args), NULL);
		pause_ns = MIN_OF(2 * pause_ns, plat_now_ns() < until_ns ? POLL_MAX_NS : NSEC_PER_SEC);
	} while (rc == -DER_BUSY && dfuse_pause(pause_ns));
	if (is_rolled_back)
		cont_retire(cont->rollback.d, cont);
	else if (rc == -DER_NO_HDL || rc == -DER_NONEXIST || rc == -DER_UNREG)
		cont->rollback.state = DFUSE_CONT_EVICTED;
	else /* after another error, the next refusal starts another check */
		cont->rollback.state = DFUSE_CONT_OPEN;
}

void
dfuse_rollback_check(struct dfuse_cont *cont)
{
	if (state_change(&cont->rollback, DFUSE_CONT_REFUSED, DFUSE_CONT_CHECKING) && dfuse_aside(check_run, cont) != 0)
		cont->rollback.state = DFUSE_CONT_OPEN;
}

/* ---- requests ---- */

/** These requests only free memory, or name a node that the kernel may not know. */
static bool
is_always_admitted(const struct fuse_in_header *hdr)
{
	return hdr->nodeid == 0 || hdr->opcode == FUSE_FORGET || hdr->opcode == FUSE_BATCH_FORGET || hdr->opcode == FUSE_RELEASE ||
	       hdr->opcode == FUSE_RELEASEDIR || (hdr->opcode == FUSE_LOOKUP && strcmp((const char *)(hdr + 1), ".") == 0);
}

static struct dfuse_cont *
cont_of_node(struct dfuse *d, fuse_ino_t node)
{
	struct dfuse_inode *inode = node == 0 ? NULL : dfuse_inode_of(d, node);

	return inode == NULL ? NULL : live_cont_of(inode);
}

/** A change does not move to the new root, because the kernel has checked it against the old tree. */
static MAY_YIELD void
request_await(struct dfuse *d, struct dfuse_running_req *run, bool is_of_root, bool is_change)
{
	dfuse_request_waits(true);
	check_await(run->cont);
	while (is_of_root && run->cont->rollback.state == DFUSE_CONT_DROPPING && dfuse_pause(POLL_MIN_NS))
		;
	if (is_of_root && !is_change) {
		root_renew(d);
		run->cont = live_cont_of(d->root);
	}
	dfuse_request_waits(false);
}

static bool
is_close_by_reader(const struct fuse_buf *buf)
{
	const struct fuse_flush_in *flush = dfuse_request_body(buf, sizeof(*flush));

	return ((const struct fuse_in_header *)buf->mem)->opcode == FUSE_FLUSH && flush != NULL && !(flush->fh & DFUSE_FH_WRITES);
}

MAY_YIELD bool
dfuse_rollback_admit(struct dfuse *d, struct dfuse_running_req *run, const struct fuse_buf *buf, bool is_change)
{
	const struct fuse_in_header *hdr = buf->mem;
	struct dfuse_cont           *second;
	bool                         has_waited;

	if (d->args.exported || is_always_admitted(hdr))
		return true;
	run->cont = cont_of_node(d, hdr->nodeid);
	second = is_change ? cont_of_node(d, dfuse_request_second_node(buf)) : NULL;
	has_waited = run->cont != NULL && run->cont->rollback.state != DFUSE_CONT_OPEN;
	if (UNLIKELY(has_waited))
		request_await(d, run, hdr->nodeid == FUSE_ROOT_ID, is_change);
	/* If the program was killed during the wait, the kernel may have forgotten the node. */
	if (UNLIKELY(dfuse_cont_is_stale(run->cont) || dfuse_cont_is_stale(second) || (has_waited && run->answered))) {
		dfuse_io_reply(d, hdr->unique, is_close_by_reader(buf) ? 0 : ESTALE);
		return false;
	}
	return true;
}

int
dfuse_rollback_errno(struct dfuse *d, uint64_t unique, int error)
{
	struct dfuse_running_req *run = error == EINVAL ? dfuse_running_get(&d->running, unique) : NULL;

	if (run == NULL || run->cont == NULL)
		return error;
	dfuse_rollback_check(run->cont);
	return is_in_doubt(run->cont) || dfuse_cont_is_stale(run->cont) ? ESTALE : error;
}
