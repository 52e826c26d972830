/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What `daos container restore --salvage` leaves out. An object is restored whole or not at all, and so is a file. */
#pragma once

#include <daos.h>
#include <jansson.h>

#include "base/util.h"

/** Zeroed: empty. */
struct left_out {
	json_t *objects;        /**< Its keys are the bytes of the IDs of objects that lack records. */
	json_t *rows;           /**< [{kind, path or object}], or NULL if nothing was left out */
	bool    may_hide_files; /**< A directory or a table is lost, so intact files may have no name. */
};

/** Errors: NOMEM */
int  left_out_add(struct left_out *out, daos_obj_id_t oid) MUST_CHECK;
bool left_out_has(const struct left_out *out, daos_obj_id_t oid);
/** A later backup has replaced all of the object. */
void left_out_forget(struct left_out *out, daos_obj_id_t oid);
/** Prints that files have lost their modification times, and adds a row. Errors: NOMEM */
int left_out_note_times(struct left_out *out) MUST_CHECK;
/**
 * After the last record: empties the objects, and removes the files that they belong to. Prints each, and adds a row.
 * Errors: DATA_LOSS the superblock is among them | those of the container
 */
int  left_out_remove(struct left_out *out, daos_handle_t poh, daos_handle_t coh, bool has_files) MUST_CHECK;
void left_out_clear(struct left_out *out);
