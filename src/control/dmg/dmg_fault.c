/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg faults: something for the checker to find, in tests. */
#include <daos_errno.h>

#include "control/common/ctl_check.h"
#include "control/dmg/dmg.h"

static int
send(struct cli *cli, const char *method, json_t *req, const char *done)
{
	json_t *resp;
	int     rc = dmg_ms(cli, method, req, &resp);

	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("%s\n", done);
	json_decref(resp);
	return CLI_OK;
}

static int
run_report(struct cli *cli)
{
	const char  *path = cli_get(cli, "file"), *class = cli_get(cli, "class");
	json_error_t err;
	json_t      *report;

	if ((path == NULL) == (class == NULL))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "give --file or --class");
	if (path == NULL)
		return send(cli, "faults/report", json_pack("{s:s}", "class", class), "Checker report added");
	report = json_load_file(path, 0, &err);
	if (report == NULL)
		return cli_fail(cli, CLI_FAILED, -DER_INVAL, "file %s: line %d: %s", path, err.line, err.text);
	return send(cli, "faults/report", json_pack("{s:o}", "report", report), "Checker report added");
}

static int
run_pool(struct cli *cli)
{
	bool    ms = cli->path[cli->depth - 1]->data != 0;
	json_t *req =
		json_pack("{s:s, s:s, s:s}", "id", cli_arg(cli, 0), "class", cli_arg(cli, 1), "label", cli_get(cli, "label") ?: "");
	int     rc = dmg_put_ranks(cli, "svcl", req, "ranks");

	if (rc == CLI_OK)
		return send(cli, ms ? "faults/ms-pool" : "faults/pool-svc", req,
			    ms ? "Mgmt service fault injected" : "Pool service fault injected");
	json_decref(req);
	return rc;
}

static const struct cli_opt report_opts[] = {
	{"file", 'f', CLI_VALUE, "PATH", "a report as `dmg -j check query` prints them"},
	{"class", 'c', CLI_VALUE, "CLASS", "one of this class, such as POOL_BAD_LABEL, about a pool that is not there"},
	{0}};
static const struct cli_opt ms_opts[] = {
	{"svcl", 's', CLI_VALUE, "RANKS", "replicas of POOL_BAD_SVCL (default: others than there are)"},
	{"label", 'l', CLI_VALUE, "LABEL", "of POOL_BAD_LABEL (default: the pool's, with '-fault')"},
	{0}};
static const struct cli_opt svc_opts[] = {
	{"svcl", 's', CLI_VALUE, "RANKS", "accepted, no effect", .hidden = true},
	{"label", 'l', CLI_VALUE, "LABEL", "of POOL_BAD_LABEL (default: the pool's, with '-fault')"},
	{0}};
static const struct cli_cmd ms_cmds[] = {
	{"pool", NULL, "Change what the system database knows of a pool: POOL_BAD_LABEL, POOL_BAD_SVCL, POOL_NONEXIST_ON_MS",
	 "<pool> <class>", 2, 2, ms_opts, .run = run_pool, .data = 1},
	{0}};
const struct cli_cmd dmg_fault_cmds[] = {
	{"add-checker-report", NULL, "Add a report to those of the checker", .opts = report_opts, .run = run_report},
	{"mgmt-svc", "ms", "Change the system database", .subs = ms_cmds},
	{"pool-svc", "ps", "Change what engines have of a pool: POOL_BAD_LABEL, POOL_NONEXIST_ON_ENGINE destroys it there",
	 "<pool> <class>", 2, 2, svc_opts, .run = run_pool},
	{0}};
