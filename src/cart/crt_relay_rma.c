/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Access to the memory of a client that takes a detour (crt_relay.c). The relay carries each piece of a transfer out.
 *
 * A rank also accesses that memory for requests that come from a third rank, such as a replicated write. So each relayed request
 * leaves a *route* to its client, and the client's probes renew it.
 */
#define D_LOGFAC LOG_FAC_CART
#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "cart/crt_path_internal.h"
#include "platform/platform.h"

#define ROUTE_NS         (30 * NSEC_PER_SEC)
#define FRESH_NS         (2 * NSEC_PER_SEC)
#define ROUTE_NR_MAX     4096u
#define PIECE_TIMEOUT_NS (10 * NSEC_PER_SEC)

struct crt_route {
	d_list_t link; /**< crt.routes, the oldest first */
	uint64_t until_ns;
	d_rank_t via;
	size_t   name_bytes;
	char     name[NA_NAME_BYTES_MAX];
};

d_iov_t
crt_origin_name(const struct crt_rpc_priv *rpc)
{
	struct crt_hdr_wire hdr;

	if (rpc->carrier != NULL)
		return ((const struct crt_relayed_in *)rpc->carrier->pub.cr_input)->name;
	memcpy(&hdr, rpc->msg->data, sizeof(hdr));
	return (d_iov_t){.iov_buf = rpc->msg->data + sizeof(hdr), .iov_len = hdr.name_bytes};
}

static bool
name_is_valid(const d_iov_t *name)
{
	return name->iov_len > 0 && name->iov_len <= NA_NAME_BYTES_MAX;
}

/* ---- routes, under grp_lock ---- */

static void
route_free(struct crt *crt, struct crt_route *route)
{
	d_list_del(&route->link);
	crt->route_nr--;
	free(route);
}

static void
routes_expire(struct crt *crt, uint64_t now_ns)
{
	struct crt_route *route;

	while ((route = d_list_first(&crt->routes, struct crt_route, link)) != NULL &&
	       (route->until_ns <= now_ns || crt->route_nr > ROUTE_NR_MAX))
		route_free(crt, route);
}

void
crt_routes_fini(struct crt *crt)
{
	routes_expire(crt, UINT64_MAX);
}

static struct crt_route *
route_of(struct crt *crt, const d_iov_t *name)
{
	struct crt_route *route;

	routes_expire(crt, plat_now_ns());
	d_list_for_each(route, &crt->routes, link)
		if (route->name_bytes == name->iov_len && memcmp(route->name, name->iov_buf, name->iov_len) == 0)
			return route;
	return NULL;
}

void
crt_route_set(struct crt *crt, const d_iov_t *name, d_rank_t via)
{
	struct crt_route *route = via != CRT_NO_RANK && name_is_valid(name) ? malloc(sizeof(*route)) : NULL, *old;

	pthread_mutex_lock(&crt->grp_lock);
	old = route_of(crt, name);
	if (old != NULL)
		route_free(crt, old);
	if (route != NULL) {
		*route = (struct crt_route){.until_ns = plat_now_ns() + ROUTE_NS, .via = via, .name_bytes = name->iov_len};
		memcpy(route->name, name->iov_buf, name->iov_len);
		d_list_add_tail(&route->link, &crt->routes);
		crt->route_nr++;
	}
	pthread_mutex_unlock(&crt->grp_lock);
}

d_rank_t
crt_route_find(struct crt *crt, const d_iov_t *name)
{
	struct crt_route *route;
	d_rank_t          via;

	if (LIKELY(crt->route_nr == 0))
		return CRT_NO_RANK;
	pthread_mutex_lock(&crt->grp_lock);
	route = route_of(crt, name);
	via = route == NULL ? CRT_NO_RANK : route->via;
	pthread_mutex_unlock(&crt->grp_lock);
	return via;
}

bool
crt_route_is_fresh(struct crt *crt, const d_iov_t *name)
{
	struct crt_route *route;
	bool              is_fresh;

	pthread_mutex_lock(&crt->grp_lock);
	route = route_of(crt, name);
	is_fresh = route != NULL && plat_now_ns() < route->until_ns - ROUTE_NS + FRESH_NS;
	pthread_mutex_unlock(&crt->grp_lock);
	return is_fresh;
}

/* ---- at the rank that needs the bytes ---- */

static void
piece_done(const struct crt_cb_info *info)
{
	const struct crt_relay_rma_in  *in = info->cci_rpc->cr_input;
	const struct crt_relay_rma_out *out = info->cci_rpc->cr_output;
	struct crt_rma                 *rma = info->cci_arg;
	struct crt_ctx                 *ctx = rma->ctx;
	int                             rc = info->cci_rc != 0 ? -DER_UNREACH : out->status;

	if (rc > 0 || (rc == 0 && out->body.iov_len != in->read_bytes))
		rc = -DER_PROTO;
	if (rc == 0 && in->read_bytes > 0)
		memcpy(rma->na.local, out->body.iov_buf, in->read_bytes);
	pthread_mutex_lock(&ctx->lock);
	if (rc == -DER_UNREACH || rc == -DER_TIMEDOUT) /* The direct way may work again. If not, the client sets a new route. */
		crt_route_set(ctx->crt, &in->name, CRT_NO_RANK);
	rma->done(rma, rc);
	crt_unlock_sent(ctx);
}

int
crt_rma_relay(struct crt_ctx *ctx, struct crt_rma *rma, d_rank_t via, const d_iov_t *name)
{
	struct crt_rpc_priv     *rpc = crt_internal_alloc(ctx, CRT_RPC_RELAY_RMA);
	struct crt_relay_rma_in *in;

	if (rpc == NULL)
		return -DER_NOMEM;
	in = rpc->pub.cr_input;
	*in = (struct crt_relay_rma_in){.name = *name, .remote = rma->na.remote, .key = rma->na.key, .guard = rma->na.guard};
	if (rma->na.kind == NA_RMA_READ)
		in->read_bytes = rma->na.bytes;
	else
		d_iov_set(&in->written, rma->na.local, rma->na.bytes);
	rma->ctx = ctx;
	rpc->pub.cr_ep = (crt_endpoint_t){.ep_rank = via};
	rpc->timeout_ns = PIECE_TIMEOUT_NS;
	crt_req_send_locked(rpc, piece_done, rma);
	return 0;
}

/* ---- at the relay ---- */

static void
access_done(struct crt_rma *rma, int rc)
{
	struct crt_rpc_priv      *rpc = rma->arg;
	struct crt_relay_rma_out *out = rpc->pub.cr_output;

	out->status = rc == -DER_CANCELED ? -DER_UNREACH : rc;
	if (rc == 0 && rma->na.kind == NA_RMA_READ)
		d_iov_set(&out->body, rma->na.local, rma->na.bytes);
	na_addr_put(rma->ctx->ep, rma->na.peer);
	(void)crt_reply_locked(rpc);
	crt_rpc_put_locked(rpc);
}

static int
access_start(struct crt_rpc_priv *rpc)
{
	const struct crt_relay_rma_in *in = rpc->pub.cr_input;
	bool                           reads = in->read_bytes > 0;
	struct na_rma                 *na = &rpc->rma.na;
	int                            rc;

	if (rpc->pub.cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	if (!name_is_valid(&in->name) || in->read_bytes > CRT_XFER_CHUNK_BYTES || reads == (in->written.iov_len > 0))
		return -DER_PROTO;
	*na = (struct na_rma){.kind = reads ? NA_RMA_READ : NA_RMA_WRITE,
			      .local = reads ? crt_req_alloc(&rpc->pub, in->read_bytes) : in->written.iov_buf,
			      .bytes = in->read_bytes + in->written.iov_len,
			      .remote = in->remote,
			      .key = in->key,
			      .guard = in->guard,
			      .awaited = true,
			      .hint = na_name_hint(in->name.iov_buf, in->name.iov_len)};
	if (na->local == NULL)
		return -DER_NOMEM;
	rc = na_addr_insert_name(rpc->pub.cr_ctx->ep, in->name.iov_buf, in->name.iov_len, &na->peer);
	if (rc != 0)
		return rc;
	rpc->rma.done = access_done;
	rpc->rma.arg = rpc;
	rpc->refs++;
	crt_rma_start(rpc->pub.cr_ctx, &rpc->rma);
	return 0;
}

void
crt_relay_rma_handler(crt_rpc_t *rpc)
{
	int rc;

	pthread_mutex_lock(&rpc->cr_ctx->lock);
	rc = access_start(crt_priv(rpc));
	crt_unlock_sent(rpc->cr_ctx);
	if (rc == 0)
		return;
	((struct crt_relay_rma_out *)rpc->cr_output)->status = rc;
	crt_reply_send(rpc);
}
