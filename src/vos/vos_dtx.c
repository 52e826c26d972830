/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Transactions of several operations.
 *
 *                                  end(COMMIT)
 *          begin          ┌───────────────────────────┐
 *     (unknown) ──▶ building                          ▼
 *          ▲           │  │ end(PREPARE)          committed ──▶ (unknown)
 *          │  ROLLBACK │  ▼                           ▲    trim
 *          ├───────────┘ prepared ────────────────────┘
 *          │   abort      │            commit
 *          └──────────────┘
 *
 * While building, operations are in DRAM only. Preparing writes the blocks, then one transaction of
 * the heap checks everything afresh, puts small values into the heap, and writes the record:
 * nothing of it is in the trees, so nothing of it can be seen, and aborting has nothing to undo.
 * Committing does all operations of the record, removes it and notes the id, in one transaction of
 * the heap; what was checked when it was prepared still holds, since writes that would change it
 * wait (vos_dtx_update_check). The heap space that the commit needs is kept free (vos_headroom.c).
 * A commit that fails for lack of space or memory all the same can be repeated.
 *
 * Differs from DAOS, where preparing inserts into the trees what readers must then tell apart, and
 * committing marks it: here readers pay nothing where nothing is prepared, and an abort frees at
 * once.
 *
 * Aggregation stops before the oldest prepared epoch, since what is committed there must find its
 * past as it was.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "base/planted.h"
#include "bio/bio.h"
#include "vos/vos_dtx_depend.h"
#include "vos/vos_dtx_index.h"
#include "vos/vos_dtx_own.h"
#include "vos/vos_dtx_ts.h"
#include "vos/vos_headroom.h"
#include "vos/vos_io.h"
#include "vos/vos_sealed.h"

#define TRIM_SLICE 64u
#define PART_MAX   8192u /**< akeys a transaction changes: committing it must fit the log */

struct vos_dtx {
	uint64_t          buf_bytes; /**< of the device's buffers, that its updates have taken */
	struct vos_cont *cont; /**< a reference */
	struct dtx_id	 id;
	daos_epoch_t	 epoch;
	uint32_t	 op_nr;
	uint32_t	 part_nr;
	bool              has_written; /**< vos_dtx_write_values() was called */
	d_list_t	 ops; /**< struct vos_dtx_op */
	d_iov_t           note;
	struct vos_dtx_op first; /**< of ops: most have no other */
};

/* ---- building ---- */

static int
id_is_new(struct vos_cont *cont, const struct dtx_id *id)
{
	switch (vos_dtx_check(cont, id, NULL)) {
	case VOS_DTX_PREPARED:
		return -DER_EXIST;
	case VOS_DTX_COMMITTED:
		return -DER_ALREADY;
	default:
		return 0;
	}
}

int
vos_dtx_begin(struct vos_cont *cont, const struct dtx_id *id, daos_epoch_t epoch,
	      struct vos_dtx **ret_dtx)
{
	struct vos_dtx *dtx;
	int             rc = vos_sighted(cont->pool, id_is_new(cont, id)); /* A lost page hides its IDs. */

	if (rc == 0)
		rc = vos_epoch_admit(cont, epoch);
	if (rc != 0)
		return rc;
	dtx = d_spares_get(&cont->pool->spare_dtxs, sizeof(*dtx));
	if (dtx == NULL)
		return -DER_NOMEM;
	*dtx = (struct vos_dtx){.cont = cont, .id = *id, .epoch = epoch};
	d_list_init(&dtx->ops);
	vos_cont_get(cont);
	*ret_dtx = dtx;
	return 0;
}

static int
op_add(struct vos_dtx *dtx, uint32_t part_nr, struct vos_dtx_op **ret_op)
{
	struct vos_dtx_op *op;

	if (part_nr > PART_MAX - dtx->part_nr)
		return -DER_REC2BIG;
	op = dtx->op_nr == 0 ? &dtx->first : calloc(1, sizeof(*op));
	if (op == NULL)
		return -DER_NOMEM;
	d_list_add_tail(&op->link, &dtx->ops);
	dtx->op_nr++;
	dtx->part_nr += part_nr;
	*ret_op = op;
	return 0;
}

static struct vos_dtx_own
ops_before(const struct vos_dtx *dtx, const struct vos_dtx_op *end)
{
	return (struct vos_dtx_own){&dtx->ops, end, vos_dtx_reader(&dtx->id)};
}

MAY_YIELD int
vos_dtx_update_begin(struct vos_dtx *dtx, daos_unit_oid_t oid, uint64_t flags, const daos_key_t *dkey, unsigned nr,
		     const daos_iod_t *iods, struct vos_io **ret_io)
{
	return vos_dtx_sealed_begin(dtx, oid, flags, dkey, nr, iods, NULL, ret_io);
}

/** @cond has the flags that hold in the end. */
MAY_YIELD static int
update_begin(struct vos_dtx *dtx, struct vos_cond cond, const uint32_t *codes, struct vos_io **ret_io)
{
	struct vos_from    from = {.codes = codes, .buf_bytes = &dtx->buf_bytes};
	uint64_t           flags = cond.flags;
	struct vos_dtx_own own;
	struct vos_io	  *io;
	int		   rc;

	/* What has conditions is checked by itself; begin checks the rest, and the arguments. */
	cond.flags &= ~(uint64_t)DAOS_COND_MASK;
	rc = vos_update_cond_begin(dtx->cont, &cond, &from, &io);
	if (rc != 0)
		return rc;
	io->cond.flags = flags;
	if (flags & DAOS_COND_MASK) {
		own = ops_before(dtx, NULL);
		rc = vos_dtx_own_update_check(&own, dtx->cont, &io->cond);
	}
	if (rc == 0)
		*ret_io = io;
	else
		vos_io_free(io);
	return rc;
}

MAY_YIELD int
vos_dtx_sealed_begin(struct vos_dtx *dtx, daos_unit_oid_t oid, uint64_t flags, const daos_key_t *dkey, unsigned nr,
		     const daos_iod_t *iods, const d_iov_t *seals, struct vos_io **ret_io)
{
	return update_begin(dtx, (struct vos_cond){oid, dtx->epoch, flags, dkey, nr, iods, 0, seals}, NULL, ret_io);
}

MAY_YIELD int
vos_dtx_coded_begin(struct vos_dtx *dtx, daos_unit_oid_t oid, uint64_t flags, const daos_key_t *dkey, unsigned nr,
		    const daos_iod_t *iods, const uint32_t *codes, struct vos_io **ret_io)
{
	return update_begin(dtx, (struct vos_cond){oid, dtx->epoch, flags, dkey, nr, iods, 0, NULL}, codes, ret_io);
}

int
vos_dtx_update(struct vos_dtx *dtx, struct vos_io *io)
{
	struct vos_dtx_op *op;
	int		   rc = -DER_INVAL;

	D_ASSERT(io->is_update);
	if (io->cont == dtx->cont && io->cond.epoch == dtx->epoch)
		rc = op_add(dtx, io->cond.nr, &op);
	if (rc == 0)
		op->io = io;
	else
		vos_io_free(io);
	return rc;
}

/** @end: the operation it is, or NULL. */
static int
punch_check(const struct vos_dtx *dtx, const struct vos_punch *p, const struct vos_dtx_op *end)
{
	struct vos_dtx_own own;

	if (p->flags & VOS_UPDATE_JUDGED)
		return vos_epoch_admit(p->cont, p->epoch);
	if ((p->flags & (DAOS_COND_PUNCH | DAOS_COND_DKEY_UPDATE)) == 0)
		return vos_punch_check(p);
	own = ops_before(dtx, end);
	return vos_dtx_own_punch_check(&own, p);
}

int
vos_dtx_punch(struct vos_dtx *dtx, daos_unit_oid_t oid, uint64_t flags, const daos_key_t *dkey,
	      unsigned akey_nr, const daos_key_t *akeys)
{
	struct vos_punch   p = {dtx->cont, oid, dtx->epoch, flags, dkey, akey_nr, akeys};
	struct vos_dtx_op *op;
	int		   rc = punch_check(dtx, &p, NULL);

	if (rc == 0)
		rc = op_add(dtx, 1 + akey_nr, &op);
	if (rc == 0)
		op->punch = p;
	return rc;
}

void
vos_dtx_set_note(struct vos_dtx *dtx, const void *note, uint32_t bytes)
{
	D_ASSERT(bytes <= VOS_DTX_NOTE_MAX);
	d_iov_set(&dtx->note, (void *)note, bytes);
}

void
vos_dtx_get_note(struct vos_cont *cont, const struct dtx_id *id, d_iov_t *ret_note)
{
	struct vos_dtx_df *rec = vos_dtx_rec_find(cont->pool, cont->df, id);

	d_iov_set(ret_note, rec == NULL ? NULL : rec->note, rec == NULL ? 0 : rec->note_bytes);
}

static void
dtx_free(struct vos_dtx *dtx)
{
	struct vos_cont   *cont = dtx->cont;
	struct vos_dtx_op *op;

	while ((op = d_list_first(&dtx->ops, struct vos_dtx_op, link)) != NULL) {
		d_list_del(&op->link);
		if (op->io != NULL)
			vos_io_free(op->io);
		if (op != &dtx->first)
			free(op);
	}
	d_spares_put(&cont->pool->spare_dtxs, dtx);
	vos_cont_close(cont);
}

/* ---- ending ---- */

MAY_YIELD int
vos_dtx_write_values(struct vos_dtx *dtx, enum vos_dtx_how how)
{
	struct vos_dtx_op *op;
	uint64_t           blk_nr = 0;
	bool               carried;
	int		   rc = 0;

	if (dtx->has_written)
		return 0;
	dtx->has_written = true;
	/* A leader commits prepared writes in order. Other small writes take effect without yielding, and so in their order. */
	if (how == VOS_DTX_PREPARE && dtx->op_nr == 1 && dtx->first.io != NULL)
		return vos_update_write_with_others(dtx->first.io);
	d_list_for_each(op, &dtx->ops, link)
		blk_nr += op->io == NULL ? 0 : op->io->blk_nr;
	carried = umem_may_carry(dtx->cont->pool->umem, blk_nr * BIO_BLOCK_BYTES);
	d_list_for_each (op, &dtx->ops, link) {
		if (op->io != NULL)
			rc = vos_update_write(op->io, carried);
		if (rc != 0)
			break;
	}
	return rc;
}

/** Do two of its updates make one akey different things? */
static bool
iods_clash(const struct vos_cond *a, const struct vos_cond *b)
{
	unsigned i;
	unsigned j;

	if (memcmp(&a->oid, &b->oid, sizeof(a->oid)) != 0 || !vos_key_same(a->dkey, b->dkey))
		return false;
	for (i = 0; i < a->nr; i++) {
		for (j = 0; j < b->nr; j++) {
			const daos_iod_t *x = &a->iods[i];
			const daos_iod_t *y = &b->iods[j];

			if (!vos_key_same(&x->iod_name, &y->iod_name))
				continue;
			if (x->iod_type != y->iod_type ||
			    (x->iod_type == DAOS_IOD_ARRAY && x->iod_size != 0 &&
			     y->iod_size != 0 && x->iod_size != y->iod_size))
				return true;
		}
	}
	return false;
}

/** Would committing @op fail for an akey's type or record size? */
static int
kinds_check(struct vos_dtx *dtx, struct vos_dtx_op *op)
{
	struct vos_dtx_op *before;

	d_list_for_each (before, &dtx->ops, link) {
		if (before->io != NULL && iods_clash(&before->io->cond, &op->io->cond))
			return -DER_INVAL;
		if (before == op)
			break;
	}
	return vos_dtx_kinds_check(dtx->cont, &op->io->cond);
}

static int
update_check(struct vos_dtx *dtx, struct vos_dtx_op *op)
{
	struct vos_dtx_own own;
	int		   rc;

	if (op->io->cond.flags & VOS_UPDATE_JUDGED)
		return vos_epoch_admit(dtx->cont, dtx->epoch);
	if ((op->io->cond.flags & DAOS_COND_MASK) == 0) {
		rc = vos_update_check(op->io);
	} else {
		own = ops_before(dtx, op);
		rc = vos_dtx_own_update_check(&own, dtx->cont, &op->io->cond);
	}
	return rc != 0 ? rc : kinds_check(dtx, op);
}

/** May all of it happen, as things stand? From here to the end of the transaction nothing yields. */
static int
ops_check(struct vos_dtx *dtx)
{
	struct vos_dtx_op *op;
	int		   rc = id_is_new(dtx->cont, &dtx->id);

	d_list_for_each (op, &dtx->ops, link) {
		if (rc != 0)
			break;
		rc = op->io == NULL ? punch_check(dtx, &op->punch, op) : update_check(dtx, op);
	}
	return rc != 0 ? rc : vos_epoch_admit(dtx->cont, dtx->epoch);
}

/** Is nothing it writes read by others at a later epoch? */
static int
ops_are_new(struct vos_dtx *dtx)
{
	uint64_t           writer;
	struct vos_dtx_op *op;
	int		   rc = 0;

	if (dtx->cont->pool->ts == NULL)
		return 0;
	writer = vos_dtx_reader(&dtx->id);
	d_list_for_each (op, &dtx->ops, link) {
		rc = op->io != NULL ? vos_dtx_update_is_new(dtx->cont, &op->io->cond, writer)
				    : vos_dtx_punch_is_new(&op->punch, writer);
		if (rc != 0)
			break;
	}
	return rc;
}

/** Was the record removed, or made? Decides what becomes of the index when a commit failed. */
static bool
is_prepared(struct vos_cont *cont, const struct dtx_id *id)
{
	return vos_dtx_rec_find(cont->pool, cont->df, id) != NULL;
}

static int
record_make(struct vos_dtx *dtx, struct vos_dtx_df **ret_rec)
{
	struct vos_dtx_op *op;
	int		   rc = 0;

	d_list_for_each (op, &dtx->ops, link) {
		if (op->io != NULL)
			rc = vos_update_place(op->io);
		if (rc != 0)
			return rc;
	}
	return vos_dtx_rec_make(dtx->cont, &dtx->id, dtx->epoch, &dtx->ops, &dtx->note, ret_rec);
}

MAY_YIELD static int
dtx_prepare(struct vos_dtx *dtx)
{
	struct vos_cont	    *cont = dtx->cont;
	struct vos_dtx_prep *prep = NULL;
	struct vos_dtx_df   *rec = NULL;
	uint64_t             before;
	int		     rc;

	rc = vos_dtx_prep_new(cont->pool, dtx->op_nr, &prep);
	if (rc != 0)
		return rc;
	vos_change_begin(cont->pool);
	rc = vos_change_check(cont->pool, record_make(dtx, &rec));
	if (rc == 0)
		rc = vos_commit_need_admit(cont, rec, &prep->need);
	if (rc == 0)
		rc = vos_dtx_index_make(cont);
	if (rc != 0) {
		vos_dtx_prep_free(cont->pool, prep);
		return vos_tx_end(cont->pool, NULL, rc);
	}
	vos_dtx_index_add(cont, prep, rec);
	if (D_PLANTED(D_PLANTED_PREPARE_EARLY))
		return vos_tx_end_async(cont->pool, cont->df, 0, &(uint64_t){0});
	before = vos_dtx_mark(cont->pool);
	rc = vos_tx_end(cont->pool, cont->df, 0);
	/* Once the transaction has a place in the log, others can end the record and free @prep while this one waits. */
	if (rc != 0 && vos_dtx_mark(cont->pool) == before && !is_prepared(cont, &dtx->id))
		vos_dtx_index_remove(cont, prep);
	return rc;
}

MAY_YIELD static int
dtx_commit(struct vos_dtx *dtx)
{
	struct vos_dtx_op *op;
	int		   rc = 0;

	vos_change_begin(dtx->cont->pool);
	d_list_for_each (op, &dtx->ops, link) {
		rc = op->io != NULL ? vos_update_apply(op->io) : vos_punch_apply(&op->punch);
		if (rc != 0)
			break;
	}
	if (rc == 0)
		rc = vos_dtx_committed_add(dtx->cont, &dtx->id, dtx->epoch);
	return vos_tx_end(dtx->cont->pool, dtx->cont->df, vos_change_check(dtx->cont->pool, rc));
}

MAY_YIELD int
vos_dtx_end(struct vos_dtx *dtx, enum vos_dtx_how how)
{
	int rc = 0;

	if (how != VOS_DTX_ROLLBACK) {
		rc = vos_dtx_write_values(dtx, how);
		if (rc == 0)
			rc = vos_sighted(dtx->cont->pool, ops_check(dtx));
		if (rc == 0)
			rc = ops_are_new(dtx);
		if (rc == 0)
			rc = how == VOS_DTX_PREPARE ? dtx_prepare(dtx) : dtx_commit(dtx);
	}
	dtx_free(dtx);
	return rc;
}

/* ---- what was prepared ---- */

/** Commit or abort @rec, in one transaction; durable once *ret_seq is. */
MAY_YIELD static int
record_end_async(struct vos_cont *cont, struct vos_dtx_df *rec, bool commit, uint64_t *ret_seq)
{
	struct vos_dtx_prep *prep;
	struct dtx_id	     id = rec->id;
	daos_epoch_t	     epoch = rec->epoch;
	int                  rc = umem_sight(cont->pool->umem); /* else the index may not be what the tree is */

	if (rc != 0)
		return rc;
	prep = vos_dtx_index_find(cont, rec);
	vos_cont_get(cont);
	vos_tx_begin(cont->pool);
	if (commit)
		rc = vos_dtx_rec_apply(cont, rec);
	if (rc == 0)
		rc = vos_dtx_rec_remove(cont->pool, cont->df, rec, !commit);
	if (rc == 0 && commit)
		rc = vos_dtx_committed_add(cont, &id, epoch);
	/* Others run before this returns: they must not find a record that is gone. Should the
	 * transaction abort, it does before anything yields. */
	vos_dtx_index_hide(cont, prep);
	rc = commit ? vos_tx_end_settled(cont->pool, cont->df, rc, ret_seq) : vos_tx_end_async(cont->pool, cont->df, rc, ret_seq);
	if (rc != 0 && is_prepared(cont, &id))
		vos_dtx_index_unhide(cont, prep);
	else
		vos_dtx_index_drop(cont, prep);
	if (rc == -DER_REC2BIG) { /* A prepared transaction cannot be refused. The next try leaves out the index of changes. */
		cont->changes.skips_to = cont->changes.newest;
		rc = -DER_NOSPACE;
	}
	vos_cont_close(cont);
	return rc;
}

MAY_YIELD static int
record_end(struct vos_cont *cont, struct vos_dtx_df *rec, bool commit)
{
	uint64_t seq = 0;
	int	 rc = record_end_async(cont, rec, commit, &seq);

	return rc != 0 ? rc : vos_tx_wait(cont->pool, seq);
}

MAY_YIELD int
vos_dtx_commit(struct vos_cont *cont, const struct dtx_id *id)
{
	struct vos_pool *pool = cont->pool;
	int              rc = vos_dtx_commit_async(cont, id);

	return rc != 0 ? rc : vos_tx_wait(pool, umem_last_seq(pool->umem));
}

MAY_YIELD int
vos_dtx_commit_async(struct vos_cont *cont, const struct dtx_id *id)
{
	struct vos_dtx_df *rec = vos_dtx_rec_find(cont->pool, cont->df, id);
	uint64_t           seq;

	if (rec != NULL)
		return record_end_async(cont, rec, true, &seq);
	return vos_sighted(cont->pool, vos_dtx_check(cont, id, NULL) == VOS_DTX_COMMITTED ? 0 : -DER_NONEXIST);
}

uint64_t
vos_dtx_mark(const struct vos_pool *pool)
{
	return umem_last_seq(pool->umem);
}

MAY_YIELD int
vos_dtx_mark_wait(struct vos_pool *pool, uint64_t mark)
{
	umem_await_batch(pool->umem, mark);
	return vos_tx_wait(pool, mark);
}

/** Commits @ids [nr] in their order. Returns the mark at which all of these commits are durable. */
MAY_YIELD static uint64_t
commit_each(struct vos_cont *cont, const struct dtx_id *ids, uint32_t nr, int *rcs)
{
	for (uint32_t i = 0, done; i < nr; i += MAX_OF(done, 1u)) {
		done = vos_dtx_commit_batch(cont, &ids[i], nr - i);
		memset(&rcs[i], 0, done * sizeof(*rcs));
		if (done == 0)
			rcs[i] = vos_dtx_commit_async(cont, &ids[i]);
	}
	/* This includes a transaction that was committed, and perhaps forgotten, a moment ago. */
	return nr == 0 ? 0 : vos_dtx_mark(cont->pool);
}

MAY_YIELD int
vos_dtx_commit_many(struct vos_cont *cont, const struct dtx_id *ids, uint32_t nr, int *rcs)
{
	int rc;

	vos_cont_get(cont);
	rc = vos_dtx_mark_wait(cont->pool, commit_each(cont, ids, nr, rcs));
	vos_cont_close(cont);
	return rc;
}

/** It lives on the stack of its first ULT, which commits for all. */
struct vos_commit_group {
	uint32_t             nr;
	struct dtx_id        ids[VOS_DTX_BATCH_MAX];
	struct ult_eventual *results[VOS_DTX_BATCH_MAX]; /**< The first ULT needs none. */
};

MAY_YIELD static int
commit_group_join(struct vos_commit_group *group, const struct dtx_id *id)
{
	struct ult_eventual result;

	ult_eventual_init(&result);
	group->ids[group->nr] = *id;
	group->results[group->nr++] = &result;
	return ult_eventual_wait(&result);
}

MAY_YIELD int
vos_dtx_commit_grouped(struct vos_cont *cont, const struct dtx_id *id)
{
	struct vos_commit_group group;
	int                     rcs[VOS_DTX_BATCH_MAX];

	if (cont->commit_group != NULL && cont->commit_group->nr < VOS_DTX_BATCH_MAX)
		return commit_group_join(cont->commit_group, id);
	if (!ult_has_ready())
		return vos_dtx_commit_async(cont, id);
	group.nr = 1;
	group.ids[0] = *id;
	cont->commit_group = &group;
	ult_yield();
	if (cont->commit_group == &group)
		cont->commit_group = NULL;
	(void)commit_each(cont, group.ids, group.nr, rcs);
	for (uint32_t i = 1; i < group.nr; i++)
		ult_eventual_set(group.results[i], rcs[i]);
	return rcs[0];
}

MAY_YIELD int
vos_dtx_abort(struct vos_cont *cont, const struct dtx_id *id)
{
	struct vos_dtx_df *rec = vos_dtx_rec_find(cont->pool, cont->df, id);

	if (rec != NULL)
		return record_end(cont, rec, false);
	return vos_sighted(cont->pool, vos_dtx_check(cont, id, NULL) == VOS_DTX_COMMITTED ? -DER_ALREADY : -DER_NONEXIST);
}

enum vos_dtx_state
vos_dtx_check(struct vos_cont *cont, const struct dtx_id *id, daos_epoch_t *ret_epoch)
{
	struct vos_btree       committed;
	struct vos_dtx_df     *rec;
	struct vos_dtx_ent_df *ent;

	/* In a paged heap, the search also reads the pages that the ID will be stored in. */
	if (!umem_is_paged(cont->pool->umem) && vos_dtx_id_is_latest(cont, id))
		return VOS_DTX_UNKNOWN;
	rec = vos_dtx_rec_find(cont->pool, cont->df, id);
	if (rec != NULL) {
		if (ret_epoch != NULL)
			*ret_epoch = rec->epoch;
		return VOS_DTX_PREPARED;
	}
	committed = vos_dtx_committed_tree(cont->pool, cont->df);
	ent = vos_btree_find(&committed, id);
	if (ent == NULL)
		return VOS_DTX_UNKNOWN;
	if (ret_epoch != NULL)
		*ret_epoch = ent->value;
	return VOS_DTX_COMMITTED;
}

bool
vos_dtx_first_op(struct vos_cont *cont, const struct dtx_id *id, daos_unit_oid_t *ret_oid, daos_key_t *ret_dkey)
{
	struct vos_dtx_df          *rec = vos_dtx_rec_find(cont->pool, cont->df, id);
	const struct vos_dtx_op_df *op;

	if (rec == NULL || rec->ops == UMEM_NULL)
		return false;
	op = umem_ptr(cont->pool->umem, rec->ops);
	*ret_oid = op->oid;
	d_iov_set(ret_dkey, (void *)op->body, op->dkey_bytes);
	return true;
}

void
vos_dtx_blocker(const struct vos_cont *cont, struct dtx_id *ret_id)
{
	*ret_id = cont->blocker;
}

void
vos_dtx_stat(struct vos_cont *cont, struct vos_dtx_stat *stat)
{
	*stat = (struct vos_dtx_stat){.prepared_nr = cont->df->dtx_prepared.nr,
				      .committed_nr = cont->df->dtx_committed.nr,
				      .prepared_epoch_min = vos_dtx_oldest(cont)};
}

int
vos_dtx_list(struct vos_cont *cont, enum vos_dtx_state state,
	     int (*cb)(const struct dtx_id *id, daos_epoch_t epoch, void *arg), void *arg)
{
	bool		       prepared = state == VOS_DTX_PREPARED;
	struct vos_btree       tree = prepared ? vos_dtx_prepared_tree(cont->pool, cont->df)
					       : vos_dtx_committed_tree(cont->pool, cont->df);
	struct vos_btree_cur   cur;
	struct vos_dtx_ent_df *ent;
	int		       rc = 0;

	for (ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL && rc == 0;
	     ent = vos_btree_next(&tree, &cur)) {
		const struct vos_dtx_df *rec =
		    prepared ? umem_ptr(cont->pool->umem, ent->value) : NULL;

		rc = cb(&ent->id, prepared ? rec->epoch : ent->value, arg);
	}
	return vos_sighted(cont->pool, rc);
}

MAY_YIELD int
vos_dtx_resolve(struct vos_cont *cont, uint64_t hlc, vos_dtx_resolve_cb_t cb, void *arg)
{
	struct vos_btree       tree = vos_dtx_prepared_tree(cont->pool, cont->df);
	enum vos_btree_op      op = VOS_BTREE_FIRST;
	struct vos_dtx_ent_df *ent;
	struct dtx_id	       at;
	int		       left = 0;
	int		       rc = 0;

	vos_cont_get(cont);
	while (rc == 0) {
		enum vos_dtx_how   how = VOS_DTX_PREPARE;
		struct vos_dtx_df *rec;

		ent = vos_btree_probe(&tree, op, &at, NULL);
		if (ent == NULL || ent->id.hlc > hlc)
			break;
		at = ent->id;
		op = VOS_BTREE_GT;
		rec = umem_ptr(cont->pool->umem, ent->value);
		rc = cb(&at, rec->epoch, &how, arg);
		rec = vos_dtx_rec_find(cont->pool, cont->df, &at);
		if (rc != 0 || rec == NULL)
			continue;
		if (how == VOS_DTX_PREPARE)
			left++;
		else
			rc = record_end(cont, rec, how == VOS_DTX_COMMIT);
	}
	vos_cont_close(cont);
	return rc != 0 ? rc : left;
}

/** Some of the oldest; *ret_nr: how many went. */
static int
trim_slice(struct vos_cont *cont, uint64_t hlc, uint64_t keep_nr, uint32_t *ret_nr)
{
	struct vos_btree       tree = vos_dtx_committed_tree(cont->pool, cont->df);
	struct vos_dtx_ent_df *ent;
	struct dtx_id	       id;
	int		       rc = 0;

	for (*ret_nr = 0; rc == 0 && *ret_nr < TRIM_SLICE && cont->df->dtx_committed.nr > keep_nr;
	     (*ret_nr)++) {
		ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, NULL);
		if (ent == NULL || ent->id.hlc > hlc)
			break;
		id = ent->id;
		rc = vos_btree_delete(&tree, &id);
	}
	return rc;
}

MAY_YIELD int
vos_dtx_trim(struct vos_cont *cont, uint64_t hlc, uint64_t keep_nr)
{
	uint32_t nr;
	int	 rc;

	vos_cont_get(cont);
	do {
		vos_tx_begin(cont->pool);
		rc = trim_slice(cont, hlc, keep_nr, &nr);
		rc = vos_tx_end(cont->pool, NULL, rc);
		if (rc == 0 && nr == TRIM_SLICE)
			ult_yield();
	} while (rc == 0 && nr == TRIM_SLICE);
	vos_cont_close(cont);
	return rc;
}

/** One call's part; where it stops is noted even if the transaction fails: the ids come up again in the next round. */
static int
sweep_slice(struct vos_cont *cont, uint32_t nr, vos_dtx_may_go_t may_go, void *arg)
{
	struct vos_btree       tree = vos_dtx_committed_tree(cont->pool, cont->df);
	struct vos_dtx_ent_df *ent = NULL;
	struct dtx_id          gone[VOS_DTX_FORGET_MAX];
	uint32_t               gone_nr = 0;
	struct vos_btree_cur   cur;
	int		       rc = 0;

	for (; rc == 0 && nr > 0; nr--) {
		ent = ent != NULL ? vos_btree_next(&tree, &cur) : vos_btree_probe(&tree, VOS_BTREE_GT, &cont->swept, &cur);
		if (ent == NULL) {
			cont->swept = (struct dtx_id){0};
			break;
		}
		cont->swept = ent->id;
		if (may_go(&cont->swept, ent->value, arg))
			gone[gone_nr++] = ent->id;
		if (gone_nr == ARRAY_NR(gone)) {
			rc = vos_btree_delete_many(&tree, gone, gone_nr);
			gone_nr = 0;
			ent = NULL; /* The cursor is no longer valid. */
		}
	}
	return rc != 0 || gone_nr == 0 ? rc : vos_btree_delete_many(&tree, gone, gone_nr);
}

MAY_YIELD int
vos_dtx_sweep(struct vos_cont *cont, uint32_t nr, vos_dtx_may_go_t may_go, void *arg)
{
	uint64_t seq = 0;
	int	 rc;

	vos_cont_get(cont);
	vos_tx_begin(cont->pool);
	rc = sweep_slice(cont, nr, may_go, arg);
	rc = vos_tx_end_async(cont->pool, NULL, rc, &seq);
	vos_cont_close(cont);
	return rc;
}

MAY_YIELD int
vos_dtx_note(struct vos_cont *cont, const struct dtx_id *id, daos_epoch_t epoch)
{
	uint64_t seq = 0;

	if (vos_dtx_check(cont, id, NULL) != VOS_DTX_UNKNOWN)
		return 0;
	vos_change_begin(cont->pool);
	return vos_tx_end_async(cont->pool, NULL, vos_change_check(cont->pool, vos_dtx_committed_add(cont, id, epoch)), &seq);
}

MAY_YIELD int
vos_dtx_forget(struct vos_cont *cont, const struct dtx_id *ids, uint32_t nr)
{
	struct vos_btree tree = vos_dtx_committed_tree(cont->pool, cont->df);
	uint64_t         seq = 0;

	D_ASSERT(nr <= VOS_DTX_FORGET_MAX);
	vos_tx_begin(cont->pool);
	return vos_tx_end_settled(cont->pool, NULL, vos_btree_delete_many(&tree, ids, nr), &seq);
}

/* ---- of a whole pool ---- */

uint64_t
vos_pool_prepared_nr(const struct vos_pool *pool)
{
	struct vos_btree        tree = vos_cont_tree(pool);
	struct vos_btree_cur    cur;
	struct vos_cont_ent_df *ent;
	uint64_t                nr = 0;

	for (ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL; ent = vos_btree_next(&tree, &cur))
		nr += ((struct vos_cont_df *)umem_ptr(pool->umem, ent->cont))->dtx_prepared.nr;
	return nr;
}

static int
cont_prepared_list(struct vos_pool *pool, struct vos_cont_df *cont, vos_prepared_cb_t cb, void *arg)
{
	struct vos_btree       tree = vos_dtx_prepared_tree(pool, cont);
	struct vos_btree_cur   cur;
	struct vos_dtx_ent_df *ent;
	int                    rc = 0;

	for (ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL && rc == 0;
	     ent = vos_btree_next(&tree, &cur)) {
		const struct vos_dtx_df    *rec = umem_ptr(pool->umem, ent->value);
		const struct vos_dtx_op_df *op = rec->ops == UMEM_NULL ? NULL : umem_ptr(pool->umem, rec->ops);

		rc = cb(cont->uuid, &rec->id, rec->epoch, op == NULL ? (daos_unit_oid_t){0} : op->oid, arg);
	}
	return rc;
}

int
vos_pool_prepared_list(struct vos_pool *pool, vos_prepared_cb_t cb, void *arg)
{
	struct vos_btree        tree = vos_cont_tree(pool);
	struct vos_btree_cur    cur;
	struct vos_cont_ent_df *ent;
	int                     rc = 0;

	for (ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL && rc == 0;
	     ent = vos_btree_next(&tree, &cur)) {
		struct vos_cont_df *cont = umem_ptr(pool->umem, ent->cont);

		if (cont->dtx_prepared.nr > 0)
			rc = cont_prepared_list(pool, cont, cb, arg);
	}
	return vos_sighted(pool, rc);
}
