/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_link.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "control/daos/daos_record.h"

#define PING_MS  500
#define BODY_MAX (RECORD_MAX + (16u << 20))

struct link {
	int              in_fd, out_fd;
	int              broken_fd; /**< is readable once @fault is set */
	_Atomic uint32_t timeout_s;
	_Atomic bool     was_heard, ping_failed;
	pthread_t        threads[2];
	uint32_t         thread_nr;
	pthread_mutex_t  send_lock;

	pthread_mutex_t     lock;
	pthread_cond_t      changed;
	const char         *fault;
	struct link_message arrived; /**< has a body while it waits for link_receive() */
};

bool
link_head_is_valid(const struct link_head *head)
{
	return head->magic == LINK_MAGIC && head->kind >= LINK_PING && head->kind <= LINK_REFUSED && head->bytes <= BODY_MAX;
}

static void
link_break(struct link *link, const char *fault)
{
	pthread_mutex_lock(&link->lock);
	if (link->fault == NULL)
		link->fault = fault;
	pthread_cond_broadcast(&link->changed);
	pthread_mutex_unlock(&link->lock);
	(void)eventfd_write(link->broken_fd, 1);
}

/** Returns false after the timeout, or if the link is broken. */
static bool
wait_for_fd(const struct link *link, int fd, short event, int timeout_ms)
{
	struct pollfd fds[] = {{.fd = fd, .events = event}, {.fd = link->broken_fd, .events = POLLIN}};

	return TEMP_FAILURE_RETRY(poll(fds, ARRAY_NR(fds), timeout_ms)) > 0 && fds[1].revents == 0;
}

/* ---- receiving; these functions return a fault or NULL ---- */

static const char *
read_exactly(struct link *link, void *buf, size_t bytes)
{
	for (size_t off = 0; off < bytes;) {
		ssize_t got;

		if (!wait_for_fd(link, link->in_fd, POLLIN, (int)link->timeout_s * 1000))
			return "the other system does not respond";
		got = read(link->in_fd, (char *)buf + off, bytes - off);
		if (got < 0 && (errno == EAGAIN || errno == EINTR))
			continue;
		if (got <= 0)
			return "the connection was closed";
		off += (size_t)got;
		link->was_heard = true;
	}
	return NULL;
}

static const char *
read_message(struct link *link, struct link_message *message)
{
	struct link_head head;
	const char      *fault = read_exactly(link, &head, sizeof(head));

	if (fault != NULL)
		return fault;
	if (!link_head_is_valid(&head))
		return "the other end sent an unknown message; check that its login prints nothing, and that it runs this release";
	*message = (struct link_message){.kind = head.kind, .bytes = head.bytes, .body = calloc(1, (size_t)head.bytes + 1)};
	if (message->body == NULL)
		return "out of memory";
	fault = read_exactly(link, message->body, message->bytes);
	if (fault == NULL && d_crc32c(head.kind, message->body, message->bytes) != head.crc)
		return "a message has a wrong checksum";
	return fault;
}

static void *
reader_main(void *arg)
{
	struct link *link = arg;
	const char  *fault = NULL;

	while (fault == NULL) {
		struct link_message message = {0};

		fault = read_message(link, &message);
		if (fault == NULL && message.kind != LINK_PING) {
			pthread_mutex_lock(&link->lock);
			while (link->arrived.body != NULL && link->fault == NULL)
				pthread_cond_wait(&link->changed, &link->lock);
			if (link->fault == NULL) {
				link->arrived = message;
				message.body = NULL;
			}
			pthread_cond_broadcast(&link->changed);
			pthread_mutex_unlock(&link->lock);
		}
		free(message.body);
	}
	link_break(link, fault);
	return NULL;
}

int
link_receive(struct link *link, struct link_message *ret_message)
{
	pthread_mutex_lock(&link->lock);
	while (link->arrived.body == NULL && link->fault == NULL)
		pthread_cond_wait(&link->changed, &link->lock);
	*ret_message = link->arrived;
	link->arrived.body = NULL;
	pthread_cond_broadcast(&link->changed);
	pthread_mutex_unlock(&link->lock);
	return ret_message->body != NULL ? 0 : -DER_UNREACH;
}

/* ---- sending ---- */

/** A failed write does not break the link, because the last message of the other end may still be unread. */
static bool
write_exactly(struct link *link, const void *buf, size_t bytes)
{
	for (size_t off = 0; off < bytes;) {
		ssize_t put;

		if (!wait_for_fd(link, link->out_fd, POLLOUT, -1))
			return false;
		put = write(link->out_fd, (const char *)buf + off, bytes - off);
		if (put < 0 && errno != EAGAIN && errno != EINTR)
			return false;
		off += (size_t)MAX_OF(put, (ssize_t)0);
	}
	return true;
}

int
link_send(struct link *link, enum link_kind kind, const void *body, size_t bytes)
{
	struct link_head head = {.magic = LINK_MAGIC, .kind = kind, .bytes = (uint32_t)bytes, .crc = d_crc32c(kind, body, bytes)};
	bool             is_sent;

	pthread_mutex_lock(&link->send_lock);
	is_sent = write_exactly(link, &head, sizeof(head)) && write_exactly(link, body, bytes);
	pthread_mutex_unlock(&link->send_lock);
	return is_sent ? 0 : -DER_UNREACH;
}

int
link_send_json(struct link *link, enum link_kind kind, json_t *body)
{
	char *text = json_dumps(body, JSON_COMPACT);
	int   rc = text == NULL ? -DER_NOMEM : link_send(link, kind, text, strlen(text));

	free(text);
	json_decref(body);
	return rc;
}

static void *
pinger_main(void *arg)
{
	struct link *link = arg;

	do
		(void)wait_for_fd(link, -1, 0, PING_MS);
	while (link_send(link, LINK_PING, "", 0) == 0);
	link->ping_failed = true;
	return NULL;
}

/* ---- the link ---- */

int
link_open(int in_fd, int out_fd, uint32_t timeout_s, struct link **ret_link)
{
	static void *(*const mains[])(void *) = {reader_main, pinger_main};
	struct link *link = malloc(sizeof(*link));

	if (link == NULL) {
		close(in_fd);
		close(out_fd);
		return -DER_NOMEM;
	}
	*link = (struct link){.in_fd = in_fd, .out_fd = out_fd, .broken_fd = eventfd(0, EFD_CLOEXEC), .timeout_s = timeout_s};
	pthread_mutex_init(&link->send_lock, NULL);
	pthread_mutex_init(&link->lock, NULL);
	pthread_cond_init(&link->changed, NULL);
	(void)signal(SIGPIPE, SIG_IGN);
	(void)fcntl(out_fd, F_SETFL, fcntl(out_fd, F_GETFL) | O_NONBLOCK);
	for (uint32_t i = 0; i < ARRAY_NR(mains); i++) {
		if (link->broken_fd < 0 || pthread_create(&link->threads[i], NULL, mains[i], link) != 0) {
			link_close(link);
			return -DER_NOMEM;
		}
		link->thread_nr++;
	}
	*ret_link = link;
	return 0;
}

void
link_close(struct link *link)
{
	link_break(link, "the connection was closed");
	for (uint32_t i = 0; i < link->thread_nr; i++)
		pthread_join(link->threads[i], NULL);
	close(link->in_fd);
	close(link->out_fd);
	if (link->broken_fd >= 0)
		close(link->broken_fd);
	free(link->arrived.body);
	free(link);
}

void
link_set_timeout(struct link *link, uint32_t timeout_s)
{
	link->timeout_s = timeout_s;
}

const char *
link_fault(struct link *link)
{
	const char *fault;

	pthread_mutex_lock(&link->lock);
	fault = link->fault;
	pthread_mutex_unlock(&link->lock);
	return fault;
}

/** Pings are not read while a message waits, so that message counts as a sign of life. */
bool
link_was_heard(struct link *link)
{
	bool was_heard;

	pthread_mutex_lock(&link->lock);
	was_heard = link->fault == NULL && !link->ping_failed && (link->was_heard || link->arrived.body != NULL);
	link->was_heard = false;
	pthread_mutex_unlock(&link->lock);
	return was_heard;
}
