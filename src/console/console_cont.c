/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Containers: list, make, look at, change, destroy. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <daos_damage.h>
#include <daos_errno.h>
#include <daos_security.h>

#include "base/errno_map.h"
#include "base/prop_table.h"
#include "console/console_open.h"
#include "console/console_ops.h"
#include "cli/cli_text.h"
#include "control/common/ctl_acl.h"
#include "control/pki/ctl_password.h"

#define CONT_MAX 65536

/* ---- list ---- */

static json_t *
cont_json(const struct daos_pool_cont_info *info)
{
	char uuid[37];

	uuid_unparse_lower(info->pci_uuid, uuid);
	return json_pack("{s:s, s:s}", "uuid", uuid, "label", info->pci_label);
}

/** @nr: how many there were a moment ago. */
static int
list_conts(daos_handle_t poh, daos_size_t nr, json_t *list)
{
	struct daos_pool_cont_info *all = calloc(nr + 1, sizeof(*all));
	int                         rc = all == NULL ? -DER_NOMEM : daos_pool_list_cont(poh, &nr, all, NULL);

	for (daos_size_t i = 0; rc == 0 && i < nr; i++)
		json_array_append_new(list, cont_json(&all[i]));
	free(all);
	return rc;
}

/** Returns the sum of the @hosts' answers for the container @uuid, or NULL if a host has not answered. */
static json_t *
size_of(json_t *hosts, const char *uuid)
{
	json_int_t  sum = 0;
	const char *addr;
	json_t     *host;

	json_object_foreach(hosts, addr, host) {
		const json_t *sizes = json_object_get(host, "sizes");

		if (sizes == NULL)
			return NULL;
		sum += json_integer_value(json_object_get(sizes, uuid));
	}
	return json_integer(sum);
}

/** Adds "bytes" to each container of @list. The list is useful without them too. */
static void
add_sizes(struct console *con, daos_handle_t poh, json_t *list)
{
	daos_pool_info_t info = {0};
	char             uuid[37], error[CON_ERROR_BYTES];
	json_t          *request, *hosts = NULL, *cont;
	size_t           i;

	if (json_array_size(list) == 0 || daos_pool_query(poh, NULL, &info, NULL, NULL) != 0)
		return;
	uuid_unparse_lower(info.pi_uuid, uuid);
	request = json_pack("{s:s}", "pool", uuid);
	if (con_call_hosts(con, "Joined", "host/cont-sizes", request, &hosts, error) == 0)
		json_array_foreach(list, i, cont)
			json_object_set_new(cont, "bytes", size_of(hosts, json_string_value(json_object_get(cont, "uuid"))));
	json_decref(hosts);
	json_decref(request);
}

int
con_run_cont_list(struct con_req *r)
{
	const char      *pool = con_arg(r, "pool");
	struct con_place p;
	json_t          *list = json_array();
	daos_size_t      nr = 0;
	int              rc = con_open_pool(r, pool, DAOS_PC_RO, &p);

	if (rc == 0) {
		do { /* others may be made between counting and listing */
			rc = daos_pool_list_cont(p.poh, &nr, NULL, NULL);
			if (rc == 0)
				rc = list_conts(p.poh, MIN_OF(nr + 16, CONT_MAX), list);
		} while (rc == -DER_TRUNC && nr < CONT_MAX);
		if (rc != 0)
			rc = con_fail_der(r, pool, rc);
		else
			add_sizes(r->con, p.poh, list);
	}
	con_close(&p);
	r->out = json_pack("{s:o}", "containers", list);
	return rc;
}

/* ---- properties ---- */

/** {"rd_fac": "1"} as libdaos takes it; daos_prop_free(). NULL without any. */
static int
parse_props(struct con_req *r, const json_t *wanted, daos_prop_t **ret_props)
{
	daos_prop_t *props = json_object_size(wanted) > 0 ? daos_prop_alloc((uint32_t)json_object_size(wanted)) : NULL;
	const char  *name;
	json_t      *value;
	uint32_t     nr = 0;

	*ret_props = props;
	json_object_foreach((json_t *)wanted, name, value) {
		const struct prop_desc *desc = prop_desc_by_name(PROP_CONT, name);
		const char             *text = json_string_value(value), *inert;
		char                    values[512];

		if (desc == NULL || text == NULL)
			return con_fail(r, -DER_INVAL, "%.100s: containers have no such property", name);
		props->dpp_entries[nr].dpe_type = desc->type;
		if (prop_entry_from_text(desc, text, &props->dpp_entries[nr]) != 0) {
			prop_desc_values(desc, values, sizeof(values));
			return con_fail(r, -DER_INVAL, "%s: '%.200s' is not valid; expected %s", desc->title, text, values);
		}
		inert = prop_entry_inert(desc, &props->dpp_entries[nr++]);
		if (inert != NULL)
			return con_fail(r, -DER_INVAL, "%s: '%.200s' would have no effect: %s", desc->title, text, inert);
	}
	return 0;
}

static json_t *
acl_json(struct daos_acl *acl)
{
	json_t *list = json_array();
	char  **strs;
	size_t  nr;

	if (acl == NULL || daos_acl_to_strs(acl, &strs, &nr) != 0)
		return list;
	for (size_t i = 0; i < nr; i++) {
		json_array_append_new(list, json_string(strs[i]));
		free(strs[i]);
	}
	free(strs);
	return list;
}

void
con_add_choices(json_t *prop, const struct prop_desc *desc)
{
	if (desc->form != PROP_FORM_WORD)
		return;
	json_object_set_new(prop, "choices", json_array());
	for (const struct prop_word *word = desc->words; word->word != NULL; word++)
		json_array_append_new(json_object_get(prop, "choices"), json_string(word->word));
}

/** One property into "properties", or "acl". */
static void
add_prop(json_t *doc, const struct con_place *p, const struct daos_prop_entry *entry)
{
	const struct prop_desc *desc = prop_desc_by_type(entry->dpe_type);
	char                    text[4096];

	if (desc->kind == PROP_KIND_ACL) {
		json_object_set_new(doc, "acl", acl_json(entry->dpe_val_ptr));
	} else if (desc->kind != PROP_KIND_ROOTS && prop_entry_to_text(desc, entry, text, sizeof(text)) >= 0) {
		json_t *prop = json_pack("{s:s, s:s, s:s, s:b}", "name", desc->name, "description", desc->title, "value", text,
					 "fixed", (desc->flags & (PROP_SERVICE | PROP_CREATE | PROP_OWNED)) != 0);

		if (entry->dpe_type == DAOS_PROP_CO_STATUS)
			json_object_set_new(prop, "value",
					    json_string(daos_health_str(daos_cont_examine(p->poh, p->coh, DAOS_HEALTH_QUICK))));
		con_add_choices(prop, desc);
		json_array_append_new(json_object_get(doc, "properties"), prop);
	}
}

static int
describe(struct con_req *r, const struct con_place *p, bool with_acl)
{
	uint32_t                nr;
	const struct prop_desc *table = prop_table(PROP_CONT, &nr);
	daos_prop_t            *props = daos_prop_alloc(nr);
	daos_cont_info_t        info = {0};
	char                    uuid[37];
	int                     rc;

	if (props == NULL)
		return -DER_NOMEM;
	props->dpp_nr = 0;
	for (uint32_t i = 0; i < nr; i++)
		if (with_acl || table[i].kind != PROP_KIND_ACL)
			props->dpp_entries[props->dpp_nr++].dpe_type = table[i].type;
	rc = daos_cont_query(p->coh, &info, props, NULL);
	if (rc == 0) {
		uuid_unparse_lower(info.ci_uuid, uuid);
		r->out = json_pack("{s:s, s:i, s:b, s:[], s:n}", "uuid", uuid, "snapshots", (int)info.ci_nsnapshots, "posix",
				   prop_list_num(props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX, "properties",
				   "acl");
		for (uint32_t i = 0; i < props->dpp_nr; i++)
			add_prop(r->out, p, &props->dpp_entries[i]);
	}
	daos_prop_free(props);
	return rc == 0 ? 0 : con_fail_der(r, con_arg(r, "cont"), rc);
}

int
con_run_cont_get(struct con_req *r)
{
	struct con_place p;
	int              rc = con_open_cont(r, con_arg(r, "pool"), con_arg(r, "cont"), DAOS_COO_RO | DAOS_COO_RO_MDSTATS, &p);

	if (rc == 0)
		rc = describe(r, &p, true);
	if (rc == -DER_NO_PERM && p.cont_open) /* a user may be allowed to read the files, but not the access list */
		rc = describe(r, &p, false);
	con_close(&p);
	return rc;
}

/* ---- changes ---- */

/** {"pool", "label", "properties": {name: value}} */
int
con_run_cont_create(struct con_req *r)
{
	const char      *label = con_text(r, "label");
	struct con_place p = {0};
	daos_prop_t     *props = NULL;
	dfs_attr_t       attr = {0};
	int              rc, err;

	if (!text_is_label(label))
		return con_fail(r, -DER_INVAL, "'%.200s' is not a label: use 1 to 127 letters, digits and ._:- but not a UUID",
				label);
	rc = parse_props(r, json_object_get(r->in, "properties"), &props);
	if (rc == 0)
		rc = con_open_pool(r, con_text(r, "pool"), DAOS_PC_RW, &p);
	if (rc == 0) {
		attr.da_props = props;
		err = dfs_cont_create_with_label(p.poh, label, &attr, NULL, NULL, NULL);
		if (err == EINVAL && props != NULL)
			rc = con_fail(r, -DER_INVAL, "%s: the pool cannot provide these properties: each replica needs a node",
				      label);
		else if (err != 0)
			rc = con_fail_errno(r, label, err);
	}
	con_close(&p);
	daos_prop_free(props);
	return rc;
}

static int
parse_acl_entry(struct con_req *r, const char *text, struct daos_acl **ret_acl)
{
	json_t *given = json_pack("[s]", text), *entries;
	char    why[CTL_ACL_WHY_BYTES];
	int     rc = ctl_acl_check(given, CTL_ACL_CONT, &entries, why);

	json_decref(given);
	if (rc != 0)
		return con_fail(r, rc, "invalid access control entry: %s", why);
	text = json_string_value(json_array_get(entries, 0));
	rc = daos_acl_from_strs(&text, 1, ret_acl);
	json_decref(entries);
	return rc;
}

static int
set_acl(struct con_req *r, daos_handle_t coh)
{
	const char                  *entry = con_text(r, "acl_entry"), *gone = con_text(r, "acl_remove");
	enum daos_acl_principal_type type;
	struct daos_acl             *acl = NULL;
	char                        *name = NULL;
	int                          rc = 0;

	if (entry[0] != '\0') {
		rc = parse_acl_entry(r, entry, &acl);
		if (rc != 0)
			return rc;
		rc = daos_cont_update_acl(coh, acl, NULL);
		daos_acl_free(acl);
	}
	if (rc == 0 && gone[0] != '\0') {
		if (daos_acl_principal_from_str(gone, &type, &name) != 0)
			return con_fail(r, -DER_INVAL, "'%.200s' is not a valid principal", gone);
		rc = daos_cont_delete_acl(coh, type, name, NULL);
		free(name);
	}
	return rc == 0 ? 0 : con_fail_der(r, con_text(r, "cont"), rc);
}

/** {"pool", "cont", "properties": {name: value}, "acl_entry": "A::bob@:rw", "acl_remove": "u:bob@"}: any of the last three */
int
con_run_cont_set(struct con_req *r)
{
	const char      *cont = con_text(r, "cont");
	struct con_place p = {0};
	daos_prop_t     *props = NULL;
	int              rc = parse_props(r, json_object_get(r->in, "properties"), &props);

	if (rc == 0)
		rc = con_open_cont(r, con_text(r, "pool"), cont, DAOS_COO_RW, &p);
	if (rc == 0 && props != NULL) {
		rc = daos_cont_set_prop(p.coh, props, NULL);
		rc = rc == 0 ? 0 : con_fail_der(r, cont, rc);
	}
	if (rc == 0)
		rc = set_acl(r, p.coh);
	con_close(&p);
	daos_prop_free(props);
	return rc;
}

/**
 * {"pool", "cont", "owner"}: adds the administrator to the container's access list, in the name of its owner. This is no new
 * privilege, because an administrator can create a console user with the owner's name.
 */
int
con_run_cont_grant(struct con_req *r)
{
	struct con_session *admin = r->session, *owner;
	const char         *name = con_text(r, "owner");
	int                 rc;

	if (!ctl_user_name_ok(name))
		return con_fail(r, -DER_INVAL, "'%.100s' is not a user name", name);
	rc = con_login_as(r->con, name, false, NULL, &owner);
	if (rc != 0)
		return rc;
	json_object_del(r->in, "properties");
	json_object_del(r->in, "acl_remove");
	json_object_set_new(r->in, "acl_entry", json_sprintf("A::%s@:rwdtTaAo", admin->user));
	r->session = owner;
	rc = con_run_cont_set(r);
	r->session = admin;
	con_logout(r->con, owner);
	con_session_put(r->con, owner);
	return rc;
}

int
con_run_cont_destroy(struct con_req *r)
{
	const char      *cont = con_arg(r, "cont");
	struct con_place p;
	int              rc = con_open_pool(r, con_arg(r, "pool"), DAOS_PC_RW, &p);

	if (rc == 0 && cont[0] == '\0')
		rc = con_fail(r, -DER_INVAL, "which container?");
	if (rc == 0) {
		rc = daos_cont_destroy(p.poh, cont, strcmp(con_arg(r, "force"), "1") == 0, NULL);
		if (rc == -DER_BUSY)
			con_fail(r, rc, "%s is in use: programs or mounts have it open", cont);
		else if (rc != 0)
			con_fail_der(r, cont, rc);
	}
	con_close(&p);
	return rc;
}
