/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Times of day for the epochs of an open container. Unlike daos_hlc2timespec(), they are right while epochs are ahead. */
#pragma once

#include <daos_history.h>
#include <time.h>
#include "base/util.h"

/** As daos_cont_epoch_time(), but by the calendar that is known. It never waits. */
struct timespec client_known_time_of(daos_handle_t coh, daos_epoch_t epoch);
/** The same, but a slow system time does not make it too early: calendar_latest_time_of(). @epoch 0 is the present. */
struct timespec client_latest_time_of(daos_handle_t coh, daos_epoch_t epoch);
/** Returns the latest time that it may be now for the pool, if that is clearly after this host's @now. Otherwise @now. No wait. */
struct timespec client_latest_time(daos_handle_t coh, struct timespec now);
/** Returns what time it would be without the steps back that are in doubt, in nanoseconds since 1970. 0: there are none */
uint64_t client_time_before_steps_back(daos_handle_t coh);
/**
 * Requests a time that has surely come, in nanoseconds since 1970. Whatever deletes data at a date must use it.
 * Errors: NOTSUPPORTED the service is of an earlier release | those of a request
 */
int client_confirmed_time(daos_handle_t coh, uint64_t *ret_confirmed_ns) MUST_CHECK;

/** As daos_cont_query_history() and daos_cont_find_moment(), but in seconds of the logical clock, which never goes back. */
int client_query_logical_history(daos_handle_t coh, struct daos_history_info *info) MUST_CHECK;
int client_find_logical_moment(daos_handle_t coh, uint64_t second, daos_epoch_t *epoch, uint64_t *kept_second) MUST_CHECK;
