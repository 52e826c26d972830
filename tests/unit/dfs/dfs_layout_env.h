/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Some tests run a second time, with $TEST_PROGRESSIVE set, on files of the progressive layout. */
#pragma once

#include <daos/dfs_lib_int.h>
#include <fcntl.h>
#include <stdlib.h>
#include "testcluster.h"

static inline void
layout_env_apply(dfs_t *fs)
{
	if (getenv("TEST_PROGRESSIVE") != NULL)
		assert_int_equal(dfs_upgrade_layout(fs), 0);
}

/** The same for a container that is not open. */
static inline void
layout_env_apply_to(daos_handle_t poh, const char *label)
{
	daos_handle_t coh;
	dfs_t        *fs;

	if (getenv("TEST_PROGRESSIVE") == NULL)
		return;
	assert_int_equal(daos_cont_open(poh, label, DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(dfs_mount(poh, coh, O_RDWR, &fs), 0);
	layout_env_apply(fs);
	assert_int_equal(dfs_umount(fs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}
