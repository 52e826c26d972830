/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * A pipeline over one shard: dkey after dkey, what was asked for of each is fetched, and the conditions decide. Those that meet
 * them are answered until one does not fit, or summed up. A request looks at OBJ_PIPE_SCAN_MAX dkeys at most, so that none runs
 * for long; the anchor in the answer says where to go on.
 *
 * The conditions "dkey >= constant" and "dkey < constant" are bounds. If the dkeys are lexical, the run seeks to the first bound
 * and ends at the second.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "object/obj_check.h"
#include "object/obj_pack.h"
#include "object/csum/csum_chunks.h"
#include "vos/vos_iter_from.h"

#define OBJ_PIPE_SCAN_MAX   4096u
#define OBJ_PIPE_SEEK_BYTES 256u /* enough for the name of a file */

struct pipe_run {
	const struct obj_pipe_in *in;
	struct obj_call          *call;
	struct ds_cont_hdl       *hdl;
	struct vos_cont          *vos;
	uint64_t                  epoch;
	void                     *dkey_buf;
	struct obj_pipe_row       row;
	d_iov_t                  *values; /**< [iods.nr], of row */
	uint64_t                 *sizes;  /**< the same */
	char                     *buf;    /**< what values point to */
	size_t                    buf_bytes;
	struct obj_kds_pack       keys;
	char                     *data;
	uint64_t                  data_bytes;
	uint64_t                 *rec_sizes; /**< [in->nr * iods.nr] */
	struct obj_pipe_sum      *sums;
	uint64_t                  scanned;
	daos_key_t                from, until; /**< the bounds that the conditions set for dkeys; empty: none */
};

static void
run_free(struct pipe_run *run)
{
	free(run->dkey_buf);
	free(run->values);
	free(run->sizes);
	free(run->buf);
	free(run->sums);
}

static int
run_prepare(struct pipe_run *run, crt_rpc_t *rpc)
{
	const struct obj_pipe_in *in = run->in;
	uint32_t                  nr = in->iods.nr, key_nr = MAX_OF(in->nr, 1u);

	run->keys = (struct obj_kds_pack){.nr_max = in->nr, .room = MIN_OF(in->key_room, (uint64_t)OBJ_ENUM_BYTES_MAX)};
	run->keys.kds = crt_req_alloc(rpc, key_nr * sizeof(*run->keys.kds));
	run->keys.buf = crt_req_alloc(rpc, run->keys.room + 1);
	run->data = crt_req_alloc(rpc, MIN_OF(in->data_room, (uint64_t)OBJ_ENUM_BYTES_MAX) + 1);
	run->rec_sizes = crt_req_alloc(rpc, ((uint64_t)key_nr * nr + 1) * sizeof(*run->rec_sizes));
	run->values = calloc(nr + 1, sizeof(*run->values));
	run->sizes = calloc(nr + 1, sizeof(*run->sizes));
	run->sums = calloc(in->pipe.filter_nr - in->pipe.cond_nr + 1, sizeof(*run->sums));
	if (run->keys.kds == NULL || run->keys.buf == NULL || run->data == NULL || run->rec_sizes == NULL || run->values == NULL ||
	    run->sizes == NULL || run->sums == NULL)
		return -DER_NOMEM;
	run->row = (struct obj_pipe_row){.nr = nr, .iods = in->iods.v, .values = run->values, .sizes = run->sizes};
	obj_pipe_sums_init(&in->pipe, run->sums);
	return 0;
}

/* ---- a row ---- */

static uint64_t
records_of(const daos_iod_t *iod)
{
	uint64_t nr = 0;

	for (uint32_t i = 0; iod->iod_type == DAOS_IOD_ARRAY && i < iod->iod_nr; i++)
		nr += iod->iod_recxs[i].rx_nr;
	return iod->iod_type == DAOS_IOD_ARRAY ? nr : 1;
}

/** Room for all values of the dkey, holes of arrays zeroed. */
static int
row_room(struct pipe_run *run, d_sg_list_t *sgls)
{
	uint64_t total = 0, at = 0;

	for (uint32_t i = 0; i < run->row.nr; i++) {
		uint64_t bytes;

		if (ckd_mul(&bytes, run->sizes[i], records_of(&run->row.iods[i])) || ckd_add(&total, total, bytes) ||
		    total > OBJ_ENUM_BYTES_MAX)
			return -DER_REC2BIG;
	}
	if (total > run->buf_bytes) {
		free(run->buf);
		run->buf_bytes = 0;
		run->buf = malloc(total);
		if (run->buf == NULL)
			return -DER_NOMEM;
		run->buf_bytes = total;
	}
	if (total > 0)
		memset(run->buf, 0, total);
	for (uint32_t i = 0; i < run->row.nr; i++) {
		d_iov_set(&run->values[i], run->buf + at, run->sizes[i] * records_of(&run->row.iods[i]));
		at += run->values[i].iov_len;
		sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &run->values[i]};
	}
	D_ASSERT(at == total && total <= run->buf_bytes);
	return 0;
}

/** Some of the row's values are in cells of an erasure code: VOS has said NOTAPPLICABLE, or NOTSUPPORTED of notes. */
MAY_YIELD static int
row_fetch_coded(struct pipe_run *run, int why)
{
	struct obj_coded coded = {.hdl = run->hdl,
				  .oid = run->in->hdr.oid,
				  .epoch = run->epoch,
				  .dkey = &run->row.dkey,
				  .nr = run->row.nr,
				  .iods = run->row.iods};
	uint64_t        *rooms = malloc(coded.nr * sizeof(*rooms));
	daos_epoch_t     newest;
	int              rc;

	if (rooms == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < coded.nr; i++)
		rooms[i] = run->values[i].iov_buf_len;
	rc = why == -DER_NOTAPPLICABLE ? obj_coded_fetch(&coded, rooms, run->buf, &newest)
				       : obj_chunks_fetch(&coded, rooms, run->buf);
	free(rooms);
	return rc;
}

/** Fetch what was asked for of run->row.dkey. */
MAY_YIELD static int
row_fetch(struct pipe_run *run)
{
	uint32_t     nr = run->row.nr;
	daos_iod_t  *iods = malloc((nr + 1) * sizeof(*iods));
	d_sg_list_t *sgls = malloc((nr + 1) * sizeof(*sgls));
	int          rc = iods == NULL || sgls == NULL ? -DER_NOMEM : 0;

	if (rc == 0 && nr > 0)
		rc = vos_fetch_sizes(run->vos, run->in->hdr.oid, run->epoch, 0, &run->row.dkey, nr, run->row.iods, run->sizes);
	if (rc == 0)
		rc = row_room(run, sgls);
	if (rc == 0 && nr > 0) {
		memcpy(iods, run->row.iods, nr * sizeof(*iods));
		for (uint32_t i = 0; i < nr; i++)
			iods[i].iod_size = run->sizes[i];
		rc = vos_obj_fetch(run->vos, run->in->hdr.oid, run->epoch, 0, &run->row.dkey, nr, iods, sgls);
	}
	if (rc == -DER_NOTAPPLICABLE || (rc == -DER_NOTSUPPORTED && obj_is_ec(run->in->hdr.oid.id_pub)))
		rc = row_fetch_coded(run, rc);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) /* a fetch says where data end; holes count here */
		run->values[i].iov_len = run->sizes[i] * records_of(&run->row.iods[i]);
	free(iods);
	free(sgls);
	return rc;
}

/** Put the row into the answer. False: it doesn't fit. */
static bool
row_answer(struct pipe_run *run)
{
	uint64_t bytes = 0, room = MIN_OF(run->in->data_room, (uint64_t)OBJ_ENUM_BYTES_MAX);
	uint32_t nr = run->row.nr;

	for (uint32_t i = 0; i < nr; i++)
		bytes += run->values[i].iov_len;
	D_ASSERT(run->data_bytes <= room);
	if (bytes > room - run->data_bytes) {
		run->keys.need = bytes;
		return false;
	}
	if (!obj_kds_add(&run->keys, run->row.dkey.iov_buf, run->row.dkey.iov_len))
		return false;
	for (uint32_t i = 0; i < nr; i++) {
		if (run->values[i].iov_len > 0)
			memcpy(run->data + run->data_bytes, run->values[i].iov_buf, run->values[i].iov_len);
		run->data_bytes += run->values[i].iov_len;
		run->rec_sizes[(run->keys.nr - 1) * nr + i] = run->sizes[i];
	}
	return true;
}

static bool
run_sums(const struct pipe_run *run)
{
	return run->in->pipe.filter_nr > run->in->pipe.cond_nr;
}

/** Returns ENUM_FULL's kind of end: TRUNC, the row is not in the answer. */
MAY_YIELD static int
row_take(struct pipe_run *run)
{
	uint32_t try_nr = 0;
	int      rc;

	do
		rc = row_fetch(run);
	while (UNLIKELY(rc < 0) &&
	       (rc = obj_call_repair(run->call, &run->row.dkey, &run->in->iods, &try_nr, rc)) == OBJ_CALL_REPEAT);
	if (rc != 0)
		return rc;
	run->scanned++;
	if (!obj_pipe_matches(&run->in->pipe, &run->row))
		return 0;
	if (run_sums(run)) {
		obj_pipe_sums_add(&run->in->pipe, &run->row, run->sums);
		if (run->in->nr == 0 || run->keys.nr > 0)
			return 0; /* one example is enough */
	}
	return row_answer(run) ? 0 : -DER_TRUNC;
}

/* ---- all of them ---- */

static int
dkey_copy(const struct vos_iter_entry *ent, void *arg)
{
	struct pipe_run *run = arg;
	void            *buf = realloc(run->dkey_buf, ent->key.iov_len + 1);

	if (buf == NULL)
		return -DER_NOMEM;
	*(char *)mempcpy(buf, ent->key.iov_buf, ent->key.iov_len) = '\0'; /* with the NUL, it is the next possible key */
	run->dkey_buf = buf;
	d_iov_set(&run->row.dkey, buf, ent->key.iov_len);
	return 1;
}

static bool
run_is_over(const struct pipe_run *run, const daos_anchor_t *anchor)
{
	return anchor->da_type == DAOS_ANCHOR_TYPE_EOF || run->scanned >= OBJ_PIPE_SCAN_MAX ||
	       (!run_sums(run) && run->keys.nr >= run->in->nr);
}

/** The constant of a condition "dkey @op constant"; empty if the pipeline has no such condition. */
static daos_key_t
dkey_bound_of(const struct obj_pipe *pipe, enum obj_pipe_op op)
{
	const struct obj_pipe_part *p = pipe->parts;

	for (uint32_t i = 0; i < pipe->cond_nr; p += pipe->filters[i++]) {
		if (pipe->filters[i] != 3 || p[0].op != op)
			continue;
		if (p[1].op == OBJ_PIPE_DKEY && p[1].type == OBJ_PIPE_BINARY && p[1].off == 0 && p[1].len == 0 &&
		    p[2].op == OBJ_PIPE_CONST && p[2].type == OBJ_PIPE_BINARY && p[2].const_nr == 1)
			return p[2].consts[0];
	}
	return (daos_key_t){0};
}

static bool
key_is_less(const daos_key_t *a, const daos_key_t *b)
{
	int order = memcmp(a->iov_buf, b->iov_buf, MIN_OF(a->iov_len, b->iov_len));

	return order < 0 || (order == 0 && a->iov_len < b->iov_len);
}

static bool
run_takes_gaps(const struct pipe_run *run)
{
	return (run->in->hdr.settled & OBJ_TAKES_GAPS) != 0;
}

/** As row_take(), but a dkey outside the bounds is not fetched. The upper bound ends a lexical list. */
MAY_YIELD static int
row_take_in_bounds(struct pipe_run *run, daos_anchor_t *anchor)
{
	bool is_below = run->from.iov_len > 0 && key_is_less(&run->row.dkey, &run->from);
	bool is_above = run->until.iov_len > 0 && !key_is_less(&run->row.dkey, &run->until);

	if (!is_below && !is_above) {
		int rc = row_take(run);

		if (!run_takes_gaps(run) || (rc != -DER_IO && rc != -DER_CSUM))
			return rc;
	}
	run->scanned++;
	if (is_above && daos_is_dkey_lexical(run->in->hdr.oid.id_pub))
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return 0;
}

/**
 * Finds the next dkey. A lexical list goes on from the whole previous dkey, because an anchor would have to search among all
 * long keys that begin alike.
 */
MAY_YIELD static int
row_next(struct pipe_run *run, daos_anchor_t *anchor)
{
	struct vos_iter_param param = {
		.cont = run->vos, .oid = run->in->hdr.oid, .epoch = run->epoch, .takes_gaps = run_takes_gaps(run)};
	daos_key_t            from = run->from;
	size_t                len = run->row.dkey.iov_len;
	char                  previous[OBJ_PIPE_SEEK_BYTES];

	if (len > 0 && len < sizeof(previous) && daos_is_dkey_lexical(param.oid.id_pub)) {
		d_iov_set(&from, memcpy(previous, run->dkey_buf, len + 1), len + 1);
		anchor->da_type = DAOS_ANCHOR_TYPE_ZERO;
	}
	run->row.dkey = (daos_key_t){0};
	return vos_iterate_from(&param, &from, anchor, dkey_copy, run);
}

MAY_YIELD static int
run_all(struct pipe_run *run, daos_anchor_t *anchor)
{
	int rc = 0;

	run->from = dkey_bound_of(&run->in->pipe, OBJ_PIPE_GE);
	run->until = dkey_bound_of(&run->in->pipe, OBJ_PIPE_LT);
	while (rc == 0 && !run_is_over(run, anchor)) {
		daos_anchor_t before = *anchor;

		rc = row_next(run, anchor);
		if (rc == 0 && run->row.dkey.iov_len > 0)
			rc = row_take_in_bounds(run, anchor);
		if (rc == -DER_TRUNC)
			*anchor = before;
	}
	return rc;
}

static int
check_pipe(const struct obj_pipe_in *in)
{
	bool sums = in->pipe.filter_nr > in->pipe.cond_nr;
	int  rc = obj_pipe_check(&in->pipe);

	if (rc == 0 && ((in->nr == 0 && !sums) || in->nr > OBJ_ENUM_NR_MAX))
		rc = -DER_INVAL;
	if (rc == 0 && in->iods.nr > 0)
		rc = obj_iods_check(in->hdr.oid.id_pub, OBJ_IO_FETCH, 0, in->iods.nr, in->iods.v);
	if (rc == 0 && in->dkey.iov_len > 0)
		rc = obj_dkey_check(in->hdr.oid.id_pub, &in->dkey);
	return rc;
}

MAY_YIELD int
obj_pipe_run(struct obj_call *call, const struct obj_pipe_in *in, struct obj_pipe_out *out)
{
	struct pipe_run run = {.in = in, .call = call, .hdl = call->hdl, .vos = obj_call_vos(call), .epoch = call->epoch};
	int             rc = check_pipe(in);

	if (rc == 0)
		rc = run_prepare(&run, call->rpc);
	out->anchor = in->anchor;
	if (rc == 0 && in->dkey.iov_len > 0) {
		run.row.dkey = in->dkey;
		rc = row_take(&run);
		out->anchor.da_type = DAOS_ANCHOR_TYPE_EOF;
	} else if (rc == 0) {
		rc = run_all(&run, &out->anchor);
	}
	if (rc == -DER_TRUNC) {
		out->need = run.keys.need;
		rc = run.keys.nr == 0 ? -DER_KEY2BIG : 0;
	}
	if (rc == 0) {
		out->kds = (struct obj_kds){.nr = run.keys.nr, .v = run.keys.kds};
		d_iov_set(&out->keys, run.keys.buf, run.keys.used);
		out->sizes = (struct crt_u64_array){.nr = run.keys.nr * in->iods.nr, .v = run.rec_sizes};
		d_iov_set(&out->data, run.data, run.data_bytes);
		out->scanned = run.scanned;
		out->sums.nr = 2 * (in->pipe.filter_nr - in->pipe.cond_nr);
		out->sums.v = crt_req_alloc(call->rpc, out->sums.nr * sizeof(uint64_t) + 1);
		if (out->sums.v != NULL)
			memcpy(out->sums.v, run.sums, out->sums.nr * sizeof(uint64_t));
		else
			rc = -DER_NOMEM;
	}
	run_free(&run);
	return rc;
}

MAY_YIELD static int
do_pipe(struct obj_call *call, const void *in)
{
	return obj_pipe_run(call, in, call->rpc->cr_output);
}

MAY_YIELD void
ds_obj_pipe_hdlr(crt_rpc_t *rpc)
{
	struct obj_call call;
	int             rc;

	rc = obj_call_begin(&call, rpc, OBJ_READS);
	if (rc == 0)
		rc = obj_call_look(&call, do_pipe);
	obj_call_end(&call, rc);
}
