/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Requests of a task, and calls of replicated services. */
#pragma once

#include <pthread.h>
#include <daos_task.h>
#include "cart/crt.h"

struct dtx_id;

/** A request in the task's context. */
int dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, crt_opcode_t opc,
		  crt_rpc_t **ret_rpc) MUST_CHECK;
/**
 * Sees the outcome of a request. @rc is the transport's; cr_output is valid on 0, until this
 * returns. Returns the result, which ends the task.
 */
typedef int (*dc_rpc_done_t)(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg);
/** Send a request once and end the task with what @done makes of it. Takes the request. */
int dc_rpc_send_task(tse_task_t *task, crt_rpc_t *rpc, dc_rpc_done_t done, void *arg);

/* ---- replicated services: find the leader, retry ---- */

/** What is known of a service. Thread safe. */
struct dc_svc {
	pthread_mutex_t ds_lock;
	d_rank_list_t  *ds_ranks;  /**< its replicas */
	d_rank_t        ds_leader; /**< last known; CRT_NO_RANK: not known */
	uint64_t        ds_term;   /**< of that leader */
	d_rank_t        ds_silent; /**< did not answer last; others may call it their leader still. CRT_NO_RANK: none */

	/** Puts the name of a call into its request; NULL: such requests have none. */
	void (*ds_name)(crt_rpc_t *rpc, const struct dtx_id *op);
	/** Some rank that may know today's replicas, once a round, when none of @ds_ranks leads on; NULL: there is none. */
	d_rank_t (*ds_other)(struct dc_svc *svc);
	/** Presents the user's present groups, in the context of @task. @cb runs exactly once. It may be NULL. */
	void (*ds_renew)(struct dc_svc *svc, tse_task_t *task, void (*cb)(void *arg, int rc), void *arg);
	uuid_t   ds_who;  /**< names are made of it and of a time that grows */
	uint64_t ds_time; /**< the service's, HLC, as heard at ds_time_ns; 0: nothing heard yet */
	uint64_t ds_time_ns;
	uint64_t ds_last; /**< of the last name */

	/** The service's last time minus plat_now_ns() then, in units of epochs. Unlike ds_time, it can go back. 0: none yet */
	_Atomic uint64_t ds_origin;
};
int  dc_svc_init(struct dc_svc *svc, const d_rank_list_t *ranks) MUST_CHECK;
void dc_svc_fini(struct dc_svc *svc);
/** Replace the replicas. */
int  dc_svc_set_ranks(struct dc_svc *svc, const d_rank_list_t *ranks) MUST_CHECK;
/** A reply says that @leader leads since @term; older news is ignored. */
void dc_svc_hint(struct dc_svc *svc, d_rank_t leader, uint64_t term);
/** Copy of the replicas, d_rank_list_free(). */
int  dc_svc_ranks(struct dc_svc *svc, d_rank_list_t **ret_ranks) MUST_CHECK;
d_rank_t dc_svc_leader(struct dc_svc *svc);
/** Is ds_renew worth a try after -DER_NO_PERM? Only an agent gives a client other groups than before. */
bool dc_svc_may_renew(const struct dc_svc *svc, tse_task_t *task);

/** A leader hint as found in a reply; hint_valid false: none. */
struct dc_svc_reply {
	bool     hint_valid;
	d_rank_t hint_rank;
	uint64_t hint_term;
	bool     begun; /**< it may have been carried out */
	uint64_t time;  /**< HLC of the service; 0: not told */
};
/** A call of a service. The struct and @in are copied, what they point to is borrowed until @done. */
struct dc_svc_call {
	struct dc_svc *svc;
	crt_opcode_t   opc;
	uint32_t       timeout_s; /**< overall; 0: DC_SVC_TIMEOUT_S */
	bool           may_wait;  /**< it has no overall limit while client_waits() */
	bool           may_repeat; /**< it does no harm if it is carried out twice, so it can take a new name at any time */
	bool           may_renew;  /**< after -DER_NO_PERM, it uses ds_renew and tries once more */
	bool           is_quiet;   /**< its caller tries again, so giving up is not logged as an error */
	const void    *in;        /**< the struct of the request's input, copied for each attempt */
	size_t         in_bytes;
	/**
	 * The service may itself wait so long for others, and its silence then says nothing of its health. So a request that has
	 * timed out is resent at once. If the leader says that it is still working on it, one attempt gets this time, and a new
	 * name. It must therefore do no harm to carry the call out twice. 0: the service waits for nobody.
	 */
	uint32_t work_s;
	/**
	 * The service's own result in a reply; fill in @ret_reply if it hints at a leader.
	 * Results that say "elsewhere" or "later" (daos_rc_ask_again()) are retried, others end it.
	 */
	int (*result)(crt_rpc_t *rpc, void *arg, struct dc_svc_reply *ret_reply);
	/** @rpc is NULL when @rc comes from no reply. Its value ends the task. May be NULL. */
	dc_rpc_done_t done;
	void         *arg;
};
#define DC_SVC_TIMEOUT_S       30 /**< default of a whole call */
#define DC_SVC_TRY_TIMEOUT_S   10 /**< of one attempt */
#define DC_SVC_FIRST_TIMEOUT_S 3  /**< of the first one: it may go to a leader that was cut off, */
#define DC_SVC_AGAIN_TIMEOUT_S 1  /**< and of some that go there again */
#define DC_SVC_AGAIN_NR        10
/**
 * Call a service with tag 0 of its leader: try the leader known, then each replica, with growing
 * pauses between rounds, until one answers for good or time is up. A request may arrive several times: it has to be
 * idempotent, or to carry the name the call has (ds_name).
 * Ends @task in any case, @done included; the return value is 0, or its result if memory is out.
 */
int  dc_svc_call(tse_task_t *task, const struct dc_svc_call *call);
