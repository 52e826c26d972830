/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The versions of an S3 bucket that object lock protects. docs/internals/formats/s3-data.md describes their metadata. */
#pragma once

#include <daos.h>

#include "base/util.h"

/**
 * Looks for a version that has a retention or a legal hold now, and that the state @epoch lacks or has with another lock.
 * @param ret_path  of such a version, or NULL; free()
 * Returns 0 or an errno, as dfs_diff_next() does.
 */
int locked_versions_find_newer(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, char **ret_path) MUST_CHECK;
