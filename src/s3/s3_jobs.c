/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_jobs.h"

#include <errno.h>
#include <daos_prop.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct job {
	d_list_t        link;
	struct s3_jobs *jobs;
	pthread_t       thread;
	s3_job_fn_t     fn;
	void           *arg;
	bool            has_ended;
	char            bucket[DAOS_PROP_MAX_LABEL_BUF_LEN];
};

void
s3_jobs_init(struct s3_jobs *jobs)
{
	*jobs = (struct s3_jobs){0};
	pthread_mutex_init(&jobs->lock, NULL);
	pthread_cond_init(&jobs->ended, NULL);
	d_list_init(&jobs->all);
}

/** The caller holds the lock. */
static void
join_ended(struct s3_jobs *jobs)
{
	struct job *job, *next;

	d_list_for_each_safe(job, next, &jobs->all, link)
		if (job->has_ended) {
			pthread_join(job->thread, NULL);
			d_list_del(&job->link);
			free(job);
		}
}

void
s3_jobs_finish(struct s3_jobs *jobs)
{
	pthread_mutex_lock(&jobs->lock);
	jobs->closed = true;
	for (join_ended(jobs); !d_list_empty(&jobs->all); join_ended(jobs))
		pthread_cond_wait(&jobs->ended, &jobs->lock);
	pthread_mutex_unlock(&jobs->lock);
}

void
s3_jobs_fini(struct s3_jobs *jobs)
{
	D_ASSERT(d_list_empty(&jobs->all));
	pthread_cond_destroy(&jobs->ended);
	pthread_mutex_destroy(&jobs->lock);
}

static void *
job_main(void *arg)
{
	struct job     *job = arg;
	struct s3_jobs *jobs = job->jobs;

	job->fn(job->arg, job->bucket);
	pthread_mutex_lock(&jobs->lock);
	job->has_ended = true;
	pthread_cond_broadcast(&jobs->ended);
	pthread_mutex_unlock(&jobs->lock);
	return NULL;
}

static bool
is_running(struct s3_jobs *jobs, s3_job_fn_t fn, const char *bucket)
{
	struct job *job;

	d_list_for_each(job, &jobs->all, link)
		if (!job->has_ended && job->fn == fn && strcmp(job->bucket, bucket) == 0)
			return true;
	return false;
}

static bool
job_start(struct s3_jobs *jobs, s3_job_fn_t fn, void *arg, const char *bucket)
{
	struct job *job = malloc(sizeof(*job));

	if (job == NULL)
		return false;
	*job = (struct job){.jobs = jobs, .fn = fn, .arg = arg};
	snprintf(job->bucket, sizeof(job->bucket), "%s", bucket);
	if (pthread_create(&job->thread, NULL, job_main, job) != 0) {
		free(job);
		return false;
	}
	d_list_add(&job->link, &jobs->all);
	return true;
}

bool
s3_jobs_run(struct s3_jobs *jobs, s3_job_fn_t fn, void *arg, const char *bucket, unsigned wait_s)
{
	struct timespec until;
	bool            started;
	int             rc = 0;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += wait_s;
	pthread_mutex_lock(&jobs->lock);
	join_ended(jobs);
	started = !jobs->closed && !is_running(jobs, fn, bucket) && job_start(jobs, fn, arg, bucket);
	while (started && wait_s > 0 && rc == 0 && is_running(jobs, fn, bucket))
		rc = pthread_cond_clockwait(&jobs->ended, &jobs->lock, CLOCK_MONOTONIC, &until);
	pthread_mutex_unlock(&jobs->lock);
	return started;
}

struct spawned {
	void (*fn)(void *arg);
	void *arg;
};

static void *
spawned_main(void *arg)
{
	struct spawned task = *(struct spawned *)arg;

	free(arg);
	task.fn(task.arg);
	return NULL;
}

int
s3_spawn(void (*fn)(void *arg), void *arg)
{
	struct spawned *task = malloc(sizeof(*task));
	pthread_t       thread;
	int             rc;

	if (task == NULL)
		return ENOMEM;
	*task = (struct spawned){fn, arg};
	rc = pthread_create(&thread, NULL, spawned_main, task);
	if (rc == 0)
		pthread_detach(thread);
	else
		free(task);
	return rc;
}
