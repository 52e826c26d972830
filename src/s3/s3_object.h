/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reading objects: the files of a bucket. s3_key.h says which file has a key, and s3_commit.h changes objects. A key that ends with
 * a slash can also be a folder: every directory that is not implied (s3_place.h) is an empty object.
 *
 * What S3 knows of a file beside its bytes is in its attribute S3_XATTR, a JSON object:
 *
 *     etag, size, mtime   an ETag, and what the file was like then: if it is not so any more, the file was changed otherwise
 *     crc                 of a file that its commit has written, and whose time was not known before: the CRC-32C of its bytes
 *     headers             {"Content-Type": ...}, given back as they came
 *     user                {"name": "value"}: x-amz-meta-name
 *     tags                {"key": "value"}
 *     acl                 the name of a canned ACL that is not private (s3_acl.h)
 *     version             of a bucket with versions; "null" is a name, too
 *     parts               [[size, count], ...]: the parts that it was uploaded in (s3_parts.h)
 *     arrived             [seconds, ctime in ns]: when it had arrived before its metadata was edited (s3_arrival.h)
 *     upload              the ID of the multipart upload that made it
 *
 * s3_checksum.h, s3_retention.h, s3_sse.h and s3_table_attr.h describe further members. Functions return 0 or an errno.
 */
#pragma once

#include "s3/s3_part_table.h"
#include "s3/s3_place.h"

#define S3_ETAG_BYTES 48
/** The largest object that is written in the transaction that commits it. */
#define S3_INLINE_BYTES (16u << 10)
/** The largest object that a reader takes at once when it opens it. */
#define S3_SMALL_BYTES (64u << 10)

struct s3_object {
	dfs_obj_t      *file; /**< that of @item; NULL: the object is not open */
	struct stat     st;
	json_t         *meta;                /**< an empty object if the file has none */
	char            etag[S3_ETAG_BYTES]; /**< without quotes */
	struct dfs_item item;
	bool            has_new_id;     /**< the member "version" differs from the stored one (s3_versions_load_name()) */
	bool            has_stored_crc; /**< its bytes match the member "crc" */
	char           *content;        /**< all bytes of a small object, or NULL */
	bool            is_pinned;      /**< the session keeps the bytes of a large one */

	char                *table_bytes; /**< NULL until s3_table_load() */
	struct s3_part_table table;       /**< points into @table_bytes */
	bool                 has_key;     /**< s3_sse_unlock() has set @key, and has loaded the table if there is one */
	struct s3_cipher_key key;
};

/** What an object is opened for. */
enum s3_intent {
	S3_FOR_METADATA,
	S3_FOR_CONTENT, /**< the bytes stay readable until the object is closed, even if a client replaces or deletes it */
};

/** Opens the current version of @key. ENOENT */
int s3_object_open_for(struct s3_bucket *b, const char *key, enum s3_intent intent, struct s3_object *ret_obj) MUST_CHECK;
/** The same with S3_FOR_METADATA. */
int s3_object_open(struct s3_bucket *b, const char *key, struct s3_object *ret_obj) MUST_CHECK;
/** Opens what @name is in @dir: a file, or with @folder a directory that is an object. ENOENT */
int s3_object_open_at(struct s3_bucket *b, dfs_obj_t *dir, const char *name, bool folder, struct s3_object *ret_obj) MUST_CHECK;
/**
 * Opens a file from its @entry in a page of @dir. Unless s3_object_is_as_stored(), the result is valid only if the name still has
 * the same file afterwards. ESTALE: the file was removed or changed
 */
int s3_object_open_entry(struct s3_bucket *b, dfs_obj_t *dir, const struct dfs_page_entry *entry,
			 struct s3_object *ret_obj) MUST_CHECK;
/** A zeroed object may be closed, too. */
void s3_object_close(struct s3_object *obj);

/**
 * The first step of opening: reads the entry of any type with its metadata, in @txn unless that is NULL. The size, the modification
 * time and the ETag are not valid yet. ENOENT | ESTALE try again
 */
int s3_object_load(struct s3_bucket *b, struct dfs_txn *txn, dfs_obj_t *dir, const char *name,
		   struct s3_object *ret_obj) MUST_CHECK;
/**
 * The second step, for a file or directory that was loaded from @dir. A second call does nothing.
 * ESTALE: it was replaced or removed between the steps
 */
int s3_object_finish(struct s3_bucket *b, dfs_obj_t *dir, enum s3_intent intent, struct s3_object *obj) MUST_CHECK;

/** Or was it changed on a mount? */
bool s3_object_is_as_stored(const struct s3_object *obj);
/** Reads all @len bytes; every read of an object's bytes passes here. ESTALE: the file was removed or became shorter */
int s3_object_read_stored(struct s3_bucket *b, struct s3_object *obj, uint64_t off, void *buf, size_t len) MUST_CHECK;
/** The same, but an encrypted object is decrypted. ENOKEY: s3_sse_unlock() has not been called for it */
int s3_object_read(struct s3_bucket *b, struct s3_object *obj, uint64_t off, void *buf, size_t len) MUST_CHECK;

static inline uint64_t
s3_timespec_ns(struct timespec t)
{
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}
