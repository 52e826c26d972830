/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Does an answer depend on something prepared? Only asked of a container that has a vos_dtx_index. */
#pragma once

#include "vos/vos_internal.h"

struct vos_cond;

/* All of these: INPROGRESS, and the blocker is noted. */

/** Does what is fetched depend on something prepared? */
int vos_dtx_read_check(struct vos_cont *cont, const struct vos_cond *cond) MUST_CHECK;
/** Do the conditions, or the kind of an array? */
int vos_dtx_update_check(struct vos_cont *cont, const struct vos_cond *cond) MUST_CHECK;
int vos_dtx_punch_check(const struct vos_punch *p) MUST_CHECK;
/** INVAL: the update would be refused for an akey's type or record size. */
int vos_dtx_kinds_check(struct vos_cont *cont, const struct vos_cond *cond) MUST_CHECK;
int vos_dtx_list_check(const struct vos_iter_param *param, enum vos_iter_type type) MUST_CHECK;
int vos_dtx_query_check(struct vos_cont *cont, daos_unit_oid_t oid, uint32_t flags,
			daos_epoch_t epoch, const daos_key_t *dkey) MUST_CHECK;
/**
 * The newest change of an object that is prepared, up to @epoch; 0: none. It counts as made, for its client may have an answer.
 * To wait for its end would take for ever where an object is changed all the time.
 */
daos_epoch_t vos_dtx_newest(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, bool with_quiet);
