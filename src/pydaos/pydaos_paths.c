/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Operations that name files by their paths. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dfs_ext.h"
#include "dfs/names/dfs_txn.h"
#include "pydaos/pydaos_files.h"

#define LIST_NR 128

struct pydaos_stat
pydaos_stat_of(const struct stat *st)
{
	return (struct pydaos_stat){.size = (uint64_t)st->st_size,
				    .ino = st->st_ino,
				    .mtime = st->st_mtim.tv_sec,
				    .mtime_ns = st->st_mtim.tv_nsec,
				    .mode = st->st_mode,
				    .uid = st->st_uid,
				    .gid = st->st_gid};
}

static int
open_dir(struct pydaos_mount *fs, const char *path, int flags, dfs_obj_t **ret_dir)
{
	mode_t mode;
	int    rc = dfs_lookup(fs->dfs, path, flags, ret_dir, &mode, NULL);

	if (rc == 0 && !S_ISDIR(mode)) {
		(void)dfs_release(*ret_dir);
		rc = ENOTDIR;
	}
	return rc;
}

int
pydaos_parent_open(struct pydaos_mount *fs, const char *path, dfs_obj_t **ret_dir, const char **ret_name)
{
	const char *slash = strrchr(path, '/');
	char       *dir;
	int         rc;

	if (slash == NULL)
		return EINVAL;
	if (slash[1] == '\0')
		return EISDIR;
	dir = strndup(path, (size_t)(slash - path) + 1);
	if (dir == NULL)
		return ENOMEM;
	rc = open_dir(fs, dir, O_RDWR, ret_dir);
	*ret_name = slash + 1;
	free(dir);
	return rc;
}

/* ---- listing ---- */

int
pydaos_fs_parts(struct pydaos_mount *fs, const char *dir, uint32_t *ret_nr)
{
	dfs_obj_t *obj;
	int        rc = open_dir(fs, dir, O_RDONLY, &obj);

	if (rc != 0)
		return rc;
	*ret_nr = 0;
	rc = dfs_obj_anchor_split(obj, ret_nr, NULL);
	(void)dfs_release(obj);
	return rc;
}

struct listing {
	char  *buf;
	size_t len, room;
};

static int
listing_add(struct listing *list, const char *name, const struct stat *st)
{
	struct pydaos_stat record = pydaos_stat_of(st);

	record.name_bytes = (uint32_t)strlen(name);
	if (list->buf == NULL || list->room - list->len < sizeof(record) + record.name_bytes) {
		size_t room = MAX_OF(2 * list->room, (size_t)16384);
		char  *more = realloc(list->buf, room);

		if (more == NULL)
			return ENOMEM;
		list->buf = more;
		list->room = room;
	}
	memcpy(list->buf + list->len, &record, sizeof(record));
	memcpy(list->buf + list->len + sizeof(record), name, record.name_bytes);
	list->len += sizeof(record) + record.name_bytes;
	return 0;
}

int
pydaos_fs_list(struct pydaos_mount *fs, const char *dir, uint32_t part, char **ret_buf, uint64_t *ret_bytes)
{
	struct dirent  entries[LIST_NR];
	struct stat    stats[LIST_NR];
	struct listing list = {0};
	daos_anchor_t  anchor;
	dfs_obj_t     *obj;
	int            rc = open_dir(fs, dir, O_RDONLY, &obj);

	if (rc != 0)
		return rc;
	rc = dfs_obj_anchor_set(obj, part, &anchor);
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = LIST_NR;

		rc = dfs_readdirplus(fs->dfs, obj, &anchor, &nr, entries, stats);
		for (uint32_t i = 0; i < nr && rc == 0; i++)
			rc = listing_add(&list, entries[i].d_name, &stats[i]);
	}
	(void)dfs_release(obj);
	if (rc != 0) {
		free(list.buf);
		return rc;
	}
	*ret_buf = list.buf;
	*ret_bytes = list.len;
	return 0;
}

int
pydaos_fs_stat(struct pydaos_mount *fs, const char *path, int follow, struct pydaos_stat *ret)
{
	struct stat st;
	int         rc = dfs_sys_stat(fs->sys, path, follow ? 0 : O_NOFOLLOW, &st);

	if (rc == 0)
		*ret = pydaos_stat_of(&st);
	return rc;
}

/* ---- names ---- */

int
pydaos_fs_mkdir(struct pydaos_mount *fs, const char *path, uint32_t umask_bits)
{
	dfs_obj_t  *parent, *dir;
	const char *name;
	int         rc = pydaos_parent_open(fs, path, &parent, &name);

	if (rc != 0)
		return rc == EISDIR ? EEXIST : rc;
	rc = dfs_open_masked(fs->dfs, parent, name, S_IFDIR | 0777, umask_bits, O_CREAT | O_EXCL | O_RDWR, NULL, &dir, NULL);
	if (rc == 0)
		(void)dfs_release(dir);
	(void)dfs_release(parent);
	return rc;
}

int
pydaos_fs_rename(struct pydaos_mount *fs, const char *path, const char *new_path)
{
	dfs_obj_t  *dir, *new_dir;
	const char *name, *new_name;
	int         rc = pydaos_parent_open(fs, path, &dir, &name);

	if (rc != 0)
		return rc;
	rc = pydaos_parent_open(fs, new_path, &new_dir, &new_name);
	if (rc == 0) {
		rc = dfs_move(fs->dfs, dir, name, new_dir, new_name, NULL);
		(void)dfs_release(new_dir);
	}
	(void)dfs_release(dir);
	return rc;
}

int
pydaos_fs_remove(struct pydaos_mount *fs, const char *path, int recursive)
{
	return dfs_sys_remove(fs->sys, path, recursive != 0, NULL);
}

struct removal {
	dfs_t                    *dfs;
	dfs_obj_t                *dir;
	const char               *name;
	uint64_t                  ino;
	const struct pydaos_stat *copied;
	bool                      is_too_wide; /* the file has more groups than a transaction can have */
};

/** A refusal comes before a restart, because a file that is being written would restart every try. */
static int
copy_check(struct dfs_txn *txn, const struct removal *r, const struct dfs_item *item)
{
	struct pydaos_stat now;
	struct stat        st;
	int                depend_rc = r->is_too_wide ? 0 : dfs_txn_depend_on_data(txn, item);
	int                rc = dfs_item_stat(item, &st);

	if (rc != 0)
		return rc;
	now = pydaos_stat_of(&st);
	return memcmp(&now, r->copied, sizeof(now)) == 0 ? depend_rc : ESTALE;
}

static int
removal_try(struct dfs_txn *txn, void *arg)
{
	const struct removal *r = arg;
	struct dfs_item       item;
	int                   rc = dfs_item_open(r->dfs, txn, r->dir, r->name, NULL, &item);

	if (rc == 0 && dfs_oid2ino(item.entry.oid) != r->ino)
		rc = ESTALE;
	if (rc == 0 && S_ISREG(item.entry.mode))
		rc = copy_check(txn, r, &item);
	if (rc == 0)
		rc = dfs_txn_remove(txn, r->dir, &item);
	dfs_item_close(&item);
	return rc;
}

int
pydaos_fs_remove_if(struct pydaos_mount *fs, const char *path, uint64_t ino, const struct pydaos_stat *copied)
{
	struct removal r = {.dfs = fs->dfs, .ino = ino, .copied = copied};
	int            rc = pydaos_parent_open(fs, path, &r.dir, &r.name);

	if (rc != 0)
		return rc;
	rc = dfs_txn_run(fs->dfs, removal_try, &r);
	r.is_too_wide = rc == EOVERFLOW;
	if (r.is_too_wide)
		rc = dfs_txn_run(fs->dfs, removal_try, &r);
	(void)dfs_release(r.dir);
	return rc;
}

int
pydaos_fs_rmdir(struct pydaos_mount *fs, const char *path)
{
	struct dfs_gone gone;
	dfs_obj_t      *dir;
	const char     *name;
	int             rc = pydaos_parent_open(fs, path, &dir, &name);

	if (rc != 0)
		return rc;
	rc = dfs_unlink(fs->dfs, dir, name, S_IFDIR, &gone);
	(void)dfs_release(dir);
	return rc != 0 ? rc : dfs_gone_destroy(fs->dfs, &gone);
}
