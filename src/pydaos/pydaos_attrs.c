/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The attributes that a file hands on to its replacement, or to its copy in another container. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dfs_acl.h"
#include "pydaos/pydaos_files.h"

void
pydaos_attrs_fini(struct pydaos_attrs *attrs)
{
	for (uint32_t i = 0; i < attrs->xattr_nr; i++) {
		free((void *)attrs->xattrs[i].name);
		free((void *)attrs->xattrs[i].value);
	}
	free(attrs->xattrs);
	*attrs = (struct pydaos_attrs){0};
}

/** The caller frees *ret_names, also after an error. */
static int
names_load(dfs_t *dfs, dfs_obj_t *obj, char **ret_names, daos_size_t *ret_bytes)
{
	daos_size_t room;
	int         rc;

	*ret_bytes = 1024;
	do {
		room = *ret_bytes;
		free(*ret_names);
		*ret_names = malloc(room);
		rc = *ret_names == NULL ? ENOMEM : dfs_listxattr(dfs, obj, *ret_names, ret_bytes);
	} while (rc == 0 && *ret_bytes > room);
	return rc;
}

static int
xattr_add(dfs_t *dfs, dfs_obj_t *obj, const char *name, struct pydaos_attrs *attrs)
{
	struct dfs_xattr *more = reallocarray(attrs->xattrs, attrs->xattr_nr + 1, sizeof(*more));
	daos_size_t       bytes = DFS_MAX_XATTR_LEN;
	char             *value = malloc(bytes), *own_name = strdup(name);
	int               rc = more == NULL || value == NULL || own_name == NULL ? ENOMEM : 0;

	attrs->xattrs = more ?: attrs->xattrs;
	if (rc == 0)
		rc = dfs_getxattr(dfs, obj, name, value, &bytes);
	if (rc == 0) {
		attrs->xattrs[attrs->xattr_nr++] = (struct dfs_xattr){own_name, value, bytes};
		return 0;
	}
	free(value);
	free(own_name);
	return rc == ENODATA ? 0 : rc; /* another client has just removed it */
}

int
pydaos_attrs_load(dfs_t *dfs, dfs_obj_t *obj, const struct stat *st, bool (*wanted)(const char *name), struct pydaos_attrs *ret)
{
	char       *names = NULL;
	daos_size_t bytes;
	int         rc = names_load(dfs, obj, &names, &bytes);

	*ret = (struct pydaos_attrs){.st = pydaos_stat_of(st)};
	for (size_t at = 0; rc == 0 && at < bytes; at += strlen(names + at) + 1)
		if (wanted == NULL || wanted(names + at))
			rc = xattr_add(dfs, obj, names + at, ret);
	free(names);
	/* A file that has lost its name seems to have no attributes. Its heir must not go without its ACL for that reason. */
	if (rc == 0)
		rc = dfs_obj_confirm(obj);
	if (rc != 0)
		pydaos_attrs_fini(ret);
	return rc == ENOENT ? ESTALE : rc;
}

struct stat
pydaos_attrs_stat(const struct pydaos_attrs *attrs)
{
	struct timespec mtime = {.tv_sec = attrs->st.mtime, .tv_nsec = attrs->st.mtime_ns};

	return (struct stat){
		.st_mode = attrs->st.mode, .st_uid = attrs->st.uid, .st_gid = attrs->st.gid, .st_atim = mtime, .st_mtim = mtime};
}

int
pydaos_fs_get_attrs(struct pydaos_mount *fs, const char *path, struct pydaos_attrs *ret)
{
	struct stat st;
	dfs_obj_t  *obj;
	int         rc = dfs_lookup(fs->dfs, path, O_RDONLY, &obj, NULL, &st);

	if (rc != 0)
		return rc;
	rc = pydaos_attrs_load(fs->dfs, obj, &st, NULL, ret);
	(void)dfs_release(obj);
	return rc;
}

static int
acl_remove(dfs_t *dfs, dfs_obj_t *obj, const char *name)
{
	int rc = dfs_removexattr(dfs, obj, name);

	return rc == ENOENT ? 0 : rc;
}

int
pydaos_fs_set_attrs(struct pydaos_mount *fs, const char *path, const struct pydaos_attrs *attrs)
{
	struct stat st = pydaos_attrs_stat(attrs);
	dfs_obj_t  *obj;
	int         rc = dfs_lookup(fs->dfs, path, O_RDWR, &obj, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = acl_remove(fs->dfs, obj, DFS_ACL_ACCESS) ?: acl_remove(fs->dfs, obj, DFS_ACL_DEFAULT);
	for (uint32_t i = 0; rc == 0 && i < attrs->xattr_nr; i++)
		rc = dfs_setxattr(fs->dfs, obj, attrs->xattrs[i].name, attrs->xattrs[i].value, attrs->xattrs[i].bytes, 0);
	if (rc == 0)
		rc = dfs_osetattr(fs->dfs, obj, &st, DFS_SET_ATTR_MODE | DFS_SET_ATTR_UID | DFS_SET_ATTR_GID | DFS_SET_ATTR_MTIME);
	(void)dfs_release(obj);
	return rc;
}
