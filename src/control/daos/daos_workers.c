/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_workers.h"

#include <pthread.h>
#include <stdlib.h>

#define QUEUE_JOBS  64u
#define QUEUE_BYTES (4u << 20)

struct queued_job {
	void  *job;
	size_t bytes;
};

struct worker {
	struct workers   *all;
	pthread_t         thread;
	pthread_cond_t    changed;
	struct queued_job queue[QUEUE_JOBS];
	uint64_t          added_nr, done_nr, queued_bytes;
	daos_obj_id_t     oid;
	daos_handle_t     oh;
};

struct workers {
	pthread_mutex_t lock;
	worker_fn_t     fn;
	void           *arg;
	int             rc;
	bool            is_finishing;
	uint32_t        nr;
	struct worker   v[];
};

static void
worker_close(struct worker *worker)
{
	if (daos_handle_is_valid(worker->oh))
		(void)daos_obj_close(worker->oh, NULL);
	worker->oh = DAOS_HDL_INVAL;
}

int
worker_open(struct worker *worker, daos_handle_t coh, daos_obj_id_t oid, unsigned mode, daos_handle_t *ret_oh)
{
	int rc = 0;

	if (daos_handle_is_inval(worker->oh) || worker->oid.hi != oid.hi || worker->oid.lo != oid.lo) {
		worker_close(worker);
		worker->oid = oid;
		rc = daos_obj_open(coh, oid, mode, &worker->oh, NULL);
	}
	*ret_oh = worker->oh;
	return rc;
}

static void *
worker_main(void *arg)
{
	struct worker  *worker = arg;
	struct workers *all = worker->all;

	pthread_mutex_lock(&all->lock);
	while (worker->done_nr < worker->added_nr || !all->is_finishing) {
		struct queued_job next = worker->queue[worker->done_nr % QUEUE_JOBS];
		int               rc = all->rc;

		if (worker->done_nr == worker->added_nr) {
			pthread_cond_wait(&worker->changed, &all->lock);
			continue;
		}
		pthread_mutex_unlock(&all->lock);
		if (rc == 0)
			rc = all->fn(all->arg, worker, next.job);
		free(next.job);
		pthread_mutex_lock(&all->lock);
		if (all->rc == 0)
			all->rc = rc;
		worker->done_nr++;
		worker->queued_bytes -= next.bytes;
		pthread_cond_broadcast(&worker->changed);
	}
	pthread_mutex_unlock(&all->lock);
	worker_close(worker);
	return NULL;
}

int
workers_start(uint32_t nr, worker_fn_t fn, void *arg, struct workers **ret_workers)
{
	struct workers *all = calloc(1, sizeof(*all) + nr * sizeof(all->v[0]));

	if (all == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&all->lock, NULL);
	all->fn = fn;
	all->arg = arg;
	for (; all->nr < nr; all->nr++) {
		struct worker *worker = &all->v[all->nr];

		worker->all = all;
		pthread_cond_init(&worker->changed, NULL);
		if (pthread_create(&worker->thread, NULL, worker_main, worker) != 0)
			return workers_finish(all, -DER_NOMEM);
	}
	*ret_workers = all;
	return 0;
}

int
workers_submit(struct workers *workers, uint64_t lane, void *job, size_t job_bytes)
{
	struct worker *worker = &workers->v[lane % workers->nr];
	int            rc;

	pthread_mutex_lock(&workers->lock);
	while (worker->added_nr - worker->done_nr == QUEUE_JOBS || worker->queued_bytes > QUEUE_BYTES)
		pthread_cond_wait(&worker->changed, &workers->lock);
	worker->queue[worker->added_nr++ % QUEUE_JOBS] = (struct queued_job){job, job_bytes};
	worker->queued_bytes += job_bytes;
	pthread_cond_broadcast(&worker->changed);
	rc = workers->rc;
	pthread_mutex_unlock(&workers->lock);
	return rc;
}

int
workers_finish(struct workers *workers, int rc)
{
	pthread_mutex_lock(&workers->lock);
	workers->is_finishing = true;
	for (uint32_t i = 0; i < workers->nr; i++)
		pthread_cond_broadcast(&workers->v[i].changed);
	pthread_mutex_unlock(&workers->lock);
	for (uint32_t i = 0; i < workers->nr; i++) {
		pthread_join(workers->v[i].thread, NULL);
		pthread_cond_destroy(&workers->v[i].changed);
	}
	if (rc == 0)
		rc = workers->rc;
	pthread_mutex_destroy(&workers->lock);
	free(workers);
	return rc;
}
