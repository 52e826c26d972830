/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_locate.h"

#include <string.h>

#include "control/server/sysdb/server_own_system.h"
#include "control/server/sysdb/server_replica.h"

#define CONNECT_MS 700
#define CALL_MS    2000

struct search {
	struct ctl_http    *http;
	struct replica_set *set;
	bool                is_found[REPLICA_SET_MAX];
	uint32_t            found_nr;
	bool                has_changed;
};

/** A name from mgmt_svc_replicas stays as long as it leads to the replica. */
static void
set_address(struct replica *replica, const char *addr, bool keeps_name)
{
	if (!keeps_name || strcmp(replica->name, replica->addr) == 0)
		snprintf(replica->name, sizeof(replica->name), "%s", addr);
	snprintf(replica->addr, sizeof(replica->addr), "%s", addr);
}

/** No two replicas may have one address. The one that had @addr gets the vacated address until it is found too. */
static void
note_found(struct search *s, int at, const char *host, const char *addr)
{
	struct replica *replica = &s->set->of[at];
	int             holder = replica_set_find_addr(s->set, addr);

	s->is_found[at] = true;
	s->found_nr++;
	if (holder == at)
		return;
	if (holder >= 0)
		set_address(&s->set->of[holder], replica->addr, true);
	set_address(replica, addr, strcmp(host, replica->name) == 0);
	s->has_changed = true;
}

static void
ask_host(struct search *s, const char *host)
{
	json_t *reply = NULL;
	char    errors[1024];

	if (host == NULL || s->found_nr == s->set->nr)
		return;
	if (ctl_http_call(s->http, host, CTL_PORT_DEFAULT, "ms/announce", NULL, &reply, errors, sizeof(errors)) == 0) {
		const char *group = db_str(reply, "group"), *addr = db_str(reply, "addr"); /* earlier releases name no group */
		int         at = replica_set_find_id(s->set, db_int(reply, "id"));

		if (at >= 0 && !s->is_found[at] && addr[0] != '\0' && (group[0] == '\0' || strcmp(group, s->set->group) == 0))
			note_found(s, at, host, addr);
	}
	json_decref(reply);
}

bool
server_locate_replicas(struct server *srv, struct replica_set *set, const char *hint)
{
	const struct replica_set recorded = *set;
	struct server_raft      *raft = server_raft_of(srv);
	struct search            s = {.set = set};
	json_t                  *names;
	char                     errors[1024];

	if (raft == NULL || ctl_http_open(&srv->cfg->transport_config, 0, &s.http, errors, sizeof(errors)) != 0)
		return false;
	ctl_http_set_timeout(s.http, CONNECT_MS, CALL_MS);
	for (uint32_t i = 0; i < recorded.nr; i++)
		ask_host(&s, recorded.of[i].name);
	ask_host(&s, srv->addr);
	names = server_own_system_names(srv);
	for (size_t i = 0; i < json_array_size(names); i++)
		ask_host(&s, json_string_value(json_array_get(names, i)));
	json_decref(names);
	ask_host(&s, hint);
	ctl_http_close(s.http);
	for (uint32_t i = 0; i < set->nr; i++)
		if (s.is_found[i])
			server_raft_redirect(raft, set->of[i].id, set->of[i].name);
	return s.has_changed;
}
