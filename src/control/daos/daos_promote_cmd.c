/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container promote: makes a follower's copy an ordinary container. */
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_salvage.h"
#include "control/daos/daos_standby.h"
#include "control/daos/daos_workers.h"

static int
report_promotion(struct cli *cli, const struct cont_copy_df *state)
{
	struct daos_cli *s = cli->data;
	char             source[UUID_STR_LEN], epoch[96];

	uuid_text(state->source, source);
	if (cli->json)
		return daos_cli_json(cli,
				     json_pack("{s:s, s:I}", "source", source, "source_epoch", (json_int_t)state->source_epoch));
	cont_epoch_text(DAOS_HDL_INVAL, state->source_epoch, epoch, sizeof(epoch));
	printf("container %s is writable, and has the contents of its source at epoch %s\n", s->cont, epoch);
	return CLI_OK;
}

/** A failure to find out must not prevent a failover. A loss that is still open can also be one from during a full transfer. */
static bool
may_lack_data(const struct standby *copy)
{
	bool is_damaged, is_open;

	return standby_is_damaged(copy, &is_damaged) != 0 || is_damaged ||
	       salvage_doubts_source(copy->coh, copy->state.snapshot, &is_open) != 0 || is_open;
}

/** The state is read first, so that --force evicts nobody from a container that cannot be promoted. */
static int
promote_copy(struct cli *cli, struct standby *copy)
{
	struct daos_cli *s = cli->data;
	char             uuid[UUID_STR_LEN];
	bool             is_damaged;
	int              rc = standby_peek(s->poh, s->cont, &copy->state, copy->uuid);

	if (rc == -DER_BUSY)
		return cli_fail(cli, CLI_FAILED, rc,
				"container %s is open exclusively. If the host of an earlier promotion has crashed, "
				"close its handles with `dmg system cleanup`",
				s->cont);
	if (rc == 0 && copy->state.snapshot == 0)
		return cli_fail(cli, CLI_FAILED, -DER_RF, "container %s is incomplete: its first transfer has not finished",
				s->cont);
	if (rc == 0)
		rc = standby_open(copy, uuid_text(copy->uuid, uuid),
				  DAOS_COO_EX | (cli_has(cli, "force") ? DAOS_COO_EVICT_ALL : 0));
	if (rc == -DER_MISMATCH)
		return cli_fail(cli, CLI_FAILED, rc, "container %s is not a follower's copy, or has been promoted", s->cont);
	if (rc == -DER_BUSY)
		return cli_fail(cli, CLI_FAILED, rc,
				"container %s is in use: stop its follower and unmount it, or use --force to disconnect them",
				s->cont);
	if (rc == 0 && copy->has_files && obj_check_secret(copy->coh) == -DER_NO_PERM)
		return cli_fail(cli, CLI_FAILED, -DER_NO_PERM, "container %s is encrypted, and " SECRET_IS_WRONG, s->cont);
	is_damaged = rc == 0 && may_lack_data(copy);
	if (rc == 0)
		rc = standby_promote(copy);
	if (rc == 0 && is_damaged)
		return cli_fail(cli, CLI_FAILED, -DER_DATA_LOSS,
				"container %s is writable, but may lack data of its source, because its pool has accepted a loss. "
				"Run `daos container list-damaged`",
				s->cont);
	return rc != 0 ? daos_cli_error(cli, "promotion of container", s->cont, rc) : report_promotion(cli, &copy->state);
}

int
cont_run_promote(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	int              rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, 0);
	struct standby   copy = {.poh = s->poh, .worker_nr = WORKERS_DEFAULT};

	if (rc == CLI_OK)
		rc = promote_copy(cli, &copy);
	standby_close(&copy);
	daos_cli_close(cli);
	return rc;
}
