/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Scheduling of requests. CART hands every incoming request of a context to engine_sched_rpc(). The
 * module it belongs to says which pool it is for and what it does to it; without a pool it gets a
 * ULT at once. On a target's xstream the others wait in their user's queue. Pools take turns, and so do the users of a pool:
 *
 *     pool A: ann r1 r4 r7      A starts r1, B starts r2, A starts r5, B starts r3, A starts r4, ...
 *             bob r5            until the credits are used up or all is started
 *     pool B: ann r2 r3
 *
 * When ENGINE_SCHED_QUEUE_NR wait, those who have their share of them are refused (OVERLOAD_RETRY), and ask again after a pause.
 * At twice as many everybody is. Refusing goes on until the queue is much shorter: else each place that becomes free would go to
 * the client that was just answered, which asks again at once, and those that pause would never get in.
 *
 * A started request is a ULT that runs the handler; its record goes back to the free list when it
 * ends. The scheduler is a poller of the xstream: it runs after the network's in every cycle.
 *
 * Under pressure (dss_pressure_set) a pool keeps at most ENGINE_SCHED_UPD_CREDITS updates running;
 * fetches behind a waiting update are started before it. Without pressure a user's order is strict.
 *
 * Invariants, checked by sched_pool_check_invariants():
 *  1. A queued request starts only while inflight_nr < credits. Requests without a pool are counted, but not limited. A paused
 *     request (dss_req_pause()) adds a credit.
 *  2. A user is on its pool's busy_users exactly while it has a queued request. A pool is on busy_pools exactly while it has such a
 *     user.
 *  3. A request's record is on idle_reqs, or on one queue, or held by its ULT, which puts it on `running`.
 *  4. stat.queue_len is the sum of the lengths of all queues.
 *  5. Only its own xstream touches a scheduler.
 * tests/unit/engine/test_engine.c tests the order of requests and the bounds under overload.
 */
#define D_LOGFAC LOG_FAC_SERVER
#include <daos_errno.h>
#include "base/log.h"
#include "engine/engine_internal.h"
#include "platform/platform.h"

enum { SCHED_Q_UPDATE, SCHED_Q_OTHER, SCHED_Q_NR };

struct sched_req {
	d_list_t             link;
	struct engine_sched *sched;
	struct sched_pool   *pool;  /**< NULL: anonymous */
	struct sched_user   *user;  /**< while it is queued */
	crt_rpc_t           *rpc;
	crt_rpc_hdlr_t       hdlr;
	struct ult          *ult; /**< while it is on `running` */
	uint64_t             seq;
	uint64_t             queued_ns;
	int                  queue; /**< SCHED_Q_* */
};

struct sched_user {
	d_list_t           busy_link;
	struct d_hash_node node; /**< in its pool's `others`, unless it is `own` */
	uint64_t           id;
	d_list_t           queues[SCHED_Q_NR];
	uint32_t           queue_len;
	uint32_t           shed_to; /**< it is refused until its queue is so short; 0: it is not */
};

struct sched_pool {
	struct d_hash_node node;
	uuid_t             uuid;
	struct sched_user  own;        /**< whoever comes while it is free: one user at a time costs no allocation */
	struct d_hash      others;     /**< with something queued */
	d_list_t           busy_users; /**< whose turn comes first is first */
	d_list_t           busy_link;
	uint32_t           queue_len, busy_nr;
	uint32_t           upd_inflight_nr, inflight_nr;
	uint64_t           run_ns, shown_ns; /**< used by its requests' ULTs; as far as the metric has it */
	struct d_tm_node  *tm_run;
};

struct sched_slab {
	d_list_t         link;
	struct sched_req reqs[];
};

static bool
pool_key_eq(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	const struct sched_pool *pool = CONTAINER_OF(node, struct sched_pool, node);

	D_ASSERT(key_bytes == sizeof(uuid_t));
	return memcmp(pool->uuid, key, key_bytes) == 0;
}

static bool
user_key_eq(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return memcmp(&CONTAINER_OF(node, struct sched_user, node)->id, key, key_bytes) == 0;
}

/** Checks one pool between two changes of its queues. */
static void
sched_pool_check_invariants(const struct engine_sched *sched, const struct sched_pool *pool)
{
	D_ASSERT(d_list_empty(&pool->busy_link) == (pool->queue_len == 0));
	D_ASSERT(d_list_empty(&pool->busy_users) == (pool->queue_len == 0));
	D_ASSERT(pool->busy_nr == pool->others.node_nr + (pool->own.queue_len > 0));
	D_ASSERT(pool->queue_len <= sched->stat.queue_len && pool->inflight_nr <= sched->stat.inflight_nr);
	D_ASSERT(pool->upd_inflight_nr <= pool->inflight_nr);
}

/* ---- records ---- */

static int
slab_add(struct engine_sched *sched, uint32_t nr)
{
	struct sched_slab *slab = calloc(1, sizeof(*slab) + nr * sizeof(slab->reqs[0]));

	if (slab == NULL)
		return -DER_NOMEM;
	d_list_add(&slab->link, &sched->slabs);
	for (uint32_t i = 0; i < nr; i++)
		d_list_add_tail(&slab->reqs[i].link, &sched->idle_reqs);
	return 0;
}

static struct sched_req *
req_get(struct engine_sched *sched)
{
	struct sched_req *req;

	if (d_list_empty(&sched->idle_reqs) && slab_add(sched, ENGINE_SCHED_PREALLOC_NR / 8) != 0)
		return NULL;
	req = d_list_first(&sched->idle_reqs, struct sched_req, link);
	d_list_del(&req->link);
	return req;
}

static void
req_put(struct engine_sched *sched, struct sched_req *req)
{
	D_ASSERT(req->sched == sched && d_list_empty(&req->link));
	req->rpc = NULL;
	req->pool = NULL;
	/* Last out, first in: its cache lines are warm. */
	d_list_add(&req->link, &sched->idle_reqs);
}

/* ---- users ---- */

static void
user_init(struct sched_user *user, uint64_t id)
{
	*user = (struct sched_user){.id = id};
	d_list_init(&user->busy_link);
	for (int q = 0; q < SCHED_Q_NR; q++)
		d_list_init(&user->queues[q]);
}

/** NULL: it has nothing queued. */
static struct sched_user *
user_find(struct sched_pool *pool, uint64_t id)
{
	struct d_hash_node *node;

	if (pool->own.queue_len > 0 && pool->own.id == id)
		return &pool->own;
	node = pool->others.node_nr == 0 ? NULL : d_hash_find(&pool->others, &id, sizeof(id));
	return node == NULL ? NULL : CONTAINER_OF(node, struct sched_user, node);
}

/** For its first request, which the caller queues at once. */
static struct sched_user *
user_add(struct sched_pool *pool, uint64_t id)
{
	struct sched_user *user = pool->own.queue_len == 0 ? &pool->own : malloc(sizeof(*user));

	if (user == NULL)
		return NULL;
	user_init(user, id);
	if (user != &pool->own && d_hash_insert(&pool->others, &user->node, &user->id, sizeof(user->id)) != 0) {
		free(user);
		return NULL;
	}
	d_list_add_tail(&user->busy_link, &pool->busy_users);
	pool->busy_nr++;
	return user;
}

/** One of its requests was taken: the others come first. */
static void
user_served(struct sched_pool *pool, struct sched_user *user)
{
	d_list_del(&user->busy_link);
	if (--user->queue_len > 0) {
		d_list_add_tail(&user->busy_link, &pool->busy_users);
		return;
	}
	pool->busy_nr--;
	if (user == &pool->own)
		return;
	d_hash_remove(&pool->others, &user->node);
	free(user);
}

/* ---- pools ---- */

#define POOL_METRIC_DIR "sched/xs_%u/pool/" DF_UUID

static void
pool_metric_add(struct engine_sched *sched, struct sched_pool *pool)
{
	int rc = d_tm_add_metric(sched->dx->dx_engine->tm, &pool->tm_run, D_TM_COUNTER, "time requests of the pool ran", "ns",
				 POOL_METRIC_DIR "/run", sched->dx->dx_id, DP_UUID(pool->uuid));

	if (rc != 0)
		D_WARN("xstream %u cannot create the metric of pool " DF_UUID ": " DF_RC, sched->dx->dx_id, DP_UUID(pool->uuid),
		       DP_RC(rc));
}

static void
pool_metric_remove(struct engine_sched *sched, struct sched_pool *pool)
{
	if (pool->tm_run != NULL)
		(void)!d_tm_remove(sched->dx->dx_engine->tm, POOL_METRIC_DIR, sched->dx->dx_id, DP_UUID(pool->uuid));
}

static struct sched_pool *
pool_get(struct engine_sched *sched, const uuid_t uuid)
{
	struct d_hash_node *node = d_hash_find(&sched->pools, uuid, sizeof(uuid_t));
	struct sched_pool  *pool;

	if (node != NULL)
		return CONTAINER_OF(node, struct sched_pool, node);
	pool = calloc(1, sizeof(*pool));
	if (pool == NULL)
		return NULL;
	uuid_copy(pool->uuid, uuid);
	d_hash_init(&pool->others, user_key_eq);
	d_list_init(&pool->busy_users);
	d_list_init(&pool->busy_link);
	if (d_hash_insert(&sched->pools, &pool->node, uuid, sizeof(uuid_t)) != 0) {
		free(pool);
		return NULL;
	}
	pool_metric_add(sched, pool);
	return pool;
}

static void
pool_drop_if_unused(struct engine_sched *sched, struct sched_pool *pool)
{
	if (pool->queue_len > 0 || pool->inflight_nr > 0 ||
	    sched->pools.node_nr <= ENGINE_SCHED_POOL_NR_INIT)
		return;
	d_hash_remove(&sched->pools, &pool->node);
	pool_metric_remove(sched, pool);
	d_hash_fini(&pool->others);
	free(pool);
}

static struct sched_req *
queue_first(struct sched_user *user, int queue)
{
	return d_list_first(&user->queues[queue], struct sched_req, link);
}

static bool
pool_may_update(struct engine_sched *sched, struct sched_pool *pool)
{
	struct engine *eng = sched->dx->dx_engine;

	if (eng->pressure_fn == NULL || pool->upd_inflight_nr < ENGINE_SCHED_UPD_CREDITS)
		return true;
	return eng->pressure_fn(sched->dx, pool->uuid, eng->pressure_arg) == DSS_PRESSURE_NONE;
}

/** The oldest request of @user that may start now, or NULL. */
static struct sched_req *
user_peek(struct engine_sched *sched, struct sched_pool *pool, struct sched_user *user)
{
	struct sched_req *upd = queue_first(user, SCHED_Q_UPDATE);
	struct sched_req *other = queue_first(user, SCHED_Q_OTHER);

	if (upd == NULL)
		return other;
	if (!pool_may_update(sched, pool)) {
		sched->stat.throttled_nr++;
		d_tm_inc_counter(sched->tm_throttled, 1);
		return other;
	}
	return other == NULL || upd->seq < other->seq ? upd : other;
}

static struct sched_req *
pool_peek(struct engine_sched *sched, struct sched_pool *pool)
{
	struct sched_user *user;

	d_list_for_each(user, &pool->busy_users, busy_link) {
		struct sched_req *req = user_peek(sched, pool, user);

		if (req != NULL)
			return req;
	}
	return NULL;
}

static void
queue_take(struct engine_sched *sched, struct sched_req *req)
{
	struct sched_pool *pool = req->pool;

	D_ASSERT(sched->stat.queue_len > 0 && pool->queue_len > 0);
	d_list_del(&req->link);
	sched->stat.queue_len--;
	d_tm_set_gauge(sched->tm_queue_len, sched->stat.queue_len);
	user_served(pool, req->user);
	if (--pool->queue_len == 0) {
		d_list_del(&pool->busy_link);
		sched->busy_nr--;
	}
	sched_pool_check_invariants(sched, pool);
}

/* ---- policies ---- */

/** Pools take turns, and their users; each one's requests in the order of their arrival. */
static struct sched_req *
policy_fifo_next(struct engine_sched *sched)
{
	struct sched_pool *pool, *tmp;

	d_list_for_each_safe(pool, tmp, &sched->busy_pools, busy_link) {
		struct sched_req *req = pool_peek(sched, pool);

		if (req == NULL)
			continue;
		d_list_del(&pool->busy_link);
		d_list_add_tail(&pool->busy_link, &sched->busy_pools);
		return req;
	}
	return NULL;
}

/** The order of arrival, whatever the pool; users are not told apart. */
static struct sched_req *
policy_arrival_next(struct engine_sched *sched)
{
	struct sched_req  *oldest = NULL;
	struct sched_pool *pool;

	d_list_for_each(pool, &sched->busy_pools, busy_link) {
		struct sched_req *req = pool_peek(sched, pool);

		if (req != NULL && (oldest == NULL || req->seq < oldest->seq))
			oldest = req;
	}
	return oldest;
}

static const struct sched_policy policies[] = {
	{"fifo", policy_fifo_next, .by_user = true},
	{"arrival", policy_arrival_next},
};

static const struct sched_policy *
policy_of_env(void)
{
	const char *name = getenv("DAOS_SCHED_POLICY");

	for (size_t i = 0; name != NULL && i < ARRAY_NR(policies); i++) {
		if (strcmp(name, policies[i].name) == 0)
			return &policies[i];
	}
	if (name != NULL)
		D_WARN("DAOS_SCHED_POLICY=%s is not known (fifo, arrival); using %s", name,
		       policies[0].name);
	return &policies[0];
}

/* ---- running ---- */

static void
request_ended(struct engine_sched *sched, struct sched_req *req)
{
	struct sched_pool *pool = req->pool;

	D_ASSERT(sched->stat.inflight_nr > 0);
	sched->stat.inflight_nr--;
	if (pool != NULL) {
		D_ASSERT(pool->inflight_nr > 0);
		pool->inflight_nr--;
		if (req->queue == SCHED_Q_UPDATE)
			pool->upd_inflight_nr--;
		d_tm_inc_counter(pool->tm_run, pool->run_ns - pool->shown_ns);
		pool->shown_ns = pool->run_ns;
		sched_pool_check_invariants(sched, pool);
		pool_drop_if_unused(sched, pool);
	}
	req_put(sched, req);
	if (sched->drained != NULL && sched->stat.inflight_nr == 0 && sched->stat.queue_len == 0)
		ult_eventual_set(sched->drained, 0);
}

MAY_YIELD static void
request_ult(void *arg)
{
	struct sched_req *req = arg;

	if (req->pool != NULL)
		ult_bill(&req->pool->run_ns);
	req->ult = ult_self();
	req->seq = req->sched->seq++;
	d_list_add_tail(&req->link, &req->sched->running);
	req->hdlr(req->rpc);
	d_list_del(&req->link);
	crt_req_decref(req->rpc);
	ult_bill(NULL); /* the pool may go with its last request */
	request_ended(req->sched, req);
}

static int
request_start(struct engine_sched *sched, struct sched_req *req)
{
	enum ult_pool upool = req->pool != NULL || req->queue == SCHED_Q_UPDATE ? ULT_POOL_IO : ULT_POOL_GENERIC;
	int           rc;

	sched->stat.inflight_nr++;
	if (req->pool != NULL) {
		req->pool->inflight_nr++;
		if (req->queue == SCHED_Q_UPDATE)
			req->pool->upd_inflight_nr++;
	}
	rc = ult_create(NULL, upool, request_ult, req, 0, NULL);
	if (rc != 0) {
		sched->stat.inflight_nr--;
		if (req->pool != NULL) {
			req->pool->inflight_nr--;
			if (req->queue == SCHED_Q_UPDATE)
				req->pool->upd_inflight_nr--;
		}
	}
	return rc;
}

static void
note_wait(struct engine_sched *sched, const struct sched_req *req)
{
	uint64_t waited_ns = plat_now_ns() - req->queued_ns;

	sched->stat.wait_ns_sum += waited_ns;
	sched->stat.wait_ns_max = MAX_OF(sched->stat.wait_ns_max, waited_ns);
}

/** One cycle: start what the policy names while there are credits. Returns how many started. */
static int
process_all(void *arg)
{
	struct engine_sched *sched = arg;
	int                  started = 0;

	if (sched->stat.queue_len == 0)
		return 0;
	sched->stat.cycle_nr++;
	sched->throttled = false;
	while (sched->stat.queue_len > 0 && sched->stat.inflight_nr < sched->credits) {
		struct sched_req *req = sched->policy->next(sched);

		if (req == NULL) {
			sched->throttled = true;
			break;
		}
		if (request_start(sched, req) != 0)
			break; /* no memory for a stack: it stays queued, in its place */
		note_wait(sched, req);
		queue_take(sched, req);
		started++;
	}
	return started;
}

/** May the xstream block? Running requests make room when they end, and that is a cycle of its own. */
static bool
nothing_to_start(void *arg)
{
	struct engine_sched *sched = arg;

	return sched->stat.queue_len == 0 || sched->stat.inflight_nr >= sched->credits ||
	       (sched->throttled && sched->stat.inflight_nr > 0);
}

static bool
is_shedding(uint32_t *shed_to, uint32_t queue_len)
{
	if (queue_len <= *shed_to)
		*shed_to = 0;
	return *shed_to != 0;
}

/** @user: NULL if it has nothing queued. */
static bool
has_room(struct engine_sched *sched, const struct sched_pool *pool, struct sched_user *user)
{
	if (is_shedding(&sched->shed_to, sched->stat.queue_len) || (user != NULL && is_shedding(&user->shed_to, user->queue_len)))
		return false;
	if (LIKELY(sched->stat.queue_len < ENGINE_SCHED_QUEUE_NR))
		return true;
	if (sched->stat.queue_len >= 2 * ENGINE_SCHED_QUEUE_NR) {
		sched->shed_to = ENGINE_SCHED_QUEUE_NR;
		return false;
	}
	if (user == NULL || user->queue_len < ENGINE_SCHED_QUEUE_NR / sched->busy_nr / pool->busy_nr)
		return true;
	user->shed_to = user->queue_len / 2;
	return false;
}

/** Errors: OVERLOAD_RETRY | NOMEM */
static int
enqueue(struct engine_sched *sched, struct sched_pool *pool, uint64_t user_id, struct sched_req *req)
{
	struct sched_user *user = user_find(pool, user_id);

	if (!has_room(sched, pool, user)) {
		sched->stat.refused_nr++;
		d_tm_inc_counter(sched->tm_refused, 1);
		return -DER_OVERLOAD_RETRY;
	}
	if (user == NULL && (user = user_add(pool, user_id)) == NULL)
		return -DER_NOMEM;
	req->seq = sched->seq++;
	req->queued_ns = plat_now_ns();
	req->pool = pool;
	req->user = user;
	d_list_add_tail(&req->link, &user->queues[req->queue]);
	user->queue_len++;
	if (pool->queue_len++ == 0) {
		d_list_add_tail(&pool->busy_link, &sched->busy_pools);
		sched->busy_nr++;
	}
	sched->stat.queued_nr++;
	sched->stat.queue_len++;
	d_tm_set_gauge(sched->tm_queue_len, sched->stat.queue_len);
	sched->stat.queue_len_max = MAX_OF(sched->stat.queue_len_max, sched->stat.queue_len);
	sched_pool_check_invariants(sched, pool);
	return 0;
}

static int
refusal(const struct engine *eng)
{
	switch (atomic_load_explicit(&eng->state, memory_order_acquire)) {
	case ENGINE_RUNNING:
		return 0;
	case ENGINE_STARTING:
		return -DER_AGAIN;
	default:
		return -DER_SHUTDOWN;
	}
}

int
engine_sched_rpc(crt_context_t ctx, crt_rpc_t *rpc, crt_rpc_hdlr_t hdlr, void *arg)
{
	struct engine_sched     *sched = arg;
	struct engine           *eng = sched->dx->dx_engine;
	const struct dss_module *mod = eng->mod_by_id[CRT_OPC_MOD(rpc->cr_opc)];
	struct dss_req_attr      attr = {.kind = DSS_REQ_OTHER};
	struct sched_pool       *pool;
	struct sched_req        *req;
	int                      rc = refusal(eng);

	D_ASSERT(dss_self() == sched->dx);
	if (rc != 0)
		return rc;
	req = req_get(sched);
	if (req == NULL)
		return -DER_NOMEM;
	d_tm_inc_counter(sched->tm_requests, 1);
	req->sched = sched;
	req->rpc = rpc;
	req->hdlr = hdlr;
	attr.waits = sched->stat.queue_len + sched->stat.inflight_nr >= sched->credits || sched->throttled;
	if (sched->queues && mod != NULL && mod->sm_req_attr != NULL)
		mod->sm_req_attr(rpc, &attr);
	req->queue = attr.kind == DSS_REQ_UPDATE ? SCHED_Q_UPDATE : SCHED_Q_OTHER;
	D_DEBUG("%s: xstream %u: request %x: %s", eng->name, sched->dx->dx_id, rpc->cr_opc,
		uuid_is_null(attr.pool) ? "a ULT at once" : "queued for its pool");
	if (uuid_is_null(attr.pool)) {
		req->pool = NULL;
		sched->stat.direct_nr++;
		rc = request_start(sched, req);
	} else {
		pool = pool_get(sched, attr.pool);
		rc = pool == NULL ? -DER_NOMEM : enqueue(sched, pool, sched->policy->by_user ? attr.user : 0, req);
		if (rc != 0 && pool != NULL)
			pool_drop_if_unused(sched, pool);
	}
	if (rc != 0)
		req_put(sched, req);
	return rc; /* 0: the reference that came with the call is the ULT's */
}

/* ---- life ---- */

static void
metrics_add(struct engine_sched *sched)
{
	struct d_tm *tm = sched->dx->dx_engine->tm;
	uint32_t     id = sched->dx->dx_id;

	if (d_tm_add_metric(tm, &sched->tm_requests, D_TM_COUNTER, "requests received", "requests",
			    "sched/xs_%u/requests", id) != 0 ||
	    d_tm_add_metric(tm, &sched->tm_queue_len, D_TM_STATS_GAUGE, "requests waiting for their turn", "requests",
			    "sched/xs_%u/queue_len", id) != 0 ||
	    d_tm_add_metric(tm, &sched->tm_throttled, D_TM_COUNTER, "updates passed over for want of space", "updates",
			    "sched/xs_%u/throttled", id) != 0 ||
	    d_tm_add_metric(tm, &sched->tm_refused, D_TM_COUNTER, "requests refused because too many wait", "requests",
			    "sched/xs_%u/refused", id) != 0)
		D_WARN("xstream %u runs without some of its metrics", id);
}

int
engine_sched_init(struct engine_sched *sched, struct dss_xstream *dx, bool queues)
{
	int rc;

	memset(sched, 0, sizeof(*sched));
	sched->dx = dx;
	sched->queues = queues;
	sched->credits = ENGINE_SCHED_CREDITS;
	sched->policy = policy_of_env();
	d_list_init(&sched->busy_pools);
	d_list_init(&sched->idle_reqs);
	d_list_init(&sched->running);
	d_list_init(&sched->slabs);
	d_list_init(&sched->poller.link);
	d_hash_init(&sched->pools, pool_key_eq);
	rc = slab_add(sched, queues ? ENGINE_SCHED_PREALLOC_NR : ENGINE_SCHED_PREALLOC_NR / 32);
	if (rc != 0)
		return rc;
	metrics_add(sched);
	sched->poller.name = "sched";
	sched->poller.poll = process_all;
	sched->poller.arm = nothing_to_start;
	sched->poller.fd = -1;
	sched->poller.arg = sched;
	ult_poller_add(&sched->poller);
	return 0;
}

static int
pool_free(struct d_hash_node *node, void *arg)
{
	struct engine_sched *sched = arg;
	struct sched_pool   *pool = CONTAINER_OF(node, struct sched_pool, node);

	D_ASSERT(pool->queue_len == 0 && pool->inflight_nr == 0);
	d_hash_remove(&sched->pools, node);
	d_hash_fini(&pool->others);
	free(pool);
	return 0;
}

void
engine_sched_fini(struct engine_sched *sched)
{
	struct sched_slab *slab, *tmp;

	if (sched->dx == NULL)
		return;
	D_ASSERT(sched->stat.queue_len == 0 && sched->stat.inflight_nr == 0);
	ult_poller_del(&sched->poller);
	(void)d_hash_foreach(&sched->pools, pool_free, sched);
	d_hash_fini(&sched->pools);
	d_list_for_each_safe(slab, tmp, &sched->slabs, link)
		free(slab);
	sched->dx = NULL;
}

MAY_YIELD int
engine_sched_drain(void *arg)
{
	struct engine_sched *sched = arg;
	struct ult_eventual  drained;

	D_ASSERT(sched->drained == NULL);
	if (sched->dx == NULL || (sched->stat.inflight_nr == 0 && sched->stat.queue_len == 0))
		return 0;
	ult_eventual_init(&drained);
	sched->drained = &drained;
	(void)ult_eventual_wait(&drained);
	sched->drained = NULL;
	return 0;
}

struct ult *
engine_sched_oldest(const struct engine_sched *sched, crt_opcode_t *ret_opc, uint64_t *ret_seq)
{
	const struct sched_req *req = d_list_first(&sched->running, struct sched_req, link);

	if (req == NULL)
		return NULL;
	*ret_opc = req->rpc->cr_opc;
	*ret_seq = req->seq;
	return req->ult;
}

void
dss_sched_stat(struct dss_xstream *dx, struct dss_sched_stat *stat)
{
	struct engine_xs *exs = CONTAINER_OF(dx, struct engine_xs, pub);

	*stat = exs->sched.stat;
}

static struct engine_sched *
sched_self(void)
{
	D_ASSERT_TGT_XS();
	return &CONTAINER_OF(dss_self(), struct engine_xs, pub)->sched;
}

bool
dss_req_pause(void)
{
	struct engine_sched *sched = sched_self();

	if (sched->credits == ENGINE_SCHED_CREDITS + ENGINE_SCHED_PAUSED_NR)
		return false;
	sched->credits++;
	return true;
}

void
dss_req_resume(void)
{
	struct engine_sched *sched = sched_self();

	D_ASSERT(sched->credits > ENGINE_SCHED_CREDITS);
	sched->credits--;
}

void
dss_pressure_set(struct engine *eng, dss_pressure_fn_t fn, void *arg)
{
	eng->pressure_fn = fn;
	eng->pressure_arg = arg;
}
