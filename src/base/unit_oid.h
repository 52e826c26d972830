/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A shard of an object: what VOS stores under, and what an object RPC names. */
#pragma once

#include <daos_types.h>

typedef struct {
	daos_obj_id_t id_pub;   /**< the object */
	uint32_t      id_shard; /**< shard index in its layout, 0-based */
	uint32_t      id_layout_ver;
} daos_unit_oid_t;

/**
 * Members of an erasure-coded group keep their cells in shards of their own (object/ec/ec.h). In id_shard of those, the place
 * in the group, plus one, stands above the group's number.
 */
#define UOID_GRP_BITS 16

static inline uint32_t
uoid_grp(uint32_t id_shard)
{
	return id_shard & ((1u << UOID_GRP_BITS) - 1);
}

static inline bool
uoid_has_cells(uint32_t id_shard)
{
	return id_shard >> UOID_GRP_BITS != 0;
}

/** Of a shard that has cells. */
static inline uint32_t
uoid_slot(uint32_t id_shard)
{
	return (id_shard >> UOID_GRP_BITS) - 1;
}

/** The shard of the same group that has the cells of @slot. */
static inline daos_unit_oid_t
uoid_of_cells(daos_unit_oid_t oid, uint32_t slot)
{
	oid.id_shard = uoid_grp(oid.id_shard) | (slot + 1) << UOID_GRP_BITS;
	return oid;
}

/** The shard of the same group that has its keys and extents. */
static inline daos_unit_oid_t
uoid_of_keys(daos_unit_oid_t oid)
{
	oid.id_shard = uoid_grp(oid.id_shard);
	return oid;
}

#define DF_UOID "%016lx.%016lx.%u"
#define DP_UOID(u) (unsigned long)(u).id_pub.hi, (unsigned long)(u).id_pub.lo, (u).id_shard
