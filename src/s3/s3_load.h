/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Limits the requests that a gateway works on at one time, and with them its memory. A request needs a slot before it gets buffers,
 * and keeps the slot until its response is sent. Unsigned requests can hold only half of the slots, so visitors of a public bucket
 * cannot lock users out.
 */
#pragma once

#include <pthread.h>

#include "base/util.h"

enum s3_load_slot { S3_LOAD_NONE, S3_LOAD_SIGNED, S3_LOAD_UNSIGNED, S3_LOAD_KIND_NR };

struct s3_load {
	pthread_mutex_t lock;
	pthread_cond_t  freed[S3_LOAD_KIND_NR]; /**< by the kind of slot that a thread waits for */
	uint32_t        slot_max;
	uint32_t        slot_nr, unsigned_nr, waiting_nr;
	bool            closed;
};

void s3_load_init(struct s3_load *load, uint32_t slot_max);
void s3_load_fini(struct s3_load *load);
/** Waits up to @wait_s seconds for a slot. Returns @kind, or S3_LOAD_NONE if there was none. */
enum s3_load_slot s3_load_take(struct s3_load *load, enum s3_load_slot kind, unsigned wait_s) MUST_CHECK;
/** S3_LOAD_NONE is allowed. */
void s3_load_release(struct s3_load *load, enum s3_load_slot slot);
/** From now on, all waiting and all new requests get no slot. */
void     s3_load_close(struct s3_load *load);
uint32_t s3_load_waiting_nr(struct s3_load *load);
