/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The order of writes that have no leader, because their object has one replica.
 *
 * Such a write gets its epoch when it arrives, but takes effect only when its values have been received and written. A conditional
 * write with a later epoch must not be judged in between. It would miss the earlier write, and then cover it. It keeps its epoch
 * while it waits, so no later write may pass it. For all other objects, the leader keeps this order (dtx_wait_before()).
 */
#pragma once

#include <daos_types.h>
#include "base/list.h"
#include "base/util.h"

struct obj_call;

/** A write that has an epoch, and has not taken effect yet. */
struct obj_pending {
	d_list_t          link;    /**< in obj_tls.pending; `next` is NULL while the write is not listed */
	d_list_t          waiters; /**< later writes */
	const daos_key_t *dkey;    /**< NULL: it may change any dkey of its object */
	bool              has_waited;
};

void obj_order_enter(struct obj_call *call, const daos_key_t *dkey);
/** The write has failed, or takes effect before the caller yields. It need not have entered. */
void obj_order_leave(struct obj_call *call);
/**
 * Waits until the earlier writes that may change @dkey have left. NULL stands for any dkey. A write without conditions waits only
 * for those that have had to wait themselves.
 */
MAY_YIELD void obj_order_wait(struct obj_call *call, const daos_key_t *dkey, bool is_conditional);
