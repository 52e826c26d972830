/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Lending work. ULTs do not migrate, so a job is a ULT of its own on the other xstream, which the lender joins. Nothing queues: a
 * job goes to one that has nothing to do this moment, or is done at home. And it goes only if home has other work meanwhile, since
 * the way there and back takes microseconds, and waking a thread tens of them.
 */
#include "ult/ult_internal.h"

#define TRY_MAX 16u /**< members that are asked for one job */

void
ult_crew_join(struct ult_xs *const *members, uint32_t nr)
{
	struct ult_xs *self = ult_xs_self();

	self->crew = members;
	self->crew_nr = nr;
	self->crew_at = 0;
}

struct ult_xs *
ult_crew_take(void)
{
	struct ult_xs *self = ult_xs_self();

	for (uint32_t i = 0; i < MIN_OF(self->crew_nr, TRY_MAX); i++) {
		struct ult_xs *other = self->crew[self->crew_at]; /* the last one first: it may be awake still */

		if (other != self && atomic_load_explicit(&other->idle, memory_order_relaxed) &&
		    atomic_exchange_explicit(&other->idle, false, memory_order_relaxed))
			return other;
		self->crew_at = (self->crew_at + 1) % self->crew_nr;
	}
	return NULL;
}

struct job {
	int (*fn)(void *arg);
	void *arg;
	int   rc;
};

static void
job_main(void *arg)
{
	struct job *job = arg;

	atomic_fetch_add_explicit(&ult_xs_self()->borrowed_nr, 1, memory_order_relaxed);
	job->rc = job->fn(job->arg);
}

MAY_YIELD int
ult_crew_run(struct ult_xs *taken, int (*fn)(void *arg), void *arg)
{
	struct job  job = {.fn = fn, .arg = arg};
	struct ult *ult;

	if (ult_create(taken, ULT_POOL_GENERIC, job_main, &job, 0, &ult) != 0) {
		atomic_store_explicit(&taken->idle, true, memory_order_relaxed);
		return fn(arg);
	}
	ult_join(ult);
	return job.rc;
}

MAY_YIELD int
ult_lend(uint64_t bytes, int (*fn)(void *arg), void *arg)
{
	struct ult_xs *self = bytes >= ULT_LEND_BYTES_MIN && ult_self() != NULL ? ult_xs_self() : NULL, *taken = NULL;

	if (self == NULL || self->crew_nr == 0)
		return fn(arg);
	/* Others' requests may wait in the network: then it has not been idle since the last such job. */
	if (ult_has_ready() || !self->rested)
		taken = ult_crew_take();
	self->rested = false;
	return taken == NULL ? fn(arg) : ult_crew_run(taken, fn, arg);
}
