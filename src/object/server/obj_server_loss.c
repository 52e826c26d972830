/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reads in a group that continues after a loss (docs/internals/losses.md). It cannot tell what it lacks, so it refuses each
 * read whose result says that something is not there. The check precedes the read: a hole that appears in between is a true one.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <daos_errno.h>
#include "object/obj_check.h"
#include "placement/pl_class.h"
#include "base/release.h"

struct coverage {
	const daos_iod_t *iod;
	bool              is_whole; /**< The request is about the value as a whole, and not about extents. */
	daos_epoch_t      old_before;
	uint64_t          found_nr;
};

static int
coverage_add(const struct vos_iter_entry *ent, void *arg)
{
	struct coverage *c = arg;
	uint64_t         nr = c->is_whole;

	for (uint32_t i = 0; !c->is_whole && i < c->iod->iod_nr; i++) {
		const daos_recx_t *asked = &c->iod->iod_recxs[i];
		uint64_t           lo = MAX_OF(asked->rx_idx, ent->recx.rx_idx);
		uint64_t           hi = MIN_OF(asked->rx_idx + asked->rx_nr, ent->recx.rx_idx + ent->recx.rx_nr);

		nr += hi > lo ? hi - lo : 0;
	}
	c->found_nr += nr;
	return nr > 0 && ent->epoch < c->old_before ? -DER_DATA_LOSS : 0;
}

MAY_YIELD static int
value_check(struct obj_call *call, const struct obj_rw_in *in, const daos_iod_t *iod, struct ds_cont_doubt doubt)
{
	bool            is_array = iod->iod_type == DAOS_IOD_ARRAY;
	struct coverage c = {iod, !is_array || iod->iod_recxs == NULL || (in->hdr.flags & OBJ_RF_SIZE_ONLY), doubt.old_before};
	struct vos_iter_param param = {
		.cont = obj_call_vos(call), .oid = in->hdr.oid, .dkey = in->dkey, .akey = iod->iod_name, .epoch = call->epoch};
	uint64_t asked_nr = c.is_whole;
	int      rc = vos_iterate(&param, is_array ? VOS_ITER_RECX : VOS_ITER_SINGLE, &(daos_anchor_t){0}, coverage_add, &c);

	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	for (uint32_t i = 0; !c.is_whole && i < iod->iod_nr; i++)
		asked_nr += iod->iod_recxs[i].rx_nr;
	return doubt.holes && c.found_nr < asked_nr ? -DER_DATA_LOSS : 0;
}

MAY_YIELD static int
fetch_check(struct obj_call *call, struct ds_cont_doubt doubt)
{
	const struct obj_rw_in *in = call->rpc->cr_input;
	int                     rc = obj_dkey_check(in->hdr.oid.id_pub, &in->dkey);

	if (rc == 0)
		rc = obj_iods_check(in->hdr.oid.id_pub, OBJ_IO_FETCH, in->hdr.conds, in->iods.nr, in->iods.v);
	for (uint32_t i = 0; i < in->iods.nr && rc == 0; i++)
		rc = value_check(call, in, &in->iods.v[i], doubt);
	return rc == 0 && doubt.holes && (in->hdr.flags & OBJ_RF_NEWEST) ? -DER_DATA_LOSS : rc;
}

static int
refuse_key(const struct vos_iter_entry *ent, void *arg)
{
	return -DER_DATA_LOSS;
}

MAY_YIELD static int
read_check(struct obj_call *call, struct ds_cont_doubt doubt)
{
	struct vos_iter_param old = {
		.cont = obj_call_vos(call), .oid = call->in->oid, .epoch = MIN_OF(call->epoch, doubt.old_before)};
	uint32_t opc = CRT_OPC_IDX(call->rpc->cr_opc);
	int      rc;

	if (opc == OBJ_OPC_FETCH)
		return fetch_check(call, doubt);
	if (doubt.holes)
		return -DER_DATA_LOSS;
	/* Without its size and its chunks, a file could be neither listed nor replaced. */
	if (opc == OBJ_OPC_QUERY_KEY || daos_is_array(call->in->oid.id_pub))
		return 0;
	rc = vos_iterate(&old, VOS_ITER_DKEY, &(daos_anchor_t){0}, refuse_key, NULL);
	return rc == -DER_NONEXIST ? 0 : rc;
}

MAY_YIELD int
obj_loss_check(struct obj_call *call)
{
	uint64_t             trust = call->in->settled & OBJ_TRUST_MASK;
	bool                 of_holes = trust != OBJ_TRUSTS_HOLES && !d_compat_d558e95();
	struct ds_cont_doubt doubt, confirmed;
	int                  rc;

	if (call->copies || trust == OBJ_TRUSTS_ALL || (call->in->flags & OBJ_RF_OWN) || daos_obj_id_is_nil(call->in->oid.id_pub) ||
	    CRT_OPC_IDX(call->rpc->cr_opc) == OBJ_OPC_TX)
		return 0;
	rc = ds_cont_doubt(call->hdl, call->in->oid, call->epoch, of_holes, &doubt);
	if (rc == 0 && (doubt.holes || doubt.old_before != 0))
		rc = read_check(call, doubt);
	if (rc != -DER_DATA_LOSS)
		return rc;
	rc = ds_cont_losses_fetch(call->hdl, UINT32_MAX)
		     ?: ds_cont_doubt(call->hdl, call->in->oid, call->epoch, of_holes, &confirmed);
	if (rc != 0)
		return rc;
	return confirmed.holes == doubt.holes && confirmed.old_before == doubt.old_before ? -DER_DATA_LOSS : -DER_AGAIN;
}

MAY_YIELD static int
weakness_note(struct obj_call *call, daos_unit_oid_t oid)
{
	struct ds_cont_hdl *hdl = call->hdl;
	struct pl_class     cls;
	daos_epoch_t        newest;

	if (hdl->sch_losses.weakest == 0 || daos_obj_id_is_nil(oid.id_pub) ||
	    pl_class_find(daos_obj_id2class(oid.id_pub), &cls) != 0 || LIKELY(cls.failures_max >= hdl->sch_losses.weakest))
		return 0;
	if (call->access == OBJ_CHANGES)
		return ds_cont_losses_fetch(hdl, cls.failures_max);
	/* An earlier release may have written the object. Its readers wait for a silent service only once. */
	if (!hdl->sch_note_failed && vos_obj_query_key(hdl->sch_vos, oid, 0, DAOS_EPOCH_MAX, NULL, NULL, NULL, NULL, &newest) == 0)
		hdl->sch_note_failed = ds_cont_losses_fetch(hdl, cls.failures_max) != 0;
	return 0;
}

MAY_YIELD int
obj_weakness_note(struct obj_call *call)
{
	const struct obj_tx_in *tx = call->rpc->cr_input;
	int                     rc = 0;

	if (CRT_OPC_IDX(call->rpc->cr_opc) != OBJ_OPC_TX)
		return weakness_note(call, call->in->oid);
	for (uint32_t i = 0; i < tx->ops.nr && rc == 0; i++)
		if (tx->ops.v[i].kind == OBJ_TX_UPDATE)
			rc = weakness_note(call, tx->ops.v[i].oid);
	return rc;
}
