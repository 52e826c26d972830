/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_s3: a pool's containers as buckets, for whoever speaks S3. */
#include <daos.h>
#include <errno.h>
#include <jansson.h>
#include <malloc.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/descriptors.h"
#include "base/log_reopen.h"
#include "base/text_parse.h"
#include "cli/cli.h"
#include "cli/cli_interrupt.h"
#include "cli/cli_number.h"
#include "cli/cli_text.h"
#include "control/common/ctl_addr.h"
#include "control/common/ctl_admission.h"
#include "control/common/ctl_notify.h"
#include "platform/platform.h"
#include "s3/s3_access_log.h"
#include "s3/s3_http.h"
#include "s3/s3_lifecycle.h"
#include "s3/s3_outbox.h"

static int
fail_errno(struct cli *cli, const char *pool, int err)
{
	const char *hint = "";

	if (err == ENOENT)
		hint = "; `daos pool list` lists the pools";
	else if (err == EACCES || err == EPERM)
		hint = "; this Unix user needs access to the pool and to its container _METADATA: see PERMISSIONS in `man daos_s3`";
	else if (err == ENOTCONN || err == ECOMM || err == EIO)
		hint = "; is daos_agent running on this machine?";
	return cli_fail(cli, CLI_FAILED, -DER_MISC, "pool %s: %s%s", pool, strerror(err), hint);
}

/* ---- start ---- */

static const struct cli_opt start_opts[] = {
	{"port", 'p', CLI_VALUE, "PORT", "port to listen on (default: 9000; 0 selects a free port)"},
	{"salvage", 0, CLI_FLAG, NULL, "only read, and serve intact objects after more failures than rd_fac allows", .whole = true},
	{"address", 'a', CLI_VALUE, "ADDRESS", "address to listen on (default: localhost, or all with a certificate)"},
	{"cert", 0, CLI_VALUE, "FILE", "certificate, for HTTPS"},
	{"key", 0, CLI_VALUE, "FILE", "private key of the certificate"},
	{"sse-key-file", 0, CLI_VALUE, "FILE", "secrets for server-side encryption, one on each line (default: none)"},
	{"domain", 0, CLI_VALUE, "NAME", "also accept virtual-hosted-style requests to BUCKET.NAME"},
	{"lifecycle-interval", 0, CLI_VALUE, "PERIOD", "how often lifecycle rules are applied (default: 1h)"},
	{"max-connections", 0, CLI_VALUE, "NUMBER", "limit on open connections (default: 16384)"},
	{"max-requests", 0, CLI_VALUE, "NUMBER", "limit on requests that run at one time; others wait (default: 1024)"},
	{"read-cache", 0, CLI_VALUE, "SIZE", "memory for objects that are read repeatedly (default: 256MiB; 0 turns it off)"},
	{"stop-timeout", 0, CLI_VALUE, "PERIOD", "how long requests may continue after SIGTERM (default: 25s)"},
	{"metrics-port", 0, CLI_VALUE, "PORT", "serve metrics for Prometheus on this port (default: none)"},
	{"metrics-address", 0, CLI_VALUE, "ADDRESS", "address of the metrics port (default: localhost)"},
	{"access-log", 0, CLI_VALUE, "FILE", "append a line of JSON for each request to FILE, or - for standard output",
	 .whole = true},
	{"webhooks", 0, CLI_VALUE, "FILE", "JSON file of the webhooks to which buckets may send notifications"},
	{0}};

struct start_args {
	struct s3_listen listen;
	uint32_t         interval_s, stop_s;
};

static int
get_mib(struct cli *cli, const char *name, uint32_t min, uint32_t max, uint32_t *mib)
{
	uint64_t bytes = (uint64_t)*mib << 20;
	int      rc = cli_get_size(cli, name, TEXT_BARE_MIB, &bytes);

	if (rc != CLI_OK)
		return rc;
	if (bytes < (uint64_t)min << 20 || bytes > (uint64_t)max << 20)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s: expected %u to %u MiB", name, cli_get(cli, name), min, max);
	*mib = (uint32_t)((bytes + (1 << 20) - 1) >> 20);
	return CLI_OK;
}

static int
read_numbers(struct cli *cli, struct start_args *args)
{
	uint32_t port, metrics_port;
	const struct {
		const char *name;
		uint32_t    dflt, min, max, *value;
		int (*get)(struct cli *cli, const char *name, uint32_t min, uint32_t max, uint32_t *value);
	} numbers[] = {
		{"port", 9000, 0, UINT16_MAX, &port, cli_get_number},
		{"metrics-port", 0, 0, UINT16_MAX, &metrics_port, cli_get_number},
		{"lifecycle-interval", 3600, 1, 1u << 30, &args->interval_s, cli_get_period},
		{"stop-timeout", 25, 0, 86400, &args->stop_s, cli_get_period},
		{"max-connections", 16384, 8, 1u << 20, &args->listen.connection_max, cli_get_number},
		{"max-requests", 1024, 1, 1u << 20, &args->listen.request_max, cli_get_number},
		{"read-cache", 256, 0, 1u << 24, &args->listen.cache_mib, get_mib},
	};

	for (size_t i = 0; i < ARRAY_NR(numbers); i++) {
		int rc;

		*numbers[i].value = numbers[i].dflt;
		rc = numbers[i].get(cli, numbers[i].name, numbers[i].min, numbers[i].max, numbers[i].value);
		if (rc != CLI_OK)
			return rc;
	}
	args->listen.port = (uint16_t)port;
	args->listen.metrics_port = (uint16_t)metrics_port;
	return CLI_OK;
}

static int
read_start_args(struct cli *cli, struct start_args *args)
{
	struct s3_listen *l = &args->listen;

	*l = (struct s3_listen){
		.address = cli_get(cli, "address"),
		.cert = cli_get(cli, "cert"),
		.key = cli_get(cli, "key"),
		.metrics_address = cli_get(cli, "metrics-address"),
	};
	if ((l->cert == NULL) != (l->key == NULL))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--cert and --key must be given together");
	if (l->metrics_address != NULL && !cli_has(cli, "metrics-port"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--metrics-address needs --metrics-port");
	if (l->address == NULL && l->cert == NULL)
		l->address = "localhost";
	if (l->metrics_address == NULL && cli_has(cli, "metrics-port"))
		l->metrics_address = "localhost";
	return read_numbers(cli, args);
}

static void
announce_start(struct s3_gateway *gw, const struct s3_listen *l)
{
	unsigned connection_max = ctl_admission_use(gw->admission).connection_max;
	char     at[CTL_ADDR_TEXT];

	if (connection_max < l->connection_max)
		printf("daos_s3: the limit on open files (ulimit -n) allows only %u connections\n", connection_max);
	if (gw->metrics_http != NULL)
		printf("daos_s3: metrics are served at http://%s/metrics\n",
		       ctl_addr_text(l->metrics_address, s3_http_port(gw->metrics_http), at, sizeof(at)));
	printf("daos_s3: pool %s is at %s://%s\n", gw->pool.name, gw->secure ? "https" : "http",
	       ctl_addr_text(l->address == NULL ? "*" : l->address, s3_http_port(gw->http), at, sizeof(at)));
	fflush(stdout);
	ctl_notify_ready();
}

/** Lets requests end and webhooks get their events, until the time is up or a later SIGTERM or SIGINT comes. */
static void
drain_gateway(struct s3_gateway *gw, uint32_t stop_s, const sigset_t *signals)
{
	const struct timespec tick = {.tv_nsec = 20 * NSEC_PER_MSEC};
	uint64_t              begun_ns = plat_now_ns(), until_ns = begun_ns + stop_s * NSEC_PER_SEC;
	unsigned              left_nr;

	s3_http_drain(gw);
	while ((atomic_load(&gw->request_nr) > 0 || !s3_webhooks_are_idle(gw->webhooks)) && plat_now_ns() < until_ns) {
		int sig = sigtimedwait(signals, NULL, &tick);

		if ((sig == SIGTERM || sig == SIGINT) && plat_now_ns() >= begun_ns + CLI_INTERRUPT_COPIES_NS)
			break;
	}
	left_nr = atomic_load(&gw->request_nr);
	if (left_nr > 0)
		fprintf(stderr, "daos_s3: stopping now, which breaks off %u request(s); see --stop-timeout\n", left_nr);
}

static int
serve_until_stopped(struct cli *cli, struct s3_gateway *gw, const struct start_args *args, const sigset_t *signals)
{
	struct s3_keeper keeper;
	char             why[4500];
	int              sig;

	if (!s3_http_start(gw, &args->listen, why, sizeof(why))) {
		s3_http_stop(gw);
		return cli_fail(cli, CLI_FAILED, -DER_MISC, "%s", why);
	}
	if (s3_keeper_start(&keeper, gw, args->interval_s) != 0) {
		s3_http_stop(gw);
		return cli_fail(cli, CLI_FAILED, -DER_NOMEM, "cannot start a thread");
	}
	announce_start(gw, &args->listen);
	while (sigwait(signals, &sig) == 0 && sig == SIGHUP) {
		(void)d_log_file_reopen();
		s3_access_log_reopen(gw->access_log);
	}
	clearerr(stdout); /* a lost message is not a failure of a daemon */
	drain_gateway(gw, args->stop_s, signals);
	s3_http_stop(gw);
	s3_keeper_stop(&keeper);
	return CLI_OK;
}

static int
load_keyring(struct cli *cli, struct s3_gateway *gw)
{
	const char *path = cli_get(cli, "sse-key-file");
	char        why[200];

	if (path != NULL && !s3_keyring_load(path, &gw->keyring, why, sizeof(why)))
		return cli_fail(cli, CLI_FAILED, -DER_INVAL, "--sse-key-file=%s: %s", path, why);
	return CLI_OK;
}

static int
serve_pool(struct cli *cli, struct s3_gateway *gw, const struct start_args *args, const sigset_t *signals)
{
	const char *pool = cli_arg(cli, 0), *sys = cli_get(cli, "sys-name");
	int         rc = CLI_OK, err = s3_users_open(&gw->users, pool, sys);

	if (err == 0) {
		err = daos_der2errno(s3_pool_open(&gw->pool, pool, sys, cli_has(cli, "salvage")));
		if (err == 0) {
			rc = serve_until_stopped(cli, gw, args, signals);
			s3_pool_close(&gw->pool);
		}
		s3_users_close(&gw->users);
	}
	return err != 0 ? fail_errno(cli, pool, err) : rc;
}

static int
open_outputs(struct cli *cli, struct s3_gateway *gw)
{
	const char *log = cli_get(cli, "access-log"), *webhooks = cli_get(cli, "webhooks");
	char        why[400];
	int         err = log == NULL ? 0 : s3_access_log_open(log, &gw->access_log);

	if (err != 0)
		return cli_fail(cli, CLI_FAILED, -DER_MISC, "--access-log=%s: %s", log, strerror(err));
	if (webhooks != NULL && !s3_webhooks_start(webhooks, &gw->webhooks, why, sizeof(why)))
		return cli_fail(cli, CLI_FAILED, -DER_INVAL, "--webhooks=%s: %s", webhooks, why);
	if (webhooks != NULL && !cli_has(cli, "salvage") && (gw->outbox = s3_outbox_create(&gw->pool, gw->webhooks)) == NULL)
		return cli_fail(cli, CLI_FAILED, -DER_NOMEM, "--webhooks=%s: out of memory", webhooks);
	return CLI_OK;
}

static void
prepare_process(sigset_t *ret_signals)
{
	/* Blocked before there are threads, which then have them blocked, too. */
	sigemptyset(ret_signals);
	sigaddset(ret_signals, SIGTERM);
	sigaddset(ret_signals, SIGINT);
	sigaddset(ret_signals, SIGHUP);
	pthread_sigmask(SIG_BLOCK, ret_signals, NULL);
	signal(SIGPIPE, SIG_IGN);
	d_descriptors_raise_limit();
	/* Otherwise malloc() returns the buffers of each request to the kernel, and the next request takes page faults on them. */
	mallopt(M_MMAP_THRESHOLD, 4 << 20);
	mallopt(M_TRIM_THRESHOLD, 16 << 20);
}

static int
run_start(struct cli *cli)
{
	struct s3_gateway *gw = calloc(1, sizeof(*gw));
	struct start_args  args = {0};
	sigset_t           signals;
	int                rc = gw == NULL ? CLI_FAILED : read_start_args(cli, &args);

	if (rc == CLI_OK) {
		prepare_process(&signals);
		gw->domain = cli_get(cli, "domain");
		rc = load_keyring(cli, gw);
		if (rc == CLI_OK)
			rc = open_outputs(cli, gw);
		if (rc == CLI_OK)
			rc = serve_pool(cli, gw, &args, &signals);
		s3_webhooks_stop(gw->webhooks);
		s3_outbox_free(gw->outbox);
		s3_access_log_close(gw->access_log);
	}
	free(gw);
	return rc;
}

/* ---- users ---- */

static const struct cli_opt user_add_opts[] = {
	{"access-key", 0, CLI_VALUE, "KEY", "access key (default: generate one)"},
	{"secret-key-file", 0, CLI_VALUE, "FILE", "read the secret key from FILE, or - for standard input (default: generate one)"},
	{"admin", 0, CLI_FLAG, NULL, "give the user full access to all buckets"},
	{0}};

/** A secret does not come by the command line, where all users of the machine see it. */
static int
read_secret(struct cli *cli, const char *path, struct s3_user *user)
{
	FILE  *f = strcmp(path, "-") == 0 ? stdin : fopen(path, "r");
	char   line[S3_SECRET_KEY_MAX + 2] = "";
	size_t len;

	if (f == NULL || fgets(line, sizeof(line), f) == NULL)
		line[0] = '\0';
	if (f != NULL && f != stdin)
		(void)fclose(f);
	len = strcspn(line, "\r\n");
	line[len] = '\0';
	if (len < 8 || len > S3_SECRET_KEY_MAX)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--secret-key-file=%s: the first line must have 8 to %d characters",
				path, S3_SECRET_KEY_MAX);
	snprintf(user->secret_key, sizeof(user->secret_key), "%s", line);
	return CLI_OK;
}

static bool
is_access_key(const char *text)
{
	size_t len = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-");

	return len >= 3 && len <= S3_ACCESS_KEY_MAX && text[len] == '\0';
}

static int
add_user(struct cli *cli, struct s3_users *users)
{
	struct s3_user user = {.admin = cli_has(cli, "admin")};
	const char    *name = cli_arg(cli, 1), *key = cli_get(cli, "access-key");
	int            rc;

	if (!s3_user_name_ok(name))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "user %s: a name has up to 63 letters, digits, and any of _-.@+", name);
	if (key != NULL && !is_access_key(key))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--access-key=%s: expected 3 to %d letters, digits, _ and -", key,
				S3_ACCESS_KEY_MAX);
	snprintf(user.name, sizeof(user.name), "%s", name);
	snprintf(user.access_key, sizeof(user.access_key), "%s", key == NULL ? "" : key);
	if (cli_has(cli, "secret-key-file")) {
		rc = read_secret(cli, cli_get(cli, "secret-key-file"), &user);
		if (rc != CLI_OK)
			return rc;
	}
	rc = s3_user_add(users, &user);
	if (rc == EEXIST)
		return cli_fail(cli, CLI_FAILED, -DER_EXIST,
				"user %s, or this access key, exists: `daos_s3 user remove` removes it", name);
	if (rc != 0)
		return fail_errno(cli, cli_arg(cli, 0), rc);
	if (cli->json)
		return cli_json_out(cli,
				    json_pack("{s:s, s:s, s:s, s:b}", "name", user.name, "access_key", user.access_key,
					      "secret_key", user.secret_key, "admin", user.admin),
				    NULL, 0);
	printf("access key: %s\nsecret key: %s\n", user.access_key, user.secret_key);
	return CLI_OK;
}

static int
list_users(struct cli *cli, struct s3_users *users)
{
	static const char *const titles[] = {"User", "Access key", "Rights"};
	struct text_table       *table;
	json_t                  *list, *one;
	size_t                   i;
	int                      rc = s3_user_list(users, &list);

	if (rc != 0)
		return fail_errno(cli, cli_arg(cli, 0), rc);
	if (cli->json)
		return cli_json_out(cli, list, NULL, 0);
	table = text_table_new(3, titles);
	json_array_foreach(list, i, one) {
		const char *const cells[] = {json_string_value(json_object_get(one, "name")),
					     json_string_value(json_object_get(one, "access_key")),
					     json_is_true(json_object_get(one, "admin")) ? "all buckets" : "own buckets"};

		text_table_row(table, cells);
	}
	text_table_print(table, stdout);
	text_table_free(table);
	json_decref(list);
	return CLI_OK;
}

static int
remove_user(struct cli *cli, struct s3_users *users)
{
	const char *name = cli_arg(cli, 1);
	int         rc = s3_user_name_ok(name) ? s3_user_remove(users, name) : ENOENT;

	if (rc == ENOENT)
		return cli_fail(cli, CLI_FAILED, -DER_NONEXIST, "there is no user %s: `daos_s3 user list` shows them", name);
	if (rc != 0)
		return fail_errno(cli, cli_arg(cli, 0), rc);
	return cli->json ? cli_json_out(cli, NULL, NULL, 0) : CLI_OK;
}

/** What each command does with the users, by its number in the table. */
static int (*const user_runs[])(struct cli *, struct s3_users *) = {add_user, list_users, remove_user};

static int
run_user(struct cli *cli)
{
	struct s3_users *users = malloc(sizeof(*users));
	int              rc = users == NULL ? ENOMEM : s3_users_open(users, cli_arg(cli, 0), cli_get(cli, "sys-name"));

	if (rc == 0) {
		rc = user_runs[cli->path[cli->depth - 1]->data](cli, users);
		s3_users_close(users);
	} else {
		rc = fail_errno(cli, cli_arg(cli, 0), rc);
	}
	free(users);
	return rc;
}

/* ---- the program ---- */

static const struct cli_opt global_opts[] = {
	{"json", 'j', CLI_FLAG, NULL, "print JSON"},
	{"sys-name", 'G', CLI_VALUE, "NAME", "system name (default: the agent's)"},
	{0}};

static const struct cli_cmd user_cmds[] = {
	{"add", NULL, "Add a user, and print the keys", "<pool> <name>", 2, 2, user_add_opts, .run = run_user, .data = 0},
	{"list", "ls", "List users", "<pool>", 1, 1, .run = run_user, .data = 1},
	{"remove", "rm", "Remove a user, but not the user's buckets", "<pool> <name>", 2, 2, .run = run_user, .data = 2},
	{0}};

static int
run_version(struct cli *cli)
{
	if (cli->json)
		return cli_json_out(cli, cli_version_doc("DAOS S3 gateway"), NULL, 0);
	printf("daos_s3 version %s\n", D_RELEASE_NAME);
	return CLI_OK;
}

static const struct cli_cmd cmds[] = {
	{"start", NULL, "Serve the POSIX containers of a pool as buckets", "<pool>", 1, 1, start_opts, .run = run_start},
	{"user", NULL, "Manage users and their keys", .subs = user_cmds},
	{"version", NULL, "Print the version", .run = run_version},
	CLI_MANPAGE,
	{0}};

static bool client_started;

/** Starts the DAOS client for the commands that use a pool. The help, the version and the man page need no agent. */
static int
start_client(struct cli *cli)
{
	const struct cli_cmd *cmd = cli->path[cli->depth - 1];
	int                   err;

	if (cmd->run != run_start && cmd->run != run_user)
		return CLI_OK;
	err = ds3_init();
	if (err != 0) {
		fprintf(stderr, "daos_s3: cannot start the DAOS client: %s; is daos_agent running on this machine?\n",
			strerror(-err));
		return CLI_FAILED;
	}
	client_started = true;
	return CLI_OK;
}

int
main(int argc, char **argv)
{
	static const struct cli_program program = {
		.name = "daos_s3",
		.help = "Serves containers through the S3 protocol.",
		.opts = global_opts,
		.cmds = cmds,
		.before = start_client,
	};
	int rc = cli_main(&program, argc, argv, NULL);

	if (client_started)
		(void)ds3_fini();
	return rc;
}
