/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_NA
#include "na/auth/na_tls.h"

#include <daos_errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "platform/platform_time.h"

#define SUITE_NAME   "TLS_AES_128_GCM_SHA256" /* It protects only the handshake. */
#define SUITE_ID     "\x13\x01"
#define PSK_LABEL    "tls 1.3 psk" /* The handshake of release 3480b63 uses a ticket's key itself, so TLS uses a derived one. */
#define EXPORT_LABEL "EXPORTER-DAOS-fabric-channel"

/* ---- the pre-shared key ---- */

/** OpenSSL takes a pre-shared key in the form of a session. Returns NULL if memory runs out. */
static SSL_SESSION *
psk_session_new(const struct na_tls *tls)
{
	const SSL_CIPHER *suite = SSL_CIPHER_find(tls->ssl, (const unsigned char *)SUITE_ID);
	SSL_SESSION      *session = SSL_SESSION_new();
	uint8_t           psk[NA_KEY_BYTES];

	if (session == NULL || suite == NULL || na_hmac(tls->session.key, PSK_LABEL, strlen(PSK_LABEL), psk) != 0 ||
	    SSL_SESSION_set1_master_key(session, psk, sizeof(psk)) != 1 || SSL_SESSION_set_cipher(session, suite) != 1 ||
	    SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) != 1) {
		SSL_SESSION_free(session);
		session = NULL;
	}
	OPENSSL_cleanse(psk, sizeof(psk));
	return session;
}

static int
psk_offer(SSL *ssl, const EVP_MD *digest, const unsigned char **ret_identity, size_t *ret_bytes, SSL_SESSION **ret_session)
{
	const struct na_tls *tls = SSL_get_app_data(ssl);

	*ret_identity = (const unsigned char *)&tls->session.ticket;
	*ret_bytes = sizeof(tls->session.ticket);
	*ret_session = psk_session_new(tls);
	return *ret_session != NULL;
}

/** A bad identity ends the handshake, so the ticket in tls->session is always the one whose key OpenSSL goes on to test. */
static int
psk_find(SSL *ssl, const unsigned char *identity, size_t bytes, SSL_SESSION **ret_session)
{
	struct na_tls *tls = SSL_get_app_data(ssl);

	if (bytes != sizeof(tls->session.ticket))
		return 0;
	memcpy(&tls->session.ticket, identity, bytes);
	tls->refusal = na_ticket_key(tls->secrets, &tls->session.ticket, plat_system_ns() / NSEC_PER_SEC, tls->session.key);
	if (tls->refusal != 0)
		return 0;
	*ret_session = psk_session_new(tls);
	tls->refusal = *ret_session == NULL ? -DER_NOMEM : 0;
	return *ret_session != NULL;
}

/* ---- handshakes ---- */

int
na_tls_context_create(SSL_CTX **ret_context)
{
	/* A program may still send requests from its own exit handlers, so OpenSSL must not shut down in one. */
	SSL_CTX *context = OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL) == 1 ? SSL_CTX_new(TLS_method()) : NULL;

	if (context == NULL || SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1 ||
	    SSL_CTX_set_max_proto_version(context, TLS1_3_VERSION) != 1 || SSL_CTX_set_ciphersuites(context, SUITE_NAME) != 1 ||
	    SSL_CTX_set1_groups_list(context, "X25519") != 1 || SSL_CTX_set_num_tickets(context, 0) != 1) {
		D_ERROR("fabric_security needs TLS 1.3 with X25519 and " SUITE_NAME
			", which OpenSSL does not offer here; check the providers in openssl.cnf");
		ERR_clear_error();
		SSL_CTX_free(context);
		return -DER_NOTSUPPORTED;
	}
	SSL_CTX_clear_options(context, SSL_OP_ALLOW_NO_DHE_KEX | SSL_OP_ENABLE_MIDDLEBOX_COMPAT);
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_psk_use_session_callback(context, psk_offer);
	SSL_CTX_set_psk_find_session_callback(context, psk_find);
	*ret_context = context;
	return 0;
}

void
na_tls_free(struct na_tls *tls)
{
	if (tls == NULL)
		return;
	SSL_free(tls->ssl);
	OPENSSL_cleanse(&tls->session, sizeof(tls->session));
	free(tls);
}

static struct na_tls *
tls_new(SSL_CTX *context)
{
	struct na_tls *tls = calloc(1, sizeof(*tls));

	if (tls == NULL)
		return NULL;
	tls->ssl = SSL_new(context);
	if (tls->ssl != NULL) {
		SSL_set0_rbio(tls->ssl, BIO_new(BIO_s_mem()));
		SSL_set0_wbio(tls->ssl, BIO_new(BIO_s_mem()));
		if (SSL_get_rbio(tls->ssl) != NULL && SSL_get_wbio(tls->ssl) != NULL && SSL_set_app_data(tls->ssl, tls) == 1)
			return tls;
	}
	na_tls_free(tls);
	return NULL;
}

struct na_tls *
na_tls_client_new(SSL_CTX *context, const struct na_session_ticket *session)
{
	struct na_tls *tls = tls_new(context);

	if (tls != NULL) {
		tls->session = *session;
		SSL_set_connect_state(tls->ssl);
	}
	return tls;
}

struct na_tls *
na_tls_server_new(SSL_CTX *context, const struct na_secrets *secrets)
{
	struct na_tls *tls = tls_new(context);

	if (tls != NULL) {
		tls->secrets = secrets;
		SSL_set_accept_state(tls->ssl);
	}
	return tls;
}

int
na_tls_step(struct na_tls *tls, const void *input, uint32_t bytes)
{
	bool is_first = tls->secrets == NULL && SSL_in_before(tls->ssl), is_sound;
	int  produced;

	if (bytes > NA_TLS_FLIGHT_BYTES_MAX)
		return -DER_NO_PERM;
	if (bytes > 0 && BIO_write(SSL_get_rbio(tls->ssl), input, (int)bytes) != (int)bytes)
		return -DER_NOMEM;
	is_sound = SSL_get_error(tls->ssl, SSL_do_handshake(tls->ssl)) == SSL_ERROR_WANT_READ || na_tls_is_complete(tls);
	produced = BIO_read(SSL_get_wbio(tls->ssl), tls->flight, sizeof(tls->flight));
	tls->flight_bytes = (uint32_t)MAX_OF(produced, 0);
	ERR_clear_error(); /* The queue of errors belongs to the program's thread. */
	if (is_first)
		return is_sound ? 0 : -DER_NOMEM;
	/* A peer that answers with a certificate instead of the pre-shared key has proved nothing. */
	if (is_sound && SSL_session_reused(tls->ssl) == 1 && (produced > 0 || na_tls_is_complete(tls)))
		return 0;
	return tls->refusal != 0 ? tls->refusal : -DER_NO_PERM;
}

bool
na_tls_is_complete(const struct na_tls *tls)
{
	return SSL_is_init_finished(tls->ssl) == 1;
}

int
na_tls_export(struct na_tls *tls, const void *binding, size_t binding_bytes, uint8_t ret_send_key[NA_KEY_BYTES],
	      uint8_t ret_recv_key[NA_KEY_BYTES])
{
	uint8_t keys[2][NA_KEY_BYTES]; /* The TLS client sends with the first. */
	bool    is_server = tls->secrets != NULL;

	D_ASSERT(na_tls_is_complete(tls));
	if (SSL_export_keying_material(tls->ssl, (uint8_t *)keys, sizeof(keys), EXPORT_LABEL, strlen(EXPORT_LABEL), binding,
				       binding_bytes, 1) != 1)
		return -DER_NOMEM;
	memcpy(ret_send_key, keys[is_server], NA_KEY_BYTES);
	memcpy(ret_recv_key, keys[!is_server], NA_KEY_BYTES);
	OPENSSL_cleanse(keys, sizeof(keys));
	return 0;
}
