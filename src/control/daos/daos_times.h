/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The modification times of a file system. A file's time follows from the epoch of its last write, so a copy of its objects has
 * the time of the copying. These functions carry the times over.
 */
#pragma once

#include <daos.h>

#include "base/util.h"

/** Backups store it as it is. */
struct file_time {
	uint64_t ino;
	int64_t  s;
	uint64_t ns;
};

/** Zeroed: empty. free(v) */
struct file_times {
	struct file_time *v;
	size_t            nr, capacity;
};

/** Add the times of all files and directories of a snapshot. Returns 0 or -DER_*, as the next one does. */
int file_times_read(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, struct file_times *times) MUST_CHECK;
/** Set them in a container with the same objects. It sorts @times. */
int file_times_write(daos_handle_t poh, daos_handle_t coh, struct file_times *times) MUST_CHECK;
/** As file_times_read(), but it leaves out what cannot be read. */
int file_times_salvage(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, struct file_times *times) MUST_CHECK;
