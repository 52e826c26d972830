/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "vos/vos_heat.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define BIT_NR  (1u << 20)
#define FULL_NR (BIT_NR / 16)

struct vos_heat {
	uint32_t young;  /**< which generation is */
	uint32_t set_nr; /**< its bits */
	uint64_t bits[2][BIT_NR / 64];
};

struct vos_heat *
vos_heat_create(void)
{
	return calloc(1, sizeof(struct vos_heat));
}

uint64_t
vos_heat_hash(umem_off_t cont, const daos_unit_oid_t *oid, uint64_t dkey_ord, uint64_t akey_ord)
{
	const uint64_t all[] = {cont, oid->id_pub.lo, oid->id_pub.hi, dkey_ord, akey_ord};

	return XXH3_64bits(all, sizeof(all));
}

static bool
generation_has(const struct vos_heat *heat, uint32_t generation, uint64_t hash)
{
	return (heat->bits[generation][hash % BIT_NR / 64] >> (hash % 64) & 1) != 0;
}

bool
vos_heat_has(const struct vos_heat *heat, uint64_t hash)
{
	return generation_has(heat, 0, hash) || generation_has(heat, 1, hash);
}

void
vos_heat_add(struct vos_heat *heat, uint64_t hash)
{
	if (generation_has(heat, heat->young, hash))
		return;
	if (heat->set_nr == FULL_NR)
		vos_heat_age(heat);
	heat->bits[heat->young][hash % BIT_NR / 64] |= 1ULL << (hash % 64);
	heat->set_nr++;
}

void
vos_heat_age(struct vos_heat *heat)
{
	heat->young ^= 1;
	heat->set_nr = 0;
	memset(heat->bits[heat->young], 0, sizeof(heat->bits[0]));
}
