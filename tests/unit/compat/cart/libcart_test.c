/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <cart/api.h>: this process is a client of three servers, which are processes of their own. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cmocka.h>
#include <cart/api.h>
#include <gurt/common.h>

#define SERVER_NR 3
#define BASE      0x0A000000
enum { HELLO, NOTE, SILENT, COUNT, BEGIN_COUNT, BEGIN_IV, FETCH_IV, WHO, RPC_NR };
#define OPC(i) CRT_PROTO_OPC(BASE, 2, i)

#define HELLO_IN                                                                                                         \
	((d_string_t)(name)CRT_VAR)((uint32_t)(nrs)CRT_ARRAY)((d_rank_list_t)(ranks)CRT_PTR)((crt_bulk_t)(from)CRT_VAR)( \
	    (crt_bulk_t)(to)CRT_VAR)((uuid_t)(id)CRT_VAR)((bool)(loud)CRT_VAR)((d_iov_t)(data)CRT_VAR)
#define HELLO_OUT ((int32_t)(rc)CRT_VAR)((d_string_t)(text)CRT_VAR)((uint64_t)(sum)CRT_VAR)((d_iov_t)(data)CRT_VAR)
#define ONE_IN    ((uint32_t)(value)CRT_VAR)
#define ONE_OUT   ((int32_t)(rc)CRT_VAR)((uint64_t)(value)CRT_VAR)
CRT_RPC_DECLARE(hello, HELLO_IN, HELLO_OUT)
CRT_RPC_DEFINE(hello, HELLO_IN, HELLO_OUT)
CRT_RPC_DECLARE(one, ONE_IN, ONE_OUT)
CRT_RPC_DEFINE(one, ONE_IN, ONE_OUT)

#define MUST(call) \
	do { \
		int rc_ = (call); \
		if (rc_ != 0) { \
			fprintf(stderr, "%d: %s: %d\n", self, #call, rc_); \
			_exit(1); \
		} \
	} while (0)

static struct {
	char         uris[SERVER_NR][CRT_ADDR_STR_MAX_LEN];
	_Atomic int  ready, notes, post_replies, pre_forwards;
	_Atomic bool stop;
} * shared;
static int                self = -1;
static crt_context_t      ctx;
static crt_iv_namespace_t ivns;
static char               iv_value[64];
static bool               iv_valid;

/* ---- servers ---- */

static int
bulk_got(const struct crt_bulk_cb_info *info)
{
	struct crt_bulk_desc desc = *info->bci_bulk_desc;
	struct hello_in     *in = crt_req_get(desc.bd_rpc);
	struct hello_out    *out = crt_reply_get(desc.bd_rpc);

	if (info->bci_rc == 0 && desc.bd_bulk_op == CRT_BULK_GET) { /* and back, to the other one */
		desc.bd_bulk_op = CRT_BULK_PUT;
		desc.bd_remote_hdl = in->to;
		MUST(crt_bulk_transfer(&desc, bulk_got, NULL, NULL));
		return 0;
	}
	out->rc = info->bci_rc;
	MUST(crt_reply_send(desc.bd_rpc));
	free(info->bci_arg);
	crt_req_decref(desc.bd_rpc);
	return 0;
}

static void
bulk_copy(crt_rpc_t *rpc)
{
	struct hello_in     *in = crt_req_get(rpc);
	struct crt_bulk_desc desc = {.bd_rpc = rpc, .bd_bulk_op = CRT_BULK_GET, .bd_remote_hdl = in->from};
	static char          memory[100000];
	d_iov_t              iov = {.iov_buf = memory, .iov_buf_len = sizeof(memory), .iov_len = sizeof(memory)};
	d_sg_list_t          sgl = {.sg_nr = 1, .sg_iovs = &iov};

	MUST(crt_bulk_get_len(in->from, &desc.bd_len));
	MUST(crt_bulk_create(rpc->cr_ctx, &sgl, CRT_BULK_RW, &desc.bd_local_hdl));
	crt_req_addref(rpc);
	MUST(crt_bulk_transfer(&desc, bulk_got, NULL, NULL));
	crt_bulk_free(desc.bd_local_hdl);
}

static void
hello_hdlr(crt_rpc_t *rpc)
{
	struct hello_in  *in = crt_req_get(rpc);
	struct hello_out *out = crt_reply_get(rpc);
	char              text[100];

	for (uint64_t i = 0; i < in->nrs.ca_count; i++)
		out->sum += in->nrs.ca_arrays[i];
	for (uint32_t i = 0; in->ranks != NULL && i < in->ranks->rl_nr; i++)
		out->sum += in->ranks->rl_ranks[i];
	snprintf(text, sizeof(text), "%s%s %d", in->loud ? "HELLO " : "hello ", in->name, in->id[3]);
	out->text = text;
	out->data = in->data;
	if (in->from != NULL) {
		out->text = NULL;
		bulk_copy(rpc);
		return;
	}
	MUST(crt_reply_send(rpc));
}

static void
note_hdlr(crt_rpc_t *rpc)
{
	if (crt_reply_send(rpc) == -DER_PROTO)
		shared->notes += (int)((struct one_in *)crt_req_get(rpc))->value;
}

static void
silent_hdlr(crt_rpc_t *rpc)
{
}

static void
who_hdlr(crt_rpc_t *rpc)
{
	struct one_out *out = crt_reply_get(rpc);
	d_rank_t        rank, dst;
	uint32_t        timeout, tag;

	MUST(crt_req_src_rank_get(rpc, &rank));
	MUST(crt_req_dst_rank_get(rpc, &dst));
	MUST(crt_req_dst_tag_get(rpc, &tag));
	MUST(crt_req_src_timeout_get(rpc, &timeout));
	out->rc = strcmp(crt_req_origin_addr_get(rpc), "client") == 0 && rank == CRT_NO_RANK && crt_req_get_proto_ver(rpc) == 2 &&
		  tag == 0;
	out->value = dst * 1000 + timeout;
	MUST(crt_reply_send_input_free(rpc));
}

/** Each rank's part: what came along, and its rank. */
static void
count_hdlr(crt_rpc_t *rpc)
{
	struct one_out *out = crt_reply_get(rpc);
	d_iov_t         iov = {0};
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &iov};

	if (rpc->cr_co_bulk_hdl != NULL)
		MUST(crt_bulk_access(rpc->cr_co_bulk_hdl, &sgl));
	out->value = ((struct one_in *)crt_req_get(rpc))->value + (uint32_t)self + iov.iov_len;
	MUST(crt_reply_send(rpc));
}

static int
count_merge(crt_rpc_t *source, crt_rpc_t *result, void *arg)
{
	((struct one_out *)crt_reply_get(result))->value += ((struct one_out *)crt_reply_get(source))->value;
	return arg != NULL && arg != &self ? -DER_INVAL : 0;
}

static int
count_forward(crt_rpc_t *rpc, void *arg)
{
	shared->pre_forwards++;
	return 0;
}

static int
count_answered(crt_rpc_t *rpc, void *arg)
{
	shared->post_replies++;
	return 0;
}

static void
count_done(const struct crt_cb_info *info)
{
	crt_rpc_t      *asker = info->cci_arg;
	struct one_out *out = crt_reply_get(asker);

	out->rc = info->cci_rc;
	out->value = ((struct one_out *)crt_reply_get(info->cci_rpc))->value;
	MUST(crt_reply_send(asker));
	crt_req_decref(asker);
}

/** @value: 1: all ranks; 2: those of a secondary group; 3: only rank 2; 4: all but rank 2 */
static void
begin_count_hdlr(crt_rpc_t *rpc)
{
	uint32_t      kind = ((struct one_in *)crt_req_get(rpc))->value;
	d_rank_t      two = 2;
	d_rank_list_t filter = {.rl_ranks = &two, .rl_nr = 1};
	d_iov_t       iov = {.iov_buf = shared, .iov_len = 1000, .iov_buf_len = 1000};
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	crt_bulk_t    bulk;
	crt_rpc_t    *req;

	MUST(crt_bulk_create(rpc->cr_ctx, &sgl, CRT_BULK_RO, &bulk));
	MUST(crt_corpc_req_create(rpc->cr_ctx, kind == 2 ? crt_group_lookup("some") : NULL, kind >= 3 ? &filter : NULL, OPC(COUNT),
				  kind == 1 ? bulk : NULL, &self, kind == 3 ? CRT_RPC_FLAG_FILTER_INVERT : 0,
				  crt_tree_topo(CRT_TREE_KNOMIAL, 2), &req));
	crt_bulk_free(bulk);
	((struct one_in *)crt_req_get(req))->value = 10;
	crt_req_addref(rpc);
	MUST(crt_req_send(req, count_done, rpc));
}

/* ---- incast variables: rank 0 is the root of all keys; others keep copies ---- */

static int
iv_get(crt_iv_namespace_t ns, crt_iv_key_t *key, crt_iv_ver_t ver, crt_iv_perm_t perm, d_sg_list_t *value, void **arg)
{
	value->sg_iovs = calloc(1, sizeof(d_iov_t));
	value->sg_nr = 1;
	value->sg_iovs[0].iov_buf = calloc(1, sizeof(iv_value));
	value->sg_iovs[0].iov_buf_len = sizeof(iv_value);
	*arg = value->sg_iovs;
	return 0;
}

static void
iv_put(crt_iv_namespace_t ns, d_sg_list_t *value, void *arg)
{
	if (arg != value->sg_iovs)
		_exit(3);
	free(value->sg_iovs[0].iov_buf);
	free(value->sg_iovs);
}

static int
iv_fetch(crt_iv_namespace_t ns, crt_iv_key_t *key, crt_iv_ver_t *ver, uint32_t flags, d_sg_list_t *value, void *arg)
{
	if (!iv_valid)
		return flags & CRT_IV_FLAG_ROOT ? -DER_NONEXIST : -DER_IVCB_FORWARD;
	memcpy(value->sg_iovs[0].iov_buf, iv_value, sizeof(iv_value));
	value->sg_iovs[0].iov_len = sizeof(iv_value);
	*ver = 7;
	return 0;
}

static int
iv_update(crt_iv_namespace_t ns, crt_iv_key_t *key, crt_iv_ver_t ver, uint32_t flags, d_sg_list_t *value, void *arg)
{
	if ((flags & CRT_IV_FLAG_ROOT) == 0)
		return -DER_IVCB_FORWARD;
	memcpy(iv_value, value->sg_iovs[0].iov_buf, value->sg_iovs[0].iov_len);
	iv_valid = true;
	return 0;
}

static int
iv_refresh(crt_iv_namespace_t ns, crt_iv_key_t *key, crt_iv_ver_t ver, d_sg_list_t *value, bool invalidate, int rc, void *arg)
{
	iv_valid = !invalidate;
	if (!invalidate)
		memcpy(iv_value, value->sg_iovs[0].iov_buf, value->sg_iovs[0].iov_len);
	return 0;
}

static int
iv_hash(crt_iv_namespace_t ns, crt_iv_key_t *key, d_rank_t *root)
{
	*root = 0;
	return 0;
}

static int
iv_done(crt_iv_namespace_t ns, uint32_t class_id, crt_iv_key_t *key, crt_iv_ver_t *ver, d_sg_list_t *value, int rc, void *arg)
{
	crt_rpc_t      *rpc = arg;
	struct one_out *out = crt_reply_get(rpc);

	out->rc = rc;
	if (rc == 0)
		out->value = strtoul(value->sg_iovs[0].iov_buf, NULL, 10) * 100 + *ver;
	MUST(crt_reply_send(rpc));
	crt_req_decref(rpc);
	return 0;
}

static void
iv_hdlr(crt_rpc_t *rpc)
{
	static char        text[16]; /* needed until it ends */
	static d_iov_t     iov = {.iov_buf = text, .iov_buf_len = sizeof(text)};
	static d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	char               key_name[] = "key";
	crt_iv_key_t       key = {.iov_buf = key_name, .iov_len = 3, .iov_buf_len = 3};
	crt_iv_ver_t       ver = 9;
	uint32_t           child_nr;

	crt_req_addref(rpc);
	MUST(crt_iv_get_nchildren(ivns, 0, &key, &child_nr));
	if (rpc->cr_opc == OPC(FETCH_IV)) {
		MUST(crt_iv_fetch(ivns, 0, &key, &ver, CRT_IV_SHORTCUT_NONE, iv_done, rpc));
		return;
	}
	iov.iov_len = (size_t)snprintf(text, sizeof(text), "%u", ((struct one_in *)crt_req_get(rpc))->value) + 1;
	MUST(crt_iv_update(ivns, 0, &key, &ver, &sgl, CRT_IV_SHORTCUT_NONE, CRT_IV_SYNC_UPDATE_EAGER(0), iv_done, rpc));
}

/* ---- what all processes know ---- */

static struct crt_corpc_ops        count_ops = {count_merge, count_forward, count_answered};
static struct crt_proto_rpc_format rpcs[RPC_NR] = {
	[HELLO] = {&CQF_hello, hello_hdlr, NULL, 0},
	[NOTE] = {&CQF_one, note_hdlr, NULL, CRT_RPC_FEAT_NO_REPLY},
	[SILENT] = {&CQF_one, silent_hdlr, NULL, 0},
	[COUNT] = {&CQF_one, count_hdlr, &count_ops, 0},
	[BEGIN_COUNT] = {&CQF_one, begin_count_hdlr, NULL, 0},
	[BEGIN_IV] = {&CQF_one, iv_hdlr, NULL, 0},
	[FETCH_IV] = {&CQF_one, iv_hdlr, NULL, 0},
	[WHO] = {&CQF_one, who_hdlr, NULL, 0},
};
static struct crt_proto_format proto = {"test", 2, RPC_NR, rpcs, BASE};

static void
server_ready(void)
{
	static struct crt_iv_ops ops = {.ivo_on_fetch = iv_fetch,
					.ivo_on_update = iv_update,
					.ivo_on_refresh = iv_refresh,
					.ivo_on_hash = iv_hash,
					.ivo_on_get = iv_get,
					.ivo_on_put = iv_put};
	static struct crt_iv_class class = {.ivc_ops = &ops};
	d_rank_t      all[] = {0, 1, 2}, some[] = {0, 2};
	d_rank_list_t ranks = {.rl_ranks = all, .rl_nr = SERVER_NR}, some_ranks = {.rl_ranks = some, .rl_nr = 2};
	char         *uris[] = {shared->uris[0], shared->uris[1], shared->uris[2]};
	crt_group_t  *grp;

	while (shared->ready < SERVER_NR)
		usleep(1000);
	MUST(crt_group_primary_modify(NULL, &ctx, 1, &ranks, NULL, uris, CRT_GROUP_MOD_OP_REPLACE, 2));
	MUST(crt_group_secondary_create("some", NULL, &some_ranks, &grp));
	MUST(crt_iv_namespace_create(ctx, NULL, crt_tree_topo(CRT_TREE_KARY, 2), &class, 1, 1, &ivns));
	if (self == 0)
		MUST(crt_group_config_save(NULL, true));
	shared->ready++;
}

static void
server(void)
{
	char *uri;

	MUST(crt_init("test_group", CRT_FLAG_BIT_SERVER | CRT_FLAG_BIT_AUTO_SWIM_DISABLE));
	MUST(crt_context_create(&ctx));
	MUST(crt_proto_register(&proto));
	MUST(crt_rank_self_set((d_rank_t)self, 1));
	MUST(crt_self_uri_get(0, &uri));
	strcpy(shared->uris[self], uri);
	free(uri);
	shared->ready++;
	server_ready();
	while (!shared->stop)
		crt_progress(ctx, 10000);
	MUST(crt_iv_namespace_destroy(ivns, NULL, NULL));
	MUST(crt_context_destroy(ctx, 1));
	MUST(crt_finalize());
	_exit(0);
}

/* ---- the client ---- */

static pid_t        pids[SERVER_NR];
static char         dir[] = "/tmp/libcart-XXXXXX";
static crt_group_t *group;

static int
setup(void **state)
{
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	setenv("D_INTERFACE", "lo", 1);
	setenv("D_PROVIDER", "ofi+tcp", 1);
	setenv("CRT_ATTACH_INFO_PATH", mkdtemp(dir), 1);
	for (int i = 0; i < SERVER_NR; i++) {
		pids[i] = fork();
		if (pids[i] == 0) {
			prctl(PR_SET_PDEATHSIG,
			      SIGKILL); /* or the runner waits for ever for the output of a test that has crashed */
			self = i;
			server();
		}
	}
	while (shared->ready < 2 * SERVER_NR)
		usleep(1000);
	return crt_init(NULL, 0) || crt_context_create(&ctx) || crt_proto_register(&proto) ||
	       crt_group_attach((char *)"test_group", &group);
}

static int
teardown(void **state)
{
	int status, bad = crt_group_detach(group) || crt_context_destroy(ctx, 0) || crt_finalize();

	shared->stop = true;
	for (int i = 0; i < SERVER_NR; i++)
		bad |= waitpid(pids[i], &status, 0) != pids[i] || status != 0;
	strcat(strcpy(shared->uris[0], dir), "/test_group.attach_info_tmp");
	unlink(shared->uris[0]);
	return bad || rmdir(dir) != 0;
}

struct ended {
	bool             done;
	int              rc;
	struct one_out   out;
	struct hello_out hello;
	char             text[100];
};

static void
ended_cb(const struct crt_cb_info *info)
{
	struct ended *e = info->cci_arg;

	e->done = true;
	e->rc = info->cci_rc;
	if (e->rc != 0)
		return;
	if (info->cci_rpc->cr_opc != OPC(HELLO)) {
		e->out = *(struct one_out *)crt_reply_get(info->cci_rpc);
		return;
	}
	e->hello = *(struct hello_out *)crt_reply_get(info->cci_rpc);
	snprintf(e->text, sizeof(e->text), "%s", e->hello.text == NULL ? "(none)" : e->hello.text);
}

static int
is_ended(void *arg)
{
	return ((struct ended *)arg)->done;
}

static crt_rpc_t *
request(d_rank_t rank, int idx)
{
	crt_endpoint_t ep = {.ep_grp = group, .ep_rank = rank};
	crt_rpc_t     *req;

	assert_int_equal(crt_req_create(ctx, &ep, OPC(idx), &req), 0);
	return req;
}

static void
send_and_wait(crt_rpc_t *req, struct ended *e)
{
	memset(e, 0, sizeof(*e));
	assert_int_equal(crt_req_send(req, ended_cb, e), 0);
	assert_int_equal(crt_progress_cond(ctx, 20000000, is_ended, e), 0);
}

/** The value that comes back, or a negative error. */
static int64_t
ask(d_rank_t rank, int idx, uint32_t value)
{
	crt_rpc_t   *req = request(rank, idx);
	struct ended e;

	((struct one_in *)crt_req_get(req))->value = value;
	send_and_wait(req, &e);
	return e.rc != 0 ? e.rc : e.out.rc != 0 && idx != WHO ? e.out.rc
							      : (int64_t)e.out.value;
}

static void
values(void **state)
{
	uint32_t         nrs[] = {1, 2, 3};
	d_rank_t         ranks[] = {10, 20};
	d_rank_list_t    list = {.rl_ranks = ranks, .rl_nr = 2};
	crt_rpc_t       *req = request(1, HELLO);
	struct hello_in *in = crt_req_get(req);
	struct ended     e;

	in->name = (char *)"world";
	in->nrs.ca_count = 3;
	in->nrs.ca_arrays = nrs;
	in->ranks = &list;
	in->id[3] = 42;
	in->loud = true;
	d_iov_set(&in->data, nrs, sizeof(nrs));
	send_and_wait(req, &e);
	assert_int_equal(e.rc, 0);
	assert_string_equal(e.text, "HELLO world 42");
	assert_int_equal(e.hello.sum, 36);
	assert_int_equal(e.hello.data.iov_len, sizeof(nrs));
	/* nothing at all */
	send_and_wait(request(2, HELLO), &e);
	assert_int_equal(e.rc, 0);
	assert_string_equal(e.text, "hello (null) 0");
	assert_null(e.hello.data.iov_buf);
}

static void
ends(void **state)
{
	crt_endpoint_t ep = {.ep_grp = group, .ep_rank = 0}, nobody = {.ep_grp = group, .ep_rank = 77};
	crt_rpc_t     *req;
	struct ended   e;
	uint32_t       timeout;

	assert_int_equal(ask(0, SILENT, 0), -DER_NOREPLY);
	assert_int_equal(ask(2, WHO, 0), 2060);
	assert_int_equal(crt_req_create(ctx, &ep, OPC(RPC_NR), &req), -DER_UNREG);
	assert_int_equal(CRT_RPC_REGISTER(0x0B010000, 0, one), 0); /* the servers don't know it */
	assert_int_equal(CRT_RPC_REGISTER(0x0B010000, 0, one), -DER_EXIST);
	assert_int_equal(crt_req_create(ctx, NULL, 0x0B010000, &req), 0);
	assert_int_equal(crt_req_set_endpoint(req, &ep), 0);
	assert_int_equal(crt_req_set_endpoint(req, &ep), -DER_INVAL);
	assert_int_equal(crt_req_set_timeout(req, 0), -DER_INVAL);
	assert_int_equal(crt_req_set_timeout(req, 5), 0);
	assert_int_equal(crt_req_get_timeout(req, &timeout), 0);
	assert_int_equal(timeout, 5);
	send_and_wait(req, &e);
	assert_int_equal(e.rc, -DER_UNREG);
	assert_int_equal(crt_req_create(ctx, &nobody, OPC(WHO), &req), 0);
	send_and_wait(req, &e);
	assert_true(e.rc != 0);
	/* not sent: it has nowhere to go */
	assert_int_equal(crt_req_create(ctx, NULL, OPC(WHO), &req), 0);
	assert_int_equal(crt_req_send(req, NULL, NULL), -DER_INVAL);
}

static int
noted(void *arg)
{
	return shared->notes == 5;
}

static void
one_way(void **state)
{
	crt_rpc_t *req = request(1, NOTE);

	((struct one_in *)crt_req_get(req))->value = 5;
	assert_int_equal(crt_req_send(req, NULL, NULL), 0);
	assert_int_equal(crt_progress_cond(ctx, 20000000, noted, NULL), 0);
}

static void
quota(void **state)
{
	struct ended e[10] = {0};
	int          limit;

	assert_int_equal(crt_context_quota_limit_set(ctx, CRT_QUOTA_RPCS, 2), 0);
	assert_int_equal(crt_context_quota_limit_get(ctx, CRT_QUOTA_RPCS, &limit), 0);
	assert_int_equal(limit, 2);
	for (int i = 0; i < 10; i++)
		assert_int_equal(crt_req_send(request(i % SERVER_NR, WHO), ended_cb, &e[i]), 0);
	assert_false(crt_context_ep_empty(ctx));
	assert_int_equal(crt_context_flush(ctx, 20), 0);
	for (int i = 0; i < 10; i++)
		assert_true(e[i].done && e[i].rc == 0);
	assert_int_equal(crt_context_quota_limit_set(ctx, CRT_QUOTA_RPCS, 0), 0);
}

static void
bulk(void **state)
{
	static char      from[100000], to[100000];
	d_iov_t          iovs[] = {{.iov_buf = from, .iov_buf_len = 30000, .iov_len = 30000},
				   {.iov_buf = from + 30000, .iov_buf_len = 70000, .iov_len = 70000}};
	d_iov_t          room[2], back = {.iov_buf = to, .iov_buf_len = sizeof(to), .iov_len = sizeof(to)};
	d_sg_list_t      sgl = {.sg_nr = 2, .sg_iovs = iovs}, sgl_to = {.sg_nr = 1, .sg_iovs = &back},
		    seen = {.sg_nr = 1, .sg_iovs = room};
	crt_rpc_t       *req = request(0, HELLO);
	struct hello_in *in = crt_req_get(req);
	struct ended     e;
	crt_bulk_t       a, b;
	unsigned         nr;
	size_t           bytes;

	for (size_t i = 0; i < sizeof(from); i++)
		from[i] = (char)(i * 7);
	assert_int_equal(crt_bulk_create(ctx, &sgl, CRT_BULK_RO, &a), 0);
	assert_int_equal(crt_bulk_create(ctx, &sgl_to, CRT_BULK_WO, &b), 0);
	assert_int_equal(crt_bulk_bind(a, ctx), 0);
	assert_int_equal(crt_bulk_get_len(a, &bytes), 0);
	assert_int_equal(bytes, sizeof(from));
	assert_int_equal(crt_bulk_get_sgnum(a, &nr), 0);
	assert_int_equal(nr, 2);
	assert_int_equal(crt_bulk_access(a, &seen), -DER_TRUNC);
	assert_int_equal(seen.sg_nr_out, 2);
	in->from = a;
	in->to = b;
	send_and_wait(req, &e);
	assert_int_equal(e.rc, 0);
	assert_int_equal(e.hello.rc, 0);
	assert_memory_equal(from, to, sizeof(from));
	assert_int_equal(crt_bulk_free(a), 0);
	assert_int_equal(crt_bulk_free(b), 0);
	assert_int_equal(crt_bulk_free(CRT_BULK_NULL), -DER_INVAL);
}

static int
all_answered(void *arg)
{
	return shared->post_replies == 3;
}

static void
collective(void **state)
{
	assert_int_equal(ask(1, BEGIN_COUNT, 1), 30 + 3 + 3000);
	assert_int_equal(shared->pre_forwards, 3);
	assert_int_equal(crt_progress_cond(ctx, 20000000, all_answered, NULL), 0); /* a rank does that after its reply */
	assert_int_equal(ask(0, BEGIN_COUNT, 2), 20 + 2);
	assert_int_equal(ask(2, BEGIN_COUNT, 3), 10 + 2);
	assert_int_equal(ask(0, BEGIN_COUNT, 4), 20 + 1);
}

static void
shared_values(void **state)
{
	assert_int_equal(ask(2, FETCH_IV, 0), -DER_NONEXIST);
	assert_int_equal(ask(1, BEGIN_IV, 5), 509);
	assert_int_equal(ask(2, FETCH_IV, 0), 507);
	assert_int_equal(ask(0, FETCH_IV, 0), 507);
}

static struct crt_proto_query_cb_info answer;

static void
query_cb(struct crt_proto_query_cb_info *info)
{
	answer = *info;
}

static int
answered(void *arg)
{
	return answer.pq_arg != NULL;
}

static void
versions(void **state)
{
	crt_endpoint_t ep = {.ep_grp = group, .ep_rank = 1};
	uint32_t       known[] = {1, 2, 3}, unknown[] = {1, 4};

	assert_int_equal(crt_proto_query(&ep, BASE, known, 3, 0, query_cb, &answer), 0);
	assert_int_equal(crt_progress_cond(ctx, 20000000, answered, NULL), 0);
	assert_int_equal(answer.pq_rc, 0);
	assert_int_equal(answer.pq_ver, 2);
	answer.pq_arg = NULL;
	assert_int_equal(crt_proto_query_with_ctx(&ep, BASE, unknown, 2, 5, query_cb, &answer, ctx), 0);
	assert_int_equal(crt_progress_cond(ctx, 20000000, answered, NULL), 0);
	assert_int_equal(answer.pq_rc, -DER_NONEXIST);
	assert_int_equal(crt_proto_query(&ep, BASE, known, 0, 0, query_cb, NULL), -DER_INVAL);
}

static int event_nr;

static void
event_cb(d_rank_t rank, uint64_t incarnation, enum crt_event_source src, enum crt_event_type type, void *arg)
{
	event_nr += src == CRT_EVS_GRPMOD && rank == 9 ? (type == CRT_EVT_ALIVE ? 1 : 10) : 1000;
}

static void
groups(void **state)
{
	crt_group_t             *sub;
	d_rank_list_t           *list;
	struct swim_member_state member;
	uint32_t                 size, version;
	d_rank_t                 rank;
	char                    *uri;

	assert_int_equal(crt_group_size(group, &size), 0);
	assert_int_equal(size, SERVER_NR);
	assert_int_equal(crt_group_rank(NULL, &rank), -DER_NONEXIST);
	assert_int_equal(crt_rank_uri_get(group, 1, 0, &uri), 0);
	assert_string_equal(uri, shared->uris[1]);
	assert_int_equal(crt_register_event_cb(event_cb, NULL), 0);
	assert_int_equal(crt_group_primary_rank_add(ctx, group, 9, uri), 0);
	free(uri);
	assert_int_equal(crt_rank_uri_get(group, 8, 0, &uri), -DER_OOG);
	assert_int_equal(crt_rank_state_get(group, 9, &member), 0);
	assert_int_equal(member.sms_status, SWIM_MEMBER_ALIVE);
	assert_int_equal(crt_rank_state_get(group, 8, &member), -DER_NONEXIST);
	/* some of them, with other numbers */
	assert_int_equal(crt_group_secondary_create((char *)"sub", group, NULL, &sub), 0);
	assert_int_equal(crt_group_secondary_rank_add(sub, 5, 9), 0);
	assert_int_equal(crt_group_secondary_rank_add(sub, 3, 1), 0);
	assert_ptr_equal(crt_group_lookup((char *)"sub"), sub);
	assert_int_equal(crt_group_rank_s2p(sub, 5, &rank), 0);
	assert_int_equal(rank, 9);
	assert_int_equal(crt_group_rank_p2s(sub, 1, &rank), 0);
	assert_int_equal(rank, 3);
	assert_int_equal(crt_group_auto_rank_remove(group, true), 0);
	assert_int_equal(crt_group_rank_remove(group, 9), 0);
	assert_int_equal(crt_group_ranks_get(sub, &list), 0);
	assert_int_equal(list->rl_nr, 1);
	assert_int_equal(list->rl_ranks[0], 3);
	d_rank_list_free(list);
	assert_int_equal(crt_group_secondary_destroy(sub), 0);
	assert_null(crt_group_lookup((char *)"sub"));
	assert_int_equal(event_nr, 11);
	assert_int_equal(crt_unregister_event_cb(event_cb, NULL), 0);
	assert_int_equal(crt_unregister_event_cb(event_cb, NULL), -DER_NONEXIST);
	assert_int_equal(crt_group_version_set(group, 4), 0);
	assert_int_equal(crt_group_version(group, &version), 0);
	assert_int_equal(version, 4);
}

static void
processors(void **state)
{
	char       buf[16];
	uint64_t   number = 77, read = 0;
	crt_proc_t proc;

	assert_int_equal(crt_proc_create(ctx, buf, sizeof(buf), CRT_PROC_ENCODE, &proc), 0);
	for (int i = 0; i < 3; i++)
		assert_int_equal(crt_proc_uint64_t(proc, CRT_PROC_ENCODE, &number), 0);
	assert_int_equal(crp_proc_get_size_used(proc), 24); /* more than there was room for */
	assert_int_equal(crt_proc_reset(proc, buf, sizeof(buf), CRT_PROC_DECODE), 0);
	assert_int_equal(crt_proc_uint64_t(proc, CRT_PROC_DECODE, &read), 0);
	assert_int_equal(read, 77);
	assert_int_equal(crt_proc_uint64_t(proc, CRT_PROC_DECODE, &read), 0);
	assert_int_equal(crt_proc_uint64_t(proc, CRT_PROC_DECODE, &read), -DER_PROTO);
	assert_int_equal(crt_proc_destroy(proc), 0);
}

static int freed_nr;

static int
half_proc(crt_proc_t proc, void *data)
{
	crt_proc_op_t op;

	assert_int_equal(crt_proc_get_op(proc, &op), 0);
	freed_nr += FREEING(op);
	return DECODING(op) ? -DER_PROTO : 0;
}

/** What had been decoded of a damaged message does not stay behind. */
static void
damaged(void **state)
{
	struct crt_req_format half = {CQF_one.crf_proc_in, half_proc, CQF_one.crf_size_in, CQF_one.crf_size_out};

	assert_int_equal(crt_corpc_register(OPC(WHO), &half, NULL, NULL), 0);
	assert_int_equal(ask(1, WHO, 0), -DER_PROTO);
	assert_int_equal(freed_nr, 1);
	assert_int_equal(crt_corpc_register(OPC(WHO), &CQF_one, NULL, NULL), 0);
}

static int64_t
hook(crt_context_t c, int64_t timeout, void *arg)
{
	++*(int *)arg;
	return 0;
}

static void
contexts(void **state)
{
	struct crt_protocol_info *info;
	crt_context_t             other;
	int                       nr, called = 0, idx;
	uint32_t                  timeout;

	assert_int_equal(crt_context_create(&other), 0);
	assert_int_equal(crt_context_idx(other, &idx), 0);
	assert_int_equal(idx, 1);
	assert_int_equal(crt_context_num(&nr), 0);
	assert_int_equal(nr, 2);
	assert_int_equal(crt_context_set_timeout(other, 3), 0);
	assert_int_equal(crt_context_get_timeout(other, &timeout), 0);
	assert_int_equal(timeout, 3);
	assert_int_equal(crt_register_progress_cb(hook, 1, &called), 0);
	crt_progress(other, 1000000);
	assert_int_equal(called, 1);
	assert_int_equal(crt_unregister_progress_cb(hook, 1, &called), 0);
	assert_int_equal(crt_unregister_progress_cb(hook, 1, &called), -DER_NONEXIST);
	assert_int_equal(crt_context_destroy(other, 0), 0);
	assert_int_equal(crt_init(NULL, 0), 0); /* counted */
	assert_int_equal(crt_finalize(), 0);
	assert_int_equal(crt_finalize(), -DER_BUSY);
	assert_int_equal(crt_protocol_info_get("ofi+tcp", &info), 0);
	assert_string_equal(info->class_name, "ofi");
	assert_string_equal(info->protocol_name, "tcp");
	crt_protocol_info_free(info);
	assert_int_equal(crt_protocol_info_get("carrier pigeons", &info), -DER_NONEXIST);
}

#define A_FIELD (uint32_t)(numbers) CRT_ARRAY

static void
parts_of_a_field(void **state)
{
	struct {
		CRT_GEN_STRUCT_FIELD(A_FIELD)
	} one = {{.ca_count = 3}};

	assert_int_equal(one.CRT_GEN_GET_NAME(A_FIELD).ca_count, 3);
	assert_int_equal(sizeof(CRT_GEN_GET_TYPE(A_FIELD)), 4);
	assert_int_equal(CRT_GEN_GET_KIND(A_FIELD), CRT_ARRAY);
	assert_ptr_equal(CRT_GEN_GET_FUNC(A_FIELD), crt_proc_uint32_t);
}

#define BY_HAND                                                                                                                    \
	((d_string_t)(name)CRT_VAR)((d_string_t)(words)CRT_ARRAY)((struct timespec)(when)CRT_RAW)((uint32_t)(last)CRT_VAR)
#define FOUR(piece) piece(~, 0, BY_HAND) piece(~, 1, BY_HAND) piece(~, 2, BY_HAND) piece(~, 3, BY_HAND)

struct by_hand {
	FOUR(CRT_GEN_STRUCT_FIELDS)
};
CRT_GEN_STRUCT(generated, BY_HAND)
CRT_GEN_PROC_FUNC(generated, BY_HAND)

static int
proc_by_hand(crt_proc_t proc, crt_proc_op_t proc_op, struct by_hand *ptr)
{
	int rc;

	FOUR(CRT_GEN_PROC_FIELDS)
	if (rc != 0) {
		FOUR(CRT_GEN_FAIL_FIELDS)
	}
	return rc;
}

static void
a_function_of_steps_decodes_and_cleans_up(void **state)
{
	d_string_t       words[] = {"one", "two"};
	struct generated sent = {.name = "name", .words = {2, words}, .when = {3, 4}, .last = 5};
	struct by_hand   got;
	char             buf[256];
	crt_proc_t       proc;
	size_t           bytes;

	assert_int_equal(FOFFSET(by_hand, BY_HAND), offsetof(struct generated, last));
	assert_ptr_equal(CRT_GEN_X2(uint32_t), CRT_GEN_X(crt_proc_uint32_t));
	MUST(crt_proc_create(NULL, buf, sizeof(buf), CRT_PROC_ENCODE, &proc));
	MUST(crt_proc_generated(proc, &sent));
	bytes = crp_proc_get_size_used(proc);
	for (size_t cut = 1; cut < bytes; cut++) { /* each step fails once */
		memset(&got, 0, sizeof(got));
		MUST(crt_proc_reset(proc, buf, cut, CRT_PROC_DECODE));
		assert_int_not_equal(proc_by_hand(proc, CRT_PROC_DECODE, &got), 0);
		assert_true(got.name == NULL && got.words.ca_arrays == NULL && got.words.ca_count == 0);
	}
	MUST(crt_proc_reset(proc, buf, bytes, CRT_PROC_DECODE));
	MUST(proc_by_hand(proc, CRT_PROC_DECODE, &got));
	assert_string_equal(got.name, "name");
	assert_true(got.words.ca_count == 2 && got.when.tv_nsec == 4 && got.last == 5);
	assert_string_equal(got.words.ca_arrays[1], "two");
	MUST(proc_by_hand(proc, CRT_PROC_FREE, &got));
	assert_true(got.name == NULL && got.words.ca_arrays == NULL);
	MUST(crt_proc_destroy(proc));
}

#pragma GCC diagnostic push
CRT_DISABLE_SIZEOF_POINTER_DIV
static_assert(sizeof((char **)NULL) / sizeof(char *) == 1, "the compiler would warn of it");
#pragma GCC diagnostic pop

int
main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(parts_of_a_field),
		cmocka_unit_test(a_function_of_steps_decodes_and_cleans_up),
		cmocka_unit_test(values), cmocka_unit_test(ends), cmocka_unit_test(one_way), cmocka_unit_test(quota),
		cmocka_unit_test(bulk), cmocka_unit_test(collective), cmocka_unit_test(shared_values), cmocka_unit_test(versions),
		cmocka_unit_test(groups), cmocka_unit_test(processors), cmocka_unit_test(damaged), cmocka_unit_test(contexts)};

	return cmocka_run_group_tests(tests, setup, teardown);
}
