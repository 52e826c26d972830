/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The facts that one server contributes to a health check. None of them touches the data disks. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "control/pki/ctl_cert.h"
#include "control/server/host/server_clock.h"
#include "control/server/keys/server_keys.h"
#include "control/server/host/server_disk.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_db_copy.h"
#include "control/server/sysdb/server_description.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/pools/server_pool_call.h"
#include "control/server/setup/server_tls.h"
#include "control/server/status/status.h"
#include "control/server/status/status_calls.h"
#include "drpc/drpc_modules.h"

#define ENGINES_TIMEOUT_S 6u /* for all engines of the host together */
#define DIR_FULL_BYTES    (1u << 20)

int
method_status_roster(struct server *srv, json_t *req, struct answer *a)
{
	json_t *doc;
	bool    leads;

	pthread_mutex_lock(&srv->lock);
	leads = server_leads(srv);
	doc = leads ? json_incref(srv->db->now->stored) : NULL;
	pthread_mutex_unlock(&srv->lock);
	if (!leads)
		doc = server_db_read_local(srv);
	a->response = json_pack("{s:s, s:b, s:I, s:O*, s:O*}", "addr", srv->addr, "leads", leads, "map_version",
				(json_int_t)db_int(doc, "map_version"), "members", json_object_get(doc, "members"), "pools",
				json_object_get(doc, "pools"));
	json_object_set(a->response, "removed", json_object_get(doc, "removed"));
	if (leads)
		json_object_set_new(a->response, "keys", server_keys_progress(srv));
	json_decref(doc);
	return 0;
}

/* ---- engines ---- */

/** With the lock. */
static const char *
engine_error(const struct server_engine *eng)
{
	if (eng->refusal[0] != '\0')
		return eng->refusal;
	return eng->error[0] != '\0' ? eng->error : "exited unexpectedly";
}

/** With the lock. */
static enum status_process
process_of(const struct server_engine *eng)
{
	if (eng->state == ENGINE_AWAIT_FORMAT)
		return STATUS_PROCESS_UNFORMATTED;
	if (eng->state == ENGINE_JOINED)
		return STATUS_PROCESS_SERVING;
	if (eng->state == ENGINE_ERRORED || eng->refusal[0] != '\0')
		return STATUS_PROCESS_FAILED;
	if (!eng->want)
		return STATUS_PROCESS_STOPPED;
	return eng->state == ENGINE_READY && eng->error[0] != '\0' ? STATUS_PROCESS_FAILED : STATUS_PROCESS_STARTING;
}

/** NULL: the engine does not respond. */
static json_t *
disks_json(struct server_engine *eng)
{
	Mgmt__Empty             req = MGMT__EMPTY__INIT;
	Mgmt__StorageQueryResp *resp;
	json_t                 *disks;

	if (server_engine_call(eng, DRPC_METHOD_MGMT_SMD_LIST_DEVS, &req.base, &mgmt__storage_query_resp__descriptor,
			       MAX_OF(ENGINES_TIMEOUT_S / eng->srv->cfg->engines_count, 2u), (ProtobufCMessage **)&resp) != 0)
		return NULL;
	disks = resp->status == 0 ? json_array() : NULL;
	for (size_t i = 0; i < resp->n_devices; i++) {
		const Mgmt__StorageDevice *dev = resp->devices[i];

		json_array_append_new(disks, json_pack("{s:o?, s:s, s:i, s:s, s:b, s:I}", "path", json_string(dev->path), "uuid",
						       dev->uuid, "fault", (int)dev->fault, "cause", dev->fault_text, "slow",
						       dev->slow, "free_bytes", (json_int_t)dev->free_bytes));
		json_object_update_new(json_array_get(disks, i),
				       json_pack("{s:s, s:s}", "class", dev->class_name, "state", dev->faulty ? "faulty" : "ok"));
		json_object_set_new(json_array_get(disks, i), "corrupt", json_integer((json_int_t)dev->csum_errors));
	}
	server_disks_identify(eng, disks);
	mgmt__storage_query_resp__free_unpacked(resp, NULL);
	return disks;
}

static void
add_peer(json_t *doc, const char *name, uint64_t gauge)
{
	if (gauge > 0)
		json_object_set_new(doc, name, json_integer((json_int_t)gauge - 1));
}

/** Adds "shards", "damaged" and the peers with bad links, or "shards_error" if the engine does not answer in time. */
static void
add_shard_faults(struct server_engine *eng, json_t *doc)
{
	Mgmt__Empty            req = MGMT__EMPTY__INIT;
	Mgmt__ShardHealthResp *resp = NULL;
	json_t                *faults = json_array();
	int                    rc;

	rc = server_engine_call(eng, DRPC_METHOD_MGMT_SHARD_HEALTH, &req.base, &mgmt__shard_health_resp__descriptor,
				MAX_OF(ENGINES_TIMEOUT_S / eng->srv->cfg->engines_count, 2u), (ProtobufCMessage **)&resp);
	if (rc == 0) {
		rc = resp->status;
		for (size_t i = 0; i < resp->n_faults; i++) {
			const Mgmt__ShardFault *fault = resp->faults[i];

			json_array_append_new(faults,
					      json_pack("{s:s, s:s, s:I, s:s}", "pool", fault->uuid, "damage", fault->damage,
							"target", (json_int_t)fault->target, "unopened", fault->unopened));
		}
		json_object_set_new(doc, "damaged", json_integer((json_int_t)resp->damaged_blocks));
		add_peer(doc, "small_mtu_peer", resp->small_mtu_peer);
		add_peer(doc, "silent_peer", resp->silent_peer);
		add_peer(doc, "lossy_peer", resp->lossy_peer);
		add_peer(doc, "slow_peer", resp->slow_peer);
		if (resp->lossy_client[0] != '\0')
			json_object_set_new(doc, "lossy_client", json_string(resp->lossy_client));
		mgmt__shard_health_resp__free_unpacked(resp, NULL);
	}
	if (rc != 0)
		json_object_set_new(doc, "shards_error", json_string(d_errdesc(rc)));
	json_object_set_new(doc, "shards", faults);
}

static json_t *
engine_json(struct server_engine *eng)
{
	enum status_process process;
	json_t             *doc;

	pthread_mutex_lock(&eng->srv->lock);
	process = process_of(eng);
	doc = json_pack("{s:I, s:o?}", "rank", (json_int_t)eng->rank, "error", json_string(engine_error(eng)));
	pthread_mutex_unlock(&eng->srv->lock);
	if (process == STATUS_PROCESS_SERVING && json_object_set_new(doc, "disks", disks_json(eng)) != 0)
		process = STATUS_PROCESS_HUNG;
	if (process == STATUS_PROCESS_SERVING)
		add_shard_faults(eng, doc);
	json_object_set_new(doc, "process", json_integer(process));
	return doc;
}

/* ---- the host ---- */

/** Records the certificate that expires first. The loaded text counts, because a renewed file has no effect until it is loaded. */
static void
add_certificate(json_t *host, const char *path, const char *pem)
{
	time_t end, earliest = (time_t)db_int(host, "cert_end");

	if (pem == NULL || ctl_cert_text_end(pem, &end) != 0 || (earliest != 0 && earliest <= end))
		return;
	json_object_set_new(host, "cert", json_string(path));
	json_object_set_new(host, "cert_end", json_integer(end));
}

static void
add_authority_dir(json_t *host, const char *cert)
{
	int  len = (int)(strrchr(cert, '/') - cert);
	char path[4200];

	snprintf(path, sizeof(path), "%.*s/daosCA.key", len, cert);
	if (access(path, F_OK) == 0)
		json_object_set_new(host, "ca_dir", json_stringn(cert, (size_t)len));
}

static void
add_dir_if_full(json_t *host, const char *dir)
{
	struct statvfs fs;

	if (statvfs(dir, &fs) == 0 && fs.f_blocks > 0 && (uint64_t)fs.f_bavail * fs.f_frsize < DIR_FULL_BYTES)
		json_object_set_new(host, "full_dir", json_string(dir));
}

int
method_status_host(struct server *srv, json_t *req, struct answer *a)
{
	json_t *host = json_pack("{s:I, s:[]}", "received_ms", (json_int_t)status_now_ms(), "engines");
	char    name[256] = "";

	(void)gethostname(name, sizeof(name) - 1);
	json_object_set_new(host, "name", json_string(name));
	json_object_set_new(host, "closed_ports", status_closed_ports(json_object_get(req, "peers")));
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++) {
		json_array_append_new(json_object_get(host, "engines"), engine_json(&srv->engines[i]));
		add_dir_if_full(host, server_ram_tier(srv->engines[i].cfg)->scm_mount);
	}
	add_dir_if_full(host, server_db_dir(srv->cfg));
	json_object_set_new(host, "description_error", server_description_trouble());
	if (!srv->cfg->transport_config.allow_insecure) {
		add_certificate(host, srv->cfg->transport_config.cert, server_tls_pem()->cert);
		add_certificate(host, srv->cfg->transport_config.ca_cert, server_tls_pem()->ca);
		add_authority_dir(host, srv->cfg->transport_config.cert);
	}
	server_clock_describe(srv, host);
	json_object_set_new(host, "replied_ms", json_integer(status_now_ms()));
	a->response = host;
	return host != NULL ? 0 : -DER_NOMEM;
}

/* ---- pools ---- */

/** With the lock. */
static size_t
count_domains(struct server *srv, const struct ms_pool *pool)
{
	json_t *domains = json_object();
	size_t  nr;
	char    key[16];

	MS_EACH(rank, pool->ranks) {
		if (!ms_member_serves(ms_db_member(srv->db->now, *rank)))
			continue;
		snprintf(key, sizeof(key), "%u", pool_node_of(srv, *rank));
		json_object_set_new(domains, key, json_true());
	}
	nr = json_object_size(domains);
	json_decref(domains);
	return nr;
}

int
method_status_pool(struct server *srv, json_t *req, struct answer *a)
{
	struct answer query = {0}, props = {0};
	const struct ms_pool *pool;
	json_t               *prop;
	size_t        i;

	if (method_pool_query(srv, req, &query) != 0 || method_pool_get_prop(srv, req, &props) != 0)
		a->response = json_pack("{s:s}", "error", query.error[0] != '\0' ? query.error : props.error);
	else
		a->response = json_incref(query.response);
	json_array_foreach(props.response, i, prop)
		json_object_set(a->response, db_str(prop, "name"),
				json_object_get(prop, json_object_get(prop, "number") != NULL ? "number" : "value"));
	json_decref(query.response);
	json_decref(props.response);
	pthread_mutex_lock(&srv->lock);
	pool = ms_db_pool(srv->db->now, db_str(req, "id"));
	json_object_set_new(a->response, "gone", json_boolean(pool == NULL));
	json_object_set_new(a->response, "domains", json_integer(pool != NULL ? (json_int_t)count_domains(srv, pool) : 0));
	pthread_mutex_unlock(&srv->lock);
	return a->response != NULL ? 0 : -DER_NOMEM;
}
