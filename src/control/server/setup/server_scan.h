/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Finds out which engines a set of disks belongs to, for `daos_server import` and `storage recover`. It only reads. */
#pragma once

#include <jansson.h>
#include <limits.h>
#include <uuid/uuid.h>

#include "base/util.h"

#define SERVER_SCAN_PLACES "/dev,/var/lib/daos"
/** With its UUID, this names a missing disk. The path that it had may lead to another disk now. */
#define SERVER_SCAN_MISSING "/dev/disk/missing/"

enum scan_disk_state {
	SCAN_DISK_FOUND,
	SCAN_DISK_MISSING,  /**< its path is where it used to be */
	SCAN_DISK_FAILED,   /**< it is missing, and was faulty before */
	SCAN_DISK_OUTDATED, /**< its engine has replaced or removed it */
};
struct scan_disk {
	struct scan_disk    *next;
	enum scan_disk_state state;
	char                 path[PATH_MAX], uuid[UUID_STR_LEN];
	uint32_t             roles;
	uint64_t             file_bytes; /**< 0 for a block device */
};
struct scan_engine {
	struct scan_engine *next;
	char                uuid[UUID_STR_LEN];
	json_t             *description; /**< the newest on its disks; NULL if only earlier releases have used them */
	uint32_t            target_nr;   /**< 0: unknown */
	struct scan_disk   *disks;
};
struct server_scan {
	struct scan_engine *engines;
	json_t             *newest; /**< the description with the newest database, or NULL; borrowed */
};

/** Adds a disk, which must be one of an engine. Errors: UNINIT | BUSY | EXIST a copy of it was added before | NOMEM */
int server_scan_disk(struct server_scan *scan, const char *path, char *why) MUST_CHECK;
/** The same for a list with commas. Of a folder, it takes the entries that are disks of engines. */
int server_scan_places(struct server_scan *scan, const char *list, char *why) MUST_CHECK;
/** Compares the disks with their descriptions, and drops engines that the system has given up. Errors: MISMATCH | NONEXIST */
int server_scan_finish(struct server_scan *scan, char *why) MUST_CHECK;
/** Errors: NONEXIST a disk that was in service is missing */
int  server_scan_check_whole(const struct server_scan *scan, char *why) MUST_CHECK;
void server_scan_free(struct server_scan *scan);
