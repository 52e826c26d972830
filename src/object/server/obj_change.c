/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * How a change is carried out, whatever it does: stored once, it is one transaction of VOS. In a group of several members
 * the leader gives it its epoch, judges its conditions, and sends the client's request on; everybody prepares it, and it
 * ends by dtx/dtx_lead.c.
 *
 *     client ── request ──▶ leader ── request, OBJ_RF_MEMBER, epoch ──▶ other members
 *                             │ judge, take room, fill, prepare            │ take room, fill, prepare
 *                             ◀─────────────── checksum of the values ─────┘
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"
#include "dtx/dtx_receipt.h"
#include "dtx/dtx_server.h"
#include "object/obj_split.h"
#include "ult/ult_sched.h"

/* ---- the request to the other members ---- */

/** Does each member read the values from the client's memory? */
static bool
reads_from_client(const struct obj_call *call)
{
	return CRT_OPC_IDX(call->rpc->cr_opc) == OBJ_OPC_UPDATE && ((const struct obj_rw_in *)call->rpc->cr_input)->bulk != NULL;
}

static int
member_request(void *arg, const struct dtx_member *to, uint32_t map_version, daos_epoch_t epoch, crt_rpc_t **ret_rpc)
{
	struct obj_call *call = arg;
	crt_endpoint_t   ep = {.ep_rank = to->rank, .ep_tag = OBJ_TAG_OF_TGT(to->tgt_idx)};
	struct obj_hdr  *hdr;
	int              rc = crt_req_create(dss_self()->dx_ctx, &ep, call->rpc->cr_opc, ret_rpc);

	if (rc != 0)
		return rc;
	/* Its parts are borrowed from the client's request, which stays until this one has ended. */
	memcpy((*ret_rpc)->cr_input, call->member_in != NULL ? call->member_in : call->rpc->cr_input,
	       obj_opc_in_bytes(CRT_OPC_IDX(call->rpc->cr_opc)));
	hdr = (*ret_rpc)->cr_input;
	hdr->flags = (hdr->flags & (OBJ_RF_QUIET | OBJ_RF_CSUM | OBJ_RF_AGGREGATE | OBJ_RF_LATE)) | OBJ_RF_MEMBER |
		     OBJ_RF_RECEIPTS | (call->cells ? OBJ_RF_CELLS : 0);
	if (D_PLANTED(D_PLANTED_OLD_LEADER)) /* The member would not know whose receipts these are. */
		hdr->flags &= ~(uint32_t)OBJ_RF_RECEIPTS;
	hdr->settled = dtx_write_receipts(call->hdl->sch_pool, to, false).held;
	hdr->conds = 0;
	hdr->map_version = map_version;
	hdr->epoch = epoch;
	hdr->dti = call->dti;
	if (ult_sched_ready_nr(ULT_POOL_IO) > 0 && !reads_from_client(call)) /* Other requests are about to run. */
		crt_req_set_more(*ret_rpc);
	return 0;
}

static int
member_answer(void *arg, crt_rpc_t *rpc, uint32_t *ret_csum)
{
	const struct obj_call *call = arg;
	const struct obj_rhdr *hdr = rpc->cr_output;
	struct dtx_member      from = {rpc->cr_ep.ep_rank, rpc->cr_ep.ep_tag - OBJ_TAG_OF_TGT(0)};

	*ret_csum = hdr->csum;
	if (hdr->rc == 0 && hdr->map_version == OBJ_REPLY_RECEIPTS)
		return dtx_write_check(call->hdl->sch_pool, &from, (struct dtx_receipts){hdr->receipt_given, hdr->receipt_held});
	if ((hdr->rc == -DER_UNREACH || hdr->rc == -DER_TIMEDOUT) && reads_from_client(call))
		return -hdr->rc;
	return hdr->rc;
}

static void
members_have_it(void *arg)
{
	struct obj_call *call = arg;

	if (!call->part) /* its answer was the promise */
		obj_call_answer(call, 0);
}

static const struct dtx_request_ops member_ops = {.make = member_request, .answer = member_answer, .stored = members_have_it};

/* ---- carrying out ---- */

/** Is @rc a final refusal that rests on the state of the object? */
static bool
is_verdict(int rc)
{
	return rc == -DER_EXIST || rc == -DER_NONEXIST || rc == OBJ_RC_SPLIT || rc == OBJ_RC_CROWDED;
}

/** Must the change wait for the earlier ones that it overlaps? The split of an object overlaps all changes. */
static bool
is_conditional(const struct obj_call *call, const struct obj_body *body)
{
	return body->conditional || call->assumes_unsplit;
}

/** A leader before this one sent the same change, which has ended here meanwhile: @rc is about that one, and no answer. */
static int
unless_overtaken(const struct obj_call *call, int rc)
{
	if (call->member || (!is_verdict(rc) && rc != -DER_ALREADY))
		return rc;
	return vos_dtx_check(obj_call_vos(call), &call->dti, NULL) == VOS_DTX_UNKNOWN ? rc : -DER_TX_BUSY;
}

/**
 * A member checks this after its last wait. While it received and wrote the values, it may have told a leader that it lacks the
 * write, or has aborted it. That leader relies on the reply.
 */
static int
member_may_store(const struct obj_call *call)
{
	const struct ds_pool_child *child = call->hdl->sch_pool;

	if (dtx_was_dropped(child, &call->dti, call->epoch))
		return -DER_CANCELED;
	return call->in->map_version == child->spc_pool->sp_map_version || D_PLANTED(D_PLANTED_OLD_LEADER) ? 0 : -DER_STALE;
}

MAY_YIELD int
obj_carry_out(struct obj_call *call, const struct obj_body *body, uint64_t flags, enum vos_dtx_how how, struct dtx_lead *lead,
	      uint32_t *ret_csum)
{
	struct vos_io  *io = NULL;
	struct vos_dtx *dtx;
	int             rc = vos_dtx_begin(obj_call_vos(call), &call->dti, call->epoch, &dtx), end_rc;

	if (rc != 0)
		return unless_overtaken(call, rc);
	D_ASSERT(how != VOS_DTX_ROLLBACK);
	D_ASSERT(how == VOS_DTX_PREPARE || lead == NULL || dtx_lead_is_alone(lead)); /* others have it to prepare, too */
	if (call->note.iov_len > 0)
		vos_dtx_set_note(dtx, call->note.iov_buf, call->note.iov_len);
	/* A change that has waited here must not overwrite what the successor of its client wrote after closing the handle. */
	rc = call->hdl->sch_closed && !call->member ? -DER_NO_HDL : 0;
	if (rc == 0 && call->is_counted) /* The repeated request fetches a dropped handle again, if it is still open. */
		rc = call->hdl->sch_dropped ? -DER_AGAIN : obj_call_check_timeline(call);
	if (rc == 0 && UNLIKELY(call->assumes_unsplit) && !call->member)
		rc = obj_split_admit(call);
	if (rc == 0)
		rc = body->judge(call, dtx, flags, &io);
	if (rc == 0 && lead != NULL && body->join != NULL) {
		rc = body->join(call, lead);
		call->is_other_full = rc == -DER_NOSPACE;
	}
	if (rc == 0 && lead != NULL && how == VOS_DTX_PREPARE) /* also if there are no others: a part may get some before it ends */
		dtx_lead_send(lead, &member_ops, call);
	if (rc == 0 && body->fill != NULL)
		rc = body->fill(call, dtx, io, ret_csum);
	if (rc == 0)
		rc = vos_dtx_write_values(dtx, how);
	if (rc == 0 && call->member)
		rc = member_may_store(call);
	obj_order_leave(call);
	end_rc = vos_dtx_end(dtx, rc == 0 ? how : VOS_DTX_ROLLBACK);
	return unless_overtaken(call, rc != 0 ? rc : end_rc);
}

/** What an answer or a change here depends on has an end, or is being given one. */
MAY_YIELD int
obj_call_await(struct obj_call *call, int rc)
{
	struct dtx_id id;

	if (rc != -DER_INPROGRESS || !call->joint)
		return rc;
	vos_dtx_blocker(obj_call_vos(call), &id);
	rc = dtx_await(call->hdl, &id);
	if (rc == -DER_DATA_LOSS && call->copies) /* The key is only in doubt, and the copy would mark it as lost. */
		return -DER_AGAIN;
	return rc == 0 ? OBJ_CALL_REPEAT : rc;
}

static MAY_YIELD int
lead_change(struct obj_call *call, const struct obj_body *body)
{
	struct dtx_lead lead;
	uint32_t        csum = 0;
	bool            alone;
	int             rc, end_rc;

	D_ASSERT(call->joint && !call->member);
	rc = dtx_lead_begin(&lead, call->hdl, &call->dti, obj_call_group(call), body->dkey, is_conditional(call, body));
	if (rc != 0)
		return rc;
	D_ASSERT(lead.att.epoch != 0);
	if (body->pair[0] != NULL)
		dtx_lead_narrow(&lead, body->pair);
	/*
	 * The request may have waited for a silent member, while its client gave up and sent its next write. It must not cover
	 * that.
	 */
	if (obj_resend_is_settled(&call->tls->resend, &call->dti))
		return dtx_lead_end(&lead, -DER_CANCELED, 0);
	call->epoch = call->out->epoch = lead.att.epoch;
	alone = dtx_lead_is_alone(&lead);
	rc = obj_carry_out(call, body, 0, alone ? VOS_DTX_COMMIT : VOS_DTX_PREPARE, &lead, &csum);
	if (rc == -DER_INPROGRESS && lead.ops == NULL) { /* it depends on something prepared: before others wait for this, ask */
		struct dtx_id id;

		vos_dtx_blocker(obj_call_vos(call), &id);
		(void)!dtx_lead_end(&lead, rc, 0);
		if (body->ended != NULL)
			body->ended(call, &lead, -DER_CANCELED);
		rc = dtx_await(call->hdl, &id);
		return rc == 0 ? OBJ_CALL_REPEAT : rc;
	}
	end_rc = dtx_lead_end(&lead, rc, csum);
	call->is_other_full |= rc == 0 && end_rc == -DER_NOSPACE;
	if (body->ended != NULL)
		body->ended(call, &lead, end_rc);
	return end_rc;
}

static MAY_YIELD int
member_change(struct obj_call *call, const struct obj_body *body)
{
	uint32_t csum = 0;
	int      rc;

	D_ASSERT(call->epoch == call->in->epoch); /* the leader commits it by that */
	rc = obj_carry_out(call, body, VOS_UPDATE_JUDGED, VOS_DTX_PREPARE, NULL, &csum);
	if (rc == -DER_EXIST || rc == -DER_ALREADY) { /* another copy of the request was faster */
		rc = obj_member_begin(call);
		return rc == 0 && !call->replayed ? -DER_AGAIN : rc;
	}
	call->out->csum = csum;
	if (rc == 0)
		dtx_stored(call->hdl->sch_pool);
	return rc;
}

static MAY_YIELD int
plain_change(struct obj_call *call, const struct obj_body *body)
{
	uint32_t csum = 0;
	int      rc;

	dtx_plain(call->hdl->sch_pool, 1);
	obj_order_enter(call, body->dkey);
	obj_order_wait(call, body->dkey, is_conditional(call, body));
	rc = obj_carry_out(call, body, 0, VOS_DTX_COMMIT, NULL, &csum);
	obj_order_leave(call);
	dtx_plain(call->hdl->sch_pool, -1);
	return rc;
}

MAY_YIELD int
obj_change_run(struct obj_call *call, const struct obj_body *body)
{
	uint32_t version;
	int      rc;

	if (call->member)
		return member_change(call, body);
	/* The first transaction may have come while this change waited for space. */
	call->joint = call->joint || dtx_is_watching(call->hdl->sch_pool);
	if (!call->joint)
		return plain_change(call, body);
	if (!d_list_empty(&call->tls->pending)) /* Earlier writes may have begun before that transaction. */
		obj_order_wait(call, body->dkey, is_conditional(call, body));
	do {
		version = call->hdl->sch_pool->spc_pool->sp_map_version;
		rc = lead_change(call, body);
	} while (rc == OBJ_CALL_REPEAT);
	if (is_verdict(rc)) { /* a condition does not hold: that is something read */
		int lease_rc = dtx_lease(call->hdl->sch_pool, call->in->oid, version);

		rc = lease_rc != 0 ? lease_rc : rc;
	}
	return rc;
}

/* ---- a member's part ---- */

/** Is the request the group's leader's, and under our map? */
MAY_YIELD static int
check_leader(struct obj_call *call)
{
	struct ds_pool  *pool = call->hdl->sch_pool->spc_pool;
	uint32_t         version = pool->sp_map_version;
	struct dtx_group group;
	int              rc;

	call->out->map_version = version;
	if (D_PLANTED(D_PLANTED_OLD_LEADER) && call->in->map_version <= version)
		return 0;
	if (call->in->map_version < version)
		return -DER_STALE;
	if (call->in->map_version > version) {
		ds_pool_behind(pool);
		return -DER_AGAIN;
	}
	rc = dtx_group_find(call->hdl->sch_pool, call->in->oid.id_pub, obj_call_group(call).id_shard, &group);
	if (rc == 0 && (group.version != version || group.leader.rank != call->rpc->cr_ep.ep_rank))
		rc = -DER_AGAIN;
	if (rc == 0 && dtx_member_is_stale(call->hdl->sch_pool, &group))
		rc = -DER_AGAIN;
	call->leader = group.leader;
	if (rc == 0 && group.lacks)
		rc = dtx_witness(call->hdl->sch_pool, version, POOL_USE_WRITE, DAOS_EPOCH_MAX); /* The leader reports the epoch. */
	return rc;
}

MAY_YIELD int
obj_member_begin(struct obj_call *call)
{
	daos_epoch_t       epoch = 0;
	enum vos_dtx_state state;
	int                rc;

	if (call->rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	if (call->hdl->sch_pool->spc_dtx == NULL)
		return -DER_NOTSUPPORTED;
	call->cells = (call->in->flags & OBJ_RF_CELLS) != 0;
	rc = check_leader(call);
	if (rc == 0)
		rc = dtx_rewind_check(call->hdl->sch_pool, &call->leader);
	if (rc == 0 && (call->in->flags & OBJ_RF_RECEIPTS))
		rc = dtx_write_check(call->hdl->sch_pool, &call->leader, (struct dtx_receipts){.held = call->in->settled});
	if (rc == 0 && call->in->map_version != call->hdl->sch_pool->spc_pool->sp_map_version) /* it has changed meanwhile */
		rc = check_leader(call);
	if (rc != 0)
		return rc;
	dtx_asked_by(call->hdl->sch_pool, &call->leader);
	call->dti = call->in->dti;
	call->epoch = call->in->epoch;
	if (dtx_was_dropped(call->hdl->sch_pool, &call->dti, call->epoch))
		return -DER_CANCELED;
	state = vos_dtx_check(obj_call_vos(call), &call->dti, &epoch);
	call->replayed = state != VOS_DTX_UNKNOWN && epoch == call->epoch;
	if (call->replayed) /* it may be on its way to the log still */
		return vos_cont_wait_durable(obj_call_vos(call));
	if (state == VOS_DTX_PREPARED) /* an earlier attempt; a later one never comes before it */
		return epoch > call->epoch ? -DER_CANCELED : vos_dtx_abort(obj_call_vos(call), &call->dti);
	return state == VOS_DTX_COMMITTED ? -DER_ALREADY : 0;
}
