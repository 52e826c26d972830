/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_join.h"

#include <daos_errno.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "control/common/ctl_dir.h"
#include "control/common/ctl_http.h"
#include "control/common/ctl_new_file.h"
#include "control/pki/ctl_servers.h"

#define BLANKS         " \t\r\n" /* around a pasted token */
#define CALL_TIMEOUT_S 60
#define PATIENCE_MS    60000 /* the system database may be spreading to a host that joined a moment ago */

/** Frees @ca. */
static bool
matches_pin(X509 *ca, const struct ctl_token *token)
{
	char pin[CTL_DIGEST_CHARS + 1];
	bool same = ctl_pki_pin(ca, pin) && strcmp(pin, token->pin) == 0;

	X509_free(ca);
	return same;
}

static int
check_no_other_system(const struct ctl_token *token, const char *config, char *why)
{
	const char *const traces[] = {config,
				      CTL_AGENT_YML,
				      CTL_CA_CERT,
				      CTL_CERTS "/daosCA.key",
				      CTL_CERTS "/agent.key",
				      CTL_CERTS "/server.key",
				      CTL_CERTS "/admin.key"};

	if (matches_pin(ctl_pki_cert_load(CTL_CA_CERT, why), token))
		return 0;
	for (size_t i = 0; i < ARRAY_NR(traces); i++)
		if (!d_file_is_absent(traces[i]))
			return CTL_FAIL(why, -DER_EXIST,
					"this host is set up for another system (%s), and nothing was changed. To leave that "
					"system, stop daos_server and daos_agent, and move /etc/daos and /var/lib/daos away",
					traces[i]);
	return 0;
}

int
ctl_join_begin(struct ctl_join *join, const char *text, enum ctl_token_role role, const char *config, char *why)
{
	char line[CTL_TOKEN_BYTES];
	int  rc;

	*join = (struct ctl_join){0};
	if (strcmp(text, "-") == 0) {
		if (fgets(line, sizeof(line), stdin) == NULL)
			return CTL_FAIL(why, -DER_INVAL, "the standard input has no token");
	} else {
		snprintf(line, sizeof(line), "%s", text);
	}
	for (size_t len = strlen(line); len > 0 && strchr(BLANKS, line[len - 1]) != NULL; len--)
		line[len - 1] = '\0';
	rc = ctl_token_parse(line + strspn(line, BLANKS), &join->token, why);
	if (rc != 0)
		return rc;
	if (join->token.role != role)
		return CTL_FAIL(why, -DER_INVAL, "this token is for %s hosts; `dmg token create %s` prints one for this command",
				ctl_token_role_names[join->token.role], ctl_token_role_names[role]);
	if (geteuid() != 0)
		return CTL_FAIL(why, -DER_NO_PERM, "run this command as root");
	return check_no_other_system(&join->token, config, why);
}

/** Asks the hosts of the token in turn, until one shows the authority that the token pins. */
static int
fetch_authority(struct ctl_join *join, json_t **ret_pem, char *why)
{
	struct ctl_http *http;
	int              rc = ctl_http_open_anonymous(NULL, CALL_TIMEOUT_S, &http);

	if (rc != 0)
		return CTL_FAIL(why, rc, "out of memory");
	rc = -DER_UNREACH;
	for (uint32_t i = 0; i < join->token.host_nr && rc != 0; i++) {
		json_t *reply = NULL;
		X509   *ca;

		rc = ctl_http_call(http, join->token.hosts[i], CTL_PORT_DEFAULT, "join/authority", NULL, &reply, why,
				   CTL_WHY_BYTES);
		ca = ctl_pki_cert_parse(json_object_get(reply, "ca_cert"));
		json_decref(reply);
		/* The reply may hold further certificates, which must not become trusted. So only the checked one is encoded. */
		json_decref(*ret_pem);
		*ret_pem = ctl_pki_cert_pem(ca);
		if ((!matches_pin(ca, &join->token) || *ret_pem == NULL) && rc == 0)
			rc = CTL_FAIL(why, -DER_BAD_CERT,
				      "%s has another certificate authority than the token names, so the token was not sent. Check "
				      "that the token is of this system",
				      join->token.hosts[i]);
	}
	ctl_http_close(http);
	return rc;
}

/** Returns the public keys by identity, or NULL. */
static json_t *
make_keys(struct ctl_join *join)
{
	json_t *public_keys = json_object();
	bool    ok = true;

	join->private_keys = json_object();
	for (const char *const *name = ctl_token_identities(join->token.role); *name != NULL && ok; name++) {
		EVP_PKEY *key = EVP_EC_gen("P-256");

		ok = json_object_set_new(public_keys, *name, ctl_pki_public_key_pem(key)) == 0 &&
		     json_object_set_new(join->private_keys, *name, ctl_pki_private_key_pem(key)) == 0;
		EVP_PKEY_free(key);
	}
	if (ok)
		return public_keys;
	json_decref(public_keys);
	return NULL;
}

/** A removed host has the key of the authority, so the pin does not tell it from a member. Limits @http to the members. */
static int
fetch_servers(const struct ctl_token *token, struct ctl_http *http, const char *const *hosts, char *why)
{
	char digest[CTL_DIGEST_CHARS + 1];
	int  rc = -DER_UNREACH;

	if (strncmp(token->secret, CTL_TOKEN_NEEDS_PROOF, strlen(CTL_TOKEN_NEEDS_PROOF)) != 0)
		return 0;
	if (!ctl_pki_digest(token->secret, strlen(token->secret), digest))
		return CTL_FAIL(why, -DER_NOMEM, "out of memory");
	for (uint32_t i = 0; i < token->host_nr && rc != 0 && rc != -DER_NOTLEADER; i++) {
		json_t *request =
			json_pack("{s:s#, s:s}", "id", digest, CTL_TOKEN_ID_CHARS, "role", ctl_token_role_names[token->role]);
		json_t *reply = NULL, *proof;

		rc = ctl_ms_call(http, hosts + i, token->host_nr - i, CTL_PORT_DEFAULT, "join/servers", request, &reply, why,
				 CTL_WHY_BYTES);
		proof = ctl_servers_proof(json_object_get(reply, "servers"), digest);
		if (rc == 0 && json_equal(proof, json_object_get(reply, "proof")))
			ctl_http_set_servers(http, json_object_get(reply, "servers"));
		else if (rc == 0)
			rc = CTL_FAIL(why, -DER_BAD_CERT,
				      "the server cannot prove that it knows the token, so the token was not sent. Check that "
				      "no removed host has the address %s",
				      hosts[i]);
		json_decref(proof);
		json_decref(reply);
		json_decref(request);
	}
	return rc;
}

static int
request_certificates(struct ctl_join *join, const char *ca_pem, char *why)
{
	const char      *hosts[CTL_TOKEN_HOSTS_MAX];
	char             name[256] = "";
	struct ctl_http *http;
	json_t          *request;
	int              rc;

	(void)gethostname(name, sizeof(name) - 1);
	request = json_pack("{s:s, s:s, s:s, s:o}", "secret", join->token.secret, "role", ctl_token_role_names[join->token.role],
			    "host", name, "public_keys", make_keys(join));
	if (request == NULL || ctl_http_open_anonymous(ca_pem, CALL_TIMEOUT_S, &http) != 0) {
		json_decref(request);
		return CTL_FAIL(why, -DER_NOMEM, "cannot create the keys of this host");
	}
	for (uint32_t i = 0; i < join->token.host_nr; i++)
		hosts[i] = join->token.hosts[i];
	ctl_http_set_patience(http, PATIENCE_MS);
	rc = fetch_servers(&join->token, http, hosts, why);
	if (rc == 0)
		rc = ctl_ms_call(http, hosts, join->token.host_nr, CTL_PORT_DEFAULT, "join/enroll", request, &join->reply, why,
				 CTL_WHY_BYTES);
	ctl_http_close(http);
	json_decref(request);
	return rc;
}

int
ctl_join_enroll(struct ctl_join *join, char *why)
{
	json_t *ca_pem = NULL;
	int     rc = fetch_authority(join, &ca_pem, why);

	if (rc == 0)
		rc = request_certificates(join, json_string_value(ca_pem), why);
	json_decref(ca_pem);
	return rc;
}

static int
store_pem(const char *name, const char *suffix, const json_t *pem, char *why)
{
	char path[128];

	snprintf(path, sizeof(path), CTL_CERTS "/%s.%s", name, suffix);
	if (!json_is_string(pem))
		return CTL_FAIL(why, -DER_PROTO, "the reply of the server lacks the content of %s", path);
	return ctl_new_file_write(path, strcmp(suffix, "key") == 0 ? 0400 : 0644, json_string_value(pem), why, CTL_WHY_BYTES);
}

int
ctl_join_store(const struct ctl_join *join, char *why)
{
	const json_t *fabric_key = json_object_get(join->reply, "fabric_key");
	int           rc;

	if (ctl_dirs_make(CTL_CERTS, 0755) != 0)
		return CTL_FAIL(why, -DER_NO_PERM, "cannot create " CTL_CERTS ": %s", strerror(errno));
	/* The authority comes first: it tells a repeated command that the other files belong to this system. */
	rc = store_pem("daosCA", "crt", json_object_get(join->reply, "ca_cert"), why);
	if (rc == 0) { /* the token overrules what this host has known */
		(void)unlink(CTL_CA_CERT CTL_SERVERS_SUFFIX);
		ctl_servers_learn(CTL_CA_CERT, json_object_get(join->reply, "servers"));
	}
	for (const char *const *name = ctl_token_identities(join->token.role); *name != NULL && rc == 0; name++) {
		rc = store_pem(*name, "key", json_object_get(join->private_keys, *name), why);
		if (rc == 0)
			rc = store_pem(*name, "crt", json_object_get(json_object_get(join->reply, "certs"), *name), why);
	}
	if (rc == 0 && join->token.role == CTL_TOKEN_STORAGE)
		rc = store_pem("daosCA", "key", json_object_get(join->reply, "ca_key"), why);
	if (rc == 0 && fabric_key != NULL)
		rc = store_pem("fabric", "key", fabric_key, why);
	return rc;
}

void
ctl_join_free(struct ctl_join *join)
{
	json_decref(join->private_keys);
	json_decref(join->reply);
}

/** Can YAML take this value without quotes? */
static bool
is_plain_word(const char *text)
{
	return text != NULL && text[0] != '\0' && text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_+")] == '\0';
}

bool
ctl_join_print_settings(FILE *out, json_t *settings)
{
	const char *key;
	json_t     *value;

	json_object_foreach(settings, key, value) {
		fprintf(out, "%s: ", key);
		if (is_plain_word(json_string_value(value)))
			fputs(json_string_value(value), out);
		else if (json_dumpf(value, out, JSON_ENCODE_ANY) != 0)
			return false;
		fputc('\n', out);
	}
	return !ferror(out);
}

int
ctl_join_write_config(const char *path, json_t *settings, char *why)
{
	struct ctl_new_file file;
	int                 rc = 0;

	if (settings == NULL)
		return CTL_FAIL(why, -DER_NOMEM, "cannot compose %s", path);
	if (d_file_is_absent(path)) {
		rc = ctl_new_file_open(&file, path, 0644, why, CTL_WHY_BYTES);
		if (rc == 0)
			rc = ctl_new_file_close(&file, ctl_join_print_settings(file.stream, settings), why, CTL_WHY_BYTES);
		if (rc == 0)
			rc = ctl_new_file_publish(&file, why, CTL_WHY_BYTES);
	}
	json_decref(settings);
	return rc;
}

int
ctl_join_write_agent_config(const json_t *system, char *why)
{
	json_t *settings = json_pack("{s:O, s:O}", "name", json_object_get(system, "name"), "access_points",
				     json_object_get(system, "mgmt_svc_replicas"));

	return ctl_join_write_config(CTL_AGENT_YML, settings, why);
}
