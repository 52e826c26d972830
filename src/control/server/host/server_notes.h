/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What is not as it should be, and what to do: a line each, for people. */
#pragma once

#include "control/server/sysdb/ms_db.h"

/** Of ranks that do not serve. New: ["Rank 2 is stopped: .."] */
json_t *server_notes_system(const struct ms_db *db);
/**
 * Of a pool: lines of its service, in which "{pool}" stands for @label. New.
 * @param dead  "[0-2]": ranks that do not run, and are in service by the pool's map; "": none
 */
json_t *server_notes_pool(const char *lines, const char *label, const char *dead);
