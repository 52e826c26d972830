/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Calls to an engine of another host, through its server: who leads the management service need not have an engine that runs.
 * What goes between is the engine's own message, base64 in JSON.
 */
#include "control/server/server_relay.h"

#include <daos_errno.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "control/common/ctl_http.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_lead.h"
#include "drpc/drpc.h"

#define TIMEOUT_S_MAX 600

json_t *
server_base64(const void *data, size_t bytes)
{
	char   *text = malloc((bytes + 2) / 3 * 4 + 1);
	json_t *value;

	if (text == NULL)
		return NULL;
	EVP_EncodeBlock((unsigned char *)text, data, (int)bytes);
	value = json_string(text);
	free(text);
	return value;
}

int
server_unbase64(const json_t *value, void **ret_data, size_t *ret_bytes)
{
	const char *text = json_string_value(value);
	size_t      len = text != NULL ? strlen(text) : 0;
	void       *data;
	int         bytes;

	if (text == NULL || len % 4 != 0 || len > INT32_MAX)
		return -DER_INVAL;
	data = malloc(len / 4 * 3 + 1);
	if (data == NULL)
		return -DER_NOMEM;
	bytes = EVP_DecodeBlock(data, (const unsigned char *)text, (int)len);
	if (bytes < 0) {
		free(data);
		return -DER_INVAL;
	}
	*ret_data = data;
	*ret_bytes = (size_t)bytes - (len >= 1 && text[len - 1] == '=') - (len >= 2 && text[len - 2] == '=');
	return 0;
}

/* ---- who asks ---- */

/** The place of the @idx-th rank elsewhere that can be asked, the dead ones last. Without the lock; false: there are no more. */
static bool
place(struct server *srv, size_t idx, char *addr, size_t addr_bytes)
{
	bool    found = false;

	pthread_mutex_lock(&srv->lock);
	for (int silent = 0; silent <= 1; silent++) {
		MS_EACH(m, srv->db->now->members) {
			if (found || m->silent != silent || !server_relay_reaches(srv, m))
				continue;
			found = idx-- == 0;
			snprintf(addr, addr_bytes, "%s", m->addr);
		}
	}
	pthread_mutex_unlock(&srv->lock);
	return found;
}

bool
server_relay_reaches(struct server *srv, const struct ms_member *member)
{
	const char *addr = member->addr;

	return member->state == MS_MEMBER_JOINED && strcmp(addr, srv->addr) != 0 && !server_is_silent(srv, addr);
}

static int
call(struct server *srv, const char *addr, const json_t *ask, uint32_t timeout_s, json_t **ret_answer)
{
	struct ctl_http *http;
	char             errors[1024];
	int              rc = ctl_http_open(&srv->cfg->transport_config, timeout_s + 10, &http, errors, sizeof(errors));

	if (rc != 0)
		return rc;
	rc = ctl_http_call(http, addr, CTL_PORT_DEFAULT, "host/engine-call", ask, ret_answer, errors, sizeof(errors));
	ctl_http_close(http);
	return rc;
}

int
server_relay_call(struct server *srv, int method, const ProtobufCMessage *req, const ProtobufCMessageDescriptor *resp_desc,
		  uint32_t timeout_s, ProtobufCMessage **ret_resp)
{
	size_t   bytes = protobuf_c_message_get_packed_size(req), idx = 0;
	uint8_t *body = malloc(bytes + 1);
	json_t  *ask, *answer = NULL;
	char     addr[300];
	void    *data;
	int      rc = -DER_UNREACH;

	if (body == NULL)
		return -DER_NOMEM;
	protobuf_c_message_pack(req, body);
	ask = json_pack("{s:i, s:I, s:o}", "method", method, "timeout", (json_int_t)timeout_s, "body", server_base64(body, bytes));
	free(body);
	while (ask != NULL && rc == -DER_UNREACH && place(srv, idx++, addr, sizeof(addr)))
		rc = call(srv, addr, ask, timeout_s, &answer);
	json_decref(ask);
	if (rc == 0)
		rc = server_unbase64(json_object_get(answer, "body"), &data, &bytes) == 0 ? 0 : -DER_PROTO;
	json_decref(answer);
	if (rc != 0)
		return rc;
	rc = drpc_unpack(resp_desc, data, bytes, ret_resp);
	free(data);
	return rc;
}

/* ---- who is asked ---- */

int
method_engine_call(struct server *srv, json_t *req, struct answer *a)
{
	struct server_engine *eng;
	char                  sock[sizeof(eng->sock)] = "";
	uint64_t              timeout_s = db_int(req, "timeout");
	void                 *body, *reply = NULL;
	size_t                bytes, reply_bytes = 0;
	int                   rc = server_unbase64(json_object_get(req, "body"), &body, &bytes);

	if (rc != 0 || timeout_s > TIMEOUT_S_MAX) {
		if (rc == 0)
			free(body);
		return answer_fail(a, -DER_INVAL, "engine-call: body is not valid base64, or timeout is above %d", TIMEOUT_S_MAX);
	}
	pthread_mutex_lock(&srv->lock);
	eng = server_own_engine(srv);
	if (eng != NULL)
		strcpy(sock, eng->sock);
	pthread_mutex_unlock(&srv->lock);
	rc = eng == NULL ? -DER_UNREACH
			 : drpc_call(sock, DRPC_MODULE_MGMT, (int32_t)db_int(req, "method"), body, bytes, (uint32_t)timeout_s,
				     &reply, &reply_bytes);
	free(body);
	if (rc == 0)
		a->response = json_pack("{s:o}", "body", server_base64(reply, reply_bytes));
	free(reply);
	return rc;
}
