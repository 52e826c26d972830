/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* A pool that is full: what is deleted serves the next write, which waits for it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <daos.h>
#include "object_calls.h"
#include "testcluster.h"
#include "vos/vos_dtx.h"

#define BIG_BYTES (4u << 20)
#define NR_MAX    64

static struct testcluster *tc;
static struct client      *client;
static daos_handle_t       poh, coh, oh;
static char                big[BIG_BYTES];

static int
start(void **state)
{
	daos_obj_id_t oid = {.lo = 1};

	(void)state;
	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 1, .dev_bytes = 600u << 20});
	tc_pool_create_sized(tc, "pool", 64u << 20, 64u << 20, NULL);
	client = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_S1, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

static int
put(int i)
{
	char name[16];

	snprintf(name, sizeof(name), "value %d", i);
	memset(big, 'a' + i % 26, sizeof(big));
	return oc_put(oh, name, "a", big, sizeof(big), 0);
}

static void
del(int i)
{
	char       name[16];
	daos_key_t dkey;

	snprintf(name, sizeof(name), "value %d", i);
	d_iov_set(&dkey, name, strlen(name));
	assert_int_equal(oc_punch_dkeys(oh, DAOS_COND_PUNCH, 1, &dkey), 0);
}

/** Values until there is no space; their number. */
static int
fill(int first)
{
	int rc = 0, i = first;

	while (i < NR_MAX && (rc = put(i)) == 0)
		i++;
	assert_int_equal(rc, -DER_NOSPACE);
	assert_true(i > first + 4);
	return i;
}

static void
test_deleted_space_serves_the_next_write(void **state)
{
	int nr = fill(0);

	(void)state;
	for (int round = 0; round < 3; round++) {
		for (int i = 0; i < 4; i++)
			del(i);
		for (int i = 0; i < 4; i++)
			assert_int_equal(put(i), 0);
	}
	del(4);
	for (int i = 0; i < 4; i++) /* each takes the place of what the one before replaced */
		assert_int_equal(put(i), 0);
	assert_int_equal(put(4), 0);
	assert_int_equal(put(nr), -DER_NOSPACE);
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
}

/** What a snapshot shows stays, even if a write fails for it. */
static void
test_snapshots_are_spared(void **state)
{
	daos_epoch_t       epoch = 0;
	daos_handle_t      th = {0};
	daos_epoch_range_t range;
	daos_key_t         dkey = oc_key("value 0");
	daos_iod_t         iod = {.iod_name = oc_key("a"), .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};

	(void)state;
	(void)fill(0);
	assert_int_equal(daos_cont_create_snap(coh, &epoch, NULL, NULL), 0);
	del(0);
	assert_int_equal(put(0), -DER_NOSPACE);
	assert_int_equal(daos_tx_open_snap(coh, epoch, &th, NULL), 0);
	assert_int_equal(daos_obj_fetch(oh, th, 0, &dkey, 1, &iod, NULL, NULL, NULL), 0);
	assert_int_equal(iod.iod_size, sizeof(big));
	assert_int_equal(daos_tx_close(th, NULL), 0);
	range = (daos_epoch_range_t){epoch, epoch};
	assert_int_equal(daos_cont_destroy_snap(coh, range, NULL), 0);
	assert_int_equal(put(0), 0);
}

/** Small values pass through the log. The heap has room for them. */
static void
test_more_than_the_log_holds(void **state)
{
	enum { NR = 4096, BYTES = 4090 };
	static daos_iod_t  iods[NR];
	static d_sg_list_t sgls[NR];
	static uint32_t    names[NR];
	daos_key_t         dkey = oc_key("many");
	d_iov_t            value;
	daos_handle_t      small_poh, small_coh, small_oh;
	daos_obj_id_t      oid = {.lo = 1};

	(void)state;
	tc_pool_create_sized(tc, "small", 32u << 20, 16u << 20, NULL);
	assert_int_equal(daos_pool_connect("small", NULL, DAOS_PC_RW, &small_poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(small_poh, "cont", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(small_poh, "cont", DAOS_COO_RW, &small_coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(small_coh, &oid, DAOS_OT_MULTI_HASHED, OC_S1, 0, 0), 0);
	assert_int_equal(daos_obj_open(small_coh, oid, DAOS_OO_RW, &small_oh, NULL), 0);
	memset(big, 'x', BYTES);
	d_iov_set(&value, big, BYTES);
	for (uint32_t i = 0; i < NR; i++) {
		names[i] = i;
		iods[i] = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = BYTES, .iod_nr = 1};
		d_iov_set(&iods[i].iod_name, &names[i], sizeof(names[i]));
		sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &value};
	}
	assert_int_equal(oc_update(small_oh, 0, &dkey, NR, iods, sgls), -DER_REC2BIG);
	for (uint32_t i = 0; i < NR; i += NR / 8)
		assert_int_equal(oc_update(small_oh, 0, &dkey, NR / 8, iods + i, sgls + i), 0);
	assert_int_equal(daos_obj_close(small_oh, NULL), 0);
	assert_int_equal(daos_cont_close(small_coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(small_poh, NULL), 0);
}

static _Atomic uint32_t try_nr;

typeof(vos_dtx_begin) __real_vos_dtx_begin, __wrap_vos_dtx_begin;

int
__wrap_vos_dtx_begin(struct vos_cont *cont, const struct dtx_id *id, daos_epoch_t epoch, struct vos_dtx **ret_dtx)
{
	try_nr++;
	return __real_vos_dtx_begin(cont, id, epoch, ret_dtx);
}

/** Every second byte. */
static int
extents_put(uint32_t nr)
{
	daos_recx_t *recxs = calloc(nr, sizeof(*recxs));
	daos_iod_t   iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = nr, .iod_recxs = recxs};
	d_iov_t      iov;
	int          rc;

	assert_non_null(recxs);
	for (uint32_t i = 0; i < nr; i++)
		recxs[i] = (daos_recx_t){2 * (uint64_t)i, 1};
	d_iov_set(&iod.iod_name, "extents", 7);
	d_iov_set(&iov, big, nr);
	rc = daos_obj_update(oh, DAOS_TX_NONE, 0, &iod.iod_name, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL);
	free(recxs);
	return rc;
}

/** Tried again after each of the hundreds of steps of reclaiming, it would keep the target busy for a minute. */
static void
a_change_that_is_long_to_try_leaves_time_for_reclaiming(void **state)
{
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
	assert_int_equal(extents_put(100000), 0);
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
	try_nr = 0;
	assert_int_equal(extents_put(500000), -DER_NOSPACE);
	print_message("%u tries\n", try_nr);
	assert_in_range(try_nr, 1, 60);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_deleted_space_serves_the_next_write),
		cmocka_unit_test(test_snapshots_are_spared),
		cmocka_unit_test(test_more_than_the_log_holds),
		cmocka_unit_test(a_change_that_is_long_to_try_leaves_time_for_reclaiming),
	};

	return cmocka_run_group_tests(tests, start, stop);
}
