/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <daos_history.h> */
#include "client/client_internal.h"

#include "client/client_history.h"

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

int
client_pin_request(struct dc_cont_pin_args args)
{
	return client_run(dc_cont_pin, &args, sizeof(args), NULL);
}

int
client_pin(daos_handle_t coh, enum cont_pin_action action, daos_epoch_t epoch, uint64_t *ret_pin)
{
	struct dc_cont_pin_args args = {.coh = coh, .action = action, .epoch = epoch};
	int                     rc;

	*ret_pin = 0;
	if (!cont_epoch_is_second(epoch))
		return 0;
	args.id = plat_random() | 1;
	rc = client_pin_request(args);
	if (rc == 0)
		*ret_pin = args.id;
	return rc;
}

int
daos_cont_pin_moment(daos_handle_t coh, daos_epoch_t epoch, uint64_t *pin)
{
	return pin == NULL ? -DER_INVAL : client_pin(coh, CONT_PIN_READ, epoch, pin);
}

int
daos_cont_unpin_moment(daos_handle_t coh, uint64_t pin)
{
	return pin == 0 ? 0 : client_pin_request((struct dc_cont_pin_args){.coh = coh, .action = CONT_PIN_RELEASE, .id = pin});
}

int
daos_cont_snapshot_moment(daos_handle_t coh, daos_epoch_t epoch, const char *name)
{
	return client_pin_request((struct dc_cont_pin_args){.coh = coh, .action = CONT_PIN_SNAPSHOT, .epoch = epoch, .name = name});
}
