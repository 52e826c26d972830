/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Entries of directories: a dkey each, of the directory's object. Each function below that changes
 * one is a single update or punch of that dkey, or part of a transaction, hence atomic
 * (dfs_internal.h, invariants 1 and 2).
 */
#include "dfs/dfs_acl.h"
#include "dfs/dfs_internal.h"

#include <stdatomic.h>
#include "base/invariants.h"
#include "container/cont_client.h"
#include "dfs/dfs_bucket.h"
#include "dfs/names/dfs_voucher.h"
#include "object/client/obj_client_voucher.h"
#include "object/client/obj_client.h"
#include "object/obj_rpc.h"
#include "platform/platform.h"
#include "ult/ult.h"

static void
key_set(d_iov_t *key, const char *name)
{
	d_iov_set(key, (char *)name, strlen(name));
}

/** A descriptor of the whole inode; @iov of DFS_INODE_BYTES. */
static void
inode_iod(daos_iod_t *iod, daos_recx_t *recx)
{
	*recx = (daos_recx_t){.rx_idx = 0, .rx_nr = DFS_INODE_BYTES};
	*iod  = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = recx};
	key_set(&iod->iod_name, DFS_INODE_AKEY);
}

/** Checks an update of an inode before it is sent. @cond is its condition (invariants 1 and 2 in dfs_internal.h). */
static void
dfs_inode_update_check_invariants(uint64_t cond, const daos_iod_t *iod, const d_sg_list_t *sgl)
{
	uint64_t bytes = 0;

	D_ASSERT(iod->iod_nr == sgl->sg_nr);
	for (unsigned i = 0; i < iod->iod_nr; i++) {
		D_ASSERT(iod->iod_recxs[i].rx_idx + iod->iod_recxs[i].rx_nr <= DFS_INODE_BYTES);
		D_ASSERT(iod->iod_recxs[i].rx_nr == sgl->sg_iovs[i].iov_len);
		bytes += iod->iod_recxs[i].rx_nr;
	}
	D_ASSERT(cond == DAOS_COND_AKEY_UPDATE || (cond == DAOS_COND_DKEY_INSERT && bytes == DFS_INODE_BYTES));
}

static void
single_iod(daos_iod_t *iod, const char *akey, daos_size_t bytes)
{
	*iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = bytes, .iod_nr = 1};
	key_set(&iod->iod_name, akey);
}

static void
sgl_set(d_sg_list_t *sgl, d_iov_t *iov, const void *buf, size_t bytes)
{
	d_iov_set(iov, (void *)buf, bytes);
	*sgl = (d_sg_list_t){.sg_nr = bytes > 0, .sg_iovs = iov};
}

/** The text of a link must be as long as the inode says: both are written together. */
static int
take_value(struct dfs_entry *entry, const char *buf, daos_size_t bytes)
{
	if (!S_ISLNK(entry->mode))
		return 0;
	if (bytes == 0 || bytes != entry->size || memchr(buf, 0, bytes) != NULL)
		return EIO;
	entry->value = strndup(buf, bytes);
	return entry->value == NULL ? ENOMEM : 0;
}

int
dfs_entry_fetch_tx(daos_handle_t parent_oh, daos_handle_t th, const char *name, bool value, struct dfs_entry *ret_entry)
{
	uint8_t          bytes[DFS_INODE_BYTES] = {0}, pointer[DFS_OID_BYTES];
	char             buf[DFS_MAX_PATH];
	daos_iod_t       iods[3];
	d_sg_list_t      sgls[3];
	d_iov_t          iovs[3], dkey;
	daos_recx_t      recx;
	struct dfs_entry entry;
	int              rc;

	key_set(&dkey, name);
	inode_iod(&iods[0], &recx);
	sgl_set(&sgls[0], &iovs[0], bytes, sizeof(bytes));
	single_iod(&iods[1], DFS_POINTER_AKEY, DAOS_REC_ANY);
	sgl_set(&sgls[1], &iovs[1], pointer, sizeof(pointer));
	single_iod(&iods[2], DFS_SLINK_AKEY, DAOS_REC_ANY);
	sgl_set(&sgls[2], &iovs[2], buf, sizeof(buf));
	rc = daos_obj_fetch(parent_oh, th, 0, &dkey, value ? 3 : 2, iods, sgls, NULL, NULL);
	if (rc == -DER_NONEXIST || (rc == 0 && iods[0].iod_size == 0 && iods[1].iod_size == 0))
		return ENOENT;
	if (rc != 0)
		return daos_der2errno(rc);
	if (iods[1].iod_size == sizeof(pointer)) {
		*ret_entry = (struct dfs_entry){.oid = dfs_oid_decode(pointer), .is_pointer = true};
		return 0;
	}
	rc = iods[0].iod_size == 1 ? dfs_inode_decode(bytes, &entry) : EIO;
	if (rc == 0 && value)
		rc = take_value(&entry, buf, iods[2].iod_size);
	if (rc == EIO)
		D_ERROR("directory entry \"%s\" is damaged: its inode makes no sense\n", name);
	if (rc == 0)
		*ret_entry = entry;
	return rc;
}

int
dfs_entry_fetch(daos_handle_t parent_oh, const char *name, bool value, struct dfs_entry *ret_entry)
{
	return dfs_entry_fetch_tx(parent_oh, DAOS_TX_NONE, name, value, ret_entry);
}

int
dfs_entry_fetch_raw(daos_handle_t parent_oh, const char *name, uint8_t ret_bytes[DFS_INODE_BYTES], bool *ret_is_link)
{
	char        buf[DFS_MAX_PATH];
	daos_iod_t  iods[2];
	d_sg_list_t sgls[2];
	d_iov_t     iovs[2], dkey;
	daos_recx_t recx;
	int         rc;

	key_set(&dkey, name);
	inode_iod(&iods[0], &recx);
	sgl_set(&sgls[0], &iovs[0], ret_bytes, DFS_INODE_BYTES);
	single_iod(&iods[1], DFS_SLINK_AKEY, DAOS_REC_ANY);
	sgl_set(&sgls[1], &iovs[1], buf, sizeof(buf));
	rc = daos_obj_fetch(parent_oh, DAOS_TX_NONE, 0, &dkey, 2, iods, sgls, NULL, NULL);
	if (rc == -DER_NONEXIST || (rc == 0 && iods[0].iod_size != 1))
		return ENOENT;
	*ret_is_link = iods[1].iod_size > 0;
	return daos_der2errno(rc);
}

int
dfs_entry_insert(daos_handle_t parent_oh, const char *name, const struct dfs_entry *entry)
{
	return dfs_entry_insert_tx(parent_oh, DAOS_TX_NONE, name, entry);
}

int
dfs_entry_insert_tx(daos_handle_t parent_oh, daos_handle_t th, const char *name, const struct dfs_entry *entry)
{
	uint8_t     bytes[DFS_INODE_BYTES];
	bool        link = S_ISLNK(entry->mode);
	daos_iod_t  iods[2];
	d_sg_list_t sgls[2];
	d_iov_t     iovs[2], dkey;
	daos_recx_t recx;

	dfs_inode_encode(entry, bytes);
	key_set(&dkey, name);
	inode_iod(&iods[0], &recx);
	sgl_set(&sgls[0], &iovs[0], bytes, sizeof(bytes));
	if (link) {
		single_iod(&iods[1], DFS_SLINK_AKEY, entry->size);
		sgl_set(&sgls[1], &iovs[1], entry->value, entry->size);
	}
	D_CHECK_INVARIANTS(dfs_inode_update_check_invariants(DAOS_COND_DKEY_INSERT, &iods[0], &sgls[0]));
	return daos_der2errno(daos_obj_update(parent_oh, th, DAOS_COND_DKEY_INSERT, &dkey, link ? 2 : 1, iods, sgls, NULL));
}

int
dfs_quiet_update(daos_handle_t parent_oh, daos_handle_t th, uint64_t conds, d_iov_t *dkey, unsigned nr, daos_iod_t *iods,
		 d_sg_list_t *sgls)
{
	daos_obj_update_t args = {.oh = parent_oh, .th = th, .flags = conds, .dkey = dkey, .nr = nr, .iods = iods, .sgls = sgls};

	return client_run(dc_obj_update_quiet_task, &args, sizeof(args), NULL);
}

/** @param args  where, and in which transaction */
static int
entry_change(daos_obj_update_t args, bool quiet, const char *name, uint32_t fields, const struct dfs_entry *entry)
{
	uint8_t     bytes[DFS_INODE_BYTES];
	daos_recx_t recxs[DFS_F_NR];
	d_iov_t     iovs[DFS_F_NR], dkey;
	d_sg_list_t sgl = {.sg_iovs = iovs};
	daos_iod_t  iod;

	if (fields == 0)
		return 0;
	dfs_inode_encode(entry, bytes);
	key_set(&dkey, name);
	inode_iod(&iod, recxs);
	iod.iod_nr = dfs_fields_extents(fields, bytes, recxs, iovs);
	sgl.sg_nr = iod.iod_nr;
	args.flags = DAOS_COND_AKEY_UPDATE;
	args.dkey = &dkey;
	args.nr = 1;
	args.iods = &iod;
	args.sgls = &sgl;
	D_CHECK_INVARIANTS(dfs_inode_update_check_invariants(args.flags, &iod, &sgl));
	return daos_der2errno(client_run(quiet ? dc_obj_update_quiet_task : dc_obj_update_task, &args, sizeof(args), NULL));
}

int
dfs_entry_change_tx(daos_handle_t oh, daos_handle_t th, const char *name, uint32_t fields, const struct dfs_entry *entry)
{
	return entry_change((daos_obj_update_t){.oh = oh, .th = th}, true, name, fields, entry);
}

int
dfs_row_change(const struct dfs_row *row, daos_handle_t th, uint32_t fields, const struct dfs_entry *entry)
{
	return entry_change((daos_obj_update_t){.oh = row->oh, .th = th}, false, row->key, fields, entry);
}

int
dfs_entry_change(daos_handle_t parent_oh, const char *name, uint32_t fields, const struct dfs_entry *entry)
{
	return dfs_entry_change_tx(parent_oh, DAOS_TX_NONE, name, fields, entry);
}

int
dfs_entry_remove(daos_handle_t parent_oh, daos_handle_t th, const char *name)
{
	d_iov_t dkey;

	key_set(&dkey, name);
	return daos_der2errno(daos_obj_punch_dkeys(parent_oh, th, DAOS_COND_PUNCH, 1, &dkey, NULL));
}

/* ---- transactions ---- */

#define TRY_NR_MAX   1000u /* about half a minute */
#define QUICK_TRY_NR 8u
#define PAUSE_NS     (50 * NSEC_PER_USEC) /* at most, before the first try that is not quick; up to 1,024 times that later */

/** Not inlined, so that scripts/check-yield finds its boundary in the call graph. */
__attribute__((noinline)) void
dfs_pause(uint64_t ns)
{
	ult_sleep_ns(ns);
}

struct tx_job {
	dfs_t     *dfs;
	dfs_obj_t *dirs[2]; /* whose names it changes; NULL: none */
	int (*fn)(daos_handle_t th, void *arg);
	void *arg;
	bool  is_blind; /* it inserts a name without reading it, so EEXIST is its result and not a conflict */
};

/** ERESTART: something that it looked at, a name that came or went, has changed. */
static int
tx_commit(const struct tx_job *job, daos_handle_t th)
{
	int          der = daos_tx_commit(th, NULL), rc = der == OBJ_RC_CROWDED ? EUSERS : daos_der2errno(der);
	daos_epoch_t epoch;

	for (unsigned i = 0; i < ARRAY_NR(job->dirs) && job->dirs[i] != NULL; i++) {
		if (rc == ENOENT) /* this may be the guard of dfs_dir_require() */
			job->dirs[i]->record_doubted = true;
		if (rc == 0 && dc_tx_epoch(client_current(), th, NULL, &epoch) == 0)
			dfs_obj_note_change(job->dirs[i], epoch);
	}
	return rc == ENOENT || (rc == EEXIST && !job->is_blind) ? ERESTART : rc;
}

static int
tx_try(const struct tx_job *job)
{
	daos_handle_t th;
	int           rc = daos_der2errno(daos_tx_open(job->dfs->coh, &th, DAOS_TF_COND_AT_COMMIT, NULL));

	if (rc != 0)
		return rc;
	if (job->dirs[0] != NULL && dfs_vouchers_get() != NULL)
		dc_tx_set_voucher(client_current(), th, &dfs_vouchers_get()->names);
	rc = job->fn(th, job->arg);
	if (rc == 0)
		rc = tx_commit(job, th);
	(void)daos_tx_close(th, NULL);
	return rc == EAGAIN ? ETIMEDOUT : rc; /* A request was repeated until its time was up, so this is no conflict. */
}

/** Pauses let rivals pass, and the clock of the engine that is read first catch up with changes that a faster one has stamped. */
static int
tx_run(const struct tx_job *job)
{
	int rc = ERESTART;

	for (unsigned tries = 0; rc == ERESTART && tries < TRY_NR_MAX; tries++) {
		if (tries >= QUICK_TRY_NR)
			dfs_pause(plat_random() % (PAUSE_NS << MIN_OF(tries - QUICK_TRY_NR, 10u)));
		rc = tx_try(job);
	}
	return rc == ERESTART ? EBUSY : rc;
}

int
dfs_tx_run(dfs_t *dfs, int (*fn)(daos_handle_t th, void *arg), void *arg)
{
	return tx_run(&(struct tx_job){.dfs = dfs, .fn = fn, .arg = arg});
}

void
dfs_obj_note_change(dfs_obj_t *obj, daos_epoch_t epoch)
{
	daos_epoch_t seen = obj->tx_at;

	while (seen < epoch && !atomic_compare_exchange_weak(&obj->tx_at, &seen, epoch))
		;
}

int
dfs_tx_run_in(dfs_obj_t *dir1, dfs_obj_t *dir2, int (*fn)(daos_handle_t th, void *arg), void *arg)
{
	return tx_run(&(struct tx_job){.dfs = dir1->dfs, .dirs = {dir1, dir2}, .fn = fn, .arg = arg});
}

int
dfs_tx_run_insert(dfs_obj_t *dir, int (*fn)(daos_handle_t th, void *arg), void *arg)
{
	return tx_run(&(struct tx_job){.dfs = dir->dfs, .dirs = {dir}, .fn = fn, .arg = arg, .is_blind = true});
}

/* ---- images ---- */

/* What a file keeps after its last name. A rename that replaces the file needs the rest of the transaction. */
#define UNNAMED_XATTR_NR_MAX    1024u
#define UNNAMED_XATTR_BYTES_MAX (OBJ_TX_BYTES_MAX / 4)

#define REPLACE_XATTR_NR_MAX 1024u /* of both entries; with more, the old dkey is punched whole */

struct image_xattr {
	char       *akey; /**< with its prefix */
	void       *value;
	daos_size_t bytes;
};

struct dfs_entry_image {
	struct dfs_entry    entry;
	struct image_xattr *xattrs;
	uint32_t            xattr_nr;
};

struct dfs_entry *
dfs_image_entry(struct dfs_entry_image *image)
{
	return &image->entry;
}

void
dfs_image_free(struct dfs_entry_image *image)
{
	if (image == NULL)
		return;
	for (uint32_t i = 0; i < image->xattr_nr; i++) {
		free(image->xattrs[i].akey);
		free(image->xattrs[i].value);
	}
	free(image->xattrs);
	free(image->entry.value);
	free(image);
}

static int
image_add_xattr(void *arg, const char *akey, daos_size_t bytes)
{
	struct dfs_entry_image *image = arg;
	struct image_xattr     *x;

	x = realloc(image->xattrs, (image->xattr_nr + 1) * sizeof(*x));
	if (x == NULL)
		return ENOMEM;
	image->xattrs = x;
	x += image->xattr_nr;
	*x = (struct image_xattr){.akey = strdup(akey), .value = malloc(bytes), .bytes = bytes};
	image->xattr_nr++;
	return x->akey == NULL || x->value == NULL ? ENOMEM : 0;
}

static int
image_load_values(daos_handle_t oh, const char *name, struct dfs_entry_image *image)
{
	for (uint32_t i = 0; i < image->xattr_nr; i++) {
		struct image_xattr *x = &image->xattrs[i];
		daos_iod_t          iod;
		d_sg_list_t         sgl;
		d_iov_t             iov, dkey;
		int                 rc;

		key_set(&dkey, name);
		single_iod(&iod, x->akey, DAOS_REC_ANY);
		sgl_set(&sgl, &iov, x->value, x->bytes);
		rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
		if (rc != 0)
			return daos_der2errno(rc);
		x->bytes = iod.iod_size; /* 0: it was removed meanwhile, writing it punches */
	}
	return 0;
}

/**
 * A listing in a transaction would count as a read of the whole directory, so this reads outside of @th. That is safe: @th depends
 * on the dkey, and does not commit if that has changed.
 */
static int
image_load_xattrs(daos_handle_t oh, daos_handle_t th, const char *name, struct dfs_entry_image *image)
{
	int rc = dfs_xattr_each(oh, DAOS_TX_NONE, name, image_add_xattr, image);

	if (rc == 0)
		rc = image_load_values(oh, name, image);
	return daos_handle_is_valid(th) && (rc == ENOENT || rc == E2BIG) ? ERESTART : rc;
}

int
dfs_image_load(daos_handle_t parent_oh, daos_handle_t th, const char *name, struct dfs_entry_image **ret_image)
{
	struct dfs_entry_image *image = calloc(1, sizeof(*image));
	int                     rc;

	if (image == NULL)
		return ENOMEM;
	rc = dfs_entry_fetch_tx(parent_oh, th, name, true, &image->entry);
	if (rc == 0 && !image->entry.is_pointer)
		rc = image_load_xattrs(parent_oh, th, name, image);
	if (rc == 0)
		*ret_image = image;
	else
		dfs_image_free(image);
	return rc;
}

void
dfs_image_drop_arrival(struct dfs_entry_image *image)
{
	for (uint32_t i = 0; i < image->xattr_nr; i++)
		if (strcmp(image->xattrs[i].akey, DFS_XATTR_PREFIX DFS_ARRIVAL_XATTR) == 0)
			image->xattrs[i].bytes = 0;
}

static bool
image_has(const struct dfs_entry_image *image, const char *akey)
{
	for (uint32_t i = 0; i < image->xattr_nr; i++)
		if (strcmp(image->xattrs[i].akey, akey) == 0)
			return true;
	return false;
}

/** Write @image; what @old has beyond it is punched in the same update. EOVERFLOW: too many extended attributes */
static int
image_write(daos_handle_t oh, daos_handle_t th, const char *name, uint64_t cond, struct dfs_entry_image *image,
	    const struct dfs_entry_image *old)
{
	uint32_t     room = image->xattr_nr + (old == NULL ? 0 : old->xattr_nr) + 3, nr = 0;
	daos_iod_t  *iods = calloc(room, sizeof(*iods));
	d_sg_list_t *sgls = calloc(room, sizeof(*sgls));
	d_iov_t     *iovs = calloc(room, sizeof(*iovs));
	uint8_t      bytes[DFS_INODE_BYTES];
	bool         link = S_ISLNK(image->entry.mode);
	daos_recx_t  recx;
	d_iov_t      dkey;
	int          rc = ENOMEM;

	if (iods == NULL || sgls == NULL || iovs == NULL)
		goto out;
	key_set(&dkey, name);
	if (image->entry.is_pointer) {
		dfs_oid_encode(image->entry.oid, bytes);
		single_iod(&iods[nr], DFS_POINTER_AKEY, DFS_OID_BYTES);
		sgl_set(&sgls[nr], &iovs[nr], bytes, DFS_OID_BYTES);
	} else {
		dfs_inode_encode(&image->entry, bytes);
		inode_iod(&iods[nr], &recx);
		sgl_set(&sgls[nr], &iovs[nr], bytes, sizeof(bytes));
	}
	nr++;
	if (old != NULL && old->entry.is_pointer && !image->entry.is_pointer)
		single_iod(&iods[nr++], DFS_POINTER_AKEY, 0);
	if (link || (old != NULL && S_ISLNK(old->entry.mode))) {
		single_iod(&iods[nr], DFS_SLINK_AKEY, link ? image->entry.size : 0);
		sgl_set(&sgls[nr], &iovs[nr], image->entry.value, link ? image->entry.size : 0);
		nr++;
	}
	for (uint32_t i = 0; i < image->xattr_nr; i++, nr++) {
		single_iod(&iods[nr], image->xattrs[i].akey, image->xattrs[i].bytes);
		sgl_set(&sgls[nr], &iovs[nr], image->xattrs[i].value, image->xattrs[i].bytes);
	}
	for (uint32_t i = 0; old != NULL && i < old->xattr_nr; i++)
		if (!image_has(image, old->xattrs[i].akey))
			single_iod(&iods[nr++], old->xattrs[i].akey, 0);
	rc = nr > OBJ_IOD_NR_MAX ? EOVERFLOW : daos_der2errno(daos_obj_update(oh, th, cond, &dkey, nr, iods, sgls, NULL));
out:
	free(iods);
	free(sgls);
	free(iovs);
	return rc;
}

int
dfs_image_insert(daos_handle_t parent_oh, daos_handle_t th, const char *name, struct dfs_entry_image *image)
{
	return image_write(parent_oh, th, name, DAOS_COND_DKEY_INSERT, image, NULL);
}

/** A removal must fit into its transaction, whatever the file has. The ACL stays, because the mode alone may allow more. */
static void
image_shrink(struct dfs_entry_image *image)
{
	uint64_t bytes = 0;
	uint32_t kept_nr = 0;

	for (uint32_t i = 0; i < image->xattr_nr; i++) {
		struct image_xattr x = image->xattrs[i];

		bytes += x.bytes;
		if ((i < UNNAMED_XATTR_NR_MAX && bytes <= UNNAMED_XATTR_BYTES_MAX) ||
		    dfs_acl_is_name(x.akey + strlen(DFS_XATTR_PREFIX))) {
			image->xattrs[kept_nr++] = x;
		} else {
			free(x.akey);
			free(x.value);
		}
	}
	image->xattr_nr = kept_nr;
}

int
dfs_entry_copy(daos_handle_t oh, const char *key, const struct dfs_entry *entry, daos_handle_t th, const struct dfs_row *to)
{
	struct dfs_entry_image *image = calloc(1, sizeof(*image));
	int                     rc;

	if (image == NULL)
		return ENOMEM;
	image->entry = *entry;
	rc = key == NULL ? 0 : image_load_xattrs(oh, th, key, image);
	if (rc == 0) {
		image_shrink(image);
		rc = image_write(to->oh, th, to->key, 0, image, NULL);
	}
	image->entry.value = NULL; /* the caller's */
	dfs_image_free(image);
	return rc;
}

int
dfs_entry_insert_with(daos_handle_t parent_oh, daos_handle_t th, const char *name, const struct dfs_entry *entry,
		      const struct dfs_xattr *xattrs, uint32_t xattr_nr)
{
	struct dfs_entry_image *image;
	int                     rc = 0;

	if (xattr_nr == 0)
		return dfs_entry_insert_tx(parent_oh, th, name, entry);
	image = calloc(1, sizeof(*image));
	if (image == NULL)
		return ENOMEM;
	for (uint32_t i = 0; rc == 0 && i < xattr_nr; i++) {
		char akey[sizeof(DFS_XATTR_PREFIX) + DFS_MAX_XATTR_NAME], *value;

		snprintf(akey, sizeof(akey), DFS_XATTR_PREFIX "%s", xattrs[i].name);
		rc = image_add_xattr(image, akey, xattrs[i].bytes + 1);
		if (rc == 0) {
			value = image->xattrs[i].value;
			value[0] = DFS_XATTR_TAG;
			memcpy(value + 1, xattrs[i].value, xattrs[i].bytes);
		}
	}
	image->entry = *entry;
	if (rc == 0)
		rc = dfs_image_insert(parent_oh, th, name, image);
	image->entry.value = NULL; /* the caller's */
	dfs_image_free(image);
	return rc;
}

int
dfs_image_replace(daos_handle_t parent_oh, daos_handle_t th, const char *name, struct dfs_entry_image *image,
		  const struct dfs_entry_image *old)
{
	d_iov_t dkey, akey;
	int     rc;

	if (image->xattr_nr + old->xattr_nr > REPLACE_XATTR_NR_MAX && daos_handle_is_valid(th))
		return dfs_entry_remove(parent_oh, th, name) ?: image_write(parent_oh, th, name, 0, image, NULL);
	rc = image_write(parent_oh, th, name, DAOS_COND_DKEY_UPDATE, image, old);
	if (rc != 0 || !image->entry.is_pointer || old->entry.is_pointer)
		return rc;
	D_ASSERT(daos_handle_is_valid(th));
	key_set(&dkey, name);
	key_set(&akey, DFS_INODE_AKEY);
	return daos_der2errno(daos_obj_punch_akeys(parent_oh, th, 0, &dkey, 1, &akey, NULL));
}

int
dfs_entry_replace(daos_handle_t parent_oh, daos_handle_t th, const char *name, const struct dfs_entry *entry,
		  const struct dfs_entry_image *old)
{
	return dfs_image_replace(parent_oh, th, name, &(struct dfs_entry_image){.entry = *entry}, old);
}

int
dfs_pointer_write(daos_handle_t parent_oh, daos_handle_t th, const char *name, daos_obj_id_t oid, const struct dfs_entry_image *old)
{
	struct dfs_entry_image image = {.entry = {.oid = oid, .is_pointer = true}};

	return old == NULL ? dfs_image_insert(parent_oh, th, name, &image) : dfs_image_replace(parent_oh, th, name, &image, old);
}
