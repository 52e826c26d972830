/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What leaders leave behind. Whoever leads now, or again after a restart, looks at each change that is prepared here and that
 * nobody carries out: all full members have it, then it may have been answered, and is committed; one has not, then nobody
 * was ever answered, and it is dropped. Before the first epoch under a map all other members of the group tell what they
 * have: what is unknown here is dropped there.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "base/planted.h"
#include "dtx/dtx_internal.h"
#include "engine/engine_stall.h"
#include "platform/platform.h"
#include "ult/ult_wait.h"

#define CALL_TIMEOUT_S 5
#define PAUSE_NS       (20 * NSEC_PER_MSEC)
#define LOOK_NS        (2 * NSEC_PER_SEC) /**< what is prepared for so long is asked about */
#define ASK_NS_MAX     (10 * NSEC_PER_SEC) /**< see dtx_ask_leaders() */
#define ASK_PAUSE_NS   (200 * NSEC_PER_MSEC)

/* ---- asking members ---- */

MAY_YIELD int
dtx_call(struct dtx_tgt *tgt, const struct dtx_member *to, enum dtx_op op, const struct dtx_ref *refs, uint32_t nr,
	 crt_rpc_t **ret_rpc)
{
	struct ds_pool      *pool = tgt->child->spc_pool;
	crt_endpoint_t       ep = {.ep_rank = to->rank, .ep_tag = DSS_XS_OF_TGT(to->tgt_idx)};
	struct dtx_peer     *peer = dtx_peer_get(tgt, to);
	uint64_t             sent_ns = plat_boot_ns();
	daos_epoch_t         clock = hlc_get(dss_hlc(pool->sp_engine));
	struct dtx_call_out *out;
	struct dtx_call_in  *in;
	crt_rpc_t           *rpc;
	uint32_t             version = pool->sp_map_version; /* the caller has decided by this map */
	int                  rc = op == DTX_CONFIRMED || op == DTX_KNOWS || op == DTX_FORGET ? 0 : dtx_rewind_check(tgt->child, to);

	dtx_receipt_load(peer);
	if (rc == 0)
		rc = crt_req_create(dss_self()->dx_ctx, &ep, DTX_OPC_CALL, &rpc);
	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	uuid_copy(in->pool.b, pool->sp_uuid);
	in->map_version = version;
	in->op = op;
	in->reads_near = 1;
	in->given = dtx_receipts_for(peer).given;
	in->held = dtx_receipts_for(peer).held;
	in->tgt = tgt->child->spc_tgt_idx;
	d_iov_set(&in->refs, (void *)refs, nr * sizeof(*refs));
	rc = crt_req_set_timeout(rpc, CALL_TIMEOUT_S);
	if (rc == 0)
		rc = dss_rpc_send(rpc);
	out = rpc->cr_output;
	if (rc == 0 && dtx_receipts_take(peer, (struct dtx_receipts){out->given, out->held}) != 0 && op != DTX_KNOWS)
		rc = -DER_AGAIN;
	if (rc == 0)
		rc = out->rc;
	if (rc == 0)
		rc = out->refs.iov_len % sizeof(*refs) == 0 ? dtx_refs_align(rpc, &out->refs) : -DER_PROTO;
	if (rc == 0 && peer != NULL && out->map_version == in->map_version && op != DTX_KNOWS && op != DTX_CONFIRMED)
		dtx_lease_heard(peer, sent_ns, in->map_version, clock);
	if (rc == -DER_STALE)
		ds_pool_behind(pool);
	if (rc == 0 && ret_rpc != NULL)
		*ret_rpc = rpc;
	else
		crt_req_decref(rpc);
	return rc;
}

static bool
map_is(const struct dtx_tgt *tgt, uint32_t version)
{
	return tgt->child->spc_pool->sp_map_version == version;
}

/** The same until it answers, as long as the map says that it is a member. Errors: AGAIN the map changed | SHUTDOWN */
MAY_YIELD static int
call_until(struct dtx_tgt *tgt, uint32_t version, const struct dtx_member *to, enum dtx_op op, const struct dtx_ref *refs,
	   uint32_t nr, crt_rpc_t **ret_rpc)
{
	int value;

	while (map_is(tgt, version)) {
		if (dtx_call(tgt, to, op, refs, nr, ret_rpc) == 0)
			return 0;
		dss_wait_has_reason();
		(void)!ult_eventual_timedwait(&tgt->stop, PAUSE_NS, &value);
		if (tgt->stopping)
			return -DER_SHUTDOWN;
	}
	return -DER_AGAIN;
}

MAY_YIELD int
dtx_drop_everywhere(struct dtx_tgt *tgt, const struct dtx_group *group, struct vos_cont *cont, daos_unit_oid_t oid,
		    const struct dtx_ref *ref)
{
	struct dtx_group now = *group;
	int              rc = 0;

	for (uint32_t i = 0; i <= now.nr && rc == 0; i++) {
		if (i == 0) /* An absent member may have the write, and would commit it if it took over. */
			rc = now.lacks ? dtx_witness(tgt->child, now.version, POOL_USE_WRITE, DAOS_EPOCH_MAX) : 0;
		else
			rc = call_until(tgt, now.version, &now.others[i - 1], DTX_DROP, ref, 1, NULL);
		if (rc == -DER_AGAIN && map_is(tgt, now.version))
			return rc;
		if (rc != -DER_AGAIN)
			continue;
		rc = dtx_group_find(tgt->child, oid.id_pub, oid.id_shard, &now); /* from the beginning: a member may be new */
		if (rc == 0 && !now.leads)                                       /* who does may have committed it */
			rc = -DER_STALE;
		i = UINT32_MAX;
	}
	if (rc != 0 || dtx_ref_state(cont, ref) != DTX_REF_PREPARED)
		return rc;
	return vos_dtx_abort(cont, &ref->id);
}

/* ---- what is prepared here ---- */

struct left {
	struct dtx_tgt *tgt;
	struct dtx_ref *v;
	uint32_t        nr, room;
};

static int
left_cb(const uuid_t cont, const struct dtx_id *id, daos_epoch_t epoch, daos_unit_oid_t oid, void *arg)
{
	struct left *left = arg;

	(void)oid;
	if (dtx_attempt_find(left->tgt, id) != NULL)
		return 0;
	if (left->nr == left->room)
		return 1;
	left->v[left->nr] = (struct dtx_ref){.id = *id, .epoch = epoch};
	uuid_copy(left->v[left->nr++].cont, cont);
	return 0;
}

/** All that nobody carries out here. free(left->v) */
static int
left_list(struct dtx_tgt *tgt, struct left *left)
{
	*left = (struct left){.tgt = tgt, .room = (uint32_t)vos_pool_prepared_nr(tgt->child->spc_vos)};
	left->v = left->room == 0 ? NULL : malloc(left->room * sizeof(*left->v));
	if (left->room == 0)
		return 0;
	if (left->v == NULL)
		return -DER_NOMEM;
	return MIN_OF(vos_pool_prepared_list(tgt->child->spc_vos, left_cb, left), 0);
}

/** Have all others got it? Who is being filled says so of what it will copy. */
MAY_YIELD static int
ask_all(struct dtx_tgt *tgt, const struct dtx_group *group, const struct dtx_ref *ref, bool *ret_all)
{
	struct dtx_ref question = *ref;

	*ret_all = true;
	for (uint32_t i = 0; i < group->nr && *ret_all; i++) {
		const struct dtx_ref *answer;
		crt_rpc_t            *rpc;
		int                   rc;

		question.fills = i >= group->full_nr;
		rc = call_until(tgt, group->version, &group->others[i], DTX_QUERY, &question, 1, &rpc);
		if (rc != 0)
			return rc;
		answer = ((struct dtx_call_out *)rpc->cr_output)->refs.iov_buf;
		*ret_all = ((struct dtx_call_out *)rpc->cr_output)->refs.iov_len == sizeof(*answer) &&
			   answer->state != DTX_REF_UNKNOWN;
		crt_req_decref(rpc);
	}
	return 0;
}

/** The part of a group that its transaction has only read. It names no group, and either end leaves the same. */
MAY_YIELD static int
empty_drop(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_ref *ref)
{
	int rc = 0;

	if (dtx_ref_state(cont, ref) == DTX_REF_PREPARED && dtx_attempt_find(tgt, &ref->id) == NULL)
		rc = vos_dtx_abort(cont, &ref->id);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** All others have it. The rest is as for a change that is led here: invariants 1, 5 and 10 of README.md. */
MAY_YIELD static int
left_commit(struct dtx_tgt *tgt, const struct dtx_group *group, struct vos_cont *cont, const struct dtx_ref *ref,
	    enum dtx_needs needs)
{
	int rc = vos_cont_wait_durable(cont);

	if (rc == 0 && (group->lacks || group->nr > group->full_nr))
		rc = dtx_witness(tgt->child, group->version, POOL_USE_SETTLE, ref->epoch);
	if (rc != 0)
		return rc;
	dtx_hold(tgt);
	if (tgt->stopping || !map_is(tgt, group->version))
		return tgt->stopping ? -DER_SHUTDOWN : -DER_AGAIN;
	if (dtx_ref_state(cont, ref) == DTX_REF_UNKNOWN)
		return 0;
	rc = vos_dtx_commit_async(cont, &ref->id);
	if (group->lacks && needs == DTX_NEEDS_CLIENT) /* The absent member may ask for the ID when it returns. */
		needs = DTX_NEEDS_EVER;
	if (rc == 0)
		(void)dtx_tell_committed(tgt, group, ref, needs);
	return rc == -DER_NOSPACE || rc == -DER_NOMEM ? -DER_AGAIN : rc; /* there is no way back: who waits for it asks again */
}

MAY_YIELD static int
resolve_alone(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_ref *ref)
{
	struct dtx_group   group;
	enum dtx_ref_state outcome = DTX_REF_COMMITTED;
	enum dtx_needs     needs = DTX_NEEDS_CLIENT;
	daos_unit_oid_t    oid;
	daos_key_t         dkey;
	bool               all;
	int                rc;

	if (!vos_dtx_first_op(cont, &ref->id, &oid, &dkey))
		return empty_drop(tgt, cont, ref);
	rc = dtx_group_find(tgt->child, oid.id_pub, oid.id_shard, &group);
	if (rc != 0 || !group.leads || dtx_attempt_find(tgt, &ref->id) != NULL)
		return rc;
	rc = ask_all(tgt, &group, ref, &all);
	if (rc == 0 && all && dtx_group_is_short(&group) &&
	    group.waits) /* An absent member may lack the write, which would then be unreadable. */
		return 0;
	all = all && !D_PLANTED(D_PLANTED_DROP_LEFT);
	if (rc == 0 && all)
		rc = dtx_part_outcome(tgt, cont, ref, &outcome, &needs);
	if (rc < 0)
		return rc;
	if (outcome == DTX_REF_PREPARED) /* nobody knows yet: look_ult() asks again */
		return 0;
	all = all && outcome == DTX_REF_COMMITTED;
	D_INFO("change " DF_DTI " of a leader before is %s", DP_DTI(&ref->id), all ? "committed" : "dropped");
	return all ? left_commit(tgt, &group, cont, ref, needs) : dtx_drop_everywhere(tgt, &group, cont, oid, ref);
}

struct resolving {
	d_list_t      link;
	struct dtx_id id;
};

static bool
is_resolving(struct dtx_tgt *tgt, const struct dtx_id *id)
{
	struct resolving *other;

	d_list_for_each(other, &tgt->resolving, link)
		if (dtx_id_cmp(&other->id, id) == 0)
			return true;
	return false;
}

/** One at a time for each change: a member that gets it late says no to the first who asks, and yes to the second. */
MAY_YIELD static int
resolve(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_ref *ref)
{
	struct resolving self = {.id = ref->id};
	int              rc;

	while (is_resolving(tgt, &ref->id))
		if (!dtx_pause(tgt->child, PAUSE_NS))
			return -DER_SHUTDOWN;
	if (dtx_ref_state(cont, ref) != DTX_REF_PREPARED)
		return 0;
	d_list_add(&self.link, &tgt->resolving);
	rc = resolve_alone(tgt, cont, ref);
	d_list_del(&self.link);
	return rc;
}

MAY_YIELD int
dtx_settle_one(struct dtx_tgt *tgt, const struct dtx_ref *refs, uint32_t nr)
{
	struct vos_cont *cont;
	int              rc;

	if (nr != 1)
		return -DER_PROTO;
	rc = vos_cont_open(tgt->child->spc_vos, refs->cont, &cont);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = resolve(tgt, cont, refs);
	vos_cont_close(cont);
	return rc;
}

MAY_YIELD static int
settle_all(struct dtx_tgt *tgt)
{
	struct vos_cont *cont;
	struct left      left;
	int              rc = left_list(tgt, &left);

	for (uint32_t i = 0; i < left.nr && rc == 0; i++) {
		rc = vos_cont_open(tgt->child->spc_vos, left.v[i].cont, &cont);
		if (rc == 0) {
			rc = resolve(tgt, cont, &left.v[i]);
			vos_cont_close(cont);
		}
		if (rc == -DER_NONEXIST)
			rc = 0;
	}
	free(left.v);
	return rc;
}

MAY_YIELD int
dtx_settle(struct dtx_tgt *tgt)
{
	uint32_t version;
	int      rc;

	ult_mutex_lock_patiently(&tgt->settle_lock);
	version = tgt->child->spc_pool->sp_map_version;
	dtx_marks_renew(tgt);
	rc = version == 0 ? -DER_AGAIN : settle_all(tgt);
	if (rc == 0)
		tgt->settled = version;
	ult_mutex_unlock(&tgt->settle_lock);
	return rc;
}

/* ---- taking over ---- */

/** What @peer has and we don't was never answered. */
MAY_YIELD static int
drop_unknown(struct dtx_tgt *tgt, struct dtx_peer *peer, uint32_t version, const struct dtx_ref *refs, uint32_t nr)
{
	int rc = 0;

	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		uint32_t state;

		rc = dtx_ref_lookup(tgt, &refs[i], &state);
		if (rc != 0)
			break;
		if (state == DTX_REF_COMMITTED)
			rc = call_until(tgt, version, &peer->who, DTX_COMMIT, &refs[i], 1, NULL);
		else if (state == DTX_REF_UNKNOWN && dtx_attempt_find(tgt, &refs[i].id) == NULL)
			rc = call_until(tgt, version, &peer->who, DTX_DROP, &refs[i], 1, NULL);
	}
	return rc;
}

MAY_YIELD static int
greet(struct dtx_tgt *tgt, struct dtx_peer *peer, uint32_t version)
{
	uint32_t nr = DTX_REF_NR_MAX;
	int      rc = 0;

	while (rc == 0 && nr == DTX_REF_NR_MAX) {
		struct dtx_call_out *out;
		crt_rpc_t           *rpc;

		rc = call_until(tgt, version, &peer->who, DTX_HELLO, NULL, 0, &rpc);
		if (rc != 0)
			return rc;
		out = rpc->cr_output;
		nr = out->refs.iov_len / sizeof(struct dtx_ref);
		rc = drop_unknown(tgt, peer, version, out->refs.iov_buf, nr);
		crt_req_decref(rpc);
	}
	if (rc != 0)
		return rc;
	peer->greeted = version;
	dtx_marks_greeted(tgt);
	return 0;
}

MAY_YIELD int
dtx_take_over(struct dtx_tgt *tgt, const struct dtx_group *group)
{
	int rc = dtx_rewind_check(tgt->child, NULL);

	if (rc == 0)
		dtx_marks_pass_reads(tgt);
	if (rc == 0 && tgt->settled != group->version)
		rc = dtx_settle(tgt);
	for (uint32_t i = 0; i < group->nr && rc == 0; i++) {
		struct dtx_peer *peer = dtx_peer_get(tgt, &group->others[i]);

		if (peer == NULL)
			return -DER_NOMEM;
		if (peer->greeted != group->version)
			rc = greet(tgt, peer, group->version);
	}
	return rc;
}

/* ---- what stays prepared ---- */

/** The leader does not know the write. If it has not waited for this target, it may have committed it and forgotten its ID. */
MAY_YIELD static int
unknown_drop(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_ref *ref, const struct dtx_group *group)
{
	int rc;

	if (!dtx_target_is_told(tgt->child)) /* dtx_target_return() notes the epoch first. */
		return 0;
	rc = group->member && !group->full ? dtx_witness(tgt->child, group->version, POOL_USE_WRITE, DAOS_EPOCH_MAX) : 0;
	return rc != 0 || dtx_ref_state(cont, ref) != DTX_REF_PREPARED ? rc : vos_dtx_abort(cont, &ref->id);
}

/** A leader has not told the end of it: it died, or the news did. */
MAY_YIELD static int
ask_leader(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_ref *ref)
{
	const struct dtx_ref *answer;
	struct dtx_group      group;
	crt_rpc_t            *rpc;
	enum dtx_ref_state    state = DTX_REF_PREPARED;
	int                   rc = dtx_group_of(tgt, cont, &ref->id, &group);

	if (rc != 0 || group.leads || group.leader.rank == CRT_NO_RANK)
		return rc;
	rc = dtx_call(tgt, &group.leader, DTX_ASK, ref, 1, &rpc);
	if (rc != 0)
		return rc;
	answer = ((struct dtx_call_out *)rpc->cr_output)->refs.iov_buf;
	if (((struct dtx_call_out *)rpc->cr_output)->refs.iov_len == sizeof(*answer))
		state = answer->state;
	crt_req_decref(rpc);
	if (!map_is(tgt, group.version) || dtx_ref_state(cont, ref) != DTX_REF_PREPARED || state == DTX_REF_PREPARED)
		return 0;
	if (state != DTX_REF_COMMITTED)
		return unknown_drop(tgt, cont, ref, &group);
	rc = vos_dtx_commit(cont, &ref->id);
	if (rc == 0) /* The leader will forget the ID. An image from before this commit would then drop the write. */
		dtx_rewind_committed(dtx_peer_get(tgt, &group.leader));
	return rc;
}

MAY_YIELD int
dtx_catch_up(struct ds_pool_child *child, struct vos_cont *cont, const uuid_t uuid, const struct dtx_id *id, daos_epoch_t epoch)
{
	struct dtx_tgt  *tgt = child->spc_dtx;
	struct dtx_ref   ref = {.id = *id};
	struct dtx_group group;
	int              rc;

	if (vos_dtx_check(cont, id, &ref.epoch) != VOS_DTX_PREPARED)
		return 0;
	uuid_copy(ref.cont, uuid);
	rc = dtx_group_of(tgt, cont, id, &group);
	if (rc != 0)
		return rc;
	if (group.leads) { /* others have to hear of its end from here */
		rc = dtx_settle_one(tgt, &ref, 1);
	} else if (ref.epoch == epoch) { /* no two changes of a dkey have one epoch */
		rc = vos_dtx_commit_async(cont, id);
	} else {
		rc = ask_leader(tgt, cont, &ref);
	}
	if (vos_dtx_check(cont, id, NULL) != VOS_DTX_PREPARED)
		return 0;
	return rc != 0 ? rc : -DER_AGAIN;
}

MAY_YIELD bool
dtx_pause(struct ds_pool_child *child, uint64_t ns)
{
	struct dtx_tgt *tgt = child->spc_dtx;
	int             value;

	if (!tgt->stopping && ns > 0)
		(void)!ult_eventual_timedwait(&tgt->stop, ns, &value);
	return !tgt->stopping;
}

/** Returns false if a question has failed that may succeed later. */
MAY_YIELD static bool
ask_leaders(struct dtx_tgt *tgt, const struct left *before)
{
	struct vos_cont *cont;
	bool             is_answered = true;

	for (uint32_t i = 0; i < before->nr && !tgt->stopping; i++) {
		if (vos_cont_open(tgt->child->spc_vos, before->v[i].cont, &cont) != 0)
			continue;
		if (dtx_ref_state(cont, &before->v[i]) == DTX_REF_PREPARED)
			is_answered &= !daos_rc_is_transient(ask_leader(tgt, cont, &before->v[i]));
		vos_cont_close(cont);
	}
	return is_answered;
}

/**
 * A returning target drops what is still prepared afterwards, although that may be the last copy of an acknowledged write once its
 * leader has failed. So it repeats failed questions. It does not do that for ever, because other groups may be waiting for it.
 */
MAY_YIELD void
dtx_ask_leaders(struct dtx_tgt *tgt)
{
	uint64_t until_ns = plat_boot_ns() + ASK_NS_MAX;
	uint32_t version = tgt->child->spc_pool->sp_map_version;
	bool     is_over;

	do {
		struct left left;

		is_over = (left_list(tgt, &left) == 0 && ask_leaders(tgt, &left)) || ds_pool_is_stopping(tgt->child->spc_pool);
		free(left.v);
	} while (!is_over && plat_boot_ns() < until_ns && dtx_pause(tgt->child, ASK_PAUSE_NS) && map_is(tgt, version));
}

/** Looks at intervals, and ends when nothing is prepared. */
MAY_YIELD static void
look_ult(void *arg)
{
	struct dtx_tgt *tgt = arg;
	struct left     before;
	int             value;

	while (!tgt->stopping && vos_pool_prepared_nr(tgt->child->spc_vos) > 0) {
		int rc = left_list(tgt, &before);

		(void)!ult_eventual_timedwait(&tgt->stop, LOOK_NS, &value);
		if (rc == 0 && !tgt->stopping && tgt->child->spc_pool->sp_map_version != 0) {
			(void)!dtx_settle(tgt);
			(void)ask_leaders(tgt, &before);
		}
		free(before.v);
	}
	tgt->looking = false;
	ds_pool_child_put(tgt->child);
}

void
dtx_look_after(struct dtx_tgt *tgt)
{
	if (tgt->looking || tgt->stopping)
		return;
	tgt->child->spc_ref++;
	tgt->looking = ult_create(NULL, ULT_POOL_GENERIC, look_ult, tgt, 0, NULL) == 0;
	if (!tgt->looking)
		ds_pool_child_put(tgt->child);
}
