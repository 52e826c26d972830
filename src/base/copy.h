/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * memcpy() for a few KiB. From 2,112 bytes on glibc 2.36 takes `rep movsb', which on AMD's Zen 3 and later is three times slower
 * if both addresses lie at nearly the same place in their pages. Shorter copies are vector loops everywhere.
 */
#pragma once

#include <string.h>
#include "base/util.h"

#define D_COPY_PART_BYTES 2048u

static inline void
d_copy(void *to, const void *from, size_t bytes)
{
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
