/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target's side of cont_losses.h. Each handle has its own copy of the records, and nobody invalidates it. An outdated copy only
 * refuses too much, and is fetched again before a refusal. A rollback can open a loss again, but it also closes the handles.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "container/cont_internal.h"
#include "placement/pl_groups.h"
#include "pool/pool_losses.h"

#define SVC_TIMEOUT_S 2

MAY_YIELD int
ds_cont_losses_fetch(struct ds_cont_hdl *hdl, uint32_t weakest)
{
	struct cont_losses_in in = {.action = weakest < hdl->sch_losses.weakest ? CONT_LOSSES_WEAKEN : CONT_LOSSES_QUERY,
				    .weakest = weakest};
	d_rank_list_t        *ranks = NULL;
	crt_rpc_t            *reply;
	int                   rc;

	if (!dss_req_pause())
		return -DER_AGAIN;
	uuid_copy(in.pool.b, hdl->sch_pool->spc_pool->sp_uuid);
	uuid_copy(in.cont.b, hdl->sch_cont_uuid);
	rc = ds_pool_svc_ranks(hdl->sch_pool->spc_pool, &ranks);
	if (rc == 0)
		rc = ds_pool_svc_call(ranks, CONT_OPC(CONT_LOSSES), &in, sizeof(in), SVC_TIMEOUT_S, &reply);
	dss_req_resume();
	d_rank_list_free(ranks);
	if (rc == -DER_UNREG) { /* The leader is of an earlier release. */
		hdl->sch_losses.weakest = MIN_OF(hdl->sch_losses.weakest, weakest);
		return 0;
	}
	if (rc != 0)
		return rc == -DER_NONEXIST ? -DER_NO_HDL : -DER_AGAIN;
	rc = cont_losses_take(&hdl->sch_losses, reply->cr_output);
	crt_req_decref(reply);
	return rc;
}

/** Stripes with too few cells fail by themselves, so only the loss of all replicas counts. */
static int
group_was_lost(struct cont_tgt *tgt, const struct accepted_loss *loss, daos_unit_oid_t oid, bool *ret_was_lost)
{
	struct pl_groups      **cache = &tgt->lost_groups[loss->index % ARRAY_NR(tgt->lost_groups)];
	const struct pl_layout *group = pl_groups_find(*cache, oid.id_pub, oid.id_shard, pool_map_version(loss->map));
	struct pl_layout       *whole = NULL;
	int                     rc = group != NULL ? 0 : pl_obj_layout(loss->map, oid.id_pub, &whole);

	if (whole != NULL && oid.id_shard < whole->grp_nr &&
	    (group = pl_groups_add(cache, oid.id_pub, oid.id_shard, whole)) == NULL)
		rc = -DER_NOMEM;
	free(whole);
	*ret_was_lost = group != NULL && pl_group_state(group, 0) == PL_GROUP_LOST && pl_group_leader(group, 0) == NULL;
	return rc == -DER_NOSPACE ? 0 : rc; /* An object that had no layout then was created later. */
}

int
ds_cont_doubt(struct ds_cont_hdl *hdl, daos_unit_oid_t oid, daos_epoch_t epoch, bool of_holes, struct ds_cont_doubt *ret_doubt)
{
	int rc = 0;

	*ret_doubt = (struct ds_cont_doubt){0};
	for (const struct accepted_loss *loss = hdl->sch_pool->spc_pool->sp_losses; loss != NULL && rc == 0; loss = loss->older) {
		const struct cont_loss *own = cont_losses_find(&hdl->sch_losses, loss->epoch);
		bool                    hides_old = own != NULL ? own->hides_old : loss->hides_old, was_lost = false;

		if ((of_holes || hides_old) && (own == NULL || cont_loss_is_open(own, epoch)))
			rc = group_was_lost(hdl->sch_pool->spc_cont_data, loss, oid, &was_lost);
		ret_doubt->holes |= was_lost && of_holes;
		if (was_lost && hides_old)
			ret_doubt->old_before = MAX_OF(ret_doubt->old_before, loss->epoch);
	}
	return rc;
}
