/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Where backups are kept: a folder, or a bucket of any S3 server. Files are written whole, and read whole. */
#pragma once

#include "base/util.h"

#define STORE_FILE_MAX (64u << 20)

struct store;

/**
 * @param place     a path, or "s3://BUCKET/PREFIX" with the environment's AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY,
 *                  AWS_SESSION_TOKEN and AWS_REGION
 * @param endpoint  of the S3 server; NULL: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, else Amazon's
 * @param why       what is wrong, here and below
 */
struct store *store_open(const char *place, const char *endpoint, char *why, size_t why_bytes);
void          store_close(struct store *s);
/** Keep other writers out of a folder until store_close(). A bucket has no lock. false: it failed, or there is another */
bool store_lock(struct store *s, char *why, size_t why_bytes) MUST_CHECK;
/** Replaces a file of that name. false: it failed */
bool store_put(struct store *s, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes) MUST_CHECK;
enum store_found { STORE_FAILED, STORE_NONE, STORE_FOUND };
/** @ret_data: free() */
enum store_found store_get(struct store *s, const char *name, void **ret_data, size_t *ret_bytes, char *why,
			   size_t why_bytes) MUST_CHECK;
/** Is a file of a folder missing, or shorter than @bytes? Buckets are not checked, because each file would cost a request. */
bool store_lacks(struct store *s, const char *name, uint64_t bytes);
/** The highest number that names a folder with the file @name, or 0. Buckets are not listed. */
uint32_t store_highest_folder(struct store *s, const char *name);
