/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Connections of the TCP provider. The test plays the peer on plain sockets, so that it chooses the order of events. */
#define D_LOGFAC LOG_FAC_TEST
#include <daos_errno.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include "base/log.h"
#include "na/na_cut.h"
#include "na/tcp/na_tcp.h"
#include "platform/platform.h"

#include <cmocka.h>

#define PATIENCE_NS (20 * NSEC_PER_SEC)

/** An endpoint at 127.0.0.2, and the listening socket of its peer. */
static struct scene {
	struct na              *na;
	struct na_ep           *ep;
	struct sockaddr_storage ep_addr, peer_addr;
	int                     listen_fd;
	na_addr_t               peer;
	uint32_t                recv_nr, failed_nr, done_nr;
	int                     done_rc;
	char                    last[NA_MSG_BYTES_MAX];
	uint64_t                end_ns;
} s;

static void
on_recv(void *arg, struct na_msg *msg)
{
	s.recv_nr++;
	memcpy(s.last, msg->data, msg->len);
	na_msg_put(s.ep, msg);
}

static void
on_failed(void *arg, const struct na_msg *msg, na_addr_t to, int rc)
{
	assert_int_equal(rc, -DER_UNREACH);
	s.failed_nr++;
}

static void
on_done(struct na_rma *rma, int rc)
{
	s.done_nr++;
	s.done_rc = rc;
}

static const struct na_ep_attr ep_attr = {.recv = on_recv, .send_failed = on_failed};

static int
socket_at(const struct sockaddr_storage *addr)
{
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(bind(fd, (const struct sockaddr *)addr, sizeof(struct sockaddr_in)), 0);
	return fd;
}

/** The state of the test is the peer's host: "127.0.0.1" is below the endpoint, and "127.0.0.3" above it. */
static int
scene_open(void **state)
{
	size_t      bytes;
	const void *name;

	s = (struct scene){.end_ns = plat_now_ns() + PATIENCE_NS};
	assert_int_equal(na_open(&(struct na_attr){.provider = "ofi+tcp", .interface = "127.0.0.2"}, &s.na), 0);
	assert_int_equal(na_ep_open(s.na, &ep_attr, &s.ep), 0);
	name = na_ep_name(s.ep, &bytes);
	s.ep_addr = na_ip_of_name(name, bytes);
	assert_int_equal(na_ip_find_own(*state, NULL, &s.peer_addr), 0);
	s.listen_fd = socket_at(&s.peer_addr);
	assert_int_equal(listen(s.listen_fd, 16), 0);
	assert_int_equal(getsockname(s.listen_fd, (struct sockaddr *)&s.peer_addr, &(socklen_t){sizeof(s.peer_addr)}), 0);
	assert_int_equal(na_addr_insert_name(s.ep, &s.peer_addr, bytes, &s.peer), 0);
	return 0;
}

static int
scene_close(void **state)
{
	plat_fd_close(s.listen_fd);
	na_ep_close(s.ep);
	na_close(s.na);
	return 0;
}

/** Polls the endpoint, and sleeps as CART does until it or @fd has news. A lost wake-up therefore fails the test. */
static bool
step(int fd)
{
	struct pollfd fds[] = {{.fd = fd, .events = POLLIN}, {.fd = na_ep_fd(s.ep), .events = POLLIN}};
	bool          may_sleep = na_ep_progress(s.ep, 8) == 0 && na_ep_arm(s.ep);

	assert_true(poll(fds, 2, may_sleep ? MIN_OF(na_ep_repoll_us(s.ep) / 1000 + 1, PATIENCE_NS / NSEC_PER_MSEC) : 0) >= 0);
	assert_true(plat_now_ns() < s.end_ns);
	return fds[0].revents != 0;
}

static void
until(const uint32_t *counter, uint32_t value)
{
	while (*counter < value)
		step(-1);
}

static void
get(int fd, void *to, size_t bytes)
{
	for (size_t at = 0; at < bytes;) {
		ssize_t got = recv(fd, (char *)to + at, bytes - at, MSG_DONTWAIT);

		assert_true(got > 0 || (got < 0 && errno == EAGAIN));
		if (got > 0)
			at += got;
		else
			step(fd);
	}
}

static void
put(int fd, const void *from, size_t bytes)
{
	assert_int_equal(send(fd, from, bytes, MSG_NOSIGNAL), bytes);
}

/** The endpoint closes the connection without sending more. */
static void
expect_end(int fd)
{
	while (!step(fd))
		continue;
	assert_true(recv(fd, &(char){0}, 1, 0) <= 0);
	close(fd);
}

static void
reset(int fd)
{
	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger)), 0);
	close(fd);
}

/* ---- greetings ---- */

static struct tcp_greeting
greeting_get(int fd)
{
	struct tcp_greeting greeting = {0};

	get(fd, &greeting, TCP_GREETING_HEAD_BYTES);
	assert_in_range(ntohs(greeting.body_bytes), 0, sizeof(greeting.body));
	get(fd, &greeting.body, ntohs(greeting.body_bytes));
	return greeting;
}

static void
greeting_put(int fd, struct tcp_greeting greeting, size_t body_bytes)
{
	greeting.version = TCP_WIRE_VERSION;
	greeting.body_bytes = htons(body_bytes);
	greeting.one = 1;
	put(fd, &greeting, TCP_GREETING_HEAD_BYTES + body_bytes);
}

/** The peer calls the endpoint. */
static int
call(enum tcp_dialect dialect, uint32_t term)
{
	struct tcp_request      request = {1, 2, 4, 3, na_ip_port(&s.peer_addr), 2, dialect, NA_MSG_BYTES_MAX, .term = term};
	struct sockaddr_storage from = s.peer_addr;
	int                     fd;

	na_ip_port_set(&from, 0);
	fd = socket_at(&from);
	assert_int_equal(connect(fd, (struct sockaddr *)&s.ep_addr, sizeof(struct sockaddr_in)), 0);
	greeting_put(fd, (struct tcp_greeting){.kind = TCP_GREETING_REQUEST, .body.request = request}, sizeof(request));
	return fd;
}

static int
call_and_be_welcomed(enum tcp_dialect dialect, uint32_t term)
{
	int fd = call(dialect, term);

	assert_int_equal(greeting_get(fd).kind, TCP_GREETING_WELCOME);
	return fd;
}

static void
call_and_be_refused(enum tcp_dialect dialect, uint32_t term)
{
	int                 fd = call(dialect, term);
	struct tcp_greeting answer = greeting_get(fd);

	assert_int_equal(answer.kind, TCP_GREETING_REFUSAL);
	assert_int_equal(answer.body.refusal.reason, TCP_REFUSAL_OTHER_CONNECTION);
	expect_end(fd);
}

/** The peer takes a call of the endpoint, and does not answer yet. */
static int
pick_up(uint32_t *ret_term)
{
	int fd;

	while (!step(s.listen_fd))
		continue;
	fd = accept(s.listen_fd, NULL, NULL);
	*ret_term = greeting_get(fd).body.request.term;
	return fd;
}

static void
welcome(int fd)
{
	greeting_put(fd,
		     (struct tcp_greeting){.kind = TCP_GREETING_WELCOME, .body.welcome = {.term = 1, .dialect = TCP_DIALECT_OWN}},
		     sizeof(struct tcp_welcome));
}

/* ---- frames ---- */

static void
send_text(const char *text, uint32_t bytes)
{
	struct na_msg *msg = na_msg_get(s.ep);

	memset(msg->data, 0, bytes);
	memcpy(msg->data, text, strlen(text) + 1);
	msg->len = bytes;
	na_msg_send(s.ep, s.peer, msg);
}

static const char *
message_get(int fd)
{
	static char     body[NA_MSG_BYTES_MAX];
	struct tcp_head head;

	get(fd, &head, TCP_MESSAGE_HEAD_BYTES);
	assert_int_equal(head.op, TCP_OP_MESSAGE);
	assert_in_range(head.envelope.bytes, 1, sizeof(body));
	get(fd, body, head.envelope.bytes);
	return body;
}

static struct net_control
control_get(int fd)
{
	struct net_control control;

	memcpy(&control, message_get(fd), sizeof(control));
	assert_int_equal(control.magic, NET_CONTROL_MAGIC);
	return control;
}

static void
expect_working(int fd)
{
	send_text("works", 10);
	assert_string_equal(message_get(fd), "works");
	assert_int_equal(s.failed_nr, 0);
}

static struct na_rma
transfer_of(enum na_rma_kind kind)
{
	static char memory[100];

	return (struct na_rma){kind,           s.peer, memory, sizeof(memory), .key = (uint64_t)NET_KEY_DISCONNECT << 32 | 7,
			       .done = on_done};
}

static void
write_get(int fd)
{
	struct tcp_head head;
	char            body[100];

	get(fd, &head, TCP_RANGE_HEAD_BYTES);
	assert_int_equal(head.op, TCP_OP_WRITE);
	assert_int_equal(head.flags, TCP_WANTS_ACK);
	get(fd, body, sizeof(body));
}

static void
ack_put(int fd)
{
	put(fd, &(struct tcp_head){TCP_WIRE_VERSION, TCP_OP_MESSAGE, .detail = TCP_IS_ACK, .head_bytes = 16, .frame_bytes = 16},
	    16);
}

/* ---- which connection stays ---- */

static void
both_call_and_the_higher_address_wins(void **state)
{
	uint32_t term;
	int      fd;

	send_text("queued", 10);
	fd = pick_up(&term);
	if (na_ip_compare(&s.peer_addr, &s.ep_addr) < 0) {
		call_and_be_refused(TCP_DIALECT_OWN, 1);
		welcome(fd);
	} else {
		int                 other = call(TCP_DIALECT_OWN, 1);
		struct tcp_greeting answer = greeting_get(other);

		assert_int_equal(answer.body.welcome.term, term); /* So the peer refuses the first request if that comes late. */
		expect_end(fd);
		fd = other;
	}
	assert_string_equal(message_get(fd), "queued");
	expect_working(fd);
	close(fd);
}

static void
overtaken_request_is_refused(void **state)
{
	int fd = call_and_be_welcomed(TCP_DIALECT_OWN, 1);

	call_and_be_refused(TCP_DIALECT_OWN, 1);
	expect_working(fd);
	close(fd);
}

/** The peer has lost its connection, and this side has not heard of that. An earlier release has no terms. */
static void
half_open_connection_is_replaced(void **state)
{
	int fd = call_and_be_welcomed(TCP_DIALECT_OWN, 1);

	for (enum tcp_dialect dialect = TCP_DIALECT_OWN, i = 0; i < 3; i++, dialect = TCP_DIALECT_LIBFABRIC) {
		int next = call_and_be_welcomed(dialect, 2);

		expect_end(fd);
		expect_working(next);
		fd = next;
	}
	close(fd);
}

static void
abandoned_request_replaces_nothing(void **state)
{
	int fd = call_and_be_welcomed(TCP_DIALECT_LIBFABRIC, 1), abandoned = call(TCP_DIALECT_LIBFABRIC, 1);

	assert_int_equal(shutdown(abandoned, SHUT_WR), 0);
	assert_int_equal(greeting_get(abandoned).kind, TCP_GREETING_REFUSAL);
	expect_end(abandoned);
	expect_working(fd);
	close(fd);
}

/** libfabric refuses a second connection with the same term, even if its first one is dead. */
static void
lost_connection_begins_a_term(void **state)
{
	uint32_t terms[3];
	int      fd;

	send_text("first", 10);
	reset(pick_up(&terms[0]));
	fd = pick_up(&terms[1]);
	welcome(fd);
	assert_string_equal(message_get(fd), "first");
	reset(fd);
	send_text("second", 10); /* The endpoint has not polled since the reset. */
	fd = pick_up(&terms[2]);
	welcome(fd);
	assert_string_equal(message_get(fd), "second");
	assert_true(terms[0] != terms[1] && terms[1] != terms[2] && terms[0] != terms[2]);
	assert_int_equal(s.failed_nr, 0);
	close(fd);
}

static void
endpoint_reaches_itself(void **state)
{
	char                far[100] = "far";
	struct na_mr       *mr;
	struct na_mr_remote remote;
	struct na_rma       rma;

	assert_int_equal(na_addr_insert_name(s.ep, &s.ep_addr, sizeof(struct sockaddr_in), &s.peer), 0);
	send_text("me", 10);
	until(&s.recv_nr, 1);
	assert_int_equal(na_mr_create(s.ep, far, sizeof(far), NA_MR_PEER_READS, &mr, &remote), 0);
	rma = transfer_of(NA_RMA_READ);
	rma.key = remote.key;
	na_rma_start(s.ep, &rma);
	until(&s.done_nr, 1);
	assert_int_equal(s.done_rc, 0);
	assert_string_equal(rma.local, "far");
	na_mr_destroy(s.ep, mr);
}

/* ---- transfers ---- */

/** If it counted as done, its reply could reach the client over the next connection, and vouch for bytes that never came. */
static void
write_that_a_reset_loses_fails(void **state)
{
	int           fd = call_and_be_welcomed(TCP_DIALECT_OWN, 1);
	struct na_rma rma = transfer_of(NA_RMA_WRITE);

	na_rma_start(s.ep, &rma);
	while (!step(fd))
		continue;
	assert_int_equal(na_ep_progress(s.ep, 8), 0);
	reset(fd);
	until(&s.done_nr, 1);
	assert_int_equal(s.done_rc, -DER_UNREACH);
}

static void
transfer_is_announced_to_release_3(void **state)
{
	int                fd = call_and_be_welcomed(TCP_DIALECT_LIBFABRIC, 1);
	struct na_rma      rma = transfer_of(NA_RMA_WRITE);
	struct net_control begin, end;

	na_rma_start(s.ep, &rma);
	begin = control_get(fd);
	write_get(fd);
	ack_put(fd);
	do /* A slow test gets probes. */
		end = control_get(fd);
	while (end.kind == NET_CONTROL_BEGIN);
	assert_true(begin.kind == NET_CONTROL_BEGIN && end.kind == NET_CONTROL_END);
	assert_true(begin.id == end.id && begin.key == rma.key && end.key == rma.key);
	assert_memory_equal(begin.name, &s.ep_addr, sizeof(struct sockaddr_in));
	assert_true(s.done_nr == 1 && s.done_rc == 0);
	close(fd);
}

static void
silent_transfer_is_probed_and_can_be_aborted(void **state)
{
	int           fd = call_and_be_welcomed(TCP_DIALECT_OWN, 1);
	struct na_rma rma = transfer_of(NA_RMA_WRITE);

	na_rma_start(s.ep, &rma);
	write_get(fd);
	assert_int_equal(control_get(fd).kind, NET_CONTROL_BEGIN);
	assert_int_equal(s.done_nr, 0);
	na_rma_abort(s.ep, &rma);
	until(&s.done_nr, 1);
	assert_int_equal(s.done_rc, -DER_UNREACH);
	close(fd);
}

/** The test skips the pauses between the probes. */
static void
transfer_of_a_stopped_peer_ends(void **state)
{
	int           fd = call_and_be_welcomed(TCP_DIALECT_OWN, 1);
	struct na_rma rma = transfer_of(NA_RMA_WRITE);

	na_rma_start(s.ep, &rma);
	while (s.done_nr == 0) {
		if (tcp_peer_of(s.peer)->conn != NULL)
			tcp_peer_of(s.peer)->conn->probe_ns = 0;
		step(-1);
	}
	assert_int_equal(s.done_rc, -DER_UNREACH);
	close(fd);
}

/* ---- limits ---- */

static void
forked_child_closes_only_its_copy(void **state)
{
	int   fd = call_and_be_welcomed(TCP_DIALECT_OWN, 1), status;
	pid_t child = fork();

	if (child == 0) {
		na_ep_close(s.ep);
		_exit(0);
	}
	assert_true(waitpid(child, &status, 0) == child && status == 0);
	expect_working(fd);
	close(call_and_be_welcomed(TCP_DIALECT_OWN, 2));
	close(fd);
}

static void
frames_arrive_byte_by_byte(void **state)
{
	int             fd = call_and_be_welcomed(TCP_DIALECT_OWN, 1);
	struct tcp_head head = {TCP_WIRE_VERSION, .head_bytes = 16, .frame_bytes = sizeof(head) + 3, .envelope.bytes = 3};
	char            frame[sizeof(head) + 3];

	assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
	memcpy(frame, &head, sizeof(head));
	memcpy(frame + sizeof(head), "ab", 3);
	for (size_t i = 0; i < 2 * sizeof(frame); i++) {
		put(fd, frame + i % sizeof(frame), 1);
		assert_true(na_ep_progress(s.ep, 8) >= 0);
	}
	until(&s.recv_nr, 2);
	assert_string_equal(s.last, "ab");
	close(fd);
}

/** One peer never answers the request, and another one never reads. Neither keeps messages waiting without end. */
static void
peers_that_take_nothing_are_unreachable(void **state)
{
	int       fd = call_and_be_welcomed(TCP_DIALECT_OWN, 1), mute_fd;
	na_addr_t stalled = s.peer;
	uint32_t  failed_nr = 0;

	for (int i = 0; i < 2500; i++)
		send_text("never read", NA_MSG_BYTES_MAX);
	na_ip_port_set(&s.peer_addr, 0);
	mute_fd = socket_at(&s.peer_addr);
	assert_int_equal(listen(mute_fd, 1), 0);
	assert_int_equal(getsockname(mute_fd, (struct sockaddr *)&s.peer_addr, &(socklen_t){sizeof(s.peer_addr)}), 0);
	assert_int_equal(na_addr_insert_name(s.ep, &s.peer_addr, sizeof(struct sockaddr_in), &s.peer), 0);
	send_text("never answered", 20);
	until(&s.failed_nr, ++failed_nr);
	assert_int_equal(s.failed_nr, failed_nr);
	/* The kernel may have taken some more bytes during the first seconds. */
	for (s.peer = stalled; s.failed_nr == failed_nr; (void)poll(NULL, 0, 10)) {
		send_text("one more", 10);
		assert_true(na_ep_progress(s.ep, 8) >= 0 && plat_now_ns() < s.end_ns);
	}
	assert_int_equal(s.failed_nr, failed_nr + 1);
	assert_string_equal(message_get(fd), "never read");
	close(mute_fd);
	close(fd);
}

static void
lack_of_descriptors_only_delays_a_caller(void **state)
{
	int           fd = call(TCP_DIALECT_OWN, 1), free_fd = dup(fd);
	struct rlimit before, low;

	close(free_fd);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
	low = (struct rlimit){.rlim_cur = free_fd, .rlim_max = before.rlim_max};
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &low), 0);
	assert_int_equal(na_ep_progress(s.ep, 8), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
	assert_int_equal(poll(&(struct pollfd){.fd = na_ep_fd(s.ep), .events = POLLIN}, 1, 0), 0); /* It does not spin. */
	assert_int_equal(greeting_get(fd).kind, TCP_GREETING_WELCOME);
	close(fd);
}

static void
ports_come_from_the_range_of_the_environment(void **state)
{
	struct na_ep *ep;
	char          port[16];
	int           rc;

	snprintf(port, sizeof(port), "%d", na_ip_port(&s.ep_addr));
	setenv("FI_TCP_PORT_LOW_RANGE", port, 1);
	setenv("FI_TCP_PORT_HIGH_RANGE", port, 1);
	rc = na_ep_open(s.na, &ep_attr, &ep);
	na_ep_close(s.ep);
	assert_int_equal(na_ep_open(s.na, &ep_attr, &s.ep), 0);
	unsetenv("FI_TCP_PORT_LOW_RANGE");
	unsetenv("FI_TCP_PORT_HIGH_RANGE");
	assert_int_equal(rc, -DER_BUSY);
	assert_int_equal(na_ip_compare(&tcp_ep_of(s.ep)->addr, &s.ep_addr), 0);
}

#define WITH_PEER_AT(test, host) cmocka_unit_test_prestate_setup_teardown(test, scene_open, scene_close, host)
#define SCENE(test)              WITH_PEER_AT(test, "127.0.0.1")

int
main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_PEER_AT(both_call_and_the_higher_address_wins, "127.0.0.1"),
		WITH_PEER_AT(both_call_and_the_higher_address_wins, "127.0.0.3"),
		SCENE(overtaken_request_is_refused),
		SCENE(half_open_connection_is_replaced),
		SCENE(abandoned_request_replaces_nothing),
		SCENE(lost_connection_begins_a_term),
		SCENE(endpoint_reaches_itself),
		SCENE(write_that_a_reset_loses_fails),
		SCENE(transfer_is_announced_to_release_3),
		SCENE(silent_transfer_is_probed_and_can_be_aborted),
		SCENE(transfer_of_a_stopped_peer_ends),
		SCENE(forked_child_closes_only_its_copy),
		SCENE(frames_arrive_byte_by_byte),
		SCENE(peers_that_take_nothing_are_unreachable),
		SCENE(lack_of_descriptors_only_delays_a_caller),
		SCENE(ports_come_from_the_range_of_the_environment),
	};
	int rc;

	if (d_log_init() != 0 || d_log_setmasks("CRIT") != 0)
		return 1;
	rc = cmocka_run_group_tests_name("na_tcp", tests, NULL, NULL);
	d_log_fini();
	return rc;
}
