/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Old copies that have not been replaced. What a copy after an accepted loss cannot read is marked as lost in its group
 * (rebuild_salvage.c). The read errors may pass, so no target erases its copy of that group while a member has such a mark.
 * The marks are the only record. They end when the data is repaired, overwritten or deleted, and the driver repeats the cleaning.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "pool/pool_losses.h"
#include "pool/pool_scrub.h"
#include "rebuild/rebuild_target.h"

#define TIMEOUT_S 5

/* ---- a member ---- */

/** Damage in an old copy does not count. Nothing repairs it, so it would keep itself, and the other old copies, for ever. */
static int
damage_judge(struct ds_pool_child *child, daos_unit_oid_t oid, uint32_t damaged_shard)
{
	bool is_foreign;

	if (uoid_grp(damaged_shard) != uoid_grp(oid.id_shard))
		return 0;
	oid.id_shard = damaged_shard;
	return rebuild_shard_is_foreign(child, oid, &is_foreign) ?: is_foreign ? 0 : -DER_DATA_LOSS;
}

static int
damage_find(struct ds_pool_child *child, const uuid_t cont, daos_unit_oid_t oid)
{
	const struct pool_bad_keys *keys;
	struct vos_lost_list        lost = {0};
	int                         rc = vos_lost_get(child->spc_vos, cont, uoid_of_keys(oid), &lost);

	free(lost.v);
	if (rc == 0 && lost.nr > 0)
		rc = damage_judge(child, oid, uoid_of_keys(oid).id_shard);
	if (rc != 0)
		return rc;
	rc = pool_scrub_bad_keys(child, &keys);
	for (size_t i = 0; i < keys->nr && rc == 0; i++)
		if (uuid_compare(keys->v[i].cont, cont) == 0 && memcmp(&keys->v[i].oid, &oid.id_pub, sizeof(oid.id_pub)) == 0)
			rc = damage_judge(child, oid, keys->v[i].shard);
	return rc;
}

MAY_YIELD void
rebuild_intact_handler(crt_rpc_t *rpc)
{
	const struct rebuild_intact_in *in = rpc->cr_input;
	daos_unit_oid_t       oid = {.id_pub = {.lo = in->lo, .hi = in->hi}, .id_shard = in->shard, .id_layout_ver = in->layout};
	struct ds_pool_child *child = NULL;
	int                   rc = rpc->cr_ep.ep_rank == CRT_NO_RANK ? -DER_NO_PERM : 0;

	if (rc == 0 && dss_self()->dx_tgt_id < 0)
		rc = -DER_BAD_TARGET;
	if (rc == 0)
		child = ds_pool_child_lookup(in->pool.b);
	if (child != NULL) {
		rc = damage_find(child, in->cont.b, oid);
		ds_pool_child_put(child);
	}
	((struct rebuild_intact_out *)rpc->cr_output)->rc = rc == 0 && child == NULL ? -DER_AGAIN : rc;
	(void)!crt_reply_send(rpc);
}

/* ---- the target that has left the group ---- */

static int
group_had_loss(const struct ds_pool *pool, daos_unit_oid_t oid, bool *ret_had)
{
	int rc = 0;

	*ret_had = false;
	for (const struct accepted_loss *loss = pool->sp_losses; loss != NULL && rc == 0 && !*ret_had; loss = loss->older) {
		struct pl_layout *lo = NULL;

		rc = pl_obj_layout(loss->map, oid.id_pub, &lo);
		if (rc == 0 && uoid_grp(oid.id_shard) < lo->grp_nr)
			*ret_had = pl_group_state(lo, uoid_grp(oid.id_shard)) == PL_GROUP_LOST;
		if (rc == -DER_NOSPACE) /* An object that had no layout then was created later. */
			rc = 0;
		free(lo);
	}
	return rc;
}

static bool
may_ask(const struct rebuild_kept *kept, d_rank_t rank)
{
	for (uint32_t i = 0; i < kept->silent_nr; i++)
		if (kept->silent[i] == rank)
			return false;
	return kept->silent_nr < ARRAY_NR(kept->silent);
}

MAY_YIELD static int
member_ask(struct ds_pool_child *child, struct rebuild_kept *kept, const struct dtx_member *member, const uuid_t cont,
	   daos_unit_oid_t oid)
{
	crt_endpoint_t            ep = {.ep_rank = member->rank, .ep_tag = DSS_XS_OF_TGT(member->tgt_idx)};
	struct rebuild_intact_in *in;
	crt_rpc_t                *rpc;
	int                       rc;

	if (!may_ask(kept, member->rank))
		return -DER_TIMEDOUT;
	rc = crt_req_create(dss_self()->dx_ctx, &ep, REBUILD_OPC(REBUILD_INTACT), &rpc);
	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	*in = (struct rebuild_intact_in){
		.hi = oid.id_pub.hi, .lo = oid.id_pub.lo, .shard = oid.id_shard, .layout = oid.id_layout_ver};
	uuid_copy(in->pool.b, child->spc_pool->sp_uuid);
	uuid_copy(in->cont.b, cont);
	rc = crt_req_set_timeout(rpc, TIMEOUT_S) ?: dss_rpc_send(rpc);
	if (rc == 0)
		rc = ((struct rebuild_intact_out *)rpc->cr_output)->rc;
	else if (rc != -DER_UNREG)
		kept->silent[kept->silent_nr++] = member->rank;
	crt_req_decref(rpc);
	return rc == -DER_UNREG ? 0 : rc; /* An earlier release collects no old copies. */
}

MAY_YIELD int
rebuild_kept_judge(struct ds_pool_child *child, struct rebuild_kept *kept, const uuid_t cont, daos_unit_oid_t oid, bool *ret_keeps)
{
	struct dtx_group group;
	bool             had_loss;
	int              rc = group_had_loss(child->spc_pool, oid, &had_loss), answer = 0;

	*ret_keeps = false;
	if (rc != 0 || !had_loss || (rc = dtx_group_find(child, oid.id_pub, oid.id_shard, &group)) != 0)
		return rc;
	for (uint32_t i = 0; i < group.full_nr && answer == 0; i++)
		answer = member_ask(child, kept, &group.others[i], cont, oid);
	if (answer == 0 && group.full) /* It has the cells of another slot now. */
		answer = damage_find(child, cont, oid);
	*ret_keeps = answer != 0;
	kept->nr += *ret_keeps;
	return 0;
}
