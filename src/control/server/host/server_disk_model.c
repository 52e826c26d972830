/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Models and serial numbers of disks. They are needed most when the disk no longer tells them, so <scm_mount>/models.json remembers
 * them: {UUID of the device: {"path", "model", "serial"}}.
 */
#include <ctype.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "control/hardware/ctl_sysfs.h"
#include "control/server/host/server_disk.h"
#include "control/server/sysdb/server_db.h"

/** Firmware pads its texts with spaces, and may put any bytes there. */
static json_t *
printable(char *text)
{
	size_t len = strlen(text);

	while (len > 0 && isspace((unsigned char)text[len - 1]))
		text[--len] = '\0';
	for (char *c = text; *c != '\0'; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	return json_string(text + strspn(text, " "));
}

/** The first of the attributes @names that the disk has. A partition has those of its disk. */
static json_t *
attribute(dev_t dev, const char *const *names)
{
	char        text[256];
	const char *up = sysfs_read(text, sizeof(text), "dev/block/%u:%u/partition", major(dev), minor(dev)) == 0 ? "../" : "";

	for (; *names != NULL; names++) {
		size_t header = strstr(*names, "vpd_") != NULL ? 4 : 0; /* of a page of SCSI's product data */

		memset(text, 0, sizeof(text));
		if (sysfs_read(text, sizeof(text), "dev/block/%u:%u/%s%s", major(dev), minor(dev), up, *names) == 0 &&
		    text[header] != '\0')
			return printable(text + header);
	}
	return json_string("");
}

/** NULL: it is no block device. */
static json_t *
ask_kernel(const char *path)
{
	static const char *const models[] = {"device/model", NULL};
	static const char *const serials[] = {"device/serial", "serial", "device/vpd_pg80", "device/wwid", NULL};
	struct stat              st;

	if (stat(path, &st) != 0 || !S_ISBLK(st.st_mode))
		return NULL;
	return json_pack("{s:s, s:o, s:o}", "path", path, "model", attribute(st.st_rdev, models), "serial",
			 attribute(st.st_rdev, serials));
}

/** Returns a new reference, or NULL. The path of a disk that the engine knows may lead to another disk by now. */
static json_t *
describe(const json_t *disk, json_t *known)
{
	json_t     *entry = json_object_get(known, db_str(disk, "uuid")), *now = NULL;
	const char *uuid;

	if (strcmp(db_str(disk, "class"), "file") != 0 && strcmp(db_str(disk, "state"), "faulty") != 0)
		now = ask_kernel(db_str(disk, "path"));
	if (now != NULL && (entry == NULL || db_str(now, "serial")[0] != '\0'))
		return now;
	json_decref(now);
	if (db_str(disk, "uuid")[0] != '\0')
		return json_incref(entry);
	json_object_foreach(known, uuid, entry) /* no engine runs that could tell the UUID */
		if (strcmp(db_str(entry, "path"), db_str(disk, "path")) == 0)
			return json_incref(entry);
	return NULL;
}

void
server_disks_identify(const struct server_engine *eng, json_t *disks)
{
	json_t *known = NULL, *current = json_object(), *disk;
	char    path[PATH_MAX], why[400];
	size_t  i;

	snprintf(path, sizeof(path), "%s/models.json", server_ram_tier(eng->cfg)->scm_mount);
	if (server_file_read(path, &known, why, sizeof(why)) != 0)
		known = NULL;
	json_array_foreach(disks, i, disk) {
		json_t *entry = describe(disk, known);

		json_object_set_new(disk, "model", json_string(db_str(entry, "model")));
		json_object_set_new(disk, "serial", json_string(db_str(entry, "serial")));
		if (entry != NULL && db_str(disk, "uuid")[0] != '\0')
			json_object_set(current, db_str(disk, "uuid"), entry);
		json_decref(entry);
	}
	if (json_object_size(current) > 0 && !json_equal(current, known)) {
		pthread_mutex_lock(&eng->srv->lock); /* two scans would write the same temporary file */
		if (server_file_replace(path, current) != 0)
			server_say("WARNING: cannot write %s, so a disk that fails will be shown without its serial number", path);
		pthread_mutex_unlock(&eng->srv->lock);
	}
	json_decref(known);
	json_decref(current);
}
