/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/util.h"
#include "base/text_parse.h"
#include "cli/cli_text.h"
#include "control/common/ctl_json.h"
#include "control/daos/daos_attr_cmd.h"

#define ATTR_NR_MAX 64

/** Names, and values where there are some; strings point into @copy. */
struct attr_list {
	char       *copy;
	int         nr;
	const char *names[ATTR_NR_MAX];
	const char *values[ATTR_NR_MAX];
};

static int
split(struct attr_list *l, const char *text, bool with_values)
{
	int i;

	l->copy = strdup(text);
	if (l->copy == NULL)
		return -DER_NOMEM;
	for (struct text_list each = {text, .dialect = TEXT_KEEPS_SPACES}; text_list_next(&each);) {
		char *p = l->copy + (each.item - text), *colon = with_values ? memchr(p, ':', each.len) : NULL;

		if (each.len == 0)
			continue;
		if (l->nr == ATTR_NR_MAX || (with_values && colon == NULL))
			return -DER_INVAL;
		p[each.len] = '\0';
		if (colon != NULL)
			*colon = '\0';
		for (i = 0; with_values && i < l->nr; i++)
			if (strcmp(l->names[i], p) == 0)
				return -DER_INVAL;
		l->names[l->nr] = p;
		l->values[l->nr++] = colon ? colon + 1 : NULL;
	}
	return l->nr > 0 ? 0 : -DER_INVAL;
}

/** A value is in base64, as in public DAOS, because it may be any bytes. "text" has it in readable form, if it is text. */
static json_t *
attr_json(const char *name, const char *value, size_t bytes)
{
	char   *base64;
	json_t *attr;

	if (ctl_json_is_legacy())
		return json_pack("{s:s, s:s%}", "name", name, "value", value, strnlen(value, bytes));
	base64 = malloc((bytes + 2) / 3 * 4 + 1);
	if (base64 == NULL)
		return NULL;
	EVP_EncodeBlock((unsigned char *)base64, (const unsigned char *)value, (int)bytes);
	attr = json_pack("{s:s, s:s, s:o*}", "name", name, "value", base64, "text", json_stringn(value, strnlen(value, bytes)));
	free(base64);
	return attr;
}

/** What a command prints. Public DAOS has a JSON form for each. */
enum attr_view {
	VIEW_NAMES, /**< list-attr: an array of names */
	VIEW_MAP,   /**< list-attr --verbose: an object that maps names to values */
	VIEW_LIST,  /**< get-attr: an array of attributes */
	VIEW_ONE,   /**< get-attr with one name: that attribute */
};

/** Takes @list, the array of names or attributes. */
static json_t *
view_json(enum attr_view view, json_t *list)
{
	json_t *doc, *attr;
	size_t  i;

	if (view == VIEW_NAMES || view == VIEW_LIST || ctl_json_is_legacy())
		return list;
	doc = view == VIEW_ONE ? json_incref(json_array_get(list, 0)) : json_object();
	for (i = 0; view == VIEW_MAP && (attr = json_array_get(list, i)) != NULL; i++)
		json_object_set(doc, json_string_value(json_object_get(attr, "name")), json_object_get(attr, "value"));
	json_decref(list);
	return doc;
}

/** Print names, with their values when wanted. */
static int
show(struct cli *cli, const struct attr_ops *ops, daos_handle_t hdl, const char *const *names, int nr, enum attr_view view,
     const char *what, const char *name)
{
	bool               values = view != VIEW_NAMES;
	struct text_table *t = values ? text_table_new(2, (const char *[]){"Name", "Value"})
				      : text_table_new(1, (const char *[]){"Name"});
	json_t            *doc = json_array();
	int                i, rc = 0;

	for (i = 0; i < nr && rc == 0; i++) {
		char  *value = NULL;
		size_t bytes = 0;

		if (values)
			rc = attr_get_value(ops, hdl, names[i], &value, &bytes);
		if (rc != 0)
			break;
		text_table_row(t, (const char *[]){names[i], value});
		json_array_append_new(doc, values ? attr_json(names[i], value, bytes) : json_string(names[i]));
		free(value);
	}
	if (rc == 0 && !cli->json) {
		printf("Attributes for %s %s:\n", what, name);
		text_table_print(t, stdout);
	}
	text_table_free(t);
	if (rc != 0) {
		json_decref(doc);
		return daos_cli_error(cli, "attribute", names[i], rc);
	}
	rc = daos_cli_json(cli, view_json(view, doc));
	return rc < 0 ? CLI_OK : rc;
}

static int
show_all(struct cli *cli, const struct attr_ops *ops, daos_handle_t hdl, enum attr_view view, const char *what, const char *name)
{
	const char **ptrs;
	char        *names;
	size_t       bytes;
	int          nr = 0, rc = attr_list_names(ops, hdl, &names, &bytes);

	if (rc != 0)
		return daos_cli_error(cli, "attributes of", name, rc);
	ptrs = calloc(bytes / 2 + 1, sizeof(*ptrs)); /* a name takes at least two bytes */
	for (char *p = names; ptrs != NULL && p < names + bytes && *p != '\0'; p += strlen(p) + 1)
		ptrs[nr++] = p;
	rc = ptrs != NULL ? show(cli, ops, hdl, ptrs, nr, view, what, name)
			  : daos_cli_error(cli, "attributes of", name, -DER_NOMEM);
	free(ptrs);
	free(names);
	return rc;
}

static int
change(struct cli *cli, enum attr_verb verb, const struct attr_ops *ops, daos_handle_t hdl, const struct attr_list *l)
{
	size_t sizes[ATTR_NR_MAX];
	int    i, rc;

	for (i = 0; i < l->nr; i++)
		sizes[i] = l->values[i] ? strlen(l->values[i]) : 0;
	rc = verb == ATTR_SET ? ops->set(hdl, l->nr, l->names, (const void *const *)l->values, sizes, NULL)
			      : ops->del(hdl, l->nr, l->names, NULL);
	if (rc != 0)
		return daos_cli_error(cli, "attribute", l->names[0], rc);
	rc = daos_cli_json(cli, json_null());
	return rc < 0 ? CLI_OK : rc;
}

int
attr_run_text(struct cli *cli, enum attr_verb verb, const struct attr_ops *ops, daos_handle_t hdl, const char *what,
	      const char *name, const char *text)
{
	struct attr_list l = {0};
	int              rc;

	if (verb == ATTR_LIST)
		return show_all(cli, ops, hdl, cli_has(cli, "verbose") ? VIEW_MAP : VIEW_NAMES, what, name);
	if (verb == ATTR_GET && text == NULL)
		return show_all(cli, ops, hdl, VIEW_LIST, what, name);
	rc = text == NULL ? -DER_INVAL : split(&l, text, verb == ATTR_SET);
	if (rc != 0)
		rc = cli_fail(cli, CLI_USAGE, rc, "expected %s, with at most %d keys",
			      verb == ATTR_SET ? "key:val[,key:val...], each key once" : "key[,key...]", ATTR_NR_MAX);
	else if (verb == ATTR_GET)
		rc = show(cli, ops, hdl, l.names, l.nr, l.nr == 1 ? VIEW_ONE : VIEW_LIST, what, name);
	else
		rc = change(cli, verb, ops, hdl, &l);
	free(l.copy);
	return rc;
}

int
attr_run(struct cli *cli, enum attr_verb verb, const struct attr_ops *ops, daos_handle_t hdl, const char *what, const char *name)
{
	struct daos_cli *s = cli->data;
	const char      *text = cli_has(cli, "attr") ? cli_get(cli, "attr") : cli_arg(cli, s->arg_first);

	if (cli_has(cli, "value") && (verb != ATTR_SET || text == NULL || text[0] == '\0'))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--value is valid only for set-attr with the name of one attribute");
	if (cli_has(cli, "value")) /* --attr=NAME --value=TEXT, the older form: the text is taken as it is */
		return change(cli, verb, ops, hdl,
			      &(struct attr_list){.nr = 1, .names = {text}, .values = {cli_get(cli, "value")}});
	return attr_run_text(cli, verb, ops, hdl, what, name, text);
}
