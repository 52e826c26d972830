/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The driver of a pool's rebuild: one ULT beside the leader of the pool service, on xstream 0. */
#pragma once

#include "pool/pool_internal.h"
#include "rebuild/rebuild_plan.h"

/* How long the driver pauses before its next step. */
#define REBUILD_POLL_NS  (100 * NSEC_PER_MSEC) /**< Engines are working on a job. */
#define REBUILD_WATCH_NS (1 * NSEC_PER_SEC)    /**< A rank does not answer. */
#define REBUILD_OVER     UINT64_MAX            /**< The driver ends, until the service wakes it again. */

/** What the driver has heard from one engine. */
struct rebuild_engine {
	int                rc;            /**< The result of the last job that it was asked for. */
	struct pool_copied copied;        /**< In the present round. */
	bool               is_old;        /**< It runs release 3480b63. */
	bool               is_release_4;  /**< It runs a later release than d558e95. */
	bool               lacks_disk;    /**< Some of its targets are unusable. */
	uint32_t           failure_nr;    /**< Attempts in a row, to return or to copy, that have failed. */
	uint64_t           asked_ns;      /**< When it was first asked to get ready for its return. 0: it is not getting ready. */
	uint32_t           refusal_nr;    /**< Since then, so many replies have said that its job has failed or cannot start. */
	uint64_t           shunned_ns;    /**< It gets no further attempt to return before then. */
	uint32_t           ready_version; /**< Under this version of the map, its excluded targets have got ready to return, */
	daos_epoch_t       ready_since;   /**< from this epoch on. */
	uint32_t           lost_version;  /**< With this version, the map recorded that its disks are empty. */
};

/** After an accepted loss, a copy begins with the two jobs of rebuild_salvage.c. */
enum rebuild_stage { REBUILD_STAGE_SALVAGE, REBUILD_STAGE_SALVAGE_CELLS, REBUILD_STAGE_FILL };

struct rebuild_driver {
	struct engine         *eng;
	uuid_t                 pool;
	uint64_t               term;
	struct pool_svc       *svc; /**< Only during a step. */
	const struct pool_map *map; /**< The service's map at the start of the step. */

	uint32_t               rank_nr; /**< The three arrays have an element for each rank of the map. */
	struct rebuild_rank   *ranks;
	struct rebuild_engine *engines;
	d_rank_t              *room;
	bool                  *unusable; /**< As in struct rebuild_facts, and as the engines last said. */

	uint64_t roll_call_ns; /**< Since when the leader has been waiting for all ranks to answer. 0: they have. */
	uint64_t probed_ns;
	uint32_t told_version; /**< All ranks in service know this version of the map. */
	uint64_t epoch;        /**< Taken after that, so every write that a new member has missed is older. */
	uint32_t data_nr_version;
	uint32_t width_version; /**< Under this version of the map, the targets were last asked for their widest class, */
	uint64_t width_ns;      /**< at this time. */

	uint32_t              progress_version;
	enum rebuild_progress progress;
	enum rebuild_stage    stage;
	uint64_t              round_ns;
	struct pool_copied    earlier; /**< What the rounds before the present one have copied. */
	enum rebuild_litter   litter;

	uint64_t review_ns, review_pause_ns; /**< When the ranks that keep old copies clean again, and how long they have paused. */
	uint64_t review_epoch;               /**< Names their present job. 0: they have none. */

	uint32_t sweep_version; /**< The next two belong to this version of the map. */
	uuid_t   sweep_at;
	bool     swept;
	uint32_t ids_version; /**< Under this version, rebuild_forget() has begun, */
	uint32_t ids_tries;   /**< and may try this many more times. */
};

/* rebuild_svc.c */
/** ds_pool_rebuild_ops.wake */
void rebuild_wake(struct pool_svc *svc);

/* rebuild_ranks.c */
/** Sends a job to @ranks by multicast, and stores each result in driver->engines. Returns 0 if all of them have completed it. */
MAY_YIELD int rebuild_ask(struct rebuild_driver *driver, const d_rank_list_t *ranks, enum pool_heal job, uint64_t epoch) MUST_CHECK;
/** The same for all ranks that have a target with a state of @status. */
MAY_YIELD int rebuild_ask_all(struct rebuild_driver *driver, uint32_t status, enum pool_heal job, uint64_t epoch) MUST_CHECK;
/** Sends the map to all engines, unless they have it. False: a rank in service has not answered. */
MAY_YIELD bool rebuild_tell(struct rebuild_driver *driver);
/** Finds the ranks in service that are dead, or have lost their disks, and has them excluded. */
MAY_YIELD void rebuild_roll_call(struct rebuild_driver *driver);
/** Finds out which of the excluded ranks could return. It gives new shards to those that have lost their disks. */
MAY_YIELD void rebuild_probe(struct rebuild_driver *driver);
/** Has @ranks, and the new ranks, get ready to return. Errors: AGAIN not all are ready yet, or one has dropped out */
MAY_YIELD int rebuild_ready_returning(struct rebuild_driver *driver, const d_rank_list_t *ranks, daos_epoch_t since) MUST_CHECK;

/* rebuild_forget.c */
/** If the pool is whole, the engines forget the IDs of writes that nobody will ask for. */
/** Returns how long the driver pauses afterwards. */
MAY_YIELD uint64_t rebuild_forget(struct rebuild_driver *driver);
