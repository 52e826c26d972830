/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Backups of containers, of whatever type. A place has those of one container, numbered from 1:
 *
 *     lock                    empty; in a folder, the writer holds a flock() on it
 *     latest                  {"number": 2}, written last
 *     000002/backup.json      struct backup: container, epoch, properties, attributes, checksums of the streams
 *     000002/data.*           stream: values of the objects that changed since backup 1
 *     000002/objects.*        stream: struct backup_object each, of all objects there were, sorted by ID
 *     000002/groups.*         stream: for each of those objects a uint32_t, its oc_group_nr (<daos_changes.h>); 0: not known
 *     000002/times.*          stream: struct file_time each, of files and directories
 *
 * An object that did not change is where an earlier backup has it, so each backup is whole together with those before. In a
 * stream a value is a struct backup_value, its keys, and its bytes. All numbers are little endian.
 *
 * Backups of release 3480b63 and earlier have no groups. Their increments missed some changes, so no backup builds on them.
 */
#pragma once

#include <daos.h>
#include <jansson.h>

#include "control/daos/daos_stream.h"

struct backup_object {
	uint64_t hi, lo;
	uint64_t off, bytes; /**< in the data of the backup */
	uint64_t backup;
};

struct backup_value {
	uint32_t dkey_bytes, akey_bytes;
	uint64_t type; /**< DAOS_IOD_* */
	uint64_t rec_bytes;
	uint64_t idx, nr; /**< of an array */
};

#define BACKUP_WHY 2048

/** Read the description of a backup, or with @nr 0 of the latest. NULL with why[0] == 0: there is none. json_decref() */
json_t *backup_read(struct store *store, uint32_t nr, uint32_t *ret_nr, char why[BACKUP_WHY]);
/** If it returns false, @why is set only if the store could not be asked. */
bool backup_exists(struct store *store, uint32_t nr, char why[BACKUP_WHY]);
/** All objects of a backup; free(). */
bool backup_objects(struct store *store, uint32_t nr, const json_t *desc, struct backup_object **ret_objects, uint64_t *ret_nr,
		    char why[BACKUP_WHY]) MUST_CHECK;

/** A stream that is a list of structs of @size bytes; free(). */
bool backup_list(struct store *store, uint32_t nr, const json_t *desc, const char *kind, size_t size, void **ret_list,
		 uint64_t *ret_nr, char why[BACKUP_WHY]) MUST_CHECK;

struct backup_stats {
	uint32_t    nr, since; /**< @since 0: everything was written */
	uint64_t    obj_nr, changed_nr, bytes;
	const char *notice; /**< why more was written than what has changed; NULL: it was not */
	const char *doubt;  /**< backup_doubt() */
};

/** Why a backup may differ from the container that it was taken of, as a static text that follows "backup N". NULL: no reason */
const char *backup_doubt(const json_t *desc);

/**
 * Write the next backup.
 * @param epoch  of a snapshot; 0: as it is now
 * @param full   do not build on earlier ones
 * Returns 0, or -DER_* with a text in @why or none.
 */
int backup_write(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, bool full, struct store *store,
		 struct backup_stats *stats, char why[BACKUP_WHY]) MUST_CHECK;

/** Make a container from backup @nr, or the latest: 0. @label NULL: as it was called. @ret_name: of the new container */
int backup_restore(daos_handle_t poh, const char *label, uint32_t nr, struct store *store,
		   char ret_name[DAOS_PROP_MAX_LABEL_BUF_LEN], struct backup_stats *stats, char why[BACKUP_WHY]) MUST_CHECK;
