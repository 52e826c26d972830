/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Bulk handles and transfers.
 *
 * A transfer walks the local and the remote segments together and cuts pieces that are contiguous
 * on both sides and at most CRT_XFER_CHUNK_BYTES; CRT_XFER_WINDOW pieces are under way at a time. Where the local side is in many
 * small places, those of up to GATHER_BYTES make one piece, by way of a buffer: a piece costs as much as copying some KiB.
 * The first error stops cutting; the callback runs once, when nothing is under way any more. A
 * transfer holds a reference of the request it belongs to.
 */
#define D_LOGFAC LOG_FAC_CART
#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "cart/crt_internal.h"
#include "cart/crt_path_internal.h"
#include "platform/platform.h"

#define GATHER_BYTES (64u << 10)
#define SMALL_BYTES  4096u
#define SWEEP_NS     (500 * NSEC_PER_MSEC)
#define SLOW_NS      (2 * NSEC_PER_SEC)

/* ---- handles ---- */

static unsigned
perm_access(enum crt_bulk_perm perm)
{
	switch (perm) {
	case CRT_BULK_RO:
		return NA_MR_PEER_READS;
	case CRT_BULK_WO:
		return NA_MR_PEER_WRITES;
	default:
		return NA_MR_PEER_READS | NA_MR_PEER_WRITES;
	}
}

static void
bulk_release(struct crt_bulk *bulk)
{
	for (uint32_t i = 0; i < bulk->seg_nr; i++)
		na_mr_destroy(bulk->ctx->ep, bulk->mrs[i]);
	free(bulk);
}

/** Handle, segments and registrations in one piece of memory. */
static struct crt_bulk *
bulk_alloc(struct crt_ctx *ctx, uint32_t seg_nr, enum crt_bulk_perm perm)
{
	struct crt_bulk *bulk;

	bulk = calloc(1, sizeof(*bulk) + seg_nr * (sizeof(*bulk->segs) + sizeof(*bulk->mrs)));
	if (bulk == NULL)
		return NULL;
	bulk->ctx  = ctx;
	bulk->perm = perm;
	bulk->segs = (struct crt_bulk_seg *)(bulk + 1);
	bulk->mrs  = (struct na_mr **)(bulk->segs + seg_nr);
	return bulk;
}

static int
bulk_add(struct crt_bulk *bulk, const d_iov_t *iov)
{
	struct crt_bulk_seg *seg = &bulk->segs[bulk->seg_nr];
	int                  rc;

	if (iov->iov_buf_len == 0)
		return 0;
	if (iov->iov_buf == NULL)
		return -DER_INVAL;
	rc = na_mr_create(bulk->ctx->ep, iov->iov_buf, iov->iov_buf_len, perm_access(bulk->perm),
			  &bulk->mrs[bulk->seg_nr], &seg->remote);
	if (rc != 0)
		return rc;
	seg->bytes = iov->iov_buf_len;
	bulk->bytes += seg->bytes;
	bulk->seg_nr++;
	return 0;
}

int
crt_bulk_create(crt_context_t ctx, const d_sg_list_t *sgl, enum crt_bulk_perm perm,
		crt_bulk_t *ret_bulk)
{
	struct crt_bulk *bulk;
	int              rc = 0;

	if (sgl->sg_nr > CRT_ARRAY_NR_MAX || perm > CRT_BULK_WO)
		return -DER_INVAL;
	bulk = bulk_alloc(ctx, sgl->sg_nr, perm);
	if (bulk == NULL)
		return -DER_NOMEM;
	pthread_mutex_lock(&ctx->lock);
	for (uint32_t i = 0; i < sgl->sg_nr && rc == 0; i++)
		rc = bulk_add(bulk, &sgl->sg_iovs[i]);
	if (rc != 0)
		bulk_release(bulk);
	pthread_mutex_unlock(&ctx->lock);
	if (rc == 0)
		*ret_bulk = bulk;
	return rc;
}

void
crt_bulk_free(crt_bulk_t bulk)
{
	struct crt_ctx *ctx;

	if (bulk == NULL || bulk->ctx == NULL)
		return; /* one from a request goes with it */
	ctx = bulk->ctx;
	pthread_mutex_lock(&ctx->lock);
	bulk_release(bulk);
	crt_unlock_sent(ctx); /* revoking memory may have collected messages, which a sleeping thread has to deliver */
}

int
crt_bulk_bind(crt_bulk_t bulk)
{
	size_t bytes = 0;

	if (bulk == NULL || bulk->ctx == NULL)
		return -DER_INVAL; /* what comes from a peer says so already, or it is too late */
	bulk->name       = na_ep_name(bulk->ctx->ep, &bytes);
	bulk->name_bytes = bytes;
	return 0;
}

uint64_t
crt_bulk_len(crt_bulk_t bulk)
{
	return bulk == NULL ? 0 : bulk->bytes;
}

/* ---- transfers ---- */

/** A piece for several places, from iovs[iov_idx] + iov_off on. */
struct gathered {
	char    *buf; /* NULL: it goes to one place */
	uint64_t bytes;
	uint32_t iov_idx;
	uint64_t iov_off;
};

struct crt_xfer {
	struct crt_ctx        *ctx;
	struct crt_rpc_priv   *rpc;
	na_addr_t              peer;
	na_addr_t              third; /* the peer, if it is not the one of the request; else none */
	d_rank_t               via;   /* the relay that reaches the peer; CRT_NO_RANK: none is needed */
	d_iov_t                name;  /* of the peer, for that relay */
	uint64_t               slow_ns; /* crt_xfers_sweep() may fail it from then on; 0: that has not seen it */
	enum na_rma_kind       kind;
	const struct crt_bulk *remote;
	uint32_t               seg_idx;
	uint64_t               seg_off;
	d_iov_t               *iovs; /* copy of the caller's list: iovs_first, or allocated */
	d_iov_t                iovs_first[8];
	uint32_t               iov_idx;
	uint64_t               iov_off;
	uint64_t               left;
	uint32_t               under_way;
	int                    rc;
	crt_bulk_cb_t          cb;
	void                  *arg;
	struct crt_work        work;
	d_list_t               link; /* ctx->xfer_pool */
	struct crt_rma         rmas[CRT_XFER_WINDOW];
	struct gathered        gathered[CRT_XFER_WINDOW]; /* of each of them */
	struct crt_rma        *free[CRT_XFER_WINDOW]; /* [CRT_XFER_WINDOW - under_way] */
};

void
crt_xfers_fini(struct crt_ctx *ctx)
{
	struct crt_xfer *x;

	while ((x = d_list_first(&ctx->xfer_pool, struct crt_xfer, link)) != NULL) {
		d_list_del(&x->link);
		free(x);
	}
}

/** Each RMA of a transfer is either under way or free, and both ends have room for what is left. */
static void
xfer_check(const struct crt_xfer *x)
{
	D_ASSERT(x->under_way <= CRT_XFER_WINDOW);
	D_ASSERT(x->left == 0 || x->seg_idx < x->remote->seg_nr);
	D_ASSERT(d_list_empty(&x->work.link)); /* not called back yet */
}

static struct crt_xfer *
xfer_get(struct crt_ctx *ctx)
{
	struct crt_xfer *x = d_list_first(&ctx->xfer_pool, struct crt_xfer, link);

	if (x != NULL) {
		d_list_del(&x->link);
	} else {
		x = malloc(sizeof(*x));
		if (x == NULL)
			return NULL;
	}
	memset(x, 0, offsetof(struct crt_xfer, rmas));
	x->ctx = ctx;
	d_list_init(&x->link);
	x->third = NA_ADDR_NONE;
	d_list_init(&x->work.link);
	for (int i = 0; i < CRT_XFER_WINDOW; i++)
		x->free[i] = &x->rmas[i];
	return x;
}

/** Pooled: at most as many as were under way at a time. */
static void
xfer_put(struct crt_xfer *x)
{
	na_addr_put(x->ctx->ep, x->third);
	if (x->iovs != x->iovs_first)
		free(x->iovs);
	d_list_add(&x->link, &x->ctx->xfer_pool);
}

static void
xfer_callback(struct crt_work *work)
{
	struct crt_xfer     *x   = CONTAINER_OF(work, struct crt_xfer, work);
	struct crt_ctx      *ctx = x->ctx;
	struct crt_rpc_priv *rpc = x->rpc;

	D_ASSERT(x->under_way == 0);
	x->cb(x->arg, x->rc);
	pthread_mutex_lock(&ctx->lock);
	xfer_put(x);
	crt_rpc_put_locked(rpc);
	pthread_mutex_unlock(&ctx->lock);
}

/** Go past empty segments, so both cursors point at bytes (while some are left). */
static void
xfer_normalize(struct crt_xfer *x)
{
	while (x->left > 0 && x->seg_off >= x->remote->segs[x->seg_idx].bytes) {
		x->seg_off -= x->remote->segs[x->seg_idx].bytes;
		x->seg_idx++;
	}
	while (x->left > 0 && x->iov_off >= x->iovs[x->iov_idx].iov_buf_len) {
		x->iov_off -= x->iovs[x->iov_idx].iov_buf_len;
		x->iov_idx++;
	}
}

static void
xfer_advance(struct crt_xfer *x, uint64_t bytes)
{
	x->seg_off += bytes;
	x->iov_off += bytes;
	x->left -= bytes;
}

/** How much of @most bytes here goes to small places in a row. */
static uint64_t
small_run(const struct crt_xfer *x, uint64_t most)
{
	uint64_t bytes = 0, off = x->iov_off;

	for (uint32_t i = x->iov_idx; bytes < most; i++, off = 0) {
		const d_iov_t *iov = &x->iovs[i];

		if (iov->iov_buf_len > SMALL_BYTES || (iov->iov_buf == NULL && iov->iov_buf_len > 0))
			break;
		bytes += iov->iov_buf_len - off;
	}
	return MIN_OF(bytes, most);
}

/** Between a gathered piece and its places. */
static void
gathered_copy(const struct crt_xfer *x, const struct gathered *g, bool to_places)
{
	uint64_t off = g->iov_off, done = 0;

	for (uint32_t i = g->iov_idx; done < g->bytes; i++, off = 0) {
		uint64_t nr = MIN_OF(x->iovs[i].iov_buf_len - off, g->bytes - done);
		char    *place = (char *)x->iovs[i].iov_buf + off;

		if (nr > 0 && to_places)
			memcpy(place, g->buf + done, nr);
		else if (nr > 0)
			memcpy(g->buf + done, place, nr);
		done += nr;
	}
}

/** Is a piece of up to @most bytes better gathered? Then *@bytes is its size. */
static struct gathered
gather(const struct crt_xfer *x, uint64_t most, uint64_t *bytes)
{
	struct gathered g = {.iov_idx = x->iov_idx, .iov_off = x->iov_off};
	uint64_t        run = *bytes < most ? small_run(x, MIN_OF(most, GATHER_BYTES)) : 0;

	if (run <= *bytes)
		return g;
	g.buf = malloc(run);
	if (g.buf == NULL) /* it works without */
		return g;
	*bytes = g.bytes = run;
	if (x->kind == NA_RMA_WRITE)
		gathered_copy(x, &g, false);
	return g;
}

static void xfer_piece_done(struct crt_rma *rma, int rc);

static void
xfer_piece(struct crt_xfer *x)
{
	struct gathered            g;
	const struct crt_bulk_seg *seg;
	const d_iov_t             *iov;
	struct crt_rma            *rma;
	uint64_t                   bytes;

	xfer_normalize(x);
	seg   = &x->remote->segs[x->seg_idx];
	iov   = &x->iovs[x->iov_idx];
	bytes = MIN_OF(seg->bytes - x->seg_off, iov->iov_buf_len - x->iov_off);
	bytes = MIN_OF(bytes, x->left);
	if (iov->iov_buf == NULL) { /* a hole: nothing moves */
		xfer_advance(x, bytes);
		return;
	}
	bytes = MIN_OF(bytes, CRT_XFER_CHUNK_BYTES);
	D_ASSERT(bytes > 0);
	g = gather(x, MIN_OF(seg->bytes - x->seg_off, x->left), &bytes);
	rma   = x->free[CRT_XFER_WINDOW - ++x->under_way];
	x->gathered[rma - x->rmas] = g;
	rma->done = xfer_piece_done;
	rma->arg  = x;
	rma->na = (struct na_rma){.kind = x->kind,
				  .peer = x->peer,
				  .local = g.buf != NULL ? g.buf : (char *)iov->iov_buf + x->iov_off,
				  .bytes = bytes,
				  .remote = seg->remote.base + x->seg_off,
				  .key = seg->remote.key,
				  .guard = seg->remote.guard,
				  .awaited = x->third != NA_ADDR_NONE,
				  .hint = x->third != NA_ADDR_NONE ? na_name_hint(x->remote->name, x->remote->name_bytes) : 0};
	xfer_advance(x, bytes);
	if (LIKELY(x->via == CRT_NO_RANK)) {
		crt_rma_start(x->ctx, rma);
	} else if ((x->rc = crt_rma_relay(x->ctx, rma, x->via, &x->name)) != 0) {
		free(g.buf);
		x->under_way--;
	}
}

static void
xfer_go(struct crt_xfer *x)
{
	xfer_check(x);
	while (x->rc == 0 && x->left > 0 && x->under_way < CRT_XFER_WINDOW)
		xfer_piece(x);
	if (x->under_way == 0)
		crt_work_add(x->ctx, &x->work, xfer_callback);
}

static void
xfer_piece_done(struct crt_rma *rma, int rc)
{
	struct crt_xfer *x = rma->arg;
	struct gathered *g = &x->gathered[rma - x->rmas];

	D_ASSERT(x->under_way > 0);
	if (g->buf != NULL && rc == 0 && x->kind == NA_RMA_READ)
		gathered_copy(x, g, true);
	free(g->buf);
	x->free[CRT_XFER_WINDOW - x->under_way--] = rma;
	if (x->rc == 0)
		x->rc = rc;
	xfer_go(x);
}

static uint64_t
sgl_bytes(const d_sg_list_t *sgl)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < sgl->sg_nr; i++)
		bytes += sgl->sg_iovs[i].iov_buf_len;
	return bytes;
}

static int
desc_check(const struct crt_bulk_desc *d)
{
	uint64_t local = sgl_bytes(d->bd_local);

	if (d->bd_remote == NULL || d->bd_remote->ctx != NULL)
		return -DER_INVAL;
	if (d->bd_remote_off > d->bd_remote->bytes ||
	    d->bd_len > d->bd_remote->bytes - d->bd_remote_off || d->bd_local_off > local ||
	    d->bd_len > local - d->bd_local_off)
		return -DER_OVERFLOW;
	if (d->bd_remote->perm == (d->bd_op == CRT_BULK_PUT ? CRT_BULK_RO : CRT_BULK_WO))
		return -DER_NO_PERM;
	return 0;
}

static int
xfer_iovs_copy(struct crt_xfer *x, const d_sg_list_t *sgl)
{
	x->iovs = x->iovs_first;
	if (sgl->sg_nr > ARRAY_NR(x->iovs_first))
		x->iovs = malloc(sgl->sg_nr * sizeof(*x->iovs));
	if (x->iovs == NULL)
		return -DER_NOMEM;
	if (sgl->sg_nr > 0)
		memcpy(x->iovs, sgl->sg_iovs, sgl->sg_nr * sizeof(*x->iovs));
	return 0;
}

static void
xfer_route(struct crt_xfer *x, const struct crt_bulk_desc *d)
{
	const struct crt_rpc_priv *rpc = crt_priv(d->bd_rpc);

	x->via = CRT_NO_RANK;
	d_iov_set(&x->name, (void *)d->bd_remote->name, d->bd_remote->name_bytes);
	/* A server's request may name the memory of a client, whose own route then counts. */
	if (UNLIKELY(rpc->server && rpc->carrier != NULL) &&
	    (d->bd_remote->name == NULL || rpc->pub.cr_ep.ep_rank == CRT_NO_RANK)) {
		x->via = rpc->carrier->pub.cr_ep.ep_rank;
		if (d->bd_remote->name == NULL)
			x->name = crt_origin_name(rpc);
	} else if (d->bd_remote->name != NULL && rpc->pub.cr_ep.ep_rank != CRT_NO_RANK) {
		x->via = crt_route_find(x->ctx->crt, &x->name);
	}
}

static struct crt_rma *
bypassed_find(struct crt_ctx *ctx, uint64_t now_ns)
{
	struct crt_rma *rma;

	d_list_for_each(rma, &ctx->rmas, link) {
		struct crt_xfer *x = rma->done == xfer_piece_done ? rma->arg : NULL;
		bool             is_new;
		d_iov_t          name;

		if (x == NULL || now_ns < x->slow_ns)
			continue;
		is_new = x->slow_ns == 0;
		x->slow_ns = now_ns + SLOW_NS;
		name = x->name;
		if (name.iov_len == 0 && x->rpc->server && x->rpc->msg != NULL)
			name = crt_origin_name(x->rpc);
		if (!is_new && crt_route_is_fresh(ctx->crt, &name))
			return rma;
	}
	return NULL;
}

/* On a lossy link a transfer can take minutes, and the request that the client has resent through its relay waits for it. */
void
crt_xfers_sweep(struct crt_ctx *ctx)
{
	uint64_t        now_ns = plat_now_ns();
	struct crt_rma *rma;

	if (now_ns < ctx->xfer_sweep_ns)
		return;
	ctx->xfer_sweep_ns = now_ns + SWEEP_NS;
	while ((rma = bypassed_find(ctx, now_ns)) != NULL)
		na_rma_abort(ctx->ep, &rma->na);
}

static int
xfer_start(struct crt_ctx *ctx, const struct crt_bulk_desc *d, crt_bulk_cb_t cb, void *arg)
{
	struct crt_xfer *x = ctx->stopping ? NULL : xfer_get(ctx);
	int              rc;

	if (x == NULL)
		return ctx->stopping ? -DER_CANCELED : -DER_NOMEM;
	rc = xfer_iovs_copy(x, d->bd_local);
	xfer_route(x, d);
	if (rc == 0 && d->bd_remote->name != NULL && x->via == CRT_NO_RANK)
		rc = na_addr_insert_name(ctx->ep, d->bd_remote->name, d->bd_remote->name_bytes,
					 &x->third);
	x->peer = x->third != NA_ADDR_NONE ? x->third : crt_priv(d->bd_rpc)->addr;
	if (rc != 0) {
		xfer_put(x);
		return rc;
	}
	x->rpc     = crt_priv(d->bd_rpc);
	x->kind    = d->bd_op == CRT_BULK_PUT ? NA_RMA_WRITE : NA_RMA_READ;
	x->remote  = d->bd_remote;
	x->seg_off = d->bd_remote_off;
	x->iov_off = d->bd_local_off;
	x->left    = d->bd_len;
	x->cb      = cb;
	x->arg     = arg;
	x->rpc->refs++;
	xfer_go(x);
	return 0;
}

int
crt_bulk_transfer(const struct crt_bulk_desc *desc, crt_bulk_cb_t cb, void *arg)
{
	struct crt_ctx *ctx = desc->bd_rpc->cr_ctx;
	int             rc  = desc_check(desc);

	if (rc != 0)
		return rc;
	pthread_mutex_lock(&ctx->lock);
	rc = xfer_start(ctx, desc, cb, arg);
	crt_unlock_sent(ctx);
	return rc;
}
