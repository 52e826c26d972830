/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Recognises two replicas of an array as equal although aggregation has merged their extents differently.
 *
 * A merged extent has the newest epoch of its parts. Below the receiver's floor, only snapshots and moments are read. So a current
 * extent there is described by its bytes, and by the first of those readers that sees it. All other versions keep their epochs.
 *
 * If the source cannot read an extent, the receiver's bytes of another epoch can stand in for it.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include <xxhash.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "rebuild/rebuild_copy.h"
#include "vos/vos_lifetime.h"

#define BYTES_MAX  (32ull << 20) /**< A larger array is copied instead, so that no request takes long. */
#define READ_BYTES (1ull << 20)

struct extent {
	daos_recx_t  recx;
	daos_epoch_t epoch;
	uint64_t     rsize;
};

struct content {
	const struct ds_pool *pool;
	struct vos_iter_param param;
	daos_epoch_t          floor, newest;
	uint64_t              sum, bytes;
	struct rebuild_array  current; /**< Of struct extent: those whose bytes count. */
};

static uint64_t
hash_with(uint64_t hash, uint64_t value)
{
	return XXH3_64bits_withSeed(&value, sizeof(value), hash);
}

/** As in rebuild_digest.c, the sum does not depend on the pieces into which an extent is cut. */
static int
version_add(const struct vos_iter_entry *ent, void *arg)
{
	struct content *c = arg;
	daos_epoch_t    death = ent->death <= c->param.epoch ? ent->death : 0;
	bool            is_current = death == 0 && ent->epoch <= c->floor && ent->rsize != 0 && ent->code == 0;
	const uint64_t  facts[] = {is_current ? vos_cont_first_reader(c->param.cont, ent->epoch, c->floor) : ent->epoch, ent->rsize,
				  ent->code, death};
	uint64_t        hash = XXH3_64bits(facts, sizeof(facts));

	c->sum += hash_with(hash, ent->recx.rx_idx + ent->recx.rx_nr) - hash_with(hash, ent->recx.rx_idx);
	c->newest = MAX_OF(c->newest, ent->epoch);
	c->bytes += MAX_OF(is_current ? ent->recx.rx_nr * ent->rsize : 0, VOS_FRAGMENT_BYTES_MAX);
	if (c->bytes > BYTES_MAX)
		return -DER_TRUNC;
	return is_current
		       ? rebuild_array_add(&c->current, &(struct extent){ent->recx, ent->epoch, ent->rsize}, sizeof(struct extent))
		       : 0;
}

static int
extent_cmp(const void *a, const void *b)
{
	const struct extent *x = a, *y = b;

	return (x->recx.rx_idx > y->recx.rx_idx) - (x->recx.rx_idx < y->recx.rx_idx);
}

/** Errors: MISMATCH a punch hides the piece, or aggregation has just merged it */
MAY_YIELD static int
piece_hash(const struct content *c, struct extent piece, XXH3_state_t *state)
{
	daos_iod_t         iod = {.iod_name = c->param.akey, .iod_type = DAOS_IOD_ARRAY, .iod_size = piece.rsize, .iod_nr = 1};
	const d_sg_list_t *sgl;
	struct vos_io     *io;
	int                rc;

	iod.iod_recxs = &piece.recx;
	rc = vos_fetch_begin(c->param.cont, c->param.oid, c->param.epoch, 0, &c->param.dkey, 1, &iod, &io);
	if (rc != 0)
		return rc;
	sgl = vos_io_sgl(io, 0);
	rc = sgl->sg_nr == 0 ? -DER_MISMATCH : 0;
	for (uint32_t i = 0; i < sgl->sg_nr && rc == 0; i++) {
		if (vos_io_stretch(io, 0, i).epoch == piece.epoch)
			XXH3_64bits_update(state, sgl->sg_iovs[i].iov_buf, sgl->sg_iovs[i].iov_buf_len);
		else
			rc = -DER_MISMATCH;
	}
	vos_fetch_end(io);
	return rc;
}

MAY_YIELD static int
bytes_hash(const struct content *c, uint64_t *ret_digest)
{
	struct extent *all = c->current.v;
	XXH3_state_t  *state = XXH3_createState();
	uint64_t       begun;
	int            rc = 0;

	if (state == NULL)
		return -DER_NOMEM;
	begun = obj_pace_rebuild(c->pool->sp_uuid);
	qsort(all, c->current.nr, sizeof(*all), extent_cmp);
	XXH3_64bits_reset_withSeed(state, hash_with(c->sum, c->newest));
	for (size_t i = 0; i < c->current.nr; i++) {
		uint64_t end = all[i].recx.rx_idx + all[i].recx.rx_nr, at_once = MAX_OF(READ_BYTES / all[i].rsize, 1ull);

		for (struct extent piece = all[i]; piece.recx.rx_idx < end && rc == 0; piece.recx.rx_idx += piece.recx.rx_nr) {
			piece.recx.rx_nr = MIN_OF(end - piece.recx.rx_idx, at_once);
			rc = piece_hash(c, piece, state);
		}
	}
	*ret_digest = XXH3_64bits_digest(state);
	XXH3_freeState(state);
	obj_pace_end(obj_pace_own(), begun);
	return rc;
}

/** The handle makes sure that the target knows all snapshots. */
MAY_YIELD static int
content_digest(struct rebuild_round *round, const struct rebuild_content_in *in, uint64_t *ret_digest)
{
	struct content      c = {.pool = round->child->spc_pool,
				 .param = {.dkey = in->dkey, .akey = in->akey, .epoch = round->epoch, .all = true},
				 .floor = in->floor};
	struct ds_cont_hdl *hdl;
	int                 rc = ds_cont_hdl_informed(round->child->spc_pool->sp_uuid, in->cont.b, &hdl);

	if (rc != 0)
		return rc;
	c.param.cont = hdl->sch_vos;
	c.param.oid = (daos_unit_oid_t){.id_pub = {.lo = in->lo, .hi = in->hi}, .id_shard = in->shard, .id_layout_ver = in->layout};
	rc = vos_iterate(&c.param, VOS_ITER_RECX_ALL, &(daos_anchor_t){0}, version_add, &c);
	if (rc == 0)
		rc = c.current.nr == 0 ? -DER_NONEXIST : bytes_hash(&c, ret_digest);
	free(c.current.v);
	ds_cont_hdl_put(hdl);
	return rc;
}

MAY_YIELD bool
rebuild_akey_compare(struct rebuild_copy *copy, const struct vos_wanted *missing)
{
	struct rebuild_content_out *out;
	struct rebuild_content_in  *in;
	crt_rpc_t                  *rpc;
	uint64_t                    own = 0, floor = 0;
	bool                        is_equal;

	if (dtx_merged_of(copy->round->child, &copy->source.who, copy->cont, &floor) != 0)
		return false;
	floor = MAX_OF(floor, vos_cont_floor(copy->vos)); /* The round ends by making this the local floor. */
	if (missing->epoch > floor ||
	    rebuild_request(copy->round, rebuild_member_id(copy->round, &copy->source.who), REBUILD_CONTENT, &rpc) != 0)
		return false;
	in = rpc->cr_input;
	out = rpc->cr_output;
	uuid_copy(in->cont.b, copy->cont);
	in->hi = copy->to.id_pub.hi;
	in->lo = copy->to.id_pub.lo;
	in->shard = copy->to.id_shard;
	in->layout = copy->to.id_layout_ver;
	in->dkey = missing->dkey;
	in->akey = missing->iod.iod_name;
	in->floor = floor;
	is_equal = content_digest(copy->round, in, &own) == 0 && dss_rpc_send(rpc) == 0 && out->rc == 0 && out->digest == own;
	crt_req_decref(rpc);
	return is_equal;
}

MAY_YIELD void
rebuild_content_handler(crt_rpc_t *rpc)
{
	struct rebuild_content_out *out = rpc->cr_output;
	struct rebuild_round       *round;

	out->rc = rebuild_round_of(rpc, &round);
	if (out->rc == 0) {
		out->rc = content_digest(round, rpc->cr_input, &out->digest);
		rebuild_round_put(round);
	}
	(void)!crt_reply_send(rpc);
}

/* ---- the local bytes of an extent that the source cannot read ---- */

/** Errors: NONEXIST a reader at @epoch finds holes or damage */
MAY_YIELD static int
own_read_at(struct rebuild_copy *copy, const struct vos_wanted *w, daos_epoch_t epoch, char *buf)
{
	const d_sg_list_t *sgl;
	struct vos_io     *io;
	int                rc = vos_fetch_begin(copy->vos, copy->to, epoch, 0, &w->dkey, 1, &w->iod, &io);

	if (rc != 0)
		return daos_rc_is_damage(rc) || rc == -DER_REC_SIZE || rc == -DER_NOTAPPLICABLE ? -DER_NONEXIST : rc;
	sgl = vos_io_sgl(io, 0);
	rc = vos_io_iod_size(io, 0) == w->iod.iod_size ? 0 : -DER_NONEXIST;
	for (uint32_t i = 0; i < sgl->sg_nr && rc == 0; i++) {
		if (vos_io_stretch(io, 0, i).epoch != 0)
			buf = mempcpy(buf, sgl->sg_iovs[i].iov_buf, sgl->sg_iovs[i].iov_buf_len);
		else
			rc = -DER_NONEXIST;
	}
	vos_fetch_end(io);
	return rc;
}

/** Lowers *@end to the first epoch at which a part of @theirs is overwritten. Errors: NONEXIST the source has reclaimed some */
MAY_YIELD static int
lifetime_find(struct rebuild_copy *copy, const struct vos_wanted *theirs, daos_epoch_t *end)
{
	const daos_recx_t *recx = theirs->iod.iod_recxs;
	daos_anchor_t      anchor = {0};
	uint64_t           found_nr = 0;

	while (anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		const struct obj_enum_out *out;
		crt_rpc_t                 *rpc;
		int rc = rebuild_list_next(copy, OBJ_OPC_ENUM_RECX, OBJ_RF_REVERSE, &theirs->dkey, &theirs->iod.iod_name, &anchor,
					   &rpc);

		if (rc != 0)
			return rc;
		out = rpc->cr_output;
		for (uint32_t i = 0; i < MIN_OF(out->recxs.nr, MIN_OF(out->epochs.nr, out->deaths.nr)); i++) {
			uint64_t lo = MAX_OF(out->recxs.v[i].rx_idx, recx->rx_idx);
			uint64_t hi = MIN_OF(out->recxs.v[i].rx_idx + out->recxs.v[i].rx_nr, recx->rx_idx + recx->rx_nr);

			if (lo >= hi || out->epochs.v[i] < theirs->epoch)
				continue;
			/* A list names a death only if its cause may be gone. */
			if (out->epochs.v[i] > theirs->epoch)
				*end = MIN_OF(*end, out->epochs.v[i]);
			else if (out->deaths.v[i] != 0)
				*end = MIN_OF(*end, out->deaths.v[i]);
			found_nr += out->epochs.v[i] == theirs->epoch ? hi - lo : 0;
		}
		crt_req_decref(rpc);
	}
	return found_nr >= recx->rx_nr ? 0 : -DER_NONEXIST;
}

/**
 * Two replicas with all writes up to an epoch give a reader at that epoch the same bytes, unless merging has moved them to a later
 * one. So if only this target has merged them, it reads at the last epoch at which they are current at the source.
 */
MAY_YIELD int
rebuild_own_read(struct rebuild_copy *copy, const struct vos_wanted *theirs, void *buf)
{
	daos_epoch_t        end = MIN_OF(copy->round->work.whole_to, copy->epoch);
	struct ds_cont_hdl *hdl; /* It makes sure that the target knows all rollbacks. */
	int                 rc;

	if (theirs->epoch >= end)
		return -DER_NONEXIST;
	rc = ds_cont_hdl_informed(copy->round->child->spc_pool->sp_uuid, copy->cont, &hdl);
	if (rc != 0)
		return rc;
	rc = own_read_at(copy, theirs, theirs->epoch, buf);
	if (rc == -DER_NONEXIST && (rc = lifetime_find(copy, theirs, &end)) == 0) {
		/* The source forgets an overwrite that a rollback hides, and this target may still have it. */
		end = vos_cont_unhidden_end(copy->vos, theirs->epoch, end);
		rc = end > theirs->epoch ? own_read_at(copy, theirs, end - 1, buf) : -DER_NONEXIST;
	}
	ds_cont_hdl_put(hdl);
	return rc;
}
