/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Objects: the files of a bucket. Key "a/b" is file b in folder a. A key that ends in a slash is a folder: every folder is
 * an object, except those that only came to be because a key needed them. These have the attribute "user.s3.implied", and
 * go when they are empty.
 *
 * What S3 knows of a file beside its bytes is in its attribute "user.s3", a JSON object:
 *
 *     etag, size, mtime   an ETag, and what the file was like then: if it is not so any more, the file was changed otherwise
 *     headers             {"Content-Type": ...}, given back as they came
 *     user                {"name": "value"}: x-amz-meta-name
 *     tags                {"key": "value"}
 *     version             of a bucket with versions; "null" is a name, too
 *     parts               [[size, count], ...]: the parts that it was uploaded in (s3_parts.h)
 *
 * Functions that change a key take @expected: the inode number of the file that must be at the key, DFS_EXPECT_NONE or
 * DFS_EXPECT_ANY. They return ESTALE, and change nothing, if the key has something else.
 */
#pragma once

#include "dfs/dfs_expect.h"
#include "s3/s3_bucket.h"

#define S3_XATTR         "user.s3"
#define S3_XATTR_IMPLIED "user.s3.implied"
#define S3_XATTR_KEY     "user.s3.key" /**< the key that a PUT displaces this file from */
#define S3_KEY_MAX       1024
#define S3_ETAG_BYTES    48

struct s3_object {
	dfs_obj_t  *file;
	struct stat st;
	json_t     *meta;                /**< an empty object if the file has none */
	char        etag[S3_ETAG_BYTES]; /**< without quotes */
};

/** Can a file have this name? @key does not begin with a slash, has no empty part, no "." or "..", and none of over 255 bytes. */
enum s3_code s3_key_check(const char *key);

/** The directory of a key, and the name in it; without the slash at the end of a folder's. */
struct s3_place {
	dfs_obj_t *dir; /**< NULL: the root */
	char       name[DFS_MAX_NAME + 1];
};
/**
 * Opens the directory at @path, which is not empty and has no leading slash. With @create, missing directories are created.
 * Symbolic links are not followed (ENOTDIR), because a link would give an object a second key that policies do not cover.
 */
int  s3_dir_open(struct s3_bucket *b, const char *path, bool create, dfs_obj_t **ret_dir) MUST_CHECK;
/** @param create  with what is missing of the way. Returns 0 or an errno */
int  s3_place_find(struct s3_bucket *b, const char *key, bool create, struct s3_place *ret_place);
void s3_place_end(struct s3_place *place);
/** ENOENT: the directory of @place is not the directory of @key any more. */
int s3_place_check(struct s3_bucket *b, const char *key, const struct s3_place *place);

/** Open what @name is in @dir: a file, or with @folder a directory that is an object. Errors: ENOENT | others of libdfs */
int  s3_object_open_at(struct s3_bucket *b, dfs_obj_t *dir, const char *name, bool folder, struct s3_object *ret_obj);
int  s3_object_open(struct s3_bucket *b, const char *key, struct s3_object *ret_obj);
/** Or was it changed on a mount? */
bool s3_object_is_as_stored(const struct s3_object *obj);
void s3_object_close(struct s3_object *obj);
/** Store its changed @meta. */
int s3_object_keep_meta(struct s3_bucket *b, struct s3_object *obj);
/** Read all @len bytes, or ESTALE: it was replaced or became shorter meanwhile. */
int s3_object_read(struct s3_bucket *b, struct s3_object *obj, uint64_t off, void *buf, size_t len);

/** Remove an empty directory, and never a file of that name. ENOTEMPTY | ENOTDIR */
int s3_dir_remove(struct s3_bucket *b, dfs_obj_t *parent, const char *name);
/** Remove an object, and folders above that only it needed. ENOENT */
int s3_object_remove(struct s3_bucket *b, const char *key, ino_t expected);
/** The same after somebody else took the last name out of the folder of @key. */
void s3_object_prune(struct s3_bucket *b, const char *key);
/** Make a folder an object. */
int s3_folder_make(struct s3_bucket *b, const char *key, json_t *meta);
