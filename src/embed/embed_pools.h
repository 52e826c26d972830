/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What daos_server and daos_agent do for pools, where there are none: make one, find it, close the handles of ended programs. */
#pragma once

#include "mgmt/mgmt_server.h"

/** Its argument is a struct mgmt_pools, which does not change. */
extern const struct ds_mgmt_resolver embed_resolver;

/** The user who runs the process, as a packed Auth.Credential; free(). Errors: NOMEM */
int embed_cred(d_iov_t *ret_cred) MUST_CHECK;
/** The largest pool that fits, owned by that user. Errors, logged: NOSPACE | NOMEM | IO */
MAY_YIELD int embed_pool_create(struct engine *eng, const struct mgmt_pool *pool, uint32_t meta_percent, uint64_t *ret_meta_bytes,
				uint64_t *ret_data_bytes) MUST_CHECK;
/** Wait for its service, and close all handles: they outlive a crash, and would keep containers busy. Errors are logged. */
MAY_YIELD int embed_pool_evict(struct engine *eng, const struct mgmt_pool *pool) MUST_CHECK;
