/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The size of a pool, as far as the choice of object classes depends on it. An object's ID contains its class, and programs compute
 * their IDs again at each start. So a copy of a container in another pool keeps the shape of the first pool, in an attribute.
 */
#pragma once

#include <daos/object.h>
#include "base/util.h"

/** All zeros: none. */
struct pl_shape {
	uint32_t node_nr;      /**< when the pool was created */
	uint32_t tgt_nr;       /**< likewise */
	uint32_t rank_tgt_nr;  /**< the targets of one rank */
	uint32_t grown_tgt_nr; /**< with later extensions. A class that names its number of groups may use them all. */
};

/** "4/8/2/8", in the order of the members. */
void pl_shape_text(const struct pl_shape *shape, char text[DAOS_POOL_SHAPE_BYTES]);
/** Accepts only what pl_shape_text() writes for a possible pool. @text need not be terminated. */
bool pl_shape_parse(const void *text, size_t len, struct pl_shape *ret_shape) MUST_CHECK;
/** Does @shape give each ID that @other gives, for the same arguments? */
bool pl_shape_covers(const struct pl_shape *shape, const struct pl_shape *other);
