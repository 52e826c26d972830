/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What a pool service stores in its rdb. Names are keys of stores below the root; the container
 * module adds its own beside them (container/cont_df.h).
 *
 *   pool    by name    "layout"  struct pool_layout_df
 *                      "map"     the pool map, packed (placement/pool_map.h)
 *                      "epoch"   uint32_t: the last epoch whose recovery is complete (pool_svc_recover.c); absent: 0
 *                      "rebuild" struct pool_record_df; absent in pools that earlier releases left
 *                      "drains"  a byte for each target: 1 if its drain is interrupted (pool_drains.h); absent: none
 *                      "losses"  the accepted losses (pool_losses.h); absent: none
 *                      "stalls"  the broken paths that keep ranks excluded (pool_svc_stall.c); absent: none
 *   props   by number  property number -> value (base/prop_table.h)
 *   attrs   by name    attribute -> value
 *   hdls    by UUID    handle -> struct pool_hdl_df, followed by the credential it was made with
 *   ops     rsvc/rsvc_ops.c: what became of requests
 */
#pragma once

#include <stdint.h>

#define POOL_LAYOUT_MAGIC   0x706f6f6cu /* "pool" */
#define POOL_LAYOUT_VERSION 1u

struct pool_layout_df {
	uint32_t magic;
	uint32_t version;
};
static_assert(sizeof(struct pool_layout_df) == 8, "stored");

struct pool_hdl_df {
	uint64_t flags;      /**< DAOS_PC_* */
	uint64_t capas;      /**< SEC_POOL_CAPA_* */
	uint32_t cred_bytes; /**< of the credential that follows */
	uint32_t reserved;
};
static_assert(sizeof(struct pool_hdl_df) == 24, "stored");

enum pool_record_flag {
	POOL_RECORD_WITNESSED =
		1, /**< All engines report their work in degraded groups, so the entries of the ranks are complete. */
	POOL_RECORD_OVERTAKEN = 2, /**< The running resync began from too late an epoch, and has to start again. */
	POOL_RECORD_OVERDUE = 4,   /**< A rebuild has begun, so it does not wait for DAOS_REBUILD_AFTER again. */
	/** No engine runs release d558e95 or an earlier one. All of them renew their reports of reads (dtx/dtx_witness.c). */
	POOL_RECORD_RELEASE_4 = 8,
};
struct pool_rank_df {
	uint32_t wrote, read; /**< struct pool_rank_use */
	uint64_t since;       /**< The earliest epoch that the rank's excluded targets may lack. */
};
struct pool_record_df {
	uint32_t            flags; /**< enum pool_record_flag */
	uint32_t            wish;  /**< enum pool_rebuild */
	uint32_t            rank_nr;
	uint32_t            reserved;
	struct pool_rank_df ranks[]; /**< By position in the map. Ranks that were added later may be missing. */
};
static_assert(sizeof(struct pool_record_df) == 16 && sizeof(struct pool_rank_df) == 16, "stored");

#define POOL_KEY_DRAINS  "drains"
#define POOL_KEY_REBUILD "rebuild"
#define POOL_KEY_STALLS  "stalls"
#define POOL_KVS_POOL   "pool"
#define POOL_KVS_PROPS  "props"
#define POOL_KVS_ATTRS  "attrs"
#define POOL_KVS_HDLS   "hdls"
#define POOL_KEY_LAYOUT "layout"
#define POOL_KEY_LOSSES  "losses"
#define POOL_KEY_MAP    "map"
#define POOL_KEY_EPOCH   "epoch"
#define POOL_KEY_GAP     "gap" /**< uint32_t: the last epoch whose first leader may have lacked committed changes */
