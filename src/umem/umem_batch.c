/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The checksums of a batch of the log. A CRC locates one flipped bit, but worse damage can look like one. A second, independent
 * hash therefore decides whether a correction is right.
 */
#ifdef HAVE_XXH3_DISPATCH
#include <xxh_x86dispatch.h> /* uses the widest vectors of the processor, with the same results */
#else
#include <xxhash.h>
#endif
#include "base/crc32c.h"
#include "umem/umem_log.h"

#define CRC32C_POLYNOMIAL 0x82f63b78u /**< bit-reversed */

uint32_t
log_batch_crc(const struct wal_batch_df *batch)
{
	struct wal_batch_df hdr = *batch;

	hdr.crc = 0;
	return d_crc32c(d_crc32c(0, &hdr, sizeof(hdr)), batch + 1, batch->len_bytes - sizeof(hdr));
}

uint64_t
log_batch_hash(const struct wal_batch_df *batch)
{
	struct wal_batch_df hdr = *batch;

	hdr.crc = 0;
	hdr.hash = XXH3_64bits(batch + 1, batch->len_bytes - sizeof(hdr));
	return XXH3_64bits(&hdr, sizeof(hdr));
}

static bool
flip_try(struct wal_batch_df *batch, uint64_t bit)
{
	uint32_t len_bytes = batch->len_bytes;

	((uint8_t *)batch)[bit / 8] ^= 1u << bit % 8;
	if (batch->len_bytes == len_bytes && batch->hash == log_batch_hash(batch))
		return true;
	((uint8_t *)batch)[bit / 8] ^= 1u << bit % 8;
	return false;
}

bool
log_batch_correct(struct wal_batch_df *batch, bool searches)
{
	uint32_t syndrome = batch->crc ^ log_batch_crc(batch), effect = CRC32C_POLYNOMIAL;

	if (batch->hash == log_batch_hash(batch)) {
		batch->crc ^= syndrome;
		return true;
	}
	if (!searches)
		return false;
	for (uint64_t bit = 8ULL * batch->len_bytes; bit-- > 0; effect = effect >> 1 ^ (effect & 1 ? CRC32C_POLYNOMIAL : 0))
		if (effect == syndrome && flip_try(batch, bit))
			return true;
	return false;
}
