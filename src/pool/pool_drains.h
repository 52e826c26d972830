/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target that fails during its drain loses the state DRAIN. The service remembers such drains, and resumes them when the targets
 * are in service again. The map cannot record that, because clients of earlier releases refuse unknown states.
 */
#pragma once

#include "pool/pool_internal.h"

/** Notes the drains that *@map interrupts. If *@map, the successor of svc->ps_map, lets some resume, this replaces it. */
MAY_YIELD int pool_drains_follow(struct pool_svc *svc, struct rdb_tx *tx, struct pool_map **map) MUST_CHECK;
/** Forgets the interrupted drains of the targets that the request of @op names. */
MAY_YIELD int pool_drains_cancel(struct pool_op *op) MUST_CHECK;
