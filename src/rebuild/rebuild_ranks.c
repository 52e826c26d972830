/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How the driver talks to the engines, and finds out which ranks are dead or back. */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include "base/log.h"
#include "platform/platform.h"
#include "pool/pool_stall.h"
#include "rdb/rdb.h"
#include "rebuild/rebuild_svc.h"

#define JOB_TIMEOUT_S   5
#define PROBE_TIMEOUT_S 1                   /**< A silent rank delays the driver by this time, each time that it is probed. */
#define START_WAIT_NS   (20 * NSEC_PER_SEC) /**< A rank that has not joined the system by then counts as dead. */
#define READY_WAIT_NS   (10 * NSEC_PER_SEC) /**< So long a returning rank that cannot complete its job holds up the others. */
#define REFUSAL_NR_MAX  3u
#define SHUN_NS_MAX     (30 * NSEC_PER_SEC)
#define RETIRED_NS      (5 * NSEC_PER_SEC) /**< Ranks whose data has moved away are probed at this interval. */

static uint32_t
index_of(const struct rebuild_driver *driver, d_rank_t rank)
{
	const struct pool_domain *dom = pool_map_find_rank(driver->map, rank);

	return dom == NULL ? UINT32_MAX : (uint32_t)(dom - pool_map_domain(driver->map, 0));
}

/* ---- jobs ---- */

struct job_cast {
	struct rebuild_driver  *driver;
	struct pool_tgt_heal_in in;
};

static void
unusable_note(struct rebuild_driver *driver, uint32_t idx, struct crt_u32_array tgts)
{
	const struct pool_domain *dom = pool_map_domain(driver->map, idx);

	driver->engines[idx].lacks_disk = tgts.nr > 0;
	memset(&driver->unusable[dom->tgt_first], 0, dom->tgt_nr * sizeof(*driver->unusable));
	for (uint32_t i = 0; i < tgts.nr; i++)
		if (tgts.v[i] < dom->tgt_nr)
			driver->unusable[dom->tgt_first + tgts.v[i]] = true;
}

static int
job_answered(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	struct job_cast                *cast = arg;
	struct rebuild_engine          *engine = &cast->driver->engines[index_of(cast->driver, rank)];
	const struct pool_tgt_heal_out *out = rc == 0 ? rpc->cr_output : NULL;

	engine->rc = out == NULL ? rc : out->rc;
	if (out != NULL && out->rc == 0)
		unusable_note(cast->driver, index_of(cast->driver, rank), out->unusable);
	if (cast->in.what == POOL_HEAL_PROBE && (engine->rc == 0 || engine->rc == -DER_INVAL)) {
		engine->is_old = engine->rc != 0;
		engine->is_release_4 = out != NULL && out->is_release_4;
		engine->rc = 0;
	}
	if (cast->in.what == POOL_HEAL_CLEAN && engine->rc == 0 && out != NULL) {
		(void)d_rank_list_del(&cast->driver->svc->ps_keepers, rank);
		if (out->kept_nr > 0)
			engine->rc = d_rank_list_append(&cast->driver->svc->ps_keepers, rank);
	}
	if (cast->in.what >= POOL_HEAL_SALVAGE && out != NULL && out->rc == -DER_INVAL && !out->is_release_4)
		engine->rc = 0;
	if ((cast->in.what == POOL_HEAL_FILL || cast->in.what == POOL_HEAL_ROUND) && out != NULL && engine->rc != -DER_AGAIN &&
	    engine->rc != -DER_UNINIT)
		engine->copied = (struct pool_copied){.objs = out->objs, .recs = out->recs, .bytes = out->bytes, .todo = out->todo};
	D_DEBUG("pool " DF_UUID ": job %u on rank %u, map version %u: " DF_RC, DP_UUID(cast->in.pool.b), cast->in.what, rank,
		cast->in.version, DP_RC(engine->rc));
	return engine->rc == 0 ? 0 : -DER_AGAIN;
}

MAY_YIELD int
rebuild_ask(struct rebuild_driver *driver, const d_rank_list_t *ranks, enum pool_heal job, uint64_t epoch)
{
	struct job_cast cast = {.driver = driver, .in = {.what = job, .version = pool_map_version(driver->map), .epoch = epoch}};
	struct dss_cast all = {.ranks = ranks,
			       .tag = DSS_TAG_SYS,
			       .opc = POOL_OPC(POOL_TGT_HEAL),
			       .in = &cast.in,
			       .in_bytes = sizeof(cast.in),
			       .timeout_s = job == POOL_HEAL_PROBE ? PROBE_TIMEOUT_S : JOB_TIMEOUT_S,
			       .done = job_answered,
			       .arg = &cast};

	uuid_copy(cast.in.pool.b, driver->pool);
	cast.in.returns_partly = true;
	for (uint32_t i = 0; i < ranks->rl_nr; i++)
		driver->engines[index_of(driver, ranks->rl_ranks[i])].rc = -DER_AGAIN;
	return ranks->rl_nr == 0 ? 0 : dss_rpc_multicast(dss_self(), &all);
}

/** An empty list with room for all ranks. Its rl_ranks is NULL if there is no memory, and is to be freed otherwise. */
static d_rank_list_t
list_alloc(const struct rebuild_driver *driver)
{
	return (d_rank_list_t){.rl_ranks = calloc(driver->rank_nr, sizeof(d_rank_t))};
}

MAY_YIELD int
rebuild_ask_all(struct rebuild_driver *driver, uint32_t status, enum pool_heal job, uint64_t epoch)
{
	d_rank_list_t ranks = list_alloc(driver);
	int           rc;

	if (ranks.rl_ranks == NULL)
		return -DER_NOMEM;
	for (uint32_t r = 0; r < driver->rank_nr; r++)
		if (pool_rank_has(driver->map, r, status))
			ranks.rl_ranks[ranks.rl_nr++] = pool_map_domain(driver->map, r)->rank;
	rc = rebuild_ask(driver, &ranks, job, epoch);
	free(ranks.rl_ranks);
	return rc;
}

MAY_YIELD bool
rebuild_tell(struct rebuild_driver *driver)
{
	struct crt_u32_array untold;
	bool                 all;

	if (driver->told_version == pool_map_version(driver->map))
		return true;
	pool_svc_distribute(driver->svc, &untold);
	all = untold.v != NULL && driver->svc->ps_map == driver->map;
	for (uint32_t i = 0; i < untold.nr; i++)
		all = all && !pool_svc_rank_is_in(driver->svc, untold.v[i]);
	free(untold.v);
	if (all) {
		driver->told_version = pool_map_version(driver->map);
		driver->epoch = hlc_get(dss_hlc(driver->eng));
	}
	return all;
}

/* ---- ranks in service ---- */

/** Those of the flags POOL_RECORD_RELEASES that hold for an engine which has answered a probe. */
static uint32_t
release_flags(const struct rebuild_engine *engine)
{
	return (engine->is_old ? 0 : POOL_RECORD_WITNESSED) | (engine->is_release_4 ? POOL_RECORD_RELEASE_4 : 0);
}

/**
 * The service may rely on the reports of targets once no engine in service, and no replica of the service, is of an old release.
 */
MAY_YIELD static void
releases_check(struct rebuild_driver *driver)
{
	d_rank_list_t ranks = list_alloc(driver), *replicas = NULL;
	uint32_t      flags = POOL_RECORD_RELEASES;
	int           rc = ranks.rl_ranks == NULL ? -DER_NOMEM : rdb_get_replicas(driver->svc->ps_rsvc.rs_rdb, &replicas);

	for (uint32_t r = 0; r < driver->rank_nr && rc == 0; r++) {
		d_rank_t rank = pool_map_domain(driver->map, r)->rank;

		if (pool_rank_counts(driver->map, rank) || d_rank_list_find(replicas, rank) >= 0)
			ranks.rl_ranks[ranks.rl_nr++] = rank;
	}
	if (rc == 0)
		rc = rebuild_ask(driver, &ranks, POOL_HEAL_PROBE, 0);
	for (uint32_t i = 0; i < ranks.rl_nr && rc == 0; i++)
		flags &= release_flags(&driver->engines[index_of(driver, ranks.rl_ranks[i])]);
	/* An absent rank may be an old one that is cut off, and still serves reads. */
	if (pool_map_count(driver->map, pool_map_has_history(driver->map) ? PO_ST_FAILED : PO_COMP_ST_DOWN) > 0)
		flags &= ~POOL_RECORD_RELEASE_4;
	if (rc == 0 && flags != 0)
		(void)!pool_record_releases(driver->svc, flags);
	d_rank_list_free(replicas);
	free(ranks.rl_ranks);
}

/** Returns false if it is too early to tell whether the rank is dead. */
MAY_YIELD static bool
untold_judge(struct rebuild_driver *driver, d_rank_t rank, bool is_late)
{
	struct pool_svc *svc = driver->svc;
	uint32_t         shard_nr;
	int              rc = pool_rank_counts(svc->ps_map, rank) ? pool_rank_shards(svc, rank, &shard_nr) : 0;

	if (rc == -DER_NONEXIST)
		pool_svc_rank_died(svc, rank, POOL_DEATH_DISKS);
	else if (rc == -DER_UNREACH || rc == -DER_NVME_IO || (rc == -DER_OOG && (is_late || dss_has_left(driver->eng, rank))))
		pool_svc_rank_died(svc, rank, POOL_DEATH_REPORTED);
	else
		return rc == 0 || is_late;
	return true;
}

/** Excludes the ranks whose grace period is over, unless they answer again. */
MAY_YIELD static void
dying_exclude(struct rebuild_driver *driver)
{
	struct pool_svc *svc = driver->svc;

	while (svc->ps_dying.rl_nr > 0 && plat_boot_ns() >= svc->ps_grace_ns) {
		d_rank_t rank = svc->ps_dying.rl_ranks[0];
		uint32_t shard_nr;
		int      rc = pool_rank_counts(svc->ps_map, rank) ? pool_rank_shards(svc, rank, &shard_nr) : 0;

		if (rc != 0)
			pool_svc_rank_died(svc, rank, rc == -DER_NONEXIST ? POOL_DEATH_DISKS : POOL_DEATH_CONFIRMED);
		(void)d_rank_list_del(&svc->ps_dying, rank);
	}
}

MAY_YIELD void
rebuild_roll_call(struct rebuild_driver *driver)
{
	struct crt_u32_array untold;
	bool                 all = true;

	if (driver->svc->ps_greet) {
		driver->svc->ps_greet = false;
		driver->roll_call_ns = plat_boot_ns();
		driver->probed_ns = 0;
		for (uint32_t r = 0; r < driver->rank_nr; r++) /* An engine that has restarted is no longer ready. */
			driver->engines[r].ready_version = 0;
	}
	dying_exclude(driver);
	if (driver->roll_call_ns == 0)
		return;
	pool_svc_distribute(driver->svc, &untold);
	/* A rank that its server has stopped may be back soon. The others get the immediate exclusions that the pool can afford. */
	for (int has_left = 0; has_left <= 1; has_left++)
		for (uint32_t i = 0; i < untold.nr; i++)
			if (dss_has_left(driver->eng, untold.v[i]) == (has_left != 0))
				all &= untold_judge(driver, untold.v[i], plat_boot_ns() >= driver->roll_call_ns + START_WAIT_NS);
	free(untold.v);
	if (!pool_record_has(driver->svc, POOL_RECORD_RELEASE_4))
		releases_check(driver);
	if (all)
		driver->roll_call_ns = 0;
}

/* ---- ranks that return ---- */

static bool
may_return(const struct pool_map *map, uint32_t idx, uint32_t status)
{
	const struct pool_domain *dom = pool_map_domain(map, idx);

	for (uint32_t id = dom->tgt_first; id < dom->tgt_first + dom->tgt_nr; id++)
		if ((pool_map_target(map, id)->status & status) != 0 && !pool_map_target(map, id)->held)
			return true;
	return false;
}

static void
rank_shun(struct rebuild_driver *driver, uint32_t idx)
{
	struct rebuild_engine *engine = &driver->engines[idx];
	uint64_t               pause_ns = NSEC_PER_SEC << MIN_OF(engine->failure_nr, 5u);

	engine->shunned_ns = plat_boot_ns() + MIN_OF(pause_ns, SHUN_NS_MAX);
	engine->failure_nr++;
	engine->asked_ns = 0;
	driver->ranks[idx].presence = REBUILD_ABSENT;
}

/** The map has to record the loss before the rank has shards again. Otherwise the empty shards would pass for the old ones. */
MAY_YIELD static void
rank_remake(struct rebuild_driver *driver, uint32_t idx)
{
	const struct pool_domain *dom = pool_map_domain(driver->map, idx);
	struct rebuild_engine    *engine = &driver->engines[idx];
	uint32_t                  redun_fac;
	int                       rc = pool_svc_redun_fac(driver->svc, &redun_fac);

	if (rc != 0 || (redun_fac == 0 && pool_rank_has(driver->map, idx, PO_COMP_ST_DOWN)))
		return;
	if (engine->lost_version == 0) {
		if (pool_svc_rank_exclude(driver->svc, driver->map, dom->rank, ~0u, PO_COMP_ST_DOWN | PO_ST_LOST) != 0)
			return;
		engine->lost_version = pool_map_version(driver->svc->ps_map);
		pool_svc_distribute(driver->svc, NULL);
	}
	rc = pool_shards_make(driver->svc, dom->rank, dom->tgt_nr);
	if (rc == 0) {
		D_NOTE("pool " DF_UUID ": rank %u has lost its disks and gets new shards; its unreplicated data is lost",
		       DP_UUID(driver->pool), dom->rank);
		driver->probed_ns = 0;
	} else {
		D_WARN("pool " DF_UUID ": rank %u has lost its disks, and new shards cannot be created: " DF_RC,
		       DP_UUID(driver->pool), dom->rank, DP_RC(rc));
		rank_shun(driver, idx);
	}
}

static void
faulty_note(struct pool_svc *svc, d_rank_t rank, int rc)
{
	(void)d_rank_list_del(&svc->ps_faulty, rank);
	if (rc == -DER_NVME_IO)
		(void)!d_rank_list_append(&svc->ps_faulty, rank);
}

MAY_YIELD static void
probe_judge(struct rebuild_driver *driver, uint32_t idx)
{
	struct rebuild_engine *engine = &driver->engines[idx];

	if (!engine->is_old)
		faulty_note(driver->svc, pool_map_domain(driver->map, idx)->rank, engine->rc);
	if (engine->rc == 0)
		driver->ranks[idx].presence = engine->failure_nr == 0 ? REBUILD_PRESENT : REBUILD_DOUBTFUL;
	else
		driver->ranks[idx].presence = REBUILD_ABSENT;
	if (engine->rc == -DER_NONEXIST)
		rank_remake(driver, idx);
	else if (engine->rc != 0) /* Its next life gets a fresh chance. */
		*engine = (struct rebuild_engine){.rc = engine->rc, .is_old = engine->is_old, .lost_version = engine->lost_version};
}

MAY_YIELD void
rebuild_probe(struct rebuild_driver *driver)
{
	bool          is_urgent = pool_map_count(driver->map, PO_COMP_ST_DOWN) > 0 || pool_map_has_history(driver->map);
	uint64_t      now_ns = plat_boot_ns();
	d_rank_list_t ranks;

	pool_stall_wake(driver->svc);
	if (driver->probed_ns != 0 && now_ns < driver->probed_ns + (is_urgent ? REBUILD_WATCH_NS : RETIRED_NS))
		return;
	ranks = list_alloc(driver);
	for (uint32_t r = 0; r < driver->rank_nr && ranks.rl_ranks != NULL; r++) {
		driver->ranks[r].presence = REBUILD_ABSENT;
		if (may_return(driver->map, r, PO_ST_FAILED) && now_ns >= driver->engines[r].shunned_ns &&
		    pool_stall_cause(driver->svc, pool_map_domain(driver->map, r)->rank) == NULL)
			ranks.rl_ranks[ranks.rl_nr++] = pool_map_domain(driver->map, r)->rank;
	}
	(void)!rebuild_ask(driver, &ranks, POOL_HEAL_PROBE, 0);
	driver->probed_ns = ranks.rl_nr == 0 ? 0 : plat_boot_ns();
	for (uint32_t i = 0; i < ranks.rl_nr; i++)
		probe_judge(driver, index_of(driver, ranks.rl_ranks[i]));
	free(ranks.rl_ranks);
}

/**
 * Whether a job that starts again gets more time. With a history, groups may need the rank's data. While a rank in service is
 * silent, the job can fail for that one's fault.
 */
static bool
is_patient_with(const struct rebuild_driver *driver, const struct rebuild_engine *engine)
{
	return engine->refusal_nr < REFUSAL_NR_MAX || pool_map_has_history(driver->map) || driver->svc->ps_dying.rl_nr > 0;
}

/** A rank that cannot get ready is left out for a while, so that it does not hold up the others. */
static void
readiness_judge(struct rebuild_driver *driver, uint32_t idx)
{
	struct rebuild_engine *engine = &driver->engines[idx];
	bool                   is_working = engine->rc == -DER_INPROGRESS;

	faulty_note(driver->svc, pool_map_domain(driver->map, idx)->rank, engine->rc);
	engine->refusal_nr = engine->asked_ns == 0 || engine->rc == 0 ? 0 : engine->refusal_nr + (engine->rc == -DER_AGAIN);
	if (engine->asked_ns == 0 || engine->rc == 0 || (is_working && is_patient_with(driver, engine)))
		engine->asked_ns = plat_boot_ns();
	else if (!is_working && (engine->rc != -DER_AGAIN || plat_boot_ns() >= engine->asked_ns + READY_WAIT_NS))
		rank_shun(driver, idx);
}

/**
 * A rank that also has targets in service gets a second job for those. Its engine remembers only the last job, so a repeated
 * request for the first one would start both again.
 */
static bool
is_known_ready(const struct rebuild_driver *driver, uint32_t idx, daos_epoch_t since)
{
	const struct rebuild_engine *engine = &driver->engines[idx];

	return pool_rank_has(driver->map, idx, PO_ST_HAS_ALL) && engine->ready_version == pool_map_version(driver->map) &&
	       engine->ready_since == since;
}

MAY_YIELD static int
returning_ask(struct rebuild_driver *driver, const d_rank_list_t *ranks, daos_epoch_t since)
{
	d_rank_list_t unready = list_alloc(driver);
	int           rc;

	if (unready.rl_ranks == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < ranks->rl_nr; i++)
		if (!is_known_ready(driver, index_of(driver, ranks->rl_ranks[i]), since))
			unready.rl_ranks[unready.rl_nr++] = ranks->rl_ranks[i];
	rc = rebuild_ask(driver, &unready, POOL_HEAL_RETURN, since);
	for (uint32_t i = 0; i < unready.rl_nr; i++) {
		uint32_t idx = index_of(driver, unready.rl_ranks[i]);

		driver->engines[idx].ready_version = driver->engines[idx].rc == 0 ? pool_map_version(driver->map) : 0;
		driver->engines[idx].ready_since = since;
		readiness_judge(driver, idx);
	}
	free(unready.rl_ranks);
	return rc;
}

MAY_YIELD int
rebuild_ready_returning(struct rebuild_driver *driver, const d_rank_list_t *ranks, daos_epoch_t since)
{
	uint32_t stored = driver->svc->ps_record->flags & POOL_RECORD_RELEASES, flags = stored;
	int rc = pool_map_count(driver->map, PO_COMP_ST_NEW) == 0 ? 0 : rebuild_ask_all(driver, PO_COMP_ST_NEW, POOL_HEAL_PROBE, 0);

	for (uint32_t r = 0; r < driver->rank_nr; r++)
		if ((pool_rank_has(driver->map, r, PO_COMP_ST_NEW) && driver->engines[r].rc == 0) ||
		    d_rank_list_find(ranks, pool_map_domain(driver->map, r)->rank) >= 0)
			flags &= release_flags(&driver->engines[r]);
	if (flags != stored) {
		(void)!pool_record_releases(driver->svc, flags);
		return -DER_AGAIN;
	}
	return returning_ask(driver, ranks, since) != 0 ? -DER_AGAIN : rc;
}
