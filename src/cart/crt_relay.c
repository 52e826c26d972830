/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Detours. A client whose path to a rank is late or lossy sends its requests through another one, until the path is good.
 *
 *     client ── RELAY {rank, tag, opcode, body} ──▶ relay ── RELAYED {user, name, opcode, body} ──▶ rank
 *
 * The rank handles the body as a request of the client, with the user whom the relay has authenticated. The client therefore gains
 * no right, and the layers above see only a longer delay. crt_relay_rma.c carries the bulk transfers of such requests.
 *
 * A server does the same, but only once a path is broken. All its contexts then use that detour, because one operation can cross
 * the link on several paths in turn.
 */
#define D_LOGFAC LOG_FAC_CART
#include <string.h>
#include "base/log.h"
#include "cart/crt_path_internal.h"
#include "platform/platform.h"

#define PROOF_NR         2u /**< A rank that was only busy answers the direct probe before the second of these. */
#define PROOF_NS         (500 * NSEC_PER_MSEC)
#define PROOF_TIMEOUT_NS (3 * NSEC_PER_SEC)
#define GUARD_NS         (200 * NSEC_PER_MSEC)
#define TIMEOUT_NS_MAX   (600 * NSEC_PER_SEC)

/** CART's other requests concern one connection, or are for servers only. */
static bool
may_be_relayed(crt_opcode_t opc)
{
	return CRT_OPC_MOD(opc) != CRT_MOD_INTERNAL || opc == CRT_INTERNAL_OPC(CRT_RPC_PROTO_QUERY);
}

/** A server's proof is a large probe, because the way through the relay may have too small an MTU as well. */
static crt_opcode_t
proof_opc(bool of_server)
{
	return CRT_INTERNAL_OPC(of_server ? CRT_RPC_PROBE : CRT_RPC_PING);
}

/* Otherwise the servers' searches for a detour to a dead rank would keep each other alive. */
bool
crt_detour_is_unwatched(const struct crt_rpc_priv *rpc)
{
	if (rpc->pub.cr_opc == CRT_INTERNAL_OPC(CRT_RPC_RELAY))
		return !rpc->is_creditless || ((const struct crt_relay_in *)rpc->pub.cr_input)->opc == proof_opc(true);
	return rpc->pub.cr_opc == CRT_INTERNAL_OPC(CRT_RPC_RELAYED) &&
	       ((const struct crt_relayed_in *)rpc->pub.cr_input)->opc == proof_opc(true);
}

/** Decoded values point into their body, so @rpc needs a copy of its own. */
static int
output_decode(struct crt_rpc_priv *rpc, const d_iov_t *body)
{
	d_iov_t copy = {.iov_buf = d_arena_alloc(&rpc->arena, body->iov_len + 1), .iov_len = body->iov_len};

	if (copy.iov_buf == NULL)
		return -DER_NOMEM;
	if (body->iov_len > 0)
		memcpy(copy.iov_buf, body->iov_buf, body->iov_len);
	return crt_output_unpack(&rpc->pub, &copy);
}

/* ---- at the sender ---- */

bool
crt_detour_is_open(const struct crt_path *path)
{
	return path->detour.proof_nr >= PROOF_NR;
}

void
crt_req_keep_direct(crt_rpc_t *req)
{
	crt_priv(req)->is_direct = true;
}

/** Returns a request to @via that contains @rpc, or NULL. */
static struct crt_rpc_priv *
relay_alloc(const struct crt_peer *to, d_rank_t via, struct crt_rpc_priv *rpc, uint64_t timeout_ns)
{
	struct crt_rpc_priv *relay = crt_internal_alloc(to->ctx, CRT_RPC_RELAY);

	if (relay == NULL)
		return NULL;
	*(struct crt_relay_in *)relay->pub.cr_input =
		(struct crt_relay_in){.rank = to->key.rank, .tag = to->key.tag, .opc = rpc->pub.cr_opc, .timeout_ns = timeout_ns};
	relay->pub.cr_ep = (crt_endpoint_t){.ep_rank = via};
	relay->timeout_ns = timeout_ns;
	relay->hlc = rpc->hlc; /* crt_req_inherit_hlc() */
	relay->is_creditless = to->ctx->crt->attr.server;
	if (crt_input_pack(&rpc->pub, &relay->pub, &((struct crt_relay_in *)relay->pub.cr_input)->body) == 0)
		return relay;
	crt_rpc_put_locked(relay);
	return NULL;
}

static struct crt_rpc_priv *
proof_alloc(const struct crt_path *path)
{
	struct crt_ctx      *ctx = path->peer->ctx;
	struct crt_rpc_priv *rpc = ctx->crt->attr.server ? crt_probe_alloc(path) : crt_internal_alloc(ctx, CRT_RPC_PING), *proof;

	if (rpc == NULL)
		return NULL;
	proof = relay_alloc(path->peer, path->detour.via, rpc, PROOF_TIMEOUT_NS);
	crt_rpc_put_locked(rpc);
	return proof;
}

/** A relay's own trouble is no final result of the request. */
static int
relay_result(const struct crt_cb_info *info)
{
	int rc = info->cci_rc;

	if (rc != 0)
		return rc == -DER_TIMEDOUT || rc == -DER_CANCELED ? rc : -DER_UNREACH;
	rc = ((const struct crt_relay_out *)info->cci_rpc->cr_output)->status;
	return rc > 0 ? -DER_PROTO : rc;
}

/** A relay that loses packets is better than no reply, but no better than a path that loses them too. */
static bool
relay_is_better(const struct crt_path *path, d_rank_t via)
{
	const struct crt_path *to_via = crt_path_to_rank(path->peer->ctx, via);

	if (via == path->peer->key.rank || via == path->peer->ctx->crt->self)
		return false;
	if (to_via == NULL)
		return true;
	if (crt_path_is_late(to_via))
		return false;
	return !crt_path_is_suspect(to_via->state) || !crt_path_is_suspect(path->by_replies) || path->peer->is_cut;
}

static d_rank_t
relay_choose(struct crt_path *path)
{
	struct crt *crt = path->peer->ctx->crt;
	d_rank_t    via = CRT_NO_RANK;

	pthread_mutex_lock(&crt->grp_lock);
	for (uint32_t i = 0; i < crt->grp_nr && via == CRT_NO_RANK; i++) {
		d_rank_t rank = crt->grp[path->detour.try_nr++ % crt->grp_nr].rank;

		if (relay_is_better(path, rank))
			via = rank;
	}
	pthread_mutex_unlock(&crt->grp_lock);
	return via;
}

/** The peer keeps its address, because the check for the end of a cut needs it. */
static int
direct_abort(struct d_hash_node *node, void *arg)
{
	struct crt_peer *peer = CONTAINER_OF(node, struct crt_peer, node);

	if (peer->key.rank == *(d_rank_t *)arg)
		crt_peer_abort(peer, -DER_UNREACH);
	return 0;
}

static void
proof_count(struct crt_path *path, int rc)
{
	struct crt_detour *detour = &path->detour;

	detour->next_ns = plat_now_ns() + PROOF_NS;
	if (crt_detour_is_open(path)) /* If this relay has failed, the search for another one gets the full time. */
		path->late_ns = plat_now_ns();
	if (rc != 0) {
		detour->open_via = detour->via = CRT_NO_RANK;
		detour->proof_nr = 0;
	} else if (!crt_detour_is_open(path) && ++detour->proof_nr == PROOF_NR) {
		D_WARN("rank %u %s this host, so its requests go through rank %u; check the network\n", path->peer->key.rank,
		       crt_path_is_suspect(path->by_replies) ? "has a lossy link to" : "cannot be reached from", detour->via);
		detour->open_via = detour->via;
		if (path->peer->ctx->crt->attr.server) /* Its other paths to the rank may be good. */
			crt_peer_abort(path->peer, -DER_UNREACH);
		else
			d_hash_foreach(&path->peer->ctx->peers, direct_abort, &path->peer->key.rank);
	}
}

static void
proof_done(const struct crt_cb_info *info)
{
	struct crt_peer *peer = info->cci_arg;

	pthread_mutex_lock(&peer->ctx->lock);
	if (peer->path != NULL && peer->path->detour.via == info->cci_rpc->cr_ep.ep_rank)
		proof_count(peer->path, relay_result(info));
	pthread_mutex_unlock(&peer->ctx->lock);
}

static bool
detour_is_needed(const struct crt_path *path)
{
	struct crt *crt = path->peer->ctx->crt;

	if (crt_detour_is_open(path))
		return !crt->attr.server || path->state != CRT_PATH_GOOD;
	if (crt_path_is_broken(path->state))
		return true;
	return crt_path_is_late(path) && (!crt->attr.server || crt_relay_to_rank(crt, path->peer->key.rank) != CRT_NO_RANK);
}

void
crt_detour_tend(struct crt_path *path, uint64_t now_ns)
{
	struct crt_detour   *detour = &path->detour;
	struct crt_rpc_priv *proof = NULL;
	bool                 is_needed = detour_is_needed(path);

	if (detour->via != CRT_NO_RANK && (!is_needed || !relay_is_better(path, detour->via)))
		proof_count(path, -DER_CANCELED);
	if (!is_needed || now_ns < detour->next_ns)
		return;
	if (detour->via == CRT_NO_RANK) {
		detour->via = relay_choose(path);
		/* This host's own port may be losing the packets. The pool services test that for a server. */
		if (detour->via != CRT_NO_RANK && crt_path_is_suspect(path->by_replies) && !path->peer->ctx->crt->attr.server)
			crt_path_test_locked(path->peer->ctx, &(crt_endpoint_t){.ep_rank = detour->via});
	}
	if (detour->via != CRT_NO_RANK)
		proof = proof_alloc(path);
	detour->next_ns = proof == NULL ? now_ns + PROOF_NS : UINT64_MAX;
	if (proof != NULL)
		crt_req_send_locked(proof, proof_done, path->peer);
}

static void
detour_done(const struct crt_cb_info *info)
{
	const struct crt_relay_out *out = info->cci_rpc->cr_output;
	struct crt_rpc_priv        *rpc = info->cci_arg;
	struct crt_ctx             *ctx = rpc->pub.cr_ctx;
	int                         rc = relay_result(info);

	pthread_mutex_lock(&ctx->lock);
	rpc->carrier = NULL;
	if (rpc->state != CRT_RPC_DONE) {
		rpc->hlc = crt_priv(info->cci_rpc)->hlc;
		crt_req_complete(rpc, rc != 0 ? rc : output_decode(rpc, &out->body));
	}
	crt_rpc_put_locked(rpc);
	pthread_mutex_unlock(&ctx->lock);
}

static d_rank_t
relay_to(const struct crt_peer *peer)
{
	struct crt            *crt = peer->ctx->crt;
	const struct crt_path *path = crt->attr.server ? peer->path : crt_path_to_rank(peer->ctx, peer->key.rank);

	if (path != NULL && crt_detour_is_open(path))
		return path->detour.via;
	if (!crt->attr.server || peer->key.tag == crt->path_config.spared_tag ||
	    (uint32_t)peer->ctx->idx == crt->path_config.spared_tag)
		return CRT_NO_RANK;
	return crt_relay_to_rank(crt, peer->key.rank);
}

bool
crt_detour_send(struct crt_rpc_priv *rpc)
{
	d_rank_t             via = relay_to(rpc->peer);
	struct crt_rpc_priv *relay;

	if (via == CRT_NO_RANK || rpc->is_direct || !may_be_relayed(rpc->pub.cr_opc) || (rpc->flags & CRT_RPC_NO_REPLY))
		return false;
	relay = relay_alloc(rpc->peer, via, rpc, rpc->timeout_ns);
	if (relay == NULL)
		return false;
	d_list_add_tail(&rpc->link, &rpc->pub.cr_ctx->detoured);
	rpc->refs++;
	rpc->carrier = relay;
	crt_req_send_locked(relay, detour_done, rpc);
	return true;
}

/* ---- at the relay ---- */

static void
forward_done(const struct crt_cb_info *info)
{
	const struct crt_relayed_out *out = info->cci_rpc->cr_output;
	crt_rpc_t                    *rpc = info->cci_arg;
	struct crt_relay_out         *reply = rpc->cr_output;

	reply->status = info->cci_rc == 0 ? out->status : info->cci_rc == -DER_TIMEDOUT ? -DER_TIMEDOUT : -DER_UNREACH;
	if (reply->status == 0)
		reply->body = out->body;
	crt_reply_send(rpc);
	crt_req_decref(rpc);
}

static int
forward(struct crt_rpc_priv *rpc)
{
	const struct crt_relay_in *in = rpc->pub.cr_input;
	struct crt_ctx            *ctx = rpc->pub.cr_ctx;
	struct crt_peer           *peer = crt_peer_find(ctx, in->rank, in->tag);
	bool                       of_server = rpc->pub.cr_ep.ep_rank != CRT_NO_RANK;
	struct crt_rpc_priv       *next;
	char                       uri[NA_URI_BYTES_MAX];

	/* A context keeps each peer for ever, so a client must not be able to invent them. */
	if (!ctx->crt->attr.server || in->tag >= ctx->crt->attr.ctx_nr_max ||
	    crt_group_uri(ctx->crt, in->rank, uri, sizeof(uri)) != 0)
		return -DER_UNREACH;
	if (in->opc == proof_opc(true) && crt_rank_is_suspect(ctx->crt, in->rank))
		return -DER_UNREACH;
	/* The relay's own requests need credits too. */
	if (!of_server && peer != NULL && peer->inflight_nr - peer->creditless_nr > ctx->crt->attr.ep_credits / 2 &&
	    may_be_relayed(in->opc))
		return -DER_OVERLOAD_RETRY;
	next = crt_internal_alloc(ctx, CRT_RPC_RELAYED);
	if (next == NULL)
		return -DER_UNREACH;
	*(struct crt_relayed_in *)next->pub.cr_input = (struct crt_relayed_in){.opc = in->opc,
									       .user = rpc->user,
									       .hlc = rpc->hlc,
									       .life = rpc->incarnation,
									       .name = crt_origin_name(rpc),
									       .body = in->body,
									       .rank = rpc->pub.cr_ep.ep_rank,
									       .tag = rpc->pub.cr_ep.ep_tag};
	next->is_creditless = of_server;
	next->pub.cr_ep = (crt_endpoint_t){.ep_rank = in->rank, .ep_tag = in->tag};
	next->timeout_ns = MIN_OF(in->timeout_ns, TIMEOUT_NS_MAX);
	rpc->refs++;
	crt_req_send_locked(next, forward_done, &rpc->pub);
	return 0;
}

void
crt_relay_handler(crt_rpc_t *rpc)
{
	int rc;

	pthread_mutex_lock(&rpc->cr_ctx->lock);
	rc = forward(crt_priv(rpc));
	crt_unlock_sent(rpc->cr_ctx);
	if (rc == 0)
		return;
	((struct crt_relay_out *)rpc->cr_output)->status = rc;
	crt_reply_send(rpc);
}

/* ---- at the rank ---- */

int
crt_relayed_reply(struct crt_rpc_priv *rpc, int status)
{
	struct crt_relayed_out *out = rpc->carrier->pub.cr_output;

	rpc->replied = true;
	out->status = status != 0 ? status : crt_output_pack(&rpc->pub, &rpc->carrier->pub, &out->body);
	if (out->status != 0)
		out->body = (d_iov_t){0};
	return crt_reply_locked(rpc->carrier);
}

/** The client's reset of its direct connection may have been lost. It cannot connect again until this side notices that. */
static void
client_guard(struct crt_ctx *ctx, const d_iov_t *name)
{
	na_addr_t addr;

	if (plat_now_ns() < ctx->guard_ns || name->iov_len == 0 || name->iov_len > NA_NAME_BYTES_MAX ||
	    na_addr_insert_name(ctx->ep, name->iov_buf, name->iov_len, &addr) != 0)
		return;
	ctx->guard_ns = plat_now_ns() + GUARD_NS;
	na_loss_guard(ctx->ep, addr);
	(void)na_loss_sample(ctx->ep, addr);
	na_addr_put(ctx->ep, addr);
}

static int
unwrap(struct crt_rpc_priv *carrier)
{
	const struct crt_relayed_in *in = carrier->pub.cr_input;
	const struct crt_proto_rpc  *def;
	struct crt_rpc_priv         *rpc;
	int                          rc;

	if (carrier->pub.cr_ep.ep_rank == CRT_NO_RANK ||
	    !(may_be_relayed(in->opc) || in->opc == proof_opc(in->rank != CRT_NO_RANK)))
		return -DER_NO_PERM;
	rc = crt_proto_find(carrier->pub.cr_ctx->crt, in->opc, &def);
	if (rc != 0 || def->handler == NULL)
		return rc != 0 ? rc : -DER_UNREG;
	rpc = crt_rpc_alloc(carrier->pub.cr_ctx, def, in->opc);
	if (rpc == NULL)
		return -DER_NOMEM;
	crt_route_set(carrier->pub.cr_ctx->crt, &in->name, carrier->pub.cr_ep.ep_rank);
	if (in->opc == CRT_INTERNAL_OPC(CRT_RPC_PING))
		client_guard(carrier->pub.cr_ctx, &in->name);
	carrier->refs++;
	rpc->carrier = carrier;
	rpc->server = true;
	rpc->flags = 0;
	rpc->user = in->user;
	rpc->hlc = in->hlc;
	rpc->incarnation = in->life;
	rpc->pub.cr_ep = (crt_endpoint_t){.ep_rank = in->rank, .ep_tag = in->tag};
	crt_server_decode(rpc, in->body.iov_buf, in->body.iov_len);
	return 0;
}

void
crt_relayed_handler(crt_rpc_t *rpc)
{
	int rc;

	pthread_mutex_lock(&rpc->cr_ctx->lock);
	rc = unwrap(crt_priv(rpc));
	crt_unlock_sent(rpc->cr_ctx);
	if (rc == 0)
		return;
	((struct crt_relayed_out *)rpc->cr_output)->status = rc;
	crt_reply_send(rpc);
}
