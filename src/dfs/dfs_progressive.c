/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/dfs_progressive.h"

#include <daos/dfs_lib_int.h>
#include "base/release.h"
#include "client/client_array.h"
#include "client/client_layout.h"
#include "dfs/dfs_feature.h"
#include "dfs/dfs_internal.h"
#include "object/client/obj_client.h"
#include "placement/pl_class.h"
#include "placement/pl_first.h"

#define FILLING_NR       4096u /* directories whose new files a mount counts */
#define TRIES_PER_TARGET 16u   /* one search in nine million fails, and its head lies elsewhere */

/* A run is the heads of one directory that share a target. It ends at the first of these limits. */
#define RUN_FILE_NR         1024u
#define RUN_WRITTEN_BYTES   (16ULL << 20)
#define RUN_UNWRITTEN_BYTES (256ULL << 20) /* what the heads of empty files would take if they were filled later */

/** A directory in which this mount creates files. */
struct dfs_filling {
	ino_t    dir;
	uint64_t file_nr;
	uint64_t unwritten_nr;  /**< files whose first byte this mount has not written */
	uint64_t written_bytes; /**< to heads */
	uint64_t seed;          /**< selects the target of the first run, unless @stays_by */
	bool     stays_by;      /**< the first run goes to the directory's own target */
	bool     has_met_full;  /**< a write has found no space, so each later head takes the next target */
};

int
dfs_array_open(dfs_t *dfs, daos_obj_id_t oid, unsigned int mode, daos_size_t chunk_size, daos_handle_t *ret_oh)
{
	if (client_array_is_head(oid))
		return client_array_open_head(dfs->coh, oid, mode, chunk_size, ret_oh);
	return daos_array_open_with_attr(dfs->coh, oid, DAOS_TX_NONE, mode, 1, chunk_size, ret_oh, NULL);
}

int
dfs_head_destroy(dfs_t *dfs, daos_obj_id_t head, daos_epoch_t decided_at)
{
	daos_handle_t oh;
	int           rc = dfs_array_open(dfs, head, DAOS_OO_RW, 1, &oh); /* the chunk size plays no part */

	if (rc != 0)
		return daos_der2errno(rc);
	client_array_set_decided_at(oh, decided_at);
	rc = daos_array_destroy(oh, DAOS_TX_NONE, NULL);
	(void)daos_array_close(oh, NULL);
	return daos_der2errno(rc);
}

/** No condition of a punch says that a dkey is missing. So the transaction inserts the spread mark, which its punch removes. */
static int
unspread_head_punch(daos_handle_t oh, daos_handle_t th)
{
	uint64_t    mark = ARRAY_DKEY_MARK;
	uint8_t     value = 1;
	daos_recx_t recx = {.rx_nr = 1};
	daos_iod_t  iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t     dkey, iov;
	int         rc;

	d_iov_set(&dkey, &mark, sizeof(mark));
	d_iov_set(&iov, &value, sizeof(value));
	client_array_akey(&iod.iod_name);
	rc = daos_obj_update(oh, th, DAOS_COND_DKEY_INSERT, &dkey, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL);
	if (rc == 0)
		rc = daos_obj_punch(oh, th, 0, NULL);
	return rc != 0 ? rc : daos_tx_commit(th, NULL);
}

int
dfs_small_head_destroy(dfs_t *dfs, daos_obj_id_t head, daos_epoch_t decided_at)
{
	daos_handle_t oh, th;
	int           rc = daos_obj_open(dfs->coh, head, DAOS_OO_RW, &oh, NULL);

	if (rc != 0)
		return daos_der2errno(rc);
	dc_obj_set_decided_at(client_current(), oh, decided_at);
	rc = daos_tx_open(dfs->coh, &th, DAOS_TF_COND_AT_COMMIT, NULL);
	if (rc == 0) {
		rc = unspread_head_punch(oh, th);
		(void)daos_tx_close(th, NULL);
	}
	(void)daos_obj_close(oh, NULL);
	if (rc == -DER_EXIST || rc == -DER_NOSPACE || rc == -DER_IO)
		return dfs_head_destroy(dfs, head, decided_at);
	return daos_der2errno(rc);
}

int
dfs_oid2tail(daos_obj_id_t oid, daos_obj_id_t *tail)
{
	if (tail == NULL)
		return EINVAL;
	if (!client_array_is_head(oid))
		return ENOENT;
	*tail = client_array_tail_of(oid);
	return 0;
}

/* ---- which files are progressive ---- */

unsigned
dfs_default_features(void)
{
	const char *plain = getenv("DFS_PLAIN_LAYOUT");

	return d_compat_3480b63() || (plain != NULL && strcmp(plain, "1") == 0) ? 0 : DFS_FEATURES_OF_LAYOUT;
}

bool
dfs_attr_names_file_class(const dfs_attr_t *attr)
{
	daos_oclass_hints_t file_hint, dir_hint;

	if (attr->da_oclass_id != OC_UNKNOWN || attr->da_file_oclass_id != OC_UNKNOWN)
		return true;
	return dfs_hints_parse(attr->da_hints, &file_hint, &dir_hint) == 0 && file_hint != 0;
}

/**
 * Finds the class of heads, or OC_UNKNOWN if the user has named a class or a hint for all files of the container. The superblock
 * does not say who chose its class for files. The library only chooses an erasure code with all groups and the container's rd_fac.
 */
static int
head_class_find(dfs_t *dfs, daos_oclass_id_t *ret_cid)
{
	struct pl_class head, tail;
	int             rc;

	*ret_cid = OC_UNKNOWN;
	if (dfs->attr.da_oclass_id != OC_UNKNOWN || dfs->file_hint != 0)
		return 0;
	rc = dc_obj_get_oclass(client_current(), dfs->coh, DAOS_OT_ARRAY_BYTE, DAOS_OCH_SHD_TINY, ret_cid);
	if (rc != 0 || dfs->attr.da_file_oclass_id == OC_UNKNOWN)
		return daos_der2errno(rc);
	if (pl_class_find(*ret_cid, &head) != 0 || pl_class_find(dfs->attr.da_file_oclass_id, &tail) != 0 || !tail.ec ||
	    tail.grp_nr != MAX_NUM_GROUPS || tail.failures_max != head.failures_max)
		*ret_cid = OC_UNKNOWN;
	return 0;
}

int
dfs_upgrade_layout(dfs_t *dfs)
{
	daos_oclass_id_t head_cid;
	int              rc = dfs == NULL ? EINVAL : dfs_write_check(dfs);
	bool             wants_sorted = rc == 0 && dfs_wants_sorted_split(dfs->coh, daos_obj_id2type(dfs->root.oid));

	if (rc == 0 && dfs_has_feature(dfs, wants_sorted ? DFS_FEATURE_SORTED_SPLIT : DFS_FEATURE_SPLIT))
		return EALREADY;
	if (rc == 0)
		rc = head_class_find(dfs, &head_cid);
	if (rc == 0 && head_cid == OC_UNKNOWN)
		rc = ENOTSUP;
	if (rc == 0)
		rc = dfs_add_feature(dfs, DFS_FEATURE_PROGRESSIVE);
	if (rc == 0)
		rc = dfs_add_feature(dfs, DFS_FEATURE_SPLIT);
	return rc == 0 && wants_sorted ? dfs_add_feature(dfs, DFS_FEATURE_SORTED_SPLIT) : rc;
}

/* ---- where heads are placed ---- */

/** Returns the slot for @dir, which may still describe another directory. NULL: no memory. The caller holds the mount's lock. */
static struct dfs_filling *
filling_slot(dfs_t *dfs, ino_t dir)
{
	if (dfs->fillings == NULL)
		dfs->fillings = calloc(FILLING_NR, sizeof(*dfs->fillings));
	return dfs->fillings == NULL ? NULL : &dfs->fillings[(dir * 0x9e3779b97f4a7c15ULL >> 32) % FILLING_NR];
}

void
dfs_dir_note_new(dfs_t *dfs, daos_obj_id_t oid)
{
	struct dfs_filling *slot;

	if (!dfs_has_feature(dfs, DFS_FEATURE_PROGRESSIVE))
		return;
	pthread_mutex_lock(&dfs->lock);
	slot = filling_slot(dfs, dfs_oid2ino(oid));
	if (slot != NULL)
		*slot = (struct dfs_filling){.dir = dfs_oid2ino(oid), .seed = dfs_oid2ino(oid), .stays_by = true};
	pthread_mutex_unlock(&dfs->lock);
}

/** Returns the state of the directory of @file, or NULL if this mount has none. The caller holds the mount's lock. */
static struct dfs_filling *
filling_of_parent(const dfs_obj_t *file)
{
	ino_t               dir = dfs_oid2ino(file->parent_oid);
	struct dfs_filling *slot = file->dfs->fillings == NULL ? NULL : filling_slot(file->dfs, dir);

	return slot != NULL && slot->dir == dir ? slot : NULL;
}

void
dfs_file_note_write(dfs_obj_t *file, daos_off_t off, daos_size_t bytes)
{
	struct dfs_filling *filling;

	if (!client_array_is_head(file->oid) || off >= file->chunk_size || bytes == 0)
		return;
	pthread_mutex_lock(&file->dfs->lock);
	filling = filling_of_parent(file);
	if (filling != NULL) {
		filling->written_bytes += MIN_OF(bytes, file->chunk_size - off);
		if (off == 0 && filling->unwritten_nr > 0)
			filling->unwritten_nr--;
	}
	pthread_mutex_unlock(&file->dfs->lock);
}

void
dfs_file_note_no_space(dfs_obj_t *file)
{
	struct dfs_filling *filling;

	pthread_mutex_lock(&file->dfs->lock);
	filling = filling_of_parent(file);
	if (filling != NULL)
		filling->has_met_full = true;
	pthread_mutex_unlock(&file->dfs->lock);
}

/** Counts new file @number in @dir, and returns the state before it. */
static struct dfs_filling
filling_count(dfs_t *dfs, const dfs_obj_t *dir, daos_obj_id_t number)
{
	struct dfs_filling  filling = {.dir = dfs_oid2ino(dir->oid), .seed = dfs_oid2ino(number)};
	struct dfs_filling *slot;

	pthread_mutex_lock(&dfs->lock);
	slot = filling_slot(dfs, filling.dir);
	if (slot != NULL && slot->dir != filling.dir)
		*slot = filling;
	if (slot != NULL) {
		filling = *slot;
		slot->file_nr++;
		slot->unwritten_nr++;
	}
	pthread_mutex_unlock(&dfs->lock);
	return filling;
}

/** Returns how many runs the heads that @filling has counted would fill. */
static uint64_t
full_run_nr(const struct dfs_filling *filling, daos_size_t chunk_bytes)
{
	uint64_t by_files = filling->file_nr / RUN_FILE_NR;
	uint64_t by_unwritten = filling->unwritten_nr / MAX_OF(RUN_UNWRITTEN_BYTES / chunk_bytes, 1ULL);
	uint64_t by_written = filling->written_bytes / RUN_WRITTEN_BYTES;
	uint64_t by_bytes = MAX_OF(by_written, by_unwritten);

	return MAX_OF(by_files, by_bytes);
}

/**
 * Returns the run of a new file. After run 0, files go to the runs 1 to 4, then to the next 16 runs, and so on. Names that are
 * neighbours in a listing share a run.
 */
static uint64_t
run_choose(const struct dfs_filling *filling, daos_size_t chunk_bytes, const char *name)
{
	uint64_t first_run = 0, bits = 0;
	d_iov_t  dkey;

	if (filling->has_met_full)
		return filling->file_nr;
	for (uint64_t nr = full_run_nr(filling, chunk_bytes); nr > 0; nr /= 4) {
		first_run += 1ULL << bits;
		bits += 2;
	}
	if (bits == 0 || name == NULL)
		return first_run + filling->file_nr % (1ULL << bits);
	d_iov_set(&dkey, (char *)name, strlen(name));
	return first_run + (dc_obj_dkey_order(&dkey) >> (64 - bits));
}

/** Counts new file @number, and finds the target of its head. The runs of a directory take the pool's targets in turn. */
static int
head_target_choose(const dfs_obj_t *dir, const char *name, daos_obj_id_t number, daos_oclass_id_t head_cid,
		   struct pl_first_draw *ret_draw)
{
	dfs_t             *dfs = dir->dfs;
	struct dfs_filling filling = filling_count(dfs, dir, number);
	daos_obj_id_t      origin = filling.stays_by ? dir->oid : (daos_obj_id_t){.lo = filling.seed};
	uint64_t           run = run_choose(&filling, dir->chunk_size != 0 ? dir->chunk_size : dfs->attr.da_chunk_size, name);
	int                rc = client_obj_first_draw(dfs->coh, origin, head_cid, ret_draw);

	if (rc == 0 && ret_draw->rank_nr > 0) {
		if (run > 0 || !filling.stays_by) /* the search for one target takes as many tries as the pool has targets */
			pl_first_draw_widen(ret_draw);
		run = run * ret_draw->rank_span + ret_draw->rank_idx;
		ret_draw->rank_idx = (uint32_t)(run % ret_draw->rank_nr);
		ret_draw->tgt_idx = (uint32_t)((ret_draw->tgt_idx + run / ret_draw->rank_nr) % ret_draw->tgt_nr);
	}
	return daos_der2errno(rc);
}

/** Tries all salts with one number after the other, beginning with @number, until the first draw of placement is @wanted. */
static int
head_id_search(dfs_t *dfs, const struct pl_first_draw *wanted, daos_obj_id_t number, daos_oclass_id_t head_cid,
	       daos_oclass_id_t tail_cid, daos_obj_id_t *ret_oid)
{
	uint64_t try_nr = (uint64_t)TRIES_PER_TARGET * wanted->rank_nr * wanted->tgt_nr;
	int      rc = 0;

	for (uint64_t i = 0; rc == 0 && number.lo <= UINT32_MAX; i++) {
		*ret_oid = client_array_head_id(number, head_cid, tail_cid, (uint8_t)i);
		if (i >= try_nr || pl_first_draw_matches(wanted, *ret_oid))
			break;
		if ((uint8_t)i == UINT8_MAX)
			rc = dfs_oid_mark(dfs, &number);
	}
	return rc;
}

int
dfs_file_oid_new(dfs_t *dfs, const dfs_obj_t *dir, const char *name, daos_oclass_id_t cid, daos_obj_id_t *ret_oid)
{
	daos_oclass_id_t     head_cid = OC_UNKNOWN;
	struct pl_first_draw wanted;
	daos_obj_id_t        number;
	int                  rc = dfs_oid_new(dfs, dir, S_IFREG, cid, ret_oid);

	/* The ID of a head has room for 32 bits of lo. Only a program that allocates IDs by itself can exhaust them. */
	if (rc != 0 || !dfs_has_feature(dfs, DFS_FEATURE_PROGRESSIVE) || cid != OC_UNKNOWN || dir->oclass != OC_UNKNOWN ||
	    ret_oid->lo > UINT32_MAX)
		return rc;
	rc = head_class_find(dfs, &head_cid);
	if (rc != 0 || head_cid == OC_UNKNOWN)
		return rc;
	number = (daos_obj_id_t){.lo = ret_oid->lo, .hi = (uint32_t)ret_oid->hi};
	rc = head_target_choose(dir, name, number, head_cid, &wanted);
	return rc != 0 ? rc : head_id_search(dfs, &wanted, number, head_cid, daos_obj_id2class(*ret_oid), ret_oid);
}
