/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Threads inside hold the gate for reading. Fork and the end hold it for writing, so they find none of the client's locks held. */
#include "intercept/il_client.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/util.h"
#include "intercept/il_options.h"
#include "intercept/il_report.h"

enum client_state { CLIENT_IDLE, CLIENT_STARTING, CLIENT_RUNNING, CLIENT_OFF };

static pthread_rwlock_t       gate = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
static atomic_int             state;
static const struct il_store *store;
static unsigned               life;
static pid_t                  owner; /* tells children of vfork() and clone(), for which no handler runs */
static thread_local bool      inside __attribute__((tls_model("initial-exec")));

/* Faults, and what ends a program that waits for an engine. */
static const int urgent_signals[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGTRAP, SIGSYS, SIGINT, SIGTERM, SIGQUIT, SIGHUP};

/* ---- fork ---- */

static void
fork_prepare(void)
{
	if (!inside)
		pthread_rwlock_wrlock(&gate);
}

static void
fork_parent(void)
{
	if (!inside)
		pthread_rwlock_unlock(&gate);
}

static void
fork_child(void)
{
	if (inside) /* in a signal handler: the client stays the parent's */
		return;
	gate = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
	owner = getpid();
	life++;
	if (state != CLIENT_OFF)
		state = CLIENT_IDLE;
	il_report_forked();
}

/** Late, so that fork_prepare() runs before that of an allocator, which the threads inside need to finish. */
static void
fork_watch(void)
{
	owner = getpid();
	if (pthread_atfork(fork_prepare, fork_parent, fork_child) != 0)
		state = CLIENT_OFF;
}

/* ---- entering ---- */

/** As in a system call, handlers of other signals run afterwards, and the thread is not cancelled halfway. */
static void
visit_begin(struct il_visit *visit)
{
	sigset_t later;

	sigfillset(&later);
	for (unsigned i = 0; i < ARRAY_NR(urgent_signals); i++)
		sigdelset(&later, urgent_signals[i]);
	pthread_sigmask(SIG_BLOCK, &later, &visit->signals);
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &visit->cancel_state);
	inside = true;
}

static void
visit_end(const struct il_visit *visit)
{
	inside = false;
	pthread_setcancelstate(visit->cancel_state, NULL);
	pthread_sigmask(SIG_SETMASK, &visit->signals, NULL);
}

bool
il_enter(struct il_visit *visit)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	if (inside || state == CLIENT_OFF)
		return false;
	visit_begin(visit);
	pthread_once(&once, fork_watch);
	if (owner == getpid() && pthread_rwlock_tryrdlock(&gate) == 0) {
		if (state != CLIENT_OFF)
			return true;
		pthread_rwlock_unlock(&gate);
	}
	visit_end(visit);
	return false;
}

void
il_leave(const struct il_visit *visit)
{
	pthread_rwlock_unlock(&gate);
	visit_end(visit);
}

bool
il_is_inside(void)
{
	return inside;
}

unsigned
il_client_life(void)
{
	return life;
}

/* ---- start and end ---- */

bool
il_client_stop(void)
{
	struct il_visit visit;

	if (inside || owner != getpid())
		return false;
	visit_begin(&visit);
	pthread_rwlock_wrlock(&gate);
	if (atomic_exchange(&state, CLIENT_OFF) == CLIENT_RUNNING)
		store->stop();
	il_leave(&visit);
	return true;
}

/** Before libfabric's destructor, and before handlers of the program that close standard error. */
static void
process_ends(void)
{
	il_client_stop();
	il_report_summary();
}

static bool
store_load(void)
{
	void *library = dlopen(IL_STORE_LIBRARY, RTLD_NOW | RTLD_LOCAL);

	store = library == NULL ? NULL : dlsym(library, IL_STORE_SYMBOL);
	if (store == NULL)
		il_report_fault("cannot load the client", dlerror());
	return atexit(process_ends) == 0 && store != NULL;
}

static bool
client_start(void)
{
	int rc;

	if (store == NULL && !store_load())
		return false;
	rc = store->start(il_options.ctx_nr_max);
	if (rc != 0)
		il_report_fault("cannot attach to the system (does daos_agent run, at DAOS_AGENT_DRPC_DIR?)", strerror(rc));
	return rc == 0;
}

const struct il_store *
il_client_store(void)
{
	int idle = CLIENT_IDLE;

	if (state == CLIENT_IDLE && atomic_compare_exchange_strong(&state, &idle, CLIENT_STARTING))
		state = client_start() ? CLIENT_RUNNING : CLIENT_OFF;
	return state == CLIENT_RUNNING ? store : NULL;
}

bool
il_client_open(struct dfuse_bypass_file *where, struct il_object **ret_object)
{
	const struct il_store *store = il_client_store();
	int                    rc = store == NULL ? EALREADY : store->open(where, ret_object);

	if (rc != 0 && rc != EALREADY)
		il_report_fault(
			"cannot open the file's container (check that the ACLs of the pool and the container admit this user)",
			strerror(rc));
	return rc == 0;
}
