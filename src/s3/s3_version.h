/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reading versions; s3_commit.h changes them. The newest version of a key is the file itself, unless it is a mark that the object
 * was deleted. Others are in the directory S3_HIDDEN/versions/PATH, named "@" + ID. An ID begins with the time, counted down, so
 * that newer ones sort first. What was stored while the bucket had no versions has the ID "null"; its name ends so, behind the
 * time.
 */
#pragma once

#include "s3/s3_list.h"
#include "s3/s3_new.h"

#define S3_VERSION_BYTES      32
#define S3_VERSION_NAME_BYTES (S3_VERSION_BYTES + 1)

enum s3_versioning { S3_VERSIONS_NONE, S3_VERSIONS_ON, S3_VERSIONS_SUSPENDED };

enum s3_versioning s3_versioning_of(const json_t *config);

/** The ID of an object that is open. */
const char *s3_version_of(const struct s3_object *obj);
bool        s3_version_is_mark(const struct s3_object *obj);

/** A new ID for a version of the time @ns. */
void s3_version_make_id(uint64_t ns, char ret_id[S3_VERSION_BYTES]);
/** The name of version @id among the older versions. @ns is the time of a version "null". */
void s3_version_make_name(const char *id, uint64_t ns, char ret_name[S3_VERSION_NAME_BYTES]);
/** The time that a name begins with. */
uint64_t s3_version_name_ns(const char *name);

/** Opens the directory of the older versions of @key. */
int  s3_versions_open(struct s3_bucket *b, const char *key, bool create, dfs_obj_t **ret_dir) MUST_CHECK;
/** Removes that directory and the ones above it, as far as they are empty. */
void s3_versions_prune(struct s3_bucket *b, const char *key);
/** The name of the newest version in @dir that is older than the name @after. @after NULL: the newest of all. ENOENT */
int  s3_versions_next(dfs_obj_t *dir, const char *after, char ret_name[S3_VERSION_NAME_BYTES]) MUST_CHECK;
/** Loads the older version @name of @dir as s3_object_load() does. Its ID is that of @name, whatever its metadata says. ENOENT */
int s3_versions_load_name(struct s3_bucket *b, struct dfs_txn *txn, dfs_obj_t *dir, const char *name,
			  struct s3_object *ret_obj) MUST_CHECK;
/** The same for the version @id. */
int s3_versions_load(struct s3_bucket *b, struct dfs_txn *txn, dfs_obj_t *dir, const char *id,
		     struct s3_object *ret_obj) MUST_CHECK;

/** ENOENT: there is no such version. A mark is opened, too. @id NULL: the current version */
int s3_version_open_for(struct s3_bucket *b, const char *key, const char *id, enum s3_intent intent,
			struct s3_object *ret_obj) MUST_CHECK;
/** The same with S3_FOR_METADATA. */
int s3_version_open(struct s3_bucket *b, const char *key, const char *id, struct s3_object *ret_obj) MUST_CHECK;

/** Opens the current version of a key that a listing has found. ENOENT: it has none, or no longer */
int s3_version_open_listed(struct s3_bucket *b, const struct s3_list_item *item, struct s3_object *ret_obj) MUST_CHECK;

/** Called for each version of a key, the newest first. Return 0, or something to end with. */
typedef int (*s3_version_cb_t)(void *arg, const struct s3_object *obj, bool newest);
int s3_version_each(struct s3_bucket *b, const struct s3_list_item *item, s3_version_cb_t cb, void *arg);
/** The marker with which a listing goes on behind @obj. That is its ID, but the marker of a version "null" also has its time. */
void s3_version_marker_of(const struct s3_object *obj, char ret_marker[S3_VERSION_BYTES]);
/** As s3_version_each(), for the versions behind the ID or marker @after_id, which need not exist any more. NULL: all */
int s3_version_each_after(struct s3_bucket *b, const struct s3_list_item *item, const char *after_id, s3_version_cb_t cb,
			  void *arg);
/** As s3_version_each(), for a key that no listing has found. */
int s3_version_each_of_key(struct s3_bucket *b, const char *key, s3_version_cb_t cb, void *arg);
