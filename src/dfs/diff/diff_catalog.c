/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The last resort for finding the names of an inode: a scan of the tree, whose result can be kept up to date. */
#include "dfs/diff/diff.h"

#include "dfs/check/dfs_tree.h"

struct catalog_place {
	struct catalog_place *next;
	daos_obj_id_t         dir;
	char                  name[];
};

struct catalog_inode {
	struct d_hash_node    node;
	ino_t                 ino;
	struct catalog_place *places;
};

static bool
inode_has_key(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return CONTAINER_OF(node, struct catalog_inode, node)->ino == *(const ino_t *)key;
}

static struct catalog_inode *
catalog_find(const struct diff_catalog *catalog, ino_t ino)
{
	struct d_hash_node *node = d_hash_find(&catalog->inodes, &ino, sizeof(ino));

	return node == NULL ? NULL : CONTAINER_OF(node, struct catalog_inode, node);
}

void
diff_catalog_init(struct diff_catalog *catalog, bool keeps_all)
{
	*catalog = (struct diff_catalog){.keeps_all = keeps_all};
	d_hash_init(&catalog->inodes, inode_has_key);
}

static int
inode_free(struct d_hash_node *node, void *inodes)
{
	struct catalog_inode *inode = CONTAINER_OF(node, struct catalog_inode, node);

	while (inode->places != NULL) {
		struct catalog_place *place = inode->places;

		inode->places = place->next;
		free(place);
	}
	d_hash_remove(inodes, node);
	free(inode);
	return 0;
}

void
diff_catalog_clear(struct diff_catalog *catalog)
{
	d_hash_foreach(&catalog->inodes, inode_free, &catalog->inodes);
	d_hash_fini(&catalog->inodes);
	diff_catalog_init(catalog, catalog->keeps_all);
}

static int
place_add(struct diff_catalog *catalog, ino_t ino, daos_obj_id_t dir, const char *name)
{
	struct catalog_inode *inode = catalog_find(catalog, ino);
	struct catalog_place *place;

	if (inode == NULL) {
		inode = calloc(1, sizeof(*inode));
		if (inode == NULL)
			return ENOMEM;
		inode->ino = ino;
		(void)!d_hash_insert(&catalog->inodes, &inode->node, &ino, sizeof(ino));
	}
	place = malloc(sizeof(*place) + strlen(name) + 1);
	if (place == NULL)
		return ENOMEM;
	*place = (struct catalog_place){.next = inode->places, .dir = dir};
	memcpy(place->name, name, strlen(name) + 1);
	inode->places = place;
	return 0;
}

static void
place_remove(struct diff_catalog *catalog, ino_t ino, const struct diff_name *name)
{
	struct catalog_inode *inode = catalog_find(catalog, ino);

	if (inode == NULL)
		return;
	for (struct catalog_place **link = &inode->places; *link != NULL; link = &(*link)->next) {
		struct catalog_place *place = *link;

		if (dfs_same_oid(place->dir, name->dir_oid) && strcmp(place->name, name->name) == 0) {
			*link = place->next;
			free(place);
			break;
		}
	}
	if (inode->places == NULL)
		inode_free(&inode->node, &catalog->inodes);
}

static int
scanned_name_add(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	struct diff_run *run = arg;
	ino_t            ino;

	run->info->di_scanned_nr++;
	if (item->entry == NULL) /* The damaged entry may be the one that is wanted. */
		return EIO;
	ino = dfs_oid2ino(item->entry->oid);
	if (item->closes_loop || (!run->catalog->keeps_all && !S_ISDIR(item->entry->mode) && diff_inode_find(run, ino) == NULL))
		return 0;
	return place_add(run->catalog, ino, item->dir->oid, item->name);
}

int
diff_catalog_read_names(struct diff_run *run, ino_t ino)
{
	dfs_t                      *dfs = run->mounts[DIFF_NEW];
	const struct catalog_inode *inode;
	int                         rc = 0;

	if (run->catalog->state == CATALOG_EMPTY)
		rc = dfs_tree_each(dfs, &dfs->root, scanned_name_add, run);
	if (rc != 0)
		return rc;
	run->catalog->state = CATALOG_FILLED;
	inode = catalog_find(run->catalog, ino);
	for (const struct catalog_place *at = inode == NULL ? NULL : inode->places; at != NULL && rc == 0; at = at->next)
		rc = diff_name_read(run, at->dir, at->name, 0);
	return rc;
}

int
diff_catalog_advance(const struct diff_run *run)
{
	int rc = 0;

	if (run->catalog->state == CATALOG_EMPTY)
		return 0;
	for (const struct diff_inode *inode = run->first; inode != NULL && rc == 0; inode = inode->next) {
		for (enum diff_side side = DIFF_OLD; side < DIFF_SIDE_NR; side++)
			for (const struct diff_name *name = inode->names[side]; name != NULL; name = name->next[side])
				place_remove(run->catalog, inode->ino, name);
		for (const struct diff_name *name = inode->names[DIFF_NEW]; name != NULL && rc == 0; name = name->next[DIFF_NEW])
			rc = place_add(run->catalog, inode->ino, name->dir_oid, name->name);
	}
	return rc;
}
