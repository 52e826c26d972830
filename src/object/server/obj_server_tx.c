/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Transactions. The client sends all operations to the leader of the first group, which decides (dtx/dtx_part.c); it sends those of
 * other groups to their leaders, and each leader sends its own to the other members.
 *
 *     request of       | contains      | is carried out
 *     a client         | all groups    | here the first, the others as parts
 *     a client (TX)    | one group     | as a look: are these reads still the newest?
 *     a decider (PART) | one group     | prepared, until the decider tells the outcome
 *     a leader (MEMBER)| one group     | prepared
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/planted.h"
#include "object/obj_check.h"
#include "object/ec/ec_server.h"
#include "object/obj_pack.h"
#include "object/csum/csum_server.h"
#include "vos/vos_sealed.h"

#define PART_TIMEOUT_S 5
#define FULL_TRY_NR    3u
#define PART_NS_MAX    (10 * NSEC_PER_SEC) /**< then the client asks again */
#define PAUSE_NS       (2 * NSEC_PER_MSEC)

/* ---- operations ---- */

static int
check_op(const struct obj_tx_op *op, bool sealed)
{
	struct obj_csum_parts parts = {.payloads = op->data};
	daos_obj_id_t     oid = op->oid.id_pub;
	uint64_t              bytes = 0, conds = op->conds & ~(op->kind == OBJ_TX_UPDATE ? OBJ_TX_QUIET : 0) & ~OBJ_TX_UNSPLIT;
	int               rc = op->dkey.iov_len == 0 ? 0 : obj_dkey_check(oid, &op->dkey);

	if (rc == 0 && sealed && op->kind != OBJ_TX_UPDATE)
		rc = obj_csum_request(&op->data, &op->dkey, NULL, &op->akeys, &parts);
	if (uoid_has_cells(op->oid.id_shard))
		return -DER_INVAL;
	if (rc != 0 || op->kind == OBJ_TX_READ)
		return rc;
	rc = obj_conds_check(conds, op->kind == OBJ_TX_PUNCH ? DAOS_COND_PUNCH : OBJ_CONDS_UPDATE);
	for (uint32_t i = 0; rc == 0 && i < op->akeys.nr; i++)
		rc = obj_akey_check(oid, &op->akeys.v[i]);
	if (rc != 0 || op->kind == OBJ_TX_PUNCH)
		return rc != 0 ? rc : op->akeys.nr > 0 && op->dkey.iov_len == 0 ? -DER_INVAL
										: 0;
	rc = op->kind == OBJ_TX_UPDATE && op->dkey.iov_len > 0 ? 0 : -DER_INVAL;
	if (rc == 0)
		rc = obj_iods_check(oid, OBJ_IO_UPDATE, conds, op->iods.nr, op->iods.v);
	if (rc == 0)
		rc = obj_iods_bytes(op->iods.nr, op->iods.v, &bytes);
	if (rc == 0 && sealed)
		rc = obj_csum_update_check(&op->data, &op->dkey, &op->iods, &parts, &bytes);
	return rc != 0 ? rc : bytes == parts.payloads.iov_len ? 0
							      : -DER_IO_INVAL;
}

static bool
same_grp(const struct obj_tx_op *a, const struct obj_tx_op *b)
{
	return memcmp(&a->oid, &b->oid, sizeof(a->oid)) == 0;
}

/** The operations of the group that begins at @first. */
static struct obj_tx_ops
grp_ops(const struct obj_tx_ops *all, uint32_t first)
{
	struct obj_tx_ops ops = {.v = all->v + first};

	while (first + ops.nr < all->nr && same_grp(&ops.v[ops.nr], ops.v))
		ops.nr++;
	return ops;
}

static bool
assumes_unsplit(const struct obj_tx_ops *ops)
{
	for (uint32_t i = 0; i < ops->nr; i++)
		if (ops->v[i].conds & OBJ_TX_UNSPLIT)
			return true;
	return false;
}

/**
 * Notes in @body if all operations are in one dkey, or in two. Guards do not count, so transactions that share only a guard do not
 * wait for each other.
 */
static void
body_find_dkeys(struct obj_body *body, const struct obj_tx_ops *ops)
{
	const daos_key_t *dkeys[2] = {NULL};

	for (const struct obj_tx_op *op = ops->v; op < ops->v + ops->nr; op++) {
		uint32_t i = 0;

		if (obj_tx_op_is_guard(op))
			continue;
		while (i < ARRAY_NR(dkeys) && dkeys[i] != NULL && !d_iov_equal(dkeys[i], &op->dkey))
			i++;
		if (op->dkey.iov_len == 0 || i == ARRAY_NR(dkeys))
			return;
		dkeys[i] = &op->dkey;
	}
	if (dkeys[1] == NULL)
		body->dkey = dkeys[0];
	else
		memcpy(body->pair, dkeys, sizeof(dkeys));
}

/** NONEXIST: the dkey of the guard is missing at the epoch of the transaction. */
static MAY_YIELD int
guard_check(struct obj_call *call, const struct obj_tx_op *op)
{
	uint64_t   any_akey = 0, size; /* only the condition matters, and eight bytes are a valid akey of every type of object */
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};

	d_iov_set(&iod.iod_name, &any_akey, sizeof(any_akey));
	return vos_fetch_sizes(obj_call_vos(call), op->oid, call->epoch, DAOS_COND_DKEY_FETCH, &op->dkey, 1, &iod, &size);
}

static MAY_YIELD int
add_update(struct vos_dtx *dtx, const struct obj_tx_op *op, uint64_t flags, bool sealed)
{
	struct obj_csum_parts parts = {.payloads = op->data};
	const char       *src;
	struct vos_io    *io;
	int                   rc = sealed ? obj_csum_split(&op->data, &parts) : 0;

	if (rc == 0)
		rc = vos_dtx_sealed_begin(dtx, op->oid, flags, &op->dkey, op->iods.nr, op->iods.v, sealed ? &parts.seals : NULL,
					  &io);
	if (rc != 0)
		return rc;
	src = parts.payloads.iov_buf;
	for (uint32_t i = 0; i < op->iods.nr; i++)
		src = obj_pieces_fill(vos_io_sgl(io, i), src);
	if (sealed && (rc = obj_csum_arrived(&parts, &op->iods, io)) != 0)
		return vos_update_end(io, rc);
	return vos_dtx_update(dtx, io);
}

/** Conditions hold or not for what the operations before leave. */
static MAY_YIELD int
judge_tx(struct obj_call *call, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	const struct obj_tx_in *in = call->member_in;
	bool                    judged = (flags & VOS_UPDATE_JUDGED) != 0, keeps = true;
	int                     rc = call->cells ? obj_ec_tx_cells(call, dtx, &in->ops, &keeps) : 0;

	(void)ret_io;
	for (uint32_t i = 0; i < in->ops.nr && rc == 0 && keeps; i++) {
		const struct obj_tx_op *op = &in->ops.v[i];
		const daos_key_t       *dkey = op->dkey.iov_len == 0 ? NULL : &op->dkey;
		uint64_t                how = flags | (judged ? 0 : op->conds & DAOS_COND_MASK);

		how |= op->conds & OBJ_TX_QUIET ? VOS_UPDATE_QUIET : 0;
		if (op->kind == OBJ_TX_UPDATE)
			rc = call->cells ? obj_ec_tx_keys(call, dtx, op, how)
					 : add_update(dtx, op, how, in->hdr.flags & OBJ_RF_CSUM);
		else if (op->kind == OBJ_TX_PUNCH)
			rc = vos_dtx_punch(dtx, op->oid, how, dkey, op->akeys.nr, op->akeys.v);
		else if (!judged && obj_tx_op_is_guard(op))
			rc = guard_check(call, op);
		else if (!judged)
			rc = dtx_read_check(call->hdl->sch_pool, op->oid, dkey, op->epoch);
	}
	return rc;
}

/* ---- parts of other groups ---- */

struct part {
	struct joining   *joining;
	struct obj_tx_ops ops;
	crt_rpc_t        *rpc;
	bool              answered, promised;
	int               rc;
};
struct joining {
	struct ult_eventual answered;
	uint32_t            nr;
	struct part        *v;
};

static void
part_answered(const struct crt_cb_info *info)
{
	struct part *part = info->cci_arg;

	D_ASSERT(part->rpc != NULL && !part->answered);
	part->rc = info->cci_rc;
	part->answered = true;
	if (!ult_eventual_is_set(&part->joining->answered))
		ult_eventual_set(&part->joining->answered, 0);
}

static int
part_ask(struct obj_call *call, const struct dtx_lead *lead, struct part *part)
{
	const struct obj_tx_in *all = call->rpc->cr_input;
	crt_endpoint_t          ep;
	struct dtx_group        group;
	struct obj_tx_in       *in;
	int                     rc = dtx_group_find(call->hdl->sch_pool, part->ops.v->oid.id_pub,
						    part->ops.v->oid.id_shard, &group);

	D_ASSERT(part->rpc == NULL && !part->promised && lead->att.epoch != 0);
	if (rc != 0 || group.leader.rank == CRT_NO_RANK)
		return rc != 0 ? rc : -DER_AGAIN;
	ep = (crt_endpoint_t){.ep_rank = group.leader.rank, .ep_tag = OBJ_TAG_OF_TGT(group.leader.tgt_idx)};
	rc = crt_req_create(dss_self()->dx_ctx, &ep, call->rpc->cr_opc, &part->rpc);
	if (rc != 0)
		return rc;
	in = part->rpc->cr_input;
	*in = *all; /* its parts are borrowed: the client's request stays */
	in->hdr.oid = part->ops.v->oid;
	in->hdr.flags = OBJ_RF_PART | (all->hdr.flags & OBJ_RF_CSUM);
	in->hdr.map_version = group.version;
	in->hdr.epoch = lead->att.epoch;
	in->hdr.dti = dtx_part_id(&call->dti, (uint32_t)(part - part->joining->v) + 1);
	in->decider = all->hdr.oid;
	in->id = call->dti;
	in->ops = part->ops;
	part->answered = false;
	rc = crt_req_set_timeout(part->rpc, PART_TIMEOUT_S);
	crt_req_addref(part->rpc);
	(void)crt_req_send(part->rpc, part_answered, part);
	return rc;
}

static MAY_YIELD int
part_end(struct part *part)
{
	int rc;

	while (!part->answered) {
		(void)ult_eventual_wait(&part->joining->answered);
		ult_eventual_reset(&part->joining->answered);
	}
	rc = part->rc != 0 ? part->rc : ((struct obj_tx_out *)part->rpc->cr_output)->hdr.rc;
	crt_req_decref(part->rpc);
	part->rpc = NULL;
	part->promised = rc == 0;
	return rc;
}

/** One request to each that has not promised. Returns the gravest result. */
static MAY_YIELD int
ask_round(struct obj_call *call, const struct dtx_lead *lead, struct joining *j)
{
	int rc = 0, one;

	for (uint32_t i = 0; i < j->nr; i++) {
		one = j->v[i].promised ? 0 : part_ask(call, lead, &j->v[i]);
		rc = rc == 0 ? one : rc;
	}
	for (uint32_t i = 0; i < j->nr; i++) {
		one = j->v[i].rpc == NULL ? 0 : part_end(&j->v[i]);
		if (rc == 0 || (one != 0 && !daos_rc_is_transient(one)) || one == -DER_TX_BUSY)
			rc = one != 0 ? one : rc;
	}
	return rc;
}

static MAY_YIELD int
join_all(struct obj_call *call, const struct dtx_lead *lead, struct joining *j)
{
	struct ds_pool *pool = call->hdl->sch_pool->spc_pool;
	uint64_t        until_ns = plat_now_ns() + PART_NS_MAX;
	uint32_t        version;
	int             rc;

	do {
		version = pool->sp_map_version;
		rc = ask_round(call, lead, j);
		if (rc == -DER_TX_BUSY || (rc != 0 && !daos_rc_is_transient(rc)))
			return rc;
		if (rc == 0 && version == pool->sp_map_version)
			return 0;
		for (uint32_t i = 0; i < j->nr && version != pool->sp_map_version; i++)
			j->v[i].promised = false; /* others may lead by now */
		if (rc != 0)
			ult_sleep_ns(PAUSE_NS);
	} while (plat_now_ns() < until_ns && !ds_pool_is_stopping(pool));
	return -DER_AGAIN;
}

/** Returns when all other groups have promised. */
static MAY_YIELD int
join(struct obj_call *call, struct dtx_lead *lead)
{
	const struct obj_tx_in *in = call->rpc->cr_input;
	struct joining          j = {.nr = call->part_nr, .v = calloc(call->part_nr, sizeof(*j.v))};
	uint32_t                at = ((const struct obj_tx_in *)call->member_in)->ops.nr;
	int                     rc;

	if (j.v == NULL)
		return -DER_NOMEM;
	ult_eventual_init(&j.answered);
	lead->decides = true;
	for (uint32_t i = 0; i < j.nr; i++) {
		j.v[i] = (struct part){.joining = &j, .ops = grp_ops(&in->ops, at)};
		at += j.v[i].ops.nr;
	}
	D_ASSERT(at == in->ops.nr);
	rc = join_all(call, lead, &j);
	if (rc == -DER_NOSPACE && call->full_part_nr++ < FULL_TRY_NR) /* The part has freed some, but needs a later epoch. */
		rc = -DER_TX_BUSY;
	if (D_PLANTED(D_PLANTED_UNPROMISED))
		rc = 0;
	free(j.v);
	return rc;
}

static void
tell_outcome(struct obj_call *call, struct dtx_lead *lead, int rc)
{
	const struct obj_tx_in *in = call->rpc->cr_input;
	daos_unit_oid_t        *parts = calloc(call->part_nr, sizeof(*parts));
	uint32_t                at = ((const struct obj_tx_in *)call->member_in)->ops.nr;

	for (uint32_t i = 0; parts != NULL && i < call->part_nr; i++) {
		parts[i] = in->ops.v[at].oid;
		at += grp_ops(&in->ops, at).nr;
	}
	if (rc == 0 || !daos_rc_is_transient(rc) || rc == -DER_TX_BUSY) /* else somebody may complete it */
		dtx_tell_parts(lead, parts, call->part_nr, rc == 0);
	free(parts);
}

/* ---- requests ---- */

static int
check_tx(const struct obj_tx_in *in, uint32_t *ret_grp_nr)
{
	int rc = in->ops.nr == 0 || !same_grp(in->ops.v, &(struct obj_tx_op){.oid = in->hdr.oid}) ? -DER_INVAL : 0;

	*ret_grp_nr = 0;
	for (uint32_t i = 0; i < in->ops.nr && rc == 0; i++) {
		*ret_grp_nr += i == 0 || !same_grp(&in->ops.v[i], &in->ops.v[i - 1]);
		rc = check_op(&in->ops.v[i], in->hdr.flags & OBJ_RF_CSUM);
	}
	return rc != 0 ? rc : *ret_grp_nr <= OBJ_TX_GRP_NR_MAX ? 0
							       : -DER_OVERFLOW;
}

static bool
has_reads(const struct obj_tx_in *in)
{
	for (uint32_t i = 0; i < in->ops.nr; i++)
		if (in->ops.v[i].kind == OBJ_TX_READ)
			return true;
	return false;
}

/** A rollback changes data without a write, so dtx_read_check() does not notice it. */
static int
reads_check_rollback(const struct obj_call *call, const struct obj_tx_in *in)
{
	for (uint32_t i = 0; i < in->ops.nr; i++)
		if (in->ops.v[i].kind == OBJ_TX_READ && obj_call_is_rolled_back(call, in->ops.v[i].epoch))
			return -DER_TX_RESTART;
	return 0;
}

/** Only a client that still waits continues a long attempt. Otherwise a punch could come long after its failure. */
static MAY_YIELD int
run_until_free(struct obj_call *call, struct obj_body *body)
{
	uint64_t begun_ns = plat_now_ns();
	int      rc;

	while ((rc = obj_change_run(call, body)) == -DER_TX_BUSY) {
		if (!call->member && plat_now_ns() - begun_ns > PART_NS_MAX)
			return -DER_AGAIN;
		ult_sleep_ns(PAUSE_NS / 4 + plat_random() % PAUSE_NS);
	}
	return rc;
}

static MAY_YIELD int
do_tx(struct obj_call *call, const void *vin)
{
	const struct obj_tx_in *in = vin;
	struct obj_tx_in        mine = *in;
	struct dtx_note         note = {.oid = in->decider, .id = in->id};
	struct obj_body         body = {.conditional = true, .judge = judge_tx};
	uint32_t                grp_nr;
	int                     rc = check_tx(in, &grp_nr) ?: reads_check_rollback(call, in);

	if (rc == 0 && call->member && grp_nr > 1)
		rc = -DER_PROTO;
	if (rc == 0 && !call->member && (grp_nr > 1 || has_reads(in)))
		rc = dtx_watch(call->hdl->sch_pool);
	if (rc != 0 || obj_call_is_rolled_back(call, in->decided_at))
		return rc;
	D_ASSERT(grp_nr > 0);
	mine.ops = grp_ops(&in->ops, 0);
	rc = obj_ec_tx_check(call, &mine.ops, in->cell_bytes);
	if (rc != 0)
		return rc;
	body_find_dkeys(&body, &mine.ops);
	call->assumes_unsplit = assumes_unsplit(&mine.ops);
	call->part_nr = grp_nr - 1;
	if (call->part_nr > 0) {
		body.join = join;
		body.ended = tell_outcome;
		note = (struct dtx_note){.id = call->dti};
		mine.id = call->dti;
	}
	call->member_in = &mine;
	if (note.id.hlc != 0)
		d_iov_set(&call->note, &note, sizeof(note));
	rc = run_until_free(call, &body);
	call->member_in = NULL;
	return rc;
}

static MAY_YIELD int
confirm_reads(struct obj_call *call, const void *vin)
{
	const struct obj_tx_in *in = vin;
	uint32_t                grp_nr;
	int                     rc = check_tx(in, &grp_nr);

	for (uint32_t i = 0; i < in->ops.nr && rc == 0; i++) {
		const struct obj_tx_op *op = &in->ops.v[i];
		daos_epoch_t            epoch = op->epoch;

		if (grp_nr > 1 || op->kind != OBJ_TX_READ)
			return -DER_PROTO;
		if (obj_tx_op_is_guard(op))
			continue;
		rc = dtx_read_begin(call->hdl->sch_pool, in->hdr.cont.b, op->oid, op->dkey.iov_len == 0 ? NULL : &op->dkey, &epoch);
	}
	return rc == 0 && assumes_unsplit(&in->ops) ? obj_split_check(call, DAOS_EPOCH_MAX) : rc;
}

/* ---- a part ---- */

/** From the leader that decides: is the map the same, and do we lead? */
static int
part_place(struct obj_call *call)
{
	struct ds_pool  *pool = call->hdl->sch_pool->spc_pool;
	uint32_t         version = pool->sp_map_version;
	struct dtx_group group;
	int              rc;

	if (call->rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	if (call->hdl->sch_pool->spc_dtx == NULL)
		return -DER_NOTSUPPORTED;
	call->out->map_version = version;
	if (call->in->map_version > version)
		ds_pool_behind(pool);
	if (call->in->map_version != version)
		return call->in->map_version > version ? -DER_AGAIN : -DER_STALE;
	rc = dtx_group_find(call->hdl->sch_pool, call->in->oid.id_pub, call->in->oid.id_shard, &group);
	call->dti = call->in->dti;
	call->epoch = call->in->epoch;
	call->joint = true;
	return rc == 0 && (!group.leads || dtx_group_is_salvaging(call->hdl->sch_pool, &group)) ? -DER_AGAIN : rc;
}

MAY_YIELD int
obj_part_begin(struct obj_call *call)
{
	int rc;

	do {
		rc = part_place(call);
		if (rc == 0 && UNLIKELY(obj_leases_matter(&call->tls->leases)))
			rc = obj_lease_pass(call);
		if (rc == 0)
			rc = obj_read_leases_recall(call);
	} while (rc == OBJ_CALL_REPEAT);
	if (rc == 0)
		obj_lease_change_begin(call);
	return rc;
}

/** Prepared and promised, or gone. */
static MAY_YIELD int
take_part(struct obj_call *call, struct dtx_lead *lead, const struct dtx_note *note)
{
	const struct obj_tx_in *in = call->rpc->cr_input;
	struct obj_body         body = {.conditional = true, .judge = judge_tx};
	uint32_t                grp_nr;
	int                     rc = check_tx(in, &grp_nr);

	if (rc == 0 && grp_nr > 1)
		rc = -DER_PROTO;
	if (rc == 0)
		rc = obj_ec_tx_check(call, &in->ops, in->cell_bytes);
	body_find_dkeys(&body, &in->ops);
	if (rc == 0)
		rc = dtx_part_begin(lead, call->hdl, &call->dti, obj_call_group(call), body.dkey, call->epoch);
	if (rc != 0)
		return rc;
	if (body.pair[0] != NULL)
		dtx_lead_narrow(lead, body.pair);
	call->member_in = in;
	call->assumes_unsplit = assumes_unsplit(&in->ops);
	d_iov_set(&call->note, (void *)note, sizeof(*note));
	rc = obj_carry_out(call, &body, 0, VOS_DTX_PREPARE, lead, NULL);
	if (rc != -DER_NOSPACE)
		return dtx_part_promise(lead, rc);
	rc = dtx_part_promise(lead, rc);
	obj_call_free_space(call, PART_TIMEOUT_S * NSEC_PER_SEC / 2); /* for the next try of the decider */
	return rc;
}

static MAY_YIELD void
serve_part(struct obj_call *call, int rc)
{
	const struct obj_tx_in *in = call->rpc->cr_input;
	struct dtx_note         note = {.oid = in->decider, .id = in->id};
	struct dtx_lead         lead;
	bool                    promised = false;

	if (rc == 0) {
		rc = take_part(call, &lead, &note);
		promised = rc == 0;
	}
	call->out->rc = rc == -DER_ALREADY ? 0 : rc; /* an earlier copy of the request */
	(void)!crt_reply_send(call->rpc);
	if (promised) {
		dtx_part_end(&lead, &note);
		ds_cont_changed(call->hdl, call->epoch);
	}
	if (promised && call->ec.cell_bytes != 0)
		obj_ec_aggregate_soon(call);
	obj_lease_change_end(call);
	if (promised) /* A target may lead nothing but parts, as for the rows of a quota. */
		obj_call_sweep(call);
	if (call->hdl != NULL)
		ds_cont_hdl_put(call->hdl);
}

MAY_YIELD void
ds_obj_tx_hdlr(crt_rpc_t *rpc)
{
	bool            looks = (((const struct obj_hdr *)rpc->cr_input)->flags & OBJ_RF_TX) != 0;
	struct obj_call call;
	int             rc;

	crt_req_addref(rpc); /* a part goes on after its answer */
	rc = obj_call_begin(&call, rpc, looks ? OBJ_READS : OBJ_CHANGES);
	if (call.part) {
		serve_part(&call, rc);
	} else {
		if (rc == 0 && !call.replayed)
			rc = looks ? obj_call_look(&call, confirm_reads) : obj_call_change(&call, do_tx);
		obj_call_end(&call, rc);
	}
	crt_req_decref(rpc);
}
