/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Shards whose heap or log is found damaged when the engine starts. The pool runs here without them. They are left as they are
 * until the pool's service has said that others have their data; then each is emptied where it lies, and filled like
 * one that has lost its disk.
 *
 * A shard that comes upon a damaged page later is taken out of service and closed first. If the pool cannot do without it, it goes
 * on with all that the page does not hold.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"

#define PAUSE_NS     (1 * NSEC_PER_SEC)
#define PAUSE_NS_MAX (60 * NSEC_PER_SEC)

struct damage {
	struct ds_pool *pool; /**< with a reference */
	uint32_t        tgt;
	bool            open; /**< still */
};

MAY_YIELD static int
close_on_target(void *arg)
{
	const struct damage *d = arg;

	return pool_child_close(d->pool, d->tgt);
}

MAY_YIELD static int
wipe_on_target(void *arg)
{
	const struct damage  *d = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(d->pool->sp_uuid);
	int                   rc;

	D_ASSERT(dss_self()->dx_tgt_id == (int)d->tgt);
	if (child != NULL) { /* its device was replaced meanwhile */
		ds_pool_child_put(child);
		return 0;
	}
	rc = vos_pool_wipe(&dss_self()->dx_store, d->pool->sp_uuid);
	return rc != 0 ? rc : pool_child_open(d->pool, d->tgt);
}

/** Errors: SHUTDOWN the pool runs here no more | RF it cannot do without the shard | of asking, and of emptying */
MAY_YIELD static int
damage_step(struct damage *d)
{
	struct pool_module *pm = pool_module_of(d->pool->sp_engine);
	struct ds_pool     *running;
	int                 rc = pool_tgts_tell(d->pool, (struct crt_u32_array){.nr = 1, .v = &d->tgt},
                                d->open ? POOL_MAP_PAGE_LOST : POOL_MAP_SHARD_DAMAGED);

	ult_mutex_lock(&pm->start_stop);
	running = ds_pool_lookup(d->pool->sp_engine, d->pool->sp_uuid);
	if (pm->stopping || running != d->pool)
		rc = -DER_SHUTDOWN;
	else if (rc == 0)
		rc = dss_ult_execute(d->pool->sp_engine, DSS_XS_OF_TGT(d->tgt), d->open ? close_on_target : wipe_on_target, d);
	if (running != NULL)
		ds_pool_put(running);
	ult_mutex_unlock(&pm->start_stop);
	return rc;
}

static void
damage_tell(const struct damage *d, int rc)
{
	struct dss_ras event = {.id = "pool_shard_damaged", .sev = DSS_RAS_ERROR, .of_rank = true, .pool = d->pool->sp_uuid};

	dss_ras(d->pool->sp_engine, &event, "the metadata of target %u of rank %u is damaged. %s", d->tgt,
		crt_rank_self(dss_crt(d->pool->sp_engine)),
		rc == 0   ? "The target was erased and is being rebuilt from replicas; check its disk"
		: d->open ? "It keeps serving readable data, because the pool has too few replicas. Bring back the ranks that are "
			    "offline, or restore the pool from a backup"
			  : "It is kept but serves no requests, because the pool has too few replicas. Bring back the ranks "
			    "that are offline, or restore the pool from a backup");
}

MAY_YIELD static void
damage_ult(void *arg)
{
	struct damage      *d = arg;
	struct pool_module *pm = pool_module_of(d->pool->sp_engine);
	bool                told = false;
	int                 stopped, rc = -DER_AGAIN;

	D_ASSERT_SYS_XS();
	for (uint64_t pause_ns = PAUSE_NS; rc != 0 && rc != -DER_SHUTDOWN; pause_ns = MIN_OF(pause_ns * 2, PAUSE_NS_MAX)) {
		(void)!ult_eventual_timedwait(&pm->heal_stop, pause_ns, &stopped);
		rc = pm->heal_stopping ? -DER_SHUTDOWN : damage_step(d);
		if (rc == 0 && d->open) {
			d->open = false;
			rc = damage_step(d);
		}
		if (rc == 0 || (rc == -DER_RF && !told))
			damage_tell(d, rc);
		else if (rc != -DER_RF && rc != -DER_SHUTDOWN)
			D_WARN("pool " DF_UUID ": the damaged shard of target %u could not be erased yet: " DF_RC,
			       DP_UUID(d->pool->sp_uuid), d->tgt, DP_RC(rc));
		told = told || rc == -DER_RF;
	}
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
	if (what->open && pm->heal_stopping)
		return -DER_SHUTDOWN;
	d = malloc(sizeof(*d));
	if (d == NULL)
		return -DER_NOMEM;
	*d = *what;
	d->pool->sp_ref++;
	pm->heal_nr++;
	rc = dss_ult_create(d->pool->sp_engine, DSS_TAG_SYS, ULT_POOL_GENERIC, damage_ult, d, NULL);
	if (rc != 0) {
		ds_pool_put(d->pool);
		free(d);
		pool_heal_left(pm);
	}
	return rc;
}

int
pool_shard_damaged(struct ds_pool *pool, uint32_t tgt)
{
	return damage_start(&(struct damage){.pool = pool, .tgt = tgt});
}

MAY_YIELD int
pool_shard_lost_page(struct ds_pool_child *child)
{
	struct damage d = {.pool = child->spc_pool, .tgt = child->spc_tgt_idx, .open = true};

	return dss_ult_execute(d.pool->sp_engine, DSS_TAG_SYS, damage_start, &d);
}
