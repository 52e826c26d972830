/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_MGMT
#include "embed/embed_pools.h"

#include <daos_errno.h>
#include <limits.h>
#include <unistd.h>
#include "base/log.h"
#include "base/rank_list.h"
#include "control/pki/ctl_cred.h"
#include "pool/pool_internal.h"

#define SVC_TIMEOUT_S 60

int
embed_cred(d_iov_t *ret_cred)
{
	char                  host[HOST_NAME_MAX + 1];
	struct ctl_cred_maker maker = {.host = gethostname(host, sizeof(host)) == 0 ? host : "localhost", .origin = "embedded"};

	return ctl_cred_make(geteuid(), getegid(), &maker, ret_cred);
}

/* ---- questions of the engine ---- */

MAY_YIELD static int
svc_by_uuid(struct engine *eng, void *arg, const uuid_t uuid, d_rank_list_t **ret_ranks)
{
	const struct mgmt_pools *pools = arg;

	for (uint32_t i = 0; i < pools->nr; i++)
		if (uuid_compare(pools->v[i].uuid.b, uuid) == 0)
			return d_rank_list_dup(pools->v[i].svc_ranks, ret_ranks);
	return -DER_NONEXIST;
}

MAY_YIELD static int
svc_by_label(struct engine *eng, void *arg, const char *label, uuid_t ret_uuid, d_rank_list_t **ret_ranks)
{
	const struct mgmt_pools *pools = arg;

	for (uint32_t i = 0; i < pools->nr; i++) {
		if (strcmp(pools->v[i].label, label) == 0) {
			uuid_copy(ret_uuid, pools->v[i].uuid.b);
			return d_rank_list_dup(pools->v[i].svc_ranks, ret_ranks);
		}
	}
	return -DER_NONEXIST;
}

MAY_YIELD static int
list_pools(struct engine *eng, void *arg, struct mgmt_pools *ret_pools)
{
	const struct mgmt_pools *pools = arg;
	struct mgmt_pools        copy = {.v = calloc(pools->nr + 1, sizeof(*copy.v))};
	int                      rc = copy.v == NULL ? -DER_NOMEM : 0;

	for (uint32_t i = 0; i < pools->nr && rc == 0; i++) {
		copy.v[copy.nr++] = (struct mgmt_pool){.uuid = pools->v[i].uuid, .label = strdup(pools->v[i].label)};
		rc = copy.v[i].label == NULL ? -DER_NOMEM : d_rank_list_dup(pools->v[i].svc_ranks, &copy.v[i].svc_ranks);
	}
	if (rc == 0)
		*ret_pools = copy;
	else
		mgmt_pools_free(&copy);
	return rc;
}

/** Requests come from this process alone: there is no signature to check. */
MAY_YIELD static int
check_cred(struct engine *eng, void *arg, const void *cred, size_t cred_bytes, struct sec_ident **ret_ident)
{
	return mgmt_cred_ident(cred, cred_bytes, ret_ident);
}

const struct ds_mgmt_resolver embed_resolver = {
	.svc_by_uuid = svc_by_uuid,
	.svc_by_label = svc_by_label,
	.pool_list = list_pools,
	.check_cred = check_cred,
};

/* ---- create ---- */

struct create {
	const struct mgmt_pool *pool;
	struct sec_ident       *owner;
	uint32_t                meta_percent;
	uint64_t                meta_bytes, data_bytes; /**< [out] */
};

MAY_YIELD static int
create_ult(void *arg)
{
	struct create         *c = arg;
	struct daos_prop_entry entries[] = {
		{.dpe_type = DAOS_PROP_PO_LABEL, .dpe_str = c->pool->label},
		{.dpe_type = DAOS_PROP_PO_OWNER, .dpe_str = (char *)c->owner->user},
		{.dpe_type = DAOS_PROP_PO_OWNER_GROUP, .dpe_str = (char *)c->owner->group},
	};
	daos_prop_t            prop = {.dpp_nr = ARRAY_NR(entries), .dpp_entries = entries};
	struct pool_create_req req = {.ranks = c->pool->svc_ranks, .svc_ranks = c->pool->svc_ranks, .prop = &prop};
	int                    rc = pool_room(dss_engine(), c->meta_percent, &req.meta_bytes, &req.data_bytes);

	if (rc != 0)
		return rc;
	uuid_copy(req.uuid, c->pool->uuid.b);
	c->meta_bytes = req.meta_bytes;
	c->data_bytes = req.data_bytes;
	return req.meta_bytes == 0 ? -DER_NOSPACE : pool_create(dss_engine(), &req);
}

MAY_YIELD int
embed_pool_create(struct engine *eng, const struct mgmt_pool *pool, uint32_t meta_percent, uint64_t *ret_meta_bytes,
		  uint64_t *ret_data_bytes)
{
	struct create c = {.pool = pool, .meta_percent = meta_percent};
	d_iov_t       cred = {0};
	int           rc = embed_cred(&cred);

	if (rc == 0)
		rc = mgmt_cred_ident(cred.iov_buf, cred.iov_len, &c.owner);
	if (rc == 0)
		rc = dss_ult_execute(eng, DSS_TAG_SYS, create_ult, &c);
	if (rc != 0)
		D_ERROR("pool %s cannot be created: " DF_RC "%s", pool->label, DP_RC(rc),
			rc == -DER_NOSPACE || rc == -DER_INVAL ? "; choose a larger ea_size, or fewer ea_targets" : "");
	free(c.owner);
	free(cred.iov_buf);
	*ret_meta_bytes = c.meta_bytes;
	*ret_data_bytes = c.data_bytes;
	return rc;
}

/* ---- evict ---- */

MAY_YIELD static int
evict_ult(void *arg)
{
	const struct mgmt_pool *pool = arg;
	struct pool_evict_in    in = {.pool = pool->uuid};
	crt_rpc_t              *rpc;
	int                     rc = ds_pool_svc_call(pool->svc_ranks, POOL_OPC(POOL_EVICT), &in, sizeof(in), SVC_TIMEOUT_S, &rpc);

	if (rc == 0)
		crt_req_decref(rpc);
	return rc;
}

MAY_YIELD int
embed_pool_evict(struct engine *eng, const struct mgmt_pool *pool)
{
	int rc = dss_ult_execute(eng, DSS_TAG_SYS, evict_ult, (void *)pool);

	if (rc != 0)
		D_ERROR("pool %s does not start: " DF_RC "; `ddb -R check` examines disk0 of the folder", pool->label, DP_RC(rc));
	return rc == -DER_NONEXIST ? -DER_DF_INVAL : rc;
}
