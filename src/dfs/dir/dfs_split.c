/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/dir/dfs_split.h"

#include <daos_damage.h>
#include <endian.h>
#include <stdio.h>

#include "client/client_layout.h"
#include "dfs/dfs_feature.h"
#include "dfs/names/dfs_record.h"
#include "object/client/obj_client.h"
#include "placement/pl_class.h"

#define SPLIT_TRY_NR 3u /* Each try lists the head, and only one is needed while the leader pauses the other clients. */
#define PAGE_NR      4096u

int
dfs_holder_open(daos_handle_t coh, daos_obj_id_t oid, unsigned int mode, daos_handle_t *ret_oh)
{
	int rc = daos_obj_open(coh, oid, mode, ret_oh, NULL);

	if (rc == 0 && obj_split_is_head(oid))
		dc_obj_follow_split(client_current(), *ret_oh);
	if (rc == 0 && mode == DAOS_OO_RO && client_cont_losses(coh).salvages)
		(void)daos_obj_salvage(*ret_oh);
	return rc;
}

bool
dfs_wants_sorted_split(daos_handle_t coh, enum daos_otype_t root_type)
{
	return root_type == DAOS_OT_DKEY_LEXICAL && dc_obj_target_nr(client_current(), coh) >= DFS_SPLIT_TARGET_NR_MIN;
}

int
dfs_dir_make_head(dfs_t *dfs, daos_obj_id_t *oid)
{
	enum dfs_feature feature = daos_is_dkey_lexical(*oid) ? DFS_FEATURE_SORTED_SPLIT : DFS_FEATURE_SPLIT;
	struct pl_class  head;
	daos_oclass_id_t tail_cid;
	int              rc;

	if (!dfs_has_feature(dfs, feature) || oid->lo > UINT32_MAX ||
	    dc_obj_target_nr(client_current(), dfs->coh) < DFS_SPLIT_TARGET_NR_MIN)
		return 0;
	if (pl_class_find(daos_obj_id2class(*oid), &head) != 0 || head.ec || head.grp_nr != 1)
		return 0;
	tail_cid = OBJ_CLASS_DEF((uint32_t)head.redun, MAX_NUM_GROUPS);
	rc = dc_obj_fit_oclass(client_current(), dfs->coh, &tail_cid);
	tail_cid = dfs_dir_class_limit(tail_cid);
	if (rc == 0 && (uint16_t)tail_cid > 1)
		*oid = obj_split_head_id(*oid, (uint16_t)tail_cid);
	return daos_der2errno(rc);
}

void
dfs_keep_dirs_whole(dfs_t *dfs)
{
	dfs->keeps_dirs_whole = true;
}

/* ---- splitting ---- */

struct splitting {
	daos_handle_t oh; /**< the head alone */
	bool          may_be_empty;
	uint32_t      try_nr;
	uint32_t      nr;
	uint32_t      hashes[OBJ_SPLIT_HASH_NR_MAX];
	/* One page of a listing. */
	daos_key_desc_t kds[PAGE_NR];
	char            keys[PAGE_NR * DFS_RECORD_KEY_BYTES];
};

/** Calls @fn with each dkey of @oh. */
static int
dkeys_each(struct splitting *s, daos_handle_t oh, daos_handle_t th, int (*fn)(struct splitting *s, daos_handle_t oh, d_iov_t *dkey))
{
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	int           rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = PAGE_NR;
		char    *at = s->keys;
		d_iov_t  iov;

		d_iov_set(&iov, s->keys, sizeof(s->keys));
		rc = daos_der2errno(
			daos_obj_list_dkey(oh, th, &nr, s->kds, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, &anchor, NULL));
		for (uint32_t i = 0; rc == 0 && i < nr; at += s->kds[i++].kd_key_len) {
			d_iov_set(&iov, at, s->kds[i].kd_key_len);
			rc = fn(s, oh, &iov);
		}
	}
	return rc;
}

static int
hash_add(struct splitting *s, daos_handle_t oh, d_iov_t *dkey)
{
	if (s->nr == OBJ_SPLIT_HASH_NR_MAX)
		return E2BIG;
	s->hashes[s->nr++] = obj_split_hash(dkey);
	return 0;
}

static int
hash_compare(const void *a, const void *b)
{
	return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

static int
map_write(struct splitting *s, daos_handle_t th)
{
	daos_key_t        dkey;
	daos_iod_t        iod;
	d_iov_t           iov;
	d_sg_list_t       sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_obj_update_t args = {.oh = s->oh, .th = th, .dkey = &dkey, .nr = 1, .iods = &iod, .sgls = &sgl};
	uint32_t          kept = 0;

	qsort(s->hashes, s->nr, sizeof(s->hashes[0]), hash_compare);
	for (uint32_t i = 0; i < s->nr; i++)
		if (kept == 0 || le32toh(s->hashes[kept - 1]) != s->hashes[i])
			s->hashes[kept++] = htole32(s->hashes[i]);
	obj_split_keys(&dkey, &iod);
	iod.iod_size = kept * sizeof(s->hashes[0]);
	d_iov_set(&iov, s->hashes, iod.iod_size);
	return daos_der2errno(client_run(dc_obj_update_quiet_task, &args, sizeof(args), NULL));
}

static int
map_exists(daos_handle_t oh, daos_handle_t th, bool *ret_exists)
{
	daos_key_t dkey;
	daos_iod_t iod;
	int        rc;

	obj_split_keys(&dkey, &iod);
	rc = daos_obj_fetch(oh, th, 0, &dkey, 1, &iod, NULL, NULL, NULL);
	*ret_exists = rc == 0 && iod.iod_size > 0;
	return daos_der2errno(rc);
}

/** The commit fails if the head has changed since it was listed, so the map has every dkey that the head has at that moment. */
static int
split_tx(daos_handle_t th, void *arg)
{
	struct splitting *s = arg;
	daos_key_t        map_key;
	daos_iod_t        unused;
	bool              exists = false;
	int               rc = ++s->try_nr > SPLIT_TRY_NR ? EBUSY : map_exists(s->oh, th, &exists);

	if (rc != 0 || exists)
		return rc;
	obj_split_keys(&map_key, &unused);
	s->nr = 0;
	rc = dkeys_each(s, s->oh, th, hash_add);
	if (rc == 0 && s->nr == 0) /* A map cannot be empty. */
		rc = s->may_be_empty ? hash_add(s, s->oh, &map_key) : ENOENT;
	return rc != 0 ? rc : map_write(s, th);
}

static int
dkey_refuse(struct splitting *s, daos_handle_t oh, d_iov_t *dkey)
{
	return ENOTSUP;
}

/** ENOTSUP: a group of the tail is out of service, or the tail has names from before the loss of its head */
static int
tail_check(dfs_t *dfs, struct splitting *s, daos_obj_id_t tail)
{
	enum daos_damage damage = DAOS_DAMAGE_NONE;
	daos_epoch_t     newest = 0;
	daos_handle_t    oh;
	int              rc = daos_obj_query_damage(dfs->coh, tail, &damage);

	if (rc != 0 || damage != DAOS_DAMAGE_NONE)
		return ENOTSUP;
	rc = daos_obj_open(dfs->coh, tail, DAOS_OO_RO, &oh, NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	rc = daos_der2errno(daos_obj_query_max_epoch(oh, DAOS_TX_NONE, &newest, NULL));
	if (rc == 0 && newest != 0) /* The query asks all groups at once, but it also counts changes that were rolled back. */
		rc = dkeys_each(s, oh, DAOS_TX_NONE, dkey_refuse);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

static int
splitting_begin(dfs_t *dfs, daos_obj_id_t head, struct splitting **ret)
{
	struct splitting *s = calloc(1, sizeof(*s));
	int               rc = s == NULL ? ENOMEM : daos_der2errno(daos_obj_open(dfs->coh, head, DAOS_OO_RW, &s->oh, NULL));

	if (rc == 0)
		*ret = s;
	else
		free(s);
	return rc;
}

static int
splitting_end(struct splitting *s, int rc)
{
	(void)daos_obj_close(s->oh, NULL);
	free(s);
	return rc;
}

int
dfs_dir_split(dfs_t *dfs, daos_obj_id_t head)
{
	struct splitting *s;
	bool              exists = false;
	int               rc = obj_split_is_head(head) ? splitting_begin(dfs, head, &s) : ENOTSUP;

	if (rc != 0)
		return rc;
	rc = tail_check(dfs, s, obj_split_tail_of(head));
	if (rc == 0)
		rc = dfs_tx_run(dfs, split_tx, s);
	else if (map_exists(s->oh, DAOS_TX_NONE, &exists) == 0 && exists)
		rc = 0;
	return splitting_end(s, rc);
}

int
dfs_split_map_exists(dfs_t *dfs, daos_handle_t th, daos_obj_id_t head, bool *ret_exists)
{
	daos_handle_t oh;
	int           rc = daos_der2errno(daos_obj_open(dfs->coh, head, DAOS_OO_RO, &oh, NULL));

	if (rc != 0)
		return rc;
	rc = map_exists(oh, th, ret_exists);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

/** Copies an entry of the tail to the head. If the head has that name, the file of the tail's entry is left to the check. */
static int
entry_copy(struct splitting *s, daos_handle_t tail_oh, const d_iov_t *dkey)
{
	struct dfs_entry_image *image = NULL;
	char                    name[DFS_MAX_NAME + 1] = "";
	int                     rc;

	memcpy(name, dkey->iov_buf, dkey->iov_len);
	rc = dfs_image_load(tail_oh, DAOS_TX_NONE, name, &image);
	if (rc == 0)
		rc = dfs_image_insert(s->oh, DAOS_TX_NONE, name, image);
	dfs_image_free(image);
	if (rc == EEXIST)
		printf("DFS checker: a directory has the name \"%s\" twice; the older file loses it\n", name);
	return rc == EEXIST ? 0 : rc;
}

/** No lookup would reach a dkey of the tail whose hash is in the map. Copies of the record are written again when needed. */
static int
shadowed_move(struct splitting *s, daos_handle_t tail_oh, d_iov_t *dkey)
{
	uint32_t hash = obj_split_hash(dkey);
	int      rc;

	if (bsearch(&hash, s->hashes, s->nr, sizeof(hash), hash_compare) == NULL)
		return 0;
	rc = dkey->iov_len > DFS_MAX_NAME ? 0 : entry_copy(s, tail_oh, dkey);
	return rc != 0 ? rc : daos_der2errno(daos_obj_punch_dkeys(tail_oh, DAOS_TX_NONE, 0, 1, dkey, NULL));
}

/** The caller is the only client of the container. The map comes last, so an interrupted repair can be repeated. */
int
dfs_split_repair(dfs_t *dfs, daos_obj_id_t head)
{
	struct splitting *s;
	daos_handle_t     tail_oh;
	int               rc = splitting_begin(dfs, head, &s);

	if (rc != 0)
		return rc;
	s->may_be_empty = true;
	rc = dkeys_each(s, s->oh, DAOS_TX_NONE, hash_add);
	qsort(s->hashes, s->nr, sizeof(s->hashes[0]), hash_compare);
	if (rc == 0)
		rc = daos_der2errno(daos_obj_open(dfs->coh, obj_split_tail_of(head), DAOS_OO_RW, &tail_oh, NULL));
	if (rc != 0)
		return splitting_end(s, rc);
	rc = dkeys_each(s, tail_oh, DAOS_TX_NONE, shadowed_move);
	(void)daos_obj_close(tail_oh, NULL);
	return splitting_end(s, rc != 0 ? rc : dfs_tx_run(dfs, split_tx, s));
}

/* ---- operations on both objects ---- */

/** Opens the tail if @oh is known to be split. Otherwise *@ret_oh is invalid. Returns a DER. */
static int
tail_open(dfs_t *dfs, daos_handle_t oh, unsigned int mode, daos_handle_t *ret_oh)
{
	daos_obj_id_t head;
	int           rc;

	*ret_oh = DAOS_HDL_INVAL;
	if (!dc_obj_is_split(client_current(), oh))
		return 0;
	rc = dc_obj_id(client_current(), oh, &head);
	return rc != 0 ? rc : daos_obj_open(dfs->coh, obj_split_tail_of(head), mode, ret_oh, NULL);
}

int
dfs_tail_newest(dfs_t *dfs, daos_handle_t oh, daos_epoch_t *epoch)
{
	daos_epoch_t  newest = 0;
	daos_handle_t tail_oh;
	int           rc = tail_open(dfs, oh, DAOS_OO_RO, &tail_oh);

	if (rc != 0 || daos_handle_is_inval(tail_oh))
		return rc;
	rc = daos_obj_query_max_epoch(tail_oh, DAOS_TX_NONE, &newest, NULL);
	(void)daos_obj_close(tail_oh, NULL);
	*epoch = MAX_OF(*epoch, newest);
	return rc;
}

int
dfs_dir_newest(dfs_t *dfs, daos_handle_t oh, daos_epoch_t *ret_epoch)
{
	int rc = daos_obj_query_max_epoch(oh, DAOS_TX_NONE, ret_epoch, NULL);

	return rc != 0 ? rc : dfs_tail_newest(dfs, oh, ret_epoch);
}

int
dfs_dir_punch(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid)
{
	daos_handle_t oh, tail_oh = DAOS_HDL_INVAL;
	int           rc = dfs_holder_open(dfs->coh, oid, DAOS_OO_RW, &oh);

	if (rc != 0)
		return rc;
	rc = daos_obj_punch(oh, th, 0, NULL);
	if (rc == 0)
		rc = tail_open(dfs, oh, DAOS_OO_RW, &tail_oh);
	(void)daos_obj_close(oh, NULL);
	if (rc != 0 || daos_handle_is_inval(tail_oh))
		return rc;
	rc = daos_obj_punch(tail_oh, th, 0, NULL);
	(void)daos_obj_close(tail_oh, NULL);
	return rc;
}

/* ---- parts ---- */

int
dfs_dir_part_nr(dfs_obj_t *dir, uint32_t *ret_nr)
{
	struct client *cl = client_current();
	daos_epoch_t   unused;
	int            rc = cl == NULL ? -DER_UNINIT : dc_obj_grps(cl, dir->oh, ret_nr);

	if (rc != 0 || !obj_split_is_head(dir->oid))
		return daos_der2errno(rc);
	if (!dc_obj_is_split(cl, dir->oh))
		rc = daos_obj_query_max_epoch(dir->oh, DAOS_TX_NONE, &unused, NULL);
	if (dc_obj_is_split(cl, dir->oh))
		*ret_nr += obj_split_tail_grp_nr(dir->oid);
	return daos_der2errno(rc);
}

void
dfs_dir_part_anchor(const dfs_obj_t *dir, uint32_t part, daos_anchor_t *ret_anchor)
{
	bool is_head = obj_split_is_head(dir->oid);

	dc_obj_anchor_grp(ret_anchor, is_head ? 0 : part);
	if (is_head)
		dc_obj_anchor_to_part(ret_anchor, part);
}
