/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Grows the shards of a pool on this engine. The running engine checks a request, and stores it in <storage path>/grow. The next
 * start carries it out before it opens any pool, and then deletes the file. A start after a crash therefore continues the work.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>
#include "base/crc32c.h"
#include "base/file.h"
#include "base/log.h"
#include "bio/bio_grow.h"
#include "drpc/drpc_modules.h"
#include "drpc/mgmt.pb-c.h"
#include "pool/pool_grow_plan.h"
#include "pool/pool_internal.h"
#include "vos/vos_grow.h"

#define GROW_BYTES_MAX (1ULL << 56)

struct grow_request_df {
	uuid_t   pool;
	uint64_t meta_bytes, data_bytes; /**< of each target */
	uint32_t tgt_nr;
	uint32_t crc; /**< CRC-32C of the members above */
};
static_assert(sizeof(struct grow_request_df) == 40, "durable layout");

struct growth {
	struct engine          *eng;
	struct grow_request_df  req;
	struct grow_plan        plan;
	const struct grow_blob *blob; /**< the one that is changing */
	char                    path[PATH_MAX];
};

/* ---- the stored request ---- */

static uint32_t
request_crc(const struct grow_request_df *req)
{
	return d_crc32c(0, req, offsetof(struct grow_request_df, crc));
}

/** Returns false if the engine has no directory. */
static bool
growth_init(struct growth *growth, struct engine *eng)
{
	const char *dir = dss_storage_path(eng);

	*growth = (struct growth){.eng = eng};
	return dir != NULL && dir[0] != '\0' && snprintf(growth->path, sizeof(growth->path), "%s/grow", dir) > 0;
}

static int
request_write(void *arg)
{
	struct growth *growth = arg;
	int            fd = open(growth->path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	bool           written;

	growth->req.crc = request_crc(&growth->req);
	written = fd >= 0 && write(fd, &growth->req, sizeof(growth->req)) == sizeof(growth->req) && fsync(fd) == 0;
	if (fd >= 0)
		close(fd);
	return written && d_file_sync_name(growth->path) == 0 ? 0 : -DER_IO;
}

/** A torn request was never acknowledged, and counts as none. */
static bool
request_read(struct growth *growth)
{
	int  fd = open(growth->path, O_RDONLY | O_CLOEXEC);
	bool is_whole = fd >= 0 && read(fd, &growth->req, sizeof(growth->req)) == sizeof(growth->req);

	if (fd >= 0)
		close(fd);
	return is_whole && growth->req.crc == request_crc(&growth->req) && growth->req.tgt_nr <= dss_tgt_nr(growth->eng);
}

/* ---- the plan ---- */

/** Lists the devices and the pool's blobs. Errors: NVME_IO a device is faulty | NOTSUPPORTED a shard lacks a blob | NOMEM */
static int
plan_load(struct growth *growth)
{
	const struct vos_store *store = &dss_self()->dx_store;
	struct grow_plan       *plan = &growth->plan;
	struct dss_dev_info     info;
	struct bio_blob_id      id;

	plan->devs = calloc(store->dev_nr + 1, sizeof(*plan->devs));
	plan->blobs = calloc(3 * (size_t)growth->req.tgt_nr * store->dev_nr + 1, sizeof(*plan->blobs));
	if (plan->devs == NULL || plan->blobs == NULL)
		return -DER_NOMEM;
	uuid_copy(id.pool, growth->req.pool);
	for (uint32_t dev = 0; dev < store->dev_nr && dss_dev_info(growth->eng, dev, &info) == 0; dev++) {
		if (info.faulty)
			return -DER_NVME_IO;
		plan->devs[plan->dev_nr++] = (struct grow_dev){.roles = info.roles, .free_bytes = info.space.free_bytes};
		for (id.tgt = 0; id.tgt < growth->req.tgt_nr; id.tgt++) {
			for (id.role = BIO_ROLE_WAL; id.role <= BIO_ROLE_DATA; id.role <<= 1) {
				uint64_t bytes = bio_blob_size(store->devs[dev], &id);

				if (bytes > 0)
					plan->blobs[plan->blob_nr++] = (struct grow_blob){id.tgt, id.role, dev, .old_bytes = bytes};
			}
		}
	}
	return plan->blob_nr >= (growth->req.data_bytes > 0 ? 3 : 2) * growth->req.tgt_nr ? 0 : -DER_NOTSUPPORTED;
}

static void
plan_free(struct grow_plan *plan)
{
	free(plan->devs);
	free(plan->blobs);
}

/** Returns about the largest size for this rank that fits, with the request's share of metadata. */
static uint64_t
largest_fit(struct growth *growth)
{
	double meta = (double)growth->req.meta_bytes, data = (double)growth->req.data_bytes, low = 0, high = 1;

	while ((high - low) * (meta + data) > BIO_CLUSTER_BYTES) {
		double middle = (low + high) / 2;

		if (pool_grow_plan(&growth->plan, (uint64_t)(meta * middle), (uint64_t)(data * middle)))
			low = middle;
		else
			high = middle;
	}
	return (uint64_t)(low * (meta + data)) * growth->req.tgt_nr;
}

/* ---- at the engine's start ---- */

MAY_YIELD static int
grow_blob_on(void *arg)
{
	const struct growth *growth = arg;
	struct vos_store    *store = &dss_self()->dx_store;

	return vos_pool_grow_blob(store, growth->req.pool, growth->blob->role, store->devs[growth->blob->to], growth->blob->bytes);
}

MAY_YIELD static int
grow_space_on(void *arg)
{
	return vos_pool_grow_space(&dss_self()->dx_store, ((const struct growth *)arg)->req.pool);
}

MAY_YIELD static int
grow_shards(struct growth *growth)
{
	int rc = plan_load(growth);

	if (rc == 0 && !pool_grow_plan(&growth->plan, growth->req.meta_bytes, growth->req.data_bytes))
		rc = -DER_NOSPACE;
	for (uint32_t i = 0; i < growth->plan.blob_nr && rc == 0; i++) {
		growth->blob = &growth->plan.blobs[i];
		rc = dss_ult_execute(growth->eng, DSS_XS_OF_TGT(growth->blob->tgt), grow_blob_on, growth);
	}
	for (uint32_t tgt = 0; tgt < growth->req.tgt_nr && rc == 0; tgt++)
		rc = dss_ult_execute(growth->eng, DSS_XS_OF_TGT(tgt), grow_space_on, growth);
	plan_free(&growth->plan);
	return rc;
}

/** It blocks the xstream, which serves nobody yet. */
MAY_YIELD int
pool_grow_at_start(struct engine *eng)
{
	struct pool_module *pm = pool_module_of(eng);
	struct growth       growth;

	if (!growth_init(&growth, eng) || !request_read(&growth))
		return 0;
	D_NOTE("pool " DF_UUID ": its shards are growing", DP_UUID(growth.req.pool));
	pm->grow_rc = grow_shards(&growth);
	unlink(growth.path);
	if (pm->grow_rc != 0)
		D_ERROR("pool " DF_UUID ": its shards could not grow, and keep their data: " DF_RC, DP_UUID(growth.req.pool),
			DP_RC(pm->grow_rc));
	if (dss_absent_dev_nr(eng) > 0) /* then the growth has not begun */
		return 0;
	return bio_successors_settle(dss_self()->dx_store.devs, dss_self()->dx_store.dev_nr);
}

/* ---- the request ---- */

/** Compares the plan with the open shards. Errors: OVERFLOW a heap would be too small for the tables of its data | NOMEM */
MAY_YIELD static int
check_shards(struct growth *growth, Mgmt__PoolGrowResp *resp)
{
	uint64_t *space = NULL, added_meta = 0;
	uint32_t  nr = 0;
	int       rc = pool_tgts_space(growth->eng, growth->req.pool, &space, &nr, NULL);

	resp->grown = true;
	for (uint32_t i = 0; i < growth->plan.blob_nr && rc == 0; i++) {
		const struct grow_blob *blob = &growth->plan.blobs[i];
		uint64_t                heap_free = space[4 * blob->tgt + 1], data_total = space[4 * blob->tgt + 2];
		uint64_t                added = blob->bytes - blob->old_bytes;

		if (blob->role != BIO_ROLE_META)
			continue;
		added_meta += added;
		if (added > 0 || data_total < growth->req.data_bytes)
			resp->grown = false;
		if (data_total < growth->req.data_bytes && heap_free + added < vos_pool_grow_heap_bytes(growth->req.data_bytes))
			rc = -DER_OVERFLOW;
	}
	free(space);
	return rc != 0 || added_meta == 0 ? rc : pool_memory_check(growth->eng, added_meta);
}

MAY_YIELD static int
take_request(struct growth *growth, const Mgmt__PoolGrowReq *req, Mgmt__PoolGrowResp *resp)
{
	struct ds_pool *pool;
	int             rc;

	if (uuid_parse(req->uuid, growth->req.pool) != 0 || req->meta_bytes > GROW_BYTES_MAX || req->data_bytes > GROW_BYTES_MAX)
		return -DER_INVAL;
	pool = ds_pool_lookup(growth->eng, growth->req.pool);
	if (pool == NULL)
		return -DER_NONEXIST;
	growth->req.tgt_nr = pool->sp_tgt_nr;
	growth->req.meta_bytes = req->meta_bytes / pool->sp_tgt_nr;
	growth->req.data_bytes = req->data_bytes / pool->sp_tgt_nr;
	ds_pool_put(pool);
	rc = plan_load(growth);
	if (rc == 0 && !pool_grow_plan(&growth->plan, growth->req.meta_bytes, growth->req.data_bytes)) {
		resp->fits_bytes = largest_fit(growth);
		rc = -DER_NOSPACE;
	}
	if (rc == 0)
		rc = check_shards(growth, resp);
	plan_free(&growth->plan);
	return rc == 0 && req->prepare && !resp->grown ? ult_offload(request_write, growth) : rc;
}

MAY_YIELD static void
drpc_grow(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__PoolGrowReq *req = mgmt__pool_grow_req__unpack(NULL, call->body_bytes, call->body);
	Mgmt__PoolGrowResp resp = MGMT__POOL_GROW_RESP__INIT;
	struct growth      growth;

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	resp.status = growth_init(&growth, eng) ? take_request(&growth, req, &resp) : -DER_NOTSUPPORTED;
	resp.last_status = pool_module_of(eng)->grow_rc;
	pool_module_of(eng)->grow_rc = 0;
	ds_mgmt_drpc_reply(call, &resp);
	mgmt__pool_grow_req__free_unpacked(req, NULL);
}

const struct ds_mgmt_drpc_method pool_grow_methods[] = {{DRPC_METHOD_MGMT_POOL_GROW, drpc_grow}, {0, NULL}};
