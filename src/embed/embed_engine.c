/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_SERVER
#include "embed/embed_engine.h"

#include "base/log.h"
#include "container/cont_server.h"
#include "dtx/dtx_server.h"
#include "embed/embed_pools.h"
#include "object/server/obj_server.h"
#include "platform/platform.h"
#include "pool/pool_server.h"
#include "rdb/rdb.h"
#include "rebuild/rebuild_module.h"
#include "rsvc/rsvc.h"
#include "umem/umem.h"

static const struct dss_module *const modules[] = {&dss_module_rdb,  &dss_module_rsvc,    &dss_module_mgmt,
						   &dss_module_pool, &dss_module_cont,    &dss_module_dtx,
						   &dss_module_obj,  &dss_module_rebuild, NULL};

MAY_YIELD static int
start(struct embed_engine *e, const struct embed_folder *f, uint64_t new_bytes)
{
	struct engine_bdev bdev = {
		.attr.kind = BIO_FILE,
		.attr.path = f->device,
		.attr.size_bytes = f->is_new ? new_bytes : 0,
		.attr.roles = BIO_ROLE_WAL | BIO_ROLE_META | BIO_ROLE_DATA,
	};
	struct engine_attr attr = {
		.name = f->path,
		.sys_name = f->sys_name,
		.tgt_nr = f->tgt_nr,
		.first_core = -1,
		.numa_node = -1,
		.bdevs = &bdev,
		.bdev_nr = 1,
		.fabric = {.provider = EMBED_PROVIDER, .world = e->world},
		.static_modules = modules,
	};
	int rc = f->is_new ? engine_format(&attr, f->engine, false) : 0;

	if (rc == 0)
		rc = engine_start(&attr, &e->eng);
	if (rc != -DER_UNINIT && rc != -DER_NONEXIST)
		return rc;
	D_ERROR("%s has lost its data: restore the folder from a backup", f->path);
	return -DER_DF_INVAL;
}

/** What joining a system does: the engine learns its rank, and that it is alone. */
MAY_YIELD static int
join(struct embed_engine *e, struct embed_folder *f)
{
	int rc = engine_uri(e->eng, 0, e->uri, sizeof(e->uri));

	e->member = (struct crt_member){.rank = EMBED_RANK, .uri = e->uri};
	dss_rank_set(e->eng, EMBED_RANK);
	ds_mgmt_set_resolver(e->eng, &embed_resolver, &f->pools);
	if (rc == 0)
		rc = dss_group_set(e->eng, 0, 1, 1, &e->member);
	return rc != 0 ? rc : engine_setup(e->eng, EMBED_RANK);
}

MAY_YIELD static int
prepare_pools(struct embed_engine *e, struct embed_folder *f, uint32_t new_meta_percent)
{
	uint64_t meta_bytes, data_bytes;
	int      rc = 0;

	if (f->is_new) {
		rc = embed_pool_create(e->eng, &f->pools.v[0], new_meta_percent, &meta_bytes, &data_bytes);
		return rc != 0 ? rc : embed_folder_commit(f, meta_bytes, data_bytes);
	}
	for (uint32_t i = 0; i < f->pools.nr && rc == 0; i++)
		rc = embed_pool_evict(e->eng, &f->pools.v[i]);
	return rc;
}

/** Else the pool would be made smaller, and leave a part of the device unused. */
static int
check_memory(const daos_embed_attr_t *create)
{
	uint64_t meta_bytes = create->ea_size / 100 * create->ea_meta_percent;

	if (meta_bytes <= plat_memory_bytes() * UMEM_MEMORY_FOLD)
		return 0;
	D_ERROR("%lu MiB of metadata are more than %u times the %lu MiB of memory: choose a smaller ea_size or ea_meta_percent",
		(unsigned long)(meta_bytes >> 20), UMEM_MEMORY_FOLD, (unsigned long)(plat_memory_bytes() >> 20));
	return -DER_NOMEM;
}

MAY_YIELD int
embed_engine_start(struct embed_engine *e, struct embed_folder *f, const daos_embed_attr_t *create)
{
	int rc = f->is_new ? check_memory(create) : 0;

	if (rc == 0)
		rc = na_self_world_create(&e->world);
	if (rc != 0)
		return rc;
	e->eng = NULL;
	rc = start(e, f, create->ea_size);
	if (rc == 0)
		rc = join(e, f);
	if (rc == 0)
		rc = prepare_pools(e, f, create->ea_meta_percent);
	if (rc != 0)
		embed_engine_stop(e);
	return rc;
}

MAY_YIELD void
embed_engine_stop(struct embed_engine *e)
{
	if (e->eng != NULL)
		engine_stop(e->eng);
	na_self_world_destroy(e->world);
}
