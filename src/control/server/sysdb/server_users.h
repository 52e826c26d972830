/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Users of the web console, in the system database: {name: {"hash", "admin"}}. Whoever asks has hashed the password
 * (control/pki/ctl_password.h).
 */
#pragma once

#include <jansson.h>

struct answer;
struct server;

/** -> {"users": [{"name", "admin", "hash"}]} */
int method_users(struct server *srv, json_t *req, struct answer *a);
/** {"name", "hash", "admin"}: adds or changes; what is absent stays as it is. */
int method_user_set(struct server *srv, json_t *req, struct answer *a);
/** {"name"} */
int method_user_remove(struct server *srv, json_t *req, struct answer *a);
