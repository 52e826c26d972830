/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Guarded endpoints over one provider, named on the command line: who gets in, and what somebody in between can do. */
#define D_LOGFAC LOG_FAC_TEST
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>
#include <daos_errno.h>
#include <openssl/ssl.h>
#include "base/log.h"
#include "na/auth/na_secure.h"
#include "na/auth/na_secure_int.h"
#include "platform/platform.h"

#define SIDE_NR_MAX 6
#define SECRET_TEXT "a text that nobody else is to read"

static const char *provider = "self";

struct side {
	struct na    *na;
	struct na_ep *ep;
	uint32_t      recv_nr, failed_nr, refused_nr, renew_nr, linked_nr;
	int           failed_rc;
	na_addr_t     from; /**< of the last message */
	uint64_t      user;
	uint32_t      len;
	struct side  *passes_flights_to; /**< Of a relay. */
	char          last[NA_MSG_BYTES_MAX];
};

static struct {
	struct na_self_world *world;
	struct na_secrets     secrets;
	struct side           sides[SIDE_NR_MAX];
	uint32_t              side_nr, key_nr;
	bool                  has_rdma; /**< Makes the provider count as RDMA hardware. */
} net;

static void flight_pass(struct side *middle);

static void
on_recv(void *arg, struct na_msg *msg)
{
	struct side *s = arg;

	s->recv_nr++;
	s->from = msg->peer;
	s->user = msg->user;
	s->len = msg->len;
	memcpy(s->last, msg->data, msg->len);
	na_msg_put(s->ep, msg);
	if (s->passes_flights_to != NULL)
		flight_pass(s);
}

static void
on_failed(void *arg, const struct na_msg *msg, na_addr_t to, int rc)
{
	struct side *s = arg;

	s->failed_nr += msg->cookie == 4711;
	s->failed_rc = rc;
}

static void
on_linked(void *arg, na_addr_t link, int rc)
{
	((struct side *)arg)->linked_nr += rc == 0;
}

static bool
on_stranger(void *arg, struct na_msg *msg, uint8_t ret_name[NA_NAME_BYTES_MAX], size_t *ret_name_bytes)
{
	((struct side *)arg)->refused_nr++;
	return false;
}

static void
on_renew(void *arg, bool was_refused)
{
	((struct side *)arg)->renew_nr++;
}

/** @guard NULL: an endpoint without. */
static struct side *
side_open(const struct na_secure_attr *guard)
{
	struct side      *s = &net.sides[net.side_nr++];
	struct na_attr    attr = {.provider = provider, .world = net.world, .local = strstr(provider, "tcp") != NULL};
	struct na_ep_attr ep = {.recv = on_recv, .send_failed = on_failed, .linked = on_linked, .refuse = on_stranger, .arg = s};

	attr.interface = attr.local ? "lo" : NULL;
	assert_int_equal(na_open(&attr, &s->na), 0);
	s->na->has_rdma |= net.has_rdma;
	if (guard != NULL)
		assert_int_equal(na_secure_open(s->na, guard, &s->na), 0);
	assert_int_equal(na_ep_open(s->na, &ep, &s->ep), 0);
	return s;
}

static struct side *
engine_open(void)
{
	return side_open(&(struct na_secure_attr){.secrets = &net.secrets});
}

static struct na_session_ticket
pass_of(const char *user, int64_t life_s)
{
	struct na_session_ticket grant, pass;

	assert_int_equal(na_ticket_issue(&net.secrets, plat_realtime_ns() / NSEC_PER_SEC + life_s, ++net.key_nr, &grant), 0);
	assert_int_equal(na_ticket_for_user(&grant, na_user_of(user), &pass), 0);
	return pass;
}

static struct side *
client_open(struct na_session_ticket pass)
{
	return side_open(&(struct na_secure_attr){.session = &pass});
}

static int
net_start(void **state)
{
	memset(&net, 0, sizeof(net));
	net.secrets = (struct na_secrets){.level = *(enum na_secure_level *)*state, .nr = 1, .keys = {"the secret"}};
	return na_self_world_create(&net.world);
}

static int
net_stop(void **state)
{
	for (uint32_t i = 0; i < net.side_nr; i++)
		na_ep_close(net.sides[i].ep);
	for (uint32_t i = 0; i < net.side_nr; i++)
		na_close(net.sides[i].na);
	na_self_world_destroy(net.world);
	return 0;
}

static void
progress_all(uint64_t end_ns)
{
	for (uint32_t i = 0; i < net.side_nr; i++)
		assert_true(net.sides[i].ep == NULL || na_ep_progress(net.sides[i].ep, 8) >= 0);
	assert_true(plat_now_ns() < end_ns);
}

static void
until(const uint32_t *counter, uint32_t value)
{
	uint64_t end_ns = plat_now_ns() + 60 * NSEC_PER_SEC;

	while (*counter < value)
		progress_all(end_ns);
}

static na_addr_t
addr_of(struct side *from, struct side *to)
{
	char      uri[NA_URI_BYTES_MAX];
	na_addr_t addr;

	assert_int_equal(na_ep_uri(to->ep, uri, sizeof(uri)), 0);
	assert_int_equal(na_addr_insert(from->ep, uri, &addr), 0);
	return addr;
}

static void
send_bytes(struct side *from, na_addr_t to, const void *bytes, uint32_t len)
{
	struct na_msg *msg = na_msg_get(from->ep);

	assert_non_null(msg);
	memcpy(msg->data, bytes, len);
	msg->len = len;
	msg->cookie = 4711;
	na_msg_send(from->ep, to, msg);
}

static void
says(struct side *from, na_addr_t addr, struct side *to, const char *text)
{
	send_bytes(from, addr, text, strlen(text) + 1);
	until(&to->recv_nr, to->recv_nr + 1);
	assert_string_equal(to->last, text);
}

/** Why a message fails. */
static int
fails(struct side *from, na_addr_t addr)
{
	send_bytes(from, addr, "x", 1);
	until(&from->failed_nr, from->failed_nr + 1);
	return from->failed_rc;
}

/* ---- who gets in ---- */

static void
engines_know_who_speaks(void **state)
{
	struct side *engine = engine_open(), *other = engine_open(), *alice = client_open(pass_of("alice@", 100));
	na_addr_t    to_engine = addr_of(alice, engine);
	char         token[NA_TOKEN_BYTES_MAX], large[NA_MSG_BYTES_MAX] = "large";

	says(alice, to_engine, engine, "question");
	assert_int_equal(engine->user, na_user_of("alice@"));
	says(engine, engine->from, alice, "answer");
	assert_int_equal(alice->user, 0);
	says(other, addr_of(other, engine), engine, "of an engine");
	assert_int_equal(engine->user, 0);
	for (uint32_t i = 0; i < 300; i++)
		send_bytes(alice, to_engine, large, i % 2 == 0 ? na_ep_msg_bytes(alice->ep) : 1 + i);
	until(&engine->recv_nr, 302);
	if (na_ep_token(engine->ep, token, sizeof(token)) != 0)
		return;
	assert_int_equal(na_ep_link(alice->ep, token, &to_engine), 0);
	until(&alice->linked_nr, 1);
	says(alice, to_engine, engine, "through a link");
	assert_int_equal(engine->user, na_user_of("alice@"));
	says(engine, engine->from, alice, "and back");
}

static void
bad_passes_are_refused(void **state)
{
	struct side   *engine = engine_open(), *stranger = side_open(NULL), *client;
	struct na_session_ticket bad[7] = {pass_of("eve@", 100), pass_of("eve@", 100), pass_of("eve@", 100), pass_of("eve@", -1),
					   pass_of("eve@", -1)};

	bad[0].ticket.user = na_user_of("alice@");
	bad[1].ticket = (struct na_ticket){.secret_id = bad[1].ticket.secret_id, .level = net.secrets.level}; /* an engine's */
	assert_int_equal(na_ticket_issue(&net.secrets, bad[2].ticket.end_s, 1, &bad[2]), 0);
	bad[4].ticket.end_s += 100;
	bad[6] = pass_of("eve@", 100);
	bad[6].ticket.serial--; /* the same user on another host */
	net.secrets.keys[0][0]++;
	bad[5] = pass_of("eve@", 100);
	for (uint32_t i = 0; i < ARRAY_NR(bad); i++) {
		client = client_open(bad[i]);
		assert_int_equal(fails(client, addr_of(client, engine)), -DER_NO_PERM);
		na_ep_close(client->ep);
		na_close(client->na);
		*client = (struct side){0};
		net.side_nr--;
	}
	send_bytes(stranger, addr_of(stranger, engine), "let me in", 10);
	until(&engine->refused_nr, 1);
	assert_int_equal(engine->recv_nr, 0);
}

static void
a_pass_ends_and_is_renewed(void **state)
{
	struct na_session_ticket pass = pass_of("alice@", 100);
	struct side   *engine = engine_open();
	struct side   *alice = side_open(&(struct na_secure_attr){.session = &pass, .renew = on_renew, .arg = &net.sides[1]});
	na_addr_t      addr = addr_of(alice, engine), first;

	says(alice, addr, engine, "in time");
	first = engine->from;
	pass = pass_of("alice@", 200);
	na_secure_ticket_set(alice->na, &pass, false);
	says(alice, addr, engine, "with the next pass");
	assert_int_not_equal(engine->from, first);
	says(engine, first, alice, "an answer that was under way");
	secure_channel_find(secure_ep_of(engine->ep), engine->from & ~SECURE_ACCEPTED_BIT)->end_s -= 200; /* time passes */
	assert_int_equal(fails(alice, addr), -DER_UNREACH);
	pass = pass_of("alice@", -1);
	na_secure_ticket_set(alice->na, &pass, false);
	assert_int_equal(fails(alice, addr), -DER_UNREACH); /* Its agent may have taken it from a cache. */
	assert_int_equal(alice->renew_nr, 1);
	na_secure_ticket_set(alice->na, &pass, true);
	secure_ep_of(alice->ep)->na->ticket_ns += 600 * NSEC_PER_SEC;
	assert_int_equal(fails(alice, addr), -DER_NO_PERM); /* The servers have no better one. */
	secure_ep_of(alice->ep)->na->ticket_ns -= 660 * NSEC_PER_SEC;
	assert_int_equal(fails(alice, addr), -DER_UNREACH);
	assert_int_equal(alice->renew_nr, 2);
	assert_int_equal(engine->recv_nr, 2);
	pass = pass_of("alice@", 100);
	na_secure_ticket_set(alice->na, &pass, false);
	says(alice, addr, engine, "again");
}

static void
a_secret_is_replaced_host_by_host(void **state)
{
	struct side *alice = client_open(pass_of("alice@", 100)), *earlier, *later, *last;

	net.secrets = (struct na_secrets){.level = net.secrets.level, .nr = 2, .keys = {"the secret", "the next"}};
	earlier = engine_open();
	net.secrets = (struct na_secrets){.level = net.secrets.level, .nr = 2, .keys = {"the next", "the secret"}};
	later = engine_open();
	net.secrets.nr = 1;
	last = engine_open();
	says(earlier, addr_of(earlier, later), later, "one");
	says(later, addr_of(later, earlier), earlier, "two");
	says(alice, addr_of(alice, later), later, "three");
	says(later, addr_of(later, last), last, "four");
	assert_int_equal(fails(alice, addr_of(alice, last)), -DER_NO_PERM);
}

static void
count_renewal(void *nr, bool was_refused)
{
	++*(uint32_t *)nr;
}

static void
a_dropped_secret_ends_open_channels(void **state)
{
	static struct na_keyring ring;
	static uint32_t          renewal_nr;
	struct na_session_ticket pass = pass_of("alice@", 100);
	struct side *alice = side_open(&(struct na_secure_attr){.session = &pass, .renew = count_renewal, .arg = &renewal_nr});
	struct side *removed = engine_open(), *engine;
	na_addr_t    of_alice, of_removed;

	ring = NA_KEYRING_INIT;
	engine = side_open(&(struct na_secure_attr){.secrets = &net.secrets, .keyring = &ring});
	of_alice = addr_of(alice, engine);
	of_removed = addr_of(removed, engine);
	says(alice, of_alice, engine, "one");
	says(engine, addr_of(engine, removed), removed, "two");
	net.secrets = (struct na_secrets){.level = net.secrets.level, .nr = 2, .keys = {"the next", "the secret"}};
	assert_int_equal(na_keyring_set(&ring, &net.secrets), 0);
	says(removed, of_removed, engine, "three");
	says(alice, of_alice, engine, "four");
	until(&renewal_nr, 1);

	net.secrets.nr = 1;
	assert_int_equal(na_keyring_set(&ring, &net.secrets), 0);
	for (int i = 0; i < 2; i++) { /* over the open channel, and with a new handshake */
		assert_int_equal(fails(removed, of_removed), -DER_UNREACH);
		assert_int_equal(fails(alice, of_alice), -DER_UNREACH);
	}
	assert_int_equal(fails(engine, addr_of(engine, removed)), -DER_UNREACH);
	assert_int_equal(engine->recv_nr, 3);
	pass = pass_of("alice@", 100);
	na_secure_ticket_set(alice->na, &pass, false);
	says(alice, of_alice, engine, "five");
}

static void
a_client_cannot_stand_in_for_an_engine(void **state)
{
	struct side *engine = engine_open(), *eve = client_open(pass_of("eve@", 100)), *alice = client_open(pass_of("alice@", 100));

	assert_int_equal(fails(engine, addr_of(engine, eve)), -DER_UNREACH);
	assert_int_equal(fails(alice, addr_of(alice, eve)), -DER_NO_PERM);
	assert_int_equal(eve->recv_nr, 0);
}

/* ---- somebody in between ---- */

struct relay {
	struct side *alice, *middle, *engine;
	na_addr_t    to_middle, to_engine;
};

/** The next message of alice, as it is on the wire, is in middle->last. */
static void
relay_catch(struct relay *r, const char *text)
{
	send_bytes(r->alice, r->to_middle, text, strlen(text) + 1);
	until(&r->middle->recv_nr, r->middle->recv_nr + 1);
}

static void
relay_pass(struct relay *r)
{
	send_bytes(r->middle, r->to_engine, r->middle->last, r->middle->len);
}

static struct secure_tail
relay_tail(const struct relay *r)
{
	struct secure_tail tail;

	memcpy(&tail, r->middle->last + r->middle->len - sizeof(tail), sizeof(tail));
	return tail;
}

/** A caller's last flight is followed at once by its first message, so the relay cannot wait to be asked. */
static void
flight_pass(struct side *middle)
{
	if (relay_tail(&(struct relay){.middle = middle}).kind == SECURE_TLS_FLIGHT)
		send_bytes(middle, addr_of(middle, middle->passes_flights_to), middle->last, middle->len);
}

/** Answers the message that was caught, in place of the engine. */
static void
relay_answer(struct relay *r, enum secure_kind kind, const void *body, int bytes)
{
	struct secure_tail tail = {.to = relay_tail(r).from, .kind = kind, .magic = SECURE_MAGIC};
	char               answer[NA_MSG_BYTES_MAX];

	assert_true(bytes >= 0);
	memcpy(mempcpy(answer, body, bytes), &tail, sizeof(tail));
	send_bytes(r->middle, addr_of(r->middle, r->alice), answer, bytes + sizeof(tail));
}

/** Catches the hello. */
static struct relay
relay_begin(void)
{
	struct relay r = {client_open(pass_of("alice@", 100)), side_open(NULL), engine_open()};

	r.to_middle = addr_of(r.alice, r.middle);
	r.to_engine = addr_of(r.middle, r.engine);
	relay_catch(&r, SECRET_TEXT);
	return r;
}

/** Passes the handshake on, and catches the first protected message. */
static struct relay
relay_open(void)
{
	struct relay r = relay_begin();

	r.middle->passes_flights_to = r.engine;
	relay_pass(&r);
	while (relay_tail(&r).kind != SECURE_MESSAGE)
		until(&r.middle->recv_nr, r.middle->recv_nr + 1);
	return r;
}

static void
changed_and_repeated_messages_are_dropped(void **state)
{
	struct relay r = relay_open();
	bool         is_clear = memmem(r.middle->last, r.middle->len, SECRET_TEXT, 8) != NULL;

	assert_int_equal(is_clear, net.secrets.level == NA_SECURE_SIGNED);
	for (uint32_t at = 0; at < r.middle->len; at++) {
		if (at - sizeof(SECRET_TEXT) < sizeof(uint64_t) || at - sizeof(SECRET_TEXT) == offsetof(struct secure_tail, kind))
			continue; /* that would tell alice that her channel is gone */
		r.middle->last[at] ^= 0x10;
		relay_pass(&r);
		r.middle->last[at] ^= 0x10;
	}
	relay_pass(&r);
	relay_pass(&r);
	relay_catch(&r, "the next");
	relay_pass(&r);
	until(&r.engine->recv_nr, 2);
	assert_int_equal(r.engine->recv_nr, 2);
	assert_string_equal(r.engine->last, "the next");
}

static void
a_lost_message_ends_the_channel(void **state)
{
	struct relay r = relay_open();

	relay_catch(&r, "after one that is lost");
	relay_pass(&r);
	until(&r.alice->failed_nr, 1);
	assert_int_equal(r.alice->failed_rc, -DER_UNREACH);
	assert_int_equal(r.engine->recv_nr, 0);
}

/** Returns the TLS handshake of the only channel of @side. */
static struct na_tls *
tls_of(struct side *side)
{
	return d_list_entry(secure_ep_of(side->ep)->channels.next, struct secure_channel, link)->tls;
}

static void
the_handshake_is_tls_with_a_key_exchange(void **state)
{
	struct relay r = relay_begin();
	EVP_PKEY    *share = NULL;

	relay_pass(&r);
	until(&secure_ep_of(r.engine->ep)->answering_nr, 1);
	assert_int_equal(SSL_version(tls_of(r.engine)->ssl), TLS1_3_VERSION);
	assert_int_equal(SSL_get_peer_tmp_key(tls_of(r.engine)->ssl, &share), 1);
	assert_true(EVP_PKEY_is_a(share, "X25519"));
	EVP_PKEY_free(share);
}

static void
a_certificate_does_not_replace_the_key(void **state)
{
	struct relay r = relay_begin();
	EVP_PKEY    *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
	X509        *cert = X509_new();
	SSL_CTX     *context = SSL_CTX_new(TLS_server_method());
	SSL         *server = SSL_new(context);
	char         flight[NA_TLS_FLIGHT_BYTES_MAX];

	assert_true(X509_gmtime_adj(X509_getm_notBefore(cert), 0) && X509_gmtime_adj(X509_getm_notAfter(cert), 1000));
	assert_true(X509_set_pubkey(cert, key) == 1 && X509_sign(cert, key, NULL) > 0);
	assert_int_equal(SSL_use_cert_and_key(server, cert, key, NULL, 1), 1);
	SSL_set_bio(server, BIO_new_mem_buf(tls_of(r.alice)->flight, (int)tls_of(r.alice)->flight_bytes), BIO_new(BIO_s_mem()));
	BIO_set_mem_eof_return(SSL_get_rbio(server), -1);
	assert_int_equal(SSL_get_error(server, SSL_accept(server)), SSL_ERROR_WANT_READ);
	relay_answer(&r, SECURE_TLS_FLIGHT, flight, BIO_read(SSL_get_wbio(server), flight, sizeof(flight)));
	until(&r.alice->failed_nr, 1);
	assert_int_equal(relay_tail(&r).kind, SECURE_TLS_HELLO);
	SSL_free(server);
	SSL_CTX_free(context);
	X509_free(cert);
	EVP_PKEY_free(key);
}

/** Answers as an engine of release 3480b63 does, and catches the legacy HELLO. */
static struct relay
relay_fall_back(void)
{
	struct relay r = relay_begin();

	relay_answer(&r, SECURE_UNKNOWN, "", 0);
	while (relay_tail(&r).kind != SECURE_HELLO)
		until(&r.middle->recv_nr, r.middle->recv_nr + 1);
	return r;
}

static void
nobody_can_force_the_legacy_handshake(void **state)
{
	for (int removes_mark = 0; removes_mark < 2; removes_mark++) {
		struct relay r = relay_fall_back();

		if (removes_mark)
			r.middle->last[offsetof(struct secure_handshake, nonce)] = 0;
		relay_pass(&r);
		until(&r.alice->failed_nr, 1);
		assert_int_equal(r.alice->failed_rc, removes_mark ? -DER_NO_PERM : -DER_UNREACH);
		assert_int_equal(secure_ep_of(r.engine->ep)->by_id.node_nr, 0);
	}
}

/** Such a client sends a legacy HELLO without the mark of a fallback. */
static void
a_client_of_the_last_release_is_served(void **state)
{
	struct relay           r = relay_fall_back();
	struct secure_channel *ch = secure_channel_find(secure_ep_of(r.alice->ep), relay_tail(&r).from);

	ch->hello->nonce[0] = 0;
	assert_int_equal(na_hmac(ch->ticket_key, ch->hello, offsetof(struct secure_handshake, mac), ch->hello->mac), 0);
	memcpy(r.middle->last, ch->hello, sizeof(*ch->hello));
	relay_pass(&r);
	while (relay_tail(&r).kind != SECURE_MESSAGE)
		until(&r.middle->recv_nr, r.middle->recv_nr + 1);
	relay_pass(&r);
	until(&r.engine->recv_nr, 1);
	assert_string_equal(r.engine->last, SECRET_TEXT);
	assert_int_equal(r.engine->user, na_user_of("alice@"));
	says(r.engine, r.engine->from, r.alice, "answer");
}

static void
replayed_hellos_take_bounded_memory(void **state)
{
	struct relay       r = relay_begin();
	struct side       *bob = client_open(pass_of("bob@", 100));
	struct secure_tail tail = relay_tail(&r);

	for (tail.from = 1; tail.from < SECURE_ANSWERING_NR_MAX + 50; tail.from++) {
		memcpy(r.middle->last + r.middle->len - sizeof(tail), &tail, sizeof(tail));
		relay_pass(&r);
		progress_all(UINT64_MAX);
	}
	send_bytes(r.middle, r.to_engine, "end", 4);
	until(&r.engine->refused_nr, 1);
	assert_int_equal(secure_ep_of(r.engine->ep)->by_id.node_nr, SECURE_ANSWERING_NR_MAX);
	says(bob, addr_of(bob, r.engine), r.engine, "there is room again");
}

static void
random_bytes_do_no_harm(void **state)
{
	struct side *engine = engine_open(), *noisy = side_open(NULL), *alice = client_open(pass_of("alice@", 100));
	na_addr_t    addr = addr_of(noisy, engine);
	unsigned     seed = 1;
	size_t       name_bytes;
	const void  *name = na_ep_name(noisy->ep, &name_bytes);

	for (uint32_t i = 0; i < 2000; i++) {
		char              bytes[512];
		uint32_t           len = i % 3 == 0 ? sizeof(struct secure_handshake) : rand_r(&seed) % 300;
		struct secure_tail tail = {
			.to = i % 2, .name_bytes = i % 5 == 0 ? 200 : name_bytes, .kind = i % 71, .magic = SECURE_MAGIC};

		for (uint32_t at = 0; at < len; at++)
			bytes[at] = (char)rand_r(&seed);
		memcpy(tail.name, name, name_bytes);
		memcpy(bytes + len, &tail, sizeof(tail));
		send_bytes(noisy, addr, bytes, len + sizeof(tail));
		progress_all(UINT64_MAX);
	}
	send_bytes(noisy, addr, "end", 4);
	until(&engine->refused_nr, 1);
	says(alice, addr_of(alice, engine), engine, "still there");
	assert_int_equal(engine->recv_nr, 1);
	assert_int_equal(secure_ep_of(engine->ep)->by_id.node_nr, 1);
}

/* ---- remote memory ---- */

struct transfer {
	struct na_rma rma;
	uint32_t      done_nr;
	int           rc;
};

static void
transfer_done(struct na_rma *rma, int rc)
{
	CONTAINER_OF(rma, struct transfer, rma)->done_nr++;
	CONTAINER_OF(rma, struct transfer, rma)->rc = rc;
}

static int
transfer(struct side *by, na_addr_t peer, enum na_rma_kind kind, void *local, size_t bytes, uint64_t key, uint64_t off)
{
	struct transfer t = {.rma = {.kind = kind,
				     .peer = peer,
				     .local = local,
				     .bytes = bytes,
				     .remote = off,
				     .key = key,
				     .done = transfer_done}};

	na_rma_start(by->ep, &t.rma);
	until(&t.done_nr, 1);
	return t.rc;
}

static void
engines_move_bytes_of_clients(void **state)
{
	enum { BYTES = (5 << 19) + 77 };
	struct side        *engine = engine_open(), *third = engine_open(), *alice = client_open(pass_of("alice@", 100));
	char               *own = malloc(BYTES), *got = calloc(1, BYTES);
	struct na_mr_remote remote;
	struct na_mr       *mr;

	assert_true(own != NULL && got != NULL);
	plat_random_bytes(own, BYTES);
	assert_int_equal(na_mr_create(alice->ep, own, BYTES, NA_MR_PEER_READS | NA_MR_PEER_WRITES, &mr, &remote), 0);
	says(alice, addr_of(alice, engine), engine, "read this");
	assert_int_equal(transfer(engine, engine->from, NA_RMA_READ, got, BYTES, remote.key, 0), 0);
	assert_memory_equal(got, own, BYTES);
	plat_random_bytes(got, BYTES);
	assert_int_equal(transfer(third, addr_of(third, alice), NA_RMA_WRITE, got, BYTES - 5, remote.key, 5), 0);
	assert_memory_equal(got, own + 5, BYTES - 5);
	assert_int_equal(transfer(engine, engine->from, NA_RMA_READ, got, 10, remote.key, BYTES - 9), -DER_NO_PERM);
	assert_int_equal(transfer(engine, engine->from, NA_RMA_WRITE, got, 50000, remote.key, BYTES - 49999), -DER_NO_PERM);
	assert_int_equal(transfer(engine, engine->from, NA_RMA_READ, got, 10, remote.key, UINT64_MAX - 3), -DER_NO_PERM);
	na_mr_destroy(alice->ep, mr);
	assert_int_equal(transfer(engine, engine->from, NA_RMA_READ, got, 10, remote.key, 0), -DER_NO_PERM);
	free(own);
	free(got);
}

static void
memory_is_not_for_everybody(void **state)
{
	struct side        *engine = engine_open(), *alice = client_open(pass_of("alice@", 100));
	struct side        *eve = client_open(pass_of("eve@", 100));
	char                own[100] = "of the engine", got[100] = "";
	struct na_mr_remote of_engine, of_alice;
	struct na_mr       *mrs[2];

	assert_int_equal(na_mr_create(engine->ep, own, sizeof(own), NA_MR_PEER_READS | NA_MR_PEER_WRITES, &mrs[0], &of_engine), 0);
	assert_int_equal(na_mr_create(alice->ep, own, sizeof(own), NA_MR_PEER_READS, &mrs[1], &of_alice), 0);
	assert_int_equal(transfer(eve, addr_of(eve, engine), NA_RMA_WRITE, got, sizeof(got), of_engine.key, 0), -DER_NO_PERM);
	assert_int_equal(transfer(eve, addr_of(eve, engine), NA_RMA_READ, got, sizeof(got), of_engine.key + 1, 0), -DER_NO_PERM);
	assert_int_equal(transfer(eve, addr_of(eve, alice), NA_RMA_READ, got, sizeof(got), of_alice.key, 0), -DER_NO_PERM);
	assert_int_equal(transfer(engine, addr_of(engine, alice), NA_RMA_WRITE, got, sizeof(got), of_alice.key, 0), -DER_NO_PERM);
	assert_int_equal(transfer(engine, addr_of(engine, eve), NA_RMA_READ, got, sizeof(got), of_alice.key, 0), -DER_NO_PERM);
	assert_int_equal(transfer(alice, addr_of(alice, engine), NA_RMA_READ, got, sizeof(got), of_engine.key, 0), 0);
	assert_string_equal(got, "of the engine");
	na_mr_destroy(engine->ep, mrs[0]);
	na_mr_destroy(alice->ep, mrs[1]);
}

/** The second program of a user may get the port of the first, while an engine still works on a request of that one. */
static void
a_key_of_one_program_opens_no_memory_of_the_next(void **state)
{
	struct side        *engine = engine_open();
	struct side        *programs[] = {client_open(pass_of("alice@", 100)), client_open(pass_of("alice@", 100))};
	char                own[100] = "", late[100] = "for the first";
	struct na_mr_remote remotes[2];
	struct na_mr       *mrs[2];

	for (int i = 0; i < 2; i++)
		assert_int_equal(na_mr_create(programs[i]->ep, own, sizeof(own), NA_MR_PEER_WRITES, &mrs[i], &remotes[i]), 0);
	assert_int_equal(transfer(engine, addr_of(engine, programs[1]), NA_RMA_WRITE, late, sizeof(late), remotes[0].key, 0),
			 -DER_NO_PERM);
	assert_string_equal(own, "");
	for (int i = 0; i < 2; i++)
		na_mr_destroy(programs[i]->ep, mrs[i]);
}

static void
a_transfer_ends_with_its_peer(void **state)
{
	struct side        *engine = engine_open(), *alice = client_open(pass_of("alice@", 100));
	char                own[100];
	struct na_mr_remote remote;
	struct na_mr       *mr;
	struct transfer     t = {.rma = {.kind = NA_RMA_READ, .local = own, .bytes = sizeof(own), .done = transfer_done}};

	assert_int_equal(na_mr_create(alice->ep, own, sizeof(own), NA_MR_PEER_READS, &mr, &remote), 0);
	says(alice, addr_of(alice, engine), engine, "read this");
	t.rma.peer = engine->from;
	t.rma.key = remote.key;
	na_rma_start(engine->ep, &t.rma);
	na_mr_destroy(alice->ep, mr);
	na_ep_close(alice->ep);
	alice->ep = NULL;
	until(&t.done_nr, 1);
	assert_int_equal(t.rc, -DER_UNREACH);
}

/* ---- remote memory on an RDMA fabric ---- */

static void
rdma_carries_large_transfers(void **state)
{
	net.has_rdma = true;
	engines_move_bytes_of_clients(state);
	for (uint32_t i = 0; i < net.side_nr; i++) {
		struct secure_channel *ch;

		assert_int_equal(secure_ep_of(net.sides[i].ep)->stage_nr, 1);
		d_list_for_each(ch, &secure_ep_of(net.sides[i].ep)->channels, link)
			assert_true(ch->sent_nr < 80); /* Messages alone would take 160. */
	}
}

/** A client's memory, and an engine's transfers to or from it. */
enum { BULK_BYTES = 128 << 10, BULK_NR = 40 };
static struct {
	struct side        *engine, *alice;
	struct na_mr       *mr;
	struct na_mr_remote remote;
	struct transfer     transfers[BULK_NR];
	char                of_alice[BULK_NR][BULK_BYTES], of_engine[BULK_NR][BULK_BYTES];
} bulk;

static void
bulk_open(void)
{
	net.has_rdma = true;
	memset(&bulk, 0, sizeof(bulk));
	bulk.engine = engine_open();
	bulk.alice = client_open(pass_of("alice@", 100));
	assert_int_equal(na_mr_create(bulk.alice->ep, bulk.of_alice, sizeof(bulk.of_alice), NA_MR_PEER_READS | NA_MR_PEER_WRITES,
				      &bulk.mr, &bulk.remote),
			 0);
	says(bulk.alice, addr_of(bulk.alice, bulk.engine), bulk.engine, "here is my memory");
}

static void
bulk_start(uint32_t idx, enum na_rma_kind kind)
{
	bulk.transfers[idx].rma = (struct na_rma){.kind = kind,
						  .peer = bulk.engine->from,
						  .local = bulk.of_engine[idx],
						  .bytes = BULK_BYTES,
						  .remote = (uint64_t)idx * BULK_BYTES,
						  .key = bulk.remote.key,
						  .done = transfer_done};
	na_rma_start(bulk.engine->ep, &bulk.transfers[idx].rma);
}

static int
bulk_wait(uint32_t idx)
{
	until(&bulk.transfers[idx].done_nr, 1);
	return bulk.transfers[idx].rc;
}

static void
more_transfers_than_staging_buffers_complete(void **state)
{
	bulk_open();
	plat_random_bytes(bulk.of_alice, sizeof(bulk.of_alice));
	plat_random_bytes(bulk.of_engine, sizeof(bulk.of_engine));
	for (uint32_t i = 0; i < BULK_NR; i++)
		bulk_start(i, i % 2 == 0 ? NA_RMA_READ : NA_RMA_WRITE);
	for (uint32_t i = 0; i < BULK_NR; i++)
		assert_int_equal(bulk_wait(i), 0);
	assert_memory_equal(bulk.of_alice, bulk.of_engine, sizeof(bulk.of_alice));
	assert_in_range(secure_ep_of(bulk.engine->ep)->stage_nr, 1, 16);
	assert_in_range(secure_ep_of(bulk.alice->ep)->stage_nr, 1, 16);
	na_mr_destroy(bulk.alice->ep, bulk.mr);
}

static void
a_staging_buffer_hides_its_bytes_and_cannot_be_changed(void **state)
{
	char *staged;

	bulk_open();
	memset(bulk.of_engine[0], 'x', BULK_BYTES);
	bulk_start(0, NA_RMA_WRITE);
	/* The link of a staging buffer is followed by a short header, and then by the bytes. */
	staged = (char *)secure_channel_find(secure_ep_of(bulk.engine->ep), bulk.engine->from & ~SECURE_ACCEPTED_BIT)->offers.next;
	assert_null(memmem(staged, BULK_BYTES, "xxxxxxxx", 8));
	staged[BULK_BYTES / 2] ^= 1;
	assert_int_equal(bulk_wait(0), -DER_UNREACH);
	assert_null(memchr(bulk.of_alice[0], 'x', BULK_BYTES));
	na_mr_destroy(bulk.alice->ep, bulk.mr);
}

static void
memory_that_is_taken_back_during_a_pull_stays_untouched(void **state)
{
	bulk_open();
	memset(bulk.of_engine[0], 'x', BULK_BYTES);
	bulk_start(0, NA_RMA_WRITE);
	while (secure_ep_of(bulk.alice->ep)->stage_nr == 0)
		assert_true(na_ep_progress(bulk.engine->ep, 1) >= 0 && na_ep_progress(bulk.alice->ep, 1) >= 0);
	na_mr_destroy(bulk.alice->ep, bulk.mr);
	assert_int_equal(bulk_wait(0), -DER_NO_PERM);
	assert_null(memchr(bulk.of_alice[0], 'x', BULK_BYTES));
}

static void
an_offer_ends_with_its_peer(void **state)
{
	bulk_open();
	bulk_start(0, NA_RMA_WRITE);
	na_mr_destroy(bulk.alice->ep, bulk.mr);
	na_ep_close(bulk.alice->ep);
	bulk.alice->ep = NULL;
	assert_int_equal(bulk_wait(0), -DER_UNREACH);
	assert_false(d_list_empty(&secure_ep_of(bulk.engine->ep)->stages_idle));
}

static enum na_secure_level SIGNED = NA_SECURE_SIGNED, ENCRYPTED = NA_SECURE_ENCRYPTED;
#define AT(fn, level) \
	{ \
#fn ", " #level, fn, net_start, net_stop, &level \
	}

int
main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		AT(engines_know_who_speaks, SIGNED),
		AT(engines_know_who_speaks, ENCRYPTED),
		AT(bad_passes_are_refused, SIGNED),
		AT(a_pass_ends_and_is_renewed, SIGNED),
		AT(a_secret_is_replaced_host_by_host, SIGNED),
		AT(a_dropped_secret_ends_open_channels, SIGNED),
		AT(a_client_cannot_stand_in_for_an_engine, ENCRYPTED),
		AT(changed_and_repeated_messages_are_dropped, SIGNED),
		AT(changed_and_repeated_messages_are_dropped, ENCRYPTED),
		AT(a_lost_message_ends_the_channel, SIGNED),
		AT(the_handshake_is_tls_with_a_key_exchange, SIGNED),
		AT(a_certificate_does_not_replace_the_key, SIGNED),
		AT(nobody_can_force_the_legacy_handshake, SIGNED),
		AT(a_client_of_the_last_release_is_served, ENCRYPTED),
		AT(replayed_hellos_take_bounded_memory, SIGNED),
		AT(random_bytes_do_no_harm, SIGNED),
		AT(engines_move_bytes_of_clients, SIGNED),
		AT(engines_move_bytes_of_clients, ENCRYPTED),
		AT(memory_is_not_for_everybody, SIGNED),
		AT(a_key_of_one_program_opens_no_memory_of_the_next, SIGNED),
		AT(a_transfer_ends_with_its_peer, SIGNED),
		AT(rdma_carries_large_transfers, SIGNED),
		AT(more_transfers_than_staging_buffers_complete, ENCRYPTED),
		AT(a_staging_buffer_hides_its_bytes_and_cannot_be_changed, SIGNED),
		AT(memory_that_is_taken_back_during_a_pull_stays_untouched, SIGNED),
		AT(an_offer_ends_with_its_peer, SIGNED),
	};
	int rc;

	if (argc > 1)
		provider = argv[1];
	if (d_log_init() != 0 || d_log_setmasks("CRIT") != 0)
		return 1;
	rc = cmocka_run_group_tests_name(provider, tests, NULL, NULL);
	d_log_fini();
	return rc;
}
