/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The certificate, key and authority that this process uses. They can be replaced while connections are open.
 * The state belongs to the process, because GnuTLS passes no argument to its callback.
 */
#pragma once

#include <gnutls/abstract.h>

#include "control/config/ctl_config.h"
#include "control/common/ctl_why.h"

struct server_tls_pem {
	char *ca, *cert, *key;
};

/** Reads the files. After a failure, the earlier content stays in use. Only the main thread calls it. Errors: NO_CERT | BAD_CERT */
int server_tls_load(const struct ctl_transport *transport, char *why) MUST_CHECK;
/** The content of the last successful load. It stays valid until server_tls_free(). */
const struct server_tls_pem *server_tls_pem(void);
/** Call it when all other threads have ended. */
void server_tls_free(void);

/** For MHD_OPTION_HTTPS_CERT_CALLBACK. */
gnutls_certificate_retrieve_function2 server_tls_retrieve;
