/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target that comes back. Groups of which another member is left went on without it. While the map says that the target is
 * out of service, it finds out what it lacks of them (dtx_apart.c), and takes away what it had only prepared; or all, if nobody
 * knows what it lacks. The rest is copied while it is being filled (object/obj_fill.c). What no other member has stays:
 * nobody has anything newer, because the last target that failed is the first to come back (pool/pool_svc_heal.c).
 *
 * `emptied` is forgotten when the engine ends: who restarts while it is filled may have lost changes that others think it has, and
 * is put out of service first.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "dtx/dtx_internal.h"

static uint32_t
own_status(const struct ds_pool_child *child)
{
	return child->spc_pool->sp_tgt_status[child->spc_tgt_idx];
}

bool
dtx_target_is_stale(const struct ds_pool_child *child)
{
	return own_status(child) == PO_COMP_ST_UP && !child->spc_dtx->emptied;
}

bool
dtx_target_is_told(const struct ds_pool_child *child)
{
	return (own_status(child) & PO_ST_SERVES) != 0 && !dtx_target_is_stale(child);
}

bool
dtx_member_is_stale(const struct ds_pool_child *child, const struct dtx_group *group)
{
	return !child->spc_dtx->emptied && (own_status(child) == PO_COMP_ST_UP || !group->full);
}

int
dtx_target_fill_begin(struct ds_pool_child *child, daos_epoch_t fill_epoch, daos_epoch_t *ret_since)
{
	if (own_status(child) != PO_COMP_ST_UP && !child->spc_pool->sp_moving)
		return -DER_AGAIN;
	if (!child->spc_dtx->emptied)
		return -DER_UNINIT;
	if (child->spc_dtx->fill_epoch == 0 && own_status(child) == PO_COMP_ST_UP)
		dtx_apart_forget(child->spc_dtx);
	child->spc_dtx->fill_epoch = MAX_OF(child->spc_dtx->fill_epoch, fill_epoch);
	*ret_since = child->spc_dtx->whole_to;
	return 0;
}

void
dtx_target_filled(struct ds_pool_child *child)
{
	D_ASSERT(child->spc_dtx->emptied && child->spc_dtx->fill_epoch != 0);
	child->spc_dtx->filled = own_status(child) == PO_COMP_ST_UP;
}

/** Older changes are complete where the copy comes from: they count as being here. */
int
dtx_filling_state(const struct dtx_tgt *tgt, const struct dtx_ref *ref, uint32_t *state)
{
	if (!ref->fills || *state != DTX_REF_UNKNOWN)
		return 0;
	if (!tgt->emptied || tgt->fill_epoch == 0)
		return -DER_AGAIN;
	if (ref->epoch <= tgt->fill_epoch)
		*state = DTX_REF_PREPARED;
	return 0;
}

/* ---- emptying ---- */

/** The containers here, and which of them another member has. */
struct owns {
	uuid_t  *v;
	bool    *seen;
	uint32_t nr, room;
};

static int
owns_cb(const uuid_t uuid, void *arg)
{
	struct owns *owns = arg;

	if (owns->nr == owns->room)
		return 1;
	uuid_copy(owns->v[owns->nr++], uuid);
	return 0;
}

static int
count_cb(const uuid_t uuid, void *arg)
{
	(void)uuid;
	++*(uint32_t *)arg;
	return 0;
}

MAY_YIELD static int
owns_look(struct ds_pool_child *child, const struct dtx_member *from, struct owns *owns)
{
	uuid_t  *conts, after = {0};
	uint32_t nr = 1;
	int      rc = 0;

	while (rc == 0 && nr > 0) {
		rc = dtx_conts_of(child, from, after, &conts, &nr);
		if (rc != 0)
			return rc;
		for (uint32_t i = 0; i < nr; i++)
			for (uint32_t j = 0; j < owns->nr; j++)
				owns->seen[j] = owns->seen[j] || uuid_compare(owns->v[j], conts[i]) == 0;
		if (nr > 0)
			uuid_copy(after, conts[nr - 1]);
		free(conts);
	}
	return rc;
}

/** Containers that were destroyed while the target was away: what it shared with others goes, as it went there. */
MAY_YIELD static int
destroyed_discard(struct ds_pool_child *child, const struct pool_map *map)
{
	struct owns      owns = {0};
	struct vos_cont *cont;
	bool             asked = false;
	int              rc = MIN_OF(vos_cont_list(child->spc_vos, count_cb, &owns.room), 0);

	owns.v = calloc(owns.room + 1, sizeof(*owns.v));
	owns.seen = calloc(owns.room + 1, sizeof(*owns.seen));
	if (owns.v == NULL || owns.seen == NULL)
		rc = -DER_NOMEM;
	if (rc == 0)
		rc = MIN_OF(vos_cont_list(child->spc_vos, owns_cb, &owns), 0);
	for (uint32_t i = 0; i < pool_map_target_nr(map) && rc == 0; i++) {
		const struct pool_target *tgt = pool_map_target(map, i);

		if ((tgt->status & PO_ST_HAS_ALL) == 0)
			continue;
		asked = true;
		rc = owns_look(child, &(struct dtx_member){tgt->rank, tgt->tgt_idx}, &owns);
	}
	D_ASSERT(owns.nr <= owns.room);
	for (uint32_t i = 0; i < owns.nr && rc == 0 && asked; i++) {
		if (owns.seen[i] || vos_cont_open(child->spc_vos, owns.v[i], &cont) != 0)
			continue;
		rc = dtx_objs_discard(child, cont, DTX_SHARED);
		vos_cont_close(cont);
	}
	free(owns.v);
	free(owns.seen);
	return rc;
}

MAY_YIELD int
dtx_target_empty(struct ds_pool_child *child)
{
	struct dtx_ref   at = {0};
	struct vos_cont *cont;
	uint32_t         version = child->spc_pool->sp_map_version;
	daos_epoch_t     whole_to = 0;
	struct pool_map *map = ds_pool_map_get(child->spc_pool);
	bool             stirred = map != NULL && pool_map_stirred(map) != 0;
	int              rc;

	D_ASSERT(child->spc_tgt_idx == (uint32_t)dss_self()->dx_tgt_id);
	pool_map_decref(map);
	if (child->spc_dtx->emptied && child->spc_dtx->emptied_at == version)
		return 0;
	child->spc_dtx->emptied = false; /* it may have been filled for a while, and missed changes since */
	child->spc_dtx->filled = false;
	if ((own_status(child) & (PO_ST_FAILED | PO_COMP_ST_NEW)) == 0)
		return -DER_BUSY;
	rc = dtx_whole_reckon(child, &whole_to);
	if (rc == 0)
		rc = vos_pool_set_whole_to(child->spc_vos, whole_to); /* before anything is taken away by it */
	while (rc == 0 && dtx_next_cont(child, &at)) {
		rc = vos_cont_open(child->spc_vos, at.cont, &cont);
		if (rc == -DER_NONEXIST) {
			rc = 0;
			continue;
		}
		if (rc != 0)
			break;
		rc = dtx_prepared_drop(child, cont, at.cont, DTX_SHARED);
		if (rc == 0 && (whole_to == 0 || stirred)) /* of what had moved away the others were cleaned without it */
			rc = dtx_objs_discard(child, cont, whole_to == 0 ? DTX_SHARED : DTX_FOREIGN);
		vos_cont_close(cont);
	}
	map = rc == 0 && whole_to != 0 ? ds_pool_map_get(child->spc_pool) : NULL;
	if (map != NULL) {
		rc = destroyed_discard(child, map);
		pool_map_decref(map);
	}
	if (rc == 0 && child->spc_pool->sp_map_version != version)
		rc = -DER_AGAIN;
	if (rc != 0)
		D_INFO("pool " DF_UUID ": target %u can't be emptied yet: " DF_RC, DP_UUID(child->spc_pool->sp_uuid),
		       child->spc_tgt_idx, DP_RC(rc));
	child->spc_dtx->emptied = rc == 0;
	child->spc_dtx->emptied_at = version;
	child->spc_dtx->whole_to = whole_to;
	child->spc_dtx->fill_epoch = 0;
	return rc;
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
	return rc == 0 && group.leads && group.nr > group.full_nr && !dtx_group_is_short(&group) ? -DER_AGAIN : rc;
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
	/* What is of before the fill epoch has an end first: the lists of objects that follow are complete. */
	if (tgt->child->spc_pool->sp_moving)
		dtx_plain_await(tgt);
	dtx_changes_await(tgt, ids.after->cont, ids.after->epoch);
	rc = dtx_settle(tgt);
	if (rc == 0)
		rc = vos_pool_prepared_list(tgt->child->spc_vos, undecided_cb, &(struct undecided){tgt, ids.after});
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
	memcpy(ref, in->refs.iov_buf, sizeof(*ref));
	rc = vos_cont_open(tgt->child->spc_vos, ref->cont, &cont);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	vos_cont_query(cont, &info);
	vos_cont_close(cont);
	ref->epoch = info.hae;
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
