/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Who may connect to a pool beside whom and do what, its attributes, properties and access control list. */
#include "svc_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "platform/platform.h"

/* ---- handles ---- */

#define HDLS_MAX 8u

static struct {
	uint32_t nr[HDLS_MAX];
	uint64_t flags[HDLS_MAX];
	uint32_t hdl_nr;
} model;

static int
model_connect(uint32_t nr, uint64_t flags)
{
	for (uint32_t i = 0; i < model.hdl_nr; i++)
		if (((model.flags[i] | flags) & DAOS_PC_EX) != 0)
			return -DER_BUSY;
	model.nr[model.hdl_nr] = nr;
	model.flags[model.hdl_nr++] = flags;
	return 0;
}

static int
query(uint32_t nr)
{
	struct pool_query_in in = {.hdl = sw_uuid(nr)};

	return sw_rc(SW_POOL(QUERY, in));
}

static void
disconnect(uint32_t i)
{
	struct pool_disconnect_in in = {.hdl = sw_uuid(model.nr[i])};

	assert_int_equal(sw_rc(SW_POOL(DISCONNECT, in)), 0);
	assert_int_equal(sw_rc(sw_ask_again()), 0);
	assert_int_equal(query(model.nr[i]), -DER_NO_HDL);
	model.nr[i] = model.nr[--model.hdl_nr];
	model.flags[i] = model.flags[model.hdl_nr];
}

static void
evict(void)
{
	struct pool_evict_in         in = {0};
	const struct pool_evict_out *out = SW_POOL(EVICT, in);

	assert_int_equal(out->rc, -DER_NO_PERM); /* a client's */
	sw.from = 0;
	out = SW_POOL(EVICT, in);
	assert_int_equal(out->rc, 0);
	assert_int_equal(out->count, model.hdl_nr);
	sw.from = CRT_NO_RANK;
	model.hdl_nr = 0;
}

static void
run_handles(void)
{
	static const uint64_t how[] = {DAOS_PC_RO, DAOS_PC_RW, DAOS_PC_RW, DAOS_PC_EX};

	memset(&model, 0, sizeof(model));
	for (uint32_t nr = 1; nr < 800; nr++) {
		uint64_t flags = how[sw_rand(ARRAY_NR(how))];

		if (model.hdl_nr == HDLS_MAX || (model.hdl_nr > 0 && sw_rand(3) == 0)) {
			disconnect(sw_rand(model.hdl_nr));
		} else {
			int rc = model_connect(nr, flags);

			assert_int_equal(sw_connect(nr, flags, NULL), rc);
			assert_int_equal(sw_rc(sw_ask_again()), rc); /* a copy is answered as the first */
		}
		if (sw_rand(40) == 0)
			sw_step_over();
		if (sw_rand(40) == 0)
			evict();
		for (uint32_t i = 0; i < model.hdl_nr; i++)
			assert_int_equal(query(model.nr[i]), 0);
	}
}

static void
test_handles(void **state)
{
	sw_run(2, 0, run_handles);
}

/** A copy of a connect that comes after the disconnect does not connect again. */
static void
run_late_copy(void)
{
	struct pool_disconnect_in in = {.hdl = sw_uuid(1)};
	struct pool_connect_in    connect = {.hdl = sw_uuid(1), .flags = DAOS_PC_RW, .op_time = 0};

	d_iov_set(&connect.cred, SW_CRED, strlen(SW_CRED));
	connect.op_time = hlc_get(dss_hlc(dss_engine()));
	connect.op_who = sw_uuid(77);
	assert_int_equal(sw_rc(SW_POOL(CONNECT, connect)), 0);
	assert_int_equal(sw_rc(SW_POOL(DISCONNECT, in)), 0);
	assert_int_equal(sw_rc(SW_POOL(CONNECT, connect)), -DER_NO_HDL);
	assert_int_equal(query(1), -DER_NO_HDL);
	connect.flags = DAOS_PC_MASK + 1;
	connect.op_time = 0;
	assert_int_equal(sw_rc(SW_POOL(CONNECT, connect)), -DER_INVAL);
	connect.flags = DAOS_PC_RW;
	connect.hdl = (crt_uuid_t){{0}};
	assert_int_equal(sw_rc(SW_POOL(CONNECT, connect)), -DER_INVAL);
	connect.hdl = sw_uuid(2);
	connect.cred.iov_len = 1 << 20;
	assert_int_equal(sw_rc(SW_POOL(CONNECT, connect)), -DER_INVAL);
}

static void
test_late_copy(void **state)
{
	sw_run(2, 0, run_late_copy);
}

/* ---- attributes ---- */

#define NAMES 6u

static const struct pool_attr_op_out *
attr_ask(uint32_t hdl, uint32_t idx, struct pool_attr *attrs, uint32_t nr)
{
	struct pool_attr_op_in in = {.hdl = sw_uuid(hdl), .attrs = {.nr = nr, .v = attrs}};

	return sw_ask(POOL_OPC(idx), &in, sizeof(in));
}

/** The listed names are those that are set, in order, and each has its value. */
static void
check_attrs(char (*values)[16])
{
	const struct pool_attr_op_out *all = attr_ask(1, POOL_ATTR_LIST, NULL, 0), *one;
	uint32_t                       nr = 0;

	assert_int_equal(all->rc, 0);
	for (uint32_t i = 0; i < NAMES; i++) {
		char             name[8];
		struct pool_attr attr = {.name = name};

		snprintf(name, sizeof(name), "n%u", i);
		one = attr_ask(2, POOL_ATTR_GET, &attr, 1);
		assert_int_equal(one->rc, values[i][0] == '\0' ? -DER_NONEXIST : 0);
		if (values[i][0] == '\0')
			continue;
		assert_int_equal(one->attrs.v[0].value.iov_len, strlen(values[i]));
		assert_memory_equal(one->attrs.v[0].value.iov_buf, values[i], strlen(values[i]));
		assert_true(nr < all->attrs.nr);
		assert_string_equal(all->attrs.v[nr++].name, name);
	}
	assert_int_equal(all->attrs.nr, nr);
}

static void
run_attrs(void)
{
	char values[NAMES][16] = {{0}};

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(sw_connect(2, DAOS_PC_RO, NULL), 0);
	for (uint32_t i = 0; i < 400; i++) {
		struct pool_attr attrs[2] = {{0}};
		char             names[2][8], fresh[2][16];
		uint32_t         at[2] = {sw_rand(NAMES), sw_rand(NAMES)}, nr = 1 + sw_rand(2);
		bool             set = sw_rand(2) == 0, any = set; /* one of them is there */

		for (uint32_t k = 0; k < nr; k++) {
			snprintf(names[k], sizeof(names[k]), "n%u", at[k]);
			snprintf(fresh[k], sizeof(fresh[k]), "v%u", i + k);
			attrs[k].name = names[k];
			any |= values[at[k]][0] != '\0';
			d_iov_set(&attrs[k].value, fresh[k], strlen(fresh[k]));
		}
		assert_int_equal(attr_ask(2, set ? POOL_ATTR_SET : POOL_ATTR_DEL, attrs, nr)->rc, -DER_NO_PERM);
		assert_int_equal(attr_ask(1, set ? POOL_ATTR_SET : POOL_ATTR_DEL, attrs, nr)->rc, any ? 0 : -DER_NONEXIST);
		for (uint32_t k = 0; k < nr; k++)
			snprintf(values[at[k]], sizeof(values[0]), "%s", set ? fresh[k] : "");
		if (i % 50 == 0)
			sw_step_over();
		check_attrs(values);
	}
}

static void
test_attrs(void **state)
{
	sw_run(2, 0, run_attrs);
}

/** One wrong attribute, and none of the request is set. */
static void
run_wrong_attrs(void)
{
	char  long_name[DAOS_ATTR_NAME_MAX + 2];
	char *big = calloc(1, POOL_ATTR_BYTES_MAX);
	struct {
		char  *name, *value;
		size_t bytes;
		int    rc;
	} rows[] = {
		{"", "x", 1, -DER_INVAL},
		{long_name, "x", 1, -DER_INVAL},
		{"empty", "", 0, -DER_INVAL},
		{"big", big, POOL_ATTR_BYTES_MAX, -DER_REC2BIG}, /* with the other one */
	};

	assert_non_null(big);
	memset(long_name, 'n', sizeof(long_name) - 1);
	long_name[sizeof(long_name) - 1] = '\0';
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	for (uint32_t i = 0; i < ARRAY_NR(rows); i++) {
		struct pool_attr attrs[2] = {{.name = "good"}, {.name = rows[i].name}};

		d_iov_set(&attrs[0].value, "x", 1);
		d_iov_set(&attrs[1].value, rows[i].value, rows[i].bytes);
		assert_int_equal(attr_ask(1, POOL_ATTR_SET, attrs, 2)->rc, rows[i].rc);
		assert_int_equal(sw_rc(sw_ask_again()), rows[i].rc);
		assert_int_equal(attr_ask(1, POOL_ATTR_LIST, NULL, 0)->attrs.nr, 0);
	}
	long_name[DAOS_ATTR_NAME_MAX] = '\0';
	assert_int_equal(
		attr_ask(1, POOL_ATTR_SET, &(struct pool_attr){.name = long_name, .value = {.iov_buf = "x", .iov_len = 1}}, 1)->rc,
		0);
	free(big);
}

static void
test_wrong_attrs(void **state)
{
	sw_run(2, 0, run_wrong_attrs);
}

/* ---- the access control list ---- */

static d_iov_t
acl_of(const char *entry)
{
	struct daos_acl *acl;
	d_iov_t          iov;

	assert_int_equal(daos_acl_from_strs(&entry, 1, &acl), 0);
	d_iov_set(&iov, sw_keep(acl, daos_acl_get_size(acl)), daos_acl_get_size(acl));
	daos_acl_free(acl);
	return iov;
}

static void
run_acl(void)
{
	static const struct {
		uint32_t    change;
		const char *entry; /* or the principal to delete */
		int         rc;
		int         bob_rw, bob_ro; /* what he gets then */
	} rows[] = {
		{POOL_ACL_UPDATE, "A::bob@:r", 0, -DER_NO_PERM, 0},
		{POOL_ACL_UPDATE, "A::bob@:rw", 0, 0, 0},
		{POOL_ACL_DELETE, "carol@", -DER_NONEXIST, 0, 0},
		{POOL_ACL_UPDATE, "A::bob@:", 0, -DER_NO_PERM, -DER_NO_PERM},
		{POOL_ACL_DELETE, "bob@", 0, 0, 0}, /* as one of the group */
		{POOL_ACL_OVERWRITE, "A::OWNER@:rw", 0, -DER_NO_PERM, -DER_NO_PERM},
		{POOL_ACL_OVERWRITE, "A::EVERYONE@:r", 0, -DER_NO_PERM, 0},
		{99, "A::EVERYONE@:r", -DER_INVAL, -DER_NO_PERM, 0},
	};

	for (uint32_t i = 0; i < ARRAY_NR(rows); i++) {
		struct pool_acl_change_in in = {.change = rows[i].change, .principal_type = DAOS_ACL_USER};

		if (rows[i].change == POOL_ACL_DELETE)
			in.principal = (char *)rows[i].entry;
		else
			in.acl = acl_of(rows[i].entry);
		assert_int_equal(sw_rc(SW_POOL(ACL_CHANGE, in)), -DER_NO_PERM); /* a client's */
		sw.from = 0;
		assert_int_equal(sw_rc(SW_POOL(ACL_CHANGE, in)), rows[i].rc);
		assert_int_equal(sw_rc(sw_ask_again()), rows[i].rc);
		sw.from = CRT_NO_RANK;
		assert_int_equal(sw_connect(1000 + i, DAOS_PC_RW, "bob@"), rows[i].bob_rw);
		assert_int_equal(sw_connect(2000 + i, DAOS_PC_RO, "bob@"), rows[i].bob_ro);
	}
}

static void
test_acl(void **state)
{
	sw_run(2, 0, run_acl);
}

/* ---- properties ---- */

static uint64_t
prop_of(uint32_t type)
{
	struct pool_query_in         in = {.hdl = sw_uuid(1), .prop_types = {1, &type}};
	const struct pool_query_out *out = SW_POOL(QUERY, in);
	daos_prop_t                 *prop;
	uint64_t                     value;

	assert_int_equal(out->rc, 0);
	assert_int_equal(prop_list_decode(out->props.iov_buf, out->props.iov_len, &prop), 0);
	value = prop->dpp_entries[0].dpe_val;
	daos_prop_free(prop);
	return value;
}

static int
prop_set(uint32_t type, uint64_t value)
{
	struct daos_prop_entry  entry = {.dpe_type = type, .dpe_val = value};
	daos_prop_t             prop = {.dpp_nr = 1, .dpp_entries = &entry};
	struct pool_prop_set_in in = {.props = sw_props(&prop)};
	int                     rc;

	sw.from = 0;
	rc = sw_rc(SW_POOL(PROP_SET, in));
	sw.from = CRT_NO_RANK;
	return rc;
}

/** Each that is a number: those that can be changed are, for the next leader, too, and the others stay. */
static void
run_props(void)
{
	uint32_t                nr, changed_nr = 0;
	const struct prop_desc *table = prop_table(PROP_POOL, &nr);

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	for (uint32_t i = 0; i < nr; i++) {
		bool     fixed = (table[i].flags & (PROP_SERVICE | PROP_CREATE | PROP_INERT)) != 0;
		uint64_t before, value;

		if (table[i].kind != PROP_KIND_NUM)
			continue;
		before = prop_of(table[i].type);
		value = before == 0 ? 1 : before - 1;
		if (prop_set(table[i].type, value) == 0) {
			assert_false(fixed);
			sw_step_over();
			assert_int_equal(prop_of(table[i].type), value);
			assert_int_equal(prop_set(table[i].type, before), 0);
			changed_nr++;
		}
		assert_int_equal(prop_of(table[i].type), before);
	}
	assert_true(changed_nr > 3);
}

static void
test_props(void **state)
{
	sw_run(2, 0, run_props);
}

/* ---- requests that come again ---- */

/** Without records a copy is carried out again; turned on or off, older requests are not taken any more. */
static void
run_records(void)
{
	struct pool_evict_in in = {.op_who = sw_uuid(5)};

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	in.op_time = hlc_get(dss_hlc(dss_engine()));
	sw.from = 0;
	assert_int_equal(((const struct pool_evict_out *)SW_POOL(EVICT, in))->count, 1);
	assert_int_equal(sw_connect(2, DAOS_PC_RW, NULL), 0);
	assert_int_equal(((const struct pool_evict_out *)SW_POOL(EVICT, in))->count, 1); /* of before: the second is spared */
	sw.from = CRT_NO_RANK;
	assert_int_equal(query(2), 0);
	assert_int_equal(prop_set(DAOS_PROP_PO_SVC_OPS_ENABLED, 0), 0);
	assert_int_equal(prop_set(DAOS_PROP_PO_SVC_OPS_ENABLED, 1), 0);
	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(EVICT, in)), -DER_TX_UNCERTAIN);
	sw.from = CRT_NO_RANK;
	assert_int_equal(query(2), 0);
	assert_int_equal(prop_set(DAOS_PROP_PO_SVC_OPS_ENABLED, 0), 0);
	sw.from = 0;
	assert_int_equal(((const struct pool_evict_out *)SW_POOL(EVICT, in))->count, 1);
	assert_int_equal(((const struct pool_evict_out *)sw_ask_again())->count, 0);
	in.op_time = 0;
	in.op_who = (crt_uuid_t){{0}};
	assert_int_equal(sw_rc(SW_POOL(EVICT, in)), 0);
}

static void
test_records(void **state)
{
	sw_run(2, 0, run_records);
}

/** Destroying asks whether somebody uses the pool. */
static void
run_destroy_prep(void)
{
	struct cont_create_in       create = {.hdl = sw_uuid(1), .cont = sw_uuid(10)};
	struct pool_destroy_prep_in in = {0};

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(sw_rc(SW_POOL(DESTROY_PREP, in)), -DER_NO_PERM);
	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(DESTROY_PREP, in)), -DER_BUSY);
	assert_int_equal(query(1), 0);
	sw.from = CRT_NO_RANK;
	assert_int_equal(sw_rc(SW_CONT(CREATE, create)), 0);
	sw.from = 0;
	in.force = true;
	assert_int_equal(sw_rc(SW_POOL(DESTROY_PREP, in)), -DER_BUSY);
	in.recursive = true;
	assert_int_equal(sw_rc(SW_POOL(DESTROY_PREP, in)), 0);
	assert_int_equal(sw_rc(sw_ask_again()), 0);
	sw.from = CRT_NO_RANK;
	assert_int_equal(query(1), -DER_NO_HDL);
}

static void
test_destroy_prep(void **state)
{
	sw_run(2, 0, run_destroy_prep);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_handles),
		cmocka_unit_test(test_late_copy),
		cmocka_unit_test(test_attrs),
		cmocka_unit_test(test_wrong_attrs),
		cmocka_unit_test(test_acl),
		cmocka_unit_test(test_props),
		cmocka_unit_test(test_records),
		cmocka_unit_test(test_destroy_prep),
	};

	return cmocka_run_group_tests_name("pool/calls", tests, NULL, NULL);
}
