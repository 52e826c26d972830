/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The supplementary groups and the capabilities of a program, which requests do not carry. */
#pragma once

#include <stdint.h>
#include <sys/types.h>
#include "base/util.h"

/** False, too, of a program that cannot be seen. */
MAY_YIELD bool dfuse_groups_have(pid_t pid, gid_t gid);
/**
 * Does the thread @pid act as @user, with all of the set @caps, in a user namespace that has @owner and @group? False, too, if it
 * cannot be seen. @param group  -1: any
 */
MAY_YIELD bool dfuse_caps_cover(pid_t pid, uid_t user, uint64_t caps, uid_t owner, gid_t group);
