/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Probing of paths. It begins when a request is late, and costs nothing before.
 *
 * A probe uses the connection of the requests, but needs no credit, and the peer answers it without a ULT. So it returns however
 * long the requests wait for a disk, a client or a third engine. Between servers it is large, so that too small an MTU stops it.
 *
 * A busy machine must not look broken. Silence therefore counts only while this context runs, and only the retransmissions of
 * TCP prove that packets are lost.
 */
#define D_LOGFAC LOG_FAC_CART
#include <stdlib.h>
#include "base/log.h"
#include "cart/crt_path_internal.h"
#include "platform/platform.h"

#define PROBE_BYTES    12288u
#define TICK_NS        (100 * NSEC_PER_MSEC)
#define PACE_NS        (10 * NSEC_PER_MSEC) /**< From a reply to the next probe, until the path is good. */
#define WATCH_NS       (50 * NSEC_PER_MSEC) /**< Afterwards, so that a new fault shows before anybody acts on the old state, */
#define WATCHED_NS     (4 * NSEC_PER_SEC)   /**< for so long after a test. */
#define REPEAT_NS      NSEC_PER_SEC         /**< Between probes otherwise. */
#define LATE_NS        NSEC_PER_SEC
#define LINGER_NS      (15 * NSEC_PER_SEC)   /**< Probing ends so long after the last late request or test. */
#define STALE_NS       (3 * NSEC_PER_SEC)    /**< A context that has not run for so long knows nothing about its paths. */
#define DELAYED_NS     (150 * NSEC_PER_MSEC) /**< TCP's shortest timeout is 200 ms. */
#define DELAYED_NR     5u
#define CLEAN_NR       32u /**< After so many replies without a retransmission, earlier delays are forgotten. */
#define WINDOW_NR      64u /**< So many replies make a path good, */
#define WINDOW_NR_BARE 8u  /**< or so many, if the transport counts no packets. */
#define LOSSY_PCT      8u
#define GOOD_PCT       3u

void
crt_paths_enable(struct crt *crt, const struct crt_path_config *config)
{
	D_ASSERT((config != NULL) == crt->attr.server);
	crt->probes_paths = true;
	crt->path_config = config != NULL ? *config : (struct crt_path_config){UINT64_MAX, UINT64_MAX, .spared_tag = UINT32_MAX};
}

void
crt_probe_handler(crt_rpc_t *rpc)
{
	const struct crt_probe_in    *in = rpc->cr_input;
	const struct crt_path_config *config = &rpc->cr_ctx->crt->path_config;
	char                          host[NA_HOST_BYTES];

	if (in->is_lossy && rpc->cr_ep.ep_rank == CRT_NO_RANK && config->lossy_client != NULL &&
	    na_name_host(crt_origin_name(crt_priv(rpc)).iov_buf, crt_origin_name(crt_priv(rpc)).iov_len, host))
		config->lossy_client(config->arg, host);
	if (in->data.iov_len <= PROBE_BYTES)
		((struct crt_probe_out *)rpc->cr_output)->data = in->data;
	/* The replies may be waiting for TCP's back-off here. Only probing from this side resets the connection then. */
	if (in->is_late && rpc->cr_ep.ep_rank != CRT_NO_RANK)
		crt_path_test(rpc->cr_ctx, &rpc->cr_ep);
	crt_reply_send(rpc);
}

/* ---- beginning and end ---- */

struct crt_path *
crt_path_to_rank(struct crt_ctx *ctx, d_rank_t rank)
{
	struct crt_path *path;

	d_list_for_each(path, &ctx->paths, link)
		if (path->peer->key.rank == rank)
			return path;
	return NULL;
}

static void
tick_at(struct crt_ctx *ctx, uint64_t at_ns)
{
	ctx->path_next_ns = MIN_OF(ctx->path_next_ns, at_ns);
	crt_wake(ctx);
}

/** A client probes one path for each rank, because a detour serves the whole rank. Returns NULL if the path is not probed. */
static struct crt_path *
path_get(struct crt_peer *peer, uint64_t quiet_ns)
{
	struct crt_ctx  *ctx = peer->ctx;
	struct crt      *crt = ctx->crt;
	struct crt_path *path = crt->attr.server ? peer->path : crt_path_to_rank(ctx, peer->key.rank);

	if (path != NULL || !crt->probes_paths || ctx->stopping || peer->key.rank == crt->self ||
	    peer->key.tag == crt->path_config.spared_tag || (uint32_t)ctx->idx == crt->path_config.spared_tag)
		return path;
	path = malloc(sizeof(*path));
	if (path == NULL)
		return NULL;
	*path = (struct crt_path){
		.peer = peer, .ticked_ns = plat_now_ns(), .quiet_ns = quiet_ns, .has_replied = peer->heard_ns != 0};
	path->detour = (struct crt_detour){.via = CRT_NO_RANK, .try_nr = crt->incarnation, .open_via = CRT_NO_RANK};
	peer->path = path;
	d_list_add_tail(&path->link, &ctx->paths);
	pthread_mutex_lock(&crt->grp_lock);
	d_list_add_tail(&path->all, &crt->paths);
	crt->path_nr++;
	pthread_mutex_unlock(&crt->grp_lock);
	tick_at(ctx, path->ticked_ns);
	return path;
}

static void
path_free(struct crt_path *path)
{
	struct crt *crt = path->peer->ctx->crt;

	pthread_mutex_lock(&crt->grp_lock);
	d_list_del(&path->all);
	crt->path_nr--;
	pthread_mutex_unlock(&crt->grp_lock);
	d_list_del(&path->link);
	path->peer->path = NULL;
	free(path);
}

void
crt_paths_fini(struct crt_ctx *ctx)
{
	struct crt_path *path;

	while ((path = d_list_first(&ctx->paths, struct crt_path, link)) != NULL)
		path_free(path);
}

void
crt_path_note(struct crt_rpc_priv *rpc)
{
	struct crt_path *path;

	/* Pings and probes must not keep the probing alive. */
	if (rpc->peer == NULL || rpc->check_ns == 0 || rpc->pub.cr_opc == CRT_INTERNAL_OPC(CRT_RPC_PROBE) ||
	    crt_detour_is_unwatched(rpc))
		return;
	path = path_get(rpc->peer, MIN_OF(plat_now_ns() - rpc->sent_ns, CRT_CHECK_NS_MIN));
	if (path != NULL)
		path->late_ns = plat_now_ns();
}

void
crt_path_test_locked(struct crt_ctx *ctx, const crt_endpoint_t *ep)
{
	struct crt_path *path;
	struct crt_peer *peer;

	path = crt_peer_get(ctx, ep->ep_rank, ep->ep_tag, &peer) == 0 ? path_get(peer, 0) : NULL;
	if (path != NULL) {
		/* One probe a second proves little. */
		if (path->by_replies == CRT_PATH_GOOD && plat_now_ns() >= path->tested_ns + WATCHED_NS) {
			path->by_replies = CRT_PATH_ANSWERS;
			path->reply_nr = 0;
			path->probe_ns = plat_now_ns();
			tick_at(ctx, path->probe_ns);
		}
		path->tested_ns = plat_now_ns();
	}
}

void
crt_path_test(crt_context_t ctx, const crt_endpoint_t *ep)
{
	pthread_mutex_lock(&ctx->lock);
	crt_path_test_locked(ctx, ep);
	pthread_mutex_unlock(&ctx->lock);
}

bool
crt_path_is_late(const struct crt_path *path)
{
	return path->quiet_ns >= LATE_NS;
}

static bool
path_is_over(const struct crt_path *path, uint64_t now_ns)
{
	if (crt_detour_is_open(path) || (path->tested_ns != 0 && now_ns < path->tested_ns + LINGER_NS))
		return false;
	return path->by_replies == CRT_PATH_GOOD || now_ns >= path->late_ns + LINGER_NS;
}

/* ---- probes ---- */

static bool
loses(const struct crt_path *path, uint32_t pct)
{
	return path->loss.resent_nr > 0 && path->loss.resent_nr * 100 >= path->loss.sent_nr * pct;
}

static void
loss_count(struct crt_path *path, struct na_loss loss, uint64_t took_ns)
{
	path->loss.is_tcp = loss.is_tcp;
	if (path->is_sampled) {
		/* The many packets that have arrived earlier must not hide a new fault. */
		if (loss.resent_nr > 0 && path->by_replies == CRT_PATH_GOOD) {
			path->by_replies = CRT_PATH_ANSWERS;
			path->reply_nr = 0;
			path->loss.sent_nr = path->loss.resent_nr = 0;
		}
		path->clean_nr = loss.resent_nr > 0 ? 0 : path->clean_nr + 1;
		if (path->clean_nr >= CLEAN_NR)
			path->delayed_nr = 0;
		path->loss.sent_nr += loss.sent_nr;
		path->loss.resent_nr += loss.resent_nr;
		path->delayed_nr += loss.resent_nr > 0 && took_ns >= DELAYED_NS;
	}
	path->is_sampled = true;
	if (path->loss.resent_nr > 0 && took_ns >= DELAYED_NS)
		na_loss_guard(path->peer->ctx->ep, path->peer->addr);
}

static enum crt_path_state
state_of(const struct crt_path *path)
{
	const struct crt_path_config *config = &path->peer->ctx->crt->path_config;

	if (path->quiet_ns >= (path->peer->is_cut ? config->cut_ns : config->silent_ns))
		return CRT_PATH_SILENT;
	if (path->by_replies == CRT_PATH_GOOD && path->quiet_ns >= DELAYED_NS && path->quiet_ns < LATE_NS)
		return CRT_PATH_ANSWERS; /* The probe may be waiting for a retransmission. */
	return path->quiet_ns >= LATE_NS && !crt_path_is_suspect(path->by_replies) ? CRT_PATH_LATE : path->by_replies;
}

static uint64_t
pause_of(const struct crt_path *path)
{
	if (path->by_replies != CRT_PATH_GOOD)
		return PACE_NS;
	return plat_now_ns() < path->tested_ns + WATCHED_NS ? WATCH_NS : REPEAT_NS;
}

static void
reply_count(struct crt_path *path, struct na_loss loss, uint64_t took_ns)
{
	loss_count(path, loss, took_ns);
	if (loses(path, LOSSY_PCT) && path->delayed_nr > 0)
		path->by_replies = path->delayed_nr >= DELAYED_NR ? CRT_PATH_LOSSY : CRT_PATH_DROPS;
	else if (path->by_replies != CRT_PATH_GOOD)
		path->by_replies = CRT_PATH_ANSWERS;
	if (++path->reply_nr >= (path->loss.is_tcp ? WINDOW_NR : WINDOW_NR_BARE)) {
		if (!loses(path, GOOD_PCT))
			path->by_replies = CRT_PATH_GOOD;
		if (!loses(path, LOSSY_PCT))
			path->delayed_nr = 0;
		path->reply_nr = 0;
		path->loss.sent_nr /= 2;
		path->loss.resent_nr /= 2;
	}
	path->awaits = false;
	path->quiet_ns = 0;
	path->state = state_of(path); /* A peer that has paused may ask for it before the next tick. */
	path->probe_ns = plat_now_ns() + pause_of(path);
	tick_at(path->peer->ctx, path->probe_ns);
}

/** Clients are many. So one reply satisfies a client, unless TCP may have lost packets since the previous probing. */
static void
reply_take(struct crt_path *path, uint64_t took_ns)
{
	struct na_loss loss = na_loss_sample(path->peer->ctx->ep, path->peer->addr);
	bool           is_clean = !loss.is_tcp || (!path->is_sampled && loss.sent_nr > 0 && loss.resent_nr == 0);

	reply_count(path, loss, took_ns);
	if (!path->peer->ctx->crt->attr.server && (is_clean || path->by_replies == CRT_PATH_GOOD))
		path_free(path);
}

/** The path has to prove itself again. */
static void
window_restart(struct crt_path *path)
{
	path->reply_nr = 0;
	if (!crt_path_is_suspect(path->by_replies))
		path->by_replies = CRT_PATH_UNKNOWN;
}

static void
probe_done(const struct crt_cb_info *info)
{
	struct crt_peer *peer = info->cci_arg;
	bool             replied = info->cci_rc == 0 || info->cci_rc == -DER_UNREG; /* An earlier release does not know probes. */
	uint64_t         sent_ns = crt_priv(info->cci_rpc)->sent_ns;

	pthread_mutex_lock(&peer->ctx->lock);
	if (peer->path != NULL && info->cci_rc == -DER_OOG)
		path_free(peer->path);
	else if (peer->path != NULL && replied)
		reply_take(peer->path, plat_now_ns() - sent_ns);
	else if (peer->path != NULL && peer->heard_ns < sent_ns)
		window_restart(peer->path);
	pthread_mutex_unlock(&peer->ctx->lock);
}

struct crt_rpc_priv *
crt_probe_alloc(const struct crt_path *path)
{
	static const char    zeroes[PROBE_BYTES];
	struct crt_ctx      *ctx = path->peer->ctx;
	struct crt_rpc_priv *rpc = crt_internal_alloc(ctx, CRT_RPC_PROBE);
	struct crt_probe_in *in;

	if (rpc == NULL)
		return NULL;
	in = rpc->pub.cr_input;
	d_iov_set(&in->data, (void *)zeroes, ctx->crt->attr.server ? PROBE_BYTES : 1);
	in->is_late = crt_path_is_late(path);
	in->is_lossy = path->by_replies == CRT_PATH_LOSSY;
	return rpc;
}

/** Earlier probes stay in flight, so a slow peer's reply counts whenever it comes. */
static void
probe_send(struct crt_path *path, uint64_t now_ns)
{
	struct crt_peer     *peer = path->peer;
	struct crt_rpc_priv *rpc = crt_probe_alloc(path);

	path->probe_ns = now_ns + REPEAT_NS;
	if (rpc == NULL)
		return;
	path->awaits = true;
	rpc->pub.cr_ep = (crt_endpoint_t){.ep_rank = peer->key.rank, .ep_tag = peer->key.tag};
	rpc->timeout_ns = CRT_PING_TIMEOUT_S * NSEC_PER_SEC;
	if (peer->addr == NA_ADDR_NONE)
		crt_req_send_locked(rpc, probe_done, peer);
	else
		crt_req_send_urgent(rpc, peer, probe_done, peer);
}

/* ---- time ---- */

bool
crt_peer_check_cut(struct crt_peer *peer)
{
	enum na_cut_state state = na_cut_check(peer->ctx->ep, peer->addr);

	peer->is_cut = state == NA_CUT_LASTS;
	if (state == NA_CUT_HEALED) {
		peer->reset_ns = plat_now_ns();
		crt_peer_abort(peer, -DER_UNREACH);
	}
	return state != NA_CUT_HEALED;
}

/** Nobody should wait for a long timeout on a silent path. Pings and probes stay, because their replies would be news. */
static void
requests_expire(struct crt_peer *peer, uint64_t now_ns)
{
	struct crt_rpc_priv *rpc;

	d_list_for_each(rpc, &peer->flight, link) {
		if (rpc->check_ns == 0 || rpc->pub.cr_opc == CRT_INTERNAL_OPC(CRT_RPC_PROBE) ||
		    now_ns < rpc->sent_ns + CRT_CHECK_NS_MIN)
			continue;
		rpc->wake_ns = rpc->deadline_ns = now_ns;
		d_binheap_update(&peer->ctx->timeouts, &rpc->heap);
	}
}

static void
suspect_tell(struct crt_work *work)
{
	const struct crt_path_config *config = &CONTAINER_OF(work, struct crt_ctx, path_work)->crt->path_config;

	config->suspect(config->arg);
}

static void
path_tick(struct crt_path *path, uint64_t now_ns)
{
	struct crt_ctx *ctx = path->peer->ctx;

	if (path->awaits)
		path->quiet_ns += MIN_OF(now_ns - path->ticked_ns, 3 * TICK_NS);
	path->ticked_ns = now_ns;
	if (path->quiet_ns >= LATE_NS)
		(void)crt_peer_check_cut(path->peer);
	if (now_ns >= path->probe_ns)
		probe_send(path, now_ns);
	path->state = state_of(path);
	if (path->state == CRT_PATH_SILENT) {
		window_restart(path);
		requests_expire(path->peer, now_ns);
	}
	ctx->path_next_ns = MIN_OF(ctx->path_next_ns, MIN_OF(path->probe_ns, path->awaits ? now_ns + TICK_NS : UINT64_MAX));
	crt_detour_tend(path, now_ns);
	if (ctx->crt->attr.server && crt_path_is_suspect(path->state) && now_ns >= ctx->path_told_ns + REPEAT_NS &&
	    d_list_empty(&ctx->path_work.link)) {
		ctx->path_told_ns = now_ns;
		crt_work_add(ctx, &ctx->path_work, suspect_tell);
	}
}

void
crt_paths_tick(struct crt_ctx *ctx)
{
	struct crt_path *path, *next;

	ctx->path_next_ns = UINT64_MAX;
	d_list_for_each_safe(path, next, &ctx->paths, link) {
		uint64_t now_ns = plat_now_ns();

		if (path_is_over(path, now_ns))
			path_free(path);
		else
			path_tick(path, now_ns);
	}
}

/* ---- for other threads ---- */

void
crt_paths_foreach(struct crt *crt, void (*fn)(const struct crt_path_info *path, void *arg), void *arg)
{
	struct crt_path *path;

	if (LIKELY(crt->path_nr == 0))
		return;
	pthread_mutex_lock(&crt->grp_lock);
	d_list_for_each(path, &crt->paths, all)
		if (plat_now_ns() < path->ticked_ns + STALE_NS)
			fn(&(struct crt_path_info){.from_tag = path->peer->ctx->idx,
						   .to = {.ep_rank = path->peer->key.rank, .ep_tag = path->peer->key.tag},
						   .state = path->state,
						   .has_replied = path->has_replied},
			   arg);
	pthread_mutex_unlock(&crt->grp_lock);
}

d_rank_t
crt_relay_to_rank(struct crt *crt, d_rank_t rank)
{
	d_rank_t         via = CRT_NO_RANK;
	struct crt_path *path;

	pthread_mutex_lock(&crt->grp_lock);
	d_list_for_each(path, &crt->paths, all)
		if (via == CRT_NO_RANK && path->peer->key.rank == rank && plat_now_ns() < path->ticked_ns + STALE_NS)
			via = path->detour.open_via;
	pthread_mutex_unlock(&crt->grp_lock);
	return via;
}

struct suspect {
	d_rank_t rank;
	bool     found;
};

static void
suspect_find(const struct crt_path_info *path, void *arg)
{
	struct suspect *suspect = arg;

	suspect->found |= path->to.ep_rank == suspect->rank && crt_path_is_suspect(path->state);
}

bool
crt_rank_is_suspect(struct crt *crt, d_rank_t rank)
{
	struct suspect suspect = {.rank = rank};

	crt_paths_foreach(crt, suspect_find, &suspect);
	return suspect.found;
}
