/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos pool query-targets. */
#include <stdlib.h>
#include <string.h>

#include "cli/cli_text.h"
#include "control/common/pool_print.h"
#include "control/daos/daos_pool_cmd.h"

static const char *
state_text(daos_target_state_t state)
{
	static const char *const names[] = {"unknown", "down_out", "down", "up", "up_in", "new", "drain"};

	return (unsigned)state < sizeof(names) / sizeof(*names) ? names[state] : names[0];
}

static json_t *
info_json(const daos_target_info_t *info)
{
	static const char *const media[] = {"scm", "nvme"};
	json_t                  *space = json_array();

	for (int m = 0; m < DAOS_MEDIA_MAX; m++)
		json_array_append_new(space, json_pack("{s:I, s:I, s:s}", "total", (json_int_t)info->ta_space.s_total[m], "free",
						       (json_int_t)info->ta_space.s_free[m], "media_type", media[m]));
	return json_pack("{s:s, s:o}", "target_state", state_text(info->ta_state), "space", space);
}

/** Those of --target-idx, or all of the rank. */
static int
query(struct cli *cli, d_rank_t rank, const uint32_t *tgts, uint32_t nr, json_t *infos)
{
	struct daos_cli   *s = cli->data;
	daos_target_info_t info;
	int                rc = 0;

	for (uint32_t i = 0; rc == 0 && (tgts == NULL || i < nr); i++) {
		memset(&info, 0, sizeof(info));
		rc = daos_pool_query_target(s->poh, tgts != NULL ? tgts[i] : i, rank, &info, NULL);
		if (rc == 0)
			json_array_append_new(infos, info_json(&info));
	}
	return rc == -DER_NONEXIST && tgts == NULL && json_array_size(infos) > 0 ? 0 : rc; /* past the last */
}

int
pool_run_targets(struct cli *cli)
{
	const char      *rank = cli_get(cli, "rank"), *idx = cli_get(cli, "target-idx");
	struct daos_cli *s = cli->data;
	uint32_t        *tgts = NULL, nr = 0;
	json_t          *infos = json_array(), *info;
	size_t           i;
	int              err, rc;

	if (strspn(rank, "0123456789") != strlen(rank) || rank[0] == '\0')
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--rank=%s is not a valid rank", rank);
	if (idx != NULL && text_parse_ranks(idx, &tgts, &nr) != 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--target-idx=%s is not a valid list, such as 0-3,5", idx);
	rc = daos_cli_open(cli, WANT_POOL, DAOS_PC_RO, 0);
	if (rc == CLI_OK) {
		err = query(cli, (d_rank_t)atoi(rank), tgts, nr, infos);
		if (err != 0)
			rc = daos_cli_error(cli, "targets of pool", s->pool, err);
	}
	if (rc == CLI_OK && !cli->json)
		json_array_foreach(infos, i, info)
			pool_print_target(info, stdout);
	if (rc == CLI_OK && cli->json)
		rc = daos_cli_json(cli, json_incref(infos));
	json_decref(infos);
	free(tgts);
	daos_cli_close(cli);
	return rc;
}
