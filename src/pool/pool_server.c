/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The pool module: its table, its start and end, and finding the pools an engine's devices hold. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/text_parse.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_stall.h"

#define REBUILD_AFTER_S     300u /**< an engine or a host has started again by then */
#define REBUILD_AFTER_S_MAX (30u * 86400)

#define POOL_SVC_HANDLER(id, fn, msg)                                                                 \
	MAY_YIELD static void pool_##id##_handler(crt_rpc_t *rpc)                                   \
	{                                                                                          \
		ds_pool_svc_handle(rpc, pool_op_##fn);                                              \
		ds_pool_count_svc(rpc, "pool_" #fn);                                                \
	}
#define POOL_NO_HANDLER(id, fn, msg)
POOL_RPCS(POOL_SVC_HANDLER, POOL_NO_HANDLER)

#define POOL_SVC_RPC(id, fn, msg) [POOL_##id] = {&msg##_format, pool_##id##_handler, 0},
#define POOL_ENG_RPC(id, fn, msg) [POOL_##id] = {&msg##_format, pool_##fn##_handler, 0},
static const struct crt_proto_rpc pool_rpcs[POOL_RPC_NR] = {POOL_RPCS(POOL_SVC_RPC, POOL_ENG_RPC)};
static const struct crt_proto pool_proto = {
	.name = "pool", .mod_id = CRT_MOD_POOL, .version = POOL_RPC_VERSION, .rpc_nr = POOL_RPC_NR, .rpcs = pool_rpcs};

struct dss_module_key pool_module_key = {
	.name = "pool", .tags = DSS_HAS_TGT, .init = pool_tls_init, .fini = pool_tls_fini};

void
ds_pool_set_cont_ops(struct engine *eng, const struct ds_pool_cont_ops *ops)
{
	pool_module_of(eng)->cont_ops = ops;
}

void
ds_pool_set_obj_ops(struct engine *eng, const struct ds_pool_obj_ops *ops)
{
	struct pool_module *pm = dss_module_data(eng, CRT_MOD_POOL);

	if (pm != NULL)
		pm->obj_ops = ops;
}

MAY_YIELD int
ds_pool_recall(struct ds_pool_child *child, const uuid_t cont)
{
	const struct ds_pool_obj_ops *ops = pool_module_of(child->spc_pool->sp_engine)->obj_ops;

	return ops != NULL && ops->recall != NULL ? ops->recall(child, cont) : 0;
}

void
ds_pool_set_rebuild_ops(struct engine *eng, const struct ds_pool_rebuild_ops *ops)
{
	struct pool_module *pm = dss_module_data(eng, CRT_MOD_POOL);

	if (pm != NULL)
		pm->rebuild_ops = ops;
}

MAY_YIELD void
pool_tgt_heal_handler(crt_rpc_t *rpc)
{
	const struct ds_pool_rebuild_ops *ops = pool_module_of(dss_engine())->rebuild_ops;

	((struct pool_tgt_heal_out *)rpc->cr_output)->rc = ops == NULL ? -DER_NOTSUPPORTED : ops->job(rpc);
	crt_reply_send(rpc);
}

/* ---- the engine stops ---- */

bool
ds_pool_is_stopping(const struct ds_pool *pool)
{
	return pool_module_of(pool->sp_engine)->heal_stopping;
}

void
pool_heal_left(struct pool_module *pm)
{
	D_ASSERT_SYS_XS();
	D_ASSERT(pm->heal_nr > 0);
	if (--pm->heal_nr == 0 && pm->heal_stopping && !ult_eventual_is_set(&pm->heal_over))
		ult_eventual_set(&pm->heal_over, 0);
}

MAY_YIELD void
pool_heal_stop(struct pool_module *pm)
{
	D_ASSERT(!pm->heal_stopping);
	pm->heal_stopping = true;
	ult_eventual_set(&pm->heal_stop, 0);
	if (pm->heal_nr > 0)
		(void)ult_eventual_wait(&pm->heal_over);
	D_ASSERT(pm->heal_nr == 0);
}

/* ---- the module ---- */

static uint64_t
rebuild_after_ns(void)
{
	return text_period_of_env("DAOS_REBUILD_AFTER", REBUILD_AFTER_S_MAX, REBUILD_AFTER_S) * NSEC_PER_SEC;
}

MAY_YIELD static int
pool_init(struct engine *eng)
{
	struct pool_module *pm = calloc(1, sizeof(*pm));
	int                 rc;

	if (pm == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&pm->lock, NULL);
	d_list_init(&pm->pools);
	ult_mutex_init(&pm->start_stop);
	for (size_t i = 0; i < ARRAY_NR(pm->making); i++)
		ult_mutex_init(&pm->making[i]);
	ult_eventual_init(&pm->heal_stop);
	ult_eventual_init(&pm->heal_over);
	pm->rebuild_after_ns = rebuild_after_ns();
	dss_module_set_data(eng, CRT_MOD_POOL, pm);
	rc = pool_grow_at_start(eng);
	if (rc == 0)
		rc = rsvc_class_register(eng, RSVC_CLASS_POOL, &pool_rsvc_ops);
	if (rc == 0)
		rc = ds_mgmt_drpc_register(eng, pool_drpc_methods);
	if (rc == 0)
		rc = ds_mgmt_drpc_register(eng, pool_disk_methods);
	if (rc == 0)
		rc = ds_mgmt_drpc_register(eng, pool_health_methods);
	if (rc == 0)
		rc = ds_mgmt_drpc_register(eng, pool_scrub_methods);
	if (rc == 0)
		rc = ds_mgmt_drpc_register(eng, pool_grow_methods);
	if (rc == 0)
		rc = ds_mgmt_drpc_register(eng, pool_recover_methods);
	if (rc == 0)
		dss_rank_news_set(eng, pool_rank_news);
	if (rc == 0)
		dss_paths_fn_set(eng, pool_paths_report);
	if (rc == 0)
		dss_dev_failed_set(eng, pool_disk_failed);
	if (rc == 0)
		pool_svc_sampler_start(pm);
	if (rc != 0) {
		dss_module_set_data(eng, CRT_MOD_POOL, NULL);
		pthread_mutex_destroy(&pm->lock);
		free(pm);
	}
	return rc;
}

MAY_YIELD static void
pool_fini(struct engine *eng)
{
	struct pool_module *pm = pool_module_of(eng);

	D_ASSERT(d_list_empty(&pm->pools));
	dss_rank_news_set(eng, NULL);
	dss_paths_fn_set(eng, NULL);
	dss_dev_failed_set(eng, NULL);
	ult_timer_cancel(&pm->sampler);
	dss_module_set_data(eng, CRT_MOD_POOL, NULL);
	pthread_mutex_destroy(&pm->lock);
	free(pm);
}

/* ---- what the devices hold ---- */

struct found {
	uuid_t  *v;
	uint32_t nr, room;
};
struct scan {
	const struct vos_store *store;
	uint32_t                tgt;
	uint32_t                role;
	struct found            found;
};

static int
found_add(struct found *found, const unsigned char *uuid)
{
	if (found->nr == found->room) {
		uint32_t room = MAX_OF(found->room * 2, 16u);
		uuid_t  *v = realloc(found->v, room * sizeof(*v));

		if (v == NULL)
			return -DER_NOMEM;
		found->v = v;
		found->room = room;
	}
	D_ASSERT(found->nr < found->room);
	uuid_copy(found->v[found->nr++], uuid);
	return 0;
}

static int
scan_cb(const struct bio_blob_id *id, uint64_t bytes, void *arg)
{
	struct scan *scan = arg;

	if (id->tgt != scan->tgt || id->role != scan->role)
		return 0;
	return found_add(&scan->found, id->pool);
}

static int
scan_blocking(void *arg)
{
	struct scan *scan = arg;

	return vos_store_list(scan->store, scan_cb, scan);
}

/** Pools with a blob of @role in the calling xstream's store. A volatile store starts empty. */
MAY_YIELD static int
scan_store(const struct vos_store *store, uint32_t role, struct found *ret_found)
{
	struct scan scan = {.store = store, .tgt = store->tgt, .role = role};
	int         rc;

	memset(ret_found, 0, sizeof(*ret_found));
	if (store->meta == NULL)
		return 0;
	rc = ult_offload(scan_blocking, &scan);
	if (rc != 0) {
		free(scan.found.v);
		return rc;
	}
	*ret_found = scan.found;
	return 0;
}

MAY_YIELD static int
scan_on(void *arg, uint32_t tgt)
{
	return scan_store(&dss_self()->dx_store, BIO_ROLE_META, &((struct found *)arg)[tgt]);
}

static bool
is_found(const struct found *found, const uuid_t uuid)
{
	for (uint32_t i = 0; i < found->nr; i++)
		if (uuid_compare(found->v[i], uuid) == 0)
			return true;
	return false;
}

/** Shards that were being made when the engine ended. Several devices can have the mark of one pool. */
MAY_YIELD static int
unmake_unfinished(struct engine *eng)
{
	struct found found;
	int          rc = scan_store(&dss_self()->dx_store, POOL_MAKING_ROLE, &found);

	for (uint32_t i = 0; i < found.nr && rc == 0; i++)
		if (!is_found(&(struct found){.v = found.v, .nr = i}, found.v[i]))
			rc = pool_tgts_settle(eng, found.v[i]);
	free(found.v);
	return rc;
}

/**
 * A pool is opened on as many targets as hold it. Shards that do not open are absent, so only a lack of memory fails here.
 * The engine must not run then: the service would take an unknown pool for lost disks.
 */
MAY_YIELD static int
start_found(struct engine *eng, struct found *found)
{
	uint32_t tgts = dss_tgt_nr(eng);

	for (uint32_t t = tgts; t-- > 0;) {
		for (uint32_t i = 0; i < found[t].nr; i++) {
			bool tried = false; /* with fewer targets it would seem whole */
			int  rc;

			for (uint32_t above = t + 1; above < tgts; above++)
				tried = tried || is_found(&found[above], found[t].v[i]);
			rc = tried || pool_is_marked(found[t].v[i]) ? 0 : pool_start(eng, found[t].v[i], t + 1);
			if (rc != 0) {
				D_ERROR("pool " DF_UUID " cannot be started on this engine: " DF_RC, DP_UUID(found[t].v[i]),
					DP_RC(rc));
				return rc;
			}
		}
	}
	return 0;
}

MAY_YIELD static int
start_pools(struct engine *eng)
{
	struct found *found = calloc(dss_tgt_nr(eng), sizeof(*found));
	int           rc;

	if (found == NULL)
		return -DER_NOMEM;
	rc = unmake_unfinished(eng);
	if (rc == 0)
		rc = dss_tgt_collective(eng, scan_on, found);
	if (rc == 0)
		rc = start_found(eng, found);
	for (uint32_t t = 0; t < dss_tgt_nr(eng); t++)
		free(found[t].v);
	free(found);
	return rc;
}

/** Pools that were started after a device had failed have not heard of it. */
static void
report_faulty_devices(struct engine *eng)
{
	struct dss_dev_info info;

	for (uint32_t i = 0; dss_dev_info(eng, i, &info) == 0; i++)
		if (info.faulty)
			pool_disk_failed(eng, i);
}

MAY_YIELD static int
pool_setup(struct engine *eng)
{
	int rc = start_pools(eng);

	if (rc == 0)
		rc = rsvc_start_all(eng, RSVC_CLASS_POOL);
	if (rc == 0) {
		pool_module_of(eng)->set_up = true;
		pool_replicas_started(eng);
		report_faulty_devices(eng);
	}
	return rc;
}

MAY_YIELD static void
pool_cleanup(struct engine *eng)
{
	pool_heal_stop(pool_module_of(eng));
	rsvc_stop_all(eng, RSVC_CLASS_POOL);
	pool_stop_all(eng);
}

const struct dss_module dss_module_pool = {
	.sm_name = "pool",
	.sm_mod_id = CRT_MOD_POOL,
	.sm_init = pool_init,
	.sm_fini = pool_fini,
	.sm_setup = pool_setup,
	.sm_cleanup = pool_cleanup,
	.sm_proto = &pool_proto,
	.sm_key = &pool_module_key,
	.sm_req_attr = pool_req_attr,
};
