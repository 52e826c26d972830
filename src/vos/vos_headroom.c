/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Two kinds of work allocate from the heap and must not fail in a full pool.
 *
 *   - A commit copies the keys of a prepared record into the trees before it frees the record. The client may have its reply
 *     by then, and aggregation cannot pass a prepared record. So a transaction is prepared only if its commit fits, and the pool
 *     sums up what all prepared transactions need (pool->commit_need).
 *   - Aggregation and the destruction of a container allocate an entry of the garbage queue for each thing that they unlink.
 *
 * Updates stop at the pool's reserve (vos_space_admit()), but punches may use that. Therefore both also stop at the headroom.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "vos/vos_headroom.h"

#include "umem/umem_df.h"

#define RECLAIM_BYTES_MAX (2ull * UMEM_CHUNK_BYTES)
#define SPAN_MARGIN_BYTES (2ull * UMEM_CHUNK_BYTES) /**< a commit's small allocations may be cut from the same free range */

/* Estimates, with a share of the tree nodes. */
#define RECORD_BYTES  256u /**< of an object or a key, without the key's bytes */
#define SEGMENT_BYTES 128u
#define PUNCH_BYTES   32u
#define NODE_BYTES    1024u /**< of a tree */

enum counting {
	ASSUME_NEW_KEYS, /**< cheap */
	LOOK_UP_KEYS,
	TRY_ALLOCATING, /**< look up the keys, and allocate and free what is counted */
};

struct need_count {
	struct vos_cont       *cont;
	enum counting          how;
	struct vos_commit_need need;
	int                    rc; /**< of TRY_ALLOCATING */
};

/** At most half of the reserve: the other half is for punches. */
static uint64_t
reclaim_bytes(const struct vos_pool *pool)
{
	return MIN_OF(vos_heap_reserve(pool) / 2, RECLAIM_BYTES_MAX);
}

static bool
has_commit_span(const struct vos_pool *pool, uint64_t more_bytes)
{
	uint64_t bytes = pool->commit_need.span_bytes + more_bytes;

	return bytes == 0 || umem_has_span(pool->umem, bytes + SPAN_MARGIN_BYTES);
}

void
vos_change_begin(struct vos_pool *pool)
{
	vos_tx_begin(pool);
	umem_tx_leave_free(pool->umem, reclaim_bytes(pool) + pool->commit_need.bytes);
	pool->had_commit_span = has_commit_span(pool, 0);
}

int
vos_change_check(const struct vos_pool *pool, int rc)
{
	return rc == 0 && pool->had_commit_span && !has_commit_span(pool, 0) ? -DER_NOSPACE : rc;
}

/** The heap frees at the end of a transaction, so all trial allocations of a record exist together. */
static void
count_allocation(struct need_count *c, uint64_t bytes)
{
	struct umem *u = c->cont->pool->umem;
	umem_off_t   off;

	if (bytes > UMEM_SLOT_MAX) {
		bytes = align_up(bytes, (uint64_t)UMEM_CHUNK_BYTES);
		c->need.span_bytes += bytes;
	}
	c->need.bytes += bytes;
	if (c->how != TRY_ALLOCATING || c->rc != 0)
		return;
	c->rc = umem_alloc_flags(u, bytes, UMEM_NO_ZERO | UMEM_NO_LOG_BODY, &off);
	if (c->rc == 0)
		c->rc = umem_free(u, off);
}

/** Count a key unless the tree @keys has it (NULL: there is no tree). Returns the key if it is there. */
static struct vos_key_df *
count_key(struct need_count *c, struct vos_btree_df *keys, enum vos_key_kind kind, const void *buf, uint32_t bytes)
{
	struct vos_key_df   *found = NULL;
	struct vos_key_probe probe;
	daos_key_t           key;

	d_iov_set(&key, (void *)buf, bytes);
	if (keys != NULL && vos_key_probe_init(&probe, kind, &key) == 0)
		found = vos_key_find(c->cont->pool, keys, &probe);
	count_allocation(c, found == NULL ? RECORD_BYTES + bytes : PUNCH_BYTES);
	return found;
}

static void
count_operation(struct need_count *c, const struct vos_dtx_op_df *op)
{
	struct vos_obj_df  *obj = c->how == ASSUME_NEW_KEYS ? NULL : vos_obj_find(c->cont->pool, c->cont->df, &op->oid);
	struct vos_dtx_part part = {0};
	struct vos_key_df  *dkey;

	count_allocation(c, obj == NULL ? RECORD_BYTES : PUNCH_BYTES);
	if (op->dkey_bytes == 0)
		return;
	dkey = count_key(c, obj == NULL ? NULL : &obj->dkeys, vos_dkey_kind(op->oid), op->body, op->dkey_bytes);
	while (vos_dtx_part_next(op, &part)) {
		(void)count_key(c, dkey == NULL ? NULL : &dkey->akeys, vos_akey_kind(op->oid), part.akey, part.df->akey_bytes);
		for (uint32_t i = 0; i < part.df->seg_nr; i++)
			count_allocation(c, SEGMENT_BYTES);
	}
}

static struct need_count
count_record(struct vos_cont *cont, const struct vos_dtx_df *rec, enum counting how)
{
	struct need_count           c = {.cont = cont, .how = how};
	const struct vos_dtx_op_df *op;

	for (umem_off_t off = rec->ops; off != UMEM_NULL; off = op->next) {
		op = umem_ptr(cont->pool->umem, off);
		count_operation(&c, op);
	}
	return c;
}

struct vos_commit_need
vos_commit_need_of(struct vos_cont *cont, const struct vos_dtx_df *rec)
{
	return count_record(cont, rec, ASSUME_NEW_KEYS).need;
}

/** Unclaimed chunks serve allocations of any size. */
static bool
fits_unclaimed(const struct vos_pool *pool, struct vos_commit_need need)
{
	return umem_unclaimed_bytes(pool->umem) >= pool->commit_need.bytes + need.bytes + reclaim_bytes(pool) &&
	       (need.span_bytes == 0 || has_commit_span(pool, need.span_bytes));
}

/** The other free bytes are slots of particular sizes. Only a trial shows whether they serve, and only for one commit. */
static int
check_fits_slots(struct vos_cont *cont, const struct vos_dtx_df *rec, struct vos_commit_need need)
{
	uint64_t          unclaimed = umem_unclaimed_bytes(cont->pool->umem), others = cont->pool->commit_need.bytes;
	struct need_count trial;

	if (need.span_bytes > 0 || (others > 0 && unclaimed < others + UMEM_CHUNK_BYTES))
		return -DER_NOSPACE;
	trial = count_record(cont, rec, TRY_ALLOCATING);
	for (int i = 0; unclaimed == 0 && i < 2; i++)
		count_allocation(&trial, NODE_BYTES);
	return trial.rc;
}

int
vos_commit_need_admit(struct vos_cont *cont, const struct vos_dtx_df *rec, struct vos_commit_need *ret_need)
{
	*ret_need = vos_commit_need_of(cont, rec);
	if (LIKELY(fits_unclaimed(cont->pool, *ret_need)))
		return 0;
	*ret_need = count_record(cont, rec, LOOK_UP_KEYS).need;
	return fits_unclaimed(cont->pool, *ret_need) ? 0 : check_fits_slots(cont, rec, *ret_need);
}
