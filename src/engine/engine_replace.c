/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A device takes the place of one that failed, while the engine runs. The next start finds it by engine_find.c.
 * The old one is kept open until the engine ends: others may just be asking it something.
 */
#define D_LOGFAC LOG_FAC_SERVER
#include <daos_errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "base/log.h"
#include "bio/bio_df.h"
#include "bio/bio_fault.h"
#include "engine/engine_absent.h"
#include "engine/engine_internal.h"
#include "engine/engine_known.h"
#include "engine/engine_roster.h"

struct add {
	struct bio_dev_attr attr;
	uuid_t              system_uuid;
	struct bio_dev     *dev;
	const char         *storage_path; /**< where the path of the new disk is recorded; NULL: nowhere */
	uint64_t            needed_bytes;
};

/** Checked before the format, so that a refused disk stays blank. A file is created with the configured size. */
static bool
is_too_small(const struct add *add)
{
	int   fd = add->attr.kind == BIO_KDEV ? open(add->attr.path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
	off_t bytes = fd >= 0 ? lseek(fd, 0, SEEK_END) : -1;

	if (fd >= 0)
		close(fd);
	return bytes >= 0 && (uint64_t)bytes < add->needed_bytes;
}

static int
add_blocking(void *arg)
{
	struct add *add = arg;
	int         rc = is_too_small(add) ? -DER_NOSPACE : bio_dev_format(&add->attr, add->system_uuid, false);

	if (rc == 0)
		rc = bio_dev_open(&add->attr, &add->dev);
	if (rc == 0 && (rc = engine_known_link(add->storage_path, add->dev)) != 0)
		bio_dev_close(add->dev);
	return rc;
}

MAY_YIELD static int
spare_create(struct engine_dev *slot, const char *path, uuid_t ret_uuid)
{
	struct add add = {.attr = {.kind = slot->kind, .path = path, .size_bytes = slot->size_bytes, .roles = slot->roles}};
	struct bio_dev_space space;
	int                  rc;

	if (slot->lacks_entry || slot->state == ENGINE_DEV_REMOVED)
		return -DER_NOTSUPPORTED;
	if (strcmp(path, slot->configured) != 0)
		add.storage_path = slot->eng->storage_path;
	bio_dev_space(slot->dev, &space);
	add.needed_bytes = space.total_bytes - space.free_bytes + (uint64_t)BIO_FIRST_CLUSTER * BIO_CLUSTER_BYTES;
	bio_dev_system_uuid(slot->dev, add.system_uuid);
	rc = ult_offload(add_blocking, &add);
	if (rc != 0)
		return rc == -DER_BUSY ? -DER_EXIST : rc; /* locked by us: it is the old one still */
	slot->spare = add.dev;
	bio_dev_uuid(add.dev, ret_uuid);
	return 0;
}

/** A name in /dev/disk/by-id goes with the disk that is pulled, and the new disk brings another one. */
static struct engine_dev *
slot_for_path(struct engine *eng, const char *path)
{
	for (uint32_t i = 0; i < eng->dev_nr; i++) {
		struct engine_dev *slot = &eng->devs[i];

		if (strcmp(bio_dev_name(slot->dev), path) == 0 ||
		    (slot->spare != NULL && strcmp(bio_dev_name(slot->spare), path) == 0))
			return slot;
	}
	for (uint32_t i = 0; i < eng->dev_nr; i++) {
		struct engine_dev *slot = &eng->devs[i];

		if (slot->kind == BIO_KDEV && slot->state != ENGINE_DEV_REMOVED && bio_dev_is_faulty(slot->dev) &&
		    slot->spare == NULL && access(bio_dev_name(slot->dev), F_OK) != 0)
			return slot;
	}
	return NULL;
}

MAY_YIELD int
dss_dev_add(struct engine *eng, const char *path, uuid_t ret_uuid)
{
	struct engine_dev *slot = slot_for_path(eng, path);

	if (slot == NULL)
		return -DER_NONEXIST;
	if (!bio_dev_is_faulty(slot->dev))
		return -DER_BUSY;
	if (slot->spare != NULL)
		return -DER_ALREADY;
	return spare_create(slot, path, ret_uuid);
}

MAY_YIELD int
dss_dev_add_for(struct engine *eng, const uuid_t old, const char *path, uuid_t ret_uuid)
{
	for (struct engine_dev *slot = eng->devs; slot < eng->devs + eng->dev_nr; slot++) {
		uuid_t own;

		bio_dev_uuid(slot->dev, own);
		if (uuid_compare(own, old) != 0)
			continue;
		if (slot->spare == NULL)
			return spare_create(slot, path, ret_uuid);
		bio_dev_uuid(slot->spare, ret_uuid);
		return strcmp(bio_dev_name(slot->spare), path) == 0 ? 0 : -DER_ALREADY;
	}
	return -DER_NONEXIST;
}

int
dss_dev_find(struct engine *eng, const uuid_t uuid, const uuid_t spare, uint32_t *ret_idx)
{
	uuid_t own;

	for (uint32_t i = 0; i < eng->dev_nr; i++) {
		bio_dev_uuid(eng->devs[i].dev, own);
		if (uuid_compare(own, uuid) != 0)
			continue;
		if (!bio_dev_is_faulty(eng->devs[i].dev))
			return -DER_BUSY;
		if (eng->devs[i].spare == NULL)
			return -DER_UNINIT;
		bio_dev_uuid(eng->devs[i].spare, own);
		*ret_idx = i;
		return uuid_compare(own, spare) == 0 ? 0 : -DER_UNINIT;
	}
	return -DER_NONEXIST;
}

static int
store_renew(void *arg)
{
	struct dss_xstream *dx = dss_self();

	engine_store_of(arg, dx->dx_tgt_id >= 0 ? (uint32_t)dx->dx_tgt_id : BIO_TGT_SYS, &dx->dx_store);
	return 0;
}

static void
role_renew(struct engine_role *role, const struct bio_dev *old, struct bio_dev *dev)
{
	for (uint32_t i = 0; i < role->nr; i++)
		if (role->devs[i] == old)
			role->devs[i] = dev;
}

struct swap {
	struct engine_dev *slot;
	struct engine_dev *devs; /**< as they are going to be */
};

/** The roster of a new disk counts only when the list names that disk. So the list alone commits the swap. */
static int
record_blocking(void *arg)
{
	const struct swap   *swap = arg;
	struct engine_dev   *slot = swap->slot;
	struct bio_roster_df roster;
	int                  rc = 0;

	engine_roster_read(slot->eng, &roster);
	engine_roster_add(&roster, slot->dev)->is_retired = true;
	if (!bio_dev_is_faulty(slot->spare)) {
		engine_roster_add(&roster, slot->spare);
		rc = bio_dev_set_roster(slot->spare, &roster);
	}
	if (rc == 0)
		rc = engine_known_write(slot->eng, swap->devs);
	if (rc != 0)
		return rc;
	engine_roster_write(slot->eng, &roster);
	(void)engine_notes_drop(slot->eng, slot->dev);
	if (slot->kind != BIO_RAM && bio_dev_fault(slot->dev) == BIO_FAULT_ASKED) /* it may later be the only disk that is found */
		(void)!bio_dev_set_roster(slot->dev, &roster);
	return 0;
}

/** The list changes first. Otherwise the next start could use the old disk again, and drop all that was written since. */
MAY_YIELD static int
swap_record(struct engine *eng, uint32_t idx, enum engine_dev_state state)
{
	struct engine_dev *devs = calloc(eng->dev_nr, sizeof(*devs));
	int                rc;

	if (devs == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < eng->dev_nr; i++) {
		const struct engine_dev *now = &eng->devs[i];

		devs[i] = (struct engine_dev){.eng = eng, .kind = now->kind, .configured = now->configured};
		devs[i].dev = i == idx ? now->spare : now->dev;
		devs[i].state = i == idx ? state : now->state;
	}
	rc = ult_offload(record_blocking, &(struct swap){&eng->devs[idx], devs});
	free(devs);
	return rc;
}

MAY_YIELD static int
swap(struct engine *eng, uint32_t idx, enum engine_dev_state state)
{
	struct engine_dev *slot = &eng->devs[idx];
	struct bio_dev    *old = slot->dev;
	int                rc;

	D_ASSERT(slot->spare != NULL);
	rc = eng->retired_nr == ENGINE_RETIRED_MAX ? -DER_NOSPACE : swap_record(eng, idx, state);
	if (rc != 0)
		return rc;
	eng->retired[eng->retired_nr++] = old;
	slot->dev = slot->spare;
	slot->spare = NULL;
	slot->state = state;
	if (state == ENGINE_DEV_REMOVED)
		slot->roles = 0;
	engine_dev_watch(slot);
	role_renew(&eng->wal, old, slot->dev);
	role_renew(&eng->meta, old, slot->dev);
	role_renew(&eng->data, old, slot->dev);
	role_renew(&eng->all, old, slot->dev);
	for (uint32_t t = 0; t < eng->tgt_nr && rc == 0; t++)
		rc = dss_ult_execute(eng, DSS_XS_OF_TGT(t), store_renew, eng);
	return rc != 0 ? rc : dss_ult_execute(eng, DSS_TAG_SYS, store_renew, eng);
}

MAY_YIELD int
dss_dev_swap(struct engine *eng, uint32_t idx)
{
	return swap(eng, idx, ENGINE_DEV_OPEN);
}

bool
dss_dev_is_removable(const struct engine *eng, uint32_t idx)
{
	uint32_t roles = eng->devs[idx].roles;

	for (uint32_t i = 0; i < eng->dev_nr; i++)
		if (i != idx && !bio_dev_is_faulty(eng->devs[i].dev))
			roles &= ~eng->devs[i].roles;
	return roles == 0;
}

MAY_YIELD int
dss_dev_remove(struct engine *eng, uint32_t idx)
{
	struct engine_dev  *slot = &eng->devs[idx];
	uuid_t              uuid, owner;
	struct bio_dev_attr attr = {.kind = slot->kind, .path = bio_dev_name(slot->dev), .uuid = uuid};
	int                 rc;

	bio_dev_uuid(slot->dev, uuid);
	bio_dev_system_uuid(slot->dev, owner);
	bio_dev_close(slot->spare);
	slot->spare = NULL;
	rc = bio_dev_open_absent(&attr, owner, &slot->spare);
	if (rc == 0)
		rc = swap(eng, idx, ENGINE_DEV_REMOVED);
	bio_dev_close(slot->spare); /* after a failure, it must not count as a new disk */
	slot->spare = NULL;
	return rc;
}
