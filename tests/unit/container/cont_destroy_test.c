/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Destroying containers: engines that fail, handles that are open, and what others are told while it is under way. */
#include "svc_world.h"

#include <string.h>
#include "base/log.h"
#include "platform/platform.h"

#define RANKS 3u
#define CONT  sw_uuid(10)

static int
create(crt_uuid_t cont, char *label)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = label};
	daos_prop_t            prop = {.dpp_nr = 1, .dpp_entries = &entry};
	struct cont_create_in  in = {.hdl = sw_uuid(1), .cont = cont, .props = sw_props(&prop)};

	return sw_rc(SW_CONT(CREATE, in));
}

static int
open_box(uint32_t hdl)
{
	struct cont_open_in in = {.hdl = sw_uuid(1), .label = "box", .cont_hdl = sw_uuid(hdl), .flags = DAOS_COO_RW};

	return sw_rc(SW_CONT(OPEN, in));
}

static int
destroy_box(bool force)
{
	struct cont_destroy_in in = {.hdl = sw_uuid(1), .label = "box", .force = force};

	return sw_rc(SW_CONT(DESTROY, in));
}

static int
query(uint32_t hdl)
{
	struct cont_query_in in = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = sw_uuid(hdl)};

	return sw_rc(SW_CONT(QUERY, in));
}

/* ---- engines ---- */

static struct {
	bool     shards[RANKS]; /**< of the container */
	d_rank_t fails;         /**< destroys nothing, */
	int      rc;            /**< and says this */
	void (*meanwhile)(void);
} e;

static int
serve(d_rank_t rank, crt_rpc_t *rpc)
{
	int32_t *rc = rpc->cr_output;

	assert_int_not_equal(rpc->cr_opc, CONT_OPC(CONT_TGT_OPEN)); /* a late one would bring both handle and shards back */
	if (rpc->cr_opc != CONT_OPC(CONT_TGT_DESTROY))
		return 0;
	if (e.meanwhile != NULL)
		e.meanwhile();
	if (rank == e.fails)
		*rc = e.rc;
	else
		e.shards[rank] = false;
	return 0;
}

static void
begin(void)
{
	ult_sleep_ns(NSEC_PER_SEC); /* the map is told */
	memset(&e, 0, sizeof(e));
	e.fails = CRT_NO_RANK;
	sw.serve = serve;
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(create(CONT, "box"), 0);
	assert_int_equal(open_box(100), 0);
	memset(e.shards, true, sizeof(e.shards)); /* the client has used all engines */
}

static uint32_t
shard_nr(void)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < RANKS; i++)
		nr += e.shards[i];
	return nr;
}

/* ---- cases ---- */

static void
run_open(void)
{
	begin();
	assert_int_equal(destroy_box(false), -DER_BUSY);
	assert_int_equal(query(100), 0);
	assert_int_equal(open_box(101), 0);
	assert_int_equal(shard_nr(), RANKS);
	assert_int_equal(destroy_box(true), 0);
	assert_int_equal(query(100), -DER_NO_HDL);
	assert_int_equal(shard_nr(), 0);
	assert_int_equal(destroy_box(true), -DER_NONEXIST);
	assert_int_equal(create(sw_uuid(11), "box"), 0); /* its name is free */
}

static void
test_open(void **state)
{
	sw_run(RANKS, 0, run_open);
}

/** What an engine could not destroy is there, and is destroyed the next time; who asks may be another. */
static void
run_engine_fails(void)
{
	for (d_rank_t rank = 0; rank < RANKS; rank++) {
		begin();
		e.fails = rank;
		e.rc = -DER_IO;
		assert_int_equal(destroy_box(true), -DER_IO);
		assert_int_equal(sw_rc(sw_ask_again()), -DER_IO); /* a copy is told the same */
		assert_int_equal(shard_nr(), 1);
		assert_int_equal(query(100), -DER_NO_HDL); /* it was closed */
		assert_int_equal(create(sw_uuid(11), "box"), -DER_EXIST);
		assert_int_equal(open_box(101), -DER_CONT_DESTROYING); /* it would read as holes */
		e.fails = CRT_NO_RANK;
		sw_step_over();
		assert_int_equal(open_box(101), -DER_CONT_DESTROYING);
		assert_int_equal(destroy_box(false), 0);
		assert_int_equal(shard_nr(), 0);
		assert_int_equal(open_box(102), -DER_NONEXIST);
	}
}

static void
test_engine_fails(void **state)
{
	sw_run(RANKS, 0, run_engine_fails);
}

/** The leader of an earlier release ignores the mark, and opens the container. What users have stored since must stay in reach. */
static void
run_earlier_release_opens(void)
{
	struct rdb_tx *tx;
	struct cont_df df;

	begin();
	e.fails = 0;
	e.rc = -DER_IO;
	assert_int_equal(destroy_box(true), -DER_IO);
	assert_int_equal(pool_tx_begin(sw.svc, true, &tx), 0);
	assert_int_equal(cont_get(tx, CONT.b, &df), 0);
	df.otime++;
	assert_int_equal(pool_tx_end(sw.svc, tx, true, cont_put(tx, CONT.b, &df)), 0);
	assert_int_equal(open_box(101), 0);
	assert_int_equal(destroy_box(true), -DER_IO);
	assert_int_equal(open_box(102), -DER_CONT_DESTROYING);
}

static void
test_earlier_release_opens(void **state)
{
	sw_run(RANKS, 0, run_earlier_release_opens);
}

/** Nobody opens it any more, nor takes its name before it is gone. */
static void
others_ask(void)
{
	e.meanwhile = NULL;
	assert_int_equal(open_box(200), -DER_NONEXIST);
	assert_int_equal(destroy_box(true), -DER_INPROGRESS);
	assert_int_equal(create(sw_uuid(11), "box"), -DER_EXIST);
	assert_int_equal(create(sw_uuid(12), "crate"), 0);
}

static void
run_meanwhile(void)
{
	begin();
	e.meanwhile = others_ask;
	assert_int_equal(destroy_box(true), 0);
	assert_null(e.meanwhile); /* they did */
	assert_int_equal(shard_nr(), 0);
	assert_int_equal(create(sw_uuid(11), "box"), 0);
}

static void
test_meanwhile(void **state)
{
	sw_run(RANKS, 0, run_meanwhile);
}

/** All ranks have the shards again, and an engine asks for @cont. Returns how many have them after a sweep. */
static uint32_t
shard_nr_after_asking(crt_uuid_t cont)
{
	struct cont_hdl_find_in in = {.cont = cont};

	memset(e.shards, true, sizeof(e.shards));
	sw.from = 1;
	(void)SW_CONT(HDL_FIND, in);
	sw.from = CRT_NO_RANK;
	ult_sleep_ns(5 * NSEC_PER_SEC);
	return shard_nr();
}

/** A recovered service may not know a live container. */
static void
run_old_image(void)
{
	begin();
	assert_int_equal(shard_nr_after_asking(CONT), RANKS);
	assert_int_equal(destroy_box(true), 0);
	sw_step_over();
	assert_int_equal(shard_nr_after_asking(sw_uuid(11)), RANKS);
	assert_int_equal(shard_nr_after_asking(CONT), 0);
	assert_int_equal(create(CONT, "box"), 0);
	assert_int_equal(shard_nr_after_asking(CONT), RANKS);
}

static void
test_old_image(void **state)
{
	sw_run(RANKS, 0, run_old_image);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_open),      cmocka_unit_test(test_engine_fails), cmocka_unit_test(test_earlier_release_opens),
		cmocka_unit_test(test_meanwhile), cmocka_unit_test(test_old_image),
	};

	if (d_log_setmasks("FATAL") != 0)
		return 1;
	return cmocka_run_group_tests_name("container/destroy", tests, NULL, NULL);
}
