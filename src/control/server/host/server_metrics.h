/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Metrics of this host for Prometheus: GET /metrics at `telemetry_port`, over HTTP without certificates. */
#pragma once

#include "base/util.h"

struct answer;
struct json_t;
struct server;

/** Does nothing without a port. Errors: BUSY another program uses it | NOMEM */
int  server_metrics_start(struct server *srv) MUST_CHECK;
void server_metrics_stop(struct server *srv);
/** {"names": [..]} -> {"text"}: the same text, or the families of these names alone. Works without a port. */
int  method_metrics(struct server *srv, struct json_t *req, struct answer *a);
