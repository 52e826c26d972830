/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/members/server_catch_up.h"

#include <daos_errno.h>
#include <string.h>

#include "control/server/members/server_group.h"
#include "control/server/sysdb/server_lead.h"
#include "drpc/drpc_modules.h"

#define CONNECT_MS 500
#define CALL_MS    2000
#define ENGINE_S   1

static int
send_map(struct server *srv, const char *addr, json_t *map)
{
	struct answer    a = {0};
	struct ctl_http *http;
	int              rc;

	if (strcmp(addr, srv->addr) == 0)
		return method_group_map(srv, map, &a);
	rc = ctl_http_open(&srv->cfg->transport_config, 0, &http, a.error, sizeof(a.error));
	if (rc != 0)
		return rc;
	ctl_http_set_timeout(http, CONNECT_MS, CALL_MS);
	rc = ctl_http_call(http, addr, CTL_PORT_DEFAULT, "host/group-map", map, &a.response, a.error, sizeof(a.error));
	ctl_http_close(http);
	json_decref(a.response);
	return rc == -DER_NONEXIST ? 0 : rc; /* an earlier release lacks the method */
}

void
server_catch_up(struct server *srv, json_t *map, json_t *hosts)
{
	const char *addr;
	json_t     *value;
	void       *next;

	json_object_foreach_safe(hosts, next, addr, value)
	{
		if (!server_is_silent(srv, addr) && send_map(srv, addr, map) == 0)
			json_object_del(hosts, addr);
	}
}

/** An engine that has yet to ask for its rank gets a newer map with the reply. */
static int
update_engine(struct server_engine *eng, const struct server_group *group)
{
	ProtobufCMessage *resp;
	enum engine_state state;
	bool              is_listed = false;
	int               rc;

	pthread_mutex_lock(&eng->srv->lock);
	state = eng->state;
	for (size_t i = 0; i < group->req.n_members; i++)
		is_listed |= group->members[i].rank == eng->rank;
	pthread_mutex_unlock(&eng->srv->lock);
	if (state != ENGINE_JOINED || !is_listed)
		return state == ENGINE_READY ? -DER_AGAIN : 0;
	rc = server_engine_call(eng, DRPC_METHOD_MGMT_GROUP_UPDATE, &group->req.base, &mgmt__daos_resp__descriptor, ENGINE_S,
				&resp);
	if (rc != 0)
		return rc;
	rc = ((Mgmt__DaosResp *)resp)->status;
	protobuf_c_message_free_unpacked(resp, NULL);
	return rc == -DER_GRPVER ? 0 : rc;
}

int
method_group_map(struct server *srv, json_t *req, struct answer *a)
{
	const json_t       *members = json_object_get(req, "members");
	struct server_group group;
	int                 rc;

	if (!json_is_array(members))
		return answer_fail(a, -DER_INVAL, "group-map: members must be a list");
	rc = server_group_init(&group, members, json_object_get(req, "ended"), (uint32_t)db_int(req, "map_version"));
	if (rc != 0)
		return rc;
	group.req.heal_off = (uint32_t)db_int(req, "heal_off");
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++) {
		int updated = update_engine(&srv->engines[i], &group);

		rc = rc != 0 ? rc : updated;
	}
	server_group_release(&group);
	return rc;
}
