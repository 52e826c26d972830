/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Arrays: handles, and the plan of an operation. client_array.c has the theory. */
#pragma once

#include <daos_array.h>
#include "base/handle.h"
#include "client/client_internal.h"

#define ARRAY_DKEY_ATTR 0ULL /* the attributes; chunk i is dkey i + 1 */
#define ARRAY_DKEY_MARK 2ULL /* in the head of a progressive array: the spread mark; in its tail: the first chunk */

struct client_array {
	struct d_hlink hlink; /* type DAOS_HTYPE_ARRAY */
	struct client *cl;
	daos_handle_t  coh;
	daos_handle_t  oh;
	daos_obj_id_t  oid;
	unsigned int   mode;
	daos_size_t    cell_bytes;
	_Atomic uint64_t chunk_cells;
	_Atomic daos_epoch_t seen_at;      /* newest change that client_array_get_usage() told of */
	_Atomic uint64_t     hole_read_nr; /* reads that filled a hole with zeros */

	bool             is_progressive; /* @oid and @oh are its head: client_array_tail.c */
	_Atomic bool     is_spread;      /* the head is known to have the spread mark */
	_Atomic uint64_t tail_cookie;    /* of the handle of the tail; 0: it is not open yet */
	daos_epoch_t     decided_at;     /* for that handle */

	_Atomic(struct client_array_receipt *) receipt; /**< of the next append, or NULL */
};

/** With a reference; NULL: no such handle. */
struct client_array *client_array_get(struct client *cl, daos_handle_t oh);
void client_array_put(struct client_array *array);
/** Of bytes: holes read as zeroes, and a read tells where the array ends. */
bool client_array_is_bytes(const struct client_array *array);
/** The akey that holds the cells. */
void client_array_akey(d_iov_t *akey);

/* ---- plans: client_array_plan.c ---- */

/** What an operation does in one dkey. */
struct array_piece {
	uint64_t    dkey;
	uint32_t    recx_nr;
	uint32_t    recx_first; /* in the plan's recxs */
	uint32_t    iov_first;  /* in the plan's iovs */
	uint64_t    cell_nr;
	d_sg_list_t sgl;        /* the part of the user's memory; sg_nr 0 without memory */
};
struct array_plan {
	struct array_piece *pieces;
	uint32_t            piece_nr, piece_room;
	daos_recx_t        *recxs;
	uint32_t            recx_nr, recx_room;
	d_iov_t            *iovs;
	uint32_t            iov_nr, iov_room;
	uint64_t            cell_nr; /* of all ranges */
};
/**
 * Cut ranges at chunk borders, and the memory with them.
 * @param sgl  NULL: no memory (punch); else as many bytes as the ranges
 * Errors: INVAL sizes differ or overflow | NOMEM
 */
int  array_plan_make(struct array_plan *plan, const daos_range_t *rgs, uint64_t rg_nr,
		     uint64_t chunk_cells, uint64_t cell_bytes, const d_sg_list_t *sgl) MUST_CHECK;
void array_plan_fini(struct array_plan *plan);
static inline daos_recx_t *
array_piece_recxs(const struct array_plan *plan, const struct array_piece *piece)
{
	return &plan->recxs[piece->recx_first];
}
/**
 * Zero the memory of what a fetch did not find.
 * @param found  [found_nr] in the order of the piece's
 * @param end    of the array, in records of the dkey: memory of what lies beyond stays as it is
 */
void array_piece_zero_holes(const struct array_plan *plan, const struct array_piece *piece,
			    uint64_t cell_bytes, const daos_recx_t *found, uint32_t found_nr,
			    uint64_t end);
/** Cells of the ranges at or beyond @size. */
uint64_t array_cells_beyond(const daos_range_t *rgs, uint64_t rg_nr, uint64_t size);

/* ---- size: client_array_size.c ---- */

/** Find the array's size and, unless NULL, the epoch of its newest change, as a part of @parent; @done is called with the
 *  outcome, *ret_size set. */
int client_array_size_find(tse_task_t *parent, struct client_array *array, daos_handle_t th,
			   uint64_t *ret_size, daos_epoch_t *ret_epoch, client_part_cb_t done, void *arg) MUST_CHECK;

/* ---- progressive arrays: client_array_tail.c ---- */

static inline bool
array_is_in_tail(const struct client_array *array, uint64_t dkey)
{
	return array->is_progressive && dkey >= ARRAY_DKEY_MARK;
}
/** The open object that holds the chunk with @dkey, in any array. Sends no request. NO_HDL | errors of dc_obj_open() */
int array_chunk_object(struct client_array *array, uint64_t dkey, daos_handle_t *ret_oh) MUST_CHECK;
/** The same before a write: it stores the spread mark if necessary, and waits. */
int array_chunk_prepare(struct client_array *array, uint64_t dkey, daos_handle_t *ret_oh) MUST_CHECK;
void array_tail_close(struct client_array *array);
/** The newest change that was made through the handle of the tail, or 0. */
daos_epoch_t array_tail_changed_at(struct client_array *array);
/** Stores the spread mark, as a part of @parent. */
int array_mark_start(tse_task_t *parent, struct client_array *array, daos_handle_t th, client_part_cb_t done, void *arg) MUST_CHECK;
/** Looks for the spread mark, and waits. */
int array_mark_find(struct client_array *array, bool *ret_is_spread) MUST_CHECK;
/** Where array_end_find() puts its results. NULL: that result is not wanted. @newest and @used need @size. */
struct array_wanted {
	bool         *is_spread;
	bool         *is_unwritten; /**< the array has no cells, and has never been changed */
	uint64_t     *size, *used;
	daos_epoch_t *newest;
};
/** Examines a progressive array, as a part of @parent. */
int array_end_find(tse_task_t *parent, struct client_array *array, daos_handle_t th, struct array_wanted wanted,
		   client_part_cb_t done, void *arg) MUST_CHECK;
/** The task function of daos_array_destroy() for a progressive array. It takes the reference to @array. */
int array_destroy_progressive(tse_task_t *task, struct client_array *array, daos_handle_t th);

/** Is @oid, which an entry of a file system names, the head of a progressive array? */
bool client_array_is_head(daos_obj_id_t oid);
/** Is @oid, an object of a file system, the tail of a progressive array? */
bool client_array_is_tail(daos_obj_id_t oid);
/** Composes the ID of a head. @number has 32 bits in each half, and @salt only changes the placement. */
daos_obj_id_t client_array_head_id(daos_obj_id_t number, daos_oclass_id_t head_cid, daos_oclass_id_t tail_cid, uint8_t salt);
daos_obj_id_t client_array_tail_of(daos_obj_id_t head);
/** Opens a progressive array of bytes, for all calls of <daos_array.h>. Sends no request. */
int client_array_open_head(daos_handle_t coh, daos_obj_id_t head, unsigned int mode, uint64_t chunk_bytes,
			   daos_handle_t *ret_oh) MUST_CHECK;
/** dc_obj_set_decided_at() for the head and the tail, right after the open. */
void client_array_set_decided_at(daos_handle_t oh, daos_epoch_t epoch);
/** Finds out whether the tail has data although the head has no spread mark. With @stores it then stores the mark. */
int client_array_restore_mark(daos_handle_t oh, bool stores, bool *ret_was_missing) MUST_CHECK;

/* ---- for libdfs: client_array_map.c, client_array_append.c ---- */

struct client_array_usage {
	daos_size_t  size;
	daos_epoch_t newest; /**< change, 0: none */
	daos_size_t  used;   /**< cells that have data: counted, or estimated where there are very many extents */
};
/** Size, time of the newest change, and room that is taken, in one request. @param ev NULL: wait */
int client_array_get_usage(daos_handle_t oh, struct client_array_usage *ret_usage, daos_event_t *ev) MUST_CHECK;
/**
 * The next cell at or behind @from that has data, or has none (@data false); the array's end is the last hole.
 * Errors: NONEXIST there is no data behind @from
 */
int client_array_seek(daos_handle_t oh, uint64_t from, bool data, uint64_t *ret_cell) MUST_CHECK;
/** How many cells of [from, from + len) have no data. */
int client_array_missing(daos_handle_t oh, uint64_t from, uint64_t len, uint64_t *ret_cells) MUST_CHECK;
#define CLIENT_ARRAY_END_UNKNOWN UINT64_MAX

/** Epoch of the newest change that was made through an open array, 0: none. NO_HDL */
int client_array_changed_at(daos_handle_t oh, daos_epoch_t *ret_epoch) MUST_CHECK;
/** Epoch of the newest change, whoever made it, when client_array_get_usage() was last called with this handle. NO_HDL */
int client_array_seen_at(daos_handle_t oh, daos_epoch_t *ret_epoch) MUST_CHECK;
/** Takes @epoch as the result of client_array_seen_at(), if the caller has learned the usage in another way. */
void client_array_note_seen(daos_handle_t oh, daos_epoch_t epoch);
/** How many reads through this handle have filled a hole with zeros. NO_HDL */
int client_array_hole_read_nr(daos_handle_t oh, uint64_t *ret_nr) MUST_CHECK;
