/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The files that existed at a loss (docs/internals/losses.md). Data from before the loss is *old*. A range is *known* if it
 * has been removed since, or lay behind an intact end. Each file stores its known ranges.
 *
 * A byte is lost if it belongs into a lost group, has no data, and is not known. The end of a file is lost if the byte there is.
 */
#include "dfs/dfs_loss.h"

#include <daos/dfs_lib_int.h>
#include <endian.h>
#include <inttypes.h>
#include "base/release.h"
#include "client/client_array.h"
#include "client/client_layout.h"
#include "dfs/dfs_internal.h"
#include "object/client/obj_client.h"
#include "placement/pool_history.h"
#include "pool/pool_losses.h"

#define EXTENT_NR  64u
#define READ_BYTES (1ull << 20)

/** Each is the name of an akey under the dkey of array attributes, so that writers need not agree. */
struct known_range {
	uint64_t epoch; /**< of the loss */
	uint64_t lo, hi;
};

/** One file or directory, and one loss. The second object is the tail, or else the first one again. */
struct victim {
	dfs_obj_t          *obj;
	daos_epoch_t        epoch;
	bool                is_open, hides_old; /**< as in struct cont_loss */
	struct known_range *known;              /**< [known_nr] sorted */
	size_t              known_nr;
	daos_obj_id_t       oids[2];
	struct pl_layout   *layouts[2]; /**< NULL: no group of the object was lost */
	daos_size_t         size;
	daos_epoch_t        newest;
	daos_range_t        range; /**< that is to be examined */
	enum dfs_loss       found;
};

/* ---- groups and epochs ---- */

enum chunk_loss { CHUNK_INTACT, CHUNK_LOST_CELLS, CHUNK_LOST_KEYS };

static uint32_t
chunk_group(const struct victim *v, uint64_t chunk)
{
	uint64_t key = htole64(chunk + 1);

	return pl_dkey_group(pl_dkey_hash(v->oids[chunk > 0], &(d_iov_t){&key, sizeof(key), sizeof(key)}),
			     v->layouts[chunk > 0]->grp_nr);
}

static enum chunk_loss
chunk_loss(const struct victim *v, uint64_t chunk)
{
	const struct pl_layout *layout = v->layouts[chunk > 0];
	uint32_t                grp;

	if (layout == NULL)
		return CHUNK_INTACT;
	grp = chunk_group(v, chunk);
	if (pl_group_state(layout, grp) != PL_GROUP_LOST)
		return CHUNK_INTACT;
	return pl_group_leader(layout, grp) == NULL ? CHUNK_LOST_KEYS : CHUNK_LOST_CELLS;
}

/** Is any of the records from @lo on old? */
static int
records_are_old(const struct victim *v, daos_handle_t oh, daos_key_t keys[2], uint64_t lo, bool *ret_is_old)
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
			*ret_is_old |= epochs[i].epr_lo < v->epoch && extents[i].rx_idx + extents[i].rx_nr > lo;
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
	rc = records_are_old(v, oh, keys, off % v->obj->chunk_size, ret_is_old);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

/* ---- known ranges ---- */

static int
known_cmp(const void *a, const void *b)
{
	const struct known_range *x = a, *y = b;

	return (x->lo > y->lo) - (x->lo < y->lo);
}

static int
known_read_some(struct victim *v, daos_handle_t oh, daos_anchor_t *anchor)
{
	struct known_range *more = reallocarray(v->known, v->known_nr + EXTENT_NR, sizeof(*more));
	uint64_t            dkey = ARRAY_DKEY_ATTR;
	char                keys[EXTENT_NR * sizeof(*more)], *at = keys;
	d_sg_list_t         sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){keys, sizeof(keys), 0}};
	daos_key_desc_t     kds[EXTENT_NR];
	uint32_t            nr = EXTENT_NR;
	int                 rc;

	if (more == NULL)
		return ENOMEM;
	v->known = more;
	rc = daos_obj_list_akey(oh, DAOS_TX_NONE, &(d_iov_t){&dkey, sizeof(dkey), sizeof(dkey)}, &nr, kds, &sgl, anchor, NULL);
	for (uint32_t i = 0; rc == 0 && i < nr; at += kds[i++].kd_key_len) {
		if (kds[i].kd_key_len != sizeof(*more))
			continue;
		memcpy(&more[v->known_nr], at, sizeof(*more));
		v->known_nr += more[v->known_nr].epoch == v->epoch;
	}
	return daos_der2errno(rc);
}

static int
known_read(struct victim *v)
{
	struct client_array *array = client_array_get(client_current(), v->obj->oh);
	daos_anchor_t        anchor = {0};
	int                  rc = array == NULL ? EBADF : 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor))
		rc = known_read_some(v, array->oh, &anchor);
	client_array_put(array);
	if (v->known_nr > 0)
		qsort(v->known, v->known_nr, sizeof(*v->known), known_cmp);
	return rc;
}

/** The array's own handle must see this write, because a modification time that is set later refers to its newest change. */
static int
known_store(const struct victim *v, uint64_t lo, uint64_t hi)
{
	struct client_array *array = client_array_get(client_current(), v->obj->oh);
	struct known_range   range = {v->epoch, lo, hi};
	uint64_t             dkey = ARRAY_DKEY_ATTR;
	d_sg_list_t          sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){&dkey, 1, 1}};
	daos_iod_t           iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1};
	int                  rc;

	if (array == NULL)
		return EBADF;
	d_iov_set(&iod.iod_name, &range, sizeof(range));
	rc = daos_obj_update(array->oh, DAOS_TX_NONE, 0, &(d_iov_t){&dkey, sizeof(dkey), sizeof(dkey)}, 1, &iod, &sgl, NULL);
	client_array_put(array);
	return daos_der2errno(rc);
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

/** Would a hole from @lo to before @hi stand for lost data? */
static bool
hole_is_lost(const struct victim *v, uint64_t lo, uint64_t hi)
{
	for (size_t i = 0; i < v->known_nr; i++) {
		if (spans_lost_keys(v, lo, MIN_OF(hi, v->known[i].lo)))
			return true;
		lo = MAX_OF(lo, v->known[i].hi);
	}
	return spans_lost_keys(v, lo, hi);
}

/** Does the last byte come from an old copy that may be read? */
static int
ends_in_old_copy(const struct victim *v, bool *ret_does)
{
	*ret_does = v->size > 0 && !v->hides_old && spans_lost_keys(v, v->size - 1, v->size);
	return *ret_does && v->newest >= v->epoch ? chunk_is_old(v, v->size - 1, ret_does) : 0;
}

static int
end_examine(struct victim *v)
{
	uint64_t chunk = v->size / v->obj->chunk_size;
	bool     is_old, may_go_on = true;
	int      rc;

	if (!hole_is_lost(v, v->size, v->size + 1))
		return 0;
	rc = ends_in_old_copy(v, &is_old);
	if (rc != 0)
		return rc;
	if (v->size != v->obj->chunk_size || !client_array_is_head(v->obj->oid)) {
		may_go_on = !is_old || chunk_group(v, (v->size - 1) / v->obj->chunk_size) != chunk_group(v, chunk);
	} else if (is_old || !has_lost_keys(v->layouts[0])) { /* Without the spread mark, the tail was never written. */
		struct client_array *array = client_array_get(client_current(), v->obj->oh);

		rc = array == NULL ? EBADF : daos_der2errno(array_mark_find(array, &may_go_on));
		client_array_put(array);
	}
	if (rc == 0 && may_go_on)
		v->found = DFS_LOSS_UNREADABLE;
	return rc;
}

static int
holes_examine(struct victim *v)
{
	uint64_t data = MIN_OF(v->range.rg_idx, v->size), end = data + MIN_OF(v->range.rg_len, v->size - data), hole;
	int      rc = 0;

	while (rc == 0 && v->found != DFS_LOSS_UNREADABLE && hole_is_lost(v, data, end)) {
		rc = seek(v, data, false, &hole) ?: seek(v, hole, true, &data);
		if (rc == 0 && data < v->size && hole_is_lost(v, hole, MIN_OF(data, end)))
			v->found = DFS_LOSS_UNREADABLE;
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
	int      rc = v->is_open ? end_examine(v) ?: holes_examine(v) : 0;

	while (rc == 0 && v->found != DFS_LOSS_UNREADABLE && (rc = seek(v, off, true, &off)) == 0 && off < v->size) {
		enum chunk_loss loss = chunk_loss(v, off / v->obj->chunk_size);
		bool            is_old = false;

		rc = loss == CHUNK_INTACT ? 0 : chunk_is_old(v, off, &is_old);
		if (is_old && loss == CHUNK_LOST_KEYS && v->is_open)
			v->found = v->hides_old ? DFS_LOSS_UNREADABLE : DFS_LOSS_REVERTED;
		if (is_old && v->layouts[off >= v->obj->chunk_size]->data_nr != 0)
			rc = chunk_try(v, off);
		off = chunk_start(v, off) + v->obj->chunk_size;
	}
	return rc;
}

static int
dir_examine(struct victim *v)
{
	if (has_lost_keys(v->layouts[0]) || has_lost_keys(v->layouts[1]))
		v->found = DFS_LOSS_REVERTED;
	return 0;
}

static int
range_note(struct victim *v)
{
	uint64_t lo = v->range.rg_idx, hi = lo + v->range.rg_len;

	return hole_is_lost(v, lo, hi) ? known_store(v, lo, hi) : 0;
}

static int
size_read(struct victim *v)
{
	daos_array_stbuf_t st = {0};
	int                rc = daos_array_stat(v->obj->oh, DAOS_TX_NONE, &st, NULL);

	v->size = st.st_size;
	v->newest = st.st_max_epoch;
	return daos_der2errno(rc);
}

/** A tail whose spread mark was lost would outlive a truncation, and return with the next write to it. */
static int
end_note(struct victim *v)
{
	bool was_missing;
	int  rc = 0;

	if (client_array_is_head(v->obj->oid) && has_lost_keys(v->layouts[0]) && v->known_nr == 0)
		rc = daos_der2errno(client_array_restore_mark(v->obj->oh, true, &was_missing)) ?: size_read(v);
	if (rc == 0)
		rc = end_examine(v);
	v->range = (daos_range_t){.rg_idx = v->size, .rg_len = UINT64_MAX - v->size};
	return rc == 0 && v->found == DFS_LOSS_NONE ? range_note(v) : rc;
}

/* ---- all losses ---- */

int
dfs_loss_layout(const struct accepted_loss *loss, daos_obj_id_t oid, struct pl_layout **ret_layout)
{
	struct pl_layout *layout;
	int               rc = pl_obj_layout(loss->map, oid, &layout);

	if (rc != 0) /* An object that had no layout then was created later. */
		return rc == -DER_NOSPACE ? 0 : daos_der2errno(rc);
	if (client_layout_damage(layout) == DAOS_DAMAGE_LOST)
		*ret_layout = layout;
	else
		free(layout);
	return 0;
}

static int
records_fetch(dfs_t *dfs, const struct client_losses *of_pool)
{
	struct cont_losses fresh = {0};
	int                rc = client_cont_losses_ask(dfs->coh, CONT_LOSSES_QUERY, &fresh);

	if (rc != 0)
		return daos_der2errno(rc);
	pthread_mutex_lock(&dfs->lock);
	free(dfs->losses.v);
	dfs->losses = fresh;
	dfs->losses_rollback_nr = of_pool->rollback_nr;
	pthread_mutex_unlock(&dfs->lock);
	return 0;
}

/** Without a record, the result assumes the worst, and its epoch is 0. */
static struct cont_loss
record_of(dfs_t *dfs, const struct client_losses *of_pool, const struct accepted_loss *loss)
{
	struct cont_loss        record = {.oid_end = UINT64_MAX, .hides_old = loss->hides_old};
	const struct cont_loss *found;

	pthread_mutex_lock(&dfs->lock);
	found = cont_losses_find(&dfs->losses, loss->epoch);
	if (found != NULL && dfs->losses_rollback_nr == of_pool->rollback_nr)
		record = *found;
	pthread_mutex_unlock(&dfs->lock);
	return record;
}

/** Was the object's number allocated before @oid_end? */
static bool
is_older(daos_obj_id_t oid, uint64_t oid_end)
{
	bool     is_packed = client_array_is_head(oid) || client_array_is_tail(oid) || obj_split_is_head(oid);
	uint64_t number = is_packed ? (uint32_t)oid.lo : oid.lo;

	return number == 0 || number < oid_end;
}

typedef int (*examine_fn)(struct victim *v);

/** Takes the state of the loss from @record. Returns false if there is nothing to examine. */
static bool
victim_is_concerned(struct victim *v, struct cont_loss record, const struct client_losses *of_pool, examine_fn examine)
{
	v->is_open = cont_loss_is_open(&record, of_pool->epoch);
	v->hides_old = record.hides_old && !of_pool->salvages;
	if (record.accepted_at == CONT_LOSS_EARLIER || !is_older(v->obj->oid, record.oid_end))
		return false;
	return v->is_open || examine == file_examine; /* No acceptance completes a stripe. */
}

static int
victim_examine(struct victim *v, const struct client_losses *of_pool, const struct accepted_loss *loss, examine_fn examine)
{
	dfs_obj_t       *obj = v->obj;
	struct cont_loss record = record_of(obj->dfs, of_pool, loss);
	int              rc;

	if (!victim_is_concerned(v, record, of_pool, examine))
		return 0;
	if (S_ISDIR(obj->mode) ? dc_obj_is_split(client_current(), obj->oh) : client_array_is_head(obj->oid))
		v->oids[1] = S_ISDIR(obj->mode) ? obj_split_tail_of(obj->oid) : client_array_tail_of(obj->oid);
	rc = dfs_loss_layout(loss, v->oids[0], &v->layouts[0]) ?: dfs_loss_layout(loss, v->oids[1], &v->layouts[1]);
	if (rc != 0 || (v->layouts[0] == NULL && v->layouts[1] == NULL) ||
	    (v->range.rg_len != UINT64_MAX && !spans_lost_keys(v, v->range.rg_idx, v->range.rg_idx + v->range.rg_len)))
		return rc;
	if (record.epoch == 0)
		rc = records_fetch(obj->dfs, of_pool);
	if (rc != 0 || !victim_is_concerned(v, record_of(obj->dfs, of_pool, loss), of_pool, examine))
		return rc;
	return (S_ISDIR(obj->mode) ? 0 : size_read(v) ?: known_read(v)) ?: examine(v);
}

/** Calls @examine for each loss that has hit a group of @obj. */
static int
losses_examine(dfs_obj_t *obj, daos_range_t range, examine_fn examine, enum dfs_loss *ret_found)
{
	struct client_losses of_pool = client_cont_losses(obj->dfs->coh);
	int                  rc = 0;

	*ret_found = DFS_LOSS_NONE;
	for (const struct accepted_loss *loss = of_pool.accepted; loss != NULL && rc == 0; loss = loss->older) {
		struct victim v = {.obj = obj, .epoch = loss->epoch, .oids = {obj->oid, obj->oid}, .range = range};

		rc = victim_examine(&v, &of_pool, loss, examine);
		*ret_found = MAX_OF(*ret_found, v.found);
		free(v.known);
		free(v.layouts[0]);
		free(v.layouts[1]);
	}
	return rc;
}

/** Fetches the records again before a refusal, because the owner may have accepted the loss since. */
static int
losses_refuse(dfs_obj_t *file, daos_range_t range, examine_fn examine)
{
	enum dfs_loss        found;
	struct client_losses of_pool;
	int                  rc = losses_examine(file, range, examine, &found);

	if (rc != 0 || found == DFS_LOSS_NONE)
		return rc;
	of_pool = client_cont_losses(file->dfs->coh);
	rc = records_fetch(file->dfs, &of_pool) ?: losses_examine(file, range, examine, &found);
	if (rc != 0 || found == DFS_LOSS_NONE)
		return rc;
	D_ERROR("the %s with the object ID %" PRIu64 ".%" PRIu64
		" may have lost data. Restore or delete what `daos container list-damaged` names, "
		"or keep the remaining data with `daos container accept-loss`",
		S_ISDIR(file->mode) ? "directory" : "file", file->oid.hi, file->oid.lo);
	return EIO;
}

int
dfs_loss_check_end(dfs_obj_t *file)
{
	struct client_losses losses = client_cont_losses(file->dfs->coh);
	int                  rc;

	if (LIKELY(losses.accepted == NULL && !losses.salvages) || file->end_checked_at == losses.map_version)
		return 0;
	rc = losses.salvages ? dfs_damage_check_file(file) : 0;
	if (rc == 0)
		rc = losses_refuse(file, (daos_range_t){.rg_len = UINT64_MAX}, end_examine);
	if (rc == 0)
		file->end_checked_at = losses.map_version;
	return rc;
}

int
dfs_loss_check_holes(dfs_obj_t *file, daos_range_t range)
{
	return losses_refuse(file, range, holes_examine);
}

struct dfs_loss_mark
dfs_loss_mark_take(const dfs_obj_t *file)
{
	return (struct dfs_loss_mark){file->dfs->coh, file->oid, client_cont_losses(file->dfs->coh).accepted};
}

int
dfs_loss_check_since(const struct dfs_loss_mark *mark)
{
	const struct accepted_loss *loss = client_cont_losses(mark->coh).accepted;
	struct pl_layout           *hit = NULL;
	int                         rc = 0;

	for (; loss != NULL && loss != mark->newest && rc == 0 && hit == NULL; loss = loss->older) {
		rc = dfs_loss_layout(loss, mark->oid, &hit);
		if (rc == 0 && hit == NULL && client_array_is_head(mark->oid))
			rc = dfs_loss_layout(loss, client_array_tail_of(mark->oid), &hit);
	}
	rc = rc == 0 && hit == NULL ? 0 : -DER_DATA_LOSS;
	free(hit);
	return rc;
}

int
dfs_loss_check_names(dfs_obj_t *dir)
{
	struct client_losses losses = client_cont_losses(dir->dfs->coh);

	if (LIKELY(losses.accepted == NULL) || losses.salvages || dir->dfs->ignores_lost_names || d_compat_d558e95())
		return 0;
	return losses_refuse(dir, (daos_range_t){.rg_len = UINT64_MAX}, dir_examine);
}

bool
dfs_loss_may_hide_name(dfs_t *dfs, daos_obj_id_t oid, daos_epoch_t settled_at)
{
	struct client_losses of_pool = client_cont_losses(dfs->coh);

	for (const struct accepted_loss *loss = of_pool.accepted; loss != NULL && loss->epoch > settled_at; loss = loss->older) {
		struct cont_loss record = record_of(dfs, &of_pool, loss);
		uint32_t         weakest;

		pthread_mutex_lock(&dfs->lock);
		weakest = record.epoch == 0 ? 0 : dfs->losses.weakest;
		pthread_mutex_unlock(&dfs->lock);
		if (record.accepted_at == 0 && is_older(oid, record.oid_end) &&
		    pool_map_verdict(loss->map, weakest) != POOL_DATA_SERVED)
			return true;
	}
	return false;
}

bool
dfs_loss_has_hit(dfs_t *dfs, daos_obj_id_t oid)
{
	struct pl_layout *hit = NULL;
	int               rc = 0;

	for (const struct accepted_loss *loss = client_cont_losses(dfs->coh).accepted; loss != NULL && rc == 0 && hit == NULL;
	     loss = loss->older)
		rc = dfs_loss_layout(loss, oid, &hit);
	rc = rc ?: hit != NULL;
	free(hit);
	return rc != 0;
}

int
dfs_loss_refresh(dfs_t *dfs)
{
	struct client_losses of_pool = client_cont_losses(dfs->coh);

	return records_fetch(dfs, &of_pool);
}

void
dfs_ignore_lost_names(dfs_t *dfs)
{
	if (dfs != NULL)
		dfs->ignores_lost_names = true;
}

void
dfs_loss_before_list(daos_anchor_t *anchor)
{
	if (anchor->da_type == DFS_ANCHOR_TYPE_LOSS)
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
}

int
dfs_loss_after_list(dfs_obj_t *dir, daos_anchor_t *anchor, bool has_names)
{
	int rc = daos_anchor_is_eof(anchor) ? dfs_loss_check_names(dir) : 0;

	if (rc != 0)
		anchor->da_type = DFS_ANCHOR_TYPE_LOSS;
	return has_names ? 0 : rc;
}

void
dfs_loss_before_write(dfs_obj_t *file)
{
	struct client_losses losses = client_cont_losses(file->dfs->coh);
	enum dfs_loss        found;

	if (UNLIKELY(losses.accepted != NULL) && file->end_noted_at != losses.map_version &&
	    losses_examine(file, (daos_range_t){.rg_len = UINT64_MAX}, end_note, &found) == 0)
		file->end_noted_at = losses.map_version;
}

int
dfs_loss_punched(dfs_obj_t *file, uint64_t lo, uint64_t hi)
{
	enum dfs_loss found;

	return losses_examine(file, (daos_range_t){.rg_idx = lo, .rg_len = hi - lo}, range_note, &found);
}

int
dfs_loss_find(dfs_obj_t *obj, enum dfs_loss *ret_loss)
{
	return losses_examine(obj, (daos_range_t){.rg_len = UINT64_MAX}, S_ISDIR(obj->mode) ? dir_examine : file_examine, ret_loss);
}
