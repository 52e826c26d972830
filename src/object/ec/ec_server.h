/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Erasure coding on a target: the interface between its files and the request handlers. ec.h describes the design. */
#pragma once

#include "object/server/obj_server.h"

/* ---- writes on all members (ec_write.c) ---- */

/**
 * Sets call->ec and call->cells for an update whose descriptors were validated. *ret_bytes is the length of the parity that follows
 * the values.
 * Errors: IO_INVAL checksums of cells are missing | PROTO
 */
int obj_ec_update_check(struct obj_call *call, uint64_t *ret_bytes) MUST_CHECK;
/** Runs an update that has cells through obj_change_run(). @flags are the update's flags for VOS. */
MAY_YIELD int obj_ec_update_run(struct obj_call *call, uint64_t flags) MUST_CHECK;
/** Like obj_ec_update_check(), for a transaction's operations on one group. The container's cell size is @cell_bytes. */
int obj_ec_tx_check(struct obj_call *call, const struct obj_tx_ops *ops, uint32_t cell_bytes) MUST_CHECK;
/**
 * Adds the effect of @ops on this member's cells to @dtx. It must be the first thing that is added. *ret_is_replica is true if this
 * is a replica member, which also stores the keys.
 */
MAY_YIELD int obj_ec_tx_cells(struct obj_call *call, struct vos_dtx *dtx, const struct obj_tx_ops *ops,
			      bool *ret_is_replica) MUST_CHECK;
/** Adds a replica member's part of one update of a transaction to @dtx. */
MAY_YIELD int obj_ec_tx_keys(struct obj_call *call, struct vos_dtx *dtx, const struct obj_tx_op *op, uint64_t flags) MUST_CHECK;
/** Like obj_ec_tx_cells(), for a punch. */
int obj_ec_punch_cells(struct obj_call *call, struct vos_dtx *dtx, const struct obj_punch_in *in, bool *ret_is_replica) MUST_CHECK;

/* ---- cells at other members (ec_cells.c) ---- */

/** Names the cells that one write stored under one akey. */
struct obj_cells {
	struct ds_pool_child *child; /**< The target that requests the cells. */
	const unsigned char  *cont;
	daos_unit_oid_t       oid; /**< Any shard of the group. */
	daos_key_t            dkey, akey;
	daos_epoch_t          epoch;    /**< The epoch of the write, which is committed. */
	bool                  for_user; /**< If false, the requests give way to those of users. */
	bool                  repairs;  /**< The caller repairs a mismatch, so none is logged. */
};
/**
 * Reads bytes of a slot's shard from its member, or reconstructs them from other members. If @suspect is set, the slot's member has
 * just failed to return them, and is asked last.
 * Errors: DATA_LOSS too few members have the bytes, as after they were overwritten and reclaimed | CSUM too few can read them | RF
 * too few are in service | AGAIN and other transient errors
 */
MAY_YIELD int obj_cells_read(const struct obj_cells *cells, uint32_t slot, bool suspect, uint64_t off, uint64_t bytes,
			     char *buf) MUST_CHECK;
/**
 * Reconstructs a few blocks of a slot from the members in service. Each @choice uses the same k - 1 of them, and another last one.
 * Two choices therefore agree only if k + 1 cells do. Errors: as obj_cells_read() | NONEXIST there are fewer choices
 */
MAY_YIELD int obj_cells_compute(const struct obj_cells *cells, uint32_t slot, uint32_t choice, uint64_t off, uint64_t bytes,
				char *buf) MUST_CHECK;
/** Like obj_cells_read(), without reconstruction. Errors: also RF if the slot's member is not in service */
MAY_YIELD int obj_cells_read_own(const struct obj_cells *cells, uint32_t slot, uint64_t off, uint64_t bytes, char *buf) MUST_CHECK;
/** Makes a slot's member replace its bytes by those in @buf. Errors: as obj_cells_read_own() */
MAY_YIELD int obj_cells_correct(const struct obj_cells *cells, uint32_t slot, uint64_t off, uint64_t bytes,
				const char *buf) MUST_CHECK;
/**
 * Checks that all members in service have these bytes, and that data and parity match. Errors: as obj_cells_read() | CSUM they do
 * not match
 */
MAY_YIELD int obj_cells_verify(const struct obj_cells *cells, uint64_t off, uint64_t bytes) MUST_CHECK;
/** An order to a member to write a range of its cells into a client's memory. */
struct obj_cells_order {
	struct obj_cells    cells;
	uint32_t            slot;
	struct obj_ec_range range;
	int                 rc; /**< The result of the order. */
};
#define OBJ_CELLS_ORDER_MAX 32u
/** Sends all orders at once. @bulk must be bound. A failed order may have written some of its bytes, or may still write them. */
MAY_YIELD void obj_cells_send(struct obj_cells_order *orders, uint32_t nr, crt_bulk_t bulk);
/** Writes a range, whose bytes are in @src, to its positions in @bulk, which came with @rpc. */
MAY_YIELD int obj_cells_put(crt_rpc_t *rpc, crt_bulk_t bulk, const struct obj_ec_range *range, const d_sg_list_t *src) MUST_CHECK;

/* ---- repair of cells (ec_repair.c) ---- */

/**
 * Replaces a chunk's @payload, which failed its checksum, by the correct one, and repairs the cells. Errors: as obj_cells_read()
 */
MAY_YIELD int obj_cells_repair_chunk(const struct obj_cells *cells, const struct seal_note *stub, const struct seal *seal,
				   char *payload) MUST_CHECK;
/** Rewrites all cells of a stub's stripe from all its @payloads, which the caller has verified. */
MAY_YIELD int obj_cells_repair_stripe(const struct obj_cells *cells, const struct seal_note *stub, const char *payloads,
				   uint64_t bytes) MUST_CHECK;

/* ---- reading coded values (ec_read.c) ---- */

struct obj_coded_piece {
	uint32_t     iod_idx;
	uint32_t     cell_bytes;
	daos_epoch_t epoch;
	daos_recx_t  recx;
	/** If not 0, the piece is in one stripe, whose cells begin so many bytes after a multiple of their size. */
	uint64_t shift;
	uint64_t lo, hi;  /**< The byte range in the value, or in the payloads. */
	uint64_t dst_off; /**< The offset in the reader's buffer. */
	d_iov_t *iov;     /**< Belongs to the VOS fetch, and is valid until that ends. */
};
/** A fetch on a replica member, with the coded pieces that it found. */
struct obj_coded {
	struct ds_cont_hdl     *hdl;
	daos_unit_oid_t         oid;
	daos_epoch_t            epoch; /**< The epoch of the reader. */
	const daos_key_t       *dkey;
	uint32_t                nr;
	const daos_iod_t       *iods;
	bool                    verifies; /**< All cells are read and compared with each other. */
	bool                    quiet;    /**< No user waits for this fetch. */
	struct obj_coded_piece *pieces;   /**< The caller frees this array. */
	uint32_t                piece_nr;
	uint64_t                bytes; /**< The total length of the pieces. */
};
/** Returns the description of the fetch that a request asks for. */
struct obj_coded obj_coded_of_fetch(const struct obj_call *call);
/** Finds the coded pieces. In the reader's buffer the values follow each other, and value i has @rooms[i] bytes. Errors: NOMEM */
int obj_coded_list(struct obj_coded *coded, struct vos_io *io, const uint64_t *rooms) MUST_CHECK;
/** Points the fetch's iovs of the coded pieces to their positions in @buf. If @buf is NULL, they look like holes. */
void obj_coded_point(const struct obj_coded *coded, char *buf);
struct obj_cells obj_coded_cells(const struct obj_coded *coded, const struct obj_coded_piece *piece);
/**
 * Returns the reader's error when members lack a piece's cells. No data is lost if the piece was overwritten and the members have
 * reclaimed its cells.
 */
MAY_YIELD int obj_coded_why_gone(const struct obj_coded *coded, const struct obj_coded_piece *piece) MUST_CHECK;
/** Reads the coded pieces into @buf. Errors: as obj_cells_read() | AGAIN, EP_OLD they were overwritten and reclaimed meanwhile */
MAY_YIELD int obj_coded_read(const struct obj_coded *coded, char *buf) MUST_CHECK;
/** Like obj_coded_read(), but writes to @bulk, which came with @rpc. */
MAY_YIELD int obj_coded_send(const struct obj_coded *coded, crt_rpc_t *rpc, crt_bulk_t bulk) MUST_CHECK;
/**
 * Executes the whole fetch into @buf, and leaves holes untouched. *ret_epoch is the epoch of the newest piece. Errors: also REC2BIG
 * if a value exceeds its buffer
 */
MAY_YIELD int obj_coded_fetch(struct obj_coded *coded, const uint64_t *rooms, char *buf, daos_epoch_t *ret_epoch) MUST_CHECK;
/** The state of an extent or a single value, as found without reading its data. */
struct obj_coded_state {
	bool         whole; /**< The extent has no holes. */
	bool         coded; /**< All existing bytes of the extent are coded. */
	daos_epoch_t newest;
	uint64_t     rsize;
};
MAY_YIELD int obj_coded_inspect(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *dkey,
			     const daos_iod_t *iod, struct obj_coded_state *ret_state) MUST_CHECK;

/* ---- aggregation in the background (ec_aggregate.c) ---- */

/** Schedules aggregation after a replica member has stored a write. */
void obj_ec_aggregate_soon(const struct obj_call *call);
/** Schedules aggregation after a rebuild has copied the shard @oid, of any class, to this target. */
void obj_ec_aggregate_copied(struct ds_pool_child *child, const uuid_t cont, daos_unit_oid_t oid);
/** Frees the aggregation state of a target. No aggregation may be running. */
void obj_ec_aggregators_free(struct obj_tls *tls);
