/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What clients and engines agree on about split objects. docs/internals/split-directories.md explains the protocol.
 *
 * A *head* is an object with one redundancy group. After its split, new dkeys go to its *tail*, which has many groups. The head's
 * *split map* says which dkeys stay in the head.
 */
#pragma once

#include <daos_errno.h>
#include <daos_obj.h>

#include "base/util.h"

/** An engine refuses a request with OBJ_RF_UNSPLIT because the head has a split map. The request has had no effect. */
#define OBJ_RC_SPLIT (-DER_FETCH_AGAIN)
/** An engine refuses a commit with OBJ_RF_OFFERS_SPLIT, and asks its client to split the head first. */
#define OBJ_RC_CROWDED (-DER_UPDATE_AGAIN)

#define OBJ_SPLIT_KEY_BYTES   256
#define OBJ_SPLIT_HASH_NR_MAX (1u << 18)

/** The split map is a single value: the obj_split_hash() of each dkey that stays, little-endian and ascending. */
void     obj_split_keys(daos_key_t *ret_dkey, daos_iod_t *ret_iod);
uint32_t obj_split_hash(const daos_key_t *dkey);
/** Converts a stored map in place. Returns false if @bytes do not hold a map. */
bool obj_split_map_decode(uint32_t *hashes, size_t bytes) MUST_CHECK;

/** Returns the ID of a head. @oid is that of a directory, with one replicated group and 32 bits of `lo`. @tail_grp_nr exceeds 1. */
daos_obj_id_t obj_split_head_id(daos_obj_id_t oid, uint16_t tail_grp_nr);
bool          obj_split_is_head(daos_obj_id_t oid);
bool          obj_split_is_tail(daos_obj_id_t oid);
uint16_t      obj_split_tail_grp_nr(daos_obj_id_t head);
daos_obj_id_t obj_split_tail_of(daos_obj_id_t head);
daos_obj_id_t obj_split_head_of(daos_obj_id_t tail);
