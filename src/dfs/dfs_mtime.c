/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <daos/dfs_mtime.h>: the inode numbers and modification times of entries that a tool names by object and dkey. */
#include "dfs/dfs_internal.h"

#include <daos/dfs_mtime.h>
#include "dfs/dfs_progressive.h"

uint64_t
dfs_oid_to_ino(daos_obj_id_t oid)
{
	return dfs_oid2ino(oid);
}

static int
entry_fetch_in(dfs_t *dfs, daos_obj_id_t holder, const char *dkey, struct dfs_entry *ret_entry)
{
	daos_handle_t oh;
	int           rc = daos_der2errno(daos_obj_open(dfs->coh, holder, DAOS_OO_RO, &oh, NULL));

	if (rc != 0)
		return rc;
	rc = dfs_entry_fetch(oh, dkey, false, ret_entry);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

int
dfs_entry_get_ino(dfs_t *dfs, daos_obj_id_t holder, const char *dkey, uint64_t *ino)
{
	struct dfs_entry entry;
	int              rc = dfs == NULL || dkey == NULL || ino == NULL ? EINVAL : entry_fetch_in(dfs, holder, dkey, &entry);

	if (rc == 0)
		*ino = dfs_oid2ino(entry.oid);
	return rc;
}

int
dfs_entry_get_mtime(dfs_t *dfs, daos_obj_id_t holder, const char *dkey, uint64_t *ino, struct timespec *mtime)
{
	struct dfs_entry entry;
	struct stat      st;
	int              rc;

	if (dfs == NULL || dkey == NULL || ino == NULL || mtime == NULL)
		return EINVAL;
	rc = entry_fetch_in(dfs, holder, dkey, &entry);
	if (rc == 0)
		rc = entry.is_pointer ? ENOENT : dfs_entry_stat(dfs, &entry, DAOS_HDL_INVAL, &st);
	if (rc != 0)
		return rc;
	*ino = st.st_ino;
	*mtime = st.st_mtim;
	return 0;
}

/** Sets entry->epoch to the newest write of the entry's file or directory. Returns a DER. */
static int
entry_refresh_epoch(dfs_t *dfs, struct dfs_entry *entry)
{
	daos_array_stbuf_t array = {0};
	daos_handle_t      oh;
	int                rc;

	if (S_ISDIR(entry->mode)) {
		rc = dfs_holder_open(dfs->coh, entry->oid, DAOS_OO_RO, &oh);
		if (rc != 0)
			return rc;
		rc = dfs_dir_newest(dfs, oh, &entry->epoch);
		(void)daos_obj_close(oh, NULL);
		return rc;
	}
	rc = dfs_array_open(dfs, entry->oid, DAOS_OO_RO, entry->chunk_size ?: dfs->attr.da_chunk_size, &oh);
	if (rc != 0)
		return rc;
	rc = daos_array_stat(oh, DAOS_TX_NONE, &array, NULL);
	(void)daos_array_close(oh, NULL);
	entry->epoch = array.st_max_epoch;
	return rc;
}

int
dfs_entry_set_mtime(dfs_t *dfs, daos_obj_id_t holder, const char *dkey, uint64_t ino, const struct timespec *mtime)
{
	struct dfs_entry entry;
	daos_handle_t    oh;
	int              rc;

	if (dfs == NULL || dkey == NULL || (mtime != NULL && (mtime->tv_nsec < 0 || mtime->tv_nsec >= 1000000000)))
		return EINVAL;
	rc = daos_der2errno(daos_obj_open(dfs->coh, holder, DAOS_OO_RW, &oh, NULL));
	if (rc != 0)
		return rc;
	rc = dfs_entry_fetch(oh, dkey, false, &entry);
	if (rc == 0 && (entry.is_pointer || dfs_oid2ino(entry.oid) != ino || !(S_ISREG(entry.mode) || S_ISDIR(entry.mode))))
		rc = ENOENT;
	if (rc == 0)
		rc = daos_der2errno(entry_refresh_epoch(dfs, &entry));
	if (mtime != NULL)
		entry.mtime = *mtime;
	if (rc == 0)
		rc = dfs_entry_change(oh, dkey, DFS_FIELDS_MTIME, &entry);
	(void)daos_obj_close(oh, NULL);
	return rc;
}
