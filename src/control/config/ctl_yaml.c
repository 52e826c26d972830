/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/config/ctl_yaml.h"

#include <daos_errno.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <yaml.h>

#include "base/text_parse.h"
#include "base/util.h"
#include "control/config/ctl_yaml_limits.h"

#define NO_BREAK_SPACE  "\xc2\xa0"
#define NO_BREAK_ADVICE "the text contains a no-break space (U+00A0): replace it with an ordinary space"

struct checker {
	yaml_document_t *doc;
	char            *errors;
	size_t           bytes;
};

/** "line 4: port: ..."; @key "" at the top. */
static int __attribute__((format(printf, 4, 5)))
refuse(const struct checker *c, const yaml_node_t *node, const char *key, const char *fmt, ...)
{
	va_list ap;
	int     n = snprintf(c->errors, c->bytes, "line %zu: %s%s", node->start_mark.line + 1, key, key[0] != '\0' ? ": " : "");

	if (n < 0 || (size_t)n >= c->bytes)
		return -DER_INVAL;
	va_start(ap, fmt);
	vsnprintf(c->errors + n, c->bytes - n, fmt, ap);
	va_end(ap);
	return -DER_INVAL;
}

static const char *
text_of(const yaml_node_t *node)
{
	return node->type == YAML_SCALAR_NODE ? (const char *)node->data.scalar.value : "";
}

/* ---- scalars ---- */

/** Decimal as people write it, or hexadecimal with 0x. What is too large libcyaml refuses. */
static int
check_number(const struct checker *c, const yaml_node_t *node, const char *key, const cyaml_schema_value_t *want)
{
	const char *text = text_of(node);
	bool        hex = text[0] == '0' && (text[1] == 'x' || text[1] == 'X');
	const char *digits = hex ? text + 2 : text;
	size_t      len = strlen(digits);

	if (len == 0 || strspn(digits, hex ? "0123456789abcdefABCDEF" : "0123456789") != len)
		return refuse(c, node, key, "'%.200s' is not a whole number", text);
	if (!hex && text[0] == '0' && len > 1)
		return refuse(c, node, key, "'%.200s' begins with 0, which YAML reads as octal: remove the leading 0", text);
	if ((want->flags & CTL_FLAG_NOT_ZERO) && strspn(digits, "0") == len)
		return refuse(c, node, key, "0 is out of range");
	errno = 0;
	if (strtoull(digits, NULL, hex ? 16 : 10) > UINT32_MAX || errno != 0)
		return refuse(c, node, key, "%.200s is out of range", text);
	return 0;
}

static int
check_word(const struct checker *c, const yaml_node_t *node, const char *key, const cyaml_schema_value_t *want)
{
	const char *text = text_of(node);
	uint32_t    i;

	for (i = 0; i < want->enumeration.count; i++)
		if (strcasecmp(want->enumeration.strings[i].str, text) == 0)
			return 0;
	return refuse(c, node, key, "'%.200s' is neither true nor false", text);
}

static int
check_period(const struct checker *c, const yaml_node_t *node, const char *key, const cyaml_schema_value_t *want)
{
	const char *text = text_of(node);
	uint64_t    seconds;

	if (text[strspn(text, "0123456789")] == '\0' || strncasecmp(text, "0x", 2) == 0)
		return check_number(c, node, key, want);
	if (text_parse_period(text, 0, UINT32_MAX, &seconds) != 0)
		return refuse(c, node, key, "'%.200s' is not a whole number of seconds, or a period such as 90s or 5min", text);
	return 0;
}

uint32_t
ctl_yaml_seconds(const char *text)
{
	uint64_t seconds = 0;

	if (text != NULL && text_parse_period(text, 0, UINT32_MAX, &seconds) != 0)
		seconds = strtoull(text, NULL, 0);
	return (uint32_t)seconds;
}

static int
check_string(const struct checker *c, const yaml_node_t *node, const char *key, const cyaml_schema_value_t *want)
{
	size_t len = node->data.scalar.length;

	if (strlen(text_of(node)) != len)
		return refuse(c, node, key, "the text contains a NUL byte");
	if (len < want->string.min)
		return refuse(c, node, key, "the value is missing");
	if (len > want->string.max)
		return refuse(c, node, key, "'%.200s' is longer than %u characters", text_of(node), want->string.max);
	return want->flags & CTL_FLAG_PERIOD ? check_period(c, node, key, want) : 0;
}

/** Spaces that look like others come with text copied from web pages. */
static int
check_spaces(const struct checker *c, const yaml_node_t *node, const char *key)
{
	if (node->type == YAML_SCALAR_NODE && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
	    strstr(text_of(node), NO_BREAK_SPACE) != NULL)
		return refuse(c, node, key, NO_BREAK_ADVICE);
	return 0;
}

/* ---- structure ---- */

static int check_value(const struct checker *c, const yaml_node_t *node, const char *key, const cyaml_schema_value_t *want);

static const cyaml_schema_field_t *
find_field(const cyaml_schema_field_t *fields, const char *name)
{
	for (; fields->key != NULL; fields++)
		if (strcmp(fields->key, name) == 0)
			return fields;
	return NULL;
}

static int
check_mapping(const struct checker *c, const yaml_node_t *node, const char *key, const cyaml_schema_value_t *want)
{
	yaml_node_pair_t *first = node->data.mapping.pairs.start, *pair, *other;
	char              path[512];
	int               rc = 0;

	/* A key that is indented with no-break spaces makes the value before it look wrong, so all keys come first. */
	for (pair = first; pair < node->data.mapping.pairs.top && rc == 0; pair++)
		rc = check_spaces(c, yaml_document_get_node(c->doc, pair->key), key);
	for (pair = first; pair < node->data.mapping.pairs.top && rc == 0; pair++) {
		const yaml_node_t          *name = yaml_document_get_node(c->doc, pair->key);
		const cyaml_schema_field_t *field;

		field = find_field(want->mapping.fields, text_of(name));
		if (field == NULL)
			return refuse(c, name, key, "unknown key '%.200s'", text_of(name));
		for (other = first; other < pair; other++)
			if (strcmp(text_of(yaml_document_get_node(c->doc, other->key)), field->key) == 0)
				return refuse(c, name, key, "%s is given twice", field->key);
		snprintf(path, sizeof(path), "%s%s%s", key, key[0] != '\0' ? "." : "", field->key);
		rc = check_value(c, yaml_document_get_node(c->doc, pair->value), path, &field->value);
	}
	return rc;
}

static int
check_sequence(const struct checker *c, const yaml_node_t *node, const char *key, const cyaml_schema_value_t *want)
{
	yaml_node_item_t *item;
	char              path[512];
	size_t            i = 0;
	int               rc = 0;

	if ((size_t)(node->data.sequence.items.top - node->data.sequence.items.start) > want->sequence.max)
		return refuse(c, node, key, "more than %u items", want->sequence.max);
	for (item = node->data.sequence.items.start; item < node->data.sequence.items.top && rc == 0; item++) {
		snprintf(path, sizeof(path), "%s[%zu]", key, i++);
		rc = check_value(c, yaml_document_get_node(c->doc, *item), path, want->sequence.entry);
	}
	return rc;
}

static const struct kind {
	cyaml_type_e     type;
	yaml_node_type_t node;
	const char      *wanted;
	int (*check)(const struct checker *c, const yaml_node_t *node, const char *key, const cyaml_schema_value_t *want);
} kinds[] = {
	{CYAML_UINT, YAML_SCALAR_NODE, "a whole number", check_number},
	{CYAML_ENUM, YAML_SCALAR_NODE, "true or false", check_word},
	{CYAML_STRING, YAML_SCALAR_NODE, "text", check_string},
	{CYAML_MAPPING, YAML_MAPPING_NODE, "keys with values, each on a line of its own as `key: value`", check_mapping},
	{CYAML_SEQUENCE, YAML_SEQUENCE_NODE, NULL, check_sequence},
};

static int
check_value(const struct checker *c, const yaml_node_t *node, const char *key, const cyaml_schema_value_t *want)
{
	const struct kind *k = kinds;
	int                rc;

	if (want->type == CYAML_IGNORE)
		return 0;
	while (k->type != want->type) {
		k++;
		D_ASSERT(k < kinds + ARRAY_NR(kinds)); /* a schema of ours */
	}
	rc = check_spaces(c, node, key);
	if (rc != 0)
		return rc;
	if (node->type == k->node)
		return k->check(c, node, key, want);
	if (k->wanted != NULL)
		return refuse(c, node, key, "expected %s", k->wanted);
	return refuse(c, node, key, "expected a list, in brackets: [%.200s]", text_of(node));
}

/* ---- the file ---- */

struct source {
	const char *data;
	size_t      bytes;
};

/** The number of the line that holds the byte at @offset. */
static size_t
line_at(const struct source *src, size_t offset)
{
	size_t line = 1;

	for (size_t i = 0; i < MIN_OF(offset, src->bytes); i++)
		line += src->data[i] == '\n';
	return line;
}

static bool
line_is_indented_by_tab(const struct source *src, size_t line)
{
	const char *at = src->data;

	while (at != NULL && --line > 0) {
		at = strchr(at, '\n');
		at = at != NULL ? at + 1 : NULL;
	}
	return at != NULL && at[strspn(at, " -")] == '\t';
}

/** The first line up to @last_line that has a no-break space before any comment or quote, or 0. The parser often fails later. */
static size_t
line_with_no_break_space(const struct source *src, size_t last_line)
{
	const char *at = src->data;

	for (size_t line = 1; line <= last_line && *at != '\0'; line++) {
		if (memmem(at, strcspn(at, "#'\"\n"), NO_BREAK_SPACE, strlen(NO_BREAK_SPACE)) != NULL)
			return line;
		at += strcspn(at, "\n");
		at += *at == '\n';
	}
	return 0;
}

static int
explain_parser(const yaml_parser_t *parser, const struct source *src, char *errors, size_t errors_bytes)
{
	const char *problem = parser->problem != NULL ? parser->problem : "not readable";
	size_t      line = parser->problem_mark.line + 1, space_line = line_with_no_break_space(src, line);

	if (parser->error == YAML_MEMORY_ERROR) {
		snprintf(errors, errors_bytes, "out of memory");
		return -DER_NOMEM;
	}
	if (parser->error == YAML_READER_ERROR)
		snprintf(errors, errors_bytes, "line %zu: %s: save the file as UTF-8", line_at(src, parser->problem_offset),
			 problem);
	else if (space_line != 0)
		snprintf(errors, errors_bytes, "line %zu: " NO_BREAK_ADVICE, space_line);
	else if (strstr(problem, "tab character") != NULL || line_is_indented_by_tab(src, line))
		snprintf(errors, errors_bytes, "line %zu: tabs are not allowed: indent with spaces", line);
	else if (strstr(problem, "cannot start any token") != NULL)
		snprintf(errors, errors_bytes,
			 "line %zu: a value cannot begin with this character: put the text in quotes, and remove Markdown's ```",
			 line);
	else
		snprintf(errors, errors_bytes, "line %zu: %s", line, problem);
	return -DER_INVAL;
}

/** The one document that there may be. */
static int
check_document(yaml_parser_t *parser, const struct source *src, const cyaml_schema_value_t *schema, char *errors,
	       size_t errors_bytes)
{
	yaml_document_t doc, more;
	struct checker  c = {.doc = &doc, .errors = errors, .bytes = errors_bytes};
	yaml_node_t    *root;
	int             rc = 0;

	if (!yaml_parser_load(parser, &doc))
		return explain_parser(parser, src, errors, errors_bytes);
	root = yaml_document_get_root_node(&doc);
	if (root == NULL || (root->type == YAML_SCALAR_NODE && root->data.scalar.length == 0)) {
		snprintf(errors, errors_bytes, "the file is empty");
		rc = -DER_INVAL;
	} else {
		rc = check_value(&c, root, "", schema);
	}
	yaml_document_delete(&doc);
	if (rc != 0)
		return rc;
	if (!yaml_parser_load(parser, &more))
		return explain_parser(parser, src, errors, errors_bytes);
	root = yaml_document_get_root_node(&more);
	if (root != NULL)
		rc = refuse(&c, root, "", "a second YAML document begins here: `---` is allowed only at the top");
	yaml_document_delete(&more);
	return rc;
}

int
ctl_yaml_check(const char *data, size_t bytes, const cyaml_schema_value_t *schema, char *errors, size_t errors_bytes)
{
	const struct source src = {data, bytes};
	yaml_parser_t       parser;
	int                 rc = ctl_yaml_check_limits(data, bytes, errors, errors_bytes);

	if (rc != 0)
		return rc;
	if (!yaml_parser_initialize(&parser)) {
		snprintf(errors, errors_bytes, "out of memory");
		return -DER_NOMEM;
	}
	yaml_parser_set_input_string(&parser, (const unsigned char *)data, bytes);
	rc = check_document(&parser, &src, schema, errors, errors_bytes);
	yaml_parser_delete(&parser);
	return rc;
}
