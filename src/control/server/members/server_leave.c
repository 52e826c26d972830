/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Engines that end. Their server tells the system at once: the others go on without them, and need not wait until what they
 * promised them is over. Else they find out by themselves, and writes wait for that.
 */
#include <daos_errno.h>
#include <string.h>

#include "control/server/server.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/sysdb/server_sysprop.h"
#include "control/server/members/server_witness.h"
#include "drpc/drpc_modules.h"

#define PATIENCE_MS 1000 /* for a leader: when all hosts stop there may be none */
#define SETTLE_S    10   /* longer than an engine waits for its clients */

/* ---- where the management service is led ---- */

bool
server_is_from_member(const json_t *req, const struct ms_member *member)
{
	struct ms_applicant sender = {.addr = db_str(req, "addr"), .idx = (uint32_t)db_int(req, "idx")};

	return sender.addr[0] == '\0' || !ms_join_has_moved(member, &sender);
}

/** The version of the group map rises if the others are to go on without the engine. */
static void
note_end(struct ms_db *draft, json_t *req)
{
	struct ms_member *m = ms_db_edit(draft, ms_db_member_by_uuid(draft, db_str(req, "uuid")));
	const char *why = db_str(req, "why");
	bool              host_stops = json_is_true(json_object_get(req, "host_stops")), crashed = why[0] != '\0', known;
	bool              excludes = server_heal_flags(draft) & SERVER_HEAL_EXCLUDE;

	if (m == NULL || m->state == MS_MEMBER_BARRED || !server_is_from_member(req, m) ||
	    m->incarnation > db_int(req, "incarnation"))
		return;
	excludes |= json_is_true(json_object_get(req, "refused")); /* it has never been in service */
	known = m->ended != 0 && m->ended == db_int(req, "life");
	m->ended = (uint32_t)db_int(req, "life");
	if (crashed && ms_member_serves(m) && !excludes) {
		server_dead_note(draft, m, m->rank);
		return;
	}
	m->state = host_stops ? MS_MEMBER_EXCLUDED : MS_MEMBER_STOPPED;
	m->info = host_stops ? "daos_server was stopped" : "";
	if (crashed) {
		m->state = MS_MEMBER_ERRORED;
		m->info = why;
	}
	if (excludes && !known)
		draft->map_version++;
}

int
method_ended(struct server *srv, json_t *req, struct answer *a)
{
	uint32_t version;
	bool     tell;
	int      rc;

	/* The change below stores the event too. There may be no later one. */
	if (json_is_true(json_object_get(req, "host_stops")))
		server_event(srv, &(struct server_event){"engine_shut_down", SEVERITY_NOTICE, .state_change = true},
			     "engine %u of %s was shut down with its server", (unsigned)db_int(req, "idx"), db_str(req, "addr"));
	pthread_mutex_lock(&srv->lock);
	version = srv->db->now->map_version;
	server_change_soon(srv, note_end, req);
	rc = server_change_locked(srv, NULL, NULL, a);
	tell = srv->db->now->map_version != version;
	if (rc == 0 && tell && !srv->quit) { /* in the background: it may be about to be started again */
		server_known_distribute(srv);
		tell = false;
	}
	pthread_mutex_unlock(&srv->lock);
	if (rc == 0 && tell)
		server_ms_distribute_soon(srv);
	return rc;
}

/* ---- where the engine is ---- */

static void
tell_end(struct server_engine *eng, const char *why)
{
	struct answer a = {0};
	char          uuid[37];
	json_t       *req;

	uuid_unparse_lower(eng->uuid, uuid);
	req = json_pack("{s:s, s:s, s:b, s:I, s:I}", "uuid", uuid, "why", why, "host_stops", eng->srv->quit, "incarnation",
			(json_int_t)eng->incarnation, "life", (json_int_t)eng->life);
	json_object_set_new(req, "refused", json_boolean(eng->refused));
	json_object_set_new(req, "addr", json_string(eng->srv->addr));
	json_object_set_new(req, "idx", json_integer(eng->idx));
	if (server_ms_try(eng->srv, "system/ended", req, PATIENCE_MS, &a) != 0)
		server_say("engine %u is stopping, but the other ranks could not be notified: %s", eng->idx, a.error);
	json_decref(req);
	json_decref(a.response);
}

void
server_engine_ended(struct server_engine *eng)
{
	struct server *srv = eng->srv;
	const char    *why = eng->error[0] != '\0' ? eng->error : "exited unexpectedly";
	bool           stopped;

	pthread_mutex_lock(&srv->lock);
	stopped = eng->state == ENGINE_STOPPED;
	pthread_mutex_unlock(&srv->lock);
	if (eng->rank != NO_RANK && !eng->all_stop)
		tell_end(eng, stopped ? "" : why);
	if (!stopped && !eng->refused)
		server_event(srv,
			     &(struct server_event){"engine_died", SEVERITY_ERROR, .state_change = true,
						    .of_rank = eng->rank != NO_RANK, .rank = eng->rank,
						    .incarnation = eng->incarnation},
			     "DAOS engine %u %s", eng->idx, why);
}

void
server_engine_settle(struct server_engine *eng)
{
	Mgmt__PrepShutdownReq req = MGMT__PREP_SHUTDOWN_REQ__INIT;
	ProtobufCMessage     *resp;
	bool                  serves;

	pthread_mutex_lock(&eng->srv->lock);
	serves = eng->state == ENGINE_JOINED;
	req.rank = eng->rank;
	pthread_mutex_unlock(&eng->srv->lock);
	if (serves &&
	    server_engine_call(eng, DRPC_METHOD_MGMT_PREP_SHUTDOWN, &req.base, &mgmt__daos_resp__descriptor, SETTLE_S, &resp) == 0)
		protobuf_c_message_free_unpacked(resp, NULL);
}
