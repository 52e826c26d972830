/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The conditions of updates and fetches (DAOS_COND_*, VOS_UPDATE_AT_END, VOS_UPDATE_BEYOND). They are
 * checked when an operation begins, so that no data moves in vain, and for an update again where
 * nothing can come between the check and the change.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "base/log.h"
#include "vos/vos_cond.h"
#include "vos/vos_dtx_depend.h"
#include "vos/vos_internal.h"
#include "vos/vos_lost_int.h"

/* ---- writing at the end of an array: of several writers who saw the same end one succeeds, the others look again ---- */

/** Where the array of @iod ends in @dkey, whatever the epoch: who writes at the end must see all
 * that is there. */
static int
array_end(struct vos_cont *cont, const struct vos_cond *cond, struct vos_key_df *dkey,
	  const daos_iod_t *iod, struct vos_ver punch, uint64_t *ret_end)
{
	struct vos_view      view = vos_view_of(cont, DAOS_EPOCH_MAX, punch);
	struct vos_ext_list  list = {0};
	struct vos_key_probe probe;
	struct vos_key_df   *akey;
	struct vos_evt       evt;
	int                  rc;

	*ret_end = 0;
	rc = vos_key_probe_init(&probe, vos_akey_kind(cond->oid), &iod->iod_name);
	akey = rc == 0 ? vos_key_find(cont->pool, &dkey->akeys, &probe) : NULL;
	if (akey == NULL || akey->type != VOS_AKEY_ARRAY || !vos_inc_enter(cont, &akey->inc, DAOS_EPOCH_MAX, &view.punch))
		return rc;
	evt = vos_akey_evt(cont->pool, akey);
	rc = vos_evt_fetch_rev(&evt, &view, 0, UINT64_MAX, 1, &list, NULL);
	if (rc == 0 && list.nr > 0)
		*ret_end = list.exts[0].hi;
	vos_ext_list_fini(&list);
	return rc;
}

static int
ends_check(struct vos_cont *cont, const struct vos_cond *cond)
{
	struct vos_obj_df   *obj = vos_obj_find(cont->pool, cont->df, &cond->oid);
	struct vos_ver       punch = VOS_VER_NONE;
	struct vos_key_df   *dkey = NULL;
	struct vos_key_probe probe;
	unsigned             i;
	int                  rc;

	if (UNLIKELY(cont->dtx != NULL)) {
		rc = vos_dtx_query_check(cont, cond->oid, DAOS_GET_RECX | DAOS_GET_MAX,
					 DAOS_EPOCH_MAX, cond->dkey);
		if (rc != 0)
			return rc;
	}
	rc = vos_key_probe_init(&probe, vos_dkey_kind(cond->oid), cond->dkey);
	if (rc == 0 && obj != NULL && vos_inc_enter(cont, &obj->inc, DAOS_EPOCH_MAX, &punch))
		dkey = vos_key_find(cont->pool, &obj->dkeys, &probe);
	if (dkey != NULL && !vos_inc_enter(cont, &dkey->inc, DAOS_EPOCH_MAX, &punch))
		dkey = NULL;
	for (i = 0; rc == 0 && i < cond->nr; i++) {
		const daos_iod_t *iod = &cond->iods[i];
		uint64_t          end = 0;

		if (iod->iod_type != DAOS_IOD_ARRAY || iod->iod_nr == 0)
			continue;
		if (dkey != NULL)
			rc = array_end(cont, cond, dkey, iod, punch, &end);
		if (rc == 0 && end > iod->iod_recxs[0].rx_idx)
			rc = -DER_EXIST;
		else if (rc == 0 && end < iod->iod_recxs[0].rx_idx &&
			 (cond->flags & VOS_UPDATE_AT_END))
			rc = -DER_NONEXIST;
	}
	return rc;
}

/* ---- keys that must exist, or must not ---- */

static int
cond_verdict(uint64_t flags, uint64_t insert, uint64_t must_exist, bool exists)
{
	if ((flags & insert) && exists)
		return -DER_EXIST;
	if ((flags & must_exist) && !exists)
		return -DER_NONEXIST;
	return 0;
}

static int
akeys_check(struct vos_cont *cont, const struct vos_cond *cond, struct vos_key_df *dkey,
	    struct vos_ver punch)
{
	unsigned i;
	int      rc;

	for (i = 0; i < cond->nr; i++) {
		uint64_t             flags = vos_cond_akey_flags(cond, i);
		struct vos_key_probe probe;
		struct vos_key_df   *akey = NULL;

		if ((flags & VOS_COND_AKEY) == 0)
			continue;
		rc = vos_key_probe_init(&probe, vos_akey_kind(cond->oid), &cond->iods[i].iod_name);
		if (rc != 0)
			return rc;
		if (dkey != NULL)
			akey = vos_key_find(cont->pool, &dkey->akeys, &probe);
		if (akey != NULL && (flags & DAOS_COND_AKEY_FETCH) && !vos_akey_suits(akey, &cond->iods[i]))
			akey = NULL; /* a fetch would find nothing */
		rc = cond_verdict(flags, DAOS_COND_AKEY_INSERT, DAOS_COND_AKEY_UPDATE | DAOS_COND_AKEY_FETCH,
				  akey != NULL && vos_akey_visible(cont, akey, cond->epoch, punch));
		if (rc != 0)
			return rc;
	}
	return 0;
}

int
vos_cond_ask(struct vos_cont *cont, const struct vos_cond *cond)
{
	struct vos_pool     *pool = cont->pool;
	struct vos_ver       punch = VOS_VER_NONE;
	struct vos_key_df   *dkey = NULL;
	struct vos_obj_df   *obj;
	struct vos_key_probe probe;
	int                  rc;

	if (vos_has_lost(pool) && vos_lost_check_conds(cont, cond) != 0)
		return -DER_IO;
	if (cond->flags & (VOS_UPDATE_AT_END | VOS_UPDATE_BEYOND))
		return ends_check(cont, cond);
	rc = vos_key_probe_init(&probe, vos_dkey_kind(cond->oid), cond->dkey);
	if (rc != 0)
		return rc;
	obj = vos_obj_find(pool, cont->df, &cond->oid);
	if (obj != NULL) {
		(void)vos_inc_enter(cont, &obj->inc, cond->epoch, &punch);
		dkey = vos_key_find(pool, &obj->dkeys, &probe);
	}
	if (cond->flags & VOS_COND_DKEY) {
		rc = cond_verdict(cond->flags, DAOS_COND_DKEY_INSERT, DAOS_COND_DKEY_UPDATE | DAOS_COND_DKEY_FETCH,
				  dkey != NULL && vos_dkey_visible(cont, dkey, cond->epoch, punch));
		if (rc != 0)
			return rc;
	}
	if (dkey != NULL)
		(void)vos_inc_enter(cont, &dkey->inc, cond->epoch, &punch);
	return akeys_check(cont, cond, dkey, punch);
}
