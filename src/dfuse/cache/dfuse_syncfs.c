/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The kernel does not pass syncfs(2) on to us, so `sync -f DIR` would store nothing. But sync(1) first opens DIR with flags that
 * programs which list or walk directories do not use. That open stores all changes, and reports each loss once, as syncfs(2) does.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <unistd.h>
#include "dfuse/restart/restart.h"

static bool
has_flags_of_sync(int flags)
{
	return (flags & (O_NONBLOCK | O_DIRECTORY | O_NOFOLLOW)) == O_NONBLOCK;
}

/** Reads a file of process @pid, and adds a NUL. Returns its size, or 0 if it is unreadable or does not fit. */
static size_t
proc_read(pid_t pid, const char *name, char *text, size_t room)
{
	char    path[64];
	ssize_t got;
	int     fd;

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return 0;
	got = read(fd, text, room);
	close(fd);
	if (got <= 0 || (size_t)got == room)
		return 0;
	text[got] = '\0';
	return (size_t)got;
}

/** Returns 1 if the process is known not to be `sync -f`. Blocks. */
static int
is_other_program_run(void *pid)
{
	char   text[4096];
	size_t bytes = proc_read(*(pid_t *)pid, "comm", text, sizeof(text));

	if (bytes == 0 || strcmp(text, "sync\n") != 0)
		return bytes > 0;
	bytes = proc_read(*(pid_t *)pid, "cmdline", text, sizeof(text));
	for (const char *arg = text; arg < text + bytes; arg += strlen(arg) + 1)
		if (arg[0] == '-' && strchr(arg, 'f') != NULL)
			return 0;
	return bytes > 0;
}

MAY_YIELD int
dfuse_syncfs_note(struct dfuse *d, int rc)
{
	if (rc != 0 && dfuse_loss_nr(d) != d->synced_loss_nr)
		restart_loss_save(d, true);
	return rc;
}

/** Calls that overlap all get the error. Other programs with the same flags, such as `sync DIR`, neither get it nor use it up. */
MAY_YIELD int
dfuse_syncfs_at_open(struct dfuse *d, int flags, pid_t pid)
{
	const struct dfuse_running_req *self = dfuse_request_self();
	uint64_t                        synced_nr = d->synced_loss_nr, loss_nr;
	int                             rc;

	if (!has_flags_of_sync(flags))
		return 0;
	rc = dfuse_behind_flush_all(d);
	if (rc == 0)
		rc = dfuse_leases_flush(d);
	if (rc != 0)
		return rc;
	loss_nr = dfuse_loss_nr(d);
	if (loss_nr == synced_nr || ult_offload(is_other_program_run, &pid) == 1)
		return 0;
	if (self->answered) /* The program was killed, so the next one must get the error. */
		return EIO;
	while (synced_nr < loss_nr && !atomic_compare_exchange_weak(&d->synced_loss_nr, &synced_nr, loss_nr))
		;
	restart_loss_save(d, false);
	return dfuse_syncfs_note(d, EIO);
}
