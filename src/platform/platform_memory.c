/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How much memory this process may have, and how much it has. */
#include <stdio.h>
#include <unistd.h>
#include "platform/platform.h"

uint64_t
plat_memory_bytes(void)
{
	return MIN_OF((uint64_t)sysconf(_SC_PHYS_PAGES) * plat_page_bytes(), plat_cgroup_limit(""));
}

uint64_t
plat_resident_bytes(void)
{
	unsigned long pages = 0;
	FILE         *f = fopen("/proc/self/statm", "re");

	if (f == NULL || fscanf(f, "%*u %lu", &pages) != 1)
		pages = 0;
	if (f != NULL)
		fclose(f);
	return (uint64_t)pages * sysconf(_SC_PAGESIZE);
}

uint64_t
plat_oom_kills(void)
{
	char               line[128];
	unsigned long long nr = 0;
	FILE              *f = fopen("/proc/vmstat", "re");

	while (f != NULL && fgets(line, sizeof(line), f) != NULL && sscanf(line, "oom_kill %llu", &nr) != 1)
		;
	if (f != NULL)
		fclose(f);
	return nr;
}
