/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The supplementary groups of a program, which requests do not carry. */
#pragma once

#include <sys/types.h>
#include "base/util.h"

/** False, too, of a program that cannot be seen. */
MAY_YIELD bool dfuse_groups_have(pid_t pid, gid_t gid);
