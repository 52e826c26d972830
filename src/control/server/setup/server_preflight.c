/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/setup/server_preflight.h"

#include <daos_errno.h>
#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/key_file.h"
#include "base/log.h"
#include "control/common/ctl_addr.h"
#include "control/pki/ctl_cert.h"
#include "control/hardware/ctl_nvme.h"
#include "control/server/setup/server_cert.h"

/** @status  0 for a warning */
static void PRINTF_LIKE(3, 4) add_finding(struct server_preflight *p, int status, const char *fmt, ...)
{
	char    text[2 * PATH_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	json_array_append_new(status != 0 ? p->errors : p->warnings, json_string_nocheck(text));
	if (p->status == 0)
		p->status = status;
}

/* ---- disks ---- */

/** Two paths may lead to one disk, by a link or by a second device node. A file that is yet to be made is known by its path. */
static void
disk_identity(const char *path, char *buf, size_t bytes)
{
	struct stat st;

	if (stat(path, &st) != 0)
		snprintf(buf, bytes, "%s", path);
	else if (S_ISBLK(st.st_mode))
		snprintf(buf, bytes, "device %llu", (unsigned long long)st.st_rdev);
	else
		snprintf(buf, bytes, "file %llu %llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
}

/** @seen  {identity: the path that was given first} */
static void
check_disk(struct server_preflight *p, uint32_t engine, const char *class, const char *path, json_t *seen)
{
	char        identity[PATH_MAX + 1], why[256];
	struct stat st;
	int         err = stat(path, &st) == 0 ? 0 : errno;

	if (err == ENOENT && ctl_nvme_explain_absence(path, why, sizeof(why)))
		add_finding(p, -DER_NONEXIST, "engines[%u]: bdev_list: %s", engine, why);
	else if (err != 0 && (err != ENOENT || strcmp(class, "file") != 0))
		add_finding(p, -DER_NONEXIST,
			    "engines[%u]: bdev_list: %s: %s; `daos_server nvme scan` lists the disks of this host", engine, path,
			    strerror(err));
	else if (err == 0 && !S_ISBLK(st.st_mode) && !S_ISREG(st.st_mode))
		add_finding(p, -DER_INVAL, "engines[%u]: bdev_list: %s is neither a block device nor a regular file", engine, path);
	disk_identity(path, identity, sizeof(identity));
	if (json_object_get(seen, identity) != NULL)
		add_finding(p, -DER_INVAL,
			    "engines[%u]: bdev_list: %s is the same disk as %s, which is listed before; list each disk once",
			    engine, path, json_string_value(json_object_get(seen, identity)));
	else
		json_object_set_new_nocheck(seen, identity, json_string_nocheck(path));
}

/** @disks  as @seen of check_disk() */
static void
check_log_file(struct server_preflight *p, const char *key, const char *path, const json_t *disks)
{
	char identity[PATH_MAX + 1];

	if (path == NULL)
		return;
	disk_identity(path, identity, sizeof(identity));
	if (json_object_get(disks, identity) != NULL)
		add_finding(p, -DER_INVAL, "%s: %s is also in bdev_list; choose another file for the log", key, path);
}

static void
check_scm_mount(struct server_preflight *p, uint32_t engine, const char *path)
{
	struct stat st;

	if (stat(path, &st) == 0 ? !S_ISDIR(st.st_mode) : errno == ENOTDIR)
		add_finding(p, -DER_INVAL, "engines[%u]: scm_mount: %s is not a directory", engine, path);
}

static void
check_disks(struct server_preflight *p, const struct server_config *cfg)
{
	json_t *seen = json_object();

	for (uint32_t e = 0; e < cfg->engines_count; e++) {
		const struct server_engine_config *eng = &cfg->engines[e];
		uint32_t                           disk_nr = 0;

		for (const struct server_tier *t = eng->storage; t < eng->storage + eng->storage_count; t++)
			for (uint32_t i = 0; i < t->bdev_list_count && strcmp(t->class, "ram") != 0; i++, disk_nr++)
				check_disk(p, e, t->class, t->bdev_list[i], seen);
		if (disk_nr == 0)
			add_finding(p, 0,
				    "engines[%u] has no disk, so it loses all its data when it stops; to keep data, add a tier of "
				    "class "
				    "kdev or file",
				    e);
		if (server_ram_tier(eng)->was_dcpm)
			add_finding(p, 0,
				    "engines[%u] does not use its persistent memory: metadata stays in RAM, and is stored on the "
				    "disks; change class dcpm to ram",
				    e);
		check_scm_mount(p, e, server_ram_tier(eng)->scm_mount);
	}
	check_log_file(p, "control_log_file", cfg->control_log_file, seen);
	for (uint32_t e = 0; e < cfg->engines_count; e++)
		check_log_file(p, "engines: log_file", cfg->engines[e].log_file, seen);
	json_decref(seen);
}

/* ---- network ---- */

/** Does a server that listens on control_iface, or on all addresses, listen on the address of this provider? */
static bool
shares_address(const struct server_config *cfg, const struct server_provider *provider)
{
	struct sockaddr_storage control, fabric;

	return cfg->control_iface == NULL || ctl_iface_addr(cfg->control_iface, AF_INET, &control) != 0 ||
	       ctl_iface_or_ip(provider->iface, AF_INET, &fabric) != 0 || memcmp(&control, &fabric, ctl_addr_bytes(&control)) == 0;
}

static void
check_ports(struct server_preflight *p, const struct server_config *cfg, uint32_t e, const struct server_provider *provider)
{
	const struct {
		const char *key;
		uint32_t    port;
	} ports[] = {
		{"port", cfg->port},
		{"telemetry_port", cfg->telemetry_port},
		{"console_port", cfg->console_port},
	};
	uint32_t last = provider->port + (uint32_t)server_engine_port_nr(&cfg->engines[e]) - 1;

	for (size_t i = 0; i < ARRAY_NR(ports); i++)
		if (ports[i].port != 0 && ports[i].port >= provider->port && ports[i].port <= last && shares_address(cfg, provider))
			add_finding(p, -DER_INVAL,
				    "engines[%u] uses the ports %u to %u, which include `%s: %u`; choose another fabric_iface_port",
				    e, provider->port, last, ports[i].key, ports[i].port);
}

/** Returns a host of mgmt_svc_replicas that is another machine, or NULL. */
static const char *
check_replica_names(struct server_preflight *p, const struct server_config *cfg)
{
	const char *remote = NULL;

	for (uint32_t i = 0; i < cfg->ms_replicas_count; i++) {
		struct sockaddr_storage at;
		struct ctl_addr         addr;
		char                    why[512];

		if (ctl_addr_parse(cfg->ms_replicas[i], cfg->port, &addr, why, sizeof(why)) != 0 ||
		    ctl_host_resolve(addr.host, &at) != 0)
			add_finding(p, -DER_NONEXIST,
				    "mgmt_svc_replicas: host %s cannot be resolved; check the name, or give an address",
				    cfg->ms_replicas[i]);
		else if (!ctl_addr_is_local(&at))
			remote = cfg->ms_replicas[i];
	}
	return remote;
}

static bool
iface_is_loopback(const char *iface)
{
	struct sockaddr_storage at;

	return iface != NULL && ctl_iface_or_ip(iface, AF_INET, &at) == 0 && ctl_addr_is_loopback(&at);
}

static void
check_network(struct server_preflight *p, const struct server_config *cfg)
{
	const char             *remote = check_replica_names(p, cfg);
	struct sockaddr_storage at;

	if (cfg->control_iface != NULL && ctl_iface_addr(cfg->control_iface, AF_INET, &at) != 0)
		add_finding(p, -DER_NONEXIST, "control_iface %s does not exist or has no address here", cfg->control_iface);
	if (remote != NULL && iface_is_loopback(cfg->control_iface))
		add_finding(p, -DER_INVAL, "control_iface %s is the loopback interface, which host %s cannot reach; remove the key",
			    cfg->control_iface, remote);
	for (uint32_t e = 0; e < cfg->engines_count; e++) {
		const struct server_fabric *fabric = &cfg->engines[e].fabric;

		for (uint32_t i = 0; i < fabric->nr; i++)
			check_ports(p, cfg, e, &fabric->of[i]);
		if (remote != NULL && iface_is_loopback(fabric->of[0].iface))
			add_finding(p, -DER_INVAL,
				    "engines[%u]: fabric_iface %s is the loopback interface, which host %s cannot reach; "
				    "`daos_server network scan` lists the others",
				    e, fabric->of[0].iface, remote);
	}
}

/* ---- certificates and logs ---- */

/** Files of two runs of `cert generate` look right one by one, but no peer accepts them. */
static void
check_certificates_match(struct server_preflight *p, const struct ctl_transport *t)
{
	SSL_CTX *tls = SSL_CTX_new(TLS_method());

	if (tls == NULL)
		return;
	SSL_CTX_set_default_passwd_cb_userdata(tls, (void *)""); /* do not ask for a passphrase */
	X509_STORE_set_flags(SSL_CTX_get_cert_store(tls), X509_V_FLAG_NO_CHECK_TIME | X509_V_FLAG_PARTIAL_CHAIN);
	if (SSL_CTX_use_certificate_chain_file(tls, t->cert) != 1)
		add_finding(p, -DER_BAD_CERT, "%s is not a certificate; " CTL_CERT_MISSING_ADVICE, t->cert);
	else if (SSL_CTX_use_PrivateKey_file(tls, t->key, SSL_FILETYPE_PEM) != 1 || SSL_CTX_check_private_key(tls) != 1)
		add_finding(p, -DER_BAD_CERT, "%s is not the key of %s; copy both from the same directory", t->key, t->cert);
	else if (SSL_CTX_load_verify_file(tls, t->ca_cert) != 1 ||
		 SSL_CTX_build_cert_chain(tls, SSL_BUILD_CHAIN_FLAG_UNTRUSTED) != 1)
		add_finding(p, -DER_BAD_CERT, "%s was not issued by the authority in %s; copy both from the same directory",
			    t->cert, t->ca_cert);
	ERR_clear_error();
	SSL_CTX_free(tls);
}

static void
check_certificates(struct server_preflight *p, const struct ctl_transport *t)
{
	const char *const files[] = {t->ca_cert, t->cert, t->key};
	char              why[PATH_MAX + 512];
	struct stat       st;

	for (size_t i = 0; i < ARRAY_NR(files); i++) {
		if (access(files[i], R_OK) != 0) {
			add_finding(p, -DER_NO_CERT, "cannot read %s: %s; " CTL_CERT_MISSING_ADVICE, files[i], strerror(errno));
			return;
		}
		if (ctl_cert_state(files[i], why, sizeof(why)) == CTL_CERT_EXPIRED)
			add_finding(p, -DER_BAD_CERT, "%s", why);
	}
	check_certificates_match(p, t);
	if (stat(t->key, &st) == 0 && !d_key_file_is_private(&st))
		add_finding(p, -DER_BAD_CERT, "key %s is accessible to other users (mode %03o); run chmod 0400 on it", t->key,
			    st.st_mode & 0777);
}

static void
check_authority(struct server_preflight *p, const struct server_config *cfg)
{
	struct server_identity ca;
	char                   why[CTL_WHY_BYTES];
	int                    rc = server_ca_open(cfg, &ca, why);

	if (rc == 0)
		server_identity_fini(&ca);
	else
		add_finding(p, rc, "%s", why);
}

/** The console acts as an administrator and as an agent. It looks for their pairs in the directory of the server's key. */
static void
check_console_keys(struct server_preflight *p, const struct server_config *cfg)
{
	static const char *const names[] = {"admin.crt", "admin.key", "agent.crt", "agent.key"};
	const char *const        own[] = {cfg->console_cert, cfg->console_key};
	const char              *key = cfg->transport_config.key;
	char                     path[PATH_MAX + 16];

	for (size_t i = 0; i < ARRAY_NR(own); i++)
		if (own[i] != NULL && access(own[i], R_OK) != 0)
			add_finding(p, -DER_NO_CERT, "console_cert, console_key: cannot read %s: %s", own[i], strerror(errno));
	for (size_t i = 0; i < ARRAY_NR(names) && !cfg->transport_config.allow_insecure; i++) {
		snprintf(path, sizeof(path), "%.*s/%s", (int)(strrchr(key, '/') - key), key, names[i]);
		if (access(path, R_OK) == 0)
			continue;
		add_finding(
			p, -DER_NO_CERT,
			"console_port: cannot read %s: %s; the console needs admin.crt, admin.key, agent.crt and agent.key there",
			path, strerror(errno));
		return;
	}
}

static void
check_log_mask(struct server_preflight *p, const char *key, const char *mask)
{
	if (mask != NULL && !d_log_masks_ok(mask))
		add_finding(p, 0, "%s '%s' is not a valid log mask and is ignored: expected a mask such as ERR or ERR,vos=DEBUG",
			    key, mask);
}

void
server_preflight_run(const struct server_config *cfg, struct server_preflight *p)
{
	*p = (struct server_preflight){.errors = json_array(), .warnings = json_array()};
	if (!cfg->transport_config.allow_insecure)
		check_certificates(p, &cfg->transport_config);
	if (cfg->ca_key != NULL && !cfg->transport_config.allow_insecure)
		check_authority(p, cfg);
	if (cfg->console_port != 0)
		check_console_keys(p, cfg);
	check_disks(p, cfg);
	check_network(p, cfg);
	check_log_mask(p, "control_log_mask", cfg->control_log_mask);
	for (uint32_t i = 0; i < cfg->engines_count; i++)
		check_log_mask(p, "engines: log_mask", cfg->engines[i].log_mask);
}

void
server_preflight_free(struct server_preflight *result)
{
	json_decref(result->errors);
	json_decref(result->warnings);
}
