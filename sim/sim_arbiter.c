/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The system database as the arbiter of the pool's service, in runs with --disasters. The decisions are those of daos_server
 * (server_arbiter.c). So the service keeps copies, and on two hosts its mirror takes over when the voter is lost.
 */
#include "sim_disaster.h"

#include <limits.h>

#include "control/server/pools/server_arbiter.h"
#include "mgmt/mgmt_server.h"

/** The pool's record in the system database. */
static struct ms_pool record;
/** The engine that was granted the service and has not reported since, as a mask. */
static uint32_t heir;

MAY_YIELD static int
claim_decide(struct engine *eng, void *arg, const uuid_t pool, const struct mgmt_svc_claim *claim, struct mgmt_svc_grant *ret_grant)
{
	struct ms_member members[sizeof(heir) * CHAR_BIT];
	struct ms_db     db = {.members.v = members};
	uint32_t         epoch = arbiter_epoch(&record);
	int              rc;

	FOR_EACH_ENGINE(se, ~0u)
		members[db.members.n++] =
			(struct ms_member){.rank = se->rank, .state = se->eng != NULL ? MS_MEMBER_JOINED : MS_MEMBER_ERRORED};
	rc = arbiter_decide(&record, &db, claim);
	record.service.copies = (struct ms_ranks){0}; /* They belong to the claim. */
	*ret_grant = (struct mgmt_svc_grant){.epoch = arbiter_epoch(&record), .mirror = arbiter_in_sync(&record)};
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
	*ret_grant = (struct mgmt_svc_grant){.epoch = arbiter_epoch(&record), .mirror = arbiter_mirror(&record)};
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
	return arbiter_mirror(&record) == MGMT_NO_MIRROR ? 0 : 1u << arbiter_mirror(&record);
}
