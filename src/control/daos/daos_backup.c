/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reads the descriptions of backups. */
#include "control/daos/daos_backup.h"

#include <stdlib.h>

#include "control/daos/daos_salvage.h"
#include "control/daos/daos_times.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "structs are stored as they are");
_Static_assert(sizeof(struct backup_object) == 40 && sizeof(struct file_time) == 24, "no padding");

uint64_t
backup_number(const json_t *desc, const char *member)
{
	return (uint64_t)json_integer_value(json_object_get(desc, member));
}

/** A file is damaged unless it holds a JSON object in which @member is a positive number. */
static enum backup_found
read_json(struct store *store, const char *name, const char *member, json_t **ret_doc, char why[BACKUP_WHY])
{
	void            *data = NULL;
	size_t           bytes = 0;
	enum store_found found = store_get(store, name, &data, &bytes, why, BACKUP_WHY);

	*ret_doc = NULL;
	if (found != STORE_FOUND)
		return found == STORE_NONE ? BACKUP_MISSING : BACKUP_FAILED;
	*ret_doc = json_loadb(data, bytes, 0, NULL);
	free(data);
	if (json_integer_value(json_object_get(*ret_doc, member)) > 0)
		return BACKUP_FOUND;
	snprintf(why, BACKUP_WHY, "the file %s is damaged: it is not a JSON object with a valid \"%s\"", name, member);
	json_decref(*ret_doc);
	*ret_doc = NULL;
	return BACKUP_DAMAGED;
}

uint32_t
backup_latest(struct store *store, char why[BACKUP_WHY])
{
	json_t           *latest;
	enum backup_found found = read_json(store, "latest", "number", &latest, why);
	uint32_t          nr = (uint32_t)backup_number(latest, "number");

	json_decref(latest);
	if (found == BACKUP_MISSING || found == BACKUP_DAMAGED) /* A new backup must not get the number of one that was deleted. */
		nr = store_highest_folder(store, "backup.json");
	if (found == BACKUP_DAMAGED && nr != 0)
		why[0] = '\0';
	else if (found == BACKUP_DAMAGED)
		snprintf(why, BACKUP_WHY,
			 "the file latest is damaged: store {\"number\": N} in it, with the number of the last backup");
	return nr;
}

enum backup_found
backup_find(struct store *store, uint32_t nr, json_t **ret_desc, char why[BACKUP_WHY])
{
	char              name[32];
	enum backup_found found;

	why[0] = '\0';
	snprintf(name, sizeof(name), "%06u/backup.json", nr);
	found = read_json(store, name, "format", ret_desc, why);
	if (found != BACKUP_FOUND || backup_number(*ret_desc, "format") <= BACKUP_FORMAT_EXTENDED)
		return found;
	snprintf(why, BACKUP_WHY, "backup %u has an unknown format: a newer version of daos wrote it", nr);
	json_decref(*ret_desc);
	*ret_desc = NULL;
	return BACKUP_FAILED;
}

json_t *
backup_read(struct store *store, uint32_t nr, uint32_t *ret_nr, char why[BACKUP_WHY])
{
	json_t *desc;

	why[0] = '\0';
	if (nr == 0)
		nr = backup_latest(store, why);
	if (nr == 0)
		return NULL;
	if (backup_find(store, nr, &desc, why) == BACKUP_MISSING)
		snprintf(why, BACKUP_WHY, "there is no backup %u; `daos container list-backups` shows the others", nr);
	*ret_nr = nr;
	return desc;
}

const char *
backup_doubt(const json_t *desc)
{
	if (json_is_true(json_object_get(desc, "open_loss")))
		return SALVAGE_DOUBT_TEXT;
	if (json_is_true(json_object_get(desc, "incomplete")))
		return "may lack objects: more ranks had failed than the container's weakest objects survive, or files were "
		       "damaged";
	if (json_object_get(desc, "incomplete") == NULL && backup_number(desc, "since") != 0)
		return "is an increment that an earlier release wrote. It may lack changes of modes, owners and extended "
		       "attributes, and may contain data that had been deleted";
	return NULL;
}

static bool
is_base_of(const json_t *base, const json_t *later)
{
	return backup_number(base, "epoch") == backup_number(later, "base_epoch") &&
	       json_equal(json_object_get(base, "container"), json_object_get(later, "container"));
}

int
backup_chain(struct store *store, uint32_t nr, json_t *chain, char why[BACKUP_WHY])
{
	const json_t *later = NULL;

	for (;;) {
		json_t           *desc;
		enum backup_found found = backup_find(store, nr, &desc, why);
		uint64_t          since = backup_number(desc, "since");

		if (found == BACKUP_FAILED || found == BACKUP_DAMAGED)
			return found == BACKUP_FAILED ? -DER_IO : -DER_CSUM;
		if (desc == NULL || (later != NULL && !is_base_of(desc, later))) {
			snprintf(why, BACKUP_WHY, "there is no backup %u that fits the incremental backup after it", nr);
			json_decref(desc);
			return -DER_NONEXIST;
		}
		if (json_array_append_new(chain, desc) != 0 || json_object_set_new(desc, "number", json_integer(nr)) != 0)
			return -DER_NOMEM;
		if (json_object_get(desc, "objects") != NULL)
			return 0;
		if (since == 0 || since >= nr) {
			snprintf(why, BACKUP_WHY, "backup %u is damaged: it names neither its objects nor an earlier backup", nr);
			return -DER_CSUM;
		}
		later = desc;
		nr = (uint32_t)since;
	}
}
