/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Background work on buckets. A bucket can stall for any time, because of a rate limit or a missing rank. Each job therefore has a
 * thread of its own, and the thread that starts jobs goes on to the next bucket. A stalled bucket holds one thread for each kind of
 * job.
 */
#pragma once

#include <pthread.h>

#include "base/list.h"

struct s3_jobs {
	pthread_mutex_t lock;
	pthread_cond_t  ended;
	d_list_t        all;
	bool            closed;
};

typedef void (*s3_job_fn_t)(void *arg, const char *bucket);

void s3_jobs_init(struct s3_jobs *jobs);
/** Starts no more jobs, and waits for those that run. It may be called twice. */
void s3_jobs_finish(struct s3_jobs *jobs);
void s3_jobs_fini(struct s3_jobs *jobs);

/**
 * Starts @fn, and waits for up to @wait_s seconds until it has ended.
 * Returns false if it was not started: @fn still runs for that bucket, the gateway stops, or there is no thread.
 */
bool s3_jobs_run(struct s3_jobs *jobs, s3_job_fn_t fn, void *arg, const char *bucket, unsigned wait_s);

/** Runs a task of libdfs in a thread. The unmount of its bucket waits for it. Returns 0 or an errno. */
int s3_spawn(void (*fn)(void *arg), void *arg);
