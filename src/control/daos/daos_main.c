/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos: the user's command. A client like any other: it uses the public API alone. */
#include <daos_uns.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/errno_map.h"
#include "base/util.h"
#include "control/daos/daos_cli.h"
#include "control/daos/daos_fault_cmd.h"
#include "control/daos/daos_health_cmd.h"
#include "control/daos/daos_place.h"
#include "control/daos/daos_unfinished.h"

static struct daos_cli *
state(struct cli *cli)
{
	return cli->data;
}

const char *
uuid_text(const uuid_t uuid, char buf[37])
{
	uuid_unparse_lower(uuid, buf);
	return buf;
}

int
daos_cli_error(struct cli *cli, const char *what, const char *name, int rc)
{
	const char *hint = "";

	if (rc == -DER_AGENT_COMM)
		hint = "; is daos_agent running on this machine?";
	else if (rc == -DER_BAD_CERT || rc == -DER_NO_CERT)
		hint = "; the certificate of this host's daos_agent, or of a server, has expired or belongs to another system: see "
		       "their logs";
	else if (rc == -DER_UNREACH || rc == -DER_TIMEDOUT)
		hint = "; the engines that serve it are not responding: check them with `dmg system query -v`";
	else if (rc == -DER_OOG)
		hint = "; the ranks that host its service are not running: check them with `dmg system query -v`";
	else if (rc == -DER_NOTREPLICA)
		hint = "; its service replicas are lost: a device may be faulty, see `dmg storage query list-devices`";
	else if (rc == -DER_IO || rc == -DER_NVME_IO)
		hint = "; a device may be faulty, see `dmg storage query list-devices`";
	else if (rc == -DER_NO_PERM)
		hint = "; check the access control list (get-acl) and, for an encrypted container, DAOS_KEY_FILE; "
		       "a follower's copy is read-only until it is promoted";
	else if (rc == -DER_CONT_DESTROYING)
		hint = "; an attempt to destroy it did not finish, and may have erased a part of its data: "
		       "run `daos container destroy` again";
	else if (rc == -DER_BUSY)
		hint = "; it is in use: close it first, or use --force if the command has that option";
	return cli_fail(cli, CLI_FAILED, rc, "%s %s: %s (%s)%s", what, name ? name : "", d_errdesc(rc), d_errstr(rc), hint);
}

int
daos_cli_errno(struct cli *cli, const char *what, const char *name, int err)
{
	return cli_fail(cli, CLI_FAILED, daos_errno2der(err), "%s %s: %s", what, name ? name : "", strerror(err));
}

int
daos_cli_done(struct cli *cli)
{
	return cli->json && cli_json_out(cli, NULL, NULL, 0) != 0 ? CLI_FAILED : CLI_OK;
}

int
daos_cli_json(struct cli *cli, json_t *response)
{
	if (!cli->json) {
		json_decref(response);
		return -1;
	}
	return cli_json_out(cli, response, NULL, 0) == 0 ? CLI_OK : CLI_FAILED;
}

int
daos_cli_verdict(struct cli *cli, json_t *response, const char *damage)
{
	if (!cli->json)
		json_decref(response);
	else if (cli_json_out(cli, response, damage, damage != NULL ? -DER_MISMATCH : 0) != 0)
		return CLI_FAILED;
	if (damage == NULL)
		return CLI_OK;
	fflush(stdout);
	fprintf(stderr, "ERROR: %s: %s\n", cli->program->name, damage);
	return CLI_FAILED;
}

/** -p is --path now and was --pool: with -c beside it, or when nothing lies at that path, it is the pool. */
static bool
path_is_pool(struct cli *cli, const char *path)
{
	struct stat st;

	return cli_has(cli, "cont") || (strchr(path, '/') == NULL && lstat(path, &st) != 0);
}

static int
resolve_path(struct cli *cli, const char *path, int want)
{
	struct daos_cli   *s = state(cli);
	struct duns_attr_t attr = {0};
	/* A mistyped link to a container must not stand for the container around it. */
	bool must_exist = (want & WANT_CONT) && strcmp(cli->path[0]->name, "container") == 0;
	int  rc = must_exist ? duns_resolve_path(path, &attr) : place_resolve(path, &attr);

	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, -DER_NONEXIST, "path %s: %s; it does not name a container", path, strerror(rc));
	snprintf(s->pool_buf, sizeof(s->pool_buf), "%s", attr.da_pool);
	snprintf(s->cont_buf, sizeof(s->cont_buf), "%s", attr.da_cont);
	snprintf(s->rel_path, sizeof(s->rel_path), "%s%s", attr.da_rel_path == NULL || attr.da_rel_path[0] != '/' ? "/" : "",
		 attr.da_rel_path ? attr.da_rel_path : "");
	duns_destroy_attr(&attr);
	s->pool = s->pool_buf;
	s->cont = s->cont_buf;
	s->path = path;
	if ((want & WANT_WHOLE) && s->rel_path[strspn(s->rel_path, "/")] != '\0')
		return cli_fail(
			cli, CLI_FAILED, -DER_INVAL,
			"path %s is only a part of container %s. Name that container, or use `daos filesystem undo` for the path",
			path, s->cont);
	return CLI_OK;
}

/** The pool is named as ever, else by what lies above the path. */
static int
name_new_path(struct cli *cli, const char *path)
{
	struct daos_cli *s  = state(cli);
	int              rc = CLI_OK;

	if (s->pool == NULL && cli_arg(cli, s->arg_first) != NULL)
		s->pool = cli_arg(cli, s->arg_first++);
	else if (s->pool == NULL)
		rc = resolve_path(cli, path, WANT_POOL);
	s->path     = NULL;
	s->cont     = NULL;
	s->new_path = path;
	return rc;
}

/** With --path, --pool or --cont, a pool or container that is also given as an argument would be ignored. */
static int
check_surplus_args(struct cli *cli, int want)
{
	int         own_max = cli->path[cli->depth - 1]->arg_max - (want & WANT_CONT ? 2 : 1);
	const char *surplus = own_max >= 0 ? cli_arg(cli, state(cli)->arg_first + own_max) : NULL;

	if (surplus == NULL)
		return CLI_OK;
	return cli_fail(cli, CLI_USAGE, -DER_INVAL, "unexpected argument '%s': name the pool and the container only once", surplus);
}

static int
name_args(struct cli *cli, int want)
{
	struct daos_cli *s = state(cli);
	const char      *path = cli_get(cli, "path");

	if (want & WANT_NAMED)
		return CLI_OK;
	s->pool = cli_get(cli, "pool");
	s->cont = cli_get(cli, "cont");
	if (path != NULL && path_is_pool(cli, path)) {
		s->pool = path;
		path = NULL;
	}
	if (path != NULL && (want & WANT_NEW_PATH))
		return name_new_path(cli, path);
	if (path != NULL)
		return check_surplus_args(cli, want) ?: resolve_path(cli, path, want);
	if (s->pool == NULL)
		s->pool = cli_arg(cli, s->arg_first++);
	if (s->pool == NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify the label or UUID of a pool; see --help");
	if ((want & WANT_CONT) && s->cont == NULL)
		s->cont = cli_arg(cli, s->arg_first++);
	if ((want & WANT_CONT) && s->cont == NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify the label or UUID of a container; see --help");
	return check_surplus_args(cli, want);
}

int
daos_cli_start(struct cli *cli)
{
	int rc = daos_init();

	state(cli)->inited = rc == 0;
	return rc != 0 ? daos_cli_error(cli, "start", "the DAOS client", rc) : CLI_OK;
}

int
daos_cli_open(struct cli *cli, int want, unsigned pool_flags, unsigned cont_flags)
{
	struct daos_cli *s = state(cli);
	const char      *sys = cli_get(cli, "sys-name");
	int              rc = daos_cli_start(cli);

	if (rc == CLI_OK)
		rc = name_args(cli, want);
	if (rc != CLI_OK)
		return rc;
	rc = daos_pool_connect(s->pool, sys, pool_flags, &s->poh, NULL, NULL);
	if (rc == -DER_NO_PERM &&
	    pool_flags != DAOS_PC_RO) /* who may not change the pool may still change a container */
		rc = daos_pool_connect(s->pool, sys, DAOS_PC_RO, &s->poh, NULL, NULL);
	if (rc != 0)
		return daos_cli_error(cli, "pool", s->pool, rc);
	if (!(want & WANT_CONT) || cont_flags == 0)
		return CLI_OK;
	rc = daos_cont_open(s->poh, s->cont, cont_flags, &s->coh, NULL, NULL);
	if (rc == -DER_NO_PERM &&
	    (cont_flags & DAOS_COO_RW)) /* an owner may change the list whatever it says */
		rc = daos_cont_open(s->poh, s->cont, DAOS_COO_RO | (cont_flags & DAOS_COO_FORCE), &s->coh, NULL, NULL);
	if (rc == -DER_RF)
		return unfinished_explain(cli, s->poh, s->pool, s->cont);
	if (rc == -DER_NO_PERM && (cont_flags & DAOS_COO_EVICT_ALL))
		return cli_fail(cli, CLI_FAILED, rc, "container %s: only its owner can evict other users (DER_NO_PERM)", s->cont);
	return rc == 0 ? CLI_OK : daos_cli_error(cli, "container", s->cont, rc);
}

void
daos_cli_close(struct cli *cli)
{
	struct daos_cli *s = state(cli);

	if (daos_handle_is_valid(s->coh))
		daos_cont_close(s->coh, NULL);
	if (daos_handle_is_valid(s->poh))
		daos_pool_disconnect(s->poh, NULL);
	if (s->inited)
		daos_fini();
	memset(s, 0, sizeof(*s));
}

static int
run_version(struct cli *cli)
{
	if (cli->json)
		return cli_json_out(cli, cli_version_doc("DAOS CLI"), NULL, 0);
	printf("daos version %s, libdaos v%d.%d.%d\n", D_RELEASE_NAME, DAOS_API_VERSION_MAJOR, DAOS_API_VERSION_MINOR,
	       DAOS_API_VERSION_FIX);
	return CLI_OK;
}

static const struct cli_opt global_opts[] = {
	{"json", 'j', CLI_FLAG, NULL, "print the output as JSON"},
	{"verbose", 0, CLI_FLAG, NULL, "show more detail"},
	{"debug", 0, CLI_FLAG, NULL, "log debug messages to stderr"},
	{"sys-name", 'G', CLI_VALUE, "NAME", "system name (default: the agent's)"},
	{0},
};

static const struct cli_cmd cmds[] = {
	{"container", "cont", "Create, query, change and destroy containers", .subs = daos_cont_cmds},
	{"pool", NULL, "Query pools and list their containers", .subs = daos_pool_cmds},
	{"filesystem", "fs", "Copy, check and repair file systems, and manage their quotas and file layouts", .subs = daos_fs_cmds},
	{"system", "sys", "Query the system", .subs = daos_system_cmds},
	{"health", NULL, "Check the health of the system from this client", .subs = daos_health_cmds},
	{"kv", NULL, "Store and read values by key", .subs = daos_kv_cmds},
	{"object", "obj", "Show the placement of an object's shards", .subs = daos_object_cmds},
	{"faults", NULL, "Inject faults for testing", .subs = daos_fault_cmds, .hidden = true},
	{"version", NULL, "Print versions", .run = run_version},
	{"server-version", NULL, "Print the version of the servers", .run = system_run_server_version},
	CLI_MANPAGE,
	{0},
};

static int
before(struct cli *cli)
{
	setenv("DAOS_SVC_LOST_S", "3", 0); /* somebody waits for the answer */
	if (cli_has(cli, "debug")) {
		setenv("D_LOG_MASK", "DEBUG", 1);
		setenv("DD_STDERR", "DEBUG", 1);
	}
	return CLI_OK;
}

int
main(int argc, char **argv)
{
	static const struct cli_program program = {
		.name = "daos",
		.help = "Manages containers and the data in them, and queries pools.",
		.opts = global_opts,
		.cmds = cmds,
		.before = before,
	};
	struct daos_cli state = {0};

	return cli_main(&program, argc, argv, &state);
}
