/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Ids that nobody will tell us to forget: their leader has ended before it could, or they came with a copy. Which of them
 * somebody may still ask for, no single target knows; the pool's service finds it out (rebuild/rebuild_forget.c).
 * It has those forgotten that are too old for any client. It releases later ones, which the object module forgets as soon as it
 * knows that their clients have their answers.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include "base/log.h"
#include "dtx/dtx_internal.h"
#include "platform/platform.h"

#define BATCH_NR VOS_DTX_FORGET_MAX

/* ---- what is needed ---- */

static int
earliest_cb(const uuid_t cont, const struct dtx_id *id, daos_epoch_t epoch, daos_unit_oid_t oid, void *arg)
{
	daos_epoch_t *earliest = arg;

	*earliest = MIN_OF(*earliest, epoch);
	return 0;
}

/** What has ended here stays so after a power failure. */
MAY_YIELD static int
ends_await(struct dtx_tgt *tgt, daos_epoch_t before)
{
	struct dtx_ref at = {0};

	while (dtx_next_cont(tgt->child, &at))
		dtx_changes_await(tgt, at.cont, before);
	return vos_dtx_mark_wait(tgt->child->spc_vos, vos_dtx_mark(tgt->child->spc_vos));
}

MAY_YIELD int
dtx_ids_look(struct ds_pool_child *child, daos_epoch_t before, struct ds_pool_ids *ret_ids)
{
	struct dtx_tgt *tgt = child->spc_dtx;
	int             rc;

	D_ASSERT(child->spc_tgt_idx == (uint32_t)dss_self()->dx_tgt_id);
	ret_ids->old = hlc_past_reading(&tgt->past, hlc_get(dss_hlc(child->spc_pool->sp_engine)), plat_now_ns(), DTX_ID_LIFE_NS);
	ret_ids->needed = before;
	if (before == 0)
		return 0;
	dtx_marks_floor(tgt, before);
	rc = vos_pool_prepared_list(child->spc_vos, earliest_cb, &ret_ids->needed);
	return rc != 0 ? rc : ends_await(tgt, before);
}

/* ---- releasing ---- */

void
dtx_ids_release(struct ds_pool_child *child, daos_epoch_t before)
{
	child->spc_dtx->released = MAX_OF(child->spc_dtx->released, before);
}

bool
dtx_id_is_released(const struct ds_pool_child *child, const struct dtx_id *id, daos_epoch_t epoch)
{
	return child->spc_dtx != NULL && MAX_OF(id->hlc, epoch) < child->spc_dtx->released;
}

/* ---- forgetting ---- */

struct batch {
	daos_epoch_t  before;
	uint32_t      nr;
	struct dtx_id ids[BATCH_NR];
};

static int
batch_cb(const struct dtx_id *id, daos_epoch_t epoch, void *arg)
{
	struct batch *batch = arg;

	D_ASSERT(batch->nr < BATCH_NR);
	if (dtx_id_is_joint(id) && epoch < batch->before)
		batch->ids[batch->nr++] = *id;
	return batch->nr == BATCH_NR ? 1 : 0;
}

MAY_YIELD static int
cont_forget(const struct dtx_tgt *tgt, struct vos_cont *cont, daos_epoch_t before)
{
	struct batch batch = {.before = before, .nr = BATCH_NR};
	int          rc = 0;

	while (rc == 0 && batch.nr == BATCH_NR && !tgt->stopping) {
		batch.nr = 0;
		rc = vos_dtx_list(cont, VOS_DTX_COMMITTED, batch_cb, &batch);
		rc = MIN_OF(rc, 0);
		if (rc == 0 && batch.nr > 0)
			rc = vos_dtx_forget(cont, batch.ids, batch.nr);
		ult_yield();
	}
	return rc;
}

MAY_YIELD int
dtx_ids_forget(struct ds_pool_child *child, daos_epoch_t before)
{
	struct dtx_ref   at = {0};
	struct vos_cont *cont;
	int              rc = 0;

	D_ASSERT(child->spc_tgt_idx == (uint32_t)dss_self()->dx_tgt_id);
	while ((rc == 0 || rc == -DER_NONEXIST) && dtx_next_cont(child, &at)) {
		rc = vos_cont_open(child->spc_vos, at.cont, &cont);
		if (rc == 0) {
			rc = cont_forget(child->spc_dtx, cont, before);
			vos_cont_close(cont);
		}
	}
	return rc == -DER_NONEXIST ? 0 : rc;
}
