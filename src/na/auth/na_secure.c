/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A secure endpoint wraps an inner endpoint of any provider, including its local links. Two secure endpoints communicate over a
 * *secure channel*. The first message to an address waits for the handshake (na_secure_handshake.c). After that, each message is
 * protected by authenticated encryption or a signature (na_secure_cipher.c), and the receiver learns which user sent it. A reply
 * goes to the channel on which its request arrived, so nobody can redirect it to other keys. Remote memory is protected as well
 * (na_secure_rma.c).
 *
 * Invariants, checked by secure_ep_check_invariants():
 *  1. The endpoint's user receives a message only if the channel's peer protected it, and only if it is the channel's next message.
 *     No message is delivered twice or out of order. A lost message ends the channel.
 *  2. An engine accepts nothing from a client whose ticket has expired, and no message under a secret that it has dropped.
 *  3. An unprotected message can only end a channel, make a message fail or have a ticket renewed, and only if it contains
 *     the channel's random ID.
 *  4. Failed sends and completed RMAs are queued, and reported in na_ep_progress(), when no other operation is half done.
 *
 * The check function asserts the state of the channels behind invariants 1 and 2. tests/unit/na/na_guard_test.c covers the rest
 * with changed, repeated and lost messages, and with expired tickets.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include "base/invariants.h"
#include "base/log.h"
#include "na/auth/na_secure_int.h"
#include "platform/platform_time.h"

static const struct na_class secure_class;

/* ---- changes of the secrets ---- */

void
secure_keys_sync(struct secure_ep *g)
{
	struct secure_na *na = g->na;

	if (g->keys.version == na->keyring->version)
		return;
	pthread_mutex_lock(&na->lock);
	na_keyring_get(na->keyring, &g->keys);
	na->session = g->keys.session;
	na->ticket_nr = g->keys.version + 1;
	pthread_mutex_unlock(&na->lock);
}

/** A client that renews its ticket before the secret is dropped loses no reply. A client's transfer may finish in any case. */
static bool
secret_admits(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind)
{
	enum na_secret_state state = g->na->is_engine ? na_keys_judge(&g->keys, ch->secret_id) : NA_SECRET_CURRENT;

	if (state == NA_SECRET_ACCEPTED && ch->user != 0 && plat_boot_ns() - ch->probed_ns >= NSEC_PER_SEC) {
		ch->probed_ns = plat_boot_ns();
		secure_plain_send(g, ch->addr, (struct secure_tail){.to = ch->peer_id, .from = ch->id, .kind = SECURE_REFUSED},
				  &(int32_t){-DER_AGAIN}, sizeof(int32_t));
	}
	return state == NA_SECRET_CURRENT || state == NA_SECRET_ACCEPTED || (ch->user != 0 && kind != SECURE_MESSAGE);
}

/* ---- callbacks of the inner endpoint ---- */

/** Copies the tail of a message. Returns false if the message has none. */
static bool
tail_get(const struct na_msg *msg, struct secure_tail *ret_tail)
{
	if (msg->len < sizeof(*ret_tail))
		return false;
	memcpy(ret_tail, msg->data + msg->len - sizeof(*ret_tail), sizeof(*ret_tail));
	return ret_tail->magic == SECURE_MAGIC;
}

/**
 * Returns the sender's address: the link that the message came through, or else the address in @name. The caller releases it.
 * Returns NA_ADDR_NONE if there is no valid address.
 */
static na_addr_t
sender_of(struct secure_ep *g, const struct na_msg *msg, const void *name, size_t name_bytes)
{
	na_addr_t addr = msg->peer;

	return addr != NA_ADDR_NONE || na_addr_insert_name(g->ep.inner, name, name_bytes, &addr) == 0 ? addr : NA_ADDR_NONE;
}

static void
unauthenticated_recv(struct secure_ep *g, struct na_msg *msg)
{
	uint8_t   name[NA_NAME_BYTES_MAX];
	size_t    name_bytes = 0;
	na_addr_t from = NA_ADDR_NONE;

	secure_warn(g, "refused an unauthenticated message: its sender has no daos_agent, runs an older release, or "
		       "has fabric_security none");
	if (g->attr.refuse != NULL && g->attr.refuse(g->attr.arg, msg, name, &name_bytes))
		from = sender_of(g, msg, name, name_bytes);
	if (from == NA_ADDR_NONE)
		na_msg_put(g->ep.inner, msg);
	else
		na_msg_send(g->ep.inner, from, msg);
	na_addr_put(g->ep.inner, from);
}

static bool
is_hello(const struct secure_tail *tail)
{
	return tail->kind == SECURE_TLS_HELLO || tail->kind == SECURE_HELLO;
}

/** A kind that this release does not know counts as protected. A later release can rely on UNKNOWN as the answer to its hello. */
static bool
is_protected(const struct secure_tail *tail)
{
	return tail->kind >= SECURE_MESSAGE && (tail->kind < SECURE_TLS_HELLO || tail->kind > SECURE_TLS_FLIGHT);
}

/** Handles a hello, or a protected message for a channel that does not exist. */
static void
unknown_recv(struct secure_ep *g, const struct secure_tail *tail, const struct na_msg *msg)
{
	na_addr_t from = sender_of(g, msg, tail->name, tail->name_bytes);

	if (from != NA_ADDR_NONE && is_hello(tail))
		secure_hello_recv(g, from, tail, msg);
	else if (from != NA_ADDR_NONE)
		secure_plain_send(
			g, from,
			(struct secure_tail){.to = tail->from, .from = tail->to, .cookie = tail->cookie, .kind = SECURE_UNKNOWN},
			NULL, 0);
	na_addr_put(g->ep.inner, from);
}

/** Handles UNKNOWN: the peer has restarted or dropped the channel, so one message is known not to have arrived. Consumes @msg. */
static void
gone_recv(struct secure_ep *g, struct secure_channel *ch, const struct secure_tail *tail, struct na_msg *msg)
{
	msg->cookie = tail->cookie;
	secure_msg_fail(g, secure_channel_addr(ch), msg, -DER_UNREACH);
	secure_channel_break(g, ch);
}

/** Verifies a protected message (invariants 1 and 2). Errors: NO_PERM ignore the message | UNREACH end the channel */
static int
protected_check(struct secure_ep *g, struct secure_channel *ch, const struct secure_tail *tail, struct na_msg *msg)
{
	if (tail->seq < ch->received_nr || !secure_verify(ch->recv_cipher, g->na->encrypts, tail, msg)) {
		secure_warn(g, "dropped a message that was modified in transit or replayed");
		return -DER_NO_PERM;
	}
	if (tail->kind == SECURE_MESSAGE && ch->calls && ch->user != 0) /* An engine calls a client only to access its memory. */
		return -DER_UNREACH;
	if (tail->seq != ch->received_nr++ || (ch->user != 0 && ch->end_s <= plat_system_ns() / NSEC_PER_SEC))
		return -DER_UNREACH;
	if (!secret_admits(g, ch, tail->kind))
		return -DER_UNREACH;
	ch->state = SECURE_UP;
	secure_channel_heard(g, ch);
	return 0;
}

/** Handles a protected message. Returns true if the endpoint's user has taken @msg. */
static bool
protected_recv(struct secure_ep *g, struct secure_channel *ch, const struct secure_tail *tail, struct na_msg *msg)
{
	int rc = protected_check(g, ch, tail, msg);

	if (rc == 0 && tail->kind == SECURE_MESSAGE) {
		msg->peer = secure_channel_addr(ch);
		msg->user = ch->user;
		g->attr.recv(g->attr.arg, msg);
		return true;
	}
	if (rc == 0 && tail->kind != SECURE_PROBE)
		rc = secure_piece_recv(g, ch, tail->kind, msg);
	if (rc != 0 && rc != -DER_NO_PERM) {
		secure_channel_end(g, ch, -DER_UNREACH);
		unknown_recv(g, tail, msg);
	}
	return false;
}

static void
inner_recv(void *arg, struct na_msg *msg)
{
	struct secure_ep      *g = arg;
	struct secure_channel *ch;
	struct secure_tail     tail;
	bool                   has_keys;
	int                    rc = 0;

	if (!tail_get(msg, &tail)) {
		unauthenticated_recv(g, msg);
		return;
	}
	msg->len -= sizeof(tail);
	secure_keys_sync(g);
	ch = secure_channel_find(g, tail.to);
	has_keys = ch != NULL && (ch->state == SECURE_UP || ch->state == SECURE_ACCEPTED);
	if (is_hello(&tail) || (is_protected(&tail) && !has_keys)) {
		unknown_recv(g, &tail, msg);
	} else if (is_protected(&tail)) {
		if (protected_recv(g, ch, &tail, msg))
			return;
	} else if (ch != NULL && (ch->state == SECURE_CALLING || ch->state == SECURE_ANSWERING)) {
		rc = secure_handshake_recv(g, ch, &tail, msg);
	} else if (ch != NULL && tail.kind == SECURE_UNKNOWN && tail.from == ch->peer_id) {
		gone_recv(g, ch, &tail, msg);
		return;
	} else if (ch != NULL && tail.kind == SECURE_REFUSED && tail.from == ch->peer_id && g->na->renew != NULL) {
		g->na->renew(g->na->arg, false);
	}
	if (rc != 0)
		secure_channel_end(g, ch, rc);
	na_msg_put(g->ep.inner, msg);
}

static void
inner_send_failed(void *arg, const struct na_msg *msg, na_addr_t to, int rc)
{
	struct secure_ep      *g = arg;
	struct secure_channel *ch;
	struct secure_tail     tail;

	if (!tail_get(msg, &tail) || tail.kind == SECURE_UNKNOWN)
		return;
	ch = secure_channel_find(g, tail.from);
	if (ch != NULL) {
		to = secure_channel_addr(ch);
		secure_channel_end(g, ch, rc);
	}
	if (tail.kind == SECURE_MESSAGE)
		g->attr.send_failed(g->attr.arg, msg, to, rc);
}

static void
inner_linked(void *arg, na_addr_t link, int rc)
{
	struct secure_ep *g = arg;

	g->attr.linked(g->attr.arg, link, rc);
}

/* ---- endpoints ---- */

static int
secure_ep_open(struct na *na, const struct na_ep_attr *attr, struct na_ep **ret_ep)
{
	struct secure_ep *g = calloc(1, sizeof(*g));
	struct na_ep_attr inner = {
		.port = attr->port, .recv = inner_recv, .send_failed = inner_send_failed, .linked = inner_linked, .arg = g};
	int rc;

	if (g == NULL)
		return -DER_NOMEM;
	g->na = CONTAINER_OF(na, struct secure_na, na);
	rc = na_ep_open(g->na->inner, &inner, &g->ep.inner);
	if (rc != 0) {
		free(g);
		return rc;
	}
	g->ep.cls = &secure_class;
	g->attr = *attr;
	g->op_nr = (uint32_t)plat_random(); /* A late transfer for an earlier program at this port must not meet a valid key. */
	secure_channels_init(g);
	secure_mrs_init(g);
	d_list_init(&g->stages_idle);
	d_list_init(&g->stages_filling);
	d_list_init(&g->failed);
	d_list_init(&g->rmas_done);
	*ret_ep = &g->ep;
	return 0;
}

static void
secure_ep_stop(struct na_ep *ep)
{
	struct secure_ep *g = secure_ep_of(ep);
	struct na_msg    *msg;

	if (g->stopped)
		return;
	g->stopped = true;
	secure_channels_fini(g);
	d_list_init(&g->rmas_done);
	while ((msg = d_list_first(&g->failed, struct na_msg, link)) != NULL) {
		d_list_del(&msg->link);
		na_msg_put(ep->inner, msg);
	}
	na_ep_stop(ep->inner);
	secure_stages_fini(g);
}

static void
secure_ep_close(struct na_ep *ep)
{
	secure_ep_stop(ep);
	na_ep_close(ep->inner);
	d_hash_fini(&secure_ep_of(ep)->mrs);
	OPENSSL_cleanse(&secure_ep_of(ep)->keys, sizeof(struct na_keys));
	free(secure_ep_of(ep));
}

/** Reports failed sends and completed RMAs (invariant 4). Returns their number. */
static int
completions_report(struct secure_ep *g)
{
	struct na_msg *msg;
	struct na_rma *rma;
	int            nr = 0;

	for (; (msg = d_list_first(&g->failed, struct na_msg, link)) != NULL; nr++) {
		d_list_del(&msg->link);
		g->attr.send_failed(g->attr.arg, msg, msg->peer, -(int)msg->len);
		na_msg_put(g->ep.inner, msg);
	}
	for (; (rma = d_list_first(&g->rmas_done, struct na_rma, link)) != NULL; nr++) {
		d_list_del(&rma->link);
		rma->done(rma, rma->rc);
	}
	return nr;
}

static int
secure_ep_progress(struct na_ep *ep, uint32_t event_nr)
{
	struct secure_ep *g = secure_ep_of(ep);
	int               rc = na_ep_progress(ep->inner, event_nr), nr;

	/* Arrived messages go before timeouts, because this end may have been the slow one. */
	if (!d_list_empty(&g->watched) && rc <= 0)
		secure_channels_poll(g);
	nr = completions_report(g);
	if (rc > 0 || nr > 0)
		D_CHECK_INVARIANTS(secure_ep_check_invariants(g));
	return rc < 0 && nr == 0 ? rc : nr + MAX_OF(rc, 0);
}

static bool
has_completions(struct na_ep *ep)
{
	return !d_list_empty(&secure_ep_of(ep)->failed) || !d_list_empty(&secure_ep_of(ep)->rmas_done);
}

static bool
secure_ep_arm(struct na_ep *ep)
{
	return !has_completions(ep) && na_ep_arm(ep->inner);
}

static bool
secure_ep_busy(struct na_ep *ep)
{
	return has_completions(ep) || na_ep_busy(ep->inner);
}

static uint32_t
secure_ep_repoll_us(struct na_ep *ep)
{
	uint32_t us = na_ep_repoll_us(ep->inner);

	return d_list_empty(&secure_ep_of(ep)->watched) ? us : MIN_OF(us, SECURE_POLL_US);
}

static void
secure_send(struct na_ep *ep, na_addr_t to, struct na_msg *msg)
{
	struct secure_ep      *g = secure_ep_of(ep);
	struct secure_channel *ch;
	int                    rc = secure_channel_to(g, to, &ch);

	if (rc == 0)
		secure_msg_send(g, ch, msg);
	else
		secure_msg_fail(g, to, msg, rc);
}

/* ---- operations that go directly to the inner endpoint ---- */

static int
secure_ep_uri(struct na_ep *ep, char *buf, size_t buf_bytes)
{
	return na_ep_uri(ep->inner, buf, buf_bytes);
}

static const void *
secure_ep_name(struct na_ep *ep, size_t *ret_bytes)
{
	return na_ep_name(ep->inner, ret_bytes);
}

static int
secure_ep_fd(struct na_ep *ep)
{
	return na_ep_fd(ep->inner);
}

static int
secure_addr_insert(struct na_ep *ep, const char *uri, na_addr_t *ret_addr)
{
	return na_addr_insert(ep->inner, uri, ret_addr);
}

static int
secure_addr_insert_name(struct na_ep *ep, const void *name, size_t bytes, na_addr_t *ret_addr)
{
	return na_addr_insert_name(ep->inner, name, bytes, ret_addr);
}

static void
secure_addr_get(struct na_ep *ep, na_addr_t addr)
{
	na_addr_get(ep->inner, addr);
}

static void
secure_addr_put(struct na_ep *ep, na_addr_t addr)
{
	na_addr_put(ep->inner, addr);
}

static struct na_msg *
secure_msg_get(struct na_ep *ep)
{
	return na_msg_get(ep->inner);
}

static void
secure_msg_put(struct na_ep *ep, struct na_msg *msg)
{
	na_msg_put(ep->inner, msg);
}

/* ---- the network ---- */

static void
secure_close(struct na *na)
{
	struct secure_na *secure = CONTAINER_OF(na, struct secure_na, na);

	na_close(secure->inner);
	SSL_CTX_free(secure->tls_context);
	pthread_mutex_destroy(&secure->lock);
	OPENSSL_cleanse(secure, sizeof(*secure));
	free(secure);
}

static const struct na_class secure_class = {
	.name = "guard",
	.tail_bytes = sizeof(struct secure_tail),
	.close = secure_close,
	.ep_open = secure_ep_open,
	.ep_stop = secure_ep_stop,
	.ep_close = secure_ep_close,
	.ep_uri = secure_ep_uri,
	.ep_name = secure_ep_name,
	.ep_progress = secure_ep_progress,
	.ep_fd = secure_ep_fd,
	.ep_arm = secure_ep_arm,
	.ep_busy = secure_ep_busy,
	.ep_repoll_us = secure_ep_repoll_us,
	.addr_insert = secure_addr_insert,
	.addr_insert_name = secure_addr_insert_name,
	.addr_get = secure_addr_get,
	.addr_put = secure_addr_put,
	.msg_get = secure_msg_get,
	.msg_put = secure_msg_put,
	.msg_send = secure_send,
	.mr_create = secure_mr_create,
	.mr_destroy = secure_mr_destroy,
	.rma_start = secure_rma_start,
	.rma_abort = secure_rma_abort,
};

void
na_secure_ticket_set(struct na *na, const struct na_session_ticket *session, bool is_confirmed)
{
	struct secure_na *secure = CONTAINER_OF(na, struct secure_na, na);

	D_ASSERT(na->cls == &secure_class);
	pthread_mutex_lock(&secure->lock);
	if (session->ticket.user == secure->user &&
	    memcmp(&session->ticket, &secure->session.ticket, sizeof(session->ticket)) != 0) {
		secure->session = *session;
		secure->ticket_nr++;
	}
	secure->is_confirmed = is_confirmed;
	secure->ticket_ns = plat_boot_ns();
	pthread_mutex_unlock(&secure->lock);
}

int
na_secure_open(struct na *inner, const struct na_secure_attr *attr, struct na **ret_na)
{
	struct secure_na        *secure = calloc(1, sizeof(*secure));
	struct na_session_ticket session = {0};
	SSL_CTX                 *tls_context = NULL;
	int                      rc = secure == NULL ? -DER_NOMEM : 0;

	if (rc == 0 && attr->secrets != NULL)
		rc = na_ticket_issue(attr->secrets, 0, 0, &session);
	else if (rc == 0)
		session = *attr->session;
	if (rc == 0 && session.ticket.level != NA_SECURE_SIGNED && session.ticket.level != NA_SECURE_ENCRYPTED)
		rc = -DER_INVAL;
	if (rc == 0)
		rc = na_tls_context_create(&tls_context);
	if (rc != 0) {
		free(secure);
		na_close(inner);
		return rc;
	}
	*secure = (struct secure_na){.na = *inner,
				     .inner = inner,
				     .tls_context = tls_context,
				     .is_engine = attr->secrets != NULL,
				     .encrypts = session.ticket.level == NA_SECURE_ENCRYPTED,
				     .user = session.ticket.user,
				     .renew = attr->renew,
				     .arg = attr->arg};
	secure->na.cls = &secure_class;
	secure->fixed = NA_KEYRING_INIT;
	secure->keyring = attr->keyring != NULL ? attr->keyring : &secure->fixed;
	pthread_mutex_init(&secure->lock, NULL);
	na_secure_ticket_set(&secure->na, &session, false);
	if (secure->is_engine && secure->keyring->version == 0)
		rc = na_keyring_set(secure->keyring, attr->secrets);
	if (rc == 0)
		*ret_na = &secure->na;
	else
		secure_close(&secure->na);
	return rc;
}
