/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Deduces a lost chunk size from the data. All chunks of a file but the last are full, unless the file is sparse. */
#include "dfs/check/dfs_chunks.h"

#include <daos/dfs_lib_int.h>
#include <daos_damage.h>
#include "client/client_array.h"
#include "dfs/check/dfs_tree.h"

#define CHUNKS_LOOKED  64
#define CHUNK_MULTIPLE 4096

/** Where the last byte of a chunk ends. ENODATA: that is lost */
static int
chunk_end(daos_handle_t oh, uint64_t dkey_nr, uint64_t *ret_end)
{
	d_iov_t     dkey, akey;
	daos_recx_t recx = {0};
	int         rc;

	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	d_iov_set(&akey, "0", 1);
	rc = daos_obj_query_key(oh, DAOS_TX_NONE, DAOS_GET_RECX | DAOS_GET_MAX, &dkey, &akey, &recx, NULL);
	*ret_end = rc == 0 ? recx.rx_idx + recx.rx_nr : 0;
	if (rc == -DER_IO)
		return ENODATA;
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

/** Some chunks of a lost file, and where each of them ends. */
struct chunk_sample {
	uint32_t nr;
	uint64_t keys[2 * CHUNKS_LOOKED], ends[2 * CHUNKS_LOOKED];
};

/** Adds chunks of object @oid, but not its path hint or the spread mark of a head. */
static int
chunk_sample_add(const dfs_t *dfs, daos_obj_id_t oid, struct chunk_sample *sample)
{
	daos_key_desc_t kds[CHUNKS_LOOKED];
	uint64_t        keys[CHUNKS_LOOKED];
	daos_anchor_t   anchor = DAOS_ANCHOR_INIT;
	uint32_t        nr = CHUNKS_LOOKED;
	daos_handle_t   oh;
	d_iov_t         iov;
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int             rc = daos_der2errno(daos_obj_open(dfs->coh, oid, DAOS_OO_RO, &oh, NULL));

	if (rc != 0)
		return rc;
	d_iov_set(&iov, keys, sizeof(keys));
	rc = daos_der2errno(daos_obj_salvage(oh) ?: daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, kds, &sgl, &anchor, NULL));
	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		if (keys[i] == ARRAY_DKEY_ATTR || (client_array_is_head(oid) && keys[i] == ARRAY_DKEY_MARK))
			continue;
		sample->keys[sample->nr] = keys[i];
		rc = chunk_end(oh, keys[i], &sample->ends[sample->nr]);
		sample->nr += rc == 0;
		rc = rc == ENODATA ? 0 : rc;
	}
	daos_obj_close(oh, NULL);
	return rc;
}

struct chunk_ends {
	uint64_t inner, last; /**< the greatest end of a chunk before the last one, and the end of the last one */
	bool     differ;      /**< the chunks before the last one */
	bool     has_later;   /**< data lies behind the first chunk, so its offset depends on the chunk size */
};

/** Adds the file @oid to @ends. */
static int
chunk_ends_add(const dfs_t *dfs, daos_obj_id_t oid, struct chunk_ends *ends)
{
	struct chunk_sample sample = {0};
	uint64_t            last_key = 0;
	int                 rc = chunk_sample_add(dfs, oid, &sample);

	if (rc == 0 && client_array_is_head(oid))
		rc = chunk_sample_add(dfs, client_array_tail_of(oid), &sample);
	for (uint32_t i = 0; i < sample.nr; i++)
		last_key = MAX_OF(last_key, sample.keys[i]);
	for (uint32_t i = 0; i < sample.nr; i++) {
		ends->has_later |= sample.keys[i] > 1 && sample.ends[i] > 0;
		if (sample.keys[i] == last_key) {
			ends->last = MAX_OF(ends->last, sample.ends[i]);
			continue;
		}
		ends->differ |= ends->inner != 0 && ends->inner != sample.ends[i];
		ends->inner = MAX_OF(ends->inner, sample.ends[i]);
	}
	return rc;
}

/** Chunks that end at the same place, but for the last, are full; else the default is taken, or more where a chunk has more. */
int
dfs_chunk_size_guess(const dfs_t *dfs, daos_obj_id_t oid, daos_size_t *ret_bytes)
{
	struct chunk_ends ends = {0};
	int               rc = chunk_ends_add(dfs, oid, &ends);

	if (ends.inner > 0 && !ends.differ && ends.inner >= ends.last && ends.inner % CHUNK_MULTIPLE == 0)
		*ret_bytes = ends.inner;
	else
		*ret_bytes = MAX_OF(dfs->attr.da_chunk_size, MAX_OF(ends.inner, ends.last));
	return rc;
}

static int
file_add(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	const struct dfs_entry *entry = item->entry;

	return entry != NULL && S_ISREG(entry->mode) && entry->chunk_size == 0 ? chunk_ends_add(dfs, entry->oid, arg) : 0;
}

int
dfs_check_chunk_size(daos_handle_t poh, daos_handle_t coh, daos_size_t *size, daos_size_t *longest)
{
	struct daos_prop_co_roots roots;
	struct chunk_ends         ends = {0};
	daos_size_t               stored;
	dfs_t                    *dfs;
	int                       rc = size == NULL || longest == NULL ? EINVAL : dfs_roots_query(coh, &roots);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	if (dfs_mount_roots(poh, coh, O_RDONLY, &roots, &dfs) != 0 && (rc = dfs_mount_without_super(poh, coh, &roots, &dfs)) != 0)
		return rc;
	stored = dfs->attr.da_chunk_size;
	*size = *size ?: stored ?: DFS_DEFAULT_CHUNK_SIZE;
	if (*size != stored)
		rc = dfs_tree_each(dfs, &dfs->root, file_add, &ends);
	(void)dfs_umount(dfs);
	*longest = MAX_OF(ends.inner, ends.last);
	/* The chunks of sparse files fit a smaller size too, so they do not overrule a stored size that they fit. */
	if (rc == 0 && (*size < *longest || (ends.has_later && (*size != ends.inner || stored > *size))))
		rc = ERANGE;
	return rc;
}
