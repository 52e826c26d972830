/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/pools/server_pool_service.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/server/pools/server_arbiter.h"
#include "control/server/server_resend.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/pools/server_pool_call.h"
#include "drpc/drpc_modules.h"
#include "platform/platform.h"

#define COPIES_WAIT_NS   (10 * NSEC_PER_SEC)
#define RECOVERY_WAIT_NS (60 * NSEC_PER_SEC)
#define RELEASE_WAIT_NS  (3 * NSEC_PER_SEC)
#define POLL_US          10000
#define SURVEY_US        500000
#define STATE_TIMEOUT_S  90

/** Polls @done, which runs with the lock, until it is true, the time is over, or another host leads. Returns its last result. */
static bool
await_database(struct server *srv, bool (*done)(struct server *srv, const char *uuid), const char *uuid, uint64_t limit_ns)
{
	uint64_t end_ns = plat_now_ns() + limit_ns;
	bool     is_done = false;

	while (server_leads(srv)) {
		pthread_mutex_lock(&srv->lock);
		is_done = done(srv, uuid);
		pthread_mutex_unlock(&srv->lock);
		if (is_done || plat_now_ns() >= end_ns)
			break;
		usleep(POLL_US);
	}
	return is_done;
}

/* ---- claims ---- */

void
server_claim_forward(struct server *srv, const Mgmt__PoolSvcClaimReq *msg, Mgmt__PoolSvcClaimResp *resp)
{
	struct answer a = {0};
	json_t       *copies = pool_ranks_json(msg->copies, msg->n_copies);
	json_t       *ask;
	int           rc;

	ask = json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:o, s:I, s:I, s:b, s:b, s:I}", "uuid", msg->uuid, "kind",
			(json_int_t)msg->kind, "rank", (json_int_t)msg->rank, "epoch", (json_int_t)msg->epoch, "conf_index",
			(json_int_t)msg->conf_index, "mirror", (json_int_t)msg->mirror, "copies", copies, "map_version",
			(json_int_t)msg->map_version, "commit", (json_int_t)msg->commit, "settled", msg->settled, "leader_lost",
			msg->leader_lost, "silent_s", (json_int_t)msg->silent_s);
	/* The engine asks again by itself, and other questions wait behind this one, so the call does not wait for an election. */
	rc = ask != NULL ? server_ms_try(srv, "pool/claim", ask, 0, &a) : -DER_NOMEM;

	/* The decision is in the response. An error of the call, such as an unknown method, must not be taken for one. */
	resp->status = rc == 0 ? (int32_t)db_int(a.response, "decision") : -DER_UNREACH;
	resp->epoch = (uint32_t)db_int(a.response, "epoch");
	resp->mirror = (uint32_t)db_int(a.response, "mirror");
	json_decref(ask);
	json_decref(a.response);
}

struct decision {
	const char                  *uuid;
	const struct mgmt_svc_claim *claim;
	int                          result;
};

static int
decide_claim(struct ms_db *draft, void *arg, struct answer *a)
{
	struct decision *decision = arg;
	struct ms_pool  *pool = ms_db_edit(draft, ms_db_pool(draft, decision->uuid));

	decision->result = pool != NULL ? arbiter_decide(pool, draft, decision->claim) : -DER_NONEXIST;
	return decision->result;
}

int
method_pool_claim(struct server *srv, json_t *req, struct answer *a)
{
	struct rank_array     copies;
	struct mgmt_svc_claim claim = {.kind = (enum mgmt_claim_kind)db_int(req, "kind"),
				       .rank = (uint32_t)db_int(req, "rank"),
				       .epoch = (uint32_t)db_int(req, "epoch"),
				       .conf_index = db_int(req, "conf_index"),
				       .mirror = (uint32_t)db_int(req, "mirror"),
				       .map_version = (uint32_t)db_int(req, "map_version"),
				       .commit = db_int(req, "commit"),
				       .settled = json_is_true(json_object_get(req, "settled")),
				       .leader_lost = json_is_true(json_object_get(req, "leader_lost")),
				       .silent_s = (uint32_t)db_int(req, "silent_s")};
	struct decision       decision = {db_str(req, "uuid"), &claim};
	const struct ms_pool *pool;
	int                   rc;

	pool_ranks_read(json_object_get(req, "copies"), &copies);
	claim.copies = (d_rank_list_t){.rl_ranks = copies.v, .rl_nr = (uint32_t)copies.n};
	pthread_mutex_lock(&srv->lock);
	rc = server_change_locked(srv, decide_claim, &decision, a);
	if (decision.result != 0) /* A refusal is an answer. */
		rc = 0;
	pool = ms_db_pool(srv->db->now, decision.uuid);
	/* A decision that wrote nothing rests on what this host has read, so the host must still lead. */
	if (rc == 0 && !server_leads(srv))
		rc = server_ms_redirect(srv, a);
	if (rc == 0)
		a->response = json_pack("{s:i, s:I, s:I}", "decision", decision.result, "epoch", (json_int_t)arbiter_epoch(pool),
					"mirror", (json_int_t)arbiter_in_sync(pool));
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

static void
note_replicas(struct ms_db *draft, json_t *req)
{
	struct ms_pool   *pool = ms_db_edit(draft, ms_db_pool(draft, db_str(req, "uuid")));
	struct rank_array replicas;

	pool_ranks_read(json_object_get(req, "svc_reps"), &replicas);
	if (pool != NULL && replicas.n > 0)
		pool->svc_reps = ms_ranks_with(draft, pool_ranks_view(&replicas), (struct ms_ranks){0});
}

int
method_pool_replicas(struct server *srv, json_t *req, struct answer *a)
{
	struct server_event   event = {"pool_replicas_updated", SEVERITY_NOTICE, .state_change = true, .pool = db_str(req, "uuid")};
	const struct ms_pool *pool;
	struct rank_array     replicas;
	bool                  differs;
	int                   rc;

	pool_ranks_read(json_object_get(req, "svc_reps"), &replicas);
	pthread_mutex_lock(&srv->lock);
	pool = ms_db_pool(srv->db->now, event.pool);
	differs = pool != NULL && replicas.n > 0 && !ms_ranks_equal(pool->svc_reps, pool_ranks_view(&replicas));
	server_change_soon(srv, note_replicas, req);
	rc = server_change_locked(srv, NULL, NULL, a);
	pthread_mutex_unlock(&srv->lock);
	if (rc == 0 && differs)
		server_event(srv, &event, "the pool service now has %zu replicas, on a different set of ranks", replicas.n);
	return rc;
}

static bool
rank_serves(struct server *srv, uint32_t rank)
{
	return ms_member_serves(ms_db_member(srv->db->now, rank));
}

static bool
rank_is_here(struct server *srv, uint32_t rank)
{
	return strcmp(ms_db_addr_of(srv->db->now, rank), srv->addr) == 0;
}

/** A leader that misses the reply to its release cannot ask again once this host has stopped. */
static bool
mirrors_are_released(struct server *srv, const char *unused)
{
	MS_EACH(pool, srv->db->now->pools) {
		uint32_t mirror = arbiter_mirror(pool), leader = pool->service.leader;

		if (mirror != MGMT_NO_MIRROR && rank_is_here(srv, mirror) && !rank_is_here(srv, leader) && rank_serves(srv, leader))
			return false;
	}
	return srv->claim_nr == 0;
}

void
server_pool_await_releases(struct server *srv)
{
	if (server_ms_is_only_here(srv) && srv->http != NULL)
		(void)await_database(srv, mirrors_are_released, NULL, RELEASE_WAIT_NS);
}

/* ---- copies ---- */

static bool
copies_are_made(struct server *srv, const char *uuid)
{
	const struct ms_pool *pool = ms_db_pool(srv->db->now, uuid);

	return pool == NULL || srv->quit || pool->service.settled;
}

void
server_pool_await_copies(struct server *srv, const char *uuid)
{
	(void)await_database(srv, copies_are_made, uuid, COPIES_WAIT_NS);
}

/* ---- recovery ---- */

struct recovery {
	struct server         *srv;
	struct pool_call       call;
	const char            *label;
	bool                   force;
	struct rank_array      ranks;         /**< of the pool, as far as they run */
	uint64_t               group_version; /**< of the system when @ranks were chosen */
	struct arbiter_replica replicas[RANKS_MAX];
	size_t                 replica_nr;
	uint32_t               rank, epoch; /**< the choice */
};

/** Asks @ranks what they hold. With @seize_epoch the one rank becomes the service. The reply is in rec->call.resp. */
static int
ask_state(struct recovery *rec, uint32_t *ranks, size_t nr, uint32_t seize_epoch, struct answer *a)
{
	Mgmt__PoolSvcStateReq msg = MGMT__POOL_SVC_STATE_REQ__INIT;
	int                   rc;

	if (rec->call.resp != NULL)
		protobuf_c_message_free_unpacked(rec->call.resp, NULL);
	rec->call.resp = NULL;
	msg.uuid = (char *)rec->call.rec->uuid;
	msg.ranks = ranks;
	msg.n_ranks = nr;
	msg.seize_epoch = seize_epoch;
	rc = server_engine_call(rec->call.eng, DRPC_METHOD_MGMT_POOL_SVC_STATE, &msg.base, &mgmt__pool_svc_state_resp__descriptor,
				STATE_TIMEOUT_S, &rec->call.resp);
	if (rc == 0)
		rc = ((Mgmt__PoolSvcStateResp *)rec->call.resp)->status;
	if (rc == 0 && ((Mgmt__PoolSvcStateResp *)rec->call.resp)->n_states != nr)
		rc = -DER_PROTO;
	return rc == 0 ? 0 : answer_fail(a, rc, "pool %s: its ranks cannot be asked: %s; try again", rec->label, d_errdesc(rc));
}

/** Every rank that is in the system has to answer. A rank that is not learns of the new epoch when it joins. */
static int
survey_replicas(struct recovery *rec, struct answer *a)
{
	const Mgmt__PoolSvcStateResp *resp;
	struct rank_array             all;
	int                           rc;

	rec->ranks.n = rec->replica_nr = 0;
	pool_ranks_copy(rec->call.rec->ranks, &all);
	pthread_mutex_lock(&rec->srv->lock);
	for (size_t i = 0; i < all.n; i++)
		if (rank_serves(rec->srv, all.v[i]))
			rec->ranks.v[rec->ranks.n++] = all.v[i];
	rec->group_version = rec->srv->db->now->map_version;
	pthread_mutex_unlock(&rec->srv->lock);
	rc = ask_state(rec, rec->ranks.v, rec->ranks.n, 0, a);
	if (rc != 0)
		return rc;
	resp = (const Mgmt__PoolSvcStateResp *)rec->call.resp;
	for (size_t i = 0; i < resp->n_states; i++) {
		const Mgmt__PoolSvcState *s = resp->states[i];

		if (s->status == -DER_NOTREPLICA)
			continue;
		if (s->status != 0)
			return answer_fail(
				a, -DER_AGAIN,
				"pool %s: rank %u is in the system, but does not answer (%s). Wait until it has started or "
				"is excluded, or run `dmg system exclude --ranks %u`, and then try again",
				rec->label, s->rank, d_errstr(s->status), s->rank);
		rec->replicas[rec->replica_nr++] =
			(struct arbiter_replica){s->rank, s->last_term, s->last_index, s->voter_nr, s->votes, s->leads, s->fenced};
	}
	return 0;
}

static int
check_verdict(const struct recovery *rec, enum arbiter_verdict verdict, bool force, struct answer *a)
{
	if (verdict == ARBITER_HAS_QUORUM)
		return answer_fail(a, -DER_ALREADY, "pool %s: its service has a quorum, and needs no recovery", rec->label);
	if (verdict == ARBITER_STILL_LED)
		return answer_fail(a, -DER_INPROGRESS,
				   "pool %s: its service has lost its quorum, but its leader has not stepped down yet; try again",
				   rec->label);
	if (verdict == ARBITER_NO_REPLICA)
		return answer_fail(a, -DER_NOTREPLICA,
				   "pool %s: no running rank has a replica or a copy of its service; start a rank that has one",
				   rec->label);
	if (verdict == ARBITER_OUTDATED && !force)
		return answer_fail(
			a, -DER_STALE,
			"pool %s: the newest copy of its service, on rank %u, has missed changes, and that rank's data may "
			"be old too. Start a rank that ran later if you can. Otherwise use --force, and accept that recent "
			"containers, snapshots and writes may be lost",
			rec->label, rec->rank);
	return 0;
}

/** Chooses the replica, and records the new epoch. From then on every replica of an older epoch is fenced when it starts. */
static int
grant_epoch(struct ms_db *draft, void *arg, struct answer *a)
{
	struct recovery *rec = arg;
	struct ms_pool  *pool = ms_db_edit(draft, ms_db_pool(draft, rec->call.rec->uuid));
	int              rc;

	if (pool == NULL || arbiter_epoch(pool) != arbiter_epoch(rec->call.rec) || draft->map_version != rec->group_version)
		return answer_fail(a, -DER_AGAIN, "pool %s: the system has changed meanwhile; try again", rec->label);
	rc = check_verdict(rec, arbiter_choose(pool, rec->replicas, rec->replica_nr, &rec->rank, &rec->epoch), rec->force, a);
	if (rc == 0)
		arbiter_grant(pool, rec->rank, rec->epoch);
	return rc;
}

/** A leader that has lost its voters steps down by itself, so this waits for that. */
static int
choose_replica(struct recovery *rec, struct answer *a)
{
	uint64_t end_ns = plat_now_ns() + RECOVERY_WAIT_NS;

	for (;;) {
		int rc = survey_replicas(rec, a);

		if (rc == 0)
			rc = server_change(rec->srv, grant_epoch, rec, a);
		if (rc != -DER_INPROGRESS || plat_now_ns() >= end_ns)
			return rc;
		usleep(SURVEY_US);
	}
}

static int
seize_epoch(struct recovery *rec, struct answer *a)
{
	int rc = ask_state(rec, &rec->rank, 1, rec->epoch, a);

	if (rc != 0)
		return rc;
	rc = ((Mgmt__PoolSvcStateResp *)rec->call.resp)->states[0]->status;
	if (rc != 0)
		return answer_fail(a, rc, "pool %s: rank %u could not take over its service: %s; run the command again", rec->label,
				   rec->rank, d_errdesc(rc));
	return 0;
}

static bool
service_has_reported(struct server *srv, const char *uuid)
{
	const struct ms_pool *pool = ms_db_pool(srv->db->now, uuid);

	return srv->quit || pool == NULL || !pool->service.pending;
}

static json_t *
recovered_json(const char *uuid, uint32_t leader, uint32_t epoch)
{
	return json_pack("{s:s, s:I, s:I}", "uuid", uuid, "svc_ldr", (json_int_t)leader, "epoch", (json_int_t)epoch);
}

int
method_pool_recover_service(struct server *srv, json_t *req, struct answer *a)
{
	struct recovery *rec = calloc(1, sizeof(*rec));
	const char      *uuid;
	int              rc = rec != NULL ? pool_call_begin(srv, req, &rec->call, a) : -DER_NOMEM;

	if (rc != 0) {
		free(rec);
		return rc;
	}
	rec->srv = srv;
	rec->force = json_is_true(json_object_get(req, "force"));
	rec->label = rec->call.rec->label;
	uuid = rec->call.rec->uuid;
	rc = choose_replica(rec, a);
	if (rc == 0)
		rc = seize_epoch(rec, a);
	if (rc == 0) {
		server_event(srv, &(struct server_event){"pool_service_recovered", SEVERITY_WARNING, .pool = uuid},
			     "an administrator recovered the pool service from its copy on rank %u", rec->rank);
		(void)await_database(srv, service_has_reported, uuid, RECOVERY_WAIT_NS);
		a->response = recovered_json(uuid, rec->rank, rec->epoch);
	}
	pool_call_end(&rec->call);
	free(rec);
	return rc;
}

int
resume_pool_recover_service(struct server *srv, json_t *req, struct answer *a)
{
	int                   rc = method_pool_recover_service(srv, req, a);
	const struct ms_db   *db = server_db_get(srv);
	const struct ms_pool *pool = ms_db_pool(db, a->subject);

	if (rc == -DER_ALREADY && pool != NULL) {
		a->response = recovered_json(pool->uuid, pool->service.leader, pool->service.epoch);
		rc = 0;
	}
	ms_db_release(db);
	return rc;
}
