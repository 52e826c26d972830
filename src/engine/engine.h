/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The engine: xstreams, the module table, scheduling of requests, collective work on targets.
 *
 * xstream 0 serves metadata (tag 0), 1 monitoring (tag 1), 2 .. 1+T the targets (tag 2+i = target i),
 * the rest are helpers. Each has a CART context of the same index, a bio context, and the module's
 * per-xstream data. Everything hangs from a struct engine; one process may hold several.
 */
#pragma once

#include <gurt/types.h>
#include "base/hlc.h"
#include "bio/bio.h"
#include "cart/crt.h"
#include "tse/tse.h"
#include "ult/ult.h"
#include "vos/vos.h"

struct engine;
struct d_tm;
struct d_faults;

enum dss_tag { DSS_TAG_SYS = 0, DSS_TAG_MON = 1, DSS_TAG_TGT0 = 2 };

/** One execution stream, as modules see it. */
struct dss_xstream {
	struct engine    *dx_engine;
	struct ult_xs    *dx_xs;
	crt_context_t     dx_ctx;
	struct bio_ctx   *dx_bio;
	struct vos_store  dx_store;  /**< tgt = dx_tgt_id, or BIO_TGT_SYS on xstream 0 */
	uint32_t          dx_id;
	int32_t           dx_tgt_id; /**< -1: not a target */
	void            **dx_tls;    /**< by module key index */
};
/** Of the calling ULT. Asserts that there is one. */
struct dss_xstream *dss_self(void);
struct engine      *dss_engine(void); /**< dss_self()->dx_engine */
/** Who owns what an entry of a service touches: the system xstream of an engine, or the xstream of a target. */
#define D_ASSERT_SYS_XS() D_ASSERT(dss_self()->dx_id == DSS_TAG_SYS)
#define D_ASSERT_TGT_XS() D_ASSERT(dss_self()->dx_tgt_id >= 0)

/* ---- what a module may ask of its engine ---- */

uint32_t     dss_tgt_nr(struct engine *eng);
struct crt  *dss_crt(struct engine *eng); /**< of the primary network */
uint32_t     dss_net_nr(struct engine *eng);
/** The rank is known: in all networks. */
void         dss_rank_set(struct engine *eng, d_rank_t rank);
/** crt_group_set() in network @net; in one the engine does not have: nothing. */
int          dss_group_set(struct engine *eng, uint32_t net, uint32_t version, uint32_t nr, const struct crt_member *members) MUST_CHECK;
/** The primary network as the engine was started with, for who opens a client beside it; strings are the engine's. */
const struct crt_attr *dss_fabric(struct engine *eng);
struct hlc  *dss_hlc(struct engine *eng);
struct d_tm *dss_tm(struct engine *eng);
const char  *dss_storage_path(struct engine *eng);   /**< directory of the engine's own files */
const char  *dss_sys_name(struct engine *eng);
/** The engine is stopping, and waits for the calls of daos_server that it is handling. */
bool         dss_drpc_is_closing(struct engine *eng);
void         dss_system_uuid(struct engine *eng, uuid_t uuid);
/** Device @idx from 0; -DER_NONEXIST: there are no more. Strings are the engine's. */
struct dss_dev_info {
	const char           *path;
	const char           *class_name;
	uint32_t              roles;
	struct bio_dev_space  space;
	unsigned char         uuid[16];
	struct bio_dev_health health;
	bool                  faulty, slow;
	uint32_t              fault;                      /**< enum bio_fault */
	uint64_t              max_io_errs, max_csum_errs; /**< that many make it faulty; 0: never */
};
int          dss_dev_info(struct engine *eng, uint32_t idx, struct dss_dev_info *ret_info) MUST_CHECK;
/** What lies on device @idx (bio_blob_list); @cb runs on a helper thread. NONEXIST, or what @cb returned. */
MAY_YIELD int dss_dev_blobs(struct engine *eng, uint32_t idx, int (*cb)(const struct bio_blob_id *id, uint64_t bytes, void *arg),
			    void *arg) MUST_CHECK;
/** The device is not to be used any more (bio_dev_set_faulty). NONEXIST */
int          dss_dev_set_faulty(struct engine *eng, const unsigned char uuid[16]) MUST_CHECK;
/** The errno with which the kernel refuses io_uring to this engine; 0: it does not. */
int          dss_io_refusal(struct engine *eng);
/** The devices of a target's store, or of the system's (BIO_TGT_SYS). */
void         engine_store_of(struct engine *eng, uint32_t tgt, struct vos_store *store);
/**
 * Devices for the shards of a new pool, which take @space each (vos_pool_space): wal, meta and data of stores[tgt_nr].
 * @wanted  [tgt_nr] for which targets; NULL: for all
 */
int          dss_stores_choose(struct engine *eng, uint32_t tgt_nr, const bool *wanted, const struct vos_pool_size *space,
			       struct vos_store *stores) MUST_CHECK;
void         dss_dev_space(struct engine *eng, uint64_t *scm_total, uint64_t *scm_free, uint64_t *nvme_total, uint64_t *nvme_free);
uint32_t     dss_xs_nr(struct engine *eng);          /**< system, monitoring, targets, helpers */
enum vos_shelving dss_shelving(struct engine *eng);
uint32_t     dss_instance_idx(struct engine *eng);
/** Fault points of this engine, for d_fault_error(). */
struct d_faults *dss_faults(struct engine *eng);
/** Data that a module keeps for the whole engine, by module id; set in sm_init. */
void *dss_module_data(struct engine *eng, enum crt_mod_id mod);
void  dss_module_set_data(struct engine *eng, enum crt_mod_id mod, void *data);

/** Start a ULT on: the system xstream, or target @tgt. Detached when ret_ult is NULL. */
int dss_ult_create(struct engine *eng, uint32_t xs_id, enum ult_pool pool, ult_fn_t fn, void *arg, struct ult **ret_ult) MUST_CHECK;
#define DSS_XS_OF_TGT(tgt) (DSS_TAG_TGT0 + (tgt))
/** Run fn(arg) in a ULT there and wait for its value. */
MAY_YIELD int dss_ult_execute(struct engine *eng, uint32_t xs_id, int (*fn)(void *arg), void *arg) MUST_CHECK;
/** Run fn(arg, tgt) on every target at once, wait for all; the first error in target order, or 0. */
MAY_YIELD int dss_tgt_collective(struct engine *eng, int (*fn)(void *arg, uint32_t tgt), void *arg) MUST_CHECK;

/** Send and wait: the ULT alone is suspended. Returns the transport's status; cr_output is valid on 0
 *  until crt_req_decref(), which the caller does in any case. */
MAY_YIELD int dss_rpc_send(crt_rpc_t *rpc) MUST_CHECK;
/** A request that several ranks get at once, each the same. */
struct dss_cast {
	const d_rank_list_t *ranks;
	uint32_t             tag;
	crt_opcode_t         opc;
	const void          *in; /**< the struct of the request's input */
	size_t               in_bytes;
	uint32_t             timeout_s; /**< of each request; 0: the default */
	bool                 once;      /**< the request may not be carried out twice */
	/** Sees each outcome. @rpc is valid during the call; NULL: there was no memory for one. */
	int (*done)(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg);
	void *arg;
};
/**
 * Send it, and wait for all. To many ranks it travels over relays, who ask their part of them. When a relay does not answer its
 * ranks are asked again; with @once done() is told the relay's error instead. Returns the first error that done() returned.
 */
MAY_YIELD int dss_rpc_multicast(struct dss_xstream *dx, const struct dss_cast *cast) MUST_CHECK;
MAY_YIELD int dss_bulk_transfer(const struct crt_bulk_desc *desc) MUST_CHECK;

/* ---- tasks with dependencies (daos/tse.h) ---- */

/**
 * The task scheduler of the calling xstream, progressed with its other work. Task functions, their callbacks and those of the
 * RPCs they send run on the xstream's scheduler, or in whoever completes a task: they never yield; who has to wait is a ULT. Its tasks are made,
 * scheduled and completed on this xstream only (from elsewhere: dss_ult_create()). When the engine stops, after the last
 * request has ended and the network is closed, tasks that are left end with -DER_CANCELED; their callbacks send nothing then.
 * NULL: the xstream is being closed; tse_task_create() then says INVAL.
 */
tse_sched_t *dss_sched(void);
/**
 * Schedule @task, of dss_sched(), and suspend the calling ULT until it has completed for good: its callbacks have run and none
 * started it anew. Takes the creator's reference, also on errors. Returns the task's result.
 * Errors: NOMEM the task ended with it, without having run | those of the task, CANCELED among them
 */
MAY_YIELD int dss_task_wait(tse_task_t *task) MUST_CHECK;

/** Call daos_server (drpc socket of the engine's parent) from a ULT: runs on a helper thread. @ret_body is taken by the caller, free(). */
MAY_YIELD int dss_drpc_upcall(struct engine *eng, int32_t module, int32_t method, const void *body, size_t body_bytes,
			      void **ret_body, size_t *ret_body_bytes) MUST_CHECK;

/** Called when another rank was found dead, unless it may be us who are cut off, or has left the system; and when one is @alive
 *  again, or was restarted (CRT_NO_RANK: any may have been). On any xstream, maybe twice. One, NULL: none. */
typedef void (*dss_rank_news_fn_t)(struct engine *eng, d_rank_t rank, bool alive);
void dss_rank_news_set(struct engine *eng, dss_rank_news_fn_t fn);

/** Called when a device, numbered as by dss_dev_info(), is faulty. On any xstream. One, NULL: none. */
typedef void (*dss_dev_failed_fn_t)(struct engine *eng, uint32_t idx);
void dss_dev_failed_set(struct engine *eng, dss_dev_failed_fn_t fn);
/** Does the target, or BIO_TGT_SYS, keep something of the pool there? */
bool dss_dev_serves(const struct engine *eng, uint32_t idx, const uuid_t pool, uint32_t tgt);
/**
 * Format a new disk for a device that is faulty, and keep it until dss_dev_swap(). On xstream 0. It has the path of that
 * device; or, if that was a disk whose path is gone, any path.
 * Errors: NONEXIST no device has that path | BUSY it is not faulty | ALREADY there is one | EXIST the disk is not empty | of bio
 */
MAY_YIELD int dss_dev_add(struct engine *eng, const char *path, uuid_t ret_uuid) MUST_CHECK;
/**
 * The same for the device @old, which need not be faulty yet, and for a disk at any path. A repeated call returns the same disk.
 * Errors: NONEXIST | ALREADY another disk was added | EXIST | NOSPACE the disk is too small for what @old holds | of bio
 */
MAY_YIELD int dss_dev_add_for(struct engine *eng, const uuid_t old, const char *path, uuid_t ret_uuid) MUST_CHECK;
/** The place of device @uuid, which @spare can take. Errors: NONEXIST | BUSY it is not faulty | UNINIT there is no such spare */
int  dss_dev_find(struct engine *eng, const uuid_t uuid, const uuid_t spare, uint32_t *ret_idx) MUST_CHECK;
/** The spare takes its place, for all xstreams. Nothing is open there. On xstream 0. */
MAY_YIELD int dss_dev_swap(struct engine *eng, uint32_t idx) MUST_CHECK;
/** Is a device faulty on which the target keeps something of the pool? */
bool dss_tgt_is_faulty(const struct engine *eng, const uuid_t pool, uint32_t tgt);

/** Something that an administrator wants to know of. */
struct dss_ras {
	const char *id; /**< that of public DAOS, where it has the event */
	enum dss_ras_sev { DSS_RAS_ERROR = 1, DSS_RAS_WARNING, DSS_RAS_NOTICE } sev;
	bool                 state_change;
	bool                 of_rank; /**< it concerns this engine */
	const unsigned char *pool;    /**< uuid; NULL: none */
	const unsigned char *hwid;    /**< of the device; NULL: none */
};
/** Log it, and tell daos_server, which keeps it for `dmg system events`. Does not wait. Any xstream. */
void dss_ras(struct engine *eng, const struct dss_ras *event, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/** What is done by itself when ranks fail. An administrator may have switched some of it off, for the whole system. Any thread. */
enum dss_heal { DSS_HEAL_EXCLUDE = 1, DSS_HEAL_POOL_EXCLUDE = 2, DSS_HEAL_POOL_REBUILD = 4 };
bool dss_heals(const struct engine *eng, enum dss_heal what);
/** @off: DSS_HEAL_* */
void dss_heal_off_set(struct engine *eng, uint32_t off);

/**
 * Engines that are known to have ended, as the group map says: a rank with what crt_life() was there. Any thread.
 * dss_ended_set() copies the list, [nr] of rank << 32 | life.
 */
int  dss_ended_set(struct engine *eng, const uint64_t *v, uint32_t nr) MUST_CHECK;
bool dss_has_ended(struct engine *eng, d_rank_t rank, uint32_t life);
/** Was it a member of the system since this engine is one, and is none any more? Any thread. */
bool dss_has_left(struct engine *eng, d_rank_t rank);

/* ---- modules ---- */

struct dss_module_key {        /**< per-xstream data of a module */
	const char *name;
	uint32_t    tags;      /**< bit DSS_HAS_SYS | DSS_HAS_MON | DSS_HAS_TGT */
	int         index;     /**< internal */
	void     *(*init)(struct dss_xstream *dx); /**< NULL: start fails */
	MAY_YIELD void (*fini)(struct dss_xstream *dx, void *data);
};
enum { DSS_HAS_SYS = 1, DSS_HAS_MON = 2, DSS_HAS_TGT = 4 };
void *dss_module_tls(const struct dss_module_key *key); /**< of the calling xstream */

/** How the scheduler queues a request. */
struct dss_req_attr {
	uuid_t   pool;        /**< null: anonymous, runs at once */
	enum dss_req_kind { DSS_REQ_UPDATE, DSS_REQ_FETCH, DSS_REQ_OTHER } kind;
	uint64_t user;  /**< the same for requests that take turns as one; 0: not known */
	bool     waits; /**< told to the module: the target is busy. Only then does @user matter, and is worth a look-up */
};
/**
 * The calling request of a target is about to wait for long: another may run in its place until dss_req_resume().
 * False: too many wait so already, and it must not.
 */
bool dss_req_pause(void) MUST_CHECK;
void dss_req_resume(void);

struct dss_drpc_call {        /**< a dRPC from daos_server; runs in a ULT of xstream 0 */
	int32_t     method;
	const void *body;     /**< borrowed */
	size_t      body_bytes;
	void       *ret_body; /**< malloc'ed by the handler, freed by the listener */
	size_t      ret_body_bytes;
	int32_t     status;   /**< drpc__status */
};
struct dss_drpc_hdlr {
	int32_t module;       /**< drpc module id, drpc/drpc_modules.h; 0 ends the array */
	MAY_YIELD void (*handler)(struct engine *eng, struct dss_drpc_call *call);
};

/** What a module exports; a shared object exports it as `dss_module_<name>`. */
struct dss_module {
	const char            *sm_name;   /**< "pool", ... */
	enum crt_mod_id        sm_mod_id;
	uint64_t               sm_facs;   /**< feature bits */
	MAY_YIELD int        (*sm_init)(struct engine *eng);    /**< on xstream 0, before requests */
	MAY_YIELD void       (*sm_fini)(struct engine *eng);
	MAY_YIELD int        (*sm_setup)(struct engine *eng);   /**< once the rank is known and the whole stack is up; may be NULL */
	MAY_YIELD void (*sm_settle)(struct engine *eng);        /**< dss_settle(); may be NULL */
	MAY_YIELD void       (*sm_cleanup)(struct engine *eng); /**< before shutdown; may be NULL */
	const struct crt_proto     *sm_proto;         /**< NULL: none */
	struct dss_module_key      *sm_key;           /**< NULL: none */
	const struct dss_drpc_hdlr *sm_drpc_handlers; /**< NULL: none */
	void                      (*sm_req_attr)(crt_rpc_t *rpc, struct dss_req_attr *attr); /**< NULL: anonymous */
};

/* ---- pressure: updates wait while a target is short of space or memory, fetches go on ---- */

enum dss_pressure { DSS_PRESSURE_NONE, DSS_PRESSURE_UPDATES };
/** Asked by the scheduler of a target before it starts requests of @pool. On the scheduler: must not yield. */
typedef enum dss_pressure (*dss_pressure_fn_t)(struct dss_xstream *dx, const uuid_t pool, void *arg);
/** One asker an engine; set in sm_init. NULL: none. */
void dss_pressure_set(struct engine *eng, dss_pressure_fn_t fn, void *arg);

/** What the scheduler of an xstream did so far; read on that xstream. */
struct dss_sched_stat {
	uint64_t cycle_nr;     /**< scheduling cycles that had something queued */
	uint64_t queued_nr;    /**< requests that went through a queue */
	uint64_t direct_nr;    /**< requests that ran at once */
	uint64_t throttled_nr; /**< times an update was passed over for pressure */
	uint64_t refused_nr;   /**< requests for which there was no room */
	uint64_t wait_ns_sum, wait_ns_max; /**< in the queue */
	uint32_t queue_len, queue_len_max, inflight_nr;
};
void dss_sched_stat(struct dss_xstream *dx, struct dss_sched_stat *stat);

/* ---- making one; used by daos_engine, by tests and by simulation ---- */

#define ENGINE_NET_MAX     4    /**< networks: a primary, and secondary ones */
#define ENGINE_IO_TIMEOUT_S 30u  /**< a device that leaves a request unanswered so long is faulty */
#define ENGINE_MAX_IO_ERRS 100u /**< failed requests that make a device faulty, unless something else is said */
struct engine_bdev {
	struct bio_dev_attr attr;
	bool                never_faulty; /**< only an administrator makes it faulty */
	bool                has_limits; /**< of its own; else those of the environment, or the default */
	uint64_t            max_io_errs, max_csum_errs; /**< so many make it faulty; 0: never */
};
struct engine_attr {
	const char *name;          /**< for logs: "engine 0" */
	const char *sys_name;      /**< "daos_server" */
	uint32_t    tgt_nr;        /**< 1.. */
	uint32_t    helper_nr;
	int                       first_core;    /**< of those it may use, or with numa_node of that node's; -1: no binding
			 */
	int         numa_node;     /**< cores are those of this node; -1: any */
	const char *storage_path;  /**< -s: directory for the superblock; must exist */
	const struct engine_bdev *bdevs; uint32_t bdev_nr; /**< 0: volatile, says so */
	/** The engine's own, which its devices were formatted for. Null: the devices are taken as they are named, unchecked. */
	uuid_t             uuid;
	const char *const *other_paths; /**< devices of the host's other engines: one of ours may have such a name now */
	uint32_t           other_path_nr;
	uint64_t           heap_bytes; /**< metadata of all pools; 0: no limit but the devices */
	/** For tests: each target's cache of metadata has so much, and its absent pages are guarded. */
	uint64_t               guarded_cache_bytes;
	bool                   shelves_always; /**< for tests: small values leave the metadata also while it has room */
	uint32_t    relay_nr_min;  /**< requests to more ranks than this take relays; 0: 24 */
	struct crt_attr fabric;    /**< the primary network, over which engines talk to each other */
	const struct crt_attr *secondary; uint32_t secondary_nr; /**< further ones for clients, at most ENGINE_NET_MAX - 1 */
	const char *drpc_dir;      /**< socket directory; NULL: no listener, no upcalls (tests) */
	uint32_t    instance_idx;
	const char *modules;       /**< "vos,rdb,rsvc,security,mgmt,dtx,pool,cont,obj,rebuild" or a subset; NULL: default */
	const struct dss_module *const *static_modules; /**< NULL-ended; used instead of dlopen when given */
};
/** The whole ordered start-up: devices, network, xstreams, modules' sm_init; rolled back on failure. Called by a plain thread. */
MAY_YIELD int  engine_start(const struct engine_attr *attr, struct engine **ret_eng) MUST_CHECK;
/** The rank is known: run the modules' sm_setup. Called by the mgmt module (SetUp) or a test; any thread. */
MAY_YIELD int  engine_setup(struct engine *eng, d_rank_t rank) MUST_CHECK;
/** It is about to be stopped, and serves on: modules get what clients still have to bring. Some seconds at most. On xstream 0. */
MAY_YIELD void dss_settle(struct engine *eng);
MAY_YIELD void engine_stop(struct engine *eng);

/** URI of tag 0 in network @net, 0: the primary. NONEXIST: there is no such network. */
int  engine_uri(struct engine *eng, uint32_t net, char *buf, size_t buf_bytes) MUST_CHECK;
/** Path of the engine's own dRPC socket; "" without one. */
const char *engine_drpc_path(struct engine *eng);
/** The same call as dss_drpc_upcall() from a plain thread: blocks. */
int  engine_drpc_upcall_blocking(struct engine *eng, int32_t module, int32_t method, const void *body, size_t body_bytes,
				 void **ret_body, size_t *ret_body_bytes) MUST_CHECK;

/** May all devices of @attr be formatted? Errors, with @why: EXIST one is not blank, and not @force | BUSY | NONEXIST | IO */
int  engine_format_check(const struct engine_attr *attr, bool force, char *why, size_t why_bytes) MUST_CHECK;
/** Write fresh superblocks on all devices of @attr, if engine_format_check() allows it. */
int  engine_format(const struct engine_attr *attr, const uuid_t system_uuid, bool force) MUST_CHECK;
/** Make all devices of @attr unformatted again: their content is lost. Those of others are left alone, with a note. */
int  engine_erase(const struct engine_attr *attr) MUST_CHECK;
