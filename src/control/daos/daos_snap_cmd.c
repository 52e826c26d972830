/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container: create-snap, list-snap, destroy-snap. */
#include <daos_history.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli_text.h"
#include "control/common/ctl_json.h"
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_fs_cmd.h"
#include "control/daos/daos_moment.h"
#include "control/daos/daos_unfinished.h"

#define SNAPS_AT_ONCE 64

static json_t *
snap_json(daos_handle_t coh, daos_epoch_t epoch, const char *name)
{
	struct timespec ts = daos_cont_epoch_time(coh, epoch);
	struct tm       tm;
	char            time[80], date[32];

	strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", gmtime_r(&ts.tv_sec, &tm));
	if (ctl_json_is_legacy())
		cont_epoch_text(coh, epoch, time, sizeof(time));
	else
		snprintf(time, sizeof(time), "%s.%03ld+00:00", date, ts.tv_nsec / 1000000);
	return json_pack("{s:I, s:s, s:s}", "epoch", (json_int_t)epoch, "timestamp", time, "name", name != NULL ? name : "");
}

static int
create(struct cli *cli)
{
	struct daos_cli   *s = cli->data;
	struct daos_moment moment = {0};
	daos_epoch_t       epoch;
	json_t            *stalled, *result;
	int                rc = cli_has(cli, "at") ? daos_cli_exact_moment(cli, cli_get(cli, "at"), &moment) : CLI_OK;

	if (rc != CLI_OK)
		return rc;
	epoch = moment.dm_epoch;
	rc = epoch != 0 ? daos_cont_snapshot_moment(s->coh, epoch, cli_get(cli, "snap"))
			: daos_cont_create_snap(s->coh, &epoch, (char *)cli_get(cli, "snap"), NULL);
	if (rc == -DER_ALREADY)
		return cli_fail(cli, CLI_FAILED, rc, "container %s: %s is the snapshot %#llx already", s->cont, moment.dm_name,
				(unsigned long long)epoch);
	if (rc != 0)
		return daos_cli_error(cli, "snapshot of container", s->cont, rc);
	stalled = moment.dm_epoch == 0 ? fs_warn_of_stalled(s->coh) : NULL;
	if (!cli->json) {
		char time[80];

		cont_epoch_text(s->coh, epoch, time, sizeof(time));
		printf("snapshot/epoch %#llx has been created (timestamp: %s)\n", (unsigned long long)epoch,
		       strchr(time, '(') ?: time);
	}
	result = snap_json(s->coh, epoch, cli_get(cli, "snap"));
	if (stalled != NULL)
		json_object_set_new(result, "stalled_clients", stalled);
	rc = daos_cli_json(cli, result);
	return rc < 0 ? CLI_OK : rc;
}

struct snap {
	daos_epoch_t epoch;
	char         name[DAOS_SNAPSHOT_MAX_LEN];
};

/** @ret_snaps: free() */
static int
fetch(struct daos_cli *s, struct snap **ret_snaps, int *ret_nr)
{
	daos_epoch_t  epochs[SNAPS_AT_ONCE];
	daos_anchor_t anchor = {0};
	struct snap  *snaps = NULL, *more;
	char         *names[SNAPS_AT_ONCE];
	int           rc = 0, nr = 0, i;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		int all_nr = SNAPS_AT_ONCE;

		more = realloc(snaps, (nr + SNAPS_AT_ONCE) * sizeof(*snaps));
		if (more == NULL) {
			rc = -DER_NOMEM;
			break;
		}
		snaps = more;
		for (i = 0; i < SNAPS_AT_ONCE; i++)
			names[i] = snaps[nr + i].name;
		memset(epochs, 0, sizeof(epochs)); /* of those beyond the last there is none */
		rc = daos_cont_list_snap(s->coh, &all_nr, epochs, names, &anchor, NULL);
		for (i = 0; rc == 0 && i < SNAPS_AT_ONCE && epochs[i] != 0; i++)
			snaps[nr++].epoch = epochs[i];
	}
	if (rc != 0) {
		free(snaps);
		return rc;
	}
	*ret_snaps = snaps;
	*ret_nr = nr;
	return 0;
}

static int
list(struct cli *cli)
{
	struct daos_cli   *s = cli->data;
	struct text_table *t;
	struct snap       *snaps;
	json_t            *doc;
	int                i, nr, rc = fetch(s, &snaps, &nr);

	if (rc != 0)
		return daos_cli_error(cli, "snapshots of container", s->cont, rc);
	doc = json_array();
	t = text_table_new(3, (const char *[]){"Epoch", "Time", "Name"});
	for (i = 0; i < nr; i++) {
		char epoch[32], time[80];

		snprintf(epoch, sizeof(epoch), "%#llx", (unsigned long long)snaps[i].epoch);
		cont_epoch_text(s->coh, snaps[i].epoch, time, sizeof(time));
		text_table_row(t, (const char *[]){epoch, strchr(time, '(') ?: time, snaps[i].name});
		json_array_append_new(doc, snap_json(s->coh, snaps[i].epoch, snaps[i].name));
	}
	if (!cli->json && nr == 0)
		printf("No snapshots.\n");
	else if (!cli->json)
		text_table_print(t, stdout);
	text_table_free(t);
	free(snaps);
	rc = daos_cli_json(cli, doc);
	return rc < 0 ? CLI_OK : rc;
}

/** The epoch of --snap=NAME; an exit code. */
static int
find_name(struct cli *cli, daos_epoch_t *ret_epoch)
{
	const char      *name = cli_get(cli, "snap");
	struct daos_cli *s = cli->data;
	struct snap     *snaps;
	int              i, nr, rc = fetch(s, &snaps, &nr);

	if (rc != 0)
		return daos_cli_error(cli, "snapshots of container", s->cont, rc);
	for (i = 0; i < nr && strcmp(snaps[i].name, name) != 0; i++)
		;
	*ret_epoch = i < nr ? snaps[i].epoch : 0;
	free(snaps);
	return *ret_epoch != 0 ? CLI_OK
			       : cli_fail(cli, CLI_FAILED, -DER_NONEXIST,
					  "snapshot %s of container %s: no snapshot has that name; `daos cont list-snap` lists the "
					  "snapshots",
					  name, s->cont);
}

bool
cont_snap_name_at(struct cli *cli, daos_epoch_t epoch, char ret_name[DAOS_SNAPSHOT_MAX_LEN])
{
	struct snap *snaps;
	int          i, nr;

	if (fetch(cli->data, &snaps, &nr) != 0)
		return false;
	for (i = 0; i < nr && snaps[i].epoch != epoch; i++)
		;
	if (i < nr)
		memcpy(ret_name, snaps[i].name, DAOS_SNAPSHOT_MAX_LEN);
	free(snaps);
	return i < nr;
}

/** A number, decimal or with 0x, to its end or to a dash. */
static bool
parse_epoch(const char **text, daos_epoch_t *ret_epoch)
{
	char *end;

	errno = 0;
	*ret_epoch = strtoull(*text, &end, 0);
	if (end == *text || errno != 0 || (*text)[0] == '-' || *ret_epoch == 0)
		return false;
	*text = end;
	return true;
}

/** --snap=NAME or --epc=E is one snapshot, --epcrange=A-B all from A to B. */
static int
parse_range(struct cli *cli, daos_epoch_range_t *ret_range)
{
	bool        range = cli_has(cli, "epcrange");
	const char *text = range ? cli_get(cli, "epcrange") : cli_get(cli, "epc"), *p = text;
	bool        good = p != NULL && parse_epoch(&p, &ret_range->epr_lo);

	if (cli_has(cli, "snap") + cli_has(cli, "epc") + range != 1)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"specify the snapshot with --snap=NAME, --epc=EPOCH or --epcrange=FIRST-LAST; `daos cont "
				"list-snap` lists the snapshots");
	if (cli_has(cli, "snap")) {
		int rc = find_name(cli, &ret_range->epr_lo);

		ret_range->epr_hi = ret_range->epr_lo;
		return rc;
	}
	if (good && range) {
		good = *p == '-';
		p += good;
		good = good && parse_epoch(&p, &ret_range->epr_hi) && ret_range->epr_hi >= ret_range->epr_lo;
	} else {
		ret_range->epr_hi = ret_range->epr_lo;
	}
	return good && *p == '\0' ? CLI_OK
				  : cli_fail(cli, CLI_USAGE, -DER_INVAL, "'%s' is not a valid epoch%s", text,
					     range ? " range FIRST-LAST" : "");
}

int
cont_find_snap(struct cli *cli, daos_epoch_t *ret_epoch)
{
	struct daos_cli   *s = cli->data;
	daos_epoch_range_t range;
	struct snap       *snaps;
	int                i, nr, rc = parse_range(cli, &range);

	if (rc != CLI_OK)
		return rc;
	rc = fetch(s, &snaps, &nr);
	if (rc != 0)
		return daos_cli_error(cli, "snapshots of container", s->cont, rc);
	for (i = 0; i < nr && snaps[i].epoch != range.epr_lo; i++)
		;
	free(snaps);
	*ret_epoch = range.epr_lo;
	return i < nr ? CLI_OK
		      : cli_fail(cli, CLI_FAILED, -DER_NONEXIST,
				 "container %s has no snapshot %#llx; `daos cont list-snap` shows them", s->cont,
				 (unsigned long long)range.epr_lo);
}

static int
destroy(struct cli *cli)
{
	struct daos_cli          *s = cli->data;
	daos_epoch_range_t        range;
	struct cont_unfinished_df mark;
	int                       rc = parse_range(cli, &range);

	if (rc != CLI_OK)
		return rc;
	if (unfinished_read(s->coh, &mark) == 0 && range.epr_lo <= mark.target && mark.target <= range.epr_hi)
		return cli_fail(cli, CLI_FAILED, -DER_BUSY,
				"container %s: an unfinished rollback needs snapshot %#llx; finish the rollback first", s->cont,
				(unsigned long long)mark.target);
	rc = daos_cont_destroy_snap(s->coh, range, NULL);
	if (rc != 0)
		return daos_cli_error(cli, "snapshot of container", s->cont, rc);
	rc = daos_cli_json(cli, json_null());
	return rc < 0 ? CLI_OK : rc;
}

int
cont_run_snap(struct cli *cli)
{
	enum snap_verb verb = cli->path[cli->depth - 1]->data;
	bool           write = verb != SNAP_LIST;
	unsigned       pool_flags = write ? DAOS_PC_RW : DAOS_PC_RO;
	unsigned       force = verb == SNAP_CREATE ? 0 : DAOS_COO_FORCE; /* to make space for an unfinished rollback */
	int            rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, pool_flags, (write ? DAOS_COO_RW : DAOS_COO_RO) | force);

	if (rc == CLI_OK)
		rc = verb == SNAP_CREATE ? create(cli) : verb == SNAP_LIST ? list(cli)
									   : destroy(cli);
	daos_cli_close(cli);
	return rc;
}
