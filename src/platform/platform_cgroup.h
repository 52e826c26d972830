/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The processor time that control groups, such as a container's, give to this process. */
#pragma once

#include <stdint.h>

/** The smallest quota in cores, rounded up, or UINT64_MAX if there is none. @root is "", or where a test has /proc and /sys. */
uint64_t plat_cgroup_core_limit(const char *root);

/** How many threads can be busy all the time: plat_core_nr(), or fewer under a quota. */
unsigned plat_core_budget(void);
