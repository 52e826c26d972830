/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An engine as a simulated process: its first thread starts it, as daos_engine's main() does, then works off jobs the
 * control plane has for it (in the real world dRPC calls), until it is asked to stop or is killed.
 */
#include "sim_scale.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "bio/bio_fault.h"
#include "container/cont_server.h"
#include "dtx/dtx_server.h"
#include "engine/engine_internal.h"
#include "engine/engine_known.h"
#include "mgmt/mgmt_server.h"
#include "object/server/obj_server.h"
#include "pool/pool_server.h"
#include "rdb/rdb.h"
#include "rebuild/rebuild_module.h"
#include "rsvc/rsvc.h"
#include "sim_disaster.h"
#include "sim_tally.h"

#define DISK_BYTES       (512ull << 20)
#define DISK_BYTES_SCALE (160ull << 20) /* a shard, and a replica of a pool's service */

struct sim_job {
	struct sim_job     *next;
	int               (*fn)(struct engine *eng, void *arg);
	void               *arg;
	int                 rc;
	bool                done, orphaned;
	struct psim_thread *waiter;
};

static const struct dss_module *const scale_modules[] = {
	&dss_module_rdb, &dss_module_rsvc, &dss_module_mgmt,    &dss_module_pool,  &dss_module_cont,
	&dss_module_dtx, &dss_module_obj,  &dss_module_rebuild, &sim_scale_module, NULL};
static const struct dss_module *const server_modules[] = {&dss_module_rdb,  &dss_module_rsvc,    &dss_module_mgmt,
							  &dss_module_pool, &dss_module_cont,    &dss_module_dtx,
							  &dss_module_obj,  &dss_module_rebuild, NULL};

/* ---- jobs ---- */

static void
job_finish(struct sim_job *job, int rc)
{
	job->rc = rc;
	job->done = true;
	if (job->waiter != NULL)
		psim_unpark(job->waiter);
}

static void
jobs_fail(struct sim_engine *se)
{
	while (se->jobs != NULL) {
		struct sim_job *job = se->jobs;

		se->jobs = job->next;
		job_finish(job, -DER_UNREACH);
	}
}

/** However it was killed: by a fault, or by itself at a request to its disk. */
static void
engine_gone(uint32_t node, void *arg)
{
	struct sim_engine *se;

	if (node > sim.opts.engine_nr)
		return;
	se = &sim.engines[node - 1];
	sim_log("%s is killed", se->name);
	se->state = SIM_ENGINE_DOWN;
	se->eng = NULL;
	se->main = NULL;
	jobs_fail(se);
	sim_group_without(se);
	sim_engine_died(se);
}

static struct bio_dev_attr
disk_attr(const struct sim_engine *se, struct bio_ram *disk)
{
	return (struct bio_dev_attr){.kind = BIO_RAM,
				     .path = disk == se->disk ? se->name : "a second disk",
				     .size_bytes = bio_ram_bytes(disk),
				     .roles = BIO_ROLE_WAL | BIO_ROLE_META | BIO_ROLE_DATA,
				     .ram = disk};
}

static void
disk_format(struct sim_engine *se, struct bio_ram *disk)
{
	struct bio_dev_attr attr = disk_attr(se, disk);

	SIM_CHECK(bio_dev_format(&attr, sim.system, false) == 0, "%s cannot be formatted", se->name);
}

static struct bio_ram *
disk_create(struct sim_engine *se, uint64_t bytes)
{
	struct bio_ram *disk;

	if (bio_ram_create(bytes, &disk) != 0)
		abort();
	bio_sim_attach(disk, se->node);
	disk_format(se, disk);
	return disk;
}

typeof(engine_devs_find) __real_engine_devs_find, __wrap_engine_devs_find;

/** Simulated disks have no paths that the engine could search. */
int
__wrap_engine_devs_find(const struct engine_attr *attr, uint32_t timeout_s, struct engine_found **ret_found, uint32_t *ret_nr)
{
	const struct sim_engine *se = &sim.engines[attr->instance_idx];
	int                      rc = __real_engine_devs_find(attr, timeout_s, ret_found, ret_nr);

	if (rc == 0 && se->absent_disk != NULL)
		(*ret_found)[se->absent_disk == se->disk ? 0 : 1].result = ENGINE_FOUND_ABSENT;
	return rc;
}

void
sim_engines_init(void)
{
	uint64_t disk_bytes = sim.opts.scale && !sim_io500_has_ior() && !sim_is_load(&sim.opts) ? DISK_BYTES_SCALE : DISK_BYTES;

	if (sim.opts.io500)
		disk_bytes += 48ull << 20; /* for the names of a shared directory */
	psim_on_kill(engine_gone, NULL);
	sim.engines = psim_world_alloc(sim.opts.engine_nr * sizeof(*sim.engines));
	sim.members = psim_world_alloc(sim.opts.engine_nr * sizeof(*sim.members));
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++) {
		struct sim_engine *se = &sim.engines[i];

		se->rank = i;
		se->node = 1 + i;
		snprintf(se->name, sizeof(se->name), "engine %u", i);
		se->disk = disk_create(se, disk_bytes);
		if (sim_profile_unplugs(sim.opts.faults) ||
		    (sim.opts.scenario == SIM_SCENARIO_DISASTERS && (sim.opts.event_mask >> DISASTER_DISK & 1) != 0))
			se->second_disk = disk_create(se, disk_bytes);
	}
}

uint32_t
sim_engines_up_nr(void)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		nr += sim.engines[i].state == SIM_ENGINE_UP;
	return nr;
}

uint32_t
sim_engines_ruined_nr(void)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		nr += sim.engines[i].ruined;
	return nr;
}

int
sim_engine_do(struct sim_engine *se, int (*fn)(struct engine *eng, void *arg), void *arg)
{
	struct sim_job  *job;
	struct sim_job **at = &se->jobs;
	int              rc;

	if (se->state != SIM_ENGINE_UP)
		return -DER_UNREACH;
	job = psim_world_alloc(sizeof(*job));
	job->fn = fn;
	job->arg = arg;
	job->waiter = psim_self();
	while (*at != NULL)
		at = &(*at)->next;
	*at = job;
	psim_unpark(se->main);
	while (!job->done)
		psim_park();
	rc = job->rc;
	psim_world_free(job);
	return rc;
}

struct targets_job {
	int (*fn)(void *arg);
	void *arg;
};

static int
targets_visit(struct engine *eng, void *arg)
{
	const struct targets_job *job = arg;
	int                       rc = 0;

	for (uint32_t i = 0; i < sim.opts.tgt_nr && rc == 0; i++)
		rc = dss_ult_execute(eng, DSS_XS_OF_TGT(i), job->fn, job->arg);
	return rc;
}

int
sim_targets_do(struct sim_engine *se, int (*fn)(void *arg), void *arg)
{
	return sim_engine_do(se, targets_visit, &(struct targets_job){fn, arg});
}

static void
jobs_run(struct sim_engine *se)
{
	while (!se->stop_wanted) {
		struct sim_job *job = se->jobs;

		if (job == NULL) {
			psim_park();
			continue;
		}
		int rc = job->fn(se->eng, job->arg);
		/* it stays first on the list meanwhile: should the engine be killed, its caller learns */
		se->jobs = job->next;
		job_finish(job, rc);
	}
}

/* ---- life ---- */

static struct engine_attr
engine_attr_of(struct sim_engine *se, struct engine_bdev *bdev)
{
	/* There is no limit: errors of reading pass here, and a device that is given up would stay so. */
	bdev[0] = (struct engine_bdev){.attr = disk_attr(se, se->disk), .has_limits = true};
	if (se->second_disk != NULL)
		bdev[1] = (struct engine_bdev){.attr = disk_attr(se, se->second_disk), .has_limits = true};
	return (struct engine_attr){
		.name = se->name,
		.sys_name = "daos_server",
		.tgt_nr = sim.opts.tgt_nr,
		.helper_nr = sim.opts.helper_nr,
		.first_core = -1,
		.numa_node = -1,
		.bdevs = bdev,
		.bdev_nr = se->second_disk == NULL ? 1 : 2,
		.guarded_cache_bytes = (uint64_t)sim.opts.cache_kib << 10,
		.shelves_always = sim.opts.cache_kib != 0,
		.relay_nr_min = sim.opts.scale ? 0 : sim.relay_nr_min,
		.fabric = {.provider = "self", .world = sim.net},
		.instance_idx = se->rank,
		.modules = sim.opts.scale ? "rdb,rsvc,mgmt,pool,cont,dtx,obj,scale" : "rdb,rsvc,mgmt,pool,cont,dtx,obj",
		.static_modules = sim.opts.scale ? scale_modules : server_modules,
	};
}

static void
engine_main(void *arg)
{
	struct sim_engine *se = arg;
	struct engine_bdev bdev[2];
	struct engine_attr attr = engine_attr_of(se, bdev);
	struct engine     *eng = NULL;
	int                rc;

	se->main = psim_self();
	rc = engine_start(&attr, &eng);
	if (rc != 0 && sim_fault_ruins()) {
		sim_log("%s refuses to start: " DF_RC, se->name, DP_RC(rc));
		se->ruined = true;
		return;
	}
	SIM_CHECK(rc == 0, "%s does not start: " DF_RC, se->name, DP_RC(rc));
	for (uint32_t i = 0; i < attr.bdev_nr - (se->absent_disk != NULL) && sim.opts.scenario != SIM_SCENARIO_NONE; i++)
		bio_dev_set_time_limit(eng->devs[i].dev, ENGINE_IO_TIMEOUT_S); /* as under daos_server */
	dss_rank_set(eng, se->rank);
	sim_seal_garble(eng);
	ds_mgmt_set_resolver(eng, sim.opts.scenario == SIM_SCENARIO_DISASTERS ? sim_arbiter_resolver() : &sim_resolver, NULL);
	SIM_CHECK(engine_uri(eng, 0, se->uri, sizeof(se->uri)) == 0, "%s has no address", se->name);
	se->eng = eng;
	se->life = crt_life(dss_crt(eng));
	sim_group_changed();
	rc = engine_setup(eng, se->rank);
	SIM_CHECK(rc == 0 || sim_fault_ruins(), "%s is not set up: " DF_RC, se->name, DP_RC(rc));
	se->state = SIM_ENGINE_UP;
	se->up_ns = psim_now();
	sim_log("%s is up", se->name);
	jobs_run(se);
	se->state = SIM_ENGINE_STOPPING;
	jobs_fail(se);
	se->eng = NULL;
	engine_stop(eng);
}

static void
engine_ended(uint32_t node)
{
	struct sim_engine *se = &sim.engines[node - 1];
	uint64_t           left_nr = psim_node_live_nr(node);

	se->state = SIM_ENGINE_DOWN;
	se->main = NULL;
	sim_log("%s stopped", se->name);
	if (!sim.ending)
		sim_group_without(se);
	if (!sim.ending && !se->ruined)
		sim_engine_died(se);
	if (left_nr > 0) {
		psim_node_leaks_print(node, stderr, 20);
		sim_fail("%s leaked %lu pieces of memory, %lu bytes", se->name, (unsigned long)left_nr,
			 (unsigned long)psim_node_live_bytes(node));
	}
}

void
sim_engine_start(struct sim_engine *se)
{
	D_ASSERT(se->state == SIM_ENGINE_DOWN);
	se->state = SIM_ENGINE_STARTING;
	se->stop_wanted = false;
	if (se->disk_lost && se->second_disk != NULL) {
		bio_sim_empty(se->second_disk);
		disk_format(se, se->second_disk);
	}
	if (se->disk_lost) {
		bio_sim_empty(se->disk);
		disk_format(se, se->disk);
		se->disk_lost = false;
	}
	se->start_nr++;
	sim_clock_set(se->node);
	psim_node_start(se->node, se->name, engine_main, se, engine_ended);
}

void
sim_engine_stop(struct sim_engine *se)
{
	D_ASSERT(se->state == SIM_ENGINE_UP);
	se->stop_wanted = true;
	psim_unpark(se->main);
}

void
sim_engine_kill(struct sim_engine *se, bool power_loss)
{
	D_ASSERT(se->state != SIM_ENGINE_DOWN);
	bio_sim_set_power_loss(se->disk, power_loss);
	if (se->second_disk != NULL)
		bio_sim_set_power_loss(se->second_disk, power_loss);
	psim_node_kill(se->node);
}
