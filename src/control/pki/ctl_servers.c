/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/pki/ctl_servers.h"

#include <libgen.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

#include "control/common/ctl_dir.h"
#include "control/common/ctl_new_file.h"

#define STATEMENT_BYTES 100
#define SIGNATURE_BYTES 2048 /* of the largest RSA key that OpenSSL takes */

enum place { BESIDE_AUTHORITY, OF_USER, PLACE_NR };

/* What one connection learns must hold for all others, also on a full or read-only disk. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static json_t         *unsaved;

static bool
is_text(const json_t *value, const char *text)
{
	return json_is_string(value) && strcmp(json_string_value(value), text) == 0;
}

json_int_t
ctl_servers_version(const json_t *list)
{
	return json_integer_value(json_object_get(list, "version"));
}

bool
ctl_servers_have(const json_t *list, const char *id)
{
	json_t *each;
	size_t  i;

	json_array_foreach(json_object_get(list, "keys"), i, each)
		if (is_text(each, id))
			return true;
	return false;
}

/* ---- files ---- */

/** Returns false if this process has no such place. */
static bool
path_of(const char *ca_cert, enum place place, char path[PATH_MAX])
{
	static const char *const dirs[][2] = {{"STATE_DIRECTORY", ""}, {"XDG_CACHE_HOME", "/daos"}, {"HOME", "/.cache/daos"}};
	char                     digest[CTL_DIGEST_CHARS + 1];

	if (place == BESIDE_AUTHORITY)
		return snprintf(path, PATH_MAX, "%s" CTL_SERVERS_SUFFIX, ca_cert) < PATH_MAX;
	for (size_t i = 0; i < ARRAY_NR(dirs); i++) {
		const char *dir = getenv(dirs[i][0]);

		if (dir != NULL && dir[0] == '/' && ctl_pki_digest(ca_cert, strlen(ca_cert), digest))
			return snprintf(path, PATH_MAX, "%s%s/%.16s" CTL_SERVERS_SUFFIX, dir, dirs[i][1], digest) < PATH_MAX;
	}
	return false;
}

static const char *
authority_of(const char *ca_cert, char id[CTL_KEY_ID_BYTES])
{
	char    why[CTL_WHY_BYTES];
	json_t *pem = ctl_pki_file_pem(ca_cert, false, why);

	ctl_pki_text_key_id(json_string_value(pem), json_string_length(pem), id);
	json_decref(pem);
	return id;
}

/** Takes both lists. One of a former authority does not count, as after an import. */
static json_t *
newer_of(const char *ca_cert, json_t *best, json_t *other)
{
	char id[CTL_KEY_ID_BYTES];
	bool wins = ctl_servers_version(other) > ctl_servers_version(best) &&
		    is_text(json_object_get(other, "authority"), authority_of(ca_cert, id));

	json_decref(wins ? best : other);
	return wins ? other : best;
}

static json_t *
load_locked(const char *ca_cert)
{
	json_t *list = newer_of(ca_cert, NULL, json_incref(unsaved));
	char    path[PATH_MAX];

	for (enum place place = 0; place < PLACE_NR; place++)
		if (path_of(ca_cert, place, path))
			list = newer_of(ca_cert, list, json_load_file(path, 0, NULL));
	return list;
}

static bool
write_list(const char *ca_cert, const json_t *list)
{
	char *text = json_dumps(list, JSON_INDENT(1)), path[PATH_MAX], dir[PATH_MAX], why[CTL_WHY_BYTES];
	bool  written = false;

	for (enum place place = 0; place < PLACE_NR && text != NULL && !written; place++)
		written = path_of(ca_cert, place, path) && ctl_dirs_make(dirname(strcpy(dir, path)), 0755) == 0 &&
			  ctl_new_file_write(path, 0644, text, why, sizeof(why)) == 0;
	free(text);
	return written;
}

json_t *
ctl_servers_load(const char *ca_cert)
{
	json_t *list;

	pthread_mutex_lock(&lock);
	list = load_locked(ca_cert);
	pthread_mutex_unlock(&lock);
	return list;
}

void
ctl_servers_learn(const char *ca_cert, json_t *list)
{
	char    id[CTL_KEY_ID_BYTES];
	json_t *newest = json_copy(list);

	pthread_mutex_lock(&lock);
	if (newest != NULL)
		json_object_set_new(newest, "authority", json_string(authority_of(ca_cert, id)));
	if (newest != NULL || unsaved != NULL) {
		newest = newer_of(ca_cert, load_locked(ca_cert), newest);
		json_decref(unsaved);
		unsaved = write_list(ca_cert, newest) ? NULL : json_incref(newest);
	}
	pthread_mutex_unlock(&lock);
	json_decref(newest);
}

void
ctl_servers_explain(const char *ca_cert, const char *id, char *why)
{
	char own[PATH_MAX];
	bool has_own = path_of(ca_cert, OF_USER, own) && access(own, F_OK) == 0;

	ctl_why_set(why,
		    "it " CTL_KEY_REVOKED ", or has never joined. Take it out of `hostlist` and `access_points`. If you are adding "
		    "it by hand, run `dmg key trust %s`. If the system was created again, delete %s" CTL_SERVERS_SUFFIX "%s%s",
		    id, ca_cert, has_own ? " and " : "", has_own ? own : "");
}

/* ---- endorsements ---- */

static json_t *
to_hex(const unsigned char *data, size_t bytes)
{
	char   *text = malloc(2 * bytes + 1);
	json_t *hex =
		text != NULL && OPENSSL_buf2hexstr_ex(text, 2 * bytes + 1, NULL, data, bytes, '\0') ? json_string(text) : NULL;

	free(text);
	return hex;
}

/** OPENSSL_free() the result. */
static unsigned char *
from_hex(const json_t *endorsement, const char *field, long *ret_bytes)
{
	const char *hex = json_string_value(json_object_get(endorsement, field));

	return hex != NULL ? OPENSSL_hexstr2buf(hex, ret_bytes) : NULL;
}

static size_t
statement(const char *id, json_int_t version, unsigned char text[STATEMENT_BYTES])
{
	return (size_t)snprintf((char *)text, STATEMENT_BYTES, "DAOS server key %.32s, version %lld", id, (long long)version);
}

json_t *
ctl_servers_endorse(const char *key_pem, const char *id, json_int_t version)
{
	BIO          *in = BIO_new_mem_buf(key_pem, -1);
	EVP_PKEY     *key = in != NULL ? PEM_read_bio_PrivateKey(in, NULL, NULL, (void *)"") : NULL;
	EVP_MD_CTX   *ctx = EVP_MD_CTX_new();
	unsigned char text[STATEMENT_BYTES], signature[SIGNATURE_BYTES], *der = NULL;
	size_t        len = statement(id, version, text), bytes = sizeof(signature);
	int           der_bytes = key != NULL ? i2d_PUBKEY(key, &der) : 0;
	json_t       *endorsement = NULL;

	if (der_bytes > 0 && ctx != NULL && EVP_DigestSignInit(ctx, NULL, NULL, NULL, key) == 1 &&
	    EVP_DigestSign(ctx, signature, &bytes, text, len) == 1)
		endorsement = json_pack("{s:I, s:o, s:o}", "version", version, "sponsor", to_hex(der, (size_t)der_bytes),
					"signature", to_hex(signature, bytes));
	OPENSSL_free(der);
	EVP_MD_CTX_free(ctx);
	EVP_PKEY_free(key);
	BIO_free(in);
	return endorsement;
}

char *
ctl_servers_sponsor(const json_t *endorsement, char id[CTL_KEY_ID_BYTES])
{
	char           digest[CTL_DIGEST_CHARS + 1];
	long           bytes = 0;
	unsigned char *der = from_hex(endorsement, "sponsor", &bytes);
	bool           ok = der != NULL && ctl_pki_digest(der, (size_t)bytes, digest);

	OPENSSL_free(der);
	snprintf(id, CTL_KEY_ID_BYTES, "%.*s", CTL_KEY_ID_BYTES - 1, ok ? digest : "");
	return id;
}

static bool
endorses(const json_t *endorsement, const char *id)
{
	long                 der_bytes = 0, bytes = 0;
	unsigned char       *der = from_hex(endorsement, "sponsor", &der_bytes), text[STATEMENT_BYTES];
	unsigned char       *signature = from_hex(endorsement, "signature", &bytes);
	const unsigned char *at = der;
	EVP_PKEY            *key = der != NULL ? d2i_PUBKEY(NULL, &at, der_bytes) : NULL;
	EVP_MD_CTX          *ctx = EVP_MD_CTX_new();
	size_t               len = statement(id, ctl_servers_version(endorsement), text);
	bool ok = key != NULL && signature != NULL && ctx != NULL && EVP_DigestVerifyInit(ctx, NULL, NULL, NULL, key) == 1 &&
		  EVP_DigestVerify(ctx, signature, (size_t)bytes, text, len) == 1;

	ERR_clear_error();
	EVP_MD_CTX_free(ctx);
	EVP_PKEY_free(key);
	OPENSSL_free(signature);
	OPENSSL_free(der);
	return ok;
}

bool
ctl_servers_lead_to(const json_t *list, const json_t *chain, const char *id)
{
	char    sponsor[CTL_KEY_ID_BYTES];
	json_t *link;
	size_t  i;

	json_array_foreach(chain, i, link) {
		/* A key that is older than the list, and is not in it, has been revoked. */
		if (ctl_servers_version(link) <= ctl_servers_version(list) || !endorses(link, id))
			return false;
		id = ctl_servers_sponsor(link, sponsor);
		if (ctl_servers_have(list, id))
			return true;
	}
	return false;
}

json_t *
ctl_servers_proof(const json_t *list, const char *token_digest)
{
	char         *text = json_dumps(list, JSON_COMPACT | JSON_SORT_KEYS);
	unsigned char mac[CTL_DIGEST_CHARS / 2];
	bool ok = text != NULL && HMAC(EVP_sha256(), token_digest, (int)strlen(token_digest), (unsigned char *)text, strlen(text),
				       mac, NULL) != NULL;

	free(text);
	return ok ? to_hex(mac, sizeof(mac)) : NULL;
}
