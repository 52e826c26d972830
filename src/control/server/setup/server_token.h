/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Join tokens: the system's side of ctl_join.h. docs/reference/management-api.md describes the methods. */
#pragma once

#include "control/server/server.h"

int method_token_create(struct server *srv, json_t *req, struct answer *a);
int method_token_list(struct server *srv, json_t *req, struct answer *a);
int method_token_revoke(struct server *srv, json_t *req, struct answer *a);

/* Callers of these two methods need no certificate. */
int method_join_authority(struct server *srv, json_t *req, struct answer *a);
int method_join_servers(struct server *srv, json_t *req, struct answer *a);
int method_join_enroll(struct server *srv, json_t *req, struct answer *a);
