/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "na/auth/na_ticket.h"

#include <ctype.h>
#include <daos_errno.h>
#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define FILE_BYTES_MAX 4096
#define GENERATION     "# generation " /* a comment to earlier releases */
#define HOW_TO_MAKE    "'openssl rand -hex 32' makes one; all servers need the same"

static_assert(sizeof(struct na_ticket) == 24 && sizeof(struct na_session_ticket) == 56, "packed");

const char *const na_secure_level_names[NA_SECURE_LEVEL_NR] = {"none", "signed", "encrypted"};

int
na_secure_level_parse(const char *name, enum na_secure_level *ret_level)
{
	for (int level = 0; level < NA_SECURE_LEVEL_NR; level++) {
		if (strcmp(name, na_secure_level_names[level]) == 0) {
			*ret_level = level;
			return 0;
		}
	}
	return -DER_INVAL;
}

int
na_hmac(const uint8_t key[NA_KEY_BYTES], const void *bytes, size_t len, uint8_t ret_mac[NA_KEY_BYTES])
{
	return HMAC(EVP_sha256(), key, NA_KEY_BYTES, bytes, len, ret_mac, NULL) != NULL ? 0 : -DER_NOMEM;
}

int
na_random(void *buf, size_t len)
{
	return RAND_bytes(buf, (int)len) == 1 ? 0 : -DER_NOMEM;
}

/* ---- the key file ---- */

/** Adds the secret on a line, if there is one. Returns false if it is malformed or if there are too many secrets. */
static bool
secret_parse(char *line, struct na_secrets *secrets)
{
	size_t len = strcspn(line, "#"), key_bytes = 0;

	while (len > 0 && isspace((unsigned char)line[len - 1]))
		len--;
	line[len] = '\0';
	line += strspn(line, " \t");
	if (*line == '\0')
		return true;
	return secrets->nr < NA_SECRET_NR_MAX &&
	       OPENSSL_hexstr2buf_ex(secrets->keys[secrets->nr++], NA_KEY_BYTES, &key_bytes, line, '\0') == 1 &&
	       key_bytes == NA_KEY_BYTES;
}

int
na_secrets_parse(char *text, const char *path, struct na_secrets *secrets, char *why, size_t why_bytes)
{
	char *line;

	if (strncmp(text, "\xef\xbb\xbf", 3) == 0)
		text += 3;
	for (unsigned nr = 1; (line = strsep(&text, "\n")) != NULL; nr++) {
		if (strncmp(line, GENERATION, strlen(GENERATION)) == 0)
			secrets->generation = (uint32_t)strtoul(line + strlen(GENERATION), NULL, 10) & INT32_MAX;
		if (!secret_parse(line, secrets)) {
			snprintf(why, why_bytes,
				 "%s, line %u: expected are up to %d secrets of 64 hexadecimal digits; " HOW_TO_MAKE, path, nr,
				 NA_SECRET_NR_MAX);
			return -DER_INVAL;
		}
	}
	if (secrets->nr > 0)
		return 0;
	snprintf(why, why_bytes, "%s has no secret; " HOW_TO_MAKE, path);
	return -DER_INVAL;
}

int
na_secrets_load(const char *path, enum na_secure_level level, struct na_secrets *ret_secrets, char *why, size_t why_bytes)
{
	char        text[FILE_BYTES_MAX + 1] = "";
	struct stat st;
	FILE       *file = NULL;
	int         rc = -DER_INVAL;

	*ret_secrets = (struct na_secrets){.level = level};
	if (stat(path, &st) != 0 || (S_ISREG(st.st_mode) && (file = fopen(path, "re")) == NULL)) {
		snprintf(why, why_bytes, "%s cannot be read: %s; it holds a secret, and " HOW_TO_MAKE, path, strerror(errno));
		return -DER_NO_CERT;
	}
	if (file == NULL || fread(text, 1, FILE_BYTES_MAX, file) == FILE_BYTES_MAX) {
		snprintf(why, why_bytes, "%s is not a file of less than %d bytes with a secret; " HOW_TO_MAKE, path,
			 FILE_BYTES_MAX);
	} else if ((st.st_mode & S_IRWXO) != 0) {
		snprintf(why, why_bytes, "%s is open to all users, and whoever reads it can do what engines do: chmod 600 it",
			 path);
		rc = -DER_NO_PERM;
	} else {
		rc = na_secrets_parse(text, path, ret_secrets, why, why_bytes);
	}
	if (file != NULL)
		(void)fclose(file);
	OPENSSL_cleanse(text, sizeof(text));
	return rc;
}

void
na_secrets_print(const struct na_secrets *secrets, char ret_text[NA_SECRETS_TEXT_BYTES])
{
	char *at = ret_text, *end = ret_text + NA_SECRETS_TEXT_BYTES;

	for (uint32_t i = 0; i < secrets->nr; i++) {
		for (size_t k = 0; k < NA_KEY_BYTES; k++)
			at += snprintf(at, (size_t)(end - at), "%02x", secrets->keys[i][k]);
		*at++ = '\n';
	}
	*at = '\0';
	if (secrets->generation > 0)
		snprintf(at, (size_t)(end - at), GENERATION "%u\n", secrets->generation);
}

/* ---- tickets ---- */

uint64_t
na_user_of(const char *principal)
{
	uint8_t  digest[SHA256_DIGEST_LENGTH];
	uint64_t user;

	SHA256((const unsigned char *)principal, strlen(principal), digest);
	memcpy(&user, digest, sizeof(user));
	return user | 1;
}

int
na_secret_id(const uint8_t secret[NA_KEY_BYTES], uint32_t *ret_id)
{
	uint8_t mac[NA_KEY_BYTES] = {0};
	int     rc = na_hmac(secret, "id", 2, mac);

	memcpy(ret_id, mac, sizeof(*ret_id));
	return rc;
}

int
na_ticket_issue(const struct na_secrets *secrets, uint32_t end_s, uint32_t serial, struct na_session_ticket *ret_session)
{
	struct na_ticket *ticket = &ret_session->ticket;
	int               rc;

	*ticket = (struct na_ticket){.level = secrets->level, .end_s = end_s, .serial = serial};
	rc = na_secret_id(secrets->keys[0], &ticket->secret_id);
	return rc != 0 ? rc : na_hmac(secrets->keys[0], ticket, offsetof(struct na_ticket, user), ret_session->key);
}

int
na_ticket_for_user(const struct na_session_ticket *agent_key, uint64_t user, struct na_session_ticket *ret_session)
{
	ret_session->ticket = agent_key->ticket;
	ret_session->ticket.user = user;
	return na_hmac(agent_key->key, &user, sizeof(user), ret_session->key);
}

void
na_ticket_print(const struct na_session_ticket *session, char ret_text[NA_TICKET_TEXT_BYTES])
{
	(void)OPENSSL_buf2hexstr_ex(ret_text, NA_TICKET_TEXT_BYTES, NULL, (const unsigned char *)session, sizeof(*session), '\0');
}

static bool
agent_key_parse(const char *text, struct na_session_ticket *ret_key)
{
	size_t bytes = 0;

	return OPENSSL_hexstr2buf_ex((unsigned char *)ret_key, sizeof(*ret_key), &bytes, text, '\0') == 1 &&
	       bytes == sizeof(*ret_key);
}

int
na_ticket_from_agent_key(const char *text, const char *principal, struct na_session_ticket *ret_session)
{
	struct na_session_ticket agent_key;

	return agent_key_parse(text, &agent_key) ? na_ticket_for_user(&agent_key, na_user_of(principal), ret_session) : -DER_PROTO;
}

/** A key without a serial number is from release 3480b63, which gave the same key to all agents. */
bool
na_agent_key_is_current(const char *held, const char *issued)
{
	struct na_session_ticket older, newer;

	return agent_key_parse(held, &older) && agent_key_parse(issued, &newer) && older.ticket.serial != 0 &&
	       older.ticket.secret_id == newer.ticket.secret_id && older.ticket.level == newer.ticket.level &&
	       newer.ticket.end_s - older.ticket.end_s < NA_AGENT_KEY_USE_S;
}

int
na_ticket_key(const struct na_secrets *secrets, const struct na_ticket *ticket, uint64_t now_s, uint8_t ret_key[NA_KEY_BYTES])
{
	uint8_t agent_key[NA_KEY_BYTES];

	if (ticket->level != secrets->level || (ticket->end_s == 0) != (ticket->user == 0))
		return -DER_NO_PERM;
	for (uint32_t i = 0; i < secrets->nr; i++) {
		uint32_t id;
		int      rc = na_secret_id(secrets->keys[i], &id);

		if (rc == 0 && id != ticket->secret_id)
			continue;
		if (rc == 0 && ticket->end_s != 0 && ticket->end_s <= now_s)
			rc = -DER_TIMEDOUT;
		if (rc == 0)
			rc = na_hmac(secrets->keys[i], ticket, offsetof(struct na_ticket, user),
				     ticket->user == 0 ? ret_key : agent_key);
		return rc != 0 || ticket->user == 0 ? rc : na_hmac(agent_key, &ticket->user, sizeof(ticket->user), ret_key);
	}
	return -DER_NO_PERM;
}
