/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A guarded endpoint wraps an inner one, of any provider and with its links. Between two guarded endpoints there is a *channel*:
 * the first message to an address waits until it has come up (na_guard_greet.c). From then on each message is sealed
 * (na_guard_seal.c), and the receiver is told which user's it is. An answer goes to the address of the channel on which its
 * question came, so nobody can have it sent under other keys. Remote memory travels in messages, too (na_guard_rma.c).
 *
 * Invariants:
 *  1. The endpoint's user gets a message only if it was sealed by the peer of a channel, and is the next one of that channel:
 *     none twice, none out of order, and none after one was lost, for the channel ends then.
 *  2. An engine takes nothing from a client whose ticket has ended.
 *  3. What is not sealed can end a channel, or make a message fail, and only if it has the channel's random number.
 *  4. Failures and ends of RMAs are told in na_ep_progress(), when nothing is half done.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include "base/log.h"
#include "na/na_guard_int.h"
#include "platform/platform.h"

static const struct na_class guard_class;

/* ---- what the inner endpoint says ---- */

/** False: it has none. */
static bool
tail_get(const struct na_msg *msg, struct guard_tail *ret_tail)
{
	if (msg->len < sizeof(*ret_tail))
		return false;
	memcpy(ret_tail, msg->data + msg->len - sizeof(*ret_tail), sizeof(*ret_tail));
	return ret_tail->magic == GUARD_MAGIC;
}

/** The link that it came through, or what it says; to be put. NA_ADDR_NONE: no address. */
static na_addr_t
sender_of(struct guard_ep *g, const struct na_msg *msg, const void *name, size_t name_bytes)
{
	na_addr_t addr = msg->peer;

	return addr != NA_ADDR_NONE || na_addr_insert_name(g->ep.inner, name, name_bytes, &addr) == 0 ? addr : NA_ADDR_NONE;
}

static void
stranger_recv(struct guard_ep *g, struct na_msg *msg)
{
	uint8_t   name[NA_NAME_BYTES_MAX];
	size_t    name_bytes = 0;
	na_addr_t from = NA_ADDR_NONE;

	guard_warn(g,
		   "a message without a pass was refused: its sender has no daos_agent, an older release, or fabric_security none");
	if (g->attr.refuse != NULL && g->attr.refuse(g->attr.arg, msg, name, &name_bytes))
		from = sender_of(g, msg, name, name_bytes);
	if (from == NA_ADDR_NONE)
		na_msg_put(g->ep.inner, msg);
	else
		na_msg_send(g->ep.inner, from, msg);
	na_addr_put(g->ep.inner, from);
}

/** A HELLO, or a sealed message of a channel that is not there. */
static void
unknown_recv(struct guard_ep *g, const struct guard_tail *tail, const struct na_msg *msg)
{
	na_addr_t from = sender_of(g, msg, tail->name, tail->name_bytes);

	if (from != NA_ADDR_NONE && tail->kind == GUARD_HELLO)
		guard_hello_recv(g, from, tail, msg);
	else if (from != NA_ADDR_NONE)
		guard_plain_send(
			g, from,
			(struct guard_tail){.to = tail->from, .from = tail->to, .cookie = tail->cookie, .kind = GUARD_UNKNOWN},
			NULL, 0);
	na_addr_put(g->ep.inner, from);
}

/** The peer was restarted, or has dropped the channel. One message is known not to have arrived. Takes @msg. */
static void
gone_recv(struct guard_ep *g, struct guard_channel *ch, const struct guard_tail *tail, struct na_msg *msg)
{
	msg->cookie = tail->cookie;
	guard_msg_fail(g, guard_channel_addr(ch), msg, -DER_UNREACH);
	guard_channel_break(g, ch);
}

/** Invariants 1 and 2. Errors: NO_PERM it is to be ignored | UNREACH the channel is over */
static int
sealed_check(struct guard_ep *g, struct guard_channel *ch, const struct guard_tail *tail, struct na_msg *msg)
{
	if (tail->seq < ch->taken_nr || !guard_unseal(ch->open, g->na->encrypts, tail, msg)) {
		guard_warn(g, "a message was dropped: it was changed on its way, or is a copy of an earlier one");
		return -DER_NO_PERM;
	}
	if (tail->kind == GUARD_MESSAGE && ch->calls && ch->user != 0) /* an engine calls a client for its memory alone */
		return -DER_UNREACH;
	if (tail->seq != ch->taken_nr++ || (ch->user != 0 && ch->end_s <= plat_realtime_ns() / NSEC_PER_SEC))
		return -DER_UNREACH;
	ch->state = GUARD_UP;
	guard_channel_heard(g, ch);
	return 0;
}

/** True: the endpoint's user has taken @msg. */
static bool
sealed_recv(struct guard_ep *g, struct guard_channel *ch, const struct guard_tail *tail, struct na_msg *msg)
{
	int rc = sealed_check(g, ch, tail, msg);

	if (rc == 0 && tail->kind == GUARD_MESSAGE) {
		msg->peer = guard_channel_addr(ch);
		msg->user = ch->user;
		g->attr.recv(g->attr.arg, msg);
		return true;
	}
	if (rc == 0 && tail->kind != GUARD_PROBE)
		rc = guard_piece_recv(g, ch, tail->kind, msg);
	if (rc != 0 && rc != -DER_NO_PERM) {
		guard_channel_end(g, ch, -DER_UNREACH);
		unknown_recv(g, tail, msg);
	}
	return false;
}

static void
inner_recv(void *arg, struct na_msg *msg)
{
	struct guard_ep      *g = arg;
	struct guard_channel *ch;
	struct guard_tail     tail;
	int                   rc = 0;

	if (!tail_get(msg, &tail)) {
		stranger_recv(g, msg);
		return;
	}
	msg->len -= sizeof(tail);
	ch = guard_channel_find(g, tail.to);
	if (tail.kind == GUARD_UNKNOWN && ch != NULL) {
		gone_recv(g, ch, &tail, msg);
		return;
	}
	if (tail.kind == GUARD_HELLO || (tail.kind >= GUARD_MESSAGE && (ch == NULL || ch->state == GUARD_BROKEN)))
		unknown_recv(g, &tail, msg);
	else if (ch != NULL && ch->state == GUARD_CALLING && (tail.kind == GUARD_WELCOME || tail.kind == GUARD_REFUSED))
		rc = guard_answer_recv(g, ch, &tail, msg);
	else if (ch != NULL && ch->state != GUARD_CALLING && tail.kind >= GUARD_MESSAGE && sealed_recv(g, ch, &tail, msg))
		return;
	if (rc != 0)
		guard_channel_end(g, ch, rc);
	na_msg_put(g->ep.inner, msg);
}

static void
inner_send_failed(void *arg, const struct na_msg *msg, na_addr_t to, int rc)
{
	struct guard_ep      *g = arg;
	struct guard_channel *ch;
	struct guard_tail     tail;

	if (!tail_get(msg, &tail) || tail.kind == GUARD_UNKNOWN)
		return;
	ch = guard_channel_find(g, tail.from);
	if (ch != NULL) {
		to = guard_channel_addr(ch);
		guard_channel_end(g, ch, rc);
	}
	if (tail.kind == GUARD_MESSAGE)
		g->attr.send_failed(g->attr.arg, msg, to, rc);
}

static void
inner_linked(void *arg, na_addr_t link, int rc)
{
	struct guard_ep *g = arg;

	g->attr.linked(g->attr.arg, link, rc);
}

/* ---- endpoints ---- */

static int
guard_ep_open(struct na *na, const struct na_ep_attr *attr, struct na_ep **ret_ep)
{
	struct guard_ep  *g = calloc(1, sizeof(*g));
	struct na_ep_attr inner = {
		.port = attr->port, .recv = inner_recv, .send_failed = inner_send_failed, .linked = inner_linked, .arg = g};
	int               rc;

	if (g == NULL)
		return -DER_NOMEM;
	g->na = CONTAINER_OF(na, struct guard_na, na);
	rc = na_ep_open(g->na->inner, &inner, &g->ep.inner);
	if (rc != 0) {
		free(g);
		return rc;
	}
	g->ep.cls = &guard_class;
	g->attr = *attr;
	guard_channels_init(g);
	guard_mrs_init(g);
	d_list_init(&g->failed);
	d_list_init(&g->rmas_done);
	*ret_ep = &g->ep;
	return 0;
}

static void
guard_ep_stop(struct na_ep *ep)
{
	struct guard_ep *g = guard_ep_of(ep);
	struct na_msg   *msg;

	if (g->stopped)
		return;
	g->stopped = true;
	guard_channels_fini(g);
	d_list_init(&g->rmas_done);
	while ((msg = d_list_first(&g->failed, struct na_msg, link)) != NULL) {
		d_list_del(&msg->link);
		na_msg_put(ep->inner, msg);
	}
	na_ep_stop(ep->inner);
}

static void
guard_ep_close(struct na_ep *ep)
{
	guard_ep_stop(ep);
	na_ep_close(ep->inner);
	d_hash_fini(&guard_ep_of(ep)->mrs);
	free(guard_ep_of(ep));
}

/** Invariant 4. Returns how many there were. */
static int
ends_tell(struct guard_ep *g)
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
guard_ep_progress(struct na_ep *ep, uint32_t event_nr)
{
	struct guard_ep *g = guard_ep_of(ep);
	int              rc = na_ep_progress(ep->inner, event_nr), nr;

	if (!d_list_empty(&g->watched) && rc <= 0) /* what has arrived comes first: this end may have been the slow one */
		guard_channels_look(g);
	nr = ends_tell(g);
	return rc < 0 && nr == 0 ? rc : nr + MAX_OF(rc, 0);
}

static bool
has_ends_to_tell(struct na_ep *ep)
{
	return !d_list_empty(&guard_ep_of(ep)->failed) || !d_list_empty(&guard_ep_of(ep)->rmas_done);
}

static bool
guard_ep_arm(struct na_ep *ep)
{
	return !has_ends_to_tell(ep) && na_ep_arm(ep->inner);
}

static bool
guard_ep_busy(struct na_ep *ep)
{
	return has_ends_to_tell(ep) || na_ep_busy(ep->inner);
}

static uint32_t
guard_ep_repoll_us(struct na_ep *ep)
{
	uint32_t us = na_ep_repoll_us(ep->inner);

	return d_list_empty(&guard_ep_of(ep)->watched) ? us : MIN_OF(us, GUARD_LOOK_US);
}

static void
guard_send(struct na_ep *ep, na_addr_t to, struct na_msg *msg)
{
	struct guard_ep      *g = guard_ep_of(ep);
	struct guard_channel *ch;
	int                   rc = guard_channel_to(g, to, &ch);

	if (rc == 0)
		guard_msg_send(g, ch, msg);
	else
		guard_msg_fail(g, to, msg, rc);
}

/* ---- what the inner endpoint does alone ---- */

static int
guard_ep_uri(struct na_ep *ep, char *buf, size_t buf_bytes)
{
	return na_ep_uri(ep->inner, buf, buf_bytes);
}

static const void *
guard_ep_name(struct na_ep *ep, size_t *ret_bytes)
{
	return na_ep_name(ep->inner, ret_bytes);
}

static int
guard_ep_fd(struct na_ep *ep)
{
	return na_ep_fd(ep->inner);
}

static int
guard_addr_insert(struct na_ep *ep, const char *uri, na_addr_t *ret_addr)
{
	return na_addr_insert(ep->inner, uri, ret_addr);
}

static int
guard_addr_insert_name(struct na_ep *ep, const void *name, size_t bytes, na_addr_t *ret_addr)
{
	return na_addr_insert_name(ep->inner, name, bytes, ret_addr);
}

static void
guard_addr_get(struct na_ep *ep, na_addr_t addr)
{
	na_addr_get(ep->inner, addr);
}

static void
guard_addr_put(struct na_ep *ep, na_addr_t addr)
{
	na_addr_put(ep->inner, addr);
}

static struct na_msg *
guard_msg_get(struct na_ep *ep)
{
	return na_msg_get(ep->inner);
}

static void
guard_msg_put(struct na_ep *ep, struct na_msg *msg)
{
	na_msg_put(ep->inner, msg);
}

/* ---- the network ---- */

static void
guard_close(struct na *na)
{
	struct guard_na *guard = CONTAINER_OF(na, struct guard_na, na);

	na_close(guard->inner);
	pthread_mutex_destroy(&guard->lock);
	OPENSSL_cleanse(guard, sizeof(*guard));
	free(guard);
}

static const struct na_class guard_class = {
	.name = "guard",
	.tail_bytes = sizeof(struct guard_tail),
	.close = guard_close,
	.ep_open = guard_ep_open,
	.ep_stop = guard_ep_stop,
	.ep_close = guard_ep_close,
	.ep_uri = guard_ep_uri,
	.ep_name = guard_ep_name,
	.ep_progress = guard_ep_progress,
	.ep_fd = guard_ep_fd,
	.ep_arm = guard_ep_arm,
	.ep_busy = guard_ep_busy,
	.ep_repoll_us = guard_ep_repoll_us,
	.addr_insert = guard_addr_insert,
	.addr_insert_name = guard_addr_insert_name,
	.addr_get = guard_addr_get,
	.addr_put = guard_addr_put,
	.msg_get = guard_msg_get,
	.msg_put = guard_msg_put,
	.msg_send = guard_send,
	.mr_create = guard_mr_create,
	.mr_destroy = guard_mr_destroy,
	.rma_start = guard_rma_start,
};

void
na_guard_pass_set(struct na *na, const struct na_pass *pass)
{
	struct guard_na *guard = CONTAINER_OF(na, struct guard_na, na);

	D_ASSERT(na->cls == &guard_class);
	pthread_mutex_lock(&guard->lock);
	if (pass->ticket.user == guard->user && memcmp(&pass->ticket, &guard->pass.ticket, sizeof(pass->ticket)) != 0) {
		guard->pass = *pass;
		guard->pass_nr++;
	}
	guard->pass_ns = plat_boot_ns();
	pthread_mutex_unlock(&guard->lock);
}

int
na_guard_open(struct na *inner, const struct na_guard_attr *attr, struct na **ret_na)
{
	struct guard_na *guard = calloc(1, sizeof(*guard));
	struct na_pass   pass = {0};
	int              rc = guard == NULL ? -DER_NOMEM : 0;

	if (rc == 0 && attr->secrets != NULL)
		rc = na_pass_grant(attr->secrets, 0, &pass);
	else if (rc == 0)
		pass = *attr->pass;
	if (rc == 0 && pass.ticket.level != NA_GUARD_SIGNED && pass.ticket.level != NA_GUARD_ENCRYPTED)
		rc = -DER_INVAL;
	if (rc != 0) {
		free(guard);
		na_close(inner);
		return rc;
	}
	*guard = (struct guard_na){.na = *inner,
				   .inner = inner,
				   .is_engine = attr->secrets != NULL,
				   .encrypts = pass.ticket.level == NA_GUARD_ENCRYPTED,
				   .user = pass.ticket.user,
				   .renew = attr->renew,
				   .arg = attr->arg};
	guard->na.cls = &guard_class;
	if (guard->is_engine)
		guard->secrets = *attr->secrets;
	pthread_mutex_init(&guard->lock, NULL);
	na_guard_pass_set(&guard->na, &pass);
	*ret_na = &guard->na;
	return 0;
}
