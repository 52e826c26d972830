/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Naming a past state of a container, and returning single files, trees, keys and objects to it. Not in public DAOS.
 * A past state is a snapshot or a moment of the history (<daos_history.h>). All functions wait.
 */
#ifndef __DAOS_UNDO_H__
#define __DAOS_UNDO_H__

#include <daos.h>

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

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_UNDO_H__ */
