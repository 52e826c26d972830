/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_server ms: the system database, while no server runs. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <netinet/in.h>
#include <unistd.h>

#include "cli/cli_text.h"
#include "control/common/ctl_dir.h"
#include "control/common/ctl_why.h"
#include "control/server/keys/ms_trust.h"
#include "control/server/keys/server_keys.h"
#include "control/server/pools/server_arbiter.h"
#include "control/server/setup/server_import.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_db_copy.h"
#include "control/server/host/server_host_cmd.h"
#include "control/server/sysdb/server_log.h"
#include "control/server/sysdb/server_own_system.h"
#include "control/server/sysdb/server_replica_set.h"
#include "control/server/sysdb/server_replicas.h"
#include "platform/platform.h"

/** Counts a port as open if it cannot be tried. */
static bool
is_open(const void *addr, socklen_t addr_bytes)
{
	int  fd = socket(((const struct sockaddr *)addr)->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	bool listens = fd < 0 || connect(fd, addr, addr_bytes) == 0;

	if (fd >= 0)
		close(fd);
	return listens;
}

/** A server that runs has its own copy, and would write it over ours. */
static int
check_stopped(struct cli *cli, const struct server_config *cfg)
{
	struct sockaddr_in at = {
		.sin_family = AF_INET, .sin_port = htons((uint16_t)cfg->port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct sockaddr_storage of_iface;

	if (is_open(&at, sizeof(at)) || (cfg->control_iface != NULL && server_listen_addr(cfg, cfg->port, &of_iface) == 0 &&
					 is_open(&of_iface, sizeof(of_iface))))
		return cli_fail(cli, CLI_FAILED, -DER_BUSY, "daos_server is running on this host: stop it first, on all hosts");
	return CLI_OK;
}

/** The database of a file: without what replicas add to it. */
struct copy {
	struct server_log log;
	json_t           *db; /**< borrowed */
	bool              replicated;
	bool              is_copy; /**< it is the copy of a host that is not in mgmt_svc_replicas */
};

/** Errors: as server_file_read(); release it whatever comes back. */
static int
copy_read(struct copy *c, const char *path, char *errors, size_t errors_bytes)
{
	int rc = server_log_read(&c->log, path, errors, errors_bytes);

	c->replicated = rc == 0;
	c->db = server_log_newest(&c->log);
	return rc == -DER_UNINIT ? 0 : rc;
}

static json_t *
replica_names(const struct copy *c)
{
	struct replica_set set;

	if (replica_set_decode(json_object_get(c->db, SERVER_DB_REPLICA_SET), &set) == 0)
		return replica_set_names(&set);
	return json_incref(c->log.replicas);
}

/** Will the server tell the other hosts of a recovery, so that their files need no change? */
static bool
announces_itself(const struct copy *c, const struct server_config *cfg)
{
	return cfg->ms_spread || json_object_get(c->db, SERVER_DB_REPLICA_SET) != NULL;
}

static json_t *
describe(const struct copy *c, const char *path)
{
	const json_t *db = c->db;
	json_t       *pools = json_array(), *p, *m;
	uint32_t      nr = (uint32_t)json_array_size(json_object_get(db, "members")), *ranks = calloc(nr + 1, sizeof(*ranks));
	char         *text;
	size_t        i;

	json_array_foreach(json_object_get(db, "members"), i, m)
		if (ranks != NULL)
			ranks[i] = (uint32_t)db_int(m, "rank");
	json_array_foreach(json_object_get(db, "pools"), i, p)
		json_array_append(pools, json_object_get(p, db_str(p, "label")[0] != '\0' ? "label" : "uuid"));
	text = ranks != NULL ? text_ranks(ranks, nr) : NULL;
	free(ranks);
	p = json_pack("{s:s, s:s, s:I, s:I, s:s, s:o}", "path", path, "system", db_str(db, "system"), "version",
		      (json_int_t)db_int(db, "version"), "map_version", (json_int_t)db_int(db, "map_version"), "ranks",
		      text != NULL ? text : "", "pools", pools);
	free(text);
	if (c->replicated) {
		json_object_set_new(p, "replicas", replica_names(c));
		json_object_set_new(p, "last_index", json_integer((json_int_t)c->log.snap.index + (json_int_t)c->log.nr));
	}
	return p;
}

static int
print(struct cli *cli, const char *title, const char *path, const struct copy *c)
{
	json_t *doc = describe(c, path), *pool;
	char    names[2000];
	size_t  i;

	if (cli->json)
		return cli_json_out(cli, doc, NULL, 0) == 0 ? CLI_OK : CLI_FAILED;
	printf("%s\n  Path: %s\n  System: %s\n  DB Version: %lld\n  Map Version: %lld\n  System Ranks: %s\n  System Pools: ", title,
	       path, db_str(doc, "system"), (long long)db_int(doc, "version"), (long long)db_int(doc, "map_version"),
	       db_str(doc, "ranks"));
	json_array_foreach(json_object_get(doc, "pools"), i, pool)
		printf("%s%s", i > 0 ? "," : "", json_string_value(pool));
	putchar('\n');
	if (c->replicated)
		printf("  Replicas: %s\n  Last Index: %llu\n",
		       server_names_text(json_object_get(doc, "replicas"), names, sizeof(names)),
		       (unsigned long long)db_int(doc, "last_index"));
	json_decref(doc);
	return CLI_OK;
}

static void
db_path(const struct server_config *cfg, char *buf, size_t bytes)
{
	snprintf(buf, bytes, "%s/daos_system.json", server_db_dir(cfg));
}

/** A file can be left from a system that was erased. Its versions then say nothing. */
static bool
is_preferred(const struct server_config *cfg, const json_t *copy, const json_t *db)
{
	bool is_copy_own = server_own_system_is(cfg, copy);

	return is_copy_own != server_own_system_is(cfg, db) && db != NULL ? is_copy_own : server_db_is_newer(copy, db);
}

/** Reads the newer of this host's database and its copy. @ret_path names that file. Errors: as copy_read() of the database. */
static int
newest_read(struct copy *c, const struct server_config *cfg, char ret_path[4200], char *errors, size_t errors_bytes)
{
	struct copy kept = {0};
	char        path[4200], kept_errors[4600];
	int         rc, kept_rc;

	db_path(cfg, ret_path, 4200);
	rc = copy_read(c, ret_path, errors, errors_bytes);
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	snprintf(path, sizeof(path), "%s/" SERVER_DB_COPY_NAME, server_db_dir(cfg));
	kept_rc = copy_read(&kept, path, kept_errors, sizeof(kept_errors));
	if (kept_rc == -DER_IO) /* it may be the newer one */
		snprintf(errors, errors_bytes, "%s", kept_errors);
	if (kept_rc != 0 || !is_preferred(cfg, kept.db, rc == 0 ? c->db : NULL)) {
		server_log_free(&kept.log);
		return kept_rc == -DER_IO ? kept_rc : rc;
	}
	server_log_free(&c->log);
	*c = kept;
	c->is_copy = true;
	strcpy(ret_path, path);
	return 0;
}

/** Writes @from as the database in @dir. The stamp tells the hosts that return with an older database that theirs is superseded. */
static int
write_db(json_t *from, void (*prepare)(struct ms_db *draft), const char *dir, char ret_path[4200])
{
	const struct ms_db *old, *keys;
	struct ms_db       *draft;
	json_t             *doc = NULL;
	int                 rc = ms_db_decode(from, &old, NULL);

	snprintf(ret_path, 4200, "%s/daos_system.json", dir);
	if (rc != 0)
		return rc;
	if (server_keys_read(dir, &keys) == -DER_IO) { /* The older database would admit revoked keys again. */
		ms_db_release(old);
		return -DER_IO;
	}
	draft = ms_db_draft(old);
	if (draft != NULL) {
		prepare(draft);
		if (keys != NULL && strcmp(keys->uuid, old->uuid) == 0 && server_db_is_newer(keys->stored, from))
			ms_trust_carry_over(draft, keys);
		else if (draft->trust.authority != NULL)
			draft->trust.learning = !draft->trust.closed; /* clients may have joined since */
		draft->recovered_at = MAX_OF(plat_realtime_ns() / NSEC_PER_SEC, old->recovered_at + 1);
		draft->wanted = NULL;
		doc = ms_db_encode(draft);
	}
	rc = ctl_dirs_make(dir, 0700) == 0 ? server_file_replace(ret_path, doc) : -DER_NO_PERM;
	json_decref(doc);
	ms_db_release(draft);
	ms_db_release(keys);
	ms_db_release(old);
	return rc;
}

static int
install_db(struct copy *c, const struct server_config *cfg, char ret_path[4200])
{
	c->replicated = false;
	return write_db(c->db, arbiter_forget_mirrors, server_db_dir(cfg), ret_path);
}

int
server_ms_import(json_t *copy, const char *dir, char *why)
{
	char path[4200];
	int  rc = write_db(copy, server_import_begin, dir, path);

	return rc == 0 ? 0 : CTL_FAIL(why, rc, "%s cannot be written: %s", path, d_errdesc(rc));
}

static int
check_no_leader(struct cli *cli, const struct server_config *cfg, const json_t *doc)
{
	char addr[300];

	if (!server_db_find_leader(cfg, doc, addr, sizeof(addr)))
		return CLI_OK;
	return cli_fail(cli, CLI_FAILED, -DER_ALREADY,
			"the management service still answers at %s, so nothing was changed. To move the database, run "
			"`dmg system set-replicas`",
			addr);
}

static bool
consent(struct cli *cli, const char *question)
{
	char answer[16];

	if (cli_has(cli, "force"))
		return true;
	fprintf(stderr, "%s\nContinue? (yes/no) ", question);
	return fgets(answer, sizeof(answer), stdin) != NULL && strncasecmp(answer, "yes", 3) == 0;
}

/** What is to be done on the other hosts, when there are any. */
static void
say_others(const struct cli *cli, const struct copy *c, const struct server_config *cfg)
{
	char path[4200];

	db_path(cfg, path, sizeof(path));
	if (announces_itself(c, cfg) && !cli->json)
		printf("Start daos_server on this host before you start it on the others.\n");
	if (cfg->ms_replicas_count > 1 && !announces_itself(c, cfg) && !cli->json)
		printf("Move %s away on the other hosts in mgmt_svc_replicas, then start all servers. They will copy the database "
		       "from this host.\n",
		       path);
}

/** This host's database cannot be read. */
static int
no_db(struct cli *cli, int err, const char *path, const char *errors)
{
	if (err == -DER_NONEXIST)
		return cli_fail(cli, CLI_FAILED, err,
				"%s does not exist: this host has no system database. The hosts in mgmt_svc_replicas have it",
				path);
	if (err == -DER_IO)
		return cli_fail(cli, CLI_FAILED, err, "%s. It may be intact: check your permissions and the disk", errors);
	return cli_fail(cli, CLI_FAILED, err, "%s; restore a backup with `daos_server ms restore --path`", errors);
}

static int
run_status(struct cli *cli)
{
	struct server_config *cfg = NULL;
	struct copy           c = {0};
	char                  path[4200], errors[4600] = "";
	int                   err, rc = server_cmd_config(cli, &cfg);

	if (rc == CLI_OK) {
		err = newest_read(&c, cfg, path, errors, sizeof(errors));
		rc = err != 0 ? no_db(cli, err, path, errors) : print(cli, "Management Service DB status:", path, &c);
	}
	server_log_free(&c.log);
	server_config_free(cfg);
	return rc;
}

/** What this host has is right from here on: it has to be sound, and belongs to no other replicas. */
static int
run_recover(struct cli *cli)
{
	struct server_config *cfg = NULL;
	struct copy           c = {0};
	char                  path[4200], errors[4600] = "";
	int                   err, rc = server_cmd_config(cli, &cfg);

	if (rc == CLI_OK)
		rc = check_stopped(cli, cfg);
	if (rc == CLI_OK) {
		err = newest_read(&c, cfg, path, errors, sizeof(errors));
		rc = err != 0 ? no_db(cli, err, path, errors) : check_no_leader(cli, cfg, c.db);
	}
	if (rc == CLI_OK && (c.replicated || c.is_copy) &&
	    !consent(cli, "The system will continue with the database of this host. Changes that only other hosts have will be "
			  "lost, so choose the host where `ms status` shows the highest Last Index."))
		rc = cli_fail(cli, CLI_FAILED, -DER_CANCELED, "nothing was changed");
	if (rc == CLI_OK && (err = install_db(&c, cfg, path)) != 0)
		rc = cli_fail(cli, CLI_FAILED, err, "%s cannot be written: %s", path, d_errdesc(err));
	if (rc == CLI_OK) {
		rc = print(cli, "The system database is intact; start the servers.", path, &c);
		if (c.is_copy && !announces_itself(&c, cfg) && !cli->json)
			printf("Before you start them, name this host in mgmt_svc_replicas on all servers, and in access_points on "
			       "all agents.\n");
		say_others(cli, &c, cfg);
	}
	server_log_free(&c.log);
	server_config_free(cfg);
	return rc;
}

static int
run_restore(struct cli *cli)
{
	const char           *from = cli_get(cli, "path");
	struct server_config *cfg = NULL;
	struct copy           c = {0};
	char                  path[4200], errors[4600] = "";
	int                   err, rc = server_cmd_config(cli, &cfg);

	if (rc == CLI_OK)
		rc = check_stopped(cli, cfg);
	if (rc == CLI_OK && (err = copy_read(&c, from, errors, sizeof(errors))) != 0)
		rc = cli_fail(cli, CLI_FAILED, err, "%s", err == -DER_NONEXIST ? "there is no such file" : errors);
	if (rc == CLI_OK && strcmp(db_str(c.db, "system"), cfg->name) != 0)
		rc = cli_fail(cli, CLI_FAILED, -DER_MISMATCH, "%s belongs to system '%s', but the configuration names '%s'", from,
			      db_str(c.db, "system"), cfg->name);
	if (rc == CLI_OK && !consent(cli, "This replaces the system database of this host. Ranks and pools that are not in the "
					  "backup will no longer be known."))
		rc = cli_fail(cli, CLI_FAILED, -DER_CANCELED, "nothing was changed");
	if (rc == CLI_OK) {
		err = install_db(&c, cfg, path);
		rc = err != 0 ? cli_fail(cli, CLI_FAILED, err, "%s cannot be written: %s", path, d_errdesc(err))
			      : print(cli, "Successfully restored management service", path, &c);
		if (err == 0)
			say_others(cli, &c, cfg);
	}
	server_log_free(&c.log);
	server_config_free(cfg);
	return rc;
}

static const struct cli_opt status_opts[] = {
	{"config", 'o', CLI_VALUE, "PATH", "configuration file (default " CONFIG_PATH ")"},
	{"ignore-config", 0, CLI_FLAG, NULL, "", .hidden = true},
	{0},
};
static const struct cli_opt recover_opts[] = {
	{"config", 'o', CLI_VALUE, "PATH", "configuration file (default " CONFIG_PATH ")"},
	{"force", 'f', CLI_FLAG, NULL, "do not ask for confirmation"},
	{"ignore-config", 0, CLI_FLAG, NULL, "", .hidden = true},
	{0},
};
static const struct cli_opt restore_opts[] = {
	{"path", 'p', CLI_VALUE, "PATH", "backup of daos_system.json", .required = true},
	{"config", 'o', CLI_VALUE, "PATH", "configuration file (default " CONFIG_PATH ")"},
	{"force", 'f', CLI_FLAG, NULL, "do not ask for confirmation"},
	{"ignore-config", 0, CLI_FLAG, NULL, "", .hidden = true},
	{0},
};

const struct cli_cmd server_ms_cmds[] = {
	{"status", NULL, "Show the ranks and pools in this host's system database", .opts = status_opts, .run = run_status},
	{"recover", NULL, "Continue with this host's replica or copy of the system database after the quorum is lost",
	 .opts = recover_opts, .run = run_recover},
	{"restore", NULL, "Restore the system database from a backup", .opts = restore_opts, .run = run_restore},
	{0},
};
