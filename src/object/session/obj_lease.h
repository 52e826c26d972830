/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Objects that a target has lent to clients. obj_lease.c has the theory. */
#pragma once

#include "base/hash.h"
#include "base/list.h"
#include "ult/ult.h"

#define OBJ_LEASE_SLOT_NR 1024u

/** What is known of all objects with one hash. */
struct obj_lease_slot {
	uint32_t change_nr; /**< under way */
	uint32_t pause_ms;  /**< after the last recall, */
	uint64_t paused_ns; /**< which ends here: nothing is lent until then */
};

struct obj_leases {
	struct d_hash         table;
	d_list_t              all;
	d_list_t              lingering; /**< containers whose last lease has ended a moment ago */
	uint64_t              grace_ns;  /**< leases of before the start may be in use until then; 0: that is over */
	uint64_t              closed_ns; /**< the engine is about to stop: nothing is lent until then */
	uint32_t              waiter_nr;
	struct ult_mutex      lock; /**< for the condition alone */
	struct ult_cond       changed;
	struct obj_lease_slot slots[OBJ_LEASE_SLOT_NR];
};

struct obj_call;
struct ds_pool_child;

void obj_leases_init(struct obj_leases *ls);
void obj_leases_fini(struct obj_leases *ls);

static inline bool
obj_leases_matter(const struct obj_leases *ls)
{
	return ls->table.node_nr > 0 || ls->grace_ns != 0;
}

/**
 * May a client's request go on? OBJ_CALL_REPEAT: it has waited for a lease to come back, and has to be checked again.
 * Errors: AGAIN not yet | NOTLEADER | TX_BUSY of a part
 */
MAY_YIELD int obj_lease_pass(struct obj_call *call) MUST_CHECK;
/** The same for an engine that copies. AGAIN */
int obj_lease_pass_copy(struct obj_call *call) MUST_CHECK;
/** A change has passed, and is under way until obj_lease_change_end(), which may be called for any request. */
void obj_lease_change_begin(struct obj_call *call);
void obj_lease_change_end(struct obj_call *call);
/** Waits until a container's leases are returned or expired, including those from before a restart. AGAIN: not yet */
MAY_YIELD int obj_leases_recall(struct obj_leases *ls, struct ds_pool_child *child, const unsigned char cont[16]) MUST_CHECK;
/** Recalls the leases of all containers, and grants none for a while, because the engine is about to stop. */
MAY_YIELD void obj_leases_settle(struct obj_leases *ls);
/** The leases of the calling target. */
struct obj_leases *obj_leases_own(void);
struct vos_cont;
/** A rebuild may give the container's groups other leaders, so this recalls their leases. AGAIN: some have not ended yet. */
int obj_leases_pass_scan(const struct ds_pool_child *child, const unsigned char cont[16], const struct vos_cont *vos) MUST_CHECK;
