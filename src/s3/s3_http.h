/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The HTTP servers of a gateway (libmicrohttpd): one for S3, and an optional one for metrics. Each S3 connection has a thread,
 * which reads a request, runs it and sends the response. So an operation may block, and no request changes threads.
 */
#pragma once

#include "s3/s3_request.h"

struct s3_listen {
	const char *address;    /**< NULL: all */
	uint16_t    port;       /**< 0: a free one, which the server says */
	const char *cert, *key; /**< files; NULL: without TLS */
	uint32_t    connection_max, request_max;
	uint32_t    cache_mib;       /**< the size of the read cache */
	const char *metrics_address; /**< NULL: no metrics are served */
	uint16_t    metrics_port;
};

/** false: @why says what is wrong. Call s3_http_stop() in both cases. */
bool s3_http_start(struct s3_gateway *gw, const struct s3_listen *listen, char *why, size_t why_bytes) MUST_CHECK;
/** Refuses new connections. Each open connection is closed after its next response. */
void s3_http_drain(struct s3_gateway *gw);
/** Breaks off the requests that are still in flight. */
void     s3_http_stop(struct s3_gateway *gw);
uint16_t s3_http_port(struct MHD_Daemon *server);
