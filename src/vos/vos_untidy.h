/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Where in an open container changes have left something for aggregation. */
#pragma once

#include "base/unit_oid.h"

#define VOS_UNTIDY_WHOLE UINT64_MAX /**< in place of an order number: all of the object */

struct vos_spot {
	daos_unit_oid_t oid;
	uint64_t        ord;         /**< of the dkeys */
	uint64_t        first, last; /**< epochs of those changes; 0: the entry is free */
};

/** Zeroed: there is no such place. */
struct vos_untidy {
	struct vos_spot *spots; /**< [cap], a power of two */
	uint32_t         nr, cap;
	uint64_t         unknown_to; /**< changes up to this epoch may be missing */
};

/** What there is no room for becomes unknown. */
void vos_untidy_add(struct vos_untidy *untidy, const struct vos_spot *spot);
/** The spots move to the caller, who frees them. */
struct vos_untidy vos_untidy_take(struct vos_untidy *untidy);
/** Of spots that were taken, what is later than @epoch comes back; then they are freed. */
void vos_untidy_return(struct vos_untidy *untidy, struct vos_untidy *taken, uint64_t epoch);
