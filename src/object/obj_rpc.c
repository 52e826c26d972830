/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Codecs of the object requests. Counts are checked against the bytes that are left before memory is
 * taken, and against the limits in obj_rpc.h; what values mean is checked by obj_check.h.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/obj_rpc.h"

#include <daos_errno.h>
#include "base/log.h"

const char *
obj_opc_name(uint32_t idx)
{
	static const char *const names[OBJ_OPC_NR] = {
#define OBJ_OPC_NAME(id, name, format, hdlr) [OBJ_OPC_##id] = name,
	    OBJ_RPCS(OBJ_OPC_NAME)
#undef OBJ_OPC_NAME
	};

	return idx < OBJ_OPC_NR ? names[idx] : "unknown request";
}

size_t
obj_opc_in_bytes(uint32_t idx)
{
	static const struct crt_req_format *const formats[OBJ_OPC_NR] = {
#define OBJ_OPC_FORMAT(id, name, format, hdlr) [OBJ_OPC_##id] = &format,
		OBJ_RPCS(OBJ_OPC_FORMAT)
#undef OBJ_OPC_FORMAT
	};

	D_ASSERT(idx < OBJ_OPC_NR);
	return formats[idx]->in_bytes;
}

/* ---- structs of fixed size ---- */

#define PROC_MEMBER(p, m) (rc != 0 || (rc = crt_proc_raw(p, &(m), sizeof(m))) != 0)

/** The fields from `oid` to `settled` have no padding, so they travel as they lie in memory. */
#define HDR_NUMBER_BYTES (offsetof(struct obj_hdr, draft) - offsetof(struct obj_hdr, oid))
static_assert(HDR_NUMBER_BYTES == 24 + 4 + 4 + 8 + 8 + 24 + 8, "the header of a released message");

int
crt_proc_obj_hdr(struct crt_proc *p, struct obj_hdr *h)
{
	int rc = 0;

	(void)(PROC_MEMBER(p, h->pool) || PROC_MEMBER(p, h->cont) || (rc = crt_proc_handle(p, &h->hdl)) != 0 ||
	       (rc = crt_proc_raw(p, (char *)h + offsetof(struct obj_hdr, oid), HDR_NUMBER_BYTES)) != 0);
	if (rc == 0 && crt_proc_op(p) == CRT_PROC_DECODE &&
	    ((h->flags & ~(uint32_t)OBJ_RF_MASK) || (h->conds & ~(uint64_t)DAOS_COND_MASK)))
		rc = -DER_PROTO;
	return rc == 0 && UNLIKELY(h->flags & OBJ_RF_DRAFT) ? crt_proc_obj_tx_ops(p, &h->draft) : rc;
}

int
crt_proc_obj_rhdr(struct crt_proc *p, struct obj_rhdr *h)
{
	int rc = 0;

	(void)(PROC_MEMBER(p, h->rc) || PROC_MEMBER(p, h->map_version) || PROC_MEMBER(p, h->epoch) ||
	       PROC_MEMBER(p, h->csum));
	if (h->map_version == OBJ_REPLY_RECEIPTS)
		(void)(PROC_MEMBER(p, h->receipt_given) || PROC_MEMBER(p, h->receipt_held));
	return rc;
}

int
crt_proc_obj_recx(struct crt_proc *p, daos_recx_t *r)
{
	int rc = 0;

	(void)(PROC_MEMBER(p, r->rx_idx) || PROC_MEMBER(p, r->rx_nr));
	return rc;
}

int
crt_proc_obj_anchor(struct crt_proc *p, daos_anchor_t *a)
{
	int rc = 0;

	(void)(PROC_MEMBER(p, a->da_type) || PROC_MEMBER(p, a->da_shard) ||
	       PROC_MEMBER(p, a->da_flags) || PROC_MEMBER(p, a->da_sub_anchors) ||
	       PROC_MEMBER(p, a->da_buf));
	if (rc == 0 && crt_proc_op(p) == CRT_PROC_DECODE && a->da_type > DAOS_ANCHOR_TYPE_EOF)
		rc = -DER_PROTO;
	return rc;
}

/* ---- arrays ---- */

/**
 * The count of an array whose elements take at least @wire_bytes each; when decoding, also memory for
 * them, NULL for none.
 */
static int
proc_array(struct crt_proc *p, uint32_t *nr, void **v, uint32_t nr_max, size_t wire_bytes,
	   size_t elem_bytes)
{
	int rc = crt_proc_raw(p, nr, sizeof(*nr));

	if (rc != 0)
		return rc;
	if (crt_proc_op(p) != CRT_PROC_DECODE)
		return *nr > nr_max ? -DER_OVERFLOW : 0;
	if (*nr > nr_max || *nr > crt_proc_left(p) / wire_bytes)
		return -DER_PROTO;
	*v = NULL;
	if (*nr == 0)
		return 0;
	*v = crt_proc_alloc(p, *nr, elem_bytes);
	return *v == NULL ? -DER_NOMEM : 0;
}

#define RECX_WIRE_BYTES 16
#define KD_WIRE_BYTES   12
#define KEY_WIRE_BYTES  8
#define IOD_WIRE_BYTES  (KEY_WIRE_BYTES + 4 + 8 + 8 + 4)

static int
proc_recxs(struct crt_proc *p, uint32_t *nr, daos_recx_t **v)
{
	int rc = proc_array(p, nr, (void **)v, OBJ_RECX_NR_MAX, RECX_WIRE_BYTES, sizeof(**v));

	for (uint32_t i = 0; rc == 0 && i < *nr; i++)
		rc = crt_proc_obj_recx(p, &(*v)[i]);
	return rc;
}

int
crt_proc_obj_recxs(struct crt_proc *p, struct obj_recxs *a)
{
	return proc_recxs(p, &a->nr, &a->v);
}

int
crt_proc_obj_keys(struct crt_proc *p, struct obj_keys *a)
{
	int rc = proc_array(p, &a->nr, (void **)&a->v, OBJ_PUNCH_NR_MAX, KEY_WIRE_BYTES,
			    sizeof(*a->v));

	for (uint32_t i = 0; rc == 0 && i < a->nr; i++)
		rc = crt_proc_iov(p, &a->v[i]);
	return rc;
}

int
crt_proc_obj_kds(struct crt_proc *p, struct obj_kds *a)
{
	int rc = proc_array(p, &a->nr, (void **)&a->v, OBJ_ENUM_NR_MAX, KD_WIRE_BYTES,
			    sizeof(*a->v));

	for (uint32_t i = 0; rc == 0 && i < a->nr; i++)
		(void)(PROC_MEMBER(p, a->v[i].kd_key_len) || PROC_MEMBER(p, a->v[i].kd_val_type));
	return rc;
}

static int
proc_iod(struct crt_proc *p, daos_iod_t *iod)
{
	uint32_t type = (uint32_t)iod->iod_type;
	int      rc   = crt_proc_iov(p, &iod->iod_name);

	if (rc != 0)
		return rc;
	(void)(PROC_MEMBER(p, type) || PROC_MEMBER(p, iod->iod_size) ||
	       PROC_MEMBER(p, iod->iod_flags));
	if (rc != 0)
		return rc;
	if (type != DAOS_IOD_SINGLE && type != DAOS_IOD_ARRAY)
		return crt_proc_op(p) == CRT_PROC_DECODE ? -DER_PROTO : -DER_INVAL;
	iod->iod_type = type;
	if (type == DAOS_IOD_ARRAY)
		return proc_recxs(p, &iod->iod_nr, &iod->iod_recxs);
	iod->iod_nr = 1;
	return 0;
}

int
crt_proc_obj_iods(struct crt_proc *p, struct obj_iods *a)
{
	int rc = proc_array(p, &a->nr, (void **)&a->v, OBJ_IOD_NR_MAX, IOD_WIRE_BYTES - 4,
			    sizeof(*a->v));

	for (uint32_t i = 0; rc == 0 && i < a->nr; i++)
		rc = proc_iod(p, &a->v[i]);
	return rc;
}

#define PART_WIRE_BYTES (3 * 4 + KEY_WIRE_BYTES + 2 * 8 + 4)

static int
proc_pipe_part(struct crt_proc *p, struct obj_pipe_part *part)
{
	int rc = 0;

	if (PROC_MEMBER(p, part->op) || PROC_MEMBER(p, part->type) || PROC_MEMBER(p, part->operand_nr) ||
	    PROC_MEMBER(p, part->off) || PROC_MEMBER(p, part->len))
		return rc;
	rc = crt_proc_iov(p, &part->akey);
	if (rc == 0)
		rc = proc_array(p, &part->const_nr, (void **)&part->consts, OBJ_PIPE_PART_MAX, KEY_WIRE_BYTES,
				sizeof(*part->consts));
	for (uint32_t i = 0; rc == 0 && i < part->const_nr; i++)
		rc = crt_proc_iov(p, &part->consts[i]);
	return rc;
}

int
crt_proc_obj_filters(struct crt_proc *p, struct obj_pipe *pipe)
{
	int rc = proc_array(p, &pipe->part_nr, (void **)&pipe->parts, OBJ_PIPE_PART_MAX, PART_WIRE_BYTES, sizeof(*pipe->parts));

	for (uint32_t i = 0; rc == 0 && i < pipe->part_nr; i++)
		rc = proc_pipe_part(p, &pipe->parts[i]);
	if (rc == 0)
		rc = proc_array(p, &pipe->filter_nr, (void **)&pipe->filters, 2 * OBJ_PIPE_FILTER_MAX, sizeof(uint32_t),
				sizeof(*pipe->filters));
	for (uint32_t i = 0; rc == 0 && i < pipe->filter_nr; i++)
		rc = crt_proc_uint32_t(p, &pipe->filters[i]);
	return rc == 0 ? crt_proc_uint32_t(p, &pipe->cond_nr) : rc;
}

/* ---- transactions ---- */

int
crt_proc_obj_uoid(struct crt_proc *p, daos_unit_oid_t *o)
{
	int rc = 0;

	(void)(PROC_MEMBER(p, o->id_pub.lo) || PROC_MEMBER(p, o->id_pub.hi) || PROC_MEMBER(p, o->id_shard) ||
	       PROC_MEMBER(p, o->id_layout_ver));
	return rc;
}

int
crt_proc_obj_dti(struct crt_proc *p, struct dtx_id *id)
{
	int rc = 0;

	(void)(PROC_MEMBER(p, id->hlc) || PROC_MEMBER(p, id->uuid));
	return rc;
}

#define TX_OP_FIELDS(F)                                                                                                \
	F(uint32_t, kind) F(obj_uoid, oid) F(uint64_t, conds) F(uint64_t, epoch) F(iov, dkey) F(obj_iods, iods)            \
	F(obj_keys, akeys) F(iov, data)
#define TX_OP_WIRE_BYTES (4 + 24 + 8 + 8 + KEY_WIRE_BYTES + 4 + 4 + KEY_WIRE_BYTES)
CRT_PROC_DEFINE(proc_tx_op, struct obj_tx_op, TX_OP_FIELDS)

int
crt_proc_obj_tx_ops(struct crt_proc *p, struct obj_tx_ops *a)
{
	int rc = proc_array(p, &a->nr, (void **)&a->v, OBJ_TX_OP_NR_MAX, TX_OP_WIRE_BYTES, sizeof(*a->v));

	for (uint32_t i = 0; rc == 0 && i < a->nr; i++) {
		rc = proc_tx_op(p, &a->v[i]);
		if (rc == 0 && crt_proc_op(p) == CRT_PROC_DECODE &&
		    (a->v[i].kind > OBJ_TX_READ || (a->v[i].conds & ~(DAOS_COND_MASK | OBJ_TX_QUIET | OBJ_TX_UNSPLIT))))
			rc = -DER_PROTO;
	}
	return rc;
}

CRT_RPC_DEFINE(obj_tx, OBJ_TX_IN, OBJ_TX_OUT)
CRT_RPC_DEFINE(obj_rw, OBJ_RW_IN, OBJ_RW_OUT)
CRT_RPC_DEFINE(obj_punch, OBJ_PUNCH_IN, OBJ_PUNCH_OUT)
CRT_RPC_DEFINE(obj_enum, OBJ_ENUM_IN, OBJ_ENUM_OUT)
CRT_RPC_DEFINE(obj_query, OBJ_QUERY_IN, OBJ_QUERY_OUT)
CRT_RPC_DEFINE(obj_lease, OBJ_LEASE_IN, OBJ_LEASE_OUT)
CRT_RPC_DEFINE(obj_read_lease, OBJ_READ_LEASE_IN, OBJ_READ_LEASE_OUT)
CRT_RPC_DEFINE(obj_map, OBJ_MAP_IN, OBJ_MAP_OUT)
CRT_RPC_DEFINE(obj_pipe, OBJ_PIPE_IN, OBJ_PIPE_OUT)
CRT_RPC_DEFINE(obj_survey, OBJ_SURVEY_IN, OBJ_SURVEY_OUT)
CRT_RPC_DEFINE(obj_cells, OBJ_CELLS_IN, OBJ_CELLS_OUT)
CRT_RPC_DEFINE(obj_changes, OBJ_CHANGES_IN, OBJ_CHANGES_OUT)
CRT_RPC_DEFINE(obj_fragment, OBJ_FRAGMENT_IN, OBJ_FRAGMENT_OUT)
