/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Shards whose heap or log is damaged. As a rule, the engine closes such a shard, cuts the lost pages out, and opens it with lost
 * ranges of keys. The target leaves service for a moment, as soon as the pool can spare it, and its resync fills the ranges.
 *
 * That fails if the log, a root or an index of objects is lost. Such a shard may still hold the only intact copy of other data,
 * so it is erased last:
 *
 *  1. The pool's service takes the target out of service, and the engine closes the shard. If the pool cannot do without the
 *     shard, it goes on with all that the lost pages do not hold.
 *  2. The targets of all other ranks read everything that they store. While one of them finds damage, the shard is open again, and
 *     supplies their repairs (pool_suppliers.h).
 *  3. The service confirms that every container survives the loss. The shard is then emptied, and filled like one on a new disk.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_lost_keys.h"
#include "pool/pool_rules.h"
#include "pool/pool_scrub.h"
#include "umem/umem.h"
#include "vos/vos_lost.h"
#include "vos/vos_probe.h"

#define PAUSE_NS     (1 * NSEC_PER_SEC)
#define PAUSE_NS_MAX (60 * NSEC_PER_SEC)
#define WATCH_NS     (3 * NSEC_PER_SEC) /**< the longest pause for a shard with lost ranges */

#define ASK_TIMEOUT_S 10

enum damage_outcome {
	DAMAGE_UNDECIDED, /**< a request has failed */
	DAMAGE_SERVES,
	DAMAGE_NEEDED,
	DAMAGE_VERIFYING,
	DAMAGE_OTHERS_DAMAGED,
	DAMAGE_UNREPLICATED,
	DAMAGE_LACKS_KEYS,
	DAMAGE_LACKS_LIST,
	DAMAGE_ERASED, /**< From here on, the outcomes are final. */
	DAMAGE_REPAIRED,
	DAMAGE_EXCISED, /**< another ULT watches its lost ranges */
	DAMAGE_GONE,    /**< the pool has stopped, or the disk was replaced */
};

static const char *const outcome_texts[] = {
	[DAMAGE_UNDECIDED] = "It is kept until the service of the pool answers",
	[DAMAGE_SERVES] = "It keeps serving readable data, because the pool has too few replicas. Bring back the ranks that are "
			  "offline, or restore the pool from a backup",
	[DAMAGE_NEEDED] = "It is kept but serves no requests, because the pool has too few replicas. Bring back the ranks that are "
			  "offline, or restore the pool from a backup",
	[DAMAGE_VERIFYING] = "It is out of service, and is kept until the other ranks have verified their replicas",
	[DAMAGE_OTHERS_DAMAGED] = "It is out of service, and is kept, because another rank has damaged data too. If that is not "
				  "repaired within minutes, "
				  "overwrite or delete it; `daos container list-damaged` names it",
	[DAMAGE_UNREPLICATED] =
		"It is out of service, and is kept, because a container has too little redundancy to lose it. Bring "
		"back the ranks that are offline, or destroy the containers with rd_fac:0 or with unreplicated objects",
	[DAMAGE_LACKS_KEYS] = "It has lost some keys, and serves all others. If other replicas do not restore them within minutes, "
			      "bring back the ranks that are offline; `daos container list-damaged` names what is lost",
	[DAMAGE_LACKS_LIST] = "It has lost its list of corrupt blocks, and reads all of its data to find them again",
	[DAMAGE_REPAIRED] = "It lacks no keys now; check its disk",
	[DAMAGE_ERASED] = "The target was erased and is being rebuilt from replicas; check its disk",
};

enum shard_use { SHARD_CLOSED, SHARD_SUPPLIES, SHARD_SERVES };

enum damage_kind {
	KIND_PAGES,  /**< They are not cut out yet. */
	KIND_SHARD,  /**< They cannot be. */
	KIND_RANGES, /**< The heap is intact, and has lost ranges. */
};

struct damage {
	struct ds_pool *pool; /**< with a reference */
	uint32_t        tgt;
	enum shard_use  use;
	bool            cannot_open;       /**< its log or one of its roots is damaged */
	uint64_t        since;             /**< the epoch after which the others must have read their data; 0: none yet */
	bool            others_had_damage; /**< in the passes since then */

	enum damage_kind kind;
	bool             wants_resync; /**< KIND_RANGES: another target may have its keys */
	uint32_t         asked_at;     /**< the map's version when it asked for the present resync; 0: none */

	enum damage_outcome told; /**< by the last event */
	struct damage      *next; /**< of the same pool */
};

static struct pool_entry *
entry_of(const struct damage *d)
{
	return CONTAINER_OF(d->pool, struct pool_entry, pub);
}

static void
use_set(struct damage *d, enum shard_use use)
{
	d->use = use;
	entry_of(d)->shards[d->tgt].is_kept = use != SHARD_SERVES;
}

/* ---- on the target ---- */

/** Errors: ALREADY its device was replaced meanwhile */
MAY_YIELD static int
check_on_target(void *arg)
{
	const struct damage  *d = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(d->pool->sp_uuid);
	int                   rc;

	D_ASSERT(dss_self()->dx_tgt_id == (int)d->tgt);
	if (child == NULL)
		return 0;
	rc = child->spc_damaged ? 0 : -DER_ALREADY;
	ds_pool_child_put(child);
	return rc;
}

MAY_YIELD static int
close_on_target(void *arg)
{
	const struct damage *d = arg;
	int                  rc = check_on_target(arg);

	return rc != 0 ? rc : pool_child_close(d->pool, d->tgt);
}

/** Errors: DF_INVAL its heap refuses all calls, because a change has needed a lost page */
MAY_YIELD static int
heap_on_target(void *arg)
{
	const struct damage  *d = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(d->pool->sp_uuid);
	bool                  has_failed = child != NULL && vos_pool_sight(child->spc_vos) != 0;

	if (child != NULL)
		ds_pool_child_put(child);
	return has_failed ? -DER_DF_INVAL : 0;
}

/** A shard whose heap has failed is closed first. */
MAY_YIELD static int
open_on_target(void *arg)
{
	const struct damage  *d = arg;
	int                   rc = check_on_target(arg);
	struct ds_pool_child *child = rc != 0 ? NULL : ds_pool_child_lookup(d->pool->sp_uuid);

	D_ASSERT(d->use != SHARD_SERVES);
	if (child != NULL) {
		rc = vos_pool_probe(child->spc_vos);
		ds_pool_child_put(child);
		if (rc == 0)
			return 0;
		rc = pool_child_close(d->pool, d->tgt);
	}
	return rc != 0 ? rc : pool_child_open_damaged(d->pool, d->tgt);
}

MAY_YIELD static int
wipe_on_target(void *arg)
{
	const struct damage *d = arg;
	int                  rc = close_on_target(arg);

	D_ASSERT(d->use != SHARD_SERVES);
	if (rc == 0)
		rc = vos_pool_wipe(&dss_self()->dx_store, d->pool->sp_uuid);
	return rc != 0 ? rc : pool_child_open(d->pool, d->tgt);
}

/** Corrupt pages that are still in memory are rewritten, because closing the shard would lose them too. */
MAY_YIELD static int
rescue_on_target(void *arg)
{
	const struct damage  *d = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(d->pool->sp_uuid);

	if (child != NULL) {
		(void)!vos_pool_scrub_meta(child->spc_vos, &(struct umem_scrub){0}, UINT64_MAX);
		ds_pool_child_put(child);
	}
	return close_on_target(arg);
}

MAY_YIELD static int
excise_on_target(void *arg)
{
	const struct damage *d = arg;
	int                  rc = rescue_on_target(arg);

	if (rc == 0)
		rc = vos_pool_excise(&dss_self()->dx_store, d->pool->sp_uuid, hlc_get(dss_hlc(d->pool->sp_engine)));
	return rc != 0 ? rc : pool_child_open(d->pool, d->tgt);
}

/** Errors: DATA_LOSS it has lost ranges | TRUNC its list of damaged blocks is incomplete | AGAIN it is closed */
MAY_YIELD static int
ranges_on_target(void *arg)
{
	const struct damage  *d = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(d->pool->sp_uuid);
	int                   rc;

	if (child == NULL)
		return -DER_AGAIN;
	(void)!vos_lost_prune(child->spc_vos);
	rc = vos_pool_lost_nr(child->spc_vos) > 0 ? -DER_DATA_LOSS : pool_scrub_renews_list(child) ? -DER_TRUNC : 0;
	ds_pool_child_put(child);
	return rc;
}

/** Errors: SHUTDOWN the pool runs here no more | those of @fn */
MAY_YIELD static int
run_on_target(struct damage *d, int (*fn)(void *arg))
{
	struct pool_module *pm = pool_module_of(d->pool->sp_engine);
	struct ds_pool     *running;
	int                 rc = -DER_SHUTDOWN;

	ult_mutex_lock(&pm->start_stop);
	running = ds_pool_lookup(d->pool->sp_engine, d->pool->sp_uuid);
	if (!pm->stopping && running == d->pool)
		rc = dss_ult_execute(d->pool->sp_engine, DSS_XS_OF_TGT(d->tgt), fn, d);
	if (running != NULL)
		ds_pool_put(running);
	ult_mutex_unlock(&pm->start_stop);
	return rc;
}

/* ---- the other ranks ---- */

static int
verify_answered(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	const struct pool_tgt_query_out *out = rc == 0 ? rpc->cr_output : NULL;
	uint32_t                        *worst = arg;

	if (out == NULL || out->rc != 0 || out->verified == POOL_VERIFIED_UNKNOWN)
		*worst = MAX_OF(*worst, (uint32_t)POOL_VERIFIED_NOT_YET);
	else
		*worst = MAX_OF(*worst, out->verified);
	return 0;
}

/** Asks each other rank in service. One that does not answer has verified nothing. */
MAY_YIELD static enum pool_verified
others_ask(const struct damage *d, const struct pool_map *map)
{
	struct pool_tgt_query_in in = {.verify_since = d->since, .supplier1 = d->use == SHARD_SUPPLIES ? d->tgt + 1 : 0};
	d_rank_list_t            ranks = {.rl_ranks = calloc(pool_map_rank_nr(map), sizeof(d_rank_t))};
	uint32_t                 worst = POOL_VERIFIED_INTACT;
	struct dss_cast          all = {.ranks = &ranks,
					.tag = DSS_TAG_SYS,
					.opc = POOL_OPC(POOL_TGT_QUERY),
					.in = &in,
					.in_bytes = sizeof(in),
					.timeout_s = ASK_TIMEOUT_S,
					.done = verify_answered,
					.arg = &worst};

	uuid_copy(in.pool.b, d->pool->sp_uuid);
	for (uint32_t r = 0; r < pool_map_rank_nr(map) && ranks.rl_ranks != NULL; r++)
		if (pool_rank_has(map, r, PO_ST_SERVES) &&
		    pool_map_domain(map, r)->rank != crt_rank_self(dss_crt(d->pool->sp_engine)))
			ranks.rl_ranks[ranks.rl_nr++] = pool_map_domain(map, r)->rank;
	if (ranks.rl_nr == 0 || dss_rpc_multicast(dss_self(), &all) != 0)
		worst = POOL_VERIFIED_NOT_YET;
	free(ranks.rl_ranks);
	return (enum pool_verified)MIN_OF(worst, (uint32_t)POOL_VERIFIED_DAMAGED);
}

/** Damage may last for days. When it is gone, the passes that found it are too old to vouch for the rest. */
MAY_YIELD static enum pool_verified
others_verify(struct damage *d, const struct pool_map *map)
{
	enum pool_verified verified;

	if (d->since == 0)
		d->since = hlc_get(dss_hlc(d->pool->sp_engine));
	verified = others_ask(d, map);
	if (verified == POOL_VERIFIED_INTACT && d->others_had_damage) {
		d->since = 0;
		d->others_had_damage = false;
		return POOL_VERIFIED_NOT_YET;
	}
	d->others_had_damage |= verified == POOL_VERIFIED_DAMAGED;
	return verified;
}

/* ---- the steps ---- */

MAY_YIELD static int
service_tell(struct damage *d, uint32_t change)
{
	return pool_tgts_tell(d->pool, (struct crt_u32_array){.nr = 1, .v = &d->tgt}, change);
}

/** Errors: RF the pool cannot do without the shard | ALREADY | SHUTDOWN | those of asking */
MAY_YIELD static int
take_out_of_service(struct damage *d)
{
	int rc = run_on_target(d, check_on_target);

	if (rc == 0)
		rc = service_tell(d, POOL_MAP_PAGE_LOST);
	if (rc != 0 || d->use != SHARD_SERVES)
		return rc;
	use_set(d, SHARD_CLOSED);
	rc = run_on_target(d, rescue_on_target);
	if (rc != 0)
		use_set(d, SHARD_SERVES);
	return rc;
}

/** If the shard stays closed, the next step finds the reason, or tries again. */
MAY_YIELD static void
open_for(struct damage *d, enum shard_use use)
{
	int rc;

	if (d->use == SHARD_SERVES && run_on_target(d, heap_on_target) == -DER_DF_INVAL)
		use_set(d, SHARD_CLOSED);
	if (d->use == SHARD_SERVES || d->cannot_open)
		return;
	rc = run_on_target(d, open_on_target);
	d->cannot_open = rc == -DER_DF_INVAL;
	if (d->cannot_open)
		D_ERROR("pool " DF_UUID ": no part of the damaged shard of target %u can be read", DP_UUID(d->pool->sp_uuid),
			d->tgt);
	use_set(d, rc == 0 ? use : SHARD_CLOSED);
	if (d->use == SHARD_SERVES) {
		ds_pool_behind(d->pool);
		pool_reapply_props(d->pool);
	}
}

static enum damage_outcome
outcome_of_error(const struct damage *d, int rc)
{
	if (rc == -DER_SHUTDOWN || rc == -DER_ALREADY)
		return DAMAGE_GONE;
	D_WARN("pool " DF_UUID ": the damaged shard of target %u could not be replaced yet: " DF_RC, DP_UUID(d->pool->sp_uuid),
	       d->tgt, DP_RC(rc));
	return DAMAGE_UNDECIDED;
}

static int ranges_watch(struct ds_pool *pool, uint32_t tgt, bool wants_resync);

/** Returns whether the shard is intact and open again. A target that is out of service then returns by itself. */
MAY_YIELD static bool
excise(struct damage *d, bool is_in_service)
{
	int rc;

	use_set(d, SHARD_CLOSED);
	rc = run_on_target(d, excise_on_target);
	if (rc != 0 && rc != -DER_AGAIN && rc != -DER_NOMEM && rc != -DER_IO)
		d->kind = KIND_SHARD;
	if (rc != 0)
		return false;
	use_set(d, SHARD_SERVES);
	ds_pool_behind(d->pool);
	while (ranges_watch(d->pool, d->tgt, is_in_service) == -DER_NOMEM)
		ult_sleep_ns(PAUSE_NS);
	pool_reapply_props(d->pool);
	return true;
}

/** A target that leaves would cancel a running copy, whose receivers may be the ones that have its keys. */
static bool
may_leave(const struct damage *d)
{
	struct pool_map *map = ds_pool_map_get(d->pool);
	bool             may = map != NULL && !pool_map_is_copying(map) && d->pool->sp_tgt_status[d->tgt] == PO_COMP_ST_UPIN;

	pool_map_decref(map);
	return may;
}

/** The resync can begin before the reply arrives. */
MAY_YIELD static int
resync_ask(struct damage *d)
{
	int rc;

	d->asked_at = d->pool->sp_map_version;
	rc = pool_tgt_ask_resync(d->pool, d->tgt);
	if (rc == -DER_RF) /* After another error, the service may have agreed all the same. */
		d->asked_at = 0;
	return rc;
}

MAY_YIELD static enum damage_outcome
ranges_step(struct damage *d)
{
	bool wanted = d->wants_resync;
	int  rc;

	d->wants_resync = false;
	rc = run_on_target(d, ranges_on_target);
	if (rc == -DER_SHUTDOWN)
		return DAMAGE_GONE;
	if (rc == 0 && !d->wants_resync) /* Otherwise a copy has brought new ranges meanwhile. */
		return DAMAGE_REPAIRED;
	if (d->asked_at != d->pool->sp_map_version && d->pool->sp_tgt_status[d->tgt] == PO_COMP_ST_UPIN)
		d->asked_at = 0;
	if (wanted && (rc != -DER_DATA_LOSS || !may_leave(d) || resync_ask(d) != 0))
		d->wants_resync = true;
	return rc == -DER_TRUNC ? DAMAGE_LACKS_LIST : DAMAGE_LACKS_KEYS;
}

MAY_YIELD static enum damage_outcome
damage_step(struct damage *d)
{
	struct pool_map   *map;
	enum pool_verified verified;
	int                rc = take_out_of_service(d);

	if ((rc == 0 || rc == -DER_RF) && d->kind == KIND_PAGES && excise(d, rc != 0))
		return DAMAGE_EXCISED;
	if (rc == -DER_RF) {
		d->since = 0;
		open_for(d, SHARD_SERVES);
		return d->use == SHARD_SERVES ? DAMAGE_SERVES : DAMAGE_NEEDED;
	}
	if (rc != 0)
		return outcome_of_error(d, rc);
	map = ds_pool_map_get(d->pool);
	if (map == NULL) {
		ds_pool_behind(d->pool);
		return DAMAGE_UNDECIDED;
	}
	verified = others_verify(d, map);
	pool_map_decref(map);
	if (verified == POOL_VERIFIED_DAMAGED)
		open_for(d, SHARD_SUPPLIES);
	if (verified != POOL_VERIFIED_INTACT)
		return verified == POOL_VERIFIED_DAMAGED ? DAMAGE_OTHERS_DAMAGED : DAMAGE_VERIFYING;
	rc = service_tell(d, POOL_MAP_SHARD_DAMAGED);
	if (rc == -DER_RF)
		return DAMAGE_UNREPLICATED;
	if (rc == 0)
		rc = run_on_target(d, wipe_on_target);
	return rc == 0 ? DAMAGE_ERASED : outcome_of_error(d, rc);
}

static void
damage_tell(const struct damage *d, enum damage_outcome outcome)
{
	struct dss_ras event = {.id = "pool_shard_damaged", .sev = DSS_RAS_ERROR, .of_rank = true, .pool = d->pool->sp_uuid};

	dss_ras(d->pool->sp_engine, &event, "the metadata of target %u of rank %u %s damaged. %s", d->tgt,
		crt_rank_self(dss_crt(d->pool->sp_engine)), outcome == DAMAGE_REPAIRED ? "was" : "is", outcome_texts[outcome]);
}

MAY_YIELD static void
damage_ult(void *arg)
{
	struct damage      *d = arg;
	struct pool_module *pm = pool_module_of(d->pool->sp_engine);
	enum damage_outcome outcome = DAMAGE_UNDECIDED;
	struct damage     **link = &entry_of(d)->damages;
	uint64_t            pause_ns = PAUSE_NS;
	int                 stopped;

	D_ASSERT_SYS_XS();
	while (outcome < DAMAGE_ERASED) {
		(void)!ult_eventual_timedwait(&pm->heal_stop, pause_ns, &stopped);
		pause_ns = MIN_OF(pause_ns + pause_ns / 4, d->kind == KIND_RANGES ? WATCH_NS : PAUSE_NS_MAX);
		if (pm->heal_stopping)
			break;
		outcome = d->kind == KIND_RANGES ? ranges_step(d) : damage_step(d);
		if (outcome != d->told && outcome != DAMAGE_UNDECIDED && outcome < DAMAGE_EXCISED) {
			damage_tell(d, outcome);
			d->told = outcome;
		}
	}
	while (*link != d)
		link = &(*link)->next;
	*link = d->next;
	if (d->use != SHARD_SERVES)
		entry_of(d)->shards[d->tgt].is_kept = pm->heal_stopping;
	ds_pool_put(d->pool);
	free(d);
	pool_heal_left(pm);
}

static int
damage_start(void *arg)
{
	const struct damage *what = arg;
	struct pool_module  *pm = pool_module_of(what->pool->sp_engine);
	struct damage       *d;
	int                  rc;

	D_ASSERT_SYS_XS();
	if (what->use == SHARD_SERVES && pm->heal_stopping)
		return -DER_SHUTDOWN;
	d = malloc(sizeof(*d));
	if (d == NULL)
		return -DER_NOMEM;
	*d = *what;
	d->pool->sp_ref++;
	pm->heal_nr++;
	if (d->kind != KIND_RANGES)
		use_set(d, d->use);
	rc = dss_ult_create(d->pool->sp_engine, DSS_TAG_SYS, ULT_POOL_GENERIC, damage_ult, d, NULL);
	if (rc != 0) {
		ds_pool_put(d->pool);
		free(d);
		pool_heal_left(pm);
		return rc;
	}
	d->next = entry_of(d)->damages;
	entry_of(d)->damages = d;
	return 0;
}

static int
ranges_watch(struct ds_pool *pool, uint32_t tgt, bool wants_resync)
{
	struct damage what = {.pool = pool, .tgt = tgt, .use = SHARD_SERVES, .kind = KIND_RANGES, .wants_resync = wants_resync};

	for (struct damage *d = entry_of(&what)->damages; d != NULL; d = d->next) {
		if (d->tgt == tgt && d->kind == KIND_RANGES) {
			d->wants_resync |= wants_resync;
			return 0;
		}
	}
	return damage_start(&what);
}

int
pool_shard_lost_keys(struct ds_pool *pool, uint32_t tgt)
{
	return ranges_watch(pool, tgt, true);
}

static int
lost_keys_on_sys(void *arg)
{
	const struct ds_pool_child *child = arg;

	return pool_shard_lost_keys(child->spc_pool, child->spc_tgt_idx);
}

MAY_YIELD int
ds_pool_child_lost_keys(struct ds_pool_child *child)
{
	return dss_ult_execute(child->spc_pool->sp_engine, DSS_TAG_SYS, lost_keys_on_sys, child);
}

static int
asked_on_sys(void *arg)
{
	const struct ds_pool_child *child = arg;

	for (const struct damage *d = CONTAINER_OF(child->spc_pool, struct pool_entry, pub)->damages; d != NULL; d = d->next)
		if (d->tgt == child->spc_tgt_idx && d->asked_at != 0)
			return -DER_ALREADY;
	return 0;
}

MAY_YIELD int
ds_pool_child_asked_resync(struct ds_pool_child *child, bool *ret_asked)
{
	int rc = dss_ult_execute(child->spc_pool->sp_engine, DSS_TAG_SYS, asked_on_sys, child);

	*ret_asked = rc == -DER_ALREADY;
	return *ret_asked ? 0 : rc;
}

const char *
pool_damage_text(const struct pool_entry *entry, uint32_t *ret_tgt)
{
	if (entry->damages == NULL)
		return "";
	*ret_tgt = entry->damages->tgt;
	if (entry->damages->kind == KIND_RANGES && entry->damages->told != DAMAGE_LACKS_LIST)
		return outcome_texts[DAMAGE_LACKS_KEYS];
	return outcome_texts[entry->damages->told];
}

int
pool_shard_damaged(struct ds_pool *pool, uint32_t tgt)
{
	return damage_start(&(struct damage){.pool = pool, .tgt = tgt});
}

MAY_YIELD int
pool_shard_lost_page(struct ds_pool_child *child)
{
	struct damage d = {.pool = child->spc_pool, .tgt = child->spc_tgt_idx, .use = SHARD_SERVES};

	D_ASSERT(child->spc_damaged);
	return dss_ult_execute(d.pool->sp_engine, DSS_TAG_SYS, damage_start, &d);
}
