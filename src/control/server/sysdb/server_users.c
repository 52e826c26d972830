/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_users.h"

#include <string.h>
#include <daos_errno.h>

#include "control/pki/ctl_password.h"
#include "control/server/server.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_lead.h"

#define HASH_BYTES_MAX 384

int
method_users(struct server *srv, json_t *req, struct answer *a)
{
	json_t *list = json_array();

	pthread_mutex_lock(&srv->lock);
	MS_EACH(user, srv->db->now->users)
		json_array_append_new(list,
				      json_pack("{s:s, s:b, s:s}", "name", user->name, "admin", user->admin, "hash", user->hash));
	pthread_mutex_unlock(&srv->lock);
	a->response = json_pack("{s:o}", "users", list);
	return a->response != NULL ? 0 : -DER_NOMEM;
}

static int
check_user(const char *name, const char *hash, bool is_new, struct answer *a)
{
	if (!ctl_user_name_ok(name))
		return answer_fail(a, -DER_INVAL, "'%.100s' is not a valid user name: use 1 to 63 letters, digits and ._-", name);
	if (hash[0] == '\0' && is_new)
		return answer_fail(a, -DER_NONEXIST, "%s: no such user; a new one needs a password", name);
	if (hash[0] != '\0' && (hash[0] != '$' || strlen(hash) > HASH_BYTES_MAX))
		return answer_fail(a, -DER_INVAL, "%s: the password is not hashed", name);
	return 0;
}

static int
set_user(struct ms_db *draft, void *req, struct answer *a)
{
	const char     *name = db_str(req, "name"), *hash = db_str(req, "hash");
	const json_t   *admin = json_object_get(req, "admin");
	struct ms_user *user = ms_db_edit(draft, ms_db_user(draft, name));
	int             rc = check_user(name, hash, user == NULL, a);

	if (rc != 0)
		return rc;
	if (user == NULL) {
		MS_ADD(draft, users, .name = name, .hash = hash, .admin = json_is_true(admin));
		return 0;
	}
	if (hash[0] != '\0')
		user->hash = hash;
	if (json_is_boolean(admin))
		user->admin = json_is_true(admin);
	return 0;
}

int
method_user_set(struct server *srv, json_t *req, struct answer *a)
{
	return server_change(srv, set_user, req, a);
}

static int
remove_user(struct ms_db *draft, void *req, struct answer *a)
{
	const struct ms_user *user = ms_db_user(draft, db_str(req, "name"));

	if (user == NULL)
		return answer_fail(a, -DER_NONEXIST, "%s: no such user", db_str(req, "name"));
	MS_REMOVE(draft, users, user);
	return 0;
}

int
method_user_remove(struct server *srv, json_t *req, struct answer *a)
{
	return server_change(srv, remove_user, req, a);
}
