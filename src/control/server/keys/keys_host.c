/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The part of each server: it checks keys against its copy of the list, and keeps that copy and its key file current. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "control/common/ctl_addr.h"
#include "control/common/ctl_dir.h"
#include "control/common/ctl_new_file.h"
#include "control/server/keys/keys_int.h"
#include "control/server/setup/server_tls.h"
#include "control/server/sysdb/server_db_copy.h"
#include "control/server/sysdb/server_fork.h"
#include "control/server/sysdb/server_lead.h"
#include "drpc/drpc_modules.h"
#include "platform/platform_time.h"

#define LIST_NAME  "daos_system.keys.json"
#define PATH_BYTES 4200
#define RELOAD_S   5

#define STRANGERS_MAX 16
#define DAY_S         86400
#define RECORD_NS     (600 * NSEC_PER_SEC)

static const char *const roles[] = {"server", "admin", "agent"};

/** The certificates of dmg and of the agent lie beside the server's key, if the host has them. */
static const char *
own_key(const struct server *srv, const char *role, char id[CTL_KEY_ID_BYTES])
{
	const char *key = srv->cfg->transport_config.key, *loaded = server_tls_pem()->cert;
	char        path[PATH_BYTES], why[CTL_WHY_BYTES];
	json_t     *pem;

	if (strcmp(role, "server") == 0)
		return ctl_pki_text_key_id(loaded, strlen(loaded), id);
	snprintf(path, sizeof(path), "%.*s/%s.crt", (int)(strrchr(key, '/') - key), key, role);
	pem = ctl_pki_file_pem(path, false, why);
	ctl_pki_text_key_id(json_string_value(pem), json_string_length(pem), id);
	json_decref(pem);
	return id;
}

/* ---- checks ---- */

const struct ms_db *
keys_list_get(struct server_keys *keys)
{
	const struct ms_db *list;

	pthread_mutex_lock(&keys->lock);
	list = ms_db_hold(keys->list);
	pthread_mutex_unlock(&keys->lock);
	return list;
}

/** A server accepts the keys of its own host even if no list has them, so that root on a storage host can repair the list. */
static int
check_unlisted(struct server *srv, const char *id, char *why)
{
	char own[CTL_KEY_ID_BYTES];

	for (size_t i = 0; i < ARRAY_NR(roles); i++)
		if (id[0] != '\0' && strcmp(own_key(srv, roles[i], own), id) == 0)
			return 0;
	pthread_mutex_lock(&srv->keys->lock);
	srv->keys->met_stranger = true;
	pthread_cond_broadcast(&srv->keys->wake);
	pthread_mutex_unlock(&srv->keys->lock);
	return CTL_FAIL(why, -DER_BAD_CERT,
			"the key of this certificate is unknown, and a host that could issue certificates has left the system. "
			"A full list also drops silent clients. If the key is yours, run `dmg key trust %s` on a storage host",
			id);
}

int
server_keys_check(struct server *srv, const char *id, char *why)
{
	const struct ms_db  *list = srv->keys != NULL ? keys_list_get(srv->keys) : NULL;
	const struct ms_key *key = list != NULL ? ms_trust_key(list, id) : NULL;
	int                  rc = 0;

	if (key != NULL && key->state == MS_KEY_REVOKED)
		rc = CTL_FAIL(why, -DER_NO_PERM, "the %s key of %s " CTL_KEY_REVOKED ". %s", key->role, key->host,
			      strcmp(key->role, "admin") == 0
				      ? "Run dmg on a remaining storage host, or copy its admin.crt and admin.key"
			      : strcmp(key->role, "server") == 0 ? "To make that host a new member, stop daos_server, move "
								   "/etc/daos and /var/lib/daos away, and run "
								   "`daos_server join` with a new token and blank disks"
								 : "`daos_agent join` with a new token gives a client another one");
	else if (key == NULL && list != NULL && list->trust.closed && strcmp(list->trust.authority, srv->keys->authority) == 0)
		rc = check_unlisted(srv, id, why);
	ms_db_release(list);
	return rc;
}

void
server_keys_note_stranger(struct server *srv, const char *ip)
{
	struct server_keys *keys = srv->keys;
	char                addr[CTL_ADDR_TEXT];

	ctl_addr_text(ip, srv->cfg->port, addr, sizeof(addr));
	pthread_mutex_lock(&keys->lock);
	if (json_object_size(keys->strangers) < STRANGERS_MAX)
		json_object_set_new(keys->strangers, addr, json_true());
	keys->met_stranger = true;
	pthread_cond_broadcast(&keys->wake);
	pthread_mutex_unlock(&keys->lock);
}

uint32_t
keys_date(void)
{
	return (uint32_t)(plat_system_ns() / NSEC_PER_SEC / DAY_S);
}

/** A new key is recorded at once. The first calls of a day wait for each other, because each change goes to all hosts. */
void
server_keys_note_use(struct server *srv, const char *id, const char *role, const char *host)
{
	struct server_keys  *keys = srv->keys;
	const struct ms_key *key;

	if (keys == NULL || !server_ms_in_office(srv))
		return;
	pthread_mutex_lock(&keys->lock);
	key = keys->list != NULL ? ms_trust_key(keys->list, id) : NULL;
	if (key == NULL || ms_trust_lacks_call(keys->list, key, keys_date())) {
		bool is_urgent = key == NULL && json_object_get(keys->used, id) == NULL &&
				 (keys->list == NULL || keys->list->trust.keys.n < MS_KEYS_MAX);

		if (key != NULL || json_object_size(keys->used) < MS_KEYS_MAX)
			json_object_set_new(keys->used, id, json_pack("{s:s, s:s}", "role", role, "host", host));
		if (is_urgent || plat_now_ns() >= keys->record_ns) {
			keys->record_ns = plat_now_ns() + RECORD_NS;
			keys->wanted++;
			pthread_cond_broadcast(&keys->wake);
		}
	}
	pthread_mutex_unlock(&keys->lock);
}

/* ---- the list ---- */

static const char *
list_path(const struct server_config *cfg, char path[PATH_BYTES])
{
	snprintf(path, PATH_BYTES, "%s/" LIST_NAME, server_db_dir(cfg));
	return path;
}

static int
list_write(const struct server_config *cfg, json_t *doc, char *why)
{
	char path[PATH_BYTES];
	int  rc;

	list_path(cfg, path);
	rc = ctl_dirs_make(server_db_dir(cfg), 0700) == 0 ? server_file_replace(path, doc) : -DER_NO_PERM;
	return rc == 0 ? 0 : CTL_FAIL(why, rc, "%s cannot be written: %s", path, d_errdesc(rc));
}

int
server_keys_store(const struct server_config *cfg, const json_t *offer, char *why)
{
	return json_object_get(offer, "list") != NULL ? list_write(cfg, json_object_get(offer, "list"), why) : 0;
}

/** The list applies even if it cannot be stored. With `files`. */
static int
list_install(struct server *srv, json_t *doc, char *why)
{
	struct server_keys *keys = srv->keys;
	const struct ms_db *list, *old = keys->list;
	char                path[PATH_BYTES];
	int                 rc = ms_db_decode(doc, &list, NULL);

	if (rc != 0)
		return CTL_FAIL(why, rc, "the list of keys cannot be read: %s", d_errdesc(rc));
	if (ms_trust_is_in_force(list) || (old != NULL && ms_trust_is_in_force(old)))
		keys->is_unsaved |= old == NULL || !json_equal(old->trust.stored, list->trust.stored) ||
				    d_file_is_absent(list_path(srv->cfg, path));
	pthread_mutex_lock(&keys->lock);
	keys->list = list;
	pthread_mutex_unlock(&keys->lock);
	ms_db_release(old);
	rc = keys->is_unsaved ? list_write(srv->cfg, doc, why) : 0;
	keys->is_unsaved = rc != 0;
	return rc;
}

int
keys_adopt_db(struct server *srv, char *why)
{
	static const char *const fields[] = {"uuid", "recovered_at", "map_version", "serial", SERVER_DB_LEADERS, "trust"};
	json_t                  *doc = json_object();
	const struct ms_db      *db;
	int                      rc = 0;

	pthread_mutex_lock(&srv->keys->files);
	db = server_db_get(srv);
	for (size_t i = 0; i < ARRAY_NR(fields) && rc == 0; i++)
		if (json_object_get(db->stored, fields[i]) != NULL &&
		    json_object_set(doc, fields[i], json_object_get(db->stored, fields[i])) != 0)
			rc = CTL_FAIL(why, -DER_NOMEM, "out of memory");
	if (rc == 0 && server_ms_in_office(srv))
		rc = list_install(srv, doc, why);
	pthread_mutex_unlock(&srv->keys->files);
	ms_db_release(db);
	json_decref(doc);
	return rc;
}

/** The leader has its database. Another UUID means that the system was erased. */
static int
list_take(struct server *srv, json_t *doc, char *why)
{
	const struct ms_db *own;
	int                 rc = 0;

	if (server_ms_in_office(srv))
		return keys_adopt_db(srv, why);
	pthread_mutex_lock(&srv->keys->files);
	own = srv->keys->list;
	if (own == NULL || strcmp(own->uuid, db_str(doc, "uuid")) != 0 || !server_db_is_newer(own->stored, doc))
		rc = list_install(srv, doc, why);
	pthread_mutex_unlock(&srv->keys->files);
	return rc;
}

/* ---- the secrets ---- */

struct na_secrets
keys_secrets_get(struct server *srv)
{
	struct na_secrets secrets;

	pthread_mutex_lock(&srv->lock);
	secrets = srv->secrets;
	pthread_mutex_unlock(&srv->lock);
	return secrets;
}

int
keys_secrets_store(struct server *srv, const struct na_secrets *secrets, char *why)
{
	char text[NA_SECRETS_TEXT_BYTES];
	bool is_due;
	int  rc;

	na_secrets_print(secrets, text);
	pthread_mutex_lock(&srv->keys->files);
	is_due = secrets->level != NA_SECURE_NONE && secrets->generation >= srv->secrets.generation;
	rc = is_due ? ctl_new_file_write(srv->cfg->fabric_key, 0600, text, why, CTL_WHY_BYTES) : 0;
	if (is_due && rc == 0) { /* other threads read the level without the lock */
		pthread_mutex_lock(&srv->lock);
		memcpy(srv->secrets.keys, secrets->keys, sizeof(secrets->keys));
		srv->secrets.nr = secrets->nr;
		srv->secrets.generation = secrets->generation;
		pthread_mutex_unlock(&srv->lock);
	}
	pthread_mutex_unlock(&srv->keys->files);
	return rc;
}

/** An engine that is still starting reads the file again when it joins. With `files`. */
static int
engine_reload(struct server_engine *eng, char *why)
{
	Mgmt__Empty     req = MGMT__EMPTY__INIT;
	Mgmt__DaosResp *resp;
	bool            listens;
	int             rc;

	pthread_mutex_lock(&eng->srv->lock);
	listens = eng->sock[0] != '\0';
	pthread_mutex_unlock(&eng->srv->lock);
	if (!listens)
		return 0;
	rc = server_engine_call(eng, DRPC_METHOD_MGMT_RELOAD_SECRETS, &req.base, &mgmt__daos_resp__descriptor, RELOAD_S,
				(ProtobufCMessage **)&resp);
	if (rc == 0) {
		rc = resp->status;
		mgmt__daos_resp__free_unpacked(resp, NULL);
	}
	return rc == 0 ? 0 : CTL_FAIL(why, rc, "engine %u has not read %s: %s", eng->idx, eng->srv->cfg->fabric_key, d_errdesc(rc));
}

static int
secrets_take(struct server *srv, const char *offered, char *why)
{
	struct na_secrets secrets = {.level = srv->secrets.level};
	char              text[NA_SECRETS_TEXT_BYTES];
	int               rc;

	snprintf(text, sizeof(text), "%s", offered);
	rc = na_secrets_parse(text, "`secrets`", &secrets, why, CTL_WHY_BYTES);
	if (rc == 0 && secrets.generation > keys_secrets_get(srv).generation)
		rc = keys_secrets_store(srv, &secrets, why);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&srv->keys->files);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		rc = engine_reload(&srv->engines[i], why) ?: rc;
	pthread_mutex_unlock(&srv->keys->files);
	return rc;
}

/* ---- offers ---- */

json_t *
server_keys_offer(struct server *srv)
{
	struct na_secrets   secrets = keys_secrets_get(srv); /* first, so that the list is at least as new */
	const struct ms_db *list = srv->keys != NULL ? keys_list_get(srv->keys) : NULL;
	json_t             *offer = NULL;
	char                text[NA_SECRETS_TEXT_BYTES];

	na_secrets_print(&secrets, text);
	if (list != NULL && ms_trust_is_in_force(list))
		offer = json_pack("{s:O, s:s*}", "list", list->stored, "secrets", secrets.generation > 0 ? text : NULL);
	ms_db_release(list);
	return offer;
}

/** The list is stored first. So no host has a new secret while it would still give it to a revoked key. */
int
server_keys_take(struct server *srv, const json_t *offer, char *why)
{
	int rc;

	if (srv->keys == NULL || json_object_get(offer, "list") == NULL)
		return 0;
	rc = list_take(srv, json_object_get(offer, "list"), why);
	if (rc == 0 && srv->secrets.level != NA_SECURE_NONE && db_str(offer, "secrets")[0] != '\0')
		rc = secrets_take(srv, db_str(offer, "secrets"), why);
	return rc;
}

int
method_host_keys(struct server *srv, json_t *req, struct answer *a)
{
	char    name[256] = "", id[CTL_KEY_ID_BYTES], uuid[UUID_STR_LEN];
	json_t *offer;
	int     rc = srv->keys != NULL ? server_keys_take(srv, json_object_get(req, "offer"), a->error) : -DER_NOTSUPPORTED;

	if (rc != 0)
		return rc;
	(void)gethostname(name, sizeof(name) - 1);
	a->response =
		json_pack("{s:s, s:s, s:b, s:[]}", "host", name, "addr", srv->addr, "issues", srv->cfg->ca_key != NULL, "engines");
	for (size_t i = 0; i < ARRAY_NR(roles); i++)
		json_object_set_new(a->response, roles[i], json_string(own_key(srv, roles[i], id)));
	pthread_mutex_lock(&srv->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++) {
		uuid_unparse_lower(srv->engines[i].uuid, uuid);
		json_array_append_new(json_object_get(a->response, "engines"), json_string(uuid));
	}
	pthread_mutex_unlock(&srv->lock);
	offer = server_keys_offer(srv);
	if (offer != NULL && !json_equal(offer, json_object_get(req, "offer")))
		json_object_set(a->response, "offer", offer);
	json_decref(offer);
	return a->response != NULL ? 0 : -DER_NOMEM;
}

/* ---- start and end ---- */

static int
check_called_server(void *arg, const char *id, json_t **ret_known, char *why)
{
	struct server *srv = arg;
	int            rc = server_keys_check(srv, id, why);

	if (rc == -DER_BAD_CERT && !server_ms_in_office(srv)) { /* no list is newer than the leader's */
		const struct ms_db *list = keys_list_get(srv->keys);

		*ret_known = server_keys_servers(list);
		ms_db_release(list);
	}
	return rc;
}

int
server_keys_read(const char *dir, const struct ms_db **ret_list)
{
	char    path[PATH_BYTES], errors[PATH_BYTES + 400];
	json_t *doc = NULL;
	int     rc;

	snprintf(path, sizeof(path), "%s/" LIST_NAME, dir);
	*ret_list = NULL;
	rc = server_file_read(path, &doc, errors, sizeof(errors)) ?: ms_db_decode(doc, ret_list, NULL);
	if (rc == -DER_IO)
		server_say("%s", errors);
	json_decref(doc);
	return rc;
}

int
server_keys_open(struct server *srv)
{
	char path[PATH_BYTES];

	if (srv->cfg->transport_config.allow_insecure)
		return 0;
	srv->keys = malloc(sizeof(*srv->keys));
	if (srv->keys == NULL)
		return -DER_NOMEM;
	*srv->keys = (struct server_keys){.files = PTHREAD_MUTEX_INITIALIZER,
					  .lock = PTHREAD_MUTEX_INITIALIZER,
					  .wake = PTHREAD_COND_INITIALIZER,
					  .used = json_object(),
					  .strangers = json_object(),
					  .failures = json_object(),
					  .wanted = 1};
	ctl_pki_text_key_id(server_tls_pem()->ca, strlen(server_tls_pem()->ca), srv->keys->authority);
	ctl_http_set_server_check(check_called_server, srv);
	if (d_file_is_absent(list_path(srv->cfg, path)))
		return 0;
	if (server_keys_read(server_db_dir(srv->cfg), &srv->keys->list) != 0)
		server_say("%s cannot be read, and lists the revoked keys. Copy it from another storage host, or move it away",
			   path);
	return srv->keys->list != NULL ? 0 : -DER_IO;
}

void
server_keys_close(struct server *srv)
{
	if (srv->keys == NULL)
		return;
	ctl_http_set_server_check(NULL, NULL);
	ms_db_release(srv->keys->list);
	json_decref(srv->keys->used);
	json_decref(srv->keys->strangers);
	json_decref(srv->keys->failures);
	free(srv->keys);
	srv->keys = NULL;
}
