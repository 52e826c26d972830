/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A path leads from one context to one peer. CART probes a path while its requests are late, and so tells a broken path from a
 * slow request. docs/internals/partial-failures.md says what follows from that.
 */
#pragma once

#include "cart/crt.h"

/** Engines send these numbers to each other, and pool services store them. */
enum crt_path_state {
	CRT_PATH_UNKNOWN,
	CRT_PATH_ANSWERS, /**< Too few probes have returned to call it good. */
	CRT_PATH_GOOD,
	CRT_PATH_LATE,   /**< No probe has returned for a second. */
	CRT_PATH_DROPS,  /**< Packets are lost. */
	CRT_PATH_SILENT, /**< It has been late for too long. */
	CRT_PATH_LOSSY,  /**< Lost packets have delayed several probes. */
	CRT_PATH_STATE_NR
};

static inline bool
crt_path_is_suspect(enum crt_path_state state)
{
	return state >= CRT_PATH_LATE;
}

static inline bool
crt_path_is_broken(enum crt_path_state state)
{
	return state >= CRT_PATH_SILENT;
}

struct crt_path_config {
	uint64_t silent_ns;  /**< After this time a late path is silent, */
	uint64_t cut_ns;     /**< or after this one, if the peer's host does not even acknowledge packets. */
	uint32_t spared_tag; /**< Paths from and to this context are never probed. */
	/** Called by a context's progress when one of its paths becomes suspect, and then every second. */
	void (*suspect)(void *arg);
	/** Called for each probe of a client whose path to this server is lossy, with its IP address. */
	void (*lossy_client)(void *arg, const char *host);
	void *arg;
};

/**
 * Turns probing on, before the first context exists. @config is for servers. A client passes NULL, and takes a detour through
 * another rank when a path is late or lossy (crt_relay.c). A server does so when a path is broken.
 *
 * The caller must repeat requests that fail with -DER_UNREACH. They do so when a detour begins, and when a connection is reset
 * because its host is reachable again (na/na_cut.h).
 */
void crt_paths_enable(struct crt *crt, const struct crt_path_config *config);
/** Probes the path for the next seconds, although no request is late. */
void crt_path_test(crt_context_t ctx, const crt_endpoint_t *ep);
/** @req tests the link itself, and so takes no detour. */
void crt_req_keep_direct(crt_rpc_t *req);

struct crt_path_info {
	uint32_t            from_tag;
	crt_endpoint_t      to;
	enum crt_path_state state;
	bool                has_replied; /**< At any time. If not, the context may not exist. */
};
/** Visits the paths that are being probed. Any thread may call this, even if a context is stuck. @fn must not call CART. */
void crt_paths_foreach(struct crt *crt, void (*fn)(const struct crt_path_info *path, void *arg), void *arg);
/** Is any path to @rank suspect? This costs one load while no path is being probed. */
bool crt_rank_is_suspect(struct crt *crt, d_rank_t rank);
/** Does the context wait for no reply and no transfer? Adds the number of its requests that got no reply to *@failed_nr. */
bool crt_context_is_idle(crt_context_t ctx, uint64_t *failed_nr);
