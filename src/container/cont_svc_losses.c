/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The service's side of cont_losses.h. Accepting a loss in the pool changes no container. A container's record of a loss is stored
 * when it is about to differ from its first value.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "container/cont_internal.h"
#include "placement/pool_history.h"
#include "pool/pool_losses.h"

/** A missing value is empty. The bytes are valid until @tx ends. */
MAY_YIELD static int
value_get(struct rdb_tx *tx, const uuid_t cont, const char *name, d_iov_t *ret_value)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	int             rc;

	*ret_value = (d_iov_t){0};
	rc = rdb_tx_lookup(tx, &path, &(d_iov_t){(void *)name, strlen(name), strlen(name)}, ret_value);
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int
value_put(struct rdb_tx *tx, const uuid_t cont, const char *name, void *buf, size_t bytes)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);

	return rdb_tx_update(tx, &path, &(d_iov_t){(void *)name, strlen(name), strlen(name)}, &(d_iov_t){buf, bytes, bytes});
}

struct weakness_df {
	uint64_t weakest, since; /**< as in struct cont_losses */
};

MAY_YIELD static int
weakness_get(struct rdb_tx *tx, const uuid_t cont, uint32_t *ret_rd_fac, struct weakness_df *ret_df)
{
	static const uint32_t type = DAOS_PROP_CO_REDUN_FAC;
	struct rdb_path       path = cont_props_path(cont);
	daos_prop_t          *redun;
	d_iov_t               stored;
	int rc = value_get(tx, cont, CONT_KEY_WEAKEST, &stored) ?: pool_props_get(tx, &path, true, &type, 1, &redun);

	if (rc != 0)
		return rc;
	*ret_rd_fac = (uint32_t)redun->dpp_entries[0].dpe_val;
	*ret_df = (struct weakness_df){.weakest = *ret_rd_fac};
	daos_prop_free(redun);
	if (stored.iov_len != sizeof(*ret_df))
		return stored.iov_len == 0 ? 0 : -DER_DF_INVAL;
	memcpy(ret_df, stored.iov_buf, sizeof(*ret_df));
	return 0;
}

MAY_YIELD int
cont_redundancy_get(struct rdb_tx *tx, const uuid_t cont, uint32_t *ret_rd_fac, uint32_t *ret_weakest)
{
	struct weakness_df df = {0};
	int                rc = weakness_get(tx, cont, ret_rd_fac, &df);

	*ret_weakest = (uint32_t)df.weakest;
	return rc;
}

/** Returns a record for each loss of the pool, in memory of @rpc. */
MAY_YIELD static int
losses_get(struct rdb_tx *tx, crt_rpc_t *rpc, const uuid_t cont, struct cont_losses *ret_losses)
{
	struct pool_loss_df head;
	struct cont_df      df;
	d_iov_t             of_pool, stored;
	int                 rc = pool_losses_get(tx, &of_pool);

	*ret_losses = (struct cont_losses){0};
	if (rc != 0 || of_pool.iov_len == 0)
		return rc;
	rc = cont_get(tx, cont, &df) ?: value_get(tx, cont, CONT_KEY_LOSSES, &stored);
	if (rc != 0)
		return rc;
	ret_losses->v = crt_req_alloc(rpc, (of_pool.iov_len / sizeof(head) + 1) * sizeof(struct cont_loss));
	if (ret_losses->v == NULL)
		return -DER_NOMEM;
	for (size_t at = 0, bytes; (bytes = pool_loss_read((char *)of_pool.iov_buf + at, of_pool.iov_len - at, &head)) > 0;
	     at += bytes)
		ret_losses->v[ret_losses->nr++] = (struct cont_loss){.epoch = head.epoch,
								     .oid_end = df.oid_next,
								     .accepted_at = head.epoch < df.ctime ? CONT_LOSS_EARLIER : 0,
								     .hides_old = head.hides_old};
	if (stored.iov_len > ret_losses->nr * sizeof(struct cont_loss) || stored.iov_len % sizeof(struct cont_loss) != 0)
		return -DER_DF_INVAL;
	if (stored.iov_len > 0)
		memcpy(ret_losses->v, stored.iov_buf, stored.iov_len);
	return 0;
}

static int
losses_put(struct rdb_tx *tx, const uuid_t cont, const struct cont_losses *losses)
{
	if (losses->nr == 0 || losses->v[losses->nr - 1].accepted_at == CONT_LOSS_EARLIER)
		return 0;
	return value_put(tx, cont, CONT_KEY_LOSSES, losses->v, losses->nr * sizeof(*losses->v));
}

MAY_YIELD int
cont_losses_store(struct pool_op *op, const uuid_t cont, daos_epoch_t state)
{
	struct cont_losses losses;
	int                rc = losses_get(op->tx, op->rpc, cont, &losses);

	for (uint32_t i = 0; i < losses.nr; i++)
		if (cont_loss_is_open(&losses.v[i], state))
			losses.v[i].accepted_at = 0;
	return rc != 0 ? rc : losses_put(op->tx, cont, &losses);
}

/** The user's rights count, and not those of the handle, because a follower's copy opens only for reading. */
MAY_YIELD static int
check_may_accept(struct pool_op *op)
{
	const struct cont_losses_in *in = op->rpc->cr_input;
	struct cont_hdl_df           hdl;
	struct cont_rights           rights;
	struct pool_hdl              pool_hdl;
	int                          rc = cont_hdl_check(op->tx, in->cont.b, in->cont_hdl.b, 0, &hdl);

	if (rc == 0)
		rc = pool_hdl_find(op->tx, hdl.pool_hdl, &pool_hdl) ?: cont_rights_get(op->tx, in->cont.b, hdl.pool_hdl, &rights);
	if (rc != 0)
		return rc;
	return (pool_hdl.flags & DAOS_PC_RO) || !(rights.perms & DAOS_ACL_PERM_WRITE) ? -DER_NO_PERM : 0;
}

MAY_YIELD static int
accept_tx(struct pool_op *op, void *arg)
{
	const struct cont_losses_in *in = op->rpc->cr_input;
	struct cont_losses           losses = {0};
	int                          rc = check_may_accept(op) ?: losses_get(op->tx, op->rpc, in->cont.b, &losses);

	rdb_tx_set_level(op->tx, RDB_PREFERRED);
	for (uint32_t i = 0; i < losses.nr; i++) {
		if (in->action == CONT_LOSSES_SHOW_OLD)
			losses.v[i].hides_old = false;
		else if (losses.v[i].accepted_at == 0)
			losses.v[i].accepted_at = hlc_get(dss_hlc(op->svc->ps_rsvc.rs_engine));
	}
	return rc != 0 ? rc : losses_put(op->tx, in->cont.b, &losses);
}

MAY_YIELD static int
reply_tx(struct pool_svc *svc, struct rdb_tx *tx, crt_rpc_t *rpc)
{
	const struct cont_losses_in *in = rpc->cr_input;
	struct cont_losses_out      *out = rpc->cr_output;
	struct cont_losses           losses;
	struct cont_hdl_df           hdl;
	struct cont_df               df;
	struct weakness_df           weak;
	uint32_t                     rd_fac;
	int rc = rpc->cr_ep.ep_rank == CRT_NO_RANK ? cont_hdl_check(tx, in->cont.b, in->cont_hdl.b, 0, &hdl)
						   : cont_get(tx, in->cont.b, &df);

	if (rc == 0)
		rc = weakness_get(tx, in->cont.b, &rd_fac, &weak) ?: losses_get(tx, rpc, in->cont.b, &losses);
	if (rc != 0)
		return rc;
	if (in->action == CONT_LOSSES_WEAKEN && in->weakest < weak.weakest) {
		weak = (struct weakness_df){in->weakest, weak.since ?: hlc_get(dss_hlc(svc->ps_rsvc.rs_engine))};
		rc = value_put(tx, in->cont.b, CONT_KEY_WEAKEST, &weak, sizeof(weak));
	}
	out->weakest = (uint32_t)weak.weakest;
	out->weak_since = weak.since;
	out->verdict = pool_map_verdict(svc->ps_map, out->weakest);
	out->losses = (struct crt_u64_array){.nr = losses.nr * CONT_LOSS_WORDS, .v = (uint64_t *)losses.v};
	return rc;
}

MAY_YIELD int
cont_op_losses(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const struct cont_losses_in *in = rpc->cr_input;
	bool                         weakens = in->action == CONT_LOSSES_WEAKEN;
	struct rdb_tx               *tx;
	int                          rc = in->action > CONT_LOSSES_ACCEPT ? -DER_INVAL : 0;

	if (weakens && rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	if (in->action == CONT_LOSSES_SHOW_OLD || in->action == CONT_LOSSES_ACCEPT)
		rc = pool_op_run(svc, rpc, accept_tx, NULL);
	if (rc == 0)
		rc = pool_tx_begin(svc, weakens, &tx);
	if (rc == 0)
		rc = pool_tx_end(svc, tx, weakens, reply_tx(svc, tx, rpc));
	if (rc == 0 && weakens)
		pool_svc_conts_changed(svc);
	return rc;
}
