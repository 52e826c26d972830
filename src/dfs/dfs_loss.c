/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * After an accepted loss, a lost group continues empty or with older data. Nobody knows which keys it had, so no mark can be stored
 * in their place. The pool remembers the groups and the epoch instead (pool/pool_losses.h). Data from before that epoch is *old*.
 *
 *  - A hole in a lost group is lost data if old data follows it.
 *  - The end of a file is lost if its next chunk would begin there, in a lost group, and the file was not modified since.
 *
 * Overwriting a file therefore ends its errors, and new files have none.
 */
#include "dfs/dfs_loss.h"

#include <endian.h>
#include "client/client_array.h"
#include "client/client_layout.h"
#include "dfs/dfs_internal.h"
#include "object/obj_client.h"
#include "pool/pool_losses.h"

#define EXTENT_NR   64u
#define FOLLOWER_NR 4u /**< chunks behind a hole that are searched for old data, beside the last chunk */
#define READ_BYTES  (1ull << 20)
#define MTIME_OFF   (sizeof(uint32_t) + DFS_OID_BYTES) /**< in an inode */

/** One file or directory, and one loss. The second object is the tail, or else the first one again. */
struct victim {
	dfs_obj_t        *obj;
	daos_epoch_t      epoch;
	daos_obj_id_t     oids[2];
	struct pl_layout *layouts[2]; /**< NULL: no group of the object was lost */
	daos_size_t       size;
	daos_epoch_t      newest;
	daos_range_t      range; /**< that is to be examined */
	enum dfs_loss     found;
};

/* ---- groups and epochs ---- */

enum chunk_loss { CHUNK_INTACT, CHUNK_LOST_CELLS, CHUNK_LOST_KEYS };

static enum chunk_loss
chunk_loss(const struct victim *v, uint64_t chunk)
{
	const struct pl_layout *layout = v->layouts[chunk > 0];
	uint64_t                key = htole64(chunk + 1);
	uint32_t                grp;

	if (layout == NULL)
		return CHUNK_INTACT;
	grp = pl_dkey_group(pl_dkey_hash(v->oids[chunk > 0], &(d_iov_t){&key, sizeof(key), sizeof(key)}), layout->grp_nr);
	if (pl_group_state(layout, grp) != PL_GROUP_LOST)
		return CHUNK_INTACT;
	return pl_group_leader(layout, grp) == NULL ? CHUNK_LOST_KEYS : CHUNK_LOST_CELLS;
}

/** Is any of the records from @lo to before @hi old? */
static int
records_are_old(const struct victim *v, daos_handle_t oh, daos_key_t keys[2], uint64_t lo, uint64_t hi, bool *ret_is_old)
{
	daos_anchor_t anchor = {0};
	int           rc = 0;

	for (*ret_is_old = false; rc == 0 && !*ret_is_old && !daos_anchor_is_eof(&anchor);) {
		daos_recx_t        extents[EXTENT_NR];
		daos_epoch_range_t epochs[EXTENT_NR];
		daos_size_t        rsize = 0;
		uint32_t           nr = EXTENT_NR;

		rc = daos_obj_list_recx(oh, DAOS_TX_NONE, &keys[0], &keys[1], &rsize, &nr, extents, epochs, &anchor, true, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			*ret_is_old |=
				epochs[i].epr_lo < v->epoch && extents[i].rx_idx < hi && extents[i].rx_idx + extents[i].rx_nr > lo;
	}
	return daos_der2errno(rc);
}

/** Has the file old data from @off to the end of that chunk? */
static int
chunk_is_old(const struct victim *v, uint64_t off, bool *ret_is_old)
{
	uint64_t      chunk = off / v->obj->chunk_size, key = htole64(chunk + 1);
	daos_key_t    keys[2] = {{&key, sizeof(key), sizeof(key)}};
	daos_handle_t oh;
	int           rc = daos_der2errno(daos_obj_open(v->obj->dfs->coh, v->oids[chunk > 0], DAOS_OO_RO, &oh, NULL));

	if (rc != 0)
		return rc;
	client_array_akey(&keys[1]);
	rc = records_are_old(v, oh, keys, off % v->obj->chunk_size, UINT64_MAX, ret_is_old);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

struct mtime_age {
	const struct victim *victim;
	bool                 is_old;
};

static int
mtime_age_find(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *arg)
{
	struct mtime_age *age = arg;
	struct dfs_entry  entry;
	daos_key_t        keys[2];
	int               rc = dfs_obj_entry(obj, oh, key, &entry);

	d_iov_set(&keys[0], (void *)key, strlen(key));
	d_iov_set(&keys[1], (void *)DFS_INODE_AKEY, strlen(DFS_INODE_AKEY));
	return rc != 0 ? rc : records_are_old(age->victim, oh, keys, MTIME_OFF, MTIME_OFF + 1, &age->is_old);
}

/** Notes @loss unless the object was created or modified later. Epochs decide that, because programs can set any time. */
static int
note_if_unmodified(struct victim *v, enum dfs_loss loss)
{
	struct mtime_age age = {v};
	int              rc = v->newest >= v->epoch ? 0 : dfs_with_entry(v->obj->dfs, v->obj, DFS_USE_READ, mtime_age_find, &age);

	if (rc == 0 && age.is_old)
		v->found = MAX_OF(v->found, loss);
	return rc == ENOENT ? 0 : rc;
}

/* ---- files ---- */

/** The result is the file's size if there is no such byte. */
static int
seek(const struct victim *v, uint64_t from, bool data, uint64_t *ret_off)
{
	int rc = from >= v->size ? -DER_NONEXIST : client_array_seek(v->obj->oh, from, data, ret_off);

	if (rc != 0 || *ret_off > v->size)
		*ret_off = v->size;
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

static uint64_t
chunk_start(const struct victim *v, uint64_t off)
{
	return off - off % v->obj->chunk_size;
}

static int
end_examine(struct victim *v)
{
	bool may_go_on = true;
	int  rc = 0;

	if (v->size % v->obj->chunk_size != 0 || chunk_loss(v, v->size / v->obj->chunk_size) != CHUNK_LOST_KEYS)
		return 0;
	if (v->size > 0 && client_array_is_head(v->obj->oid)) { /* Without the spread mark, the tail was never written. */
		struct client_array *array = client_array_get(client_current(), v->obj->oh);

		rc = array == NULL ? EBADF : daos_der2errno(array_mark_find(array, &may_go_on));
		client_array_put(array);
	}
	return rc == 0 && may_go_on ? note_if_unmodified(v, DFS_LOSS_UNREADABLE) : rc;
}

/** @off is the first data behind a hole in a lost group. */
static int
hole_examine(struct victim *v, uint64_t off)
{
	bool is_old = false;
	int  rc = chunk_is_old(v, MAX_OF(off, chunk_start(v, v->size - 1)), &is_old);

	for (uint32_t i = 0; i < FOLLOWER_NR && rc == 0 && !is_old && off < chunk_start(v, v->size - 1); i++)
		rc = chunk_is_old(v, off, &is_old) ?: seek(v, chunk_start(v, off) + v->obj->chunk_size, true, &off);
	if (is_old)
		v->found = DFS_LOSS_UNREADABLE;
	return rc;
}

static bool
has_lost_keys(const struct pl_layout *layout)
{
	for (uint32_t grp = 0; layout != NULL && grp < layout->grp_nr; grp++)
		if (pl_group_state(layout, grp) == PL_GROUP_LOST && pl_group_leader(layout, grp) == NULL)
			return true;
	return false;
}

/** Chunks are hashed to groups, so the search ends soon even in a huge range. */
static bool
spans_lost_keys(const struct victim *v, uint64_t lo, uint64_t hi)
{
	if (!has_lost_keys(v->layouts[1]))
		hi = MIN_OF(hi, v->obj->chunk_size);
	for (uint64_t chunk = lo / v->obj->chunk_size; lo < hi && chunk <= (hi - 1) / v->obj->chunk_size; chunk++)
		if (chunk_loss(v, chunk) == CHUNK_LOST_KEYS)
			return true;
	return false;
}

static int
holes_examine(struct victim *v)
{
	uint64_t data = MIN_OF(v->range.rg_idx, v->size), end = data + MIN_OF(v->range.rg_len, v->size - data), hole;
	int      rc = 0;

	while (rc == 0 && v->found != DFS_LOSS_UNREADABLE && spans_lost_keys(v, data, end)) {
		rc = seek(v, data, false, &hole) ?: seek(v, hole, true, &data);
		if (rc == 0 && data < v->size && spans_lost_keys(v, hole, MIN_OF(data, end)))
			rc = hole_examine(v, data);
	}
	return rc;
}

/** Stripes of which too few cells remain fail by themselves. */
static int
chunk_try(struct victim *v, uint64_t off)
{
	uint64_t end = MIN_OF(v->size, chunk_start(v, off) + v->obj->chunk_size);
	char    *buf = malloc(READ_BYTES);
	int      rc = buf == NULL ? ENOMEM : 0;

	for (daos_range_t range = {.rg_idx = off}; rc == 0 && range.rg_idx < end; range.rg_idx += range.rg_len) {
		daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &range};
		d_iov_t          iov;

		range.rg_len = MIN_OF(end - range.rg_idx, READ_BYTES);
		d_iov_set(&iov, buf, range.rg_len);
		rc = daos_der2errno(
			daos_array_read(v->obj->oh, DAOS_TX_NONE, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL));
	}
	free(buf);
	if (rc == EIO)
		v->found = DFS_LOSS_UNREADABLE;
	return rc == EIO ? 0 : rc;
}

static int
file_examine(struct victim *v)
{
	uint64_t off = 0;
	int      rc = end_examine(v) ?: holes_examine(v);

	while (rc == 0 && v->found != DFS_LOSS_UNREADABLE && (rc = seek(v, off, true, &off)) == 0 && off < v->size) {
		enum chunk_loss loss = chunk_loss(v, off / v->obj->chunk_size);
		bool            is_old = false;

		rc = loss == CHUNK_INTACT ? 0 : chunk_is_old(v, off, &is_old);
		if (is_old && loss == CHUNK_LOST_KEYS)
			v->found = DFS_LOSS_REVERTED;
		if (is_old && v->layouts[off >= v->obj->chunk_size]->data_nr != 0)
			rc = chunk_try(v, off);
		off = chunk_start(v, off) + v->obj->chunk_size;
	}
	return rc;
}

static int
dir_examine(struct victim *v)
{
	return has_lost_keys(v->layouts[0]) || has_lost_keys(v->layouts[1]) ? note_if_unmodified(v, DFS_LOSS_REVERTED) : 0;
}

/* ---- all losses ---- */

int
dfs_loss_layout(const struct accepted_loss *loss, daos_obj_id_t oid, struct pl_layout **ret_layout)
{
	struct pl_layout *layout;
	int               rc = pl_obj_layout(loss->map, oid, &layout);

	if (rc != 0) /* An object that did not fit the pool then was created later. */
		return rc == -DER_NOSPACE ? 0 : daos_der2errno(rc);
	if (client_layout_damage(layout) == DAOS_DAMAGE_LOST)
		*ret_layout = layout;
	else
		free(layout);
	return 0;
}

static int
victim_stat(struct victim *v)
{
	daos_array_stbuf_t st = {0};
	int                rc = S_ISDIR(v->obj->mode) ? daos_obj_query_max_epoch(v->obj->oh, DAOS_TX_NONE, &st.st_max_epoch, NULL)
						      : daos_array_stat(v->obj->oh, DAOS_TX_NONE, &st, NULL);

	v->size = st.st_size;
	v->newest = st.st_max_epoch;
	return daos_der2errno(rc);
}

/** Calls @examine for each loss that has hit a group of @obj. */
static int
losses_examine(dfs_obj_t *obj, daos_range_t range, int (*examine)(struct victim *v), enum dfs_loss *ret_found)
{
	const struct accepted_loss *loss = client_cont_losses(obj->dfs->coh).accepted;
	int                         rc = 0;

	for (*ret_found = DFS_LOSS_NONE; loss != NULL && rc == 0; loss = loss->older) {
		struct victim v = {.obj = obj, .epoch = loss->epoch, .oids = {obj->oid, obj->oid}, .range = range};

		if (S_ISDIR(obj->mode) ? dc_obj_is_split(client_current(), obj->oh) : client_array_is_head(obj->oid))
			v.oids[1] = S_ISDIR(obj->mode) ? obj_split_tail_of(obj->oid) : client_array_tail_of(obj->oid);
		rc = dfs_loss_layout(loss, v.oids[0], &v.layouts[0]) ?: dfs_loss_layout(loss, v.oids[1], &v.layouts[1]);
		if (rc == 0 && (v.layouts[0] != NULL || v.layouts[1] != NULL) &&
		    (range.rg_len == UINT64_MAX || spans_lost_keys(&v, range.rg_idx, range.rg_idx + range.rg_len)))
			rc = victim_stat(&v) ?: examine(&v);
		*ret_found = MAX_OF(*ret_found, v.found);
		free(v.layouts[0]);
		free(v.layouts[1]);
	}
	return rc;
}

int
dfs_loss_check_end(dfs_obj_t *file)
{
	struct client_losses losses = client_cont_losses(file->dfs->coh);
	enum dfs_loss        found = DFS_LOSS_NONE;
	int                  rc;

	if (LIKELY(losses.accepted == NULL && !losses.salvages) || file->end_checked_at == losses.map_version)
		return 0;
	rc = losses.salvages ? dfs_damage_check_file(file) : 0;
	if (rc == 0)
		rc = losses_examine(file, (daos_range_t){.rg_len = UINT64_MAX}, end_examine, &found);
	if (rc == 0 && found == DFS_LOSS_NONE)
		file->end_checked_at = losses.map_version;
	return found == DFS_LOSS_NONE ? rc : EIO;
}

int
dfs_loss_check_holes(dfs_obj_t *file, daos_range_t range)
{
	enum dfs_loss found;
	int           rc = losses_examine(file, range, holes_examine, &found);

	return found == DFS_LOSS_NONE ? rc : EIO;
}

int
dfs_loss_find(dfs_obj_t *obj, enum dfs_loss *ret_loss)
{
	return losses_examine(obj, (daos_range_t){.rg_len = UINT64_MAX}, S_ISDIR(obj->mode) ? dir_examine : file_examine, ret_loss);
}
