/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** `dmg token`: the tokens with which hosts join the system. */
#include <daos_errno.h>
#include <time.h>

#include "base/text_parse.h"
#include "cli/cli_text.h"
#include "control/pki/ctl_token.h"
#include "control/dmg/dmg.h"

static const char *
expiry_text(const json_t *token, char *buf, size_t bytes)
{
	time_t    at = (time_t)jint(token, "expires");
	struct tm tm;

	return gmtime_r(&at, &tm) != NULL && strftime(buf, bytes, "%F %T UTC", &tm) > 0 ? buf : "unknown";
}

/** The standard output gets the token alone, for scripts. */
static int
run_create(struct cli *cli)
{
	enum ctl_token_role role;
	uint32_t            ttl = CTL_TOKEN_TTL_S;
	char                expiry[40];
	json_t             *resp;
	int                 rc;

	if (ctl_token_role_parse(cli_arg(cli, 0), &role) != 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "'%s' is not a valid role: expected storage or client",
				cli_arg(cli, 0));
	if (cli_has(cli, "ttl") && ctl_token_ttl_parse(cli_get(cli, "ttl"), &ttl) != 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"--ttl=%s is not a valid time: expected 1s to 365d, such as " TEXT_PERIOD_EXAMPLES,
				cli_get(cli, "ttl"));
	rc = dmg_ms(cli, "token/create", json_pack("{s:s, s:I}", "role", cli_arg(cli, 0), "ttl", (json_int_t)ttl), &resp);
	if (rc != CLI_OK)
		return rc;
	if (cli->json)
		return dmg_json_done(cli, resp);
	fprintf(stderr, "Token %s is valid until %s. On the new host, run `%s join` with it:\n", jstr(resp, "id"),
		expiry_text(resp, expiry, sizeof(expiry)), role == CTL_TOKEN_STORAGE ? "daos_server" : "daos_agent");
	puts(jstr(resp, "token"));
	json_decref(resp);
	return CLI_OK;
}

static int
run_list(struct cli *cli)
{
	static const char *const titles[] = {"ID", "Role", "Expires"};
	struct text_table       *table;
	json_t                  *resp, *token;
	char                     expiry[40];
	size_t                   i;
	int                      rc = dmg_ms(cli, "token/list", json_object(), &resp);

	if (rc != CLI_OK)
		return rc;
	if (cli->json)
		return dmg_json_done(cli, resp);
	table = text_table_new(ARRAY_NR(titles), titles);
	json_array_foreach(json_object_get(resp, "tokens"), i, token) {
		const char *cells[] = {jstr(token, "id"), jstr(token, "role"), expiry_text(token, expiry, sizeof(expiry))};

		text_table_row(table, cells);
	}
	if (i == 0)
		puts("No token is valid; `dmg token create` makes one");
	else
		text_table_print(table, stdout);
	text_table_free(table);
	json_decref(resp);
	return CLI_OK;
}

static int
run_revoke(struct cli *cli)
{
	json_t *resp;
	int     rc = dmg_ms(cli, "token/revoke", json_pack("{s:s}", "id", cli_arg(cli, 0)), &resp);

	if (rc != CLI_OK)
		return rc;
	if (cli->json)
		return dmg_json_done(cli, resp);
	printf("Token %s is revoked. Hosts that have joined with it keep their certificates.\n", cli_arg(cli, 0));
	json_decref(resp);
	return CLI_OK;
}

static const struct cli_opt create_opts[] = {
	{"ttl", 't', CLI_VALUE, "TIME", "how long the token is valid, such as 30m, 12h or 7d (default 24h)"},
	{0},
};
const struct cli_cmd dmg_token_cmds[] = {
	{"create", NULL, "Print a new token for storage hosts or for client hosts", "<storage|client>", 1, 1, create_opts,
	 .run = run_create},
	{"list", "ls", "List the valid tokens, without their secrets", .run = run_list},
	{"revoke", NULL, "End a token before it expires", "<id>", 1, 1, .run = run_revoke},
	{0},
};
