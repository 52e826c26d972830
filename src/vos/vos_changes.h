/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Listing what has changed in a container between two epochs. docs/internals/changes.md explains the design. */
#pragma once

#include <daos_changes.h>
#include "vos/vos.h"

/** The place at which a listing continues. It is zeroed to begin. It may come from a client, so the listing validates it. */
struct vos_changes_anchor {
	uint32_t        stage;
	uint32_t        source;
	daos_epoch_t    epoch;
	uint32_t        seq;
	daos_unit_oid_t oid;
	daos_key_t      dkey, akey; /**< An empty key stands before the first one. */
};

/** One changed object, dkey or akey. Its memory is valid during the callback. */
struct vos_difference {
	daos_unit_oid_t        oid;
	enum daos_change_scope scope;
	daos_key_t             dkey, akey;
	const daos_recx_t     *ranges; /**< With DAOS_CHANGE_RECORDS: ascending and disjoint. */
	uint32_t               range_nr;
};

/** The callbacks must not yield. A negative result ends the listing with that error. */
struct vos_changes_query {
	daos_epoch_t from, to;
	uint32_t     step_nr; /**< The listing pauses after about so many visits. */
	/** Returns 1 if the shard belongs in the list, and 0 if it does not. */
	int (*selects)(daos_unit_oid_t oid, void *arg);
	/** Returns 0 to continue, or 1 to pause after this change. */
	int (*report)(const struct vos_difference *change, void *arg);
	/** Gets the anchor if the listing pauses before its end. The keys are valid during the call. */
	int (*paused)(const struct vos_changes_anchor *anchor, void *arg);
	void *arg;
};

/** The work of listings. vos_changes_list() adds to it. */
struct vos_changes_work {
	uint64_t visit_nr; /**< index entries, objects, dkeys and akeys */
	uint64_t scan_nr;  /**< listings that had to scan the container, because the index was incomplete */
};

/**
 * Reports everything that may differ between the two epochs, from @anchor on.
 * Errors: EP_OLD an epoch is not kept | INPROGRESS see vos_dtx_blocker(); nothing was reported | INVAL | NOMEM | IO
 */
MAY_YIELD int vos_changes_list(struct vos_cont *cont, const struct vos_changes_query *query,
			       const struct vos_changes_anchor *anchor, struct vos_changes_work *work) MUST_CHECK;

/** Starts the index of changes if the container keeps past states and has none yet. If that fails, listings scan the container. */
MAY_YIELD void vos_change_index_start(struct vos_cont *cont);
/** Returns the newest snapshot or moment before a new write at @epoch. Without an index of changes, it returns 0. */
daos_epoch_t vos_cont_state_before(const struct vos_cont *cont, daos_epoch_t epoch);
