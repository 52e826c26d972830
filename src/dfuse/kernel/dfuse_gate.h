/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The unmount gate: umount(2) waits while the mount has changes that are not stored. dfuse_gate.c explains how. */
#pragma once

#include <sys/types.h>
#include "ult/ult.h"

enum dfuse_gate_state {
	DFUSE_GATE_OFF,     /**< there is no helper process, or dfuse is stopping */
	DFUSE_GATE_OPEN,    /**< all changes are stored; an unmount does not wait */
	DFUSE_GATE_CLOSING, /**< the helper was told to send its request */
	DFUSE_GATE_CLOSED,  /**< its request has arrived and has no reply yet */
};

/** A gate that is all zeros is off. */
struct dfuse_gate {
	pid_t                 helper_pid; /**< 0: none */
	int                   helper_fd;
	bool                  is_unavailable; /**< the helper could not start, or has no ustat(2) */
	uint32_t              device; /**< of the mount, as ustat(2) takes it */
	struct ult_mutex      lock;   /**< of what follows */
	struct ult_cond       closed;
	enum dfuse_gate_state state;
	uint64_t              since_ns;  /**< when it began to close */
	uint32_t              active_nr; /**< requests in flight that may change memory */
	uint64_t              begun_nr;  /**< such requests so far */
};

/** Gives a forked helper its own @name. Otherwise ps(1) and pgrep(1) would show two daemons for the mount point. */
void dfuse_helper_rename(char **argv, const char *name);
/** Forks the helper; call it before any thread or network exists. The helper overwrites its copy of @argv with its own name. */
void dfuse_gate_fork(struct dfuse_gate *gate, char **argv);
/** Ends the helper, after the session with the kernel has ended. */
void dfuse_gate_fini(struct dfuse_gate *gate);
/** Call it after mounting on @mount_path, before the first request. */
void dfuse_gate_init(struct dfuse_gate *gate, dev_t mount_device);
/** The gate does not close again. */
MAY_YIELD void dfuse_gate_stop(struct dfuse_gate *gate);
/** Closes the gate if a request of this kind can leave a change in memory. True: call dfuse_gate_leave() after the reply. */
MAY_YIELD bool dfuse_gate_enter(struct dfuse_gate *gate, uint32_t opcode) MUST_CHECK;
MAY_YIELD void dfuse_gate_leave(struct dfuse_gate *gate);
/** A write has left data in a write-behind buffer. Call this before its reply, while its file keeps the mount busy. */
MAY_YIELD void dfuse_gate_close(struct dfuse_gate *gate);

struct dfuse;
/** Serves the helper's STATFS request: returns when it may be answered. */
MAY_YIELD void dfuse_gate_hold(struct dfuse *d);
