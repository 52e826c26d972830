/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Starting and stopping the client of a cluster. Only libpydaos.so has this file. */
#include "pydaos/pydaos_native.h"

static bool is_started; /* by this process, or by the one that forked it */

int
pydaos_start(void)
{
	int rc = is_started ? daos_reinit() : dfs_init();

	is_started = is_started || rc == 0;
	return rc;
}

int
pydaos_stop(void)
{
	is_started = false;
	return dfs_fini();
}

const char *
pydaos_error_name(int rc)
{
	return d_errstr(rc);
}

const char *
pydaos_error_text(int rc)
{
	return d_errdesc(rc);
}
