/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The parity of a file, which repairs ten damaged blocks of the 240 that the file is cut into. These are pure functions.
 * docs/internals/backup.md has the format.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define PARITY_DATA_NR 240

/** The caller frees the result. NULL: there is no memory. */
void *parity_make(const void *data, size_t bytes, size_t *ret_bytes);

enum parity_result { PARITY_NO_MEMORY, PARITY_USELESS, PARITY_REPAIRED };
/**
 * Computes a file from what is left of it, which may be nothing. Zeros follow its end in @ret_data, which the caller frees.
 * The parity may be that of another file, so the caller must check the result.
 */
enum parity_result parity_repair(const void *parity, size_t parity_bytes, const void *data, size_t bytes, void **ret_data,
				 size_t *ret_bytes);

/** Zeroed: all of the file is damaged. */
struct parity_map {
	size_t block_bytes;
	bool   is_intact[PARITY_DATA_NR];
};

/**
 * Finds the intact blocks of a file that should have the checksum @crc. @data has the right length of that file.
 * It finds none unless the checksums in @parity add up to @crc. false: there is no memory
 */
bool parity_map_make(const void *parity, size_t parity_bytes, const void *data, size_t bytes, uint32_t crc,
		     struct parity_map *ret_map);
/** The range must lie within the file. */
bool parity_map_is_intact(const struct parity_map *map, size_t off, size_t bytes);
