/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Checks that an open file or directory still exists. Another client can remove it at any time, and the engines do not notice: a
 * removed file reads like a hole, and a removed directory accepts new entries.
 *
 * A client always removes the name first and the data afterwards. So if the name is still there after a read, the read was good.
 */
#include "client/client_array.h"
#include "dfs/dfs_kept.h"

static int
entry_matches(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *arg)
{
	struct dfs_entry entry;

	return dfs_obj_entry(obj, oh, key, &entry);
}

int
dfs_obj_confirm(dfs_obj_t *obj)
{
	struct dfs_entry entry;
	bool             plain;

	if (dfs_kept_entry(obj, &entry, &plain) == 0)
		return 0;
	return dfs_with_entry(obj->dfs, obj, DFS_USE_READ, entry_matches, NULL);
}

/** To remove a directory, another client must recall its lease. So one check is enough for each lease. */
static int
leased_dir_confirm(struct dfs_leases *ls, dfs_obj_t *obj)
{
	struct kept_dir *dir = kept_dir_find(ls, obj->oid);
	bool             leased = kept_is_valid(dir);
	int              rc;

	if (kept_is_orphan(ls, obj->oid))
		return ENOENT;
	if (leased && (dir->depth > 0 || dir->confirmed))
		return 0;
	if (leased)
		dir->refs++;
	kept_unlock(ls);
	rc = dfs_obj_confirm(obj);
	kept_lock(ls);
	if (leased) {
		dir->confirmed = rc == 0;
		kept_dir_put(dir);
	}
	return rc;
}

int
dfs_dir_confirm(dfs_obj_t *dir)
{
	struct dfs_leases *ls = dir->dfs->leases;
	int                rc;

	if (dfs_same_oid(dir->oid, dir->dfs->root.oid))
		return 0;
	if (ls == NULL)
		return dfs_obj_confirm(dir);
	kept_lock(ls);
	rc = leased_dir_confirm(ls, dir);
	kept_unlock(ls);
	return rc;
}

uint64_t
dfs_file_hole_read_nr(dfs_obj_t *file)
{
	uint64_t nr = 0;

	return client_array_hole_read_nr(file->oh, &nr) == 0 ? nr : 0;
}

int
dfs_file_is_unchanged(dfs_obj_t *file, daos_epoch_t seen_at, bool *ret_unchanged)
{
	struct client_array_usage data;
	int                       rc = daos_der2errno(client_array_get_usage(file->oh, &data, NULL));

	*ret_unchanged = rc == 0 && seen_at != 0 && data.newest == seen_at; /* a punch counts as a change */
	return rc;
}
