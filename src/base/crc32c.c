/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "base/crc32c.h"

#include <limits.h>
#include <isa-l/crc.h>

/**
 * ISA-L's AVX and AVX-512 code returns with the upper halves of the vector registers in use. From then on every
 * change between SSE instructions, which compilers emit for copying a struct, and AVX ones, which memcpy() uses,
 * costs some hundred cycles, until somebody clears them.
 */
static void
vector_uppers_clear(void)
{
#ifdef __x86_64__
	if (__builtin_cpu_supports("avx"))
		__asm__ volatile("vzeroupper" ::: "memory");
#endif
}

uint32_t
d_crc32c(uint32_t crc, const void *buf, size_t len_bytes)
{
	const unsigned char *p = buf;
	uint32_t             raw = ~crc;

	while (len_bytes > 0) {
		int part = (int)MIN_OF(len_bytes, (size_t)INT_MAX);

		raw = crc32_iscsi((unsigned char *)p, part, raw);
		p += part;
		len_bytes -= part;
	}
	vector_uppers_clear();
	return ~raw;
}

/** What a block of zeroes makes of each byte of the checksum before it: that is linear. */
static uint32_t behind_block[4][256];

__attribute__((constructor)) static void
behind_block_init(void)
{
	static const uint8_t zeroes[D_CRC32C_BLOCK_BYTES];
	uint32_t             of_none = d_crc32c(0, zeroes, sizeof(zeroes));

	for (uint32_t bit = 0; bit < 32; bit++) {
		uint32_t *row = behind_block[bit / 8], high = 1u << bit % 8;
		uint32_t  made = d_crc32c(1u << bit, zeroes, sizeof(zeroes)) ^ of_none;

		for (uint32_t low = 0; low < high; low++)
			row[high + low] = row[low] ^ made;
	}
}

uint32_t
d_crc32c_add_block(uint32_t crc, uint32_t block_crc)
{
	for (uint32_t i = 0; i < 4; i++)
		block_crc ^= behind_block[i][crc >> 8 * i & 0xff];
	return block_crc;
}
