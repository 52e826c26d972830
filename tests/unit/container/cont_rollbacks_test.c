/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A container that is rolled back more often than the reserve of the pool's database provides for. */
#include "testcluster.h"
#include <daos.h>
#include <daos_history.h>

#define ROLLBACK_NR 1100U

static void
put(daos_handle_t oh, unsigned nr, unsigned value)
{
	char key[16];

	snprintf(key, sizeof(key), "%u", nr);
	assert_int_equal(daos_kv_put(oh, DAOS_TX_NONE, 0, key, sizeof(value), &value, NULL), 0);
}

/** Each rollback goes to a later state than the one before, so none replaces another. */
static void
roll_back_often(daos_handle_t coh, daos_handle_t oh)
{
	time_t began = time(NULL);

	for (unsigned nr = 1; nr <= ROLLBACK_NR; nr++) {
		daos_epoch_t epoch;

		put(oh, nr, nr);
		assert_int_equal(daos_cont_create_snap(coh, &epoch, NULL, NULL), 0);
		assert_in_range(daos_cont_epoch_time(coh, epoch).tv_sec, began, time(NULL) + 2);
		put(oh, nr, 0);
		assert_int_equal(daos_cont_rollback(coh, epoch, NULL), 0);
		assert_int_equal(daos_cont_destroy_snap(coh, (daos_epoch_range_t){epoch, epoch}, NULL), 0);
	}
	for (unsigned nr = 1; nr <= ROLLBACK_NR; nr++) {
		unsigned value = 0;
		char     key[16];

		snprintf(key, sizeof(key), "%u", nr);
		assert_int_equal(daos_kv_get(oh, DAOS_TX_NONE, 0, key, &(daos_size_t){sizeof(value)}, &value, NULL), 0);
		assert_int_equal(value, nr);
	}
}

static void
each_rollback_hides_only_its_own_writes(void **state)
{
	struct testcluster *tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 1});
	struct client      *client;
	daos_obj_id_t       oid = {.lo = 1};
	daos_handle_t       poh, coh, oh;
	uuid_t              pool;

	tc_pool_create(tc, "tank", pool);
	client = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "box", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "box", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_KV_HASHED, OC_S1, 0, 0), 0);
	assert_int_equal(daos_kv_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	roll_back_often(coh, oh);
	assert_int_equal(daos_kv_close(oh, NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, client);
	tc_stop(tc);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(each_rollback_hides_only_its_own_writes)};

	return cmocka_run_group_tests_name("container rollbacks", tests, NULL, NULL);
}
