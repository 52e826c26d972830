/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/pki/ctl_pki.h"

#include <daos_errno.h>
#include <openssl/pem.h>
#include <string.h>

#include "control/pki/ctl_cert.h"
#include "control/common/ctl_new_file.h"
#include "platform/platform_time.h"

/** Keeps OpenSSL from asking the terminal for a passphrase if a text claims to be encrypted. */
#define NO_PASSPHRASE ((void *)"")

static BIO *
open_text(const json_t *pem)
{
	return json_is_string(pem) ? BIO_new_mem_buf(json_string_value(pem), -1) : NULL;
}

X509 *
ctl_pki_cert_parse(const json_t *pem)
{
	BIO  *in = open_text(pem);
	X509 *cert = in != NULL ? PEM_read_bio_X509(in, NULL, NULL, NO_PASSPHRASE) : NULL;

	BIO_free(in);
	return cert;
}

EVP_PKEY *
ctl_pki_public_key_parse(const json_t *pem)
{
	BIO      *in = open_text(pem);
	EVP_PKEY *key = in != NULL ? PEM_read_bio_PUBKEY(in, NULL, NULL, NO_PASSPHRASE) : NULL;

	BIO_free(in);
	return key;
}

/** Frees @out, and returns its content if @written. */
static json_t *
close_text(BIO *out, bool written)
{
	char   *text = NULL;
	long    len = written ? BIO_get_mem_data(out, &text) : 0;
	json_t *pem = len > 0 ? json_stringn(text, (size_t)len) : NULL;

	BIO_free(out);
	return pem;
}

json_t *
ctl_pki_cert_pem(const X509 *cert)
{
	BIO *out = BIO_new(BIO_s_mem());

	return close_text(out, out != NULL && cert != NULL && PEM_write_bio_X509(out, cert));
}

json_t *
ctl_pki_public_key_pem(const EVP_PKEY *key)
{
	BIO *out = BIO_new(BIO_s_mem());

	return close_text(out, out != NULL && key != NULL && PEM_write_bio_PUBKEY(out, key));
}

json_t *
ctl_pki_private_key_pem(const EVP_PKEY *key)
{
	BIO *out = BIO_new(BIO_s_mem());

	return close_text(out, out != NULL && key != NULL && PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL));
}

json_t *
ctl_pki_file_pem(const char *path, bool secret, char *why)
{
	char   *text;
	json_t *pem;

	if (ctl_pem_read(path, secret, &text, why, CTL_WHY_BYTES) != 0)
		return NULL;
	pem = json_string(text);
	free(text);
	if (pem == NULL)
		ctl_why_set(why, "%s is not a text file", path);
	return pem;
}

X509 *
ctl_pki_cert_load(const char *path, char *why)
{
	json_t     *pem = ctl_pki_file_pem(path, false, why);
	const char *first;
	X509       *cert = NULL;

	if (pem == NULL)
		return NULL;
	first = strstr(json_string_value(pem), "-----BEGIN");
	if (first != NULL && strstr(first + 1, "-----BEGIN") == NULL)
		cert = ctl_pki_cert_parse(pem);
	if (cert == NULL)
		ctl_why_set(why, "%s does not hold exactly one certificate", path);
	json_decref(pem);
	return cert;
}

int
ctl_pki_cert_store(const char *path, const X509 *cert, char *why)
{
	json_t *pem = ctl_pki_cert_pem(cert);
	int     rc;

	if (pem == NULL)
		return CTL_FAIL(why, -DER_NOMEM, "cannot write %s: out of memory", path);
	rc = ctl_new_file_write(path, 0644, json_string_value(pem), why, CTL_WHY_BYTES);
	json_decref(pem);
	return rc;
}

bool
ctl_pki_digest(const void *data, size_t bytes, char hex[CTL_DIGEST_CHARS + 1])
{
	unsigned char digest[CTL_DIGEST_CHARS / 2];

	if (!EVP_Digest(data, bytes, digest, NULL, EVP_sha256(), NULL))
		return false;
	for (size_t i = 0; i < sizeof(digest); i++)
		snprintf(hex + 2 * i, 3, "%02x", digest[i]);
	return true;
}

bool
ctl_pki_pin(X509 *ca, char pin[CTL_DIGEST_CHARS + 1])
{
	EVP_PKEY      *key = ca != NULL ? X509_get0_pubkey(ca) : NULL;
	unsigned char *der = NULL;
	int            bytes = key != NULL && X509_verify(ca, key) == 1 ? i2d_PUBKEY(key, &der) : 0;
	bool           ok = bytes > 0 && ctl_pki_digest(der, (size_t)bytes, pin);

	OPENSSL_free(der);
	return ok;
}

bool
ctl_pki_ends_within(const X509 *cert, long days)
{
	time_t end = (time_t)(plat_system_ns() / NSEC_PER_SEC) + 86400L * days;

	return X509_cmp_time(X509_get0_notAfter(cert), &end) < 0;
}

char *
ctl_pki_key_id(const X509 *cert, char id[CTL_KEY_ID_BYTES])
{
	unsigned char *der = NULL;
	char           digest[CTL_DIGEST_CHARS + 1];
	int            bytes = cert != NULL ? i2d_X509_PUBKEY(X509_get_X509_PUBKEY(cert), &der) : 0;
	bool           ok = bytes > 0 && ctl_pki_digest(der, (size_t)bytes, digest);

	OPENSSL_free(der);
	snprintf(id, CTL_KEY_ID_BYTES, "%.*s", CTL_KEY_ID_BYTES - 1, ok ? digest : "");
	return id;
}

char *
ctl_pki_text_key_id(const void *pem, size_t bytes, char id[CTL_KEY_ID_BYTES])
{
	BIO  *in = pem != NULL && bytes <= INT_MAX ? BIO_new_mem_buf(pem, (int)bytes) : NULL;
	X509 *cert = in != NULL ? PEM_read_bio_X509(in, NULL, NULL, NO_PASSPHRASE) : NULL;

	ctl_pki_key_id(cert, id);
	X509_free(cert);
	BIO_free(in);
	return id;
}
