/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The groups of a program, which requests do not carry. */
#include "dfuse/dfuse.h"

#include <stdio.h>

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

/** Reads /proc: not on a worker. A program that cannot be seen is no member. */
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
dfuse_loses_sgid(const struct fuse_ctx *who, const struct stat *st)
{
	struct membership m = {who->pid, st->st_gid};

	return (st->st_mode & S_ISGID) && who->uid != 0 && who->gid != m.gid && ult_offload(is_member_run, &m) != 1;
}
