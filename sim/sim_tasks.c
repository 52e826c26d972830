/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Runs the background tasks of the write-back cache as threads of their client. */
#include "sim_mount.h"

#include "dc/dc_call.h"

#define TASK_MAX 256u

struct task {
	struct plat_thread *thread; /* NULL: free */
	struct client      *cl;
	void (*fn)(void *arg);
	void *arg;
	bool  ended;
};

/** The tasks of all mounts of a client, in its present life. */
static struct tasks {
	uint32_t    life_nr, user_nr;
	struct task v[TASK_MAX];
} tasks[SIM_CLIENT_MAX];

static void
task_main(void *arg)
{
	struct task *task = arg;

	client_set_current(task->cl);
	task->fn(task->arg);
	client_set_current(NULL);
	task->ended = true;
}

static void
task_join(struct task *task)
{
	struct plat_thread *thread = task->thread;

	task->ended = false; /* so that no other thread joins it */
	plat_thread_join(thread);
	task->thread = NULL;
}

int
sim_task_spawn(void (*fn)(void *arg), void *arg)
{
	uint32_t idx = 0;

	while (sim.clients[idx].cl != client_current() || !sim.clients[idx].running)
		idx++;
	for (struct task *task = tasks[idx].v; task < tasks[idx].v + TASK_MAX; task++) {
		if (task->thread != NULL && task->ended)
			task_join(task);
		if (task->thread != NULL)
			continue;
		*task = (struct task){.cl = client_current(), .fn = fn, .arg = arg};
		return plat_thread_create("lease", task_main, task, &task->thread) == 0 ? 0 : ENOMEM;
	}
	return EAGAIN;
}

void
sim_tasks_begin(const struct sim_client *sc)
{
	struct tasks *mine = &tasks[sc->idx];

	if (mine->life_nr != sc->life_nr)
		*mine = (struct tasks){.life_nr = sc->life_nr};
	mine->user_nr++;
}

void
sim_tasks_end(const struct sim_client *sc)
{
	struct tasks *mine = &tasks[sc->idx];

	mine->user_nr--;
	for (bool running = true; running; psim_sleep_ns(10 * SIM_MS)) {
		running = mine->user_nr > 0;
		for (struct task *task = mine->v; task < mine->v + TASK_MAX; task++) {
			if (task->thread != NULL && task->ended)
				task_join(task);
			running |= task->thread != NULL;
		}
	}
}
