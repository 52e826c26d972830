/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The size of an array: finding it, with or without the newest epoch, and setting it.
 *
 * Setting it to n takes these steps. Each leaves a prefix of the old array that has at least n cells, so any of them may fail.
 *   1. List the dkeys of the *far* chunks, which begin at n or beyond.
 *   2. If cell n - 1 is a hole, write it as zeroes, because nothing else stores where the array ends.
 *   3. Punch the far chunks from the highest down, in atomic rounds. The last round also *cuts* the chunk of cell n - 1.
 * If an object has only far chunks, one punch of that object replaces the list. That concerns the tail of a progressive array, and
 * an array without attributes that is set to 0. The spread mark always stays.
 * A concurrent writer may win or lose. A repetition after a crash is therefore like a pause, unless the last step was carried out.
 */
#define D_LOGFAC LOG_FAC_ARRAY
#include <stdlib.h>
#include "base/log.h"
#include "client/client_array.h"
#include "client/client_array_voucher.h"
#include "dc/dc_call.h"
#include "object/client/obj_client.h"
#include "object/client/obj_client_voucher.h"
#include "object/obj_rpc.h"

/* ---- finding it ---- */

struct size_find {
	uint64_t	 chunk_cells;
	uint64_t	*ret_size;
	client_part_cb_t done;
	void		*arg;
	uint64_t	 dkey;
	d_iov_t		 dkey_iov, akey_iov;
	daos_recx_t	 recx;
};

static void
size_found(void *arg, int rc)
{
	struct size_find find = *(struct size_find *)arg;

	free(arg);
	if (rc == -DER_NONEXIST ||
	    (rc == 0 && (find.dkey == ARRAY_DKEY_ATTR || find.recx.rx_nr == 0))) {
		*find.ret_size = 0;
		rc = 0;
	} else if (rc == 0) {
		*find.ret_size =
		    (find.dkey - 1) * find.chunk_cells + find.recx.rx_idx + find.recx.rx_nr;
	}
	find.done(find.arg, rc);
}

int
client_array_size_find(tse_task_t *parent, struct client_array *array, daos_handle_t th,
		       uint64_t *ret_size, daos_epoch_t *ret_epoch, client_part_cb_t done, void *arg)
{
	struct size_find    *find;
	daos_obj_query_key_t args;
	int		     rc;

	if (array->is_progressive)
		return array_end_find(parent, array, th, (struct array_wanted){.size = ret_size, .newest = ret_epoch}, done, arg);
	find = calloc(1, sizeof(*find));
	if (find == NULL)
		return -DER_NOMEM;
	D_ASSERT(done != NULL && ret_size != NULL);
	find->chunk_cells = array->chunk_cells;
	find->ret_size = ret_size;
	find->done = done;
	find->arg = arg;
	d_iov_set(&find->dkey_iov, &find->dkey, sizeof(find->dkey));
	client_array_akey(&find->akey_iov);
	args = (daos_obj_query_key_t){.oh = array->oh,
				      .th = th,
				      .dkey = &find->dkey_iov,
				      .akey = &find->akey_iov,
				      .recx = &find->recx,
				      .max_epoch = ret_epoch,
				      .flags = DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX};
	rc =
	    client_part_start(parent, dc_obj_query_key_task, &args, sizeof(args), size_found, find);
	if (rc != 0)
		free(find);
	return rc;
}

/* ---- get_size and stat ---- */

struct size_get {
	tse_task_t	    *task;  /* a reference */
	struct client_array *array; /* a reference */
	uint64_t	     size;
	daos_epoch_t	     epoch;
	daos_size_t	    *ret_size;
	daos_array_stbuf_t  *ret_stat; /* NULL: the size alone */
};

static void
size_get_end(void *arg, int rc)
{
	struct size_get *get = arg;
	tse_task_t	*task = get->task;

	if (rc == 0 && get->ret_size != NULL)
		*get->ret_size = get->size;
	if (rc == 0 && get->ret_stat != NULL)
		*get->ret_stat =
		    (daos_array_stbuf_t){.st_size = get->size, .st_max_epoch = get->epoch};
	client_array_put(get->array);
	free(get);
	tse_task_complete(task, rc);
	tse_task_decref(task);
}

static int
size_get_run(tse_task_t *task, daos_handle_t oh, daos_handle_t th, daos_size_t *ret_size,
	     daos_array_stbuf_t *ret_stat)
{
	struct size_get *get = calloc(1, sizeof(*get));
	int		 rc;

	if (get == NULL) {
		tse_task_complete(task, -DER_NOMEM);
		return -DER_NOMEM;
	}
	tse_task_addref(task);
	get->task = task;
	get->ret_size = ret_size;
	get->ret_stat = ret_stat;
	get->array = client_array_get(dc_task2client(task), oh);
	if (get->array == NULL)
		rc = -DER_NO_HDL;
	else if (ret_size == NULL && ret_stat == NULL)
		rc = -DER_INVAL;
	else
		rc = client_array_size_find(task, get->array, th, &get->size, ret_stat == NULL ? NULL : &get->epoch, size_get_end,
					    get);
	if (rc != 0)
		size_get_end(get, rc);
	return rc;
}

int
client_array_get_size(tse_task_t *task)
{
	daos_array_get_size_t *args = dc_task_get_args(task);

	return size_get_run(task, args->oh, args->th, args->size, NULL);
}

int
client_array_stat(tse_task_t *task)
{
	daos_array_stat_t *args = dc_task_get_args(task);

	return size_get_run(task, args->oh, args->th, NULL, args->stbuf);
}

/* ---- set_size ---- */

#define SIZE_SET_BATCH 64u                     /* dkeys of a list, and of a group in one round; a full target must record them */
#define ROUND_NR_MAX   (OBJ_TX_GRP_NR_MAX - 1) /* dkeys or groups of a round, beside the cut */

struct size_set {
	tse_task_t	    *task;  /* a reference */
	struct client_array *array; /* a reference */
	daos_handle_t        th;    /* of the caller, or of the present step */
	bool                 owns_th;
	client_part_cb_t     in_tx, after_tx;
	daos_handle_t        oh;        /* of the object that holds cell size - 1 */
	daos_handle_t        far_oh;    /* of the object that holds the far chunks */
	uint32_t             grp_nr;    /* of that object */
	bool                 is_spread; /* of a progressive array */
	uint64_t	     size;
	uint64_t	     chunk_cells;
	uint64_t	     last_dkey;	  /* of cell size - 1; 0 when size is 0 */
	bool                 last_exists; /* that chunk may have records */

	struct array_size_vouchers *vouchers; /* or NULL */
	struct dc_voucher          *voucher;  /* of the present step, or NULL */

	/* The remaining steps. */
	bool      needs_cell, needs_object_punch, needs_cut;
	uint64_t *far; /* dkeys, ascending once they are all listed */
	size_t    far_nr, far_room;

	/* The present round. */
	size_t      round_nr; /* of the highest far dkeys */
	bool        round_punches_object, round_cuts;
	daos_key_t *round_iovs;

	bool   is_full; /* cell size - 1 has found no space */
	size_t kept_nr; /* of the lowest far dkeys, which then hold the array's end until it has */

	daos_anchor_t	     anchor;
	uint32_t	     nr;
	daos_key_desc_t      kds[SIZE_SET_BATCH];
	uint64_t	     dkey;
	d_iov_t		     dkey_iov, iov;
	d_sg_list_t	     sgl;
	daos_iod_t	     iod;
	daos_recx_t	     recx;
	void		    *zeroes; /* one cell */
};

static void
size_set_end(void *arg, int rc)
{
	struct size_set *set = arg;
	tse_task_t	*task = set->task;

	D_ASSERT(!set->owns_th);
	client_array_put(set->array);
	free(set->far);
	free(set->round_iovs);
	free(set->zeroes);
	free(set);
	tse_task_complete(task, rc);
	tse_task_decref(task);
}

/** Starts a part, unless @rc is an error. @done gets the result in either case, so @set may be gone afterwards. */
static void
size_set_call(struct size_set *set, int rc, tse_task_func_t func, const void *args, size_t args_bytes, client_part_cb_t done)
{
	if (rc == 0)
		rc = client_part_start_with(set->task, func, args, args_bytes, set->owns_th ? NULL : set->voucher, done, set);
	if (rc != 0)
		done(set, rc);
}

/** An operation on records of the last chunk. An update with @cell_bytes 0 punches them. */
static void
size_set_rw(struct size_set *set, int rc, tse_task_func_t func, daos_recx_t recx, uint64_t cell_bytes, client_part_cb_t done)
{
	bool          punches = func == dc_obj_update_task && cell_bytes == 0;
	daos_obj_rw_t args = {.th = set->th,
			      .oh = set->oh,
			      .dkey = &set->dkey_iov,
			      .nr = 1,
			      .iods = &set->iod,
			      .sgls = punches ? NULL : &set->sgl};

	D_ASSERT(set->last_dkey != ARRAY_DKEY_ATTR && recx.rx_nr > 0 && recx.rx_idx + recx.rx_nr <= set->chunk_cells);
	set->dkey = set->last_dkey;
	set->recx = recx;
	set->iod = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_size = cell_bytes, .iod_nr = 1, .iod_recxs = &set->recx};
	client_array_akey(&set->iod.iod_name);
	d_iov_set(&set->iov, set->zeroes, set->array->cell_bytes);
	size_set_call(set, rc, func, &args, sizeof(args), done);
}

/* ---- set_size: a step as a transaction ---- */

static void step_begin(struct size_set *set, bool needs_tx, client_part_cb_t in_tx, client_part_cb_t after_tx);

static void
step_committed(void *arg, int rc)
{
	struct size_set *set = arg;

	if (daos_handle_is_valid(set->th))
		(void)!dc_hdl_delete(set->array->cl, set->th, DAOS_HTYPE_TX);
	set->th = DAOS_TX_NONE;
	set->owns_th = false;
	if (rc == -DER_TX_RESTART)
		step_begin(set, true, set->in_tx, set->after_tx);
	else
		set->after_tx(set, rc);
}

static void
step_end(void *arg, int rc)
{
	struct size_set *set = arg;
	daos_tx_commit_t args = {.th = set->th};

	if (set->owns_th && rc == 0)
		dc_tx_set_voucher(set->array->cl, set->th, set->voucher);
	if (set->owns_th)
		size_set_call(set, rc, dc_tx_commit_task, &args, sizeof(args), step_committed);
	else
		set->after_tx(set, rc);
}

/** @in_tx makes its calls with set->th, and ends with step_end(). A transaction of the caller serves for all steps. */
static void
step_begin(struct size_set *set, bool needs_tx, client_part_cb_t in_tx, client_part_cb_t after_tx)
{
	daos_tx_open_t args = {.coh = set->array->coh, .th = &set->th};

	set->in_tx = in_tx;
	set->after_tx = after_tx;
	set->owns_th = needs_tx && daos_handle_is_inval(set->th);
	if (set->owns_th)
		size_set_call(set, 0, dc_tx_open_task, &args, sizeof(args), in_tx);
	else
		in_tx(set, 0);
}

/* ---- set_size: the rounds of punches ---- */

static void cell_write(struct size_set *set);
static void size_set_next(struct size_set *set);

static void
round_ended(void *arg, int rc)
{
	struct size_set *set = arg;

	if (rc != 0) {
		size_set_end(set, rc);
		return;
	}
	set->far_nr -= set->round_nr;
	set->needs_object_punch &= !set->round_punches_object;
	set->needs_cut &= !set->round_cuts;
	size_set_next(set);
}

static void
round_cut(void *arg, int rc)
{
	struct size_set *set = arg;
	uint64_t         keep = set->size % set->chunk_cells;
	daos_obj_punch_t args = {.th = set->th, .oh = set->oh, .dkey = &set->dkey_iov};

	if (!set->round_cuts) {
		step_end(set, rc);
	} else if (set->size > 0) {
		size_set_rw(set, rc, dc_obj_update_task, (daos_recx_t){keep, set->chunk_cells - keep}, 0, step_end);
	} else { /* A head keeps its spread mark. */
		set->dkey = 1;
		size_set_call(set, rc, dc_obj_punch_dkeys_task, &args, sizeof(args), step_end);
	}
}

static void
round_punch(void *arg, int rc)
{
	struct size_set *set = arg;
	daos_obj_punch_t args = {.th = set->th, .oh = set->far_oh};

	for (; args.akey_nr < set->round_nr; args.akey_nr++)
		d_iov_set(&set->round_iovs[args.akey_nr], &set->far[set->far_nr - 1 - args.akey_nr], sizeof(uint64_t));
	args.dkey = set->round_nr > 0 ? set->round_iovs : NULL;
	if (set->round_nr > 0)
		size_set_call(set, rc, dc_obj_punch_dkeys_task, &args, sizeof(args), round_cut);
	else if (set->round_punches_object)
		size_set_call(set, rc, dc_obj_punch_task, &args, sizeof(args), round_cut);
	else
		round_cut(set, rc);
}

/** An object with too many groups for a transaction has lost its chunks in earlier rounds. A lone request is atomic by itself. */
static void
round_begin(struct size_set *set)
{
	size_t nr_max = MIN_OF((size_t)SIZE_SET_BATCH * set->grp_nr, (size_t)ROUND_NR_MAX);
	bool   is_too_wide, spans_groups, is_last;

	set->round_nr = MIN_OF(set->far_nr - (set->needs_cell ? set->kept_nr : 0), nr_max);
	set->round_punches_object = set->needs_object_punch && set->far_nr == 0;
	is_too_wide = set->round_punches_object && set->grp_nr > ROUND_NR_MAX;
	set->round_cuts = set->needs_cut && !set->needs_cell && !is_too_wide && set->round_nr == set->far_nr &&
			  set->round_punches_object == set->needs_object_punch;
	if (set->round_cuts)
		spans_groups = set->round_nr > 0 || set->round_punches_object;
	else
		spans_groups = set->grp_nr > 1 && (set->round_nr > 1 || set->round_punches_object);
	is_last = !set->needs_cell && set->round_nr == set->far_nr && set->round_punches_object == set->needs_object_punch &&
		  set->round_cuts == set->needs_cut;
	set->voucher = is_last && set->vouchers != NULL ? &set->vouchers->last : NULL;
	step_begin(set, spans_groups && !is_too_wide, round_punch, round_ended);
}

static void
size_set_next(struct size_set *set)
{
	if (set->needs_cell && (!set->is_full || set->far_nr == set->kept_nr))
		cell_write(set);
	else if (set->far_nr > 0 || set->needs_object_punch || set->needs_cut)
		round_begin(set);
	else
		size_set_end(set, 0);
}

/* ---- set_size: the list ---- */

static int
dkey_cmp(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static void cell_look(void *arg, int rc);
static void space_find(void *arg, int rc);
static void list_ask(struct size_set *set);

static void
list_end(struct size_set *set, int rc)
{
	if (rc == 0 && set->far_nr > 0) {
		qsort(set->far, set->far_nr, sizeof(*set->far), dkey_cmp);
		set->round_iovs = calloc(MIN_OF(set->far_nr, (size_t)ROUND_NR_MAX), sizeof(*set->round_iovs));
		rc = set->round_iovs == NULL ? -DER_NOMEM : 0;
	}
	if (set->is_full) {
		space_find(set, rc);
		return;
	}
	if (set->needs_object_punch && (rc == -DER_IO || rc == -DER_DATA_LOSS)) { /* Only that punch ends a loss of keys. */
		set->far_nr = 0;
		rc = 0;
	}
	cell_look(set, rc);
}

static void
list_answered(void *arg, int rc)
{
	struct size_set *set = arg;
	const uint64_t  *keys = set->iov.iov_buf;

	D_ASSERT(rc != 0 || set->nr <= SIZE_SET_BATCH);
	for (uint32_t i = 0; rc == 0 && i < set->nr; i++) {
		if (set->kds[i].kd_key_len != sizeof(uint64_t))
			rc = -DER_DF_INVAL; /* integer keys have one length */
		else if (keys[i] > set->last_dkey)
			set->far[set->far_nr++] = keys[i];
		else if (keys[i] == set->last_dkey && set->size > 0)
			set->last_exists = true;
	}
	if (rc == 0 && !daos_anchor_is_eof(&set->anchor))
		list_ask(set);
	else
		list_end(set, rc);
}

/** The next batch arrives behind the far dkeys so far. */
static void
list_ask(struct size_set *set)
{
	daos_obj_list_t args = {
		.oh = set->far_oh, .th = set->th, .nr = &set->nr, .kds = set->kds, .sgl = &set->sgl, .dkey_anchor = &set->anchor};

	if (set->far_nr + SIZE_SET_BATCH > set->far_room) {
		size_t    room = 2 * set->far_room + SIZE_SET_BATCH;
		uint64_t *far = realloc(set->far, room * sizeof(*far));

		if (far == NULL) {
			size_set_end(set, -DER_NOMEM);
			return;
		}
		set->far = far;
		set->far_room = room;
	}
	set->nr = SIZE_SET_BATCH;
	d_iov_set(&set->iov, set->far + set->far_nr, SIZE_SET_BATCH * sizeof(*set->far));
	size_set_call(set, 0, client_obj_list_dkey, &args, sizeof(args), list_answered);
}

/* ---- set_size: the last cell ---- */

/** Goes through the lowest far chunks until one has data, because a dkey may hold only receipts. The others can free space. */
static void
space_find(void *arg, int rc)
{
	struct size_set     *set = arg;
	daos_obj_query_key_t args = {.oh = set->far_oh,
				     .th = set->th,
				     .dkey = &set->dkey_iov,
				     .akey = &set->iod.iod_name,
				     .recx = &set->recx,
				     .flags = DAOS_GET_MAX | DAOS_GET_RECX};

	if (rc != 0 || set->kept_nr == set->far_nr) {
		size_set_end(set, rc ?: -DER_NOSPACE);
	} else if (set->kept_nr > 0 && set->recx.rx_nr > 0) {
		size_set_next(set);
	} else {
		set->dkey = set->far[set->kept_nr++];
		size_set_call(set, 0, dc_obj_query_key_task, &args, sizeof(args), space_find);
	}
}

static void
cell_stored(void *arg, int rc)
{
	struct size_set *set = arg;

	if (rc == 0) {
		set->needs_cell = false;
		size_set_next(set);
	} else if (rc != -DER_NOSPACE || set->is_full) {
		size_set_end(set, rc);
	} else {
		set->is_full = true;
		if (set->needs_object_punch && set->far == NULL)
			list_ask(set);
		else
			space_find(set, 0);
	}
}

static void
cell_call(struct size_set *set, int rc, tse_task_func_t func, client_part_cb_t done)
{
	size_set_rw(set, rc, func, (daos_recx_t){(set->size - 1) % set->chunk_cells, 1},
		    func == dc_obj_fetch_task ? DAOS_REC_ANY : set->array->cell_bytes, done);
}

/** A leader that has lost keys of the chunk can test no condition. That must not prevent a truncation. */
static void
cell_tested(void *arg, int rc)
{
	if (rc == -DER_IO)
		cell_call(arg, 0, dc_obj_update_task, cell_stored);
	else
		cell_stored(arg, rc);
}

static void
hole_seen(void *arg, int rc)
{
	struct size_set *set = arg;

	if (rc == 0 && set->iod.iod_size == 0) {
		cell_call(set, 0, dc_obj_update_task, step_end);
		return;
	}
	memset(set->zeroes, 0, set->array->cell_bytes);
	step_end(set, rc);
}

static void
hole_look(void *arg, int rc)
{
	cell_call(arg, rc, dc_obj_fetch_task, hole_seen);
}

/** EXIST: the chunk has data at or behind the cell. If the list lacked the chunk, a concurrent writer has won. */
static void
cell_appended(void *arg, int rc)
{
	struct size_set *set = arg;

	if (rc == 0)
		set->needs_cut = false;
	if (set->voucher != NULL && (set->needs_cut || set->voucher == &set->vouchers->cell))
		set->voucher = NULL; /* Another way to write the cell does not spare the cut. */
	if (rc == -DER_EXIST && set->last_exists)
		step_begin(set, true, hole_look, cell_tested);
	else
		cell_tested(set, rc == -DER_EXIST ? 0 : rc);
}

/** Another client may write that cell meanwhile, and the zero must not replace it. */
static void
cell_write(struct size_set *set)
{
	if (set->vouchers != NULL)
		set->voucher = set->far_nr == 0 && !set->needs_object_punch ? &set->vouchers->last : &set->vouchers->cell;
	if (daos_handle_is_inval(set->th) && client_array_is_bytes(set->array))
		cell_call(set, 0, dc_obj_update_beyond_task, cell_appended);
	else
		cell_call(set, 0, dc_obj_update_task, cell_stored);
}

static void
cell_seen(void *arg, int rc)
{
	struct size_set *set = arg;

	set->needs_cell = set->iod.iod_size == 0;
	if (rc == 0)
		size_set_next(set);
	else
		size_set_end(set, rc);
}

/** Reads the last cell: sizes alone are answered for the chunk, whatever part of it is asked for. */
static void
cell_look(void *arg, int rc)
{
	struct size_set *set = arg;

	set->needs_cell = set->size > 0;
	set->needs_cut = set->last_exists && (set->size == 0 || set->size % set->chunk_cells != 0);
	if (set->vouchers != NULL && set->vouchers->cell.state == DC_VOUCHER_DONE)
		set->needs_cell = set->needs_cut = false;
	if (rc == 0 && set->needs_cell && (set->zeroes = calloc(1, set->array->cell_bytes)) == NULL)
		rc = -DER_NOMEM;
	if (rc != 0)
		size_set_end(set, rc);
	else if (set->needs_cell && set->last_exists)
		cell_call(set, 0, dc_obj_fetch_task, cell_seen);
	else
		size_set_next(set);
}

/* ---- set_size: the beginning ---- */

static void
far_find(void *arg, int rc)
{
	struct size_set *set = arg;

	if (rc == 0)
		rc = array_chunk_object(set->array, ARRAY_DKEY_MARK, &set->far_oh)
			     ?: dc_obj_grps(set->array->cl, set->far_oh, &set->grp_nr);
	if (rc != 0)
		size_set_end(set, rc);
	else if (set->needs_object_punch && (set->grp_nr <= ROUND_NR_MAX || daos_handle_is_valid(set->th)))
		cell_look(set, 0);
	else
		list_ask(set);
}

/** The array is progressive, and will end in its head. */
static void
mark_seen(void *arg, int rc)
{
	struct size_set *set = arg;

	set->last_exists = true;
	set->needs_object_punch = set->is_spread;
	if (set->is_spread)
		far_find(set, rc);
	else
		cell_look(set, rc);
}

static int
size_set_start(struct size_set *set)
{
	struct client_array *array = set->array;
	bool                 ends_in_head;
	int                  rc;

	set->chunk_cells = array->chunk_cells;
	set->last_dkey = set->size == 0 ? 0 : (set->size - 1) / set->chunk_cells + 1;
	set->is_spread = array->is_spread;
	set->needs_object_punch = set->size == 0 && daos_obj_id2type(array->oid) != DAOS_OT_ARRAY;
	set->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &set->iov};
	d_iov_set(&set->dkey_iov, &set->dkey, sizeof(set->dkey));
	ends_in_head = array->is_progressive && !array_is_in_tail(array, set->last_dkey);
	rc = array_chunk_object(array, set->last_dkey, &set->oh);
	if (rc != 0)
		return rc;
	if (ends_in_head && !set->is_spread)
		return array_end_find(set->task, array, set->th, (struct array_wanted){.is_spread = &set->is_spread}, mark_seen,
				      set);
	if (array->is_progressive && !set->is_spread)
		return array_mark_start(set->task, array, set->th, far_find, set);
	if (ends_in_head)
		mark_seen(set, 0);
	else
		far_find(set, 0);
	return 0;
}

static int
size_set_run(tse_task_t *task, struct array_size_vouchers *vouchers)
{
	daos_array_set_size_t *args = dc_task_get_args(task);
	struct size_set	      *set = calloc(1, sizeof(*set));
	int		       rc;

	if (set == NULL) {
		tse_task_complete(task, -DER_NOMEM);
		return -DER_NOMEM;
	}
	tse_task_addref(task);
	set->task = task;
	set->th = args->th;
	set->size = args->size;
	set->vouchers = vouchers;
	set->array = client_array_get(dc_task2client(task), args->oh);
	rc = set->array == NULL ? -DER_NO_HDL : size_set_start(set);
	if (rc != 0)
		size_set_end(set, rc);
	return rc;
}

int
client_array_set_size(tse_task_t *task)
{
	return size_set_run(task, NULL);
}

struct resize_args {
	daos_array_set_size_t       set; /* first, for size_set_run() */
	struct array_size_vouchers *vouchers;
};

static int
resize_task(tse_task_t *task)
{
	return size_set_run(task, ((struct resize_args *)dc_task_get_args(task))->vouchers);
}

int
client_array_resize(daos_handle_t oh, uint64_t size, struct array_size_vouchers *vouchers)
{
	struct resize_args args = {{.oh = oh, .th = DAOS_TX_NONE, .size = size}, vouchers};
	int                rc = client_run(resize_task, &args, sizeof(args), NULL);

	if (rc == 0 && vouchers != NULL) /* It may have needed no change. */
		vouchers->last.state = DC_VOUCHER_DONE;
	return rc;
}
