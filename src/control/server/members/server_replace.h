/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * New storage takes over the rank of lost storage: at the same place by `dmg storage format --replace`, and from any address by
 * `daos_server join --replace`. That command records the new host as the rank's heir before its server starts. The next join
 * under that rank ends the record, so an old host that returns first keeps its rank.
 */
#pragma once

#include "control/server/members/ms_join_plan.h"
#include "control/server/server.h"

/** Refuses a format after which the engine is known to be unable to join. Without the lock. */
int server_format_check(struct server_engine *eng, bool replace, char *error, size_t error_bytes) MUST_CHECK;
/** Asks the system to make the host of @cfg the heir of @rank, and writes that rank's targets into its file. @why: CTL_WHY_BYTES */
int server_replace_ask(const struct server_config *cfg, uint32_t rank, bool force, char *why) MUST_CHECK;

/** {"addr", "idx"}. Errors: that of server_refuse_replacement() */
int method_predecessor(struct server *srv, json_t *req, struct answer *a);
/** {"rank", "addr", "force"}. Answers {"ntgts"}. Errors: NONEXIST | BUSY its host runs | EXCLUDED | EXIST | INVAL | RF */
int method_system_replace(struct server *srv, json_t *req, struct answer *a);
