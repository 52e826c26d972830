/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The management service: membership of the system. It lives in the daos_server that has the system database, so
 * that ranks can be queried, started and erased while no engine runs.
 *
 * A member is found again by the UUID of its storage: it keeps its rank for ever. New storage gets a new rank, or on
 * request that of the storage before it. The map version goes up with each change of who is joined or how to reach it;
 * engines get the map of joined members by GroupUpdate. server_members.h decides who may join and who is dead.
 */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/cli.h"
#include "cli/cli_text.h"
#include "control/common/ctl_addr.h"
#include "control/server/host/server_clock.h"
#include "control/server/members/server_replace.h"
#include "control/server/server.h"
#include "control/server/members/server_attach.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/members/server_group.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/host/server_notes.h"
#include "control/server/members/server_remove.h"
#include "control/server/members/server_select.h"
#include "control/server/sysdb/server_ms_move.h"
#include "control/server/sysdb/server_own_system.h"
#include "control/server/sysdb/server_sysprop.h"
#include "control/server/members/server_witness.h"
#include "drpc/drpc_modules.h"
#include "platform/platform.h"

/** [{"rank","uri","secondary_uris"}] of mapped members. With the lock. */
static json_t *
joined_members(struct server *srv)
{
	json_t *out = json_array();

	MS_EACH(m, srv->db->now->members)
		if (ms_member_serves(m))
			json_array_append_new(out, json_pack("{s:I, s:s, s:o}", "rank", (json_int_t)m->rank, "uri", m->uri,
							     "secondary_uris", server_secondary_uris(m)));
	return out;
}

/** To the engine, and by it to all in the map at once. Who is known to be silent is not waited for. Without the lock. */
static int
distribute_by(struct server_engine *eng, const json_t *members, const json_t *ended, uint32_t version, uint32_t heal_off,
	      bool silent)
{
	struct server_group group;
	ProtobufCMessage   *resp;
	int                 rc = server_group_init(&group, members, ended, version);

	if (rc == 0) {
		group.req.distribute = true;
		group.req.heal_off = heal_off;
		rc = server_engine_call(eng, DRPC_METHOD_MGMT_GROUP_UPDATE, &group.req.base, &mgmt__daos_resp__descriptor,
					silent || server_is_silent(eng->srv, NULL) ? 1 : 60, &resp);
	}
	if (rc == 0) {
		rc = ((Mgmt__DaosResp *)resp)->status;
		protobuf_c_message_free_unpacked(resp, NULL);
	}
	server_group_release(&group);
	return rc;
}

static int
distribute(struct server *srv, bool soon)
{
	struct server_engine *eng;
	json_t               *members, *ended;
	uint32_t              version, heal_off;
	bool                  silent;
	int                   rc = 0;

	pthread_mutex_lock(&srv->lock);
	eng = server_any_engine(srv);
	members = joined_members(srv);
	ended = server_group_ended(srv->db->now);
	version = srv->db->now->map_version;
	heal_off = SERVER_HEAL_ALL & ~server_heal_flags(srv->db->now);
	silent = soon || server_dead_any(srv);
	server_mover_deliver(srv, json_pack("{s:O, s:O, s:I, s:I}", "members", members, "ended", ended, "map_version",
					    (json_int_t)version, "heal_off", (json_int_t)heal_off));
	pthread_mutex_unlock(&srv->lock);
	if (eng != NULL) /* else: the joining engine got the map with the answer to its join */
		rc = distribute_by(eng, members, ended, version, heal_off, silent);
	if (rc != 0)
		server_say("the group map could not be sent to all ranks: %s", d_errdesc(rc));
	json_decref(members);
	json_decref(ended);
	return rc;
}

int
server_ms_distribute(struct server *srv)
{
	return distribute(srv, false);
}

void
server_ms_distribute_soon(struct server *srv)
{
	(void)distribute(srv, true);
}

/* ---- join ---- */

static int
check_join_request(const json_t *req, struct answer *a)
{
	if (!text_is_uuid(db_str(req, "uuid")) || db_str(req, "uri")[0] == '\0' || db_str(req, "addr")[0] == '\0')
		return answer_fail(a, -DER_INVAL, "join: uuid, uri or addr is missing");
	if (!server_secondary_uris_ok(json_object_get(req, "secondary_uris")))
		return answer_fail(a, -DER_INVAL, "join: secondary_uris must be a list of at most %d addresses",
				   SERVER_SECONDARIES_MAX);
	return 0;
}

/**
 * If the storage @uuid was at another place before, asks that host whether its engine is still running. With the lock, which it
 * releases meanwhile. Errors: AGAIN another process has joined with that storage meanwhile | NOTLEADER | NOMEM
 */
static int
look_for_twin(struct server *srv, const char *uuid, struct ms_applicant *applicant)
{
	const struct ms_db     *before = ms_db_hold(srv->db->now);
	const struct ms_member *known = ms_db_member_by_uuid(before, uuid), *now;
	int                     rc = 0;

	if (known != NULL && ms_join_has_moved(known, applicant)) {
		pthread_mutex_unlock(&srv->lock);
		applicant->twin_runs = server_member_runs(srv, known);
		pthread_mutex_lock(&srv->lock);
		now = ms_db_member_by_uuid(srv->db->now, uuid);
		if (!server_leads(srv))
			rc = -DER_NOTLEADER;
		else if (now == NULL || now->incarnation != known->incarnation)
			rc = -DER_AGAIN;
	}
	ms_db_release(before);
	return rc;
}

/** With the lock. */
static json_t *
join_reply(struct server *srv, const char *uuid)
{
	const struct ms_db *db = srv->db->now;

	return json_pack("{s:I, s:s, s:s, s:I, s:o, s:o, s:o, s:I, s:o*}", "rank", (json_int_t)ms_db_member_by_uuid(db, uuid)->rank,
			 "state", "in", "system_uuid", db->uuid, "map_version", (json_int_t)db->map_version, "members",
			 joined_members(srv), "ended", server_group_ended(db), "pools", server_known_list(db), "heal_off",
			 (json_int_t)(SERVER_HEAL_ALL & ~server_heal_flags(db)), "roster", server_roster_doc(srv));
}

int
method_join(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db *request =
		check_join_request(req, a) == 0 && server_clock_admit(req, a) == 0 ? ms_db_of_record("members", req) : NULL;
	struct join_request join;
	bool                others;
	int                 rc;

	if (request == NULL)
		return a->status != 0 ? a->status : answer_fail(a, -DER_INVAL, "join: a field has a value of the wrong type");
	join.asked = request->members.v;
	join.applicant =
		(struct ms_applicant){.addr = join.asked->addr,
				      .idx = join.asked->idx,
				      .has_rank = join.asked->rank != NO_RANK || json_is_true(json_object_get(req, "recovered")),
				      .replaces = json_is_true(json_object_get(req, "replace"))};
	server_rank_claim_decode(req, &join.applicant);
	pthread_mutex_lock(&srv->lock);
	rc = look_for_twin(srv, join.asked->uuid, &join.applicant);
	join.applicant.replaces |= ms_inherited_member(srv->db->now, &join.applicant) != NULL;
	if (rc == 0)
		rc = server_change_locked(srv, ms_join_admit, &join, a);
	others = server_any_engine(srv) != NULL;
	if (rc == 0) {
		a->response = join_reply(srv, join.asked->uuid);
		json_object_set_new(a->response, "names", server_own_system_present_names(srv));
		server_own_system_learn(srv, srv->db->now->uuid, NULL);
	}
	pthread_mutex_unlock(&srv->lock);
	ms_db_release(request);
	/* The others must know the new rank before it begins to talk to them. */
	if (rc == 0 && others)
		server_ms_distribute(srv);
	return rc;
}

static int
mark_starting(struct ms_db *draft, void *req, struct answer *a)
{
	struct ms_member *m = ms_db_edit(draft, ms_db_member_by_uuid(draft, db_str(req, "uuid")));

	if (ms_member_serves(m) && server_is_from_member(req, m))
		m->state = MS_MEMBER_STOPPED;
	return 0;
}

int
method_starting(struct server *srv, json_t *req, struct answer *a)
{
	return server_change(srv, mark_starting, req, a);
}

int
method_joined(struct server *srv, json_t *req, struct answer *a)
{
	struct server_event joined = {"swim_rank_alive", SEVERITY_NOTICE, .state_change = true, .of_rank = true};
	int                 rc;

	pthread_mutex_lock(&srv->lock);
	rc = server_change_locked(srv, ms_join_confirm, (char *)db_str(req, "uuid"), a);
	if (rc == 0) {
		const struct ms_member *m = ms_db_member_by_uuid(srv->db->now, db_str(req, "uuid"));

		joined.rank = m->rank;
		joined.incarnation = m->incarnation;
		server_known_joined(srv);
		/* Ranks that joined while none served have not heard of each other, and no engine here may come to tell them. */
		if (server_own_engine(srv) == NULL && strcmp(m->addr, srv->addr) != 0)
			server_known_distribute(srv);
	}
	pthread_mutex_unlock(&srv->lock);
	if (rc == 0)
		server_event(srv, &joined, "rank %u has joined the system", joined.rank);
	return rc;
}

/** With the lock, which it releases while @ask_others. Errors: NOTLEADER | NOMEM */
static int
judge_report(struct server *srv, const struct ms_report *report, bool ask_others, enum ms_death *ret_verdict)
{
	struct server_roster roster;
	uint32_t             witness = report->by;

	if (server_roster_init(&roster, srv, server_roster_doc(srv)) != 0)
		return -DER_NOMEM;
	if (ask_others) {
		pthread_mutex_unlock(&srv->lock);
		*ret_verdict = ms_death_judge(&roster.roster, report, &witness);
		pthread_mutex_lock(&srv->lock);
	} else {
		*ret_verdict = ms_death_screen(&roster.roster, report);
	}
	server_roster_fini(&roster);
	if (*ret_verdict == MS_DEATH_UNCONFIRMED && witness != report->by)
		server_say("rank %u reports rank %u as dead, but rank %u reaches it; check the network of rank %u", report->by,
			   report->rank, witness, report->by);
	return server_leads(srv) ? 0 : -DER_NOTLEADER;
}

/** With the lock, which it may release. Errors: those of method_dead() | ALREADY the report is out of date */
static int
confirm_death(struct server *srv, const struct ms_report *report)
{
	static const int        statuses[] = {[MS_DEATH_CONFIRMED] = 0,
					      [MS_DEATH_UNCONFIRMED] = -DER_AGAIN,
					      [MS_DEATH_OUTDATED] = -DER_ALREADY,
					      [MS_DEATH_REPORTER_OUT] = -DER_EXCLUDED};
	const struct ms_member *accused = ms_db_member(srv->db->now, report->rank);
	uint64_t                incarnation = accused != NULL ? accused->incarnation : 0;
	enum ms_death           verdict;
	bool                    probes = accused != NULL && !accused->silent;
	int                     rc = judge_report(srv, report, probes, &verdict);

	if (rc == 0 && verdict == MS_DEATH_CONFIRMED && probes) { /* either rank may have left or joined again during the probes */
		struct ms_report probed = *report;

		probed.incarnation = incarnation;
		rc = judge_report(srv, &probed, false, &verdict);
	}
	if (rc == 0 && verdict == MS_DEATH_CONFIRMED && ms_db_member(srv->db->now, report->rank)->silent)
		return -DER_ALREADY; /* Engines repeat their reports, and a new self_heal applies only to later failures. */
	return rc != 0 ? rc : statuses[verdict];
}

/** Only for a report that confirm_death() has accepted. */
static int
record_death(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct ms_report *report = arg;
	struct ms_member       *m = ms_db_edit(draft, ms_db_member(draft, report->rank));

	if ((server_heal_flags(draft) & SERVER_HEAL_EXCLUDE) == 0) {
		server_dead_note(draft, m, report->by);
		return 0;
	}
	m->state = MS_MEMBER_EXCLUDED;
	m->info = ms_db_printf(draft, "found dead by rank %u", report->by);
	draft->map_version++;
	return 0;
}

int
method_dead(struct server *srv, json_t *req, struct answer *a)
{
	struct ms_report    report = {.rank = (uint32_t)db_int(req, "rank"),
				      .by = (uint32_t)db_int(req, "by"),
				      .incarnation = db_int(req, "incarnation"),
				      .by_incarnation = db_int(req, "by_incarnation")};
	struct server_event dead = {"swim_rank_dead", SEVERITY_ERROR,      .state_change = true,
				    .of_rank = true,  .rank = report.rank, .incarnation = report.incarnation};
	bool                excludes = false;
	int                 rc;

	pthread_mutex_lock(&srv->lock);
	rc = confirm_death(srv, &report);
	if (rc == 0) {
		excludes = server_heal_flags(srv->db->now) & SERVER_HEAL_EXCLUDE;
		rc = server_change_locked(srv, record_death, &report, a);
	}
	if (rc == 0 && excludes)
		server_engine_end_hung(srv, report.rank);
	pthread_mutex_unlock(&srv->lock);
	if (rc == 0)
		server_event(srv, &dead, "rank %u does not answer rank %u%s", report.rank, report.by,
			     excludes ? ", and is excluded" : "; it stays in the system because of the self_heal property");
	if (rc == 0 && excludes)
		server_ms_distribute(srv);
	return rc == -DER_ALREADY ? 0 : rc;
}

/** "joined" is kept, "Joined" is shown; of a host that keeps silent nobody knows. */
static json_t *
shown_state(struct server *srv, const struct ms_member *m)
{
	char text[32];

	if (m->state == MS_MEMBER_BARRED)
		return json_string("AdminExcluded");
	snprintf(text, sizeof(text), "%s",
		 ms_member_serves(m) && server_is_silent(srv, m->addr) ? "unresponsive" : ms_member_state_name(m->state));
	if (text[0] >= 'a' && text[0] <= 'z')
		text[0] -= 'a' - 'A';
	return json_string(text);
}

int
method_system_query(struct server *srv, json_t *req, struct answer *a)
{
	struct server_selection sel;
	json_t                 *members = json_array();
	char                   *ranks;
	int                     rc = server_selection_init(srv, req, &sel, a);

	if (rc != 0) {
		json_decref(members);
		return rc;
	}
	pthread_mutex_lock(&srv->lock);
	MS_EACH(m, srv->db->now->members) {
		if (!server_selected(&sel, m))
			continue;
		json_array_append_new(members,
				      json_pack("{s:s, s:o, s:s, s:I, s:I, s:s, s:s, s:I, s:s, s:o, s:s}", "addr", m->addr, "state",
						shown_state(srv, m), "fault_domain", m->fault_domain, "rank", (json_int_t)m->rank,
						"incarnation", (json_int_t)m->incarnation, "uuid", m->uuid, "fabric_uri", m->uri,
						"fabric_contexts", (json_int_t)m->nctxs, "info", m->info, "secondary_uris",
						server_secondary_uris(m), "host", m->host));
	}
	ranks = server_absent_ranks(srv, &sel);
	a->response =
		json_pack("{s:o, s:s, s:s, s:o, s:s, s:o}", "members", members, "absentranks", ranks ? ranks : "", "absenthosts",
			  sel.absent_hosts, "providers", server_attach_providers(srv->cfg), "sys_self_heal_policy",
			  server_heal_policy(srv->db->now), "notes", server_notes_system(srv->db->now));
	pthread_mutex_unlock(&srv->lock);
	free(ranks);
	server_selection_free(&sel);
	return 0;
}

/* ---- the rest ---- */

/** The ranks that clients ask first are not those of hosts that keep silent. With the lock. */
static json_t *
ranks_to_ask(struct server *srv)
{
	json_t *ranks = json_array();

	MS_EACH(m, srv->db->now->members)
		if (ms_member_serves(m) && !server_is_silent(srv, m->addr))
			json_array_append_new(ranks, json_integer(m->rank));
	return ranks;
}

int
method_attach_info(struct server *srv, json_t *req, struct answer *a)
{
	struct na_secrets secrets;

	pthread_mutex_lock(&srv->lock);
	secrets = srv->secrets;
	a->response = server_attach_info(srv->cfg, srv->db->now);
	if (server_is_silent(srv, NULL))
		json_object_set_new(a->response, "ms_ranks", ranks_to_ask(srv));
	pthread_mutex_unlock(&srv->lock);
	return json_is_true(json_object_get(req, "grant")) ? server_attach_grant(&secrets, &srv->agent_key_serial, a->response) : 0;
}
