/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_xml.h"

#include <expat.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_text.h"

#define DEPTH_MAX 16
#define NODES_MAX 100000u

struct reading {
	XML_Parser     parser;
	struct s3_xml *root, *now;
	int            depth;
	uint32_t       nr;
	bool           bad;
};

static void
refuse(struct reading *r)
{
	r->bad = true;
	(void)XML_StopParser(r->parser, XML_FALSE);
}

static void
on_doctype(void *arg, const char *name, const char *sysid, const char *pubid, int has_internal)
{
	refuse(arg);
}

static void
on_start(void *arg, const char *name, const char **attrs)
{
	struct reading *r = arg;
	const char     *colon = strrchr(name, ':');
	struct s3_xml  *x = calloc(1, sizeof(*x));

	if (x != NULL) {
		x->name = strdup(colon == NULL ? name : colon + 1);
		x->text = strdup("");
		x->parent = r->now;
	}
	if (x == NULL || x->name == NULL || x->text == NULL || ++r->depth > DEPTH_MAX || ++r->nr > NODES_MAX ||
	    (r->now == NULL && r->root != NULL)) {
		s3_xml_free(x);
		refuse(r);
		return;
	}
	if (r->now == NULL)
		r->root = x;
	else if (r->now->first == NULL)
		r->now->first = x;
	else
		r->now->last->next = x;
	if (r->now != NULL)
		r->now->last = x;
	r->now = x;
}

static void
on_end(void *arg, const char *name)
{
	struct reading *r = arg;

	r->now = r->now->parent;
	r->depth--;
}

static void
on_text(void *arg, const char *text, int len)
{
	struct reading *r = arg;
	size_t          have = r->now == NULL ? 0 : strlen(r->now->text);
	char           *more = NULL;

	if (r->now != NULL && memchr(text, 0, (size_t)len) == NULL)
		more = realloc(r->now->text, have + (size_t)len + 1);
	if (more == NULL) {
		refuse(r);
		return;
	}
	memcpy(more + have, text, (size_t)len);
	more[have + (size_t)len] = '\0';
	r->now->text = more;
}

struct s3_xml *
s3_xml_read(const char *data, size_t len, const char *root)
{
	struct reading r = {.parser = XML_ParserCreate(NULL)};

	if (r.parser == NULL || data == NULL || len > 1u << 30) {
		XML_ParserFree(r.parser);
		return NULL;
	}
	XML_SetUserData(r.parser, &r);
	XML_SetElementHandler(r.parser, on_start, on_end);
	XML_SetCharacterDataHandler(r.parser, on_text);
	XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
	if (XML_Parse(r.parser, data, (int)len, 1) != XML_STATUS_OK || r.bad || r.root == NULL || strcmp(r.root->name, root) != 0) {
		s3_xml_free(r.root);
		r.root = NULL;
	}
	XML_ParserFree(r.parser);
	return r.root;
}

void
s3_xml_free(struct s3_xml *x)
{
	while (x != NULL) {
		struct s3_xml *next = x->next;

		s3_xml_free(x->first); /* as deep as DEPTH_MAX */
		free(x->name);
		free(x->text);
		free(x);
		x = next;
	}
}

bool
s3_xml_fits(const struct s3_xml *x, const struct s3_xml_shape *shapes, char *why, size_t why_bytes)
{
	const struct s3_xml_shape *shape = shapes;

	while (shape->name != NULL && strcmp(shape->name, x->name) != 0)
		shape++;
	if (shape->name != NULL && x->text[strspn(x->text, " \t\r\n")] != '\0') {
		snprintf(why, why_bytes, "%s has text where elements belong", x->name);
		return false;
	}
	for (const struct s3_xml *child = x->first; child != NULL; child = child->next) {
		bool once = shape->once != NULL && s3_words_have(shape->once, child->name);

		if (!once && (shape->many == NULL || !s3_words_have(shape->many, child->name))) {
			snprintf(why, why_bytes, "the gateway does not implement %.100s in %s", child->name, x->name);
			return false;
		}
		if (once && s3_xml_next(child) != NULL) {
			snprintf(why, why_bytes, "%s has more than one %s", x->name, child->name);
			return false;
		}
		if (!s3_xml_fits(child, shapes, why, why_bytes)) /* as deep as DEPTH_MAX */
			return false;
	}
	return true;
}

const struct s3_xml *
s3_xml_child(const struct s3_xml *x, const char *name)
{
	const struct s3_xml *child = x == NULL ? NULL : x->first;

	while (child != NULL && strcmp(child->name, name) != 0)
		child = child->next;
	return child;
}

const struct s3_xml *
s3_xml_next(const struct s3_xml *x)
{
	const char *name = x->name;

	for (x = x->next; x != NULL && strcmp(x->name, name) != 0;)
		x = x->next;
	return x;
}

const char *
s3_xml_text(const struct s3_xml *x, const char *name)
{
	const struct s3_xml *child = s3_xml_child(x, name);

	return child == NULL ? "" : child->text;
}
