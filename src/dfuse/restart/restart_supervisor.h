/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The process that keeps a mount alive while its daemon is replaced. README.md in this folder explains the design. */
#pragma once

#include "base/util.h"

/** What a daemon gets from its supervisor. */
struct restart_inherited {
	int state_fd;
	int socket_fd; /**< the first daemon sends the FUSE device here; -1 for later ones */
	int device_fd; /**< -1 for the first daemon */
	/** Not NULL: this process has handed its mount over, and is to supervise daemons of this program. */
	const char *program;
};

/** True if a supervisor has started this process. */
bool restart_inherited_take(struct restart_inherited *ret_inherited);
/** The first daemon has mounted. Returns an errno. */
int restart_device_send(int socket_fd, int device_fd) MUST_CHECK;
/** Runs daemons with the arguments @argv until the mount ends, and calls @ready once it works. Returns an exit status. */
int restart_supervise(char **argv, const char *sys, void (*ready)(void *arg), void *arg) MUST_CHECK;
/** The same for the mount that this process served before restart_supervisor_exec(). */
int restart_supervise_mounted(char **argv, const char *sys, const struct restart_inherited *inherited) MUST_CHECK;
/** Replaces a daemon that has no supervisor by one. Returns only after an error, which it has logged. */
void restart_supervisor_exec(char **argv, const struct restart_inherited *inherited);

/** No daemon runs, and none will follow. Ends the sessions that the last one could not leave. @param sys  may be empty */
void restart_sessions_abandon(int state_fd, const char *sys, const char *mount_path);
/** Returns the descriptor of restart_device_send(), or -1. */
int restart_device_receive(int socket_fd);
/** Makes the memory file of an empty state. Returns an errno. */
int restart_state_file_create(int *ret_fd) MUST_CHECK;
/** True if a process is dying, and all its remaining threads wait in the kernel. @param proc_fd  its directory in /proc */
bool restart_is_stuck_dying(int proc_fd);
/** True if the kernel can repeat the requests that a dead daemon has read. */
bool restart_kernel_can_resend(void);
/** No daemon runs, and none will. Keeps the cached files of the state on this host: restart_dirty.c. */
void restart_journals_keep(int state_fd);
