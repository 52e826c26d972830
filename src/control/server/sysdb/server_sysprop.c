/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Properties of the system, which are there with defaults, and attributes, which are whatever an administrator notes. */
#include "control/server/sysdb/server_sysprop.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/pools/server_pool_call.h"

/* ---- self_heal ---- */

static const struct {
	const char *name;
	uint32_t    flag;
} heal_words[] = {
	{"exclude", SERVER_HEAL_EXCLUDE}, {"pool_exclude", SERVER_HEAL_POOL_EXCLUDE}, {"pool_rebuild", SERVER_HEAL_POOL_REBUILD}};

bool
server_heal_parse(const char *text, uint32_t *ret_flags)
{
	const char *p = text;
	uint32_t    flags = 0;

	if (strcmp(text, "none") == 0) {
		*ret_flags = 0;
		return true;
	}
	for (size_t n; *p != '\0'; p += n + (p[n] != '\0')) {
		size_t i = 0;

		n = strcspn(p, ";");
		while (i < ARRAY_NR(heal_words) && (strlen(heal_words[i].name) != n || strncmp(heal_words[i].name, p, n) != 0))
			i++;
		if (i == ARRAY_NR(heal_words))
			return false;
		flags |= heal_words[i].flag;
	}
	*ret_flags = flags;
	return flags != 0;
}

const char *
server_heal_policy(const struct ms_db *db)
{
	const char *text = db_str(db->props, "self_heal");
	uint32_t    flags;

	return server_heal_parse(text, &flags) ? text : SERVER_HEAL_DEFAULT;
}

uint32_t
server_heal_flags(const struct ms_db *db)
{
	uint32_t flags = SERVER_HEAL_ALL;

	return server_heal_parse(server_heal_policy(db), &flags) ? flags : SERVER_HEAL_ALL;
}

/* ---- all of them ---- */

/** System properties that exist, with their defaults; attributes are free. */
static const struct {
	const char *name, *deflt;
	bool        fixed;
	const char *of_pools; /**< the property that it gives all pools, also those that are made later without naming it */
} sys_props[] = {
	{"daos_version", D_VERSION, true}, /* of the API, and not of the release */
	{"daos_system", NULL, true},
	{"pool_scrub_mode", "lazy", false, "scrub"},
	{"pool_scrub_thresh", "0", false, "scrub_thresh"},
	{"self_heal", SERVER_HEAL_DEFAULT, false},
};

/** What @props, of the system, mean for pools: {"properties": [{"name", "value"}]}. */
static json_t *
pool_props_of(const json_t *props, bool with_defaults)
{
	json_t *list = json_array();

	for (size_t i = 0; i < ARRAY_NR(sys_props); i++) {
		const char *value = json_string_value(json_object_get(props, sys_props[i].name));

		if (value == NULL && with_defaults)
			value = sys_props[i].deflt;
		if (sys_props[i].of_pools != NULL && value != NULL)
			json_array_append_new(list, json_pack("{s:s, s:s}", "name", sys_props[i].of_pools, "value", value));
	}
	return json_pack("{s:o}", "properties", list);
}

json_t *
server_pool_defaults(struct server *srv)
{
	json_t *defaults;

	pthread_mutex_lock(&srv->lock);
	defaults = pool_props_of(srv->db->now->props, true);
	pthread_mutex_unlock(&srv->lock);
	return defaults;
}

int
method_system_get(struct server *srv, json_t *req, struct answer *a)
{
	json_t     *keys = json_object_get(req, "keys"), *props = json_object(), *attrs, *key;
	json_t     *stored, *out = json_object();
	size_t      i;
	const char *name;

	pthread_mutex_lock(&srv->lock);
	stored = srv->db->now->props;
	for (i = 0; i < ARRAY_NR(sys_props); i++) {
		const char *set = json_string_value(json_object_get(stored, sys_props[i].name));

		json_object_set_new(props, sys_props[i].name,
				    json_string(set                  ? set
						: sys_props[i].deflt ? sys_props[i].deflt
								     : srv->cfg->name));
	}
	attrs = json_deep_copy(srv->db->now->attrs);
	pthread_mutex_unlock(&srv->lock);
	json_object_set_new(out, "properties", json_array_size(keys) ? json_object() : json_incref(props));
	json_object_set_new(out, "attributes", json_array_size(keys) ? json_object() : json_incref(attrs));
	json_array_foreach(keys, i, key) {
		name = json_string_value(key);
		if (name == NULL)
			continue;
		if (json_object_get(props, name) != NULL)
			json_object_set(json_object_get(out, "properties"), name, json_object_get(props, name));
		if (json_object_get(attrs, name) != NULL)
			json_object_set(json_object_get(out, "attributes"), name, json_object_get(attrs, name));
		if (json_object_get(props, name) == NULL && json_object_get(attrs, name) == NULL)
			answer_fail(a, -DER_NONEXIST, "%s: no such property or attribute", name);
	}
	json_decref(props);
	json_decref(attrs);
	a->response = out;
	return a->status;
}

static int
check_prop(const char *name, const json_t *value, struct answer *a)
{
	uint32_t flags;
	size_t   i = 0;

	while (i < ARRAY_NR(sys_props) && strcmp(sys_props[i].name, name) != 0)
		i++;
	if (i == ARRAY_NR(sys_props))
		return answer_fail(a, -DER_NONEXIST, "%s: no such system property", name);
	if (sys_props[i].fixed)
		return answer_fail(a, -DER_NO_PERM, "%s cannot be set", name);
	if (!json_is_string(value))
		return answer_fail(a, -DER_INVAL, "%s: the value must be a string", name);
	if (strcmp(name, "self_heal") == 0 && !server_heal_parse(json_string_value(value), &flags))
		return answer_fail(a, -DER_INVAL,
				   "self_heal:%s is not valid: expected none, or any of exclude;pool_exclude;pool_rebuild, "
				   "separated by semicolons",
				   json_string_value(value));
	return 0;
}

static int
check_props(json_t *props, const json_t *of_pools, struct answer *a)
{
	struct pool_props *parsed = calloc(1, sizeof(*parsed));
	int                rc = parsed == NULL || of_pools == NULL ? -DER_NOMEM : pool_props_parse(of_pools, parsed, a);
	const char        *name;
	json_t            *value;

	free(parsed);
	json_object_foreach(props, name, value)
		rc = rc != 0 ? rc : check_prop(name, value, a);
	return rc;
}

/** A pool that fails keeps no other from getting them. */
static int
pools_set(struct server *srv, json_t *of_pools, struct answer *a)
{
	const struct ms_db *db = server_db_get(srv);

	MS_EACH(rec, db->pools) {
		struct answer one = {0};
		int           rc = json_object_set_new(of_pools, "id", json_string(rec->uuid)) != 0 ? -DER_NOMEM : 0;

		if (rc == 0 && rec->state == MS_POOL_READY)
			rc = method_pool_set_prop(srv, of_pools, &one);
		if (rc != 0)
			answer_fail(a, rc,
				    "the property is set for the system, but not for pool %s: %s; repeat the command when the pool "
				    "is available",
				    rec->label, one.error[0] != '\0' ? one.error : d_errdesc(rc));
		json_decref(one.response);
	}
	ms_db_release(db);
	return a->status;
}

static int
store_values(struct ms_db *draft, void *req, struct answer *a)
{
	json_t     *props = json_object_get(req, "properties"), *value;
	const char *name;
	int         rc = 0;

	json_object_foreach(props, name, value)
		rc |= json_object_set(draft->props, name, value);
	json_object_foreach(json_object_get(req, "attributes"), name, value) {
		if (json_is_null(value))
			json_object_del(draft->attrs, name);
		else
			rc |= json_object_set(draft->attrs, name, value);
	}
	if (json_object_get(props, "self_heal") != NULL) /* engines get it with the group map */
		draft->map_version++;
	return rc == 0 ? 0 : -DER_NOMEM;
}

int
method_system_set(struct server *srv, json_t *req, struct answer *a)
{
	json_t *props = json_object_get(req, "properties"), *of_pools = pool_props_of(props, false);
	int     rc = check_props(props, of_pools, a);

	if (rc == 0)
		rc = server_change(srv, store_values, req, a);
	if (rc == 0 && json_object_get(props, "self_heal") != NULL)
		server_ms_distribute(srv);
	if (rc == 0 && json_array_size(json_object_get(of_pools, "properties")) > 0)
		rc = pools_set(srv, of_pools, a);
	json_decref(of_pools);
	return rc;
}
