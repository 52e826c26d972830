/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Rules of containers that look at nothing but their arguments. */
#pragma once

#include "container/cont_rpc.h"

/** Flags that exist, and one of those that say what for. Errors: INVAL */
int cont_open_flags_check(uint64_t flags) MUST_CHECK;
/** May a container be opened that has @others open handles? @exclusive: one of them is */
bool cont_open_fits(uint64_t flags, uint32_t others, bool exclusive);
/** May a container with @nr snapshots get another? @max: by its property; 0: no limit */
bool cont_snap_fits(uint32_t nr, uint64_t max);
/** Functions and keys that exist. Errors: INVAL */
int cont_filter_check(const struct cont_filter_in *in) MUST_CHECK;
/** Does the container belong to the answer? A checked filter without parts matches all. */
bool cont_filter_matches(const struct cont_filter_in *in, const daos_cont_info_t *info);

#define CONT_LIMIT_SLICE_NS 100000000ul /**< a target is granted at most so much of a limit's time at once */
/** Up to when the time of each limit is given away. Zeroed: nothing is. */
struct cont_ledger {
	uint64_t free_ns[CONT_MEASURE_NR];
};
/**
 * Book @owed, and then as much of @wanted as is granted, at least 1; what has no limit is not. Returns after how many ns the grant
 * may be used. @share_nr: only one of so many equal parts of the limits is there.
 */
uint64_t cont_limit_book(struct cont_ledger *ledger, const struct cont_limits *limits, uint32_t share_nr, uint64_t now_ns,
			 const struct cont_amounts *owed, struct cont_amounts *wanted);
