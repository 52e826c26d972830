/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The IDs of multipart uploads. An ID is "k", the *stem* of the key in hexadecimal, a dot, and a UUID. The stem is the first 100
 * bytes. Uploads are stored under their IDs, so they are in the order of their keys, except among keys that share their stem.
 * The IDs of earlier releases are bare UUIDs, which sort before all others.
 */
#pragma once

#include "base/util.h"

#define S3_UPLOAD_STEM_BYTES 100u
#define S3_UPLOAD_BYTES      (2 * S3_UPLOAD_STEM_BYTES + 40)
#define S3_UPLOAD_ID_LEAST   "k"

void s3_upload_id_make(const char *key, char ret_id[S3_UPLOAD_BYTES]);
bool s3_upload_id_is_valid(const char *id);
/** Whether @id has all of @key. An upload then comes behind this one in a listing exactly if it has a greater ID. */
bool s3_upload_id_orders(const char *key, const char *id);

/** No ID of @key, or of a greater key, is less than @ret_bound. */
void s3_upload_id_least(const char *key, char ret_bound[S3_UPLOAD_BYTES]);
/** All IDs of @key, and of lesser keys, are less than @ret_bound. */
void s3_upload_id_behind_key(const char *key, char ret_bound[S3_UPLOAD_BYTES]);
/** All IDs of the keys that begin with the first @len bytes of @prefix are less than @ret_bound. */
void s3_upload_id_behind_prefix(const char *prefix, size_t len, char ret_bound[S3_UPLOAD_BYTES]);
