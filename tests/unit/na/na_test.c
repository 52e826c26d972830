/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Endpoints over one provider, named on the command line, without CART. */
#define D_LOGFAC LOG_FAC_TEST
#include <errno.h>
#include <malloc.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "base/log.h"
#include "na/na_class.h"
#include "na/na_control.h"
#include "platform/platform.h"

static const char *provider = "self";
static const char *interface = "lo";
static bool        linked; /* messages and memory through a local link beside the provider */
static int         libfabric_side = -1; /* This side runs TCP through libfabric, as earlier releases do. */

#define LATE_HEAD_BYTES 100

struct side {
	struct na_ep *ep;
	na_addr_t     peer;
	uint32_t      recv_nr, recv_bytes, failed_nr;
	int           failed_rc;
	uint32_t      linked_nr, unlinked_nr;
	na_addr_t     from; /* of the last message, if it says so */
	bool          late; /* messages are those of late_bytes() */
	char          last[NA_MSG_BYTES_MAX];
};
struct pair {
	struct na_self_world *world;
	struct na            *na, *libfabric;
	struct side           s[2];
};

static const uint32_t late_sizes[] = {1, 1000, 4096, 16000};

static void
late_check(const struct na_msg *msg, uint32_t nr)
{
	assert_int_equal(msg->len, LATE_HEAD_BYTES + late_sizes[nr % ARRAY_NR(late_sizes)]);
	for (uint32_t i = 0; i < msg->len; i++)
		assert_int_equal(msg->data[i], i < LATE_HEAD_BYTES ? 'h' : 'A' + (int)nr % 26);
}

static void
on_recv(void *arg, struct na_msg *msg)
{
	struct side *s = arg;

	if (s->late)
		late_check(msg, s->recv_nr);
	s->recv_nr++;
	s->recv_bytes = msg->len;
	s->from       = msg->peer;
	memcpy(s->last, msg->data, msg->len);
	na_msg_put(s->ep, msg);
}

static void
on_failed(void *arg, const struct na_msg *msg, na_addr_t to, int rc)
{
	struct side *s = arg;

	s->failed_nr++;
	s->failed_rc = rc;
	assert_int_equal(to, s->peer);
	assert_int_equal(msg->cookie, 4711);
}

static void
on_linked(void *arg, na_addr_t link, int rc)
{
	struct side *s = arg;

	assert_int_equal(link, s->peer);
	if (rc == 0)
		s->linked_nr++;
	else
		s->unlinked_nr++;
}

static void
side_open(struct pair *p, int i, int port)
{
	struct na_ep_attr a = {port, on_recv, on_failed, on_linked, &p->s[i]};

	memset(&p->s[i], 0, sizeof(p->s[i]));
	assert_int_equal(na_ep_open(i == libfabric_side ? p->libfabric : p->na, &a, &p->s[i].ep), 0);
}

static void
until(struct pair *p, const uint32_t *counter, uint32_t value)
{
	uint64_t end = plat_now_ns() + 20 * NSEC_PER_SEC;

	while (*counter < value) {
		for (int i = 0; i < 2; i++)
			if (p->s[i].ep != NULL)
				assert_true(na_ep_progress(p->s[i].ep, 8) >= 0);
		if (plat_now_ns() > end)
			fail_msg("nothing came in 20 s");
	}
}

static void
send_bytes(struct pair *p, int from, uint32_t bytes)
{
	struct na_msg *m = na_msg_get(p->s[from].ep);

	assert_non_null(m);
	for (uint32_t i = 0; i < bytes; i++)
		m->data[i] = (char)(i + bytes);
	m->len    = bytes;
	m->cookie = 4711;
	na_msg_send(p->s[from].ep, p->s[from].peer, m);
}

/** Side 0 begins; side 1 learns the address from the first message. */
static void
pair_link(struct pair *p)
{
	char token[NA_TOKEN_BYTES_MAX];

	assert_int_not_equal(na_host(p->na), 0);
	assert_int_equal(na_ep_token(p->s[1].ep, token, sizeof(token)), 0);
	assert_int_equal(na_ep_link(p->s[0].ep, token, &p->s[0].peer), 0);
	until(p, &p->s[0].linked_nr, 1);
	send_bytes(p, 0, 1);
	until(p, &p->s[1].recv_nr, 1);
	assert_true(na_addr_is_link(p->s[1].from));
	p->s[1].peer    = p->s[1].from;
	p->s[1].recv_nr = 0;
}

static void
pair_open(struct pair *p)
{
	struct na_attr a = {.provider = provider, .local = linked};
	char           uri[NA_URI_BYTES_MAX];
	size_t         bytes;
	const void    *name;

	memset(p, 0, sizeof(*p));
	assert_int_equal(na_self_world_create(&p->world), 0);
	a.world     = p->world;
	a.interface = strncmp(provider, "ofi+", 4) == 0 && strstr(provider, "shm") == NULL ? interface : NULL;
	assert_int_equal(na_open(&a, &p->na), 0);
	if (libfabric_side >= 0)
		assert_int_equal(na_ofi_class.open(&a, &p->libfabric), 0);
	side_open(p, 0, 0);
	side_open(p, 1, 0);
	assert_int_equal(na_ep_uri(p->s[1].ep, uri, sizeof(uri)), 0);
	assert_memory_equal(uri, na_provider(p->na), strlen(na_provider(p->na)));
	assert_int_equal(na_addr_insert(p->s[0].ep, uri, &p->s[0].peer), 0);
	name = na_ep_name(p->s[0].ep, &bytes);
	assert_int_equal(na_addr_insert_name(p->s[1].ep, name, bytes, &p->s[1].peer), 0);
	if (linked)
		pair_link(p);
}

static void
pair_close(struct pair *p)
{
	na_ep_close(p->s[0].ep);
	na_ep_close(p->s[1].ep);
	na_close(p->na);
	na_close(p->libfabric);
	na_self_world_destroy(p->world);
}

static void
messages(void **state)
{
	static const uint32_t sizes[] = {1, 8, 63, 64, 65, 1000, 4095, 4096, 4097, 16383, 16384};
	struct pair           p;

	pair_open(&p);
	for (uint32_t i = 0; i < ARRAY_NR(sizes); i++)
		for (int from = 0; from < 2; from++) {
			struct side *to = &p.s[!from];

			send_bytes(&p, from, sizes[i]);
			until(&p, &to->recv_nr, i + 1);
			assert_int_equal(to->recv_bytes, sizes[i]);
			for (uint32_t k = 0; k < sizes[i]; k++)
				assert_int_equal(to->last[k], (char)(k + sizes[i]));
		}
	assert_int_equal(p.s[0].failed_nr + p.s[1].failed_nr, 0);
	pair_close(&p);
}

/** What the message lacks is fetched before na_msg_send() returns, whether the message goes then or waits. */
static void
late_bytes(void **state)
{
	enum { SENT_NR = 200 }; /* more than a ring holds */
	char                 *late = malloc(16000);
	struct pair           p;

	pair_open(&p);
	p.s[1].late = true;
	for (uint32_t i = 0; i < SENT_NR; i++) {
		uint32_t       bytes = late_sizes[i % ARRAY_NR(late_sizes)];
		struct na_msg *m     = na_msg_get(p.s[0].ep);

		assert_non_null(m);
		assert_int_equal(m->late_bytes, 0);
		memset(m->data, 'h', LATE_HEAD_BYTES);
		memset(late, 'A' + i % 26, bytes);
		m->len        = LATE_HEAD_BYTES;
		m->late       = late;
		m->late_bytes = bytes;
		na_msg_send(p.s[0].ep, p.s[0].peer, m);
		memset(late, 0, bytes);
	}
	until(&p, &p.s[1].recv_nr, SENT_NR);
	pair_close(&p);
	free(late);
}

/** More than there are receives and queue entries, without progress in between. */
static void
flood(void **state)
{
	struct pair p;

	pair_open(&p);
	for (int i = 0; i < 3000; i++)
		send_bytes(&p, 0, 500);
	until(&p, &p.s[1].recv_nr, 3000);
	assert_int_equal(p.s[1].recv_nr, 3000);
	assert_int_equal(p.s[0].failed_nr, 0);
	pair_close(&p);
}

static void
peer_gone(void **state)
{
	struct pair p;
	uint64_t    begin;

	pair_open(&p);
	send_bytes(&p, 0, 100);
	until(&p, &p.s[1].recv_nr, 1);
	na_ep_close(p.s[1].ep);
	p.s[1].ep = NULL;
	begin     = plat_now_ns();
	/* what had reached the peer's machine before it noticed is lost in silence */
	while (p.s[0].failed_nr == 0 && plat_now_ns() - begin < 10 * NSEC_PER_SEC) {
		send_bytes(&p, 0, 100);
		assert_true(na_ep_progress(p.s[0].ep, 8) >= 0);
	}
	assert_true(p.s[0].failed_nr > 0);
	assert_int_equal(p.s[0].failed_rc, -DER_UNREACH);
	pair_close(&p);
}

/** A port in use is said so; once it is free again it can be had. */
static void
port_in_use(void **state)
{
	struct na_ep_attr a = {.recv = on_recv, .send_failed = on_failed};
	struct na_ep     *ep;
	struct pair       p;
	char              uri[NA_URI_BYTES_MAX], again[NA_URI_BYTES_MAX];

	pair_open(&p);
	assert_int_equal(na_ep_uri(p.s[0].ep, uri, sizeof(uri)), 0);
	if (linked || strcmp(provider, "ofi+shm") == 0) { /* have no ports */
		pair_close(&p);
		skip();
	}
	a.port = atoi(strrchr(uri, strcmp(provider, "self") == 0 ? '/' : ':') + 1);
	if (strcmp(provider, "self") == 0) {
		a.port = 77;
		na_ep_close(p.s[0].ep);
		side_open(&p, 0, 77);
		assert_int_equal(na_ep_uri(p.s[0].ep, uri, sizeof(uri)), 0);
	}
	assert_int_equal(na_ep_open(p.na, &a, &ep), -DER_BUSY);
	send_bytes(&p, 1, 10); /* connections to it leave states behind */
	na_ep_progress(p.s[1].ep, 8);
	na_ep_close(p.s[0].ep);
	side_open(&p, 0, a.port);
	assert_int_equal(na_ep_uri(p.s[0].ep, again, sizeof(again)), 0);
	assert_string_equal(again, uri);
	pair_close(&p);
}

static void
addresses(void **state)
{
	static const char *const bad[] = {"", "self", "self://", "self://x", "self://1x", "ofi+tcp",
		"ofi+tcp;ofi_rxm://", "ofi+tcp;ofi_rxm://127.0.0.1", "ofi+tcp;ofi_rxm://127.0.0.1:",
		"ofi+tcp;ofi_rxm://127.0.0.1:0", "ofi+tcp;ofi_rxm://127.0.0.1:70000",
		"ofi+tcp;ofi_rxm://300.0.0.1:1", "ofi+tcp;ofi_rxm://127.0.0.1:12x", "ofi+shm://",
		"http://127.0.0.1:80"};
	char        junk[NA_NAME_BYTES_MAX + 1] = {0};
	struct pair p;
	na_addr_t   a, b;
	char        uri[NA_URI_BYTES_MAX];

	pair_open(&p);
	for (size_t i = 0; i < ARRAY_NR(bad); i++)
		assert_int_equal(na_addr_insert(p.s[0].ep, bad[i], &a), -DER_INVAL);
	assert_int_equal(na_addr_insert_name(p.s[0].ep, junk, 0, &a), -DER_INVAL);
	assert_int_equal(na_addr_insert_name(p.s[0].ep, junk, sizeof(junk), &a), -DER_INVAL);
	assert_int_equal(na_addr_insert_name(p.s[0].ep, junk, 3, &a), -DER_INVAL);
	assert_int_equal(na_ep_uri(p.s[1].ep, uri, sizeof(uri)), 0);
	assert_int_equal(na_addr_insert(p.s[0].ep, uri, &a), 0);
	assert_int_equal(na_addr_insert(p.s[0].ep, uri, &b), 0);
	assert_int_equal(a, b);
	assert_int_equal(na_ep_uri(p.s[1].ep, uri, 5), -DER_TRUNC);
	pair_close(&p);
}

/** The name that client @idx would send. */
static size_t
client_name(unsigned idx, pid_t ended, char name[NA_NAME_BYTES_MAX])
{
	struct sockaddr_in in = {.sin_family = AF_INET, .sin_port = htons(1 + idx % 60000)};

	if (strcmp(provider, "ofi+shm") == 0)
		return sprintf(name, "fi_shm://%d:%u:%u", ended, geteuid(), idx) + 1;
	in.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1 + idx / 60000);
	memcpy(name, &in, sizeof(in));
	return sizeof(in);
}

/** What is left of clients that have ended does not grow with their number. */
static void
clients_come_and_go(void **state)
{
	enum { WARM_NR = 5000, NR = 100000 };
	/* libfabric 1.17 itself keeps a name of each peer that shm had */
	size_t      more = strcmp(provider, "ofi+shm") == 0 ? NR * 64 : 1 << 20;
	size_t      before = 0;
	struct pair p;
	pid_t       ended;

	if (strncmp(provider, "ofi+", 4) != 0 || strchr(interface, ':') != NULL)
		skip();
	ended = fork();
	if (ended == 0)
		_exit(0);
	assert_int_equal(waitpid(ended, NULL, 0), ended);
	pair_open(&p);
	for (unsigned i = 0; i < NR; i++) {
		char      name[NA_NAME_BYTES_MAX] = {0};
		size_t    bytes = client_name(i, ended, name);
		na_addr_t a, b;

		assert_int_equal(na_addr_insert_name(p.s[0].ep, name, bytes, &a), 0);
		assert_int_equal(na_addr_insert_name(p.s[0].ep, name, bytes, &b), 0);
		assert_int_equal(a, b);
		na_addr_put(p.s[0].ep, a);
		na_addr_put(p.s[0].ep, b);
		if (i == WARM_NR)
			before = mallinfo2().uordblks;
	}
	assert_in_range(mallinfo2().uordblks, 0, before + more);
	send_bytes(&p, 0, 100); /* who is in use stays */
	until(&p, &p.s[1].recv_nr, 1);
	pair_close(&p);
}

struct rma_test {
	struct na_rma rma;
	uint32_t      done_nr;
	int           rc;
};

static void
on_rma(struct na_rma *rma, int rc)
{
	struct rma_test *t = CONTAINER_OF(rma, struct rma_test, rma);

	t->rc = rc;
	t->done_nr++;
}

static int
rma(struct pair *p, enum na_rma_kind kind, void *local, size_t bytes, struct na_mr_remote remote,
    uint64_t off)
{
	struct rma_test t = {.rma = {kind, p->s[0].peer, local, bytes, remote.base + off,
				     remote.key, remote.guard, on_rma}};

	na_rma_start(p->s[0].ep, &t.rma);
	until(p, &t.done_nr, 1);
	return t.rc;
}

static void
remote_memory(void **state)
{
	enum { BYTES = 3 << 20 };
	char               *far = malloc(BYTES), *near = calloc(1, BYTES);
	struct na_mr       *mr;
	struct na_mr_remote r;
	struct pair         p;

	pair_open(&p);
	for (int i = 0; i < BYTES; i++)
		far[i] = (char)(i * 31);
	assert_int_equal(na_mr_create(p.s[1].ep, far, BYTES, NA_MR_PEER_READS | NA_MR_PEER_WRITES,
				      &mr, &r), 0);
	assert_int_equal(rma(&p, NA_RMA_READ, near, BYTES, r, 0), 0);
	assert_memory_equal(near, far, BYTES);
	memset(near, 7, 1000);
	assert_int_equal(rma(&p, NA_RMA_WRITE, near, 1000, r, 12345), 0);
	send_bytes(&p, 0, 10); /* a message after the write: it is there by then */
	until(&p, &p.s[1].recv_nr, 1);
	assert_memory_equal(far + 12345, near, 1000);
	assert_int_equal(far[12345 + 1000], (char)((12345 + 1000) * 31));
	assert_int_equal(far[12344], (char)(12344 * 31));
	na_mr_destroy(p.s[1].ep, mr);
	pair_close(&p);
	free(far);
	free(near);
}

/** A key that is not, or no more, registered moves nothing. */
static void
remote_memory_refused(void **state)
{
	char                far[100] = "far", near[100] = "near";
	struct na_mr       *mr;
	struct na_mr_remote r;
	struct pair         p;

	pair_open(&p);
	assert_int_equal(na_mr_create(p.s[1].ep, far, sizeof(far), NA_MR_PEER_READS, &mr, &r), 0);
	na_mr_destroy(p.s[1].ep, mr);
	na_mr_destroy(p.s[1].ep, NULL);
	assert_int_not_equal(rma(&p, NA_RMA_READ, near, 10, r, 0), 0);
	assert_string_equal(near, "near");
	pair_close(&p);
}

/** Sends until a message arrives. Messages are lost while a closed connection has not been noticed yet. */
static void
deliver_one(struct pair *p, int from)
{
	uint32_t before = p->s[!from].recv_nr;
	uint64_t end = plat_now_ns() + 20 * NSEC_PER_SEC;

	while (p->s[!from].recv_nr == before) {
		if (!na_ep_busy(p->s[from].ep) || na_ep_fd(p->s[from].ep) < 0)
			send_bytes(p, from, 10);
		for (int i = 0; i < 2; i++)
			assert_true(na_ep_progress(p->s[i].ep, 8) >= 0);
		assert_true(plat_now_ns() < end);
	}
}

enum stall { STALL_BEFORE, STALL_IN_THE_MIDDLE };

/** The initiator stalls, the owner takes its memory back and reuses it, and the initiator resumes. */
static void
stalled_transfer(enum na_rma_kind kind, enum stall stall)
{
	enum { BYTES = 64 << 20 }; /* more than the buffers of a connection hold */
	char               *far = malloc(BYTES), *near = malloc(BYTES), *to = kind == NA_RMA_WRITE ? far : near;
	struct rma_test     t = {0};
	struct na_mr       *mr;
	struct na_mr_remote r;
	struct pair         p;

	pair_open(&p);
	deliver_one(&p, 0);
	memset(far, 'f', BYTES);
	memset(near, 'n', BYTES);
	assert_int_equal(na_mr_create(p.s[1].ep, far, BYTES, NA_MR_PEER_READS | NA_MR_PEER_WRITES, &mr, &r), 0);
	t.rma = (struct na_rma){kind, p.s[0].peer, near, BYTES, r.base, r.key, r.guard, on_rma};
	if (stall == STALL_IN_THE_MIDDLE)
		na_rma_start(p.s[0].ep, &t.rma);
	while (stall == STALL_IN_THE_MIDDLE && to[0] == to[BYTES - 1] && t.done_nr == 0)
		for (int i = 0; i < 2; i++)
			assert_true(na_ep_progress(p.s[i].ep, 8) >= 0);
	na_mr_destroy(p.s[1].ep, mr);
	memset(far, 'U', BYTES);
	if (stall == STALL_BEFORE)
		na_rma_start(p.s[0].ep, &t.rma);
	until(&p, &t.done_nr, 1);
	deliver_one(&p, 0);
	deliver_one(&p, 1);
	assert_null(memchr(far, 'n', BYTES));
	assert_null(memchr(near, 'U', BYTES));
	assert_true(kind == NA_RMA_WRITE || t.rc != 0 || memchr(near, 'n', BYTES) == NULL);
	pair_close(&p);
	free(far);
	free(near);
}

static void
stalled_write_is_stopped(void **state)
{
	stalled_transfer(NA_RMA_WRITE, STALL_IN_THE_MIDDLE);
}

static void
stalled_read_is_stopped(void **state)
{
	stalled_transfer(NA_RMA_READ, STALL_IN_THE_MIDDLE);
}

static void
late_write_is_refused(void **state)
{
	stalled_transfer(NA_RMA_WRITE, STALL_BEFORE);
}

/** Revoking memory after a finished transfer closes no connection, and keeps the messages that have arrived meanwhile. */
static void
revoking_loses_no_message(void **state)
{
	char        far[20000] = {0}, near[sizeof(far)] = {0};
	struct pair p;

	pair_open(&p);
	for (uint32_t i = 0; i < 50; i++) {
		struct na_mr       *mr;
		struct na_mr_remote r;

		assert_int_equal(na_mr_create(p.s[1].ep, far, sizeof(far), NA_MR_PEER_READS | NA_MR_PEER_WRITES, &mr, &r), 0);
		assert_int_equal(rma(&p, i % 2 == 0 ? NA_RMA_READ : NA_RMA_WRITE, near, sizeof(near), r, 0), 0);
		send_bytes(&p, 0, 10); /* as a reply */
		until(&p, &p.s[1].recv_nr, 2 * i + 1);
		send_bytes(&p, 0, 10);
		na_mr_destroy(p.s[1].ep, mr);
		until(&p, &p.s[1].recv_nr, 2 * i + 2);
	}
	pair_close(&p);
}

/** The owner of the memory disappears in the middle of a transfer. */
static void
transfer_to_a_closed_peer_ends(void **state)
{
	enum { BYTES = 64 << 20 };
	char               *far = calloc(1, BYTES), *near = calloc(1, BYTES);
	struct rma_test     t = {0};
	struct na_mr       *mr;
	struct na_mr_remote r;
	struct pair         p;

	pair_open(&p);
	deliver_one(&p, 0);
	far[BYTES - 1] = 'f';
	assert_int_equal(na_mr_create(p.s[1].ep, far, BYTES, NA_MR_PEER_READS, &mr, &r), 0);
	t.rma = (struct na_rma){NA_RMA_READ, p.s[0].peer, near, BYTES, r.base, r.key, r.guard, on_rma};
	na_rma_start(p.s[0].ep, &t.rma);
	na_ep_stop(p.s[1].ep);
	na_mr_destroy(p.s[1].ep, mr);
	na_ep_close(p.s[1].ep);
	p.s[1].ep = NULL;
	until(&p, &t.done_nr, 1);
	assert_true(t.rc != 0 || near[BYTES - 1] == 'f'); /* provider "self" copies at once */
	pair_close(&p);
	free(far);
	free(near);
}

/** The acknowledgments of these messages arrive while their endpoint is freed. A thread of the provider must not process them. */
static void
close_with_messages_in_flight(void **state)
{
	if (strcmp(provider, "ofi+sockets") != 0) /* only this one can have such a thread */
		skip();
	for (uint32_t round = 0; round < 500; round++) {
		struct pair p;

		pair_open(&p);
		deliver_one(&p, 0);
		for (int i = 0; i < 60; i++)
			send_bytes(&p, 0, 10);
		until(&p, &p.s[1].recv_nr, p.s[1].recv_nr + 1 + round % 10);
		pair_close(&p);
	}
}

static uint64_t
random_or(unsigned *seed, uint64_t valid)
{
	static const uint64_t edges[] = {0, 1, 99, 100, 101, 16384, UINT32_MAX, UINT64_MAX - 50, UINT64_MAX};

	return rand_r(seed) % 2 == 0 ? valid : valid + edges[rand_r(seed) % ARRAY_NR(edges)];
}

/** Control messages with random fields reach no byte outside the registered memory. */
static void
random_control_messages(void **state)
{
	char                memory[300] = {0}, zeros[100] = {0};
	unsigned            seed = 1;
	size_t              name_bytes;
	struct na_mr       *mr;
	struct na_mr_remote r;
	struct pair         p;

	if (linked || strncmp(provider, "ofi+", 4) != 0) /* these have no control messages */
		skip();
	pair_open(&p);
	assert_int_equal(na_mr_create(p.s[1].ep, memory + 100, 100, NA_MR_PEER_READS | NA_MR_PEER_WRITES, &mr, &r), 0);
	for (uint32_t i = 0; i < 1000; i++) {
		struct net_control control = {.magic = NET_CONTROL_MAGIC, .kind = rand_r(&seed) % 10};
		struct na_msg     *m = na_msg_get(p.s[0].ep);
		const void        *name = na_ep_name(p.s[0].ep, &name_bytes);

		memcpy(control.name, name, name_bytes);
		control.name_bytes = rand_r(&seed) % 4 != 0 ? name_bytes : random_or(&seed, 0);
		control.id = rand_r(&seed) % 4;
		control.key = random_or(&seed, r.key);
		control.remote = random_or(&seed, r.base);
		control.bytes = random_or(&seed, rand_r(&seed) % 101);
		m->len = sizeof(control) + random_or(&seed, control.bytes) % 1000;
		memset(m->data, 'x', m->len);
		memcpy(m->data, &control, sizeof(control));
		na_msg_send(p.s[0].ep, p.s[0].peer, m);
		send_bytes(&p, 0, 10);
		do
			until(&p, &p.s[1].recv_nr, p.s[1].recv_nr + 1);
		while (p.s[1].recv_bytes != 10);
	}
	na_mr_destroy(p.s[1].ep, mr);
	assert_memory_equal(memory, zeros, 100);
	assert_memory_equal(memory + 200, zeros, 100);
	deliver_one(&p, 0);
	pair_close(&p);
}

/** `dmg status` tests the ports of engines with such connections. */
static void
mute_connection_is_closed(void **state)
{
	uint64_t    end = plat_now_ns() + 20 * NSEC_PER_SEC;
	struct pair p;
	size_t      bytes;
	const void *name;
	char        byte;
	int         fd;

	if (linked || strcmp(provider, "ofi+tcp;ofi_rxm") != 0)
		skip();
	pair_open(&p);
	name = na_ep_name(p.s[0].ep, &bytes);
	fd = socket(strcmp(interface, "::1") == 0 ? AF_INET6 : AF_INET, SOCK_STREAM, 0);
	assert_int_equal(connect(fd, name, bytes), 0);
	assert_int_equal(shutdown(fd, SHUT_WR), 0);
	while (recv(fd, &byte, 1, MSG_DONTWAIT) != 0) {
		assert_true(plat_now_ns() < end);
		errno = EAGAIN;
		assert_true(na_ep_progress(p.s[0].ep, 8) >= 0);
	}
	close(fd);
	pair_close(&p);
}

static bool handlers_stayed;

static void
provider_installs_no_signal_handler(void **state)
{
	assert_true(handlers_stayed);
}

/** Runs before cmocka installs its own handlers. Sanitizers have installed theirs, so the handlers are compared. */
static bool
signal_handlers_stay(void)
{
	struct sigaction before[SIGSYS + 1], after;
	struct pair      p;
	bool             same = true;

	for (int sig = 1; sig <= SIGSYS; sig++)
		sigaction(sig, NULL, &before[sig]);
	pair_open(&p);
	for (int sig = 1; sig <= SIGSYS; sig++) {
		sigaction(sig, NULL, &after);
		same = same && after.sa_handler == before[sig].sa_handler;
	}
	pair_close(&p);
	return same && before[SIGTERM].sa_handler == SIG_DFL;
}

int
main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(provider_installs_no_signal_handler),
		cmocka_unit_test(messages),
		cmocka_unit_test(flood),
		cmocka_unit_test(late_bytes),
		cmocka_unit_test(peer_gone),
		cmocka_unit_test(port_in_use),
		cmocka_unit_test(mute_connection_is_closed),
		cmocka_unit_test(addresses),
		cmocka_unit_test(clients_come_and_go),
		cmocka_unit_test(remote_memory),
		cmocka_unit_test(remote_memory_refused),
		cmocka_unit_test(stalled_write_is_stopped),
		cmocka_unit_test(stalled_read_is_stopped),
		cmocka_unit_test(late_write_is_refused),
		cmocka_unit_test(revoking_loses_no_message),
		cmocka_unit_test(transfer_to_a_closed_peer_ends),
		cmocka_unit_test(close_with_messages_in_flight),
		cmocka_unit_test(random_control_messages),
	};
	int rc;

	if (argc > 1)
		provider = argv[1];
	linked = argc > 2 && strcmp(argv[2], "link") == 0;
	if (argc > 3 && strcmp(argv[2], "libfabric") == 0)
		libfabric_side = strcmp(argv[3], "1") == 0;
	else if (argc > 2 && !linked)
		interface = argv[2]; /* or an address */
	if (d_log_init() != 0 || d_log_setmasks("CRIT") != 0)
		return 1;
	handlers_stayed = signal_handlers_stay();
	rc = cmocka_run_group_tests_name(provider, tests, NULL, NULL);
	d_log_fini();
	return rc;
}
