/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Pools on an engine: the record for all of it (ds_pool), and a shard on each target (ds_pool_child).
 *
 * Invariants, checked by pool_child_check_invariants():
 *  1. The module's lock protects its list of pools, and the members of ds_pool that change (map, ranks). pool_start() and
 *     pool_stop() run on xstream 0, one at a time. After all pools were stopped, none starts; otherwise a pool that is being
 *     created while its engine stops would stay open.
 *  2. A child belongs to its target's xstream. It is in that xstream's list from the end of its opening to the start of its
 *     closing. Closing waits until no reference is left.
 *  3. A child holds a reference to its ds_pool. The list of pools holds another.
 * tests/unit/pool/pool_service_test.c creates, restarts and destroys pools in running engines.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/hlc.h"
#include "base/invariants.h"
#include "base/log.h"
#include "base/planted.h"
#include "base/prop_table.h"
#include "base/uuid.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_losses.h"
#include "pool/pool_lost_keys.h"
#include "pool/pool_scrub.h"
#include "umem/umem.h"
#include "vos/vos_lost.h"
#include "vos/vos_probe.h"

#define BEHIND_TIMEOUT_S 30

struct pool_module *
pool_module_of(struct engine *eng)
{
	struct pool_module *pm = dss_module_data(eng, CRT_MOD_POOL);

	D_ASSERT(pm != NULL);
	return pm;
}

const struct ds_pool_dtx_ops *
ds_pool_dtx_ops(struct engine *eng)
{
	const struct ds_pool_dtx_ops *const *data = dss_module_data(eng, CRT_MOD_DTX);

	return data == NULL ? NULL : *data;
}

/* ---- children ---- */

void *
pool_tls_init(struct dss_xstream *dx)
{
	struct pool_tls *tls = malloc(sizeof(*tls));

	if (tls == NULL)
		return NULL;
	d_list_init(&tls->children);
	pool_tgt_sampler_start(tls);
	return tls;
}

MAY_YIELD void
pool_tls_fini(struct dss_xstream *dx, void *data)
{
	struct pool_tls *tls = data;

	D_ASSERT(d_list_empty(&tls->children));
	ult_timer_cancel(&tls->sampler);
	free(tls);
}

/** Invariants 2 and 3 */
static void
child_check(const struct pool_child *child)
{
	D_ASSERT(dss_self()->dx_tgt_id == (int)child->pub.spc_tgt_idx);
	D_ASSERT(child->pub.spc_ref > 0);
	D_ASSERT(child->pub.spc_pool->sp_ref > 0);
}

/** Checks a child that has been opened completely. */
static void
pool_child_check_invariants(const struct pool_child *child)
{
	child_check(child);
	D_ASSERT(child->pub.spc_tgt_idx < child->pub.spc_pool->sp_tgt_nr);
	D_ASSERT(d_list_empty(&child->pub.spc_link) == child->stopping);
}

static struct pool_child *
child_find(const uuid_t uuid)
{
	struct pool_tls   *tls = dss_module_tls(&pool_module_key);
	struct pool_child *child;

	d_list_for_each(child, &tls->children, pub.spc_link) {
		if (d_uuid_equal(child->pub.spc_pool->sp_uuid, uuid))
			return child;
	}
	return NULL;
}

struct ds_pool_child *
ds_pool_child_lookup(const uuid_t uuid)
{
	struct pool_child *child = child_find(uuid);

	if (child == NULL)
		return NULL;
	child_check(child);
	D_ASSERT(!child->stopping);
	child->pub.spc_ref++;
	return &child->pub;
}

void
ds_pool_child_put(struct ds_pool_child *pub)
{
	struct pool_child *child = CONTAINER_OF(pub, struct pool_child, pub);

	child_check(child);
	if (--pub->spc_ref == 0) {
		D_ASSERT(child->stopping);
		ult_eventual_set(&child->idle, 0);
	}
}

static void
child_free(struct pool_child *child)
{
	ds_pool_put(child->pub.spc_pool);
	free(child->pub.spc_metrics);
	free(child->scrub);
	free(child->suppliers.v);
	free(child);
}

/** Epochs given from here on must be above those that are stored, whatever the wall clock says. */
static int
clock_follow(struct ds_pool *pool, const struct vos_pool *vos)
{
	int rc = D_PLANTED(D_PLANTED_CLOCK_BACK) ? 0 : hlc_follow(dss_hlc(pool->sp_engine), vos_pool_epoch_max(vos));
	uint64_t known = pool->sp_opened_epoch;

	while (known < vos_pool_epoch_max(vos) &&
	       !atomic_compare_exchange_weak(&pool->sp_opened_epoch, &known, vos_pool_epoch_max(vos)))
		continue;
	if (rc != 0)
		D_ERROR("pool " DF_UUID ": its data is dated after 2055, or 30 years after the system time; check the clocks",
			DP_UUID(pool->sp_uuid));
	return rc;
}

/** On the target's xstream, by an update. */
static void
child_full(void *arg)
{
	struct ds_pool_child *child = arg;
	struct ds_pool       *pool = child->spc_pool;
	struct dss_ras        event = {.id = "pool_space_low", .sev = DSS_RAS_WARNING, .of_rank = true, .pool = pool->sp_uuid};

	dss_ras(pool->sp_engine, &event, "the pool is %u %% full: target %u of rank %u. Grow or extend it, or delete data",
		VOS_FULL_PCT, child->spc_tgt_idx, crt_rank_self(dss_crt(pool->sp_engine)));
}

MAY_YIELD static int
child_open(struct ds_pool *pool, uint32_t tgt, bool is_damaged)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(pool->sp_engine)->cont_ops;
	const struct ds_pool_dtx_ops  *dtx_ops = ds_pool_dtx_ops(pool->sp_engine);
	struct pool_tls               *tls = dss_module_tls(&pool_module_key);
	struct pool_child             *child = calloc(1, sizeof(*child));
	int                            rc;

	if (child == NULL)
		return -DER_NOMEM;
	child->pub.spc_tgt_idx = tgt;
	child->pub.spc_ref = 1;
	d_list_init(&child->pub.spc_link);
	d_list_init(&child->pub.spc_cont_list);
	ult_eventual_init(&child->idle);
	child->pub.spc_damaged = is_damaged;
	rc = (is_damaged ? vos_pool_open_damaged : vos_pool_open)(&dss_self()->dx_store, pool->sp_uuid, &child->pub.spc_vos);
	if (rc != 0) {
		free(child);
		return rc;
	}
	pool->sp_ref++;
	child->pub.spc_pool = pool;
	vos_pool_set_full_fn(child->pub.spc_vos, child_full, &child->pub);
	vos_pool_set_shelving(child->pub.spc_vos, dss_shelving(pool->sp_engine));
	rc = clock_follow(pool, child->pub.spc_vos);
	if (rc == 0)
		rc = pool_scrub_open(&child->pub);
	if (rc == 0 && dtx_ops != NULL)
		rc = dtx_ops->child_open(&child->pub);
	if (rc == 0 && ops != NULL)
		rc = ops->child_open(&child->pub);
	if (rc != 0) {
		if (child->pub.spc_dtx != NULL) {
			dtx_ops->child_close(&child->pub);
			dtx_ops->child_gone(&child->pub);
		}
		vos_pool_close(child->pub.spc_vos);
		child_free(child);
		return rc;
	}
	pool_tgt_metrics_open(&child->pub);
	d_list_add_tail(&child->pub.spc_link, &tls->children);
	D_CHECK_INVARIANTS(pool_child_check_invariants(child));
	if (dtx_ops != NULL)
		dtx_ops->child_start(&child->pub);
	return 0;
}

static uint64_t
lost_page_nr(void)
{
	struct umem_cache_stat stat = {0};

	if (dss_self()->dx_store.cache != NULL)
		umem_cache_stat(dss_self()->dx_store.cache, &stat);
	return stat.lost_nr;
}

/** Errors: DF_INVAL also if any step of the opening has needed a lost page */
MAY_YIELD static int
child_start_on(void *arg, uint32_t tgt)
{
	struct ds_pool *pool = arg;
	uint64_t        lost_nr = lost_page_nr();
	int             rc;

	if (tgt >= pool->sp_tgt_nr || child_find(pool->sp_uuid) != NULL)
		return 0;
	rc = child_open(pool, tgt, false);
	if (rc == -DER_IO && lost_page_nr() != lost_nr)
		rc = -DER_DF_INVAL;
	if (rc != 0)
		D_ERROR("pool " DF_UUID ": its shard on target %u cannot be opened: " DF_RC, DP_UUID(pool->sp_uuid), tgt,
			DP_RC(rc));
	return rc;
}

MAY_YIELD static int
child_stop_on(void *arg, uint32_t tgt)
{
	struct ds_pool                *pool = arg;
	const struct ds_pool_cont_ops *ops = pool_module_of(pool->sp_engine)->cont_ops;
	const struct ds_pool_dtx_ops  *dtx_ops = ds_pool_dtx_ops(pool->sp_engine);
	struct pool_child             *child = child_find(pool->sp_uuid);

	if (child == NULL)
		return 0;
	child_check(child);
	D_ASSERT(!child->stopping);
	d_list_del(&child->pub.spc_link);
	child->stopping = true;
	if (dtx_ops != NULL)
		dtx_ops->child_close(&child->pub);
	if (ops != NULL)
		ops->child_close(&child->pub);
	pool_scrub_stop(&child->pub);
	D_CHECK_INVARIANTS(pool_child_check_invariants(child));
	ds_pool_child_put(&child->pub);
	(void)ult_eventual_wait(&child->idle);
	D_ASSERT(child->pub.spc_ref == 0);
	if (dtx_ops != NULL)
		dtx_ops->child_gone(&child->pub);
	if (ops != NULL)
		ops->child_gone(&child->pub);
	vos_pool_close(child->pub.spc_vos);
	child_free(child);
	return 0;
}

MAY_YIELD int
pool_child_close(struct ds_pool *pool, uint32_t tgt)
{
	return child_stop_on(pool, tgt);
}

MAY_YIELD int
pool_child_open(struct ds_pool *pool, uint32_t tgt)
{
	return child_start_on(pool, tgt);
}

MAY_YIELD int
pool_child_open_damaged(struct ds_pool *pool, uint32_t tgt)
{
	D_ASSERT(child_find(pool->sp_uuid) == NULL);
	return child_open(pool, tgt, true);
}

/** On all targets; there is no way to go on without. */
MAY_YIELD static void
children_stop(struct engine *eng, struct ds_pool *pool)
{
	while (dss_tgt_collective(eng, child_stop_on, pool) == -DER_NOMEM)
		ult_sleep_ns(10 * NSEC_PER_MSEC);
}

/* ---- pools ---- */

static struct ds_pool *
pool_alloc(struct engine *eng, const uuid_t uuid, uint32_t tgt_nr)
{
	struct pool_entry *entry = calloc(1, sizeof(*entry) + dss_tgt_nr(eng) * sizeof(entry->is_missing[0]));

	if (entry == NULL)
		return NULL;
	d_uuid_copy(entry->pub.sp_uuid, uuid);
	entry->pub.sp_engine = eng;
	entry->pub.sp_tgt_nr = tgt_nr;
	entry->pub.sp_ref = 1;
	entry->pub.sp_reclaim = DAOS_RECLAIM_LAZY;
	entry->pub.sp_tgt_status = calloc(dss_tgt_nr(eng), sizeof(*entry->pub.sp_tgt_status));
	entry->shards = calloc(dss_tgt_nr(eng), sizeof(*entry->shards));
	if (entry->pub.sp_tgt_status == NULL || entry->shards == NULL) {
		free(entry->pub.sp_tgt_status);
		free(entry->shards);
		free(entry);
		return NULL;
	}
	for (uint32_t i = 0; i < dss_tgt_nr(eng); i++)
		entry->pub.sp_tgt_status[i] = PO_COMP_ST_UPIN; /* until a map says otherwise */
	d_list_init(&entry->link);
	return &entry->pub;
}

void
ds_pool_put(struct ds_pool *pool)
{
	D_ASSERT(pool->sp_ref > 0);
	if (--pool->sp_ref > 0)
		return;
	if (pool->sp_map != NULL)
		pool_map_decref(pool->sp_map);
	d_rank_list_free(pool->sp_svc_ranks);
	pool_losses_free(pool->sp_losses);
	free(pool->sp_tgt_status);
	free(CONTAINER_OF(pool, struct pool_entry, pub)->shards);
	free(CONTAINER_OF(pool, struct pool_entry, pub));
}

static struct pool_entry *
entry_find(struct pool_module *pm, const uuid_t uuid)
{
	struct pool_entry *entry;

	d_list_for_each(entry, &pm->pools, link) {
		if (d_uuid_equal(entry->pub.sp_uuid, uuid))
			return entry;
	}
	return NULL;
}

struct ds_pool *
ds_pool_lookup(struct engine *eng, const uuid_t uuid)
{
	struct pool_module *pm = pool_module_of(eng);
	struct pool_entry  *entry;

	pthread_mutex_lock(&pm->lock);
	entry = entry_find(pm, uuid);
	if (entry != NULL)
		entry->pub.sp_ref++;
	pthread_mutex_unlock(&pm->lock);
	return entry == NULL ? NULL : &entry->pub;
}

struct pool_map *
ds_pool_map_get(struct ds_pool *pool)
{
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	struct pool_map    *map;

	pthread_mutex_lock(&pm->lock);
	map = pool->sp_map == NULL ? NULL : pool_map_addref(pool->sp_map);
	pthread_mutex_unlock(&pm->lock);
	return map;
}

MAY_YIELD int
ds_pool_svc_ranks(struct ds_pool *pool, d_rank_list_t **ret_ranks)
{
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	int                 rc = -DER_NONEXIST;

	pthread_mutex_lock(&pm->lock);
	if (pool->sp_svc_ranks != NULL)
		rc = d_rank_list_dup(pool->sp_svc_ranks, ret_ranks);
	pthread_mutex_unlock(&pm->lock);
	return rc == -DER_NONEXIST ? ds_mgmt_pool_svc(pool->sp_engine, pool->sp_uuid, ret_ranks) : rc;
}

static const uint32_t shard_props[] = {DAOS_PROP_PO_DATA_THRESH, DAOS_PROP_PO_SPACE_RB, DAOS_PROP_PO_SCRUB_MODE,
				       DAOS_PROP_PO_SCRUB_FREQ, DAOS_PROP_PO_SCRUB_THRESH};

struct apply {
	struct ds_pool    *pool;
	const daos_prop_t *prop;
	uint64_t           data_thresh, space_rb;
};

MAY_YIELD static int
apply_on(void *arg, uint32_t tgt)
{
	struct apply         *apply = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(apply->pool->sp_uuid);

	if (child == NULL)
		return 0;
	if (apply->data_thresh != UINT64_MAX)
		vos_pool_set_data_thresh(child->spc_vos, apply->data_thresh);
	if (apply->space_rb != UINT64_MAX)
		vos_pool_set_reserve(child->spc_vos, apply->space_rb);
	pool_scrub_told(child, apply->prop);
	if (ds_pool_dtx_ops(apply->pool->sp_engine) != NULL)
		ds_pool_dtx_ops(apply->pool->sp_engine)->child_told(child);
	ds_pool_child_put(child);
	return 0;
}

MAY_YIELD void
pool_apply_props(struct ds_pool *pool, const daos_prop_t *prop)
{
	struct apply apply = {.pool = pool, .prop = prop};

	D_ASSERT_SYS_XS();
	static_assert(ARRAY_NR(shard_props) == ARRAY_NR(pool->sp_shard_props), "each property has a value");
	for (uint32_t i = 0; i < ARRAY_NR(shard_props); i++)
		pool->sp_shard_props[i] =
			prop_list_num(prop, shard_props[i], pool->sp_has_props ? pool->sp_shard_props[i] : UINT64_MAX);
	pool->sp_has_props = true;
	pool->sp_reclaim = prop_list_num(prop, DAOS_PROP_PO_RECLAIM, pool->sp_reclaim);
	pool->sp_reint_mode = prop_list_num(prop, DAOS_PROP_PO_REINT_MODE, pool->sp_reint_mode);
	apply.data_thresh = prop_list_num(prop, DAOS_PROP_PO_DATA_THRESH, UINT64_MAX);
	apply.space_rb = prop_list_num(prop, DAOS_PROP_PO_SPACE_RB, UINT64_MAX);
	(void)!dss_tgt_collective(pool->sp_engine, apply_on, &apply);
}

MAY_YIELD void
pool_reapply_props(struct ds_pool *pool)
{
	struct daos_prop_entry entries[ARRAY_NR(shard_props)];
	daos_prop_t            prop = {.dpp_entries = entries};

	if (!pool->sp_has_props)
		return;
	for (uint32_t i = 0; i < ARRAY_NR(shard_props); i++)
		if (pool->sp_shard_props[i] != UINT64_MAX)
			entries[prop.dpp_nr++] =
				(struct daos_prop_entry){.dpe_type = shard_props[i], .dpe_val = pool->sp_shard_props[i]};
	pool_apply_props(pool, &prop);
}

MAY_YIELD int
ds_pool_learn_props(struct ds_pool *pool, const d_iov_t *props)
{
	daos_prop_t *prop = NULL;
	int          rc = 0;

	if (!pool->sp_has_props && props->iov_len > 0)
		rc = prop_list_decode(props->iov_buf, props->iov_len, &prop);
	if (prop != NULL)
		pool_apply_props(pool, prop);
	daos_prop_free(prop);
	return rc;
}

/** Of our targets, for requests that come now. */
static void
note_status(struct ds_pool *pool, const struct pool_map *map)
{
	d_rank_t self = crt_rank_self(dss_crt(pool->sp_engine));

	while (pool->sp_tgt_nr < dss_tgt_nr(pool->sp_engine) && pool_map_find(map, self, pool->sp_tgt_nr) != NULL) {
		pool_missing_of(pool)[pool->sp_tgt_nr] = true;
		pool->sp_tgt_nr++;
	}
	pool->sp_moving = pool_map_moves(map);
	pool->sp_copy_nr += !pool->sp_filling && pool_map_is_copying(map);
	if (!pool_map_is_copying(map))
		pool->sp_crowded_nr = 0;
	pool->sp_filling = pool->sp_moving || pool_map_count(map, PO_COMP_ST_UP) > 0;
	pool->sp_shared = pool_map_rank_nr(map) > 1;
	pool->sp_degraded = pool_map_has_history(map) || pool_map_count(map, PO_ST_FAILED | PO_COMP_ST_UP) > 0;
	if (pool_map_count(map, PO_COMP_ST_DOWN | PO_COMP_ST_UP) == 0)
		pool->sp_apart_clock = 0;
	else if (pool->sp_apart_clock == 0)
		pool->sp_apart_clock = hlc_get(dss_hlc(pool->sp_engine));
	for (uint32_t i = 0; i < pool->sp_tgt_nr; i++) {
		const struct pool_target *tgt = pool_map_find(map, self, i);

		pool->sp_tgt_status[i] = tgt == NULL ? PO_COMP_ST_DOWNOUT : tgt->status;
	}
}

/** Take @map. */
static void
set_map_and_ranks(struct ds_pool *pool, struct pool_map *map, const d_rank_list_t *svc_ranks)
{
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	d_rank_list_t      *ranks = NULL, *old_ranks = NULL;
	struct pool_map    *old = map;

	if (svc_ranks != NULL && d_rank_list_dup(svc_ranks, &ranks) != 0)
		ranks = NULL; /* the old ones lead to the leader as well */
	pthread_mutex_lock(&pm->lock);
	if (map != NULL && pool_map_version(map) > pool->sp_map_version) {
		old = pool->sp_map;
		D_ASSERT(old == NULL || pool_map_version(old) == pool->sp_map_version);
		pool->sp_map = map;
		note_status(pool, map);
		pool->sp_map_clock = hlc_get(dss_hlc(pool->sp_engine));
		pool->sp_map_version = pool_map_version(map);
	}
	if (ranks != NULL) {
		old_ranks = pool->sp_svc_ranks;
		pool->sp_svc_ranks = ranks;
	}
	pthread_mutex_unlock(&pm->lock);
	if (old != NULL)
		pool_map_decref(old);
	d_rank_list_free(old_ranks);
}

int
ds_pool_learn(struct ds_pool *pool, const d_iov_t *map_iov, const d_iov_t *losses, const d_rank_list_t *svc_ranks)
{
	struct pool_map *map = NULL;
	int              rc = 0;
	uint32_t         version = pool->sp_map_version;

	if (losses->iov_len > 0) {
		pthread_mutex_lock(&pool_module_of(pool->sp_engine)->lock);
		rc = pool_losses_learn(&pool->sp_losses, losses->iov_buf, losses->iov_len);
		pthread_mutex_unlock(&pool_module_of(pool->sp_engine)->lock);
	}
	if (rc == 0 && map_iov->iov_len > 0)
		rc = pool_map_unpack(map_iov->iov_buf, map_iov->iov_len, &map);
	if (rc == 0)
		set_map_and_ranks(pool, map, svc_ranks);
	if (pool->sp_map_version != version)
		pool_missing_tend(pool);
	return rc;
}

/* ---- news that were lost ---- */

MAY_YIELD static int
ask_service(struct ds_pool *pool)
{
	struct pool_query_in   in = {.map_version = pool->sp_map_version};
	struct pool_query_out *out;
	d_rank_list_t         *ranks;
	crt_rpc_t             *rpc;
	int                    rc = ds_pool_svc_ranks(pool, &ranks);

	if (rc != 0)
		return rc;
	d_uuid_copy(in.pool.b, pool->sp_uuid);
	rc = ds_pool_svc_call(ranks, POOL_OPC(POOL_QUERY), &in, sizeof(in), BEHIND_TIMEOUT_S, &rpc);
	d_rank_list_free(ranks);
	if (rc != 0)
		return rc;
	out = rpc->cr_output;
	rc = ds_pool_learn(pool, &out->map, &out->losses, out->svc_ranks);
	crt_req_decref(rpc);
	return rc;
}

/** A shard gets requests while the other shards open or close. The pool is not in the list then, and a later request asks again. */
MAY_YIELD static void
behind_ult(void *arg)
{
	struct ds_pool     *pool = arg;
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	int                 rc;

	D_ASSERT_SYS_XS();
	D_ASSERT(pool->sp_asking);
	if (!d_list_empty(&CONTAINER_OF(pool, struct pool_entry, pub)->link)) {
		pm->heal_nr++;
		rc = pm->heal_stopping ? -DER_SHUTDOWN : ask_service(pool);
		pool_heal_left(pm);
		if (rc != 0)
			D_WARN("pool " DF_UUID ": cannot fetch the newer pool map from the service: " DF_RC, DP_UUID(pool->sp_uuid),
			       DP_RC(rc));
	}
	pool->sp_asking = false;
	ds_pool_put(pool);
}

void
ds_pool_behind(struct ds_pool *pool)
{
	if (atomic_exchange(&pool->sp_asking, true))
		return;
	pool->sp_ref++;
	if (dss_ult_create(pool->sp_engine, DSS_TAG_SYS, ULT_POOL_GENERIC, behind_ult, pool, NULL) == 0)
		return;
	pool->sp_asking = false;
	pool->sp_ref--; /* The caller has a reference too. */
}

struct start {
	struct ds_pool *pool;
	enum { START_INTACT, START_LACKS_KEYS, START_DAMAGED } *damaged; /**< [sp_tgt_nr] */
};

/** The cause may pass, so the shard is absent until the next start, like one on a disk with a loose cable. */
static int
unopened_note(struct ds_pool *pool, uint32_t tgt, int rc)
{
	CONTAINER_OF(pool, struct pool_entry, pub)->shards[tgt].open_rc = rc;
	pool_missing_of(pool)[tgt] = true;
	return 0;
}

MAY_YIELD static int
start_on(void *arg, uint32_t tgt)
{
	struct start *start = arg;
	int           rc = child_start_on(start->pool, tgt);
	struct pool_child *child = child_find(start->pool->sp_uuid);

	pool_missing_of(start->pool)[tgt] = pool_shard_is_missing(start->pool, tgt, rc);
	if (rc == 0 && child != NULL && (vos_pool_lost_nr(child->pub.spc_vos) > 0 || pool_scrub_renews_list(&child->pub)))
		start->damaged[tgt] = START_LACKS_KEYS;
	/* If the pool did not start, its service would conclude that this rank has lost its data. */
	if (rc != 0 && !pool_tgt_is_usable(start->pool, tgt))
		return 0;
	if (rc != -DER_DF_INVAL && rc != -DER_CSUM)
		return rc == 0 || start->pool->sp_creating ? rc : unopened_note(start->pool, tgt, rc);
	start->damaged[tgt] = START_DAMAGED;
	return 0;
}

/** All but those that are damaged, missing or on a faulty device, or none. */
MAY_YIELD static int
children_start(struct ds_pool *pool)
{
	struct start start = {.pool = pool, .damaged = calloc(pool->sp_tgt_nr, sizeof(*start.damaged))};
	int          rc = start.damaged == NULL ? -DER_NOMEM : dss_tgt_collective(pool->sp_engine, start_on, &start);

	for (uint32_t t = 0; t < pool->sp_tgt_nr && rc == 0; t++)
		if (start.damaged[t] != START_INTACT)
			rc = start.damaged[t] == START_DAMAGED ? pool_shard_damaged(pool, t) : pool_shard_lost_keys(pool, t);
	free(start.damaged);
	if (rc != 0)
		children_stop(pool->sp_engine, pool);
	return rc;
}

MAY_YIELD static int
start_locked(struct engine *eng, const uuid_t uuid, uint32_t tgt_nr, bool created)
{
	struct pool_module *pm = pool_module_of(eng);
	struct ds_pool     *pool = ds_pool_lookup(eng, uuid);
	int                 rc;

	D_ASSERT_SYS_XS();
	D_ASSERT(tgt_nr <= dss_tgt_nr(eng));
	if (pool != NULL) {
		ds_pool_put(pool);
		return 0;
	}
	pool = pool_alloc(eng, uuid, tgt_nr);
	if (pool == NULL)
		return -DER_NOMEM;
	pool->sp_creating = created;
	rc = children_start(pool);
	pool->sp_creating = false;
	if (rc != 0) {
		pool_metrics_remove(pool);
		ds_pool_put(pool);
		return rc;
	}
	pool_metrics_add(pool);
	pthread_mutex_lock(&pm->lock);
	d_list_add_tail(&CONTAINER_OF(pool, struct pool_entry, pub)->link, &pm->pools);
	pthread_mutex_unlock(&pm->lock);
	return 0;
}

MAY_YIELD static int
start_unless_stopping(struct engine *eng, const uuid_t uuid, uint32_t tgt_nr, bool created)
{
	struct pool_module *pm = pool_module_of(eng);
	int                 rc;

	ult_mutex_lock(&pm->start_stop);
	rc = pm->stopping ? -DER_SHUTDOWN : start_locked(eng, uuid, tgt_nr, created);
	ult_mutex_unlock(&pm->start_stop);
	return rc;
}

MAY_YIELD int
pool_start(struct engine *eng, const uuid_t uuid, uint32_t tgt_nr)
{
	return start_unless_stopping(eng, uuid, tgt_nr, false);
}

MAY_YIELD int
pool_start_created(struct engine *eng, const uuid_t uuid, uint32_t tgt_nr)
{
	return start_unless_stopping(eng, uuid, tgt_nr, true);
}

MAY_YIELD static void
stop_locked(struct engine *eng, const uuid_t uuid)
{
	struct pool_module *pm = pool_module_of(eng);
	struct pool_entry  *entry;

	D_ASSERT_SYS_XS();
	pthread_mutex_lock(&pm->lock);
	entry = entry_find(pm, uuid);
	if (entry != NULL)
		d_list_del(&entry->link);
	pthread_mutex_unlock(&pm->lock);
	if (entry == NULL)
		return;
	D_ASSERT(entry->pub.sp_ref > 0);
	children_stop(eng, &entry->pub);
	if (pm->cont_ops != NULL)
		pm->cont_ops->pool_stopped(&entry->pub);
	pool_metrics_remove(&entry->pub);
	ds_pool_put(&entry->pub);
}

MAY_YIELD void
pool_stop(struct engine *eng, const uuid_t uuid)
{
	struct pool_module *pm = pool_module_of(eng);

	ult_mutex_lock(&pm->start_stop);
	stop_locked(eng, uuid);
	ult_mutex_unlock(&pm->start_stop);
}

MAY_YIELD static void
stop_each(struct engine *eng)
{
	struct pool_module *pm = pool_module_of(eng);
	struct pool_entry  *entry;
	uuid_t              uuid;

	for (;;) {
		pthread_mutex_lock(&pm->lock);
		entry = d_list_first(&pm->pools, struct pool_entry, link);
		if (entry != NULL)
			d_uuid_copy(uuid, entry->pub.sp_uuid);
		pthread_mutex_unlock(&pm->lock);
		if (entry == NULL)
			return;
		stop_locked(eng, uuid);
	}
}

MAY_YIELD void
pool_stop_all(struct engine *eng)
{
	struct pool_module *pm = pool_module_of(eng);

	ult_mutex_lock(&pm->start_stop);
	pm->stopping = true;
	stop_each(eng);
	D_ASSERT(d_list_empty(&pm->pools));
	ult_mutex_unlock(&pm->start_stop);
}

/* ---- space ---- */

struct tgts_space {
	const unsigned char *uuid;
	uint64_t            *v;
	_Atomic uint64_t     scrub[POOL_SCRUB_COUNT_NR];
};

MAY_YIELD static int
space_on(void *arg, uint32_t tgt)
{
	struct tgts_space    *space = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(space->uuid);
	struct vos_pool_info  info;
	uint64_t             *v = &space->v[4 * tgt];
	uint64_t              counts[POOL_SCRUB_COUNT_NR];

	if (child == NULL)
		return 0;
	vos_pool_query(child->spc_vos, &info);
	v[0] = info.scm_total;
	v[1] = info.scm_free;
	v[2] = info.nvme_total;
	v[3] = info.nvme_free;
	pool_scrub_counts(child, counts);
	for (uint32_t i = 0; i < POOL_SCRUB_COUNT_NR; i++)
		space->scrub[i] += counts[i];
	ds_pool_child_put(child);
	return 0;
}

MAY_YIELD int
pool_tgts_space(struct engine *eng, const uuid_t uuid, uint64_t **ret_v, uint32_t *ret_nr, uint64_t *scrub)
{
	struct ds_pool   *pool = ds_pool_lookup(eng, uuid);
	struct tgts_space space = {.uuid = uuid};
	int               rc;

	if (pool == NULL)
		return -DER_NONEXIST;
	space.v = calloc(dss_tgt_nr(eng), 4 * sizeof(*space.v));
	rc = space.v == NULL ? -DER_NOMEM : dss_tgt_collective(eng, space_on, &space);
	if (rc != 0) {
		free(space.v);
	} else {
		*ret_v = space.v;
		*ret_nr = 4 * pool->sp_tgt_nr;
	}
	for (uint32_t i = 0; scrub != NULL && i < POOL_SCRUB_COUNT_NR; i++)
		scrub[i] += space.scrub[i];
	ds_pool_put(pool);
	return rc;
}
