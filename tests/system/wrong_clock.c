/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** For LD_PRELOAD: the wall clock is ahead by the nanoseconds in the file $WRONG_CLOCK, which wrong_clock.py writes. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000LL

static const volatile int64_t *ahead_ns;

__attribute__((constructor)) static void
map_file(void)
{
	int fd = open(getenv("WRONG_CLOCK") ?: "", O_RDONLY | O_CLOEXEC);

	ahead_ns = mmap(NULL, sizeof(*ahead_ns), PROT_READ, MAP_SHARED, fd, 0);
	if (ahead_ns == MAP_FAILED)
		abort();
	close(fd);
}

int
clock_gettime(clockid_t clock, struct timespec *now)
{
	int rc = (int)syscall(SYS_clock_gettime, clock, now);

	if (rc == 0 && ahead_ns != NULL && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
		int64_t ns = now->tv_sec * SECOND_NS + now->tv_nsec + *ahead_ns;

		*now = (struct timespec){ns / SECOND_NS, ns % SECOND_NS};
	}
	return rc;
}

time_t
time(time_t *ret_now)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	if (ret_now != NULL)
		*ret_now = now.tv_sec;
	return now.tv_sec;
}
