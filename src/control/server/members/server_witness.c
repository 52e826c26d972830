/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/members/server_witness.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_lead.h"
#include "drpc/drpc_modules.h"

#define CONNECT_MS    1500
#define PING_S        2  /**< the engine waits a second for the other rank */
#define PORTS_S       20 /**< the engine waits 8 s for the first port that is silent */
#define CALL_MARGIN_S 2
#define TAG_NR_MAX    2048

/* ---- the roster ---- */

json_t *
server_roster_doc(struct server *srv)
{
	const struct ms_db *db = srv->db->now;
	json_t             *members = json_array();

	MS_EACH(member, db->members) {
		json_t *copy = json_copy(member->stored);

		json_object_set_new(copy, "dead", json_boolean(member->silent || server_is_silent(srv, member->addr)));
		json_array_append_new(members, copy);
	}
	return json_pack("{s:s, s:I, s:o}", "leader", srv->addr, "map_version", (json_int_t)db->map_version, "members", members);
}

/* ---- asking another server ---- */

/** Unlike server_host_call(), this gives up soon on a host that is down. Takes @req. Returns the response, or NULL. */
static json_t *
call_briefly(struct server *srv, const char *addr, const char *method, json_t *req, uint32_t timeout_s)
{
	struct answer    a = {0};
	struct ctl_http *http;

	if (req != NULL && strcmp(addr, srv->addr) == 0) {
		(void)server_host_call(srv, addr, method, req, &a);
	} else if (req != NULL && ctl_http_open(&srv->cfg->transport_config, timeout_s, &http, a.error, sizeof(a.error)) == 0) {
		ctl_http_set_timeout(http, CONNECT_MS, timeout_s * 1000);
		(void)!ctl_http_call(http, addr, CTL_PORT_DEFAULT, method, req, &a.response, a.error, sizeof(a.error));
		ctl_http_close(http);
	}
	json_decref(req);
	return a.response;
}

static json_t *
process_json(const struct ms_member *member)
{
	return json_pack("{s:I, s:I}", "rank", (json_int_t)member->rank, "incarnation", (json_int_t)member->incarnation);
}

/** Does the host of @member say whether its process runs, and is that answer @runs? */
static bool
host_says(struct server *srv, const struct ms_member *member, bool runs)
{
	json_t *response = call_briefly(srv, member->addr, "host/engine-runs", process_json(member), PING_S + CALL_MARGIN_S);
	bool    is_so = json_object_get(response, "runs") == json_boolean(runs);

	json_decref(response);
	return is_so;
}

bool
server_member_runs(struct server *srv, const struct ms_member *member)
{
	return host_says(srv, member, true);
}

bool
server_member_has_ended(struct server *srv, const struct ms_member *member)
{
	return host_says(srv, member, false);
}

bool
server_member_is_present(struct server *srv, const struct ms_member *member)
{
	json_t *response = call_briefly(srv, member->addr, "host/engine-runs", process_json(member), PING_S + CALL_MARGIN_S);
	bool    is_present =
		response != NULL && !json_is_false(json_object_get(response, "has_rank")); /* earlier releases do not say */

	json_decref(response);
	return is_present;
}

static void
probe_through_server(const struct server_roster *roster, struct ms_probe *probe)
{
	bool    ports = probe->kind == MS_PROBE_PORTS;
	json_t *req = process_json(probe->from), *response;

	json_object_set_new(req, "to", json_integer(probe->to->rank));
	if (ports) {
		json_object_set_new(req, "tags", json_integer(ms_member_tag_nr(probe->to)));
		json_object_set_new(req, "map_version", json_integer(roster->db->map_version));
	}
	response = call_briefly(roster->srv, probe->from->addr, "host/probe", req, (ports ? PORTS_S : PING_S) + CALL_MARGIN_S);
	probe->tag = (uint32_t)db_int(response, "tag");
	if (response == NULL)
		probe->reach = MS_REACH_UNKNOWN;
	else if (json_is_true(json_object_get(response, "reached")))
		probe->reach = MS_REACH_YES;
	else
		probe->reach = json_is_true(json_object_get(response, "large")) ? MS_REACH_SMALL_ONLY : MS_REACH_NO;
	json_decref(response);
}

bool
server_member_responds(struct server *srv, const struct ms_member *member)
{
	struct ms_probe self = {.from = member, .to = member, .kind = MS_PROBE_PING};

	probe_through_server(&(struct server_roster){.srv = srv}, &self);
	return self.reach == MS_REACH_YES;
}

/** An engine that hangs would hold up the long probe until its timeout, so it first has to ping itself. */
static void
roster_probe(void *arg, struct ms_probe *probe)
{
	struct ms_probe self = {.from = probe->from, .to = probe->from, .kind = MS_PROBE_PING, .reach = MS_REACH_YES};

	if (probe->kind == MS_PROBE_PORTS)
		probe_through_server(arg, &self);
	if (self.reach == MS_REACH_YES)
		probe_through_server(arg, probe);
}

int
server_roster_init(struct server_roster *roster, struct server *srv, json_t *doc)
{
	int rc = ms_db_decode(doc, &roster->db, NULL);

	if (rc == 0) {
		roster->srv = srv;
		roster->roster = (struct ms_roster){.members = roster->db->members.v,
						    .nr = (uint32_t)roster->db->members.n,
						    .leader_host = db_str(doc, "leader"),
						    .probe = roster_probe,
						    .arg = roster};
	}
	json_decref(doc);
	return rc == -DER_DF_INVAL ? -DER_INVAL : rc;
}

void
server_roster_fini(struct server_roster *roster)
{
	ms_db_release(roster->db);
}

void
server_probe_explain(const struct server_roster *roster, const struct ms_probe *probe, char *text, size_t text_bytes)
{
	const char *uri = probe->to->uri, *colon = strrchr(uri, ':'), *scheme_end = strstr(uri, "://");
	unsigned    port = colon != NULL && colon != scheme_end ? (unsigned)strtoul(colon + 1, NULL, 10) : 0;

	if (probe->reach == MS_REACH_SMALL_ONLY)
		snprintf(text, text_bytes,
			 "large messages are lost between rank %u (%s) and rank %u (%s), but small ones arrive; check the MTU of "
			 "both hosts and of the switches between them",
			 probe->from->rank, probe->from->addr, probe->to->rank, probe->to->addr);
	else if (port != 0 && scheme_end != NULL)
		snprintf(
			text, text_bytes,
			"rank %u (%s) cannot reach port %u of rank %u at %.*s; check fabric_iface, and open the ports %u-%u in the "
			"firewalls between these hosts",
			probe->from->rank, probe->from->addr, port + probe->tag, probe->to->rank, (int)(colon - scheme_end - 3),
			scheme_end + 3, port, port + ms_member_tag_nr(probe->to) - 1);
	else
		snprintf(text, text_bytes,
			 "rank %u (%s) cannot reach context %u of rank %u at %s; check fabric_iface and the network",
			 probe->from->rank, probe->from->addr, probe->tag, probe->to->rank, uri);
}

/* ---- being asked ---- */

/** The engine of this host that has the rank and the incarnation in @req, if it is running. Without the lock. */
static struct server_engine *
running_engine(struct server *srv, const json_t *req)
{
	struct server_engine *found = NULL;

	pthread_mutex_lock(&srv->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++) {
		struct server_engine *eng = &srv->engines[i];

		if ((eng->state == ENGINE_READY || eng->state == ENGINE_JOINED) && !eng->exited &&
		    eng->rank == db_int(req, "rank") && eng->incarnation == db_int(req, "incarnation"))
			found = eng;
	}
	pthread_mutex_unlock(&srv->lock);
	return found;
}

int
method_engine_runs(struct server *srv, json_t *req, struct answer *a)
{
	bool has_rank = false;

	pthread_mutex_lock(&srv->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		has_rank |= srv->engines[i].rank == db_int(req, "rank");
	pthread_mutex_unlock(&srv->lock);
	a->response = json_pack("{s:b, s:b}", "runs", running_engine(srv, req) != NULL, "has_rank", has_rank);
	return 0;
}

int
method_probe(struct server *srv, json_t *req, struct answer *a)
{
	struct server_engine *eng = running_engine(srv, req);
	Mgmt__ProbeReq        msg = MGMT__PROBE_REQ__INIT;
	Mgmt__ProbeResp      *resp;
	int                   rc;

	if (!json_is_integer(json_object_get(req, "to")) || db_int(req, "to") >= NO_RANK || db_int(req, "tags") > TAG_NR_MAX)
		return answer_fail(a, -DER_INVAL, "probe: to must be a rank, and tags at most %d", TAG_NR_MAX);
	if (eng == NULL)
		return answer_fail(a, -DER_UNREACH, "probe: no engine with this rank and incarnation is running here");
	msg.rank = (uint32_t)db_int(req, "to");
	msg.tag_nr = (uint32_t)db_int(req, "tags");
	msg.map_version = (uint32_t)db_int(req, "map_version");
	rc = server_engine_call(eng, DRPC_METHOD_MGMT_PROBE, &msg.base, &mgmt__probe_resp__descriptor,
				msg.tag_nr > 0 ? PORTS_S : PING_S, (ProtobufCMessage **)&resp);
	if (rc != 0)
		return rc;
	if (resp->status == 0 || resp->status == -DER_UNREACH)
		a->response = json_pack("{s:b, s:I, s:b}", "reached", resp->status == 0, "tag", (json_int_t)resp->tag, "large",
					resp->status != 0 && resp->large);
	else
		rc = resp->status;
	mgmt__probe_resp__free_unpacked(resp, NULL);
	return rc;
}
