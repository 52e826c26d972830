/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a policy says about a request. */
#include "s3/s3_policy.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "s3/s3_action.h"
#include "s3/s3_policy_terms.h"

#define USER_NAME_SET "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.@+"

enum s3_match
s3_match_any(const json_t *value, enum s3_match (*match_one)(const char *text, const void *arg), const void *arg)
{
	enum s3_match m = s3_term_nr(value) == 0 ? S3_MATCH_UNCLEAR : S3_MATCH_NO;

	for (size_t i = 0; i < s3_term_nr(value); i++) {
		const char *text = json_string_value(s3_term_at(value, i));

		m = s3_match_either(m, text == NULL ? S3_MATCH_UNCLEAR : match_one(text, arg));
	}
	return m;
}

/* ---- wildcards ---- */

static bool
is_same_character(char a, char b, bool any_case)
{
	return a == b || (any_case && tolower((unsigned char)a) == tolower((unsigned char)b));
}

static bool
is_like_with(const char *pattern, const char *text, bool any_case)
{
	const char *star = NULL, *retry = NULL;

	while (*text != '\0') {
		bool escaped = *pattern == S3_TERM_ESCAPE;

		if (*pattern == '*') {
			star = pattern++;
			retry = text;
		} else if (*pattern == '?' || is_same_character(pattern[escaped], *text, any_case)) {
			pattern += 1 + escaped;
			text++;
		} else if (star != NULL) {
			pattern = star + 1;
			text = ++retry;
		} else {
			return false;
		}
	}
	return pattern[strspn(pattern, "*")] == '\0';
}

bool
s3_policy_like(const char *pattern, const char *text)
{
	return is_like_with(pattern, text, false);
}

bool
s3_term_like_any_case(const char *pattern, const char *text)
{
	return is_like_with(pattern, text, true);
}

/* ---- principals, actions, resources ---- */

/** Of a name, or of an ARN that ends with "user/name". */
static const char *
user_name_of(const char *text)
{
	const char *user = strstr(text, ":user/");

	return user == NULL ? text : user + strlen(":user/");
}

const char *
s3_term_check_user(const char *text)
{
	const char *name = user_name_of(text);

	if (strcmp(text, "*") == 0 || (name[0] != '\0' && name[strspn(name, USER_NAME_SET)] == '\0'))
		return NULL;
	return "a principal is \"*\", the name of a user, or an ARN that ends with user/NAME";
}

static enum s3_match
match_user(const char *text, const void *user)
{
	if (s3_term_check_user(text) != NULL)
		return S3_MATCH_UNCLEAR;
	return s3_match_if(strcmp(text, "*") == 0 || strcmp(user_name_of(text), user) == 0);
}

static enum s3_match
match_principal(const json_t *principal, const char *user)
{
	if (!json_is_object(principal))
		return s3_match_any(principal, match_user, user);
	return s3_match_either(s3_match_any(json_object_get(principal, "AWS"), match_user, user),
			       json_object_size(principal) > 1 ? S3_MATCH_UNCLEAR : S3_MATCH_NO);
}

const char *
s3_term_check_action(const char *text)
{
	for (const struct s3_action *a = s3_actions; a->name != NULL; a++)
		if (s3_term_like_any_case(text, a->name))
			return NULL;
	return "S3 has no such action; actions look like s3:GetObject or s3:Get*";
}

/** s3_policy_read() corrects the case of letters. Only an earlier release, which then ignored the action, stored another case. */
static enum s3_match
match_action(const char *text, const void *action)
{
	if (s3_policy_like(text, action))
		return S3_MATCH_YES;
	return s3_term_like_any_case(text, action) || s3_term_check_action(text) != NULL ? S3_MATCH_UNCLEAR : S3_MATCH_NO;
}

static enum s3_match
match_actions(const json_t *s, const char *action)
{
	if (json_object_get(s, "Action") != NULL)
		return s3_match_any(json_object_get(s, "Action"), match_action, action);
	return s3_match_not(s3_match_any(json_object_get(s, "NotAction"), match_action, action));
}

const char *
s3_term_check_resource(const char *text)
{
	if (strcmp(text, "*") != 0 && strncmp(text, S3_ARN_PREFIX, strlen(S3_ARN_PREFIX)) != 0)
		return "a resource looks like " S3_ARN_PREFIX "BUCKET or " S3_ARN_PREFIX "BUCKET/*";
	return NULL;
}

/** The bucket's name in a resource, up to a wildcard or a variable. Its length is 0 if the text is no ARN. */
static const char *
bucket_in_resource(const char *text, size_t *ret_len)
{
	const char *name = text + (strncmp(text, S3_ARN_PREFIX, strlen(S3_ARN_PREFIX)) == 0 ? strlen(S3_ARN_PREFIX) : strlen(text));

	*ret_len = strcspn(name, "/$*?");
	return name;
}

static enum s3_match
names_bucket(const char *text, const void *bucket)
{
	size_t      len;
	const char *name = bucket_in_resource(text, &len);

	return s3_match_if(len == strlen(bucket) && strncmp(name, bucket, len) == 0 && (name[len] == '/' || name[len] == '\0'));
}

/** A bucket keeps its policy when it is restored or cloned under another label, or is renamed. */
static bool
is_of_former_name(const char *text, const struct s3_trial *trial)
{
	size_t      len, i;
	const char *name = bucket_in_resource(text, &len), *bucket = trial->ask->bucket;
	json_t     *s;

	if (trial->bucket_policy == NULL || len == 0)
		return false;
	if (strncmp(name, bucket, len) == 0 && (bucket[len] == '\0' || (name[len] != '/' && name[len] != '\0')))
		return false;
	/* An earlier release accepted one policy for several buckets. */
	json_array_foreach(json_object_get(trial->bucket_policy, "Statement"), i, s)
		if (s3_match_any(json_object_get(s, "Resource") ?: json_object_get(s, "NotResource"), names_bucket, bucket) ==
		    S3_MATCH_YES)
			return false;
	return true;
}

struct resource_test {
	const struct s3_trial *trial;
	bool                   restricts; /**< A match can only take access away, so a former name of the bucket counts too. */
};

static enum s3_match
match_resource(const char *text, const void *arg)
{
	const struct resource_test *t = arg;
	const struct s3_ask        *ask = t->trial->ask;
	const char                 *bucket = ask->bucket;
	size_t                      len = strlen(bucket);
	struct s3_text              pattern = {0};
	char                        arn[2048];
	enum s3_match               m;

	if (s3_term_check_resource(text) != NULL)
		return S3_MATCH_UNCLEAR;
	if (t->restricts && is_of_former_name(text, t->trial)) {
		bucket = bucket_in_resource(text, &len);
		if (strcspn(bucket, "/") > len + (bucket[len] == '*')) /* the pattern does not give the whole name */
			return S3_MATCH_UNCLEAR;
	}
	snprintf(arn, sizeof(arn), S3_ARN_PREFIX "%.*s%s%s", (int)len, bucket, ask->key[0] == '\0' ? "" : "/", ask->key);
	if (strncmp(text, arn, strcspn(text, "$*?")) != 0) /* what comes before a variable is clear in any case */
		return S3_MATCH_NO;
	if (s3_term_check_variables(text, t->trial->variables) != NULL)
		return S3_MATCH_UNCLEAR;
	m = s3_term_expand(text, ask, true, &pattern);
	if (m == S3_MATCH_YES)
		m = s3_match_if(s3_policy_like(pattern.data, arn));
	s3_text_fini(&pattern);
	return m;
}

static enum s3_match
match_resources(const json_t *s, const struct s3_trial *trial)
{
	const json_t        *resources = json_object_get(s, "Resource");
	struct resource_test t = {.trial = trial, .restricts = trial->deny == (resources != NULL)};

	if (resources != NULL)
		return s3_match_any(resources, match_resource, &t);
	return s3_match_not(s3_match_any(json_object_get(s, "NotResource"), match_resource, &t));
}

/* ---- statements ---- */

static bool
is_allow(const json_t *s)
{
	const char *effect = json_string_value(json_object_get(s, "Effect"));

	return effect != NULL && strcmp(effect, "Allow") == 0;
}

bool
s3_term_has_variables(const json_t *policy)
{
	const char *version = json_string_value(json_object_get(policy, "Version"));

	return version != NULL && strcmp(version, "2012-10-17") == 0;
}

static enum s3_match
match_statement(const json_t *s, const struct s3_trial *trial, bool session)
{
	enum s3_match m = match_actions(s, trial->ask->action);

	/* Otherwise ?versionId would get around a Deny of s3:GetObject or s3:DeleteObject. */
	if (trial->deny)
		m = s3_match_either(m, match_actions(s, s3_action_on_current(trial->ask->action)));
	if (m != S3_MATCH_NO && !session)
		m = s3_match_both(m, match_principal(json_object_get(s, "Principal"), trial->ask->user));
	if (m != S3_MATCH_NO)
		m = s3_match_both(m, match_resources(s, trial));
	return m == S3_MATCH_NO ? m : s3_match_both(m, s3_match_conditions(json_object_get(s, "Condition"), trial));
}

static enum s3_verdict
ask_statements(const json_t *policy, const struct s3_ask *ask, bool session)
{
	enum s3_verdict verdict = S3_SILENT;
	json_t         *s;
	size_t          i;

	json_array_foreach(json_object_get(policy, "Statement"), i, s) {
		const struct s3_trial trial = {.ask = ask,
					       .variables = s3_term_has_variables(policy),
					       .deny = !is_allow(s),
					       .bucket_policy = session ? NULL : policy};
		enum s3_match         m = match_statement(s, &trial, session);

		if (trial.deny && m != S3_MATCH_NO)
			return m == S3_MATCH_YES ? S3_DENY : S3_DENY_UNCLEAR;
		if (m == S3_MATCH_YES)
			verdict = S3_ALLOW;
	}
	return verdict;
}

enum s3_verdict
s3_policy_ask(const json_t *policy, const struct s3_ask *ask)
{
	return ask_statements(policy, ask, false);
}

enum s3_verdict
s3_policy_ask_session(const json_t *policy, const struct s3_ask *ask)
{
	return ask_statements(policy, ask, true);
}

bool
s3_policy_is_public(const json_t *policy)
{
	json_t *s;
	size_t  i;

	json_array_foreach(json_object_get(policy, "Statement"), i, s)
		if (is_allow(s) && match_principal(json_object_get(s, "Principal"), "") == S3_MATCH_YES &&
		    !s3_term_limits_callers(json_object_get(s, "Condition")))
			return true;
	return false;
}
