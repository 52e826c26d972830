/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/setup/server_token.h"

#include <daos_errno.h>
#include <openssl/crypto.h>
#include <string.h>

#include "cli/cli_text.h"
#include "control/pki/ctl_servers.h"
#include "control/pki/ctl_token.h"
#include "control/server/keys/server_keys.h"
#include "control/server/server_resend.h"
#include "control/server/setup/server_cert.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_ms_hosts.h"
#include "platform/platform_time.h"

#define TOKENS_MAX 256 /* each change of the database copies all of them */

static_assert(sizeof(((struct answer *)NULL)->error) >= CTL_WHY_BYTES, "an answer takes an explanation");
static_assert(SERVER_REPLICAS_MAX <= CTL_TOKEN_HOSTS_MAX, "a token names all replicas");

/** The form in which the database knows a secret. */
struct fingerprint {
	char digest[CTL_DIGEST_CHARS + 1];
	char id[CTL_TOKEN_ID_CHARS + 1];
};

static bool
make_fingerprint(const char *secret, struct fingerprint *print)
{
	if (!ctl_pki_digest(secret, strlen(secret), print->digest))
		return false;
	snprintf(print->id, sizeof(print->id), "%.*s", CTL_TOKEN_ID_CHARS, print->digest);
	return true;
}

static uint64_t
now_seconds(void)
{
	return plat_system_ns() / NSEC_PER_SEC;
}

static bool
has_expired(const struct ms_token *record)
{
	return record->expires <= now_seconds();
}

/**
 * The hosts that a new host contacts first. This leader heads the list, because a host that finds its own address in the first
 * place creates a new system. A reinstalled host may still be one of the others.
 */
static json_t *
contact_hosts(struct server *srv)
{
	json_t            *hosts = json_array();
	struct replica_set set;

	server_ms_hosts(srv, &set);
	for (const struct replica *each = set.of; each < set.of + set.nr; each++)
		if (each->votes)
			json_array_insert_new(hosts, strcmp(each->addr, srv->addr) == 0 ? 0 : json_array_size(hosts),
					      json_string(each->name));
	/* During a move, the set can have a size that mgmt_svc_replicas does not allow. */
	if (json_array_size(hosts) > SERVER_REPLICAS_MAX || (!srv->cfg->ms_spread && json_array_size(hosts) % 2 == 0))
		json_array_remove(hosts, json_array_size(hosts) - 1);
	return hosts;
}

/* ---- methods for administrators ---- */

/** Fills in all but the role. */
static int
compose_token(struct server *srv, struct ctl_token *token, struct answer *a)
{
	uint8_t                secret[CTL_TOKEN_SECRET_CHARS / 2];
	struct server_identity ca;
	json_t                *hosts, *servers;
	bool                   pinned;
	int                    rc;

	if (srv->configured.loopback_only)
		return answer_fail(
			a, -DER_INVAL,
			"this system listens on the loopback interface only; `daos_server init` opens it to other hosts");
	rc = server_ca_open(srv->cfg, &ca, a->error);
	if (rc != 0)
		return rc;
	pinned = ctl_pki_pin(ca.cert, token->pin);
	server_identity_fini(&ca);
	if (!pinned || na_random(secret, sizeof(secret)) != 0)
		return answer_fail(a, -DER_MISC, "OpenSSL could not create a token");
	for (size_t i = 0; i < sizeof(secret); i++)
		snprintf(token->secret + 2 * i, 3, "%02x", secret[i]);
	servers = server_keys_for_client(srv, 0);
	if (servers != NULL)
		memcpy(token->secret, CTL_TOKEN_NEEDS_PROOF, strlen(CTL_TOKEN_NEEDS_PROOF));
	json_decref(servers);
	hosts = contact_hosts(srv);
	token->host_nr = (uint32_t)MIN_OF(json_array_size(hosts), ARRAY_NR(token->hosts));
	for (uint32_t i = 0; i < token->host_nr; i++)
		snprintf(token->hosts[i], sizeof(token->hosts[i]), "%s", json_string_value(json_array_get(hosts, i)));
	json_decref(hosts);
	return 0;
}

/** Stores a token, and forgets the expired ones. */
static int
store_token(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct ms_token *token = arg;

	for (size_t i = draft->tokens.n; i-- > 0;)
		if (has_expired(&draft->tokens.v[i]))
			MS_REMOVE(draft, tokens, &draft->tokens.v[i]);
	if (draft->tokens.n >= TOKENS_MAX)
		return answer_fail(a, -DER_OVERFLOW,
				   "%d tokens are valid already; use one for several hosts, or end some with `dmg token revoke`",
				   TOKENS_MAX);
	MS_ADD(draft, tokens, .id = token->id, .digest = token->digest, .role = token->role, .expires = token->expires);
	return 0;
}

int
method_token_create(struct server *srv, json_t *req, struct answer *a)
{
	const char        *role = db_str(req, "role");
	uint64_t           ttl = json_object_get(req, "ttl") != NULL ? db_int(req, "ttl") : CTL_TOKEN_TTL_S;
	json_int_t         expires;
	struct ctl_token   token = {0};
	struct fingerprint print;
	char               text[CTL_TOKEN_BYTES];
	int                rc;

	if (ctl_token_role_parse(role, &token.role) != 0 || ttl == 0 || ttl > CTL_TOKEN_TTL_MAX_S)
		return answer_fail(a, -DER_INVAL, "`role` must be storage or client, and `ttl` 1 to %d seconds",
				   CTL_TOKEN_TTL_MAX_S);
	if (token.role == CTL_TOKEN_STORAGE && srv->cfg->engines[0].fabric.nr > 1)
		return answer_fail(a, -DER_NOTSUPPORTED,
				   "this system has several providers, so its storage hosts need hand-written configurations");
	rc = compose_token(srv, &token, a);
	if (rc != 0)
		return rc;
	if (!make_fingerprint(token.secret, &print))
		return -DER_NOMEM;
	expires = (json_int_t)now_seconds() + (json_int_t)ttl;
	snprintf(a->subject, sizeof(a->subject), "%s", print.id);
	rc = server_change(srv, store_token,
			   &(struct ms_token){.id = print.id, .digest = print.digest, .role = role, .expires = (uint64_t)expires},
			   a);
	if (rc != 0)
		return rc;
	ctl_token_format(&token, text);
	a->response = json_pack("{s:s, s:s, s:I, s:s}", "id", print.id, "role", role, "expires", expires, "token", text);
	return 0;
}

/** The secret of the earlier attempt was lost with its reply, so a new token replaces that one. */
int
resume_token_create(struct server *srv, json_t *req, struct answer *a)
{
	int rc = method_token_revoke(srv, req, a);

	return rc == 0 || rc == -DER_NONEXIST ? method_token_create(srv, req, a) : rc;
}

int
method_token_list(struct server *srv, json_t *req, struct answer *a)
{
	json_t *list = json_array();

	pthread_mutex_lock(&srv->lock);
	MS_EACH(record, srv->db->now->tokens)
		if (!has_expired(record))
			json_array_append_new(list, json_pack("{s:s, s:s, s:I}", "id", record->id, "role", record->role, "expires",
							      (json_int_t)record->expires));
	pthread_mutex_unlock(&srv->lock);
	a->response = json_pack("{s:o}", "tokens", list);
	return 0;
}

static int
revoke_token(struct ms_db *draft, void *req, struct answer *a)
{
	const struct ms_token *token = ms_db_token(draft, db_str(req, "id"));

	if (token == NULL)
		return answer_fail(a, -DER_NONEXIST, "no token has this ID; `dmg token list` shows the IDs");
	MS_REMOVE(draft, tokens, token);
	return 0;
}

int
method_token_revoke(struct server *srv, json_t *req, struct answer *a)
{
	return server_change(srv, revoke_token, req, a);
}

/* ---- methods for joining hosts ---- */

int
method_join_authority(struct server *srv, json_t *req, struct answer *a)
{
	char  why[CTL_WHY_BYTES];
	X509 *ca;

	if (srv->cfg->transport_config.allow_insecure)
		return answer_fail(a, -DER_NOTSUPPORTED, "this system has no certificates");
	ca = ctl_pki_cert_load(srv->cfg->transport_config.ca_cert, why);
	a->response = json_pack("{s:o}", "ca_cert", ctl_pki_cert_pem(ca));
	X509_free(ca);
	return a->response != NULL ? 0
				   : answer_fail(a, -DER_NO_CERT, "the server cannot read a single certificate from its ca_cert");
}

static int
refuse_token(const char *role, struct answer *a)
{
	return answer_fail(a, -DER_NO_PERM,
			   "the token has expired, was revoked or is mistyped; `dmg token create %s` on a storage host "
			   "prints a new one",
			   role);
}

int
method_join_servers(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db    *db;
	const struct ms_token *record;
	enum ctl_token_role    role;

	if (ctl_token_role_parse(db_str(req, "role"), &role) != 0)
		return answer_fail(a, -DER_INVAL, "`role` must be storage or client");
	db = server_db_get(srv);
	record = ms_db_token(db, db_str(req, "id"));
	if (record != NULL && !has_expired(record)) {
		json_t *servers = server_keys_servers(db);

		a->response = json_pack("{s:o, s:o}", "servers", servers, "proof", ctl_servers_proof(servers, record->digest));
	}
	ms_db_release(db);
	return a->response != NULL ? 0 : refuse_token(ctl_token_role_names[role], a);
}

/** Succeeds if the database has a valid token with this secret and this role. */
static int
check_token(struct server *srv, const struct fingerprint *print, const char *role, struct answer *a)
{
	const struct ms_token *record;
	int           rc = 0;

	pthread_mutex_lock(&srv->lock);
	record = ms_db_token(srv->db->now, print->id);
	if (record == NULL || strlen(record->digest) != CTL_DIGEST_CHARS ||
	    CRYPTO_memcmp(record->digest, print->digest, CTL_DIGEST_CHARS) != 0 || has_expired(record))
		rc = refuse_token(role, a);
	else if (strcmp(record->role, role) != 0)
		rc = answer_fail(a, -DER_NO_PERM, "the token was created for %s hosts, not for %s hosts", record->role, role);
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

/** The role alone decides on the names in the certificates. The request contributes nothing but keys. */
static int
issue_certificates(const struct server_identity *ca, enum ctl_token_role role, const json_t *keys, json_t *certs, struct answer *a)
{
	for (const char *const *name = ctl_token_identities(role); *name != NULL; name++) {
		EVP_PKEY *key = ctl_pki_public_key_parse(json_object_get(keys, *name));
		X509     *cert = NULL;
		int       rc;

		if (key != NULL && EVP_PKEY_is_a(key, "EC") && EVP_PKEY_get_bits(key) >= 256)
			cert = server_ca_issue(ca, *name, key);
		rc = json_object_set_new(certs, *name, ctl_pki_cert_pem(cert));
		X509_free(cert);
		EVP_PKEY_free(key);
		if (rc != 0)
			return answer_fail(a, -DER_INVAL, "public_keys.%s is not an elliptic-curve key of at least 256 bits",
					   *name);
	}
	if (json_object_size(keys) != json_object_size(certs))
		return answer_fail(a, -DER_NO_PERM, "the request asks for a certificate that %s hosts do not get",
				   ctl_token_role_names[role]);
	return 0;
}

/** Adds the settings and secrets that all storage hosts share. With the authority's key, the new host can replace this one. */
static int
add_storage_settings(struct server *srv, const struct server_identity *ca, json_t *reply, struct answer *a)
{
	const struct server_config *cfg = srv->cfg;
	json_t *settings = json_pack("{s:b, s:i, s:s, s:s}", "mgmt_svc_spread", cfg->ms_spread, "port", (int)cfg->port, "provider",
				     cfg->provider, "fabric_security", cfg->fabric_security);

	if (json_object_update_new(json_object_get(reply, "system"), settings) != 0 ||
	    json_object_set_new(reply, "ca_key", ctl_pki_private_key_pem(ca->key)) != 0)
		return -DER_NOMEM;
	if (srv->secrets.level != NA_SECURE_NONE &&
	    json_object_set_new(reply, "fabric_key", ctl_pki_file_pem(cfg->fabric_key, true, a->error)) != 0)
		return -DER_NO_CERT;
	json_object_set_new(reply, "keys", server_keys_offer(srv));
	return 0;
}

int
method_join_enroll(struct server *srv, json_t *req, struct answer *a)
{
	const struct server_event event = {.id = "host_enrolled", .severity = SEVERITY_NOTICE};
	const char               *host = db_str(req, "host");
	enum ctl_token_role       role;
	struct server_identity    ca;
	struct fingerprint        print;
	json_t                   *reply;
	int                       rc;

	if (ctl_token_role_parse(db_str(req, "role"), &role) != 0)
		return answer_fail(a, -DER_INVAL, "`role` must be storage or client");
	if (!make_fingerprint(db_str(req, "secret"), &print))
		return -DER_NOMEM;
	rc = check_token(srv, &print, ctl_token_role_names[role], a);
	if (rc == 0)
		rc = server_ca_open(srv->cfg, &ca, a->error);
	if (rc != 0)
		return rc;
	reply = json_pack("{s:o, s:{}, s:{s:s, s:o}}", "ca_cert", ctl_pki_cert_pem(ca.cert), "certs", "system", "name",
			  srv->cfg->name, "mgmt_svc_replicas", contact_hosts(srv));
	rc = issue_certificates(&ca, role, json_object_get(req, "public_keys"), json_object_get(reply, "certs"), a);
	if (rc == 0)
		rc = server_keys_enroll(srv, json_object_get(reply, "certs"), text_is_label(host) ? host : "unnamed", a);
	if (rc == 0 && role == CTL_TOKEN_STORAGE)
		rc = add_storage_settings(srv, &ca, reply, a);
	server_identity_fini(&ca);
	if (rc != 0) {
		json_decref(reply);
		return rc;
	}
	server_event(srv, &event, "%s host %s received certificates with token %s", ctl_token_role_names[role],
		     text_is_label(host) ? host : "(invalid name)", print.id);
	json_object_set_new(reply, "servers", server_keys_for_client(srv, 0));
	a->response = reply;
	return 0;
}
