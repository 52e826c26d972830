/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "console/console_path.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include "dfs/dfs_ext.h"

int
con_path_open(dfs_t *dfs, const char *path, struct con_path *ret)
{
	const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
	char       *dir;
	mode_t      mode;
	int         rc = 0;

	*ret = (struct con_path){0};
	if (name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return EINVAL;
	if (strlen(name) > DFS_MAX_NAME)
		return ENAMETOOLONG;
	snprintf(ret->name, sizeof(ret->name), "%s", name);
	if (slash == NULL || slash == path)
		return 0;
	dir = strndup(path, (size_t)(slash - path));
	if (dir == NULL)
		return ENOMEM;
	rc = dfs_lookup(dfs, dir, O_RDWR, &ret->parent, &mode, NULL);
	free(dir);
	if (rc == 0 && !S_ISDIR(mode)) {
		con_path_close(ret);
		rc = ENOTDIR;
	}
	return rc;
}

void
con_path_close(struct con_path *p)
{
	if (p->parent != NULL)
		(void)dfs_release(p->parent);
	p->parent = NULL;
}

void
con_path_own(dfs_t *dfs, const struct con_path *p, const char *user)
{
	struct passwd pw, *found = NULL;
	char          buf[4096];

	if (getpwnam_r(user, &pw, buf, sizeof(buf), &found) == 0 && found != NULL)
		(void)dfs_chown(dfs, p->parent, p->name, found->pw_uid, found->pw_gid, O_NOFOLLOW);
}

int
con_path_rename_new(dfs_t *dfs, const struct con_path *from, const struct con_path *to)
{
	struct dfs_gone nothing;
	daos_obj_id_t   moved;

	return dfs_rename(dfs, from->parent, from->name, to->parent, to->name, RENAME_NOREPLACE, &moved, &nothing);
}
