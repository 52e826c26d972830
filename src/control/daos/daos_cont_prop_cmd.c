/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container: properties, access control lists, owner. */
#include <daos_damage.h>
#include <daos_fs.h>
#include <stdlib.h>
#include <string.h>

#include "base/errno_map.h"
#include "base/prop_table.h"
#include "base/text_parse.h"
#include "base/util.h"
#include "control/common/ctl_acl.h"
#include "control/common/ctl_json.h"
#include "control/common/pool_print.h"
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_history_text.h"
#include "control/daos/daos_series.h"
#include "control/daos/daos_standby.h"

int
daos_errno_to_der(int err)
{
	return err == 0 ? 0 : daos_errno2der(err);
}

/* ---- properties ---- */

/** Terminates the next item of a list in place, and passes over empty ones. Returns NULL at the end. */
static char *
cut_item(char **rest)
{
	for (struct text_list l = {*rest}; text_list_next(&l);) {
		char *item = *rest + (l.item - *rest);

		if (l.len == 0)
			continue;
		item[l.len] = '\0';
		*rest += l.rest - *rest;
		return item;
	}
	return NULL;
}

static int
parse_one(struct cli *cli, const char *text, struct daos_prop_entry *entry)
{
	char                    name[64], values[512];
	const char             *colon = strchr(text, ':'), *inert;
	const struct prop_desc *desc;

	if (colon == NULL || colon - text >= (int)sizeof(name))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "'%s' is not a valid property: expected name:value", text);
	snprintf(name, sizeof(name), "%.*s", (int)(colon - text), text);
	desc = prop_desc_by_name(PROP_CONT, name);
	if (desc == NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "%s: no such property; `daos cont get-prop` lists them", name);
	entry->dpe_type = desc->type;
	if (prop_entry_from_text(desc, colon + 1, entry) != 0) {
		prop_desc_values(desc, values, sizeof(values));
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "%s: '%s' is not valid; expected %s", name, colon + 1, values);
	}
	inert = prop_entry_inert(desc, entry);
	if (inert != NULL)
		return cli_fail(cli, CLI_USAGE, -DER_NOTSUPPORTED, "%s: '%s' would have no effect in this version: %s", name,
				colon + 1, inert);
	return CLI_OK;
}

int
cont_props_parse(struct cli *cli, const char *text, daos_prop_t **ret_props)
{
	daos_prop_t *props = daos_prop_alloc(DAOS_PROP_ENTRIES_MAX_NR);
	char        *copy = strdup(text), *p, *rest = copy;
	uint32_t     i;
	int          rc = CLI_OK;

	if (props == NULL || copy == NULL) {
		daos_prop_free(props);
		free(copy);
		return cli_fail(cli, CLI_FAILED, -DER_NOMEM, "out of memory");
	}
	props->dpp_nr = 0;
	while (rc == CLI_OK && (p = cut_item(&rest)) != NULL) {
		if (props->dpp_nr == DAOS_PROP_ENTRIES_MAX_NR)
			rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "too many properties");
		else
			rc = parse_one(cli, p, &props->dpp_entries[props->dpp_nr]);
		for (i = 0; i < props->dpp_nr && rc == CLI_OK; i++)
			if (props->dpp_entries[i].dpe_type == props->dpp_entries[props->dpp_nr].dpe_type)
				rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "property %s is given twice", p);
		props->dpp_nr += rc == CLI_OK;
	}
	free(copy);
	if (rc == CLI_OK && props->dpp_nr == 0)
		rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "no properties given");
	if (rc != CLI_OK) {
		daos_prop_free(props);
		return rc;
	}
	*ret_props = props;
	return CLI_OK;
}

/** The list's entries of one kind as text: "A::OWNER@:rwdtTaAo, A:G:GROUP@:rwtT". */
static void
acl_text(struct daos_acl *acl, char *buf, size_t bytes)
{
	char **strs = NULL;
	size_t nr = 0, i, len = 0;

	buf[0] = '\0';
	if (acl == NULL || daos_acl_to_strs(acl, &strs, &nr) != 0)
		return;
	for (i = 0; i < nr; i++) {
		len += snprintf(buf + MIN_OF(len, bytes), bytes - MIN_OF(len, bytes), "%s%s", i ? ", " : "", strs[i]);
		free(strs[i]);
	}
	free(strs);
}

/** What public DAOS prints in JSON instead of a property's text: a number or a list. NULL: it prints the text. */
static json_t *
prop_typed_value(const struct daos_prop_entry *entry)
{
	static const uint32_t numbers[] = {DAOS_PROP_CO_ALLOCED_OID,  DAOS_PROP_CO_EC_CELL_SZ,      DAOS_PROP_CO_LAYOUT_VER,
					   DAOS_PROP_CO_SNAPSHOT_MAX, DAOS_PROP_CO_CSUM_CHUNK_SIZE, DAOS_PROP_CO_DEDUP_THRESHOLD};
	char                **aces = NULL;
	size_t                nr = 0;
	json_t               *list;

	for (size_t i = 0; i < ARRAY_NR(numbers); i++)
		if (entry->dpe_type == numbers[i])
			return json_integer((json_int_t)entry->dpe_val);
	if (entry->dpe_type != DAOS_PROP_CO_ACL || entry->dpe_val_ptr == NULL ||
	    daos_acl_to_strs(entry->dpe_val_ptr, &aces, &nr) != 0)
		return NULL;
	list = json_array();
	for (size_t i = 0; i < nr; i++) {
		json_array_append_new(list, json_string(aces[i]));
		free(aces[i]);
	}
	free(aces);
	return list;
}

static void
add_prop(json_t *doc, const struct prop_desc *desc, const struct daos_prop_entry *entry, bool typed)
{
	char    text[2 * DAOS_ACL_MAX_ACE_LEN] = ""; /* holds the largest access control list */
	json_t *prop;

	if (desc->kind == PROP_KIND_ACL)
		acl_text(entry->dpe_val_ptr, text, sizeof(text));
	else if (desc->kind == PROP_KIND_ROOTS || prop_entry_to_text(desc, entry, text, sizeof(text)) < 0)
		return;
	prop = json_pack("{s:s, s:s, s:s}", "value", text, "name", desc->name, "description", desc->title);
	if (typed && prop != NULL) {
		json_object_set(prop, "text", json_object_get(prop, "value"));
		json_object_set_new(prop, "value", prop_typed_value(entry) ?: json_string(text));
	}
	json_array_append_new(doc, prop);
}

static int
cmp_props(const void *a, const void *b)
{
	return strcmp(json_string_value(json_object_get(*(json_t *const *)a, "name")),
		      json_string_value(json_object_get(*(json_t *const *)b, "name")));
}

/** By name, as people look them up; the long ACL last. */
static json_t *
sorted(json_t *doc)
{
	size_t   nr = json_array_size(doc), i;
	json_t **items = calloc(nr + 1, sizeof(*items)), *out = json_array();

	for (i = 0; items != NULL && i < nr; i++)
		items[i] = json_array_get(doc, i);
	if (items != NULL)
		qsort(items, nr, sizeof(*items), cmp_props);
	for (i = 0; items != NULL && i < nr; i++)
		if (strcmp(json_string_value(json_object_get(items[i], "name")), "acl") != 0)
			json_array_append(out, items[i]);
	for (i = 0; items != NULL && i < nr; i++)
		if (strcmp(json_string_value(json_object_get(items[i], "name")), "acl") == 0)
			json_array_append(out, items[i]);
	free(items);
	json_decref(doc);
	return out;
}

/** Which properties: those named, or all. */
static int
wanted(struct cli *cli, const char *names, daos_prop_t **ret_props)
{
	uint32_t                nr, i;
	const struct prop_desc *table = prop_table(PROP_CONT, &nr);
	daos_prop_t            *props = daos_prop_alloc(nr);
	char                   *copy = names ? strdup(names) : NULL, *p, *rest = copy;
	int                     rc = CLI_OK;

	if (props == NULL)
		return cli_fail(cli, CLI_FAILED, -DER_NOMEM, "out of memory");
	props->dpp_nr = 0;
	for (i = 0; names == NULL && i < nr; i++)
		props->dpp_entries[props->dpp_nr++].dpe_type = table[i].type;
	while (rc == CLI_OK && (p = cut_item(&rest)) != NULL) {
		const struct prop_desc *desc = prop_desc_by_name(PROP_CONT, p);

		if (desc == NULL || props->dpp_nr == nr)
			rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "%s: no such property", p);
		else
			props->dpp_entries[props->dpp_nr++].dpe_type = desc->type;
	}
	free(copy);
	if (rc != CLI_OK)
		daos_prop_free(props);
	else
		*ret_props = props;
	return rc;
}

/** Those that public DAOS lacks, where they are set. An earlier release does not know them. */
static int
add_extras(daos_handle_t coh, daos_prop_t *props)
{
	uint32_t                nr;
	const struct prop_desc *table = prop_extras(PROP_CONT, &nr);
	daos_prop_t            *extras = daos_prop_alloc(nr);
	int                     rc;

	if (extras == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++)
		extras->dpp_entries[i].dpe_type = table[i].type;
	rc = daos_cont_query(coh, NULL, extras, NULL);
	if (rc == 0)
		rc = prop_list_add_extras(PROP_CONT, props, extras);
	daos_prop_free(extras);
	return rc == -DER_INVAL ? 0 : rc;
}

static const char *
prop_arg(struct cli *cli)
{
	struct daos_cli *s = cli->data;

	if (cli_has(cli, "properties"))
		return cli_get(cli, "properties");
	return cli_has(cli, "prop") ? cli_get(cli, "prop") : cli_arg(cli, s->arg_first);
}

/** Replaces the service's status in @prop, which knows nothing of unreadable data. */
static void
status_examine(const struct daos_cli *s, json_t *prop)
{
	const char *status = daos_health_str(daos_cont_examine(s->poh, s->coh, DAOS_HEALTH_QUICK));

	json_object_set_new(prop, "value", json_string(status));
	if (json_object_get(prop, "text") != NULL)
		json_object_set_new(prop, "text", json_string(status));
}

static int
get_prop(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	daos_prop_t     *props = NULL;
	json_t          *doc;
	char             title[256];
	uint32_t         i;
	int              rc = wanted(cli, prop_arg(cli), &props);

	if (rc != CLI_OK)
		return rc;
	rc = daos_cont_query(s->coh, NULL, props, NULL);
	if (rc == 0 && prop_arg(cli) == NULL)
		rc = add_extras(s->coh, props);
	if (rc != 0) {
		daos_prop_free(props);
		return daos_cli_error(cli, "properties of container", s->cont, rc);
	}
	doc = json_array();
	for (i = 0; i < props->dpp_nr; i++) {
		const struct prop_desc *desc = prop_desc_by_type(props->dpp_entries[i].dpe_type);

		if (desc != NULL)
			add_prop(doc, desc, &props->dpp_entries[i], cli->json && !ctl_json_is_legacy());
		if (props->dpp_entries[i].dpe_type == DAOS_PROP_CO_STATUS)
			status_examine(s, json_array_get(doc, json_array_size(doc) - 1));
	}
	daos_prop_free(props);
	doc = sorted(doc);
	snprintf(title, sizeof(title), "Properties for container %s", s->cont);
	if (!cli->json)
		props_print(title, doc, stdout);
	rc = daos_cli_json(cli, doc);
	return rc < 0 ? CLI_OK : rc;
}

int
cont_run_get_prop(struct cli *cli)
{
	int rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, DAOS_COO_RO | DAOS_COO_RO_MDSTATS);

	if (rc == CLI_OK)
		rc = get_prop(cli);
	daos_cli_close(cli);
	return rc;
}

static int
set_prop(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	daos_prop_t     *props = NULL;
	enum daos_health health = DAOS_HEALTH_HEALTHY;
	int              rc, err;

	if (prop_arg(cli) == NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify the properties as name:value[,name:value...]");
	rc = cont_props_parse(cli, prop_arg(cli), &props);
	if (rc != CLI_OK)
		return rc;
	err = daos_cont_set_prop(s->coh, props, NULL);
	if (err == 0 && daos_prop_entry_get(props, DAOS_PROP_CO_STATUS) != NULL)
		err = daos_cont_confirm_health(s->poh, s->coh, &health);
	/* This is no error, because recovery scripts set the status before they restore the files. */
	if (health == DAOS_HEALTH_DAMAGED)
		fprintf(stderr,
			"Container %s stays UNCLEAN until you restore or delete what `daos container list-damaged` names, "
			"or run `daos container accept-loss`\n",
			s->cont);
	if (err != 0 && history_is_named(props)) {
		daos_prop_free(props);
		return history_explain_setting(cli, err);
	}
	daos_prop_free(props);
	if (err == -DER_DATA_LOSS)
		return cli_fail(
			cli, CLI_FAILED, err,
			"container %s may have lost data, and stays UNCLEAN until an administrator runs `dmg pool accept-loss "
			"%s`; `daos container list-damaged` shows what is affected",
			s->cont, s->pool);
	if (err == -DER_RF)
		return cli_fail(
			cli, CLI_FAILED, err,
			"container %s stays UNCLEAN while some of its data waits for excluded ranks; see `dmg pool query %s`",
			s->cont, s->pool);
	if (err != 0)
		return daos_cli_error(cli, "properties of container", s->cont, err);
	if (!cli->json)
		printf("Properties were successfully set\n");
	return cli->json && cli_json_out(cli, NULL, NULL, 0) != 0 ? CLI_FAILED : CLI_OK;
}

int
cont_run_set_prop(struct cli *cli)
{
	int rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, DAOS_COO_RW);

	if (rc == CLI_OK)
		rc = set_prop(cli);
	daos_cli_close(cli);
	return rc;
}

/* ---- ACL and owner ---- */

int
cont_acl_from_options(struct cli *cli, struct daos_acl **ret_acl)
{
	const char **strings;
	json_t      *entries;
	int          err, rc = ctl_acl_from_options(cli, CTL_ACL_CONT, &entries);

	if (rc != CLI_OK)
		return rc;
	strings = ctl_acl_strings(entries);
	err = strings != NULL ? daos_acl_from_strs(strings, json_array_size(entries), ret_acl) : -DER_NOMEM;
	free(strings);
	json_decref(entries);
	return err == 0 ? CLI_OK : cli_fail(cli, CLI_FAILED, err, "access control list: %s", d_errdesc(err));
}

static int
print_acl(struct cli *cli, daos_prop_t *prop)
{
	struct daos_prop_entry *acl = daos_prop_entry_get(prop, DAOS_PROP_CO_ACL);
	struct daos_prop_entry *user = daos_prop_entry_get(prop, DAOS_PROP_CO_OWNER);
	struct daos_prop_entry *group = daos_prop_entry_get(prop, DAOS_PROP_CO_OWNER_GROUP);
	struct daos_cli        *s = cli->data;
	json_t                 *list, *doc;
	char                  **strs = NULL;
	size_t                  nr = 0;
	int                     rc = acl != NULL && acl->dpe_val_ptr != NULL ? daos_acl_to_strs(acl->dpe_val_ptr, &strs, &nr) : 0;

	if (rc != 0)
		return daos_cli_error(cli, "access control list of container", s->cont, rc);
	list = json_array();
	for (size_t i = 0; i < nr; i++) {
		/* A program may have stored a name that is not UTF-8. Only JSON cannot show it. */
		if (json_array_append_new(list, cli->json ? json_string(strs[i]) : json_string_nocheck(strs[i])) != 0)
			rc = -DER_INVAL;
		free(strs[i]);
	}
	free(strs);
	doc = json_pack("{s:o, s:s, s:s}", "entries", list, "owner_user", user ? user->dpe_str : "", "owner_group",
			group ? group->dpe_str : "");
	if (rc == 0 && doc != NULL)
		rc = ctl_acl_print(cli, doc);
	else
		rc = cli_fail(cli, CLI_FAILED, -DER_INVAL, "the access control list of %s has a name that is not UTF-8", s->cont);
	json_decref(doc);
	return rc;
}

int
cont_run_get_acl(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	daos_prop_t     *prop = NULL;
	int              err, rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, DAOS_COO_RO | DAOS_COO_RO_MDSTATS);

	if (rc == CLI_OK) {
		err = daos_cont_get_acl(s->coh, &prop, NULL);
		rc = err ? daos_cli_error(cli, "access control list of container", s->cont, err) : print_acl(cli, prop);
		daos_prop_free(prop);
	}
	daos_cli_close(cli);
	return rc;
}

int
cont_run_overwrite_acl(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	struct daos_acl *acl = NULL;
	int              err, rc;

	if (!cli_has(cli, "acl-file"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "option --acl-file is required");
	rc = cont_acl_from_options(cli, &acl);
	if (rc != CLI_OK)
		return rc;
	rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, DAOS_COO_RW);
	if (rc == CLI_OK) {
		err = daos_cont_overwrite_acl(s->coh, acl, NULL);
		rc = err != 0 ? daos_cli_error(cli, "access control list of container", s->cont, err) : daos_cli_done(cli);
	}
	daos_acl_free(acl);
	daos_cli_close(cli);
	return rc;
}

/** What the list is now. */
static int
show_acl(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	daos_prop_t     *prop = NULL;
	int              err = daos_cont_get_acl(s->coh, &prop, NULL), rc;

	rc = err ? daos_cli_error(cli, "access control list of container", s->cont, err) : print_acl(cli, prop);
	daos_prop_free(prop);
	return rc;
}

int
cont_run_update_acl(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	struct daos_acl *acl = NULL;
	int              err, rc = cont_acl_from_options(cli, &acl);

	if (rc != CLI_OK)
		return rc;
	rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, DAOS_COO_RW);
	if (rc == CLI_OK) {
		err = daos_cont_update_acl(s->coh, acl, NULL);
		if (err == -DER_INVAL) /* the entries themselves are valid */
			rc = cli_fail(cli, CLI_FAILED, err, "container %s: " CTL_ACL_FULL_TEXT, s->cont);
		else
			rc = err != 0 ? daos_cli_error(cli, "access control list of container", s->cont, err) : show_acl(cli);
	}
	daos_acl_free(acl);
	daos_cli_close(cli);
	return rc;
}

int
cont_run_delete_acl(struct cli *cli)
{
	struct daos_cli             *s = cli->data;
	enum daos_acl_principal_type type;
	char                        *name = NULL;
	int                          err = daos_acl_principal_from_str(cli_get(cli, "principal"), &type, &name), rc;

	if (err != 0)
		return cli_fail(cli, CLI_USAGE, err,
				"--principal=%s: expected a principal such as u:bob@, g:staff@, OWNER@, GROUP@ or EVERYONE@",
				cli_get(cli, "principal"));
	rc = ctl_acl_option_once(cli, "principal");
	if (rc == CLI_OK)
		rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, DAOS_COO_RW);
	if (rc == CLI_OK) {
		err = daos_cont_delete_acl(s->coh, type, name, NULL);
		rc = err != 0 ? daos_cli_error(cli, "access control list of container", s->cont, err) : show_acl(cli);
	}
	free(name);
	daos_cli_close(cli);
	return rc;
}

/** "u", "u@": "u@". */
static char *
principal(const char *name, char buf[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN])
{
	if (name == NULL)
		return NULL;
	snprintf(buf, DAOS_ACL_MAX_PRINCIPAL_BUF_LEN, "%s%s", name, strchr(name, '@') == NULL ? "@" : "");
	return buf;
}

/** Numbers for files, which names that this machine does not know cannot give. @ret_id stays -1 without. An exit code. */
static int
parse_id(struct cli *cli, const char *opt, bool wanted, uint32_t *ret_id)
{
	const char *text = cli_get(cli, opt);
	char       *end;

	if (text == NULL && !wanted)
		return CLI_OK;
	if (text == NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"the container has files, so --no-check also requires --%s, the numeric ID of their owner", opt);
	if (!cli_has(cli, "no-check"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s requires --no-check; otherwise the ID is looked up by name", opt);
	*ret_id = (uint32_t)strtoul(text, &end, 10);
	return text[0] >= '0' && text[0] <= '9' && *end == '\0'
		       ? CLI_OK
		       : cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s is not a number", opt, text);
}

/** The owner of a container with files owns its root directory, too. */
static int
set_owner(struct cli *cli, char *user, char *group)
{
	struct daos_cli *s = cli->data;
	daos_prop_t     *prop = daos_prop_alloc(1);
	uint32_t         uid = UINT32_MAX, gid = UINT32_MAX;
	bool             no_check = cli_has(cli, "no-check"), posix;
	int              err, rc;

	if (prop == NULL)
		return cli_fail(cli, CLI_FAILED, -DER_NOMEM, "out of memory");
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
	err = daos_cont_query(s->coh, NULL, prop, NULL);
	posix = err == 0 && prop->dpp_entries[0].dpe_val == DAOS_PROP_CO_LAYOUT_POSIX;
	daos_prop_free(prop);
	if (err != 0)
		return daos_cli_error(cli, "container", s->cont, err);
	rc = parse_id(cli, "uid", posix && no_check && user != NULL, &uid);
	if (rc == CLI_OK)
		rc = parse_id(cli, "gid", posix && no_check && group != NULL, &gid);
	if (rc != CLI_OK)
		return rc;
	if (posix)
		err = daos_errno_to_der(dfs_cont_set_owner(s->coh, user, uid, group, gid));
	else
		err = no_check ? daos_cont_set_owner_no_check(s->coh, user, group, NULL)
			       : daos_cont_set_owner(s->coh, user, group, NULL);
	return err != 0 ? daos_cli_error(cli, "owner of container", s->cont, err) : CLI_OK;
}

int
cont_run_set_owner(struct cli *cli)
{
	char             user_buf[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN], group_buf[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN];
	char            *user = principal(cli_get(cli, "user"), user_buf), *group = principal(cli_get(cli, "group"), group_buf);
	struct daos_cli *s = cli->data;
	int              rc;

	if (user == NULL && group == NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify --user, --group or both");
	rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, DAOS_COO_RW);
	if (rc == CLI_OK)
		rc = set_owner(cli, user, group);
	if (rc == CLI_OK && !cli->json)
		printf("Successfully set owner for container %s\n", s->cont);
	if (rc == CLI_OK)
		rc = daos_cli_done(cli);
	daos_cli_close(cli);
	return rc;
}

/** A follower's copy admits one writer, which must ask for that role. */
static int
open_to_set_key(struct cli *cli)
{
	struct daos_cli    *s = cli->data;
	struct cont_copy_df state;
	int                 rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, DAOS_COO_RW);

	if (rc != CLI_OK || standby_state_read(s->coh, &state) != 0)
		return rc;
	(void)daos_cont_close(s->coh, NULL);
	s->coh = DAOS_HDL_INVAL;
	rc = daos_cont_open(s->poh, s->cont, DAOS_COO_RW | CONT_OPEN_COPY_WRITER, &s->coh, NULL, NULL);
	if (rc == -DER_BUSY)
		return cli_fail(cli, CLI_FAILED, rc, "container %s is a copy that is being written: stop its follower first",
				s->cont);
	return rc == 0 ? CLI_OK : daos_cli_error(cli, "container", s->cont, rc);
}

int
cont_run_set_key(struct cli *cli)
{
	const char      *file = cli_get(cli, "key-file"), *command = cli_get(cli, "key-command");
	struct daos_cli *s = cli->data;
	daos_epoch_t     followed;
	int              rc, err;

	if ((file == NULL) == (command == NULL))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify either --key-file or --key-command");
	rc = open_to_set_key(cli);
	err = rc == CLI_OK ? daos_cont_set_key(s->coh, file, command, NULL) : 0;
	if (err == -DER_NOTAPPLICABLE)
		rc = cli_fail(cli, CLI_FAILED, err,
			      "container %s is not encrypted; encryption can only be enabled when a container is created", s->cont);
	else if (err == -DER_NO_PERM)
		rc = cli_fail(cli, CLI_FAILED, err,
			      "the secret of container %s was not changed: this requires the current secret (DAOS_KEY_FILE or "
			      "DAOS_KEY_COMMAND), a new secret of 32 to 4096 bytes that is the same each time, permission to "
			      "change the owner, and that "
			      "the history is not locked",
			      s->cont);
	else if (err != 0)
		rc = daos_cli_error(cli, "key of container", s->cont, err);
	if (rc == CLI_OK && series_oldest(s->coh, SERIES_OF_FOLLOWERS, &followed) == 0 && followed != 0)
		fprintf(stderr,
			"Warning: the copies of its followers keep their secrets. Change those before you discard the old one\n");
	if (rc == CLI_OK && !cli->json)
		printf("Successfully changed the secret of container %s\n", s->cont);
	if (rc == CLI_OK)
		rc = daos_cli_done(cli);
	daos_cli_close(cli);
	return rc;
}
