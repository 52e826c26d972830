/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reading without asking. An engine that is excluded, and cannot hear of it, must not show an old state while others write. So
 * a member of a group answers reads only while each other member has answered a request of its that was sent less than
 * LEASE_NS ago; any request will do, a ping if there was none. Who answers promises in return: should the map say that the
 * asker left, nothing is acknowledged or committed here before LEASE_NS have passed since the last answer to it, or it says that
 * it knows that map.
 *
 * A target does not know whom it answered before its start: it assumes that all who leave were answered just before. A process
 * that is known to have ended reads no more.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"
#include "dtx/dtx_internal.h"
#include "placement/pool_history.h"
#include "platform/platform.h"

#define LEASE_NS (3 * NSEC_PER_SEC)
#define DRIFT_NS (LEASE_NS / 100)     /**< clocks run equally fast, but for so much */
#define LOOK_NS  (20 * NSEC_PER_MSEC) /**< how often to see whether those who left have ended */

void
dtx_lease_heard(struct dtx_peer *peer, uint64_t sent_ns, uint32_t version, daos_epoch_t clock)
{
	peer->clock = MAX_OF(peer->clock, clock);
	if (version < peer->heard || (version == peer->heard && sent_ns < peer->heard_ns))
		return;
	D_ASSERT(sent_ns <= plat_boot_ns());
	peer->heard = version;
	peer->heard_ns = sent_ns;
}

/* ---- who left and may read still ---- */

static bool
may_read(const struct dtx_tgt *tgt, const struct dtx_peer *peer)
{
	return !dss_has_ended(tgt->child->spc_pool->sp_engine, peer->who.rank, peer->hold_life);
}

/** Whoever knows the map reads by no older one: until it says so, or its leases are over. */
MAY_YIELD static void
ask_ult(void *arg)
{
	struct dtx_peer *peer = arg;
	struct dtx_tgt  *tgt = peer->tgt;
	int              value;

	while (!tgt->stopping && plat_boot_ns() < peer->hold_ns && may_read(tgt, peer)) {
		uint64_t answered_ns = peer->answered_ns;

		if (dtx_call(tgt, &peer->who, DTX_KNOWS, NULL, 0, NULL) != 0)
			(void)!ult_eventual_timedwait(&tgt->stop, LOOK_NS, &value);
		else if (peer->answered_ns == answered_ns)
			peer->answered_ns = peer->hold_ns = 0;
	}
	peer->asked = false;
	ult_cond_broadcast(&tgt->held);
	ds_pool_child_put(tgt->child);
}

static void
peer_ask(struct dtx_tgt *tgt, struct dtx_peer *peer)
{
	if (peer->asked || tgt->stopping || plat_boot_ns() >= peer->hold_ns || !may_read(tgt, peer))
		return;
	tgt->child->spc_ref++;
	peer->asked = ult_create(NULL, ULT_POOL_GENERIC, ask_ult, peer, 0, NULL) == 0;
	if (!peer->asked)
		ds_pool_child_put(tgt->child);
}

static void
peer_hold(struct dtx_tgt *tgt, struct dtx_peer *peer)
{
	if (peer->hold_life != peer->life && may_read(tgt, peer)) /* both of its lives may */
		tgt->hold_any_ns = MAX_OF(tgt->hold_any_ns, peer->hold_ns);
	peer->hold_life = peer->life;
	peer->hold_ns = peer->answered_ns + LEASE_NS + DRIFT_NS;
	tgt->hold_ns = MAX_OF(tgt->hold_ns, peer->hold_ns);
	peer_ask(tgt, peer);
}

/** May this target have taken over a group from an absent member that has read without it? */
static bool
may_have_taken_over(const struct ds_pool_child *child, const struct pool_map *map)
{
	return pool_map_has_history(map) && pool_map_count(map, PO_ST_FAILED) > 0 &&
	       (child->spc_pool->sp_tgt_status[child->spc_tgt_idx] == PO_COMP_ST_UP ||
		pool_map_verdict(map, 1) != POOL_DATA_SERVED);
}

static void
hold_reckon(struct dtx_tgt *tgt, struct pool_map *map)
{
	struct dtx_peer *peer;

	if (may_have_taken_over(tgt->child, map)) {
		tgt->hold_any_ns = MAX_OF(tgt->hold_any_ns, plat_boot_ns() + DTX_REPORT_LEASE_NS + DTX_REPORT_LEASE_NS / 100);
		tgt->hold_ns = MAX_OF(tgt->hold_ns, tgt->hold_any_ns);
	}
	if (pool_map_count(map, PO_ST_FAILED) > 0 || pool_map_moved(map) != 0) {
		tgt->hold_any_ns = MAX_OF(tgt->hold_any_ns, tgt->opened_ns + LEASE_NS + DRIFT_NS);
		tgt->hold_ns = MAX_OF(tgt->hold_ns, tgt->hold_any_ns);
	}
	d_list_for_each(peer, &tgt->peers, link) {
		const struct pool_target *pt = pool_map_find(map, peer->who.rank, peer->who.tgt_idx);

		if (peer->answered_ns != 0 &&
		    (pt == NULL || (pt->status & PO_ST_HAS_ALL) == 0 || pool_map_moved(map) > tgt->hold_version))
			peer_hold(tgt, peer);
	}
	D_ASSERT(pool_map_version(map) >= tgt->hold_version);
	tgt->hold_version = pool_map_version(map);
}

/** Until when somebody may read still, as far as is known by now. */
static uint64_t
hold_until(const struct dtx_tgt *tgt)
{
	struct dtx_peer *peer;
	uint64_t         until_ns = tgt->hold_any_ns;

	d_list_for_each(peer, &tgt->peers, link) {
		if (peer->hold_ns > until_ns && may_read(tgt, peer))
			until_ns = peer->hold_ns;
	}
	return until_ns;
}

MAY_YIELD void
dtx_hold(struct dtx_tgt *tgt)
{
	struct pool_map *map;
	uint64_t         now_ns;

	if (D_PLANTED(D_PLANTED_NO_HOLD))
		return;
	while (!tgt->stopping) {
		if (tgt->hold_version != tgt->child->spc_pool->sp_map_version) {
			map = ds_pool_map_get(tgt->child->spc_pool);
			if (map != NULL && pool_map_version(map) >= tgt->hold_version)
				hold_reckon(tgt, map);
			pool_map_decref(map);
		}
		now_ns = plat_boot_ns();
		if (now_ns < tgt->hold_ns)
			tgt->hold_ns = hold_until(tgt);
		if (now_ns >= tgt->hold_ns)
			return;
		ult_mutex_lock(&tgt->held_lock);
		(void)!ult_cond_timedwait(&tgt->held, &tgt->held_lock, MIN_OF(tgt->hold_ns - now_ns, LOOK_NS));
		ult_mutex_unlock(&tgt->held_lock);
	}
}

bool
dtx_start_holds(const struct ds_pool_child *child, const struct pool_map *map)
{
	const struct dtx_tgt *tgt = child->spc_dtx;

	return plat_boot_ns() < tgt->opened_ns + LEASE_NS + DRIFT_NS && (tgt->hold_any_ns != 0 || pool_map_moved(map) != 0);
}

MAY_YIELD void
dtx_takeover_await(struct ds_pool_child *child, const struct pool_map *map)
{
	if (may_have_taken_over(child, map))
		dtx_hold(child->spc_dtx);
}

MAY_YIELD void
dtx_answering(struct ds_pool_child *child, const struct dtx_member *leader, uint32_t life)
{
	struct dtx_peer *peer = dtx_peer_get(child->spc_dtx, leader);

	dtx_hold(child->spc_dtx);
	if (peer == NULL)
		return;
	peer->answered_ns = plat_boot_ns();
	peer->life = life;
}

/* ---- may we read? ---- */

static bool
is_fresh(const struct dtx_peer *peer, uint32_t version, uint64_t now_ns)
{
	return peer->heard == version && now_ns < peer->heard_ns + LEASE_NS;
}

MAY_YIELD int
dtx_lease(struct ds_pool_child *child, daos_unit_oid_t oid, uint32_t version)
{
	struct dtx_tgt  *tgt = child->spc_dtx;
	struct dtx_group group;
	uint64_t         now_ns = plat_boot_ns(); /* the state was looked at before: a lease need not last longer */
	int              rc = dtx_group_find(child, oid.id_pub, oid.id_shard, &group);

	if (D_PLANTED(D_PLANTED_NO_LEASE))
		return rc;
	if (rc == 0 && (!group.full || group.version != version)) /* it may have been emptied, and filled again, since */
		return -DER_STALE;
	if (rc == 0 && group.lacks)
		rc = dtx_witness_read(tgt, oid, version);
	for (uint32_t i = 0; rc == 0 && i < group.nr; i++) {
		struct dtx_peer *peer = dtx_peer_get(tgt, &group.others[i]);

		if (peer == NULL)
			return -DER_NOMEM;
		if (is_fresh(peer, group.version, now_ns))
			continue;
		rc = dtx_call(tgt, &peer->who, DTX_PING, NULL, 0, NULL);
		if (rc == -DER_STALE || child->spc_pool->sp_map_version != group.version)
			return -DER_STALE;
		if (rc != 0) /* it is away: the client asks again, and the map will say who is out */
			return -DER_AGAIN;
	}
	return rc;
}
