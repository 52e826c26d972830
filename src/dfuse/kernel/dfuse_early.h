/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The option `bg`: dfuse mounts first, and then waits for the agent and the engines. */
#pragma once

#include "dfuse/dfuse.h"

struct dfuse_early_ops {
	/** One attempt to open what is mounted. It prints why it fails, and returns an errno. */
	MAY_YIELD int (*open)(struct dfuse *d);
	/** Says that the mount exists. It is called only if the first attempt fails. */
	void (*ready)(void *arg);
	void *arg;
};

/**
 * Mounts, and repeats ops->open until it succeeds. dfuse_serve() continues from there.
 * Otherwise nothing stays mounted. Errors: ECANCELED a signal or an unmount has ended the wait | EIO | those of ops->open
 */
MAY_YIELD int dfuse_early_mount(struct dfuse *d, const struct dfuse_early_ops *ops) MUST_CHECK;

/* dfuse_session.c */
/** Returns false after it has printed why it cannot mount. */
bool dfuse_session_open(struct dfuse *d) MUST_CHECK;
void dfuse_session_close(struct dfuse *d);
/** Only unmounts, for a daemon that exits while requests are in flight. */
void dfuse_session_unmount(struct dfuse *d);
