/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** obj_ec.h's computing for a target, which may leave it to an idle xstream (ult_lend()). */
#pragma once

#include "object/obj_ec.h"

MAY_YIELD int  obj_lend_encode(struct obj_ec_walk update, const d_sg_list_t *src, char *parity, uint64_t *sums) MUST_CHECK;
MAY_YIELD void obj_lend_decode(const struct obj_ec *ec, const uint32_t *slots, char *const *cells, uint32_t slot, uint32_t bytes,
			       char *dst);
