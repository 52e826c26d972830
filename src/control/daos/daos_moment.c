/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_moment.h"

static int
resolve_text(struct cli *cli, const char *text, struct daos_moment *ret_moment)
{
	struct daos_cli *s = cli->data;
	int              rc = daos_cont_resolve_moment(s->coh, text, ret_moment);

	return rc == 0 ? CLI_OK : cli_fail(cli, CLI_FAILED, rc, "container %s: %s", s->cont, ret_moment->dm_message);
}

int
daos_cli_moment(struct cli *cli, const char *text, struct daos_moment *ret_moment)
{
	int rc = resolve_text(cli, text, ret_moment);

	if (rc == CLI_OK && ret_moment->dm_kind == DAOS_MOMENT_THINNED)
		fprintf(stderr, "daos: %s, which is used instead\n", ret_moment->dm_message);
	return rc;
}

int
daos_cli_exact_moment(struct cli *cli, const char *text, struct daos_moment *ret_moment)
{
	struct daos_cli *s = cli->data;
	int              rc = resolve_text(cli, text, ret_moment);

	if (rc != CLI_OK || ret_moment->dm_kind != DAOS_MOMENT_THINNED)
		return rc;
	return cli_fail(cli, CLI_FAILED, -DER_NONEXIST, "container %s: %s; name that time to restore it", s->cont,
			ret_moment->dm_message);
}
