/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_CLIENT
#include "dc/dc_ending.h"

#include <pthread.h>
#include <stdlib.h>
#include "base/log.h"

static pthread_mutex_t endings_lock = PTHREAD_MUTEX_INITIALIZER;
static d_list_t        endings = {&endings, &endings};

static void
endings_forget(void)
{
	pthread_mutex_init(&endings_lock, NULL);
	d_list_init(&endings);
}

/** A handler of atexit(3) runs before libfabric's destructor. */
static void
handlers_install(void)
{
	if (pthread_atfork(NULL, NULL, endings_forget) != 0 || atexit(dc_endings_run) != 0)
		D_WARN("out of memory: this program must unmount before it exits\n");
}

void
dc_ending_add(const struct client *cl, struct dc_ending *ending)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	if (!client_is_default(cl))
		return;
	pthread_once(&once, handlers_install);
	pthread_mutex_lock(&endings_lock);
	if (d_list_empty(&ending->link))
		d_list_add(&ending->link, &endings);
	pthread_mutex_unlock(&endings_lock);
}

void
dc_ending_remove(struct dc_ending *ending)
{
	pthread_mutex_lock(&endings_lock);
	d_list_del(&ending->link);
	pthread_mutex_unlock(&endings_lock);
}

void
dc_endings_run(void)
{
	struct dc_ending *ending;

	pthread_mutex_lock(&endings_lock);
	while ((ending = d_list_first(&endings, struct dc_ending, link)) != NULL) {
		d_list_del(&ending->link);
		ending->run(ending);
	}
	pthread_mutex_unlock(&endings_lock);
}
