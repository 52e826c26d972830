/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The configuration of this host's first engine says which providers the system has: hosts of one system are
 * configured alike. What a rank is reached at by each it said itself when it joined.
 */
#include <daos_errno.h>
#include <daos_version.h>
#include <stdatomic.h>

#include "base/util.h"
#include "control/server/members/server_attach.h"
#include "control/server/sysdb/server_db.h"
#include "platform/platform_time.h"

static json_t *
client_env(const struct server_config *cfg)
{
	json_t  *list = json_array();
	uint32_t i;

	for (i = 0; i < cfg->client_env_vars_count; i++)
		json_array_append_new(list, json_string(cfg->client_env_vars[i]));
	return list;
}

static json_t *
net_hint(const struct server_config *cfg, uint32_t provider_idx)
{
	const struct server_provider *p = &cfg->engines[0].fabric.of[provider_idx];

	return json_pack("{s:s, s:s, s:s, s:i, s:o, s:i}", "provider", p->name, "interface", p->iface, "domain", "", "crt_timeout",
			 (int)cfg->crt_timeout, "env_vars", client_env(cfg), "provider_idx", (int)provider_idx);
}

static json_t *
rank_uri(const struct ms_member *member, const char *uri, uint32_t provider_idx)
{
	return json_pack("{s:I, s:s, s:i, s:I}", "rank", (json_int_t)member->rank, "uri", uri, "provider_idx", (int)provider_idx,
			 "num_ctxs", (json_int_t)member->nctxs);
}

/** Those that it has: an empty one stands for a provider that did not come up there. */
static void
add_secondary_uris(json_t *out, const struct ms_member *member)
{
	for (size_t i = 0; i < member->secondary_uris.n; i++)
		if (member->secondary_uris.v[i][0] != '\0')
			json_array_append_new(out, rank_uri(member, member->secondary_uris.v[i], (uint32_t)i + 1));
}

static json_t *
secondary_hints(const struct server_config *cfg)
{
	json_t  *list = json_array();
	uint32_t i;

	for (i = 1; i < cfg->engines[0].fabric.nr; i++)
		json_array_append_new(list, net_hint(cfg, i));
	return list;
}

json_t *
server_attach_info(const struct server_config *cfg, const struct ms_db *db)
{
	json_t *uris = json_array(), *secondary = json_array(), *ms = json_array();

	MS_EACH(m, db->members) {
		if (!ms_member_serves(m))
			continue;
		json_array_append_new(uris, rank_uri(m, m->uri, 0));
		add_secondary_uris(secondary, m);
		json_array_append_new(ms, json_integer(m->rank));
	}
	return json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:i, s:{s:i, s:i, s:i}}", "sys", cfg->name, "rank_uris", uris,
			 "secondary_rank_uris", secondary, "ms_ranks", ms, "client_net_hint", net_hint(cfg, 0),
			 "secondary_client_net_hints", secondary_hints(cfg), "map_version", (int)db->map_version, "build_info",
			 "major", DAOS_VERSION_MAJOR, "minor", DAOS_VERSION_MINOR, "patch", DAOS_VERSION_FIX);
}

json_t *
server_attach_providers(const struct server_config *cfg)
{
	json_t  *list = json_array();
	uint32_t i;

	for (i = 0; i < cfg->engines[0].fabric.nr; i++)
		json_array_append_new(list, json_string(cfg->engines[0].fabric.of[i].name));
	return list;
}

/** A counter, unlike a random number, cannot give a host that asks very often the key of another host. */
int
server_attach_grant(const struct na_secrets *secrets, _Atomic uint32_t *serial, json_t *info)
{
	uint32_t                 end_s = (uint32_t)(plat_system_ns() / NSEC_PER_SEC) + NA_AGENT_KEY_USE_S + NA_AGENT_KEY_LIFE_S;
	struct na_session_ticket grant;
	char                     text[NA_TICKET_TEXT_BYTES];
	int            rc;

	if (secrets->level == NA_SECURE_NONE)
		return 0;
	/* Each server counts from another number, because the clock of the next leader may be behind. */
	(void)atomic_compare_exchange_strong(serial, &(uint32_t){0}, (uint32_t)plat_random());
	rc = na_ticket_issue(secrets, end_s, ++*serial, &grant);
	if (rc != 0)
		return rc;
	na_ticket_print(&grant, text);
	json_object_set_new(info, "system_ns", json_integer((json_int_t)plat_system_ns()));
	return json_object_set_new(info, "grant", json_string(text)) == 0 ? 0 : -DER_NOMEM;
}
