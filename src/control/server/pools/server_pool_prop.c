/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <daos_errno.h>
#include <daos_security.h>
#include <stdlib.h>
#include <string.h>

#include "base/prop_table.h"
#include "cli/cli_text.h"
#include "control/common/ctl_acl.h"
#include "control/server/server_resend.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/pools/server_known.h"
#include "control/server/pools/server_pool_call.h"
#include "drpc/drpc_modules.h"

/** One property into the next place. */
static int
parse_prop(const json_t *p, struct pool_props *props, struct answer *a)
{
	const char             *text = db_str(p, "value"), *inert;
	const struct prop_desc *d = prop_desc_by_name(PROP_POOL, db_str(p, "name"));
	struct daos_prop_entry  e = {0};
	Mgmt__PoolProperty     *to = &props->props[props->nr];
	char                    values[512];
	size_t                  i;

	if (d == NULL || props->nr == DAOS_PROP_ENTRIES_MAX_NR)
		return answer_fail(a, -DER_INVAL, "%s: no such pool property; `dmg pool get-prop` lists them", db_str(p, "name"));
	for (i = 0; i < props->nr; i++)
		if (props->props[i].number == d->type)
			return answer_fail(a, -DER_INVAL, "%s is given twice", d->name);
	e.dpe_type = d->type;
	if (prop_entry_from_text(d, text, &e) != 0) {
		prop_desc_values(d, values, sizeof(values));
		return answer_fail(a, -DER_INVAL, "%s: '%s' is not valid; expected %s", d->name, text, values);
	}
	inert = prop_entry_inert(d, &e);
	if (inert != NULL)
		return answer_fail(a, -DER_NOTSUPPORTED, "%s: '%s' would have no effect in this version: %s", d->name, text, inert);
	mgmt__pool_property__init(to);
	to->number = d->type;
	if (d->kind == PROP_KIND_NUM) {
		to->value_case = MGMT__POOL_PROPERTY__VALUE_NUMVAL;
		to->numval = e.dpe_val;
	} else {
		snprintf(props->text[props->nr], sizeof(props->text[0]), "%s", text);
		to->value_case = MGMT__POOL_PROPERTY__VALUE_STRVAL;
		to->strval = props->text[props->nr];
		prop_entry_fini(&e);
	}
	props->ptrs[props->nr++] = to;
	return 0;
}

int
pool_props_parse(const json_t *req, struct pool_props *props, struct answer *a)
{
	const json_t *list = json_object_get(req, "properties"), *p;
	size_t        i;
	int           rc = 0;

	props->nr = 0;
	for (i = 0; rc == 0 && i < json_array_size(list); i++) {
		p = json_array_get(list, i);
		rc = parse_prop(p, props, a);
	}
	return rc;
}

void
pool_props_complete(const json_t *defaults, struct pool_props *props)
{
	const json_t *list = json_object_get(defaults, "properties");
	struct answer left_out = {0};

	for (size_t i = 0; i < json_array_size(list); i++)
		(void)parse_prop(json_array_get(list, i), props, &left_out);
}

/* ---- properties ---- */

static json_t *
prop_json(const Mgmt__PoolProperty *p)
{
	const struct prop_desc *d = prop_desc_by_type(p->number);
	struct daos_prop_entry  e = {.dpe_type = p->number};
	char                    text[1024] = "";
	json_t                 *doc;

	if (d == NULL)
		return NULL;
	if (p->value_case == MGMT__POOL_PROPERTY__VALUE_STRVAL) {
		snprintf(text, sizeof(text), "%s", p->strval);
	} else {
		e.dpe_val = p->numval;
		if (prop_entry_to_text(d, &e, text, sizeof(text)) < 0)
			return NULL;
	}
	doc = json_pack("{s:s, s:s, s:s}", "name", d->name, "description", d->title, "value", text);
	if (d->kind == PROP_KIND_NUM && (d->form == PROP_FORM_PLAIN || d->form == PROP_FORM_BYTES || d->form == PROP_FORM_PERCENT ||
					 d->form == PROP_FORM_LEVEL || d->form == PROP_FORM_SECONDS))
		json_object_set_new(doc, "number", json_integer((json_int_t)e.dpe_val)); /* the text may be rounded */
	return doc;
}

int
method_pool_get_prop(struct server *srv, json_t *req, struct answer *a)
{
	Mgmt__PoolGetPropReq   msg = MGMT__POOL_GET_PROP_REQ__INIT;
	Mgmt__PoolGetPropResp *resp;
	uint32_t               numbers[DAOS_PROP_ENTRIES_MAX_NR];
	struct pool_call       c;
	json_t                *name, *one;
	size_t                 i;
	int                    rc = pool_call_begin(srv, req, &c, a);

	if (rc != 0)
		return rc;
	json_array_foreach(json_object_get(req, "names"), i, name) {
		const struct prop_desc *d = json_is_string(name) ? prop_desc_by_name(PROP_POOL, json_string_value(name)) : NULL;

		if (d == NULL || msg.n_numbers == ARRAY_NR(numbers)) {
			pool_call_end(&c);
			return answer_fail(a, -DER_INVAL, "%s: no such pool property",
					   json_is_string(name) ? json_string_value(name) : "?");
		}
		numbers[msg.n_numbers++] = d->type;
	}
	msg.numbers = numbers;
	msg.uuid = (char *)c.rec->uuid;
	msg.n_svc_ranks = c.svc.n;
	msg.svc_ranks = c.svc.v;
	rc = pool_call_send(&c, DRPC_METHOD_MGMT_POOL_GET_PROP, &msg.base, &mgmt__pool_get_prop_resp__descriptor, a);
	if (rc == 0) {
		resp = (Mgmt__PoolGetPropResp *)c.resp;
		a->response = json_array();
		for (i = 0; i < resp->n_properties; i++)
			if ((one = prop_json(resp->properties[i])) != NULL)
				json_array_append_new(a->response, one);
	}
	pool_call_end(&c);
	return rc;
}

static int
store_label(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct ms_pool *wanted = arg, *other = ms_db_pool(draft, wanted->label);
	struct ms_pool       *pool = ms_db_edit(draft, ms_db_pool(draft, wanted->uuid));

	if (pool == NULL)
		return -DER_NONEXIST;
	if (!text_is_label(wanted->label))
		return answer_fail(a, -DER_INVAL, "'%s' is not a valid label", wanted->label);
	if (other != NULL && other != pool)
		return answer_fail(a, -DER_EXIST, "label %s is taken", wanted->label);
	pool->label = wanted->label;
	return 0;
}

/** In the system database; as it was when that cannot be written. */
static int
relabel(struct server *srv, const char *uuid, const char *label, struct answer *a)
{
	return server_change(srv, store_label, &(struct ms_pool){.uuid = uuid, .label = label}, a);
}

static const char *
wanted_label(const struct pool_props *props)
{
	size_t i;

	for (i = 0; i < props->nr; i++)
		if (props->props[i].number == DAOS_PROP_PO_LABEL)
			return props->text[i];
	return NULL;
}

/** The service refuses a change with NO_PERM, and gives no reason. */
static void
explain_refusal(const struct pool_props *props, struct answer *a)
{
	const char *redundancy_rule = "", *affinity_rule = "";

	for (size_t i = 0; i < props->nr; i++) {
		const struct prop_desc *desc = prop_desc_by_type(props->props[i].number);

		if (desc->flags & (PROP_SERVICE | PROP_CREATE)) {
			answer_fail(a, -DER_NO_PERM, "%s cannot be changed in an existing pool (DER_NO_PERM)", desc->name);
			return;
		}
		if (desc->type == DAOS_PROP_PO_SVC_REDUN_FAC)
			redundancy_rule = "; svc_rf can only be raised, and only by upgraded servers";
		if (desc->type == DAOS_PROP_PO_EC_PDA || desc->type == DAOS_PROP_PO_RP_PDA)
			affinity_rule = "; ec_pda and rp_pda cannot be changed with perf_domain:group";
	}
	answer_fail(a, -DER_NO_PERM, "the pool refuses this change (DER_NO_PERM)%s%s", redundancy_rule, affinity_rule);
}

/** A label is in the system database and with the pool's service: the first refuses more often, so it goes first. */
static int
set_props(struct server *srv, struct pool_call *c, struct pool_props *props, struct answer *a)
{
	Mgmt__PoolSetPropReq msg = MGMT__POOL_SET_PROP_REQ__INIT;
	const char          *uuid = c->rec->uuid, *label = wanted_label(props);
	struct answer        back = {0};
	int                  rc = label != NULL ? relabel(srv, uuid, label, a) : 0;

	if (rc != 0)
		return rc;
	msg.properties = props->ptrs;
	msg.n_properties = props->nr;
	msg.uuid = (char *)uuid;
	msg.n_svc_ranks = c->svc.n;
	msg.svc_ranks = c->svc.v;
	rc = pool_call_send(c, DRPC_METHOD_MGMT_POOL_SET_PROP, &msg.base, &mgmt__daos_resp__descriptor, a);
	if (rc == -DER_NO_PERM)
		explain_refusal(props, a);
	if (rc != 0 && label != NULL && relabel(srv, uuid, c->rec->label, &back) != 0)
		server_say("pool %s: %s", uuid, back.error);
	return rc;
}

int
method_pool_set_prop(struct server *srv, json_t *req, struct answer *a)
{
	struct pool_props *props = calloc(1, sizeof(*props));
	struct pool_call   c;
	int                rc = props ? pool_call_begin(srv, req, &c, a) : -DER_NOMEM;

	if (rc == 0) {
		rc = pool_props_parse(req, props, a);
		if (rc == 0)
			rc = set_props(srv, &c, props, a);
		pool_call_end(&c);
	}
	free(props);
	return rc;
}

/* ---- access control lists, owners ---- */

/** @entries  checked by ctl_acl_check(); NULL if the method takes none */
static int
acl_call(struct server *srv, json_t *req, int method, const json_t *entries, struct answer *a)
{
	Mgmt__AclReq     msg = MGMT__ACL_REQ__INIT;
	Mgmt__AclResp   *resp;
	struct pool_call c;
	json_t          *list;
	int              rc = pool_call_begin(srv, req, &c, a);

	if (rc != 0)
		return rc;
	msg.entries = (char **)ctl_acl_strings(entries);
	msg.n_entries = json_array_size(entries);
	msg.principal = (char *)db_str(req, "principal");
	msg.uuid = (char *)c.rec->uuid;
	msg.n_svc_ranks = c.svc.n;
	msg.svc_ranks = c.svc.v;
	rc = msg.entries != NULL ? pool_call_send(&c, method, &msg.base, &mgmt__acl_resp__descriptor, a) : -DER_NOMEM;
	if (rc == 0) {
		resp = (Mgmt__AclResp *)c.resp;
		list = json_array();
		for (size_t i = 0; i < resp->n_entries; i++)
			json_array_append_new(list, json_string(resp->entries[i]));
		a->response = json_pack("{s:o, s:s, s:s}", "entries", list, "owner_user", resp->owner_user, "owner_group",
					resp->owner_group);
	}
	free(msg.entries);
	pool_call_end(&c);
	return rc;
}

/** The engine replies to a change without the owners, so a second call fetches them. The change stands even if that call fails. */
static int
acl_change(struct server *srv, json_t *req, int method, const json_t *entries, struct answer *a)
{
	struct answer current = {0};
	int           rc = acl_call(srv, req, method, entries, a);

	if (rc == 0 && acl_call(srv, req, DRPC_METHOD_MGMT_POOL_GET_ACL, NULL, &current) == 0) {
		json_object_set(a->response, "owner_user", json_object_get(current.response, "owner_user"));
		json_object_set(a->response, "owner_group", json_object_get(current.response, "owner_group"));
	}
	json_decref(current.response);
	return rc;
}

static int
acl_set_entries(struct server *srv, json_t *req, int method, struct answer *a)
{
	char    why[CTL_ACL_WHY_BYTES];
	json_t *entries;
	int     rc = ctl_acl_check(json_object_get(req, "entries"), CTL_ACL_POOL, &entries, why);

	if (rc != 0)
		return answer_fail(a, rc, "access control list: %s", why);
	rc = acl_change(srv, req, method, entries, a);
	json_decref(entries);
	if (rc == -DER_INVAL && method == DRPC_METHOD_MGMT_POOL_UPDATE_ACL && db_str(req, "id")[0] != '\0')
		answer_fail(a, rc, "pool %s: " CTL_ACL_FULL_TEXT, db_str(req, "id"));
	return rc;
}

int
method_pool_get_acl(struct server *srv, json_t *req, struct answer *a)
{
	return acl_call(srv, req, DRPC_METHOD_MGMT_POOL_GET_ACL, NULL, a);
}

int
method_pool_overwrite_acl(struct server *srv, json_t *req, struct answer *a)
{
	return acl_set_entries(srv, req, DRPC_METHOD_MGMT_POOL_OVERWRITE_ACL, a);
}

int
method_pool_update_acl(struct server *srv, json_t *req, struct answer *a)
{
	return acl_set_entries(srv, req, DRPC_METHOD_MGMT_POOL_UPDATE_ACL, a);
}

int
method_pool_delete_acl(struct server *srv, json_t *req, struct answer *a)
{
	enum daos_acl_principal_type type;
	char                        *name;

	if (daos_acl_principal_from_str(db_str(req, "principal"), &type, &name) != 0)
		return answer_fail(a, -DER_INVAL, "'%s' is not a principal, such as u:bob@, g:staff@, OWNER@, GROUP@ or EVERYONE@",
				   db_str(req, "principal"));
	free(name);
	/* This stores the receipt. A full system disk must not keep access from being revoked. */
	if (server_change(srv, NULL, NULL, a) == -DER_NOTLEADER)
		return -DER_NOTLEADER;
	return acl_change(srv, req, DRPC_METHOD_MGMT_POOL_DELETE_ACL, NULL, a);
}

int
resume_pool_delete_acl(struct server *srv, json_t *req, struct answer *a)
{
	int rc = method_pool_delete_acl(srv, req, a);

	return rc == -DER_NONEXIST ? method_pool_get_acl(srv, req, a) : rc;
}

int
method_cont_set_owner(struct server *srv, json_t *req, struct answer *a)
{
	Mgmt__ContSetOwnerReq msg = MGMT__CONT_SET_OWNER_REQ__INIT;
	struct pool_call      c;
	int                   rc;

	json_object_set(req, "id", json_object_get(req, "pool"));
	rc = pool_call_begin(srv, req, &c, a);
	if (rc != 0)
		return rc;
	msg.pool_uuid = (char *)c.rec->uuid;
	msg.cont = (char *)db_str(req, "cont");
	msg.owner_user = (char *)db_str(req, "user");
	msg.owner_group = (char *)db_str(req, "group");
	msg.n_svc_ranks = c.svc.n;
	msg.svc_ranks = c.svc.v;
	rc = pool_call_send(&c, DRPC_METHOD_MGMT_CONT_SET_OWNER, &msg.base, &mgmt__daos_resp__descriptor, a);
	if (rc == -DER_NONEXIST)
		answer_fail(a, rc, "container %s: no such container in pool %s", msg.cont, c.rec->label);
	pool_call_end(&c);
	return rc;
}

int
method_cont_unlock_history(struct server *srv, json_t *req, struct answer *a)
{
	Mgmt__ContUnlockHistoryReq msg = MGMT__CONT_UNLOCK_HISTORY_REQ__INIT;
	struct pool_call           c;
	int                        rc;

	json_object_set(req, "id", json_object_get(req, "pool"));
	rc = pool_call_begin(srv, req, &c, a);
	if (rc != 0)
		return rc;
	msg.pool_uuid = (char *)c.rec->uuid;
	msg.cont = (char *)db_str(req, "cont");
	msg.n_svc_ranks = c.svc.n;
	msg.svc_ranks = c.svc.v;
	rc = pool_call_send(&c, DRPC_METHOD_MGMT_CONT_UNLOCK_HISTORY, &msg.base, &mgmt__daos_resp__descriptor, a);
	if (rc == -DER_NONEXIST)
		answer_fail(a, rc, "container %s: no such container in pool %s", msg.cont, c.rec->label);
	pool_call_end(&c);
	return rc;
}
