/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** UUIDs on the path of each request. libuuid copies byte by byte, and unpacks the fields of both UUIDs to compare them. */
#pragma once

#include <string.h>
#include <uuid/uuid.h>

static inline void
d_uuid_copy(uuid_t to, const uuid_t from)
{
	memcpy(to, from, sizeof(uuid_t));
}

static inline bool
d_uuid_equal(const uuid_t a, const uuid_t b)
{
	return memcmp(a, b, sizeof(uuid_t)) == 0;
}
