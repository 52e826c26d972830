/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Files with which mounts share handles of pool and container, so that thousands connect once. Functions return an errno. */
#pragma once

#include "dfuse/dfuse.h"

/** The file is for the user alone: who has it can use the container. */
int dfuse_handles_write(const struct dfuse_cont *cont, const char *path) MUST_CHECK;
/** EINVAL: the file is something else */
MAY_YIELD int dfuse_handles_read(struct dfuse *d, const char *path, struct dfuse_pool **ret_pool,
				 struct dfuse_cont **ret_cont) MUST_CHECK;
