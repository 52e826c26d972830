/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * memcpy() for a few KiB. From 2,112 bytes on glibc 2.36 takes `rep movsb', which on AMD's Zen 3 and later is three times slower
 * if the destination lies a few bytes further in its page than the source. Then parts are copied, which are vector loops
 * everywhere; else that instruction is a fifth faster for memory that is in no cache.
 */
#pragma once

#include <string.h>
#include "base/util.h"

#define D_COPY_PART_BYTES 2048u
#define D_COPY_NEAR_BYTES 32u

static inline void
d_copy(void *to, const void *from, size_t bytes)
{
	size_t ahead = ((uintptr_t)to - (uintptr_t)from) % 4096;

	if (bytes > D_COPY_PART_BYTES && (ahead == 0 || ahead >= D_COPY_NEAR_BYTES)) {
		memcpy(to, from, bytes);
		return;
	}
	for (size_t done = 0; done < bytes; done += D_COPY_PART_BYTES) {
		size_t part = MIN_OF(bytes - done, (size_t)D_COPY_PART_BYTES);

		__asm__(""
			: "+r"(part)); /* a compiler that knows its bound copies by itself, with the same instruction */
		memcpy((char *)to + done, (const char *)from + done, part);
	}
}

/** memset() for a few hundred bytes, where the compiler would take `rep stos', which needs 30 cycles to begin. */
static inline void
d_zero(void *to, size_t bytes)
{
	__asm__(""
		: "+r"(bytes));
	memset(to, 0, bytes);
}
