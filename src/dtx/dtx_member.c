/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What other members ask of this target. */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "base/uuid.h"
#include "dtx/dtx_internal.h"

struct refs {
	const struct dtx_ref *v;
	uint32_t              nr;
};

static struct dtx_gone *
gone_of(const struct dtx_tgt *tgt, const struct dtx_id *id)
{
	uint64_t word;

	memcpy(&word, id->uuid, sizeof(word));
	return &tgt->gone[(word ^ id->hlc) * 0x9e3779b97f4a7c15ULL >> 32 & (DTX_GONE_NR - 1)];
}

bool
dtx_was_dropped(const struct ds_pool_child *child, const struct dtx_id *id, daos_epoch_t epoch)
{
	const struct dtx_tgt  *tgt = child->spc_dtx;
	const struct dtx_gone *gone = tgt->gone == NULL ? NULL : gone_of(tgt, id);

	return gone != NULL && gone->epoch == epoch && dtx_id_cmp(&gone->id, id) == 0;
}

uint32_t
dtx_ref_state(struct vos_cont *cont, const struct dtx_ref *ref)
{
	daos_epoch_t       epoch = 0;
	enum vos_dtx_state state = vos_dtx_check(cont, &ref->id, &epoch);

	if (state == VOS_DTX_UNKNOWN || epoch != ref->epoch)
		return DTX_REF_UNKNOWN;
	return state == VOS_DTX_PREPARED ? DTX_REF_PREPARED : DTX_REF_COMMITTED;
}

int
dtx_ref_lookup(struct dtx_tgt *tgt, const struct dtx_ref *ref, uint32_t *ret_state)
{
	struct vos_cont *cont;
	int              rc = vos_cont_open(tgt->child->spc_vos, ref->cont, &cont);

	*ret_state = DTX_REF_UNKNOWN;
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	*ret_state = dtx_ref_state(cont, ref);
	vos_cont_close(cont);
	return vos_pool_sight(tgt->child->spc_vos);
}

/** Run @fn for the refs of each container that is here. */
MAY_YIELD static int
each_cont(struct dtx_tgt *tgt, struct refs refs, int (*fn)(struct dtx_tgt *tgt, struct vos_cont *cont, struct refs refs))
{
	int rc = 0;

	for (uint32_t i = 0, nr; i < refs.nr && rc == 0; i += nr) {
		struct vos_cont *cont;

		for (nr = 1; i + nr < refs.nr && d_uuid_equal(refs.v[i].cont, refs.v[i + nr].cont);)
			nr++;
		rc = vos_cont_open(tgt->child->spc_vos, refs.v[i].cont, &cont);
		if (rc == -DER_NONEXIST) { /* it was destroyed, or has no shard here yet */
			rc = 0;
			continue;
		}
		if (rc != 0)
			break;
		rc = fn(tgt, cont, (struct refs){refs.v + i, nr});
		vos_cont_close(cont);
	}
	return rc;
}

MAY_YIELD static int
commit_some(struct dtx_tgt *tgt, struct vos_cont *cont, struct refs refs)
{
	struct dtx_id *ids = calloc(refs.nr, sizeof(*ids) + sizeof(int));
	int           *rcs = (int *)(ids + refs.nr), rc;
	uint32_t       nr = 0;

	if (ids == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < refs.nr; i++) {
		if (dtx_ref_state(cont, &refs.v[i]) == DTX_REF_UNKNOWN)
			continue;
		ids[nr++] = refs.v[i].id;
	}
	rc = vos_dtx_commit_many(cont, ids, nr, rcs);
	for (uint32_t i = 0; i < nr && rc == 0; i++)
		rc = rcs[i] == -DER_NONEXIST ? 0 : rcs[i];
	free(ids);
	return rc;
}

MAY_YIELD static int
forget_some(struct dtx_tgt *tgt, struct vos_cont *cont, struct refs refs)
{
	struct dtx_id ids[VOS_DTX_FORGET_MAX];
	int           rc = 0;

	(void)tgt;
	for (uint32_t i = 0, nr; i < refs.nr && rc == 0;) {
		for (nr = 0; i < refs.nr && nr < ARRAY_NR(ids); i++)
			if (dtx_ref_state(cont, &refs.v[i]) == DTX_REF_COMMITTED)
				ids[nr++] = refs.v[i].id;
		rc = vos_dtx_forget(cont, ids, nr);
	}
	return rc;
}

MAY_YIELD static int
drop_some(struct dtx_tgt *tgt, struct vos_cont *cont, struct refs refs)
{
	int rc = 0;

	for (uint32_t i = 0; i < refs.nr && rc == 0; i++) {
		if (dtx_ref_state(cont, &refs.v[i]) == DTX_REF_PREPARED)
			rc = vos_dtx_abort(cont, &refs.v[i].id);
		if (rc == -DER_NONEXIST)
			rc = 0;
	}
	return rc != 0 ? rc : vos_cont_wait_durable(cont); /* also of what another request is taking away */
}

/**
 * The changes are noted first, so that a copy of their request that arrives later is refused. That includes containers without a
 * shard here: the request may be waiting for its handle, and create the shard afterwards.
 */
MAY_YIELD static int
drop_all(struct dtx_tgt *tgt, struct refs refs)
{
	if (tgt->gone == NULL)
		tgt->gone = calloc(DTX_GONE_NR, sizeof(*tgt->gone));
	if (tgt->gone == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < refs.nr; i++)
		*gone_of(tgt, &refs.v[i].id) = (struct dtx_gone){refs.v[i].id, refs.v[i].epoch};
	return each_cont(tgt, refs, drop_some);
}

/* ---- answers with states ---- */

static bool
is_under_way(const struct dtx_tgt *tgt, const struct dtx_ref *ref)
{
	const struct dtx_attempt *att = dtx_attempt_find(tgt, &ref->id);

	return att != NULL && att->epoch == ref->epoch;
}

/** @leads: the question is what becomes of them; a change that is being carried out may not be stored here yet. */
static int
answer_states(struct dtx_tgt *tgt, crt_rpc_t *rpc, struct refs refs, bool leads)
{
	struct dtx_call_out *out = rpc->cr_output;
	struct dtx_ref      *to = crt_req_alloc(rpc, refs.nr * sizeof(*to) + 1);
	int                  rc;

	if (to == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < refs.nr; i++) {
		to[i] = refs.v[i];
		rc = dtx_ref_lookup(tgt, &refs.v[i], &to[i].state);
		if (rc != 0)
			return rc;
		if (leads && is_under_way(tgt, &refs.v[i]))
			to[i].state = DTX_REF_PREPARED;
		rc = dtx_filling_state(tgt, &refs.v[i], &to[i].state);
		if (rc != 0)
			return rc;
	}
	d_iov_set(&out->refs, to, refs.nr * sizeof(*to));
	return 0;
}

MAY_YIELD static int
durable_await(struct dtx_tgt *tgt, struct vos_cont *cont, struct refs refs)
{
	return D_PLANTED(D_PLANTED_LOOSE_YES) ? 0 : vos_cont_wait_durable(cont);
}

struct led_by {
	struct dtx_tgt   *tgt;
	struct dtx_member who;
	struct dtx_ref   *v;
	uint32_t          nr, room;
	int               rc;
};

static int
led_by_cb(const uuid_t cont_uuid, const struct dtx_id *id, daos_epoch_t epoch, daos_unit_oid_t oid, void *arg)
{
	struct led_by   *led = arg;
	struct dtx_group group;
	int              rc;

	if (daos_obj_id_is_nil(oid.id_pub)) /* dtx_settle() drops it */
		return 0;
	rc = dtx_group_find(led->tgt->child, oid.id_pub, oid.id_shard, &group);
	if (rc != 0 || group.leader.rank != led->who.rank || group.leader.tgt_idx != led->who.tgt_idx)
		return rc;
	if (led->nr == led->room)
		return 1; /* the rest when these have an end */
	led->v[led->nr] = (struct dtx_ref){.id = *id, .epoch = epoch, .state = DTX_REF_PREPARED};
	d_uuid_copy(led->v[led->nr++].cont, cont_uuid);
	return 0;
}

/** What is prepared here in groups that the sender leads. */
static int
answer_hello(struct dtx_tgt *tgt, crt_rpc_t *rpc)
{
	const struct dtx_call_in *in = rpc->cr_input;
	struct dtx_call_out      *out = rpc->cr_output;
	uint64_t                  nr = vos_pool_prepared_nr(tgt->child->spc_vos);
	struct led_by             led = {.tgt = tgt, .who = {rpc->cr_ep.ep_rank, in->tgt}, .room = MIN_OF(nr, DTX_REF_NR_MAX)};
	int                       rc;

	led.v = crt_req_alloc(rpc, led.room * sizeof(*led.v) + 1);
	if (led.v == NULL)
		return -DER_NOMEM;
	rc = vos_pool_prepared_list(tgt->child->spc_vos, led_by_cb, &led);
	d_iov_set(&out->refs, led.v, led.nr * sizeof(*led.v));
	return rc < 0 ? rc : 0;
}

/* ---- the handler ---- */

/** An engine with another map than the sender's takes nothing but what is true for ever. */
static int
check_version(struct dtx_tgt *tgt, const struct dtx_call_in *in, struct dtx_call_out *out)
{
	struct ds_pool *pool = tgt->child->spc_pool;

	out->map_version = pool->sp_map_version;
	out->grants = 1;
	if (in->op == DTX_COMMIT || in->op == DTX_FORGET || in->map_version == out->map_version)
		return 0;
	if (in->map_version < out->map_version)
		return -DER_STALE;
	ds_pool_behind(pool);
	return -DER_AGAIN;
}

/** Returns 0 if the request may be served now. */
MAY_YIELD static int
admit_call(struct dtx_tgt *tgt, crt_rpc_t *rpc, struct refs refs)
{
	const struct dtx_call_in *in = rpc->cr_input;
	struct dtx_member         from = {rpc->cr_ep.ep_rank, in->tgt};
	int                       rc = check_version(tgt, in, rpc->cr_output);

	if (rc == 0 && in->op != DTX_KNOWS)
		dtx_marks_called(tgt, &from, in->reads_near != 0);
	if (rc == 0 && in->op == DTX_COMMIT) {
		struct dtx_peer *peer = dtx_peer_get(tgt, &from);

		for (uint32_t i = 0; i < refs.nr; i++)
			dtx_rewind_witness(peer, refs.v[i].epoch);
		dtx_rewind_store(peer);
		dtx_rewind_committed(peer);
	}
	/* The replies to these requests say nothing about this target's data. */
	if (rc != 0 || in->op == DTX_COMMIT || in->op == DTX_FORGET || in->op == DTX_PING || in->op == DTX_KNOWS)
		return rc;
	rc = dtx_rewind_check(tgt->child, &from);
	return rc != 0 ? rc : check_version(tgt, in, rpc->cr_output);
}

MAY_YIELD static int
serve(struct dtx_tgt *tgt, crt_rpc_t *rpc)
{
	const struct dtx_call_in *in = rpc->cr_input;
	struct refs               refs = {in->refs.iov_buf, in->refs.iov_len / sizeof(struct dtx_ref)};
	int                       rc;

	if (in->op == DTX_CONFIRMED)
		return dtx_answer_confirmed(tgt, rpc);
	rc = admit_call(tgt, rpc, refs);
	if (rc == 0 && dtx_target_is_stale(tgt->child))
		rc = -DER_AGAIN;
	if (rc == 0 && (in->op == DTX_QUERY || in->op == DTX_DROP) && tgt->child->spc_pool->sp_degraded)
		rc = dtx_witness(tgt->child, in->map_version, POOL_USE_WRITE, DAOS_EPOCH_MAX); /* The leader reports the epoch. */
	if (rc != 0)
		return rc;
	switch (in->op) {
	case DTX_COMMIT:
		return each_cont(tgt, refs, commit_some);
	case DTX_FORGET:
		return each_cont(tgt, refs, forget_some);
	case DTX_DROP:
		return drop_all(tgt, refs);
	case DTX_ASK:
		rc = dtx_settle(tgt);
		return rc != 0 ? rc : answer_states(tgt, rpc, refs, true);
	case DTX_QUERY:
		rc = answer_states(tgt, rpc, refs, false);
		return rc != 0 ? rc : each_cont(tgt, refs, durable_await);
	case DTX_HELLO:
		return answer_hello(tgt, rpc);
	case DTX_OUTCOME:
		rc = dtx_settle_one(tgt, refs.v, refs.nr);
		return rc != 0 ? rc : answer_states(tgt, rpc, refs, true);
	case DTX_END:
		return dtx_part_told(tgt, refs.v, refs.nr);
	case DTX_PING:
	case DTX_KNOWS:
	case DTX_LACKS:
		return 0;
	case DTX_CONTS:
		return dtx_answer_conts(tgt, rpc);
	case DTX_IDS:
		return dtx_answer_ids(tgt, rpc);
	case DTX_MERGED:
		return dtx_answer_merged(tgt, rpc);
	default:
		return -DER_PROTO;
	}
}

MAY_YIELD static int
serve_with_receipts(struct dtx_tgt *tgt, crt_rpc_t *rpc)
{
	const struct dtx_call_in *in = rpc->cr_input;
	struct dtx_call_out      *out = rpc->cr_output;
	struct dtx_peer          *peer = dtx_peer_get(tgt, &(struct dtx_member){rpc->cr_ep.ep_rank, in->tgt});
	int                       rc;

	dtx_receipt_load(peer);
	(void)dtx_receipts_take(peer, (struct dtx_receipts){in->given, in->held}); /* admit_call() knows what to refuse. */
	if (in->op == DTX_FORGET)
		dtx_rewind_store(peer);
	rc = serve(tgt, rpc);
	if (rc == 0 && (in->op == DTX_COMMIT || in->op == DTX_DROP || in->op == DTX_QUERY))
		dtx_receipt_give(peer);
	out->given = dtx_receipts_for(peer).given;
	out->held = dtx_receipts_for(peer).held;
	return rc;
}

MAY_YIELD void
dtx_call_handler(crt_rpc_t *rpc)
{
	struct dtx_call_in   *in = rpc->cr_input;
	struct dtx_call_out  *out = rpc->cr_output;
	struct ds_pool_child *child = NULL;
	int                   rc = 0;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		rc = -DER_NO_PERM;
	else if (dss_self()->dx_tgt_id < 0)
		rc = -DER_BAD_TARGET;
	else if (in->refs.iov_len % sizeof(struct dtx_ref) != 0 || in->refs.iov_len / sizeof(struct dtx_ref) > DTX_REF_NR_MAX)
		rc = -DER_PROTO;
	else
		rc = dtx_refs_align(rpc, &in->refs);
	if (rc == 0 && (in->op == DTX_COMMIT || in->op == DTX_FORGET))
		ult_yield(); /* no client waits for news: a change that has become durable meanwhile is answered first */
	if (rc == 0) {
		child = ds_pool_child_lookup(in->pool.b);
		rc = child == NULL || child->spc_dtx == NULL ? -DER_AGAIN : serve_with_receipts(child->spc_dtx, rpc);
	}
	if (rc == 0)
		rc = vos_pool_sight(child->spc_vos);
	if (rc == 0 && in->op != DTX_LACKS && in->op != DTX_CONTS && in->op != DTX_CONFIRMED &&
	    in->op != DTX_KNOWS) /* whoever asks for these does not read by it */
		dtx_answering(child, &(struct dtx_member){rpc->cr_ep.ep_rank, in->tgt}, crt_req_life(rpc));
	if (child != NULL)
		ds_pool_child_put(child);
	out->rc = rc;
	(void)!crt_reply_send(rpc);
}
