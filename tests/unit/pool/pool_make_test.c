/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Pools are made as a whole or not at all, and destroyed until nothing is left; a service is found wherever it leads. */
#include "svc_world.h"

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "platform/platform.h"

#define RANKS 4u

/* ---- engines that have shards and replicas, or not ---- */

enum how { REFUSES, SILENT, SILENT_BUT_DONE, HOW_NR };

static struct {
	bool     shards[RANKS], replica[RANKS];
	bool     leads;     /**< the service was bootstrapped */
	uint32_t calls, at; /**< this request goes wrong */
	enum how how;
	d_rank_t wrong; /**< the rank that it was for */
	bool     failed;
} e;

static int32_t
carry_out(d_rank_t rank, crt_rpc_t *rpc)
{
	switch (CRT_OPC_IDX(rpc->cr_opc)) {
	case POOL_TGT_CREATE:
		if (e.shards[rank])
			return -DER_EXIST;
		e.shards[rank] = true;
		return 0;
	case POOL_SVC_CREATE:
		assert_true(e.shards[rank]); /* which come first */
		e.replica[rank] = true;
		if (((const struct pool_svc_create_in *)rpc->cr_input)->bootstrap) {
			for (d_rank_t i = 0; i < 3; i++) /* it needs a majority at once */
				assert_true(e.replica[i]);
			e.leads = true;
		}
		return 0;
	case POOL_SVC_STOP:
		e.replica[rank] = false;
		e.leads = e.leads && rank != 0;
		return 0;
	case POOL_TGT_DESTROY:
		assert_false(e.replica[rank] && !e.failed); /* they are on the pool's ranks */
		e.shards[rank] = false;
		return 0;
	case POOL_DESTROY_PREP:
		return e.leads && rank == 0 ? 0 : -DER_NOTREPLICA;
	default:
		fail();
		return -DER_NOSYS;
	}
}

static int
serve(d_rank_t rank, crt_rpc_t *rpc)
{
	int32_t *rc = rpc->cr_output;

	if (++e.calls != e.at) {
		*rc = carry_out(rank, rpc);
		return 0;
	}
	e.failed = true;
	e.wrong = rank;
	if (e.how == REFUSES) {
		*rc = -DER_NOSPACE;
		return 0;
	}
	if (e.how == SILENT_BUT_DONE)
		(void)carry_out(rank, rpc);
	return -DER_TIMEDOUT;
}

/** From now on; the service of the world's own pool has told its map before. */
MAY_YIELD static void
begin(int (*fn)(d_rank_t rank, crt_rpc_t *rpc))
{
	ult_sleep_ns(NSEC_PER_SEC);
	sw.serve = fn;
	memset(&e, 0, sizeof(e));
}

static uint32_t
left_nr(void)
{
	uint32_t nr = e.leads;

	for (d_rank_t i = 0; i < RANKS; i++)
		nr += e.shards[i] + e.replica[i];
	return nr;
}

static d_rank_t      all_ranks[RANKS] = {0, 1, 2, 3};
static d_rank_list_t all = {.rl_ranks = all_ranks, .rl_nr = RANKS}, svc = {.rl_ranks = all_ranks, .rl_nr = 3};

static int
make(struct pool_create_req *req)
{
	*req = (struct pool_create_req){.uuid = {'n'}, .ranks = &all, .svc_ranks = &svc, .meta_bytes = 1 << 20};
	return pool_create(dss_engine(), req);
}

/** As the server does for a pool whose shards are empty: if the service is gone, it asks again without it. */
static int
unmake(d_rank_list_t *missed)
{
	uuid_t uuid = {'n'};
	int    rc = pool_destroy(dss_engine(), uuid, &all, &svc, missed != NULL, false, missed);

	return rc == -DER_NONEXIST ? pool_destroy(dss_engine(), uuid, &all, &(d_rank_list_t){0}, missed != NULL, false, missed)
				   : rc;
}

/* ---- one request goes wrong ---- */

static void
run_make(void)
{
	struct pool_create_req req;
	char                   rank[16];

	begin(serve);
	assert_int_equal(make(&req), 0);
	assert_int_equal(left_nr(), RANKS + 3 + 1);
	for (enum how how = 0; how < HOW_NR; how++) {
		for (uint32_t at = 1; at <= RANKS + 3; at++) {
			memset(&e, 0, sizeof(e));
			e.at = at;
			e.how = how;
			assert_int_equal(make(&req), how == REFUSES ? -DER_NOSPACE : -DER_TIMEDOUT);
			assert_int_equal(left_nr(), 0);
			snprintf(rank, sizeof(rank), "on rank %u", e.wrong);
			assert_non_null(strstr(req.message, rank));
		}
	}
}

static void
test_make_fails(void **state)
{
	sw_run(RANKS, 0, run_make);
}

/** Somebody's pool has the same UUID: it stays as it is. */
static void
run_make_twice(void)
{
	struct pool_create_req req;

	begin(serve);
	e.shards[2] = true;
	assert_int_equal(make(&req), -DER_EXIST);
	assert_int_equal(left_nr(), 1);
	assert_true(e.shards[2]);
	all.rl_nr = 2;
	assert_int_equal(make(&req), -DER_INVAL); /* a replica where the pool is not */
	assert_non_null(strstr(req.message, "rank 2"));
	all.rl_nr = RANKS;
}

static void
test_make_twice(void **state)
{
	sw_run(RANKS, 0, run_make_twice);
}

/** Destroying may fail anywhere, and is repeated until it succeeds. */
static void
run_unmake(void)
{
	struct pool_create_req req;

	begin(serve);
	for (enum how how = 0; how < HOW_NR; how++) {
		for (uint32_t at = 2; at <= 1 + 2 * RANKS; at++) { /* the first asks the service */
			memset(&e, 0, sizeof(e));
			assert_int_equal(make(&req), 0);
			e.calls = 0;
			e.at = at;
			e.how = how;
			assert_int_not_equal(unmake(NULL), 0);
			assert_int_equal(unmake(NULL), 0);
			assert_int_equal(left_nr(), 0);
			assert_int_equal(unmake(NULL), 0);
		}
	}
}

static void
test_unmake_fails(void **state)
{
	sw_run(RANKS, 0, run_unmake);
}

/** Ranks that do not answer can be left out: who asked is told which. */
static void
run_unmake_without(void)
{
	struct pool_create_req req;
	d_rank_list_t         *missed = d_rank_list_alloc(0);

	assert_non_null(missed);
	begin(serve);
	assert_int_equal(make(&req), 0);
	e.calls = 0;
	e.at = 1 + 3; /* removing the service from rank 2 */
	e.how = SILENT;
	assert_int_equal(unmake(missed), 0);
	assert_int_equal(missed->rl_nr, 1);
	assert_int_equal(missed->rl_ranks[0], 2);
	assert_int_equal(left_nr(), 2);
	assert_true(e.shards[2] && e.replica[2]);
	d_rank_list_free(missed);
}

static void
test_unmake_without(void **state)
{
	sw_run(RANKS, 0, run_unmake_without);
}

static int
serve_while_busy(d_rank_t rank, crt_rpc_t *rpc)
{
	bool stops_replica = rank == 1 && CRT_OPC_IDX(rpc->cr_opc) == POOL_SVC_STOP && e.calls++ < e.at;

	*(int32_t *)rpc->cr_output = stops_replica ? -DER_BUSY : carry_out(rank, rpc);
	return 0;
}

/** Rank 1 is in the middle of stopping its replica, as it is after an exclusion. */
static void
run_unmake_while_busy(void)
{
	struct pool_create_req req;

	begin(serve_while_busy);
	assert_int_equal(make(&req), 0);
	e.at = 5;
	assert_int_equal(unmake(NULL), 0);
	assert_int_equal(left_nr(), 0);

	assert_int_equal(make(&req), 0);
	e.at = UINT32_MAX;
	assert_int_equal(unmake(NULL), -DER_BUSY);
}

static void
test_unmake_while_busy(void **state)
{
	sw_run(RANKS, 0, run_unmake_while_busy);
}

/* ---- finding the service ---- */

/** What a replica answers, call by call. */
struct answer {
	d_rank_t from;
	int      transport, rc;
	d_rank_t hint; /**< CRT_NO_RANK: none */
	bool     begun;
	bool     renamed; /**< the request has another name than the one before */
};
#define NONE CRT_NO_RANK

static const struct search {
	const char   *name;
	int           rc;
	uint32_t      nr;
	struct answer answers[5];
} searches[] = {
	{"the first leads", 0, 1, {{0, 0, 0, NONE, true}}},
	{"the first knows who leads", 0, 2, {{0, 0, -DER_NOTLEADER, 2, false}, {2, 0, 0, NONE, true}}},
	{"the first is away", 0, 2, {{0, -DER_UNREACH, 0, NONE, false}, {1, 0, 0, NONE, true}}},
	{"nobody leads for a while",
	 0,
	 4,
	 {{0, 0, -DER_NOTLEADER, NONE, false},
	  {1, 0, -DER_NOTLEADER, NONE, false},
	  {2, 0, -DER_NOTLEADER, NONE, false},
	  {0, 0, 0, NONE, true}}},
	{"there is no such service",
	 -DER_NONEXIST,
	 3,
	 {{0, 0, -DER_NOTREPLICA, NONE, false}, {1, 0, -DER_NOTREPLICA, NONE, false}, {2, 0, -DER_NOTREPLICA, NONE, false}}},
	{"an answer that is final", -DER_BUSY, 1, {{0, 0, -DER_BUSY, NONE, true}}},
	{"our clock is off", 0, 2, {{0, 0, -DER_TX_UNCERTAIN, NONE, false}, {1, 0, 0, NONE, true, true}}},
	{"it may have been carried out",
	 -DER_TX_UNCERTAIN,
	 2,
	 {{0, -DER_TIMEDOUT, 0, NONE, true}, {1, 0, -DER_TX_UNCERTAIN, NONE, false}}},
	{"two that think the other leads",
	 0,
	 5,
	 {{0, 0, -DER_NOTLEADER, 1, false},
	  {1, 0, -DER_NOTLEADER, 0, false},
	  {0, 0, -DER_NOTLEADER, 1, false},
	  {1, 0, -DER_NOTLEADER, 0, false},
	  {1, 0, 0, NONE, true}}},
};

static const struct search *search;
static uint32_t             asked_nr;
static crt_uuid_t           asked_name;

static int
answer(d_rank_t rank, crt_rpc_t *rpc)
{
	const struct pool_in_head *in = rpc->cr_input;
	struct pool_out_head      *out = rpc->cr_output;
	const struct answer       *a = &search->answers[asked_nr];

	assert_true(asked_nr < ARRAY_NR(search->answers));
	assert_int_equal(rank, a->from);
	if (asked_nr > 0)
		assert_int_equal(memcmp(&asked_name, &in->op_who, sizeof(asked_name)) != 0, a->renamed);
	asked_name = in->op_who;
	asked_nr++;
	*out = (struct pool_out_head){
		.rc = a->rc, .begun = a->begun, .hint_valid = a->hint != NONE, .hint_rank = a->hint, .time = 12345};
	return a->transport;
}

static void
run_search(void)
{
	struct pool_evict_in in = {0};
	crt_rpc_t           *rpc;

	begin(answer);
	for (uint32_t i = 0; i < ARRAY_NR(searches); i++) {
		search = &searches[i];
		asked_nr = 0;
		print_message("%s\n", search->name);
		assert_int_equal(ds_pool_svc_call(&svc, POOL_OPC(POOL_EVICT), &in, sizeof(in), 30, &rpc), search->rc);
		assert_int_equal(asked_nr, search->nr);
	}
}

static void
test_search(void **state)
{
	sw_run(1, 0, run_search);
}

static int
is_silent(d_rank_t rank, crt_rpc_t *rpc)
{
	ult_sleep_ns(10 * NSEC_PER_SEC);
	return -DER_TIMEDOUT;
}

/** Who waits for a service that does not answer is told so in time. */
static void
run_silent(void)
{
	struct pool_evict_in in = {0};
	crt_rpc_t           *rpc;
	uint64_t             since;

	begin(is_silent);
	since = plat_now_ns();
	assert_int_equal(ds_pool_svc_call(&svc, POOL_OPC(POOL_EVICT), &in, sizeof(in), 25, &rpc), -DER_TIMEDOUT);
	assert_true(plat_now_ns() - since < 61 * NSEC_PER_SEC);
	assert_int_equal(ds_pool_svc_call(&(d_rank_list_t){0}, POOL_OPC(POOL_EVICT), &in, sizeof(in), 25, &rpc), -DER_NONEXIST);
}

static void
test_silent(void **state)
{
	sw_run(1, 0, run_silent);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_make_fails),
		cmocka_unit_test(test_make_twice),
		cmocka_unit_test(test_unmake_fails),
		cmocka_unit_test(test_unmake_without),
		cmocka_unit_test(test_unmake_while_busy),
		cmocka_unit_test(test_search),
		cmocka_unit_test(test_silent),
	};

	if (d_log_setmasks("FATAL") != 0)
		return 1;
	return cmocka_run_group_tests_name("pool/make", tests, NULL, NULL);
}
