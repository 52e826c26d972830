/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What clients learn about the keys of the servers. pki/ctl_servers.h has their side. */
#include <daos_errno.h>
#include <string.h>

#include "control/pki/ctl_servers.h"
#include "control/server/keys/keys_int.h"
#include "control/server/setup/server_tls.h"
#include "platform/platform.h"

/** The role of a key of `dmg key trust` is unknown. Its certificate decides. */
static bool
may_serve(const struct ms_key *key)
{
	return key->state != MS_KEY_REVOKED && (strcmp(key->role, "server") == 0 || strcmp(key->role, "added") == 0);
}

json_t *
server_keys_servers(const struct ms_db *db)
{
	json_t *ids = json_array();
	int     rc = 0;

	MS_EACH(key, db->trust.keys)
		if (may_serve(key))
			rc |= json_array_append_new(ids, json_string(key->id));
	if (rc == 0)
		return json_pack("{s:I, s:o}", "version", (json_int_t)db->trust.version, "keys", ids);
	json_decref(ids);
	return NULL;
}

static int
endorse(struct ms_db *draft, struct ms_key *key, struct answer *a)
{
	json_t *made = ctl_servers_endorse(server_tls_pem()->key, key->id, (json_int_t)draft->trust.version);

	if (made == NULL)
		return answer_fail(a, -DER_MISC, "OpenSSL could not sign with the key of this server");
	key->version = draft->trust.version;
	key->sponsor = ms_db_printf(draft, "%s", db_str(made, "sponsor"));
	key->signature = ms_db_printf(draft, "%s", db_str(made, "signature"));
	json_decref(made);
	return 0;
}

int
keys_endorse_new(struct ms_db *draft, const json_t *before, struct answer *a)
{
	json_t *after = server_keys_servers(draft);
	bool    same = json_equal(before, after);
	int     rc = before != NULL && after != NULL ? 0 : -DER_NOMEM;

	json_decref(after);
	if (same || rc != 0)
		return rc;
	/* The time keeps a restored database from using a version again. */
	draft->trust.version = MAX_OF(draft->trust.version + 1, plat_realtime_ns() / NSEC_PER_MSEC);
	MS_EACH(key, draft->trust.keys)
		if (rc == 0 && may_serve(key) && !ctl_servers_have(before, key->id))
			rc = endorse(draft, ms_db_edit(draft, key), a);
	return rc;
}

json_t *
server_keys_for_client(struct server *srv, uint64_t known_version)
{
	const struct ms_db *list = srv->keys != NULL ? keys_list_get(srv->keys) : NULL;
	json_t             *servers = NULL;

	if (list != NULL && list->trust.clients_check && list->trust.version > known_version &&
	    strcmp(list->trust.authority, srv->keys->authority) == 0)
		servers = server_keys_servers(list);
	ms_db_release(list);
	return servers;
}

int
method_key_chain(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db  *list = srv->keys != NULL ? keys_list_get(srv->keys) : NULL;
	const struct ms_key *key = list != NULL ? ms_trust_key(list, db_str(req, "id")) : NULL;
	json_t              *chain = json_array();
	char                 id[CTL_KEY_ID_BYTES];

	/* The first leader has endorsed itself, so the versions end the chain. */
	for (uint64_t later = UINT64_MAX; key != NULL && key->version > 0 && key->version < later; key = ms_trust_key(list, id)) {
		json_t *link = json_pack("{s:I, s:s, s:s}", "version", (json_int_t)key->version, "sponsor", key->sponsor,
					 "signature", key->signature);

		ctl_servers_sponsor(link, id);
		json_array_append_new(chain, link);
		later = key->version;
	}
	ms_db_release(list);
	a->response = json_pack("{s:o}", "chain", chain);
	return 0;
}
