/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Requests to an engine that holds targets of a pool. Other engines alone may send them. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "placement/pl_class.h"
#include "pool/pool_internal.h"
#include "pool/pool_scrub.h"

static bool
from_client(const crt_rpc_t *rpc)
{
	return rpc->cr_ep.ep_rank == CRT_NO_RANK;
}

MAY_YIELD void
pool_tgt_create_handler(crt_rpc_t *rpc)
{
	struct pool_tgt_create_in  *in = rpc->cr_input;
	struct pool_tgt_create_out *out = rpc->cr_output;
	struct vos_pool_size        size;
	int                         rc = from_client(rpc) ? -DER_NO_PERM : 0;

	if (rc == 0 && (in->tgt_nr == 0 || in->meta_bytes / in->tgt_nr == 0))
		rc = -DER_INVAL;
	if (rc == 0)
		rc = pool_memory_check(dss_engine(), in->meta_bytes);
	if (rc == 0) {
		size = (struct vos_pool_size){.meta_bytes = in->meta_bytes / in->tgt_nr,
					      .data_bytes = in->data_bytes / in->tgt_nr,
					      .csums = true};
		rc = pool_tgts_create(dss_engine(), in->pool.b, in->tgt_nr, &size, crt_req_hlc(rpc));
	}
	if (rc != 0)
		D_ERROR("pool " DF_UUID
			": %u targets with %lu bytes for metadata and %lu for data cannot be created on this rank: " DF_RC,
			DP_UUID(in->pool.b), in->tgt_nr, (unsigned long)in->meta_bytes, (unsigned long)in->data_bytes, DP_RC(rc));
	out->rc = rc;
	crt_reply_send(rpc);
}

/** Errors: NVME_IO a faulty or absent disk may keep a part of the pool, and all the rest is destroyed */
MAY_YIELD static int
destroy_here(const uuid_t uuid, uint64_t sent)
{
	int rc = pool_tgts_destroy(dss_engine(), uuid, sent), svc_rc;

	if (rc != 0 && rc != -DER_NONEXIST && rc != -DER_NVME_IO)
		return rc;
	/* The service may have made a replica here after it was asked to end; where no targets are, it makes none. */
	svc_rc = rsvc_stop(dss_engine(), RSVC_CLASS_POOL, uuid, true);
	if (svc_rc != 0 && svc_rc != -DER_NONEXIST)
		return svc_rc;
	return rc == -DER_NVME_IO || dss_absent_dev_nr(dss_engine()) > 0 ? -DER_NVME_IO : 0;
}

MAY_YIELD void
pool_tgt_destroy_handler(crt_rpc_t *rpc)
{
	struct pool_tgt_destroy_in  *in = rpc->cr_input;
	struct pool_tgt_destroy_out *out = rpc->cr_output;

	out->rc = from_client(rpc) ? -DER_NO_PERM : destroy_here(in->pool.b, crt_req_hlc(rpc));
	if (out->rc != 0 && out->rc != -DER_NVME_IO)
		D_ERROR("pool " DF_UUID ": its targets here cannot be destroyed: " DF_RC, DP_UUID(in->pool.b), DP_RC(out->rc));
	crt_reply_send(rpc);
}

struct widest {
	const unsigned char *pool, *cont;
	_Atomic uint32_t     cid;
};

MAY_YIELD static int
widest_on(void *arg, uint32_t tgt)
{
	struct widest        *widest = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(widest->pool);
	uint32_t              cid, known = widest->cid;

	if (child == NULL)
		return 0;
	cid = child->spc_dtx == NULL ? 0 : ds_pool_dtx_ops(dss_engine())->child_widest(child, widest->cont);
	ds_pool_child_put(child);
	while (pl_class_is_wider(cid, known) && !atomic_compare_exchange_weak(&widest->cid, &known, cid))
		;
	return 0;
}

struct verify {
	struct ds_pool  *pool;
	const crt_rpc_t *rpc;
	_Atomic uint32_t worst; /**< enum pool_verified */
};

MAY_YIELD static int
verify_on(void *arg, uint32_t tgt)
{
	struct verify                  *verify = arg;
	const struct pool_tgt_query_in *in = verify->rpc->cr_input;
	struct ds_pool_child           *child;
	uint32_t                        result = POOL_VERIFIED_DAMAGED, worst = verify->worst;

	if (tgt >= verify->pool->sp_tgt_nr || (verify->pool->sp_tgt_status[tgt] & PO_ST_SERVES) == 0)
		return 0;
	child = ds_pool_child_lookup(verify->pool->sp_uuid);
	if (child != NULL) {
		if (in->supplier1 != 0 &&
		    pool_suppliers_add(child, (struct pool_supplier){verify->rpc->cr_ep.ep_rank, in->supplier1 - 1}))
			pool_scrub_retry(child);
		result = pool_scrub_verify(child, in->verify_since);
		ds_pool_child_put(child);
	}
	while (result > worst && !atomic_compare_exchange_weak(&verify->worst, &worst, result))
		;
	return 0;
}

MAY_YIELD static int
tgts_verify(const uuid_t uuid, const crt_rpc_t *rpc, uint32_t *ret_verified)
{
	struct verify verify = {.pool = ds_pool_lookup(dss_engine(), uuid), .rpc = rpc, .worst = POOL_VERIFIED_INTACT};
	int           rc;

	if (verify.pool == NULL)
		return -DER_NONEXIST;
	rc = dss_tgt_collective(dss_engine(), verify_on, &verify);
	ds_pool_put(verify.pool);
	*ret_verified = verify.worst;
	return rc;
}

MAY_YIELD void
pool_tgt_query_handler(crt_rpc_t *rpc)
{
	struct pool_tgt_query_in  *in = rpc->cr_input;
	struct pool_tgt_query_out *out = rpc->cr_output;
	uint64_t                  *v = NULL;
	uint64_t                   scrub[POOL_SCRUB_COUNT_NR] = {0};
	struct widest              widest = {.pool = in->pool.b, .cont = in->widest_in.b};

	out->rc = from_client(rpc) ? -DER_NO_PERM : pool_tgts_space(dss_engine(), in->pool.b, &v, &out->space.nr, scrub);
	if (out->rc == -DER_NONEXIST && !pool_module_of(dss_engine())->set_up)
		out->rc = -DER_AGAIN; /* what is stored here is not started yet */
	if (out->rc == -DER_NONEXIST)
		out->rc = pool_unknown_rc(dss_engine());
	if (out->rc == 0 && in->asks_widest)
		out->rc = dss_tgt_collective(dss_engine(), widest_on, &widest);
	if (out->rc == 0 && in->verify_since != 0)
		out->rc = tgts_verify(in->pool.b, rpc, &out->verified);
	out->widest = widest.cid;
	out->space.v = v;
	out->scrub.v = scrub;
	out->scrub.nr = POOL_SCRUB_COUNT_NR;
	crt_reply_send(rpc);
	memset(&out->scrub, 0, sizeof(out->scrub));
	out->space.nr = 0;
	out->space.v = NULL;
	free(v);
}

MAY_YIELD static int
tgt_update(const struct pool_tgt_update_in *in)
{
	struct ds_pool *pool = ds_pool_lookup(dss_engine(), in->pool.b);
	daos_prop_t    *prop = NULL;
	int             rc;

	if (pool == NULL)
		return -DER_NONEXIST;
	rc = ds_pool_learn(pool, &in->map, &in->losses, in->svc_ranks);
	if (rc == 0)
		pool_replica_told(pool, in->svc_ranks);
	if (rc == 0)
		rc = prop_list_decode(in->props.iov_buf, in->props.iov_len, &prop);
	if (rc == 0 && prop != NULL)
		pool_apply_props(pool, prop);
	daos_prop_free(prop);
	ds_pool_put(pool);
	return rc;
}

MAY_YIELD void
pool_tgt_update_handler(crt_rpc_t *rpc)
{
	struct pool_tgt_update_out *out = rpc->cr_output;

	out->rc = from_client(rpc) ? -DER_NO_PERM : tgt_update(rpc->cr_input);
	crt_reply_send(rpc);
}

MAY_YIELD void
pool_tgt_hdls_close_handler(crt_rpc_t *rpc)
{
	struct pool_tgt_hdls_close_in  *in = rpc->cr_input;
	struct pool_tgt_hdls_close_out *out = rpc->cr_output;
	const struct ds_pool_cont_ops  *ops = pool_module_of(dss_engine())->cont_ops;

	if (from_client(rpc))
		out->rc = -DER_NO_PERM;
	else if (in->hdls.iov_len % sizeof(uuid_t) != 0)
		out->rc = -DER_INVAL;
	else if (ops != NULL)
		out->rc = ops->tgt_hdls_closed(in->pool.b, in->hdls.iov_buf, in->hdls.iov_len / sizeof(uuid_t));
	crt_reply_send(rpc);
}
