/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The files that `daos container backup --salvage` leaves out, with their names. */
#pragma once

#include "control/daos/daos_table.h"

/** Calls daos_cont_salvage(), finds the files that cannot be read, and prints their paths. The caller frees @omitted->v. */
int  salvage_begin(daos_handle_t poh, daos_handle_t coh, struct oid_list *omitted) MUST_CHECK;
bool salvage_omits_object(const struct oid_list *omitted, daos_obj_id_t oid);
/** Is @oid a directory or a table that has lost keys? */
bool salvage_omits_keys(const struct oid_list *omitted, daos_obj_id_t oid);
/** The read of @dkey has ended with @rc. Returns true, and prints the key, if the backup continues without it. */
bool salvage_drops_key(const struct oid_list *omitted, daos_obj_id_t oid, const char *dkey, int rc);
/** Is this value the part of a directory entry that names an omitted file? */
bool salvage_omits_entry(const struct oid_list *omitted, const daos_iod_t *iod, const void *data, size_t bytes);

/** dfs_find_lost_file() for the source of a copy. Errors: DATA_LOSS @why names the file and what to do | others, without @why */
int salvage_check_source(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, uint64_t *examined, char *why,
			 size_t why_bytes) MUST_CHECK;

#define SALVAGE_DOUBT_TEXT \
	"may lack names, or the ends of sparse files, because of a loss in the source's pool. Check the source, and then run " \
	"`daos container accept-loss` on it"
/** Does SALVAGE_DOUBT_TEXT apply to a copy of the state at @epoch? Call this after the last read. */
int salvage_doubts_source(daos_handle_t coh, daos_epoch_t epoch, bool *ret_doubts) MUST_CHECK;
/**
 * Removes from such a copy the names that old copies had restored. A failure only warns, because a damaged copy is of use too.
 * Call it before setting the files' times, which hides which name is newer.
 */
void salvage_settle_copy(daos_handle_t poh, daos_handle_t coh);
