/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg pool accept-loss: let a pool continue without the data that it has lost. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/dmg/dmg.h"

const struct cli_opt dmg_pool_accept_loss_opts[] = {
	{"ranks", 'r', CLI_VALUE, "RANKS", "also give up these excluded ranks, which will never return", .adds = true},
	{"hide-old-copies", 0, CLI_FLAG, NULL, "give errors in place of older data, until each container accepts it"},
	{"force", 'f', CLI_FLAG, NULL, "accept the loss; without this option the command only explains it"},
	{0},
};

static void
consequences_print(const char *pool, const char *data_state, const char *ranks)
{
	if (strcmp(data_state, "lost") == 0)
		printf("Pool %s has lost data, unless the lost redundancy groups were empty.\n", pool);
	else if (strcmp(data_state, "waiting") == 0)
		printf("Some data of pool %s waits for excluded ranks. Restart them if you can.\n", pool);
	else
		printf("No container of pool %s has lost data, or waits for excluded ranks.\n", pool);
	printf("Accepting a loss cannot be undone:\n"
	       "- Lost data is replaced by the newest older copy that remains, so deleted data can return.\n"
	       "  With --hide-old-copies, reads of such copies give errors instead.\n"
	       "- Without such a copy, files and objects give errors until they are replaced, and directories lose their names.\n");
	if (ranks != NULL)
		printf("- The pool stops waiting for ranks %s. Data that only they have is lost, even if they return.\n", ranks);
	else
		printf("- Data that waits for excluded ranks continues to wait. --ranks gives up ranks that will never return.\n");
	printf("First save the list of affected files of each container:\n"
	       "  daos container list-damaged --all %s CONTAINER > FILE\n",
	       pool);
}

/** Without --force the command changes nothing, and fails. */
static int
accept_loss_explain(struct cli *cli, const json_t *request)
{
	const char *pool = cli_arg(cli, 0);
	json_t     *state;
	char       *ranks;
	int         rc = dmg_ms(cli, "pool/query", json_pack("{s:s, s:b}", "id", pool, "health_only", 1), &state);

	if (rc != CLI_OK)
		return rc;
	ranks = cli_has(cli, "ranks") ? jranks(json_object_get(request, "ranks")) : NULL;
	if (!cli->json)
		consequences_print(pool, jstr(state, "data_state"), ranks);
	fflush(stdout);
	free(ranks);
	json_decref(state);
	return cli_fail(cli, CLI_FAILED, -DER_NO_PERM, "nothing was changed; add --force to accept the loss");
}

int
dmg_pool_run_accept_loss(struct cli *cli)
{
	json_t *request = json_pack("{s:s, s:b}", "id", cli_arg(cli, 0), "force", 1), *response;
	int     rc = dmg_put_ranks(cli, "ranks", request, "ranks");

	if (rc == CLI_OK && !cli_has(cli, "force"))
		rc = accept_loss_explain(cli, request);
	if (rc != CLI_OK) {
		json_decref(request);
		return rc;
	}
	rc = dmg_ms(cli, cli_has(cli, "hide-old-copies") ? "pool/accept-loss-hidden" : "pool/accept-loss", request, &response);
	if (rc != CLI_OK || (rc = dmg_json_done(cli, response)) >= 0)
		return rc;
	printf("Pool-accept-loss command succeeded, map version %u\n"
	       "Restore the affected files from a backup, and then run `daos container accept-loss` for each container.\n"
	       "`dmg pool query %s` shows whether any data still waits.\n",
	       (unsigned)jint(response, "version"), cli_arg(cli, 0));
	json_decref(response);
	return CLI_OK;
}
