/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files of this folder share. */
#pragma once

#include <stdatomic.h>
#include "base/fault.h"
#include "drpc/drpc.h"
#include "engine/engine.h"
#include "engine/engine_sched.h"
#include "engine/engine_stall.h"
#include "platform/platform_look.h"

#define ENGINE_RELAY_NR_MIN   24  /**< the default of engine_attr.relay_nr_min */
#define ENGINE_MOD_MAX        256 /**< module ids are one byte of the opcode */
#define ENGINE_TGT_MAX        1024
#define ENGINE_HELPER_MAX     1024
#define ENGINE_DRPC_TIMEOUT_S 60
#define ENGINE_STACK_NR       16  /**< made when an xstream starts */
#define ENGINE_LONG_MS        1000 /**< the default of DAOS_SCHED_LONG_MS */
#define ENGINE_CACHE_MB       128  /**< and of DAOS_BLOCK_CACHE_MB */
#define ENGINE_SPIN_NS \
	200000 /**< another member's flush, or the next request of a client that waited for one, often comes sooner */

enum engine_state {
	ENGINE_STARTING, /**< requests are refused with -DER_AGAIN */
	ENGINE_RUNNING,
	ENGINE_STOPPING, /**< requests are refused with -DER_SHUTDOWN */
};

/** A context of an xstream, and how its scheduler polls it. */
struct engine_net {
	crt_context_t     ctx; /**< NULL: closed */
	struct ult_poller poller;
	struct ult_timer  timer;
	uint32_t          quiet_nr, skip_nr; /**< of a secondary: polls without anything; cycles since the last poll */
};

/** What the watchdog knows of an xstream (engine_watchdog.c). */
struct engine_pulse {
	int                     thread_id;
	uint64_t                step_nr;            /**< what the scheduler had done at the last tick, */
	uint32_t                still_nr;           /**< and for how many ticks that has not changed */
	uint64_t                points;             /**< of those ticks */
	struct plat_thread_look look;               /**< at the last of them */
	uint64_t                wait_id, failed_nr; /**< at the xstream's last look: of its oldest request, and of its context */
	_Atomic uint32_t        hung_nr;            /**< looks that found no reason for that wait */
	uint64_t                seq;                /**< of the oldest request, */
	_Atomic uint32_t        overdue_nr;         /**< and the looks that it has lasted without a reason */
	_Atomic bool            is_excused;         /**< since the last look */
};

/** An xstream. Its thread alone touches it once it runs; starter and stopper reach it by ULTs. */
struct engine_xs {
	struct dss_xstream   pub; /**< first: what dss_self() returns */
	struct engine_net    nets[ENGINE_NET_MAX]; /**< pub.dx_ctx is nets[0].ctx */
	struct engine_sched  sched;
	tse_sched_t          tasks;      /**< engine_task.c, as the next two */
	struct ult_poller    task_poller;
	struct ult_timer     task_timer; /**< for the earliest delayed task, while the xstream may sleep */
	bool                 tasks_open;
	uint32_t             tags; /**< one DSS_HAS_*; 0 for a helper */
	bool                 bio_open;
	char                 name[16];
	struct engine_pulse  pulse;
};

struct engine_module {
	const struct dss_module *mod;
	void                    *dl;   /**< dlopen handle; NULL: linked in */
	bool                     inited, is_set_up;
};

/** Devices by role. Borrowed from engine.devs. */
struct engine_role { struct bio_dev **devs; uint32_t nr; };
enum engine_dev_state {
	ENGINE_DEV_OPEN,
	ENGINE_DEV_ABSENT,  /**< see engine_absent.h */
	ENGINE_DEV_UNNAMED, /**< absent, and the list of devices was lost: its UUID is made up */
	ENGINE_DEV_REMOVED,
};
struct engine_dev {
	_Atomic enum engine_dev_state state;
	bool                          lacks_entry; /**< it is absent, and bdev_list has no entry left for it */
	struct engine  *eng;
	struct bio_dev *dev;
	uint32_t        roles;
	enum bio_kind   kind;
	char           *configured; /**< its entry of bdev_list; the device may be at another path */
	bool            never_faulty;
	bool                          was_faulty_at_start; /**< when no event could be raised yet */
	bool            slow; /**< atomic; engine_watch.c sets it */
	uint64_t        max_io_errs, max_csum_errs;
	uint64_t        size_bytes; /**< as configured, of a file */
	struct bio_dev *spare;      /**< is going to take its place; NULL: none */
};
#define ENGINE_RETIRED_MAX 32

/** engine_stall.c */
enum engine_client_state { ENGINE_CLIENT_NONE, ENGINE_CLIENT_WRITING, ENGINE_CLIENT_WRITTEN };
struct engine_stall {
	_Atomic(dss_paths_fn_t)          paths_fn;
	_Atomic uint64_t                 slow_peer; /**< 1 + the rank of dss_request_is_slow(), until that is published */
	uint64_t                         stuck_tick_nr;
	struct d_tm_node                *tm_silent, *tm_lossy, *tm_slow;
	_Atomic enum engine_client_state client_state;
	char                             lossy_client[D_TM_NAME_BYTES]; /**< an address that is to be published */
	char                             shown_client[D_TM_NAME_BYTES]; /**< the one that is published, */
	uint32_t                         client_shown_nr;               /**< for so many further ticks */
	uint64_t tick_nr, fault_nr; /**< of the watchdog; the major faults of the process at its last tick */
};

struct engine {
	char                *name, *sys_name, *storage_path, *drpc_dir;
	uint32_t             tgt_nr, helper_nr, xs_nr, instance_idx;
	int                  first_core;
	int                  numa_node;
	uint64_t             heap_bytes;
	uint32_t             relay_nr_min;
	_Atomic int          state; /**< enum engine_state */
	struct crt_attr      fabric; /**< as given; its strings are in provider, interface, domain */
	char                *provider, *interface, *domain; /**< NULL as given */
	struct d_tm         *tm;
	struct d_tm_node            *tm_dead_ranks;
	struct d_faults      faults;
	struct crt          *crts[ENGINE_NET_MAX]; /**< [net_nr], the primary network first */
	uint32_t             net_nr;
	struct engine_dev   *devs;
	uint32_t             dev_nr;
	struct bio_dev              *retired[ENGINE_RETIRED_MAX]; /**< were replaced */
	uint32_t                     retired_nr;
	struct engine_role           wal, meta, data, all;
	struct engine_xs   **xss;    /**< [xs_nr] */
	struct ult_xs              **crew;   /**< [crew_nr] those that targets lend work to */
	uint32_t                     crew_nr;
	enum vos_shelving            shelving;
	struct engine_module mods[ENGINE_MOD_MAX]; /**< [mod_nr], in load order */
	uint32_t             mod_nr;
	const struct dss_module *mod_by_id[ENGINE_MOD_MAX];
	void                *mod_data[ENGINE_MOD_MAX];
	_Atomic(dss_rank_news_fn_t)  rank_news_fn;
	_Atomic uint32_t             heal_off; /**< enum dss_heal */
	pthread_mutex_t              ended_lock;
	struct crt_u64_array         ended; /**< dss_ended_set() */
	d_rank_list_t               *left;  /**< dss_has_left(); under the same lock */
	_Atomic(dss_dev_failed_fn_t) dev_failed_fn;
	dss_pressure_fn_t    pressure_fn;
	void                *pressure_arg;
	struct drpc_listener *drpc;
	struct ult_poller    drpc_poller;
	char                 drpc_path[108];
	uint32_t             drpc_busy_nr;  /**< calls being handled; of xstream 0 */
	struct ult_eventual *drpc_idle;     /**< set when drpc_busy_nr falls to 0 */
	uint64_t             long_ns; /**< a ULT that keeps an xstream so long is told of in the log; 0: none */
	uint64_t                     cache_bytes;      /**< of each target, for blocks that are read again and again */
	uint64_t                     meta_cache_bytes; /**< of each target, for pages of heaps */
	bool                         meta_cache_guards;
	struct engine_watch *watch;   /**< of xstream 1 */
	struct engine_stall          stall;
	_Atomic bool                 is_set_up;
	d_list_t                     deaths;       /**< of xstream 1: the members that SWIM has found dead */
	bool                         is_reporting; /**< a ULT of xstream 1 reports them to the management service */
};

/* engine_device.c */
int  engine_devs_open(struct engine *eng, const struct engine_attr *attr) MUST_CHECK;
void engine_devs_close(struct engine *eng);
/** Raises an event for each absent device, once the engine has its rank. */
void engine_devs_report(struct engine *eng);
/** Errors count, and make it faulty: when it was opened, before the first request. */
void engine_dev_watch(struct engine_dev *dev);

/* engine_net.c */
int  engine_nets_open(struct engine *eng, const struct engine_attr *attr) MUST_CHECK;
void engine_nets_close(struct engine *eng);
/** In all networks. */
int  engine_proto_register(struct engine *eng, const struct crt_proto *proto) MUST_CHECK;
/** The contexts of the calling xstream. */
int  engine_net_xs_open(struct engine_xs *exs) MUST_CHECK;
void engine_net_xs_close(struct engine_xs *exs);

/* engine_module.c */
int  engine_modules_load(struct engine *eng, const struct engine_attr *attr) MUST_CHECK;
void engine_modules_unload(struct engine *eng);
MAY_YIELD int  engine_modules_init(struct engine *eng) MUST_CHECK;
MAY_YIELD void engine_modules_fini(struct engine *eng);
MAY_YIELD int  engine_modules_setup(struct engine *eng) MUST_CHECK;
MAY_YIELD void engine_modules_cleanup(struct engine *eng);

/* engine_xs.c */
MAY_YIELD int  engine_xs_start(struct engine *eng, uint32_t id, struct engine_xs **ret_exs) MUST_CHECK;
void engine_xs_stop(struct engine_xs *exs);
/** Run fn(arg) there in a ULT, wait. By ULTs and plain threads. */
MAY_YIELD int  engine_xs_call(struct engine_xs *exs, int (*fn)(void *arg), void *arg) MUST_CHECK;
int  engine_xs_tls_init(void *exs) MUST_CHECK;
MAY_YIELD int  engine_xs_tls_fini(void *exs);
MAY_YIELD int  engine_xs_close(void *exs);

/* engine_task.c; on the xstream */
int  engine_tasks_open(struct engine_xs *exs) MUST_CHECK;
/** Ends what is left with -DER_CANCELED; after the network is closed. Harmless when not open. */
void engine_tasks_close(struct engine_xs *exs);

/* engine_ult.c: completion of a request; cci_arg: struct ult_eventual */
void engine_rpc_sent(const struct crt_cb_info *info);

/* engine_drpc.c */
int  engine_drpc_start(void *eng) MUST_CHECK;
MAY_YIELD int  engine_drpc_stop(void *eng);

/* engine_watch.c; on the monitoring xstream */
int  engine_watch_start(void *eng) MUST_CHECK;
int  engine_watch_stop(void *eng);

/* engine_stall.c */
/** Before the first context exists. */
void engine_stall_init(struct engine *eng);
/** Sets the metrics that `dmg status` reads. On the monitoring xstream, every second. */
void engine_stall_publish(struct engine *eng);

/* engine_metrics.c */
void engine_metrics_start(struct engine *eng);
void engine_metrics_serving(struct engine *eng, d_rank_t rank);
void engine_metrics_rank_died(struct engine *eng);
/** At devices and memory. On the monitoring xstream. */
void engine_metrics_look(struct engine *eng);

/* engine_ras.c */
/** Tell daos_server of an event: its answer, or the error of asking it. */
struct Mgmt__ClusterEventReq;
MAY_YIELD int engine_event_call(struct engine *eng, const struct Mgmt__ClusterEventReq *req) MUST_CHECK; /* drpc/mgmt.pb-c.h */

/* engine_swim.c; on the monitoring xstream */
int  engine_swim_start(void *eng) MUST_CHECK;
int  engine_swim_stop(void *eng);
