/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Threads that work on objects. Each has a short queue of jobs, which it runs in order. */
#pragma once

#include <daos.h>

#include "base/util.h"

#define WORKERS_DEFAULT 8u
#define WORKERS_MAX     64u

struct workers;
struct worker;

/** After the first error, all workers drop their remaining jobs. */
typedef int (*worker_fn_t)(void *arg, struct worker *worker, void *job);

int workers_start(uint32_t nr, worker_fn_t fn, void *arg, struct workers **ret_workers) MUST_CHECK;
/**
 * Queues @job, which is from malloc() and is taken. Jobs with the same @lane run in order. Waits while the queue is full.
 * Returns the error of an earlier job.
 */
int workers_submit(struct workers *workers, uint64_t lane, void *job, size_t job_bytes) MUST_CHECK;
/** Waits for all jobs, and frees @workers. Returns @rc if that is an error, and otherwise the first error of a job. */
int workers_finish(struct workers *workers, int rc) MUST_CHECK;
/** Opens an object. The worker keeps it open until it opens another one. All calls must have the same @coh and @mode. */
int worker_open(struct worker *worker, daos_handle_t coh, daos_obj_id_t oid, unsigned mode, daos_handle_t *ret_oh) MUST_CHECK;
