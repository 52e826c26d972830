/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * After a power cut, clients often boot before their servers. Programs must not write to the directory below the mount point
 * meanwhile. The kernel holds all calls on a new mount until its daemon answers FUSE_INIT, and their programs can be killed. So
 * dfuse mounts at once, and reads that request only when it has opened the container.
 */
#include "dfuse/kernel/dfuse_early.h"

#include <poll.h>
#include <signal.h>
#include <syslog.h>
#include "dfuse/restart/restart.h"

#define PAUSE_S 1

/** The servers have answered, and a name on the command line is wrong. */
static bool
is_users_error(int error)
{
	return error == ENOENT || error == EINVAL;
}

/** Returns false if dfuse has to end. */
static bool
attempt_await(struct dfuse *d, const sigset_t *ends)
{
	struct pollfd device = {.fd = fuse_session_fd(d->session)};

	return sigtimedwait(ends, NULL, &(struct timespec){.tv_sec = PAUSE_S}) < 0 && poll(&device, 1, 0) <= 0;
}

/** Whoever has started dfuse is gone by now, so errors go to the system log. No error ends the mount any more. */
static MAY_YIELD int
attempts_repeat(struct dfuse *d, const struct dfuse_early_ops *ops, const sigset_t *ends)
{
	int logged = 0, rc;

	do {
		if (!attempt_await(d, ends))
			return ECANCELED;
		rc = ops->open(d);
		if (rc != 0 && rc != logged)
			syslog(LOG_DAEMON | LOG_WARNING,
			       "programs wait on %s, because pool '%s', container '%s' cannot be opened: %s", d->mount_path,
			       d->args.pool, d->args.cont, strerror(rc));
		logged = rc;
	} while (rc != 0);
	syslog(LOG_DAEMON | LOG_NOTICE, "%s is available", d->mount_path);
	return 0;
}

MAY_YIELD int
dfuse_early_mount(struct dfuse *d, const struct dfuse_early_ops *ops)
{
	sigset_t ends;
	int      rc;

	sigemptyset(&ends);
	sigaddset(&ends, SIGTERM);
	sigaddset(&ends, SIGINT);
	sigaddset(&ends, SIGHUP);
	if (pthread_sigmask(SIG_BLOCK, &ends, NULL) != 0 || !dfuse_session_open(d))
		return EIO;
	rc = ops->open(d);
	if (rc != 0 && !is_users_error(rc)) {
		fprintf(stderr, "dfuse: %s is mounted, and programs wait there until the agent and the servers answer\n",
			d->args.mountpoint);
		rc = restart_mounted(d);
		if (rc == 0) {
			ops->ready(ops->arg);
			rc = attempts_repeat(d, ops, &ends);
		}
	}
	if (rc != 0)
		dfuse_session_close(d);
	return rc;
}
