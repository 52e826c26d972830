/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The quota accounts, which all mounts share, and one mount's cache of them. quota_ledger.c explains the design. */
#pragma once

#include "dfs/dfs_internal.h"

#include <daos_fs_quota.h>

#define DFS_ROOT_INO       1
#define DFS_QUOTA_FRESH_NS NSEC_PER_SEC /* how long a cached account is trusted */
#define DFS_QUOTA_NEST_MAX 1024         /* nested directory quotas; a longer chain must be a cycle */

enum dfs_resource { DFS_BYTES, DFS_FILES, DFS_RESOURCE_NR };

/* ---- stored records ---- */

enum dfs_ledger_state { DFS_LEDGER_OFF, DFS_LEDGER_COUNTING, DFS_LEDGER_COUNTED };

/** The record that says whether quotas are on, and which round of counting is current. */
struct dfs_ledger_head {
	uint64_t round;
	uint64_t state; /**< enum dfs_ledger_state */
};

struct dfs_account_id {
	enum dfs_row_kind kind;
	uint64_t          number;
};

/** The limits and the usage of one directory, user or group. */
struct dfs_account {
	uint64_t limit[DFS_RESOURCE_NR]; /**< 0: no limit */
	int64_t  used[DFS_RESOURCE_NR];  /**< can be negative if a removal was reported before the creation */
	uint64_t above;                  /**< for a directory below the root: the nearest ancestor with a quota */
};

static inline bool
dfs_account_has_limit(const struct dfs_account *account)
{
	return account->limit[DFS_BYTES] != DFS_QUOTA_NONE || account->limit[DFS_FILES] != DFS_QUOTA_NONE;
}

/** The usage that one file adds to the accounts of its directory, user and group. */
struct dfs_charge {
	uint64_t round;
	uint64_t dir; /**< the nearest directory with a quota (maybe the file itself), or the root; 0: no charge */
	uint64_t uid, gid;
	uint64_t bytes;
};

/** Reads a row of @nr numbers. If the row is missing or has another size, the numbers are 0 and the result is ENOENT. */
int dfs_numbers_get(const struct dfs_row *row, daos_handle_t th, uint64_t *ret_numbers, unsigned nr) MUST_CHECK;
int dfs_numbers_put(const struct dfs_row *row, daos_handle_t th, const uint64_t *numbers, unsigned nr) MUST_CHECK;
/** Returns the row of an account in the super object. The row need not be closed. */
struct dfs_row dfs_ledger_row(const dfs_t *dfs, struct dfs_account_id id);
/** Removes a row of the super object, which need not exist. */
int dfs_ledger_punch(dfs_t *dfs, daos_handle_t th, struct dfs_account_id id) MUST_CHECK;
/** Calls @fn with each key of the super object. */
int dfs_ledger_each_row(dfs_t *dfs, dfs_filler_cb_t fn, void *arg) MUST_CHECK;
/** Reads the head record. A missing record reads as DFS_LEDGER_OFF. */
int dfs_head_get(dfs_t *dfs, daos_handle_t th, struct dfs_ledger_head *ret_head) MUST_CHECK;
int dfs_head_put(dfs_t *dfs, daos_handle_t th, const struct dfs_ledger_head *head) MUST_CHECK;
/** Reads an account; usage from a round other than @round reads as 0. If the result is ENOENT, all fields are 0. */
int dfs_account_get(dfs_t *dfs, daos_handle_t th, struct dfs_account_id id, uint64_t round,
		    struct dfs_account *ret_account) MUST_CHECK;
struct dfs_account_setting {
	struct dfs_account_id id;
	uint64_t              limit[DFS_RESOURCE_NR]; /**< DFS_QUOTA_KEEP: the limit does not change */
	uint64_t              above;                  /**< 0: the link does not change */
	daos_epoch_t          removed_at; /**< not 0: the directory was removed then, and a rollback since cancels this */
};
/** Removes the intent to drop the charge of @ino. As the first change of @th, it cancels @th after a rollback since @decided_at. */
int dfs_ledger_end_doom(dfs_t *dfs, daos_handle_t th, uint64_t ino, daos_epoch_t decided_at) MUST_CHECK;
int dfs_account_change(dfs_t *dfs, daos_handle_t th, const struct dfs_account_setting *setting) MUST_CHECK;
/** The same in a transaction of its own. */
int dfs_account_set(dfs_t *dfs, const struct dfs_account_setting *setting) MUST_CHECK;
/** Returns the next account up the chain, in which @dir is at position @depth. Returns 0 after the root. */
uint64_t dfs_account_above(uint64_t dir, const struct dfs_account *account, unsigned depth);

/** Like dfs_tx_run(), but for contended rows: it backs off before each retry. */
int  dfs_ledger_tx(dfs_t *dfs, int (*fn)(daos_handle_t th, void *arg), void *arg) MUST_CHECK;

/* ---- one mount's cache of the accounts ---- */

/** Serializes changes of one file's charge within a mount. */
void dfs_ledger_lock(dfs_t *dfs, ino_t ino);
void dfs_ledger_unlock(dfs_t *dfs, ino_t ino);

/**
 * Returns the current round, or 0 if there are no quotas. Sends no request unless the mount has seen a sign of quotas.
 * @param seen  a round that the caller found in a stored record, or 0
 */
int dfs_ledger_round(dfs_t *dfs, uint64_t seen, uint64_t *ret_round) MUST_CHECK;

/** Returns an ID for a usage row or an intent. It is never 0. */
uint64_t dfs_ledger_new_id(dfs_t *dfs);
bool dfs_ledger_id_is_own(dfs_t *dfs, uint64_t id);
/** The next report of this mount includes the usage row @id, whoever has stored it. ENOENT */
int dfs_ledger_adopt(dfs_t *dfs, uint64_t id) MUST_CHECK;
/** True at first, and then at most once in @period_ns. */
bool dfs_ledger_recovery_is_due(dfs_t *dfs, uint64_t period_ns);
/** Follows dfs_delta_commit(). After a failure the usage stays unreported. */
void dfs_ledger_report_if_due(dfs_t *dfs);

/** The tightest limit on a resource. */
struct dfs_headroom {
	uint64_t limit; /**< 0: there is no limit */
	int64_t  left;  /**< at least 0; INT64_MAX without a limit */
};
/** Finds the tightest limits among the directories of @charge, and with @with_owners also its user and group. */
int dfs_ledger_headroom(dfs_t *dfs, const struct dfs_charge *charge, bool with_owners,
		    struct dfs_headroom ret_headroom[DFS_RESOURCE_NR]) MUST_CHECK;

/** A change of usage in several accounts. It starts zeroed, and ends with dfs_delta_cancel() or dfs_delta_commit(). */
struct dfs_delta {
	struct dfs_delta_item *items;
	uint32_t               nr;
	bool                   is_reserved;
	uint64_t               row_id;     /**< of its usage row; 0: it has none */
	uint64_t               intents[2]; /**< of a reservation: the IDs of the intents that its end removes, or 0 */
};
/** Adds @charge to @delta. @param sign  1, or -1 to subtract the charge */
int  dfs_delta_add(dfs_t *dfs, struct dfs_delta *delta, const struct dfs_charge *charge, int sign) MUST_CHECK;
/** Reserves quota for @delta until it ends. EDQUOT: an account that would grow has too little left. */
int  dfs_delta_reserve(dfs_t *dfs, struct dfs_delta *delta) MUST_CHECK;
/** Makes @loan a reservation of @charge, without a request. False: a limit is near or unknown, and nothing has changed. */
bool dfs_delta_borrow(dfs_t *dfs, struct dfs_delta *loan, const struct dfs_charge *charge) MUST_CHECK;
/** Transaction @th changes charges by @delta. This adds the usage row. */
int dfs_delta_store(dfs_t *dfs, daos_handle_t th, struct dfs_delta *delta, uint64_t round) MUST_CHECK;
void dfs_delta_cancel(dfs_t *dfs, struct dfs_delta *delta);
/** That transaction has committed. @param reservation  NULL, or a reservation that is released in the same step */
void dfs_delta_commit(dfs_t *dfs, struct dfs_delta *delta, uint64_t round, struct dfs_delta *reservation);
