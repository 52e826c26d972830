/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A supplier is a target that is out of service because of damaged metadata, and that still answers reads of repairs
 * (pool_tgt_damage.c). Its data may be outdated, so a checksum or the epoch of a cell must vouch for whatever it returns.
 *
 * Suppliers announce themselves again and again. An announcement counts only under the pool map of its time.
 * All functions run on the xstream of @child.
 */
#pragma once

#include "pool/pool_server.h"

struct pool_supplier {
	d_rank_t rank;
	uint32_t tgt_idx;
};

struct pool_suppliers {
	struct pool_supplier *v;
	uint32_t              nr;
	uint32_t              map_version;
};

/** Returns whether it is new. */
bool pool_suppliers_add(struct ds_pool_child *child, struct pool_supplier supplier);
void pool_suppliers_remove(struct ds_pool_child *child, struct pool_supplier supplier);
bool pool_suppliers_have(struct ds_pool_child *child, struct pool_supplier supplier);
/** Returns false if there are not that many. */
bool pool_suppliers_get(struct ds_pool_child *child, uint32_t idx, struct pool_supplier *ret_supplier);
