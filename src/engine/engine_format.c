/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Formatting and erasing the devices of an engine that doesn't run. All devices are checked before the first is formatted. An
 * I/O error in the middle leaves those before it formatted, and `force` starts over. An erased device is one formatted for the
 * null UUID: it is blank, and an engine refuses it.
 */
#define D_LOGFAC LOG_FAC_BIO
#include <daos_errno.h>
#include "base/log.h"
#include "bio/bio_probe.h"
#include "engine/engine_known.h"

static int
check_device(const struct bio_dev_attr *dev, bool force, char *why, size_t why_bytes)
{
	struct bio_probe probe;

	bio_probe_when_free(dev->path, &probe);
	if (probe.busy) {
		snprintf(why, why_bytes, "device %s is in use: it is mounted, part of another device, or open in an engine",
			 dev->path);
		return -DER_BUSY;
	}
	if (probe.content == BIO_CONTENT_BLANK || (probe.content == BIO_CONTENT_MISSING && dev->kind == BIO_FILE))
		return 0;
	if (probe.content == BIO_CONTENT_MISSING || probe.content == BIO_CONTENT_INSIDE ||
	    (probe.content == BIO_CONTENT_UNREADABLE && !force)) {
		snprintf(why, why_bytes, "device %s %s; check bdev_list", dev->path, probe.what);
		return probe.content == BIO_CONTENT_MISSING ? -DER_NONEXIST : -DER_IO;
	}
	if (force)
		return 0;
	snprintf(why, why_bytes, "device %s %s; nothing was changed. --force formats it, and its content is lost", dev->path,
		 probe.what);
	return -DER_EXIST;
}

int
engine_format_check(const struct engine_attr *attr, bool force, char *why, size_t why_bytes)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < attr->bdev_nr; i++)
		if (attr->bdevs[i].attr.kind != BIO_RAM)
			rc = check_device(&attr->bdevs[i].attr, force, why, why_bytes);
	return rc;
}

int
engine_format(const struct engine_attr *attr, const uuid_t system_uuid, bool force)
{
	char why[PATH_MAX + 256];
	int  rc;

	if (uuid_is_null(system_uuid)) {
		D_ERROR("the null UUID is not a valid system UUID");
		return -DER_INVAL;
	}
	rc = engine_format_check(attr, force, why, sizeof(why));
	if (rc != 0) {
		D_ERROR("%s", why);
		return rc;
	}
	rc = engine_known_forget(attr->storage_path);
	for (uint32_t i = 0; rc == 0 && i < attr->bdev_nr; i++) {
		const struct bio_dev_attr *dev = &attr->bdevs[i].attr;

		if (dev->kind == BIO_RAM)
			continue; /* made anew at each start */
		rc = bio_dev_format(dev, system_uuid, force);
		if (rc != 0)
			D_ERROR("device %s cannot be formatted: " DF_RC, dev->path, DP_RC(rc));
	}
	return rc;
}

/** @entry: of the engine's bdev_list; NULL: @path is that of another engine. */
static int
erase_path(const struct engine_attr *attr, const char *path, const struct bio_dev_attr *entry)
{
	static const uuid_t nobody;
	struct bio_dev_attr dev = {.path = path, .size_bytes = entry != NULL ? entry->size_bytes : 0};
	struct bio_probe    probe;
	bool                is_owned;
	int                 rc;

	bio_probe_content(path, &probe);
	if (probe.content == BIO_CONTENT_OURS && !uuid_is_null(attr->uuid))
		is_owned = uuid_compare(probe.owner, attr->uuid) == 0;
	else
		is_owned = entry != NULL && (probe.content == BIO_CONTENT_OURS || probe.content == BIO_CONTENT_DAMAGED);
	if (entry != NULL && probe.content == BIO_CONTENT_UNREADABLE) {
		D_ERROR("device %s cannot be erased: it %s", path, probe.what);
		return -DER_IO;
	}
	if (!is_owned) {
		if (entry != NULL)
			D_NOTE("device %s holds nothing of this engine: it is not erased", path);
		return 0;
	}
	dev.kind = probe.is_block_device ? BIO_KDEV : BIO_FILE;
	dev.roles = probe.roles;
	if (dev.kind == BIO_FILE && dev.size_bytes == 0)
		dev.size_bytes = probe.size_bytes;
	rc = bio_dev_format(&dev, nobody, true);
	if (rc != 0)
		D_ERROR("device %s cannot be erased: " DF_RC, path, DP_RC(rc));
	return rc;
}

int
engine_erase(const struct engine_attr *attr)
{
	int rc = 0, one;

	for (uint32_t i = 0; i < attr->bdev_nr; i++) {
		const struct bio_dev_attr *entry = &attr->bdevs[i].attr;

		one = entry->kind == BIO_RAM ? 0 : erase_path(attr, entry->path, entry);
		rc = rc != 0 ? rc : one;
	}
	for (uint32_t i = 0; i < attr->other_path_nr; i++) {
		one = erase_path(attr, attr->other_paths[i], NULL);
		rc = rc != 0 ? rc : one;
	}
	return rc != 0 ? rc : engine_known_forget(attr->storage_path);
}
