/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * New storage takes over the rank of lost storage: at the same place by `dmg storage format --replace`, and from any address by
 * `daos_server join --replace`. That command stores a *claim* on the new host, whose engine presents it when it joins. The system
 * database has no record of it, so an abandoned command binds no address. The next join under that rank voids the claim, so an old
 * host that returns first keeps its rank.
 */
#pragma once

#include "control/server/members/ms_join_plan.h"
#include "control/server/server.h"

/** Refuses a format after which the engine is known to be unable to join. Without the lock. */
int server_format_check(struct server_engine *eng, bool replace, char *error, size_t error_bytes) MUST_CHECK;
/** Gets a claim to @rank for the host of @cfg, and writes that rank's targets into its configuration. @why: CTL_WHY_BYTES */
int server_replace_ask(const struct server_config *cfg, uint32_t rank, bool force, char *why) MUST_CHECK;
/** Removes the claim of an earlier command. */
int server_rank_claim_drop(const struct server_config *cfg, char *why) MUST_CHECK;
/** Returns a new "claim" for the requests of @eng, or NULL. */
json_t *server_rank_claim_load(const struct server_engine *eng);
/** Adds the "claim" of @req, from which it borrows. */
void server_rank_claim_decode(const json_t *req, struct ms_applicant *applicant);

/** {"addr", "idx", "claim"}. Errors: that of server_refuse_replacement() */
int method_predecessor(struct server *srv, json_t *req, struct answer *a);
/** {"rank", "addr", "force"}. Answers {"ntgts", "claim"}. Errors: NONEXIST | BUSY its host runs | EXCLUDED | EXIST | INVAL | RF */
int method_system_replace(struct server *srv, json_t *req, struct answer *a);
