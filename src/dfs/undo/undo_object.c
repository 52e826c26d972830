/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_obj_undo(): each dkey is compared with its past, and one transaction rewrites the akeys that differ. Errors are -DER_*. */
#include "dfs/undo/undo.h"

#include "client/client_reader.h"

#define RECXS_AT_ONCE 128
#define TRY_NR_MAX    100

struct object_undo {
	struct daos_undo *undo;
	daos_handle_t     coh, oh;
	daos_oclass_id_t  cid;
	daos_handle_t     past; /* the transaction that reads the past state */
	daos_key_t       *dkey; /* that is being restored */
};

/** An akey in one of the two states. A single value counts as the extent of record 0. */
struct akey_state {
	daos_key_t      key;
	daos_iod_type_t type;
	daos_size_t     record_bytes;
	daos_recx_t    *extents; /* in rising order, and not adjacent */
	size_t          extent_nr;
	bool            differs;
};

/** The akeys of a dkey that have a value, sorted by akey_order(). */
struct dkey_state {
	struct akey_state *akeys;
	size_t             nr;
	daos_handle_t      th;
};

/* ---- reading ---- */

static int
extent_add(struct akey_state *akey, daos_recx_t extent)
{
	daos_recx_t *last = akey->extent_nr > 0 ? &akey->extents[akey->extent_nr - 1] : NULL, *more;

	if (last != NULL && last->rx_idx + last->rx_nr == extent.rx_idx) {
		last->rx_nr += extent.rx_nr;
		return 0;
	}
	more = reallocarray(akey->extents, akey->extent_nr + 1, sizeof(*more));
	if (more == NULL)
		return -DER_NOMEM;
	akey->extents = more;
	more[akey->extent_nr++] = extent;
	return 0;
}

static int
extents_load(struct object_undo *o, daos_handle_t th, struct akey_state *akey)
{
	daos_recx_t        recxs[RECXS_AT_ONCE];
	daos_epoch_range_t eprs[RECXS_AT_ONCE];
	daos_anchor_t      anchor = DAOS_ANCHOR_INIT;
	daos_iod_t         iod = {.iod_name = akey->key, .iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	int                rc = 0;

	if (akey->type == DAOS_IOD_SINGLE) {
		rc = daos_obj_fetch(o->oh, th, 0, o->dkey, 1, &iod, NULL, NULL, NULL);
		akey->record_bytes = iod.iod_size;
		return rc != 0 || iod.iod_size == 0 ? rc : extent_add(akey, (daos_recx_t){.rx_nr = 1});
	}
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = RECXS_AT_ONCE;

		rc = daos_obj_list_recx(o->oh, th, o->dkey, &akey->key, &iod.iod_size, &nr, recxs, eprs, &anchor, true, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			akey->record_bytes = iod.iod_size;
			rc = extent_add(akey, recxs[i]);
		}
	}
	return rc;
}

struct loading {
	struct object_undo *o;
	struct dkey_state  *state;
};

static int
akey_load(void *arg, daos_key_t *key, const daos_key_desc_t *kd)
{
	struct loading    *loading = arg;
	struct dkey_state *state = loading->state;
	struct akey_state  akey = {.key = *key, .type = kd->kd_val_type == DAOS_IOD_ARRAY ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE};
	struct akey_state *more = reallocarray(state->akeys, state->nr + 1, sizeof(*more));
	int                rc;

	if (more == NULL)
		return -DER_NOMEM;
	state->akeys = more;
	rc = extents_load(loading->o, state->th, &akey);
	if (akey.extent_nr == 0)
		return rc;
	akey.key.iov_buf = malloc(key->iov_len);
	more[state->nr++] = akey;
	if (akey.key.iov_buf == NULL)
		return -DER_NOMEM;
	memcpy(akey.key.iov_buf, key->iov_buf, key->iov_len);
	return rc;
}

static int
akey_order(const void *a, const void *b)
{
	const daos_key_t *x = &((const struct akey_state *)a)->key, *y = &((const struct akey_state *)b)->key;

	if (x->iov_len != y->iov_len)
		return x->iov_len < y->iov_len ? -1 : 1;
	return memcmp(x->iov_buf, y->iov_buf, x->iov_len);
}

static int
state_load(struct object_undo *o, struct dkey_state *state)
{
	int rc = obj_each_key(o->oh, state->th, o->dkey, akey_load, &(struct loading){o, state});

	if (rc == 0 && state->nr > 0)
		qsort(state->akeys, state->nr, sizeof(*state->akeys), akey_order);
	return rc;
}

static const struct akey_state *
state_find(const struct dkey_state *state, const struct akey_state *akey)
{
	return state->nr == 0 ? NULL : bsearch(akey, state->akeys, state->nr, sizeof(*akey), akey_order);
}

static void
state_free(struct dkey_state *state)
{
	for (size_t i = 0; i < state->nr; i++) {
		free(state->akeys[i].key.iov_buf);
		free(state->akeys[i].extents);
	}
	free(state->akeys);
}

/* ---- comparing and copying ---- */

/** Reads a piece of the past. It writes the piece in *@th, or without @th it compares the piece with the present. */
static int
transfer_piece(struct object_undo *o, struct akey_state *akey, daos_recx_t piece, const daos_handle_t *th)
{
	size_t      bytes = piece.rx_nr * akey->record_bytes;
	char       *buf = calloc(th == NULL ? 2 : 1, bytes);
	daos_iod_t  iod = {.iod_name = akey->key, .iod_type = akey->type, .iod_size = akey->record_bytes, .iod_nr = 1};
	d_iov_t     iov = {buf, bytes, bytes};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int         rc;

	if (buf == NULL)
		return -DER_NOMEM;
	iod.iod_recxs = akey->type == DAOS_IOD_ARRAY ? &piece : NULL;
	rc = daos_obj_fetch(o->oh, o->past, 0, o->dkey, 1, &iod, &sgl, NULL, NULL);
	if (rc == 0 && iod.iod_size != akey->record_bytes)
		rc = -DER_DATA_LOSS; /* the past state no longer has a value that it has listed */
	if (rc == 0 && th != NULL) {
		rc = daos_obj_update(o->oh, *th, 0, o->dkey, 1, &iod, &sgl, NULL);
	} else if (rc == 0) {
		d_iov_set(&iov, buf + bytes, bytes);
		if (daos_obj_fetch(o->oh, DAOS_TX_NONE, 0, o->dkey, 1, &iod, &sgl, NULL, NULL) != 0 ||
		    memcmp(buf, buf + bytes, bytes) != 0)
			akey->differs = true;
	}
	free(buf);
	return rc;
}

static int
transfer_akey(struct object_undo *o, struct akey_state *akey, const daos_handle_t *th)
{
	uint64_t step = MAX_OF(UNDO_PIECE_BYTES / MAX_OF(akey->record_bytes, 1ul), 1ul);
	int      rc = 0;

	for (size_t i = 0; i < akey->extent_nr; i++) {
		daos_recx_t all = akey->extents[i];

		for (uint64_t done = 0; rc == 0 && done < all.rx_nr && (th != NULL || !akey->differs); done += step)
			rc = transfer_piece(o, akey, (daos_recx_t){all.rx_idx + done, MIN_OF(step, all.rx_nr - done)}, th);
	}
	return rc;
}

static bool
has_same_shape(const struct akey_state *past, const struct akey_state *now)
{
	return now != NULL && past->type == now->type && past->record_bytes == now->record_bytes &&
	       past->extent_nr == now->extent_nr && memcmp(past->extents, now->extents, now->extent_nr * sizeof(daos_recx_t)) == 0;
}

/** Marks the past akeys that differ, and adds up their bytes. */
static int
compare_states(struct object_undo *o, struct dkey_state *past, const struct dkey_state *now, uint64_t *ret_bytes)
{
	int rc = 0;

	*ret_bytes = 0;
	for (size_t i = 0; rc == 0 && i < past->nr; i++) {
		struct akey_state *akey = &past->akeys[i];

		akey->differs = !has_same_shape(akey, state_find(now, akey));
		rc = transfer_akey(o, akey, NULL);
		for (size_t k = 0; akey->differs && k < akey->extent_nr; k++)
			*ret_bytes += akey->extents[k].rx_nr * akey->record_bytes;
	}
	return rc;
}

static int
write_akeys(struct object_undo *o, const struct dkey_state *past, const struct dkey_state *now, daos_handle_t th)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < past->nr; i++) {
		struct akey_state       *akey = &past->akeys[i];
		const struct akey_state *old = state_find(now, akey);

		if (old != NULL && !has_same_shape(akey, old) && (old->type == DAOS_IOD_ARRAY || akey->type == DAOS_IOD_ARRAY))
			rc = daos_obj_punch_akeys(o->oh, th, 0, o->dkey, 1, &akey->key, NULL);
		if (rc == 0 && akey->differs)
			rc = transfer_akey(o, akey, &th);
	}
	for (size_t i = 0; rc == 0 && i < now->nr; i++)
		if (state_find(past, &now->akeys[i]) == NULL)
			rc = daos_obj_punch_akeys(o->oh, th, 0, o->dkey, 1, &now->akeys[i].key, NULL);
	return rc;
}

/** A transaction has a limited size, and cannot change the record size of an array. Such a dkey is written without one. */
static int
write_dkey(struct object_undo *o, const struct dkey_state *past, const struct dkey_state *now)
{
	int rc = -DER_TX_RESTART;

	if (undo_prepare_write(o->coh, o->undo) != 0)
		return -DER_CANCELED;
	if (past->nr == 0)
		return daos_obj_punch_dkeys(o->oh, DAOS_TX_NONE, 0, 1, o->dkey, NULL);
	for (unsigned nr = 0; rc == -DER_TX_RESTART && nr < TRY_NR_MAX; nr++) {
		daos_handle_t th;

		rc = daos_tx_open(o->coh, &th, 0, NULL);
		if (rc != 0)
			return rc;
		rc = write_akeys(o, past, now, th);
		if (rc == 0)
			rc = daos_tx_commit(th, NULL);
		(void)daos_tx_close(th, NULL);
	}
	return rc == -DER_OVERFLOW || rc == -DER_NOMEM || rc == -DER_INVAL ? write_akeys(o, past, now, DAOS_TX_NONE) : rc;
}

static int
restore_state(struct object_undo *o, struct dkey_state *past)
{
	struct dkey_state now = {.th = DAOS_TX_NONE};
	uint64_t          bytes = 0;
	int               rc = state_load(o, &now);

	if (rc == 0)
		rc = compare_states(o, past, &now, &bytes);
	if (rc == 0 && (bytes > 0 || now.nr != past->nr)) {
		enum daos_undo_action action = now.nr == 0 ? DAOS_UNDO_RECREATED : DAOS_UNDO_REPLACED;

		rc = undo_is_dry(o->undo) ? 0 : write_dkey(o, past, &now);
		if (rc == 0) {
			o->undo->du_bytes += bytes;
			undo_report(o->undo, past->nr == 0 ? DAOS_UNDO_REMOVED : action, o->dkey->iov_buf, o->dkey->iov_len, 0);
		}
	}
	state_free(&now);
	return rc;
}

/* ---- the two passes ---- */

struct dkey_pass {
	struct object_undo *o;
	bool                removes; /* the pass handles the dkeys that did not exist, and not those that did */
	uint64_t            dkey_nr; /* that it has handled */
};

static int
visit_dkey(void *arg, daos_key_t *dkey, const daos_key_desc_t *kd)
{
	struct dkey_pass   *pass = arg;
	struct object_undo *o = pass->o;
	struct dkey_state   past = {.th = o->past};
	int                 rc;

	o->dkey = dkey;
	rc = undo_is_stopped(o->undo) ? -DER_CANCELED : state_load(o, &past);
	if (rc == 0 && pass->removes == (past.nr == 0)) {
		pass->dkey_nr++;
		rc = restore_state(o, &past);
	}
	state_free(&past);
	return rc;
}

static int
run_passes(struct object_undo *o, daos_key_t *dkey)
{
	struct dkey_pass pass = {.o = o};
	int              rc = dkey != NULL ? visit_dkey(&pass, dkey, NULL) : obj_each_key(o->oh, o->past, NULL, visit_dkey, &pass);

	if (rc == 0 && pass.dkey_nr == 0 && !(o->undo->du_flags & DAOS_UNDO_MAY_REMOVE))
		rc = -DER_NONEXIST;
	if (rc != 0 || (o->undo->du_flags & DAOS_UNDO_KEEP_NEW))
		return rc;
	pass.removes = true;
	return dkey != NULL ? visit_dkey(&pass, dkey, NULL) : obj_each_key(o->oh, DAOS_TX_NONE, NULL, visit_dkey, &pass);
}

static int
walk_object(struct daos_undo *undo, struct undo_cost *cost, void *arg)
{
	struct object_undo o = *(struct object_undo *)arg;
	uint64_t           bytes_before = undo->du_bytes;
	int                rc;

	o.undo = undo;
	rc = run_passes(&o, o.dkey);
	cost->copied = undo_stored_bytes(o.cid, undo->du_bytes - bytes_before);
	cost->replaced = undo->du_counts[DAOS_UNDO_REPLACED] > 0 ? cost->copied : 0; /* at most */
	return rc;
}

int
daos_obj_undo(daos_handle_t coh, daos_obj_id_t oid, daos_key_t *dkey, struct daos_undo *undo)
{
	struct object_undo o = {.coh = coh, .cid = daos_obj_id2class(oid), .dkey = dkey};
	int                walk_rc;
	int                rc = undo_check(coh, undo);

	if (rc != 0)
		return rc == ESTALE ? -DER_EP_OLD : daos_errno2der(rc);
	rc = daos_obj_open(coh, oid, undo_is_dry(undo) ? DAOS_OO_RO : DAOS_OO_RW, &o.oh, NULL);
	if (rc != 0)
		return rc;
	rc = daos_tx_open_snap(coh, undo->du_epoch, &o.past, NULL);
	if (rc == 0) {
		rc = undo_run(coh, undo, walk_object, &o, &walk_rc) ?: walk_rc;
		(void)daos_tx_close(o.past, NULL);
	}
	(void)daos_obj_close(o.oh, NULL);
	return rc;
}
