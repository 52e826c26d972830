/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The descriptions of backups. */
#include "control/daos/daos_backup.h"

#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "control/daos/daos_salvage.h"
#include "control/daos/daos_times.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "structs are stored as they are");
static_assert(sizeof(struct backup_object) == 40 && sizeof(struct file_time) == 24, "no padding");

#define CHECKSUM "checksum"

const char *const backup_stream_kinds[] = {"data", "objects", "times", BACKUP_CHANGED, NULL};

uint64_t
backup_number(const json_t *desc, const char *member)
{
	return (uint64_t)json_integer_value(json_object_get(desc, member));
}

static int
add_to_checksum(const char *text, size_t bytes, void *arg)
{
	*(uint32_t *)arg = d_crc32c(*(uint32_t *)arg, text, bytes);
	return 0;
}

/** It covers the values, and not the layout of the text. */
static uint32_t
checksum_of(const json_t *desc)
{
	uint32_t crc = 0;

	(void)json_dump_callback(desc, add_to_checksum, &crc, JSON_COMPACT | JSON_SORT_KEYS);
	return crc;
}

static enum part_verdict
check_description(const char *text, size_t bytes)
{
	json_t           *desc = json_loadb(text, bytes, 0, NULL);
	uint64_t          checksum = backup_number(desc, CHECKSUM);
	enum part_verdict verdict = json_integer_value(json_object_get(desc, "format")) > 0 ? VERDICT_UNCHECKED : VERDICT_DAMAGED;

	if (verdict == VERDICT_UNCHECKED && json_object_del(desc, CHECKSUM) == 0)
		verdict = checksum == checksum_of(desc) ? VERDICT_INTACT : VERDICT_DAMAGED;
	json_decref(desc);
	return verdict;
}

struct part
backup_description_part(uint32_t nr)
{
	struct part part = {.check_text = check_description};

	snprintf(part.name, sizeof(part.name), "%06u/backup.json", nr);
	return part;
}

bool
backup_put_description(struct store *store, uint32_t nr, json_t *desc, char why[BACKUP_WHY])
{
	struct part part = backup_description_part(nr);
	char       *text = NULL;
	bool        is_stored;

	if (json_object_set_new(desc, CHECKSUM, json_integer(checksum_of(desc))) == 0)
		text = json_dumps(desc, JSON_INDENT(1));
	is_stored = text != NULL && part_put(store, part.name, text, strlen(text), why, BACKUP_WHY);
	free(text);
	return is_stored;
}

enum backup_found
backup_find(struct store *store, uint32_t nr, json_t **ret_desc, char why[BACKUP_WHY])
{
	struct part     part = backup_description_part(nr);
	void           *text;
	size_t          bytes = 0;
	enum part_state state;

	why[0] = '\0';
	*ret_desc = NULL;
	state = part_get(store, &part, &text, &bytes, why, BACKUP_WHY);
	if (state == PART_FAILED || state == PART_MISSING)
		return state == PART_FAILED ? BACKUP_FAILED : BACKUP_MISSING;
	if (state == PART_DAMAGED) {
		snprintf(why, BACKUP_WHY, "the file %s is damaged or missing, and cannot be repaired", part.name);
		return BACKUP_DAMAGED;
	}
	*ret_desc = json_loadb(text, bytes, 0, NULL);
	free(text);
	if (*ret_desc != NULL && backup_number(*ret_desc, "format") <= BACKUP_FORMAT_EXTENDED)
		return BACKUP_FOUND;
	snprintf(why, BACKUP_WHY, "backup %u has an unknown format: a newer version of daos wrote it", nr);
	json_decref(*ret_desc);
	*ret_desc = NULL;
	return BACKUP_FAILED;
}

json_t *
backup_read(struct store *store, uint32_t nr, char why[BACKUP_WHY])
{
	json_t *desc;

	if (backup_find(store, nr, &desc, why) == BACKUP_MISSING)
		snprintf(why, BACKUP_WHY, "there is no backup %u; `daos container list-backups` shows the others", nr);
	return desc;
}

bool
backup_has_parity(const json_t *desc)
{
	return json_object_get(desc, CHECKSUM) != NULL;
}

bool
backup_has_valid_streams(const json_t *desc)
{
	if (!stream_is_valid(json_object_get(desc, "data")))
		return false;
	if (json_object_get(desc, "objects") == NULL)
		return backup_number(desc, "since") != 0 &&
		       (json_object_get(desc, BACKUP_CHANGED) == NULL || stream_is_valid(json_object_get(desc, BACKUP_CHANGED)));
	return stream_is_valid(json_object_get(desc, "objects")) && stream_is_valid(json_object_get(desc, "times"));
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

bool
backup_is_base_of(const json_t *base, const json_t *later)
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
		if (desc == NULL || (later != NULL && !backup_is_base_of(desc, later))) {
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
