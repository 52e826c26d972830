/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The part of both trees that a diff has read: names, the inodes that they lead to, and their paths. */
#include "dfs/diff/diff.h"
#include "dfs/dfs_loss.h"

static bool
inode_has_key(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return CONTAINER_OF(node, struct diff_inode, node)->ino == *(const ino_t *)key;
}

static bool
name_has_key(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	const struct diff_name *name = CONTAINER_OF(node, struct diff_name, node);
	const struct dfs_place *place = key;

	return dfs_same_oid(name->dir_oid, place->dir) && strcmp(name->name, place->name) == 0;
}

void
diff_graph_init(struct diff_run *run)
{
	d_hash_init(&run->inodes, inode_has_key);
	d_hash_init(&run->names, name_has_key);
}

static int
name_free(struct d_hash_node *node, void *names)
{
	d_hash_remove(names, node);
	free(CONTAINER_OF(node, struct diff_name, node));
	return 0;
}

void
diff_graph_fini(struct diff_run *run)
{
	while (run->first != NULL) {
		struct diff_inode *inode = run->first;

		run->first = inode->next;
		d_hash_remove(&run->inodes, &inode->node);
		free(inode->spans);
		free(inode->ranges);
		free(inode);
	}
	d_hash_foreach(&run->names, name_free, &run->names);
	d_hash_fini(&run->inodes);
	d_hash_fini(&run->names);
}

struct diff_inode *
diff_inode_find(const struct diff_run *run, ino_t ino)
{
	struct d_hash_node *node = d_hash_find(&run->inodes, &ino, sizeof(ino));

	return node == NULL ? NULL : CONTAINER_OF(node, struct diff_inode, node);
}

struct diff_inode *
diff_inode_get(struct diff_run *run, ino_t ino)
{
	struct diff_inode *inode = diff_inode_find(run, ino);

	if (inode != NULL)
		return inode;
	inode = calloc(1, sizeof(*inode));
	if (inode == NULL)
		return NULL;
	inode->ino = ino;
	(void)!d_hash_insert(&run->inodes, &inode->node, &ino, sizeof(ino));
	*(run->last == NULL ? &run->first : &run->last->next) = inode;
	run->last = inode;
	run->info->di_visited_nr++;
	return inode;
}

/** Reads @name in one state, and links it with its inode and its directory. */
static int
name_fetch(struct diff_run *run, struct diff_name *name, enum diff_side side)
{
	dfs_t             *dfs = run->mounts[side];
	struct dfs_entry   entry;
	struct diff_inode *inode;
	daos_handle_t      oh;
	int                rc = daos_der2errno(dfs_holder_open(dfs->coh, name->dir_oid, DAOS_OO_RO, &oh));

	if (rc != 0)
		return rc;
	rc = dfs_entry_find(dfs, oh, name->name, false, &entry);
	(void)daos_obj_close(oh, NULL);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	inode = diff_inode_get(run, dfs_oid2ino(entry.oid));
	if (inode == NULL)
		return ENOMEM;
	inode->oid = entry.oid;
	inode->entries[side] = entry;
	name->inodes[side] = inode;
	name->next[side] = inode->names[side];
	inode->names[side] = name;
	if (dfs_same_oid(name->dir_oid, dfs->super_oid))
		return 0;
	name->dir = diff_inode_get(run, dfs_oid2ino(name->dir_oid));
	if (name->dir == NULL)
		return ENOMEM;
	name->dir->oid = name->dir_oid;
	name->dir->marks |= DIFF_MARK_PARENT;
	return 0;
}

int
diff_name_read(struct diff_run *run, daos_obj_id_t dir, const char *text, uint32_t marks)
{
	struct dfs_place  place = dfs_place_of(dir, text);
	size_t            name_bytes = strlen(place.name), key_bytes = offsetof(struct dfs_place, name) + name_bytes;
	struct diff_name *name;
	int               rc = 0;

	if (d_hash_find(&run->names, &place, key_bytes) != NULL)
		return 0;
	name = calloc(1, sizeof(*name) + name_bytes + 1);
	if (name == NULL)
		return ENOMEM;
	name->dir_oid = dir;
	memcpy(name->name, place.name, name_bytes);
	(void)!d_hash_insert(&run->names, &name->node, &place, key_bytes);
	run->info->di_visited_nr++;
	for (enum diff_side side = DIFF_OLD; side < DIFF_SIDE_NR && rc == 0; side++) {
		rc = name_fetch(run, name, side);
		if (name->inodes[side] != NULL)
			name->inodes[side]->marks |= marks;
	}
	return rc;
}

struct dir_reading {
	struct diff_run *run;
	uint32_t         marks;
};

static int
listed_name_read(dfs_t *dfs, dfs_obj_t *dir, const char name[], void *arg)
{
	const struct dir_reading *reading = arg;

	return diff_name_read(reading->run, dir->oid, name, reading->marks);
}

int
diff_dir_read(struct diff_run *run, daos_obj_id_t oid, uint32_t marks)
{
	struct dir_reading reading = {run, marks};
	int                rc = 0;

	for (enum diff_side side = DIFF_OLD; side < DIFF_SIDE_NR && rc == 0; side++) {
		dfs_t     *dfs = run->mounts[side];
		dfs_obj_t *dir;

		rc = dfs_obj_from_entry(dfs, dfs->super_oid, "", O_RDONLY, &(struct dfs_entry){.mode = S_IFDIR, .oid = oid}, &dir);
		if (rc != 0)
			return rc;
		rc = dfs_each_remaining(dir, NULL, listed_name_read, &reading);
		(void)dfs_release(dir);
	}
	return rc;
}

bool
diff_name_is_reachable(const struct diff_run *run, const struct diff_name *name, enum diff_side side)
{
	/* Clients of earlier releases can leave loops of directories. */
	for (uint32_t depth = 0; name != NULL && depth <= run->inodes.node_nr; depth++) {
		if (name->dir == NULL)
			return true;
		name = name->dir->names[side];
	}
	return false;
}

char *
diff_name_path(const struct diff_name *last, enum diff_side side)
{
	size_t bytes = 0;
	char  *path;

	if (last->dir == NULL)
		return strdup("/");
	for (const struct diff_name *name = last; name->dir != NULL; name = name->dir->names[side])
		bytes += 1 + strlen(name->name);
	path = calloc(1, bytes + 1);
	for (const struct diff_name *name = last; path != NULL && name->dir != NULL; name = name->dir->names[side]) {
		bytes -= strlen(name->name);
		memcpy(path + bytes, name->name, strlen(name->name));
		path[--bytes] = '/';
	}
	return path;
}
