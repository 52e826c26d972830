/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Transactions of several groups. The leader of the first group decides: it gives the transaction its epoch, and asks the leaders
 * of the others to store their parts. Each has its group prepare the part, and promises that only the decider's word ends it.
 * With all promises the decider commits its own part as any change; with that the transaction is committed.
 *
 *     client ──▶ decider ── part, epoch ──▶ leaders of other groups ──▶ their members
 *                   ◀─────── promised ────────┘
 *                commits its part
 *                   ─────── the outcome ─────▶ they commit theirs
 *
 * A part's record notes who decides. Whoever finds one that nobody carries out any more asks there. What the leader of that group
 * does not know was never committed. So the id of a transaction stays in its decider's group until all parts are committed
 * durably, by all who could lead them. The decider hears that from each itself: a leader that has started again does not know.
 * A part that only reads, and that nobody carries out any more, is dropped without asking.
 *
 * Invariants, checked by dtx_lead_check_invariants():
 *  1. A participant reports its part as prepared (`promised`) when all members of its group have the part, and no earlier write of
 *     its dkey is in flight.
 *  2. A part's epoch is later than all writes and reads of its dkey. Otherwise the coordinator chooses a later epoch.
 *  3. An attempt waits only for attempts with earlier epochs, so there is no deadlock.
 *  4. A prepared part that writes is dropped only when no member of the coordinator's group has the transaction or will accept it.
 *     The exception is an accepted loss that has left that group without replicas: see lost-coordinator-drops-a-part.
 *
 * The check function, in dtx_lead.c, asserts the local half of invariant 1 and the order of epochs behind invariant 3.
 * tests/unit/dtx/dtx_parts_test.c covers the rest.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "dtx/dtx_internal.h"
#include "engine/engine_stall.h"
#include "platform/platform.h"

#define ASK_NS   (1 * NSEC_PER_SEC)
#define PAUSE_NS (50 * NSEC_PER_MSEC)

struct dtx_id
dtx_part_id(const struct dtx_id *id, uint32_t part)
{
	struct dtx_id part_id = *id;

	part_id.uuid[DTX_ID_CLIENT_BYTES] ^= (unsigned char)(part >> 8);
	part_id.uuid[DTX_ID_CLIENT_BYTES + 1] ^= (unsigned char)part;
	return part_id;
}

/* ---- reading ---- */

/** Whatever becomes of this engine, nobody changes anything before @epoch afterwards. */
MAY_YIELD static int
keep_view(struct ds_pool_child *child, daos_unit_oid_t oid, daos_epoch_t epoch)
{
	struct dtx_group group;
	int              rc = dtx_group_find(child, oid.id_pub, oid.id_shard, &group);

	if (rc == 0 && !group.leads) /* The new leader may have asked for this engine's clock already. */
		return -DER_STALE;
	for (uint32_t i = 0; i < group.nr && rc == 0; i++) {
		struct dtx_peer *peer = dtx_peer_get(child->spc_dtx, &group.others[i]);

		if (peer == NULL)
			return -DER_NOMEM;
		if (peer->clock + DTX_AHEAD < epoch && dtx_call(child->spc_dtx, &peer->who, DTX_PING, NULL, 0, NULL) != 0)
			rc = -DER_AGAIN;
	}
	return rc != 0 ? rc : vos_pool_epoch_reserve(child->spc_vos, epoch);
}

MAY_YIELD int
dtx_read_begin(struct ds_pool_child *child, const uuid_t cont, daos_unit_oid_t oid, const daos_key_t *dkey, daos_epoch_t *epoch)
{
	struct dtx_tgt    *tgt = child->spc_dtx;
	struct dtx_attempt self = {.oid = oid, .dkey_hash = dkey == NULL ? 0 : pl_dkey_hash(oid.id_pub, dkey) | 1};
	int                rc = dtx_watch(child);

	if (rc != 0)
		return rc;
	dtx_marks_renew(tgt);
	if (*epoch == 0)
		*epoch = hlc_get(dss_hlc(child->spc_pool->sp_engine));
	else if (hlc_merge(dss_hlc(child->spc_pool->sp_engine), *epoch) != 0)
		return -DER_TX_RESTART; /* the clocks of the engines are too far apart, for now */
	uuid_copy(self.cont, cont);
	self.epoch = *epoch + 1; /* a change at the same epoch is seen, too */
	rc = keep_view(child, oid, *epoch);
	if (rc != 0)
		return rc;
	dtx_wait_before(tgt, &self);
	if (dtx_changed_at(tgt, &oid, self.dkey_hash) > *epoch || dtx_has_later_part(tgt, &self))
		return -DER_TX_RESTART; /* a part is under way still when its client has the answer */
	dtx_mark_read(tgt, &oid, self.dkey_hash, *epoch);
	return 0;
}

int
dtx_read_check(const struct ds_pool_child *child, daos_unit_oid_t oid, const daos_key_t *dkey, daos_epoch_t epoch)
{
	uint64_t hash = dkey == NULL ? 0 : pl_dkey_hash(oid.id_pub, dkey) | 1;

	return dtx_changed_at(child->spc_dtx, &oid, hash) > epoch ? -DER_TX_RESTART : 0;
}

/* ---- a part, at its group's leader ---- */

/** What is here of an earlier attempt goes first: its decider has given it up. */
MAY_YIELD static int
older_end(struct dtx_lead *lead, const struct dtx_id *id, daos_epoch_t epoch)
{
	struct dtx_attempt *att = dtx_attempt_find(lead->tgt, id);
	struct dtx_ref      ref = {.id = *id};
	daos_epoch_t        at = 0;

	if (att != NULL) {
		struct dtx_lead *old = CONTAINER_OF(att, struct dtx_lead, att);

		if (att->epoch >= epoch)
			return att->epoch > epoch ? -DER_CANCELED : old->promised ? -DER_ALREADY
										  : -DER_INPROGRESS;
		dtx_part_decide(old, DTX_REF_UNKNOWN);
		return -DER_INPROGRESS;
	}
	switch (vos_dtx_check(lead->hdl->sch_vos, id, &at)) {
	case VOS_DTX_COMMITTED:
		return at == epoch ? -DER_ALREADY : -DER_CANCELED;
	case VOS_DTX_PREPARED:
		if (at >= epoch) /* a leader before us took it: a later attempt replaces it */
			return at > epoch ? -DER_CANCELED : -DER_TX_BUSY;
		ref.epoch = at;
		uuid_copy(ref.cont, lead->hdl->sch_cont_uuid);
		return dtx_drop_everywhere(lead->tgt, &lead->group, lead->hdl->sch_vos, lead->att.oid, &ref);
	default:
		return 0;
	}
}

MAY_YIELD int
dtx_part_begin(struct dtx_lead *lead, struct ds_cont_hdl *hdl, const struct dtx_id *id, daos_unit_oid_t oid, const daos_key_t *dkey,
	       daos_epoch_t epoch)
{
	int rc = dtx_watch(hdl->sch_pool);

	if (rc == 0)
		rc = dtx_lead_prepare(lead, hdl, id, oid, dkey);
	if (rc == 0)
		rc = older_end(lead, id, epoch);
	if (rc != 0)
		return rc;
	if (!D_PLANTED(D_PLANTED_PART_ANY_EPOCH) && (epoch <= dtx_changed_at(lead->tgt, &oid, lead->att.dkey_hash) ||
						     epoch <= dtx_read_at(lead->tgt, &oid, lead->att.dkey_hash)))
		return -DER_TX_BUSY; /* too early: the decider takes a later one */
	rc = dtx_attempt_open_at(lead->tgt, &lead->att, epoch);
	if (rc == 0) {
		ult_eventual_init(&lead->decided);
		lead->outcome = DTX_REF_PREPARED;
		dtx_wait_before(lead->tgt, &lead->att);
	}
	return rc;
}

void
dtx_part_decide(struct dtx_lead *lead, enum dtx_ref_state outcome)
{
	D_ASSERT(outcome == DTX_REF_COMMITTED || outcome == DTX_REF_UNKNOWN);
	lead->outcome = outcome;
	if (!ult_eventual_is_set(&lead->decided))
		ult_eventual_set(&lead->decided, 0);
}

/** Its members may have what its leader lacks, and would commit it if that were lost. Invariant 4. */
MAY_YIELD static int
decider_drop(struct dtx_tgt *tgt, const struct dtx_group *group, const struct dtx_ref *ref)
{
	struct dtx_member self = dtx_member_self(tgt->child);
	int               rc = group->member ? dtx_call(tgt, &self, DTX_DROP, ref, 1, NULL) : 0;

	for (uint32_t i = 0; i < group->nr && rc == 0; i++)
		rc = dtx_call(tgt, &group->others[i], DTX_DROP, ref, 1, NULL);
	return rc == 0 && tgt->child->spc_pool->sp_map_version != group->version ? -DER_STALE : rc;
}

/** One who leads the decider's group by now says what became of it. PREPARED: nobody knows yet. */
MAY_YIELD static enum dtx_ref_state
decider_ask(struct dtx_tgt *tgt, const struct dtx_note *note, const uuid_t cont, daos_epoch_t epoch)
{
	struct dtx_ref        ref = {.id = note->id, .epoch = epoch};
	const struct dtx_ref *answer;
	enum dtx_ref_state    state = DTX_REF_PREPARED;
	struct dtx_group      group;
	crt_rpc_t            *rpc;

	uuid_copy(ref.cont, cont);
	if (D_PLANTED(D_PLANTED_PART_ALONE))
		return DTX_REF_COMMITTED;
	if (dtx_group_find(tgt->child, note->oid.id_pub, note->oid.id_shard, &group) != 0)
		return state;
	if (group.vacant) /* It gets a leader only in a migration, which waits for all parts to end. */
		return DTX_REF_UNKNOWN;
	if (group.leader.rank == CRT_NO_RANK || dtx_call(tgt, &group.leader, DTX_OUTCOME, &ref, 1, &rpc) != 0)
		return state;
	answer = ((struct dtx_call_out *)rpc->cr_output)->refs.iov_buf;
	if (((struct dtx_call_out *)rpc->cr_output)->refs.iov_len == sizeof(*answer))
		state = answer->state;
	crt_req_decref(rpc);
	return state == DTX_REF_UNKNOWN && decider_drop(tgt, &group, &ref) != 0 ? DTX_REF_PREPARED : state;
}

MAY_YIELD int
dtx_part_outcome(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_ref *ref, enum dtx_ref_state *ret_state,
		 enum dtx_needs *ret_needs)
{
	struct dtx_note note;
	d_iov_t         iov;

	vos_dtx_get_note(cont, &ref->id, &iov);
	if (iov.iov_len == 0)
		return 0;
	if (iov.iov_len != sizeof(note))
		return -DER_DF_INVAL;
	memcpy(&note, iov.iov_buf, sizeof(note));
	*ret_needs = daos_obj_id_is_nil(note.oid.id_pub) ? DTX_NEEDS_EVER : DTX_NEEDS_NOBODY;
	if (*ret_needs == DTX_NEEDS_NOBODY)
		*ret_state = decider_ask(tgt, &note, ref->cont, ref->epoch);
	return 0;
}

/** Errors: AGAIN the decider's group waits for absent members or cells | DATA_LOSS it is lost, and that is not accepted yet */
static int
decider_check(struct dtx_tgt *tgt, const struct dtx_note *note)
{
	struct dtx_group group;

	if (dtx_group_find(tgt->child, note->oid.id_pub, note->oid.id_shard, &group) != 0)
		return 0;
	if (group.waits)
		return -DER_AGAIN;
	return group.leader.rank == CRT_NO_RANK ? -DER_DATA_LOSS : 0;
}

int
dtx_part_doubt(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_id *id)
{
	struct dtx_note note;
	d_iov_t         iov;

	vos_dtx_get_note(cont, id, &iov);
	if (iov.iov_len != sizeof(note))
		return -DER_AGAIN;
	memcpy(&note, iov.iov_buf, sizeof(note));
	return daos_obj_id_is_nil(note.oid.id_pub) ? -DER_AGAIN : decider_check(tgt, &note) ?: -DER_AGAIN;
}

/** An attempt holds up snapshots and readers. So a part whose decider is out of service stays only prepared, as after a restart. */
MAY_YIELD void
dtx_part_end(struct dtx_lead *lead, const struct dtx_note *note)
{
	enum dtx_ref_state state;
	int                value;

	D_ASSERT(lead->promised && lead->att.epoch != 0); /* invariant 1 */
	while (lead->outcome == DTX_REF_PREPARED && !lead->tgt->stopping) {
		if (ult_eventual_timedwait(&lead->decided, ASK_NS, &value) == 0)
			continue;
		dss_wait_has_reason();
		state = decider_ask(lead->tgt, note, lead->att.cont, lead->att.epoch);
		if (lead->outcome == DTX_REF_PREPARED) /* the decider may have told it meanwhile */
			lead->outcome = state;
		if (decider_check(lead->tgt, note) != 0)
			break;
	}
	dtx_part_finish(lead);
}

/* ---- the outcome, from the decider ---- */

/** With success the decider knows who has the part: the members by its own map. */
MAY_YIELD int
dtx_part_told(struct dtx_tgt *tgt, const struct dtx_ref *refs, uint32_t nr)
{
	const struct dtx_ref *ref = refs;
	struct dtx_attempt   *att;
	struct vos_cont      *cont;
	uint32_t              version = tgt->child->spc_pool->sp_map_version;
	int                   rc;

	if (nr != 1 || (ref->state != DTX_REF_COMMITTED && ref->state != DTX_REF_UNKNOWN))
		return -DER_PROTO;
	rc = vos_cont_open(tgt->child->spc_vos, ref->cont, &cont);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	att = dtx_attempt_find(tgt, &ref->id);
	if (att != NULL && att->epoch == ref->epoch) {
		dtx_part_decide(CONTAINER_OF(att, struct dtx_lead, att), ref->state);
		dtx_attempt_wait(att);
	} else if (dtx_ref_state(cont, ref) == DTX_REF_PREPARED) { /* of a leader before us */
		rc = dtx_settle(tgt);
	}
	if (rc == 0 && (dtx_ref_state(cont, ref) == DTX_REF_PREPARED || tgt->child->spc_pool->sp_map_version != version))
		rc = -DER_AGAIN;
	vos_cont_close(cont);
	return rc;
}

/* ---- the decider tells ---- */

struct telling {
	struct dtx_tgt  *tgt;
	struct dtx_told *told; /**< keeps the id; NULL: nothing was committed */
	struct dtx_ref   ref;
	uint32_t         nr;
	daos_unit_oid_t  parts[]; /**< by number, from 1 on */
};

MAY_YIELD static int
tell_part(struct telling *t, uint32_t i)
{
	struct dtx_ref   ref = t->ref;
	struct dtx_group group;
	int              rc = dtx_group_find(t->tgt->child, t->parts[i].id_pub, t->parts[i].id_shard, &group);

	ref.id = dtx_part_id(&t->ref.id, i + 1);
	if (rc != 0 || group.leader.rank == CRT_NO_RANK)
		return rc != 0 ? rc : -DER_AGAIN;
	rc = dtx_call(t->tgt, &group.leader, DTX_END, &ref, 1, NULL);
	if (rc == 0 && t->told != NULL)
		dtx_tell_part(t->tgt, &group, &ref, t->told);
	return rc;
}

MAY_YIELD static void
telling_ult(void *arg)
{
	struct telling *t = arg;
	int             value;

	D_ASSERT(t->nr > 0 && (t->told == NULL || t->ref.state == DTX_REF_COMMITTED));
	for (uint32_t i = 0; i < t->nr && !t->tgt->stopping; i++) {
		while (tell_part(t, i) != 0 && !t->tgt->stopping && t->told != NULL) /* who is not told that it was dropped asks */
			(void)!ult_eventual_timedwait(&t->tgt->stop, PAUSE_NS, &value);
	}
	if (t->told != NULL) /* when it stops nothing is forgotten any more */
		dtx_told_confirmed(t->tgt, t->told);
	ds_pool_child_put(t->tgt->child);
	free(t);
}

void
dtx_tell_parts(struct dtx_lead *lead, const daos_unit_oid_t *parts, uint32_t nr, bool committed)
{
	struct telling *t = parts == NULL ? NULL : malloc(sizeof(*t) + nr * sizeof(t->parts[0]));

	if (t == NULL) { /* they ask, and the id stays */
		if (committed && lead->told != NULL) {
			lead->told->needs = DTX_NEEDS_EVER;
			dtx_told_confirmed(lead->tgt, lead->told);
		}
		return;
	}
	*t = (struct telling){
		.tgt = lead->tgt,
		.told = committed ? lead->told : NULL,
		.nr = nr,
		.ref = {.id = lead->att.id, .epoch = lead->att.epoch, .state = committed ? DTX_REF_COMMITTED : DTX_REF_UNKNOWN}};
	uuid_copy(t->ref.cont, lead->att.cont);
	memcpy(t->parts, parts, nr * sizeof(t->parts[0]));
	lead->tgt->child->spc_ref++;
	if (ult_create(NULL, ULT_POOL_GENERIC, telling_ult, t, 0, NULL) != 0) {
		if (t->told != NULL) {
			t->told->needs = DTX_NEEDS_EVER;
			dtx_told_confirmed(lead->tgt, t->told);
		}
		ds_pool_child_put(lead->tgt->child);
		free(t);
	}
}
