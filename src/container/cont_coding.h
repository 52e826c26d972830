/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How a container's clients encode its data. Each write says so, and a target that has seen none asks the service. */
#pragma once

#include "pool/pool_server.h"

struct ds_cont_coding {
	uint32_t cell_bytes;
	bool     has_csums; /**< It has checksums, compression or encryption. */
};
/** Errors: NONEXIST the container is destroyed | NOTSUPPORTED the service runs an earlier release | those of asking it */
MAY_YIELD int ds_cont_coding_fetch(struct ds_pool *pool, const uuid_t cont, struct ds_cont_coding *ret_coding) MUST_CHECK;
