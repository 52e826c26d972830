/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Single values: the newest lies in the akey's record, older ones in a tree by epoch. (Reclaiming
 * may take the newest and leave older ones, which a snapshot sees and a punch hides from all
 * others.) And what an akey admits: one type, and one record size among what is visible.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "base/log.h"
#include "bio/bio.h"
#include "vos/vos_internal.h"
#include "vos/vos_pack.h"
#include "vos/vos_parcel.h"

const struct vos_sv_df *
vos_sv_find(const struct vos_pool *pool, struct vos_key_df *akey, const struct vos_view *view)
{
	struct vos_btree	tree = vos_sv_tree(pool, &akey->sv);
	const struct vos_sv_df *sv = &akey->sv.cur;

	if (sv->epoch > view->epoch || sv->epoch == 0)
		sv = vos_btree_probe(&tree, VOS_BTREE_LE, &view->epoch, NULL);
	while (sv != NULL && vos_rollbacks_hide(view->rollbacks, view->epoch, sv->epoch)) {
		daos_epoch_t shown = vos_rollbacks_shown(view->rollbacks, view->epoch, sv->epoch);

		sv = vos_btree_probe(&tree, VOS_BTREE_LE, &shown, NULL);
	}
	if (sv == NULL || sv->epoch == 0 || vos_media_is(sv->flags, VOS_MEDIA_HOLE))
		return NULL;
	return vos_ver_after((struct vos_ver){sv->epoch, sv->seq}, view->punch) ? sv : NULL;
}

static int
sv_free(struct vos_pool *pool, const struct vos_sv_df *sv)
{
	pool->space.tx_bytes -= vos_media_bytes(pool->umem, sv->flags, sv->addr, sv->bytes);
	if (vos_media_is(sv->flags, VOS_MEDIA_HEAP))
		return umem_free(pool->umem, sv->addr);
	if (sv->flags & VOS_EXT_PACKED)
		return vos_pack_free(&pool->space, sv->addr, sv->bytes);
	if (vos_media_is(sv->flags, VOS_MEDIA_DATA))
		return vos_blocks_free(&pool->space, sv->addr / BIO_BLOCK_BYTES,
				       align_up(sv->bytes, BIO_BLOCK_BYTES) / BIO_BLOCK_BYTES);
	return vos_media_is(sv->flags, VOS_MEDIA_PARCEL) ? vos_parcel_unref(&pool->space, sv->addr) : 0;
}

static int
sv_hist_insert(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_sv_df *sv)
{
	struct vos_btree  tree = vos_sv_tree(pool, &akey->sv);
	struct vos_sv_df *same = vos_btree_find(&tree, &sv->epoch);
	struct vos_sv_df  old;
	int		  rc;

	if (same == NULL)
		return vos_btree_insert(&tree, &sv->epoch, sv);
	old = *same;
	rc = vos_btree_touch(&tree, same);
	if (rc != 0)
		return rc;
	*same = *sv;
	return sv_free(pool, &old);
}

/** Aggregation can reclaim the newest value, and keep older ones for snapshots. A copied value may be older than those. */
static bool
sv_belongs_in_hist(struct vos_pool *pool, struct vos_key_df *akey, uint64_t epoch)
{
	struct vos_btree tree;

	if (akey->sv.cur.epoch != 0 || akey->sv.hist.nr == 0)
		return epoch < akey->sv.cur.epoch;
	tree = vos_sv_tree(pool, &akey->sv);
	return vos_btree_probe(&tree, VOS_BTREE_GE, &epoch, NULL) != NULL;
}

int
vos_sv_insert(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_sv_df *sv)
{
	struct vos_sv_df old = akey->sv.cur;
	int		 rc;

	D_ASSERT(sv->epoch > 0 && (sv->bytes == 0) == vos_media_is(sv->flags, VOS_MEDIA_HOLE));
	pool->space.tx_bytes += vos_media_bytes(pool->umem, sv->flags, sv->addr, sv->bytes);
	if (sv_belongs_in_hist(pool, akey, sv->epoch))
		return sv_hist_insert(pool, akey, sv);
	rc = umem_tx_add(pool->umem, &akey->sv.cur, sizeof(akey->sv.cur));
	if (rc != 0)
		return rc;
	akey->sv.cur = *sv;
	if (old.epoch == 0)
		return 0;
	return old.epoch == sv->epoch ? sv_free(pool, &old) : sv_hist_insert(pool, akey, &old);
}

int
vos_sv_repoint(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_ext *x, uint64_t addr, uint32_t flags)
{
	struct vos_btree  tree = vos_sv_tree(pool, &akey->sv);
	struct vos_sv_df *sv = akey->sv.cur.epoch == x->epoch ? &akey->sv.cur : vos_btree_find(&tree, &x->epoch);
	int               rc;

	if (sv == NULL || sv->addr != x->addr || sv->flags != x->flags)
		return -DER_NONEXIST;
	rc = umem_tx_add(pool->umem, sv, sizeof(*sv));
	if (rc == 0) {
		sv->addr = addr;
		sv->flags = flags;
	}
	return rc;
}

static int
sv_hist_delete(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_sv_df *sv)
{
	struct vos_btree tree = vos_sv_tree(pool, &akey->sv);
	struct vos_sv_df old = *sv;
	int		 rc;

	rc = vos_btree_delete(&tree, &old.epoch);
	return rc != 0 ? rc : sv_free(pool, &old);
}

static int
sv_cur_delete(struct vos_pool *pool, struct vos_key_df *akey)
{
	struct vos_sv_df old = akey->sv.cur;
	int		 rc;

	rc = umem_tx_add(pool->umem, &akey->sv.cur, sizeof(akey->sv.cur));
	if (rc != 0)
		return rc;
	akey->sv.cur = (struct vos_sv_df){0};
	return sv_free(pool, &old);
}

/** The newest of the older ones becomes the newest. */
static int
sv_cur_restore(struct vos_pool *pool, struct vos_key_df *akey)
{
	struct vos_btree  tree = vos_sv_tree(pool, &akey->sv);
	struct vos_sv_df *sv = vos_btree_probe(&tree, VOS_BTREE_LAST, NULL, NULL);
	struct vos_sv_df  newest;
	int               rc;

	if (sv == NULL)
		return 0;
	newest = *sv;
	rc = vos_btree_delete(&tree, &newest.epoch);
	if (rc == 0)
		rc = umem_tx_add(pool->umem, &akey->sv.cur, sizeof(akey->sv.cur));
	if (rc == 0)
		akey->sv.cur = newest;
	return rc;
}

/** Removes the values of abandoned epochs. It ends with the newest one, which a concurrent write may move into the tree. */
static int
sv_abandon(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_readers *readers, struct vos_sv_pos *pos,
	   uint32_t *credits)
{
	struct vos_btree  tree = vos_sv_tree(pool, &akey->sv);
	struct vos_sv_df *sv;
	int               rc = 0;

	while (rc == 0 && readers->abandoned.nr > 0 && (sv = vos_btree_probe(&tree, VOS_BTREE_GE, &pos->epoch, NULL)) != NULL) {
		if (*credits == 0)
			return 0;
		(*credits)--;
		pos->epoch = sv->epoch + 1;
		if (vos_readers_abandon(readers, sv->epoch))
			rc = sv_hist_delete(pool, akey, sv);
	}
	*pos = (struct vos_sv_pos){.phase = VOS_SV_RECLAIM};
	if (rc != 0 || !vos_readers_abandon(readers, akey->sv.cur.epoch))
		return rc;
	rc = sv_cur_delete(pool, akey);
	return rc != 0 ? rc : sv_cur_restore(pool, akey);
}

/** Must @sv stay, which ends at @death? A hole is needed only to hide an older value that stays, which @older tells. */
static bool
sv_needed(const struct vos_sv_df *sv, uint64_t death, const struct vos_readers *readers, bool older)
{
	if (sv->epoch > readers->epoch)
		return true;
	return (older || !vos_media_is(sv->flags, VOS_MEDIA_HOLE)) &&
	       vos_readers_see(readers, (struct vos_ver){sv->epoch, sv->seq}, death);
}

int
vos_sv_reclaim(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_readers *readers,
	       struct vos_sv_pos *pos, uint32_t *credits)
{
	struct vos_btree     tree = vos_sv_tree(pool, &akey->sv);
	struct vos_sv_df    *cur = &akey->sv.cur;
	struct vos_btree_cur at;
	struct vos_sv_df    *sv;
	struct vos_sv_df    *next;
	int		     rc = 0;

	if (pos->phase == VOS_SV_ABANDON)
		rc = sv_abandon(pool, akey, readers, pos, credits);
	for (; *credits > 0 && rc == 0; (*credits)--) {
		sv = vos_btree_probe(&tree, VOS_BTREE_GE, &pos->epoch, &at);
		if (sv == NULL)
			break;
		next = vos_btree_next(&tree, &at);
		pos->epoch = sv->epoch + 1;
		if (sv_needed(sv,
			      next != NULL	? next->epoch
			      : cur->epoch != 0 ? cur->epoch
						: UINT64_MAX,
			      readers, pos->older))
			pos->older = true;
		else
			rc = sv_hist_delete(pool, akey, sv);
	}
	if (rc != 0 || *credits == 0)
		return rc;
	pos->phase = VOS_SV_DONE;
	if (cur->epoch != 0 && !sv_needed(cur, UINT64_MAX, readers, pos->older))
		rc = sv_cur_delete(pool, akey);
	return rc;
}

int
vos_sv_drain(struct vos_pool *pool, struct vos_key_df *akey, uint32_t *credits)
{
	struct vos_btree tree = vos_sv_tree(pool, &akey->sv);
	int		 rc = 0;

	for (; *credits > 0 && rc == 0 && !vos_akey_is_empty(akey); (*credits)--) {
		struct vos_sv_df *sv = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, NULL);

		rc = sv != NULL ? sv_hist_delete(pool, akey, sv) : sv_cur_delete(pool, akey);
	}
	return rc;
}

int
vos_sv_discard(struct vos_pool *pool, struct vos_key_df *akey, uint64_t lo, uint64_t hi,
	       uint32_t *credits, bool *ret_done)
{
	struct vos_btree tree = vos_sv_tree(pool, &akey->sv);
	int		 rc = 0;

	*ret_done = false;
	for (; rc == 0 && *credits > 0; (*credits)--) {
		const struct vos_sv_df *cur = &akey->sv.cur;
		struct vos_sv_df       *sv = vos_btree_probe(&tree, VOS_BTREE_GE, &lo, NULL);

		if (sv != NULL && sv->epoch <= hi) {
			rc = sv_hist_delete(pool, akey, sv);
		} else if (cur->epoch != 0 && cur->epoch >= lo && cur->epoch <= hi) {
			rc = sv_cur_delete(pool, akey);
			if (rc == 0)
				rc = sv_cur_restore(pool, akey);
		} else {
			*ret_done = true;
			return 0;
		}
	}
	return rc;
}

bool
vos_akey_is_empty(const struct vos_key_df *akey)
{
	switch (akey->type) {
	case VOS_AKEY_SINGLE:
		return akey->sv.cur.epoch == 0 && akey->sv.hist.nr == 0;
	case VOS_AKEY_ARRAY:
		return vos_evt_is_empty(&akey->evt);
	default:
		return true;
	}
}

/** Errors: INVAL the newest reader sees records of another size in the array | NOMEM */
static int
rsize_check(struct vos_cont *cont, struct vos_key_df *akey, struct vos_ver punch, uint64_t rsize)
{
	struct vos_evt      evt = vos_akey_evt(cont->pool, akey);
	struct vos_view     view = vos_view_of(cont, DAOS_EPOCH_MAX, punch);
	struct vos_ext      first;
	struct vos_ext_list list = {.exts = &first, .cap = 1, .borrowed = true};
	int                 rc = vos_evt_fetch(&evt, &view, 0, UINT64_MAX, 1, &list, NULL);

	if (rc == 0 && list.nr > 0 && list.exts[0].rsize != rsize)
		rc = -DER_INVAL;
	vos_ext_list_fini(&list);
	return rc;
}

bool
vos_akey_suits(const struct vos_key_df *akey, const daos_iod_t *iod)
{
	return akey->type == VOS_AKEY_NONE ||
	       akey->type == (iod->iod_type == DAOS_IOD_SINGLE ? VOS_AKEY_SINGLE : VOS_AKEY_ARRAY);
}

int
vos_akey_check(struct vos_cont *cont, struct vos_key_df *akey, const daos_iod_t *iod, struct vos_ver punch)
{
	if (!vos_akey_suits(akey, iod))
		return -DER_NO_PERM;
	if (iod->iod_type != DAOS_IOD_ARRAY || iod->iod_size == 0 || akey->rsize == 0)
		return 0;
	/* After a rollback, the size that was written last may be a hidden one. */
	return akey->rsize == iod->iod_size && cont->timeline.rollbacks.nr == 0 ? 0 : rsize_check(cont, akey, punch, iod->iod_size);
}

int
vos_akey_admit(struct vos_pool *pool, struct vos_key_df *akey, const daos_iod_t *iod)
{
	uint8_t type = iod->iod_type == DAOS_IOD_SINGLE ? VOS_AKEY_SINGLE : VOS_AKEY_ARRAY;
	int     rc;

	if (akey->type == type &&
	    (type == VOS_AKEY_SINGLE || iod->iod_size == 0 || akey->rsize == iod->iod_size))
		return 0;
	if (!vos_akey_suits(akey, iod))
		return -DER_NO_PERM;
	rc = umem_tx_add(pool->umem, &akey->rsize, sizeof(akey->rsize) + 8);
	if (rc != 0)
		return rc;
	akey->type = type;
	if (type == VOS_AKEY_ARRAY && iod->iod_size != 0)
		akey->rsize = iod->iod_size;
	return 0;
}
