/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A series of snapshots that a backup destination or a follower keeps. Their names have a common prefix with a random ID, so the
 * next run finds the snapshots that a killed run has left, and never touches those of the user.
 */
#pragma once

#include <daos.h>

#include "base/util.h"

#define SERIES_PREFIX_BYTES 64
#define SERIES_OF_FOLLOWERS "follow-" /**< the common part of their prefixes */

/** Errors: NOSPACE the container has reached its max_snapshot */
int series_add(daos_handle_t coh, const char *prefix, daos_epoch_t *ret_epoch) MUST_CHECK;
/** @ret_epoch is 0 if the series is empty. */
int series_oldest(daos_handle_t coh, const char *prefix, daos_epoch_t *ret_epoch) MUST_CHECK;
/**
 * A container that was restored from old images of its disks lacks the snapshot @base, and has an earlier one of the series.
 * @ret_earlier is that one, or 0.
 */
int series_find_rewind(daos_handle_t coh, const char *prefix, daos_epoch_t base, daos_epoch_t *ret_earlier) MUST_CHECK;
/** Destroys the snapshots of the series, except the one at @keep and those that readers of a copy use. */
int series_prune(daos_handle_t coh, const char *prefix, daos_epoch_t keep) MUST_CHECK;
