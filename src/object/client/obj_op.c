/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Operations: requests to one or several shards, repeated until each has an answer that counts.
 *
 *            +--------------- delay, newer pool map --------------+
 *            v                                                    | some part failed for now,
 *  task --> prepare --> round: a request for each part not done --+ time is left
 *                              |
 *                              +--> all parts done: finish --> task ends
 *                                     |   ^
 *                                     +---+ OBJ_OP_NEXT: next shard of a list
 *
 * An engine that restarts shows as UNREACH, TIMEDOUT, NO_HDL and the like for some seconds: the
 * operation waits, longer from try to try, so that its caller sees a pause. After retry_ns the last
 * error is the result. Time in which servers say that they are busy (OVERLOAD_RETRY) does not count.
 *
 * A client that waits through outages (dc_outage.h) has no such limit. But engines remember the name of a write for only
 * OBJ_RESEND_NS_MAX. A write that is older gets a new name, and is then *in doubt*. If it has no condition, a second application
 * stores the same bytes again. If it has one, its own first application makes that fail. Such a failure proves nothing, so its
 * result is TX_UNCERTAIN. The caller then does not repeat an append at the new end, or take its own insert for another client's.
 *
 * Invariants, checked by obj_op_check_invariants():
 *  1. All functions here run under the lock of the task's context.
 *  2. A round ends once, when `pending` falls to 0. round_begin() holds one count of `pending` while it sends the requests.
 *  3. A part that is done is not sent again. All copies of a part's request carry the same dti, until op_rename(). All but the
 *     first carry the resend flag. A write's part is on the client's list `changes` from its first copy until its reply.
 *  4. The task holds one reference, and each request in flight holds another. Only the task's completion callback releases the
 *     task's reference, so a task that its scheduler cancels needs no special case.
 *
 * tests/unit/object/object_restart_test.c covers the repetition of requests while an engine restarts.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "base/hlc.h"
#include "container/cont_client_eviction.h"
#include "container/cont_client_fence.h"
#include "container/cont_notice.h"
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "dc/dc_outage.h"
#include "tse/tse.h"
#include "object/csum/csum_client.h"

#include <errno.h>
#include <stdlib.h>
#include <daos_errno.h>
#include "base/errno_map.h"
#include "base/invariants.h"
#include "base/log.h"
#include "base/uuid.h"
#include "object/obj_changes.h"
#include "object/session/obj_client_read_lease.h"
#include "object/session/obj_lease_step.h"
#include "object/client/obj_place.h"
#include "object/obj_split.h"
#include "platform/platform.h"

#define OBJ_TRY_TIMEOUT_S 20
#define OBJ_FIRST_TIMEOUT_S 3 /**< of the first request for a replicated object, */
#define OBJ_NEXT_TIMEOUT_S  1 /**< and of the next ones up to OBJ_EARLY_NR */
#define OBJ_EARLY_NR        12
#define OBJ_PAUSE_US_MIN  2000
#define OBJ_PAUSE_US_MAX  1000000
#define OBJ_PAUSE_US_BUSY   100000 /**< after OVERLOAD_RETRY, and a 16th more each time */
#define OBJ_NO_HDL_MAX    6
#define OBJ_MAP_EACH      4 /**< tries after which a newer pool map is asked for unasked */
#define OBJ_BUSY_NS         (20 * NSEC_PER_MSEC) /**< within this time members hear that a change is committed */

/** How long a read waits for a replica that cannot answer yet, when the other replicas are damaged. */
#define OBJ_UNDECIDED_NS (5 * NSEC_PER_SEC)

/** How long it waits for a replica that is away or catches up. That can take hours, and the block may be damaged there too. */
#define OBJ_ABSENT_NS (30 * NSEC_PER_SEC)

/** A wait is logged after this time. The recall of a lease, or the restart of an engine, usually takes less. */
#define OBJ_LONG_WAIT_NS (8 * NSEC_PER_SEC)

/** Invariants 2 and 4; under the lock of the task's context. */
static void
obj_op_check(const struct obj_op *op)
{
	D_ASSERT(op->ref > 0 && op->obj != NULL && op->kind != NULL);
	D_ASSERT(op->part_nr > 0 && op->pending <= op->part_nr + 1);
}

/* ---- names of changes ---- */

/** Give a change its name, and note that its answer is awaited. Returns from when on others may be, too. */
static uint64_t
change_name(struct obj_part *part)
{
	struct client     *cl = part->op->obj->cl;
	struct obj_client *oc = obj_client_of(cl);
	uint64_t           settled;

	if (part->op->kind->borrows_name)
		return 0;
	pthread_mutex_lock(&oc->lock);
	obj_keepers_expire(oc, false);
	if (part->dti.hlc == 0) {
		part->dti.hlc = hlc_get(client_hlc(cl));
		part->dti =
			dtx_id_make(part->dti.hlc, oc->uuid, part->op->kind->opc == OBJ_OPC_TX || obj_is_replicated(part->op->obj));
		d_list_add_tail(&part->link, &oc->changes);
	}
	settled = d_list_first(&oc->changes, struct obj_part, link)->dti.hlc;
	pthread_mutex_unlock(&oc->lock);
	D_ASSERT(settled <= part->dti.hlc); /* it is on the list itself */
	if (part->op->voucher != NULL && part == part->op->parts)
		obj_voucher_sending(part->op);
	return settled;
}

/** It has its answer, or nobody waits for one any more. */
static void
change_settle(struct obj_part *part)
{
	struct obj_client *oc;

	if (part->dti.hlc == 0)
		return;
	oc = obj_client_of(part->op->obj->cl);
	pthread_mutex_lock(&oc->lock);
	d_list_del(&part->link);
	pthread_mutex_unlock(&oc->lock);
}

static bool
names_have_expired(const struct obj_op *op)
{
	return op->kind->changes && !op->kind->borrows_name && plat_now_ns() - op->begin_ns > obj_client_of(op->obj->cl)->resend_ns;
}

/** An old name must not be used again: one member of a group may have forgotten it while another one still knows it. */
static void
op_rename(struct obj_op *op)
{
	for (struct obj_part *part = op->parts; part < op->parts + op->part_nr; part++) {
		if (part->done || !part->sent)
			continue;
		change_settle(part);
		part->dti.hlc = 0;
		(void)change_name(part);
		op->in_doubt = true;
	}
	op->begin_ns = plat_now_ns();
}

/* ---- life ---- */

void
obj_op_put(struct obj_op *op)
{
	D_ASSERT(op->ref > 0);
	if (--op->ref > 0)
		return;
	if (op->bulk != NULL)
		crt_bulk_free(op->bulk);
	for (uint32_t i = 0; i < op->part_nr; i++)
		change_settle(&op->parts[i]);
	if (op->parts != &op->part1)
		free(op->parts);
	free(op->bulk_iovs);
	free(op->buf);
	if (op->csum != NULL)
		obj_csum_state_free(op->csum);
	if (op->own != NULL)
		obj_own_free(op->own);
	if (op->draft != NULL)
		obj_draft_free(op->draft);
	if (op->obj != NULL)
		dc_obj_put(op->obj);
	dc_tx_put(op->tx);
	free(op);
}

static int
op_task_ended(tse_task_t *task, void *arg)
{
	struct obj_op *op = *(struct obj_op **)arg;

	D_ASSERT(op->task == task);
	op->task = NULL;
	if (op->voucher != NULL)
		obj_voucher_keep(op);
	op->voucher = NULL;
	if (op->kind->opc == OBJ_OPC_TX)
		obj_tx_commit_ended(op->tx);
	obj_op_put(op);
	return 0;
}

void
obj_op_set_part(struct obj_op *op, uint32_t grp)
{
	op->part1 = (struct obj_part){.op = op, .grp = grp};
	op->parts   = &op->part1;
	op->part_nr = 1;
}

int
obj_op_set_parts(struct obj_op *op, uint32_t nr)
{
	op->parts = calloc(nr, sizeof(*op->parts));
	if (op->parts == NULL)
		return -DER_NOMEM;
	op->part_nr = nr;
	for (uint32_t i = 0; i < nr; i++)
		op->parts[i].op = op;
	return 0;
}

int
obj_op_set_all_grps(struct obj_op *op)
{
	uint32_t nr = 0;
	int      rc;

	rc = obj_grp_nr(op->obj, &nr);
	if (rc == 0)
		rc = obj_op_set_parts(op, nr);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		op->parts[i].grp = i;
		op->parts[i].done = obj_grp_is_skipped(op->obj, i);
	}
	return rc;
}

/* ---- one request ---- */

static void
fill_hdr(struct obj_part *part, const struct obj_where *where, uint64_t epoch, struct obj_hdr *hdr)
{
	struct obj_op     *op   = part->op;
	struct dc_cont    *cont = op->obj->cont;
	uint64_t           settled = 0;

	if (op->kind->changes)
		settled = change_name(part);
	else if (cont->dc_salvages)
		settled = OBJ_TRUSTS_ALL;
	else if (cont->dc_props.layout_type == DAOS_PROP_CO_LAYOUT_POSIX && (cont->dc_checks_files || !daos_is_array(op->obj->oid)))
		settled = OBJ_TRUSTS_HOLES;
	if (part->takes_gaps)
		settled |= OBJ_TAKES_GAPS;
	if (!op->kind->changes)
		settled |= dc_cont_fence_of_read(cont, op->obj->oid) << OBJ_READER_GENERATION_SHIFT;
	*hdr = (struct obj_hdr){
		.oid = {.id_pub = op->obj->oid, .id_shard = part->grp},
		.map_version = where->map_version,
		.flags = op->req_flags | (part->sent ? OBJ_RF_RESEND : 0),
		.conds = op->conds,
		.dti = part->dti,
		.settled = settled,
		.epoch = epoch,
	};
	if (!op->kind->changes && !op->obj->is_unleased) /* it may have a lease */
		d_uuid_copy(hdr->dti.uuid, obj_client_of(op->obj->cl)->uuid);
	if (op->draft != NULL)
		obj_draft_put(op->draft, hdr);
	d_uuid_copy(hdr->pool.b, cont->dc_pool->dp_uuid);
	d_uuid_copy(hdr->cont.b, cont->dc_uuid);
	d_uuid_copy(hdr->hdl.b, cont->dc_hdl);
}

static void round_end(struct obj_op *op);

/** The container was rolled back since the pool service last showed its map. */
static bool
doubts_map(const struct dc_cont *cont)
{
	return cont->dc_doubt_nr > cont->dc_pool->dp_checked_nr;
}

static bool
needs_other_map(int rc)
{
	return rc == -DER_RF || rc == -DER_DATA_LOSS;
}

/** By the client's map, the group is out of service or lost. A rank may have been reintegrated since, or the loss accepted. */
static bool
may_be_back(const struct obj_op *op, int rc)
{
	return needs_other_map(rc) && !op->map_asked;
}

static void
part_settle(struct obj_part *part, int rc)
{
	struct obj_op *op = part->op;

	part->rc   = rc;
	part->done = !daos_rc_is_transient(rc) && !may_be_back(op, rc);
	if (part->done && op->voucher != NULL && part == op->parts)
		obj_voucher_answered(op, rc);
	if (part->done)
		change_settle(part);
	if (!part->done) {
		part->asks_leader = false;
		part->turn++; /* a look goes to the next member */
	}
	D_ASSERT(op->pending > 0);
	if (--op->pending == 0)
		round_end(op);
}

static void
note_change(struct dc_obj *obj, const struct obj_rhdr *reply)
{
	daos_epoch_t seen = atomic_load(&obj->changed_at), epoch = reply->epoch;

	if (UNLIKELY(reply->csum != 0))
		obj->cont->dc_kept_state_ns = hlc_to_unix_ns(obj_state_of_age(reply->csum, epoch));
	while (seen < epoch && !atomic_compare_exchange_weak(&obj->changed_at, &seen, epoch))
		;
	atomic_store_explicit(&obj->busy_ns, plat_now_ns(), memory_order_relaxed);
}

/** Only leaders grant read leases. Large reads of file data need none, and keep their choice of a replica. */
static bool
wants_read_lease(const struct obj_op *op)
{
	return op->obj->cont->dc_read_watch != NULL &&
	       !(op->kind->opc == OBJ_OPC_FETCH && op->bulk != NULL && daos_is_array(op->obj->oid));
}

/** Tells the holder of read leases if @rpc has read the present state of an object. */
static void
read_lease_note(const struct obj_op *op, const crt_rpc_t *rpc)
{
	struct dc_read_watch *watch = op->obj->cont->dc_read_watch;
	const struct obj_hdr *hdr = rpc->cr_input;
	struct dc_read        read = {.oid = op->obj->oid, .grp = hdr->oid.id_shard, .begin_ns = op->begin_ns};

	if (watch == NULL || op->obj->is_unleased || op->kind->changes || obj_opc_is_lease(op->kind->opc) ||
	    (op->epoch != 0 && !(op->req_flags & OBJ_RF_TX)))
		return;
	pthread_mutex_lock(&op->obj->lock);
	read.is_granted = obj_reply_is_leased(rpc->cr_output);
	read.layout = op->obj->layout;
	watch->on_read(watch, &read);
	pthread_mutex_unlock(&op->obj->lock);
}

/** The member to ask, as in obj_grp_where(). The newest state is known to each that has all data, unless a change of it is so
 *  young that only the leader knows what becomes of it. */
static uint32_t
part_turn(const struct obj_part *part)
{
	const struct obj_op *op = part->op;

	if (op->kind->opc == OBJ_OPC_LEASE)
		return OBJ_MEMBER | part->first;
	if (op->kind->opc == OBJ_OPC_READ_LEASE)
		return OBJ_LEADER;
	if (op->req_flags & OBJ_RF_OWN)
		return op->obj->own ? OBJ_MEMBER | op->obj->own_member : OBJ_LEADER;
	if (op->kind->changes || op->epoch != 0 || (op->req_flags & OBJ_RF_TX) || part->asks_leader)
		return OBJ_LEADER;
	if (part->turn == 0 && atomic_load_explicit(&op->obj->busy_ns, memory_order_relaxed) + OBJ_BUSY_NS > op->begin_ns)
		return OBJ_LEADER;
	if (wants_read_lease(op)) /* if the leader does not answer, each member gets its turn */
		return part->turn == 0 ? OBJ_LEADER : part->turn;
	return part->turn;
}

static int part_send(struct obj_part *part);

/** A member could not tell. Returns true when the leader was asked instead. */
static bool
part_redirect(struct obj_part *part, int rc)
{
	if (rc != -DER_NOTLEADER || part->asks_leader)
		return false;
	D_DEBUG("%s is referred to the leader", obj_opc_name(part->op->kind->opc));
	part->asks_leader = true;
	atomic_store_explicit(&part->op->obj->busy_ns, plat_now_ns(), memory_order_relaxed);
	return part_send(part) == 0; /* else the next round does it */
}

/** OBJ_OP_NEXT: the member was asked again. */
static int
part_verify(struct obj_part *part, crt_rpc_t *rpc)
{
	int rc = part->op->kind->verify(part->op, part, rpc);

	if (rc != OBJ_OP_NEXT)
		return rc;
	rc = part_send(part);
	return rc == 0 ? OBJ_OP_NEXT : rc;
}

/** The wait ends well before the operation gives up, so it reports the damage. */
static bool
may_await_absent(const struct obj_op *op)
{
	return plat_now_ns() - op->begin_ns < MIN_OF(obj_client_of(op->obj->cl)->retry_ns / 2, OBJ_ABSENT_NS);
}

/** May a replica that cannot answer yet be intact? */
static bool
awaits_replica(const struct obj_part *part)
{
	const struct obj_op *op = part->op;
	uint64_t             waited_ns = plat_now_ns() - op->begin_ns;

	/* The replica that referred the read to the leader can answer once it hears of the commit. */
	if (part->asks_leader && waited_ns < OBJ_UNDECIDED_NS)
		return true;
	return may_await_absent(op) && obj_grp_catches_up(op->obj, part->grp);
}

/** Who cannot read what it stores is no reason to fail while there are others. Returns what counts instead of @rc. */
static int
part_excuse(struct obj_part *part, int rc)
{
	const struct obj_op *op = part->op;

	if (rc == -DER_NOTLEADER)
		return -DER_STALE;
	/* This replica may be the intact one. NO_HDL has a limit of its own, after which it would pass for an eviction. */
	if (part->damaged_nr > 0 && daos_rc_is_transient(rc) && rc != -DER_NO_HDL && may_await_absent(op))
		part->damaged_nr = 0;
	if (op->kind->changes || !daos_rc_is_damage(rc) || !obj_is_replicated(op->obj) || (op->req_flags & OBJ_RF_OWN))
		return rc;
	if (awaits_replica(part))
		part->damaged_nr = 0;
	return part->damaged_nr++ < 2 * obj_grp_size(op->obj) ? -DER_AGAIN : rc;
}

/** A list with gaps is the last resort, and only for one reply: the next group may have an intact member. */
static int
part_accept_gaps(struct obj_part *part, int rc)
{
	uint32_t opc = part->op->kind->opc;

	if (rc == 0 && part->takes_gaps) {
		part->takes_gaps = false;
		part->damaged_nr = 0;
	}
	if (!daos_rc_is_damage(rc) || part->takes_gaps ||
	    (opc != OBJ_OPC_ENUM_DKEY && opc != OBJ_OPC_ENUM_AKEY && opc != OBJ_OPC_PIPE))
		return rc;
	part->takes_gaps = true;
	part->damaged_nr = 0;
	return -DER_AGAIN;
}

/** Returns false if the request will be repeated. */
static bool
is_result(int rc)
{
	return !daos_rc_is_transient(rc) && rc != OBJ_RC_SPLIT;
}

static void
part_answered(const struct crt_cb_info *info)
{
	struct obj_part *part = info->cci_arg;
	struct obj_op   *op   = part->op;
	int              rc   = info->cci_rc;

	D_ASSERT(part->sent && !part->done);
	if (op->task == NULL) { /* it was cancelled: nobody waits for this any more */
		obj_op_put(op);
		return;
	}
	/* All members read a write's bytes from this client, so any of their links may have lost packets. */
	if (rc == 0 && op->bulk != NULL && op->kind->changes && plat_now_ns() - op->begin_ns >= NSEC_PER_SEC)
		obj_grp_test_paths(op->obj, part->grp, info->cci_rpc->cr_ctx);
	part->unheard |= info->cci_rc != 0;
	if (rc == 0)
		rc = ((const struct obj_rhdr *)info->cci_rpc->cr_output)->rc;
	if (rc > 0)
		rc = -DER_PROTO;
	if (rc == 0 && (op->req_flags & OBJ_RF_CSUM) && op->kind->verify != NULL)
		rc = part_verify(part, info->cci_rpc);
	if (rc == OBJ_OP_NEXT || part_redirect(part, rc)) {
		obj_op_put(op);
		return;
	}
	rc = part_excuse(part, rc);
	if (UNLIKELY(op->obj->allows_gaps))
		rc = part_accept_gaps(part, rc);
	if (rc == -DER_NO_PERM && info->cci_rc == 0 && op->renewal != OBJ_RENEWAL_DONE &&
	    dc_svc_may_renew(&op->obj->cont->dc_pool->dp_svc, op->task)) {
		op->renewal = OBJ_RENEWAL_DUE;
		rc = -DER_AGAIN;
	}
	if (UNLIKELY(op->in_doubt) && rc != 0 && is_result(rc) && !needs_other_map(rc))
		rc = -DER_TX_UNCERTAIN;
	if (info->cci_rc == 0) {
		const struct obj_rhdr *hdr = info->cci_rpc->cr_output;

		if (UNLIKELY(hdr->map_version > CONT_NOTICE_REPLY))
			op->obj->cont->dc_notice = hdr->map_version - CONT_NOTICE_REPLY;
		else if (hdr->map_version > op->map_wanted)
			op->map_wanted = hdr->map_version;
		if (rc == 0 && op->kind->changes)
			note_change(op->obj, hdr);
		if (is_result(rc))
			read_lease_note(op, info->cci_rpc);
		if ((op->req_flags & OBJ_RF_TX) && is_result(rc))
			rc = obj_tx_looked(op->tx, op, part, hdr->epoch, rc);
		if (op->kind->answer != NULL && is_result(rc))
			rc = op->kind->answer(op, part, info->cci_rpc->cr_output, rc);
	}
	part_settle(part, rc);
	obj_op_put(op);
}

/** An engine that is cut off does not answer, and others take its place within ten seconds: ask early whether they have. */
static uint32_t
try_timeout_s(const struct obj_op *op)
{
	if (obj_opc_is_lease(op->kind->opc))
		return 2 * OBJ_LEASE_KEEP_NS / NSEC_PER_SEC;
	if (op->kind->opc == OBJ_OPC_DAMAGE && op->timeout_nr < OBJ_EARLY_NR) /* A query of the status waits for it. */
		return OBJ_FIRST_TIMEOUT_S;
	if (!obj_is_replicated(op->obj) || op->timeout_nr >= OBJ_EARLY_NR)
		return OBJ_TRY_TIMEOUT_S;
	return op->timeout_nr == 0 ? OBJ_FIRST_TIMEOUT_S : OBJ_NEXT_TIMEOUT_S;
}

/** Returns an error if nothing was sent. */
static int
part_send(struct obj_part *part)
{
	struct obj_op   *op = part->op;
	struct obj_where where;
	crt_rpc_t       *rpc;
	uint64_t         epoch = op->epoch;
	int              rc;

	D_ASSERT(!part->done && op->pending > 0); /* invariant 3 */
	if (part->sent && names_have_expired(op)) /* servers may have forgotten that they carried it out */
		return client_waits(op->obj->cl) ? -DER_AGAIN : -DER_TX_UNCERTAIN;
	rc = op->kind->changes ? dc_cont_fence_check(op->obj->cont, op->obj->oid, &epoch) : 0;
	if (rc == 0)
		rc = obj_grp_where(op->obj, part->grp, part_turn(part), &where);
	if (rc == 0)
		rc = dc_req_create(op->task, where.rank, OBJ_TAG_OF_TGT(where.tgt_idx),
				   OBJ_OPC(op->kind->opc), &rpc);
	if (rc != 0)
		return rc;
	fill_hdr(part, &where, epoch, rpc->cr_input);
	rc = op->kind->fill(op, part, rpc->cr_input);
	if (rc == 0)
		rc = crt_req_set_timeout(rpc, try_timeout_s(op));
	if (rc != 0) {
		crt_req_decref(rpc);
		return rc;
	}
	if (op->bulk != NULL && (op->kind->changes || op->obj->ec.data_nr != 0) &&
	    crt_rank_is_near(client_crt(op->obj->cl), where.rank))
		obj_grp_approach(op->obj, part->grp, rpc->cr_ctx);
	if (op->bulk != NULL && part->sent && part->rc != 0 && part->rc != -DER_OVERLOAD_RETRY && part->rc != -DER_STALE)
		obj_grp_test_paths(op->obj, part->grp, rpc->cr_ctx);
	part->sent = true;
	op->ref++;
	(void)crt_req_send(rpc, part_answered, part); /* errors come to part_answered() */
	if (op->late != NULL && op->task != NULL && op->late(op) == 0) /* else engines give up, and it is sent again */
		op->late = NULL;
	return 0;
}

/* ---- rounds ---- */

static void
round_begin(struct obj_op *op)
{
	D_ASSERT(op->pending == 0);
	op->pending++;
	obj_op_check(op);
	if (op->retry_nr > 0 && client_waits(op->obj->cl) && names_have_expired(op))
		op_rename(op);
	for (uint32_t i = 0; i < op->part_nr && op->task != NULL; i++) {
		struct obj_part *part = &op->parts[i];
		int              rc;

		if (part->done)
			continue;
		op->pending++;
		rc = UNLIKELY(doubts_map(op->obj->cont)) ? -DER_STALE : part_send(part);
		if (rc != 0)
			part_settle(part, rc);
	}
	if (--op->pending == 0 && op->task != NULL)
		round_end(op);
}

/** Runs at the end of a round, when no request is in flight. */
static void
obj_op_check_invariants(const struct obj_op *op)
{
	D_ASSERT(op->pending == 0 && op->ref > 0);
	for (uint32_t i = 0; i < MIN_OF(op->part_nr, 16u); i++) {
		const struct obj_part *part = &op->parts[i];

		D_ASSERT(op->kind->changes || part->dti.hlc == 0);
		if (op->kind->changes && part->sent)
			D_ASSERT(part->dti.hlc != 0 && part->op == op);
		/* The link of a part that is not done belongs to the client's lock, and cannot be read here. */
		if (part->done && part->dti.hlc != 0)
			D_ASSERT(d_list_empty(&part->link));
	}
}

/** Errors that are final come first: there is no use in waiting for the other parts. */
static int
round_rc(const struct obj_op *op)
{
	int transient = 0, final = 0;

	for (uint32_t i = 0; i < op->part_nr; i++) {
		int rc = op->parts[i].rc;

		if (rc == 0)
			continue;
		if (!op->parts[i].done)
			transient = rc;
		else if (final == 0)
			final = rc;
	}
	return transient != 0 ? transient : final;
}

static bool
may_retry(struct obj_op *op, int rc)
{
	struct obj_client *oc = obj_client_of(op->obj->cl);

	if (obj_opc_is_lease(op->kind->opc) || (rc == -DER_NO_HDL && ++op->no_hdl_nr > OBJ_NO_HDL_MAX))
		return false;
	if (dc_task_is_aborted(op->task))
		return false;
	/* NO_HDL has its own limit. An engine that is starting says it too, and the caller would take it for an eviction. */
	return rc == -DER_NO_HDL || client_waits(op->obj->cl) || plat_now_ns() - op->heard_ns < oc->retry_ns;
}

/** All servers that are needed are there, and have no room or are at a limit: that is waited for as long as it takes. */
static void
note_busy(struct obj_op *op)
{
	for (uint32_t i = 0; i < op->part_nr; i++)
		if (!op->parts[i].done && op->parts[i].rc != -DER_OVERLOAD_RETRY)
			return;
	op->heard_ns = plat_now_ns();
	if (op->busy_nr++ == op->retry_nr) /* no copy was carried out so far, so there is none that servers could forget */
		op->begin_ns = op->heard_ns;
}

/** Doubles from try to try; a random half, so that clients which failed together come back apart. Busy servers are asked
 *  nearly as often by who has waited long as by who is new. */
static uint64_t
pause_us(struct obj_op *op, int rc)
{
	uint64_t us = OBJ_PAUSE_US_MAX;

	if ((rc == -DER_STALE && op->retry_nr == 0) || needs_other_map(rc))
		return 0;
	if (rc == -DER_OVERLOAD_RETRY)
		us = MIN_OF(OBJ_PAUSE_US_BUSY + (uint64_t)OBJ_PAUSE_US_BUSY / 16 * op->busy_nr, us);
	else if (op->retry_nr < 10)
		us = MIN_OF((uint64_t)OBJ_PAUSE_US_MIN << op->retry_nr, us);
	D_ASSERT(us >= OBJ_PAUSE_US_MIN && us <= OBJ_PAUSE_US_MAX);
	return us / 2 + plat_random() % (us / 2);
}

/** Names the first group that has not served its part. Time in which servers are busy does not count. */
static void
long_wait_log(struct obj_op *op)
{
	const struct obj_part *part = op->parts;
	uint64_t               waited_ns = plat_now_ns() - op->heard_ns;
	enum log_prio          prio = client_reports_waits(op->obj->cl) ? LOG_PRIO_ERR : LOG_PRIO_NOTE;
	char                   members[256];

	if (op->wait_logged || waited_ns < OBJ_LONG_WAIT_NS)
		return;
	op->wait_logged = true;
	while (part->done && part + 1 < op->parts + op->part_nr)
		part++;
	obj_grp_describe(op->obj, part->grp, members, sizeof(members));
	D_LOG_AT(prio,
		 "%s of object %lu.%lu has waited %lu s for %s; with pool map version %u, the last attempt ended with " DF_RC
		 "; run `dmg status` to find the cause",
		 obj_opc_name(op->kind->opc), op->obj->oid.hi, op->obj->oid.lo, (unsigned long)(waited_ns / NSEC_PER_SEC), members,
		 dc_pool_map_version(op->obj->cont->dc_pool), DP_RC(part->rc));
}

static void
retry_later(struct obj_op *op, int rc)
{
	uint64_t us = pause_us(op, rc);

	op->retry_nr++;
	rc = tse_task_reinit_with_delay(op->task, us);
	if (rc != 0)
		tse_task_complete(op->task, -DER_CANCELED);
}

struct refresh {
	struct obj_op *op;
	int            rc; /**< why the round is repeated */
};

static void
map_refreshed(void *arg, int rc)
{
	struct refresh *rf = arg;
	struct obj_op  *op = rf->op;

	/* with the old map the servers say STALE again: that is a retry as others are */
	if (op->task != NULL && (rc == -DER_NO_HDL || rc == -DER_NONEXIST))
		tse_task_complete(op->task, -DER_NO_HDL); /* the pool is gone, or we were evicted */
	else if (op->task != NULL)
		retry_later(op, rf->rc);
	free(rf);
	obj_op_put(op);
}

static void
refresh_map(struct obj_op *op, int rc)
{
	struct refresh *rf      = malloc(sizeof(*rf));
	uint32_t        version = op->map_wanted;

	op->map_wanted = 0;
	if (rf == NULL) {
		retry_later(op, rc);
		return;
	}
	*rf = (struct refresh){.op = op, .rc = rc};
	op->ref++;
	dc_pool_map_refresh(op->task, op->obj->cont->dc_pool, version, map_refreshed, rf);
}

/** A server has a newer map, or the way to it is broken for so long that it may have left the pool. */
static bool
wants_map(const struct obj_op *op, int rc)
{
	if (op->map_wanted > dc_pool_map_version(op->obj->cont->dc_pool) || needs_other_map(rc) || rc == -DER_TIMEDOUT)
		return true;
	if (doubts_map(op->obj->cont))
		return true;
	return rc != -DER_NO_HDL && rc != -DER_OVERLOAD_RETRY && op->retry_nr % OBJ_MAP_EACH == OBJ_MAP_EACH - 1;
}

/** A rank is nowhere that we know of, or not there any more: it may have joined, or moved, since this client began. */
static bool
wants_address(int rc)
{
	return rc == -DER_OOG || rc == -DER_UNREACH || rc == -DER_TIMEDOUT;
}

/**
 * A stale map is nothing that a user could do something about, so it counts as a timeout. So does each passing error that a
 * caller of libdfs could not tell from damage. Such a caller may want to keep its data, and try again.
 */
static void
give_up(struct obj_op *op, int rc)
{
	if (rc == -DER_NO_HDL)
		dc_cont_note_refusal(op->obj->cont);
	if (rc == -DER_STALE || (daos_rc_is_transient(rc) && daos_der2errno(rc) == EIO))
		rc = -DER_TIMEDOUT;
	tse_task_complete(op->task, rc);
}

/** Whatever the result, the next round gets the answer that counts. */
static void
credential_renewed(void *arg, int rc)
{
	struct obj_op *op = arg;

	if (op->task != NULL)
		retry_later(op, -DER_AGAIN);
	obj_op_put(op);
}

/** The user may have joined a group that has the right. */
static void
renew_credential(struct obj_op *op)
{
	struct dc_svc *svc = &op->obj->cont->dc_pool->dp_svc;

	op->renewal = OBJ_RENEWAL_DONE;
	op->ref++;
	svc->ds_renew(svc, op->task, credential_renewed, op);
}

/** Tells the holder of read leases which objects a round may have changed. */
static void
read_lease_note_change(const struct obj_op *op)
{
	struct dc_read_watch   *watch = op->obj->cont->dc_read_watch;
	const struct obj_tx_op *tx_ops = op->buf;

	if (watch == NULL || !op->kind->changes)
		return;
	if (op->kind->opc != OBJ_OPC_TX)
		watch->on_change(watch, op->obj->oid);
	for (uint32_t i = 0; op->kind->opc == OBJ_OPC_TX && i < op->part1.nr; i++)
		if (tx_ops[i].kind != OBJ_TX_READ)
			watch->on_change(watch, tx_ops[i].oid.id_pub);
}

static void
round_end(struct obj_op *op)
{
	int rc = round_rc(op);

	obj_op_check(op);
	D_ASSERT(op->pending == 0 && op->task != NULL);
	D_CHECK_INVARIANTS(obj_op_check_invariants(op));
	read_lease_note_change(op);
	op->timeout_nr += rc == -DER_TIMEDOUT;
	if (daos_rc_is_transient(rc) || may_be_back(op, rc)) {
		op->map_asked |= needs_other_map(rc);
		note_busy(op);
		long_wait_log(op);
		if (wants_address(rc))
			client_refresh(op->obj->cl);
		if (op->renewal == OBJ_RENEWAL_DUE)
			renew_credential(op);
		else if (!may_retry(op, rc))
			give_up(op, rc);
		else if (wants_map(op, rc))
			refresh_map(op, rc);
		else
			retry_later(op, rc);
		return;
	}
	if (rc == OBJ_RC_SPLIT) {
		obj_split_learn(op);
		return;
	}
	if ((op->req_flags & OBJ_RF_CSUM) && op->kind->changes && obj_csum_resend(op, rc))
		rc = OBJ_OP_NEXT;
	else if (op->kind->finish != NULL)
		rc = op->kind->finish(op, rc);
	if (rc != OBJ_OP_NEXT && op->own != NULL)
		rc = obj_own_answer(op, rc);
	if (rc == OBJ_OP_NEXT) {
		round_begin(op);
		return;
	}
	if (UNLIKELY(op->route != OBJ_ROUTE_PLAIN))
		obj_split_finish(op, rc);
	if (rc != 0)
		D_DEBUG("%s of object %016lx.%016lx ends after %u retries: " DF_RC, obj_opc_name(op->kind->opc),
			op->obj->oid.hi, op->obj->oid.lo, op->retry_nr, DP_RC(rc));
	tse_task_complete(op->task, rc);
}

/* ---- the task ---- */

/** A transaction that is committed, or a snapshot, which takes no changes. */
static int
op_join_tx(struct obj_op *op, daos_handle_t th)
{
	struct dc_tx *tx = dc_hdl2tx(op->obj->cl, th);
	int           rc;

	if (tx != NULL && tx->dt_data != NULL && op->obj->cont->dc_snap != 0) { /* reads of a snapshot cannot conflict */
		dc_tx_put(tx);
		op->epoch = op->obj->cont->dc_snap;
		return op->kind->changes ? -DER_NO_PERM : 0;
	}
	if (tx != NULL && tx->dt_data != NULL) {
		op->tx = tx;
		if (!d_uuid_equal(op->obj->cont->dc_uuid, tx->dt_cont->dc_uuid))
			return -DER_INVAL;
		return op->kind->changes ? 0 : obj_tx_look(tx, op);
	}
	dc_tx_put(tx);
	rc = dc_tx_epoch(op->obj->cl, th, op->obj->cont, &op->epoch);

	return rc == 0 && op->kind->changes ? -DER_NO_PERM : rc;
}

static int
op_prepare(struct obj_op *op, daos_handle_t th)
{
	int rc = 0;

	if (daos_handle_is_valid(th)) {
		rc = op_join_tx(op, th);
	} else if (op->obj->cont->dc_snap != 0) {
		rc = op->kind->changes ? -DER_NO_PERM : 0;
		op->epoch = op->obj->cont->dc_snap;
	}
	if (rc == 0 && op->obj->own) {
		op->req_flags |= OBJ_RF_OWN;
		op->epoch = op->obj->own_epoch;
	}
	if (rc == 0 && op->kind->changes && op->obj->read_only)
		rc = -DER_NO_PERM;
	if (rc == 0 && UNLIKELY(op->obj->follows_split))
		rc = obj_split_route(op);
	return rc != 0 ? rc : op->kind->prepare(op);
}

/** @obj, taken; NULL: there is no such handle. */
static int
op_create(tse_task_t *task, const struct obj_op_kind *kind, struct dc_obj *obj, uint64_t conds,
	  struct obj_op **ret_op)
{
	struct obj_op *op = malloc(sizeof(*op));
	int            rc;

	if (op == NULL) {
		if (obj != NULL)
			dc_obj_put(obj);
		return -DER_NOMEM;
	}
	*op = (struct obj_op){.ref      = 1,
			      .task     = task,
			      .kind     = kind,
			      .args     = dc_task_get_args(task),
			      .conds    = conds,
			      .begin_ns = plat_now_ns()};
	op->heard_ns = op->begin_ns;
	op->voucher = kind->changes ? dc_task_get_voucher(task) : NULL;
	op->parts = &op->part1;
	op->obj = obj;
	if (obj != NULL && obj->cont->dc_sealer != NULL)
		op->req_flags = OBJ_RF_CSUM;
	rc        = op->obj == NULL ? -DER_NO_HDL : 0;
	if (rc == 0)
		rc = tse_task_register_comp_cb(task, op_task_ended, &op, sizeof(op));
	if (rc != 0) {
		obj_op_put(op);
		return rc;
	}
	tse_task_set_priv_internal(task, op);
	*ret_op = op;
	return 0;
}

/** The change is sent with the others, by the commit. */
static int
op_kept(struct obj_op *op)
{
	int rc = obj_tx_change(op->tx, op);

	tse_task_complete(op->task, rc);
	return rc;
}

static int
op_go(tse_task_t *task, struct obj_op *op, int rc)
{
	if (rc != 0) {
		tse_task_complete(task, rc);
		return rc;
	}
	op->ref++; /* it may end within */
	round_begin(op);
	obj_op_put(op);
	return 0;
}

int
obj_op_run(tse_task_t *task, const struct obj_op_kind *kind, daos_handle_t oh, daos_handle_t th,
	   uint64_t conds)
{
	struct obj_op *op = tse_task_get_priv_internal(task);
	int            rc = 0;

	if (op == NULL) {
		rc = op_create(task, kind, dc_hdl2obj(dc_task2client(task), oh), conds, &op);
		if (rc == 0)
			rc = op_prepare(op, th);
		if (rc == 0 && op->tx != NULL && kind->changes)
			return obj_tx_conds_are_due(op) ? obj_tx_conds_judge(op) : op_kept(op);
	}
	return op_go(task, op, rc);
}

int
obj_op_run_on(tse_task_t *task, const struct obj_op_kind *kind, struct dc_obj *obj, struct dc_tx *tx)
{
	struct obj_op *op = tse_task_get_priv_internal(task);
	int            rc = 0;

	if (op == NULL) {
		rc = op_create(task, kind, obj, 0, &op);
		if (rc == 0) {
			op->tx = tx;
			rc = kind->prepare(op);
		} else {
			obj_tx_commit_ended(tx);
			dc_tx_put(tx);
		}
	}
	return op_go(task, op, rc);
}
