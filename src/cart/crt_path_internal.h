/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What crt_path.c and crt_relay.c offer the rest of this folder. All functions run under the context's lock. */
#pragma once

#include "cart/crt_internal_proto.h"
#include "na/na_cut.h"

/** The way to a rank that cannot be reached directly. */
struct crt_detour {
	d_rank_t via;      /**< The relay that is being tried or used; CRT_NO_RANK: none. */
	uint32_t try_nr;   /**< Selects the next relay. */
	uint32_t proof_nr; /**< Probes in a row that have returned through the relay. */
	uint64_t next_ns;  /**< Of the next such probe; UINT64_MAX: one is in flight. */

	_Atomic d_rank_t open_via; /**< For other contexts: @via while the detour is open, and otherwise CRT_NO_RANK. */
};

/** A path that is being probed. */
struct crt_path {
	d_list_t                    link; /**< crt_ctx.paths */
	d_list_t                    all;  /**< crt.paths, under grp_lock */
	struct crt_peer            *peer;
	_Atomic enum crt_path_state state;
	_Atomic uint64_t            ticked_ns;
	bool                        has_replied; /**< Before the probing began. */
	enum crt_path_state         by_replies;  /**< The state, as long as the path is not late. */
	uint64_t                    late_ns;     /**< A request was last late then. */
	uint64_t                    tested_ns;   /**< Of the last crt_path_test(); 0: none. */
	uint64_t                    probe_ns;    /**< The next probe is due then. */
	bool                        awaits;      /**< A probe was sent since the last reply. */
	uint64_t                    quiet_ns;    /**< How long this context has run since then. */
	uint32_t                    reply_nr;    /**< In the present window. */
	uint32_t                    delayed_nr;  /**< Probes that waited for a retransmission. */
	uint32_t                    clean_nr;    /**< Replies since the last retransmission. */
	bool                        is_sampled;  /**< na_loss_sample() has a starting point. */
	struct na_loss              loss;
	struct crt_detour           detour;
};

/* crt_path.c */
/** @rpc is late, or has failed without a reply. */
void crt_path_note(struct crt_rpc_priv *rpc);
/** Call it when crt_ctx.path_next_ns has come. */
void crt_paths_tick(struct crt_ctx *ctx);
void crt_paths_fini(struct crt_ctx *ctx);
/** crt_path_test(), for a caller that holds the lock. */
void crt_path_test_locked(struct crt_ctx *ctx, const crt_endpoint_t *ep);
/** Returns the relay of any context's open detour to @rank, or CRT_NO_RANK. */
d_rank_t crt_relay_to_rank(struct crt *crt, d_rank_t rank);
/** Returns a probe for @path that has not been sent yet, or NULL. */
struct crt_rpc_priv *crt_probe_alloc(const struct crt_path *path);
/** Has no probe returned for a second? A lossy path can be late too. */
bool crt_path_is_late(const struct crt_path *path);
/** Returns any probed path from @ctx to @rank, or NULL. */
struct crt_path *crt_path_to_rank(struct crt_ctx *ctx, d_rank_t rank);
/** Returns false if the peer's requests have failed, because its connection was reset. */
bool crt_peer_check_cut(struct crt_peer *peer);

/* crt_relay.c */
bool crt_detour_is_open(const struct crt_path *path);
/** Looks for a relay around a late or lossy @path, or confirms the present one. Call it at each tick. */
void crt_detour_tend(struct crt_path *path, uint64_t now_ns);
/** Is @rpc a client's request to a relay, or does it only test a server's detour? Neither begins any probing. */
bool crt_detour_is_unwatched(const struct crt_rpc_priv *rpc);
/** Sends the QUEUED request through a relay. False: it has to go directly. */
bool crt_detour_send(struct crt_rpc_priv *rpc);
/** Replies to a request that has a carrier. */
int crt_relayed_reply(struct crt_rpc_priv *rpc, int status);

/* crt_relay_rma.c */
/** The name of the endpoint that has sent the received request, through a relay or directly. */
d_iov_t crt_origin_name(const struct crt_rpc_priv *rpc);
/** The endpoint @name can be reached only through rank @via. CRT_NO_RANK removes the route. */
void crt_route_set(struct crt *crt, const d_iov_t *name, d_rank_t via);
/** Returns CRT_NO_RANK if the endpoint is reached directly. */
d_rank_t crt_route_find(struct crt *crt, const d_iov_t *name);
/** Is the client still using its detour? A route outlasts that. */
bool crt_route_is_fresh(struct crt *crt, const d_iov_t *name);
void     crt_routes_fini(struct crt *crt);
/** Like crt_rma_start(), but rank @via accesses the memory of @name, which stays valid until the end. Errors: NOMEM */
int crt_rma_relay(struct crt_ctx *ctx, struct crt_rma *rma, d_rank_t via, const d_iov_t *name) MUST_CHECK;

/* crt_bulk.c */
/** Fails the slow direct transfers of clients that have begun a detour. Call it while there are routes. */
void crt_xfers_sweep(struct crt_ctx *ctx);
