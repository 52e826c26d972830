/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Small helpers: rank lists, anchors, clocks. */
#ifndef __DAOS_API_H__
#define __DAOS_API_H__

#include <daos_types.h>
#include <daos_event.h>

#if defined(__cplusplus)
extern "C" {
#endif

/** Parse "1:2:5" (with @sep ":"), sorted and without duplicates. NULL: malformed, or no memory. */
d_rank_list_t *
daos_rank_list_parse(const char *str, const char *sep);

/** @opts is unused. */
static inline int
daos_anchor_init(daos_anchor_t *anchor, __attribute__((unused)) unsigned int opts)
{
	memset(anchor, 0, sizeof(*anchor));
	return 0;
}

static inline void
daos_anchor_fini(__attribute__((unused)) daos_anchor_t *anchor)
{
}

/** Whether everything was listed. */
static inline bool
daos_anchor_is_eof(daos_anchor_t *anchor)
{
	return anchor->da_type == DAOS_ANCHOR_TYPE_EOF;
}

enum {
	DAOS_TF_RDONLY = (1 << 0),    /**< it only reads */
	DAOS_TF_ZERO_COPY = (1 << 1), /**< values stay unchanged until the commit; they are copied all the same */
	/**
	 * Not in public DAOS. Only the commit judges the DAOS_COND_* flags of updates and punches, which saves a request for each.
	 * If one does not hold, the commit returns -DER_EXIST or -DER_NONEXIST and stores nothing.
	 */
	DAOS_TF_COND_AT_COMMIT = (1 << 16),
};

/**
 * A transaction: calls with objects, arrays and KVs that are given @th are one change, or none. Changes stay on the client until
 * daos_tx_commit(). Reads see the container as it was at the transaction's first one, and what the transaction wrote itself.
 * An update or punch whose DAOS_COND_* flag does not hold returns -DER_EXIST or -DER_NONEXIST, and the transaction goes on.
 * A call that returns -DER_TX_RESTART met a later change: call daos_tx_restart(), and do all of it again.
 */
int
daos_tx_open(daos_handle_t coh, daos_handle_t *th, uint64_t flags, daos_event_t *ev);

/**
 * Carry out all changes, at one moment. Without changes it checks the reads alone. While it is under way, reads, changes, abort
 * and restart return -DER_NO_PERM.
 * Errors: TX_RESTART something that was read has changed | ALREADY it is committed | INPROGRESS its commit is under way |
 * NO_PERM it was aborted, or its commit has failed | those of the changes: then none was made, and the transaction is aborted
 */
int
daos_tx_commit(daos_handle_t th, daos_event_t *ev);

/** Forget all changes. The handle has to be closed. Errors: ALREADY it is aborted | NO_PERM it is committed */
int
daos_tx_abort(daos_handle_t th, daos_event_t *ev);

/** Forget all changes, and begin again with the same handle. NO_PERM: it is committed or aborted. */
int
daos_tx_restart(daos_handle_t th, daos_event_t *ev);

/**
 * A handle for reading a container as it was at @epoch: objects, arrays and KVs take it in place of DAOS_TX_NONE. Changes with it
 * are refused (-DER_NO_PERM). Only a snapshot keeps an epoch readable. At another epoch, such as that of a commit, reads fail once
 * aggregation has reclaimed the old values.
 */
int
daos_tx_open_snap(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *th, daos_event_t *ev);

/** Reads under way with it go on. BUSY: its commit is under way. */
int
daos_tx_close(daos_handle_t th, daos_event_t *ev);

/** The epoch at which the changes were committed, or else the one that reads see. UNINIT: there was neither a read nor a commit. */
int
daos_tx_hdl2epoch(daos_handle_t th, daos_epoch_t *epoch);

/** Wall-clock time of a hybrid logical clock value, such as an epoch. */
int
daos_hlc2timespec(uint64_t hlc, struct timespec *ts);

/** The same in seconds. */
int
daos_hlc2timestamp(uint64_t hlc, time_t *ts);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_API_H__ */
