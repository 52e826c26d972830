/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The differences between two states of a container, sorted by object, dkey, akey and index. None overlaps another. */
#pragma once

#include <daos_changes.h>

#include "base/util.h"

/** Zeroed: empty. Each change owns its keys. */
struct delta {
	struct daos_change *v;
	size_t              nr, capacity;
};

/** Fills an empty @delta, which stays empty after an error. Errors: as daos_cont_list_changes() */
int  delta_read(daos_handle_t coh, daos_epoch_t from, daos_epoch_t to, struct delta *delta) MUST_CHECK;
void delta_free(struct delta *delta);
/** Counts how many of the @nr changes from @first on have its object, and also its keys down to @scope. */
size_t delta_run_length(const struct daos_change *first, size_t nr, enum daos_change_scope scope);
