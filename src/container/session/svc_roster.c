/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which sessions a container has: joining, leaving and fencing. svc_session.h lists the invariants. */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/invariants.h"
#include "base/log.h"
#include "base/planted.h"
#include "container/session/svc_session.h"
#include "pool/pool_df.h"
#include "raft/raft.h"

#define TICK_NS (200 * NSEC_PER_MSEC) /* a waiting request checks this often whether the service still leads */

/* ---- in memory ---- */

static void
svc_session_check_invariants(const struct svc_roster *roster, const struct svc_session *session)
{
	D_ASSERT_SYS_XS();
	D_ASSERT((session->token != 0) == (session->state == SVC_SESSION_RECLAIMING || session->state == SVC_SESSION_ACTIVE));
	D_ASSERT(session->state != SVC_SESSION_FENCED || session->df.standing == SVC_FENCED);
	D_ASSERT(session->state != SVC_SESSION_ACTIVE || session->df.standing == SVC_TRUSTED);
	D_ASSERT(!session->is_outdated || session->token == 0);
	D_ASSERT(!session->has_unknown_locks || (roster->unknown_nr > 0 && session->df.standing != SVC_FENCED));
}

static bool
session_has_id(const struct d_hash_node *node, const void *id, size_t bytes)
{
	return CONTAINER_OF(node, struct svc_session, node)->id == *(const uint64_t *)id;
}

struct svc_session *
svc_session_find(struct svc_roster *roster, uint64_t id)
{
	struct d_hash_node *node = d_hash_find(&roster->by_id, &id, sizeof(id));

	return node == NULL ? NULL : CONTAINER_OF(node, struct svc_session, node);
}

struct svc_session *
svc_session_of(const struct svc_request *req)
{
	struct svc_session *session = svc_session_find(req->roster, req->in->id);

	if (session == NULL || session->token == 0 || session->token != req->in->token)
		return NULL;
	return uuid_compare(session->df.hdl, req->in->cont_hdl.b) == 0 ? session : NULL;
}

static void
session_renew(struct svc_session *session)
{
	session->heard_ns = plat_boot_ns();
	session->awaited_ns = 0;
}

struct svc_session *
svc_session_hear(const struct svc_request *req)
{
	struct svc_session *session = svc_session_of(req);

	if (session != NULL)
		session_renew(session);
	return session;
}

bool
svc_session_is_silent(const struct svc_session *session)
{
	return plat_boot_ns() - session->heard_ns > CONT_SESSION_QUIET_NS;
}

bool
svc_session_has_expired(const struct svc_session *session)
{
	return plat_boot_ns() - session->heard_ns > session->df.timeout_s * NSEC_PER_SEC;
}

void
svc_session_wake(struct svc_roster *roster, const struct svc_session *session)
{
	ult_cond_broadcast(&roster->news[session->id % SVC_NEWS_NR]);
}

MAY_YIELD int
svc_roster_wait(struct svc_roster *roster, struct ult_cond *cond)
{
	ult_mutex_lock(&roster->wait_lock);
	(void)!ult_cond_timedwait(cond, &roster->wait_lock, TICK_NS);
	ult_mutex_unlock(&roster->wait_lock);
	return roster->svc->ps_rsvc.rs_state != RSVC_UP || roster->svc->ps_rsvc.rs_stopping ? -DER_NOTLEADER : 0;
}

static void
unknown_locks_set(struct svc_roster *roster, struct svc_session *session, bool has_some)
{
	roster->unknown_nr += (uint32_t)has_some - (uint32_t)session->has_unknown_locks;
	session->has_unknown_locks = has_some;
}

static void
state_set(struct svc_roster *roster, struct svc_session *session, enum svc_session_state state)
{
	session->state = state;
	if (state != SVC_SESSION_ACTIVE)
		session->token = state == SVC_SESSION_RECLAIMING ? plat_random() | 1 : 0;
	if (session->token != 0)
		session->is_outdated = false;
	if (state == SVC_SESSION_ACTIVE || state == SVC_SESSION_FENCED)
		unknown_locks_set(roster, session, false);
	svc_session_wake(roster, session);
	ult_cond_broadcast(&roster->answered);
	D_CHECK_INVARIANTS(svc_session_check_invariants(roster, session));
}

/** @session is zeroed memory, which the roster takes. */
static void
session_add(struct svc_roster *roster, struct svc_session *session, uint64_t id, const void *df)
{
	int rc;

	session->id = id;
	memcpy(&session->df, df, sizeof(session->df));
	session->heard_ns = ((const struct cont_svc *)roster->svc->ps_cont)->up_ns;
	d_list_init(&session->claims);
	d_list_init(&session->recalls);
	d_list_add_tail(&session->link, &roster->sessions);
	rc = d_hash_insert(&roster->by_id, &session->node, &session->id, sizeof(session->id));
	D_ASSERT(rc == 0);
}

static void
session_free(struct svc_roster *roster, struct svc_session *session)
{
	unknown_locks_set(roster, session, false);
	state_set(roster, session, SVC_SESSION_ABSENT);
	svc_claims_prune(roster, session);
	d_hash_remove(&roster->by_id, &session->node);
	d_list_del(&session->link);
	free(session->report.v);
	free(session);
}

static void
roster_free(struct svc_roster *roster)
{
	struct svc_session *session, *next;

	D_ASSERT(roster->ref == 0 && d_list_empty(&roster->questions));
	d_list_for_each_safe(session, next, &roster->sessions, link)
		session_free(roster, session);
	d_hash_fini(&roster->by_id);
	d_hash_fini(&roster->files);
	d_list_del(&roster->link);
	free(roster);
}

void
svc_roster_put(struct svc_roster *roster)
{
	if (--roster->ref == 0 && (d_list_empty(&roster->sessions) || d_list_empty(&roster->link)))
		roster_free(roster);
}

void
cont_rosters_drop(struct cont_svc *cs, const unsigned char *cont)
{
	struct svc_roster *roster, *next;

	d_list_for_each_safe(roster, next, &cs->rosters, link) {
		if (cont != NULL && uuid_compare(roster->cont, cont) != 0)
			continue;
		d_list_del(&roster->link);
		if (roster->ref == 0)
			roster_free(roster);
	}
}

/* ---- the stored roster ---- */

static int
row_load(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	struct svc_roster  *roster = arg;
	struct svc_session *session;
	uint64_t            id;

	if (key->iov_len != sizeof(id) || value->iov_len != sizeof(session->df))
		return -DER_DF_INVAL;
	memcpy(&id, key->iov_buf, sizeof(id));
	session = calloc(1, sizeof(*session));
	if (session == NULL)
		return -DER_NOMEM;
	session_add(roster, session, id, value->iov_buf);
	if (session->df.standing == SVC_TRUSTED && session->df.epoch < roster->gap_epoch)
		session->df.standing = SVC_DOUBTED;
	session->df.epoch = 0;
	unknown_locks_set(roster, session, true);
	state_set(roster, session, session->df.standing == SVC_FENCED ? SVC_SESSION_FENCED : SVC_SESSION_ABSENT);
	return 0;
}

static struct svc_roster *
roster_find(struct cont_svc *cs, const uuid_t cont)
{
	struct svc_roster *roster;

	d_list_for_each(roster, &cs->rosters, link)
		if (uuid_compare(roster->cont, cont) == 0)
			return roster;
	return NULL;
}

MAY_YIELD static int
gap_load(struct svc_roster *roster, struct rdb_tx *tx)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	d_iov_t         key, value;
	int             rc;

	d_iov_set(&key, POOL_KEY_GAP, strlen(POOL_KEY_GAP));
	d_iov_set(&value, &roster->gap_epoch, sizeof(roster->gap_epoch));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	return rc == -DER_NONEXIST ? 0 : rc;
}

MAY_YIELD static int
roster_load(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont)
{
	struct rdb_path    path = pool_path_uuid_kvs(CONT_KVS_CONT, cont, CONT_SUB_SESSIONS);
	struct cont_svc   *cs = svc->ps_cont;
	struct svc_roster *roster = calloc(1, sizeof(*roster));
	int                rc;

	if (roster == NULL)
		return -DER_NOMEM;
	roster->svc = svc;
	uuid_copy(roster->cont, cont);
	d_list_init(&roster->link);
	d_list_init(&roster->sessions);
	d_list_init(&roster->questions);
	d_hash_init(&roster->by_id, session_has_id);
	ult_mutex_init(&roster->lock);
	ult_mutex_init(&roster->wait_lock);
	ult_cond_init(&roster->answered);
	for (uint32_t i = 0; i < SVC_NEWS_NR; i++)
		ult_cond_init(&roster->news[i]);
	svc_locks_init(roster);
	rc = gap_load(roster, tx) ?: rdb_tx_iterate(tx, &path, row_load, roster);
	if (rc == -DER_NONEXIST)
		rc = 0;
	if (rc == 0 && roster_find(cs, cont) == NULL) /* Another request may have loaded it meanwhile. */
		d_list_add(&roster->link, &cs->rosters);
	else
		roster_free(roster);
	return rc;
}

MAY_YIELD int
svc_roster_get(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, struct svc_roster **ret_roster)
{
	int rc = 0;

	while (rc == 0 && (*ret_roster = roster_find(svc->ps_cont, cont)) == NULL)
		rc = roster_load(svc, tx, cont);
	if (rc == 0)
		(*ret_roster)->ref++;
	return rc;
}

/** A NULL @df removes the row. */
static int
row_put(struct svc_roster *roster, struct rdb_tx *tx, uint64_t id, const struct svc_session_df *df)
{
	struct svc_session_df row;
	struct rdb_path       parent = pool_path_uuid(CONT_KVS_CONT, roster->cont);
	struct rdb_path       path = pool_path_uuid_kvs(CONT_KVS_CONT, roster->cont, CONT_SUB_SESSIONS);
	d_iov_t               key, value;
	int                   rc;

	d_iov_set(&key, CONT_SUB_SESSIONS, strlen(CONT_SUB_SESSIONS));
	rc = rdb_tx_create_kvs(tx, &parent, &key, RDB_KVS_U64);
	if (rc != 0 && rc != -DER_EXIST)
		return rc;
	d_iov_set(&key, &id, sizeof(id));
	if (df == NULL)
		return rdb_tx_delete(tx, &path, &key);
	row = *df;
	row.epoch = RAFT_EPOCH(roster->svc->ps_rsvc.rs_term);
	d_iov_set(&value, &row, sizeof(row));
	return rdb_tx_update(tx, &path, &key, &value);
}

MAY_YIELD static int
row_store(struct svc_roster *roster, uint64_t id, const struct svc_session_df *df)
{
	struct rdb_tx *tx;
	int            rc = pool_tx_begin(roster->svc, true, &tx);

	if (rc != 0)
		return rc;
	rdb_tx_set_level(tx, RDB_URGENT); /* A mount must work while the service is full, as an open does. */
	return pool_tx_end(roster->svc, tx, true, row_put(roster, tx, id, df));
}

MAY_YIELD static int
session_store(struct svc_roster *roster, struct svc_session *session, const struct svc_session_df *df)
{
	int rc = memcmp(df, &session->df, sizeof(*df)) == 0 ? 0 : row_store(roster, session->id, df);

	if (rc == 0)
		session->df = *df;
	return rc;
}

MAY_YIELD static int
session_remove(struct svc_roster *roster, struct svc_session *session)
{
	int rc = row_store(roster, session->id, NULL);

	if (rc == 0)
		session_free(roster, session);
	return rc;
}

MAY_YIELD static bool
hdl_is_closed(struct svc_roster *roster, const struct svc_session *session)
{
	struct cont_hdl_df hdl;
	struct rdb_tx     *tx;

	return pool_tx_begin(roster->svc, false, &tx) == 0 &&
	       pool_tx_end(roster->svc, tx, false, cont_hdl_get(tx, session->df.hdl, &hdl)) == -DER_NO_HDL;
}

/* ---- fencing; the caller holds roster->lock, which keeps the session alive ---- */

/** Errors: NO_HDL */
MAY_YIELD static int
generation_raise(struct pool_svc *svc, const uuid_t uuid)
{
	struct cont_hdl_df hdl;
	struct rdb_tx     *tx;
	int                rc = pool_tx_begin(svc, true, &tx);

	if (rc != 0)
		return rc;
	rc = cont_hdl_get(tx, uuid, &hdl);
	if (rc == 0) {
		hdl.flags += 1ull << CONT_HDL_FENCES_SHIFT;
		hdl.capas |= CONT_HDL_REVISED;
		rc = cont_holders_outdate(svc, uuid);
	}
	return pool_tx_end(svc, tx, true, rc != 0 ? rc : cont_hdl_put(tx, uuid, &hdl));
}

/**
 * The session loses its token first, so that its client cannot learn the new generation without a reclaim. So one raise serves all
 * attempts. Further ones would use up CONT_SESSION_RECOVERY_STEP while an engine is away.
 */
MAY_YIELD static int
session_fence(struct svc_roster *roster, struct svc_session *session)
{
	struct svc_session_df df = session->df;
	int                   rc;

	if (session->state == SVC_SESSION_FENCED)
		return 0;
	state_set(roster, session, SVC_SESSION_ABSENT);
	rc = session->is_outdated || D_PLANTED(D_PLANTED_NO_FENCE) ? 0 : generation_raise(roster->svc, df.hdl);
	session->is_outdated = rc == 0;
	if (rc == 0 || rc == -DER_NO_HDL)
		rc = cont_holders_drain(roster->svc);
	df.standing = SVC_FENCED;
	if (rc == 0)
		rc = session_store(roster, session, &df);
	if (rc == 0)
		state_set(roster, session, SVC_SESSION_FENCED);
	D_NOTE("container " DF_UUID ": fencing client %016jx, process %u on %s: " DF_RC, DP_UUID(roster->cont),
	       (uintmax_t)session->id, df.owner.pid, df.owner.host, DP_RC(rc));
	return rc;
}

/** After an outage of the service or its network, all sessions look expired. The notice lets their clients return. */
static bool
notice_has_passed(const struct svc_session *session)
{
	uint64_t notice_ns = MIN_OF(CONT_SESSION_NOTICE_NS, session->df.timeout_s * NSEC_PER_SEC);

	return svc_session_has_expired(session) && session->awaited_ns != 0 && plat_boot_ns() - session->awaited_ns > notice_ns;
}

/** May free @session. Errors: ALREADY there is nothing to do now */
MAY_YIELD static int
session_judge(struct svc_roster *roster, struct svc_session *session)
{
	bool is_closed = hdl_is_closed(roster, session);
	bool is_over = notice_has_passed(session) || (is_closed && session->df.successor == SVC_NO_SUCCESSOR);
	bool leaves = is_closed && session->df.successor != SVC_SUCCESSOR_TO_STORE;
	int  rc;

	if (is_over && is_closed) /* Its open files may be freed now. */
		session->report.nr = 0;
	if (!is_over || (session->state == SVC_SESSION_FENCED && !leaves))
		return -DER_ALREADY;
	rc = session_fence(roster, session);
	return rc == 0 && leaves ? session_remove(roster, session) : rc;
}

/** A notice from before the timeout is void if those who wait have been silent since then too. It may have passed in the outage. */
static void
notice_give(struct svc_session *session)
{
	uint64_t now_ns = plat_boot_ns();
	bool     is_early = session->awaited_ns <= session->heard_ns + session->df.timeout_s * NSEC_PER_SEC;

	if (session->awaited_ns == 0 || (is_early && now_ns - session->urged_ns > CONT_SESSION_QUIET_NS))
		session->awaited_ns = now_ns;
	session->urged_ns = now_ns;
}

MAY_YIELD bool
svc_session_urge(struct svc_roster *roster, struct svc_session *session)
{
	int rc;

	notice_give(session);
	if (!ult_mutex_trylock(&roster->lock))
		return false;
	rc = session_judge(roster, session);
	ult_mutex_unlock(&roster->lock);
	return rc != -DER_ALREADY;
}

MAY_YIELD void
svc_sessions_urge(struct svc_roster *roster, bool (*holds_up)(const struct svc_session *session, const void *arg), const void *arg)
{
	struct svc_session *session, *next;
	int                 rc = 0;

	if (!ult_mutex_trylock(&roster->lock))
		return;
	d_list_for_each_safe(session, next, &roster->sessions, link) {
		if (!holds_up(session, arg))
			continue;
		notice_give(session);
		if (rc == 0 || rc == -DER_ALREADY) /* An engine that does not answer would delay each of the others too. */
			rc = session_judge(roster, session);
	}
	ult_mutex_unlock(&roster->lock);
}

/* ---- requests ---- */

static uint32_t
timeout_grant(const struct svc_request *req)
{
	uint32_t limit_s = req->hdl.capas & SEC_CONT_CAPA_WRITE_DATA ? CONT_SESSION_TIMEOUT_S_MAX : CONT_SESSION_TIMEOUT_S;

	return MIN_OF(req->in->timeout_s, limit_s);
}

MAY_YIELD static int
row_of_sender(struct svc_request *req, struct rdb_tx *tx, struct svc_session_df *ret_df)
{
	const struct cont_session_in *in = req->in;
	struct sec_ident             *ident;
	int                           rc = svc_hdl_ident(tx, &req->hdl, &ident);

	if (rc != 0)
		return rc;
	*ret_df = (struct svc_session_df){.timeout_s = timeout_grant(req)};
	if (in->flags & CONT_JOIN_RESUMABLE)
		ret_df->successor = req->hdl.capas & SEC_CONT_CAPA_WRITE_DATA ? SVC_SUCCESSOR_TO_STORE : SVC_SUCCESSOR;
	uuid_copy(ret_df->hdl, in->cont_hdl.b);
	ret_df->owner.pid = in->pid;
	snprintf(ret_df->owner.user, sizeof(ret_df->owner.user), "%s", ident->user);
	snprintf(ret_df->owner.host, sizeof(ret_df->owner.host), "%s", ident->machine);
	snprintf(ret_df->owner.program, sizeof(ret_df->owner.program), "%s", in->program == NULL ? "" : in->program);
	free(ident);
	return 0;
}

/** A killed client that holds nothing is in nobody's way, so only this removes its row. */
MAY_YIELD static void
roster_sweep(struct svc_roster *roster)
{
	struct svc_session *session, *next;

	d_list_for_each_safe(session, next, &roster->sessions, link)
		if (svc_session_has_expired(session) && session->claim_nr == 0 && session->report.nr == 0 &&
		    !session->has_unknown_locks && session->df.successor != SVC_SUCCESSOR_TO_STORE &&
		    hdl_is_closed(roster, session) && session_remove(roster, session) != 0)
			break;
}

MAY_YIELD static int
session_begin(struct svc_request *req, const struct svc_session_df *df, struct svc_session **ret_session)
{
	struct svc_session *session = calloc(1, sizeof(*session)); /* first, because a stored row must be in the roster */
	int                 rc;

	if (session == NULL)
		return -DER_NOMEM;
	roster_sweep(req->roster);
	rc = svc_exemptions_end(req->roster) ?: row_store(req->roster, req->in->id, df);
	if (rc != 0) {
		free(session);
		return rc;
	}
	session_add(req->roster, session, req->in->id, df);
	*ret_session = session;
	if (req->in->flags & CONT_JOIN_INHERITS) {
		struct svc_session_df trusted = *df;

		trusted.standing = SVC_TRUSTED;
		rc = session_store(req->roster, session, &trusted);
		unknown_locks_set(req->roster, session, rc == 0);
	}
	return rc;
}

/**
 * The session has had no open handle, so a writer of an earlier release may have come in. The first check keeps a refused handle
 * out of the row, where it would pass for an admitted one. The second finds a writer that came just before the row was stored.
 */
MAY_YIELD static int
session_change_hdl(struct svc_request *req, struct svc_session *session, const struct svc_session_df *df)
{
	struct svc_session_df before = session->df;
	int                   rc = svc_releases_admit_session(req) ?: session_store(req->roster, session, df);

	if (rc == 0)
		rc = svc_releases_admit_session(req);
	if (rc != 0)
		(void)session_store(req->roster, session, &before);
	return rc;
}

/** Only its own user continues a session with another handle, once the first one is closed. A mount does so after a rollback. */
MAY_YIELD static int
session_continue(struct svc_request *req, struct svc_session *session, struct svc_session_df *df)
{
	df->standing = session->df.standing;
	if (uuid_compare(session->df.hdl, df->hdl) == 0)
		return session_store(req->roster, session, df);
	if (strcmp(session->df.owner.user, df->owner.user) != 0 || !hdl_is_closed(req->roster, session))
		return -DER_EXIST;
	return session_change_hdl(req, session, df);
}

/** A new session counts as fenced until it is active. Its ID may be that of a removed one, whose locks no leader may believe. */
MAY_YIELD int
svc_session_join(struct svc_request *req)
{
	struct svc_session   *session = svc_session_find(req->roster, req->in->id);
	struct svc_session_df df = {0};
	struct rdb_tx        *tx;
	int rc = req->in->id == 0 || req->in->timeout_s == 0 ? -DER_INVAL : pool_tx_begin(req->roster->svc, false, &tx);

	if (rc != 0)
		return rc;
	rc = pool_tx_end(req->roster->svc, tx, false, row_of_sender(req, tx, &df));
	df.standing = SVC_FENCED;
	if (rc == 0)
		rc = cont_holders_confirm_recovery(req->roster->svc);
	if (rc == 0)
		rc = session == NULL ? session_begin(req, &df, &session) : session_continue(req, session, &df);
	if (rc == 0 && df.standing != SVC_TRUSTED) /* The row is stored first, so that an open cannot slip in behind this check. */
		rc = svc_releases_admit_session(req);
	if (rc == -DER_MISMATCH && session != NULL && session->claim_nr == 0)
		(void)session_remove(req->roster, session);
	if (rc != 0)
		return rc;
	session_renew(session);
	state_set(req->roster, session, SVC_SESSION_RECLAIMING);
	req->out->token = session->token;
	req->out->serial = df.timeout_s;
	req->out->verdict = df.standing != SVC_TRUSTED ? CONT_LOST : CONT_GRANTED;
	return 0;
}

MAY_YIELD int
svc_session_activate(struct svc_request *req)
{
	struct svc_session   *session = svc_session_of(req);
	struct svc_session_df df;
	int                   rc;

	if (session == NULL)
		return -DER_EVICTED;
	df = session->df;
	df.standing = SVC_TRUSTED;
	rc = session_store(req->roster, session, &df);
	if (rc != 0)
		return rc;
	svc_claims_prune(req->roster, session);
	state_set(req->roster, session, SVC_SESSION_ACTIVE);
	return 0;
}

/** It needs no token, so that a client can leave right after an election. */
MAY_YIELD int
svc_session_leave(struct svc_request *req)
{
	struct svc_session *session = svc_session_find(req->roster, req->in->id);
	int                 rc;

	if (session == NULL || uuid_compare(session->df.hdl, req->in->cont_hdl.b) != 0)
		return 0;
	if (req->in->flags & CONT_LEAVE_TO_SUCCESSOR) {
		struct svc_session_df df = session->df;

		df.successor = MAX_OF(df.successor, (uint16_t)SVC_SUCCESSOR);
		return session_store(req->roster, session, &df);
	}
	rc = req->in->flags & CONT_LEAVE_LOCKED ? session_fence(req->roster, session) : 0;
	return rc != 0 ? rc : session_remove(req->roster, session);
}

MAY_YIELD static int
eviction_check(struct svc_request *req, struct rdb_tx *tx, const struct svc_session *session)
{
	struct svc_session_df sender;
	struct cont_rights    rights;
	int                   rc = row_of_sender(req, tx, &sender);

	if (rc == 0)
		rc = cont_rights_get(tx, req->hdl.cont, req->hdl.pool_hdl, &rights);
	if (rc != 0)
		return rc;
	return rights.is_owner || strcmp(sender.owner.user, session->df.owner.user) == 0 ? 0 : -DER_NO_PERM;
}

/** The row stays while the client can return, because `daos fs check` must not free what that client has stored without a name. */
MAY_YIELD int
svc_session_evict(struct svc_request *req)
{
	struct svc_session *session = svc_session_find(req->roster, req->in->id);
	struct rdb_tx      *tx;
	int                 rc = session == NULL ? -DER_NONEXIST : pool_tx_begin(req->roster->svc, false, &tx);

	if (rc != 0)
		return rc;
	rc = pool_tx_end(req->roster->svc, tx, false, eviction_check(req, tx, session));
	if (rc == 0)
		rc = session_fence(req->roster, session);
	if (rc != 0)
		return rc;
	svc_claims_prune(req->roster, session);
	session->report.nr = 0;
	return hdl_is_closed(req->roster, session) ? session_remove(req->roster, session) : 0;
}
