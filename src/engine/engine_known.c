/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The list of an engine's devices, <storage path>/devices. It has a line for each device, "UUID PATH". PATH is the entry of
 * bdev_list that the device stood for, or the device's own path if nothing existed at that entry.
 * The line of a removed device begins with "removed ". It stays while bdev_list has that entry, which the engine then ignores.
 * The symbolic link <storage path>/devices.UUID leads to a device that has replaced another one under a new path.
 * An empty file <storage path>/devices.UUID.NAME is a note about that device.
 */
#define D_LOGFAC LOG_FAC_BIO
#include "engine/engine_known.h"

#include <daos_errno.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "base/file.h"
#include "base/log.h"
#include "engine/engine_internal.h"

#define UUID_CHARS (UUID_STR_LEN - 1)
#define REMOVED    "removed "

static bool
has_folder(const char *storage_path)
{
	return storage_path != NULL && storage_path[0] != '\0';
}

static int
add_line(struct engine_known *known, char *line)
{
	struct engine_known_dev *devs;
	char                     link[PATH_MAX + UUID_STR_LEN];
	ssize_t                  len;
	bool                     is_removed = strncmp(line, REMOVED, strlen(REMOVED)) == 0;

	line[strcspn(line, "\r\n")] = '\0';
	if (line[0] == '\0')
		return 0;
	line += is_removed ? strlen(REMOVED) : 0;
	if (strlen(line) <= UUID_CHARS || line[UUID_CHARS] != ' ')
		return -DER_DF_INVAL;
	devs = reallocarray(known->devs, known->nr + 1, sizeof(*devs));
	if (devs == NULL)
		return -DER_NOMEM;
	known->devs = devs;
	devs[known->nr].is_removed = is_removed;
	line[UUID_CHARS] = '\0';
	snprintf(devs[known->nr].path, sizeof(devs->path), "%s", line + UUID_CHARS + 1);
	snprintf(link, sizeof(link), "%s.%s", known->file, line);
	len = readlink(link, devs[known->nr].linked, sizeof(devs->linked) - 1);
	devs[known->nr].linked[MAX_OF(len, 0)] = '\0';
	return uuid_parse(line, devs[known->nr++].uuid) == 0 ? 0 : -DER_DF_INVAL;
}

int
engine_known_read(const char *storage_path, struct engine_known *ret_known)
{
	char     line[sizeof(REMOVED) + UUID_STR_LEN + PATH_MAX];
	uint32_t line_nr = 0;
	int      rc = 0;
	FILE    *f;

	memset(ret_known, 0, sizeof(*ret_known));
	if (!has_folder(storage_path))
		return 0;
	snprintf(ret_known->file, sizeof(ret_known->file), "%s/devices", storage_path);
	f = fopen(ret_known->file, "re");
	if (f == NULL && errno == ENOENT)
		return 0;
	while (f != NULL && rc == 0 && fgets(line, sizeof(line), f) != NULL) {
		line_nr++;
		rc = add_line(ret_known, line);
	}
	if (f == NULL || ferror(f)) {
		D_ERROR("%s, the list of the engine's devices, cannot be read: %s", ret_known->file, strerror(errno));
		rc = -DER_IO;
	} else if (rc == -DER_DF_INVAL) {
		D_ERROR("%s is damaged in line %u. Check that bdev_list names all devices of the engine, then delete the file: "
			"the next start writes it again",
			ret_known->file, line_nr);
	}
	if (f != NULL)
		fclose(f);
	ret_known->exists = ret_known->nr > 0;
	return rc;
}

static bool
list_write(const struct engine *eng, const struct engine_dev *devs, const char *path)
{
	FILE  *f = fopen(path, "we");
	char   text[UUID_STR_LEN];
	uuid_t uuid;
	bool   ok = f != NULL;

	for (uint32_t i = 0; ok && i < eng->dev_nr; i++) {
		const struct engine_dev *dev = &devs[i];
		const char              *name = dev->configured;

		if (dev->kind == BIO_RAM)
			continue;
		bio_dev_uuid(dev->dev, uuid);
		if (dev->state == ENGINE_DEV_UNNAMED)
			uuid_clear(uuid);
		uuid_unparse_lower(uuid, text);
		if (dev->state != ENGINE_DEV_REMOVED && access(name, F_OK) != 0)
			name = bio_dev_name(dev->dev);
		ok = fprintf(f, "%s%s %s\n", dev->state == ENGINE_DEV_REMOVED ? REMOVED : "", text, name) > 0;
	}
	ok = ok && fflush(f) == 0 && fsync(fileno(f)) == 0;
	return f != NULL && fclose(f) == 0 && ok;
}

int
engine_known_write(const struct engine *eng, const struct engine_dev *devs)
{
	char path[PATH_MAX], new[PATH_MAX];

	if (!has_folder(eng->storage_path))
		return 0;
	snprintf(path, sizeof(path), "%s/devices", eng->storage_path);
	snprintf(new, sizeof(new), "%s/devices.new", eng->storage_path);
	if (list_write(eng, devs, new) && rename(new, path) == 0 && d_file_sync_name(path) == 0)
		return 0;
	D_ERROR("%s cannot be written: %s. Until it can, no disk can be replaced or removed", path, strerror(errno));
	unlink(new);
	return -DER_IO;
}

int
engine_known_link(const char *storage_path, const struct bio_dev *dev)
{
	char   link[PATH_MAX], text[UUID_STR_LEN];
	uuid_t uuid;

	if (!has_folder(storage_path))
		return 0;
	bio_dev_uuid(dev, uuid);
	uuid_unparse_lower(uuid, text);
	snprintf(link, sizeof(link), "%s/devices.%s", storage_path, text);
	if (symlink(bio_dev_name(dev), link) == 0 && d_file_sync_name(link) == 0)
		return 0;
	D_ERROR("%s cannot be created: %s", link, strerror(errno));
	return -DER_IO;
}

int
engine_known_forget(const char *storage_path)
{
	char path[PATH_MAX];

	if (!has_folder(storage_path))
		return 0;
	snprintf(path, sizeof(path), "%s/devices", storage_path);
	if (unlink(path) == 0 || errno == ENOENT)
		return 0;
	D_ERROR("%s cannot be removed: %s", path, strerror(errno));
	return -DER_IO;
}

/* ---- notes ---- */

static bool
note_path(const struct engine *eng, const uuid_t disk, const char *name, char path[PATH_MAX])
{
	char text[UUID_STR_LEN];

	uuid_unparse_lower(disk, text);
	return has_folder(eng->storage_path) &&
	       snprintf(path, PATH_MAX, "%s/devices.%s.%s", eng->storage_path, text, name) < PATH_MAX;
}

bool
engine_note_add(const struct engine *eng, const struct bio_dev *dev, const char *name)
{
	char   path[PATH_MAX];
	uuid_t disk;
	int    fd;

	bio_dev_uuid(dev, disk);
	if (!note_path(eng, disk, name, path))
		return false;
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
	if (fd >= 0 && close(fd) == 0 && d_file_sync_name(path) == 0)
		return true;
	D_ERROR("%s cannot be created: %s", path, strerror(errno));
	return false;
}

bool
engine_note_exists(const struct engine *eng, const uuid_t disk, const char *name)
{
	char path[PATH_MAX];

	return note_path(eng, disk, name, path) && access(path, F_OK) == 0;
}

int
engine_notes_drop(const struct engine *eng, const struct bio_dev *dev)
{
	const struct dirent *entry;
	char                 path[PATH_MAX];
	uuid_t               disk;
	DIR                 *dir;
	int                  rc = 0;

	bio_dev_uuid(dev, disk);
	if (!note_path(eng, disk, "", path))
		return 0;
	dir = opendir(eng->storage_path);
	if (dir == NULL && errno == ENOENT)
		return 0;
	if (dir == NULL) {
		D_ERROR("%s cannot be listed: %s", eng->storage_path, strerror(errno));
		return -DER_IO;
	}
	for (const char *prefix = strrchr(path, '/') + 1; rc == 0 && (entry = readdir(dir)) != NULL;) {
		if (strncmp(entry->d_name, prefix, strlen(prefix)) != 0)
			continue;
		if (unlinkat(dirfd(dir), entry->d_name, 0) != 0 || fsync(dirfd(dir)) != 0) {
			D_ERROR("%s/%s cannot be removed: %s", eng->storage_path, entry->d_name, strerror(errno));
			rc = -DER_IO;
		}
	}
	closedir(dir);
	return rc;
}
