/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Certificates and keys as the management API carries them: PEM text in JSON strings. */
#pragma once

#include <jansson.h>
#include <openssl/x509.h>

#include "control/common/ctl_why.h"

#define CTL_DIGEST_CHARS 64

/* The caller frees each result. It is NULL if the argument is NULL or malformed. */
X509 *ctl_pki_cert_parse(const json_t *pem);
EVP_PKEY *ctl_pki_public_key_parse(const json_t *pem);
json_t *ctl_pki_cert_pem(const X509 *cert);
json_t *ctl_pki_public_key_pem(const EVP_PKEY *key);
json_t *ctl_pki_private_key_pem(const EVP_PKEY *key);
/** Reads a file as ctl_pem_read() does. NULL: @why has the cause. */
json_t *ctl_pki_file_pem(const char *path, bool secret, char *why);
/** Reads a file that holds exactly one certificate, and can therefore be replaced by one. NULL: @why has the cause. */
X509 *ctl_pki_cert_load(const char *path, char *why);
/** Replaces the file atomically. Errors: NO_PERM | IO | NOMEM */
int ctl_pki_cert_store(const char *path, const X509 *cert, char *why) MUST_CHECK;

/** SHA-256 in hexadecimal digits. False: OpenSSL has failed. */
bool ctl_pki_digest(const void *data, size_t bytes, char hex[CTL_DIGEST_CHARS + 1]) MUST_CHECK;
/**
 * The digest of the public key of a certificate authority, which stays the same when its certificate is renewed.
 * False: the certificate is NULL, or is not signed with that key.
 */
bool ctl_pki_pin(X509 *ca, char pin[CTL_DIGEST_CHARS + 1]) MUST_CHECK;
bool ctl_pki_ends_within(const X509 *cert, long days);

#define CTL_KEY_ID_BYTES 33
/** A part of each message by which a server refuses a revoked key. */
#define CTL_KEY_REVOKED "was removed from the system"
/** Names the public key of @cert, which may be NULL, by half of its SHA-256. Returns @id, which is "" on errors. */
char *ctl_pki_key_id(const X509 *cert, char id[CTL_KEY_ID_BYTES]);
/** The same for the first certificate in a text. */
char *ctl_pki_text_key_id(const void *pem, size_t bytes, char id[CTL_KEY_ID_BYTES]);
