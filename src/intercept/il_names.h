/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Looking a name up past the kernel, where that would have to ask the mount. */
#pragma once

#include <sys/stat.h>

/**
 * Try to do fstatat(2) for the program. False: nothing has changed, not errno either, and the call is the kernel's.
 * @param ret_st  NULL: only whether it is there, as for access(2)
 * @param ret_rc  what the call returns; with -1 errno is set
 */
bool il_names_stat(int dir_fd, const char *path, int flags, struct stat *ret_st, int *ret_rc);
