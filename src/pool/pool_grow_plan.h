/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Decides on which devices the shards of a pool lie after it has grown on one engine. This module has no I/O. */
#pragma once

#include "base/util.h"

struct grow_dev {
	uint32_t roles;
	uint64_t free_bytes;
	int64_t  room; /**< used by the planning */
};
struct grow_blob {
	uint32_t tgt, role;
	uint32_t from, to;         /**< positions among the devices; `to` is a result */
	uint64_t old_bytes, bytes; /**< `bytes` is a result */
};
struct grow_plan {
	struct grow_dev  *devs;
	struct grow_blob *blobs;
	uint32_t          dev_nr, blob_nr;
};

/**
 * Plans metadata and data blobs of at least the given sizes. Blobs stay on their device if it has room. Otherwise all blobs that
 * one target has there move together. Sorts plan->blobs into an order in which they can change. Returns false if they do not fit.
 */
bool pool_grow_plan(struct grow_plan *plan, uint64_t meta_bytes, uint64_t data_bytes);
