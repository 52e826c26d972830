/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How the requests through a container handle get the generation of its session (docs/internals/sessions.md). */
#pragma once

#include "container/cont_client.h"

struct dc_fence {
	/** Runs before each copy of a change is sent, and must not wait. Returns 0, or the error with which the change fails. */
	int (*check)(struct dc_fence *fence, daos_obj_id_t oid, uint64_t *ret_generation);
	/** The same for a read. Returns the generation if a lock guards the object, and otherwise 0. */
	uint64_t (*of_read)(struct dc_fence *fence, daos_obj_id_t oid);
};

/** @fence is borrowed until it is replaced by NULL, and no request is in flight. Errors: NO_HDL | EXIST the handle has one */
int dc_cont_fence_set(struct client *cl, daos_handle_t coh, struct dc_fence *fence) MUST_CHECK;

/** Leaves *@generation as it is if the handle has no session. The nil @oid stands for the container's attributes. */
static inline int
dc_cont_fence_check(const struct dc_cont *cont, daos_obj_id_t oid, uint64_t *generation)
{
	struct dc_fence *fence = cont->dc_fence;

	return fence == NULL ? 0 : fence->check(fence, oid, generation);
}

static inline uint64_t
dc_cont_fence_of_read(const struct dc_cont *cont, daos_obj_id_t oid)
{
	struct dc_fence *fence = cont->dc_fence;

	return fence == NULL ? 0 : fence->of_read(fence, oid);
}
