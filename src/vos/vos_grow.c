/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_VOS
#include "vos/vos_grow.h"

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "bio/bio_grow.h"
#include "vos/vos_internal.h"

#define COPY_BYTES  (8ULL << 20)
#define PIECE_BYTES (32ULL << 10) /* of a table, in one transaction */

/* ---- blobs ---- */

struct blob_growth {
	struct vos_store  *store;
	struct bio_dev    *from, *to;
	struct bio_blob_id id, successor;
	uint64_t           bytes;
};

static int
extend_blocking(void *arg)
{
	struct blob_growth *growth = arg;

	return bio_blob_extend(growth->to, &growth->id, growth->bytes);
}

static int
create_blocking(void *arg)
{
	struct blob_growth *growth = arg;

	return bio_blob_create(growth->to, &growth->successor, growth->bytes);
}

static int
commit_blocking(void *arg)
{
	struct blob_growth *growth = arg;
	int                 rc = bio_blob_set_role(growth->to, &growth->successor, growth->id.role | BIO_ROLE_FINISHED);

	return rc != 0 ? rc : bio_successors_settle(growth->store->devs, growth->store->dev_nr);
}

MAY_YIELD static int
copy_bytes(struct blob_growth *growth, struct bio_blob *to)
{
	struct bio_blob *from = NULL;
	struct iovec     iov = {.iov_base = aligned_alloc(BIO_BLOCK_BYTES, COPY_BYTES)};
	int rc = iov.iov_base == NULL ? -DER_NOMEM : bio_blob_open(growth->store->ctx, growth->from, &growth->id, &from);

	for (uint64_t off = 0; rc == 0 && off < bio_blob_bytes(from); off += iov.iov_len) {
		iov.iov_len = MIN_OF((uint64_t)COPY_BYTES, bio_blob_bytes(from) - off);
		rc = bio_readv(from, off, &iov, 1);
		if (rc == 0) /* one flush at the end could exceed the device's time limit */
			rc = bio_writev_flush(to, off, &iov, 1);
	}
	bio_blob_close(from);
	free(iov.iov_base);
	return rc;
}

MAY_YIELD int
vos_pool_grow_blob(struct vos_store *store, const uuid_t uuid, uint32_t role, struct bio_dev *dev, uint64_t bytes)
{
	struct blob_growth growth = {.store = store, .to = dev, .id = {.tgt = store->tgt, .role = role}, .bytes = bytes};
	struct bio_blob   *to = NULL;
	uint64_t           old_bytes;
	int                rc;

	D_ASSERT(store->dev_nr > 0 && bytes % BIO_CLUSTER_BYTES == 0);
	uuid_copy(growth.id.pool, uuid);
	growth.from = vos_store_dev(store, &growth.id);
	old_bytes = growth.from != NULL ? bio_blob_size(growth.from, &growth.id) : 0;
	if (old_bytes == 0)
		return -DER_NONEXIST;
	if (bytes < old_bytes || (role == BIO_ROLE_WAL && bytes != old_bytes))
		return -DER_INVAL;
	if (dev == growth.from && (bytes == old_bytes || role == BIO_ROLE_DATA))
		return ult_offload(extend_blocking, &growth);
	growth.successor = growth.id;
	growth.successor.role |= BIO_ROLE_UNFINISHED;
	rc = ult_offload(create_blocking, &growth);
	if (rc == 0)
		rc = bio_blob_open(store->ctx, dev, &growth.successor, &to);
	if (rc == 0)
		rc = role == BIO_ROLE_META && bytes > old_bytes ? vos_pool_copy_heap(store, uuid, to) : copy_bytes(&growth, to);
	bio_blob_close(to);
	return rc != 0 ? rc : ult_offload(commit_blocking, &growth);
}

/* ---- the tables that have an entry for each block ---- */

uint64_t
vos_pool_grow_heap_bytes(uint64_t data_bytes)
{
	uint64_t blk_nr = data_bytes / BIO_BLOCK_BYTES;

	return 2 * (vos_csum_bytes(blk_nr) + vea_bitmap_bytes(blk_nr)); /* after a crash, the tables are copied a second time */
}

/** Commits the open transaction if @rc is 0, and aborts it otherwise. */
MAY_YIELD static int
end_tx(struct vos_pool *pool, int rc)
{
	uint64_t seq;

	if (rc == 0)
		return umem_tx_commit_async(pool->umem, &seq);
	umem_tx_abort(pool->umem);
	return rc;
}

/** Frees the new table of an interrupted attempt, if there is one, and allocates another one unless @bytes is 0. */
MAY_YIELD static int
reset_new_table(struct vos_pool *pool, uint64_t bytes)
{
	umem_off_t *table = &pool->df->new_table;
	int         rc;

	umem_tx_begin(pool->umem);
	rc = umem_tx_add(pool->umem, table, sizeof(*table));
	if (rc == 0 && *table != UMEM_NULL)
		rc = umem_free(pool->umem, *table);
	if (rc == 0)
		*table = UMEM_NULL;
	if (rc == 0 && bytes > 0)
		rc = umem_alloc_flags(pool->umem, bytes, UMEM_NO_LOG_BODY | UMEM_NO_ZERO, table);
	return end_tx(pool, rc);
}

/** Fills @bytes at @to from @from, or with zeroes if that is UMEM_NULL. */
MAY_YIELD static int
fill_table(struct vos_pool *pool, umem_off_t to, umem_off_t from, uint64_t bytes)
{
	int rc = 0;

	for (uint64_t done = 0; done < bytes && rc == 0; done += PIECE_BYTES) {
		size_t len = MIN_OF((uint64_t)PIECE_BYTES, bytes - done);
		void  *piece;

		umem_tx_begin(pool->umem);
		piece = umem_range(pool->umem, to + done, len);
		rc = umem_tx_add(pool->umem, piece, len);
		if (rc == 0 && from != UMEM_NULL)
			memcpy(piece, umem_range(pool->umem, from + done, len), len);
		else if (rc == 0)
			memset(piece, 0, len);
		rc = end_tx(pool, rc != 0 ? rc : umem_sight(pool->umem));
		ult_yield();
	}
	return rc;
}

/** Replaces *@table, a member of the root, by a longer copy. The same transaction sets the number of blocks to @blk_nr. */
MAY_YIELD static int
lengthen_table(struct vos_pool *pool, umem_off_t *table, uint64_t old_bytes, uint64_t bytes, uint64_t blk_nr)
{
	struct vos_pool_df *df = pool->df;
	int                 rc = reset_new_table(pool, bytes);

	if (rc == 0)
		rc = fill_table(pool, df->new_table, *table, old_bytes);
	if (rc == 0)
		rc = fill_table(pool, df->new_table + old_bytes, UMEM_NULL, bytes - old_bytes);
	if (rc != 0)
		return rc;
	umem_tx_begin(pool->umem);
	rc = umem_tx_add(pool->umem, df, sizeof(*df));
	if (rc == 0)
		rc = umem_free(pool->umem, *table);
	if (rc == 0) {
		*table = df->new_table;
		df->new_table = UMEM_NULL;
		df->data_blk_nr = blk_nr;
		df->crc = vos_pool_root_crc(df);
	}
	return end_tx(pool, rc);
}

MAY_YIELD static int
lengthen_tables(struct vos_pool *pool)
{
	struct vos_pool_df *df = pool->df;
	uint64_t            old_nr = df->data_blk_nr, nr = bio_blob_bytes(pool->data) / BIO_BLOCK_BYTES;
	int                 rc = reset_new_table(pool, 0);

	if (rc == 0 && df->csums != UMEM_NULL)
		rc = lengthen_table(pool, &df->csums, vos_csum_bytes(old_nr), vos_csum_bytes(nr), old_nr);
	if (rc == 0)
		rc = lengthen_table(pool, &df->bitmap, vea_bitmap_bytes(old_nr), vea_bitmap_bytes(nr), nr);
	return rc != 0 ? rc : umem_wait_durable(pool->umem, umem_last_seq(pool->umem));
}

MAY_YIELD int
vos_pool_grow_space(struct vos_store *store, const uuid_t uuid)
{
	struct vos_pool *pool;
	int              rc = vos_pool_open(store, uuid, &pool);

	if (rc != 0)
		return rc;
	if (pool->data != NULL && pool->df->data_blk_nr < bio_blob_bytes(pool->data) / BIO_BLOCK_BYTES) {
		vea_unload(pool->space.vea);
		pool->space.vea = NULL;
		umem_unpin(pool->umem, pool->bitmap, vea_bitmap_bytes(pool->df->data_blk_nr));
		rc = lengthen_tables(pool);
	}
	vos_pool_close(pool);
	return rc;
}
