/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Command line, start and end. An exit status of 2 tells daos_server that another start would change nothing. */
#include <curl/curl.h>
#include <openssl/crypto.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <daos_errno.h>

#define D_LOGFAC LOG_FAC_CONTROL
#include "base/descriptors.h"
#include "base/log.h"
#include "base/log_reopen.h"
#include "console/console_http.h"
#include "console/console_metrics.h"
#include "cli/cli.h"
#include "control/common/ctl_addr.h"
#include "control/pki/ctl_cert.h"

#define END_S 5 /* so long requests may take to end; then the process does */

/** Paths of the two roles that the console has; they live as long as the process. */
struct roles {
	char admin_cert[4200], admin_key[4200], agent_cert[4200], agent_key[4200];
};

static int
load_roles(struct console *con, const char *dir, struct roles *roles, char *why, size_t why_bytes)
{
	char *pem;
	int   rc;

	snprintf(roles->admin_cert, sizeof(roles->admin_cert), "%s/admin.crt", dir);
	snprintf(roles->admin_key, sizeof(roles->admin_key), "%s/admin.key", dir);
	snprintf(roles->agent_cert, sizeof(roles->agent_cert), "%s/agent.crt", dir);
	snprintf(roles->agent_key, sizeof(roles->agent_key), "%s/agent.key", dir);
	con->admin.cert = roles->admin_cert;
	con->admin.key = roles->admin_key;
	rc = ctl_pem_read(roles->admin_key, true, &pem, why, why_bytes);
	if (rc != 0)
		return rc;
	OPENSSL_cleanse(pem, strlen(pem));
	free(pem);
	rc = ctl_pem_read(roles->agent_cert, false, &con->agent_cert, why, why_bytes);
	return rc != 0 ? rc : ctl_pem_read(roles->agent_key, true, &con->agent_key, why, why_bytes);
}

static int
start(struct console *con)
{
	int rc = con_calls_open(con);

	if (rc == 0)
		rc = con_sessions_open(con);
	if (rc == 0)
		rc = con_samples_open(con);
	return rc != 0 ? rc : con_http_start(con);
}

static void
stop(struct console *con)
{
	con_http_stop(con);
	con_samples_close(con);
	con_sessions_close(con);
	con_calls_close(con);
	free(con->agent_cert);
	free(con->agent_key);
}

static int
serve(struct cli *cli, struct console *con)
{
	char     at[CTL_ADDR_TEXT];
	sigset_t set;
	int      sig, rc;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &set, NULL);
	(void)signal(SIGPIPE, SIG_IGN);
	rc = start(con);
	if (rc == 0) {
		printf("daos_console: the web console is at %s://%s\n", con->cert != NULL ? "https" : "http",
		       ctl_addr_text(strcmp(con->address, "::") == 0 || strcmp(con->address, "0.0.0.0") == 0 ? "localhost"
													     : con->address,
				     con->port, at, sizeof(at)));
		(void)fflush(stdout);
		while (sigwait(&set, &sig) == 0 && sig == SIGHUP)
			(void)d_log_file_reopen();
		(void)alarm(END_S);
	}
	stop(con);
	return rc == 0 ? CLI_OK : rc == -DER_NOMEM ? CLI_FAILED
						   : CLI_USAGE;
}

static int
run(struct cli *cli)
{
	struct console con = {.server = cli_get(cli, "server"),
			      .system = cli_get(cli, "system"),
			      .address = cli_get(cli, "address"),
			      .cert = cli_get(cli, "cert"),
			      .key = cli_get(cli, "key"),
			      .insecure = cli_has(cli, "insecure")};
	struct roles   roles;
	char           why[4600];
	int            rc = 0;

	con.port = (uint32_t)strtoul(cli_get(cli, "port"), NULL, 10);
	con.admin.allow_insecure = con.insecure;
	con.admin.ca_cert = cli_get(cli, "ca-cert");
	if (!con.insecure && (con.admin.ca_cert == NULL || con.cert == NULL || con.key == NULL || !cli_has(cli, "certs")))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--ca-cert, --cert, --key and --certs are needed, or --insecure");
	if (!con.insecure)
		rc = load_roles(&con, cli_get(cli, "certs"), &roles, why, sizeof(why));
	if (rc != 0)
		return cli_fail(cli, CLI_USAGE, rc, "the console needs the certificates of an administrator and of an agent: %s",
				why);
	rc = d_log_init();
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "its log cannot be opened");
	curl_global_init(CURL_GLOBAL_DEFAULT);
	rc = serve(cli, &con);
	clearerr(stdout); /* a lost message is not a failure of a daemon */
	curl_global_cleanup();
	d_log_fini();
	return rc;
}

static const struct cli_opt opts[] = {
	{"port", 0, CLI_VALUE, "PORT", "port to listen on", .required = true},
	{"address", 0, CLI_VALUE, "IP", "address to listen on; :: means all addresses", .required = true},
	{"server", 0, CLI_VALUE, "HOST:PORT", "address of a daos_server", .required = true},
	{"system", 0, CLI_VALUE, "NAME", "name of the system", .required = true},
	{"ca-cert", 0, CLI_VALUE, "PATH", "the system's certificate authority"},
	{"cert", 0, CLI_VALUE, "PATH", "certificate for browsers"},
	{"key", 0, CLI_VALUE, "PATH", "private key of that certificate"},
	{"certs", 0, CLI_VALUE, "DIR", "directory with admin.crt, admin.key, agent.crt and agent.key"},
	{"insecure", 0, CLI_FLAG, NULL, "the system has no certificates"},
	{0}};
static const struct cli_cmd cmds[] = {
	{"serve", NULL, "Serve the web console (daos_server runs this command)", .opts = opts, .run = run}, CLI_MANPAGE, {0}};

int
main(int argc, char **argv)
{
	static const struct cli_program program = {
		.name = "daos_console", .help = "The web console of a DAOS system, a child of daos_server.", .cmds = cmds};

	d_descriptors_raise_limit();
	return cli_main(&program, argc, argv, NULL);
}
