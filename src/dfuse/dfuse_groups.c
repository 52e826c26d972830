/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The credentials of a program are read from /proc, which may block: not on a worker. */
#include "dfuse/dfuse_groups.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include "ult/ult.h"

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

/** Does a line of the thread's file @name satisfy @matches? */
static bool
has_line(pid_t pid, const char *name, bool (*matches)(const char *line, const void *arg), const void *arg)
{
	char   path[48], *line = NULL;
	size_t room = 0;
	bool   found = false;
	FILE  *file;

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	file = fopen(path, "re");
	if (file == NULL)
		return false;
	while (!found && getline(&line, &room, file) > 0)
		found = matches(line, arg);
	free(line);
	(void)fclose(file);
	return found;
}

/** What follows @label in @line, or NULL. */
static const char *
value_of(const char *line, const char *label)
{
	return strncmp(line, label, strlen(label)) == 0 ? line + strlen(label) : NULL;
}

static bool
lists_group(const char *line, const void *gid)
{
	const char *numbers = value_of(line, "Groups:");

	return numbers != NULL && is_listed(numbers, *(const gid_t *)gid);
}

static int
is_member_run(void *arg)
{
	const struct membership *m = arg;

	return has_line(m->pid, "status", lists_group, &m->gid);
}

MAY_YIELD bool
dfuse_groups_have(pid_t pid, gid_t gid)
{
	return ult_offload(is_member_run, &(struct membership){pid, gid}) == 1;
}

/* ---- capabilities ---- */

struct coverage {
	pid_t    pid;
	uid_t    user, owner;
	gid_t    group;
	uint64_t caps;
};

struct id_search {
	unsigned id;
	bool     is_own_ns;
};

/** Returns the decimal number at @idx of @text, or UINT64_MAX. */
static uint64_t
number_at(const char *text, unsigned idx)
{
	for (char *end;; text = end, idx--) {
		uint64_t number = strtoull(text, &end, 10);

		if (end == text || idx == 0)
			return end == text ? UINT64_MAX : number;
	}
}

/** A thread of the kernel's NFS server shows its own credentials, and not those of the user for whom it acts. */
static bool
has_fsuid(const char *line, const void *user)
{
	const char *ids = value_of(line, "Uid:");

	return ids != NULL && number_at(ids, 3) == *(const uid_t *)user;
}

static bool
has_caps(const char *line, const void *caps)
{
	const char *set = value_of(line, "CapEff:");

	return set != NULL && (*(const uint64_t *)caps & ~strtoull(set, NULL, 16)) == 0;
}

/** The second column has the IDs of the reader's namespace, but those of its parent if the thread shares that namespace. */
static bool
maps_id(const char *line, const void *arg)
{
	const struct id_search *search = arg;
	uint64_t                first = number_at(line, search->is_own_ns ? 0 : 1), nr = number_at(line, 2);

	return nr != UINT64_MAX && search->id >= first && search->id - first < nr;
}

static int
is_covered_run(void *arg)
{
	const struct coverage *c = arg;
	char                   path[48];
	struct stat            own, its;
	bool                   is_own_ns;

	snprintf(path, sizeof(path), "/proc/%d/ns/user", c->pid);
	if (stat("/proc/self/ns/user", &own) != 0 || stat(path, &its) != 0)
		return false;
	is_own_ns = own.st_ino == its.st_ino;
	return has_line(c->pid, "status", has_fsuid, &c->user) && has_line(c->pid, "status", has_caps, &c->caps) &&
	       has_line(c->pid, "uid_map", maps_id, &(struct id_search){c->owner, is_own_ns}) &&
	       (c->group == (gid_t)-1 || has_line(c->pid, "gid_map", maps_id, &(struct id_search){c->group, is_own_ns}));
}

MAY_YIELD bool
dfuse_caps_cover(pid_t pid, uid_t user, uint64_t caps, uid_t owner, gid_t group)
{
	return ult_offload(is_covered_run, &(struct coverage){pid, user, owner, group, caps}) == 1;
}
