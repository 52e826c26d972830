/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg check: the checker of the management service. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/text_parse.h"
#include "cli/cli_text.h"
#include "control/common/ctl_check.h"
#include "control/dmg/dmg.h"

/** "class:action,..." into {class: action}. */
static int
put_policies(struct cli *cli, const char *text, json_t *req)
{
	json_t     *map = json_object();
	char class[128];

	json_object_set_new(req, "policies", map);
	for (struct text_list l = {text}; text_list_next(&l);) {
		const char *colon = memchr(l.item, ':', l.len);

		if (colon == NULL)
			return cli_fail(cli, CLI_USAGE, -DER_INVAL,
					"'%.*s': expected class:action, such as POOL_BAD_LABEL:TRUST_MS", (int)l.len, l.item);
		snprintf(class, sizeof(class), "%.*s", (int)(colon - l.item), l.item);
		json_object_set_new(map, class, json_stringn(colon + 1, (size_t)(l.item + l.len - colon - 1)));
	}
	return CLI_OK;
}

/** The positional arguments; one may name several, joined by commas. */
static void
put_args(struct cli *cli, json_t *req, const char *key)
{
	json_t *list = json_array();

	for (int i = 0; i < cli->arg_nr; i++)
		for (struct text_list l = {cli_arg(cli, i)}; text_list_next(&l);)
			json_array_append_new(list, json_stringn(l.item, l.len));
	json_object_set_new(req, key, list);
}

/** Call, and say so when it went well. @req taken. */
static int
simple(struct cli *cli, const char *method, json_t *req, const char *done)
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
run_enable(struct cli *cli)
{
	return simple(cli, "check/enable", json_object(), "system checker enabled");
}

static int
run_disable(struct cli *cli)
{
	return simple(cli, "check/disable", json_object(), "system checker disabled");
}

static int
run_stop(struct cli *cli)
{
	return simple(cli, "check/stop", json_object(), "system checker stopped");
}

/** "on" or "off" as a member; without the option none. */
static int
put_switch(struct cli *cli, const char *opt, json_t *req)
{
	const char *value = cli_get(cli, opt);

	if (value == NULL)
		return CLI_OK;
	if (strcmp(value, "on") != 0 && strcmp(value, "off") != 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s: expected on or off", opt, value);
	json_object_set_new(req, opt, json_boolean(strcmp(value, "on") == 0));
	return CLI_OK;
}

static int
run_start(struct cli *cli)
{
	json_t *req = json_pack("{s:b, s:b, s:b}", "dry_run", cli_has(cli, "dry-run"), "reset", cli_has(cli, "reset"),
				"find_orphans", cli_has(cli, "find-orphans"));
	int     rc = put_policies(cli, cli_get(cli, "policies"), req);

	put_args(cli, req, "pools");
	if (rc == CLI_OK && cli->arg_nr > 0 && json_array_size(json_object_get(req, "pools")) == 0)
		rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "the name of the pool is empty; to check all pools, omit the argument");
	if (rc == CLI_OK)
		rc = put_switch(cli, "failout", req);
	if (rc == CLI_OK)
		rc = put_switch(cli, "auto", req);
	if (rc == CLI_OK)
		return simple(cli, "check/start", req, "system checker started");
	json_decref(req);
	return rc;
}

static int
run_set_policy(struct cli *cli)
{
	bool    reset = cli_has(cli, "reset-defaults"), ask = cli_has(cli, "all-interactive");
	json_t *req = json_pack("{s:s}", "all", reset ? "DEFAULT" : ask ? "INTERACT"
									: "");
	int     rc;

	if (reset + ask + (cli->arg_nr > 0) != 1)
		rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify policies, --reset-defaults or --all-interactive");
	else
		rc = put_policies(cli, cli_arg(cli, 0), req);
	if (rc == CLI_OK)
		return simple(cli, "check/set-policy", req, "system checker policies updated");
	json_decref(req);
	return rc;
}

static int
run_get_policy(struct cli *cli)
{
	json_t            *req = json_pack("{s:b}", "last", cli_has(cli, "last")), *resp, *one;
	struct text_table *t;
	size_t             i;
	int                rc;

	put_args(cli, req, "classes");
	rc = dmg_ms(cli, "check/get-policy", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("Checker flags: %s\n\n", jstr(resp, "checker_flags"));
	t = text_table_new(2, (const char *[]){"Inconsistency Class", "Repair Action"});
	json_array_foreach(json_object_get(resp, "policies"), i, one) {
		char class[128];
		const char *text = json_string_value(one), *colon = strchr(text, ':');

		snprintf(class, sizeof(class), "%.*s", (int)(colon - text), text);
		text_table_row(t, (const char *[]){class, colon + 1});
	}
	text_table_print(t, stdout);
	text_table_free(t);
	json_decref(resp);
	return CLI_OK;
}

static int
run_repair(struct cli *cli)
{
	const char *args[] = {cli_arg(cli, 0), cli_arg(cli, 1)};
	uint64_t    numbers[2];
	char       *end;
	size_t      i;

	for (i = 0; i < 2; i++) {
		numbers[i] = strtoull(args[i], &end, 0);
		if (end == args[i] || *end != '\0')
			return cli_fail(cli, CLI_USAGE, -DER_INVAL,
					"'%s' is not a number; `dmg check query` shows the report IDs and repair options", args[i]);
	}
	return simple(cli, "check/repair", json_pack("{s:I, s:I}", "seq", (json_int_t)numbers[0], "choice", (json_int_t)numbers[1]),
		      "Repair request sent");
}

/* ---- query ---- */

static bool
is_open(const json_t *report)
{
	return jint(report, "action") == CHECK_INTERACT;
}

static const char *
pool_name(const json_t *report)
{
	return jstr(report, jstr(report, "pool_label")[0] != '\0' ? "pool_label" : "pool_uuid");
}

static const char *
option_text(const json_t *report, size_t i)
{
	return json_string_value(json_array_get(json_object_get(report, "act_msgs"), i));
}

/** "TRUST_PS: Take the label that the pool's service has (dry run)" */
static void
resolution(const json_t *report, char *buf, size_t bytes)
{
	const char *text = option_text(report, 0);
	int64_t     result = json_integer_value(json_object_get(report, "result"));

	snprintf(buf, bytes, "%s%s%s%s", check_action_name(jint(report, "action")), text != NULL ? ": " : "",
		 text != NULL ? text : "",
		 result < 0   ? " (failed)"
		 : result > 0 ? " (dry run)"
			      : "");
}

/** Those to be decided, or those that are: a row each, or one for each way to repair it. */
static void
print_table(const json_t *reports, bool open)
{
	struct text_table *t =
		text_table_new(5, (const char *[]){"ID", "Class", "Pool", "Cont", open ? "Repair Options" : "Resolution"});
	size_t             i, k, nr = 0;
	json_t            *one;
	char               id[32], text[512];

	json_array_foreach(reports, i, one) {
		if (is_open(one) != open)
			continue;
		nr++;
		snprintf(id, sizeof(id), "0x%llx", (unsigned long long)jint(one, "seq"));
		resolution(one, text, sizeof(text));
		for (k = 0; k < (open ? json_array_size(json_object_get(one, "act_msgs")) : 1); k++) {
			if (open)
				snprintf(text, sizeof(text), "%zu: %s", k, option_text(one, k));
			text_table_row(t, k == 0 ? (const char *[]){id, check_class_name(jint(one, "class")), pool_name(one),
								    jstr(one, "cont_uuid"), text}
						 : (const char *[]){"", "", "", "", text});
		}
	}
	if (nr > 0) {
		printf("- %s:\n", open ? "Action Required" : "Resolved");
		text_table_print(t, stdout);
		putchar('\n');
	}
	text_table_free(t);
}

static void
print_verbose(const json_t *report)
{
	char   text[512];
	size_t i;

	printf("  ID:         0x%llx\n  Class:      %s\n  Message:    %s\n  Pool:       %s (%s)\n",
	       (unsigned long long)jint(report, "seq"), check_class_name(jint(report, "class")), jstr(report, "msg"),
	       pool_name(report), jstr(report, "pool_uuid"));
	if (jstr(report, "cont_uuid")[0] != '\0')
		printf("  Container:  %s\n", jstr(report, "cont_uuid"));
	if (is_open(report)) {
		printf("  Potential resolution actions:\n");
		for (i = 0; i < json_array_size(json_object_get(report, "act_msgs")); i++)
			printf("    %zu: %s\n", i, option_text(report, i));
	} else {
		resolution(report, text, sizeof(text));
		printf("  Resolution: %s\n", text);
	}
	putchar('\n');
}

static void
print_pools(const json_t *resp, bool verbose)
{
	bool        done = strcmp(jstr(resp, "status"), "COMPLETED") == 0;
	json_t     *pools = json_object_get(resp, "pools"), *pool;
	const char *uuid;
	size_t      unchecked = 0, nr;

	json_object_foreach(pools, uuid, pool)
		unchecked += strcmp(jstr(pool, "status"), "CPS_UNCHECKED") == 0;
	nr = json_object_size(pools) - unchecked;
	if (nr > 0)
		printf("  %s %zu pool%s\n", done ? "Checked" : "Checking", nr, nr == 1 ? "" : "s");
	if (verbose || unchecked > 0)
		printf("\n%s\n", verbose ? "Per-Pool Checker Info:" : "Unchecked Pools:");
	json_object_foreach(pools, uuid, pool)
		if (verbose || strcmp(jstr(pool, "status"), "CPS_UNCHECKED") == 0)
			printf("  Pool %s: %u ranks, status: %s, phase: %s\n", uuid, (unsigned)jint(pool, "rank_count"),
			       jstr(pool, "status"), jstr(pool, "phase"));
}

static int
run_query(struct cli *cli)
{
	json_t *req = json_object(), *resp, *reports, *one;
	size_t  i;
	int     rc;

	put_args(cli, req, "pools");
	rc = dmg_ms(cli, "check/query", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("DAOS System Checker Info\n  Current status: %s%s%s%s\n  Current phase: %s\n", jstr(resp, "status"),
	       jstr(resp, "start_time")[0] ? " (started at: " : "", jstr(resp, "start_time"),
	       jstr(resp, "start_time")[0] ? ")" : "", jstr(resp, "scan_phase"));
	print_pools(resp, cli_has(cli, "verbose"));
	reports = json_object_get(resp, "reports");
	printf("\n%s\n", json_array_size(reports) > 0 ? "Inconsistency Reports:" : "No reports to display.");
	if (cli_has(cli, "verbose")) {
		json_array_foreach(reports, i, one)
			print_verbose(one);
	} else {
		print_table(reports, false);
		print_table(reports, true);
	}
	json_decref(resp);
	return CLI_OK;
}

/* ---- the table ---- */

static const struct cli_opt start_opts[] = {
	{"dry-run", 'n', CLI_FLAG, NULL, "report inconsistencies without repairing them"},
	{"reset", 'r', CLI_FLAG, NULL, "discard all earlier reports, including those of other pools"},
	{"failout", 'f', CLI_VALUE, "on|off", "stop if an inconsistency cannot be repaired"},
	{"auto", 'a', CLI_VALUE, "on|off", "skip inconsistencies that need a decision, instead of asking"},
	{"find-orphans", 'O', CLI_FLAG, NULL,
	 "search for pools that are missing from the system database, even if pools are named"},
	{"policies", 'p', CLI_VALUE, "CLASS:ACTION", "policies for this check only, which override the stored policies",
	 .adds = true},
	{0},
};
static const struct cli_opt query_opts[] = {{"verbose", 'v', CLI_FLAG, NULL, "show full reports and the status of each pool"}, {0}};
static const struct cli_opt set_opts[] = {
	{"reset-defaults", 'd', CLI_FLAG, NULL, "restore the default action for every class"},
	{"all-interactive", 'a', CLI_FLAG, NULL, "ask for a decision on every inconsistency"},
	{0},
};
static const struct cli_opt get_opts[] = {{"last", 'L', CLI_FLAG, NULL, "show the policies that the last check used"}, {0}};

const struct cli_cmd dmg_check_cmds[] = {
	{"enable", NULL, "Enable the system checker and start stopped ranks", .run = run_enable},
	{"disable", NULL, "Disable the system checker", .run = run_disable},
	{"start", NULL,
	 "Check the system database, pools and targets for inconsistencies, and repair them according to the policies", "[pool...]",
	 0, -1, start_opts, .run = run_start},
	{"stop", NULL, "Stop a running check", "[pool...]", 0, -1, .run = run_stop},
	{"query", NULL, "Show the results of the last check", "[pool...]", 0, -1, query_opts, .run = run_query},
	{"set-policy", NULL, "Set the repair action for classes of inconsistency", "[class:action,...]", 0, 1, set_opts,
	 .run = run_set_policy},
	{"get-policy", NULL, "Show the repair action for classes of inconsistency", "[class,...]", 0, -1, get_opts,
	 .run = run_get_policy},
	{"repair", NULL, "Choose the repair action for a report that needs a decision", "<seq-num> <action>", 2, 2,
	 .run = run_repair},
	{0},
};
