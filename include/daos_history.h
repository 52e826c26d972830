/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The history of a container: past states that the engines keep without a snapshot. Not in public DAOS.
 *
 * The properties DAOS_PROP_CO_HISTORY* say which states are kept. Each of them is a *moment*. The epoch of a moment works wherever
 * that of a snapshot does: in daos_tx_open_snap(), daos_cont_list_changes() and daos_cont_rollback(). Once a moment has left the
 * history, a read at its epoch fails with -DER_EP_OLD.
 *
 * Times are seconds since 1970 in UTC. The functions wait, and return 0 or -DER_*.
 */
#ifndef __DAOS_HISTORY_H__
#define __DAOS_HISTORY_H__

#include <time.h>
#include <daos.h>

#if defined(__cplusplus)
extern "C" {
#endif

/** All times are 0 for a container without a history. */
struct daos_history_info {
	uint64_t hi_oldest;       /**< No earlier moment is kept. */
	uint64_t hi_hours_from;   /**< From this time on, every full hour is kept. 0: hours are not kept. */
	uint64_t hi_seconds_from; /**< From this time on, every second is kept. 0: seconds are not kept. */
	uint64_t hi_now;          /**< The newest moment, by the clock of the engines. */
	uint64_t hi_bytes;        /**< What only the history keeps, in all replicas. UINT64_MAX: not counted yet. */
};

/** Makes the engines walk the container, and waits for up to 5 seconds.
 * Errors: NO_HDL | INVAL | NOTSUPPORTED an engine runs an earlier release */
int daos_cont_query_history(daos_handle_t coh, struct daos_history_info *info);

/**
 * Finds the latest moment at or before @time. The moment has all writes that were acknowledged before its second began.
 * @param kept_time  NULL, or gets the time of that moment
 * Errors: NO_HDL | NONEXIST the history is off, or begins later | INVAL @time is in the future | NOTSUPPORTED |
 * HLC_SYNC a wrong clock has made @time ambiguous
 */
int daos_cont_find_moment(daos_handle_t coh, uint64_t time, daos_epoch_t *epoch, uint64_t *kept_time);

/**
 * Returns the time of day of an epoch. Unlike daos_hlc2timespec(), it is right after a wrong clock has moved the epochs ahead. It
 * may then wait a few seconds for the pool's service. With a handle that is not open, both give the same.
 */
struct timespec daos_cont_epoch_time(daos_handle_t coh, daos_epoch_t epoch);

/**
 * Turns the moment @epoch into a snapshot, which stays until it is destroyed. The snapshot has the same epoch.
 * @param name  NULL, or as in daos_cont_create_snap()
 * Errors: NONEXIST the moment is not kept | ALREADY it is a user's snapshot | NOTSUPPORTED | those of daos_cont_create_snap()
 */
int daos_cont_snapshot_moment(daos_handle_t coh, daos_epoch_t epoch, const char *name);

/**
 * Keeps the moment @epoch readable until daos_cont_unpin_moment(), or until the handle is closed. If the history gives way in a
 * full pool meanwhile, the moment becomes a snapshot "pinned-...", which stays until it is destroyed. dfs_mount_snap() and the
 * functions of <daos_undo.h> pin their moment themselves. The user needs the permission to write, but the handle may be
 * read-only.
 * @param pin  gets the number of the pin. It is 0 after an error, and may be 0 for a snapshot, which needs no pin.
 * Errors: NO_HDL | NO_PERM | NONEXIST the moment is not kept | OVERFLOW the container has 256 pins | NOSPACE | NOTSUPPORTED
 */
int daos_cont_pin_moment(daos_handle_t coh, daos_epoch_t epoch, uint64_t *pin);
/** Does nothing if @pin is 0. */
int daos_cont_unpin_moment(daos_handle_t coh, uint64_t pin);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_HISTORY_H__ */
