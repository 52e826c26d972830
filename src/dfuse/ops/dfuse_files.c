/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Requests about open files. A write is answered when it is durable, cached under a lease, or in a write-behind buffer. */
#include "dfs/dfs_loss.h"
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <unistd.h>
#include "dfuse/ops/dfuse_names.h"
#include "dfuse/ops/dfuse_permit.h"
#include "dfs/names/dfs_voucher.h"
#include "dfs/writeback/wb_conflict.h"
#include "dfuse/restart/restart.h"
#include "dfuse/dfuse_moment.h"

#define CREATE_TRY_NR 100

/* ---- opening ---- */

/**
 * Appends go past the kernel's pages: it would put them where it last saw the end. Near a quota no write is held back, so that
 * write(2) itself fails.
 */
static void
open_flags(struct dfuse *d, const struct dfuse_inode *inode, struct fuse_file_info *fi)
{
	const struct dfuse_caching *c = &inode->cont->caching;
	bool                        writes = (fi->flags & O_ACCMODE) != O_RDONLY;
	bool                        is_near_quota = dfuse_quota_is_near(inode, fi->flags);

	fi->direct_io = (c->data_sec == 0 && !c->data_open) || ((fi->flags & O_DIRECT) && !c->no_direct) ||
			(writes && (fi->flags & O_APPEND)) || d->phase != DFUSE_SERVING;
	fi->fh = (fi->direct_io ? DFUSE_FH_PAST : 0) | (writes ? DFUSE_FH_WRITES : 0) | ++d->fh_nr * DFUSE_FH_SERIAL;
	if ((fi->flags & O_ACCMODE) != O_WRONLY)
		fi->fh |= DFUSE_FH_READS;
	if (inode->cont->writes_behind && writes && !fi->direct_io && !is_near_quota)
		fi->fh |= DFUSE_FH_BUFFERED;
}

static MAY_YIELD int
truncate_open(const struct dfuse_running_req *run, struct dfuse_inode *inode)
{
	int rc = dfuse_locks_check(inode);

	if (rc == 0 && !run->is_done)
		rc = dfs_punch(inode->cont->dfs, inode->obj, 0, DFS_MAX_FSIZE);
	if (rc != 0)
		return rc;
	ult_rwlock_wrlock(&inode->lock);
	inode->wrote = true;
	inode->written_bytes = 0;
	inode->kernel_size = 0;
	if (!run->is_done) /* otherwise another client may have written since */
		inode->st.st_size = inode->st.st_blocks = 0;
	restart_node_save(inode);
	ult_rwlock_unlock(&inode->lock);
	return 0;
}

static MAY_YIELD int
open_file(struct dfuse *d, const struct dfuse_running_req *run, struct dfuse_inode *inode, struct fuse_file_info *fi)
{
	/* The kernel sends no read for a file that seems empty. */
	int rc = (fi->flags & O_TRUNC) || (fi->flags & O_ACCMODE) == O_WRONLY ? 0 : dfs_loss_check_end(inode->obj);

	if (rc != 0)
		return rc;
	open_flags(d, inode, fi);
	inode->lacks_caps = false; /* another client may have set them */
	if (!fi->direct_io && (fi->flags & (O_ACCMODE | O_TRUNC)) == O_RDONLY)
		dfuse_prefetch_open(d, inode);
	if (fi->direct_io || (fi->flags & O_TRUNC)) /* nothing the kernel holds is wanted */
		rc = dfuse_pages_confirm(inode);
	else
		rc = dfuse_pages_open(d, inode, false, fi);
	if (rc == 0)
		rc = dfuse_file_open(d, inode, fi->fh);
	if (rc == 0 && fi->keep_cache) /* reads may not come here */
		dfuse_inode_accessed(d, inode, fi->flags);
	if (rc == 0 && (fi->flags & O_TRUNC)) {
		rc = truncate_open(run, inode);
		if (rc != 0)
			dfuse_inode_close(d, inode, fi->fh);
	}
	return rc;
}

MAY_YIELD void
dfuse_op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct dfuse       *d     = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	const struct dfuse_running_req *run = dfuse_request_self();
	int                 rc;

	dfuse_moment_use(inode->cont);
	if (inode->cont == NULL)
		rc = EISDIR;
	else if (inode->cont->read_only && (fi->flags & O_ACCMODE) != O_RDONLY)
		rc = EROFS;
	else
		rc = open_file(d, run, inode, fi);
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else if (fuse_reply_open(req, fi) != 0)
		dfuse_inode_close(d, inode, fi->fh);
}

static MAY_YIELD void
reply_create(fuse_req_t req, const struct readlease_reply *how, struct dfuse_inode *inode, struct fuse_file_info *fi)
{
	struct dfuse           *d = dfuse_of(req);
	struct fuse_entry_param entry;
	int                     rc;

	open_flags(d, inode, fi);
	rc = fi->direct_io ? 0 : dfuse_pages_open(d, inode, true, fi);
	if (rc == 0)
		rc = dfuse_file_open(d, inode, fi->fh);
	if (rc != 0) {
		dfuse_reply_err(req, rc);
		dfuse_inode_put(d, inode, 1);
		return;
	}
	dfuse_entry_fill(inode, &inode->st, &entry);
	if (!inode->is_tmpfile)
		readlease_entry_cache(how, inode, &entry);
	if (fuse_reply_create(req, &entry, fi) != 0) {
		dfuse_inode_close(d, inode, fi->fh);
		dfuse_inode_put(d, inode, 1);
	}
}

struct creating {
	struct dfuse          *d;
	const struct fuse_ctx *who;
	struct dfuse_inode    *dir;
	const char            *name;
	mode_t                 mode;
	int                    flags;     /* of open(2) */
	bool                   is_resent; /* a daemon that has crashed may have created the file for this request */
};

/** The kernel checks no permissions on a file that it takes for new. After ESTALE it looks the name up again, and checks them. */
static MAY_YIELD int
open_instead(const struct creating *c, dfs_obj_t **ret_obj, struct stat *ret_st)
{
	dfs_t *dfs = c->dir->cont->dfs;
	bool   is_ours;
	int    rc = dfs_lookup_rel(dfs, c->dir->obj, c->name, O_RDWR | O_NOFOLLOW, ret_obj, NULL, ret_st);

	if (rc != 0)
		return rc;
	is_ours = c->is_resent && ret_st->st_uid == c->who->uid;
	if (c->is_resent && (c->flags & O_TRUNC) && S_ISREG(ret_st->st_mode) && ret_st->st_size > 0)
		rc = EIO; /* another client may have written this after the first run */
	else if (!S_ISREG(ret_st->st_mode) || !(is_ours || dfuse_permits_open(c->who, c->dir, *ret_obj, ret_st, c->flags)))
		rc = ESTALE;
	if (rc == 0 && (c->flags & O_TRUNC))
		rc = dfs_punch(dfs, *ret_obj, 0, DFS_MAX_FSIZE);
	if (rc == 0 && (c->flags & O_TRUNC))
		rc = dfs_ostat(dfs, *ret_obj, ret_st);
	if (rc != 0)
		(void)dfs_release(*ret_obj);
	return rc;
}

/** The kernel has just looked for it in vain, so it is not looked for again: if others were faster, then it is. */
static MAY_YIELD int
create_file(const struct creating *c, dfs_obj_t **ret_obj, struct stat *st)
{
	struct stat owner = *st;

	for (unsigned nr = 0; nr < CREATE_TRY_NR; nr++) {
		int rc;

		*st = owner;
		rc = dfuse_dir_open(c->d, c->dir, c->name, c->mode, c->who->umask, O_CREAT | O_EXCL | O_RDWR, NULL, ret_obj, st);
		if (rc == 0 && !(c->flags & O_EXCL))
			dfs_leases_disclaim(*ret_obj);
		if (rc != EEXIST || (c->flags & O_EXCL))
			return rc;
		rc = open_instead(c, ret_obj, st);
		if (rc != ENOENT)
			return rc;
		/* A truncation of that file must not count for the next one. A repeated creation gets new vouchers. */
		if (dfs_vouchers_get() != NULL)
			dfs_vouchers_clear(dfs_vouchers_get());
	}
	return EBUSY;
}

MAY_YIELD void
dfuse_op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
		struct fuse_file_info *fi)
{
	struct dfuse       *d   = dfuse_of(req);
	struct dfuse_inode *dir = dfuse_inode_of(d, parent), *inode;
	uint64_t            ticket = readlease_ticket(dir->cont);
	bool                is_resent = (dfuse_request_self()->unique & RESTART_RESENT) != 0;
	struct stat         st;
	dfs_obj_t          *obj;
	int                 rc;

	if (dir->cont == NULL) {
		dfuse_reply_err(req, EROFS);
		return;
	}
	mode = S_IFREG | (mode & ~(mode_t)S_IFMT);
	if (strcmp(name, DFUSE_TMPFILE_NAME) == 0) {
		rc = dfuse_tmpfile_make(req, dir, mode, &inode);
	} else {
		dfuse_new_owner(req, dir, &mode, &st);
		rc = create_file(&(struct creating){d, fuse_req_ctx(req), dir, name, mode, fi->flags, is_resent}, &obj, &st);
		if (rc == 0)
			rc = dfuse_inode_get_new(d, dir, name, obj, &st, ticket, &inode);
	}
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else
		reply_create(req, &(struct readlease_reply){dir, name, ticket, .is_new = true}, inode, fi);
}

MAY_YIELD void
dfuse_op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct dfuse *d = dfuse_of(req);

	dfuse_abandoned_await_close(d, dfuse_request_self()); /* a killed program's write keeps its file and its locks */
	dfuse_behind_flush(dfuse_inode_of(d, ino));
	dfuse_locks_release(dfuse_inode_of(d, ino), fi->fh);
	dfuse_inode_close(d, dfuse_inode_of(d, ino), fi->fh);
	dfuse_reply_err(req, 0);
}

/* ---- reading and writing ---- */

/** The kernel names a lock owner only if it reads for a program. It also fills the pages of a direct descriptor that is mapped. */
static bool
fills_pages(const struct fuse_file_info *fi)
{
	return fi->lock_owner == 0;
}

/** Then its program waits for pages, not for the answer, and can be killed without one. */
static bool
is_read_ahead(const struct fuse_file_info *fi, size_t size)
{
	return !(fi->fh & DFUSE_FH_PAST) && !(fi->flags & O_DIRECT) && size > (size_t)getpagesize();
}

MAY_YIELD void
dfuse_op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	struct dfuse       *d     = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	void               *lent = is_read_ahead(fi, size) ? dfuse_answer_buf() : NULL;
	void               *buf = lent != NULL ? lent : dfuse_io_buf_get();
	size_t              got = 0;
	int                 rc;

	if (buf == NULL) {
		dfuse_reply_err(req, ENOMEM);
		return;
	}
	dfuse_inode_accessed(d, inode, fi->flags);
	size = MIN_OF(size, (size_t)DFUSE_IO_BYTES);
	rc = fills_pages(fi) ? dfuse_pages_read(d, inode, buf, size, off, &got) : dfuse_direct_read(d, inode, buf, size, off, &got);
	if (rc == 0)
		rc = dfuse_locks_check_read(inode);
	if (rc != 0)
		dfuse_reply_err(req, dfuse_moment_errno(inode, rc));
	else
		fuse_reply_buf(req, buf, got);
	if (lent == NULL)
		dfuse_io_buf_put(buf);
}

/** The request's bytes lie in memory, since nothing is spliced. */
static ssize_t
write_bytes(const struct fuse_bufvec *bufv, void **ret_buf)
{
	if (bufv->count != 1 || (bufv->buf[0].flags & FUSE_BUF_IS_FD))
		return -EIO;
	*ret_buf = (char *)bufv->buf[0].mem + bufv->off;
	return (ssize_t)(bufv->buf[0].size - bufv->off);
}

void
dfuse_file_wrote(struct dfuse_inode *inode, uint64_t bytes)
{
	__atomic_store_n(&inode->wrote, true, __ATOMIC_RELAXED);
	__atomic_fetch_add(&inode->written_bytes, bytes, __ATOMIC_RELAXED);
}

void
dfuse_file_reached(struct dfuse_inode *inode, off_t end)
{
	off_t seen = dfuse_file_size(inode);

	while (seen < end &&
	       !__atomic_compare_exchange_n(&inode->kernel_size, &seen, end, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		;
	restart_node_save_size(inode);
}

static MAY_YIELD void
write_fail(fuse_req_t req, struct dfuse_inode *inode, const struct fuse_file_info *fi, int error)
{
	if (fi->writepage)
		dfuse_writeback_failed(dfuse_of(req), inode, error);
	else
		dfuse_direct_failed(inode, fi->fh, fi->flags, fuse_req_ctx(req)->pid);
	dfuse_reply_err(req, error);
}

/**
 * fcntl(2) has given O_APPEND to a descriptor that uses the pages. The kernel has put the bytes at @asked, where it believes the
 * file ends, and keeps that page locked until it has the reply. So pages can be dropped only afterwards.
 */
static MAY_YIELD int
append_cached(struct dfuse *d, struct dfuse_inode *inode, const void *buf, size_t *bytes, off_t asked)
{
	daos_off_t at = 0;
	size_t     given = *bytes;
	int        rc;

	dfuse_behind_flush(inode);
	rc = dfs_append(inode->cont->dfs, inode->obj, buf, given, &at, bytes);
	dfuse_file_wrote(inode, rc == 0 ? *bytes : 0);
	if (rc != 0)
		return rc;
	dfuse_file_reached(inode, asked + (off_t)*bytes);
	if ((off_t)at != asked || *bytes != given)
		dfuse_pages_misplaced(d, inode);
	return 0;
}

/** The kernel has these bytes in its pages. */
static MAY_YIELD int
write_cached(struct dfuse *d, struct dfuse_inode *inode, const struct fuse_file_info *fi, void *buf, size_t bytes, off_t off)
{
	int rc = fi->writepage ? dfuse_direct_write_back(d, inode, fi, buf, bytes, off)
			       : dfuse_behind_write(d, inode, fi, buf, bytes, off);

	dfuse_file_wrote(inode, rc == 0 ? bytes : 0);
	if (rc == 0)
		dfuse_file_reached(inode, off + (off_t)bytes);
	readlease_pages_used(inode);
	return rc;
}

MAY_YIELD void
dfuse_op_write_buf(fuse_req_t req, fuse_ino_t ino, struct fuse_bufvec *bufv, off_t off,
		   struct fuse_file_info *fi)
{
	struct dfuse       *d = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	bool                appends = !fi->writepage && (fi->flags & O_APPEND);
	void               *buf = NULL;
	ssize_t             given;
	size_t              bytes;
	int                 rc;

	given = write_bytes(bufv, &buf);
	rc = given < 0 ? (int)-given : dfuse_locks_check(inode);
	if (rc == 0 && d->phase == DFUSE_ABANDONING)
		rc = EIO;
	if (rc == 0 && !fi->writepage)
		rc = dfuse_caps_remove(inode);
	if (rc != 0) {
		write_fail(req, inode, fi, rc);
		return;
	}
	bytes = (size_t)given;
	if (fi->writepage || (!(fi->fh & DFUSE_FH_PAST) && bytes >= (size_t)getpagesize())) /* a part of a new page is not kept */
		inode->has_pages = true;
	if (!fi->writepage && ((fi->fh & DFUSE_FH_PAST) || (appends && (fi->flags & O_DIRECT))))
		rc = dfuse_direct_write(d, inode, fi, buf, &bytes, off);
	else if (appends && bytes > 0)
		rc = append_cached(d, inode, buf, &bytes, off);
	else
		rc = write_cached(d, inode, fi, buf, bytes, off);
	if (rc == 0)
		rc = dfuse_pin_check(inode);
	if (rc == 0 && !fi->writepage && (fi->flags & O_DSYNC)) /* past its pages the kernel sends no fsync */
		rc = dfuse_syncfs_note(d, dfuse_inode_sync(inode));
	if (rc == 0 && bytes < (size_t)given) /* the kernel fails an asynchronous write that is short */
		dfuse_direct_failed(inode, fi->fh, fi->flags, fuse_req_ctx(req)->pid);
	if (rc != 0)
		write_fail(req, inode, fi, rc);
	else
		fuse_reply_write(req, bytes);
}
