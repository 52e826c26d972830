/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The driver: it gathers the facts, lets rebuild_next() decide, and carries the action out.
 *
 * Invariants, checked by rebuild_check_invariants():
 *  1. A copy begins only after all targets that take part in it have got ready under the present map.
 *  2. The epoch of a round is taken after all engines in service know which targets receive writes. Every write that a new member
 *     has missed is therefore older.
 *  3. Progress counts for one version of the map. A copy is complete when all engines in service have said so under that version.
 *
 * The check function asserts invariants 2 and 3. tests/unit/pool/pool_heal_test.c tests each version of the map for invariant 1.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include "rebuild/rebuild_svc.h"

#include <daos_errno.h>
#include "base/invariants.h"
#include "base/log.h"
#include "placement/pl_class.h"
#include "platform/platform.h"

#define FULL_PAUSE_NS   (10 * NSEC_PER_SEC) /**< Between two rounds that run out of space. */
#define REVIEW_NS_MIN   (2 * NSEC_PER_SEC)  /**< Each cleaning scans all objects, so the pauses between them double. */
#define REVIEW_NS_MAX   (600 * NSEC_PER_SEC)
#define WIDTH_NS        (30 * NSEC_PER_SEC) /**< Between two questions whether unusable stripes still exist. */
#define FAILURE_NR_LOUD 3u                  /**< After so many failures in a row, the pool's status shows the error. */

/* ---- actions ---- */

MAY_YIELD static int
map_commit(struct rebuild_driver *driver, struct pool_commit commit, struct pool_map *after)
{
	commit.version = pool_map_version(driver->map);
	return pool_svc_commit(driver->svc, &commit, after);
}

static bool
knows_all_jobs(const struct rebuild_driver *driver)
{
	return pool_record_has(driver->svc, POOL_RECORD_WITNESSED);
}

/** Gets all targets ready that will receive data. An engine runs one job at a time, so the two kinds of jobs follow each other. */
MAY_YIELD static int
targets_ready(struct rebuild_driver *driver, const struct rebuild_action *action, daos_epoch_t since)
{
	bool is_migration = action->verb == REBUILD_MIGRATE;
	int  rc = rebuild_ready_returning(driver, &action->ranks, since);

	if (rc == 0 && is_migration && pool_map_count(driver->map, PO_COMP_ST_NEW) > 0)
		rc = rebuild_ask_all(driver, PO_COMP_ST_NEW, POOL_HEAL_RETURN, 0);
	if (rc != 0 || !(is_migration || action->per_group))
		return rc;
	return rebuild_ask_all(driver, PO_ST_HAS_ALL, knows_all_jobs(driver) ? POOL_HEAL_READY : POOL_HEAL_CLEAN,
			       (action->lost & PO_SIZES_ALL) == PO_SIZES_ALL ? 0 : POOL_HEAL_NO_DRAIN);
}

/** The record has one epoch for a whole rank. It cannot follow both the targets that are resynced and those that stay away. */
static bool
any_returns_partly(const struct rebuild_driver *driver, const d_rank_list_t *ranks)
{
	for (uint32_t r = 0; r < driver->rank_nr; r++)
		if (driver->engines[r].lacks_disk && d_rank_list_find(ranks, pool_map_domain(driver->map, r)->rank) >= 0)
			return true;
	return false;
}

MAY_YIELD static uint64_t
copy_begin(struct rebuild_driver *driver, const struct rebuild_action *action)
{
	bool               is_resync = action->verb == REBUILD_RESYNC;
	struct pool_commit commit = {.kind = POOL_STEP_COPYING, .returning = is_resync ? &action->ranks : NULL};
	struct pool_map   *after = NULL;
	int                rc;

	if (!rebuild_tell(driver))
		return REBUILD_WATCH_NS;
	commit.since =
		is_resync && !any_returns_partly(driver, &action->ranks) ? pool_record_since(driver->svc, &action->ranks) : 0;
	rc = targets_ready(driver, action, commit.since);
	if (rc == 0 && is_resync)
		rc = pool_resync_begin(driver->map, &action->ranks, driver->unusable, &after);
	else if (rc == 0)
		rc = pool_move_begin(driver->map, action->lost, &action->ranks, driver->unusable, action->per_group, &after);
	if (rc != 0 || map_commit(driver, commit, after) != 0)
		return REBUILD_POLL_NS;
	if (!is_resync)
		driver->litter = MAX_OF(driver->litter, REBUILD_PARTIAL_COPIES);
	driver->earlier = (struct pool_copied){0};
	driver->stage = REBUILD_STAGE_SALVAGE;
	for (uint32_t i = 0; i < action->ranks.rl_nr; i++)
		D_NOTE("pool " DF_UUID ": rank %u is back and is being reintegrated, map version %u", DP_UUID(driver->pool),
		       action->ranks.rl_ranks[i], pool_map_version(driver->svc->ps_map));
	if (action->ranks.rl_nr == 0)
		D_NOTE("pool " DF_UUID ": rebuild started, map version %u", DP_UUID(driver->pool),
		       pool_map_version(driver->svc->ps_map));
	return 0;
}

static enum rebuild_progress
progress_of(int rc)
{
	switch (rc) {
	case 0:
		return REBUILD_COPIED;
	case -DER_UNINIT:
		return REBUILD_RESTARTED;
	case -DER_EP_OLD:
		return REBUILD_ENDED;
	case -DER_NOSPACE:
	case -DER_OVERFLOW:
		return REBUILD_BLOCKED;
	default:
		return REBUILD_COPYING;
	}
}

/** Adds the report of one engine to the status that the service shows. */
static void
report_add(struct rebuild_driver *driver, uint32_t idx)
{
	struct rebuild_engine *engine = &driver->engines[idx];
	struct pool_svc       *svc = driver->svc;
	d_rank_t               rank = pool_map_domain(driver->map, idx)->rank;

	driver->progress = MAX_OF(driver->progress, progress_of(engine->rc));
	svc->ps_copied.objs += engine->copied.objs;
	svc->ps_copied.todo += engine->copied.todo;
	svc->ps_copied.recs += engine->copied.recs;
	svc->ps_copied.bytes += engine->copied.bytes;
	if (engine->rc == -DER_NOSPACE)
		svc->ps_full = rank;
	if (engine->rc == 0 && svc->ps_full == rank)
		svc->ps_full = CRT_NO_RANK;
	if (engine->rc == 0 && svc->ps_rebuild_rank == rank)
		svc->ps_rebuild_rc = 0;
	if (engine->rc == 0)
		engine->failure_nr = 0;
	if (engine->rc == 0 || engine->rc == -DER_INPROGRESS || engine->rc == -DER_AGAIN || engine->rc == -DER_EP_OLD)
		return;
	if (++engine->failure_nr >= FAILURE_NR_LOUD) {
		svc->ps_rebuild_rc = engine->rc;
		svc->ps_rebuild_rank = rank;
	}
}

static enum pool_heal
copy_job(const struct rebuild_driver *driver)
{
	if (driver->stage == REBUILD_STAGE_FILL)
		return knows_all_jobs(driver) ? POOL_HEAL_ROUND : POOL_HEAL_FILL;
	return driver->stage == REBUILD_STAGE_SALVAGE ? POOL_HEAL_SALVAGE : POOL_HEAL_SALVAGE_CELLS;
}

MAY_YIELD static uint64_t
copy_poll(struct rebuild_driver *driver)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(driver->eng)->cont_ops;

	if (ops != NULL && ops->sweep_stray != NULL)
		ops->sweep_stray(driver->svc);
	if (!pool_map_has_accepted(driver->map))
		driver->stage = REBUILD_STAGE_FILL;
	if (!rebuild_tell(driver) || rebuild_ask_all(driver, PO_ST_SERVES, copy_job(driver), driver->epoch) == -DER_NOMEM)
		return REBUILD_POLL_NS;
	driver->progress = REBUILD_COPIED;
	driver->svc->ps_copied = driver->earlier;
	for (uint32_t r = 0; r < driver->rank_nr; r++)
		if (pool_rank_has(driver->map, r, PO_ST_SERVES))
			report_add(driver, r);
	if (driver->progress == REBUILD_COPIED && driver->stage != REBUILD_STAGE_FILL) {
		driver->progress = REBUILD_COPYING;
		if (++driver->stage == REBUILD_STAGE_FILL) /* A new round makes the sources scan again. */
			driver->epoch = hlc_get(dss_hlc(driver->eng));
		return 0;
	}
	return driver->progress == REBUILD_COPYING ? REBUILD_POLL_NS : 0;
}

/**
 * Targets fill at about the same rate. If each reclaimed only when it is full, each would end a round of its own.
 * Engines of release 3480b63 cannot reclaim during a copy. They only get the pause.
 */
MAY_YIELD static uint64_t
space_reclaim(struct rebuild_driver *driver)
{
	bool is_blocked = driver->progress == REBUILD_BLOCKED;

	(void)!rebuild_ask_all(driver, PO_ST_SERVES, POOL_HEAL_RECLAIM, is_blocked ? 0 : POOL_HEAL_IF_CROWDED);
	for (uint32_t r = 0; r < driver->rank_nr; r++)
		if (pool_rank_has(driver->map, r, PO_ST_SERVES) && driver->engines[r].rc == -DER_INPROGRESS)
			return REBUILD_POLL_NS;
	driver->progress = REBUILD_RECLAIMED;
	driver->round_ns = MAX_OF(driver->round_ns + (is_blocked ? FULL_PAUSE_NS : 0), plat_boot_ns());
	return 0;
}

static void
keep_target(struct pool_target *tgt, void *arg)
{
}

MAY_YIELD static int
map_renew(struct rebuild_driver *driver)
{
	struct pool_map *after;
	int              rc = pool_map_edit(driver->map, keep_target, NULL, &after);

	return rc != 0 ? rc : map_commit(driver, (struct pool_commit){0}, after);
}

MAY_YIELD static uint64_t
history_record(struct rebuild_driver *driver)
{
	if (map_renew(driver) != 0)
		return REBUILD_POLL_NS;
	pool_svc_distribute(driver->svc, NULL);
	return 0;
}

/** Requests of a copy carry the version of the map, so a new version separates the new round from the old one. */
MAY_YIELD static uint64_t
round_begin(struct rebuild_driver *driver)
{
	if (map_renew(driver) != 0)
		return REBUILD_POLL_NS;
	driver->earlier = (struct pool_copied){.recs = driver->svc->ps_copied.recs, .bytes = driver->svc->ps_copied.bytes};
	driver->round_ns = plat_boot_ns();
	return 0;
}

/** With two data cells or fewer, a group that has two full replica members also has enough cells. */
MAY_YIELD static bool
may_have_wide_codes(struct rebuild_driver *driver)
{
	uint32_t cid = 0;

	return pool_svc_widest(driver->svc, &cid) != 0 || pl_class_data_nr(cid) > 2;
}

MAY_YIELD static uint64_t
copy_end(struct rebuild_driver *driver, bool is_complete)
{
	const struct pool_map *map = driver->map;
	struct pool_map       *after;
	uint32_t               version;

	driver->svc->ps_has_wide_codes = is_complete && pool_map_has_history(map) && may_have_wide_codes(driver);
	if (pool_move_end(map, is_complete, &after) != 0 ||
	    map_commit(driver, (struct pool_commit){.kind = is_complete ? POOL_STEP_COPIED : POOL_STEP_PLAIN}, after) != 0)
		return REBUILD_POLL_NS;
	version = pool_map_version(driver->svc->ps_map);
	for (uint32_t r = 0; r < driver->rank_nr && is_complete; r++)
		if (pool_rank_has(map, r, PO_COMP_ST_UP))
			D_NOTE("pool " DF_UUID ": rank %u is in service, map version %u", DP_UUID(driver->pool),
			       pool_map_domain(map, r)->rank, version);
	if (pool_map_moves(map))
		D_NOTE("pool " DF_UUID ": rebuild %s, map version %u", DP_UUID(driver->pool), is_complete ? "completed" : "aborted",
		       version);
	if (is_complete && pool_map_moves(map))
		driver->litter = REBUILD_OLD_PLACES;
	else if (pool_map_stirred(map) != 0) /* A returning rank has missed the cleaning after a migration. */
		driver->litter = MAX_OF(driver->litter, REBUILD_PARTIAL_COPIES);
	if (!pool_record_has(driver->svc, POOL_RECORD_RELEASE_4)) /* The last old engine may just have been upgraded. */
		driver->svc->ps_greet = true;
	pool_svc_distribute(driver->svc, NULL);
	return 0;
}

MAY_YIELD static uint64_t
litter_erase(struct rebuild_driver *driver)
{
	if (!rebuild_tell(driver))
		return REBUILD_WATCH_NS;
	if (rebuild_ask_all(driver, PO_ST_HAS_ALL, POOL_HEAL_CLEAN, POOL_HEAL_NO_DRAIN) != 0)
		return REBUILD_POLL_NS;
	driver->litter = REBUILD_TIDY;
	driver->review_epoch = 0;
	driver->review_pause_ns = REVIEW_NS_MIN;
	driver->review_ns = plat_boot_ns() + REVIEW_NS_MIN;
	return 0;
}

static bool
any_is_working(const struct rebuild_driver *driver, const d_rank_list_t *ranks)
{
	for (uint32_t r = 0; r < driver->rank_nr; r++)
		if (driver->engines[r].rc == -DER_INPROGRESS && d_rank_list_find(ranks, pool_map_domain(driver->map, r)->rank) >= 0)
			return true;
	return false;
}

/** The ranks that keep old copies clean again from time to time. Only a job may erase, because it holds up the next copy. */
MAY_YIELD static uint64_t
kept_review(struct rebuild_driver *driver)
{
	const d_rank_list_t *keepers = &driver->svc->ps_keepers;
	d_rank_list_t        ranks = {.rl_ranks = driver->room};
	bool                 any_keeps = false;

	for (uint32_t r = 0; r < driver->rank_nr && keepers->rl_nr > 0; r++) {
		d_rank_t rank = pool_map_domain(driver->map, r)->rank;

		if (!pool_rank_has(driver->map, r, PO_ST_HAS_ALL) || d_rank_list_find(keepers, rank) < 0)
			continue;
		any_keeps = true;
		if (driver->review_epoch == 0 || driver->engines[r].rc == -DER_INPROGRESS) /* A failed job would start again. */
			ranks.rl_ranks[ranks.rl_nr++] = rank;
	}
	if (!any_keeps)
		return REBUILD_OVER;
	if (driver->litter != REBUILD_TIDY || pool_map_is_copying(driver->map) || plat_boot_ns() < driver->review_ns ||
	    !rebuild_tell(driver))
		return REBUILD_WATCH_NS;
	if (driver->review_epoch == 0)
		driver->review_epoch = hlc_get(dss_hlc(driver->eng));
	if (rebuild_ask(driver, &ranks, POOL_HEAL_CLEAN, driver->review_epoch) != 0 && any_is_working(driver, &ranks))
		return REBUILD_WATCH_NS;
	driver->review_epoch = 0;
	driver->review_pause_ns = MIN_OF(MAX_OF(2 * driver->review_pause_ns, REVIEW_NS_MIN), REVIEW_NS_MAX);
	driver->review_ns = plat_boot_ns() + driver->review_pause_ns;
	return REBUILD_WATCH_NS;
}

/** Removes the containers that were destroyed while targets were away. */
MAY_YIELD static uint64_t
containers_sweep(struct rebuild_driver *driver)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(driver->eng)->cont_ops;
	struct pool_svc               *svc = driver->svc;
	int                            rc;

	if (driver->sweep_version != pool_map_version(driver->map) || svc->ps_sweep_anew) {
		driver->sweep_version = pool_map_version(driver->map);
		driver->swept = svc->ps_sweep_anew = false;
		uuid_clear(driver->sweep_at);
	}
	if (driver->swept || ops == NULL || ops->sweep == NULL || pool_map_is_copying(driver->map))
		return REBUILD_OVER;
	rc = ops->sweep(svc, driver->sweep_at);
	driver->swept = rc == 0;
	if (rc != 0 && rc != -DER_INPROGRESS)
		return REBUILD_WATCH_NS;
	return driver->swept ? REBUILD_OVER : 0;
}

/** Keeps ps_widest current for the metrics and the containers, which cannot wait for a query of the pool. */
MAY_YIELD static uint64_t
width_review(struct rebuild_driver *driver)
{
	struct pool_svc *svc = driver->svc;
	uint32_t         version = pool_map_version(driver->map);
	bool             is_known = driver->width_version == version || driver->data_nr_version == version;

	if (!pool_has_shrunk(driver->map))
		return REBUILD_OVER;
	if (!is_known || (pool_stripes_lack_nodes(driver->map, svc->ps_widest) && plat_boot_ns() >= driver->width_ns + WIDTH_NS)) {
		if (pool_svc_widest(svc, &(uint32_t){0}) != 0)
			return REBUILD_WATCH_NS;
		driver->width_version = version;
		driver->width_ns = plat_boot_ns();
	}
	return pool_stripes_lack_nodes(driver->map, svc->ps_widest) ? REBUILD_WATCH_NS : REBUILD_OVER;
}

MAY_YIELD static uint64_t
chores_do(struct rebuild_driver *driver, uint64_t wait_ns)
{
	uint64_t sweep_ns = containers_sweep(driver), review_ns = kept_review(driver), width_ns = width_review(driver);

	if (sweep_ns == REBUILD_OVER && wait_ns == REBUILD_OVER && driver->svc->ps_map == driver->map)
		wait_ns = rebuild_forget(driver);
	wait_ns = MIN_OF(review_ns, wait_ns);
	wait_ns = MIN_OF(width_ns, wait_ns);
	return MIN_OF(sweep_ns, wait_ns);
}

static void
rebuild_check_invariants(const struct rebuild_driver *driver, const struct rebuild_action *action)
{
	if (action->verb != REBUILD_COMPLETE)
		return;
	D_ASSERT(driver->told_version == pool_map_version(driver->map) && driver->epoch != 0);
	D_ASSERT(driver->progress_version == driver->told_version && driver->progress == REBUILD_COPIED);
}

/** Returns how long the driver pauses afterwards. */
MAY_YIELD static uint64_t
action_run(struct rebuild_driver *driver, const struct rebuild_action *action)
{
	D_CHECK_INVARIANTS(rebuild_check_invariants(driver, action));
	switch (action->verb) {
	case REBUILD_RESYNC:
	case REBUILD_MIGRATE:
		return copy_begin(driver, action);
	case REBUILD_COPY:
		return copy_poll(driver);
	case REBUILD_RECLAIM:
		return space_reclaim(driver);
	case REBUILD_NEW_ROUND:
		return round_begin(driver);
	case REBUILD_RECORD:
		return history_record(driver);
	case REBUILD_COMPLETE:
	case REBUILD_CANCEL:
		return copy_end(driver, action->verb == REBUILD_COMPLETE);
	case REBUILD_CLEAN:
		return litter_erase(driver);
	default:
		return chores_do(driver, action->verb == REBUILD_WAIT ? REBUILD_WATCH_NS : REBUILD_OVER);
	}
}

/* ---- facts ---- */

/** The map may have grown. */
static int
arrays_fit(struct rebuild_driver *driver)
{
	uint32_t nr = pool_map_rank_nr(driver->map);
	void    *grown;

	if (nr == driver->rank_nr)
		return 0;
	if ((grown = realloc(driver->ranks, nr * sizeof(*driver->ranks))) != NULL)
		driver->ranks = grown;
	if (grown != NULL && (grown = realloc(driver->engines, nr * sizeof(*driver->engines))) != NULL)
		driver->engines = grown;
	if (grown == NULL || (grown = realloc(driver->room, nr * sizeof(*driver->room))) == NULL)
		return -DER_NOMEM;
	driver->room = grown;
	free(driver->unusable);
	driver->unusable = calloc(pool_map_target_nr(driver->map), sizeof(*driver->unusable));
	if (driver->unusable == NULL)
		return -DER_NOMEM;
	for (; driver->rank_nr < nr; driver->rank_nr++) {
		driver->ranks[driver->rank_nr] = (struct rebuild_rank){0};
		driver->engines[driver->rank_nr] = (struct rebuild_engine){0};
	}
	return 0;
}

/** Brings all that depends on the map up to date. */
static void
map_follow(struct rebuild_driver *driver)
{
	struct pool_svc *svc = driver->svc;
	bool             is_new = driver->progress_version != pool_map_version(driver->map);

	svc->ps_down_ns = 0;
	for (uint32_t r = 0; r < driver->rank_nr; r++) {
		struct rebuild_rank *rank = &driver->ranks[r];

		if (!pool_rank_has(driver->map, r, PO_COMP_ST_DOWN | PO_COMP_ST_UP))
			rank->down_ns = 0;
		else if (rank->down_ns == 0)
			rank->down_ns = plat_boot_ns();
		if (rank->down_ns != 0 && (svc->ps_down_ns == 0 || rank->down_ns < svc->ps_down_ns))
			svc->ps_down_ns = rank->down_ns;
		if (is_new) /* A new map makes its job fail. */
			driver->engines[r].asked_ns = 0;
		if (is_new && pool_rank_has(driver->map, r, PO_ST_SERVES)) {
			driver->engines[r].copied = (struct pool_copied){0};
			driver->engines[r].lost_version = 0;
		}
	}
	if (!pool_map_is_copying(driver->map)) {
		svc->ps_full = CRT_NO_RANK;
		svc->ps_rebuild_rc = 0;
	}
	if (is_new) {
		driver->progress_version = pool_map_version(driver->map);
		driver->progress = REBUILD_COPYING;
		driver->probed_ns = 0;
	}
}

/** After a permanent loss of nodes, wide groups may have too few places for their members. They then survive fewer failures. */
MAY_YIELD static int
data_nr_find(struct rebuild_driver *driver)
{
	uint32_t cid = 0;
	int      rc;

	if (driver->data_nr_version == pool_map_version(driver->map) || pool_map_is_copying(driver->map))
		return 0;
	if (!pool_groups_may_lack_places(driver->map)) {
		driver->svc->ps_data_nr = 0;
		return 0;
	}
	rc = pool_svc_widest(driver->svc, &cid);
	if (rc != 0)
		return rc;
	driver->svc->ps_data_nr = (uint8_t)MAX_OF(pl_class_data_nr(cid), 1u);
	driver->data_nr_version = pool_map_version(driver->map);
	return 0;
}

MAY_YIELD static int
facts_gather(struct rebuild_driver *driver, struct rebuild_facts *facts)
{
	struct pool_svc *svc = driver->svc;
	int              rc = data_nr_find(driver);

	*facts = (struct rebuild_facts){.map = driver->map, .ranks = driver->ranks, .unusable = driver->unusable};
	if (rc == 0)
		rebuild_probe(driver);
	/* This reads the properties of all containers, and matters only while targets are out of service. */
	if (rc == 0 && pool_map_count(driver->map, PO_ST_FAILED | PO_COMP_ST_DRAIN) > 0)
		rc = pool_factors_read(svc, &facts->factors);
	if (rc == 0)
		rc = pool_svc_heal_policy(svc, &facts->policy);
	if (rc == 0)
		svc->ps_rebuilds_itself = rebuild_is_automatic(facts);
	if (rc == 0 && !pool_map_is_copying(driver->map))
		facts->drain_needs = pool_drain_needs(svc, driver->map);
	facts->data_nr = svc->ps_data_nr;
	facts->record_flags = svc->ps_record->flags;
	facts->wish = svc->ps_rebuild;
	facts->progress = driver->progress;
	facts->litter = driver->litter;
	facts->now_ns = plat_boot_ns();
	facts->after_ns = pool_module_of(driver->eng)->rebuild_after_ns;
	facts->round_ns = driver->round_ns;
	return rc;
}

/* ---- the ULT ---- */

MAY_YIELD static uint64_t
driver_decide(struct rebuild_driver *driver)
{
	struct rebuild_facts  facts;
	struct rebuild_action action;

	if (arrays_fit(driver) != 0)
		return REBUILD_WATCH_NS;
	map_follow(driver);
	rebuild_roll_call(driver);
	if (driver->roll_call_ns != 0)
		return REBUILD_WATCH_NS;
	if (driver->svc->ps_map == driver->map && facts_gather(driver, &facts) != 0)
		return REBUILD_POLL_NS;
	if (driver->svc->ps_map != driver->map)
		return 0;
	action = rebuild_next(&facts, driver->room);
	return action_run(driver, &action);
}

MAY_YIELD static uint64_t
driver_step(struct rebuild_driver *driver, struct pool_svc *svc)
{
	struct pool_map *map = pool_map_addref(svc->ps_map);
	uint64_t         wait_ns;

	driver->svc = svc;
	driver->map = map;
	svc->ps_woken = false;
	wait_ns = driver_decide(driver);
	if (wait_ns == REBUILD_OVER && (svc->ps_map != map || svc->ps_greet || svc->ps_sweep_anew || svc->ps_woken))
		wait_ns = 0;
	if (wait_ns == REBUILD_OVER && svc->ps_dying.rl_nr > 0)
		wait_ns = REBUILD_WATCH_NS;
	if (wait_ns == REBUILD_OVER)
		svc->ps_heal_term = 0;
	driver->svc = NULL;
	driver->map = NULL;
	pool_map_decref(map);
	return wait_ns;
}

/** Returns the service with a leader reference, or NULL if the driver's term is over. */
MAY_YIELD static struct pool_svc *
leader_get(const struct rebuild_driver *driver)
{
	struct rsvc_hint hint;
	struct rsvc     *rsvc;
	int              rc = rsvc_lookup_leader(driver->eng, RSVC_CLASS_POOL, driver->pool, &rsvc, &hint);

	for (int i = 0; rc == -DER_INPROGRESS && i < 100; i++) { /* The service is still becoming the leader. */
		ult_sleep_ns(10 * NSEC_PER_MSEC);
		rc = rsvc_lookup_leader(driver->eng, RSVC_CLASS_POOL, driver->pool, &rsvc, &hint);
	}
	if (rc != 0)
		return NULL;
	if (rsvc->rs_term == driver->term)
		return CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);
	rsvc_put_leader(rsvc);
	return NULL;
}

MAY_YIELD static void
driver_ult(void *arg)
{
	struct rebuild_driver *driver = arg;
	struct pool_module    *pm = pool_module_of(driver->eng);
	struct pool_svc       *svc;
	uint64_t               wait_ns = 0;
	int                    stopped;

	D_ASSERT(pm->heal_nr > 0);
	ult_yield();
	while (wait_ns != REBUILD_OVER && !pm->heal_stopping && (svc = leader_get(driver)) != NULL) {
		wait_ns = driver_step(driver, svc);
		rsvc_put_leader(&svc->ps_rsvc);
		if (wait_ns > 0 && wait_ns != REBUILD_OVER)
			(void)!ult_eventual_timedwait(&pm->heal_stop, wait_ns, &stopped);
	}
	free(driver->ranks);
	free(driver->engines);
	free(driver->room);
	free(driver->unusable);
	free(driver);
	pool_heal_left(pm);
}

void
rebuild_wake(struct pool_svc *svc)
{
	struct pool_module    *pm = pool_module_of(svc->ps_rsvc.rs_engine);
	struct rebuild_driver *driver;

	D_ASSERT_SYS_XS();
	D_ASSERT(svc->ps_heal_term <= svc->ps_rsvc.rs_term);
	svc->ps_woken = true;
	if (svc->ps_heal_term == svc->ps_rsvc.rs_term || pm->heal_stopping)
		return;
	driver = malloc(sizeof(*driver));
	if (driver == NULL)
		return;
	*driver = (struct rebuild_driver){
		.eng = svc->ps_rsvc.rs_engine,
		.term = svc->ps_rsvc.rs_term,
		.roll_call_ns = plat_boot_ns(),
		.litter = svc->ps_map != NULL && pool_map_stirred(svc->ps_map) != 0 ? REBUILD_PARTIAL_COPIES : REBUILD_TIDY};
	uuid_copy(driver->pool, svc->ps_rsvc.rs_uuid);
	pm->heal_nr++;
	if (dss_ult_create(driver->eng, DSS_TAG_SYS, ULT_POOL_GENERIC, driver_ult, driver, NULL) == 0) {
		svc->ps_heal_term = driver->term;
	} else {
		free(driver);
		pool_heal_left(pm);
	}
}
