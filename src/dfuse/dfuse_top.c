/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfuse/dfuse_top.h"

#include <daos_uns.h>
#include <fcntl.h>

bool
dfuse_is_top(const struct dfuse *d, const struct dfuse_inode *inode)
{
	return dfs_oid2ino(inode->ie.oid) == (dfuse_is_confined(d) ? dfs_oid2ino(d->root->ie.oid) : 1);
}

/** Follows no link, because whoever can write to @dir could otherwise choose what the next mount shows. */
static int
child_open(dfs_t *dfs, dfs_obj_t *dir, const char *name, int flags, dfs_obj_t **ret_obj, struct stat *ret_st)
{
	int rc = dfs_lookup_rel(dfs, dir, name, flags | O_NOFOLLOW, ret_obj, NULL, ret_st);

	if (rc != 0)
		return rc;
	rc = S_ISDIR(ret_st->st_mode) ? dfs_xattr_get(dfs, *ret_obj, DUNS_XATTR_NAME, NULL, &(daos_size_t){0}) : ENOTDIR;
	if (rc == ENODATA)
		return 0;
	(void)dfs_release(*ret_obj);
	return rc == 0 || rc == ERANGE ? EXDEV : rc;
}

int
dfuse_top_open(const struct dfuse *d, struct dfuse_cont *cont, dfs_obj_t **ret_obj, struct stat *ret_st)
{
	char path[sizeof(d->args.subdir)], *rest;
	int  flags = cont->read_only ? O_RDONLY : O_RDWR;
	int  rc = dfs_lookup(cont->dfs, "/", flags, ret_obj, NULL, ret_st);

	if (!dfuse_is_confined(d))
		return rc;
	strcpy(path, d->args.subdir);
	for (char *name = strtok_r(path, "/", &rest); rc == 0 && name != NULL; name = strtok_r(NULL, "/", &rest)) {
		dfs_obj_t *dir = *ret_obj;

		rc = child_open(cont->dfs, dir, name, flags, ret_obj, ret_st);
		(void)dfs_release(dir);
	}
	if (rc != 0 || d->root == NULL || ret_st->st_ino == dfs_oid2ino(d->root->ie.oid))
		return rc;
	(void)dfs_release(*ret_obj); /* in this snapshot, or since a rollback, the path belongs to another directory */
	return ENOENT;
}
