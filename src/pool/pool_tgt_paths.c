/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An engine reports its suspect paths to the pool services, and tests paths for them. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_stall.h"

#define REPORT_NS        (500 * NSEC_PER_MSEC) /**< At least so long between two reports of an engine. */
#define REPORT_TIMEOUT_S 1
#define REPORT_PATH_NR   8u

/* ---- reports ---- */

/** Nobody waits for the reply, because a report is repeated for as long as it holds. */
static void
report_send(d_rank_t rank, const struct pool_tgt_paths_in *report, enum pool_paths_op op)
{
	size_t                    bytes = report->paths.nr * sizeof(*report->paths.v);
	struct pool_tgt_paths_in *in;
	crt_rpc_t                *rpc;

	if (crt_req_create(dss_self()->dx_ctx, &(crt_endpoint_t){.ep_rank = rank}, POOL_OPC(POOL_TGT_PATHS), &rpc) != 0)
		return;
	in = rpc->cr_input;
	*in = *report;
	in->op = op;
	in->paths.v = crt_req_alloc(rpc, bytes);
	if (in->paths.v == NULL || crt_req_set_timeout(rpc, REPORT_TIMEOUT_S) != 0) {
		crt_req_decref(rpc);
		return;
	}
	memcpy(in->paths.v, report->paths.v, bytes);
	(void)crt_req_send(rpc, NULL, NULL);
}

struct report {
	const struct pool_map *map;
	d_rank_list_t         *replicas;
	d_rank_t               self;
	struct pool_path       paths[REPORT_PATH_NR];
	uint32_t               path_nr;
	bool                   misses_replica;
};

/** Any replica may be the leader. One path for each rank is enough, because the leader tests the others. */
static void
report_add(const struct crt_path_info *info, void *arg)
{
	struct report   *report = arg;
	struct pool_path path = {{report->self, info->from_tag}, {info->to.ep_rank, info->to.ep_tag}, info->state};
	bool             matters = false;
	uint32_t         at = 0;

	for (uint32_t i = 0; i < report->replicas->rl_nr && crt_path_is_suspect(path.state); i++)
		matters |= pool_path_matters(report->map, &path, report->replicas->rl_ranks[i]);
	while (at < report->path_nr && report->paths[at].to.rank != path.to.rank)
		at++;
	if (!matters || at == REPORT_PATH_NR)
		return;
	if (at == report->path_nr || path.state > report->paths[at].state)
		report->paths[at] = path;
	report->path_nr = MAX_OF(report->path_nr, at + 1);
	report->misses_replica |= d_rank_list_find(report->replicas, path.to.rank) >= 0;
}

/** Returns NULL if the engine has not heard of them. */
static d_rank_list_t *
replicas_of(struct ds_pool *pool)
{
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	d_rank_list_t      *ranks = NULL;

	pthread_mutex_lock(&pm->lock);
	if (pool->sp_svc_ranks != NULL && d_rank_list_dup(pool->sp_svc_ranks, &ranks) != 0)
		ranks = NULL;
	pthread_mutex_unlock(&pm->lock);
	return ranks;
}

static void
pool_report(struct ds_pool *pool)
{
	struct crt              *crt = dss_crt(pool->sp_engine);
	struct pool_map         *map = ds_pool_map_get(pool);
	struct report            report = {.map = map, .replicas = replicas_of(pool), .self = crt_rank_self(crt)};
	struct pool_tgt_paths_in in = {.paths.v = (uint32_t *)report.paths};

	if (map != NULL && report.replicas != NULL)
		crt_paths_foreach(crt, report_add, &report);
	uuid_copy(in.pool.b, pool->sp_uuid);
	in.paths.nr = report.path_nr * POOL_PATH_WORD_NR;
	for (uint32_t i = 0; report.path_nr > 0 && i < report.replicas->rl_nr; i++)
		report_send(report.replicas->rl_ranks[i], &in, POOL_PATHS_REPORT);
	if (report.misses_replica)
		report_send(pool_map_domain(map, pool_module_of(pool->sp_engine)->report_nr % pool_map_rank_nr(map))->rank, &in,
			    POOL_PATHS_FORWARD);
	d_rank_list_free(report.replicas);
	pool_map_decref(map);
}

static void
report_ult(void *arg)
{
	struct pool_module *pm = dss_module_data(arg, CRT_MOD_POOL);
	struct pool_entry  *entry;

	if (pm == NULL || !pm->set_up || pm->heal_stopping || plat_now_ns() < pm->report_ns)
		return;
	pm->report_ns = plat_now_ns() + REPORT_NS;
	pm->report_nr++;
	d_list_for_each(entry, &pm->pools, link)
		pool_report(&entry->pub);
}

void
pool_paths_report(struct engine *eng)
{
	(void)!dss_ult_create(eng, DSS_TAG_SYS, ULT_POOL_GENERIC, report_ult, eng, NULL);
}

static void
report_forward(const struct pool_tgt_paths_in *in)
{
	struct ds_pool *pool = ds_pool_lookup(dss_engine(), in->pool.b);
	d_rank_list_t  *replicas = pool == NULL ? NULL : replicas_of(pool);

	for (uint32_t i = 0; replicas != NULL && i < replicas->rl_nr; i++)
		report_send(replicas->rl_ranks[i], in, POOL_PATHS_REPORT);
	d_rank_list_free(replicas);
	if (pool != NULL)
		ds_pool_put(pool);
}

static void
report_take(const struct pool_tgt_paths_in *in)
{
	struct rsvc_hint hint;
	struct rsvc     *rsvc;

	if (rsvc_lookup_leader(dss_engine(), RSVC_CLASS_POOL, in->pool.b, &rsvc, &hint) != 0)
		return;
	for (uint32_t i = 0; i < in->paths.nr / POOL_PATH_WORD_NR; i++)
		pool_stall_suspect(CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc), (const struct pool_path *)in->paths.v + i);
	rsvc_put_leader(rsvc);
}

/* ---- tests ---- */

static void
test_ult(void *arg)
{
	if (dss_self()->dx_ctx != NULL)
		crt_path_test(dss_self()->dx_ctx, arg);
	free(arg);
}

static void
state_find(const struct crt_path_info *info, void *arg)
{
	struct pool_path *path = arg;

	if (info->from_tag == path->from.tag && info->to.ep_rank == path->to.rank && info->to.ep_tag == path->to.tag)
		path->state = info->state;
}

/** This does not wait for the path's xstream, which may be stuck. */
static void
path_test(struct engine *eng, struct pool_path *path)
{
	crt_endpoint_t *to = malloc(sizeof(*to));

	path->state = CRT_PATH_UNKNOWN;
	crt_paths_foreach(dss_crt(eng), state_find, path);
	if (crt_rank_is_suspect(dss_crt(eng), path->to.rank))
		path->state |= POOL_PATH_RANK_SUSPECT;
	if (to == NULL)
		return;
	*to = (crt_endpoint_t){.ep_rank = path->to.rank, .ep_tag = path->to.tag};
	if (dss_ult_create(eng, path->from.tag, ULT_POOL_GENERIC, test_ult, to, NULL) != 0)
		free(to);
}

/** The reply reuses the memory of the request. */
static void
paths_test(const struct pool_tgt_paths_in *in, struct pool_tgt_paths_out *out)
{
	struct pool_path *paths = (struct pool_path *)in->paths.v;
	uint32_t          own_nr = 0;

	for (uint32_t i = 0; i < in->paths.nr / POOL_PATH_WORD_NR; i++) {
		if (paths[i].from.rank != crt_rank_self(dss_crt(dss_engine())))
			continue;
		paths[own_nr] = paths[i];
		path_test(dss_engine(), &paths[own_nr++]);
	}
	out->paths = (struct crt_u32_array){.nr = own_nr * POOL_PATH_WORD_NR, .v = in->paths.v};
}

MAY_YIELD void
pool_tgt_paths_handler(crt_rpc_t *rpc)
{
	const struct pool_tgt_paths_in *in = rpc->cr_input;
	struct pool_tgt_paths_out      *out = rpc->cr_output;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		out->rc = -DER_NO_PERM;
	else if (dss_self()->dx_id != DSS_TAG_SYS || in->op > POOL_PATHS_TEST || in->paths.nr == 0 ||
		 in->paths.nr % POOL_PATH_WORD_NR != 0 || in->paths.nr > POOL_PATH_NR_MAX * POOL_PATH_WORD_NR)
		out->rc = -DER_INVAL;
	else if (in->op == POOL_PATHS_REPORT)
		report_take(in);
	else if (in->op == POOL_PATHS_FORWARD)
		report_forward(in);
	else
		paths_test(in, out);
	crt_reply_send(rpc);
}
