/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * `daos_server cert generate`: a CA of the system's own, and certificates of servers, agents and administrators signed
 * by it, where the configuration files look for them. The names are what the others check: "server", "agent", "admin".
 *
 * `daos_server cert renew` makes the three pairs anew with the same CA, so hosts with old and new ones understand each other.
 * The CA's own certificate is made anew, for the same key, when it would end before they do: hosts want that, too, in time.
 */
#include <daos_errno.h>
#include <errno.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util.h"
#include "control/pki/ctl_servers.h"
#include "control/pki/ctl_cert.h"
#include "control/config/ctl_config.h"
#include "control/common/ctl_dir.h"
#include "control/common/ctl_new_file.h"
#include "control/server/setup/server_cert.h"
#include "platform/platform_time.h"
#include "na/auth/na_ticket.h"

static const char *const roles[] = {"server", "agent", "admin"};

static int
add_ext(X509 *cert, X509 *issuer, int nid, const char *value)
{
	X509V3_CTX      ctx;
	X509_EXTENSION *ext;
	int             ok;

	X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
	ext = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
	ok = ext != NULL && X509_add_ext(cert, ext, -1);
	X509_EXTENSION_free(ext);
	return ok ? 0 : -DER_MISC;
}

static int
fill(struct server_identity *id, const struct server_identity *ca, const char *cn, const char *org)
{
	X509_NAME *name = X509_get_subject_name(id->cert);
	X509      *issuer = ca ? ca->cert : id->cert;
	time_t     now = (time_t)(plat_system_ns() / NSEC_PER_SEC);
	char       san[128];
	int        rc = 0;

	if (!X509_set_version(id->cert, 2) || !ASN1_INTEGER_set_uint64(X509_get_serialNumber(id->cert), plat_random() >> 1) ||
	    !ASN1_TIME_set(X509_getm_notBefore(id->cert), 0) || /* A start would only lock out clocks that are behind ours. */
	    !X509_time_adj(X509_getm_notAfter(id->cert), 86400L * (ca ? SERVER_CERT_DAYS : SERVER_CA_DAYS), &now) ||
	    !X509_set_pubkey(id->cert, id->key) ||
	    !X509_NAME_add_entry_by_txt(name, "O", MBSTRING_UTF8, (const unsigned char *)org, -1, -1, 0) ||
	    !X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const unsigned char *)cn, -1, -1, 0) ||
	    !X509_set_issuer_name(id->cert, X509_get_subject_name(issuer)))
		return -DER_MISC;
	if (ca == NULL) {
		rc = add_ext(id->cert, issuer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
		if (rc == 0)
			rc = add_ext(id->cert, issuer, NID_key_usage, "critical,keyCertSign,cRLSign");
	} else {
		snprintf(san, sizeof(san), "DNS:%s", cn);
		rc = add_ext(id->cert, issuer, NID_basic_constraints, "critical,CA:FALSE");
		if (rc == 0)
			rc = add_ext(id->cert, issuer, NID_key_usage, "critical,digitalSignature");
		if (rc == 0)
			rc = add_ext(id->cert, issuer, NID_ext_key_usage, "serverAuth,clientAuth");
		if (rc == 0)
			rc = add_ext(id->cert, issuer, NID_subject_alt_name, san);
	}
	if (rc == 0 && !X509_sign(id->cert, ca ? ca->key : id->key, EVP_sha512()))
		rc = -DER_MISC;
	return rc;
}

void
server_identity_fini(struct server_identity *id)
{
	EVP_PKEY_free(id->key);
	X509_free(id->cert);
}

static int
new_file_open(struct ctl_new_file *f, const char *dir, const char *name, const char *suffix, mode_t mode, char *error,
	      size_t error_bytes)
{
	char path[4200];

	snprintf(path, sizeof(path), "%s/%s.%s", dir, name, suffix);
	return ctl_new_file_open(f, path, mode, error, error_bytes);
}

static int
stage_certificate(struct ctl_new_file *f, X509 *cert, const char *dir, const char *name, char *error, size_t error_bytes)
{
	int rc = new_file_open(f, dir, name, "crt", 0644, error, error_bytes);

	return rc != 0 ? rc : ctl_new_file_close(f, PEM_write_X509(f->stream, cert), error, error_bytes);
}

static int
write_identity(const struct server_identity *id, const char *dir, const char *name, char *error, size_t error_bytes)
{
	struct ctl_new_file key, cert;
	int                 rc = new_file_open(&key, dir, name, "key", 0400, error, error_bytes);

	if (rc == 0)
		rc = ctl_new_file_close(&key, PEM_write_PrivateKey(key.stream, id->key, NULL, NULL, 0, NULL, NULL), error,
					error_bytes);
	if (rc != 0)
		return rc;
	rc = stage_certificate(&cert, id->cert, dir, name, error, error_bytes);
	if (rc != 0) {
		unlink(key.temporary);
		return rc;
	}
	rc = ctl_new_file_publish(&key, error, error_bytes);
	return rc != 0 ? rc : ctl_new_file_publish(&cert, error, error_bytes);
}

static int
make(const char *dir, const char *file, const char *cn, const char *org, const struct server_identity *ca,
     struct server_identity *ret_id, char *error, size_t error_bytes)
{
	struct server_identity id = {.key = EVP_EC_gen("P-256"), .cert = X509_new()};
	int             rc = id.key && id.cert ? fill(&id, ca, cn, org) : -DER_NOMEM;

	if (rc != 0)
		snprintf(error, error_bytes, "OpenSSL could not create the certificate of %s", cn);
	else
		rc = write_identity(&id, dir, file, error, error_bytes);
	if (rc != 0 || ret_id == NULL)
		server_identity_fini(&id);
	else
		*ret_id = id;
	return rc;
}

static int
make_roles(const char *dir, const char *system, const struct server_identity *ca, char *error, size_t error_bytes)
{
	size_t i;
	int    rc = 0;

	for (i = 0; i < ARRAY_NR(roles) && rc == 0; i++)
		rc = make(dir, roles[i], roles[i], system, ca, NULL, error, error_bytes);
	return rc;
}

int
server_fabric_key_generate(const char *dir, char *error, size_t error_bytes)
{
	uint8_t             secret[NA_KEY_BYTES];
	struct ctl_new_file f;
	int                 rc = na_random(secret, sizeof(secret));

	if (rc != 0)
		snprintf(error, error_bytes, "cannot get random numbers for fabric.key");
	else
		rc = new_file_open(&f, dir, "fabric", "key", 0600, error, error_bytes);
	if (rc != 0)
		return rc;
	for (size_t i = 0; i < sizeof(secret); i++)
		fprintf(f.stream, "%02x", secret[i]);
	rc = ctl_new_file_close(&f, fputc('\n', f.stream) != EOF, error, error_bytes);
	return rc != 0 ? rc : ctl_new_file_publish(&f, error, error_bytes);
}

/** A link counts even if its target is not mounted. */
static bool
has_file(const char *dir, const char *name, const char *suffix)
{
	char        path[4200];
	struct stat st;

	snprintf(path, sizeof(path), "%s/%s%s", dir, name, suffix);
	return lstat(path, &st) == 0;
}

/** The first of the files of `cert generate` that exists in @dir, or NULL. */
static const char *
existing_file(const char *dir)
{
	static const char *const names[] = {"daosCA.key", "daosCA.crt", "server.key", "server.crt", "agent.key",
					    "agent.crt",  "admin.key",  "admin.crt",  "fabric.key"};

	for (size_t i = 0; i < ARRAY_NR(names); i++)
		if (has_file(dir, names[i], ""))
			return names[i];
	return NULL;
}

int
server_certs_generate(const char *dir, const char *system, bool force, char *error, size_t error_bytes)
{
	const char            *existing = force ? NULL : existing_file(dir);
	struct server_identity ca;
	int             rc;

	if (ctl_dirs_make(dir, 0755) != 0) {
		snprintf(error, error_bytes, "cannot create %s: %s", dir, strerror(errno));
		return -DER_NO_PERM;
	}
	if (existing != NULL) {
		snprintf(error, error_bytes,
			 "%s has certificates already (%s), and nothing was changed. `daos_server cert renew` renews them with the "
			 "same CA. --force replaces the CA and all keys; every host then needs the new files at the same time",
			 dir, existing);
		return -DER_EXIST;
	}
	rc = make(dir, "daosCA", "DAOS CA", system, NULL, &ca, error, error_bytes);
	if (rc != 0)
		return rc;
	rc = make_roles(dir, system, &ca, error, error_bytes);
	server_identity_fini(&ca);
	return rc != 0 ? rc : server_fabric_key_generate(dir, error, error_bytes);
}

/* ---- renewal ---- */

static FILE *
open_part(const char *dir, const char *suffix, char *error, size_t error_bytes)
{
	char  path[4200];
	FILE *f;

	snprintf(path, sizeof(path), "%s/daosCA.%s", dir, suffix);
	f = fopen(path, "re");
	if (f == NULL)
		snprintf(error, error_bytes,
			 "cannot read %s: %s; renew certificates on the host that created them, which has the CA's key", path,
			 strerror(errno));
	return f;
}

static int
read_ca(const char *dir, struct server_identity *ca, char *error, size_t error_bytes)
{
	FILE *key = open_part(dir, "key", error, error_bytes), *cert = key ? open_part(dir, "crt", error, error_bytes) : NULL;
	int   rc = -DER_NO_CERT;

	*ca = (struct server_identity){0};
	if (cert != NULL) {
		ca->key = PEM_read_PrivateKey(key, NULL, NULL, NULL);
		ca->cert = PEM_read_X509(cert, NULL, NULL, NULL);
		if (ca->key != NULL && ca->cert != NULL && X509_check_private_key(ca->cert, ca->key) == 1)
			rc = 0;
		else
			snprintf(error, error_bytes, "daosCA.key and daosCA.crt in %s are damaged, or do not belong together", dir);
		fclose(cert);
	}
	if (key != NULL)
		fclose(key);
	return rc;
}

bool
server_ca_extend(const struct server_identity *ca, X509 *cert, long days)
{
	if (X509_verify(cert, ca->key) != 1)
		return false;
	/* The authority keeps its serial number, because certificates from other tools may name their issuer by it. */
	if (X509_cmp(cert, ca->cert) != 0 && !ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), plat_random() >> 1))
		return false;
	time_t now = (time_t)(plat_system_ns() / NSEC_PER_SEC);

	return X509_time_adj(X509_getm_notAfter(cert), 86400L * days, &now) && X509_sign(cert, ca->key, EVP_sha512());
}

/** The same authority for longer: subject and key stay, so what it signed stays good. */
static int
prolong_ca(const char *dir, struct server_identity *ca, char *error, size_t error_bytes)
{
	struct ctl_new_file f;
	int                 rc;

	if (!server_ca_extend(ca, ca->cert, SERVER_CA_DAYS)) {
		snprintf(error, error_bytes, "OpenSSL could not renew the CA's certificate");
		return -DER_MISC;
	}
	rc = stage_certificate(&f, ca->cert, dir, "daosCA", error, error_bytes);
	return rc != 0 ? rc : ctl_new_file_publish(&f, error, error_bytes);
}

/** Writes @file.crt for the key in @file.key, which it creates if that is missing. */
static int
certify(const char *dir, const char *file, const char *cn, const char *org, const struct server_identity *ca, char *error,
	size_t error_bytes)
{
	struct server_identity id;
	struct ctl_new_file    cert;
	char                   path[4200];
	BIO                   *in;
	int                    rc;

	if (!has_file(dir, file, ".key"))
		return make(dir, file, cn, org, ca, NULL, error, error_bytes);
	snprintf(path, sizeof(path), "%s/%s.key", dir, file);
	in = BIO_new_file(path, "re");
	id = (struct server_identity){.key = in != NULL ? PEM_read_bio_PrivateKey(in, NULL, NULL, (void *)"") : NULL,
				      .cert = X509_new()};
	BIO_free(in);
	rc = id.key != NULL && id.cert != NULL ? fill(&id, ca, cn, org) : -DER_NO_CERT;
	if (rc == 0)
		rc = stage_certificate(&cert, id.cert, dir, file, error, error_bytes);
	else
		snprintf(error, error_bytes, "cannot read a private key from %s; restore that file, or move it away", path);
	server_identity_fini(&id);
	return rc != 0 ? rc : ctl_new_file_publish(&cert, error, error_bytes);
}

bool
server_certs_are_partial(const char *dir)
{
	bool has_all = has_file(dir, "daosCA", ".crt");

	/* The files appear in this order, and each appears whole. */
	for (size_t i = 0; i < 2 * ARRAY_NR(roles); i++) {
		bool exists = has_file(dir, roles[i / 2], i % 2 == 0 ? ".key" : ".crt");

		if (exists && !has_all)
			return false;
		has_all = exists;
	}
	return !has_all && has_file(dir, "daosCA", ".key") && !has_file(dir, "fabric", ".key");
}

int
server_certs_complete(const char *dir, const char *system, char *error, size_t error_bytes)
{
	struct server_identity ca = {0};
	int rc = has_file(dir, "daosCA", ".crt") ? 0 : certify(dir, "daosCA", "DAOS CA", system, NULL, error, error_bytes);

	if (rc == 0)
		rc = read_ca(dir, &ca, error, error_bytes);
	for (size_t i = 0; i < ARRAY_NR(roles) && rc == 0; i++)
		if (!has_file(dir, roles[i], ".crt"))
			rc = certify(dir, roles[i], roles[i], system, &ca, error, error_bytes);
	server_identity_fini(&ca);
	return rc != 0 ? rc : server_fabric_key_generate(dir, error, error_bytes);
}

/** Each revocation rotates the secret. From then on, the system may refuse keys that it does not know, so the keys stay. */
static int
renew_roles(const char *dir, const char *system, const struct server_identity *ca, char *error, size_t error_bytes)
{
	struct na_secrets secrets;
	char              path[4200];
	int               rc = 0;

	snprintf(path, sizeof(path), "%s/fabric.key", dir);
	if (!has_file(dir, "daosCA", ".crt" CTL_SERVERS_SUFFIX) && /* a system may have no secret */
	    (na_secrets_load(path, NA_SECURE_SIGNED, &secrets, error, error_bytes) != 0 || secrets.generation == 0))
		return make_roles(dir, system, ca, error, error_bytes);
	for (size_t i = 0; i < ARRAY_NR(roles) && rc == 0; i++)
		rc = certify(dir, roles[i], roles[i], system, ca, error, error_bytes);
	return rc;
}

int
server_certs_renew(const char *dir, bool *ret_ca_changed, char *error, size_t error_bytes)
{
	struct server_identity ca;
	char            system[256] = CTL_SYS_DEFAULT;
	int             rc = read_ca(dir, &ca, error, error_bytes);

	*ret_ca_changed = false;
	if (rc == 0) {
		X509_NAME_get_text_by_NID(X509_get_subject_name(ca.cert), NID_organizationName, system, sizeof(system));
		if (ctl_pki_ends_within(ca.cert, SERVER_CERT_DAYS)) {
			rc = prolong_ca(dir, &ca, error, error_bytes);
			*ret_ca_changed = rc == 0;
		}
	}
	if (rc == 0)
		rc = renew_roles(dir, system, &ca, error, error_bytes);
	server_identity_fini(&ca);
	return rc;
}

/* ---- the authority of a running server ---- */

int
server_ca_open(const struct server_config *cfg, struct server_identity *ca, char *why)
{
	char *pem;
	BIO  *in;
	int   rc;

	*ca = (struct server_identity){0};
	if (cfg->ca_key == NULL || cfg->transport_config.allow_insecure)
		return CTL_FAIL(why, -DER_NOTSUPPORTED,
				"this server issues no certificates: its daos_server.yml needs `ca_key`, the path of daosCA.key, "
				"and must not have allow_insecure");
	rc = ctl_pem_read(cfg->ca_key, true, &pem, why, CTL_WHY_BYTES);
	if (rc != 0)
		return rc;
	in = BIO_new_mem_buf(pem, -1);
	ca->key = in != NULL ? PEM_read_bio_PrivateKey(in, NULL, NULL, (void *)"") : NULL;
	BIO_free(in);
	OPENSSL_cleanse(pem, strlen(pem));
	free(pem);
	ca->cert = ctl_pki_cert_load(cfg->transport_config.ca_cert, why);
	if (ca->cert != NULL && ca->key != NULL && X509_verify(ca->cert, ca->key) == 1 &&
	    X509_check_private_key(ca->cert, ca->key) == 1)
		return 0;
	if (ca->cert != NULL)
		ctl_why_set(why, "ca_key: %s is not the key of the self-signed authority in %s; copy both from the same directory",
			    cfg->ca_key, cfg->transport_config.ca_cert);
	server_identity_fini(ca);
	return -DER_NO_CERT;
}

X509 *
server_ca_issue(const struct server_identity *ca, const char *name, EVP_PKEY *key)
{
	struct server_identity id = {.key = key, .cert = X509_new()};
	char                   system[256] = CTL_SYS_DEFAULT;

	X509_NAME_get_text_by_NID(X509_get_subject_name(ca->cert), NID_organizationName, system, sizeof(system));
	if (id.cert != NULL && fill(&id, ca, name, system) == 0)
		return id.cert;
	X509_free(id.cert);
	return NULL;
}
