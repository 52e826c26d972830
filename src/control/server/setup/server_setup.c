/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The commands write daos_server.yml (server_auto.h), and start the server, which formats new storage. Each step keeps the
 * result of an earlier run, so a command that failed or was interrupted can be repeated.
 */
#include "control/server/setup/server_setup.h"

#include <arpa/inet.h>
#include <daos_errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli_number.h"
#include "base/file.h"
#include "control/common/ctl_http.h"
#include "control/common/ctl_join.h"
#include "control/common/ctl_new_file.h"
#include "control/common/ctl_service.h"
#include "control/server/keys/server_keys.h"
#include "control/server/members/server_replace.h"
#include "control/server/setup/server_auto.h"
#include "control/server/server_config.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/host/server_host_cmd.h"
#include "control/server/setup/server_iface.h"
#include "control/server/setup/server_import.h"
#include "control/server/setup/server_scan.h"
#include "control/server/sysdb/server_lead.h"
#include "platform/platform.h"

#define CALL_TIMEOUT_S 300
#define CONNECT_MS     10000
#define PATIENCE_MS    60000
#define OLD_HOST_MS    1000
#define OLD_HOSTS_MAX  16
#define SPREAD_S       120
#define SPREAD_POLL_US 200000

const struct cli_opt server_setup_opts[] = {
	{"storage", 's', CLI_VALUE, "PATHS", "blank disks or files, separated by commas, or one folder (default /var/lib/daos)",
	 .adds = true},
	{"size", 0, CLI_VALUE, "SIZE", "with a folder: the space to use (default: a quarter of the free space, up to 100 GiB)"},
	{"iface", 0, CLI_VALUE, "NAME", "the network interface through which the other hosts reach this one"},
	{"replace", 0, CLI_VALUE, "RANK", "with join: take over the rank of a dead host; the pools rebuild its data here"},
	{"force", 0, CLI_FLAG, NULL, "with --replace: give up the data that only the dead host has"},
	{"keep-data", 0, CLI_FLAG, NULL, "the disks hold data: do what `daos_server import` does"},
	{0},
};
const struct cli_opt server_import_opts[] = {
	{"storage", 's', CLI_VALUE, "PATHS",
	 "disks, files or folders to search, separated by commas (default " SERVER_SCAN_PLACES ")", .adds = true},
	{"iface", 0, CLI_VALUE, "NAME", "the network interface through which the other hosts reach this one"},
	{"missing-disks", 0, CLI_FLAG, NULL, "continue although a disk of this host is lost; it counts as faulty"},
	{"missing-hosts", 0, CLI_FLAG, NULL, "start the system without the hosts that have not been imported"},
	{"force", 'f', CLI_FLAG, NULL, "the servers that answer at the system's former addresses belong to another system"},
	{0},
};

struct setup {
	struct cli           *cli;
	struct server_auto    wanted;
	struct server_iface   iface;
	struct server_scan    scan;
	uint32_t              replaced_rank;
	struct server_config *cfg;    /**< daos_server.yml, once it exists */
	json_t               *result; /**< the response of --json */
	struct ctl_http      *http;   /**< the connections of the last call, if it succeeded */
	char                  why[CTL_WHY_BYTES];
};

/* ---- steps of all commands ---- */

static int
load_config(struct setup *s)
{
	char cause[CTL_WHY_BYTES];
	int  rc;

	server_config_free(s->cfg);
	s->cfg = NULL;
	rc = server_config_load(CONFIG_PATH, &s->cfg, cause, sizeof(cause));
	return rc == 0 ? 0 : CTL_FAIL(s->why, rc, "configuration " CONFIG_PATH ": %s", cause);
}

/** Writes daos_server.yml if it is missing, and reads it. */
static int
prepare_config(struct setup *s)
{
	bool generated = false;
	int  rc = server_auto_prepare(&s->wanted, &generated, s->why, sizeof(s->why));

	if (rc == 0 && !generated)
		return CTL_FAIL(
			s->why, -DER_EXIST,
			CONFIG_PATH
			" was written by hand, and nothing was changed. Start this host with `systemctl enable --now daos_server`");
	return rc != 0 ? rc : load_config(s);
}

/** Calls the server of this host as an administrator. @request is taken. */
static int
call_server(struct setup *s, const char *method, json_t *request, json_t **ret_response)
{
	static const struct ctl_transport admin = {
		.ca_cert = CTL_CA_CERT, .cert = CTL_CERTS "/admin.crt", .key = CTL_CERTS "/admin.key"};
	char                    ip[INET6_ADDRSTRLEN];
	const char             *host = "localhost";
	struct sockaddr_storage at;
	int                     rc = s->http != NULL ? 0 : ctl_http_open(&admin, CALL_TIMEOUT_S, &s->http, s->why, sizeof(s->why));

	if (s->cfg->control_iface != NULL && ctl_iface_addr(s->cfg->control_iface, AF_INET, &at) == 0)
		host = ctl_ip_text(&at, ip, sizeof(ip));
	if (rc == 0) {
		ctl_http_set_timeout(s->http, CONNECT_MS, CALL_TIMEOUT_S * 1000); /* a redirection has shortened it */
		ctl_http_set_patience(s->http, PATIENCE_MS);
		rc = ctl_ms_call(s->http, &host, 1, s->cfg->port, method, request, ret_response, s->why, sizeof(s->why));
	}
	if (rc != 0) {
		ctl_http_close(s->http);
		s->http = NULL;
	}
	json_decref(request);
	return rc;
}

static int
await_engines(struct setup *s)
{
	json_t *response = NULL, *ranks = json_array(), *engine;
	size_t  i;
	int     rc = call_server(s, "host/start-ranks", NULL, &response);

	json_array_foreach(json_object_get(response, "results"), i, engine) {
		const char *waits = strstr(db_str(engine, "msg"), SERVER_IMPORT_WAITS);

		if (waits != NULL && rc == 0)
			rc = CTL_FAIL(s->why, -DER_INPROGRESS, "%s", waits);
		if (waits != NULL)
			continue;
		if (json_is_true(json_object_get(engine, "errored")))
			rc = CTL_FAIL(s->why, -DER_UNREACH,
				      "this host is configured, but its engine has not joined (state %s): %s. Correct the cause, "
				      "and repeat this command",
				      db_str(engine, "state"), db_str(engine, "msg"));
		else if (!s->cli->json)
			printf("This host serves as rank %u of the system %s.\n", (unsigned)db_int(engine, "rank"), s->cfg->name);
		json_array_append(ranks, json_object_get(engine, "rank"));
	}
	json_object_set_new(s->result, "ranks", ranks);
	json_decref(response);
	return rc;
}

/** A storage host is also a client, and a place to run dmg. */
static int
write_client_configs(struct setup *s)
{
	json_t *hosts = json_array(), *system = json_pack("{s:s, s:O}", "name", s->cfg->name, "mgmt_svc_replicas", hosts);
	char    own[CTL_ADDR_TEXT];
	int     rc;

	/* The server of this host knows the present hosts of the management service, even after all of the first ones are gone. */
	json_array_append_new(hosts, json_string(ctl_addr_text("localhost", s->cfg->port, own, sizeof(own))));
	for (uint32_t i = 0; i < s->cfg->ms_replicas_count; i++)
		json_array_append_new(hosts, json_string(s->cfg->ms_replicas[i]));
	rc = ctl_join_write_agent_config(system, s->why);
	if (rc == 0)
		rc = ctl_join_write_config(CTL_ETC "/daos_control.yml",
					   json_pack("{s:s, s:i, s:O, s:b}", "name", s->cfg->name, "port", (int)s->cfg->port,
						     "hostlist", hosts, "discover_hosts", true),
					   s->why);
	json_decref(system);
	json_decref(hosts);
	return rc;
}

static bool
lacks_superblock(const struct setup *s)
{
	char superblock[4200];

	snprintf(superblock, sizeof(superblock), "%s/superblock.json", server_ram_tier(&s->cfg->engines[0])->scm_mount);
	return d_file_is_absent(superblock);
}

/** A server formats only at its start. So it has to start again if an earlier run of the command left it without a format. */
static int
stop_unformatted_server(struct setup *s)
{
	return s->cfg->engines_count == 1 && lacks_superblock(s) ? ctl_service_stop(CTL_SERVICE_SERVER, s->why) : 0;
}

static int
enter_service(struct setup *s)
{
	const char *iface = cli_get(s->cli, "iface");
	int         rc;

	if (iface != NULL && strcmp(iface, s->cfg->engines[0].fabric_iface) != 0)
		return CTL_FAIL(s->why, -DER_EXIST,
				"this host already uses the interface %s; leave out --iface, or edit " CONFIG_PATH,
				s->cfg->engines[0].fabric_iface);
	if (strcmp(s->cfg->fabric_security, "none") == 0)
		fprintf(stderr, "WARNING: " SERVER_UNAUTHENTICATED_WARNING "\n");
	rc = write_client_configs(s);
	if (rc == 0)
		rc = stop_unformatted_server(s);
	if (rc == 0)
		rc = ctl_service_start(CTL_SERVICE_SERVER, s->why);
	if (rc == 0)
		rc = ctl_service_start(CTL_SERVICE_AGENT, s->why);
	return rc != 0 ? rc : await_engines(s);
}

static int
run_setup(struct cli *cli, int (*steps)(struct setup *s))
{
	struct setup s = {
		.cli = cli,
		.wanted = {.config = CONFIG_PATH, .storage = cli_get(cli, "storage"), .size = cli_get(cli, "size")},
	};
	int rc, code = cli_get_number(cli, "replace", 0, NO_RANK - 1, &s.replaced_rank);

	if (code != CLI_OK)
		return code;
	if (cli_has(cli, "replace") && cli_has(cli, "keep-data"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"--replace needs blank disks; with --keep-data, the disks tell the rank");
	if (cli_has(cli, "force") && cli_has(cli, "keep-data"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--force applies only to --replace; see `daos_server import --help`");
	s.result = json_object();
	rc = steps(&s);
	if (rc != 0)
		code = cli_fail(cli, CLI_FAILED, rc, "%s", s.why);
	else if (cli->json)
		code = cli_json_out(cli, json_incref(s.result), NULL, 0);
	json_decref(s.result);
	ctl_http_close(s.http);
	server_scan_free(&s.scan);
	server_config_free(s.cfg);
	return code;
}

/* ---- init ---- */

/** Chooses the interface, and returns the address of this server on it. */
static int
choose_address(struct setup *s, uint32_t port, char addr[CTL_ADDR_TEXT])
{
	char ip[INET6_ADDRSTRLEN];
	int  rc = server_iface_choose(cli_get(s->cli, "iface"), NULL, &s->iface, s->why);

	if (rc == 0)
		ctl_addr_text(ctl_ip_text(&s->iface.addr, ip, sizeof(ip)), port, addr, CTL_ADDR_TEXT);
	return rc;
}

static int
check_may_issue(struct setup *s)
{
	if (access(CTL_CA_CERT, F_OK) != 0 || access(CTL_CERTS "/daosCA.key", F_OK) == 0)
		return 0;
	return CTL_FAIL(s->why, -DER_EXIST,
			"this host has the certificates of a system already. `daos_server join` adds its storage to that "
			"system. For a new system, move " CTL_ETC " away");
}

static int
create_system(struct setup *s)
{
	char addr[CTL_ADDR_TEXT];
	int  rc = choose_address(s, CTL_PORT_DEFAULT, addr);

	if (rc == 0)
		rc = check_may_issue(s);
	if (rc != 0)
		return rc;
	s->wanted.iface = s->iface.name;
	s->wanted.system = json_pack("{s:s, s:[s], s:b, s:s, s:s}", "name", CTL_SYS_DEFAULT, "mgmt_svc_replicas", addr,
				     "mgmt_svc_spread", true, "provider", "ofi+tcp", "fabric_security", "signed");
	rc = s->wanted.system != NULL ? prepare_config(s) : CTL_FAIL(s->why, -DER_NOMEM, "out of memory");
	json_decref(s->wanted.system);
	return rc;
}

/** A system of daos_quickstart moves from the loopback interface to the network. Any other generated system stays as it is. */
static int
open_system(struct setup *s)
{
	char addr[CTL_ADDR_TEXT], *text = NULL;
	int  rc = prepare_config(s);

	if (rc != 0 || strcmp(s->cfg->engines[0].fabric_iface, "lo") != 0)
		return rc;
	if (s->cfg->ca_key == NULL && access(CTL_CERTS "/daosCA.key", R_OK) != 0)
		return CTL_FAIL(s->why, -DER_NO_CERT,
				"tokens need the key of the certificate authority: put daosCA.key back into " CTL_CERTS);
	rc = choose_address(s, s->cfg->port, addr);
	if (rc == 0)
		rc = server_auto_networked_text(CONFIG_PATH, s->iface.name, addr, &text, s->why);
	if (rc == 0)
		rc = ctl_service_stop(CTL_SERVICE_SERVER, s->why);
	if (rc == 0)
		rc = ctl_new_file_write(CONFIG_PATH, 0644, text, s->why, sizeof(s->why));
	free(text);
	return rc != 0 ? rc : load_config(s);
}

static int
create_token(struct setup *s, enum ctl_token_role role, const char *key)
{
	json_t *response = NULL;
	int     rc = call_server(s, "token/create", json_pack("{s:s}", "role", ctl_token_role_names[role]), &response);

	if (rc == 0)
		json_object_set(s->result, key, json_object_get(response, "token"));
	json_decref(response);
	return rc;
}

/** A new system needs a format, also if the configuration remains from an earlier one. */
static int
found_system(struct setup *s)
{
	char db[4200];
	int  rc = server_ms_found(s->cfg, s->why);

	snprintf(db, sizeof(db), "%s/daos_system.json", server_db_dir(s->cfg));
	if (rc != 0 || d_file_is_absent(db) || !lacks_superblock(s))
		return rc;
	return server_format_order_give(CONFIG_PATH, s->why, sizeof(s->why));
}

static int
init_steps(struct setup *s)
{
	int rc;

	if (cli_has(s->cli, "replace"))
		return CTL_FAIL(s->why, -DER_INVAL, "--replace applies only to `daos_server join`");
	if (geteuid() != 0)
		return CTL_FAIL(s->why, -DER_NO_PERM, "run this command as root");
	rc = d_file_is_absent(CONFIG_PATH) ? create_system(s) : open_system(s);
	if (rc == 0)
		rc = found_system(s);
	if (rc == 0)
		rc = enter_service(s);
	if (rc == 0)
		rc = create_token(s, CTL_TOKEN_STORAGE, "storage_token");
	if (rc == 0)
		rc = create_token(s, CTL_TOKEN_CLIENT, "client_token");
	if (rc == 0 && !s->cli->json)
		printf("\nOn each further storage host, run:\n  daos_server join '%s' --storage DISK\n"
		       "\nOn each client host, run:\n  daos_agent join '%s'\n"
		       "\nKeep the tokens secret. They are valid for 24 hours, and `dmg token create` prints new ones.\n",
		       db_str(s->result, "storage_token"), db_str(s->result, "client_token"));
	return rc;
}

int
server_run_init(struct cli *cli)
{
	return cli_has(cli, "keep-data") ? server_run_import(cli) : run_setup(cli, init_steps);
}

/* ---- join ---- */

/** Mistakes in the options are found before the system issues anything. */
static int
enroll_host(struct setup *s, struct ctl_join *join)
{
	int rc = server_auto_check_unused(&s->wanted, s->why, sizeof(s->why));

	if (rc == 0)
		rc = server_iface_choose(cli_get(s->cli, "iface"), join->token.hosts[0], &s->iface, s->why);
	if (rc == 0)
		rc = ctl_join_enroll(join, s->why);
	if (rc == 0 && !json_is_object(json_object_get(join->reply, "system")))
		rc = CTL_FAIL(s->why, -DER_PROTO, "the reply of the server lacks the settings of the system");
	if (rc == 0) /* a client that becomes a storage host gets a new key for its agent */
		rc = ctl_service_stop(CTL_SERVICE_AGENT, s->why);
	s->wanted.iface = s->iface.name;
	s->wanted.system = json_object_get(join->reply, "system");
	return rc != 0 ? rc : ctl_join_store(join, s->why);
}

/** Has the system database as many replicas as the hosts in service allow? */
static bool
has_spread(struct setup *s, size_t *ret_replica_nr)
{
	json_t *system = NULL, *replicas = NULL, *hosts = json_object(), *member;
	bool    known =
		call_server(s, "system/query", NULL, &system) == 0 && call_server(s, "system/get-replicas", NULL, &replicas) == 0;
	size_t i, host_nr, nr = json_array_size(json_object_get(replicas, "replicas"));

	json_array_foreach(json_object_get(system, "members"), i, member)
		if (strcasecmp(db_str(member, "state"), "joined") == 0)
			json_object_set_new(hosts, db_str(member, "addr"), json_true());
	json_array_foreach(json_object_get(system, "members"), i, member) /* the hosts of an import join at the same time */
		if (s->scan.engines != NULL && (strcmp(db_str(member, "info"), SERVER_IMPORT_ARRIVED) == 0 ||
						strcasecmp(db_str(member, "state"), "joining") == 0))
			known = false;
	host_nr = json_object_size(hosts);
	json_decref(hosts);
	json_decref(system);
	json_decref(replicas);
	*ret_replica_nr = nr;
	return known && nr % 2 == 1 && (nr == SERVER_REPLICAS_MAX || nr + 2 > host_nr);
}

/** When the command returns, the system shall survive what its number of hosts promises. */
static int
await_spread(struct setup *s)
{
	uint64_t end_ns = plat_now_ns() + SPREAD_S * NSEC_PER_SEC;
	size_t   replica_nr;

	while (!has_spread(s, &replica_nr)) {
		if (plat_now_ns() > end_ns)
			return CTL_FAIL(s->why, -DER_TIMEDOUT,
					"this host has joined, but the system database has not spread within %d s; check that all "
					"storage hosts reach each other's port %u",
					SPREAD_S, s->cfg->port);
		usleep(SPREAD_POLL_US);
	}
	if (!s->cli->json && replica_nr == 1)
		printf("The system database is on one host. It spreads when a third storage host joins.\n");
	else if (!s->cli->json)
		printf("The system database is on %zu hosts.\n", replica_nr);
	return 0;
}

/** The keys of the replaced host shall not work when the command returns. An earlier release does not know the method. */
static void
await_revocation(struct setup *s)
{
	json_t *progress = NULL;

	while (call_server(s, "key/progress", NULL, &progress) == 0 && db_str(progress, "waits_for")[0] != '\0') {
		json_decref(progress);
		progress = NULL;
		usleep(SPREAD_POLL_US);
	}
	if (progress == NULL || json_object_get(progress, "keys_pending") != NULL ||
	    json_object_get(progress, "keys_exposed") != NULL)
		fprintf(stderr, "WARNING: keys of a former host may still work; see `dmg status`\n");
	json_decref(progress);
}

static int
join_steps(struct setup *s)
{
	struct ctl_join join;
	int             rc = ctl_join_begin(&join, cli_arg(s->cli, 0), CTL_TOKEN_STORAGE, CONFIG_PATH, s->why);

	if (rc == 0 && d_file_is_absent(CONFIG_PATH))
		rc = enroll_host(s, &join);
	if (rc == 0)
		rc = prepare_config(s);
	if (rc == 0)
		rc = server_keys_store(s->cfg, json_object_get(join.reply, "keys"), s->why);
	ctl_join_free(&join);
	if (rc == 0)
		rc = server_rank_claim_drop(s->cfg, s->why);
	if (rc == 0 && cli_has(s->cli, "replace"))
		rc = server_replace_ask(s->cfg, s->replaced_rank, cli_has(s->cli, "force"), s->why);
	if (rc == 0 && cli_has(s->cli, "replace") && lacks_superblock(s))
		rc = server_format_order_give(CONFIG_PATH, s->why, sizeof(s->why));
	if (rc == 0)
		rc = enter_service(s);
	if (rc == 0 && cli_has(s->cli, "replace"))
		await_revocation(s);
	return rc == 0 && s->cfg->ms_spread ? await_spread(s) : rc;
}

int
server_run_join(struct cli *cli)
{
	return cli_has(cli, "keep-data") ? server_run_import(cli) : run_setup(cli, join_steps);
}

/* ---- import ---- */

static int
find_disks(struct setup *s)
{
	const char *places = cli_get(s->cli, "storage");
	int         rc = server_scan_places(&s->scan, places != NULL ? places : SERVER_SCAN_PLACES, s->why);

	if (rc == 0)
		rc = server_scan_finish(&s->scan, s->why);
	if (rc == 0 && !cli_has(s->cli, "missing-disks"))
		rc = server_scan_check_whole(&s->scan, s->why);
	s->wanted.imported = s->scan.engines;
	return rc;
}

/** This spares a detour. What prevents a second system is that no engine joins before all have come (server_import.h). */
static int
check_system_is_down(struct setup *s, const json_t *db)
{
	json_t          *members = json_object_get(db, "members");
	struct ctl_http *http;
	int              rc = ctl_http_open_anonymous(NULL, CALL_TIMEOUT_S, &http);

	if (rc != 0)
		return CTL_FAIL(s->why, rc, "out of memory");
	ctl_http_set_timeout(http, OLD_HOST_MS, 3 * OLD_HOST_MS);
	for (size_t i = 0; i < MIN_OF(json_array_size(members), OLD_HOSTS_MAX) && rc == 0; i++) {
		const char *addr = db_str(json_array_get(members, i), "addr");
		json_t     *reply = NULL;

		if (ctl_http_call(http, addr, CTL_PORT_DEFAULT, "join/authority", NULL, &reply, s->why, sizeof(s->why)) == 0)
			rc = CTL_FAIL(
				s->why, -DER_ALREADY,
				"a server runs at %s, where this system had a host, so nothing was changed. Run `dmg token create "
				"storage` there, and `daos_server import TOKEN` here. If the system database is lost, first run "
				"`daos_server ms recover` there. If that server belongs to another system, add --force",
				addr);
		json_decref(reply);
	}
	ctl_http_close(http);
	return rc;
}

/** An import puts the system on the network. One that only its own host could reach must not be open to everybody then. */
static const char *
imported_security(const json_t *db, const json_t *engine)
{
	const char *level = db_str(engine, "fabric_security");
	const char *uri = db_str(json_array_get(json_object_get(db, "members"), 0), "uri");
	bool        was_local = strstr(uri, "://127.") != NULL || strstr(uri, "://[::1]") != NULL;

	return was_local && strcmp(level, "none") == 0 ? "signed" : level;
}

/** Gives this host the system database from its disks. The caller frees @ret_settings. */
static int
import_system(struct setup *s, json_t **ret_settings)
{
	json_t     *db = json_object_get(s->scan.newest, "db"), *engine = json_object_get(s->scan.newest, "engine");
	const char *provider = db_str(engine, "provider");
	char        addr[CTL_ADDR_TEXT];
	int         rc;

	if (db == NULL)
		return CTL_FAIL(
			s->why, -DER_NONEXIST,
			"these disks have no copy of the system database, because only an earlier release has used them. Import "
			"them with a token of another host, or restore " CTL_ETC " and daos_system.json from a backup");
	rc = server_auto_check_unused(&s->wanted, s->why, sizeof(s->why));
	if (rc == 0)
		rc = check_may_issue(s);
	if (rc == 0)
		rc = choose_address(s, (uint32_t)db_int(engine, "port"), addr);
	if (rc == 0 && !cli_has(s->cli, "force"))
		rc = check_system_is_down(s, db);
	if (rc != 0)
		return rc;
	*ret_settings = json_pack("{s:s, s:[s], s:b, s:i, s:s%, s:s}", "name", db_str(db, "system"), "mgmt_svc_replicas", addr,
				  "mgmt_svc_spread", true, "port", (int)db_int(engine, "port"), "provider", provider,
				  strcspn(provider, ","), "fabric_security", imported_security(db, engine));
	if (*ret_settings == NULL)
		return CTL_FAIL(s->why, -DER_NOMEM, "out of memory");
	s->wanted.iface = s->iface.name;
	s->wanted.system = *ret_settings;
	return server_ms_import(db, SERVER_AUTO_STATE "/engine0", s->why);
}

static bool
is_configured(const struct server_config *cfg, const struct scan_engine *engine)
{
	struct stat found, listed;

	for (const struct scan_disk *disk = engine->disks; disk != NULL; disk = disk->next)
		for (const struct server_engine_config *e = cfg->engines; e < cfg->engines + cfg->engines_count; e++)
			for (const struct server_tier *tier = e->storage; tier < e->storage + e->storage_count; tier++)
				for (uint32_t i = 0; i < tier->bdev_list_count; i++)
					if (stat(disk->path, &found) == 0 && stat(tier->bdev_list[i], &listed) == 0 &&
					    found.st_dev == listed.st_dev && found.st_ino == listed.st_ino)
						return true;
	return false;
}

/** The configuration of this host is kept, so the disks of any further engine would stay unused. */
static int
check_no_further_engine(struct setup *s)
{
	struct server_scan    scan = {0};
	struct server_config *cfg = NULL;
	char                  ignored[CTL_WHY_BYTES];
	int                   rc = 0;

	if (server_config_load(CONFIG_PATH, &cfg, ignored, sizeof(ignored)) == 0 &&
	    server_scan_places(&scan, cli_get(s->cli, "storage") ?: SERVER_SCAN_PLACES, ignored) == 0 &&
	    server_scan_finish(&scan, ignored) != -DER_NONEXIST)
		for (const struct scan_engine *engine = scan.engines; engine != NULL && rc == 0; engine = engine->next)
			if (!is_configured(cfg, engine))
				rc = CTL_FAIL(s->why, -DER_EXIST,
					      "%s belongs to an engine that " CONFIG_PATH " lacks, so nothing was imported. "
					      "Add an engine with its disks there, run `daos_server storage recover`, and "
					      "restart daos_server. Or import them on a host without a configuration",
					      engine->disks->path);
	server_scan_free(&scan);
	server_config_free(cfg);
	return rc;
}

/** A configuration that exists is kept. @token may be NULL. */
static int
configure_from_disks(struct setup *s, const char *token)
{
	struct ctl_join join = {0};
	json_t         *settings = NULL;
	int             rc = token != NULL ? ctl_join_begin(&join, token, CTL_TOKEN_STORAGE, CONFIG_PATH, s->why) : 0;

	s->wanted.storage = NULL;
	if (rc == 0 && d_file_is_absent(CONFIG_PATH)) {
		rc = find_disks(s);
		if (rc == 0)
			rc = token != NULL ? enroll_host(s, &join) : import_system(s, &settings);
		json_object_set(s->wanted.system, "fault_path",
				json_object_get(json_object_get(s->scan.newest, "engine"), "fault_path"));
	} else if (rc == 0) {
		s->wanted.storage = cli_get(s->cli, "storage");
		rc = cli_has(s->cli, "missing-hosts") ? 0 : check_no_further_engine(s);
	}
	if (rc == 0)
		rc = prepare_config(s);
	if (rc == 0)
		rc = server_keys_store(s->cfg, json_object_get(join.reply, "keys"), s->why);
	json_decref(settings);
	ctl_join_free(&join);
	return rc;
}

/** The engines of this host may have waited only for each other. Errors: INPROGRESS */
static int
await_imported_engines(struct setup *s)
{
	json_t *response = NULL;
	int     rc = cli_has(s->cli, "missing-hosts") ? call_server(s, "system/finish-import", NULL, &response) : 0;

	json_decref(response);
	return rc != 0 ? rc : await_engines(s);
}

static int
print_next_steps(struct setup *s)
{
	int rc = create_token(s, CTL_TOKEN_STORAGE, "storage_token");

	if (rc == 0)
		rc = create_token(s, CTL_TOKEN_CLIENT, "client_token");
	if (rc != 0 || s->cli->json)
		return rc;
	if (json_object_get(s->result, "waits_for") != NULL)
		printf("\nOn each further storage host, run:\n  daos_server import '%s'\n"
		       "If the disks of a host are lost, run this after all others:\n  daos_server import --missing-hosts\n",
		       db_str(s->result, "storage_token"));
	printf("\nOn each client host with the former certificates, move " CTL_ETC " away, and run:\n  daos_agent join '%s'\n",
	       db_str(s->result, "client_token"));
	return 0;
}

static int
import_steps(struct setup *s)
{
	const char *token = cli_arg(s->cli, 0);
	unsigned    flags = token != NULL ? RECOVER_JOINS : 0;
	int         rc;

	if (geteuid() != 0)
		return CTL_FAIL(s->why, -DER_NO_PERM, "run this command as root");
	if (s->wanted.size != NULL)
		return CTL_FAIL(s->why, -DER_INVAL, "disks with data keep their size; leave out --size");
	rc = configure_from_disks(s, token);
	if (s->scan.engines != NULL || cli_has(s->cli, "missing-disks")) /* find_disks() has judged what is missing */
		flags |= RECOVER_MAY_LACK_DISKS;
	if (rc == 0)
		rc = stop_unformatted_server(s);
	if (rc == 0)
		rc = server_storage_recover(s->cfg, flags, NULL, s->why);
	if (rc == 0)
		rc = enter_service(s);
	if (rc == -DER_INPROGRESS)
		rc = await_imported_engines(s);
	if (rc == 0 && s->cfg->ms_spread)
		rc = await_spread(s);
	if (rc == -DER_INPROGRESS) {
		json_object_set_new(s->result, "waits_for", json_string(s->why + strlen(SERVER_IMPORT_WAITS " ")));
		if (!s->cli->json)
			printf("This host is ready. The pools stay closed while %s.\n", s->why);
		rc = 0;
	}
	return rc == 0 && token == NULL && s->scan.engines != NULL ? print_next_steps(s) : rc;
}

int
server_run_import(struct cli *cli)
{
	return run_setup(cli, import_steps);
}
