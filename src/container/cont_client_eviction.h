/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * How a client learns that its container handle was evicted, and why. A *refusal* is an object request that has failed with
 * -DER_NO_HDL. It is only a hint, and the pool service has the answer.
 */
#pragma once

#include <daos_task.h>
#include "base/util.h"

/** With DAOS_COO_EVICT_ALL: the evicted mounts may open the container again. Earlier releases refuse it with -DER_INVAL. */
#define CONT_OPEN_FOR_ROLLBACK (1u << 24)

struct client;
struct dc_cont;

struct dc_refusal_watch {
	/** Runs on any thread, before the refused call returns. It must not wait. */
	void (*on_refusal)(struct dc_refusal_watch *watch);
};

/** Call this before the handle is used. The watch also covers handles from dc_cont_at_snap(), and must outlive them all. */
void dc_cont_watch_refusals(struct client *cl, daos_handle_t coh, struct dc_refusal_watch *watch);
/** The object client calls this for each refusal. */
void dc_cont_note_refusal(struct dc_cont *cont);
/** Returns false for a handle that is not valid. */
bool dc_cont_was_refused(struct client *cl, daos_handle_t coh);
/** Returns the epoch of the last rollback before the handle was opened, or 0. */
daos_epoch_t dc_cont_last_rollback(struct client *cl, daos_handle_t coh);

/** dc_cont_open() for the successor of an evicted handle. The UUID of the new handle begins with @first_half, unless that is 0. */
int dc_cont_open_as(tse_task_t *task, uint64_t first_half);

struct dc_cont_eviction_args {
	daos_handle_t coh;
	bool         *ret_is_rolled_back; /**< False means that the handle is still open. */
};

/**
 * Asks whether the handle was evicted for a rollback, which may have failed. This opens no handle, so it is in nobody's way.
 * Errors: NO_HDL it was evicted without a rollback | BUSY it was evicted, and an exclusive handle is still open | NONEXIST | UNREG
 */
int dc_cont_query_eviction(tse_task_t *task);
