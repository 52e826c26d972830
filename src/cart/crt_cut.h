/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reconnecting after the network was cut, for users of CART that repeat their requests. */
#pragma once

struct crt;

/**
 * When a peer's host is reachable again, the connection is reset, and the requests in flight on it fail with -DER_UNREACH. They
 * would otherwise wait for TCP's back-off (na/na_cut.h). Call this before the first request. It is not meant for engines, which
 * have too many descriptors for that search.
 */
void crt_reconnect_after_cuts(struct crt *crt);
