/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The watchdog ends an engine only if that loses nothing, and if nothing slow is the cause. */
#include "engine_testlib.h"
#include <sched.h>
#include <semaphore.h>
#include "bio/bio_int.h"
#include "engine/engine_internal.h"
#include "platform/platform.h"
#include "ult/ult_wait.h"

#define DEV_BYTES (256u << 20)
#define ALL_ROLES (BIO_ROLE_WAL | BIO_ROLE_META | BIO_ROLE_DATA)
#define TARGET    DSS_XS_OF_TGT(0)
#define NEVER     800u /* ticks */

static sem_t        blocked, released;
static _Atomic bool disk_hangs, swaps;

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

static void
compute(void *arg)
{
	sem_post(&blocked);
	while (sem_trywait(&released) != 0)
		sched_yield();
}

struct plat_thread_look __real_plat_thread_look(int id);
struct plat_thread_look __wrap_plat_thread_look(int id);

struct plat_thread_look
__wrap_plat_thread_look(int id)
{
	static uint64_t fault_nr;

	return swaps ? (struct plat_thread_look){true, ++fault_nr} : __real_plat_thread_look(id);
}

/* ---- a request that waits ---- */

enum wait { FOR_NOBODY, PATIENTLY, WITH_TIMEOUT, FOR_A_SERVICE, POLLING, IN_A_SERVICE };

#define WAIT_FIELDS(F) F(uint32_t, wait)
CRT_RPC_DECLARE(test_wait, WAIT_FIELDS, WAIT_FIELDS)
CRT_RPC_DEFINE(test_wait, WAIT_FIELDS, WAIT_FIELDS)

static struct ult_eventual gate;
static const char         *culprit = "daos_tgt_0";
static bool                has_reason;
static uint32_t            quiet_nr; /**< ticks before a request was overdue */

static void
reason_give(void *arg)
{
	dss_wait_has_reason();
	sem_post(&blocked);
}

MAY_YIELD static void
request_send(uint32_t tag, enum wait wait)
{
	crt_rpc_t *rpc;

	assert_int_equal(crt_req_create(dss_self()->dx_ctx, &(crt_endpoint_t){.ep_tag = tag}, CRT_OPC(CRT_MOD_RDBT, 1, 0), &rpc),
			 0);
	((struct test_wait_in *)rpc->cr_input)->wait = wait;
	assert_int_equal(dss_rpc_send(rpc), 0);
	crt_req_decref(rpc);
}

MAY_YIELD static void
request_ult(void *wait)
{
	request_send(*(enum wait *)wait == IN_A_SERVICE ? DSS_TAG_SYS : TARGET, *(enum wait *)wait);
}

MAY_YIELD static void
wait_handler(crt_rpc_t *rpc)
{
	enum wait wait = ((struct test_wait_in *)rpc->cr_input)->wait;

	if (wait == FOR_A_SERVICE)
		request_send(DSS_TAG_SYS, FOR_NOBODY);
	else
		sem_post(&blocked);
	while (wait == POLLING && !ult_eventual_is_set(&gate))
		ult_sleep_ns(5 * NSEC_PER_MSEC);
	if (wait == PATIENTLY)
		ult_eventual_wait_patiently(&gate);
	else
		(void)!ult_eventual_timedwait(&gate, wait == WITH_TIMEOUT ? INT64_MAX / 2 : ULT_WAIT_FOREVER, &(int){0});
	assert_int_equal(crt_reply_send(rpc), 0);
}

static int
module_init(struct engine *eng)
{
	return 0;
}

static void
module_fini(struct engine *eng)
{
}

static const struct crt_proto_rpc rpcs[] = {{&test_wait_format, wait_handler, 0}};
static const struct crt_proto     proto = {"test", CRT_MOD_RDBT, 1, 1, rpcs};
static const struct dss_module    module = {
	   .sm_name = "test", .sm_mod_id = CRT_MOD_RDBT, .sm_init = module_init, .sm_fini = module_fini, .sm_proto = &proto};
static const struct dss_module *const modules[] = {&module, NULL};

/* ---- the engine ---- */

MAY_YIELD static struct engine *
engine_make(struct et_world *w, enum bio_kind kind, uint32_t roles)
{
	static const uuid_t system = {1};
	char                path[128];
	struct engine_bdev  bdev = {.attr = {.kind = kind, .path = path, .size_bytes = DEV_BYTES, .roles = roles}};
	struct engine_attr  attr = {.name = "engine",
				    .sys_name = "test",
				    .tgt_nr = 1,
				    .first_core = -1,
				    .numa_node = -1,
				    .storage_path = w->dir,
				    .bdevs = &bdev,
				    .bdev_nr = 1};

	et_world_init(w);
	snprintf(path, sizeof(path), "%s/disk", w->dir);
	attr.fabric = (struct crt_attr){.provider = "self", .world = w->net};
	attr.static_modules = modules;
	assert_int_equal(engine_format(&attr, system, false), 0);
	assert_int_equal(engine_start(&attr, &w->engs[0]), 0);
	assert_int_equal(engine_setup(w->engs[0], 0), 0);
	return w->engs[0];
}

/** A second between two ticks would let the threads do their work. Here the test waits until they sleep, except for @busy_xs. */
static uint32_t
ticks_until_exit(struct engine *eng, uint32_t busy_xs)
{
	for (uint32_t nr = 0; nr < NEVER; nr++) {
		const char *name;

		if (has_reason) {
			assert_int_equal(dss_ult_create(eng, TARGET, ULT_POOL_IO, reason_give, NULL, NULL), 0);
			sem_wait(&blocked);
		}
		for (uint32_t i = 0; i < eng->xs_nr; i++)
			while (i != busy_xs && __real_plat_thread_look(eng->xss[i]->pulse.thread_id).is_busy)
				sched_yield();
		name = engine_watchdog_overdue(eng);
		if (name == NULL)
			quiet_nr = nr + 1;
		else
			assert_string_equal(name, culprit);
		name = engine_watchdog_tick(eng);
		if (name != NULL) {
			assert_string_equal(name, culprit);
			return nr + 1;
		}
	}
	return NEVER;
}

MAY_YIELD static uint32_t
ticks_of_thread(enum bio_kind kind, uint32_t roles, void (*stuck)(void *arg))
{
	struct et_world w;
	struct engine  *eng = engine_make(&w, kind, roles);
	struct ult     *ult;
	uint32_t        nr;

	assert_int_equal(dss_ult_create(eng, TARGET, ULT_POOL_IO, stuck, NULL, &ult), 0);
	sem_wait(&blocked);
	nr = ticks_until_exit(eng, stuck == compute ? TARGET : UINT32_MAX);
	sem_post(&released);
	ult_join(ult);
	et_world_fini(&w);
	return nr;
}

/** Returns the metric that `dmg status` reads: 1 + a rank, or 0. */
static int
slow_peer_read(void *arg)
{
	struct engine    *eng = arg;
	struct d_tm_value metric = {0};

	engine_stall_publish(eng);
	if (eng->stall.tm_slow != NULL)
		d_tm_read(eng->stall.tm_slow, &metric);
	return (int)metric.value;
}

MAY_YIELD static uint32_t
ticks_of_request(enum wait wait)
{
	struct et_world w;
	struct engine  *eng = engine_make(&w, BIO_FILE, ALL_ROLES);
	struct ult     *ult;
	uint32_t        nr;

	ult_eventual_init(&gate);
	assert_int_equal(dss_ult_create(eng, DSS_TAG_SYS, ULT_POOL_IO, request_ult, &wait, &ult), 0);
	sem_wait(&blocked);
	nr = ticks_until_exit(eng, UINT32_MAX);
	assert_int_equal(dss_ult_execute(eng, DSS_TAG_MON, slow_peer_read, eng), quiet_nr < nr);
	ult_eventual_set(&gate, 0);
	ult_join(ult);
	et_world_fini(&w);
	return nr;
}

/* ---- the tests ---- */

static void
a_stuck_thread_ends_the_engine(void **state)
{
	assert_in_range(ticks_of_thread(BIO_FILE, ALL_ROLES, block), 16, 100);
}

static void
a_slow_disk_does_not(void **state)
{
	assert_int_equal(ticks_of_thread(BIO_FILE, ALL_ROLES, block_in_disk), NEVER);
}

static void
swapping_does_not(void **state)
{
	swaps = true;
	assert_int_equal(ticks_of_thread(BIO_FILE, ALL_ROLES, block), NEVER);
	swaps = false;
}

static void
computing_gets_minutes(void **state)
{
	assert_in_range(ticks_of_thread(BIO_FILE, ALL_ROLES, compute), 240, 399);
}

static void
data_in_ram_is_kept(void **state)
{
	assert_int_equal(ticks_of_thread(BIO_FILE, BIO_ROLE_DATA, block), NEVER);
	assert_int_equal(ticks_of_thread(BIO_RAM, ALL_ROLES, block), NEVER);
}

static void
a_hung_request_ends_the_engine(void **state)
{
	assert_in_range(ticks_of_request(FOR_NOBODY), 120, 399);
}

MAY_YIELD static void
expect_report(enum wait wait)
{
	assert_int_equal(ticks_of_request(wait), NEVER);
	assert_in_range(quiet_nr, 600, NEVER - 1);
}

static void
a_slow_request_is_only_reported(void **state)
{
	expect_report(PATIENTLY);
	expect_report(WITH_TIMEOUT);
	expect_report(POLLING);
	culprit = "daos_sys";
	expect_report(IN_A_SERVICE);
	culprit = "daos_tgt_0";
}

static void
a_wait_with_a_reason_does_not(void **state)
{
	has_reason = true;
	for (enum wait wait = PATIENTLY; wait <= FOR_A_SERVICE; wait++) {
		assert_int_equal(ticks_of_request(wait), NEVER);
		assert_int_equal(quiet_nr, NEVER);
	}
	has_reason = false;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_stuck_thread_ends_the_engine),
		cmocka_unit_test(a_slow_disk_does_not),
		cmocka_unit_test(data_in_ram_is_kept),
		cmocka_unit_test(swapping_does_not),
		cmocka_unit_test(computing_gets_minutes),
		cmocka_unit_test(a_hung_request_ends_the_engine),
		cmocka_unit_test(a_wait_with_a_reason_does_not),
		cmocka_unit_test(a_slow_request_is_only_reported),
	};

	sem_init(&blocked, 0, 0);
	sem_init(&released, 0, 0);
	return cmocka_run_group_tests_name("engine/stall", tests, NULL, NULL);
}
