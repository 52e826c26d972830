/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Backups of containers of any type, in a folder or a bucket. docs/internals/backup.md describes the files. */
#pragma once

#include <daos.h>
#include <jansson.h>

#include "control/daos/daos_left_out.h"
#include "control/daos/daos_linked.h"
#include "control/daos/daos_stream.h"

enum backup_format {
	BACKUP_FORMAT_PLAIN = 1, /**< It lists all objects, and is not encrypted. Every release reads it. */
	BACKUP_FORMAT_EXTENDED,  /**< It holds changes, or is encrypted. */
};

/** The stream that lists the objects of an incremental backup. Only a salvage needs it, and earlier releases wrote none. */
#define BACKUP_CHANGED "changed"

/** An element of the streams "objects" and BACKUP_CHANGED. */
struct backup_object {
	uint64_t hi, lo;
	uint64_t off, bytes; /**< in the stream "data" of @backup */
	uint64_t backup;
};

#define BACKUP_WHY 2048

enum backup_found {
	BACKUP_FAILED, /**< The store could not be asked, or the format is that of a later release. */
	BACKUP_MISSING,
	BACKUP_DAMAGED,
	BACKUP_FOUND,
};

/** The members of a description that describe its streams. NULL ends the list. */
extern const char *const backup_stream_kinds[];

struct part backup_description_part(uint32_t nr);
/** Writes the description of backup @nr, with a checksum. That backup exists from then on. */
bool backup_put_description(struct store *store, uint32_t nr, json_t *desc, char why[BACKUP_WHY]) MUST_CHECK;
/** Reads the description of backup @nr into @ret_desc; json_decref(). FAILED and DAMAGED come with a text in @why. */
enum backup_found backup_find(struct store *store, uint32_t nr, json_t **ret_desc, char why[BACKUP_WHY]) MUST_CHECK;
/** The same, but NULL always comes with a text in @why. */
json_t *backup_read(struct store *store, uint32_t nr, char why[BACKUP_WHY]);
/** Returns a number of a description, or 0 if it is missing. */
uint64_t backup_number(const json_t *desc, const char *member);
/**
 * Reads the descriptions that a restore of backup @nr needs into the array @chain: first its own, and last that of a backup that
 * lists all objects. Each gets the member "number". Errors, with a text in @why: NONEXIST one is missing or was replaced |
 * CSUM one is damaged | IO
 */
int backup_chain(struct store *store, uint32_t nr, json_t *chain, char why[BACKUP_WHY]) MUST_CHECK;
bool backup_is_base_of(const json_t *base, const json_t *later);
/** Earlier releases wrote no parity. */
bool backup_has_parity(const json_t *desc);
bool backup_has_valid_streams(const json_t *desc);
/** Why a backup may differ from the container that it was taken of, as a static text that follows "backup N". NULL: no reason */
const char *backup_doubt(const json_t *desc);

struct backup_stats {
	uint32_t    nr, since; /**< @since 0: everything was written */
	uint32_t      previous;  /**< the latest backup when this one began, or 0 */
	uint32_t      later;     /**< of a restore: a backup that the file "latest" should name; 0: none is known */
	uint64_t    obj_nr, changed_nr, bytes;
	bool          is_unlisted; /**< The store refuses a listing, so the files of the base were not checked. */
	const char *notice;      /**< why more was written than what has changed; NULL: it was not */
	const char *base_notice; /**< what the user should know about the base snapshot, or NULL */
	const char *doubt;       /**< backup_doubt() */
	json_t       *stalled;     /**< fs_warn_of_stalled(); owned */
	struct linked linked;      /**< linked_clear() */

	struct left_out left_out; /**< of a restore; left_out_clear() */
};

struct backup_args {
	daos_handle_t poh, coh;
	struct store *store;
	daos_epoch_t  epoch;      /**< of a snapshot; 0: the present state */
	bool          is_full;    /**< do not build on earlier backups */
	bool          salvages;   /**< leave out the damaged files of the present state; needs @is_full */
	bool          keeps_base; /**< leave a snapshot for the next backup */
	uint32_t      worker_nr;
};

/** Writes the next backup. Returns 0, or -DER_* with a text in @why or none. */
int backup_write(const struct backup_args *args, struct backup_stats *stats, char why[BACKUP_WHY]) MUST_CHECK;

struct restore_args {
	daos_handle_t poh;
	struct store *store;
	uint32_t      nr;    /**< 0: the latest backup */
	const char   *label; /**< NULL: the label of the original */
	uint32_t      worker_nr;
	bool          salvages; /**< leave out what is damaged beyond repair, instead of failing */
};

/** Creates a container from a backup. @ret_name gets its UUID. */
int backup_restore(const struct restore_args *args, char ret_name[DAOS_PROP_MAX_LABEL_BUF_LEN], struct backup_stats *stats,
		   char why[BACKUP_WHY]) MUST_CHECK;
