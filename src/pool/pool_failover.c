/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Failover of the service of a pool on two hosts. One host has the only voter, and the other has its mirror. Neither can tell a
 * dead peer from a broken link, so each asks the system database before it goes on alone. The database grants that to only one of
 * them. docs/internals/service-recovery.md has the protocol, and why it is safe.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "rdb/rdb_campaign.h"

#define CLAIM_PAUSE_NS (1 * NSEC_PER_SEC)

MAY_YIELD uint32_t
pool_svc_newest_epoch(struct rsvc *rsvc)
{
	struct mgmt_svc_grant grant;
	int                   rc = ds_mgmt_pool_svc_grant(rsvc->rs_engine, rsvc->rs_uuid, &grant);

	if (rc != 0 && rc != -DER_NONEXIST)
		D_WARN("pool " DF_UUID ": cannot learn whether its service was recovered on another rank: " DF_RC,
		       DP_UUID(rsvc->rs_uuid), DP_RC(rc));
	return rc == 0 ? grant.epoch : 0;
}

/** Describes the replica here. Returns false if none runs, or if it has no mirror and is none. */
static bool
claim_init(struct engine *eng, const uuid_t uuid, enum mgmt_claim_kind kind, struct mgmt_svc_claim *claim, d_rank_t *ret_voter)
{
	struct rdb       *db = rsvc_rdb(eng, RSVC_CLASS_POOL, uuid);
	struct rdb_status status;

	if (db == NULL)
		return false;
	status = rdb_status(db);
	*claim = (struct mgmt_svc_claim){.kind = kind,
					 .rank = crt_rank_self(dss_crt(eng)),
					 .epoch = status.epoch,
					 .conf_index = status.conf_index,
					 .mirror = status.mirror,
					 .commit = status.last_index,
					 .silent_s = (uint32_t)(status.silent_ns / NSEC_PER_SEC)};
	*ret_voter = status.first_voter;
	return status.mirror != CRT_NO_RANK;
}

/* ---- the leader goes on without its mirror ---- */

MAY_YIELD int
pool_mirror_release(struct engine *eng, const uuid_t uuid)
{
	struct mgmt_svc_claim claim;
	struct mgmt_svc_grant grant;
	struct rdb           *db;
	d_rank_t              voter;
	int                   rc;

	if (!claim_init(eng, uuid, MGMT_CLAIM_RELEASE, &claim, &voter))
		return 0;
	rc = ds_mgmt_pool_svc_claim(eng, uuid, &claim, &grant);
	db = rsvc_rdb(eng, RSVC_CLASS_POOL, uuid);
	if (db == NULL)
		return -DER_NOTLEADER;
	if (rc == -DER_STALE)
		rdb_fence(db);
	/* A system database that does not know the pool lets no mirror take over. */
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	rc = rdb_mirror_drop(db, claim.conf_index);
	if (rc == 0)
		D_NOTE("pool " DF_UUID ": its service continues without the mirror on rank %u", DP_UUID(uuid), claim.mirror);
	return rc;
}

/** The leader appoints the mirror again when it has caught up. */
static void
care_if_leading(struct engine *eng, const uuid_t uuid)
{
	struct rsvc *rsvc;

	if (rsvc_lookup_leader(eng, RSVC_CLASS_POOL, uuid, &rsvc, NULL) != 0)
		return;
	pool_svc_care(CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc));
	rsvc_put_leader(rsvc);
}

/* ---- the mirror goes on without its leader ---- */

/** Does the engine of @voter run without a replica that works? Then it has lost its disk, or the disk is faulty. */
MAY_YIELD static bool
voter_is_lost(const uuid_t uuid, d_rank_t voter)
{
	crt_rpc_t *rpc;
	bool       lost;

	if (pool_svc_state_ask(uuid, voter, &rpc) != 0)
		return false;
	lost = ((struct pool_svc_state_out *)rpc->cr_output)->rc == -DER_NOTREPLICA;
	crt_req_decref(rpc);
	return lost;
}

static void
old_mirror_report(struct ds_pool *pool, uint64_t last_index, d_rank_t voter)
{
	struct pool_entry *entry = CONTAINER_OF(pool, struct pool_entry, pub);
	struct dss_ras     event = {.id = "pool_service_rewound", .sev = DSS_RAS_ERROR, .of_rank = true, .pool = pool->sp_uuid};

	if (entry->old_mirror_index == last_index)
		return;
	entry->old_mirror_index = last_index;
	dss_ras(pool->sp_engine, &event,
		"the mirror of the pool service does not take over, because it has gone back in time and lacks changes. "
		"Start rank %u. If that does not help, run `dmg pool recover-service --force`",
		voter);
}

MAY_YIELD static int
take_over(struct ds_pool *pool, struct mgmt_svc_claim *claim, d_rank_t voter)
{
	struct dss_ras        event = {.id = "pool_service_failover", .sev = DSS_RAS_WARNING, .pool = pool->sp_uuid};
	struct mgmt_svc_grant grant = {.mirror = claim->rank};
	struct rdb           *db;
	int                   rc;

	claim->leader_lost = !dss_has_left(pool->sp_engine, voter) && voter_is_lost(pool->sp_uuid, voter);
	rc = ds_mgmt_pool_svc_claim(pool->sp_engine, pool->sp_uuid, claim, &grant);
	db = rsvc_rdb(pool->sp_engine, RSVC_CLASS_POOL, pool->sp_uuid);
	if (db != NULL && (rc == -DER_NONEXIST || (rc == -DER_NO_PERM && grant.mirror != claim->rank)))
		rdb_mirror_concede(db);
	if (rc == -DER_DATA_LOSS)
		old_mirror_report(pool, claim->commit, voter);
	if (rc != 0)
		return rc;
	if (grant.mirror == claim->rank) /* Otherwise a command has granted the epoch, perhaps to a mirror that was released. */
		pool->sp_mirror_epoch = grant.epoch;
	rc = pool_svc_seize(pool->sp_engine, pool->sp_uuid, grant.epoch);
	if (rc == 0)
		dss_ras(pool->sp_engine, &event, "rank %u has taken over the pool service from rank %u", claim->rank, voter);
	return rc;
}

/* ---- the ULT ---- */

MAY_YIELD static void
failover_ult(void *arg)
{
	struct pool_entry    *entry = arg;
	struct ds_pool       *pool = &entry->pub;
	struct pool_module   *pm = pool_module_of(pool->sp_engine);
	struct mgmt_svc_claim claim;
	d_rank_t              voter;
	int                   rc = 0, stopped;

	if (!pm->heal_stopping && claim_init(pool->sp_engine, pool->sp_uuid, MGMT_CLAIM_TAKE_OVER, &claim, &voter))
		rc = claim.rank == claim.mirror ? take_over(pool, &claim, voter)
						: pool_mirror_release(pool->sp_engine, pool->sp_uuid);
	if (rc == 0) {
		care_if_leading(pool->sp_engine, pool->sp_uuid);
	} else {
		D_INFO("pool " DF_UUID ": the replica of its service may not go on alone yet: " DF_RC, DP_UUID(pool->sp_uuid),
		       DP_RC(rc));
		(void)!ult_eventual_timedwait(&pm->heal_stop, CLAIM_PAUSE_NS, &stopped);
	}
	entry->claiming = false;
	ds_pool_put(pool);
	pool_heal_left(pm);
}

void
pool_failover_begin(struct rsvc *rsvc)
{
	struct pool_module *pm = pool_module_of(rsvc->rs_engine);
	struct ds_pool     *pool = pm->heal_stopping ? NULL : ds_pool_lookup(rsvc->rs_engine, rsvc->rs_uuid);
	struct pool_entry  *entry;

	if (pool == NULL)
		return;
	entry = CONTAINER_OF(pool, struct pool_entry, pub);
	if (entry->claiming || dss_ult_create(rsvc->rs_engine, DSS_TAG_SYS, ULT_POOL_GENERIC, failover_ult, entry, NULL) != 0) {
		ds_pool_put(pool);
		return;
	}
	entry->claiming = true;
	pm->heal_nr++;
}
