/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Lets a rebuild give an extent the lifetime that it has at the source, where the write that replaced it may be reclaimed. In all
 * functions, @extent names one range of records and the epoch at which they were written. Punches and rollbacks play no part.
 */
#pragma once

#include "vos/vos_mend.h"

/** Finds the first part of @extent that nothing has replaced by @epoch. Its rx_nr is 0 if there is none. Errors: NOMEM | IO */
MAY_YIELD int vos_extent_find_alive(struct vos_cont *cont, const struct vos_wanted *extent, daos_epoch_t epoch,
				    daos_recx_t *ret_part) MUST_CHECK;
/** Lets @extent live until the next write that is still stored. Errors: NOSPACE | NOMEM | IO */
MAY_YIELD int vos_extent_revive(struct vos_cont *cont, const struct vos_wanted *extent) MUST_CHECK;
/** Removes @extent, which may be a part of a stored one, and so uncovers what is below it. @code: as in struct vos_stretch. */
MAY_YIELD int vos_extent_discard(struct vos_cont *cont, const struct vos_wanted *extent, uint32_t code) MUST_CHECK;
/**
 * Raises the newest change of @akey, or of @dkey if that is NULL, to @epoch. The source may have reclaimed that change, and a lost
 * range takes its epoch from this record. A missing key stays missing. As with VOS_UPDATE_COPY, the change is not durable yet.
 * Errors: NOSPACE | NOMEM | IO
 */
MAY_YIELD int vos_key_note_change(struct vos_cont *cont, daos_unit_oid_t oid, const daos_key_t *dkey, const daos_key_t *akey,
				  daos_epoch_t epoch) MUST_CHECK;

/** Aggregation may have merged extents up to this epoch. Below it, only snapshots and moments can be read. */
daos_epoch_t vos_cont_floor(const struct vos_cont *cont);
/** Returns the first snapshot or moment from @epoch on, but at most @floor. After a rollback it returns @epoch itself. */
daos_epoch_t vos_cont_first_reader(const struct vos_cont *cont, daos_epoch_t epoch, daos_epoch_t floor);
/** Returns the first epoch from @from on that any rollback hides, also one after @end, but at most @end. */
daos_epoch_t vos_cont_unhidden_end(const struct vos_cont *cont, daos_epoch_t from, daos_epoch_t end);
/** From its next pass on, aggregation merges no extent from before @epoch into a newer one. This is not stored. */
void vos_cont_keep_epochs(struct vos_cont *cont, daos_epoch_t epoch);
