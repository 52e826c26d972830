/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The set-up that all HTTP servers share. */
#pragma once

#include <microhttpd.h>
#include <stdint.h>
#include <sys/socket.h>

/** A server uses TLS if it has @cert or @retrieve. The texts are PEM, and must outlive the server. */
struct http_tls {
	const char *cert, *key;
	void       *retrieve;  /**< a gnutls_certificate_retrieve_function2, for a certificate that changes */
	const char *client_ca; /**< clients are asked for a certificate of this authority, and may have none */
};

/** A member that is zero keeps the default of libmicrohttpd. */
struct http_server_args {
	struct sockaddr_storage addr; /**< its port is ignored */
	uint16_t                port;
	bool                    may_block; /**< @on_request may wait, so each connection gets a thread */
	struct http_tls         tls;

	MHD_AccessHandlerCallback    on_request;
	MHD_RequestCompletedCallback on_end;
	/** Gets the target before it is decoded, and returns the state of the request. */
	void *(*on_target)(void *arg, const char *target, struct MHD_Connection *conn);
	void *arg; /**< of the three callbacks */

	size_t                       buffer_bytes; /**< of each connection */
	unsigned                     connection_max, idle_s;
	const struct MHD_OptionItem *admission; /**< options that limit connections, in place of those two */
};

/** MHD_stop_daemon() ends the server. Returns NULL after a failure, with errno set, or 0 if no system call has failed. */
struct MHD_Daemon *http_server_start(const struct http_server_args *args);
