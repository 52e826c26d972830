/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The channels of a secure endpoint: lookup, sending and timeouts.
 *
 * The protocol has no closing message. A channel that was idle for SILENT_NS is dropped when the next channel is created. The
 * initiator opens a new channel after half of that time, so it never sends into a dropped one.
 *
 * Invariants, checked by secure_ep_check_invariants():
 *  1. A channel is in by_id and in channels from secure_channel_new() until secure_channel_end().
 *  2. Of the channels that this end opened to one address, at most one is in by_addr. The others only finish their operations.
 *  3. A channel that is CALLING, or has RMAs or offers, is in the list watched.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include "base/log.h"
#include "na/auth/na_secure_int.h"
#include "na/na_cut.h"
#include "platform/platform.h"

#define CHANNEL_NR_MAX 32768u
#define SILENT_NS      (600 * NSEC_PER_SEC)
#define RENEW_NS       (3600 * NSEC_PER_SEC) /**< A client renews its ticket at this interval. */
#define PROBE_NS       NSEC_PER_SEC          /**< The interval of HELLOs or probes to a peer that is awaited. */
#define RECALL_NS      NSEC_PER_SEC          /**< Requests with a wrong address cause one handshake in this time. */
#define CALL_NS        (10 * NSEC_PER_SEC)   /**< The timeout for the reply to a HELLO. */
#define RMA_NS         (120 * NSEC_PER_SEC)  /**< The timeout for the reply to an RMA. */
#define RMA_CUT_NS     (3 * NSEC_PER_SEC)    /**< The same, if the peer's host acknowledges no packet. */

static bool
has_id(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return memcmp(&CONTAINER_OF(node, struct secure_channel, by_id)->id, key, key_bytes) == 0;
}

static bool
has_addr(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return memcmp(&CONTAINER_OF(node, struct secure_channel, by_addr)->addr, key, key_bytes) == 0;
}

void
secure_channels_init(struct secure_ep *g)
{
	d_hash_init(&g->by_id, has_id);
	d_hash_init(&g->by_addr, has_addr);
	d_list_init(&g->channels);
	d_list_init(&g->watched);
	d_list_init(&g->answering);
}

static bool
awaits_peer(const struct secure_channel *ch)
{
	return ch->state == SECURE_CALLING || !d_list_empty(&ch->rmas) || !d_list_empty(&ch->offers);
}

static void
channel_check_invariants(const struct secure_ep *g, const struct secure_channel *ch)
{
	D_ASSERT(d_hash_find(&g->by_id, &ch->id, sizeof(ch->id)) == &ch->by_id);
	D_ASSERT(ch->is_found == (d_hash_find(&g->by_addr, &ch->addr, sizeof(ch->addr)) == &ch->by_addr));
	D_ASSERT(ch->calls || !ch->is_found);
	D_ASSERT((ch->state == SECURE_ANSWERING) != d_list_empty(&ch->answering));
	if (awaits_peer(ch))
		D_ASSERT(!d_list_empty(&ch->watch));
	/* Nothing is sent or delivered before the handshake has produced the keys. */
	if (ch->state == SECURE_CALLING || ch->state == SECURE_ANSWERING)
		D_ASSERT((ch->hello != NULL) != (ch->tls != NULL) && ch->sent_nr == 0 && ch->received_nr == 0);
	if (ch->state == SECURE_ACCEPTED || ch->state == SECURE_UP)
		D_ASSERT(ch->send_cipher != NULL && ch->recv_cipher != NULL);
	/* Only engines have channels to clients, and a client's ticket always expires. */
	D_ASSERT(ch->user == 0 || (g->na->is_engine && ch->end_s != 0));
}

void
secure_ep_check_invariants(const struct secure_ep *g)
{
	const d_list_t *link = g->channels.prev;

	D_ASSERT(d_list_empty(&g->channels) == (g->by_id.node_nr == 0) && g->by_addr.node_nr <= g->by_id.node_nr);
	for (uint32_t i = 0; i < 4 && link != &g->channels; i++, link = link->prev)
		channel_check_invariants(g, d_list_entry(link, struct secure_channel, link));
}

void
secure_channels_fini(struct secure_ep *g)
{
	struct secure_channel *ch, *next;

	d_list_for_each_safe(ch, next, &g->channels, link)
		secure_channel_end(g, ch, -DER_CANCELED);
	d_hash_fini(&g->by_id);
	d_hash_fini(&g->by_addr);
}

/* ---- creating and ending channels ---- */

/** Ends the channels that have been idle for too long, and the oldest ones if the table is full. */
static void
channels_sweep(struct secure_ep *g, uint64_t now_ns)
{
	struct secure_channel *ch, *next;

	d_list_for_each_safe(ch, next, &g->channels, link) {
		if (g->by_id.node_nr < CHANNEL_NR_MAX && now_ns - ch->heard_ns < SILENT_NS)
			return;
		secure_channel_end(g, ch, -DER_UNREACH);
	}
}

struct secure_channel *
secure_channel_new(struct secure_ep *g, na_addr_t addr, enum secure_state state)
{
	struct secure_channel *ch = calloc(1, sizeof(*ch));

	if (ch == NULL)
		return NULL;
	do {
		if (na_random(&ch->id, sizeof(ch->id)) != 0) {
			free(ch);
			return NULL;
		}
		ch->id &= ~SECURE_ACCEPTED_BIT;
	} while (ch->id == 0 || (ch->id | SECURE_ACCEPTED_BIT) == NA_ADDR_NONE ||
		 d_hash_insert(&g->by_id, &ch->by_id, &ch->id, sizeof(ch->id)) != 0);
	na_addr_get(g->ep.inner, addr);
	ch->addr = addr;
	ch->calls = state == SECURE_CALLING;
	ch->state = state;
	ch->heard_ns = plat_boot_ns();
	d_list_init(&ch->watch);
	d_list_init(&ch->waiting);
	d_list_init(&ch->rmas);
	d_list_init(&ch->offers);
	d_list_init(&ch->answering);
	channels_sweep(g, ch->heard_ns);
	d_list_add_tail(&ch->link, &g->channels);
	if (state == SECURE_ANSWERING) {
		d_list_add_tail(&ch->answering, &g->answering);
		g->answering_nr++;
	}
	return ch;
}

void
secure_channel_drop_handshake(struct secure_ep *g, struct secure_channel *ch)
{
	g->answering_nr -= !d_list_empty(&ch->answering);
	d_list_del(&ch->answering);
	na_tls_free(ch->tls);
	ch->tls = NULL;
	free(ch->hello);
	ch->hello = NULL;
	OPENSSL_cleanse(ch->ticket_key, sizeof(ch->ticket_key));
}

int
secure_channel_up(struct secure_ep *g, struct secure_channel *ch)
{
	struct na_msg *waiting;

	secure_channel_drop_handshake(g, ch);
	ch->state = SECURE_UP;
	ch->up_ns = plat_boot_ns();
	secure_channel_heard(g, ch);
	while ((waiting = d_list_first(&ch->waiting, struct na_msg, link)) != NULL) {
		d_list_del(&waiting->link);
		secure_msg_send(g, ch, waiting);
	}
	return secure_rmas_begin(g, ch);
}

static void
channel_retire(struct secure_ep *g, struct secure_channel *ch)
{
	if (ch->is_found)
		d_hash_remove(&g->by_addr, &ch->by_addr);
	ch->is_found = false;
}

/** Fails all messages and RMAs that wait for a channel, and prevents new ones from finding it by address. */
static void
channel_empty(struct secure_ep *g, struct secure_channel *ch, int rc)
{
	struct na_msg *msg;
	struct na_rma *rma;

	D_ASSERT(rc != 0);
	while ((msg = d_list_first(&ch->waiting, struct na_msg, link)) != NULL) {
		d_list_del(&msg->link);
		secure_msg_fail(g, secure_channel_addr(ch), msg, rc);
	}
	while ((rma = d_list_first(&ch->rmas, struct na_rma, link)) != NULL)
		secure_rma_end(g, rma, rc);
	secure_stages_withdraw(g, ch);
	secure_channel_drop_handshake(g, ch);
	channel_retire(g, ch);
	d_list_del(&ch->watch);
}

void
secure_channel_break(struct secure_ep *g, struct secure_channel *ch)
{
	channel_empty(g, ch, -DER_UNREACH);
	ch->state = SECURE_BROKEN;
}

void
secure_channel_end(struct secure_ep *g, struct secure_channel *ch, int rc)
{
	channel_empty(g, ch, rc);
	d_hash_remove(&g->by_id, &ch->by_id);
	d_list_del(&ch->link);
	na_addr_put(g->ep.inner, ch->addr);
	EVP_CIPHER_CTX_free(ch->send_cipher);
	EVP_CIPHER_CTX_free(ch->recv_cipher);
	free(ch);
}

/* ---- finding ---- */

struct secure_channel *
secure_channel_find(struct secure_ep *g, uint64_t id)
{
	struct d_hash_node *node = d_hash_find(&g->by_id, &id, sizeof(id));

	return node == NULL ? NULL : CONTAINER_OF(node, struct secure_channel, by_id);
}

na_addr_t
secure_channel_addr(const struct secure_channel *ch)
{
	return ch->calls ? ch->addr : SECURE_ACCEPTED_BIT | ch->id;
}

static int
channel_call(struct secure_ep *g, na_addr_t addr, struct secure_channel **ret_ch)
{
	struct secure_channel *ch = secure_channel_new(g, addr, SECURE_CALLING);
	int                    rc;

	if (ch == NULL)
		return -DER_NOMEM;
	rc = secure_call(g, ch);
	if (rc != 0) {
		secure_channel_end(g, ch, rc);
		return rc;
	}
	rc = d_hash_insert(&g->by_addr, &ch->by_addr, &ch->addr, sizeof(ch->addr));
	D_ASSERT(rc == 0); /* invariant 2 */
	ch->is_found = true;
	secure_channel_watch(g, ch);
	*ret_ch = ch;
	return 0;
}

int
secure_channel_to(struct secure_ep *g, na_addr_t addr, struct secure_channel **ret_ch)
{
	struct d_hash_node    *node;
	struct secure_channel *ch;
	uint64_t               now_ns;

	if ((addr & SECURE_ACCEPTED_BIT) == SECURE_ACCEPTED_BIT) {
		*ret_ch = secure_channel_find(g, addr & ~SECURE_ACCEPTED_BIT);
		return *ret_ch != NULL && (*ret_ch)->state == SECURE_UP ? 0 : -DER_UNREACH;
	}
	secure_keys_sync(g);
	now_ns = plat_boot_ns();
	if (g->na->renew != NULL && now_ns >= g->na->ticket_ns + RENEW_NS)
		g->na->renew(g->na->arg, false);
	node = d_hash_find(&g->by_addr, &addr, sizeof(addr));
	if (node == NULL)
		return channel_call(g, addr, ret_ch);
	ch = CONTAINER_OF(node, struct secure_channel, by_addr);
	if (ch->state == SECURE_UP && (ch->ticket_nr != g->na->ticket_nr || now_ns - ch->heard_ns >= SILENT_NS / 2)) {
		channel_retire(g, ch);
		return channel_call(g, addr, ret_ch);
	}
	*ret_ch = ch;
	return 0;
}

int
secure_channel_recall(struct secure_ep *g, struct secure_channel **ch)
{
	struct secure_channel *old = *ch;
	uint64_t               old_id = old->id;
	na_addr_t              addr = old->addr;
	int                    rc;

	D_ASSERT(old->calls && old->state == SECURE_UP);
	if (plat_boot_ns() - old->up_ns < RECALL_NS)
		return -DER_UNREACH;
	channel_retire(g, old);
	rc = channel_call(g, addr, ch);
	old = secure_channel_find(g, old_id); /* A full table may have dropped it for the new one. */
	if (old != NULL && d_list_empty(&old->rmas))
		secure_channel_end(g, old, -DER_UNREACH);
	return rc;
}

/* ---- sending ---- */

/** Adds the fields that every tail has: the sender's address and the magic number. */
static struct secure_tail
tail_of(struct secure_ep *g, struct secure_tail tail)
{
	size_t      name_bytes = 0;
	const void *name = na_ep_name(g->ep.inner, &name_bytes);

	D_ASSERT(name_bytes <= sizeof(tail.name));
	memcpy(tail.name, name, name_bytes);
	tail.name_bytes = name_bytes;
	tail.magic = SECURE_MAGIC;
	return tail;
}

static void
send_with_tail(struct secure_ep *g, na_addr_t to, const struct secure_tail *tail, struct na_msg *msg)
{
	D_ASSERT(msg->len <= SECURE_BODY_BYTES_MAX);
	memcpy(msg->data + msg->len, tail, sizeof(*tail));
	msg->len += sizeof(*tail);
	na_msg_send(g->ep.inner, to, msg);
}

void
secure_plain_send(struct secure_ep *g, na_addr_t to, struct secure_tail tail, const void *body, uint32_t bytes)
{
	struct na_msg *msg = na_msg_get(g->ep.inner);

	if (msg == NULL)
		return;
	if (bytes > 0)
		memcpy(msg->data, body, bytes);
	msg->len = bytes;
	tail = tail_of(g, tail);
	send_with_tail(g, to, &tail, msg);
}

/** Protects and sends a message. It consumes @msg only on success. */
static int
protect_and_send(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind, struct na_msg *msg,
		 struct secure_source first)
{
	struct secure_tail tail =
		tail_of(g, (struct secure_tail){.to = ch->peer_id, .from = ch->id, .seq = ch->sent_nr++, .kind = kind});
	int rc;

	D_ASSERT(ch->state == SECURE_UP && kind >= SECURE_MESSAGE);
	tail.cookie = kind == SECURE_MESSAGE ? msg->cookie : 0;
	rc = secure_protect(ch->send_cipher, g->na->encrypts, &tail, msg, first);
	if (rc == 0)
		send_with_tail(g, ch->addr, &tail, msg);
	return rc;
}

int
secure_channel_put(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind, struct na_msg *msg,
		   struct secure_source first)
{
	int rc = protect_and_send(g, ch, kind, msg, first);

	if (rc != 0)
		na_msg_put(g->ep.inner, msg);
	return rc;
}

void
secure_msg_fail(struct secure_ep *g, na_addr_t to, struct na_msg *msg, int rc)
{
	D_ASSERT(rc < 0);
	msg->peer = to;
	msg->len = -rc;
	d_list_add_tail(&msg->link, &g->failed);
}

void
secure_msg_send(struct secure_ep *g, struct secure_channel *ch, struct na_msg *msg)
{
	int rc;

	if (ch->state == SECURE_CALLING) {
		d_list_add_tail(&msg->link, &ch->waiting);
		return;
	}
	/*
	 * Nothing is sent to a client that answers at an address where an engine was expected. After any other error the peer
	 * misses a message, and ends the channel at the next one.
	 */
	rc = ch->calls && ch->user != 0 ? -DER_UNREACH : protect_and_send(g, ch, SECURE_MESSAGE, msg, (struct secure_source){0});
	if (rc != 0)
		secure_msg_fail(g, secure_channel_addr(ch), msg, rc);
}

/* ---- waiting for peers ---- */

void
secure_channel_heard(struct secure_ep *g, struct secure_channel *ch)
{
	ch->heard_ns = plat_boot_ns();
	d_list_del(&ch->link);
	d_list_add_tail(&ch->link, &g->channels);
}

void
secure_channel_watch(struct secure_ep *g, struct secure_channel *ch)
{
	if (!awaits_peer(ch))
		secure_channel_heard(g, ch); /* The timeout counts from now. */
	if (d_list_empty(&ch->watch))
		d_list_add_tail(&ch->watch, &g->watched);
}

static int
channel_probe(struct secure_ep *g, struct secure_channel *ch, uint64_t now_ns)
{
	struct na_msg *probe;

	if (now_ns - ch->heard_ns >= (ch->state == SECURE_CALLING ? CALL_NS : RMA_NS)) {
		if (ch->state == SECURE_CALLING)
			secure_warn(g,
				    "a peer does not answer the handshake: it is busy or offline, or its fabric_security is none");
		return ch->state == SECURE_CALLING ? -DER_UNREACH : -DER_TIMEDOUT;
	}
	if (now_ns - MAX_OF(ch->heard_ns, ch->probed_ns) < PROBE_NS)
		return 0;
	ch->probed_ns = now_ns;
	if (ch->state == SECURE_CALLING) {
		secure_hello_send(g, ch);
		return 0;
	}
	if (now_ns - ch->heard_ns >= RMA_CUT_NS && na_loss_sample(&g->ep, ch->addr).is_cut)
		return -DER_UNREACH;
	probe = na_msg_get(g->ep.inner);
	if (probe == NULL)
		return 0;
	probe->len = 0;
	return secure_channel_put(g, ch, SECURE_PROBE, probe, (struct secure_source){0});
}

void
secure_channels_poll(struct secure_ep *g)
{
	struct secure_channel *ch, *next;
	uint64_t               now_ns = plat_boot_ns();

	if (now_ns < g->poll_ns)
		return;
	g->poll_ns = now_ns + SECURE_POLL_US * NSEC_PER_USEC / 2;
	d_list_for_each_safe(ch, next, &g->watched, watch) {
		int rc = 0;

		if (!awaits_peer(ch))
			d_list_del(&ch->watch);
		else
			rc = channel_probe(g, ch, now_ns);
		if (rc != 0)
			secure_channel_end(g, ch, rc);
	}
}
