/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg status: prints the health report of the first server that responds. The server makes the verdict. */
#include <daos_errno.h>
#include <string.h>

#include "cli/cli_text.h"
#include "control/pki/ctl_cert.h"
#include "control/dmg/dmg.h"

#define ALIVE_MS       4000
#define REPORT_MS      57000 /* longer than the time limits of the server's check together */
#define NAGIOS_UNKNOWN 3
#define SAME_ID_MAX    3 /* problems of one kind that are printed without --verbose */

const struct cli_opt dmg_status_opts[] = {
	{"verbose", 'v', CLI_FLAG, NULL, "print all problems, and not only the first three of each kind"},
	{"nagios", 0, CLI_FLAG, NULL, "exit as a monitoring plugin does: 0 healthy, 1 warning, 2 critical, 3 unknown"},
	{0},
};

/** A short call comes first, so that a server that hangs costs only a few seconds. */
static int
request_report(const struct dmg *dmg, const char *host, json_t **ret_report, char *error, size_t error_bytes)
{
	json_t *version = NULL, *request;
	int     rc;

	ctl_http_set_timeout(dmg->http, ALIVE_MS, ALIVE_MS);
	rc = ctl_http_call(dmg->http, host, dmg->config->port, "host/server-version", NULL, &version, error, error_bytes);
	json_decref(version);
	if (rc != 0)
		return rc;
	ctl_http_set_timeout(dmg->http, ALIVE_MS, REPORT_MS);
	request = json_pack("{s:b}", "probe", 1);
	rc = ctl_http_call(dmg->http, host, dmg->config->port, "system/status", request, ret_report, error, error_bytes);
	json_decref(request);
	if (rc == -DER_NONEXIST)
		snprintf(error, error_bytes, "%s: the server is of an earlier release; upgrade it, or use `dmg system query`",
			 host);
	return rc;
}

static void
print_count(const json_t *report, const char *title, const char *key, const char *state)
{
	const json_t *count = json_object_get(report, key);

	printf("%-9s %u of %u %s\n", title, (unsigned)jint(count, "ok"), (unsigned)jint(count, "total"), state);
}

static void
print_pools(const json_t *pools)
{
	struct text_table *table =
		text_table_new(7, (const char *[]){"Pool", "Usable", "Available", "Used", "Redundancy", "Survives", "Scrubbing"});
	json_t            *pool;
	size_t             i;

	json_array_foreach(pools, i, pool) {
		char     usable[32] = "-", available[32] = "-", used[16] = "-", redundancy[32] = "-", survives[32] = "-";
		unsigned host_nr = (unsigned)jint(pool, "survives");
		json_t  *scrubs = json_object_get(pool, "scrubs");

		if (json_object_get(pool, "usable_bytes") != NULL) {
			text_bytes(jint(pool, "usable_bytes"), usable, sizeof(usable));
			text_bytes(jint(pool, "available_bytes"), available, sizeof(available));
			snprintf(used, sizeof(used), "%u%%", (unsigned)jint(pool, "used_percent"));
			snprintf(redundancy, sizeof(redundancy), "rd_fac:%u", (unsigned)jint(pool, "rd_fac"));
		}
		if (json_object_get(pool, "survives") != NULL)
			snprintf(survives, sizeof(survives), "%u failed host%s", host_nr, host_nr == 1 ? "" : "s");
		text_table_row(table, (const char *[]){jstr(pool, "label"), usable, available, used, redundancy, survives,
						       scrubs == NULL         ? "-"
						       : json_is_true(scrubs) ? "on"
									      : "off"});
	}
	text_table_print(table, stdout);
	text_table_free(table);
}

/** This is no problem of the system's health: it follows each reboot of a single host, and concerns only S3. */
static void
print_date_delays(const json_t *pools)
{
	const json_t *pool;
	size_t        i;

	json_array_foreach(pools, i, pool) {
		const char *label = json_string_value(json_object_get(pool, "label"));
		long long   minutes = json_integer_value(json_object_get(pool, "date_delay_s")) / 60;

		if (minutes > 0 && label != NULL)
			printf("\nNote: S3 retentions and lifecycle rules in pool %s apply %lld h %lld min late, after downtime or "
			       "a step of the clocks.\n"
			       "  That ends within a week. If the servers' clocks are right, run `dmg pool confirm-time %s`.\n",
			       label, minutes / 60, minutes % 60, label);
	}
}

static void
print_problems(const json_t *problems, bool verbose)
{
	json_t *counts = json_object(), *problem, *advice;
	size_t  hidden_nr = 0, i, k;

	json_array_foreach(problems, i, problem) {
		const char *id = jstr(problem, "id");

		json_object_set_new(counts, id, json_integer((json_int_t)jint(counts, id) + 1));
		if (!verbose && jint(counts, id) > SAME_ID_MAX) {
			hidden_nr++;
			continue;
		}
		printf("\n[%s] %s\n", jstr(problem, "severity"), jstr(problem, "summary"));
		json_array_foreach(json_object_get(problem, "advice"), k, advice)
			if (json_is_string(advice))
				printf("  - %s\n", json_string_value(advice));
	}
	if (hidden_nr > 0)
		printf("\n`dmg status --verbose` prints %zu more of the same kinds.\n", hidden_nr);
	json_decref(counts);
}

static void
print_report(const json_t *report, bool verbose)
{
	const json_t *problems = json_object_get(report, "problems"), *pools = json_object_get(report, "pools");
	size_t        nr = json_array_size(problems);
	char          size[32];

	printf("Status:   %s", jstr(report, "verdict"));
	if (nr > 0)
		printf(", %zu problem%s", nr, nr > 1 ? "s" : "");
	printf("\nSystem:   %s, checked by %s\n", jstr(report, "system"), jstr(report, "checked_by"));
	printf("Leader:   %s\n", jstr(report, "leader")[0] != '\0' ? jstr(report, "leader") : "none found");
	print_count(report, "Hosts:", "hosts", "responding");
	print_count(report, "Engines:", "engines", "in service");
	print_count(report, "Disks:", "disks", "working, on the engines that respond");
	printf("Spare:    %s of raw space is not in any pool\n\n",
	       text_bytes(jint(report, "unreserved_bytes"), size, sizeof(size)));
	if (json_array_size(pools) > 0)
		print_pools(pools);
	else
		printf("No pools are known.\n");
	print_problems(problems, verbose);
	print_date_delays(pools);
}

/** No server knows the administrator's certificate, so it is not part of the verdict. */
static void
warn_of_own_certificate(const struct ctl_transport *transport)
{
	char text[4400];

	if (!transport->allow_insecure && ctl_cert_state(transport->cert, text, sizeof(text)) != CTL_CERT_GOOD)
		fprintf(stderr, "WARNING: dmg: %s\n", text);
}

int
dmg_run_status(struct cli *cli)
{
	const struct dmg *dmg = cli->data;
	json_t           *report = NULL;
	char              error[1024] = "", errors[3000] = "";
	int               level, rc = -DER_UNREACH;

	warn_of_own_certificate(dmg->config->transport_config);
	for (uint32_t i = 0; i < dmg->config->hostlist_count && rc != 0; i++) {
		rc = request_report(dmg, dmg->config->hostlist[i], &report, error, sizeof(error));
		snprintf(errors + strlen(errors), sizeof(errors) - strlen(errors), "\n  %s", error);
	}
	/* The list that `daos_server init` writes has only the first host. This call also tries the cached database hosts. */
	if (rc != 0 && dmg->config->discover_hosts) {
		ctl_http_set_timeout(dmg->http, ALIVE_MS, REPORT_MS);
		rc = dmg_ms_quiet(cli, "system/status", json_pack("{s:b}", "probe", 1), &report);
	}
	if (rc != 0)
		return cli_fail(cli, cli_has(cli, "nagios") ? NAGIOS_UNKNOWN : CLI_FAILED, rc,
				"the status is unknown, because no server has reported it:%s", errors);
	level = (int)jint(report, "level");
	if (cli->json)
		cli_json_out(cli, json_incref(report), level > 0 ? "the system has problems; the response lists them" : NULL,
			     level > 0 ? -DER_MISC : 0);
	else
		print_report(report, cli_has(cli, "verbose"));
	json_decref(report);
	return level == 0 || cli_has(cli, "nagios") ? level : CLI_FAILED;
}
