/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Limits the requests that a gateway works on at one time, and with them its memory. A request needs a slot before it gets buffers,
 * and keeps the slot until its response is sent. Unsigned requests can hold only half of the slots, so visitors of a public bucket
 * cannot lock users out.
 *
 * The requests of a stalled bucket pile up. The last quarter of the slots is therefore reserved for buckets that hold few, and one
 * bucket can occupy only three quarters of the threads.
 */
#pragma once

#include <pthread.h>

#include "base/list.h"

enum s3_load_slot { S3_LOAD_NONE, S3_LOAD_SIGNED, S3_LOAD_UNSIGNED };

struct s3_load {
	pthread_mutex_t lock;
	d_list_t        buckets; /**< that have requests */
	d_list_t        waiters; /**< the oldest first */
	uint32_t        slot_max;
	uint32_t        slot_nr, unsigned_nr, waiting_nr;
	bool            closed;
};

/** What one request holds. It starts zeroed. */
struct s3_load_share {
	struct s3_load_bucket *bucket;
	enum s3_load_slot      slot;
};

void s3_load_init(struct s3_load *load, uint32_t slot_max);
void s3_load_fini(struct s3_load *load);
/** Counts a request for @bucket, which can be any text. Returns false if that bucket has its part of @thread_max already. */
bool s3_load_enter(struct s3_load *load, const char *bucket, uint32_t thread_max, struct s3_load_share *share) MUST_CHECK;
/** Waits up to @wait_s seconds for a slot. The request must have entered. Returns false if there was none. */
bool s3_load_take(struct s3_load *load, struct s3_load_share *share, enum s3_load_slot kind, unsigned wait_s) MUST_CHECK;
/** Gives up whatever @share holds. */
void s3_load_leave(struct s3_load *load, struct s3_load_share *share);
/** From now on, all waiting and all new requests get no slot. */
void     s3_load_close(struct s3_load *load);
uint32_t s3_load_waiting_nr(struct s3_load *load);
