/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include "control/server/server.h"

/** As server_engine_call(), to an engine that has joined on another host. Without the lock. Errors: UNREACH there is none */
int  server_relay_call(struct server *srv, int method, const ProtobufCMessage *req, const ProtobufCMessageDescriptor *resp_desc,
		       uint32_t timeout_s, ProtobufCMessage **ret_resp) MUST_CHECK;
/** Can the member be asked that way? With the lock. */
bool server_relay_reaches(struct server *srv, const struct ms_member *member);
int  method_engine_call(struct server *srv, json_t *req, struct answer *a);
