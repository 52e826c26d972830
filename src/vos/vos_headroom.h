/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Heap space that updates and punches must leave free, so that commits and space reclamation still work in a full pool. */
#pragma once

#include "vos/vos_dtx_rec.h"

/** vos_tx_begin() for an update, a punch or a prepare. Its allocations fail with NOSPACE before they take the headroom. */
void vos_change_begin(struct vos_pool *pool);
/** Call it last in such a transaction. Returns @rc, or NOSPACE if the change took a contiguous range that a commit needs. */
int vos_change_check(const struct vos_pool *pool, int rc) MUST_CHECK;

/** An upper estimate of what committing @rec allocates. */
struct vos_commit_need vos_commit_need_of(struct vos_cont *cont, const struct vos_dtx_df *rec);
/** Can @rec, which the open transaction has just made, be committed after all other prepared transactions? NOSPACE */
int vos_commit_need_admit(struct vos_cont *cont, const struct vos_dtx_df *rec, struct vos_commit_need *ret_need) MUST_CHECK;
