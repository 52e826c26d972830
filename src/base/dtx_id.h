/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Name of a distributed transaction: chosen by who begins it, known to all who take part. */
#pragma once

#include <stdint.h>
#include <string.h>
#include <uuid/uuid.h>

struct dtx_id {
	uint64_t hlc;  /**< when it began: ids are ordered by it first */
	uuid_t   uuid; /**< of who began it */
};
static_assert(sizeof(struct dtx_id) == 24, "durable, and sent");

/** So many bytes of `uuid` name the client. The others number the parts of a transaction, and say whether the change is joint. */
#define DTX_ID_CLIENT_BYTES 13u

#define DF_DTI "%016lx." DF_UUID
#define DP_DTI(id) (unsigned long)(id)->hlc, DP_UUID((id)->uuid)

/**
 * Is the change stored by several targets? Then they need its id until all have committed it. Its lowest bit says so; who
 * begins changes has a name without it.
 */
static inline bool
dtx_id_is_joint(const struct dtx_id *id)
{
	return (id->uuid[sizeof(id->uuid) - 1] & 1) != 0;
}

static inline struct dtx_id
dtx_id_make(uint64_t hlc, const uuid_t who, bool joint)
{
	struct dtx_id id = {.hlc = hlc};

	memcpy(id.uuid, who, sizeof(id.uuid));
	id.uuid[sizeof(id.uuid) - 1] &= (unsigned char)~1u;
	id.uuid[sizeof(id.uuid) - 1] |= joint;
	return id;
}

static inline int
dtx_id_cmp(const struct dtx_id *a, const struct dtx_id *b)
{
	if (a->hlc != b->hlc)
		return a->hlc < b->hlc ? -1 : 1;
	return memcmp(a->uuid, b->uuid, sizeof(a->uuid));
}
