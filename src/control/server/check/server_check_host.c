/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the targets of this host's engines have of pools and containers, whatever their services know. */
#include <daos_errno.h>
#include <string.h>
#include <strings.h>

#include "cli/cli_text.h"
#include "control/server/check/server_check.h"
#include "control/server/sysdb/server_db.h"
#include "drpc/drpc_modules.h"

#define ASK_S 60

/** Containers of the pool on the engine. NULL: it does not tell. */
static json_t *
conts_of(struct server_engine *eng, const char *pool)
{
	Mgmt__ContTargetsReq         msg = MGMT__CONT_TARGETS_REQ__INIT;
	const Mgmt__ContTargetsResp *conts;
	ProtobufCMessage            *resp;
	json_t                      *list = NULL;
	size_t                       i;

	msg.pool = (char *)pool;
	if (server_engine_call(eng, DRPC_METHOD_MGMT_CONT_TARGETS_LIST, &msg.base, &mgmt__cont_targets_resp__descriptor, ASK_S,
			       &resp) != 0)
		return NULL;
	conts = (const Mgmt__ContTargetsResp *)resp;
	if (conts->status == 0)
		list = json_array();
	for (i = 0; list != NULL && i < conts->n_conts; i++)
		json_array_append_new(list, json_string(conts->conts[i]));
	protobuf_c_message_free_unpacked(resp, NULL);
	return list;
}

/** {pool: {"svc", "targets", "conts"}} of the pool @only, or of all if that is "". NULL: the engine does not answer. */
static json_t *
parts_of(struct server_engine *eng, const char *only)
{
	Mgmt__Empty                   msg = MGMT__EMPTY__INIT;
	const Mgmt__StoragePoolsResp *blobs;
	ProtobufCMessage             *resp;
	json_t                       *pools, *part, *conts;
	const char                   *uuid;
	size_t                        i;

	if (server_engine_call(eng, DRPC_METHOD_MGMT_SMD_LIST_POOLS, &msg.base, &mgmt__storage_pools_resp__descriptor, ASK_S,
			       &resp) != 0)
		return NULL;
	blobs = (const Mgmt__StoragePoolsResp *)resp;
	if (blobs->status != 0) { /* what is on an absent disk must not count as lost */
		protobuf_c_message_free_unpacked(resp, NULL);
		return NULL;
	}
	pools = json_object();
	for (i = 0; i < blobs->n_blobs; i++) {
		if (only[0] != '\0' && strcasecmp(only, blobs->blobs[i]->pool) != 0)
			continue;
		if (json_object_get(pools, blobs->blobs[i]->pool) == NULL)
			json_object_set_new(pools, blobs->blobs[i]->pool, json_pack("{s:b, s:b}", "svc", 0, "targets", 0));
		json_object_set_new(json_object_get(pools, blobs->blobs[i]->pool),
				    blobs->blobs[i]->tgt == UINT32_MAX ? "svc" : "targets", json_true());
	}
	protobuf_c_message_free_unpacked(resp, NULL);
	json_object_foreach(pools, uuid, part) {
		conts = json_is_true(json_object_get(part, "targets")) ? conts_of(eng, uuid) : NULL;
		if (conts != NULL)
			json_object_set_new(part, "conts", conts);
	}
	return pools;
}

int
method_pool_parts(struct server *srv, json_t *req, struct answer *a)
{
	json_t  *engines = json_array(), *pools;
	uint32_t i;

	for (i = 0; i < srv->cfg->engines_count; i++) {
		struct server_engine *eng = &srv->engines[i];

		pools = eng->pid != 0 && eng->rank != NO_RANK ? parts_of(eng, db_str(req, "pool")) : NULL;
		if (pools != NULL)
			json_array_append_new(engines, json_pack("{s:I, s:o}", "rank", (json_int_t)eng->rank, "pools", pools));
	}
	a->response = json_pack("{s:o}", "engines", engines);
	return 0;
}

static int
add_sizes(struct server_engine *eng, const char *pool, json_t *sizes)
{
	Mgmt__ContTargetsReq   msg = MGMT__CONT_TARGETS_REQ__INIT;
	Mgmt__ContTargetsResp *resp;
	int                    rc;

	msg.pool = (char *)pool;
	msg.sizes = true;
	rc = server_engine_call(eng, DRPC_METHOD_MGMT_CONT_TARGETS_LIST, &msg.base, &mgmt__cont_targets_resp__descriptor, ASK_S,
				(ProtobufCMessage **)&resp);
	if (rc != 0)
		return rc;
	for (size_t i = 0; i < MIN_OF(resp->n_conts, resp->n_bytes); i++) {
		uint64_t sum = db_int(sizes, resp->conts[i]) + resp->bytes[i];

		json_object_set_new(sizes, resp->conts[i], json_integer((json_int_t)sum));
	}
	rc = resp->status == -DER_NONEXIST ? 0 : resp->status;
	mgmt__cont_targets_resp__free_unpacked(resp, NULL);
	return rc;
}

int
method_cont_sizes(struct server *srv, json_t *req, struct answer *a)
{
	int rc = 0;

	if (!text_is_uuid(db_str(req, "pool")))
		return answer_fail(a, -DER_INVAL, "cont-sizes: pool must be a UUID; `dmg pool list -v` shows them");
	a->response = json_pack("{s:{}}", "sizes");
	for (uint32_t i = 0; i < srv->cfg->engines_count && rc == 0; i++) {
		bool serves;

		pthread_mutex_lock(&srv->lock);
		serves = srv->engines[i].state == ENGINE_JOINED;
		pthread_mutex_unlock(&srv->lock);
		if (serves)
			rc = add_sizes(&srv->engines[i], db_str(req, "pool"), json_object_get(a->response, "sizes"));
	}
	return rc;
}

int
method_cont_discard(struct server *srv, json_t *req, struct answer *a)
{
	Mgmt__ContTargetsReq msg = MGMT__CONT_TARGETS_REQ__INIT;
	ProtobufCMessage    *resp;
	uint32_t             i;
	int                  rc = -DER_NONEXIST;

	msg.pool = (char *)db_str(req, "pool");
	msg.cont = (char *)db_str(req, "cont");
	for (i = 0; i < srv->cfg->engines_count; i++) {
		if (srv->engines[i].rank != db_int(req, "rank"))
			continue;
		rc = server_engine_call(&srv->engines[i], DRPC_METHOD_MGMT_CONT_TARGETS_DESTROY, &msg.base,
					&mgmt__daos_resp__descriptor, ASK_S, &resp);
		if (rc == 0) {
			rc = ((const Mgmt__DaosResp *)resp)->status;
			protobuf_c_message_free_unpacked(resp, NULL);
		}
	}
	return rc;
}
