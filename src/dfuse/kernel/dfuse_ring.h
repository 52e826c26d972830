/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** FUSE over io_uring (Linux 6.14): the requests of some cores, for one worker. All functions run on that worker. */
#pragma once

#include <sys/uio.h>
#include "dfuse/kernel/dfuse_interrupt.h"

#define DFUSE_OVER_IO_URING (1ULL << 41) /* the capability; younger than Debian 12's headers */
#define DFUSE_NUDGE_XATTR   "security.dfuse" /* the kernel checks no permission for it, and the answer needs no engine */

struct dfuse;
struct dfuse_ring;
/** The place of one request, and then of its answer. */
struct dfuse_ring_entry;

struct dfuse_ring_attr {
	struct dfuse *d;
	unsigned      worker_idx, worker_nr;
	/** A request has come; runs on the scheduler. False: there is no memory, and it is offered again. */
	bool (*take)(void *arg, struct dfuse_ring_entry *entry);
	void *arg;
};

/** Make all that serving needs, before the kernel is told. Returns an errno. */
int  dfuse_ring_open(const struct dfuse_ring_attr *attr, struct dfuse_ring **ret_ring) MUST_CHECK;
/** The kernel has agreed, and holds all requests back until each worker has called this. An errno: it uses the device. */
int  dfuse_ring_start(struct dfuse_ring *ring) MUST_CHECK;
/** Take no more requests. Those under way can still be answered. */
void dfuse_ring_stop(struct dfuse_ring *ring);
/** After the last answer, and after what it started with dfuse_aside(). Takes NULL. */
void dfuse_ring_close(struct dfuse_ring *ring);

/**
 * The request as the device would have given it.
 * @param copy  [DFUSE_MESSAGE_BYTES] used, unless the request can stay where it is until it is answered
 * @param run   of the request; borrowed until it is answered
 */
void *dfuse_ring_message(struct dfuse_ring_entry *entry, void *copy, const struct dfuse_running_req *run);
/** Where the DFUSE_IO_BYTES of its answer need no copy. From now on it is not answered early for a program that is killed.
 *  NULL: dfuse is stopping, and must be able to answer every request early. Or @run is answered, and has lost @entry. */
void *dfuse_ring_lend(struct dfuse_ring_entry *entry, const struct dfuse_running_req *run);
/** Answer as through the device. Returns the bytes; 0: the ring has no such request. */
size_t dfuse_ring_answer(struct dfuse_ring *ring, const struct iovec *iovs, int iov_nr);
