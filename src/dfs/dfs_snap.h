/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The past states that can be mounted. */
#pragma once

#include <daos_fs.h>
#include "container/cont_pin.h"
#include <daos_types.h>
#include "base/util.h"

/** ENOENT: @epoch is neither that of a snapshot nor that of a moment in the history */
int dfs_past_epoch_check(daos_handle_t coh, daos_epoch_t epoch) MUST_CHECK;
/** As dfs_mount_snap(), for callers that keep a mount long after its last use. */
int dfs_mount_unpinned(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, const char *name, dfs_t **dfs) MUST_CHECK;
/** Pins the moment of a mount until it ends. Without a pin, as for a user who may not write, reads work while the history lasts. */
void dfs_pin(dfs_t *dfs, enum cont_pin_action action);
