/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Requests about names and attributes. */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <stdio.h>
#include "dfuse/ops/dfuse_names.h"
#include "dfuse/ops/dfuse_permit.h"
#include "dfuse/restart/restart.h"
#include "platform/platform.h"
#include "dfuse/dfuse_moment.h"
#include "dfuse/dfuse_wal.h"

#define REOPEN_TRY_NR 100

/* ---- answers ---- */

MAY_YIELD void
dfuse_reply_entry(fuse_req_t req, const struct readlease_reply *how, struct dfuse_inode *inode, const struct stat *st)
{
	struct dfuse           *d = dfuse_of(req);
	struct fuse_entry_param entry;

	dfuse_entry_fill(inode, st, &entry);
	if (how != NULL)
		readlease_entry_cache(how, inode, &entry);
	if (how != NULL && UNLIKELY(how->dir->snaps_of != NULL))
		dfuse_moment_limit_entry(how->name, inode->cont, &entry);
	if (fuse_reply_entry(req, &entry) != 0)
		dfuse_inode_put(d, inode, 1); /* the kernel did not get it */
}

static bool
has_read_leases(const struct dfuse_inode *inode)
{
	return inode->cont != NULL && inode->cont->readlease != NULL;
}

/** @param ticket  from before @st was obtained. @param is_in_read  the kernel asks for its own use, and not for stat(2) */
static MAY_YIELD void
reply_attr(fuse_req_t req, struct dfuse_inode *inode, struct stat *st, uint64_t ticket, bool is_in_read)
{
	double timeout = dfuse_attr_timeout(inode);

	if (has_read_leases(inode))
		timeout =
			is_in_read ? readlease_attr_timeout_in_read(inode, st, ticket) : readlease_attr_timeout(inode, st, ticket);
	inode->cut_from = 0;
	fuse_reply_attr(req, st, dfuse_of(req)->phase == DFUSE_SERVING ? timeout : 0);
}

/** The name does not exist. The kernel may cache that in a snapshot. */
static MAY_YIELD void
reply_no_entry(fuse_req_t req, const struct readlease_reply *how)
{
	struct fuse_entry_param none = {0};

	if (how->dir->cont != NULL && how->dir->cont->live != NULL)
		none.entry_timeout = how->dir->cont->caching.ndentry_sec;
	readlease_entry_cache(how, NULL, &none);
	if (none.entry_timeout > 0)
		fuse_reply_entry(req, &none);
	else
		dfuse_reply_err(req, ENOENT);
}

static MAY_YIELD void
lookup_name(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct dfuse            *d   = dfuse_of(req);
	struct dfuse_inode      *dir = dfuse_inode_of(d, parent), *inode;
	struct readlease_reply   how = {dir, name, readlease_ticket(dir->cont), .may_lend = true};
	struct stat              st;
	int                      rc;

	rc = dfuse_lookup_leased(d, dir, name, &inode, &st);
	if (rc == EAGAIN)
		rc = dfuse_lookup(d, dir, name, &inode, &st);
	for (unsigned nr = 0; rc == 0 && nr < REOPEN_TRY_NR && dfuse_reopen_prepare(d, name, inode) == ESTALE; nr++) {
		dfuse_inode_put(d, inode, 1);
		rc = dfuse_lookup(d, dir, name, &inode, &st);
	}
	if (rc == ENOENT) {
		reply_no_entry(req, &how);
	} else if (rc != 0) {
		dfuse_reply_err(req, rc);
	} else {
		dfuse_owner_tell(inode, st.st_uid);
		dfuse_reply_entry(req, &how, inode, &st);
	}
}

MAY_YIELD void
dfuse_op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct dfuse_inode *inode;
	struct stat         st;
	int                 rc;

	if (LIKELY(strcmp(name, ".") != 0 && strcmp(name, "..") != 0)) {
		lookup_name(req, parent, name);
		return;
	}
	rc = dfuse_export_lookup(dfuse_of(req), parent, name[1] == '.', &inode, &st);
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else
		dfuse_reply_entry(req, NULL, inode, &st);
}

static void
node_forget(struct dfuse *d, fuse_ino_t ino, uint64_t nr)
{
	struct dfuse_inode *inode = ino == FUSE_ROOT_ID ? NULL : dfuse_inode_of(d, ino);

	if (inode == NULL)
		return;
	restart_node_count(inode, -(int64_t)nr);
	dfuse_inode_put(d, inode, nr);
}

void
dfuse_op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nr)
{
	node_forget(dfuse_of(req), ino, nr);
	fuse_reply_none(req);
}

void
dfuse_op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
	struct dfuse *d = dfuse_of(req);

	for (size_t i = 0; i < count; i++)
		node_forget(d, forgets[i].ino, forgets[i].nlookup);
	fuse_reply_none(req);
}

MAY_YIELD void
dfuse_op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct dfuse_inode *inode = dfuse_inode_of(dfuse_of(req), ino);
	uint64_t            ticket;
	struct stat         st;
	int                 rc;

	ticket = readlease_ticket(inode->cont);
	rc = dfuse_stale_stat(dfuse_of(req), inode, fi != NULL, &st);
	if (rc == 0 && has_read_leases(inode) && dfuse_pages_sync(dfuse_of(req), inode))
		rc = dfuse_stale_stat(dfuse_of(req), inode, fi != NULL, &st);
	if (rc == 0 && has_read_leases(inode) && S_ISDIR(st.st_mode) && readlease_loans_check(inode)) {
		/* Old attributes would make the kernel ignore the replies to later requests, which have waited too. */
		ticket = readlease_ticket(inode->cont);
		rc = dfuse_stale_stat(dfuse_of(req), inode, fi != NULL, &st);
	}
	if (rc == 0 && fi != NULL)
		rc = dfuse_locks_check_read(inode);
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else
		reply_attr(req, inode, &st, ticket, fi != NULL);
}

/* ---- setting attributes ---- */

static int
set_flags(int to_set)
{
	static const struct {
		int fuse, dfs;
	} map[] = {{FUSE_SET_ATTR_MODE, DFS_SET_ATTR_MODE},      {FUSE_SET_ATTR_UID, DFS_SET_ATTR_UID},
		   {FUSE_SET_ATTR_GID, DFS_SET_ATTR_GID},        {FUSE_SET_ATTR_SIZE, DFS_SET_ATTR_SIZE},
		   {FUSE_SET_ATTR_ATIME, DFS_SET_ATTR_ATIME},    {FUSE_SET_ATTR_MTIME, DFS_SET_ATTR_MTIME},
		   {FUSE_SET_ATTR_ATIME_NOW, DFS_SET_ATTR_ATIME}, {FUSE_SET_ATTR_MTIME_NOW, DFS_SET_ATTR_MTIME}};
	int flags = 0;

	for (unsigned i = 0; i < ARRAY_NR(map); i++)
		if (to_set & map[i].fuse)
			flags |= map[i].dfs;
	return flags;
}

/** What has no name has no entry to write to: only its data can change. */
static int
set_gone(struct dfuse_inode *inode, struct stat *st, int flags)
{
	struct stat stored = inode->st;
	int         rc = 0;

	if (flags & DFS_SET_ATTR_SIZE)
		rc = dfs_punch(inode->cont->dfs, inode->obj, (daos_off_t)st->st_size, DFS_MAX_FSIZE);
	else /* the kernel takes the size in the reply, and another client may have changed it */
		rc = dfs_stat_data(inode->cont->dfs, inode->obj, &stored);
	if (rc != 0)
		return rc;
	inode->kernel_size = flags & DFS_SET_ATTR_SIZE ? st->st_size : stored.st_size;
	if (flags & DFS_SET_ATTR_MODE)
		inode->st.st_mode = st->st_mode;
	if (flags & DFS_SET_ATTR_UID)
		inode->st.st_uid = st->st_uid;
	if (flags & DFS_SET_ATTR_GID)
		inode->st.st_gid = st->st_gid;
	if (flags & DFS_SET_ATTR_ATIME)
		inode->st.st_atim = st->st_atim;
	if (flags & DFS_SET_ATTR_MTIME)
		inode->st.st_mtim = st->st_mtim;
	*st          = inode->st;
	st->st_nlink = 0;
	st->st_size  = inode->kernel_size;
	return 0;
}

static int
set_named(struct dfuse_inode *inode, struct stat *st, int flags, uid_t caller)
{
	uint64_t ticket = readlease_ticket(inode->cont);
	int      rc = dfs_osetattr_as_owner(inode->cont->dfs, inode->obj, st, flags, dfuse_presumed_owner(inode, caller));

	if (rc != 0)
		return rc;
	dfuse_inode_learn(inode, st, ticket);
	if (flags & DFS_SET_ATTR_UID) /* the kernel always takes the reply to SETATTR */
		inode->past_owners = 0;
	*st = inode->st;
	inode->kernel_size = st->st_size;
	return 0;
}

/** @param caller  0, unless the change is one that only the owner may make */
static MAY_YIELD int
set_attr(struct dfuse_inode *inode, struct stat *st, int flags, uid_t caller)
{
	struct timespec mtime;
	int             rc = flags & DFS_SET_ATTR_SIZE ? dfuse_locks_check(inode) : 0;

	if (rc != 0)
		return rc;
	dfuse_behind_flush(inode); /* also before a write takes the set-user-ID bits */
	ult_rwlock_wrlock(&inode->lock);
	rc = inode->gone_set ? set_gone(inode, st, flags) : set_named(inode, st, flags, caller);
	if (rc == 0 && (flags & DFS_SET_ATTR_MTIME))
		(void)!dfs_obj_changed_at(inode->obj, &inode->set_at, &mtime);
	restart_node_save(inode);
	ult_rwlock_unlock(&inode->lock);
	return rc;
}

/** Another host may have given privileges to the open file. After an error, the cached ones are all that is known. */
static MAY_YIELD void
privs_renew(struct dfuse_inode *inode)
{
	ult_rwlock_wrlock(&inode->lock);
	if (!inode->gone_set && (inode->cont->readlease == NULL || readlease_attrs_state(inode) == READLEASE_ATTRS_UNLEASED))
		(void)!dfuse_inode_ask(inode);
	inode->lacks_caps = false;
	ult_rwlock_unlock(&inode->lock);
}

MAY_YIELD void
dfuse_priv_kill(struct dfuse *d, struct dfuse_inode *inode, const struct fuse_ctx *who)
{
	mode_t      mode;
	struct stat st;
	int         rc;

	if (inode->cont == NULL || S_ISDIR(inode->st.st_mode) || inode->cont->read_only)
		return;
	if (d->args.suid) /* Without a lease, this costs each write a request. So only mounts that honour the bits pay. */
		privs_renew(inode);
	mode = inode->st.st_mode;
	if ((mode & S_IXGRP) || dfuse_loses_sgid(who, &inode->st))
		mode &= ~(mode_t)S_ISGID;
	mode &= ~(mode_t)S_ISUID;
	if (mode == inode->st.st_mode)
		return;
	st = (struct stat){.st_mode = mode};
	rc = set_attr(inode, &st, DFS_SET_ATTR_MODE | DFS_SET_ATTR_CLEARS_IDS, 0); /* the cached mode may be old */
	if (rc != 0)
		D_WARN("cannot clear the set-user-ID bits of a modified file: %s\n", strerror(rc));
	else
		dfuse_attrs_drop(d, inode); /* else who runs it now would still get the bits */
}

/** Any writer may truncate a file, and set its times to the present. */
static bool
needs_owner(int to_set)
{
	int now = FUSE_SET_ATTR_ATIME_NOW | FUSE_SET_ATTR_MTIME_NOW;

	return !(to_set & FUSE_SET_ATTR_SIZE) && (to_set & now) != now;
}

/** The kernel ignores the result of its own truncation. A program has to learn that the file has kept another size. */
static MAY_YIELD int
truncation_refuse(struct dfuse_inode *inode, struct stat *st)
{
	daos_size_t size;
	int         rc = dfs_get_size(inode->cont->dfs, inode->obj, &size);

	if (rc != 0)
		return rc;
	return size == (daos_size_t)st->st_size ? dfuse_inode_stat(inode, st) : EIO;
}

static MAY_YIELD int
set_size(struct dfuse_inode *inode, struct stat *st, int flags, bool is_by_path)
{
	return (is_by_path ? dfuse_name_confirm(inode) : 0) ?: set_attr(inode, st, flags, 0);
}

/** A daemon that has crashed has set the size. The call succeeds even if another client has removed the file since. */
static MAY_YIELD int
set_size_finish(struct dfuse_inode *inode, struct stat *st, int flags)
{
	off_t size = st->st_size;
	int   rc = set_attr(inode, st, flags & ~DFS_SET_ATTR_SIZE, 0);

	if (dfuse_inode_error(rc) != ESTALE)
		return rc;
	ult_rwlock_wrlock(&inode->lock);
	inode->st.st_size = inode->kernel_size = size;
	*st = inode->st;
	restart_node_save(inode);
	ult_rwlock_unlock(&inode->lock);
	return 0;
}

MAY_YIELD void
dfuse_op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
		 struct fuse_file_info *fi)
{
	const struct dfuse_running_req *run = dfuse_request_self();
	struct dfuse_inode *inode = dfuse_inode_of(dfuse_of(req), ino);
	uint64_t            ticket = readlease_ticket(inode->cont);
	struct stat         st    = *attr;
	uid_t                           owner;
	int                 flags = set_flags(to_set), rc;

	dfuse_mark_set(dfuse_of(req), inode);
	if (flags & (DFS_SET_ATTR_MODE | DFS_SET_ATTR_UID | DFS_SET_ATTR_GID | DFS_SET_ATTR_ATIME))
		dfuse_lease_want_above(dfuse_of(req), inode);
	if (to_set & FUSE_SET_ATTR_MTIME_NOW)
		st.st_mtim = dfs_now();
	if (to_set & FUSE_SET_ATTR_ATIME_NOW)
		st.st_atim = to_set & FUSE_SET_ATTR_MTIME_NOW ? st.st_mtim : dfs_now();
	if (inode->cont == NULL)
		rc = EROFS;
	else if (flags == 0)
		rc = dfuse_inode_stat(inode, &st);
	else if (run->is_done)
		rc = set_size_finish(inode, &st, flags);
	else if (flags == DFS_SET_ATTR_SIZE && fi != NULL && dfuse_direct_take_failure(inode, fi->fh))
		rc = truncation_refuse(inode, &st);
	else if (flags & DFS_SET_ATTR_SIZE)
		rc = set_size(inode, &st, flags | (to_set & FUSE_SET_ATTR_MTIME_NOW ? DFS_SET_ATTR_MTIME_NOW : 0), fi == NULL);
	else
		rc = set_attr(inode, &st, flags, needs_owner(to_set) ? fuse_req_ctx(req)->uid : 0);
	if (rc == DFS_NOT_OWNER)
		rc = dfuse_capable_confirm(inode, fuse_req_ctx(req), flags, &owner) ?: set_attr(inode, &st, flags, owner);
	if (rc != 0)
		dfuse_reply_err(req, dfuse_inode_error(rc));
	else
		reply_attr(req, inode, &st, ticket, false);
}

void
dfuse_op_access(fuse_req_t req, fuse_ino_t ino, int mask)
{
	struct dfuse       *d = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	bool                read_only = inode->cont == NULL ? d->args.read_only : inode->cont->read_only;

	/* the kernel checks permissions (default_permissions): this is asked for what is left */
	dfuse_reply_err(req, (mask & 2) && read_only ? EROFS : 0);
}

/* ---- creating ---- */

void
dfuse_new_owner(fuse_req_t req, const struct dfuse_inode *dir, mode_t *mode, struct stat *ret_st)
{
	const struct fuse_ctx *ctx = fuse_req_ctx(req);

	*ret_st = (struct stat){.st_uid = ctx->uid, .st_gid = ctx->gid};
	if (!(dir->st.st_mode & S_ISGID))
		return;
	ret_st->st_gid = dir->st.st_gid;
	if (S_ISDIR(*mode))
		*mode |= S_ISGID;
}

MAY_YIELD int
dfuse_dir_open(struct dfuse *d, struct dfuse_inode *dir, const char *name, mode_t mode, mode_t umask_bits, int flags,
	       const char *value, dfs_obj_t **ret_obj, struct stat *st)
{
	bool needs_name = dfs_obj_may_have_acl(dir->obj); /* to find its default list: invariant 2 */
	int  rc;

	dfuse_lease_want(dir);
	if (needs_name)
		ult_rwlock_rdlock(&dir->lock);
	rc = dfs_open_masked(dir->cont->dfs, dir->obj, name, mode, umask_bits, flags, value, ret_obj, st);
	if (needs_name)
		ult_rwlock_unlock(&dir->lock);
	return dfuse_dir_error(dir, rc);
}

static MAY_YIELD void
create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev, const char *value)
{
	struct dfuse       *d   = dfuse_of(req);
	struct dfuse_inode *dir      = dfuse_inode_of(d, parent), *inode;
	uint64_t            begin_ns = plat_now_ns(), ticket = readlease_ticket(dir->cont);
	struct stat         st;
	dfs_obj_t          *obj;
	int                 rc;

	if (dir->cont == NULL) {
		dfuse_reply_err(req, EROFS);
		return;
	}
	dfuse_new_owner(req, dir, &mode, &st);
	st.st_rdev = rdev;
	rc = dfuse_dir_open(d, dir, name, mode, fuse_req_ctx(req)->umask, O_CREAT | O_EXCL | O_RDWR, value, &obj, &st);
	if (rc == 0 && S_ISDIR(mode)) {
		st.st_nlink = DFUSE_NEW_DIR_LINKS;
		dfuse_subdirs_changed(dir, 1, begin_ns);
	}
	if (rc == 0)
		rc = dfuse_inode_get_new(d, dir, name, obj, &st, ticket, &inode);
	if (rc != 0) {
		dfuse_reply_err(req, rc);
		return;
	}
	dfuse_reply_entry(req, &(struct readlease_reply){dir, name, ticket, .is_new = true}, inode, &inode->st);
}

MAY_YIELD void
dfuse_op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
	create(req, parent, name, mode, rdev, NULL);
}

MAY_YIELD void
dfuse_op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
	create(req, parent, name, S_IFDIR | (mode & ~(mode_t)S_IFMT), 0, NULL);
}

MAY_YIELD void
dfuse_op_symlink(fuse_req_t req, const char *link, fuse_ino_t parent, const char *name)
{
	create(req, parent, name, S_IFLNK | 0777, 0, link);
}

MAY_YIELD void
dfuse_op_readlink(fuse_req_t req, fuse_ino_t ino)
{
	struct dfuse_inode *inode = dfuse_inode_of(dfuse_of(req), ino);
	char                buf[DFS_MAX_PATH];
	daos_size_t         bytes = sizeof(buf);
	int                 rc;

	dfuse_inode_accessed(dfuse_of(req), inode, O_RDONLY);
	rc = inode->cont == NULL ? EINVAL : dfs_get_symlink_value(inode->obj, buf, &bytes);
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else
		fuse_reply_readlink(req, buf);
}

/** @param is_linked  a daemon that has crashed has stored the name */
static MAY_YIELD int
add_name(struct dfuse *d, struct dfuse_inode *inode, struct dfuse_inode *dir, const char *name, bool is_linked, struct stat *ret_st)
{
	int rc = 0;

	dfuse_behind_flush(inode); /* a temporary file appears with its contents */
	ult_rwlock_wrlock(&inode->lock);
	if (!is_linked)
		rc = inode->gone_set ? ENOENT : dfs_hard_link(dir->cont->dfs, inode->obj, dir->obj, name);
	if (rc == 0 && inode->is_tmpfile) {
		inode->gone.found = inode->is_tmpfile = false;
		dfuse_export_note(inode);
	}
	if (rc == 0 && dfuse_inode_ask(inode) != 0)
		inode->st.st_nlink++; /* the link is made all the same */
	if (rc == 0)
		dfuse_inode_changed(inode);
	dfuse_inode_known(inode, ret_st);
	ult_rwlock_unlock(&inode->lock);
	return inode->gone_set || inode->gone.found ? dfuse_dir_error(dir, rc) : dfuse_inode_error(rc);
}

MAY_YIELD void
dfuse_op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t new_parent, const char *new_name)
{
	struct dfuse       *d = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino), *dir = dfuse_inode_of(d, new_parent);
	struct stat         st;
	int                 rc;

	if (dir->cont == NULL || dir->cont != inode->cont)
		rc = EXDEV;
	else
		rc = add_name(d, inode, dir, new_name, dfuse_request_self()->is_done, &st);
	if (rc != 0) {
		dfuse_reply_err(req, rc);
		return;
	}
	readlease_attrs_forget(inode); /* its entry may have moved to a table */
	dfuse_itable_get(d->itable, &inode->ie);
	dfuse_reply_entry(req, NULL, inode, &st);
}

/* ---- removing and renaming ---- */

/** What had a name is given back when nobody waits for it any more. */
static void
destroy_gone(struct dfuse_cont *cont, const struct dfs_gone *gone)
{
	int rc = dfs_gone_destroy(cont->dfs, gone);

	if (rc != 0)
		D_ERROR("cannot free the space of an unlinked file: %s\n", strerror(rc));
}

static MAY_YIELD void
remove_name(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t type)
{
	struct dfuse       *d   = dfuse_of(req);
	struct dfuse_inode *dir = dfuse_inode_of(d, parent);
	struct dfs_gone     gone;
	uint64_t            begin_ns = plat_now_ns();
	struct dfuse_permits permits;
	int                 rc;

	readlease_name_removed(dir, name);
	dfuse_permits_init(&permits, d);
	dfuse_permits_add(&permits, fuse_req_ctx(req), dir, name, false);
	dfuse_lease_want(dir);
	ult_rwlock_rdlock(&d->names_lock);
	do
		rc = (dir->cont == NULL ? EROFS : dfuse_wal_check_removal(dir, name))
			     ?: dfs_unlink_permitted(dir->cont->dfs, dir->obj, name, type, permits.permits, &gone);
	while (dfuse_permits_extend(&permits, rc));
	if (rc == 0 && type == S_IFDIR)
		dfuse_subdirs_changed(dir, -1, begin_ns);
	if (rc == 0)
		dfuse_inode_gone(d, dir->cont, &gone);
	ult_rwlock_unlock(&d->names_lock);
	if (rc == 0 && dfs_may_have_quotas(dir->cont->dfs)) { /* the program counts on the room */
		destroy_gone(dir->cont, &gone);
		gone.found = false;
	}
	if (rc == 0 && type == S_IFDIR)
		readlease_loans_remove(dir, name);
	dfuse_reply_err(req, dfuse_dir_error(dir, rc));
	if (rc == 0)
		destroy_gone(dir->cont, &gone);
}

MAY_YIELD void
dfuse_op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	remove_name(req, parent, name, 0);
}

MAY_YIELD void
dfuse_op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	remove_name(req, parent, name, S_IFDIR);
}

/** The inode of what was renamed, if there is one, learns its new name. */
static MAY_YIELD void
follow_rename(struct dfuse *d, struct dfuse_inode *from, struct dfuse_inode *dir, const char *name, daos_obj_id_t oid)
{
	struct dfuse_ientry *e = dfuse_itable_find(d->itable, dir->cont, oid);
	struct dfuse_inode  *inode;
	mode_t               mode = S_IFDIR; /* if it is a link to a container, it has no inode */

	if (e != NULL)
		(void)dfs_get_mode(CONTAINER_OF(e, struct dfuse_inode, ie)->obj, &mode);
	if (S_ISDIR(mode)) {
		dfuse_subdirs_changed(from, 0, 0);
		dfuse_subdirs_changed(dir, 0, 0);
	}
	if (e == NULL)
		return;
	inode = CONTAINER_OF(e, struct dfuse_inode, ie);
	ult_rwlock_wrlock(&inode->lock);
	dfuse_inode_rename(inode, dir, name);
	dfuse_inode_changed(inode);
	ult_rwlock_unlock(&inode->lock);
	readlease_attrs_forget(inode);
	dfuse_inode_put(d, inode, 1);
}

struct renaming {
	struct dfuse_inode *dir, *new_dir;
	const char         *name, *new_name;
	unsigned int        flags;
	struct dfs_gone     gone; /* what had the new name */
	struct dfuse_permits permits;
};

static MAY_YIELD int
exchange(struct dfuse *d, struct renaming *r)
{
	daos_obj_id_t oids[2];
	int           rc;

	do /* no name is added */
		rc = dfs_exchange_permitted(r->dir->cont->dfs, r->dir->obj, r->name, r->new_dir->obj, r->new_name,
					    r->permits.permits, oids);
	while (dfuse_permits_extend(&r->permits, rc));
	if (rc == 0) {
		follow_rename(d, r->dir, r->new_dir, r->new_name, oids[0]);
		follow_rename(d, r->new_dir, r->dir, r->name, oids[1]);
	}
	return rc;
}

static MAY_YIELD int
move(struct dfuse *d, struct renaming *r)
{
	struct dfuse_cont *cont = r->dir->cont;
	daos_obj_id_t      oid;
	int                rc;

	do
		rc = dfs_rename_permitted(cont->dfs, r->dir->obj, r->name, r->new_dir->obj, r->new_name, r->flags,
					  r->permits.permits, &oid, &r->gone);
	while (dfuse_permits_extend(&r->permits, rc));
	if (rc != 0)
		return rc;
	follow_rename(d, r->dir, r->new_dir, r->new_name, oid);
	dfuse_inode_gone(d, cont, &r->gone);
	return 0;
}

MAY_YIELD void
dfuse_op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
		const char *new_name, unsigned int flags)
{
	struct dfuse   *d = dfuse_of(req);
	struct renaming r = {dfuse_inode_of(d, parent), dfuse_inode_of(d, new_parent), name, new_name, flags};
	int             rc;

	if (r.dir->cont == NULL || r.dir->cont != r.new_dir->cont) {
		dfuse_reply_err(req, EXDEV);
		return;
	}
	readlease_name_removed(r.dir, name);
	readlease_name_removed(r.new_dir, new_name);
	dfuse_permits_init(&r.permits, d);
	dfuse_permits_add(&r.permits, fuse_req_ctx(req), r.dir, name, r.dir != r.new_dir);
	dfuse_permits_add(&r.permits, fuse_req_ctx(req), r.new_dir, new_name, r.dir != r.new_dir && flags == RENAME_EXCHANGE);
	ult_rwlock_rdlock(&d->names_lock);
	rc = flags == RENAME_EXCHANGE ? exchange(d, &r) : move(d, &r);
	ult_rwlock_unlock(&d->names_lock);
	rc = dfuse_dir_error(r.dir, dfuse_dir_error(r.new_dir, rc));
	if (rc == 0) {
		destroy_gone(r.dir->cont, &r.gone);
		readlease_loans_rename(r.dir, name, r.new_dir, new_name, flags == RENAME_EXCHANGE);
	}
	dfuse_reply_err(req, rc);
}
