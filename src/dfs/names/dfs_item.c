/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/names/dfs_item.h"

#include <daos_history.h>
#include "client/client_array.h"
#include "dfs/dfs_internal.h"
#include "dfs/dir/dfs_sorted.h"
#include "dfs/names/dfs_txn.h"
#include "dfs/session/dfs_session.h"
#include "object/client/obj_client.h"

#define VALUE_BYTES_USUAL 4096 /* small enough for the reply to carry the value */
#define AKEY_BYTES        (sizeof(DFS_XATTR_PREFIX) + DFS_MAX_XATTR_NAME)

enum { AT_INODE, AT_POINTER, AT_VALUE, AT_FLAG, AT_NR };

/** The descriptors and buffers of one fetch of an entry. */
struct item_fetch {
	uint8_t     inode[DFS_INODE_BYTES], pointer[DFS_OID_BYTES], flag[16];
	char        value_akey[AKEY_BYTES], flag_akey[AKEY_BYTES];
	daos_recx_t recx;
	unsigned    nr;
	daos_iod_t  iods[AT_NR];
	d_sg_list_t sgls[AT_NR];
	d_iov_t     iovs[AT_NR];
};

static void
fetch_add(struct item_fetch *f, unsigned at, const char *akey, void *buf, size_t room)
{
	f->iods[at] = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_set(&f->iods[at].iod_name, (char *)akey, strlen(akey));
	d_iov_set(&f->iovs[at], buf, room);
	f->sgls[at] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &f->iovs[at]};
}

/** Returns a DER. REC2BIG: the value needs more than @room bytes */
static int
fetch_send(struct item_fetch *f, daos_handle_t oh, daos_handle_t th, const char *key, char *value, size_t room)
{
	d_iov_t dkey;

	d_iov_set(&dkey, (char *)key, strlen(key));
	memset(f->inode, 0, sizeof(f->inode));
	fetch_add(f, AT_INODE, DFS_INODE_AKEY, f->inode, sizeof(f->inode));
	f->recx = (daos_recx_t){.rx_nr = DFS_INODE_BYTES};
	f->iods[AT_INODE].iod_type = DAOS_IOD_ARRAY;
	f->iods[AT_INODE].iod_size = 1;
	f->iods[AT_INODE].iod_recxs = &f->recx;
	fetch_add(f, AT_POINTER, DFS_POINTER_AKEY, f->pointer, sizeof(f->pointer));
	fetch_add(f, AT_VALUE, f->value_akey, value, room);
	fetch_add(f, AT_FLAG, f->flag_akey, f->flag, sizeof(f->flag));
	if (room > VALUE_BYTES_USUAL) /* the flag may be what did not fit, so the second try has room for any value of it */
		fetch_add(f, AT_FLAG, f->flag_akey, value + room, room);
	return daos_obj_fetch(oh, th, 0, &dkey, f->nr, f->iods, f->sgls, NULL, NULL);
}

static int
item_from_fetch(const struct item_fetch *f, const char *key, const char *value, struct dfs_item *item)
{
	if (f->iods[AT_POINTER].iod_size == sizeof(f->pointer)) {
		item->entry = (struct dfs_entry){.oid = dfs_oid_decode(f->pointer), .is_pointer = true};
		return 0;
	}
	if (f->iods[AT_INODE].iod_size == 0)
		return ENOENT;
	if (f->iods[AT_INODE].iod_size != 1 || dfs_inode_decode(f->inode, &item->entry) != 0) {
		D_ERROR("directory entry \"%s\" is damaged: its inode makes no sense\n", key);
		return EIO;
	}
	item->has_flag = f->iods[AT_FLAG].iod_size > 0;
	if (f->iods[AT_VALUE].iod_size == 0)
		return 0;
	item->value_bytes = f->iods[AT_VALUE].iod_size - 1; /* without DFS_XATTR_TAG */
	item->value = malloc(item->value_bytes + 1);
	if (item->value == NULL)
		return ENOMEM;
	memcpy(item->value, value + 1, item->value_bytes);
	return 0;
}

static int
item_fetch(daos_handle_t oh, daos_handle_t th, const char *key, const struct dfs_item_attrs *attrs, struct dfs_item *item)
{
	const size_t      large_bytes = DFS_MAX_XATTR_LEN + 1;
	struct item_fetch f;
	char              usual[VALUE_BYTES_USUAL], *large = NULL;
	int               rc;

	f.nr = attrs == NULL ? AT_VALUE : AT_NR;
	snprintf(f.value_akey, AKEY_BYTES, DFS_XATTR_PREFIX "%s", attrs == NULL ? "" : attrs->value);
	snprintf(f.flag_akey, AKEY_BYTES, DFS_XATTR_PREFIX "%s", attrs == NULL ? "" : attrs->flag);
	rc = fetch_send(&f, oh, th, key, usual, sizeof(usual));
	if (rc == -DER_REC2BIG) {
		large = malloc(2 * large_bytes);
		rc = large == NULL ? -DER_NOMEM : fetch_send(&f, oh, th, key, large, large_bytes);
	}
	rc = rc != 0 ? daos_der2errno(rc) : item_from_fetch(&f, key, large != NULL ? large : usual, item);
	free(large);
	return rc;
}

/** ESTALE: the file has lost its last name since the pointer was read */
static int
item_follow(dfs_t *dfs, daos_handle_t th, const struct dfs_item_attrs *attrs, struct dfs_item *item)
{
	daos_obj_id_t  oid = item->entry.oid;
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_ENTRY, dfs_oid2ino(oid), &row);

	if (rc != 0)
		return rc;
	rc = item_fetch(row.oh, th, row.key, attrs, item);
	dfs_row_close(&row);
	if (rc == 0 && (item->entry.link_nr == 0 || !dfs_same_oid(item->entry.oid, oid)))
		rc = EIO;
	return rc == ENOENT ? ESTALE : rc;
}

int
dfs_item_open(dfs_t *dfs, struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_item_attrs *attrs,
	      struct dfs_item *ret_item)
{
	daos_handle_t th = txn == NULL ? DAOS_TX_NONE : dfs_txn_handle(txn);
	int           rc = dfs_parent_check(dfs, &dir);
	uint64_t      named_at = rc == 0 && txn == NULL ? dfs_session_now(dfs) : 0; /* A transaction reads an earlier state. */

	*ret_item = (struct dfs_item){0};
	if (rc == 0)
		rc = dfs->wb != NULL ? ENOTSUP : dfs_name_check(name);
	if (rc == 0)
		rc = item_fetch(dir->oh, th, name, attrs, ret_item);
	if (rc == 0 && ret_item->entry.is_pointer)
		rc = item_follow(dfs, th, attrs, ret_item);
	if (rc == 0)
		rc = dfs_obj_from_entry(dfs, dir->oid, name, dfs->writable ? O_RDWR : O_RDONLY, &ret_item->entry, &ret_item->obj);
	if (rc == 0)
		ret_item->obj->named_at = named_at;
	else
		dfs_item_close(ret_item);
	return rc;
}

int
dfs_item_open_listed(dfs_obj_t *dir, const struct dfs_page_entry *listed, struct dfs_item *ret_item)
{
	int rc;

	D_ASSERT(listed->has_inode);
	*ret_item = (struct dfs_item){.entry = listed->inode, .has_flag = listed->has_flag, .value_bytes = listed->xattr_bytes};
	if (listed->xattr != NULL) {
		ret_item->value = malloc(listed->xattr_bytes + 1);
		if (ret_item->value == NULL)
			return ENOMEM;
		memcpy(ret_item->value, listed->xattr, listed->xattr_bytes);
	}
	rc = dfs_obj_from_entry(dir->dfs, dir->oid, listed->name, O_RDONLY, &ret_item->entry, &ret_item->obj);
	if (rc != 0)
		dfs_item_close(ret_item);
	return rc;
}

void
dfs_item_close(struct dfs_item *item)
{
	if (item->obj != NULL)
		(void)dfs_release(item->obj);
	free(item->value);
	*item = (struct dfs_item){0};
}

int
dfs_item_stat(const struct dfs_item *item, struct stat *ret_st)
{
	return dfs_entry_stat(item->obj->dfs, &item->entry, item->obj->oh, ret_st);
}

void
dfs_item_stat_entry(const struct dfs_item *item, struct stat *ret_st)
{
	dfs_entry_stat_new(item->obj->dfs, &item->entry, ret_st);
	ret_st->st_size = 0;
}

bool
dfs_oid_is_compact(dfs_t *dfs, daos_obj_id_t oid)
{
	daos_handle_t oh;
	uint32_t      group_nr = 0;

	if (client_array_is_head(oid) || daos_obj_open(dfs->coh, oid, DAOS_OO_RO, &oh, NULL) != 0)
		return false;
	(void)!dc_obj_grps(client_current(), oh, &group_nr);
	(void)daos_obj_close(oh, NULL);
	return group_nr == 1;
}

/** Fetches the start of the first chunk. ESTALE: the file does not consist of exactly these @bytes bytes */
static int
fetch_whole(daos_handle_t oh, void *buf, size_t bytes, daos_epoch_t *ret_newest)
{
	uint64_t              first_chunk = 1;
	daos_recx_t           wanted = {.rx_nr = bytes + 1}, found[2];
	daos_iod_t            iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &wanted};
	daos_iom_t            iom = {.iom_flags = DAOS_IOMF_DETAIL, .iom_nr = ARRAY_NR(found), .iom_recxs = found};
	d_iov_t               dkey, iov;
	d_sg_list_t           sgl = {.sg_nr = 1, .sg_iovs = &iov};
	dc_obj_fetch_newest_t args = {
		.fetch = {.oh = oh, .dkey = &dkey, .nr = 1, .iods = &iod, .sgls = &sgl, .ioms = &iom},
		.ret_newest = ret_newest,
	};
	int rc;

	d_iov_set(&dkey, &first_chunk, sizeof(first_chunk));
	d_iov_set(&iov, buf, bytes + 1);
	client_array_akey(&iod.iod_name);
	rc = client_run(dc_obj_fetch_newest_task, &args, sizeof(args), NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	return *ret_newest != 0 && iom.iom_nr_out == 1 && found[0].rx_idx == 0 && found[0].rx_nr == bytes ? 0 : ESTALE;
}

int
dfs_item_read_whole(struct dfs_item *item, void *buf, size_t bytes, struct stat *ret_st)
{
	daos_handle_t oh;
	uint32_t      group_nr = 0;
	int           rc;

	if (!S_ISREG(item->entry.mode) || bytes == 0 || bytes >= item->obj->chunk_size)
		return ESTALE;
	rc = daos_der2errno(daos_obj_open(item->obj->dfs->coh, item->entry.oid, DAOS_OO_RO, &oh, NULL));
	if (rc != 0)
		return rc;
	rc = daos_der2errno(dc_obj_grps(client_current(), oh, &group_nr));
	if (rc == 0)
		rc = group_nr == 1 ? fetch_whole(oh, buf, bytes, &item->data_epoch) : ESTALE;
	(void)daos_obj_close(oh, NULL);
	if (rc != 0)
		return rc;
	dfs_item_stat_entry(item, ret_st);
	ret_st->st_size = (off_t)bytes;
	ret_st->st_blocks = (blkcnt_t)((bytes + 511) / 512);
	if (item->data_epoch > item->entry.epoch)
		ret_st->st_mtim = daos_cont_epoch_time(item->obj->dfs->coh, item->data_epoch);
	return 0;
}
