/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which devices an engine has (engine_known.c), and where they are at this start (engine_find.c). All of it blocks. */
#pragma once

#include <limits.h>
#include "engine/engine.h"

struct engine_known_dev {
	uuid_t uuid; /**< null: the device was already absent when the list was made */
	bool   is_removed;
	char   path[PATH_MAX];
	char   linked[PATH_MAX]; /**< as engine_known_link() recorded it, or "" */
};
struct engine_known {
	char                     file[PATH_MAX];
	bool                     exists; /**< false: the engine has not started since it was formatted */
	struct engine_known_dev *devs;   /**< the caller frees it, also after an error */
	uint32_t                 nr;
};
/** Errors, which are logged: DF_INVAL the file is damaged | IO | NOMEM */
int  engine_known_read(const char *storage_path, struct engine_known *ret_known) MUST_CHECK;
struct engine_dev;
/** Records @devs[eng->dev_nr] as the engine's devices, with the absent and the removed ones. Errors, which are logged: IO */
int engine_known_write(const struct engine *eng, const struct engine_dev *devs);
/** Records the path of a replacement that bdev_list does not name. Does nothing without @storage_path. Blocks. Errors: IO */
int engine_known_link(const char *storage_path, const struct bio_dev *dev) MUST_CHECK;
/** The devices are about to be formatted or erased. Errors, which are logged: IO */
int  engine_known_forget(const char *storage_path) MUST_CHECK;

/** Notes are facts about a disk that cannot be written to it. False: the note could not be stored, which is logged. */
bool engine_note_add(const struct engine *eng, const struct bio_dev *dev, const char *name);
bool engine_note_exists(const struct engine *eng, const uuid_t disk, const char *name);
/** Errors, which are logged: IO */
int engine_notes_drop(const struct engine *eng, const struct bio_dev *dev);

enum engine_find_result {
	ENGINE_FOUND_NOTHING,
	ENGINE_FOUND_KNOWN,    /**< one of the engine's devices */
	ENGINE_FOUND_UNLISTED, /**< formatted for this engine, but not in its list: it may be out of date */
	ENGINE_FOUND_BLANK,    /**< a new one, which is to be formatted */
	ENGINE_FOUND_ABSENT,   /**< one of the engine's devices, which no path leads to */
	ENGINE_FOUND_REMOVED,  /**< the entry is that of a removed device */
};
struct engine_found {
	enum engine_find_result result;
	struct bio_dev_attr     attr; /**< its path points to the next member */
	char                    path[PATH_MAX];
	uuid_t                  uuid; /**< null: not known */
};
/**
 * Finds the device for each entry of attr->bdevs. Absent devices without an entry follow them. Writes nothing. Errors are logged.
 * A disk that is silent for @timeout_s is absent; 0: no limit. The caller frees *ret_found, also after an error.
 */
int engine_devs_find(const struct engine_attr *attr, uint32_t timeout_s, struct engine_found **ret_found,
		     uint32_t *ret_nr) MUST_CHECK;
