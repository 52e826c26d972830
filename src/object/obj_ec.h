/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Erasure code: which bytes of an update go into which cells, and the code itself. Pure functions, used by both ends.
 *
 * A group of class EC_kPp has k + p members, numbered by *slot*. The first p + 1, the *keepers*, are a group of copies like any
 * other: they have all keys, punches and extents with their epochs, and answer all questions. But where an update covers whole
 * stripes, or a single value is large, they only note that it is *coded*. Its bytes are in cells, which each member stores in a
 * shard of its own (uoid_of_cells()), under the same keys and at the same epoch, as an array of bytes.
 *
 *     an update, EC_2P1       ...aaaaaa|bbbbbbbb cccccccc|dddddddd eeeeeeee|ff...
 *
 *     keepers, slots 0 and 1     aaaaaa|-------------- coded --------------|ff
 *     cells of slot 0                   bbbbbbbb dddddddd
 *     cells of slot 1                   cccccccc eeeeeeee
 *     cells of slot 2                   P(b,c)   P(d,e)
 *
 * Invariants:
 *  1. All cells of a stripe are written by one change, together with the keepers' note, and are never changed. What is written
 *     into a part of it later lies over the note, at the keepers.
 *  2. So each byte that shows as coded is of the latest change that wrote cells of its stripe: members reclaim old versions
 *     each by itself, and no cell goes that a reader needs.
 *  3. A cell is asked for by the epoch of the note, and only bytes of exactly that epoch are given out. Cells of different
 *     changes never meet in a computation.
 *  4. Shards of cells of one group have the same keys and extents, and byte i of one is computed from bytes i of any k others.
 *  5. Punches of objects and keys are changes of all members. Cells that no note refers to for other reasons are taken away by
 *     obj_ec_fold.c, which also turns stripes that were written in parts into cells.
 *
 * Where values are sealed (seal/seal.h), it is payloads that go into cells: engines need no key for any of this, and what is
 * compressed has shorter cells. The client ends a parcel where a stripe does. The payloads of a stripe, in a row, are cut
 * into k cells as a single value is; those begin where the stripe's full cells would. For each parcel the keepers store a *note*.
 *
 *     records of a stripe       aaaaaaaabbbbbbbbcccccccc
 *     their payloads            AAAAABBBBBBBCC               keepers: notes (seal of A, at 0) (seal of B, at 5) (seal of C, at 12)
 *     cells of slots 0, 1, 2    AAAAABB  BBBBBCC  P(0,1)
 *
 *  6. No engine makes or changes the seal of a value. Notes carry seals, and are themselves copied and mended as any parcel is.
 *     Whatever happens to cells, a reader takes no byte that its writer's seal does not vouch for.
 *  7. Cells are stored only as their encoder summed them up, and are computed only from bytes that came as their members read
 *     them, from blocks that matched their checksums.
 *  8. A fold moves parcels that it has verified, and only those that show whole. Others stay at the keepers; if one of them is
 *     in cells the stripe is not folded, for the sake of invariant 2.
 *  9. The one exception to invariant 1: bytes of a cell are replaced, at their epoch, by bytes that seals have vouched for
 *     (obj_ec_mend.c).
 *
 * The code is Reed-Solomon over GF(2^8) with the matrix of ISA-L's gf_gen_cauchy1_matrix(). That is part of the stored format.
 */
#pragma once

#include <daos_obj.h>
#include "base/util.h"
#include "placement/pl_class.h"

#define OBJ_EC_DATA_MAX       16u
#define OBJ_EC_PARITY_MAX     3u
#define OBJ_EC_SLOT_MAX       (OBJ_EC_DATA_MAX + OBJ_EC_PARITY_MAX)
#define OBJ_EC_CELL_BYTES_MIN 4096u /**< also of a single value: a smaller one is not coded */
#define OBJ_EC_CELL_BYTES_MAX (1u << 20)

struct obj_ec {
	uint32_t data_nr; /**< 0: the object has no erasure code */
	uint32_t parity_nr;
	uint32_t cell_bytes; /**< the container's; 0: nothing is put into cells */
};

static inline struct obj_ec
obj_ec_of(daos_obj_id_t oid, uint64_t cell_bytes)
{
	struct pl_class cls;

	if (pl_class_find(daos_obj_id2class(oid), &cls) != 0 || !cls.ec)
		return (struct obj_ec){0};
	if (cell_bytes < OBJ_EC_CELL_BYTES_MIN || cell_bytes > OBJ_EC_CELL_BYTES_MAX)
		cell_bytes = 0;
	return (struct obj_ec){cls.grp_size - cls.parity_nr, cls.parity_nr, (uint32_t)cell_bytes};
}

static inline bool
obj_is_ec(daos_obj_id_t oid)
{
	return obj_ec_of(oid, 0).data_nr != 0;
}

/* ---- what goes into cells ---- */

/** Records of @rsize bytes in a cell: as many as fit, one at least. */
static inline uint64_t
obj_ec_cell_recs(const struct obj_ec *ec, uint64_t rsize)
{
	return MAX_OF(ec->cell_bytes / rsize, (uint64_t)1);
}

/** How many records from @lo on are in its stripe. */
static inline uint64_t
obj_ec_stripe_rest(const struct obj_ec *ec, uint64_t lo, uint64_t rsize)
{
	uint64_t rec_nr = ec->data_nr * obj_ec_cell_recs(ec, rsize);

	return ec->cell_bytes == 0 ? UINT64_MAX : rec_nr - lo % rec_nr;
}

/** The whole stripes of one extent. Or one stripe whose last cell may end in zeroes: a single value, or payloads. */
struct obj_ec_span {
	uint32_t    iod_idx, recx_idx;
	daos_recx_t recx;    /**< of an array */
	d_iov_t     seals;   /**< of its parcels */
	uint64_t    src_off; /**< where it begins, among all values or payloads of the update */
	uint64_t    bytes;   /**< of those */
	uint64_t    stripe_nr;
	uint64_t    cell_off; /**< where its cells begin in each shard of cells */
	uint32_t    cell_bytes;
};
/** An update, whose descriptors and seals were checked; and a way through its spans, in their order. */
struct obj_ec_walk {
	const struct obj_ec *ec;
	uint32_t             nr;
	const daos_iod_t    *iods;
	d_iov_t              seals; /**< those that are left; without a buffer: its values are plain */
	bool                 folds; /**< its parcels are one span, though they may leave gaps in their stripe */
	/* Zero to begin with. */
	uint32_t iod_idx, recx_idx;
	uint64_t src_off;
};
/** False: there are no more. */
bool obj_ec_walk_next(struct obj_ec_walk *walk, struct obj_ec_span *ret_span);
/** Bytes that each member gets as cells. 0: the update is one of the keepers alone. */
uint64_t obj_ec_slot_bytes(struct obj_ec_walk update);

/** Bytes [off, off + bytes) of a shard of cells, and their places in a value: @stride apart, from @dst_off on. */
struct obj_ec_range {
	uint64_t off, bytes;
	uint64_t dst_off;
	uint64_t stride;
	uint32_t cell_bytes;
};
/** What data slot @slot has of bytes [@lo, @hi) of a value; dst_off counts from @lo. */
struct obj_ec_range obj_ec_range_of(uint32_t data_nr, uint32_t cell_bytes, uint32_t slot, uint64_t lo, uint64_t hi);
/** Copy its bytes, which follow each other in @src, to their places behind @dst. */
void obj_ec_range_scatter(const struct obj_ec_range *range, const char *src, char *dst);

/* ---- the code ---- */

/** Numbers that tell members whether they got what was encoded: a CRC-32C for each data slot's cells, taken before they are
 *  encoded. Of parcels also for each parity slot's, and last that of the seals. */
#define OBJ_EC_SUM_MAX (OBJ_EC_SLOT_MAX + 1)
static inline uint32_t
obj_ec_sum_nr(const struct obj_ec_walk *update)
{
	return update->ec->data_nr + (update->seals.iov_buf != NULL ? update->ec->parity_nr + 1 : 0);
}
/**
 * @param src     all values or payloads of the update, iov_buf_len bytes of each piece
 * @param parity  [parity_nr * obj_ec_slot_bytes()]: the cells of the first parity slot, then those of the next
 * @param sums    [obj_ec_sum_nr()]; NULL: not wanted
 * Errors: NOMEM
 */
int obj_ec_encode(struct obj_ec_walk update, const d_sg_list_t *src, char *parity, uint64_t *sums) MUST_CHECK;
/** @bytes of slot @slot, from the same bytes of data_nr different @slots, which are at @cells. */
void obj_ec_decode(const struct obj_ec *ec, const uint32_t *slots, char *const *cells, uint32_t slot, uint32_t bytes, char *dst);
