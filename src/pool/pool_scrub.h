/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The scrubber of a pool's shard. All of it on the shard's xstream. */
#pragma once

#include "pool/pool_bad_keys.h"
#include "pool/pool_server.h"

/** What a shard says of it, and the sum of several. Travels between engines as an array: new ones go to the end. */
enum pool_scrub_count {
	POOL_SCRUB_PASSES, /**< ended; this and the next three since the engine started */
	POOL_SCRUB_BYTES,  /**< read */
	POOL_SCRUB_FOUND,  /**< damaged blocks, also those that users' reads met */
	POOL_SCRUB_MENDED,
	POOL_SCRUB_LEFT,    /**< blocks that are damaged at present */
	POOL_SCRUB_RUNNING, /**< 1: a pass is under way */
	POOL_SCRUB_DONE,    /**< bytes that it has read */
	POOL_SCRUB_TODO,    /**< bytes in use, while it is */
	POOL_SCRUB_ASKED,   /**< 1: a pass that pool_scrub_verify() has asked for has not ended */
	POOL_SCRUB_COUNT_NR
};

/** Whether shards can be read completely. It travels between engines. A greater value is worse. */
enum pool_verified {
	POOL_VERIFIED_UNKNOWN, /**< An engine of an earlier release replies with this. */
	POOL_VERIFIED_INTACT,
	POOL_VERIFIED_NOT_YET,
	POOL_VERIFIED_DAMAGED,
};

/** Sets pool_child.scrub, which is free()d when VOS is closed. */
MAY_YIELD int pool_scrub_open(struct ds_pool_child *child) MUST_CHECK;
MAY_YIELD void pool_scrub_stop(struct ds_pool_child *child);
/** The service has told the pool's properties, and its map. */
void pool_scrub_told(struct ds_pool_child *child, const daos_prop_t *prop);
/** Another copy has become available, so the repairs that have failed are tried again soon. */
void pool_scrub_retry(struct ds_pool_child *child);
/** The list of damaged blocks is incomplete until the present pass ends. */
bool pool_scrub_renews_list(const struct ds_pool_child *child);
void pool_scrub_counts(const struct ds_pool_child *child, uint64_t ret_counts[POOL_SCRUB_COUNT_NR]);
/** Returns the result of a pass that began after the epoch @since. It starts such a pass if needed, whatever the properties say. */
enum pool_verified pool_scrub_verify(struct ds_pool_child *child, uint64_t since);
/**
 * The keys whose blocks the last repair has left damaged; valid until a yield.
 * Errors: AGAIN newer damage has not been examined | TRUNC the keys are valid, but others may be missing
 */
int pool_scrub_bad_keys(const struct ds_pool_child *child, const struct pool_bad_keys **ret_keys) MUST_CHECK;
