/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "vos/vos_lifetime.h"

#include "vos/vos_change_index.h"
#include "vos/vos_evtree_int.h"
#include "vos/vos_internal.h"

/** The records that exist. The others are NULL. */
struct path {
	struct vos_obj_df *obj;
	struct vos_key_df *dkey, *akey;
};

static struct path
path_find(struct vos_cont *cont, daos_unit_oid_t oid, const daos_key_t *dkey, const daos_key_t *akey)
{
	struct path          path = {.obj = vos_obj_find(cont->pool, cont->df, &oid)};
	struct vos_key_probe probe;

	if (path.obj != NULL && vos_key_probe_init(&probe, vos_dkey_kind(oid), dkey) == 0)
		path.dkey = vos_key_find(cont->pool, &path.obj->dkeys, &probe);
	if (path.dkey != NULL && akey != NULL && vos_key_probe_init(&probe, vos_akey_kind(oid), akey) == 0)
		path.akey = vos_key_find(cont->pool, &path.dkey->akeys, &probe);
	return path;
}

static struct vos_key_df *
array_find(struct vos_cont *cont, const struct vos_wanted *extent)
{
	struct vos_key_df *key = path_find(cont, extent->oid, &extent->dkey, &extent->iod.iod_name).akey;

	return key != NULL && key->type == VOS_AKEY_ARRAY ? key : NULL;
}

MAY_YIELD int
vos_extent_find_alive(struct vos_cont *cont, const struct vos_wanted *extent, daos_epoch_t epoch, daos_recx_t *ret_part)
{
	const daos_recx_t  *recx = extent->iod.iod_recxs;
	struct vos_ext_list alive = {0};
	int                 rc = vos_aim_warm(cont, &(struct vos_aim){extent->oid, &extent->dkey, 1, &extent->iod});
	struct vos_key_df  *akey = rc == 0 ? array_find(cont, extent) : NULL;

	*ret_part = (daos_recx_t){0};
	if (akey != NULL) {
		struct vos_evt evt = vos_akey_evt(cont->pool, akey);

		rc = vos_evt_fetch(&evt, &(struct vos_view){.epoch = epoch}, recx->rx_idx, recx->rx_idx + recx->rx_nr, UINT32_MAX,
				   &alive, NULL);
	}
	for (uint32_t i = 0; i < alive.nr && ret_part->rx_nr == 0; i++)
		if (alive.exts[i].epoch == extent->written)
			*ret_part = (daos_recx_t){alive.exts[i].lo, alive.exts[i].hi - alive.exts[i].lo};
	vos_ext_list_fini(&alive);
	return vos_sighted(cont->pool, rc);
}

static int
collect_cb(const struct vos_ext *ext, void *list)
{
	return vos_ext_list_add(list, ext);
}

MAY_YIELD int
vos_extent_revive(struct vos_cont *cont, const struct vos_wanted *extent)
{
	const daos_recx_t  *recx = extent->iod.iod_recxs;
	struct vos_ext_list past = {0};
	struct vos_evt      evt;
	int                 rc = vos_aim_warm(cont, &(struct vos_aim){extent->oid, &extent->dkey, 1, &extent->iod});
	struct vos_key_df  *akey = rc == 0 ? array_find(cont, extent) : NULL;

	if (akey == NULL)
		return vos_sighted(cont->pool, rc);
	evt = vos_akey_evt(cont->pool, akey);
	vos_tx_begin(cont->pool);
	rc = evt_hist_scan(&evt, recx->rx_idx, recx->rx_idx + recx->rx_nr, extent->written, collect_cb, &past);
	for (uint32_t i = 0; i < past.nr && rc == 0; i++)
		if (past.exts[i].epoch == extent->written)
			rc = evt_revive(&evt, &(struct vos_readers){0}, &past.exts[i]);
	vos_ext_list_fini(&past);
	return vos_tx_end(cont->pool, cont->df, rc);
}

MAY_YIELD int
vos_extent_discard(struct vos_cont *cont, const struct vos_wanted *extent, uint32_t code)
{
	const daos_recx_t *recx = extent->iod.iod_recxs;
	struct vos_ext     part = {.lo = recx->rx_idx, .hi = recx->rx_idx + recx->rx_nr, .epoch = extent->written};
	struct vos_evt     evt;
	int                rc = vos_aim_warm(cont, &(struct vos_aim){extent->oid, &extent->dkey, 1, &extent->iod});
	struct vos_key_df *akey = rc == 0 ? array_find(cont, extent) : NULL;

	if (akey == NULL)
		return vos_sighted(cont->pool, rc);
	part.rsize = (uint32_t)extent->iod.iod_size;
	evt = vos_akey_evt(cont->pool, akey);
	vos_tx_begin(cont->pool);
	return vos_tx_end(cont->pool, cont->df, evt_discard_part(&evt, &part, code));
}

/** As a quiet write would. */
static int
path_touch(struct vos_cont *cont, const struct path *path, daos_epoch_t epoch)
{
	struct umem   *umem = cont->pool->umem;
	struct vos_ver ver;
	int            rc = vos_tx_ver(cont, epoch, &ver);

	rc = rc ?: vos_inc_touch_quiet(umem, &path->obj->inc, ver);
	rc = rc ?: vos_change_note(cont, &path->obj->oid, path->dkey, ver);
	rc = rc ?: vos_inc_touch(umem, &path->dkey->inc, ver);
	return rc != 0 || path->akey == NULL ? rc : vos_inc_touch(umem, &path->akey->inc, ver);
}

MAY_YIELD int
vos_key_note_change(struct vos_cont *cont, daos_unit_oid_t oid, const daos_key_t *dkey, const daos_key_t *akey, daos_epoch_t epoch)
{
	int                rc = vos_aim_warm(cont, &(struct vos_aim){oid, dkey, akey != NULL, .akeys = akey});
	struct path        path = rc == 0 ? path_find(cont, oid, dkey, akey) : (struct path){0};
	struct vos_key_df *key = akey != NULL ? path.akey : path.dkey;

	if (key == NULL || key->inc.change_epoch >= epoch)
		return vos_sighted(cont->pool, rc);
	vos_tx_begin(cont->pool);
	return vos_tx_end_if(cont->pool, cont->df, path_touch(cont, &path, epoch), false);
}

daos_epoch_t
vos_cont_floor(const struct vos_cont *cont)
{
	return cont->df->floor;
}

daos_epoch_t
vos_cont_first_reader(const struct vos_cont *cont, daos_epoch_t epoch, daos_epoch_t floor)
{
	daos_epoch_t first = MIN_OF(floor, vos_moments_first(&cont->timeline.kept, epoch));

	for (uint32_t i = 0; i < cont->snap_nr; i++)
		if (cont->snaps[i] >= epoch)
			first = MIN_OF(first, cont->snaps[i]);
	return cont->timeline.rollbacks.nr > 0 ? epoch : first;
}

daos_epoch_t
vos_cont_unhidden_end(const struct vos_cont *cont, daos_epoch_t from, daos_epoch_t end)
{
	const struct vos_rollbacks *rollbacks = &cont->timeline.rollbacks;

	for (uint32_t i = rollbacks->nr; i > 0 && rollbacks->v[i - 1].at >= from; i--)
		end = MIN_OF(end, rollbacks->v[i - 1].to + 1);
	return MAX_OF(from, end);
}

void
vos_cont_keep_epochs(struct vos_cont *cont, daos_epoch_t epoch)
{
	cont->keeps_before = epoch;
}
