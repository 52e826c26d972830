/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <stdlib.h>
#include "pool/pool_df.h"
#include "pool/pool_drains.h"

static const d_iov_t drains_key = {(void *)POOL_KEY_DRAINS, sizeof(POOL_KEY_DRAINS) - 1, sizeof(POOL_KEY_DRAINS) - 1};

struct drains {
	uint8_t *interrupted; /**< By target ID. */
	uint32_t nr;
	bool     changed;
};

/** drains_end() follows, also after an error. */
MAY_YIELD static int
drains_load(const struct pool_svc *svc, struct rdb_tx *tx, struct drains *ret)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	uint32_t        nr = pool_map_target_nr(svc->ps_map);
	d_iov_t         stored = {0};
	int             rc;

	*ret = (struct drains){.interrupted = calloc(nr, 1), .nr = nr};
	if (ret->interrupted == NULL)
		return -DER_NOMEM;
	rc = rdb_tx_lookup(tx, &path, &drains_key, &stored);
	if (rc == 0 && stored.iov_len > 0)
		memcpy(ret->interrupted, stored.iov_buf, MIN_OF(stored.iov_len, (size_t)nr));
	return rc == -DER_NONEXIST ? 0 : rc;
}

static void
drains_set(struct drains *drains, uint32_t id, bool is_interrupted)
{
	drains->changed |= drains->interrupted[id] != is_interrupted;
	drains->interrupted[id] = is_interrupted;
}

/** Writes the changes into @tx, unless @rc is an error. */
static int
drains_end(struct rdb_tx *tx, struct drains *drains, int rc)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);

	if (rc == 0 && drains->changed)
		rc = rdb_tx_update(tx, &path, &drains_key, &(d_iov_t){drains->interrupted, drains->nr, drains->nr});
	free(drains->interrupted);
	return rc;
}

static void
resume_fn(struct pool_target *tgt, void *arg)
{
	struct drains *drains = arg;

	if (tgt->status != PO_COMP_ST_UPIN || !drains->interrupted[tgt->id])
		return;
	tgt->status = PO_COMP_ST_DRAIN;
	drains_set(drains, tgt->id, false);
}

MAY_YIELD int
pool_drains_follow(struct pool_svc *svc, struct rdb_tx *tx, struct pool_map **map)
{
	struct pool_map *resumed = NULL;
	struct drains    drains;
	bool             resumes = false;
	int              rc = drains_load(svc, tx, &drains);

	D_ASSERT(pool_map_target_nr(*map) == drains.nr);
	for (uint32_t id = 0; id < drains.nr && rc == 0; id++) {
		const struct pool_target *was = pool_map_target(svc->ps_map, id), *tgt = pool_map_target(*map, id);

		/* This also corrects what a leader of an earlier release has left. */
		if ((was->status & PO_ST_HAS_ALL) != 0)
			drains_set(&drains, id, was->status == PO_COMP_ST_DRAIN && (tgt->status & PO_ST_FAILED) != 0 && !tgt->held);
		resumes |= drains.interrupted[id] && tgt->status == PO_COMP_ST_UPIN;
	}
	if (resumes)
		rc = pool_map_edit(*map, resume_fn, &drains, &resumed);
	if (resumed != NULL) {
		pool_map_decref(*map);
		*map = resumed;
	}
	return drains_end(tx, &drains, rc);
}

MAY_YIELD int
pool_drains_cancel(struct pool_op *op)
{
	struct drains       drains;
	int                 rc = drains_load(op->svc, op->tx, &drains);
	struct pool_wanted  any = {.status = UINT32_MAX, .all = true};
	struct pool_tgt_ids ids = {.v = calloc(drains.nr, sizeof(*ids.v))};

	if (rc == 0)
		rc = ids.v == NULL ? -DER_NOMEM : pool_ids_collect(op->svc->ps_map, op->rpc->cr_input, any, &ids);
	for (uint32_t i = 0; i < ids.nr && rc == 0; i++)
		drains_set(&drains, ids.v[i], false);
	free(ids.v);
	return drains_end(op->tx, &drains, rc);
}
