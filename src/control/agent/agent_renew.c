/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/agent/agent_renew.h"

#include <daos_errno.h>
#include <string.h>

#include "control/pki/ctl_cert.h"

json_t *
agent_renew_request(const struct ctl_transport *transport)
{
	char    why[CTL_WHY_BYTES];
	X509   *cert = ctl_pki_cert_load(transport->cert, why), *ca = ctl_pki_cert_load(transport->ca_cert, why);
	json_t *request = NULL;

	if (cert != NULL && ca != NULL &&
	    (ctl_pki_ends_within(cert, CTL_CERT_RENEW_DAYS) || ctl_pki_ends_within(ca, CTL_CERT_RENEW_DAYS)))
		request = json_pack("{s:o}", "cert", ctl_pki_cert_pem(cert));
	X509_free(cert);
	X509_free(ca);
	return request;
}

static bool
have_same_key(const X509 *a, const X509 *b)
{
	return a != NULL && b != NULL && EVP_PKEY_eq(X509_get0_pubkey(a), X509_get0_pubkey(b)) == 1;
}

static bool
ends_later(const X509 *a, const X509 *b)
{
	return ASN1_TIME_compare(X509_get0_notAfter(a), X509_get0_notAfter(b)) > 0;
}

static int
store_if_later(const char *path, const json_t *pem, char *why)
{
	X509 *present = ctl_pki_cert_load(path, why), *renewed = ctl_pki_cert_parse(pem);
	int   rc = 0;

	if (!have_same_key(renewed, present))
		rc = CTL_FAIL(why, -DER_BAD_CERT, "the server did not send a certificate for the key of %s", path);
	else if (ends_later(renewed, present))
		rc = ctl_pki_cert_store(path, renewed, why);
	X509_free(present);
	X509_free(renewed);
	return rc;
}

int
agent_renew_store(const struct ctl_transport *transport, const json_t *reply, char *why)
{
	int rc = store_if_later(transport->ca_cert, json_object_get(reply, "ca_cert"), why);

	return rc != 0 ? rc : store_if_later(transport->cert, json_object_get(reply, "cert"), why);
}

void
agent_renew_reload(const char *path, char **pem)
{
	char    why[CTL_WHY_BYTES], *copy = NULL;
	json_t *used_pem = json_string(*pem), *stored_pem = ctl_pki_file_pem(path, false, why);
	X509   *used = ctl_pki_cert_parse(used_pem), *stored = ctl_pki_cert_parse(stored_pem);

	if (have_same_key(stored, used) && ends_later(stored, used))
		copy = strdup(json_string_value(stored_pem));
	if (copy != NULL) {
		free(*pem);
		*pem = copy;
	}
	X509_free(used);
	X509_free(stored);
	json_decref(used_pem);
	json_decref(stored_pem);
}
