/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The locks of a mount. While the mount is alone on a file, it has a delegation and decides by itself. Otherwise the pool service
 * decides, and each request carries the whole *claim*: all that the mount holds and awaits on that file.
 *
 * Invariants, checked by locked_file_check_invariants():
 *  1. The claim at the service covers the locks that are held here, unless they are lost. A lock is granted there first, and
 *     released here first.
 *  2. The file's mutex is held during each request, so the service gets its claims in order.
 *  3. A file stays in the table while it has locks, waiters or a claim.
 */
#include "dfs/session/session_internal.h"

#include "base/invariants.h"
#include "dc/dc_outage.h"
#include "dfs/writeback/wb_ops.h"

#define PAUSE_MIN_NS   (NSEC_PER_MSEC / 2)
#define PAUSE_MAX_NS   (100 * NSEC_PER_MSEC)
#define ASK_AGAIN_NS   NSEC_PER_SEC        /* A recall wakes a waiter. Its requests only make the service notice a dead holder. */
#define OUTAGE_NS      (30 * NSEC_PER_SEC) /* then a call fails, unless the client waits through outages */
#define CIRCLE_LEN_MAX 16

enum claim_state { CLAIM_NONE, CLAIM_SHARED, CLAIM_DELEGATED };

struct locked_file {
	struct session_item         item;
	struct dfs_session         *session;
	uint32_t                    ref; /**< under the session's lock */
	_Atomic enum dfs_lock_state state;
	_Atomic uint64_t            change_nr;

	struct ult_mutex    mutex; /**< of what follows */
	struct ult_cond     changed;
	enum claim_state    claim;
	struct cont_lockset held;
	d_list_t            waiters; /**< struct lock_call */
	uint32_t            waiter_nr;
	void               *record; /**< of dfs_session_conf.save_locks */
};

/** A call that takes or tests a lock. */
struct lock_call {
	struct locked_file         *file;
	const struct cont_lock     *want;
	const struct dfs_lock_wait *wait;
	uint32_t                    flags;  /**< CONT_CLAIM_* */
	d_list_t                    link;   /**< in locked_file.waiters */
	uint64_t                    ticket; /**< its place in the service's queue; 0: it has none */
	enum cont_verdict           verdict;
	struct cont_lock            other;

	d_list_t local_link; /**< in dfs_session.local_waiters, while it waits for the fcntl lock of another owner here */
	uint64_t waits_for, change_nr;
};

/* ---- files ---- */

static void
locked_file_check_invariants(const struct locked_file *file)
{
	cont_lockset_check_invariants(&file->held);
	D_ASSERT((file->state == DFS_UNLOCKED) == (file->held.nr == 0));
	D_ASSERT(file->state != DFS_LOCKED || file->claim != CLAIM_NONE || file->session->state == SESSION_LOCAL);
	D_ASSERT(file->state != DFS_LOCKS_LOST || file->claim != CLAIM_DELEGATED);
}

/** Returns the file with its mutex held. NULL: it has no entry, or memory has run out. */
static struct locked_file *
file_enter(struct dfs_session *session, uint64_t ino, bool creates)
{
	struct locked_file *file;

	if (session == NULL || (!creates && session->file_nr == 0))
		return NULL;
	pthread_mutex_lock(&session->lock);
	file = (struct locked_file *)session_item_find(&session->files, ino);
	if (file == NULL && creates && (file = calloc(1, sizeof(*file))) != NULL) {
		file->session = session;
		ult_mutex_init(&file->mutex);
		ult_cond_init(&file->changed);
		d_list_init(&file->waiters);
		session_item_insert(&session->files, &file->item, ino);
		session->file_nr++;
	}
	if (file != NULL)
		file->ref++;
	pthread_mutex_unlock(&session->lock);
	if (file != NULL)
		ult_mutex_lock(&file->mutex);
	return file;
}

static int
file_free(struct d_hash_node *node, void *arg)
{
	struct locked_file *file = (struct locked_file *)node;

	d_hash_remove(&file->session->files, node);
	file->session->file_nr--;
	free(file->held.v);
	free(file);
	return 0;
}

static void
file_leave(struct locked_file *file)
{
	struct dfs_session *session = file->session;

	D_CHECK_INVARIANTS(locked_file_check_invariants(file));
	ult_mutex_unlock(&file->mutex);
	pthread_mutex_lock(&session->lock);
	if (--file->ref == 0 && file->held.nr == 0 && file->claim == CLAIM_NONE)
		file_free(&file->item.node, NULL);
	pthread_mutex_unlock(&session->lock);
}

static void
waiters_wake(struct locked_file *file)
{
	file->change_nr++;
	ult_cond_broadcast(&file->changed);
}

static void
state_set(struct locked_file *file, enum dfs_lock_state state)
{
	file->session->lost_nr += (state == DFS_LOCKS_LOST) - (file->state == DFS_LOCKS_LOST);
	file->state = state;
}

/** Follows each change of file->held. */
static void
held_publish(struct locked_file *file)
{
	const struct dfs_session_conf *conf = &file->session->conf;
	struct dfs_saved_locks         saved = {.ino = file->item.ino, .set = file->held, .record = file->record};

	if (file->held.nr == 0)
		state_set(file, DFS_UNLOCKED);
	else if (file->state == DFS_UNLOCKED)
		state_set(file, DFS_LOCKED);
	saved.is_lost = file->state == DFS_LOCKS_LOST;
	if (conf->save_locks != NULL)
		conf->save_locks(conf->arg, &saved);
	file->record = saved.record;
	waiters_wake(file);
}

static int
held_apply(struct locked_file *file, const struct cont_lock *change)
{
	struct cont_lockset next;
	int                 rc = cont_lockset_apply(&file->held, change, &next);

	if (rc != 0)
		return rc;
	free(file->held.v);
	file->held = next;
	held_publish(file);
	return 0;
}

static enum cont_lock_type
held_in(const struct locked_file *file, const struct cont_lock *range)
{
	enum cont_lock_type type = CONT_LOCK_NONE;

	for (uint32_t i = 0; i < file->held.nr; i++)
		if (file->held.v[i].owner == range->owner && cont_locks_overlap(&file->held.v[i], range))
			type = MAX_OF(type, file->held.v[i].type);
	return type;
}

static void
held_lose(struct locked_file *file)
{
	file->claim = CLAIM_NONE;
	if (file->state != DFS_LOCKED)
		return;
	D_ERROR("the locks on inode %ju are lost, because this client was evicted or silent for %u s (--lock-timeout), or the "
		"pool service was recovered. Reads and writes of that file fail until it is unlocked or closed\n",
		(uintmax_t)file->item.ino, file->session->timeout_s);
	state_set(file, DFS_LOCKS_LOST);
	held_publish(file);
}

/* ---- claims ---- */

static bool
is_decided_here(const struct locked_file *file)
{
	return file->session->state == SESSION_LOCAL ||
	       (file->claim == CLAIM_DELEGATED && plat_boot_ns() < file->session->valid_ns);
}

static bool
is_unused(const struct locked_file *file)
{
	return file->held.nr == 0 && file->waiter_nr == 0 && !dfs_session_is_pinned(file->session->dfs, file->item.ino);
}

static void
lock_append(struct crt_u64_array *words, struct cont_lock lock, uint64_t ticket)
{
	lock.tag = ticket;
	cont_lock_encode(&lock, words->v + words->nr);
	words->nr += CONT_LOCK_WORDS;
}

/** The caller frees in->held.v. */
static int
claim_encode(const struct lock_call *call, struct cont_session_in *in)
{
	struct locked_file     *file = call->file;
	const struct lock_call *waiter;

	in->held.v = calloc((size_t)file->held.nr + file->waiter_nr + 1, CONT_LOCK_WORDS * sizeof(uint64_t));
	if (in->held.v == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < file->held.nr && file->state != DFS_LOCKS_LOST; i++)
		lock_append(&in->held, file->held.v[i], 0);
	in->waiting.v = in->held.v + in->held.nr;
	d_list_for_each(waiter, &file->waiters, link)
		if (waiter != call && waiter->ticket != 0)
			lock_append(&in->waiting, *waiter->want, waiter->ticket);
	in->want.v = in->waiting.v + in->waiting.nr;
	if (call->want != NULL)
		lock_append(&in->want, *call->want, call->ticket);
	return 0;
}

static int
claim_replied(const struct cont_session_out *out, void *arg)
{
	struct lock_call *call = arg;

	if (out->rc != 0)
		return out->rc;
	if (out->verdict > CONT_LOST || (out->other.nr == CONT_LOCK_WORDS && !cont_lock_decode(out->other.v, &call->other)))
		return -DER_PROTO;
	call->verdict = out->verdict;
	call->ticket = call->flags & CONT_CLAIM_WAITS ? out->serial : 0;
	return 0;
}

/** Any request ends a delegation, even if it fails. */
static int
claim_send(struct lock_call *call)
{
	struct locked_file    *file = call->file;
	struct cont_session_in in = {.step = CONT_SESSION_CLAIM, .file = file->item.ino, .flags = call->flags};
	int                    rc = claim_encode(call, &in);

	if (file->claim == CLAIM_DELEGATED)
		waiters_wake(file); /* They need a place in the service's queue. */
	file->claim = call->flags & CONT_CLAIM_ENDS ? CLAIM_NONE : CLAIM_SHARED;
	in.serial = ++file->session->serial;
	if (rc == 0)
		rc = session_call(file->session->dfs, &in, claim_replied, call);
	free(in.held.v);
	if (rc == 0 && call->verdict == CONT_DELEGATED)
		file->claim = CLAIM_DELEGATED;
	if (rc == 0 && call->verdict == CONT_LOST)
		held_lose(file);
	return rc;
}

static int
claim_restate(struct locked_file *file)
{
	return claim_send(&(struct lock_call){.file = file, .flags = is_unused(file) ? CONT_CLAIM_ENDS : 0});
}

/** The mount holds or awaits less than before. If the request fails, the next conflict recalls the claim. */
static void
claim_reduce(struct locked_file *file)
{
	if (file->claim == CLAIM_SHARED || (file->claim == CLAIM_DELEGATED && is_unused(file)))
		(void)claim_restate(file);
}

/* ---- waiting ---- */

/** Does the owner that @self waits for wait for @self, directly or through others? The caller holds the session's lock. */
static bool
closes_circle(struct dfs_session *session, const struct lock_call *self)
{
	const struct lock_call *at = self, *call, *next;

	for (unsigned len = 0; at != NULL && len < CIRCLE_LEN_MAX; len++, at = next) {
		if (at->waits_for == self->want->owner)
			return true;
		next = NULL;
		d_list_for_each(call, &session->local_waiters, local_link)
			if (call->want->owner == at->waits_for && call->change_nr == call->file->change_nr)
				next = call;
	}
	return false;
}

/** Returns when the file has changed, or after @ns. */
static int
call_pause(struct lock_call *call, uint64_t ns)
{
	const struct dfs_lock_wait *wait = call->wait;
	uint64_t                    now_ns = plat_now_ns(), until_ns = now_ns + ns, change_nr = call->file->change_nr;
	int                         rc = 0;

	for (; rc == 0 && change_nr == call->file->change_nr && now_ns < until_ns; now_ns = plat_now_ns()) {
		if (wait->on_pause != NULL)
			(void)wait->on_pause(wait->arg, true);
		(void)!ult_cond_timedwait(&call->file->changed, &call->file->mutex, MIN_OF(until_ns - now_ns, PAUSE_MAX_NS));
		if (wait->on_pause != NULL)
			rc = wait->on_pause(wait->arg, false);
	}
	return rc;
}

/** As call_pause(), for a call that a lock holds up. EDEADLK */
static int
call_await_turn(struct lock_call *call, uint64_t ns)
{
	struct dfs_session     *session = call->file->session;
	const struct cont_lock *other = call->want->is_flock ? NULL : cont_lockset_conflict(&call->file->held, call->want);
	bool                    is_deadlock;
	int                     rc;

	if (other == NULL)
		return call_pause(call, ns);
	pthread_mutex_lock(&session->lock);
	call->waits_for = other->owner;
	call->change_nr = call->file->change_nr;
	is_deadlock = closes_circle(session, call);
	if (!is_deadlock)
		d_list_add(&call->local_link, &session->local_waiters);
	pthread_mutex_unlock(&session->lock);
	if (is_deadlock)
		return EDEADLK;
	rc = call_pause(call, ns);
	pthread_mutex_lock(&session->lock);
	d_list_del(&call->local_link);
	pthread_mutex_unlock(&session->lock);
	return rc;
}

/* ---- taking and testing ---- */

/** Sets the verdict. Returns the error of a request. */
static int
call_try(struct lock_call *call)
{
	const struct cont_lock *other = cont_lockset_conflict(&call->file->held, call->want);

	call->verdict = CONT_UNDECIDED;
	if (other != NULL && (is_decided_here(call->file) || !(call->flags & CONT_CLAIM_WAITS))) {
		call->other = *other;
		call->verdict = CONT_REFUSED;
		return 0;
	}
	if (call->file->state == DFS_LOCKS_LOST || call->file->session->state == SESSION_REFUSED)
		return -DER_NO_PERM;
	if (!is_decided_here(call->file))
		return claim_send(call);
	call->verdict = CONT_GRANTED;
	return 0;
}

/** SQLite retries after ENOLCK, and keeps its lost lock meanwhile. EIO makes it unlock. Other owners can succeed by retrying. */
static int
call_failure(const struct lock_call *call)
{
	const struct cont_lock all = {.owner = call->want->owner, .last = CONT_LOCK_END, .is_flock = call->want->is_flock};

	return call->file->state == DFS_LOCKS_LOST && held_in(call->file, &all) != CONT_LOCK_NONE ? EIO : ENOLCK;
}

/** Asks until the lock is granted (0) or refused (EAGAIN). */
static int
call_decide(struct lock_call *call)
{
	uint64_t heard_ns = plat_now_ns();
	int      rc = 0;

	for (uint64_t ns = PAUSE_MIN_NS; rc == 0; ns = MIN_OF(2 * ns, PAUSE_MAX_NS)) {
		rc = call_try(call);
		if (rc == 0 && call->verdict <= CONT_REFUSED)
			return call->verdict == CONT_REFUSED ? EAGAIN : 0;
		if (rc == 0 || client_waits(call->file->session->client))
			heard_ns = plat_now_ns();
		if (rc != 0 && rc != -DER_EVICTED && rc != -DER_ALREADY && !daos_rc_ask_again(rc))
			return call_failure(call);
		rc = plat_now_ns() - heard_ns > OUTAGE_NS ? ENOLCK : call_pause(call, ns);
	}
	return rc;
}

static int
range_release(struct locked_file *file, struct cont_lock range)
{
	int rc;

	if (held_in(file, &range) == CONT_LOCK_NONE)
		return 0;
	range.type = CONT_LOCK_NONE;
	rc = held_apply(file, &range);
	if (rc == 0)
		claim_reduce(file);
	return rc;
}

static int
call_await_grant(struct lock_call *call)
{
	uint64_t begun_ns = plat_now_ns(), waited_ns;
	int      rc;

	while ((rc = call_decide(call)) == EAGAIN && (waited_ns = plat_now_ns() - begun_ns) < call->wait->limit_ns) {
		/* flock(2) releases the old lock first. Otherwise two owners that convert would wait for each other. */
		rc = call->want->is_flock && call->wait->limit_ns == UINT64_MAX ? range_release(call->file, *call->want) : 0;
		if (rc == 0)
			rc = call_await_turn(call, MIN_OF(call->wait->limit_ns - waited_ns, ASK_AGAIN_NS));
		if (rc != 0)
			break;
	}
	return rc;
}

int
dfs_lock_prepare(dfs_obj_t *file)
{
	return wb_obj_uncache(file);
}

int
dfs_lock_take(dfs_t *dfs, uint64_t ino, const struct cont_lock *want, const struct dfs_lock_wait *wait)
{
	struct locked_file *file = file_enter(dfs->session, ino, true);
	struct lock_call    call = {.file = file, .want = want, .wait = wait, .flags = wait->limit_ns > 0 ? CONT_CLAIM_WAITS : 0};
	bool                is_weaker;
	int                 rc;

	if (file == NULL)
		return ENOLCK;
	d_list_add_tail(&call.link, &file->waiters);
	file->waiter_nr++;
	rc = call_await_grant(&call);
	file->waiter_nr--;
	d_list_del(&call.link);
	is_weaker = rc == 0 && held_in(file, want) > want->type;
	if (rc == 0)
		rc = held_apply(file, want);
	else if (call.ticket != 0)
		waiters_wake(file);
	if (is_weaker || (rc != 0 && (rc != EAGAIN || call.ticket != 0 || is_unused(file))))
		claim_reduce(file);
	file_leave(file);
	return rc;
}

int
dfs_lock_test(dfs_t *dfs, uint64_t ino, const struct cont_lock *want, const struct dfs_lock_wait *wait, struct cont_lock *ret_other)
{
	struct lock_call call = {
		.file = file_enter(dfs->session, ino, true), .want = want, .wait = wait, .flags = CONT_CLAIM_TESTS};
	int rc;

	if (call.file == NULL)
		return ENOLCK;
	rc = want->type == CONT_LOCK_NONE ? 0 : call_decide(&call);
	*ret_other = call.other;
	if (is_unused(call.file))
		claim_reduce(call.file);
	file_leave(call.file);
	return rc;
}

/* ---- releasing ---- */

int
dfs_lock_prepare_release(dfs_t *dfs, uint64_t ino)
{
	struct locked_file *file = file_enter(dfs->session, ino, false);
	bool                hands_over = false;

	if (file == NULL)
		return 0;
	for (uint32_t i = 0; file->claim == CLAIM_SHARED && i < file->held.nr; i++)
		hands_over |= file->held.v[i].type == CONT_LOCK_WRITE;
	file_leave(file); /* recalls need the file while the names are on their way */
	return hands_over ? wb_flush_all(dfs) : 0;
}

int
dfs_lock_release(dfs_t *dfs, uint64_t ino, const struct cont_lock *range)
{
	struct locked_file *file = file_enter(dfs->session, ino, false);
	int                 rc;

	if (file == NULL)
		return 0;
	rc = range_release(file, *range);
	file_leave(file);
	return rc;
}

void
dfs_lock_release_tagged(dfs_t *dfs, uint64_t ino, uint64_t tag)
{
	struct locked_file *file = file_enter(dfs->session, ino, false);
	uint32_t            before_nr;

	if (file == NULL)
		return;
	before_nr = file->held.nr;
	for (uint32_t i = file->held.nr; i-- > 0;)
		if (file->held.v[i].tag == tag)
			file->held.v[i] = file->held.v[--file->held.nr];
	if (file->held.nr != before_nr) {
		held_publish(file);
		claim_reduce(file);
	}
	file_leave(file);
}

enum cont_lock_type
dfs_lock_held(dfs_t *dfs, uint64_t ino, const struct cont_lock *range)
{
	struct locked_file *file = file_enter(dfs->session, ino, false);
	enum cont_lock_type type;

	if (file == NULL)
		return CONT_LOCK_NONE;
	type = held_in(file, range);
	file_leave(file);
	return type;
}

struct guard_search {
	uint64_t            guard;
	enum dfs_lock_state state;
};

static int
file_guards(struct d_hash_node *node, void *arg)
{
	const struct locked_file  *file = (struct locked_file *)node;
	const struct guard_search *search = arg;

	return file->state == search->state && session_pins_key(file->session, file->item.ino) == search->guard;
}

/** Is the file or its guard in @state? Few files have a guard, and only those need a visit to all locked files. */
static bool
is_guarded(struct dfs_session *session, uint64_t ino, enum dfs_lock_state state)
{
	const struct locked_file *file;
	struct guard_search       search = {.state = state};
	bool                      found;

	pthread_mutex_lock(&session->lock);
	file = (struct locked_file *)session_item_find(&session->files, ino);
	search.guard = session_pins_guard(session, ino);
	found = (file != NULL && file->state == state) ||
		(search.guard != 0 && d_hash_foreach(&session->files, file_guards, &search) != 0);
	pthread_mutex_unlock(&session->lock);
	return found;
}

enum dfs_lock_state
dfs_lock_state(dfs_t *dfs, uint64_t ino)
{
	struct dfs_session *session = dfs->session;
	bool                is_locked;

	if (session == NULL || session->file_nr == 0)
		return DFS_UNLOCKED;
	is_locked = is_guarded(session, ino, DFS_LOCKED); /* first, so that a loss between the two tests is not missed */
	if (session->lost_nr > 0 && is_guarded(session, ino, DFS_LOCKS_LOST))
		return DFS_LOCKS_LOST;
	return is_locked ? DFS_LOCKED : DFS_UNLOCKED;
}

bool
dfs_guard_is_lost(dfs_t *dfs, uint64_t guard)
{
	struct dfs_session *session = dfs->session;
	bool                found;

	if (session == NULL || session->lost_nr == 0)
		return false;
	pthread_mutex_lock(&session->lock);
	found = d_hash_foreach(&session->files, file_guards, &(struct guard_search){guard, DFS_LOCKS_LOST}) != 0;
	pthread_mutex_unlock(&session->lock);
	return found;
}

/* ---- for the session ---- */

static int
held_restore(struct locked_file *file, const struct dfs_saved_locks *locks)
{
	free(file->held.v);
	file->held.v = calloc(locks->set.nr + 1, sizeof(*file->held.v));
	if (file->held.v == NULL)
		return ENOMEM;
	for (; file->held.nr < locks->set.nr; file->held.nr++)
		file->held.v[file->held.nr] = locks->set.v[file->held.nr];
	file->record = locks->record;
	state_set(file, locks->is_lost ? DFS_LOCKS_LOST : DFS_LOCKED);
	file->claim = file->session->state == SESSION_LOCAL ? CLAIM_NONE : CLAIM_SHARED;
	if (locks->predates_sessions)
		file->session->join_flags |= CONT_JOIN_INHERITS;
	held_publish(file);
	return 0;
}

int
dfs_lock_restore(dfs_t *dfs, const struct dfs_saved_locks *locks)
{
	struct locked_file *file = file_enter(dfs->session, locks->ino, true);
	int                 rc;

	if (file == NULL)
		return ENOMEM;
	rc = file->held.nr > 0 || file->claim != CLAIM_NONE ? EEXIST : held_restore(file, locks);
	file_leave(file);
	return rc;
}

static int
files_each(struct dfs_session *session, int (*visit)(struct locked_file *file))
{
	struct crt_u64_array inos;
	int                  rc;

	pthread_mutex_lock(&session->lock);
	rc = session_items_list(&session->files, &inos);
	pthread_mutex_unlock(&session->lock);
	for (uint32_t i = 0; i < inos.nr && rc == 0; i++) {
		struct locked_file *file = file_enter(session, inos.v[i], false);

		if (file != NULL) {
			rc = visit(file);
			file_leave(file);
		}
	}
	free(inos.v);
	return rc;
}

int
session_locks_reclaim(struct dfs_session *session)
{
	return files_each(session, claim_restate);
}

static int
file_lose(struct locked_file *file)
{
	held_lose(file);
	return 0;
}

void
session_locks_lose(struct dfs_session *session)
{
	(void)files_each(session, file_lose);
}

static int
file_has_locks(struct locked_file *file)
{
	return file->held.nr > 0;
}

bool
session_has_locks(struct dfs_session *session)
{
	return files_each(session, file_has_locks) != 0;
}

/** A waiter sends the claim when it wakes, so the keeper does that only for a file without one. */
void
session_locks_recall(struct dfs_session *session, uint64_t ino)
{
	struct locked_file *file = file_enter(session, ino, true);

	if (file == NULL)
		return;
	if (file->waiter_nr == 0 || file->claim == CLAIM_DELEGATED)
		(void)claim_restate(file);
	waiters_wake(file);
	file_leave(file);
}

void
session_locks_close(struct dfs_session *session, uint64_t ino)
{
	struct locked_file *file = file_enter(session, ino, false);

	if (file == NULL)
		return;
	if (is_unused(file))
		claim_reduce(file);
	file_leave(file);
}

void
session_locks_free(struct dfs_session *session)
{
	d_hash_foreach(&session->files, file_free, NULL);
	d_hash_fini(&session->files);
}
