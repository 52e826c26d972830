/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the management API does for administrators, and the list of pools for everybody. */
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>

#include "console/console_access.h"
#include "console/console_ops.h"
#include "cli/cli_text.h"
#include "control/pki/ctl_password.h"

/** Methods that pages call. Each answers as docs/reference/management-api.md says. */
static const char *const methods[] = {
	"console/remove-user", "console/set-user", "console/users", "pool/create",        "pool/delete-acl",   "pool/destroy",
	"pool/get-acl",        "pool/get-prop",    "pool/query",    "pool/rebuild-start", "pool/rebuild-stop", "pool/set-prop",
	"pool/update-acl",     "system/events",    "system/query",  "system/start",       "system/stop",       "system/drain",
	"system/get-attr",     "system/set-attr",  "pool/extend",   "pool/grow",          "system/guard",      "system/remove"};
/** Methods below host/ that pages call. */
static const char *const host_methods[] = {"storage-add", "storage-replace", "storage-set-faulty"};

int
con_hash_password(struct con_req *r)
{
	const char *password = con_text(r, "password");
	char        hash[CTL_PASSWORD_BYTES];
	int         rc;

	json_object_del(r->in, "hash");
	if (password[0] == '\0')
		return 0;
	rc = ctl_password_hash(password, hash);
	if (rc != 0)
		return con_fail(r, rc, "a password has %d to %d bytes", CTL_PASSWORD_MIN, CTL_PASSWORD_MAX);
	json_object_set_new(r->in, "hash", json_string(hash));
	return 0;
}

/** What `dmg pool create` does: "size" is text such as 20GB or 50%, and the pool belongs to who makes it. */
static int
complete_pool(struct con_req *r)
{
	const char *size = con_text(r, "size");
	uint64_t    bytes;
	double      percent;

	if (text_parse_percent(size, &percent) == 0)
		json_object_set_new(r->in, "total_percent", json_real(percent));
	else if (text_parse_size(size, &bytes) == 0 && bytes >= TEXT_POOL_BYTES_MIN && bytes <= INT64_MAX)
		json_object_set_new(r->in, "total_bytes", json_integer((json_int_t)bytes));
	else
		return con_fail(r, -DER_INVAL, "'%.100s' is not a size such as 20GB, 1.5TiB or 50%%", size);
	json_object_del(r->in, "size");
	json_object_set_new(r->in, "tier_ratio", json_pack("[i, i]", 6, 94));
	json_object_set_new(r->in, "user", json_string(r->session->user));
	return 0;
}

/** What the API leaves to who asks. */
static int
fill_request(struct con_req *r)
{
	int rc;

	if (strcmp(r->rest, "console/set-user") == 0) {
		rc = con_hash_password(r);
		json_object_del(r->in, "password");
		return rc;
	}
	return strcmp(r->rest, "pool/create") == 0 ? complete_pool(r) : 0;
}

/** Hashes of passwords are for nobody's eyes. */
static void
drop_secrets(json_t *response)
{
	json_t *user;
	size_t  i;

	json_array_foreach(json_object_get(response, "users"), i, user)
		json_object_del(user, "hash");
}

static void
describe_pool_props(json_t *props)
{
	json_t *prop;
	size_t  i;

	json_array_foreach(props, i, prop) {
		const struct prop_desc *desc = prop_desc_by_name(PROP_POOL, json_string_value(json_object_get(prop, "name")));

		if (desc == NULL)
			continue;
		json_object_set_new(prop, "fixed", json_boolean(desc->flags & (PROP_SERVICE | PROP_CREATE | PROP_OWNED)));
		con_add_choices(prop, desc);
	}
}

static int
check_method(struct con_req *r, const char *const *allowed, size_t nr)
{
	for (size_t i = 0; i < nr; i++)
		if (strcmp(allowed[i], r->rest) == 0)
			return 0;
	return con_fail(r, -DER_NONEXIST, "%.200s is not a method of the console", r->rest);
}

int
con_run_call(struct con_req *r)
{
	json_t *response = NULL;
	int     rc = check_method(r, methods, ARRAY_NR(methods));

	if (rc == 0)
		rc = fill_request(r);
	if (rc == 0)
		rc = con_call(r->con, r->rest, r->in, &response, r->error);
	if (rc != 0)
		return rc;
	drop_secrets(response);
	if (strcmp(r->rest, "pool/get-prop") == 0)
		describe_pool_props(response);
	r->out = json_pack("{s:o}", "response", response);
	return 0;
}

int
con_run_hosts(struct con_req *r)
{
	json_t *request = json_pack("{s:b}", "nvme_health", 1), *hosts;
	int     rc = con_call_hosts(r->con, NULL, "host/storage-scan", request, &hosts, r->error);

	json_decref(request);
	if (rc == 0)
		r->out = json_pack("{s:o}", "hosts", hosts);
	return rc;
}

/** The console connects only to hosts of the system, whatever a browser names. */
static int
check_host(struct con_req *r, const char *host)
{
	json_t *system, *member;
	size_t  i;
	bool    is_member = false;
	int     rc = con_call(r->con, "system/query", NULL, &system, r->error);

	if (rc != 0)
		return rc;
	json_array_foreach(json_object_get(system, "members"), i, member)
		is_member |= strcmp(json_string_value(json_object_get(member, "addr")), host) == 0;
	json_decref(system);
	return is_member ? 0 : con_fail(r, -DER_NONEXIST, "'%.200s' is not the address of a host of this system", host);
}

/** /api/host/METHOD?host */
int
con_run_host_call(struct con_req *r)
{
	char method[64];
	int  rc = check_method(r, host_methods, ARRAY_NR(host_methods));

	if (rc == 0)
		rc = check_host(r, con_arg(r, "host"));
	snprintf(method, sizeof(method), "host/%s", r->rest);
	return rc != 0 ? rc : con_call_host(r->con, con_arg(r, "host"), method, r->in, &r->out, r->error);
}

/** ?fresh */
int
con_run_status(struct con_req *r)
{
	json_object_set_new(r->in, "cached", json_boolean(strcmp(con_arg(r, "fresh"), "true") != 0));
	return con_call_host(r->con, r->con->server, "system/status", r->in, &r->out, r->error);
}

int
con_run_pools(struct con_req *r)
{
	json_t *response, *pool, *pools, *seen = NULL;
	size_t  i;
	int     rc = con_call(r->con, "pool/list", NULL, &response, r->error);

	if (rc != 0)
		return rc;
	if (!r->session->admin)
		rc = con_access(r->con, r->session, &seen, r->error);
	pools = json_array();
	json_array_foreach(json_object_get(response, "pools"), i, pool)
		if (r->session->admin || json_object_get(seen, json_string_value(json_object_get(pool, "uuid"))) != NULL)
			json_array_append(pools, pool);
	json_decref(response);
	json_decref(seen);
	r->out = json_pack("{s:o}", "pools", pools);
	return rc;
}
