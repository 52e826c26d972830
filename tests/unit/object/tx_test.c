/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* Transactions over objects of several classes on three engines. */
#include "testcluster.h"
#include <cmocka.h>
#include <daos.h>
#include <daos_errno.h>
#include <string.h>

#define OBJ_NR 4u

static struct testcluster *tc;
static struct client      *cl;
static daos_handle_t       poh, coh, oh[OBJ_NR];

static int
start(void **state)
{
	static const daos_oclass_id_t classes[OBJ_NR] = {OC_S1, OC_RP_2G1, OC_S2, OC_RP_3G1};

	(void)state;
	tc = tc_start(&(struct tc_opts){.engine_nr = 3, .tgt_nr = 2});
	tc_pool_create(tc, "pool", NULL);
	cl = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", tc_env_props(), NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		daos_obj_id_t oid = {.lo = i + 1};

		assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, classes[i], 0, 0), 0);
		assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh[i], NULL), 0);
	}
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(daos_obj_close(oh[i], NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, cl);
	tc_stop(tc);
	return 0;
}

static int
put(daos_handle_t th, uint32_t obj, const char *dkey_text, const char *text, uint64_t conds)
{
	daos_key_t  dkey;
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = strlen(text), .iod_nr = 1};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, (void *)text, strlen(text));
	return daos_obj_update(oh[obj], th, conds, &dkey, 1, &iod, &sgl, NULL);
}

/** Compares; "": nothing is there. Returns the call's result. */
static int
get(daos_handle_t th, uint32_t obj, const char *dkey_text, const char *want)
{
	char        buf[64] = {0};
	daos_key_t  dkey;
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int         rc;

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, buf, sizeof(buf));
	rc = daos_obj_fetch(oh[obj], th, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	if (rc == 0 && want != NULL) {
		assert_int_equal(iod.iod_size, strlen(want));
		assert_string_equal(iod.iod_size == 0 ? "" : buf, want);
	}
	return rc;
}

static int
punch(daos_handle_t th, uint32_t obj, const char *dkey_text)
{
	daos_key_t dkey;

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	return daos_obj_punch_dkeys(oh[obj], th, 0, 1, &dkey, NULL);
}

static daos_handle_t
tx_open(uint64_t flags)
{
	daos_handle_t th;

	assert_int_equal(daos_tx_open(coh, &th, flags, NULL), 0);
	return th;
}

static void
test_all_objects_change_together(void **state)
{
	daos_handle_t th = tx_open(0);
	daos_epoch_t  epoch, changed;

	(void)state;
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(put(th, i, "together", "one", 0), 0);
	assert_int_equal(daos_tx_hdl2epoch(th, &epoch), -DER_UNINIT);
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(get(DAOS_TX_NONE, i, "together", ""), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(get(DAOS_TX_NONE, i, "together", "one"), 0);
	assert_int_equal(daos_tx_hdl2epoch(th, &epoch), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		assert_int_equal(daos_obj_query_max_epoch(oh[i], DAOS_TX_NONE, &changed, NULL), 0);
		assert_int_equal(changed, epoch);
	}
	assert_int_equal(put(th, 0, "together", "two", 0), -DER_NO_PERM);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_NO_HDL);
}

static void
test_abort_leaves_nothing(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(th, 0, "aborted", "x", 0), 0);
	assert_int_equal(put(th, 1, "aborted", "x", 0), 0);
	assert_int_equal(daos_tx_abort(th, NULL), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "aborted", ""), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "aborted", ""), 0);
}

static void
test_own_writes_are_seen(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 1, "own", "before", 0), 0);
	assert_int_equal(put(th, 1, "own", "after it", 0), 0);
	assert_int_equal(get(th, 1, "own", "after it"), 0);
	assert_int_equal(punch(th, 1, "own"), 0);
	assert_int_equal(get(th, 1, "own", ""), 0);
	assert_int_equal(put(th, 1, "own", "again", 0), 0);
	assert_int_equal(get(th, 1, "own", "again"), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "own", "before"), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "own", "again"), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

/** A condition that does not hold in one group undoes the others. */
static void
test_conditions_are_of_all(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 3, "cond", "there", 0), 0);
	assert_int_equal(put(th, 0, "cond", "x", 0), 0);
	assert_int_equal(put(th, 1, "cond", "x", 0), 0);
	assert_int_equal(put(th, 3, "cond", "x", DAOS_COND_DKEY_INSERT), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_EXIST);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "cond", ""), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "cond", ""), 0);
	assert_int_equal(get(DAOS_TX_NONE, 3, "cond", "there"), 0);
}

/** Until it is done: a target's first transaction may be asked to begin again. */
static void
read_two(daos_handle_t th, const char *want)
{
	int rc;

	do {
		rc = get(th, 0, "conflict", want);
		if (rc == 0)
			rc = get(th, 1, "conflict", want);
		if (rc == -DER_TX_RESTART)
			assert_int_equal(daos_tx_restart(th, NULL), 0);
	} while (rc == -DER_TX_RESTART);
	assert_int_equal(rc, 0);
}

static void
test_what_was_read_must_not_change(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 0, "conflict", "0", 0), 0);
	assert_int_equal(put(DAOS_TX_NONE, 1, "conflict", "0", 0), 0);
	read_two(th, "0");
	assert_int_equal(put(DAOS_TX_NONE, 1, "conflict", "1", 0), 0);
	assert_int_equal(put(th, 0, "conflict", "9", 0), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_TX_RESTART);
	assert_int_equal(put(th, 0, "conflict", "9", 0), -DER_TX_RESTART);
	assert_int_equal(get(DAOS_TX_NONE, 0, "conflict", "0"), 0);
	assert_int_equal(daos_tx_restart(th, NULL), 0);
	assert_int_equal(get(th, 1, "conflict", "1"), 0);
	assert_int_equal(put(th, 0, "conflict", "9", 0), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "conflict", "9"), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

static void
test_one_that_reads(void **state)
{
	daos_handle_t th = tx_open(DAOS_TF_RDONLY);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 0, "conflict", "r", 0), 0);
	assert_int_equal(put(DAOS_TX_NONE, 1, "conflict", "r", 0), 0);
	read_two(th, "r");
	assert_int_equal(put(th, 0, "conflict", "9", 0), -DER_NO_PERM);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_tx_open(coh, &th, 1ull << 40, NULL), -DER_INVAL);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_all_objects_change_together),
		cmocka_unit_test(test_abort_leaves_nothing),
		cmocka_unit_test(test_own_writes_are_seen),
		cmocka_unit_test(test_conditions_are_of_all),
		cmocka_unit_test(test_what_was_read_must_not_change),
		cmocka_unit_test(test_one_that_reads),
	};

	return cmocka_run_group_tests(tests, start, stop);
}
