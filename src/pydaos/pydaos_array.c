/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Arrays of numbers. */
#include "pydaos/pydaos_native.h"

#include <unistd.h>
#include "client/client_array.h"
#include "platform/platform.h"

#define CHUNK_BYTES       (1u << 20)
#define PAUSE_US_MIN      100u
#define PAUSE_US_MAX      20000u
#define TRIES_UNTIL_CLAIM 3u
#define NO_PIECE          UINT64_MAX /* the transaction stores only a mark */
#define END_AKEY          "end"

/** Bytes of a number, by its letter in Python's module array. */
static daos_size_t
cell_bytes(uint32_t cell)
{
	switch (cell) {
	case 'b':
	case 'B':
		return 1;
	case 'h':
	case 'H':
		return 2;
	case 'i':
	case 'I':
	case 'f':
		return 4;
	case 'q':
	case 'Q':
	case 'd':
		return 8;
	default:
		return 0;
	}
}

int
pydaos_array_open(const struct pydaos_cont *c, const struct pydaos_entry *entry, uint64_t *ret_oh)
{
	daos_size_t   bytes = cell_bytes(entry->cell);
	daos_handle_t oh = {0};
	int           rc = -DER_INVAL;

	if (bytes != 0)
		rc = daos_array_open_with_attr(c->coh, entry->oid, DAOS_TX_NONE, DAOS_OO_RW, bytes, CHUNK_BYTES / bytes, &oh, NULL);
	*ret_oh = oh.cookie;
	return rc;
}

int
pydaos_array_close(uint64_t oh)
{
	return daos_array_close((daos_handle_t){oh}, NULL);
}

int
pydaos_array_size(uint64_t oh, uint64_t *ret_cells)
{
	return daos_array_get_size((daos_handle_t){oh}, DAOS_TX_NONE, ret_cells, NULL);
}

static int
transfer_ranges(uint64_t oh, uint64_t range_nr, daos_range_t *ranges, void *buf, uint64_t bytes,
		int (*fn)(daos_handle_t, daos_handle_t, daos_array_iod_t *, d_sg_list_t *, daos_event_t *))
{
	daos_array_iod_t iod = {.arr_nr = range_nr, .arr_rgs = ranges};
	d_iov_t          iov;
	d_sg_list_t      sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, buf, bytes);
	return bytes == 0 ? 0 : fn((daos_handle_t){oh}, DAOS_TX_NONE, &iod, &sgl, NULL);
}

int
pydaos_array_read(uint64_t oh, uint64_t range_nr, daos_range_t *ranges, void *buf, uint64_t bytes)
{
	return transfer_ranges(oh, range_nr, ranges, buf, bytes, daos_array_read);
}

int
pydaos_array_write(uint64_t oh, uint64_t range_nr, daos_range_t *ranges, const void *buf, uint64_t bytes)
{
	return transfer_ranges(oh, range_nr, ranges, (void *)buf, bytes, daos_array_write);
}

/* ---- moving the end: README.md explains it ---- */

struct end_move {
	daos_handle_t oh;
	int (*change)(struct end_move *move, daos_handle_t th, uint64_t size);
	struct pydaos_append *append;
	d_iov_t               piece;
	uint64_t              cell_bytes;
	uint64_t              piece_first; /* the cell at which the piece is stored */
	uint64_t              mark;        /* the stored one, or 0; change() replaces it */
	uint64_t              awaited_mark, awaited_ns;
	uint32_t              lost_nr; /* commits that another append has overtaken */
};

/** The size is read outside @th, so that writes to the rows do not restart it, and it does not span all groups. */
static int
end_move_try(struct end_move *move, daos_handle_t obj, daos_handle_t th)
{
	uint64_t    dkey_nr = ARRAY_DKEY_ATTR, size = 0;
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_t     dkey, value;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &value};
	int         rc;

	move->mark = 0;
	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	d_iov_set(&iod.iod_name, END_AKEY, sizeof(END_AKEY) - 1);
	d_iov_set(&value, &move->mark, sizeof(move->mark));
	rc = daos_obj_fetch(obj, th, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	if (rc == 0)
		rc = daos_array_get_size(move->oh, DAOS_TX_NONE, &size, NULL);
	if (rc == 0)
		rc = move->change(move, th, size);
	if (rc != 0)
		return rc;
	iod.iod_size = value.iov_len = sizeof(move->mark);
	rc = move->mark != 0 ? daos_obj_update(obj, th, 0, &dkey, 1, &iod, &sgl, NULL)
			     : daos_obj_punch_akeys(obj, th, 0, &dkey, 1, &iod.iod_name, NULL);
	if (rc == 0)
		rc = daos_tx_commit(th, NULL);
	if (rc == 0)
		move->append->mark = move->mark;
	move->lost_nr += rc == -DER_TX_RESTART;
	return rc;
}

static int
end_move_run(struct end_move *move)
{
	struct client_array *array = client_array_get(client_current(), move->oh);
	daos_handle_t        th;
	int                  rc;

	if (array == NULL)
		return -DER_NO_HDL;
	move->cell_bytes = array->cell_bytes;
	for (uint32_t us = PAUSE_US_MIN; (rc = daos_tx_open(array->coh, &th, 0, NULL)) == 0; us = MIN_OF(2 * us, PAUSE_US_MAX)) {
		rc = end_move_try(move, array->oh, th);
		(void)daos_tx_close(th, NULL);
		if (rc != -DER_TX_RESTART)
			break;
		(void)usleep(plat_random() % us); /* Rivals that restart at once would conflict again. */
	}
	client_array_put(array);
	return rc;
}

static uint64_t
row_start(const struct pydaos_append *append, uint64_t cell)
{
	return cell - cell % append->row_cells;
}

static bool
has_own_mark(const struct end_move *move)
{
	return move->mark != 0 && move->mark == move->append->mark;
}

/** The owner of a mark may be dead, so the wait has an end. If it lives, its next transaction finds that it has lost the mark. */
static bool
must_give_way(struct end_move *move)
{
	if (move->mark == 0 || has_own_mark(move))
		return false;
	if (move->awaited_mark != move->mark) {
		move->awaited_mark = move->mark;
		move->awaited_ns = plat_now_ns();
	}
	return plat_now_ns() - move->awaited_ns < move->append->patience_s * NSEC_PER_SEC;
}

static int
end_raise(struct end_move *move, daos_handle_t th, uint64_t size)
{
	const struct pydaos_append *append = move->append;
	daos_range_t                range = {.rg_idx = row_start(append, size), .rg_len = move->piece.iov_len / move->cell_bytes};
	daos_array_iod_t            iod = {.arr_nr = 1, .arr_rgs = &range};

	if (append->end % append->row_cells != 0) {
		if (!has_own_mark(move) || size < append->end || range.rg_idx != row_start(append, append->end))
			return -DER_EXIST;
		range.rg_idx = append->end;
	} else if (must_give_way(move)) {
		return -DER_TX_RESTART;
	} else if (move->lost_nr >= TRIES_UNTIL_CLAIM && !has_own_mark(move)) {
		move->mark = plat_random() | 1;
		move->piece_first = NO_PIECE;
		return 0;
	}
	move->piece_first = range.rg_idx;
	move->mark = (range.rg_idx + range.rg_len) % append->row_cells != 0 ? plat_random() | 1 : 0;
	return daos_array_write(move->oh, th, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &move->piece}, NULL);
}

int
pydaos_array_grow(uint64_t oh, struct pydaos_append *append, const void *piece, uint64_t bytes)
{
	struct end_move move = {.oh = {oh}, .change = end_raise, .append = append, .piece_first = NO_PIECE};
	int             rc = append->row_cells == 0 ? -DER_INVAL : 0;

	d_iov_set(&move.piece, (void *)piece, bytes);
	while (rc == 0 && move.piece_first == NO_PIECE)
		rc = end_move_run(&move);
	if (rc != 0)
		return rc;
	if (move.piece_first != append->end)
		append->first = move.piece_first;
	append->end = move.piece_first + bytes / move.cell_bytes;
	return 0;
}

/** It also removes the mark of a failed append, for which others would wait. */
static int
end_lower(struct end_move *move, daos_handle_t th, uint64_t size)
{
	const struct pydaos_append *append = move->append;
	bool is_last = append->first < size && size == append->end && (size % append->row_cells == 0 || has_own_mark(move));

	if (!is_last && !has_own_mark(move))
		return -DER_EXIST;
	move->mark = 0;
	return is_last ? daos_array_set_size(move->oh, th, append->first, NULL) : 0;
}

int
pydaos_array_take_back(uint64_t oh, struct pydaos_append *append)
{
	if (append->first == append->end && append->mark == 0)
		return 0;
	return end_move_run(&(struct end_move){.oh = {oh}, .change = end_lower, .append = append});
}

static int
end_trim(struct end_move *move, daos_handle_t th, uint64_t size)
{
	move->mark = 0;
	return daos_array_set_size(move->oh, th, row_start(move->append, size), NULL);
}

int
pydaos_array_resize(uint64_t oh, uint64_t row_cells, uint64_t cells)
{
	struct pydaos_append rows = {.row_cells = row_cells};
	uint64_t             size = 0;
	int                  rc = row_cells > 1 ? pydaos_array_size(oh, &size) : 0;

	if (rc == 0 && size != 0 && size % row_cells != 0 && size < cells) /* The cells of an unfinished row must not appear. */
		rc = end_move_run(&(struct end_move){.oh = {oh}, .change = end_trim, .append = &rows});
	return rc != 0 ? rc : daos_array_set_size((daos_handle_t){oh}, DAOS_TX_NONE, cells, NULL);
}
