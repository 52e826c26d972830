/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_version.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_slot.h"

#define TIME_DIGITS         16
#define VERSIONS_PATH_BYTES (S3_PATH_BYTES + 16)
#define FOUND               EALREADY /* ends a search, and a transaction that has nothing to commit */

enum s3_versioning
s3_versioning_of(const json_t *config)
{
	const char *text = json_string_value(json_object_get(config, "versioning"));

	if (text == NULL)
		return S3_VERSIONS_NONE;
	return strcmp(text, "Enabled") == 0 ? S3_VERSIONS_ON : S3_VERSIONS_SUSPENDED;
}

/* ---- IDs and names ---- */

static bool
is_valid_id(const char *id)
{
	return id != NULL && id[0] != '\0' && strlen(id) < S3_VERSION_BYTES && strchr(id, '/') == NULL;
}

const char *
s3_version_of(const struct s3_object *obj)
{
	const char *id = json_string_value(json_object_get(obj->meta, "version"));

	return is_valid_id(id) ? id : "null";
}

bool
s3_version_is_mark(const struct s3_object *obj)
{
	return json_is_true(json_object_get(obj->meta, "deleted"));
}

void
s3_version_make_id(uint64_t ns, char ret_id[S3_VERSION_BYTES])
{
	uint32_t random = 0;

	RAND_bytes((unsigned char *)&random, sizeof(random));
	snprintf(ret_id, S3_VERSION_BYTES, "%016" PRIx64 "%08" PRIx32, UINT64_MAX - ns, random);
}

void
s3_version_make_name(const char *id, uint64_t ns, char ret_name[S3_VERSION_NAME_BYTES])
{
	if (strcmp(id, "null") == 0)
		snprintf(ret_name, S3_VERSION_NAME_BYTES, "@%016" PRIx64 "null", UINT64_MAX - ns);
	else
		snprintf(ret_name, S3_VERSION_NAME_BYTES, "@%s", id);
}

uint64_t
s3_version_name_ns(const char *name)
{
	char digits[TIME_DIGITS + 1];

	snprintf(digits, sizeof(digits), "%.*s", TIME_DIGITS, name + 1);
	return strspn(digits, "0123456789abcdef") == TIME_DIGITS ? UINT64_MAX - strtoull(digits, NULL, 16) : 0;
}

/* ---- the directory of the older versions ---- */

static void
versions_path(const char *key, char ret_path[VERSIONS_PATH_BYTES])
{
	memcpy(ret_path, "versions/", sizeof("versions/"));
	s3_key_to_path(key, ret_path + strlen(ret_path));
}

int
s3_versions_open(struct s3_bucket *b, const char *key, bool create, dfs_obj_t **ret_dir)
{
	char path[VERSIONS_PATH_BYTES];

	if (s3_key_validate(key) != S3_OK)
		return ENOENT;
	versions_path(key, path);
	return s3_bucket_hidden(b, path, create, ret_dir);
}

void
s3_versions_prune(struct s3_bucket *b, const char *key)
{
	char path[VERSIONS_PATH_BYTES];

	versions_path(key, path);
	s3_hidden_prune(b, path);
}

/** The directory also has subdirectories, which belong to longer keys. */
static bool
is_version_entry(const char *name, mode_t type)
{
	return !S_ISDIR(type) && strlen(name) < S3_VERSION_NAME_BYTES;
}

static bool
is_null_name(const char *name)
{
	return strlen(name) >= 1 + TIME_DIGITS && strcmp(name + 1 + TIME_DIGITS, "null") == 0;
}

/** Hard links share their metadata, so only the name tells the ID of an older version. Closes @obj after an error. */
static int
take_id_from_name(const char *name, struct s3_object *obj)
{
	const char *id = is_null_name(name) ? "null" : name + 1;

	obj->has_new_id = is_valid_id(id) && strcmp(s3_version_of(obj), id) != 0;
	if (!obj->has_new_id || json_object_set_new(obj->meta, "version", json_string_nocheck(id)) == 0)
		return 0;
	s3_object_close(obj);
	return ENOMEM;
}

int
s3_versions_load_name(struct s3_bucket *b, struct dfs_txn *txn, dfs_obj_t *dir, const char *name, struct s3_object *ret_obj)
{
	int rc = s3_object_load(b, txn, dir, name, ret_obj);

	return rc != 0 ? rc : take_id_from_name(name, ret_obj);
}

struct name_search {
	const char *after;
	bool        wants_null;
	char       *found;
};

static int
match_name(void *arg, const char *name, mode_t type)
{
	const struct name_search *s = arg;

	if (!is_version_entry(name, type) || (s->after != NULL && strcmp(name, s->after) == 0))
		return 0;
	if (s->wants_null && !is_null_name(name))
		return 0;
	snprintf(s->found, S3_VERSION_NAME_BYTES, "%s", name);
	return FOUND;
}

static int
search_name(dfs_obj_t *dir, struct name_search *s)
{
	int rc = s3_dir_each(dir, s->after != NULL ? s->after : "@", "A", match_name, s);

	if (rc == FOUND)
		return 0;
	return rc == 0 ? ENOENT : rc;
}

int
s3_versions_next(dfs_obj_t *dir, const char *after, char ret_name[S3_VERSION_NAME_BYTES])
{
	return search_name(dir, &(struct name_search){.after = after, .found = ret_name});
}

int
s3_versions_load(struct s3_bucket *b, struct dfs_txn *txn, dfs_obj_t *dir, const char *id, struct s3_object *ret_obj)
{
	char name[S3_VERSION_NAME_BYTES];
	int  rc = is_valid_id(id) ? 0 : ENOENT;

	if (rc == 0 && strcmp(id, "null") == 0)
		rc = search_name(dir, &(struct name_search){.wants_null = true, .found = name});
	else if (rc == 0)
		s3_version_make_name(id, 0, name);
	if (rc == 0)
		rc = s3_versions_load_name(b, txn, dir, name, ret_obj);
	if (rc != 0 || S_ISREG(ret_obj->st.st_mode))
		return rc;
	s3_object_close(ret_obj);
	return ENOENT;
}

/* ---- one version ---- */

struct opening {
	struct s3_bucket *b;
	const char       *key, *id;
	enum s3_intent    intent;
	struct s3_object *obj;
};

static int
open_older(const struct opening *o)
{
	dfs_obj_t *dir;
	int        rc = s3_versions_open(o->b, o->key, false, &dir);

	if (rc != 0)
		return rc;
	rc = s3_versions_load(o->b, NULL, dir, o->id, o->obj);
	if (rc == 0 && (rc = s3_object_finish(o->b, dir, o->intent, o->obj)) != 0)
		s3_object_close(o->obj);
	(void)dfs_release(dir);
	return rc;
}

/** A version can become the current one while it is looked for. The transaction tells whether the key has changed meanwhile. */
static int
open_version_txn(struct dfs_txn *txn, void *arg)
{
	const struct opening *o = arg;
	struct s3_slot        slot;
	int                   rc = s3_slot_open(o->b, txn, o->key, &slot);

	if (rc == 0 && s3_slot_current(&slot) != NULL && strcmp(s3_version_of(s3_slot_current(&slot)), o->id) == 0) {
		rc = s3_slot_take(&slot, o->intent, o->obj);
	} else if (rc == 0 && (rc = open_older(o)) == ENOENT) {
		rc = s3_slot_confirm(&slot, txn);
		rc = rc == 0 ? ENOENT : rc;
	}
	s3_slot_close(&slot);
	if (rc == ESTALE)
		return ERESTART;
	return rc == 0 ? FOUND : rc;
}

int
s3_version_open_for(struct s3_bucket *b, const char *key, const char *id, enum s3_intent intent, struct s3_object *ret_obj)
{
	int rc;

	if (id == NULL)
		return s3_object_open_for(b, key, intent, ret_obj);
	rc = dfs_txn_run(b->dfs, open_version_txn, &(struct opening){b, key, id, intent, ret_obj});
	return rc == FOUND ? 0 : rc;
}

int
s3_version_open(struct s3_bucket *b, const char *key, const char *id, struct s3_object *ret_obj)
{
	return s3_version_open_for(b, key, id, S3_FOR_METADATA, ret_obj);
}

/* ---- all versions ---- */

struct visit {
	struct s3_bucket *b;
	dfs_obj_t        *versions;
	s3_version_cb_t   cb;
	void             *arg;
	bool              newest;                         /**< the next version is the newest of its key */
	char              current[S3_VERSION_NAME_BYTES]; /**< the name that the current version gets when it is replaced */
	char              after[S3_VERSION_NAME_BYTES];   /**< only older versions behind this name are visited */
};

static int
visit_version(struct visit *v, struct s3_object *obj)
{
	int rc = v->cb(v->arg, obj, v->newest);

	v->newest = false;
	s3_object_close(obj);
	return rc;
}

static int
visit_older(void *arg, const char *name, mode_t type)
{
	struct visit    *v = arg;
	struct s3_object obj;
	int              rc;

	if (!is_version_entry(name, type) || strcmp(name, v->current) == 0 || strcmp(name, v->after) == 0)
		return 0;
	rc = s3_object_open_at(v->b, v->versions, name, false, &obj);
	if (rc == 0)
		rc = take_id_from_name(name, &obj);
	if (rc == 0)
		return visit_version(v, &obj);
	return rc == ENOENT ? 0 : rc;
}

void
s3_version_marker_of(const struct s3_object *obj, char ret_marker[S3_VERSION_BYTES])
{
	char          name[S3_VERSION_NAME_BYTES];
	daos_obj_id_t dir_oid;
	const char   *stored = dfs_obj_where(obj->file, &dir_oid);

	s3_version_make_name(s3_version_of(obj), s3_timespec_ns(obj->st.st_mtim), name);
	if (stored[0] == '@' && is_null_name(stored) && is_null_name(name)) /* a mount can change the time of an older version */
		snprintf(name, sizeof(name), "%s", stored);
	snprintf(ret_marker, S3_VERSION_BYTES, "%s", name + 1);
}

/**
 * Finds where a visit goes on behind the version @id, which need not exist any more.
 * @param ret_name  the older versions behind this name are left to visit
 */
static int
marker_find(const struct visit *v, const char *id, char ret_name[S3_VERSION_NAME_BYTES], bool *ret_is_older)
{
	struct s3_object obj;
	int              rc = v->versions == NULL ? ENOENT : s3_versions_load(v->b, NULL, v->versions, id, &obj);
	daos_obj_id_t    dir_oid;

	*ret_is_older = rc == 0;
	if (rc == 0) {
		snprintf(ret_name, S3_VERSION_NAME_BYTES, "%s", dfs_obj_where(obj.file, &dir_oid));
		s3_object_close(&obj);
	} else { /* a deleted "null" without its time counts as the oldest: a client may delete a version that comes twice */
		snprintf(ret_name, S3_VERSION_NAME_BYTES, "@%s", id);
	}
	return rc == ENOENT ? 0 : rc;
}

/** Sets v->after, and says whether @current comes behind the version @id. */
static int
visit_seek(struct visit *v, const struct s3_object *current, const char *id, bool *ret_wants_current)
{
	char first[S3_VERSION_NAME_BYTES];
	bool is_older;
	int  rc;

	*ret_wants_current = false;
	if (current != NULL && (strcmp(s3_version_of(current), id) == 0 || strcmp(v->current + 1, id) == 0)) {
		v->newest = false;
		return 0;
	}
	rc = marker_find(v, id, v->after, &is_older);
	if (rc == 0 && current != NULL) {
		*ret_wants_current = !is_older && strcmp(v->current, v->after) > 0;
		v->newest = *ret_wants_current;
	} else if (rc == 0 && v->versions != NULL) {
		rc = s3_versions_next(v->versions, NULL, first);
		v->newest = rc == 0 && strcmp(first, v->after) > 0;
	}
	return rc == ENOENT ? 0 : rc;
}

/**
 * @param current   is closed here; NULL: the key has no current version
 * @param after_id  NULL, or the last version that the caller has seen
 */
static int
visit_all(struct visit *v, struct s3_object *current, const char *after_id)
{
	bool wants_current = current != NULL;
	int  rc = 0;

	v->newest = true;
	snprintf(v->after, sizeof(v->after), "@");
	if (current != NULL)
		s3_version_make_name(s3_version_of(current), s3_timespec_ns(current->st.st_mtim), v->current);
	if (after_id != NULL)
		rc = visit_seek(v, current, after_id, &wants_current);
	if (rc == 0 && wants_current)
		rc = visit_version(v, current);
	else if (current != NULL)
		s3_object_close(current);
	return rc == 0 && v->versions != NULL ? s3_dir_each(v->versions, v->after, "A", visit_older, v) : rc;
}

int
s3_version_open_listed(struct s3_bucket *b, const struct s3_list_item *item, struct s3_object *ret_obj)
{
	int rc = item->now ? s3_object_open_at(b, item->dir, item->name, item->folder, ret_obj) : ENOENT;

	/* The file of "a" moves when "a/b" comes or goes. */
	return rc == ENOENT && item->now ? s3_object_open(b, item->key, ret_obj) : rc;
}

/**
 * The listing may have read the directories of versions long before this call. If it found none for the key, a client may have
 * replaced or deleted the key since. This looks again if the current version could have displaced another one.
 */
static int
versions_reopen(struct visit *v, const struct s3_list_item *item, const struct s3_object *current)
{
	int rc;

	if (item->versions != NULL || (current != NULL && strcmp(s3_version_of(current), "null") == 0))
		return 0;
	rc = s3_versions_open(v->b, item->key, false, &v->versions);
	return rc == ENOENT ? 0 : rc;
}

int
s3_version_each_after(struct s3_bucket *b, const struct s3_list_item *item, const char *after_id, s3_version_cb_t cb, void *arg)
{
	struct visit      v = {.b = b, .versions = item->versions, .cb = cb, .arg = arg};
	struct s3_object  obj;
	int               rc = s3_version_open_listed(b, item, &obj);
	struct s3_object *current = rc == 0 ? &obj : NULL;

	if (rc != 0 && rc != ENOENT)
		return rc;
	rc = versions_reopen(&v, item, current);
	if (rc == 0)
		rc = visit_all(&v, current, after_id);
	else if (current != NULL)
		s3_object_close(current);
	if (v.versions != item->versions)
		(void)dfs_release(v.versions);
	return rc;
}

int
s3_version_each(struct s3_bucket *b, const struct s3_list_item *item, s3_version_cb_t cb, void *arg)
{
	return s3_version_each_after(b, item, NULL, cb, arg);
}

int
s3_version_each_of_key(struct s3_bucket *b, const char *key, s3_version_cb_t cb, void *arg)
{
	struct visit     v = {.b = b, .cb = cb, .arg = arg};
	struct s3_object current;
	int              rc = s3_versions_open(b, key, false, &v.versions);

	if (rc == 0 || rc == ENOENT)
		rc = s3_object_open(b, key, &current);
	if (rc == 0 || rc == ENOENT)
		rc = visit_all(&v, rc == 0 ? &current : NULL, NULL);
	if (v.versions != NULL)
		(void)dfs_release(v.versions);
	return rc;
}
