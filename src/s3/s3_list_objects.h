/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Listing the current objects with their sizes, times and ETags. The entries and the metadata come with the names. Each file then
 * takes one request to each of its redundancy groups, because a mount may have changed its data.
 */
#pragma once

#include "s3/s3_list.h"

enum s3_listed_kind {
	S3_LISTED_OBJECT,
	S3_LISTED_PREFIX,
	S3_LISTED_GONE, /**< a client has just removed the key, which still counts for the size and the end of the page */
};

/** @param obj  NULL unless @kind is S3_LISTED_OBJECT */
typedef void (*s3_listed_cb_t)(void *arg, enum s3_listed_kind kind, const char *key, const struct s3_object *obj);

/** Calls @cb in the order of the keys. Returns 0 or an errno. */
int s3_list_objects(struct s3_bucket *b, const struct s3_list_args *args, s3_listed_cb_t cb, void *arg, bool *ret_more) MUST_CHECK;
