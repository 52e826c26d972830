/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The limits of control groups. A group is also limited by the groups above it. Version 2 has one tree, and version 1 has a tree
 * for each controller. In a container, the path that /proc names may not exist below the mount. The mount itself is then the
 * container's group.
 */
#include "platform/platform_cgroup.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "platform/platform.h"

#define NO_LIMIT UINT64_MAX

/** Reads the limit of the one group whose files are in @folder. */
typedef uint64_t limit_read_fn(const char *folder);

/** Reads word @idx of a file. A missing file, "max" and "-1" all give NO_LIMIT. */
static uint64_t
number_read(const char *folder, const char *file, int idx)
{
	char  name[PATH_MAX + 64], words[2][32];
	FILE *f;
	int   word_nr;

	snprintf(name, sizeof(name), "%s/%s", folder, file);
	f = fopen(name, "re");
	if (f == NULL)
		return NO_LIMIT;
	word_nr = fscanf(f, "%31[0-9] %31[0-9]", words[0], words[1]);
	fclose(f);
	return idx < word_nr ? strtoull(words[idx], NULL, 10) : NO_LIMIT;
}

static uint64_t
memory_limit_read(const char *folder)
{
	uint64_t bytes = number_read(folder, "memory.max", 0);

	return bytes != NO_LIMIT ? bytes : number_read(folder, "memory.limit_in_bytes", 0);
}

static uint64_t
core_limit_read(const char *folder)
{
	uint64_t quota = number_read(folder, "cpu.max", 0), period = number_read(folder, "cpu.max", 1);

	if (quota == NO_LIMIT) {
		quota = number_read(folder, "cpu.cfs_quota_us", 0);
		period = number_read(folder, "cpu.cfs_period_us", 0);
	}
	if (quota == NO_LIMIT || period == NO_LIMIT || quota == 0 || period == 0)
		return NO_LIMIT;
	return (quota - 1) / period + 1;
}

/** Returns the smallest limit of the group at @path and of the groups above it. Overwrites @path. */
static uint64_t
limit_in_tree(const char *root, const char *tree, char *path, limit_read_fn *limit_read)
{
	uint64_t limit = NO_LIMIT;

	for (char *end = path + strlen(path); end != NULL; end = strrchr(path, '/')) {
		char     folder[PATH_MAX];
		uint64_t own;

		*end = '\0';
		snprintf(folder, sizeof(folder), "%s/sys/fs/cgroup/%s%s", root, tree, path);
		own = limit_read(folder);
		limit = MIN_OF(limit, own);
	}
	return limit;
}

/** A line of /proc/self/cgroup is "4:cpu,cpuacct:/path" in version 1, and "0::/path" in version 2. */
static uint64_t
limit_of_line(const char *root, char *line, const char *controller, limit_read_fn *limit_read)
{
	char *controllers, *name;

	line[strcspn(line, "\n")] = '\0';
	strsep(&line, ":");
	controllers = strsep(&line, ":");
	while (line != NULL && (name = strsep(&controllers, ",")) != NULL)
		if (name[0] == '\0' || strcmp(name, controller) == 0)
			return limit_in_tree(root, name, line, limit_read);
	return NO_LIMIT;
}

static uint64_t
limit_of_process(const char *root, const char *controller, limit_read_fn *limit_read)
{
	char     line[PATH_MAX + 64], name[PATH_MAX];
	uint64_t limit = NO_LIMIT;
	FILE    *f;

	snprintf(name, sizeof(name), "%s/proc/self/cgroup", root);
	f = fopen(name, "re");
	if (f == NULL)
		return NO_LIMIT;
	while (fgets(line, sizeof(line), f) != NULL) {
		uint64_t own = limit_of_line(root, line, controller, limit_read);

		limit = MIN_OF(limit, own);
	}
	fclose(f);
	return limit;
}

uint64_t
plat_cgroup_limit(const char *root)
{
	return limit_of_process(root, "memory", memory_limit_read);
}

uint64_t
plat_cgroup_core_limit(const char *root)
{
	return limit_of_process(root, "cpu", core_limit_read);
}

unsigned
plat_core_budget(void)
{
	uint64_t cores = plat_core_nr(), limit = plat_cgroup_core_limit("");

	return (unsigned)MIN_OF(cores, limit);
}
