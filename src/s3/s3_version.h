/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Versions. The newest one of a key is the file itself, unless it is a mark that the object was deleted. Others are in the
 * directory S3_HIDDEN/versions/KEY, named "@" + ID. An ID begins with the time, counted down, so that newer ones sort
 * first. What was stored while the bucket had no versions has the ID "null"; its name ends so, behind the time.
 */
#pragma once

#include "s3/s3_list.h"
#include "s3/s3_new.h"

#define S3_VERSION_BYTES 32

enum s3_versioning { S3_VERSIONS_NONE, S3_VERSIONS_ON, S3_VERSIONS_SUSPENDED };

enum s3_versioning s3_versioning_of(const json_t *config);

/** The ID of an object that is open. */
const char *s3_version_of(const struct s3_object *obj);
bool        s3_version_is_mark(const struct s3_object *obj);

/** Make @n the object @key, and keep what was there as @how says. @ret_id: "", or the new ID; it is also in @n's description. */
int s3_version_commit(struct s3_new *n, const char *key, enum s3_versioning how, json_t *meta, ino_t expected,
		      char ret_id[S3_VERSION_BYTES]);
/** Finish an interrupted s3_version_commit(): move @obj, the file @name of @dir, to the older versions of @key. */
int s3_version_recover(struct s3_bucket *b, const char *key, const struct s3_object *obj, dfs_obj_t *dir, const char *name);
/** Leave a mark. */
int s3_version_delete(struct s3_bucket *b, const char *key, enum s3_versioning how, ino_t expected, char ret_id[S3_VERSION_BYTES]);

/** ENOENT: there is no such version. A mark is opened, too. */
int s3_version_open(struct s3_bucket *b, const char *key, const char *id, struct s3_object *ret_obj);
/** Which version to remove. */
struct s3_version_choice {
	const char *id;
	ino_t       expected;        /**< its file */
	bool        noncurrent_only; /**< ESTALE if it is the current object */
};
/** Permanently. The version before it becomes the object if it was the newest. */
int s3_version_remove(struct s3_bucket *b, const char *key, const struct s3_version_choice *choice, bool *ret_mark);
/** Was @obj stored after the version @id, which need not exist any more? */
bool s3_version_is_newer(const struct s3_object *obj, const char *id);

/** Called for each version of a key, the newest first. Return 0, or something to end with. */
typedef int (*s3_version_cb_t)(void *arg, const struct s3_object *obj, bool newest);
int s3_version_each(struct s3_bucket *b, const struct s3_list_item *item, s3_version_cb_t cb, void *arg);
