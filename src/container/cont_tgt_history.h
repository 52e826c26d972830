/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What other modules ask a target about the histories of its containers. */
#pragma once

#include <stdbool.h>

struct ds_pool_child;

/** Does this shard of a pool know of a container that has a history? */
bool ds_cont_tgt_has_history(const struct ds_pool_child *child);
