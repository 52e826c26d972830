/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The network: a ULT carries each request, and the test says what becomes of it. */
#include "dtx_world.h"

#include <stdlib.h>
#include <string.h>

#define WAY_NS (10 * NSEC_PER_USEC)

struct mem {
	struct mem   *next;
	unsigned char bytes[];
};
struct req {
	crt_rpc_t           rpc; /**< first */
	uint32_t            ref_nr;
	struct mem         *mems;
	struct dw_tgt      *tgt;     /**< on whose side it is */
	struct req         *asked;   /**< of one that arrived: the sender's, with a reference */
	bool                answers; /**< the answer will arrive */
	uint64_t            timeout_ns;
	crt_cb_t            cb;
	void               *arg;
	struct ult_eventual ended;
	union {
		struct dtx_call_in call;
		struct dw_store_in store;
	} in;
	union {
		struct dtx_call_out call;
		struct dw_store_out store;
	} out;
};

static struct req *
req_of(crt_rpc_t *rpc)
{
	return CONTAINER_OF(rpc, struct req, rpc);
}

static struct req *
req_new(struct dw_tgt *tgt, crt_opcode_t opc)
{
	struct req *req = calloc(1, sizeof(*req));

	assert_non_null(req);
	req->ref_nr = 1;
	req->tgt = tgt;
	req->rpc = (crt_rpc_t){.cr_ctx = (crt_context_t)tgt, .cr_opc = opc, .cr_input = &req->in, .cr_output = &req->out};
	ult_eventual_init(&req->ended);
	return req;
}

int
crt_req_create(crt_context_t ctx, const crt_endpoint_t *ep, crt_opcode_t opc, crt_rpc_t **ret_rpc)
{
	struct req *req = req_new((struct dw_tgt *)ctx, opc);

	assert_int_equal(ep->ep_tag, DSS_TAG_TGT0);
	assert_true(ep->ep_rank < dw.tgt_nr);
	req->rpc.cr_ep = *ep;
	*ret_rpc = &req->rpc;
	return 0;
}

void
crt_req_addref(crt_rpc_t *rpc)
{
	req_of(rpc)->ref_nr++;
}

void
crt_req_decref(crt_rpc_t *rpc)
{
	struct req *req = req_of(rpc);

	assert_true(req->ref_nr > 0);
	if (--req->ref_nr > 0)
		return;
	while (req->mems != NULL) {
		struct mem *mem = req->mems;

		req->mems = mem->next;
		free(mem);
	}
	free(req);
}

void *
crt_req_alloc(crt_rpc_t *rpc, size_t bytes)
{
	struct mem *mem = calloc(1, sizeof(*mem) + bytes);

	assert_non_null(mem);
	mem->next = req_of(rpc)->mems;
	req_of(rpc)->mems = mem;
	return mem->bytes;
}

int
crt_req_set_timeout(crt_rpc_t *rpc, uint32_t timeout_s)
{
	req_of(rpc)->timeout_ns = timeout_s * NSEC_PER_SEC;
	return timeout_s == 0 ? -DER_INVAL : 0;
}

/** Messages do not align what they carry. */
static void
copy_refs(struct req *to, d_iov_t *iov)
{
	unsigned char *bytes = crt_req_alloc(&to->rpc, iov->iov_len + 1);

	if (iov->iov_len > 0)
		memcpy(bytes + 1, iov->iov_buf, iov->iov_len);
	d_iov_set(iov, bytes + 1, iov->iov_len);
}

/** A message brings its sender's clock. */
static void
tell_clock(struct dw_tgt *from, struct dw_tgt *to)
{
	if (from->up && to->up)
		assert_int_equal(hlc_follow(dss_hlc(to->eng), hlc_get(dss_hlc(from->eng))), 0);
}

MAY_YIELD static void
serve(void *arg)
{
	struct req *req = arg;

	ult_sleep_ns(WAY_NS + dw_rand(WAY_NS));
	dw_be(req->tgt->rank);
	if (req->tgt->up && req->asked->tgt->up) {
		tell_clock(req->asked->tgt, req->tgt);
		if (req->rpc.cr_opc == DW_STORE)
			dw_store_handler(&req->rpc);
		else
			dtx_call_handler(&req->rpc);
	}
	crt_req_decref(&req->asked->rpc);
	crt_req_decref(&req->rpc);
}

static void
arrive(struct req *asked, bool answers)
{
	struct req *req = req_new(&dw.tgts[asked->rpc.cr_ep.ep_rank], asked->rpc.cr_opc);

	asked->ref_nr++;
	req->asked = asked;
	req->answers = answers;
	req->in = asked->in;
	req->rpc.cr_ep.ep_rank = asked->tgt->rank;
	if (asked->rpc.cr_opc != DW_STORE)
		copy_refs(req, &req->in.call.refs);
	assert_int_equal(ult_create(NULL, ULT_POOL_NET, serve, req, 0, NULL), 0);
}

int
crt_reply_send(crt_rpc_t *rpc)
{
	struct req *req = req_of(rpc), *asked = req->asked;

	if (!req->answers || !req->tgt->up || !asked->tgt->up || ult_eventual_is_set(&asked->ended))
		return 0;
	tell_clock(req->tgt, asked->tgt);
	asked->out = req->out;
	if (rpc->cr_opc != DW_STORE)
		copy_refs(asked, &asked->out.call.refs);
	ult_eventual_set(&asked->ended, 0);
	return 0;
}

static uint32_t
op_of(const struct req *req)
{
	return req->rpc.cr_opc == DW_STORE ? DW_STORE : req->in.call.op;
}

static struct {
	uint32_t     op, nr;
	enum dw_fate fate;
} trouble;

static enum dw_fate
trouble_fate(const struct dw_msg *msg)
{
	if (msg->op != trouble.op || trouble.nr == 0)
		return DW_ARRIVES;
	trouble.nr--;
	return trouble.fate;
}

void
dw_trouble(uint32_t op, uint32_t nr, enum dw_fate fate)
{
	trouble.op = op;
	trouble.nr = nr;
	trouble.fate = fate;
	dw.fate = trouble_fate;
}

MAY_YIELD static void
carry(void *arg)
{
	struct req        *req = arg;
	struct dw_msg      msg = {.from = req->tgt->rank, .to = req->rpc.cr_ep.ep_rank, .op = op_of(req)};
	enum dw_fate       fate = dw.fate == NULL ? DW_ARRIVES : dw.fate(&msg);
	struct crt_cb_info info = {.cci_rpc = &req->rpc, .cci_arg = req->arg};
	int                value;

	if (fate != DW_LOST)
		arrive(req, fate == DW_ARRIVES || fate == DW_TWICE);
	if (fate == DW_TWICE)
		arrive(req, true);
	if (!dw.tgts[msg.to].up || !req->tgt->up || fate == DW_BROKEN)
		info.cci_rc = -DER_UNREACH;
	else
		info.cci_rc = ult_eventual_timedwait(&req->ended, req->timeout_ns, &value) == 0 ? value : -DER_TIMEDOUT;
	if (!ult_eventual_is_set(&req->ended))
		ult_eventual_set(&req->ended, info.cci_rc); /* answers that come later are not wanted */
	req->cb(&info);
	crt_req_decref(&req->rpc);
}

int
crt_req_send(crt_rpc_t *rpc, crt_cb_t cb, void *arg)
{
	struct req *req = req_of(rpc);

	req->cb = cb;
	req->arg = arg;
	dw.op_nr[op_of(req)]++;
	assert_int_equal(ult_create(NULL, ULT_POOL_NET, carry, req, 0, NULL), 0);
	return 0;
}

void
crt_req_abort(crt_rpc_t *rpc)
{
	if (!ult_eventual_is_set(&req_of(rpc)->ended))
		ult_eventual_set(&req_of(rpc)->ended, -DER_CANCELED);
}

static void
sent(const struct crt_cb_info *info)
{
	ult_eventual_set(info->cci_arg, info->cci_rc);
}

MAY_YIELD int
dss_rpc_send(crt_rpc_t *rpc)
{
	struct ult_eventual ended;

	ult_eventual_init(&ended);
	crt_req_addref(rpc);
	(void)crt_req_send(rpc, sent, &ended);
	return ult_eventual_wait(&ended);
}

/* ---- the format of requests is named by the module's table, and not used ---- */

#define UNUSED_PROC(T)                                                                                                 \
	int crt_proc_##T(struct crt_proc *p, crt_field_##T *v)                                                         \
	{                                                                                                              \
		(void)p;                                                                                               \
		(void)v;                                                                                               \
		return -DER_NOSYS;                                                                                     \
	}
UNUSED_PROC(uuid)
UNUSED_PROC(uint32_t)
UNUSED_PROC(uint64_t)
UNUSED_PROC(int32_t)
UNUSED_PROC(iov)

void
crt_proc_name(struct crt_proc *p, const char *name)
{
	(void)p;
	(void)name;
}
