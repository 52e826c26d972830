/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The watchdog ends an engine only if that loses nothing, and if no disk is the cause. */
#include "engine_testlib.h"
#include <semaphore.h>
#include "bio/bio_int.h"
#include "engine/engine_internal.h"

#define DEV_BYTES (256u << 20)
#define ALL_ROLES (BIO_ROLE_WAL | BIO_ROLE_META | BIO_ROLE_DATA)

static const struct dss_module *const no_modules[] = {NULL};

static sem_t        blocked, released;
static _Atomic bool disk_hangs;

static void
block(void *arg)
{
	sem_post(&blocked);
	sem_wait(&released);
}

int __wrap_fdatasync(int fd);

int
__wrap_fdatasync(int fd)
{
	if (atomic_exchange(&disk_hangs, false))
		block(NULL);
	return 0;
}

static void
block_in_disk(void *arg)
{
	disk_hangs = true;
	assert_int_equal(bio_dev_sync(dss_engine()->devs[0].dev), 0);
}

MAY_YIELD static bool
watchdog_fires(enum bio_kind kind, uint32_t roles, void (*stuck)(void *arg))
{
	static const uuid_t system = {1};
	struct et_world     w;
	char                path[128];
	struct engine_bdev  bdev = {.attr = {.kind = kind, .path = path, .size_bytes = DEV_BYTES, .roles = roles}};
	struct engine_attr  attr = {.name = "engine",
				    .sys_name = "test",
				    .tgt_nr = 1,
				    .first_core = -1,
				    .numa_node = -1,
				    .storage_path = w.dir,
				    .bdevs = &bdev,
				    .bdev_nr = 1};
	struct ult         *ult;
	bool                fires = false;

	et_world_init(&w);
	snprintf(path, sizeof(path), "%s/disk", w.dir);
	attr.fabric = (struct crt_attr){.provider = "self", .world = w.net};
	attr.static_modules = no_modules;
	assert_int_equal(engine_format(&attr, system, false), 0);
	assert_int_equal(engine_start(&attr, &w.engs[0]), 0);
	assert_int_equal(engine_setup(w.engs[0], 0), 0);
	assert_int_equal(dss_ult_create(w.engs[0], DSS_XS_OF_TGT(0), ULT_POOL_IO, stuck, NULL, &ult), 0);
	sem_wait(&blocked);
	for (int i = 0; i < 100 && !fires; i++)
		fires = engine_watchdog_tick(w.engs[0]) != NULL;
	sem_post(&released);
	ult_join(ult);
	et_world_fini(&w);
	return fires;
}

static void
a_stuck_thread_ends_the_engine(void **state)
{
	assert_true(watchdog_fires(BIO_FILE, ALL_ROLES, block));
}

static void
a_slow_disk_does_not(void **state)
{
	assert_false(watchdog_fires(BIO_FILE, ALL_ROLES, block_in_disk));
}

static void
data_in_ram_is_kept(void **state)
{
	assert_false(watchdog_fires(BIO_FILE, BIO_ROLE_DATA, block));
	assert_false(watchdog_fires(BIO_RAM, ALL_ROLES, block));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_stuck_thread_ends_the_engine),
		cmocka_unit_test(a_slow_disk_does_not),
		cmocka_unit_test(data_in_ram_is_kept),
	};

	sem_init(&blocked, 0, 0);
	sem_init(&released, 0, 0);
	return cmocka_run_group_tests_name("engine/stall", tests, NULL, NULL);
}
