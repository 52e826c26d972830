/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_users.h"

#include <string.h>
#include <daos_errno.h>

#include "control/pki/ctl_password.h"
#include "control/server/server.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_lead.h"

#define HASH_BYTES_MAX 384

int
method_users(struct server *srv, json_t *req, struct answer *a)
{
	json_t     *list = json_array(), *user;
	const char *name;

	pthread_mutex_lock(&srv->lock);
	json_object_foreach(json_object_get(server_db_doc(srv->db), "users"), name, user)
		json_array_append_new(list, json_pack("{s:s, s:O, s:O}", "name", name, "admin", json_object_get(user, "admin"),
						      "hash", json_object_get(user, "hash")));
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

int
method_user_set(struct server *srv, json_t *req, struct answer *a)
{
	const char *name = db_str(req, "name"), *hash = db_str(req, "hash");
	json_t     *admin = json_object_get(req, "admin"), *doc, *users, *user;
	int         rc;

	pthread_mutex_lock(&srv->lock);
	doc = server_db_doc(srv->db);
	users = json_object_get(doc, "users");
	user = json_object_get(users, name);
	rc = check_user(name, hash, user == NULL, a);
	if (rc == 0) {
		if (users == NULL)
			json_object_set_new(doc, "users", json_object());
		if (user == NULL)
			json_object_set_new(json_object_get(doc, "users"), name, json_pack("{s:b}", "admin", 0));
		user = json_object_get(json_object_get(doc, "users"), name);
		if (hash[0] != '\0')
			json_object_set_new(user, "hash", json_string(hash));
		if (json_is_boolean(admin))
			json_object_set(user, "admin", admin);
		rc = server_ms_save(srv, a);
	}
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

int
method_user_remove(struct server *srv, json_t *req, struct answer *a)
{
	const char *name = db_str(req, "name");
	int         rc;

	pthread_mutex_lock(&srv->lock);
	if (json_object_del(json_object_get(server_db_doc(srv->db), "users"), name) == 0)
		rc = server_ms_save(srv, a);
	else
		rc = answer_fail(a, -DER_NONEXIST, "%s: no such user", name);
	pthread_mutex_unlock(&srv->lock);
	return rc;
}
