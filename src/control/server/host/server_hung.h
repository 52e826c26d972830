/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Processes that a disk which hangs may keep. The kernel does not end a process while one of its threads waits for a disk, and
 * waitpid() does not return for it.
 */
#pragma once

#include <sys/types.h>

#include "bio/bio_probe.h"

/**
 * Waits until the engine @pid has ended, or has released all but such threads. Returns a status as waitpid() gives it.
 * The engine writes its exit code to the pipe @end_fd, which this function closes.
 */
int  server_await_engine_end(pid_t pid, int end_fd);
/** Runs @probe in another process. Returns false, and calls the disk unreadable, if that takes longer than DAOS_BDEV_TIMEOUT. */
bool server_probe_disk(void (*probe)(const char *path, struct bio_probe *ret_probe), const char *path, struct bio_probe *ret_probe);
