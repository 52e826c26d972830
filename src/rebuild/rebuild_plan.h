/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Decides the next step of a pool's rebuild. The decision is a pure function, so a new leader continues where the old one stopped.
 */
#pragma once

#include "pool/pool_svc_record.h"

/** The phase follows from the map, which is stored. */
enum rebuild_phase {
	REBUILD_PHASE_IDLE,    /**< No data is being copied. */
	REBUILD_PHASE_RESYNC,  /**< Members that lack data are brought up to date in their places. */
	REBUILD_PHASE_MIGRATE, /**< Groups are copied to new places. */
};
enum rebuild_phase rebuild_phase_of(const struct pool_map *map);

/** What the engines have last reported about the copy under the present map. A later value outweighs an earlier one. */
enum rebuild_progress {
	REBUILD_COPIED,
	REBUILD_COPYING,
	REBUILD_ENDED,     /**< An engine has ended the round, to reclaim space for its writers. */
	REBUILD_BLOCKED,   /**< An engine has no space, or has met a history of punches that is too long. */
	REBUILD_RECLAIMED, /**< The round is over, and the engines have reclaimed space. */
	REBUILD_RESTARTED, /**< An engine has restarted since it got ready. */
};

/** Whether a rank that has targets out of service answers the driver. */
enum rebuild_presence {
	REBUILD_ABSENT,
	REBUILD_PRESENT,
	REBUILD_DOUBTFUL, /**< It answers, but its last attempt to return has failed. No copy is cancelled for it. */
};
struct rebuild_rank {
	enum rebuild_presence presence;
	uint64_t              down_ns; /**< When the leader first saw one of its targets DOWN. */
};

/** Why targets may hold data of groups that are elsewhere. */
enum rebuild_litter {
	REBUILD_TIDY,
	REBUILD_PARTIAL_COPIES, /**< A migration was cancelled. The next one can use what it had copied. */
	REBUILD_OLD_PLACES,
};

struct rebuild_facts {
	const struct pool_map     *map;
	const struct rebuild_rank *ranks; /**< By position in the map. */
	const bool                *unusable; /**< By target ID: it lacks a disk that works. NULL: none does. */
	struct pool_factors        factors;
	uint8_t                    data_nr;      /**< As in struct pool_change. */
	uint32_t                   drain_needs;  /**< pool_drain_needs() */
	uint32_t                   record_flags; /**< enum pool_record_flag */
	enum pool_rebuild          wish;
	uint64_t                   policy; /**< DAOS_SELF_HEAL_* */
	enum rebuild_progress      progress;
	enum rebuild_litter        litter;
	uint64_t                   now_ns;
	uint64_t                   after_ns; /**< DAOS_REBUILD_AFTER */
	uint64_t                   round_ns; /**< No new round of copying begins before then. */
};

enum rebuild_verb {
	REBUILD_REST,      /**< Nothing is left to do until the map changes. */
	REBUILD_WAIT,      /**< A rank may return, or a time may pass. */
	REBUILD_RESYNC,    /**< Begin the resync of `ranks`. */
	REBUILD_MIGRATE,   /**< Begin a migration, in which `ranks` get their places back. */
	REBUILD_COPY,      /**< Have the engines copy, and ask for their progress. */
	REBUILD_RECLAIM,   /**< End the round of copying, and have the engines reclaim space. */
	REBUILD_NEW_ROUND, /**< Continue the copy with a later epoch. */
	REBUILD_RECORD,    /**< Commit the same states again, so that the history tells how many members a group needs. */
	REBUILD_COMPLETE,
	REBUILD_CANCEL,
	REBUILD_CLEAN, /**< Have the engines erase the data of groups that are elsewhere. */
};
struct rebuild_action {
	enum rebuild_verb verb;
	d_rank_list_t     ranks;
	uint32_t          lost;      /**< For pool_move_begin(). */
	bool              per_group; /**< The new map will have a history. */
};
/** Does the policy let a rebuild begin without an administrator? */
bool rebuild_is_automatic(const struct rebuild_facts *facts);
/** @room has space for all ranks of the map. The list in the result points into it. */
struct rebuild_action rebuild_next(const struct rebuild_facts *facts, d_rank_t *room);
