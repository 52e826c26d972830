/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_version.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>

#include "platform/platform.h"
#include "dfs/dfs_names.h"

#define TRY_NR 100 /* when other gateways change the same key */

enum s3_versioning
s3_versioning_of(const json_t *config)
{
	const char *text = json_string_value(json_object_get(config, "versioning"));

	return text == NULL ? S3_VERSIONS_NONE : strcmp(text, "Enabled") == 0 ? S3_VERSIONS_ON
									      : S3_VERSIONS_SUSPENDED;
}

const char *
s3_version_of(const struct s3_object *obj)
{
	const char *id = json_string_value(json_object_get(obj->meta, "version"));

	return id == NULL || id[0] == '\0' || strlen(id) >= S3_VERSION_BYTES || strchr(id, '/') != NULL ? "null" : id;
}

bool
s3_version_is_mark(const struct s3_object *obj)
{
	return json_is_true(json_object_get(obj->meta, "deleted"));
}

static void
make_id(char ret_id[S3_VERSION_BYTES])
{
	uint32_t random = 0;

	RAND_bytes((unsigned char *)&random, sizeof(random));
	snprintf(ret_id, S3_VERSION_BYTES, "%016" PRIx64 "%08" PRIx32, UINT64_MAX - plat_realtime_ns(), random);
}

/** The name among older versions. */
static void
name_of(const struct s3_object *obj, char name[S3_VERSION_BYTES + 1])
{
	const char *id = s3_version_of(obj);
	uint64_t    ns = (uint64_t)obj->st.st_mtim.tv_sec * NSEC_PER_SEC + (uint64_t)obj->st.st_mtim.tv_nsec;

	if (strcmp(id, "null") == 0)
		snprintf(name, S3_VERSION_BYTES + 1, "@%016" PRIx64 "null", UINT64_MAX - ns);
	else
		snprintf(name, S3_VERSION_BYTES + 1, "@%s", id);
}

bool
s3_version_is_newer(const struct s3_object *obj, const char *id)
{
	char name[S3_VERSION_BYTES + 1];

	name_of(obj, name);
	return strcmp(id, "null") != 0 && strcmp(name + 1, id) < 0;
}

static int
dir_of(struct s3_bucket *b, const char *key, bool create, dfs_obj_t **ret_dir)
{
	char path[S3_KEY_MAX + 16];

	snprintf(path, sizeof(path), "versions/%s", key);
	return s3_bucket_hidden(b, path, create, ret_dir);
}

/* ---- the older ones ---- */

/** Names in order, for free() by dfs_names_fini(). */
static int
load_names(struct s3_bucket *b, dfs_obj_t *dir, struct dfs_names *ret_names)
{
	struct dfs_names_args args = {.dfs = b->dfs, .dirs = {dir}, .prefix = "@", .after = "", .nr_max = 1 << 16};

	return dfs_names_load(&args, ret_names);
}

static bool
has_id(const char *name, const char *id)
{
	size_t len = strlen(name);

	return strcmp(name + 1, id) == 0 || (strcmp(id, "null") == 0 && len == 21 && strcmp(name + len - 4, "null") == 0);
}

/** The name of a version, or of the newest: @id NULL. ENOENT */
static int
find_name(struct s3_bucket *b, dfs_obj_t *dir, const char *id, char ret_name[S3_VERSION_BYTES + 1])
{
	struct dfs_names names;
	int              rc = load_names(b, dir, &names), found = ENOENT;

	for (uint32_t i = 0; rc == 0 && found != 0 && i < names.nr; i++)
		if (id == NULL || has_id(names.all[i].text, id)) {
			snprintf(ret_name, S3_VERSION_BYTES + 1, "%s", names.all[i].text);
			found = 0;
		}
	dfs_names_fini(&names);
	return rc != 0 ? rc : found;
}

/** In a bucket whose versions are suspended, there is one "null" at a time. */
static int
drop_null(struct s3_bucket *b, const char *key)
{
	char       name[S3_VERSION_BYTES + 1];
	dfs_obj_t *dir;
	int        rc = dir_of(b, key, false, &dir);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = find_name(b, dir, "null", name);
	if (rc == 0)
		rc = dfs_remove(b->dfs, dir, name, false, NULL);
	(void)dfs_release(dir);
	return rc == ENOENT ? 0 : rc;
}

/** Move the file @name of @from, which is @obj, to the older versions of @key. */
static int
archive(struct s3_bucket *b, const char *key, const struct s3_object *obj, dfs_obj_t *from, const char *name)
{
	char       to[S3_VERSION_BYTES + 1];
	dfs_obj_t *dir;
	int        rc = dir_of(b, key, true, &dir);

	if (rc != 0)
		return rc;
	name_of(obj, to);
	rc = dfs_move_if(b->dfs, from, name, obj->st.st_ino, dir, to, DFS_EXPECT_ANY);
	(void)dfs_release(dir);
	return rc;
}

/* ---- storing ---- */

/**
 * Exchange the new file with @old, and then keep @old among the older versions. If that fails, undo the exchange. @old records
 * its key first, so that any gateway can do the second step if this one dies (s3_recover.h).
 */
static int
supersede(struct s3_new *n, const char *key, const struct s3_place *place, const struct s3_object *old)
{
	struct s3_bucket *b = n->b;
	struct stat       st;
	int               rc = dfs_setxattr(b->dfs, old->file, S3_XATTR_KEY, key, strlen(key), 0);

	if (rc == 0)
		rc = dfs_exchange_if(b->dfs, b->hidden_new, n->name, place->dir, place->name, old->st.st_ino);
	if (rc != 0)
		return rc;
	rc = EBUSY;
	for (unsigned tries = 0; (rc == EBUSY || rc == ENOENT) && tries < TRY_NR; tries++) {
		rc = archive(b, key, old, b->hidden_new, n->name);
		if (rc != 0 && dfs_stat(b->dfs, b->hidden_new, n->name, &st) == ENOENT)
			rc = 0; /* another gateway has recovered it */
	}
	n->moved = rc == 0;
	if (rc != 0 && dfs_exchange_if(b->dfs, b->hidden_new, n->name, place->dir, place->name, n->ino) != 0)
		return EIO;
	return rc;
}

/** In a bucket with versions. With versions suspended a "null" is not kept. */
static int
replace(struct s3_new *n, const char *key, const struct s3_place *place, enum s3_versioning how, ino_t expected)
{
	struct s3_object old;
	struct stat      st;
	int              rc = s3_object_open_at(n->b, place->dir, place->name, false, &old);

	if (rc == ENOENT) {
		bool is_link = dfs_stat(n->b->dfs, place->dir, place->name, &st) == 0 && !S_ISREG(st.st_mode);

		rc = dfs_expect_check(expected, DFS_EXPECT_NONE);
		return rc != 0 ? rc : s3_new_commit(n, key, place, is_link ? st.st_ino : DFS_EXPECT_NONE);
	}
	if (rc != 0)
		return rc;
	rc = dfs_expect_check(expected, old.st.st_ino);
	if (rc == 0 && how == S3_VERSIONS_SUSPENDED && strcmp(s3_version_of(&old), "null") == 0)
		rc = s3_new_move(n, place->dir, place->name, old.st.st_ino);
	else if (rc == 0)
		rc = supersede(n, key, place, &old);
	s3_object_close(&old);
	return rc;
}

static int
commit_once(struct s3_new *n, const char *key, enum s3_versioning how, ino_t expected)
{
	struct s3_place place;
	int             rc;

	if (how == S3_VERSIONS_NONE)
		pthread_rwlock_rdlock(&n->b->dirs);
	else
		pthread_rwlock_wrlock(&n->b->dirs);
	rc = s3_place_find(n->b, key, true, &place);
	if (rc == 0) {
		rc = how == S3_VERSIONS_NONE ? s3_new_commit(n, key, &place, expected) : replace(n, key, &place, how, expected);
		s3_place_end(&place);
	}
	if (rc == 0 && how == S3_VERSIONS_SUSPENDED)
		rc = drop_null(n->b, key);
	pthread_rwlock_unlock(&n->b->dirs);
	return rc;
}

int
s3_version_commit(struct s3_new *n, const char *key, enum s3_versioning how, json_t *meta, ino_t expected,
		  char ret_id[S3_VERSION_BYTES])
{
	int rc;

	ret_id[0] = '\0';
	if (how == S3_VERSIONS_ON)
		make_id(ret_id);
	else if (how == S3_VERSIONS_SUSPENDED)
		snprintf(ret_id, S3_VERSION_BYTES, "null");
	if (how == S3_VERSIONS_ON)
		json_object_set_new(meta, "version", json_string(ret_id));
	rc = s3_new_describe(n, meta);
	if (rc != 0)
		return rc;
	for (unsigned tries = 0; tries < TRY_NR; tries++) {
		rc = commit_once(n, key, how, expected);
		if (rc != ENOENT && (rc != ESTALE || expected != DFS_EXPECT_ANY))
			return rc;
	}
	return EBUSY;
}

/* ---- deleting ---- */

static int
put_mark(struct s3_bucket *b, const char *key, const char *id)
{
	json_t    *meta = json_pack("{s:b, s:s}", "deleted", 1, "version", id);
	char       name[S3_VERSION_BYTES + 1], now[S3_VERSION_BYTES];
	dfs_obj_t *dir = NULL, *file;
	int        rc = meta == NULL ? ENOMEM : dir_of(b, key, true, &dir);

	make_id(now);
	now[16] = '\0';
	if (strcmp(id, "null") == 0)
		snprintf(name, sizeof(name), "@%.16snull", now);
	else
		snprintf(name, sizeof(name), "@%s", id);
	if (rc == 0) {
		rc = dfs_open(b->dfs, dir, name, S_IFREG | 0600, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &file);
		if (rc == 0) {
			struct s3_object obj = {.file = file, .meta = meta};

			rc = s3_object_keep_meta(b, &obj);
			(void)dfs_release(file);
		}
		(void)dfs_release(dir);
	}
	json_decref(meta);
	return rc;
}

/** Take the newest version away from its name. ENOENT: there is none */
static int
retire(struct s3_bucket *b, const char *key, enum s3_versioning how, ino_t expected)
{
	struct s3_place  place;
	struct s3_object old;
	int              rc = s3_place_find(b, key, false, &place);

	if (rc != 0)
		return rc == ENOTDIR ? ENOENT : rc;
	rc = s3_object_open_at(b, place.dir, place.name, false, &old);
	if (rc == 0) {
		rc = dfs_expect_check(expected, old.st.st_ino);
		if (rc == 0 && how == S3_VERSIONS_SUSPENDED && strcmp(s3_version_of(&old), "null") == 0)
			rc = dfs_remove_if(b->dfs, place.dir, place.name, old.st.st_ino);
		else if (rc == 0)
			rc = archive(b, key, &old, place.dir, place.name);
		s3_object_close(&old);
	}
	s3_place_end(&place);
	return rc;
}

int
s3_version_delete(struct s3_bucket *b, const char *key, enum s3_versioning how, ino_t expected, char ret_id[S3_VERSION_BYTES])
{
	int rc;

	if (how == S3_VERSIONS_ON)
		make_id(ret_id);
	else
		snprintf(ret_id, S3_VERSION_BYTES, "null");
	pthread_rwlock_wrlock(&b->dirs);
	rc = retire(b, key, how, expected);
	if (rc == ENOENT)
		rc = dfs_expect_check(expected, DFS_EXPECT_NONE);
	if (rc == 0 && how == S3_VERSIONS_SUSPENDED)
		rc = drop_null(b, key);
	if (rc == 0)
		rc = put_mark(b, key, ret_id);
	pthread_rwlock_unlock(&b->dirs);
	if (rc == 0)
		s3_object_prune(b, key);
	return rc;
}

/* ---- one version ---- */

static int
open_older(struct s3_bucket *b, const char *key, const char *id, struct s3_object *ret_obj)
{
	char       name[S3_VERSION_BYTES + 1];
	dfs_obj_t *dir;
	int        rc = dir_of(b, key, false, &dir);

	if (rc != 0)
		return rc;
	rc = find_name(b, dir, id, name);
	if (rc == 0)
		rc = s3_object_open_at(b, dir, name, false, ret_obj);
	(void)dfs_release(dir);
	return rc;
}

int
s3_version_open(struct s3_bucket *b, const char *key, const char *id, struct s3_object *ret_obj)
{
	int rc = s3_object_open(b, key, ret_obj);

	if (rc == 0 && strcmp(s3_version_of(ret_obj), id) == 0)
		return 0;
	if (rc == 0)
		s3_object_close(ret_obj);
	if (s3_key_check(key) != S3_OK || key[strlen(key) - 1] == '/')
		return ENOENT;
	return rc != 0 && rc != ENOENT ? rc : open_older(b, key, id, ret_obj);
}

/** If another gateway has just stored a newer version at @place, that one stays. */
static int
move_to_vacant(struct s3_bucket *b, dfs_obj_t *dir, const char *name, const struct s3_place *place)
{
	struct stat st;
	int         rc = dfs_move_if(b->dfs, dir, name, DFS_EXPECT_ANY, place->dir, place->name, DFS_EXPECT_NONE);

	if (rc != ESTALE)
		return rc;
	return dfs_stat(b->dfs, place->dir, place->name, &st) == 0 && !S_ISREG(st.st_mode) ? EEXIST : 0;
}

/** Make the newest of the older versions the object, unless that is a mark. */
static int
promote(struct s3_bucket *b, const char *key)
{
	char             name[S3_VERSION_BYTES + 1];
	struct s3_place  place;
	struct s3_object obj;
	dfs_obj_t       *dir;
	bool             mark;
	int              rc = dir_of(b, key, false, &dir);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = find_name(b, dir, NULL, name);
	if (rc == 0)
		rc = s3_object_open_at(b, dir, name, false, &obj);
	if (rc == 0) {
		mark = s3_version_is_mark(&obj);
		s3_object_close(&obj);
		rc = mark ? ENOENT : s3_place_find(b, key, true, &place);
		if (rc == 0) {
			rc = move_to_vacant(b, dir, name, &place);
			s3_place_end(&place);
		}
	}
	(void)dfs_release(dir);
	return rc == ENOENT ? 0 : rc;
}

int
s3_version_recover(struct s3_bucket *b, const char *key, const struct s3_object *obj, dfs_obj_t *dir, const char *name)
{
	struct s3_object current;
	int              rc;

	pthread_rwlock_wrlock(&b->dirs);
	rc = archive(b, key, obj, dir, name);
	if (rc == 0) {
		rc = s3_object_open(b, key, &current);
		if (rc == 0)
			s3_object_close(&current);
		else if (rc == ENOENT) /* a client has deleted the newer version meanwhile */
			rc = promote(b, key);
	}
	pthread_rwlock_unlock(&b->dirs);
	return rc;
}

static int
remove_older(struct s3_bucket *b, const char *key, const char *id)
{
	char       name[S3_VERSION_BYTES + 1];
	dfs_obj_t *dir;
	int        rc = dir_of(b, key, false, &dir);

	if (rc != 0)
		return rc;
	rc = find_name(b, dir, id, name);
	if (rc == 0)
		rc = dfs_remove(b->dfs, dir, name, false, NULL);
	(void)dfs_release(dir);
	return rc;
}

/** Directories of versions that are empty, from that of @key up. */
static void
tidy(struct s3_bucket *b, const char *key)
{
	char path[S3_KEY_MAX + 16];

	snprintf(path, sizeof(path), "versions/%s", key);
	for (char *slash = strrchr(path, '/'); slash != NULL; slash = strrchr(path, '/')) {
		dfs_obj_t *dir;
		int        rc;

		*slash = '\0';
		if (s3_bucket_hidden(b, path, false, &dir) != 0)
			return;
		rc = s3_dir_remove(b, dir, slash + 1);
		(void)dfs_release(dir);
		if (rc != 0)
			return;
	}
}

static int
remove_current(struct s3_bucket *b, const char *key, const struct s3_object *obj)
{
	struct s3_place place;
	int             rc = s3_place_find(b, key, false, &place);

	if (rc != 0)
		return rc;
	if (S_ISDIR(obj->st.st_mode))
		rc = s3_dir_remove(b, place.dir, place.name);
	else
		rc = dfs_remove_if(b->dfs, place.dir, place.name, obj->st.st_ino);
	s3_place_end(&place);
	return rc;
}

int
s3_version_remove(struct s3_bucket *b, const char *key, const struct s3_version_choice *choice, bool *ret_mark)
{
	struct s3_object obj, now;
	bool             newest, absent;
	int              rc;

	pthread_rwlock_wrlock(&b->dirs);
	rc = s3_version_open(b, key, choice->id, &obj);
	if (rc != 0) {
		pthread_rwlock_unlock(&b->dirs);
		return rc;
	}
	*ret_mark = s3_version_is_mark(&obj);
	rc = s3_object_open(b, key, &now);
	absent = rc == ENOENT;
	newest = rc == 0 && now.st.st_ino == obj.st.st_ino;
	if (rc == 0)
		s3_object_close(&now);
	if (rc == 0 || absent)
		rc = newest && choice->noncurrent_only ? ESTALE : dfs_expect_check(choice->expected, obj.st.st_ino);
	if (rc == 0)
		rc = newest ? remove_current(b, key, &obj) : remove_older(b, key, choice->id);
	s3_object_close(&obj);
	if (rc == 0 && (newest || absent))
		rc = promote(b, key);
	tidy(b, key);
	pthread_rwlock_unlock(&b->dirs);
	if (newest && rc == 0)
		s3_object_prune(b, key);
	return rc;
}

int
s3_version_each(struct s3_bucket *b, const struct s3_list_item *item, s3_version_cb_t cb, void *arg)
{
	struct s3_object obj;
	struct dfs_names names = {0};
	bool             newest = true;
	int              rc = 0;

	if (item->now) {
		rc = s3_object_open_at(b, item->dir, item->name, item->folder, &obj);
		if (rc == 0) {
			rc = cb(arg, &obj, true);
			newest = false;
			s3_object_close(&obj);
		}
		rc = rc == ENOENT ? 0 : rc;
	}
	if (rc == 0 && item->versions != NULL)
		rc = load_names(b, item->versions, &names);
	for (uint32_t i = 0; rc == 0 && i < names.nr; i++) {
		rc = s3_object_open_at(b, item->versions, names.all[i].text, false, &obj);
		if (rc == 0) {
			rc = cb(arg, &obj, newest);
			newest = false;
			s3_object_close(&obj);
		}
		rc = rc == ENOENT ? 0 : rc;
	}
	dfs_names_fini(&names);
	return rc;
}
