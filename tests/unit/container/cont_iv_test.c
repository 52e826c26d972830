/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An engine's incast variables: copies, merged fetches, relays, and messages that overtake a fetch. The clock jumps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "container/cont_internal.h"
#include "jumptime.h"
#include "platform/platform.h"
#include "pool/pool_call.h"

#define RANK_NR  40u
#define RELAY    32u
#define DELAY_NS (10 * NSEC_PER_MSEC) /**< of each reply */

struct engine {
	struct hlc hlc;
};
static struct engine      eng;
static struct dss_xstream dx = {.dx_engine = &eng, .dx_ctx = (crt_context_t)&eng, .dx_id = DSS_TAG_SYS};
static struct ds_pool     pool;
static const uuid_t       box = {'b'}, hdl = {'h'}, pool_hdl = {'p'}, other = {'o'};

/** The rest of the system. */
static struct {
	d_rank_t self;
	int      root_rc, relay_rc;
	uint32_t root_nr, relay_nr; /**< requests so far */
	uint32_t asker_nr;          /**< in the last request to the root */
	uint32_t live_rpc_nr;
	uint64_t snap; /**< the container's only snapshot */
} world;

/* ---- what cont_iv.c calls ---- */

struct request {
	crt_rpc_t                rpc;
	struct cont_hdl_find_in  in;
	struct cont_hdl_find_out out;
	uint64_t                 snap;
};

struct dss_xstream *
dss_self(void)
{
	return &dx;
}

struct engine *
dss_engine(void)
{
	return &eng;
}

struct hlc *
dss_hlc(struct engine *e)
{
	return &e->hlc;
}

struct crt *
dss_crt(struct engine *e)
{
	return NULL;
}

d_rank_t
crt_rank_self(struct crt *crt)
{
	return world.self;
}

MAY_YIELD int
dss_ult_execute(struct engine *e, uint32_t xs_id, int (*fn)(void *arg), void *arg)
{
	return fn(arg);
}

struct ds_pool *
ds_pool_lookup(struct engine *e, const uuid_t uuid)
{
	pool.sp_ref++;
	return &pool;
}

void
ds_pool_put(struct ds_pool *p)
{
	p->sp_ref--;
}

MAY_YIELD int
ds_pool_svc_ranks(struct ds_pool *p, d_rank_list_t **ret_ranks)
{
	*ret_ranks = d_rank_list_alloc(1);
	return 0;
}

int
ds_pool_learn(struct ds_pool *p, const d_iov_t *map, const d_iov_t *losses, const d_rank_list_t *svc_ranks)
{
	return 0;
}

MAY_YIELD int
ds_pool_learn_props(struct ds_pool *p, const d_iov_t *props)
{
	p->sp_has_props |= props->iov_len > 0;
	return 0;
}

int
crt_req_create(crt_context_t ctx, const crt_endpoint_t *ep, crt_opcode_t opc, crt_rpc_t **ret_rpc)
{
	struct request *req = calloc(1, sizeof(*req));

	assert_non_null(req);
	req->rpc = (crt_rpc_t){.cr_ep = *ep, .cr_opc = opc, .cr_input = &req->in, .cr_output = &req->out};
	world.live_rpc_nr++;
	*ret_rpc = &req->rpc;
	return 0;
}

void
crt_req_decref(crt_rpc_t *rpc)
{
	world.live_rpc_nr--;
	free(rpc);
}

void
crt_req_set_input(crt_rpc_t *rpc, const void *in, size_t bytes)
{
	memcpy(rpc->cr_input, in, bytes);
}

int
crt_req_set_timeout(crt_rpc_t *rpc, uint32_t timeout_s)
{
	return 0;
}

int
crt_reply_send(crt_rpc_t *rpc)
{
	return 0;
}

/** The value is read at once, and arrives later. */
MAY_YIELD static int
answer_slowly(crt_rpc_t *rpc, int rc)
{
	struct request *req = CONTAINER_OF(rpc, struct request, rpc);

	req->snap = world.snap;
	req->out = (struct cont_hdl_find_out){.capas = 7, .snaps = {hlc_get(&eng.hlc), {1, &req->snap}}};
	req->out.pool_props.iov_len = req->in.wants_props;
	uuid_copy(req->out.pool_hdl.b, pool_hdl);
	ult_sleep_ns(DELAY_NS);
	return rc;
}

MAY_YIELD int
dss_rpc_send(crt_rpc_t *rpc)
{
	assert_int_equal(rpc->cr_ep.ep_rank, RELAY);
	world.relay_nr++;
	return answer_slowly(rpc, world.relay_rc);
}

MAY_YIELD int
ds_pool_svc_call_or(int gone_rc, const d_rank_list_t *ranks, crt_opcode_t opc, const void *in, size_t in_bytes, uint32_t timeout_s,
		    crt_rpc_t **ret_rpc)
{
	crt_rpc_t *rpc;
	int        rc;

	if (world.root_rc == -DER_NOTREPLICA)
		return gone_rc;
	world.root_nr++;
	world.asker_nr = ((const struct cont_hdl_find_in *)in)->askers->rl_nr;
	assert_int_equal(crt_req_create(NULL, &(crt_endpoint_t){0}, opc, &rpc), 0);
	crt_req_set_input(rpc, in, in_bytes);
	rc = answer_slowly(rpc, world.root_rc);
	if (rc == 0)
		*ret_rpc = rpc;
	else
		crt_req_decref(rpc);
	return rc;
}

MAY_YIELD int
ds_pool_svc_call(const d_rank_list_t *ranks, crt_opcode_t opc, const void *in, size_t in_bytes, uint32_t timeout_s,
		 crt_rpc_t **ret_rpc)
{
	return ds_pool_svc_call_or(-DER_NONEXIST, ranks, opc, in, in_bytes, timeout_s, ret_rpc);
}

/* ---- askers ---- */

/** A target of this engine, or another engine that uses this one as its relay. */
struct asker {
	d_rank_t    rank;
	uint64_t    not_before;
	int         rc;
	uint64_t    snap;
	struct ult *ult;
};

MAY_YIELD static void
asker_ult(void *arg)
{
	struct asker            *asker = arg;
	struct cont_hdl_find_in  in = {0};
	struct cont_hdl_find_out out = {0};
	struct cont_hdl_value    value;

	if (asker->rank != world.self) {
		uuid_copy(in.cont.b, box);
		uuid_copy(in.cont_hdl.b, hdl);
		cont_tgt_fetch_handler(&(crt_rpc_t){.cr_ep.ep_rank = asker->rank, .cr_input = &in, .cr_output = &out});
		asker->rc = out.rc;
		assert_true(out.rc != 0 || out.capas == 7);
		return;
	}
	asker->rc = cont_iv_fetch(&pool, box, hdl, asker->not_before, &value);
	if (asker->rc != 0)
		return;
	assert_true(value.capas == 7 && value.snaps.epochs.nr == 1);
	asker->snap = value.snaps.epochs.v[0];
	free(value.snaps.epochs.v);
}

/** Returns when the asker waits. */
MAY_YIELD static void
asker_start(struct asker *asker, d_rank_t rank)
{
	*asker = (struct asker){.rank = rank};
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, asker_ult, asker, 0, &asker->ult), 0);
	ult_sleep_ns(NSEC_PER_USEC);
}

MAY_YIELD static int
asker_end(struct asker *asker)
{
	ult_join(asker->ult);
	return asker->rc;
}

MAY_YIELD static struct asker
ask_as_target(uint64_t not_before)
{
	struct asker asker = {.rank = world.self, .not_before = not_before};

	asker_ult(&asker);
	return asker;
}

static void
close_at_engine(enum cont_hdl_filter_kind kind, const uuid_t uuid)
{
	cont_iv_invalidate(&pool, &(struct cont_hdl_filter){.kind = kind, .uuids = uuid, .nr = 1});
}

/* ---- cases ---- */

MAY_YIELD static void
targets_share_one_fetch(void)
{
	struct asker askers[5];
	uint64_t     snap = 9;

	for (size_t i = 0; i < ARRAY_NR(askers); i++)
		asker_start(&askers[i], world.self);
	for (size_t i = 0; i < ARRAY_NR(askers); i++)
		assert_int_equal(asker_end(&askers[i]), 0);
	world.root_rc = -DER_NOTLEADER;
	close_at_engine(CONT_HDLS_NAMED, other);
	close_at_engine(CONT_HDLS_ALL_BUT, hdl);
	close_at_engine(CONT_HDLS_OF_POOL_HDL, other);
	close_at_engine(CONT_HDLS_OF_CONT, other);
	cont_iv_refresh_snaps(&pool, box, (struct cont_snaps){hlc_get(&eng.hlc), {1, &snap}});
	cont_iv_refresh_snaps(&pool, box, (struct cont_snaps){.version = 1}); /* an older list arrives late */
	assert_int_equal(ask_as_target(0).snap, 9);
	assert_int_equal(world.root_nr, 1);
	assert_int_equal(ask_as_target(hlc_get(&eng.hlc)).rc, -DER_NOTLEADER); /* a target that was out of service */
}

MAY_YIELD static void
closes_drop_copies_and_overtake_fetches(void)
{
	const struct cont_hdl_filter closes[] = {{CONT_HDLS_NAMED, hdl, 1},
						 {CONT_HDLS_ALL_BUT, other, 1},
						 {CONT_HDLS_OF_POOL_HDL, pool_hdl, 1},
						 {CONT_HDLS_OF_CONT, box, 1}};
	struct asker                 asker;

	for (size_t i = 0; i < 2 * ARRAY_NR(closes); i++) {
		world.root_rc = 0;
		asker_start(&asker, world.self);
		if (i % 2 == 0)
			ult_sleep_ns(2 * DELAY_NS);
		world.root_rc = -DER_NO_HDL;
		cont_iv_invalidate(&pool, &closes[i / 2]);
		assert_int_equal(asker_end(&asker), i % 2 == 0 ? 0 : -DER_NO_HDL);
		assert_int_equal(ask_as_target(0).rc, -DER_NO_HDL);
	}
}

MAY_YIELD static void
a_snapshot_overtakes_a_fetch(void)
{
	struct asker asker;

	asker_start(&asker, world.self);
	world.snap = 9;
	cont_iv_refresh_snaps(&pool, box, (struct cont_snaps){hlc_get(&eng.hlc), {1, &world.snap}});
	assert_int_equal(asker_end(&asker), 0);
	assert_int_equal(asker.snap, 9);
}

MAY_YIELD static void
a_relay_merges_but_never_answers_from_the_past(void)
{
	struct asker askers[6];

	assert_int_equal(ask_as_target(0).rc, 0);
	asker_start(&askers[0], RELAY + 1);
	world.root_rc = -DER_NO_HDL;
	for (uint32_t i = 1; i < ARRAY_NR(askers); i++)
		asker_start(&askers[i], RELAY + 1 + i);
	for (size_t i = 0; i < ARRAY_NR(askers); i++)
		assert_int_equal(asker_end(&askers[i]), i == 0 ? 0 : -DER_NO_HDL);
	assert_true(world.root_nr == 3 && world.asker_nr == 5);
}

/** The leader would not know that the relay holds the handle. */
MAY_YIELD static void
a_relay_keeps_no_copy_for_others(void)
{
	struct asker asker;

	asker_start(&asker, RELAY + 1);
	assert_int_equal(asker_end(&asker), 0);
	world.root_rc = -DER_NO_HDL;
	assert_int_equal(ask_as_target(0).rc, -DER_NO_HDL);
}

MAY_YIELD static void
the_root_stands_in_for_a_relay(void)
{
	static const int errors[] = {-DER_TIMEDOUT, -DER_UNREACH, -DER_UNREG, -DER_AGAIN};

	world.self = RELAY + 1;
	assert_int_equal(ask_as_target(0).rc, 0); /* only the root has the pool's properties */
	assert_true(pool.sp_has_props && world.root_nr == 1 && world.relay_nr == 0);
	close_at_engine(CONT_HDLS_NAMED, hdl);
	assert_int_equal(ask_as_target(0).rc, 0);
	assert_true(world.root_nr == 1 && world.relay_nr == 1);
	for (size_t i = 0; i < ARRAY_NR(errors); i++) {
		close_at_engine(CONT_HDLS_NAMED, hdl);
		world.relay_rc = errors[i];
		assert_int_equal(ask_as_target(0).rc, 0);
		assert_int_equal(world.root_nr, 2 + i);
	}
}

MAY_YIELD static void
the_pool_stops_during_a_fetch(void)
{
	struct asker asker;

	asker_start(&asker, RELAY + 1);
	cont_iv_pool_stopped(&pool);
	assert_int_equal(asker_end(&asker), 0);
}

MAY_YIELD static void
a_missing_service_denies_no_container(void)
{
	struct cont_snaps snaps;

	world.root_rc = -DER_NOTREPLICA;
	assert_int_equal(cont_iv_fetch_snaps(&pool, box, &snaps), -DER_NO_SERVICE);
}

MAY_YIELD static void
case_ult(void *fn)
{
	(*(void (**)(void))fn)();
	cont_iv_pool_stopped(&pool);
}

static void
run_case(void **state)
{
	struct ult_xs_attr attr = {.name = "engine", .core = -1, .spin_ns_max = 1};
	d_rank_t           ranks[RANK_NR];

	jumptime_start();
	hlc_init(&eng.hlc, jumptime_wall_ns);
	memset(&world, 0, sizeof(world));
	memset(&pool, 0, sizeof(pool));
	world.self = RELAY;
	pool.sp_engine = &eng;
	for (d_rank_t i = 0; i < RANK_NR; i++)
		ranks[i] = i;
	assert_int_equal(pool_map_create(&(d_rank_list_t){.rl_ranks = ranks, .rl_nr = RANK_NR}, NULL, 1, 1, &pool.sp_map), 0);
	assert_int_equal(ult_xs_run(&attr, case_ult, *state), 0);
	assert_true(pool.sp_ref == 0 && world.live_rpc_nr == 0);
	pool_map_decref(pool.sp_map);
}

#define CASE(fn) \
	{ \
		.name = #fn, .test_func = run_case, .initial_state = &(void (*)(void)) \
		{ \
			fn \
		} \
	}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(targets_share_one_fetch),          CASE(closes_drop_copies_and_overtake_fetches),
		CASE(a_snapshot_overtakes_a_fetch),     CASE(a_relay_merges_but_never_answers_from_the_past),
		CASE(a_relay_keeps_no_copy_for_others), CASE(the_root_stands_in_for_a_relay),
		CASE(the_pool_stops_during_a_fetch),    CASE(a_missing_service_denies_no_container),
	};

	return cmocka_run_group_tests_name("container/iv", tests, NULL, NULL);
}
