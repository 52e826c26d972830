/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The engines detect conflicts for each dkey as long as a transaction touches two dkeys of an object. A listing, or a third dkey,
 * makes it conflict with every change of that object. The functions below therefore avoid both, except for dfs_txn_list().
 *
 * Quotas are charged, and orphans go to the reaper, after the commit. Each operation queues that work as a follow-up.
 */
#include "dfs/names/dfs_txn.h"

#include <unistd.h>

#include "client/client_array.h"
#include "dfs/dfs_acl.h"
#include "dfs/dfs_ctime.h"
#include "dfs/names/dfs_record.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/quota/quota_charge.h"
#include "object/client/obj_client.h"

#define FOLLOW_UP_NR_MAX 8
#define LIST_NR          256
#define FILE_MODE        (S_IFREG | 0644)

enum follow_up_kind { CHARGE_NEW, CHARGE_MOVED, CHARGE_DROP, DESTROY };

struct follow_up {
	enum follow_up_kind kind;
	dfs_obj_t          *dir;
	char                name[DFS_MAX_NAME + 1];
	struct dfs_entry    entry;
	struct dfs_delta    reservation;
	struct dfs_gone     gone;
};

struct dfs_txn {
	dfs_t        *dfs;
	daos_handle_t th;
	int (*fn)(struct dfs_txn *txn, void *arg);
	void            *arg;
	struct follow_up follow_ups[FOLLOW_UP_NR_MAX];
	uint32_t         follow_up_nr;
	uint32_t         try_nr; /**< so far, including the present one */
	struct timespec  ctime;

	enum dc_split_role split_role;
	daos_obj_id_t      filled_dir; /**< the first directory in which the present try has created a name, or nil */
};

static dfs_obj_t *
dir_or_root(dfs_t *dfs, dfs_obj_t *dir)
{
	return dir == NULL ? &dfs->root : dir;
}

/* ---- running ---- */

static struct follow_up *
follow_up_add(struct dfs_txn *txn, enum follow_up_kind kind, dfs_obj_t *dir, const char *name, const struct dfs_entry *entry)
{
	struct follow_up *f;

	D_ASSERT(txn->follow_up_nr < FOLLOW_UP_NR_MAX);
	f = &txn->follow_ups[txn->follow_up_nr++];
	*f = (struct follow_up){.kind = kind, .dir = dir, .entry = *entry};
	snprintf(f->name, sizeof(f->name), "%s", name);
	return f;
}

static void
follow_ups_cancel(struct dfs_txn *txn)
{
	while (txn->follow_up_nr > 0)
		dfs_delta_cancel(txn->dfs, &txn->follow_ups[--txn->follow_up_nr].reservation);
}

static void
charge_new_file(dfs_t *dfs, struct follow_up *f)
{
	dfs_obj_t *file;

	if (!dfs_may_have_quotas(dfs) || dfs_obj_from_entry(dfs, f->dir->oid, f->name, O_RDWR, &f->entry, &file) != 0)
		return;
	dfs_charge_new(file, f->dir, &f->entry, &f->reservation);
	(void)dfs_release(file);
}

/** The commit cannot be undone, so a failure is only logged. */
static void
follow_up_run(dfs_t *dfs, struct follow_up *f)
{
	switch (f->kind) {
	case CHARGE_NEW:
		charge_new_file(dfs, f);
		break;
	case CHARGE_MOVED:
		dfs_charge_moved(f->dir, f->name, f->entry.oid, &f->reservation);
		break;
	case CHARGE_DROP:
		dfs_charge_drop(dfs, f->entry.oid);
		break;
	case DESTROY:
		if (dfs_gone_destroy(dfs, &f->gone) != 0)
			D_WARN("the removed file \"%s\" still takes space: `daos fs check` frees it\n", f->name);
		break;
	}
}

static int
follow_ups_announce(struct dfs_txn *txn)
{
	int rc = 0;

	for (struct follow_up *f = txn->follow_ups; rc == 0 && f < txn->follow_ups + txn->follow_up_nr; f++) {
		if (f->kind == CHARGE_DROP)
			rc = dfs_intend_drop(txn->dfs, txn->th, f->entry.oid);
		else if (f->kind != DESTROY && f->reservation.nr > 0 && f->reservation.intents[0] == 0)
			rc = dfs_intend_name(f->dir, f->name, f->entry.oid, &f->reservation);
	}
	return rc;
}

static int
txn_try(daos_handle_t th, void *arg)
{
	struct dfs_txn *txn = arg;

	follow_ups_cancel(txn);
	txn->th = th;
	txn->try_nr++;
	txn->filled_dir = DAOS_OBJ_NIL;
	txn->ctime = dfs_ctime_now(txn->dfs);
	return txn->fn(txn, txn->arg) ?: follow_ups_announce(txn);
}

static int
txn_run_splitting(struct dfs_txn *txn)
{
	int rc = dfs_tx_run(txn->dfs, txn_try, txn);

	if (rc != EUSERS)
		return rc;
	txn->split_role = dfs_dir_split_crowded(txn->dfs, txn->filled_dir);
	return dfs_tx_run(txn->dfs, txn_try, txn);
}

/** Has the last try added an orphan, and no new file? */
static bool
makes_room(const struct dfs_txn *txn)
{
	bool has_orphan = false;

	for (uint32_t i = 0; i < txn->follow_up_nr; i++) {
		if (txn->follow_ups[i].kind == CHARGE_NEW)
			return false;
		has_orphan |= txn->follow_ups[i].gone.kind != DFS_ORPHAN_NONE;
	}
	return has_orphan || dfs_may_have_quotas(txn->dfs);
}

int
dfs_txn_run(dfs_t *dfs, int (*fn)(struct dfs_txn *txn, void *arg), void *arg)
{
	struct dfs_txn txn;
	int            rc;

	if (dfs->wb != NULL)
		return ENOTSUP;
	txn.dfs = dfs;
	txn.fn = fn;
	txn.arg = arg;
	txn.follow_up_nr = txn.try_nr = 0;
	txn.split_role = DC_SPLIT_OFFERS;
	rc = txn_run_splitting(&txn);
	if (rc == ENOSPC && makes_room(&txn)) {
		dfs_orphans_note_full(dfs);
		rc = txn_run_splitting(&txn);
	}
	for (uint32_t i = 0; rc == 0 && i < txn.follow_up_nr; i++)
		follow_up_run(dfs, &txn.follow_ups[i]);
	follow_ups_cancel(&txn);
	return rc;
}

daos_handle_t
dfs_txn_handle(const struct dfs_txn *txn)
{
	return txn->th;
}

struct timespec
dfs_txn_ctime(const struct dfs_txn *txn)
{
	return txn->ctime;
}

int
dfs_txn_list(struct dfs_txn *txn, dfs_obj_t *dir, int (*fn)(void *arg, const char *name), void *arg)
{
	daos_anchor_t   anchor = DAOS_ANCHOR_INIT;
	daos_key_desc_t kds[LIST_NR];
	char            buf[LIST_NR * 32], name[DFS_MAX_NAME + 1];
	int             rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t    nr = LIST_NR;
		const char *at = buf;
		d_iov_t     iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, buf, sizeof(buf));
		rc = daos_der2errno(daos_obj_list_dkey(dir_or_root(txn->dfs, dir)->oh, txn->th, &nr, kds, &sgl, &anchor, NULL));
		for (uint32_t i = 0; rc == 0 && i < nr; at += kds[i].kd_key_len, i++) {
			snprintf(name, sizeof(name), "%.*s", (int)kds[i].kd_key_len, at);
			if (kds[i].kd_key_len <= DFS_MAX_NAME && dfs_name_check(name) == 0)
				rc = fn(arg, name);
		}
	}
	return rc;
}

int
dfs_txn_depend_on_data(struct dfs_txn *txn, const struct dfs_item *item)
{
	daos_array_stbuf_t unused;

	return S_ISREG(item->entry.mode) ? daos_der2errno(daos_array_stat(item->obj->oh, txn->th, &unused, NULL)) : 0;
}

/**
 * Makes the commit depend on the record of @dir (dfs_record.h). A missing record may be why the last try failed. It is written
 * in a transaction of its own, so that this one still touches one dkey of the directory. ENOENT: @dir was removed
 */
static int
dir_require(struct dfs_txn *txn, dfs_obj_t *dir, const char *name)
{
	int rc = dfs_write_check(txn->dfs);

	if (rc != 0 || dfs_is_root(txn->dfs, dir->oid))
		return rc;
	if (txn->try_nr > 1)
		rc = dfs_record_establish(dir);
	if (txn->try_nr > 1 && (!dfs_oid_is_compact(txn->dfs, dir->oid) || dc_obj_is_split(client_current(), dir->oh)))
		dir->record_doubted = true; /* the copy of the record beside @name may be missing */
	return rc != 0 ? rc : dfs_dir_require(dir, txn->th, name);
}

/* ---- creating ---- */

/** A name counts towards a split only if it is the first change. One that replaces another would stay in the head anyway. */
static int
creation_begin(struct dfs_txn *txn, dfs_obj_t *dir, const char *name)
{
	if (daos_obj_id_is_nil(txn->filled_dir)) {
		txn->filled_dir = dir->oid;
		dc_tx_set_split_role(client_current(), txn->th, txn->split_role);
	}
	return dir_require(txn, dir, name);
}

static int
xattr_write(struct dfs_txn *txn, daos_handle_t oh, const char *key, const struct dfs_xattr *xattr)
{
	char              akey[sizeof(DFS_XATTR_PREFIX) + DFS_MAX_XATTR_NAME], tag = DFS_XATTR_TAG;
	d_iov_t           dkey, iovs[2];
	d_sg_list_t       sgl = {.sg_iovs = iovs};
	daos_iod_t        iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	daos_obj_update_t args = {.oh = oh, .th = txn->th, .dkey = &dkey, .nr = 1, .iods = &iod, .sgls = &sgl};

	if (xattr->bytes > DFS_MAX_XATTR_LEN)
		return E2BIG;
	snprintf(akey, sizeof(akey), DFS_XATTR_PREFIX "%s", xattr->name);
	d_iov_set(&dkey, (char *)key, strlen(key));
	d_iov_set(&iod.iod_name, akey, strlen(akey));
	d_iov_set(&iovs[0], &tag, 1);
	d_iov_set(&iovs[1], (void *)xattr->value, xattr->bytes);
	if (xattr->value != NULL) {
		iod.iod_size = xattr->bytes + 1;
		sgl.sg_nr = xattr->bytes > 0 ? 2 : 1;
	}
	return daos_der2errno(client_run(dc_obj_update_quiet_task, &args, sizeof(args), NULL));
}

bool
dfs_txn_takes_data(dfs_t *dfs, dfs_obj_t *dir, size_t bytes)
{
	daos_size_t chunk_bytes = dir_or_root(dfs, dir)->chunk_size;

	/* Quotas are enforced by the calls that write to an open file. */
	return bytes == 0 || (!dfs_may_have_quotas(dfs) && bytes < (chunk_bytes != 0 ? chunk_bytes : dfs->attr.da_chunk_size));
}

/** A small file gets one group, so that one request reads all about it. A class that the user has named is used as named. */
static int
small_oid_new(dfs_t *dfs, const dfs_obj_t *dir, const char *name, size_t bytes, daos_obj_id_t *ret_oid)
{
	daos_oclass_id_t cid = OC_UNKNOWN;
	int              rc = 0;

	if (bytes > 0 && dir->oclass == OC_UNKNOWN && dfs->attr.da_file_oclass_id == OC_UNKNOWN &&
	    dfs->attr.da_oclass_id == OC_UNKNOWN && dfs->file_hint == 0)
		rc = daos_der2errno(dc_obj_get_oclass(client_current(), dfs->coh, DAOS_OT_ARRAY_BYTE, DAOS_OCH_SHD_TINY, &cid));
	return rc != 0 ? rc : dfs_file_oid_new(dfs, dir, name, cid, ret_oid);
}

static int
small_data_write(struct dfs_txn *txn, daos_obj_id_t oid, const struct dfs_txn_file *file)
{
	uint64_t          first_chunk = 1;
	daos_recx_t       recx = {.rx_nr = file->bytes};
	daos_iod_t        iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t           dkey, iov;
	d_sg_list_t       sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_obj_update_t args = {.th = txn->th, .dkey = &dkey, .nr = 1, .iods = &iod, .sgls = &sgl};
	int               rc = daos_obj_open(txn->dfs->coh, oid, DAOS_OO_RW, &args.oh, NULL);

	if (rc != 0)
		return daos_der2errno(rc);
	d_iov_set(&dkey, &first_chunk, sizeof(first_chunk));
	d_iov_set(&iov, (void *)file->data, file->bytes);
	client_array_akey(&iod.iod_name);
	rc = client_run(dc_obj_update_task, &args, sizeof(args), NULL);
	(void)daos_obj_close(args.oh, NULL);
	return daos_der2errno(rc);
}

/** Fills in the object of @entry, and reserves quota for it. */
static int
entry_prepare(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_txn_file *file, struct dfs_entry *entry)
{
	struct timespec written;
	int             rc;

	if (file->staged == NULL) {
		entry->chunk_size = dir->chunk_size;
		if (file->will_be_large)
			rc = dfs_oid_new(txn->dfs, dir, S_IFREG, OC_UNKNOWN, &entry->oid);
		else
			rc = small_oid_new(txn->dfs, dir, name, file->bytes, &entry->oid);
		return rc != 0 ? rc : dfs_reserve_new(dir, entry, &follow_up_add(txn, CHARGE_NEW, dir, name, entry)->reservation);
	}
	entry->oid = file->staged->oid;
	entry->chunk_size = file->staged->chunk_size;
	rc = dfs_obj_changed_at(file->staged, &entry->epoch, &written);
	entry->epoch = MAX_OF(entry->epoch, dfs_obj_seen_at(file->staged));
	if (rc != 0)
		return rc;
	return dfs_reserve_change(txn->dfs, entry, dir, &follow_up_add(txn, CHARGE_MOVED, dir, name, entry)->reservation);
}

/** Inserts @entry with @xattr unless that is NULL, and with the access control list that @dir hands down. */
static int
entry_insert_new(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, struct dfs_entry *entry, const struct dfs_xattr *xattr)
{
	struct dfs_xattr xattrs[3];
	uint32_t         nr = 0;
	daos_size_t      acl_bytes = 0;
	void            *acl = NULL;
	int              rc = dfs_acl_load(dir, DFS_ACL_DEFAULT, &acl, &acl_bytes);

	if (rc != 0)
		return rc;
	entry->mode = dfs_acl_new_mode(acl, acl_bytes, entry->mode, 0);
	if (dfs_acl_is_extended(acl_bytes))
		xattrs[nr++] = (struct dfs_xattr){DFS_ACL_ACCESS, acl, acl_bytes};
	if (acl != NULL && S_ISDIR(entry->mode))
		xattrs[nr++] = (struct dfs_xattr){DFS_ACL_DEFAULT, acl, acl_bytes};
	if (nr > 0)
		entry->size = DFS_SIZE_ACL;
	if (xattr != NULL)
		xattrs[nr++] = *xattr;
	rc = dfs_entry_insert_with(dir->oh, txn->th, name, entry, xattrs, nr);
	free(acl);
	return rc;
}

static struct dfs_entry
entry_of_new(dfs_t *dfs, mode_t mode, struct timespec when)
{
	return (struct dfs_entry){.mode = mode,
				  .mtime = when,
				  .ctime = dfs_ctime_at(dfs, when),
				  .atime = when,
				  .has_atime = true,
				  .uid = geteuid(),
				  .gid = getegid()};
}

int
dfs_txn_create(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_txn_file *file)
{
	struct dfs_entry entry = entry_of_new(txn->dfs, FILE_MODE, file->mtime);
	int              rc = file->xattr.bytes > DFS_MAX_XATTR_LEN ? E2BIG : dfs_name_check(name);

	dir = dir_or_root(txn->dfs, dir);
	if (rc == 0)
		rc = creation_begin(txn, dir, name);
	if (rc == 0)
		rc = entry_prepare(txn, dir, name, file, &entry);
	if (rc == 0)
		rc = entry_insert_new(txn, dir, name, &entry, &file->xattr);
	for (uint32_t i = 0; rc == 0 && i < file->more_xattr_nr; i++)
		rc = xattr_write(txn, dir->oh, name, &file->more_xattrs[i]);
	if (rc != 0)
		return rc;
	if (file->staged != NULL)
		return dfs_entry_remove(file->staged_dir->oh, txn->th, file->staged->name);
	return file->bytes == 0 ? 0 : small_data_write(txn, entry.oid, file);
}

int
dfs_txn_mkdir(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, mode_t mode, const struct dfs_xattr *xattr,
	      dfs_obj_t **ret_dir)
{
	struct dfs_entry entry = entry_of_new(txn->dfs, S_IFDIR | mode, dfs_now());
	struct dfs_place place;
	int              rc = dfs_name_check(name);

	dir = dir_or_root(txn->dfs, dir);
	entry.chunk_size = dir->chunk_size;
	entry.oclass = dir->oclass;
	if (rc == 0)
		rc = creation_begin(txn, dir, name);
	if (rc == 0)
		rc = dfs_oid_new(txn->dfs, dir, S_IFDIR, OC_UNKNOWN, &entry.oid);
	if (rc == 0)
		rc = dfs_reserve_new(dir, &entry, &follow_up_add(txn, CHARGE_NEW, dir, name, &entry)->reservation);
	if (rc == 0)
		rc = entry_insert_new(txn, dir, name, &entry, xattr);
	if (rc == 0)
		rc = dfs_obj_from_entry(txn->dfs, dir->oid, name, O_RDWR, &entry, ret_dir);
	if (rc != 0)
		return rc;
	place = dfs_obj_place(*ret_dir);
	return dfs_record_put(txn->dfs, txn->th, entry.oid, &place);
}

/* ---- removing and moving ---- */

/** What the name of @item holds: its entry, or a pointer if the file has hard links. */
static struct dfs_entry
name_content(const struct dfs_item *item)
{
	return item->entry.link_nr > 0 ? (struct dfs_entry){.oid = item->entry.oid, .is_pointer = true} : item->entry;
}

int
dfs_txn_remove(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item)
{
	struct dfs_entry content = name_content(item);
	struct dfs_gone  gone = {0};
	int              rc = S_ISDIR(item->entry.mode) ? EISDIR : dfs_write_check(txn->dfs);

	dir = dir_or_root(txn->dfs, dir);
	if (rc == 0)
		rc = dfs_name_dropped_at(txn->dfs, txn->th, dir->oh, item->obj->name, &content, &gone);
	if (rc == 0)
		rc = dfs_entry_remove(dir->oh, txn->th, item->obj->name);
	if (rc == 0 && gone.found)
		follow_up_add(txn, DESTROY, dir, item->obj->name, &item->entry)->gone = gone;
	return rc;
}

/** Stores the @fields of @entry, whose name is @name in @dir, and @xattr unless that is NULL. */
static int
entry_update(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_xattr *xattr, uint32_t fields,
	     struct dfs_entry entry)
{
	struct dfs_row row = {.oh = dir->oh};
	bool           in_table = entry.link_nr > 0;
	int            rc = dfs_write_check(txn->dfs);

	if (rc == 0 && in_table)
		rc = dfs_row_open(txn->dfs, DFS_ROW_ENTRY, dfs_oid2ino(entry.oid), &row);
	if (rc != 0)
		return rc;
	entry.ctime = txn->ctime;
	rc = dfs_entry_change_tx(row.oh, txn->th, in_table ? row.key : name, fields | DFS_FIELDS_CTIME, &entry);
	if (rc == 0 && xattr != NULL)
		rc = xattr_write(txn, row.oh, in_table ? row.key : name, xattr);
	if (in_table)
		dfs_row_close(&row);
	return rc;
}

int
dfs_txn_set_xattr(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, const struct dfs_xattr *xattr)
{
	return entry_update(txn, dir_or_root(txn->dfs, dir), item->obj->name, xattr, 0, item->entry);
}

int
dfs_txn_set_mtime(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, struct timespec mtime)
{
	struct dfs_entry entry = item->entry;

	entry.mtime = mtime;
	entry.epoch = MAX_OF(MAX_OF(entry.epoch, item->data_epoch), dfs_obj_seen_at(item->obj));
	return entry_update(txn, dir_or_root(txn->dfs, dir), item->obj->name, NULL, DFS_FIELDS_MTIME, entry);
}

/**
 * The attributes are read outside the transaction, because listing them would count as a read of the whole directory. That is
 * safe: the transaction has read the entry, so it does not commit if they have changed since.
 */
static int
image_of_item(dfs_obj_t *dir, const struct dfs_item *item, struct dfs_entry_image **ret_image)
{
	int rc = dfs_image_load(dir->oh, DAOS_TX_NONE, item->obj->name, ret_image);

	return rc == ENOENT || rc == E2BIG ? ERESTART : rc;
}

/** Lets a mount that has the file open find it at its new name. */
static int
file_moved(struct dfs_txn *txn, struct dfs_entry *entry, const dfs_obj_t *to_dir, const char *to_name)
{
	struct dfs_place place = dfs_place_of(to_dir->oid, to_name);

	return dfs_place_moved(txn->dfs, txn->th, entry, &place);
}

int
dfs_txn_move(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, dfs_obj_t *to_dir, const char *to_name,
	     const struct dfs_xattr *xattr)
{
	struct dfs_entry_image *image = NULL;
	struct follow_up       *charge;
	int                     rc = S_ISDIR(item->entry.mode) ? EISDIR : dfs_write_check(txn->dfs);

	dir = dir_or_root(txn->dfs, dir);
	to_dir = dir_or_root(txn->dfs, to_dir);
	charge = follow_up_add(txn, CHARGE_MOVED, to_dir, to_name, &item->entry);
	if (rc == 0)
		rc = dir_require(txn, to_dir, to_name);
	if (rc == 0)
		rc = dfs_reserve_move(dir, item->obj->name, to_dir, to_name, false, &charge->reservation);
	if (rc == 0)
		rc = image_of_item(dir, item, &image);
	if (rc == 0)
		rc = dfs_entry_remove(dir->oh, txn->th, item->obj->name);
	if (rc == 0)
		rc = file_moved(txn, dfs_image_entry(image), to_dir, to_name);
	if (rc == 0)
		rc = dfs_image_insert(to_dir->oh, txn->th, to_name, image);
	if (rc == 0 && xattr != NULL)
		rc = entry_update(txn, to_dir, to_name, xattr, 0, item->entry);
	dfs_image_free(image);
	return rc;
}

int
dfs_txn_touch(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_item *item)
{
	d_iov_t dkey;
	int     rc;

	dir = dir_or_root(txn->dfs, dir);
	rc = dir_require(txn, dir, name);
	if (rc != 0)
		return rc;
	if (item != NULL) /* no attribute has an empty name, so this removes nothing */
		return xattr_write(txn, dir->oh, name, &(struct dfs_xattr){.name = ""});
	d_iov_set(&dkey, (char *)name, strlen(name));
	return daos_der2errno(daos_obj_punch_dkeys(dir->oh, txn->th, 0, 1, &dkey, NULL));
}

/* ---- directories that come and go ---- */

int
dfs_txn_rmdir(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item)
{
	int rc = S_ISDIR(item->entry.mode) ? dfs_write_check(txn->dfs) : ENOTDIR;

	dir = dir_or_root(txn->dfs, dir);
	if (rc == 0)
		rc = dfs_dir_retire(txn->dfs, txn->th, item->entry.oid);
	(void)follow_up_add(txn, CHARGE_DROP, dir, item->obj->name, &item->entry);
	return rc != 0 ? rc : dfs_entry_remove(dir->oh, txn->th, item->obj->name);
}

/** The file stays under the same quota, so its charge needs no change. */
int
dfs_txn_wrap(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, const char *inner_name,
	     const struct dfs_xattr *dir_xattr, dfs_obj_t **ret_dir)
{
	struct dfs_entry_image *image = NULL;
	int                     rc = S_ISDIR(item->entry.mode) ? EISDIR : dfs_write_check(txn->dfs);

	dir = dir_or_root(txn->dfs, dir);
	if (rc == 0)
		rc = image_of_item(dir, item, &image);
	if (rc == 0)
		rc = dfs_entry_remove(dir->oh, txn->th, item->obj->name);
	if (rc == 0)
		rc = dfs_txn_mkdir(txn, dir, item->obj->name, 0755, dir_xattr, ret_dir);
	if (rc == 0)
		rc = file_moved(txn, dfs_image_entry(image), *ret_dir, inner_name);
	if (rc == 0)
		rc = dfs_image_insert((*ret_dir)->oh, txn->th, inner_name, image);
	dfs_image_free(image);
	return rc;
}

static int
refuse_other_name(void *only_name, const char *name)
{
	return strcmp(name, only_name) == 0 ? 0 : ENOTEMPTY;
}

int
dfs_txn_unwrap(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, const struct dfs_item *inner)
{
	struct dfs_entry_image *image = NULL;
	int                     rc = S_ISDIR(inner->entry.mode) ? EISDIR : dfs_write_check(txn->dfs);

	dir = dir_or_root(txn->dfs, dir);
	if (rc == 0)
		rc = dfs_txn_list(txn, item->obj, refuse_other_name, inner->obj->name);
	if (rc == 0)
		rc = image_of_item(item->obj, inner, &image);
	if (rc == 0)
		rc = dfs_entry_remove(dir->oh, txn->th, item->obj->name);
	if (rc == 0)
		rc = file_moved(txn, dfs_image_entry(image), dir, item->obj->name);
	if (rc == 0)
		rc = dfs_image_insert(dir->oh, txn->th, item->obj->name, image);
	if (rc == 0) /* this also removes the directory's record */
		rc = daos_der2errno(dfs_dir_punch(txn->dfs, txn->th, item->entry.oid));
	(void)follow_up_add(txn, CHARGE_DROP, dir, item->obj->name, &item->entry);
	(void)follow_up_add(txn, CHARGE_MOVED, dir, item->obj->name, &inner->entry);
	dfs_image_free(image);
	return rc;
}

/* ---- the fence ---- */

static int
fence_read(dfs_t *dfs, daos_handle_t th, uint32_t copy, uint64_t *ret_value)
{
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_FENCE, copy, &row);

	if (rc != 0)
		return rc;
	rc = dfs_numbers_get(&row, th, ret_value, 1);
	dfs_row_close(&row);
	return rc == ENOENT ? 0 : rc;
}

int
dfs_txn_read_fence(struct dfs_txn *txn, uint32_t copy, uint64_t *ret_value)
{
	D_ASSERT(copy < DFS_FENCE_COPY_NR);
	return fence_read(txn->dfs, txn->th, copy, ret_value);
}

/** Only this transaction reads the row behind the copies, so a stream of other transactions cannot make it restart. */
static int
fence_raise_tx(daos_handle_t th, void *arg)
{
	dfs_t   *dfs = arg;
	uint64_t value = 0;
	int      rc = fence_read(dfs, th, DFS_FENCE_COPY_NR, &value);

	value++;
	for (uint32_t copy = 0; rc == 0 && copy <= DFS_FENCE_COPY_NR; copy++) {
		struct dfs_row row;

		rc = dfs_row_open(dfs, DFS_ROW_FENCE, copy, &row);
		if (rc != 0)
			break;
		rc = dfs_numbers_put(&row, th, &value, 1);
		dfs_row_close(&row);
	}
	return rc;
}

int
dfs_fence_raise(dfs_t *dfs)
{
	int rc = dfs_write_check(dfs);

	return rc != 0 ? rc : dfs_tx_run(dfs, fence_raise_tx, dfs);
}
