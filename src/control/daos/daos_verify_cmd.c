/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container verify-backup: reads all files of backups, and rewrites the damaged ones. It needs no system and no secret. */
#include <stdlib.h>
#include <string.h>

#include "cli/cli_text.h"
#include "control/daos/daos_backup_cmd.h"
#include "control/daos/daos_backup_number.h"
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_path_text.h"

enum finding { FINDING_REPAIRED, FINDING_REPAIRABLE, FINDING_UNREADABLE, FINDING_LOST, FINDING_NR };
static const char *const finding_names[FINDING_NR] = {"repaired", "repairable", "unreadable", "lost"};

struct verifying {
	struct store *store;
	bool          repairs;
	uint64_t      file_nr, bytes;
	size_t        finding_nrs[FINDING_NR];
	size_t        dispensable_nr; /**< lost or unreadable files that a restore does not need */
	json_t       *damaged;        /**< [{file, state, reason}] */
	json_t       *backups;        /**< [{number, restorable, warning}] */
	json_t       *restorable;     /**< {number as text: the backup's description} */
	char          why[BACKUP_WHY];
};

/** The finding takes the text in @why as its reason. false: the server is away, so it is of no use to go on. */
static bool
add_finding(struct verifying *v, const char *name, const char *suffix, enum finding finding)
{
	char *reason = v->why[0] == '\0' ? NULL : path_escape(v->why, true);

	v->finding_nrs[finding]++;
	json_array_append_new(v->damaged, json_pack("{s:s+, s:s, s:s*}", "file", name, suffix, "state", finding_names[finding],
						    "reason", reason));
	free(reason);
	if (store_is_away(v->store))
		return false;
	v->why[0] = '\0';
	return true;
}

static bool
add_repairable(struct verifying *v, const char *name, const char *suffix, bool is_repaired)
{
	return add_finding(v, name, suffix, is_repaired ? FINDING_REPAIRED : FINDING_REPAIRABLE);
}

/** The lock is taken only for the first repair, so that backups can go on while intact files are read. */
static bool
may_repair(struct verifying *v)
{
	return v->repairs && store_lock(v->store, v->why, BACKUP_WHY);
}

/* ---- one backup ---- */

static bool
verify_parity(struct verifying *v, const char *name, const void *data, size_t bytes)
{
	if (part_check_parity(v->store, name, data, bytes, v->why, BACKUP_WHY) == PART_INTACT)
		return true;
	return !store_is_away(v->store) &&
	       add_repairable(v, name, PART_PARITY_SUFFIX,
			      may_repair(v) && part_put_parity(v->store, name, data, bytes, v->why, BACKUP_WHY));
}

/** part_get() has checked the recovered bytes before they replace the file. */
static bool
verify_part(struct verifying *v, const struct part *part, bool has_parity)
{
	void           *data;
	size_t          bytes = 0;
	enum part_state state = part_get(v->store, part, &data, &bytes, v->why, BACKUP_WHY);
	bool            goes_on = true;

	v->file_nr++;
	if (data == NULL)
		return add_finding(v, part->name, "", state == PART_FAILED ? FINDING_UNREADABLE : FINDING_LOST);
	v->bytes += bytes;
	if (state == PART_RECOVERED)
		goes_on = add_repairable(v, part->name, "",
					 may_repair(v) && store_put(v->store, part->name, data, bytes, v->why, BACKUP_WHY));
	goes_on = goes_on && (!has_parity || verify_parity(v, part->name, data, bytes));
	free(data);
	return goes_on;
}

static size_t
unusable_nr(const struct verifying *v)
{
	return v->finding_nrs[FINDING_UNREADABLE] + v->finding_nrs[FINDING_LOST] - v->dispensable_nr;
}

static bool
verify_streams(struct verifying *v, uint32_t nr, const json_t *desc)
{
	for (const char *const *kind = backup_stream_kinds; *kind != NULL; kind++) {
		const json_t *stream = json_object_get(desc, *kind);
		size_t        earlier_nr = unusable_nr(v);

		for (size_t i = 0; i < stream_part_nr(stream); i++) {
			struct part part = stream_part(nr, *kind, stream, json_object_get(desc, "key") != NULL, i);

			if (!verify_part(v, &part, backup_has_parity(desc)))
				return false;
		}
		if (strcmp(*kind, BACKUP_CHANGED) == 0)
			v->dispensable_nr += unusable_nr(v) - earlier_nr;
	}
	return true;
}

/** The backups are verified in ascending order, so the result for the base is known. */
static bool
has_restorable_base(const struct verifying *v, const json_t *desc)
{
	char          since[24];
	const json_t *base;

	if (backup_number(desc, "since") == 0)
		return true;
	snprintf(since, sizeof(since), "%llu", (unsigned long long)backup_number(desc, "since"));
	base = json_object_get(v->restorable, since);
	return base != NULL && (json_object_get(desc, "objects") != NULL || backup_is_base_of(base, desc));
}

/** Numbers have gaps, so a missing backup counts only if it @is_needed. */
static bool
verify_backup(struct verifying *v, uint32_t nr, bool is_needed)
{
	struct part       part = backup_description_part(nr);
	size_t            earlier_nr = unusable_nr(v);
	json_t           *desc;
	enum backup_found found = backup_find(v->store, nr, &desc, v->why);
	char              key[16];
	bool              is_done, is_restorable;

	if (found == BACKUP_MISSING && !is_needed)
		return true;
	if (found != BACKUP_FAILED)
		v->why[0] = '\0';
	if (desc == NULL || !backup_has_valid_streams(desc))
		is_done = add_finding(v, part.name, "", found == BACKUP_FAILED ? FINDING_UNREADABLE : FINDING_LOST);
	else
		is_done = verify_part(v, &part, backup_has_parity(desc)) && verify_streams(v, nr, desc);
	is_restorable = is_done && unusable_nr(v) == earlier_nr && has_restorable_base(v, desc);
	snprintf(key, sizeof(key), "%u", nr);
	if (is_restorable)
		json_object_set(v->restorable, key, desc);
	json_array_append_new(v->backups, json_pack("{s:I, s:b, s:s*}", "number", (json_int_t)nr, "restorable", is_restorable,
						    "warning", backup_doubt(desc)));
	json_decref(desc);
	return is_done;
}

/* ---- which backups ---- */

/** Verifies backup @nr and those that it builds on. */
static bool
verify_chain(struct verifying *v, uint32_t nr)
{
	json_t *numbers = json_array();
	bool    is_done = true;

	while (is_done && nr != 0) {
		json_t *desc;

		json_array_append_new(numbers, json_integer(nr));
		is_done = backup_find(v->store, nr, &desc, v->why) != BACKUP_FAILED || !store_is_away(v->store);
		nr = backup_number(desc, "since") < nr ? (uint32_t)backup_number(desc, "since") : 0;
		json_decref(desc);
	}
	for (size_t i = json_array_size(numbers); is_done && i > 0; i--)
		is_done = verify_backup(v, (uint32_t)json_integer_value(json_array_get(numbers, i - 1)), true);
	json_decref(numbers);
	return is_done;
}

/** A backup that ends meanwhile must not look like damage, so "latest" is read after the listing. */
static bool
verify_all(struct verifying *v)
{
	uint32_t highest = backup_highest(v->store, v->why), latest = 0;

	if (v->why[0] != '\0' || backup_latest_stated(v->store, &latest, v->why) == BACKUP_FAILED)
		return false;
	if (highest == 0 && latest == 0) {
		snprintf(v->why, BACKUP_WHY, "there are no backups, or the file \"latest\" is missing or damaged");
		return false;
	}
	for (uint64_t nr = 1; nr <= MAX_OF(highest, latest); nr++)
		if (!verify_backup(v, (uint32_t)nr, nr == MAX_OF(highest, latest)))
			return false;
	if (latest >= highest)
		return true;
	return add_repairable(v, "latest", "", may_repair(v) && backup_set_latest(v->store, highest, v->why));
}

/* ---- the command ---- */

static void
print_findings(const struct verifying *v)
{
	size_t  i;
	json_t *row;
	char    size[32];

	json_array_foreach(v->damaged, i, row) {
		const char *reason = json_string_value(json_object_get(row, "reason"));

		printf("%s: %s%s%s\n", json_string_value(json_object_get(row, "file")),
		       json_string_value(json_object_get(row, "state")), reason != NULL ? ": " : "", reason ?: "");
	}
	json_array_foreach(v->backups, i, row) {
		if (json_is_false(json_object_get(row, "restorable")))
			printf("backup %llu cannot be restored\n", (unsigned long long)backup_number(row, "number"));
		else if (json_object_get(row, "warning") != NULL)
			printf("Warning: backup %llu %s\n", (unsigned long long)backup_number(row, "number"),
			       json_string_value(json_object_get(row, "warning")));
	}
	printf("%zu of %zu backups can be restored; %llu files with %s were read\n", json_object_size(v->restorable),
	       json_array_size(v->backups), (unsigned long long)v->file_nr, text_ibytes(v->bytes, size, sizeof(size)));
}

static int
report_findings(struct cli *cli, const struct verifying *v, bool is_done)
{
	const char *damage = NULL;

	if (!cli->json)
		print_findings(v);
	if (!is_done)
		damage = "the server does not answer, so the remaining files were not read";
	else if (v->finding_nrs[FINDING_UNREADABLE] > 0)
		damage = "files cannot be read. Remove the cause, or take a new backup with --full";
	else if (json_object_size(v->restorable) < json_array_size(v->backups))
		damage = "a backup is damaged beyond repair, or lacks its base. Take a new one with --full";
	else if (v->finding_nrs[FINDING_LOST] > 0)
		damage = "a file is lost that only `restore --salvage` needs. Check the disk, and take a new backup with --full";
	else if (v->finding_nrs[FINDING_REPAIRABLE] > 0)
		damage = "files are damaged. Check the disk or the server, and repeat the command with --repair";
	return daos_cli_verdict(cli,
				json_pack("{s:O, s:O, s:I, s:I}", "backups", v->backups, "damaged", v->damaged, "files",
					  (json_int_t)v->file_nr, "bytes", (json_int_t)v->bytes),
				damage);
}

int
cont_run_verify_backup(struct cli *cli)
{
	struct verifying v = {.repairs = cli_has(cli, "repair")};
	uint32_t         nr = 0;
	int              rc = backup_cli_number(cli, &nr);
	bool             is_done;

	if (rc == CLI_OK)
		rc = backup_cli_store(cli, "from", &v.store);
	if (rc != CLI_OK)
		return rc;
	v.damaged = json_array();
	v.backups = json_array();
	v.restorable = json_object();
	store_keep_owners(v.store);
	is_done = nr == 0 ? verify_all(&v) : verify_chain(&v, nr);
	if (json_array_size(v.backups) > 0)
		rc = report_findings(cli, &v, is_done);
	else
		rc = cli_fail(cli, CLI_FAILED, -DER_IO, "%s: %s", cli_get(cli, "from"), v.why);
	json_decref(v.damaged);
	json_decref(v.backups);
	json_decref(v.restorable);
	store_close(v.store);
	return rc;
}
