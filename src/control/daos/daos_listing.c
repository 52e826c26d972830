/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_listing.h"

#include <expat.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

enum listing_depth { DEPTH_ROOT = 1, DEPTH_ITEM, DEPTH_FIELD };

struct listing {
	const char *prefix;
	json_t     *sizes;
	bool        is_invalid, is_truncated;
	int         depth;
	char       *text; /**< of the innermost element so far */
	size_t      text_bytes;
	char       *key, *token;
	json_int_t  size;
};

static void
on_start(void *arg, const char *name, const char **attributes)
{
	struct listing *l = arg;

	l->text_bytes = 0;
	if (++l->depth == DEPTH_ROOT && strcmp(name, "ListBucketResult") != 0)
		l->is_invalid = true;
}

static void
on_text(void *arg, const char *text, int bytes)
{
	struct listing *l = arg;
	char           *longer = realloc(l->text, l->text_bytes + (size_t)bytes + 1);

	if (longer == NULL) {
		l->is_invalid = true;
		return;
	}
	l->text = longer;
	memcpy(longer + l->text_bytes, text, (size_t)bytes);
	l->text_bytes += (size_t)bytes;
	longer[l->text_bytes] = '\0';
}

static void
keep_text(struct listing *l, char **place, const char *text)
{
	free(*place);
	*place = strdup(text);
	l->is_invalid |= *place == NULL;
}

static void
add_item(struct listing *l)
{
	size_t len = strlen(l->prefix);

	if (l->key == NULL || strncmp(l->key, l->prefix, len) != 0 ||
	    json_object_set_new(l->sizes, l->key + len, json_integer(l->size)) != 0)
		l->is_invalid = true;
	free(l->key);
	l->key = NULL;
	l->size = 0;
}

static void
on_end(void *arg, const char *name)
{
	struct listing *l = arg;
	const char     *text = l->text_bytes == 0 ? "" : l->text;

	if (l->depth == DEPTH_FIELD && (strcmp(name, "Key") == 0 || strcmp(name, "Prefix") == 0))
		keep_text(l, &l->key, text);
	else if (l->depth == DEPTH_FIELD && strcmp(name, "Size") == 0)
		l->size = strtoll(text, NULL, 10);
	else if (l->depth == DEPTH_ITEM && (strcmp(name, "Contents") == 0 || strcmp(name, "CommonPrefixes") == 0))
		add_item(l);
	else if (l->depth == DEPTH_ITEM && strcmp(name, "NextContinuationToken") == 0)
		keep_text(l, &l->token, text);
	else if (l->depth == DEPTH_ITEM && strcmp(name, "IsTruncated") == 0)
		l->is_truncated = strcmp(text, "true") == 0;
	l->text_bytes = 0;
	l->depth--;
}

bool
listing_parse(const char *xml, size_t bytes, const char *prefix, json_t *sizes, char **ret_token)
{
	struct listing l = {.prefix = prefix, .sizes = sizes};
	XML_Parser     parser = bytes > INT_MAX ? NULL : XML_ParserCreate(NULL);
	bool           is_valid;

	*ret_token = NULL;
	if (parser == NULL)
		return false;
	XML_SetUserData(parser, &l);
	XML_SetElementHandler(parser, on_start, on_end);
	XML_SetCharacterDataHandler(parser, on_text);
	is_valid = XML_Parse(parser, xml, (int)bytes, XML_TRUE) == XML_STATUS_OK && !l.is_invalid;
	XML_ParserFree(parser);
	if (l.is_truncated && (l.token == NULL || l.token[0] == '\0'))
		is_valid = false;
	if (is_valid && l.is_truncated)
		*ret_token = l.token;
	else
		free(l.token);
	free(l.key);
	free(l.text);
	return is_valid;
}
