/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The kernel checks permissions on the entry that it has looked up, but its requests carry only the name. Another client may
 * have given that name to another user's file since.
 *
 * dfuse lets a change pass by itself only where owner and mode make the answer certain. It does not know a program's groups and
 * capabilities. So any other entry must be one that the kernel knew under that name before it sent the request. Otherwise the
 * request fails with ESTALE. The kernel then looks the name up again, and decides on the new entry.
 */
#include "dfuse/ops/dfuse_permit.h"

#include <daos_uns.h>
#include <fcntl.h>
#include <linux/capability.h>
#include "dfuse/dfuse_groups.h"
#include "platform/platform.h"

#define TRY_NR_MAX 8

void
dfuse_permits_init(struct dfuse_permits *p, struct dfuse *d)
{
	*p = (struct dfuse_permits){.d = d, .begin_ns = plat_now_ns()};
}

void
dfuse_permits_add(struct dfuse_permits *p, const struct fuse_ctx *who, struct dfuse_inode *dir, const char *name, bool leaves_dir)
{
	D_ASSERT(p->nr < ARRAY_NR(p->permits));
	p->dirs[p->nr] = dir;
	p->names[p->nr] = name;
	if (who->uid != 0)
		p->permits[p->nr] = (struct dfs_permit){.uid = who->uid,
							.needs_owner = (dir->st.st_mode & S_ISVTX) && dir->st.st_uid != who->uid,
							.needs_write = leaves_dir};
	p->nr++;
}

/** Has the kernel checked the request against the file @oid, which now has the name at @idx? */
static MAY_YIELD bool
kernel_has_seen(const struct dfuse_permits *p, unsigned idx, daos_obj_id_t oid)
{
	const struct dfuse_inode *dir = p->dirs[idx];
	struct dfuse_ientry      *e = dfuse_itable_find(p->d->itable, dir->cont, oid);
	struct dfuse_inode       *inode;
	daos_obj_id_t             parent;
	bool                      has_seen;

	if (e == NULL)
		return false;
	inode = CONTAINER_OF(e, struct dfuse_inode, ie);
	ult_rwlock_rdlock(&inode->lock);
	has_seen = !inode->lost_name && inode->named_ns < p->begin_ns &&
		   strcmp(dfs_obj_where(inode->obj, &parent), p->names[idx]) == 0 &&
		   dfs_oid2ino(parent) == dfs_oid2ino(dir->ie.oid);
	ult_rwlock_unlock(&inode->lock);
	dfuse_inode_put(p->d, inode, 1);
	return has_seen;
}

/** The kernel knows a link by the root of its container, so dfuse has no inode of the link's own directory. */
static bool
is_link_to_cont(const struct dfuse_inode *dir, dfs_obj_t *obj, const struct stat *st)
{
	daos_size_t bytes = 0;

	return S_ISDIR(st->st_mode) && dfs_xattr_get(dir->cont->dfs, obj, DUNS_XATTR_NAME, NULL, &bytes) == ERANGE;
}

/** Returns false if the name at @idx has an entry that the user may not be allowed to take. */
static MAY_YIELD bool
permit_extend(struct dfuse_permits *p, unsigned idx)
{
	struct dfs_permit  *permit = &p->permits[idx], for_link = *permit;
	struct dfuse_inode *dir = p->dirs[idx];
	daos_obj_id_t       oid;
	struct stat         st;
	dfs_obj_t          *obj;
	bool                is_permitted;
	int                 rc;

	if (!permit->needs_owner && !permit->needs_write)
		return true;
	rc = dfs_lookup_rel(dir->cont->dfs, dir->obj, p->names[idx], O_RDONLY | O_NOFOLLOW, &obj, NULL, &st);
	if (rc != 0)
		return rc == ENOENT;
	(void)dfs_obj2id(obj, &oid);
	for_link.needs_write = false;
	is_permitted = dfs_permit_covers(permit, dfs_oid2ino(oid), st.st_mode, st.st_uid) || kernel_has_seen(p, idx, oid) ||
		       (dfs_permit_covers(&for_link, dfs_oid2ino(oid), st.st_mode, st.st_uid) && is_link_to_cont(dir, obj, &st));
	if (is_permitted)
		permit->approved = dfs_oid2ino(oid);
	(void)dfs_release(obj);
	return is_permitted;
}

MAY_YIELD bool
dfuse_permits_extend(struct dfuse_permits *p, int rc)
{
	bool is_permitted = rc == ESTALE && ++p->try_nr < TRY_NR_MAX;

	for (unsigned i = 0; is_permitted && i < p->nr; i++)
		is_permitted = permit_extend(p, i);
	return is_permitted;
}

bool
dfuse_permits_open(const struct fuse_ctx *who, const struct dfuse_inode *dir, const dfs_obj_t *obj, const struct stat *st,
		   int flags)
{
	bool   writes = (flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC);
	mode_t wanted = ((flags & O_ACCMODE) != O_WRONLY ? S_IROTH : 0) | (writes ? S_IWOTH : 0);
	mode_t by_owner = st->st_mode >> 6, by_group = st->st_mode >> 3;

	if ((flags & O_TRUNC) && (st->st_mode & (S_ISUID | S_ISGID))) /* the kernel says when these bits must go */
		return false;
	if (st->st_uid == who->uid)
		return (by_owner & wanted) == wanted;
	if ((dir->st.st_mode & S_ISVTX) || dfs_obj_may_have_acl(obj)) /* see fs.protected_regular in sysctl(8) */
		return false;
	return (by_group & wanted) == wanted && (st->st_gid == who->gid || (st->st_mode & wanted) == wanted);
}

uid_t
dfuse_presumed_owner(const struct dfuse_inode *inode, uid_t caller)
{
	return inode->st.st_uid == caller || (inode->past_owners & dfuse_owner_bit(caller)) ? caller : 0;
}

/** With an open descriptor, a program could make the kernel ignore the reply, by writing meanwhile. */
MAY_YIELD void
dfuse_owner_tell(struct dfuse_inode *inode, uid_t owner)
{
	if (LIKELY(inode->past_owners == 0))
		return;
	ult_rwlock_wrlock(&inode->lock);
	if (inode->open_nr == 0 && inode->st.st_uid == owner)
		inode->past_owners = 0;
	ult_rwlock_unlock(&inode->lock);
}

/** The rules of the kernel's setattr_prepare(), for a user who does not own the file. */
static MAY_YIELD bool
is_capable(const struct fuse_ctx *who, const struct stat *st, int flags)
{
	int      gives = flags & (DFS_SET_ATTR_UID | DFS_SET_ATTR_GID);
	uint64_t caps = (gives ? 1u << CAP_CHOWN : 0) | (flags != gives ? 1u << CAP_FOWNER : 0);

	return dfuse_caps_cover(who->pid, who->uid, caps, st->st_uid, gives ? st->st_gid : (gid_t)-1);
}

MAY_YIELD int
dfuse_capable_confirm(struct dfuse_inode *inode, const struct fuse_ctx *who, int flags, uid_t *ret_owner)
{
	struct stat st;
	int         rc = dfuse_inode_stat(inode, &st);

	if (rc != 0)
		return rc;
	*ret_owner = st.st_uid;
	return is_capable(who, &st, flags) ? 0 : DFS_NOT_OWNER;
}

MAY_YIELD int
dfuse_owner_confirm(struct dfuse_inode *inode, const struct fuse_ctx *who)
{
	struct stat st;
	uid_t       owner;
	int         rc;

	ult_rwlock_rdlock(&inode->lock);
	owner = dfuse_presumed_owner(inode, who->uid);
	ult_rwlock_unlock(&inode->lock);
	if (owner == 0)
		return 0;
	rc = dfuse_inode_stat(inode, &st);
	return rc == 0 && st.st_uid != owner && !is_capable(who, &st, DFS_SET_ATTR_MODE) ? DFS_NOT_OWNER : rc;
}
