/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which losses of hosts a pool survives, with its data, its service and the system database taken together. */
#pragma once

#include <jansson.h>

#include "base/util.h"

/** One fault domain of a pool. */
struct survival_host {
	bool     has_data;      /**< it runs, and has all the data that the pool map gives it */
	bool     lacks_data;    /**< some data has fewer copies because of it */
	uint32_t voter_nr;      /**< voting replicas of the pool service that run there */
	bool     has_copy;      /**< a copy of the pool service runs there */
	bool     has_system_db; /**< the management service has no quorum without it */
};
struct survival_pool {
	const struct survival_host *hosts;
	size_t                      host_nr;
	uint32_t                    redun_fac;
	uint32_t                    voter_nr; /**< with those that do not run */
	bool                        mirrored; /**< a mirror runs, and may take over */
	uint32_t                    database; /**< losses of hosts that the system database survives */
};

/** Returns a new "survives", as docs/reference/management-api.md describes it. */
json_t *server_survival(const struct survival_pool *pool);

enum survival_loss { SURVIVAL_LOSES_NOTHING, SURVIVAL_LOSES_DATA, SURVIVAL_LOSES_QUORUM };
/** What a pool loses when some of its ranks stop. @before and @after list the same hosts. */
enum survival_loss survival_loss(const struct survival_pool *before, const struct survival_pool *after);
