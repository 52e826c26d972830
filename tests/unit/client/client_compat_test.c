/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* What programs for release 3480b63 see with DAOS_COMPAT. Other tests cover the defaults. */
#include "testcluster.h"

#include <daos.h>
#include <daos_fs.h>
#include <daos_task.h>
#include <stdlib.h>
#include <string.h>

static struct testcluster *tc;
static daos_handle_t       poh, coh, kv;

static int
system_start(void **state)
{
	daos_obj_id_t oid = {.lo = 1};

	assert_int_equal(setenv("DAOS_COMPAT", "3480b63", 1), 0);
	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 1});
	tc_pool_create(tc, "pool", NULL);
	assert_int_equal(client_default_init(tc_client_attr(tc)), 0);
	assert_int_equal(dfs_init(), 0);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_KV_HASHED, OC_S1, 0, 0), 0);
	assert_int_equal(daos_kv_open(coh, oid, DAOS_OO_RW, &kv, NULL), 0);
	return 0;
}

static int
system_stop(void **state)
{
	assert_int_equal(daos_kv_close(kv, NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	assert_int_equal(dfs_fini(), 0);
	assert_int_equal(client_default_fini(), 0);
	tc_stop(tc);
	return 0;
}

static int
put(daos_handle_t th, uint64_t flags, const char *key)
{
	return daos_kv_put(kv, th, flags, key, 1, "x", NULL);
}

static bool
exists(daos_handle_t th, const char *key)
{
	daos_size_t bytes = 0;

	assert_int_equal(daos_kv_get(kv, th, 0, key, &bytes, NULL, NULL), 0);
	return bytes > 0;
}

static void
the_commit_tests_the_conditions(void **state)
{
	daos_handle_t th;

	assert_int_equal(put(DAOS_TX_NONE, 0, "taken"), 0);
	assert_int_equal(daos_tx_open(coh, &th, 0, NULL), 0);
	assert_int_equal(put(th, DAOS_COND_KEY_INSERT, "taken"), 0);
	assert_int_equal(put(th, 0, "beside"), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_EXIST);
	assert_false(exists(DAOS_TX_NONE, "beside"));
	assert_int_equal(daos_tx_abort(th, NULL), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

static void
a_transaction_asks_for_its_restart_until_it_gets_it(void **state)
{
	daos_handle_t th;

	assert_int_equal(daos_tx_open(coh, &th, 0, NULL), 0);
	assert_false(exists(th, "raced"));
	assert_int_equal(put(th, 0, "raced"), 0);
	assert_int_equal(put(DAOS_TX_NONE, 0, "raced"), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_TX_RESTART);
	assert_int_equal(put(th, 0, "raced"), -DER_TX_RESTART);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_TX_RESTART);
	assert_int_equal(daos_tx_restart(th, NULL), 0);
	assert_int_equal(put(th, 0, "raced"), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

static void
only_a_kept_epoch_can_be_opened(void **state)
{
	daos_handle_t th;
	daos_epoch_t  epoch;

	assert_int_equal(daos_cont_create_snap(coh, &epoch, NULL, NULL), 0);
	assert_int_equal(daos_tx_open_snap(coh, epoch - 1, &th, NULL), -DER_NONEXIST);
	assert_int_equal(daos_tx_open_snap(coh, epoch, &th, NULL), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

static void
a_disconnect_closes_the_container(void **state)
{
	dfs_t *fs;

	assert_int_equal(dfs_connect("pool", NULL, "fs", O_RDWR | O_CREAT, NULL, &fs), 0);
	assert_int_equal(dfs_disconnect(fs), 0);
	assert_int_equal(daos_cont_destroy(poh, "fs", 0, NULL), 0);
}

/** This needs no variable, because the two layouts can be told apart. */
static void
the_earlier_arguments_of_key2anchor_work(void **state)
{
	struct arguments_of_3480b63 {
		daos_handle_t  oh, th;
		daos_key_t    *dkey, *akey;
		daos_anchor_t *anchor;
	} args = {.dkey = &(daos_key_t){.iov_buf = "key", .iov_buf_len = 3, .iov_len = 3}, .anchor = &(daos_anchor_t){0}};
	daos_anchor_t expected = {0};
	daos_obj_id_t oid = {.lo = 2};
	tse_sched_t   sched;
	tse_task_t   *task;
	bool          is_empty = false;

	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_S1, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &args.oh, NULL), 0);
	assert_int_equal(daos_obj_key2anchor(args.oh, DAOS_TX_NONE, args.dkey, NULL, &expected, NULL), 0);
	assert_int_equal(tse_sched_init(&sched, NULL, NULL), 0);
	assert_int_equal(daos_task_create(DAOS_OPC_OBJ_KEY2ANCHOR, &sched, 0, NULL, &task), 0);
	memcpy(daos_task_get_args(task), &args, sizeof(args));
	assert_int_equal(tse_task_schedule(task, false), 0);
	assert_int_equal(daos_progress(&sched, DAOS_EQ_WAIT, &is_empty), 0);
	tse_sched_complete(&sched, 0, false);
	assert_int_not_equal(expected.da_type, DAOS_ANCHOR_TYPE_ZERO);
	assert_memory_equal(args.anchor, &expected, sizeof(expected));
	assert_int_equal(daos_obj_close(args.oh, NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_commit_tests_the_conditions),
		cmocka_unit_test(a_transaction_asks_for_its_restart_until_it_gets_it),
		cmocka_unit_test(only_a_kept_epoch_can_be_opened),
		cmocka_unit_test(a_disconnect_closes_the_container),
		cmocka_unit_test(the_earlier_arguments_of_key2anchor_work),
	};

	return cmocka_run_group_tests(tests, system_start, system_stop);
}
