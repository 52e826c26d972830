/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The shared memory in which a mount marks files (dfuse/dfuse_bypass.h). */
#pragma once

#include "dfuse/dfuse_bypass.h"

/** Inside: the segment @id, which stays attached until the process ends. NULL: it is out of reach, as in another IPC namespace. */
const struct dfuse_bypass_marks *il_marks_get(int id, uint64_t token);
