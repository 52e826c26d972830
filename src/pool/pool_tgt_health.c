/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Tells `dmg status` which shards of this engine are damaged or did not open, and answers its probes. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <string.h>
#include "base/rank_list.h"
#include "base/telemetry.h"
#include "drpc/drpc_modules.h"
#include "drpc/mgmt.pb-c.h"
#include "mgmt/mgmt_server.h"
#include "pool/pool_internal.h"
#include "vos/vos_probe.h"

/* ---- probes ---- */

MAY_YIELD static int
probe_connect(const struct pool_tgt_probe_in *in)
{
	struct sec_ident *ident;
	d_rank_list_t    *svc_ranks;
	int               rc = ds_mgmt_check_cred(dss_engine(), in->cred.iov_buf, in->cred.iov_len, &ident);

	if (rc != 0)
		return rc;
	free(ident);
	rc = ds_mgmt_pool_svc(dss_engine(), in->pool.b, &svc_ranks);
	if (rc == 0)
		d_rank_list_free(svc_ranks);
	return rc;
}

/** Only the leader has anything to test. The pool's query shows if there is none. */
MAY_YIELD static int
probe_service(const struct pool_tgt_probe_in *in)
{
	struct rsvc     *leader;
	struct rsvc_hint hint;
	int              rc;

	if (rsvc_lookup_leader(dss_engine(), RSVC_CLASS_POOL, in->pool.b, &leader, &hint) != 0)
		return 0;
	rc = pool_svc_probe(CONTAINER_OF(leader, struct pool_svc, ps_rsvc));
	rsvc_put_leader(leader);
	return rc == -DER_NOTLEADER || rc == -DER_INPROGRESS || rc == -DER_CANCELED ? 0 : rc;
}

/** Clients send nothing to a target that is out of service. A faulty disk is reported as such. */
MAY_YIELD static int
probe_shard(struct ds_pool *pool, uint32_t tgt)
{
	struct ds_pool_child *child;
	int                   rc;

	if (pool->sp_map_version == 0)
		return -DER_AGAIN;
	if (tgt >= pool->sp_tgt_nr || !(pool->sp_tgt_status[tgt] & PO_ST_SERVES) ||
	    dss_tgt_is_faulty(pool->sp_engine, pool->sp_uuid, tgt))
		return 0;
	child = ds_pool_child_lookup(pool->sp_uuid);
	if (child == NULL)
		return -DER_NONEXIST;
	rc = vos_pool_probe(child->spc_vos);
	ds_pool_child_put(child);
	return rc;
}

MAY_YIELD static int
probe_target(const struct pool_tgt_probe_in *in)
{
	struct ds_pool *pool = ds_pool_lookup(dss_engine(), in->pool.b);
	int             rc;

	if (pool == NULL)
		return -DER_NONEXIST;
	rc = probe_shard(pool, (uint32_t)dss_self()->dx_tgt_id);
	ds_pool_put(pool);
	return rc;
}

MAY_YIELD void
pool_tgt_probe_handler(crt_rpc_t *rpc)
{
	const struct pool_tgt_probe_in *in = rpc->cr_input;
	struct pool_tgt_probe_out      *out = rpc->cr_output;

	if (!crt_req_may_be_of(rpc, POOL_PROBE_USER))
		out->rc = -DER_NO_PERM;
	else if (dss_self()->dx_id == DSS_TAG_SYS)
		out->rc = in->of_service ? probe_service(in) : probe_connect(in);
	else
		out->rc = dss_self()->dx_tgt_id >= 0 ? probe_target(in) : -DER_BAD_TARGET;
	if (out->rc == 0)
		out->data = in->data;
	crt_reply_send(rpc);
}

void
pool_req_attr(crt_rpc_t *rpc, struct dss_req_attr *attr)
{
	if (rpc->cr_opc != POOL_OPC(POOL_TGT_PROBE) || dss_self()->dx_tgt_id < 0)
		return;
	uuid_copy(attr->pool, ((const struct pool_tgt_probe_in *)rpc->cr_input)->pool.b);
	attr->kind = DSS_REQ_UPDATE;
}

/* ---- damage ---- */

struct finding {
	char             uuid_text[UUID_STR_LEN];
	Mgmt__ShardFault fault;
};

static void
unopened_find(const struct pool_entry *entry, Mgmt__ShardFault *fault)
{
	for (uint32_t t = 0; t < entry->pub.sp_tgt_nr && fault->damage[0] == '\0'; t++) {
		if (entry->is_missing[t] && entry->shards[t].open_rc != 0) {
			fault->unopened = (char *)d_errdesc(entry->shards[t].open_rc);
			fault->target = t;
			return;
		}
	}
}

/** Returns a new array with an element for each pool, or NULL. */
static struct finding *
list_findings(struct engine *eng, size_t *ret_nr)
{
	struct pool_module *pm = pool_module_of(eng);
	struct pool_entry  *entry;
	struct finding     *findings, *finding;

	D_ASSERT_SYS_XS();
	*ret_nr = 0;
	d_list_for_each(entry, &pm->pools, link)
		++*ret_nr;
	finding = findings = calloc(*ret_nr + 1, sizeof(*findings));
	if (findings == NULL)
		return NULL;
	d_list_for_each(entry, &pm->pools, link) {
		*finding = (struct finding){.fault = MGMT__SHARD_FAULT__INIT};
		uuid_unparse_lower(entry->pub.sp_uuid, finding->uuid_text);
		finding->fault.uuid = finding->uuid_text;
		finding->fault.damage = (char *)pool_damage_text(entry, &finding->fault.target);
		unopened_find(entry, &finding->fault);
		finding++;
	}
	return findings;
}

static int
gauge_add(const struct d_tm_visit *visit, void *arg)
{
	Mgmt__ShardHealthResp *resp = arg;
	const struct {
		const char *path;
		uint64_t   *sum;
	} wanted[] = {
		{"/scrubber/damaged", &resp->damaged_blocks}, {"net/small_mtu_peer", &resp->small_mtu_peer},
		{"net/silent_peer", &resp->silent_peer},      {"net/lossy_peer", &resp->lossy_peer},
		{"net/slow_peer", &resp->slow_peer},
	};
	struct d_tm_value gauge;

	if (strstr(visit->path, "net/lossy_client/") != NULL)
		snprintf(resp->lossy_client, D_TM_NAME_BYTES, "%s", visit->name);
	for (size_t i = 0; i < ARRAY_NR(wanted); i++) {
		if (strstr(visit->path, wanted[i].path) == NULL)
			continue;
		d_tm_read(visit->node, &gauge);
		*wanted[i].sum += gauge.value;
	}
	return 0;
}

/**
 * Gauges can be read while a target is stuck. The engine reads them itself, because their file may have been deleted, or replaced
 * by an engine in another container.
 */
MAY_YIELD static void
drpc_health(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__ShardHealthResp resp = MGMT__SHARD_HEALTH_RESP__INIT;
	size_t                nr;
	struct finding       *findings = list_findings(eng, &nr);
	char                  lossy_client[D_TM_NAME_BYTES] = "";

	resp.lossy_client = lossy_client;
	resp.faults = calloc(nr + 1, sizeof(Mgmt__ShardFault *));
	if (findings == NULL || resp.faults == NULL || dss_tm(eng) == NULL)
		resp.status = -DER_NOMEM;
	else
		resp.status = d_tm_foreach(dss_tm(eng), "", D_TM_GAUGE, gauge_add, &resp);
	for (size_t i = 0; i < nr && resp.status == 0; i++) {
		Mgmt__ShardFault *fault = &findings[i].fault;

		if (fault->damage[0] != '\0' || fault->unopened[0] != '\0')
			resp.faults[resp.n_faults++] = fault;
	}
	ds_mgmt_drpc_reply(call, &resp);
	free(resp.faults);
	free(findings);
}

const struct ds_mgmt_drpc_method pool_health_methods[] = {{DRPC_METHOD_MGMT_SHARD_HEALTH, drpc_health}, {0, NULL}};
