/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The replication protocol's part in a rebuild (src/rebuild): a target gets ready to be a member that lacks data, and the other
 * members answer its questions about containers and the IDs of writes.
 *
 * A target that is ready has no prepared write whose outcome it could get wrong. It forgets that it is ready when its engine ends,
 * because it has told leaders that it will copy certain writes. The copy is then cancelled, and starts again.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "dtx/dtx_internal.h"
#include "placement/pool_history.h"

#define DROP_NR 256u

static uint32_t
own_status(const struct ds_pool_child *child)
{
	return child->spc_pool->sp_tgt_status[child->spc_tgt_idx];
}

bool
dtx_target_is_stale(const struct ds_pool_child *child)
{
	return own_status(child) == PO_COMP_ST_UP && !child->spc_dtx->ready;
}

bool
dtx_target_is_told(const struct ds_pool_child *child)
{
	return (own_status(child) & PO_ST_SERVES) != 0 && !dtx_target_is_stale(child);
}

bool
dtx_member_is_stale(const struct ds_pool_child *child, const struct dtx_group *group)
{
	return !child->spc_dtx->ready && (own_status(child) == PO_COMP_ST_UP || !group->full);
}

int
dtx_target_fill_begin(struct ds_pool_child *child, daos_epoch_t fill_epoch, daos_epoch_t *ret_since)
{
	if (own_status(child) != PO_COMP_ST_UP && !child->spc_pool->sp_moving)
		return -DER_AGAIN;
	if (!child->spc_dtx->ready)
		return -DER_UNINIT;
	child->spc_dtx->fill_epoch = MAX_OF(child->spc_dtx->fill_epoch, fill_epoch);
	*ret_since = child->spc_pool->sp_moving ? 0 : child->spc_dtx->whole_to;
	return 0;
}

daos_epoch_t
dtx_target_whole_through(const struct ds_pool_child *child)
{
	const struct dtx_tgt *tgt = child->spc_dtx;
	struct pool_map      *map = ds_pool_map_get(child->spc_pool);
	bool                  is_plain = map != NULL && !pool_map_has_history(map) && !pool_map_moves(map);

	pool_map_decref(map);
	/* A copy outlasts its round for a moment, and may rely on a version that aggregation would remove. */
	if (child->spc_pulls)
		return 0;
	/* Before its first job, the target may have an outdated list of snapshots (ds_cont_returned()). */
	if (!is_plain || own_status(child) != PO_COMP_ST_UP || !tgt->ready || tgt->fill_epoch == 0)
		return 0;
	return tgt->whole_to == 0 || tgt->whole_to == DAOS_EPOCH_MAX ? 0 : tgt->whole_to - 1; /* Or it has nothing to copy. */
}

static int
unsettled_cb(const uuid_t cont, const struct dtx_id *id, daos_epoch_t epoch, daos_unit_oid_t oid, void *arg)
{
	struct ds_pool_child *child = arg;
	struct dtx_group      group;
	int                   rc;

	if (epoch > child->spc_dtx->fill_epoch || daos_obj_id_is_nil(oid.id_pub))
		return 0;
	rc = dtx_group_find(child, oid.id_pub, oid.id_shard, &group);
	return rc == 0 && group.member && !group.full && group.full_nr >= MAX_OF(group.data_nr, 1u) ? -DER_AGAIN : rc;
}

int
dtx_target_filled(struct ds_pool_child *child)
{
	/* As a full member it could commit an old write that the group has dropped. look_ult() asks the leaders about these. */
	int rc = vos_pool_prepared_list(child->spc_vos, unsettled_cb, child);

	D_ASSERT(child->spc_dtx->fill_epoch != 0);
	child->spc_dtx->filled = rc == 0 && own_status(child) == PO_COMP_ST_UP;
	return rc;
}

/** Older changes are complete where the copy comes from: they count as being here. */
int
dtx_filling_state(const struct dtx_tgt *tgt, const struct dtx_ref *ref, uint32_t *state)
{
	if (!ref->fills || *state != DTX_REF_UNKNOWN)
		return 0;
	if (!tgt->ready || tgt->fill_epoch == 0)
		return -DER_AGAIN;
	if (ref->epoch <= tgt->fill_epoch)
		*state = DTX_REF_PREPARED;
	return 0;
}

/* ---- getting ready ---- */

static int
next_cb(const uuid_t uuid, void *arg)
{
	struct dtx_ref *ref = arg;

	if (uuid_compare(uuid, ref->cont) <= 0)
		return 0;
	uuid_copy(ref->cont, uuid);
	return 1;
}

bool
dtx_next_cont(const struct ds_pool_child *child, struct dtx_ref *at)
{
	return vos_cont_list(child->spc_vos, next_cb, at) > 0;
}

/** Prepared writes whose outcome others have decided without this target, because it is no full member of their groups. */
struct decided {
	struct ds_pool_child *child;
	daos_epoch_t          own; /**< The earliest of those that belong to its own groups. */
	struct dtx_ref        v[DROP_NR];
	uint32_t              nr;
};

static int
decided_cb(const uuid_t cont, const struct dtx_id *id, daos_epoch_t epoch, daos_unit_oid_t oid, void *arg)
{
	struct decided  *decided = arg;
	struct dtx_group group;
	int              rc;

	if (daos_obj_id_is_nil(oid.id_pub))
		return 0;
	rc = dtx_group_find(decided->child, oid.id_pub, oid.id_shard, &group);
	if (rc != 0 || group.full_nr < MAX_OF(group.data_nr, 1u) || (group.member && group.full))
		return rc;
	if (group.member)
		decided->own = MIN_OF(decided->own, epoch);
	decided->v[decided->nr] = (struct dtx_ref){.id = *id, .epoch = epoch};
	uuid_copy(decided->v[decided->nr++].cont, cont);
	return decided->nr == DROP_NR ? 1 : 0;
}

MAY_YIELD static int
prepared_abort(struct ds_pool_child *child, const struct dtx_ref *ref)
{
	struct vos_cont *cont;
	int              rc = vos_cont_open(child->spc_vos, ref->cont, &cont);

	if (rc == 0) {
		rc = vos_dtx_abort(cont, &ref->id);
		vos_cont_close(cont);
	}
	return rc == -DER_NONEXIST ? 0 : rc;
}

MAY_YIELD static int
decided_drop(struct ds_pool_child *child, uint32_t version)
{
	struct decided *decided = malloc(sizeof(*decided));
	int             rc;

	if (decided == NULL)
		return -DER_NOMEM;
	do {
		decided->child = child;
		decided->own = DAOS_EPOCH_MAX;
		decided->nr = 0;
		rc = vos_pool_prepared_list(child->spc_vos, decided_cb, decided);
		rc = MIN_OF(rc, 0);
		if (rc == 0 && decided->own != DAOS_EPOCH_MAX) /* Some may be committed, so this target is about to lack them. */
			rc = dtx_witness(child, version, POOL_USE_WRITE, decided->own);
		for (uint32_t i = 0; i < decided->nr && rc == 0; i++)
			rc = child->spc_pool->sp_map_version == version ? prepared_abort(child, &decided->v[i]) : -DER_AGAIN;
	} while (rc == 0 && decided->nr > 0);
	free(decided);
	return rc;
}

static int
earliest_cb(const uuid_t cont, const struct dtx_id *id, daos_epoch_t epoch, daos_unit_oid_t oid, void *arg)
{
	daos_epoch_t *earliest = arg;

	*earliest = MIN_OF(*earliest, epoch);
	return 0;
}

/** The epoch before which the returning target has all writes of its groups. 0: it has to compare all its data. */
static int
whole_to_find(struct ds_pool_child *child, daos_epoch_t since, daos_epoch_t *ret_epoch)
{
	struct pool_map          *map = ds_pool_map_get(child->spc_pool);
	const struct pool_target *own = map == NULL ? NULL : pool_map_find(map, dtx_member_self(child).rank, child->spc_tgt_idx);
	daos_epoch_t              epoch = MIN_OF(since, vos_pool_whole_to(child->spc_vos));
	int                       rc = vos_pool_prepared_list(child->spc_vos, earliest_cb, &epoch);

	/* It has lost its data, or its groups may be others than when it left. */
	if (own == NULL || own->fseq <= 1 || own->fseq < pool_map_moved(map) || pool_map_has_history(map))
		epoch = 0;
	if (epoch != DAOS_EPOCH_MAX && vos_pool_merged_max(child->spc_vos) >= epoch)
		epoch = 0;
	pool_map_decref(map);
	*ret_epoch = epoch;
	return rc;
}

static int
ready_set(struct ds_pool_child *child, uint32_t version, daos_epoch_t whole_to, int rc)
{
	struct dtx_tgt *tgt = child->spc_dtx;

	if (rc == 0 && child->spc_pool->sp_map_version != version)
		rc = -DER_AGAIN;
	tgt->ready = rc == 0;
	tgt->ready_at = version;
	tgt->whole_to = whole_to;
	tgt->fill_epoch = 0;
	return rc;
}

MAY_YIELD int
dtx_target_return(struct ds_pool_child *child, daos_epoch_t since)
{
	uint32_t     version = child->spc_pool->sp_map_version;
	daos_epoch_t whole_to = 0;
	int          rc;

	D_ASSERT(child->spc_tgt_idx == (uint32_t)dss_self()->dx_tgt_id);
	if ((own_status(child) & (PO_ST_FAILED | PO_COMP_ST_NEW)) == 0)
		return -DER_BUSY;
	child->spc_dtx->ready = false; /* It may have been filled for a while, and have missed writes since. */
	child->spc_dtx->filled = false;
	/* An older image has prepared writes that were committed long ago. Their report would make intact members look outdated. */
	rc = dtx_rewind_check(child, NULL);
	if (rc != 0)
		return rc;
	dtx_ask_leaders(child->spc_dtx);
	if (ds_pool_is_stopping(child->spc_pool)) /* No resync would follow the drops. */
		return -DER_SHUTDOWN;
	rc = whole_to_find(child, since, &whole_to);
	if (rc == 0) /* The epochs of the prepared writes are part of this, so it has to be durable before they go. */
		rc = vos_pool_set_whole_to(child->spc_vos, whole_to);
	if (rc == 0)
		rc = decided_drop(child, version);
	return ready_set(child, version, whole_to, rc);
}

MAY_YIELD int
dtx_target_ready(struct ds_pool_child *child)
{
	uint32_t version = child->spc_pool->sp_map_version;

	D_ASSERT(child->spc_tgt_idx == (uint32_t)dss_self()->dx_tgt_id);
	if (child->spc_pool->sp_moving)
		return -DER_BUSY;
	if (child->spc_dtx->ready && child->spc_dtx->ready_at == version)
		return 0;
	child->spc_dtx->ready = false;
	return ready_set(child, version, 0, decided_drop(child, version));
}

/* ---- what those who are filled ask for ---- */

struct conts {
	const struct dtx_ref *after;
	struct dtx_ref       *v;
	uint32_t              nr;
};

static int
conts_cb(const uuid_t uuid, void *arg)
{
	struct conts *conts = arg;

	if (uuid_compare(uuid, conts->after->cont) <= 0)
		return 0;
	conts->v[conts->nr] = (struct dtx_ref){0};
	uuid_copy(conts->v[conts->nr++].cont, uuid);
	return conts->nr == DTX_REF_NR_MAX ? 1 : 0;
}

int
dtx_answer_conts(struct dtx_tgt *tgt, crt_rpc_t *rpc)
{
	const struct dtx_call_in *in = rpc->cr_input;
	struct dtx_call_out      *out = rpc->cr_output;
	struct conts              conts = {.after = in->refs.iov_buf, .v = crt_req_alloc(rpc, DTX_REF_NR_MAX * sizeof(*conts.v))};
	int                       rc;

	if (in->refs.iov_len != sizeof(*conts.after))
		return -DER_PROTO;
	if (conts.v == NULL)
		return -DER_NOMEM;
	rc = vos_cont_list(tgt->child->spc_vos, conts_cb, &conts);
	d_iov_set(&out->refs, conts.v, conts.nr * sizeof(*conts.v));
	return MIN_OF(rc, 0);
}

static int
ids_cb(const struct dtx_id *id, daos_epoch_t epoch, void *arg)
{
	struct conts *ids = arg;

	if (!dtx_id_is_joint(id) || epoch > ids->after->epoch || dtx_id_cmp(id, &ids->after->id) <= 0)
		return 0;
	ids->v[ids->nr++] = (struct dtx_ref){.id = *id, .epoch = epoch};
	return ids->nr == DTX_REF_NR_MAX ? 1 : 0;
}

struct undecided {
	struct dtx_tgt       *tgt;
	const struct dtx_ref *up_to;
};

/** A part whose decider is silent outlasts dtx_settle(). It may be committed later, and who is filled would never get it. */
static int
undecided_cb(const uuid_t cont, const struct dtx_id *id, daos_epoch_t epoch, daos_unit_oid_t oid, void *arg)
{
	const struct undecided *u = arg;
	struct dtx_group        group;
	int                     rc;

	if (epoch > u->up_to->epoch || uuid_compare(cont, u->up_to->cont) != 0 || daos_obj_id_is_nil(oid.id_pub) ||
	    dtx_attempt_find(u->tgt, id) != NULL)
		return 0;
	rc = dtx_group_find(u->tgt->child, oid.id_pub, oid.id_shard, &group);
	return rc == 0 && group.leads && group.nr > group.full_nr && !(dtx_group_is_short(&group) && group.waits) ? -DER_AGAIN : rc;
}

MAY_YIELD int
dtx_settle_through(struct ds_pool_child *child, const uuid_t cont, daos_epoch_t epoch)
{
	struct dtx_tgt *tgt = child->spc_dtx;
	struct dtx_ref  up_to = {.epoch = epoch};
	int             rc;

	uuid_copy(up_to.cont, cont);
	dtx_marks_floor(tgt, epoch);
	if (child->spc_pool->sp_moving)
		dtx_plain_await(tgt);
	dtx_changes_await(tgt, cont, epoch);
	rc = dtx_settle(tgt);
	return rc != 0 ? rc : vos_pool_prepared_list(child->spc_vos, undecided_cb, &(struct undecided){tgt, &up_to});
}

MAY_YIELD int
dtx_answer_ids(struct dtx_tgt *tgt, crt_rpc_t *rpc)
{
	const struct dtx_call_in *in = rpc->cr_input;
	struct dtx_call_out      *out = rpc->cr_output;
	struct conts              ids = {.after = in->refs.iov_buf, .v = crt_req_alloc(rpc, DTX_REF_NR_MAX * sizeof(*ids.v))};
	struct vos_cont          *cont;
	int                       rc;

	if (in->refs.iov_len != sizeof(*ids.after))
		return -DER_PROTO;
	if (ids.v == NULL)
		return -DER_NOMEM;
	rc = dtx_settle_through(tgt->child, ids.after->cont, ids.after->epoch);
	if (rc == 0)
		rc = vos_cont_open(tgt->child->spc_vos, ids.after->cont, &cont);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = vos_dtx_list(cont, VOS_DTX_COMMITTED, ids_cb, &ids);
	vos_cont_close(cont);
	d_iov_set(&out->refs, ids.v, ids.nr * sizeof(*ids.v));
	return MIN_OF(rc, 0);
}

int
dtx_answer_merged(struct dtx_tgt *tgt, crt_rpc_t *rpc)
{
	const struct dtx_call_in *in = rpc->cr_input;
	struct dtx_ref           *ref = crt_req_alloc(rpc, sizeof(*ref));
	struct vos_cont_info      info;
	struct vos_cont          *cont;
	int                       rc;

	if (ref == NULL || in->refs.iov_len != sizeof(*ref))
		return ref == NULL ? -DER_NOMEM : -DER_PROTO;
	if (ds_pool_round_has_ended(tgt->child->spc_pool)) /* A copy asks this last. The data may have changed under it. */
		return -DER_AGAIN;
	memcpy(ref, in->refs.iov_buf, sizeof(*ref));
	rc = vos_cont_open(tgt->child->spc_vos, ref->cont, &cont);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	vos_cont_query(cont, &info);
	vos_cont_close(cont);
	ref->epoch = info.floor;
	d_iov_set(&((struct dtx_call_out *)rpc->cr_output)->refs, ref, sizeof(*ref));
	return 0;
}

MAY_YIELD int
dtx_merged_of(struct ds_pool_child *child, const struct dtx_member *from, const uuid_t cont, daos_epoch_t *ret_epoch)
{
	struct dtx_ref       ref = {0};
	struct dtx_call_out *out;
	crt_rpc_t           *rpc;
	int                  rc;

	uuid_copy(ref.cont, cont);
	rc = dtx_call(child->spc_dtx, from, DTX_MERGED, &ref, 1, &rpc);
	if (rc != 0)
		return rc;
	out = rpc->cr_output;
	*ret_epoch = out->refs.iov_len == sizeof(ref) ? ((const struct dtx_ref *)out->refs.iov_buf)->epoch : 0;
	crt_req_decref(rpc);
	return 0;
}

MAY_YIELD int
dtx_conts_of(struct ds_pool_child *child, const struct dtx_member *from, const uuid_t after, uuid_t **ret_conts, uint32_t *ret_nr)
{
	struct dtx_ref        ref = {0};
	const struct dtx_ref *got;
	crt_rpc_t            *rpc;
	int                   rc;

	uuid_copy(ref.cont, after);
	rc = dtx_call(child->spc_dtx, from, DTX_CONTS, &ref, 1, &rpc);
	if (rc != 0)
		return rc;
	got = ((struct dtx_call_out *)rpc->cr_output)->refs.iov_buf;
	*ret_nr = ((struct dtx_call_out *)rpc->cr_output)->refs.iov_len / sizeof(*got);
	*ret_conts = calloc(*ret_nr + 1, sizeof(uuid_t));
	for (uint32_t i = 0; *ret_conts != NULL && i < *ret_nr; i++)
		uuid_copy((*ret_conts)[i], got[i].cont);
	crt_req_decref(rpc);
	return *ret_conts == NULL ? -DER_NOMEM : 0;
}

MAY_YIELD int
dtx_ids_copy(struct ds_pool_child *child, const struct dtx_member *from, struct vos_cont *cont, const uuid_t uuid)
{
	struct dtx_ref ref = {.epoch = child->spc_dtx->fill_epoch};
	uint32_t       nr = D_PLANTED(D_PLANTED_NO_IDS) ? 0 : DTX_REF_NR_MAX;
	int            rc = 0;

	uuid_copy(ref.cont, uuid);
	while (rc == 0 && nr == DTX_REF_NR_MAX) {
		const struct dtx_ref *got;
		crt_rpc_t            *rpc;

		rc = dtx_call(child->spc_dtx, from, DTX_IDS, &ref, 1, &rpc);
		if (rc != 0)
			return rc;
		got = ((struct dtx_call_out *)rpc->cr_output)->refs.iov_buf;
		nr = ((struct dtx_call_out *)rpc->cr_output)->refs.iov_len / sizeof(*got);
		for (uint32_t i = 0; i < nr && rc == 0; i++)
			rc = vos_dtx_note(cont, &got[i].id, got[i].epoch);
		if (nr > 0)
			ref.id = got[nr - 1].id;
		crt_req_decref(rpc);
	}
	return rc;
}
