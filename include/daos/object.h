/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Where the shards of an object are, and lists of all that it holds; for tools. */
#ifndef __DAOS_OBJECT_H__
#define __DAOS_OBJECT_H__

#include <daos_obj.h>

#if defined(__cplusplus)
extern "C" {
#endif

struct daos_shard_loc {
	uint32_t sd_rank;
	uint32_t sd_tgt_idx; /**< on that rank */
};

/** A redundancy group: the shards that hold the same data. */
struct daos_obj_shard {
	uint32_t              os_replica_nr;
	struct daos_shard_loc os_shard_loc[]; /**< [os_replica_nr] */
};

struct daos_obj_layout {
	uint32_t               ol_ver; /**< pool map version it holds for */
	uint32_t               ol_class;
	uint32_t               ol_nr;
	struct daos_obj_shard *ol_shards[]; /**< [ol_nr] */
};

/**
 * The object's layout by the newest pool map this client has.
 * @param layout  taken by the caller: daos_obj_layout_free()
 * Errors: NO_HDL | INVAL unknown class | NOMEM
 */
int
daos_obj_layout_get(daos_handle_t coh, daos_obj_id_t oid, struct daos_obj_layout **layout);

int
daos_obj_layout_free(struct daos_obj_layout *layout);

/** A container with this attribute computes object IDs as if its pool had that shape. Only later opens see it. */
#define DAOS_POOL_SHAPE_ATTR  "daos.internal.pool_shape"
#define DAOS_POOL_SHAPE_BYTES 48

/**
 * Gives the shape by which daos_obj_generate_oid() chooses classes in this container, as a value for DAOS_POOL_SHAPE_ATTR.
 * A program that copies a container with its object IDs sets that attribute on the copy. This call sends no request.
 * Errors: NO_HDL
 */
int daos_cont_pool_shape(daos_handle_t coh, char text[DAOS_POOL_SHAPE_BYTES]);

/**
 * The task DAOS_OPC_OBJ_LIST_OBJ (<daos_task.h>) lists the keys and records of an object. Of its daos_obj_list_obj_t:
 *
 *     oh, th        the object; a snapshot, a transaction or DAOS_TX_NONE
 *     dkey, akey    only what is below these; NULL: all
 *     eprs          NULL, or one range: what was there at epr_hi, if it was written at epr_lo or later. Not with th
 *     nr, kds       [in] room for at least 4 entries [out] their number, kinds (kd_val_type) and lengths
 *     sgl           the entries, one after the other, not aligned
 *     dkey_anchor, akey_anchor, anchor    all zero at first; run the task again until dkey_anchor is at its end
 *     size          NULL, or [out] rec_size of the last record
 *
 * An answer is OBJ_ITER_OBJ, then for each dkey OBJ_ITER_DKEY, and for each of its akeys OBJ_ITER_AKEY and an entry of records.
 * The next answer repeats the keys whose records it continues. What was punched is not listed. Without a snapshot, what changes
 * meanwhile may be listed or not, and records near it twice. It takes a request for each key, and one or two more for each akey.
 * Errors: KEY2BIG kds[0].kd_key_len says how many bytes the next record needs | EP_OLD epr_hi was reclaimed | INVAL | NO_HDL
 */
enum {
	OBJ_ITER_NONE,
	OBJ_ITER_OBJ,    /**< daos_obj_id_t, and 8 bytes of zeros */
	OBJ_ITER_DKEY,   /**< the key */
	OBJ_ITER_AKEY,   /**< the key */
	OBJ_ITER_SINGLE, /**< one struct obj_enum_rec */
	OBJ_ITER_RECX,   /**< a struct obj_enum_rec for each extent, ascending */
};

#define RECX_INLINE         (1U << 0) /**< of rec_flags: the value follows the struct, rec_size bytes */
#define OBJ_ENUM_INLINE_MAX 32        /**< single values of at most so many bytes do */

struct obj_enum_rec {
	daos_recx_t        rec_recx;
	daos_epoch_range_t rec_epr;     /**< epr_lo: when it was written */
	uint64_t           rec_size;    /**< bytes of the value, or of a record of the array */
	uint32_t           rec_version; /**< 0 */
	uint32_t           rec_flags;
};

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_OBJECT_H__ */
