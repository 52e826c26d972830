/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/setup/server_scan.h"

#include <daos_errno.h>
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "bio/bio_probe.h"
#include "control/common/ctl_why.h"
#include "control/hardware/ctl_disk_name.h"
#include "control/server/host/server_hung.h"
#include "control/server/setup/server_auto.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_description.h"

/* ---- collecting disks ---- */

/** Adds the engine if it is new. NULL: no memory. */
static struct scan_engine *
engine_of(struct server_scan *scan, const uuid_t owner)
{
	struct scan_engine **link = &scan->engines;
	char                 uuid[UUID_STR_LEN];

	uuid_unparse_lower(owner, uuid);
	while (*link != NULL && strcmp((*link)->uuid, uuid) != 0)
		link = &(*link)->next;
	if (*link == NULL && (*link = calloc(1, sizeof(**link))) != NULL)
		strcpy((*link)->uuid, uuid);
	return *link;
}

/** Adds the disk as a missing one if it is new. NULL: no memory. */
static struct scan_disk *
disk_of(struct scan_engine *engine, const char *uuid)
{
	struct scan_disk **link = &engine->disks;

	while (*link != NULL && strcmp((*link)->uuid, uuid) != 0)
		link = &(*link)->next;
	if (*link == NULL && (*link = calloc(1, sizeof(**link))) != NULL) {
		snprintf((*link)->uuid, sizeof((*link)->uuid), "%s", uuid);
		(*link)->state = SCAN_DISK_MISSING;
	}
	return *link;
}

static bool
is_same_device(const char *path, const char *other)
{
	struct stat a, b;

	if (stat(path, &a) != 0 || stat(other, &b) != 0)
		return false;
	return S_ISBLK(a.st_mode) ? a.st_rdev == b.st_rdev : a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static int
add_disk(struct server_scan *scan, const char *path, const struct bio_probe *probe, char *why)
{
	struct scan_engine *engine = engine_of(scan, probe->owner);
	struct scan_disk   *disk;
	json_t             *description;
	char                uuid[UUID_STR_LEN];

	uuid_unparse_lower(probe->uuid, uuid);
	disk = engine != NULL ? disk_of(engine, uuid) : NULL;
	if (disk == NULL)
		return CTL_FAIL(why, -DER_NOMEM, "out of memory");
	if (disk->state == SCAN_DISK_FOUND && is_same_device(path, disk->path))
		return 0;
	if (disk->state == SCAN_DISK_FOUND)
		return CTL_FAIL(why, -DER_EXIST, "%s and %s are copies of one disk; name only the one to use", disk->path, path);
	disk->state = SCAN_DISK_FOUND;
	disk->roles = probe->roles;
	disk->file_bytes = probe->is_block_device ? 0 : probe->size_bytes;
	if (!probe->is_block_device || (!ctl_disk_name(CTL_DISKS_BY_ID, path, disk->path, sizeof(disk->path)) &&
					!ctl_disk_name(CTL_DISKS_BY_PATH, path, disk->path, sizeof(disk->path))))
		snprintf(disk->path, sizeof(disk->path), "%s", path);
	description = server_description_read(path, probe->uuid);
	if (server_description_is_newer(description, engine->description)) {
		json_decref(engine->description);
		engine->description = json_incref(description);
	}
	json_decref(description);
	return 0;
}

int
server_scan_disk(struct server_scan *scan, const char *path, char *why)
{
	struct bio_probe probe;

	if (!server_probe_disk(bio_probe_when_free, path, &probe))
		return CTL_FAIL(why, -DER_UNINIT, "%s does not answer; reset it, or leave it out", path);
	if (probe.content == BIO_CONTENT_MISSING)
		return CTL_FAIL(why, -DER_UNINIT, "%s is missing; `lsblk` lists the disks", path);
	if (probe.content != BIO_CONTENT_OURS)
		return CTL_FAIL(why, -DER_UNINIT, "%s is not the disk of an engine: it %s", path, probe.what);
	if (probe.busy)
		return CTL_FAIL(why, -DER_BUSY, "%s is in use: stop daos_server on this host first", path);
	return add_disk(scan, path, &probe, why);
}

/** Asking whether a disk is busy claims it for a moment, which could disturb the owner of another disk. */
static void
probe_if_ours(const char *path, struct bio_probe *ret_probe)
{
	bio_probe_content(path, ret_probe);
	if (ret_probe->content == BIO_CONTENT_OURS)
		bio_probe_when_free(path, ret_probe);
}

/** Opening a character device can have effects, such as arming a watchdog. The single paths of a multipath disk are busy. */
static int
scan_entry(struct server_scan *scan, const char *folder, const char *name, char *why)
{
	struct bio_probe probe;
	struct stat      st;
	char             path[PATH_MAX];

	if (snprintf(path, sizeof(path), "%s/%s", folder, name) >= (int)sizeof(path) || stat(path, &st) != 0)
		return 0;
	if (!S_ISBLK(st.st_mode) && !(S_ISREG(st.st_mode) && st.st_blocks > 0))
		return 0;
	if (!server_probe_disk(probe_if_ours, path, &probe))
		fprintf(stderr, "%s is left out, because it does not answer.\n", path);
	if (probe.busy)
		fprintf(stderr, "%s is left out, because it is in use.\n", path);
	return probe.content == BIO_CONTENT_OURS && !probe.busy ? add_disk(scan, path, &probe, why) : 0;
}

int
server_scan_places(struct server_scan *scan, const char *list, char *why)
{
	bool is_default = strcmp(list, SERVER_SCAN_PLACES) == 0;
	int  rc = 0;

	while (list != NULL && rc == 0) {
		struct dirent **entries = NULL;
		char            given[PATH_MAX], whole[PATH_MAX];
		const char     *path;
		int             nr;

		list = server_auto_take_path(list, given);
		path = given[0] != '/' && realpath(given, whole) != NULL ? whole : given;
		nr = scandir(path, &entries, NULL, alphasort);
		if (nr < 0 && !is_default)
			rc = server_scan_disk(scan, path, why);
		for (int i = 0; i < nr; i++) {
			if (rc == 0)
				rc = scan_entry(scan, path, entries[i]->d_name, why);
			free(entries[i]);
		}
		free(entries);
	}
	return rc;
}

/* ---- comparing them with their descriptions ---- */

static void
engine_free(struct scan_engine *engine)
{
	for (struct scan_disk *disk = engine->disks, *next; disk != NULL; disk = next) {
		next = disk->next;
		free(disk);
	}
	json_decref(engine->description);
	free(engine);
}

static int
match_disks(struct scan_engine *engine, char *why)
{
	json_t *listed = json_object_get(json_object_get(engine->description, "engine"), "disks"), *entry;
	size_t  i;

	for (struct scan_disk *disk = engine->disks; disk != NULL && listed != NULL; disk = disk->next)
		disk->state = SCAN_DISK_OUTDATED;
	json_array_foreach(listed, i, entry) {
		struct scan_disk *disk = disk_of(engine, db_str(entry, "uuid"));

		if (disk == NULL)
			return CTL_FAIL(why, -DER_NOMEM, "out of memory");
		disk->roles = (uint32_t)db_int(entry, "roles");
		if (disk->state == SCAN_DISK_OUTDATED) {
			disk->state = SCAN_DISK_FOUND;
			continue;
		}
		snprintf(disk->path, sizeof(disk->path), "%s", db_str(entry, "path"));
		disk->file_bytes = db_int(entry, "file_bytes");
		if (json_is_true(json_object_get(entry, "faulty")))
			disk->state = SCAN_DISK_FAILED;
	}
	for (const struct scan_disk *disk = engine->disks; disk != NULL; disk = disk->next)
		if (disk->state == SCAN_DISK_OUTDATED)
			fprintf(stderr, "%s is left out, because its engine does not use it.\n", disk->path);
	return 0;
}

static int
find_newest(struct server_scan *scan, char *why)
{
	const struct scan_engine *newest = NULL;

	for (const struct scan_engine *engine = scan->engines; engine != NULL; engine = engine->next) {
		if (engine->description == NULL)
			continue;
		if (newest != NULL && strcmp(db_str(json_object_get(engine->description, "db"), "uuid"),
					     db_str(json_object_get(scan->newest, "db"), "uuid")) != 0)
			return CTL_FAIL(why, -DER_MISMATCH, "%s and %s belong to different systems; name the disks of one system",
					newest->disks->path, engine->disks->path);
		if (server_description_is_newer(engine->description, scan->newest)) {
			newest = engine;
			scan->newest = engine->description;
		}
	}
	return 0;
}

int
server_scan_finish(struct server_scan *scan, char *why)
{
	const struct ms_db *db = NULL;
	int                 rc = find_newest(scan, why);

	if (scan->engines == NULL)
		return CTL_FAIL(why, -DER_NONEXIST,
				"no disk of an engine was found; name the disks or their folder with --storage");
	if (rc == 0 && scan->newest != NULL && ms_db_decode(json_object_get(scan->newest, "db"), &db, NULL) != 0)
		rc = CTL_FAIL(why, -DER_NOMEM, "out of memory");
	for (struct scan_engine **link = &scan->engines; db != NULL && *link != NULL && rc == 0;) {
		struct scan_engine     *engine = *link;
		const struct ms_member *member = ms_db_member_by_uuid(db, engine->uuid);

		if (member == NULL && engine->description != scan->newest) {
			fprintf(stderr, "%s is left out, because its engine is no member of the system.\n", engine->disks->path);
			*link = engine->next;
			engine_free(engine);
			continue;
		}
		engine->target_nr = member != NULL ? member->ntgts : 0;
		rc = match_disks(engine, why);
		link = &engine->next;
	}
	ms_db_release(db);
	return rc;
}

int
server_scan_check_whole(const struct server_scan *scan, char *why)
{
	for (const struct scan_engine *engine = scan->engines; engine != NULL; engine = engine->next)
		for (const struct scan_disk *disk = engine->disks; disk != NULL; disk = disk->next)
			if (disk->state == SCAN_DISK_MISSING)
				return CTL_FAIL(why, -DER_NONEXIST,
						"rank %u has another disk, which was at %s (UUID %s). Attach it, and repeat this "
						"command. If that disk is lost, add --missing-disks",
						(unsigned)db_int(json_object_get(engine->description, "engine"), "rank"),
						disk->path, disk->uuid);
	return 0;
}

void
server_scan_free(struct server_scan *scan)
{
	for (struct scan_engine *engine = scan->engines, *next; engine != NULL; engine = next) {
		next = engine->next;
		engine_free(engine);
	}
	*scan = (struct server_scan){0};
}
