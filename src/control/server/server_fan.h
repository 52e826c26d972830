/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** One method on each host that has some of the selected ranks, on all hosts at once. */
#pragma once

#include "control/server/members/server_select.h"

struct server_fan {
	const char              *method, *action; /**< @action: as results name it */
	bool                     force, no_wait;  /**< of host/stop-ranks, host/start-ranks */
	bool                     all_stop;        /**< none goes on without the others */
	bool                     guarded;         /**< no pool may lose its last copy or its quorum */
	const struct server_fan *before;          /**< of system/stop: all hosts have answered that one first; may be NULL */
};
/** [{"addr", "rank", "action", "errored", "msg", "state"}]: for each rank. Without the lock. */
json_t *server_fan_out(struct server *srv, const struct server_selection *sel, const struct server_fan *fan);
