/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The service's replicas leave ranks that are excluded; clients and engines that know the old ones find it all the same. */
#include "testcluster.h"
#include <daos.h>
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "platform/platform.h"
#include "pool/pool_internal.h"

#define ENGINE_NR 4u

struct fixture {
	struct testcluster *tc;
	struct client      *cl;
	uuid_t              pool;
	daos_handle_t       poh;
	d_rank_t            rank; /**< for what is done in a ULT */
	uint32_t            change;
};

static int
start(void **state)
{
	struct fixture *f = calloc(1, sizeof(*f));

	assert_non_null(f);
	setenv("RDB_ELECTION_TIMEOUT", "300", 1);
	f->tc = tc_start(&(struct tc_opts){.engine_nr = ENGINE_NR, .tgt_nr = 1});
	tc_pool_create(f->tc, "tank", f->pool);
	f->cl = tc_client_start(f->tc);
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &f->poh, NULL, NULL), 0);
	*state = f;
	return 0;
}

static int
stop(void **state)
{
	struct fixture *f = *state;

	if (daos_handle_is_valid(f->poh))
		assert_int_equal(daos_pool_disconnect(f->poh, NULL), 0);
	tc_client_stop(f->tc, f->cl);
	tc_stop(f->tc);
	free(f);
	return 0;
}

MAY_YIELD static int
change_ult(void *arg)
{
	struct fixture           *f = arg;
	d_rank_t                  zero = 0;
	d_rank_list_t             svc = {.rl_ranks = &zero, .rl_nr = 1}, ranks = {.rl_ranks = &f->rank, .rl_nr = 1};
	struct pool_map_change_in in = {.change = f->change, .ranks = &ranks, .force = true};
	crt_rpc_t                *rpc;
	int                       rc;

	uuid_copy(in.pool.b, f->pool);
	rc = ds_pool_svc_call(&svc, POOL_OPC(POOL_MAP_CHANGE), &in, sizeof(in), 30, &rpc);
	if (rc == 0)
		crt_req_decref(rpc);
	return rc;
}

static void
change(struct fixture *f, uint32_t what, d_rank_t rank)
{
	f->rank = rank;
	f->change = what;
	/* From an engine that was never told who has the service now. */
	assert_int_equal(dss_ult_execute(tc_engine(f->tc, 0), DSS_TAG_SYS, change_ult, f), 0);
}

/** Until it has a replica of the service, or none. */
struct await {
	struct fixture *f;
	bool            has;
};

MAY_YIELD static int
await_ult(void *arg)
{
	struct await *a = arg;
	uint64_t      ns;

	while ((rsvc_heard(dss_engine(), RSVC_CLASS_POOL, a->f->pool, &ns) == 0) != a->has)
		ult_sleep_ns(10 * NSEC_PER_MSEC);
	return 0;
}

static void
await(struct fixture *f, d_rank_t rank, bool has)
{
	struct await a = {.f = f, .has = has};

	assert_int_equal(dss_ult_execute(tc_engine(f->tc, rank), DSS_TAG_SYS, await_ult, &a), 0);
}

static void
set_and_get(struct fixture *f, const char *value)
{
	const char *name = "name";
	const void *in = value;
	char        buf[16];
	void       *out = buf;
	size_t      bytes = strlen(value) + 1, size = sizeof(buf);

	assert_int_equal(daos_pool_set_attr(f->poh, 1, &name, &in, &bytes, NULL), 0);
	assert_int_equal(daos_pool_get_attr(f->poh, 1, &name, &out, &size, NULL), 0);
	assert_string_equal(buf, value);
}

static void
moves_from_rank_to_rank(void **state)
{
	struct fixture *f = *state;
	daos_handle_t   poh;

	await(f, 0, true);
	set_and_get(f, "first");
	change(f, POOL_MAP_EXCLUDE, 0);
	await(f, 1, true);
	await(f, 0, false); /* what it had is destroyed */
	set_and_get(f, "second");
	change(f, POOL_MAP_EXCLUDE, 1);
	await(f, 2, true);
	await(f, 1, false);
	/* Our handle and the control plane know rank 0 alone. */
	set_and_get(f, "third");
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RO, &poh, NULL, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	change(f, POOL_MAP_REINTEGRATE, 0);
	change(f, POOL_MAP_EXCLUDE, 2);
	await(f, 0, true);
	await(f, 2, false);
	set_and_get(f, "fourth");
}

/** What an engine has of a replica that no service took is destroyed, and asked for again it is there. */
MAY_YIELD static int
make_ult(void *arg)
{
	struct fixture *f = arg;
	uuid_t          none = {1};

	assert_int_equal(pool_replica_make(dss_engine(), none, POOL_SVC_BYTES, 0), -DER_NONEXIST);
	assert_int_equal(pool_replica_make(dss_engine(), f->pool, POOL_SVC_BYTES, 0), 0);
	assert_int_equal(pool_replica_make(dss_engine(), f->pool, POOL_SVC_BYTES, 0), 0);
	return 0;
}

static void
interrupted_making_leaves_nothing(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(dss_ult_execute(tc_engine(f->tc, 3), DSS_TAG_SYS, make_ult, f), 0);
	await(f, 3, true);
	change(f, POOL_MAP_EXCLUDE, 2); /* engines are told who the replicas are */
	await(f, 3, false);
	set_and_get(f, "well");
}

/** The engine learns a map that the database lacks, as it does when the replica comes from an older image of its disk. */
MAY_YIELD static int
outdate_ult(void *arg)
{
	struct fixture *f = arg;
	struct ds_pool *pool = ds_pool_lookup(dss_engine(), f->pool);
	struct rsvc    *rsvc;

	assert_non_null(pool);
	assert_int_equal(rsvc_stop(dss_engine(), RSVC_CLASS_POOL, f->pool, false), 0);
	pool->sp_map_version++;
	assert_int_equal(rsvc_start(dss_engine(), RSVC_CLASS_POOL, f->pool), 0);
	while (!rdb_status(rsvc_rdb(dss_engine(), RSVC_CLASS_POOL, f->pool)).fenced)
		ult_sleep_ns(10 * NSEC_PER_MSEC);
	assert_int_not_equal(rsvc_lookup_leader(dss_engine(), RSVC_CLASS_POOL, f->pool, &rsvc, NULL), 0);
	pool->sp_map_version--;
	ds_pool_put(pool);
	return 0;
}

static void
an_outdated_replica_does_not_lead(void **state)
{
	struct fixture *f = *state;

	set_and_get(f, "first");
	assert_int_equal(daos_pool_disconnect(f->poh, NULL), 0);
	f->poh = DAOS_HDL_INVAL;
	assert_int_equal(dss_ult_execute(tc_engine(f->tc, 0), DSS_TAG_SYS, outdate_ult, f), 0);
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(moves_from_rank_to_rank, start, stop),
		cmocka_unit_test_setup_teardown(interrupted_making_leaves_nothing, start, stop),
		cmocka_unit_test_setup_teardown(an_outdated_replica_does_not_lead, start, stop),
	};

	if (argc > 1)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
