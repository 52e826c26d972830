/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Lists, punches and key queries of one shard. A list is filled until an entry does not fit: then the
 * iteration stops in front of it, and its anchor goes back to the client to go on there.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "object/obj_check.h"
#include "object/ec/ec_server.h"
#include "object/obj_pack.h"
#include "vos/vos_draft.h"

/* ---- lists ---- */

#define ENUM_FULL (-DER_TRUNC) /**< from a callback: this entry did not fit */

struct enum_state {
	enum vos_iter_type  type;
	struct obj_kds_pack pack;
	daos_recx_t        *recxs;
	uint64_t           *epochs;
	uint32_t            recx_nr, recx_max;
	uint64_t            rsize;
	uint32_t            code;
	uint64_t           *deaths; /**< NULL: not wanted */
	struct vos_cont    *cont;
	bool                copies; /**< for each key: newest change, number of punches, their epochs */
	uint32_t            epoch_nr;
	uint32_t           *key_sums; /**< NULL: nobody wants them */
	bool                summed;   /**< some key has one */
};

#define COPY_EPOCH_MAX 65536u /**< numbers about the keys of a reply */

static int
add_key(struct enum_state *st, const void *key, uint64_t key_bytes, uint32_t val_type)
{
	struct obj_kds_pack *pack = &st->pack;

	if (!obj_kds_add(pack, key, key_bytes))
		return ENUM_FULL;
	pack->kds[pack->nr - 1].kd_val_type = val_type;
	return pack->nr == pack->nr_max ? 1 : 0;
}

static int
add_extent(struct enum_state *st, const struct vos_iter_entry *ent)
{
	uint32_t code = st->copies ? ent->code : 0;

	if (st->recx_nr > 0 && (ent->rsize != st->rsize || code != st->code))
		return ENUM_FULL; /* one record size a reply */
	D_ASSERT(st->recx_nr < st->recx_max);
	st->code = code;
	st->rsize                = ent->rsize;
	st->recxs[st->recx_nr]   = ent->recx;
	st->epochs[st->recx_nr]  = ent->epoch;
	if (st->deaths != NULL)
		st->deaths[st->recx_nr] = vos_cont_epoch_whole(st->cont, ent->death - 1) ? 0 : ent->death;
	st->recx_nr++;
	return st->recx_nr == st->recx_max ? 1 : 0;
}

/** What a key is besides its name, for who copies it. */
static int
add_history(struct enum_state *st, const struct vos_iter_entry *ent)
{
	if (st->epoch_nr + 2 + ent->punch_nr > COPY_EPOCH_MAX)
		return st->epoch_nr == 0 ? -DER_OVERFLOW : ENUM_FULL;
	st->epochs[st->epoch_nr++] = ent->epoch;
	st->epochs[st->epoch_nr++] = ent->punch_nr;
	for (uint32_t i = 0; i < ent->punch_nr; i++)
		st->epochs[st->epoch_nr++] = vos_entry_punch(ent, i);
	return 0;
}

static uint32_t
key_type(const struct enum_state *st, const struct vos_iter_entry *ent)
{
	if (st->type == VOS_ITER_DKEY)
		return st->copies && ent->is_bare ? OBJ_DKEY_BARE : 0;
	return ent->is_array ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE;
}

static int
add_named(struct enum_state *st, const struct vos_iter_entry *ent)
{
	uint32_t before = st->epoch_nr;
	int      rc = st->copies ? add_history(st, ent) : 0;

	if (rc == 0 && st->type == VOS_ITER_OBJ)
		rc = add_key(st, &ent->oid, sizeof(ent->oid), 0);
	else if (rc == 0)
		rc = add_key(st, ent->key.iov_buf, ent->key.iov_len, key_type(st, ent));
	if (rc < 0)
		st->epoch_nr = before;
	else if (st->key_sums != NULL) /* a key that was only punched has none stored */
		st->key_sums[st->pack.nr - 1] = ent->summed ? ent->key_sum : seal_key_sum(&ent->key);
	st->summed |= ent->summed;
	D_ASSERT(st->epoch_nr <= COPY_EPOCH_MAX);
	return rc;
}

static int
enum_cb(const struct vos_iter_entry *ent, void *arg)
{
	struct enum_state *st = arg;

	switch (st->type) {
	case VOS_ITER_OBJ:
		return uoid_has_cells(ent->oid.id_shard) && !st->copies ? 0 : add_named(st, ent);
	case VOS_ITER_DKEY:
	case VOS_ITER_AKEY:
		return add_named(st, ent);
	case VOS_ITER_SINGLE_ALL:
	case VOS_ITER_RECX_ALL:
	case VOS_ITER_SINGLE:
	case VOS_ITER_RECX:
		return add_extent(st, ent);
	default:
		return -DER_INVAL;
	}
}

static enum vos_iter_type
enum_type(crt_rpc_t *rpc)
{
	const struct obj_hdr *hdr = rpc->cr_input;

	switch (CRT_OPC_IDX(rpc->cr_opc)) {
	case OBJ_OPC_ENUM_DKEY:
		return VOS_ITER_DKEY;
	case OBJ_OPC_ENUM_AKEY:
		return VOS_ITER_AKEY;
	case OBJ_OPC_ENUM_RECX:
		return hdr->flags & OBJ_RF_COPY ? VOS_ITER_RECX_ALL : VOS_ITER_RECX;
	}
	if (hdr->flags & OBJ_RF_SINGLES)
		return hdr->flags & OBJ_RF_COPY ? VOS_ITER_SINGLE_ALL : VOS_ITER_SINGLE;
	return VOS_ITER_OBJ;
}

static bool
lists_extents(enum vos_iter_type type)
{
	return type >= VOS_ITER_SINGLE;
}

static int
check_enum(const struct obj_enum_in *in, enum vos_iter_type type)
{
	int rc = 0;

	if (in->nr == 0)
		return -DER_INVAL;
	if (type == VOS_ITER_AKEY || lists_extents(type))
		rc = obj_dkey_check(in->hdr.oid.id_pub, &in->dkey);
	if (rc == 0 && lists_extents(type))
		rc = obj_akey_check(in->hdr.oid.id_pub, &in->akey);
	return rc;
}

static int
enum_prepare(struct enum_state *st, crt_rpc_t *rpc, const struct obj_enum_in *in)
{
	uint32_t nr_max = MIN_OF(in->nr, OBJ_ENUM_NR_MAX);

	if (st->type == VOS_ITER_RECX_ALL) {
		st->deaths = crt_req_alloc(rpc, nr_max * sizeof(*st->deaths));
		if (st->deaths == NULL)
			return -DER_NOMEM;
	}
	if (lists_extents(st->type)) {
		st->recx_max = nr_max;
		st->recxs    = crt_req_alloc(rpc, nr_max * sizeof(*st->recxs));
		st->epochs   = crt_req_alloc(rpc, nr_max * sizeof(*st->epochs));
		return st->recxs == NULL || st->epochs == NULL ? -DER_NOMEM : 0;
	}
	if (st->copies) {
		st->epochs = crt_req_alloc(rpc, COPY_EPOCH_MAX * sizeof(*st->epochs));
		if (st->epochs == NULL)
			return -DER_NOMEM;
	}
	if (st->type != VOS_ITER_OBJ && (st->copies || (in->hdr.flags & OBJ_RF_CSUM))) {
		st->summed = !st->copies;
		st->key_sums = crt_req_alloc(rpc, nr_max * sizeof(*st->key_sums));
		if (st->key_sums == NULL)
			return -DER_NOMEM;
	}
	st->pack.nr_max = nr_max;
	st->pack.room   = MIN_OF(in->room, (uint64_t)OBJ_ENUM_BYTES_MAX);
	st->pack.kds    = crt_req_alloc(rpc, nr_max * sizeof(*st->pack.kds));
	st->pack.buf    = crt_req_alloc(rpc, st->pack.room + 1);
	return st->pack.kds == NULL || st->pack.buf == NULL ? -DER_NOMEM : 0;
}

static void
enum_reply(const struct enum_state *st, struct obj_enum_out *out)
{
	D_ASSERT(st->pack.nr == 0 || st->recx_nr == 0); /* keys or extents */
	out->kds    = (struct obj_kds){.nr = st->pack.nr, .v = st->pack.kds};
	out->recxs  = (struct obj_recxs){.nr = st->recx_nr, .v = st->recxs};
	out->epochs = (struct crt_u64_array){.nr = lists_extents(st->type) ? st->recx_nr : st->epoch_nr, .v = st->epochs};
	out->rsize  = st->rsize;
	if (st->key_sums != NULL && st->summed)
		out->key_sums = (struct crt_u32_array){.nr = st->pack.nr, .v = st->key_sums};
	out->code = st->code;
	out->deaths = (struct crt_u64_array){.nr = st->deaths == NULL ? 0 : st->recx_nr, .v = st->deaths};
	d_iov_set(&out->keys, st->pack.buf, st->pack.used);
}

static MAY_YIELD int
do_enum(struct obj_call *call, const void *vin)
{
	const struct obj_enum_in *in = vin;
	struct obj_enum_out  *out   = call->rpc->cr_output;
	struct enum_state         st = {.type = enum_type(call->rpc), .copies = call->copies, .cont = obj_call_vos(call)};
	struct vos_iter_param     param = {.cont = obj_call_vos(call),
					   .oid = in->hdr.oid,
					   .dkey = in->dkey,
					   .akey = in->akey,
					   .epoch = call->epoch,
					   .epoch_lo = call->copies ? in->since : 0,
					   .reverse = (in->hdr.flags & OBJ_RF_REVERSE) != 0,
					   .all = call->copies,
					   .takes_gaps = !call->copies && (in->hdr.settled & OBJ_TAKES_GAPS) != 0,
					   .lends = st.type != VOS_ITER_RECX_ALL};
	int                   rc;

	rc = check_enum(in, st.type);
	if (rc == 0)
		rc = enum_prepare(&st, call->rpc, in);
	if (rc != 0)
		return rc;
	out->anchor = in->anchor;
	rc = call->draft != NULL ? vos_draft_iterate(call->draft, &param, st.type, &out->anchor, enum_cb, &st)
				 : vos_iterate(&param, st.type, &out->anchor, enum_cb, &st);
	if (rc == ENUM_FULL && st.pack.nr == 0 && st.recx_nr == 0) {
		out->need = st.pack.need;
		return -DER_KEY2BIG;
	}
	if (rc < 0 && rc != ENUM_FULL)
		return rc;
	enum_reply(&st, out);
	return 0;
}

MAY_YIELD void
ds_obj_enum_hdlr(crt_rpc_t *rpc)
{
	struct obj_call call;
	int             rc;

	rc = obj_call_begin(&call, rpc, OBJ_READS);
	if (rc == 0)
		rc = obj_call_look(&call, do_enum);
	obj_call_end(&call, rc);
}

/* ---- punches ---- */

static int
check_keys(daos_obj_id_t oid, const struct obj_keys *keys,
	   int (*check)(daos_obj_id_t oid, const daos_key_t *key))
{
	for (uint32_t i = 0; i < keys->nr; i++) {
		int rc = check(oid, &keys->v[i]);

		if (rc != 0)
			return rc;
	}
	return 0;
}

static int
check_punch(uint32_t opc, const struct obj_punch_in *in)
{
	static const struct { uint32_t dkey_min, dkey_max, akey_min, akey_max; } counts[] = {
	    [OBJ_OPC_PUNCH]      = {0, 0, 0, 0},
	    [OBJ_OPC_PUNCH_DKEY] = {1, OBJ_PUNCH_NR_MAX, 0, 0},
	    [OBJ_OPC_PUNCH_AKEY] = {1, 1, 1, OBJ_PUNCH_NR_MAX},
	};
	int rc;

	if (in->dkeys.nr < counts[opc].dkey_min || in->dkeys.nr > counts[opc].dkey_max ||
	    in->akeys.nr < counts[opc].akey_min || in->akeys.nr > counts[opc].akey_max)
		return -DER_INVAL;
	rc = obj_conds_check(in->hdr.conds, DAOS_COND_PUNCH);
	if (rc == 0)
		rc = check_keys(in->hdr.oid.id_pub, &in->dkeys, obj_dkey_check);
	if (rc == 0)
		rc = check_keys(in->hdr.oid.id_pub, &in->akeys, obj_akey_check);
	if (rc == 0 && (in->hdr.flags & OBJ_RF_CSUM) && in->keys_sum != obj_csum_keys_sum(&in->dkeys, NULL, &in->akeys))
		rc = -DER_CSUM;
	return rc;
}

/** All of the request's keys at once, or none. */
static MAY_YIELD int
judge_punch(struct obj_call *call, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	const struct obj_punch_in *in = call->rpc->cr_input;
	bool                       keeps = true;
	int                        rc = call->cells ? obj_ec_punch_cells(call, dtx, in, &keeps) : 0;

	(void)ret_io;
	if (rc != 0 || !keeps)
		return rc;
	flags |= in->hdr.conds;
	if (in->dkeys.nr == 0)
		rc = vos_dtx_punch(dtx, in->hdr.oid, flags, NULL, in->akeys.nr, in->akeys.v);
	for (uint32_t i = 0; i < in->dkeys.nr && rc == 0; i++)
		rc = vos_dtx_punch(dtx, in->hdr.oid, flags, &in->dkeys.v[i], in->akeys.nr, in->akeys.v);
	return rc;
}

static MAY_YIELD int
do_punch(struct obj_call *call, const void *vin)
{
	const struct obj_punch_in *in = vin;
	struct obj_body            body = {
			   .dkey = in->dkeys.nr == 1 ? in->dkeys.v : NULL, .conditional = in->hdr.conds != 0, .judge = judge_punch};
	int rc = check_punch(CRT_OPC_IDX(call->rpc->cr_opc), in);

	call->cells = obj_is_ec(in->hdr.oid.id_pub);
	return rc != 0 || obj_call_is_rolled_back(call, in->decided_at) ? rc : obj_change_run(call, &body);
}

MAY_YIELD void
ds_obj_punch_hdlr(crt_rpc_t *rpc)
{
	struct obj_call call;
	int             rc;

	rc = obj_call_begin(&call, rpc, OBJ_CHANGES);
	if (rc == 0 && !call.replayed)
		rc = obj_call_change(&call, do_punch);
	obj_call_end(&call, rc);
}

/* ---- key queries ---- */

static int
check_query(const struct obj_query_in *in)
{
	const uint32_t what = DAOS_GET_DKEY | DAOS_GET_AKEY | DAOS_GET_RECX;
	const uint32_t ends = DAOS_GET_MAX | DAOS_GET_MIN;
	int            rc   = 0;

	if (in->query == 0)
		return 0;
	if ((in->query & ~(what | ends)) || (in->query & what) == 0 || (in->query & ends) == 0 ||
	    (in->query & ends) == ends)
		return -DER_INVAL;
	if (!(in->query & DAOS_GET_DKEY))
		rc = obj_dkey_check(in->hdr.oid.id_pub, &in->dkey);
	if (rc == 0 && !(in->query & DAOS_GET_AKEY) && (in->query & DAOS_GET_RECX))
		rc = obj_akey_check(in->hdr.oid.id_pub, &in->akey);
	return rc;
}

/** The key as given, or room for the one to be found. */
static int
query_key_room(crt_rpc_t *rpc, const d_iov_t *given, bool wanted, d_iov_t *ret_key)
{
	void *buf;

	*ret_key = *given;
	if (!wanted)
		return 0;
	buf = crt_req_alloc(rpc, sizeof(uint64_t));
	if (buf == NULL)
		return -DER_NOMEM;
	d_iov_set(ret_key, buf, sizeof(uint64_t));
	return 0;
}

/** An object without changes is none to VOS. */
static MAY_YIELD int
query_newest(struct obj_call *call, const struct obj_query_in *in)
{
	struct obj_query_out *out       = call->rpc->cr_output;
	daos_epoch_t          max_write = 0;
	int                   rc;

	rc = vos_obj_query_key(obj_call_vos(call), in->hdr.oid, 0, call->epoch, NULL, NULL, NULL, NULL, &max_write);
	out->max_epoch = obj_call_stamp(call, max_write);
	return rc == -DER_NONEXIST ? 0 : rc;
}

MAY_YIELD static int
query_last_change(struct obj_call *call, const struct obj_query_in *in)
{
	struct obj_query_out *out = call->rpc->cr_output;
	bool                  has_data = false;
	int                   rc = vos_obj_last_change(obj_call_vos(call), in->hdr.oid, &out->max_epoch, &has_data);

	out->used = has_data;
	return rc;
}

/** How much of an array is there: not worth an error. */
MAY_YIELD static uint64_t
query_used(struct obj_call *call, const struct obj_query_in *in)
{
	const uint32_t last_cell = DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX;
	uint64_t       used = 0;

	if (!(in->hdr.flags & OBJ_RF_USED) || in->query != last_cell)
		return 0;
	if (vos_array_used(obj_call_vos(call), in->hdr.oid, call->epoch, &in->akey, OBJ_USED_LOOK_NR, &used) != 0)
		return 0;
	return used;
}

static MAY_YIELD int
do_query(struct obj_call *call, const void *vin)
{
	const struct obj_query_in *in = vin;
	struct obj_query_out *out = call->rpc->cr_output;
	daos_key_t            dkey, akey;
	daos_recx_t           recx = {0};
	daos_size_t           cell = 0;
	daos_epoch_t          max_write = 0;
	int                   rc;

	if (in->query == OBJ_QUERY_LAST_CHANGE)
		return query_last_change(call, in);
	rc = check_query(in);
	if (rc == 0 && in->query == 0)
		return query_newest(call, in);
	if (rc == 0)
		rc = query_key_room(call->rpc, &in->dkey, (in->query & DAOS_GET_DKEY) != 0, &dkey);
	if (rc == 0)
		rc = query_key_room(call->rpc, &in->akey, (in->query & DAOS_GET_AKEY) != 0, &akey);
	if (rc != 0)
		return rc;
	if (call->draft != NULL)
		rc = vos_draft_query_key(call->draft, in->query, call->epoch, &dkey, &akey, &recx, &cell, &max_write);
	else
		rc = vos_obj_query_key(obj_call_vos(call), in->hdr.oid, in->query, call->epoch, &dkey, &akey, &recx, &cell,
				       &max_write);
	out->max_epoch = obj_call_stamp(call, max_write);
	if (rc != 0)
		return rc;
	if (in->query & DAOS_GET_DKEY)
		out->dkey = dkey;
	if (in->query & DAOS_GET_AKEY)
		out->akey = akey;
	out->used = query_used(call, in);
	out->recx      = recx;
	out->cell_size = cell;
	return 0;
}

MAY_YIELD void
ds_obj_query_hdlr(crt_rpc_t *rpc)
{
	struct obj_call call;
	int             rc;

	rc = obj_call_begin(&call, rpc, OBJ_READS);
	if (rc == 0)
		rc = obj_call_look(&call, do_query);
	obj_call_end(&call, rc);
}
