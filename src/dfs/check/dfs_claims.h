/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Finds and repairs objects whose names, entries and rows contradict each other. Errors are errno. */
#pragma once

#include <stdio.h>

#include "dfs/dfs_internal.h"

/** Counts such objects, and prints their paths to @out. Only a snapshot of a writable mount gives an exact number. */
int dfs_claims_count(dfs_t *dfs, FILE *out, uint64_t *ret_nr) MUST_CHECK;
/**
 * Repairs them, and prints each name that it removes to @out. Others may use the container meanwhile.
 * Afterwards the reaper of @dfs frees old files despite an open loss. EBUSY: others keep changing these objects
 * @param is_copy  the losses were those of another container, so any row may be old
 */
int dfs_claims_settle(dfs_t *dfs, bool is_copy, FILE *out) MUST_CHECK;
