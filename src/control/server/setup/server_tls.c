/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/setup/server_tls.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/pki/ctl_cert.h"

#define CHAIN_MAX 16

/** One load. It never changes, and outlives its replacement, because a handshake may still use it. */
struct generation {
	struct server_tls_pem pem;
	gnutls_pcert_st       chain[CHAIN_MAX];
	unsigned              chain_nr;
	gnutls_privkey_t      key;
	struct generation    *older;
};

static struct generation *_Atomic newest;

static void
generation_free(struct generation *gen)
{
	for (unsigned i = 0; i < gen->chain_nr; i++)
		gnutls_pcert_deinit(&gen->chain[i]);
	gnutls_privkey_deinit(gen->key);
	free(gen->pem.ca);
	free(gen->pem.cert);
	free(gen->pem.key);
	free(gen);
}

/** Do the certificate and the key belong together? Returns a code of GnuTLS. */
static int
check_pair(const gnutls_datum_t *cert, const gnutls_datum_t *key)
{
	gnutls_certificate_credentials_t credentials;
	int                              err = gnutls_certificate_allocate_credentials(&credentials);

	if (err < 0)
		return err;
	err = gnutls_certificate_set_x509_key_mem(credentials, cert, key, GNUTLS_X509_FMT_PEM);
	gnutls_certificate_free_credentials(credentials);
	return err;
}

static int
generation_import(struct generation *gen, const struct ctl_transport *transport, char *why)
{
	const gnutls_datum_t cert = {(unsigned char *)gen->pem.cert, (unsigned)strlen(gen->pem.cert)};
	const gnutls_datum_t key = {(unsigned char *)gen->pem.key, (unsigned)strlen(gen->pem.key)};
	unsigned             chain_nr = CHAIN_MAX;
	int                  err = check_pair(&cert, &key);

	if (err >= 0)
		err = gnutls_privkey_init(&gen->key);
	if (err >= 0)
		err = gnutls_privkey_import_x509_raw(gen->key, &key, GNUTLS_X509_FMT_PEM, NULL, 0);
	if (err >= 0)
		err = gnutls_pcert_list_import_x509_raw(gen->chain, &chain_nr, &cert, GNUTLS_X509_FMT_PEM,
							GNUTLS_X509_CRT_LIST_SORT);
	if (err < 0)
		return CTL_FAIL(why, -DER_BAD_CERT, "check the certificate and its key, %s and %s: %s", transport->cert,
				transport->key, gnutls_strerror(err));
	gen->chain_nr = chain_nr;
	return 0;
}

int
server_tls_load(const struct ctl_transport *transport, char *why)
{
	struct generation *gen = calloc(1, sizeof(*gen));
	int                rc;

	if (gen == NULL)
		return CTL_FAIL(why, -DER_NOMEM, "out of memory");
	rc = ctl_pem_read(transport->ca_cert, false, &gen->pem.ca, why, CTL_WHY_BYTES);
	if (rc == 0)
		rc = ctl_pem_read(transport->cert, false, &gen->pem.cert, why, CTL_WHY_BYTES);
	if (rc == 0)
		rc = ctl_pem_read(transport->key, true, &gen->pem.key, why, CTL_WHY_BYTES);
	if (rc == 0)
		rc = generation_import(gen, transport, why);
	if (rc != 0) {
		generation_free(gen);
		return rc;
	}
	gen->older = newest;
	newest = gen;
	return 0;
}

const struct server_tls_pem *
server_tls_pem(void)
{
	const struct generation *gen = newest;

	D_ASSERT(gen != NULL);
	return &gen->pem;
}

int
server_tls_retrieve(gnutls_session_t session, const gnutls_datum_t *issuers, int issuer_nr, const gnutls_pk_algorithm_t *algorithms,
		    int algorithm_nr, gnutls_pcert_st **ret_chain, unsigned *ret_chain_nr, gnutls_privkey_t *ret_key)
{
	struct generation *gen = newest;

	*ret_chain = gen->chain;
	*ret_chain_nr = gen->chain_nr;
	*ret_key = gen->key;
	return 0;
}

void
server_tls_free(void)
{
	struct generation *older;

	for (struct generation *gen = newest; gen != NULL; gen = older) {
		older = gen->older;
		generation_free(gen);
	}
	newest = NULL;
}
