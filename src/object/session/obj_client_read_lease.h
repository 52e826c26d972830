/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A client's side of read leases. docs/internals/read-leases.md explains the protocol. */
#pragma once

#include <daos_task.h>
#include "object/session/obj_read_lease_step.h"

struct client;
struct pl_layout;

/** A read of the present state of one redundancy group. */
struct dc_read {
	daos_obj_id_t           oid;
	uint32_t                grp;
	uint64_t                begin_ns;   /**< by plat_now_ns(), before the request was sent */
	const struct pl_layout *layout;     /**< may be NULL */
	bool                    is_granted; /**< the leader has given it a lease */
};

/** What the holder of read leases learns of its client's requests, before they complete. It must not wait, or call the client. */
struct dc_read_watch {
	void (*on_read)(struct dc_read_watch *watch, const struct dc_read *read);
	/** A change has ended, with any result. The engines recall nothing for it. */
	void (*on_change)(struct dc_read_watch *watch, daos_obj_id_t oid);
};

/** From now on the reads through @coh prefer leaders, and report to @watch. NULL ends that. NO_HDL */
int dc_read_watch_set(struct client *cl, daos_handle_t coh, struct dc_read_watch *watch) MUST_CHECK;

/** The targets with which a holder can have sessions. */
struct dc_read_lease_targets {
	uint32_t  map_version, nr;
	uint32_t *ids;        /**< ascending; the caller frees them */
	bool      is_settled; /**< no target is joining, leaving or being rebuilt */
};
/** Uses the pool map that the client has, and sends no request. NO_HDL | NOMEM */
int dc_read_lease_targets_get(struct client *cl, daos_handle_t coh, struct dc_read_lease_targets *ret_targets) MUST_CHECK;
/** The version of that map, or 0 if there is no such handle. */
uint32_t dc_read_lease_map_version(struct client *cl, daos_handle_t coh);

struct dc_read_lease_recalls {
	uint32_t level; /**< enum obj_read_lease_level, of the target */
	uint32_t nr, slots[OBJ_READ_LEASE_RECALL_NR];
};

/** One request about a session. It is not retried. STALE: the client or the target has another pool map */
typedef struct {
	daos_handle_t                 oh; /**< of dc_obj_list_open() */
	uint32_t                      target_id, map_version;
	enum obj_read_lease_step      step;
	uint64_t                      serial, acked_nr;
	struct dc_read_lease_recalls *ret_recalls;
	uint32_t                      own_lo;
} dc_obj_read_lease_t;
int dc_obj_read_lease_task(tse_task_t *task);

/** Nobody caches what is read through @oh, so those reads take no lease. Call it before the first one. */
void dc_obj_read_unleased(struct client *cl, daos_handle_t oh);
