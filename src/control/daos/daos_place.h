/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Where files are copied from or to: a path of the local file system, or one in a container. Functions return a positive errno. */
#pragma once

#include <daos_fs_sys.h>
#include <daos_uns.h>
#include <limits.h>

#include "base/util.h"

struct place {
	char       pool[DAOS_PROP_MAX_LABEL_BUF_LEN], cont[DAOS_PROP_MAX_LABEL_BUF_LEN]; /**< "": local */
	char       path[PATH_MAX];                                                       /**< in the container, if there is one */
	uuid_t     cont_uuid;                                                            /**< zeroed: local */
	dfs_sys_t *sys;                                                                  /**< NULL: local */
};

struct place_file {
	int        fd;
	dfs_obj_t *obj;
};

/** duns_resolve_path(), also for a path that is to be created: it is where its directory is. */
int  place_resolve(const char *path, struct duns_attr_t *attr) MUST_CHECK;
/** What @text names: daos://POOL/CONTAINER[/PATH], a path in a mount or below a linked directory, or a local one. */
int  place_parse(const char *text, struct place *ret_place) MUST_CHECK;
/** Connect. @param attr  NULL: read; else write, and make a container that is missing like this */
int  place_open(struct place *p, const char *sys, dfs_attr_t *attr) MUST_CHECK;
void place_close(struct place *p);
/** The handle of the container of a place that has one. It stays valid until the place is closed. */
int place_container(const struct place *p, daos_handle_t *ret_coh) MUST_CHECK;

int place_stat(struct place *p, const char *path, struct stat *ret_st) MUST_CHECK; /**< a link itself */
int place_stat_target(struct place *p, const char *path, struct stat *ret_st) MUST_CHECK; /**< what a link points to */
/** Only in a container. It needs neither size nor times, so it also works for a damaged file. @param flags  0 or O_NOFOLLOW */
int place_object_id(struct place *p, const char *path, int flags, daos_obj_id_t *ret_oid) MUST_CHECK;
int place_mkdir(struct place *p, const char *path, mode_t mode) MUST_CHECK;
int place_chmod(struct place *p, const char *path, mode_t mode) MUST_CHECK;
/** @param ret_text  [PATH_MAX] */
int place_readlink(struct place *p, const char *path, char *ret_text) MUST_CHECK;
int place_symlink(struct place *p, const char *text, const char *path) MUST_CHECK;
int place_remove(struct place *p, const char *path) MUST_CHECK;
/** Call @cb with each name of a directory; not 0 ends the list with that. */
int place_list(struct place *p, const char *path, int (*cb)(const char *name, void *arg), void *arg) MUST_CHECK;
int place_set_mtime(struct place *p, const char *path, struct timespec mtime) MUST_CHECK;

/** The names of the extended attributes, each with its NUL. The caller frees them. A file system without attributes has none. */
int place_xattr_list(struct place *p, const char *path, char **ret_names, size_t *ret_bytes) MUST_CHECK;
/** @param bytes  [in] of @value [out] read */
int place_xattr_get(struct place *p, const char *path, const char *name, void *value, size_t *bytes) MUST_CHECK;
/** @param value  NULL removes the attribute */
int place_xattr_set(struct place *p, const char *path, const char *name, const void *value, size_t bytes) MUST_CHECK;

/** @param create  a new or emptied file to write, else one to read */
int place_file_open(struct place *p, const char *path, bool create, mode_t mode, struct place_file *ret_file) MUST_CHECK;
/** @param bytes  [in] of @buf [out] read; 0: the end */
int place_file_read(struct place *p, struct place_file *f, void *buf, uint64_t off, size_t *bytes) MUST_CHECK;
int place_file_write(struct place *p, struct place_file *f, const void *buf, uint64_t off, size_t bytes) MUST_CHECK;
/** Make it that long: holes at the end are not written. */
int place_file_end(struct place *p, struct place_file *f, uint64_t size) MUST_CHECK;
int place_file_close(struct place *p, struct place_file *f) MUST_CHECK;
