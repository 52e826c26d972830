/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container: backup, restore, list-backups. */
#include "control/daos/daos_backup_cmd.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/release.h"
#include "cli/cli_number.h"
#include "cli/cli_text.h"
#include "control/daos/daos_backup_number.h"
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_workers.h"

int
backup_cli_store(struct cli *cli, const char *opt, struct store **ret_store)
{
	char why[BACKUP_WHY];

	*ret_store = store_open(cli_get(cli, opt), cli_get(cli, "endpoint"), why, sizeof(why));
	return *ret_store != NULL ? CLI_OK : cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s", opt, why);
}

/** With what went wrong in the store, or else in the system. */
static int
fail(struct cli *cli, const char *what, const char *name, int rc, const char *why)
{
	return why[0] != '\0' ? cli_fail(cli, CLI_FAILED, rc, "%s %s: %s", what, name, why) : daos_cli_error(cli, what, name, rc);
}

static void
warn_of_recovered(const struct store *store)
{
	const char *name;
	json_t     *value;

	json_object_foreach(store_recovered(store), name, value)
		fprintf(stderr,
			"Warning: the file %s is damaged, and was read with its parity. Run `daos container verify-backup`\n",
			name);
}

/* ---- backup ---- */

static void
name_unfinished(struct store *store, const struct backup_stats *stats)
{
	for (uint32_t nr = stats->previous + 1; nr < stats->nr; nr++)
		if (backup_is_unfinished(store, nr))
			fprintf(stderr,
				"Note: backup %u has not finished. If no backup runs and its folder %06u has no backup.json, "
				"delete that folder\n",
				nr, nr);
}

static int
report_backup(struct cli *cli, const struct backup_stats *stats, json_t *links)
{
	char size[32];

	if (stats->notice != NULL)
		fprintf(stderr, "Note: %s\n", stats->notice);
	if (stats->base_notice != NULL)
		fprintf(stderr, "Note: %s\n", stats->base_notice);
	if (stats->is_unlisted)
		fprintf(stderr, "Note: the destination refuses a listing, so a missing file of an earlier backup goes unnoticed\n");
	if (stats->doubt != NULL)
		return cli_fail(cli, CLI_FAILED, -DER_RF, "backup %u was written, but it %s", stats->nr, stats->doubt);
	if (cli->json)
		return daos_cli_json(cli, json_pack("{s:i, s:i, s:I, s:I, s:I, s:O*, s:O*}", "number", stats->nr, "since",
						    stats->since, "objects", (json_int_t)stats->obj_nr, "changed",
						    (json_int_t)stats->changed_nr, "bytes", (json_int_t)stats->bytes,
						    "stalled_clients", stats->stalled, "linked_containers", links));
	printf("backup %u: %llu objects, of which %llu with %s %s\n", stats->nr, (unsigned long long)stats->obj_nr,
	       (unsigned long long)stats->changed_nr, text_ibytes(stats->bytes, size, sizeof(size)),
	       stats->since == 0 ? "were written" : "changed since the last one");
	return CLI_OK;
}

static int
backup_once(struct cli *cli)
{
	struct daos_cli    *s = cli->data;
	struct backup_stats stats = {0};
	struct backup_args  args = {.is_full = cli_has(cli, "full"), .worker_nr = WORKERS_DEFAULT};
	char                why[BACKUP_WHY] = "";
	int                 err, rc = cli_get_number(cli, "workers", 1, WORKERS_MAX, &args.worker_nr);

	if (rc == CLI_OK)
		rc = backup_cli_store(cli, "to", &args.store);
	if (rc != CLI_OK)
		return rc;
	rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, DAOS_COO_RW);
	if (rc == CLI_OK && (cli_has(cli, "snap") || cli_has(cli, "epc")))
		rc = cont_find_snap(cli, &args.epoch);
	if (rc == CLI_OK) {
		json_t *links;

		args.poh = s->poh;
		args.coh = s->coh;
		args.keeps_base = !cli_has(cli, "no-base") && !d_compat_3480b63();
		args.salvages = cli_has(cli, "salvage");
		args.is_full |= args.salvages;
		err = backup_write(&args, &stats, why);
		warn_of_recovered(args.store);
		if (err == 0)
			name_unfinished(args.store, &stats);
		links = err != 0 ? NULL : linked_warn(&stats.linked, "The backup lacks its files, so back it up too");
		rc = err != 0 ? fail(cli, "backup of container", s->cont, err, why) : report_backup(cli, &stats, links);
		json_decref(links);
		linked_clear(&stats.linked);
		json_decref(stats.stalled);
	}
	daos_cli_close(cli);
	store_close(args.store);
	return rc;
}

int
cont_run_backup(struct cli *cli)
{
	static const char *const once_opts[] = {"snap", "epc", "endpoint", "no-base", "salvage", NULL};
	static const char *const follow_opts[] = {"via", "interval", "timeout", "metrics", NULL};
	bool                     follows = cli_has(cli, "follow");

	for (const char *const *opt = follows ? once_opts : follow_opts; *opt != NULL; opt++)
		if (cli_has(cli, *opt))
			return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s %s --follow", *opt,
					follows ? "cannot be used with" : "needs");
	if (cli_has(cli, "salvage") && (cli_has(cli, "snap") || cli_has(cli, "epc")))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--salvage backs up the present state; leave out --snap and --epc");
	if (!follows && strncmp(cli_get(cli, "to"), "daos://", 7) == 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--to=%s needs --follow; `daos container clone` makes a single copy",
				cli_get(cli, "to"));
	return follows ? cont_run_follow(cli) : backup_once(cli);
}

/* ---- restore ---- */

int
backup_cli_number(struct cli *cli, uint32_t *ret_nr)
{
	const char   *text = cli_get(cli, "number");
	char         *end;
	unsigned long nr = text == NULL ? 0 : strtoul(text, &end, 10);

	if (text != NULL && (*text < '0' || *text > '9' || *end != '\0' || nr == 0 || nr > INT32_MAX))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--number=%s is not a valid backup number", text);
	*ret_nr = (uint32_t)nr;
	return CLI_OK;
}

static int
report_restore(struct cli *cli, const char *label, const char *uuid, const struct backup_stats *stats)
{
	json_t *links = linked_warn(&stats->linked, "The backup lacks its files. If it is lost too, restore it and link it again");
	char    lack[DAOS_PROP_MAX_LABEL_BUF_LEN + 64];

	if (stats->doubt != NULL)
		fprintf(stderr, "Warning: backup %u %s\n", stats->nr, stats->doubt);
	if (stats->later != 0)
		fprintf(stderr, "Warning: the file \"latest\" names backup %u, but backup %u exists too. --number chooses it\n",
			stats->nr, stats->later);
	if (stats->left_out.may_hide_files)
		fprintf(stderr,
			"Note: `daos filesystem check --flags relink` moves the intact files without a name to /lost+found\n");
	if (!cli->json && stats->left_out.rows == NULL)
		printf("container %s has the %llu objects of backup %u\n", label ?: uuid, (unsigned long long)stats->obj_nr,
		       stats->nr);
	snprintf(lack, sizeof(lack), "container %s has only the intact parts of backup %u", label ?: uuid, stats->nr);
	return daos_cli_verdict(cli,
				json_pack("{s:s, s:i, s:I, s:o*, s:O*}", "container_uuid", uuid, "number", stats->nr, "objects",
					  (json_int_t)stats->obj_nr, "linked_containers", links, "left_out", stats->left_out.rows),
				stats->left_out.rows != NULL ? lack : NULL);
}

int
cont_run_restore(struct cli *cli)
{
	struct daos_cli    *s = cli->data;
	struct backup_stats stats = {0};
	struct store       *store = NULL;
	uint32_t            nr = 0, worker_nr = WORKERS_DEFAULT;
	char                why[BACKUP_WHY] = "", name[DAOS_PROP_MAX_LABEL_BUF_LEN] = "";
	int                 err, rc = backup_cli_number(cli, &nr);

	if (rc == CLI_OK)
		rc = cli_get_number(cli, "workers", 1, WORKERS_MAX, &worker_nr);
	if (rc == CLI_OK)
		rc = backup_cli_store(cli, "from", &store);
	if (rc != CLI_OK)
		return rc;
	rc = daos_cli_open(cli, WANT_POOL, DAOS_PC_RW, 0);
	if (rc == CLI_OK) {
		const char         *label = cli_arg(cli, s->arg_first);
		struct restore_args args = {.poh = s->poh, .store = store, .nr = nr, .label = label, .worker_nr = worker_nr};

		args.salvages = cli_has(cli, "salvage");
		err = backup_restore(&args, name, &stats, why);
		warn_of_recovered(store);
		rc = err != 0 ? fail(cli, "restore to pool", s->pool, err, why) : report_restore(cli, label, name, &stats);
		linked_clear(&stats.linked);
		left_out_clear(&stats.left_out);
	}
	daos_cli_close(cli);
	store_close(store);
	return rc;
}

/* ---- list ---- */

static json_t *
describe(uint32_t nr, const json_t *desc)
{
	time_t    when = (time_t)json_integer_value(json_object_get(desc, "time"));
	struct tm tm;
	char      text[32] = "";

	if (gmtime_r(&when, &tm) != NULL)
		strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S", &tm);
	return json_pack("{s:i, s:s, s:s*, s:I, s:I, s:s*}", "number", nr, "time", text, "container",
			 json_string_value(json_object_get(desc, "container")), "since",
			 json_integer_value(json_object_get(desc, "since")), "bytes",
			 json_integer_value(json_object_get(json_object_get(desc, "data"), "bytes")), "warning",
			 backup_doubt(desc));
}

static void
print_list(const json_t *list)
{
	static const char *const titles[] = {"Backup", "Time (UTC)", "Changes since", "Data"};
	struct text_table       *table = text_table_new(4, titles);
	json_t                  *one;
	size_t                   i;

	json_array_foreach(list, i, one) {
		char nr[16], since[16] = "-", size[32];

		snprintf(nr, sizeof(nr), "%d", (int)json_integer_value(json_object_get(one, "number")));
		if (json_integer_value(json_object_get(one, "since")) != 0)
			snprintf(since, sizeof(since), "%d", (int)json_integer_value(json_object_get(one, "since")));
		text_ibytes((uint64_t)json_integer_value(json_object_get(one, "bytes")), size, sizeof(size));
		text_table_row(table, (const char *const[]){nr, json_string_value(json_object_get(one, "time")), since, size});
	}
	text_table_print(table, stdout);
	text_table_free(table);
	json_array_foreach(list, i, one)
		if (json_object_get(one, "warning") != NULL)
			printf("Warning: backup %d %s\n", (int)json_integer_value(json_object_get(one, "number")),
			       json_string_value(json_object_get(one, "warning")));
}

/** Goes on after a damaged description, which @damage then names. */
static void
list_backups(struct store *store, uint32_t last, json_t *list, char damage[BACKUP_WHY], char why[BACKUP_WHY])
{
	static const char intro[] = "a backup cannot be restored if it needs one of these damaged files: ";

	for (uint32_t nr = 1; nr <= last; nr++) {
		json_t           *desc;
		enum backup_found found = backup_find(store, nr, &desc, why);
		size_t            used = strlen(damage);

		if (found == BACKUP_FAILED)
			return;
		if (found == BACKUP_DAMAGED)
			snprintf(damage + used, BACKUP_WHY - used, "%s%06u/backup.json", used == 0 ? intro : ", ", nr);
		if (found == BACKUP_FOUND)
			json_array_append_new(list, describe(nr, desc));
		json_decref(desc);
		why[0] = '\0';
	}
}

int
cont_run_list_backups(struct cli *cli)
{
	struct store *store;
	uint32_t      last;
	char          why[BACKUP_WHY] = "", damage[BACKUP_WHY] = "";
	json_t       *list;
	int           rc = backup_cli_store(cli, "from", &store);

	if (rc != CLI_OK)
		return rc;
	list = json_array();
	last = backup_latest(store, why);
	if (last == 0 && why[0] == '\0')
		snprintf(why, sizeof(why), "there is no backup in %s, or its file \"latest\" is missing", cli_get(cli, "from"));
	list_backups(store, last, list, damage, why);
	warn_of_recovered(store);
	store_close(store);
	if (why[0] != '\0') {
		json_decref(list);
		return cli_fail(cli, CLI_FAILED, -DER_IO, "%s", why);
	}
	if (!cli->json)
		print_list(list);
	if (damage[0] != '\0')
		return daos_cli_verdict(cli, list, damage);
	rc = daos_cli_json(cli, list);
	return rc < 0 ? CLI_OK : rc;
}
