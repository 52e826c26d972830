/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A target reports to the pool service that it is about to work without a member of its group (pool_svc_record.c). */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "pool/pool_internal.h"

#define CALL_TIMEOUT_S 5
#define READ_TIMEOUT_S 1 /**< A reader can turn to the absent members instead (dtx/dtx_witness.c). */

/** A report follows a failure, so a replica of the service may be on the silent rank. Such replicas are asked last. */
static void
serving_first(struct ds_pool *pool, d_rank_list_t *ranks)
{
	struct pool_map *map = ds_pool_map_get(pool);

	for (uint32_t i = 0, serving_nr = 0; map != NULL && i < ranks->rl_nr; i++) {
		d_rank_t rank = ranks->rl_ranks[i];

		if (pool_rank_counts(map, rank)) {
			ranks->rl_ranks[i] = ranks->rl_ranks[serving_nr];
			ranks->rl_ranks[serving_nr++] = rank;
		}
	}
	pool_map_decref(map);
}

MAY_YIELD int
ds_pool_witness(struct ds_pool *pool, uint32_t version, enum pool_use use, uint64_t epoch, uint32_t *ret_wrote)
{
	struct pool_witness_in in = {.version = version, .use = use, .epoch = epoch};
	d_rank_list_t         *ranks = NULL;
	crt_rpc_t             *rpc;
	int                    rc = ds_pool_svc_ranks(pool, &ranks);

	uuid_copy(in.pool.b, pool->sp_uuid);
	if (rc == 0) {
		serving_first(pool, ranks);
		rc = ds_pool_svc_call(ranks, POOL_OPC(POOL_WITNESS), &in, sizeof(in),
				      use == POOL_USE_READ ? READ_TIMEOUT_S : CALL_TIMEOUT_S, &rpc);
	}
	d_rank_list_free(ranks);
	*ret_wrote = rc == 0 ? ((struct pool_witness_out *)rpc->cr_output)->wrote : 0;
	if (rc == 0)
		crt_req_decref(rpc);
	if (rc == -DER_MISMATCH) {
		ds_pool_behind(pool);
		return -DER_STALE;
	}
	/* While a replica runs a release that does not know the request, the service does not rely on reports. */
	return rc == 0 || rc == -DER_UNREG ? 0 : -DER_AGAIN;
}
