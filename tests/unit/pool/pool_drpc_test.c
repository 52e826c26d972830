/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What daos_server asks for administrators: pools made and destroyed as said, handles evicted, properties, lists, states. */
#include "svc_world.h"

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "base/rank_list.h"
#include "drpc/drpc.h"
#include "drpc/mgmt.pb-c.h"

#define POOL "70000000-0000-0000-0000-000000000000" /* the world's */
#define NEW  "6e000000-0000-0000-0000-000000000000"

static uint32_t          zero;
static ProtobufCMessage *last;

/** A request about the pool names it, and where its service is. */
#define TO_POOL(req, name) ((req).name = POOL, (req).svc_ranks = &zero, (req).n_svc_ranks = 1)

MAY_YIELD static int
call(struct dss_drpc_call *c)
{
	const struct ds_mgmt_drpc_method *tables[] = {pool_drpc_methods, cont_drpc_methods};

	for (size_t i = 0; i < ARRAY_NR(tables); i++)
		for (const struct ds_mgmt_drpc_method *m = tables[i]; m->method != 0; m++)
			if (m->method == c->method)
				m->handler(dss_engine(), c);
	return c->status;
}

/** The answer is valid until the next one. */
MAY_YIELD static void *
ask(int32_t method, const void *req, const ProtobufCMessageDescriptor *desc)
{
	size_t               bytes = protobuf_c_message_get_packed_size(req);
	struct dss_drpc_call c = {.method = method, .body = sw_keep(NULL, bytes), .body_bytes = bytes, .status = -1};

	protobuf_c_message_pack(req, (void *)c.body);
	assert_int_equal(call(&c), DRPC__STATUS__SUCCESS);
	protobuf_c_message_free_unpacked(last, NULL);
	last = protobuf_c_message_unpack(desc, NULL, c.ret_body_bytes, c.ret_body);
	assert_non_null(last);
	free(c.ret_body);
	return last;
}

/* ---- creating ---- */

static struct {
	daos_prop_t *prop;  /**< that the service was made with */
	uint32_t     nr;    /**< requests to make it */
	uint32_t     ranks; /**< where shards were made */
	uint32_t     silent;
} made;

/** Engines that do what they are asked, but for one that does not answer; what the service is told is kept. */
static int
make_serve(d_rank_t rank, crt_rpc_t *rpc)
{
	const struct pool_svc_create_in *in = rpc->cr_input;

	if (rank == made.silent)
		return -DER_UNREACH;
	if (rpc->cr_opc == POOL_OPC(POOL_TGT_CREATE))
		made.ranks |= 1u << rank;
	if (rpc->cr_opc != POOL_OPC(POOL_SVC_CREATE))
		return 0;
	made.nr++;
	daos_prop_free(made.prop);
	return prop_list_decode(in->props.iov_buf, in->props.iov_len, &made.prop);
}

static const char *
acl_text(void)
{
	static char text[256];

	assert_true(sec_acl_to_text(daos_prop_entry_get(made.prop, DAOS_PROP_PO_ACL)->dpe_val_ptr, text, sizeof(text)) > 0);
	return text;
}

static void
run_create(void)
{
	uint32_t              ranks[] = {0, 1, 2}, nodes[] = {7, 7, 7};
	char                 *acl[] = {"A::OWNER@:rw", "A::bob@:r"};
	Mgmt__PoolProperty    prop = MGMT__POOL_PROPERTY__INIT, *props[] = {&prop};
	Mgmt__PoolCreateReq   req = MGMT__POOL_CREATE_REQ__INIT;
	Mgmt__PoolCreateResp *resp;

	sw.serve = make_serve;
	made.silent = CRT_NO_RANK;
	req.uuid = NEW;
	req.label = "tank";
	req.user = "alice@";
	req.user_group = "staff@";
	req.ranks = ranks;
	req.n_ranks = 3;
	req.svc_ranks = ranks + 1;
	req.n_svc_ranks = 1;
	req.meta_bytes = 1 << 20;
	resp = ask(DRPC_METHOD_MGMT_POOL_CREATE, &req, &mgmt__pool_create_resp__descriptor);
	assert_int_equal(resp->status, 0);
	assert_int_equal(resp->leader, 1);
	assert_int_equal(resp->n_tgt_ranks, 3);
	assert_int_equal(made.ranks, 7);
	assert_int_equal(made.nr, 1);
	assert_string_equal(prop_list_str(made.prop, DAOS_PROP_PO_LABEL), "tank");
	assert_string_equal(prop_list_str(made.prop, DAOS_PROP_PO_OWNER), "alice@");
	assert_string_equal(prop_list_str(made.prop, DAOS_PROP_PO_OWNER_GROUP), "staff@");
	assert_string_equal(acl_text(), "A::OWNER@:rw, A:G:GROUP@:rw");
	assert_int_equal(prop_list_num(made.prop, DAOS_PROP_PO_REDUN_FAC, 99), 1); /* there is another node */
	assert_int_equal(((d_rank_list_t *)daos_prop_entry_get(made.prop, DAOS_PROP_PO_SVC_LIST)->dpe_val_ptr)->rl_ranks[0], 1);

	req.nodes = nodes;
	req.n_nodes = 3;
	req.acl = acl;
	req.n_acl = 2;
	prop.number = DAOS_PROP_PO_SPACE_RB;
	prop.value_case = MGMT__POOL_PROPERTY__VALUE_STRVAL;
	prop.strval = "7%";
	req.properties = props;
	req.n_properties = 1;
	resp = ask(DRPC_METHOD_MGMT_POOL_CREATE, &req, &mgmt__pool_create_resp__descriptor);
	assert_int_equal(resp->status, 0);
	assert_string_equal(acl_text(), "A::OWNER@:rw, A::bob@:r");
	assert_int_equal(prop_list_num(made.prop, DAOS_PROP_PO_REDUN_FAC, 99), 0); /* all fail together */
	assert_int_equal(prop_list_num(made.prop, DAOS_PROP_PO_SPACE_RB, 99), 7);
	nodes[1] = 8;
	resp = ask(DRPC_METHOD_MGMT_POOL_CREATE, &req, &mgmt__pool_create_resp__descriptor);
	assert_int_equal(resp->status, 0);
	assert_int_equal(prop_list_num(made.prop, DAOS_PROP_PO_REDUN_FAC, 99), 1);
	daos_prop_free(made.prop);
	made.prop = NULL;
}

static void
test_create(void **state)
{
	memset(&made, 0, sizeof(made));
	sw_run(1, 0, run_create);
}

/** Nothing is made, and the message says why. */
static void
run_create_refused(void)
{
	static char *const bad_acl[] = {"A::OWNER@:rwT"}; /* not of pools */
	static const struct {
		const char *uuid, *label, *user;
		size_t      acl_nr, node_nr;
		uint32_t    prop;
		uint64_t    value;
		const char *says;
		int         rc;
	} rows[] = {
		{"none", "tank", "a@", 0, 0, 0, 0, "not a UUID", -DER_INVAL},
		{NEW, "a b", "a@", 0, 0, 0, 0, "label", -DER_INVAL},
		{NEW, "tank", "nobody", 0, 0, 0, 0, "owner", -DER_INVAL},
		{NEW, "tank", "a@", 1, 0, 0, 0, "property", -DER_INVAL},
		{NEW, "tank", "a@", 0, 2, 0, 0, "nodes", -DER_INVAL},
		{NEW, "tank", "a@", 0, 0, DAOS_PROP_PO_SPACE_RB, 101, "property", -DER_INVAL},
		{NEW, "tank", "a@", 0, 0, DAOS_PROP_CO_REDUN_FAC, 0, "property", -DER_INVAL},
		{NEW, "tank", "a@", 0, 0, DAOS_PROP_PO_GLOBAL_VERSION, 4, "property", -DER_NO_PERM},
		{NEW, "tank", "a@", 0, 0, 0, 0, "rank 0", -DER_UNREACH}, /* the only one does not answer */
	};

	sw.serve = make_serve;
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		uint32_t              nodes[2] = {0, 1};
		Mgmt__PoolProperty    prop = MGMT__POOL_PROPERTY__INIT, *props[] = {&prop};
		Mgmt__PoolCreateReq   req = MGMT__POOL_CREATE_REQ__INIT;
		Mgmt__PoolCreateResp *resp;

		req.uuid = (char *)rows[i].uuid;
		req.label = (char *)rows[i].label;
		req.user = (char *)rows[i].user;
		req.acl = (char **)bad_acl;
		req.n_acl = rows[i].acl_nr;
		req.nodes = nodes;
		req.n_nodes = rows[i].node_nr;
		req.ranks = req.svc_ranks = &zero;
		req.n_ranks = req.n_svc_ranks = 1;
		req.meta_bytes = 1 << 20;
		prop.number = rows[i].prop;
		prop.value_case = MGMT__POOL_PROPERTY__VALUE_NUMVAL;
		prop.numval = rows[i].value;
		req.properties = props;
		req.n_properties = rows[i].prop != 0;
		resp = ask(DRPC_METHOD_MGMT_POOL_CREATE, &req, &mgmt__pool_create_resp__descriptor);
		assert_int_equal(resp->status, rows[i].rc);
		if (strstr(resp->message, rows[i].says) == NULL)
			fail_msg("\"%s\" does not say \"%s\"", resp->message, rows[i].says);
		assert_int_equal(made.ranks, 0);
	}
}

static void
test_create_refused(void **state)
{
	memset(&made, 0, sizeof(made)); /* rank 0 is silent */
	sw_run(1, 0, run_create_refused);
}

/** Ranks that do not answer are an error, or with force are told. */
static void
run_destroy(void)
{
	uint32_t               ranks[] = {0, 1, 2};
	Mgmt__PoolDestroyReq   req = MGMT__POOL_DESTROY_REQ__INIT;
	Mgmt__PoolDestroyResp *resp;

	sw.serve = make_serve;
	made.silent = 2;
	req.uuid = NEW;
	req.ranks = ranks;
	req.n_ranks = 3;
	resp = ask(DRPC_METHOD_MGMT_POOL_DESTROY, &req, &mgmt__pool_destroy_resp__descriptor);
	assert_int_equal(resp->status, -DER_UNREACH);
	assert_int_equal(resp->n_missed, 0);
	req.force = true;
	resp = ask(DRPC_METHOD_MGMT_POOL_DESTROY, &req, &mgmt__pool_destroy_resp__descriptor);
	assert_int_equal(resp->status, 0);
	assert_int_equal(resp->n_missed, 1);
	assert_int_equal(resp->missed[0], 2);
	made.silent = CRT_NO_RANK;
	req.force = false;
	resp = ask(DRPC_METHOD_MGMT_POOL_DESTROY, &req, &mgmt__pool_destroy_resp__descriptor);
	assert_int_equal(resp->status, 0);
	req.uuid = "";
	resp = ask(DRPC_METHOD_MGMT_POOL_DESTROY, &req, &mgmt__pool_destroy_resp__descriptor);
	assert_int_equal(resp->status, -DER_INVAL);
}

static void
test_destroy(void **state)
{
	memset(&made, 0, sizeof(made));
	sw_run(1, 0, run_destroy);
}

/* ---- handles ---- */

static int
query(uint32_t nr)
{
	struct pool_query_in in = {.hdl = sw_uuid(nr)};

	return sw_rc(SW_POOL(QUERY, in));
}

static const Mgmt__PoolEvictResp *
evict(uint32_t first, size_t nr, char *more)
{
	char               text[3][DAOS_UUID_STR_SIZE], *hdls[4];
	Mgmt__PoolEvictReq req = MGMT__POOL_EVICT_REQ__INIT;

	TO_POOL(req, uuid);
	for (size_t i = 0; i < nr; i++) {
		uuid_unparse(sw_uuid(first + (uint32_t)i).b, text[i]);
		hdls[i] = text[i];
	}
	if (more != NULL)
		hdls[nr++] = more;
	req.handles = hdls;
	req.n_handles = nr;
	return ask(DRPC_METHOD_MGMT_POOL_EVICT, &req, &mgmt__pool_evict_resp__descriptor);
}

static void
run_evict(void)
{
	for (uint32_t i = 1; i <= 5; i++)
		assert_int_equal(sw_connect(i, DAOS_PC_RW, NULL), 0);
	assert_int_equal(evict(2, 2, NULL)->count, 2); /* these alone */
	for (uint32_t i = 1; i <= 5; i++)
		assert_int_equal(query(i), i == 2 || i == 3 ? -DER_NO_HDL : 0);
	assert_int_equal(evict(1, 0, "no handle")->status, -DER_INVAL);
	assert_int_equal(evict(1, 0, "00000000-0000-0000-0000-000000000000")->status, -DER_INVAL);
	assert_int_equal(query(1), 0);
	assert_int_equal(evict(1, 0, NULL)->count, 3); /* none named: all */
	assert_int_equal(query(1), -DER_NO_HDL);
}

static void
test_evict(void **state)
{
	sw_run(1, 0, run_evict);
}

/* ---- properties and lists ---- */

static int
set_prop(uint32_t number, const char *text)
{
	Mgmt__PoolProperty   prop = MGMT__POOL_PROPERTY__INIT, *props[] = {&prop};
	Mgmt__PoolSetPropReq req = MGMT__POOL_SET_PROP_REQ__INIT;

	TO_POOL(req, uuid);
	req.properties = props;
	req.n_properties = 1;
	prop.number = number;
	prop.value_case = MGMT__POOL_PROPERTY__VALUE_STRVAL;
	prop.strval = (char *)text;
	return ((Mgmt__DaosResp *)ask(DRPC_METHOD_MGMT_POOL_SET_PROP, &req, &mgmt__daos_resp__descriptor))->status;
}

static const Mgmt__PoolProperty *
get_prop(uint32_t number)
{
	Mgmt__PoolGetPropReq   req = MGMT__POOL_GET_PROP_REQ__INIT;
	Mgmt__PoolGetPropResp *resp;

	TO_POOL(req, uuid);
	req.numbers = &number;
	req.n_numbers = 1;
	resp = ask(DRPC_METHOD_MGMT_POOL_GET_PROP, &req, &mgmt__pool_get_prop_resp__descriptor);
	assert_int_equal(resp->status, 0);
	assert_int_equal(resp->n_properties, 1);
	assert_int_equal(resp->properties[0]->number, number);
	return resp->properties[0];
}

static void
run_props(void)
{
	static const struct {
		uint32_t    number;
		const char *text;
		int         rc;
		uint64_t    value;
	} rows[] = {
		{DAOS_PROP_PO_RECLAIM, "disabled", 0, DAOS_RECLAIM_DISABLED},
		{DAOS_PROP_PO_RECLAIM, "now and then", -DER_INVAL, DAOS_RECLAIM_DISABLED},
		{DAOS_PROP_PO_SPACE_RB, "12%", 0, 12},
		{DAOS_PROP_PO_SPACE_RB, "120%", -DER_INVAL, 12},
		{DAOS_PROP_PO_SVC_REDUN_FAC, "1", -DER_NO_PERM, DAOS_PROP_PO_SVC_REDUN_FAC_DEFAULT}, /* it can only be raised */
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		assert_int_equal(set_prop(rows[i].number, rows[i].text), rows[i].rc);
		assert_int_equal(get_prop(rows[i].number)->numval, rows[i].value);
	}
	assert_int_equal(set_prop(DAOS_PROP_PO_LABEL, "barrel"), 0);
	assert_string_equal(get_prop(DAOS_PROP_PO_LABEL)->strval, "barrel");
	assert_int_equal(set_prop(DAOS_PROP_PO_LABEL, "not a label"), -DER_INVAL);
	assert_int_equal(set_prop(DAOS_PROP_CO_LABEL, "box"), -DER_INVAL);
	assert_int_equal(set_prop(99999, "1"), -DER_INVAL);
	assert_string_equal(get_prop(DAOS_PROP_PO_LABEL)->strval, "barrel");
}

static void
test_props(void **state)
{
	sw_run(1, 0, run_props);
}

static const Mgmt__AclResp *
acl(int32_t method, char **entries, size_t nr, char *principal)
{
	Mgmt__AclReq req = MGMT__ACL_REQ__INIT;

	TO_POOL(req, uuid);
	req.entries = entries;
	req.n_entries = nr;
	req.principal = principal;
	return ask(method, &req, &mgmt__acl_resp__descriptor);
}

/** A list longer than what is guessed at first comes back whole, as a list and as a property's text. */
static void
run_long_acl(void)
{
	enum { NR = 50 };
	char                 entries[NR][32], *v[NR];
	const Mgmt__AclResp *resp;
	const char          *text;

	for (int i = 0; i < NR; i++) {
		snprintf(entries[i], sizeof(entries[i]), "A::user%02d@:r", i);
		v[i] = entries[i];
	}
	assert_int_equal(acl(DRPC_METHOD_MGMT_POOL_OVERWRITE_ACL, v, NR, NULL)->n_entries, NR);
	resp = acl(DRPC_METHOD_MGMT_POOL_GET_ACL, NULL, 0, NULL);
	assert_int_equal(resp->n_entries, NR);
	for (int i = 0; i < NR; i++)
		assert_string_equal(resp->entries[i], entries[i]);
	assert_string_equal(resp->owner_user, "alice@");
	assert_string_equal(resp->owner_group, "users@");
	text = get_prop(DAOS_PROP_PO_ACL)->strval;
	assert_int_equal(strlen(text), NR * (strlen(entries[0]) + 2) - 2);
	assert_non_null(strstr(text, "A::user49@:r"));
	assert_int_equal(acl(DRPC_METHOD_MGMT_POOL_DELETE_ACL, NULL, 0, "u:user07@")->n_entries, NR - 1);
	assert_int_equal(acl(DRPC_METHOD_MGMT_POOL_DELETE_ACL, NULL, 0, "u:user07@")->status, -DER_NONEXIST);
	assert_int_equal(acl(DRPC_METHOD_MGMT_POOL_DELETE_ACL, NULL, 0, "x:user08@")->status, -DER_INVAL);
	assert_int_equal(acl(DRPC_METHOD_MGMT_POOL_UPDATE_ACL, v, 8, NULL)->n_entries, NR);
	v[0] = "nonsense";
	assert_int_equal(acl(DRPC_METHOD_MGMT_POOL_UPDATE_ACL, v, 1, NULL)->status, -DER_INVAL);
	assert_int_equal(acl(DRPC_METHOD_MGMT_POOL_GET_ACL, NULL, 0, NULL)->n_entries, NR);
}

static void
test_long_acl(void **state)
{
	sw_run(1, 0, run_long_acl);
}

/* ---- targets ---- */

static const Mgmt__PoolRanksResp *
change(uint32_t what, uint32_t rank, uint32_t tgt)
{
	Mgmt__PoolRanksReq req = MGMT__POOL_RANKS_REQ__INIT;

	TO_POOL(req, uuid);
	req.change = what;
	req.ranks = &rank;
	req.n_ranks = 1;
	req.targets = &tgt;
	req.n_targets = tgt < SW_TGTS;
	return ask(DRPC_METHOD_MGMT_POOL_RANKS, &req, &mgmt__pool_ranks_resp__descriptor);
}

static const Mgmt__PoolQueryResp *
query_pool(bool health_only)
{
	Mgmt__PoolQueryReq req = MGMT__POOL_QUERY_REQ__INIT;

	TO_POOL(req, uuid);
	req.health_only = health_only;
	return ask(DRPC_METHOD_MGMT_POOL_QUERY, &req, &mgmt__pool_query_resp__descriptor);
}

static uint32_t
state_of(uint32_t rank, uint32_t tgt)
{
	Mgmt__PoolQueryTargetReq   req = MGMT__POOL_QUERY_TARGET_REQ__INIT;
	Mgmt__PoolQueryTargetResp *resp;

	TO_POOL(req, uuid);
	req.rank = rank;
	req.targets = &tgt;
	req.n_targets = 1;
	resp = ask(DRPC_METHOD_MGMT_POOL_QUERY_TARGETS, &req, &mgmt__pool_query_target_resp__descriptor);
	assert_int_equal(resp->status, 0);
	assert_int_equal(resp->n_infos, 1);
	return resp->infos[0]->state;
}

/** One target out of service: its rank is told as disabled, and who was not told is named. */
static void
run_targets(void)
{
	const Mgmt__PoolRanksResp *changed;
	const Mgmt__PoolQueryResp *resp = query_pool(false);

	assert_int_equal(resp->active_targets, 3 * SW_TGTS);
	assert_int_equal(resp->n_disabled_ranks, 0);
	assert_int_equal(resp->n_tier_stats, 2);
	assert_int_equal(resp->tier_stats[1]->free, 3 * SW_TGTS * (4ull << 20)); /* as svc_world.c has it */
	assert_int_equal(query_pool(true)->n_tier_stats, 0);
	sw.ranks[2].up = false;
	changed = change(POOL_MAP_EXCLUDE, 1, 1);
	assert_int_equal(changed->status, 0);
	assert_int_equal(changed->version, 2);
	assert_int_equal(changed->n_untold, 1);
	assert_int_equal(changed->untold[0], 2);
	sw.ranks[2].up = true;
	resp = query_pool(false);
	assert_int_equal(resp->version, 2);
	assert_int_equal(resp->total_targets, 3 * SW_TGTS);
	assert_int_equal(resp->active_targets, 3 * SW_TGTS - 1);
	assert_int_equal(resp->disabled_targets, 1);
	assert_int_equal(resp->n_enabled_ranks, 2);
	assert_int_equal(resp->n_disabled_ranks, 1);
	assert_int_equal(resp->disabled_ranks[0], 1);
	assert_int_equal(state_of(1, 0), DAOS_TS_UP_IN);
	assert_int_equal(state_of(1, 1), DAOS_TS_DOWN);
	assert_int_equal(change(POOL_MAP_EXCLUDE, 9, SW_TGTS)->status, -DER_NONEXIST);
	assert_int_equal(change(POOL_MAP_EXTEND, 1, SW_TGTS)->status, -DER_EXIST);
	assert_int_equal(change(POOL_MAP_REINTEGRATE, 1, 1)->status, 0);
	assert_int_equal(state_of(1, 1), DAOS_TS_UP_IN);
}

static void
test_targets(void **state)
{
	sw_run(3, 1, run_targets);
}

/* ---- containers ---- */

static int
set_owner(char *cont, char *user, char *group)
{
	Mgmt__ContSetOwnerReq req = MGMT__CONT_SET_OWNER_REQ__INIT;

	TO_POOL(req, pool_uuid);
	req.cont = cont;
	req.owner_user = user;
	req.owner_group = group;
	return ((Mgmt__DaosResp *)ask(DRPC_METHOD_MGMT_CONT_SET_OWNER, &req, &mgmt__daos_resp__descriptor))->status;
}

static int
open_cont(uint32_t pool_hdl, uint32_t hdl)
{
	struct cont_open_in in = {.hdl = sw_uuid(pool_hdl), .label = "box", .cont_hdl = sw_uuid(hdl), .flags = DAOS_COO_RW};

	return sw_rc(SW_CONT(OPEN, in));
}

/** A container that gets another owner is his, and not the first one's any more. */
static void
run_containers(void)
{
	struct daos_prop_entry    label = {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = "box"};
	daos_prop_t               prop = {.dpp_nr = 1, .dpp_entries = &label};
	struct cont_create_in     create = {.hdl = sw_uuid(1), .cont = sw_uuid(10), .props = sw_props(&prop)};
	Mgmt__PoolReq             req = MGMT__POOL_REQ__INIT;
	Mgmt__ListContainersResp *resp;
	char                      uuid[DAOS_UUID_STR_SIZE], *all = "A::EVERYONE@:rw";

	assert_int_equal(acl(DRPC_METHOD_MGMT_POOL_OVERWRITE_ACL, &all, 1, NULL)->status, 0);
	assert_int_equal(sw_connect(1, DAOS_PC_RW, "alice@"), 0);
	assert_int_equal(sw_connect(2, DAOS_PC_RW, "bob@"), 0);
	assert_int_equal(sw_rc(SW_CONT(CREATE, create)), 0);
	TO_POOL(req, uuid);
	resp = ask(DRPC_METHOD_MGMT_LIST_CONTAINERS, &req, &mgmt__list_containers_resp__descriptor);
	assert_int_equal(resp->status, 0);
	assert_int_equal(resp->n_containers, 1);
	assert_string_equal(resp->containers[0]->label, "box");
	uuid_unparse_lower(sw_uuid(10).b, uuid);
	assert_string_equal(resp->containers[0]->uuid, uuid);
	assert_int_equal(set_owner("box", "bob@", "others@"), 0);
	assert_int_equal(open_cont(1, 101), -DER_NO_PERM);
	assert_int_equal(open_cont(2, 102), 0);
	assert_int_equal(set_owner(uuid, "alice@", ""), 0); /* the group stays */
	assert_int_equal(open_cont(1, 103), 0);
	assert_int_equal(open_cont(2, 104), -DER_NO_PERM);
	assert_int_equal(set_owner("box", "", ""), -DER_INVAL);
	assert_int_equal(set_owner("box", "nobody", ""), -DER_INVAL);
	assert_int_equal(set_owner("crate", "bob@", ""), -DER_NONEXIST);
}

static void
test_containers(void **state)
{
	sw_run(1, 0, run_containers);
}

/* ---- bytes that are no messages ---- */

static void
run_malformed(void)
{
	const struct ds_mgmt_drpc_method *tables[] = {pool_drpc_methods, cont_drpc_methods};

	for (size_t i = 0; i < ARRAY_NR(tables); i++)
		for (const struct ds_mgmt_drpc_method *m = tables[i]; m->method != 0; m++) {
			struct dss_drpc_call c = {.method = m->method, .body = "\xff\xff\xff", .body_bytes = 3, .status = -1};

			assert_int_equal(call(&c), DRPC__STATUS__FAILED_UNMARSHAL_PAYLOAD);
			assert_null(c.ret_body);
		}
}

static void
test_malformed(void **state)
{
	sw_run(1, 0, run_malformed);
}

static int
forget_last(void **state)
{
	protobuf_c_message_free_unpacked(last, NULL);
	return 0;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_create),
		cmocka_unit_test(test_create_refused),
		cmocka_unit_test(test_destroy),
		cmocka_unit_test(test_evict),
		cmocka_unit_test(test_props),
		cmocka_unit_test(test_long_acl),
		cmocka_unit_test(test_targets),
		cmocka_unit_test(test_containers),
		cmocka_unit_test(test_malformed),
	};

	if (d_log_setmasks("FATAL") != 0)
		return 1;
	return cmocka_run_group_tests_name("pool/drpc", tests, NULL, forget_last);
}
