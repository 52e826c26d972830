/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * File systems: creating, mounting, describing. The container's property DAOS_PROP_CO_ROOTS names
 * the super object and the root directory. It is set last when a file system is created: what it
 * names is complete.
 */
#include "dfs/diff/diff_hint.h"
#include <daos_history.h>
#include "dfs/orphans/orphan_reaper.h"
#include "dfs/writeback/wb_ops.h"

#include <endian.h>
#include <unistd.h>
#include "base/release.h"
#include "container/cont_client.h"
#include "client/client_layout.h"
#include "dfs/dfs_feature.h"
#include "dfs/session/dfs_session.h"

/* ---- superblock ---- */

enum sb_field { SB_MAGIC, SB_VERSION, SB_LAYOUT, SB_CHUNK, SB_OCLASS, SB_DIR_OCLASS, SB_FILE_OCLASS,
	SB_MODE, SB_HINTS, SB_NR };

static const struct {
	const char *akey;
	unsigned    bytes;
} sb_fields[SB_NR] = {
	[SB_MAGIC] = {"DFS_MAGIC", 8},
	[SB_VERSION] = {"DFS_SB_VERSION", 2},
	[SB_LAYOUT] = {DFS_LAYOUT_AKEY, 2},
	[SB_CHUNK] = {"DFS_CHUNK_SIZE", 8},
	[SB_OCLASS] = {"DFS_OBJ_CLASS", 4},
	[SB_DIR_OCLASS] = {"DFS_DIR_OBJ_CLASS", 4},
	[SB_FILE_OCLASS] = {"DFS_FILE_OBJ_CLASS", 4},
	[SB_MODE] = {"DFS_MODE", 4},
	[SB_HINTS] = {"DFS_HINTS", DAOS_CONT_HINT_MAX_LEN},
};

struct superblock {
	uint64_t    num[SB_NR]; /* little endian, as stored */
	char        hints[DAOS_CONT_HINT_MAX_LEN];
	daos_iod_t  iods[SB_NR];
	d_sg_list_t sgls[SB_NR];
	d_iov_t     iovs[SB_NR];
	d_iov_t     dkey;
};

static void
sb_prepare(struct superblock *sb)
{
	d_iov_set(&sb->dkey, DFS_SB_DKEY, strlen(DFS_SB_DKEY));
	for (unsigned i = 0; i < SB_NR; i++) {
		sb->iods[i] = (daos_iod_t){
		    .iod_type = DAOS_IOD_SINGLE, .iod_size = sb_fields[i].bytes, .iod_nr = 1};
		d_iov_set(&sb->iods[i].iod_name, (char *)sb_fields[i].akey, strlen(sb_fields[i].akey));
		d_iov_set(&sb->iovs[i], i == SB_HINTS ? (void *)sb->hints : &sb->num[i],
			  sb_fields[i].bytes);
		sb->sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &sb->iovs[i]};
	}
}

/** @ret_value  0: it is missing, or damaged */
static int
sb_number(daos_handle_t super_oh, enum sb_field field, uint64_t *ret_value)
{
	struct superblock sb = {0};
	int               rc;

	sb_prepare(&sb);
	sb.iods[field].iod_size = DAOS_REC_ANY;
	rc = daos_obj_fetch(super_oh, DAOS_TX_NONE, 0, &sb.dkey, 1, &sb.iods[field], &sb.sgls[field], NULL, NULL);
	*ret_value = rc == 0 ? le64toh(sb.num[field]) : 0;
	return rc == -DER_NONEXIST || rc == -DER_REC2BIG ? 0 : daos_der2errno(rc);
}

int
dfs_super_version_set(dfs_t *dfs, unsigned version)
{
	struct superblock sb = {.num[SB_VERSION] = htole64(version)};

	sb_prepare(&sb);
	return daos_der2errno(
		daos_obj_update(dfs->super_oh, DAOS_TX_NONE, 0, &sb.dkey, 1, &sb.iods[SB_VERSION], &sb.sgls[SB_VERSION], NULL));
}

int
dfs_super_raise(dfs_t *dfs)
{
	uint64_t version;
	int      rc;

	if (dfs->raised)
		return 0;
	rc = sb_number(dfs->super_oh, SB_VERSION, &version);
	if (rc == 0 && version < DFS_SB_VERSION_LINKS)
		rc = dfs_super_version_set(dfs, DFS_SB_VERSION_LINKS);
	if (rc == 0)
		dfs->raised = true;
	return rc;
}

static bool
is_known_layout(uint64_t layout)
{
	return (layout & ~(uint64_t)DFS_FEATURES_KNOWN) == DFS_LAYOUT_VERSION;
}

static int
sb_write(daos_handle_t super_oh, const dfs_attr_t *attr, unsigned features, bool again)
{
	struct superblock sb = {0};
	uint64_t          version = 0, layout = 0;
	int               rc = again ? sb_number(super_oh, SB_VERSION, &version) : 0;

	if (rc == 0 && again)
		rc = sb_number(super_oh, SB_LAYOUT, &layout);
	if (rc != 0)
		return rc;
	sb_prepare(&sb);
	sb.num[SB_MAGIC]       = htole64(DFS_SB_MAGIC);
	sb.num[SB_VERSION] = htole64(version > DFS_SB_VERSION_NEW && version <= DFS_SB_VERSION ? version : DFS_SB_VERSION_NEW);
	sb.num[SB_LAYOUT] = htole64(is_known_layout(layout) ? layout : DFS_LAYOUT_VERSION | features);
	sb.num[SB_CHUNK]       = htole64(attr->da_chunk_size);
	sb.num[SB_OCLASS]      = htole64(attr->da_oclass_id);
	sb.num[SB_DIR_OCLASS]  = htole64(attr->da_dir_oclass_id);
	sb.num[SB_FILE_OCLASS] = htole64(attr->da_file_oclass_id);
	sb.num[SB_MODE]        = htole64(attr->da_mode);
	memcpy(sb.hints, attr->da_hints, sizeof(sb.hints));
	return daos_der2errno(daos_obj_update(super_oh, DAOS_TX_NONE, again ? 0 : DAOS_COND_DKEY_INSERT, &sb.dkey,
					      SB_NR, sb.iods, sb.sgls, NULL));
}

static int
sb_check(const struct superblock *sb)
{
	if (le64toh(sb->num[SB_MAGIC]) != DFS_SB_MAGIC) {
		D_ERROR("not a file system: the superblock's magic number is %#" PRIx64 "\n",
			le64toh(sb->num[SB_MAGIC]));
		return EINVAL;
	}
	if (le64toh(sb->num[SB_VERSION]) > DFS_SB_VERSION || !is_known_layout(le64toh(sb->num[SB_LAYOUT]))) {
		D_ERROR("file system of superblock version %" PRIu64 ", layout version %" PRIu64
			"; this library knows %u and %u\n", le64toh(sb->num[SB_VERSION]),
			le64toh(sb->num[SB_LAYOUT]), DFS_SB_VERSION, DFS_LAYOUT_VERSION);
		return EPROTO;
	}
	return le64toh(sb->num[SB_CHUNK]) == 0 ? EINVAL : 0;
}

static int
sb_fetch(dfs_t *dfs)
{
	struct superblock sb = {0};
	dfs_attr_t       *attr = &dfs->attr;
	int               rc;

	sb_prepare(&sb);
	for (unsigned i = 0; i < SB_NR; i++)
		sb.iods[i].iod_size = DAOS_REC_ANY;
	rc = daos_obj_fetch(dfs->super_oh, DAOS_TX_NONE, 0, &sb.dkey, SB_NR, sb.iods, sb.sgls, NULL, NULL);
	if (rc == -DER_NONEXIST || (rc == 0 && sb.iods[SB_MAGIC].iod_size == 0)) {
		D_ERROR("the super object of the container has no superblock\n");
		return ENOENT;
	}
	if (rc != 0)
		return daos_der2errno(rc);
	rc = sb_check(&sb);
	if (rc != 0)
		return rc;
	if (le64toh(sb.num[SB_VERSION]) == DFS_SB_VERSION)
		dfs_ledger_hint(dfs);
	dfs->features = le64toh(sb.num[SB_LAYOUT]) & DFS_FEATURES_KNOWN;
	if (dfs_has_feature(dfs, DFS_FEATURE_IN_REPAIR) && (dfs->writable || !client_cont_losses(dfs->coh).salvages)) {
		D_ERROR("a repair of the file system has not ended: run `daos filesystem check --flags drop-lost`\n");
		return EUCLEAN;
	}
	sb.hints[sizeof(sb.hints) - 1] = '\0';
	attr->da_chunk_size = le64toh(sb.num[SB_CHUNK]);
	attr->da_oclass_id = (daos_oclass_id_t)le64toh(sb.num[SB_OCLASS]);
	attr->da_dir_oclass_id = (daos_oclass_id_t)le64toh(sb.num[SB_DIR_OCLASS]);
	attr->da_file_oclass_id = (daos_oclass_id_t)le64toh(sb.num[SB_FILE_OCLASS]);
	attr->da_mode = (uint32_t)le64toh(sb.num[SB_MODE]);
	memcpy(attr->da_hints, sb.hints, sizeof(sb.hints));
	return 0;
}

int
dfs_root_insert(daos_handle_t super_oh, const struct daos_prop_co_roots *roots)
{
	struct timespec  now  = dfs_now();
	struct dfs_entry root = {.mode = S_IFDIR | 0755, .oid = roots->cr_oids[1], .mtime = now,
				 .ctime = now, .uid = geteuid(), .gid = getegid()};

	return dfs_entry_insert(super_oh, DFS_ROOT_NAME, &root);
}

int
dfs_super_create(daos_handle_t coh, const struct daos_prop_co_roots *roots, const dfs_attr_t *attr, unsigned features, bool again)
{
	daos_handle_t oh;
	int           rc = daos_der2errno(daos_obj_open(coh, roots->cr_oids[0], DAOS_OO_RW, &oh, NULL));

	if ((features & DFS_FEATURE_SPLIT) && !d_compat_d558e95() &&
	    dfs_wants_sorted_split(coh, daos_obj_id2type(roots->cr_oids[1])))
		features |= DFS_FEATURE_SORTED_SPLIT;
	if (rc != 0)
		return rc;
	rc = dfs_root_insert(oh, roots);
	if (rc == 0 || rc == EEXIST) /* there already: an earlier try got that far */
		rc = sb_write(oh, attr, features, again);
	daos_obj_close(oh, NULL);
	return rc;
}

/* ---- mounting ---- */

int
dfs_roots_query(daos_handle_t coh, struct daos_prop_co_roots *ret_roots)
{
	daos_prop_t                     *prop = daos_prop_alloc(2);
	const struct daos_prop_co_roots *roots;
	int                              rc;

	if (prop == NULL)
		return ENOMEM;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_ROOTS;
	rc = daos_der2errno(daos_cont_query(coh, NULL, prop, NULL));
	roots = rc == 0 ? prop->dpp_entries[1].dpe_val_ptr : NULL;
	if (rc == 0 && prop->dpp_entries[0].dpe_val != DAOS_PROP_CO_LAYOUT_POSIX) {
		D_ERROR("the container has no file system: its layout type is not POSIX\n");
		rc = EINVAL;
	} else if (rc == 0 && (roots == NULL || (roots->cr_oids[1].hi == 0 && roots->cr_oids[1].lo == 0))) {
		D_ERROR("the container has no superblock: its creation is in progress, or was interrupted\n");
		rc = ENOENT;
	} else if (rc == 0) {
		*ret_roots = *roots;
	}
	daos_prop_free(prop);
	return rc;
}

static int
root_open(dfs_t *dfs, const struct dfs_entry *entry)
{
	dfs_obj_t *root;
	int        rc = dfs_obj_from_entry(dfs, dfs->super_oid, DFS_ROOT_NAME, dfs->writable ? O_RDWR : O_RDONLY, entry, &root);

	if (rc != 0)
		return rc;
	dfs->root = *root;
	free(root);
	return 0;
}

static int
mount_root(dfs_t *dfs)
{
	struct dfs_entry entry;
	int              rc = dfs_entry_fetch(dfs->super_oh, DFS_ROOT_NAME, false, &entry);

	if (rc == 0 && !S_ISDIR(entry.mode))
		rc = EIO;
	return rc != 0 ? rc : root_open(dfs, &entry);
}

static int
mount_init(dfs_t *dfs, const struct daos_prop_co_roots *roots)
{
	int rc = sb_fetch(dfs);

	if (rc == 0 && dfs_hints_parse(dfs->attr.da_hints, &dfs->file_hint, &dfs->dir_hint) != 0)
		D_WARN("hints \"%s\" of the container are not understood and ignored\n",
		       dfs->attr.da_hints);
	if (rc == 0)
		rc = mount_root(dfs);
	if (rc == 0 && dfs->writable && dfs_has_feature(dfs, DFS_FEATURE_OBJECT_LOCK)) {
		D_INFO("the container is an S3 bucket with object lock: it is mounted read-only, and only S3 can modify it\n");
		dfs->writable = false;
	}
	return rc;
}

static int
mount_init_without_super(dfs_t *dfs, const struct daos_prop_co_roots *roots)
{
	return root_open(dfs, &(struct dfs_entry){.mode = S_IFDIR, .oid = roots->cr_oids[1]});
}

static int
mount_create(daos_handle_t poh, daos_handle_t coh, int flags, const struct daos_prop_co_roots *roots,
	     int (*init)(dfs_t *dfs, const struct daos_prop_co_roots *roots), dfs_t **ret_dfs)
{
	dfs_t *dfs = calloc(1, sizeof(*dfs));
	int    rc;

	if (dfs == NULL)
		return ENOMEM;
	dfs->poh      = poh;
	dfs->coh      = coh;
	dfs->writable = (flags & O_ACCMODE) == O_RDWR;
	pthread_mutex_init(&dfs->lock, NULL);
	dfs->ledger = dfs_ledger_create();
	dfs->reaper = dfs_reaper_create(dfs);
	dfs->super_oid = roots->cr_oids[0];
	rc = dfs->ledger == NULL || dfs->reaper == NULL ? ENOMEM : 0;
	if (rc == 0)
		rc = daos_der2errno(
			daos_obj_open(coh, dfs->super_oid, dfs->writable ? DAOS_OO_RW : DAOS_OO_RO, &dfs->super_oh, NULL));
	if (rc == 0)
		rc = dfs_hint_init(dfs);
	if (rc == 0) {
		dfs_ledger_skip_notices(dfs);
		rc = init(dfs, roots);
	}
	if (rc == 0) {
		client_cont_checks_files(coh);
		dc_cont_forget_splits(client_current(), coh); /* A process that shares the handle may have rolled back. */
		*ret_dfs = dfs;
		return 0;
	}
	dfs_reaper_destroy(dfs->reaper);
	if (daos_handle_is_valid(dfs->super_oh))
		daos_obj_close(dfs->super_oh, NULL);
	dfs_ledger_destroy(dfs->ledger);
	pthread_mutex_destroy(&dfs->lock);
	free(dfs);
	return rc;
}

int
dfs_mount_roots(daos_handle_t poh, daos_handle_t coh, int flags, const struct daos_prop_co_roots *roots, dfs_t **ret_dfs)
{
	return mount_create(poh, coh, flags, roots, mount_init, ret_dfs);
}

int
dfs_mount_without_super(daos_handle_t poh, daos_handle_t coh, const struct daos_prop_co_roots *roots, dfs_t **ret_dfs)
{
	return mount_create(poh, coh, O_RDONLY, roots, mount_init_without_super, ret_dfs);
}

/** A handle from daos_cont_open() reads a snapshot only if the container is a follower's copy. */
static bool
is_reader_of_copy(daos_handle_t coh)
{
	struct client  *cl = client_current();
	struct dc_cont *cont = cl == NULL ? NULL : dc_hdl2cont(cl, coh);
	bool            is_reader = cont != NULL && cont->dc_snap != 0 && !cont->dc_shared;

	if (cont != NULL)
		dc_cont_put(cont);
	return is_reader;
}

int
dfs_mount(daos_handle_t poh, daos_handle_t coh, int flags, dfs_t **dfs)
{
	struct daos_prop_co_roots roots;
	dfs_t                    *mounted;
	int                       rc;

	if (dfs == NULL || (flags & O_ACCMODE) == O_WRONLY)
		return EINVAL;
	rc = dfs_roots_query(coh, &roots);
	if (rc == 0)
		rc = dfs_mount_roots(poh, coh, flags, &roots, &mounted);
	if (rc != 0)
		return rc;
	if (mounted->attr.da_mode == DFS_BALANCED && !(flags & DFS_BALANCED)) {
		D_ERROR("the container was created in balanced mode, and is mounted in no other: pass DFS_BALANCED\n");
		(void)dfs_umount(mounted);
		return EPERM;
	}
	mounted->reads_copy = is_reader_of_copy(coh);
	mounted->mode = mounted->attr.da_mode | (uint32_t)(flags & DFS_BALANCED);
	*dfs          = mounted;
	return 0;
}

int
dfs_umount(dfs_t *dfs)
{
	int rc;

	if (dfs == NULL)
		return EINVAL;
	if (dfs->handles != NULL)
		return EINVAL; /* of dfs_connect() */
	if (dfs->pool_gets > 0 || dfs->cont_gets > 0) {
		D_ERROR("handles taken with dfs_pool_get() or dfs_cont_get() were not given back\n");
		return EBUSY;
	}
	dfs_reaper_destroy(dfs->reaper);
	rc = dfs_quota_sync(dfs);
	if (rc != 0)
		D_INFO("another client will add the last changes of this mount to the quotas: %s\n", strerror(rc));
	dfs_session_end(dfs); /* Its thread looks at the cache. */
	wb_cache_destroy(dfs);
	dfs_ledger_destroy(dfs->ledger);
	rc = dfs_obj_close_handle(&dfs->root);
	daos_obj_close(dfs->super_oh, NULL);
	(void)daos_cont_unpin_moment(dfs->coh, dfs->pin); /* After an error, it ends with the container's handle. */
	if (dfs->snap != 0)
		daos_cont_close(dfs->coh, NULL);
	pthread_mutex_destroy(&dfs->lock);
	free(dfs->fillings);
	free(dfs->record_numbers);
	free(dfs->prefix);
	free(dfs->losses.v);
	free(dfs);
	return rc;
}

int
dfs_query(dfs_t *dfs, dfs_attr_t *attr)
{
	int rc = 0;

	if (dfs == NULL || attr == NULL)
		return EINVAL;
	*attr = dfs->attr;
	if (attr->da_dir_oclass_id == OC_UNKNOWN)
		rc = dfs_default_oclass(dfs, S_IFDIR, &attr->da_dir_oclass_id);
	if (rc == 0 && attr->da_file_oclass_id == OC_UNKNOWN)
		rc = dfs_default_oclass(dfs, S_IFREG, &attr->da_file_oclass_id);
	return rc;
}

int
dfs_set_prefix(dfs_t *dfs, const char *prefix)
{
	char  *copy = NULL;
	size_t len  = 0;

	if (dfs == NULL || (prefix != NULL && prefix[0] != '/'))
		return EINVAL;
	if (prefix != NULL) {
		len = strnlen(prefix, DFS_MAX_PATH);
		if (len == DFS_MAX_PATH)
			return ENAMETOOLONG;
		while (len > 0 && prefix[len - 1] == '/')
			len--;
	}
	if (len > 0) {
		copy = strndup(prefix, len);
		if (copy == NULL)
			return ENOMEM;
	}
	free(dfs->prefix);
	dfs->prefix = copy;
	return 0;
}

/* ---- lending the handles ---- */

static int
hdl_get(dfs_t *dfs, uint32_t *gets, daos_handle_t hdl, daos_handle_t *ret_hdl)
{
	pthread_mutex_lock(&dfs->lock);
	(*gets)++;
	pthread_mutex_unlock(&dfs->lock);
	*ret_hdl = hdl;
	return 0;
}

static int
hdl_put(dfs_t *dfs, uint32_t *gets, daos_handle_t hdl, daos_handle_t own)
{
	int rc = EINVAL;

	pthread_mutex_lock(&dfs->lock);
	if (*gets > 0 && hdl.cookie == own.cookie) {
		(*gets)--;
		rc = 0;
	}
	pthread_mutex_unlock(&dfs->lock);
	return rc;
}

int
dfs_pool_get(dfs_t *dfs, daos_handle_t *poh)
{
	return dfs == NULL || poh == NULL ? EINVAL : hdl_get(dfs, &dfs->pool_gets, dfs->poh, poh);
}

int
dfs_pool_put(dfs_t *dfs, daos_handle_t poh)
{
	return dfs == NULL ? EINVAL : hdl_put(dfs, &dfs->pool_gets, poh, dfs->poh);
}

int
dfs_cont_get(dfs_t *dfs, daos_handle_t *coh)
{
	return dfs == NULL || coh == NULL ? EINVAL : hdl_get(dfs, &dfs->cont_gets, dfs->coh, coh);
}

int
dfs_cont_put(dfs_t *dfs, daos_handle_t coh)
{
	return dfs == NULL ? EINVAL : hdl_put(dfs, &dfs->cont_gets, coh, dfs->coh);
}
