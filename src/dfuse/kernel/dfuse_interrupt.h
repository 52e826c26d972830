/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Requests under way, so that those of a program that is to end can be given up. */
#pragma once

#include <pthread.h>
#include <sys/types.h>
#include "base/list.h"
#include "base/util.h"
#include "ult/ult.h"

#define DFUSE_RUNNING_STRIPES 16

struct dfuse_running_req {
	d_list_t link;
	uint64_t unique;   /**< the kernel's number of it */
	pid_t    pid;      /**< the thread that asks; 0: the kernel itself, or one we cannot see */
	uint64_t nodes[2]; /**< the second is the target of a copy or a rename; 0: none */
	uint32_t opcode;
	bool     has_effect;       /**< dfuse_request_has_effect() */
	bool     is_direct_append; /**< it may be one of several pieces of a write */
	bool     is_write_back;    /**< it has dirty pages of the kernel */
	bool     is_abandoned;     /**< it has an effect and is answered; under the lock of its stripe */

	const struct ult *task;         /**< that serves it */
	uint32_t          page_wait_nr; /**< dfuse_running_waits_for_pages(); under the lock of its stripe */

	_Atomic bool signalled; /**< that thread has got a signal */
	_Atomic bool answered;  /**< it is to end, and does not wait any more */

	struct dfuse_cont *cont; /**< whose handle the request uses, or NULL: dfuse_rollback.c */

	/* Only with dfuse.restart: restart/restart_requests.c */
	const struct fuse_in_header *request;
	struct dfuse_inode          *inodes[2]; /**< that it names; references */
	struct restart_record       *intent;
	struct restart_handle       *closed; /**< the handle that it releases */
	bool                         waits_for_lock, has_reply;
	bool                         is_done;     /**< an earlier daemon has made the link or truncation that it asks for */
	bool                         may_be_done; /**< an earlier daemon has begun that truncation */
};

struct dfuse_running {
	struct dfuse_running_stripe {
		pthread_mutex_t lock;
		d_list_t        reqs;
	} stripes[DFUSE_RUNNING_STRIPES];
	_Atomic uint32_t abandoned_nr;
	struct ult_mutex turn_lock;
	struct ult_cond  turn_passed;
};

void dfuse_running_init(struct dfuse_running *r);
void dfuse_running_add(struct dfuse_running *r, struct dfuse_running_req *req);
void dfuse_running_del(struct dfuse_running *r, struct dfuse_running_req *req);
/** For the task that serves request @unique. NULL: it is not in flight. */
struct dfuse_running_req *dfuse_running_get(struct dfuse_running *r, uint64_t unique);
/** Surrounds a wait for the kernel's pages. If the calling task serves a request, that request holds up no later one meanwhile. */
void dfuse_running_waits_for_pages(struct dfuse_running *r, bool waits);
/** Is an earlier request in flight that @req must not overtake? */
bool dfuse_running_is_held_up(struct dfuse_running *r, const struct dfuse_running_req *req);
/** Returns the highest number up to @limit of a write-back of @node that is in flight, or 0. */
uint64_t dfuse_running_last_write_back(struct dfuse_running *r, uint64_t node, uint64_t limit);
/** Is it still under way? */
bool dfuse_running_find(struct dfuse_running *r, uint64_t unique, pid_t *ret_pid);

/** Is a thread about to end, by a signal it does not handle? -1: nobody can say. @status its
 * /proc/PID/status */
int dfuse_is_dying(const char *status);

/** Has it a signal that it does not block? -1: nobody can say. */
int dfuse_is_signalled(const char *status);

/** Is thread @pid in an interruptible sleep? False also if dfuse cannot see it. */
MAY_YIELD bool dfuse_thread_sleeps(pid_t pid);

/** Has the process of thread @pid a shared mapping of a file with the number @ino? True also if dfuse cannot see it. */
MAY_YIELD bool dfuse_thread_may_map(pid_t pid, ino_t ino);

struct dfuse;
struct fuse_buf;
/** False only if a program can safely repeat the system call after this request has failed. */
bool dfuse_request_has_effect(const struct fuse_buf *buf);
/** Waits for the earlier requests that @req must not overtake. False: it must not run. */
MAY_YIELD bool dfuse_turn_await(struct dfuse *d, const struct dfuse_running_req *req);
/** A direct append has left the requests in flight. */
MAY_YIELD void dfuse_turn_pass(struct dfuse_running *r);
/** The same wait for a close, which has to run in any case. */
MAY_YIELD void dfuse_abandoned_await_close(struct dfuse *d, const struct dfuse_running_req *req);
/** The errno of a request that is answered before its handler has ended. */
int dfuse_interrupt_error(const struct dfuse *d);
/** The kernel may have failed to tell of a signal for @unique: look for one until it ends. ENOMEM */
int dfuse_interrupt_suspect(struct dfuse *d, uint64_t unique) MUST_CHECK;
/** Until @unique ends: should its program be killed, answer it. */
MAY_YIELD void dfuse_interrupt_watch(struct dfuse *d, uint64_t unique);
/** Fails every request in flight, when dfuse gives up. Their handlers go on. */
void dfuse_interrupt_all(struct dfuse *d);
