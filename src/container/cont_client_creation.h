/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The tasks of <daos_creation.h>. Errors: UNREG the service runs an earlier release */
#pragma once

#include "container/cont_client.h"

struct dc_cont_create_end_args {
	daos_handle_t poh;
	uuid_t        cont;
	bool          abandons;
};

/** Its arguments are a daos_cont_create_t. */
int dc_cont_create_begin(tse_task_t *task);
int dc_cont_create_end(tse_task_t *task);
