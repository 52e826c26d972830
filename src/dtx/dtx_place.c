/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Who is in a group. Layouts follow from the pool map and are kept as long as it stays the same; what is looked up here is
 * right until the next yield, and says by which map.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "base/planted.h"
#include "dtx/dtx_internal.h"
#include "placement/pl_groups.h"
#include "placement/pool_history.h"
#include "pool/pool_suppliers.h"

static struct dtx_place *
place_of(struct dtx_tgt *tgt, daos_obj_id_t oid)
{
	uint64_t hash = (oid.lo ^ oid.hi * 0x9e3779b97f4a7c15ULL) * 0xff51afd7ed558ccdULL;

	return &tgt->places[(hash >> 40) % DTX_PLACE_NR];
}

/** Layout of @oid by the map in force. */
static int
layout_get(struct dtx_tgt *tgt, daos_obj_id_t oid, const struct pl_layout **ret_layout)
{
	struct ds_pool   *pool = tgt->child->spc_pool;
	struct dtx_place *place = place_of(tgt, oid);
	struct pl_layout *layout;
	struct pool_map  *map;
	int               rc;

	if (place->layout != NULL && place->oid.lo == oid.lo && place->oid.hi == oid.hi &&
	    place->layout->map_version == pool->sp_map_version) {
		*ret_layout = place->layout;
		return 0;
	}
	map = ds_pool_map_get(pool);
	if (map == NULL)
		return -DER_AGAIN;
	rc = pl_obj_layout(map, oid, &layout);
	pool_map_decref(map);
	if (rc != 0)
		return rc;
	free(place->layout);
	D_ASSERT(layout->grp_nr > 0 && layout->grp_size > 0);
	*place = (struct dtx_place){.oid = oid, .layout = layout};
	*ret_layout = layout;
	return 0;
}

/** Returns a layout whose only group is group @grp of @oid. INVAL: there is no such group */
static int
group_get(struct dtx_tgt *tgt, daos_obj_id_t oid, uint32_t grp, const struct pl_layout **ret_layout)
{
	bool                    is_wide = (oid.hi >> OID_FMT_META_SHIFT & OID_FMT_META_MAX) != 1;
	const struct pl_layout *whole;
	int                     rc;

	*ret_layout = is_wide ? pl_groups_find(tgt->wide_groups, oid, grp, tgt->child->spc_pool->sp_map_version) : NULL;
	if (*ret_layout != NULL)
		return 0;
	rc = layout_get(tgt, oid, &whole);
	if (rc != 0 || grp >= whole->grp_nr)
		return rc != 0 ? rc : -DER_INVAL;
	*ret_layout = whole->grp_nr == 1 ? whole : pl_groups_add(&tgt->wide_groups, oid, grp, whole);
	return *ret_layout == NULL ? -DER_NOMEM : 0;
}

void
dtx_places_free(struct dtx_tgt *tgt)
{
	pl_groups_free(tgt->wide_groups);
	for (uint32_t i = 0; i < DTX_PLACE_NR; i++)
		free(tgt->places[i].layout);
}

static struct dtx_member
member_of(const struct pl_shard *shard)
{
	return (struct dtx_member){.rank = shard->rank, .tgt_idx = shard->tgt_idx};
}

struct dtx_member
dtx_member_self(const struct ds_pool_child *child)
{
	return (struct dtx_member){.rank = crt_rank_self(dss_crt(child->spc_pool->sp_engine)), .tgt_idx = child->spc_tgt_idx};
}

/** Members to which data of the group moves: they get all changes, and tell nothing. */
static void
add_next(const struct pl_layout *lo, const struct dtx_member *self, struct dtx_group *group)
{
	for (uint32_t i = 0; i < lo->grp_size; i++) {
		const struct pl_shard *next = pl_shard_next(lo, i);

		if (next == NULL)
			continue;
		if (next->rank == self->rank && next->tgt_idx == self->tgt_idx)
			group->member = true;
		else if ((next->status & PO_ST_SERVES) != 0 && group->nr < DTX_MEMBER_MAX)
			group->others[group->nr++] = member_of(next);
	}
}

/* ---- groups of cells ---- */

static bool
shard_is(const struct pl_shard *shard, const struct dtx_member *who)
{
	return shard->rank == who->rank && shard->tgt_idx == who->tgt_idx;
}

/** A target counts once, also if it has one slot and gets another. */
static void
add_holder(const struct pl_shard *shard, const struct dtx_member *self, struct dtx_group *group)
{
	if (shard_is(shard, self)) {
		group->member = true;
		return;
	}
	for (uint32_t i = 0; i < group->nr; i++)
		if (shard_is(shard, &group->others[i]))
			return;
	D_ASSERT(group->nr < DTX_MEMBER_MAX);
	if (shard->status & PO_ST_SERVES)
		group->others[group->nr++] = member_of(shard);
}

static void
add_holders(const struct pl_layout *lo, const struct dtx_member *self, struct dtx_group *group)
{
	const struct pl_shard *shards = lo->shards;

	group->data_nr = lo->data_nr;
	for (uint32_t i = 0; i < lo->grp_size; i++) {
		if (!pl_shard_has_cells(lo, &shards[i]))
			continue;
		group->full |= shard_is(&shards[i], self);
		add_holder(&shards[i], self, group);
	}
	group->full_nr = group->nr;
	for (uint32_t i = 0; i < lo->grp_size; i++)
		add_holder(&shards[i], self, group);
	for (uint32_t i = 0; lo->moves && i < lo->grp_size; i++)
		add_holder(&shards[lo->shard_nr + i], self, group);
}

/** With its cells. One that the pool has gone on without keeps a place only for want of another. */
static bool
shard_returns(struct ds_pool *pool, const struct pl_layout *lo, const struct pl_shard *shard)
{
	struct pool_map          *map = (shard->status & PO_ST_FAILED) == 0 ? NULL : ds_pool_map_get(pool);
	const struct pool_target *tgt = map == NULL ? NULL : pool_map_target(map, shard->tgt_id);
	bool                      returns = tgt != NULL && !tgt->held && !tgt->given_up &&
		       (pool_map_has_history(map) ? shard->needed : !(tgt->now.out & PO_SIZE(lo->copy_nr)));

	if (map != NULL)
		pool_map_decref(map);
	return returns;
}

int
dtx_cells_find(struct ds_pool_child *child, daos_unit_oid_t oid, struct dtx_cells *ret_cells)
{
	struct dtx_member       self = dtx_member_self(child);
	const struct pl_layout *lo;
	int                     rc = group_get(child->spc_dtx, oid.id_pub, uoid_grp(oid.id_shard), &lo);

	if (rc == 0 && lo->data_nr == 0)
		rc = -DER_INVAL;
	if (rc != 0)
		return rc;
	D_ASSERT(lo->grp_size <= DTX_SLOT_MAX);
	*ret_cells = (struct dtx_cells){.version = lo->map_version,
					.data_nr = lo->data_nr,
					.slot_nr = lo->grp_size,
					.lost = pl_group_state(lo, 0) == PL_GROUP_LOST};
	for (uint32_t i = 0; i < lo->grp_size; i++) {
		const struct pl_shard *shard = &lo->shards[i];
		bool                   full = pl_shard_has_cells(lo, shard);

		ret_cells->members[i] = member_of(shard);
		if (full)
			ret_cells->full |= 1u << i;
		else if (shard->salvaged && (shard->status & PO_ST_SERVES) != 0)
			ret_cells->remains |= 1u << i;
		else if (shard_returns(child->spc_pool, lo, shard))
			ret_cells->returns |= 1u << i;
		if (!full && pool_suppliers_have(child, (struct pool_supplier){shard->rank, ret_cells->members[i].tgt_idx}))
			ret_cells->remains |= 1u << i;
		if (!shard_is(shard, &self) && !(lo->moves && shard_is(shard + lo->shard_nr, &self)))
			continue;
		ret_cells->own |= 1u << i;
		if (!full || !shard_is(shard, &self))
			ret_cells->fills |= 1u << i;
	}
	return 0;
}

int
dtx_cells_check(const struct dtx_cells *cells)
{
	if ((uint32_t)__builtin_popcount(cells->full) >= cells->data_nr)
		return 0;
	if (cells->lost)
		return -DER_DATA_LOSS;
	return (uint32_t)__builtin_popcount(cells->full | cells->returns) >= cells->data_nr ? -DER_AGAIN : -DER_RF;
}

/* ---- groups ---- */

static int
group_compute(struct ds_pool_child *child, daos_obj_id_t oid, uint32_t grp, struct dtx_group *ret_group)
{
	struct dtx_member       self = dtx_member_self(child);
	bool                    cells = uoid_has_cells(grp);
	const struct pl_layout *lo;
	const struct pl_shard  *leader;
	int                     rc = group_get(child->spc_dtx, oid, uoid_grp(grp), &lo);

	if (rc == 0 && (lo->copy_nr > DTX_COPY_MAX || (cells && lo->data_nr == 0)))
		rc = -DER_INVAL;
	if (rc != 0)
		return rc;
	leader = pl_group_leader(lo, 0);
	memset(ret_group, 0, offsetof(struct dtx_group, others));
	ret_group->version = lo->map_version;
	ret_group->waits = pl_group_state(lo, 0) == PL_GROUP_WAITING;
	ret_group->salvaged = lo->shards[0].salvaged;
	ret_group->reverted = lo->shards[0].reverted;
	ret_group->vacant = lo->shards[0].vacant;
	ret_group->leader = leader != NULL ? member_of(leader) : (struct dtx_member){.rank = CRT_NO_RANK};
	ret_group->leads = ret_group->leader.rank == self.rank && ret_group->leader.tgt_idx == self.tgt_idx;
	for (const struct pl_shard *shard = lo->shards; shard < lo->shards + lo->grp_size; shard++)
		ret_group->lacks |= (cells || shard->keeps) && (shard->status & PO_ST_SERVES) == 0;
	if (cells)
		add_holders(lo, &self, ret_group);
	for (int full = 1; !cells && full >= D_PLANTED(D_PLANTED_NOT_LIVE); full--) {
		for (uint32_t i = 0; i < lo->grp_size; i++) {
			const struct pl_shard *shard = &lo->shards[i];

			if (!shard->keeps)
				continue;
			if (shard->rank == self.rank && shard->tgt_idx == self.tgt_idx) {
				ret_group->member = true;
				ret_group->full = pl_shard_is_full(lo, shard);
			} else if ((shard->status & PO_ST_SERVES) != 0 && pl_shard_is_full(lo, shard) == (full != 0)) {
				ret_group->others[ret_group->nr++] = member_of(shard);
			}
		}
		if (full)
			ret_group->full_nr = ret_group->nr;
		else
			add_next(lo, &self, ret_group);
	}
	D_ASSERT(ret_group->nr <= 2 * lo->grp_size && (!ret_group->leads || ret_group->full || cells));
	return 0;
}

int
dtx_group_find(struct ds_pool_child *child, daos_obj_id_t oid, uint32_t grp, struct dtx_group *ret_group)
{
	struct dtx_last_group *last = &((struct dtx_tgt *)child->spc_dtx)->last_group;

	if (last->oid.lo != oid.lo || last->oid.hi != oid.hi || last->grp != grp || last->group.version == 0 ||
	    last->group.version != child->spc_pool->sp_map_version) {
		int rc = group_compute(child, oid, grp, &last->group); /* A failure leaves the last result as it is. */

		if (rc != 0)
			return rc;
		last->oid = oid;
		last->grp = grp;
	}
	memcpy(ret_group, &last->group, offsetof(struct dtx_group, others) + last->group.nr * sizeof(last->group.others[0]));
	return 0;
}

int
dtx_group_of(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_id *id, struct dtx_group *ret_group)
{
	daos_unit_oid_t oid;
	daos_key_t      dkey;

	if (!vos_dtx_first_op(cont, id, &oid, &dkey))
		return -DER_NONEXIST;
	return dtx_group_find(tgt->child, oid.id_pub, oid.id_shard, ret_group);
}

/** By the rules of placement/pl_replay.c, a member takes over only if it is intact, and this rank has not written without it. */
static bool
may_take_over(const struct pool_map *map, const struct pl_shard *shard, uint32_t rank_wrote)
{
	if (!shard->keeps || (shard->status & PO_ST_SERVES) != 0)
		return false;
	if (pool_map_has_history(map))
		return shard->needed && rank_wrote < pool_map_version(map);
	return shard->fseq > 1 && shard->fseq > MAX_OF(rank_wrote, pool_map_moved(map));
}

int
dtx_successors_find(struct dtx_tgt *tgt, daos_unit_oid_t oid, uint32_t version, struct dtx_successors *ret)
{
	struct pool_map        *map = ds_pool_map_get(tgt->child->spc_pool);
	const struct pl_layout *lo = NULL;
	int                     rc = map == NULL ? -DER_AGAIN : group_get(tgt, oid.id_pub, uoid_grp(oid.id_shard), &lo);

	if (rc == 0 && (lo->map_version != version || pool_map_version(map) != version))
		rc = -DER_AGAIN;
	D_ASSERT(rc != 0 || lo->copy_nr <= DTX_COPY_MAX);
	ret->nr = 0;
	for (uint32_t i = 0; rc == 0 && i < lo->grp_size; i++)
		if (may_take_over(map, &lo->shards[i], tgt->child->spc_pool->sp_wrote))
			ret->v[ret->nr++] = member_of(&lo->shards[i]);
	pool_map_decref(map);
	return rc;
}
