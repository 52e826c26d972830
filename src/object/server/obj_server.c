/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * The object service: one shard's part of each operation, carried out by the target that holds the
 * shard. A handler is a straight line: begin (who, where, when), check the descriptors, let VOS do it,
 * reply.
 *
 * Invariants, checked by obj_call_check_invariants():
 *  1. A handler reads only the header of a request until obj_call_begin() has accepted the request.
 *  2. A write gets its epoch from this engine's clock, after the engine has looked for an earlier copy of the request. The write's
 *     ID becomes durable with its data, in one transaction of the container.
 *  3. The engine replies to a write after the write is durable (vos_dtx_end()). A crash cannot undo other writes that a reply
 *     reveals, because obj_call_end() waits for them.
 *  4. A handler returns all that it has borrowed from VOS before it sends the reply. Replies own their memory.
 *
 * The check function asserts the state that invariants 1 and 2 leave in the call. tests/unit/object/object_restart_test.c covers
 * repeated requests and durability across restarts.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"
#include "object/ec/ec_server.h"
#include "object/obj_changes.h"
#include "object/server/obj_metrics.h"
#include "object/server/obj_peer.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <daos_errno.h>
#include "base/errno_map.h"
#include "base/invariants.h"
#include "base/log.h"
#include "base/planted.h"
#include "dtx/dtx_receipt.h"
#include "base/release.h"
#include "base/uuid.h"
#include "container/cont_notice.h"
#include "dtx/dtx_server.h"
#include "placement/pl_class.h"
#include "platform/platform.h"
#include "security/sec_capas.h"
#include "ult/ult_sched.h"
#include "vos/vos_changes.h"
#include "vos/vos_draft.h"

#define OBJ_RESEND_ENDED_MAX  8192
#define OBJ_RESEND_CLIENT_MAX 16384

/** How long the ids of changes are kept for clients that don't say that they are settled: longer than these ask again. */
#define OBJ_ID_LIFE_NS   (OBJ_RESEND_NS_MAX + 60 * NSEC_PER_SEC)
#define OBJ_SWEEP_EACH   64u  /**< changes of a target */
#define OBJ_SWEEP_IDS    128u /**< more than came since the last time, so that few stay */
#define OBJ_SWEEP_REPEAT 16u  /**< slices of that many, while they find IDs that a failure has left behind */

#define OBJ_RECLAIM_SHARE  4u /**< between two tries of a change without space, reclaiming gets so many times as long as one took */
#define OBJ_GAIN_BYTES     (4u << 20) /**< Enough for the largest append. A trickle of garbage must not end the wait. */
#define OBJ_RECLAIM_NS_MAX NSEC_PER_SEC

#define PACED_ROUND_NR 2u /**< see obj_pace_rebuild() */

static_assert(OBJ_TAG_OF_TGT(0) == DSS_TAG_TGT0, "clients know where targets listen");

/** The module's data for an engine. */
struct obj_module {
	_Atomic bool set_up; /**< pools are open: a handle that is not known now is not known at all */
};

/* ---- per-xstream data ---- */

static void *
tls_init(struct dss_xstream *dx)
{
	struct obj_tls *tls = calloc(1, sizeof(*tls));

	if (tls == NULL)
		return NULL;
	obj_resend_init(&tls->resend, OBJ_RESEND_ENDED_MAX, OBJ_RESEND_CLIENT_MAX);
	tls->metrics = obj_metrics_open(dx->dx_engine, dx->dx_tgt_id);
	obj_pace_init(&tls->pace);
	ult_mutex_init(&tls->bufs_lock);
	d_list_init(&tls->aggregators);
	d_list_init(&tls->pending);
	obj_leases_init(&tls->leases);
	obj_read_leases_init(&tls->read_leases);
	return tls;
}

static MAY_YIELD void
tls_fini(struct dss_xstream *dx, void *data)
{
	struct obj_tls *tls = data;

	obj_ec_aggregators_free(tls);
	obj_leases_fini(&tls->leases);
	obj_read_leases_fini(&tls->read_leases);
	obj_resend_fini(&tls->resend);
	free(tls->metrics);
	free(tls);
}

static struct dss_module_key obj_module_key = {
    .name = "obj", .tags = DSS_HAS_TGT, .init = tls_init, .fini = tls_fini};

struct obj_tls *
obj_tls_own(void)
{
	return dss_module_tls(&obj_module_key);
}

struct obj_leases *
obj_leases_own(void)
{
	return &((struct obj_tls *)dss_module_tls(&obj_module_key))->leases;
}

struct obj_read_leases *
obj_read_leases_own(void)
{
	return &((struct obj_tls *)dss_module_tls(&obj_module_key))->read_leases;
}

struct obj_pace *
obj_pace_own(void)
{
	return &((struct obj_tls *)dss_module_tls(&obj_module_key))->pace;
}

/**
 * A round of copying holds back the reclaiming of space, so writers that lack space end it. Each new round lasts twice as long, and
 * those writers wait or fail meanwhile. After PACED_ROUND_NR such rounds, a quick end of the copy helps them more than a throttle.
 */
MAY_YIELD uint64_t
obj_pace_rebuild(const uuid_t pool)
{
	struct ds_pool_child *child = ds_pool_child_lookup(pool);
	bool                  is_urgent = child != NULL && child->spc_pool->sp_crowded_nr >= PACED_ROUND_NR;

	if (child != NULL)
		ds_pool_child_put(child);
	return is_urgent ? obj_pace_begin_now(obj_pace_own()) : obj_pace_begin(obj_pace_own());
}

/* ---- begin and end of a request ---- */

/** Of a request between obj_call_begin(), which said yes, and obj_call_end(): it is where its shard is. */
static void
call_check(const struct obj_call *call)
{
	D_ASSERT_TGT_XS();
	D_ASSERT(call->hdl != NULL && call->hdl->sch_pool->spc_tgt_idx == (uint32_t)dss_self()->dx_tgt_id);
	D_ASSERT(!call->replayed);
}

static int
check_access(const struct obj_call *call, enum obj_access access)
{
	uint64_t need = access == OBJ_CHANGES ? SEC_CONT_CAPA_WRITE_DATA : SEC_CONT_CAPA_READ_DATA;

	if (UNLIKELY(CRT_OPC_IDX(call->rpc->cr_opc) == OBJ_OPC_DAMAGE)) /* An empty list shows only that the status is healthy. */
		need |= SEC_CONT_CAPA_GET_PROP;
	/* As in public DAOS, reintegration:no_data_sync makes a pool read-only. Members follow their leader's decision. */
	if (access == OBJ_CHANGES && !(call->in->flags & OBJ_RF_MEMBER) &&
	    call->hdl->sch_pool->spc_pool->sp_reint_mode == DAOS_REINT_MODE_NO_DATA_SYNC && !d_compat_3480b63())
		return -DER_NO_PERM;
	return (call->hdl->sch_sec_capas & need) ? 0 : -DER_NO_PERM;
}

/** Is the target in service, as far as we know, and does the client know as much? */
static bool
map_allows(const struct obj_call *call, uint32_t version)
{
	const struct ds_pool_child *child = call->hdl->sch_pool;

	if (D_PLANTED(D_PLANTED_STALE_MAP))
		return true;
	return call->in->map_version >= version && (child->spc_pool->sp_tgt_status[child->spc_tgt_idx] & PO_ST_SERVES) != 0;
}

/** The leader of the group takes everything; any member that has all data, looks at the newest state, or at its own. */
static int
check_member(struct obj_call *call)
{
	struct dtx_group group;
	bool             own;
	int              rc;

	if (call->hdl->sch_pool->spc_dtx == NULL)
		return -DER_NOTSUPPORTED;
	rc = dtx_group_find(call->hdl->sch_pool, call->in->oid.id_pub, call->in->oid.id_shard, &group);
	if (rc == 0 && dtx_group_is_salvaging(call->hdl->sch_pool, &group))
		return -DER_AGAIN;
	if (rc != 0 || group.leads)
		return rc;
	own = (call->in->flags & OBJ_RF_OWN) != 0;
	call->follows =
		group.full && call->access == OBJ_READS && (call->in->epoch != 0) == own && (call->in->flags & OBJ_RF_TX) == 0;
	if (call->follows)
		return 0;
	call->out->map_version = group.version;
	return -DER_STALE;
}

int
obj_call_place(struct obj_call *call)
{
	struct ds_pool *pool = call->hdl->sch_pool->spc_pool;
	uint32_t        version = pool->sp_map_version; /* before the state: a newer one with an older version is STALE */
	struct pl_class cls;
	int             rc;

	if (call->in->map_version > version)
		ds_pool_behind(pool);
	if (version == 0 && !D_PLANTED(D_PLANTED_STALE_MAP)) /* started, and nobody told us yet: we may be out of service */
		return -DER_AGAIN;
	if (!map_allows(call, version)) {
		call->out->map_version = version;
		return call->in->map_version > version ? -DER_AGAIN : -DER_STALE;
	}
	if (daos_obj_id_is_nil(call->in->oid.id_pub)) /* a list of objects */
		return 0;
	rc = pl_class_find(daos_obj_id2class(call->in->oid.id_pub), &cls);
	if (rc != 0)
		return rc;
	if (uoid_has_cells(call->in->oid.id_shard))
		return -DER_INVAL;
	call->joint = cls.grp_size > 1 || dtx_is_watching(call->hdl->sch_pool);
	if (!call->joint)
		return 0;
	return call->in->map_version > version ? -DER_AGAIN
					       : check_member(call); /* where several store it, maps are the same first */
}

/**
 * A group that has lost too many cells commits the writes that all of its remaining members had prepared. The absent members may
 * never have stored their cells, so the client must not be told that such a write has succeeded.
 */
static int
check_cells_remain(const struct obj_call *call)
{
	struct dtx_cells cells;

	if (call->hdl->sch_pool->spc_dtx == NULL || dtx_cells_find(call->hdl->sch_pool, call->in->oid, &cells) != 0 || !cells.lost)
		return 0;
	/* An error of a commit must not suggest that the transaction had no effect on other groups. */
	return CRT_OPC_IDX(call->rpc->cr_opc) == OBJ_OPC_TX ? -DER_TX_UNCERTAIN : -DER_DATA_LOSS;
}

/** A copy of a change that was carried out before is answered from what the container knows of it. */
static MAY_YIELD int
find_carried_out(struct obj_call *call)
{
	enum vos_dtx_state state;
	daos_epoch_t       epoch = 0;
	int                rc;

	while ((state = vos_dtx_check(obj_call_vos(call), &call->dti, &epoch)) == VOS_DTX_PREPARED) {
		rc = dtx_await(call->hdl, &call->dti); /* a leader before began it */
		if (rc != 0)
			return rc;
	}
	if (state == VOS_DTX_COMMITTED) {
		call->epoch = call->out->epoch = epoch;
		call->replayed = true;
		rc = check_cells_remain(call);
		return rc != 0 ? rc : vos_cont_wait_durable(obj_call_vos(call));
	}
	call->epoch = call->out->epoch = hlc_get(dss_hlc(dss_engine()));
	epoch = vos_cont_state_before(call->hdl->sch_vos, call->epoch);
	if (UNLIKELY(epoch != 0))
		call->out->csum = obj_state_age(epoch, call->epoch);
	return 0;
}

static MAY_YIELD int
begin_change(struct obj_call *call)
{
	struct obj_resend_tab *tab   = &call->tls->resend;
	uint64_t               epoch = 0;
	int                    rc    = 0;

	call->dti = call->in->dti;
	if (call->dti.hlc == 0)
		return -DER_PROTO;
	if (D_PLANTED(D_PLANTED_RESEND))
		call->dti.hlc = hlc_get(dss_hlc(dss_engine()));
	obj_resend_settle(tab, call->in->dti.uuid, call->in->settled);
	switch (obj_resend_begin(tab, &call->dti, &call->ent, &rc, &epoch)) {
	case OBJ_RESEND_NEW:
		return find_carried_out(call);
	case OBJ_RESEND_RUNNING:
		return -DER_INPROGRESS;
	case OBJ_RESEND_SETTLED:
		return -DER_CANCELED;
	case OBJ_RESEND_ENDED:
		call->out->epoch = epoch;
		call->replayed   = true;
		return rc;
	default:
		return -DER_NOMEM;
	}
}

/** While the engine starts, what cannot be found is not missing yet. */
static int
not_yet(int rc)
{
	const struct obj_module *mod = dss_module_data(dss_engine(), CRT_MOD_OBJ);

	if (rc != -DER_NO_HDL && rc != -DER_NONEXIST)
		return rc;
	return atomic_load(&mod->set_up) ? rc : -DER_AGAIN;
}

/** Of an engine that is being filled: all must be as it was at its epoch, and the maps be the same. */
static MAY_YIELD int
begin_copy(struct obj_call *call)
{
	bool     for_user = (call->in->flags & OBJ_RF_CELLS) != 0;
	uint32_t version;
	int      rc;

	if (call->rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	if (for_user)
		obj_pace_user(&call->tls->pace, call->begun_ns);
	else
		call->paced_ns = obj_pace_rebuild(call->in->pool.b);
	rc = (call->in->flags & OBJ_RF_KEPT ? ds_cont_hdl_informed : ds_cont_hdl_local)(call->in->pool.b, call->in->cont.b,
											&call->hdl);
	if (rc != 0)
		return rc;
	if (CRT_OPC_IDX(call->rpc->cr_opc) != OBJ_OPC_CELLS)
		dtx_copied_at(call->hdl->sch_pool, call->in->epoch);
	version = call->hdl->sch_pool->spc_pool->sp_map_version;
	call->out->map_version = version;
	call->epoch = call->in->epoch;
	call->joint = true;
	if (!for_user && ds_pool_round_has_ended(call->hdl->sch_pool->spc_pool)) /* Versions are being reclaimed. */
		return -DER_AGAIN;
	if (call->in->map_version == version)
		return !for_user && UNLIKELY(obj_leases_matter(&call->tls->leases)) ? obj_lease_pass_copy(call) : 0;
	if (call->in->map_version > version)
		ds_pool_behind(call->hdl->sch_pool->spc_pool);
	return call->in->map_version > version ? -DER_AGAIN : -DER_STALE;
}

/** A look of a transaction: nothing may change below its epoch any more. */
static MAY_YIELD int
begin_tx_look(struct obj_call *call)
{
	const daos_key_t *dkey =
		CRT_OPC_IDX(call->rpc->cr_opc) == OBJ_OPC_FETCH ? &((struct obj_rw_in *)call->rpc->cr_input)->dkey : NULL;
	int rc;

	call->joint = true;
	if (CRT_OPC_IDX(call->rpc->cr_opc) == OBJ_OPC_TX) /* each of its reads has an epoch */
		return 0;
	call->epoch = call->in->epoch;
	rc = dtx_read_begin(call->hdl->sch_pool, call->in->cont.b, call->in->oid, dkey, &call->epoch)
		     ?: obj_call_check_timeline(call);
	call->out->epoch = call->epoch;
	return rc == 0 && (call->in->flags & OBJ_RF_DRAFT) ? obj_call_draft(call) : rc;
}

/** A leader's own update (ec_aggregate.c), there and at the other members: no user's handle stands behind it. */
static MAY_YIELD int
begin_aggregate(struct obj_call *call)
{
	int rc;

	if (call->rpc->cr_ep.ep_rank == CRT_NO_RANK || CRT_OPC_IDX(call->rpc->cr_opc) != OBJ_OPC_UPDATE)
		return -DER_NO_PERM;
	/* A member that stores only cells may never have seen a request for this container. */
	rc = (call->member ? ds_cont_hdl_member : ds_cont_hdl_local)(call->in->pool.b, call->in->cont.b, &call->hdl);
	if (rc != 0 || call->member)
		return rc != 0 ? not_yet(rc) : obj_member_begin(call);
	rc = obj_call_place(call);
	return rc != 0 ? rc : begin_change(call);
}

/** Is this the place, and has nobody else a lease? */
static MAY_YIELD int
check_turn(struct obj_call *call)
{
	int rc;

	do {
		rc = obj_call_place(call);
		if (rc == 0 && UNLIKELY(obj_leases_matter(&call->tls->leases)))
			rc = obj_lease_pass(call);
		if (rc == 0 && call->access == OBJ_CHANGES)
			rc = obj_read_leases_recall(call);
	} while (rc == OBJ_CALL_REPEAT);
	if (rc == 0 && call->access == OBJ_CHANGES)
		obj_lease_change_begin(call);
	else if (rc == 0)
		obj_read_lease_grant(call);
	return rc;
}

/** Only the leader that a client asks checks the fence. Members and parts follow its decision. */
static MAY_YIELD int
admit_change(struct obj_call *call)
{
	if (!call->member && !call->part) {
		int rc = ds_cont_change_begin(call->hdl, call->in->epoch);

		if (rc != 0) /* A session without rights cannot join, so its client must not wait for that. */
			return check_access(call, OBJ_CHANGES) ?: rc;
		call->is_counted = true;
	}
	return obj_call_warm(call);
}

MAY_YIELD int
obj_call_open(struct obj_call *call, crt_rpc_t *rpc, enum obj_access needed)
{
	int rc;

	*call = (struct obj_call){.rpc = rpc, .in = rpc->cr_input, .out = rpc->cr_output, .access = OBJ_READS};
	if (dss_self()->dx_tgt_id < 0)
		return -DER_BAD_TARGET;
	call->tls = dss_module_tls(&obj_module_key);
	call->begun_ns = plat_now_ns();
	rc = ds_cont_hdl_get(call->in->pool.b, call->in->cont.b, call->in->hdl.b, &call->hdl);
	return rc != 0 ? not_yet(rc) : check_access(call, needed);
}

MAY_YIELD int
obj_call_begin(struct obj_call *call, crt_rpc_t *rpc, enum obj_access access)
{
	int rc;

	*call = (struct obj_call){
	    .rpc = rpc, .in = rpc->cr_input, .out = rpc->cr_output, .access = access};
	if (dss_self()->dx_tgt_id < 0)
		return -DER_BAD_TARGET;
	call->tls = dss_module_tls(&obj_module_key);
	call->copies = access == OBJ_READS && (call->in->flags & OBJ_RF_COPY) != 0;
	call->member = access == OBJ_CHANGES && (call->in->flags & OBJ_RF_MEMBER) != 0;
	call->part = access == OBJ_CHANGES && (call->in->flags & OBJ_RF_PART) != 0;
	call->assumes_unsplit = (call->in->flags & OBJ_RF_UNSPLIT) != 0;
	obj_metrics_begin(call);
	if (call->copies)
		return begin_copy(call);
	if (call->in->flags & OBJ_RF_AGGREGATE)
		return begin_aggregate(call);
	obj_pace_user(&call->tls->pace, call->begun_ns);
	rc = ds_cont_hdl_get(call->in->pool.b, call->in->cont.b, call->in->hdl.b, &call->hdl);
	if (rc == -DER_NO_HDL && (call->member || call->part) &&
	    rpc->cr_ep.ep_rank != CRT_NO_RANK) /* closed since the leader began */
		rc = ds_cont_hdl_member(call->in->pool.b, call->in->cont.b, &call->hdl);
	if (rc != 0)
		return not_yet(rc);
	if (!call->member && !call->part && (call->rollback = ds_cont_last_rollback(call->hdl)) == DAOS_EPOCH_MAX)
		return -DER_AGAIN;
	rc = access == OBJ_CHANGES ? admit_change(call) : 0;
	if (rc != 0)
		return rc;
	if (call->member || call->part)
		return call->member ? obj_member_begin(call) : obj_part_begin(call);
	rc = check_access(call, access) ?: obj_weakness_note(call);
	if (rc == 0 && UNLIKELY(call->hdl->sch_pool->spc_limited))
		rc = ds_cont_limit_enter(call->hdl, &call->pass);
	if (rc == 0)
		rc = check_turn(call);
	if (rc != 0)
		return rc;
	if (access == OBJ_CHANGES)
		return begin_change(call);
	if (call->in->flags & OBJ_RF_MEMBER)
		return -DER_PROTO;
	call->epoch = call->in->epoch == 0 ? DAOS_EPOCH_MAX : call->in->epoch;
	if (call->in->flags & OBJ_RF_TX)
		rc = begin_tx_look(call);
	else if ((call->in->flags & OBJ_RF_OWN) && call->joint && !call->follows)
		rc = dtx_view_begin(call->hdl, call->in->oid, &call->epoch);
	if (call->in->flags & OBJ_RF_OWN)
		call->out->epoch = call->epoch;
	if (rc != 0)
		return rc;
	return vos_cont_epoch_kept(obj_call_vos(call), call->epoch) ? 0 : -DER_EP_OLD;
}

/** Whoever asked for what cannot be done hears it from the reply. */
static void
log_failure(const struct obj_call *call, int rc)
{
	const char *what = obj_opc_name(CRT_OPC_IDX(call->rpc->cr_opc));

	if (daos_rc_is_damage(rc))
		D_ERROR("%s of object " DF_UOID " in container " DF_UUID " failed: " DF_RC, what,
			DP_UOID(call->in->oid), DP_UUID(call->in->cont.b), DP_RC(rc));
	else if (rc != 0)
		D_DEBUG("%s of object " DF_UOID ": " DF_RC, what, DP_UOID(call->in->oid), DP_RC(rc));
}

/** Does the answer show what others did? */
static bool
shows_state(const struct obj_call *call, int rc)
{
	if (call->hdl == NULL || call->replayed)
		return false;
	if (call->access == OBJ_READS)
		return rc == 0 || rc == -DER_NONEXIST;
	return rc == -DER_EXIST || rc == -DER_NONEXIST;
}

void
obj_call_answer(struct obj_call *call, int rc)
{
	D_ASSERT(!call->answered);
	call->answered = true;
	if (call->ent != NULL)
		obj_resend_end(&call->tls->resend, call->ent, rc, call->epoch, !daos_rc_is_undone(rc));
	if (!call->replayed)
		log_failure(call, rc);
	call->out->rc = rc;
	if (rc == 0 && call->access == OBJ_CHANGES && !call->member && UNLIKELY(call->hdl->sch_flags >> CONT_NOTICE_SHIFT != 0))
		call->out->map_version = CONT_NOTICE_REPLY + (uint32_t)(call->hdl->sch_flags >> CONT_NOTICE_SHIFT);
	obj_metrics_end(call, rc);
	if (UNLIKELY(call->pass.given))
		ds_cont_limit_leave(call->hdl, &call->pass, rc == 0 && !call->replayed ? obj_call_user_bytes(call) : 0);
	if (call->paced_ns != 0)
		obj_pace_end(&call->tls->pace, call->paced_ns);
	else if (call->tls != NULL && (call->in->flags & OBJ_RF_AGGREGATE) == 0)
		obj_pace_served(&call->tls->pace, call->begun_ns);
	if (call->member && ult_sched_ready_nr(ULT_POOL_IO) > 0) /* One flush completes many writes. */
		crt_req_set_more(call->rpc);
	rc = crt_reply_send(call->rpc);
	if (rc != 0)
		D_WARN("%s of object " DF_UOID ": the reply could not be sent: " DF_RC "; the client will retry",
		       obj_opc_name(CRT_OPC_IDX(call->rpc->cr_opc)), DP_UOID(call->in->oid), DP_RC(rc));
}

/* ---- forgetting ---- */

struct sweep {
	const struct obj_call *call;
	uint32_t               joint_nr; /**< joint IDs that the slice forgets */
};

static bool
id_may_go(const struct dtx_id *id, daos_epoch_t epoch, void *arg)
{
	struct sweep          *slice = arg;
	const struct obj_call *call = slice->call;

	if (dtx_id_is_joint(id) && !dtx_id_is_released(call->hdl->sch_pool, id, epoch)) /* Its leader ends it: dtx/dtx_news.c */
		return false;
	if (!obj_resend_is_settled(&call->tls->resend, id) && epoch >= call->tls->past.old)
		return false;
	slice->joint_nr += dtx_id_is_joint(id);
	return true;
}

MAY_YIELD void
obj_call_sweep(struct obj_call *call)
{
	int rc = 0;

	if (call->access != OBJ_CHANGES || call->replayed || call->member)
		return;
	if (call->hdl->sch_pool->spc_damaged) /* A transaction that reached the lost page would stop the heap. */
		return;
	if (++call->tls->unswept_nr < OBJ_SWEEP_EACH && plat_pick(2) == 0) /* any moment is right: the simulation picks many */
		return;
	call->tls->unswept_nr = 0;
	(void)hlc_past_reading(&call->tls->past, call->epoch, plat_now_ns(), OBJ_ID_LIFE_NS);
	dtx_forget_some(call->hdl->sch_pool);
	for (uint32_t i = 0; i < OBJ_SWEEP_REPEAT && !call->hdl->sch_pool->spc_damaged; i++) {
		struct sweep slice = {.call = call};

		rc = vos_dtx_sweep(obj_call_vos(call), OBJ_SWEEP_IDS, id_may_go, &slice);
		if (rc != 0 || slice.joint_nr == 0)
			break;
		ult_yield();
	}
	if (rc != 0)
		D_DEBUG("ids of changes of container " DF_UUID " stay for now: " DF_RC, DP_UUID(call->in->cont.b),
			DP_RC(rc));
}

/** Will another member of the group soon serve this request? A client cannot choose one if it needs the leader. */
static bool
awaits_successor(const struct obj_call *call)
{
	struct pl_class cls;

	return call->hdl != NULL && !call->member && !(call->in->flags & (OBJ_RF_COPY | OBJ_RF_OWN | OBJ_RF_AGGREGATE)) &&
	       pl_class_find(daos_obj_id2class(call->in->oid.id_pub), &cls) == 0 && cls.grp_size > 1 &&
	       ds_pool_child_awaits_exclusion(call->hdl->sch_pool);
}

/** Such a heap fails each request, also for intact objects. The receiver of an old copy would give all of them up. */
static bool
awaits_reopening(const struct obj_call *call)
{
	struct ds_pool_child *child = ds_pool_child_lookup(call->in->pool.b);
	bool                  awaits = child != NULL && child->spc_damaged && vos_pool_sight(child->spc_vos) != 0;

	if (child != NULL)
		ds_pool_child_put(child);
	return awaits;
}

/** What is answered for @rc, once that may be told. */
static MAY_YIELD int
result_of(struct obj_call *call, int rc)
{
	uint64_t generation = call->access == OBJ_READS && !call->copies ? call->in->settled >> OBJ_READER_GENERATION_SHIFT : 0;
	int      wait_rc;

	if (UNLIKELY(generation != 0) && call->hdl != NULL && rc != -DER_NO_PERM) /* Without rights, its session cannot join. */
		rc = ds_cont_read_check(call->hdl, generation) ?: rc;
	if (rc == -DER_EP_OLD && call->access == OBJ_CHANGES && !call->member)
		rc = -DER_AGAIN; /* a snapshot was taken, or space reclaimed, since it began; it needs a new epoch */
	if ((rc == -DER_NVME_IO || rc == -DER_IO) && call->access == OBJ_CHANGES && call->joint && !call->member)
		rc = -DER_AGAIN; /* a device of the group has failed: the pool is about to go on without it */
	wait_rc = !call->member && shows_state(call, rc) ? vos_cont_wait_durable(obj_call_vos(call)) : 0;

	if (wait_rc != 0)
		rc = wait_rc;
	if (UNLIKELY(rc == -DER_NVME_IO || rc == -DER_IO) && awaits_successor(call))
		rc = -DER_AGAIN;
	if (UNLIKELY(rc == -DER_IO) && call->copies && !(call->in->flags & OBJ_RF_CELLS) && awaits_reopening(call))
		rc = -DER_AGAIN;
	if (rc == -DER_STALE && call->hdl != NULL)
		call->out->map_version = call->hdl->sch_pool->spc_pool->sp_map_version;
	if (rc == 0 && call->member)
		dtx_answering(call->hdl->sch_pool, &call->leader, crt_req_life(call->rpc));
	if (rc == 0 && call->member && (call->in->flags & OBJ_RF_RECEIPTS)) {
		struct dtx_receipts receipts = dtx_write_receipts(call->hdl->sch_pool, &call->leader, true);

		call->out->map_version = OBJ_REPLY_RECEIPTS;
		call->out->receipt_given = receipts.given;
		call->out->receipt_held = receipts.held;
	}
	return rc;
}

static void
obj_call_check_invariants(const struct obj_call *call)
{
	D_ASSERT(call->access == OBJ_CHANGES ? !call->copies : !call->member && !call->part);
	/* Only an accepted write with an ID is registered against repeated requests. */
	if (call->ent != NULL)
		D_ASSERT(call->hdl != NULL && call->dti.hlc != 0);
	/* A write in flight stays counted, so that its object is not leased. */
	if (call->slot != NULL)
		D_ASSERT(call->access == OBJ_CHANGES && call->hdl != NULL && call->slot->change_nr > 0);
}

MAY_YIELD void
obj_call_end(struct obj_call *call, int rc)
{
	D_ASSERT(call->ent == NULL || call->access == OBJ_CHANGES);
	D_CHECK_INVARIANTS(obj_call_check_invariants(call));
	obj_lease_change_end(call);
	if (call->is_counted)
		ds_cont_change_end(call->hdl);
	vos_draft_free(call->draft);
	if (!call->answered)
		obj_call_answer(call, result_of(call, rc));
	if (call->hdl != NULL) {
		obj_call_sweep(call);
		ds_cont_hdl_put(call->hdl);
	}
}

#define NEWEST_TRY_NR   3u
#define OUTCOME_LOOK_NS (2 * NSEC_PER_MSEC)
#define OUTCOME_LOOK_NR 250u

/** A fetch may have filled its client's buffer before it learns that aggregation has passed. It needs only a short gap. */
static bool
may_fix_epoch(const struct obj_call *call)
{
	return call->epoch == DAOS_EPOCH_MAX && !call->copies && CRT_OPC_IDX(call->rpc->cr_opc) != OBJ_OPC_FETCH;
}

daos_epoch_t
obj_call_stamp(const struct obj_call *call, daos_epoch_t newest)
{
	return call->has_fixed_epoch ? MIN_OF(newest, call->epoch) : newest;
}

/**
 * A list of objects also meets prepared writes that other targets lead. Their outcome arrives unasked, as a rule within
 * milliseconds. Errors: INPROGRESS it has not arrived, so the client must repeat its request
 */
static MAY_YIELD int
outcome_await(struct obj_call *call)
{
	struct dtx_id id;

	vos_dtx_blocker(obj_call_vos(call), &id);
	for (uint32_t i = 0; i < OUTCOME_LOOK_NR && !ds_pool_is_stopping(call->hdl->sch_pool->spc_pool); i++) {
		ult_sleep_ns(OUTCOME_LOOK_NS);
		if (vos_dtx_check(obj_call_vos(call), &id, NULL) != VOS_DTX_PREPARED)
			return OBJ_CALL_REPEAT;
	}
	return -DER_INPROGRESS;
}

/**
 * A look at the newest state begins again after each prepared write that it meets, and keeps the memory of each try. Steady writers
 * would never let a long list end. So the look soon changes to the state at one epoch, which later writes do not concern.
 * That epoch is above all stored ones, like that of a new write. dtx_view_begin() would restart the target's transactions.
 */
static MAY_YIELD int
look_until_decided(struct obj_call *call, int (*look)(struct obj_call *call, const void *in), uint32_t *ret_version)
{
	int rc = OBJ_CALL_REPEAT;

	for (uint32_t try_nr = 0; rc == OBJ_CALL_REPEAT; try_nr++) {
		*ret_version = call->hdl->sch_pool->spc_pool->sp_map_version;
		if (UNLIKELY(try_nr == NEWEST_TRY_NR) && may_fix_epoch(call)) {
			call->epoch = hlc_get(dss_hlc(dss_engine()));
			call->has_fixed_epoch = true;
		}
		rc = UNLIKELY(call->assumes_unsplit) ? obj_split_check(call, call->epoch) : 0;
		if (rc == 0 && UNLIKELY(call->hdl->sch_pool->spc_pool->sp_losses != NULL))
			rc = obj_loss_check(call);
		if (rc == 0)
			rc = look(call, call->in);
		if (rc == -DER_INPROGRESS && call->follows)
			return rc;
		if (UNLIKELY(rc == -DER_INPROGRESS) && !call->joint && daos_obj_id_is_nil(call->in->oid.id_pub))
			rc = outcome_await(call);
		else
			rc = obj_call_await(call, rc);
	}
	return rc;
}

MAY_YIELD int
obj_call_look(struct obj_call *call, int (*look)(struct obj_call *call, const void *in))
{
	uint32_t version;
	bool     is_gone;
	int      rc;

	call_check(call);
	D_ASSERT(call->access == OBJ_READS);
	if ((call->joint || call->copies) && dtx_rewind_check(call->hdl->sch_pool, NULL) != 0)
		return -DER_AGAIN;
	if (call->joint && !call->copies)
		dtx_rewind_watch_clock(call->hdl->sch_pool, crt_req_hlc(call->rpc));
	rc = look_until_decided(call, look, &version);
	if (rc == -DER_INPROGRESS && call->follows)
		return call->in->flags & OBJ_RF_OWN ? -DER_AGAIN : -DER_NOTLEADER; /* it hears of the end in a moment */
	/* Aggregation may have passed while it waited, and a snapshot or a moment may have gone. */
	is_gone = (call->copies ? rc == 0 && (call->in->flags & OBJ_RF_KEPT) : call->epoch != DAOS_EPOCH_MAX) &&
		  !vos_cont_epoch_kept(obj_call_vos(call), call->epoch);
	if (UNLIKELY(call->has_fixed_epoch)) {
		call->epoch = DAOS_EPOCH_MAX;
		call->has_fixed_epoch = false;
		if (is_gone || rc == -DER_EP_OLD)
			return -DER_AGAIN;
	}
	if (is_gone)
		return -DER_EP_OLD;
	/* Asked afterwards: what was seen was the newest state at some moment since the request came. */
	if ((rc == 0 || rc == -DER_NONEXIST || rc == -DER_EXIST) && call->joint && !call->copies) {
		int lease_rc = dtx_lease(call->hdl->sch_pool, call->in->oid, version);

		rc = lease_rc != 0 ? lease_rc : rc;
	}
	return rc;
}

/** A try that began at @begun_ns found no space. Trying takes the time of the xstream that reclaims, and a change may be large. */
static MAY_YIELD int
space_await(struct obj_call *call, uint64_t begun_ns, uint64_t *since)
{
	uint64_t now_ns = plat_now_ns(), until_ns = now_ns + MIN_OF(OBJ_RECLAIM_SHARE * (now_ns - begun_ns), OBJ_RECLAIM_NS_MAX);
	int      rc = ds_cont_reclaim(call->hdl, since);

	/* A full target gives up its own history. EC aggregation can wait, so it is worth none. */
	if (rc == -DER_NOSPACE && !call->is_other_full && !(call->in->flags & OBJ_RF_AGGREGATE))
		rc = ds_cont_reclaim_history(call->hdl, since);
	while (rc == 0 && plat_now_ns() < until_ns && ds_cont_reclaim(call->hdl, since) == 0)
		;
	return rc;
}

static uint64_t
free_bytes(const struct obj_call *call)
{
	struct vos_pool_info info;

	vos_pool_query(call->hdl->sch_pool->spc_vos, &info);
	return info.scm_free + info.nvme_free;
}

MAY_YIELD void
obj_call_free_space(struct obj_call *call, uint64_t wait_ns)
{
	uint64_t since = 0, before = free_bytes(call), until_ns = plat_now_ns() + wait_ns;

	while (space_await(call, plat_now_ns(), &since) == 0 && free_bytes(call) < before + OBJ_GAIN_BYTES &&
	       plat_now_ns() < until_ns)
		;
}

MAY_YIELD int
obj_call_change(struct obj_call *call, int (*change)(struct obj_call *call, const void *in))
{
	uint64_t since = 0, begun_ns = call->begun_ns;
	int      rc;

	call_check(call);
	D_ASSERT(call->access == OBJ_CHANGES && (call->member || call->dti.hlc != 0)); /* invariant 2 */
	rc = change(call, call->in);
	while (rc == -DER_NOSPACE) {
		rc = space_await(call, begun_ns, &since);
		if (rc != 0)
			return rc;
		if (!call->member && (call->in->flags & OBJ_RF_AGGREGATE)) /* It needs its own epoch, so a later pass repeats it. */
			return -DER_NOSPACE;
		begun_ns = plat_now_ns();
		call->is_other_full = false;
		/* What came back was merged up to some moment since: no change may come before it. The epoch of a member is its
		 * leader's, who may have given up meanwhile; if it is too old by now, EP_OLD tells the leader to begin anew. */
		if (!call->member)
			call->epoch = call->out->epoch = hlc_get(dss_hlc(dss_engine()));
		else if ((rc = obj_member_begin(call)) != 0 || call->replayed)
			return rc;
		rc = change(call, call->in);
	}
	if (rc == 0)
		ds_cont_changed(call->hdl, call->epoch);
	if (rc == 0 && call->ec.cell_bytes != 0 && !(call->in->flags & OBJ_RF_AGGREGATE))
		obj_ec_aggregate_soon(call);
	return rc;
}

struct vos_cont *
obj_call_vos(const struct obj_call *call)
{
	D_ASSERT(call->hdl != NULL);
	return call->hdl->sch_vos;
}

/* ---- the module ---- */

static const struct crt_proto_rpc obj_srv_rpcs[OBJ_OPC_NR] = {
#define OBJ_SRV_RPC(id, name, fmt, hdlr) [OBJ_OPC_##id] = {.format = &fmt, .handler = hdlr},
	OBJ_RPCS(OBJ_SRV_RPC)
#undef OBJ_SRV_RPC
};
static const struct crt_proto obj_srv_proto = {.name    = "obj",
					       .mod_id  = CRT_MOD_OBJ,
					       .version = OBJ_PROTO_VERSION,
					       .rpc_nr  = OBJ_OPC_NR,
					       .rpcs    = obj_srv_rpcs};

static void
obj_req_attr(crt_rpc_t *rpc, struct dss_req_attr *attr)
{
	const struct obj_hdr *hdr = rpc->cr_input;

	/* With a lower priority, the log's writer would interrupt a burst of forwarded writes, and flush the first one alone. */
	if (hdr->flags & OBJ_RF_MEMBER)
		attr->kind = DSS_REQ_UPDATE;
	if (hdr->flags &
	    (OBJ_RF_MEMBER | OBJ_RF_COPY | OBJ_RF_PART)) /* it runs at once: two busy engines would wait for each other's queues */
		return;
	if (obj_opc_is_lease(CRT_OPC_IDX(rpc->cr_opc))) /* those in the queue may wait for it */
		return;
	d_uuid_copy(attr->pool, hdr->pool.b);
	if (attr->waits)
		attr->user = ds_cont_hdl_user(hdr->pool.b, hdr->hdl.b);
	switch (CRT_OPC_IDX(rpc->cr_opc)) {
	case OBJ_OPC_UPDATE:
	case OBJ_OPC_PUNCH:
	case OBJ_OPC_PUNCH_DKEY:
	case OBJ_OPC_PUNCH_AKEY:
	case OBJ_OPC_TX:
		attr->kind = DSS_REQ_UPDATE;
		break;
	case OBJ_OPC_FETCH:
		attr->kind = DSS_REQ_FETCH;
		break;
	default:
		attr->kind = DSS_REQ_OTHER;
	}
}

static MAY_YIELD int
obj_mod_init(struct engine *eng)
{
	struct obj_module *mod = calloc(1, sizeof(*mod));

	if (mod == NULL)
		return -DER_NOMEM;
	dss_module_set_data(eng, CRT_MOD_OBJ, mod);
	return 0;
}

static MAY_YIELD void
obj_mod_fini(struct engine *eng)
{
	free(dss_module_data(eng, CRT_MOD_OBJ));
	dss_module_set_data(eng, CRT_MOD_OBJ, NULL);
}

static bool
id_is_settled(const struct dtx_id *id)
{
	const struct obj_tls *tls = dss_module_tls(&obj_module_key);

	return obj_resend_is_settled(&tls->resend, id);
}

static bool
has_users(void)
{
	return obj_pace_has_users(obj_pace_own());
}

static MAY_YIELD int
recall_leases(struct ds_pool_child *child, const uuid_t cont)
{
	return obj_leases_recall(&((struct obj_tls *)dss_module_tls(&obj_module_key))->leases, child, cont);
}

static const struct ds_pool_obj_ops pool_ops = {.read_copy = obj_peer_read_any, .has_users = has_users, .recall = recall_leases};

/** The modules below are set up by now. */
static MAY_YIELD int
obj_mod_setup(struct engine *eng)
{
	struct obj_module *mod = dss_module_data(eng, CRT_MOD_OBJ);

	dtx_set_settled_fn(eng, id_is_settled);
	ds_pool_set_obj_ops(eng, &pool_ops);
	atomic_store(&mod->set_up, true);
	return 0;
}

static MAY_YIELD int
settle_on(void *arg, uint32_t tgt)
{
	obj_leases_settle(&((struct obj_tls *)dss_module_tls(&obj_module_key))->leases);
	obj_read_leases_settle(obj_read_leases_own());
	return 0;
}

static MAY_YIELD void
obj_mod_settle(struct engine *eng)
{
	int rc = dss_tgt_collective(eng, settle_on, NULL);

	if (rc != 0)
		D_WARN("could not recall the leases before stopping the engine: " DF_RC, DP_RC(rc));
}

const struct dss_module dss_module_obj = {
	.sm_name = "obj",
	.sm_mod_id = CRT_MOD_OBJ,
	.sm_init = obj_mod_init,
	.sm_fini = obj_mod_fini,
	.sm_setup = obj_mod_setup,
	.sm_settle = obj_mod_settle,
	.sm_proto = &obj_srv_proto,
	.sm_key = &obj_module_key,
	.sm_req_attr = obj_req_attr,
};
