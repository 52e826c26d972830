/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Tasks about the history of an open container, and its rollback. */
#pragma once

#include <daos_history.h>
#include "container/cont_client.h"
#include "container/cont_pin.h"

struct dc_cont_history_args {
	daos_handle_t             coh;
	uint64_t                  time; /**< These three belong to dc_cont_find_moment(). */
	daos_epoch_t             *ret_epoch;
	uint64_t                 *ret_time;
	struct daos_history_info *ret_info;
	bool                      is_logical; /**< Times are seconds of the logical clock, and not times of day. */
};

int dc_cont_find_moment(tse_task_t *task);
int dc_cont_query_history(tse_task_t *task);
/** Its arguments are a daos_cont_rollback_t. */
int dc_cont_rollback(tse_task_t *task);

struct dc_cont_pin_args {
	daos_handle_t        coh;
	enum cont_pin_action action;
	uint32_t             seconds;
	daos_epoch_t         epoch;
	uint64_t             id;
	const char          *name;
};
int dc_cont_pin(tse_task_t *task);
