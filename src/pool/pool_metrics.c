/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The metrics of pools.
 *
 * Invariants, checked by pool_metrics_check_invariants():
 *  1. A target's counters exist as long as its pool_child. Only the target's xstream changes them.
 *  2. The service's counters exist while the pool is in the module's list. Only xstream 0 changes them. pool_metrics_remove() runs
 *     after both kinds are out of use.
 * tests/system/test_metrics.py reads the metrics of running pools.
 */
#define D_LOGFAC LOG_FAC_POOL
#include "pool/pool_metrics.h"

#include <stdlib.h>
#include "base/invariants.h"
#include "base/log.h"
#include "base/telemetry.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_scrub.h"
#include "umem/umem.h"

#define SAMPLE_NS (5 * NSEC_PER_SEC)

enum { TGT_SCM_TOTAL, TGT_SCM_USED, TGT_NVME_TOTAL, TGT_NVME_USED, TGT_NVME_PACKED, TGT_SPACE_NR };

static const struct {
	const char *name, *desc, *units;
} scrub_metrics[] = {
	[POOL_SCRUB_PASSES] = {"scrubs_completed", "Passes over all data that have ended", "passes"},
	[POOL_SCRUB_BYTES] = {"bytes_scrubbed/total", "Bytes that passes have checked", "bytes"},
	[POOL_SCRUB_FOUND] = {"corruption/total", "Damaged blocks that passes and readers have found", "blocks"},
	[POOL_SCRUB_MENDED] = {"mended", "Blocks that were repaired from other replicas", "blocks"},
	[POOL_SCRUB_LEFT] = {"damaged", "Blocks that are known to be damaged, and not repaired", "blocks"},
};

struct pool_tgt_metrics {
	struct d_tm_node *ops[DS_POOL_OP_NR];
	struct d_tm_node *resent, *delayed, *delay_us, *refused;
	struct d_tm_node *bytes[2], *latency[2]; /* of DS_POOL_OP_UPDATE, DS_POOL_OP_FETCH */
	struct d_tm_node *space[TGT_SPACE_NR];
	struct d_tm_node *moved_out, *moved_in;
	struct d_tm_node *scrub[ARRAY_NR(scrub_metrics)];
};
static_assert(DS_POOL_OP_UPDATE == 0 && DS_POOL_OP_FETCH == 1, "indexes of bytes and latency");

const char *
ds_pool_op_name(enum ds_pool_op op)
{
	static const char *const names[DS_POOL_OP_NR] = {
#define DS_POOL_OP_NAME(id, name) [DS_POOL_OP_##id] = name,
		DS_POOL_OPS(DS_POOL_OP_NAME)
#undef DS_POOL_OP_NAME
	};

	D_ASSERT(op < DS_POOL_OP_NR);
	return names[op];
}

/* ---- of a target ---- */

struct adding {
	const struct ds_pool_child *child;
	int                         rc; /* the first failure */
};

static struct d_tm_node *
add(struct adding *a, enum d_tm_type type, const char *desc, const char *units, const char *dir, const char *name)
{
	struct ds_pool   *pool = a->child->spc_pool;
	struct d_tm_node *node = NULL;

	if (a->rc == 0)
		a->rc = d_tm_add_metric(dss_tm(pool->sp_engine), &node, type, desc, units, "pool/" DF_UUID "/%s%s/tgt_%u",
					DP_UUID(pool->sp_uuid), dir, name, a->child->spc_tgt_idx);
	return a->rc == 0 ? node : NULL;
}

static void
add_all(struct adding *a, struct pool_tgt_metrics *m)
{
	static const struct {
		const char *name, *desc;
	} space[TGT_SPACE_NR] = {
		[TGT_SCM_TOTAL] = {"scm_total", "Space for metadata"},
		[TGT_SCM_USED] = {"scm_used", "Space used by metadata"},
		[TGT_NVME_TOTAL] = {"nvme_total", "Space for data"},
		[TGT_NVME_USED] = {"nvme_used", "Space used by data"},
		[TGT_NVME_PACKED] = {"nvme_packed", "Space for data used by small values that have left the metadata"}};

	for (uint32_t i = 0; i < DS_POOL_OP_NR; i++)
		m->ops[i] = add(a, D_TM_COUNTER, "Requests for objects that were processed", "ops", "ops/", ds_pool_op_name(i));
	m->resent = add(a, D_TM_COUNTER, "Changes that clients have sent again", "updates", "resent", "");
	m->delayed = add(a, D_TM_COUNTER, "Requests that waited for max_iops or max_bw", "ops", "limits/", "delayed");
	m->delay_us = add(a, D_TM_COUNTER, "Time that requests waited for max_iops or max_bw", "us", "limits/", "delay");
	m->refused = add(a, D_TM_COUNTER, "Delayed requests whose clients were told to ask again", "ops", "limits/", "refused");
	m->bytes[0] = add(a, D_TM_COUNTER, "Bytes written", "bytes", "xferred/", "update");
	m->bytes[1] = add(a, D_TM_COUNTER, "Bytes read", "bytes", "xferred/", "fetch");
	for (uint32_t i = 0; i < 2; i++) {
		m->latency[i] = add(a, D_TM_STATS_GAUGE, "Time from a request to its answer", "us", "latency/", ds_pool_op_name(i));
		if (a->rc == 0)
			a->rc = d_tm_add_buckets(dss_tm(a->child->spc_pool->sp_engine), m->latency[i]);
	}
	for (uint32_t i = 0; i < TGT_SPACE_NR; i++)
		m->space[i] = add(a, D_TM_GAUGE, space[i].desc, "bytes", "vos_space/", space[i].name);
	m->moved_out = add(a, D_TM_COUNTER, "Small values that have left the metadata", "values", "vos_space/", "moved_out");
	m->moved_in =
		add(a, D_TM_COUNTER, "Small values that have come back into the metadata", "values", "vos_space/", "moved_in");
	for (uint32_t i = 0; i < ARRAY_NR(scrub_metrics); i++)
		m->scrub[i] = add(a, i == POOL_SCRUB_LEFT ? D_TM_GAUGE : D_TM_COUNTER, scrub_metrics[i].desc,
				  scrub_metrics[i].units, "scrubber/", scrub_metrics[i].name);
}

void
pool_tgt_metrics_sample(const struct ds_pool_child *child)
{
	struct vos_pool_info info;
	uint64_t             counts[POOL_SCRUB_COUNT_NR];

	if (child->spc_metrics == NULL)
		return;
	vos_pool_query(child->spc_vos, &info);
	d_tm_set_gauge(child->spc_metrics->space[TGT_SCM_TOTAL], info.scm_total);
	d_tm_set_gauge(child->spc_metrics->space[TGT_SCM_USED], info.scm_total - info.scm_free);
	d_tm_set_gauge(child->spc_metrics->space[TGT_NVME_TOTAL], info.nvme_total);
	d_tm_set_gauge(child->spc_metrics->space[TGT_NVME_USED], info.nvme_total - info.nvme_free);
	d_tm_set_gauge(child->spc_metrics->space[TGT_NVME_PACKED], info.nvme_packed);
	d_tm_set_counter(child->spc_metrics->moved_out, info.shelved_nr);
	d_tm_set_counter(child->spc_metrics->moved_in, info.returned_nr);
	pool_scrub_counts(child, counts);
	for (uint32_t i = 0; i < POOL_SCRUB_LEFT; i++)
		d_tm_set_counter(child->spc_metrics->scrub[i], counts[i]);
	d_tm_set_gauge(child->spc_metrics->scrub[POOL_SCRUB_LEFT], counts[POOL_SCRUB_LEFT]);
}

void
pool_tgt_metrics_open(struct ds_pool_child *child)
{
	struct adding a = {.child = child};

	child->spc_metrics = calloc(1, sizeof(*child->spc_metrics));
	if (child->spc_metrics == NULL)
		return;
	add_all(&a, child->spc_metrics);
	if (a.rc != 0)
		D_WARN("pool " DF_UUID ": target %u runs without some of its metrics: " DF_RC, DP_UUID(child->spc_pool->sp_uuid),
		       child->spc_tgt_idx, DP_RC(a.rc));
	pool_tgt_metrics_sample(child);
}

void
ds_pool_count(const struct ds_pool_child *child, enum ds_pool_op op, uint64_t bytes, uint64_t latency_us, bool resent)
{
	struct pool_tgt_metrics *m = child->spc_metrics;

	if (m == NULL)
		return;
	d_tm_own_count(m->ops[op], 1);
	if (resent)
		d_tm_own_count(m->resent, 1);
	if (op > DS_POOL_OP_FETCH)
		return;
	d_tm_own_count(m->bytes[op], bytes);
	d_tm_own_sample(m->latency[op], latency_us);
}

void
ds_pool_count_delayed(const struct ds_pool_child *child, uint64_t waited_us, bool refused)
{
	struct pool_tgt_metrics *m = child->spc_metrics;

	if (m == NULL)
		return;
	d_tm_own_count(m->delayed, 1);
	d_tm_own_count(m->delay_us, waited_us);
	d_tm_own_count(m->refused, refused);
}

/* ---- of the service, where it leads ---- */

#define SVC_METRICS(X)                                                                                                    \
	X(LEADER, "svc/leader", "Rank that leads the pool's service")                                                     \
	X(MAP_VERSION, "svc/map_version", "Version of the pool's map")                                                     \
	X(TOTAL_RANKS, "svc/total_ranks", "Ranks of the pool")                                                            \
	X(DEGRADED_RANKS, "svc/degraded_ranks", "Ranks of the pool with targets out of service")                          \
	X(TOTAL_TARGETS, "svc/total_targets", "Targets of the pool")                                                      \
	X(DRAINING_TARGETS, "svc/draining_targets", "Targets of the pool that are being emptied")                         \
	X(DISABLED_TARGETS, "svc/disabled_targets", "Targets of the pool that are out of service")                        \
	X(LACKING_TARGETS, "svc/lacking_targets", "Targets of the pool whose data lacks replicas until it is rebuilt")    \
	X(DATA_WAITING, "svc/data_waiting", "1 while some data is unavailable until excluded ranks return")               \
	X(DATA_LOST, "svc/data_lost", "1 while a possible loss of data is not accepted, or stripes have too few nodes")   \
	X(REBUILD_FAILING, "rebuild/failing", "1 while the rebuild repeats a step that fails")                            \
	X(REBUILD_ACTIVE, "rebuild/active", "1 while data is copied to restore redundancy or to use other ranks")         \
	X(REBUILD_OBJS, "rebuild/objs", "Objects that the last rebuild has copied")                                       \
	X(REBUILD_RECS, "rebuild/recs", "Records that the last rebuild has copied")                                       \
	X(REBUILD_BYTES, "rebuild/bytes", "Bytes that the last rebuild has copied")                                       \
	X(REBUILD_TODO, "rebuild/todo_objs", "Objects that the last rebuild has or had to copy; 0 before they are counted")
enum {
#define SVC_METRIC(id, path, desc) SVC_##id,
	SVC_METRICS(SVC_METRIC)
#undef SVC_METRIC
		SVC_METRIC_NR
};
static const struct {
	const char *path, *desc;
} svc_metrics[SVC_METRIC_NR] = {
#define SVC_METRIC(id, path, desc) [SVC_##id] = {path, desc},
	SVC_METRICS(SVC_METRIC)
#undef SVC_METRIC
};

static void
read_map(const struct pool_map *map, uint64_t v[SVC_METRIC_NR])
{
	v[SVC_MAP_VERSION] = pool_map_version(map);
	v[SVC_TOTAL_RANKS] = pool_map_rank_nr(map);
	v[SVC_TOTAL_TARGETS] = pool_map_target_nr(map);
	v[SVC_DRAINING_TARGETS] = pool_map_count(map, PO_COMP_ST_DRAIN);
	v[SVC_DISABLED_TARGETS] = pool_map_count(map, PO_ST_FAILED);
	v[SVC_REBUILD_ACTIVE] = pool_map_moves(map) || pool_map_count(map, PO_COMP_ST_UP) > 0;
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++)
		v[SVC_LACKING_TARGETS] += pool_target_lacks(pool_map_target(map, i));
	for (uint32_t i = 0; i < pool_map_rank_nr(map); i++) {
		const struct pool_domain *rank = pool_map_domain(map, i);
		bool                      failed = false;

		for (uint32_t t = 0; t < rank->tgt_nr && !failed; t++)
			failed = (pool_map_target(map, rank->tgt_first + t)->status & PO_ST_FAILED) != 0;
		v[SVC_DEGRADED_RANKS] += failed;
	}
}

/** Zeros where another rank leads: sums over ranks are those of the pool. */
static void
read_svc(struct engine *eng, const uuid_t uuid, uint64_t v[SVC_METRIC_NR])
{
	struct rsvc_hint hint;
	struct rsvc     *rsvc;
	struct pool_svc *svc;

	if (rsvc_lookup_leader(eng, RSVC_CLASS_POOL, uuid, &rsvc, &hint) != 0)
		return;
	svc = CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);
	v[SVC_LEADER] = crt_rank_self(dss_crt(eng));
	if (svc->ps_map != NULL)
		read_map(svc->ps_map, v);
	v[SVC_DATA_WAITING] = svc->ps_verdict.current == POOL_DATA_WAITING;
	v[SVC_DATA_LOST] = svc->ps_verdict.current == POOL_DATA_LOST;
	if (svc->ps_verdict.current == POOL_DATA_SERVED && svc->ps_map != NULL)
		v[SVC_DATA_LOST] = pool_stripes_lack_nodes(svc->ps_map, svc->ps_widest);
	v[SVC_REBUILD_FAILING] = svc->ps_rebuild_rc != 0;
	v[SVC_REBUILD_OBJS] = svc->ps_copied.objs;
	v[SVC_REBUILD_RECS] = svc->ps_copied.recs;
	v[SVC_REBUILD_BYTES] = svc->ps_copied.bytes;
	v[SVC_REBUILD_TODO] = svc->ps_copied.todo;
	rsvc_put_leader(rsvc);
}

static void
show_svc(const struct ds_pool *pool)
{
	uint64_t v[SVC_METRIC_NR] = {0};

	read_svc(pool->sp_engine, pool->sp_uuid, v);
	for (uint32_t i = 0; i < SVC_METRIC_NR; i++) {
		struct d_tm_node *node = NULL;

		if (d_tm_add_metric(dss_tm(pool->sp_engine), &node, D_TM_GAUGE, svc_metrics[i].desc,
				    i == SVC_REBUILD_BYTES ? "bytes" : "", "pool/" DF_UUID "/%s", DP_UUID(pool->sp_uuid),
				    svc_metrics[i].path) == 0)
			d_tm_set_gauge(node, v[i]);
	}
}

static void
count_svc(const struct ds_pool *pool, const char *name, uint64_t n)
{
	struct d_tm_node *node = NULL;

	if (d_tm_add_metric(dss_tm(pool->sp_engine), &node, D_TM_COUNTER, "Requests that the pool's service has processed", "ops",
			    "pool/" DF_UUID "/ops/%s", DP_UUID(pool->sp_uuid), name) == 0)
		d_tm_inc_counter(node, n);
}

void
ds_pool_count_svc(const crt_rpc_t *rpc, const char *name)
{
	const struct pool_in_head  *in = rpc->cr_input;
	const struct pool_out_head *out = rpc->cr_output;
	struct ds_pool             *pool;

	D_ASSERT_SYS_XS();
	if (!out->begun || out->rc != 0)
		return;
	pool = ds_pool_lookup(dss_engine(), in->pool.b);
	if (pool == NULL)
		return;
	count_svc(pool, name, 1);
	ds_pool_put(pool);
}

void
pool_metrics_add(const struct ds_pool *pool)
{
	static const char *const known[] = {"pool_connect", "pool_disconnect", "pool_evict", "pool_query", "cont_create",
					    "cont_destroy", "cont_open", "cont_close", "cont_query"};

	for (uint32_t i = 0; i < ARRAY_NR(known); i++)
		count_svc(pool, known[i], 0);
	show_svc(pool);
}

void
pool_metrics_remove(const struct ds_pool *pool)
{
	if (dss_tm(pool->sp_engine) != NULL)
		(void)!d_tm_remove(dss_tm(pool->sp_engine), "pool/" DF_UUID, DP_UUID(pool->sp_uuid));
}

/* ---- what is looked at now and then ---- */

/** What the target's pools share. */
static void
show_cache(const struct dss_xstream *dx, const struct umem_cache_stat *stat)
{
	const struct {
		const char    *name, *desc, *units;
		enum d_tm_type type;
		uint64_t       value;
	} metrics[] = {
		{"limit", "Memory that the target may keep metadata in", "bytes", D_TM_GAUGE, stat->limit_bytes},
		{"used", "Memory that the target keeps metadata in", "bytes", D_TM_GAUGE, stat->used_bytes},
		{"reads", "Pages of metadata that were read", "pages", D_TM_COUNTER, stat->read_nr},
		{"stalls", "Pages of metadata that the whole target waited for", "pages", D_TM_COUNTER, stat->stall_nr},
		{"writes", "Pages of metadata that were written", "pages", D_TM_COUNTER, stat->write_nr},
		{"drops", "Pages of metadata that gave way to others", "pages", D_TM_COUNTER, stat->drop_nr},
		{"lost", "Pages of metadata that were found damaged", "pages", D_TM_COUNTER, stat->lost_nr},
	};

	for (size_t i = 0; i < ARRAY_NR(metrics); i++) {
		struct d_tm_node *node = NULL;

		if (d_tm_add_metric(dss_tm(dx->dx_engine), &node, metrics[i].type, metrics[i].desc, metrics[i].units,
				    "mem/meta_cache/%s/tgt_%d", metrics[i].name, dx->dx_tgt_id) == 0)
			(metrics[i].type == D_TM_GAUGE ? d_tm_set_gauge : d_tm_set_counter)(node, metrics[i].value);
	}
}

/** Checks a shard whose metrics are about to be sampled. */
static void
pool_metrics_check_invariants(const struct pool_child *child)
{
	D_ASSERT(dss_self()->dx_tgt_id == (int)child->pub.spc_tgt_idx);
	D_ASSERT(!child->stopping && child->pub.spc_ref > 0 && child->pub.spc_pool->sp_ref > 0);
}

static void
tgt_tick(void *arg)
{
	struct pool_tls       *tls = arg;
	struct pool_child     *child;
	struct umem_cache_stat stat;

	if (dss_self()->dx_store.cache != NULL) {
		umem_cache_stat(dss_self()->dx_store.cache, &stat);
		show_cache(dss_self(), &stat);
	}
	d_list_for_each(child, &tls->children, pub.spc_link) {
		D_CHECK_INVARIANTS(pool_metrics_check_invariants(child));
		pool_tgt_metrics_sample(&child->pub);
	}
	ult_timer_arm(&tls->sampler, SAMPLE_NS);
}

void
pool_tgt_sampler_start(struct pool_tls *tls)
{
	tls->sampler = (struct ult_timer){.fn = tgt_tick, .arg = tls};
	ult_timer_arm(&tls->sampler, SAMPLE_NS);
}

static void
svc_tick(void *arg)
{
	struct pool_module *pm = arg;
	struct pool_entry  *entry;

	/* Only xstream 0, which we are, changes the list. */
	d_list_for_each(entry, &pm->pools, link)
		show_svc(&entry->pub);
	ult_timer_arm(&pm->sampler, SAMPLE_NS);
}

void
pool_svc_sampler_start(struct pool_module *pm)
{
	pm->sampler = (struct ult_timer){.fn = svc_tick, .arg = pm};
	ult_timer_arm(&pm->sampler, SAMPLE_NS);
}
