/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Who may do what with a pool, for each set of permissions; and which databases a service takes over. */
#include "svc_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "rdb/rdb.h"

/* ---- requests of bob, whose handle is 2 ---- */

#define LETTERS "rwcdt" /* of a permission the number of its bit in a set */
enum { R = 1, W = 2, C = 4, D = 8, T = 16, ALL = 32 };

static int
ask(void)
{
	struct pool_query_in in = {.hdl = sw_uuid(2)};

	return sw_rc(SW_POOL(QUERY, in));
}

static int
ask_props(void)
{
	struct pool_query_in in = {.hdl = sw_uuid(2), .prop_all = true};

	return sw_rc(SW_POOL(QUERY, in));
}

static int
attr(uint32_t idx)
{
	struct pool_attr       a = {.name = "colour", .value = {.iov_buf = "red", .iov_len = 3}};
	struct pool_attr_op_in in = {.hdl = sw_uuid(2), .attrs = {.nr = idx != POOL_ATTR_LIST, .v = &a}};

	return sw_rc(sw_ask(POOL_OPC(idx), &in, sizeof(in)));
}

static int
attr_set(void)
{
	return attr(POOL_ATTR_SET);
}

static int
attr_get(void)
{
	return attr(POOL_ATTR_GET);
}

static int
attr_list(void)
{
	return attr(POOL_ATTR_LIST);
}

static int
list(void)
{
	struct cont_list_in in = {.hdl = sw_uuid(2)};

	return sw_rc(SW_CONT(LIST, in));
}

static int
create(void)
{
	static uint32_t       nr = 100;
	struct cont_create_in in = {.hdl = sw_uuid(2), .cont = sw_uuid(nr++)};

	return sw_rc(SW_CONT(CREATE, in));
}

static int
resign(void)
{
	struct pool_svc_resign_in in = {.hdl = sw_uuid(2)};

	return sw_rc(SW_POOL(SVC_RESIGN, in));
}

static const struct {
	const char *name;
	int (*ask)(void);
	uint32_t any_of; /**< permissions, of which one is enough; 0: whoever is connected */
	bool     writes; /**< not through a handle to read */
} requests[] = {
	{"ask", ask, 0, false},
	{"ask for properties", ask_props, R | T, false},
	{"set an attribute", attr_set, W, true},
	{"get an attribute", attr_get, R | T, false},
	{"list attributes", attr_list, R | T, false},
	{"list containers", list, 0, false},
	{"create a container", create, W | C, true},
	{"have another lead", resign, 0, true},
};

static const char *
entry_of(uint32_t perms)
{
	static char text[32];
	size_t      len = (size_t)snprintf(text, sizeof(text), "A::bob@:");

	for (uint32_t i = 0; LETTERS[i] != '\0'; i++)
		if (perms & 1u << i)
			text[len++] = LETTERS[i];
	text[len] = '\0';
	return text;
}

static void
permit(uint32_t perms)
{
	const char               *text = entry_of(perms);
	struct pool_acl_change_in in = {.change = POOL_ACL_UPDATE};
	struct daos_acl          *acl;

	assert_int_equal(daos_acl_from_strs(&text, 1, &acl), 0);
	d_iov_set(&in.acl, sw_keep(acl, (size_t)daos_acl_get_size(acl)), (size_t)daos_acl_get_size(acl));
	daos_acl_free(acl);
	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(ACL_CHANGE, in)), 0);
	sw.from = CRT_NO_RANK;
}

/** @is_changed: he gets @perms while he is connected. */
static void
check(uint32_t perms, bool to_write, bool is_changed)
{
	struct pool_disconnect_in in = {.hdl = sw_uuid(2)};
	bool                      may = (perms & (R | T)) != 0 && (!to_write || (perms & (W | C | D)) != 0);

	permit(perms);
	assert_int_equal(sw_connect(2, to_write ? DAOS_PC_RW : DAOS_PC_RO, "bob@"), may ? 0 : -DER_NO_PERM);
	if (is_changed) {
		assert_int_equal(sw_rc(SW_POOL(DISCONNECT, in)), 0);
		permit(R | C);
		assert_int_equal(sw_connect(2, to_write ? DAOS_PC_RW : DAOS_PC_RO, "bob@"), 0);
		permit(perms);
		to_write &= may;
		may = (perms & (R | T)) != 0;
	}
	if (!may) {
		assert_int_equal(ask(), -DER_NO_HDL);
		return;
	}
	for (size_t i = 0; i < ARRAY_NR(requests); i++) {
		int rc = requests[i].ask();

		may = (requests[i].any_of == 0 || (requests[i].any_of & perms) != 0) && (to_write || !requests[i].writes);
		if (rc != (may ? 0 : -DER_NO_PERM))
			fail_msg("%s with %s, to %s: %d", requests[i].name, entry_of(perms), to_write ? "write" : "read", rc);
	}
	assert_int_equal(sw_rc(SW_POOL(DISCONNECT, in)), 0);
}

static void
run_rights(void)
{
	struct pool_attr       colour = {.name = "colour", .value = {.iov_buf = "red", .iov_len = 3}};
	struct pool_attr_op_in set = {.hdl = sw_uuid(1), .attrs = {.nr = 1, .v = &colour}};

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(sw_rc(SW_POOL(ATTR_SET, set)), 0);
	for (uint32_t perms = 0; perms < ALL; perms++) {
		check(perms, false, false);
		check(perms, true, false);
		check(perms, false, true);
		check(perms, true, true);
	}
}

static void
test_rights(void **state)
{
	sw_run(1, 0, run_rights);
}

/* ---- taking over ---- */

/** Another replica of the service, on the same database. */
static int
take_over(void)
{
	struct rsvc *rsvc = pool_rsvc_ops.alloc(dss_engine(), sw.svc->ps_rsvc.rs_uuid);
	int          rc;

	assert_non_null(rsvc);
	rsvc->rs_engine = dss_engine();
	rsvc->rs_rdb = sw.svc->ps_rsvc.rs_rdb;
	rsvc->rs_term = sw.svc->ps_rsvc.rs_term;
	uuid_copy(rsvc->rs_uuid, sw.svc->ps_rsvc.rs_uuid);
	rc = pool_rsvc_ops.step_up(rsvc);
	assert_int_not_equal(rc, 0); /* or it would have to lead from now on */
	pool_rsvc_ops.free(rsvc);
	return rc;
}

/** @bytes 0: it is not there */
static void
put(const char *name, const void *data, size_t bytes)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	struct rdb_tx  *tx;
	d_iov_t         key, value;

	assert_int_equal(rdb_tx_begin(sw.svc->ps_rsvc.rs_rdb, sw.svc->ps_rsvc.rs_term, &tx), 0);
	d_iov_set(&key, (void *)name, strlen(name));
	d_iov_set(&value, (void *)data, bytes);
	assert_int_equal(bytes == 0 ? rdb_tx_delete(tx, &path, &key) : rdb_tx_update(tx, &path, &key, &value), 0);
	assert_int_equal(rdb_tx_commit(tx), 0);
	rdb_tx_end(tx);
}

/** What is of another version, damaged or not there is not led: nothing of it would be right. */
static void
run_take_over(void)
{
	struct pool_layout_df good = {.magic = POOL_LAYOUT_MAGIC, .version = POOL_LAYOUT_VERSION};
	struct pool_layout_df newer = {.magic = POOL_LAYOUT_MAGIC, .version = POOL_LAYOUT_VERSION + 1},
			      other = {.magic = 7, .version = 1};

	put(POOL_KEY_LAYOUT, &newer, sizeof(newer));
	assert_int_equal(take_over(), -DER_DF_INCOMPT);
	put(POOL_KEY_LAYOUT, &other, sizeof(other));
	assert_int_equal(take_over(), -DER_DF_INVAL);
	put(POOL_KEY_LAYOUT, &good, sizeof(good) - 1);
	assert_int_equal(take_over(), -DER_DF_INVAL);
	put(POOL_KEY_LAYOUT, NULL, 0);
	assert_int_equal(take_over(), -DER_UNINIT); /* it was never finished */
	put(POOL_KEY_LAYOUT, &good, sizeof(good));
	put(POOL_KEY_MAP, "no map", 6);
	assert_true(take_over() < 0);
	put(POOL_KEY_MAP, NULL, 0);
	assert_int_equal(take_over(), -DER_DF_INVAL);
}

static void
test_take_over(void **state)
{
	sw_run(1, 0, run_take_over);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rights),
		cmocka_unit_test(test_take_over),
	};

	if (d_log_setmasks("FATAL") != 0)
		return 1;
	return cmocka_run_group_tests_name("pool/rights", tests, NULL, NULL);
}
