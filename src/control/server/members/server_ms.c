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
#include "control/server/server.h"
#include "control/server/members/server_attach.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/members/server_group.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/host/server_notes.h"
#include "control/server/members/server_remove.h"
#include "control/server/members/server_select.h"
#include "control/server/sysdb/server_sysprop.h"
#include "control/server/members/server_witness.h"
#include "drpc/drpc_modules.h"
#include "platform/platform.h"

int
server_ms_save(struct server *srv, struct answer *a)
{
	int rc = server_db_save(srv->db);

	if (rc == -DER_NOTLEADER)
		answer_fail(a, rc, "a new leader of the management service is taking over: try again");
	else if (rc != 0)
		answer_fail(a, rc, "the system database cannot be written: %s; check the disk under control_metadata", d_errdesc(rc));
	return rc;
}

uint32_t
server_ms_bump(struct server *srv)
{
	json_t  *doc = server_db_doc(srv->db);
	uint32_t version = (uint32_t)db_int(doc, "map_version") + 1;

	json_object_set_new(doc, "map_version", json_integer(version));
	return version;
}

/** Records of the members that are mapped, still the database's: used with the lock. */
static json_t *
mapped_members(struct server *srv)
{
	json_t *out = json_array(), *m;
	size_t  i;

	json_array_foreach(server_db_members(srv->db), i, m)
		if (server_member_serves(m))
			json_array_append(out, m);
	return out;
}

/** [{"rank","uri","secondary_uris"}] of mapped members. With the lock. */
static json_t *
joined_members(struct server *srv)
{
	json_t *mapped = mapped_members(srv), *out = json_array(), *m;
	size_t  i;

	json_array_foreach(mapped, i, m)
		json_array_append_new(out, json_pack("{s:O, s:O, s:o}", "rank", json_object_get(m, "rank"), "uri", json_object_get(m, "uri"),
						     "secondary_uris", server_secondary_uris(m)));
	json_decref(mapped);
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
	ended = server_group_ended(server_db_members(srv->db));
	version = (uint32_t)db_int(server_db_doc(srv->db), "map_version");
	heal_off = SERVER_HEAL_ALL & ~server_heal_flags(server_db_doc(srv->db));
	silent = soon || server_dead_any(srv);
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

static uint32_t
free_rank(struct server *srv)
{
	uint32_t rank = 0;

	while (server_db_member(srv->db, rank) != NULL || server_rank_is_removed(srv, rank))
		rank++;
	return rank;
}

/** The member that ran in the same place, on other storage: the last of them. With the lock. NULL: none. */
static json_t *
predecessor(struct server *srv, const json_t *req)
{
	json_t *m, *last = NULL;
	size_t  i;

	json_array_foreach(server_db_members(srv->db), i, m)
		if (strcmp(db_str(m, "addr"), db_str(req, "addr")) == 0 && db_int(m, "idx") == db_int(req, "idx") &&
		    (last == NULL || db_int(m, "incarnation") > db_int(last, "incarnation")))
			last = m;
	return last;
}

/** An engine on new storage gets a new rank, and leaves the rank of the engine before it behind as excluded. With the lock. */
static json_t *
new_member(struct server *srv, const char *uuid, json_t *old)
{
	uint32_t rank = free_rank(srv);
	json_t  *m;

	if (old != NULL && !server_member_is_barred(old)) {
		json_object_set_new(old, "state", json_string("excluded"));
		json_object_set_new(old, "info", json_sprintf("its storage was formatted; the engine is rank %u now", rank));
	}
	m = json_pack("{s:I, s:s}", "rank", (json_int_t)rank, "uuid", uuid);
	json_array_append_new(server_db_members(srv->db), m);
	return m;
}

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
	json_t          *record = server_db_member_by_uuid(srv->db, uuid);
	struct ms_member known = server_member_of(record);
	char            *host;

	if (record == NULL || !ms_join_has_moved(&known, applicant))
		return 0;
	known.host = host = strdup(known.host);
	if (host == NULL)
		return -DER_NOMEM;
	pthread_mutex_unlock(&srv->lock);
	applicant->twin_runs = server_member_runs(srv, &known);
	pthread_mutex_lock(&srv->lock);
	free(host);
	if (!server_leads(srv))
		return -DER_NOTLEADER;
	return db_int(server_db_member_by_uuid(srv->db, uuid), "incarnation") == known.incarnation ? 0 : -DER_AGAIN;
}

/** @member is the one that the verdict is about, if there is one. */
static void
refuse_join(enum ms_join verdict, const struct ms_member *member, const json_t *req, struct answer *a)
{
	if (verdict == MS_JOIN_BARRED)
		answer_fail(a, -DER_EXCLUDED,
			    "rank %u was excluded by an administrator; `dmg system clear-exclude --ranks %u` allows it to rejoin",
			    member->rank, member->rank);
	else if (verdict == MS_JOIN_DUPLICATE)
		answer_fail(
			a, -DER_EXIST,
			"the engine on %s has a copy of the storage of rank %u, which is running on %s. Switch the copy off, or "
			"erase it with `dmg -l %s storage format --force` to make it a new rank",
			db_str(req, "addr"), member->rank, member->host, db_str(req, "addr"));
	else if ((uint32_t)db_int(req, "rank") == NO_RANK)
		answer_fail(a, -DER_NONEXIST,
			    "the recovered disks belong to engine %s, which this system does not know. If they are from another "
			    "system, `dmg -l %s storage format --force` destroys their data and lets the engine join",
			    db_str(req, "uuid"), db_str(req, "addr"));
	else
		answer_fail(a, -DER_NONEXIST,
			    "engine %s says it is rank %u, but this system does not know it. If the system database was lost, "
			    "restore it with `daos_server ms restore`. If the engine belongs to another system or to an erased "
			    "one, `dmg -l %s storage format --force` destroys its data and lets it join",
			    db_str(req, "uuid"), (uint32_t)db_int(req, "rank"), db_str(req, "addr"));
}

/** The member, new or known. With the lock, which it may release. NULL: refused, with the reason in the answer. */
static json_t *
join_member(struct server *srv, const json_t *req, struct answer *a)
{
	const char         *uuid = db_str(req, "uuid");
	struct ms_applicant applicant = {.host = db_str(req, "addr"),
					 .idx = (uint32_t)db_int(req, "idx"),
					 .has_rank = (uint32_t)db_int(req, "rank") != NO_RANK ||
						     json_is_true(json_object_get(req, "recovered")),
					 .replaces = json_is_true(json_object_get(req, "replace"))};
	struct ms_member    known, before;
	json_t             *m, *old;
	enum ms_join        verdict;

	a->status = check_join_request(req, a);
	if (a->status == 0 && server_storage_is_removed(srv, uuid))
		answer_fail(a, -DER_EXCLUDED,
			    "this engine was removed from the system; `dmg -l %s storage format --force` erases it and makes it a "
			    "new rank",
			    applicant.host);
	if (a->status == 0)
		a->status = look_for_twin(srv, uuid, &applicant);
	if (a->status != 0)
		return NULL;
	m = server_db_member_by_uuid(srv->db, uuid);
	old = predecessor(srv, req);
	known = server_member_of(m);
	before = server_member_of(old);
	verdict = ms_join_judge(m != NULL ? &known : NULL, old != NULL ? &before : NULL, &applicant);
	switch (verdict) {
	case MS_JOIN_RETURNS:
		return m;
	case MS_JOIN_NEW:
		return new_member(srv, uuid, old);
	case MS_JOIN_REPLACES:
		server_say("rank %u continues with new storage: %s instead of %s", before.rank, uuid, db_str(old, "uuid"));
		json_object_set_new(old, "uuid", json_string(uuid));
		return old;
	default:
		refuse_join(verdict, m != NULL ? &known : &before, req, a);
		return NULL;
	}
}

int
method_join(struct server *srv, json_t *req, struct answer *a)
{
	static const char *const copied[] = {"addr", "idx", "uri", "nctxs", "ntgts", "incarnation", "fault_domain", "host"};
	json_t                  *m;
	bool                     others;
	size_t                   i;
	int                      rc;

	pthread_mutex_lock(&srv->lock);
	m = join_member(srv, req, a);
	if (m == NULL) {
		pthread_mutex_unlock(&srv->lock);
		return a->status;
	}
	for (i = 0; i < ARRAY_NR(copied); i++)
		if (json_object_get(req, copied[i]) != NULL)
			json_object_set(m, copied[i], json_object_get(req, copied[i]));
	json_object_set_new(m, "secondary_uris", server_secondary_uris(req));
	json_object_set_new(m, "state", json_string("joining"));
	json_object_del(m, "dead");
	json_object_set_new(m, "info", json_string(""));
	server_ms_bump(srv);
	rc = server_ms_save(srv, a);
	others = server_any_engine(srv) != NULL;
	if (rc == 0)
		a->response =
			json_pack("{s:O, s:s, s:O, s:O, s:o, s:o, s:o, s:I}", "rank", json_object_get(m, "rank"), "state", "in",
				  "system_uuid", json_object_get(server_db_doc(srv->db), "uuid"), "map_version",
				  json_object_get(server_db_doc(srv->db), "map_version"), "members", joined_members(srv), "ended",
				  server_group_ended(server_db_members(srv->db)), "pools", json_deep_copy(server_db_pools(srv->db)),
				  "heal_off", (json_int_t)(SERVER_HEAL_ALL & ~server_heal_flags(server_db_doc(srv->db))));
	if (rc == 0)
		json_object_set_new(a->response, "roster", server_roster_doc(srv));
	pthread_mutex_unlock(&srv->lock);
	/* The others must know the new rank before it begins to talk to them. */
	if (rc == 0 && others)
		server_ms_distribute(srv);
	return rc;
}

int
method_starting(struct server *srv, json_t *req, struct answer *a)
{
	json_t *m;
	int     rc = 0;

	pthread_mutex_lock(&srv->lock);
	m = server_db_member_by_uuid(srv->db, db_str(req, "uuid"));
	if (m != NULL && server_member_serves(m) && server_is_from_member(req, m)) {
		json_object_set_new(m, "state", json_string("stopped"));
		rc = server_ms_save(srv, a);
	}
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

int
method_joined(struct server *srv, json_t *req, struct answer *a)
{
	struct server_event joined = {"swim_rank_alive", SEVERITY_NOTICE, .state_change = true, .of_rank = true};
	json_t             *m;
	int                 rc = -DER_NONEXIST;

	pthread_mutex_lock(&srv->lock);
	m = server_db_member_by_uuid(srv->db, db_str(req, "uuid"));
	if (m != NULL) {
		joined.rank = (uint32_t)db_int(m, "rank");
		joined.incarnation = db_int(m, "incarnation");
		json_object_set_new(m, "state", json_string("joined"));
		rc = server_ms_save(srv, a);
		server_known_joined(srv);
		/* Ranks that joined while none served have not heard of each other, and no engine here may come to tell them. */
		if (rc == 0 && server_own_engine(srv) == NULL && strcmp(db_str(m, "addr"), srv->addr) != 0)
			server_known_distribute(srv);
	}
	pthread_mutex_unlock(&srv->lock);
	if (rc == 0)
		server_event(srv, &joined, "rank %u has joined the system", joined.rank);
	return rc;
}

/** An engine of this host that the others found dead, and that runs, hangs. Its server ends it, and starts it again: the
 *  system could not be told anything by it. With the lock. */
static void
end_hung(struct server *srv, uint32_t rank)
{
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		if (srv->engines[i].rank == rank && srv->engines[i].state == ENGINE_JOINED) {
			server_say("engine %u is running, but does not answer the other ranks: restarting it", i);
			server_engine_kill(&srv->engines[i]);
		}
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
	static const int statuses[] = {[MS_DEATH_CONFIRMED] = 0,
				       [MS_DEATH_UNCONFIRMED] = -DER_AGAIN,
				       [MS_DEATH_OUTDATED] = -DER_ALREADY,
				       [MS_DEATH_REPORTER_OUT] = -DER_EXCLUDED};
	uint64_t         incarnation = db_int(server_db_member(srv->db, report->rank), "incarnation");
	enum ms_death    verdict;
	int              rc = judge_report(srv, report, true, &verdict);

	if (rc == 0 && verdict == MS_DEATH_CONFIRMED) { /* either rank may have left or joined again during the probes */
		struct ms_report probed = *report;

		probed.incarnation = incarnation;
		rc = judge_report(srv, &probed, false, &verdict);
	}
	return rc != 0 ? rc : statuses[verdict];
}

/** With the lock. Returns the end of the event's message, or NULL if the death is known already. */
static const char *
record_death(struct server *srv, const struct ms_report *report, bool excludes)
{
	json_t *m = server_db_member(srv->db, report->rank);
	bool    known = json_is_true(json_object_get(m, "dead"));

	if (!excludes) {
		server_dead_note(m, report->by);
		return known ? NULL : "; it stays in the system because of the self_heal property";
	}
	json_object_set_new(m, "state", json_string("excluded"));
	json_object_set_new(m, "info", json_sprintf("found dead by rank %u", report->by));
	server_ms_bump(srv);
	return ", and is excluded";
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
	const char         *outcome = NULL;
	bool                excludes = false;
	int                 rc;

	pthread_mutex_lock(&srv->lock);
	rc = confirm_death(srv, &report);
	if (rc == 0) {
		excludes = server_heal_flags(server_db_doc(srv->db)) & SERVER_HEAL_EXCLUDE;
		outcome = record_death(srv, &report, excludes);
		rc = server_ms_save(srv, a);
	}
	if (rc == 0 && excludes)
		end_hung(srv, report.rank);
	pthread_mutex_unlock(&srv->lock);
	if (rc == 0 && outcome != NULL)
		server_event(srv, &dead, "rank %u does not answer rank %u%s", report.rank, report.by, outcome);
	if (rc == 0 && excludes)
		server_ms_distribute(srv);
	return rc == -DER_ALREADY ? 0 : rc;
}

/** "joined" is kept, "Joined" is shown; of a host that keeps silent nobody knows. */
static json_t *
shown_state(struct server *srv, const json_t *m)
{
	char text[32];

	if (server_member_is_barred(m))
		return json_string("AdminExcluded");
	snprintf(text, sizeof(text), "%s",
		 server_member_serves(m) && server_is_silent(srv, db_str(m, "addr")) ? "unresponsive" : db_str(m, "state"));
	if (text[0] >= 'a' && text[0] <= 'z')
		text[0] -= 'a' - 'A';
	return json_string(text);
}

int
method_system_query(struct server *srv, json_t *req, struct answer *a)
{
	struct server_selection sel;
	json_t                 *members = json_array(), *m;
	char                   *ranks;
	size_t                  i;
	int                     rc = server_selection_init(srv, req, &sel, a);

	if (rc != 0) {
		json_decref(members);
		return rc;
	}
	pthread_mutex_lock(&srv->lock);
	json_array_foreach(server_db_members(srv->db), i, m) {
		if (!server_selected(&sel, m))
			continue;
		json_array_append_new(members, json_pack("{s:s, s:o, s:s, s:O, s:I, s:s, s:s, s:I, s:s, s:o, s:s}", "addr",
							 db_str(m, "addr"), "state", shown_state(srv, m), "fault_domain",
							 db_str(m, "fault_domain"), "rank", json_object_get(m, "rank"),
							 "incarnation", (json_int_t)db_int(m, "incarnation"), "uuid",
							 db_str(m, "uuid"), "fabric_uri", db_str(m, "uri"), "fabric_contexts",
							 (json_int_t)db_int(m, "nctxs"), "info", db_str(m, "info"),
							 "secondary_uris", server_secondary_uris(m), "host", db_str(m, "host")));
	}
	ranks = server_absent_ranks(srv, &sel);
	a->response =
		json_pack("{s:o, s:s, s:s, s:o, s:s, s:o}", "members", members, "absentranks", ranks ? ranks : "", "absenthosts",
			  sel.absent_hosts, "providers", server_attach_providers(srv->cfg), "sys_self_heal_policy",
			  server_heal_policy(server_db_doc(srv->db)), "notes", server_notes_system(server_db_members(srv->db)));
	pthread_mutex_unlock(&srv->lock);
	free(ranks);
	server_selection_free(&sel);
	return 0;
}

/* ---- the rest ---- */

/** The ranks that clients ask first are not those of hosts that keep silent. With the lock. */
static json_t *
ranks_to_ask(struct server *srv, const json_t *members)
{
	json_t *ranks = json_array();

	for (size_t i = 0; i < json_array_size(members); i++) {
		const json_t *m = json_array_get(members, i);

		if (!server_is_silent(srv, db_str(m, "addr")))
			json_array_append(ranks, json_object_get(m, "rank"));
	}
	return ranks;
}

int
method_attach_info(struct server *srv, json_t *req, struct answer *a)
{
	json_t *members;

	pthread_mutex_lock(&srv->lock);
	members = mapped_members(srv);
	a->response = server_attach_info(srv->cfg, members, (uint32_t)db_int(server_db_doc(srv->db), "map_version"));
	if (server_is_silent(srv, NULL))
		json_object_set_new(a->response, "ms_ranks", ranks_to_ask(srv, members));
	json_decref(members);
	pthread_mutex_unlock(&srv->lock);
	return json_is_true(json_object_get(req, "grant")) ? server_attach_grant(&srv->secrets, &srv->agent_key_serial, a->response)
							   : 0;
}
