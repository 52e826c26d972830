/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Printing paths, which can contain any bytes. */
#pragma once

#include <jansson.h>

/** Control characters and the backslash become \ooo, and with @is_ascii all bytes above 127, too. The caller frees the result. */
char *path_escape(const char *path, bool is_ascii);
/** JSON cannot hold a path that is not UTF-8. For such a path, @key is null and "escaped_" @key is added. Returns 0 or -1. */
int json_path_set(json_t *row, const char *key, const char *path);
