/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * One TLS 1.3 handshake of OpenSSL, in memory. The TLS client names its ticket as the identity of a pre-shared key. The TLS server
 * is an engine, and derives that key from the system's secret. An X25519 exchange gives forward secrecy.
 */
#pragma once

#include <openssl/types.h>
#include "na/auth/na_ticket.h"

#define NA_TLS_FLIGHT_BYTES_MAX 2048

struct na_tls {
	SSL                     *ssl;
	const struct na_secrets *secrets; /**< NULL: this end is the TLS client. */
	struct na_session_ticket session; /**< That of the TLS client. A server can trust it once the handshake is complete. */
	int                      refusal; /**< Why the server has refused the ticket. */
	uint32_t                 flight_bytes;
	uint8_t                  flight[NA_TLS_FLIGHT_BYTES_MAX]; /**< What the last step has produced for the peer. */
};

/** Makes the settings for all handshakes of a network. SSL_CTX_free() frees them. Errors: NOTSUPPORTED */
int na_tls_context_create(SSL_CTX **ret_context) MUST_CHECK;
/** These two return NULL if memory runs out. The server borrows @secrets. */
struct na_tls *na_tls_client_new(SSL_CTX *context, const struct na_session_ticket *session);
struct na_tls *na_tls_server_new(SSL_CTX *context, const struct na_secrets *secrets);
/** NULL is fine. */
void na_tls_free(struct na_tls *tls);

/**
 * Takes a whole flight of the peer, and sets tls->flight. The first step of a client has no input.
 * Errors: NO_PERM the peer lacks the key, or has broken the protocol | TIMEDOUT its ticket has expired | NOMEM
 */
int na_tls_step(struct na_tls *tls, const void *input, uint32_t bytes) MUST_CHECK;
bool na_tls_is_complete(const struct na_tls *tls);
/**
 * Exports a key for each direction from a complete handshake (RFC 8446, section 7.5). The keys of the two ends match only if both
 * give the same @binding. Errors: NOMEM
 */
int na_tls_export(struct na_tls *tls, const void *binding, size_t binding_bytes, uint8_t ret_send_key[NA_KEY_BYTES],
		  uint8_t ret_recv_key[NA_KEY_BYTES]) MUST_CHECK;
