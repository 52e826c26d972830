/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The release that a program was written for. Where two releases conflict, the later one is the default, and $DAOS_COMPAT selects
 * the earlier behaviour. docs/reference/compatibility.md lists each effect. None may ever be removed.
 */
#pragma once

#define D_COMPAT_VARIABLE "DAOS_COMPAT"
#define D_COMPAT_INVALID  D_COMPAT_VARIABLE " names no release. Set it to 1, 2, 3 or 4, or unset it"

/** Is the variable unset, empty, or the number or commit of a release? A program must not start otherwise. */
bool d_compat_is_valid(void);
/** Does it name 3480b63 or an earlier release? Each call reads the environment. */
bool d_compat_3480b63(void);
/** The same for d558e95. */
bool d_compat_d558e95(void);
