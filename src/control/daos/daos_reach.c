/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_reach.h"

#include <daos/object.h>
#include <daos_mgmt.h>
#include <stdlib.h>

#include "base/rank_list.h"
#include "cli/cli_text.h"

static bool
runs(const struct daos_sys_info *sys, d_rank_t rank)
{
	uint32_t i;

	for (i = 0; i < sys->dsi_nr_ranks; i++)
		if (sys->dsi_ranks[i].dru_rank == rank)
			return true;
	return false;
}

static void
set_ranks(json_t *doc, const char *key, const uint32_t *ranks, uint32_t nr)
{
	char *text = text_ranks(ranks, nr);

	json_object_set_new(doc, key, nr > 0 && text != NULL ? json_sprintf("[%s]", text) : json_string(""));
	free(text);
}

static int
ranks_of(daos_handle_t poh, uint64_t which, d_rank_list_t **ret_ranks)
{
	daos_pool_info_t info = {.pi_bits = which};

	*ret_ranks = NULL;
	return daos_pool_query(poh, ret_ranks, &info, NULL, NULL);
}

int
reach_add(daos_handle_t poh, json_t *doc)
{
	struct daos_sys_info *sys;
	d_rank_list_t        *in = NULL, *out = NULL;
	uint32_t              i, dead_nr = 0;
	int                   rc = daos_mgmt_get_sys_info(NULL, &sys);

	if (rc != 0)
		return rc;
	rc = ranks_of(poh, DPI_ENGINES_ENABLED, &in);
	if (rc == 0)
		rc = ranks_of(poh, DPI_ENGINES_DISABLED, &out);
	if (rc == 0) {
		for (i = 0; in != NULL && i < in->rl_nr; i++)
			if (!runs(sys, in->rl_ranks[i]))
				in->rl_ranks[dead_nr++] = in->rl_ranks[i];
		set_ranks(doc, "dead_ranks", in != NULL ? in->rl_ranks : NULL, dead_nr);
		set_ranks(doc, "disabled_ranks", out != NULL ? out->rl_ranks : NULL, out != NULL ? out->rl_nr : 0);
	}
	d_rank_list_free(in);
	d_rank_list_free(out);
	daos_mgmt_put_sys_info(sys);
	return rc;
}

static bool
is_listed(const json_t *doc, const char *key, d_rank_t rank)
{
	const char *text = json_string_value(json_object_get(doc, key));
	uint32_t   *ranks, nr, i;
	bool        found = false;

	if (text == NULL || text_parse_ranks(text, &ranks, &nr) != 0)
		return false;
	for (i = 0; i < nr; i++)
		found |= ranks[i] == rank;
	free(ranks);
	return found;
}

bool
reach_lacks(daos_handle_t coh, daos_obj_id_t oid, const json_t *doc)
{
	struct daos_obj_layout *layout;
	bool                    lacks = false;
	uint32_t                i, k, lost;

	if (daos_obj_layout_get(coh, oid, &layout) != 0)
		return false;
	for (i = 0; i < layout->ol_nr && !lacks; i++) {
		lost = 0;
		for (k = 0; k < layout->ol_shards[i]->os_replica_nr; k++) {
			d_rank_t rank = layout->ol_shards[i]->os_shard_loc[k].sd_rank;

			lost += is_listed(doc, "dead_ranks", rank) || is_listed(doc, "disabled_ranks", rank);
		}
		lacks = lost == layout->ol_shards[i]->os_replica_nr;
	}
	daos_obj_layout_free(layout);
	return lacks;
}

/* Such cells stay named at targets whose other data has moved. Each group has as many, so any object tells. */
uint32_t
reach_cells_lacking(daos_handle_t poh, daos_handle_t coh, daos_oclass_id_t cid, const json_t *doc)
{
	struct daos_obj_layout *layout;
	daos_obj_id_t           oid = {.lo = 1};
	uint32_t                nr = 0;

	if (daos_obj_generate_oid(coh, &oid, DAOS_OT_ARRAY_BYTE, cid, 0, 0) != 0 || daos_obj_layout_get(coh, oid, &layout) != 0)
		return 0;
	for (uint32_t i = 0; (cid >> OC_REDUN_SHIFT) >= OR_RS_2P1 && i < layout->ol_shards[0]->os_replica_nr; i++) {
		const struct daos_shard_loc *at = &layout->ol_shards[0]->os_shard_loc[i];
		daos_target_info_t           info;

		nr += is_listed(doc, "disabled_ranks", at->sd_rank) &&
		      daos_pool_query_target(poh, at->sd_tgt_idx, at->sd_rank, &info, NULL) == 0 &&
		      info.ta_state == DAOS_TS_DOWN_OUT;
	}
	daos_obj_layout_free(layout);
	return nr;
}
