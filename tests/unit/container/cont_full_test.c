/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A pool service whose database is full. The steps of the test fill one reserve after the other. */
#include "testcluster.h"
#include <daos.h>
#include "pool/pool_svc.h"

#define LARGE_BYTES (512u << 10)

static struct testcluster *tc;
static struct client      *client;
static uuid_t              pool;
static daos_handle_t       poh, coh;
static daos_epoch_t        snapshot;
static char                zeros[LARGE_BYTES];

static int
set_attr(unsigned number, size_t bytes)
{
	char name[16];

	snprintf(name, sizeof(name), "a%u", number);
	return daos_cont_set_attr(coh, 1, (const char *[]){name}, (const void *[]){zeros}, &bytes, NULL);
}

/** Leaves less space than the record of one request takes. */
static int
start_full(void **state)
{
	unsigned nr = 0;
	int      rc;

	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 1});
	tc_pool_create(tc, "tank", pool);
	client = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "old", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "box", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "box", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_snap(coh, &snapshot, NULL, NULL), 0);
	for (size_t bytes = LARGE_BYTES; bytes > 0; bytes /= 2) {
		while ((rc = set_attr(nr, bytes)) == 0)
			nr++;
		assert_int_equal(rc, -DER_NOSPACE);
	}
	return 0;
}

static int
stop(void **state)
{
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

/** Takes all that transactions of the level *@arg may take. */
MAY_YIELD static int
fill_level(void *arg)
{
	static uint64_t nr;
	struct rdb_path path = pool_path("attrs");
	struct rsvc    *rsvc;

	assert_int_equal(rsvc_lookup_leader(dss_engine(), RSVC_CLASS_POOL, pool, &rsvc, NULL), 0);
	for (size_t bytes = LARGE_BYTES; bytes > 0; nr++) {
		struct pool_svc *svc = CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);
		struct rdb_tx   *tx;
		int              rc;

		assert_int_equal(pool_tx_begin(svc, true, &tx), 0);
		rdb_tx_set_level(tx, *(enum rdb_level *)arg);
		rc = pool_tx_end(svc, tx, true, rdb_tx_update(tx, &path, &(d_iov_t){&nr, 8, 8}, &(d_iov_t){zeros, bytes, bytes}));
		assert_true(rc == 0 || rc == -DER_NOSPACE);
		bytes /= rc == 0 ? 1 : 2;
	}
	rsvc_put_leader(rsvc);
	return 0;
}

static void
fill(enum rdb_level level)
{
	assert_int_equal(dss_ult_execute(tc_engine(tc, 0), DSS_TAG_SYS, fill_level, &level), 0);
}

static void
users_store_nothing_more_but_work_on(void **state)
{
	daos_handle_t other_poh, other_coh;
	daos_epoch_t  epoch;
	uint64_t      oid;

	assert_int_equal(daos_cont_create_with_label(poh, "new", NULL, NULL, NULL), -DER_NOSPACE);
	assert_int_equal(daos_cont_create_snap(coh, &epoch, NULL, NULL), -DER_NOSPACE);
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &other_poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(other_poh, "old", DAOS_COO_RW, &other_coh, NULL, NULL), 0);
	assert_int_equal(daos_cont_alloc_oids(other_coh, 1, &oid, NULL), 0);
	assert_int_equal(daos_cont_close(other_coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(other_poh, NULL), 0);
	assert_int_equal(daos_cont_rollback(coh, snapshot, NULL), 0);
}

static void
leaked_handles_leave_a_reserve(void **state)
{
	daos_handle_t pohs[1000], cohs[100], last;
	int           pool_nr = 0, cont_nr = 0, rc;

	fill(RDB_PREFERRED);
	while (cont_nr < 100 && (rc = daos_cont_open(poh, "old", DAOS_COO_RO, &cohs[cont_nr], NULL, NULL)) == 0)
		cont_nr++;
	assert_int_equal(rc, -DER_NOSPACE);
	assert_int_equal(cont_nr, 31);
	while (pool_nr < 1000 && (rc = daos_pool_connect("tank", NULL, DAOS_PC_RO, &pohs[pool_nr], NULL, NULL)) == 0)
		pool_nr++;
	assert_int_equal(rc, -DER_NOSPACE);
	assert_in_range(pool_nr, 32, 400);
	assert_int_equal(daos_cont_open(pohs[0], "old", DAOS_COO_RO, &last, NULL, NULL), 0);
	assert_int_equal(daos_cont_close(last, NULL), 0);
	while (cont_nr > 0)
		assert_int_equal(daos_cont_close(cohs[--cont_nr], NULL), 0);
	while (pool_nr > 0)
		assert_int_equal(daos_pool_disconnect(pohs[--pool_nr], NULL), 0);
}

/** The heap must still hold two snapshots of the database and its log. Each rewrite adds half a megabyte to that log. */
static void
the_fullest_database_compacts_its_log(void **state)
{
	fill(RDB_URGENT);
	for (int i = 0; i < 100; i++)
		assert_int_equal(set_attr(0, LARGE_BYTES), 0);
}

static void
deletions_work_beyond_all_reserves_of_users(void **state)
{
	assert_int_equal(daos_cont_destroy_snap(coh, (daos_epoch_range_t){snapshot, snapshot}, NULL), 0);
	assert_int_equal(daos_cont_destroy(poh, "old", 0, NULL), 0);
	for (unsigned i = 0; i < 10; i++) {
		char name[16];

		snprintf(name, sizeof(name), "a%u", i);
		assert_int_equal(daos_cont_del_attr(coh, 1, (const char *[]){name}, NULL), 0);
	}
	assert_int_equal(daos_cont_create_with_label(poh, "new", NULL, NULL, NULL), 0);
}

static void
a_full_service_cannot_be_locked(void **state)
{
	users_store_nothing_more_but_work_on(state);
	leaked_handles_leave_a_reserve(state);
	the_fullest_database_compacts_its_log(state);
	deletions_work_beyond_all_reserves_of_users(state);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_full_service_cannot_be_locked)};

	return cmocka_run_group_tests_name("container full", tests, start_full, stop);
}
