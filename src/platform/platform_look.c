/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "platform/platform_look.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define FAULTS_FIELD 10 /* counted from the thread's name; see proc(5) */

/** gettid() would be wrong if /proc belongs to another PID namespace. */
int
plat_thread_id(void)
{
	char        link[64] = "";
	const char *slash = readlink("/proc/thread-self", link, sizeof(link) - 1) > 0 ? strrchr(link, '/') : NULL;

	return slash == NULL ? 0 : (int)strtol(slash + 1, NULL, 10);
}

struct plat_thread_look
plat_thread_look(int id)
{
	struct plat_thread_look look = {.is_busy = true};
	char                    path[64], text[512] = "";
	const char             *at;
	int                     fd;

	snprintf(path, sizeof(path), "/proc/self/task/%d/stat", id);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return look;
	at = read(fd, text, sizeof(text) - 1) > 0 ? strrchr(text, ')') : NULL;
	close(fd);
	if (at != NULL)
		look.is_busy = strncmp(at, ") R", 3) == 0 || strncmp(at, ") D", 3) == 0;
	for (int i = 0; i < FAULTS_FIELD && at != NULL; i++)
		at = strchr(at + 1, ' ');
	if (at != NULL)
		look.fault_nr = strtoull(at, NULL, 10);
	return look;
}

uint64_t
plat_process_fault_nr(void)
{
	struct rusage usage;

	return getrusage(RUSAGE_SELF, &usage) == 0 ? (uint64_t)usage.ru_majflt : 0;
}
