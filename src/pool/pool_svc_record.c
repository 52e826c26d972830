/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The rebuild record of the pool service, and the commit of a new map.
 *
 * The service is the witness of all work that a redundancy group does without one of its members. A target reports such work before
 * it does it, once for each version of the map (dtx/dtx_witness.c). The record therefore answers two questions, even if the targets
 * that did the work are gone: from which epoch on a returning target may lack writes, and whether it lacks any at all.
 *
 * Engines of release 3480b63 do not report. The record counts only while POOL_RECORD_WITNESSED says that the pool has none of them.
 */
#define D_LOGFAC LOG_FAC_POOL
#include "pool/pool_svc_record.h"

#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"
#include "placement/pl_class.h"
#include "pool/pool_drains.h"
#include "pool/pool_internal.h"

/* ---- redundancy factors ---- */

MAY_YIELD int
pool_factors_get(struct pool_svc *svc, struct rdb_tx *tx, struct pool_factors *ret_factors)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops;
	struct pool_cont_facs          facs = POOL_CONT_FACS_NONE;
	uint64_t                       of_pool = 0;
	int                            rc = pool_num_prop(tx, DAOS_PROP_PO_REDUN_FAC, &of_pool);

	if (rc == 0 && ops != NULL)
		rc = ops->redun_facs(tx, &facs);
	if (facs.lowest == UINT32_MAX)
		facs.lowest = facs.highest = facs.weakest = (uint32_t)of_pool;
	*ret_factors = (struct pool_factors){.pool = (uint32_t)of_pool,
					     .lowest = pool_judged_fac(facs.lowest, facs.weakest),
					     .highest = facs.highest,
					     .lowest_rd_fac = facs.lowest,
					     .weakest = facs.weakest};
	return rc;
}

MAY_YIELD int
pool_factors_read(struct pool_svc *svc, struct pool_factors *ret_factors)
{
	struct rdb_tx *tx;
	int            rc = pool_tx_begin(svc, false, &tx);

	*ret_factors = (struct pool_factors){0};
	return rc != 0 ? rc : pool_tx_end(svc, tx, false, pool_factors_get(svc, tx, ret_factors));
}

bool
pool_map_is_critical(const struct pool_map *map, uint32_t lowest_rd_fac, uint8_t data_nr)
{
	/* The only member of an unreplicated object is always full. A container with rd_fac 0 may have replicated objects too. */
	uint32_t survived = MAX_OF(lowest_rd_fac, 1u);
	uint32_t absent_nr = pool_map_nodes_absent(map, survived + 1, true);

	if (absent_nr == 0 || absent_nr > survived)
		return absent_nr > 0;
	return data_nr != 0 && pool_map_nodes_with(map, PO_ST_SERVES | PO_COMP_ST_DOWN) < absent_nr + data_nr;
}

bool
pool_groups_may_lack_places(const struct pool_map *map)
{
	return pool_map_count(map, PO_COMP_ST_DOWNOUT) > 0 &&
	       pool_map_nodes_with(map, PO_ST_HAS_ALL | PO_COMP_ST_DOWN) < PL_CELL_NR_MAX;
}

/* ---- the record ---- */

static size_t
record_bytes(uint32_t rank_nr)
{
	return sizeof(struct pool_record_df) + rank_nr * sizeof(struct pool_rank_df);
}

/** A copy of @from, which may be NULL, with an entry for each of @rank_nr ranks. NULL: there is no memory. */
static struct pool_record_df *
record_copy(const struct pool_record_df *from, uint32_t rank_nr)
{
	struct pool_record_df *record = calloc(1, record_bytes(rank_nr));

	if (record == NULL)
		return NULL;
	if (from != NULL)
		memcpy(record, from, record_bytes(from->rank_nr));
	for (; record->rank_nr < rank_nr; record->rank_nr++)
		record->ranks[record->rank_nr].since = DAOS_EPOCH_MAX;
	return record;
}

static struct pool_record_df *
record_edit(const struct pool_svc *svc)
{
	pool_svc_check(svc, true);
	return record_copy(svc->ps_record, pool_map_rank_nr(svc->ps_map));
}

static void
record_install(struct pool_svc *svc, struct pool_record_df *record)
{
	free(svc->ps_record);
	svc->ps_record = record;
	svc->ps_rebuild = record->wish;
}

MAY_YIELD int
pool_record_load(struct pool_svc *svc, struct rdb_tx *tx)
{
	uint32_t               rank_nr = pool_map_rank_nr(svc->ps_map);
	struct pool_record_df *stored = record_copy(NULL, rank_nr), *record = NULL;
	struct rdb_path        path = pool_path(POOL_KVS_POOL);
	d_iov_t                key, value = {0};
	int                    rc;

	d_iov_set(&key, POOL_KEY_REBUILD, strlen(POOL_KEY_REBUILD));
	rc = stored == NULL ? -DER_NOMEM : rdb_tx_lookup(tx, &path, &key, &value);
	if (rc == 0 && (value.iov_len < record_bytes(0) || value.iov_len > record_bytes(rank_nr)))
		rc = -DER_DF_INVAL;
	if (rc == 0) {
		memcpy(stored, value.iov_buf, value.iov_len);
		rc = value.iov_len == record_bytes(stored->rank_nr) && stored->wish <= POOL_REBUILD_NOT ? 0 : -DER_DF_INVAL;
	}
	if (rc == 0 || rc == -DER_NONEXIST) {
		record = record_copy(stored, rank_nr);
		rc = record == NULL ? -DER_NOMEM : 0;
	}
	if (rc == 0)
		record_install(svc, record);
	free(stored);
	return rc;
}

static int
record_put(struct rdb_tx *tx, const struct pool_record_df *record)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	d_iov_t         key, value;

	d_iov_set(&key, POOL_KEY_REBUILD, strlen(POOL_KEY_REBUILD));
	d_iov_set(&value, (void *)record, record_bytes(record->rank_nr));
	return rdb_tx_update(tx, &path, &key, &value);
}

/** Commits @tx with @record, unless @rc is an error or nothing has changed. Takes @record, which may be NULL after an error. */
MAY_YIELD static int
record_commit(struct pool_svc *svc, struct rdb_tx *tx, struct pool_record_df *record, bool always, int rc)
{
	bool changed;

	if (rc != 0 || record == NULL) {
		free(record);
		return rc != 0 ? rc : -DER_NOMEM;
	}
	changed = record->rank_nr != svc->ps_record->rank_nr || memcmp(record, svc->ps_record, record_bytes(record->rank_nr)) != 0;
	if (changed)
		rc = record_put(tx, record);
	if (rc == 0 && (changed || always))
		rc = rdb_tx_commit(tx);
	if (rc == 0)
		record_install(svc, record);
	else
		free(record);
	return rc;
}

bool
pool_record_has(const struct pool_svc *svc, uint32_t flag)
{
	return (svc->ps_record->flags & flag) != 0;
}

/** Reports may be missing, so this assumes that any rank has done anything up to the version of @map. */
static void
reports_assume(struct pool_record_df *record, const struct pool_map *map)
{
	for (uint32_t r = 0; r < record->rank_nr; r++) {
		record->ranks[r].wrote = record->ranks[r].read = pool_map_version(map);
		record->ranks[r].since = pool_rank_has(map, r, PO_COMP_ST_DOWN | PO_COMP_ST_UP) ? 0 : DAOS_EPOCH_MAX;
	}
}

int
pool_record_recover(struct pool_svc *svc, struct rdb_tx *tx, const struct pool_map *map)
{
	struct pool_record_df *record = record_copy(svc->ps_record, pool_map_rank_nr(map));

	if (record == NULL)
		return -DER_NOMEM;
	reports_assume(record, map);
	record->flags |= pool_map_is_copying(map) ? POOL_RECORD_OVERTAKEN : 0;
	record_install(svc, record);
	return record_put(tx, record);
}

MAY_YIELD int
pool_record_releases(struct pool_svc *svc, uint32_t flags)
{
	struct pool_record_df *record;
	struct rdb_tx         *tx;
	int                    rc;

	if (flags == (svc->ps_record->flags & POOL_RECORD_RELEASES))
		return 0;
	rc = pool_tx_begin(svc, true, &tx);
	if (rc != 0)
		return rc;
	record = record_edit(svc);
	if (record != NULL) {
		if (((record->flags ^ flags) & POOL_RECORD_WITNESSED) != 0)
			reports_assume(record, svc->ps_map);
		record->flags = (record->flags & ~POOL_RECORD_RELEASES) | flags;
	}
	return pool_tx_end(svc, tx, false, record_commit(svc, tx, record, false, 0));
}

MAY_YIELD int
pool_record_wish(struct pool_svc *svc, enum pool_rebuild wish)
{
	struct pool_record_df *record;
	struct rdb_tx         *tx;
	int                    rc = pool_tx_begin(svc, true, &tx);

	if (rc != 0)
		return rc;
	record = record_edit(svc);
	if (record != NULL)
		record->wish = wish;
	return pool_tx_end(svc, tx, false, record_commit(svc, tx, record, false, 0));
}

daos_epoch_t
pool_record_since(const struct pool_svc *svc, const d_rank_list_t *ranks)
{
	daos_epoch_t since = pool_record_has(svc, POOL_RECORD_WITNESSED) ? DAOS_EPOCH_MAX : 0;

	for (uint32_t r = 0; r < svc->ps_record->rank_nr; r++)
		if (d_rank_list_find(ranks, pool_map_domain(svc->ps_map, r)->rank) >= 0 &&
		    pool_rank_has(svc->ps_map, r, PO_COMP_ST_DOWN))
			since = MIN_OF(since, svc->ps_record->ranks[r].since);
	return since;
}

/* ---- reports of targets ---- */

static void
use_note(struct pool_record_df *record, const struct pool_map *map, uint32_t rank_idx, const struct pool_witness_in *in)
{
	record->ranks[rank_idx].read = in->version; /* A write can tell a client what the group holds, too. */
	if (in->use == POOL_USE_READ)
		return;
	record->ranks[rank_idx].wrote = in->version;
	for (uint32_t r = 0; r < record->rank_nr && !D_PLANTED(D_PLANTED_APART_UNNOTED); r++) {
		bool resyncs = in->use == POOL_USE_SETTLE && !pool_map_moves(map) && pool_rank_has(map, r, PO_COMP_ST_UP);

		if (in->epoch >= record->ranks[r].since || !(resyncs || pool_rank_has(map, r, PO_COMP_ST_DOWN)))
			continue;
		record->ranks[r].since = in->epoch;
		record->flags |= resyncs ? POOL_RECORD_OVERTAKEN : 0;
	}
}

/** Errors: MISMATCH the map has a history now, and a new version | AGAIN the map has changed otherwise */
MAY_YIELD static int
history_ensure(struct pool_svc *svc, uint32_t version)
{
	struct pool_factors factors;
	struct pool_map    *map;
	int                 rc = pool_factors_read(svc, &factors);

	if (rc != 0 || pool_map_has_history(svc->ps_map) || !pool_record_has(svc, POOL_RECORD_WITNESSED) ||
	    !pool_map_is_critical(svc->ps_map, factors.lowest, svc->ps_data_nr))
		return rc;
	rc = pool_map_skip_versions(svc->ps_map, 1, &map);
	if (rc == 0)
		rc = pool_svc_commit(svc, &(struct pool_commit){.version = version, .begins_history = true}, map);
	if (rc != 0)
		return rc;
	pool_svc_distribute(svc, NULL);
	pool_svc_heal(svc);
	return -DER_MISMATCH;
}

/**
 * A rank that is out of service reports a write only to drop one that it had prepared. It drops none in a group that has stopped,
 * and may be that group's last intact member. But a report counts for all groups of the rank, except those that the history shows
 * as stopped at the time. So the map must first show all failures, and must have a history if they can stop a group.
 *
 * The wait for a silent rank costs nothing, because the copy that follows needs all ranks in service anyway.
 */
MAY_YIELD static int
drop_admit(struct pool_svc *svc, d_rank_t rank, const struct pool_witness_in *in)
{
	const struct pool_domain *dom = pool_map_find_rank(svc->ps_map, rank);
	uint32_t                  idx;

	if (in->use == POOL_USE_READ || dom == NULL || in->version != pool_map_version(svc->ps_map))
		return 0;
	idx = (uint32_t)(dom - pool_map_domain(svc->ps_map, 0));
	if (pool_rank_has(svc->ps_map, idx, PO_ST_SERVES) ||
	    (idx < svc->ps_record->rank_nr && svc->ps_record->ranks[idx].wrote == in->version))
		return 0;
	return pool_svc_all_answer(svc) ?: history_ensure(svc, in->version);
}

MAY_YIELD int
pool_op_witness(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const struct pool_witness_in *in = rpc->cr_input;
	const struct pool_domain     *dom;
	struct pool_record_df        *record = NULL;
	struct rdb_tx                *tx;
	int                           rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	rc = in->use < POOL_USE_NR ? drop_admit(svc, rpc->cr_ep.ep_rank, in) : -DER_INVAL;
	if (rc == 0)
		rc = pool_tx_begin(svc, true, &tx);
	if (rc != 0)
		return rc;
	dom = pool_map_find_rank(svc->ps_map, rpc->cr_ep.ep_rank);
	if (dom == NULL || in->version != pool_map_version(svc->ps_map))
		rc = -DER_MISMATCH;
	else
		record = record_edit(svc);
	if (record != NULL) {
		uint32_t rank_idx = (uint32_t)(dom - pool_map_domain(svc->ps_map, 0));

		use_note(record, svc->ps_map, rank_idx, in);
		((struct pool_witness_out *)rpc->cr_output)->wrote = record->ranks[rank_idx].wrote;
	}
	return pool_tx_end(svc, tx, false, record_commit(svc, tx, record, false, rc));
}

/* ---- new maps ---- */

static bool
target_loses(const struct pool_map *before, const struct pool_map *after, uint32_t id)
{
	const struct pool_target *tgt = pool_map_target(after, id);

	return tgt->loss != POOL_LOSS_NONE || (tgt->given_up && !pool_map_target(before, id)->given_up);
}

bool
pool_map_needs_history(const struct pool_map *before, const struct pool_map *after, uint32_t lowest_rd_fac, uint8_t data_nr)
{
	bool loses = false, loses_single = false;

	for (uint32_t id = 0; id < pool_map_target_nr(before); id++) {
		const struct pool_target *tgt = pool_map_target(after, id);

		loses = loses || target_loses(before, after, id);
		loses_single = loses_single || (tgt->loss != POOL_LOSS_NONE && ((tgt->now.out | tgt->now.fresh) & PO_SIZE(1)) == 0);
	}
	if ((loses_single && lowest_rd_fac == 0) || pool_moves_beside_absent(after))
		return true;
	/* A new leader does not know yet whether groups lack places, and a loss that is not recorded now is forgotten. */
	if (loses && data_nr == 0 && pool_groups_may_lack_places(before))
		return true;
	/* Ranks that return to their places make the pool look wider, but have no cells yet for the groups that lack them. */
	if (pool_map_is_copying(after) && pool_map_is_critical(before, lowest_rd_fac, data_nr))
		return true;
	if (!pool_map_is_critical(after, lowest_rd_fac, data_nr))
		return false;
	/* While ranks only fail, fseq keeps their order. But only a history tells the verdict that some groups lack places. */
	return loses || pool_map_is_copying(after) || pool_map_count(before, PO_COMP_ST_UP) > 0 ||
	       !pool_map_is_critical(after, lowest_rd_fac, 0);
}

/** A rank that has only read stops when it cannot renew its report, so no member has to wait for its return. */
static struct pool_rank_use
use_of(const struct pool_svc *svc, uint32_t rank_idx)
{
	const struct pool_rank_df *rank = &svc->ps_record->ranks[rank_idx];

	return (struct pool_rank_use){rank->wrote, pool_record_has(svc, POOL_RECORD_RELEASE_4) ? rank->wrote : rank->read};
}

static int
change_record(const struct pool_svc *svc, struct pool_map *map, struct pool_change change)
{
	struct pool_rank_use *uses = calloc(pool_map_rank_nr(svc->ps_map), sizeof(*uses));
	int                   rc;

	if (uses == NULL)
		return -DER_NOMEM;
	for (uint32_t r = 0; r < svc->ps_record->rank_nr; r++)
		uses[r] = use_of(svc, r);
	change.data_nr = svc->ps_data_nr;
	change.uses = pool_record_has(svc, POOL_RECORD_WITNESSED) ? uses : NULL;
	rc = pool_map_record(map, svc->ps_map, &change);
	free(uses);
	return rc;
}

int
pool_svc_map_trace(const struct pool_svc *svc, struct pool_map *map)
{
	return change_record(svc, map, (struct pool_change){.begins = true});
}

static bool
some_target_loses(const struct pool_map *before, const struct pool_map *after)
{
	for (uint32_t id = 0; id < pool_map_target_nr(before); id++)
		if (target_loses(before, after, id))
			return true;
	return false;
}

/** Without a history, lost groups continue although nobody has accepted that. It concerns unreplicated objects: those in a pool
 *  whose containers are all redundant, and those on a rank that is excluded by force. */
MAY_YIELD static int
history_drop(struct pool_svc *svc, struct rdb_tx *tx, struct pool_map *map, const struct pool_factors *factors)
{
	int rc = 0;

	if (factors->weakest < MAX_OF(factors->lowest_rd_fac, 1u) && pool_map_verdict(map, factors->weakest) == POOL_DATA_LOST)
		rc = pool_losses_add(svc, tx, map, false);
	pool_map_drop_history(map);
	return rc;
}

MAY_YIELD static int
map_put(struct pool_svc *svc, struct rdb_tx *tx, struct pool_map *map, enum pool_step_kind kind, bool begins_history)
{
	struct pool_change  change = {.kind = kind};
	struct pool_factors factors;
	int                 rc = pool_factors_get(svc, tx, &factors);

	pool_svc_check(svc, true);
	if (rc != 0)
		return rc;
	change.skips_writable = kind == POOL_STEP_COPIED && svc->ps_has_wide_codes &&
				pool_map_verdict(svc->ps_map, factors.lowest) != POOL_DATA_SERVED;
	change.begins = pool_record_has(svc, POOL_RECORD_WITNESSED) &&
			(begins_history || pool_map_needs_history(svc->ps_map, map, factors.lowest, svc->ps_data_nr));
	rc = change_record(svc, map, change);
	if (rc == 0 && kind == POOL_STEP_COPIED && pool_map_may_forget(map, factors.lowest))
		rc = history_drop(svc, tx, map, &factors);
	else if (rc == 0 && kind == POOL_STEP_PLAIN && !pool_map_has_history(map) && some_target_loses(svc->ps_map, map))
		rc = pool_svc_map_trace(svc, map) ?: history_drop(svc, tx, map, &factors);
	return rc != 0 ? rc : pool_map_put(tx, map);
}

MAY_YIELD int
pool_svc_map_put(struct pool_svc *svc, struct rdb_tx *tx, struct pool_map *map, enum pool_step_kind kind)
{
	return map_put(svc, tx, map, kind, false);
}

static bool
moves_away_from_failed(const struct pool_map *map)
{
	for (uint32_t id = 0; id < pool_map_target_nr(map); id++)
		if (pool_map_target(map, id)->status == PO_COMP_ST_DOWN && pool_target_moves(pool_map_target(map, id)))
			return true;
	return false;
}

static void
completion_note(struct pool_record_df *record, const struct pool_map *before, const struct pool_map *after)
{
	uint32_t wrote = 0;

	for (uint32_t r = 0; r < record->rank_nr; r++)
		wrote = MAX_OF(wrote, record->ranks[r].wrote);
	for (uint32_t r = 0; r < record->rank_nr; r++) {
		if (pool_rank_has(before, r, PO_COMP_ST_UP)) /* It now has the writes that a rank which is still absent lacks. */
			record->ranks[r].wrote = wrote;
		if (!pool_rank_has(after, r, PO_COMP_ST_DOWN))
			record->ranks[r].since = DAOS_EPOCH_MAX;
	}
	if (pool_map_count(after, PO_COMP_ST_DOWN) > 0)
		return;
	record->flags &= ~POOL_RECORD_OVERDUE;
	if (record->wish == POOL_REBUILD_NOW && pool_map_moves(before))
		record->wish = POOL_REBUILD_LATER;
}

/** Checks @commit against the record, and updates the record for it. */
static int
commit_note(const struct pool_svc *svc, const struct pool_commit *commit, const struct pool_map *map, struct pool_record_df *record)
{
	if (commit->returning != NULL && pool_record_since(svc, commit->returning) < commit->since)
		return -DER_AGAIN;
	if (commit->kind == POOL_STEP_COPIED && (record->flags & POOL_RECORD_OVERTAKEN) != 0)
		return -DER_UNINIT;
	if (commit->kind == POOL_STEP_COPIED)
		completion_note(record, svc->ps_map, map);
	if (commit->kind == POOL_STEP_COPYING)
		record->flags = (record->flags & ~POOL_RECORD_OVERTAKEN) | (moves_away_from_failed(map) ? POOL_RECORD_OVERDUE : 0);
	return 0;
}

/** @map already has its history. */
MAY_YIELD static int
check_no_loss(struct pool_svc *svc, struct rdb_tx *tx, const struct pool_map *map)
{
	struct pool_factors factors;
	int                 rc = pool_factors_get(svc, tx, &factors);

	return rc == 0 && pool_map_verdict(map, factors.lowest) == POOL_DATA_LOST ? -DER_RF : rc;
}

MAY_YIELD int
pool_svc_commit(struct pool_svc *svc, const struct pool_commit *commit, struct pool_map *map)
{
	struct pool_record_df *record = NULL;
	struct rdb_tx         *tx;
	int                    rc = pool_tx_begin(svc, true, &tx);

	if (rc != 0) {
		pool_map_decref(map);
		return rc;
	}
	if (svc->ps_map == NULL || pool_map_version(svc->ps_map) != commit->version)
		rc = -DER_AGAIN;
	else
		record = record_edit(svc);
	if (record != NULL)
		rc = commit_note(svc, commit, map, record);
	if (record != NULL && rc == 0)
		rc = pool_drains_follow(svc, tx, &map);
	if (record != NULL && rc == 0)
		rc = map_put(svc, tx, map, commit->kind == POOL_STEP_COPIED ? POOL_STEP_COPIED : POOL_STEP_PLAIN,
			     commit->begins_history);
	if (record != NULL && rc == 0 && commit->forbids_loss)
		rc = check_no_loss(svc, tx, map);
	rc = record_commit(svc, tx, record, true, rc);
	if (rc == 0) {
		struct pool_map *old = svc->ps_map;

		pool_svc_map_news(svc, old, map);
		svc->ps_map = map;
		map = old;
	}
	pool_map_decref(map);
	return pool_tx_end(svc, tx, false, rc);
}
