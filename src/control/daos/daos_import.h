/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Writes records into a container, with several workers. */
#pragma once

#include "control/daos/daos_copy_times.h"
#include "control/daos/daos_record.h"

/** The caller sets the first four members, zeroes the others, and finally frees notes.v. */
struct importer {
	daos_handle_t             coh;
	uint32_t                  worker_nr;
	const struct entry_index *index;       /**< gets the places of entries; NULL: the container has no index */
	bool                      has_punches; /**< keys of the container may have been punched */
	struct time_notes         notes;       /**< the modification times of all passes, which the caller has to set */
	struct workers           *workers;     /**< NULL between passes */
	daos_obj_id_t             oid;
	bool                      has_oid;
};

/** Begins a pass, which takes the records of one export. */
int import_begin(struct importer *im) MUST_CHECK;
/** The following records belong to @oid. */
int import_object(struct importer *im, daos_obj_id_t oid) MUST_CHECK;
/** A record_cb_t for a struct importer. Errors: PROTO the record belongs to no object, or those of an earlier write */
int import_record(void *arg, const struct record *record) MUST_CHECK;
/** Waits until the records of the pass are stored. Returns @rc if that is an error. It may follow a failed import_begin(). */
int import_end(struct importer *im, int rc) MUST_CHECK;
