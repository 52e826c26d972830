/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What agents are told: where the ranks are, by which provider, and how clients use that (docs/reference/management-api.md). */
#pragma once

#include <jansson.h>

#include "control/server/server_config.h"
#include "na/auth/na_ticket.h"

struct ms_db;
/** Describes the members of @db that serve. The answer is new. */
json_t *server_attach_info(const struct server_config *cfg, const struct ms_db *db);
/** Names of the system's providers, the primary first; new. */
json_t *server_attach_providers(const struct server_config *cfg);
/** Adds a new agent key to @info, if programs need session tickets. @serial counts the keys, and is 0 at first. Errors: NOMEM */
int server_attach_grant(const struct na_secrets *secrets, _Atomic uint32_t *serial, json_t *info) MUST_CHECK;
