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
run_rotate(struct cli *cli)
{
	return change(cli, "key/rotate", NULL, "The engines have a new secret, and refuse the former one.");
}

static int
run_dismiss(struct cli *cli)
{
	return change(cli, "key/dismiss", "host", "The warning is dismissed. A copy of those keys would still work.");
}

const struct cli_cmd dmg_key_cmds[] = {
	{"list", "ls", "List the keys of servers, agents and administrators", .run = run_list},
	{"revoke", NULL, "Refuse a key, and the tickets that it has obtained", "<id>", 1, 1, .run = run_revoke},
	{"trust", NULL, "Accept a key that is unknown or revoked", "<id>", 1, 1, .run = run_trust},
	{"rotate", NULL, "Replace the secret in fabric.key on all storage hosts, in service", .run = run_rotate},
	{"dismiss", NULL, "End the warning about a removed host whose keys you have erased", "<host>", 1, 1, .run = run_dismiss},
	{0},
};
