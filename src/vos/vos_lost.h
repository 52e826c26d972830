/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Lost ranges: keys of an object whose records lay in a lost page, here or on the target from which the object was copied.
 * A request whose answer depends on such a key fails with DER_IO. docs/internals/lost-pages.md has the design.
 */
#pragma once

#include "vos/vos.h"

#define VOS_POS_BYTES 128u

/**
 * The position of a key in its object, in the order of memcmp(). Each half is the key's order number, big-endian. For a lexical
 * key it is the first bytes, and in the last byte the length. Longer keys with the same beginning share a position.
 */
struct vos_pos {
	uint8_t dkey[VOS_POS_BYTES], akey[VOS_POS_BYTES];
};

struct vos_span {
	struct vos_pos lo, hi; /**< inclusive */
};

enum vos_parent_level { VOS_PARENT_NONE, VOS_PARENT_OBJ, VOS_PARENT_DKEY, VOS_PARENT_AKEY };

/** The deepest record above a lost range that was still readable. */
struct vos_parent {
	uint64_t change_epoch; /**< of an akey with one version of a single value; else 0 */
	uint32_t unused;
	uint32_t level; /**< enum vos_parent_level */
};

#define VOS_REMNANT_NR 4u /**< A lost page cuts through at most two extents. */

/** Records of a lost array that lay beside the lost page. No lost version has overwritten them before @death. */
struct vos_remnant {
	uint64_t lo, hi; /**< @hi is exclusive; 0: this slot is free */
	uint64_t epoch, death;
};

struct vos_lost_range {
	uuid_t            cont;
	daos_unit_oid_t   oid;
	struct vos_span   span;
	uint64_t          epoch;       /**< No lost version is later. */
	uint64_t          found_epoch; /**< when the page was given up */
	struct vos_parent parent;
	uint64_t          array_end, rsize; /**< of one array that has lost only bytes, and no extents; else 0 */

	struct vos_remnant remnants[VOS_REMNANT_NR];
};
static_assert(sizeof(struct vos_lost_range) == 728, "stored and sent");

/** Is @remnant empty, or inside a remnant of @range? */
bool vos_lost_has_remnant(const struct vos_lost_range *range, const struct vos_remnant *remnant);
/** Remnants of one write that touch become one. Returns false if @range has no room. */
bool vos_lost_add_remnant(struct vos_lost_range *range, struct vos_remnant remnant);

/** A zeroed list is empty; free(v). */
struct vos_lost_list {
	struct vos_lost_range *v;
	size_t                 nr, cap;
};
int vos_lost_list_add(struct vos_lost_list *list, const struct vos_lost_range *range) MUST_CHECK;

/** All keys of the object, or of @dkey, or one @akey. */
void vos_span_of(daos_unit_oid_t oid, const daos_key_t *dkey, const daos_key_t *akey, struct vos_span *ret_span);
bool vos_span_overlaps(const struct vos_span *a, const struct vos_span *b);
bool vos_span_contains(const struct vos_span *outer, const struct vos_span *inner);
/** Reduces @span to its part in @other, which overlaps it. */
void vos_span_clip(struct vos_span *span, const struct vos_span *other);

/** Returns the number of objects that have lost ranges. */
uint32_t vos_pool_lost_nr(const struct vos_pool *pool);
/** Appends the ranges of all objects, one object after the other. Errors: NOMEM | IO */
int vos_lost_get_all(struct vos_pool *pool, struct vos_lost_list *list) MUST_CHECK;
/** Appends those of one object. */
int vos_lost_get(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, struct vos_lost_list *list) MUST_CHECK;
/** Replaces them durably. Errors: NOSPACE | NOMEM | IO */
MAY_YIELD int vos_lost_set(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid,
			   const struct vos_lost_list *list) MUST_CHECK;
/** Drops the ranges of destroyed containers. */
MAY_YIELD int vos_lost_prune(struct vos_pool *pool) MUST_CHECK;
/** Is all of @range deleted or overwritten for a reader at @epoch? */
bool vos_lost_is_replaced(struct vos_cont *cont, const struct vos_lost_range *range, daos_epoch_t epoch);
/** Does this shard have the one write that another target's @range stands for, and not by an interrupted copy? */
bool vos_lost_parent_matches(struct vos_cont *cont, const struct vos_lost_range *range);

/** When a target that had all its data began to return to service. VOS only stores this. 0: unknown */
daos_epoch_t  vos_pool_return_epoch(const struct vos_pool *pool);
MAY_YIELD int vos_pool_set_return_epoch(struct vos_pool *pool, daos_epoch_t epoch) MUST_CHECK;

/**
 * Cuts the lost pages out of a closed pool, and stores their keys as lost ranges. After an error, the pool is as it was.
 * Errors: DF_INVAL the loss cannot be limited to keys | AGAIN the disk is unreliable now | NOSPACE | those of an opening
 */
MAY_YIELD int vos_pool_excise(struct vos_store *store, const uuid_t uuid, daos_epoch_t now) MUST_CHECK;
