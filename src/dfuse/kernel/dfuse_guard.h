/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A process that releases the programs of a mount without a supervisor when its daemon is killed. */
#pragma once

#include <sys/types.h>
#include "base/util.h"

struct dfuse_guard {
	pid_t             pid; /**< 0: there is no such process */
	int               socket_fd;
	_Atomic uint64_t *last_unique; /**< the number of a recent request, in shared memory; may be NULL */
};

/** Call this before any thread is started. */
void dfuse_guard_fork(struct dfuse_guard *guard, char **argv);
/** dfuse has mounted. Returns false if the guard could not fail requests that come through io_uring. */
bool dfuse_guard_arm(struct dfuse_guard *guard, int device_fd, dev_t mount_device);
/** Returns when the process has ended, and so has closed the device. */
void dfuse_guard_stop(struct dfuse_guard *guard);
