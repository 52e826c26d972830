/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg: the administrator's command. Asks daos_server over the management API and prints what it says. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli_text.h"
#include "base/text_parse.h"
#include "control/common/ctl_hostlist.h"
#include "control/dmg/dmg.h"
#include "control/dmg/dmg_json.h"

static int
run_version(struct cli *cli)
{
	if (cli->json)
		return cli_json_out(cli, cli_version_doc("DAOS Management Tool"), NULL, 0);
	printf("dmg version %s\n", D_RELEASE_NAME);
	return CLI_OK;
}

static int
run_server_version(struct cli *cli)
{
	json_t     *resp, *one;
	const char *host;
	int         rc = dmg_hosts(cli, "host/server-version", json_object(), &resp);

	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	json_object_foreach(json_object_get(resp, "host_responses"), host, one) {
		printf("%s: %s ", host, jstr(one, "name"));
		cli_version_print(one);
	}
	rc = dmg_print_host_errors(resp);
	json_decref(resp);
	return rc;
}

static const struct cli_opt global_opts[] = {
	{"insecure", 'i', CLI_FLAG, NULL, "disable authentication and use plain HTTP"},
	{"debug", 'd', CLI_FLAG, NULL, "print requests and replies"},
	{"log-file", 0, CLI_VALUE, "PATH", "write debug output to this file"},
	{"json", 'j', CLI_FLAG, NULL, "print the output as JSON"},
	{"json-logging", 'J', CLI_FLAG, NULL, "write log messages as JSON"},
	{"config-path", 'o', CLI_VALUE, "PATH",
	 "configuration file (default ~/.daos_control.yml, then /etc/daos/daos_control.yml)"},
	{"host-list", 'l', CLI_VALUE, "HOSTS", "hosts to contact instead of the configured ones: host[:port],node[1-3]",
	 .adds = true},
	{"allow-proxy", 0, CLI_FLAG, NULL, "accepted for compatibility: proxies are never used", .hidden = true},
	{0},
};

static const struct cli_cmd cmds[] = {
	{"status", NULL, "Check the health of the system, and explain each problem", .opts = dmg_status_opts,
	 .run = dmg_run_status},
	{"storage", "sto", "Scan and format storage", .subs = dmg_storage_cmds},
	{"network", "net", "Scan network interfaces", .subs = dmg_network_cmds},
	{"system", "sys", "Query, start, stop and erase the system", .subs = dmg_system_cmds},
	{"pool", NULL, "Create, query and destroy pools", .subs = dmg_pool_cmds},
	{"container", "cont", "Administer containers", .subs = dmg_container_cmds},
	{"server", "srv", "Change the settings of running servers", .subs = dmg_server_cmds},
	{"check", "chk", "Find and repair inconsistencies between the system database, pools, containers and targets",
	 .subs = dmg_check_cmds},
	{"config", "cfg", "Generate server configurations", .subs = dmg_config_cmds},
	{"support", "supp", "Collect logs for troubleshooting", .subs = dmg_support_cmds},
	{"telemetry", "telem", "Read server metrics and configure Prometheus", .subs = dmg_telemetry_cmds},
	{"token", NULL, "Create and revoke the tokens with which hosts join", .subs = dmg_token_cmds},
	{"key", NULL, "List and revoke keys, and rotate the secret of the engines", .subs = dmg_key_cmds},
	{"console", NULL, "Manage the web console", .subs = dmg_console_cmds},
	{"faults", NULL, "Inject faults to test the system checker", .subs = dmg_fault_cmds, .hidden = true},
	{"server-version", NULL, "Print the servers' versions", .run = run_server_version},
	{"version", NULL, "Print the version of dmg", .run = run_version},
	CLI_MANPAGE,
	{0},
};

/* ---- calls ---- */

/** Replaces the configured hosts by those of --host-list. An exit code. */
static int
use_host_list(struct cli *cli, struct ctl_client_config *config)
{
	char         why[512], *text;
	const char **hosts;
	int          rc = ctl_hostlist_expand(cli_get(cli, "host-list"), &text, why, sizeof(why));

	if (rc != 0)
		return cli_fail(cli, CLI_USAGE, rc, "--host-list: %s", why);
	hosts = calloc(strlen(text) / 2 + 1, sizeof(*hosts));
	if (hosts == NULL) {
		free(text);
		return cli_fail(cli, CLI_FAILED, -DER_NOMEM, "out of memory");
	}
	config->hostlist = hosts; /* the text lives as long as the process: this is a command */
	config->hostlist_count = 0;
	for (struct text_list l = {text}; text_list_next(&l);) {
		text[l.item - text + l.len] = '\0';
		hosts[config->hostlist_count++] = l.item;
	}
	return CLI_OK;
}

static int
before(struct cli *cli)
{
	struct dmg *dmg = cli->data;
	char        errors[2048];
	const char *path = cli_get(cli, "config-path");
	int         rc;

	if (cli->path[0]->run == run_version || cli->path[0]->run == cli_run_manpage)
		return CLI_OK;
	rc = ctl_client_config_load(path, &dmg->config, errors, sizeof(errors));
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "configuration %s: %s", path ? path : "of dmg", errors);
	if (cli_has(cli, "insecure"))
		dmg->config->transport_config->allow_insecure = true;
	rc = cli_has(cli, "host-list") ? use_host_list(cli, dmg->config) : CLI_OK;
	if (rc != CLI_OK)
		return rc;
	if (cli->path[0]->subs == dmg_telemetry_cmds) /* their port wants no certificates */
		return CLI_OK;
	rc = ctl_http_open(dmg->config->transport_config, 300, &dmg->http, errors, sizeof(errors));
	if (rc == -DER_NO_CERT && path == NULL)
		return cli_fail(cli, CLI_FAILED, rc,
				"run dmg as root on a storage host, which has the administrator's certificate. On this host: %s",
				errors);
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "%s", errors);
	if (!cli_has(cli, "host-list"))
		dmg_use_host_cache(dmg);
	if (dmg->config->named)
		ctl_http_set_system(dmg->http, dmg->config->name);
	return CLI_OK;
}

static void
debug_print(struct cli *cli, const char *what, const char *method, const json_t *doc)
{
	char *text;
	FILE *f;

	if (!cli_has(cli, "debug"))
		return;
	f = cli_has(cli, "log-file") ? fopen(cli_get(cli, "log-file"), "a") : stderr;
	text = doc ? json_dumps(doc, JSON_COMPACT) : NULL;
	if (f != NULL)
		fprintf(f, "DEBUG: %s %s %s\n", what, method, text ? text : "");
	free(text);
	if (f != NULL && f != stderr)
		fclose(f);
}

int
dmg_ms(struct cli *cli, const char *method, json_t *request, json_t **ret_response)
{
	struct dmg *dmg = cli->data;
	char        errors[4096];
	int         rc;

	debug_print(cli, "request", method, request);
	rc = ctl_ms_call(dmg->http, dmg->config->hostlist, dmg->config->hostlist_count, dmg->config->port, method, request,
			 ret_response, errors, sizeof(errors));
	json_decref(request);
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "%s", errors);
	debug_print(cli, "response", method, *ret_response);
	return CLI_OK;
}

int
dmg_ms_quiet(struct cli *cli, const char *method, json_t *request, json_t **ret_response)
{
	struct dmg                     *dmg = cli->data;
	char                            errors[4096];
	const struct ctl_client_config *conf = dmg->config;
	int                             rc;

	rc = ctl_ms_call(dmg->http, conf->hostlist, conf->hostlist_count, conf->port, method, request, ret_response, errors,
			 sizeof(errors));
	json_decref(request);
	return rc;
}

/** The hosts that a command about hosts goes to, as the keys of an object. A failed discovery is added to @failed. */
static json_t *
target_hosts(struct cli *cli, json_t *failed)
{
	const struct ctl_client_config *config = ((struct dmg *)cli->data)->config;
	json_t                         *hosts = json_object(), *resp = NULL, *member;
	uint32_t                        configured_nr = config->hostlist_count;
	size_t                          i;

	if (config->discover_hosts && !cli_has(cli, "host-list")) {
		if (dmg_ms_quiet(cli, "system/query", json_object(), &resp) != 0)
			json_object_set_new(failed, "discover_hosts",
					    json_string("the management service does not list the hosts, so only the first of "
							"hostlist was asked; name the others with -l"));
		json_array_foreach(json_object_get(resp, "members"), i, member)
			json_object_set_new(hosts, jstr(member, "addr"), json_true());
		json_decref(resp);
		configured_nr = json_object_size(hosts) == 0 ? 1 : 0;
	}
	for (i = 0; i < configured_nr; i++)
		json_object_set_new_nocheck(hosts, config->hostlist[i], json_true());
	return hosts;
}

int
dmg_hosts(struct cli *cli, const char *method, json_t *request, json_t **ret_response)
{
	struct dmg *dmg = cli->data;
	json_t     *ok = json_object(), *failed = json_object(), *hosts = target_hosts(cli, failed), *resp, *unused;
	char        errors[4096] = "";
	const char *host;
	int         rc = 0;

	debug_print(cli, "request", method, request);
	json_object_foreach(hosts, host, unused) {
		rc = ctl_http_call(dmg->http, host, dmg->config->port, method, request, &resp, errors, sizeof(errors));
		if (rc == 0)
			json_object_set_new(ok, host, resp);
		else
			json_object_set_new(failed, host, json_string(errors));
	}
	json_decref(request);
	json_decref(hosts);
	if (json_object_size(ok) == 0) {
		json_decref(ok);
		json_decref(failed);
		return cli_fail(cli, CLI_FAILED, rc, "%s", errors);
	}
	*ret_response = json_pack("{s:o, s:o}", "host_responses", ok, "host_errors", failed);
	debug_print(cli, "response", method, *ret_response);
	return CLI_OK;
}

/** Does a list of "results", here or in a part of the response, have one that failed? */
static bool
has_failed_result(json_t *part)
{
	const char *key;
	json_t     *item;
	size_t      i;
	bool        failed = false;

	json_array_foreach(json_object_get(part, "results"), i, item)
		failed = failed || json_is_true(json_object_get(item, "errored")) || jint(item, "status") != 0;
	json_array_foreach(json_object_get(part, "responses"), i, item)
		failed = failed || has_failed_result(item);
	json_object_foreach(json_object_get(part, "host_responses"), key, item)
		failed = failed || has_failed_result(item);
	return failed;
}

int
dmg_json_done(struct cli *cli, json_t *response)
{
	bool failed;

	if (!cli->json)
		return -1;
	failed = json_object_size(json_object_get(response, "host_errors")) > 0 || has_failed_result(response);
	cli_json_out(cli, dmg_json_convert(cli, response),
		     failed ? "the command failed on some hosts, ranks or pools; the response lists them" : NULL,
		     failed ? -DER_MISC : 0);
	return failed ? CLI_FAILED : CLI_OK;
}

int
dmg_print_host_errors(const json_t *response)
{
	const char *host;
	json_t     *text, *errors = json_object_get(response, "host_errors");

	json_object_foreach(errors, host, text)
		fprintf(stderr, "ERROR: dmg: %s\n", json_string_value(text));
	return json_object_size(errors) > 0 ? CLI_FAILED : CLI_OK;
}

/* ---- forms ---- */

const char *
jstr(const json_t *obj, const char *key)
{
	const char *text = json_string_value(json_object_get(obj, key));

	return text ? text : "";
}

uint64_t
jint(const json_t *obj, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(obj, key));
}

char *
jranks(const json_t *array)
{
	size_t    nr = json_array_size(array), i;
	uint32_t *ranks = calloc(nr + 1, sizeof(*ranks));
	char     *text;

	if (ranks == NULL)
		return NULL;
	for (i = 0; i < nr; i++)
		ranks[i] = (uint32_t)json_integer_value(json_array_get(array, i));
	text = text_ranks(ranks, nr);
	free(ranks);
	return text;
}

int
dmg_put_ranks(struct cli *cli, const char *opt, json_t *request, const char *key)
{
	uint32_t *ranks, nr, i;
	json_t   *array;

	if (!cli_has(cli, opt))
		return CLI_OK;
	if (text_parse_ranks(cli_get(cli, opt), &ranks, &nr) != 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s is not a valid list of ranks, such as 0-3,5", opt,
				cli_get(cli, opt));
	if (nr == 0) { /* the server would take an empty list for all; it usually comes from a shell variable that is not set */
		free(ranks);
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s is empty: give a list such as 0-3,5, or leave the option out",
				opt);
	}
	array = json_array();
	for (i = 0; i < nr; i++)
		json_array_append_new(array, json_integer(ranks[i]));
	free(ranks);
	json_object_set_new(request, key, array);
	return CLI_OK;
}

int
dmg_put_selection(struct cli *cli, json_t *request)
{
	char why[512], *hosts = NULL;
	int  rc = dmg_put_ranks(cli, "ranks", request, "ranks"); /* checks the list, which the server takes as text */

	if (rc != CLI_OK)
		return rc;
	rc = cli_has(cli, "rank-hosts") ? ctl_hostlist_expand(cli_get(cli, "rank-hosts"), &hosts, why, sizeof(why)) : 0;
	if (rc != 0)
		return cli_fail(cli, CLI_USAGE, rc, "--rank-hosts: %s", why);
	json_object_set_new(request, "ranks", json_string(cli_has(cli, "ranks") ? cli_get(cli, "ranks") : ""));
	json_object_set_new(request, "hosts", json_string(hosts != NULL ? hosts : ""));
	free(hosts);
	return CLI_OK;
}

int
dmg_put_props(struct cli *cli, const char *text, json_t *request, const char *key)
{
	json_t *props = json_array();

	json_object_set_new(request, key, props);
	for (struct text_list l = {text}; text_list_next(&l);) {
		const char *colon = memchr(l.item, ':', l.len);

		if (colon == NULL || colon == l.item)
			return cli_fail(cli, CLI_USAGE, -DER_INVAL,
					"'%.*s' is not a valid property: expected name:value[,name:value...]", (int)l.len, l.item);
		json_array_append_new(props, json_pack("{s:s%, s:s%}", "name", l.item, (size_t)(colon - l.item), "value", colon + 1,
						       (size_t)(l.item + l.len - colon - 1)));
	}
	return CLI_OK;
}

int
main(int argc, char **argv)
{
	static const struct cli_program program = {
		.name = "dmg",
		.help = "Manages the storage, ranks and pools of a DAOS system.",
		.opts = global_opts,
		.cmds = cmds,
		.before = before,
	};
	struct dmg dmg = {0};
	int        rc = cli_main(&program, argc, argv, &dmg);

	ctl_http_close(dmg.http);
	return rc;
}
