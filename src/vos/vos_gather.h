/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Going round all values of a pool, a slice at a time, to find those that may leave the heap (vos_shelf.c). */
#pragma once

#include "vos/vos_move.h"

#define VOS_GATHER_BYTES_MAX UMEM_CARRY_BYTES_MAX

/** Where the next slice begins. Zeroed: at the first value. */
struct vos_gather_pos {
	bool                 has_cont, has_obj;
	uuid_t               cont;
	daos_unit_oid_t      oid;
	struct vos_key_pos   keys[2]; /**< dkey, akey */
	struct vos_piece_pos piece;
};

struct vos_gathered {
	struct vos_key_df *akey;
	struct vos_ext     x;
	struct vos_bytes   bytes;
};

struct vos_gather {
	/* what is asked for */
	struct vos_pool       *pool;
	struct vos_gather_pos  pos;
	uint32_t               room_bytes; /**< from VOS_MOVE_BYTES_MAX to VOS_GATHER_BYTES_MAX */
	const struct vos_heat *spared;     /**< NULL, or the keys whose values stay */
	daos_epoch_t           young;      /**< so do values from this epoch on */
	/* what a slice has found; good until the next yield */
	uint32_t            nr, bytes;
	uint64_t            spared_bytes;
	struct vos_gathered found[VOS_GATHER_BYTES_MAX / VOS_MOVE_BYTES_MIN];
	/* and where it has stopped; NULL: before all at that level */
	uint32_t                      credits;
	const struct vos_cont_ent_df *cont;
	const struct vos_obj_ent_df  *obj;
	const struct vos_key_df      *keys[2];
	struct vos_piece_pos          piece;
};

/** The next slice of a struct vos_gather. It is its own look. */
void vos_gather_slice(void *gather);
/** Go on behind that slice, before anything yields. If it was the last, pos.has_cont is false. NOMEM, IO */
int  vos_gather_advance(struct vos_gather *g) MUST_CHECK;
void vos_gather_fini(struct vos_gather *g);
