/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Shared declarations of libds3. Internal functions return 0 or a positive errno, as libdfs does; ds3_done() negates it. */
#pragma once

#include <daos_s3.h>

#include "base/util.h"

#define DS3_META_BUCKET "_METADATA"
#define DS3_LATEST      "[" DS3_LATEST_INSTANCE "]"
#define DS3_TEMPORARY_BYTES 48
/* These attribute names are those of public DAOS, so that its programs can read our data. */
#define DS3_BUCKET_ATTR "rgw_info"
#define DS3_ENTRY_XATTR "rgw_entry"
#define DS3_KEY_XATTR   "rgw_key"
#define DS3_PART_XATTR  "rgw_part"

/** The directories in the metadata container, which stores users and uploads. */
enum ds3_dir { DS3_USERS, DS3_EMAILS, DS3_ACCESS_KEYS, DS3_MULTIPART, DS3_DIR_NR };

struct ds3 {
	char          pool[DAOS_PROP_MAX_LABEL_BUF_LEN];
	char          sys[DAOS_SYS_NAME_MAX + 1]; /**< empty: the default system */
	daos_handle_t poh;
	dfs_t        *meta;
	dfs_obj_t    *dirs[DS3_DIR_NR];
};

struct ds3_bucket {
	dfs_t *dfs;
};

struct ds3_obj {
	dfs_obj_t *file;
};

struct ds3_part {
	dfs_obj_t *file;
};

/** Ends a public function: completes @ev, unless it is NULL, with @err. Returns the negated error. */
int ds3_done(int err, daos_event_t *ev);
/** Reads or writes @file. With @ev the transfer continues after the call returns. */
int ds3_io(dfs_t *dfs, dfs_obj_t *file, void *buf, daos_off_t off, daos_size_t *size, bool write, daos_event_t *ev);
/** Copy an extended attribute to or from the caller's buffer. */
int ds3_info_get(dfs_t *dfs, dfs_obj_t *obj, const char *name, void *encoded, size_t *length);
int ds3_info_set(dfs_t *dfs, dfs_obj_t *obj, const char *name, const void *encoded, size_t length);
/** Opens the directory of @key, and returns the last name of the key. @param create  create missing directories */
int ds3_parent_open(dfs_t *dfs, const char *key, bool create, dfs_obj_t **ret_dir, const char **ret_name);
/** Creates or replaces a symbolic link in one step. After a failure, the old one stays. */
int ds3_link_replace(dfs_t *dfs, dfs_obj_t *dir, const char *name, const char *text);
/** Returns a name that no other client uses. */
void ds3_temporary_name(char ret_name[DS3_TEMPORARY_BYTES]);
