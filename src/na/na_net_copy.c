/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Transfers that travel in messages, for providers that cannot revoke access to registered memory (NET_KEY_COPY).
 *
 * The initiator sends a READ or a WRITE for each piece, and the owner of the memory answers each with a REPLY. The owner looks
 * the key up for every piece and copies the bytes itself. The provider therefore only ever touches message buffers.
 *
 * Messages to one peer stay in order, but are lost if the connection breaks. A reply that is out of order reveals a loss.
 * If the last pieces are lost, the answer to a PROBE overtakes their replies and reveals that.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <string.h>
#include "base/log.h"
#include "na/na_cut.h"
#include "na/na_net.h"
#include "platform/platform.h"

#define PIECE_BYTES  (NA_MSG_BYTES_MAX - sizeof(struct net_control))
#define WINDOW_BYTES (8 * PIECE_BYTES) /* of one transfer, in flight at a time */

/** The progress of a transfer, stored in na_rma.prov. */
struct copy {
	uint64_t id;
	uint64_t at;       /* The bytes before this offset are transferred. */
	uint64_t sent;     /* The bytes before this offset are requested. */
	uint64_t probe_ns; /* when the peer is probed next */
	uint64_t quiet_ns; /* the pause before that probe */
};
static_assert(sizeof(struct copy) <= sizeof(((struct na_rma *)NULL)->prov), "fits");

/* ---- the initiator ---- */

static struct copy *
copy_of(struct na_rma *rma)
{
	return (struct copy *)rma->prov;
}

static uint64_t
piece_bytes_at(const struct na_rma *rma, uint64_t offset)
{
	return MIN_OF(rma->bytes - offset, PIECE_BYTES);
}

/** Sends pieces until the window is full. A piece that finds no memory is sent after the next reply, or the probe fails. */
static void
copy_continue(struct net_ep *e, struct na_rma *rma)
{
	struct copy *copy = copy_of(rma);
	bool         writes = rma->kind == NA_RMA_WRITE;

	copy->quiet_ns = NET_QUIET_NS;
	copy->probe_ns = plat_now_ns() + NET_QUIET_NS;
	while (copy->sent < rma->bytes && copy->sent - copy->at < WINDOW_BYTES) {
		struct net_control request = net_control_of(e, writes ? NET_CONTROL_WRITE : NET_CONTROL_READ, copy->id, rma->key);

		request.remote = rma->remote + copy->sent;
		request.bytes = piece_bytes_at(rma, copy->sent);
		if (net_control_send(e, rma->peer, &request, (char *)rma->local + copy->sent, writes ? request.bytes : 0) != 0)
			return;
		copy->sent += request.bytes;
	}
}

void
net_copy_start(struct net_ep *e, struct na_rma *rma)
{
	*copy_of(rma) = (struct copy){.id = ++e->rma_id};
	d_list_add_tail(&rma->link, &e->copies);
	copy_continue(e, rma);
}

static void
copy_end(struct na_rma *rma, int rc)
{
	d_list_del(&rma->link);
	rma->done(rma, rc);
}

void
net_copy_abort(struct na_ep *ep, struct na_rma *rma)
{
	struct na_rma *other;

	d_list_for_each(other, &net_ep_of(ep)->copies, link) {
		if (other == rma) {
			copy_end(rma, -DER_UNREACH);
			return;
		}
	}
}

/** The pauses double, so that probes do not pile up behind a peer that is merely slow. */
static void
copy_probe(struct net_ep *e, struct na_rma *rma, uint64_t now_ns)
{
	struct copy       *copy = copy_of(rma);
	struct net_control probe = net_control_of(e, NET_CONTROL_PROBE, copy->id, rma->key);

	copy->quiet_ns *= 2;
	copy->probe_ns = now_ns + copy->quiet_ns;
	probe.remote = rma->remote + copy->at;
	(void)net_control_send(e, rma->peer, &probe, NULL, 0); /* The next probe tries again. */
}

void
net_copies_check(struct net_ep *e)
{
	uint64_t       now_ns = plat_now_ns();
	struct na_rma *rma, *next;

	if (now_ns < e->copy_check_ns)
		return;
	e->copy_check_ns = now_ns + NET_QUIET_NS / 2;
	d_list_for_each_safe(rma, next, &e->copies, link) {
		/* TCP would keep trying for many minutes, although the owner of the memory may be reachable through a relay. */
		if (copy_of(rma)->quiet_ns >= NET_CUT_QUIET_NS && na_loss_sample(&e->ep, rma->peer).is_cut)
			copy_end(rma, -DER_UNREACH);
		else if (now_ns >= copy_of(rma)->probe_ns)
			copy_probe(e, rma, now_ns);
	}
}

/** NULL: the transfer has ended. */
static struct na_rma *
copy_find(struct net_ep *e, const struct net_control *control)
{
	struct na_rma *rma;

	d_list_for_each(rma, &e->copies, link)
		if (copy_of(rma)->id == control->id && rma->key == control->key)
			return rma;
	return NULL;
}

static void
reply_receive(struct net_ep *e, struct na_rma *rma, const struct net_control *reply, const char *data, size_t data_bytes)
{
	struct copy *copy = copy_of(rma);
	uint64_t     bytes = piece_bytes_at(rma, copy->at);

	if (reply->rc != 0) {
		copy_end(rma, -DER_NO_PERM);
		return;
	}
	if (reply->remote != rma->remote + copy->at || copy->at == copy->sent ||
	    data_bytes != (rma->kind == NA_RMA_READ ? bytes : 0)) {
		copy_end(rma, -DER_UNREACH);
		return;
	}
	memcpy((char *)rma->local + copy->at, data, data_bytes);
	copy->at += bytes;
	if (copy->at == rma->bytes)
		copy_end(rma, 0);
	else
		copy_continue(e, rma);
}

void
net_copy_send_failed(struct net_ep *e, const struct net_control *request, int rc)
{
	bool           is_reply = request->kind == NET_CONTROL_REPLY || request->kind == NET_CONTROL_PROBE_REPLY;
	struct na_rma *rma = is_reply ? NULL : copy_find(e, request);

	if (rma != NULL)
		copy_end(rma, rc);
}

/* ---- the owner of the memory ---- */

/** The bytes that @request names. NULL: the key is revoked, or does not allow this access. */
static char *
piece_locate(struct net_ep *e, const struct net_control *request)
{
	unsigned           access = request->kind == NET_CONTROL_READ ? NA_MR_PEER_READS : NA_MR_PEER_WRITES;
	struct net_region *region = net_region_reach(e, request->key, access, request->remote, request->bytes);

	return region == NULL || request->bytes > PIECE_BYTES ? NULL : region->buf + (request->remote - region->base);
}

static void
request_serve(struct net_ep *e, const struct net_control *request, const char *data, size_t data_bytes)
{
	struct net_control reply = *request;
	char              *piece = NULL;
	na_addr_t          peer;

	/* An endpoint below the secure channel shares no memory. It must not answer strangers. */
	if (!e->has_shared_memory || data_bytes != (request->kind == NET_CONTROL_WRITE ? request->bytes : 0))
		return;
	if (e->ep.cls->addr_insert_name(&e->ep, request->name, request->name_bytes, &peer) != 0)
		return;
	reply.kind = NET_CONTROL_PROBE_REPLY;
	if (request->kind != NET_CONTROL_PROBE) {
		piece = piece_locate(e, request);
		reply.kind = NET_CONTROL_REPLY;
		reply.rc = piece == NULL ? -DER_NO_PERM : 0;
	}
	if (piece != NULL)
		memcpy(piece, data, data_bytes);
	/* If the reply cannot be sent, the initiator notices the loss. */
	(void)net_control_send(e, peer, &reply, piece, piece != NULL && request->kind == NET_CONTROL_READ ? request->bytes : 0);
	net_addr_put(&e->ep, peer);
}

void
net_copy_receive(struct net_ep *e, const struct net_control *control, const char *data, size_t data_bytes)
{
	struct na_rma *rma;

	switch (control->kind) {
	case NET_CONTROL_READ:
	case NET_CONTROL_WRITE:
	case NET_CONTROL_PROBE:
		request_serve(e, control, data, data_bytes);
		break;
	case NET_CONTROL_REPLY:
		rma = copy_find(e, control);
		if (rma != NULL)
			reply_receive(e, rma, control, data, data_bytes);
		break;
	case NET_CONTROL_PROBE_REPLY:
		rma = copy_find(e, control);
		if (rma != NULL && control->remote == rma->remote + copy_of(rma)->at)
			copy_end(rma, -DER_UNREACH);
		break;
	default:
		D_DEBUG("a control message of unknown kind %u is dropped\n", control->kind);
	}
}
