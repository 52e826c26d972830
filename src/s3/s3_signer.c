/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Who signed a request: a user with permanent keys, or the holder of that user's temporary credentials. */
#include <string.h>

#include "s3/s3_request.h"

/**
 * Sets r->user, with the keys that r->auth names. The caller must clear it if the signature is wrong. A token of another service is
 * ignored beside a permanent key, because clients send whatever AWS_SESSION_TOKEN is left in their environment.
 */
static enum s3_code
find_signer(struct s3_req *r, const char *token)
{
	char         secret[S3_SESSION_SECRET_BYTES];
	enum s3_code code;

	if (!s3_session_is_token(token))
		return s3_user_find(&r->gw->users, r->auth.access_key, &r->user);
	code = s3_session_read(token, &r->session);
	if (code == S3_OK && strcmp(r->session.access_key, r->auth.access_key) != 0)
		code = S3_INVALID_TOKEN;
	if (code == S3_OK)
		code = s3_user_find(&r->gw->users, r->session.user_key, &r->user);
	if (code == S3_OK)
		code = s3_session_check(&r->session, token, r->user.secret_key, time(NULL), secret);
	if (code == S3_OK)
		strcpy(r->user.secret_key, secret);
	return code;
}

static enum s3_code
forget_signer_unless_ok(struct s3_req *r, enum s3_code code)
{
	if (code != S3_OK) {
		r->user = (struct s3_user){0};
		s3_session_fini(&r->session);
	}
	return code;
}

enum s3_code
s3_authenticate(struct s3_req *r, const char *service, const char *payload)
{
	const struct s3_signed what = {
		.method = r->method,
		.uri = &r->uri,
		.headers = &r->sent,
		.host_bucket = r->key == r->uri.path + 1 && r->bucket[0] != '\0' ? r->bucket : NULL,
		.target = r->target,
		.service = service,
	};
	const char  *uncovered;
	enum s3_code code = s3_auth_read(&what, &r->auth);

	if (code == S3_NOT_IMPLEMENTED)
		return s3_fail(r, code, "The signature must be version 4 (AWS4-HMAC-SHA256) or version 2 (AWS)");
	if (code != S3_OK)
		return s3_fail(r, code, "The signature's parameters cannot be understood");
	if (r->auth.kind == S3_AUTH_NONE)
		return S3_OK;
	uncovered = s3_auth_uncovered(&what, &r->auth, r->op == NULL ? NULL : r->op->arg);
	if (uncovered != NULL)
		return s3_fail(r, S3_ACCESS_DENIED, "The request has %.100s, which its signature does not cover", uncovered);
	code = find_signer(r, s3_header(r, "x-amz-security-token"));
	if (code == S3_OK)
		code = s3_auth_check(&what, &r->auth, r->user.secret_key, payload, time(NULL));
	if (code == S3_OK && r->auth.kind == S3_AUTH_HEADER && r->op != &s3_sts_op && s3_header(r, "x-amz-content-sha256") == NULL)
		code = s3_fail(r, S3_INVALID_REQUEST, "x-amz-content-sha256 is missing");
	return forget_signer_unless_ok(r, code);
}

enum s3_code
s3_authenticate_form(struct s3_req *r, const json_t *fields)
{
	enum s3_code code = s3_auth_read_form(fields, &r->auth);

	if (code != S3_OK)
		return s3_fail(r, code,
			       "A signed form needs policy, x-amz-algorithm, x-amz-credential, x-amz-date and x-amz-signature; or "
			       "policy, AWSAccessKeyId and signature");
	if (r->auth.kind == S3_AUTH_NONE)
		return S3_OK;
	code = find_signer(r, json_string_value(json_object_get(fields, "x-amz-security-token")));
	if (code == S3_OK)
		code = s3_auth_check_form(&r->auth, r->user.secret_key, json_string_value(json_object_get(fields, "policy")));
	return forget_signer_unless_ok(r, code);
}
