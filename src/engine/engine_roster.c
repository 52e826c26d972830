/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Each disk names all disks that its engine has or had. The file `devices` can be lost or old, and bdev_list can be wrong. Any one
 * disk then still tells that another one is missing, or that it was replaced and holds old data.
 *
 * Entries are only added, and their fields only rise. So the rosters of any ages merge in any order.
 */
#define D_LOGFAC LOG_FAC_BIO
#include "engine/engine_roster.h"

#include <daos_errno.h>
#include <string.h>
#include "base/log.h"
#include "bio/bio_fault.h"

#define MISSING_FOLDER "/dev/disk/missing/" /**< with its UUID, this names a disk whose path nobody knows */

static uint32_t
index_of(const struct bio_roster_df *roster, const uuid_t uuid)
{
	uint32_t i = 0;

	while (i < roster->nr && uuid_compare(roster->of[i].uuid, uuid) != 0)
		i++;
	return i;
}

/** A full roster drops its first retired disk. An engine has far fewer disks than a roster has room. */
static struct bio_roster_entry_df *
entry_of(struct bio_roster_df *roster, const uuid_t uuid)
{
	uint32_t i = index_of(roster, uuid);

	if (i < roster->nr)
		return &roster->of[i];
	if (roster->nr == BIO_ROSTER_MAX) {
		roster->nr--;
		for (i = 0; i < roster->nr && !roster->of[i].is_retired;)
			i++;
		memmove(&roster->of[i], &roster->of[i + 1], (roster->nr - i) * sizeof(roster->of[0]));
	}
	roster->of[roster->nr] = (struct bio_roster_entry_df){0};
	uuid_copy(roster->of[roster->nr].uuid, uuid);
	return &roster->of[roster->nr++];
}

const struct bio_roster_entry_df *
engine_roster_find(const struct bio_roster_df *roster, const struct bio_dev *dev)
{
	uuid_t   uuid;
	uint32_t i;

	bio_dev_uuid(dev, uuid);
	i = index_of(roster, uuid);
	return i < roster->nr ? &roster->of[i] : NULL;
}

struct bio_roster_entry_df *
engine_roster_add(struct bio_roster_df *roster, const struct bio_dev *dev)
{
	uuid_t uuid;

	bio_dev_uuid(dev, uuid);
	return entry_of(roster, uuid);
}

void
engine_roster_read(const struct engine *eng, struct bio_roster_df *ret_roster)
{
	struct bio_roster_df one;

	memset(ret_roster, 0, sizeof(*ret_roster));
	for (uint32_t i = 0; i < eng->dev_nr; i++) {
		bio_dev_roster(eng->devs[i].dev, &one);
		for (const struct bio_roster_entry_df *from = one.of; from < one.of + one.nr; from++) {
			struct bio_roster_entry_df *to = entry_of(ret_roster, from->uuid);

			to->is_retired |= from->is_retired;
			to->vacated = MAX_OF(to->vacated, from->vacated);
		}
	}
}

void
engine_roster_write(const struct engine *eng, struct bio_roster_df *roster)
{
	for (const struct engine_dev *slot = eng->devs; slot < eng->devs + eng->dev_nr; slot++)
		if (slot->kind != BIO_RAM && slot->state != ENGINE_DEV_UNNAMED)
			engine_roster_add(roster, slot->dev)->is_retired |= slot->state == ENGINE_DEV_REMOVED;
	for (const struct engine_dev *slot = eng->devs; slot < eng->devs + eng->dev_nr; slot++)
		if (slot->kind != BIO_RAM && !bio_dev_is_faulty(slot->dev))
			(void)!bio_dev_set_roster(slot->dev, roster); /* the disk is faulty then, and the next start tries again */
}

/* ---- correcting the devices at the start ---- */

/** The slot stands for the disk @uuid from now on, which is not open. */
static int
slot_reassign(struct engine_dev *slot, const uuid_t owner, const uuid_t uuid, enum engine_dev_state state)
{
	struct bio_dev_attr attr = {.kind = slot->kind, .path = slot->configured, .uuid = uuid};
	struct bio_dev     *absent;
	int                 rc = bio_dev_open_absent(&attr, owner, &absent);

	if (rc != 0)
		return rc;
	bio_dev_close(slot->dev);
	slot->dev = absent;
	slot->state = state;
	return 0;
}

/** Returns the entry if the disk is retired, but the engine's list has not said so. Otherwise NULL. */
static const struct bio_roster_entry_df *
retirement_of(const struct bio_roster_df *roster, const struct engine_dev *slot)
{
	const struct bio_roster_entry_df *entry = engine_roster_find(roster, slot->dev);

	return entry != NULL && entry->is_retired && slot->state != ENGINE_DEV_REMOVED ? entry : NULL;
}

static bool
has_slot(const struct engine *eng, const struct bio_roster_df *roster, const struct bio_roster_entry_df *entry)
{
	for (uint32_t i = 0; i < eng->dev_nr; i++)
		if (engine_roster_find(roster, eng->devs[i].dev) == entry)
			return true;
	return false;
}

/** A forgotten disk takes an entry of bdev_list that leads to no disk of the engine, if there is one. It may have had any role. */
static int
add_forgotten(struct engine *eng, const struct bio_roster_df *roster, const uuid_t owner, const uuid_t uuid)
{
	struct engine_dev *slot = eng->devs;
	char               path[sizeof(MISSING_FOLDER) + UUID_STR_LEN] = MISSING_FOLDER;
	uint32_t           roles = 0;

	for (; slot < eng->devs + eng->dev_nr; slot++) {
		if (slot->state == ENGINE_DEV_UNNAMED || retirement_of(roster, slot) != NULL)
			return slot_reassign(slot, owner, uuid, ENGINE_DEV_ABSENT);
		roles |= slot->roles;
	}
	uuid_unparse_lower(uuid, path + strlen(path));
	*slot = (struct engine_dev){.eng = eng, .lacks_entry = true, .roles = roles, .kind = eng->devs[0].kind};
	eng->dev_nr++;
	slot->configured = strdup(path);
	return slot->configured != NULL ? slot_reassign(slot, owner, uuid, ENGINE_DEV_ABSENT) : -DER_NOMEM;
}

/** Logs the retired disks. */
static bool
has_current_disk(const struct engine *eng, const struct bio_roster_df *roster)
{
	bool has = eng->dev_nr == 0;

	for (const struct engine_dev *slot = eng->devs; slot < eng->devs + eng->dev_nr; slot++) {
		if (retirement_of(roster, slot) == NULL)
			has |= slot->state == ENGINE_DEV_OPEN;
		else
			D_ERROR("%s: %s was replaced or removed earlier, so it is not used. Correct bdev_list", eng->name,
				bio_dev_name(slot->dev));
	}
	return has;
}

int
engine_roster_apply(struct engine *eng, const uuid_t owner, bool *ret_has_added)
{
	struct bio_roster_df roster;
	int                  rc;

	engine_roster_read(eng, &roster);
	rc = has_current_disk(eng, &roster) ? 0 : -DER_EXIST;
	for (const struct bio_roster_entry_df *entry = roster.of; rc == 0 && entry < roster.of + roster.nr; entry++) {
		if (entry->is_retired || has_slot(eng, &roster, entry))
			continue;
		rc = add_forgotten(eng, &roster, owner, entry->uuid);
		*ret_has_added = true;
	}
	for (struct engine_dev *slot = eng->devs; rc == 0 && slot < eng->devs + eng->dev_nr; slot++) {
		const struct bio_roster_entry_df *entry = retirement_of(&roster, slot);

		if (entry == NULL)
			continue;
		rc = slot_reassign(slot, owner, entry->uuid, ENGINE_DEV_REMOVED);
		slot->roles = 0;
	}
	return rc;
}
