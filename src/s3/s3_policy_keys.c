/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The condition keys of policies, their values for a request, and the variables that name them. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "s3/s3_policy_terms.h"

#define VARIABLE "${"

/* ---- values ---- */

static bool
add_value(struct s3_text *out, const char *value)
{
	if (value != NULL)
		s3_text_str(out, value);
	return value != NULL;
}

static bool
add_number(struct s3_text *out, long long value)
{
	s3_text_fmt(out, "%lld", value);
	return true;
}

static bool
get_address(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return add_value(out, ask->ip);
}

static bool
get_secure(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return add_value(out, ask->tls_version != NULL ? "true" : "false");
}

static bool
get_tls_version(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return add_value(out, ask->tls_version);
}

static bool
get_user(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return ask->user[0] != '\0' && add_value(out, ask->user);
}

static bool
get_user_arn(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return ask->user[0] != '\0' && add_value(out, S3_USER_ARN_PREFIX) && add_value(out, ask->user);
}

static bool
get_user_type(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return add_value(out, ask->user[0] == '\0' ? "Anonymous" : "User");
}

static bool
get_epoch(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return add_number(out, ask->now);
}

static bool
get_time(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	char buf[S3_TIME_BYTES];

	return add_value(out, s3_time_iso((struct timespec){.tv_sec = ask->now}, buf));
}

static bool
get_token_time(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	char buf[S3_TIME_BYTES];

	return ask->token_issued != 0 && add_value(out, s3_time_iso((struct timespec){.tv_sec = ask->token_issued}, buf));
}

static const char *
header_of(const struct s3_ask *ask, const char *name)
{
	return ask->headers == NULL ? NULL : s3_headers_get(ask->headers, name);
}

/** The header that has the key's name, without "s3:" or "aws:". */
static bool
get_header(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return add_value(out, header_of(ask, strchr(name, ':') + 1));
}

static bool
get_property(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	const char *header = strchr(s3_policy_key_find(name)->name, ':') + 1; /* A policy may spell the key in capitals. */

	if (ask->properties == NULL)
		return get_header(ask, name, out);
	return add_value(out, json_string_value(json_object_get(ask->properties, header)));
}

/** Only "*" keeps a request from replacing an object. So an ETag must not satisfy a policy that demands the header. */
static bool
get_none_match(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	const char *value = header_of(ask, "if-none-match");

	return value != NULL && strcmp(value, "*") == 0 && add_value(out, value);
}

/** The gateway does not check the body of a request without this header, such as one to a presigned URL. */
static bool
get_content_hash(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	const char *value = header_of(ask, "x-amz-content-sha256");

	return add_value(out, value != NULL ? value : "UNSIGNED-PAYLOAD");
}

static bool
get_agent(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return add_value(out, header_of(ask, "User-Agent"));
}

/** As "bucket/key", however the client spelled it. Otherwise another spelling would get around a Deny. */
static bool
get_source(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	const char *text = header_of(ask, "x-amz-copy-source"), *query;
	char       *decoded;

	if (text == NULL)
		return false;
	query = strstr(text, "?versionId=");
	decoded = malloc(strlen(text) + 1);
	out->failed |= decoded == NULL;
	if (decoded != NULL && s3_url_decode(text, query == NULL ? strlen(text) : (size_t)(query - text), false, decoded) >= 0)
		text = decoded;
	s3_text_str(out, text + (text[0] == '/'));
	free(decoded);
	return true;
}

static bool
get_parameter(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	/* The parameter's name is in lower case, whatever the policy has. */
	return ask->listing != NULL && add_value(out, s3_uri_arg(ask->listing, s3_policy_key_find(name)->name + strlen("s3:")));
}

static bool
get_version(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return add_value(out, ask->version);
}

static bool
get_creation(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return strcmp(ask->action, "s3:PutObject") == 0 && add_value(out, ask->creates_nothing ? "false" : "true");
}

static const struct {
	const char *place, *version;
} signatures[] = {
	[S3_AUTH_NONE] = {NULL, NULL},
	[S3_AUTH_HEADER] = {"REST-HEADER", "AWS4-HMAC-SHA256"},
	[S3_AUTH_PRESIGNED] = {"REST-QUERY-STRING", "AWS4-HMAC-SHA256"},
	[S3_AUTH_FORM] = {"POST", "AWS4-HMAC-SHA256"},
	[S3_AUTH_OLD] = {"REST-QUERY-STRING", "AWS"},
	[S3_AUTH_OLD_HEADER] = {"REST-HEADER", "AWS"},
	[S3_AUTH_OLD_FORM] = {"POST", "AWS"},
};

static bool
get_auth_type(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return ask->auth != NULL && add_value(out, signatures[ask->auth->kind].place);
}

static bool
get_signature_version(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return ask->auth != NULL && add_value(out, signatures[ask->auth->kind].version);
}

/** In milliseconds. A presigned URL of version 2 does not say when it was made. */
static bool
get_signature_age(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	time_t date;

	return ask->auth != NULL && s3_time_parse_amz(ask->auth->date, &date) && add_number(out, (ask->now - date) * 1000LL);
}

static bool
get_new_tag(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return add_value(out, json_string_value(json_object_get(ask->new_tags, strchr(name, '/') + 1)));
}

static bool
has_new_tags(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	return json_object_size(ask->new_tags) > 0;
}

static bool
get_object_tag(const struct s3_ask *ask, const char *name, struct s3_text *out)
{
	const json_t *tags = ask->object_tags == NULL ? NULL : ask->object_tags(ask->arg);

	return add_value(out, json_string_value(json_object_get(tags, strchr(name, '/') + 1)));
}

static const struct s3_policy_key policy_keys[] = {
	{"aws:SourceIp", S3_TYPE_ADDRESS, S3_ABOUT_CALLER, get_address},
	{"aws:username", S3_TYPE_STRING, S3_ABOUT_CALLER, get_user},
	{"aws:userid", S3_TYPE_STRING, S3_ABOUT_CALLER, get_user},
	{"aws:PrincipalArn", S3_TYPE_ARN, S3_ABOUT_CALLER, get_user_arn},
	{"aws:PrincipalType", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_user_type},
	{"aws:SecureTransport", S3_TYPE_BOOL, S3_ABOUT_REQUEST, get_secure},
	{"aws:UserAgent", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_agent},
	{"aws:Referer", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_header},
	{"aws:CurrentTime", S3_TYPE_DATE, S3_ABOUT_REQUEST, get_time},
	{"aws:EpochTime", S3_TYPE_DATE | S3_TYPE_NUMBER, S3_ABOUT_REQUEST, get_epoch},
	{"aws:TokenIssueTime", S3_TYPE_DATE, S3_ABOUT_REQUEST, get_token_time},
	{"s3:prefix", S3_TYPE_STRING, S3_ABOUT_LISTING, get_parameter},
	{"s3:delimiter", S3_TYPE_STRING, S3_ABOUT_LISTING, get_parameter},
	{"s3:max-keys", S3_TYPE_NUMBER, S3_ABOUT_LISTING, get_parameter},
	{"s3:VersionId", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_version},
	{"s3:TlsVersion", S3_TYPE_NUMBER, S3_ABOUT_REQUEST, get_tls_version},
	{"s3:authType", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_auth_type},
	{"s3:signatureversion", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_signature_version},
	{"s3:signatureAge", S3_TYPE_NUMBER, S3_ABOUT_REQUEST, get_signature_age},
	{"s3:ObjectCreationOperation", S3_TYPE_BOOL, S3_ABOUT_REQUEST, get_creation},
	{"s3:if-match", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_header},
	{"s3:if-none-match", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_none_match},
	{"s3:x-amz-content-sha256", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_content_hash},
	{"s3:x-amz-copy-source", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_source},
	{"s3:x-amz-metadata-directive", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_header},
	{"s3:x-amz-acl", S3_TYPE_STRING, S3_ABOUT_PROPERTIES, get_property},
	{"s3:x-amz-storage-class", S3_TYPE_STRING, S3_ABOUT_PROPERTIES, get_property},
	{"s3:x-amz-server-side-encryption", S3_TYPE_STRING, S3_ABOUT_PROPERTIES, get_property},
	{"s3:x-amz-server-side-encryption-customer-algorithm", S3_TYPE_STRING, S3_ABOUT_PROPERTIES, get_property},
	{"s3:x-amz-website-redirect-location", S3_TYPE_STRING, S3_ABOUT_PROPERTIES, get_property},
	{"s3:RequestObjectTag/", S3_TYPE_STRING, S3_ABOUT_PROPERTIES, get_new_tag},
	{"s3:RequestObjectTagKeys", S3_TYPE_SET, S3_ABOUT_PROPERTIES, has_new_tags},
	{"s3:ExistingObjectTag/", S3_TYPE_STRING, S3_ABOUT_REQUEST, get_object_tag},
};

const struct s3_policy_key *
s3_policy_key_find(const char *name)
{
	for (const struct s3_policy_key *k = policy_keys; k < policy_keys + ARRAY_NR(policy_keys); k++) {
		size_t len = strlen(k->name);

		if (strncasecmp(k->name, name, len) == 0 && (name[len] != '\0') == (k->name[len - 1] == '/'))
			return k;
	}
	return NULL;
}

json_t *
s3_policy_properties(const struct s3_headers *headers)
{
	json_t *properties = json_object();

	for (const struct s3_policy_key *k = policy_keys; k < policy_keys + ARRAY_NR(policy_keys); k++) {
		const char *header = strchr(k->name, ':') + 1;

		if (k->get == get_property && s3_headers_get(headers, header) != NULL)
			json_object_set_new(properties, header, json_string(s3_headers_get(headers, header)));
	}
	return properties;
}

/* ---- variables ---- */

/** "${aws:username}", "${aws:username, 'guest'}", or one of "${*}", "${?}" and "${$}", which stand for that character. */
struct variable {
	char                        name[200];
	const struct s3_policy_key *key;      /**< NULL: @fallback is all there is */
	const char                 *fallback; /**< NULL: none */
	size_t                      fallback_len;
	const char                 *end;
};

/** @text begins with VARIABLE. */
static bool
parse_variable(const char *text, struct variable *ret_var)
{
	const char *p = text + strlen(VARIABLE);
	size_t      len = strcspn(p, ",}");

	*ret_var = (struct variable){0};
	if (len == 1 && strchr("*?$", *p) != NULL && p[1] == '}') {
		*ret_var = (struct variable){.fallback = p, .fallback_len = 1, .end = p + 2};
		return true;
	}
	if (len >= sizeof(ret_var->name))
		return false;
	memcpy(ret_var->name, p, len);
	ret_var->key = s3_policy_key_find(ret_var->name);
	p += len;
	if (*p == ',') {
		p += 1 + strspn(p + 1, " ");
		if (*p != '\'' || strchr(p + 1, '\'') == NULL)
			return false;
		ret_var->fallback = p + 1;
		ret_var->fallback_len = strcspn(p + 1, "'");
		p += ret_var->fallback_len + 2;
	}
	ret_var->end = p + 1;
	/* The properties of an object are not known at each step of an upload. */
	return *p == '}' && ret_var->key != NULL && ret_var->key->subject != S3_ABOUT_PROPERTIES;
}

const char *
s3_term_check_variables(const char *text, bool variables)
{
	struct variable var;

	for (text = strstr(text, VARIABLE); text != NULL; text = strstr(var.end, VARIABLE)) {
		if (!variables)
			return "policy variables need \"Version\": \"2012-10-17\"";
		if (!parse_variable(text, &var))
			return "a variable looks like ${aws:username} or ${aws:username, 'default'}, and names a condition key "
			       "other than a property of the new object";
	}
	return NULL;
}

static void
add_literal(struct s3_text *out, const char *text, size_t len, bool pattern)
{
	for (size_t i = 0; i < len; i++) {
		if (pattern && (text[i] == '*' || text[i] == '?' || text[i] == S3_TERM_ESCAPE))
			s3_text_add(out, &(char){S3_TERM_ESCAPE}, 1);
		s3_text_add(out, &text[i], 1);
	}
}

/** false: it has no value. */
static bool
add_variable(struct s3_text *out, const struct variable *var, const struct s3_ask *ask, bool pattern)
{
	struct s3_text value = {0};
	bool           found = var->key != NULL && var->key->get(ask, var->name, &value);

	if (found)
		add_literal(out, value.data, value.len, pattern);
	else if (var->fallback != NULL)
		add_literal(out, var->fallback, var->fallback_len, pattern);
	out->failed |= value.failed;
	s3_text_fini(&value);
	return found || var->fallback != NULL;
}

enum s3_match
s3_term_expand(const char *text, const struct s3_ask *ask, bool pattern, struct s3_text *out)
{
	struct variable var;

	for (const char *at = strstr(text, VARIABLE); at != NULL; at = strstr(text, VARIABLE)) {
		s3_text_add(out, text, (size_t)(at - text));
		if (!parse_variable(at, &var))
			return S3_MATCH_UNCLEAR;
		if (ask == NULL)
			s3_text_str(out, "*");
		else if (!add_variable(out, &var, ask, pattern))
			return S3_MATCH_NO;
		text = var.end;
	}
	s3_text_str(out, text);
	return out->failed ? S3_MATCH_UNCLEAR : S3_MATCH_YES;
}
