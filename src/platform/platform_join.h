/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Waiting for a thread whose system call may never return, as on a disk that hangs. */
#pragma once

#include "platform/platform.h"

/** After false, the thread is left to itself, and is never freed. Time in which the process is stopped does not count. */
bool plat_thread_join_within(struct plat_thread *thread, uint32_t seconds);
/** The kernel may never finish ending the calling thread. plat_thread_join() then waits only for its function to return. */
void plat_thread_may_linger(void);
