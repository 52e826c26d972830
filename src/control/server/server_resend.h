/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Requests that arrive again, because the leader changed or a reply was lost.
 *
 * All attempts of a call carry the same "request_id". Each change that an attempt makes stores a *receipt* in the same entry of the
 * log, so the next leader knows whether that change took effect. If it did, the method's *resumption* runs instead of the method.
 * A method that can simply run twice has no resumption, and stores no receipt.
 */
#pragma once

#include "control/server/server.h"

typedef int (*server_method_t)(struct server *srv, json_t *req, struct answer *a);

/** Runs a method of the management service. @resume may be NULL. Errors: the method's | NOTLEADER the caller is to resend it */
int server_request_run(struct server *srv, server_method_t run, server_method_t resume, json_t *req, struct answer *a);

/* The resumptions. a->subject is that of the receipt. "id" names the pool by its UUID, because the label may have changed. */

/** For a method whose only step is its change. */
int resume_nothing(struct server *srv, json_t *req, struct answer *a);
int resume_check_enable(struct server *srv, json_t *req, struct answer *a);
int resume_pool_create(struct server *srv, json_t *req, struct answer *a);
int resume_pool_delete_acl(struct server *srv, json_t *req, struct answer *a);
int resume_pool_destroy(struct server *srv, json_t *req, struct answer *a);
int resume_pool_extend(struct server *srv, json_t *req, struct answer *a);
int resume_pool_recover_service(struct server *srv, json_t *req, struct answer *a);
int resume_token_create(struct server *srv, json_t *req, struct answer *a);
