/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos health: its commands; net-test is self_test, with public DAOS's options. */
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/util.h"
#include "cli/cli_text.h"
#include "control/daos/daos_health_cmd.h"

#define ARG_NR_MAX 32

/** self_test is beside this program, or in PATH; in a build directory below src/tools. */
static void
find_program(char *buf, size_t bytes)
{
	static const char *const beside[] = {"self_test", "../../tools/self_test"};
	char                     self[4096], *slash;
	ssize_t                  len = readlink("/proc/self/exe", self, sizeof(self) - 1);

	self[MAX_OF(len, 0)] = '\0';
	slash = strrchr(self, '/');
	for (unsigned i = 0; slash != NULL && i < ARRAY_NR(beside); i++) {
		snprintf(buf, bytes, "%.*s/%s", (int)(slash - self), self, beside[i]);
		if (access(buf, X_OK) == 0)
			return;
	}
	snprintf(buf, bytes, "self_test");
}

/** All ranks of the system as "0-3,5"; its name into @group. An exit code. */
static int
system_ranks(struct cli *cli, char **ret_ranks, char *group, size_t group_bytes)
{
	struct daos_sys_info *info;
	uint32_t             *ranks, i;
	int                   rc = daos_init();

	if (rc != 0)
		return daos_cli_error(cli, "start", "the DAOS client", rc);
	rc = daos_mgmt_get_sys_info(cli_get(cli, "sys-name"), &info);
	if (rc == 0) {
		ranks = calloc(info->dsi_nr_ranks + 1, sizeof(*ranks));
		for (i = 0; ranks != NULL && i < info->dsi_nr_ranks; i++)
			ranks[i] = info->dsi_ranks[i].dru_rank;
		*ret_ranks = ranks != NULL ? text_ranks(ranks, info->dsi_nr_ranks) : NULL;
		free(ranks);
		snprintf(group, group_bytes, "%s", info->dsi_system_name);
		daos_mgmt_put_sys_info(info);
	}
	daos_fini();
	return rc != 0 ? daos_cli_error(cli, "query of the system", "", rc) : CLI_OK;
}

/** With -j its document becomes part of ours. An exit code. */
static int
run_program(struct cli *cli, char *const argv[])
{
	int     fds[2], status;
	json_t *results = NULL;
	FILE   *f;
	pid_t   pid;

	if (!cli->json) {
		execvp(argv[0], argv);
		return cli_fail(cli, CLI_FAILED, -DER_NONEXIST, "%s cannot be run: %m", argv[0]);
	}
	if (pipe(fds) != 0)
		return cli_fail(cli, CLI_FAILED, -DER_NOMEM, "pipe: %m");
	pid = fork();
	if (pid == 0) {
		dup2(fds[1], STDOUT_FILENO);
		close(fds[0]);
		close(fds[1]);
		execvp(argv[0], argv);
		_exit(127);
	}
	close(fds[1]);
	f = fdopen(fds[0], "r");
	if (f != NULL) {
		results = json_loadf(f, 0, NULL);
		fclose(f);
	}
	if (pid < 0 || waitpid(pid, &status, 0) < 0 || !WIFEXITED(status) || WEXITSTATUS(status) != 0 || results == NULL) {
		json_decref(results);
		return cli_fail(cli, CLI_FAILED, -DER_MISC, "the test failed; run it without -j to see the reason");
	}
	return cli_json_out(cli, results, NULL, 0) == 0 ? CLI_OK : CLI_FAILED;
}

int
health_run_net_test(struct cli *cli)
{
	static const char *const passed[][2] = {{"max-inflight", "--max-inflight-rpcs"}, {"rep-count", "--repetitions-per-size"}};
	char                     program[4200], group[64] = "", endpoint[4096], sizes[64], *ranks = NULL, *argv[ARG_NR_MAX];
	const char              *size = cli_get(cli, "size"), *tags = cli_has(cli, "tags") ? cli_get(cli, "tags") : "0";
	uint64_t                 bytes = 0;
	int                      n = 0, rc;

	if (size != NULL && text_parse_size(size, &bytes) != 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--size=%s is not a valid size, such as 1MiB", size);
	rc = system_ranks(cli, &ranks, group, sizeof(group));
	if (rc != CLI_OK)
		return rc;
	find_program(program, sizeof(program));
	snprintf(endpoint, sizeof(endpoint), "%s:%s",
		 cli_has(cli, "ranks") ? cli_get(cli, "ranks")
		 : ranks != NULL       ? ranks
				       : "0",
		 tags);
	free(ranks);
	argv[n++] = program;
	argv[n++] = "--group-name";
	argv[n++] = group;
	argv[n++] = "--endpoint";
	argv[n++] = endpoint;
	if (size != NULL) { /* what does not fit into a request goes by bulk transfer */
		snprintf(sizes, sizeof(sizes), bytes > 16384 ? "b%llu b%llu" : "%llu %llu", (unsigned long long)bytes,
			 (unsigned long long)bytes);
		argv[n++] = "--message-sizes";
		argv[n++] = sizes;
	}
	for (unsigned i = 0; i < ARRAY_NR(passed); i++)
		if (cli_has(cli, passed[i][0])) {
			argv[n++] = (char *)passed[i][1];
			argv[n++] = (char *)cli_get(cli, passed[i][0]);
		}
	if (!cli_has(cli, "rep-count")) {
		argv[n++] = "--repetitions-per-size";
		argv[n++] = "10000";
	}
	if (!cli_has(cli, "bytes"))
		argv[n++] = "--Mbits";
	if (cli->json)
		argv[n++] = "--json";
	argv[n] = NULL;
	return run_program(cli, argv);
}

static const struct cli_opt net_opts[] = {
	{"ranks", 'r', CLI_VALUE, "RANKS", "ranks to test (default: all)"},
	{"tags", 't', CLI_VALUE, "TAGS", "execution streams to test on each rank (default 0)"},
	{"size", 's', CLI_VALUE, "SIZE", "size of requests and replies"},
	{"max-inflight", 'm', CLI_VALUE, "N", "number of requests in flight"},
	{"rep-count", 'c', CLI_VALUE, "N", "number of requests (default 10000)"},
	{"bytes", 'y', CLI_FLAG, NULL, "show bandwidth in bytes instead of bits"},
	{"verbose", 'v', CLI_FLAG, NULL, "", .hidden = true},
	{0},
};
static const struct cli_opt check_opts[] = {{"verbose", 'v', CLI_FLAG, NULL, "show more detail"}, {0}};

const struct cli_cmd daos_health_cmds[] = {
	{"check", NULL, "Show versions and the health of the pools and containers that you can access", .opts = check_opts,
	 .run = health_run_check},
	{"net-test", NULL, "Measure latency and bandwidth between this host and the engines", .opts = net_opts,
	 .run = health_run_net_test},
	{0},
};
