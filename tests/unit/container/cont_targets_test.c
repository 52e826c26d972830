/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the targets of an engine have of containers, as the control plane asks when the pool's service cannot be asked. */
#include "testcluster.h"

#include <stdlib.h>
#include <string.h>
#include <daos.h>
#include "container/cont_internal.h"
#include "drpc/drpc.h"
#include "drpc/mgmt.pb-c.h"
#include "mgmt/mgmt_server.h"
#include "object/server/obj_server.h"
#include "platform/platform.h"

static struct testcluster *tc;
static struct client      *client;
static daos_handle_t       poh;
static char                pool[DAOS_UUID_STR_SIZE];

static int
start(void **state)
{
	uuid_t uuid;

	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 3});
	tc_pool_create(tc, "tank", uuid);
	uuid_unparse_lower(uuid, pool);
	client = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	return 0;
}

static int
stop(void **state)
{
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

static MAY_YIELD int
call_ult(void *arg)
{
	for (const struct dss_drpc_hdlr *h = dss_module_mgmt.sm_drpc_handlers; h->module != 0; h++)
		h->handler(dss_engine(), arg);
	return 0;
}

/** free_unpacked() what it returns. */
static void *
ask(int32_t method, const char *of_pool, const char *cont, const ProtobufCMessageDescriptor *desc)
{
	Mgmt__ContTargetsReq req = MGMT__CONT_TARGETS_REQ__INIT;
	struct dss_drpc_call call = {.method = method, .status = -1};
	uint8_t              body[128];
	void                *resp;

	req.pool = (char *)of_pool;
	req.cont = (char *)cont;
	assert_true(mgmt__cont_targets_req__get_packed_size(&req) <= sizeof(body));
	call.body = body;
	call.body_bytes = mgmt__cont_targets_req__pack(&req, body);
	assert_int_equal(dss_ult_execute(tc_engine(tc, 0), DSS_TAG_SYS, call_ult, &call), 0);
	assert_int_equal(call.status, DRPC__STATUS__SUCCESS);
	resp = protobuf_c_message_unpack(desc, NULL, call.ret_body_bytes, call.ret_body);
	assert_non_null(resp);
	free(call.ret_body);
	return resp;
}

/** Each of these once, however many targets have a part of it, and no others. */
static void
expect(const uuid_t *conts, size_t nr)
{
	Mgmt__ContTargetsResp *resp = ask(DRPC_METHOD_MGMT_CONT_TARGETS_LIST, pool, "", &mgmt__cont_targets_resp__descriptor);

	assert_int_equal(resp->status, 0);
	assert_int_equal(resp->n_conts, nr);
	for (size_t i = 0; i < nr; i++) {
		char text[DAOS_UUID_STR_SIZE];
		bool found = false;

		uuid_unparse_lower(conts[i], text);
		for (size_t k = 0; k < nr; k++)
			found = found || strcmp(resp->conts[k], text) == 0;
		assert_true(found);
	}
	mgmt__cont_targets_resp__free_unpacked(resp, NULL);
}

static int
destroy_there(const char *of_pool, const char *cont)
{
	Mgmt__DaosResp *resp = ask(DRPC_METHOD_MGMT_CONT_TARGETS_DESTROY, of_pool, cont, &mgmt__daos_resp__descriptor);
	int             rc = resp->status;

	mgmt__daos_resp__free_unpacked(resp, NULL);
	return rc;
}

/** A target creates its shard of a container when it is first asked about it. */
static void
use_all_targets(daos_handle_t coh)
{
	daos_obj_id_t oid = {.lo = 77};
	daos_handle_t oh;

	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_SX, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static void
listed_and_destroyed(void **state)
{
	static const char *const labels[] = {"a", "b", "c"};
	uuid_t                   conts[3];
	char                     text[DAOS_UUID_STR_SIZE];
	daos_handle_t            coh;

	expect(conts, 0);
	for (int i = 0; i < 3; i++) {
		assert_int_equal(daos_cont_create_with_label(poh, labels[i], NULL, &conts[i], NULL), 0);
		assert_int_equal(daos_cont_open(poh, labels[i], DAOS_COO_RW, &coh, NULL, NULL), 0);
		use_all_targets(coh);
		assert_int_equal(daos_cont_close(coh, NULL), 0);
	}
	expect(conts, 3);
	uuid_unparse_lower(conts[2], text);
	assert_int_equal(destroy_there(pool, text), 0);
	expect(conts, 2);
	assert_int_equal(destroy_there(pool, text), 0); /* again */
	assert_int_equal(daos_cont_destroy(poh, "c", 0, NULL), 0);
	assert_int_equal(daos_cont_destroy(poh, "a", 0, NULL), 0);
	expect(&conts[1], 1);
}

static void
what_is_refused(void **state)
{
	Mgmt__ContTargetsResp *resp = ask(DRPC_METHOD_MGMT_CONT_TARGETS_LIST, "tank", "", &mgmt__cont_targets_resp__descriptor);
	static const char      other[] = "11111111-2222-3333-4444-555555555555";

	assert_int_equal(resp->status, -DER_INVAL); /* labels are the service's */
	mgmt__cont_targets_resp__free_unpacked(resp, NULL);
	resp = ask(DRPC_METHOD_MGMT_CONT_TARGETS_LIST, other, "", &mgmt__cont_targets_resp__descriptor);
	assert_int_equal(resp->status, -DER_NONEXIST);
	mgmt__cont_targets_resp__free_unpacked(resp, NULL);
	assert_int_equal(destroy_there(pool, "box"), -DER_INVAL);
	assert_int_equal(destroy_there(other, other), -DER_NONEXIST);
}

/* ---- a write that waits in its target ---- */

static _Atomic enum { HOLD_NONE, HOLD_NEXT, HOLD_BEGUN } hold;
static bool drops_copies;

typeof(obj_call_warm) __wrap_obj_call_warm, __real_obj_call_warm;

/** The target has admitted the change, which has no epoch yet. */
MAY_YIELD int
__wrap_obj_call_warm(struct obj_call *call)
{
	if (hold == HOLD_NEXT && call->access == OBJ_CHANGES) {
		if (drops_copies) /* as after a notice, or a change of rights */
			cont_tgt_close(call->hdl->sch_pool->spc_cont_data, &(struct cont_hdl_filter){.kind = CONT_HDLS_ALL_BUT});
		hold = HOLD_BEGUN;
		while (hold == HOLD_BEGUN)
			ult_sleep_ns(NSEC_PER_MSEC);
	}
	return __real_obj_call_warm(call);
}

struct writer {
	daos_handle_t coh, oh;
	char          value;
	d_iov_t       key, iov;
	daos_iod_t    iod;
	d_sg_list_t   sgl;
};

static void
writer_open(struct writer *w, const char *label, unsigned flags, char value)
{
	daos_obj_id_t oid = {.lo = 1};

	*w = (struct writer){.value = value, .key = {"k", 1, 1}, .iov = {&w->value, 1, 1}, .sgl = {.sg_nr = 1, .sg_iovs = &w->iov}};
	w->iod = (daos_iod_t){.iod_name = w->key, .iod_type = DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1};
	assert_int_equal(daos_cont_open(poh, label, DAOS_COO_RW | flags, &w->coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(w->coh, &oid, DAOS_OT_MULTI_HASHED, OC_S1, 0, 0), 0);
	assert_int_equal(daos_obj_open(w->coh, oid, DAOS_OO_RW, &w->oh, NULL), 0);
}

/** Returns the value that stays. With @has_successor, another writer evicts the handle of the held write, and writes 'n'. */
static char
held_write_run(const char *label, bool has_successor)
{
	struct writer old, next;
	daos_event_t  ev;
	bool          has_ended = false;

	assert_int_equal(daos_cont_create_with_label(poh, label, NULL, NULL, NULL), 0);
	writer_open(&old, label, 0, 'o');
	assert_int_equal(daos_event_init(&ev, DAOS_HDL_INVAL, NULL), 0);
	hold = HOLD_NEXT;
	assert_int_equal(daos_obj_update(old.oh, DAOS_TX_NONE, 0, &old.key, 1, &old.iod, &old.sgl, &ev), 0);
	while (hold != HOLD_BEGUN && !has_ended)
		assert_int_equal(daos_event_test(&ev, 1000, &has_ended), 0);
	writer_open(&next, label, has_successor ? DAOS_COO_EVICT : 0, 'n');
	if (has_successor)
		assert_int_equal(daos_obj_update(next.oh, DAOS_TX_NONE, 0, &next.key, 1, &next.iod, &next.sgl, NULL), 0);
	hold = HOLD_NONE;
	assert_int_equal(daos_event_test(&ev, DAOS_EQ_WAIT, &has_ended), 0);
	assert_int_equal(daos_obj_fetch(next.oh, DAOS_TX_NONE, 0, &next.key, 1, &next.iod, &next.sgl, NULL, NULL), 0);
	assert_int_equal(daos_event_fini(&ev), 0);
	assert_int_equal(daos_obj_close(old.oh, NULL) ?: daos_obj_close(next.oh, NULL), 0);
	assert_int_equal(daos_cont_close(old.coh, NULL) ?: daos_cont_close(next.coh, NULL), 0);
	return next.value;
}

static void
a_waiting_write_ends_with_its_handle(void **state)
{
	drops_copies = false;
	assert_int_equal(held_write_run("revoked", true), 'n');
	drops_copies = true;
	assert_int_equal(held_write_run("open", false), 'o');
	assert_int_equal(held_write_run("dropped", true), 'n');
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(listed_and_destroyed),
		cmocka_unit_test(what_is_refused),
		cmocka_unit_test(a_waiting_write_ends_with_its_handle),
	};

	return cmocka_run_group_tests_name("container/targets", tests, start, stop);
}
