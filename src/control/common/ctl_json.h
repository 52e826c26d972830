/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The JSON that dmg and daos print is that of public DAOS. Their text output and the management API use older forms of some
 * members, so the commands convert a document just before they print it.
 */
#pragma once

#include <jansson.h>

/** Has the user asked, with DAOS_COMPAT or DAOS_JSON_LEGACY=1, for the forms that release 3480b63 printed? */
bool ctl_json_is_legacy(void);

/** Turns the sets of ranks, such as "[0-2]", into arrays of numbers, in all pools and containers that @doc describes. */
void ctl_json_ranks_convert(json_t *doc);

/** An array of the ranks in @text, such as "[0-2]" or "". NULL: @text is not such a set. */
json_t *ctl_json_rank_array(const char *text);
