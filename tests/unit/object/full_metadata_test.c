/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* Replicated objects have filled the metadata of a pool. Each way of freeing space still works. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>
#include <daos.h>
#include "object_calls.h"
#include "testcluster.h"

#define LARGE_KEY_BYTES 400000u

static struct testcluster *tc;
static struct client      *client;
static daos_handle_t       poh, coh, oh;
static char                key_buf[LARGE_KEY_BYTES + 1];

static int
start_cluster(void **state)
{
	tc = tc_start(&(struct tc_opts){.engine_nr = 2, .tgt_nr = 1});
	client = tc_client_start(tc);
	return 0;
}

static int
stop_cluster(void **state)
{
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

static void
open_new_container(void)
{
	daos_obj_id_t oid = {.lo = 1};

	assert_int_equal(daos_cont_create_with_label(poh, "cont", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_2G1, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
}

static void
close_container(void)
{
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

static int
create_pool(void **state)
{
	tc_pool_create_sized(tc, "pool", 16u << 20, 16u << 20, NULL);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	open_new_container();
	return 0;
}

/** Each test leaves the pool full. */
static int
destroy_pool(void **state)
{
	close_container();
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_pool_destroy(tc, "pool");
	return 0;
}

/** It is valid until the next call. */
static const char *
key_nr(int nr, size_t bytes)
{
	memset(key_buf, 'k', bytes);
	key_buf[snprintf(key_buf, bytes, "%d", nr)] = '-';
	key_buf[bytes] = '\0';
	return key_buf;
}

/** Returns how many keys fit. */
static int
fill_with_keys(size_t key_bytes)
{
	int nr = 0, rc;

	while ((rc = oc_put(oh, key_nr(nr, key_bytes), "a", "v", 1, 0)) == 0)
		nr++;
	assert_int_equal(rc, -DER_NOSPACE);
	return nr;
}

static int
punch_key(int nr, size_t key_bytes)
{
	daos_key_t dkey = oc_key(key_nr(nr, key_bytes));

	return oc_punch_dkeys(oh, 0, 1, &dkey);
}

static void
the_container_is_destroyed(void **state)
{
	int nr = fill_with_keys(LARGE_KEY_BYTES);

	close_container();
	assert_int_equal(daos_cont_destroy(poh, "cont", 0, NULL), 0);
	open_new_container();
	assert_true(fill_with_keys(LARGE_KEY_BYTES) > nr / 2);
}

static void
keys_are_punched(void **state)
{
	int nr = fill_with_keys(LARGE_KEY_BYTES);

	for (int i = 0; i < nr; i++)
		assert_int_equal(punch_key(i, LARGE_KEY_BYTES), 0);
	assert_true(fill_with_keys(LARGE_KEY_BYTES) > nr / 2);
}

static void
an_extent_is_punched(void **state)
{
	daos_key_t  key = oc_key("array");
	daos_recx_t recx = {.rx_nr = 3000};
	daos_iod_t  iod = {.iod_name = key, .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t     iov;

	d_iov_set(&iov, key_buf, recx.rx_nr);
	assert_int_equal(oc_update(oh, 0, &key, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}), 0);
	(void)fill_with_keys(20000);
	(void)fill_with_keys(1000);
	iod.iod_size = 0;
	assert_int_equal(oc_update(oh, 0, &key, 1, &iod, &(d_sg_list_t){0}), 0);
}

/** The snapshot keeps the punches, so they use up the reserve. */
static void
a_snapshot_is_destroyed(void **state)
{
	int          nr = fill_with_keys(20000), rc;
	daos_epoch_t epoch;

	assert_int_equal(daos_cont_create_snap(coh, &epoch, NULL, NULL), 0);
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
	for (int i = 0; (rc = punch_key(i, 2000)) == 0; i++)
		;
	assert_int_equal(rc, -DER_NOSPACE);
	assert_int_equal(daos_cont_destroy_snap(coh, (daos_epoch_range_t){epoch, epoch}, NULL), 0);
	assert_true(fill_with_keys(20000) > nr / 2);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_container_is_destroyed, create_pool, destroy_pool),
		cmocka_unit_test_setup_teardown(keys_are_punched, create_pool, destroy_pool),
		cmocka_unit_test_setup_teardown(an_extent_is_punched, create_pool, destroy_pool),
		cmocka_unit_test_setup_teardown(a_snapshot_is_destroyed, create_pool, destroy_pool),
	};

	return cmocka_run_group_tests(tests, start_cluster, stop_cluster);
}
