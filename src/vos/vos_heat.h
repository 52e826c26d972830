/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which akeys of a pool were read lately: two generations of a bit for each hash. It may take a key for read that was not, one in
 * eight at most.
 */
#pragma once

#include "vos/vos_df.h"

struct vos_heat;

/** NULL: no memory. Ends with free(). */
struct vos_heat *vos_heat_create(void);
/** @dkey_ord, @akey_ord: the keys' order numbers. */
uint64_t vos_heat_hash(umem_off_t cont, const daos_unit_oid_t *oid, uint64_t dkey_ord, uint64_t akey_ord);
bool     vos_heat_has(const struct vos_heat *heat, uint64_t hash);
void     vos_heat_add(struct vos_heat *heat, uint64_t hash);
/** Forget those that were not read since the time before. Happens by itself when there are many. */
void vos_heat_age(struct vos_heat *heat);
