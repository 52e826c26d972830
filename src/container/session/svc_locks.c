/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * File locks between sessions. A *claim* is all that one session holds and awaits on one file. Each request replaces the whole
 * claim, so a repeated request does no harm, and a reclaim after an election needs no request of its own.
 *
 * A claim can say more than its client holds, after a request that was lost or late. A conflict therefore recalls an old claim,
 * and the client sends it again.
 */
#include <daos_errno.h>
#include "base/errno_map.h"
#include "base/planted.h"
#include "container/session/svc_session.h"

#define FRESH_NS      NSEC_PER_SEC /* a conflict does not recall a claim that is younger, unless it is a delegation */
#define RECALL_NR_MAX 256u         /* in one reply; the next renewal gets the rest */

struct svc_file {
	struct d_hash_node node;
	uint64_t           number;
	d_list_t           claims;
};

struct svc_claim {
	d_list_t            file_link, session_link, recall_link;
	struct svc_file    *file;
	struct svc_session *session;
	uint64_t            token, serial, stated_ns; /**< of its last request */
	bool                is_delegation;            /**< The client may hold any lock. */
	struct cont_lockset held;
	struct cont_lockset waiting; /**< The tag of each is its ticket. A lower ticket has waited longer. */
};

/* ---- claims ---- */

static bool
file_has_number(const struct d_hash_node *node, const void *number, size_t bytes)
{
	return CONTAINER_OF(node, struct svc_file, node)->number == *(const uint64_t *)number;
}

void
svc_locks_init(struct svc_roster *roster)
{
	d_hash_init(&roster->files, file_has_number);
}

static struct svc_file *
file_find(struct svc_roster *roster, uint64_t number)
{
	struct d_hash_node *node = d_hash_find(&roster->files, &number, sizeof(number));

	return node == NULL ? NULL : CONTAINER_OF(node, struct svc_file, node);
}

static struct svc_claim *
claim_find(struct svc_file *file, const struct svc_session *session)
{
	struct svc_claim *claim;

	if (file == NULL)
		return NULL;
	d_list_for_each(claim, &file->claims, file_link)
		if (claim->session == session)
			return claim;
	return NULL;
}

/** Returns NULL if memory runs out. */
static struct svc_claim *
claim_add(struct svc_roster *roster, struct svc_session *session, uint64_t number)
{
	struct svc_claim *claim = calloc(1, sizeof(*claim));
	struct svc_file  *file = file_find(roster, number);

	if (claim != NULL && file == NULL && (file = calloc(1, sizeof(*file))) != NULL) {
		file->number = number;
		d_list_init(&file->claims);
		(void)!d_hash_insert(&roster->files, &file->node, &file->number, sizeof(number));
	}
	if (claim == NULL || file == NULL) {
		free(claim);
		return NULL;
	}
	claim->file = file;
	claim->session = session;
	d_list_add_tail(&claim->file_link, &file->claims);
	d_list_add_tail(&claim->session_link, &session->claims);
	d_list_init(&claim->recall_link);
	session->claim_nr++;
	return claim;
}

static void
claim_free(struct svc_claim *claim)
{
	claim->session->claim_nr--;
	d_list_del(&claim->file_link);
	d_list_del(&claim->session_link);
	d_list_del(&claim->recall_link);
	free(claim->held.v);
	free(claim->waiting.v);
	free(claim);
}

static void
svc_claim_seize(struct svc_claim *claim)
{
	D_ASSERT(claim->session->state == SVC_SESSION_FENCED && claim->session->df.standing == SVC_FENCED);
	claim_free(claim);
}

static void
claim_recall(struct svc_roster *roster, struct svc_claim *claim)
{
	if (d_list_empty(&claim->recall_link))
		d_list_add_tail(&claim->recall_link, &claim->session->recalls);
	svc_session_wake(roster, claim->session);
}

/* ---- conflicts ---- */

/** The owners of different sessions differ, whatever their numbers. */
static bool
excludes(const struct svc_claim *of_a, const struct cont_lock *a, const struct svc_claim *of_b, const struct cont_lock *b)
{
	return (of_a != of_b || a->owner != b->owner) && cont_locks_overlap(a, b) &&
	       (a->type == CONT_LOCK_WRITE || b->type == CONT_LOCK_WRITE);
}

/** Returns the lock of @other that excludes @want of @own, or NULL. */
static const struct cont_lock *
held_conflict(const struct svc_claim *other, const struct svc_claim *own, const struct cont_lock *want)
{
	static const struct cont_lock any_lock = {.last = CONT_LOCK_END, .type = CONT_LOCK_WRITE};

	if (other->is_delegation && other != own && !D_PLANTED(D_PLANTED_LOCKS_UNRECALLED))
		return &any_lock;
	for (uint32_t i = 0; i < other->held.nr; i++)
		if (excludes(other, &other->held.v[i], own, want))
			return &other->held.v[i];
	return NULL;
}

/** Returns a claim that is in the way of @want, or NULL. One of a fenced session is not. */
static struct svc_claim *
holder_find(const struct svc_claim *own, const struct cont_lock *want)
{
	struct svc_claim *other;

	d_list_for_each(other, &own->file->claims, file_link)
		if (other->session->state != SVC_SESSION_FENCED && held_conflict(other, own, want) != NULL)
			return other;
	return NULL;
}

/**
 * Returns a claim with an earlier waiter whose turn has come, and which excludes @want. A waiter that is still blocked holds nobody
 * back. Otherwise the queue could cause a deadlock that a local file system would not have.
 */
static struct svc_claim *
predecessor_find(const struct svc_claim *own, const struct cont_lock *want)
{
	struct svc_claim *other;

	d_list_for_each(other, &own->file->claims, file_link) {
		for (uint32_t i = 0; i < other->waiting.nr && !svc_session_is_silent(other->session); i++) {
			const struct cont_lock *waiter = &other->waiting.v[i];

			if (waiter->tag < want->tag && excludes(other, waiter, own, want) && holder_find(other, waiter) == NULL)
				return other;
		}
	}
	return NULL;
}

/** Wakes the waiters of other sessions than @sender whose turn has come. Frees the file if it has no claim. */
static void
file_changed(struct svc_roster *roster, struct svc_file *file, const struct svc_session *sender)
{
	struct svc_claim *claim;

	d_list_for_each(claim, &file->claims, file_link)
		for (uint32_t i = 0; i < claim->waiting.nr && claim->session != sender && roster->unknown_nr == 0; i++)
			if (holder_find(claim, &claim->waiting.v[i]) == NULL &&
			    predecessor_find(claim, &claim->waiting.v[i]) == NULL)
				claim_recall(roster, claim);
	if (d_list_empty(&file->claims)) {
		d_hash_remove(&roster->files, &file->node);
		free(file);
	}
}

static void
claim_end(struct svc_roster *roster, struct svc_claim *claim)
{
	struct svc_file *file = claim->file;

	claim_free(claim);
	file_changed(roster, file, NULL);
}

void
svc_claims_prune(struct svc_roster *roster, struct svc_session *session)
{
	struct svc_claim *claim, *next;

	d_list_for_each_safe(claim, next, &session->claims, session_link)
		if (session->token == 0 || claim->token != session->token)
			claim_end(roster, claim);
}

/* ---- requests ---- */

/** The old lock of the owner stays beside the new one, because the client keeps it if this reply is lost. */
static enum cont_verdict
want_grant(struct svc_claim *own, const struct cont_lock *want)
{
	struct svc_claim *other, *next;

	d_list_for_each_safe(other, next, &own->file->claims, file_link)
		if (held_conflict(other, own, want) != NULL)
			svc_claim_seize(other);
	own->held.v[own->held.nr++] = *want;
	own->is_delegation = own->file->claims.next == own->file->claims.prev;
	return own->is_delegation ? CONT_DELEGATED : CONT_GRANTED;
}

/** A call that does not wait is refused if the holder of a delegation is silent, since that client may have the lock. */
static enum cont_verdict
want_refuse(struct svc_roster *roster, struct svc_claim *holder)
{
	if (holder->is_delegation || plat_boot_ns() - holder->stated_ns > FRESH_NS)
		claim_recall(roster, holder);
	if (svc_session_has_expired(holder->session) || (holder->is_delegation && !svc_session_is_silent(holder->session)))
		return CONT_UNDECIDED;
	return CONT_REFUSED;
}

/** Sets the verdict. Returns the session that holds a lock in the way, or NULL. */
static struct svc_session *
want_judge(struct svc_request *req, struct svc_claim *own, const struct cont_lock *want)
{
	struct svc_claim *holder = holder_find(own, want);

	if (holder != NULL) {
		cont_lock_encode(held_conflict(holder, own, want), req->out->other.v);
		req->out->other.nr = CONT_LOCK_WORDS;
		req->out->verdict = want_refuse(req->roster, holder);
	} else if (req->roster->unknown_nr > 0 && !D_PLANTED(D_PLANTED_LOCKS_NO_GRACE)) {
		req->out->verdict = CONT_UNDECIDED;
	} else if (req->in->flags & CONT_CLAIM_TESTS) {
		req->out->verdict = CONT_GRANTED;
	} else if (predecessor_find(own, want) != NULL) {
		req->out->verdict = CONT_REFUSED;
	} else {
		req->out->verdict = want_grant(own, want);
		return NULL;
	}
	if (req->in->flags & CONT_CLAIM_WAITS)
		own->waiting.v[own->waiting.nr++] = *want;
	return holder == NULL ? NULL : holder->session;
}

static bool
has_unknown_locks(const struct svc_session *session, const void *arg)
{
	return session->has_unknown_locks;
}

MAY_YIELD static int
want_serve(struct svc_request *req, struct svc_claim *own, struct cont_lock *want)
{
	struct svc_session *holder;

	req->out->other.v = crt_req_alloc(req->rpc, CONT_LOCK_WORDS * sizeof(uint64_t));
	if (req->out->other.v == NULL)
		return -DER_NOMEM;
	if (want->tag == 0) /* Tickets from the hybrid clock keep their order across an election. */
		want->tag = hlc_get(dss_hlc(dss_engine()));
	req->out->serial = want->tag;
	holder = want_judge(req, own, want);
	file_changed(req->roster, own->file, own->session);
	if (holder != NULL && svc_session_urge(req->roster, holder))
		req->out->verdict = CONT_UNDECIDED;
	if (req->roster->unknown_nr > 0)
		svc_sessions_urge(req->roster, has_unknown_locks, NULL);
	return 0;
}

/** Both sets get room for one more lock. */
static int
claim_state(struct svc_claim *claim, const struct cont_session_in *in)
{
	struct cont_lockset held = {0}, waiting = {0};
	int                 rc = cont_lockset_decode(in->held.v, in->held.nr, &held);

	if (rc == 0)
		rc = cont_lockset_decode(in->waiting.v, in->waiting.nr, &waiting);
	if (rc != 0) {
		free(held.v);
		return daos_errno2der(rc);
	}
	free(claim->held.v);
	free(claim->waiting.v);
	claim->held = held;
	claim->waiting = waiting;
	claim->token = in->token;
	claim->serial = in->serial;
	claim->stated_ns = plat_boot_ns();
	claim->is_delegation = false;
	d_list_del(&claim->recall_link);
	return 0;
}

/** May this leader believe locks of which it has no record? */
static bool
reclaim_is_credible(const struct svc_claim *claim)
{
	bool may_have_locks = claim->session->has_unknown_locks && claim->session->df.standing == SVC_TRUSTED;

	for (uint32_t i = 0; i < claim->held.nr; i++)
		if (!may_have_locks || holder_find(claim, &claim->held.v[i]) != NULL)
			return false;
	return true;
}

MAY_YIELD int
svc_claim_serve(struct svc_request *req)
{
	const struct cont_session_in *in = req->in;
	struct svc_session           *session = svc_session_hear(req);
	struct svc_claim             *claim = claim_find(file_find(req->roster, in->file), session);
	bool                          is_new = claim == NULL;
	struct cont_lock              want;
	int                           rc;

	if (in->want.nr != 0 && (in->want.nr != CONT_LOCK_WORDS || !cont_lock_decode(in->want.v, &want)))
		return -DER_INVAL;
	if (session == NULL || (in->want.nr != 0 && session->state != SVC_SESSION_ACTIVE))
		return -DER_EVICTED;
	if (!is_new && claim->token == in->token && claim->serial > in->serial) /* Its client has given it up. */
		return -DER_CANCELED;
	if (!is_new && claim->token == in->token && claim->serial == in->serial) /* A copy must not undo the first one's grant. */
		return -DER_ALREADY;
	if (is_new &&
	    (session->claim_nr == CONT_SESSION_FILE_NR_MAX || (claim = claim_add(req->roster, session, in->file)) == NULL))
		return -DER_NOMEM;
	rc = claim_state(claim, in);
	if (rc == 0 && is_new && !reclaim_is_credible(claim))
		req->out->verdict = CONT_LOST;
	if (rc != 0 ? is_new : req->out->verdict == CONT_LOST || (in->flags & CONT_CLAIM_ENDS))
		claim_end(req->roster, claim);
	else if (rc == 0 && in->want.nr != 0)
		rc = want_serve(req, claim, &want);
	else
		file_changed(req->roster, claim->file, session);
	return rc;
}

int
svc_recalls_reply(struct svc_request *req, struct svc_session *session)
{
	struct crt_u64_array *files = &req->out->recalls;
	struct svc_claim     *claim;

	if (d_list_empty(&session->recalls))
		return 0;
	files->v = crt_req_alloc(req->rpc, RECALL_NR_MAX * sizeof(*files->v));
	if (files->v == NULL)
		return -DER_NOMEM;
	while (files->nr < RECALL_NR_MAX && (claim = d_list_first(&session->recalls, struct svc_claim, recall_link)) != NULL) {
		files->v[files->nr++] = claim->file->number;
		d_list_del(&claim->recall_link); /* If the reply is lost, the waiter's next request recalls the claim again. */
	}
	return 0;
}

void
svc_claims_describe(const struct svc_session *session, struct cont_session_info *info, uint64_t *ret_files)
{
	const struct svc_claim *claim;

	d_list_for_each(claim, &session->claims, session_link) {
		info->waiting_nr += claim->waiting.nr;
		if (claim->held.nr > 0)
			ret_files[info->locked_nr++] = claim->file->number;
	}
}
