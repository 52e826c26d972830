/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Client contexts: a CART context, a scheduler, timers, and the lock under which all of it runs.
 *
 * Any number of threads use a context. Who waits progresses it: polls and, when nothing comes for a
 * while, blocks on CART's descriptor and on wakefd without holding the lock. One thread blocks
 * there, and the others follow it: each waits until it is told. Short waits spin: waking a thread costs more
 * than most round trips. How long adapts to what came of it (base/spin.h).
 *
 * Invariants, checked by dc_ctx_check_invariants():
 *  1. The CART callbacks, task functions and timers of a context run under its lock, and thus one at a time. The lock is recursive,
 *     because a task function may complete and start other tasks.
 *  2. Only dc_ctx_wait() releases the lock, as many times as it is held. A callback may wait, and then progresses the context
 *     inside the poll that called it. Code that calls callbacks looks up again whatever they may have changed.
 *  3. Code that changes a condition of a waiter calls dc_ctx_notify() before it unlocks.
 *  4. While `sleeping` is set, exactly one thread blocks on the descriptors. `notified` is set at most once until that thread
 *     returns.
 *  5. Only its own xstream uses the context of an xstream (dc_xs.c). The xstream's scheduler progresses the context, and its
 *     waiters are ULTs that yield.
 *  6. When a context is `closing`, its network context and its scheduler end, and only its lock, its followers and that flag are
 *     used. Its tasks end with -DER_CANCELED, wherever they are scheduled.
 *  7. While there are followers, some thread will progress the context. That thread is in wait_locked(), or has been woken to
 *     return there.
 *
 * tests/unit/dc/dc_task_test.c covers invariants 2, 3, 6 and 7 with several threads.
 */
#define D_LOGFAC LOG_FAC_CLIENT
#include "base/invariants.h"
#include "base/log.h"
#include "dc/dc_internal.h"
#include "platform/platform_spin.h"
#include "tse/tse.h"

#define NESTED_NAP_NS (100 * NSEC_PER_USEC)

struct follower {
	d_list_t       link; /**< empty: it was woken */
	const bool    *done; /**< all that it waits for; NULL: it has to look itself */
	pthread_cond_t woken;
};

/** What runs in a context does so under its lock: invariant 1. */
static void
held_check(const struct dc_ctx *dctx)
{
	D_ASSERT(dctx->depth > 0);
	D_ASSERT(dctx->xs == NULL || dctx->xs == ult_xs_self()); /* invariant 5 */
}

/* ---- timers ---- */

void
dc_timer_arm(struct dc_ctx *dctx, struct dc_timer *timer, uint64_t delay_ns)
{
	struct dc_timer *pos;
	d_list_t	*before = &dctx->timers;

	held_check(dctx);
	dc_timer_cancel(dctx, timer);
	D_ASSERT(timer->fn != NULL);
	timer->at_ns = plat_now_ns() + delay_ns;
	d_list_for_each (pos, &dctx->timers, link) {
		if (pos->at_ns > timer->at_ns) {
			before = &pos->link;
			break;
		}
	}
	d_list_add_tail(&timer->link, before);
	if (dctx->timers.next == &timer->link)
		dc_ctx_notify(dctx);
}

void
dc_timer_cancel(struct dc_ctx *dctx, struct dc_timer *timer)
{
	if (timer->at_ns == 0)
		return;
	held_check(dctx);
	d_list_del(&timer->link);
	timer->at_ns = 0;
}

static void
timers_fire(struct dc_ctx *dctx, uint64_t now)
{
	struct dc_timer *timer;

	while ((timer = d_list_first(&dctx->timers, struct dc_timer, link)) != NULL &&
	       timer->at_ns <= now) {
		dc_timer_cancel(dctx, timer);
		timer->fn(timer->arg);
	}
}

/* ---- making and ending one ---- */

static int
dc_ctx_sync_init(struct dc_ctx *dctx)
{
	pthread_mutexattr_t mattr;

	dctx->wakefd = plat_event_open();
	if (dctx->wakefd < 0) {
		D_ERROR("cannot open a file descriptor for a client context: " DF_RC "; is the limit of open files "
			"(ulimit -n) reached?\n",
			DP_RC(dctx->wakefd));
		return -DER_NOMEM;
	}
	pthread_mutexattr_init(&mattr);
	pthread_mutexattr_settype(&mattr, PTHREAD_MUTEX_RECURSIVE);
	pthread_mutex_init(&dctx->lock, &mattr);
	pthread_mutexattr_destroy(&mattr);
	d_list_init(&dctx->followers);
	d_list_init(&dctx->timers);
	d_list_init(&dctx->ult_waiters);
	d_spin_init(&dctx->spin, PLAT_SPIN_PAYS ? DC_SPIN_NS_MAX : 0);
	return 0;
}

static void
dc_ctx_sync_fini(struct dc_ctx *dctx)
{
	pthread_mutex_destroy(&dctx->lock);
	plat_fd_close(dctx->wakefd);
}

int
dc_ctx_create(struct client *cl, struct dc_ctx **ret_dctx)
{
	struct dc_ctx *dctx;
	int	       rc;

	dctx = calloc(1, sizeof(*dctx));
	if (dctx == NULL)
		return -DER_NOMEM;
	dctx->cl = cl;
	rc = dc_ctx_sync_init(dctx);
	if (rc != 0)
		goto out_free;
	rc = crt_context_create(cl->crt, &dctx->crt);
	if (rc != 0)
		goto out_sync;
	rc = tse_sched_init(&dctx->sched, NULL, dctx);
	if (rc != 0)
		goto out_crt;
	*ret_dctx = dctx;
	return 0;

out_crt:
	crt_context_destroy(dctx->crt);
out_sync:
	dc_ctx_sync_fini(dctx);
out_free:
	free(dctx);
	return rc;
}

void
dc_ctx_cancel(struct dc_ctx *dctx)
{
	dc_ctx_lock(dctx);
	if (!dctx->closing) {
		dctx->closing = true;
		crt_context_destroy(dctx->crt); /* completes what is in flight */
		timers_fire(dctx, UINT64_MAX);
		tse_sched_complete(&dctx->sched, -DER_CANCELED, true); /* ends the scheduler, too */
		dctx->ended = true;
		dc_ctx_notify(dctx);
	}
	dc_ctx_unlock(dctx);
}

void
dc_ctx_destroy(struct dc_ctx *dctx)
{
	if (dctx == NULL)
		return;
	dc_ctx_cancel(dctx);
	dc_ctx_sync_fini(dctx);
	free(dctx);
}

crt_context_t
dc_ctx_crt(struct dc_ctx *dctx)
{
	return dctx->crt;
}

struct client *
dc_ctx_client(struct dc_ctx *dctx)
{
	return dctx->cl;
}

tse_sched_t *
dc_ctx_sched(struct dc_ctx *dctx)
{
	return &dctx->sched;
}

void
dc_ctx_lock(struct dc_ctx *dctx)
{
	pthread_mutex_lock(&dctx->lock);
	dctx->depth++;
}

void
dc_ctx_unlock(struct dc_ctx *dctx)
{
	D_ASSERT(dctx->depth > 0);
	dctx->depth--;
	pthread_mutex_unlock(&dctx->lock);
}

static void
follower_wake(struct dc_ctx *dctx, struct follower *f)
{
	d_list_del(&f->link);
	dctx->woken_nr++;
	pthread_cond_signal(&f->woken);
}

void
dc_ctx_notify(struct dc_ctx *dctx)
{
	struct follower *f, *next;

	held_check(dctx);
	if (dctx->xs != NULL) {
		dc_xs_notify(dctx);
		return;
	}
	d_list_for_each_safe(f, next, &dctx->followers, link)
		if (f->done == NULL || *f->done)
			follower_wake(dctx, f);
	if (dctx->sleeping && !dctx->notified)
		dctx->notified = plat_event_set(dctx->wakefd);
}

/* ---- progress and waiting ---- */

bool
dc_ctx_may_wait(struct dc_ctx *dctx)
{
	if (dctx->xs != NULL && dctx->depth > 1) {
		D_ERROR("a blocking call was made inside a callback on an xstream; pass an event to it\n");
		return false;
	}
	if (dctx->xs != NULL && ult_self() == NULL) {
		D_ERROR("a blocking call was made on an xstream's scheduler; make the call in a ULT\n");
		return false;
	}
	return true;
}

static void
dc_ctx_check_invariants(const struct dc_ctx *dctx)
{
	const d_list_t *link = dctx->timers.next;
	uint64_t        at_ns = 0;

	D_ASSERT(dctx->depth > 0);
	D_ASSERT(dctx->sleeping || !dctx->notified);
	D_ASSERT(dctx->closing || !dctx->ended);
	if (dctx->xs != NULL)
		D_ASSERT(!dctx->sleeping && d_list_empty(&dctx->followers));
	else
		D_ASSERT(d_list_empty(&dctx->ult_waiters));
	/* The sleeping thread takes its timeout from the first timer, so the timers must be sorted. */
	for (uint32_t i = 0; i < 4 && link != &dctx->timers; i++, link = link->next) {
		D_ASSERT(d_list_entry(link, struct dc_timer, link)->at_ns >= at_ns);
		at_ns = d_list_entry(link, struct dc_timer, link)->at_ns;
	}
}

int
dc_ctx_poll(struct dc_ctx *dctx)
{
	int nr;

	held_check(dctx);
	dc_ctx_lock(dctx); /* callbacks hold it more than once, which tells them apart */
	nr = crt_progress(dctx->crt, 0);
	if (!d_list_empty(&dctx->timers))
		timers_fire(dctx, plat_now_ns());
	tse_sched_poll(&dctx->sched);
	D_CHECK_INVARIANTS(dc_ctx_check_invariants(dctx));
	dc_ctx_unlock(dctx);
	return nr;
}

uint64_t
dc_ctx_next_wakeup(struct dc_ctx *dctx, uint64_t deadline_ns)
{
	struct dc_timer *timer = d_list_first(&dctx->timers, struct dc_timer, link);
	uint64_t	 at = MIN_OF(deadline_ns, tse_sched_next_wakeup(&dctx->sched));

	return timer == NULL ? at : MIN_OF(at, timer->at_ns);
}

/** Give the lock up, however often it is held: how often that was. */
static uint32_t
dc_ctx_release(struct dc_ctx *dctx)
{
	uint32_t depth = dctx->depth;

	for (uint32_t i = 0; i < depth; i++)
		dc_ctx_unlock(dctx);
	return depth;
}

static void
dc_ctx_retake(struct dc_ctx *dctx, uint32_t depth)
{
	for (uint32_t i = 0; i < depth; i++)
		dc_ctx_lock(dctx);
}

/** Block on the descriptors. The lock is given up meanwhile. */
static void
dc_ctx_sleep(struct dc_ctx *dctx, uint64_t deadline_ns)
{
	int	 fds[2] = {dctx->wakefd, crt_context_fd(dctx->crt)};
	uint64_t until = dc_ctx_next_wakeup(dctx, deadline_ns);
	uint64_t now = plat_now_ns();
	uint32_t depth;

	if (until <= now || !crt_context_arm(dctx->crt))
		return;
	if (fds[1] < 0) /* nothing to wait for: look every millisecond */
		until = MIN_OF(until, now + NSEC_PER_MSEC);
	D_ASSERT(!dctx->sleeping && !dctx->notified); /* invariant 4 */
	dctx->sleeping = true;
	depth = dc_ctx_release(dctx);
	plat_fds_wait(fds, fds[1] < 0 ? 1 : 2, until == UINT64_MAX ? PLAT_WAIT_FOREVER : until - now);
	dc_ctx_retake(dctx, depth);
	D_ASSERT(dctx->sleeping);
	dctx->sleeping = false;
	if (dctx->notified)
		(void)plat_event_clear(dctx->wakefd);
	dctx->notified = false;
}

/** Another thread blocks on the descriptors: wait for it. */
static void
dc_ctx_follow(struct dc_ctx *dctx, uint64_t deadline_ns, const bool *done)
{
	struct timespec    ts = {.tv_sec = deadline_ns / NSEC_PER_SEC, .tv_nsec = deadline_ns % NSEC_PER_SEC};
	struct follower    f = {.done = done};
	pthread_condattr_t attr;

	if (dctx->depth > 1) {
		/* a callback: it alone progresses the network, and whoever sleeps may do so until something comes of that */
		uint32_t depth = dc_ctx_release(dctx);

		plat_fds_wait(&dctx->wakefd, 0, NESTED_NAP_NS);
		dc_ctx_retake(dctx, depth);
		return;
	}
	pthread_condattr_init(&attr);
	pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	pthread_cond_init(&f.woken, &attr);
	pthread_condattr_destroy(&attr);
	d_list_add_tail(&f.link, &dctx->followers);
	dctx->depth--;
	if (deadline_ns == UINT64_MAX)
		pthread_cond_wait(&f.woken, &dctx->lock);
	else
		pthread_cond_timedwait(&f.woken, &dctx->lock, &ts);
	dctx->depth++;
	dctx->woken_nr -= d_list_empty(&f.link);
	d_list_del(&f.link);
	pthread_cond_destroy(&f.woken);
}

static bool
is_done(void *done)
{
	return *(const bool *)done;
}

static int
wait_locked(struct dc_ctx *dctx, uint64_t deadline_ns, bool (*cond)(void *arg), void *arg)
{
	uint64_t start = plat_now_ns();
	uint64_t slept = 0; /* since when */
	uint64_t now, away_ns;

	for (;;) {
		dc_ctx_poll(dctx);
		if (cond(arg)) {
			if (slept != 0)
				d_spin_slept(&dctx->spin, plat_now_ns() - slept);
			else
				d_spin_paid(&dctx->spin);
			return 0;
		}
		now = plat_now_ns();
		if (now >= deadline_ns)
			return -DER_TIMEDOUT;
		if (slept == 0 && now - start < dctx->spin.ns) {
			uint64_t keep_ns = start + d_spin_keep_ns(&dctx->spin);

			dc_ctx_unlock(dctx); /* let others in */
			away_ns = plat_spin_pause(keep_ns, now);
			dc_ctx_lock(dctx);
			d_spin_gave_way(&dctx->spin, away_ns);
			continue;
		}
		if (slept == 0)
			slept = now;
		if (dctx->sleeping)
			dc_ctx_follow(dctx, deadline_ns, cond == is_done ? arg : NULL);
		else
			dc_ctx_sleep(dctx, deadline_ns);
	}
}

int
dc_ctx_wait(struct dc_ctx *dctx, int64_t timeout_us, bool (*cond)(void *arg), void *arg)
{
	uint64_t deadline = UINT64_MAX;
	int	 rc;

	if (timeout_us == 0)
		deadline = 0;
	else if (timeout_us > 0)
		deadline = plat_now_ns() + (uint64_t)timeout_us * NSEC_PER_USEC;
	dc_ctx_lock(dctx);
	if (!dc_ctx_may_wait(dctx)) {
		dc_ctx_unlock(dctx);
		return -DER_BUSY;
	}
	if (dctx->xs != NULL) {
		rc = dc_xs_wait(dctx, deadline, cond, arg);
		dc_ctx_unlock(dctx);
		return rc;
	}
	rc = wait_locked(dctx, deadline, cond, arg);
	if (!dctx->sleeping && dctx->woken_nr == 0 && !d_list_empty(&dctx->followers)) /* invariant 7 */
		follower_wake(dctx, d_list_entry(dctx->followers.prev, struct follower, link));
	dc_ctx_unlock(dctx);
	return rc;
}

int
dc_ctx_wait_done(struct dc_ctx *dctx, bool *done)
{
	return dc_ctx_wait(dctx, -1, is_done, done);
}

/* ---- which context ---- */

struct dc_thread {
	uint64_t client_id;
	uint32_t idx;
};
static thread_local struct dc_thread dc_thread; /* where this thread's waiting calls run */

static int
sync_ctx_get(struct client *cl, uint32_t idx, struct dc_ctx **ret_dctx)
{
	int rc = 0;

	pthread_mutex_lock(&cl->lock);
	if (cl->sync_ctxs[idx] == NULL)
		rc = dc_ctx_create(cl, &cl->sync_ctxs[idx]);
	if (rc != 0 && idx != 0 && cl->sync_ctxs[0] != NULL) {
		rc = 0; /* no more contexts to be had: share */
		idx = 0;
	}
	if (rc == 0)
		*ret_dctx = cl->sync_ctxs[idx];
	pthread_mutex_unlock(&cl->lock);
	return rc;
}

void
dc_ctx_share_first(struct client *cl)
{
	dc_thread.idx = 0;
	dc_thread.client_id = cl->id;
}

int
dc_ctx_of_thread(struct client *cl, struct dc_ctx **ret_dctx)
{
	if (dc_xs_ctx(cl, ret_dctx))
		return 0;
	if (dc_thread.client_id != cl->id) {
		pthread_mutex_lock(&cl->lock);
		dc_thread.idx = cl->thread_nr++ % cl->sync_ctx_nr_max;
		dc_thread.client_id = cl->id;
		pthread_mutex_unlock(&cl->lock);
	}
	return sync_ctx_get(cl, dc_thread.idx, ret_dctx);
}

struct dc_ctx *
dc_sched2dctx(tse_sched_t *sched)
{
	struct dc_ctx *dctx = sched->ds_udata;
	struct client *cl;

	/* one of ours, whose ds_udata is its context? only the address is compared */
	if (dctx != NULL && sched == (tse_sched_t *)((char *)dctx + offsetof(struct dc_ctx, sched)))
		return dctx;
	cl = client_current();
	if (cl != NULL && dc_xs_ctx(cl, &dctx))
		return dctx;
	if (cl == NULL ||
	    sync_ctx_get(cl, ((uintptr_t)sched >> 6) % cl->sync_ctx_nr_max, &dctx) != 0)
		return NULL;
	return dctx;
}
