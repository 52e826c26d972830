/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/agent/agent_follow.h"

#include <daos_errno.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "platform/platform.h"

#define INTERVAL_S 60
#define SOON_S     1

struct agent_follow {
	void (*ask)(void *arg);
	void               *arg;
	sem_t               wake;
	_Atomic bool        is_due, stops;
	struct plat_thread *thread;
};

static void
follow_thread(void *arg)
{
	struct agent_follow *follow = arg;
	struct timespec      asked, until;

	while (!follow->stops) {
		follow->is_due = false;
		follow->ask(follow->arg);
		clock_gettime(CLOCK_MONOTONIC, &asked);
		do {
			until = asked;
			until.tv_sec += follow->is_due ? SOON_S : INTERVAL_S;
		} while (!follow->stops && sem_clockwait(&follow->wake, CLOCK_MONOTONIC, &until) == 0);
	}
}

void
agent_follow_soon(struct agent_follow *follow)
{
	if (follow != NULL && !atomic_exchange(&follow->is_due, true))
		sem_post(&follow->wake);
}

int
agent_follow_start(void (*ask)(void *arg), void *arg, struct agent_follow **ret_follow)
{
	struct agent_follow *follow = calloc(1, sizeof(*follow));
	int                  rc;

	if (follow == NULL)
		return -DER_NOMEM;
	follow->ask = ask;
	follow->arg = arg;
	sem_init(&follow->wake, 0, 0);
	rc = plat_thread_create("follow", follow_thread, follow, &follow->thread);
	if (rc == 0)
		*ret_follow = follow;
	else
		agent_follow_stop(follow);
	return rc;
}

void
agent_follow_stop(struct agent_follow *follow)
{
	if (follow == NULL)
		return;
	follow->stops = true;
	sem_post(&follow->wake);
	if (follow->thread != NULL)
		plat_thread_join(follow->thread);
	sem_destroy(&follow->wake);
	free(follow);
}
