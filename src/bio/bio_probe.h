/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What a disk or file holds. This is the one rule for whether it is blank: the engine's start, formatting, replacing,
 * `storage scan`, `config generate` and `start --auto` all ask here. It is a library of its own, without the rest of bio.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum bio_content {
	BIO_CONTENT_MISSING,    /**< there is nothing at the path */
	BIO_CONTENT_UNREADABLE, /**< it cannot be opened or read, or is neither a file nor a block device */
	BIO_CONTENT_BLANK,      /**< no signature of any kind; or a device of ours that was erased */
	BIO_CONTENT_FOREIGN,    /**< a file system, partition table, RAID member or the like; or an ordinary file */
	BIO_CONTENT_DAMAGED,    /**< traces of our format, but no superblock that this version can use */
	BIO_CONTENT_OURS,
	BIO_CONTENT_INSIDE, /**< the partition that the label of one of our disks shows; it is never storage */
};

struct bio_probe {
	enum bio_content content;
	bool             is_block_device;
	bool             wipefs_erases;
	bool             busy;      /**< mounted, part of another device, or opened by an engine */
	char             what[160]; /**< for a message that begins with the path: "holds a signature of ext4" */
	/* With BIO_CONTENT_OURS: */
	unsigned char uuid[16];
	unsigned char owner[16]; /**< the UUID that it was formatted for */
	uint32_t      roles;
	uint64_t      size_bytes;
};

/** Reads only, and blocks while it does. */
void bio_probe_path(const char *path, struct bio_probe *ret_probe);
/** The same, but waits up to 2 s while the device is busy. The kernel keeps the device of a killed engine open for a moment. */
void bio_probe_when_free(const char *path, struct bio_probe *ret_probe);
/** As bio_probe_path(), without asking whether it is busy, which claims the device for a moment. */
void bio_probe_content(const char *path, struct bio_probe *ret_probe);
/** What an administrator does to make it blank; "" if it is blank, or if erasing would not help. */
void bio_probe_remedy(const char *path, const struct bio_probe *probe, char *buf, size_t bytes);
/** Remove all signatures that libblkid knows, as `wipefs -a` does. Returns an errno. */
int  bio_probe_wipe(const char *path);
/** Why the space that a file has reserved may run out later, and what to do; NULL: it cannot. */
const char *bio_probe_file_risk(int fd);
