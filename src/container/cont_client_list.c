/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists of a pool's containers on the client: all, or those a filter matches. */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_client_int.h"
#include "dc/dc_call.h"

static int
id_take(const struct pool_attr *c, struct daos_pool_cont_info *id)
{
	if (c->value.iov_len != sizeof(uuid_t))
		return -DER_PROTO;
	memcpy(id->pci_uuid, c->value.iov_buf, sizeof(uuid_t));
	snprintf(id->pci_label, sizeof(id->pci_label), "%s", c->name);
	return 0;
}

/** How many of @nr containers go into a buffer for @room. As in public DAOS, a buffer that is too small stays untouched. */
static uint32_t
nr_to_fill(daos_size_t room, uint32_t nr)
{
	return nr <= room ? nr : 0;
}

/* ---- all ---- */

static int
list_take(const daos_pool_list_cont_t *args, const struct cont_list_out *out)
{
	daos_size_t room = args->cont_buf == NULL ? 0 : *args->ncont;
	int         rc = 0;

	for (uint32_t i = 0; i < nr_to_fill(room, out->conts.nr) && rc == 0; i++)
		rc = id_take(&out->conts.v[i], &args->cont_buf[i]);
	*args->ncont = out->conts.nr;
	return rc == 0 && room > 0 && out->conts.nr > room ? -DER_TRUNC : rc;
}

static int
list_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	if (rc == 0)
		rc = list_take(dc_task_get_args(task), rpc->cr_output);
	dc_pool_put(arg);
	return rc;
}

int
dc_pool_list_cont(tse_task_t *task)
{
	const daos_pool_list_cont_t *args = dc_task_get_args(task);
	struct cont_list_in          in = {0};
	struct dc_pool              *pool;

	if (args->ncont == NULL)
		return cont_task_fail(task, -DER_INVAL);
	pool = dc_hdl2pool(dc_task2client(task), args->poh);
	if (pool == NULL)
		return cont_task_fail(task, -DER_NO_HDL);
	return dc_pool_svc_call(task, pool, CONT_OPC(CONT_LIST), &in, sizeof(in), list_done, pool);
}

/* ---- those of a filter ---- */

struct filter {
	struct dc_pool *pool;
	uint64_t        parts[3 * DAOS_POOL_CONT_FILTER_MAX_NPARTS];
	uint32_t        nr;
	bool            any;
};

static int
filter_take(const daos_pool_filter_cont_t *args, const struct cont_filter_out *out)
{
	daos_size_t room = args->cont_buf == NULL ? 0 : *args->ncont;
	int         rc = out->infos.nr == out->conts.nr ? 0 : -DER_PROTO;

	for (uint32_t i = 0; i < nr_to_fill(room, out->conts.nr) && rc == 0; i++) {
		memset(&args->cont_buf[i], 0, sizeof(args->cont_buf[i]));
		args->cont_buf[i].pci_cinfo = out->infos.v[i];
		rc = id_take(&out->conts.v[i], &args->cont_buf[i].pci_id);
	}
	*args->ncont = out->conts.nr;
	return rc == 0 && room > 0 && out->conts.nr > room ? -DER_TRUNC : rc;
}

static int
filter_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	struct filter *filter = arg;

	if (rc == 0)
		rc = filter_take(dc_task_get_args(task), rpc->cr_output);
	dc_pool_put(filter->pool);
	free(filter);
	return rc;
}

/** NULL matches all. The service checks functions and keys. */
static int
filter_make(const daos_pool_cont_filter_t *given, struct filter *filter)
{
	if (given == NULL)
		return 0;
	if (given->pcf_nparts > DAOS_POOL_CONT_FILTER_MAX_NPARTS || (given->pcf_nparts > 0 && given->pcf_parts == NULL) ||
	    given->pcf_combine_func > PCF_COMBINE_LOGICAL_OR)
		return -DER_INVAL;
	filter->any = given->pcf_combine_func == PCF_COMBINE_LOGICAL_OR;
	for (uint32_t i = 0; i < given->pcf_nparts; i++) {
		filter->parts[filter->nr++] = given->pcf_parts[i]->pcfp_func;
		filter->parts[filter->nr++] = given->pcf_parts[i]->pcfp_key;
		filter->parts[filter->nr++] = given->pcf_parts[i]->pcfp_val64;
	}
	return 0;
}

int
dc_pool_filter_cont(tse_task_t *task)
{
	const daos_pool_filter_cont_t *args = dc_task_get_args(task);
	struct filter                 *filter = calloc(1, sizeof(*filter));
	struct cont_filter_in          in = {0};
	int                            rc = filter == NULL ? -DER_NOMEM : args->ncont == NULL ? -DER_INVAL
											      : 0;

	if (rc == 0)
		rc = filter_make(args->filt, filter);
	if (rc == 0) {
		filter->pool = dc_hdl2pool(dc_task2client(task), args->poh);
		rc = filter->pool == NULL ? -DER_NO_HDL : 0;
	}
	if (rc != 0) {
		free(filter);
		return cont_task_fail(task, rc);
	}
	in.any = filter->any;
	in.parts = (struct crt_u64_array){.nr = filter->nr, .v = filter->parts};
	return dc_pool_svc_call(task, filter->pool, CONT_OPC(CONT_FILTER), &in, sizeof(in), filter_done, filter);
}
