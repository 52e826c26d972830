/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_access_log.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/** Characters that need no escape in a JSON string. All other bytes become %XX, because a key need not be UTF-8. */
#define PRINTABLE " !#$&'()*+,/:;<=>?@[]^`{|}"

struct s3_access_log {
	const char     *path;
	pthread_mutex_t lock; /**< keeps the lines of several threads apart */
	int             fd;
	bool            failing; /**< the last write failed, and that was reported */
};

static int
open_log_file(const char *path)
{
	if (strcmp(path, "-") == 0)
		return fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
	return open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0640);
}

int
s3_access_log_open(const char *path, struct s3_access_log **ret_log)
{
	struct s3_access_log *log;
	int                   fd = open_log_file(path);

	if (fd < 0)
		return errno;
	log = malloc(sizeof(*log));
	if (log == NULL) {
		close(fd);
		return ENOMEM;
	}
	*log = (struct s3_access_log){.path = path, .fd = fd};
	pthread_mutex_init(&log->lock, NULL);
	*ret_log = log;
	return 0;
}

void
s3_access_log_close(struct s3_access_log *log)
{
	if (log == NULL)
		return;
	close(log->fd);
	pthread_mutex_destroy(&log->lock);
	free(log);
}

void
s3_access_log_reopen(struct s3_access_log *log)
{
	int fd;

	if (log == NULL)
		return;
	pthread_mutex_lock(&log->lock);
	fd = open_log_file(log->path);
	if (fd < 0) {
		fprintf(stderr, "daos_s3: cannot open %s again, so the access log continues in the old file: %s\n", log->path,
			strerror(errno));
	} else {
		close(log->fd);
		log->fd = fd;
	}
	pthread_mutex_unlock(&log->lock);
}

/** Leaves out a member that has no value. */
static void
add_member(struct s3_text *line, const char *name, const char *value)
{
	if (value == NULL || value[0] == '\0')
		return;
	s3_text_str(line, ",\"");
	s3_text_str(line, name);
	s3_text_str(line, "\":\"");
	s3_text_url(line, value, strlen(value), PRINTABLE);
	s3_text_str(line, "\"");
}

static void
write_line(struct s3_access_log *log, const struct s3_text *line)
{
	size_t done = 0;
	int    err = line->failed ? ENOMEM : 0;

	pthread_mutex_lock(&log->lock);
	while (err == 0 && done < line->len) {
		ssize_t nr = write(log->fd, line->data + done, line->len - done);

		if (nr >= 0)
			done += (size_t)nr;
		else if (errno != EINTR)
			err = errno;
	}
	if (err != 0 && !log->failing)
		fprintf(stderr, "daos_s3: cannot write the access log %s, so requests are missing from it: %s\n", log->path,
			strerror(err));
	log->failing = err != 0;
	pthread_mutex_unlock(&log->lock);
}

void
s3_access_log_add(struct s3_access_log *log, const struct s3_req *r, const struct s3_outcome *outcome)
{
	struct s3_text  line = {0};
	struct timespec now;
	char            date[S3_TIME_BYTES], ip[INET6_ADDRSTRLEN];

	if (log == NULL)
		return;
	clock_gettime(CLOCK_REALTIME, &now);
	s3_text_fmt(&line, "{\"time\":\"%s\"", s3_time_iso(now, date));
	add_member(&line, "id", r->id);
	add_member(&line, "client", s3_peer_ip(r, ip));
	add_member(&line, "user", r->user.name);
	add_member(&line, "access_key", r->auth.access_key);
	add_member(&line, "method", r->method);
	add_member(&line, "bucket", r->bucket);
	add_member(&line, "key", r->key);
	add_member(&line, "subresource", r->op == NULL ? NULL : r->op->arg);
	add_member(&line, "version", s3_arg(r, "versionId"));
	add_member(&line, "source", s3_header(r, "x-amz-copy-source"));
	s3_text_fmt(&line, ",\"status\":%u", outcome->status);
	add_member(&line, "error", s3_error(r->code)->name);
	s3_text_fmt(&line, ",\"received\":%" PRIu64 ",\"sent\":%" PRIu64 ",\"microseconds\":%" PRIu64, outcome->received_bytes,
		    outcome->sent_bytes, outcome->took_ns / 1000);
	add_member(&line, "agent", s3_header(r, "User-Agent"));
	s3_text_str(&line, "}\n");
	write_line(log, &line);
	s3_text_fini(&line);
}
