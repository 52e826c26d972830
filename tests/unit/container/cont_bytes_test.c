/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Requests with wrong bytes, as anybody could send them: the service answers each, and goes on. They are encoded as clients do it,
 * some bytes are changed, and what CART accepts of them is carried out.
 */
#include "svc_world.h"

#include <stdlib.h>
#include <string.h>
#include "base/arena.h"
#include "base/log.h"
#include "cart/crt_internal.h"
#include "container/cont_losses.h"

#define STRUCT_MAX 512
#define ROUNDS     10u
#define STEPS      1500u

#define OF_POOL .hdl = sw_uuid(1)
#define OF_CONT OF_POOL, .cont = sw_uuid(10), .cont_hdl = sw_uuid(100)

struct seed {
	crt_opcode_t opc;
	char        *body;
	size_t       bytes;
};
static struct seed seeds[32];
static uint32_t    seed_nr;

static const struct crt_req_format *
format_of(crt_opcode_t opc)
{
	const struct crt_proto *proto = CRT_OPC_MOD(opc) == CRT_MOD_POOL ? &pool_proto_client : &cont_proto_client;

	return proto->rpcs[CRT_OPC_IDX(opc)].format;
}

static void
add(crt_opcode_t opc, void *in)
{
	const struct crt_req_format *fmt = format_of(opc);
	struct crt_proc              m = {.op = CRT_PROC_MEASURE}, p;
	struct seed                 *s = &seeds[seed_nr++];

	assert_true(seed_nr <= ARRAY_NR(seeds) && fmt->in_bytes <= STRUCT_MAX);
	assert_int_equal(fmt->proc_in(&m, in), 0);
	*s = (struct seed){.opc = opc, .body = sw_keep(NULL, m.bytes), .bytes = m.bytes};
	p = (struct crt_proc){.op = CRT_PROC_ENCODE, .cur = s->body, .end = s->body + m.bytes};
	assert_int_equal(fmt->proc_in(&p, in), 0);
}

/** What clients ask, with a value in each field. */
static void
seeds_make(void)
{
	static uint32_t        types[] = {DAOS_PROP_CO_LABEL, DAOS_PROP_CO_STATUS};
	static uint64_t        parts[] = {PCF_FUNC_GT, PCF_KEY_NUM_HANDLES, 0};
	struct pool_attr       attr = {.name = "colour", .value = {.iov_buf = "red", .iov_len = 3}};
	struct pool_attrs      attrs = {.nr = 1, .v = &attr};
	struct daos_acl       *acl = sec_acl_default_cont();
	struct daos_prop_entry entries[] = {{.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = "box"},
					    {.dpe_type = DAOS_PROP_CO_ACL, .dpe_val_ptr = acl}};
	daos_prop_t            prop = {.dpp_nr = ARRAY_NR(entries), .dpp_entries = entries};
	d_iov_t                props = sw_props(&prop), cred = {.iov_buf = SW_CRED, .iov_len = strlen(SW_CRED)};
	d_iov_t                list = {.iov_buf = acl, .iov_len = (size_t)daos_acl_get_size(acl)};

	seed_nr = 0;
	add(POOL_OPC(POOL_CONNECT),
	    &(struct pool_connect_in){.hdl = sw_uuid(2), .flags = DAOS_PC_RW, .bits = DPI_ALL, .cred = cred});
	add(POOL_OPC(POOL_DISCONNECT), &(struct pool_disconnect_in){.hdl = sw_uuid(2)});
	add(POOL_OPC(POOL_QUERY), &(struct pool_query_in){OF_POOL, .prop_types = {2, types}});
	add(POOL_OPC(POOL_QUERY_TGTS), &(struct pool_query_tgts_in){OF_POOL, .tgts = {1, types}});
	add(POOL_OPC(POOL_ATTR_SET), &(struct pool_attr_op_in){OF_POOL, .attrs = attrs});
	add(POOL_OPC(POOL_ATTR_GET), &(struct pool_attr_op_in){OF_POOL, .attrs = attrs});
	add(CONT_OPC(CONT_CREATE), &(struct cont_create_in){OF_POOL, .cont = sw_uuid(11), .props = props});
	add(CONT_OPC(CONT_DESTROY), &(struct cont_destroy_in){OF_POOL, .label = "box", .force = true});
	add(CONT_OPC(CONT_OPEN), &(struct cont_open_in){OF_POOL, .label = "box", .cont_hdl = sw_uuid(101), .flags = DAOS_COO_RW});
	add(CONT_OPC(CONT_CLOSE), &(struct cont_close_in){OF_CONT});
	add(CONT_OPC(CONT_QUERY), &(struct cont_query_in){OF_CONT, .prop_types = {2, types}});
	add(CONT_OPC(CONT_PROP_SET), &(struct cont_prop_set_in){OF_CONT, .props = props});
	add(CONT_OPC(CONT_LIST), &(struct cont_list_in){OF_POOL});
	add(CONT_OPC(CONT_ATTR_SET), &(struct cont_attr_op_in){OF_CONT, .attrs = attrs});
	add(CONT_OPC(CONT_ATTR_DEL), &(struct cont_attr_op_in){OF_CONT, .attrs = attrs});
	add(CONT_OPC(CONT_LOSSES), &(struct cont_losses_in){OF_CONT, .action = CONT_LOSSES_ACCEPT});
	add(CONT_OPC(CONT_ALLOC_OIDS), &(struct cont_alloc_oids_in){OF_CONT, .num = 5});
	add(CONT_OPC(CONT_SNAP_CREATE), &(struct cont_snap_op_in){OF_CONT, .lo = 7, .name = "monday"});
	add(CONT_OPC(CONT_SNAP_DESTROY), &(struct cont_snap_op_in){OF_CONT, .lo = 1, .hi = UINT64_MAX});
	add(CONT_OPC(CONT_ACL_CHANGE),
	    &(struct cont_acl_change_in){OF_CONT, .change = POOL_ACL_UPDATE, .acl = list, .principal = "bob@"});
	add(CONT_OPC(CONT_FILTER), &(struct cont_filter_in){OF_POOL, .parts = {3, parts}});
	daos_acl_free(acl);
}

/** Some bytes are others, or the end is missing. Returns the length. */
static size_t
spoil(char *body, size_t bytes)
{
	static const unsigned char values[] = {0, 1, 2, 0x7f, 0x80, 0xff};
	uint32_t                   nr = 1 + sw_rand(3);

	for (uint32_t i = 0; i < nr; i++) {
		uint32_t at = sw_rand((uint32_t)bytes);

		body[at] = sw_rand(2) == 0 ? (char)values[sw_rand(ARRAY_NR(values))] : (char)(body[at] ^ (1 << sw_rand(8)));
	}
	return sw_rand(8) == 0 ? sw_rand((uint32_t)bytes) : bytes;
}

/** Returns whether CART lets it pass. */
static bool
send_spoilt(const struct seed *s, struct d_arena *arena)
{
	const struct crt_req_format *fmt = format_of(s->opc);
	char                        *body = sw_keep(s->body, s->bytes), *in = sw_keep(NULL, STRUCT_MAX);
	d_iov_t                      iov = {.iov_buf = body, .iov_len = spoil(body, s->bytes)};

	if (crt_body_decode(fmt->proc_in, in, &iov, arena) != 0)
		return false;
	assert_true(sw_rc(sw_ask(s->opc, in, fmt->in_bytes)) <= 0);
	return true;
}

/** Whatever was done to it: a client gets what it asks for. */
static void
check_service(void)
{
	struct pool_evict_in   evict = {0};
	struct cont_destroy_in destroy = {OF_POOL, .cont = sw_uuid(10), .force = true};
	struct cont_create_in  create = {OF_POOL, .cont = sw_uuid(10)};
	struct cont_open_in    open = {OF_CONT, .flags = DAOS_COO_RW};
	struct cont_query_in   query = {OF_CONT, .prop_all = true};
	struct cont_list_in    list = {OF_POOL};
	int                    rc;

	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(EVICT, evict)), 0);
	sw.from = CRT_NO_RANK;
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	rc = sw_rc(SW_CONT(DESTROY, destroy));
	assert_true(rc == 0 || rc == -DER_NONEXIST);
	assert_int_equal(sw_rc(SW_CONT(CREATE, create)), 0);
	assert_int_equal(sw_rc(SW_CONT(OPEN, open)), 0);
	assert_int_equal(sw_rc(SW_CONT(QUERY, query)), 0);
	assert_int_equal(sw_rc(SW_CONT(LIST, list)), 0);
}

static uint32_t round_nr;

static void
run_bytes(void)
{
	struct d_arena arena;
	uint32_t       passed = 0;

	for (uint32_t i = 0; i < 7 * round_nr; i++)
		(void)sw_rand(2);
	d_arena_init(&arena);
	seeds_make();
	for (uint32_t i = 0; i < STEPS; i++) {
		if (i % 50 == 0)
			check_service();
		passed += send_spoilt(&seeds[sw_rand(seed_nr)], &arena);
	}
	check_service();
	d_arena_fini(&arena);
	assert_true(passed > STEPS / 4);
}

static void
test_bytes(void **state)
{
	for (round_nr = 0; round_nr < ROUNDS; round_nr++)
		sw_run(2, 1, run_bytes);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_bytes)};

	if (d_log_setmasks("FATAL") != 0)
		return 1;
	return cmocka_run_group_tests_name("container/bytes", tests, NULL, NULL);
}
