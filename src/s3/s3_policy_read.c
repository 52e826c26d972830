/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Checking a new policy. It is refused unless every part of it can take effect. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "s3/s3_action.h"
#include "s3/s3_policy_terms.h"
#include "s3/s3_text.h"

#define UTF8_BOM "\xef\xbb\xbf"

struct reading {
	const char *bucket; /**< NULL: it is a session policy */
	bool        variables;
	size_t      statement; /**< from 1; 0: the policy as a whole */
	char       *why;
	size_t      why_bytes;
};

/** Returns false. */
static bool refuse_policy(struct reading *r, const char *fmt, ...) PRINTF_LIKE(2, 3);

static bool
refuse_policy(struct reading *r, const char *fmt, ...)
{
	char    text[400];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (r->statement == 0)
		snprintf(r->why, r->why_bytes, "%s", text);
	else
		snprintf(r->why, r->why_bytes, "statement %zu: %s", r->statement, text);
	return false;
}

static bool
check_members(struct reading *r, json_t *object, const char *known)
{
	const char *name;
	json_t     *value;

	json_object_foreach(object, name, value)
		if (!s3_words_have(known, name))
			return refuse_policy(r, "the gateway does not implement \"%.100s\" here, only: %s", name, known);
	return true;
}

static bool
check_terms(struct reading *r, const char *name, const json_t *value, const char *(*check_one)(const char *text))
{
	if (s3_term_nr(value) == 0)
		return refuse_policy(r, "%s is missing or empty", name);
	for (size_t i = 0; i < s3_term_nr(value); i++) {
		const char *text = json_string_value(s3_term_at(value, i));

		if (text == NULL)
			return refuse_policy(r, "%s must be a string or a list of strings", name);
		if (check_one(text) != NULL)
			return refuse_policy(r, "%s \"%.100s\": %s", name, text, check_one(text));
	}
	return true;
}

/** Which of @name and @not_name the statement has. NULL: both. */
static const char *
member_of_pair(struct reading *r, const json_t *s, const char *name, const char *not_name)
{
	if (json_object_get(s, not_name) == NULL)
		return name;
	if (json_object_get(s, name) == NULL)
		return not_name;
	refuse_policy(r, "it has both %s and %s", name, not_name);
	return NULL;
}

/* ---- actions ---- */

/** Add a pattern to @list as it is, or, if its case of letters makes a difference, the names that it stands for. */
static bool
add_respelled(json_t *list, const char *pattern)
{
	bool differs = false, good = true;

	for (const struct s3_action *a = s3_actions; a->name != NULL; a++)
		differs |= s3_term_like_any_case(pattern, a->name) != s3_policy_like(pattern, a->name);
	if (!differs)
		return json_array_append_new(list, json_string(pattern)) == 0;
	for (const struct s3_action *a = s3_actions; good && a->name != NULL; a++)
		if (s3_term_like_any_case(pattern, a->name))
			good = json_array_append_new(list, json_string(a->name)) == 0;
	return good;
}

/** Actions count in any case of letters. They are stored in the usual one, which gateways of earlier releases need. */
static bool
respell_actions(struct reading *r, json_t *s, const char *member)
{
	const json_t *actions = json_object_get(s, member);
	json_t       *list = json_array();
	bool          good = list != NULL;

	for (size_t i = 0; good && i < s3_term_nr(actions); i++)
		good = add_respelled(list, json_string_value(s3_term_at(actions, i)));
	if (good)
		good = json_object_set(s, member,
				       json_is_string(actions) && json_array_size(list) == 1 ? json_array_get(list, 0) : list) == 0;
	json_decref(list);
	return good || refuse_policy(r, "there is not enough memory");
}

/* ---- conditions ---- */

/** Policies may have true, false and numbers without quotes. Returns a new reference, which is a string for these. */
static json_t *
quote_value(json_t *value)
{
	if (json_is_boolean(value))
		return json_string(json_is_true(value) ? "true" : "false");
	if (json_is_integer(value))
		return json_sprintf("%" JSON_INTEGER_FORMAT, json_integer_value(value));
	return json_is_real(value) ? json_sprintf("%.15g", json_real_value(value)) : json_incref(value);
}

static void
quote_values(json_t *tests, const char *key)
{
	json_t *value = json_object_get(tests, key), *one;
	size_t  i;

	json_array_foreach(value, i, one)
		json_array_set_new(value, i, quote_value(one));
	json_object_set_new(tests, key, quote_value(value));
}

static bool
check_key_test(struct reading *r, const char *op, const char *key, const json_t *wanted)
{
	if (s3_term_nr(wanted) == 0)
		return refuse_policy(r, "condition %.40s %.60s has no value", op, key);
	for (size_t i = 0; i < s3_term_nr(wanted); i++) {
		const char *text = json_string_value(s3_term_at(wanted, i));
		const char *wrong = s3_term_check_condition(op, key, text == NULL ? "" : text, r->variables);

		if (wrong == NULL && text == NULL)
			wrong = "a value must be a string";
		if (wrong != NULL)
			return refuse_policy(r, "condition %.40s %.60s \"%.60s\": %s", op, key, text == NULL ? "" : text, wrong);
	}
	return true;
}

/** @param ret_needs_listing  it holds only for requests that have a prefix or a delimiter */
static bool
check_condition(struct reading *r, json_t *condition, bool *ret_needs_listing)
{
	const char *op, *key;
	json_t     *tests, *wanted;

	*ret_needs_listing = false;
	if (condition != NULL && !json_is_object(condition))
		return refuse_policy(r, "Condition must be an object");
	json_object_foreach(condition, op, tests) {
		if (json_object_size(tests) == 0)
			return refuse_policy(r, "condition %.40s must be an object with at least one key", op);
		json_object_foreach(tests, key, wanted) {
			quote_values(tests, key);
			if (!check_key_test(r, op, key, json_object_get(tests, key)))
				return false;
			*ret_needs_listing |= s3_term_needs_listing(op, key);
		}
	}
	return true;
}

/* ---- whether actions and resources go together ---- */

/** Can a resource stand for the bucket itself, or with @objects for one of its objects? */
static bool
can_name(const char *resource, const char *bucket, bool objects)
{
	const char *p = strcmp(resource, "*") == 0 ? resource : resource + strlen(S3_ARN_PREFIX);

	if (!objects)
		return s3_policy_like(p, bucket);
	for (; *bucket != '\0' && (*p == *bucket || *p == '?'); bucket++)
		p++;
	return *p == '*' || (*bucket == '\0' && (*p == '/' || *p == '?') && p[1] != '\0');
}

/* Targets as bits. */
#define ON_BUCKET  (1u << S3_ON_BUCKET | 1u << S3_ON_LISTING)
#define ON_OBJECTS (1u << S3_ON_OBJECT)

/** The targets that one resource can stand for. 0: refused. */
static unsigned
targets_of_resource(struct reading *r, const char *text)
{
	const char    *wrong = s3_term_check_variables(text, r->variables);
	struct s3_text pattern = {0};
	unsigned       targets = 0;

	if (wrong != NULL) {
		refuse_policy(r, "Resource \"%.100s\": %s", text, wrong);
		return 0;
	}
	if (s3_term_expand(text, NULL, true, &pattern) != S3_MATCH_YES)
		targets = 0;
	else if (r->bucket == NULL)
		targets = (strchr(pattern.data, '/') == NULL ? ON_BUCKET : 0) |
			  (strpbrk(pattern.data, "/*?") != NULL ? ON_OBJECTS : 0);
	else
		targets = (can_name(pattern.data, r->bucket, false) ? ON_BUCKET : 0) |
			  (can_name(pattern.data, r->bucket, true) ? ON_OBJECTS : 0);
	s3_text_fini(&pattern);
	if (targets == 0)
		refuse_policy(r, "Resource \"%.100s\" is neither " S3_ARN_PREFIX "%s nor objects in it", text,
			      r->bucket == NULL ? "BUCKET" : r->bucket);
	return targets;
}

/** The targets that a statement can apply to. 0: refused. */
static unsigned
targets_of(struct reading *r, const json_t *resources)
{
	unsigned all = resources == NULL ? ON_BUCKET | ON_OBJECTS : 0;

	for (size_t i = 0; i < s3_term_nr(resources); i++) {
		unsigned targets = targets_of_resource(r, json_string_value(s3_term_at(resources, i)));

		if (targets == 0)
			return 0;
		all |= targets;
	}
	return all;
}

static bool
has_target(const char *pattern, unsigned targets)
{
	for (const struct s3_action *a = s3_actions; a->name != NULL; a++)
		if ((targets & 1u << a->target) != 0 && s3_term_like_any_case(pattern, a->name))
			return true;
	return false;
}

/** Each action of a Deny must be able to apply, or it would protect nothing. Of an Allow, one is enough. */
static bool
check_targets(struct reading *r, const json_t *actions, unsigned targets, bool deny)
{
	const char *idle = NULL;
	bool        any_applies = false;

	for (size_t i = 0; i < s3_term_nr(actions); i++) {
		const char *text = json_string_value(s3_term_at(actions, i));

		if (has_target(text, targets))
			any_applies = true;
		else
			idle = text;
	}
	if (idle == NULL || (any_applies && !deny))
		return true;
	return refuse_policy(
		r,
		"Action \"%.100s\" can never apply: actions on objects need a Resource like BUCKET/*, actions on the bucket "
		"need BUCKET, and only listings have s3:prefix and s3:delimiter",
		idle);
}

/* ---- statements ---- */

static bool
check_principal(struct reading *r, json_t *principal)
{
	if (r->bucket == NULL)
		return principal == NULL || refuse_policy(r, "a session policy has no Principal");
	if (!json_is_object(principal))
		return check_terms(r, "Principal", principal, s3_term_check_user);
	return check_members(r, principal, "AWS") &&
	       check_terms(r, "Principal", json_object_get(principal, "AWS"), s3_term_check_user);
}

static bool
check_statement(struct reading *r, json_t *s)
{
	const char *effect = json_string_value(json_object_get(s, "Effect"));
	const char *actions = member_of_pair(r, s, "Action", "NotAction"),
		   *resources = member_of_pair(r, s, "Resource", "NotResource");
	bool     needs_listing;
	unsigned targets;

	if (actions == NULL || resources == NULL ||
	    !check_members(r, s, "Sid Effect Principal Action NotAction Resource NotResource Condition"))
		return false;
	if (effect == NULL || !s3_words_have("Allow Deny", effect))
		return refuse_policy(r, "Effect must be Allow or Deny");
	if (!check_principal(r, json_object_get(s, "Principal")) ||
	    !check_terms(r, actions, json_object_get(s, actions), s3_term_check_action) ||
	    !check_terms(r, resources, json_object_get(s, resources), s3_term_check_resource) ||
	    !check_condition(r, json_object_get(s, "Condition"), &needs_listing))
		return false;
	/* A mistyped NotResource of an Allow would exclude nothing. */
	if (targets_of(r, json_object_get(s, "NotResource")) == 0)
		return false;
	targets = targets_of(r, json_object_get(s, "Resource"));
	if (targets == 0)
		return false;
	if (needs_listing)
		targets &= 1u << S3_ON_LISTING;
	return check_targets(r, json_object_get(s, "Action"), targets, strcmp(effect, "Deny") == 0) &&
	       respell_actions(r, s, actions);
}

static bool
check_policy(struct reading *r, json_t *policy)
{
	const json_t *version = json_object_get(policy, "Version");
	json_t       *list = json_object_get(policy, "Statement"), *s;
	size_t        i;

	if (!check_members(r, policy, "Version Id Statement"))
		return false;
	if (version != NULL && !(json_is_string(version) && s3_words_have("2012-10-17 2008-10-17", json_string_value(version))))
		return refuse_policy(r, "Version must be 2012-10-17");
	r->variables = s3_term_has_variables(policy);
	if (json_is_object(list)) { /* one alone needs no list */
		json_object_set_new(policy, "Statement", json_pack("[O]", list));
		list = json_object_get(policy, "Statement");
	}
	if (json_array_size(list) == 0)
		return refuse_policy(r, "there is no Statement");
	json_array_foreach(list, i, s) {
		r->statement = i + 1;
		if (!check_statement(r, s))
			return false;
	}
	return true;
}

json_t *
s3_policy_read(const char *data, size_t len, const char *bucket, char *why, size_t why_bytes)
{
	struct reading r = {.bucket = bucket, .why = why, .why_bytes = why_bytes};
	size_t         skip = len >= strlen(UTF8_BOM) && memcmp(data, UTF8_BOM, strlen(UTF8_BOM)) == 0 ? strlen(UTF8_BOM) : 0;
	json_error_t   err;
	json_t        *policy = json_loadb(data + skip, len - skip, JSON_REJECT_DUPLICATES, &err);

	if (policy == NULL) {
		snprintf(why, why_bytes, "line %d: %s", err.line, err.text);
		return NULL;
	}
	if (check_policy(&r, policy))
		return policy;
	json_decref(policy);
	return NULL;
}
