/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Folding: what was written in parts lies at all keepers, and takes more space than cells do. Some seconds after the last change of
 * a stripe that has no holes, the group's leader reads it and writes it again in one piece. It takes away cells that nothing refers
 * to, too. Of sealed values it moves the parcels, as far as invariant 8 of obj_ec.h allows.
 *
 * The leader does both as a client would, by an update that it sends to itself. So each is one change of all members, and needs no
 * rules of its own but a condition: what it replaces is still of the epoch that was read (fold_check() in obj_ec_write.c). No
 * reader can tell whether it has happened, and nothing depends on it but space.
 *
 * Each keeper notes for each container from which epoch on there are changes. It has a ULT for the container while there are any.
 * After a start of the engine, and under a new pool map, where it may lead other groups, it looks at everything once.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/obj_lend.h"
#include "object/obj_parcels.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "platform/platform.h"

#define REST_NS          (5 * NSEC_PER_SEC) /**< what was changed since is left alone; also between two passes */
#define FAILED_MAX       6u                 /**< passes that fail in a row; then the next change begins another */
#define TIMEOUT_S        20
#define STRIPE_BYTES_MAX ((uint64_t)OBJ_EC_DATA_MAX * OBJ_EC_CELL_BYTES_MAX) /**< stripes of larger records stay as they are */
#define IDLE_MAX         1024u                                               /**< containers without a ULT that are remembered */

/** A container on a target. */
struct fold {
	d_list_t              link; /**< obj_tls.folds, the one changed last first */
	struct obj_tls       *tls;
	uuid_t                pool, cont;
	uuid_t                self; /**< names its changes */
	uint32_t              cell_bytes;
	bool                  sealed;
	uint32_t              version; /**< of the map at the last pass */
	daos_epoch_t          from;    /**< changes from here on were not looked at; DAOS_EPOCH_MAX: there are none */
	daos_epoch_t          newest;
	struct ds_pool_child *child; /**< a reference, while the ULT runs; else NULL */
};

/** A look at what changed, and where it stands. */
struct pass {
	struct fold          *fold;
	struct ds_cont_hdl   *hdl;
	struct vos_iter_param at; /**< epoch: nothing newer is looked at */
	struct obj_ec         ec;
	daos_unit_oid_t       cells;   /**< the leader's shard of them */
	uint32_t              version; /**< of the map under which the object is seen as it is at that epoch */
	int                   rc;      /**< of something that was left out */
};

/* ---- one entry of a list at a time ---- */

struct cursor {
	struct vos_iter_param param;
	enum vos_iter_type    type;
	daos_anchor_t         anchor;
	struct vos_iter_entry ent; /**< its key is in @key */
	void                 *key;
	bool                  found;
	struct seal_note      note; /**< that of @ent, without the seal */
};

static int
cursor_take(const struct vos_iter_entry *ent, void *arg)
{
	struct cursor *cur = arg;
	void          *key = realloc(cur->key, ent->key.iov_len + 1);

	if (key == NULL)
		return -DER_NOMEM;
	if (ent->key.iov_len > 0)
		memcpy(key, ent->key.iov_buf, ent->key.iov_len);
	cur->key = key;
	cur->ent = *ent;
	d_iov_set(&cur->ent.key, key, ent->key.iov_len);
	if (ent->note != NULL)
		cur->ent.note = memcpy(&cur->note, ent->note, sizeof(cur->note));
	cur->found = true;
	return 1;
}

/** False at the end, or with an error in *@rc, which may be there before; the cursor has no memory then. */
MAY_YIELD static bool
cursor_next(struct pass *pass, struct cursor *cur, int *rc)
{
	cur->found = false;
	ult_yield();
	if (*rc == 0 &&
	    (!dtx_pause(pass->fold->child, 0) || ds_cont_is_ending(pass->hdl) || pass->fold->child->spc_pool->sp_filling))
		*rc = -DER_CANCELED;
	if (*rc == 0 && cur->anchor.da_type != DAOS_ANCHOR_TYPE_EOF)
		*rc = vos_iterate(&cur->param, cur->type, &cur->anchor, cursor_take, cur);
	if (*rc == -DER_NONEXIST)
		*rc = 0;
	if (*rc == 0 && cur->found)
		return true;
	free(cur->key);
	cur->key = NULL;
	return false;
}

/* ---- the update ---- */

/** @what: all but header and dkey, as a client has it. @epoch: the newest in what is replaced. */
MAY_YIELD static int
change_send(struct pass *pass, const struct obj_rw_in *what, daos_epoch_t epoch)
{
	struct fold      *fold = pass->fold;
	uint32_t          tgt_idx = fold->child->spc_tgt_idx;
	crt_endpoint_t    self = {.ep_rank = crt_rank_self(dss_crt(dss_engine())), .ep_tag = OBJ_TAG_OF_TGT(tgt_idx)};
	struct dtx_id     id = dtx_id_make(hlc_get(dss_hlc(dss_engine())), fold->self, true);
	struct obj_rw_in *in;
	crt_rpc_t        *rpc;
	int               rc = crt_req_create(dss_self()->dx_ctx, &self, OBJ_OPC(OBJ_OPC_UPDATE), &rpc);

	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	*in = *what;
	in->dkey = pass->at.dkey;
	in->hdr = (struct obj_hdr){.oid = uoid_of_keys(pass->at.oid),
				   .map_version = pass->version,
				   .flags = OBJ_RF_FOLD | OBJ_RF_QUIET | (what->data.iov_len > 0 ? OBJ_RF_SEALED : 0),
				   .epoch = epoch,
				   .dti = id,
				   .settled = id.hlc};
	uuid_copy(in->hdr.pool.b, fold->pool);
	uuid_copy(in->hdr.cont.b, fold->cont);
	rc = crt_req_set_timeout(rpc, TIMEOUT_S);
	if (rc == 0)
		rc = dss_rpc_send(rpc);
	if (rc == 0)
		rc = ((struct obj_rw_out *)rpc->cr_output)->hdr.rc;
	crt_req_decref(rpc);
	obj_resend_settle(&fold->tls->resend, id.uuid, id.hlc + 1); /* it is never sent again */
	return rc == -DER_NONEXIST ? 0 : rc;                        /* it was changed meanwhile, which a later pass sees */
}

/** @data: head and seals, of parcels. */
static struct obj_ec_walk
update_of(const struct pass *pass, const daos_iod_t *iod, d_iov_t data)
{
	struct obj_ec_walk update = {.ec = &pass->ec, .nr = 1, .iods = iod, .folds = true};

	if (data.iov_len > 0)
		d_iov_set(&update.seals, (struct obj_sealed_head *)data.iov_buf + 1, data.iov_len - sizeof(struct obj_sealed_head));
	return update;
}

/** @values: the stripe or its payloads, in a list with room for one more. */
MAY_YIELD static int
stripe_write(struct pass *pass, daos_iod_t *iod, daos_epoch_t epoch, d_iov_t data, d_sg_list_t *values)
{
	struct obj_ec_walk update = update_of(pass, iod, data);
	uint64_t           rooms[1 + OBJ_EC_SUM_MAX] = {pass->ec.cell_bytes};
	uint64_t           parity_bytes = pass->ec.parity_nr * obj_ec_slot_bytes(update);
	struct obj_rw_in   in = {.iods = {1, iod}, .rooms = {1 + obj_ec_sum_nr(&update), rooms}, .data = data};
	char              *parity = malloc(parity_bytes);
	int                rc = parity == NULL ? -DER_NOMEM : obj_lend_encode(update, values, parity, rooms + 1);

	d_iov_set(&values->sg_iovs[values->sg_nr++], parity, parity_bytes);
	if (rc == 0)
		rc = crt_bulk_create(dss_self()->dx_ctx, values, CRT_BULK_RO, &in.bulk);
	if (rc == 0)
		rc = crt_bulk_bind(in.bulk);
	if (rc == 0)
		rc = change_send(pass, &in, epoch);
	crt_bulk_free(in.bulk);
	free(parity);
	return rc;
}

/** What is read has the epoch that was looked at, or it has changed, and stays. */
MAY_YIELD static int
records_fold(struct pass *pass, struct obj_coded *look, daos_iod_t *iod, daos_epoch_t newest)
{
	uint64_t     bytes = iod->iod_recxs->rx_nr * iod->iod_size;
	daos_epoch_t epoch = 0;
	d_iov_t      iovs[2];
	int          rc;

	d_iov_set(iovs, calloc(1, bytes), bytes);
	rc = iovs->iov_buf == NULL ? -DER_NOMEM : obj_coded_fetch(look, &bytes, iovs->iov_buf, &epoch);
	if (rc == 0 && epoch == newest)
		rc = stripe_write(pass, iod, epoch, (d_iov_t){0}, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = iovs});
	free(iovs->iov_buf);
	return rc;
}

/** The parcels of a stripe that go into its cells, as an update. */
struct moved {
	daos_iod_t   iod;
	d_iov_t      data;
	d_sg_list_t  payloads;
	daos_epoch_t newest;
};

static bool
is_noted(const struct obj_parcels *parcels, uint32_t idx)
{
	return parcels->v != NULL && parcels->v[idx].note != NULL;
}

/** A payload that is longer than its records could make the cells too long. */
static bool
is_movable(const struct obj_parcels *parcels, uint32_t idx)
{
	struct vos_sealed_piece piece = obj_parcels_piece(parcels, idx);

	return piece.nr == piece.seal->rec_nr &&
	       (is_noted(parcels, idx) || piece.seal->stored_bytes <= seal_plain_bytes(piece.seal));
}

/** All but the payloads. False: none may move, or none would leave the keepers. */
static bool
moved_choose(const struct obj_parcels *parcels, struct moved *m)
{
	bool gains = false;

	for (uint32_t i = 0; i < parcels->nr; i++) {
		struct vos_sealed_piece piece = obj_parcels_piece(parcels, i);

		if (!is_movable(parcels, i) && is_noted(parcels, i))
			return false;
		if (!is_movable(parcels, i))
			continue;
		gains |= !is_noted(parcels, i);
		m->newest = MAX_OF(m->newest, piece.epoch);
		m->iod.iod_recxs[m->iod.iod_nr++] = (daos_recx_t){piece.lo, piece.nr};
		memcpy((char *)m->data.iov_buf + m->data.iov_len, piece.seal, piece.seal->bytes);
		d_iov_set(&m->data, m->data.iov_buf, m->data.iov_len + piece.seal->bytes);
	}
	return gains;
}

/** The payloads are copied into one buffer, which @m's list has. */
static int
moved_fill(const struct pass *pass, const struct obj_parcels *parcels, struct moved *m)
{
	struct obj_sealed_head *head = m->data.iov_buf;
	char                   *buf = malloc(parcels->look.iods->iod_recxs->rx_nr * m->iod.iod_size), *at = buf;

	if (buf == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < parcels->nr; i++)
		if (is_movable(parcels, i))
			at = mempcpy(at, obj_parcels_piece(parcels, i).payload, obj_parcels_piece(parcels, i).seal->stored_bytes);
	d_iov_set(&m->payloads.sg_iovs[m->payloads.sg_nr++], buf, (size_t)(at - buf));
	*head = (struct obj_sealed_head){
		.sum = obj_sealed_keys_sum(&(struct obj_keys){1, (d_iov_t *)&pass->at.dkey}, &(struct obj_iods){1, &m->iod}, NULL),
		.flags = OBJ_SEALED_VERIFY,
		.seals_bytes = (uint32_t)(m->data.iov_len - sizeof(*head))};
	return 0;
}

/** With nothing to move, @m's list stays empty. Its extents and its data are one allocation. */
MAY_YIELD static int
moved_read(const struct pass *pass, struct obj_parcels *parcels, struct moved *m)
{
	int rc;

	if (obj_parcels_size(parcels, 0) != m->iod.iod_size)
		return 0;
	m->iod.iod_recxs = malloc(parcels->nr * (sizeof(daos_recx_t) + SEAL_BYTES_MAX) + sizeof(struct obj_sealed_head));
	if (m->iod.iod_recxs == NULL)
		return -DER_NOMEM;
	d_iov_set(&m->data, m->iod.iod_recxs + parcels->nr, sizeof(struct obj_sealed_head));
	if (!moved_choose(parcels, m) || m->newest > pass->at.epoch || m->data.iov_len > OBJ_SEALS_BYTES_MAX ||
	    obj_ec_slot_bytes(update_of(pass, &m->iod, m->data)) == 0)
		return 0;
	rc = obj_parcels_gather(parcels, false);
	return rc != 0 ? rc : moved_fill(pass, parcels, m);
}

MAY_YIELD static int
parcels_fold(struct pass *pass, const struct obj_coded *look)
{
	struct obj_parcels parcels = {.look = *look, .verifies = true};
	d_iov_t            iovs[2] = {0};
	struct moved       m = {.iod = *look->iods, .payloads.sg_iovs = iovs};
	int                rc = obj_parcels_begin(&parcels);

	if (rc != 0)
		return rc;
	m.iod.iod_nr = 0;
	m.iod.iod_recxs = NULL;
	rc = moved_read(pass, &parcels, &m);
	obj_parcels_end(&parcels);
	if (rc == 0 && m.payloads.sg_nr > 0)
		rc = stripe_write(pass, &m.iod, m.newest, m.data, &m.payloads);
	free(iovs->iov_buf);
	free(m.iod.iod_recxs);
	return rc;
}

/** If it is whole and at rest. */
MAY_YIELD static int
stripe_fold(struct pass *pass, daos_recx_t recx, uint64_t rsize)
{
	daos_iod_t             iod = {.iod_name = pass->at.akey, .iod_type = DAOS_IOD_ARRAY, .iod_size = rsize, .iod_nr = 1};
	struct obj_coded       look = {.hdl = pass->hdl, .epoch = DAOS_EPOCH_MAX, .nr = 1, .iods = &iod, .quiet = true};
	struct obj_coded_state state;
	int                    rc;

	iod.iod_recxs = &recx;
	look.oid = uoid_of_keys(pass->at.oid);
	look.dkey = &pass->at.dkey;
	if (obj_ec_slot_bytes(update_of(pass, &iod, (d_iov_t){0})) == 0 || recx.rx_nr * rsize > STRIPE_BYTES_MAX)
		return 0;
	obj_pace_end(&pass->fold->tls->pace, obj_pace_begin(&pass->fold->tls->pace));
	rc = obj_coded_look(pass->at.cont, look.oid, DAOS_EPOCH_MAX, look.dkey, &iod, &state);
	if (rc == 0 && state.whole && !state.coded && state.rsize == rsize && state.newest <= pass->at.epoch)
		rc = pass->fold->sealed ? parcels_fold(pass, &look) : records_fold(pass, &look, &iod, state.newest);
	return rc == -DER_INPROGRESS ? 0 : rc;
}

/** Bytes [lo, hi) of all shards of cells, which are of @epoch. */
MAY_YIELD static int
cells_drop(struct pass *pass, uint64_t lo, uint64_t hi, daos_epoch_t epoch)
{
	daos_recx_t recx = {.rx_idx = lo, .rx_nr = hi - lo};
	daos_iod_t  iod = {.iod_name = pass->at.akey, .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &recx};
	uint64_t    cell_bytes = pass->ec.cell_bytes;

	D_ASSERT(lo < hi);
	return change_send(pass, &(struct obj_rw_in){.iods = {1, &iod}, .rooms = {1, &cell_bytes}}, epoch);
}

/* ---- an akey ---- */

/** What cannot be done is no reason to leave the rest. */
static int
pass_note(struct pass *pass, int rc)
{
	if (rc == -DER_INPROGRESS)
		pass->rc = rc;
	return rc == -DER_INPROGRESS || daos_rc_is_damage(rc) ? 0 : rc;
}

static struct cursor
values_of(const struct pass *pass, daos_unit_oid_t oid, enum vos_iter_type type)
{
	return (struct cursor){
		.param = {.cont = pass->at.cont, .oid = oid, .dkey = pass->at.dkey, .akey = pass->at.akey, .epoch = pass->at.epoch},
		.type = type};
}

/** Each stripe that has bytes at the keepers. */
MAY_YIELD static int
stripes_fold(struct pass *pass)
{
	struct cursor cur = values_of(pass, uoid_of_keys(pass->at.oid), VOS_ITER_RECX);
	uint64_t      next = 0; /* the first stripe that was not looked at */
	int           rc = 0;

	while (cursor_next(pass, &cur, &rc)) {
		uint64_t recs, last;

		if (cur.ent.code != 0 || cur.ent.note != NULL || cur.ent.rsize == 0)
			continue;
		recs = pass->ec.data_nr * obj_ec_cell_recs(&pass->ec, cur.ent.rsize);
		last = MIN_OF((cur.ent.recx.rx_idx + cur.ent.recx.rx_nr - 1) / recs, UINT64_MAX / recs - 1);
		for (next = MAX_OF(next, cur.ent.recx.rx_idx / recs); next <= last && rc == 0; next++)
			rc = pass_note(pass, stripe_fold(pass, (daos_recx_t){.rx_idx = next * recs, .rx_nr = recs}, cur.ent.rsize));
	}
	return rc;
}

/** Bytes of shards of cells that something refers to. */
struct used {
	uint64_t lo, hi;
};

/** The next ones; at the end lo is UINT64_MAX. */
MAY_YIELD static struct used
used_next(struct pass *pass, struct cursor *cur, int *rc)
{
	while (cursor_next(pass, cur, rc)) {
		uint64_t code = cur->ent.code, stride = pass->ec.data_nr * code, lo = cur->ent.recx.rx_idx * cur->ent.rsize;
		uint64_t hi = lo + cur->ent.recx.rx_nr * cur->ent.rsize;

		if (cur->ent.note != NULL)
			return (struct used){cur->note.cell_off, cur->note.cell_off + cur->note.cell_bytes};
		if (code != 0 && cur->type == VOS_ITER_SINGLE)
			return (struct used){0, code};
		if (code != 0)
			return (struct used){lo / stride * code, ((hi - 1) / stride + 1) * code};
	}
	return (struct used){UINT64_MAX, UINT64_MAX};
}

/**
 * Cells and notes are listed side by side, as of one epoch. A note that is missing there was overwritten, and never shows again.
 * Notes are those of a single value, or else of extents.
 */
MAY_YIELD static int
cells_tidy(struct pass *pass)
{
	struct cursor cells = values_of(pass, pass->cells, VOS_ITER_RECX);
	struct cursor notes = values_of(pass, uoid_of_keys(pass->at.oid), VOS_ITER_SINGLE);
	struct used   used = {0};
	int           rc = 0;

	while (cursor_next(pass, &cells, &rc)) {
		uint64_t lo = cells.ent.recx.rx_idx, hi = lo + cells.ent.recx.rx_nr;

		while (lo < hi && rc == 0) {
			if (used.hi <= lo) {
				used = used_next(pass, &notes, &rc);
			} else if (used.lo <= lo) {
				lo = used.hi;
			} else if (notes.type == VOS_ITER_SINGLE && used.lo == UINT64_MAX) {
				notes = values_of(pass, notes.param.oid, VOS_ITER_RECX);
				used = (struct used){0};
			} else {
				rc = pass_note(pass, cells_drop(pass, lo, MIN_OF(hi, used.lo), cells.ent.epoch));
				lo = used.lo;
			}
		}
	}
	free(notes.key);
	return rc;
}

/* ---- a pass ---- */

/** Also keys that show nothing: they may have cells. */
static struct cursor
keys_of(const struct pass *pass, enum vos_iter_type type)
{
	struct cursor cur = {.param = pass->at, .type = type};

	cur.param.all = true;
	return cur;
}

MAY_YIELD static int
dkey_pass(struct pass *pass)
{
	struct cursor cur = keys_of(pass, VOS_ITER_AKEY);
	int           rc = 0;

	while (cursor_next(pass, &cur, &rc)) {
		pass->at.akey = cur.ent.key;
		if (cur.ent.is_array && !uoid_has_cells(pass->at.oid.id_shard))
			rc = pass_note(pass, stripes_fold(pass));
		if (rc == 0)
			rc = pass_note(pass, cells_tidy(pass));
	}
	pass->at.akey = (daos_key_t){0};
	return rc;
}

/** Keys of cells are looked at when everything is: those of the keeper may have been reclaimed before a pass came. */
MAY_YIELD static int
obj_pass(struct pass *pass)
{
	daos_unit_oid_t  oid = pass->at.oid;
	daos_epoch_t     epoch = pass->at.epoch;
	struct cursor    cur = keys_of(pass, VOS_ITER_DKEY);
	struct dtx_group group;
	struct dtx_cells cells;
	int              rc;

	pass->ec = obj_ec_of(oid.id_pub, pass->fold->cell_bytes);
	if (pass->ec.data_nr == 0 || (uoid_has_cells(oid.id_shard) && pass->at.epoch_lo != 0))
		return 0;
	rc = dtx_group_find(pass->fold->child, oid.id_pub, uoid_grp(oid.id_shard), &group);
	if (rc == 0 && group.leads)
		rc = dtx_cells_find(pass->fold->child, oid, &cells);
	if (rc != 0 || !group.leads || (cells.own & ~cells.fills) == 0 || dtx_cells_check(&cells) != 0)
		return rc;
	pass->cells = uoid_of_cells(oid, (uint32_t)__builtin_ctz(cells.own & ~cells.fills));
	pass->version = group.version;
	rc = dtx_view_begin(pass->hdl, uoid_of_keys(oid), &epoch); /* or cells could appear whose note was not seen */
	while (cursor_next(pass, &cur, &rc)) {
		pass->at.dkey = cur.ent.key;
		rc = pass_note(pass, dkey_pass(pass));
	}
	pass->at.dkey = (daos_key_t){0};
	return rc;
}

/** Over what was changed from @from on, as it is at @epoch. */
MAY_YIELD static int
cont_pass(struct fold *fold, daos_epoch_t from, daos_epoch_t epoch)
{
	struct pass   pass = {.fold = fold, .at = {.epoch = epoch, .epoch_lo = from}};
	struct cursor cur;
	int           rc = ds_cont_hdl_local(fold->pool, fold->cont, &pass.hdl);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	pass.at.cont = pass.hdl->sch_vos;
	cur = keys_of(&pass, VOS_ITER_OBJ);
	while (cursor_next(&pass, &cur, &rc)) {
		pass.at.oid = cur.ent.oid;
		rc = pass_note(&pass, obj_pass(&pass));
	}
	ds_cont_hdl_put(pass.hdl);
	return rc != 0 ? rc : pass.rc;
}

/* ---- when ---- */

/** Changes that are younger than it looks at are left to the next. Those that come meanwhile say so themselves. */
MAY_YIELD static int
fold_once(struct fold *fold)
{
	uint32_t     version = fold->child->spc_pool->sp_map_version;
	daos_epoch_t epoch = hlc_get(dss_hlc(dss_engine())) - hlc_span_from_ns(REST_NS);
	daos_epoch_t from = version == fold->version ? fold->from : 0;
	int          rc;

	fold->from = fold->newest > epoch ? epoch : DAOS_EPOCH_MAX;
	rc = cont_pass(fold, from, epoch);
	if (rc == 0)
		fold->version = version;
	else
		fold->from = MIN_OF(fold->from, from);
	return rc;
}

MAY_YIELD static void
fold_ult(void *arg)
{
	struct fold          *fold = arg;
	struct ds_pool_child *child = fold->child;
	uint32_t              failed_nr = 0;

	while (fold->from != DAOS_EPOCH_MAX && failed_nr < FAILED_MAX && dtx_pause(child, REST_NS << failed_nr)) {
		int rc;

		if (child->spc_pool->sp_filling) /* old versions stay until that is over, so nothing would be gained */
			continue;
		rc = fold_once(fold);
		failed_nr = rc == 0 ? 0 : failed_nr + 1;
		if (rc != 0)
			D_DEBUG("container " DF_UUID " is not all folded: " DF_RC, DP_UUID(fold->cont), DP_RC(rc));
	}
	fold->child = NULL;
	ds_pool_child_put(child);
}

/** NULL: there is no memory. It becomes the first of the list. */
static struct fold *
fold_get(struct obj_tls *tls, const uuid_t pool, const uuid_t cont)
{
	struct fold *fold, *idle = NULL;
	uint32_t     nr = 0;

	d_list_for_each(fold, &tls->folds, link) {
		if (uuid_compare(fold->cont, cont) == 0 && uuid_compare(fold->pool, pool) == 0) {
			d_list_del(&fold->link);
			d_list_add(&fold->link, &tls->folds);
			return fold;
		}
		nr += fold->child == NULL;
		idle = fold->child == NULL ? fold : idle;
	}
	if (nr >= IDLE_MAX) {
		d_list_del(&idle->link);
		free(idle);
	}
	fold = calloc(1, sizeof(*fold));
	if (fold == NULL)
		return NULL;
	fold->tls = tls;
	uuid_copy(fold->pool, pool);
	uuid_copy(fold->cont, cont);
	plat_uuid_generate(fold->self);
	d_list_add(&fold->link, &tls->folds);
	return fold;
}

void
obj_ec_fold_soon(const struct obj_call *call)
{
	struct ds_pool_child *child = call->hdl->sch_pool;
	struct fold          *fold;

	D_ASSERT(call->ec.cell_bytes != 0);
	fold = fold_get(call->tls, child->spc_pool->sp_uuid, call->hdl->sch_cont_uuid);
	if (fold == NULL)
		return;
	fold->cell_bytes = call->ec.cell_bytes;
	fold->sealed = (call->in->flags & OBJ_RF_SEALED) != 0;
	fold->from = MIN_OF(fold->from, call->epoch);
	fold->newest = MAX_OF(fold->newest, call->epoch);
	if (fold->child != NULL || ult_create(NULL, ULT_POOL_GENERIC, fold_ult, fold, 0, NULL) != 0)
		return;
	child->spc_ref++;
	fold->child = child;
}

void
obj_ec_folds_free(struct obj_tls *tls)
{
	struct fold *fold;

	while ((fold = d_list_first(&tls->folds, struct fold, link)) != NULL) {
		D_ASSERT(fold->child == NULL);
		d_list_del(&fold->link);
		free(fold);
	}
}
