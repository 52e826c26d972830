/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reading the small files that people write: configurations and access control lists. */
#pragma once

#include <stddef.h>

#include "base/util.h"

#define CTL_FILE_BYTES_MAX (1u << 20)

/**
 * Reads all of a file, which may be a pipe. Reading stops as soon as the file proves larger than CTL_FILE_BYTES_MAX.
 * @param ret_data  the caller frees it; a NUL follows the last byte
 * @param why       the cause of a failure, without the path
 * Errors: NONEXIST | NO_PERM | NOMEM | INVAL the file is too large, is a directory, or cannot be read
 */
int ctl_file_read(const char *path, char **ret_data, size_t *ret_bytes, char *why, size_t why_bytes) MUST_CHECK;
