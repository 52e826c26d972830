/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_peer.h"

#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <stdio.h>
#include <string.h>

#include "control/pki/ctl_cert.h"
#include "platform/platform_time.h"

static void
explain_bad(gnutls_x509_crt_t cert, unsigned status, struct ctl_peer *peer)
{
	char date[32];

	if (status & GNUTLS_CERT_EXPIRED)
		snprintf(peer->why, sizeof(peer->why),
			 "the certificate of '%s', or that of its CA, has expired: it was valid until %s; run `daos_server cert "
			 "renew`, or on a client `daos_agent join` with a new token",
			 peer->cn, ctl_date_text(gnutls_x509_crt_get_expiration_time(cert), date, sizeof(date)));
	else if (status & GNUTLS_CERT_NOT_ACTIVATED)
		snprintf(peer->why, sizeof(peer->why),
			 "the certificate of '%s' is not valid until %s; check the clocks of both hosts", peer->cn,
			 ctl_date_text(gnutls_x509_crt_get_activation_time(cert), date, sizeof(date)));
	else
		snprintf(peer->why, sizeof(peer->why),
			 "the certificate of '%s' belongs to another system: it was not signed by this host's daosCA.crt",
			 peer->cn);
}

static void
read_key_id(const gnutls_datum_t *der, struct ctl_peer *peer)
{
	const unsigned char *at = der->data;
	X509                *cert = d2i_X509(NULL, &at, der->size);

	ctl_pki_key_id(cert, peer->key_id);
	X509_free(cert);
}

void
ctl_peer_check(struct gnutls_session_int *session, struct ctl_peer *peer)
{
	const gnutls_datum_t *certs;
	gnutls_x509_crt_t     cert;
	size_t                bytes = sizeof(peer->cn);
	unsigned              nr = 0, status = GNUTLS_CERT_INVALID;
	uint64_t              now_s = plat_system_ns() / NSEC_PER_SEC;

	if (peer->key_id[0] != '\0' && peer->checked_s == now_s)
		return;
	*peer = (struct ctl_peer){.cn = "nobody", .why = "no certificate was presented", .checked_s = now_s};
	certs = session != NULL ? gnutls_certificate_get_peers(session, &nr) : NULL;
	if (certs == NULL || nr == 0 || gnutls_x509_crt_init(&cert) != 0)
		return;
	if (gnutls_x509_crt_import(cert, &certs[0], GNUTLS_X509_FMT_DER) == 0 &&
	    gnutls_x509_crt_get_dn_by_oid(cert, GNUTLS_OID_X520_COMMON_NAME, 0, 0, peer->cn, &bytes) == 0) {
		peer->why[0] = '\0';
		if (gnutls_certificate_verify_peers2(session, &status) != 0 || status != 0)
			explain_bad(cert, status, peer);
		else
			read_key_id(&certs[0], peer);
	}
	gnutls_x509_crt_deinit(cert);
}

bool
ctl_peer_is_admin(const struct ctl_peer *peer)
{
	return peer->why[0] == '\0' && (strcmp(peer->cn, "admin") == 0 || strncmp(peer->cn, "admin.", 6) == 0);
}
