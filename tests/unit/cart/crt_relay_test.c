/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A relay gives a client no right that it lacks on the direct way. tests/system/test_partial_failures.py covers whole detours. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include <string.h>
#include "cart/crt_internal_proto.h"
#include "crt_many_util.h"

#define WHO_IN(F)  F(handle, hdl)
#define WHO_OUT(F) F(uint32_t, rank)
CRT_RPC_DECLARE(who, WHO_IN, WHO_OUT)
CRT_RPC_DEFINE(who, WHO_IN, WHO_OUT)
#define WHO_OPC CRT_OPC(200, 1, 0)

static void
who_handler(crt_rpc_t *rpc)
{
	((struct who_out *)rpc->cr_output)->rank = rpc->cr_ep.ep_rank;
	crt_reply_send(rpc);
}

static const struct crt_proto_rpc rpcs[] = {{.format = &who_format, .handler = who_handler}};
static const struct crt_proto     proto = {.name = "who", .mod_id = 200, .version = 1, .rpc_nr = 1, .rpcs = rpcs};
static struct many                servers;
static d_rank_t                   seen_rank;

static void
replied(const struct crt_cb_info *info)
{
	struct crt_relay_out out;

	memcpy(&out, info->cci_rpc->cr_output, sizeof(out));
	*(int *)info->cci_arg = info->cci_rc != 0 ? info->cci_rc : out.status;
	if (out.body.iov_len == sizeof(seen_rank))
		memcpy(&seen_rank, out.body.iov_buf, sizeof(seen_rank));
}

/** Sends one of CART's own requests to rank 0. */
static int
call(crt_context_t ctx, enum crt_internal_rpc id, const void *in, size_t bytes)
{
	crt_rpc_t *rpc;
	int        status = 1;

	assert_int_equal(crt_req_create(ctx, &(crt_endpoint_t){0}, CRT_INTERNAL_OPC(id), &rpc), 0);
	crt_req_set_input(rpc, in, bytes);
	assert_int_equal(crt_req_send(rpc, replied, &status), 0);
	while (status > 0) {
		many_pump(&servers);
		(void)crt_progress(ctx, 0);
	}
	return status;
}

static void
rights(void **state)
{
	uint64_t                hdl_of_user_7[2] = {0, 7};
	d_iov_t                 body = {.iov_buf = hdl_of_user_7, .iov_len = sizeof(hdl_of_user_7)};
	struct crt_relay_in     relay = {.rank = 1, .opc = WHO_OPC, .timeout_ns = UINT64_MAX, .body = body};
	struct crt_relayed_in   relayed = {.opc = WHO_OPC, .user = 7, .body = body};
	struct crt_relay_rma_in rma = {.name = body, .read_bytes = 1};
	struct crt             *client;
	crt_context_t           ctx;

	many_start(&servers, 2, &proto);
	assert_int_equal(crt_init(&(struct crt_attr){.provider = "self", .world = servers.world}, &client), 0);
	assert_int_equal(crt_group_set(client, 1, 2, servers.members), 0);
	assert_int_equal(crt_context_create(client, &ctx), 0);

	assert_int_equal(call(ctx, CRT_RPC_RELAY, &relay, sizeof(relay)), 0);
	assert_int_equal(seen_rank, CRT_NO_RANK);
	assert_int_equal(call(servers.ctx[1], CRT_RPC_RELAY, &relay, sizeof(relay)), 0);
	assert_int_equal(seen_rank, 1);
	relay.opc = CRT_INTERNAL_OPC(CRT_RPC_RELAYED);
	assert_int_equal(call(ctx, CRT_RPC_RELAY, &relay, sizeof(relay)), -DER_NO_PERM);
	relay.rank = 2;
	assert_int_equal(call(ctx, CRT_RPC_RELAY, &relay, sizeof(relay)), -DER_UNREACH);
	assert_int_equal(call(ctx, CRT_RPC_RELAYED, &relayed, sizeof(relayed)), -DER_NO_PERM);
	assert_int_equal(call(ctx, CRT_RPC_RELAY_RMA, &rma, sizeof(rma)), -DER_NO_PERM);

	assert_int_equal(call(servers.ctx[1], CRT_RPC_RELAYED, &relayed, sizeof(relayed)), 0);
	relayed.user = 8;
	assert_int_equal(call(servers.ctx[1], CRT_RPC_RELAYED, &relayed, sizeof(relayed)), -DER_NO_PERM);

	crt_context_destroy(ctx);
	crt_fini(client);
	many_stop(&servers);
}

static int
proc_bulk(struct crt_proc *p, void *bulk)
{
	return crt_proc_crt_bulk_t(p, bulk);
}

/** The endpoint's name in a bound handle, or in a relayed request, is only the client's word. */
static void
memory_of_another_user(void **state)
{
	struct crt_bulk_seg segs[] = {{.remote.key = 1ULL << 32 | 7, .bytes = 1}, {.bytes = 1}};
	struct crt_bulk     bulk = {.seg_nr = ARRAY_NR(segs), .segs = segs, .name = "other", .name_bytes = 5};

	for (uint64_t owner = 7; owner <= 9; owner += 2) {
		char            wire[256];
		struct crt_proc p = {.op = CRT_PROC_ENCODE, .cur = wire, .end = wire + sizeof(wire)};
		struct d_arena  arena;
		crt_bulk_t      handle = &bulk;
		d_iov_t         body;

		d_arena_init(&arena);
		segs[1].remote.key = 2ULL << 32 | owner;
		assert_int_equal(proc_bulk(&p, &handle), 0);
		d_iov_set(&body, wire, p.cur - wire);
		assert_int_equal(crt_body_decode_of(7, proc_bulk, &handle, &body, &arena), owner == 7 ? 0 : -DER_NO_PERM);
		assert_int_equal(crt_body_decode(proc_bulk, &handle, &body, &arena), 0);
		d_arena_fini(&arena);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(rights), cmocka_unit_test(memory_of_another_user)};

	return cmocka_run_group_tests_name("cart relay", tests, NULL, NULL);
}
