/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Modification times in a file system that is written by records. A time is stored in the file's entry, but a write to a file does
 * not say where that entry is. A restore walks the tree once at its end. A follower's copy has an index of its entries instead.
 */
#pragma once

#include "control/daos/daos_times.h"

/** Within a pass, a later kind overrides an earlier one. */
enum time_kind {
	TIME_UNCHANGED, /**< The object was written in the copy. The file keeps its time. */
	TIME_OF_WRITE,  /**< The latest one of the file's objects counts. */
	TIME_OF_ENTRY,
};

struct time_note {
	struct file_time time;
	uint32_t         pass;
	enum time_kind   kind;
};

/** Zeroed: empty. free(v) */
struct time_notes {
	struct time_note *v;
	size_t            nr, capacity;
	uint32_t          pass; /**< of new notes; a later pass overrides an earlier one */
};

int  time_notes_add(struct time_notes *notes, enum time_kind kind, struct file_time time) MUST_CHECK;
/** Keeps only the note that counts for each file. */
void time_notes_merge(struct time_notes *notes);

/** Maps inode numbers to entries. docs/internals/formats/dfs.md describes its objects. */
struct entry_index {
	daos_handle_t poh, coh;
	daos_obj_id_t root; /**< the root directory, whose class the index has */
};

/** Records that the entry of @ino is the dkey @name of @holder. The name has at most 255 bytes. */
int entry_index_put(const struct entry_index *index, uint64_t ino, daos_obj_id_t holder, const daos_key_t *name) MUST_CHECK;
/** Sets the times of @notes, and drops those files from the index that no longer exist. */
int entry_index_set_times(const struct entry_index *index, struct time_notes *notes, uint32_t worker_nr) MUST_CHECK;
int entry_index_destroy(const struct entry_index *index) MUST_CHECK;
