/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Transfers to and from a peer's registered memory. Providers differ in how remote memory is named: by virtual address
 * (FI_MR_VIRT_ADDR) or by offset, and in who chooses keys (FI_MR_PROV_KEY).
 *
 * A write that completed must be visible to the peer before a message sent afterwards. Where the provider does not order sends
 * after writes, writes ask for delivery.
 *
 * The key says how the owner of the memory revokes access (na_ofi_mr.c). Depending on that, a transfer is announced by BEGIN and
 * END, or travels in messages (na_ofi_copy.c).
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <rdma/fi_rma.h>
#include "base/log.h"
#include "na/na_cut.h"
#include "na/na_ofi.h"
#include "platform/platform.h"

#define CUT_QUIET_NS (4 * OFI_QUIET_NS) /* A transfer whose pause has grown to this checks for a cut. */

static bool
key_asks_for(const struct ofi_ep *e, const struct na_rma *rma, enum ofi_revoke method)
{
	return e->na->revoke != OFI_REVOKE_CLOSE && rma->key >> 32 == method;
}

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

	return fi_writemsg(ofi_enter(e), &msg, FI_COMPLETION | FI_DELIVERY_COMPLETE);
}

static ssize_t
piece_post(struct ofi_ep *e, struct ofi_addr *a, struct na_rma *rma)
{
	struct ofi_rma_op *op = ofi_rma_op_of(rma);
	char              *local = (char *)rma->local + op->at;
	size_t             bytes = piece_bytes(e, rma);

	if (rma->kind == NA_RMA_READ)
		return fi_read(ofi_enter(e), local, bytes, NULL, a->fi, rma->remote + op->at, rma->key, &op->op.ctx);
	if (rma->awaited || (e->info->tx_attr->msg_order & FI_ORDER_SAW) == 0)
		return write_delivered(e, a, rma, op->at);
	return fi_write(ofi_enter(e), local, bytes, NULL, a->fi, rma->remote + op->at, rma->key, &op->op.ctx);
}

/** BEGIN bypasses the peer's queue, so that it travels on the same connection as the piece that is posted next. */
static ssize_t
begin_send(struct ofi_ep *e, struct ofi_addr *a, struct na_rma *rma)
{
	struct ofi_control begin = ofi_control_of(e, OFI_CONTROL_BEGIN, rma);

	return fi_inject(ofi_enter(e), &begin, sizeof(begin), a->fi);
}

void
ofi_rma_watch(struct ofi_ep *e, struct na_rma *rma)
{
	struct ofi_rma_op *op = ofi_rma_op_of(rma);

	op->quiet_ns = OFI_QUIET_NS;
	op->probe_ns = plat_now_ns() + OFI_QUIET_NS;
	d_list_del(&rma->link);
	d_list_add_tail(&rma->link, &e->watched);
}

ssize_t
ofi_rma_post(struct ofi_ep *e, struct ofi_addr *a, struct na_rma *rma)
{
	bool    announced = key_asks_for(e, rma, OFI_REVOKE_DISCONNECT);
	ssize_t rc;

	if (e->na->shm && ofi_shm_gone(a))
		return -FI_ENOTCONN;
	rc = announced ? begin_send(e, a, rma) : 0;
	if (rc == 0)
		rc = piece_post(e, a, rma);
	if (rc == 0 && announced)
		ofi_rma_watch(e, rma);
	return rc;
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

	*ofi_rma_op_of(rma) = (struct ofi_rma_op){.op.kind = OFI_OP_RMA, .id = ++e->rma_id};
	d_list_init(&rma->link);
	if (key_asks_for(e, rma, OFI_REVOKE_COPY))
		ofi_copy_start(e, rma);
	else
		post_or_wait(e, rma);
}

void
ofi_rma_end(struct ofi_ep *e, struct na_rma *rma, int rc)
{
	d_list_del(&rma->link);
	if (key_asks_for(e, rma, OFI_REVOKE_DISCONNECT)) {
		struct ofi_control end = ofi_control_of(e, OFI_CONTROL_END, rma);

		/* Without END the owner closes the connection, which costs time but no data. */
		(void)ofi_control_send(e, rma->peer, &end, NULL, 0);
	}
	rma->done(rma, rc);
}

void
ofi_rma_piece_done(struct ofi_ep *e, struct na_rma *rma, int rc)
{
	struct ofi_rma_op *op = ofi_rma_op_of(rma);

	if (rc == 0)
		op->at += piece_bytes(e, rma);
	if (rc != 0 || op->at >= rma->bytes) {
		ofi_rma_end(e, rma, rc);
		return;
	}
	d_list_del(&rma->link);
	post_or_wait(e, rma);
}

/** TCP would keep trying for many minutes, although the owner of the memory may be reachable through a relay. */
static void
rma_give_up(struct ofi_ep *e, struct na_rma *rma)
{
	if (key_asks_for(e, rma, OFI_REVOKE_COPY)) {
		ofi_rma_end(e, rma, -DER_UNREACH);
		return;
	}
	/* The provider uses the local memory until it has failed the operation. */
	if (e->na->revoke == OFI_REVOKE_DISCONNECT)
		ofi_addr_disconnect(e, ofi_addr_of(rma->peer));
}

void
ofi_rma_abort(struct na_ep *ep, struct na_rma *rma)
{
	struct na_rma *other;

	d_list_for_each(other, &ofi_ep_of(ep)->watched, link) {
		if (other == rma) {
			rma_give_up(ofi_ep_of(ep), rma);
			return;
		}
	}
}

static bool
rma_is_cut(struct ofi_ep *e, struct na_rma *rma)
{
	return ofi_rma_op_of(rma)->quiet_ns >= CUT_QUIET_NS && na_loss_sample(&e->ep, rma->peer).is_cut;
}

/*
 * The owner may have closed the connection while the network was down. Only sending reveals that, and until then rxm refuses the
 * owner's new connections. The pauses double, so that probes do not pile up behind a peer that is merely slow.
 */
void
ofi_rmas_probe(struct ofi_ep *e)
{
	uint64_t       now = plat_now_ns();
	struct na_rma *rma, *next;

	if (now < e->probe_ns)
		return;
	e->probe_ns = now + OFI_QUIET_NS / 2;
	d_list_for_each_safe(rma, next, &e->watched, link) {
		struct ofi_rma_op *op = ofi_rma_op_of(rma);

		if (rma_is_cut(e, rma)) {
			rma_give_up(e, rma);
			continue;
		}
		if (now < op->probe_ns)
			continue;
		op->quiet_ns *= 2;
		op->probe_ns = now + op->quiet_ns;
		if (key_asks_for(e, rma, OFI_REVOKE_COPY))
			ofi_copy_probe(e, rma);
		else
			(void)begin_send(e, ofi_addr_of(rma->peer), rma);
	}
}
