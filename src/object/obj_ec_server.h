/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Erasure code on a target: what its files, and the handlers of requests, use of each other. The theory is in obj_ec.h. */
#pragma once

#include "object/obj_server.h"

/* ---- changes of all members (obj_ec_write.c) ---- */

/**
 * Sets call->ec and call->cells by an update whose descriptors were checked. *ret_bytes: of parity, behind its values.
 * Errors: IO_INVAL checksums of cells are missing | PROTO
 */
int obj_ec_update_check(struct obj_call *call, uint64_t *ret_bytes) MUST_CHECK;
/** obj_change_run() of an update that has cells. @flags: its own, for VOS. */
MAY_YIELD int obj_ec_update_run(struct obj_call *call, uint64_t flags) MUST_CHECK;
/** The same check for the operations of one group of a transaction, whose container has cells of @cell_bytes. */
int obj_ec_tx_check(struct obj_call *call, const struct obj_tx_ops *ops, uint32_t cell_bytes) MUST_CHECK;
/** Add what they do to this member's cells; before anything else. *ret_keeps: it is a keeper, and takes the rest, too. */
MAY_YIELD int obj_ec_tx_cells(struct obj_call *call, struct vos_dtx *dtx, const struct obj_tx_ops *ops, bool *ret_keeps) MUST_CHECK;
/** Add a keeper's part of one of its updates. */
MAY_YIELD int obj_ec_tx_keys(struct obj_call *call, struct vos_dtx *dtx, const struct obj_tx_op *op, uint64_t flags) MUST_CHECK;
/** As obj_ec_tx_cells(), of a punch. */
int obj_ec_punch_cells(struct obj_call *call, struct vos_dtx *dtx, const struct obj_punch_in *in, bool *ret_keeps) MUST_CHECK;

/* ---- cells at other members (obj_ec_cells.c) ---- */

/** The cells that one change wrote to one akey. */
struct obj_cells {
	struct ds_pool_child *child; /**< who asks */
	const unsigned char  *cont;
	daos_unit_oid_t       oid; /**< any shard of the group */
	daos_key_t            dkey, akey;
	daos_epoch_t          epoch;    /**< of the change, which is committed */
	bool                  for_user; /**< else it gives way to users */
	bool                  mends;    /**< the asker puts right what does not fit: nobody needs to be told */
};
/**
 * Bytes of a slot's shard: from its member, or computed from those of others. @suspect: its member has just failed to give them.
 * Errors: DATA_LOSS too few have them, which is so after they were overwritten and reclaimed | CSUM too few can read them |
 * RF too few are in service | AGAIN, and others that pass
 */
MAY_YIELD int obj_cells_read(const struct obj_cells *cells, uint32_t slot, bool suspect, uint64_t off, uint64_t bytes,
			     char *buf) MUST_CHECK;
/** From its member alone. RF: that is not in service */
MAY_YIELD int obj_cells_read_own(const struct obj_cells *cells, uint32_t slot, uint64_t off, uint64_t bytes, char *buf) MUST_CHECK;
/** Tell that member what the bytes should be. Errors: the same */
MAY_YIELD int obj_cells_correct(const struct obj_cells *cells, uint32_t slot, uint64_t off, uint64_t bytes,
				const char *buf) MUST_CHECK;
/** Do all members in service have these bytes, and do they fit each other? Errors as above; CSUM they don't fit */
MAY_YIELD int obj_cells_verify(const struct obj_cells *cells, uint64_t off, uint64_t bytes) MUST_CHECK;
/** A range that a member is to write into a client's memory. */
struct obj_cells_order {
	struct obj_cells    cells;
	uint32_t            slot;
	struct obj_ec_range range;
	int                 rc; /**< how it went */
};
#define OBJ_CELLS_ORDER_MAX 32u
/** All at once; @bulk is bound. Those that failed may have written some of their bytes, or do so later. */
MAY_YIELD void obj_cells_send(struct obj_cells_order *orders, uint32_t nr, crt_bulk_t bulk);
/** Write a range, which is in @src, to its places in @bulk, which came with @rpc. */
MAY_YIELD int obj_cells_put(crt_rpc_t *rpc, crt_bulk_t bulk, const struct obj_ec_range *range, const d_sg_list_t *src) MUST_CHECK;

/* ---- cells that are wrong (obj_ec_mend.c) ---- */

/** The @payload of a note's parcel did not verify: find the right one, and mend the cells. Errors: as obj_cells_read() */
MAY_YIELD int obj_cells_find_right(const struct obj_cells *cells, const struct seal_note *note, const struct seal *seal,
				   char *payload) MUST_CHECK;
/** Mend all cells of a note's stripe, by all its @payloads, which were verified. */
MAY_YIELD int obj_cells_make_right(const struct obj_cells *cells, const struct seal_note *note, const char *payloads,
				   uint64_t bytes) MUST_CHECK;

/* ---- reading what is coded (obj_ec_read.c) ---- */

struct obj_coded_piece {
	uint32_t     iod_idx;
	uint32_t     cell_bytes;
	daos_epoch_t epoch;
	daos_recx_t  recx;
	uint64_t     shift;   /**< not 0: it is in one stripe, whose cells lie so much further on than their length says */
	uint64_t     lo, hi;  /**< bytes of the value, or of payloads */
	uint64_t     dst_off; /**< at the reader */
	d_iov_t     *iov;     /**< of the fetch, until that ends */
};
/** A fetch at a keeper, and what it found to be coded. */
struct obj_coded {
	struct ds_cont_hdl     *hdl;
	daos_unit_oid_t         oid;
	daos_epoch_t            epoch; /**< of the reader */
	const daos_key_t       *dkey;
	uint32_t                nr;
	const daos_iod_t       *iods;
	bool                    verifies; /**< all cells are read, and compared with each other */
	bool                    quiet;    /**< no user waits for it */
	struct obj_coded_piece *pieces;   /**< free() */
	uint32_t                piece_nr;
	uint64_t                bytes; /**< of those */
};
/** What a request asks for. */
struct obj_coded obj_coded_of_fetch(const struct obj_call *call);
/** Find the pieces. Each value has @rooms bytes at the reader, and they follow each other. NOMEM */
int obj_coded_list(struct obj_coded *coded, struct vos_io *io, const uint64_t *rooms) MUST_CHECK;
/** Until the fetch ends: let its iovs of the pieces point to their places behind @buf; NULL: they look like holes. */
void obj_coded_point(const struct obj_coded *coded, char *buf);
struct obj_cells obj_coded_cells(const struct obj_coded *coded, const struct obj_coded_piece *piece);
/** Members lack a piece's cells: what the reader is told. That is no loss if it was overwritten since, and they reclaimed them. */
MAY_YIELD int obj_coded_why_gone(const struct obj_coded *coded, const struct obj_coded_piece *piece) MUST_CHECK;
/** Bring their bytes there. Errors: those of obj_cells_read() | AGAIN, EP_OLD they were overwritten and reclaimed meanwhile */
MAY_YIELD int obj_coded_read(const struct obj_coded *coded, char *buf) MUST_CHECK;
/** The same to @bulk, which came with @rpc. */
MAY_YIELD int obj_coded_send(const struct obj_coded *coded, crt_rpc_t *rpc, crt_bulk_t bulk) MUST_CHECK;
/** The whole fetch, into @buf, where holes stay as they are. *ret_epoch: of the newest piece. REC2BIG a value exceeds its room */
MAY_YIELD int obj_coded_fetch(struct obj_coded *coded, const uint64_t *rooms, char *buf, daos_epoch_t *ret_epoch) MUST_CHECK;
/** What is in an extent or a single value, without reading it. */
struct obj_coded_state {
	bool         whole; /**< it has no holes */
	bool         coded; /**< all of it that is there is */
	daos_epoch_t newest;
	uint64_t     rsize;
};
MAY_YIELD int obj_coded_look(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *dkey,
			     const daos_iod_t *iod, struct obj_coded_state *ret_state) MUST_CHECK;

/* ---- in the background (obj_ec_fold.c) ---- */

/** A keeper has stored a change, which may have left something to fold. */
void obj_ec_fold_soon(const struct obj_call *call);
/** Nothing folds any more. */
void obj_ec_folds_free(struct obj_tls *tls);
