/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The mapping between keys and the paths of their files. These functions are pure.
 *
 * Slashes divide a key into components. A component that is a valid file name is stored under that name, so a key that is a path
 * is the file at that path. Names that begin with S3_NAME_SELF are reserved for all other cases:
 *
 *     "%s3key=" TEXT   A component that cannot be a name: it is empty, ".", "..", begins with "%s3key", or is the hidden
 *                      directory of the root.
 *     "%s3key=" CHUNK  A directory for the first 237 to 240 bytes of a long component. The rest of the component is in it.
 *     "%s3key"         The file of key "a" if "a" is a directory, which it must be once there is a key "a/b".
 *
 * docs/internals/formats/s3-keys.md has examples.
 */
#pragma once

#include <stddef.h>

#include "s3/s3_error.h"

#define S3_KEY_MAX      1024
#define S3_NAME_MAX     255
#define S3_NAME_HIDDEN  ".daos_s3"
#define S3_NAME_SELF    "%s3key"
#define S3_NAME_ESCAPE  S3_NAME_SELF "="
#define S3_NAME_BEYOND  "%s3kez" /**< the least text that sorts behind all reserved names */
#define S3_CHUNK_MIN    237
#define S3_CHUNK_MAX    240
#define S3_PATH_BYTES   ((S3_KEY_MAX + 1) * sizeof(S3_NAME_ESCAPE)) /**< the path of a key that has only slashes, with its NUL */
#define S3_PATH_NAME_NR (S3_KEY_MAX + 2)                            /**< the most names that lead to the file of a key */

/** S3_INVALID_KEY if @key is empty, S3_KEY_TOO_LONG if it has more than S3_KEY_MAX bytes. */
enum s3_code s3_key_validate(const char *key);

/** Writes the names that lead to the file of a valid key, with slashes between them. The key "a/" ends with an empty component. */
void s3_key_to_path(const char *key, char ret_path[S3_PATH_BYTES]);
/** The reverse. A last name S3_NAME_SELF is ignored. Returns false if no key has that path. */
bool s3_path_to_key(const char *path, char ret_key[S3_KEY_MAX + 1]);

enum s3_name_kind {
	S3_NAME_IS_PLAIN,   /**< a component, or the end of a long one */
	S3_NAME_IS_ESCAPED, /**< the same */
	S3_NAME_IS_CHUNK,   /**< a part of a long component; no slash follows it in the key */
	S3_NAME_IS_SELF,
	S3_NAME_IS_INVALID, /**< reserved, and without a meaning */
};

/** @param ret_text  the bytes that the name adds to the key; points into @name */
enum s3_name_kind s3_name_decode(const char *name, const char **ret_text);
/** Whether the first @len bytes of @text, which have no slash, can be stored under their own name. */
bool s3_name_is_plain(const char *text, size_t len, bool in_root);
