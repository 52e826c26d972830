/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Repairs damaged blocks from bytes that may be outdated. The functions are in vos_mend.c. */
#pragma once

#include "vos/vos_mend.h"

/**
 * @bytes may be what the array once held in the one extent of @offered. Each damaged block with records in that range is repaired
 * if @bytes make it match its checksum, and otherwise stays as it is. The epochs of @offered play no part.
 * Errors: INVAL, KEY2BIG a key is malformed | NOMEM | IO
 */
MAY_YIELD int vos_extent_offer(struct vos_cont *cont, const struct vos_wanted *offered, const char *bytes) MUST_CHECK;
