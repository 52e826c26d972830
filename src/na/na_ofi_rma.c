/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Transfers to and from a peer's registered memory. Providers differ in how remote memory is named: by virtual address
 * (FI_MR_VIRT_ADDR) or by offset, and in who chooses keys (FI_MR_PROV_KEY).
 *
 * A write that completed must be visible to the peer before a message sent afterwards. Where the provider does not order sends
 * after writes, writes ask for delivery.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <rdma/fi_rma.h>
#include "base/log.h"
#include "na/na_ofi.h"

static size_t
piece_bytes(const struct ofi_ep *e, struct na_rma *rma)
{
	return MIN_OF(rma->bytes - ofi_rma_op_of(rma)->at, e->info->ep_attr->max_msg_size);
}

static ssize_t
write_delivered(struct ofi_ep *e, struct ofi_addr *a, struct na_rma *rma, uint64_t at)
{
	struct iovec      iov = {.iov_base = (char *)rma->local + at, .iov_len = piece_bytes(e, rma)};
	struct fi_rma_iov remote = {.addr = rma->remote + at, .len = iov.iov_len, .key = rma->key};
	struct fi_msg_rma msg = {.msg_iov = &iov,
				 .iov_count = 1,
				 .addr = a->fi,
				 .rma_iov = &remote,
				 .rma_iov_count = 1,
				 .context = rma->prov};

	return fi_writemsg(e->fid, &msg, FI_COMPLETION | FI_DELIVERY_COMPLETE);
}

ssize_t
ofi_rma_post(struct ofi_ep *e, struct ofi_addr *a, struct na_rma *rma)
{
	struct ofi_rma_op *op = ofi_rma_op_of(rma);
	char              *local = (char *)rma->local + op->at;
	size_t             bytes = piece_bytes(e, rma);

	if (e->na->shm && ofi_shm_gone(a))
		return -FI_ENOTCONN;
	if (rma->kind == NA_RMA_READ)
		return fi_read(e->fid, local, bytes, NULL, a->fi, rma->remote + op->at, rma->key, &op->op.ctx);
	if (rma->awaited || (e->info->tx_attr->msg_order & FI_ORDER_SAW) == 0)
		return write_delivered(e, a, rma, op->at);
	return fi_write(e->fid, local, bytes, NULL, a->fi, rma->remote + op->at, rma->key, &op->op.ctx);
}

/** Posts the next piece now, or when the peer takes it. */
static void
post_or_wait(struct ofi_ep *e, struct na_rma *rma)
{
	struct ofi_addr *a = ofi_addr_of(rma->peer);

	if (d_list_empty(&a->link) && !e->stopped && ofi_rma_post(e, a, rma) == 0)
		return;
	d_list_add_tail(&rma->link, &a->rmas);
	ofi_addr_block(e, a);
}

void
ofi_rma_start(struct na_ep *ep, struct na_rma *rma)
{
	struct ofi_ep *e = ofi_ep_of(ep);

	if (!e->na->na.has_rdma && net_key_has(rma->key, NET_KEY_COPY)) {
		net_copy_start(&e->net, rma);
		return;
	}
	*ofi_rma_op_of(rma) = (struct ofi_rma_op){.op.kind = OFI_OP_RMA};
	d_list_init(&rma->link);
	post_or_wait(e, rma);
}

void
ofi_rma_piece_done(struct ofi_ep *e, struct na_rma *rma, int rc)
{
	struct ofi_rma_op *op = ofi_rma_op_of(rma);

	if (rc == 0)
		op->at += piece_bytes(e, rma);
	if (rc != 0 || op->at >= rma->bytes)
		rma->done(rma, rc);
	else
		post_or_wait(e, rma);
}
