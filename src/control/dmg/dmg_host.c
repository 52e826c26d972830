/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg config generate, support collect-log: what hosts have, and what they wrote down. */
#include <daos_errno.h>
#include <errno.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/util.h"
#include "control/config/ctl_generate.h"
#include "control/common/ctl_support.h"
#include "control/dmg/dmg.h"

/* ---- config generate ---- */

static int
run_generate(struct cli *cli)
{
	struct ctl_generate g;
	json_t             *resp;
	int                 rc = ctl_generate_parse(cli, &g);

	if (rc == CLI_OK)
		rc = dmg_hosts(cli, "host/hardware-scan", json_object(), &resp);
	if (rc != CLI_OK)
		return rc;
	if (dmg_print_host_errors(resp) != CLI_OK) {
		json_decref(resp);
		return cli_fail(cli, CLI_FAILED, -DER_UNREACH,
				"not all hosts replied; a common configuration needs the hardware details of every host");
	}
	rc = ctl_generate_print(cli, &g, json_incref(json_object_get(resp, "host_responses")));
	json_decref(resp);
	return rc;
}

/* ---- support collect-log ---- */

struct remote {
	struct cli *cli;
	const char *host;
};

/** A piece of a file that is there; what the list has itself is read here. */
static int
read_remote(void *arg, const json_t *item, uint64_t offset, char **ret_buf, size_t *ret_bytes)
{
	struct remote *r = arg;
	struct dmg    *dmg = r->cli->data;
	json_t        *req, *resp;
	const char    *data;
	char           errors[4096], *buf;
	size_t         len;
	int            rc, got;

	if (json_object_get(item, "text") != NULL)
		return support_read(item, offset, ret_buf, ret_bytes);
	req = json_pack("{s:O, s:I, s:s}", "name", json_object_get(item, "name"), "offset", (json_int_t)offset, "extra",
			cli_has(r->cli, "extra-logs-dir") ? cli_get(r->cli, "extra-logs-dir") : "");
	rc = ctl_http_call(dmg->http, r->host, dmg->config->port, "host/support-read", req, &resp, errors, sizeof(errors));
	json_decref(req);
	if (rc != 0)
		return EIO;
	data = jstr(resp, "data");
	len = strlen(data);
	buf = malloc(len + 1);
	got = buf == NULL ? -1 : EVP_DecodeBlock((unsigned char *)buf, (const unsigned char *)data, (int)len);
	if (got > 0) /* the padding counts as zeros */
		got -= (len > 0 && data[len - 1] == '=') + (len > 1 && data[len - 2] == '=');
	json_decref(resp);
	if (got < 0) {
		free(buf);
		return EIO;
	}
	*ret_buf = buf;
	*ret_bytes = (size_t)got;
	return 0;
}

/** The system as dmg sees it. */
static void
store_own(struct cli *cli, struct support *s)
{
	static const char *const methods[] = {"system/query", "pool/list"};
	json_t                  *list = json_array(), *resp;

	for (unsigned i = 0; i < ARRAY_NR(methods); i++) {
		struct dmg *dmg = cli->data;
		char        errors[4096], *text;
		char        name[64];

		if (ctl_ms_call(dmg->http, dmg->config->hostlist, dmg->config->hostlist_count, dmg->config->port, methods[i], NULL,
				&resp, errors, sizeof(errors)) != 0)
			continue;
		text = json_dumps(resp, JSON_INDENT(2) | JSON_ENSURE_ASCII);
		snprintf(name, sizeof(name), "%s.json", methods[i]);
		*strchr(name, '/') = '-';
		json_array_append_new(list, json_pack("{s:s, s:s}", "name", name, "text", text != NULL ? text : ""));
		free(text);
		json_decref(resp);
	}
	(void)!support_store(s, "dmg", list, support_read_here, NULL);
	json_decref(list);
}

static int
run_collect(struct cli *cli)
{
	json_t        *req = json_pack("{s:b, s:b, s:b, s:s}", "control", support_wants(cli, "control"), "engines",
				       support_wants(cli, "server"), "system", !cli_has(cli, "log-type"), "extra",
                                cli_has(cli, "extra-logs-dir") ? cli_get(cli, "extra-logs-dir") : "");
	struct support s = {0};
	json_t        *resp, *one;
	const char    *host;
	int            err = 0, rc = support_begin(cli, "server", &s);

	if (rc == CLI_OK)
		rc = dmg_hosts(cli, "host/support-list", req, &resp);
	else
		json_decref(req);
	if (rc != CLI_OK)
		return rc;
	s.failed_nr += dmg_print_host_errors(resp) != CLI_OK;
	json_object_foreach(json_object_get(resp, "host_responses"), host, one) {
		struct remote r = {.cli = cli, .host = host};

		if (err == 0)
			err = support_store(&s, host, json_object_get(one, "items"), read_remote, &r);
	}
	json_decref(resp);
	if (err != 0)
		return cli_fail(cli, CLI_FAILED, -DER_IO, "collection stopped early; the files collected so far are in %s",
				s.folder);
	store_own(cli, &s);
	return support_end(cli, &s);
}

const struct cli_cmd dmg_config_cmds[] = {
	{"generate", "gen", "Generate a configuration for hosts that run daos_server", .opts = ctl_generate_opts,
	 .run = run_generate},
	{0},
};
const struct cli_cmd dmg_support_cmds[] = {
	{"collect-log", NULL, "Collect logs and host information from all servers", .opts = support_opts, .run = run_collect},
	{0},
};
