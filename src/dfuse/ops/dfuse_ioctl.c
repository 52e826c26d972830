/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What programs ask a mount: which object a file is, what is in memory, to forget a file; I/O past the mount. */
#include "dfuse/dfuse.h"

#include <dfuse_ioctl.h>
#include <linux/fuse.h>
#include <unistd.h>
#include "client/client_time.h"
#include "dfuse/dfuse_bypass.h"
#include "dfuse/dfuse_top.h"
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

/** By the kernel's numbers. */
static const char *const op_names[DFUSE_OP_NR] = {
	[FUSE_LOOKUP] = "LOOKUP",
	[FUSE_FORGET] = "FORGET",
	[FUSE_GETATTR] = "GETATTR",
	[FUSE_SETATTR] = "SETATTR",
	[FUSE_READLINK] = "READLINK",
	[FUSE_SYMLINK] = "SYMLINK",
	[FUSE_MKNOD] = "MKNOD",
	[FUSE_MKDIR] = "MKDIR",
	[FUSE_UNLINK] = "UNLINK",
	[FUSE_RMDIR] = "RMDIR",
	[FUSE_RENAME] = "RENAME",
	[FUSE_RENAME2] = "RENAME2",
	[FUSE_OPEN] = "OPEN",
	[FUSE_READ] = "READ",
	[FUSE_WRITE] = "WRITE",
	[FUSE_STATFS] = "STATFS",
	[FUSE_RELEASE] = "RELEASE",
	[FUSE_SETXATTR] = "SETXATTR",
	[FUSE_GETXATTR] = "GETXATTR",
	[FUSE_LISTXATTR] = "LISTXATTR",
	[FUSE_REMOVEXATTR] = "RMXATTR",
	[FUSE_OPENDIR] = "OPENDIR",
	[FUSE_READDIR] = "READDIR",
	[FUSE_READDIRPLUS] = "READDIRPLUS",
	[FUSE_RELEASEDIR] = "RELEASEDIR",
	[FUSE_CREATE] = "CREATE",
	[FUSE_IOCTL] = "IOCTL",
	[FUSE_FALLOCATE] = "FALLOCATE",
	[FUSE_LSEEK] = "LSEEK",
	[FUSE_BATCH_FORGET] = "BATCH_FORGET",
	[FUSE_FLUSH] = "FLUSH",
	[FUSE_COPY_FILE_RANGE] = "COPY_FILE_RANGE",
	[FUSE_LINK] = "LINK",
	[FUSE_GETLK] = "GETLK",
	[FUSE_SETLK] = "SETLK",
	[FUSE_SETLKW] = "SETLKW",
};

/** The library asks only once for each descriptor, so the next daemon must know it too. */
static MAY_YIELD int
bypass_begin(fuse_req_t req, struct dfuse_inode *inode)
{
	int rc = dfuse_behind_bypass(dfuse_of(req), inode);

	ult_rwlock_wrlock(&inode->lock);
	restart_node_save(inode);
	ult_rwlock_unlock(&inode->lock);
	return rc;
}

static MAY_YIELD void
reply_object(fuse_req_t req, struct dfuse_inode *inode)
{
	struct dfuse_il_reply reply = {.fir_version = DFUSE_IOCTL_VERSION};
	int                   rc = bypass_begin(req, inode);

	if (rc == 0)
		rc = dfuse_inode_publish(inode);
	if (rc != 0) {
		dfuse_reply_err(req, rc);
		return;
	}
	(void)dfs_obj2id(inode->obj, &reply.fir_oid);
	uuid_copy(reply.fir_pool, inode->cont->pool->uuid);
	uuid_copy(reply.fir_cont, inode->cont->uuid);
	if (inode->cont->caching.attr_sec > 0)
		reply.fir_flags |= DFUSE_IOCTL_FLAGS_MCACHE;
	fuse_reply_ioctl(req, 0, &reply, sizeof(reply));
}

static bool
has_number(const struct dfuse_ientry *e, const void *arg)
{
	const struct dfuse_inode *inode = CONTAINER_OF((struct dfuse_ientry *)e, struct dfuse_inode, ie);

	return inode->cont != NULL && dfuse_inode_number(inode->cont, dfs_oid2ino(e->oid)) == *(const ino_t *)arg;
}

static MAY_YIELD void
count(struct dfuse *d, struct dfuse_mem_query *q)
{
	q->inode_count = dfuse_itable_nr(d->itable);
	q->fh_count = d->open_nr;
	for (unsigned i = 0; i < DFUSE_OP_NR; i++)
		q->stat_count += op_names[i] != NULL;
	ult_mutex_lock(&d->lock);
	for (struct dfuse_pool *p = d->pools; p != NULL; p = p->next)
		q->pool_count++;
	for (struct dfuse_cont *c = d->conts; c != NULL; c = c->next)
		q->container_count++;
	ult_mutex_unlock(&d->lock);
}

static MAY_YIELD void
reply_counts(fuse_req_t req, struct dfuse *d, const void *in_buf, size_t in_bytes)
{
	struct dfuse_mem_query q = {0};

	if (in_bytes >= sizeof(q))
		q.ino = ((const struct dfuse_mem_query *)in_buf)->ino;
	q.found = q.ino != 0 && dfuse_itable_has(d->itable, has_number, &q.ino);
	count(d, &q);
	fuse_reply_ioctl(req, 0, &q, sizeof(q));
}

static void
reply_stats(fuse_req_t req, struct dfuse *d, size_t room)
{
	struct dfuse_stat stats[DFUSE_OP_NR] = {0};
	size_t            nr = 0;

	for (unsigned i = 0; i < DFUSE_OP_NR && (nr + 1) * sizeof(*stats) <= room; i++) {
		if (op_names[i] == NULL)
			continue;
		snprintf(stats[nr].name, sizeof(stats[nr].name), "%s", op_names[i]);
		stats[nr++].value = atomic_load_explicit(&d->op_nrs[i], memory_order_relaxed);
	}
	fuse_reply_ioctl(req, 0, stats, nr * sizeof(*stats));
}

/** The kernel lets go of the inode when the last program has closed the file, the one that asks included. */
static MAY_YIELD void
evict(fuse_req_t req, struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_mem_query q = {0};
	int                    rc;

	dfuse_pages_drop(d, inode, 0);
	rc = inode == d->root ? 0 : dfuse_name_forget(d, inode);
	if (rc != 0) {
		dfuse_reply_err(req, rc);
		return;
	}
	count(d, &q);
	q.ino = inode->st.st_ino;
	fuse_reply_ioctl(req, 0, &q, sizeof(q));
}

static MAY_YIELD int
bypass_describe(struct dfuse_inode *inode, struct dfuse_bypass_file *file)
{
	struct dfuse_cont *cont = inode->cont;
	d_iov_t            mount_desc, file_desc;
	int                rc = dfuse_inode_publish(inode);

	if (rc != 0)
		return rc;
	uuid_copy(file->mount.pool, cont->pool->uuid);
	uuid_copy(file->mount.cont, cont->uuid);
	file->mount.read_only = cont->read_only;
	d_iov_set(&mount_desc, file->mount.desc, sizeof(file->mount.desc));
	d_iov_set(&file_desc, file->desc, sizeof(file->desc));
	ult_rwlock_rdlock(&inode->lock);
	rc = dfs_obj_local2global(cont->dfs, inode->obj, &file_desc);
	ult_rwlock_unlock(&inode->lock);
	if (rc == 0)
		rc = dfs_local2global(cont->dfs, &mount_desc);
	file->mount.desc_bytes = (uint32_t)mount_desc.iov_len;
	file->desc_bytes = (uint32_t)file_desc.iov_len;
	return rc;
}

static MAY_YIELD void
reply_bypass_file(fuse_req_t req, struct dfuse_inode *inode, uint64_t fh)
{
	struct dfuse_bypass_file *file = calloc(1, sizeof(*file));
	int                       rc = file == NULL ? ENOMEM : bypass_begin(req, inode);

	if (rc == 0 && dfuse_behind_has_sync_error(inode, fh)) /* The sync of an older library would use the error up. */
		rc = EXDEV;
	if (rc == 0)
		rc = bypass_describe(inode, file);
	if (rc == 0) {
		file->magic = DFUSE_BYPASS_MAGIC;
		file->paged = !(fh & DFUSE_FH_PAST) || (fh & DFUSE_FH_BUFFERED);
		fuse_reply_ioctl(req, 0, file, sizeof(*file));
	} else {
		dfuse_reply_err(req, rc);
	}
	free(file);
}

static MAY_YIELD void
reply_bypass_confirm(fuse_req_t req, struct dfuse_inode *inode)
{
	int rc;

	ult_rwlock_rdlock(&inode->lock);
	rc = dfs_handle_confirm(inode->obj);
	ult_rwlock_unlock(&inode->lock);
	if (rc == 0)
		fuse_reply_ioctl(req, 0, NULL, 0);
	else
		dfuse_reply_err(req, rc);
}

static MAY_YIELD void
reply_bypass_dir(fuse_req_t req, struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_bypass_dir *dir = calloc(1, sizeof(*dir));
	struct stat              user_ns;
	int                      rc = dir == NULL ? ENOMEM : 0;

	if (rc == 0 && !dfuse_bypass_is_marked(d->marks, dfuse_inode_number(inode->cont, dfs_oid2ino(inode->ie.oid))))
		rc = bypass_describe(inode, &dir->file);
	if (rc == 0) {
		dir->file.magic = DFUSE_BYPASS_MAGIC;
		dir->ino_mask = dfuse_inode_number(inode->cont, 0);
		dir->user_ns = stat("/proc/self/ns/user", &user_ns) == 0 ? user_ns.st_ino : 0;
		dir->marks_token = d->marks->token;
		dir->marks_id = d->marks_id;
		fuse_reply_ioctl(req, 0, dir, sizeof(*dir));
	} else {
		dfuse_reply_err(req, rc);
	}
	free(dir);
}

/** One from the future would hide all changes by others until then. */
static bool
is_plausible(const struct dfuse_inode *inode, daos_epoch_t epoch)
{
	return (uint64_t)client_known_time_of(inode->cont->coh, epoch).tv_sec <= plat_realtime_ns() / NSEC_PER_SEC + 1;
}

/**
 * The write counts as one of this mount. A new size is told even to a kernel that would ask for it: that ignores the answer
 * if pages were dropped meanwhile, as for another program's write.
 */
static MAY_YIELD void
bypass_learn(struct dfuse *d, struct dfuse_inode *inode, const struct dfuse_bypass_range *range)
{
	off_t from = (off_t)range->offset, end = from + (off_t)range->bytes;

	ult_rwlock_wrlock(&inode->lock);
	inode->st_until_ns = inode->asked_ns = 0; /* only the engines know its time and its blocks */
	if (inode->cont->readlease != NULL && !inode->gone_set) /* It may hide an earlier write of another client. */
		inode->pages_doubted = true;
	if (is_plausible(inode, range->epoch))
		inode->pages_at = MAX_OF(inode->pages_at, range->epoch);
	ult_rwlock_unlock(&inode->lock);
	if ((uint64_t)end > range->size_before || end > dfuse_file_size(inode)) {
		if (range->size_before % (unsigned)getpagesize() != 0) /* the zeros after the old end must never be read */
			dfuse_pages_drop(d, inode, from);
		dfuse_pages_longer(d, inode, end);
	}
	dfuse_pages_drop(d, inode, from);
}

static bool
range_is_valid(const struct dfuse_bypass_range *range)
{
	return range->offset <= INT64_MAX && range->bytes <= INT64_MAX - range->offset;
}

static MAY_YIELD void
reply_bypass_wrote(fuse_req_t req, struct dfuse_inode *inode, uint64_t fh, const void *in_buf)
{
	struct dfuse_bypass_range range;
	int                       rc;

	memcpy(&range, in_buf, sizeof(range));
	if (!(fh & DFUSE_FH_WRITES)) {
		rc = EBADF;
	} else if (!range_is_valid(&range)) {
		rc = EINVAL;
	} else {
		bypass_learn(dfuse_of(req), inode, &range);
		rc = dfuse_pin_check(inode);
	}
	if (rc == 0)
		fuse_reply_ioctl(req, 0, NULL, 0);
	else
		dfuse_reply_err(req, rc);
}

/** EXDEV sends the write through the mount. The dirty pages of a mapping could undo the write. */
static MAY_YIELD void
reply_bypass_may_write(fuse_req_t req, struct dfuse_inode *inode, uint64_t fh)
{
	bool is_mapped = inode->has_written_back;
	int  rc = is_mapped || dfs_may_have_quotas(inode->cont->dfs) ? EXDEV : dfuse_locks_check(inode);

	if (rc == 0 && dfuse_is_locked(inode)) /* The engines can fence only the writes of the session. */
		rc = EXDEV;
	if (rc == 0 && (fh & DFUSE_FH_WRITES))
		rc = dfuse_caps_remove(inode);
	if (rc == 0)
		fuse_reply_ioctl(req, 0, NULL, 0);
	else
		dfuse_reply_err(req, rc);
}

/** A lock that came from the last daemon has no mark yet. Each library asks here before it relies on this daemon's marks. */
static MAY_YIELD void
reply_bypass_read(fuse_req_t req, struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_bypass_lock_mark mark = {d->marks == NULL ? 0 : d->marks->token, d->marks_id, dfuse_lock_mark_idx(inode)};
	int                           rc = 0;

	if (dfuse_is_locked(inode)) { /* The engines can fence only the reads of the session. */
		dfuse_lock_mark_set(d, inode);
		rc = dfuse_locks_check_read(inode) ?: EXDEV;
	}
	if (rc == 0)
		fuse_reply_ioctl(req, 0, &mark, sizeof(mark));
	else
		dfuse_reply_err(req, rc);
}

/** Before Linux 6.16, only the kernel knows all pages that are on their way here. It waits for them in its own reads. */
static bool
may_hide_pages(const struct dfuse *d, const struct dfuse_inode *inode)
{
	return !d->awaits_write_back && inode->has_written_back;
}

static MAY_YIELD void
reply_bypass_begin_read(fuse_req_t req, struct dfuse_inode *inode, const void *in_buf)
{
	struct dfuse_bypass_range range;

	memcpy(&range, in_buf, sizeof(range));
	if (!range_is_valid(&range)) {
		dfuse_reply_err(req, EINVAL);
		return;
	}
	if (!may_hide_pages(dfuse_of(req), inode))
		dfuse_pages_store(dfuse_of(req), inode, (off_t)range.offset, range.bytes);
	if (may_hide_pages(dfuse_of(req), inode))
		dfuse_reply_err(req, EXDEV);
	else
		fuse_reply_ioctl(req, 0, NULL, 0);
}

/** The mount itself decides on a write to a file that has lost changes. */
static MAY_YIELD void
reply_bypass_begin_write(fuse_req_t req, struct dfuse_inode *inode, uint64_t fh)
{
	int rc;

	/* A write that goes through the kernel anyway must not cost the file its cached pages. */
	if (inode->has_written_back || dfs_may_have_quotas(inode->cont->dfs) || dfuse_is_locked(inode)) {
		dfuse_reply_err(req, EXDEV);
		return;
	}
	dfuse_pages_store(dfuse_of(req), inode, 0, DFUSE_TO_END);
	rc = dfuse_inode_publish(inode);
	if (rc != 0 || dfs_obj_is_lost(inode->obj) || dfuse_behind_has_sync_error(inode, fh))
		dfuse_reply_err(req, EXDEV);
	else
		reply_bypass_may_write(req, inode, fh);
}

/** With the reply to these, a program works without the mount, and so without the limits of subdir and root_squash. */
static bool
is_withheld(fuse_req_t req, unsigned int cmd)
{
	const struct dfuse *d = dfuse_of(req);

	return (cmd == (unsigned int)DFUSE_IOCTL_IL || cmd == DFUSE_IOCTL_BYPASS_FILE || cmd == DFUSE_IOCTL_BYPASS_DIR) &&
	       (dfuse_is_confined(d) || (d->args.squashes_root && fuse_req_ctx(req)->uid == 0));
}

MAY_YIELD void
dfuse_op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg, struct fuse_file_info *fi,
	       unsigned flags, const void *in_buf, size_t in_bytes, size_t out_bytes)
{
	struct dfuse           *d = dfuse_of(req);
	struct dfuse_inode     *inode = dfuse_inode_of(d, ino);
	struct dfuse_user_reply user = {.uid = geteuid(), .gid = getegid()};
	bool                    is_file = inode->cont != NULL && !(flags & FUSE_IOCTL_DIR);

	(void)arg;
	if (is_withheld(req, cmd)) {
		dfuse_reply_err(req, ENOTTY);
		return;
	}
	if (cmd == (unsigned int)DFUSE_IOCTL_IL && inode->cont != NULL &&
	    out_bytes >= sizeof(struct dfuse_il_reply))
		reply_object(req, inode);
	else if (cmd == (unsigned int)DFUSE_IOCTL_COUNT_QUERY && out_bytes >= sizeof(struct dfuse_mem_query))
		reply_counts(req, d, in_buf, in_bytes);
	else if (cmd == (unsigned int)DFUSE_IOCTL_DFUSE_EVICT && inode->cont != NULL && out_bytes >= sizeof(struct dfuse_mem_query))
		evict(req, d, inode);
	else if (cmd == DFUSE_IOCTL_STATS(out_bytes / sizeof(struct dfuse_stat)))
		reply_stats(req, d, out_bytes);
	else if (cmd == (unsigned int)DFUSE_IOCTL_DFUSE_USER && out_bytes >= sizeof(user))
		fuse_reply_ioctl(req, 0, &user, sizeof(user));
	else if (cmd == DFUSE_IOCTL_BYPASS_FILE && is_file && out_bytes >= sizeof(struct dfuse_bypass_file))
		reply_bypass_file(req, inode, fi->fh);
	else if (cmd == DFUSE_IOCTL_BYPASS_CONFIRM && is_file)
		reply_bypass_confirm(req, inode);
	else if (cmd == DFUSE_IOCTL_BYPASS_WROTE && is_file && in_bytes >= sizeof(struct dfuse_bypass_range))
		reply_bypass_wrote(req, inode, fi->fh, in_buf);
	else if (cmd == DFUSE_IOCTL_BYPASS_DIR && inode->cont != NULL && !is_file && d->marks != NULL &&
		 out_bytes >= sizeof(struct dfuse_bypass_dir))
		reply_bypass_dir(req, d, inode);
	else if (cmd == DFUSE_IOCTL_BYPASS_READ && is_file && out_bytes >= sizeof(struct dfuse_bypass_lock_mark))
		reply_bypass_read(req, d, inode);
	else if (cmd == DFUSE_IOCTL_BYPASS_MAY_WRITE && is_file)
		reply_bypass_may_write(req, inode, fi->fh);
	else if (cmd == DFUSE_IOCTL_BYPASS_BEGIN_READ && is_file && in_bytes >= sizeof(struct dfuse_bypass_range))
		reply_bypass_begin_read(req, inode, in_buf);
	else if (cmd == DFUSE_IOCTL_BYPASS_BEGIN_WRITE && is_file)
		reply_bypass_begin_write(req, inode, fi->fh);
	else if (cmd == DFUSE_IOCTL_UPGRADE && out_bytes >= sizeof(struct restart_upgrade_result))
		restart_upgrade_serve(req);
	else
		dfuse_reply_err(req, ENOTTY);
}
