/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the calls of a client do while engines are unreachable. By default they fail after a time limit. Thread safe. */
#pragma once

#include <daos_types.h>
#include "base/util.h"

struct client;

/** With @waits, operations on objects and on open containers wait without a limit. This also applies to those in flight. */
void client_set_waits(struct client *cl, bool waits);
bool client_waits(const struct client *cl);

/** With @reports, a long wait for an object is logged as an error and not as a note, so that a user sees it by default. */
void client_set_reports_waits(struct client *cl, bool reports);
bool client_reports_waits(const struct client *cl);

/** Is asked before each copy of a write is sent, because its owner may have lost the right to write during an outage. */
struct dc_write_fence {
	/** Must not wait. Returns 0, -DER_AGAIN to be asked again later, or the error with which the write fails. */
	int (*check)(struct dc_write_fence *fence, const uuid_t cont, daos_obj_id_t oid);
};
/** @fence is borrowed until it is replaced and no write is in flight. NULL: none. */
void client_set_write_fence(struct client *cl, struct dc_write_fence *fence);
int  client_write_fence_check(const struct client *cl, const uuid_t cont, daos_obj_id_t oid) MUST_CHECK;
