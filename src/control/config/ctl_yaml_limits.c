/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/config/ctl_yaml_limits.h"

#include <daos_errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

/** What an alias of this name expands to. */
struct anchor {
	char  *name;
	size_t value_nr; /**< 0 until the end of its node is read */
	size_t height;   /**< levels of lists and mappings in it */
};

/** A list or mapping whose end has not been read yet. */
struct open_node {
	struct anchor *anchor;        /**< NULL: it has none */
	size_t         values_before; /**< the count when it began */
	size_t         deepest;       /**< the deepest level inside it */
};

struct shape {
	struct open_node open[CTL_YAML_DEPTH_MAX + 1]; /**< by level; 0 stands for the file */
	struct anchor    anchors[CTL_YAML_ANCHOR_MAX];
	size_t           depth, anchor_nr, value_nr, line;
	char            *errors;
	size_t           errors_bytes;
};

static int PRINTF_LIKE(2, 3) refuse_shape(const struct shape *s, const char *fmt, ...)
{
	char    cause[256];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(cause, sizeof(cause), fmt, ap);
	va_end(ap);
	snprintf(s->errors, s->errors_bytes, "line %zu: %s", s->line, cause);
	return -DER_INVAL;
}

/** Counts @value_nr values that reach @height levels below the current level. */
static int
count_values(struct shape *s, size_t value_nr, size_t height)
{
	s->value_nr += value_nr;
	s->open[s->depth].deepest = MAX_OF(s->open[s->depth].deepest, s->depth + height);
	if (s->depth + height > CTL_YAML_DEPTH_MAX)
		return refuse_shape(s, "lists and mappings are nested deeper than the limit of %d levels", CTL_YAML_DEPTH_MAX);
	if (s->value_nr > CTL_YAML_VALUE_MAX)
		return refuse_shape(s, "with its aliases expanded, the file exceeds the limit of %d values", CTL_YAML_VALUE_MAX);
	return 0;
}

/** @ret_anchor is NULL for a node without an anchor. */
static int
add_anchor(struct shape *s, const yaml_char_t *name, struct anchor **ret_anchor)
{
	*ret_anchor = NULL;
	if (name == NULL)
		return 0;
	if (s->anchor_nr == CTL_YAML_ANCHOR_MAX)
		return refuse_shape(s, "the file exceeds the limit of %d anchors", CTL_YAML_ANCHOR_MAX);
	s->anchors[s->anchor_nr].name = strdup((const char *)name);
	if (s->anchors[s->anchor_nr].name == NULL)
		return -DER_NOMEM;
	*ret_anchor = &s->anchors[s->anchor_nr++];
	return 0;
}

static int
count_scalar(struct shape *s, const yaml_char_t *anchor_name)
{
	struct anchor *anchor;
	int            rc = add_anchor(s, anchor_name, &anchor);

	if (anchor != NULL)
		anchor->value_nr = 1;
	return rc != 0 ? rc : count_values(s, 1, 0);
}

static int
count_alias(struct shape *s, const char *name)
{
	for (size_t i = s->anchor_nr; i-- > 0;) {
		const struct anchor *anchor = &s->anchors[i];

		if (strcmp(anchor->name, name) != 0)
			continue;
		if (anchor->value_nr == 0)
			return refuse_shape(s, "the alias *%.100s is inside the value that it stands for", name);
		return count_values(s, anchor->value_nr, anchor->height);
	}
	return refuse_shape(s, "the alias *%.100s has no anchor before it; put text that begins with * in quotes", name);
}

static int
enter_node(struct shape *s, const yaml_char_t *anchor_name)
{
	struct open_node node = {.values_before = s->value_nr, .deepest = s->depth + 1};
	int              rc = add_anchor(s, anchor_name, &node.anchor);

	if (rc == 0)
		rc = count_values(s, 1, 1);
	if (rc == 0)
		s->open[++s->depth] = node;
	return rc;
}

static int
leave_node(struct shape *s)
{
	const struct open_node *node = &s->open[s->depth--];

	if (node->anchor != NULL) {
		node->anchor->value_nr = s->value_nr - node->values_before;
		node->anchor->height = node->deepest - s->depth;
	}
	return count_values(s, 0, node->deepest - s->depth);
}

static int
count_event(struct shape *s, const yaml_event_t *event)
{
	s->line = event->start_mark.line + 1;
	switch (event->type) {
	case YAML_SCALAR_EVENT:
		return count_scalar(s, event->data.scalar.anchor);
	case YAML_ALIAS_EVENT:
		return count_alias(s, (const char *)event->data.alias.anchor);
	case YAML_SEQUENCE_START_EVENT:
		return enter_node(s, event->data.sequence_start.anchor);
	case YAML_MAPPING_START_EVENT:
		return enter_node(s, event->data.mapping_start.anchor);
	case YAML_SEQUENCE_END_EVENT:
	case YAML_MAPPING_END_EVENT:
		return leave_node(s);
	default:
		return 0;
	}
}

int
ctl_yaml_check_limits(const char *data, size_t bytes, char *errors, size_t errors_bytes)
{
	struct shape  s = {.errors = errors, .errors_bytes = errors_bytes};
	yaml_parser_t parser;
	yaml_event_t  event;
	int           rc = yaml_parser_initialize(&parser) ? 0 : -DER_NOMEM;

	if (rc == 0) {
		yaml_parser_set_input_string(&parser, (const unsigned char *)data, bytes);
		while (rc == 0 && yaml_parser_parse(&parser, &event) && event.type != YAML_NO_EVENT) {
			rc = count_event(&s, &event);
			yaml_event_delete(&event);
		}
		if (parser.error == YAML_MEMORY_ERROR)
			rc = -DER_NOMEM;
		yaml_parser_delete(&parser);
	}
	for (size_t i = 0; i < s.anchor_nr; i++)
		free(s.anchors[i].name);
	if (rc == -DER_NOMEM)
		snprintf(errors, errors_bytes, "out of memory");
	return rc;
}
