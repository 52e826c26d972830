/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <daos_history.h> */
#include "client/client_internal.h"
#include "container/cont_client_history.h"

int
daos_cont_query_history(daos_handle_t coh, struct daos_history_info *info)
{
	struct dc_cont_history_args args = {.coh = coh, .ret_info = info};

	return info == NULL ? -DER_INVAL : client_run(dc_cont_query_history, &args, sizeof(args), NULL);
}

int
daos_cont_find_moment(daos_handle_t coh, uint64_t time, daos_epoch_t *epoch, uint64_t *kept_time)
{
	struct dc_cont_history_args args = {.coh = coh, .time = time};

	args.ret_epoch = epoch;
	args.ret_time = kept_time;
	return epoch == NULL ? -DER_INVAL : client_run(dc_cont_find_moment, &args, sizeof(args), NULL);
}
