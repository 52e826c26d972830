/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Checks that an open file still exists. Another client can remove it at any time, and the engines do not notice: a removed file
 * reads like a hole.
 *
 * A client always removes the entry first and the data afterwards. So if the entry is still there after a read, the read was good.
 */
#include "client/client_array.h"
#include "dfs/writeback/wb_ops.h"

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

	if (wb_entry_get(obj, &entry, &plain) == 0)
		return 0;
	return dfs_with_entry(obj->dfs, obj, DFS_USE_READ, entry_matches, NULL);
}

int
dfs_handle_confirm(dfs_obj_t *obj)
{
	int rc = dfs_with_entry(obj->dfs, obj, DFS_USE_READ, entry_matches, NULL);

	return rc == ENOENT ? 0 : rc;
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
