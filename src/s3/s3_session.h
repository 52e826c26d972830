/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Temporary credentials. No gateway stores them: the session token has all that is known of a session, and the temporary secret key
 * is derived from the token and from the user's own secret key. So each gateway of the pool accepts the credentials, and they end
 * when the user is removed.
 *
 * A token is "daos1.", a JSON object in base64, a dot, and the hexadecimal HMAC-SHA256 of what precedes the dot.
 */
#pragma once

#include <jansson.h>

#include "s3/s3_error.h"
#include "s3/s3_text.h"

#define S3_SESSION_SECRET_BYTES 41

/** Zeroed it is no session. */
struct s3_session {
	json_t       *claims;     /**< owns the other members */
	const char   *user_key;   /**< the permanent access key of the user */
	const char   *access_key; /**< the temporary one */
	time_t        issued, expires;
	const json_t *policy; /**< limits the user's rights; NULL: none */
};

/** Is it a token of this gateway, by its first characters? @token may be NULL. */
bool s3_session_is_token(const char *token);
/** Appends the token of @session to @out. session->claims is not used. false: there is no memory. */
bool s3_session_issue(const struct s3_session *session, const char *user_secret, struct s3_text *out,
		      char ret_secret[S3_SESSION_SECRET_BYTES]) MUST_CHECK;
/** Reads what a token claims, which is not yet verified. Ends with s3_session_fini() in any case. INVALID_TOKEN */
enum s3_code s3_session_read(const char *token, struct s3_session *ret_session) MUST_CHECK;
/** Verifies the token of @session, and derives the temporary secret key. INVALID_TOKEN | EXPIRED_TOKEN */
enum s3_code s3_session_check(const struct s3_session *session, const char *token, const char *user_secret, time_t now,
			      char ret_secret[S3_SESSION_SECRET_BYTES]) MUST_CHECK;
void         s3_session_fini(struct s3_session *session);
