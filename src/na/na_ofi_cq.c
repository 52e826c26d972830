/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Completions and waiting. README.md says what was found about wait descriptors. */
#define D_LOGFAC LOG_FAC_NA
#include <errno.h>
#include <daos_errno.h>
#include <rdma/fi_errno.h>
#include "base/invariants.h"
#include "base/log.h"
#include "na/na_ofi.h"
#include "platform/platform.h"

#define OFI_IDLE_US_MIN 100   /* re-poll without a descriptor: soon after traffic ... */
#define OFI_IDLE_US_MAX 5000  /* ... and after a while without any */

static void
msg_complete(struct ofi_ep *e, struct ofi_op *op, size_t bytes, int rc)
{
	struct na_msg   *msg = &CONTAINER_OF((void *)op, struct net_msg, prov)->msg;
	struct ofi_addr *to;

	if (op->kind == OFI_OP_RECV) {
		msg->len = bytes;
		e->unposted++;
		if (rc == 0)
			net_msg_deliver(&e->net, msg);
		else
			net_msg_put(&e->net.ep, msg);
		return;
	}
	to = CONTAINER_OF(op, struct ofi_msg_op, op)->to;
	to->sent_bytes -= msg->len + OFI_PACED_EXTRA;
	if (rc != 0)
		net_msg_failed(&e->net, (uintptr_t)to, msg, rc);
	net_addr_put(&e->net.ep, (uintptr_t)to);
	net_msg_put(&e->net.ep, msg);
}

static void
op_complete(struct ofi_ep *e, struct ofi_op *op, size_t bytes, int rc)
{
	if (op->kind == OFI_OP_RMA)
		ofi_rma_piece_done(e, CONTAINER_OF((void *)op, struct na_rma, prov), rc);
	else
		msg_complete(e, op, bytes, rc);
}

/** Returns the number of failed operations that it took from the queue: 0 or 1. */
static int
error_take(struct ofi_ep *e)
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
	op_complete(e, err.op_context, 0, rc == 0 || rc == -DER_CANCELED ? -DER_UNREACH : rc);
	return 1;
}

/** Returns how many completions it took from the provider; about @event_nr at most. */
static int
cq_poll(struct ofi_ep *e, uint32_t event_nr)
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
			if (error_take(e) == 0)
				break;
			nr++;
			continue;
		}
		for (ssize_t i = 0; i < n; i++)
			op_complete(e, ent[i].op_context, ent[i].len, 0);
		nr += n > 0 ? n : 0;
	} while ((uint32_t)nr < event_nr && (n == OFI_CQ_READ_NR || n == -FI_EAVAIL));
	return nr;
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
	D_ASSERT(d_list_empty(&e->net.idle) == (e->net.idle_nr == 0));
	if (e->net.idle_nr > 0) {
		const struct ofi_addr *a = d_list_entry(e->net.idle.prev, struct ofi_addr, peer.idle);

		D_ASSERT(a->peer.refs == 0 && d_list_empty(&a->msgs)); /* A queued message holds a reference. */
	}
}

int
ofi_ep_progress(struct na_ep *ep, uint32_t event_nr)
{
	struct ofi_ep *e = ofi_ep_of(ep);
	int            nr = cq_poll(e, event_nr);

	if (!d_list_empty(&e->blocked))
		nr += ofi_blocked_retry(e);
	if (!d_list_empty(&e->net.copies))
		net_copies_check(&e->net);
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

	return e->fd < 0 || fi_trywait(e->na->fabric, fids, 1) == FI_SUCCESS;
}

bool
ofi_ep_busy(struct na_ep *ep)
{
	struct ofi_ep *e = ofi_ep_of(ep);

	return e->fd < 0 || e->unposted > 0 || !d_list_empty(&e->blocked);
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
	return d_list_empty(&e->net.copies) ? UINT32_MAX : NET_QUIET_NS / NSEC_PER_USEC;
}
