/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A simulated cluster: engines with all services, clients that run workloads, and the faults between them. See
 * docs/internals/simulation.md. There is one world in a process; a seed and its options determine what happens in it.
 */
#pragma once

#include <daos.h>
#include <daos_fs.h>
#include "bio/bio_sim.h"
#include "dc/dc.h"
#include "engine/engine.h"
#include "na/na_sim.h"
#include "platform/platform_sim.h"
#include "rdb/rdb.h"

#define SIM_ENGINE_MAX 2000u
#define SIM_CLIENT_MAX 32u
#define SIM_POOL_MAX   8u
#define SIM_RF_MAX            2u
#define SIM_RF_BY_SEED        UINT32_MAX
#define SIM_EC_DATA_MAX       4u
#define SIM_EC_CELL_BYTES_MAX 8192u
#define SIM_USER       "tester@"
#define SIM_GROUP      "testers@"

#define SIM_SEC NSEC_PER_SEC
#define SIM_MS  NSEC_PER_MSEC

/* ---- what a run is ---- */

/** The runs of sim_disaster.h, in which engines belong to hosts. */
enum sim_scenario {
	SIM_SCENARIO_NONE,
	SIM_SCENARIO_DISASTERS,
	SIM_SCENARIO_SCAN,     /**< counts the objects that a target lists for a rebuild */
	SIM_SCENARIO_RESTARTS, /**< counts the bytes of a rebuild during which engines restart */
	SIM_SCENARIO_ROLLING,  /**< counts the bytes that a rolling restart copies */
	SIM_SCENARIO_CROWDED,  /**< counts the rounds of a rebuild in a pool whose writers need reclaimed space */
	SIM_SCENARIO_KEYS,     /**< counts the flushes and messages of a rebuild of small and removed keys */
	SIM_SCENARIO_FILES,    /**< counts the requests for small files and for a listing */
	SIM_SCENARIO_SIBLINGS, /**< the first of sim_stories.c */
	SIM_SCENARIO_REVIVAL,
	SIM_SCENARIO_STRAY,
	SIM_SCENARIO_DROPPED,
	SIM_SCENARIO_VACANT,
	SIM_SCENARIO_ROLLBACK,
};

struct sim_opts {
	uint64_t    seed;
	uint32_t    engine_nr, client_nr, tgt_nr;
	uint32_t    redun_fac;  /**< engines that objects survive; SIM_RF_BY_SEED: the seed says */
	uint32_t    ec_data_nr; /**< objects have an erasure code with so many data cells; 0: copies */
	uint64_t    run_ns;     /**< of virtual time, until faults stop */
	const char *faults;     /**< name of a profile */
	uint32_t    fault_mask; /**< bits of enum sim_fault_kind that may happen */
	uint32_t    work_mask;  /**< bits of workloads that run */
	uint32_t    bug;        /**< a planted one; 0: none */
	uint32_t    cache_kib;  /**< of each target, for metadata; 0: the seed says */
	uint32_t    helper_nr;  /**< of each engine */
	bool        cores;      /**< with @scale, in place of its steps: what an engine with that many targets can do */
	bool        progressive; /**< file systems are upgraded to the progressive layout */
	bool        splits;      /**< the mounts of the shared file system split directories at random */
	bool        copied;      /**< objects have more shards than the pool has targets, as after a copy from a wider pool */
	bool        transactions;   /**< in a disaster, half of the writes change two objects at once */
	bool        drains;         /**< a host is drained among the events of a disaster */
	bool        avoids_defects; /**< the administrator of a disaster takes the ways around the known defects */
	bool        seal;       /**< containers have checksums, and engines flip bits of what they send and receive */
	bool        verbose, json;
	bool        scale;      /**< not a run with faults, but steps that are counted: sim_scale.h */
	uint32_t    crowd_nr;   /**< with @scale, in place of its steps: so many clients overload a target */
	bool        handles;    /**< the same: handles are fetched, closed and evicted while messages are delayed or lost */
	bool        limits;     /**< the same: limits of pools and containers are measured */
	bool        clocks;     /**< the same: hosts and a client get wrong clocks */
	bool        io500;      /**< with @scale, in place of its steps: the phases of the IO500 list are counted */
	FILE       *trace;
	bool        trace_bytes;

	enum sim_scenario scenario;
	uint32_t          host_nr;    /**< in a scenario; each host has the same number of engines */
	uint32_t          event_mask; /**< bits of enum disaster_event that may happen; 0: the seed chooses */
};

/** Is it a run of sim_load.h? */
static inline bool
sim_is_load(const struct sim_opts *opts)
{
	return opts->crowd_nr > 0 || opts->limits || opts->cores || opts->handles || opts->clocks;
}

enum sim_file_step { SIM_FILE_CREATE, SIM_FILE_EXAMINE, SIM_FILE_READ, SIM_FILE_REMOVE, SIM_FILE_STEP_NR };

struct sim_result {
	uint64_t hash, now_ns, step_nr, op_nr, fault_nr, msg_nr, msg_bytes, raft_nr;
	uint64_t scanned_nr, layout_nr;              /**< SIM_SCENARIO_SCAN: the counts of the busiest target */
	uint64_t file_request_nrs[SIM_FILE_STEP_NR]; /**< SIM_SCENARIO_FILES */
};

/** A failure: says what, where and when, and ends the process. Never returns. */
__attribute__((noreturn, format(printf, 1, 2))) void sim_fail(const char *fmt, ...);
#define SIM_CHECK(cond, ...)                                                                                           \
	do {                                                                                                           \
		if (!(cond))                                                                                           \
			sim_fail(__VA_ARGS__);                                                                         \
	} while (0)
#define SIM_EXIT_FAILED 10

/* ---- the world (sim_world.c) ---- */

struct sim_pool {
	char     label[32]; /**< "": none */
	uuid_t   uuid;
	uint32_t rank_nr; /**< it was made over the first ones */
	uint32_t svc_nr;
	d_rank_t svc_ranks[RDB_REPLICA_NR_MAX];
};

enum sim_engine_state { SIM_ENGINE_DOWN, SIM_ENGINE_STARTING, SIM_ENGINE_UP, SIM_ENGINE_STOPPING };

/** What was on a lost disk: nobody knows yet that it is lost, the pool's map says so, there are enough copies again. */
enum sim_gone { SIM_GONE_NOT, SIM_GONE_UNNOTICED, SIM_GONE_NOTICED };

struct sim_job;
struct sim_engine {
	d_rank_t              rank;
	uint32_t              node;
	enum sim_engine_state state;
	struct bio_ram       *disk;
	struct bio_ram       *second_disk; /**< only in the profile `cable`, and with the event `disk` of a disaster */
	struct bio_ram       *absent_disk; /**< one of the two that the engine does not find when it starts, or NULL */
	struct engine        *eng;  /**< of its node; NULL: none */
	char                  name[16], uri[NA_URI_BYTES_MAX];
	struct psim_thread   *main; /**< waits for jobs */
	struct sim_job       *jobs;
	bool                  stop_wanted;
	bool                  disk_lost; /**< it starts on an empty one */
	enum sim_gone         gone;      /**< what it had */
	bool                  svc_gone;  /**< so is a replica of the pool's service, which the service still counts */
	uint32_t              lost_nr;   /**< disks that it has lost so far */
	bool                  ruined; /**< it refuses to start, for what is on its disk */
	uint32_t              start_nr;
	uint32_t              life, ended; /**< crt_life() when it started last, and of the last process known to have ended */
	uint64_t              up_ns;       /**< when it was up last */
};

struct sim_client {
	uint32_t       idx, node;
	struct client *cl; /**< of its node */
	const char    *user; /**< NULL: SIM_USER */
	bool           running;
	uint32_t       life_nr;
};

struct sim_world {
	struct sim_opts       opts;
	struct na_self_world *net;
	uuid_t                system;
	struct sim_engine    *engines; /**< [engine_nr] */
	struct sim_client     clients[SIM_CLIENT_MAX];
	struct sim_pool       pools[SIM_POOL_MAX];
	struct crt_member    *members; /**< [member_nr]: who runs, as the control plane knows */
	uint32_t              member_nr, map_version;
	uint32_t              relay_nr_min; /**< of engines, by the seed: few ranks take relays, too */
	bool                  fills;        /**< the pool is small, to be filled */
	bool                  rots;         /**< stored data does, and the pool is scrubbed */
	bool                  years;        /**< long runs: everything but the loss of disks happens less often */
	bool                  map_has_changed; /**< an administrator has begun to change the pool map */
	bool                  healing;   /**< faults are over, everything must work now */
	bool                  ending;
	bool                  group_held; /**< the control plane says nothing for now */
	bool                  verifying; /**< and is compared with what it should be */
	uint64_t              op_nr, fault_nr;
};
extern struct sim_world sim;

/** Outside scenarios, each engine is a host of its own. */
static inline uint32_t
sim_engines_per_host(void)
{
	return sim.opts.host_nr == 0 ? 1 : sim.opts.engine_nr / sim.opts.host_nr;
}

void sim_world_init(const struct sim_opts *opts);
void sim_log(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* ---- engines (sim_engine.c) ---- */

void sim_engines_init(void);
void sim_engine_start(struct sim_engine *se);
/** An orderly stop; what is left of its memory then is a leak. */
void sim_engine_stop(struct sim_engine *se);
void sim_engine_kill(struct sim_engine *se, bool power_loss);
/** Run fn(arg) in the engine's first thread, from a thread of another node; -DER_UNREACH: it was not up, or ended. */
int  sim_engine_do(struct sim_engine *se, int (*fn)(struct engine *eng, void *arg), void *arg);
/** Like sim_engine_do(), but runs fn(arg) on one target after the other, until it fails. */
int  sim_targets_do(struct sim_engine *se, int (*fn)(void *arg), void *arg);
uint32_t sim_engines_up_nr(void);
uint32_t sim_engines_ruined_nr(void);

/* ---- the control plane (sim_control.c) ---- */

struct ds_mgmt_resolver;
extern const struct ds_mgmt_resolver sim_resolver;
/** Returns the same resolver with an arbiter for the pool's service (sim_arbiter.c). */
const struct ds_mgmt_resolver *sim_arbiter_resolver(void);
/** What an agent would say of a client of @user, who is of SIM_GROUP; free(). NOMEM */
int sim_cred(const char *user, d_iov_t *ret_cred) MUST_CHECK;
/** Everybody learns where everybody is, each after a while. */
void sim_group_changed(void);
/** The engine's process has ended; the system may hear of that, or not. */
void sim_group_without(struct sim_engine *se);
/** All engines, which run, have the newest group. */
bool sim_group_known(void);
/** What failed may have left something: destroy it, too. */
int  sim_pool_create(const char *label, uint32_t rank_nr, uint32_t svc_nr, uint64_t meta_bytes, uint64_t data_bytes);
int  sim_pool_destroy(const char *label);

/* ---- another pool (sim_pools.c) ---- */

/** From a thread of the director's: until faults are over. */
void sim_pools_start(void);
bool sim_pools_ended(void);
/** After it ended: pools can be made and destroyed, nothing of them is left, and all see each other. */
void sim_pools_verify(void);

/* ---- clients (sim_client.c) ---- */

/** One more in the calling process. It is not told when the group changes. @user NULL: SIM_USER */
struct client *sim_client_create(const char *user);
/** Run fn(client) as a process with a client of libdaos. */
void sim_client_start(struct sim_client *sc, void (*fn)(struct sim_client *sc));

/* ---- histories of registers (sim_history.c) ---- */

#define SIM_HISTORY_MAX 64u
struct sim_op_rec {
	uint64_t begin_ns, end_ns; /**< UINT64_MAX: nobody knows whether it happened */
	uint32_t who, value;       /**< value 0: absent; all values written are different */
	bool     is_read, optional;
};
struct sim_history {
	struct sim_op_rec ops[SIM_HISTORY_MAX];
	uint32_t          nr;
};
uint32_t sim_history_begin(struct sim_history *h, uint32_t who, bool is_read, uint32_t value);
/** A read that failed tells nothing. */
void sim_history_drop(struct sim_history *h, uint32_t at);
bool sim_history_linearizable(const struct sim_history *h);
void sim_history_print(const struct sim_history *h, FILE *out);

/* ---- workloads (sim_work*.c) ---- */

/** A workload runs as a thread of a client; what it knows outlives the client, in memory of the world. */
struct sim_worker {
	const struct sim_work *work;
	struct sim_client     *sc;
	uint32_t               id, seq;   /**< seq: of values it wrote */
	void                  *model;     /**< of the workload */
	uint64_t               since_ns;  /**< when its present call began; 0: none */
	uint64_t               begin_ns;  /**< when its last call began */
	const char            *doing;
	const void            *holds;     /**< what of a shared model its present call is about */
	bool                   ended;
	daos_handle_t          poh, coh;  /**< the pool, the shared container */
};
struct sim_work {
	const char *name;
	/** May be NULL. Creates the workload's files in @top, its directory of the shared file system, before the faults begin. */
	int (*populate)(dfs_t *dfs, dfs_obj_t *top);
	/** One life of its client: until sim_work_over(). */
	void (*run)(struct sim_worker *w);
	/** All must be as the model says now. In a client, after faults are over; errors are failures. */
	void (*verify)(struct sim_worker *w);
	uint64_t think_ns; /**< mean pause between calls */
};
extern const struct sim_work sim_work_keys, sim_work_attr, sim_work_array, sim_work_files, sim_work_life, sim_work_bank,
	sim_work_full, sim_work_map, sim_work_stripes, sim_work_leases, sim_work_turns, sim_work_tree, sim_work_cached,
	sim_work_past, sim_work_sessions;
#define SIM_WORK_NR 15
/** Those that run unless asked for others: the first six. */
#define SIM_WORK_DEFAULT 0x3fu
#define SIM_WORK_FULL    0x7fu  /**< and that which fills the pool; map and leases: where asked for */
#define SIM_WORK_EC      0x100u /**< besides, with erasure code */
#define SIM_WORK_MOUNTS  0x5c00u /**< turns, tree, cached and sessions, which share a file system: sim_mount.h */
#define SIM_WORK_PAST    0x2000u
extern const struct sim_work *const sim_works[SIM_WORK_NR];

/** The class of objects that survive as many engines as this run promises. */
daos_oclass_id_t sim_oclass(void);
/** The class for the files of a new file system. With --progressive it is one that dfs_upgrade_layout() accepts. */
daos_oclass_id_t sim_file_oclass(void);
/** For a new container (sim_seal.c); NULL: the defaults. Valid until the end of the run. */
daos_prop_t *sim_cont_props(void);
/** An engine has started. */
uint32_t sim_cell_bytes(void); /**< of erasure code */
void sim_seal_garble(struct engine *eng);
/** Engines that one of their groups needs. */
uint32_t sim_group_size(void);
void sim_workers_init(void);
/** Creates the file system of SIM_WORK_MOUNTS. */
void sim_mounts_set_up(daos_handle_t poh);
void sim_client_work(struct sim_client *sc);
void sim_client_verify(struct sim_client *sc);
bool sim_work_over(struct sim_worker *w);
/** That, or what it wants may be lost for good. */
bool sim_work_gives_up(struct sim_worker *w);
/** Around each call: for the check that all ends. Begin also thinks. */
void sim_call_begin(struct sim_worker *w, const char *what);
/** True: it succeeded, or ended with @expected. False: an error that a fault excuses. Else the run fails. */
bool sim_call_end(struct sim_worker *w, int rc, int expected);
/** Ends when @rc can be had: for opening things. */
#define SIM_RETRY(w, what, call)                                                                                       \
	do {                                                                                                           \
		sim_call_begin(w, what);                                                                               \
		int rc_ = (call);                                                                                      \
		if (sim_call_end(w, rc_, 0) || sim_work_gives_up(w))                                                 \
			break;                                                                                         \
	} while (1)
/** How many workers hold @what; one whose client was killed holds nothing. */
uint32_t sim_work_holders(const void *what);
/** Its client was killed: the call it had under way ended without an answer. */
void sim_work_client_killed(struct sim_client *sc);
/** The pool is made over as many; others join it later. */
uint32_t sim_ranks_at_first(void);
/** With the workload map, and in long runs: targets leave the pool and come back, asked for by a thread of @node. */
void sim_map_changes_start(uint32_t node);
/** All are back. */
bool sim_map_changes_over(void);
/** Workers that have a call under way for longer than this. */
void sim_work_check_stuck(uint64_t bound_ns);

/* ---- faults (sim_fault.c) ---- */

enum sim_fault_kind {
	SIM_F_KILL,
	SIM_F_POWER,
	SIM_F_STOP,
	SIM_F_PARTITION,
	SIM_F_ONEWAY,
	SIM_F_RESET,
	SIM_F_SLOW_LINK,
	SIM_F_FLAKY,
	SIM_F_SLOW_DISK,
	SIM_F_CRASH_IO,
	SIM_F_SHORT_IO,
	SIM_F_CLIENT_KILL,
	SIM_F_CLOCK,
	SIM_F_TWICE,
	SIM_F_READ_ERROR,
	SIM_F_NO_MEMORY,
	SIM_F_ROT,
	SIM_F_ROT_META,
	SIM_F_SPLIT,
	SIM_F_LEADER,
	SIM_F_PAUSE,
	SIM_F_LOSE,
	SIM_F_STALL,
	SIM_F_BLACKOUT,
	SIM_F_WEAR,
	SIM_F_WEAR_LOG,
	SIM_F_LOSE_PAGES,
	SIM_F_WRITE_ERROR,
	SIM_F_NR
};
extern const char *const sim_fault_names[SIM_F_NR];
bool sim_profile_exists(const char *profile);
/** Disks are lost again and again, for days. */
bool sim_profile_is_years(const char *profile);
bool sim_faults_init(const char *profile);
bool sim_profile_unplugs(const char *profile);
void sim_faults_start(void);
/** No more, and what is broken is mended: engines come back, links and disks are whole. */
void sim_faults_stop(void);
/** Is it the error of a fault that was there at some time since @since_ns? */
bool sim_fault_excuses(int rc, uint64_t since_ns);
/** May one replica return this error until it is repaired? */
bool sim_fault_rots(int rc);
void sim_faults_watch(void);
/** May all copies of some metadata be damaged? Then engines may refuse to start, and data may be out of reach, but never wrong. */
bool sim_fault_ruins(void);
/** Another skew and drift for a node's clock. */
void sim_clock_set(uint32_t node);
/** The same with --clocks, which chooses them itself. */
void sim_clocks_apply(uint32_t node);
/** Nobody but some clients reaches it for a while, if the profile has such faults (leader). */
void sim_engine_cut_off(const struct sim_engine *se);
/** Within a moment the client is paused, partitioned or killed, as far as the profile has these faults. */
void sim_client_strike_soon(const struct sim_client *sc);
/** It will be started again after a while. */
void sim_engine_died(struct sim_engine *se);

/* ---- disks lost for good (sim_lose.c) ---- */

struct ds_pool;
struct pool_map;
/** Returns the pool that clients use, or NULL if the engine does not have it. */
const struct ds_pool *sim_pool_of(const struct sim_engine *se);
/** Of the pool that clients use, as an engine knows it; NULL: not at all. */
const struct pool_map *sim_pool_map(const struct sim_engine *se);
/** The newest that an engine has which runs; NULL: none. */
const struct pool_map *sim_newest_map(void);
/** All engines run, and the newest map says that all targets have all their data. */
bool sim_pool_is_whole(void);
/** Returns the replicas of the pool's service as its leader has them, or 0 if there is no leader or the replicas are changing. */
uint32_t sim_service_replicas(struct rdb_replica v[RDB_REPLICA_NR_MAX]);
/** The pool's service has all its replicas, and they have all. */
bool sim_service_is_whole(void);

/** Engines that lack something, and ones that do not run. */
uint32_t sim_missing_nr(void);
/** Looks whether all is whole; several times a second. */
void sim_lose_watch(void);
/** As many as objects survive. False: not now. */
bool sim_lose_strike(void);

/* ---- long runs (sim_years.c) ---- */

/** A pause of about @mean_ns: in a long run many times as long, but not beyond the end of faults. */
void sim_pause(uint64_t mean_ns);
/** So long an engine is away that was killed. */
uint64_t sim_away_ns(void);
/** Ranks as the newest map has them. */
void sim_map_print(FILE *out);
/** Is redundancy restored in time? Several times a second. */
void sim_years_watch(void);

/* ---- members of redundancy groups (sim_equal.c) ---- */

/** After faults are over and calls have ended: they hold the same, once nothing is prepared any more and is_whole() holds. */
void sim_equal_verify(bool (*is_whole)(void));
/** sim_work_life.c: a client was told so. */
bool sim_life_was_destroyed(const uuid_t cont);
/** The same for the containers of the event `rot`. */
bool sim_rot_was_destroyed(const uuid_t cont);
/** The same in long runs, again and again while redundancy is whole. From a thread of the director's. */
void sim_equal_watch(void);

/* ---- raft (sim_raft.c) ---- */

void sim_raft_check(void);
/** The engine's disk has gone back in time, so its replicas may have older terms and votes. */
void sim_raft_forget(const struct sim_engine *se);
void sim_raft_print(FILE *out);
uint64_t sim_raft_checked_nr(void);
/** An engine where a replica leads; NULL: there is none. Drawn by the seed when there are several. */
struct sim_engine *sim_raft_leader(void);
/** Does the engine lead the service of any pool? */
bool sim_raft_leads(const struct sim_engine *se);

/* ---- the course of a run (sim_director.c) ---- */

void sim_run(struct sim_result *ret);

/* ---- planted bugs (sim_bugs.c) ---- */

bool sim_bug_exists(uint32_t bug);
void sim_bugs_print(void);
