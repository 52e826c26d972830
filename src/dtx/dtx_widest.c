/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The widest class of erasure code on a target. The pool service knows how many replicas are wanted, but no classes. */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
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

static int
widths_add(struct dtx_widths *widths, const uuid_t cont, daos_oclass_id_t cid)
{
	struct dtx_width *grown = realloc(widths->v, (widths->nr + 1) * sizeof(*grown));

	if (grown == NULL)
		return -DER_NOMEM;
	widths->v = grown;
	uuid_copy(grown[widths->nr].cont, cont);
	grown[widths->nr++].cid = cid;
	return 0;
}

/** The caller frees ret_widths->v, also after an error. */
MAY_YIELD static int
widths_find(struct ds_pool_child *child, struct dtx_widths *ret_widths)
{
	struct vos_iter_param param = {.epoch = DAOS_EPOCH_MAX, .all = true};
	struct dtx_ref        at = {0};
	int                   rc = 0;

	*ret_widths = (struct dtx_widths){0};
	while (rc == 0 && dtx_next_cont(child, &at)) {
		daos_oclass_id_t cid = OC_UNKNOWN;

		rc = vos_cont_open(child->spc_vos, at.cont, &param.cont);
		if (rc != 0) {
			rc = rc == -DER_NONEXIST ? 0 : rc;
			continue;
		}
		rc = vos_iterate(&param, VOS_ITER_OBJ, &(daos_anchor_t){0}, widest_cb, &cid);
		vos_cont_close(param.cont);
		if (rc == 0 && cid != OC_UNKNOWN)
			rc = widths_add(ret_widths, at.cont, cid);
	}
	return rc ?: vos_pool_sight(child->spc_vos);
}

/** The entry of @cont, or the widest of all if @cont is null. Its class is OC_UNKNOWN if there is none. */
static struct dtx_width
widest_of(const struct dtx_widths *widths, const uuid_t cont)
{
	struct dtx_width widest = {.cid = OC_UNKNOWN};

	for (uint32_t i = 0; i < widths->nr; i++)
		if ((uuid_is_null(cont) || uuid_compare(cont, widths->v[i].cont) == 0) &&
		    pl_class_is_wider(widths->v[i].cid, widest.cid))
			widest = widths->v[i];
	return widest;
}

/** It takes a look at each object, and queries of the pool may come at any rate: an answer is good for a hundred times its cost. */
MAY_YIELD uint32_t
dtx_target_widest(struct ds_pool_child *child, const uuid_t cont)
{
	struct dtx_tgt   *tgt = child->spc_dtx;
	uint64_t          begun_ns = plat_now_ns();
	struct dtx_widths found;

	if (begun_ns < tgt->widest_until_ns)
		return widest_of(&tgt->widths, cont).cid;
	tgt->widest_until_ns = UINT64_MAX; /* nobody else looks meanwhile */
	if (widths_find(child, &found) == 0) {
		free(tgt->widths.v);
		tgt->widths = found;
	} else {
		free(found.v);
	}
	tgt->widest_until_ns = begun_ns + 100 * (plat_now_ns() - begun_ns);
	return widest_of(&tgt->widths, cont).cid;
}

MAY_YIELD int
dtx_drain_check(struct ds_pool_child *child)
{
	struct pool_map *map = ds_pool_map_get(child->spc_pool);
	struct dtx_widths widths;
	struct dtx_width  widest;
	uint32_t         node_nr;
	char             name[MAX_OBJ_CLASS_NAME_LEN];
	int              rc;

	if (map == NULL)
		return -DER_AGAIN;
	node_nr = pool_map_nodes_with(map, PO_COMP_ST_UPIN | PO_COMP_ST_NEW);
	pool_map_decref(map);
	rc = widths_find(child, &widths);
	widest = widest_of(&widths, (uuid_t){0});
	free(widths.v);
	if (rc != 0 || pl_class_cell_nr(widest.cid) <= node_nr)
		return rc;
	(void)daos_oclass_id2name(widest.cid, name);
	if (child->spc_dtx->drain_refused != child->spc_pool->sp_map_version)
		D_ERROR("pool " DF_UUID ": target %u cannot be drained: container " DF_UUID " has objects of class %s, "
			"and the %u remaining nodes are too few for them; extend the pool, or reintegrate this rank",
			DP_UUID(child->spc_pool->sp_uuid), child->spc_tgt_idx, DP_UUID(widest.cont), name, node_nr);
	child->spc_dtx->drain_refused = child->spc_pool->sp_map_version;
	return -DER_NOSPACE;
}
