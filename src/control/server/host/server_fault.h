/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Methods behind `dmg faults`. Refused unless the server's environment has CRT_CTL_ENABLE. */
#pragma once

#include "control/server/server.h"

/** @req: {"report": as `dmg check query` has them}, or {"class": name} */
int method_fault_report(struct server *srv, json_t *req, struct answer *a);
/** Change what the system database knows of a pool. @req: {"id", "class", "label", "ranks"} */
int method_fault_ms_pool(struct server *srv, json_t *req, struct answer *a);
/** Change what the engines have of it. The same. */
int method_fault_pool_svc(struct server *srv, json_t *req, struct answer *a);
