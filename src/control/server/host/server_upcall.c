/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What engines ask, over <socket_dir>/daos_server.sock: they are ready, who serves a pool, whether a
 * credential is genuine. One thread; questions about pools go to the management service from it. server_reports.c takes the events.
 */
#include <daos_errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "control/pki/ctl_cred.h"
#include "control/server/host/server_reports.h"
#include "control/server/keys/server_keys.h"
#include "control/server/server.h"
#include "control/server/pools/server_arbiter.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/pools/server_known.h"
#include "control/server/pools/server_pool_service.h"
#include "control/server/setup/server_tls.h"
#include "drpc/drpc.h"
#include "platform/platform.h"

static void
reply_status(struct drpc_request *req, int status)
{
	Mgmt__DaosResp resp = MGMT__DAOS_RESP__INIT;

	resp.status = status;
	drpc_reply_msg(req, &resp.base);
}

static void
on_ready(struct server *srv, struct drpc_request *req)
{
	Mgmt__NotifyReadyReq *msg = mgmt__notify_ready_req__unpack(NULL, req->body_bytes, req->body);
	int                   rc;

	if (msg == NULL) {
		drpc_reply(req, DRPC__STATUS__FAILED_UNMARSHAL_PAYLOAD, NULL, 0);
		return;
	}
	pthread_mutex_lock(&srv->lock);
	rc = server_engine_ready(srv, msg);
	pthread_mutex_unlock(&srv->lock);
	mgmt__notify_ready_req__free_unpacked(msg, NULL);
	reply_status(req, rc);
}

/** @id label or UUID. */
static void
find_pool(struct server *srv, struct drpc_request *req, const char *id)
{
	Mgmt__GetPoolSvcResp resp = MGMT__GET_POOL_SVC_RESP__INIT;
	struct answer        a = {0};
	const struct ms_db  *found = NULL;

	resp.status = server_known_find(srv, id, &a);
	if (resp.status == 0 && (found = ms_db_of_record("pools", a.response)) == NULL)
		resp.status = -DER_PROTO;
	if (found != NULL) {
		const struct ms_pool *pool = found->pools.v;

		resp.uuid = (char *)pool->uuid;
		resp.n_svc_reps = pool->svc_reps.n;
		resp.svc_reps = (uint32_t *)pool->svc_reps.v;
		resp.svc_epoch = arbiter_epoch(pool);
		resp.mirror = arbiter_mirror(pool);
		resp.has_mirror = resp.mirror != MGMT_NO_MIRROR;
	}
	drpc_reply_msg(req, &resp.base);
	ms_db_release(found);
	json_decref(a.response);
}

static void
on_pool_svc(struct server *srv, struct drpc_request *req)
{
	Mgmt__GetPoolSvcReq *msg = mgmt__get_pool_svc_req__unpack(NULL, req->body_bytes, req->body);

	if (msg == NULL) {
		drpc_reply(req, DRPC__STATUS__FAILED_UNMARSHAL_PAYLOAD, NULL, 0);
		return;
	}
	find_pool(srv, req, msg->uuid);
	mgmt__get_pool_svc_req__free_unpacked(msg, NULL);
}

static void
on_pool_label(struct server *srv, struct drpc_request *req)
{
	Mgmt__PoolFindByLabelReq *msg = mgmt__pool_find_by_label_req__unpack(NULL, req->body_bytes, req->body);

	if (msg == NULL) {
		drpc_reply(req, DRPC__STATUS__FAILED_UNMARSHAL_PAYLOAD, NULL, 0);
		return;
	}
	find_pool(srv, req, msg->label);
	mgmt__pool_find_by_label_req__free_unpacked(msg, NULL);
}

static void
on_svc_claim(struct server *srv, struct drpc_request *req)
{
	Mgmt__PoolSvcClaimReq *msg = mgmt__pool_svc_claim_req__unpack(NULL, req->body_bytes, req->body);
	Mgmt__PoolSvcClaimResp resp = MGMT__POOL_SVC_CLAIM_RESP__INIT;

	if (msg == NULL) {
		drpc_reply(req, DRPC__STATUS__FAILED_UNMARSHAL_PAYLOAD, NULL, 0);
		return;
	}
	server_claim_forward(srv, msg, &resp);
	mgmt__pool_svc_claim_req__free_unpacked(msg, NULL);
	drpc_reply_msg(req, &resp.base);
}

static void
on_list_pools(struct server *srv, struct drpc_request *req)
{
	Mgmt__ListPoolsResp  resp = MGMT__LIST_POOLS_RESP__INIT;
	struct answer        a = {0};
	json_t                    *pools, *reps;
	Mgmt__ListPoolsResp__Pool *all = NULL, **ptrs = NULL;
	uint32_t             ranks[64];
	size_t               i, k;

	resp.status = server_known_find(srv, NULL, &a);
	pools = json_object_get(a.response, "pools");
	all = calloc(json_array_size(pools) + 1, sizeof(*all));
	ptrs = calloc(json_array_size(pools) + 1, sizeof(*ptrs));
	for (i = 0; resp.status == 0 && all != NULL && ptrs != NULL && i < json_array_size(pools); i++) {
		const json_t *p = json_array_get(pools, i);

		mgmt__list_pools_resp__pool__init(&all[i]);
		all[i].uuid = (char *)db_str(p, "uuid");
		all[i].label = (char *)db_str(p, "label");
		reps = json_object_get(p, "svc_reps");
		all[i].n_svc_reps = MIN_OF(json_array_size(reps), ARRAY_NR(ranks));
		all[i].svc_reps = calloc(all[i].n_svc_reps + 1, sizeof(uint32_t));
		for (k = 0; all[i].svc_reps != NULL && k < all[i].n_svc_reps; k++)
			all[i].svc_reps[k] = (uint32_t)json_integer_value(json_array_get(reps, k));
		ptrs[i] = &all[i];
		resp.n_pools = i + 1;
	}
	resp.pools = ptrs;
	drpc_reply_msg(req, &resp.base);
	for (i = 0; i < resp.n_pools; i++)
		free(all[i].svc_reps);
	free(all);
	free(ptrs);
	json_decref(a.response);
}

static int
check_signer(struct server *srv, const Auth__Credential *cred)
{
	char id[CTL_KEY_ID_BYTES], why[CTL_WHY_BYTES];

	return server_keys_check(srv, ctl_pki_text_key_id(cred->cert_pem.data, cred->cert_pem.len, id), why);
}

/** A credential is genuine if a certificate of our authority signed it. Unsigned ones pass with allow_insecure. */
static void
on_validate(struct server *srv, struct drpc_request *req)
{
	Auth__ValidateCredReq *msg = auth__validate_cred_req__unpack(NULL, req->body_bytes, req->body);
	Auth__ValidateCredResp resp = AUTH__VALIDATE_CRED_RESP__INIT;

	if (msg == NULL || msg->cred == NULL || msg->cred->token == NULL) {
		if (msg != NULL)
			auth__validate_cred_req__free_unpacked(msg, NULL);
		drpc_reply(req, DRPC__STATUS__FAILED_UNMARSHAL_PAYLOAD, NULL, 0);
		return;
	}
	if (!srv->cfg->transport_config.allow_insecure)
		resp.status = ctl_cred_check(msg->cred, server_tls_pem()->ca, geteuid()) ?: check_signer(srv, msg->cred);
	if (resp.status == 0 && srv->secrets.level != NA_SECURE_NONE) /* its user may have left a group since */
		resp.status = ctl_cred_check_age(msg->cred, NA_AGENT_KEY_LIFE_S);
	if (resp.status == 0)
		resp.token = msg->cred->token;
	drpc_reply_msg(req, &resp.base);
	auth__validate_cred_req__free_unpacked(msg, NULL);
}

/** An engine is to be a client: it is the user it runs as, which is ours. The socket lets nobody else ask. */
static void
on_engine_creds(struct server *srv, struct drpc_request *req)
{
	struct ctl_cred_maker maker = {.host = srv->addr, .origin = "server"};

	if (!srv->cfg->transport_config.allow_insecure) {
		const struct server_tls_pem *pem = server_tls_pem();

		maker.key_pem = pem->key;
		maker.cert_pem = pem->cert;
	}
	ctl_cred_reply(req, geteuid(), getegid(), &maker);
}

static void
on_event(struct server *srv, struct drpc_request *req)
{
	server_reports_submit(srv->reports, req);
}

static const struct {
	int   module, method;
	void (*run)(struct server *srv, struct drpc_request *req);
} upcalls[] = {
	{DRPC_MODULE_SRV, DRPC_METHOD_SRV_NOTIFY_READY, on_ready},
	{DRPC_MODULE_SRV, DRPC_METHOD_SRV_GET_POOL_SVC, on_pool_svc},
	{DRPC_MODULE_SRV, DRPC_METHOD_SRV_POOL_FIND_BYLABEL, on_pool_label},
	{DRPC_MODULE_SRV, DRPC_METHOD_SRV_LIST_POOLS, on_list_pools},
	{DRPC_MODULE_SRV, DRPC_METHOD_SRV_POOL_SVC_CLAIM, on_svc_claim},
	{DRPC_MODULE_SRV, DRPC_METHOD_SRV_CLUSTER_EVENT, on_event},
	{DRPC_MODULE_SEC, DRPC_METHOD_SEC_VALIDATE_CREDS, on_validate},
	{DRPC_MODULE_SEC, DRPC_METHOD_SEC_ENGINE_CREDS, on_engine_creds},
};

static void
dispatch(struct drpc_request *req, void *arg)
{
	size_t i;
	bool   module = false;

	for (i = 0; i < ARRAY_NR(upcalls); i++) {
		module = module || upcalls[i].module == req->module;
		if (upcalls[i].module == req->module && upcalls[i].method == req->method) {
			upcalls[i].run(arg, req);
			return;
		}
	}
	drpc_reply(req, module ? DRPC__STATUS__UNKNOWN_METHOD : DRPC__STATUS__UNKNOWN_MODULE, NULL, 0);
}

static void
upcall_thread(void *arg)
{
	struct server *srv = arg;
	struct pollfd  fds[] = {{.fd = drpc_listener_fd(srv->listener), .events = POLLIN},
				{.fd = server_reports_fd(srv->reports), .events = POLLIN},
				{.fd = srv->wake_fd, .events = POLLIN}};

	while (!(fds[2].revents & POLLIN)) {
		if (poll(fds, ARRAY_NR(fds), -1) <= 0)
			continue;
		if (fds[1].revents & POLLIN)
			server_reports_reply(srv->reports);
		if (fds[0].revents & POLLIN)
			drpc_progress(srv->listener, 0);
	}
}

int
server_upcalls_start(struct server *srv)
{
	char path[4200];
	int  rc;

	snprintf(path, sizeof(path), "%s/daos_server.sock", srv->cfg->socket_dir);
	rc = drpc_listen(path, 0600, dispatch, srv, &srv->listener);
	if (rc != 0) {
		server_say("cannot listen on %s: %s; %s", path, d_errdesc(rc),
			   rc == -DER_ALREADY ? "another daos_server is running with this socket_dir"
					      : "check socket_dir and its permissions");
		return rc;
	}
	srv->wake_fd = eventfd(0, EFD_CLOEXEC);
	if (srv->wake_fd < 0)
		return -DER_NOMEM;
	return server_reports_start(srv, &srv->reports) ?: plat_thread_create("drpc", upcall_thread, srv, &srv->drpc_thread);
}

void
server_upcalls_stop(struct server *srv)
{
	if (srv->drpc_thread != NULL) {
		eventfd_write(srv->wake_fd, 1);
		plat_thread_join(srv->drpc_thread);
		srv->drpc_thread = NULL;
	}
	server_reports_stop(srv->reports);
	srv->reports = NULL;
	drpc_listener_close(srv->listener);
	srv->listener = NULL;
}
