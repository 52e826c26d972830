/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_form_policy.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "s3/s3_base64.h"

/** The fields that need no condition. */
static const char unconditional[] = "policy signature x-amz-signature awsaccesskeyid x-ignore-*";

struct form_test {
	const json_t         *fields;
	json_t               *named; /**< the set of fields that a condition names */
	struct s3_form_range *range;
	char                 *why;
	size_t                why_bytes;
};

static enum s3_code
refuse_document(struct form_test *t, const char *reason)
{
	snprintf(t->why, t->why_bytes, "The policy of the form cannot be used: %s", reason);
	return S3_INVALID_POLICY_DOCUMENT;
}

/** A Content-Type can be a list, of which browsers use the last item. So each item must have the prefix. */
static bool
has_prefix(const char *name, const char *value, const char *prefix)
{
	for (;;) {
		if (strncmp(value, prefix, strlen(prefix)) != 0)
			return false;
		value = strcmp(name, "content-type") == 0 ? strchr(value, ',') : NULL;
		if (value == NULL)
			return true;
		value += 1 + strspn(value + 1, " ");
	}
}

/** A field that the form lacks counts as empty. */
static enum s3_code
test_field(struct form_test *t, const char *field, const json_t *wanted, bool prefix)
{
	char        name[256];
	const char *value;

	if (!json_is_string(wanted) || snprintf(name, sizeof(name), "%s", field) >= (int)sizeof(name))
		return refuse_document(t, "a condition must compare a field with a string");
	for (char *c = name; *c != '\0'; c++)
		*c = (char)tolower((unsigned char)*c);
	if (json_object_set_new(t->named, name, json_true()) != 0)
		return refuse_document(t, "there is not enough memory");
	value = json_string_value(json_object_get(t->fields, name));
	if (value == NULL)
		value = "";
	if (prefix ? has_prefix(name, value, json_string_value(wanted)) : strcmp(value, json_string_value(wanted)) == 0)
		return S3_OK;
	snprintf(t->why, t->why_bytes, "Invalid according to Policy: the field %.100s must %s \"%.200s\"", name,
		 prefix ? "begin with" : "be", json_string_value(wanted));
	return S3_ACCESS_DENIED;
}

static bool
read_size(const json_t *value, uint64_t *ret_bytes)
{
	if (json_is_string(value))
		return s3_number_parse(json_string_value(value), ret_bytes);
	*ret_bytes = (uint64_t)json_integer_value(value);
	return json_is_integer(value) && json_integer_value(value) >= 0;
}

/** {"acl": "private"}, ["eq", "$key", "a"], ["starts-with", "$key", "a/"] or ["content-length-range", 0, 9] */
static enum s3_code
test_condition(struct form_test *t, json_t *condition)
{
	const char *op = json_string_value(json_array_get(condition, 0)), *field = json_string_value(json_array_get(condition, 1));
	uint64_t    min, max;

	if (json_object_size(condition) == 1) {
		void *member = json_object_iter(condition);

		return test_field(t, json_object_iter_key(member), json_object_iter_value(member), false);
	}
	if (op == NULL || json_array_size(condition) != 3)
		return refuse_document(t, "a condition is an object with one member, or a list of three items");
	if (strcasecmp(op, "content-length-range") == 0) {
		if (!read_size(json_array_get(condition, 1), &min) || !read_size(json_array_get(condition, 2), &max))
			return refuse_document(t, "content-length-range needs two numbers of bytes");
		t->range->min_bytes = MAX_OF(t->range->min_bytes, min);
		t->range->max_bytes = MIN_OF(t->range->max_bytes, max);
		return S3_OK;
	}
	if (strcasecmp(op, "eq") != 0 && strcasecmp(op, "starts-with") != 0)
		return refuse_document(t, "the operators are eq, starts-with and content-length-range");
	if (field == NULL || field[0] != '$')
		return refuse_document(t, "a condition names its field with a dollar sign, as in $key");
	return test_field(t, field + 1, json_array_get(condition, 2), strcasecmp(op, "eq") != 0);
}

static enum s3_code
test_document(struct form_test *t, json_t *doc, time_t now)
{
	const char *expiration, *name;
	json_t     *conditions, *one;
	time_t      expires;
	size_t      i;

	if (json_unpack(doc, "{s:s, s:o !}", "expiration", &expiration, "conditions", &conditions) != 0 ||
	    !json_is_array(conditions))
		return refuse_document(t, "it must have \"expiration\" and a list \"conditions\", and nothing else");
	if (!s3_time_parse(expiration, &expires))
		return refuse_document(t, "expiration must look like 2026-01-31T12:00:00Z");
	if (now > expires) {
		snprintf(t->why, t->why_bytes, "Invalid according to Policy: Policy expired.");
		return S3_ACCESS_DENIED;
	}
	json_array_foreach(conditions, i, one) {
		enum s3_code code = test_condition(t, one);

		if (code != S3_OK)
			return code;
	}
	json_object_foreach((json_t *)t->fields, name, one)
		if (json_object_get(t->named, name) == NULL && !s3_words_have(unconditional, name)) {
			snprintf(t->why, t->why_bytes, "Invalid according to Policy: no condition names the field %.100s", name);
			return S3_ACCESS_DENIED;
		}
	return S3_OK;
}

enum s3_code
s3_form_policy_check(const json_t *fields, time_t now, struct s3_form_range *range, char *why, size_t why_bytes)
{
	struct form_test t = {.fields = fields, .named = json_object(), .range = range, .why = why, .why_bytes = why_bytes};
	const char      *encoded = json_string_value(json_object_get(fields, "policy"));
	struct s3_text   text = {0};
	json_t          *doc = NULL;
	enum s3_code     code;

	if (encoded != NULL && s3_base64_decode(&text, encoded, strlen(encoded)))
		doc = json_loadb(text.data, text.len, JSON_REJECT_DUPLICATES, NULL);
	code = doc == NULL ? refuse_document(&t, "it is not JSON in base64") : test_document(&t, doc, now);
	json_decref(doc);
	json_decref(t.named);
	s3_text_fini(&text);
	return code;
}
