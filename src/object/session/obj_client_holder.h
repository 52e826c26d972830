/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A process can inherit the leases of a dead one. The targets know a holder only by a number: obj_call_holder(). */
#pragma once

#include <daos_task.h>

struct client;

/** @coh must be open. */
uint64_t dc_lease_holder(struct client *cl, daos_handle_t coh);

struct dc_holder_open_args {
	daos_cont_open_t open;
	uint64_t         holder;
};
/** Opens a container with a new handle that has this holder. Close the old handle first. A client can do so once for a holder. */
int dc_holder_open_task(tse_task_t *task);
