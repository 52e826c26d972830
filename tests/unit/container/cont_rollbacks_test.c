/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A container that is rolled back more often than the reserve of the pool's database provides for. */
#include "testcluster.h"
#include <daos.h>
#include <daos_history.h>
#include "container/cont_prune.h"
#include "platform/platform.h"
#include "vos/vos_internal.h"

#define ROLLBACK_NR 1100U

enum { BUSY = 1, IDLE };

static struct {
	struct testcluster *tc;
	uuid_t              pool, cont;
	daos_handle_t       coh, oh;
	uint64_t            lags_ns[2]; /**< Of each target's aggregation. */
	uint32_t            listed_nr;
} f;

static void
put(daos_handle_t oh, unsigned nr, unsigned value)
{
	char key[16];

	snprintf(key, sizeof(key), "%u", nr);
	assert_int_equal(daos_kv_put(oh, DAOS_TX_NONE, 0, key, sizeof(value), &value, NULL), 0);
}

MAY_YIELD static int
visit_on(void *arg, uint32_t idx)
{
	struct ds_pool_child *child = ds_pool_child_lookup(f.pool);
	struct cont_tgt      *tgt = child->spc_cont_data;
	struct vos_cont      *vos;

	tgt->delay_ns = 5 * NSEC_PER_MSEC;
	tgt->lag_ns = f.lags_ns[idx];
	if (idx == 0 && vos_cont_open(child->spc_vos, f.cont, &vos) == 0) {
		f.listed_nr = vos->timeline.rollbacks.nr;
		vos_cont_close(vos);
	}
	ds_pool_child_put(child);
	return 0;
}

MAY_YIELD static int
visit_ult(void *arg)
{
	return dss_tgt_collective(dss_engine(), visit_on, NULL);
}

/** Applies f.lags_ns, and returns the length of the list. */
static uint32_t
targets_visit(void)
{
	assert_int_equal(dss_ult_execute(tc_engine(f.tc, 0), DSS_TAG_SYS, visit_ult, NULL), 0);
	return f.listed_nr;
}

static daos_epoch_t
snapshot(void)
{
	time_t       began = time(NULL);
	daos_epoch_t epoch;

	assert_int_equal(daos_cont_create_snap(f.coh, &epoch, NULL, NULL), 0);
	assert_in_range(daos_cont_epoch_time(f.coh, epoch).tv_sec, began - 1, time(NULL) + 2);
	return epoch;
}

/** It goes to a later state than the rollback before, so it does not replace that. @ret_undone may get a snapshot of the 0. */
static void
roll_back(daos_handle_t oh, unsigned nr, daos_epoch_t *ret_undone)
{
	daos_epoch_t epoch;

	put(oh, nr, nr);
	epoch = snapshot();
	put(oh, nr, 0);
	if (ret_undone != NULL)
		*ret_undone = snapshot();
	assert_int_equal(daos_cont_rollback(f.coh, epoch, NULL), 0);
	assert_int_equal(daos_cont_destroy_snap(f.coh, (daos_epoch_range_t){epoch, epoch}, NULL), 0);
}

static unsigned
get(unsigned nr)
{
	unsigned value = UINT32_MAX;
	char     key[16];

	snprintf(key, sizeof(key), "%u", nr);
	assert_int_equal(daos_kv_get(f.oh, DAOS_TX_NONE, 0, key, &(daos_size_t){sizeof(value)}, &value, NULL), 0);
	return value;
}

static daos_obj_id_t
oid_of(uint64_t lo)
{
	daos_obj_id_t oid = {.lo = lo};

	assert_int_equal(daos_obj_generate_oid(f.coh, &oid, DAOS_OT_KV_HASHED, OC_S2, 0, 0), 0);
	return oid;
}

static daos_epoch_t
time_of(daos_obj_id_t oid)
{
	daos_epoch_t  epoch;
	daos_handle_t oh;

	assert_int_equal(daos_obj_open(f.coh, oid, DAOS_OO_RO, &oh, NULL), 0);
	assert_int_equal(daos_obj_query_max_epoch(oh, DAOS_TX_NONE, &epoch, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	return epoch;
}

/** The list stays whole while target 1 reclaims nothing, and shrinks afterwards. */
static void
roll_back_often(daos_handle_t idle)
{
	daos_epoch_t undone, idle_time, last;
	uint64_t     end_ns;

	roll_back(idle, 1, NULL);
	idle_time = time_of(oid_of(IDLE));
	for (unsigned nr = 1; nr <= ROLLBACK_NR; nr++)
		roll_back(f.oh, nr, nr == 100 ? &undone : NULL);
	assert_int_equal(targets_visit(), ROLLBACK_NR + 1);
	for (unsigned nr = 1; nr <= ROLLBACK_NR; nr++)
		assert_int_equal(get(nr), nr);
	f.lags_ns[1] = f.lags_ns[0];
	last = snapshot();
	for (end_ns = plat_now_ns() + 60 * NSEC_PER_SEC; targets_visit() > CONT_PRUNE_FROM_NR;) {
		assert_true(plat_now_ns() < end_ns);
		assert_int_equal(daos_cont_rollback(f.coh, last, NULL), 0);
	}
	for (unsigned nr = 1; nr <= ROLLBACK_NR; nr++)
		assert_int_equal(get(nr), nr);
	assert_int_equal(time_of(oid_of(IDLE)), idle_time);
	assert_int_equal(daos_cont_rollback(f.coh, undone, NULL), 0);
	for (unsigned nr = 1; nr <= 200; nr++)
		assert_int_equal(get(nr), nr > 100 ? UINT32_MAX : nr % 100);
}

static void
each_rollback_hides_only_its_own_writes(void **state)
{
	struct client *client;
	daos_handle_t  poh, idle;

	f.tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 2});
	tc_pool_create(f.tc, "tank", f.pool);
	f.lags_ns[0] = 200 * NSEC_PER_MSEC;
	f.lags_ns[1] = 3600 * NSEC_PER_SEC;
	(void)targets_visit();
	client = tc_client_start(f.tc);
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "box", NULL, &f.cont, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "box", DAOS_COO_RW, &f.coh, NULL, NULL), 0);
	assert_int_equal(daos_kv_open(f.coh, oid_of(BUSY), DAOS_OO_RW, &f.oh, NULL), 0);
	assert_int_equal(daos_kv_open(f.coh, oid_of(IDLE), DAOS_OO_RW, &idle, NULL), 0);
	roll_back_often(idle);
	assert_int_equal(daos_kv_close(idle, NULL), 0);
	assert_int_equal(daos_kv_close(f.oh, NULL), 0);
	assert_int_equal(daos_cont_close(f.coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(f.tc, client);
	tc_stop(f.tc);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(each_rollback_hides_only_its_own_writes)};

	return cmocka_run_group_tests_name("container rollbacks", tests, NULL, NULL);
}
