/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reads an S3 server's reply to ListObjectsV2. */
#pragma once

#include <jansson.h>

#include "base/util.h"

/**
 * Adds the keys below @prefix to the object @sizes, as store_list() describes. @ret_token names the next page, or is NULL after
 * the last one. The caller frees it. false: the text is no such reply.
 */
bool listing_parse(const char *xml, size_t bytes, const char *prefix, json_t *sizes, char **ret_token) MUST_CHECK;
