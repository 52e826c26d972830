/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Remote memory access over a secure channel. The user's memory is not registered with the provider, because the provider admits
 * anybody who guesses a key. The bytes travel in rounds. A round consists of protected messages, or on an RDMA fabric of one OFFER
 * (na_secure_stage.c).
 *
 *     READ ──▶                           WRITE, WRITE, ... ──▶
 *          ◀── BYTES, BYTES, ...                           ◀── WRITTEN
 *
 * Engines may read and write all memory whose key they have. A client may only read, and must know a random 64-bit key to do so.
 * The key of a client's memory names its user, and CART refuses it in the request of another one (crt_proc.c). An engine therefore
 * never accesses one user's memory with a key that another user supplied.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "na/auth/na_secure_int.h"

#define PIECE_BYTES ((uint32_t)((SECURE_BODY_BYTES_MAX - sizeof(struct secure_piece)) / 64 * 64))
#define USER_BITS   0xffffffffULL

struct secure_mr {
	struct d_hash_node node;
	uint64_t           key;
	char              *buf;
	size_t             bytes;
	unsigned           access;
};

/** The progress of an RMA, stored in na_rma.prov. */
struct rma_round {
	uint64_t op;
	uint64_t at;         /**< The number of bytes that are done. */
	uint64_t end;        /**< The number of bytes that will be done after this round. */
	bool     is_offered; /**< The peer has answered this round's READ with an OFFER. */
};
static_assert(sizeof(struct rma_round) <= sizeof(((struct na_rma *)NULL)->prov), "fits");

static struct rma_round *
round_of(struct na_rma *rma)
{
	return (struct rma_round *)rma->prov;
}

/* ---- local memory ---- */

static bool
mr_has_key(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return memcmp(&CONTAINER_OF(node, struct secure_mr, node)->key, key, key_bytes) == 0;
}

void
secure_mrs_init(struct secure_ep *g)
{
	d_hash_init(&g->mrs, mr_has_key);
}

int
secure_mr_create(struct na_ep *ep, void *buf, size_t bytes, unsigned access, struct na_mr **ret_mr, struct na_mr_remote *ret_remote)
{
	struct secure_ep *g = secure_ep_of(ep);
	struct secure_mr *mr = malloc(sizeof(*mr));

	if (mr == NULL)
		return -DER_NOMEM;
	*mr = (struct secure_mr){.buf = buf, .bytes = bytes, .access = access};
	do {
		if (!g->na->is_engine) {
			mr->key = ++g->op_nr << 32 | (g->na->user & USER_BITS);
		} else if (na_random(&mr->key, sizeof(mr->key)) != 0) {
			free(mr);
			return -DER_NOMEM;
		}
	} while (d_hash_insert(&g->mrs, &mr->node, &mr->key, sizeof(mr->key)) != 0);
	*ret_mr = (struct na_mr *)mr;
	*ret_remote = (struct na_mr_remote){.key = mr->key};
	return 0;
}

void
secure_mr_destroy(struct na_ep *ep, struct na_mr *mr)
{
	d_hash_remove(&secure_ep_of(ep)->mrs, &((struct secure_mr *)mr)->node);
	free(mr);
}

/** Returns the address of the bytes that a peer names, or NULL if the peer may not access them. */
static char *
mr_reach(struct secure_ep *g, const struct secure_channel *ch, const struct secure_piece *piece, unsigned access)
{
	struct d_hash_node     *node = d_hash_find(&g->mrs, &piece->key, sizeof(piece->key));
	const struct secure_mr *mr = node == NULL ? NULL : CONTAINER_OF(node, struct secure_mr, node);

	if (mr == NULL || (mr->access & access) == 0 || (ch->user != 0 && access == NA_MR_PEER_WRITES))
		return NULL;
	return piece->off <= mr->bytes && piece->bytes <= mr->bytes - piece->off ? mr->buf + piece->off : NULL;
}

/* ---- pieces ---- */

static int
piece_send(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind, const struct secure_piece *piece,
	   struct secure_source bytes)
{
	struct na_msg *msg = na_msg_get(g->ep.inner);

	if (msg == NULL)
		return -DER_NOMEM;
	memcpy(msg->data + bytes.bytes, piece, sizeof(*piece));
	msg->len = bytes.bytes + sizeof(*piece);
	msg->has_next = bytes.bytes > 0 && bytes.bytes < piece->bytes;
	return secure_channel_put(g, ch, kind, msg, bytes);
}

/** Sends piece.bytes bytes from @src, in as many messages as necessary. */
static int
pieces_send(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind, struct secure_piece piece, const char *src)
{
	int rc;

	do {
		uint32_t bytes = MIN_OF(piece.bytes, PIECE_BYTES);

		rc = piece_send(g, ch, kind, &piece, (struct secure_source){src, bytes});
		src += bytes;
		piece.off += bytes;
		piece.bytes -= bytes;
	} while (rc == 0 && piece.bytes > 0);
	return rc;
}

static int
round_send(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind, struct secure_piece piece, const char *src)
{
	bool is_offered;
	int  rc = secure_stage_offer(g, ch, (struct secure_offer){.piece = piece, .kind = kind}, src, &is_offered);

	return rc != 0 || is_offered ? rc : pieces_send(g, ch, kind, piece, src);
}

static int
read_serve(struct secure_ep *g, struct secure_channel *ch, struct secure_piece piece)
{
	const char *src = piece.bytes <= SECURE_ROUND_BYTES ? mr_reach(g, ch, &piece, NA_MR_PEER_READS) : NULL;

	if (src != NULL)
		return round_send(g, ch, SECURE_BYTES, piece, src);
	piece.rc = -DER_NO_PERM;
	return piece_send(g, ch, SECURE_BYTES, &piece, (struct secure_source){0});
}

/** Handles one WRITE. Each piece names the rest of its round, so the last piece fails if any earlier one did. */
static int
write_serve(struct secure_ep *g, struct secure_channel *ch, struct secure_piece piece, struct secure_source got)
{
	char *dst = mr_reach(g, ch, &piece, NA_MR_PEER_WRITES);

	if (got.bytes > piece.bytes)
		return -DER_PROTO;
	if (dst != NULL)
		memcpy(dst, got.src, got.bytes);
	if (got.bytes < piece.bytes)
		return 0;
	piece.rc = dst == NULL ? -DER_NO_PERM : 0;
	return piece_send(g, ch, SECURE_WRITTEN, &piece, (struct secure_source){0});
}

/* ---- operations ---- */

void
secure_rma_end(struct secure_ep *g, struct na_rma *rma, int rc)
{
	rma->rc = rc;
	d_list_del(&rma->link);
	d_list_add_tail(&rma->link, &g->rmas_done);
}

static bool
leads_to_owner(const struct secure_channel *ch, const struct na_rma *rma)
{
	return ch->user == 0 || ((rma->key ^ ch->user) & USER_BITS) == 0;
}

/** Starts the next round of an RMA, or completes the RMA. */
static int
rma_go(struct secure_ep *g, struct secure_channel *ch, struct na_rma *rma)
{
	struct rma_round   *round = round_of(rma);
	struct secure_piece piece = {
		.key = rma->key, .off = rma->remote + round->at, .bytes = MIN_OF(rma->bytes - round->at, SECURE_ROUND_BYTES)};
	bool is_owner = leads_to_owner(ch, rma);

	D_ASSERT(round->at == round->end);
	if (piece.bytes == 0 || !is_owner) {
		secure_rma_end(g, rma, is_owner ? 0 : -DER_NO_PERM);
		return 0;
	}
	piece.op = round->op = ++g->op_nr;
	round->end += piece.bytes;
	round->is_offered = false;
	if (rma->kind == NA_RMA_READ)
		return piece_send(g, ch, SECURE_READ, &piece, (struct secure_source){0});
	return round_send(g, ch, SECURE_WRITE, piece, (const char *)rma->local + round->at);
}

int
secure_rmas_begin(struct secure_ep *g, struct secure_channel *ch)
{
	struct na_rma *rma, *next;
	int            rc = 0;

	d_list_for_each_safe(rma, next, &ch->rmas, link) {
		if (rc == 0)
			rc = rma_go(g, ch, rma);
	}
	return rc;
}

void
secure_rma_start(struct na_ep *ep, struct na_rma *rma)
{
	struct secure_ep      *g = secure_ep_of(ep);
	struct secure_channel *ch;
	int                    rc = secure_channel_to(g, rma->peer, &ch);

	*round_of(rma) = (struct rma_round){0};
	d_list_init(&rma->link);
	/* The channel may date from an earlier program at that address. Only a new handshake tells who is there now. */
	if (rc == 0 && ch->calls && ch->state == SECURE_UP && !leads_to_owner(ch, rma))
		rc = secure_channel_recall(g, &ch);
	if (rc != 0) {
		secure_rma_end(g, rma, rc);
		return;
	}
	secure_channel_watch(g, ch);
	d_list_add_tail(&rma->link, &ch->rmas);
	rc = ch->state == SECURE_UP ? rma_go(g, ch, rma) : 0;
	if (rc != 0)
		secure_channel_end(g, ch, rc);
}

void
secure_rma_abort(struct na_ep *ep, struct na_rma *rma)
{
	struct secure_ep      *g = secure_ep_of(ep);
	struct secure_channel *ch;
	struct na_rma         *other;

	d_list_for_each(ch, &g->watched, watch) {
		d_list_for_each(other, &ch->rmas, link) {
			if (other == rma) {
				secure_channel_end(g, ch, -DER_UNREACH);
				return;
			}
		}
	}
}

/** Returns the RMA that a reply belongs to, or NULL. Replies arrive nearly in the order of the rounds, so the search is short. */
static struct na_rma *
rma_find(struct secure_channel *ch, enum na_rma_kind kind, const struct secure_piece *piece)
{
	struct na_rma *rma;

	d_list_for_each(rma, &ch->rmas, link)
		if (round_of(rma)->op == piece->op && rma->kind == kind)
			return rma;
	return NULL;
}

/** Handles BYTES or WRITTEN. */
static int
reply_take(struct secure_ep *g, struct secure_channel *ch, enum na_rma_kind kind, const struct secure_piece *piece,
	   struct secure_source got)
{
	struct na_rma    *rma = rma_find(ch, kind, piece);
	struct rma_round *round = rma == NULL ? NULL : round_of(rma);

	if (rma == NULL || round->is_offered || got.bytes > round->end - round->at)
		return -DER_PROTO;
	if (piece->rc != 0) {
		secure_rma_end(g, rma, -DER_NO_PERM);
		return 0;
	}
	if (kind == NA_RMA_READ)
		memcpy((char *)rma->local + round->at, got.src, got.bytes);
	round->at = kind == NA_RMA_READ ? round->at + got.bytes : round->end;
	return round->at < round->end ? 0 : rma_go(g, ch, rma);
}

/* ---- offers ---- */

static int
offer_decrypt(struct secure_ep *g, struct secure_channel *ch, const struct secure_offer *offer, void *to, const void *from)
{
	if (secure_offer_decrypt(ch->recv_cipher, offer, to, from))
		return 0;
	secure_warn(g, "dropped bulk data that was modified in transit, or that its sender had withdrawn");
	return -DER_UNREACH;
}

static int
bytes_pulled(struct secure_ep *g, struct secure_channel *ch, const struct secure_offer *offer, const void *bytes)
{
	struct na_rma *rma = rma_find(ch, NA_RMA_READ, &offer->piece);
	int            rc = rma == NULL ? -DER_PROTO : offer_decrypt(g, ch, offer, (char *)rma->local + round_of(rma)->at, bytes);

	if (rc != 0)
		return rc;
	round_of(rma)->at = round_of(rma)->end;
	return rma_go(g, ch, rma);
}

/** The memory is looked up only now, because its owner may have taken it back since the OFFER. */
static int
write_pulled(struct secure_ep *g, struct secure_channel *ch, const struct secure_offer *offer, const void *bytes)
{
	struct secure_piece piece = offer->piece;
	char               *dst = mr_reach(g, ch, &piece, NA_MR_PEER_WRITES);
	int                 rc = dst == NULL ? 0 : offer_decrypt(g, ch, offer, dst, bytes);

	piece.rc = dst == NULL ? -DER_NO_PERM : 0;
	return rc != 0 ? rc : piece_send(g, ch, SECURE_WRITTEN, &piece, (struct secure_source){0});
}

/** Handles OFFER or TAKEN. Each pull occupies a buffer here, so a client can offer only what this end has asked for. */
static int
offer_recv(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind, const struct na_msg *msg)
{
	struct secure_offer offer;
	struct na_rma      *rma;

	if (msg->len != sizeof(offer))
		return -DER_PROTO;
	memcpy(&offer, msg->data, sizeof(offer));
	if (kind == SECURE_TAKEN)
		return secure_stage_taken(g, ch, &offer);
	if (offer.kind == SECURE_WRITE && ch->user == 0)
		return secure_stage_pull(g, ch, &offer, write_pulled);
	rma = offer.kind == SECURE_BYTES ? rma_find(ch, NA_RMA_READ, &offer.piece) : NULL;
	if (rma == NULL || round_of(rma)->is_offered || offer.piece.bytes != round_of(rma)->end - round_of(rma)->at)
		return -DER_PROTO;
	round_of(rma)->is_offered = true;
	return secure_stage_pull(g, ch, &offer, bytes_pulled);
}

int
secure_piece_recv(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind, const struct na_msg *msg)
{
	struct secure_piece  piece;
	struct secure_source got;

	if (kind == SECURE_OFFER || kind == SECURE_TAKEN)
		return offer_recv(g, ch, kind, msg);
	if (msg->len < sizeof(piece))
		return -DER_PROTO;
	got = (struct secure_source){msg->data, msg->len - sizeof(piece)};
	memcpy(&piece, msg->data + got.bytes, sizeof(piece));
	switch (kind) {
	case SECURE_READ:
		return read_serve(g, ch, piece);
	case SECURE_WRITE:
		return write_serve(g, ch, piece, got);
	case SECURE_BYTES:
		return reply_take(g, ch, NA_RMA_READ, &piece, got);
	case SECURE_WRITTEN:
		return reply_take(g, ch, NA_RMA_WRITE, &piece, got);
	default:
		return -DER_PROTO;
	}
}
