/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A mount with leases: libdfs keeps changes of directories in memory, its tasks are ULTs of the workers, and fsync matters. */
#include "dfuse/dfuse.h"

#include "dfs/writeback/wb_conflict.h"
#include "dfuse/ops/dfuse_dirs.h"
#include "platform/platform.h"

#define SERIES_NS (100 * NSEC_PER_MSEC)

int
dfuse_leases_init(const struct dfuse *d, struct dfuse_cont *cont)
{
	int rc;

	if (!d->args.leases || cont->read_only)
		return 0;
	rc = dfs_leases_start(cont->dfs, dfuse_aside);
	if (rc != 0)
		return rc;
	cont->lent_to = d;
	dfs_leases_watch(cont->dfs, dfuse_mark_kept, cont);
	dfuse_unsaved_init(cont);
	return 0;
}

MAY_YIELD void
dfuse_leases_stop(struct dfuse *d)
{
	if (!d->args.leases)
		return;
	ult_mutex_lock(&d->lock);
	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if (cont->lent_to != NULL)
			dfs_leases_stop(cont->dfs);
	ult_mutex_unlock(&d->lock);
}

MAY_YIELD bool
dfuse_leases_are_clean(struct dfuse *d)
{
	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if (cont->lent_to != NULL && !dfuse_cont_is_stale(cont) && !dfs_leases_are_clean(cont->dfs))
			return false;
	return true;
}

MAY_YIELD int
dfuse_leases_flush(struct dfuse *d)
{
	int rc = 0;

	for (struct dfuse_cont *cont = d->conts; rc == 0 && cont != NULL; cont = cont->next)
		if (cont->lent_to != NULL && !dfuse_cont_is_stale(cont))
			rc = dfs_leases_flush(cont->dfs);
	return rc;
}

MAY_YIELD int64_t
dfuse_backlog(struct dfuse *d)
{
	int64_t backlog = (int64_t)d->behind_bytes;

	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if (cont->lent_to != NULL)
			backlog += dfs_leases_backlog(cont->dfs);
	return backlog;
}

MAY_YIELD void
dfuse_leases_abandon(struct dfuse *d)
{
	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if (cont->lent_to != NULL)
			dfs_leases_abandon(cont->dfs);
}

MAY_YIELD uint64_t
dfuse_loss_nr(struct dfuse *d)
{
	uint64_t nr = d->loss_nr;

	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if (cont->lent_to != NULL)
			nr += dfs_leases_loss_nr(cont->dfs);
	return nr;
}

bool
dfuse_leases_lost_changes(struct dfuse *d)
{
	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if (cont->lent_to != NULL && dfs_leases_lost_changes(cont->dfs))
			return true;
	return false;
}

MAY_YIELD bool
dfuse_leases_admit(struct dfuse *d, const struct dfuse_running_req *req, uid_t uid)
{
	for (unsigned i = 0; i < ARRAY_NR(req->nodes) && req->nodes[i] != 0; i++) {
		struct dfuse_inode *inode = dfuse_inode_of(d, req->nodes[i]);

		if (inode->cont != NULL && inode->cont->lent_to != NULL && dfs_leases_admit(inode->obj, uid) != 0)
			return false;
	}
	return true;
}

/** Runs @fn with the name that the inode has: invariant 2. */
static MAY_YIELD int
with_name(struct dfuse_inode *inode, int (*fn)(dfs_obj_t *obj))
{
	int rc;

	if (inode->cont == NULL || inode->cont->lent_to == NULL)
		return 0;
	ult_rwlock_rdlock(&inode->lock);
	rc = fn(inode->obj);
	ult_rwlock_unlock(&inode->lock);
	return rc;
}

static int
want(dfs_obj_t *dir)
{
	dfs_lease_want(dir);
	return 0;
}

MAY_YIELD void
dfuse_lease_want(struct dfuse_inode *dir)
{
	const struct dfuse *d = dir->cont == NULL ? NULL : dir->cont->lent_to;

	if (d != NULL && (!d->gate.is_unavailable || d->args.asks_for_leases))
		(void)with_name(dir, want);
}

/** A lease costs more than one change saves: it is for the second of a series, as by chown -R. */
MAY_YIELD void
dfuse_lease_want_above(struct dfuse *d, struct dfuse_inode *inode)
{
	uint64_t             now_ns = plat_now_ns();
	struct dfuse_ientry *e;
	struct dfuse_inode  *dir;
	daos_obj_id_t        oid;

	if (inode->cont == NULL || inode->cont->lent_to == NULL)
		return;
	ult_rwlock_rdlock(&inode->lock);
	(void)dfs_obj_where(inode->obj, &oid);
	ult_rwlock_unlock(&inode->lock);
	e = dfuse_itable_find(d->itable, inode->cont, oid);
	if (e == NULL)
		return;
	dir = CONTAINER_OF(e, struct dfuse_inode, ie);
	if (atomic_exchange(&dir->child_set_ns, now_ns) + SERIES_NS > now_ns)
		dfuse_lease_want(dir);
	dfuse_inode_put(d, dir, 1);
}

MAY_YIELD int
dfuse_inode_sync(struct dfuse_inode *inode)
{
	if (inode->cont != NULL && inode->cont->saved.is_unstored)
		return EIO;
	return with_name(inode, dfs_obj_sync);
}

MAY_YIELD int
dfuse_inode_publish(struct dfuse_inode *inode)
{
	return with_name(inode, dfs_obj_publish);
}

/**
 * Without leases and write-behind, all is durable when it is answered. The kernel, told once that there is no such request, still
 * writes what it holds back and reports errors before close and fsync return.
 */
MAY_YIELD void
dfuse_op_fsync(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *fi)
{
	struct dfuse       *d = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	int                 write_rc, rc;

	if (!d->args.leases && !d->args.write_behind) {
		fuse_reply_err(req, ENOSYS);
		return;
	}
	if (ino == FUSE_ROOT_ID && dir_handle_of(fi->fh)->inode != inode) { /* it was opened before a rollback */
		fuse_reply_err(req, ESTALE);
		return;
	}
	write_rc = dfuse_behind_sync_error(inode, fi->fh);
	rc = dfuse_inode_sync(inode);
	if (ino == FUSE_ROOT_ID) /* with -o subdir, programs cannot reach the container's root */
		rc = with_name(inode, dfs_leases_forget_claims) ?: rc;
	rc = dfuse_syncfs_note(d, rc);
	dfuse_reply_err(req, write_rc != 0 ? write_rc : rc);
}
