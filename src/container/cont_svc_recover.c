/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A service that is recovered from an old copy can list snapshots and moments whose data the targets have reclaimed. It removes
 * them again before it serves a request. The record of any one target proves a removal (vos_spared.h). Silence proves nothing.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_internal.h"

#define SURVEY_TIMEOUT_S 5

struct survey {
	struct pool_svc         *svc;
	d_rank_list_t           *ranks; /**< Those that have answered so far. */
	d_rank_list_t           *left;  /**< The same after the present request. */
	struct cont_tgt_snaps_in in;
	struct crt_u64_array     removed; /**< The maxima of the replies. */
};

static int
survey_add(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	struct survey                   *survey = arg;
	const struct cont_tgt_snaps_out *out = rc == 0 ? rpc->cr_output : NULL;

	if (out == NULL) /* A lost host must not cost a timeout for each container. */
		(void)d_rank_list_del(survey->left, rank);
	else
		rc = out->rc;
	if (rc != 0)
		D_WARN("pool " DF_UUID ": rank %u does not say which snapshots and moments it has reclaimed: " DF_RC,
		       DP_UUID(survey->in.pool.b), rank, DP_RC(rc));
	for (uint32_t i = 0; out != NULL && out->removed.nr == survey->removed.nr && i < out->removed.nr; i++)
		survey->removed.v[i] = MAX_OF(survey->removed.v[i], out->removed.v[i]);
	return 0;
}

/** Sends the stored list, unless the request is a question and the list is empty. */
MAY_YIELD static int
list_send(struct survey *survey, crt_rpc_t *memory, bool doubted)
{
	struct cont_tgt_snaps_in *in = &survey->in;
	struct dss_cast           cast = {.ranks = survey->ranks,
					  .tag = DSS_TAG_SYS,
					  .opc = CONT_OPC(CONT_TGT_SNAPS),
					  .in = in,
					  .in_bytes = sizeof(*in),
					  .timeout_s = SURVEY_TIMEOUT_S,
					  .done = survey_add,
					  .arg = survey};
	int                       rc = cont_snaps_read(survey->svc, in->cont.b, memory, &in->snaps);

	survey->removed.nr = 0;
	if (rc != 0 || (doubted && in->snaps.epochs.nr == 0 && in->snaps.timeline.nr == 0))
		return rc;
	in->timeline = in->snaps.timeline;
	in->doubted = doubted;
	survey->removed.nr = VOS_TIER_NR + in->snaps.epochs.nr;
	survey->removed.v = crt_req_alloc(memory, survey->removed.nr * sizeof(uint64_t));
	if (survey->removed.v == NULL || d_rank_list_dup(survey->ranks, &survey->left) != 0)
		return -DER_NOMEM;
	memset(survey->removed.v, 0, survey->removed.nr * sizeof(uint64_t));
	rc = dss_rpc_multicast(dss_self(), &cast);
	d_rank_list_free(survey->ranks);
	survey->ranks = survey->left;
	return rc;
}

MAY_YIELD static int
removed_store(struct survey *survey)
{
	struct cont_snaps *snaps = &survey->in.snaps;
	const uint64_t    *removed = survey->removed.v;
	struct vos_moments intact;
	struct rdb_tx     *tx;
	uint32_t           nr = 0;
	bool               is_shorter;
	int                rc = pool_tx_begin(survey->svc, true, &tx);

	if (rc != 0)
		return rc;
	memcpy(intact.from, removed, sizeof(intact.from));
	is_shorter = snaps->timeline.nr > 0 && cont_history_shorten(&cont_timeline_edit(snaps)->history, &intact);
	if (is_shorter)
		rc = cont_timeline_put(tx, survey->in.cont.b, snaps);
	for (uint32_t i = 0; i < snaps->epochs.nr && rc == 0; i++) {
		if (removed[VOS_TIER_NR + i] == 0)
			continue;
		rc = cont_snap_del(tx, survey->in.cont.b, snaps->epochs.v[i]);
		nr++;
	}
	rc = pool_tx_end(survey->svc, tx, true, rc);
	if (rc == 0)
		D_NOTE("pool " DF_UUID " container " DF_UUID ": the recovered service had missed the removal of %u snapshots%s",
		       DP_UUID(survey->in.pool.b), DP_UUID(survey->in.cont.b), nr, is_shorter ? " and of moments" : "");
	return rc;
}

MAY_YIELD static int
container_recover(struct survey *survey)
{
	crt_rpc_t *memory;
	bool       has_removed = false;
	int        rc = cont_memory_create(&memory);

	if (rc != 0)
		return rc;
	rc = list_send(survey, memory, true);
	for (uint32_t i = 0; rc == 0 && i < survey->removed.nr; i++)
		has_removed |= survey->removed.v[i] != 0;
	if (has_removed)
		rc = removed_store(survey) ?: list_send(survey, memory, false);
	crt_req_decref(memory);
	return rc;
}

MAY_YIELD int
cont_snaps_recover(struct pool_svc *svc, const d_rank_list_t *ranks)
{
	struct survey    survey = {.svc = svc, .in = {.none_new = true}};
	struct cont_hdls conts = {0};
	struct rdb_tx   *tx;
	int              rc = d_rank_list_dup(ranks, &survey.ranks) ?: pool_tx_begin(svc, false, &tx);

	if (rc == 0)
		rc = pool_tx_end(svc, tx, false, cont_uuids_get(tx, &conts));
	uuid_copy(survey.in.pool.b, svc->ps_rsvc.rs_uuid);
	for (uint32_t i = 0; i < conts.nr && rc == 0; i++) {
		uuid_copy(survey.in.cont.b, conts.v[i]);
		rc = container_recover(&survey);
	}
	free(conts.v);
	d_rank_list_free(survey.ranks);
	return rc;
}
