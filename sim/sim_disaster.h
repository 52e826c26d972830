/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Scenarios in which engines belong to hosts, and faults may exceed what the pool survives: --disasters, --story and --count.
 * docs/internals/simulation.md describes them. One thread, the director, calls all of these functions.
 *
 *     sim_disaster.c  the course of a run         sim_counts.c  the counted scenarios
 *     sim_events.c    what strikes                sim_judge.c   what must hold afterwards
 *     sim_census.c    which disk holds which value   sim_stories.c  fixed courses of events
 *     sim_values.c    the clients and their model
 *     sim_hosts.c     hosts, links and disks
 *
 * A set of engines is a mask with a bit for each rank.
 */
#pragma once

#include "placement/pool_map.h"
#include "sim.h"

#define DISASTER_HOST_MAX   7u
#define DISASTER_ENGINE_MAX (2 * DISASTER_HOST_MAX)
#define DISASTER_TGT_MAX    4u /**< of an engine */
#define DISASTER_CLIENT_NR  3u /**< two run the workload, and the last one is started for single tasks */
#define DISASTER_NEVER      UINT64_MAX

#define FOR_EACH_ENGINE(se, mask)                                                                                      \
	for (struct sim_engine *se = sim.engines; se < sim.engines + MIN_OF(sim.opts.engine_nr, 32u); se++)            \
		if (((mask) >> se->rank & 1) != 0)

/* ---- hosts, links and disks (sim_hosts.c) ---- */

/** What faults have done. An episode begins with a pool that has all the redundancy that its living hosts allow. */
struct hosts {
	uint32_t dead;      /**< engines that never return */
	uint32_t hung;      /**< engines whose disks do not answer */
	uint32_t partial;   /**< engines whose second disks are faulty or absent */
	uint32_t destroyed; /**< engines that have died, lost their disks or got older ones in this episode */
	uint32_t rewound;   /**< engines that have got older disks in this episode */
	uint32_t missed;    /**< engines without which something may have been written in this episode */
	uint32_t drained;   /**< engines whose drain the administrator has asked for in this episode */
	uint32_t tolerance; /**< hosts whose loss every value survived when this episode began */
	bool     troubled;  /**< an event has struck in this episode, so calls may time out */
	bool     has_hung;  /**< a disk has hung or failed in this episode, so calls may get its errors */
	bool     full;      /**< the pool was filled in this episode */

	uint32_t absent_tgts[DISASTER_ENGINE_MAX];  /**< of a partial engine: a bit for each target on its second disk */
	uint64_t back_ns[DISASTER_ENGINE_MAX];      /**< when a stopped engine boots */
	uint64_t rebuild_after_ns;                  /**< DAOS_REBUILD_AFTER */
	uint64_t transfer_delay_ns; /**< is added to each bulk transfer between engines, so that copying takes time */
	uint64_t transfer_bytes;    /**< the sum of all bulk transfers between engines */
	uint64_t message_nr;        /**< all messages between engines */
};
extern struct hosts hosts;

/** Runs @direct as the director, in a world of sim_world_init(). */
void hosts_run(void (*direct)(struct sim_result *result), struct sim_result *ret);
/** Starts all engines, and creates the pool with @data_bytes on each. */
void hosts_set_up(uint32_t rebuild_after_s, uint64_t data_bytes);
/** Runs fn(poh, arg) in a new client, and returns its result or the error of the connection. */
int  hosts_client_run(int (*fn)(daos_handle_t poh, void *arg), void *arg);
/** Lets time pass. Meanwhile engines boot when they are due, and the function of hosts_set_watch() runs every few milliseconds. */
void hosts_sleep(uint64_t ns);
void hosts_set_watch(void (*watch)(void));
/** Sleeps until @cond holds, and fails the run after @bound_ns. */
void hosts_await(bool (*cond)(void), uint64_t bound_ns, const char *what);

uint32_t hosts_engines_of(uint32_t host);
/** Returns the number of hosts that have an engine in @engines. */
uint32_t hosts_count(uint32_t engines);
uint32_t hosts_living(void);
/** Returns the engines that are up, with disks that answer. */
uint32_t hosts_running(void);
/** Returns the engines of which all targets are in service in the newest map. */
uint32_t hosts_in_service(void);
/** All living engines run and are in service, and no data is being copied. */
bool     hosts_are_settled(void);

void hosts_set_disk(struct sim_engine *se, uint32_t slow_x, bool hangs);
/** Drops messages of at least @bytes_min from the engines @from to the engines @to, until @end_ns. */
void hosts_cut_links(uint32_t from, uint32_t to, uint32_t bytes_min, uint64_t end_ns);
/** Messages between @engines and the other engines fail at once, until the links are mended. */
void hosts_refuse_peers(uint32_t engines);
void hosts_mend_links(void);

/** Returns the engines that have a replica of the pool's service. */
uint32_t hosts_service_engines(void);
/** Returns whether a majority of the service's replicas is intact and on @engines. */
bool     hosts_have_quorum(uint32_t engines);
/** Returns whether the service can go on with only @engines: they have a quorum, or an intact mirror. */
bool hosts_keep_service(uint32_t engines);
/** Returns the engine that may take over the service, as a mask, or 0 (sim_arbiter.c). */
uint32_t sim_arbiter_mirror(void);
/** Returns the engine that is taking over the service, as a mask, or 0. All other replicas are fenced. */
uint32_t sim_arbiter_heir(void);

/* ---- the clients and their model (sim_values.c) ---- */

#define VALUE_OBJ_NR      24u
#define VALUE_KEY_NR      2u /**< dkeys of an object: the first has a single value, and the second an array */
#define VALUE_NR          (VALUE_OBJ_NR * VALUE_KEY_NR)
#define VALUE_VERSION_MAX 1024u
#define VALUE_AKEY_DATA   "d"
#define VALUE_AKEY_TAG    "n" /**< holds the version, so that a census learns the version of an epoch without reading a disk */

/** One dkey. Each write or punch makes the next version. Version 0 is the absence before the first write. */
struct value {
	daos_obj_id_t oid;
	uint64_t      dkey;
	uint32_t      bytes;
	bool          is_array;
	uint32_t      data_nr; /**< cells that give the value back; 0: it is replicated */
	uint32_t      width;   /**< members of its group */

	uint32_t issued;      /**< the newest version that a client has sent */
	uint32_t floor;       /**< the newest version that was acknowledged or read */
	uint32_t doubts_from; /**< versions before this one cannot appear any more, even if their calls have failed */
	bool     given_up;    /**< the administrator has accepted its loss, and it was not written since */
	bool     lacks_cells; /**< too few members had its cells when a loss was accepted, and it was not written since */
	int      probe_rc;    /**< the result of the last values_probe() */
	uint8_t  flags[VALUE_VERSION_MAX];
	/** What the transaction of a version has written besides. Version 0: it was no transaction. */
	struct {
		uint16_t value, version;
	} partners[VALUE_VERSION_MAX];
};
extern struct value values[VALUE_NR];

enum values_load { VALUES_IDLE, VALUES_READ, VALUES_WRITE };
enum values_probe { VALUES_PROBE_READ, VALUES_PROBE_WRITE };

/** Creates the container, starts the clients, and writes each value once. */
void values_start(void);
void values_stop(void);
/** Sets what the clients do from now on, and the mean pause between the calls for one object. */
void values_set_load(enum values_load load, uint64_t think_ns);
/** Clients are writing, or a write has not returned yet. */
bool values_are_written(void);
/** Reads or writes each value once, and sets its probe_rc. */
void values_probe(enum values_probe probe);
/** Nothing is prepared or under way, so a failed write that was overwritten cannot appear any more. */
void values_forget_doubts(void);
/** From now on the value may read as any of its versions, also in snapshots. */
void values_give_up(struct value *value);
/** The same only for the snapshots that exist now. */
void values_give_up_past(const struct value *value);
/** For hosts_client_run(): the container's owner accepts what the administrator has accepted. */
int values_accept_loss(daos_handle_t poh, void *arg);
/** Returns whether the write of this older version has failed, so that it may take effect after the current one. */
bool values_may_come_late(const struct value *value, uint32_t version);
/** Returns whether a reader may find the value absent now. */
bool values_may_be_absent(const struct value *value);
/** Returns whether a value of the object lacks cells. Members may keep different remains of such a stripe. */
bool                 values_lack_cells(daos_obj_id_t oid);
const unsigned char *values_cont_uuid(void);
/** Returns the bytes of all writes so far that were large enough for a bulk transfer. */
uint64_t values_bulk_bytes(void);
/** Names the value for a message. The text is valid until the next call. */
const char *values_name(const struct value *value);

/** Data without a model, in a container of its own. It takes up space, and gives a rebuild something to copy. */
struct ballast {
	uint32_t obj_nr, obj_bytes;
	uint32_t written_nr; /**< is less than obj_nr if the pool became full */
	uint64_t oid_hi;     /**< of all its objects, whose low halves count from 0 */
};
void ballast_write(struct ballast *ballast);
/** Fails the run unless each object has its bytes. */
void ballast_verify(struct ballast *ballast);
void ballast_punch(struct ballast *ballast);

/* ---- which disk holds which value (sim_census.c) ---- */

/** Looks into the targets of all running engines. Fails the run if the system has deleted a copy that it must keep. */
void census_take(void);
/** Takes a census if the map has changed or the last one is old, and keeps hosts.missed up to date. */
void census_watch(void);
/** The engine is about to stop or hang, so it cannot be looked into until it runs again. */
void census_freeze(const struct sim_engine *se);
/** A fault has destroyed the engine's copies. With @rewound, an older image of its disk may still have some. */
void census_destroy(const struct sim_engine *se, bool rewound);
/** Returns whether the disks of @engines may hold enough to read the current version. */
bool census_may_have(const struct value *value, uint32_t engines);
/** Returns whether members of the value's group on @engines certainly hold enough to read the current version. */
bool census_has(const struct value *value, uint32_t engines);
/** The same for all targets of @engines, also those that have left the group. */
bool census_has_anywhere(const struct value *value, uint32_t engines);
/** census_has() for their newest version. That may be a write whose call has failed, and whose other cells are lost. */
bool census_has_newest(const struct value *value, uint32_t engines);
/** Returns whether a running target has a write of the value that is only prepared. */
bool census_is_prepared(const struct value *value);
/** Returns whether running members on different hosts hold all replicas and cells of the current version. */
bool census_is_redundant(const struct value *value);
/** Prints where the value is, for the analysis of a failure. */
void census_print(const struct value *value);

/* ---- what strikes (sim_events.c) ---- */

enum disaster_event {
	DISASTER_AWAY,
	DISASTER_DIE,
	DISASTER_BLACKOUT,
	DISASTER_LOSE,
	DISASTER_REWIND,
	DISASTER_HANG,
	DISASTER_SLOW,
	DISASTER_ONEWAY,
	DISASTER_LARGE,
	DISASTER_FULL,
	DISASTER_CLOCK,
	DISASTER_ROT,
	DISASTER_DISK,
	DISASTER_EVENT_NR
};
extern const char *const disaster_event_names[DISASTER_EVENT_NR];

/** Saves images of the disks of some hosts, to which they may be rewound later. */
void events_save_images(void);
void events_save_images_of(uint32_t engines);
/** The engines lose power, and boot at @back_ns with those images, or with empty disks. */
void events_rewind(uint32_t engines, uint64_t back_ns);
void events_lose(uint32_t engines, uint64_t back_ns);
/** Returns false if the event is not possible now. */
bool events_strike(enum disaster_event event);
/** Mends links and slow disks. Engines that are stopped or hung stay so. */
void events_hold(void);
/** Ends all faults except deaths. The engines boot one after the other. */
void events_end(void);

/* ---- corrupt blocks (sim_rot.c) ---- */

/** Writes data to a healthy pool, and corrupts some of its blocks on all hosts. */
void rot_strike(void);
/** The same for one block in @one_in. 0: the seed chooses, and the data may be read at once. */
void rot_strike_with(uint32_t one_in);
/** The pool has settled. Checks that data, unless whole groups may be lost, and deletes it. */
void rot_judge(bool may_have_lost_groups);

/* ---- what must hold afterwards (sim_judge.c) ---- */

/** Checks availability and the reported health while some hosts are still away. */
void judge_outage(void);
/** One attempt of the administrator to accept the pool's loss through @se, and to give up the dead hosts. */
int judge_ask_to_accept(struct sim_engine *se);
/** One attempt of the administrator to exclude @engines through @se. */
int judge_ask_to_exclude(struct sim_engine *se, uint32_t engines);
/** One attempt of the administrator to drain a running host. judge_recovery() takes it back. */
void judge_ask_to_drain(void);
/** Checks the pool after all living hosts have returned, accepts a loss if there is one, and waits for full redundancy. */
void judge_recovery(void);
/** Waits until the pool has all the redundancy that its living hosts allow, and checks that all is well. */
void judge_health(void);

/* ---- the directors (sim_disaster.c, sim_stories.c, sim_counts.c) ---- */

/** Returns why the options contradict each other, or NULL. */
const char *disaster_opts_conflict(const struct sim_opts *opts);
void        disaster_opts_by_seed(struct sim_opts *opts);
void        disaster_direct(struct sim_result *result);

void stories_opts_set(struct sim_opts *opts);
void stories_direct(struct sim_result *result);

void counts_opts_set(struct sim_opts *opts);
void counts_direct(struct sim_result *result);
/** The scenario of --count files (sim_count_files.c). */
void counts_of_files(struct sim_result *result);
