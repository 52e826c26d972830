/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The events that this host's engines report. Some need a decision of the management service, and can wait for it for minutes.
 * So a thread of their own handles them in order, while the listener's thread goes on checking the credentials of clients.
 * Only the listener's thread calls these functions, or the main thread while that one does not run.
 */
#pragma once

#include "base/util.h"

struct drpc_request;
struct server;
struct server_reports;

int server_reports_start(struct server *srv, struct server_reports **ret_reports) MUST_CHECK;
/** Waits for the report in progress, and cancels the others. @reports may be NULL. */
void server_reports_stop(struct server_reports *reports);

/** Takes a call of DRPC_METHOD_SRV_CLUSTER_EVENT. */
void server_reports_submit(struct server_reports *reports, struct drpc_request *req);
/** Readable when server_reports_reply() has work. */
int server_reports_fd(const struct server_reports *reports);
/** Replies to the reports that have been handled. */
void server_reports_reply(struct server_reports *reports);
