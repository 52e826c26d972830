/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Before a target works in a group that lacks a member, the pool service stores that it does (pool/pool_svc_record.c). That costs
 * one request for each version of the map, and nothing in a pool whose groups are complete.
 *
 * The service needs these reports for two decisions. It tells a returning target from which epoch on it may lack writes. And if the
 * other members fail too, it lets a member take over that is known to have missed nothing.
 *
 * This target must have stopped reading by then, even if it is only cut off. So a report of reads is a lease, which the service
 * renews only under the present map, and the member that takes over waits for its end (dtx_lease.c). A target that has reported a
 * write needs no lease, because the absent members then wait for it.
 *
 * The lease protects only against the members that could take over. A group without such members needs no lease. If the service
 * is silent, those members can grant it themselves: one that still has the same map has not begun its wait.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include "base/log.h"
#include "dtx/dtx_internal.h"
#include "platform/platform.h"
#include "ult/ult_wait.h"

/** A report covers writes that are this much older than the one that causes it, so that those in flight need none of their own. */
#define MARGIN_NS (1 * NSEC_PER_SEC)

static bool
is_reported(const struct dtx_tgt *tgt, uint32_t version, enum pool_use use, daos_epoch_t epoch)
{
	if (use == POOL_USE_READ && plat_boot_ns() >= tgt->reports[use].sent_ns + DTX_REPORT_LEASE_NS)
		use = POOL_USE_WRITE;
	for (enum pool_use stronger = use; stronger < POOL_USE_NR; stronger++)
		if (tgt->reports[stronger].version == version && tgt->reports[stronger].epoch <= epoch)
			return true;
	return false;
}

static void
wrote_note(struct ds_pool *pool, uint32_t version)
{
	uint32_t known = pool->sp_wrote;

	while (known < version && !atomic_compare_exchange_weak(&pool->sp_wrote, &known, version))
		continue;
}

/** Errors: STALE the map has changed | AGAIN the service has not answered */
MAY_YIELD static int
report(struct dtx_tgt *tgt, uint32_t version, enum pool_use use, daos_epoch_t epoch)
{
	struct ds_pool   *pool = tgt->child->spc_pool;
	struct dtx_report made = {.version = version, .epoch = epoch};
	uint32_t          unanswered_nr = tgt->unanswered_nr, wrote;
	int               rc;

	if (epoch != DAOS_EPOCH_MAX)
		made.epoch -= MIN_OF(epoch, hlc_span_from_ns(MARGIN_NS));
	ult_mutex_lock_patiently(&tgt->report_lock);
	if (tgt->stopping || version != pool->sp_map_version) {
		rc = -DER_STALE;
	} else if (is_reported(tgt, version, use, epoch)) {
		rc = 0;
	} else if (unanswered_nr != tgt->unanswered_nr) { /* The requests in the queue share one timeout. */
		rc = -DER_AGAIN;
	} else {
		made.sent_ns = plat_boot_ns();
		rc = ds_pool_witness(pool, version, use, made.epoch, &wrote);
		if (rc == 0) {
			tgt->reports[use] = made;
			wrote_note(pool, wrote);
		}
		tgt->asked_version = version;
		tgt->unanswered_nr += rc == -DER_AGAIN;
	}
	ult_mutex_unlock(&tgt->report_lock);
	return version == pool->sp_map_version ? rc : -DER_STALE;
}

MAY_YIELD int
dtx_witness(struct ds_pool_child *child, uint32_t version, enum pool_use use, daos_epoch_t epoch)
{
	return is_reported(child->spc_dtx, version, use, epoch) || report(child->spc_dtx, version, use, epoch) == 0 ? 0
														    : -DER_AGAIN;
}

/** An earlier release takes over at once, unless the service has stored a report of these reads. */
MAY_YIELD static bool
successor_grants(struct dtx_tgt *tgt, const struct dtx_member *successor, uint32_t version)
{
	crt_rpc_t *rpc;
	bool       grants;

	if (dtx_call(tgt, successor, DTX_KNOWS, NULL, 0, &rpc) != 0)
		return false;
	grants = ((const struct dtx_call_out *)rpc->cr_output)->grants != 0 || tgt->reports[POOL_USE_READ].version == version;
	crt_req_decref(rpc);
	return grants && version == tgt->child->spc_pool->sp_map_version;
}

/** An absent member is probably dead. Without @asks_any, this asks only those that have granted their last lease. */
MAY_YIELD static bool
successors_grant(struct dtx_tgt *tgt, daos_unit_oid_t oid, uint32_t version, bool asks_any)
{
	struct dtx_successors successors;

	if (tgt->asked_version != version || dtx_successors_find(tgt, oid, version, &successors) != 0)
		return false;
	for (uint32_t i = 0; i < successors.nr; i++) {
		struct dtx_peer *peer = dtx_peer_get(tgt, &successors.v[i]);
		uint64_t         now_ns = plat_boot_ns();

		if (peer == NULL || (peer->granted != version && !asks_any))
			return false;
		if (peer->granted == version && now_ns < peer->granted_ns + DTX_REPORT_LEASE_NS)
			continue;
		if (!successor_grants(tgt, &peer->who, version)) {
			peer->granted = 0;
			return false;
		}
		peer->granted = version;
		peer->granted_ns = now_ns;
	}
	return true;
}

MAY_YIELD int
dtx_witness_read(struct dtx_tgt *tgt, daos_unit_oid_t oid, uint32_t version)
{
	int rc;

	if (is_reported(tgt, version, POOL_USE_READ, DAOS_EPOCH_MAX) || successors_grant(tgt, oid, version, false))
		return 0;
	rc = report(tgt, version, POOL_USE_READ, DAOS_EPOCH_MAX);
	return rc == 0 || (rc == -DER_AGAIN && successors_grant(tgt, oid, version, true)) ? 0 : -DER_AGAIN;
}
