/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Transfers that travel in messages, for providers that cannot revoke access to registered memory (OFI_REVOKE_COPY).
 *
 * The initiator sends a READ or a WRITE for each piece, and the owner of the memory answers each with a REPLY. The owner looks
 * the key up for every piece and copies the bytes itself. The provider therefore only ever touches message buffers.
 *
 * Messages to one peer stay in order, but are lost if the connection breaks. A reply that is out of order reveals a loss.
 * If the last pieces are lost, the answer to a PROBE overtakes their replies and reveals that.
 */
#define D_LOGFAC LOG_FAC_NA
#include <string.h>
#include <daos_errno.h>
#include "base/log.h"
#include "na/na_ofi.h"

#define PIECE_BYTES  (NA_MSG_BYTES_MAX - sizeof(struct ofi_control))
#define WINDOW_BYTES (8 * PIECE_BYTES) /* of one transfer, in flight at a time */

/* ---- the initiator ---- */

static uint64_t
piece_bytes_at(const struct na_rma *rma, uint64_t offset)
{
	return MIN_OF(rma->bytes - offset, PIECE_BYTES);
}

/** Sends pieces until the window is full. A piece that finds no memory is sent after the next reply, or the probe fails. */
static void
window_fill(struct ofi_ep *e, struct na_rma *rma)
{
	struct ofi_rma_op *op = ofi_rma_op_of(rma);
	bool               writes = rma->kind == NA_RMA_WRITE;

	while (op->sent < rma->bytes && op->sent - op->at < WINDOW_BYTES) {
		struct ofi_control request = ofi_control_of(e, writes ? OFI_CONTROL_WRITE : OFI_CONTROL_READ, rma);

		request.remote = rma->remote + op->sent;
		request.bytes = piece_bytes_at(rma, op->sent);
		if (ofi_control_send(e, rma->peer, &request, (char *)rma->local + op->sent, writes ? request.bytes : 0) != 0)
			return;
		op->sent += request.bytes;
	}
}

void
ofi_copy_start(struct ofi_ep *e, struct na_rma *rma)
{
	ofi_rma_watch(e, rma);
	window_fill(e, rma);
}

void
ofi_copy_probe(struct ofi_ep *e, struct na_rma *rma)
{
	struct ofi_control probe = ofi_control_of(e, OFI_CONTROL_PROBE, rma);

	probe.remote = rma->remote + ofi_rma_op_of(rma)->at;
	(void)ofi_control_send(e, rma->peer, &probe, NULL, 0); /* the next probe tries again */
}

/** NULL: the transfer has ended. */
static struct na_rma *
copy_find(struct ofi_ep *e, const struct ofi_control *control)
{
	struct na_rma *rma;

	if (control->key >> 32 != OFI_REVOKE_COPY)
		return NULL;
	d_list_for_each(rma, &e->watched, link)
		if (ofi_rma_op_of(rma)->id == control->id && rma->key == control->key)
			return rma;
	return NULL;
}

static void
reply_receive(struct ofi_ep *e, struct na_rma *rma, const struct ofi_control *reply, const char *data, size_t data_bytes)
{
	struct ofi_rma_op *op = ofi_rma_op_of(rma);
	uint64_t           bytes = piece_bytes_at(rma, op->at);

	if (reply->rc != 0) {
		ofi_rma_end(e, rma, -DER_NO_PERM);
		return;
	}
	if (reply->remote != rma->remote + op->at || op->at == op->sent || data_bytes != (rma->kind == NA_RMA_READ ? bytes : 0)) {
		ofi_rma_end(e, rma, -DER_UNREACH);
		return;
	}
	memcpy((char *)rma->local + op->at, data, data_bytes);
	op->at += bytes;
	if (op->at == rma->bytes)
		ofi_rma_end(e, rma, 0);
	else
		ofi_copy_start(e, rma);
}

void
ofi_copy_send_failed(struct ofi_ep *e, const struct ofi_control *request, int rc)
{
	bool           is_reply = request->kind == OFI_CONTROL_REPLY || request->kind == OFI_CONTROL_PROBE_REPLY;
	struct na_rma *rma = is_reply ? NULL : copy_find(e, request);

	if (rma != NULL)
		ofi_rma_end(e, rma, rc);
}

/* ---- the owner of the memory ---- */

/** The bytes that @request names. NULL: the key is revoked, or does not allow this access. */
static char *
piece_locate(struct ofi_ep *e, const struct ofi_control *request)
{
	struct ofi_mr *mr = ofi_mr_find(e, request->key);
	unsigned       access = request->kind == OFI_CONTROL_READ ? NA_MR_PEER_READS : NA_MR_PEER_WRITES;
	uint64_t       offset;

	if (mr == NULL || (mr->access & access) == 0)
		return NULL;
	offset = request->remote - mr->base;
	if (offset > mr->bytes || request->bytes > mr->bytes - offset || request->bytes > PIECE_BYTES)
		return NULL;
	return mr->buf + offset;
}

static void
request_serve(struct ofi_ep *e, const struct ofi_control *request, const char *data, size_t data_bytes)
{
	struct ofi_control reply = *request;
	char              *piece = NULL;
	na_addr_t          peer;

	/* An endpoint below the secure channel shares no memory. It must not answer strangers. */
	if (!e->has_shared_memory || data_bytes != (request->kind == OFI_CONTROL_WRITE ? request->bytes : 0))
		return;
	if (ofi_addr_insert_name(&e->ep, request->name, request->name_bytes, &peer) != 0)
		return;
	reply.kind = OFI_CONTROL_PROBE_REPLY;
	if (request->kind != OFI_CONTROL_PROBE) {
		piece = piece_locate(e, request);
		reply.kind = OFI_CONTROL_REPLY;
		reply.rc = piece == NULL ? -DER_NO_PERM : 0;
	}
	if (piece != NULL)
		memcpy(piece, data, data_bytes);
	/* If the reply cannot be sent, the initiator notices the loss. */
	(void)ofi_control_send(e, peer, &reply, piece, piece != NULL && request->kind == OFI_CONTROL_READ ? request->bytes : 0);
	ofi_addr_put(&e->ep, peer);
}

void
ofi_copy_receive(struct ofi_ep *e, const struct ofi_control *control, const char *data, size_t data_bytes)
{
	struct na_rma *rma;

	switch (control->kind) {
	case OFI_CONTROL_READ:
	case OFI_CONTROL_WRITE:
	case OFI_CONTROL_PROBE:
		request_serve(e, control, data, data_bytes);
		break;
	case OFI_CONTROL_REPLY:
		rma = copy_find(e, control);
		if (rma != NULL)
			reply_receive(e, rma, control, data, data_bytes);
		break;
	case OFI_CONTROL_PROBE_REPLY:
		rma = copy_find(e, control);
		if (rma != NULL && control->remote == rma->remote + ofi_rma_op_of(rma)->at)
			ofi_rma_end(e, rma, -DER_UNREACH);
		break;
	default:
		D_DEBUG("a control message of unknown kind %u is dropped\n", control->kind);
	}
}
