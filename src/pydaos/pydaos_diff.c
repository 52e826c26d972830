/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "pydaos/pydaos_diff.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "dfs/session/dfs_stalled.h"

int
pydaos_fs_moment(struct pydaos_mount *fs, const char *text, struct daos_moment *ret_moment)
{
	return daos_cont_resolve_moment(fs->coh, text, ret_moment);
}

int
pydaos_diff_open(struct pydaos_mount *fs, uint64_t from, int follows, dfs_diff_t **ret_diff)
{
	return dfs_diff_open(fs->poh, fs->coh, from, follows ? DFS_DIFF_FOLLOW : 0, ret_diff);
}

static int
change_write(const struct dfs_change *change, void *out)
{
	const char          *old_path = change->dfc_old_path == NULL ? "" : change->dfc_old_path;
	struct pydaos_change head = {.size = change->dfc_size,
				     .range_nr = change->dfc_range_nr,
				     .path_bytes = strlen(change->dfc_path),
				     .old_path_bytes = strlen(old_path),
				     .kind = change->dfc_kind,
				     .parts = change->dfc_parts,
				     .mode = change->dfc_mode};
	bool is_written = fwrite(&head, sizeof(head), 1, out) == 1 && fprintf(out, "%s%s", change->dfc_path, old_path) > 0;

	for (uint64_t i = 0; i < head.range_nr && is_written; i++) {
		uint64_t range[] = {change->dfc_ranges[i].rg_idx, change->dfc_ranges[i].rg_len};

		is_written = fwrite(range, sizeof(range), 1, out) == 1;
	}
	return is_written && fflush(out) == 0 ? 0 : ENOMEM;
}

int
pydaos_diff_next(dfs_diff_t *diff, uint64_t to, char **ret_buf, uint64_t *ret_bytes)
{
	size_t bytes = 0;
	FILE  *out = open_memstream(ret_buf, &bytes);
	int    rc;

	if (out == NULL)
		return ENOMEM;
	rc = dfs_diff_next(diff, to, change_write, out, NULL);
	if (fclose(out) != 0 && rc == 0)
		rc = ENOMEM;
	*ret_bytes = bytes;
	return rc;
}

int
pydaos_diff_close(dfs_diff_t *diff)
{
	return dfs_diff_close(diff);
}

static int
warning_write(void *out, const dfs_client_t *client, const char *text)
{
	return fprintf(out, "%s\n", text) > 0 ? 0 : ENOMEM;
}

int
pydaos_fs_stalled(struct pydaos_mount *fs, char **ret_buf, uint64_t *ret_bytes)
{
	size_t bytes = 0;
	FILE  *out = open_memstream(ret_buf, &bytes);
	int    rc;

	if (out == NULL)
		return ENOMEM;
	stalled_each(fs->coh, warning_write, out);
	rc = fclose(out) == 0 ? 0 : ENOMEM;
	*ret_bytes = bytes;
	return rc;
}
