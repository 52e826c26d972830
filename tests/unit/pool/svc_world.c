/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "svc_world.h"

#include <stdlib.h>
#include <string.h>
#include "jumptime.h"
#include "engine/engine_stall.h"
#include "platform/platform.h"
#include "rebuild/rebuild_svc.h"

struct sw sw;

struct engine {
	struct crt {
		d_rank_t rank;
	} crt;
	struct hlc         hlc;
	struct pool_module pm;
	struct dss_xstream dx;
};
static struct engine eng;
static uint64_t      rand_state;
static const uuid_t  pool_uuid = {'p'};

static const struct ds_pool_rebuild_ops rebuild_ops = {.wake = rebuild_wake};

uint32_t
sw_rand(uint32_t bound)
{
	rand_state ^= rand_state << 13;
	rand_state ^= rand_state >> 7;
	rand_state ^= rand_state << 17;
	return (uint32_t)((rand_state >> 16) % bound);
}

crt_uuid_t
sw_uuid(uint32_t nr)
{
	crt_uuid_t uuid = {{'u'}};

	memcpy(&uuid.b[1], &nr, sizeof(nr));
	return uuid;
}

/* ---- memory until the end of the test ---- */

struct kept {
	struct kept *next;
	alignas(16) unsigned char bytes[];
};
static struct kept *kept;

void *
sw_keep(const void *src, size_t bytes)
{
	struct kept *k = calloc(1, sizeof(*k) + bytes + 1);

	assert_non_null(k);
	if (src != NULL && bytes > 0)
		memcpy(k->bytes, src, bytes);
	k->next = kept;
	kept = k;
	return k->bytes;
}

void *
crt_req_alloc(crt_rpc_t *rpc, size_t bytes)
{
	(void)rpc;
	return sw_keep(NULL, bytes);
}

bool
crt_req_may_be_of(const crt_rpc_t *rpc, const char *user)
{
	(void)rpc;
	(void)user;
	return true; /* no fabric_security: pool_guard_test.c has it */
}

/* ---- the engine of the service ---- */

struct dss_xstream *
dss_self(void)
{
	return &eng.dx;
}

bool
dss_drpc_is_closing(struct engine *e)
{
	return false;
}

struct engine *
dss_engine(void)
{
	return &eng;
}

uint32_t
dss_tgt_nr(struct engine *e)
{
	(void)e;
	return SW_TGTS;
}

bool
dss_has_left(struct engine *e, d_rank_t rank)
{
	(void)e;
	(void)rank;
	return false;
}

void
rsvc_rank_left(struct engine *e)
{
	(void)e;
}

struct hlc *
dss_hlc(struct engine *e)
{
	return &e->hlc;
}

struct d_faults *
dss_faults(struct engine *e)
{
	(void)e;
	return sw.faults;
}

struct crt *
dss_crt(struct engine *e)
{
	return &e->crt;
}

d_rank_t
crt_rank_self(struct crt *crt)
{
	return crt->rank;
}

struct pool_module *
pool_module_of(struct engine *e)
{
	return &e->pm;
}

int
dss_ult_create(struct engine *e, uint32_t xs_id, enum ult_pool pool, ult_fn_t fn, void *arg, struct ult **ret_ult)
{
	(void)e;
	assert_int_equal(xs_id, DSS_TAG_SYS);
	return ult_create(NULL, pool, fn, arg, 0, ret_ult);
}

void
pool_heal_left(struct pool_module *pm)
{
	pm->heal_nr--;
}

struct ds_pool *
ds_pool_lookup(struct engine *e, const uuid_t uuid)
{
	(void)e;
	(void)uuid;
	return NULL;
}

void
ds_pool_put(struct ds_pool *pool)
{
	(void)pool;
}

/** A credential is the name of its user. */
int
mgmt_cred_ident(const void *cred, size_t cred_bytes, struct sec_ident **ret_ident)
{
	struct sec_ident ident = {.user = sw_keep(cred, cred_bytes), .group = "users@", .machine = "here"};

	return cred_bytes == 0 ? -DER_INVAL : sec_ident_dup(&ident, ret_ident);
}

MAY_YIELD int
ds_mgmt_check_cred(struct engine *e, const void *cred, size_t cred_bytes, struct sec_ident **ret_ident)
{
	(void)e;
	return mgmt_cred_ident(cred, cred_bytes, ret_ident);
}

/* ---- the other engines ---- */

/** Checks that all ranks in service know @version, so that every write which a new member has missed is older than the copy. */
static int
fill_check(const struct sw_rank *r, uint32_t version)
{
	struct pool_map *map = sw_map();
	int              rc = pool_map_version(map) == version ? 0 : -DER_AGAIN;

	for (uint32_t i = 0; i < pool_map_rank_nr(map) && rc == 0; i++)
		assert_true(!pool_rank_has(map, i, PO_ST_SERVES) || sw.ranks[i].knew >= version);
	if (rc == 0 && !r->ready && (pool_map_moves(map) || pool_rank_has(map, (uint32_t)(r - sw.ranks), PO_COMP_ST_UP)))
		rc = -DER_UNINIT;
	pool_map_decref(map);
	return rc;
}

static bool
is_copy(const struct pool_tgt_heal_in *in)
{
	return in->what == POOL_HEAL_FILL || in->what == POOL_HEAL_ROUND;
}

static int
job_end(struct sw_rank *r, const struct pool_tgt_heal_in *in)
{
	if (is_copy(in)) {
		r->filled = r->full ? r->filled : in->version;
		return r->full ? -DER_NOSPACE : 0;
	}
	r->ready = true;
	r->reclaim_nr += in->what == POOL_HEAL_RECLAIM;
	if (in->what == POOL_HEAL_RETURN)
		r->since = in->epoch;
	if (in->what == POOL_HEAL_CLEAN)
		r->cleaned = in->version;
	return 0;
}

/** As rebuild_job.c does it. A job takes a while, so the first answer says that it has begun. */
static int
serve_heal(struct sw_rank *r, const struct pool_tgt_heal_in *in)
{
	uint32_t job = in->version * 16 + in->what;
	int      rc;

	if (r->shard_nr == 0)
		return -DER_NONEXIST;
	if (r->is_old && in->what > POOL_HEAL_CLEAN)
		return -DER_INVAL;
	if (in->what == POOL_HEAL_PROBE)
		return 0;
	if (in->version != r->version)
		return -DER_AGAIN;
	rc = is_copy(in) ? fill_check(r, in->version) : 0;
	if (rc != 0)
		return rc;
	if (r->heal_asked == job && r->heal_done)
		return 0;
	if (r->heal_asked != job) {
		r->heal_asked = job;
		r->heal_done = false;
		return -DER_INPROGRESS;
	}
	rc = job_end(r, in);
	r->heal_done = rc == 0;
	r->heal_asked = rc == 0 ? job : 0;
	return rc;
}

static int
serve_update(struct sw_rank *r, const struct pool_tgt_update_in *in)
{
	struct pool_map *map;

	assert_int_equal(pool_map_unpack(in->map.iov_buf, in->map.iov_len, &map), 0);
	if (r->shard_nr > 0)
		r->version = MAX_OF(r->version, pool_map_version(map));
	r->knew = MAX_OF(r->knew, r->version);
	pool_map_decref(map);
	return r->shard_nr > 0 ? 0 : -DER_NONEXIST;
}

static int
serve_query(struct sw_rank *r, struct pool_tgt_query_out *out)
{
	out->space.nr = 4 * r->shard_nr;
	out->space.v = sw_keep(NULL, (out->space.nr + 1) * sizeof(uint64_t));
	for (uint32_t i = 0; i < out->space.nr; i++)
		out->space.v[i] = (1 + i % 4) << 20;
	return r->shard_nr > 0 ? 0 : -DER_NONEXIST;
}

static int
serve_ids(struct sw_rank *r, const struct pool_tgt_old_ids_in *in, struct pool_tgt_old_ids_out *out)
{
	if (in->version != r->version)
		return -DER_AGAIN;
	out->old = r->old;
	out->needed = r->prepared == 0 ? in->before : MIN_OF(in->before, r->prepared);
	if (in->before == 0)
		out->needed = r->changed;
	if (in->forget == POOL_IDS_RELEASE && r->changed != 0)
		r->released = in->before;
	else if (in->forget != POOL_IDS_LOOK)
		r->forgot = in->before;
	return 0;
}

/* ---- requests to the service ---- */

#define POOL_FN(id, fn, msg) [POOL_##id] = pool_op_##fn,
#define CONT_FN(id, fn, msg) [CONT_##id] = cont_op_##fn,
#define NO_FN(id, fn, msg)
static const pool_svc_op_t pool_fns[POOL_RPC_NR] = {POOL_RPCS(POOL_FN, NO_FN)};
static const pool_svc_op_t cont_fns[CONT_RPC_NR] = {CONT_RPCS(CONT_FN, NO_FN)};

/** NULL: it is for an engine. */
static pool_svc_op_t
svc_fn(crt_opcode_t opc)
{
	return CRT_OPC_MOD(opc) == CRT_MOD_POOL ? pool_fns[CRT_OPC_IDX(opc)] : cont_fns[CRT_OPC_IDX(opc)];
}

/** An engine asks it, for the control plane. */
MAY_YIELD static void
serve_svc(crt_rpc_t *rpc)
{
	crt_rpc_t req = *rpc;

	req.cr_ep.ep_rank = 0;
	ds_pool_svc_handle(&req, svc_fn(rpc->cr_opc));
}

/** All outputs begin with the rc. Returns what becomes of the transport. */
MAY_YIELD static int
serve(d_rank_t rank, crt_rpc_t *rpc)
{
	struct sw_rank *r = &sw.ranks[rank % SW_RANKS_MAX];
	int32_t        *rc = rpc->cr_output;

	if (rank >= sw.rank_nr)
		return -DER_OOG;
	r->told_nr++;
	if (!r->up)
		return r->absent ? -DER_OOG : -DER_UNREACH;
	if (r->refuses == rpc->cr_opc) {
		*rc = r->refuse_rc;
		return 0;
	}
	switch (rpc->cr_opc) {
	case POOL_OPC(POOL_TGT_UPDATE):
		*rc = serve_update(r, rpc->cr_input);
		break;
	case POOL_OPC(POOL_TGT_QUERY):
		*rc = serve_query(r, rpc->cr_output);
		break;
	case POOL_OPC(POOL_TGT_HEAL):
		*rc = serve_heal(r, rpc->cr_input);
		((struct pool_tgt_heal_out *)rpc->cr_output)->is_release_4 = !r->is_old;
		break;
	case POOL_OPC(POOL_TGT_IDS):
		*rc = serve_ids(r, rpc->cr_input, rpc->cr_output);
		break;
	case POOL_OPC(POOL_TGT_CREATE):
		r->shard_nr = ((const struct pool_tgt_create_in *)rpc->cr_input)->tgt_nr;
		break;
	case CONT_OPC(CONT_TGT_SNAPS):
		if (((const struct cont_tgt_snaps_in *)rpc->cr_input)->snaps.version != 0) /* else it recalls leases */
			r->snap_nr = ((const struct cont_tgt_snaps_in *)rpc->cr_input)->snaps.epochs.nr;
		break;
	default:
		if (svc_fn(rpc->cr_opc) != NULL)
			serve_svc(rpc);
		break;
	}
	if (sw.replied != NULL)
		sw.replied(rank, rpc);
	return 0;
}

struct request {
	crt_rpc_t rpc;
	uint32_t  timeout_s;
};

int
crt_req_create(crt_context_t ctx, const crt_endpoint_t *ep, crt_opcode_t opc, crt_rpc_t **ret_rpc)
{
	struct request *req = sw_keep(NULL, sizeof(*req));

	(void)ctx;
	req->timeout_s = 60;
	*ret_rpc = &req->rpc;
	**ret_rpc = (crt_rpc_t){.cr_ep = *ep, .cr_opc = opc, .cr_input = sw_keep(NULL, 512), .cr_output = sw_keep(NULL, 512)};
	return 0;
}

void
crt_req_set_input(crt_rpc_t *rpc, const void *in, size_t bytes)
{
	memcpy(rpc->cr_input, in, bytes);
}

int
crt_req_set_timeout(crt_rpc_t *rpc, uint32_t timeout_s)
{
	CONTAINER_OF(rpc, struct request, rpc)->timeout_s = timeout_s;
	return timeout_s == 0 ? -DER_INVAL : 0;
}

void
crt_req_decref(crt_rpc_t *rpc)
{
	(void)rpc;
}

MAY_YIELD int
dss_rpc_send(crt_rpc_t *rpc)
{
	ult_sleep_ns(20 * NSEC_PER_USEC);
	if (rpc->cr_ep.ep_rank < sw.rank_nr && sw.ranks[rpc->cr_ep.ep_rank].silent) {
		ult_sleep_ns(CONTAINER_OF(rpc, struct request, rpc)->timeout_s * NSEC_PER_SEC);
		return -DER_TIMEDOUT;
	}
	return sw.serve != NULL ? sw.serve(rpc->cr_ep.ep_rank, rpc) : serve(rpc->cr_ep.ep_rank, rpc);
}

MAY_YIELD int
dss_rpc_multicast(struct dss_xstream *dx, const struct dss_cast *cast)
{
	crt_endpoint_t ep = {.ep_tag = cast->tag};
	crt_rpc_t     *rpc;
	int            rc = 0, one;

	for (uint32_t i = 0; i < cast->ranks->rl_nr; i++) {
		ep.ep_rank = cast->ranks->rl_ranks[i];
		assert_int_equal(crt_req_create(dx->dx_ctx, &ep, cast->opc, &rpc), 0);
		memcpy(rpc->cr_input, cast->in, cast->in_bytes);
		if (cast->timeout_s != 0)
			assert_int_equal(crt_req_set_timeout(rpc, cast->timeout_s), 0);
		one = dss_rpc_send(rpc);
		one = cast->done(rpc, ep.ep_rank, one, cast->arg);
		rc = rc != 0 ? rc : one;
	}
	return rc;
}

MAY_YIELD void
sw_rank_down(d_rank_t rank)
{
	sw.ranks[rank].up = false;
	if (sw.svc != NULL)
		pool_svc_rank_died(sw.svc, rank, POOL_DEATH_REPORTED);
}

void
sw_rank_up(d_rank_t rank, bool lost)
{
	struct sw_rank *r = &sw.ranks[rank];

	*r = (struct sw_rank){.up = true, .shard_nr = lost ? 0 : r->shard_nr, .knew = r->knew, .is_old = r->is_old};
	if (sw.svc != NULL)
		pool_svc_greet(sw.svc);
}

/* ---- the service's life ---- */

MAY_YIELD int
dss_rpc_multicast_directly(struct dss_xstream *dx, const struct dss_cast *cast)
{
	return dss_rpc_multicast(dx, cast);
}

int
rsvc_lookup_leader(struct engine *e, enum rsvc_class_id id, const uuid_t uuid, struct rsvc **ret_svc, struct rsvc_hint *hint)
{
	(void)e;
	(void)id;
	if (sw.svc == NULL || uuid_compare(uuid, pool_uuid) != 0) {
		*hint = (struct rsvc_hint){.sh_rank = 1, .sh_flags = 1};
		return -DER_NOTLEADER;
	}
	sw.svc->ps_rsvc.rs_leader_ref++;
	*ret_svc = &sw.svc->ps_rsvc;
	return 0;
}

void
rsvc_put_leader(struct rsvc *svc)
{
	assert_true(svc->rs_leader_ref > 0);
	svc->rs_leader_ref--;
}

MAY_YIELD int
rsvc_for_each_leader(struct engine *e, enum rsvc_class_id id, int (*cb)(struct rsvc *svc, void *arg), void *arg)
{
	(void)e;
	(void)id;
	return sw.svc == NULL ? 0 : cb(&sw.svc->ps_rsvc, arg);
}

MAY_YIELD static void
step_up(uint64_t term, void *create_arg)
{
	struct rsvc *rsvc = pool_rsvc_ops.alloc(&eng, pool_uuid);

	assert_non_null(rsvc);
	rsvc->rs_engine = &eng;
	rsvc->rs_term = term;
	uuid_copy(rsvc->rs_uuid, pool_uuid);
	sw.svc = CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);
	if (create_arg != NULL)
		assert_int_equal(pool_rsvc_ops.bootstrap(rsvc, create_arg), 0);
	assert_int_equal(pool_rsvc_ops.step_up(rsvc), 0);
}

/** Returns the term. */
MAY_YIELD static uint64_t
step_down(void)
{
	struct rsvc *rsvc = &sw.svc->ps_rsvc;
	uint64_t     term = rsvc->rs_term;

	sw.svc = NULL;
	while (rsvc->rs_leader_ref > 0)
		ult_sleep_ns(NSEC_PER_MSEC);
	pool_rsvc_ops.step_down(rsvc);
	pool_rsvc_ops.free(rsvc);
	return term;
}

MAY_YIELD void
sw_step_over(void)
{
	uint64_t term = step_down();

	step_up(term + 1, NULL);
}

/* ---- requests of clients ---- */

static struct {
	crt_opcode_t opc;
	const void  *in;
	size_t       in_bytes;
} last;

int
crt_reply_send(crt_rpc_t *rpc)
{
	(void)rpc;
	return 0;
}

MAY_YIELD void *
sw_ask_again(void)
{
	crt_rpc_t rpc = {.cr_opc = last.opc, .cr_ep = {.ep_rank = sw.from}, .cr_output = sw_keep(NULL, 1024)};

	rpc.cr_input = sw_keep(last.in, last.in_bytes);
	ds_pool_svc_handle(&rpc, svc_fn(last.opc));
	return rpc.cr_output;
}

MAY_YIELD void *
sw_ask(crt_opcode_t opc, const void *in, size_t in_bytes)
{
	struct pool_in_head *head = sw_keep(in, in_bytes);

	uuid_copy(head->pool.b, pool_uuid);
	if (head->op_time == 0) {
		head->op_time = hlc_get(&eng.hlc);
		head->op_who = sw_uuid(9999);
	}
	last.opc = opc;
	last.in = head;
	last.in_bytes = in_bytes;
	return sw_ask_again();
}

d_iov_t
sw_props(const daos_prop_t *prop)
{
	d_iov_t iov;
	void   *buf;

	assert_int_equal(prop_list_encode(prop, &iov), 0);
	buf = iov.iov_buf;
	iov.iov_buf = sw_keep(buf, iov.iov_len);
	free(buf);
	return iov;
}

MAY_YIELD int
sw_connect(uint32_t nr, uint64_t flags, const char *user)
{
	struct pool_connect_in in = {.hdl = sw_uuid(nr), .flags = flags};

	if (user == NULL)
		user = SW_CRED;
	d_iov_set(&in.cred, (void *)user, strlen(user));
	return sw_rc(SW_POOL(CONNECT, in));
}

/* ---- a test ---- */

struct run {
	uint32_t redun_fac;
	void (*fn)(void);
};

/** What pool_create_props() would make of no properties. */
static daos_prop_t *
first_props(uint32_t redun_fac)
{
	uint32_t                nr;
	const struct prop_desc *table = prop_table(PROP_POOL, &nr);
	daos_prop_t            *prop = daos_prop_alloc(nr);

	assert_non_null(prop);
	for (uint32_t i = 0; i < nr; i++) {
		struct daos_prop_entry *entry = &prop->dpp_entries[i];

		assert_int_equal(prop_entry_default(&table[i], entry), 0);
		if (entry->dpe_type == DAOS_PROP_PO_REDUN_FAC)
			entry->dpe_val = redun_fac;
		else if (entry->dpe_type == DAOS_PROP_PO_ACL)
			entry->dpe_val_ptr = sec_acl_default_pool();
		else if (entry->dpe_type == DAOS_PROP_PO_OWNER || entry->dpe_type == DAOS_PROP_PO_OWNER_GROUP) {
			free(entry->dpe_str);
			entry->dpe_str = strdup(entry->dpe_type == DAOS_PROP_PO_OWNER ? SW_CRED : "users@");
		}
	}
	return prop;
}

MAY_YIELD static void
run_ult(void *arg)
{
	struct run            *run = arg;
	d_rank_t               v[SW_RANKS_MAX];
	d_rank_list_t          ranks = {.rl_ranks = v, .rl_nr = sw.rank_nr};
	daos_prop_t           *prop = first_props(run->redun_fac);
	struct pool_create_arg create = {.ranks = &ranks, .tgts_per_rank = SW_TGTS, .prop = prop};

	for (uint32_t i = 0; i < sw.rank_nr; i++) {
		v[i] = i;
		sw.ranks[i] = (struct sw_rank){.up = true, .shard_nr = SW_TGTS};
	}
	step_up(1, &create);
	daos_prop_free(prop);
	run->fn();
	sw.fault_at = 0;
	eng.pm.heal_stopping = true;
	ult_eventual_set(&eng.pm.heal_stop, 0);
	while (eng.pm.heal_nr > 0)
		ult_sleep_ns(NSEC_PER_MSEC);
	(void)step_down();
}

void
sw_run(uint32_t rank_nr, uint32_t redun_fac, void (*fn)(void))
{
	struct ult_xs_attr attr = {.name = "service", .core = -1, .spin_ns_max = 1};
	struct run         run = {.redun_fac = redun_fac, .fn = fn};

	jumptime_start();
	memset(&sw, 0, sizeof(sw));
	memset(&eng, 0, sizeof(eng));
	memset(&sw_devs, 0, sizeof(sw_devs));
	sw.rank_nr = rank_nr;
	sw.from = CRT_NO_RANK;
	rand_state = 88172645463325252ull;
	hlc_init(&eng.hlc, jumptime_wall_ns);
	eng.dx = (struct dss_xstream){.dx_engine = &eng, .dx_ctx = (crt_context_t)&eng, .dx_id = DSS_TAG_SYS, .dx_tgt_id = -1};
	eng.pm = (struct pool_module){.cont_ops = &cont_pool_ops, .rebuild_ops = &rebuild_ops, .set_up = true};
	ult_eventual_init(&eng.pm.heal_stop);
	assert_int_equal(ult_xs_run(&attr, run_ult, &run), 0);
	sw_db_clear();
	while (kept != NULL) {
		struct kept *k = kept;

		kept = k->next;
		free(k);
	}
}

/* ---- of the targets' side, which is not here ---- */

MAY_YIELD int
cont_child_open(struct ds_pool_child *child)
{
	(void)child;
	return -DER_NOSYS;
}

MAY_YIELD void
cont_child_close(struct ds_pool_child *child)
{
	(void)child;
}

void
cont_child_gone(struct ds_pool_child *child)
{
	(void)child;
}

bool
ds_cont_is_informed(struct ds_pool_child *child, const uuid_t cont)
{
	return false;
}

void
ds_cont_review(struct ds_pool_child *child)
{
	(void)child;
}

MAY_YIELD int
cont_tgt_pool_hdls_closed(const uuid_t pool, const uuid_t *pool_hdls, uint32_t nr)
{
	return -DER_NOSYS;
}

void
cont_iv_pool_stopped(struct ds_pool *pool)
{
	(void)pool;
}

MAY_YIELD int
rsvc_create(struct engine *e, enum rsvc_class_id id, const uuid_t uuid, const d_rank_list_t *replicas, uint64_t bytes,
	    void *bootstrap_arg)
{
	return -DER_NOSYS;
}

MAY_YIELD int
rsvc_stop(struct engine *e, enum rsvc_class_id id, const uuid_t uuid, bool destroy)
{
	return -DER_NOSYS;
}

/* ---- replicas: none comes or goes ---- */

void
pool_svc_care(struct pool_svc *svc)
{
	(void)svc;
}

void
pool_svc_care_changes(struct pool_svc *svc)
{
	(void)svc;
}

MAY_YIELD int
pool_svc_replicas_lacking(struct pool_svc *svc, uint32_t *ret_nr)
{
	(void)svc;
	*ret_nr = 0;
	return 0;
}

void
pool_failover_begin(struct rsvc *rsvc)
{
	(void)rsvc;
}

MAY_YIELD uint32_t
pool_svc_newest_epoch(struct rsvc *rsvc)
{
	return 0;
}

MAY_YIELD int
pool_svc_finish_recovery(struct pool_svc *svc)
{
	return 0;
}

MAY_YIELD int
pool_replica_make(struct engine *e, const uuid_t uuid, uint64_t bytes, d_rank_t leader)
{
	return -DER_NOSYS;
}

MAY_YIELD int
pool_replica_find(struct engine *e, const uuid_t uuid, d_rank_t *ret_rank)
{
	return -DER_NONEXIST;
}
