/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Comparing a container with a snapshot. An object or an extent whose last change is older than the snapshot is equal without
 * being read. All other values that both states have are compared byte by byte.
 */
#include <daos_changes.h>
#include <string.h>

#include "control/daos/daos_grow.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_rollback.h"
#include "control/daos/daos_table.h"

#define RECXS_AT_ONCE 128
#define BLOCK_BYTES   (32u << 10) /**< a difference is copied in blocks of this size */

/** Where the comparison of one object stands. */
struct comparison {
	struct rollback_plan *plan;
	daos_obj_id_t         oid;
	daos_handle_t         oh;
	daos_key_t            dkey, akey; /**< empty above that level */
	daos_size_t           rec_bytes;  /**< of the akey, in the snapshot */
	size_t                first_step; /**< of the akey */
};

/* ---- steps ---- */

static int
add_step(struct comparison *c, enum rollback_step_kind kind, daos_recx_t recx)
{
	struct rollback_step step = {.oid = c->oid, .kind = kind, .rec_bytes = c->rec_bytes, .recx = recx};
	char                *keys = LIST_MAKE_ROOM(c->plan) != 0 ? NULL : malloc(c->dkey.iov_len + c->akey.iov_len + 1);

	if (keys == NULL)
		return -DER_NOMEM;
	d_iov_set(&step.dkey, keys, c->dkey.iov_len);
	d_iov_set(&step.akey, keys + c->dkey.iov_len, c->akey.iov_len);
	if (c->dkey.iov_len > 0)
		memcpy(step.dkey.iov_buf, c->dkey.iov_buf, c->dkey.iov_len);
	if (c->akey.iov_len > 0)
		memcpy(step.akey.iov_buf, c->akey.iov_buf, c->akey.iov_len);
	c->plan->v[c->plan->nr++] = step;
	return 0;
}

/** It becomes part of the akey's previous step if it continues that one. */
static int
add_extent_step(struct comparison *c, enum rollback_step_kind kind, uint64_t lo, uint64_t hi)
{
	struct rollback_step *last = c->plan->nr > c->first_step ? &c->plan->v[c->plan->nr - 1] : NULL;

	if (last == NULL || last->kind != kind || last->recx.rx_idx + last->recx.rx_nr != lo)
		return add_step(c, kind, (daos_recx_t){.rx_idx = lo, .rx_nr = hi - lo});
	last->recx.rx_nr += hi - lo;
	return 0;
}

/* ---- values ---- */

static int
fetch_value(struct comparison *c, daos_handle_t th, daos_iod_t iod, void *buf, size_t bytes)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, buf, bytes);
	return daos_obj_fetch(c->oh, th, 0, &c->dkey, 1, &iod, &sgl, NULL, NULL);
}

/** *@ret_both: @bytes of the snapshot, then @bytes of the present state. free() in any case. */
static int
fetch_both(struct comparison *c, daos_iod_t iod, size_t bytes, char **ret_both)
{
	int rc;

	*ret_both = calloc(2, bytes);
	if (*ret_both == NULL)
		return -DER_NOMEM;
	rc = fetch_value(c, c->plan->snap, iod, *ret_both, bytes);
	return rc != 0 ? rc : fetch_value(c, DAOS_TX_NONE, iod, *ret_both + bytes, bytes);
}

static int
compare_single(struct comparison *c, bool exists_now)
{
	daos_iod_t then = {.iod_name = c->akey, .iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1}, now = then;
	bool       differs = true;
	char      *both = NULL;
	int        rc = daos_obj_fetch(c->oh, c->plan->snap, 0, &c->dkey, 1, &then, NULL, NULL, NULL);

	if (rc == 0 && exists_now)
		rc = daos_obj_fetch(c->oh, DAOS_TX_NONE, 0, &c->dkey, 1, &now, NULL, NULL, NULL);
	if (rc != 0 || (then.iod_size == 0 && now.iod_size == 0))
		return rc;
	if (then.iod_size == now.iod_size) {
		rc = fetch_both(c, then, then.iod_size, &both);
		differs = rc == 0 && memcmp(both, both + then.iod_size, then.iod_size) != 0;
		free(both);
	}
	c->rec_bytes = then.iod_size;
	return differs ? add_step(c, then.iod_size == 0 ? STEP_PUNCH_AKEY : STEP_COPY_SINGLE, (daos_recx_t){.rx_nr = 1}) : rc;
}

/** Records that both states have. */
static int
compare_records(struct comparison *c, uint64_t lo, uint64_t hi)
{
	uint64_t    piece_nr = MAX_OF(ROLLBACK_PIECE_BYTES / c->rec_bytes, 1u), block_nr = MAX_OF(BLOCK_BYTES / c->rec_bytes, 1u);
	daos_recx_t piece = {.rx_idx = lo};
	daos_iod_t  iod = {.iod_name = c->akey, .iod_type = DAOS_IOD_ARRAY, .iod_size = c->rec_bytes, .iod_nr = 1};
	int         rc = 0;

	iod.iod_recxs = &piece;
	for (; rc == 0 && piece.rx_idx < hi; piece.rx_idx += piece.rx_nr) {
		size_t bytes;
		char  *both;

		piece.rx_nr = MIN_OF(hi - piece.rx_idx, piece_nr);
		bytes = piece.rx_nr * c->rec_bytes;
		rc = fetch_both(c, iod, bytes, &both);
		for (uint64_t at = 0; rc == 0 && at < piece.rx_nr; at += block_nr) {
			uint64_t    nr = MIN_OF(piece.rx_nr - at, block_nr);
			const char *block = both + at * c->rec_bytes;

			if (memcmp(block, block + bytes, nr * c->rec_bytes) != 0)
				rc = add_extent_step(c, STEP_COPY_EXTENT, piece.rx_idx + at, piece.rx_idx + at + nr);
		}
		free(both);
	}
	return rc;
}

/* ---- arrays ---- */

struct extent {
	uint64_t     lo, hi;
	daos_epoch_t epoch;
};

/** The visible extents of an array, in rising order. */
struct extents {
	struct extent *v;
	size_t         nr, capacity;
	daos_size_t    rec_bytes;
};

static int
list_extents(struct comparison *c, daos_handle_t th, struct extents *list)
{
	daos_recx_t        recxs[RECXS_AT_ONCE];
	daos_epoch_range_t eprs[RECXS_AT_ONCE];
	daos_anchor_t      anchor = {0};
	int                rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = RECXS_AT_ONCE;

		rc = daos_obj_list_recx(c->oh, th, &c->dkey, &c->akey, &list->rec_bytes, &nr, recxs, eprs, &anchor, true, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr && (rc = LIST_MAKE_ROOM(list)) == 0; i++)
			list->v[list->nr++] = (struct extent){recxs[i].rx_idx, recxs[i].rx_idx + recxs[i].rx_nr, eprs[i].epr_hi};
	}
	return rc;
}

/** What is left from record @at on of the first extent that reaches beyond @at. After the last one: UINT64_MAX. */
static struct extent
extent_from(const struct extents *list, size_t *idx, uint64_t at)
{
	while (*idx < list->nr && list->v[*idx].hi <= at)
		(*idx)++;
	if (*idx == list->nr)
		return (struct extent){UINT64_MAX, UINT64_MAX, 0};
	return (struct extent){MAX_OF(list->v[*idx].lo, at), list->v[*idx].hi, list->v[*idx].epoch};
}

static int
compare_extents(struct comparison *c, const struct extents *then, const struct extents *now)
{
	size_t then_idx = 0, now_idx = 0;
	int    rc = 0;

	for (uint64_t at = 0; rc == 0;) {
		struct extent was = extent_from(then, &then_idx, at), is = extent_from(now, &now_idx, at);

		if (was.lo == UINT64_MAX && is.lo == UINT64_MAX)
			break;
		if (was.lo < is.lo) {
			at = MIN_OF(was.hi, is.lo);
			rc = add_extent_step(c, STEP_COPY_EXTENT, was.lo, at);
		} else if (is.lo < was.lo) {
			at = MIN_OF(is.hi, was.lo);
			rc = add_extent_step(c, STEP_PUNCH_EXTENT, is.lo, at);
		} else {
			at = MIN_OF(was.hi, is.hi);
			rc = is.epoch > c->plan->epoch ? compare_records(c, is.lo, at) : 0;
		}
	}
	return rc;
}

static int
compare_array(struct comparison *c, bool exists_now)
{
	struct extents then = {0}, now = {0};
	int            rc = list_extents(c, c->plan->snap, &then);

	if (rc == 0 && exists_now)
		rc = list_extents(c, DAOS_TX_NONE, &now);
	c->rec_bytes = then.rec_bytes;
	c->first_step = c->plan->nr;
	if (rc == 0 && now.nr > 0 && now.rec_bytes != then.rec_bytes) {
		rc = add_step(c, STEP_EMPTY_ARRAY, (daos_recx_t){0});
		now.nr = 0;
	}
	if (rc == 0)
		rc = compare_extents(c, &then, &now);
	free(then.v);
	free(now.v);
	return rc;
}

/* ---- keys ---- */

struct listed_key {
	daos_key_t key;
	bool       is_array;
};

struct listed_keys {
	struct listed_key *v;
	size_t             nr, capacity;
};

static int
note_key(void *arg, daos_key_t *key, const daos_key_desc_t *kd)
{
	struct listed_keys *list = arg;
	void               *copy = LIST_MAKE_ROOM(list) != 0 ? NULL : malloc(key->iov_len);

	if (copy == NULL)
		return -DER_NOMEM;
	d_iov_set(&list->v[list->nr].key, memcpy(copy, key->iov_buf, key->iov_len), key->iov_len);
	list->v[list->nr++].is_array = kd->kd_val_type == DAOS_IOD_ARRAY;
	return 0;
}

static int
by_key(const void *a, const void *b)
{
	const daos_key_t *x = &((const struct listed_key *)a)->key, *y = &((const struct listed_key *)b)->key;

	if (x->iov_len != y->iov_len)
		return x->iov_len < y->iov_len ? -1 : 1;
	return memcmp(x->iov_buf, y->iov_buf, x->iov_len);
}

/** The dkeys of the object, or the akeys of c->dkey if that is set. */
static int
list_sorted_keys(struct comparison *c, daos_handle_t th, struct listed_keys *list)
{
	int rc = obj_each_key(c->oh, th, c->dkey.iov_len > 0 ? &c->dkey : NULL, note_key, list);

	if (list->nr > 0)
		qsort(list->v, list->nr, sizeof(*list->v), by_key);
	return rc;
}

static bool
has_key(const struct listed_keys *list, const struct listed_key *key)
{
	return list->nr > 0 && bsearch(key, list->v, list->nr, sizeof(*list->v), by_key) != NULL;
}

static void
listed_keys_free(struct listed_keys *list)
{
	for (size_t i = 0; i < list->nr; i++)
		free(list->v[i].key.iov_buf);
	free(list->v);
}

static int
compare_dkey(struct comparison *c, bool exists_now)
{
	struct listed_keys then = {0}, now = {0};
	int                rc = list_sorted_keys(c, c->plan->snap, &then);

	if (rc == 0 && exists_now)
		rc = list_sorted_keys(c, DAOS_TX_NONE, &now);
	for (size_t i = 0; rc == 0 && i < now.nr; i++) {
		c->akey = now.v[i].key;
		rc = has_key(&then, &now.v[i]) ? 0 : add_step(c, STEP_PUNCH_AKEY, (daos_recx_t){0});
	}
	for (size_t i = 0; rc == 0 && i < then.nr; i++) {
		c->akey = then.v[i].key;
		rc = (then.v[i].is_array ? compare_array : compare_single)(c, has_key(&now, &then.v[i]));
	}
	c->akey = (daos_key_t){0};
	listed_keys_free(&then);
	listed_keys_free(&now);
	return rc;
}

static int
compare_dkeys(struct comparison *c)
{
	struct listed_keys then = {0}, now = {0};
	int                rc = list_sorted_keys(c, c->plan->snap, &then);

	if (rc == 0)
		rc = list_sorted_keys(c, DAOS_TX_NONE, &now);
	if (rc == 0 && then.nr == 0 && now.nr > 0)
		rc = add_step(c, STEP_PUNCH_OBJECT, (daos_recx_t){0});
	for (size_t i = 0; rc == 0 && then.nr > 0 && i < now.nr; i++) {
		c->dkey = now.v[i].key;
		rc = has_key(&then, &now.v[i]) ? 0 : add_step(c, STEP_PUNCH_DKEY, (daos_recx_t){0});
	}
	for (size_t i = 0; rc == 0 && i < then.nr; i++) {
		c->dkey = then.v[i].key;
		rc = compare_dkey(c, has_key(&now, &then.v[i]));
	}
	listed_keys_free(&then);
	listed_keys_free(&now);
	return rc;
}

/* ---- objects ---- */

static int
compare_object(struct rollback_plan *plan, daos_obj_id_t oid)
{
	struct comparison       c = {.plan = plan, .oid = oid};
	struct daos_obj_changes changes;
	size_t                  step_nr = plan->nr;
	int                     rc = daos_obj_open(plan->coh, oid, DAOS_OO_RO, &c.oh, NULL);

	if (rc != 0)
		return rc;
	rc = daos_obj_query_changes(c.oh, &changes);
	if (rc == -DER_NOTSUPPORTED || (rc == 0 && changes.oc_epoch > plan->epoch))
		rc = compare_dkeys(&c);
	(void)daos_obj_close(c.oh, NULL);
	plan->obj_nr += plan->nr > step_nr;
	return rc;
}

int
rollback_plan_make(daos_handle_t coh, daos_epoch_t epoch, struct rollback_plan *plan)
{
	struct oid_list oids = {0};
	int             rc;

	*plan = (struct rollback_plan){.coh = coh, .epoch = epoch};
	rc = snapshot_tx_open(coh, epoch, &plan->snap);
	if (rc == 0)
		rc = oid_list_add_all(&oids, coh, plan->snap);
	if (rc == 0)
		rc = oid_list_add_all(&oids, coh, DAOS_TX_NONE);
	for (size_t i = 0; rc == 0 && i < oids.nr; i++)
		rc = compare_object(plan, oids.v[i]);
	free(oids.v);
	return rc;
}

void
rollback_plan_free(struct rollback_plan *plan)
{
	if (daos_handle_is_valid(plan->snap))
		(void)daos_tx_close(plan->snap, NULL);
	for (size_t i = 0; i < plan->nr; i++)
		free(plan->v[i].dkey.iov_buf);
	free(plan->v);
	*plan = (struct rollback_plan){0};
}
