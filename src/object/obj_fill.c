/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Filling a target that came back: what its groups have got since it left, up to the fill epoch, is copied from their leaders,
 * with all versions and punches, at the epochs they had. What is newer comes from the clients meanwhile, as to any member.
 *
 *     for each target that has everything
 *         for each of its containers: ids of changes, then objects of groups that it leads and this target belongs to
 *             a ULT each, at most FILL_OBJ_MAX: punches, dkeys ─┬─ a ULT each, at most FILL_ULT_MAX: punches, akeys, values
 *
 * A copy is written over what is there of the same epoch, so it can be begun again at any point.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include "object/obj_server_sealed.h"

#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"

#define FILL_ULT_MAX   16u
#define FILL_OBJ_MAX   8u
#define FILL_NR        512u           /**< entries of a list that are asked for at once */
#define FILL_BYTES_MAX (1ull << 20)   /**< values are copied in pieces of at most so many, records whole */
#define FILL_BYTES_LOW (128ull << 10) /**< and of so many while users wait behind each */
#define FILL_BYTES_MIN 4096ull        /**< and of so many around damage */
#define FILL_TRY_NR    50
#define FILL_PAUSE_NS  (100 * NSEC_PER_MSEC)

struct fill {
	struct ds_pool_child *child;
	uint32_t              version; /**< of the map that all of it is done by */
	daos_epoch_t          epoch;
	daos_epoch_t          since; /**< what is older is here; 0: nothing is */
	struct dtx_member     from;
	uuid_t                cont;
	struct vos_cont      *vos;
	bool                  sealed; /**< its keys have come with checksums: its values are parcels */
	struct ult_mutex      lock;
	struct ult_cond       ended;       /**< a ULT has */
	uint32_t              running;     /**< ULTs of dkeys */
	uint32_t              obj_running; /**< and of objects */
	int                   rc;          /**< the first failure */
	uint64_t              obj_nr;
	uint64_t              todo_nr;  /**< objects to copy, when they are counted */
	bool                  counting; /**< before anything is copied */
	bool                  merging;  /**< everything is copied; until then old changes may come */
};

/** One of them. */
struct named {
	d_iov_t         key;
	bool            is_array;
	daos_epoch_t    newest;
	const uint64_t *punches;
	uint32_t        punch_nr;
};

static bool
fill_is_over(const struct fill *fill)
{
	const struct ds_pool *pool = fill->child->spc_pool;

	return fill->rc != 0 || pool->sp_map_version != fill->version || ds_pool_is_stopping(pool);
}

/* ---- asking ---- */

static struct obj_peer
source_of(const struct fill *fill)
{
	return (struct obj_peer){fill->child, fill->from, fill->version};
}

static int
keys_verify(struct fill *fill, const struct obj_enum_out *out)
{
	fill->sealed |= out->key_sums.nr > 0;
	if (out->key_sums.nr == 0 || obj_sealed_keys_check(out) == 0)
		return 0;
	D_WARN("container " DF_UUID
	       ": a key from target %u of rank %u does not match its checksum, and is asked for again; if this goes on, "
	       "restart that rank",
	       DP_UUID(fill->cont), fill->from.tgt_idx, fill->from.rank);
	return -DER_AGAIN;
}

/** The next part of a list. @dkey, @akey may be NULL. The caller releases *ret_rpc. */
MAY_YIELD static int
list_next(struct fill *fill, enum obj_opc opc, uint32_t flags, daos_unit_oid_t oid, const daos_key_t *dkey,
	  const daos_key_t *akey, daos_anchor_t *anchor, crt_rpc_t **ret_rpc)
{
	struct obj_peer     source = source_of(fill);
	struct obj_enum_in *in;
	crt_rpc_t          *rpc;
	int                 rc = -DER_AGAIN;

	for (uint32_t i = 0; i < FILL_TRY_NR && rc == -DER_AGAIN; i++) {
		if (i > 0)
			ult_sleep_ns(FILL_PAUSE_NS);
		if (fill_is_over(fill))
			return -DER_AGAIN;
		rc = obj_peer_request(&source, opc, flags, fill->cont, oid, fill->epoch, &rpc);
		if (rc != 0)
			return rc;
		in = rpc->cr_input;
		if (dkey != NULL)
			in->dkey = *dkey;
		if (akey != NULL)
			in->akey = *akey;
		in->nr = FILL_NR;
		in->room = OBJ_ENUM_BYTES_MAX;
		in->since = D_PLANTED(D_PLANTED_NOT_EMPTIED) ? fill->epoch : fill->since;
		in->anchor = *anchor;
		rc = obj_peer_send(rpc);
		if (rc == 0)
			rc = keys_verify(fill, rpc->cr_output);
		if (rc != 0)
			crt_req_decref(rpc);
	}
	if (rc != 0)
		return rc;
	*anchor = ((struct obj_enum_out *)rpc->cr_output)->anchor;
	*ret_rpc = rpc;
	return 0;
}

/** Names as a list's reply has them: call until false. @at: zeroed. */
struct names_at {
	uint32_t nr, epoch_nr;
	uint64_t used;
};
static bool
names_next(const struct obj_enum_out *out, struct names_at *at, struct named *ret_named, int *rc)
{
	uint64_t bytes;

	if (at->nr == out->kds.nr)
		return false;
	bytes = out->kds.v[at->nr].kd_key_len;
	*rc = -DER_PROTO;
	if (bytes > out->keys.iov_len - at->used || at->epoch_nr + 2 > out->epochs.nr)
		return false;
	*ret_named = (struct named){.is_array = out->kds.v[at->nr].kd_val_type == DAOS_IOD_ARRAY,
				    .newest = out->epochs.v[at->epoch_nr],
				    .punches = &out->epochs.v[at->epoch_nr + 2],
				    .punch_nr = (uint32_t)out->epochs.v[at->epoch_nr + 1]};
	if (ret_named->punch_nr > out->epochs.nr - at->epoch_nr - 2)
		return false;
	d_iov_set(&ret_named->key, (char *)out->keys.iov_buf + at->used, bytes);
	at->used += bytes;
	at->epoch_nr += 2 + ret_named->punch_nr;
	at->nr++;
	*rc = 0;
	return true;
}

/* ---- values ---- */

MAY_YIELD static int
value_store(struct fill *fill, const struct vos_wanted *w, uint64_t flags, void *buf)
{
	struct obj_pace *pace = obj_pace_own();
	uint64_t         begun = obj_pace_begin(pace);
	d_iov_t          iov;
	d_sg_list_t      sgl = {.sg_nr = buf != NULL, .sg_iovs = &iov};
	int              rc;

	d_iov_set(&iov, buf, obj_wanted_bytes(w));
	rc = vos_obj_update(fill->vos, w->oid, w->epoch, flags | VOS_UPDATE_COPY | VOS_UPDATE_QUIET, &w->dkey, 1, &w->iod, &sgl);
	obj_pace_end(pace, begun);
	return rc;
}

/** As it was at its epoch: all of it is there, since it was written then. If it is damaged on all members: CSUM, or with @least
 *  it is stored as lost, so that everything else gets its copy. */
MAY_YIELD static int
piece_copy(struct fill *fill, const struct vos_wanted *w, bool least)
{
	struct obj_peer source = source_of(fill);
	uint64_t        bytes = obj_wanted_bytes(w);
	void           *buf;
	int             rc;

	if (bytes == 0)
		return value_store(fill, w, 0, NULL);
	if (fill->sealed) {
		rc = obj_sealed_copy(&source, fill->vos, w, least);
		fill->child->spc_pool->sp_copied_bytes += rc == 0 ? bytes : 0;
		return rc;
	}
	buf = malloc(bytes);
	rc = buf == NULL ? -DER_NOMEM : obj_peer_read(&source, w, buf);
	if (rc == 0)
		rc = value_store(fill, w, 0, buf);
	else if (rc == -DER_CSUM && least)
		rc = value_store(fill, w, VOS_UPDATE_LOST, memset(buf, 0, bytes));
	free(buf);
	if (rc == 0)
		fill->child->spc_pool->sp_copied_bytes += bytes;
	return rc;
}

static uint64_t
records_at_once(uint64_t rsize)
{
	uint64_t bytes = obj_pace_has_users(obj_pace_own()) ? FILL_BYTES_LOW : FILL_BYTES_MAX;

	return rsize == 0 ? UINT64_MAX : MAX_OF(bytes / rsize, 1ull);
}

/** One value or extent, in pieces. A piece that is damaged is asked for again a block at a time. */
MAY_YIELD static int
value_copy(struct fill *fill, daos_unit_oid_t oid, const daos_key_t *dkey, const struct named *akey, daos_recx_t recx,
	   uint64_t rsize, daos_epoch_t epoch)
{
	struct vos_wanted w = {.cont = fill->cont, .oid = oid, .dkey = *dkey, .epoch = epoch};
	daos_recx_t       piece = {.rx_idx = recx.rx_idx};
	uint64_t          end = recx.rx_idx + (akey->is_array ? recx.rx_nr : 1), damaged_end = 0;
	uint64_t          least_nr = MAX_OF(FILL_BYTES_MIN / MAX_OF(rsize, 1ull), 1ull);
	int               rc = 0;

	w.iod = (daos_iod_t){.iod_name = akey->key, .iod_type = DAOS_IOD_SINGLE, .iod_size = rsize, .iod_nr = 1};
	if (akey->is_array) {
		w.iod.iod_type = DAOS_IOD_ARRAY;
		w.iod.iod_recxs = &piece;
	}
	fill->child->spc_pool->sp_copied_recs++;
	while (piece.rx_idx < end && rc == 0) {
		bool least = piece.rx_idx < damaged_end;

		piece.rx_nr = MIN_OF(end - piece.rx_idx, least ? least_nr : records_at_once(rsize));
		rc = piece_copy(fill, &w, least);
		if (rc == -DER_CSUM && !least) {
			damaged_end = piece.rx_idx + piece.rx_nr;
			rc = 0;
		} else {
			piece.rx_idx += piece.rx_nr;
		}
	}
	return rc;
}

/** A write of sealed values is listed chunk by chunk. Returns how many entries from @first on can be asked for at once. */
static uint32_t
parcels_adjoining(const struct obj_enum_out *out, uint32_t first)
{
	const daos_recx_t *recxs = out->recxs.v;
	uint64_t           rec_nr_max = records_at_once(out->rsize);
	uint32_t           end = first + 1;

	while (end < out->recxs.nr && out->rsize > 0 && out->epochs.v[end] == out->epochs.v[first] &&
	       recxs[end].rx_idx == recxs[end - 1].rx_idx + recxs[end - 1].rx_nr &&
	       recxs[end].rx_idx + recxs[end].rx_nr - recxs[first].rx_idx <= rec_nr_max)
		end++;
	return end - first;
}

/** CSUM: no member has all of them whole. */
MAY_YIELD static int
parcels_copy(struct fill *fill, daos_unit_oid_t oid, const daos_key_t *dkey, const struct named *akey,
	     const struct obj_enum_out *out, uint32_t first, uint32_t nr)
{
	const daos_recx_t *last = &out->recxs.v[first + nr - 1];
	daos_recx_t        recx = {out->recxs.v[first].rx_idx, last->rx_idx + last->rx_nr - out->recxs.v[first].rx_idx};
	struct vos_wanted  w = {.cont = fill->cont, .oid = oid, .dkey = *dkey, .epoch = out->epochs.v[first]};

	w.iod = (daos_iod_t){.iod_name = akey->key, .iod_type = DAOS_IOD_ARRAY, .iod_size = out->rsize, .iod_nr = 1, .iod_recxs = &recx};
	fill->child->spc_pool->sp_copied_recs++;
	return piece_copy(fill, &w, false);
}

/** Of an object, a dkey or an akey. */
MAY_YIELD static int
punches_copy(struct fill *fill, daos_unit_oid_t oid, const struct named *of, const daos_key_t *dkey, const daos_key_t *akey)
{
	int rc = 0;

	for (uint32_t i = 0; i < of->punch_nr && rc == 0; i++)
		if (of->punches[i] >= fill->since)
			rc = vos_obj_punch(fill->vos, oid, of->punches[i], VOS_UPDATE_COPY, dkey, akey != NULL, akey);
	return rc;
}

MAY_YIELD static int
akey_copy(struct fill *fill, daos_unit_oid_t oid, const daos_key_t *dkey, const struct named *akey)
{
	enum obj_opc  opc = akey->is_array ? OBJ_OPC_ENUM_RECX : OBJ_OPC_ENUM;
	daos_anchor_t anchor = {0};
	int           rc = 0;

	rc = punches_copy(fill, oid, akey, dkey, &akey->key);
	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		const struct obj_enum_out *out;
		crt_rpc_t                 *rpc;

		rc = list_next(fill, opc, akey->is_array ? 0 : OBJ_RF_SINGLES, oid, dkey, &akey->key, &anchor, &rpc);
		if (rc != 0)
			return rc;
		out = rpc->cr_output;
		if (out->epochs.nr != out->recxs.nr)
			rc = -DER_PROTO;
		for (uint32_t i = 0, nr; i < out->recxs.nr && rc == 0; i += nr) {
			nr = fill->sealed && akey->is_array ? parcels_adjoining(out, i) : 1;
			rc = nr > 1 ? parcels_copy(fill, oid, dkey, akey, out, i, nr) : -DER_CSUM;
			if (rc != -DER_CSUM)
				continue;
			nr = 1;
			rc = value_copy(fill, oid, dkey, akey, out->recxs.v[i], out->rsize, out->epochs.v[i]);
		}
		crt_req_decref(rpc);
	}
	return rc;
}

/* ---- dkeys, several at once ---- */

/** An object that is copied. */
struct obj_job {
	struct fill    *fill;
	daos_unit_oid_t oid;
	daos_epoch_t    newest;
	uint32_t        running; /**< ULTs of its dkeys */
	uint32_t        punch_nr;
	uint64_t        punches[];
};

struct dkey_job {
	struct obj_job *obj;
	daos_key_t      dkey; /**< in this memory */
};

/** Until at most so many of them are under way. */
MAY_YIELD static void
ults_await(struct fill *fill, const uint32_t *running, uint32_t nr_max)
{
	ult_mutex_lock(&fill->lock);
	while (*running > nr_max)
		ult_cond_wait(&fill->ended, &fill->lock);
	ult_mutex_unlock(&fill->lock);
}

/** @of_obj: besides, the object's own count; NULL: none. */
MAY_YIELD static void
ult_ended(struct fill *fill, uint32_t *running, uint32_t *of_obj, int rc)
{
	if (fill->rc == 0)
		fill->rc = rc;
	ult_mutex_lock(&fill->lock);
	D_ASSERT(*running > 0 && *running <= MAX_OF(FILL_ULT_MAX, FILL_OBJ_MAX));
	(*running)--;
	if (of_obj != NULL)
		(*of_obj)--;
	ult_cond_broadcast(&fill->ended);
	ult_mutex_unlock(&fill->lock);
}

MAY_YIELD static int
akeys_copy(struct fill *fill, daos_unit_oid_t oid, const daos_key_t *dkey)
{
	daos_anchor_t anchor = {0};
	int           rc = 0;

	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		struct names_at at = {0};
		struct named    akey;
		crt_rpc_t      *rpc;

		rc = list_next(fill, OBJ_OPC_ENUM_AKEY, 0, oid, dkey, NULL, &anchor, &rpc);
		if (rc != 0)
			return rc;
		while (rc == 0 && names_next(rpc->cr_output, &at, &akey, &rc))
			rc = akey_copy(fill, oid, dkey, &akey);
		crt_req_decref(rpc);
	}
	return rc;
}

MAY_YIELD static void
dkey_ult(void *arg)
{
	struct dkey_job *job = arg;
	struct obj_job  *obj = job->obj;
	int              rc = akeys_copy(obj->fill, obj->oid, &job->dkey);

	free(job);
	ult_ended(obj->fill, &obj->fill->running, &obj->running, rc);
}

MAY_YIELD static int
dkey_copy(struct obj_job *obj, const struct named *dkey)
{
	struct fill     *fill = obj->fill;
	struct dkey_job *job;
	int              rc = 0;

	rc = punches_copy(fill, obj->oid, dkey, &dkey->key, NULL);
	while (rc == 0 && fill->running >= FILL_ULT_MAX) /* other objects wait for the same */
		ults_await(fill, &fill->running, FILL_ULT_MAX - 1);
	if (rc != 0 || fill->rc != 0)
		return rc != 0 ? rc : fill->rc;
	job = malloc(sizeof(*job) + dkey->key.iov_len);
	if (job == NULL)
		return -DER_NOMEM;
	*job = (struct dkey_job){.obj = obj};
	d_iov_set(&job->dkey, job + 1, dkey->key.iov_len);
	memcpy(job + 1, dkey->key.iov_buf, dkey->key.iov_len);
	fill->running++;
	obj->running++;
	rc = dss_ult_create(dss_engine(), DSS_XS_OF_TGT(fill->child->spc_tgt_idx), ULT_POOL_GENERIC, dkey_ult, job, NULL);
	if (rc != 0) {
		fill->running--;
		obj->running--;
		free(job);
	}
	return rc;
}

/* ---- objects ---- */

/** Does the one that is asked lead the group, and are we in it? */
static int
is_ours_to_copy(struct fill *fill, daos_unit_oid_t oid, bool *ret_is)
{
	struct dtx_group group;
	int              rc = dtx_group_find(fill->child, oid.id_pub, oid.id_shard, &group);

	if (rc != 0)
		return rc;
	if (group.version != fill->version)
		return -DER_AGAIN;
	*ret_is = group.member && !group.full && group.leader.rank == fill->from.rank && group.leader.tgt_idx == fill->from.tgt_idx;
	return 0;
}

MAY_YIELD static int
dkeys_copy(struct obj_job *obj)
{
	daos_anchor_t anchor = {0};
	int           rc = 0;

	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		struct names_at at = {0};
		struct named    dkey;
		crt_rpc_t      *rpc;

		rc = list_next(obj->fill, OBJ_OPC_ENUM_DKEY, 0, obj->oid, NULL, NULL, &anchor, &rpc);
		if (rc != 0)
			return rc;
		while (rc == 0 && names_next(rpc->cr_output, &at, &dkey, &rc))
			rc = dkey_copy(obj, &dkey);
		crt_req_decref(rpc);
	}
	return rc;
}

MAY_YIELD static void
obj_ult(void *arg)
{
	struct obj_job *obj = arg;
	struct fill    *fill = obj->fill;
	struct named    named = {.punches = obj->punches, .punch_nr = obj->punch_nr};
	int             rc = punches_copy(fill, obj->oid, &named, NULL, NULL);

	if (rc == 0)
		rc = dkeys_copy(obj);
	ults_await(fill, &obj->running, 0);
	if (rc == 0) /* there is an object to note it at */
		rc = fill->rc != 0 ? fill->rc : vos_obj_note_change(fill->vos, obj->oid, obj->newest);
	free(obj);
	ult_ended(fill, &fill->obj_running, NULL, rc == -DER_NONEXIST ? 0 : rc); /* then nothing of it is left */
}

/** Or count it. */
MAY_YIELD static int
obj_copy(struct fill *fill, const struct named *obj)
{
	struct obj_job *job;
	daos_unit_oid_t oid;
	bool            is_ours = false;
	int             rc;

	if (obj->key.iov_len != sizeof(oid))
		return -DER_PROTO;
	memcpy(&oid, obj->key.iov_buf, sizeof(oid));
	rc = is_ours_to_copy(fill, oid, &is_ours);
	if (rc == 0 && is_ours && fill->counting)
		fill->todo_nr++;
	if (rc != 0 || !is_ours || fill->counting)
		return rc;
	fill->obj_nr++;
	fill->child->spc_pool->sp_copied_objs++;
	ults_await(fill, &fill->obj_running, FILL_OBJ_MAX - 1);
	if (fill->rc != 0)
		return fill->rc;
	job = malloc(sizeof(*job) + obj->punch_nr * sizeof(job->punches[0]));
	if (job == NULL)
		return -DER_NOMEM;
	*job = (struct obj_job){.fill = fill, .oid = oid, .newest = obj->newest, .punch_nr = obj->punch_nr};
	memcpy(job->punches, obj->punches, obj->punch_nr * sizeof(job->punches[0]));
	fill->obj_running++;
	rc = dss_ult_create(dss_engine(), DSS_XS_OF_TGT(fill->child->spc_tgt_idx), ULT_POOL_GENERIC, obj_ult, job, NULL);
	if (rc != 0) {
		fill->obj_running--;
		free(job);
	}
	return rc;
}

MAY_YIELD static int
objs_copy(struct fill *fill)
{
	daos_anchor_t anchor = {0};
	int           rc = 0;

	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		struct names_at at = {0};
		struct named    obj;
		crt_rpc_t      *rpc;

		rc = list_next(fill, OBJ_OPC_ENUM, 0, (daos_unit_oid_t){0}, NULL, NULL, &anchor, &rpc);
		if (rc != 0)
			break;
		while (rc == 0 && names_next(rpc->cr_output, &at, &obj, &rc))
			rc = obj_copy(fill, &obj);
		crt_req_decref(rpc);
	}
	ults_await(fill, &fill->obj_running, 0);
	D_ASSERT(fill->running == 0);
	return rc != 0 ? rc : fill->rc;
}

/* ---- containers, targets ---- */

/** What was merged there is missing here, too: readers at earlier epochs have to be refused. */
MAY_YIELD static int
merged_copy(struct fill *fill)
{
	daos_epoch_t epoch = 0;
	int          rc = dtx_merged_of(fill->child, &fill->from, fill->cont, &epoch);

	if (rc == 0)
		rc = vos_cont_set_merged(fill->vos, epoch);
	while (rc == -DER_BUSY && !fill_is_over(fill)) { /* something old is being ended */
		ult_sleep_ns(FILL_PAUSE_NS);
		rc = vos_cont_set_merged(fill->vos, epoch);
	}
	return rc == -DER_BUSY ? -DER_AGAIN : rc;
}

MAY_YIELD static int
cont_copy(struct fill *fill)
{
	int rc = vos_cont_create(fill->child->spc_vos, fill->cont);

	if (rc == 0 || rc == -DER_EXIST)
		rc = vos_cont_open(fill->child->spc_vos, fill->cont, &fill->vos);
	if (rc != 0)
		return rc;
	if (!fill->counting)
		rc = fill->merging ? merged_copy(fill) : dtx_ids_copy(fill->child, &fill->from, fill->vos, fill->cont);
	if (rc == 0 && !fill->merging)
		rc = objs_copy(fill);
	if (rc == 0)
		rc = vos_cont_wait_durable(fill->vos);
	vos_cont_close(fill->vos);
	return rc;
}

MAY_YIELD static int
conts_copy(struct fill *fill)
{
	uuid_t  *conts = NULL;
	uuid_t   after = {0};
	uint32_t nr = 1;
	int      rc = 0;

	while (rc == 0 && nr > 0) {
		rc = dtx_conts_of(fill->child, &fill->from, after, &conts, &nr);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			uuid_copy(fill->cont, conts[i]);
			fill->sealed = false;
			rc = cont_copy(fill);
		}
		if (rc == 0 && nr > 0)
			uuid_copy(after, conts[nr - 1]);
		free(conts);
		conts = NULL;
	}
	return rc;
}

/** Has the source still all that this target lacks? It may have reclaimed space meanwhile. */
MAY_YIELD static int
source_check(struct fill *fill, uint32_t left)
{
	daos_epoch_t epoch = 0;
	int          rc = fill->since == 0 || fill->merging ? 0 : dtx_lacks_of(fill->child, &fill->from, left, &epoch);

	return rc == 0 && epoch < fill->since && !fill->merging ? -DER_UNINIT : rc;
}

MAY_YIELD static int
each_source(struct fill *fill, const struct pool_map *map)
{
	d_rank_t                  self = crt_rank_self(dss_crt(dss_engine()));
	const struct pool_target *own = pool_map_find(map, self, fill->child->spc_tgt_idx);
	/* While data moves, a rank that is back may have what was stored once. */
	uint32_t sources = pool_map_moves(map) ? PO_ST_SERVES : PO_ST_HAS_ALL;
	int      rc = own == NULL ? -DER_AGAIN : 0;

	for (uint32_t i = 0; i < pool_map_target_nr(map) && rc == 0; i++) {
		const struct pool_target *tgt = pool_map_target(map, i);

		if ((tgt->status & sources) == 0 || (tgt->rank == self && tgt->tgt_idx == fill->child->spc_tgt_idx))
			continue;
		fill->from = (struct dtx_member){.rank = tgt->rank, .tgt_idx = tgt->tgt_idx};
		rc = source_check(fill, own->fseq);
		if (rc == 0)
			rc = conts_copy(fill);
		if (rc != 0)
			D_INFO("pool " DF_UUID ": target %u could not copy from target %u of rank %u: " DF_RC "; it tries again",
			       DP_UUID(fill->child->spc_pool->sp_uuid), fill->child->spc_tgt_idx, tgt->tgt_idx, tgt->rank,
			       DP_RC(rc));
	}
	return rc;
}

MAY_YIELD int
obj_fill_target(struct ds_pool_child *child, uint64_t epoch)
{
	struct fill      fill = {.child = child, .epoch = epoch};
	struct pool_map *map;
	int              rc = child->spc_dtx == NULL ? -DER_NOTSUPPORTED : dtx_target_fill_begin(child, epoch, &fill.since);

	D_ASSERT(child->spc_tgt_idx == (uint32_t)dss_self()->dx_tgt_id);
	if (rc != 0)
		return rc;
	if (child->spc_pool->sp_tgt_status[child->spc_tgt_idx] == PO_COMP_ST_UP)
		ds_cont_returned(child, epoch);
	map = ds_pool_map_get(child->spc_pool);
	if (map == NULL)
		return -DER_AGAIN;
	fill.version = pool_map_version(map);
	ult_mutex_init(&fill.lock);
	ult_cond_init(&fill.ended);
	fill.counting = fill.since == 0; /* else the list is much of the work */
	rc = fill.counting ? each_source(&fill, map) : 0;
	fill.counting = false;
	child->spc_pool->sp_todo_objs += fill.todo_nr;
	if (rc == 0)
		rc = D_PLANTED(D_PLANTED_FULL_EARLY) ? 0 : each_source(&fill, map);
	fill.merging = true;
	if (rc == 0)
		rc = each_source(&fill, map);
	pool_map_decref(map);
	if (rc == 0 && fill.version != child->spc_pool->sp_map_version)
		rc = -DER_AGAIN;
	if (rc == 0)
		dtx_target_filled(child);
	if (rc == 0 && fill.obj_nr > 0)
		D_NOTE("pool " DF_UUID ": target %u has everything again, %lu objects were copied%s",
		       DP_UUID(child->spc_pool->sp_uuid), child->spc_tgt_idx, (unsigned long)fill.obj_nr,
		       fill.since == 0 ? "" : ", those that changed while it was away");
	return rc;
}
