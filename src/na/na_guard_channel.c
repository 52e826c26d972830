/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The channels of a guarded endpoint: finding, sending, ending.
 *
 * Nobody says good-bye. A channel that was silent for SILENT_NS is dropped when the next one is made, and its caller begins
 * another after half of that time, so that it never sends into one that is gone.
 *
 * Invariants:
 *  1. A channel is in by_id and in channels from guard_channel_new() to guard_channel_end().
 *  2. Of the channels that this end called at one address at most one is in by_addr; the others only finish what they began.
 *  3. A channel that is CALLING or has RMAs is watched.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include "base/log.h"
#include "na/na_guard_int.h"
#include "platform/platform.h"

#define CHANNEL_NR_MAX 32768u
#define SILENT_NS      (600 * NSEC_PER_SEC)
#define RENEW_NS       (3600 * NSEC_PER_SEC) /**< a client asks for a new pass so often */
#define ASK_NS         NSEC_PER_SEC          /**< a peer that is waited for is greeted or probed so often */
#define CALL_NS        (10 * NSEC_PER_SEC)   /**< it is given up when it has not answered a HELLO for so long, */
#define RMA_NS         (120 * NSEC_PER_SEC)  /**< or a request for its memory */

static bool
has_id(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return memcmp(&CONTAINER_OF(node, struct guard_channel, by_id)->id, key, key_bytes) == 0;
}

static bool
has_addr(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return memcmp(&CONTAINER_OF(node, struct guard_channel, by_addr)->addr, key, key_bytes) == 0;
}

void
guard_channels_init(struct guard_ep *g)
{
	d_hash_init(&g->by_id, has_id);
	d_hash_init(&g->by_addr, has_addr);
	d_list_init(&g->channels);
	d_list_init(&g->watched);
}

void
guard_channels_fini(struct guard_ep *g)
{
	struct guard_channel *ch, *next;

	d_list_for_each_safe(ch, next, &g->channels, link)
		guard_channel_end(g, ch, -DER_CANCELED);
	d_hash_fini(&g->by_id);
	d_hash_fini(&g->by_addr);
}

/* ---- beginning and end ---- */

/** Make room for one more. */
static void
channels_sweep(struct guard_ep *g, uint64_t now_ns)
{
	struct guard_channel *ch, *next;

	d_list_for_each_safe(ch, next, &g->channels, link) {
		if (g->by_id.node_nr < CHANNEL_NR_MAX && now_ns - ch->heard_ns < SILENT_NS)
			return;
		guard_channel_end(g, ch, -DER_UNREACH);
	}
}

struct guard_channel *
guard_channel_new(struct guard_ep *g, na_addr_t addr, bool calls)
{
	struct guard_channel *ch = calloc(1, sizeof(*ch));

	if (ch == NULL)
		return NULL;
	do {
		if (na_random(&ch->id, sizeof(ch->id)) != 0) {
			free(ch);
			return NULL;
		}
		ch->id &= ~GUARD_ACCEPTED_BIT;
	} while (ch->id == 0 || (ch->id | GUARD_ACCEPTED_BIT) == NA_ADDR_NONE ||
		 d_hash_insert(&g->by_id, &ch->by_id, &ch->id, sizeof(ch->id)) != 0);
	na_addr_get(g->ep.inner, addr);
	ch->addr = addr;
	ch->calls = calls;
	ch->state = calls ? GUARD_CALLING : GUARD_ACCEPTED;
	ch->heard_ns = plat_boot_ns();
	d_list_init(&ch->watch);
	d_list_init(&ch->waiting);
	d_list_init(&ch->rmas);
	channels_sweep(g, ch->heard_ns);
	d_list_add_tail(&ch->link, &g->channels);
	return ch;
}

static void
channel_retire(struct guard_ep *g, struct guard_channel *ch)
{
	if (ch->is_found)
		d_hash_remove(&g->by_addr, &ch->by_addr);
	ch->is_found = false;
}

/** What waits for it fails, and nothing else will. */
static void
channel_empty(struct guard_ep *g, struct guard_channel *ch, int rc)
{
	struct na_msg *msg;
	struct na_rma *rma;

	D_ASSERT(rc != 0);
	while ((msg = d_list_first(&ch->waiting, struct na_msg, link)) != NULL) {
		d_list_del(&msg->link);
		guard_msg_fail(g, guard_channel_addr(ch), msg, rc);
	}
	while ((rma = d_list_first(&ch->rmas, struct na_rma, link)) != NULL)
		guard_rma_end(g, rma, rc);
	channel_retire(g, ch);
	d_list_del(&ch->watch);
}

void
guard_channel_break(struct guard_ep *g, struct guard_channel *ch)
{
	channel_empty(g, ch, -DER_UNREACH);
	ch->state = GUARD_BROKEN;
}

void
guard_channel_end(struct guard_ep *g, struct guard_channel *ch, int rc)
{
	channel_empty(g, ch, rc);
	d_hash_remove(&g->by_id, &ch->by_id);
	d_list_del(&ch->link);
	na_addr_put(g->ep.inner, ch->addr);
	EVP_CIPHER_CTX_free(ch->seal);
	EVP_CIPHER_CTX_free(ch->open);
	free(ch->hello);
	OPENSSL_cleanse(ch->pass_key, sizeof(ch->pass_key));
	free(ch);
}

/* ---- finding ---- */

struct guard_channel *
guard_channel_find(struct guard_ep *g, uint64_t id)
{
	struct d_hash_node *node = d_hash_find(&g->by_id, &id, sizeof(id));

	return node == NULL ? NULL : CONTAINER_OF(node, struct guard_channel, by_id);
}

na_addr_t
guard_channel_addr(const struct guard_channel *ch)
{
	return ch->calls ? ch->addr : GUARD_ACCEPTED_BIT | ch->id;
}

static int
channel_call(struct guard_ep *g, na_addr_t addr, struct guard_channel **ret_ch)
{
	struct guard_channel *ch = guard_channel_new(g, addr, true);
	int                   rc;

	if (ch == NULL)
		return -DER_NOMEM;
	rc = guard_call(g, ch);
	if (rc != 0) {
		guard_channel_end(g, ch, rc);
		return rc;
	}
	rc = d_hash_insert(&g->by_addr, &ch->by_addr, &ch->addr, sizeof(ch->addr));
	D_ASSERT(rc == 0); /* invariant 2 */
	ch->is_found = true;
	guard_channel_watch(g, ch);
	*ret_ch = ch;
	return 0;
}

int
guard_channel_to(struct guard_ep *g, na_addr_t addr, struct guard_channel **ret_ch)
{
	struct d_hash_node   *node;
	struct guard_channel *ch;
	uint64_t              now_ns;

	if ((addr & GUARD_ACCEPTED_BIT) == GUARD_ACCEPTED_BIT) {
		*ret_ch = guard_channel_find(g, addr & ~GUARD_ACCEPTED_BIT);
		return *ret_ch != NULL && (*ret_ch)->state == GUARD_UP ? 0 : -DER_UNREACH;
	}
	now_ns = plat_boot_ns();
	if (g->na->renew != NULL && now_ns >= g->na->pass_ns + RENEW_NS)
		g->na->renew(g->na->arg);
	node = d_hash_find(&g->by_addr, &addr, sizeof(addr));
	if (node == NULL)
		return channel_call(g, addr, ret_ch);
	ch = CONTAINER_OF(node, struct guard_channel, by_addr);
	if (ch->state == GUARD_UP && (ch->pass_nr != g->na->pass_nr || now_ns - ch->heard_ns >= SILENT_NS / 2)) {
		channel_retire(g, ch);
		return channel_call(g, addr, ret_ch);
	}
	*ret_ch = ch;
	return 0;
}

/* ---- sending ---- */

/** Complete a tail with what all have. */
static struct guard_tail
tail_of(struct guard_ep *g, struct guard_tail tail)
{
	size_t      name_bytes = 0;
	const void *name = na_ep_name(g->ep.inner, &name_bytes);

	D_ASSERT(name_bytes <= sizeof(tail.name));
	memcpy(tail.name, name, name_bytes);
	tail.name_bytes = name_bytes;
	tail.magic = GUARD_MAGIC;
	return tail;
}

static void
send_with_tail(struct guard_ep *g, na_addr_t to, const struct guard_tail *tail, struct na_msg *msg)
{
	D_ASSERT(msg->len <= GUARD_BODY_BYTES_MAX);
	memcpy(msg->data + msg->len, tail, sizeof(*tail));
	msg->len += sizeof(*tail);
	na_msg_send(g->ep.inner, to, msg);
}

void
guard_plain_send(struct guard_ep *g, na_addr_t to, struct guard_tail tail, const void *body, uint32_t bytes)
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

/** Takes @msg only if it succeeds. */
static int
seal_and_send(struct guard_ep *g, struct guard_channel *ch, enum guard_kind kind, struct na_msg *msg, struct guard_source first)
{
	struct guard_tail tail =
		tail_of(g, (struct guard_tail){.to = ch->peer_id, .from = ch->id, .seq = ch->sent_nr++, .kind = kind});
	int               rc;

	D_ASSERT(ch->state == GUARD_UP && kind >= GUARD_MESSAGE);
	tail.cookie = kind == GUARD_MESSAGE ? msg->cookie : 0;
	rc = guard_seal(ch->seal, g->na->encrypts, &tail, msg, first);
	if (rc == 0)
		send_with_tail(g, ch->addr, &tail, msg);
	return rc;
}

int
guard_channel_put(struct guard_ep *g, struct guard_channel *ch, enum guard_kind kind, struct na_msg *msg, struct guard_source first)
{
	int rc = seal_and_send(g, ch, kind, msg, first);

	if (rc != 0)
		na_msg_put(g->ep.inner, msg);
	return rc;
}

void
guard_msg_fail(struct guard_ep *g, na_addr_t to, struct na_msg *msg, int rc)
{
	D_ASSERT(rc < 0);
	msg->peer = to;
	msg->len = -rc;
	d_list_add_tail(&msg->link, &g->failed);
}

void
guard_msg_send(struct guard_ep *g, struct guard_channel *ch, struct na_msg *msg)
{
	int rc;

	if (ch->state == GUARD_CALLING) {
		d_list_add_tail(&msg->link, &ch->waiting);
		return;
	}
	/* A client that answers where an engine was called is told nothing. After another error the peer misses a message: it
	 * ends the channel at the next one. */
	rc = ch->calls && ch->user != 0 ? -DER_UNREACH : seal_and_send(g, ch, GUARD_MESSAGE, msg, (struct guard_source){0});
	if (rc != 0)
		guard_msg_fail(g, guard_channel_addr(ch), msg, rc);
}

/* ---- waiting for peers ---- */

void
guard_channel_heard(struct guard_ep *g, struct guard_channel *ch)
{
	ch->heard_ns = plat_boot_ns();
	d_list_del(&ch->link);
	d_list_add_tail(&ch->link, &g->channels);
}

void
guard_channel_watch(struct guard_ep *g, struct guard_channel *ch)
{
	if (ch->state == GUARD_UP && d_list_empty(&ch->rmas))
		guard_channel_heard(g, ch); /* its silence counts from here */
	if (d_list_empty(&ch->watch))
		d_list_add_tail(&ch->watch, &g->watched);
}

static int
channel_ask(struct guard_ep *g, struct guard_channel *ch, uint64_t now_ns)
{
	struct na_msg *probe;

	if (now_ns - ch->heard_ns >= (ch->state == GUARD_CALLING ? CALL_NS : RMA_NS)) {
		if (ch->state == GUARD_CALLING)
			guard_warn(g, "a peer does not answer a greeting: it is busy or gone, or its fabric_security is none");
		return ch->state == GUARD_CALLING ? -DER_UNREACH : -DER_TIMEDOUT;
	}
	if (now_ns - MAX_OF(ch->heard_ns, ch->asked_ns) < ASK_NS)
		return 0;
	ch->asked_ns = now_ns;
	if (ch->state == GUARD_CALLING) {
		guard_hello_send(g, ch);
		return 0;
	}
	probe = na_msg_get(g->ep.inner);
	if (probe == NULL)
		return 0;
	probe->len = 0;
	return guard_channel_put(g, ch, GUARD_PROBE, probe, (struct guard_source){0});
}

void
guard_channels_look(struct guard_ep *g)
{
	struct guard_channel *ch, *next;
	uint64_t              now_ns = plat_boot_ns();

	if (now_ns < g->look_ns)
		return;
	g->look_ns = now_ns + GUARD_LOOK_US * NSEC_PER_USEC / 2;
	d_list_for_each_safe(ch, next, &g->watched, watch) {
		int rc = 0;

		if (ch->state == GUARD_UP && d_list_empty(&ch->rmas))
			d_list_del(&ch->watch);
		else
			rc = channel_ask(g, ch, now_ns);
		if (rc != 0)
			guard_channel_end(g, ch, rc);
	}
}
