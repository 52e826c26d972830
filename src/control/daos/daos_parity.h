/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The parity of a file, which repairs ten damaged blocks of the 240 that the file is cut into. These are pure functions.
 * docs/internals/backup.md has the format.
 */
#pragma once

#include <stddef.h>

/** The caller frees the result. NULL: there is no memory. */
void *parity_make(const void *data, size_t bytes, size_t *ret_bytes);

enum parity_result { PARITY_NO_MEMORY, PARITY_USELESS, PARITY_REPAIRED };
/**
 * Computes a file from what is left of it, which may be nothing. Zeros follow its end in @ret_data, which the caller frees.
 * The parity may be that of another file, so the caller must check the result.
 */
enum parity_result parity_repair(const void *parity, size_t parity_bytes, const void *data, size_t bytes, void **ret_data,
				 size_t *ret_bytes);
