/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * How large a pool would fit on this engine. On the devices a pool takes more than its size: each shard has a log, and the
 * pool's service a log and metadata of its own; all is rounded up to clusters, and a device may have one role or several.
 * So the largest size is found by trying: halving the interval between what fits and what does not.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "drpc/mgmt.pb-c.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "rdb/rdb.h"
#include "umem/umem.h"

/** What is wanted of each device. */
struct demand {
	struct {
		struct bio_dev *dev;
		uint64_t        bytes;
	} * of;
	uint32_t          nr, room;
	struct vos_store *stores; /**< [targets] the devices that a pool would get */
	uint64_t          memory; /**< wanted of the machine where there is no device for metadata */
	uint64_t          heaps;  /**< what the pools that are here have for metadata */
};

static int
add_heap(const struct bio_blob_id *id, uint64_t bytes, void *arg)
{
	if (id->role == BIO_ROLE_META && id->tgt != BIO_TGT_SYS)
		*(uint64_t *)arg += bytes;
	return 0;
}

MAY_YIELD static int
heaps_bytes(struct engine *eng, uint64_t *ret_bytes)
{
	int rc = 0;

	*ret_bytes = 0;
	for (uint32_t i = 0; rc == 0; i++)
		rc = dss_dev_blobs(eng, i, add_heap, ret_bytes);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** Without a device all of a heap is in memory. */
static uint64_t
heaps_bytes_max(struct engine *eng)
{
	struct vos_store store = {0};

	engine_store_of(eng, BIO_TGT_SYS, &store);
	return plat_memory_bytes() * (store.meta != NULL ? UMEM_MEMORY_FOLD : 1);
}

MAY_YIELD int
pool_memory_check(struct engine *eng, uint64_t meta_bytes)
{
	uint64_t heaps;
	int      rc = heaps_bytes(eng, &heaps);

	if (rc != 0 || heaps + meta_bytes <= heaps_bytes_max(eng))
		return rc;
	D_ERROR("%lu bytes of metadata and the %lu of other pools exceed the %lu that this engine's memory supports",
		(unsigned long)meta_bytes, (unsigned long)heaps, (unsigned long)heaps_bytes_max(eng));
	return -DER_NOMEM;
}

static void
demand_add(struct demand *d, struct bio_dev *dev, uint64_t bytes)
{
	uint32_t i = 0;

	while (i < d->nr && d->of[i].dev != dev)
		i++;
	D_ASSERT(i < d->room);
	if (i == d->nr) {
		d->of[d->nr].dev = dev;
		d->of[d->nr++].bytes = 0;
	}
	d->of[i].bytes += bytes;
}

static void
demand_add_store(struct demand *d, const struct vos_store *store, const struct vos_pool_size *space)
{
	if (store->meta != NULL) {
		demand_add(d, store->meta, space->meta_bytes);
		demand_add(d, store->wal, space->wal_bytes);
	} else {
		d->memory += space->meta_bytes;
	}
	if (store->data != NULL)
		demand_add(d, store->data, space->data_bytes);
}

static bool
fits(struct engine *eng, struct demand *d, uint64_t meta_bytes, uint64_t data_bytes)
{
	uint32_t             tgt_nr = dss_tgt_nr(eng);
	struct vos_pool_size size = {.meta_bytes = meta_bytes / tgt_nr, .data_bytes = data_bytes / tgt_nr}, space;
	struct vos_store     store = {0};
	uint64_t             scm_total, scm_free, nvme_total, nvme_free;
	struct bio_dev_space left;

	d->nr = 0;
	d->memory = 0;
	vos_pool_space(&size, &space);
	if (dss_stores_choose(eng, tgt_nr, NULL, &space, d->stores) != 0)
		return false;
	for (uint32_t t = 0; t < tgt_nr; t++)
		demand_add_store(d, &d->stores[t], &space);
	engine_store_of(eng, BIO_TGT_SYS, &store);
	space = (struct vos_pool_size){0};
	rdb_space(POOL_SVC_BYTES, &space.wal_bytes, &space.meta_bytes);
	store.data = NULL;
	demand_add_store(d, &store, &space);
	for (uint32_t i = 0; i < d->nr; i++) {
		/* The mark of unfinished shards is gone before the service needs its space. */
		uint64_t mark_bytes = store.meta != NULL && d->of[i].dev != store.meta ? BIO_CLUSTER_BYTES : 0;

		bio_dev_space(d->of[i].dev, &left);
		if (d->of[i].bytes + mark_bytes > left.free_bytes)
			return false;
	}
	dss_dev_space(eng, &scm_total, &scm_free, &nvme_total, &nvme_free);
	return d->memory <= scm_free && d->heaps + meta_bytes <= heaps_bytes_max(eng);
}

MAY_YIELD int
pool_room(struct engine *eng, double meta_percent, uint64_t *ret_meta, uint64_t *ret_data)
{
	struct demand d = {.room = 3 * (dss_tgt_nr(eng) + 1)};
	uint64_t      low = 0, high = 0, total, unit = BIO_CLUSTER_BYTES;
	uint64_t      scm_total, scm_free, nvme_total, nvme_free;
	int           rc = heaps_bytes(eng, &d.heaps);

	if (rc != 0)
		return rc;
	d.of = calloc(d.room, sizeof(*d.of));
	d.stores = calloc(dss_tgt_nr(eng), sizeof(*d.stores));
	if (d.of == NULL || d.stores == NULL) {
		free(d.of);
		free(d.stores);
		return -DER_NOMEM;
	}
	dss_dev_space(eng, &scm_total, &scm_free, &nvme_total, &nvme_free);
	high = 2 * (scm_total + nvme_total) / unit + 1; /* in clusters; never fits */
	while (high - low > 1) {
		uint64_t middle = low + (high - low) / 2;
		uint64_t meta = (uint64_t)((double)(middle * unit) * meta_percent / 100);

		if (fits(eng, &d, meta, middle * unit - meta))
			low = middle;
		else
			high = middle;
	}
	D_ASSERT(d.nr <= d.room);
	free(d.of);
	free(d.stores);
	total = low * unit;
	*ret_meta = (uint64_t)((double)total * meta_percent / 100);
	*ret_data = total - *ret_meta;
	return 0;
}

MAY_YIELD void
pool_drpc_room(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__PoolRoomReq *req = mgmt__pool_room_req__unpack(NULL, call->body_bytes, call->body);
	Mgmt__PoolRoomResp resp = MGMT__POOL_ROOM_RESP__INIT;

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	if (req->meta_percent >= 0 && req->meta_percent <= 100)
		resp.status = pool_room(eng, req->meta_percent, &resp.meta_bytes, &resp.data_bytes);
	else
		resp.status = -DER_INVAL;
	ds_mgmt_drpc_reply(call, &resp);
	mgmt__pool_room_req__free_unpacked(req, NULL);
}
