/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include "control/server/server.h"

/** As server_engine_call(), to an engine that has joined on another host. Without the lock. Errors: UNREACH there is none */
int  server_relay_call(struct server *srv, int method, const ProtobufCMessage *req, const ProtobufCMessageDescriptor *resp_desc,
		       uint32_t timeout_s, ProtobufCMessage **ret_resp) MUST_CHECK;
/** Can the member be asked that way? With the lock. */
bool server_relay_reaches(struct server *srv, const struct ms_member *member);
int  method_engine_call(struct server *srv, json_t *req, struct answer *a);

/** Bytes as a new JSON string. NULL: no memory. */
json_t *server_base64(const void *data, size_t bytes);
/** @ret_data  free(). Errors: INVAL it is no base64 | NOMEM */
int server_unbase64(const json_t *value, void **ret_data, size_t *ret_bytes) MUST_CHECK;
