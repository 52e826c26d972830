/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg telemetry: metrics of one host, and a configuration for Prometheus. */
#include <daos_errno.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text_parse.h"
#include "cli/cli_text.h"
#include "control/common/ctl_addr.h"
#include "control/common/ctl_metrics.h"
#include "control/dmg/dmg.h"

/* ---- metrics ---- */

static int
parse_port(struct cli *cli, uint32_t *ret_port)
{
	const char   *text = cli_get(cli, "port");
	char         *end = "";
	unsigned long port = text == NULL ? CTL_METRICS_PORT : strtoul(text, &end, 10);

	if (port == 0 || port > UINT16_MAX || *end != '\0')
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--port=%s is not a valid port", text);
	*ret_port = (uint32_t)port;
	return CLI_OK;
}

/** Of the only host in the list. A port that it has there is that of the management API. */
static int
fetch(struct cli *cli, json_t **ret_sets)
{
	const struct dmg *dmg = cli->data;
	struct ctl_addr   host;
	char              errors[2048];
	uint32_t          port;
	int               rc = parse_port(cli, &port);

	if (rc != CLI_OK)
		return rc;
	if (dmg->config->hostlist_count != 1)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"%u hosts are configured, but metrics are read from one host; select it with -l HOST",
				dmg->config->hostlist_count);
	rc = ctl_addr_parse(dmg->config->hostlist[0], 0, &host, errors, sizeof(errors));
	if (rc == 0 && !cli->json)
		printf("connecting to %s:%u...\n", host.host, port);
	if (rc == 0)
		rc = ctl_metrics_fetch(host.host, port, ret_sets, errors, sizeof(errors));
	return rc != 0 ? cli_fail(cli, CLI_FAILED, rc, "%s", errors) : CLI_OK;
}

/** "counter" as people read it. */
static const char *
type_title(const json_t *set, char buf[32])
{
	snprintf(buf, 32, "%s", jstr(set, "type"));
	buf[0] = (char)(buf[0] >= 'a' && buf[0] <= 'z' ? buf[0] - 'a' + 'A' : buf[0]);
	return buf;
}

static int
run_list(struct cli *cli)
{
	static const char *const titles[] = {"Metric Set", "Type", "Description"};
	struct text_table       *table;
	json_t                  *sets, *set;
	size_t                   i;
	char                     type[32];
	int                      rc = fetch(cli, &sets);

	if (rc != CLI_OK)
		return rc;
	json_array_foreach(sets, i, set)
		json_object_set_new(set, "metrics", json_null());
	if (cli->json)
		return cli_json_out(cli, json_pack("{s:o}", "available_metric_sets", sets), NULL, 0);
	table = text_table_new(3, titles);
	json_array_foreach(sets, i, set) {
		const char *cells[] = {jstr(set, "name"), type_title(set, type), jstr(set, "description")};

		text_table_row(table, cells);
	}
	text_table_print(table, stdout);
	text_table_free(table);
	json_decref(sets);
	return CLI_OK;
}

/** "(pool=..., rank=0)" */
static void
labels_text(const json_t *metric, char *buf, size_t bytes)
{
	json_t     *labels = json_object_get(metric, "labels"), *value;
	const char *key;
	size_t      at = 0;

	snprintf(buf, bytes, "N/A");
	json_object_foreach(labels, key, value)
		if (at < bytes)
			at += snprintf(buf + at, bytes - at, "%s%s=%s", at == 0 ? "(" : ", ", key, json_string_value(value));
	if (at > 0 && at < bytes)
		snprintf(buf + at, bytes - at, ")");
}

static void
row(struct text_table *table, const char *name, const char *labels, const json_t *value)
{
	char        text[64];
	const char *cells[] = {name, labels, text};

	if (json_is_string(value))
		snprintf(text, sizeof(text), "%s", json_string_value(value));
	else
		snprintf(text, sizeof(text), "%.15g", json_number_value(value));
	text_table_row(table, cells);
}

static void
rows_of_distribution(struct text_table *table, const json_t *metric, const char *labels)
{
	json_t     *part;
	const char *key;
	size_t      i;
	char        name[64];

	row(table, "Sample Count", labels, json_object_get(metric, "sample_count"));
	row(table, "Sample Sum", labels, json_object_get(metric, "sample_sum"));
	json_array_foreach(json_object_get(metric, "buckets"), i, part) {
		snprintf(name, sizeof(name), "Bucket(%zu) Upper Bound", i);
		row(table, name, labels, json_object_get(part, "upper_bound"));
		snprintf(name, sizeof(name), "Bucket(%zu) Cumulative Count", i);
		row(table, name, labels, json_object_get(part, "cumulative_count"));
	}
	json_object_foreach(json_object_get(metric, "quantiles"), key, part) {
		snprintf(name, sizeof(name), "Quantile(%.32s)", key);
		row(table, name, labels, part);
	}
}

static void
print_set(const json_t *set)
{
	static const char *const titles[] = {"Metric", "Labels", "Value"};
	struct text_table       *table = text_table_new(3, titles);
	json_t                  *metric, *value;
	char                     type[32], labels[2048];
	size_t                   i;

	printf("- Metric Set: %s (Type: %s)\n  %s\n", jstr(set, "name"), type_title(set, type), jstr(set, "description"));
	json_array_foreach(json_object_get(set, "metrics"), i, metric) {
		labels_text(metric, labels, sizeof(labels));
		value = json_object_get(metric, "value");
		if (value != NULL)
			row(table, type, labels, value);
		else
			rows_of_distribution(table, metric, labels);
	}
	text_table_print(table, stdout);
	text_table_free(table);
	putchar('\n');
}

static bool
is_wanted(const json_t *set, const char *names)
{
	for (struct text_list l = {names}; text_list_next(&l);)
		if (text_list_item_is(&l, jstr(set, "name")))
			return true;
	return names == NULL || names[0] == '\0';
}

/** A name that no set has is a mistake, which a missing row would not show. */
static int
check_names(struct cli *cli, const char *names, const json_t *found)
{
	for (struct text_list l = {names}; text_list_next(&l);) {
		size_t  i;
		json_t *set;
		bool    is_there = false;

		json_array_foreach(found, i, set)
			is_there = is_there || text_list_item_is(&l, jstr(set, "name"));
		if (!is_there)
			return cli_fail(cli, CLI_FAILED, -DER_METRIC_NOT_FOUND,
					"this host has no metric set '%.*s'; `dmg telemetry metrics list` lists the metric sets",
					(int)l.len, l.item);
	}
	return CLI_OK;
}

static int
run_query(struct cli *cli)
{
	const char *names = cli_get(cli, "metrics");
	json_t     *sets, *set, *found = json_array();
	size_t      i;
	int         rc = fetch(cli, &sets);

	if (rc != CLI_OK)
		return rc;
	json_array_foreach(sets, i, set)
		if (is_wanted(set, names))
			json_array_append(found, set);
	json_decref(sets);
	rc = check_names(cli, names, found);
	if (rc == CLI_OK && cli->json)
		return cli_json_out(cli, json_pack("{s:o}", "metric_sets", found), NULL, 0);
	for (i = 0; rc == CLI_OK && i < json_array_size(found); i++)
		print_set(json_array_get(found, i));
	json_decref(found);
	return rc;
}

/* ---- config ---- */

#define OURS "# Written by `dmg telemetry config`, which replaces it.\n"

/** May the file be written? Only what this command wrote is replaced. */
static bool
is_ours(const char *path)
{
	char  line[sizeof(OURS)] = "";
	FILE *f = fopen(path, "re");

	if (f == NULL)
		return errno == ENOENT;
	if (fgets(line, sizeof(line), f) == NULL)
		line[0] = '\0';
	fclose(f);
	return strcmp(line, OURS) == 0;
}

/** Alert rules are installed beside the programs: PREFIX/bin/dmg, PREFIX/share/daos. */
static bool
find_rules(char *path, size_t bytes)
{
	char    exe[2048];
	ssize_t len = readlink("/proc/self/exe", exe, sizeof(exe) - 1);

	if (len < 0)
		return false;
	exe[len] = '\0';
	for (int i = 0; i < 2 && strrchr(exe, '/') != NULL; i++)
		*strrchr(exe, '/') = '\0';
	snprintf(path, bytes, "%s/share/daos/daos_alerts.yml", exe);
	return access(path, R_OK) == 0;
}

static int
write_config(const struct ctl_client_config *conf, const char *path, uint32_t port, char *errors, size_t errors_bytes)
{
	FILE           *f = fopen(path, "we");
	struct ctl_addr host;
	char            text[CTL_ADDR_TEXT], rules[2100];
	int             rc = f == NULL ? -DER_NO_PERM : 0;

	if (f == NULL) {
		snprintf(errors, errors_bytes, "cannot write %s: %s", path, strerror(errno));
		return rc;
	}
	fputs(OURS, f);
	if (find_rules(rules, sizeof(rules)))
		fprintf(f, "rule_files: ['%s']\n", rules);
	fputs("scrape_configs:\n- job_name: daos\n  scrape_interval: 5s\n  static_configs:\n  - targets:\n", f);
	for (uint32_t i = 0; i < conf->hostlist_count && rc == 0; i++) {
		rc = ctl_addr_parse(conf->hostlist[i], 0, &host, errors, errors_bytes);
		if (rc == 0)
			fprintf(f, "    - '%s'\n", ctl_addr_text(host.host, port, text, sizeof(text)));
	}
	if (fclose(f) != 0 && rc == 0) {
		snprintf(errors, errors_bytes, "cannot write %s: %s", path, strerror(errno));
		rc = -DER_NOSPACE;
	}
	return rc;
}

static int
run_config(struct cli *cli)
{
	const struct dmg *dmg = cli->data;
	const char       *home = getenv("HOME"), *system = cli_get(cli, "system");
	char              path[4096], errors[4600];
	uint32_t          port;
	int               rc = parse_port(cli, &port);

	if (rc != CLI_OK)
		return rc;
	if (system != NULL && strcasecmp(system, "prometheus") != 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--system=%s is not supported; the only choice is prometheus", system);
	snprintf(path, sizeof(path), "%s/.prometheus.yml", home != NULL ? home : "");
	if (!is_ours(path))
		return cli_fail(cli, CLI_FAILED, -DER_EXIST,
				"%s was not written by this command and was left unchanged; move it away first", path);
	rc = write_config(dmg->config, path, port, errors, sizeof(errors));
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "%s", errors);
	if (cli->json)
		return cli_json_out(cli, json_pack("{s:s}", "config", path), NULL, 0);
	printf("Wrote the Prometheus configuration for %u host%s to %s. Start Prometheus with\n"
	       "    prometheus --config.file=%s\n"
	       "To install it on Debian, run: apt install prometheus. Each daos_server.yml needs `telemetry_port: %u`.\n",
	       dmg->config->hostlist_count, dmg->config->hostlist_count == 1 ? "" : "s", path, path, port);
	return CLI_OK;
}

#define PORT_OPT \
	{ \
		"port", 'p', CLI_VALUE, "PORT", "telemetry_port of the host (default 9191)" \
	}
static const struct cli_opt list_opts[] = {PORT_OPT, {0}};
static const struct cli_opt query_opts[] = {
	PORT_OPT,
	{"metrics", 'm', CLI_VALUE, "NAMES", "only these metric sets, separated by commas", .adds = true},
	{0},
};
static const struct cli_opt config_opts[] = {
	PORT_OPT,
	{"install-dir", 'i', CLI_VALUE, "DIR", "accepted for compatibility: Debian's prometheus is used"},
	{"system", 's', CLI_VALUE, "NAME", "monitoring system (default prometheus)"},
	{0},
};
static const struct cli_cmd metrics_cmds[] = {
	{"list", NULL, "List the names, types and descriptions of a host's metrics", .opts = list_opts, .run = run_list},
	{"query", NULL, "Show the values of a host's metrics", .opts = query_opts, .run = run_query},
	{0},
};
const struct cli_cmd dmg_telemetry_cmds[] = {
	{"config", NULL, "Write a Prometheus configuration for the hosts in dmg's configuration", .opts = config_opts,
	 .run = run_config},
	{"metrics", NULL, "Read the metrics of one host, selected with -l", .subs = metrics_cmds},
	{0},
};
