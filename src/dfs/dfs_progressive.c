/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/dfs_progressive.h"

#include <daos/dfs_lib_int.h>
#include "client/client_array.h"
#include "client/client_layout.h"
#include "dfs/dfs_feature.h"
#include "dfs/dfs_internal.h"
#include "object/obj_client.h"
#include "placement/pl_class.h"
#include "placement/pl_first.h"

#define FILLING_NR       4096u /* directories whose new files a mount counts */
#define FIRST_RUN_NR     1024u /* files of a directory whose heads share one target */
#define TRIES_PER_TARGET 16u   /* one search in nine million fails, and its head lies elsewhere */

/** A directory in which this mount creates files. */
struct dfs_filling {
	ino_t    dir;
	uint64_t file_nr;
	uint64_t seed;     /**< selects the targets of the heads */
	bool     stays_by; /**< the first run of heads goes to the directory's own target */
};

int
dfs_array_open(dfs_t *dfs, daos_obj_id_t oid, unsigned int mode, daos_size_t chunk_size, daos_handle_t *ret_oh)
{
	if (client_array_is_head(oid))
		return client_array_open_head(dfs->coh, oid, mode, chunk_size, ret_oh);
	return daos_array_open_with_attr(dfs->coh, oid, DAOS_TX_NONE, mode, 1, chunk_size, ret_oh, NULL);
}

int
dfs_head_destroy(dfs_t *dfs, daos_obj_id_t head)
{
	daos_handle_t oh;
	int           rc = dfs_array_open(dfs, head, DAOS_OO_RW, 1, &oh); /* the chunk size plays no part */

	if (rc != 0)
		return daos_der2errno(rc);
	rc = daos_array_destroy(oh, DAOS_TX_NONE, NULL);
	(void)daos_array_close(oh, NULL);
	return daos_der2errno(rc);
}

/* ---- which files are progressive ---- */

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

	if (rc == 0 && dfs_has_feature(dfs, DFS_FEATURE_PROGRESSIVE))
		return EALREADY;
	if (rc == 0)
		rc = head_class_find(dfs, &head_cid);
	if (rc == 0 && head_cid == OC_UNKNOWN)
		rc = ENOTSUP;
	return rc != 0 ? rc : dfs_add_feature(dfs, DFS_FEATURE_PROGRESSIVE);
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
	}
	pthread_mutex_unlock(&dfs->lock);
	return filling;
}

/**
 * Returns an ID whose first shard is on the target that the head should get. The number of targets grows with the directory, and
 * names that are neighbours in a listing share a target.
 */
static daos_obj_id_t
neighbour_choose(dfs_t *dfs, const dfs_obj_t *dir, const char *name, daos_obj_id_t number)
{
	struct dfs_filling filling = filling_count(dfs, dir, number);
	uint64_t           range = 0, bits = 0;
	d_iov_t            dkey;

	for (uint64_t nr = filling.file_nr / FIRST_RUN_NR; nr > 0; nr /= 4)
		bits += 2;
	if (bits == 0 && filling.stays_by)
		return dir->oid;
	if (bits > 0 && name != NULL) {
		d_iov_set(&dkey, (char *)name, strlen(name));
		range = dc_obj_dkey_order(&dkey) >> (64 - bits);
	} else if (bits > 0) {
		range = filling.file_nr % (1ULL << bits);
	}
	return (daos_obj_id_t){.lo = filling.seed, .hi = 1ULL << bits | range};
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
	rc = daos_der2errno(client_obj_first_draw(dfs->coh, neighbour_choose(dfs, dir, name, number), head_cid, &wanted));
	return rc != 0 ? rc : head_id_search(dfs, &wanted, number, head_cid, daos_obj_id2class(*ret_oid), ret_oid);
}
