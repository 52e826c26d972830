/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_service.h"

#include <daos_errno.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "control/common/ctl_dir.h"

#define STOP_MS 120000
#define LOOK_MS 200

static const struct daemon {
	const char *name;
	const char *built;  /**< for ctl_program_find() */
	const char *option; /**< of its command `start`, or NULL */
} daemons[] = {
	[CTL_SERVICE_SERVER] = {"daos_server", "control/server/daos_server", "--auto"},
	[CTL_SERVICE_AGENT] = {"daos_agent", "control/agent/daos_agent", NULL},
};

static bool
has_systemd(void)
{
	return access("/run/systemd/system", F_OK) == 0;
}

static int
run_systemctl(const char *verb, const char *unit, char *why)
{
	const char *argv[] = {"systemctl", verb, unit, NULL};
	pid_t       pid;
	int         status, err = posix_spawnp(&pid, argv[0], NULL, NULL, (char **)argv, environ);

	if (err != 0)
		return CTL_FAIL(why, -DER_MISC, "cannot run systemctl: %s", strerror(err));
	if (waitpid(pid, &status, 0) != pid || status != 0)
		return CTL_FAIL(
			why, -DER_MISC,
			"`systemctl %s %s` failed; correct the cause that `journalctl -u %s` shows, and repeat this command", verb,
			unit, unit);
	return 0;
}

/** The process that listens on the daemon's default socket, or 0. */
static pid_t
running_pid(const struct daemon *daemon)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	struct ucred       peer = {0};
	int                fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return 0;
	snprintf(at.sun_path, sizeof(at.sun_path), "/var/run/%s/%s.sock", daemon->name, daemon->name);
	if (connect(fd, (struct sockaddr *)&at, sizeof(at)) == 0)
		(void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)});
	close(fd);
	return peer.pid;
}

/** Returns 0 or an errno. */
static int
spawn_detached(const struct daemon *daemon, const char *log, pid_t *ret_pid)
{
	const char                *argv[] = {daemon->name, "start", daemon->option, NULL};
	char                       program[4200];
	posix_spawn_file_actions_t files;
	posix_spawnattr_t          attr;
	int                        err;

	(void)ctl_program_find(daemon->built, program, sizeof(program));
	posix_spawnattr_init(&attr);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
	posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, log, O_WRONLY | O_CREAT | O_APPEND, 0640);
	posix_spawn_file_actions_adddup2(&files, STDOUT_FILENO, STDERR_FILENO);
	posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
	posix_spawn_file_actions_addchdir_np(&files, "/");
	err = posix_spawn(ret_pid, program, &files, &attr, (char **)argv, environ);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attr);
	return err;
}

/** The daemon reports that it is ready as it would to systemd, with a datagram to @at. */
static int
spawn_and_wait(const struct daemon *daemon, int fd, const struct sockaddr_un *at, char *why)
{
	struct pollfd notice = {.fd = fd, .events = POLLIN};
	char          log[64];
	pid_t         pid;
	int           err;

	if (bind(fd, (const struct sockaddr *)at, sizeof(*at)) != 0 || setenv("NOTIFY_SOCKET", at->sun_path, 1) != 0)
		return CTL_FAIL(why, -DER_MISC, "cannot create %s: %s", at->sun_path, strerror(errno));
	snprintf(log, sizeof(log), "/var/log/%s.console", daemon->name);
	err = spawn_detached(daemon, log, &pid);
	if (err != 0)
		return CTL_FAIL(why, -DER_MISC, "cannot start %s with the log %s: %s", daemon->name, log, strerror(err));
	while (poll(&notice, 1, LOOK_MS) <= 0)
		if (waitpid(pid, NULL, WNOHANG) != 0)
			return CTL_FAIL(why, -DER_MISC, "%s has exited; correct the cause that %s shows, and repeat this command",
					daemon->name, log);
	fprintf(stderr, "This host has no systemd, so %s will not start at boot. It runs now, and logs to %s.\n", daemon->name,
		log);
	return 0;
}

static int
start_in_background(const struct daemon *daemon, char *why)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	int                rc, fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return CTL_FAIL(why, -DER_MISC, "cannot create a socket: %s", strerror(errno));
	snprintf(at.sun_path, sizeof(at.sun_path), "/var/run/%s.notify", daemon->name);
	unlink(at.sun_path);
	rc = spawn_and_wait(daemon, fd, &at, why);
	unlink(at.sun_path);
	close(fd);
	return rc;
}

int
ctl_service_start(enum ctl_service service, char *why)
{
	const struct daemon *daemon = &daemons[service];
	int                  rc;

	if (!has_systemd())
		return running_pid(daemon) != 0 ? 0 : start_in_background(daemon, why);
	rc = run_systemctl("enable", daemon->name, why);
	return rc != 0 ? rc : run_systemctl("start", daemon->name, why);
}

int
ctl_service_stop(enum ctl_service service, char *why)
{
	const struct daemon *daemon = &daemons[service];
	struct pollfd        process = {.events = POLLIN};
	int                  rc = has_systemd() ? run_systemctl("stop", daemon->name, why) : 0;
	pid_t                pid = running_pid(daemon); /* even beside systemd, a person may have started it */

	if (rc != 0 || pid == 0)
		return rc;
	process.fd = pidfd_open(pid, 0);
	if (process.fd < 0 || pidfd_send_signal(process.fd, SIGTERM, NULL, 0) != 0 || poll(&process, 1, STOP_MS) != 1)
		rc = CTL_FAIL(why, -DER_MISC, "cannot stop %s (pid %d); stop it, and repeat this command", daemon->name, pid);
	if (process.fd >= 0)
		close(process.fd);
	return rc;
}
