/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The plan of a rollback: the punches and copies that make a container equal to one of its snapshots. Making a plan changes
 * nothing. The caller holds the only handle of the container from planning to applying.
 */
#pragma once

#include <daos.h>

#include "base/util.h"

#define ROLLBACK_PIECE_BYTES (4u << 20) /**< of an extent that is compared or copied at once */

enum rollback_step_kind {
	STEP_PUNCH_OBJECT,
	STEP_PUNCH_DKEY,
	STEP_PUNCH_AKEY,
	STEP_PUNCH_EXTENT,
	STEP_EMPTY_ARRAY, /**< punch an akey, because the copies that follow have another record size */
	STEP_COPY_SINGLE,
	STEP_COPY_EXTENT,
};

struct rollback_step {
	daos_obj_id_t           oid;
	enum rollback_step_kind kind;
	daos_key_t              dkey, akey; /**< one allocation, which begins at the dkey */
	daos_size_t             rec_bytes;  /**< of a copy: the size of the single value, or of a record */
	daos_recx_t             recx;       /**< a single value counts as one record */
};

struct rollback_plan {
	daos_handle_t         coh;
	daos_handle_t         snap; /**< a transaction that reads the snapshot */
	daos_epoch_t          epoch;
	struct rollback_step *v; /**< those of one object are neighbours */
	size_t                nr, capacity;
	uint64_t              obj_nr; /**< that differ */
};

static inline bool
rollback_step_copies(const struct rollback_step *step)
{
	return step->kind == STEP_COPY_SINGLE || step->kind == STEP_COPY_EXTENT;
}

/* ---- daos_rollback_plan.c ---- */

/** Compare the container with its snapshot at @epoch. rollback_plan_free() in any case. */
int  rollback_plan_make(daos_handle_t coh, daos_epoch_t epoch, struct rollback_plan *plan) MUST_CHECK;
void rollback_plan_free(struct rollback_plan *plan);

/* ---- daos_rollback_space.c ---- */

/** The target that lacks most. */
struct rollback_shortage {
	d_rank_t    rank;
	uint32_t    target;
	const char *tier; /**< "data" or "metadata" */
	uint64_t    needed_bytes, free_bytes;
};

/** Estimate whether each target has space for the copies. NOSPACE: *@ret_shortage says where not */
int rollback_check_space(daos_handle_t poh, const struct rollback_plan *plan, struct rollback_shortage *ret_shortage) MUST_CHECK;

/* ---- daos_rollback_apply.c ---- */

enum rollback_order {
	PUNCHES_FIRST, /**< the copies can use the space that the punches free */
	COPIES_FIRST,  /**< if the space runs out, an undo need not copy the punched data back */
};

/** After an error the container holds a mix of both states. A new plan continues from there. */
int rollback_apply(const struct rollback_plan *plan, enum rollback_order order) MUST_CHECK;
