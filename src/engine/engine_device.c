/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The engine's devices. Shards of pools lie on those that engine_room.c chose when the pool was made, and are found there
 * (vos/vos_store.c); what the system's xstream makes goes to the first device of a role. Without WAL and META devices the
 * heaps of all pools are volatile; without DATA devices all values live in the heaps.
 */
#define D_LOGFAC LOG_FAC_BIO
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include "base/log.h"
#include "base/text_parse.h"
#include "bio/bio_fault.h"
#include "bio/bio_grow.h"
#include "engine/engine_absent.h"
#include "engine/engine_internal.h"
#include "engine/engine_known.h"
#include "engine/engine_roster.h"
#include "platform/platform.h"

/** Where one device holds metadata as well as data, this part of it is spoken of as metadata. */
#define DEVICE_META_SHARE 8
#define NOTE_HUNG         "hung" /**< the engine's last process may still hold the lock of the disk */

/** Erasing formats for no system (engine_format.c). */
static bool
dev_is_erased(const struct bio_dev *dev)
{
	uuid_t system_uuid;

	bio_dev_system_uuid(dev, system_uuid);
	return uuid_is_null(system_uuid);
}

static int
open_one(const struct bio_dev_attr *attr, struct engine_dev *ret_dev)
{
	int rc;

	if ((attr->roles & (BIO_ROLE_WAL | BIO_ROLE_META | BIO_ROLE_DATA)) == 0) {
		D_ERROR("device %s has no role (wal, meta, data)", attr->path);
		return -DER_INVAL;
	}
	rc = bio_dev_open(attr, &ret_dev->dev);
	if (rc != 0)
		return rc; /* bio logged the device and the remedy */
	if (attr->kind != BIO_RAM && dev_is_erased(ret_dev->dev)) {
		D_ERROR("device %s was erased: format it (dmg storage format)", attr->path);
		bio_dev_close(ret_dev->dev);
		return -DER_UNINIT;
	}
	rc = attr->kind != BIO_RAM ? bio_dev_enlarge(ret_dev->dev, attr->size_bytes) : 0;
	if (rc != 0)
		D_ERROR("device %s cannot be enlarged, and keeps its size: " DF_RC, attr->path, DP_RC(rc));
	ret_dev->roles = attr->roles;
	ret_dev->kind = attr->kind;
	ret_dev->size_bytes = attr->size_bytes;
	return 0;
}

static int
role_collect(struct engine *eng, uint32_t role, struct engine_role *ret_role)
{
	ret_role->devs = calloc(eng->dev_nr + 1, sizeof(ret_role->devs[0]));
	if (ret_role->devs == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < eng->dev_nr; i++) {
		if (role == 0 || (eng->devs[i].roles & role))
			ret_role->devs[ret_role->nr++] = eng->devs[i].dev;
	}
	return 0;
}

/** A number in the environment, @otherwise if there is none. */
static uint32_t
number_of_env(const char *name, uint32_t otherwise)
{
	const char *text = getenv(name);
	char       *end;
	long        nr;

	if (text == NULL)
		return otherwise;
	nr = strtol(text, &end, 10);
	if (end != text && *end == '\0' && nr >= 0 && nr <= UINT32_MAX)
		return nr;
	D_WARN("%s=%s is not a number; using the default", name, text);
	return otherwise;
}

/** How many errors make the device faulty: its own, else those of the environment, else the default. */
static void
limits_set(struct engine_dev *dev, const struct engine_bdev *bdev)
{
	dev->max_io_errs = number_of_env("DAOS_BDEV_MAX_IO_ERRS", ENGINE_MAX_IO_ERRS);
	dev->max_csum_errs = 0;
	dev->never_faulty = bdev->never_faulty;
	if (bdev->has_limits) {
		dev->max_io_errs = bdev->max_io_errs;
		dev->max_csum_errs = bdev->max_csum_errs;
	}
}

static void
report_faulty(struct engine *eng, const struct engine_dev *dev)
{
	uuid_t uuid;

	bio_dev_uuid(dev->dev, uuid);
	dss_ras(eng,
		&(struct dss_ras){
			.id = "device_set_faulty", .sev = DSS_RAS_ERROR, .state_change = true, .of_rank = true, .hwid = uuid},
		"device %s is faulty: %s", bio_dev_name(dev->dev), bio_fault_text(bio_dev_fault(dev->dev)));
}

static bool
is_absent(const struct engine_dev *dev)
{
	return dev->state == ENGINE_DEV_ABSENT || dev->state == ENGINE_DEV_UNNAMED;
}

void
engine_devs_report(struct engine *eng)
{
	for (uint32_t i = 0; i < eng->dev_nr; i++)
		if (eng->devs[i].was_faulty_at_start)
			report_faulty(eng, &eng->devs[i]);
}

/** Without daos_server there are no other engines that could take over. */
static uint32_t
time_limit_s(const struct engine *eng)
{
	return eng->drpc_dir[0] != '\0' ? text_period_of_env("DAOS_BDEV_TIMEOUT", UINT32_MAX, ENGINE_IO_TIMEOUT_S) : 0;
}

/** @arg: its place in eng->devs. Whoever notices may be any xstream. */
static void
dev_failed(void *arg)
{
	struct engine_dev  *dev = arg;
	struct engine      *eng = dev->eng;
	dss_dev_failed_fn_t fn = eng->dev_failed_fn;

	report_faulty(eng, dev);
	if (fn != NULL)
		fn(eng, (uint32_t)(dev - eng->devs));
}

void
engine_dev_watch(struct engine_dev *dev)
{
	bio_dev_set_err_limit(dev->dev, dev->max_io_errs);
	bio_dev_set_csum_limit(dev->dev, dev->max_csum_errs);
	bio_dev_set_faulty_fn(dev->dev, dev_failed, dev);
	if (dev->never_faulty)
		return;
	bio_dev_forbid_write_errors(dev->dev);
	bio_dev_set_time_limit(dev->dev, time_limit_s(dev->eng));
}

static int
roles_check(const struct engine *eng)
{
	if ((eng->wal.nr > 0) == (eng->meta.nr > 0))
		return 0;
	D_ERROR("%s: the devices cover the role %s but not %s; give both to some device, or neither",
		eng->name, eng->wal.nr > 0 ? "wal" : "meta", eng->wal.nr > 0 ? "meta" : "wal");
	return -DER_INVAL;
}

static int
roles_collect(struct engine *eng)
{
	int rc = role_collect(eng, BIO_ROLE_WAL, &eng->wal);

	if (rc == 0)
		rc = role_collect(eng, BIO_ROLE_META, &eng->meta);
	if (rc == 0)
		rc = role_collect(eng, BIO_ROLE_DATA, &eng->data);
	if (rc == 0)
		rc = role_collect(eng, 0, &eng->all);
	if (rc == 0)
		rc = roles_check(eng);
	if (rc == 0 && eng->dev_nr == 0)
		D_NOTE("%s: no storage device is configured: everything is volatile and lost when the "
		       "engine stops",
		       eng->name);
	else if (rc == 0 && eng->wal.nr == 0)
		D_NOTE("%s: no device has the roles wal and meta: all metadata is volatile", eng->name);
	return rc;
}

/** It becomes the next of eng->devs. */
static int
dev_take(struct engine *eng, const struct engine_bdev *entry, const struct bio_dev_attr *attr)
{
	struct engine_dev *dev = &eng->devs[eng->dev_nr];
	int                rc = open_one(attr, dev);

	if (rc != 0)
		return rc;
	eng->dev_nr++;
	dev->eng = eng;
	dev->configured = strdup(entry->attr.path != NULL ? entry->attr.path : "");
	limits_set(dev, entry);
	engine_dev_watch(dev);
	bio_dev_set_faulty_fn(dev->dev, NULL, NULL); /* until all devices are open */
	return dev->configured != NULL ? 0 : -DER_NOMEM;
}

/** The same for a device that is absent or removed. @entry may be NULL. */
static int
dev_take_absent(struct engine *eng, const uuid_t owner, const struct engine_bdev *entry, const struct engine_found *found)
{
	struct engine_dev  *dev = &eng->devs[eng->dev_nr];
	struct bio_dev_attr attr = found->attr;
	uuid_t              made_up;
	int                 rc;

	dev->state = uuid_is_null(found->uuid) ? ENGINE_DEV_UNNAMED : ENGINE_DEV_ABSENT;
	plat_uuid_generate(made_up);
	attr.uuid = dev->state == ENGINE_DEV_UNNAMED ? made_up : found->uuid;
	rc = bio_dev_open_absent(&attr, owner, &dev->dev);
	if (rc != 0)
		return rc;
	eng->dev_nr++;
	if (found->result == ENGINE_FOUND_REMOVED)
		dev->state = ENGINE_DEV_REMOVED;
	dev->eng = eng;
	dev->roles = dev->state == ENGINE_DEV_REMOVED ? 0 : attr.roles;
	dev->kind = attr.kind;
	dev->size_bytes = attr.size_bytes;
	dev->lacks_entry = entry == NULL;
	dev->configured = strdup(entry != NULL ? entry->attr.path : attr.path);
	if (entry != NULL)
		limits_set(dev, entry);
	return dev->configured != NULL ? 0 : -DER_NOMEM;
}

/** @rc is the error of opening it. */
static bool
is_broken(const struct engine *eng, const uuid_t disk, int rc)
{
	if (rc == -DER_BUSY)
		return engine_note_exists(eng, disk, NOTE_HUNG);
	return rc == -DER_IO || rc == -DER_DF_INVAL || rc == -DER_NONEXIST;
}

/** Takes the devices that the engine had before. A disk that is broken counts as absent, unless no other one opens. */
static int
devs_take_listed(struct engine *eng, const struct engine_attr *attr, const struct engine_found *found, uint32_t nr)
{
	bool any_open = false;
	int  rc = 0, broken_rc = 0;

	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		if (found[i].result == ENGINE_FOUND_BLANK || found[i].result == ENGINE_FOUND_UNLISTED)
			continue;
		if (found[i].result == ENGINE_FOUND_KNOWN) {
			rc = dev_take(eng, &attr->bdevs[i], &found[i].attr);
			any_open = any_open || rc == 0;
			if (uuid_is_null(found[i].uuid) || !is_broken(eng, found[i].uuid, rc))
				continue;
			broken_rc = rc;
		}
		rc = dev_take_absent(eng, attr->uuid, i < attr->bdev_nr ? &attr->bdevs[i] : NULL, &found[i]);
	}
	return rc != 0 || any_open ? rc : broken_rc;
}

/** May one of the devices before the last one have this blob too? */
static int
may_be_superseded(const struct bio_blob_id *id, uint64_t bytes, void *arg)
{
	const struct engine *eng = arg;

	for (uint32_t i = 0; i + 1 < eng->dev_nr; i++)
		if (eng->devs[i].state == ENGINE_DEV_ABSENT || bio_blob_exists(eng->devs[i].dev, id))
			return 1;
	return 0;
}

/**
 * A device that is not in the engine's list is empty if the engine ended between formatting it and writing the list. Otherwise it
 * was away when the list was made, and may have the last copy of some data. Or it was replaced, and its shards were made again.
 */
static int
check_unlisted(struct engine *eng, struct bio_dev *dev)
{
	const struct bio_roster_entry_df *entry;
	struct bio_roster_df              roster;

	engine_roster_read(eng, &roster);
	entry = engine_roster_find(&roster, dev);
	if (entry != NULL ? !entry->is_retired : bio_blob_list(dev, may_be_superseded, eng) == 0)
		return 0;
	D_ERROR("%s: %s was replaced or removed earlier, and holds old data of pools. Remove it from bdev_list, or erase it",
		eng->name, bio_dev_name(dev));
	return -DER_EXIST;
}

static int
dev_add(struct engine *eng, const uuid_t owner, const struct engine_bdev *entry, const struct engine_found *found)
{
	int rc;

	if (found->result == ENGINE_FOUND_UNLISTED) {
		rc = dev_take(eng, entry, &found->attr);
		return rc != 0 ? rc : check_unlisted(eng, eng->devs[eng->dev_nr - 1].dev);
	}
	rc = bio_dev_format(&found->attr, owner, false);
	if (rc != 0)
		return rc;
	D_NOTE("%s: device %s is new: formatted", eng->name, found->attr.path);
	return dev_take(eng, entry, &found->attr);
}

static int
is_also_on(const struct bio_blob_id *id, uint64_t bytes, void *dev)
{
	if (id->tgt == BIO_TGT_SYS && id->role == BIO_ROLE_DATA) /* the mark of unfinished shards, which each of their disks has */
		return 0;
	return (id->role == BIO_ROLE_WAL || id->role == BIO_ROLE_META || id->role == BIO_ROLE_DATA) && bio_blob_exists(dev, id);
}

/** A disk that was given up keeps its shards. No roster knows of one that an earlier release has replaced. */
static int
check_no_twins(const struct engine *eng)
{
	for (const struct engine_dev *a = eng->devs; a < eng->devs + eng->dev_nr; a++) {
		for (const struct engine_dev *b = eng->devs; b < a; b++) {
			if (bio_blob_list(a->dev, is_also_on, b->dev) == 0)
				continue;
			D_ERROR("%s: %s and %s have the same shard, so one of them was replaced or removed earlier. Take that one "
				"out "
				"of bdev_list; `dmg system events` names it as faulty",
				eng->name, bio_dev_name(b->dev), bio_dev_name(a->dev));
			return -DER_EXIST;
		}
	}
	return 0;
}

static int
count_targets(const struct bio_blob_id *id, uint64_t bytes, void *arg)
{
	uint32_t *tgt_nr = arg;

	if (id->tgt != BIO_TGT_SYS)
		*tgt_nr = MAX_OF(*tgt_nr, id->tgt + 1);
	return 0;
}

/** With too few targets the engine would join as healthy, and serve only a part of each pool. */
static int
check_target_nr(const struct engine *eng)
{
	uint32_t used_nr = 0;
	int      rc = 0;

	for (uint32_t i = 0; i < eng->dev_nr && rc == 0; i++)
		rc = bio_blob_list(eng->devs[i].dev, count_targets, &used_nr);
	if (rc != 0 || used_nr <= eng->tgt_nr)
		return rc;
	D_ERROR("%s: its pools have data on %u targets, but `targets` is %u; set it to %u or more", eng->name, used_nr, eng->tgt_nr,
		used_nr);
	return -DER_INVAL;
}

/** *@ret_has_added: the rosters name a disk that the engine's list lacks. */
static int
devs_take_all(struct engine *eng, const struct engine_attr *attr, bool *ret_has_added)
{
	struct engine_found *found;
	uint32_t             nr;
	int                  rc = engine_devs_find(attr, time_limit_s(eng), &found, &nr);

	eng->devs = calloc(nr + BIO_ROSTER_MAX, sizeof(eng->devs[0]));
	if (rc == 0)
		rc = eng->devs == NULL ? -DER_NOMEM : devs_take_listed(eng, attr, found, nr);
	for (uint32_t i = 0; i < attr->bdev_nr && rc == 0; i++) /* only when all others are open */
		if (found[i].result == ENGINE_FOUND_BLANK || found[i].result == ENGINE_FOUND_UNLISTED)
			rc = dev_add(eng, attr->uuid, &attr->bdevs[i], &found[i]);
	free(found);
	if (rc == 0 && !uuid_is_null(attr->uuid))
		rc = engine_roster_apply(eng, attr->uuid, ret_has_added);
	if (rc == 0)
		rc = engine_vacated_settle(eng);
	return rc != 0 ? rc : check_no_twins(eng);
}

static void
devs_record(struct engine *eng, const struct engine_attr *attr)
{
	struct bio_roster_df roster;

	(void)engine_known_write(eng, eng->devs); /* a full file system must not keep the engine from serving */
	engine_roster_read(eng, &roster);
	if (!uuid_is_null(attr->uuid))
		engine_roster_write(eng, &roster);
	for (struct engine_dev *dev = eng->devs; dev < eng->devs + eng->dev_nr; dev++) {
		dev->was_faulty_at_start = dev->state != ENGINE_DEV_REMOVED && bio_dev_is_faulty(dev->dev);
		bio_dev_set_faulty_fn(dev->dev, dev_failed, dev);
	}
}

int
engine_devs_open(struct engine *eng, const struct engine_attr *attr)
{
	bool has_added = false;
	int  rc = devs_take_all(eng, attr, &has_added);

	if (rc == 0 && has_added && engine_known_write(eng, eng->devs) == 0) { /* with its UUID, the search may find that disk */
		engine_devs_close(eng);
		rc = devs_take_all(eng, attr, &has_added);
	}
	if (rc == 0)
		devs_record(eng, attr);
	if (rc == 0)
		rc = check_target_nr(eng);
	if (rc == 0)
		rc = roles_collect(eng);
	return rc != 0 ? rc : bio_successors_recover(eng->all.devs, eng->all.nr, dss_absent_dev_nr(eng) == 0);
}

void
engine_devs_close(struct engine *eng)
{
	for (uint32_t i = 0; i < eng->dev_nr; i++) {
		if (eng->devs[i].dev != NULL && eng->devs[i].kind != BIO_RAM && bio_dev_may_stay_locked(eng->devs[i].dev))
			(void)engine_note_add(eng, eng->devs[i].dev, NOTE_HUNG);
		bio_dev_close(eng->devs[i].dev);
		bio_dev_close(eng->devs[i].spare);
		free(eng->devs[i].configured);
	}
	for (uint32_t i = 0; i < eng->retired_nr; i++)
		bio_dev_close(eng->retired[i]);
	eng->retired_nr = 0;
	free(eng->devs);
	free(eng->wal.devs);
	free(eng->meta.devs);
	free(eng->data.devs);
	free(eng->all.devs);
	eng->devs = NULL;
	eng->dev_nr = 0;
}

static struct bio_dev *
role_dev(const struct engine_role *role, uint32_t tgt)
{
	uint32_t at = tgt == BIO_TGT_SYS ? 0 : tgt;

	if (role->nr == 0)
		return NULL;
	D_ASSERT(tgt == BIO_TGT_SYS || tgt < ENGINE_TGT_MAX);
	for (uint32_t i = 0; i < role->nr && bio_dev_is_faulty(role->devs[at % role->nr]); i++)
		at++;
	return role->devs[at % role->nr];
}

void
engine_store_of(struct engine *eng, uint32_t tgt, struct vos_store *store)
{
	store->wal = role_dev(&eng->wal, tgt);
	store->meta = role_dev(&eng->meta, tgt);
	store->data = role_dev(&eng->data, tgt);
	store->devs = eng->all.devs;
	store->dev_nr = eng->all.nr;
	store->tgt = tgt;
	store->replay_ms = number_of_env("DAOS_LOG_REPLAY_MS", 0);
}

void
dss_dev_failed_set(struct engine *eng, dss_dev_failed_fn_t fn)
{
	eng->dev_failed_fn = fn;
}

uint32_t
dss_absent_dev_nr(const struct engine *eng)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < eng->dev_nr; i++)
		nr += is_absent(&eng->devs[i]);
	return nr;
}

bool
dss_has_blob(const struct engine *eng, const uuid_t pool, uint32_t tgt, uint32_t role)
{
	struct bio_blob_id id = {.tgt = tgt, .role = role};

	uuid_copy(id.pool, pool);
	for (uint32_t i = 0; i < eng->dev_nr; i++)
		if (bio_blob_exists(eng->devs[i].dev, &id))
			return true;
	return false;
}

bool
dss_dev_serves(const struct engine *eng, uint32_t idx, const uuid_t pool, uint32_t tgt)
{
	static const uint32_t roles[] = {BIO_ROLE_WAL, BIO_ROLE_META, BIO_ROLE_DATA};
	struct bio_blob_id    id = {.tgt = tgt};

	D_ASSERT(idx < eng->dev_nr);
	uuid_copy(id.pool, pool);
	for (size_t i = 0; i < ARRAY_NR(roles); i++) {
		id.role = roles[i];
		if (bio_blob_exists(eng->devs[idx].dev, &id))
			return true;
		/* Not every shard has a blob for data, so only opening the shard tells whether that one is missing. */
		if (is_absent(&eng->devs[idx]) && (eng->devs[idx].roles & id.role & ~BIO_ROLE_DATA) != 0 &&
		    !dss_has_blob(eng, pool, tgt, id.role))
			return true;
	}
	return false;
}

bool
dss_tgt_is_faulty(const struct engine *eng, const uuid_t pool, uint32_t tgt)
{
	for (uint32_t i = 0; i < eng->dev_nr; i++)
		if (bio_dev_is_faulty(eng->devs[i].dev) && dss_dev_serves(eng, i, pool, tgt))
			return true;
	return false;
}

int
dss_dev_info(struct engine *eng, uint32_t idx, struct dss_dev_info *ret_info)
{
	static const char *const class_names[] = {[BIO_FILE] = "file", [BIO_KDEV] = "kdev", [BIO_RAM] = "ram"};

	if (idx >= eng->dev_nr)
		return -DER_NONEXIST;
	ret_info->path = bio_dev_name(eng->devs[idx].dev);
	ret_info->class_name = class_names[eng->devs[idx].kind];
	ret_info->roles = eng->devs[idx].roles;
	bio_dev_space(eng->devs[idx].dev, &ret_info->space);
	bio_dev_uuid(eng->devs[idx].dev, ret_info->uuid);
	bio_dev_health(eng->devs[idx].dev, &ret_info->health);
	ret_info->fault = eng->devs[idx].state == ENGINE_DEV_REMOVED ? BIO_FAULT_NONE : bio_dev_fault(eng->devs[idx].dev);
	ret_info->faulty = ret_info->fault != BIO_FAULT_NONE;
	ret_info->slow = __atomic_load_n(&eng->devs[idx].slow, __ATOMIC_RELAXED);
	ret_info->max_io_errs = eng->devs[idx].max_io_errs;
	ret_info->max_csum_errs = eng->devs[idx].max_csum_errs;
	return 0;
}

struct blobs_job {
	struct bio_dev *dev;
	int (*cb)(const struct bio_blob_id *id, uint64_t bytes, void *arg);
	void *arg;
};

static int
blobs_blocking(void *arg)
{
	struct blobs_job *job = arg;

	return bio_blob_list(job->dev, job->cb, job->arg);
}

MAY_YIELD int
dss_dev_blobs(struct engine *eng, uint32_t idx, int (*cb)(const struct bio_blob_id *id, uint64_t bytes, void *arg), void *arg)
{
	struct blobs_job job = {.cb = cb, .arg = arg};

	if (idx >= eng->dev_nr)
		return -DER_NONEXIST;
	job.dev = eng->devs[idx].dev;
	return ult_offload(blobs_blocking, &job);
}

int
dss_dev_set_faulty(struct engine *eng, const unsigned char uuid[16])
{
	unsigned char own[16];

	for (uint32_t i = 0; i < eng->dev_nr; i++) {
		bio_dev_uuid(eng->devs[i].dev, own);
		if (memcmp(own, uuid, sizeof(own)) == 0) {
			bio_dev_set_faulty(eng->devs[i].dev);
			return 0;
		}
	}
	return -DER_NONEXIST;
}

void
dss_system_uuid(struct engine *eng, uuid_t uuid)
{
	if (eng->dev_nr == 0)
		uuid_clear(uuid);
	else
		bio_dev_system_uuid(eng->devs[0].dev, uuid);
}

int
dss_io_refusal(struct engine *eng)
{
	int refusal = 0;

	for (uint32_t i = 0; i < eng->xs_nr && refusal == 0; i++)
		refusal = eng->xss[i] != NULL ? bio_ctx_refusal(eng->xss[i]->pub.dx_bio) : 0;
	return refusal;
}

static uint64_t
part(uint64_t bytes, uint32_t roles, uint32_t role)
{
	bool both = (roles & BIO_ROLE_META) && (roles & BIO_ROLE_DATA);

	if (!(roles & role))
		return 0;
	if (!both)
		return bytes;
	if (role == BIO_ROLE_META)
		return bytes / DEVICE_META_SHARE;
	/* The log takes about as much as the metadata. */
	return bytes - 2 * (bytes / DEVICE_META_SHARE);
}

static uint64_t
machine_half_bytes(void)
{
	return plat_memory_bytes() / 2;
}

void
dss_dev_space(struct engine *eng, uint64_t *scm_total, uint64_t *scm_free, uint64_t *nvme_total,
	      uint64_t *nvme_free)
{
	*scm_total = *scm_free = *nvme_total = *nvme_free = 0;
	for (uint32_t i = 0; i < eng->dev_nr; i++) {
		struct bio_dev_space space;

		bio_dev_space(eng->devs[i].dev, &space);
		*scm_total += part(space.total_bytes, eng->devs[i].roles, BIO_ROLE_META);
		*scm_free += part(space.free_bytes, eng->devs[i].roles, BIO_ROLE_META);
		*nvme_total += part(space.total_bytes, eng->devs[i].roles, BIO_ROLE_DATA);
		*nvme_free += part(space.free_bytes, eng->devs[i].roles, BIO_ROLE_DATA);
	}
	if (eng->meta.nr == 0)
		*scm_total = *scm_free = eng->heap_bytes > 0 ? eng->heap_bytes : machine_half_bytes();
	if (eng->heap_bytes > 0 && *scm_total > eng->heap_bytes) {
		uint64_t used = *scm_total - *scm_free;

		*scm_total = eng->heap_bytes;
		*scm_free = used < *scm_total ? *scm_total - used : 0;
	}
}
