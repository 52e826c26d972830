/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What a copy of files keeps of an S3 bucket. An object has its key for encryption, its ETag and its version ID in extended
 * attributes, which hold for one modification time. The bucket has its owner and its other settings in an attribute of the
 * container. A directory that gets a whole bucket stores these settings in an extended attribute, for the way back.
 * docs/internals/formats/s3-objects.md describes the attributes. Functions return 0 or an errno.
 */
#pragma once

#include <jansson.h>

#include "control/daos/daos_place.h"

/** The attribute of a container that has the settings of a bucket. */
#define BUCKET_ATTR "s3"

struct copy_s3 {
	struct place *src, *dst;
	json_t       *settings;                   /**< of the source's bucket, or NULL */
	char          origin[DAOS_UUID_STR_SIZE]; /**< the UUID of that bucket's container, or "" */
	bool          is_whole;                   /**< the source is all of that bucket */
	bool          fills_root;                 /**< its content goes to the root of a container */
	bool          owes_settings;              /**< that container gets some settings only after the files */
	char         *value;                      /**< a buffer for one attribute */
	uint64_t      object_nr;                  /**< files and directories that had attributes of S3 */
	uint64_t      attrs_lost_nr;              /**< those whose attributes or time the destination cannot store */
	bool          has_lost_settings, has_no_owner, has_rules, has_foreign_policy;
};

/** Gives an empty container without settings the source's owner. For a whole bucket it gets all settings but rules and lock. */
int copy_s3_begin(struct copy_s3 *s, struct place *src, const char *src_path, struct place *dst, const char *dst_path) MUST_CHECK;
/** @dst_path is the directory that the source has become. */
int copy_s3_top(struct copy_s3 *s, const char *dst_path) MUST_CHECK;
/**
 * Call this before the data is written, so that no gateway finds ciphertext without its attributes.
 * ENOKEY: the object is encrypted, and the destination cannot store them
 * @param existed  the destination may have the attributes of the object that it was
 */
int copy_s3_attrs(struct copy_s3 *s, const char *src_path, const char *dst_path, bool existed, bool *ret_is_object) MUST_CHECK;
/** Call this after the data of an object is written. */
int copy_s3_mtime(struct copy_s3 *s, const char *dst_path, struct timespec mtime) MUST_CHECK;
/** Adds the lifecycle rules and the object lock that copy_s3_begin() has left out, in this copy or in one that failed. */
int  copy_s3_finish(struct copy_s3 *s) MUST_CHECK;
void copy_s3_fini(struct copy_s3 *s);
/** Tells the user what was not kept. It may follow copy_s3_fini(). */
void copy_s3_warn(const struct copy_s3 *s);
