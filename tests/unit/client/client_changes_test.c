/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_cont_list_changes() with replicas and erasure coding, and while ranks are excluded. */
#include "testcluster.h"

#include <daos_changes.h>
#include <string.h>
#include "pool/pool_internal.h"

#define KEY_NR       200u
#define AKEY_BYTES   16000u /* so that a target needs several replies */
#define STRIPE_BYTES (1u << 20)

static struct {
	struct testcluster *tc;
	struct client      *client;
	uuid_t              pool;
	daos_handle_t       poh, coh;
} world;

struct seen {
	daos_recx_t ranges[KEY_NR];
	uint32_t    nr;
	d_rank_t    to_exclude; /**< at the first change; 0: none */
};

static int
world_start(void **state)
{
	daos_prop_t *props = tc_props(*state);

	world.tc = tc_start(&(struct tc_opts){.engine_nr = 4, .tgt_nr = 1});
	tc_pool_create(world.tc, "pool", world.pool);
	world.client = tc_client_start(world.tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &world.poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(world.poh, "cont", props, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(world.poh, "cont", DAOS_COO_RW, &world.coh, NULL, NULL), 0);
	daos_prop_free(props);
	return 0;
}

static int
world_stop(void **state)
{
	assert_int_equal(daos_cont_close(world.coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(world.poh, NULL), 0);
	tc_client_stop(world.tc, world.client);
	tc_stop(world.tc);
	return 0;
}

MAY_YIELD static int
exclude_ult(void *rank)
{
	d_rank_list_t             ranks = {.rl_ranks = rank, .rl_nr = 1}, service = {.rl_ranks = &(d_rank_t){0}, .rl_nr = 1};
	struct pool_map_change_in in = {.change = POOL_MAP_EXCLUDE, .ranks = &ranks, .force = true};
	crt_rpc_t                *rpc;
	int                       rc;

	uuid_copy(in.pool.b, world.pool);
	rc = ds_pool_svc_call(&service, POOL_OPC(POOL_MAP_CHANGE), &in, sizeof(in), 60, &rpc);
	if (rc == 0)
		crt_req_decref(rpc);
	return rc;
}

static void
records_write(daos_oclass_id_t cid, uint64_t key, daos_recx_t recx)
{
	static char   bytes[STRIPE_BYTES];
	daos_obj_id_t oid = {.lo = 1};
	daos_iod_t    iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t       dkey, iov;
	daos_handle_t oh;

	d_iov_set(&dkey, &key, sizeof(key));
	d_iov_set(&iod.iod_name, bytes, AKEY_BYTES);
	d_iov_set(&iov, bytes, recx.rx_nr);
	assert_int_equal(daos_obj_generate_oid(world.coh, &oid, DAOS_OT_MULTI_HASHED, cid, 0, 0), 0);
	assert_int_equal(daos_obj_open(world.coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &(d_sg_list_t){1, 0, &iov}, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static daos_epoch_t
snapshot_take(void)
{
	daos_epoch_t epoch;

	assert_int_equal(daos_cont_create_snap(world.coh, &epoch, NULL, NULL), 0);
	return epoch;
}

static int
change_note(const struct daos_change *change, void *arg)
{
	struct seen *seen = arg;

	assert_int_equal(change->dch_scope, DAOS_CHANGE_RECORDS);
	assert_int_equal(change->dch_akey.iov_len, AKEY_BYTES);
	seen->ranges[*(uint64_t *)change->dch_dkey.iov_buf] = change->dch_records;
	if (seen->nr++ == 0 && seen->to_exclude != 0)
		assert_int_equal(dss_ult_execute(tc_engine(world.tc, 0), DSS_TAG_SYS, exclude_ult, &seen->to_exclude), 0);
	return 0;
}

static void
coded_stripes_give_exact_ranges(void **state)
{
	daos_epoch_t empty = snapshot_take(), written, changed;
	struct seen  seen = {0};

	records_write(OC_EC_2P1G1, 0, (daos_recx_t){0, STRIPE_BYTES});
	written = snapshot_take();
	records_write(OC_EC_2P1G1, 0, (daos_recx_t){70000, 1});
	changed = snapshot_take();
	assert_int_equal(daos_cont_list_changes(world.coh, empty, written, change_note, &seen), 0);
	assert_true(seen.nr == 1 && seen.ranges[0].rx_idx == 0 && seen.ranges[0].rx_nr == STRIPE_BYTES);
	assert_int_equal(daos_cont_list_changes(world.coh, written, changed, change_note, &seen), 0);
	assert_true(seen.nr == 2 && seen.ranges[0].rx_idx == 70000 && seen.ranges[0].rx_nr == 1);
	assert_int_equal(daos_cont_list_changes(world.coh, changed, written, change_note, &seen), -DER_INVAL);
	assert_int_equal(daos_cont_list_changes(DAOS_HDL_INVAL, written, changed, change_note, &seen), -DER_NO_HDL);
}

static void
exclusion_during_a_list_loses_nothing(void **state)
{
	daos_epoch_t from = snapshot_take(), to, later;
	struct seen  seen = {0};

	for (uint64_t key = 0; key < KEY_NR; key++)
		records_write(key % 2 ? OC_RP_2GX : OC_RP_3G1, key, (daos_recx_t){key, 1});
	to = snapshot_take();
	for (uint64_t key = 0; key < KEY_NR / 4; key++)
		records_write(OC_SX, key, (daos_recx_t){key, 1});
	later = snapshot_take();
	assert_int_equal(daos_cont_list_changes(world.coh, from, to, change_note, &seen), 0);
	assert_int_equal(seen.nr, KEY_NR);
	seen = (struct seen){.to_exclude = 3};
	assert_int_equal(daos_cont_list_changes(world.coh, from, to, change_note, &seen), 0);
	for (uint64_t key = 0; key < KEY_NR; key++)
		assert_true(seen.ranges[key].rx_idx == key && seen.ranges[key].rx_nr == 1);
	assert_int_equal(daos_cont_list_changes(world.coh, to, later, change_note, &seen), -DER_RF);
	/* The excluded rank could have the only change. */
	assert_int_equal(daos_cont_list_changes(world.coh, later, snapshot_take(), change_note, &seen), -DER_RF);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		{"erasure code", coded_stripes_give_exact_ranges, world_start, world_stop, "rd_fac:1"},
		{"encrypted erasure code", coded_stripes_give_exact_ranges, world_start, world_stop,
		 "rd_fac:1,encryption:aes-gcm256"},
		{"exclusion", exclusion_during_a_list_loses_nothing, world_start, world_stop, "rd_fac:1"},
	};

	return cmocka_run_group_tests_name("client/changes", tests, NULL, NULL);
}
