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
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include "base/log.h"
#include "dtx/dtx_internal.h"
#include "platform/platform.h"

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

MAY_YIELD int
dtx_witness(struct ds_pool_child *child, uint32_t version, enum pool_use use, daos_epoch_t epoch)
{
	struct dtx_tgt *tgt = child->spc_dtx;
	daos_epoch_t    from = epoch == DAOS_EPOCH_MAX ? epoch : epoch - MIN_OF(epoch, hlc_span_from_ns(MARGIN_NS));
	int             rc = 0;

	if (is_reported(tgt, version, use, epoch))
		return 0;
	ult_mutex_lock(&tgt->report_lock);
	if (tgt->stopping || version != child->spc_pool->sp_map_version) {
		rc = -DER_AGAIN;
	} else if (!is_reported(tgt, version, use, epoch)) {
		uint64_t sent_ns = plat_boot_ns();

		rc = ds_pool_witness(child->spc_pool, version, use, from);
		if (rc == 0)
			tgt->reports[use] = (struct dtx_report){.version = version, .epoch = from, .sent_ns = sent_ns};
	}
	ult_mutex_unlock(&tgt->report_lock);
	return rc == 0 && version == child->spc_pool->sp_map_version ? 0 : -DER_AGAIN;
}
