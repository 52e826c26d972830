/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a policy says about a request. */
#include "s3/s3_policy.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "s3/s3_action.h"
#include "s3/s3_policy_terms.h"
#include "s3/s3_text.h"

#define VARIABLE      "${"
#define NO_VARIABLES  "the gateway does not implement policy variables: write a statement for each user"
#define USER_NAME_SET "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.@+"

/** Ordered, so that "and" is the minimum and "or" the maximum. */
enum match { MATCH_NO, MATCH_UNCLEAR, MATCH_YES };

static enum match
match_if(bool matches)
{
	return matches ? MATCH_YES : MATCH_NO;
}

static enum match
match_not(enum match m)
{
	return m == MATCH_UNCLEAR ? m : match_if(m == MATCH_NO);
}

static enum match
match_both(enum match a, enum match b)
{
	return a < b ? a : b;
}

static enum match
match_either(enum match a, enum match b)
{
	return a > b ? a : b;
}

/** Does a string match, or one of a list of strings? */
static enum match
match_any(const json_t *value, enum match (*match_one)(const char *text, const void *arg), const void *arg)
{
	enum match m = s3_term_nr(value) == 0 ? MATCH_UNCLEAR : MATCH_NO;

	for (size_t i = 0; i < s3_term_nr(value); i++) {
		const char *text = json_string_value(s3_term_at(value, i));

		m = match_either(m, text == NULL ? MATCH_UNCLEAR : match_one(text, arg));
	}
	return m;
}

/* ---- wildcards ---- */

static bool
is_like_with(const char *pattern, const char *text, bool any_case)
{
	const char *star = NULL, *retry = NULL;

	while (*text != '\0') {
		if (*pattern == '*') {
			star = pattern++;
			retry = text;
		} else if (*pattern == '?' || *pattern == *text ||
			   (any_case && tolower((unsigned char)*pattern) == tolower((unsigned char)*text))) {
			pattern++;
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

/* ---- conditions ---- */

struct network {
	int      family;
	uint8_t  bytes[16];
	uint64_t bits;
};

/** "10.1.0.0/16", "::1" */
static bool
parse_network(const char *text, struct network *ret_net)
{
	char     addr[INET6_ADDRSTRLEN];
	size_t   len = strcspn(text, "/");
	uint64_t all = strchr(text, ':') != NULL ? 128 : 32;

	*ret_net = (struct network){.family = all == 32 ? AF_INET : AF_INET6, .bits = all};
	if (len >= sizeof(addr) || (text[len] == '/' && !s3_number_parse(text + len + 1, &ret_net->bits)))
		return false;
	snprintf(addr, sizeof(addr), "%.*s", (int)len, text);
	return ret_net->bits <= all && inet_pton(ret_net->family, addr, ret_net->bytes) == 1;
}

static bool
is_in_network(const char *text, const char *ip)
{
	struct network net;
	uint8_t        have[16];
	size_t         whole, rest;

	if (!parse_network(text, &net) || inet_pton(net.family, ip, have) != 1)
		return false;
	whole = net.bits / 8;
	rest = net.bits % 8;
	return memcmp(net.bytes, have, whole) == 0 && (rest == 0 || ((net.bytes[whole] ^ have[whole]) >> (8 - rest)) == 0);
}

static bool
is_equal(const char *text, const char *value)
{
	return strcmp(text, value) == 0;
}

static bool
is_equal_any_case(const char *text, const char *value)
{
	return strcasecmp(text, value) == 0;
}

static const struct comparison {
	const char *name;
	bool (*holds)(const char *text, const char *value);
	bool        negative;
	const char *only_key; /**< NULL: it compares all keys */
} comparisons[] = {
	{"StringEquals", is_equal, false},
	{"StringNotEquals", is_equal, true},
	{"StringEqualsIgnoreCase", is_equal_any_case, false},
	{"StringNotEqualsIgnoreCase", is_equal_any_case, true},
	{"StringLike", s3_policy_like, false},
	{"StringNotLike", s3_policy_like, true},
	{"IpAddress", is_in_network, false, "aws:SourceIp"},
	{"NotIpAddress", is_in_network, true, "aws:SourceIp"},
	{"Bool", is_equal_any_case, false, "aws:SecureTransport"},
};

static const struct comparison *
find_comparison(const char *name)
{
	for (size_t i = 0; i < ARRAY_NR(comparisons); i++)
		if (strcmp(comparisons[i].name, name) == 0)
			return &comparisons[i];
	return NULL;
}

/** false: there is no such key. */
static bool
value_of(const struct s3_ask *ask, const char *key, const char **ret_value)
{
	const struct {
		const char *key, *value;
	} keys[] = {
		{"aws:SourceIp", ask->ip},        {"aws:SecureTransport", ask->secure ? "true" : "false"},
		{"aws:username", ask->user},      {"aws:UserAgent", ask->agent},
		{"aws:Referer", ask->referer},    {"s3:prefix", ask->prefix},
		{"s3:delimiter", ask->delimiter},
	};

	for (size_t i = 0; i < ARRAY_NR(keys); i++)
		if (strcasecmp(keys[i].key, key) == 0) {
			*ret_value = keys[i].value;
			return true;
		}
	return false;
}

const char *
s3_term_check_condition(const char *op, const char *key, const char *text)
{
	static const struct s3_ask nobody;
	const struct comparison   *c = find_comparison(op);
	const char                *value;
	struct network             net;

	if (c == NULL)
		return "the operators are String(Not)Equals(IgnoreCase), String(Not)Like, (Not)IpAddress and Bool";
	if (!value_of(&nobody, key, &value))
		return "the keys are aws:SourceIp, aws:SecureTransport, aws:username, aws:UserAgent, aws:Referer, s3:prefix and "
		       "s3:delimiter";
	if (c->only_key != NULL && strcasecmp(c->only_key, key) != 0)
		return "(Not)IpAddress goes with aws:SourceIp, and Bool with aws:SecureTransport";
	if (strstr(text, VARIABLE) != NULL)
		return NO_VARIABLES;
	if (c->holds == is_in_network && !parse_network(text, &net))
		return "write an address or a network, such as 192.168.1.0/24";
	if (c->holds != is_in_network && strcasecmp(key, "aws:SourceIp") == 0 && strchr(text, '/') != NULL)
		return "compare a network with IpAddress or NotIpAddress";
	if (strcasecmp(key, "aws:SecureTransport") == 0 && !c->holds(text, "true") && !c->holds(text, "false"))
		return "write true or false";
	return NULL;
}

/** One key of a condition, with the request's value. */
struct key_test {
	const struct comparison *comparison;
	const char              *key, *value;
};

static enum match
match_value(const char *text, const void *arg)
{
	const struct key_test *t = arg;

	if (s3_term_check_condition(t->comparison->name, t->key, text) != NULL)
		return MATCH_UNCLEAR;
	/* What a request does not have is not equal to anything. */
	return match_if(t->value != NULL && t->comparison->holds(text, t->value));
}

static enum match
match_conditions(const json_t *condition, const struct s3_ask *ask)
{
	enum match  all = MATCH_YES;
	const char *name, *key;
	json_t     *tests, *wanted;

	json_object_foreach((json_t *)condition, name, tests) {
		json_object_foreach(tests, key, wanted) {
			struct key_test t = {.comparison = find_comparison(name), .key = key};
			enum match      m = MATCH_UNCLEAR;

			if (t.comparison != NULL && value_of(ask, key, &t.value))
				m = match_any(wanted, match_value, &t);
			all = match_both(all, t.comparison != NULL && t.comparison->negative ? match_not(m) : m);
		}
	}
	return all;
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

static enum match
match_user(const char *text, const void *user)
{
	if (s3_term_check_user(text) != NULL)
		return MATCH_UNCLEAR;
	return match_if(strcmp(text, "*") == 0 || strcmp(user_name_of(text), user) == 0);
}

static enum match
match_principal(const json_t *principal, const char *user)
{
	if (!json_is_object(principal))
		return match_any(principal, match_user, user);
	return match_either(match_any(json_object_get(principal, "AWS"), match_user, user),
			    json_object_size(principal) > 1 ? MATCH_UNCLEAR : MATCH_NO);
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
static enum match
match_action(const char *text, const void *action)
{
	if (s3_policy_like(text, action))
		return MATCH_YES;
	return s3_term_like_any_case(text, action) || s3_term_check_action(text) != NULL ? MATCH_UNCLEAR : MATCH_NO;
}

static enum match
match_actions(const json_t *s, const char *action)
{
	if (json_object_get(s, "Action") != NULL)
		return match_any(json_object_get(s, "Action"), match_action, action);
	return match_not(match_any(json_object_get(s, "NotAction"), match_action, action));
}

const char *
s3_term_check_resource(const char *text)
{
	if (strstr(text, VARIABLE) != NULL)
		return NO_VARIABLES;
	if (strcmp(text, "*") != 0 && strncmp(text, S3_ARN_PREFIX, strlen(S3_ARN_PREFIX)) != 0)
		return "a resource looks like " S3_ARN_PREFIX "BUCKET or " S3_ARN_PREFIX "BUCKET/*";
	return NULL;
}

static enum match
match_resource(const char *text, const void *arn)
{
	size_t known = strcspn(text, "$*?");

	if (s3_term_check_resource(text) == NULL)
		return match_if(s3_policy_like(text, arn));
	/* What comes before a variable is clear. */
	if (strncmp(text, S3_ARN_PREFIX, strlen(S3_ARN_PREFIX)) == 0 && strncmp(text, arn, known) != 0)
		return MATCH_NO;
	return MATCH_UNCLEAR;
}

static enum match
match_resources(const json_t *s, const struct s3_ask *ask)
{
	char arn[2048];

	snprintf(arn, sizeof(arn), S3_ARN_PREFIX "%s%s%s", ask->bucket, ask->key[0] == '\0' ? "" : "/", ask->key);
	if (json_object_get(s, "Resource") != NULL)
		return match_any(json_object_get(s, "Resource"), match_resource, arn);
	return match_not(match_any(json_object_get(s, "NotResource"), match_resource, arn));
}

/* ---- statements ---- */

static bool
is_allow(const json_t *s)
{
	const char *effect = json_string_value(json_object_get(s, "Effect"));

	return effect != NULL && strcmp(effect, "Allow") == 0;
}

static enum match
match_statement(const json_t *s, const struct s3_ask *ask)
{
	enum match m = match_actions(s, ask->action);

	/* Otherwise ?versionId would get around a Deny of s3:GetObject or s3:DeleteObject. */
	if (!is_allow(s))
		m = match_either(m, match_actions(s, s3_action_on_current(ask->action)));
	m = match_both(m, match_principal(json_object_get(s, "Principal"), ask->user));
	m = match_both(m, match_resources(s, ask));
	return match_both(m, match_conditions(json_object_get(s, "Condition"), ask));
}

enum s3_verdict
s3_policy_ask(const json_t *policy, const struct s3_ask *ask)
{
	enum s3_verdict verdict = S3_SILENT;
	json_t         *s;
	size_t          i;

	json_array_foreach(json_object_get(policy, "Statement"), i, s) {
		enum match m = match_statement(s, ask);

		if (!is_allow(s) && m != MATCH_NO)
			return m == MATCH_YES ? S3_DENY : S3_DENY_UNCLEAR;
		if (m == MATCH_YES)
			verdict = S3_ALLOW;
	}
	return verdict;
}

/** Do the conditions test something that a stranger cannot choose: the address or the user's name? */
static bool
limits_callers(const json_t *condition)
{
	const char *name, *key;
	json_t     *tests, *wanted;

	json_object_foreach((json_t *)condition, name, tests) {
		const struct comparison *c = find_comparison(name);

		json_object_foreach(tests, key, wanted)
			if (c != NULL && !c->negative &&
			    (is_equal_any_case(key, "aws:SourceIp") || is_equal_any_case(key, "aws:username")))
				return true;
	}
	return false;
}

bool
s3_policy_is_public(const json_t *policy)
{
	json_t *s;
	size_t  i;

	json_array_foreach(json_object_get(policy, "Statement"), i, s)
		if (is_allow(s) && match_principal(json_object_get(s, "Principal"), "") == MATCH_YES &&
		    !limits_callers(json_object_get(s, "Condition")))
			return true;
	return false;
}
