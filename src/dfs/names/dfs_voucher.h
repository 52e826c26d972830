/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Lets a process repeat a call of its dead predecessor, so that the call takes effect once. The caller keeps the vouchers
 * (dc_voucher.h) of each call in memory that outlives it. A repeated write, hole or change of the size leaves out what its vouchers
 * show as done. After a change of names, the caller looks at the voucher itself.
 */
#pragma once

#include <daos_fs.h>
#include "client/client_array_voucher.h"

/** Begins as zeros, except for @range_nr. A part of dfuse's saved state, so the layout must not change. */
struct dfs_vouchers {
	struct dc_voucher          names; /**< of the transaction that changes names */
	struct array_size_vouchers size;

	/* A repeated hole keeps the plan of its first run. Each is 1 more than its value, or 0 if it is not known yet. */
	_Atomic uint64_t hole_size; /**< the size of the file */
	_Atomic uint64_t hole_at;   /**< where its present step begins */

	_Atomic uint32_t           taken_bytes; /**< for the caller: the first bytes of a write, which it has saved elsewhere */
	uint32_t                   range_nr;
	struct array_range_voucher ranges[];
};

/** The value of @range_nr for a write within @bytes adjacent bytes of @file. With @punches, it is enough for any hole too. */
uint32_t dfs_vouchers_range_nr(const dfs_obj_t *file, size_t bytes, bool punches);

static inline size_t
dfs_vouchers_bytes(uint32_t range_nr)
{
	return sizeof(struct dfs_vouchers) + range_nr * sizeof(struct array_range_voucher);
}

/** The calls of this ULT use @vouchers, until dfs_vouchers_end(). They may change one file, and must wait for their result. */
void dfs_vouchers_begin(struct dfs_vouchers *vouchers);
void dfs_vouchers_end(void);
/** Returns those of this ULT, or NULL. */
struct dfs_vouchers *dfs_vouchers_get(void);
/** May a change with @vouchers have had an effect? Takes NULL. */
bool dfs_vouchers_are_used(struct dfs_vouchers *vouchers);
/** Prepares them for another call. */
void dfs_vouchers_clear(struct dfs_vouchers *vouchers);
/** Asks the engines about each change that has no reply. Takes NULL. Returns an errno. */
int dfs_vouchers_redeem(dfs_t *dfs, struct dfs_vouchers *vouchers) MUST_CHECK;
/** Takes the steps that follow a truncation of @file to @size, which the predecessor has carried out. Returns an errno. */
int dfs_truncation_finish(dfs_obj_t *file, daos_size_t size) MUST_CHECK;

#define DFS_PUNCH_CHUNK_NR 16u /* in one step of a hole */
