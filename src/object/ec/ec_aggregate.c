/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * EC aggregation. Data that was written in parts of stripes is stored on all replica members, and takes more space than cells do. A
 * few seconds after the last write to a stripe without holes, the group's leader reads the stripe and writes it again in one piece.
 * The leader also removes cells that no stub refers to. In a container with checksums it moves the chunks, as far as invariant 8 of
 * ec.h allows.
 *
 * The leader does both as a client would, by sending an update to itself. Each step is therefore an ordinary write on all members,
 * with one condition: the data that it replaces must still have the epoch that was read (aggregate_check() in ec_write.c). Readers
 * cannot tell whether a stripe was aggregated, and only the use of space depends on it.
 *
 * For each container, each replica member records the epoch of the oldest write that it has not examined. It runs a ULT for the
 * container while such writes exist. It examines the whole container once after the engine starts, and once under each new pool
 * map, because it may then lead other groups. A write starts that, and so does a rebuild that copies keys to the target.
 *
 * A group that lacks a member is not aggregated, because its cells could survive fewer failures than its replicas do. The ULT then
 * stays until the map changes.
 *
 * Stripes for which a member has no space are deferred. They are tried again less and less often, and hold up no other work.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/ec/ec_offload.h"
#include "object/csum/csum_chunks.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "container/cont_coding.h"
#include "platform/platform.h"
#include "pool/pool_losses.h"

#define REST_NS          (5 * NSEC_PER_SEC) /**< Younger writes are not aggregated. This is also the pause between two passes. */
#define FAILED_MAX       6u                 /**< After so many failed passes in a row, aggregation waits for the next write. */
#define FULL_MAX         8u                 /**< After so many objects in a row without space, a pass encodes no more. */
#define TIMEOUT_S        20
#define STRIPE_BYTES_MAX ((uint64_t)OBJ_EC_DATA_MAX * OBJ_EC_CELL_BYTES_MAX) /**< Stripes of larger records are not aggregated. */
/** The number of idle containers that are remembered. */
#define IDLE_MAX 1024u

/** Writes that a pass has left for lack of space. */
struct deferred {
	daos_epoch_t from; /**< DAOS_EPOCH_MAX if there are none. */
	uint64_t     due_ns;
	uint32_t     try_nr; /**< At FAILED_MAX, they wait for the next write. */
};

/** The aggregation state of one container on one target. */
struct aggregator {
	d_list_t              link; /**< In obj_tls.aggregators, the most recently written first. */
	struct obj_tls       *tls;
	uuid_t                pool, cont;
	uuid_t                self; /**< The client ID in the aggregator's own updates. */
	struct ds_cont_coding coding;  /**< Zeroed until a write or the service has told it. */
	uint32_t              version; /**< The version of the pool map at the last pass. */
	daos_epoch_t          from;    /**< Writes from this epoch on are unexamined. DAOS_EPOCH_MAX if there are none. */
	daos_epoch_t          newest;
	struct deferred       deferred;
	bool                  awaits_map; /**< A pass under that map has skipped a group that lacks a member. */
	struct ds_pool_child *child; /**< A reference while the ULT runs, and NULL otherwise. */
};

/** One pass over the recent writes of a container, and its current position. */
struct pass {
	struct aggregator    *agg;
	struct ds_cont_hdl   *hdl;
	struct vos_iter_param at; /**< The pass ignores writes newer than at.epoch. */
	struct obj_ec         ec;
	daos_unit_oid_t       cells;   /**< The leader's cell shard. */
	uint32_t              version; /**< The version of the pool map under which the object's view at at.epoch is complete. */
	int                   rc;      /**< The error for which a part of the container was skipped. */
	bool                  is_degraded; /**< A member of the object's group lacks its cells. */
	bool                  lacks_space; /**< In the rest of the object, the pass only removes cells, which makes room. */
	uint32_t              full_nr;     /**< The objects that have lacked space since the last encoded stripe. */
	bool                  defers;      /**< Some object has lacked space. */
};

/* ---- one entry of a list at a time ---- */

struct cursor {
	struct vos_iter_param param;
	enum vos_iter_type    type;
	daos_anchor_t         anchor;
	struct vos_iter_entry ent; /**< The current entry. Its key is stored in @key. */
	void                 *key;
	bool                  found;
	struct seal_note      stub; /**< A copy of the stub of @ent, without the checksum header. */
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
		cur->ent.note = memcpy(&cur->stub, ent->note, sizeof(cur->stub));
	cur->found = true;
	return 1;
}

/**
 * Advances to the next entry. Returns false at the end or if *@rc is an error, which the caller may have set. The cursor's memory
 * is freed in that case.
 */
MAY_YIELD static bool
cursor_next(struct pass *pass, struct cursor *cur, int *rc)
{
	cur->found = false;
	ult_yield();
	if (*rc == 0 && (!dtx_pause(pass->agg->child, 0) || ds_cont_is_ending(pass->hdl) || pass->agg->child->spc_pool->sp_filling))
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

/**
 * Sends an update to this target. @what is the request as a client would fill it, without header and dkey. @epoch is the newest
 * epoch in the data that the update replaces.
 */
MAY_YIELD static int
change_send(struct pass *pass, const struct obj_rw_in *what, daos_epoch_t epoch)
{
	struct aggregator *agg = pass->agg;
	uint32_t           tgt_idx = agg->child->spc_tgt_idx;
	crt_endpoint_t     self = {.ep_rank = crt_rank_self(dss_crt(dss_engine())), .ep_tag = OBJ_TAG_OF_TGT(tgt_idx)};
	struct dtx_id      id = dtx_id_make(hlc_get(dss_hlc(dss_engine())), agg->self, true);
	struct obj_rw_in  *in;
	crt_rpc_t         *rpc;
	int                rc = -DER_AGAIN;

	if (ds_cont_continues_from(pass->hdl, pass->at.epoch)) /* A rollback makes overwritten stubs visible again. */
		rc = crt_req_create(dss_self()->dx_ctx, &self, OBJ_OPC(OBJ_OPC_UPDATE), &rpc);
	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	*in = *what;
	in->dkey = pass->at.dkey;
	in->hdr = (struct obj_hdr){.oid = uoid_of_keys(pass->at.oid),
				   .map_version = pass->version,
				   .flags = OBJ_RF_AGGREGATE | OBJ_RF_QUIET | (what->data.iov_len > 0 ? OBJ_RF_CSUM : 0),
				   .epoch = epoch,
				   .dti = id,
				   .settled = id.hlc};
	uuid_copy(in->hdr.pool.b, agg->pool);
	uuid_copy(in->hdr.cont.b, agg->cont);
	rc = crt_req_set_timeout(rpc, TIMEOUT_S);
	if (rc == 0)
		rc = dss_rpc_send(rpc);
	if (rc == 0)
		rc = ((struct obj_rw_out *)rpc->cr_output)->hdr.rc;
	crt_req_decref(rpc);
	obj_resend_settle(&agg->tls->resend, id.uuid, id.hlc + 1); /* The update is never sent again. */
	return rc == -DER_NONEXIST ? 0 : rc;                       /* NONEXIST: a newer write came. A later pass sees it. */
}

/** Returns the iterator over an aggregating update. For chunks, @data holds the request's head and checksum headers. */
static struct obj_ec_walk
update_of(const struct pass *pass, const daos_iod_t *iod, d_iov_t data)
{
	struct obj_ec_walk update = {.ec = &pass->ec, .nr = 1, .iods = iod, .aggregates = true};

	if (data.iov_len > 0)
		d_iov_set(&update.seals, (struct obj_csum_head *)data.iov_buf + 1, data.iov_len - sizeof(struct obj_csum_head));
	return update;
}

/** Encodes and writes one stripe. @values holds its records or payloads, and has space for one more buffer. */
MAY_YIELD static int
stripe_write(struct pass *pass, daos_iod_t *iod, daos_epoch_t epoch, d_iov_t data, d_sg_list_t *values)
{
	struct obj_ec_walk update = update_of(pass, iod, data);
	uint64_t           rooms[1 + OBJ_EC_SUM_MAX] = {pass->ec.cell_bytes};
	uint64_t           parity_bytes = pass->ec.parity_nr * obj_ec_slot_bytes(update);
	struct obj_rw_in   in = {.iods = {1, iod}, .rooms = {1 + obj_ec_sum_nr(&update), rooms}, .data = data};
	char              *parity = malloc(parity_bytes);
	int                rc = parity == NULL ? -DER_NOMEM : obj_ec_offload_encode(update, values, parity, rooms + 1);

	d_iov_set(&values->sg_iovs[values->sg_nr++], parity, parity_bytes);
	if (rc == 0)
		rc = crt_bulk_create(dss_self()->dx_ctx, values, CRT_BULK_RO, &in.bulk);
	if (rc == 0)
		rc = crt_bulk_bind(in.bulk);
	if (rc == 0)
		rc = change_send(pass, &in, epoch);
	if (rc == 0)
		pass->full_nr = 0;
	crt_bulk_free(in.bulk);
	free(parity);
	return rc;
}

/** Aggregates a stripe of plain records, unless it was written again after the epoch @newest. */
MAY_YIELD static int
records_aggregate(struct pass *pass, struct obj_coded *view, daos_iod_t *iod, daos_epoch_t newest)
{
	uint64_t     bytes = iod->iod_recxs->rx_nr * iod->iod_size;
	daos_epoch_t epoch = 0;
	d_iov_t      iovs[2];
	int          rc;

	d_iov_set(iovs, calloc(1, bytes), bytes);
	rc = iovs->iov_buf == NULL ? -DER_NOMEM : obj_coded_fetch(view, &bytes, iovs->iov_buf, &epoch);
	if (rc == 0 && epoch == newest)
		rc = stripe_write(pass, iod, epoch, (d_iov_t){0}, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = iovs});
	free(iovs->iov_buf);
	return rc;
}

/** The chunks of a stripe that move into its cells, in the form of an update. */
struct moved {
	daos_iod_t   iod;
	d_iov_t      data;
	d_sg_list_t  payloads;
	daos_epoch_t newest;
};

static bool
has_stub(const struct obj_chunks *chunks, uint32_t idx)
{
	return chunks->v != NULL && chunks->v[idx].stub != NULL;
}

/** Returns true if a chunk can move into cells. A payload that is longer than its records could make the cells too long. */
static bool
is_movable(const struct obj_chunks *chunks, uint32_t idx)
{
	struct vos_sealed_piece piece = obj_chunks_piece(chunks, idx);

	return piece.nr == piece.seal->rec_nr &&
	       (has_stub(chunks, idx) || piece.seal->stored_bytes <= seal_plain_bytes(piece.seal));
}

/**
 * Fills @m except for the payloads. Returns false if the stripe must not be aggregated, or if no chunk would leave the replica
 * members.
 */
static bool
moved_choose(const struct obj_chunks *chunks, struct moved *m)
{
	bool gains = false;

	for (uint32_t i = 0; i < chunks->nr; i++) {
		struct vos_sealed_piece piece = obj_chunks_piece(chunks, i);

		if (!is_movable(chunks, i) && has_stub(chunks, i))
			return false;
		if (!is_movable(chunks, i))
			continue;
		gains |= !has_stub(chunks, i);
		m->newest = MAX_OF(m->newest, piece.epoch);
		m->iod.iod_recxs[m->iod.iod_nr++] = (daos_recx_t){piece.lo, piece.nr};
		memcpy((char *)m->data.iov_buf + m->data.iov_len, piece.seal, piece.seal->bytes);
		d_iov_set(&m->data, m->data.iov_buf, m->data.iov_len + piece.seal->bytes);
	}
	return gains;
}

/** Copies the payloads into one new buffer, and adds that buffer to @m's list. */
static int
moved_fill(const struct pass *pass, const struct obj_chunks *chunks, struct moved *m)
{
	struct obj_csum_head *head = m->data.iov_buf;
	char                 *buf = malloc(chunks->view.iods->iod_recxs->rx_nr * m->iod.iod_size), *at = buf;

	if (buf == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < chunks->nr; i++)
		if (is_movable(chunks, i))
			at = mempcpy(at, obj_chunks_piece(chunks, i).payload, obj_chunks_piece(chunks, i).seal->stored_bytes);
	d_iov_set(&m->payloads.sg_iovs[m->payloads.sg_nr++], buf, (size_t)(at - buf));
	*head = (struct obj_csum_head){
		.sum = obj_csum_keys_sum(&(struct obj_keys){1, (d_iov_t *)&pass->at.dkey}, &(struct obj_iods){1, &m->iod}, NULL),
		.flags = OBJ_CSUM_VERIFY,
		.seals_bytes = (uint32_t)(m->data.iov_len - sizeof(*head))};
	return 0;
}

/** Reads the chunks that can move. If there are none, @m's list stays empty. @m's extents and data share one allocation. */
MAY_YIELD static int
moved_read(const struct pass *pass, struct obj_chunks *chunks, struct moved *m)
{
	int rc;

	if (obj_chunks_size(chunks, 0) != m->iod.iod_size)
		return 0;
	m->iod.iod_recxs = malloc(chunks->nr * (sizeof(daos_recx_t) + SEAL_BYTES_MAX) + sizeof(struct obj_csum_head));
	if (m->iod.iod_recxs == NULL)
		return -DER_NOMEM;
	d_iov_set(&m->data, m->iod.iod_recxs + chunks->nr, sizeof(struct obj_csum_head));
	if (!moved_choose(chunks, m) || m->newest > pass->at.epoch || m->data.iov_len > OBJ_CSUM_HEADERS_MAX ||
	    obj_ec_slot_bytes(update_of(pass, &m->iod, m->data)) == 0)
		return 0;
	rc = obj_chunks_gather(chunks, false);
	return rc != 0 ? rc : moved_fill(pass, chunks, m);
}

MAY_YIELD static int
chunks_aggregate(struct pass *pass, const struct obj_coded *view)
{
	struct obj_chunks chunks = {.view = *view, .verifies = true};
	d_iov_t           iovs[2] = {0};
	struct moved      m = {.iod = *view->iods, .payloads.sg_iovs = iovs};
	int               rc = obj_chunks_begin(&chunks);

	if (rc != 0)
		return rc;
	m.iod.iod_nr = 0;
	m.iod.iod_recxs = NULL;
	rc = moved_read(pass, &chunks, &m);
	obj_chunks_end(&chunks);
	if (rc == 0 && m.payloads.sg_nr > 0)
		rc = stripe_write(pass, &m.iod, m.newest, m.data, &m.payloads);
	free(iovs->iov_buf);
	free(m.iod.iod_recxs);
	return rc;
}

/** An old copy that is hidden after a loss would count as current once it is written again. */
MAY_YIELD static bool
may_be_hidden(struct ds_cont_hdl *hdl, daos_unit_oid_t oid)
{
	struct ds_cont_doubt doubt;

	if (LIKELY(pool_losses_hide_before(hdl->sch_pool->spc_pool->sp_losses) == 0))
		return false;
	if (hdl->sch_losses.v == NULL && ds_cont_losses_fetch(hdl, UINT32_MAX) != 0)
		return true;
	return ds_cont_doubt(hdl, oid, DAOS_EPOCH_MAX, false, &doubt) != 0 || doubt.old_before != 0;
}

/** Aggregates a stripe if it has no holes and no recent writes. */
MAY_YIELD static int
stripe_aggregate(struct pass *pass, daos_recx_t recx, uint64_t rsize)
{
	daos_iod_t             iod = {.iod_name = pass->at.akey, .iod_type = DAOS_IOD_ARRAY, .iod_size = rsize, .iod_nr = 1};
	struct obj_coded       view = {.hdl = pass->hdl, .epoch = DAOS_EPOCH_MAX, .nr = 1, .iods = &iod, .quiet = true};
	struct obj_coded_state state;
	int                    rc;

	iod.iod_recxs = &recx;
	view.oid = uoid_of_keys(pass->at.oid);
	view.dkey = &pass->at.dkey;
	if (obj_ec_slot_bytes(update_of(pass, &iod, (d_iov_t){0})) == 0 || recx.rx_nr * rsize > STRIPE_BYTES_MAX ||
	    may_be_hidden(pass->hdl, view.oid))
		return 0;
	obj_pace_end(&pass->agg->tls->pace, obj_pace_begin(&pass->agg->tls->pace));
	rc = obj_coded_inspect(pass->at.cont, view.oid, DAOS_EPOCH_MAX, view.dkey, &iod, &state);
	if (rc == 0 && state.whole && !state.coded && state.rsize == rsize && state.newest <= pass->at.epoch)
		rc = pass->agg->coding.has_csums ? chunks_aggregate(pass, &view)
						 : records_aggregate(pass, &view, &iod, state.newest);
	return rc == -DER_INPROGRESS ? 0 : rc;
}

/** Removes bytes [lo, hi), which were written at @epoch, from all cell shards. */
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

/** Filters out the errors after which the pass continues with the rest of the container. */
static int
pass_tolerate(struct pass *pass, int rc)
{
	if (rc == -DER_INPROGRESS) {
		pass->rc = rc;
	} else if (rc == -DER_NOSPACE) {
		pass->full_nr += !pass->lacks_space;
		pass->lacks_space = pass->defers = true;
	} else if (!daos_rc_is_damage(rc)) {
		return rc;
	}
	return 0;
}

static struct cursor
values_of(const struct pass *pass, daos_unit_oid_t oid, enum vos_iter_type type)
{
	return (struct cursor){
		.param = {.cont = pass->at.cont, .oid = oid, .dkey = pass->at.dkey, .akey = pass->at.akey, .epoch = pass->at.epoch},
		.type = type};
}

/** Aggregates each stripe of the akey that has data on the replica members. */
MAY_YIELD static int
stripes_aggregate(struct pass *pass)
{
	struct cursor cur = values_of(pass, uoid_of_keys(pass->at.oid), VOS_ITER_RECX);
	uint64_t      next = 0; /* The first stripe that has not been examined. */
	int           rc = 0;

	pass->agg->awaits_map |= pass->is_degraded;
	if (pass->is_degraded || pass->lacks_space)
		return 0;
	while (cursor_next(pass, &cur, &rc)) {
		uint64_t recs, last;

		if (cur.ent.code != 0 || cur.ent.note != NULL || cur.ent.rsize == 0)
			continue;
		recs = pass->ec.data_nr * obj_ec_cell_recs(&pass->ec, cur.ent.rsize);
		last = MIN_OF((cur.ent.recx.rx_idx + cur.ent.recx.rx_nr - 1) / recs, UINT64_MAX / recs - 1);
		for (next = MAX_OF(next, cur.ent.recx.rx_idx / recs); next <= last && rc == 0 && !pass->lacks_space; next++)
			rc = pass_tolerate(
				pass, stripe_aggregate(pass, (daos_recx_t){.rx_idx = next * recs, .rx_nr = recs}, cur.ent.rsize));
	}
	return rc;
}

/** A byte range of the cell shards that a stub refers to. */
struct used {
	uint64_t lo, hi;
};

/** Returns the next range that a stub refers to. After the last one, lo is UINT64_MAX. */
MAY_YIELD static struct used
used_next(struct pass *pass, struct cursor *cur, int *rc)
{
	while (cursor_next(pass, cur, rc)) {
		uint64_t code = cur->ent.code, stride = pass->ec.data_nr * code, lo = cur->ent.recx.rx_idx * cur->ent.rsize;
		uint64_t hi = lo + cur->ent.recx.rx_nr * cur->ent.rsize;

		if (cur->ent.note != NULL)
			return (struct used){cur->stub.cell_off, cur->stub.cell_off + cur->stub.cell_bytes};
		if (code != 0 && cur->type == VOS_ITER_SINGLE)
			return (struct used){0, code};
		if (code != 0)
			return (struct used){lo / stride * code, ((hi - 1) / stride + 1) * code};
	}
	return (struct used){UINT64_MAX, UINT64_MAX};
}

/**
 * Removes the cells that no stub refers to. Cells and stubs are listed side by side, at one epoch. A stub that is missing at that
 * epoch was overwritten, and never becomes visible again. The stubs belong either to a single value or to extents.
 */
MAY_YIELD static int
cells_reclaim(struct pass *pass)
{
	struct cursor cells = values_of(pass, pass->cells, VOS_ITER_RECX);
	struct cursor stubs = values_of(pass, uoid_of_keys(pass->at.oid), VOS_ITER_SINGLE);
	struct used   used = {0};
	int           rc = 0;

	while (cursor_next(pass, &cells, &rc)) {
		uint64_t lo = cells.ent.recx.rx_idx, hi = lo + cells.ent.recx.rx_nr;

		while (lo < hi && rc == 0) {
			if (used.hi <= lo) {
				used = used_next(pass, &stubs, &rc);
			} else if (used.lo <= lo) {
				lo = used.hi;
			} else if (stubs.type == VOS_ITER_SINGLE && used.lo == UINT64_MAX) {
				stubs = values_of(pass, stubs.param.oid, VOS_ITER_RECX);
				used = (struct used){0};
			} else {
				rc = pass_tolerate(pass, cells_drop(pass, lo, MIN_OF(hi, used.lo), cells.ent.epoch));
				lo = used.lo;
			}
		}
	}
	free(stubs.key);
	return rc;
}

/* ---- a pass ---- */

/** Returns a cursor over keys. It includes keys without visible values, because they may still have cells. */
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
			rc = pass_tolerate(pass, stripes_aggregate(pass));
		if (rc == 0)
			rc = pass_tolerate(pass, cells_reclaim(pass));
	}
	pass->at.akey = (daos_key_t){0};
	return rc;
}

static bool
is_coded(daos_unit_oid_t oid)
{
	return obj_ec_of(oid.id_pub, 0).data_nr != 0;
}

MAY_YIELD static int
coding_learn(struct aggregator *agg)
{
	int rc = agg->coding.cell_bytes != 0 ? 0 : ds_cont_coding_fetch(agg->child->spc_pool, agg->cont, &agg->coding);

	if (rc == 0 && (agg->coding.cell_bytes < OBJ_EC_CELL_BYTES_MIN || agg->coding.cell_bytes > OBJ_EC_CELL_BYTES_MAX))
		return -DER_INVAL;
	return rc == -DER_NONEXIST ? -DER_CANCELED : rc;
}

/**
 * Aggregates one shard of an object. Cell shards are examined only in a full pass, because the replica member may have reclaimed
 * their keys before a pass came.
 */
MAY_YIELD static int
obj_pass(struct pass *pass)
{
	daos_unit_oid_t  oid = pass->at.oid;
	daos_epoch_t     epoch = pass->at.epoch;
	struct cursor    cur = keys_of(pass, VOS_ITER_DKEY);
	struct dtx_group group;
	struct dtx_cells cells;
	int              rc;

	if (!is_coded(oid) || (uoid_has_cells(oid.id_shard) && pass->at.epoch_lo != 0))
		return 0;
	rc = dtx_group_find(pass->agg->child, oid.id_pub, uoid_grp(oid.id_shard), &group);
	if (rc == 0 && group.leads)
		rc = dtx_cells_find(pass->agg->child, oid, &cells);
	if (rc != 0 || !group.leads || (cells.own & ~cells.fills) == 0 || dtx_cells_check(&cells) != 0)
		return rc;
	rc = coding_learn(pass->agg);
	if (rc != 0)
		return rc;
	pass->ec = obj_ec_of(oid.id_pub, pass->agg->coding.cell_bytes);
	pass->cells = uoid_of_cells(oid, (uint32_t)__builtin_ctz(cells.own & ~cells.fills));
	pass->version = group.version; /* Under a newer map, the pass's updates are refused. */
	pass->lacks_space = pass->full_nr >= FULL_MAX;
	pass->is_degraded = (uint32_t)__builtin_popcount(cells.full) < cells.slot_nr;
	/* Without a complete view, the pass could see cells but miss their stub. */
	rc = dtx_view_begin(pass->hdl, uoid_of_keys(oid), &epoch);
	while (cursor_next(pass, &cur, &rc)) {
		pass->at.dkey = cur.ent.key;
		rc = pass_tolerate(pass, dkey_pass(pass));
	}
	pass->at.dkey = (daos_key_t){0};
	return rc;
}

static void
defer(struct deferred *deferred, daos_epoch_t from)
{
	if (deferred->from == DAOS_EPOCH_MAX) {
		deferred->try_nr = MIN_OF(deferred->try_nr + 1, FAILED_MAX);
		deferred->due_ns = plat_now_ns() + (REST_NS << (deferred->try_nr - 1));
	}
	deferred->from = MIN_OF(deferred->from, from);
}

/** Makes one pass over the writes from epoch @from on, as they are visible at @epoch. */
MAY_YIELD static int
cont_pass(struct aggregator *agg, daos_epoch_t from, daos_epoch_t epoch)
{
	struct pass   pass = {.agg = agg, .at = {.epoch = epoch, .epoch_lo = from}};
	struct cursor cur;
	int           rc = ds_cont_hdl_informed(agg->pool, agg->cont, &pass.hdl);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	pass.at.cont = pass.hdl->sch_vos;
	cur = keys_of(&pass, VOS_ITER_OBJ);
	while (cursor_next(&pass, &cur, &rc)) {
		pass.at.oid = cur.ent.oid;
		rc = pass_tolerate(&pass, obj_pass(&pass));
	}
	ds_cont_hdl_put(pass.hdl);
	if (pass.defers)
		defer(&agg->deferred, from);
	else if (rc == 0 && agg->deferred.from == DAOS_EPOCH_MAX)
		agg->deferred.try_nr = 0;
	return rc != 0 ? rc : pass.rc;
}

/* ---- scheduling ---- */

/** Makes one pass, and leaves younger writes to the next one. Writes that arrive during the pass register themselves. */
MAY_YIELD static int
aggregate_once(struct aggregator *agg)
{
	uint32_t     version = agg->child->spc_pool->sp_map_version;
	daos_epoch_t epoch = hlc_get(dss_hlc(dss_engine())) - hlc_span_from_ns(REST_NS);
	daos_epoch_t from = version == agg->version ? agg->from : 0;
	int          rc;

	agg->from = agg->newest > epoch ? epoch : DAOS_EPOCH_MAX;
	agg->awaits_map = agg->awaits_map && from != 0;
	rc = cont_pass(agg, from, epoch);
	if (rc == 0)
		agg->version = version;
	else
		agg->from = MIN_OF(agg->from, from);
	return rc;
}

MAY_YIELD static bool
cont_exists(const struct aggregator *agg)
{
	struct vos_cont *cont;
	int              rc = vos_cont_open(agg->child->spc_vos, agg->cont, &cont);

	if (rc == 0)
		vos_cont_close(cont);
	return rc != -DER_NONEXIST;
}

static bool
retries_deferred(const struct aggregator *agg)
{
	return agg->deferred.from != DAOS_EPOCH_MAX && agg->deferred.try_nr < FAILED_MAX;
}

MAY_YIELD static void
aggregator_ult(void *arg)
{
	struct aggregator    *agg = arg;
	struct ds_pool_child *child = agg->child;
	uint32_t              failed_nr = 0;

	while ((agg->from != DAOS_EPOCH_MAX || agg->awaits_map || retries_deferred(agg)) && failed_nr < FAILED_MAX &&
	       dtx_pause(child, REST_NS << failed_nr)) {
		int rc;

		/* A rebuild retains old versions, and so does a shard with a lost page. Aggregation would free no space. */
		if (child->spc_pool->sp_filling || child->spc_damaged)
			continue;
		if (retries_deferred(agg) && plat_now_ns() >= agg->deferred.due_ns) {
			agg->from = MIN_OF(agg->from, agg->deferred.from);
			agg->deferred.from = DAOS_EPOCH_MAX;
		}
		if (agg->from == DAOS_EPOCH_MAX && agg->version == child->spc_pool->sp_map_version) {
			agg->awaits_map = agg->awaits_map && cont_exists(agg);
			continue;
		}
		rc = aggregate_once(agg);
		failed_nr = rc == 0 ? 0 : failed_nr + 1;
		if (rc != 0)
			D_DEBUG("container " DF_UUID " is not all folded: " DF_RC, DP_UUID(agg->cont), DP_RC(rc));
	}
	agg->child = NULL;
	ds_pool_child_put(child);
}

/** Finds or creates a container's aggregator, and moves it to the head of the list. Returns NULL if memory runs out. */
static struct aggregator *
aggregator_get(struct obj_tls *tls, const uuid_t pool, const uuid_t cont)
{
	struct aggregator *agg, *idle = NULL;
	uint32_t           nr = 0;

	d_list_for_each(agg, &tls->aggregators, link) {
		if (uuid_compare(agg->cont, cont) == 0 && uuid_compare(agg->pool, pool) == 0) {
			d_list_del(&agg->link);
			d_list_add(&agg->link, &tls->aggregators);
			return agg;
		}
		nr += agg->child == NULL;
		idle = agg->child == NULL ? agg : idle;
	}
	if (nr >= IDLE_MAX) {
		d_list_del(&idle->link);
		free(idle);
	}
	agg = calloc(1, sizeof(*agg));
	if (agg == NULL)
		return NULL;
	agg->tls = tls;
	agg->deferred.from = DAOS_EPOCH_MAX;
	uuid_copy(agg->pool, pool);
	uuid_copy(agg->cont, cont);
	plat_uuid_generate(agg->self);
	d_list_add(&agg->link, &tls->aggregators);
	return agg;
}

/** Writes from the epoch @from on need a pass. */
static void
aggregator_wake(struct aggregator *agg, struct ds_pool_child *child, daos_epoch_t from, daos_epoch_t newest)
{
	agg->from = MIN_OF(agg->from, from);
	agg->newest = MAX_OF(agg->newest, newest);
	agg->deferred.try_nr = MIN_OF(agg->deferred.try_nr, FAILED_MAX - 1);
	if (agg->child != NULL || ult_create(NULL, ULT_POOL_GENERIC, aggregator_ult, agg, 0, NULL) != 0)
		return;
	child->spc_ref++;
	agg->child = child;
}

void
obj_ec_aggregate_soon(const struct obj_call *call)
{
	struct ds_pool_child *child = call->hdl->sch_pool;
	struct aggregator    *agg;

	D_ASSERT(call->ec.cell_bytes != 0);
	agg = aggregator_get(call->tls, child->spc_pool->sp_uuid, call->hdl->sch_cont_uuid);
	if (agg == NULL)
		return;
	agg->coding = (struct ds_cont_coding){call->ec.cell_bytes, (call->in->flags & OBJ_RF_CSUM) != 0};
	aggregator_wake(agg, child, call->epoch, call->epoch);
}

void
obj_ec_aggregate_copied(struct ds_pool_child *child, const uuid_t cont, daos_unit_oid_t oid)
{
	struct aggregator *agg;

	if (!is_coded(oid) || uoid_has_cells(oid.id_shard))
		return;
	agg = aggregator_get(obj_tls_own(), child->spc_pool->sp_uuid, cont);
	if (agg != NULL)
		aggregator_wake(agg, child, 0, hlc_get(dss_hlc(dss_engine())));
}

void
obj_ec_aggregators_free(struct obj_tls *tls)
{
	struct aggregator *agg;

	while ((agg = d_list_first(&tls->aggregators, struct aggregator, link)) != NULL) {
		D_ASSERT(agg->child == NULL);
		d_list_del(&agg->link);
		free(agg);
	}
}
