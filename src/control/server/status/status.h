/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The health of the system, for `dmg status`, the web console and Prometheus. Any server can check it, also without a quorum.
 *
 * status_gather.c requests facts from all hosts and pools. status_local.c and status_ports.c reply to those requests.
 * status_probe.c tests the pools as a client.
 * status_rules.c and status_risk.c turn the facts into a report.
 * status.c serves that report, and caches it for callers that poll.
 */
#pragma once

#include "control/server/server.h"

struct prom;

/* ---- status.c ---- */
int  status_start(struct server *srv) MUST_CHECK;
/** Call it when no request can arrive any more. */
void status_stop(struct server *srv);
/** {"cached"}: a report of the last half minute will do. {"probe"}: each shard is written and read. */
int  method_system_status(struct server *srv, json_t *req, struct answer *a);
/** Adds the last report to the metrics, and starts the next check. It does not wait for other hosts. */
void status_add_metrics(struct server *srv, struct prom *prom);

/* ---- status_gather.c ---- */
/** Checks the whole system, and returns a new report. Without the lock. NULL: no memory. */
json_t *status_check_system(struct server *srv, bool probe);

/* ---- status_local.c ---- */
/** The members and pools that this host knows, and whether it leads. */
int method_status_roster(struct server *srv, json_t *req, struct answer *a);
/** {"peers"}, as status_closed_ports() takes them. Replies with the clock, the certificate, and the engines. */
int method_status_host(struct server *srv, json_t *req, struct answer *a);
/** {"id", "timeout_s", "names"}. Replies with {"error"}, with {"gone"}, or as pool/query does with more members. */
int method_status_pool(struct server *srv, json_t *req, struct answer *a);

/* ---- status_ports.c ---- */
/**
 * Connects to the TCP ports of @peers, which are members of the system database. It takes up to three seconds.
 * Returns a new [{"rank", "port", "first", "last"}], with the first closed port of each engine that has one.
 */
json_t *status_closed_ports(const json_t *peers);
