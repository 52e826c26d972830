/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* Each member of a redundancy group answers reads, and shows what was written before. */
#include "testcluster.h"
#include <cmocka.h>
#include <daos.h>
#include <daos_errno.h>
#include <stdio.h>
#include <string.h>
#include "cart/crt_fault.h"
#include "cart/crt_internal.h"
#include "dtx/dtx_internal.h"
#include "engine_testlib.h"
#include "object/client/obj_client.h"
#include "object/obj_rpc.h"

#define MEMBER_NR 3u

static struct testcluster *tc;
static struct client      *cl;
static daos_handle_t       poh, coh, oh;
static d_rank_t            ranks[MEMBER_NR];

static int
start(void **state)
{
	daos_obj_id_t oid = {.lo = 1};
	uint32_t      nr = MEMBER_NR, tgts[MEMBER_NR];

	(void)state;
	tc = tc_start(&(struct tc_opts){.engine_nr = MEMBER_NR, .tgt_nr = 1});
	tc_pool_create(tc, "pool", NULL);
	cl = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_3G1, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	assert_int_equal(dc_obj_shards(cl, oh, &nr, ranks, tgts), 0);
	assert_int_equal(nr, MEMBER_NR);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, cl);
	tc_stop(tc);
	return 0;
}

/** Looks get @rc from all other members. */
static void
let_answer(uint32_t member, int rc)
{
	static const uint32_t looks[] = {OBJ_OPC_FETCH, OBJ_OPC_ENUM_DKEY};

	crt_faults_reset(client_crt(cl), 1);
	for (uint32_t i = 0; i < MEMBER_NR; i++) {
		for (uint32_t l = 0; l < 2 && i != member; l++) {
			const struct crt_fault_rule rule = {.id = 1 + 2 * i + l,
							    .where = CRT_FAULT_REQUEST,
							    .what = CRT_FAULT_ERROR,
							    .arg = rc,
							    .opc = OBJ_OPC(looks[l]),
							    .rank = ranks[i],
							    .prob_ppm = 1000000};

			assert_int_equal(crt_fault_set(client_crt(cl), &rule), 0);
		}
	}
	crt_faults_enable(client_crt(cl), true);
}

static void
put(const char *dkey_text, uint64_t value)
{
	daos_key_t  dkey;
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(value), .iod_nr = 1};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, &value, sizeof(value));
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL), 0);
}

static uint64_t
get(const char *dkey_text)
{
	uint64_t    value = 0;
	daos_key_t  dkey;
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, &value, sizeof(value));
	assert_int_equal(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL), 0);
	return value;
}

static uint32_t
count_keys(void)
{
	daos_anchor_t   anchor = {0};
	uint32_t        nr, found = 0;
	daos_key_desc_t kds[16];
	char            buf[256];
	d_iov_t         iov;
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, buf, sizeof(buf));
	while (!daos_anchor_is_eof(&anchor)) {
		nr = 16;
		assert_int_equal(daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, kds, &sgl, &anchor, NULL), 0);
		found += nr;
	}
	return found;
}

static void
each_member_answers(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < MEMBER_NR; i++) {
		char dkey[16];

		snprintf(dkey, sizeof(dkey), "key %u", i);
		put(dkey, 40 + i);
		let_answer(i, i % 2 == 0 ? -DER_UNREACH : -DER_CSUM);
		assert_int_equal(get(dkey), 40 + i);
		assert_int_equal(count_keys(), i + 1);
	}
}

/** The only intact replica has not heard yet that the last change is committed. The read waits for it. */
static void
an_intact_replica_that_is_undecided_is_waited_for(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < MEMBER_NR; i++) {
		const struct crt_fault_rule undecided = {.id = 100,
							 .where = CRT_FAULT_REQUEST,
							 .what = CRT_FAULT_ERROR,
							 .arg = -DER_NOTLEADER,
							 .opc = OBJ_OPC(OBJ_OPC_FETCH),
							 .rank = ranks[i],
							 .prob_ppm = 1000000,
							 .fires_max = 3};

		put("counter", 70 + i);
		let_answer(i, -DER_CSUM);
		assert_int_equal(crt_fault_set(client_crt(cl), &undecided), 0);
		assert_int_equal(get("counter"), 70 + i);
	}
}

/** The damaged replicas answer more often meanwhile than a read tolerates if all are damaged. */
static void
an_intact_replica_that_is_unreachable_is_waited_for(void **state)
{
	const struct crt_fault_rule unreachable = {.id = 100,
						   .where = CRT_FAULT_REQUEST,
						   .what = CRT_FAULT_ERROR,
						   .arg = -DER_UNREACH,
						   .opc = OBJ_OPC(OBJ_OPC_FETCH),
						   .rank = ranks[0],
						   .prob_ppm = 1000000,
						   .fires_max = 5};

	(void)state;
	put("counter", 80);
	let_answer(0, -DER_CSUM);
	assert_int_equal(crt_fault_set(client_crt(cl), &unreachable), 0);
	assert_int_equal(get("counter"), 80);
}

/** A member has the change, and does not know yet that it is committed. */
static void
what_was_written_is_seen_at_once(void **state)
{
	(void)state;
	for (uint64_t i = 1; i <= 300; i++) {
		let_answer(i % MEMBER_NR, -DER_UNREACH);
		put("counter", i);
		assert_int_equal(get("counter"), i);
	}
}

static _Atomic bool     gives_up;
static _Atomic uint64_t abandoned_key, last_key;

int __real_crt_bulk_transfer(const struct crt_bulk_desc *desc, crt_bulk_cb_t cb, void *arg);
int __wrap_crt_bulk_transfer(const struct crt_bulk_desc *desc, crt_bulk_cb_t cb, void *arg);

int
__wrap_crt_bulk_transfer(const struct crt_bulk_desc *desc, crt_bulk_cb_t cb, void *arg)
{
	if (desc->bd_rpc->cr_opc == OBJ_OPC(OBJ_OPC_FETCH)) {
		last_key = desc->bd_remote->segs[0].remote.key;
		if (atomic_exchange(&gives_up, false)) {
			abandoned_key = last_key;
			return -DER_UNREACH;
		}
	}
	return __real_crt_bulk_transfer(desc, cb, arg);
}

/** A relay may still deliver that transfer, and would mix older bytes into those of the next attempt. */
static void
an_abandoned_transfer_loses_its_key(void **state)
{
	static char value[4 * OBJ_INLINE_BYTES_MAX];
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(value), .iod_nr = 1};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	crt_faults_enable(client_crt(cl), false);
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, value, sizeof(value));
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &iod.iod_name, 1, &iod, &sgl, NULL), 0);
	gives_up = true;
	assert_int_equal(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &iod.iod_name, 1, &iod, &sgl, NULL, NULL), 0);
	assert_false(gives_up);
	assert_int_not_equal(last_key, abandoned_key);
}

static int
is_telling(void *pool)
{
	struct ds_pool_child *child = ds_pool_child_lookup(pool);
	struct dtx_peer      *peer;
	bool                  telling = child->spc_dtx->attempts.node_nr > 0;

	d_list_for_each(peer, &child->spc_dtx->peers, link)
		telling |= peer->telling;
	ds_pool_child_put(child);
	return telling;
}

static int
forget_receipts(void *pool)
{
	struct ds_pool_child *child = ds_pool_child_lookup(pool);
	struct dtx_peer      *peer;

	child->spc_dtx->rewind.last_receipt = 0;
	d_list_for_each(peer, &child->spc_dtx->peers, link)
		peer->receipts.given = 0;
	ds_pool_child_put(child);
	return 0;
}

/** The write ends only when the pool has excluded the target. */
static void
write_beside_resumed(d_rank_t rank)
{
	daos_pool_info_t before = {0}, after = {0};

	assert_int_equal(daos_pool_query(poh, NULL, &before, NULL, NULL), 0);
	put("counter", 1);
	while (et_run(tc_engine(tc, ranks[0]), DSS_XS_OF_TGT(0), is_telling, before.pi_uuid) != 0)
		;
	assert_int_equal(et_run(tc_engine(tc, rank), DSS_XS_OF_TGT(0), forget_receipts, before.pi_uuid), 0);
	put("counter", 2);
	assert_int_equal(daos_pool_query(poh, NULL, &after, NULL, NULL), 0);
	assert_true(after.pi_map_ver > before.pi_map_ver);
	assert_int_equal(get("counter"), 2);
}

static void
a_resumed_leader_is_found_by_a_write(void **state)
{
	write_beside_resumed(ranks[0]);
}

static void
a_resumed_member_is_found_by_a_write(void **state)
{
	write_beside_resumed(ranks[1]);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_member_answers),
		cmocka_unit_test(an_intact_replica_that_is_undecided_is_waited_for),
		cmocka_unit_test(an_intact_replica_that_is_unreachable_is_waited_for),
		cmocka_unit_test(what_was_written_is_seen_at_once),
		cmocka_unit_test(an_abandoned_transfer_loses_its_key),
	};
	const struct CMUnitTest resumed[] = {
		cmocka_unit_test_setup_teardown(a_resumed_leader_is_found_by_a_write, start, stop),
		cmocka_unit_test_setup_teardown(a_resumed_member_is_found_by_a_write, start, stop),
	};

	return cmocka_run_group_tests(tests, start, stop) + cmocka_run_group_tests(resumed, NULL, NULL);
}
