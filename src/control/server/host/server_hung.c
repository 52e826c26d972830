/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/host/server_hung.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text_parse.h"
#include "bio/bio_description.h"

#define LOOK_MS         2
#define LINGER_LOOK_NR  500
#define PROBE_TIMEOUT_S 30

static int
reap(pid_t pid)
{
	int status = 0;

	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return status;
}

static void *
reaper_main(void *pid)
{
	(void)reap(*(pid_t *)pid);
	free(pid);
	return NULL;
}

static void
reap_later(pid_t pid)
{
	pid_t    *arg = malloc(sizeof(*arg));
	pthread_t thread;

	if (arg == NULL)
		return;
	*arg = pid;
	if (pthread_create(&thread, NULL, reaper_main, arg) == 0)
		pthread_detach(thread);
	else
		free(arg);
}

/* ---- engines ---- */

static bool
main_thread_has_ended(pid_t pid)
{
	char  path[64], line[128];
	FILE *file;
	bool  has_ended;

	snprintf(path, sizeof(path), "/proc/%d/stat", pid);
	file = fopen(path, "re");
	if (file == NULL)
		return true;
	has_ended = fgets(line, sizeof(line), file) != NULL && strstr(line, ") Z ") != NULL;
	fclose(file);
	return has_ended;
}

int
server_await_engine_end(pid_t pid, int end_fd)
{
	unsigned char code;
	bool          has_released = TEMP_FAILURE_RETRY(read(end_fd, &code, 1)) == 1;
	int           status = 0;

	close(end_fd);
	if (!has_released)
		return reap(pid);
	for (int look_nr = 0; look_nr < LINGER_LOOK_NR; look_nr += main_thread_has_ended(pid)) {
		if (waitpid(pid, &status, WNOHANG) != 0)
			return status;
		(void)poll(NULL, 0, LOOK_MS);
	}
	reap_later(pid);
	return W_EXITCODE(code, 0);
}

/* ---- probes ---- */

/** It keeps no descriptor of its parent, because others wait for those to close. */
static void __attribute__((noreturn))
probe_in_child(void (*probe)(const char *path, struct bio_probe *ret_probe), const char *path, int result_fd)
{
	struct bio_probe result;
	void            *description;
	size_t           bytes;

	dup2(result_fd, 0);
	closefrom(1);
	probe(path, &result);
	if (result.content == BIO_CONTENT_OURS) /* the page cache may have answered so far, but this is direct I/O */
		(void)!bio_description_read(path, result.uuid, &description, &bytes);
	_exit(write(0, &result, sizeof(result)) < 0);
}

bool
server_probe_disk(void (*probe)(const char *path, struct bio_probe *ret_probe), const char *path, struct bio_probe *ret_probe)
{
	int   timeout_ms = 1000 * (int)text_period_of_env("DAOS_BDEV_TIMEOUT", INT_MAX / 1000, PROBE_TIMEOUT_S), fds[2];
	pid_t pid;
	bool  answers;

	if (timeout_ms == 0 || pipe2(fds, O_CLOEXEC) != 0) {
		probe(path, ret_probe);
		return true;
	}
	pid = fork();
	if (pid == 0)
		probe_in_child(probe, path, fds[1]);
	close(fds[1]);
	answers = TEMP_FAILURE_RETRY(poll(&(struct pollfd){.fd = fds[0], .events = POLLIN}, 1, timeout_ms)) == 1 &&
		  read(fds[0], ret_probe, sizeof(*ret_probe)) == sizeof(*ret_probe);
	close(fds[0]);
	if (pid < 0) {
		probe(path, ret_probe);
	} else if (answers) {
		(void)reap(pid);
	} else {
		*ret_probe = (struct bio_probe){.content = BIO_CONTENT_UNREADABLE, .what = "does not answer"};
		kill(pid, SIGKILL);
		reap_later(pid);
	}
	return answers || pid < 0;
}
