/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/setup/server_renew.h"

#include <daos_errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "control/pki/ctl_cert.h"
#include "control/server/setup/server_cert.h"
#include "control/server/host/server_console.h"
#include "control/server/setup/server_tls.h"

/** Makes the certificate valid for @days if it ends within @due_days. Returns whether the file has changed. */
static bool
renew_file(const struct server_identity *ca, const char *path, long due_days, long days)
{
	char  why[CTL_WHY_BYTES];
	X509 *cert = ctl_pki_cert_load(path, why);
	int   rc = -DER_BAD_CERT;

	if (cert != NULL && !ctl_pki_ends_within(cert, due_days)) {
		X509_free(cert);
		return false;
	}
	if (cert != NULL && server_ca_extend(ca, cert, days))
		rc = ctl_pki_cert_store(path, cert, why);
	else if (cert != NULL)
		ctl_why_set(why, "it was not issued with ca_key");
	X509_free(cert);
	if (rc == 0)
		server_say("renewed the certificate %s for %ld days", path, days);
	else
		server_say("WARNING: cannot renew the certificate %s: %s", path, why);
	return rc == 0;
}

static bool
renews_certificates(const struct server_config *cfg)
{
	return cfg->ca_key != NULL && !cfg->transport_config.allow_insecure;
}

bool
server_renew_files(const struct server_config *cfg)
{
	static const char *const    neighbours[] = {"admin.crt", "agent.crt"}; /* for dmg and the console */
	const struct ctl_transport *t = &cfg->transport_config;
	char                        why[CTL_WHY_BYTES], path[4200];
	struct server_identity      ca;
	bool                        changed;

	if (!renews_certificates(cfg))
		return false;
	if (server_ca_open(cfg, &ca, why) != 0) {
		server_say("WARNING: certificates cannot be renewed: %s", why);
		return false;
	}
	changed = renew_file(&ca, t->ca_cert, SERVER_CERT_DAYS, SERVER_CA_DAYS);
	changed |= renew_file(&ca, t->cert, CTL_CERT_RENEW_DAYS, SERVER_CERT_DAYS);
	for (size_t i = 0; i < ARRAY_NR(neighbours); i++) {
		snprintf(path, sizeof(path), "%.*s/%s", (int)(strrchr(t->key, '/') - t->key), t->key, neighbours[i]);
		if (access(path, F_OK) == 0)
			changed |= renew_file(&ca, path, CTL_CERT_RENEW_DAYS, SERVER_CERT_DAYS);
	}
	server_identity_fini(&ca);
	return changed;
}

/** Has a person, or another server that shares the file, replaced the certificate that this server shows? */
static bool
was_replaced(const char *path)
{
	char    why[CTL_WHY_BYTES];
	json_t *pem = ctl_pki_file_pem(path, false, why);
	bool    differs = pem != NULL && strcmp(json_string_value(pem), server_tls_pem()->cert) != 0;

	json_decref(pem);
	return differs;
}

void
server_renew_in_service(struct server *srv)
{
	const struct ctl_transport *t = &srv->cfg->transport_config;
	char                        why[CTL_WHY_BYTES];

	if (!renews_certificates(srv->cfg) || !(server_renew_files(srv->cfg) || was_replaced(t->cert)))
		return;
	if (server_tls_load(t, why) != 0)
		server_say("WARNING: the earlier certificate stays in use: %s", why);
	else
		server_console_signal(srv, SIGTERM); /* the console starts again, and reads the new files */
}

static bool
is_unexpired_agent(const X509 *cert)
{
	char name[16] = "";

	X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, name, sizeof(name));
	return strcmp(name, "agent") == 0 && !ctl_pki_ends_within(cert, 0);
}

int
method_cert_renew(struct server *srv, json_t *req, struct answer *a)
{
	struct server_identity ca;
	X509                  *cert;
	int                    rc = server_ca_open(srv->cfg, &ca, a->error);

	if (rc != 0)
		return rc;
	cert = ctl_pki_cert_parse(json_object_get(req, "cert"));
	if (cert != NULL && is_unexpired_agent(cert) && server_ca_extend(&ca, cert, SERVER_CERT_DAYS))
		a->response = json_pack("{s:o, s:o}", "cert", ctl_pki_cert_pem(cert), "ca_cert", ctl_pki_cert_pem(ca.cert));
	else
		rc = answer_fail(a, -DER_BAD_CERT, "`cert` is not a valid certificate of an agent of this system");
	X509_free(cert);
	server_identity_fini(&ca);
	return rc;
}
