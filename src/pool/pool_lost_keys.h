/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Shards that have lost ranges of keys (vos/vos_lost.h). pool_tgt_damage.c looks after them. */
#pragma once

#include "pool/pool_server.h"

/** Reports the shard until its ranges are gone, and has it resynced once, when the pool can spare it. On xstream 0. */
int pool_shard_lost_keys(struct ds_pool *pool, uint32_t tgt) MUST_CHECK;
/** The same on the xstream of @child. */
MAY_YIELD int ds_pool_child_lost_keys(struct ds_pool_child *child) MUST_CHECK;
/** Is the target being resynced because it has asked for that itself? On the xstream of @child. */
MAY_YIELD int ds_pool_child_asked_resync(struct ds_pool_child *child, bool *ret_asked) MUST_CHECK;
/** Has the service take a target with an open shard out of service, so that it is resynced. Errors: RF | those of asking */
MAY_YIELD int pool_tgt_ask_resync(struct ds_pool *pool, uint32_t tgt) MUST_CHECK;
