/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Keeps the kernel's clock for files from lagging behind the times that dfuse and the engines give to files.
 *
 * A create or an append takes its time from a fine clock. A cached write takes it from the kernel's coarse clock, which moves in
 * ticks of some milliseconds. So the later of two files could have the earlier time, and make(1) would rebuild a fresh target.
 *
 * Since Linux 6.13, the coarse clock is never behind the last fine time that any file got. A file in tmpfs gets a fine time if it
 * is changed twice within a tick, and its time was read in between. dfuse does that to a private file before it answers a change.
 */
#include "dfuse/dfuse.h"

#include <sys/mman.h>
#include <unistd.h>

#define TOUCH_NR 3 /* the first may find a time that nobody has read, and the second may get the time of a new tick */

/** False: the kernel has no fine times for files. */
static bool
clock_reach_now(int fd)
{
	struct timespec now = dfs_now();
	struct stat     st;

	for (unsigned nr = 0; nr < TOUCH_NR; nr++) {
		if (futimens(fd, NULL) != 0 || fstat(fd, &st) != 0)
			return false;
		if (!dfs_is_later(&now, &st.st_ctim))
			return true;
	}
	return false;
}

void
dfuse_clock_init(struct dfuse *d)
{
	d->clock_fd = d->wb_cache ? memfd_create("dfuse-clock", MFD_CLOEXEC) : -1;
	if (d->clock_fd >= 0 && !clock_reach_now(d->clock_fd))
		dfuse_clock_fini(d);
}

void
dfuse_clock_fini(struct dfuse *d)
{
	if (d->clock_fd >= 0)
		close(d->clock_fd);
	d->clock_fd = -1;
}

void
dfuse_clock_advance(const struct dfuse *d)
{
	if (d->clock_fd >= 0)
		(void)clock_reach_now(d->clock_fd);
}
