/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Listing names with their types and inode numbers, in one request: a pipeline without a condition brings a part of each entry. */
#include "dfs/writeback/wb_ops.h"

#include <daos_pipeline.h>
#include "object/client/obj_client.h"
#include "placement/placement.h"
#include "dfs/dfs_loss.h"

#define BATCH_NR      512
#define HEAD_BYTES    (4 + DFS_OID_BYTES) /* of an inode: mode and object */
#define COUNT_NR_MAX  1000                /* entries of a directory whose subdirectories are counted */
#define COUNT_ASK_MAX 16                  /* and requests for that: one for each group of its object */

enum { AT_INODE, AT_POINTER, AT_NR };

struct batch {
	uint32_t        nr;
	daos_key_desc_t kds[BATCH_NR];
	daos_size_t     sizes[BATCH_NR * AT_NR];
	uint8_t         values[BATCH_NR * HEAD_BYTES];
	char            names[BATCH_NR * DFS_MAX_NAME];
};

static int
batch_fetch(dfs_obj_t *dir, daos_anchor_t *anchor, struct batch *b)
{
	daos_recx_t     recx = {.rx_nr = HEAD_BYTES};
	daos_iod_t      iods[AT_NR] = {{.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx},
				       {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1}};
	d_iov_t         names, values;
	d_sg_list_t     names_sgl = {.sg_nr = 1, .sg_iovs = &names}, values_sgl = {.sg_nr = 1, .sg_iovs = &values};
	daos_pipeline_t all;
	uint32_t        iod_nr = AT_NR;

	daos_pipeline_init(&all);
	d_iov_set(&iods[AT_INODE].iod_name, DFS_INODE_AKEY, strlen(DFS_INODE_AKEY));
	d_iov_set(&iods[AT_POINTER].iod_name, DFS_POINTER_AKEY, strlen(DFS_POINTER_AKEY));
	d_iov_set(&names, b->names, sizeof(b->names));
	d_iov_set(&values, b->values, sizeof(b->values));
	b->nr = BATCH_NR;
	return daos_der2errno(daos_pipeline_run(dir->dfs->coh, dir->oh, &all, DAOS_TX_NONE, 0, NULL, &iod_nr, iods, anchor, &b->nr,
						b->kds, &names_sgl, &values_sgl, b->sizes, NULL, NULL, NULL));
}

static int
batch_each(const struct batch *b, dfs_typed_cb_t cb, void *arg)
{
	const char *key = b->names;
	size_t      at = 0;
	int         rc = 0;

	for (uint32_t i = 0; rc == 0 && i < b->nr; key += b->kds[i++].kd_key_len) {
		const daos_size_t *sizes = &b->sizes[i * AT_NR];
		size_t             left = sizeof(b->values) - at, head = sizes[AT_INODE] * HEAD_BYTES;
		char               name[DFS_MAX_NAME + 1];
		daos_obj_id_t      oid = {0};
		uint64_t           mode = 0;

		if (sizes[AT_INODE] > left / HEAD_BYTES || sizes[AT_POINTER] > left - head)
			return EIO;
		if (sizes[AT_POINTER] == DFS_OID_BYTES)
			oid = dfs_oid_decode(b->values + at + head);
		else if (head == HEAD_BYTES)
			oid = dfs_oid_decode(dfs_get_le(b->values + at, &mode, 4));
		at += head + sizes[AT_POINTER];
		if (b->kds[i].kd_key_len == 0 || b->kds[i].kd_key_len > DFS_MAX_NAME)
			continue; /* the record of the directory, or not ours */
		memcpy(name, key, b->kds[i].kd_key_len);
		name[b->kds[i].kd_key_len] = '\0';
		rc = cb(arg, name, (mode_t)mode & S_IFMT, dfs_oid2ino(oid));
	}
	return rc;
}

/** The positions of names in a tail follow from the split map, but only a request to the head fetches that. */
static int
tail_enter(dfs_obj_t *dir, daos_anchor_t *anchor)
{
	uint32_t part_nr = 0;
	int      rc = dfs_dir_part_nr(dir, &part_nr);

	if (rc == 0 && part_nr == 1)
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return rc;
}

static int
list_stored(dfs_obj_t *dir, daos_anchor_t *anchor, dfs_typed_cb_t cb, void *arg)
{
	struct batch *b = malloc(sizeof(*b));
	int           rc = b == NULL ? ENOMEM : wb_flush_dir(dir->dfs, dir->oid);

	if (rc == 0 && dc_obj_anchor_is_in_tail(anchor))
		rc = tail_enter(dir, anchor);
	if (rc == 0)
		rc = batch_fetch(dir, anchor, b);
	if (rc == 0)
		rc = batch_each(b, cb, arg);
	free(b);
	return rc;
}

static int
list_remaining(dfs_obj_t *dir, daos_anchor_t *anchor, dfs_typed_cb_t cb, void *arg)
{
	int rc = anchor->da_type == DAOS_ANCHOR_TYPE_ZERO ? wb_list(dir, cb, arg) : WB_NOT_CACHED;

	if (rc == 0)
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return rc == WB_NOT_CACHED ? list_stored(dir, anchor, cb, arg) : rc;
}

int
dfs_list_typed(dfs_obj_t *dir, daos_anchor_t *anchor, dfs_typed_cb_t cb, void *arg)
{
	bool lists = anchor->da_type != DFS_ANCHOR_TYPE_LOSS;

	dfs_loss_before_list(anchor);
	return (lists ? list_remaining(dir, anchor, cb, arg) : 0) ?: dfs_loss_after_list(dir, anchor, lists);
}

/* ---- positions: the group of a name in the high bits, and its order within the group in the others ---- */

#define POSITION_BITS 62

/** A head counts the groups of its tail even before it splits, so that the split moves no name. */
static uint32_t
group_nr_of(const dfs_obj_t *dir)
{
	uint32_t nr = 1;

	if (dir != NULL && obj_split_is_head(dir->oid))
		return 1 + obj_split_tail_grp_nr(dir->oid);
	return dir != NULL && dc_obj_grps(client_current(), dir->oh, &nr) == 0 ? nr : 1;
}

static unsigned
order_bits(uint32_t group_nr)
{
	return group_nr == 1 ? POSITION_BITS : POSITION_BITS - (32 - (unsigned)__builtin_clz(group_nr - 1));
}

uint64_t
dfs_name_position(const dfs_obj_t *dir, const char *name)
{
	uint32_t group_nr = group_nr_of(dir);
	unsigned bits = order_bits(group_nr);
	uint64_t group;
	d_iov_t  dkey;

	d_iov_set(&dkey, (char *)name, strlen(name));
	if (group_nr > 1 && obj_split_is_head(dir->oid))
		group = dc_obj_split_part(client_current(), dir->oh, &dkey);
	else
		group = group_nr == 1 ? 0 : pl_dkey_group(pl_dkey_hash(dir->oid, &dkey), group_nr);
	return group << bits | dc_obj_dkey_order(&dkey) >> (64 - bits);
}

bool
dfs_anchor_at(const dfs_obj_t *dir, uint64_t position, daos_anchor_t *ret_anchor)
{
	uint32_t group_nr = group_nr_of(dir);
	unsigned bits = order_bits(group_nr);
	uint64_t group = position >> bits;
	bool     is_head = obj_split_is_head(dir->oid);

	*ret_anchor = (daos_anchor_t)DAOS_ANCHOR_INIT;
	if (daos_is_dkey_lexical(dir->oid))
		return false;
	if (group >= group_nr) {
		ret_anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	} else if (position > 0) {
		dc_obj_anchor_order(ret_anchor, is_head ? 0 : (uint32_t)group, position << (64 - bits));
		dc_obj_anchor_to_part(ret_anchor, is_head ? (uint32_t)group : 0);
	}
	return true;
}

/* ---- counting subdirectories ---- */

struct count {
	uint32_t entry_nr, dir_nr;
};

static int
count_one(void *arg, const char *name, mode_t type, ino_t ino)
{
	struct count *count = arg;

	count->dir_nr += S_ISDIR(type);
	return ++count->entry_nr > COUNT_NR_MAX ? E2BIG : 0;
}

int
dfs_subdirs_count(dfs_obj_t *dir, uint32_t *ret_nr)
{
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	struct count  count = {0};
	int           rc = 0;

	for (unsigned asked = 0; rc == 0 && !daos_anchor_is_eof(&anchor); asked++)
		rc = asked == COUNT_ASK_MAX ? E2BIG : list_remaining(dir, &anchor, count_one, &count);
	dir->is_large = rc == E2BIG;
	*ret_nr = count.dir_nr;
	return rc;
}
