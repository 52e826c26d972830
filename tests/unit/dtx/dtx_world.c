/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dtx_world.h"

#include <stdlib.h>
#include <string.h>
#include "jumptime.h"
#include "engine/engine_stall.h"
#include "placement/pl_class.h"
#include "pool/pool_suppliers.h"

#define MAP_NS   (2 * NSEC_PER_MSEC) /**< until the service has told its map */
#define QUIET_NS (30 * NSEC_PER_SEC) /**< after that nothing is under way any more */

struct dw dw;

struct engine {
	struct crt { /* whose crt_rank_self() */
		d_rank_t rank;
	} crt;
	struct hlc hlc;
	void      *module;
};

uint32_t
dw_rand(uint32_t bound)
{
	dw.rand ^= dw.rand << 13;
	dw.rand ^= dw.rand >> 7;
	dw.rand ^= dw.rand << 17;
	return (uint32_t)((dw.rand >> 16) % bound);
}

/* ---- whose ULT is it? New ones are of the target that makes them ---- */

struct owner {
	d_list_t       link;
	struct ult    *ult;
	struct dw_tgt *tgt;
};
struct start {
	ult_fn_t       fn;
	void          *arg;
	struct dw_tgt *tgt;
};
static D_LIST_HEAD(owners);

int __wrap_ult_create(struct ult_xs *xs, enum ult_pool pool, ult_fn_t fn, void *arg, size_t stack_bytes, struct ult **ret_ult);
int __real_ult_create(struct ult_xs *xs, enum ult_pool pool, ult_fn_t fn, void *arg, size_t stack_bytes, struct ult **ret_ult);

static struct owner *
own(void)
{
	struct owner *owner;

	d_list_for_each(owner, &owners, link)
		if (owner->ult == ult_self())
			return owner;
	return NULL;
}

struct dw_tgt *
dw_self(void)
{
	assert_non_null(own());
	return own()->tgt;
}

void
dw_be(uint32_t tgt)
{
	own()->tgt = &dw.tgts[tgt];
}

MAY_YIELD static void
run_owned(void *arg)
{
	struct start start = *(struct start *)arg;
	struct owner owner = {.ult = ult_self(), .tgt = start.tgt};

	free(arg);
	d_list_add(&owner.link, &owners);
	start.fn(start.arg);
	d_list_del(&owner.link);
}

int
__wrap_ult_create(struct ult_xs *xs, enum ult_pool pool, ult_fn_t fn, void *arg, size_t stack_bytes, struct ult **ret_ult)
{
	struct start *start;

	if (own() == NULL)
		return __real_ult_create(xs, pool, fn, arg, stack_bytes, ret_ult);
	start = malloc(sizeof(*start));
	assert_non_null(start);
	*start = (struct start){fn, arg, dw_self()};
	return __real_ult_create(xs, pool, run_owned, start, stack_bytes, ret_ult);
}

/* ---- what src/dtx calls of the engine ---- */

struct dss_xstream *
dss_self(void)
{
	return &dw_self()->dx;
}

struct crt *
dss_crt(struct engine *eng)
{
	return &eng->crt;
}

struct hlc *
dss_hlc(struct engine *eng)
{
	return &eng->hlc;
}

void *
dss_module_data(struct engine *eng, enum crt_mod_id mod)
{
	assert_int_equal(mod, CRT_MOD_DTX);
	return eng->module;
}

void
dss_module_set_data(struct engine *eng, enum crt_mod_id mod, void *data)
{
	assert_int_equal(mod, CRT_MOD_DTX);
	eng->module = data;
}

void
dss_wait_has_reason(void)
{
}

void
dss_request_is_slow(struct engine *eng, d_rank_t rank)
{
}

bool
dss_has_ended(struct engine *eng, d_rank_t rank, uint32_t life)
{
	return dw.tgts[rank].ended == life;
}

uint32_t
crt_req_life(const crt_rpc_t *rpc)
{
	return dw.tgts[rpc->cr_ep.ep_rank].life;
}

d_rank_t
crt_rank_self(struct crt *crt)
{
	return crt->rank;
}

/* ---- the pool ---- */

struct ds_pool_child *
ds_pool_child_lookup(const uuid_t uuid)
{
	struct dw_tgt *tgt = dw_self();

	if (!tgt->up || uuid_compare(uuid, tgt->pool.sp_uuid) != 0)
		return NULL;
	tgt->child.spc_ref++;
	return &tgt->child;
}

void
ds_pool_child_put(struct ds_pool_child *child)
{
	assert_true(child->spc_ref > 0);
	child->spc_ref--;
}

bool
pool_suppliers_have(struct ds_pool_child *child, struct pool_supplier supplier)
{
	return false;
}

bool
ds_cont_is_ending(const struct ds_cont_hdl *hdl)
{
	return dw_self()->destroys;
}

struct pool_map *
ds_pool_map_get(struct ds_pool *pool)
{
	return pool->sp_map == NULL ? NULL : pool_map_addref(pool->sp_map);
}

void
dw_map_give(struct dw_tgt *tgt)
{
	if (!tgt->up || tgt->pool.sp_map == dw.map)
		return;
	pool_map_decref(tgt->pool.sp_map);
	tgt->pool.sp_map = pool_map_addref(dw.map);
	tgt->pool.sp_map_clock = hlc_get(&tgt->eng->hlc);
	tgt->status = (uint8_t)pool_map_find(dw.map, tgt->rank, 0)->status;
	tgt->pool.sp_degraded = pool_map_count(dw.map, PO_ST_FAILED | PO_COMP_ST_UP) > 0;
	tgt->pool.sp_map_version = pool_map_version(dw.map);
}

MAY_YIELD static void
catch_up(void *arg)
{
	struct dw_tgt *tgt = arg;

	ult_sleep_ns(MAP_NS);
	if (tgt->up)
		dw_map_give(tgt);
	tgt->pool.sp_asking = false;
	ds_pool_child_put(&tgt->child);
}

void
ds_pool_behind(struct ds_pool *pool)
{
	struct dw_tgt *tgt = CONTAINER_OF(pool, struct dw_tgt, pool);

	if (pool->sp_asking)
		return;
	pool->sp_asking = true;
	tgt->child.spc_ref++;
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, catch_up, tgt, 0, NULL), 0);
}

void
dw_map_set(uint32_t tgt, uint32_t status)
{
	struct pool_map *map;

	assert_int_equal(pool_map_set_status(dw.map, &tgt, 1, status, &map), 0);
	pool_map_decref(dw.map);
	dw.map = map;
	for (uint32_t i = 0; i < dw.tgt_nr; i++)
		if (dw.tgts[i].up && !dw.tgts[i].deaf)
			dw_map_give(&dw.tgts[i]);
}

MAY_YIELD int
ds_pool_child_rewound(struct ds_pool_child *child, bool *announced)
{
	dw.event_nr += !*announced;
	*announced = true;
	if (dw.report_rc == 0)
		dw_map_set(dw_self()->rank, PO_COMP_ST_DOWN | PO_ST_LOST);
	return dw.report_rc;
}

MAY_YIELD int
ds_pool_witness(struct ds_pool *pool, uint32_t version, enum pool_use use, uint64_t epoch, uint32_t *ret_wrote)
{
	ult_sleep_ns(MAP_NS);
	if (dw.witness_rc != 0)
		return dw.witness_rc;
	if (version != pool_map_version(dw.map)) {
		ds_pool_behind(pool);
		return -DER_STALE;
	}
	*ret_wrote = dw.rank_wrote;
	dw.witness_nr[use]++;
	if (use != POOL_USE_READ)
		dw.missed_since = MIN_OF(dw.missed_since, epoch);
	return 0;
}

bool
ds_pool_is_stopping(const struct ds_pool *pool)
{
	return false;
}

/* ---- engines come and go ---- */

static const struct ds_pool_dtx_ops *
ops_of(const struct dw_tgt *tgt)
{
	return *(const struct ds_pool_dtx_ops **)tgt->eng->module;
}

static daos_epoch_t
last_epoch(const struct vos_pool *vos)
{
	daos_epoch_t epoch = vos->reserved;

	for (uint32_t i = 0; i < vos->rec_nr; i++)
		epoch = MAX_OF(epoch, vos->recs[i].epoch);
	return epoch;
}

MAY_YIELD void
dw_up(uint32_t idx)
{
	struct dw_tgt *tgt = &dw.tgts[idx], *before = dw_self();

	assert_false(tgt->up);
	tgt->eng = calloc(1, sizeof(*tgt->eng));
	assert_non_null(tgt->eng);
	tgt->eng->crt.rank = tgt->rank;
	hlc_init(&tgt->eng->hlc, jumptime_wall_ns);
	assert_int_equal(hlc_follow(&tgt->eng->hlc, last_epoch(&tgt->vos)), 0);
	dw_be(idx);
	tgt->dx = (struct dss_xstream){.dx_engine = tgt->eng, .dx_ctx = (crt_context_t)tgt, .dx_id = DSS_TAG_TGT0};
	tgt->pool.sp_engine = tgt->eng;
	assert_int_equal(dss_module_dtx.sm_init(tgt->eng), 0);
	tgt->child = (struct ds_pool_child){.spc_pool = &tgt->pool, .spc_vos = &tgt->vos, .spc_ref = 1};
	assert_int_equal(ops_of(tgt)->child_open(&tgt->child), 0);
	tgt->up = true;
	tgt->life++;
	dw_map_give(tgt);
	ops_of(tgt)->child_start(&tgt->child);
	dw_be(before->rank);
}

MAY_YIELD void
dw_tell(uint32_t idx)
{
	ops_of(&dw.tgts[idx])->child_told(&dw.tgts[idx].child);
}

MAY_YIELD void
dw_down(uint32_t idx)
{
	struct dw_tgt *tgt = &dw.tgts[idx], *before = dw_self();

	assert_true(tgt->up);
	dw_be(idx);
	tgt->up = false;
	ops_of(tgt)->child_close(&tgt->child);
	while (tgt->child.spc_ref > 1)
		ult_sleep_ns(NSEC_PER_MSEC);
	ops_of(tgt)->child_gone(&tgt->child);
	dss_module_dtx.sm_fini(tgt->eng);
	assert_int_equal(tgt->vos.open_nr, 0);
	dw_store_crash(tgt);
	pool_map_decref(tgt->pool.sp_map);
	tgt->pool.sp_map = NULL;
	tgt->pool.sp_map_version = 0;
	free(tgt->eng);
	tgt->eng = NULL;
	dw_be(before->rank);
}

static void
tgt_init(uint32_t idx)
{
	struct dw_tgt *tgt = &dw.tgts[idx];

	tgt->rank = idx;
	tgt->pool.sp_uuid[0] = 'p';
	tgt->pool.sp_tgt_status = &tgt->status;
	tgt->pool.sp_tgt_nr = 1;
	for (uint32_t i = 0; i < DW_CONTS; i++) {
		tgt->conts[i] = (struct vos_cont){.tgt = tgt, .idx = i};
		tgt->conts[i].uuid[0] = (unsigned char)('a' + i);
		tgt->hdls[i] = (struct ds_cont_hdl){.sch_pool = &tgt->child, .sch_vos = &tgt->conts[i]};
		uuid_copy(tgt->hdls[i].sch_cont_uuid, tgt->conts[i].uuid);
	}
}

MAY_YIELD static void
world_ult(void *arg)
{
	struct owner owner = {.ult = ult_self(), .tgt = &dw.tgts[0]};
	void (*fn)(void) = *(void (**)(void))arg;

	d_list_add(&owner.link, &owners);
	for (uint32_t i = 0; i < dw.tgt_nr; i++)
		dw_up(i);
	ult_sleep_ns(4 * NSEC_PER_SEC); /* leases of before the start are over */
	fn();
	dw.fate = NULL;
	ult_sleep_ns(QUIET_NS);
	for (uint32_t i = 0; i < dw.tgt_nr; i++) {
		if (!dw.tgts[i].up)
			continue;
		assert_int_equal(dw.tgts[i].child.spc_dtx->attempts.node_nr, 0);
		assert_int_equal(vos_pool_prepared_nr(&dw.tgts[i].vos), 0);
		assert_int_equal(dw.tgts[i].child.spc_ref, 1);
	}
	for (uint32_t i = 0; i < dw.tgt_nr; i++)
		if (dw.tgts[i].up)
			dw_down(i);
	d_list_del(&owner.link);
}

void
dw_run(uint32_t tgt_nr, void (*fn)(void))
{
	struct ult_xs_attr attr = {.name = "world", .core = -1, .spin_ns_max = 1};
	d_rank_t           ranks[DW_TGTS_MAX];
	d_rank_list_t      list = {.rl_ranks = ranks, .rl_nr = tgt_nr};

	memset(&dw, 0, sizeof(dw));
	jumptime_start();
	dw.tgt_nr = tgt_nr;
	dw.missed_since = DAOS_EPOCH_MAX;
	dw.rand = 88172645463325252ull;
	for (uint32_t i = 0; i < tgt_nr; i++) {
		ranks[i] = i;
		tgt_init(i);
	}
	assert_int_equal(pool_map_create(&list, NULL, 1, 1, &dw.map), 0);
	assert_int_equal(ult_xs_run(&attr, world_ult, &fn), 0);
	pool_map_decref(dw.map);
}

/* ---- changes ---- */

struct dtx_id
dw_id(uint32_t nr)
{
	uuid_t who = {'c'};

	return dtx_id_make(1000 + nr, who, true);
}

daos_unit_oid_t
dw_oid(uint32_t member_nr, uint32_t nr)
{
	daos_unit_oid_t oid = {.id_pub = {.lo = nr + 1}};

	pl_oid_set(&oid.id_pub, DAOS_OT_MULTI_UINT64, member_nr == 1 ? OC_S1 : member_nr == 2 ? OC_RP_2G1 : OC_RP_3G1);
	return oid;
}

uint32_t
dw_leader(daos_unit_oid_t oid)
{
	struct pl_layout      *lo;
	const struct pl_shard *leader;
	uint32_t               rank;

	assert_int_equal(pl_obj_layout(dw.map, oid.id_pub, &lo), 0);
	leader = pl_group_leader(lo, 0);
	assert_non_null(leader);
	rank = leader->rank;
	free(lo);
	return rank;
}

daos_unit_oid_t
dw_oid_led_by(uint32_t tgt, uint32_t member_nr, uint32_t skip)
{
	uint32_t nr = 0;

	while (dw_leader(dw_oid(member_nr, nr)) != tgt || skip-- > 0)
		nr++;
	return dw_oid(member_nr, nr);
}

struct dtx_ref
dw_ref(const struct dw_change *change)
{
	struct dtx_ref ref = {.id = change->id, .epoch = change->epoch};

	uuid_copy(ref.cont, dw.tgts[0].conts[change->cont].uuid);
	return ref;
}

static int
request_make(void *arg, const struct dtx_member *to, uint32_t map_version, daos_epoch_t epoch, crt_rpc_t **ret_rpc)
{
	crt_endpoint_t      ep = {.ep_rank = to->rank, .ep_tag = DSS_XS_OF_TGT(to->tgt_idx)};
	struct dw_store_in *in;
	int                 rc = crt_req_create(dss_self()->dx_ctx, &ep, DW_STORE, ret_rpc);

	assert_int_equal(rc, 0);
	in = (*ret_rpc)->cr_input;
	in->change = *(const struct dw_change *)arg;
	in->change.epoch = epoch;
	in->map_version = map_version;
	in->held = dtx_write_receipts(&dw_self()->child, to, false).held;
	return 0;
}

static int
request_answer(void *arg, crt_rpc_t *rpc, uint32_t *ret_csum)
{
	const struct dw_store_out *out = rpc->cr_output;

	(void)arg;
	*ret_csum = out->csum;
	return out->rc != 0 ? out->rc : dtx_write_check(&dw_self()->child, &(struct dtx_member){rpc->cr_ep.ep_rank}, out->receipts);
}

static void
request_stored(void *arg)
{
	struct dw_change *change = arg;

	assert_false(change->answered);
	change->answered = true;
}

const struct dtx_request_ops dw_request_ops = {.make = request_make, .answer = request_answer, .stored = request_stored};

MAY_YIELD int
dw_change(struct dw_change *change)
{
	struct dw_tgt  *tgt = dw_self();
	daos_key_t      dkey = {.iov_buf = &change->dkey, .iov_len = sizeof(change->dkey), .iov_buf_len = sizeof(change->dkey)};
	struct dtx_lead lead;
	bool            alone;
	int             rc;

	tgt->child.spc_ref++;
	change->answered = false;
	rc = dtx_lead_begin(&lead, &tgt->hdls[change->cont], &change->id, change->oid, change->dkey == 0 ? NULL : &dkey,
			    change->conditional);
	if (rc == 0) {
		change->epoch = lead.att.epoch;
		alone = dtx_lead_is_alone(&lead);
		if (!alone)
			dtx_lead_send(&lead, &dw_request_ops, change);
		rc = dw_store(tgt, change, alone ? VOS_DTX_COMMITTED : VOS_DTX_PREPARED);
		rc = dtx_lead_end(&lead, rc, change->csum);
	}
	ds_pool_child_put(&tgt->child);
	return rc;
}

MAY_YIELD static void
started_ult(void *arg)
{
	struct dw_started *s = arg;

	s->rc = dw_change(&s->change);
	s->ended_ns = plat_now_ns();
}

void
dw_start(struct dw_started *s, struct dw_change change)
{
	*s = (struct dw_started){.change = change};
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, started_ult, s, 0, &s->ult), 0);
}

/* ---- a member stores what its leader sends: as object/server/obj_change.c ---- */

MAY_YIELD static int
check_leader(struct dw_tgt *tgt, const struct dw_store_in *in, d_rank_t from)
{
	struct dtx_group group;
	int              rc;

	if (in->map_version < tgt->pool.sp_map_version)
		return -DER_STALE;
	if (in->map_version > tgt->pool.sp_map_version) {
		ds_pool_behind(&tgt->pool);
		return -DER_AGAIN;
	}
	rc = dtx_group_find(&tgt->child, in->change.oid.id_pub, in->change.oid.id_shard, &group);
	if (rc == 0 && (group.leader.rank != from || dtx_target_is_stale(&tgt->child)))
		rc = -DER_AGAIN;
	return rc == 0 && group.lacks ? dtx_witness(&tgt->child, group.version, POOL_USE_WRITE, DAOS_EPOCH_MAX) : rc;
}

MAY_YIELD static int
member_store(struct dw_tgt *tgt, const struct dw_change *change)
{
	struct vos_cont   *cont = &tgt->conts[change->cont];
	daos_epoch_t       epoch = 0;
	enum vos_dtx_state state;
	int                rc;

	if (dtx_was_dropped(&tgt->child, &change->id, change->epoch))
		return -DER_CANCELED;
	state = vos_dtx_check(cont, &change->id, &epoch);
	if (state != VOS_DTX_UNKNOWN && epoch == change->epoch)
		return vos_cont_wait_durable(cont);
	if (state == VOS_DTX_COMMITTED)
		return -DER_ALREADY;
	rc = state == VOS_DTX_UNKNOWN ? 0 : epoch > change->epoch ? -DER_CANCELED : vos_dtx_abort(cont, &change->id);
	if (dw.fill_ns > 0)
		ult_sleep_ns(dw.fill_ns);
	if (rc == 0)
		rc = dw_store(tgt, change, VOS_DTX_PREPARED);
	if (rc == -DER_EXIST || rc == -DER_ALREADY) /* another copy of the request was faster */
		rc = -DER_AGAIN;
	if (rc == 0)
		dtx_stored(&tgt->child);
	return rc;
}

MAY_YIELD void
dw_store_handler(crt_rpc_t *rpc)
{
	const struct dw_store_in *in = rpc->cr_input;
	struct dw_store_out      *out = rpc->cr_output;
	struct dw_tgt            *tgt = dw_self();
	struct dtx_member         leader = {.rank = rpc->cr_ep.ep_rank};

	tgt->child.spc_ref++;
	dtx_asked_by(&tgt->child, &leader);
	out->csum = 1;
	out->rc = check_leader(tgt, in, leader.rank);
	if (out->rc == 0)
		out->rc = dtx_rewind_check(&tgt->child, &leader);
	if (out->rc == 0)
		out->rc = dtx_write_check(&tgt->child, &leader, (struct dtx_receipts){.held = in->held});
	if (out->rc == 0)
		out->rc = check_leader(tgt, in, leader.rank);
	if (out->rc == 0)
		out->rc = member_store(tgt, &in->change);
	if (out->rc == 0)
		dtx_answering(&tgt->child, &leader, crt_req_life(rpc));
	out->receipts = dtx_write_receipts(&tgt->child, &leader, out->rc == 0);
	(void)crt_reply_send(rpc);
	ds_pool_child_put(&tgt->child);
}

void
dw_warm_up(void)
{
	for (uint32_t i = dw.tgt_nr; i-- > 0;) {
		dw_be(i);
		dw_tell(i);
	}
	ult_sleep_ns(NSEC_PER_SEC);
}
