/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Engines that end. Their server tells the system at once: the others go on without them, and need not wait until what they
 * promised them is over. Else they find out by themselves, and writes wait for that.
 */
#include <daos_errno.h>
#include <string.h>

#include "control/server/server.h"
#include "control/server/sysdb/server_db.h"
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
server_is_from_member(const json_t *req, const json_t *member)
{
	struct ms_member    known = server_member_of(member);
	struct ms_applicant sender = {.host = db_str(req, "addr"), .idx = (uint32_t)db_int(req, "idx")};

	return sender.host[0] == '\0' || !ms_join_has_moved(&known, &sender);
}

/** With the lock. Returns whether others are to go on without it. */
static bool
note_end(struct server *srv, json_t *m, const json_t *req)
{
	json_t     *life = json_object_get(req, "life");
	const char *why = db_str(req, "why");
	bool        host_stops = json_is_true(json_object_get(req, "host_stops"));
	bool        known = json_equal(json_object_get(m, "ended"), life), crashed = why[0] != '\0';
	bool        excludes = server_heal_flags(server_db_doc(srv->db)) & SERVER_HEAL_EXCLUDE;

	excludes |= json_is_true(json_object_get(req, "refused")); /* it has never been in service */
	json_object_set(m, "ended", life);
	if (crashed && server_member_serves(m) && !excludes) {
		server_dead_note(m, (uint32_t)db_int(m, "rank"));
		return false;
	}
	json_object_set_new(m, "state", json_string(crashed ? "errored" : host_stops ? "excluded"
										     : "stopped"));
	json_object_set_new(m, "info", json_string(host_stops && !crashed ? "daos_server was stopped" : why));
	if (excludes && !known)
		server_ms_bump(srv);
	return excludes && !known;
}

int
method_ended(struct server *srv, json_t *req, struct answer *a)
{
	json_t *m;
	bool    tell = false;
	int     rc = 0;

	pthread_mutex_lock(&srv->lock);
	m = server_db_member_by_uuid(srv->db, db_str(req, "uuid"));
	if (m != NULL && !server_member_is_barred(m) && server_is_from_member(req, m) &&
	    db_int(m, "incarnation") <= db_int(req, "incarnation")) {
		tell = note_end(srv, m, req);
		rc = server_ms_save(srv, a);
	}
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
