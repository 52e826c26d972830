/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Naming a past state of a container, and returning single files, trees, keys and objects to it. Not in public DAOS.
 * A past state is a snapshot or a moment of the history (<daos_history.h>). All functions wait.
 */
#ifndef __DAOS_UNDO_H__
#define __DAOS_UNDO_H__

#include <daos.h>
#include <daos_fs.h>

#if defined(__cplusplus)
extern "C" {
#endif

enum daos_moment_kind {
	DAOS_MOMENT_SNAPSHOT,
	DAOS_MOMENT_EXACT,   /**< The history has the second that was asked for. */
	DAOS_MOMENT_THINNED, /**< The history no longer has that second, and this is the latest moment before it. */
};

/** A past state. */
struct daos_moment {
	daos_epoch_t dm_epoch;
	uint64_t     dm_time; /**< In seconds since 1970. */
	uint32_t     dm_kind; /**< enum daos_moment_kind */
	uint32_t     dm_padding;
	char         dm_name[DAOS_SNAPSHOT_MAX_LEN]; /**< Names the same state at any later time, and in any time zone. */
	char         dm_message[512];                /**< Explains an error or DAOS_MOMENT_THINNED to a person. */
};

/**
 * Finds the state that a person has named. @text is the name of a snapshot, or its epoch with "0x". If there is no such snapshot,
 * @text is a time such as "14:02", "2026-12-29T14:02:30Z", "yesterday 14:02" or "10 minutes ago", which may begin with "@".
 * Errors: NO_HDL | NO_PERM | NONEXIST no such state is kept | INVAL the time is impossible, ambiguous or in the future
 */
int daos_cont_resolve_moment(daos_handle_t coh, const char *text, struct daos_moment *moment);

/**
 * Gives the present state a name, so that a following undo can be undone. If the history keeps every second, the function waits for
 * the next second to begin. Otherwise it takes a snapshot "before-undo-...", which stays until it is destroyed.
 * Errors: as daos_cont_create_snap()
 */
int daos_cont_mark_moment(daos_handle_t coh, struct daos_moment *moment);

enum daos_undo_flags {
	DAOS_UNDO_DRY_RUN = 1 << 0,    /**< Report the changes, and make none. */
	DAOS_UNDO_KEEP_NEW = 1 << 1,   /**< Keep the names and dkeys that were created later. */
	DAOS_UNDO_MAY_REMOVE = 1 << 2, /**< If the path, object or dkey itself did not exist, remove it instead of failing. */
	DAOS_UNDO_NO_MARK = 1 << 3,    /**< Do not call daos_cont_mark_moment(). */
	DAOS_UNDO_FORCE = 1 << 4,      /**< Begin even if the copies do not seem to fit into the pool. */
};

enum daos_undo_action {
	DAOS_UNDO_RECREATED,
	DAOS_UNDO_REPLACED,
	DAOS_UNDO_ATTRIBUTES, /**< Only the mode, owner, times or extended attributes were restored. */
	DAOS_UNDO_REMOVED,
	DAOS_UNDO_FAILED, /**< One file could not be restored. The undo continues with the others, and fails at its end. */
	DAOS_UNDO_ACTION_NR,
};

/** @param name  a path or a dkey, borrowed. @param error  the errno of DAOS_UNDO_FAILED */
typedef void (*daos_undo_cb_t)(enum daos_undo_action action, const void *name, size_t name_len, int error, void *arg);

/*
 * An undo first compares its copies with the free space of the pool, and fails without a change if they do not fit. So does a dry
 * run. While an undo writes, a moment is the snapshot "pinned-...". That snapshot stays after a failure, or if the history has
 * lost the moment meanwhile.
 */

/** Zero it, and set at least du_epoch. Several calls can share one, and then add up their results. */
struct daos_undo {
	daos_epoch_t        du_epoch;  /**< The past state. */
	uint64_t            du_flags;  /**< enum daos_undo_flags */
	daos_undo_cb_t      du_report; /**< NULL, or is called after each change. */
	void               *du_arg;
	const volatile int *du_stop; /**< NULL, or a flag with which a signal handler cancels the undo. */

	uint64_t du_counts[DAOS_UNDO_ACTION_NR]; /**< Results, which are also valid after an error. */
	uint64_t du_bytes;                       /**< The data that was copied. */
	/**
	 * The state before the first change. Its epoch is 0 if there was none. If it cannot be marked, the undo is canceled.
	 * Its message explains that, and also why an undo that does not fit has not begun.
	 */
	struct daos_moment du_before;
};

/**
 * Returns a file or a tree to a past state, while other clients keep using the file system. Each file is replaced atomically, and
 * unchanged files stay as they are. After an error, the same call continues the work.
 * @param path  from the root of the container, without symbolic links, "." and "..". Missing parents are restored.
 * Returns 0 or an errno: ENODATA @path did not exist | ESTALE the state is not kept | EROFS | ECANCELED | ENOSPC | EDQUOT | ...
 */
int dfs_undo(dfs_t *dfs, const char *path, struct daos_undo *undo);

/**
 * Returns an object of any type, such as a key-value store or an array, to a past state. Each dkey changes atomically, unless its
 * differences exceed the limits of a transaction, or an array's record size has changed. After an error, the same call continues
 * the work. Use dfs_undo() for files.
 * @param dkey  NULL for the whole object. A key of <daos_kv.h> is a dkey, without its NUL.
 * Errors: NONEXIST the object or the dkey had no values | EP_OLD the state is not kept | INVAL | NO_PERM | CANCELED | NOSPACE
 */
int daos_obj_undo(daos_handle_t coh, daos_obj_id_t oid, daos_key_t *dkey, struct daos_undo *undo);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_UNDO_H__ */
