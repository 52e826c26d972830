/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Stores that keep records of changes, as vos/vos_dtx.h promises it: what is not waited for may be undone by a power failure. */
#include "dtx_world.h"
#include "vos/vos_peers.h"

#include <string.h>

#define WRITE_NS (20 * NSEC_PER_USEC)

static struct dw_rec *
rec_find(struct dw_tgt *tgt, uint32_t cont, const struct dtx_id *id)
{
	for (uint32_t i = 0; i < tgt->vos.rec_nr; i++)
		if (tgt->vos.recs[i].cont == cont && dtx_id_cmp(&tgt->vos.recs[i].id, id) == 0)
			return &tgt->vos.recs[i];
	return NULL;
}

static struct dw_rec *
known_rec(struct vos_cont *cont, const struct dtx_id *id, enum vos_dtx_state state)
{
	struct dw_rec *rec = rec_find(cont->tgt, cont->idx, id);

	return rec != NULL && rec->now.state == state ? rec : NULL;
}

struct dw_rec
dw_rec(uint32_t tgt, const struct dtx_id *id)
{
	struct dw_rec *rec;

	for (uint32_t cont = 0; cont < DW_CONTS; cont++) {
		rec = rec_find(&dw.tgts[tgt], cont, id);
		if (rec != NULL)
			return *rec;
	}
	return (struct dw_rec){0};
}

void
dw_store_flush(struct dw_tgt *tgt)
{
	if (!tgt->up)
		return;
	for (uint32_t i = 0; i < tgt->vos.rec_nr; i++) {
		struct dw_rec *rec = &tgt->vos.recs[i];

		rec->kept = rec->now;
		if (rec->now.state != VOS_DTX_UNKNOWN)
			tgt->vos.kept_max = MAX_OF(tgt->vos.kept_max, rec->epoch);
	}
	tgt->vos.peers_kept = tgt->vos.peers;
	tgt->vos.flush_nr++;
}

void
dw_store_crash(struct dw_tgt *tgt)
{
	for (uint32_t i = 0; i < tgt->vos.rec_nr; i++)
		tgt->vos.recs[i].now = tgt->vos.recs[i].kept;
	tgt->vos.peers = tgt->vos.peers_kept;
}

/** The log is written: what came before is durable, too. */
MAY_YIELD static void
write_log(struct dw_tgt *tgt)
{
	ult_sleep_ns(WRITE_NS + dw_rand(WRITE_NS));
	dw_store_flush(tgt);
}

/** Has it no space, as the test wants it? */
static int
take_room(uint32_t *full_nr)
{
	if (*full_nr == 0)
		return 0;
	(*full_nr)--;
	return -DER_NOSPACE;
}

void
dw_put(uint32_t at, const struct dw_change *change, enum vos_dtx_state state)
{
	struct vos_pool *vos = &dw.tgts[at].vos;
	struct dw_rec   *rec = rec_find(&dw.tgts[at], change->cont, &change->id);

	if (rec == NULL) {
		assert_true(vos->rec_nr < DW_RECS_MAX);
		rec = &vos->recs[vos->rec_nr++];
	}
	assert_false(rec->now.applied); /* nothing is done twice */
	*rec = (struct dw_rec){.id = change->id,
			       .epoch = change->epoch,
			       .cont = change->cont,
			       .oid = change->oid,
			       .dkey = change->dkey,
			       .kept = rec->kept};
	if (change->note != NULL) {
		rec->note = *change->note;
		rec->noted = true;
	}
	rec->now = (struct dw_seen){state, state == VOS_DTX_COMMITTED};
}

MAY_YIELD int
dw_store(struct dw_tgt *tgt, const struct dw_change *change, enum vos_dtx_state state)
{
	struct dw_rec *rec = rec_find(tgt, change->cont, &change->id);
	int            rc;

	if (rec != NULL && rec->now.state != VOS_DTX_UNKNOWN)
		return rec->now.state == VOS_DTX_PREPARED ? -DER_EXIST : -DER_ALREADY;
	if (change->epoch <= tgt->conts[change->cont].merged)
		return -DER_EP_OLD;
	rc = take_room(&tgt->vos.full_nr);
	if (rc != 0)
		return rc;
	dw_put(tgt->rank, change, state);
	write_log(tgt);
	return 0;
}

/* ---- what src/dtx calls: containers ---- */

int
vos_cont_open(struct vos_pool *pool, const uuid_t uuid, struct vos_cont **ret_cont)
{
	struct dw_tgt *tgt = CONTAINER_OF(pool, struct dw_tgt, vos);

	if (pool->open_rc != 0)
		return pool->open_rc;
	for (uint32_t i = 0; i < DW_CONTS; i++) {
		if (tgt->conts[i].gone || uuid_compare(tgt->conts[i].uuid, uuid) != 0)
			continue;
		*ret_cont = &tgt->conts[i];
		pool->open_nr++;
		return 0;
	}
	return -DER_NONEXIST;
}

void
vos_cont_close(struct vos_cont *cont)
{
	assert_true(cont->tgt->vos.open_nr > 0);
	cont->tgt->vos.open_nr--;
}

int
vos_cont_list(struct vos_pool *pool, int (*cb)(const uuid_t uuid, void *arg), void *arg)
{
	struct dw_tgt *tgt = CONTAINER_OF(pool, struct dw_tgt, vos);
	int            rc = 0;

	for (uint32_t i = 0; i < DW_CONTS && rc == 0; i++)
		rc = tgt->conts[i].gone ? 0 : cb(tgt->conts[i].uuid, arg);
	return rc;
}

void
vos_cont_query(struct vos_cont *cont, struct vos_cont_info *info)
{
	*info = (struct vos_cont_info){.hae = cont->merged, .floor = cont->merged};
}

/** Not for the commit of what was prepared. */
MAY_YIELD int
vos_cont_wait_durable(struct vos_cont *cont)
{
	const struct vos_pool *pool = &cont->tgt->vos;
	bool                   waits = false;

	for (const struct dw_rec *rec = pool->recs; rec < pool->recs + pool->rec_nr; rec++)
		waits |= rec->now.state != rec->kept.state && !(rec->now.applied && rec->kept.state != VOS_DTX_UNKNOWN);
	if (waits)
		write_log(cont->tgt);
	return 0;
}

uint64_t
vos_dtx_mark(const struct vos_pool *pool)
{
	return 0;
}

MAY_YIELD int
vos_dtx_mark_wait(struct vos_pool *pool, uint64_t mark)
{
	write_log(CONTAINER_OF(pool, struct dw_tgt, vos));
	return 0;
}

MAY_YIELD int
vos_pool_epoch_reserve(struct vos_pool *pool, daos_epoch_t epoch)
{
	pool->reserved = MAX_OF(pool->reserved, epoch);
	return 0;
}

/** The lowest bound that a real store may have: writes that were lost in a crash do not count. */
daos_epoch_t
vos_pool_epoch_max(const struct vos_pool *pool)
{
	return MAX_OF(pool->reserved, pool->kept_max);
}

uint64_t
vos_pool_durable_seq(const struct vos_pool *pool)
{
	return pool->flush_nr;
}

static uint64_t *
peer_slot(struct vos_pool *pool, uint64_t key)
{
	bool is_receipt = key != UINT64_MAX && (key >> 31 & 1);

	return &(is_receipt ? pool->peers.receipts : pool->peers.epochs)[MIN_OF(key >> 32, (uint64_t)DW_TGTS_MAX)];
}

MAY_YIELD int
vos_peer_epoch(struct vos_pool *pool, uint64_t peer, daos_epoch_t *ret_epoch)
{
	*ret_epoch = *peer_slot(pool, peer);
	return 0;
}

MAY_YIELD int
vos_peer_set_epoch(struct vos_pool *pool, uint64_t peer, daos_epoch_t epoch)
{
	if (pool->peers.is_full && *peer_slot(pool, peer) == 0)
		return -DER_NOSPACE;
	*peer_slot(pool, peer) = epoch;
	return 0;
}

daos_epoch_t
vos_pool_whole_to(const struct vos_pool *pool)
{
	return pool->whole_to;
}

MAY_YIELD int
vos_pool_set_whole_to(struct vos_pool *pool, daos_epoch_t epoch)
{
	pool->whole_to = epoch;
	return 0;
}

daos_epoch_t
vos_pool_merged_max(const struct vos_pool *pool)
{
	const struct dw_tgt *tgt = CONTAINER_OF(pool, struct dw_tgt, vos);
	daos_epoch_t         epoch = 0;

	for (uint32_t i = 0; i < DW_CONTS; i++)
		epoch = MAX_OF(epoch, tgt->conts[i].merged);
	return epoch;
}

/* ---- records ---- */

enum vos_dtx_state
vos_dtx_check(struct vos_cont *cont, const struct dtx_id *id, daos_epoch_t *ret_epoch)
{
	struct dw_rec *rec = rec_find(cont->tgt, cont->idx, id);

	if (rec == NULL || rec->now.state == VOS_DTX_UNKNOWN)
		return VOS_DTX_UNKNOWN;
	if (ret_epoch != NULL)
		*ret_epoch = rec->epoch;
	return rec->now.state;
}

bool
vos_dtx_first_op(struct vos_cont *cont, const struct dtx_id *id, daos_unit_oid_t *ret_oid, daos_key_t *ret_dkey)
{
	struct dw_rec *rec = known_rec(cont, id, VOS_DTX_PREPARED);

	if (rec == NULL || rec->dkey == DW_NO_OPS)
		return false;
	*ret_oid = rec->oid;
	d_iov_set(ret_dkey, &rec->dkey, sizeof(rec->dkey));
	return true;
}

void
vos_dtx_get_note(struct vos_cont *cont, const struct dtx_id *id, d_iov_t *ret_note)
{
	struct dw_rec *rec = known_rec(cont, id, VOS_DTX_PREPARED);

	d_iov_set(ret_note, rec == NULL ? NULL : &rec->note, rec != NULL && rec->noted ? sizeof(rec->note) : 0);
}

MAY_YIELD int
vos_dtx_commit_async(struct vos_cont *cont, const struct dtx_id *id)
{
	struct dw_rec *rec = rec_find(cont->tgt, cont->idx, id);
	int            rc;

	if (rec == NULL || rec->now.state == VOS_DTX_UNKNOWN)
		return -DER_NONEXIST;
	if (rec->now.state == VOS_DTX_COMMITTED)
		return 0;
	rc = cont->tgt->vos.commit_rc != 0 ? cont->tgt->vos.commit_rc : take_room(&cont->tgt->vos.commit_full_nr);
	cont->tgt->vos.commit_rc = 0;
	if (rc == 0)
		rec->now = (struct dw_seen){VOS_DTX_COMMITTED, true};
	return rc;
}

MAY_YIELD int
vos_dtx_commit_grouped(struct vos_cont *cont, const struct dtx_id *id)
{
	ult_yield();
	return vos_dtx_commit_async(cont, id);
}

MAY_YIELD int
vos_dtx_commit(struct vos_cont *cont, const struct dtx_id *id)
{
	int rc = vos_dtx_commit_async(cont, id);

	if (rc == 0)
		write_log(cont->tgt);
	return rc;
}

MAY_YIELD int
vos_dtx_commit_many(struct vos_cont *cont, const struct dtx_id *ids, uint32_t nr, int *rcs)
{
	for (uint32_t i = 0; i < nr; i++)
		rcs[i] = vos_dtx_commit_async(cont, &ids[i]);
	write_log(cont->tgt);
	return 0;
}

MAY_YIELD int
vos_dtx_abort(struct vos_cont *cont, const struct dtx_id *id)
{
	struct dw_rec *rec = rec_find(cont->tgt, cont->idx, id);

	if (rec == NULL || rec->now.state == VOS_DTX_UNKNOWN)
		return -DER_NONEXIST;
	if (rec->now.state == VOS_DTX_COMMITTED)
		return -DER_ALREADY;
	if (take_room(&cont->tgt->vos.abort_full_nr) != 0)
		return -DER_NOSPACE;
	rec->now.state = VOS_DTX_UNKNOWN;
	write_log(cont->tgt);
	return 0;
}

MAY_YIELD int
vos_dtx_forget(struct vos_cont *cont, const struct dtx_id *ids, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		struct dw_rec *rec = known_rec(cont, &ids[i], VOS_DTX_COMMITTED);

		if (rec != NULL)
			rec->now.state = VOS_DTX_UNKNOWN;
	}
	return 0;
}

MAY_YIELD int
vos_dtx_note(struct vos_cont *cont, const struct dtx_id *id, daos_epoch_t epoch)
{
	struct dw_change change = {.id = *id, .cont = cont->idx, .epoch = epoch};

	if (rec_find(cont->tgt, cont->idx, id) == NULL)
		dw_put(cont->tgt->rank, &change, VOS_DTX_COMMITTED);
	return 0;
}

int
vos_dtx_list(struct vos_cont *cont, enum vos_dtx_state state, int (*cb)(const struct dtx_id *id, daos_epoch_t epoch, void *arg),
	     void *arg)
{
	const struct vos_pool *vos = &cont->tgt->vos;
	int                    rc = 0;

	for (uint32_t i = 0; i < vos->rec_nr && rc == 0; i++)
		if (vos->recs[i].cont == cont->idx && vos->recs[i].now.state == state)
			rc = cb(&vos->recs[i].id, vos->recs[i].epoch, arg);
	return rc;
}

int
vos_pool_sight(const struct vos_pool *pool)
{
	return 0;
}

uint64_t
vos_pool_prepared_nr(const struct vos_pool *pool)
{
	uint64_t nr = 0;

	for (uint32_t i = 0; i < pool->rec_nr; i++)
		nr += pool->recs[i].now.state == VOS_DTX_PREPARED;
	return nr;
}

int
vos_pool_prepared_list(struct vos_pool *pool, vos_prepared_cb_t cb, void *arg)
{
	struct dw_tgt *tgt = CONTAINER_OF(pool, struct dw_tgt, vos);
	int            rc = 0;

	for (uint32_t i = 0; i < pool->rec_nr && rc == 0; i++) {
		const struct dw_rec *rec = &pool->recs[i];

		if (rec->now.state == VOS_DTX_PREPARED)
			rc = cb(tgt->conts[rec->cont].uuid, &rec->id, rec->epoch,
				rec->dkey == DW_NO_OPS ? (daos_unit_oid_t){0} : rec->oid, arg);
	}
	return rc;
}

/* ---- objects: those of which a change shows ---- */

static bool
is_first_of_object(const struct vos_pool *vos, uint32_t i)
{
	for (uint32_t k = 0; k < i; k++)
		if (vos->recs[k].now.applied && vos->recs[k].cont == vos->recs[i].cont &&
		    memcmp(&vos->recs[k].oid, &vos->recs[i].oid, sizeof(vos->recs[i].oid)) == 0)
			return false;
	return true;
}

MAY_YIELD int
vos_iterate(const struct vos_iter_param *param, enum vos_iter_type type, daos_anchor_t *anchor, vos_iter_cb_t cb, void *arg)
{
	const struct vos_pool *vos = &param->cont->tgt->vos;
	int                    rc = 0;

	assert_int_equal(type, VOS_ITER_OBJ);
	while (rc == 0 && anchor->da_sub_anchors < vos->rec_nr) {
		uint32_t              i = (uint32_t)anchor->da_sub_anchors;
		struct vos_iter_entry ent = {.oid = vos->recs[i].oid, .epoch = vos->recs[i].epoch};

		if (vos->recs[i].now.applied && vos->recs[i].cont == param->cont->idx && is_first_of_object(vos, i))
			rc = cb(&ent, arg);
		if (rc >= 0)
			anchor->da_sub_anchors++;
	}
	if (rc == 0)
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return MIN_OF(rc, 0);
}
