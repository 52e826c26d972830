/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Where an object's shards are, as tools show it, and whether its redundancy groups have their data. */
#include "client/client_layout.h"

#include <daos/object.h>
#include <stdlib.h>

#include "container/cont_client.h"
#include "object/client/obj_client.h"
#include "placement/pl_class.h"
#include "placement/pool_history.h"
#include "dc/dc_call.h"

static struct daos_obj_layout *
layout_public(const struct pl_layout *pl, daos_obj_id_t oid)
{
	struct daos_obj_layout *layout;
	uint32_t                grp, i;

	layout = calloc(1, sizeof(*layout) + pl->grp_nr * sizeof(layout->ol_shards[0]));
	if (layout == NULL)
		return NULL;
	layout->ol_ver   = pl->map_version;
	layout->ol_class = daos_obj_id2class(oid);
	for (grp = 0; grp < pl->grp_nr; grp++, layout->ol_nr++) {
		struct daos_obj_shard *shard;

		shard = calloc(1, sizeof(*shard) + pl->grp_size * sizeof(shard->os_shard_loc[0]));
		if (shard == NULL) {
			daos_obj_layout_free(layout);
			return NULL;
		}
		shard->os_replica_nr = pl->grp_size;
		for (i = 0; i < pl->grp_size; i++) {
			shard->os_shard_loc[i].sd_rank    = pl->shards[grp * pl->grp_size + i].rank;
			shard->os_shard_loc[i].sd_tgt_idx = pl->shards[grp * pl->grp_size + i].tgt_idx;
		}
		layout->ol_shards[grp] = shard;
	}
	return layout;
}

int
client_obj_layout(daos_handle_t coh, daos_obj_id_t oid, struct pl_layout **ret_layout)
{
	struct client   *cl = client_current();
	struct dc_cont  *cont = cl == NULL ? NULL : dc_hdl2cont(cl, coh);
	struct pool_map *map;
	int              rc;

	if (cl == NULL)
		return -DER_UNINIT;
	if (cont == NULL)
		return -DER_NO_HDL;
	map = dc_pool_map_get(cont->dc_pool);
	rc = pl_obj_layout(map, oid, ret_layout);
	pool_map_decref(map);
	dc_cont_put(cont);
	return rc;
}

int
client_obj_first_draw(daos_handle_t coh, daos_obj_id_t oid, daos_oclass_id_t cid, struct pl_first_draw *ret_draw)
{
	struct client   *cl = client_current();
	struct dc_cont  *cont;
	struct pool_map *map;
	struct pl_class  cls;

	if (pl_class_find(cid, &cls) != 0)
		return -DER_INVAL;
	cont = cl == NULL ? NULL : dc_hdl2cont(cl, coh);
	if (cont == NULL)
		return -DER_NO_HDL;
	map = dc_pool_map_get(cont->dc_pool);
	*ret_draw = pl_first_draw_of(map, oid, cls.failures_max + 1);
	pool_map_decref(map);
	dc_cont_put(cont);
	return 0;
}

enum daos_damage
client_group_damage(const struct pl_layout *layout, uint32_t grp)
{
	static const enum daos_damage damages[] = {
		[PL_GROUP_ACTIVE] = DAOS_DAMAGE_NONE,
		[PL_GROUP_WAITING] = DAOS_DAMAGE_WAITING,
		[PL_GROUP_LOST] = DAOS_DAMAGE_LOST,
	};

	return damages[pl_group_state(layout, grp)];
}

enum daos_damage
client_layout_damage(const struct pl_layout *layout)
{
	enum daos_damage worst = DAOS_DAMAGE_NONE;

	for (uint32_t grp = 0; grp < layout->grp_nr; grp++) {
		enum daos_damage of_group = client_group_damage(layout, grp);

		worst = MAX_OF(worst, of_group);
	}
	return worst;
}

int
daos_obj_query_damage(daos_handle_t coh, daos_obj_id_t oid, enum daos_damage *damage)
{
	struct pl_layout *layout;
	int               rc = damage == NULL ? -DER_INVAL : client_obj_layout(coh, oid, &layout);

	if (rc != 0)
		return rc;
	*damage = client_layout_damage(layout);
	free(layout);
	return 0;
}

int
daos_cont_salvage(daos_handle_t coh)
{
	struct client  *cl = client_current();
	struct dc_cont *cont = cl == NULL ? NULL : dc_hdl2cont(cl, coh);

	if (cont == NULL)
		return cl == NULL ? -DER_UNINIT : -DER_NO_HDL;
	cont->dc_salvages = true;
	dc_cont_put(cont);
	return 0;
}

int
daos_obj_salvage(daos_handle_t oh)
{
	struct client *cl = client_current();

	return cl == NULL ? -DER_UNINIT : dc_obj_allow_gaps(cl, oh);
}

struct client_losses
client_cont_losses(daos_handle_t coh)
{
	struct client       *cl = client_current();
	struct dc_cont      *cont = cl == NULL ? NULL : dc_hdl2cont(cl, coh);
	struct client_losses losses = {0};

	if (cont == NULL)
		return losses;
	losses.accepted = cont->dc_pool->dp_losses;
	losses.salvages = cont->dc_salvages;
	losses.map_version = dc_pool_map_version(cont->dc_pool);
	losses.epoch = cont->dc_snap ?: DAOS_EPOCH_MAX;
	losses.rollback_nr = cont->dc_rollback_nr;
	dc_cont_put(cont);
	return losses;
}

int
client_cont_losses_ask(daos_handle_t coh, enum cont_losses_action action, struct cont_losses *losses)
{
	struct client  *cl = client_current();
	struct dc_cont *cont = cl == NULL ? NULL : dc_hdl2cont(cl, coh);
	int             rc;

	if (cont == NULL)
		return cl == NULL ? -DER_UNINIT : -DER_NO_HDL;
	rc = dc_cont_losses(cont, action, losses);
	dc_cont_put(cont);
	return rc;
}

void
client_cont_checks_files(daos_handle_t coh)
{
	struct dc_cont *cont = dc_hdl2cont(client_current(), coh);

	if (cont == NULL)
		return;
	cont->dc_checks_files = true;
	dc_cont_put(cont);
}

int
daos_cont_accept_loss(daos_handle_t coh, bool only_old_copies)
{
	struct cont_losses losses = {0};
	int                rc = client_cont_losses_ask(coh, only_old_copies ? CONT_LOSSES_SHOW_OLD : CONT_LOSSES_ACCEPT, &losses);

	free(losses.v);
	return rc == -DER_UNREG ? -DER_NOTSUPPORTED : rc;
}

int
daos_cont_query_damage(daos_handle_t coh, enum daos_damage *damage)
{
	struct cont_losses losses = {0};
	int                rc = damage == NULL ? -DER_INVAL : client_cont_losses_ask(coh, CONT_LOSSES_QUERY, &losses);

	if (rc == 0)
		*damage = losses.verdict == POOL_DATA_SERVED ? DAOS_DAMAGE_NONE
			  : losses.verdict == POOL_DATA_LOST ? DAOS_DAMAGE_LOST
							     : DAOS_DAMAGE_WAITING;
	free(losses.v);
	return rc;
}

int
daos_obj_layout_get(daos_handle_t coh, daos_obj_id_t oid, struct daos_obj_layout **layout)
{
	struct pl_layout *pl;
	int               rc = layout == NULL ? -DER_INVAL : client_obj_layout(coh, oid, &pl);

	if (rc != 0)
		return rc;
	*layout = layout_public(pl, oid);
	free(pl);
	return *layout == NULL ? -DER_NOMEM : 0;
}

int
daos_obj_layout_free(struct daos_obj_layout *layout)
{
	uint32_t i;

	for (i = 0; layout != NULL && i < layout->ol_nr; i++)
		free(layout->ol_shards[i]);
	free(layout);
	return 0;
}
