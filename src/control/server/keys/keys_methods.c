/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The requests that change the records of keys. docs/reference/management-api.md describes the methods. */
#include <daos_errno.h>
#include <string.h>

#include "control/server/keys/keys_int.h"
#include "control/server/sysdb/server_events.h"

static int
change_everywhere(struct server *srv, ms_edit_t edit, void *arg, struct answer *a)
{
	int rc = keys_change(srv, edit, arg, a);

	if (rc == 0)
		keys_await_hosts(srv, false);
	return rc;
}

/* ---- hosts that come and go ---- */

struct enrollment {
	json_t     *certs;
	const char *host;
};

static int
add_enrolled(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct enrollment *enrollment = arg;
	const char              *role;
	json_t                  *pem;
	char                     id[CTL_KEY_ID_BYTES];

	if (json_object_get(enrollment->certs, "server") == NULL && !ms_trust_make_room(draft))
		return !draft->trust.closed
			       ? 0
			       : answer_fail(a, -DER_OVERFLOW,
					     "the list of keys is full of clients that have called recently. Copy "
					     "/etc/daos from another client, or run `dmg key revoke` for one that is gone");
	json_object_foreach(enrollment->certs, role, pem) {
		ctl_pki_text_key_id(json_string_value(pem), json_string_length(pem), id);
		ms_trust_add(draft, ms_db_printf(draft, "%s", id), role, enrollment->host);
	}
	return 0;
}

int
server_keys_enroll(struct server *srv, const json_t *certs, const char *host, struct answer *a)
{
	return srv->keys != NULL ? change_everywhere(srv, add_enrolled, &(struct enrollment){(json_t *)certs, host}, a) : 0;
}

struct departure {
	struct ms_ranks ranks;
	const char     *caller;
};

static int
note_caller(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct departure *departure = arg;

	ms_trust_add_holders(draft);
	MS_EACH(member, draft->members) {
		struct ms_holder *holder = ms_db_edit(draft, ms_trust_holder(draft, member->uuid));

		if (holder != NULL && ms_ranks_have(departure->ranks, member->rank))
			holder->removed_itself = strcmp(holder->admin, departure->caller) == 0;
	}
	return 0;
}

int
server_keys_prepare_removal(struct server *srv, struct ms_ranks ranks, const char *caller, struct answer *a)
{
	if (srv->keys == NULL)
		return 0;
	keys_await_hosts(srv, true); /* a person may have replaced keys since the host joined */
	return keys_change(srv, note_caller, &(struct departure){ranks, caller}, a);
}

void
server_keys_tell_progress(struct server *srv, json_t *response)
{
	json_t *progress = server_keys_progress(srv), *blocked = json_object_get(progress, "blocked");

	json_object_set_new(response, "waits_for", json_string(blocked == NULL ? db_str(progress, "waits_for") : ""));
	if (blocked != NULL)
		json_object_set(response, "keys_pending", blocked);
	if (json_array_size(json_object_get(progress, "exposures")) > 0)
		json_object_set_new(response, "keys_exposed", json_true());
	json_decref(progress);
}

/* ---- methods ---- */

int
method_key_progress(struct server *srv, json_t *req, struct answer *a)
{
	a->response = json_object();
	server_keys_tell_progress(srv, a->response);
	return 0;
}

int
method_key_list(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db *db = server_db_get(srv);
	json_t             *list = json_array();

	MS_EACH(key, db->trust.keys)
		json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s}", "id", key->id, "role", key->role, "host", key->host,
						      "state", key->state == MS_KEY_REVOKED ? "revoked" : "trusted"));
	a->response = json_pack("{s:o, s:b}", "keys", list, "closed", db->trust.closed);
	ms_db_release(db);
	return 0;
}

static int
check_id(const char *id, struct answer *a)
{
	if (strlen(id) == CTL_KEY_ID_BYTES - 1 && strspn(id, "0123456789abcdef") == CTL_KEY_ID_BYTES - 1)
		return 0;
	return answer_fail(a, -DER_INVAL,
			   "the ID of a key has %d hexadecimal digits; copy it from the message that refused the key",
			   CTL_KEY_ID_BYTES - 1);
}

int
method_key_check(struct server *srv, json_t *req, struct answer *a)
{
	if (check_id(db_str(req, "id"), a) != 0)
		return a->status;
	if (server_keys_check(srv, db_str(req, "id"), a->error) != 0)
		return -DER_NO_PERM;
	server_keys_note_use(srv, db_str(req, "id"), "admin", "console");
	return 0;
}

static void
trust_again(struct ms_key *key)
{
	if (key == NULL || key->state != MS_KEY_REVOKED)
		return;
	key->state = MS_KEY_TRUSTED;
	key->left_with = key->left_at = NULL;
}

static int
trust_key(struct ms_db *draft, void *req, struct answer *a)
{
	trust_again(ms_db_edit(draft, ms_trust_key(draft, db_str(req, "id"))));
	ms_trust_add(draft, db_str(req, "id"), "added", "an administrator");
	return 0;
}

int
method_key_trust(struct server *srv, json_t *req, struct answer *a)
{
	int rc = check_id(db_str(req, "id"), a) ?: change_everywhere(srv, trust_key, req, a);

	if (rc == 0)
		server_event(srv, &(struct server_event){"key_trusted", SEVERITY_NOTICE}, "an administrator has trusted the key %s",
			     db_str(req, "id"));
	return rc;
}

/** The administrator has named an address and not a key. So a removed host must not get in by taking the address of another. */
static int
readmit_host(struct ms_db *draft, void *req, struct answer *a)
{
	const char          *id = db_str(req, "id"), *addr = db_str(req, "addr");
	const struct ms_key *server = ms_trust_key(draft, id);
	bool was_there = server != NULL && server->left_at != NULL && addr[0] != '\0' && strcmp(server->left_at, addr) == 0;

	MS_EACH(member, draft->members)
		was_there &= strcmp(member->addr, addr) != 0;
	if (!was_there)
		return answer_fail(a, -DER_NO_PERM,
				   "no host with this key was removed from this address, or a member has the address now");
	MS_EACH(key, draft->trust.keys)
		if (key->left_with != NULL && strcmp(key->left_with, id) == 0)
			trust_again(ms_db_edit(draft, key));
	return 0;
}

int
method_key_readmit(struct server *srv, json_t *req, struct answer *a)
{
	int rc = change_everywhere(srv, readmit_host, req, a);

	if (rc == 0)
		server_event(srv, &(struct server_event){"key_trusted", SEVERITY_NOTICE},
			     "an administrator formats the removed host %s, so its keys work again", db_str(req, "addr"));
	return rc;
}

static int
close_list(struct ms_db *draft, void *req, struct answer *a)
{
	const struct ms_member *unreported = ms_trust_unreported(draft);

	if (unreported != NULL)
		return answer_fail(a, -DER_BUSY, "rank %u has not joined with this release; upgrade and start its host first",
				   unreported->rank);
	if (!draft->trust.closed && !ms_trust_has_room(draft))
		return answer_fail(
			a, -DER_OVERFLOW,
			"the list is full of clients that have called recently, so it lacks others; let clients share keys and "
			"try again later, or follow \"Replace all certificates\" in the manual");
	ms_trust_close(draft);
	return 0;
}

int
method_key_close(struct server *srv, json_t *req, struct answer *a)
{
	if (srv->keys != NULL)
		keys_await_hosts(srv, true); /* this records the keys that have just called, such as the caller's */
	return change_everywhere(srv, close_list, req, a) ?: method_key_progress(srv, req, a);
}

static int
revoke_key(struct ms_db *draft, void *req, struct answer *a)
{
	const char             *id = db_str(req, "id");
	const struct ms_holder *holder = ms_trust_member_with(draft, id);
	const struct ms_member *unreported = ms_trust_unreported(draft);

	if (ms_trust_key(draft, id) == NULL)
		return answer_fail(a, -DER_NONEXIST, "no key has this ID; `dmg key list` shows the IDs");
	if (holder != NULL)
		return answer_fail(a, -DER_BUSY,
				   "the storage host %s uses this key; `dmg system remove` revokes the keys of a host",
				   holder->host);
	if (strcmp(id, db_str(req, "caller_key")) == 0)
		return answer_fail(a, -DER_BUSY,
				   "this command uses the key that it is to revoke; run it on a remaining storage host");
	if (unreported != NULL)
		return answer_fail(
			a, -DER_BUSY,
			"rank %u has not joined with this release, and may use this key; upgrade and start its host first",
			unreported->rank);
	ms_trust_revoke(draft, id);
	return 0;
}

int
method_key_revoke(struct server *srv, json_t *req, struct answer *a)
{
	int rc = change_everywhere(srv, revoke_key, req, a);

	if (rc != 0)
		return rc;
	server_event(srv, &(struct server_event){"key_revoked", SEVERITY_NOTICE}, "an administrator has revoked the key %s",
		     db_str(req, "id"));
	return method_key_progress(srv, req, a);
}

static int
ask_for_rotation(struct ms_db *draft, void *unused, struct answer *a)
{
	draft->trust.rotation = MS_ROTATION_DUE;
	return 0;
}

int
method_key_rotate(struct server *srv, json_t *req, struct answer *a)
{
	if (srv->secrets.level == NA_SECURE_NONE)
		return answer_fail(a, -DER_NOTSUPPORTED, "the engines have no secret, because fabric_security is none");
	return change_everywhere(srv, ask_for_rotation, NULL, a) ?: method_key_progress(srv, req, a);
}

static int
dismiss_host(struct ms_db *draft, void *req, struct answer *a)
{
	size_t before = draft->trust.exposures.n;

	for (size_t i = before; i-- > 0;)
		if (strcmp(draft->trust.exposures.v[i].host, db_str(req, "host")) == 0)
			MS_REMOVE(draft, trust.exposures, &draft->trust.exposures.v[i]);
	if (draft->trust.exposures.n == before)
		return answer_fail(a, -DER_NONEXIST,
				   "there is no warning about the keys of this host; `dmg status` shows the names");
	return 0;
}

int
method_key_dismiss(struct server *srv, json_t *req, struct answer *a)
{
	return change_everywhere(srv, dismiss_host, req, a);
}
