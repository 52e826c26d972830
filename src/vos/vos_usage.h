/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The space of one container. */
#pragma once

#include "vos/vos.h"

/** The used_bytes of vos_cont_query(), without opening the container. Errors: NONEXIST | IO */
int vos_cont_used_bytes(struct vos_pool *pool, const uuid_t uuid, uint64_t *ret_bytes) MUST_CHECK;
