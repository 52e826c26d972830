/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_session.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_base64.h"

#define PREFIX    "daos1."
#define MAC_BYTES 32
#define MAC_TEXT  (2 * MAC_BYTES + 1)

/** Each @purpose has a key of its own, so the MAC in a token says nothing about the temporary secret key. */
static bool
derive_mac(const char *user_secret, const char *purpose, const char *text, size_t len, uint8_t ret_mac[MAC_BYTES])
{
	uint8_t key[MAC_BYTES];
	bool    good = HMAC(EVP_sha256(), user_secret, (int)strlen(user_secret), (const uint8_t *)purpose, strlen(purpose), key,
			    NULL) != NULL;

	good = good && HMAC(EVP_sha256(), key, sizeof(key), (const uint8_t *)text, len, ret_mac, NULL) != NULL;
	OPENSSL_cleanse(key, sizeof(key));
	return good;
}

/** @text, @len: the token up to its last dot. */
static bool
derive_all(const char *user_secret, const char *text, size_t len, char ret_mac[MAC_TEXT], char ret_secret[S3_SESSION_SECRET_BYTES])
{
	uint8_t mac[MAC_BYTES];

	if (!derive_mac(user_secret, "session token", text, len, mac))
		return false;
	s3_hex(mac, sizeof(mac), ret_mac);
	if (!derive_mac(user_secret, "session secret", text, len, mac))
		return false;
	s3_hex(mac, (S3_SESSION_SECRET_BYTES - 1) / 2, ret_secret);
	return true;
}

bool
s3_session_is_token(const char *token)
{
	return token != NULL && strncmp(token, PREFIX, strlen(PREFIX)) == 0;
}

bool
s3_session_issue(const struct s3_session *session, const char *user_secret, struct s3_text *out,
		 char ret_secret[S3_SESSION_SECRET_BYTES])
{
	json_t *claims = json_pack("{s:s, s:s, s:I, s:I, s:O*}", "user", session->user_key, "key", session->access_key, "issued",
				   (json_int_t)session->issued, "expires", (json_int_t)session->expires, "policy", session->policy);
	char   *text = claims == NULL ? NULL : json_dumps(claims, JSON_COMPACT);
	size_t  begin = out->len;
	char    mac[MAC_TEXT];

	json_decref(claims);
	if (text == NULL)
		return false;
	s3_text_str(out, PREFIX);
	s3_base64_encode(out, text, strlen(text));
	free(text);
	if (out->failed || !derive_all(user_secret, out->data + begin, out->len - begin, mac, ret_secret))
		return false;
	s3_text_fmt(out, ".%s", mac);
	return !out->failed;
}

enum s3_code
s3_session_read(const char *token, struct s3_session *ret_session)
{
	struct s3_session *s = ret_session;
	struct s3_text     text = {0};
	json_int_t         issued, expires;

	*s = (struct s3_session){0};
	if (!s3_session_is_token(token))
		return S3_INVALID_TOKEN;
	token += strlen(PREFIX);
	if (s3_base64_decode(&text, token, strcspn(token, ".")))
		s->claims = json_loadb(text.data, text.len, JSON_REJECT_DUPLICATES, NULL);
	s3_text_fini(&text);
	/* A member that this release does not know may be a restriction, so it makes the token invalid. */
	if (s->claims == NULL || json_unpack(s->claims, "{s:s, s:s, s:I, s:I, s?o !}", "user", &s->user_key, "key", &s->access_key,
					     "issued", &issued, "expires", &expires, "policy", &s->policy) != 0)
		return S3_INVALID_TOKEN;
	s->issued = (time_t)issued;
	s->expires = (time_t)expires;
	return S3_OK;
}

enum s3_code
s3_session_check(const struct s3_session *session, const char *token, const char *user_secret, time_t now,
		 char ret_secret[S3_SESSION_SECRET_BYTES])
{
	size_t len = strlen(PREFIX) + strcspn(token + strlen(PREFIX), ".");
	char   mac[MAC_TEXT];

	if (strlen(token + len) != MAC_TEXT)
		return S3_INVALID_TOKEN;
	if (!derive_all(user_secret, token, len, mac, ret_secret))
		return S3_INTERNAL;
	if (CRYPTO_memcmp(mac, token + len + 1, MAC_TEXT - 1) != 0)
		return S3_INVALID_TOKEN;
	return now < session->expires ? S3_OK : S3_EXPIRED_TOKEN;
}

void
s3_session_fini(struct s3_session *session)
{
	json_decref(session->claims);
	*session = (struct s3_session){0};
}
