/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/writeback/wb_ops.h"

#include "client/client_array.h"
#include "dfs/dfs_loss.h"
#include "dfs/names/dfs_receipt.h"
#include "dfs/quota/quota_charge.h"
#include "platform/platform.h"

#define STAMP_ONE_NAME 1 /* The file has never had a second name, or its entry would be in the table. */

/* ---- appends ---- */

int
dfs_receipt_attach(dfs_obj_t *file, struct client_array_receipt *receipt)
{
	client_array_receipt_set(file->oh, NULL, receipt);
	return wb_obj_uncache(file);
}

void
dfs_receipt_detach(dfs_obj_t *file, struct client_array_receipt *receipt)
{
	client_array_receipt_set(file->oh, receipt, NULL);
}

int
dfs_receipt_redeem(dfs_obj_t *file, const struct client_array_receipt *receipt, size_t *bytes)
{
	return daos_der2errno(client_array_receipt_redeem(file->oh, receipt, bytes));
}

/* ---- truncations ---- */

int
dfs_truncation_mark(dfs_obj_t *file, bool stays_cached, struct dfs_data_mark *ret_mark)
{
	struct dfs_entry          entry = {.mode = file->mode, .oid = file->oid};
	struct client_array_usage data;
	bool                      is_cached = wb_size_get(file->dfs, &entry, &data) == 0;
	int                       rc = is_cached && stays_cached && wb_is_unsent(file) ? 0 : wb_obj_uncache(file);

	if (rc == 0 && is_cached)
		data.newest = wb_data_epoch(file);
	else if (rc == 0)
		rc = daos_der2errno(client_array_get_usage(file->oh, &data, NULL));
	if (wb_is_dated(file)) /* With `cp -p`, another client can give other data the same time. */
		entry.mtime = (struct timespec){0};
	if (rc == 0)
		*ret_mark = (struct dfs_data_mark){data.size, data.newest, entry.mtime};
	return rc;
}

/** The journal's replay has given the data an epoch, and has kept its time. */
static bool
has_cached_mtime(dfs_obj_t *file, const struct dfs_data_mark *mark)
{
	struct stat st;

	return (mark->mtime.tv_sec != 0 || mark->mtime.tv_nsec != 0) && dfs_ostat(file->dfs, file, &st) == 0 &&
	       st.st_mtim.tv_sec == mark->mtime.tv_sec && st.st_mtim.tv_nsec == mark->mtime.tv_nsec;
}

int
dfs_truncation_redeem(dfs_obj_t *file, const struct dfs_data_mark *mark, daos_size_t size, bool *ret_is_done)
{
	struct client_array_usage data;
	int                       rc = wb_obj_uncache(file) ?: daos_der2errno(client_array_get_usage(file->oh, &data, NULL));

	*ret_is_done = false;
	if (rc != 0)
		return rc;
	if (data.size == mark->size && (data.newest == mark->newest || has_cached_mtime(file, mark)))
		return 0;
	if (mark->size <= data.size && data.size < size) /* Growing takes several steps, and removes nothing. */
		return 0;
	file->unsettled = DFS_UNSETTLED; /* The predecessor may have died before the steps that follow a truncation. */
	dfs_quota_settle(file);
	*ret_is_done = data.size == size;
	return *ret_is_done ? dfs_loss_punched(file, size, UINT64_MAX) : EIO;
}

/* ---- links ---- */

/** The time of change in a `struct stat` would not do, because writes move it too. */
static int
links_mark_at(dfs_obj_t *file, daos_handle_t oh, const char *key, void *ret_mark)
{
	struct dfs_links_mark *mark = ret_mark;
	struct dfs_entry       entry;
	int                    rc = dfs_obj_entry(file, oh, key, &entry);

	if (rc != 0)
		return rc;
	mark->nr = dfs_file_has_flag(&entry, DFS_SIZE_UNLINKED) ? 0 : MAX_OF(entry.link_nr, 1u);
	if (mark->nr == 1 && entry.link_nr == 0)
		mark->stamp = STAMP_ONE_NAME;
	else
		mark->stamp = (uint64_t)entry.ctime.tv_sec * NSEC_PER_SEC + (uint64_t)entry.ctime.tv_nsec;
	return 0;
}

int
dfs_links_mark(dfs_obj_t *file, struct dfs_links_mark *ret_mark)
{
	int rc;

	*ret_mark = (struct dfs_links_mark){0};
	rc = dfs_with_entry(file->dfs, file, DFS_USE_READ, links_mark_at, ret_mark);
	return rc == ENOENT ? 0 : rc;
}
