/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Recovery of TCP connections after the network was cut. na_net_cut.c has the theory. */
#pragma once

#include "na/na.h"

enum na_cut_state {
	NA_CUT_NONE,   /**< The peer's host acknowledges what is sent, or the provider does not use TCP. */
	NA_CUT_LASTS,  /**< It does not. Call again within NA_CUT_CHECK_NS. */
	NA_CUT_HEALED, /**< The host is reachable again. The connection was reset, and the messages on it are lost. */
};
#define NA_CUT_CHECK_NS (250 * 1000000ULL)

/** For a peer that does not answer. This looks at all descriptors of the process, at most once a second. */
enum na_cut_state na_cut_check(struct na_ep *ep, na_addr_t addr);
/** The peer has answered. */
void na_cut_forget(struct na_ep *ep, na_addr_t addr);

/** What TCP says of the connections to a peer. All is zero for other transports. */
struct na_loss {
	uint64_t sent_nr, resent_nr; /**< Segments since the previous sample. The first number includes the second. */
	bool     is_cut;             /**< The peer's host acknowledges nothing at present. */
	bool     is_tcp;             /**< Even then the numbers lack a new connection for about a second. */
};
struct na_loss na_loss_sample(struct na_ep *ep, na_addr_t addr);
/**
 * Packets to the peer's host are being lost, so a reset may be lost too. The half-open connection would keep its peer from
 * connecting again. The next samples therefore turn on TCP's keep-alive for all connections of the process to that host.
 */
void na_loss_guard(struct na_ep *ep, na_addr_t addr);

#define NA_HOST_BYTES 46
/** Writes the IP address in the @name of a TCP endpoint. Returns false if it has none. */
bool na_name_host(const void *name, size_t name_bytes, char ret_host[NA_HOST_BYTES]);

/**
 * Makes a transfer in progress fail with UNREACH, if its provider can. Other transfers and messages to that peer may fail with it.
 * Their callbacks may run during the call.
 */
void na_rma_abort(struct na_ep *ep, struct na_rma *rma);
