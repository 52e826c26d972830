/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The kernel checks the permissions of all other users, but it lets root pass. So dfuse repeats those checks for root's requests.
 * The kernel walks cached names without a request. Each check therefore includes the right to search the directories above.
 */
#include "dfuse/dfuse_squash.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <unistd.h>
#include "dfs/dfs_acl.h"
#include "dfuse/dfuse_top.h"

#define NOBODY       65534
#define OPEN_TO_EXEC 0x20 /* the kernel's FMODE_EXEC, among the flags of an open */

/* ---- rights on one inode ---- */

static bool
is_own_group(gid_t gid)
{
	return gid == NOBODY;
}

/** ENODATA: the mode decides */
static MAY_YIELD int
acl_check(struct dfuse_inode *inode, const struct stat *st, unsigned want)
{
	daos_size_t bytes = DFS_MAX_XATTR_LEN;
	void       *acl;
	int         rc;

	if (inode->cont == NULL || inode->gone_set || !dfs_obj_may_have_acl(inode->obj))
		return ENODATA;
	acl = malloc(bytes);
	if (acl == NULL)
		return ENOMEM;
	ult_rwlock_rdlock(&inode->lock);
	rc = dfs_xattr_get(inode->cont->dfs, inode->obj, DFS_ACL_ACCESS, acl, &bytes);
	ult_rwlock_unlock(&inode->lock);
	if (rc == 0 && !(dfs_acl_is_valid(acl, bytes) && dfs_acl_permits(acl, bytes, st, NOBODY, is_own_group, want)))
		rc = EACCES;
	free(acl);
	return rc;
}

/** @param want  a set of R_OK, W_OK and X_OK */
static MAY_YIELD int
access_check(struct dfuse_inode *inode, unsigned want)
{
	struct stat st;
	unsigned    shift;
	int         rc = dfuse_inode_stat(inode, &st);

	if (rc != 0 || (rc = acl_check(inode, &st, want)) != ENODATA)
		return dfuse_inode_error(rc);
	shift = is_own_group(st.st_gid) ? 3 : 0;
	return (st.st_mode >> (st.st_uid == NOBODY ? 6 : shift) & want) == want ? 0 : EACCES;
}

static MAY_YIELD int
owner_check(struct dfuse_inode *inode)
{
	struct stat st;
	int         rc = dfuse_inode_stat(inode, &st);

	return rc == 0 && st.st_uid != NOBODY ? EPERM : dfuse_inode_error(rc);
}

/** Returns the directory in which @inode was last found, with a reference, or NULL. */
static MAY_YIELD struct dfuse_inode *
parent_get(struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_ientry *e;
	daos_obj_id_t        oid;

	if (inode->cont == NULL || inode->gone_set || dfuse_is_top(d, inode))
		return NULL;
	ult_rwlock_rdlock(&inode->lock);
	(void)dfs_obj_where(inode->obj, &oid);
	ult_rwlock_unlock(&inode->lock);
	e = dfuse_itable_find(d->itable, inode->cont, oid);
	return e == NULL ? NULL : CONTAINER_OF(e, struct dfuse_inode, ie);
}

/** After renames by other clients, the parents that dfuse remembers can form a cycle. */
static MAY_YIELD int
path_check(struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_inode *above;
	unsigned            depth = 0;
	int                 rc = 0;

	if (d->args.private_snaps && inode->cont != NULL && inode->cont->live != NULL && inode->cont != d->root->cont)
		return EACCES;
	for (struct dfuse_inode *dir = parent_get(d, inode); dir != NULL; dir = above) {
		rc = ++depth > PATH_MAX ? ESTALE : access_check(dir, X_OK);
		above = rc == 0 ? parent_get(d, dir) : NULL;
		dfuse_inode_put(d, dir, 1);
	}
	return rc;
}

/* ---- the rules for each kind of request ---- */

struct squashed {
	struct dfuse       *d;
	uint32_t            opcode;
	void               *body;
	struct dfuse_inode *inode, *second; /* references. The second is the new directory of a rename, or the file of a link. */
};

static MAY_YIELD int
lookup_check(const struct squashed *r)
{
	return access_check(r->inode, X_OK);
}

static MAY_YIELD int
list_check(const struct squashed *r)
{
	return access_check(r->inode, R_OK);
}

static MAY_YIELD int
open_check(const struct squashed *r)
{
	struct fuse_open_in *in = r->body;
	unsigned             want = (in->flags & O_ACCMODE) != O_WRONLY ? R_OK : 0;

	if ((in->flags & O_ACCMODE) != O_RDONLY || (in->flags & O_TRUNC))
		want |= W_OK;
	if (in->flags & O_TRUNC)
		in->open_flags |= FUSE_OPEN_KILL_SUIDGID;
	return access_check(r->inode, in->flags & OPEN_TO_EXEC ? X_OK : want);
}

static MAY_YIELD int
insert_check(const struct squashed *r)
{
	return access_check(r->inode, W_OK | X_OK);
}

static MAY_YIELD int
create_check(const struct squashed *r)
{
	uint32_t *mode =
		r->opcode == FUSE_MKNOD ? &((struct fuse_mknod_in *)r->body)->mode : &((struct fuse_create_in *)r->body)->mode;
	int rc = S_ISCHR(*mode) || S_ISBLK(*mode) ? EPERM : insert_check(r);

	if ((r->inode->st.st_mode & S_ISGID) && !is_own_group(r->inode->st.st_gid))
		*mode &= ~(uint32_t)S_ISGID;
	return rc;
}

/** The rule of fs.protected_hardlinks. */
static MAY_YIELD int
link_check(const struct squashed *r)
{
	int rc = owner_check(r->second);

	if (rc == EPERM && (r->second->st.st_mode & (S_IFMT | S_ISUID | S_ISGID)) == S_IFREG &&
	    access_check(r->second, R_OK | W_OK) == 0)
		rc = 0;
	return rc != 0 ? rc : insert_check(r);
}

/** May nobody remove or replace @name? @param leaves_dir  the entry moves to another directory */
static MAY_YIELD int
name_check(struct dfuse *d, struct dfuse_inode *dir, const char *name, bool leaves_dir)
{
	struct dfuse_inode *named;
	struct stat         st;
	int                 rc = access_check(dir, W_OK | X_OK);
	bool                needs_owner = (dir->st.st_mode & S_ISVTX) && dir->st.st_uid != NOBODY;

	if (rc != 0 || !(needs_owner || leaves_dir))
		return rc;
	rc = dfuse_lookup(d, dir, name, &named, &st);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	if (needs_owner && st.st_uid != NOBODY)
		rc = EPERM;
	else if (leaves_dir && S_ISDIR(st.st_mode))
		rc = access_check(named, W_OK);
	dfuse_inode_put(d, named, 1);
	return rc;
}

static MAY_YIELD int
remove_check(const struct squashed *r)
{
	return name_check(r->d, r->inode, r->body, false);
}

static MAY_YIELD int
rename_check(const struct squashed *r)
{
	const struct fuse_rename2_in *in = r->body;
	bool                          has_flags = r->opcode == FUSE_RENAME2, leaves_dir = r->inode != r->second;
	const char                   *name = (const char *)in + (has_flags ? sizeof(*in) : sizeof(struct fuse_rename_in));
	int                           rc = name_check(r->d, r->inode, name, leaves_dir);

	if (rc != 0)
		return rc;
	return name_check(r->d, r->second, name + strlen(name) + 1, leaves_dir && has_flags && (in->flags & RENAME_EXCHANGE));
}

static bool
sets_time(uint32_t valid, uint32_t time, uint32_t now)
{
	return (valid & time) && !(valid & now);
}

static MAY_YIELD int
setattr_check(const struct squashed *r)
{
	struct fuse_setattr_in *in = r->body;
	int                     rc = owner_check(r->inode);
	gid_t                   gid = in->valid & FATTR_GID ? in->gid : r->inode->st.st_gid;

	if (((in->valid & FATTR_UID) && in->uid != NOBODY) || (gid != r->inode->st.st_gid && !is_own_group(gid)))
		return EPERM;
	if (!is_own_group(gid))
		in->mode &= ~(uint32_t)S_ISGID;
	if (in->valid & FATTR_SIZE) {
		in->valid |= FATTR_KILL_SUIDGID;
		return in->valid & FATTR_FH ? 0 : access_check(r->inode, W_OK);
	}
	if (rc != EPERM || (in->valid & (FATTR_MODE | FATTR_UID | FATTR_GID)) ||
	    sets_time(in->valid, FATTR_ATIME, FATTR_ATIME_NOW) || sets_time(in->valid, FATTR_MTIME, FATTR_MTIME_NOW))
		return rc;
	return in->valid & (FATTR_ATIME | FATTR_MTIME) ? access_check(r->inode, W_OK) : 0;
}

static bool
has_prefix(const char *name, const char *prefix)
{
	return strncmp(name, prefix, strlen(prefix)) == 0;
}

static const char *
getxattr_name(const void *body)
{
	return (const char *)body + sizeof(struct fuse_getxattr_in);
}

static MAY_YIELD int
getxattr_check(const struct squashed *r)
{
	return has_prefix(getxattr_name(r->body), "user.") ? access_check(r->inode, R_OK) : ENODATA;
}

/** Before a write, the kernel itself removes the capabilities of the file. */
static MAY_YIELD int
xattr_change_check(const struct squashed *r)
{
	const char *name = (const char *)r->body + (r->opcode == FUSE_SETXATTR ? FUSE_COMPAT_SETXATTR_IN_SIZE : 0);
	int         rc;

	if (dfs_acl_is_name(name))
		return owner_check(r->inode);
	if (!has_prefix(name, "user.") && !(r->opcode == FUSE_REMOVEXATTR && strcmp(name, "security.capability") == 0))
		return EPERM;
	rc = access_check(r->inode, W_OK);
	return rc == 0 && S_ISDIR(r->inode->st.st_mode) && (r->inode->st.st_mode & S_ISVTX) ? owner_check(r->inode) : rc;
}

/** The other requests use an open file, or need no permission. */
static int (*const checks[DFUSE_OP_NR])(const struct squashed *r) = {
	[FUSE_LOOKUP] = lookup_check,
	[FUSE_OPENDIR] = list_check,
	[FUSE_READDIR] = list_check,
	[FUSE_READDIRPLUS] = list_check,
	[FUSE_OPEN] = open_check,
	[FUSE_CREATE] = create_check,
	[FUSE_MKNOD] = create_check,
	[FUSE_MKDIR] = insert_check,
	[FUSE_SYMLINK] = insert_check,
	[FUSE_LINK] = link_check,
	[FUSE_UNLINK] = remove_check,
	[FUSE_RMDIR] = remove_check,
	[FUSE_RENAME] = rename_check,
	[FUSE_RENAME2] = rename_check,
	[FUSE_SETATTR] = setattr_check,
	[FUSE_GETXATTR] = getxattr_check,
	[FUSE_SETXATTR] = xattr_change_check,
	[FUSE_REMOVEXATTR] = xattr_change_check,
};

/* ---- requests ---- */

static bool
needs_check(const struct fuse_in_header *hdr)
{
	const char *body = (const char *)(hdr + 1);

	switch (hdr->opcode) {
	case FUSE_OPENDIR: /* `dfuse --upgrade` and `sync -f` open the mount point, so its check comes with the listing */
		return hdr->nodeid != FUSE_ROOT_ID;
	case FUSE_READDIR:
	case FUSE_READDIRPLUS:
		return hdr->nodeid == FUSE_ROOT_ID;
	case FUSE_LOOKUP: /* the kernel resolves a file handle */
		return strcmp(body, ".") != 0 && strcmp(body, "..") != 0;
	case FUSE_GETXATTR: /* the kernel reads these for its own checks */
		return !has_prefix(getxattr_name(body), "system.") && !has_prefix(getxattr_name(body), "security.");
	}
	return hdr->opcode < DFUSE_OP_NR && checks[hdr->opcode] != NULL;
}

/** The kernel forgets the nodes of a request whose program is killed. */
static struct dfuse_inode *
inode_hold(struct dfuse *d, fuse_ino_t node)
{
	struct dfuse_inode *inode = dfuse_inode_of(d, node);

	dfuse_itable_get(d->itable, &inode->ie);
	return inode;
}

static MAY_YIELD int
request_check(struct dfuse *d, struct fuse_buf *buf)
{
	struct fuse_in_header *hdr = buf->mem;
	struct squashed        r = {d, hdr->opcode, hdr + 1, inode_hold(d, hdr->nodeid)};
	fuse_ino_t second = r.opcode == FUSE_LINK ? ((struct fuse_link_in *)r.body)->oldnodeid : dfuse_request_second_node(buf);
	int        rc;

	r.second = inode_hold(d, second != 0 ? second : hdr->nodeid);
	rc = path_check(d, r.inode);
	if (rc == 0 && r.second != r.inode)
		rc = path_check(d, r.second);
	if (rc == 0)
		rc = checks[r.opcode](&r);
	dfuse_inode_put(d, r.inode, 1);
	dfuse_inode_put(d, r.second, 1);
	return rc;
}

MAY_YIELD bool
dfuse_squash_admit(struct dfuse *d, const struct dfuse_running_req *run, struct fuse_buf *buf)
{
	struct fuse_in_header *hdr = buf->mem;
	struct fuse_write_in  *write_in = (void *)(hdr + 1);
	int                    rc;

	if (!d->args.squashes_root || hdr->uid != 0 || hdr->opcode == FUSE_IOCTL)
		return true;
	hdr->uid = hdr->gid = NOBODY;
	if (hdr->opcode == FUSE_WRITE && !(write_in->write_flags & FUSE_WRITE_CACHE))
		write_in->write_flags |= FUSE_WRITE_KILL_SUIDGID;
	if (!needs_check(hdr))
		return true;
	rc = request_check(d, buf);
	if (rc == 0 && !run->answered)
		return true;
	dfuse_io_reply(d, hdr->unique, rc == EPERM ? rc : dfuse_errno(rc != 0 ? rc : EINTR));
	return false;
}
