/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Shards that the map has, and that the disks of this engine lack. Their disk may only have a loose cable, and may have the last
 * copy of some data. So the service excludes such a target, but does not count it as lost. The shard is made again only when an
 * administrator has given it up, and no disk is absent that could bring a second one.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"

enum missing_state { MISSING_IN_SERVICE, MISSING_AWAITED, MISSING_GIVEN_UP, MISSING_LOST };

int
pool_unknown_rc(struct engine *eng)
{
	return dss_absent_dev_nr(eng) > 0 ? -DER_NVME_IO : -DER_NONEXIST;
}

bool
pool_shard_is_missing(struct ds_pool *pool, uint32_t tgt, int rc)
{
	struct engine *eng = pool->sp_engine;
	bool           may_have_data = dss_absent_dev_nr(eng) > 0;

	if (rc == 0 || pool->sp_creating)
		return false;
	if (!dss_has_blob(eng, pool->sp_uuid, tgt, BIO_ROLE_META) || !dss_has_blob(eng, pool->sp_uuid, tgt, BIO_ROLE_WAL))
		return true;
	for (uint32_t t = 0; t < dss_tgt_nr(eng); t++)
		may_have_data = may_have_data || dss_has_blob(eng, pool->sp_uuid, t, BIO_ROLE_DATA);
	return may_have_data && !dss_has_blob(eng, pool->sp_uuid, tgt, BIO_ROLE_DATA);
}

static enum missing_state
state_of(struct ds_pool *pool, uint32_t idx)
{
	const struct pool_target *tgt = pool_map_find(pool->sp_map, crt_rank_self(dss_crt(pool->sp_engine)), idx);

	if (tgt != NULL && (tgt->status & PO_ST_FAILED) == 0)
		return MISSING_IN_SERVICE;
	if (tgt == NULL || dss_absent_dev_nr(pool->sp_engine) > 0)
		return MISSING_AWAITED;
	if (CONTAINER_OF(pool, struct pool_entry, pub)->shards[idx].open_rc != 0) /* Only the replacement of its disk erases it. */
		return MISSING_AWAITED;
	if (tgt->fseq == 1)
		return MISSING_LOST;
	return tgt->given_up ? MISSING_GIVEN_UP : MISSING_AWAITED;
}

/** Returns whether there are any. */
static bool
collect(struct ds_pool *pool, enum missing_state state, struct crt_u32_array *tgts)
{
	tgts->nr = 0;
	for (uint32_t t = 0; t < pool->sp_tgt_nr; t++)
		if (pool_missing_of(pool)[t] && state_of(pool, t) == state)
			tgts->v[tgts->nr++] = t;
	return tgts->nr > 0;
}

/** Errors: NONEXIST the pool has stopped | those of its service */
MAY_YIELD static int
tend_once(struct ds_pool *pool, struct crt_u32_array *tgts)
{
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	int                 rc = 0;

	ult_mutex_lock(&pm->start_stop);
	if (d_list_empty(&CONTAINER_OF(pool, struct pool_entry, pub)->link))
		rc = -DER_NONEXIST;
	else if (collect(pool, MISSING_LOST, tgts))
		pool_shards_remake(pool, *tgts);
	ult_mutex_unlock(&pm->start_stop);
	if (rc == 0 && collect(pool, MISSING_GIVEN_UP, tgts))
		rc = pool_tgts_tell(pool, *tgts, POOL_MAP_DISK_LOST);
	if (rc == 0 && collect(pool, MISSING_IN_SERVICE, tgts))
		rc = pool_tgts_tell(pool, *tgts, POOL_MAP_DISK_FAILED);
	return rc;
}

MAY_YIELD static void
tend_ult(void *arg)
{
	struct ds_pool      *pool = arg;
	struct pool_module  *pm = pool_module_of(pool->sp_engine);
	struct crt_u32_array tgts = {.v = calloc(pool->sp_tgt_nr, sizeof(*tgts.v))};
	uint32_t             done_version = 0;
	int                  stopped;

	while (tgts.v != NULL && !pm->heal_stopping && done_version != pool->sp_map_version) {
		uint32_t version = pool->sp_map_version;
		int      rc = tend_once(pool, &tgts);

		if (rc == 0 || rc == -DER_RF || rc == -DER_NONEXIST)
			done_version = version;
		else
			(void)!ult_eventual_timedwait(&pm->heal_stop, NSEC_PER_SEC, &stopped);
	}
	free(tgts.v);
	CONTAINER_OF(pool, struct pool_entry, pub)->tending = false;
	ds_pool_put(pool);
	pool_heal_left(pm);
}

void
pool_missing_tend(struct ds_pool *pool)
{
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	struct pool_entry  *entry = CONTAINER_OF(pool, struct pool_entry, pub);
	bool                any = false;

	for (uint32_t t = 0; t < pool->sp_tgt_nr; t++)
		any = any || entry->is_missing[t];
	if (!any || entry->tending || pm->heal_stopping || pool->sp_map_version == 0)
		return;
	D_ASSERT_SYS_XS();
	if (dss_ult_create(pool->sp_engine, DSS_TAG_SYS, ULT_POOL_GENERIC, tend_ult, pool, NULL) != 0)
		return; /* until the next map */
	entry->tending = true;
	pool->sp_ref++;
	pm->heal_nr++;
}
