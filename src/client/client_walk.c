/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * DAOS_OPC_OBJ_LIST_OBJ: all keys and records of an object in one list, whose format <daos/object.h> describes. It is made of the
 * lists that targets have, one request after the other:
 *
 *     a dkey ── an akey ─┬─ its extents, as many as fit
 *                        └─ its single value's epoch ── its size, and its bytes if they are few
 *
 * Invariants, checked by walk_check_invariants():
 *  1. A target returns an anchor only for the end of a listing, so keys are requested one at a time. A key's anchor stays before
 *     the key until all its records were returned, so that the next call finds the key again.
 *  2. An anchor below a key names that key in da_sub_anchors. If the next call finds a different key there, because keys were added
 *     or removed, it begins at the start of that key.
 *  3. Keys are returned together with their first record, so each reply can be parsed alone.
 *  4. A call that fails leaves the caller's anchors unchanged.
 *
 * tests/unit/client/client_walk_test.c covers listings that take several calls.
 */
#define D_LOGFAC LOG_FAC_CLIENT
#include <daos/object.h>
#include <stdlib.h>
#include "base/crc32c.h"
#include "base/invariants.h"
#include "base/iov.h"
#include "base/unit_oid.h"
#include "client/client_internal.h"
#include "container/cont_client.h"
#include "object/obj_check.h"
#include "object/client/obj_client.h"

#define KEY_BYTES_GUESS 256u
#define EXTENT_NR_MAX   256u
#define ENTRY_NR_MIN    4u /**< object, dkey, akey, records */

/** Where a list is. */
struct place {
	daos_anchor_t anchor;
	uint64_t      owner; /**< key_mark() of the key whose list it is */
};

struct level {
	struct place    at;    /**< in front of the key */
	daos_anchor_t   after; /**< behind it */
	daos_key_t      key;
	daos_key_desc_t desc;
	d_iov_t         room;
	d_sg_list_t     room_sgl;
	bool            told; /**< the key is in the answer */
};

struct walk {
	tse_task_t        *task;
	daos_obj_list_t    args;
	daos_unit_oid_t    oid;
	daos_handle_t      th;       /**< the caller's, or one for the end of its range of epochs */
	daos_epoch_t       epoch_lo; /**< older records are left out */
	struct level       dkey, akey;
	struct place       records;
	uint32_t           found_nr; /**< of the list under way */
	daos_size_t        rsize;
	daos_recx_t        recxs[EXTENT_NR_MAX];
	daos_epoch_range_t eprs[EXTENT_NR_MAX];
	daos_iod_t         iod;
	d_iov_t            value;
	d_sg_list_t        value_sgl;
	char               value_buf[OBJ_ENUM_INLINE_MAX];
	/* the answer so far */
	uint32_t         entry_nr;
	uint64_t         bytes;
	struct d_sgl_pos pos;
	int              rc;
};

static void dkey_next(struct walk *w);
static void akey_next(struct walk *w);
static void extents_next(struct walk *w);

/* ---- places ---- */

static uint64_t
key_mark(const daos_key_t *key)
{
	return (uint64_t)key->iov_len << 32 | d_crc32c(0, key->iov_buf, key->iov_len);
}

static struct place
place_of(const daos_anchor_t *anchor)
{
	struct place place = {.anchor = *anchor, .owner = anchor->da_sub_anchors};

	place.anchor.da_sub_anchors = 0;
	return place;
}

static void
place_hand_out(const struct place *place, daos_anchor_t *anchor)
{
	*anchor = place->anchor;
	anchor->da_sub_anchors = place->owner;
}

/** Invariant 2. Returns whether the list begins anew. */
static bool
place_enter(struct place *place, const daos_key_t *key)
{
	uint64_t mark = key_mark(key);

	if (place->owner == mark)
		return false;
	*place = (struct place){.owner = mark};
	return true;
}

/* ---- the answer ---- */

static void
walk_free(void *arg, int close_rc)
{
	struct walk *w = arg;

	tse_task_complete(w->task, w->rc != 0 ? w->rc : close_rc);
	tse_task_decref(w->task);
	free(w->dkey.room.iov_buf);
	free(w->akey.room.iov_buf);
	free(w);
}

static void
walk_end(struct walk *w, int rc)
{
	const daos_obj_list_t *args = &w->args;
	const daos_tx_close_t  close = {.th = w->th};

	w->rc = rc != 0 ? rc : d_sgl_set_data_bytes(args->sgl, w->bytes);
	if (w->rc == 0) {
		if (daos_anchor_is_eof(&w->dkey.at.anchor))
			w->akey.at = w->records = w->dkey.at;
		*args->nr = w->entry_nr;
		place_hand_out(&w->dkey.at, args->dkey_anchor);
		place_hand_out(&w->akey.at, args->akey_anchor);
		place_hand_out(&w->records, args->anchor);
		if (args->csum != NULL)
			args->csum->iov_len = 0;
	}
	if (w->th.cookie == args->th.cookie)
		walk_free(w, 0);
	else if ((rc = client_part_start(w->task, dc_tx_close, &close, sizeof(close), walk_free, w)) != 0)
		walk_free(w, rc);
}

/** What has to come before the next record. */
static uint64_t
heads_bytes(const struct walk *w)
{
	return (w->entry_nr == 0 ? sizeof(w->oid) : 0) + (w->dkey.told ? 0 : w->dkey.key.iov_len) +
	       (w->akey.told ? 0 : w->akey.key.iov_len);
}

/** Bytes that are left for records of this akey. */
static uint64_t
records_room(const struct walk *w)
{
	uint64_t room = d_sgl_buf_bytes(w->args.sgl), taken = w->bytes + heads_bytes(w);
	uint32_t entry_nr = w->entry_nr + (w->entry_nr == 0) + !w->dkey.told + (w->akey.told ? 0 : 2);

	return entry_nr > *w->args.nr || taken > room ? 0 : room - taken;
}

/** A record of @bytes does not fit. */
static void
walk_full(struct walk *w, uint64_t bytes)
{
	if (w->entry_nr == 0)
		w->args.kds[0].kd_key_len = heads_bytes(w) + bytes;
	walk_end(w, w->entry_nr == 0 ? -DER_KEY2BIG : 0);
}

static void
entry_grow(struct walk *w, const void *buf, uint64_t bytes)
{
	int rc = d_sgl_copy_in(w->args.sgl, &w->pos, buf, bytes);

	D_ASSERT(rc == 0 && w->entry_nr > 0);
	w->args.kds[w->entry_nr - 1].kd_key_len += bytes;
	w->bytes += bytes;
}

static void
entry_add(struct walk *w, uint32_t type, const void *buf, uint64_t bytes)
{
	D_ASSERT(w->entry_nr < *w->args.nr);
	w->args.kds[w->entry_nr++] = (daos_key_desc_t){.kd_val_type = type};
	if (bytes > 0)
		entry_grow(w, buf, bytes);
}

/** Runs after a record was added to the reply. */
static void
walk_check_invariants(const struct walk *w)
{
	D_ASSERT(w->akey.at.owner == key_mark(&w->dkey.key) && w->records.owner == key_mark(&w->akey.key));
	D_ASSERT(w->dkey.told && w->akey.told && w->entry_nr >= ENTRY_NR_MIN);
	D_ASSERT(w->args.kds[0].kd_val_type == OBJ_ITER_OBJ && w->args.kds[1].kd_val_type == OBJ_ITER_DKEY);
	D_ASSERT(w->args.kds[w->entry_nr - 2].kd_val_type == OBJ_ITER_AKEY);
}

/** Record @idx of those that were listed; there is room for it. Invariant 3. */
static void
record_add(struct walk *w, uint32_t type, uint32_t idx, uint32_t flags)
{
	const struct obj_enum_rec rec = {.rec_recx = w->recxs[idx],
					 .rec_epr = {.epr_lo = w->eprs[idx].epr_lo, .epr_hi = DAOS_EPOCH_MAX},
					 .rec_size = w->rsize,
					 .rec_flags = flags};

	if (w->entry_nr == 0)
		entry_add(w, OBJ_ITER_OBJ, &w->oid, sizeof(w->oid));
	if (!w->dkey.told)
		entry_add(w, OBJ_ITER_DKEY, w->dkey.key.iov_buf, w->dkey.key.iov_len);
	if (!w->akey.told) {
		entry_add(w, OBJ_ITER_AKEY, w->akey.key.iov_buf, w->akey.key.iov_len);
		entry_add(w, type, NULL, 0);
	}
	w->dkey.told = w->akey.told = true;
	entry_grow(w, &rec, sizeof(rec));
	if (w->args.size != NULL)
		*w->args.size = w->rsize;
	D_CHECK_INVARIANTS(walk_check_invariants(w));
}

/* ---- records ---- */

static void
akey_done(struct walk *w)
{
	w->akey.at.anchor = w->akey.after;
	w->records = (struct place){0};
	akey_next(w);
}

static void
records_list(struct walk *w, tse_task_func_t func, uint32_t nr, daos_anchor_t *anchor, client_part_cb_t done)
{
	const daos_obj_list_t args = {
		.oh = w->args.oh,
		.th = w->th,
		.dkey = &w->dkey.key,
		.akey = &w->akey.key,
		.nr = &w->found_nr,
		.size = &w->rsize,
		.recxs = w->recxs,
		.eprs = w->eprs,
		.anchor = anchor,
		.incr_order = true,
	};
	int rc;

	D_ASSERT(nr > 0 && nr <= EXTENT_NR_MAX);
	w->found_nr = nr;
	rc = client_part_start(w->task, func, &args, sizeof(args), done, w);
	if (rc != 0)
		walk_end(w, rc);
}

static void
extents_listed(void *arg, int rc)
{
	struct walk *w = arg;

	for (uint32_t i = 0; rc == 0 && i < w->found_nr; i++) {
		if (w->eprs[i].epr_lo < w->epoch_lo)
			continue;
		if (records_room(w) < sizeof(struct obj_enum_rec)) {
			D_ASSERT(w->entry_nr == 0);
			walk_full(w, sizeof(struct obj_enum_rec));
			return;
		}
		record_add(w, OBJ_ITER_RECX, i, 0);
	}
	if (rc != 0)
		walk_end(w, rc);
	else if (daos_anchor_is_eof(&w->records.anchor))
		akey_done(w);
	else
		extents_next(w);
}

static void
extents_next(struct walk *w)
{
	uint64_t nr = MIN_OF(records_room(w) / sizeof(struct obj_enum_rec), (uint64_t)EXTENT_NR_MAX);

	if (nr == 0 && w->entry_nr > 0)
		walk_end(w, 0);
	else /* more room is asked for only if there is an extent */
		records_list(w, dc_obj_list_recx_task, (uint32_t)MAX_OF(nr, (uint64_t)1), &w->records.anchor, extents_listed);
}

static void
single_fetched(void *arg, int rc)
{
	struct walk *w = arg;
	uint64_t     inline_bytes = rc == 0 ? w->iod.iod_size : 0;

	if (rc != 0 && rc != -DER_REC2BIG) {
		walk_end(w, rc);
		return;
	}
	w->rsize = w->iod.iod_size;
	w->recxs[0] = (daos_recx_t){.rx_idx = 0, .rx_nr = 1};
	if (w->rsize > 0 && records_room(w) < sizeof(struct obj_enum_rec) + inline_bytes) {
		walk_full(w, sizeof(struct obj_enum_rec) + inline_bytes);
		return;
	}
	if (w->rsize > 0) /* else it was removed meanwhile */
		record_add(w, OBJ_ITER_SINGLE, 0, inline_bytes > 0 ? RECX_INLINE : 0);
	if (inline_bytes > 0)
		entry_grow(w, w->value_buf, inline_bytes);
	akey_done(w);
}

/** The list has the size that is stored; only a fetch knows that of a compressed value. */
static void
single_listed(void *arg, int rc)
{
	struct walk           *w = arg;
	const daos_obj_fetch_t args = {
		.oh = w->args.oh, .th = w->th, .dkey = &w->dkey.key, .nr = 1, .iods = &w->iod, .sgls = &w->value_sgl};

	w->records.anchor = (daos_anchor_t){0};
	if (rc == 0 && (w->found_nr == 0 || w->eprs[0].epr_lo < w->epoch_lo)) {
		akey_done(w);
		return;
	}
	w->iod = (daos_iod_t){.iod_name = w->akey.key, .iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_set(&w->value, w->value_buf, sizeof(w->value_buf));
	w->value_sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &w->value};
	if (rc == 0)
		rc = client_part_start(w->task, dc_obj_fetch_task, &args, sizeof(args), single_fetched, w);
	if (rc != 0)
		walk_end(w, rc);
}

/* ---- keys ---- */

static int
level_room(struct level *level, uint64_t bytes)
{
	free(level->room.iov_buf);
	d_iov_set(&level->room, malloc(bytes), bytes);
	level->room_sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &level->room};
	return level->room.iov_buf == NULL ? -DER_NOMEM : 0;
}

static void
key_list(struct walk *w, struct level *level, tse_task_func_t func, client_part_cb_t done)
{
	const daos_obj_list_t args = {
		.oh = w->args.oh,
		.th = w->th,
		.dkey = &w->dkey.key,
		.nr = &w->found_nr,
		.kds = &level->desc,
		.sgl = &level->room_sgl,
		.anchor = &level->after,
	};
	int rc;

	w->found_nr = 1;
	level->after = level->at.anchor;
	level->told = false;
	rc = client_part_start(w->task, func, &args, sizeof(args), done, w);
	if (rc != 0)
		walk_end(w, rc);
}

/** Did the list bring a key? Otherwise the walk has ended, or gone on with @next. */
static bool
key_found(struct walk *w, struct level *level, int rc, void (*next)(struct walk *w))
{
	if (rc == 0 && w->found_nr > 0) {
		d_iov_set(&level->key, level->room.iov_buf, level->desc.kd_key_len);
		return true;
	}
	if (rc == 0)
		level->at.anchor = level->after;
	else if (rc == -DER_KEY2BIG && level->desc.kd_key_len > level->room.iov_buf_len)
		rc = level_room(level, level->desc.kd_key_len);
	if (rc == 0)
		next(w);
	else
		walk_end(w, rc);
	return false;
}

static void
akey_listed(void *arg, int rc)
{
	struct walk *w = arg;

	if (!key_found(w, &w->akey, rc, akey_next))
		return;
	if (w->args.akey != NULL && !d_iov_equal(w->args.akey, &w->akey.key)) {
		akey_done(w);
		return;
	}
	(void)place_enter(&w->records, &w->akey.key);
	if (w->akey.desc.kd_val_type == DAOS_IOD_ARRAY) {
		extents_next(w);
	} else {
		w->records.anchor = (daos_anchor_t){0};
		records_list(w, dc_obj_list_single_task, 1, &w->records.anchor, single_listed);
	}
}

static void
akey_next(struct walk *w)
{
	if (!daos_anchor_is_eof(&w->akey.at.anchor)) {
		key_list(w, &w->akey, dc_obj_list_akey_task, akey_listed);
		return;
	}
	w->dkey.at.anchor = w->dkey.after;
	w->akey.at = (struct place){0};
	dkey_next(w);
}

static void
dkey_enter(struct walk *w)
{
	if (place_enter(&w->akey.at, &w->dkey.key))
		w->records = (struct place){0};
	akey_next(w);
}

static void
dkey_listed(void *arg, int rc)
{
	struct walk *w = arg;

	if (key_found(w, &w->dkey, rc, dkey_next))
		dkey_enter(w);
}

static void
dkey_next(struct walk *w)
{
	if (daos_anchor_is_eof(&w->dkey.at.anchor)) {
		walk_end(w, 0);
	} else if (w->args.dkey == NULL) {
		key_list(w, &w->dkey, dc_obj_list_dkey_task, dkey_listed);
	} else {
		w->dkey.key = *w->args.dkey;
		w->dkey.after.da_type = DAOS_ANCHOR_TYPE_EOF;
		dkey_enter(w);
	}
}

/* ---- the task ---- */

static bool
key_is_sound(const daos_key_t *key)
{
	return key == NULL || (key->iov_buf != NULL && key->iov_len > 0);
}

static bool
args_are_sound(const daos_obj_list_t *args)
{
	if (args->nr == NULL || *args->nr < ENTRY_NR_MIN || args->kds == NULL || args->sgl == NULL || obj_sgl_check(args->sgl) != 0)
		return false;
	if (args->anchor == NULL || args->dkey_anchor == NULL || args->akey_anchor == NULL)
		return false;
	if (args->eprs != NULL &&
	    (args->eprs->epr_hi == 0 || args->eprs->epr_lo > args->eprs->epr_hi || daos_handle_is_valid(args->th)))
		return false;
	return key_is_sound(args->dkey) && key_is_sound(args->akey);
}

static int
walk_init(struct walk *w)
{
	const daos_obj_list_t *args = &w->args;
	struct client         *cl = dc_task2client(w->task);
	int                    rc = args_are_sound(args) ? dc_obj_id(cl, args->oh, &w->oid.id_pub) : -DER_INVAL;

	w->th = args->th;
	if (rc != 0)
		return rc;
	w->dkey.at = place_of(args->dkey_anchor);
	w->akey.at = place_of(args->akey_anchor);
	w->records = place_of(args->anchor);
	if (level_room(&w->dkey, KEY_BYTES_GUESS) != 0 || level_room(&w->akey, KEY_BYTES_GUESS) != 0)
		return -DER_NOMEM;
	if (args->eprs == NULL)
		return 0;
	w->epoch_lo = args->eprs->epr_lo;
	return args->eprs->epr_hi == DAOS_EPOCH_MAX ? 0 : dc_obj_view_open(cl, args->oh, args->eprs->epr_hi, &w->th);
}

int
client_obj_list_obj(tse_task_t *task)
{
	struct walk *w = calloc(1, sizeof(*w));
	int          rc;

	if (w == NULL) {
		tse_task_complete(task, -DER_NOMEM);
		return -DER_NOMEM;
	}
	tse_task_addref(task);
	w->task = task;
	w->args = *(const daos_obj_list_t *)dc_task_get_args(task);
	rc = walk_init(w);
	if (rc == 0)
		dkey_next(w);
	else
		walk_end(w, rc);
	return 0;
}
