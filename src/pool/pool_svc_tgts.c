/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The service's side of talking to the engines that hold the pool's targets. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "base/rank_list.h"
#include "placement/pl_class.h"
#include "pool/pool_internal.h"
#include "pool/pool_losses.h"
#include "pool/pool_scrub.h"
#include "pool/pool_waits.h"
#include "umem/umem.h"

static bool
dom_is_in(const struct pool_map *map, const struct pool_domain *dom)
{
	for (uint32_t t = 0; t < dom->tgt_nr; t++) {
		if (pool_map_target(map, dom->tgt_first + t)->status & PO_ST_SERVES)
			return true;
	}
	return false;
}

bool
pool_svc_rank_is_in(struct pool_svc *svc, d_rank_t rank)
{
	for (uint32_t i = 0; i < pool_map_rank_nr(svc->ps_map); i++) {
		if (pool_map_domain(svc->ps_map, i)->rank == rank)
			return dom_is_in(svc->ps_map, pool_map_domain(svc->ps_map, i));
	}
	return false;
}

int
pool_ranks_of_map(const struct pool_map *map, bool all, d_rank_list_t **ret_ranks)
{
	d_rank_list_t *ranks = d_rank_list_alloc(pool_map_rank_nr(map));
	uint32_t       nr = 0;

	if (ranks == NULL)
		return -DER_NOMEM;
	/* Excluded ranks come last. A multicast then never has one of them relay to a rank in service, which it may not reach. */
	for (int is_out = 0; is_out <= all; is_out++)
		for (uint32_t i = 0; i < pool_map_rank_nr(map); i++)
			if (dom_is_in(map, pool_map_domain(map, i)) != is_out)
				ranks->rl_ranks[nr++] = pool_map_domain(map, i)->rank;
	D_ASSERT(nr <= ranks->rl_nr);
	ranks->rl_nr = nr;
	*ret_ranks = ranks;
	return 0;
}

int
pool_svc_ranks_in(struct pool_svc *svc, d_rank_list_t **ret_ranks)
{
	return pool_ranks_of_map(svc->ps_map, false, ret_ranks);
}

int
pool_svc_ranks_all(struct pool_svc *svc, d_rank_list_t **ret_ranks)
{
	return pool_ranks_of_map(svc->ps_map, true, ret_ranks);
}

/* ---- telling ---- */

struct update_cast {
	struct pool_tgt_update_in in;
	uint32_t                  version;
	struct crt_u32_array      untold; /**< without v, nobody asks for them */
	struct pool_svc          *svc;
};

static int
update_done(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	struct update_cast *cast = arg;

	if (rc == 0)
		rc = ((struct pool_tgt_update_out *)rpc->cr_output)->rc;
	if (rc == 0)
		return 0;
	D_INFO("pool " DF_UUID ": rank %u was not told map version %u: " DF_RC, DP_UUID(cast->in.pool.b), rank, cast->version,
	       DP_RC(rc));
	if (cast->untold.v != NULL)
		cast->untold.v[cast->untold.nr++] = rank;
	else if (rc == -DER_NONEXIST && pool_svc_rank_is_in(cast->svc, rank)) /* it has lost its disks, unnoticed */
		pool_svc_greet(cast->svc);
	return 0;
}

/** The properties that targets act upon. */
MAY_YIELD static int
tgt_props_get(struct rdb_tx *tx, daos_prop_t **ret_prop)
{
	static const uint32_t types[] = {DAOS_PROP_PO_DATA_THRESH, DAOS_PROP_PO_SPACE_RB,   DAOS_PROP_PO_RECLAIM,
					 DAOS_PROP_PO_SCRUB_MODE,  DAOS_PROP_PO_SCRUB_FREQ, DAOS_PROP_PO_SCRUB_THRESH,
					 DAOS_PROP_PO_REINT_MODE};
	struct rdb_path       path = pool_path(POOL_KVS_PROPS);

	return pool_props_get(tx, &path, false, types, ARRAY_NR(types), ret_prop);
}

MAY_YIELD int
pool_tgt_props_reply(struct rdb_tx *tx, crt_rpc_t *rpc, d_iov_t *ret_iov)
{
	daos_prop_t *prop = NULL;
	int          rc = tgt_props_get(tx, &prop);

	if (rc == 0)
		rc = pool_props_reply(rpc, prop, ret_iov);
	daos_prop_free(prop);
	return rc;
}

MAY_YIELD static int
losses_copy(struct rdb_tx *tx, d_iov_t *ret_copy)
{
	d_iov_t stored;
	int     rc = pool_losses_get(tx, &stored);

	if (rc != 0 || stored.iov_len == 0)
		return rc;
	d_iov_set(ret_copy, malloc(stored.iov_len), stored.iov_len);
	if (ret_copy->iov_buf == NULL)
		return -DER_NOMEM;
	memcpy(ret_copy->iov_buf, stored.iov_buf, stored.iov_len);
	return 0;
}

MAY_YIELD static int
update_read(struct pool_svc *svc, struct pool_tgt_update_in *in)
{
	daos_prop_t   *prop = NULL;
	struct rdb_tx *tx;
	int            rc = pool_tx_begin(svc, false, &tx);

	if (rc != 0)
		return rc;
	rc = pool_tx_end(svc, tx, false, tgt_props_get(tx, &prop) ?: losses_copy(tx, &in->losses));
	if (rc == 0)
		rc = prop_list_encode(prop, &in->props);
	daos_prop_free(prop);
	return rc;
}

MAY_YIELD static int
update_prepare(struct pool_svc *svc, struct update_cast *cast, d_rank_list_t **ret_ranks)
{
	void  *buf;
	size_t bytes;
	int    rc = update_read(svc, &cast->in);

	if (rc != 0)
		return rc;
	D_ASSERT(svc->ps_map != NULL);
	bytes = pool_map_packed_bytes(svc->ps_map);
	buf = malloc(bytes);
	if (buf == NULL)
		return -DER_NOMEM;
	pool_map_pack(svc->ps_map, buf);
	cast->version = pool_map_version(svc->ps_map);
	d_iov_set(&cast->in.map, buf, bytes);
	rc = rdb_get_replicas(svc->ps_rsvc.rs_rdb, &cast->in.svc_ranks);
	return rc != 0 ? rc : pool_svc_ranks_all(svc, ret_ranks);
}

/** Room for all ranks, as of the present map: it may grow at any yield. @all: none of them knows. */
static void
untold_make(const struct pool_svc *svc, bool all, struct crt_u32_array *untold)
{
	free(untold->v);
	*untold = (struct crt_u32_array){.v = calloc(pool_map_rank_nr(svc->ps_map), sizeof(*untold->v))};
	for (; all && untold->v != NULL && untold->nr < pool_map_rank_nr(svc->ps_map); untold->nr++)
		untold->v[untold->nr] = pool_map_domain(svc->ps_map, untold->nr)->rank;
}

MAY_YIELD void
pool_svc_distribute(struct pool_svc *svc, struct crt_u32_array *ret_untold)
{
	struct update_cast cast = {.svc = svc};
	struct dss_cast    all = {.tag = DSS_TAG_SYS,
				  .opc = POOL_OPC(POOL_TGT_UPDATE),
				  .in = &cast.in,
				  .in_bytes = sizeof(cast.in),
				  .timeout_s = POOL_TELL_TIMEOUT_S,
				  .done = update_done,
				  .arg = &cast};
	d_rank_list_t     *ranks = NULL;
	int                rc;

	D_ASSERT_SYS_XS();
	uuid_copy(cast.in.pool.b, svc->ps_rsvc.rs_uuid);
	rc = update_prepare(svc, &cast, &ranks);
	all.ranks = ranks;
	if (ret_untold != NULL)
		untold_make(svc, false, &cast.untold);
	if (rc == 0)
		rc = dss_rpc_multicast(dss_self(), &all);
	if (rc != 0)
		D_ERROR("pool " DF_UUID ": cannot send the map to its engines: " DF_RC, DP_UUID(cast.in.pool.b), DP_RC(rc));
	if (rc != 0 && ret_untold != NULL)
		untold_make(svc, true, &cast.untold);
	if (ret_untold != NULL)
		*ret_untold = cast.untold;
	free(cast.in.map.iov_buf);
	free(cast.in.props.iov_buf);
	free(cast.in.losses.iov_buf);
	d_rank_list_free(cast.in.svc_ranks);
	d_rank_list_free(ranks);
}

/* ---- asking for space ---- */

struct space_cast {
	struct pool_tgt_query_in in;
	struct daos_pool_space   space;
	uint64_t                *scrub;
	uint32_t                 widest;
	const d_rank_t          *skipped; /**< NULL, or a rank whose node is not asked */
	d_rank_list_t           *ranks;   /**< NULL, or those to ask. Whoever does not report is deleted from it. */
	bool                     has_reply;
};

static void
space_add(struct daos_pool_space *ps, const uint64_t *v)
{
	if (v[0] == 0) /* a target without an open shard is not a full one */
		return;
	for (int m = 0; m < DAOS_MEDIA_MAX; m++) {
		uint64_t total = v[2 * m], free_bytes = v[2 * m + 1];

		ps->ps_space.s_total[m] += total;
		ps->ps_space.s_free[m] += free_bytes;
		ps->ps_free_max[m] = MAX_OF(ps->ps_free_max[m], free_bytes);
		ps->ps_free_min[m] = ps->ps_ntargets == 0 ? free_bytes : MIN_OF(ps->ps_free_min[m], free_bytes);
	}
	ps->ps_ntargets++;
}

static int
space_done(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	struct pool_tgt_query_out *out = rpc == NULL ? NULL : rpc->cr_output;
	uint64_t                  *scrub = ((struct space_cast *)arg)->scrub;

	if (rc == 0)
		rc = out->rc;
	if (rc == 0 && out->space.nr % 4 != 0)
		rc = -DER_PROTO;
	if (rc != 0) {
		D_WARN("pool " DF_UUID ": rank %u did not report its space: " DF_RC, DP_UUID(((struct space_cast *)arg)->in.pool.b),
		       rank, DP_RC(rc));
		if (((struct space_cast *)arg)->ranks != NULL)
			(void)d_rank_list_del(((struct space_cast *)arg)->ranks, rank);
		return 0; /* ps_ntargets says how many did */
	}
	((struct space_cast *)arg)->has_reply = true;
	for (uint32_t i = 0; i < out->space.nr; i += 4)
		space_add(&((struct space_cast *)arg)->space, &out->space.v[i]);
	for (uint32_t i = 0; scrub != NULL && i < MIN_OF(out->scrub.nr, POOL_SCRUB_COUNT_NR); i++)
		scrub[i] += out->scrub.v[i];
	if (pl_class_is_wider(out->widest, ((struct space_cast *)arg)->widest))
		((struct space_cast *)arg)->widest = out->widest;
	return 0;
}

MAY_YIELD static int
space_ask(struct pool_svc *svc, struct space_cast *cast)
{
	struct dss_cast all = {.tag = DSS_TAG_SYS,
			       .opc = POOL_OPC(POOL_TGT_QUERY),
			       .in = &cast->in,
			       .in_bytes = sizeof(cast->in),
			       .timeout_s = POOL_TELL_TIMEOUT_S,
			       .done = space_done,
			       .arg = cast};
	d_rank_list_t  *ranks;
	int             rc;

	uuid_copy(cast->in.pool.b, svc->ps_rsvc.rs_uuid);
	rc = cast->ranks != NULL ? d_rank_list_dup(cast->ranks, &ranks) : pool_svc_ranks_in(svc, &ranks);
	if (rc != 0)
		return rc;
	for (uint32_t r = 0; cast->skipped != NULL && r < pool_map_rank_nr(svc->ps_map); r++)
		if (pool_map_domain(svc->ps_map, r)->node == pool_map_node(svc->ps_map, *cast->skipped))
			(void)d_rank_list_del(ranks, pool_map_domain(svc->ps_map, r)->rank);
	all.ranks = ranks;
	rc = ranks->rl_nr == 0 ? 0 : dss_rpc_multicast(dss_self(), &all);
	d_rank_list_free(ranks);
	if (rc == 0 && cast->has_reply && cast->in.asks_widest && uuid_is_null(cast->in.widest_in.b))
		svc->ps_widest = cast->widest;
	return rc;
}

/** The classes get a question of their own, because an engine may scan its objects for longer than the service waits. */
MAY_YIELD int
pool_svc_space(struct pool_svc *svc, struct daos_pool_space *ret_space, uint64_t *scrub, uint32_t *ret_widest)
{
	struct space_cast       cast = {.scrub = scrub}, classes = {.in.asks_widest = true};
	struct daos_pool_space *space = &cast.space;
	int                     rc = ret_widest != NULL ? pool_svc_ranks_in(svc, &cast.ranks) : 0;

	if (rc == 0)
		rc = space_ask(svc, &cast);
	classes.ranks = cast.ranks;
	if (rc == 0 && ret_widest != NULL)
		rc = space_ask(svc, &classes);
	d_rank_list_free(cast.ranks);
	if (rc != 0)
		return rc;
	for (int m = 0; m < DAOS_MEDIA_MAX && space->ps_ntargets > 0; m++)
		space->ps_free_mean[m] = space->ps_space.s_free[m] / space->ps_ntargets;
	*ret_space = *space;
	if (ret_widest != NULL)
		*ret_widest = classes.widest;
	return 0;
}

MAY_YIELD int
pool_svc_all_answer(struct pool_svc *svc)
{
	struct space_cast cast = {0};
	uint32_t          asked_nr;
	int               rc = pool_svc_ranks_in(svc, &cast.ranks);

	if (rc != 0)
		return rc;
	asked_nr = cast.ranks->rl_nr;
	rc = space_ask(svc, &cast);
	if (rc == 0 && cast.ranks->rl_nr < asked_nr)
		rc = -DER_AGAIN;
	d_rank_list_free(cast.ranks);
	return rc;
}

MAY_YIELD int
pool_svc_widest(struct pool_svc *svc, uint32_t *ret_cid)
{
	struct space_cast cast = {.in.asks_widest = true};
	int               rc = space_ask(svc, &cast);

	if (rc == 0)
		*ret_cid = cast.widest;
	return rc;
}

MAY_YIELD static int
widest_require(struct pool_svc *svc, struct space_cast *cast, uint32_t *ret_cid)
{
	int rc = space_ask(svc, cast);

	if (rc == 0 && !cast->has_reply)
		rc = -DER_AGAIN;
	if (rc == 0)
		*ret_cid = cast->widest;
	return rc;
}

MAY_YIELD int
pool_svc_widest_without(struct pool_svc *svc, d_rank_t rank, uint32_t *ret_cid)
{
	return widest_require(svc, &(struct space_cast){.in.asks_widest = true, .skipped = &rank}, ret_cid);
}

MAY_YIELD int
pool_svc_widest_in(struct pool_svc *svc, const uuid_t cont, uint32_t *ret_cid)
{
	struct space_cast cast = {.in.asks_widest = true};

	uuid_copy(cast.in.widest_in.b, cont);
	return widest_require(svc, &cast, ret_cid);
}

/* ---- single targets ---- */

struct tgt_space {
	uint64_t *v;
	uint32_t  nr;
};

/** Ask one rank. @ret_rpc holds the reply. */
MAY_YIELD static int
rank_space(struct pool_svc *svc, d_rank_t rank, crt_rpc_t **ret_rpc, struct tgt_space *ret_space)
{
	crt_endpoint_t             ep = {.ep_rank = rank, .ep_tag = DSS_TAG_SYS};
	struct pool_tgt_query_out *out;
	crt_rpc_t                 *rpc;
	int                        rc = crt_req_create(dss_self()->dx_ctx, &ep, POOL_OPC(POOL_TGT_QUERY), &rpc);

	if (rc != 0)
		return rc;
	uuid_copy(((struct pool_tgt_query_in *)rpc->cr_input)->pool.b, svc->ps_rsvc.rs_uuid);
	rc = crt_req_set_timeout(rpc, POOL_TELL_TIMEOUT_S); /* all healing of the pool waits for the answer */
	if (rc == 0)
		rc = dss_rpc_send(rpc);
	out = rpc->cr_output;
	if (rc == 0)
		rc = out->rc;
	if (rc != 0) {
		crt_req_decref(rpc);
		return rc;
	}
	*ret_rpc = rpc;
	ret_space->v = out->space.v;
	ret_space->nr = out->space.nr / 4;
	return 0;
}

MAY_YIELD int
pool_rank_shards(struct pool_svc *svc, d_rank_t rank, uint32_t *ret_nr)
{
	struct tgt_space space = {0};
	crt_rpc_t       *ask;
	int              rc = rank_space(svc, rank, &ask, &space);

	if (rc != 0)
		return rc;
	*ret_nr = space.nr;
	crt_req_decref(ask);
	return 0;
}

MAY_YIELD int
pool_rank_remake(struct pool_svc *svc, d_rank_t like, d_rank_t rank, uint32_t tgt_nr)
{
	crt_endpoint_t             ep = {.ep_rank = rank, .ep_tag = DSS_TAG_SYS};
	struct tgt_space           space = {0};
	struct pool_tgt_create_in *in;
	crt_rpc_t                 *ask, *rpc;
	uint64_t                   heap_bytes = 0, data_bytes = 0;
	int                        rc = rank_space(svc, like, &ask, &space);

	for (uint32_t i = 0; rc == 0 && i < space.nr; i++) {
		heap_bytes = MAX_OF(heap_bytes, space.v[4 * i]);
		data_bytes = MAX_OF(data_bytes, space.v[4 * i + 2]);
	}
	if (rc == 0)
		crt_req_decref(ask);
	if (rc == 0 && heap_bytes == 0)
		rc = -DER_AGAIN;
	if (rc == 0)
		rc = crt_req_create(dss_self()->dx_ctx, &ep, POOL_OPC(POOL_TGT_CREATE), &rpc);
	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	uuid_copy(in->pool.b, svc->ps_rsvc.rs_uuid);
	in->tgt_nr = tgt_nr;
	in->meta_bytes = umem_blob_bytes(heap_bytes) * tgt_nr;
	in->data_bytes = data_bytes * tgt_nr;
	rc = dss_rpc_send(rpc);
	if (rc == 0)
		rc = ((struct pool_tgt_create_out *)rpc->cr_output)->rc;
	crt_req_decref(rpc);
	return rc;
}

/** The targets asked for; without a list all of the rank. In the request's memory. */
static int
wanted_tgts(struct pool_svc *svc, crt_rpc_t *rpc, struct crt_u32_array *ret_tgts)
{
	struct pool_query_tgts_in *in = rpc->cr_input;
	struct crt_u32_array       all = {0};

	*ret_tgts = in->tgts;
	if (in->tgts.nr > 0)
		return 0;
	while (pool_map_find(svc->ps_map, in->rank, all.nr) != NULL)
		all.nr++;
	all.v = crt_req_alloc(rpc, MAX_OF(all.nr, 1u) * sizeof(*all.v));
	if (all.v == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < all.nr; i++)
		all.v[i] = i;
	*ret_tgts = all;
	return all.nr == 0 ? -DER_NONEXIST : 0;
}

static int
fill_tgts(struct pool_svc *svc, crt_rpc_t *rpc, struct crt_u32_array tgts, const struct tgt_space *space)
{
	struct pool_query_tgts_in  *in = rpc->cr_input;
	struct pool_query_tgts_out *out = rpc->cr_output;
	uint32_t                   *states = crt_req_alloc(rpc, MAX_OF(tgts.nr, 1u) * sizeof(*states));
	uint64_t                   *v = crt_req_alloc(rpc, MAX_OF(tgts.nr, 1u) * 4 * sizeof(*v));

	if (states == NULL || v == NULL)
		return -DER_NOMEM;
	memset(v, 0, MAX_OF(tgts.nr, 1u) * 4 * sizeof(*v));
	for (uint32_t i = 0; i < tgts.nr; i++) {
		const struct pool_target *tgt = pool_map_find(svc->ps_map, in->rank, tgts.v[i]);

		if (tgt == NULL)
			return -DER_NONEXIST;
		states[i] = tgt->status;
		if (tgts.v[i] < space->nr)
			memcpy(&v[4 * i], &space->v[4 * tgts.v[i]], 4 * sizeof(*v));
	}
	out->states = (struct crt_u32_array){.nr = tgts.nr, .v = states};
	out->space = (struct crt_u64_array){.nr = 4 * tgts.nr, .v = v};
	return 0;
}

MAY_YIELD int
pool_op_query_tgts(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct pool_query_tgts_in *in = rpc->cr_input;
	struct tgt_space           space = {0};
	struct crt_u32_array       tgts;
	struct pool_hdl            hdl;
	struct rdb_tx             *tx;
	crt_rpc_t                 *ask = NULL;
	int                        rc = pool_tx_begin(svc, false, &tx);

	if (rc == 0)
		rc = pool_tx_end(svc, tx, false, pool_hdl_get(tx, rpc, &hdl));
	if (rc != 0)
		return rc;
	if (in->tgts.nr > pool_map_target_nr(svc->ps_map))
		return -DER_INVAL;
	rc = wanted_tgts(svc, rpc, &tgts);
	if (rc != 0)
		return rc;
	rc = rank_space(svc, in->rank, &ask, &space);
	if (rc != 0)
		D_WARN("pool " DF_UUID ": rank %u did not report its space: " DF_RC, DP_UUID(in->pool.b), in->rank, DP_RC(rc));
	rc = fill_tgts(svc, rpc, tgts, &space);
	if (ask != NULL)
		crt_req_decref(ask);
	return rc;
}
