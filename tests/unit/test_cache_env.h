/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Tests of heaps, and of what lives in them, run a second time with TEST_CACHE_BYTES: a guarded cache of a few pages. */
#pragma once

#include <stdlib.h>
#include "umem/umem.h"

/** Of @bytes, or else of what the environment says; NULL: none. */
static inline struct umem_cache *
test_cache_create(uint64_t bytes)
{
	const char        *env = getenv("TEST_CACHE_BYTES");
	struct umem_cache *cache = NULL;

	if (bytes == 0 && env != NULL)
		bytes = strtoull(env, NULL, 0);
	if (bytes != 0 && umem_cache_create(bytes, true, &cache) != 0)
		abort();
	return cache;
}
