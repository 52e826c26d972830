/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists of hosts as administrators of clusters write them: "login,node[01-16,20]:10001". */
#pragma once

#include <stddef.h>

#include "base/util.h"

#define CTL_HOSTLIST_MAX 16384 /**< hosts of one list */

/**
 * Expands the ranges. Commas or spaces separate hosts. A range keeps the leading zeros of its first number. Brackets at the start
 * of a host hold an IPv6 address, not a range.
 * @param ret_hosts  "login,node01:10001,..."; never empty; the caller frees it
 * Errors: INVAL, with the cause in @why | NOMEM
 */
int ctl_hostlist_expand(const char *text, char **ret_hosts, char *why, size_t why_bytes) MUST_CHECK;
