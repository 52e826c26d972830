/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Applies the rules of server_survival.h to the running system. Call these functions without the lock. */
#pragma once

#include "control/server/server.h"

/** Adds "svc_copies" and "survives" to @response. @query is what the pool's service answered. */
void server_pool_add_survival(struct server *srv, const char *uuid, const Mgmt__PoolQueryResp *query, json_t *response);
/**
 * The guard of commands that take ranks out of service: can every pool do without the ranks of {"ranks", "hosts"}?
 * Errors: RF one cannot | BUSY one does not say
 */
int method_system_guard(struct server *srv, json_t *req, struct answer *a);
/** Guarded commands run one at a time between these calls, or two could each count on the rank that the other stops. */
void server_guard_enter(struct server *srv);
void server_guard_leave(struct server *srv);
/** method_system_exclude(), which scripts rely on, is never refused. With a "force" of false, the guard adds "warnings". */
int method_guarded_exclude(struct server *srv, json_t *req, struct answer *a);
/** Can every pool survive the loss of the disks of the dead @rank? Errors: RF one cannot, or does not say */
int server_guard_disks(struct server *srv, uint32_t rank, struct answer *a);
/** method_storage_set_faulty() behind the guard. Earlier releases of dmg omit "force" for --force, so only false is guarded. */
int method_guarded_set_faulty(struct server *srv, json_t *req, struct answer *a);
