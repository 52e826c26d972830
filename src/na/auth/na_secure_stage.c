/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Bulk data of a secure channel on an RDMA fabric. The sender encrypts a round into a *staging buffer*, and names it in a protected
 * message. The receiver reads that buffer by RDMA into one of its own, and decrypts from there.
 *
 *     sender ── OFFER: where the buffer is, and its authentication tag ──▶ receiver
 *            ◀── RDMA read ──
 *            ◀── TAKEN ──
 *
 * Anybody on the fabric can guess the key of registered memory. So staging buffers are registered for reading only, and hold
 * nothing but ciphertext, whatever the security level is. A buffer can therefore stay registered, and serve any user next.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "na/auth/na_secure_int.h"

#define OFFER_BYTES_MIN (64u << 10) /**< A smaller round is not worth the further round trip. */
#define STAGE_NR_MAX    16u         /**< An endpoint keeps so many buffers. If all are in use, it sends rounds in messages. */

struct stage {
	d_list_t            link; /**< In secure_channel.offers, or in one of the endpoint's lists. */
	struct secure_ep   *g;
	struct na_mr       *mr; /**< NULL until the buffer is first offered. */
	struct na_mr_remote remote;
	struct secure_offer offer;
	struct na_rma       pull;
	uint64_t            channel_id; /**< Of the pull. The channel can end first. */
	secure_pulled_cb_t  pulled;
	char                bytes[SECURE_ROUND_BYTES];
};

/* ---- buffers ---- */

/** Returns NULL if memory runs out. */
static struct stage *
stage_get(struct secure_ep *g)
{
	struct stage *stage = d_list_first(&g->stages_idle, struct stage, link);

	if (stage != NULL) {
		d_list_del(&stage->link);
		return stage;
	}
	stage = calloc(1, sizeof(*stage)); /* Peers must not find earlier contents of the heap. */
	if (stage == NULL)
		return NULL;
	d_list_init(&stage->link);
	stage->g = g;
	g->stage_nr++;
	return stage;
}

static void
stage_free(struct stage *stage)
{
	d_list_del(&stage->link);
	na_mr_destroy(stage->g->ep.inner, stage->mr);
	stage->g->stage_nr--;
	free(stage);
}

/** A registered buffer always stays. A late read of a closed region would break the connection. */
static void
stage_put(struct stage *stage)
{
	d_list_del(&stage->link);
	if (stage->g->stage_nr > STAGE_NR_MAX && stage->mr == NULL)
		stage_free(stage);
	else
		d_list_add(&stage->link, &stage->g->stages_idle);
}

void
secure_stages_withdraw(struct secure_ep *g, struct secure_channel *ch)
{
	struct stage *stage, *next;

	d_list_for_each_safe(stage, next, &ch->offers, link)
		stage_put(stage);
}

void
secure_stages_fini(struct secure_ep *g)
{
	struct stage *stage, *next;

	d_list_for_each_safe(stage, next, &g->stages_filling, link) {
		na_addr_put(g->ep.inner, stage->pull.peer);
		stage_free(stage);
	}
	d_list_for_each_safe(stage, next, &g->stages_idle, link)
		stage_free(stage);
	D_ASSERT(g->stage_nr == 0);
}

static int
offer_send(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind, const struct secure_offer *offer)
{
	struct na_msg *msg = na_msg_get(g->ep.inner);

	if (msg == NULL)
		return -DER_NOMEM;
	msg->len = sizeof(*offer);
	return secure_channel_put(g, ch, kind, msg, (struct secure_source){offer, sizeof(*offer)});
}

static bool
channel_has_rdma(const struct secure_ep *g, const struct secure_channel *ch)
{
	return g->na->na.has_rdma && ch->protocol == SECURE_TLS && !na_addr_is_link(ch->addr);
}

/* ---- the sender ---- */

/** Returns a registered buffer, or NULL if there is none to spare. */
static struct stage *
stage_get_registered(struct secure_ep *g)
{
	struct stage *stage;

	d_list_for_each(stage, &g->stages_idle, link) {
		if (stage->mr != NULL) {
			d_list_del(&stage->link);
			return stage;
		}
	}
	if (g->registration_failed || g->stage_nr + d_list_empty(&g->stages_idle) > STAGE_NR_MAX)
		return NULL;
	stage = stage_get(g);
	if (stage == NULL ||
	    na_mr_create(g->ep.inner, stage->bytes, sizeof(stage->bytes), NA_MR_PEER_READS, &stage->mr, &stage->remote) == 0)
		return stage;
	g->registration_failed = true;
	stage_put(stage);
	return NULL;
}

int
secure_stage_offer(struct secure_ep *g, struct secure_channel *ch, struct secure_offer offer, const void *src, bool *ret_offered)
{
	bool          may_offer = channel_has_rdma(g, ch) && (g->na->is_engine || offer.kind == SECURE_BYTES);
	struct stage *stage = may_offer && offer.piece.bytes >= OFFER_BYTES_MIN ? stage_get_registered(g) : NULL;
	int           rc;

	*ret_offered = stage != NULL;
	if (stage == NULL)
		return 0;
	offer.seq = ch->sent_nr;
	offer.base = stage->remote.base;
	offer.key = stage->remote.key;
	stage->offer = offer;
	secure_channel_watch(g, ch);
	d_list_add_tail(&stage->link, &ch->offers);
	rc = secure_offer_encrypt(ch->send_cipher, &offer, stage->bytes, src);
	return rc != 0 ? rc : offer_send(g, ch, SECURE_OFFER, &offer);
}

int
secure_stage_taken(struct secure_ep *g, struct secure_channel *ch, const struct secure_offer *offer)
{
	struct stage *stage;

	d_list_for_each(stage, &ch->offers, link) {
		if (stage->offer.seq == offer->seq) {
			stage_put(stage);
			return 0;
		}
	}
	return -DER_PROTO;
}

/* ---- the receiver ---- */

/** If this ends the channel, the sender learns of it with its next probe. */
static void
pull_done(struct na_rma *rma, int rc)
{
	struct stage          *stage = CONTAINER_OF(rma, struct stage, pull);
	struct secure_ep      *g = stage->g;
	struct secure_channel *ch = secure_channel_find(g, stage->channel_id);

	if (ch != NULL && ch->state == SECURE_UP) {
		if (rc == 0)
			rc = offer_send(g, ch, SECURE_TAKEN, &stage->offer);
		if (rc == 0)
			rc = stage->pulled(g, ch, &stage->offer, stage->bytes);
		if (rc != 0)
			secure_channel_end(g, ch, -DER_UNREACH);
	}
	na_addr_put(g->ep.inner, rma->peer);
	stage_put(stage);
}

int
secure_stage_pull(struct secure_ep *g, struct secure_channel *ch, const struct secure_offer *offer, secure_pulled_cb_t pulled)
{
	struct stage *stage;

	if (!channel_has_rdma(g, ch) || offer->piece.bytes == 0 || offer->piece.bytes > SECURE_ROUND_BYTES)
		return -DER_PROTO;
	stage = stage_get(g);
	if (stage == NULL)
		return -DER_NOMEM;
	stage->offer = *offer;
	stage->channel_id = ch->id;
	stage->pulled = pulled;
	stage->pull = (struct na_rma){.kind = NA_RMA_READ,
				      .peer = ch->addr,
				      .local = stage->bytes,
				      .bytes = offer->piece.bytes,
				      .remote = offer->base,
				      .key = offer->key,
				      .done = pull_done};
	d_list_add_tail(&stage->link, &g->stages_filling);
	na_addr_get(g->ep.inner, ch->addr);
	na_rma_start(g->ep.inner, &stage->pull);
	return 0;
}
