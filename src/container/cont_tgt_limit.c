/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Limits of operations and bytes a second, a target's side. A request of a client passes the gate of its container, then that of
 * the pool. A gate lets requests through while it has credit, and asks the pool's service for more when that is used up:
 *
 *     credit used up --> ask: what is owed, what is wanted --> granted, after a wait --> timer --> credit
 *
 * So the limit is that of all targets together, however the load is spread. How many bytes a request moves is known when it
 * ends: it pays the recent average when it passes, and the difference then. What exceeds the credit is owed.
 *
 * While the service does not answer, a target grants itself an equal share of the limit.
 *
 * A request waits at most HOLD_NS, less than any client's timeout, and then its client is told to ask again. It has no epoch yet
 * and holds nothing but its handle, so nothing else waits for it. Users take turns.
 *
 * Invariants, checked by gate_check_invariants():
 *  1. Only the target's xstream touches this state.
 *  2. Each waiting user has a line, and no line is empty. Together the lines hold at most WAITER_NR requests. Requests wait only
 *     while the gate lacks credit.
 *  3. A gate exists until its container is destroyed, which waits for all handles and so for all waiters. The reason is that limits
 *     set on a closed container must outlast an older open that is still in flight. A ULT that yields without a handle looks the
 *     gate up again.
 * tests/system/test_overload.py sets and changes limits under load.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/invariants.h"
#include "base/log.h"
#include "container/cont_internal.h"
#include "platform/platform.h"
#include "pool/pool_metrics.h"

#define HOLD_NS       (500 * NSEC_PER_MSEC)
#define WAITER_NR     256u
#define CROWDED_NS    NSEC_PER_SEC /**< who was sent away is back by then */
#define ASK_TIMEOUT_S 1
#define OVERDUE_NS    (250 * NSEC_PER_MSEC) /**< the service does not answer */
#define SHUN_NS       NSEC_PER_SEC          /**< it is not asked again for so long after a failure */

struct line {
	d_list_t link; /**< gate.lines */
	uint64_t user;
	d_list_t waiters;
	uint32_t waiter_nr;
	uint32_t shed_to; /**< it was too long, and takes nobody until it is so short (see engine_sched.c); 0: it takes them */
};

struct waiter {
	d_list_t            link;
	struct line        *line;  /**< NULL: it was answered */
	uint64_t            bytes; /**< that it has paid */
	int                 rc;
	struct ult_eventual answered;
};

struct gate {
	d_list_t            link; /**< cont_tgt.gates */
	struct cont_tgt    *tgt;
	uuid_t              cont; /**< null: of the pool */
	struct cont_limits  limits;
	int64_t             credit[CONT_MEASURE_NR]; /**< negative: owed */
	struct cont_amounts due;                     /**< becomes credit with the timer */
	struct ult_timer    timer;
	bool                is_due, asking;
	uint64_t            asked_ns, failed_ns; /**< the latter is 0 once the service has answered again */
	struct cont_amounts used;                /**< since @used_ns, when it last ran out */
	uint64_t            used_ns[CONT_MEASURE_NR];
	uint64_t            mean_bytes; /**< of recent requests */
	struct cont_ledger  own;        /**< while the service does not answer */
	d_list_t            lines;      /**< whose turn comes first is first */
	uint32_t            waiter_nr;
	uint64_t            shed_ns; /**< when there was last no room for one more */
};

static const uuid_t of_pool;

static struct gate *
gate_find(struct cont_tgt *tgt, const uuid_t cont)
{
	struct gate *gate;

	d_list_for_each(gate, &tgt->gates, link)
		if (memcmp(gate->cont, cont, sizeof(uuid_t)) == 0)
			return gate;
	return NULL;
}

static bool
has_limit(const struct cont_limits *limits)
{
	return limits->rates[CONT_OPS] != 0 || limits->rates[CONT_BYTES] != 0;
}

/* ---- credit ---- */

static bool
lacks(const struct gate *gate, enum cont_measure m)
{
	return gate->limits.rates[m] != 0 && gate->credit[m] <= 0;
}

static bool
is_open(const struct gate *gate)
{
	return !lacks(gate, CONT_OPS) && !lacks(gate, CONT_BYTES);
}

/** @amount negative: give it back. */
static void
pay(struct gate *gate, enum cont_measure m, int64_t amount)
{
	if (gate->limits.rates[m] == 0)
		return;
	gate->credit[m] -= amount;
	if (amount > 0)
		gate->used.of[m] += amount;
}

/** Returns the bytes that it has paid. */
static uint64_t
let_through(struct gate *gate)
{
	D_ASSERT(is_open(gate));
	pay(gate, CONT_OPS, 1);
	pay(gate, CONT_BYTES, gate->mean_bytes);
	return gate->mean_bytes;
}

static void
answer(struct gate *gate, struct waiter *waiter, int rc)
{
	struct line *line = waiter->line;

	D_ASSERT(line->waiter_nr > 0 && line->waiter_nr <= gate->waiter_nr);
	d_list_del(&waiter->link);
	gate->waiter_nr--;
	if (--line->waiter_nr == 0) {
		d_list_del(&line->link);
		free(line);
	}
	waiter->line = NULL;
	waiter->rc = rc;
	ult_eventual_set(&waiter->answered, 0);
}

/** Its user comes last from then on. */
static struct waiter *
next_waiter(struct gate *gate)
{
	struct line *line = d_list_first(&gate->lines, struct line, link);

	d_list_del(&line->link);
	d_list_add_tail(&line->link, &gate->lines);
	return d_list_first(&line->waiters, struct waiter, link);
}

/** What so many requests are likely to cost; at least 1. */
static uint64_t
worth_of(const struct gate *gate, enum cont_measure m, uint32_t nr)
{
	return MAX_OF(nr, 1u) * (m == CONT_OPS ? 1 : MAX_OF(gate->mean_bytes, 1ul));
}

/** What is used up: the debt is cleared, for whoever books it. Wanted is enough for a slice, and for all who wait. */
static void
reckon(struct gate *gate, struct cont_amounts *ret_owed, struct cont_amounts *ret_wanted)
{
	uint64_t now = plat_now_ns();

	*ret_owed = *ret_wanted = (struct cont_amounts){0};
	for (int m = 0; m < CONT_MEASURE_NR; m++) {
		uint64_t lasted_ns = MAX_OF(now - gate->used_ns[m], CONT_LIMIT_SLICE_NS / 2);
		uint64_t usual = (unsigned __int128)gate->used.of[m] * CONT_LIMIT_SLICE_NS / lasted_ns;

		if (!lacks(gate, m))
			continue;
		ret_owed->of[m] = -gate->credit[m];
		ret_wanted->of[m] = MAX_OF(usual, worth_of(gate, m, gate->waiter_nr));
		gate->credit[m] = 0;
		gate->used.of[m] = 0;
		gate->used_ns[m] = now;
	}
}

static void
granted(struct gate *gate, const struct cont_amounts *amounts, uint64_t wait_ns)
{
	for (int m = 0; m < CONT_MEASURE_NR; m++)
		gate->due.of[m] += MIN_OF(amounts->of[m], gate->limits.rates[m]);
	gate->is_due = true;
	ult_timer_arm(&gate->timer, wait_ns);
}

static void
grant_own_share(struct gate *gate, const struct cont_amounts *owed, struct cont_amounts *wanted)
{
	struct pool_map *map = ds_pool_map_get(gate->tgt->pool->spc_pool);
	uint32_t         share_nr = map == NULL ? 1 : MAX_OF(pool_map_count(map, PO_ST_SERVES), 1u);
	uint64_t         wait_ns = cont_limit_book(&gate->own, &gate->limits, share_nr, plat_now_ns(), owed, wanted);

	pool_map_decref(map);
	granted(gate, wanted, wait_ns);
}

/* ---- asking the service ---- */

struct ask {
	struct ds_pool_child    *child; /**< a reference */
	struct cont_limit_ask_in in;
};

static void gate_set(struct gate *gate, const struct cont_limits *limits);
static void gate_step(struct gate *gate);

/** @out NULL: there was no answer. */
static void
ask_ended(struct gate *gate, struct cont_limit_ask_in *in, const struct cont_limit_ask_out *out)
{
	if (out != NULL)
		gate_set(gate, &out->limits);
	gate->asking = false;
	gate->failed_ns = out == NULL ? plat_now_ns() : 0;
	if (out == NULL) {
		grant_own_share(gate, &in->owed, &in->wanted);
	} else if (memcmp(out->limits.rates, gate->limits.rates, sizeof(gate->limits.rates)) == 0) {
		granted(gate, &out->granted, out->wait_ns);
	} else { /* by limits that were changed since: ask again in a moment */
		granted(gate, &(struct cont_amounts){0}, CONT_LIMIT_SLICE_NS / 10);
	}
}

MAY_YIELD static void
ask_ult(void *arg)
{
	struct ask      *ask = arg;
	struct cont_tgt *tgt = ask->child->spc_cont_data;
	crt_rpc_t       *rpc = NULL;
	d_rank_list_t   *ranks;
	struct gate     *gate;
	int              rc = ds_pool_svc_ranks(ask->child->spc_pool, &ranks);

	if (rc == 0) {
		rc = ds_pool_svc_call(ranks, CONT_OPC(CONT_LIMIT_ASK), &ask->in, sizeof(ask->in), ASK_TIMEOUT_S, &rpc);
		d_rank_list_free(ranks);
	}
	gate = gate_find(tgt, ask->in.cont.b);
	if (gate != NULL)
		ask_ended(gate, &ask->in, rc == 0 ? rpc->cr_output : NULL);
	if (rc == 0)
		crt_req_decref(rpc);
	ds_pool_child_put(ask->child);
	free(ask);
}

static int
ask_begin(struct gate *gate, const struct cont_amounts *owed, const struct cont_amounts *wanted)
{
	struct ask *ask = malloc(sizeof(*ask));

	if (ask == NULL)
		return -DER_NOMEM;
	*ask = (struct ask){.child = gate->tgt->pool, .in = {.owed = *owed, .wanted = *wanted}};
	uuid_copy(ask->in.pool.b, ask->child->spc_pool->sp_uuid);
	uuid_copy(ask->in.cont.b, gate->cont);
	if (ult_create(NULL, ULT_POOL_GENERIC, ask_ult, ask, 0, NULL) != 0) {
		free(ask);
		return -DER_NOMEM;
	}
	ask->child->spc_ref++;
	gate->asking = true;
	gate->asked_ns = plat_now_ns();
	ult_timer_arm(&gate->timer, gate->failed_ns == 0 ? OVERDUE_NS : 0); /* nothing is due: it only looks again */
	return 0;
}

/** See to it that more credit is on its way. */
static void
refill(struct gate *gate)
{
	uint64_t            now = plat_now_ns();
	bool                shunned = gate->failed_ns != 0 && now - gate->failed_ns < SHUN_NS;
	bool                awaited = gate->asking && gate->failed_ns == 0 && now - gate->asked_ns < OVERDUE_NS;
	struct cont_amounts owed, wanted;

	D_ASSERT(!is_open(gate));
	if (gate->is_due || awaited || gate->tgt->stopping)
		return;
	reckon(gate, &owed, &wanted);
	if (gate->asking || shunned || ask_begin(gate, &owed, &wanted) != 0)
		grant_own_share(gate, &owed, &wanted);
}

/** Checks a gate after gate_step() has admitted all requests that it can. */
static void
gate_check_invariants(const struct gate *gate)
{
	const struct line *line;
	uint32_t           waiter_nr = 0;

	D_ASSERT(gate->waiter_nr <= WAITER_NR);
	D_ASSERT(gate->waiter_nr == 0 || !is_open(gate));
	d_list_for_each(line, &gate->lines, link) {
		D_ASSERT(line->waiter_nr > 0 && !d_list_empty(&line->waiters));
		waiter_nr += line->waiter_nr;
	}
	D_ASSERT(waiter_nr == gate->waiter_nr);
}

/** After credit, limits or waiters have changed. Debts are booked at once: no further request may come to this target. */
static void
gate_step(struct gate *gate)
{
	D_ASSERT_TGT_XS();
	while (gate->waiter_nr > 0 && is_open(gate)) {
		struct waiter *waiter = next_waiter(gate);

		waiter->bytes = let_through(gate);
		answer(gate, waiter, 0);
	}
	if (!is_open(gate) && (gate->waiter_nr > 0 || gate->credit[CONT_BYTES] < 0))
		refill(gate);
	D_CHECK_INVARIANTS(gate_check_invariants(gate));
}

/**
 * While lines are too long what is due comes in portions, at the limit's rate. All at once it would empty them, and be used up by
 * clients that were just answered, before those that were sent away are back.
 */
static void
due_now(void *arg)
{
	struct gate *gate = arg;
	bool         crowded = gate->shed_ns != 0 && plat_now_ns() - gate->shed_ns < CROWDED_NS;
	uint64_t     next_ns = 0;

	gate->is_due = false;
	for (int m = 0; m < CONT_MEASURE_NR; m++) {
		uint64_t portion = crowded ? MIN_OF(gate->due.of[m], worth_of(gate, m, WAITER_NR / 4)) : gate->due.of[m];

		gate->credit[m] += portion;
		gate->due.of[m] -= portion;
		if (gate->due.of[m] == 0)
			continue;
		gate->is_due = true;
		next_ns = MAX_OF(next_ns, (uint64_t)(1e9 * portion / gate->limits.rates[m]));
	}
	if (gate->is_due)
		ult_timer_arm(&gate->timer, next_ns);
	gate_step(gate);
}

/* ---- gates come and go ---- */

static void
note_limited(struct cont_tgt *tgt)
{
	struct gate *gate;

	tgt->pool->spc_limited = false;
	d_list_for_each(gate, &tgt->gates, link)
		tgt->pool->spc_limited |= has_limit(&gate->limits);
}

/** Under new limits it begins anew, without credit or debt. */
static void
gate_set(struct gate *gate, const struct cont_limits *limits)
{
	bool same = memcmp(limits->rates, gate->limits.rates, sizeof(limits->rates)) == 0;

	if (limits->version <= gate->limits.version)
		return;
	gate->limits = *limits;
	if (same)
		return;
	ult_timer_cancel(&gate->timer);
	gate->is_due = false;
	gate->due = (struct cont_amounts){0};
	gate->own = (struct cont_ledger){0};
	memset(gate->credit, 0, sizeof(gate->credit));
	note_limited(gate->tgt);
	gate_step(gate);
}

int
cont_tgt_set_limits(struct cont_tgt *tgt, const uuid_t cont, const struct cont_limits *limits)
{
	struct gate *gate = gate_find(tgt, cont);

	if (gate == NULL) {
		gate = calloc(1, sizeof(*gate));
		if (gate == NULL)
			return -DER_NOMEM;
		gate->tgt = tgt;
		uuid_copy(gate->cont, cont);
		gate->timer = (struct ult_timer){.fn = due_now, .arg = gate};
		d_list_init(&gate->lines);
		d_list_add_tail(&gate->link, &tgt->gates);
	}
	gate_set(gate, limits);
	return 0;
}

int
cont_tgt_hear_limits(struct cont_tgt *tgt, const struct cont_hdl_value *value)
{
	int rc = 0;

	if (has_limit(&value->limits) || gate_find(tgt, value->cont) != NULL)
		rc = cont_tgt_set_limits(tgt, value->cont, &value->limits);
	if (rc == 0 && (has_limit(&value->pool_limits) || gate_find(tgt, of_pool) != NULL))
		rc = cont_tgt_set_limits(tgt, of_pool, &value->pool_limits);
	return rc;
}

void
cont_tgt_drop_limits(struct cont_tgt *tgt, const unsigned char *cont)
{
	struct gate *gate, *tmp;

	d_list_for_each_safe(gate, tmp, &tgt->gates, link) {
		if (cont != NULL && uuid_compare(gate->cont, cont) != 0)
			continue;
		while (gate->waiter_nr > 0) /* of a container with the same UUID that was made since */
			answer(gate, next_waiter(gate), -DER_OVERLOAD_RETRY);
		ult_timer_cancel(&gate->timer);
		d_list_del(&gate->link);
		free(gate);
	}
	note_limited(tgt);
}

/* ---- requests ---- */

/** Where there is no room the last of the longest line is sent away. @waiter may be left without a line. */
static void
line_up(struct gate *gate, uint64_t user, struct waiter *waiter)
{
	struct line *line, *own = NULL, *longest = NULL;

	d_list_for_each(line, &gate->lines, link) {
		if (line->user == user)
			own = line;
		if (longest == NULL || line->waiter_nr > longest->waiter_nr)
			longest = line;
	}
	if (own == NULL) {
		own = malloc(sizeof(*own));
		if (own == NULL)
			return;
		*own = (struct line){.user = user};
		d_list_init(&own->waiters);
		d_list_add_tail(&own->link, &gate->lines);
	}
	if (own->shed_to != 0 && own->waiter_nr > own->shed_to)
		return;
	own->shed_to = 0;
	waiter->line = own;
	d_list_add_tail(&waiter->link, &own->waiters);
	if (++own->waiter_nr >= (longest == NULL ? 0 : longest->waiter_nr))
		longest = own;
	if (++gate->waiter_nr <= WAITER_NR)
		return;
	longest->shed_to = longest->waiter_nr / 2;
	gate->shed_ns = plat_now_ns();
	answer(gate, CONTAINER_OF(longest->waiters.prev, struct waiter, link), -DER_OVERLOAD_RETRY);
}

/** *@since_ns: when the request began to wait; 0: it has not. */
MAY_YIELD static int
gate_pass(struct gate *gate, uint64_t user, uint64_t *since_ns, uint64_t *ret_bytes)
{
	struct waiter waiter = {.rc = -DER_OVERLOAD_RETRY};
	uint64_t      now;
	int           value;

	if (is_open(gate)) {
		D_ASSERT(gate->waiter_nr == 0);
		*ret_bytes = let_through(gate);
		gate_step(gate);
		return 0;
	}
	now = plat_now_ns();
	if (*since_ns == 0)
		*since_ns = now;
	if (now - *since_ns >= HOLD_NS || !dss_req_pause()) {
		refill(gate);
		return -DER_OVERLOAD_RETRY;
	}
	ult_eventual_init(&waiter.answered);
	line_up(gate, user, &waiter);
	gate_step(gate);
	if (waiter.line != NULL)
		(void)!ult_eventual_timedwait(&waiter.answered, *since_ns + HOLD_NS - now, &value);
	if (waiter.line != NULL)
		answer(gate, &waiter, -DER_OVERLOAD_RETRY);
	dss_req_resume();
	*ret_bytes = waiter.bytes;
	return waiter.rc;
}

MAY_YIELD int
ds_cont_limit_enter(struct ds_cont_hdl *pub, struct ds_cont_pass *ret_pass)
{
	struct cont_hdl *hdl = CONTAINER_OF(pub, struct cont_hdl, pub);
	struct cont_tgt *tgt = pub->sch_pool->spc_cont_data;
	struct gate     *gate = gate_find(tgt, pub->sch_cont_uuid);
	uint64_t         since_ns = 0;
	int              rc = gate == NULL ? 0 : gate_pass(gate, hdl->user, &since_ns, &ret_pass->bytes[0]);

	if (rc == 0 && (gate = gate_find(tgt, of_pool)) != NULL) {
		rc = gate_pass(gate, hdl->user, &since_ns, &ret_pass->bytes[1]);
		if (rc != 0 && (gate = gate_find(tgt, pub->sch_cont_uuid)) != NULL) {
			pay(gate, CONT_OPS, -1);
			pay(gate, CONT_BYTES, -(int64_t)ret_pass->bytes[0]);
			gate_step(gate);
		}
	}
	if (since_ns != 0)
		ds_pool_count_delayed(pub->sch_pool, (plat_now_ns() - since_ns) / NSEC_PER_USEC, rc != 0);
	ret_pass->given = rc == 0;
	return rc;
}

void
ds_cont_limit_leave(struct ds_cont_hdl *hdl, const struct ds_cont_pass *pass, uint64_t bytes)
{
	D_ASSERT(pass->given);
	for (int i = 0; i < 2; i++) {
		struct gate *gate = gate_find(hdl->sch_pool->spc_cont_data, i == 0 ? hdl->sch_cont_uuid : of_pool);

		if (gate == NULL || gate->limits.rates[CONT_BYTES] == 0)
			continue;
		/* No more than a slice: what is paid too much is booked, and other targets wait for it. */
		gate->mean_bytes = MIN_OF((3 * gate->mean_bytes + bytes) / 4,
					  gate->limits.rates[CONT_BYTES] / (NSEC_PER_SEC / CONT_LIMIT_SLICE_NS));
		pay(gate, CONT_BYTES, (int64_t)bytes - (int64_t)pass->bytes[i]);
		gate_step(gate);
	}
}
