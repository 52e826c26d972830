/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A pool of a few targets, each an engine of its own, in one thread: src/dtx is the real one, as are placement, the pool map and
 * the scheduler. Defined here is what it calls else: a network that loses what the test tells it to lose, stores that keep
 * records of changes and no values, and a clock that jumps to the next event, so that no test waits.
 *
 *     dw_run(3, test);                    // @test is a ULT of target 0
 *       dw_be(dw_leader(oid));            // the calling ULT is that target's from now on
 *       assert_int_equal(dw_change(&(struct dw_change){.id = dw_id(1), .oid = oid, .dkey = 7}), 0);
 */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "dtx/dtx_internal.h"
#include "platform/platform.h"

#define DW_TGTS_MAX 5u
#define DW_RECS_MAX 1024u
#define DW_CONTS    2u

/** What a store knows of a change: at present, and after a power failure. */
struct dw_seen {
	enum vos_dtx_state state;
	bool               applied; /**< what it did shows; it stays so when the id is forgotten */
};
#define DW_NO_OPS 0xfffffffeu /* in place of a dkey: the transaction has only read in this group */
struct dw_rec {
	struct dtx_id   id;
	daos_epoch_t    epoch;
	uint32_t        cont;
	daos_unit_oid_t oid;
	uint64_t        dkey;
	struct dtx_note note;
	bool            noted;
	struct dw_seen  now, kept;
};
struct vos_pool {
	struct dw_rec recs[DW_RECS_MAX];
	uint32_t      rec_nr;
	daos_epoch_t  reserved; /**< vos_pool_epoch_reserve() */
	daos_epoch_t  kept_max; /**< the highest epoch that was ever durable */
	daos_epoch_t  whole_to; /**< vos_pool_whole_to() */
	uint64_t      flush_nr;
	struct dw_peers {
		daos_epoch_t epochs[DW_TGTS_MAX + 1]; /**< by rank; the last is for any other key */
		uint64_t     receipts[DW_TGTS_MAX + 1];
		bool         is_full;                 /**< there is no room for a new key */
	} peers, peers_kept;                          /**< vos_peer_epoch(), at present and after a power failure */
	uint32_t full_nr;                             /**< so many changes more find no space, */
	uint32_t commit_full_nr;                      /**< and so many commits */
	uint32_t abort_full_nr;
	int      commit_rc; /**< of the next commit */
	uint32_t open_nr;   /**< containers */
	int      open_rc;   /**< of each opening of a container */
};
struct vos_cont {
	struct dw_tgt *tgt;
	uuid_t         uuid;
	uint32_t       idx;
	bool           gone; /**< it was destroyed here */
	daos_epoch_t   merged;
};

/** An engine with one target. */
struct dw_tgt {
	uint32_t             rank;
	bool                 up;
	bool                 deaf;     /**< it gets no new map until it asks for one */
	bool                 destroys; /**< its containers are being destroyed */
	uint32_t             life;     /**< goes up with each start */
	uint32_t             ended;    /**< all know that this life of it has ended */
	struct engine       *eng;
	struct dss_xstream   dx;
	struct ds_pool       pool;
	_Atomic uint8_t      status;
	struct ds_pool_child child;
	struct ds_cont_hdl   hdls[DW_CONTS];
	struct vos_pool      vos;
	struct vos_cont      conts[DW_CONTS];
};

/** A request between targets. */
#define DW_STORE ((uint32_t)DTX_OP_NR) /**< a leader's, to store a change */
struct dw_msg {
	uint32_t from, to, op; /**< enum dtx_op, or DW_STORE */
};
enum dw_fate {
	DW_ARRIVES,
	DW_LOST,     /**< the sender waits until its time is over */
	DW_NO_REPLY, /**< carried out, but the answer is lost */
	DW_TWICE,
	DW_BROKEN, /**< carried out, and the transport fails at once */
};

extern struct dw {
	struct dw_tgt    tgts[DW_TGTS_MAX];
	uint32_t         tgt_nr;
	struct pool_map *map;                           /**< the newest */
	uint64_t         rand;                          /**< state of dw_rand() */
	uint64_t         fill_ns;                       /**< values take so long to arrive at a member */
	enum dw_fate (*fate)(const struct dw_msg *msg); /**< NULL: all arrive */
	int      report_rc;                             /**< of ds_pool_child_rewound(); 0: the target is excluded as lost */
	uint32_t event_nr;                              /**< events that it has raised */
	int      witness_rc;                            /**< Of ds_pool_witness(). */
	uint32_t rank_wrote;                            /**< What ds_pool_witness() returns. */
	uint32_t witness_nr[POOL_USE_NR];               /**< Reports that the pool service has stored. */
	uint64_t missed_since;                          /**< The earliest epoch of a write among them. DAOS_EPOCH_MAX: none. */
	uint32_t op_nr[DTX_OP_NR + 1];                  /**< requests sent */
} dw;

/** The next @nr requests of one kind meet with @fate; all others arrive. */
void     dw_trouble(uint32_t op, uint32_t nr, enum dw_fate fate);
/** Run @fn in a pool of @tgt_nr targets. Fails if anything is left prepared, listed or referred to at its end. */
void     dw_run(uint32_t tgt_nr, void (*fn)(void));
/** Below @bound, from a sequence that is the same in each run. */
uint32_t dw_rand(uint32_t bound);

/* ---- who does it ---- */

void           dw_be(uint32_t tgt);
struct dw_tgt *dw_self(void);

/* ---- the pool ---- */

/** The map changes; everybody who is up and not deaf has the new one at once. */
void dw_map_set(uint32_t tgt, uint32_t status);
void dw_map_give(struct dw_tgt *tgt);
/** The service tells it the map again. */
MAY_YIELD void dw_tell(uint32_t tgt);
/** A power failure: what was not durable is lost. Its ULTs have ended when this returns. */
MAY_YIELD void dw_down(uint32_t tgt);
MAY_YIELD void dw_up(uint32_t tgt);

/* ---- changes ---- */

/** An object of @member_nr copies; @nr tells those of one class apart. */
daos_unit_oid_t dw_oid(uint32_t member_nr, uint32_t nr);
/** An object whose group @tgt leads; @skip tells several apart. */
daos_unit_oid_t dw_oid_led_by(uint32_t tgt, uint32_t member_nr, uint32_t skip);
uint32_t        dw_leader(daos_unit_oid_t oid);
struct dtx_id   dw_id(uint32_t nr);

struct dw_change {
	struct dtx_id          id;
	daos_unit_oid_t        oid;
	uint64_t               dkey; /**< 0: all of the object */
	uint32_t               cont;
	uint32_t               csum; /**< of the values at the leader; members find 1 */
	bool                   conditional;
	const struct dtx_note *note;
	daos_epoch_t           epoch;    /**< set when it has one */
	bool                   answered; /**< set when its leader says that all have it */
};
/** The same in a ULT of its own. */
struct dw_started {
	struct dw_change change;
	int              rc;
	uint64_t         ended_ns; /**< 0: not yet */
	struct ult      *ult;      /**< to be joined */
};
void dw_start(struct dw_started *s, struct dw_change change);
/** The request for a change, to its members. */
extern const struct dtx_request_ops dw_request_ops;
/** As object/server/obj_change.c does it, where the calling ULT is. */
MAY_YIELD int dw_change(struct dw_change *change) MUST_CHECK;
/** What the store of @tgt has of it; all zeroes: nothing. */
struct dw_rec dw_rec(uint32_t tgt, const struct dtx_id *id);
/** A store takes it: vos_dtx_begin() to vos_dtx_end(). */
MAY_YIELD int dw_store(struct dw_tgt *tgt, const struct dw_change *change, enum vos_dtx_state state) MUST_CHECK;
/** It was there before the test began. */
void dw_put(uint32_t tgt, const struct dw_change *change, enum vos_dtx_state state);
/** What is left of power after a failure. */
void dw_store_flush(struct dw_tgt *tgt);
void dw_store_crash(struct dw_tgt *tgt);
struct dtx_ref dw_ref(const struct dw_change *change);

/* ---- the network's part ---- */

/** Handles DW_STORE: dtx_world.c. */
MAY_YIELD void dw_store_handler(crt_rpc_t *rpc);
struct dw_store_in {
	struct dw_change change;
	uint32_t         map_version;
	uint64_t         held;
};
struct dw_store_out {
	int32_t  rc;
	uint32_t csum;

	struct dtx_receipts receipts;
};
/** Lets all targets run for a second. Before that, they do not know how far the others have read. */
void dw_warm_up(void);
