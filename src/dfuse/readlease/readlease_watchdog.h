/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A process that ends the kernel's caching when dfuse cannot: readlease_watchdog.c. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>
#include "base/util.h"

/** A watchdog that is all zeros is off. */
struct readlease_watchdog {
	struct watchdog_shared *shared; /**< NULL: there is no watchdog */
	pid_t                   pid;
	int                     socket_fd;
	pthread_mutex_t         lock;     /**< of the table of nodes */
	uint32_t                free_idx; /**< the first unused entry of that table; 0: none */
};

/** Forks the watchdog; call it before any thread or network exists. It overwrites its copy of @argv. Returns an errno. */
int readlease_watchdog_fork(struct readlease_watchdog *watchdog, char **argv) MUST_CHECK;
/** Passes the FUSE device to the watchdog, before the first request. Returns an errno. */
int readlease_watchdog_arm(struct readlease_watchdog *watchdog, int device_fd) MUST_CHECK;
/** Ends the process, which has the FUSE device open. The table stays usable. */
void readlease_watchdog_stop(struct readlease_watchdog *watchdog);

/** Returns a place for a time of plat_boot_ns(), at which the watchdog drops all attributes. NULL: there is none left. */
_Atomic uint64_t *readlease_watchdog_deadline_get(struct readlease_watchdog *watchdog);
void              readlease_watchdog_deadline_put(_Atomic uint64_t *deadline_ns);
/** Adds a node whose attributes the kernel may cache. Returns its index, or 0 if the table is full. */
uint32_t readlease_watchdog_add(struct readlease_watchdog *watchdog, uint64_t node);
void     readlease_watchdog_remove(struct readlease_watchdog *watchdog, uint32_t idx);

/** Makes the kernel ask for the attributes of @node when it next needs them. ENOENT: it has no such inode */
int readlease_attrs_drop(int device_fd, uint64_t node);
