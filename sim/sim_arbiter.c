/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The system database as the arbiter of the pool's service, in runs with --disasters. The decisions are those of daos_server
 * (control/server/pools/server_arbiter.c). So the service keeps copies, and on two hosts its mirror takes over when the voter is lost.
 */
#include "sim_disaster.h"

#include "control/server/pools/server_arbiter.h"
#include "mgmt/mgmt_server.h"

/** The pool's record in the system database. It is in the world's memory. */
static json_t *record;
/** The engine that was granted the service and has not reported since, as a mask. */
static uint32_t heir;

static json_t *
members_json(void)
{
	json_t *members = json_array();

	FOR_EACH_ENGINE(se, ~0u) {
		const char *state = se->eng != NULL ? "joined" : "errored";

		json_array_append_new(members, json_pack("{s:i, s:s}", "rank", (int)se->rank, "state", state));
	}
	return members;
}

MAY_YIELD static int
claim_decide(struct engine *eng, void *arg, const uuid_t pool, const struct mgmt_svc_claim *claim, struct mgmt_svc_grant *ret_grant)
{
	uint32_t node = psim_mem_use(PSIM_WORLD), epoch = arbiter_epoch(record);
	json_t  *members = members_json();
	int      rc;

	if (record == NULL)
		record = json_object();
	rc = arbiter_decide(record, members, claim);
	json_decref(members);
	(void)psim_mem_use(node);
	*ret_grant = (struct mgmt_svc_grant){.epoch = arbiter_epoch(record), .mirror = arbiter_mirror(record)};
	sim_log("rank %u claims %d in epoch %u, configuration %lu%s: %d", claim->rank, claim->kind, claim->epoch,
		(unsigned long)claim->conf_index, claim->leader_lost ? ", its leader is lost" : "", rc);
	if (rc == 0 && claim->kind == MGMT_CLAIM_REPORT)
		heir = 0;
	if (ret_grant->epoch > epoch) {
		heir = 1u << claim->rank;
		sim.pools[0].svc_nr = 1;
		sim.pools[0].svc_ranks[0] = claim->rank;
	}
	return rc;
}

MAY_YIELD static int
grant_get(struct engine *eng, void *arg, const uuid_t pool, struct mgmt_svc_grant *ret_grant)
{
	*ret_grant = (struct mgmt_svc_grant){.epoch = arbiter_epoch(record), .mirror = arbiter_mirror(record)};
	return 0;
}

const struct ds_mgmt_resolver *
sim_arbiter_resolver(void)
{
	static struct ds_mgmt_resolver resolver;

	resolver = sim_resolver;
	resolver.svc_claim = claim_decide;
	resolver.svc_grant = grant_get;
	return &resolver;
}

uint32_t
sim_arbiter_heir(void)
{
	return heir;
}

uint32_t
sim_arbiter_mirror(void)
{
	return arbiter_mirror(record) == MGMT_NO_MIRROR ? 0 : 1u << arbiter_mirror(record);
}
