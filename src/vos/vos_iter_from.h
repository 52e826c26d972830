/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Listing the dkeys of an object from a key of any length. An anchor holds only the beginning of a long key. */
#pragma once

#include "vos/vos.h"

/**
 * As vos_iterate() of VOS_ITER_DKEY. If the object's dkeys are lexical and @anchor is zeroed or names a key before @from, the
 * list begins at the first dkey that is not less than @from. In all other cases, and if @from is empty, @from has no effect.
 */
MAY_YIELD int vos_iterate_from(const struct vos_iter_param *param, const daos_key_t *from, daos_anchor_t *anchor, vos_iter_cb_t cb,
			       void *arg) MUST_CHECK;
