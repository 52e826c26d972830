/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Locks between clients. A client that takes locks is a holder: it has a row that says until when it lives, and renews that. A file
 * has a row with the locks of all holders. Who owns them within a holder is that client's affair.
 *
 * Invariants, checked by dfs_lockset_check_invariants():
 *   1. No two locks in a row conflict. A holder's own locks never conflict, and the row is read and written in one transaction.
 *   2. A lock is valid while its holder has a row. Other clients remove that row only after it has expired.
 *   3. A holder that has lost its row never gets it back, because a renewal requires the row to exist.
 *   4. The times in rows come from the engines. Clients only measure elapsed time, so their clocks need not agree.
 *
 * The check sees only a holder's own locks. test_locks_end_with_their_mount in tests/system/test_posix.py covers expiry.
 */
#pragma once

#include <daos_fs.h>
#include "dfs/dfs_lockset.h"

struct dfs_holder {
	uint64_t id; /**< 0: none */
	uint64_t life_ns;
	uint64_t engine_ns;       /**< the engine's time at the last renewal, */
	uint64_t sent_ns, got_ns; /**< which was between these, of plat_boot_ns(). It lives until sent_ns + life_ns at least */
};

int dfs_holder_begin(dfs_t *dfs, uint64_t life_ns, struct dfs_holder *ret_holder) MUST_CHECK;
/** ENOENT: too late, its locks are lost */
int dfs_holder_renew(dfs_t *dfs, struct dfs_holder *holder) MUST_CHECK;
/** Does holder @id live at @now_ns of the engines' clock? ENOENT */
int dfs_holder_confirm(dfs_t *dfs, uint64_t id, uint64_t now_ns) MUST_CHECK;
/** All its locks end with it. */
int dfs_holder_end(dfs_t *dfs, const struct dfs_holder *holder) MUST_CHECK;

/**
 * Make @own the locks that @holder has on a file, unless another holder is in the way of @want.
 * @param own        NULL: only look
 * @param want       what is new in @own; NULL: nothing is
 * @param ret_other  with EAGAIN: what is in the way
 * Errors: EAGAIN | ENOLCK the file has too many
 */
int dfs_locks_store(dfs_t *dfs, const struct dfs_holder *holder, daos_obj_id_t oid, const struct dfs_lockset *own,
		    const struct dfs_lock *want, struct dfs_lock *ret_other) MUST_CHECK;
/** Takes the data of @obj out of the write-back cache. After the loss of a lock, its refused write would hold up a whole batch. */
int dfs_locks_prepare(dfs_obj_t *obj) MUST_CHECK;
