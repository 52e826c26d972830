/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The widest class of erasure code on a target. The pool service knows how many replicas are wanted, but no classes. */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include "base/log.h"
#include "dtx/dtx_internal.h"
#include "placement/pl_class.h"
#include "platform/platform.h"

static int
widest_cb(const struct vos_iter_entry *ent, void *arg)
{
	daos_oclass_id_t *widest = arg, cid = daos_obj_id2class(ent->oid.id_pub);

	if (pl_class_is_wider(cid, *widest))
		*widest = cid;
	return 0;
}

/** Of the objects with erasure code that are here, the class with most cells, and a container that has it; OC_UNKNOWN: none. */
MAY_YIELD static int
widest_find(struct ds_pool_child *child, daos_oclass_id_t *ret_cid, uuid_t ret_cont)
{
	struct vos_iter_param param = {.epoch = DAOS_EPOCH_MAX, .all = true};
	struct dtx_ref        at = {0};
	int                   rc = 0;

	*ret_cid = OC_UNKNOWN;
	while (rc == 0 && dtx_next_cont(child, &at)) {
		daos_oclass_id_t before = *ret_cid;

		rc = vos_cont_open(child->spc_vos, at.cont, &param.cont);
		if (rc != 0) {
			rc = rc == -DER_NONEXIST ? 0 : rc;
			continue;
		}
		rc = vos_iterate(&param, VOS_ITER_OBJ, &(daos_anchor_t){0}, widest_cb, ret_cid);
		vos_cont_close(param.cont);
		if (*ret_cid != before)
			uuid_copy(ret_cont, at.cont);
	}
	return rc ?: vos_pool_sight(child->spc_vos);
}

/** It takes a look at each object, and queries of the pool may come at any rate: an answer is good for a hundred times its cost. */
MAY_YIELD uint32_t
dtx_target_widest(struct ds_pool_child *child)
{
	struct dtx_tgt  *tgt = child->spc_dtx;
	uint64_t         begun_ns = plat_now_ns();
	daos_oclass_id_t cid;
	uuid_t           cont;

	if (begun_ns < tgt->widest_until_ns)
		return tgt->widest;
	tgt->widest_until_ns = UINT64_MAX; /* nobody else looks meanwhile */
	if (widest_find(child, &cid, cont) == 0)
		tgt->widest = cid;
	tgt->widest_until_ns = begun_ns + 100 * (plat_now_ns() - begun_ns);
	return tgt->widest;
}

MAY_YIELD int
dtx_drain_check(struct ds_pool_child *child)
{
	struct pool_map *map = ds_pool_map_get(child->spc_pool);
	daos_oclass_id_t cid;
	uuid_t           cont;
	uint32_t         node_nr;
	char             name[MAX_OBJ_CLASS_NAME_LEN];
	int              rc;

	if (map == NULL)
		return -DER_AGAIN;
	node_nr = pool_map_nodes_with(map, PO_COMP_ST_UPIN | PO_COMP_ST_NEW);
	pool_map_decref(map);
	rc = widest_find(child, &cid, cont);
	if (rc != 0 || pl_class_cell_nr(cid) <= node_nr)
		return rc;
	(void)daos_oclass_id2name(cid, name);
	if (child->spc_dtx->drain_refused != child->spc_pool->sp_map_version)
		D_ERROR("pool " DF_UUID ": target %u cannot be drained: container " DF_UUID " has objects of class %s, "
			"and the %u remaining nodes are too few for them; extend the pool, or reintegrate this rank",
			DP_UUID(child->spc_pool->sp_uuid), child->spc_tgt_idx, DP_UUID(cont), name, node_nr);
	child->spc_dtx->drain_refused = child->spc_pool->sp_map_version;
	return -DER_NOSPACE;
}
