/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Pools of the released format 3. Format 4 has a larger root, which says how late the newest epoch in the pool is. Older
 * pools don't know: all objects are looked at once, and root and version change in one transaction, so that a crash
 * leaves either format.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <string.h>
#include "base/log.h"
#include "vos/vos_dtx_rec.h"

static daos_epoch_t
objs_epoch_max(const struct vos_pool *pool, struct vos_cont_df *cont)
{
	struct vos_btree       tree = vos_obj_tree(pool, cont);
	struct vos_btree_cur   cur;
	struct vos_obj_ent_df *ent;
	daos_epoch_t           epoch = 0;

	for (ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL; ent = vos_btree_next(&tree, &cur)) {
		uint32_t                 scope = umem_scope_begin(pool->umem);
		const struct vos_obj_df *obj = umem_ptr(pool->umem, ent->obj);

		epoch = MAX_OF(epoch, obj->inc.change_epoch);
		epoch = MAX_OF(epoch, vos_inc_punch_last(pool->umem, &obj->inc).epoch);
		umem_scope_end(pool->umem, scope);
	}
	return epoch;
}

/** Of committed transactions, and of prepared ones, which no object shows. */
static daos_epoch_t
dtxs_epoch_max(const struct vos_pool *pool, struct vos_cont_df *cont)
{
	struct vos_btree       committed = vos_dtx_committed_tree(pool, cont);
	struct vos_btree       prepared = vos_dtx_prepared_tree(pool, cont);
	struct vos_btree_cur   cur;
	struct vos_dtx_ent_df *ent;
	daos_epoch_t           epoch = 0;

	for (ent = vos_btree_probe(&committed, VOS_BTREE_FIRST, NULL, &cur); ent != NULL;
	     ent = vos_btree_next(&committed, &cur))
		epoch = MAX_OF(epoch, ent->value);
	for (ent = vos_btree_probe(&prepared, VOS_BTREE_FIRST, NULL, &cur); ent != NULL;
	     ent = vos_btree_next(&prepared, &cur)) {
		const struct vos_dtx_df *rec = umem_ptr(pool->umem, ent->value);

		epoch = MAX_OF(epoch, rec->epoch);
	}
	return epoch;
}

static daos_epoch_t
pool_epoch_max(const struct vos_pool *pool)
{
	struct vos_btree        tree = vos_cont_tree(pool);
	struct vos_btree_cur    cur;
	struct vos_cont_ent_df *ent;
	daos_epoch_t            epoch = 0;

	for (ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL; ent = vos_btree_next(&tree, &cur)) {
		struct vos_cont_df *cont = umem_ptr(pool->umem, ent->cont);

		epoch = MAX_OF(epoch, cont->floor);
		epoch = MAX_OF(epoch, objs_epoch_max(pool, cont));
		epoch = MAX_OF(epoch, dtxs_epoch_max(pool, cont));
	}
	return epoch;
}

static int
root_convert(struct vos_pool *pool, daos_epoch_t epoch)
{
	int rc = umem_root_grow(pool->umem, sizeof(struct vos_pool_df));

	if (rc != 0)
		return rc;
	pool->df = umem_ptr(pool->umem, umem_root(pool->umem));
	umem_pin(pool->umem, pool->df, sizeof(*pool->df));
	pool->df->version = VOS_POOL_VERSION;
	pool->df->epoch_max = epoch;
	return 0;
}

MAY_YIELD int
vos_pool_upgrade(struct vos_pool *pool)
{
	daos_epoch_t epoch = pool_epoch_max(pool);
	int          rc;

	vos_tx_begin(pool);
	rc = vos_tx_end(pool, NULL, root_convert(pool, epoch));
	pool->df = umem_ptr(pool->umem, umem_root(pool->umem));
	if (rc == 0)
		D_NOTE("pool " DF_UUID ": converted from format %u to %u\n", DP_UUID(pool->uuid), VOS_POOL_VERSION_RELEASED,
		       VOS_POOL_VERSION);
	else
		D_ERROR("pool " DF_UUID ": format %u can't be converted: " DF_RC "; the pool is unchanged\n", DP_UUID(pool->uuid),
			VOS_POOL_VERSION_RELEASED, DP_RC(rc));
	return rc;
}

MAY_YIELD int
vos_pool_enlarge_root(struct vos_pool *pool)
{
	int rc;

	if (umem_root_bytes(pool->umem) >= sizeof(struct vos_root_df) ||
	    vos_space_admit(pool, sizeof(struct vos_root_df), 0, false) != 0)
		return 0;
	vos_tx_begin(pool);
	rc = vos_tx_end(pool, NULL, umem_root_grow(pool->umem, sizeof(struct vos_root_df)));
	if (rc == 0)
		rc = umem_keep(pool->umem, umem_root(pool->umem), umem_root_bytes(pool->umem));
	if (rc == 0)
		pool->df = umem_ptr(pool->umem, umem_root(pool->umem));
	return rc == -DER_NOSPACE ? 0 : rc;
}
