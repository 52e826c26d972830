/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The outbox of a file system: messages that a transaction stores together with its change, and that stay until their sender
 * removes them. The S3 gateway keeps its events there. A message has a number, and no name, so mounts, quotas and undo do not see
 * it. Functions return 0 or an errno.
 */
#pragma once

#include "dfs/names/dfs_txn.h"

/** If @number is in use, the transaction runs again. */
int dfs_outbox_add(dfs_t *dfs, struct dfs_txn *txn, uint64_t number, const void *message, size_t bytes) MUST_CHECK;
/** The numbers of all messages, in ascending order; free(). After an error, they are those of the parts that could be read. */
int dfs_outbox_list(dfs_t *dfs, uint64_t **ret_numbers, size_t *ret_nr) MUST_CHECK;
/** @param bytes  [in] the room in @buf [out] the size of the message. ENOENT | ERANGE */
int dfs_outbox_read(dfs_t *dfs, uint64_t number, void *buf, size_t *bytes) MUST_CHECK;
/** A missing message is no error. After an error, any of them may still be there. */
int dfs_outbox_remove(dfs_t *dfs, const uint64_t *numbers, size_t nr) MUST_CHECK;
