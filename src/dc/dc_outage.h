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
