/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** While a pool starts, its open shards already get requests. */
#include "testcluster.h"

#include <semaphore.h>
#include "pool/pool_internal.h"

struct start {
	uuid_t              uuid;
	struct ds_pool     *pool;
	struct ult_eventual is_held;
	sem_t               release;
};

/** Blocks the whole xstream, so that its shard does not open. */
static void
hold_ult(void *arg)
{
	struct start *start = arg;

	ult_eventual_set(&start->is_held, 0);
	while (sem_wait(&start->release) != 0)
		;
}

MAY_YIELD static void
start_ult(void *arg)
{
	assert_int_equal(pool_start(dss_engine(), ((struct start *)arg)->uuid, 2), 0);
}

/** Does what a request with a newer map does. */
static int
hear_of_newer_map(void *arg)
{
	struct start         *start = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(start->uuid);

	if (child == NULL)
		return -DER_AGAIN;
	start->pool = child->spc_pool;
	ds_pool_behind(start->pool);
	ds_pool_child_put(child);
	return 0;
}

MAY_YIELD static int
restart_with_slow_target(void *arg)
{
	struct start  *start = arg;
	struct engine *eng = dss_engine();
	struct ult    *holder, *starter;

	pool_stop(eng, start->uuid);
	assert_int_equal(dss_ult_create(eng, DSS_XS_OF_TGT(1), ULT_POOL_GENERIC, hold_ult, start, &holder), 0);
	(void)ult_eventual_wait(&start->is_held);
	assert_int_equal(dss_ult_create(eng, DSS_TAG_SYS, ULT_POOL_GENERIC, start_ult, start, &starter), 0);
	while (dss_ult_execute(eng, DSS_XS_OF_TGT(0), hear_of_newer_map, start) != 0)
		;
	while (start->pool->sp_asking)
		ult_yield();
	sem_post(&start->release);
	ult_join(holder);
	ult_join(starter);
	while (start->pool->sp_map_version == 0)
		assert_int_equal(dss_ult_execute(eng, DSS_XS_OF_TGT(0), hear_of_newer_map, start), 0);
	return 0;
}

static void
engine_fetches_the_map_after_an_early_request(void **state)
{
	struct testcluster *tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 2});
	struct start        start = {0};

	ult_eventual_init(&start.is_held);
	sem_init(&start.release, 0, 0);
	tc_pool_create(tc, "tank", start.uuid);
	assert_int_equal(dss_ult_execute(tc_engine(tc, 0), DSS_TAG_SYS, restart_with_slow_target, &start), 0);
	tc_stop(tc);
	sem_destroy(&start.release);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(engine_fetches_the_map_after_an_early_request)};

	return cmocka_run_group_tests_name("pool/start", tests, NULL, NULL);
}
