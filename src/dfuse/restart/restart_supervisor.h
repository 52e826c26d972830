/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The process that keeps a mount alive while its daemon is replaced. README.md in this folder explains the design. */
#pragma once

#include "base/util.h"

/** What a daemon gets from its supervisor. */
struct restart_inherited {
	int state_fd;
	int socket_fd; /**< the first daemon sends the FUSE device here; -1 for later ones */
	int device_fd; /**< -1 for the first daemon */
};

/** True if a supervisor has started this process. */
bool restart_inherited_take(struct restart_inherited *ret_inherited);
/** The first daemon has mounted. Returns an errno. */
int restart_device_send(int socket_fd, int device_fd) MUST_CHECK;
/** Runs daemons with the arguments @argv until the mount ends, and calls @ready once it works. Returns an exit status. */
int restart_supervise(char **argv, void (*ready)(void *arg), void *arg) MUST_CHECK;
