/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A follower's copy, as its writer sees it. container/cont_copy.h has the rules that the pool service enforces. */
#pragma once

#include "container/cont_copy.h"
#include "control/daos/daos_import.h"

struct standby {
	daos_handle_t       poh, coh; /**< the container is open with CONT_OPEN_COPY_WRITER */
	uint32_t            worker_nr;
	struct cont_copy_df state;
	uuid_t              uuid;
	bool                has_files;
	struct entry_index  index;
};

/** Errors: NONEXIST the container is not a copy */
int standby_state_read(daos_handle_t coh, struct cont_copy_df *ret_state) MUST_CHECK;
int standby_state_write(daos_handle_t coh, const struct cont_copy_df *state) MUST_CHECK;
/** Reads the state without disturbing the writer. Errors: NONEXIST there is no such container | MISMATCH it is not a copy */
int standby_peek(daos_handle_t poh, const char *cont, struct cont_copy_df *ret_state, uuid_t ret_uuid) MUST_CHECK;

/** Opens a copy as its writer. The caller has set @poh and @worker_nr. Errors: as standby_peek() | BUSY */
int  standby_open(struct standby *copy, const char *cont, unsigned flags) MUST_CHECK;
void standby_close(struct standby *copy);

/** Begins to write records. standby_import_end() must follow, also after an error. */
int standby_import_begin(const struct standby *copy, struct importer *ret_importer) MUST_CHECK;
/** Waits for the writes, and sets the modification times. Returns @rc if that is an error. */
int standby_import_end(struct importer *importer, int rc) MUST_CHECK;
/** Punches all objects. Readers keep their snapshots. */
int standby_clear(const struct standby *copy) MUST_CHECK;
/** Undoes the writes of an interrupted transfer, while readers have the copy open. */
int standby_repair(const struct standby *copy) MUST_CHECK;

/** Has its pool accepted a loss that concerns the copy, since the last complete snapshot? It may then differ from the source. */
int standby_is_damaged(const struct standby *copy, bool *ret_is) MUST_CHECK;
/** Takes a snapshot that the caller can then record in the state. */
int standby_snapshot(const struct standby *copy, daos_epoch_t *ret_epoch) MUST_CHECK;
/** Destroys the snapshots that neither the state nor a reader needs. */
int standby_prune(const struct standby *copy) MUST_CHECK;
/** Turns a copy that is open exclusively into an ordinary container with the contents of its last complete snapshot. */
int standby_promote(struct standby *copy) MUST_CHECK;
