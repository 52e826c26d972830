/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The ULT that looks after a pool's ranks while its service leads: pool_svc_heal.c, and the files with its steps. */
#pragma once

#include "pool/pool_internal.h"

#define HEAL_PAUSE_NS (100 * NSEC_PER_MSEC)
#define AWAY_PAUSE_NS (1 * NSEC_PER_SEC)  /**< nobody who could come back answers */
#define FULL_PAUSE_NS (10 * NSEC_PER_SEC) /**< there is no room for copies */

struct heal {
	struct engine *eng;
	uuid_t         pool;
	uint64_t       term;
	uint64_t       begun_ns;
	bool           told;          /**< the engines, since the service leads */
	uint32_t       version;       /**< of the map that all who serve know; 0: none */
	uint64_t       epoch;         /**< taken after that */
	uint32_t       next;          /**< rank, by position in the map, that is tried next of those that are DOWN */
	uint32_t       back_next;     /**< and of those whose data has moved */
	uint64_t       down_ns;       /**< when one was seen to be out of service first; 0: none is */
	uint64_t       tried_ns;      /**< when those that are out were asked last whether they are back */
	bool           unclean;       /**< targets may have data of groups that are elsewhere */
	uint32_t       sweep_version; /**< of the map that the two below belong to */
	uuid_t         sweep_at;      /**< ds_pool_cont_ops.sweep */
	bool           swept;
	uint32_t       ids_version;  /**< of the map under which old ids were looked after */
	uint32_t       done_version; /**< of the map that `ranks` belongs to */
	uint32_t       done_what;    /**< the same: enum pool_heal */
	struct heal_rank {
		bool               done;
		bool               full;   /**< it has no room for the rest */
		struct pool_copied copied; /**< there */
	} * ranks;                         /**< by position in the map; NULL: none was asked */
};

/** Make @map the pool's, if that is still of @version; taken. */
MAY_YIELD int  pool_heal_commit(struct pool_svc *svc, uint32_t version, struct pool_map *map) MUST_CHECK;
/** Ask an engine to empty, clean or fill its targets: errors as for POOL_TGT_HEAL. @ret: what it has copied; may be NULL */
MAY_YIELD int pool_heal_ask(struct heal *heal, d_rank_t rank, enum pool_heal what, uint32_t version, uint64_t epoch,
			    struct heal_rank *ret) MUST_CHECK;
/** All engines get the map. False: one that serves, or is being filled, does not know it. */
MAY_YIELD bool pool_heal_tell(struct pool_svc *svc);
/** The rank's engine runs, on disks that have nothing of the pool: it gets new shards, once the others that failed are back. */
MAY_YIELD int pool_heal_remake(struct pool_svc *svc, const struct pool_map *map, const struct pool_domain *dom,
			       uint32_t fseq) MUST_CHECK;

/** With one more, @failed nodes are out of service. Would erasure-coded objects need two of them back to be read? Then neither
 *  could be filled: what is prepared has no end before both are back. It takes cells that have lost their nodes. */
MAY_YIELD bool pool_strands_cells(struct pool_svc *svc, const struct pool_map *map, uint32_t failed);

/** pool_svc_forget.c: if the pool is whole, ids that nobody needs are forgotten. */
MAY_YIELD void pool_forget_step(struct heal *heal, struct pool_svc *svc, const struct pool_map *map);

/* pool_svc_move.c; they return after how long to look again, UINT64_MAX: there is nothing to do */
/** Data moves: see to it, and to its end. */
MAY_YIELD uint64_t pool_move_step(struct heal *heal, struct pool_svc *svc, const struct pool_map *map);
/** It doesn't: should it? */
MAY_YIELD uint64_t pool_rest_step(struct heal *heal, struct pool_svc *svc, const struct pool_map *map);
