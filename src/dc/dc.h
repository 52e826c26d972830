/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Client core: what the client halves of the services (pool, container, object) and libdaos build
 * on. A process has a `struct client` for each client in it, the default one behind daos_init().
 *
 * Every operation is a TSE task that runs in a client context (struct dc_ctx): a CART context, a
 * scheduler and a lock. The rules for the code of an operation:
 *  1. Its task function, its RPC and bulk callbacks and its task callbacks run with the lock of
 *     their context held: what belongs to one task needs no lock. They never wait.
 *  2. Objects that several tasks share (pools, containers, ...) have locks of their own, held
 *     briefly; contexts are progressed by different threads at the same time.
 *  3. It takes its client and its CART context from its task: dc_task2client(), daos_task2ctx().
 *  4. It ends its task once, with tse_task_complete(), also when it fails early.
 */
#pragma once

#include <daos_task.h>
#include "base/list.h"
#include "cart/crt.h"

struct client;
struct dc_ctx;
struct hlc;

/* ---- clients ---- */

/** A client module: a service's client half. All hooks may be NULL. */
struct dc_module {
	const char             *dm_name;
	enum crt_mod_id         dm_mod_id;
	const struct crt_proto *dm_proto; /**< registered with the client's CART instance */
	int  (*dm_init)(struct client *cl) MUST_CHECK;
	void (*dm_fini)(struct client *cl);
};

struct client_attr {
	const char *sys_name;  /**< NULL: "daos_server" */
	const char *agent_dir; /**< of its socket; NULL: $DAOS_AGENT_DRPC_DIR or the default */
	const struct dc_module *const *modules; /**< [module_nr]; borrowed until client_destroy() */
	uint32_t    module_nr;
	uint32_t                       sync_ctx_nr_max; /**< contexts of waiting calls, up to 8; 0: one for each core */

	/** With a provider no agent is asked: what it would tell is given here. */
	const char *provider;
	const char *interface;
	const char *domain;
	struct na_self_world    *world;   /**< provider "self" */
	const struct crt_member *members; /**< [member_nr] */
	uint32_t                 member_nr;
	uint32_t                 group_version; /**< of @members; 0: 1 */
	const d_rank_t          *ms_ranks; /**< [ms_rank_nr] */
	uint32_t                 ms_rank_nr;
	uint32_t                 timeout_s;  /**< of a request; 0: CART's default */
	uint32_t                 ctx_nr_max; /**< network contexts; 0: CART's default */
	const d_iov_t           *cred;       /**< packed Auth.Credential, copied: who the client says it is; NULL: nobody */
	const struct na_secure_attr *guard;      /**< how it gets in where engines want a pass; NULL: they want none */
};

/** Attach to a system. Errors: AGENT_COMM | NOMEM | those of crt_init() and of the modules. */
int client_create(const struct client_attr *attr, struct client **ret_cl) MUST_CHECK;
/** Handles and event queues are void then, calls in flight end with -DER_CANCELED. NULL is fine. */
void client_destroy(struct client *cl);

struct crt *client_crt(struct client *cl);
struct hlc *client_hlc(struct client *cl);
const char *client_sys_name(struct client *cl);
/** Ranks of the management service: a copy, d_rank_list_free(). */
int client_ms_ranks(struct client *cl, d_rank_list_t **ret_ranks) MUST_CHECK;
/**
 * The system's members, to a client that has no agent to ask. Thread safe.
 * Errors: GRPVER it knows newer ones | INVAL | NOMEM; nothing is changed
 */
int client_members_set(struct client *cl, uint32_t version, uint32_t nr, const struct crt_member *members) MUST_CHECK;
/** A rank cannot be reached: ask the agent again where the ranks are. Never waits. */
void client_refresh(struct client *cl);
/** What the agent says, for daos_mgmt_get_sys_info(); freed with dc_sys_info_free(). */
int client_sys_info(struct client *cl, struct daos_sys_info **ret_info) MUST_CHECK;
void dc_sys_info_free(struct daos_sys_info *info);
/** The caller's credential, signed by the agent and packed, or that of client_attr: what connect requests carry; free(). */
int client_request_cred(struct client *cl, d_iov_t *ret_cred) MUST_CHECK;
/** Data of a module. */
void *client_module_data(struct client *cl, enum crt_mod_id mod);
void  client_module_set_data(struct client *cl, enum crt_mod_id mod, void *data);

/** The client_current() of this thread, for tests with several clients in a process; NULL: the default again. */
void client_set_current(struct client *cl);
/** daos_init() and daos_fini(): counted. */
int client_default_init(const struct client_attr *attr) MUST_CHECK;
int client_default_fini(void);
/** daos_reinit(): in a forked child; the inherited client is left alone, it is the parent's. */
int client_default_reinit(const struct client_attr *attr) MUST_CHECK;

/** Have daos_agent close a pool handle when this process, and those forked from it, have ended
 * without doing so; and leave it alone again: it was closed. */
void dc_watch_add(struct client *cl, const uuid_t pool, const uuid_t hdl);
void dc_watch_del(struct client *cl, const uuid_t hdl);

/* ---- contexts ---- */

crt_context_t  daos_task2ctx(tse_task_t *task);
crt_context_t  dc_ctx_crt(struct dc_ctx *dctx);
struct client *dc_ctx_client(struct dc_ctx *dctx);
tse_sched_t   *dc_ctx_sched(struct dc_ctx *dctx);
void dc_ctx_lock(struct dc_ctx *dctx);
void dc_ctx_unlock(struct dc_ctx *dctx);
/**
 * Progress until @cond, called under the lock, holds.
 * @param timeout_us  0: look once; -1: for ever
 * Errors: TIMEDOUT | BUSY called from inside a callback of this context, or on the scheduler of its xstream
 *         CANCELED the context ends
 */
int dc_ctx_wait(struct dc_ctx *dctx, int64_t timeout_us, bool (*cond)(void *arg), void *arg);
/**
 * Give the calling xstream a context of its own: its scheduler progresses it, and waiting calls made in
 * ULTs of the xstream yield the ULT instead of blocking the thread. Events and event queues made in its
 * ULTs belong to it and are used in them only. Called in a ULT; ended in one.
 * Errors: EXIST it has one | NOMEM | those of crt_context_create()
 */
int client_xs_attach(struct client *cl) MUST_CHECK;
/**
 * Calls under way in the calling xstream end with -DER_CANCELED, those made from now on, too, so handles stay
 * until the client ends; events can still be finished. What is left is client_xs_detach(). Harmless when not attached.
 */
void client_xs_cancel(struct client *cl);
/** No ULT of the xstream may be in a call. Its event queues are void then. */
void client_xs_detach(struct client *cl);
/** The calling thread's context for waiting calls; in a ULT its xstream's, if it has one. */
int dc_ctx_of_thread(struct client *cl, struct dc_ctx **ret_dctx) MUST_CHECK;
/** The calling thread uses the context of the client's first thread, which saves the memory and the connections of another. */
void dc_ctx_share_first(struct client *cl);
/** The context that belongs to @sched; for a scheduler of the user that of its xstream, or one of the calling client's. */
struct dc_ctx *dc_sched2dctx(tse_sched_t *sched);

/** Calls fn(arg) once, under the lock, when @delay_ns have passed. Zeroed before its first use. */
struct dc_timer {
	d_list_t link;
	uint64_t at_ns; /**< 0: not armed */
	void   (*fn)(void *arg);
	void    *arg;
};
void dc_timer_arm(struct dc_ctx *dctx, struct dc_timer *timer, uint64_t delay_ns);
void dc_timer_cancel(struct dc_ctx *dctx, struct dc_timer *timer);
