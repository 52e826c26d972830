/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** `dmg key`: the keys that the system accepts, and the secret of the engines. */
#include <daos_errno.h>

#include "cli/cli_text.h"
#include "control/dmg/dmg.h"

static int
run_list(struct cli *cli)
{
	static const char *const titles[] = {"ID", "Role", "Host", "State"};
	struct text_table       *table;
	json_t                  *resp, *key;
	size_t                   i;
	int                      rc = dmg_ms(cli, "key/list", json_object(), &resp);

	if (rc != CLI_OK)
		return rc;
	if (cli->json)
		return dmg_json_done(cli, resp);
	table = text_table_new(ARRAY_NR(titles), titles);
	json_array_foreach(json_object_get(resp, "keys"), i, key)
		text_table_row(table, (const char *[]){jstr(key, "id"), jstr(key, "role"), jstr(key, "host"), jstr(key, "state")});
	text_table_print(table, stdout);
	text_table_free(table);
	puts(json_is_true(json_object_get(resp, "closed")) ? "Other keys are refused until `dmg key trust` adds them."
							   : "Other keys are accepted if the authority has certified them.");
	json_decref(resp);
	return CLI_OK;
}

/** Calls @method with the command's argument as @field, unless that is NULL, and waits for the rotation that it may start. */
static int
change(struct cli *cli, const char *method, const char *field, const char *done)
{
	json_t *resp;
	int     rc = dmg_ms(cli, method, field != NULL ? json_pack("{s:s}", field, cli_arg(cli, 0)) : json_object(), &resp);

	if (rc == CLI_OK)
		rc = dmg_await_steps(cli, "key/progress", json_object(), &resp);
	if (rc != CLI_OK)
		return rc;
	if (json_object_get(resp, "keys_pending") != NULL)
		rc = cli_fail(cli, CLI_FAILED, -DER_INPROGRESS,
			      "the former secret still works, because %s. The rotation continues by itself once that is corrected",
			      jstr(resp, "keys_pending"));
	else if (cli->json)
		return dmg_json_done(cli, resp);
	else
		puts(done);
	json_decref(resp);
	return rc;
}

static int
run_revoke(struct cli *cli)
{
	return change(cli, "key/revoke", "id", "The key is revoked.");
}

static int
run_trust(struct cli *cli)
{
	return change(cli, "key/trust", "id", "The key is trusted.");
}

static int
run_close(struct cli *cli)
{
	return change(cli, "key/close", NULL, "Keys that are not in the list are refused.");
}

static int
run_rotate(struct cli *cli)
{
	return change(cli, "key/rotate", NULL, "The engines have a new secret, and refuse the former one.");
}

static int
run_dismiss(struct cli *cli)
{
	return change(cli, "key/dismiss", "host", "The warning is dismissed. A copy of those keys would still work.");
}

void
dmg_readmit_hosts(struct cli *cli)
{
	struct dmg *dmg = cli->data, system = *dmg;
	char        errors[2048];

	/* --host-list has replaced the hosts that lead to the management service. */
	if (ctl_client_config_load(cli_get(cli, "config-path"), &system.config, errors, sizeof(errors)) != 0)
		return;
	for (uint32_t i = 0; i < dmg->config->hostlist_count; i++) {
		const char *host = dmg->config->hostlist[i];
		json_t     *resp = NULL, *refused = NULL;

		if (ctl_http_call(dmg->http, host, dmg->config->port, "host/server-version", NULL, &resp, errors, sizeof(errors)) ==
		    -DER_UNREACH)
			refused = ctl_http_refused_server(dmg->http);
		if (refused != NULL) {
			dmg_use_host_cache(&system);
			if (ctl_ms_call(dmg->http, system.config->hostlist, system.config->hostlist_count, system.config->port,
					"key/readmit", refused, &resp, errors, sizeof(errors)) == 0)
				fprintf(stderr, "The keys of the removed host %s work again.\n", host);
			else
				fprintf(stderr, "%s cannot return to the system: %s\n", host, errors);
		}
		json_decref(refused);
		json_decref(resp);
	}
	ctl_client_config_free(system.config);
}

const struct cli_cmd dmg_key_cmds[] = {
	{"list", "ls", "List the keys of servers, agents and administrators", .run = run_list},
	{"revoke", NULL, "Refuse a key, and the tickets that it has obtained", "<id>", 1, 1, .run = run_revoke},
	{"trust", NULL, "Accept a key that is unknown or revoked", "<id>", 1, 1, .run = run_trust},
	{"close", NULL, "Refuse all keys that are not in the list", .run = run_close},
	{"rotate", NULL, "Replace the secret in fabric.key on all storage hosts, in service", .run = run_rotate},
	{"dismiss", NULL, "End the warning about a removed host whose keys you have erased", "<host>", 1, 1, .run = run_dismiss},
	{0},
};
