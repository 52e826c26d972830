/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * daos_server: the control plane of one host.
 *
 * It starts its engines and keeps them running (server_engine.c), answers the management API over HTTPS
 * (server_http.c, server_methods.c), answers its engines' questions over dRPC (server_upcall.c), and on one
 * host of the system keeps the system database: members and pools (server_db.c, server_ms*.c).
 *
 * Threads: one per engine (starts it, waits for its end, joins it), one for dRPC, one for reports, one per HTTP connection.
 * All state below is under `lock`; nobody holds it over a call to an engine or another host.
 */
#pragma once

#include <jansson.h>
#include <pthread.h>
#include <sys/types.h>
#include <uuid/uuid.h>

#include "base/util.h"
#include "control/common/ctl_http.h"
#include "control/server/server_config.h"
#include "na/auth/na_ticket.h"
#include "control/server/sysdb/server_replicas.h"
#include "drpc/mgmt.pb-c.h"

struct drpc_listener;
struct plat_thread;

#define NO_RANK UINT32_MAX
/** Part of a pool that is for metadata, unless said otherwise. */
#define POOL_META_PERCENT 6.0

enum engine_state {
	ENGINE_AWAIT_FORMAT, /**< its storage isn't formatted */
	ENGINE_STOPPED,
	ENGINE_STARTING, /**< runs, not ready yet */
	ENGINE_READY,    /**< said so; is being joined */
	ENGINE_JOINED,   /**< is set up, and serves */
	ENGINE_ERRORED,  /**< ended by itself */
};
const char *engine_state_name(enum engine_state state);

struct server;
struct server_engine {
	struct server                     *srv;
	const struct server_engine_config *cfg;
	uint32_t                           idx;
	enum engine_state                  state;
	bool                               want;      /**< should run */
	pid_t                              pid;       /**< 0: none */
	uint32_t                           rank;      /**< NO_RANK until the system gave it one */
	uuid_t                             uuid;      /**< of its storage, from the superblock */
	int                                super_rc;  /**< why uuid and rank are not those of a superblock, or 0 */
	bool                               replace;   /**< it is to have the rank of the engine that was here before */
	bool                               recovered; /**< its superblock was made from its disks, and lacks its rank */
	uint64_t                           incarnation, started_ns;
	int64_t                            origin_ns;  /**< of the system time when it was started */
	uint32_t                           life;       /**< as its messages name the process */
	bool                               all_stop;   /**< the whole system: nobody goes on without it */
	uint64_t                           oom_kills;  /**< plat_oom_kills() when it was started */
	uint32_t                           restart_nr; /**< in a row */
	uint32_t                           nctxs, ntgts;
	char                               uri[256];
	char                               secondary_uris[SERVER_SECONDARIES_MAX][256];
	uint32_t                           secondary_nr;
	char                               sock[108]; /**< its dRPC socket */
	char                               error[512];
	bool                               refused;      /**< the system has refused this process, for the reason below */
	char                               refusal[512]; /**< empty again once the engine has joined */
	bool                               exited;    /**< the child is gone, not reaped into state yet */
	struct plat_thread                *thread, *waiter;
	pthread_cond_t                     cond;

	bool awaits_import;       /**< it may join when the disks of the other hosts are imported */
	bool awaits_confirmation; /**< it is ENGINE_JOINED and serves, but the system may not have recorded that yet */
	bool is_wanted_anew;      /**< a command has asked for its start since its last attempt to join began */
};

struct server_fact;
struct server_request;
struct server_ms;
struct server_mover;
struct server_clock;
struct server_console;
struct server_db_copier;
struct ctl_admission;
struct status_cache;
struct server {
	struct server_config   *cfg;
	const char              *config_path;
	struct na_secrets       secrets; /**< of fabric_key; none with fabric_security none */
	_Atomic uint32_t         agent_key_serial; /**< of the last agent key that this server has issued */
	pthread_mutex_t         lock;
	pthread_cond_t           changed; /**< any engine's state, the system database, or quit */
	bool                    quit;
	bool                     formats; /**< server_auto_format() runs when the server has started */
	struct server_engine   *engines;
	struct server_engine    elsewhere; /**< stands for those of other hosts (server_relay.h) */
	char                    addr[300]; /**< "host:port" as others reach it */
	struct server_replicas   configured; /**< mgmt_svc_replicas; server_ms_hosts() has the present hosts */
	struct server_db        *db;         /**< it is the system's while server_leads() */
	struct server_ms        *ms;         /**< server_replica.h */
	struct server_mover     *mover;      /**< server_ms_move.h */
	uint64_t                lead_term; /**< of the raft; 0: another replica leads, or none */
	bool                    took_over; /**< from another leader: engines are to have the group map */
	const struct ms_db      *known_pools;           /**< server_known.c */
	uint64_t                ms_silent_ns;          /**< until then it need not be asked what is known */
	bool                    pools_changed;         /**< on the MS: the others are to be told */
	struct server_fact      *facts;                 /**< on the MS: queued by server_change_soon() */
	struct ms_db            *check_draft;           /**< on the MS: has what the checker has not stored yet, or NULL */
	bool                    rank_joined;           /**< on the MS: it may hold a part of a destroyed pool */
	bool                    to_distribute;         /**< on the MS: the group map */
	bool                    checking, check_stops; /**< on the MS: server_check.c */
	bool                     growing;               /**< on the MS, atomic: a request of server_pool_grow.c is running */
	bool                     stopping;              /**< on the MS: see server_guard_enter() */
	json_t                  *creations;             /**< on the MS: {uuid: true} of the pools that requests are creating */
	struct server_request   *requests;              /**< on the MS: those with an ID that are running */
	pthread_cond_t          tell;
	struct plat_thread      *teller, *dead_watch;
	struct server_db_copier *copier;
	struct server_keys      *keys; /**< keys/server_keys.h; NULL without certificates */
	struct server_clock     *clock;
	struct status_cache     *status;
	struct drpc_listener   *listener;
	int                     wake_fd;   /**< eventfd: wakes the dRPC thread to quit */
	struct plat_thread     *drpc_thread;
	struct server_reports   *reports;
	struct MHD_Daemon      *http, *metrics; /**< NULL: none */
	struct ctl_admission    *http_admission, *metrics_admission;
	_Atomic uint32_t         claim_nr; /**< of pool services on other hosts, whose replies are not sent yet */
	struct server_console   *console; /**< NULL: none */
};

/* ---- results of methods ---- */

/** What a method answers: a status, and a response or a message. */
struct answer {
	json_t *response;
	int     status;
	char    error[2048];

	const char *request_id;            /**< unless NULL, each change with this answer stores a receipt (server_resend.h) */
	char        subject[UUID_STR_LEN]; /**< of that receipt */
};
/** Set status and message; returns the status. */
int answer_fail(struct answer *a, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* ---- server_http.c ---- */
int  server_http_start(struct server *srv) MUST_CHECK;
void server_http_stop(struct server *srv);
/** Where to listen on @port: on all addresses, of both families, or on that of control_iface. Errors: NONEXIST it has none */
struct sockaddr_storage;
int  server_listen_addr(const struct server_config *cfg, uint32_t port, struct sockaddr_storage *sa) MUST_CHECK;

/* ---- server_methods.c ---- */
enum caller { CALLER_ADMIN = 1, CALLER_AGENT = 2, CALLER_SERVER = 4, CALLER_ANYONE = 8 /**< needs no certificate */ };
/** Who may call the method, as bits of enum caller; 0: there is none of that name. */
unsigned server_method_callers(const char *name);
/** Run the method; -DER_NONEXIST: none of that name, -DER_NO_PERM: not for this caller. */
int  server_method_run(struct server *srv, const char *name, enum caller caller, json_t *request, struct answer *a);

/* ---- server_engine.c ---- */
int  server_engines_start(struct server *srv) MUST_CHECK;
/** Stop all and end their threads. Other threads may still look at them. */
void server_engines_stop(struct server *srv);
void server_engines_free(struct server *srv);
/** Sends a signal to each engine that runs. Without the lock. */
void server_engines_signal(struct server *srv, int sig);
/** Ask it to run; the engine's thread does the rest. With the lock. */
void server_engine_want(struct server_engine *eng, bool want);
/** Wait until it runs and has joined (or stands still, for stopping), ends again and again, or time is over. Without the lock. */
int  server_engine_wait(struct server_engine *eng, bool running, uint32_t timeout_s) MUST_CHECK;
/** SIGKILL. With the lock. */
void server_engine_kill(struct server_engine *eng);
/** Kills the engine here that has the excluded @rank. It hangs or is cut off, and joins again as a new process. With the lock. */
void server_engine_end_hung(struct server *srv, uint32_t rank);
/** The engine said it is ready: remember how to reach it, and join. With the lock. */
int  server_engine_ready(struct server *srv, const Mgmt__NotifyReadyReq *req);
/** One dRPC to an engine. @ret_resp as drpc_call_msg(). Without the lock. */
int  server_engine_call(struct server_engine *eng, int method, const ProtobufCMessage *req,
			const ProtobufCMessageDescriptor *resp_desc, uint32_t timeout_s, ProtobufCMessage **ret_resp) MUST_CHECK;
/** Is an engine of this host about to join? Without the lock. */
bool server_is_starting(struct server *srv);
/** A joined engine of this host; NULL. With the lock. */
struct server_engine *server_own_engine(struct server *srv);
/**
 * For calls that any rank answers: of this host, or else srv->elsewhere. A rank that was found dead is the last choice.
 * NULL: none has joined. On the MS. With the lock.
 */
struct server_engine *server_any_engine(struct server *srv);

/* ---- server_storage.c ---- */
/** Read the superblock into uuid and rank. 0, -DER_UNINIT not formatted, or -DER_DF_INVAL with eng->error. */
int  server_super_load(struct server_engine *eng) MUST_CHECK;
int  server_super_save(const struct server_engine *eng) MUST_CHECK;
/** Write the engine's device list for daos_engine -n. */
int  server_bdevs_write(const struct server_engine *eng, char *path, size_t path_bytes) MUST_CHECK;
/** @replace  it asks for the rank of the engine that was here before */
int  server_engine_format(struct server_engine *eng, bool force, bool replace, char *error, size_t error_bytes) MUST_CHECK;
/** @error also gets the text of a success. */
int  server_engine_erase(struct server_engine *eng, char *error, size_t error_bytes) MUST_CHECK;
/** Path of daos_engine: beside this program, or in PATH. */
void server_engine_binary(char *buf, size_t bytes);
/** Say what makes the engine's storage slow, if anything does. Without the lock. */
void server_storage_note(struct server_engine *eng);
/** Has an engine without a superblock a disk with data of ours, or one that hangs? Without the lock. */
bool server_engine_has_former_disk(struct server_engine *eng);
int  method_storage_scan(struct server *srv, json_t *req, struct answer *a);
int  method_storage_set_faulty(struct server *srv, json_t *req, struct answer *a);
/** {"reformat", "replace", "engines"}. "engines" lists indexes in the configuration; without it, all are formatted. */
int  method_storage_format(struct server *srv, json_t *req, struct answer *a);

/* ---- server_disk.c ---- */
int  method_storage_add(struct server *srv, json_t *req, struct answer *a);
int  method_storage_replace(struct server *srv, json_t *req, struct answer *a);
/** {"path", "old", "force"}: both of the above in one call. "old" is a UUID or a path; by default it is the only faulty disk. */
int  method_storage_replace_disk(struct server *srv, json_t *req, struct answer *a);

/** Format those that are not, and start them. Unless @is_ordered, they only say why they wait. */
void server_auto_format(struct server *srv, bool is_ordered);

/* ---- server_host.c ---- */
int  method_hardware_scan(struct server *srv, json_t *req, struct answer *a);
int  method_storage_led(struct server *srv, json_t *req, struct answer *a);
int  method_nvme_bind(struct server *srv, json_t *req, struct answer *a);
int  method_support_list(struct server *srv, json_t *req, struct answer *a);
int  method_support_read(struct server *srv, json_t *req, struct answer *a);
/** Add the logs of a server and of its engines, and its configuration. */
void server_support_files(const struct server_config *cfg, const char *config_path, bool control, bool engines, json_t *list);

/* ---- server_network.c ---- */
int  method_network_scan(struct server *srv, json_t *req, struct answer *a);
/** Can engines open the providers on their interfaces? @errors names what is not there, and what is. Errors: NONEXIST */
int  server_network_check(const struct server_config *cfg, char *errors, size_t errors_bytes) MUST_CHECK;

/* ---- server_upcall.c: questions of engines ---- */
int  server_upcalls_start(struct server *srv) MUST_CHECK;
void server_upcalls_stop(struct server *srv);

/* ---- server_ms.c, server_pool_*.c: the management service ---- */
int method_join(struct server *srv, json_t *req, struct answer *a);
/** The engine was started, so it does not serve: it will join. */
int method_starting(struct server *srv, json_t *req, struct answer *a);
/** The engine that asked to join is set up: it serves. */
int method_joined(struct server *srv, json_t *req, struct answer *a);
/**
 * {"rank", "by", "incarnation", "by_incarnation"}: rank `by` has found the rank dead.
 * Errors: EXCLUDED `by` is not a member itself | AGAIN no second host has confirmed it
 */
int method_dead(struct server *srv, json_t *req, struct answer *a);
int method_system_query(struct server *srv, json_t *req, struct answer *a);
int method_system_start(struct server *srv, json_t *req, struct answer *a);
int method_system_stop(struct server *srv, json_t *req, struct answer *a);
int method_system_erase(struct server *srv, json_t *req, struct answer *a);
/** {"ranks", "hosts", "clear"} */
int method_system_exclude(struct server *srv, json_t *req, struct answer *a);
/** {"ranks", "hosts", "reint"}: drain them from all pools, or bring them back */
int method_system_drain(struct server *srv, json_t *req, struct answer *a);
#define SERVER_REBUILD_START 1u /**< "op_code" */
#define SERVER_REBUILD_STOP  2u
int method_system_rebuild(struct server *srv, json_t *req, struct answer *a);
int method_system_cleanup(struct server *srv, json_t *req, struct answer *a);
int method_self_heal_eval(struct server *srv, json_t *req, struct answer *a);
/** All pools: see pool_heal_eval(). */
int server_pools_heal_eval(struct server *srv, struct answer *a);
/** A member was found dead, and is not excluded for that. */
void server_dead_note(struct ms_db *draft, struct ms_member *member, uint32_t by);
/** Asks such a member, and takes the note back if it answers. Without the lock. Errors: AGAIN it does not answer */
int server_dead_revive(struct server *srv, uint32_t rank, struct answer *a) MUST_CHECK;
/** A thread that does so every few seconds, while this host leads and there is such a member. */
int  server_dead_watch_start(struct server *srv) MUST_CHECK;
void server_dead_watch_stop(struct server *srv);
/** Is there such a member? Nobody should wait for its answer. With the lock. */
bool server_dead_any(struct server *srv);
int method_attach_info(struct server *srv, json_t *req, struct answer *a);
int method_system_get(struct server *srv, json_t *req, struct answer *a);
int method_system_set(struct server *srv, json_t *req, struct answer *a);
int method_pool_replicas(struct server *srv, json_t *req, struct answer *a);
int method_pool_find(struct server *srv, json_t *req, struct answer *a);
int method_pool_create(struct server *srv, json_t *req, struct answer *a);
int method_pool_destroy(struct server *srv, json_t *req, struct answer *a);
/**
 * Settles abandoned creations, and removes what destroyed pools left on ranks that are back. Without the lock; calls engines.
 * Returns false if it should be repeated even though no rank joins.
 */
bool server_pool_clean(struct server *srv);
int method_storage_pools(struct server *srv, json_t *req, struct answer *a);
int method_storage_usage(struct server *srv, json_t *req, struct answer *a);
int method_pool_room(struct server *srv, json_t *req, struct answer *a);
int method_pool_list(struct server *srv, json_t *req, struct answer *a);
int method_pool_query(struct server *srv, json_t *req, struct answer *a);
int method_pool_query_targets(struct server *srv, json_t *req, struct answer *a);
int method_pool_exclude(struct server *srv, json_t *req, struct answer *a);
int method_pool_reintegrate(struct server *srv, json_t *req, struct answer *a);
int method_pool_drain(struct server *srv, json_t *req, struct answer *a);
int method_pool_extend(struct server *srv, json_t *req, struct answer *a);
/** {"id", "total_bytes"} or {"id", "meta_bytes", "data_bytes"}. The caller repeats it until "waits_for" of the answer is empty. */
int method_pool_grow(struct server *srv, json_t *req, struct answer *a);
/** {"rank", "rank_nr", "uuid", "meta_bytes", "data_bytes", "restart"}, for an engine of this host. Answers {"grown"}. */
int method_rank_grow(struct server *srv, json_t *req, struct answer *a);
int method_pool_rebuild_start(struct server *srv, json_t *req, struct answer *a);
int method_pool_rebuild_stop(struct server *srv, json_t *req, struct answer *a);
int method_pool_confirm_time(struct server *srv, json_t *req, struct answer *a);
int method_pool_scrub(struct server *srv, json_t *req, struct answer *a);
int method_pool_accept_loss(struct server *srv, json_t *req, struct answer *a);
int method_pool_accept_hidden(struct server *srv, json_t *req, struct answer *a);
int method_pool_evict(struct server *srv, json_t *req, struct answer *a);
int method_pool_close_handles(struct server *srv, json_t *req, struct answer *a);
int method_pool_get_prop(struct server *srv, json_t *req, struct answer *a);
int method_pool_set_prop(struct server *srv, json_t *req, struct answer *a);
int method_pool_get_acl(struct server *srv, json_t *req, struct answer *a);
int method_pool_overwrite_acl(struct server *srv, json_t *req, struct answer *a);
int method_pool_update_acl(struct server *srv, json_t *req, struct answer *a);
int method_pool_delete_acl(struct server *srv, json_t *req, struct answer *a);
int method_cont_unlock_history(struct server *srv, json_t *req, struct answer *a);
int method_cont_set_owner(struct server *srv, json_t *req, struct answer *a);
/** Call a host's method: here, or over HTTPS. @addr as members have it. */
int server_host_call(struct server *srv, const char *addr, const char *method, json_t *req, struct answer *a);
/** Call the MS: here, or over HTTPS where it is. While its replicas elect a leader this waits. */
int server_ms_call(struct server *srv, const char *method, json_t *req, struct answer *a);
/** The same, with less patience. */
int server_ms_try(struct server *srv, const char *method, json_t *req, uint32_t patience_ms, struct answer *a);
/** Give the group map to every rank, through an engine of this host. */
int server_ms_distribute(struct server *srv);
/** The same; who does not answer is not waited for. */
void server_ms_distribute_soon(struct server *srv);

/* ---- server_leave.c: engines that end ---- */
/** {"uuid", "incarnation", "life", "why", "host_stops", "refused", "addr", "idx"}; why "": it was asked to */
int method_ended(struct server *srv, json_t *req, struct answer *a);
/** It is about to be stopped: until mounts have sent what they hold under its leases. Without the lock. */
void server_engine_settle(struct server_engine *eng);
/** Does @req come from where @member ran last, and not from a copy of it? Servers of earlier releases do not say. */
bool server_is_from_member(const json_t *req, const struct ms_member *member);
/** An engine here has ended. Without the lock. */
void server_engine_ended(struct server_engine *eng);

/* ---- messages on the console and in the control log ---- */
void server_say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
