/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_db.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>

#include "platform/platform.h"

json_t *
server_db_new_doc(const char *system)
{
	unsigned char uuid[16];
	char          text[37];

	plat_uuid_generate(uuid);
	uuid_unparse_lower(uuid, text);
	return json_pack("{s:i, s:s, s:s, s:i, s:[], s:[], s:{}, s:{}}", "version", MS_DB_VERSION, "system", system, "uuid", text,
			 "map_version", 0, "members", "pools", "props", "attrs");
}

int
server_db_create(const char *path, const char *system, char *errors, size_t errors_bytes)
{
	json_t *doc = server_db_new_doc(system);
	int     rc = doc != NULL ? server_file_replace(path, doc) : -DER_NOMEM;

	if (rc != 0)
		snprintf(errors, errors_bytes, "cannot write %s: %s", path, d_errdesc(rc));
	json_decref(doc);
	return rc;
}

int
server_db_check(const char *path, json_t *doc, const char *system, char *errors, size_t errors_bytes)
{
	const struct ms_db *state;
	char                why[MS_WHY_BYTES] = "there is too little memory to read it";
	int                 rc;

	if (db_int(doc, "version") != MS_DB_VERSION) {
		snprintf(errors, errors_bytes, "%s has version %u; this server reads version %d", path,
			 (unsigned)db_int(doc, "version"), MS_DB_VERSION);
		return -DER_DF_INCOMPT;
	}
	if (strcmp(db_str(doc, "system"), system) != 0) {
		snprintf(errors, errors_bytes, "%s belongs to system '%s', but the configuration names '%s'", path,
			 db_str(doc, "system"), system);
		return -DER_MISMATCH;
	}
	rc = ms_db_decode(doc, &state, why);
	if (rc != 0)
		snprintf(errors, errors_bytes, "%s is damaged: %s", path, why);
	ms_db_release(state);
	return rc;
}

int
server_db_open(const char *system, int (*put)(void *arg, json_t *doc), void *arg, struct server_db **ret_db)
{
	struct server_db *db = calloc(1, sizeof(*db));
	json_t           *doc = server_db_new_doc(system);
	int               rc = db != NULL && doc != NULL ? server_db_take(db, doc, NULL, NULL) : -DER_NOMEM;

	json_decref(doc);
	if (rc != 0) {
		free(db);
		return rc;
	}
	db->put = put;
	db->put_arg = arg;
	*ret_db = db;
	return 0;
}

/** The new state is read back from its document, so only what a restart can read gets stored. */
static int
make_state(const struct ms_db *old, ms_edit_t edit, void *arg, struct answer *a, const struct ms_db **ret_state)
{
	struct ms_db *draft = ms_db_draft(old);
	int           rc = draft != NULL ? edit(draft, arg, a) : -DER_NOMEM;

	if (rc == 0) {
		json_t *doc = ms_db_encode(draft);

		rc = doc != NULL ? ms_db_decode(doc, ret_state, NULL) : -DER_NOMEM;
		json_decref(doc);
	}
	ms_db_release(draft);
	return rc;
}

static void
publish_state(struct server_db *db, const struct ms_db *state)
{
	ms_db_release(db->now);
	db->now = state;
	db->is_unsure = false;
}

int
server_db_take(struct server_db *db, json_t *doc, ms_edit_t edit, void *arg)
{
	const struct ms_db *stored, *state;
	int                 rc = ms_db_decode(doc, &stored, NULL);

	state = stored;
	if (rc == 0 && edit != NULL) {
		rc = make_state(stored, edit, arg, NULL, &state);
		ms_db_release(stored);
	}
	if (rc == 0)
		publish_state(db, state);
	return rc;
}

void
server_db_close(struct server_db *db)
{
	if (db == NULL)
		return;
	ms_db_release(db->now);
	free(db);
}

int
server_db_change(struct server_db *db, ms_edit_t edit, void *arg, struct answer *a)
{
	const struct ms_db *state;
	int                 rc = make_state(db->now, edit, arg, a, &state);

	if (rc != 0)
		return rc;
	if (!db->is_unsure && json_equal(state->stored, db->now->stored)) {
		ms_db_release(state);
		return 0;
	}
	json_object_set_new(state->stored, "serial", json_integer((json_int_t)(db_int(db->now->stored, "serial") % INT64_MAX) + 1));
	rc = db->put(db->put_arg, state->stored);
	if (rc != 0) {
		db->is_unsure = true;
		ms_db_release(state);
		return rc;
	}
	publish_state(db, state);
	if (db->saved != NULL)
		db->saved(db->saved_arg, state);
	return 0;
}

void
server_db_watch(struct server_db *db, void (*saved)(void *arg, const struct ms_db *now), void *arg)
{
	db->saved = saved;
	db->saved_arg = arg;
}

int
server_db_erase(struct ms_db *draft, void *unused, struct answer *a)
{
	unsigned char uuid[16];
	char          text[37];

	plat_uuid_generate(uuid);
	uuid_unparse_lower(uuid, text);
	*draft = (struct ms_db){.version = MS_DB_VERSION, .system = draft->system, .trust = draft->trust, .memory = draft->memory};
	draft->trust.holders.n = 0; /* the hosts keep their certificates, so none of them counts as removed */
	draft->uuid = ms_db_printf(draft, "%s", text);
	return 0;
}

bool
server_db_is_doc(const json_t *doc)
{
	return json_is_integer(json_object_get(doc, "version")) && json_is_string(json_object_get(doc, "system")) &&
	       json_is_string(json_object_get(doc, "uuid")) && json_is_array(json_object_get(doc, "members")) &&
	       json_is_array(json_object_get(doc, "pools"));
}
