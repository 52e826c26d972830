/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A large update is sent before its checksums and its parity are computed, so that engines read its values meanwhile. Such a
 * request has OBJ_RF_LATE, and zeroes in the place of the checksums. They come *late*, at the end of its bulk:
 *
 *     values, [parity], checksums, their CRC-32C
 *
 * The client writes the last two when all else is done. An engine that finds the CRC wrong was too early, and reads them again.
 * Checksums are those of the seals, one after the other, or those of obj_ec_encode(). Pure functions.
 */
#pragma once

#include <gurt/types.h>
#include "base/util.h"

#define OBJ_LATE_BYTES_MIN (32u << 10)
#define OBJ_LATE_BYTES_MAX (16u << 20) /**< more would keep an engine waiting, with its buffers */

/** Should an update with so many bytes of values be sent so? */
static inline bool
obj_late_pays(uint64_t bytes)
{
	return bytes >= OBJ_LATE_BYTES_MIN && bytes <= OBJ_LATE_BYTES_MAX;
}

/** The end of the bulk, for so many bytes of checksums. It is zeroes until they are there. */
static inline uint64_t
obj_late_bytes(uint64_t sums_bytes)
{
	return sums_bytes + sizeof(uint32_t);
}

/** Write @late, which engines may be reading. */
void obj_late_put(void *late, const void *sums, uint64_t sums_bytes);
/** Of a copy of it: are all checksums there? */
bool obj_late_is_whole(const d_iov_t *late);
