/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "object/obj_late.h"

#include <string.h>
#include "base/crc32c.h"

/** The reader may be a thread of this process, and takes what it gets for what a network card would have got. */
__attribute__((no_sanitize("thread"))) static void
publish(void *to, const void *from, uint64_t bytes)
{
	for (uint64_t i = 0; i < bytes; i++) /* behind the parity */
		__atomic_store_n((uint8_t *)to + i, ((const uint8_t *)from)[i], __ATOMIC_RELEASE);
}

void
obj_late_put(void *late, const void *sums, uint64_t sums_bytes)
{
	uint32_t crc = d_crc32c(0, sums, sums_bytes);

	publish(late, sums, sums_bytes);
	publish((char *)late + sums_bytes, &crc, sizeof(crc));
}

bool
obj_late_is_whole(const d_iov_t *late)
{
	uint64_t sums_bytes = late->iov_len - sizeof(uint32_t);
	uint32_t crc;

	D_ASSERT(late->iov_len > sizeof(crc)); /* the CRC of no bytes is zero, that of zeroes is not */
	crc = d_crc32c(0, late->iov_buf, sums_bytes);
	return memcmp((const char *)late->iov_buf + sums_bytes, &crc, sizeof(crc)) == 0;
}
