/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/rank_list.h"
#include "pool/pool_rules.h"

/* ---- redundancy ---- */

static bool
is_in(const d_rank_list_t *ranks, d_rank_t rank)
{
	return d_rank_list_find(ranks, rank) >= 0;
}

static bool
rank_fails(const struct pool_map *map, uint32_t idx, const d_rank_list_t *ranks)
{
	const struct pool_domain *dom = pool_map_domain(map, idx);
	bool                      fails = is_in(ranks, dom->rank) && dom->status != PO_COMP_ST_DOWNOUT;

	for (uint32_t t = 0; t < dom->tgt_nr && !fails; t++)
		fails = pool_target_lacks(pool_map_target(map, dom->tgt_first + t));
	return fails;
}

bool
pool_exclusion_fits(const struct pool_map *map, const d_rank_list_t *ranks, uint32_t redun_fac, uint32_t *ret_failed)
{
	uint32_t failed = 0;

	for (uint32_t i = 0; i < pool_map_rank_nr(map); i++) {
		bool is_counted = false; /* its node */

		for (uint32_t k = pool_map_domain(map, i)->node_at; k < i && !is_counted; k++)
			is_counted = pool_map_domain(map, k)->node == pool_map_domain(map, i)->node && rank_fails(map, k, ranks);
		failed += !is_counted && rank_fails(map, i, ranks);
	}
	*ret_failed = failed;
	return failed <= redun_fac;
}

/* ---- targets that change ---- */

int
pool_map_change_check(const struct pool_map *map, const struct pool_map_change_in *in)
{
	if (pool_change_accepts_loss(in->change))
		return in->tgts.nr == 0 && (in->ranks == NULL || in->ranks->rl_nr <= pool_map_rank_nr(map)) ? 0 : -DER_INVAL;
	if (in->ranks == NULL || in->ranks->rl_nr == 0)
		return -DER_INVAL;
	if (in->change == POOL_MAP_EXTEND)
		return in->tgts.nr == 0 && (in->nodes.nr == 0 || in->nodes.nr == in->ranks->rl_nr) ? 0 : -DER_INVAL;
	if (in->ranks->rl_nr > pool_map_rank_nr(map) || in->tgts.nr > pool_map_target_nr(map))
		return -DER_INVAL;
	return in->change <= POOL_MAP_DRAIN ? 0 : -DER_INVAL;
}

static int
ids_add(const struct pool_map *map, d_rank_t rank, uint32_t idx, struct pool_wanted from, struct pool_tgt_ids *ids)
{
	const struct pool_target *tgt = pool_map_find(map, rank, idx);

	if (tgt == NULL) {
		D_ERROR("rank %u has no target %u in the pool", rank, idx);
		return -DER_NONEXIST;
	}
	for (uint32_t i = 0; i < ids->nr; i++) {
		if (ids->v[i] == tgt->id)
			return 0;
	}
	D_ASSERT(ids->nr < pool_map_target_nr(map));
	if ((tgt->status & from.status) != 0 && (from.all || (tgt->status & PO_ST_FAILED) == 0 || tgt->held != from.held))
		ids->v[ids->nr++] = tgt->id;
	return 0;
}

int
pool_ids_collect(const struct pool_map *map, const struct pool_map_change_in *in, struct pool_wanted from, struct pool_tgt_ids *ids)
{
	int rc = 0;

	for (uint32_t r = 0; r < in->ranks->rl_nr && rc == 0; r++) {
		d_rank_t rank = in->ranks->rl_ranks[r];

		for (uint32_t i = 0; i < in->tgts.nr && rc == 0; i++)
			rc = ids_add(map, rank, in->tgts.v[i], from, ids);
		if (in->tgts.nr > 0 || rc != 0)
			continue;
		rc = ids_add(map, rank, 0, from, ids);
		for (uint32_t i = 1; rc == 0 && pool_map_find(map, rank, i) != NULL; i++)
			rc = ids_add(map, rank, i, from, ids);
	}
	return rc;
}

int
pool_ids_of(const struct pool_map *map, const d_rank_t *rank, uint32_t mask, struct pool_tgt_ids *ret_ids)
{
	struct pool_tgt_ids ids = {.v = calloc(pool_map_target_nr(map), sizeof(*ids.v))};

	if (ids.v == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		const struct pool_target *tgt = pool_map_target(map, i);

		if ((tgt->status & mask) != 0 && !tgt->held && (rank == NULL || tgt->rank == *rank))
			ids.v[ids.nr++] = i;
	}
	*ret_ids = ids;
	return 0;
}

int
pool_map_exclude(const struct pool_map *map, const uint32_t *ids, uint32_t nr, uint32_t status, struct pool_map **ret_map)
{
	struct pool_map *without = NULL;
	int              rc = pool_map_is_copying(map) ? pool_move_end(map, false, &without) : 0;

	if (rc == 0)
		rc = pool_map_set_status(without != NULL ? without : map, ids, nr, status, ret_map);
	pool_map_decref(without);
	return rc;
}

bool
pool_rank_has(const struct pool_map *map, uint32_t idx, uint32_t mask)
{
	const struct pool_domain *dom = pool_map_domain(map, idx);

	for (uint32_t t = 0; t < dom->tgt_nr; t++)
		if ((pool_map_target(map, dom->tgt_first + t)->status & mask) != 0)
			return true;
	return false;
}
