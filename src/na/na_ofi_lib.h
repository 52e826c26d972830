/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Loading libfabric at its first use.
 *
 * No program is linked with libfabric, because some of its drivers install signal handlers when they are loaded. Those handlers
 * turn a crash into exit status 1 without a core dump, and take Ctrl-C away from Python.
 */
#pragma once

#include <rdma/fabric.h>
#include <rdma/fi_errno.h>
#include <signal.h>
#include "base/util.h"

/** The functions that libfabric exports. All its other functions are inline. Valid after ofi_lib_load() has returned 0. */
struct ofi_lib {
	typeof(fi_getinfo)    *getinfo;
	typeof(fi_freeinfo)   *freeinfo;
	typeof(fi_dupinfo)    *dupinfo;
	typeof(fi_fabric)     *fabric;
	typeof(fi_strerror)   *strerror;
	typeof(fi_version)    *version;
	typeof(fi_getparams)  *getparams;
	typeof(fi_freeparams) *freeparams;
};
extern struct ofi_lib ofi_lib;

/** Any thread may call this any number of times. Errors: NONEXIST libfabric is not installed. */
int ofi_lib_load(void) MUST_CHECK;

struct ofi_signals {
	struct sigaction actions[SIGSYS + 1];
};
void ofi_signals_save(struct ofi_signals *ret_saved);
/** Removes the handlers that libfabric or its drivers have installed since ofi_signals_save(). */
void ofi_signals_restore(const struct ofi_signals *saved);

/* na_ofi_env.c */
/** Between these two calls, libfabric finds our settings in the environment. */
void ofi_env_enter(void);
void ofi_env_leave(void);
