/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Where backups are kept: a folder, or a bucket of any S3 server. Files are written whole, and read whole. */
#pragma once

#include <jansson.h>

#include "base/util.h"

#define STORE_FILE_MAX (64u << 20)

struct store;

/**
 * @param place     a path, or "s3://BUCKET/PREFIX" with the environment variables of docs/operate/backup.md
 * @param endpoint  of the S3 server; NULL: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, else Amazon's
 * @param why       what is wrong, here and below
 */
struct store *store_open(const char *place, const char *endpoint, char *why, size_t why_bytes);
void          store_close(struct store *s);
/** Keep other writers out of a folder until store_close(). A bucket has no lock. false: it failed, or there is another */
bool store_lock(struct store *s, char *why, size_t why_bytes) MUST_CHECK;
bool store_is_locked(const struct store *s);
/** From now on, a file in a folder gets the owner and mode of the one that it replaces. A new one gets the folder's owner. */
void store_keep_owners(struct store *s);
/** Has the last request to a bucket failed in a way that would hit all files? */
bool store_is_away(const struct store *s);
/** Replaces a file of that name. false: it failed */
bool store_put(struct store *s, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes) MUST_CHECK;
enum store_found { STORE_FAILED, STORE_NONE, STORE_FOUND };
/** @ret_data: free() */
enum store_found store_get(struct store *s, const char *name, void **ret_data, size_t *ret_bytes, char *why,
			   size_t why_bytes) MUST_CHECK;
/** It reads the file, which should be small. */
enum store_found store_has(struct store *s, const char *name, char *why, size_t why_bytes) MUST_CHECK;
/** After store_get() has failed in a folder: reads the file with zeros in place of its bad pages. @ret_data: free() */
bool store_get_readable(struct store *s, const char *name, void **ret_data, size_t *ret_bytes) MUST_CHECK;

enum store_made { STORE_NOT_MADE, STORE_TAKEN, STORE_MADE };
/** Writes a file unless it exists. A folder must be locked. If a reply was lost, the caller's own file can count as taken. */
enum store_made store_create(struct store *s, const char *name, const char *text, char *why, size_t why_bytes) MUST_CHECK;
/**
 * Adds the files of @folder, which is "" or ends with a slash, to the object @sizes. The names of subfolders end with a slash.
 * STORE_NONE: the store refuses a listing.
 */
enum store_found store_list(struct store *s, const char *folder, json_t *sizes, char *why, size_t why_bytes) MUST_CHECK;
/** An object whose keys name the damaged files that readers have recovered. The store owns it. */
json_t *store_recovered(const struct store *s);
