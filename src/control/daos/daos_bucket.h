/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The S3 client of a store. daos_store.h describes the arguments and the results. */
#pragma once

#include "control/daos/daos_store.h"

struct bucket;

struct bucket *bucket_open(const char *place, const char *endpoint, char *why, size_t why_bytes);
void           bucket_close(struct bucket *b);
bool           bucket_is_away(const struct bucket *b);

bool bucket_put(struct bucket *b, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes) MUST_CHECK;
enum store_made  bucket_create(struct bucket *b, const char *name, const char *text, char *why, size_t why_bytes) MUST_CHECK;
enum store_found bucket_get(struct bucket *b, const char *name, void **ret_data, size_t *ret_bytes, char *why,
			    size_t why_bytes) MUST_CHECK;
enum store_found bucket_list(struct bucket *b, const char *folder, json_t *sizes, char *why, size_t why_bytes) MUST_CHECK;
