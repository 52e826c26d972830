/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The accounts of quotas, which all mounts share, and what one mount knows of them. dfs_ledger.c has the theory. */
#pragma once

#include "dfs/dfs_internal.h"

#include <daos_fs_quota.h>

#define DFS_ROOT_INO       1
#define DFS_QUOTA_FRESH_NS NSEC_PER_SEC /* so long what was read is believed */
#define DFS_QUOTA_NEST_MAX 1024         /* quotas above a directory: more is a circle */

enum dfs_resource { DFS_BYTES, DFS_FILES, DFS_RESOURCE_NR };

/* ---- what is stored ---- */

enum dfs_ledger_state { DFS_LEDGER_OFF, DFS_LEDGER_COUNTING, DFS_LEDGER_COUNTED };

struct dfs_ledger_head {
	uint64_t round;
	uint64_t state; /**< enum dfs_ledger_state */
};

struct dfs_account_id {
	enum dfs_row_kind kind;
	uint64_t          number;
};

struct dfs_account {
	uint64_t limit[DFS_RESOURCE_NR]; /**< 0: none */
	int64_t  used[DFS_RESOURCE_NR];  /**< below 0 while one mount has told of a removal, and another not of the creation */
	uint64_t above;                  /**< of a directory but the root: the next one above it that has a quota */
};

/** What a file adds to which accounts. */
struct dfs_charge {
	uint64_t round;
	uint64_t dir; /**< the nearest directory with a quota, itself included, else the root; 0: there is no charge */
	uint64_t uid, gid;
	uint64_t bytes;
};

/** A row that is @nr numbers. ENOENT, also if it has another size; the numbers are 0 then. */
int dfs_numbers_get(const struct dfs_row *row, daos_handle_t th, uint64_t *ret_numbers, unsigned nr) MUST_CHECK;
int dfs_numbers_put(const struct dfs_row *row, daos_handle_t th, const uint64_t *numbers, unsigned nr) MUST_CHECK;
/** A row of the super object; it needs no closing. */
struct dfs_row dfs_ledger_row(const dfs_t *dfs, struct dfs_account_id id);
/** None reads as DFS_LEDGER_OFF. */
int dfs_head_get(dfs_t *dfs, daos_handle_t th, struct dfs_ledger_head *ret_head) MUST_CHECK;
int dfs_head_put(dfs_t *dfs, daos_handle_t th, const struct dfs_ledger_head *head) MUST_CHECK;
/** With what is used in @round. ENOENT, and all is 0 */
int dfs_account_get(dfs_t *dfs, daos_handle_t th, struct dfs_account_id id, uint64_t round,
		    struct dfs_account *ret_account) MUST_CHECK;
struct dfs_account_setting {
	struct dfs_account_id id;
	uint64_t              limit[DFS_RESOURCE_NR]; /**< or DFS_QUOTA_KEEP */
	uint64_t              above;                  /**< 0: stays */
};
int dfs_account_set(dfs_t *dfs, const struct dfs_account_setting *setting) MUST_CHECK;
/** The next account of a chain of directories that has @dir as its @depth-th; 0 after the root. */
uint64_t dfs_account_above(uint64_t dir, const struct dfs_account *account, unsigned depth);

/** dfs_tx_run() for rows that many want: it pauses from the second try on. */
int  dfs_ledger_tx(dfs_t *dfs, int (*fn)(daos_handle_t th, void *arg), void *arg) MUST_CHECK;

/* ---- a mount's part ---- */

/** Only one at a time in a mount changes the charge of a file. */
void dfs_ledger_lock(dfs_t *dfs, ino_t ino);
void dfs_ledger_unlock(dfs_t *dfs, ino_t ino);

/**
 * The round that counts; 0: there are no quotas. Sends no request unless there was a sign of some.
 * @param seen  a round that something stored has, or 0
 */
int dfs_ledger_round(dfs_t *dfs, uint64_t seen, uint64_t *ret_round) MUST_CHECK;

/** The tightest limit on a resource. */
struct dfs_room {
	uint64_t limit; /**< 0: there is none */
	int64_t  left;  /**< at least 0; INT64_MAX without a limit */
};
/** Among the directories of @charge, and @with_owners its user and group. */
int dfs_ledger_room(dfs_t *dfs, const struct dfs_charge *charge, bool with_owners,
		    struct dfs_room ret_room[DFS_RESOURCE_NR]) MUST_CHECK;

/** Amounts for several accounts. It begins as zeros and ends with dfs_booking_cancel() or dfs_booking_commit(). */
struct dfs_booking {
	struct dfs_booking_item *items;
	uint32_t                 nr;
	bool                     is_held;
};
/** @param sign  1, or -1 to take the charge back */
int  dfs_booking_add(dfs_t *dfs, struct dfs_booking *booking, const struct dfs_charge *charge, int sign) MUST_CHECK;
/** Keep room for it until it ends. EDQUOT an account that would grow has none */
int  dfs_booking_hold(dfs_t *dfs, struct dfs_booking *booking) MUST_CHECK;
void dfs_booking_cancel(dfs_t *dfs, struct dfs_booking *booking);
/** Charges of @round have changed by that much. @param hold  NULL, or what kept room for it: is cancelled at the same moment */
void dfs_booking_commit(dfs_t *dfs, struct dfs_booking *booking, uint64_t round, struct dfs_booking *hold);
