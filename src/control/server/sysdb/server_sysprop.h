/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The system's properties: self_heal, what is done by itself when ranks fail; and those that pools get. */
#pragma once

#include "control/server/server.h"

/** As GroupUpdateReq.heal_off has them. */
#define SERVER_HEAL_EXCLUDE      1u /**< ranks that SWIM finds dead are excluded from the system */
#define SERVER_HEAL_POOL_EXCLUDE 2u /**< pools exclude ranks that are dead */
#define SERVER_HEAL_POOL_REBUILD 4u /**< pools copy their data to others */
#define SERVER_HEAL_ALL          7u
#define SERVER_HEAL_DEFAULT      "exclude;pool_exclude;pool_rebuild"

/** "none", or words of SERVER_HEAL_DEFAULT. */
bool        server_heal_parse(const char *text, uint32_t *ret_flags);
/** What @db says; the default, if it is nothing that makes sense. */
const char *server_heal_policy(const struct ms_db *db);
uint32_t    server_heal_flags(const struct ms_db *db);

/** What pools get that are made without saying otherwise, as pool_props_parse() takes it; the caller's. */
json_t *server_pool_defaults(struct server *srv);
