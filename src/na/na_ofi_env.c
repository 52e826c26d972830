/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What libfabric can be told by the environment only, without changing the process's: the program's
 * own users of libfabric (MPI), its children and its getenv() know nothing of it. While libfabric
 * reads, `environ` is another array, that has our variables beside the program's; a pointer
 * changes, no string does, so other threads may read meanwhile.
 *
 * rxm reads most of them when libfabric is first used in the process, the limit for eager messages
 * at each endpoint. Both ends of a connection must have the same such limit, so that one is not the
 * user's to choose.
 */
#define D_LOGFAC LOG_FAC_NA
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/log.h"
#include "na/na.h"
#include "na/na_ofi_lib.h"

static const struct env_var {
	const char *text;  /**< NAME=value */
	bool        must;  /**< whatever the user says */
	bool        alone; /**< not where MPI would get it, too */
	bool        rdma;  /**< only on a host that has an RDMA device */
} vars[] = {
	{"FI_OFI_RXM_BUFFER_SIZE=16384", .must = true},
	{"FI_OFI_RXM_EAGER_LIMIT=16384", .must = true},
	/* us between looks for connection events; by default 10 ms: a first message takes 30 ms */
	{"FI_OFI_RXM_CM_PROGRESS_INTERVAL=300"},
	/* 16 KiB buffers for what arrives; by default 4096: an endpoint takes 70 MB, so 20 MB */
	{"FI_OFI_RXM_MSG_RX_SIZE=256", .alone = true},
	/* all connections of an endpoint share those buffers; by default each connection of verbs pins 4 MiB of its own */
	{"FI_OFI_RXM_USE_SRX=1"},
	/* the send queue of a connection, which drivers round up to 64 entries; the default takes 128 KiB on Soft-RoCE */
	{"FI_OFI_RXM_MSG_TX_SIZE=63", .alone = true, .rdma = true},
	/* fi_av_remove() closes the connection of a client that has gone */
	{"FI_AV_REMOVE_CLEANUP=1"},
	/* a region in the registration cache stays open to peers after it was closed */
	{"FI_MR_CACHE_MAX_COUNT=0", .must = true},
	/* the drivers of PSM and PSM2 install no signal handlers */
	{"IPATH_NO_BACKTRACE=1"},
	{"HFI_NO_BACKTRACE=1"},
};
static_assert(NA_MSG_BYTES_MAX == 16384, "as above");

/** Arrays that were `environ` for a moment: who was reading one then may still be. */
struct env_array {
	struct env_array *next;
	char             *env[];
};

static pthread_mutex_t   lock = PTHREAD_MUTEX_INITIALIZER;
static struct env_array *arrays;
static uint32_t          user_nr; /**< threads between enter and leave */
static char            **before;

static bool
same_name(const char *a, const char *b)
{
	size_t len = strcspn(a, "=");

	return strncmp(a, b, len) == 0 && b[len] == '=';
}

static char *
find(char **env, const char *text)
{
	for (; env != NULL && *env != NULL; env++) {
		if (same_name(text, *env))
			return *env;
	}
	return NULL;
}

/** The program's variables, and ours. */
static struct env_array *
array_make(char **env)
{
	bool              mpi = dlsym(RTLD_DEFAULT, "MPI_Init") != NULL;
	bool              has_rdma = access("/dev/infiniband", F_OK) == 0;
	struct env_array *a;
	size_t            nr = 0, at = 0;

	while (env != NULL && env[nr] != NULL)
		nr++;
	a = malloc(sizeof(*a) + (nr + ARRAY_NR(vars) + 1) * sizeof(char *));
	if (a == NULL)
		return NULL;
	for (size_t i = 0; i < ARRAY_NR(vars); i++) {
		char *theirs = find(env, vars[i].text);

		if (vars[i].rdma && !has_rdma)
			continue;
		if (vars[i].must || (theirs == NULL && !(vars[i].alone && mpi)))
			a->env[at++] = (char *)vars[i].text;
	}
	for (size_t i = 0; i < nr; i++) {
		bool ours = false;

		for (size_t k = 0; k < ARRAY_NR(vars); k++)
			ours |= vars[k].must && same_name(vars[k].text, env[i]);
		if (!ours)
			a->env[at++] = env[i];
	}
	a->env[at] = NULL;
	return a;
}

static bool
array_equal(const struct env_array *a, const struct env_array *b)
{
	size_t i = 0;

	while (a->env[i] != NULL && a->env[i] == b->env[i])
		i++;
	return a->env[i] == b->env[i];
}

void
ofi_env_enter(void)
{
	struct env_array *a;

	pthread_mutex_lock(&lock);
	if (user_nr++ == 0) {
		before = environ;
		a = array_make(environ);
		if (a != NULL && arrays != NULL && array_equal(a, arrays)) {
			free(a);
		} else if (a != NULL) {
			a->next = arrays;
			arrays = a;
		}
		if (a != NULL)
			environ = arrays->env;
	}
	pthread_mutex_unlock(&lock);
}

/** Somebody changed the environment meanwhile: it is an array of his now, with our variables in it.
 */
static void
take_back(void)
{
	for (size_t i = 0; i < ARRAY_NR(vars); i++) {
		char *theirs = find(before, vars[i].text), *now = find(environ, vars[i].text);
		char  name[64];

		if (now != vars[i].text)
			continue;
		snprintf(name, sizeof(name), "%.*s", (int)strcspn(now, "="), now);
		if (theirs != NULL)
			setenv(name, strchr(theirs, '=') + 1, 1);
		else
			unsetenv(name);
	}
}

void
ofi_env_leave(void)
{
	pthread_mutex_lock(&lock);
	if (--user_nr == 0) {
		if (arrays != NULL && environ == arrays->env)
			environ = before;
		else if (environ != before)
			take_back();
	}
	pthread_mutex_unlock(&lock);
}
