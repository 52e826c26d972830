/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How a process learns whether a call of its dead predecessor has taken effect. client_array_receipt.h explains receipts. */
#pragma once

#include <daos_fs.h>
#include "client/client_array_receipt.h"

/** This takes the data of @file out of the write-back cache. */
int  dfs_receipt_attach(dfs_obj_t *file, struct client_array_receipt *receipt) MUST_CHECK;
void dfs_receipt_detach(dfs_obj_t *file, struct client_array_receipt *receipt);
/** ENOENT: the append had no effect */
int dfs_receipt_redeem(dfs_obj_t *file, const struct client_array_receipt *receipt, size_t *bytes) MUST_CHECK;

/** A file's data before a truncation. dfuse keeps this for its next release, so the layout must not change. */
struct dfs_data_mark {
	uint64_t        size;
	daos_epoch_t    newest;
	struct timespec mtime; /**< of cached data, which has no epoch yet, unless a program has set it; otherwise zeros */
};
/** Sends no request for the data of a cached file. @param stays_cached  the caller truncates with dfs_punch() to 0 */
int dfs_truncation_mark(dfs_obj_t *file, bool stays_cached, struct dfs_data_mark *ret_mark) MUST_CHECK;
/** Has a truncation to @size taken effect since @mark? EIO: perhaps, and a second one could remove newer data */
int dfs_truncation_redeem(dfs_obj_t *file, const struct dfs_data_mark *mark, daos_size_t size, bool *ret_is_done) MUST_CHECK;

/** A file's names before a link. */
struct dfs_links_mark {
	uint64_t nr;
	uint64_t stamp; /**< Each link changes it, and removing that link does not restore it. */
};
/** Returns zeros for a file that is gone. */
int dfs_links_mark(dfs_obj_t *file, struct dfs_links_mark *ret_mark) MUST_CHECK;
