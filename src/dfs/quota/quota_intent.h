/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Intents: rows that name the files whose charges a crash would leave wrong. quota_intent.c explains them. */
#pragma once

#include "dfs/quota/quota_ledger.h"

#define DFS_INTENT_RENEW_NS (600 * NSEC_PER_SEC) /* a client that goes on writing a file stores its intent again after this time */

/** These values are stored. */
enum dfs_intent_kind {
	DFS_INTENT_NAME = 1,  /**< the file may have got the name at `place' */
	DFS_INTENT_OWNER = 2, /**< its entry, which is at `place', may have other owners */
	DFS_INTENT_SIZE = 3,  /**< its size may differ from its charge */
};

struct dfs_intent {
	enum dfs_intent_kind kind;
	daos_obj_id_t        oid;
	daos_size_t          chunk_size;
	struct dfs_place     place;
};

int dfs_intent_put(dfs_t *dfs, daos_handle_t th, uint64_t id, const struct dfs_intent *intent) MUST_CHECK;
/** Makes the charge of the file agree with the file. This is harmless at any time: quota_charge.c. */
int dfs_charge_repair(dfs_t *dfs, const struct dfs_intent *intent) MUST_CHECK;

/** Completes the accounting of other clients, which may have crashed. The caller holds no lock of the ledger. */
int dfs_quota_recover(dfs_t *dfs) MUST_CHECK;
/** The same, unless this mount has done so in the last @period_ns. True: it has done so now. */
bool dfs_quota_recover_if_due(dfs_t *dfs, uint64_t period_ns);
