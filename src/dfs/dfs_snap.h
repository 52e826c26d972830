/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The past states that can be mounted. */
#pragma once

#include <daos_types.h>
#include "base/util.h"

/** ENOENT: @epoch is neither that of a snapshot nor that of a moment in the history */
int dfs_past_epoch_check(daos_handle_t coh, daos_epoch_t epoch) MUST_CHECK;
