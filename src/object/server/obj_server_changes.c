/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target's part of a list of changes. It covers the redundancy groups that the target leads, because only a leader knows the
 * outcome of prepared writes. The parts of all targets cover the container only if all of them use the client's pool map.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "object/obj_changes.h"
#include "object/server/obj_metrics.h"
#include "pool/pool_scrub.h"
#include "vos/vos_changes.h"
#include "vos/vos_lost.h"

#define REPLY_BYTES   (256u << 10) /**< A reply ends with the change that exceeds this size. */
#define REPLY_STEP_NR 8192u

struct changes_reply {
	struct obj_call       *call;
	struct obj_change_pack pack;
};

static int
leads_group(daos_unit_oid_t oid, void *arg)
{
	const struct changes_reply *reply = arg;
	struct ds_pool_child       *child = reply->call->hdl->sch_pool;
	enum daos_otype_t           type = daos_obj_id2type(oid.id_pub);
	struct dtx_group            group;
	int                         rc;

	if (type == DAOS_OT_OIT || type == DAOS_OT_OIT_V2) /* Tables of objects belong to the library. */
		return 0;
	if (child->spc_dtx == NULL)
		return 1;
	rc = dtx_group_find(child, oid.id_pub, oid.id_shard, &group);
	if (rc != 0)
		return rc;
	if (group.version != reply->call->in->map_version)
		return -DER_STALE;
	return group.leader.rank == CRT_NO_RANK ? -DER_RF : group.leads;
}

static int
reply_add(const struct vos_difference *change, void *arg)
{
	struct changes_reply  *reply = arg;
	struct obj_change_head head = {.oid = change->oid.id_pub,
				       .scope = change->scope,
				       .dkey_bytes = change->dkey.iov_len,
				       .akey_bytes = change->akey.iov_len,
				       .range_nr = change->range_nr};
	int rc = obj_changes_pack(&reply->pack, &head, change->dkey.iov_buf, change->akey.iov_buf, change->ranges);

	return rc != 0 ? rc : reply->pack.bytes >= REPLY_BYTES;
}

static int
copy_to_reply(crt_rpc_t *rpc, const void *buf, size_t bytes, d_iov_t *field)
{
	void *copy;

	if (bytes == 0)
		return 0;
	copy = crt_req_alloc(rpc, bytes);
	if (copy == NULL)
		return -DER_NOMEM;
	d_iov_set(field, memcpy(copy, buf, bytes), bytes);
	return 0;
}

static int
reply_set_anchor(const struct vos_changes_anchor *anchor, void *arg)
{
	crt_rpc_t              *rpc = ((struct changes_reply *)arg)->call->rpc;
	struct obj_changes_out *out = rpc->cr_output;
	int                     rc = copy_to_reply(rpc, anchor->dkey.iov_buf, anchor->dkey.iov_len, &out->dkey);

	out->stage = anchor->stage;
	out->source = anchor->source;
	out->epoch = anchor->epoch;
	out->seq = anchor->seq;
	out->oid = anchor->oid;
	return rc != 0 ? rc : copy_to_reply(rpc, anchor->akey.iov_buf, anchor->akey.iov_len, &out->akey);
}

static int
check_same_map(const struct obj_call *call)
{
	uint32_t version = call->hdl->sch_pool->spc_pool->sp_map_version;

	if (version == call->in->map_version)
		return 0;
	return version > call->in->map_version ? -DER_STALE : -DER_AGAIN;
}

MAY_YIELD static int
changes_list(struct obj_call *call, const struct obj_changes_in *in, struct obj_changes_out *out)
{
	struct changes_reply      reply = {.call = call};
	struct vos_changes_anchor anchor = {in->stage, in->source, in->epoch, in->seq, in->oid, in->dkey, in->akey};
	struct vos_changes_work   work = {0};
	struct vos_changes_query  query = {.from = in->from,
					   .to = call->epoch,
					   .step_nr = plat_pick(2) == 0 ? REPLY_STEP_NR : 1 + plat_pick(8),
					   .selects = leads_group,
					   .report = reply_add,
					   .paused = reply_set_anchor,
					   .arg = &reply};
	int                       rc;

	call->joint = true; /* The list waits for prepared writes. */
	do {
		rc = check_same_map(call);
		if (rc == 0)
			rc = obj_call_await(call, vos_changes_list(obj_call_vos(call), &query, &anchor, &work));
	} while (rc == OBJ_CALL_REPEAT);
	obj_metrics_count_changes(call, work.visit_nr, work.scan_nr);
	if (rc == 0) /* Under a newer map, this target may have erased shards that have moved. */
		rc = check_same_map(call);
	if (rc == 0)
		rc = copy_to_reply(call->rpc, reply.pack.buf, reply.pack.bytes, &out->changes);
	free(reply.pack.buf);
	return rc;
}

MAY_YIELD void
ds_obj_changes_hdlr(crt_rpc_t *rpc)
{
	struct obj_call call;
	int             rc = obj_call_begin(&call, rpc, OBJ_READS);

	if (rc == 0 && ((call.in->flags & ~OBJ_RF_RESEND) != 0 || !daos_obj_id_is_nil(call.in->oid.id_pub)))
		rc = -DER_PROTO;
	if (rc == 0)
		rc = dtx_rewind_check(call.hdl->sch_pool, NULL);
	if (rc == 0)
		rc = changes_list(&call, rpc->cr_input, rpc->cr_output);
	obj_call_end(&call, rc);
}

/* ---- the akeys that have damaged blocks on this target ---- */

/** The names of lost keys are unknown, so their objects stand for them. *@at counts the ranges, from @first on. */
static int
lost_list(struct changes_reply *reply, const uuid_t cont, uint32_t first, uint32_t *at)
{
	struct obj_call     *call = reply->call;
	struct vos_lost_list lost = {0};
	int                  rc = vos_lost_get_all(call->hdl->sch_pool->spc_vos, &lost);

	for (; rc == 0 && *at - first < lost.nr; (*at)++) {
		const struct vos_lost_range *range = &lost.v[*at - first];
		struct vos_difference        entry = {.oid = range->oid, .scope = DAOS_CHANGE_OBJECT};

		if (uuid_compare(range->cont, cont) == 0 && !vos_lost_is_replaced(obj_call_vos(call), range, DAOS_EPOCH_MAX))
			rc = call->hdl->sch_sec_capas & SEC_CONT_CAPA_READ_DATA ? reply_add(&entry, reply) : -DER_NO_PERM;
	}
	free(lost.v);
	return rc;
}

/**
 * The anchor is a position in one list. If a repair has replaced that list, the listing starts again.
 * A partial list is followed by a reply with the error TRUNC.
 */
static int
damage_list(struct obj_call *call, const struct obj_changes_in *in, struct obj_changes_out *out)
{
	const struct pool_bad_keys *keys;
	struct changes_reply        reply = {.call = call};
	int                         rc = pool_scrub_bad_keys(call->hdl->sch_pool, &keys);
	bool                        is_partial = rc == -DER_TRUNC;

	if (is_partial && (in->epoch != keys->epoch || in->seq < keys->nr))
		rc = 0;
	for (out->seq = in->epoch == keys->epoch ? in->seq : 0; rc == 0 && out->seq < keys->nr; out->seq++) {
		const struct pool_bad_key *key = &keys->v[out->seq];
		struct vos_difference      entry = {
			     .oid.id_pub = key->oid, .scope = DAOS_CHANGE_AKEY, .dkey = key->dkey, .akey = key->akey};

		if (uuid_compare(key->cont, in->hdr.cont.b) == 0)
			rc = call->hdl->sch_sec_capas & SEC_CONT_CAPA_READ_DATA ? reply_add(&entry, &reply) : -DER_NO_PERM;
	}
	if (rc == 0)
		rc = lost_list(&reply, in->hdr.cont.b, keys->nr, &out->seq);
	out->stage = is_partial || rc > 0;
	out->epoch = keys->epoch;
	if (rc >= 0)
		rc = copy_to_reply(call->rpc, reply.pack.buf, reply.pack.bytes, &out->changes);
	free(reply.pack.buf);
	return rc;
}

MAY_YIELD void
ds_obj_damage_hdlr(crt_rpc_t *rpc)
{
	struct obj_call call;
	int             rc = obj_call_begin(&call, rpc, OBJ_READS);

	obj_call_end(&call, rc != 0 ? rc : damage_list(&call, rpc->cr_input, rpc->cr_output));
}
