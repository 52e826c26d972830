/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Completions and waiting. README.md says what was found about wait descriptors.
 *
 * Completions are first collected from the provider, and then delivered to their callbacks. Collecting runs no callback, so
 * na_mr_destroy() can do it at any time.
 */
#define D_LOGFAC LOG_FAC_NA
#include <errno.h>
#include <string.h>
#include <daos_errno.h>
#include <rdma/fi_errno.h>
#include "base/invariants.h"
#include "base/log.h"
#include "na/na_ofi.h"
#include "platform/platform.h"

#define OFI_IDLE_US_MIN 100   /* re-poll without a descriptor: soon after traffic ... */
#define OFI_IDLE_US_MAX 5000  /* ... and after a while without any */

/** Handles BEGIN and END at once, because na_mr_destroy() needs them. All other completions wait for their delivery. */
static void
op_collect(struct ofi_ep *e, struct ofi_op *op, size_t bytes, int rc)
{
	struct na_msg     *msg;
	struct ofi_control control;

	if (op->kind == OFI_OP_RECV) {
		msg = &CONTAINER_OF(op, struct ofi_msg, op)->msg;
		msg->len = bytes;
		e->unposted++;
		if (rc == 0 && ofi_control_parse(msg, &control) && control.kind <= OFI_CONTROL_END) {
			ofi_mr_notice(e, &control);
			ofi_msg_put(&e->ep, msg);
			return;
		}
	}
	op->rc = rc;
	d_list_add_tail(&op->link, &e->completed);
}

/** Returns the number of failed operations that it took from the queue: 0 or 1. */
static int
error_collect(struct ofi_ep *e)
{
	struct fi_cq_err_entry err = {0};
	int                    rc;

	if (fi_cq_readerr(e->cq, &err, 0) != 1)
		return 0;
	if (err.op_context == NULL)
		return 1; /* an inject, or the provider's own */
	rc = ofi_rc(-err.err);
	D_DEBUG("operation failed: %s (provider %d)\n", ofi_lib.strerror(err.err), err.prov_errno);
	/* We cancel no operation. The provider cancels those whose connection has ended. */
	op_collect(e, err.op_context, 0, rc == 0 || rc == -DER_CANCELED ? -DER_UNREACH : rc);
	return 1;
}

/** Returns how many completions it took from the provider; about @event_nr at most. */
static int
cq_collect(struct ofi_ep *e, uint32_t event_nr)
{
	struct fi_cq_msg_entry ent[OFI_CQ_READ_NR];
	ssize_t                n;
	int                    nr = 0;

	/* of the poll before: what came then was answered first */
	if (e->unposted > 0 && ofi_recvs_post(e, e->unposted) != 0)
		D_ERROR("cannot post receive buffers\n");
	do {
		/* If a caller hangs up at once, libfabric goes by errno. After an old EAGAIN it would never close the socket. */
		errno = 0;
		n = fi_cq_read(e->cq, ent, OFI_CQ_READ_NR);
		if (n == -FI_EAVAIL) {
			if (error_collect(e) == 0)
				break;
			nr++;
			continue;
		}
		for (ssize_t i = 0; i < n; i++)
			op_collect(e, ent[i].op_context, ent[i].len, 0);
		nr += n > 0 ? n : 0;
	} while ((uint32_t)nr < event_nr && (n == OFI_CQ_READ_NR || n == -FI_EAVAIL));
	e->cq_state = n == -FI_EAGAIN ? OFI_CQ_EMPTY : OFI_CQ_UNKNOWN;
	return nr;
}

void
ofi_cq_drain(struct ofi_ep *e)
{
	if (e->cq_state != OFI_CQ_UNKNOWN)
		return;
	while (cq_collect(e, OFI_RECV_NR) > 0)
		;
	if (e->cq_state == OFI_CQ_EMPTY)
		e->cq_state = OFI_CQ_DRAINED;
}

static void
recv_deliver(struct ofi_ep *e, struct na_msg *msg, int rc)
{
	struct ofi_control control;

	if (rc != 0) {
		ofi_msg_put(&e->ep, msg);
	} else if (ofi_control_parse(msg, &control)) {
		ofi_copy_receive(e, &control, msg->data + sizeof(control), msg->len - sizeof(control));
		ofi_msg_put(&e->ep, msg);
	} else {
		msg->peer = NA_ADDR_NONE;
		e->attr.recv(e->attr.arg, msg);
	}
}

static void
op_deliver(struct ofi_ep *e, struct ofi_op *op)
{
	struct ofi_msg *om = CONTAINER_OF(op, struct ofi_msg, op);

	switch (op->kind) {
	case OFI_OP_RECV:
		recv_deliver(e, &om->msg, op->rc);
		break;
	case OFI_OP_SEND:
		om->to->sent_bytes -= om->msg.len + OFI_PACED_EXTRA;
		if (op->rc != 0)
			ofi_msg_failed(e, om->to, &om->msg, op->rc);
		ofi_addr_put(&e->ep, (uintptr_t)om->to);
		ofi_msg_put(&e->ep, &om->msg);
		break;
	case OFI_OP_RMA:
		ofi_rma_piece_done(e, CONTAINER_OF((void *)op, struct na_rma, prov), op->rc);
		break;
	}
}

/** Asserts the invariants of na_ofi.c on the first blocked addresses, and on the address that became idle last. */
static void
ofi_ep_check_invariants(const struct ofi_ep *e)
{
	const d_list_t *link = e->blocked.next;

	for (uint32_t i = 0; i < 8 && link != &e->blocked; i++, link = link->next) {
		const struct ofi_addr *a = d_list_entry(link, struct ofi_addr, link);

		D_ASSERT(!d_list_empty(&a->msgs) || !d_list_empty(&a->rmas));
	}
	D_ASSERT(d_list_empty(&e->idle) == (e->idle_nr == 0));
	if (e->idle_nr > 0) {
		const struct ofi_addr *a = d_list_entry(e->idle.prev, struct ofi_addr, idle);

		D_ASSERT(a->refs == 0 && d_list_empty(&a->msgs)); /* A queued message holds a reference. */
	}
}

int
ofi_ep_progress(struct na_ep *ep, uint32_t event_nr)
{
	struct ofi_ep *e = ofi_ep_of(ep);
	struct ofi_op *op;
	int            collected = 0, nr = 0;

	if (e->cq_state == OFI_CQ_DRAINED)
		e->cq_state = OFI_CQ_EMPTY;
	else
		collected = cq_collect(e, event_nr);
	while ((op = d_list_first(&e->completed, struct ofi_op, link)) != NULL) {
		d_list_del(&op->link);
		op_deliver(e, op);
		nr++;
	}
	nr = MAX_OF(nr, collected);
	if (!d_list_empty(&e->blocked))
		nr += ofi_blocked_retry(e);
	if (!d_list_empty(&e->watched))
		ofi_rmas_probe(e);
	if (nr > 0)
		e->active_ns = 0;
	if (nr > 0)
		D_CHECK_INVARIANTS(ofi_ep_check_invariants(e));
	return nr;
}

int
ofi_ep_fd(struct na_ep *ep)
{
	return ofi_ep_of(ep)->fd;
}

bool
ofi_ep_arm(struct na_ep *ep)
{
	struct ofi_ep *e    = ofi_ep_of(ep);
	struct fid    *fids[] = {&e->cq->fid};

	if (!d_list_empty(&e->completed))
		return false;
	e->cq_state = OFI_CQ_UNKNOWN;
	return e->fd < 0 || fi_trywait(e->na->fabric, fids, 1) == FI_SUCCESS;
}

bool
ofi_ep_busy(struct na_ep *ep)
{
	struct ofi_ep *e = ofi_ep_of(ep);

	return e->fd < 0 || e->unposted > 0 || !d_list_empty(&e->blocked) || !d_list_empty(&e->completed);
}

/** Without a descriptor: the longer nothing came, the longer the sleep, in proportion. */
static uint32_t
idle_us(struct ofi_ep *e)
{
	uint64_t now = plat_now_ns();
	uint64_t us;

	if (e->active_ns == 0)
		e->active_ns = now;
	us = (now - e->active_ns) / NSEC_PER_USEC / 8;
	return MIN_OF(MAX_OF(us, OFI_IDLE_US_MIN), OFI_IDLE_US_MAX);
}

uint32_t
ofi_ep_repoll_us(struct na_ep *ep)
{
	struct ofi_ep *e = ofi_ep_of(ep);

	if (e->fd < 0)
		return idle_us(e);
	if (ofi_ep_busy(ep))
		return OFI_RETRY_US;
	if (plat_now_ns() - e->young_ns < OFI_YOUNG_NS)
		return OFI_YOUNG_US;
	return d_list_empty(&e->watched) ? UINT32_MAX : OFI_QUIET_NS / NSEC_PER_USEC;
}
