/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** For LD_PRELOAD: the wall clock is ahead while the file $WRONG_CLOCK exists, by $WRONG_CLOCK_S seconds or a minute. */
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int
clock_gettime(clockid_t clock, struct timespec *now)
{
	int rc = (int)syscall(SYS_clock_gettime, clock, now), error = errno;

	if (rc == 0 && clock == CLOCK_REALTIME && access(getenv("WRONG_CLOCK"), F_OK) == 0)
		now->tv_sec += getenv("WRONG_CLOCK_S") != NULL ? strtol(getenv("WRONG_CLOCK_S"), NULL, 10) : 60;
	errno = error;
	return rc;
}
