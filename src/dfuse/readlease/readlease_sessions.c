/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Keeps a session with each target of a container's pool, and follows the requests of the kernel. One task for each container
 * starts a *keeper* task for each target, and starts them again when the pool map changes. All of them run on one worker.
 */
#include "dfuse/readlease/readlease_internal.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include "client/client_internal.h"
#include "object/obj_client.h"
#include "platform/platform.h"

#define RETRY_MIN_NS (20 * NSEC_PER_MSEC)
#define RETRY_MAX_NS NSEC_PER_SEC
#define END_POLL_NS  (250 * NSEC_PER_MSEC)
#define FIRST_TRY_NS (2 * NSEC_PER_SEC) /* the first requests of a container wait this long for its sessions */

/** The sessions under one version of the pool map. */
struct session_set {
	struct readlease *rl;
	daos_handle_t     oh;
	uint32_t          map_version, nr;
	uint32_t          untried_nr; /**< keepers that have no reply to their first request yet */
	bool              is_ending, has_warned;
	struct keeper    *keepers;
};

struct keeper {
	struct session_set *set;
	struct ult         *ult;
	uint32_t            target_id;
	uint64_t            serial, acked_nr;
	uint64_t            until_ns; /**< 0: it has no session */
};

/* ---- one session ---- */

/** The lease lasts as long as the shortest session. The caller holds the lock. */
static void
lease_update(struct session_set *set)
{
	uint64_t until_ns = dfuse_cont_is_stale(set->rl->cont) ? 0 : UINT64_MAX;

	for (uint32_t i = 0; i < set->nr; i++)
		until_ns = MIN_OF(until_ns, set->keepers[i].until_ns);
	readlease_until_set(set->rl, until_ns > plat_boot_ns() ? until_ns : 0);
}

/** Sends one request, and drops what the reply recalls. After an error, or OBJ_READ_LEASE_GIVE, the keeper has no session. */
static MAY_YIELD int
session_step(struct keeper *keeper, enum obj_read_lease_step step)
{
	struct session_set          *set = keeper->set;
	struct dc_read_lease_recalls recalls = {0};
	dc_obj_read_lease_t args = {set->oh, keeper->target_id, set->map_version, step, keeper->serial, keeper->acked_nr, &recalls};
	uint64_t            sent_ns = plat_boot_ns();
	int                 rc = client_run(dc_obj_read_lease_task, &args, sizeof(args), NULL);

	if (rc == -DER_NO_HDL)
		dfuse_rollback_check(set->rl->cont);
	readlease_lock(set->rl);
	if (rc == 0 && step == OBJ_READ_LEASE_KEEP && plat_boot_ns() >= keeper->until_ns)
		rc = -DER_TIMEDOUT;
	for (uint32_t i = 0; rc == 0 && i < recalls.nr; i++)
		readlease_slot_recall(set->rl, recalls.slots[i]);
	keeper->acked_nr += recalls.nr;
	keeper->until_ns = rc == 0 && step != OBJ_READ_LEASE_GIVE ? sent_ns + OBJ_READ_LEASE_NS : 0;
	lease_update(set);
	readlease_unlock(set->rl);
	readlease_flush(set->rl);
	readlease_pages_flush(set->rl);
	return rc;
}

/** The target lets writers go on as soon as it hears of the end, so the kernel must have dropped everything before. */
static MAY_YIELD void
session_end(struct keeper *keeper)
{
	readlease_lock(keeper->set->rl);
	keeper->until_ns = 0;
	lease_update(keeper->set);
	readlease_unlock(keeper->set->rl);
	readlease_flush(keeper->set->rl);
	(void)session_step(keeper, OBJ_READ_LEASE_GIVE);
}

static bool
set_is_over(struct session_set *set)
{
	set->is_ending |= dfuse_has_ended() || dc_read_lease_map_version(client_current(), set->rl->cont->coh) != set->map_version;
	set->is_ending |= dfuse_cont_is_stale(set->rl->cont);
	return set->is_ending;
}

static void
refusal_log(struct session_set *set, int rc)
{
	if (set->has_warned || daos_rc_is_transient(rc))
		return;
	set->has_warned = true;
	D_WARN("a target refuses read leases, so each call asks the engines: " DF_RC "; if this lasts, upgrade the servers\n",
	       DP_RC(rc));
}

static MAY_YIELD void
keeper_run(void *arg)
{
	struct keeper      *keeper = arg;
	struct session_set *set = keeper->set;
	uint64_t            pause_ns = RETRY_MIN_NS;
	int                 rc;

	for (bool is_first = true; !set_is_over(set); is_first = false) {
		keeper->serial = ++set->rl->serial;
		keeper->acked_nr = 0;
		rc = session_step(keeper, OBJ_READ_LEASE_TAKE);
		if (is_first && --set->untried_nr == 0 && !ult_eventual_is_set(&set->rl->tried))
			ult_eventual_set(&set->rl->tried, 0);
		pause_ns = rc == 0 ? RETRY_MIN_NS : MIN_OF(2 * pause_ns, RETRY_MAX_NS);
		if (rc != 0)
			refusal_log(set, rc);
		while (rc == 0 && !set_is_over(set))
			rc = session_step(keeper, OBJ_READ_LEASE_KEEP);
		if (rc != 0)
			D_DEBUG("no read leases from target %u: " DF_RC "\n", keeper->target_id, DP_RC(rc));
		session_end(keeper);
		if (!set_is_over(set))
			(void)dfuse_pause(pause_ns);
	}
}

/* ---- all sessions ---- */

/**
 * Returns when the keepers are ending. A target holds each renewal for a second, and the container would stay open for that long
 * after an unmount. So this ends the sessions at once, which makes the targets reply.
 */
static MAY_YIELD void
set_end_await(struct session_set *set)
{
	while (!set->is_ending && set->nr > 0 && dfuse_pause(END_POLL_NS))
		;
	for (uint32_t i = 0; i < set->nr && dfuse_has_ended(); i++)
		if (set->keepers[i].until_ns != 0)
			session_end(&set->keepers[i]);
}

/** Returns when the pool map has changed, the mount is ending, or there is no memory. */
static MAY_YIELD void
set_run(struct readlease *rl, daos_handle_t oh)
{
	struct dc_read_lease_targets targets;
	struct session_set           set = {.rl = rl, .oh = oh};

	if (dc_read_lease_targets_get(client_current(), rl->cont->coh, &targets) != 0)
		return;
	set.map_version = targets.map_version;
	set.keepers = calloc(targets.nr, sizeof(*set.keepers));
	set.nr = set.untried_nr = set.keepers == NULL ? 0 : targets.nr;
	for (uint32_t i = 0; i < set.nr; i++) {
		set.keepers[i] = (struct keeper){.set = &set, .target_id = targets.ids[i]};
		set.is_ending |= ult_create(NULL, ULT_POOL_IO, keeper_run, &set.keepers[i], 0, &set.keepers[i].ult) != 0;
	}
	set_end_await(&set);
	for (uint32_t i = 0; i < set.nr; i++)
		if (set.keepers[i].ult != NULL)
			ult_join(set.keepers[i].ult);
	free(set.keepers);
	free(targets.ids);
}

static MAY_YIELD void
sessions_run(void *arg)
{
	struct readlease *rl = arg;
	daos_handle_t     oh;
	int               rc = dc_obj_list_open(client_current(), rl->cont->coh, &oh);

	if (rc == 0) {
		do
			set_run(rl, oh);
		while (!dfuse_cont_is_stale(rl->cont) && dfuse_pause(RETRY_MIN_NS));
		(void)daos_obj_close(oh, NULL);
	} else {
		D_ERROR("cannot request read leases, so each call asks the engines: " DF_RC "\n", DP_RC(rc));
	}
}

/** The sessions need a worker, so they begin with the container's first request. */
static MAY_YIELD void
sessions_await(struct readlease *rl)
{
	int ignored;

	if (LIKELY(rl->has_begun) || dfuse_has_ended())
		return;
	if (!atomic_exchange(&rl->has_begun, true) && dfuse_aside(sessions_run, rl) != 0)
		rl->has_begun = false;
	else
		(void)!ult_eventual_timedwait(&rl->tried, FIRST_TRY_NS, &ignored);
}

/* ---- containers ---- */

static void
read_unleased(struct dc_read_watch *watch, daos_obj_id_t oid)
{
	struct readlease *rl = CONTAINER_OF(watch, struct readlease, watch);

	readlease_lock(rl);
	rl->slots[obj_read_lease_slot(oid)].stamp = readlease_ticket(rl->cont);
	readlease_unlock(rl);
}

/** The write-back cache has answered for this directory without asking the engines, so they would not recall those answers. */
static void
write_lease_ends(void *arg, daos_obj_id_t dir, uint64_t answers_until_ns)
{
	struct readlease *rl = arg;

	readlease_lock(rl);
	rl->blocked_ns = MAX_OF(rl->blocked_ns, answers_until_ns);
	readlease_slot_recall(rl, obj_read_lease_slot(dir));
	readlease_unlock(rl);
}

static MAY_YIELD void
write_lease_flush(void *arg)
{
	readlease_flush(arg);
}

static const struct dfs_lease_end_ops write_lease_ops = {.on_dir = write_lease_ends, .flush = write_lease_flush};

int
readlease_init(struct dfuse *d, struct dfuse_cont *cont)
{
	struct readlease *rl;

	if (!d->args.read_leases)
		return 0;
	rl = calloc(1, sizeof(*rl));
	if (rl == NULL)
		return ENOMEM;
	rl->d = d;
	rl->cont = cont;
	rl->watch.on_unleased = read_unleased;
	ult_eventual_init(&rl->tried);
	ult_mutex_init(&rl->drop_lock);
	pthread_mutex_init(&rl->lock, NULL);
	d_list_init(&rl->inodes);
	d_list_init(&rl->drops);
	d_list_init(&rl->page_drops);
	d_list_init(&rl->watched);
	cont->readlease = rl;
	cont->writes_behind = d->args.write_behind && !cont->read_only;
	if (cont->lent_to != NULL)
		dfs_leases_watch_ends(cont->dfs, &write_lease_ops, rl);
	return daos_der2errno(dc_read_watch_set(client_current(), cont->coh, &rl->watch));
}

MAY_YIELD void
readlease_retire(struct dfuse_cont *cont)
{
	struct readlease *rl = cont->readlease;

	if (rl == NULL)
		return;
	readlease_lock(rl);
	readlease_until_set(rl, 0);
	readlease_unlock(rl);
	readlease_flush(rl);
}

void
readlease_fini(struct dfuse_cont *cont)
{
	struct readlease *rl = cont->readlease;

	if (rl == NULL)
		return;
	D_ASSERT(d_list_empty(&rl->inodes) && rl->name_nr == 0);
	(void)!dc_read_watch_set(client_current(), cont->coh, NULL);
	pthread_mutex_destroy(&rl->lock);
	free(rl);
	cont->readlease = NULL;
}

/* ---- requests of the kernel ---- */

static bool
changes_data(const struct fuse_buf *buf)
{
	const struct fuse_open_in *open_in = dfuse_request_body(buf, sizeof(*open_in));
	uint32_t                   opcode = ((const struct fuse_in_header *)buf->mem)->opcode;

	return opcode == FUSE_WRITE || (opcode == FUSE_OPEN && open_in != NULL && (open_in->flags & O_TRUNC));
}

/** Counts a request in (@by is 1) or out (-1). */
static void
request_count(struct dfuse_inode *inode, int by, bool changes, bool is_lookup)
{
	struct readlease_inode *lease = &inode->readlease;
	struct readlease       *rl = readlease_of(inode);

	readlease_lock(rl);
	lease->was_searched |= is_lookup;
	if (changes)
		readlease_change_note(rl, inode, by);
	readlease_unlock(rl);
}

MAY_YIELD void
readlease_request_begin(struct dfuse *d, const struct fuse_buf *buf, bool changes, struct readlease_request *ret_request)
{
	const struct fuse_in_header *hdr = buf->mem;
	fuse_ino_t                   nodes[] = {hdr->nodeid, dfuse_request_second_node(buf)};
	bool uses_names = hdr->opcode == FUSE_LOOKUP || hdr->opcode == FUSE_READDIR || hdr->opcode == FUSE_READDIRPLUS;

	*ret_request = (struct readlease_request){.changes = changes || changes_data(buf)};
	if (!(ret_request->changes || uses_names || hdr->opcode == FUSE_GETATTR))
		return;
	if (hdr->opcode == FUSE_LOOKUP && strcmp((const char *)(hdr + 1), ".") == 0) /* the node of a file handle may be unknown */
		return;
	for (unsigned i = 0; i < ARRAY_NR(nodes) && nodes[i] != 0; i++) {
		struct dfuse_inode *inode = dfuse_inode_of(d, nodes[i]);

		if (inode == NULL || readlease_of(inode) == NULL)
			continue;
		sessions_await(readlease_of(inode));
		if (hdr->opcode == FUSE_GETATTR)
			return;
		dfuse_itable_get(d->itable, &inode->ie);
		ret_request->inodes[i] = inode;
		request_count(inode, 1, ret_request->changes, hdr->opcode == FUSE_LOOKUP);
	}
}

void
readlease_request_end(struct dfuse *d, struct readlease_request *request)
{
	for (unsigned i = 0; i < ARRAY_NR(request->inodes); i++) {
		if (request->inodes[i] == NULL)
			continue;
		request_count(request->inodes[i], -1, request->changes, false);
		dfuse_inode_put(d, request->inodes[i], 1);
	}
}
