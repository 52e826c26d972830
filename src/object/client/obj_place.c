/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Where the requests of an operation go: a dkey belongs to a redundancy group, a group has members, and one of them leads.
 * No other file of the client knows members.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/client/obj_place.h"

#include <stdio.h>
#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "cart/crt_path.h"
#include "dc/dc.h"
#include "placement/placement.h"

/** The list of a container's objects is on all targets: each is a group, numbered as in the map, which only grows. */
static int
layout_of_list(const struct pool_map *map, struct pl_layout **ret_layout)
{
	uint32_t          nr = pool_map_target_nr(map);
	struct pl_layout *layout = calloc(1, sizeof(*layout) + nr * sizeof(layout->shards[0]));

	if (layout == NULL)
		return -DER_NOMEM;
	*layout = (struct pl_layout){
		.map_version = pool_map_version(map), .grp_nr = nr, .grp_size = 1, .copy_nr = 1, .shard_nr = nr};
	for (uint32_t i = 0; i < nr; i++) {
		const struct pool_target *tgt = pool_map_target(map, i);

		layout->shards[i] = (struct pl_shard){.tgt_id = i,
						      .rank = tgt->rank,
						      .tgt_idx = tgt->tgt_idx,
						      .status = tgt->status,
						      .keeps = true,
						      .full = (tgt->status & PO_ST_SERVES) != 0};
	}
	*ret_layout = layout;
	return 0;
}

/** Make the layout follow the pool's map. With the lock held. */
static int
layout_follow(struct dc_obj *obj)
{
	struct pl_layout *layout;
	struct pool_map  *map;
	int               rc;

	if (obj->layout != NULL && obj->layout->map_version == dc_pool_map_version(obj->cont->dc_pool))
		return 0;
	map = dc_pool_map_get(obj->cont->dc_pool);
	rc = daos_obj_id_is_nil(obj->oid) ? layout_of_list(map, &layout) : pl_obj_layout(map, obj->oid, &layout);
	pool_map_decref(map);
	if (rc != 0)
		return rc;
	D_ASSERT(layout->grp_nr > 0 && layout->shard_nr == layout->grp_nr * layout->grp_size);
	free(obj->layout);
	obj->layout = layout;
	return 0;
}

int
obj_place_check(struct dc_obj *obj)
{
	int rc;

	pthread_mutex_lock(&obj->lock);
	rc = layout_follow(obj);
	pthread_mutex_unlock(&obj->lock);
	return rc;
}

/** Does a member come back without being asked to? */
static bool
grp_returns(const struct dc_obj *obj, uint32_t grp)
{
	struct pool_map *map = dc_pool_map_get(obj->cont->dc_pool);
	bool             returns = false;

	for (uint32_t i = 0; i < obj->layout->grp_size; i++) {
		const struct pl_shard *shard = &obj->layout->shards[grp * obj->layout->grp_size + i];

		/* A group with several members is not moved away from a rank that it waits for, even when that rank is DOWNOUT. */
		if (shard->keeps && shard->needed && shard->tgt_id < pool_map_target_nr(map) &&
		    (obj->layout->copy_nr > 1 || (shard->status & (PO_COMP_ST_DOWN | PO_COMP_ST_UP)) != 0))
			returns = returns || !pool_map_target(map, shard->tgt_id)->held;
	}
	pool_map_decref(map);
	return returns;
}

/** The @nr-th member of the group that has all data; NULL: there are fewer. */
static const struct pl_shard *
full_member(const struct pl_layout *lo, uint32_t grp, uint32_t nr)
{
	for (uint32_t i = 0; i < lo->grp_size; i++) {
		const struct pl_shard *shard = &lo->shards[grp * lo->grp_size + i];

		if (pl_shard_is_full(lo, shard) && nr-- == 0)
			return shard;
	}
	return NULL;
}

/** A member on this machine comes first. Of others each client and object has a favourite, so that all are used.
 *  The first try avoids members that do not answer. */
static const struct pl_shard *
reader_member(const struct dc_obj *obj, uint32_t grp, uint32_t turn)
{
	const struct pl_shard *shard;
	uint32_t               nr = 0, first = UINT32_MAX;

	for (; (shard = full_member(obj->layout, grp, nr)) != NULL; nr++)
		if (first == UINT32_MAX && crt_rank_is_near(client_crt(obj->cl), shard->rank))
			first = nr;
	if (first == UINT32_MAX)
		first = (uint32_t)(obj_client_of(obj->cl)->uuid[0] + obj->oid.lo);
	for (uint32_t i = 1; turn == 0 && i < nr; i++)
		first += crt_rank_is_suspect(client_crt(obj->cl), full_member(obj->layout, grp, first % nr)->rank);
	return nr == 0 ? NULL : full_member(obj->layout, grp, (first + turn) % nr);
}

static const struct pl_shard *
member_for(const struct dc_obj *obj, uint32_t grp, uint32_t turn)
{
	if (turn != OBJ_LEADER && (turn & OBJ_MEMBER))
		return full_member(obj->layout, grp, turn & ~OBJ_MEMBER);
	return turn == OBJ_LEADER || obj->layout->grp_size == 1 ? pl_group_leader(obj->layout, grp) : reader_member(obj, grp, turn);
}

static bool
obj_salvages(const struct dc_obj *obj)
{
	return UNLIKELY(obj->cont->dc_salvages) && obj->read_only;
}

/** The size of an array needs all its groups, and an errno cannot say what to do. */
static void
salvage_advise(const struct dc_obj *obj, uint32_t grp)
{
	uint32_t version = obj->layout->map_version;

	if (!daos_is_array(obj->oid) || obj->layout->grp_nr == 1 || obj_salvages(obj) ||
	    pl_group_leader(obj->layout, grp) != NULL || atomic_exchange(&obj_client_of(obj->cl)->advised_at, version) == version)
		return;
	D_ERROR("container " DF_UUID ": a redundancy group is lost or waits for excluded ranks, so even files without bytes in it "
		"fail or wait. Read those with `dfuse -o salvage`, `daos_s3 start --salvage` or `daos container backup --salvage`",
		DP_UUID(obj->cont->dc_uuid));
}

int
obj_grp_where(struct dc_obj *obj, uint32_t grp, uint32_t turn, struct obj_where *ret_where)
{
	const struct pl_shard *member = NULL;
	int                    rc;

	pthread_mutex_lock(&obj->lock);
	rc = layout_follow(obj);
	if (rc == 0 && grp >= obj->layout->grp_nr)
		rc = -DER_INVAL;
	if (rc == 0)
		member = member_for(obj, grp, turn);
	if (rc == 0 && UNLIKELY(member == NULL))
		salvage_advise(obj, grp);
	if (rc == 0 && member == NULL && pl_group_state(obj->layout, grp) == PL_GROUP_LOST &&
	    pl_group_leader(obj->layout, grp) == NULL)
		rc = -DER_DATA_LOSS;
	else if (rc == 0 && member == NULL && (turn == OBJ_LEADER || !(turn & OBJ_MEMBER)) && !daos_obj_id_is_nil(obj->oid) &&
		 !obj_salvages(obj) && grp_returns(obj, grp))
		rc = -DER_AGAIN;
	else if (rc == 0 && member == NULL)
		rc = -DER_RF; /* waiting is no use: all members are out of service until somebody reintegrates one */
	if (rc == 0)
		*ret_where = (struct obj_where){
			.rank = member->rank, .tgt_idx = member->tgt_idx, .map_version = obj->layout->map_version};
	pthread_mutex_unlock(&obj->lock);
	return rc;
}

bool
obj_grp_is_skipped(struct dc_obj *obj, uint32_t grp)
{
	bool is_skipped;

	if (!obj_salvages(obj))
		return false;
	pthread_mutex_lock(&obj->lock);
	is_skipped = layout_follow(obj) == 0 && grp < obj->layout->grp_nr && pl_group_leader(obj->layout, grp) == NULL;
	pthread_mutex_unlock(&obj->lock);
	return is_skipped;
}

bool
obj_grp_catches_up(struct dc_obj *obj, uint32_t grp)
{
	bool found = false;
	int  rc;

	pthread_mutex_lock(&obj->lock);
	rc = layout_follow(obj);
	for (uint32_t i = 0; rc == 0 && !found && grp < obj->layout->grp_nr && i < obj->layout->grp_size; i++) {
		const struct pl_shard *shard = &obj->layout->shards[grp * obj->layout->grp_size + i];
		const struct pl_shard *next = pl_shard_next(obj->layout, grp * obj->layout->grp_size + i);

		found = (shard->keeps && shard->status == PO_COMP_ST_UP && !pl_shard_is_full(obj->layout, shard)) ||
			(next != NULL && next->status == PO_COMP_ST_UP);
	}
	pthread_mutex_unlock(&obj->lock);
	return found;
}

void
obj_grp_describe(struct dc_obj *obj, uint32_t grp, char *text, size_t text_bytes)
{
	size_t len = 0;

	text[0] = '\0';
	pthread_mutex_lock(&obj->lock);
	for (uint32_t i = 0; obj->layout != NULL && grp < obj->layout->grp_nr && i < obj->layout->grp_size; i++) {
		const struct pl_shard *shard = &obj->layout->shards[grp * obj->layout->grp_size + i];

		if (shard->keeps && len < text_bytes)
			len += snprintf(text + len, text_bytes - len, "%srank %u target %u%s", len == 0 ? "" : ", ", shard->rank,
					shard->tgt_idx, (shard->status & PO_ST_SERVES) != 0 ? "" : " (excluded)");
	}
	pthread_mutex_unlock(&obj->lock);
}

static void
members_visit(struct dc_obj *obj, uint32_t grp, crt_context_t ctx, void (*fn)(crt_context_t ctx, const crt_endpoint_t *ep))
{
	crt_endpoint_t eps[2 * OBJ_EC_SLOT_MAX];
	uint32_t       nr = 0;

	pthread_mutex_lock(&obj->lock);
	for (uint32_t i = 0; obj->layout != NULL && grp < obj->layout->grp_nr && i < obj->layout->grp_size; i++) {
		const struct pl_shard *shard = &obj->layout->shards[grp * obj->layout->grp_size + i];
		const struct pl_shard *next = pl_shard_next(obj->layout, grp * obj->layout->grp_size + i);

		if (next != NULL && (next->status & PO_ST_SERVES) != 0 && nr < ARRAY_NR(eps))
			eps[nr++] = (crt_endpoint_t){.ep_rank = next->rank, .ep_tag = OBJ_TAG_OF_TGT(next->tgt_idx)};
		if ((shard->status & PO_ST_SERVES) != 0 && nr < ARRAY_NR(eps))
			eps[nr++] = (crt_endpoint_t){.ep_rank = shard->rank, .ep_tag = OBJ_TAG_OF_TGT(shard->tgt_idx)};
	}
	pthread_mutex_unlock(&obj->lock);
	for (uint32_t i = 0; nr > 1 && i < nr; i++)
		fn(ctx, &eps[i]);
}

void
obj_grp_approach(struct dc_obj *obj, uint32_t grp, crt_context_t ctx)
{
	members_visit(obj, grp, ctx, crt_ep_approach);
}

void
obj_grp_test_paths(struct dc_obj *obj, uint32_t grp, crt_context_t ctx)
{
	members_visit(obj, grp, ctx, crt_path_test);
}

int
obj_grp_nr(struct dc_obj *obj, uint32_t *ret_nr)
{
	int rc;

	pthread_mutex_lock(&obj->lock);
	rc = layout_follow(obj);
	if (rc == 0)
		*ret_nr = obj->layout->grp_nr;
	pthread_mutex_unlock(&obj->lock);
	return rc;
}

int
obj_dkey_grp(struct dc_obj *obj, const daos_key_t *dkey, uint32_t *ret_grp)
{
	uint32_t nr = 0;
	int      rc = obj_grp_nr(obj, &nr);

	if (rc == 0)
		*ret_grp = pl_dkey_group(pl_dkey_hash(obj->oid, dkey), nr);
	D_ASSERT(rc != 0 || *ret_grp < nr);
	return rc;
}

int
dc_obj_grps(struct client *cl, daos_handle_t oh, uint32_t *ret_nr)
{
	struct dc_obj *obj = dc_hdl2obj(cl, oh);
	int            rc;

	if (obj == NULL)
		return -DER_NO_HDL;
	rc = obj_grp_nr(obj, ret_nr);
	dc_obj_put(obj);
	return rc;
}

uint32_t
obj_grp_size(struct dc_obj *obj)
{
	uint32_t size;

	pthread_mutex_lock(&obj->lock);
	size = layout_follow(obj) == 0 ? obj->layout->copy_nr : 0;
	pthread_mutex_unlock(&obj->lock);
	return size;
}

int
dc_obj_shards(struct client *cl, daos_handle_t oh, uint32_t *nr, d_rank_t *ranks, uint32_t *tgt_idxs)
{
	struct dc_obj *obj = dc_hdl2obj(cl, oh);
	uint32_t       room = *nr;
	int            rc;

	if (obj == NULL)
		return -DER_NO_HDL;
	pthread_mutex_lock(&obj->lock);
	rc = layout_follow(obj);
	for (uint32_t i = 0; rc == 0 && i < MIN_OF(room, obj->layout->shard_nr); i++) {
		ranks[i] = obj->layout->shards[i].rank;
		tgt_idxs[i] = obj->layout->shards[i].tgt_idx;
	}
	if (rc == 0) {
		*nr = obj->layout->shard_nr;
		rc = *nr > room ? -DER_TRUNC : 0;
	}
	pthread_mutex_unlock(&obj->lock);
	dc_obj_put(obj);
	return rc;
}
