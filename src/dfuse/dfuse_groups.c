/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Groups of a program are read from /proc, which may block: not on a worker. */
#include "dfuse/dfuse_groups.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "ult/ult.h"

#define GROUPS_LABEL "Groups:"

struct membership {
	pid_t pid;
	gid_t gid;
};

static bool
is_listed(const char *numbers, gid_t gid)
{
	for (char *end;; numbers = end) {
		unsigned long number = strtoul(numbers, &end, 10);

		if (end == numbers || number == gid)
			return end != numbers;
	}
}

static int
is_member_run(void *arg)
{
	const struct membership *m = arg;
	char                     path[32], *line = NULL;
	size_t                   room = 0;
	bool                     found = false;
	FILE                    *status;

	snprintf(path, sizeof(path), "/proc/%d/status", m->pid);
	status = fopen(path, "re");
	if (status == NULL)
		return false;
	while (!found && getline(&line, &room, status) > 0)
		found = strncmp(line, GROUPS_LABEL, strlen(GROUPS_LABEL)) == 0 && is_listed(line + strlen(GROUPS_LABEL), m->gid);
	free(line);
	(void)fclose(status);
	return found;
}

MAY_YIELD bool
dfuse_groups_have(pid_t pid, gid_t gid)
{
	return ult_offload(is_member_run, &(struct membership){pid, gid}) == 1;
}
