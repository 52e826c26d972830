/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reading, writing and punching cells: one object operation for each piece of the plan, all at
 * once. client_array.c has the theory.
 *
 * A read of an array of bytes asks for the extents that were found. When all was found nothing more
 * is to be done; else the array's size tells how much of what is missing lies beyond the end: that
 * memory stays as it was, holes before it are zeroed. The size is newer than the fetch, so what looks like a hole may have
 * been appended in between. A piece that found nothing behind such a gap is therefore fetched again.
 *
 * Before the first piece goes to the tail of a progressive array, a write stores the spread mark. A read or a punch looks for
 * the mark, and leaves the tail alone if there is none.
 */
#define D_LOGFAC LOG_FAC_ARRAY
#include <stdlib.h>
#include "base/log.h"
#include "client/client_array.h"
#include "client/client_array_voucher.h"
#include "object/client/obj_client.h"

#define FOUND_NR_MIN 8 /* room for the extents found, beside one an extent asked for */
#define SIZE_NR_MAX  16 /* queries of one read, while others keep truncating and filling the array */

enum array_io_kind { ARRAY_READ, ARRAY_WRITE, ARRAY_PUNCH };

struct array_io;

/** A piece under way. */
struct array_io_part {
	struct array_io	   *io;
	struct array_piece *piece;
	uint64_t	    dkey;
	d_iov_t		    dkey_iov;
	daos_iod_t	    iod;
	daos_iom_t	    iom;

	struct dc_voucher *voucher;
};

struct array_io {
	tse_task_t	     *task;  /* a reference */
	struct client_array  *array; /* a reference */
	daos_array_io_t	      args;
	enum array_io_kind    kind;
	struct array_plan     plan;
	struct array_io_part *parts;
	uint32_t	      pending_nr;
	int		      rc;
	bool		      holes; /* some cells were not found */
	bool                  uses_tail; /* the array is known to be spread */
	uint64_t	      size;
	uint32_t              size_nr; /* the queries for it so far */

	struct array_range_voucher *vouchers; /* the one of a dkey is at its remainder by voucher_nr */
	uint32_t                    voucher_nr;
};

/** From the first piece to the last: all pieces have a part, and somebody ends the operation. */
static void
array_io_check(const struct array_io *io)
{
	D_ASSERT(io->task != NULL && io->array != NULL && io->parts != NULL);
	D_ASSERT(io->pending_nr > 0 && io->pending_nr <= io->plan.piece_nr + 1);
}

static void
array_io_end(struct array_io *io, int rc)
{
	tse_task_t *task = io->task;

	D_ASSERT(io->pending_nr == 0);
	for (uint32_t i = 0; io->parts != NULL && i < io->plan.piece_nr; i++)
		free(io->parts[i].iom.iom_recxs);
	free(io->parts);
	array_plan_fini(&io->plan);
	client_array_put(io->array);
	free(io);
	tse_task_complete(task, rc);
	tse_task_decref(task);
}

static void
array_io_report(struct array_io *io, uint64_t beyond)
{
	D_ASSERT(io->kind == ARRAY_READ && beyond <= io->plan.cell_nr);
	io->args.iod->arr_nr_short_read = beyond;
	io->args.iod->arr_nr_read = io->plan.cell_nr - beyond;
}

static uint64_t
found_cells(const daos_iom_t *iom)
{
	uint64_t nr = 0;

	for (uint32_t i = 0; i < iom->iom_nr_out; i++)
		nr += iom->iom_recxs[i].rx_nr;
	return nr;
}

/** Returns the number of cells that had data. */
static uint64_t
array_io_zero_holes(struct array_io *io)
{
	uint64_t found = 0;

	for (uint32_t i = 0; i < io->plan.piece_nr; i++) {
		struct array_io_part *part = &io->parts[i];
		uint64_t              begin = (part->dkey - 1) * io->array->chunk_cells;

		found += found_cells(&part->iom);
		if (io->size > begin && found_cells(&part->iom) != part->piece->cell_nr)
			array_piece_zero_holes(&io->plan, part->piece, io->array->cell_bytes,
					       part->iom.iom_recxs, part->iom.iom_nr_out,
					       io->size - begin);
	}
	return found;
}

/** Returns where the cells of a piece end that lie before the array's end, but behind all that the fetch has found. Or 0. */
static uint64_t
array_io_gap_end(const struct array_io_part *part)
{
	uint64_t           begin = (part->dkey - 1) * part->io->array->chunk_cells, size = part->io->size, end = 0;
	const daos_recx_t *asked = array_piece_recxs(&part->io->plan, part->piece);

	for (uint32_t i = 0; i < part->piece->recx_nr; i++)
		if (begin + asked[i].rx_idx < size)
			end = MAX_OF(end, MIN_OF(size, begin + asked[i].rx_idx + asked[i].rx_nr));
	for (uint32_t i = 0; i < part->iom.iom_nr_out; i++)
		if (begin + part->iom.iom_recxs[i].rx_idx + part->iom.iom_recxs[i].rx_nr >= end)
			return 0;
	return end;
}

/** The last cell of an array always has data. So the array has changed again if a fetch has missed it. */
static bool
array_io_lacks_last_cell(const struct array_io *io)
{
	for (uint32_t i = 0; io->size > 0 && i < io->plan.piece_nr; i++)
		if (array_io_gap_end(&io->parts[i]) == io->size)
			return true;
	return false;
}

static int  array_io_part_start(struct array_io_part *part);
static void array_io_pending_drop(struct array_io *io);

static void
array_io_part_add(struct array_io *io, struct array_io_part *part)
{
	int rc;

	io->pending_nr++;
	rc = array_io_part_start(part);
	if (rc != 0) {
		io->pending_nr--;
		io->rc = rc;
	}
}

static void
array_io_size_found(void *arg, int rc)
{
	struct array_io *io = arg;

	io->rc = rc;
	io->pending_nr = 1;
	for (uint32_t i = 0; i < io->plan.piece_nr && io->rc == 0 && daos_handle_is_inval(io->args.th); i++) {
		if (array_io_gap_end(&io->parts[i]) == 0)
			continue;
		array_io_part_add(io, &io->parts[i]);
	}
	array_io_pending_drop(io);
}

static void
array_io_end_with_holes(struct array_io *io)
{
	uint64_t found = array_io_zero_holes(io);

	array_io_report(io, array_cells_beyond(io->args.iod->arr_rgs, io->args.iod->arr_nr, io->size));
	if (found < io->args.iod->arr_nr_read)
		io->array->hole_read_nr++;
	array_io_end(io, 0);
}

/** All pieces are done. */
static void
array_io_done(struct array_io *io)
{
	int rc = io->rc;

	if (rc != 0 || io->kind != ARRAY_READ || !client_array_is_bytes(io->array)) {
		array_io_end(io, rc);
		return;
	}
	if (!io->holes) {
		array_io_report(io, 0);
		array_io_end(io, 0);
		return;
	}
	if (io->size_nr > 0 && (io->size_nr == SIZE_NR_MAX || daos_handle_is_valid(io->args.th) || !array_io_lacks_last_cell(io))) {
		array_io_end_with_holes(io);
		return;
	}
	io->size_nr++;
	rc = client_array_size_find(io->task, io->array, io->args.th, &io->size, NULL, array_io_size_found, io);
	if (rc != 0)
		array_io_end(io, rc);
}

static void
array_io_pending_drop(struct array_io *io)
{
	array_io_check(io);
	if (--io->pending_nr == 0)
		array_io_done(io);
}

/** 0: looked at; 1: the piece was started again since there was no room for what was found. */
static int
array_io_look(struct array_io_part *part)
{
	struct array_io *io = part->io;
	daos_iom_t	*iom = &part->iom;
	daos_recx_t	*recxs;
	int		 rc;

	if (iom->iom_nr_out <= iom->iom_nr) {
		io->holes |= found_cells(iom) != part->piece->cell_nr;
		return 0;
	}
	recxs = realloc(iom->iom_recxs, (size_t)iom->iom_nr_out * 2 * sizeof(*recxs));
	if (recxs == NULL)
		return -DER_NOMEM;
	iom->iom_recxs = recxs;
	iom->iom_nr = iom->iom_nr_out * 2;
	rc = array_io_part_start(part);
	return rc == 0 ? 1 : rc;
}

static void
array_io_part_done(void *arg, int rc)
{
	struct array_io_part *part = arg;
	struct array_io	     *io = part->io;

	array_io_check(io);
	if (rc == 0 && io->kind == ARRAY_READ && client_array_is_bytes(io->array))
		rc = array_io_look(part);
	if (rc == 1)
		return;
	if (rc != 0 && io->rc == 0)
		io->rc = rc;
	array_io_pending_drop(io);
}

static int
array_io_part_start(struct array_io_part *part)
{
	struct array_io *io = part->io;
	daos_obj_rw_t	 args = {.th = io->args.th,
				 .dkey = &part->dkey_iov,
				 .nr = 1,
				 .iods = &part->iod,
				 .sgls = io->kind == ARRAY_PUNCH ? NULL : &part->piece->sgl};
	int              rc = array_chunk_object(io->array, part->piece->dkey, &args.oh);

	if (rc != 0)
		return rc;
	d_iov_set(&part->dkey_iov, &part->dkey, sizeof(part->dkey));
	client_array_akey(&part->iod.iod_name);
	part->iod.iod_type = DAOS_IOD_ARRAY;
	part->iod.iod_size = io->kind == ARRAY_PUNCH ? 0 : io->array->cell_bytes;
	part->iod.iod_nr = part->piece->recx_nr;
	part->iod.iod_recxs = array_piece_recxs(&io->plan, part->piece);
	if (part->iom.iom_recxs != NULL) {
		part->iom.iom_flags = DAOS_IOMF_DETAIL;
		part->iom.iom_nr_out = 0;
		args.ioms = &part->iom;
	}
	return client_part_start_with(io->task, io->kind == ARRAY_READ ? dc_obj_fetch_task : dc_obj_update_task, &args,
				      sizeof(args), part->voucher, array_io_part_done, part);
}

/** Room for the extents that a read of bytes finds. */
static int
array_io_part_init(struct array_io *io, uint32_t idx)
{
	struct array_io_part *part = &io->parts[idx];

	part->io = io;
	part->piece = &io->plan.pieces[idx];
	part->dkey = part->piece->dkey;
	if (io->kind != ARRAY_READ || !client_array_is_bytes(io->array))
		return 0;
	part->iom.iom_nr = part->piece->recx_nr + FOUND_NR_MIN;
	part->iom.iom_recxs = calloc(part->iom.iom_nr, sizeof(*part->iom.iom_recxs));
	return part->iom.iom_recxs == NULL ? -DER_NOMEM : 0;
}

static int
array_io_prepare(struct array_io *io)
{
	const daos_array_iod_t *iod = io->args.iod;
	int			rc;

	if (iod == NULL || (iod->arr_nr > 0 && iod->arr_rgs == NULL) ||
	    (io->kind != ARRAY_PUNCH && io->args.sgl == NULL))
		return -DER_INVAL;
	rc = array_plan_make(&io->plan, iod->arr_rgs, iod->arr_nr, io->array->chunk_cells,
			     io->array->cell_bytes, io->kind == ARRAY_PUNCH ? NULL : io->args.sgl);
	if (rc != 0)
		return rc;
	io->parts = calloc(io->plan.piece_nr + 1, sizeof(*io->parts));
	if (io->parts == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; rc == 0 && i < io->plan.piece_nr; i++)
		rc = array_io_part_init(io, i);
	return rc;
}

static bool
array_io_reaches_tail(const struct array_io *io)
{
	for (uint32_t i = 0; i < io->plan.piece_nr; i++)
		if (array_is_in_tail(io->array, io->plan.pieces[i].dkey))
			return true;
	return false;
}

/** Two pieces must not share a voucher, because the outcome of one would count for the other. */
static bool
array_io_fits_vouchers(const struct array_io *io)
{
	const struct array_piece *pieces = io->plan.pieces;

	for (uint32_t i = 1; i < io->plan.piece_nr; i++)
		if (pieces[i].dkey <= pieces[i - 1].dkey || pieces[i].dkey - pieces[0].dkey >= io->voucher_nr)
			return false;
	return true;
}

/** Gives @part its voucher. False: that shows that an earlier run has carried the piece out. */
static bool
array_io_voucher_take(const struct array_io *io, struct array_io_part *part)
{
	struct array_range_voucher *range = &io->vouchers[part->dkey % io->voucher_nr];
	const daos_recx_t          *recxs = array_piece_recxs(&io->plan, part->piece), *last = &recxs[part->piece->recx_nr - 1];
	uint64_t                    begin = (part->dkey - 1) * io->array->chunk_cells;
	uint64_t                    from = begin + recxs->rx_idx, to = begin + last->rx_idx + last->rx_nr;

	if (range->voucher.state == DC_VOUCHER_DONE && range->from <= from && to <= range->to)
		return false;
	range->voucher.state = DC_VOUCHER_BLANK;
	range->from = from;
	range->to = to;
	part->voucher = &range->voucher;
	return true;
}

/** Starts all pieces, unless @rc says that the request for the spread mark has failed. */
static void
array_io_start(void *arg, int rc)
{
	struct array_io *io = arg;

	io->rc = rc;
	io->pending_nr = 1; /* until all pieces are started */
	for (uint32_t i = 0; i < io->plan.piece_nr && io->rc == 0; i++) {
		if (!io->uses_tail && array_is_in_tail(io->array, io->parts[i].dkey)) {
			D_ASSERT(io->kind != ARRAY_WRITE);
			io->holes = true;
			continue;
		}
		if (io->voucher_nr == 0 || array_io_voucher_take(io, &io->parts[i]))
			array_io_part_add(io, &io->parts[i]);
	}
	array_io_pending_drop(io);
}

static int
array_io_run(tse_task_t *task, enum array_io_kind kind, struct array_range_voucher *vouchers, uint32_t voucher_nr)
{
	daos_array_io_t *args = dc_task_get_args(task);
	struct array_io *io;
	int		 rc;

	io = calloc(1, sizeof(*io));
	if (io == NULL) {
		tse_task_complete(task, -DER_NOMEM);
		return -DER_NOMEM;
	}
	tse_task_addref(task);
	io->task = task;
	io->args = *args;
	io->kind = kind;
	io->array = client_array_get(dc_task2client(task), args->oh);
	rc = io->array == NULL ? -DER_NO_HDL : array_io_prepare(io);
	if (rc != 0) {
		array_io_end(io, rc);
		return rc;
	}
	io->vouchers = vouchers;
	io->voucher_nr = voucher_nr;
	if (voucher_nr > 0 && !array_io_fits_vouchers(io))
		io->voucher_nr = 0;
	io->uses_tail = io->array->is_spread;
	if (io->uses_tail || !array_io_reaches_tail(io)) {
		array_io_start(io, 0);
		return 0;
	}
	io->uses_tail = kind == ARRAY_WRITE;
	if (kind == ARRAY_WRITE)
		rc = array_mark_start(task, io->array, args->th, array_io_start, io);
	else
		rc = array_end_find(task, io->array, args->th, (struct array_wanted){.is_spread = &io->uses_tail}, array_io_start,
				    io);
	if (rc != 0)
		array_io_end(io, rc);
	return rc;
}

int
client_array_read(tse_task_t *task)
{
	return array_io_run(task, ARRAY_READ, NULL, 0);
}

int
client_array_write(tse_task_t *task)
{
	return array_io_run(task, ARRAY_WRITE, NULL, 0);
}

int
client_array_punch(tse_task_t *task)
{
	return array_io_run(task, ARRAY_PUNCH, NULL, 0);
}

struct change_args {
	daos_array_io_t             io; /* first, for array_io_run() */
	struct array_range_voucher *vouchers;
	uint32_t                    voucher_nr;
};

static int
change_task(tse_task_t *task)
{
	const struct change_args *args = dc_task_get_args(task);

	return array_io_run(task, args->io.sgl == NULL ? ARRAY_PUNCH : ARRAY_WRITE, args->vouchers, args->voucher_nr);
}

int
client_array_change(daos_handle_t oh, daos_array_iod_t *iod, d_sg_list_t *sgl, struct array_range_voucher *vouchers, uint32_t nr)
{
	struct change_args args = {{.oh = oh, .th = DAOS_TX_NONE, .iod = iod, .sgl = sgl}, vouchers, nr};

	return client_run(change_task, &args, sizeof(args), NULL);
}

int
client_array_hole_read_nr(daos_handle_t oh, uint64_t *ret_nr)
{
	struct client_array *array = client_array_get(client_current(), oh);

	if (array == NULL)
		return -DER_NO_HDL;
	*ret_nr = array->hole_read_nr;
	client_array_put(array);
	return 0;
}
