/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "jumptime.h"

#include <stdio.h>
#include <stdlib.h>
#include "platform/platform.h"

#define WALL_NS 1800000000000000000ull /**< in 2027 */
#define LOOK_NS 20                     /**< that a look at the clock takes */
#define RUN_NS  (6 * 3600 * NSEC_PER_SEC) /**< The holds of pool_return_test.c add up to over four hours. */

static uint64_t now_ns;

uint64_t __wrap_plat_now_ns(void);
uint64_t __wrap_plat_boot_ns(void);
int      __wrap_plat_pollset_wait(int set, uint64_t timeout_ns, void **ret_ptrs, int nr_max);
int      __real_plat_pollset_wait(int set, uint64_t timeout_ns, void **ret_ptrs, int nr_max);

void
jumptime_start(void)
{
	now_ns = 0;
}

uint64_t
jumptime_wall_ns(void)
{
	return WALL_NS + now_ns;
}

uint64_t
__wrap_plat_now_ns(void)
{
	return now_ns += LOOK_NS;
}

uint64_t
__wrap_plat_boot_ns(void)
{
	return __wrap_plat_now_ns();
}

static void
die(const char *why)
{
	fprintf(stderr, "after %lu ms: %s\n", (unsigned long)(now_ns / NSEC_PER_MSEC), why);
	abort();
}

int
__wrap_plat_pollset_wait(int set, uint64_t timeout_ns, void **ret_ptrs, int nr_max)
{
	if (timeout_ns == PLAT_WAIT_FOREVER)
		die("all wait for each other");
	now_ns += timeout_ns;
	if (now_ns > RUN_NS)
		die("it does not end");
	return __real_plat_pollset_wait(set, 0, ret_ptrs, nr_max);
}
