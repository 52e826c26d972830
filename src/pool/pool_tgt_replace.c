/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A device that failed is replaced while the engine serves. The targets that lay on it are out of service in all pools (else it is
 * refused); the services note that they have lost what they had. Then their shards are closed, and made anew on the new device.
 * They come back like a rank that has lost its disks: src/rebuild.
 *
 * A target without its shard is not brought back: rebuild/rebuild_job.c.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "drpc/drpc_modules.h"
#include "drpc/mgmt.pb-c.h"
#include "pool/pool_internal.h"
#include "umem/umem.h"

struct pools {
	struct ds_pool **v; /**< each with a reference */
	uint32_t         nr;
};

/** All that have targets on the device. */
static int
pools_on(struct engine *eng, uint32_t idx, struct pools *ret)
{
	struct pool_module *pm = pool_module_of(eng);
	struct pool_entry  *entry;
	uint32_t            nr = 0;

	D_ASSERT_SYS_XS();
	d_list_for_each(entry, &pm->pools, link)
		nr++;
	*ret = (struct pools){.v = calloc(nr + 1, sizeof(*ret->v))};
	if (ret->v == NULL)
		return -DER_NOMEM;
	d_list_for_each(entry, &pm->pools, link) {
		bool on = false;

		for (uint32_t t = 0; t < entry->pub.sp_tgt_nr; t++)
			on = on || dss_dev_serves(eng, idx, entry->pub.sp_uuid, t);
		if (!on)
			continue;
		entry->pub.sp_ref++;
		ret->v[ret->nr++] = &entry->pub;
	}
	return 0;
}

static void
pools_put(struct pools *pools)
{
	for (uint32_t i = 0; i < pools->nr; i++)
		ds_pool_put(pools->v[i]);
	free(pools->v);
}

/** Its service notes that the targets have lost everything. Errors: BUSY they are in service | RF they are needed */
MAY_YIELD static int
note_lost(struct ds_pool *pool, uint32_t idx)
{
	int rc = pool_disk_tell(pool, idx, POOL_MAP_DISK_LOST);

	if (rc != 0)
		D_ERROR("pool " DF_UUID ": a device cannot be replaced, since the pool needs its targets there, or its service "
			"does not answer: " DF_RC,
			DP_UUID(pool->sp_uuid), DP_RC(rc));
	return rc;
}

struct remake {
	struct ds_pool      *pool;
	bool                *lost; /**< [sp_tgt_nr] the target had something there */
	struct vos_pool_size size;
	struct vos_store    *stores; /**< [sp_tgt_nr] chosen for those */
};

static int
remake_init(struct ds_pool *pool, uint32_t idx, struct remake *ret)
{
	*ret = (struct remake){.pool = pool,
			       .lost = calloc(pool->sp_tgt_nr, sizeof(*ret->lost)),
			       .stores = calloc(pool->sp_tgt_nr, sizeof(*ret->stores))};
	if (ret->lost == NULL || ret->stores == NULL)
		return -DER_NOMEM;
	for (uint32_t t = 0; t < pool->sp_tgt_nr; t++)
		ret->lost[t] = dss_dev_serves(pool->sp_engine, idx, pool->sp_uuid, t);
	return 0;
}

MAY_YIELD static int
close_on(void *arg, uint32_t tgt)
{
	const struct remake *remake = arg;

	return tgt < remake->pool->sp_tgt_nr && remake->lost[tgt] ? pool_child_close(remake->pool, tgt) : 0;
}

MAY_YIELD static int
make_on(void *arg, uint32_t tgt)
{
	const struct remake *remake = arg;
	int                  rc;

	if (tgt >= remake->pool->sp_tgt_nr || !remake->lost[tgt])
		return 0;
	rc = vos_pool_destroy(&dss_self()->dx_store, remake->pool->sp_uuid); /* what another device has of it */
	if (rc == 0 || rc == -DER_NONEXIST)
		rc = pool_shard_create(&remake->stores[tgt], remake->pool->sp_uuid, &remake->size);
	return rc != 0 ? rc : pool_child_open(remake->pool, tgt);
}

/** As large as the largest shard here. */
MAY_YIELD static int
size_of(struct ds_pool *pool, struct vos_pool_size *ret_size)
{
	uint64_t *v = NULL, heap_bytes = 0;
	uint32_t  nr = 0;
	int       rc = pool_tgts_space(pool->sp_engine, pool->sp_uuid, &v, &nr, NULL);

	*ret_size = (struct vos_pool_size){.csums = true};
	for (uint32_t i = 0; i + 4 <= nr && rc == 0; i += 4) {
		heap_bytes = MAX_OF(heap_bytes, v[i]);
		ret_size->data_bytes = MAX_OF(ret_size->data_bytes, v[i + 2]);
	}
	free(v);
	ret_size->meta_bytes = heap_bytes == 0 ? 0 : umem_blob_bytes(heap_bytes);
	return rc == 0 && heap_bytes == 0 ? -DER_NONEXIST : rc;
}

/** With start_stop: no pool is opened or closed meanwhile. */
MAY_YIELD static int
replace_locked(struct engine *eng, uint32_t idx, const struct pools *pools)
{
	struct remake *remakes = calloc(pools->nr + 1, sizeof(*remakes));
	int            rc = remakes == NULL ? -DER_NOMEM : 0, one;

	for (uint32_t i = 0; i < pools->nr && rc == 0; i++) {
		rc = remake_init(pools->v[i], idx, &remakes[i]);
		if (rc == 0)
			rc = size_of(pools->v[i], &remakes[i].size);
		rc = rc == -DER_NONEXIST ? 0 : rc; /* see stop_without_shards() */
	}
	for (uint32_t i = 0; i < pools->nr && rc == 0; i++) {
		rc = dss_tgt_collective(eng, close_on, &remakes[i]);
		if (rc == 0 && dss_dev_serves(eng, idx, pools->v[i]->sp_uuid, BIO_TGT_SYS))
			rc = rsvc_stop(eng, RSVC_CLASS_POOL, pools->v[i]->sp_uuid, false);
		rc = rc == -DER_NONEXIST ? 0 : rc;
	}
	if (rc == 0)
		rc = dss_dev_swap(eng, idx);
	for (uint32_t i = 0; i < pools->nr && rc == 0; i++) {
		struct vos_pool_size space;

		if (remakes[i].size.meta_bytes == 0)
			continue;
		vos_pool_space(&remakes[i].size, &space);
		one = dss_stores_choose(eng, pools->v[i]->sp_tgt_nr, remakes[i].lost, &space, remakes[i].stores);
		if (one == 0)
			one = dss_tgt_collective(eng, make_on, &remakes[i]);
		if (one != 0)
			D_ERROR("pool " DF_UUID ": its shards on the new device, with %lu bytes for metadata and %lu for data, "
				"cannot be created: " DF_RC "; the targets stay out of service",
				DP_UUID(pools->v[i]->sp_uuid), (unsigned long)remakes[i].size.meta_bytes,
				(unsigned long)remakes[i].size.data_bytes, DP_RC(one));
	}
	for (uint32_t i = 0; i < pools->nr && remakes != NULL; i++) {
		free(remakes[i].lost);
		free(remakes[i].stores);
	}
	free(remakes);
	return rc;
}

/**
 * If the device was faulty when the engine started, a pool may have no open shard here to take the size from. It is stopped, and
 * its service makes new shards, as for a rank that has lost its disks.
 */
MAY_YIELD static void
stop_without_shards(struct engine *eng, const struct pools *pools)
{
	struct vos_pool_size size;

	for (uint32_t i = 0; i < pools->nr; i++)
		if (size_of(pools->v[i], &size) == -DER_NONEXIST)
			pool_stop(eng, pools->v[i]->sp_uuid);
}

MAY_YIELD static int
replace(struct engine *eng, const Mgmt__DevReplaceReq *req)
{
	struct pool_module *pm = pool_module_of(eng);
	struct pools        pools = {0};
	uuid_t              old, new;
	uint32_t            idx;
	int                 rc = uuid_parse(req->old_uuid, old) != 0 || uuid_parse(req->new_uuid, new) != 0 ? -DER_INVAL : 0;

	if (rc == 0)
		rc = dss_dev_find(eng, old, new, &idx);
	if (rc != 0)
		return rc;
	ult_mutex_lock(&pm->start_stop);
	rc = pm->stopping ? -DER_SHUTDOWN : pools_on(eng, idx, &pools);
	for (uint32_t i = 0; i < pools.nr && rc == 0; i++)
		rc = note_lost(pools.v[i], idx);
	if (rc == 0)
		rc = replace_locked(eng, idx, &pools);
	ult_mutex_unlock(&pm->start_stop);
	if (rc == 0)
		stop_without_shards(eng, &pools);
	pools_put(&pools);
	if (rc == 0)
		dss_ras(eng,
			&(struct dss_ras){
				.id = "device_replace", .sev = DSS_RAS_NOTICE, .state_change = true, .of_rank = true, .hwid = new},
			"device %s has replaced %s", req->new_uuid, req->old_uuid);
	return rc;
}

/** Asks each pool whether it can do without a device that still works. Errors: RF one cannot | NONEXIST */
MAY_YIELD static int
check_spare(struct engine *eng, const char *uuid_text)
{
	struct dss_dev_info info;
	struct pools        pools = {0};
	uuid_t              uuid;
	uint32_t            idx = 0;
	int                 rc = uuid_parse(uuid_text, uuid) == 0 ? 0 : -DER_INVAL;

	while (rc == 0 && (rc = dss_dev_info(eng, idx, &info)) == 0 && uuid_compare(info.uuid, uuid) != 0)
		idx++;
	if (rc == 0)
		rc = pools_on(eng, idx, &pools);
	for (uint32_t i = 0; i < pools.nr && rc == 0; i++)
		rc = pool_disk_tell(pools.v[i], idx, POOL_MAP_DISK_SPARE);
	pools_put(&pools);
	return rc;
}

MAY_YIELD static void
drpc_replace(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__DevReplaceReq *req = mgmt__dev_replace_req__unpack(NULL, call->body_bytes, call->body);

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	ds_mgmt_drpc_reply_status(call, req->only_check ? check_spare(eng, req->old_uuid) : replace(eng, req));
	mgmt__dev_replace_req__free_unpacked(req, NULL);
}

const struct ds_mgmt_drpc_method pool_disk_methods[] = {{DRPC_METHOD_MGMT_DEV_REPLACE, drpc_replace}, {0, NULL}};
