/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The management service as the arbiter of pool services: claims of engines, and recovery. */
#pragma once

#include "control/server/server.h"

/** Passes an engine's claim to the management service, and fills in @resp. Without the lock. */
void server_claim_forward(struct server *srv, const Mgmt__PoolSvcClaimReq *msg, Mgmt__PoolSvcClaimResp *resp);
int  method_pool_claim(struct server *srv, json_t *req, struct answer *a);
/** {"id", "force"} */
int  method_pool_recover_service(struct server *srv, json_t *req, struct answer *a);

/** Waits a short time until the service of a pool of several hosts has made its copies. Without the lock. */
void server_pool_await_copies(struct server *srv, const char *uuid);
/**
 * This server stops, and its engines have ended. If it is the only arbiter, it waits a short time until the leaders that had their
 * mirror here have released it. They could commit nothing otherwise. Without the lock.
 */
void server_pool_await_releases(struct server *srv);
