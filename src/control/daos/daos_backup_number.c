/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A folder has one writer, which overwrites the parts of an unfinished backup. A bucket has no lock, and nobody can tell there
 * whether an unfinished backup still runs. Each writer therefore claims a number with a conditional write, and for ever.
 */
#include "control/daos/daos_backup_number.h"

#include <stdlib.h>
#include <string.h>

#define NAME_BYTES 32

static const char *
claim_name(uint32_t nr, char name[NAME_BYTES])
{
	snprintf(name, NAME_BYTES, "%06u/claim", nr);
	return name;
}

/* ---- reading ---- */

enum backup_found
backup_latest_stated(struct store *store, uint32_t *ret_nr, char why[BACKUP_WHY])
{
	void            *data = NULL;
	size_t           bytes = 0;
	enum store_found found = store_get(store, "latest", &data, &bytes, why, BACKUP_WHY);
	json_t          *doc;
	uint64_t         nr;

	*ret_nr = 0;
	if (found != STORE_FOUND)
		return found == STORE_NONE ? BACKUP_MISSING : BACKUP_FAILED;
	doc = json_loadb(data, bytes, 0, NULL);
	nr = backup_number(doc, "number");
	json_decref(doc);
	free(data);
	if (nr == 0 || nr > INT32_MAX)
		return BACKUP_DAMAGED;
	*ret_nr = (uint32_t)nr;
	return BACKUP_FOUND;
}

/** Returns the highest number below @limit that names a folder of the listing, or 0. */
static uint32_t
highest_folder(json_t *sizes, uint32_t limit)
{
	const char *name;
	json_t     *size;
	uint32_t    highest = 0;

	json_object_foreach(sizes, name, size) {
		unsigned long nr = strtoul(name, NULL, 10);
		char          expected[NAME_BYTES];

		snprintf(expected, sizeof(expected), "%06lu/", nr);
		if (nr > highest && nr < limit && strcmp(name, expected) == 0)
			highest = (uint32_t)nr;
	}
	return highest;
}

uint32_t
backup_highest(struct store *store, char why[BACKUP_WHY])
{
	json_t  *sizes = json_object();
	uint32_t nr = store_list(store, "", sizes, why, BACKUP_WHY) == STORE_FOUND ? highest_folder(sizes, INT32_MAX) : 0;

	while (nr != 0) {
		struct part part = backup_description_part(nr);

		if (store_has(store, part.name, why, BACKUP_WHY) != STORE_NONE)
			break;
		nr = highest_folder(sizes, nr);
	}
	if (nr != 0) /* Whoever needs an unreadable description reports it. */
		why[0] = '\0';
	json_decref(sizes);
	return nr;
}

uint32_t
backup_latest(struct store *store, char why[BACKUP_WHY])
{
	uint32_t          nr;
	enum backup_found found = backup_latest_stated(store, &nr, why);

	if (found == BACKUP_MISSING || found == BACKUP_DAMAGED) /* A new backup must not get the number of one that was deleted. */
		nr = backup_highest(store, why);
	if (found == BACKUP_DAMAGED && nr == 0 && why[0] == '\0')
		snprintf(why, BACKUP_WHY,
			 "the file latest is damaged: store {\"number\": N} in it, with the number of the last backup");
	return nr;
}

/* ---- writing ---- */

/** A damaged backup counts, because somebody may still repair it. */
static enum store_found
has_ended(struct store *store, uint32_t nr, char why[BACKUP_WHY])
{
	json_t           *desc;
	enum backup_found found = backup_find(store, nr, &desc, why);

	json_decref(desc);
	if (found == BACKUP_FAILED)
		return STORE_FAILED;
	why[0] = '\0';
	return found == BACKUP_MISSING ? STORE_NONE : STORE_FOUND;
}

bool
backup_claim_number(struct store *store, uint32_t last, uint32_t *ret_nr, char why[BACKUP_WHY])
{
	/* The file "latest" can be old. In a bucket, a higher number counts as a later backup, so no gap may be filled. */
	uint32_t highest = store_is_locked(store) ? 0 : backup_highest(store, why);

	if (why[0] != '\0')
		return false;
	for (*ret_nr = MAX_OF(last, highest) + 1;; ++*ret_nr) {
		enum store_found ended = has_ended(store, *ret_nr, why);
		enum store_made  made;
		char             name[NAME_BYTES];

		if (ended == STORE_FOUND)
			continue;
		if (ended == STORE_FAILED || store_is_locked(store))
			return ended == STORE_NONE;
		made = store_create(store, claim_name(*ret_nr, name), "\n", why, BACKUP_WHY);
		if (made != STORE_TAKEN)
			return made == STORE_MADE;
	}
}

bool
backup_is_unfinished(struct store *store, uint32_t nr)
{
	char name[NAME_BYTES], why[BACKUP_WHY];

	return store_has(store, claim_name(nr, name), why, sizeof(why)) == STORE_FOUND && has_ended(store, nr, why) == STORE_NONE;
}

/** Raises @nr to the last backup that has ended among the claimed numbers that follow it. */
static bool
find_later(struct store *store, uint32_t *nr, char why[BACKUP_WHY])
{
	for (uint32_t next = *nr + 1; !store_is_locked(store); next++) {
		char             name[NAME_BYTES];
		enum store_found found = store_has(store, claim_name(next, name), why, BACKUP_WHY);

		if (found != STORE_FOUND)
			return found == STORE_NONE;
		found = has_ended(store, next, why);
		if (found == STORE_FAILED)
			return false;
		if (found == STORE_FOUND)
			*nr = next;
	}
	return true;
}

/** Each writer looks again after its write, so the last write of all has the highest number. */
bool
backup_set_latest(struct store *store, uint32_t nr, char why[BACKUP_WHY])
{
	for (uint32_t written = 0; find_later(store, &nr, why); written = nr) {
		char text[NAME_BYTES];

		if (nr == written)
			return true;
		snprintf(text, sizeof(text), "{\"number\": %u}\n", nr);
		if (!store_put(store, "latest", text, strlen(text), why, BACKUP_WHY))
			break;
	}
	return false;
}
