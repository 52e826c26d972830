/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos filesystem diff: the paths that have changed between two states of a container. */
#include <daos_history.h>
#include <daos_fs_diff.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>

#include "base/moment.h"
#include "cli/cli_interrupt.h"
#include "control/daos/daos_fs_cmd.h"
#include "control/daos/daos_moment.h"
#include "control/daos/daos_path_text.h"
#include "platform/platform.h"

#define FOLLOW_PERIOD_NS (9 * NSEC_PER_SEC / 10) /**< A little less than a second, so that no moment is skipped. */

static const char *const kind_names[] = {
	[DFS_CHANGE_REMOVED] = "removed",
	[DFS_CHANGE_CREATED] = "created",
	[DFS_CHANGE_RENAMED] = "renamed",
	[DFS_CHANGE_MODIFIED] = "modified",
};

/* ---- output ---- */

static int
change_print(const struct dfs_change *change, void *arg)
{
	const char *slash = S_ISDIR(change->dfc_mode) && change->dfc_path[1] != '\0' ? "/" : "";
	char       *path = path_escape(change->dfc_path, false);
	char       *old_path = path_escape(change->dfc_old_path == NULL ? "" : change->dfc_old_path, false);
	int         rc = path == NULL || old_path == NULL ? ENOMEM : 0;

	if (rc == 0 && change->dfc_kind == DFS_CHANGE_RENAMED)
		printf("%-9s %s%s -> %s%s\n", kind_names[change->dfc_kind], old_path, slash, path, slash);
	else if (rc == 0)
		printf("%-9s %s%s\n", kind_names[change->dfc_kind], path, slash);
	free(path);
	free(old_path);
	return rc;
}

static const char *
type_name(mode_t mode)
{
	if (S_ISREG(mode))
		return "file";
	if (S_ISDIR(mode))
		return "directory";
	return S_ISLNK(mode) ? "symlink" : "special";
}

static int
json_ranges_set(json_t *row, const struct dfs_change *change)
{
	json_t *ranges = json_array();
	int     rc = json_object_set_new(row, "size", json_integer((json_int_t)change->dfc_size));

	for (uint64_t i = 0; i < change->dfc_range_nr; i++)
		rc |= json_array_append_new(ranges, json_pack("{s:I, s:I}", "offset", (json_int_t)change->dfc_ranges[i].rg_idx,
							      "length", (json_int_t)change->dfc_ranges[i].rg_len));
	return rc | json_object_set_new(row, "ranges", ranges);
}

static int
json_change_add(const struct dfs_change *change, void *rows)
{
	json_t *row = json_pack("{s:s, s:s}", "change", kind_names[change->dfc_kind], "type", type_name(change->dfc_mode));
	int     rc = json_path_set(row, "path", change->dfc_path);

	if (change->dfc_kind == DFS_CHANGE_RENAMED)
		rc |= json_path_set(row, "old_path", change->dfc_old_path);
	if (change->dfc_kind == DFS_CHANGE_MODIFIED) {
		rc |= json_object_set_new(row, "data", json_boolean(change->dfc_parts & DFS_CHANGED_DATA));
		rc |= json_object_set_new(row, "attributes", json_boolean(change->dfc_parts & DFS_CHANGED_ATTRIBUTES));
	}
	if (S_ISREG(change->dfc_mode) && (change->dfc_kind == DFS_CHANGE_CREATED || change->dfc_kind == DFS_CHANGE_MODIFIED))
		rc |= json_ranges_set(row, change);
	return (rc | json_array_append_new(rows, row)) == 0 ? 0 : ENOMEM;
}

static json_t *
json_state(const struct daos_cli *s, daos_epoch_t epoch)
{
	char number[24], time[MOMENT_TEXT_BYTES];

	snprintf(number, sizeof(number), "%#jx", (uintmax_t)epoch);
	return json_pack("{s:s, s:s}", "epoch", number, "time",
			 moment_format((uint64_t)daos_cont_epoch_time(s->coh, epoch).tv_sec, time));
}

static int
json_step_print(struct cli *cli, const struct dfs_diff_info *info, json_t *rows)
{
	json_t *response = json_pack("{s:o, s:o, s:O, s:I, s:I}", "from", json_state(cli->data, info->di_from), "to",
				     json_state(cli->data, info->di_to), "changes", rows, "visited",
				     (json_int_t)info->di_visited_nr, "scanned", (json_int_t)info->di_scanned_nr);

	if (response == NULL)
		return ENOMEM;
	(void)cli_json_out(cli, response, NULL, 0); /* The caller checks the stream. */
	return 0;
}

static int
failure_explain(struct cli *cli, int err)
{
	struct daos_cli *s = cli->data;

	switch (err) {
	case ESTALE:
		return cli_fail(cli, CLI_FAILED, -DER_EP_OLD,
				"container %s no longer keeps one of the two states; name a later one", s->cont);
	case ENODATA:
		return cli_fail(cli, CLI_FAILED, -DER_DATA_LOSS,
				"the list would be incomplete, because data of container %s may be lost or on excluded ranks; "
				"see `daos container list-damaged`",
				s->cont);
	case ENOTSUP:
		return cli_fail(cli, CLI_FAILED, -DER_NOTSUPPORTED, "an engine of pool %s cannot list changes; finish the upgrade",
				s->pool);
	case EPERM:
		return cli_fail(
			cli, CLI_FAILED, -DER_NO_PERM,
			"container %s: permission denied. Without a history, a diff up to now takes a snapshot, which needs "
			"write access; name an existing snapshot with --to",
			s->cont);
	default:
		return daos_cli_errno(cli, "changes of container", s->cont, err);
	}
}

/* ---- the command; the functions return exit codes ---- */

static int
step_print(struct cli *cli, dfs_diff_t *diff, daos_epoch_t to)
{
	struct dfs_diff_info info;
	json_t              *rows = json_array();
	int                  err = dfs_diff_next(diff, to, cli->json ? json_change_add : change_print, rows, &info);

	if (err == 0 && cli->json && (json_array_size(rows) > 0 || !cli_has(cli, "follow")))
		err = json_step_print(cli, &info, rows);
	json_decref(rows);
	if (err != 0)
		return failure_explain(cli, err);
	if (fflush(stdout) != 0 || ferror(stdout))
		return cli_fail(cli, CLI_FAILED, -DER_IO, "the list could not be written completely");
	return CLI_OK;
}

static int
changes_follow(struct cli *cli, dfs_diff_t *diff, const volatile sig_atomic_t *is_interrupted)
{
	int rc = CLI_OK;

	while (rc == CLI_OK && !*is_interrupted) {
		uint64_t begun_ns = plat_now_ns(), spent_ns;

		rc = step_print(cli, diff, DFS_DIFF_NOW);
		spent_ns = plat_now_ns() - begun_ns;
		if (rc == CLI_OK && !*is_interrupted && spent_ns < FOLLOW_PERIOD_NS)
			nanosleep(&(struct timespec){.tv_nsec = (long)(FOLLOW_PERIOD_NS - spent_ns)}, NULL);
	}
	return rc;
}

static int
state_of_option(struct cli *cli, const char *option, daos_epoch_t *ret_epoch)
{
	struct daos_moment moment = {.dm_epoch = DFS_DIFF_NOW};
	int                rc = cli_has(cli, option) ? daos_cli_moment(cli, cli_get(cli, option), &moment) : CLI_OK;

	*ret_epoch = moment.dm_epoch;
	return rc;
}

static int
diff_run(struct cli *cli, daos_epoch_t from, daos_epoch_t to)
{
	const volatile sig_atomic_t *is_interrupted = NULL;
	struct daos_cli             *s = cli->data;
	bool                         follows = cli_has(cli, "follow");
	dfs_diff_t                  *diff;
	int                          rc, err;

	if (to != DFS_DIFF_NOW && to < from)
		return cli_fail(cli, CLI_FAILED, -DER_INVAL, "--from names a later state than --to; exchange them");
	if (follows || to == DFS_DIFF_NOW) { /* The command ends by itself, so that it can destroy its snapshots. */
		is_interrupted = cli_interrupt_catch();
		signal(SIGPIPE, SIG_IGN);
	}
	err = dfs_diff_open(s->poh, s->coh, from, follows ? DFS_DIFF_FOLLOW : 0, &diff);
	if (err == EINVAL)
		return cli_fail(cli, CLI_FAILED, -DER_INVAL, "container %s has no files, because its type is not POSIX", s->cont);
	if (err != 0)
		return failure_explain(cli, err);
	rc = follows ? changes_follow(cli, diff, is_interrupted) : step_print(cli, diff, to);
	if (rc == CLI_OK && !follows && to == DFS_DIFF_NOW)
		json_decref(fs_warn_of_stalled(s->coh));
	if (dfs_diff_close(diff) != 0)
		fprintf(stderr, "daos: a snapshot diff-... of container %s is left; remove it with `daos container destroy-snap`\n",
			s->cont);
	return rc;
}

int
fs_run_diff(struct cli *cli)
{
	daos_epoch_t from, to;
	int          rc;

	if (cli_has(cli, "follow") && cli_has(cli, "to"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--follow has no end, so it cannot be combined with --to");
	if (!cli_has(cli, "follow") && !cli_has(cli, "from"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "name a snapshot or a time with --from, or use --follow");
	rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, cli_has(cli, "to") ? DAOS_COO_RO : DAOS_COO_RW);
	if (rc == CLI_OK)
		rc = state_of_option(cli, "from", &from);
	if (rc == CLI_OK)
		rc = state_of_option(cli, "to", &to);
	if (rc == CLI_OK)
		rc = diff_run(cli, from, to);
	daos_cli_close(cli);
	return rc;
}
