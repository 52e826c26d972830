/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules of a pool's map: which targets may leave service, and which come back. They look at the map alone. */
#pragma once

#include "placement/pool_map.h"
#include "pool/pool_rpc.h"

/** Targets of a map, by id. */
struct pool_tgt_ids {
	uint32_t *v;
	uint32_t  nr;
};
/** Which of the targets that were asked for? */
struct pool_wanted {
	uint32_t status; /**< mask */
	bool     held;   /**< those that are DOWN already: whose `held` is the other way round */
	bool     all;    /**< whatever `held` is */
};

/** Without @ranks, have no more than @redun_fac nodes failed? @ret_failed: how many */
bool pool_exclusion_fits(const struct pool_map *map, const d_rank_list_t *ranks, uint32_t redun_fac, uint32_t *ret_failed);
/** Can a request change the map like that? Errors: INVAL | NOTSUPPORTED */
int pool_map_change_check(const struct pool_map *map, const struct pool_map_change_in *in) MUST_CHECK;
/** Add the targets that a request names and that are as @from says. ids->v has room for all of the map. Errors: NONEXIST */
int pool_ids_collect(const struct pool_map *map, const struct pool_map_change_in *in, struct pool_wanted from,
		     struct pool_tgt_ids *ids) MUST_CHECK;
/** Targets of @rank (NULL: of all ranks) with a state of @mask that no administrator holds; free(ret_ids->v). */
int pool_ids_of(const struct pool_map *map, const d_rank_t *rank, uint32_t mask, struct pool_tgt_ids *ret_ids) MUST_CHECK;
/** A map where @ids are out of service, with @status. A rank that is being filled goes back to DOWN, if one of @ids had
 *  everything. */
int pool_map_exclude(const struct pool_map *map, const uint32_t *ids, uint32_t nr, uint32_t status,
		     struct pool_map **ret_map) MUST_CHECK;
/** The highest pool_target.fseq of targets that have failed; 0: none has. */
uint32_t pool_latest_failure(const struct pool_map *map);
/** Has the rank a target that comes back after the failure @fseq? UINT32_MAX: the order of failures does not matter. */
bool pool_may_return(const struct pool_map *map, const struct pool_domain *dom, uint32_t fseq);
/** Those of its targets that do: of others that failed before, a target elsewhere may have newer data. free(ret_ids->v) */
int pool_ids_returning(const struct pool_map *map, const struct pool_domain *dom, uint32_t fseq,
		       struct pool_tgt_ids *ret_ids) MUST_CHECK;
/** Is at most one rank being filled? So it is unless data moves. */
bool pool_one_rank_fills(const struct pool_map *map);

/* ---- data moves to other targets: pool_moves.c ---- */

/**
 * Can what was on targets that are DOWN, or DRAIN, be elsewhere, also on the ranks @back (NULL: none)? 0: no, too few nodes are
 * left, or too many were lost at once. Else the sizes of groups that have lost some of their members, but not all (PO_SIZE()).
 */
uint32_t pool_lost_sizes(const struct pool_map *map, uint32_t redun_fac, const d_rank_list_t *back);
/**
 * A map by which data moves: away from targets that are DOWN, for groups of sizes @lost, or DRAIN; to ranks that are
 * NEW; back to the ranks @back after DOWNOUT (NULL: none), and to others that could not have all of theirs before.
 *
 * Placement does not know where data is, but where it should be. So a group that may have all its data on targets out
 * of service keeps its places, and with it all groups of its size: they are smaller than those that are rebuilt. It
 * is the other way round when an administrator gives up what is on the targets. Errors: ALREADY there is nothing to
 * move
 */
int pool_move_begin(const struct pool_map *map, uint32_t lost, const d_rank_list_t *back, struct pool_map **ret_map) MUST_CHECK;
/** Groups that were too small to move away from the rank, but have several members: may one that failed later have newer data of
 *  them? Then that one has to come back first. */
bool pool_back_is_behind(const struct pool_map *map, const struct pool_target *tgt);
/** Is there data that could be at its place by now, or a rank that is NEW? */
bool pool_move_is_wanted(const struct pool_map *map);
/** All has moved (@done), or it stays where it was. */
int pool_move_end(const struct pool_map *map, bool done, struct pool_map **ret_map) MUST_CHECK;
/** A map where @ids may come back by themselves, or are not drained any more. */
int pool_map_reinstate(const struct pool_map *map, const uint32_t *ids, uint32_t nr, struct pool_map **ret_map) MUST_CHECK;
