/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_server: its commands, and the order in which a server starts and stops. */
#include <arpa/inet.h>
#include <curl/curl.h>
#include <daos_errno.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define D_LOGFAC LOG_FAC_CONTROL
#include "base/file.h"
#include "base/descriptors.h"
#include "base/log.h"
#include "base/log_reopen.h"
#include "cli/cli.h"
#include "cli/cli_number.h"
#include "control/common/ctl_addr.h"
#include "control/pki/ctl_cert.h"
#include "control/common/ctl_dir.h"
#include "control/hardware/ctl_fabric.h"
#include "control/config/ctl_generate.h"
#include "control/common/ctl_notify.h"
#include "control/server/host/server_clock.h"
#include "control/server/keys/server_keys.h"
#include "control/server/server.h"
#include "control/server/setup/server_auto.h"
#include "control/server/setup/server_cert.h"
#include "control/server/host/server_console.h"
#include "control/server/status/status_probe.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/host/server_host_cmd.h"
#include "control/server/sysdb/server_db_copy.h"
#include "control/server/pools/server_known.h"
#include "control/server/pools/server_pool_service.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/host/server_metrics.h"
#include "control/server/sysdb/server_ms_hosts.h"
#include "control/server/sysdb/server_ms_move.h"
#include "control/server/setup/server_preflight.h"
#include "control/server/setup/server_renew.h"
#include "control/server/setup/server_setup.h"
#include "control/server/setup/server_tls.h"
#include "control/server/status/status.h"

#define JOIN_MAX_S 60 /**< so long a start waits for engines */

enum start_mode {
	START_PLAIN, /**< the server waits for `dmg storage format` */
	START_BOOT,  /**< with a configuration that was generated earlier: it formats only by an order, for a system that exists */
	START_FOUNDING, /**< it formats storage, and may begin a new system */
};

/* ---- who and where we are ---- */

/** Who has the system database, and how others reach us: over the same family of addresses, if we can. */
static int
find_self(struct server *srv)
{
	const struct server_config *cfg = srv->cfg;
	const char                 *iface = cfg->control_iface ? cfg->control_iface : cfg->engines[0].fabric.of[0].iface;
	struct sockaddr_storage     at, self;
	char                        ip[INET6_ADDRSTRLEN], why[1024];
	struct replica_set          known;
	int                         rc = server_ms_hosts_load(srv);

	if (rc != 0)
		return rc;
	server_ms_hosts(srv, &known);
	rc = server_replicas_find(cfg, known.index != 0 || cfg->ms_spread, &srv->configured, &at, why, sizeof(why));
	if (rc != 0) {
		server_say("mgmt_svc_replicas: %s", why);
		return rc;
	}
	if (at.ss_family == AF_UNSPEC) /* no configured name resolves */
		at.ss_family = known.of[0].addr[0] == '[' ? AF_INET6 : AF_INET;
	self = at;
	/* A name that resolves to loopback proves nothing: Debian's /etc/hosts maps the host's own name to 127.0.1.1. */
	if ((cfg->control_iface != NULL || !srv->configured.loopback_only) && ctl_iface_or_ip(iface, at.ss_family, &self) != 0) {
		server_say("interface %s does not exist or has no address; check control_iface and fabric_iface", iface);
		return -DER_NONEXIST;
	}
	ctl_addr_text(ctl_ip_text(&self, ip, sizeof(ip)), cfg->port, srv->addr, sizeof(srv->addr));
	return 0;
}

/* ---- start and stop ---- */

static int
start_all(struct server *srv, enum start_mode mode)
{
	char errors[4500];
	int  rc = server_config_secrets(srv->cfg, &srv->secrets, errors, sizeof(errors));

	if (rc == 0 && !srv->cfg->transport_config.allow_insecure)
		rc = server_tls_load(&srv->cfg->transport_config, errors);
	if (rc != 0)
		server_say("%s", errors);
	else
		rc = find_self(srv);
	if (rc == 0 && ctl_dirs_make(srv->cfg->socket_dir, 0755) != 0) {
		server_say("cannot create socket_dir %s: %s; create it, or change socket_dir", srv->cfg->socket_dir,
			   strerror(errno));
		rc = -DER_NO_PERM;
	}
	if (rc == 0)
		rc = server_clock_open(srv);
	if (rc == 0)
		rc = server_keys_open(srv);
	if (rc == 0)
		rc = server_db_copy_check(srv);
	if (rc == 0)
		rc = server_ms_open(srv, mode != START_BOOT);
	if (rc == 0)
		rc = server_db_copy_start(srv);
	if (rc == 0)
		rc = server_upcalls_start(srv);
	if (rc == 0)
		rc = server_engines_start(srv);
	if (rc == 0)
		rc = server_ms_start(srv);
	if (rc == 0)
		rc = server_known_start(srv);
	if (rc == 0)
		rc = server_dead_watch_start(srv);
	if (rc == 0)
		rc = status_start(srv);
	if (rc == 0)
		rc = server_http_start(srv);
	if (rc == 0)
		rc = server_clock_start(srv);
	if (rc == 0)
		rc = server_keys_start(srv);
	if (rc == 0)
		rc = server_mover_start(srv);
	if (rc == 0)
		rc = server_metrics_start(srv);
	if (rc == 0)
		rc = server_console_start(srv);
	return rc;
}

static void
stop_all(struct server *srv)
{
	server_console_stop(srv);
	for (uint32_t i = 0; srv->engines != NULL && i < srv->cfg->engines_count; i++)
		if (srv->engines[i].thread != NULL)
			server_engine_settle(&srv->engines[i]);
	server_keys_stop(srv);
	server_mover_stop(srv);
	server_ms_resign(srv);
	server_engines_stop(srv);
	server_dead_watch_stop(srv);
	server_clock_stop(srv);
	server_pool_await_releases(srv);
	server_db_copy_stop(srv);
	server_ms_stop(srv);
	server_metrics_stop(srv);
	server_http_stop(srv);
	status_stop(srv);
	server_upcalls_stop(srv);
	server_known_stop(srv);
	server_engines_free(srv);
	server_ms_close(srv);
	server_keys_close(srv);
	server_clock_close(srv);
}

/** A log mask is no reason not to start. */
static void
print_warnings(const json_t *texts)
{
	const json_t *text;
	size_t        i;

	json_array_foreach(texts, i, text)
		server_say("WARNING: %s", json_string_value(text));
}

/** What `config check` refuses does not prevent a start: with a missing disk, for example, the other engines can still serve. */
static void
warn_of_config(const struct server_config *cfg)
{
	struct server_preflight found;

	server_preflight_run(cfg, &found);
	print_warnings(found.errors);
	print_warnings(found.warnings);
	if (strcmp(cfg->fabric_security, "none") == 0)
		server_say("WARNING: " SERVER_UNAUTHENTICATED_WARNING);
	server_preflight_free(&found);
}

/** Those that end soon, or have ended, are told of at the start and every day. */
static void
warn_of_certs(const struct server_config *cfg)
{
	const char *const certs[] = {cfg->transport_config.cert, cfg->transport_config.ca_cert};
	char              text[4400];
	uint32_t          i;

	for (i = 0; i < ARRAY_NR(certs) && !cfg->transport_config.allow_insecure; i++)
		if (ctl_cert_state(certs[i], text, sizeof(text)) != CTL_CERT_GOOD)
			server_say("WARNING: %s", text);
}

/** The engines and the console have log files of their own, or their own descriptors of the server's. */
static void
reopen_logs(struct server *srv)
{
	int rc = d_log_file_reopen();

	if (rc != 0)
		server_say("WARNING: control_log_file cannot be reopened: %s; the log continues in the old file", d_errdesc(rc));
	server_engines_signal(srv, SIGHUP);
	server_console_signal(srv, SIGHUP);
	server_say("SIGHUP: log files are reopened; a changed configuration takes effect at the next start");
}

/** Returns the signal that stops the server. */
static int
wait_signal(struct server *srv, const sigset_t *set)
{
	const struct timespec day = {.tv_sec = 86400};
	int                   sig;

	do {
		server_renew_in_service(srv);
		warn_of_certs(srv->cfg);
		sig = sigtimedwait(set, NULL, &day);
		if (sig == SIGHUP)
			reopen_logs(srv);
	} while (sig < 0 || sig == SIGHUP);
	return sig;
}

static bool
signal_came(void)
{
	sigset_t set;

	return sigpending(&set) == 0 && (sigismember(&set, SIGTERM) == 1 || sigismember(&set, SIGINT) == 1);
}

/** Until all have joined; not longer than a minute, nor if one keeps ending or the server is to stop. */
static void
await_engines(struct server *srv)
{
	uint32_t i = 0;

	for (uint32_t s = 0; s < JOIN_MAX_S && i < srv->cfg->engines_count && !signal_came();)
		if (server_engine_wait(&srv->engines[i], true, 1) == -DER_TIMEDOUT)
			s++;
		else
			i++;
}

static int
serve(struct server_config *cfg, const char *config_path, enum start_mode mode)
{
	struct server srv = {.cfg = cfg, .config_path = config_path, .formats = mode != START_PLAIN, .wake_fd = -1};
	bool          is_ordered = mode == START_FOUNDING || server_format_order_stands(config_path);
	sigset_t      set;
	int           sig, rc;

	/* Before the first thread: all inherit it, and only this one takes signals. */
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGPIPE);
	pthread_sigmask(SIG_BLOCK, &set, NULL);
	sigdelset(&set, SIGPIPE);
	pthread_mutex_init(&srv.lock, NULL);
	pthread_cond_init(&srv.changed, NULL);
	pthread_cond_init(&srv.tell, NULL);
	server_renew_files(cfg);
	warn_of_config(cfg);
	rc = start_all(&srv, mode);
	if (rc == 0) {
		server_say("DAOS Control Server v%s (pid %d) listening on %s%s; %u engine%s%s", D_RELEASE_NAME, getpid(), srv.addr,
			   cfg->transport_config.allow_insecure ? " without certificates" : "", cfg->engines_count,
			   cfg->engines_count == 1 ? "" : "s", server_ms_is_here(&srv) ? "; has the system database" : "");
		if (srv.formats) { /* who waits for the start can make a pool then */
			server_auto_format(&srv, is_ordered);
			await_engines(&srv);
		}
		ctl_notify_ready();
		sig = wait_signal(&srv, &set);
		server_say("stopping (%s)", strsignal(sig));
		ctl_http_end_soon();
	}
	stop_all(&srv);
	server_tls_free();
	pthread_cond_destroy(&srv.changed);
	pthread_cond_destroy(&srv.tell);
	pthread_mutex_destroy(&srv.lock);
	return rc;
}

/** What the shell's user means by a path: from the directory that he is in. */
static char *
whole_path(const char *path)
{
	char cwd[4096], *whole;

	if (path[0] == '/' || getcwd(cwd, sizeof(cwd)) == NULL || asprintf(&whole, "%s/%s", cwd, path) < 0)
		return strdup(path);
	return whole;
}

/** What --auto does before a start. An exit code. */
static int
prepare_auto(struct cli *cli, const char *path, enum start_mode *ret_mode)
{
	struct server_auto a = {.config = path,
				.storage = cli_get(cli, "storage"),
				.size = cli_get(cli, "size"),
				.insecure = cli_has(cli, "insecure")};
	char               error[4400];
	bool               ours = false, is_new = d_file_is_absent(path);
	int                rc;

	*ret_mode = cli_has(cli, "auto-format") ? START_FOUNDING : START_PLAIN;
	if (!cli_has(cli, "auto") && a.size != NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--size requires --auto; in a configuration file, set bdev_size");
	if (!cli_has(cli, "auto"))
		return CLI_OK;
	rc = server_auto_prepare(&a, &ours, error, sizeof(error));
	if (ours && *ret_mode == START_PLAIN)
		*ret_mode = is_new ? START_FOUNDING : START_BOOT;
	return rc == 0 ? CLI_OK : cli_fail(cli, CLI_FAILED, rc, "--auto: %s", error);
}

/** The options of `start` that replace keys of the configuration. An exit code. */
static int
apply_options(struct cli *cli, struct server_config *cfg)
{
	int rc = cli_get_number(cli, "port", 0, UINT32_MAX, &cfg->port);

	if (cli_has(cli, "insecure"))
		cfg->transport_config.allow_insecure = true;
	if (cli_has(cli, "group"))
		cfg->name = strdup(cli_get(cli, "group"));
	if (cli_has(cli, "socket_dir"))
		cfg->socket_dir = whole_path(cli_get(cli, "socket_dir"));
	for (uint32_t i = 0; i < cfg->engines_count && rc == CLI_OK; i++) {
		rc = cli_get_number(cli, "targets", 0, UINT32_MAX, &cfg->engines[i].targets);
		if (rc == CLI_OK)
			rc = cli_get_number(cli, "xshelpernr", 0, UINT32_MAX, &cfg->engines[i].nr_xs_helpers);
	}
	return rc;
}

static int
start_with(struct cli *cli, const char *path)
{
	struct server_config *cfg;
	char                  errors[2048];
	enum start_mode       mode;
	int                   rc = prepare_auto(cli, path, &mode);

	if (rc != CLI_OK)
		return rc;
	rc = server_config_load(path, &cfg, errors, sizeof(errors));
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "configuration %s: %s", path, errors);
	rc = apply_options(cli, cfg);
	if (rc != CLI_OK) {
		server_config_free(cfg);
		return rc;
	}
	rc = server_config_check(cfg, errors, sizeof(errors)); /* what the command line changed */
	if (rc == 0)
		rc = server_network_check(cfg, errors, sizeof(errors));
	if (rc != 0) {
		server_config_free(cfg);
		return cli_fail(cli, CLI_FAILED, rc, "configuration %s with these options: %s", path, errors);
	}
	setenv("D_LOG_MASK", cfg->control_log_mask, 0);
	if (cfg->control_log_file != NULL)
		setenv("D_LOG_FILE", cfg->control_log_file, 0);
	rc = d_log_init();
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "log file %s cannot be opened", cfg->control_log_file ? cfg->control_log_file : "");
	curl_global_init(CURL_GLOBAL_DEFAULT);
	rc = serve(cfg, path, mode);
	if (rc != 0)
		rc = cli_fail(cli, CLI_FAILED, rc, "cannot start: %s", d_errdesc(rc));
	clearerr(stdout); /* a lost message is not a failure of a daemon */
	curl_global_cleanup();
	d_log_fini();
	server_config_free(cfg);
	return rc;
}

static int
run_start(struct cli *cli)
{
	const char *given = cli_has(cli, "config") ? cli_get(cli, "config") : CONFIG_PATH;
	char       *whole = cli_has(cli, "auto") ? whole_path(given) : NULL;
	int         code = start_with(cli, whole != NULL ? whole : given);

	free(whole);
	return code;
}

/* ---- the other commands ---- */

/** Prints what a check of this host has found. An exit code. */
static int
report_check(struct cli *cli, const char *path, const struct server_config *cfg, const struct server_preflight *found)
{
	size_t error_nr = json_array_size(found->errors), len = 0;
	char   errors[4000] = "";

	if (!cli->json)
		print_warnings(found->warnings);
	for (size_t i = 0; i < error_nr && len < sizeof(errors); i++)
		len += (size_t)snprintf(errors + len, sizeof(errors) - len, "%s%s", error_nr > 1 ? "\n  " : "",
					json_string_value(json_array_get(found->errors, i)));
	if (found->status != 0)
		return cli_fail(cli, CLI_FAILED, found->status, "configuration %s: %s", path, errors);
	if (cli->json)
		return cli_json_out(cli, json_pack("{s:s, s:O}", "config", path, "warnings", found->warnings), NULL, 0);
	printf("%s is right%s: system %s, %u engine%s, provider %s\n", path,
	       json_array_size(found->warnings) > 0 ? " apart from the warnings above" : "", cfg->name, cfg->engines_count,
	       cfg->engines_count == 1 ? "" : "s", cfg->provider);
	return CLI_OK;
}

static int
run_check(struct cli *cli)
{
	const char             *path = cli_has(cli, "config") ? cli_get(cli, "config") : CONFIG_PATH;
	struct server_config   *cfg = NULL;
	struct server_preflight found;
	char                    errors[4500];
	int                     rc = server_config_load(path, &cfg, errors, sizeof(errors));

	if (rc == 0)
		rc = server_network_check(cfg, errors, sizeof(errors));
	if (rc == 0)
		rc = server_config_secrets(cfg, &(struct na_secrets){0}, errors, sizeof(errors));
	if (rc == 0) {
		server_preflight_run(cfg, &found);
		rc = report_check(cli, path, cfg, &found);
		server_preflight_free(&found);
	} else {
		rc = cli_fail(cli, CLI_FAILED, rc, "configuration %s: %s", path, errors);
	}
	server_config_free(cfg);
	return rc;
}

static int
run_version(struct cli *cli)
{
	if (cli->json)
		return cli_json_out(cli, cli_version_doc("DAOS Control Server"), NULL, 0);
	printf("DAOS Control Server v%s\n", D_RELEASE_NAME);
	return CLI_OK;
}

static int
run_cert(struct cli *cli)
{
	const char *dir = cli_has(cli, "dir") ? cli_get(cli, "dir") : "/etc/daos/certs";
	char        error[4400];
	int         rc = server_certs_generate(dir, cli_has(cli, "group") ? cli_get(cli, "group") : CTL_SYS_DEFAULT, cli_has(cli, "force"),
					       error, sizeof(error));

	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "%s", error);
	if (cli->json)
		return cli_json_out(cli, json_pack("{s:s}", "dir", dir), NULL, 0);
	printf("Certificates are in %s:\n"
	       "  daosCA.crt              on every host\n"
	       "  server.crt, server.key  on servers\n"
	       "  fabric.key              on servers, for fabric_security\n"
	       "  agent.crt, agent.key    on clients, readable by the user that runs daos_agent\n"
	       "  admin.crt, admin.key    on hosts that run dmg\n"
	       "  daosCA.key              do not distribute: anyone who has it can issue certificates\n",
	       dir);
	return CLI_OK;
}

static int
run_renew(struct cli *cli)
{
	const char *dir = cli_has(cli, "dir") ? cli_get(cli, "dir") : "/etc/daos/certs";
	char        error[4400], crt[4200], date[32] = "";
	time_t      end;
	bool        ca_changed;
	int         rc = server_certs_renew(dir, &ca_changed, error, sizeof(error));

	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "%s", error);
	snprintf(crt, sizeof(crt), "%s/server.crt", dir);
	if (ctl_cert_end(crt, &end) == 0)
		ctl_date_text(end, date, sizeof(date));
	if (cli->json)
		return cli_json_out(cli, json_pack("{s:s, s:s, s:b}", "dir", dir, "end", date, "ca_changed", ca_changed), NULL, 0);
	printf("New certificates are in %s, valid until %s. Copy them with their keys to the hosts that have no daosCA.key%s.\n"
	       "Then restart daos_server and daos_agent "
	       "on one host at a time. Old and new certificates work together.\n",
	       dir, date, ca_changed ? ", with the new daosCA.crt" : "");
	return CLI_OK;
}

static const struct cli_opt global_opts[] = {
	{"json", 'j', CLI_FLAG, NULL, "print the output as JSON"}, {"json-logging", 'J', CLI_FLAG, NULL, "", .hidden = true},
	{"debug", 'b', CLI_FLAG, NULL, "log debug messages"},      {"syslog", 0, CLI_FLAG, NULL, "", .hidden = true},
	{"allow-proxy", 0, CLI_FLAG, NULL, "", .hidden = true},    {0},
};
static const struct cli_opt start_opts[] = {
	{"config", 'o', CLI_VALUE, "PATH", "configuration file (default /etc/daos/daos_server.yml)"},
	{"insecure", 'i', CLI_FLAG, NULL, "disable authentication and use plain HTTP"},
	{"port", 'p', CLI_VALUE, "PORT", "management port, overriding the configuration"},
	{"targets", 't', CLI_VALUE, "N", "number of targets per engine"},
	{"xshelpernr", 'x', CLI_VALUE, "N", "number of helper xstreams per engine"},
	{"group", 'g', CLI_VALUE, "NAME", "system name"},
	{"socket_dir", 'd', CLI_VALUE, "PATH", "directory for sockets"},
	{"auto-format", 0, CLI_FLAG, NULL, "format unformatted storage, as `dmg storage format` does"},
	{"auto", 0, CLI_FLAG, NULL,
	 "if there is no configuration, create a single-host system with certificates and format its storage"},
	{"storage", 's', CLI_VALUE, "PATH", "with --auto: a disk, a file or a folder (default /var/lib/daos)"},
	{"size", 0, CLI_VALUE, "SIZE",
	 "with --auto and a folder: the space to use (default: a quarter of the free space, up to 100 GiB)"},
	{"modules", 'm', CLI_VALUE, "LIST", "", .hidden = true},
	{"firstcore", 'f', CLI_VALUE, "N", "", .hidden = true},
	{"ignore-config", 0, CLI_FLAG, NULL, "", .hidden = true},
	{0},
};
static const struct cli_opt cert_opts[] = {
	{"dir", 'd', CLI_VALUE, "PATH", "output directory (default /etc/daos/certs)"},
	{"group", 'g', CLI_VALUE, "NAME", "system name"},
	{"force", 'f', CLI_FLAG, NULL, "replace the existing CA and certificates"},
	{0},
};
static const struct cli_opt renew_opts[] = {
	{"dir", 'd', CLI_VALUE, "PATH", "directory with the certificates and daosCA.key (default /etc/daos/certs)"},
	{0},
};
static const struct cli_opt net_opts[] = {
	{"provider", 'p', CLI_VALUE, "NAME", "only this provider"},
	{"config", 'o', CLI_VALUE, "PATH", "", .hidden = true},
	{"ignore-config", 0, CLI_FLAG, NULL, "", .hidden = true},
	{0},
};
static const struct cli_opt check_opts[] = {
	{"config", 'o', CLI_VALUE, "PATH", "configuration file (default " CONFIG_PATH ")"},
	{0},
};
static const struct cli_opt topology_opts[] = {{"output", 'o', CLI_VALUE, "PATH", "output file (default: standard output)"}, {0}};
static const struct cli_opt config_group_opts[] = {{"helper-log-file", 'l', CLI_VALUE, "PATH", "", .hidden = true}, {0}};
static const struct cli_cmd config_cmds[] = {
	{"generate", "gen", "Generate a configuration for this host and hosts with the same hardware", .opts = ctl_generate_opts,
	 .run = server_run_generate},
	{"check", NULL, "Validate a configuration without starting anything", .opts = check_opts, .run = run_check},
	{0},
};
static const struct cli_cmd net_cmds[] = {
	{"scan", NULL, "List network interfaces and providers", .opts = net_opts, .run = ctl_fabric_run_scan},
	{0},
};
static const struct cli_cmd cert_cmds[] = {
	{"generate", "gen", "Create a CA and the certificates for servers, agents and administrators", .opts = cert_opts,
	 .run = run_cert},
	{"renew", NULL, "Renew the certificates with the same CA before they expire", .opts = renew_opts, .run = run_renew},
	{0},
};
static const struct cli_cmd cmds[] = {
	{"init", NULL, "Create a system on this host, and print the tokens with which other hosts join", .opts = server_setup_opts,
	 .run = server_run_init},
	{"join", NULL, "Add this host and its storage to a system; - reads the token from standard input", "<token>", 1, 1,
	 server_setup_opts, .run = server_run_join},
	{"import", NULL, "Bring this host back from its data disks; without a token, begin to bring the whole system back",
	 "[<token>]", 0, 1, server_import_opts, .run = server_run_import},
	{"start", NULL, "Start the server and this host's engines", .opts = start_opts, .run = run_start},
	{"config", "cfg", "Generate or validate the configuration file", .opts = config_group_opts, .subs = config_cmds},
	{"nvme", NULL, "Manage NVMe disks and their drivers", .subs = server_nvme_cmds},
	{"scm", NULL, "Manage persistent memory", .subs = server_scm_cmds},
	{"storage", NULL, "Recover the engines of a reinstalled host", .subs = server_storage_cmds},
	{"ms", NULL, "Inspect or recover the system database while the servers are stopped", .subs = server_ms_cmds},
	{"support", NULL, "Collect logs for troubleshooting", .opts = server_support_group_opts, .subs = server_support_cmds},
	{"dump-topology", NULL, "Show the NUMA nodes, disks and network interfaces of this host", .opts = topology_opts,
	 .run = server_run_topology},
	{"cert", NULL, "Create and renew certificates", .subs = cert_cmds},
	{"network", "net", "Scan the network interfaces of this host", .subs = net_cmds},
	{"probe", NULL, "Test the pools as a client; the server runs this for `dmg status`", .run = status_run_probe,
	 .hidden = true},
	{"version", NULL, "Print the version", .run = run_version},
	CLI_MANPAGE,
	{0},
};

int
main(int argc, char **argv)
{
	static const struct cli_program program = {.name = "daos_server",
						   .help = "Runs the engines and the management API on one host of a DAOS system.",
						   .opts = global_opts,
						   .cmds = cmds};

	d_descriptors_raise_limit();
	return cli_main(&program, argc, argv, NULL);
}
