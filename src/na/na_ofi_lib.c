/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_NA
#include "na/na_ofi_lib.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <daos_errno.h>
#include "base/log.h"

#define LIBRARY_NAME "libfabric.so.1"

struct ofi_lib ofi_lib;
static char    load_error[256]; /* empty if libfabric is loaded */

void
ofi_signals_save(struct ofi_signals *ret_saved)
{
	for (int sig = 1; sig < (int)ARRAY_NR(ret_saved->actions); sig++)
		sigaction(sig, NULL, &ret_saved->actions[sig]);
}

static bool
is_fabric_code(void *address)
{
	static const char *const libraries[] = {"/libfabric", "/libinfinipath", "/libpsm"};
	Dl_info                  info;

	if (dladdr(address, &info) == 0 || info.dli_fname == NULL)
		return false;
	for (size_t i = 0; i < ARRAY_NR(libraries); i++)
		if (strstr(info.dli_fname, libraries[i]) != NULL)
			return true;
	return false;
}

void
ofi_signals_restore(const struct ofi_signals *saved)
{
	struct sigaction now;

	/* A handler that another thread of the program has installed meanwhile stays. */
	for (int sig = 1; sig < (int)ARRAY_NR(saved->actions); sig++)
		if (sigaction(sig, NULL, &now) == 0 && now.sa_handler != saved->actions[sig].sa_handler &&
		    is_fabric_code((void *)now.sa_handler))
			sigaction(sig, &saved->actions[sig], NULL);
}

static void *
symbol_find(void *library, const char *name)
{
	void *symbol = dlsym(library, name);

	if (symbol == NULL)
		snprintf(load_error, sizeof(load_error), "it has no function %s", name);
	return symbol;
}

/** Makes libfabric read its settings now, while ours are in the environment. */
static void
settings_apply(void)
{
	struct fi_param *params;
	int              nr;

	if (ofi_lib.getparams(&params, &nr) == 0)
		ofi_lib.freeparams(params);
}

static void
library_open(void)
{
	void *library = dlopen(LIBRARY_NAME, RTLD_NOW | RTLD_LOCAL);

	if (library == NULL) {
		snprintf(load_error, sizeof(load_error), "%s", dlerror());
		return;
	}
	ofi_lib.getinfo = symbol_find(library, "fi_getinfo");
	ofi_lib.freeinfo = symbol_find(library, "fi_freeinfo");
	ofi_lib.dupinfo = symbol_find(library, "fi_dupinfo");
	ofi_lib.fabric = symbol_find(library, "fi_fabric");
	ofi_lib.strerror = symbol_find(library, "fi_strerror");
	ofi_lib.version = symbol_find(library, "fi_version");
	ofi_lib.getparams = symbol_find(library, "fi_getparams");
	ofi_lib.freeparams = symbol_find(library, "fi_freeparams");
}

static void
load_once(void)
{
	struct ofi_signals signals;

	ofi_signals_save(&signals);
	ofi_env_enter();
	library_open();
	if (load_error[0] == '\0')
		settings_apply();
	ofi_env_leave();
	ofi_signals_restore(&signals);
}

int
ofi_lib_load(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, load_once);
	if (load_error[0] == '\0')
		return 0;
	D_ERROR("cannot load " LIBRARY_NAME ": %s; install libfabric (Debian: libfabric1)\n", load_error);
	return -DER_NONEXIST;
}
