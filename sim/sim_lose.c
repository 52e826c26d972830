/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Disks that are lost for good. The engine comes back with an empty one; nobody may notice, as long as no more are missing than
 * objects have replicas to spare. Missing is an engine that does not run, one that the pool's newest map says lacks data, and
 * one whose disk is lost, until there are enough copies again of what it had. So disks are lost also while others are filled.
 *
 * Replicas of the pool's service are lost with them, as long as a majority is left; in the end the service has replaced them.
 */
#include "sim.h"

#include "placement/pool_history.h"
#include "pool/pool_internal.h"
#include "rdb/rdb_internal.h"

#define NOTICE_NS (20 * SIM_SEC) /**< by then a service knows that a replica is lost whose engine runs */
#define STEADY_NS (2 * SIM_SEC)  /**< so long nobody was missing who is not now, and the other way round: news take a while */

static uint64_t changed_ns, missing; /* when, what: a bit for each of the first 64 engines */

const struct ds_pool *
sim_pool_of(const struct sim_engine *se)
{
	const struct pool_entry *pool;

	if (se->eng == NULL)
		return NULL;
	d_list_for_each(pool, &pool_module_of(se->eng)->pools, link)
		if (uuid_compare(pool->pub.sp_uuid, sim.pools[0].uuid) == 0)
			return &pool->pub;
	return NULL;
}

const struct pool_map *
sim_pool_map(const struct sim_engine *se)
{
	const struct ds_pool *pool = sim_pool_of(se);

	return pool == NULL ? NULL : pool->sp_map;
}

const struct pool_map *
sim_newest_map(void)
{
	const struct pool_map *newest = NULL;

	for (uint32_t i = 0; i < sim.opts.engine_nr; i++) {
		const struct pool_map *map = sim.engines[i].state == SIM_ENGINE_UP ? sim_pool_map(&sim.engines[i]) : NULL;

		if (map != NULL && (newest == NULL || pool_map_version(map) > pool_map_version(newest)))
			newest = map;
	}
	return newest;
}

bool
sim_pool_is_whole(void)
{
	const struct pool_map *newest = sim_newest_map();

	for (uint32_t i = 0; i < sim.opts.engine_nr; i++) {
		const struct sim_engine *se = &sim.engines[i];

		if (newest == NULL || se->state != SIM_ENGINE_UP ||
		    (pool_map_find(newest, i, 0) != NULL && sim_pool_map(se) == NULL))
			return false;
	}
	return pool_map_count(newest, PO_COMP_ST_UPIN) == pool_map_target_nr(newest);
}

/** Not all that should be there is. */
static bool
is_missing(struct sim_engine *se, const struct pool_map *map)
{
	bool lacks = false, has = false;

	for (uint32_t t = 0; t < sim.opts.tgt_nr && pool_map_find(map, se->rank, t) != NULL; t++) {
		const struct pool_target *tgt = pool_map_find(map, se->rank, t);

		lacks = lacks || pool_target_lacks(tgt);
		has = has || (tgt->status & PO_ST_HAS_ALL) != 0;
	}
	if (sim.opts.ec_data_nr != 0 && !has && pool_map_find(map, se->rank, 0) != NULL && /* its cells may have found no place */
	    pool_map_nodes_with(map, PO_ST_HAS_ALL) < sim_group_size()) {
		lacks = true;
		if (pool_map_find(map, se->rank, 0)->status == PO_COMP_ST_DOWNOUT) /* It returns like a new disk. */
			se->gone = SIM_GONE_NOTICED;
	}
	if (se->gone == SIM_GONE_UNNOTICED && !has)
		se->gone = SIM_GONE_NOTICED;
	/* A new disk serves without the cells of groups that wait for an absent rank. The map has a history until it gets them. */
	if (se->gone == SIM_GONE_NOTICED && !lacks && (sim.opts.ec_data_nr == 0 || !pool_map_has_history(map)))
		se->gone = SIM_GONE_NOT;
	return lacks || se->gone != SIM_GONE_NOT || (has && se->state != SIM_ENGINE_UP);
}

uint32_t
sim_service_replicas(struct rdb_replica v[RDB_REPLICA_NR_MAX])
{
	struct rdb *db;

	for (uint32_t i = 0; i < sim.opts.engine_nr; i++) {
		struct rdb_module *mod =
			sim.engines[i].state != SIM_ENGINE_UP ? NULL : dss_module_data(sim.engines[i].eng, CRT_MOD_RDB);

		if (mod == NULL)
			continue;
		d_list_for_each(db, &mod->dbs, link)
			if (db->up_term != 0 && uuid_compare(db->uuid, sim.pools[0].uuid) == 0 && rdb_is_leader(db, NULL))
				return db->raft.conf_index > db->raft.commit ? 0 : rdb_replicas(db, v); /* it changes now */
	}
	return 0;
}

/** Has the service noticed which replicas are lost, and replaced them? */
static void
watch_service(void)
{
	struct rdb_replica v[RDB_REPLICA_NR_MAX];
	uint32_t           nr = sim_service_replicas(v);

	for (uint32_t r = 0; r < sim.opts.engine_nr && nr > 0; r++) {
		const struct sim_engine *se = &sim.engines[r];
		bool                     back = se->state == SIM_ENGINE_UP && psim_now() > se->up_ns + NOTICE_NS, counted = false;

		for (uint32_t i = 0; i < nr; i++)
			counted = counted || (v[i].rank == r && (!back || !v[i].votes || v[i].lost || v[i].silent));
		sim.engines[r].svc_gone = sim.engines[r].svc_gone && counted;
	}
}

uint32_t
sim_missing_nr(void)
{
	return (uint32_t)__builtin_popcountll(missing);
}

void
sim_lose_watch(void)
{
	const struct pool_map *map = sim.opts.redun_fac > 0 ? sim_newest_map() : NULL;
	uint64_t               before = missing;

	if (map != NULL)
		watch_service();
	missing = 0;
	for (uint32_t i = 0; map != NULL && i < MIN_OF(sim.opts.engine_nr, 64u); i++)
		missing |= (uint64_t)is_missing(&sim.engines[i], map) << i;
	if (missing != before || map == NULL)
		changed_ns = psim_now();
}

/** All of them have all, and there are as many as at first. */
bool
sim_service_is_whole(void)
{
	struct rdb_replica v[RDB_REPLICA_NR_MAX];
	uint32_t           nr = sim_service_replicas(v), good_nr = 0;

	for (uint32_t i = 0; i < nr; i++)
		good_nr += v[i].votes && !v[i].lost && !sim.engines[v[i].rank].svc_gone;
	return sim_fault_ruins() || (good_nr == nr && nr >= (sim.opts.engine_nr >= 3 ? 3u : 1u));
}

/** Can the service do without this one, beside those that are lost already? */
static bool
may_lose(d_rank_t rank, uint32_t *svc_lost)
{
	struct rdb_replica v[RDB_REPLICA_NR_MAX];
	uint32_t           nr = sim_service_replicas(v);

	for (uint32_t i = 0; i < nr; i++) {
		if (v[i].rank != rank)
			continue;
		if (2 * (*svc_lost + 1) >= nr)
			return false;
		(*svc_lost)++;
	}
	return nr > 0;
}

bool
sim_lose_strike(void)
{
	uint32_t nr = sim.opts.redun_fac == 0 ? 0 : 1 + psim_below(sim.opts.redun_fac), first = psim_below(sim.opts.engine_nr),
		 lost = 0, svc_lost = 0;

	sim_lose_watch();
	nr = MIN_OF(nr, sim.opts.redun_fac - MIN_OF(sim.opts.redun_fac, sim_missing_nr()));
	if (nr == 0 || !sim_service_is_whole() || psim_now() - changed_ns < STEADY_NS || sim.pools[1].label[0] != '\0')
		return false;
	for (uint32_t i = 0; i < sim.opts.engine_nr && lost < nr; i++) {
		struct sim_engine *se = &sim.engines[(first + i) % sim.opts.engine_nr];

		if (se->state != SIM_ENGINE_UP || (missing & 1ull << se->rank) != 0 || !may_lose(se->rank, &svc_lost))
			continue;
		sim_log("%s loses its disk", se->name);
		se->disk_lost = true;
		se->gone = SIM_GONE_UNNOTICED;
		se->svc_gone = true;
		se->lost_nr++;
		sim_engine_kill(se, true);
		lost++;
	}
	return lost > 0;
}
