/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Writing again what a file system cannot be mounted or read without: superblock, root, types, chunk sizes. */
#include <daos/dfs_lib_int.h>

#include "dfs/dfs_internal.h"

/**
 * If the features are lost, the file system may have progressive files, whatever classes the caller names. It gets the default
 * features, because the check of a release without that layout would delete the tails of these files.
 */
int
dfs_recreate_sb(daos_handle_t coh, dfs_attr_t *given)
{
	struct daos_prop_co_roots roots;
	dfs_attr_t                attr;
	int                       rc = dfs_attr_check(given, &attr);

	if (rc != 0)
		return rc;
	rc = dfs_roots_query(coh, &roots);
	if (rc == 0)
		return dfs_super_create(coh, &roots, &attr, dfs_default_features(), true);
	if (rc == ENOENT)
		rc = dfs_roots_make(coh, &attr, DAOS_OT_MULTI_HASHED, &roots);
	if (rc == 0)
		rc = dfs_super_create(coh, &roots, &attr, dfs_default_features(), true);
	return rc == 0 ? dfs_roots_publish(coh, &roots) : rc;
}

int
dfs_relink_root(daos_handle_t coh)
{
	struct daos_prop_co_roots roots;
	struct dfs_entry          entry;
	daos_handle_t             oh;
	int                       rc = dfs_roots_query(coh, &roots);

	if (rc == 0)
		rc = daos_der2errno(daos_obj_open(coh, roots.cr_oids[0], DAOS_OO_RW, &oh, NULL));
	if (rc != 0)
		return rc;
	rc = dfs_entry_fetch(oh, DFS_ROOT_NAME, false, &entry);
	if (rc == 0 && S_ISDIR(entry.mode) && entry.oid.hi == roots.cr_oids[1].hi && entry.oid.lo == roots.cr_oids[1].lo)
		rc = EEXIST;
	else if (rc == 0 || rc == EIO)
		rc = dfs_entry_remove(oh, DAOS_TX_NONE, DFS_ROOT_NAME);
	if (rc == 0 || rc == ENOENT)
		rc = dfs_root_insert(oh, &roots);
	daos_obj_close(oh, NULL);
	return rc;
}

/** FIFOs, sockets and device nodes have nothing but their type: it is believed. */
static mode_t
type_of(mode_t mode, daos_obj_id_t oid, bool is_link)
{
	if (is_link)
		return S_IFLNK;
	if (daos_is_array(oid))
		return S_IFREG;
	return dfs_is_special(mode) ? mode & S_IFMT : S_IFDIR;
}

static int
fix_type(daos_handle_t oh, const char *key)
{
	uint8_t          bytes[DFS_INODE_BYTES] = {0};
	struct dfs_entry entry;
	mode_t           mode;
	bool             is_link;
	int              rc = dfs_entry_fetch_raw(oh, key, bytes, &is_link);

	if (rc != 0)
		return rc;
	dfs_inode_fields(bytes, &entry);
	mode = (entry.mode & 07777) | type_of(entry.mode, entry.oid, is_link);
	if (mode == entry.mode)
		return 0;
	entry.mode = mode;
	return dfs_entry_change(oh, key, DFS_FIELD(MODE), &entry);
}

/** A pointer to nothing is removed. Its data stays, and a check finds that. */
static int
fix_pointer(dfs_t *dfs, dfs_obj_t *parent, const char *name)
{
	struct dfs_entry entry;
	struct dfs_row   row;
	int              rc = dfs_entry_fetch(parent->oh, name, false, &entry);

	if (rc != 0 || !entry.is_pointer)
		return rc;
	rc = dfs_row_open(dfs, DFS_ROW_ENTRY, dfs_oid2ino(entry.oid), &row);
	if (rc != 0)
		return rc;
	rc = fix_type(row.oh, row.key);
	dfs_row_close(&row);
	return rc == ENOENT ? dfs_entry_remove(parent->oh, DAOS_TX_NONE, name) : rc;
}

int
dfs_obj_fix_type(dfs_t *dfs, dfs_obj_t *parent, const char *name)
{
	int rc = dfs_parent_check(dfs, &parent);

	if (rc == 0)
		rc = dfs_name_check(name);
	if (rc == 0)
		rc = dfs_write_check(dfs);
	if (rc == 0)
		rc = fix_type(parent->oh, name);
	return rc == ENOENT ? fix_pointer(dfs, parent, name) : rc;
}

int
dfs_file_update_chunk_size(dfs_t *dfs, dfs_obj_t *obj, daos_size_t csize)
{
	struct dfs_entry entry = {.chunk_size = csize};
	int              rc;

	if (dfs == NULL || obj == NULL || !S_ISREG(obj->mode) || csize == 0)
		return EINVAL;
	rc = dfs_obj_change(dfs, obj, DFS_FIELD(CHUNK_SIZE), &entry);
	if (rc == 0)
		rc = daos_der2errno(daos_array_update_chunk_size(obj->oh, csize));
	if (rc == 0)
		obj->chunk_size = csize;
	return rc;
}
