/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The operations of Amazon's Security Token Service that issue temporary credentials to a user. The gateway has no roles. */
#include <openssl/rand.h>
#include <string.h>

#include "s3/s3_policy.h"
#include "s3/s3_request.h"

#define DURATION_MIN_S  900
#define POLICY_MAX      2048
#define TOKEN_MAX       8192 /* it must fit into the headers of a request */
#define SESSION_NAME_OK "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_+=,.@-"

struct sts_action {
	const char *name;
	const char *params; /**< beside Action and Version */
	uint32_t    default_s, max_s;
	enum s3_code (*run)(struct s3_req *r, const struct sts_action *action, const struct s3_uri *params);
};

static enum s3_code
read_duration(struct s3_req *r, const struct sts_action *action, const struct s3_uri *params, struct s3_session *session)
{
	const char *text = s3_uri_arg(params, "DurationSeconds");
	uint64_t    seconds = action->default_s;

	if (text != NULL && (!s3_number_parse(text, &seconds) || seconds < DURATION_MIN_S || seconds > action->max_s))
		return s3_fail(r, S3_STS_VALIDATION, "DurationSeconds must be from %u to %u", DURATION_MIN_S, action->max_s);
	session->issued = time(NULL);
	session->expires = session->issued + (time_t)seconds;
	return S3_OK;
}

static enum s3_code
read_session_policy(struct s3_req *r, const char *text, json_t **ret_policy)
{
	char why[450];

	if (text == NULL)
		return S3_OK;
	if (strlen(text) > POLICY_MAX)
		return s3_fail(r, S3_STS_VALIDATION, "Policy has more than %u characters", POLICY_MAX);
	*ret_policy = s3_policy_read(text, strlen(text), NULL, why, sizeof(why));
	return *ret_policy != NULL ? S3_OK : s3_fail(r, S3_STS_POLICY, "The policy cannot be used: %s", why);
}

static enum s3_code
write_credentials(struct s3_req *r, const struct s3_session *session)
{
	struct s3_text token = {0};
	char           secret[S3_SESSION_SECRET_BYTES], date[S3_TIME_BYTES];
	enum s3_code   code = s3_session_issue(session, r->user.secret_key, &token, secret) ? S3_OK : S3_INTERNAL;

	if (code == S3_OK && token.len > TOKEN_MAX)
		code = s3_fail(r, S3_STS_VALIDATION, "Policy stands for too many actions: write them as Amazon spells them");
	if (code == S3_OK) {
		s3_text_str(&r->out, "<Credentials>");
		s3_text_tag(&r->out, "AccessKeyId", session->access_key);
		s3_text_tag(&r->out, "SecretAccessKey", secret);
		s3_text_tag(&r->out, "SessionToken", token.data);
		s3_text_tag(&r->out, "Expiration", s3_time_iso((struct timespec){.tv_sec = session->expires}, date));
		s3_text_str(&r->out, "</Credentials>");
	}
	s3_text_fini(&token);
	return code;
}

static enum s3_code
issue_credentials(struct s3_req *r, const struct sts_action *action, const struct s3_uri *params)
{
	char              key[21] = "ASIA";
	uint8_t           random[sizeof(key)];
	struct s3_session session = {.user_key = r->user.access_key, .access_key = key};
	json_t           *policy = NULL;
	enum s3_code      code;

	if (r->session.claims != NULL) /* they would outlive their expiry, and shed their policy */
		return s3_fail(r, S3_ACCESS_DENIED, "Temporary credentials cannot request further credentials");
	if (RAND_bytes(random, sizeof(random)) != 1)
		return S3_INTERNAL;
	for (size_t i = strlen(key); i < sizeof(key) - 1; i++)
		key[i] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[random[i] % 32];
	code = read_duration(r, action, params, &session);
	if (code == S3_OK)
		code = read_session_policy(r, s3_uri_arg(params, "Policy"), &policy);
	session.policy = policy;
	if (code == S3_OK)
		code = write_credentials(r, &session);
	json_decref(policy);
	return code;
}

/** A client that names another role expects that role's rights, and must not get all of its user's instead. */
static enum s3_code
assume_role(struct s3_req *r, const struct sts_action *action, const struct s3_uri *params)
{
	const char *arn = s3_uri_arg(params, "RoleArn"), *name = s3_uri_arg(params, "RoleSessionName");
	const char *role = arn == NULL ? NULL : strstr(arn, ":role/");

	if (arn != NULL && (role == NULL || strcmp(role + strlen(":role/"), r->user.name) != 0))
		return s3_fail(r, S3_ACCESS_DENIED,
			       "The gateway has no roles. Use the RoleArn arn:aws:iam:::role/%s, and limit the rights with Policy",
			       r->user.name);
	if (name == NULL)
		name = "session";
	if (strlen(name) < 2 || strlen(name) > 64 || name[strspn(name, SESSION_NAME_OK)] != '\0')
		return s3_fail(r, S3_STS_VALIDATION, "RoleSessionName must have 2 to 64 letters, digits and _+=,.@-");
	s3_text_fmt(&r->out,
		    "<AssumedRoleUser><Arn>arn:aws:sts:::assumed-role/%s/%s</Arn><AssumedRoleId>%s:%s</AssumedRoleId>"
		    "</AssumedRoleUser>",
		    r->user.name, name, r->user.name, name);
	return issue_credentials(r, action, params);
}

static enum s3_code
describe_caller(struct s3_req *r, const struct sts_action *action, const struct s3_uri *params)
{
	s3_text_fmt(&r->out, "<Arn>" S3_USER_ARN_PREFIX "%s</Arn>", r->user.name);
	s3_text_tag(&r->out, "UserId", r->user.name);
	s3_text_tag(&r->out, "Account", r->user.name);
	return S3_OK;
}

static const struct sts_action sts_actions[] = {
	{"AssumeRole", "RoleArn RoleSessionName DurationSeconds Policy", 3600, 43200, assume_role},
	{"GetSessionToken", "DurationSeconds", 43200, 129600, issue_credentials},
	{"GetCallerIdentity", "", 0, 0, describe_caller},
};

static enum s3_code
run_action(struct s3_req *r, const struct s3_uri *params)
{
	const char              *name = s3_uri_arg(params, "Action");
	const struct sts_action *action = NULL;
	enum s3_code             code;

	for (size_t i = 0; name != NULL && i < ARRAY_NR(sts_actions); i++)
		if (strcmp(sts_actions[i].name, name) == 0)
			action = &sts_actions[i];
	if (action == NULL)
		return s3_fail(r, S3_NOT_IMPLEMENTED, "The gateway implements AssumeRole, GetSessionToken and GetCallerIdentity");
	for (const struct s3_arg *arg = params->args; arg < params->args + params->arg_nr; arg++) {
		if (!s3_words_have("Action Version", arg->name) && !s3_words_have(action->params, arg->name))
			return s3_fail(r, S3_NOT_IMPLEMENTED, "The gateway does not implement %.100s for %s", arg->name, name);
		if (s3_uri_arg(params, arg->name) != arg->value)
			return s3_fail(r, S3_STS_VALIDATION, "%s is given twice", arg->name);
	}
	if (r->user.name[0] == '\0')
		return s3_fail(r, S3_ACCESS_DENIED, "The request must be signed with the keys of a user");
	s3_text_fmt(&r->out, "<%sResponse xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\"><%sResult>", name, name);
	code = action->run(r, action, params);
	s3_text_fmt(&r->out, "</%sResult><ResponseMetadata><RequestId>%s</RequestId></ResponseMetadata></%sResponse>\n", name,
		    r->id, name);
	return code;
}

/** Only a signature of version 4 in the header covers the body, which has the parameters. */
static enum s3_code
authenticate_body(struct s3_req *r)
{
	uint8_t      hash[S3_SHA256_BYTES];
	char         hex[S3_SHA256_TEXT];
	enum s3_code code;

	if (EVP_Digest(r->body.data == NULL ? "" : r->body.data, r->body.len, hash, NULL, EVP_sha256(), NULL) != 1)
		return S3_INTERNAL;
	s3_hex(hash, sizeof(hash), hex);
	code = s3_authenticate(r, "sts", hex);
	if (code == S3_OK && r->auth.kind != S3_AUTH_NONE && r->auth.kind != S3_AUTH_HEADER)
		return s3_fail(r, S3_ACCESS_DENIED, "The request needs a signature of version 4 in its header");
	return code;
}

static enum s3_code
run_sts(struct s3_req *r)
{
	struct s3_text query = {0};
	struct s3_uri  params = {0};
	enum s3_code   code = authenticate_body(r);

	if (code != S3_OK)
		return code;
	s3_text_str(&query, "/?");
	s3_text_add(&query, r->body.data, r->body.len);
	if (query.failed || strlen(query.data) != query.len || !s3_uri_parse(query.data, &params))
		code = s3_fail(r, S3_STS_VALIDATION,
			       "The body is not a list of parameters like Action=AssumeRole&Version=2011-06-15");
	else
		code = run_action(r, &params);
	s3_uri_fini(&params);
	s3_text_fini(&query);
	return code;
}

const struct s3_op s3_sts_op = {"POST", S3_SERVICE, NULL, "", S3_DOCUMENT, run_sts};
