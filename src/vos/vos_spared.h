/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A durable record of the snapshots and moments that aggregation has spared. Only a pool service that is recovered from an old
 * copy asks for it. VOS gets the list again after each open, and would believe whatever that service lists.
 *
 * The record only ever proves a removal. It says nothing of later epochs, and a container without one has proved nothing.
 * An epoch that it has once declared removed stays so.
 */
#pragma once

#include "vos/vos.h"
#include "vos/vos_timeline.h"

/**
 * Records that before @until, only the present snapshots and moments exist. Call it before vos_aggregate(), from one ULT.
 * After an error, the record is still true. Errors: NOSPACE | NOMEM | IO
 */
MAY_YIELD int vos_spared_store(struct vos_cont *cont, daos_epoch_t until) MUST_CHECK;
/** Was the snapshot at @epoch removed, so that aggregation may have reclaimed its data? */
MAY_YIELD int vos_spared_lacks(struct vos_cont *cont, daos_epoch_t epoch, bool *ret_lacks) MUST_CHECK;
/** For each tier of @listed that has removed moments, returns the epoch from which on they are intact. The others get 0. */
MAY_YIELD int vos_spared_moments(struct vos_cont *cont, const struct vos_moments *listed,
				 struct vos_moments *ret_intact) MUST_CHECK;
