/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Bundles between two servers. Rank 0 sends requests, and rank 1 returns their data. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "cart/crt_internal.h"
#include "crt_many_util.h"

#define ECHO_MOD       200
#define ECHO_FIELDS(F) F(uint32_t, start) F(iov, data)
CRT_RPC_DECLARE(echo, ECHO_FIELDS, ECHO_FIELDS)
CRT_RPC_DEFINE(echo, ECHO_FIELDS, ECHO_FIELDS)

static struct many ranks;
static char        pattern[3 * NA_MSG_BYTES_MAX];
static uint32_t    message_nr[2], pending_nr, failed_nr;
static _Atomic int all_ended;
static void (*tamper)(struct na_msg *msg); /* It sees each message of rank 0. */

typeof(na_msg_send) __real_na_msg_send, __wrap_na_msg_send;

void
__wrap_na_msg_send(struct na_ep *ep, na_addr_t to, struct na_msg *msg)
{
	bool                is_rank_0 = ranks.ctx[0] != NULL && ep == ranks.ctx[0]->ep;
	struct crt_hdr_wire hdr;

	memcpy(&hdr, msg->data, sizeof(hdr));
	if (CRT_OPC_MOD(hdr.opc) == ECHO_MOD) {
		message_nr[!is_rank_0]++;
		if (is_rank_0 && tamper != NULL)
			tamper(msg);
	}
	__real_na_msg_send(ep, to, msg);
}

static void
echo_handler(crt_rpc_t *rpc)
{
	memcpy(rpc->cr_output, rpc->cr_input, sizeof(struct echo_out));
	crt_req_set_more(rpc);
	assert_int_equal(crt_reply_send(rpc), 0);
}

static const struct crt_proto_rpc echo_rpc = {&echo_format, echo_handler};
static const struct crt_proto     echo_proto = {"echo", ECHO_MOD, 1, 1, &echo_rpc};

static void
echo_ended(const struct crt_cb_info *info)
{
	const struct echo_in  *in = info->cci_rpc->cr_input;
	const struct echo_out *out = info->cci_rpc->cr_output;

	all_ended = --pending_nr == 0;
	failed_nr += info->cci_rc != 0;
	if (info->cci_rc != 0)
		return;
	assert_int_equal(out->start, in->start);
	assert_int_equal(out->data.iov_len, in->data.iov_len);
	assert_int_equal(memcmp(out->data.iov_buf, in->data.iov_buf, in->data.iov_len), 0);
}

static void
echo_send(uint32_t nr, uint32_t bytes, bool has_more)
{
	for (uint32_t i = 0; i < nr; i++) {
		struct echo_in *in;
		crt_rpc_t      *rpc;

		assert_int_equal(crt_req_create(ranks.ctx[0], &(crt_endpoint_t){.ep_rank = 1}, CRT_OPC(ECHO_MOD, 1, 0), &rpc), 0);
		in = rpc->cr_input;
		in->start = pending_nr++;
		d_iov_set(&in->data, pattern + in->start, bytes);
		all_ended = false;
		if (has_more)
			crt_req_set_more(rpc);
		assert_int_equal(crt_req_send(rpc, echo_ended, NULL), 0);
	}
}

/** Waits for all replies, and checks the numbers of messages since the last call. */
static void
assert_messages(uint32_t of_requests, uint32_t of_replies)
{
	many_pump_until(&ranks, &all_ended);
	assert_int_equal(failed_nr, 0);
	assert_int_equal(message_nr[0], of_requests);
	assert_int_equal(message_nr[1], of_replies);
	message_nr[0] = message_nr[1] = 0;
}

static int
setup(void **state)
{
	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (char)(i % 251);
	message_nr[0] = message_nr[1] = failed_nr = 0;
	tamper = NULL;
	many_start(&ranks, 2, &echo_proto);
	echo_send(3, 10, true);
	assert_messages(3, 1); /* Rank 0 does not know yet that its peer accepts bundles. */
	return 0;
}

static int
teardown(void **state)
{
	many_stop(&ranks);
	assert_int_equal(pending_nr, 0);
	return 0;
}

static void
bundle_leaves_when_full_or_polled_or_complete(void **state)
{
	echo_send(16, 4096, true);
	assert_int_equal(message_nr[0], 5);
	assert_false(crt_context_arm(ranks.ctx[0]));
	assert_messages(6, 6);
	echo_send(CRT_BUNDLE_PART_MAX + 1, 1, true);
	assert_messages(2, 2);
	echo_send(4, 1, true);
	echo_send(1, 1, false);
	assert_int_equal(message_nr[0], 1);
	assert_messages(1, 1);
}

static void
parts_of_all_sizes_arrive_whole(void **state)
{
	for (uint32_t bytes = 1; bytes < NA_MSG_BYTES_MAX + 100; bytes++) {
		echo_send(1, 1500, true);
		echo_send(2, bytes, true);
		many_pump_until(&ranks, &all_ended);
	}
	assert_int_equal(failed_nr, 0);
}

static void
offer_remove(struct na_msg *msg)
{
	struct crt_hdr_wire hdr;

	memcpy(&hdr, msg->data, sizeof(hdr));
	hdr.status = 0;
	crt_msg_seal(ranks.ctx[0], &hdr, msg);
}

/** Without the offer, each rank sees the headers of release 3480b63. */
static void
earlier_release_receives_no_bundle(void **state)
{
	tamper = offer_remove;
	echo_send(1, 10, false);
	assert_messages(1, 1);
	echo_send(8, 10, true);
	assert_messages(8, 8);
}

static void
undeliverable_bundle_fails_all_its_requests(void **state)
{
	many_kill(&ranks, 1);
	echo_send(8, 10, true);
	while (failed_nr == 0)
		many_pump(&ranks);
	assert_int_equal(failed_nr, 8);
}

static void
last_byte_cut(struct na_msg *msg)
{
	msg->len--;
}

static void
truncated_bundle_is_dropped_whole(void **state)
{
	tamper = last_byte_cut;
	echo_send(3, 10, true);
	while (ranks.ctx[1]->stats.malformed == 0 && !all_ended)
		many_pump(&ranks);
	many_pump(&ranks);
	assert_int_equal(message_nr[1], 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(bundle_leaves_when_full_or_polled_or_complete, setup, teardown),
		cmocka_unit_test_setup_teardown(parts_of_all_sizes_arrive_whole, setup, teardown),
		cmocka_unit_test_setup_teardown(earlier_release_receives_no_bundle, setup, teardown),
		cmocka_unit_test_setup_teardown(undeliverable_bundle_fails_all_its_requests, setup, teardown),
		cmocka_unit_test_setup_teardown(truncated_bundle_is_dropped_whole, setup, teardown),
	};

	return cmocka_run_group_tests_name("cart/bundle", tests, NULL, NULL);
}
