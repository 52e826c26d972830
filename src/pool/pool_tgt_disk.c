/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A device of this engine fails. Replicas of services that lie on it end, so that others lead. Meanwhile each pool is asked to go
 * on without the targets that lie on it, until its service has answered. They come back when the engine is started again, on a
 * device that works. The two run in separate ULTs, because a replica on a device that hangs cannot finish ending.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "bio/bio_fault.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_lost_keys.h"

#define ASK_TIMEOUT_S 30
#define PAUSE_NS      (1 * NSEC_PER_SEC)

struct disk {
	struct engine *eng;
	uint32_t       idx; /**< as dss_dev_info() has it */
};

bool
pool_tgt_is_usable(struct ds_pool *pool, uint32_t tgt)
{
	return !pool_missing_of(pool)[tgt] && !CONTAINER_OF(pool, struct pool_entry, pub)->shards[tgt].is_kept &&
	       !dss_tgt_is_faulty(pool->sp_engine, pool->sp_uuid, tgt);
}

bool
ds_pool_child_awaits_exclusion(const struct ds_pool_child *child)
{
	const struct ds_pool *pool = child->spc_pool;

	return !pool->sp_keeps_faulty && !pool->sp_svc_is_faulty &&
	       dss_tgt_is_faulty(pool->sp_engine, pool->sp_uuid, child->spc_tgt_idx);
}

bool
pool_tgt_lies_on(struct ds_pool *pool, uint32_t tgt, uint32_t idx)
{
	struct dss_dev_info info;

	if (pool_missing_of(pool)[tgt] && dss_dev_info(pool->sp_engine, idx, &info) == 0 && info.fault == BIO_FAULT_ABSENT)
		return true;
	return dss_dev_serves(pool->sp_engine, idx, pool->sp_uuid, tgt);
}

bool
pool_has_other_replicas(struct ds_pool *pool)
{
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	struct rdb         *db = rsvc_rdb(pool->sp_engine, RSVC_CLASS_POOL, pool->sp_uuid);
	bool                has;

	if (db != NULL && (rdb_status(db).mirror != CRT_NO_RANK || !rdb_status(db).votes))
		return true;
	pthread_mutex_lock(&pm->lock);
	has = pool->sp_svc_ranks != NULL && pool->sp_svc_ranks->rl_nr > 1;
	pthread_mutex_unlock(&pm->lock);
	return has;
}

MAY_YIELD static int
change_send(const uuid_t uuid, const d_rank_list_t *svc, struct crt_u32_array tgts, uint32_t change, bool force)
{
	d_rank_t                  self = crt_rank_self(dss_crt(dss_engine()));
	d_rank_list_t             ranks = {.rl_ranks = &self, .rl_nr = 1};
	struct pool_map_change_in in = {.change = change, .ranks = &ranks, .tgts = tgts, .force = force};
	crt_rpc_t                *rpc;
	int                       rc;

	D_ASSERT(tgts.nr > 0);
	uuid_copy(in.pool.b, uuid);
	rc = ds_pool_svc_call(svc, POOL_OPC(POOL_MAP_CHANGE), &in, sizeof(in), ASK_TIMEOUT_S, &rpc);
	if (rc == 0)
		crt_req_decref(rpc);
	return rc;
}

MAY_YIELD int
pool_tgts_tell_at(const uuid_t uuid, const d_rank_list_t *svc, struct crt_u32_array tgts, uint32_t change)
{
	return change_send(uuid, svc, tgts, change, false);
}

MAY_YIELD static int
change_tell(struct ds_pool *pool, struct crt_u32_array tgts, uint32_t change, bool force)
{
	d_rank_list_t *svc = NULL;
	int            rc = ds_pool_svc_ranks(pool, &svc);

	if (rc == 0)
		rc = change_send(pool->sp_uuid, svc, tgts, change, force);
	d_rank_list_free(svc);
	return rc;
}

MAY_YIELD int
pool_tgts_tell(struct ds_pool *pool, struct crt_u32_array tgts, uint32_t change)
{
	return change_tell(pool, tgts, change, false);
}

MAY_YIELD int
pool_tgt_ask_resync(struct ds_pool *pool, uint32_t tgt)
{
	return change_tell(pool, (struct crt_u32_array){.nr = 1, .v = &tgt}, POOL_MAP_PAGE_LOST, true);
}

MAY_YIELD int
pool_disk_tell(struct ds_pool *pool, uint32_t idx, uint32_t change)
{
	struct crt_u32_array tgts = {.v = calloc(pool->sp_tgt_nr + 1, sizeof(*tgts.v))};
	int                  rc = tgts.v == NULL ? -DER_NOMEM : 0;

	for (uint32_t t = 0; t < pool->sp_tgt_nr && rc == 0; t++)
		if (pool_tgt_lies_on(pool, t, idx))
			tgts.v[tgts.nr++] = t;
	if (tgts.nr > 0)
		rc = pool_tgts_tell(pool, tgts, change);
	free(tgts.v);
	return rc;
}

MAY_YIELD static void
replica_end(struct ds_pool *pool, const struct disk *disk)
{
	if (dss_dev_serves(pool->sp_engine, disk->idx, pool->sp_uuid, BIO_TGT_SYS) && pool_has_other_replicas(pool) &&
	    rsvc_stop(pool->sp_engine, RSVC_CLASS_POOL, pool->sp_uuid, false) == 0)
		D_NOTE("pool " DF_UUID ": the replica of its service here ends, since its device is faulty",
		       DP_UUID(pool->sp_uuid));
}

MAY_YIELD static void
pool_without(struct ds_pool *pool, const struct disk *disk)
{
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	int                 stopped, rc = -DER_AGAIN;

	while (!pm->heal_stopping && rc != 0 && rc != -DER_NONEXIST && rc != -DER_RF) {
		pool->sp_svc_is_faulty =
			dss_tgt_is_faulty(pool->sp_engine, pool->sp_uuid, BIO_TGT_SYS) && !pool_has_other_replicas(pool);
		rc = pool_disk_tell(pool, disk->idx, POOL_MAP_DISK_FAILED);
		if (rc != 0 && rc != -DER_NONEXIST && rc != -DER_RF)
			(void)!ult_eventual_timedwait(&pm->heal_stop, PAUSE_NS, &stopped);
	}
	if (rc != 0)
		pool->sp_keeps_faulty = true;
	pool->sp_svc_is_faulty = false;
	if (rc == -DER_RF)
		D_ERROR("pool " DF_UUID ": its targets on a faulty device stay in service, because it cannot work without them",
			DP_UUID(pool->sp_uuid));
}

struct one {
	struct ds_pool *pool; /**< with a reference */
	struct disk     disk;
};

MAY_YIELD static void
replica_ult(void *arg)
{
	struct one *one = arg;

	replica_end(one->pool, &one->disk);
}

MAY_YIELD static void
pool_ult(void *arg)
{
	struct one         *one = arg;
	struct pool_module *pm = pool_module_of(one->disk.eng);
	struct ult         *ender = NULL;

	if (ult_create(NULL, ULT_POOL_GENERIC, replica_ult, one, 0, &ender) != 0)
		replica_end(one->pool, &one->disk);
	pool_without(one->pool, &one->disk);
	if (ender != NULL)
		ult_join(ender);
	ds_pool_put(one->pool);
	free(one);
	pool_heal_left(pm);
}

/** On the system's xstream: it alone changes the list of pools, and nothing here yields. */
MAY_YIELD static void
disk_ult(void *arg)
{
	struct disk        *disk = arg;
	struct pool_module *pm = pool_module_of(disk->eng);
	struct pool_entry  *entry;

	D_ASSERT_SYS_XS();
	engine_store_of(disk->eng, BIO_TGT_SYS, &dss_self()->dx_store); /* new replicas go to a device that works */
	d_list_for_each(entry, &pm->pools, link) {
		struct one *one = pm->heal_stopping ? NULL : malloc(sizeof(*one));

		if (one == NULL)
			continue;
		*one = (struct one){.pool = &entry->pub, .disk = *disk};
		entry->pub.sp_ref++;
		pm->heal_nr++;
		if (dss_ult_create(disk->eng, DSS_TAG_SYS, ULT_POOL_GENERIC, pool_ult, one, NULL) == 0)
			continue;
		ds_pool_put(&entry->pub);
		free(one);
		pool_heal_left(pm);
	}
	free(disk);
}

void
pool_disk_failed(struct engine *eng, uint32_t idx)
{
	struct disk *disk = malloc(sizeof(*disk));

	if (disk == NULL)
		return;
	*disk = (struct disk){.eng = eng, .idx = idx};
	if (dss_ult_create(eng, DSS_TAG_SYS, ULT_POOL_GENERIC, disk_ult, disk, NULL) != 0)
		free(disk);
}
