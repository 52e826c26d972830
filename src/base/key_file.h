/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rule for the mode of a file with a private key. */
#pragma once

#include <sys/stat.h>
#include <unistd.h>

/**
 * Other users get no access, and the file's group may read it. That group may also write it if this process belongs to the group,
 * because Kubernetes gives a pod's fsGroup such access to a whole volume at each start.
 */
static inline bool
d_key_file_is_private(const struct stat *st)
{
	bool is_own_group = st->st_gid == getegid() || group_member(st->st_gid);

	return (st->st_mode & (S_IRWXO | S_IXGRP | (is_own_group ? 0 : S_IWGRP))) == 0;
}
