/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Places where clients of public DAOS let something fail, by its names and numbers, and the fault points here that stand for them.
 * Its other places have no counterpart.
 */
#pragma once

#include "base/fault.h"

#define D_FAIL_LOCS(X) \
	X(DAOS_RDB_SKIP_APPENDENTRIES_FAIL, 0x1001a, RDB_APPEND) \
	X(DAOS_CONT_DESTROY_FAIL_CORPC, 0x10065, CONT_DESTROY) \
	X(DAOS_CHK_CONT_ORPHAN, 0x100b0, CONT_ORPHAN) \
	X(DAOS_CHK_CONT_BAD_LABEL, 0x100b1, CONT_LABEL)

enum d_fail_loc {
#define D_FAIL_LOC_ENUM(name, nr, point) D_LOC_##name = nr,
	D_FAIL_LOCS(D_FAIL_LOC_ENUM)
#undef D_FAIL_LOC_ENUM
};

/** How often: added to the number of the place. */
#define D_FAIL_ONCE   0x1000000u
#define D_FAIL_SOME   0x2000000u /**< as often as DMG_KEY_FAIL_NUM said before */
#define D_FAIL_ALWAYS 0x4000000u
#define D_FAIL_LOC    0x0ffffffu
