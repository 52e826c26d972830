/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_object.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "platform/platform.h"

#define OPEN_TRY_NR 32

enum s3_code
s3_key_check(const char *key)
{
	if (strlen(key) > S3_KEY_MAX)
		return S3_KEY_TOO_LONG;
	if (strncmp(key, &S3_HIDDEN[1], strlen(S3_HIDDEN) - 1) == 0 &&
	    (key[strlen(S3_HIDDEN) - 1] == '/' || key[strlen(S3_HIDDEN) - 1] == '\0'))
		return S3_INVALID_KEY;
	for (const char *p = key; *p != '\0'; p += strcspn(p, "/"), p += *p == '/') {
		size_t len = strcspn(p, "/");

		if (len > DFS_MAX_NAME)
			return S3_KEY_TOO_LONG;
		if (len == 0 || (len <= 2 && strncmp(p, "..", len) == 0))
			return S3_INVALID_KEY;
	}
	return key[0] == '\0' ? S3_INVALID_KEY : S3_OK;
}

/* ---- places ---- */

/** Opens the next directory of a path. With @create, a missing one is created. */
static int
step(struct s3_bucket *b, dfs_obj_t *dir, const char *name, bool create, dfs_obj_t **ret_next)
{
	mode_t mode;
	int    rc = dfs_lookup_rel(b->dfs, dir, name, O_RDWR | O_NOFOLLOW, ret_next, &mode, NULL);

	if (rc == ENOENT && create) {
		rc = dfs_open(b->dfs, dir, name, S_IFDIR | 0755, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, ret_next);
		if (rc == EEXIST)
			return step(b, dir, name, create, ret_next);
		return rc != 0 ? rc : dfs_setxattr(b->dfs, *ret_next, S3_XATTR_IMPLIED, "1", 1, 0);
	}
	if (rc == 0 && !S_ISDIR(mode)) {
		(void)dfs_release(*ret_next);
		rc = ENOTDIR;
	}
	return rc;
}

int
s3_dir_open(struct s3_bucket *b, const char *path, bool create, dfs_obj_t **ret_dir)
{
	char       name[DFS_MAX_NAME + 1];
	dfs_obj_t *dir = NULL, *next = NULL;
	int        rc = 0;

	for (const char *p = path; rc == 0 && *p != '\0'; p += strcspn(p, "/"), p += *p == '/') {
		snprintf(name, sizeof(name), "%.*s", (int)strcspn(p, "/"), p);
		rc = step(b, dir, name, create, &next);
		if (dir != NULL)
			(void)dfs_release(dir);
		dir = rc == 0 ? next : NULL;
	}
	if (rc == 0)
		*ret_dir = dir;
	return rc;
}

int
s3_place_find(struct s3_bucket *b, const char *key, bool create, struct s3_place *ret_place)
{
	char   path[S3_KEY_MAX + 2];
	size_t len = strlen(key), start;

	len -= len > 0 && key[len - 1] == '/';
	for (start = len; start > 0 && key[start - 1] != '/';)
		start--;
	*ret_place = (struct s3_place){0};
	snprintf(ret_place->name, sizeof(ret_place->name), "%.*s", (int)(len - start), key + start);
	if (start == 0)
		return 0;
	snprintf(path, sizeof(path), "%.*s", (int)(start - 1), key);
	return s3_dir_open(b, path, create, &ret_place->dir);
}

void
s3_place_end(struct s3_place *place)
{
	if (place->dir != NULL)
		(void)dfs_release(place->dir);
	place->dir = NULL;
}

static bool
is_same_file(dfs_obj_t *a, dfs_obj_t *b)
{
	daos_obj_id_t x, y;

	return dfs_obj2id(a, &x) == 0 && dfs_obj2id(b, &y) == 0 && x.lo == y.lo && x.hi == y.hi;
}

int
s3_place_check(struct s3_bucket *b, const char *key, const struct s3_place *place)
{
	struct s3_place now;
	int             rc;

	if (place->dir == NULL)
		return 0;
	rc = s3_place_find(b, key, false, &now);
	if (rc != 0)
		return rc == ENOTDIR ? ENOENT : rc;
	rc = is_same_file(now.dir, place->dir) ? 0 : ENOENT;
	s3_place_end(&now);
	return rc;
}

/* ---- opening ---- */

static int
is_implied(struct s3_bucket *b, dfs_obj_t *dir, bool *ret_is)
{
	daos_size_t size = 0;
	int         rc = dfs_getxattr(b->dfs, dir, S3_XATTR_IMPLIED, NULL, &size);

	*ret_is = rc == 0;
	return rc == ENODATA ? 0 : rc;
}

static int
read_meta(struct s3_bucket *b, dfs_obj_t *file, json_t **ret_meta)
{
	char        small[2048];
	char       *buf = small;
	daos_size_t size = sizeof(small);
	int         rc = dfs_getxattr(b->dfs, file, S3_XATTR, buf, &size);

	if (rc == E2BIG) {
		size = DFS_MAX_XATTR_LEN;
		buf = malloc(size);
		rc = buf == NULL ? ENOMEM : dfs_getxattr(b->dfs, file, S3_XATTR, buf, &size);
	}
	*ret_meta = rc == 0 ? json_loadb(buf, size, 0, NULL) : NULL;
	if (buf != small)
		free(buf);
	if (rc != 0 && rc != ENODATA)
		return rc;
	if (!json_is_object(*ret_meta)) { /* none, or a user of a mount wrote something else there */
		json_decref(*ret_meta);
		*ret_meta = json_object();
	}
	return *ret_meta == NULL ? ENOMEM : 0;
}

static uint64_t
mtime_ns(const struct stat *st)
{
	return (uint64_t)st->st_mtim.tv_sec * NSEC_PER_SEC + (uint64_t)st->st_mtim.tv_nsec;
}

bool
s3_object_is_as_stored(const struct s3_object *obj)
{
	return (uint64_t)json_integer_value(json_object_get(obj->meta, "size")) == (uint64_t)obj->st.st_size &&
	       (uint64_t)json_integer_value(json_object_get(obj->meta, "mtime")) == mtime_ns(&obj->st);
}

/** The one that was stored, or for a file that was changed on a mount one that is no MD5, which its form shows. */
static void
set_etag(struct s3_object *obj)
{
	const char *etag = json_string_value(json_object_get(obj->meta, "etag"));

	if (S_ISDIR(obj->st.st_mode))
		snprintf(obj->etag, sizeof(obj->etag), "d41d8cd98f00b204e9800998ecf8427e");
	else if (etag != NULL && s3_object_is_as_stored(obj))
		snprintf(obj->etag, sizeof(obj->etag), "%s", etag);
	else
		snprintf(obj->etag, sizeof(obj->etag), "%016" PRIx64 "%08" PRIx32 "%08" PRIx32 "-1", mtime_ns(&obj->st),
			 (uint32_t)obj->st.st_ino, (uint32_t)obj->st.st_size);
}

/** ESTALE: the name has another file now. */
static int
check_name(struct s3_bucket *b, dfs_obj_t *dir, const char *name, dfs_obj_t *file)
{
	dfs_obj_t *now;
	int        rc = dfs_lookup_rel(b->dfs, dir, name, O_RDONLY | O_NOFOLLOW, &now, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = is_same_file(now, file) ? 0 : ESTALE;
	(void)dfs_release(now);
	return rc;
}

static int
open_once(struct s3_bucket *b, dfs_obj_t *dir, const char *name, bool folder, struct s3_object *ret_obj)
{
	bool   implied = false;
	mode_t mode;
	int    rc;

	*ret_obj = (struct s3_object){0};
	rc = dfs_lookup_rel(b->dfs, dir, name, O_RDWR | O_NOFOLLOW, &ret_obj->file, &mode, &ret_obj->st);
	if (rc != 0)
		return rc;
	if (!(folder ? S_ISDIR(mode) : S_ISREG(mode)))
		rc = ENOENT;
	if (rc == 0 && folder)
		rc = is_implied(b, ret_obj->file, &implied);
	if (rc == 0)
		rc = implied ? ENOENT : read_meta(b, ret_obj->file, &ret_obj->meta);
	/* Entry, size and metadata are three reads. If they disagree, a mount changed the file, or it was replaced in between. */
	if (rc == 0 && !folder && !s3_object_is_as_stored(ret_obj))
		rc = check_name(b, dir, name, ret_obj->file);
	if (rc != 0) {
		s3_object_close(ret_obj);
		return rc;
	}
	if (folder)
		ret_obj->st.st_size = 0;
	set_etag(ret_obj);
	return 0;
}

int
s3_object_open_at(struct s3_bucket *b, dfs_obj_t *dir, const char *name, bool folder, struct s3_object *ret_obj)
{
	int rc = ESTALE;

	for (unsigned tries = 0; rc == ESTALE && tries < OPEN_TRY_NR; tries++)
		rc = open_once(b, dir, name, folder, ret_obj);
	return rc == ESTALE ? EBUSY : rc;
}

int
s3_object_open(struct s3_bucket *b, const char *key, struct s3_object *ret_obj)
{
	struct s3_place place;
	int             rc;

	if (s3_key_check(key) != S3_OK)
		return ENOENT;
	rc = s3_place_find(b, key, false, &place);
	if (rc != 0)
		return rc == ENOTDIR ? ENOENT : rc;
	rc = s3_object_open_at(b, place.dir, place.name, key[strlen(key) - 1] == '/', ret_obj);
	s3_place_end(&place);
	return rc;
}

void
s3_object_close(struct s3_object *obj)
{
	if (obj->file != NULL)
		(void)dfs_release(obj->file);
	json_decref(obj->meta);
	*obj = (struct s3_object){0};
}

int
s3_object_keep_meta(struct s3_bucket *b, struct s3_object *obj)
{
	char *text = json_dumps(obj->meta, JSON_COMPACT);
	int   rc = text == NULL ? ENOMEM : dfs_setxattr(b->dfs, obj->file, S3_XATTR, text, strlen(text), 0);

	free(text);
	return rc;
}

int
s3_object_read(struct s3_bucket *b, struct s3_object *obj, uint64_t off, void *buf, size_t len)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	int         rc;

	d_iov_set(&iov, buf, len);
	rc = dfs_read(b->dfs, obj->file, &sgl, off, &got, NULL);
	return rc == 0 && got != len ? ESTALE : rc;
}

/* ---- removing ---- */

int
s3_dir_remove(struct s3_bucket *b, dfs_obj_t *parent, const char *name)
{
	struct dfs_gone gone;
	int             rc = dfs_unlink(b->dfs, parent, name, S_IFDIR, &gone);

	return rc != 0 ? rc : dfs_gone_destroy(b->dfs, &gone);
}

/** Remove folders above @key that are empty and no objects, from the last one up. */
static void
prune(struct s3_bucket *b, const char *key)
{
	char path[S3_KEY_MAX + 1];

	snprintf(path, sizeof(path), "%s", key);
	for (;;) {
		size_t          len = strlen(path);
		bool            implied = false;
		struct s3_place place;
		dfs_obj_t      *dir;
		char           *slash;
		int             rc;

		if (len > 0 && path[len - 1] == '/')
			path[len - 1] = '\0';
		slash = strrchr(path, '/');
		if (slash == NULL)
			return;
		slash[0] = '\0';
		if (s3_place_find(b, path, false, &place) != 0)
			return;
		rc = dfs_lookup_rel(b->dfs, place.dir, place.name, O_RDWR | O_NOFOLLOW, &dir, NULL, NULL);
		if (rc == 0) {
			rc = is_implied(b, dir, &implied);
			(void)dfs_release(dir);
		}
		if (rc == 0 && implied)
			rc = s3_dir_remove(b, place.dir, place.name);
		s3_place_end(&place);
		if (rc != 0 || !implied)
			return;
	}
}

void
s3_object_prune(struct s3_bucket *b, const char *key)
{
	if (strchr(key, '/') == NULL)
		return;
	pthread_rwlock_wrlock(&b->dirs);
	prune(b, key);
	pthread_rwlock_unlock(&b->dirs);
}

/** A folder with something in it stays, and is no object any more. */
static int
remove_folder(struct s3_bucket *b, struct s3_place *place)
{
	struct s3_object obj;
	int              rc = s3_object_open_at(b, place->dir, place->name, true, &obj);

	if (rc != 0)
		return rc;
	rc = s3_dir_remove(b, place->dir, place->name);
	if (rc == ENOTEMPTY)
		rc = dfs_setxattr(b->dfs, obj.file, S3_XATTR_IMPLIED, "1", 1, 0);
	s3_object_close(&obj);
	return rc;
}

int
s3_object_remove(struct s3_bucket *b, const char *key, ino_t expected)
{
	bool            folder = key[0] != '\0' && key[strlen(key) - 1] == '/';
	struct s3_place place;
	struct stat     st;
	int             rc = s3_key_check(key) != S3_OK ? ENOENT : s3_place_find(b, key, false, &place);

	if (rc != 0)
		return rc == ENOTDIR ? ENOENT : rc;
	if (folder) {
		pthread_rwlock_wrlock(&b->dirs);
		rc = remove_folder(b, &place);
		pthread_rwlock_unlock(&b->dirs);
	} else {
		rc = dfs_stat(b->dfs, place.dir, place.name, &st);
		if (rc == 0)
			rc = S_ISREG(st.st_mode) ? dfs_remove_if(b->dfs, place.dir, place.name, expected) : ENOENT;
	}
	s3_place_end(&place);
	if (rc == 0)
		s3_object_prune(b, key);
	return rc;
}

int
s3_folder_make(struct s3_bucket *b, const char *key, json_t *meta)
{
	struct s3_object obj = {.meta = meta};
	struct s3_place  place;
	int              rc;

	pthread_rwlock_rdlock(&b->dirs);
	rc = s3_place_find(b, key, true, &place);
	if (rc == 0) {
		rc = dfs_open(b->dfs, place.dir, place.name, S_IFDIR | 0755, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &obj.file);
		if (rc == EEXIST)
			rc = dfs_open(b->dfs, place.dir, place.name, S_IFDIR, O_RDWR, 0, 0, NULL, &obj.file);
		s3_place_end(&place);
	}
	if (rc == 0) {
		rc = s3_object_keep_meta(b, &obj);
		if (rc == 0)
			rc = dfs_removexattr(b->dfs, obj.file, S3_XATTR_IMPLIED);
		rc = rc == ENODATA || rc == ENOENT ? 0 : rc;
		(void)dfs_release(obj.file);
	}
	pthread_rwlock_unlock(&b->dirs);
	return rc;
}
