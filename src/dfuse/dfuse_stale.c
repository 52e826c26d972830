/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Files and directories that another client has removed, replaced or moved while the kernel still uses them here. Calls on them
 * fail with ESTALE, as on NFS. For a call that came by a path, the kernel then looks the path up again and retries once.
 *
 * A rename or unlink of this mount changes the engines first and the inode afterwards. In between the inode looks stale. So these
 * calls hold dfuse.names_lock for reading, and whoever finds an inode stale checks again with that lock held for writing.
 */
#include "dfuse/dfuse.h"

#include "platform/platform.h"

#define JUST_NOW_NS (900 * NSEC_PER_MSEC) /* less than the default time for which the kernel caches attributes */

/** Runs @check, which returns ENOENT if the entry of @inode is missing. */
static MAY_YIELD int
check_twice(struct dfuse *d, struct dfuse_inode *inode, int (*check)(struct dfuse_inode *inode, void *arg), void *arg)
{
	int rc = check(inode, arg);

	if (rc != ENOENT)
		return rc;
	ult_rwlock_wrlock(&d->names_lock);
	rc = check(inode, arg);
	ult_rwlock_unlock(&d->names_lock);
	return rc == ENOENT ? ESTALE : rc;
}

static MAY_YIELD int
attrs_check(struct dfuse_inode *inode, void *ret_st)
{
	return dfuse_inode_stat(inode, ret_st);
}

MAY_YIELD int
dfuse_stale_stat(struct dfuse *d, struct dfuse_inode *inode, bool of_open_file, struct stat *ret_st)
{
	int rc = check_twice(d, inode, attrs_check, ret_st);

	/* This may be the kernel's one retry of a call by path. That call must not fail with ESTALE because the name is gone. */
	if (rc == ESTALE && !of_open_file && !S_ISDIR(inode->st.st_mode) && plat_now_ns() - inode->asked_ns < JUST_NOW_NS)
		return ENOENT;
	return rc;
}

/* ---- files ---- */

/** A file that another client only renamed has no entry that we know, but its data is as it was. */
static MAY_YIELD int
file_check(struct dfuse_inode *inode, void *arg)
{
	bool unchanged = false;
	int  rc;

	ult_rwlock_rdlock(&inode->lock);
	rc = inode->gone_set ? 0 : dfs_obj_confirm(inode->obj); /* this mount keeps the data of what it removed itself */
	if (rc == ENOENT)
		rc = dfs_file_is_unchanged(inode->obj, inode->seen_at, &unchanged) == 0 && unchanged ? 0 : ENOENT;
	ult_rwlock_unlock(&inode->lock);
	return rc;
}

MAY_YIELD int
dfuse_file_confirm(struct dfuse *d, struct dfuse_inode *inode)
{
	return inode->cont->snap != 0 ? 0 : check_twice(d, inode, file_check, NULL);
}

MAY_YIELD int
dfuse_file_confirm_end(struct dfuse *d, struct dfuse_inode *inode, off_t end)
{
	return end < dfuse_file_size_max(inode) ? dfuse_file_confirm(d, inode) : 0;
}

MAY_YIELD int
dfuse_file_read(struct dfuse *d, struct dfuse_inode *inode, void *buf, size_t bytes, off_t off, size_t *ret_bytes)
{
	uint64_t    hole_read_nr = dfs_file_hole_read_nr(inode->obj);
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	int         rc;

	d_iov_set(&iov, buf, bytes);
	rc = dfs_read(inode->cont->dfs, inode->obj, &sgl, (daos_off_t)off, &got, NULL);
	*ret_bytes = got;
	if (rc != 0)
		return rc;
	if (dfs_file_hole_read_nr(inode->obj) != hole_read_nr)
		return dfuse_file_confirm(d, inode);
	return got < bytes ? dfuse_file_confirm_end(d, inode, off + (off_t)got) : 0;
}

/* ---- directories ---- */

static MAY_YIELD int
dir_check(struct dfuse_inode *dir, void *arg)
{
	int rc;

	ult_rwlock_rdlock(&dir->lock);
	rc = dir->gone_set ? ENOENT : dfs_dir_confirm(dir->obj);
	ult_rwlock_unlock(&dir->lock);
	return rc;
}

MAY_YIELD int
dfuse_dir_confirm(struct dfuse *d, struct dfuse_inode *dir)
{
	return check_twice(d, dir, dir_check, NULL);
}

/** Appends the place of @dir and of each directory above it that this mount knows, except for the root. */
static MAY_YIELD int
ancestors_append(struct dfuse *d, const struct dfuse_inode *dir, struct dfs_ancestors *list)
{
	daos_obj_id_t oid = dir->ie.oid;
	uint32_t      first = list->nr;

	while (dfs_oid2ino(oid) != 1) {
		struct dfs_dir_place *places = realloc(list->places, (list->nr + 1) * sizeof(*places));
		struct dfuse_ientry  *e;
		struct dfuse_inode   *inode;

		if (places == NULL)
			return ENOMEM;
		list->places = places;
		for (uint32_t i = first; i < list->nr; i++)
			if (dfs_oid2ino(places[i].oid) == dfs_oid2ino(oid))
				return ESTALE; /* places that were looked up at different times form a loop */
		e = dfuse_itable_find(d->itable, dir->cont, oid);
		if (e == NULL)
			return 0;
		inode = CONTAINER_OF(e, struct dfuse_inode, ie);
		places[list->nr].oid = oid;
		ult_rwlock_rdlock(&inode->lock);
		snprintf(places[list->nr].name, sizeof(places->name), "%s", dfs_obj_where(inode->obj, &oid));
		ult_rwlock_unlock(&inode->lock);
		places[list->nr++].parent_oid = oid;
		dfuse_inode_put(d, inode, 1);
	}
	return 0;
}

MAY_YIELD int
dfuse_ancestors_find(struct dfuse *d, const struct dfuse_inode *dir, const struct dfuse_inode *new_dir,
		     struct dfs_ancestors *ret_list)
{
	struct dfs_ancestors list = {0};
	uint32_t             new_nr, old_nr, old_first;
	int                  rc = dir == new_dir ? 0 : ancestors_append(d, new_dir, &list);

	new_nr = old_first = list.nr;
	if (rc == 0 && dir != new_dir)
		rc = ancestors_append(d, dir, &list);
	old_nr = list.nr - old_first;
	while (new_nr > 0 && old_nr > 0 &&
	       dfs_oid2ino(list.places[new_nr - 1].oid) == dfs_oid2ino(list.places[old_first + old_nr - 1].oid)) {
		new_nr--; /* above both parents, so it is not what moves */
		old_nr--;
	}
	new_nr = MAX_OF(new_nr, MIN_OF(old_first, 1u));
	if (old_nr > 0)
		memmove(list.places + new_nr, list.places + old_first, old_nr * sizeof(*list.places));
	list.nr = new_nr + old_nr;
	*ret_list = list;
	return rc;
}
