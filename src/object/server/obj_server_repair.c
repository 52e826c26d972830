/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Requests that meet damaged blocks. A client reads another replica if it can, and the repair runs in the background. But only the
 * leader serves snapshots and transactions, and each replica may be damaged in another block. Such a read repairs its blocks first.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include <daos_errno.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "base/planted.h"
#include "object/obj_check.h"
#include "object/server/obj_peer.h"

#define REPAIR_NS (3 * NSEC_PER_SEC) /**< After this time, the repeated request continues the repair. */
#define TRY_NR    64u                /**< Each failed read finds only one unreadable sector. */

struct repair {
	struct obj_call *call;
	uint64_t         until_ns;
	bool             is_unanswered; /**< A member that may have the bytes has not replied. */
	bool             has_failed;    /**< A block stays damaged. */
};

MAY_YIELD static int
repair_read(void *arg, const struct vos_wanted *wanted, void *buf)
{
	struct repair *repair = arg;
	int            rc = obj_peer_read_any(repair->call->hdl->sch_pool, wanted, buf);

	repair->is_unanswered |= daos_rc_is_transient(rc);
	return rc;
}

static void
repair_failed(void *arg, const struct vos_wanted *wanted)
{
	((struct repair *)arg)->has_failed = true;
}

static daos_epoch_t
repair_now(void *arg)
{
	return hlc_get(dss_hlc(dss_engine()));
}

static bool
repair_stop(void *arg)
{
	const struct repair *repair = arg;

	return plat_now_ns() > repair->until_ns || ds_pool_is_stopping(repair->call->hdl->sch_pool->spc_pool);
}

/** Errors: CSUM no member has some of the bytes | AGAIN that is not known yet | those of vos_value_mend() */
MAY_YIELD static int
values_repair(struct obj_call *call, const daos_key_t *dkey, const struct obj_iods *iods)
{
	struct repair     repair = {.call = call, .until_ns = plat_now_ns() + REPAIR_NS};
	struct vos_mender mender = {repair_read, repair_failed, repair_now, repair_stop, &repair};
	struct vos_wanted wanted = {.cont = call->in->cont.b, .oid = call->in->oid, .dkey = *dkey};
	int               rc = 0;

	for (uint32_t i = 0; i < iods->nr && rc == 0; i++) {
		wanted.iod = iods->v[i];
		rc = vos_value_mend(obj_call_vos(call), &wanted, &mender);
	}
	if (rc == 0 && repair.has_failed)
		return repair.is_unanswered ? -DER_AGAIN : -DER_CSUM;
	return rc == 0 && repair_stop(&repair) ? -DER_AGAIN : rc;
}

MAY_YIELD int
obj_call_repair(struct obj_call *call, const daos_key_t *dkey, const struct obj_iods *iods, uint32_t *try_nr, int rc)
{
	bool                   needs_leader = call->in->epoch != 0 || (call->in->flags & OBJ_RF_TX) != 0;
	struct vos_damage_stat before, after;
	int                    repair_rc;

	if ((rc != -DER_CSUM && rc != -DER_IO) || !call->joint || call->copies || (call->in->flags & OBJ_RF_OWN) ||
	    (!needs_leader && !(call->in->flags & OBJ_RF_RESEND)) || D_PLANTED(D_PLANTED_WHOLE_REPLICA))
		return rc;
	vos_pool_damage(call->hdl->sch_pool->spc_vos, &before);
	repair_rc = values_repair(call, dkey, iods);
	vos_pool_damage(call->hdl->sch_pool->spc_vos, &after);
	/* The block that stays damaged may belong to another version, and the background repair may have been first. */
	if (++*try_nr == 1 || (after.mended_nr != before.mended_nr && *try_nr < TRY_NR))
		return OBJ_CALL_REPEAT;
	/* Other reads ask the silent member themselves, and have their own limit for that. */
	return repair_rc == -DER_AGAIN && needs_leader ? -DER_AGAIN : rc;
}

/* ---- fragments for other members ---- */

MAY_YIELD static int
fragment_look(struct obj_call *call, const void *vin)
{
	const struct obj_fragment_in *in = vin;
	struct obj_fragment_out      *out = call->rpc->cr_output;
	struct vos_wanted             wanted = {.oid = in->hdr.oid, .dkey = in->dkey, .iod = in->iods.v[0], .epoch = call->epoch};
	struct vos_fragment           fragment;
	char                         *buf = crt_req_alloc(call->rpc, VOS_FRAGMENT_BYTES_MAX);
	int rc = buf == NULL ? -DER_NOMEM : vos_fragment_read(obj_call_vos(call), &wanted, in->off, buf, &fragment);

	if (rc != 0)
		return rc;
	out->bytes = fragment.bytes;
	out->csum = fragment.csum;
	d_iov_set(&out->data, buf, fragment.is_intact ? fragment.bytes : 0);
	return 0;
}

static int
fragment_check(const struct obj_call *call, const struct obj_fragment_in *in)
{
	if (!call->copies)
		return -DER_NO_PERM;
	if (in->iods.nr != 1)
		return -DER_INVAL;
	return obj_dkey_check(in->hdr.oid.id_pub, &in->dkey) ?: obj_iods_check(in->hdr.oid.id_pub, OBJ_IO_FETCH, 0, 1, in->iods.v);
}

MAY_YIELD void
ds_obj_fragment_hdlr(crt_rpc_t *rpc)
{
	const struct obj_fragment_in *in = rpc->cr_input;
	struct obj_call               call;
	int                           rc = obj_call_begin(&call, rpc, OBJ_READS);

	if (rc == 0)
		rc = fragment_check(&call, in);
	if (rc == 0 && in->repairs && values_repair(&call, &in->dkey, &in->iods) == -DER_AGAIN)
		rc = -DER_AGAIN;
	if (rc == 0)
		rc = obj_call_look(&call, fragment_look);
	obj_call_end(&call, rc);
}
