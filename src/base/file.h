/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Names of files: keeping them through a loss of power, and not mistaking a failure for their absence. */
#pragma once

/**
 * fsync() of a new or renamed file keeps what is in it; its name is kept by the directory, which
 * this writes out. Returns 0 or an errno.
 */
int d_file_sync_name(const char *path);

/**
 * Is the name certainly free? False for a link whose target is not mounted, and for any failure of the lookup. Whoever creates
 * or replaces a missing file must ask this, because the file may be intact.
 */
bool d_file_is_absent(const char *path);
