/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/check/dfs_tree.h"
#include "dfs/dfs_loss.h"

/** A directory that is still to be read. */
struct tree_dir {
	struct tree_dir *next;
	struct dfs_entry entry;
	daos_obj_id_t    parent_oid;
	uint32_t         depth;
	char             name[DFS_MAX_NAME + 1];
};

struct tree {
	struct tree_dir *dirs; /* the newest first: so there are few */
	uint32_t         depth;
	daos_obj_id_t   *path; /* [depth + 1] from the top to the directory that is being read */
	uint32_t         path_room;
	dfs_tree_cb_t    cb;
	void            *arg;

	const struct dfs_tree_reader *reader;
};

static int
dir_push(struct tree *t, const dfs_obj_t *parent, const char *name, const struct dfs_entry *entry)
{
	struct tree_dir *d = calloc(1, sizeof(*d));

	if (d == NULL)
		return ENOMEM;
	d->entry = *entry;
	d->parent_oid = parent->oid;
	d->depth = t->depth + 1;
	snprintf(d->name, sizeof(d->name), "%s", name);
	d->next = t->dirs;
	t->dirs = d;
	return 0;
}

static bool
path_contains(const struct tree *t, daos_obj_id_t oid)
{
	for (uint32_t i = 0; i <= t->depth; i++)
		if (dfs_same_oid(t->path[i], oid))
			return true;
	return false;
}

/** The visit is depth first, so the entries before t->depth are the ancestors of @dir. */
static int
path_enter(struct tree *t, const dfs_obj_t *dir)
{
	if (t->depth >= t->path_room) {
		daos_obj_id_t *path = realloc(t->path, 2 * ((size_t)t->depth + 8) * sizeof(*path));

		if (path == NULL)
			return ENOMEM;
		t->path = path;
		t->path_room = 2 * (t->depth + 8);
	}
	t->path[t->depth] = dir->oid;
	return 0;
}

static int
visit(dfs_t *dfs, dfs_obj_t *dir, const char name[], void *arg)
{
	struct tree         *t = arg;
	struct dfs_entry     entry;
	struct dfs_tree_item item = {.dir = dir, .name = name, .entry = &entry, .depth = t->depth + 1};
	bool                 is_dir;
	int                  rc = t->reader->find(dfs, dir, name, &entry, t->arg);

	if (rc == ENOENT)
		return 0;
	if (rc == EIO)
		item.entry = NULL;
	else if (rc != 0)
		return rc;
	is_dir = item.entry != NULL && S_ISDIR(entry.mode);
	item.closes_loop = is_dir && path_contains(t, entry.oid);
	rc = t->cb(dfs, &item, t->arg);
	return rc == 0 && is_dir && !item.closes_loop ? dir_push(t, dir, name, &entry) : rc;
}

static int
read_dir(dfs_t *dfs, dfs_obj_t *dir, struct tree *t)
{
	int rc = path_enter(t, dir);

	return rc != 0 ? rc : t->reader->list(dfs, dir, t->depth, visit, t, t->arg);
}

int
dfs_tree_read(dfs_t *dfs, dfs_obj_t *top, const struct dfs_tree_reader *reader, dfs_tree_cb_t cb, void *arg)
{
	struct tree      t = {.cb = cb, .arg = arg, .reader = reader};
	int              rc = read_dir(dfs, top, &t);
	struct tree_dir *d;

	while ((d = t.dirs) != NULL) {
		dfs_obj_t *dir;

		t.dirs = d->next;
		t.depth = d->depth;
		if (rc == 0)
			rc = dfs_obj_from_entry(dfs, d->parent_oid, d->name, O_RDONLY, &d->entry, &dir);
		free(d);
		if (rc != 0)
			continue; /* to free the others */
		rc = read_dir(dfs, dir, &t);
		(void)dfs_release(dir);
	}
	free(t.path);
	return rc;
}

static int
list_all_names(dfs_t *dfs, dfs_obj_t *dir, uint32_t depth, dfs_filler_cb_t visit_name, void *visit_arg, void *arg)
{
	return dfs_each_remaining(dir, NULL, visit_name, visit_arg);
}

static int
find_entry(dfs_t *dfs, dfs_obj_t *dir, const char *name, struct dfs_entry *ret_entry, void *arg)
{
	return dfs_entry_find(dfs, dir->oh, name, false, ret_entry);
}

int
dfs_tree_each(dfs_t *dfs, dfs_obj_t *top, dfs_tree_cb_t cb, void *arg)
{
	static const struct dfs_tree_reader reader = {.list = list_all_names, .find = find_entry};

	return dfs_tree_read(dfs, top, &reader, cb, arg);
}
