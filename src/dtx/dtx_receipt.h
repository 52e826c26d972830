/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How the requests of the object module reveal that a target has gone back in time: dtx_receipt.c. */
#pragma once

#include "dtx/dtx_server.h"

/** Each is 0 if there is none. */
struct dtx_receipts {
	uint64_t given; /**< the sender's last receipt for the receiver */
	uint64_t held;  /**< the highest that the sender has from the receiver */
};

/** For a write that a leader forwards, or with @is_stored for the reply of a member that has stored it durably. */
struct dtx_receipts dtx_write_receipts(struct ds_pool_child *child, const struct dtx_member *to, bool is_stored);
/** Takes the receipts of such a message. Errors: AGAIN this target has gone back in time */
int dtx_write_check(struct ds_pool_child *child, const struct dtx_member *from, struct dtx_receipts theirs) MUST_CHECK;
/** Before a read that was sent at @sent. Ends the target's read leases if its own clock has missed some time. */
void dtx_rewind_watch_clock(struct ds_pool_child *child, daos_epoch_t sent);
