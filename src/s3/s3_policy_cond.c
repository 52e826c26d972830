/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The Condition of a statement: its operators, which of them go with which keys, and whether it holds for a request. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "s3/s3_policy_terms.h"

/* ---- comparing a value of the policy with one of the request ---- */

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

static bool
parse_number(const char *text, double *ret_number)
{
	char *end;

	*ret_number = strtod(text, &end);
	return end != text && *end == '\0' && text[strspn(text, "-0123456789.")] == '\0';
}

/** ISO 8601 in UTC, or seconds since 1970. */
static bool
parse_date(const char *text, double *ret_seconds)
{
	time_t t;

	if (!s3_time_parse(text, &t))
		return parse_number(text, ret_seconds);
	*ret_seconds = (double)t;
	return true;
}

/* How the request's value may relate to the policy's. */
enum { LESS = 1, EQUAL = 2, GREATER = 4 };

#define ANY_TYPE (~0u)

static const struct comparison {
	const char *name;
	unsigned    types; /**< of the keys that it compares */
	bool        negative;
	bool (*holds)(const char *text, const char *value);
	/* Or, for values that are ordered: */
	bool (*parse)(const char *text, double *ret_number);
	unsigned orders;
} comparisons[] = {
	{"StringEquals", ANY_TYPE, false, is_equal},
	{"StringNotEquals", ANY_TYPE, true, is_equal},
	{"StringEqualsIgnoreCase", ANY_TYPE, false, is_equal_any_case},
	{"StringNotEqualsIgnoreCase", ANY_TYPE, true, is_equal_any_case},
	{"StringLike", ANY_TYPE, false, s3_policy_like},
	{"StringNotLike", ANY_TYPE, true, s3_policy_like},
	{"ArnEquals", S3_TYPE_ARN, false, s3_policy_like},
	{"ArnNotEquals", S3_TYPE_ARN, true, s3_policy_like},
	{"ArnLike", S3_TYPE_ARN, false, s3_policy_like},
	{"ArnNotLike", S3_TYPE_ARN, true, s3_policy_like},
	{"IpAddress", S3_TYPE_ADDRESS, false, is_in_network},
	{"NotIpAddress", S3_TYPE_ADDRESS, true, is_in_network},
	{"Bool", S3_TYPE_BOOL, false, is_equal_any_case},
	{"NumericEquals", S3_TYPE_NUMBER, false, NULL, parse_number, EQUAL},
	{"NumericNotEquals", S3_TYPE_NUMBER, true, NULL, parse_number, EQUAL},
	{"NumericLessThan", S3_TYPE_NUMBER, false, NULL, parse_number, LESS},
	{"NumericLessThanEquals", S3_TYPE_NUMBER, false, NULL, parse_number, LESS | EQUAL},
	{"NumericGreaterThan", S3_TYPE_NUMBER, false, NULL, parse_number, GREATER},
	{"NumericGreaterThanEquals", S3_TYPE_NUMBER, false, NULL, parse_number, GREATER | EQUAL},
	{"DateEquals", S3_TYPE_DATE, false, NULL, parse_date, EQUAL},
	{"DateNotEquals", S3_TYPE_DATE, true, NULL, parse_date, EQUAL},
	{"DateLessThan", S3_TYPE_DATE, false, NULL, parse_date, LESS},
	{"DateLessThanEquals", S3_TYPE_DATE, false, NULL, parse_date, LESS | EQUAL},
	{"DateGreaterThan", S3_TYPE_DATE, false, NULL, parse_date, GREATER},
	{"DateGreaterThanEquals", S3_TYPE_DATE, false, NULL, parse_date, GREATER | EQUAL},
};

/** It compares "true" if the request has no value for the key, and "false" otherwise. */
static const struct comparison null_comparison = {"Null", ANY_TYPE, false, is_equal_any_case};

static bool
comparison_holds(const struct comparison *c, const char *text, const char *value)
{
	double wanted, have;

	if (c->holds != NULL)
		return c->holds(text, value);
	if (!c->parse(text, &wanted) || !c->parse(value, &have))
		return false;
	if (have < wanted)
		return (c->orders & LESS) != 0;
	return (c->orders & (have > wanted ? GREATER : EQUAL)) != 0;
}

/* ---- operators ---- */

enum quantifier { FOR_THE_VALUE, FOR_ANY_VALUE, FOR_ALL_VALUES };

/** "ForAnyValue:StringLikeIfExists" with one of its keys. */
struct key_test {
	const struct comparison    *comparison; /**< NULL: the gateway has no such operator */
	enum quantifier             quantifier;
	bool                        if_exists;
	const struct s3_policy_key *key; /**< NULL: the gateway has no such key */
	/* While it is evaluated: */
	const struct s3_trial *trial;
	const char            *value; /**< the request's */
};

static bool
skip_prefix(const char **text, const char *prefix)
{
	bool found = strncmp(*text, prefix, strlen(prefix)) == 0;

	*text += found ? strlen(prefix) : 0;
	return found;
}

static struct key_test
parse_test(const char *op, const char *key)
{
	struct key_test t = {.key = s3_policy_key_find(key)};

	if (strcmp(op, null_comparison.name) == 0)
		t.comparison = &null_comparison;
	else if (skip_prefix(&op, "ForAnyValue:"))
		t.quantifier = FOR_ANY_VALUE;
	else if (skip_prefix(&op, "ForAllValues:"))
		t.quantifier = FOR_ALL_VALUES;
	for (size_t i = 0; t.comparison == NULL && i < ARRAY_NR(comparisons); i++) {
		const char *rest = op;

		if (skip_prefix(&rest, comparisons[i].name) && (*rest == '\0' || strcmp(rest, "IfExists") == 0)) {
			t.comparison = &comparisons[i];
			t.if_exists = *rest != '\0';
		}
	}
	return t;
}

/** Does the test hold for a request that has no value for its key? Not for Null. */
static bool
holds_without_value(const struct key_test *t)
{
	return t->if_exists || t->quantifier == FOR_ALL_VALUES || (t->comparison->negative && t->quantifier == FOR_THE_VALUE);
}

static const char *
check_value(const struct key_test *t, const char *text, bool variables)
{
	const struct comparison *c = t->comparison;
	struct network           net;
	double                   number;

	if (c->parse == parse_number && !parse_number(text, &number))
		return "write a decimal number";
	if (c->parse == parse_date && !parse_date(text, &number))
		return "write a time in UTC, such as 2026-01-31T12:00:00Z, or seconds since 1970";
	if (c->holds == is_in_network && !parse_network(text, &net))
		return "write an address or a network, such as 192.168.1.0/24";
	if (c->holds != is_in_network && t->key->types == S3_TYPE_ADDRESS && strchr(text, '/') != NULL)
		return "compare a network with IpAddress or NotIpAddress";
	if ((c == &null_comparison || t->key->types == S3_TYPE_BOOL) && !c->holds(text, "true") && !c->holds(text, "false"))
		return "write true or false";
	if (c != &null_comparison && t->key->types == S3_TYPE_ARN && strstr(text, ":user/") != NULL &&
	    strncmp(text, S3_USER_ARN_PREFIX, strlen(S3_USER_ARN_PREFIX)) != 0 && strncmp(text, "arn:aws:iam::*:", 15) != 0)
		return "the ARN of a user has no account number: " S3_USER_ARN_PREFIX "NAME";
	return s3_term_check_variables(text, variables);
}

static const char *
check_test(const struct key_test *t)
{
	if (t->comparison == NULL)
		return "the gateway does not have this operator; the manual lists the operators under \"S3 access control\"";
	if (t->key == NULL)
		return "the gateway does not have this condition key; the manual lists the keys under \"S3 access control\"";
	if ((t->comparison->types & t->key->types) == 0)
		return "the operator does not go with the type of this key";
	if (t->key->types == S3_TYPE_SET && t->quantifier == FOR_THE_VALUE && t->comparison != &null_comparison)
		return "this key has several values: begin the operator with ForAnyValue: or ForAllValues:";
	return NULL;
}

const char *
s3_term_check_condition(const char *op, const char *key, const char *text, bool variables)
{
	struct key_test t = parse_test(op, key);

	return check_test(&t) != NULL ? check_test(&t) : check_value(&t, text, variables);
}

bool
s3_term_needs_listing(const char *op, const char *key)
{
	struct key_test t = parse_test(op, key);

	return check_test(&t) == NULL && t.key->subject == S3_ABOUT_LISTING && t.comparison != &null_comparison &&
	       !holds_without_value(&t);
}

/* ---- evaluating ---- */

static enum s3_match
match_unclear_value(const char *text, const void *arg)
{
	const struct key_test *t = arg;

	return check_value(t, text, t->trial->variables) != NULL ? S3_MATCH_UNCLEAR : S3_MATCH_NO;
}

static enum s3_match
match_value(const char *text, const void *arg)
{
	const struct key_test *t = arg;
	struct s3_text         expanded = {0};
	enum s3_match          m = match_unclear_value(text, t);

	if (m == S3_MATCH_UNCLEAR)
		return m;
	m = s3_term_expand(text, t->trial->ask, t->comparison->holds == s3_policy_like, &expanded);
	if (m == S3_MATCH_YES)
		m = s3_match_if(comparison_holds(t->comparison, expanded.data, t->value));
	s3_text_fini(&expanded);
	return m;
}

/** One value of the request against all values of the policy. */
static enum s3_match
match_request_value(struct key_test *t, const json_t *wanted, const char *value)
{
	enum s3_match m;

	t->value = value;
	m = s3_match_any(wanted, match_value, t);
	return t->comparison->negative ? s3_match_not(m) : m;
}

static enum s3_match
match_tag_names(struct key_test *t, const json_t *wanted)
{
	enum s3_match m = s3_match_if(t->quantifier == FOR_ALL_VALUES);
	const char   *name;
	json_t       *value;

	json_object_foreach((json_t *)t->trial->ask->new_tags, name, value) {
		enum s3_match one = match_request_value(t, wanted, name);

		m = t->quantifier == FOR_ALL_VALUES ? s3_match_both(m, one) : s3_match_either(m, one);
	}
	return m;
}

static enum s3_match
match_test(struct key_test *t, const char *key, const json_t *wanted)
{
	struct s3_text value = {0};
	enum s3_match  m;
	bool           found;

	if (t->key->subject == S3_ABOUT_PROPERTIES && t->trial->ask->properties_elsewhere)
		return s3_match_if(!t->trial->deny);
	found = t->key->get(t->trial->ask, key, &value);
	if (value.failed || (!found && s3_match_any(wanted, match_unclear_value, t) == S3_MATCH_UNCLEAR))
		m = S3_MATCH_UNCLEAR;
	else if (t->comparison == &null_comparison)
		m = match_request_value(t, wanted, found ? "false" : "true");
	else if (!found)
		m = s3_match_if(holds_without_value(t));
	else if (t->key->types == S3_TYPE_SET)
		m = match_tag_names(t, wanted);
	else
		m = match_request_value(t, wanted, value.data);
	s3_text_fini(&value);
	return m;
}

enum s3_match
s3_match_conditions(const json_t *condition, const struct s3_trial *trial)
{
	enum s3_match all = S3_MATCH_YES;
	const char   *op, *key;
	json_t       *tests, *wanted;

	json_object_foreach((json_t *)condition, op, tests) {
		json_object_foreach(tests, key, wanted) {
			struct key_test t = parse_test(op, key);

			t.trial = trial;
			all = s3_match_both(all, check_test(&t) != NULL ? S3_MATCH_UNCLEAR : match_test(&t, key, wanted));
		}
	}
	return all;
}

/** Does a value stand for callers without limit? As in Amazon S3, a network does if it is larger than /8, or /32 in IPv6. */
static enum s3_match
match_open_value(const char *text, const void *arg)
{
	const struct key_test *t = arg;
	struct network         net;

	if (t->comparison->holds != is_in_network)
		return s3_match_if(strpbrk(text, "*?$") != NULL);
	return s3_match_if(!parse_network(text, &net) || net.bits < (net.family == AF_INET ? 8u : 32u));
}

bool
s3_term_limits_callers(const json_t *condition)
{
	const char *op, *key;
	json_t     *tests, *wanted;

	json_object_foreach((json_t *)condition, op, tests) {
		json_object_foreach(tests, key, wanted) {
			struct key_test t = parse_test(op, key);

			if (check_test(&t) == NULL && t.key->subject == S3_ABOUT_CALLER && t.comparison != &null_comparison &&
			    !t.comparison->negative && !holds_without_value(&t) &&
			    s3_match_any(wanted, match_open_value, &t) == S3_MATCH_NO)
				return true;
		}
	}
	return false;
}
