/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Finding a file by its inode number. An index of all files would cost every create a transaction. So only who needs it notes where
 * a file is, and a note is a hint: what it leads to is checked.
 */
#include "dfs/dfs_internal.h"

struct place {
	uint8_t dir[DFS_OID_BYTES];
	char    name[DFS_MAX_NAME + 1]; /**< stored without its NUL */
};

/** ENOENT, also if it makes no sense. */
static int
place_get(const struct dfs_row *row, struct place *ret_place)
{
	size_t bytes = sizeof(*ret_place) - 1;
	int    rc;

	*ret_place = (struct place){0};
	rc = dfs_row_get(row, DAOS_TX_NONE, ret_place, &bytes);
	return rc == ERANGE || (rc == 0 && dfs_name_check(ret_place->name) != 0) ? ENOENT : rc;
}

int
dfs_place_note(dfs_obj_t *obj)
{
	struct place   now = {0}, noted;
	struct dfs_row row;
	int            rc;

	if (obj->in_table || dfs_name_check(obj->name) != 0)
		return 0; /* it is found anyway, or has no name yet */
	dfs_oid_encode(obj->parent_oid, now.dir);
	memcpy(now.name, obj->name, strlen(obj->name) + 1);
	rc = dfs_row_open(obj->dfs, DFS_ROW_PLACE, dfs_oid2ino(obj->oid), &row);
	if (rc != 0)
		return rc;
	rc = place_get(&row, &noted);
	if (rc == ENOENT || (rc == 0 && memcmp(&now, &noted, sizeof(now)) != 0))
		rc = dfs_row_put(&row, DAOS_TX_NONE, 0, &now, sizeof(now.dir) + strlen(now.name));
	dfs_row_close(&row);
	return rc;
}

int
dfs_place_forget(dfs_t *dfs, ino_t ino)
{
	int rc = dfs_row_remove(dfs, DFS_ROW_PLACE, ino);

	return rc == ENOENT ? 0 : rc;
}

/** Open dkey @key of @oh, which is object @dir, if it is the entry of @ino. */
static int
open_if_same(dfs_t *dfs, daos_handle_t oh, daos_obj_id_t dir, const char *key, ino_t ino, dfs_obj_t **ret_obj)
{
	struct dfs_entry entry;
	int              rc = dfs_entry_find(dfs, oh, key, true, &entry);

	if (rc != 0)
		return rc;
	rc = dfs_oid2ino(entry.oid) != ino ? ENOENT : dfs_obj_from_entry(dfs, dir, key, dfs->root.flags, &entry, ret_obj);
	free(entry.value);
	return rc;
}

static int
open_noted(dfs_t *dfs, ino_t ino, dfs_obj_t **ret_obj)
{
	struct place   place;
	struct dfs_row row;
	daos_handle_t  oh;
	int            rc = dfs_row_open(dfs, DFS_ROW_PLACE, ino, &row);

	if (rc != 0)
		return rc;
	rc = place_get(&row, &place);
	dfs_row_close(&row);
	if (rc == 0)
		rc = daos_der2errno(daos_obj_open(dfs->coh, dfs_oid_decode(place.dir), DAOS_OO_RO, &oh, NULL));
	if (rc != 0)
		return rc;
	rc = open_if_same(dfs, oh, dfs_oid_decode(place.dir), place.name, ino, ret_obj);
	daos_obj_close(oh, NULL);
	return rc;
}

int
dfs_open_by_number(dfs_t *dfs, ino_t ino, dfs_obj_t **ret_obj)
{
	struct dfs_row row;
	int            rc;

	if (ino == dfs_oid2ino(dfs->root.oid))
		return dfs_dup(dfs, &dfs->root, dfs->root.flags, ret_obj);
	rc = open_noted(dfs, ino, ret_obj);
	if (rc != ENOENT)
		return rc;
	rc = dfs_row_open(dfs, DFS_ROW_ENTRY, ino, &row);
	if (rc != 0)
		return rc;
	rc = open_if_same(dfs, row.oh, dfs->super_oid, row.key, ino, ret_obj); /* in no directory that is known */
	dfs_row_close(&row);
	return rc;
}
