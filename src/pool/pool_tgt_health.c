/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Tells `dmg status` which shards of this engine are damaged, or fail a trial write and read. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "drpc/drpc_modules.h"
#include "drpc/mgmt.pb-c.h"
#include "mgmt/mgmt_server.h"
#include "pool/pool_internal.h"
#include "vos/vos_probe.h"

/** One pool. It holds no reference, so a trial that hangs does not keep the other pools from being destroyed. */
struct trial {
	struct engine   *eng;
	uuid_t           uuid;
	char             uuid_text[UUID_STR_LEN];
	Mgmt__ShardFault fault;
};

/** A faulty disk is reported as such. */
MAY_YIELD static int
probe_on_target(void *arg, uint32_t tgt)
{
	const struct trial   *trial = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(trial->uuid);
	int                   rc;

	if (child == NULL)
		return 0;
	rc = dss_tgt_is_faulty(trial->eng, trial->uuid, tgt) ? 0 : vos_pool_probe(child->spc_vos);
	ds_pool_child_put(child);
	return rc;
}

/** Returns a new array with an element for each pool, or NULL. */
static struct trial *
list_trials(struct engine *eng, size_t *ret_nr)
{
	struct pool_module *pm = pool_module_of(eng);
	struct pool_entry  *entry;
	struct trial       *trials, *trial;

	D_ASSERT_SYS_XS();
	*ret_nr = 0;
	d_list_for_each(entry, &pm->pools, link)
		++*ret_nr;
	trial = trials = calloc(*ret_nr + 1, sizeof(*trials));
	if (trials == NULL)
		return NULL;
	d_list_for_each(entry, &pm->pools, link) {
		*trial = (struct trial){.eng = eng, .fault = MGMT__SHARD_FAULT__INIT};
		uuid_copy(trial->uuid, entry->pub.sp_uuid);
		uuid_unparse_lower(trial->uuid, trial->uuid_text);
		trial->fault.uuid = trial->uuid_text;
		trial->fault.damage = (char *)pool_damage_text(entry, &trial->fault.target);
		trial++;
	}
	return trials;
}

MAY_YIELD static void
reply_health(struct engine *eng, bool probes, struct dss_drpc_call *call)
{
	Mgmt__ShardHealthResp resp = MGMT__SHARD_HEALTH_RESP__INIT;
	size_t                nr;
	struct trial         *trials = list_trials(eng, &nr);

	resp.faults = calloc(nr + 1, sizeof(Mgmt__ShardFault *));
	if (trials == NULL || resp.faults == NULL)
		resp.status = -DER_NOMEM;
	for (size_t i = 0; i < nr && resp.status == 0; i++) {
		Mgmt__ShardFault *fault = &trials[i].fault;

		if (probes && fault->damage[0] == '\0')
			fault->status = dss_tgt_collective(eng, probe_on_target, &trials[i]);
		if (fault->status != 0 || fault->damage[0] != '\0')
			resp.faults[resp.n_faults++] = fault;
	}
	ds_mgmt_drpc_reply(call, &resp);
	free(resp.faults);
	free(trials);
}

MAY_YIELD static void
drpc_health(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__ShardHealthReq *req = mgmt__shard_health_req__unpack(NULL, call->body_bytes, call->body);

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	reply_health(eng, req->probe, call);
	mgmt__shard_health_req__free_unpacked(req, NULL);
}

const struct ds_mgmt_drpc_method pool_health_methods[] = {{DRPC_METHOD_MGMT_SHARD_HEALTH, drpc_health}, {0, NULL}};
