/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Open pools and containers, the transaction around every change, and the way down the key trees.
 */
#pragma once

#include <string.h>
#include "base/alloc.h"
#include "base/list.h"
#include "bio/vea.h"
#include "ult/ult.h"
#include "vos/vos.h"
#include "vos/vos_evtree.h"
#include "vos/vos_inc.h"
#include "vos/vos_mend.h"
#include "vos/vos_purge.h"
#include "vos/vos_untidy.h"

#define VOS_KEY_BYTES_MAX       (1u << 20)
#define VOS_RESERVE_PCT_DEFAULT 5u
#define VOS_DATA_THRESH_DEFAULT 4096u
#define VOS_GC_SLICE		32u /**< pieces a transaction frees at most */

struct vos_burst;
struct vos_commit_group;
struct vos_dtx_index;
struct vos_heat;
struct vos_sweep;
struct vos_ts;

#define VOS_SMALL_BLK_NR 16u /**< allocations up to it are small: a stream of their own */

/** Blocks written before they are needed: vos_prepare.c. */
struct vos_prepare {
	struct vea_hint	    hint;   /**< of small allocations */
	uint64_t	    lo, hi; /**< prepared, some of it in use by now */
	uint64_t	    blk_nr; /**< reserved by it */
	uint32_t	    skip_nr;
	bool		    running;
	bool		    stop; /**< also: never began, the data blob is no file */
	struct ult_eventual done;
};

/** vos_damage.c */
struct vos_damage {
	uint64_t              *bits; /**< NULL: none was found yet */
	uint64_t              *unneeded; /**< NULL, or a bit for each block of stat.unneeded_nr */
	struct vos_damage_stat stat;
	uint64_t               saved_version; /**< of @stat */
	struct vos_claim      *claims;        /**< the blocks that are being repaired (vos_mend.c) */
	struct ult_cond        claim_ended;
	void (*fn)(void *arg);
	void *arg;
};

/** vos_shelf.h */
struct vos_shelf {
	enum vos_shelving mode;
	uint64_t          begin_bytes; /**< values begin to go when less of the heap is free */
	uint64_t          loose_bytes; /**< that can go, and came or were spared since the last lap began */
	struct vos_heat  *heat;        /**< NULL: nobody has needed to know what is read */
	struct vos_sweep *sweep;       /**< NULL: none has begun */
	bool              running, stop;
	uint32_t          waiter_nr;
	struct ult_cond   moved; /**< some have gone, or no more will */
	uint64_t          out_nr, in_nr;
};
#define VOS_SHELF_UNKNOWN_BYTES (UINT64_MAX / 2)

/** Heap space that commits of prepared transactions will allocate: vos_headroom.c. */
struct vos_commit_need {
	uint64_t bytes;
	uint64_t span_bytes; /**< the part of them that must be contiguous */
};

struct vos_pool {
	struct vos_store   *store; /**< borrowed; outlives the pool */
	struct ult_xs      *xs;    /**< that opened it, and alone uses it */
	uuid_t		    uuid;
	struct umem	   *umem;
	struct vos_pool_df *df;                /**< pinned */
	uint64_t           *bitmap;            /**< of the data blob, pinned; NULL: there is none */
	struct bio_blob	   *meta, *wal, *data; /**< NULL: none */
	struct vos_space    space;
	d_list_t	    conts; /**< open ones */
	struct vea_hint	    hint; /**< of large allocations */
	struct vos_prepare  prepare;
	uint32_t	    reserve_pct;
	vos_full_fn_t       full_fn; /**< NULL: nobody wants to know */
	void               *full_arg;
	bool                full[2]; /**< full_fn was called, for metadata, data */
	uint32_t	    data_thresh;
	bool		    lazy; /**< nobody waits for the log */
	int		    err; /**< commits failed: only reading goes on */
	/* When freed blocks may be written again: vos_tx.c. Generations are those of vea_commit().
	 */
	bool	 staged; /**< a transaction is in the log whose blocks the allocator does not know yet */
	uint64_t	      committed_gen;
	uint64_t	      gen_seq; /**< transaction number of generation 0 */
	uint64_t	      visible_gen;
	uint64_t              shown_seq; /**< newest transaction that a crash could take back */
	d_list_t	      readers; /**< struct vos_reader, oldest first */
	struct ult_mutex      lock;    /**< for the conditions; never held across I/O */
	struct ult_cond	      reader_gone;
	struct ult_cond       cont_closed;
	uint64_t	      csum_err_nr;
	struct vos_damage     damage;
	struct vos_shelf      shelf;
	struct vos_ts	     *ts; /**< NULL: no transaction has read yet */

	struct vos_commit_need commit_need;     /**< of all prepared transactions of open containers */
	bool                   had_commit_span; /**< its contiguous part was free when the open transaction began */

	struct vos_burst *burst; /**< Small values may join it: vos_burst.c. NULL: there is none. */

	struct d_spares spare_dtxs;
	struct d_spares spare_ios;   /**< for one descriptor */
	struct d_spares spare_preps; /**< for one operation */
};

/** For each entry of VOS. */
#define D_ASSERT_OWNED(pool) D_ASSERT((pool)->xs == ult_xs_self())

/** 0, or what is to be said in place of @rc since it follows from blanks (umem.h). */
static inline int
vos_sighted(const struct vos_pool *pool, int rc)
{
	return LIKELY(umem_sight(pool->umem) == 0) ? rc : -DER_IO;
}

/** umem_warm(). A lost page is IO: CSUM speaks of the bytes of a value. */
MAY_YIELD static inline int
vos_warm(struct vos_pool *pool, umem_look_t fn, void *arg)
{
	int rc = LIKELY(!umem_is_paged(pool->umem)) ? 0 : umem_warm(pool->umem, fn, arg);

	return rc == -DER_CSUM ? -DER_IO : rc;
}

/** What an open container knows about its changes (vos_change_index.h). */
struct vos_cont_changes {
	struct vos_change_index_df *index;      /**< It is pinned. NULL: the container has no index. */
	daos_epoch_t                newest;     /**< No change is later. */
	daos_epoch_t                skips_to;   /**< Changes up to this epoch get no entries, so that a commit fits into the log. */
	daos_epoch_t                sweep_from; /**< The sweep over old entries continues here. */
};

struct vos_cont {
	struct vos_pool	   *pool;
	struct vos_cont_df   *df; /**< pinned */
	struct vos_untidy     untidy;
	uint32_t	    refs;
	bool		    aggregating;
	uint16_t              lent_before;  /**< df->lent at the opening */
	struct vos_purge      purge;
	daos_epoch_t          revisit_from; /**< Readers from here on have gone since the last aggregation. DAOS_EPOCH_MAX: none */
	struct vos_timeline   timeline;
	uint32_t	    snap_nr;
	daos_epoch_t	   *snaps; /**< ascending */
	daos_epoch_t	    floor; /**< vos_cont_set_floor() */
	daos_epoch_t          keeps_before; /**< vos_cont_keep_epochs() */
	d_list_t	    link;  /**< in pool->conts */
	struct vos_dtx_index *dtx; /**< NULL: nothing is prepared */
	struct vos_dtx_index *dtx_spare; /**< empty, for the next time */
	struct dtx_id	     blocker;
	struct dtx_id	     swept; /**< where vos_dtx_sweep() stopped; zeroed: at the beginning */
	uint64_t              dtx_hlc_max; /**< No prepared or committed ID began later. 0: that is not known yet. */

	struct vos_cont_changes  changes;
	struct vos_commit_group *commit_group; /**< Commits may join it: vos_dtx_commit_grouped(). NULL: there is none. */
};

void vos_cont_get(struct vos_cont *cont);
/** What holds of an open container between two operations, as far as DRAM tells. */
void vos_cont_check_dram(const struct vos_cont *cont);

static inline struct vos_view
vos_view_of(const struct vos_cont *cont, daos_epoch_t epoch, struct vos_ver punch)
{
	return (struct vos_view){epoch, punch, &cont->timeline.rollbacks};
}

/** Returns the newer of @above and the newest punch of @inc that a reader at @epoch sees. */
static inline struct vos_ver
vos_punch_seen(const struct vos_cont *cont, const struct vos_inc_df *inc, daos_epoch_t epoch, struct vos_ver above)
{
	if (LIKELY(inc->punch_nr == 0))
		return above;
	return vos_ver_max(above, vos_inc_punch_shown(cont->pool->umem, inc, &cont->timeline.rollbacks, epoch, epoch));
}

/** Narrows @punch, which is that of the parents, by the punches of @inc. Returns true if something below may be visible. */
static inline bool
vos_inc_enter(const struct vos_cont *cont, const struct vos_inc_df *inc, daos_epoch_t epoch, struct vos_ver *punch)
{
	*punch = vos_punch_seen(cont, inc, epoch, *punch);
	return vos_ver_after(vos_inc_change(inc), *punch);
}

/** Someone who reads blocks found in the trees. */
struct vos_reader {
	uint64_t gen;
	d_list_t link;
};

/* ---- transactions (vos_tx.c) ---- */

void vos_tx_begin(struct vos_pool *pool);
/** Releases that do not know this format have to refuse the pool from this transaction on. */
int vos_tx_format(struct vos_pool *pool, uint32_t version) MUST_CHECK;
/** Number the operation: versions of one epoch are ordered by it. */
int vos_tx_ver(struct vos_cont *cont, daos_epoch_t epoch, struct vos_ver *ret_ver) MUST_CHECK;
/** Something of @epoch is being stored: keep the pool's epoch_max above it. Inside a transaction. */
int vos_epoch_note(struct vos_pool *pool, daos_epoch_t epoch) MUST_CHECK;
/** The change at @epoch, which vos_tx_ver() has numbered, leaves something for aggregation in the dkeys of order number @ord. */
int vos_tx_untidy(struct vos_cont *cont, const daos_unit_oid_t *oid, uint64_t ord, daos_epoch_t epoch) MUST_CHECK;
/** rc 0: book the change of space on @cont (may be NULL), commit, wait until durable. Else abort
 * and return rc. */
MAY_YIELD int vos_tx_end(struct vos_pool *pool, struct vos_cont_df *cont, int rc) MUST_CHECK;
/** As vos_tx_end(), but does not wait: umem_wait_durable(*ret_seq) would. */
MAY_YIELD int vos_tx_end_async(struct vos_pool *pool, struct vos_cont_df *cont, int rc,
			       uint64_t *ret_seq) MUST_CHECK;
/** vos_tx_end() if @waits, and else vos_tx_end_async(). */
MAY_YIELD int vos_tx_end_if(struct vos_pool *pool, struct vos_cont_df *cont, int rc, bool waits) MUST_CHECK;
/** As vos_tx_end_async(), for the end of a prepared transaction: its outcome follows from what is durable already, so readers
 * need not wait for the record of it. */
MAY_YIELD int vos_tx_end_settled(struct vos_pool *pool, struct vos_cont_df *cont, int rc,
				 uint64_t *ret_seq) MUST_CHECK;
/** Until what vos_tx_end_async() gave is durable; then blocks may be used again. */
MAY_YIELD int vos_tx_wait(struct vos_pool *pool, uint64_t seq) MUST_CHECK;
/** Blocks in the trees now will not be written again until put. */
void vos_read_get(struct vos_pool *pool, struct vos_reader *reader);
void vos_read_put(struct vos_pool *pool, struct vos_reader *reader);
/** Make blocks freed so far reusable: waits for the log and for present readers. False if there are
 * none. */
MAY_YIELD bool vos_space_drain(struct vos_pool *pool);
/** Bytes of the heap that updates leave free. */
uint64_t vos_heap_reserve(const struct vos_pool *pool);
/** NOSPACE when an update of about this size would touch the reserve, which is there for copies of what others have (@copy): they
 * leave one percent. */
int vos_space_admit(struct vos_pool *pool, uint64_t heap_bytes, uint64_t blk_nr, bool copy) MUST_CHECK;

/** A small allocation was made: see whether there is something to prepare. */
void vos_prepare_kick(struct vos_pool *pool);
/** Until nothing is being prepared; true if something was. */
MAY_YIELD bool vos_prepare_wait(struct vos_pool *pool);

uint32_t vos_pool_root_crc(const struct vos_pool_df *df);
/** Calls umem_copy_larger() for a closed pool. */
MAY_YIELD int vos_pool_copy_heap(struct vos_store *store, const uuid_t uuid, struct bio_blob *to) MUST_CHECK;

/** Bring a pool of VOS_POOL_VERSION_RELEASED to the present format (vos_upgrade.c). */
MAY_YIELD int vos_pool_upgrade(struct vos_pool *pool) MUST_CHECK;
/** Enlarges the root of an older pool to struct vos_root_df. A full pool keeps its root, which is not an error. */
MAY_YIELD int vos_pool_enlarge_root(struct vos_pool *pool) MUST_CHECK;

/* ---- objects and keys (vos_key.c) ---- */

enum vos_key_kind { VOS_KEY_HASH = 0, VOS_KEY_U64 = 1, VOS_KEY_LEX = 2 };

struct vos_key_probe {
	uint64_t    ord;
	const void *buf;
	uint32_t    bytes;
	uint8_t	    kind;
	int8_t	    edge; /**< -1, 1: before, after all keys of this order number */
};
/** The order of the trees, for two keys of one kind. */
int               vos_key_probe_cmp(const struct vos_key_probe *a, const struct vos_key_probe *b);
enum vos_key_kind vos_dkey_kind(daos_unit_oid_t oid);
enum vos_key_kind vos_akey_kind(daos_unit_oid_t oid);
/** Errors: INVAL empty, or not 8 bytes for an integer | KEY2BIG */
int vos_key_check(enum vos_key_kind kind, const daos_key_t *key) MUST_CHECK;
/** The same errors. */
int   vos_key_probe_init(struct vos_key_probe *probe, enum vos_key_kind kind,
			 const daos_key_t *key) MUST_CHECK;
void *vos_key_bytes(const struct vos_key_df *key);
static inline bool
vos_key_same(const daos_key_t *a, const daos_key_t *b)
{
	return a->iov_len == b->iov_len && memcmp(a->iov_buf, b->iov_buf, a->iov_len) == 0;
}

struct vos_btree vos_obj_tree(const struct vos_pool *pool, struct vos_cont_df *cont);
struct vos_btree vos_key_tree(const struct vos_pool *pool, struct vos_btree_df *df);
struct vos_btree vos_sv_tree(const struct vos_pool *pool, struct vos_sv_root_df *sv);
struct vos_btree vos_cont_tree(const struct vos_pool *pool);
static inline struct vos_evt
vos_akey_evt(struct vos_pool *pool, struct vos_key_df *akey)
{
	return (struct vos_evt){&pool->space, &akey->evt};
}

struct vos_obj_df *vos_obj_find(const struct vos_pool *pool, struct vos_cont_df *cont,
				const daos_unit_oid_t *oid);
struct vos_key_df *vos_key_find(const struct vos_pool *pool, struct vos_btree_df *df,
				const struct vos_key_probe *probe);
static inline struct vos_key_df *
vos_key_of(const struct vos_pool *pool, const struct vos_key_ent_df *ent)
{
	return ent == NULL ? NULL : umem_ptr(pool->umem, ent->key);
}
/** Find or make; inside a transaction. */
int vos_obj_make(struct vos_pool *pool, struct vos_cont_df *cont, const daos_unit_oid_t *oid,
		 struct vos_obj_df **ret_obj) MUST_CHECK;
int vos_key_make(struct vos_pool *pool, struct vos_btree_df *df, enum vos_key_level level,
		 const struct vos_key_probe *probe, struct vos_key_df **ret_key) MUST_CHECK;
/** Take out of the tree; the record and all below stay for the caller (vos_gc_add) to free. */
int vos_key_unlink(struct vos_pool *pool, struct vos_btree_df *df,
		   struct vos_key_df *key) MUST_CHECK;
int vos_obj_unlink(struct vos_pool *pool, struct vos_cont_df *cont,
		   struct vos_obj_df *obj) MUST_CHECK;
/** Free the record itself; nothing is below. */
int vos_key_free(struct vos_pool *pool, struct vos_key_df *key) MUST_CHECK;
int vos_obj_free(struct vos_pool *pool, struct vos_obj_df *obj) MUST_CHECK;
/** Search key of a record among its siblings. */
void vos_key_probe_of(const struct vos_key_df *key, struct vos_key_probe *probe);

/** A key a walk stands on, copied, so that it may go while others run. Zeroed: before the first. */
struct vos_key_pos {
	char		    *buf;
	size_t		     cap;
	struct vos_key_probe probe;
	bool		     set;
};
/** NOMEM, IO */
int vos_key_pos_set(struct vos_key_pos *pos, const struct vos_key_df *key) MUST_CHECK;
/** The first key of @df behind @pos, which then names it; NULL: none. NOMEM, IO */
int  vos_key_pos_next(const struct vos_pool *pool, struct vos_btree_df *df, struct vos_key_pos *pos,
		      struct vos_key_df **ret_key) MUST_CHECK;
void vos_key_pos_fini(struct vos_key_pos *pos);

/* ---- values (vos_value.c) ---- */

/** The single value a reader sees, or NULL. */
const struct vos_sv_df *vos_sv_find(const struct vos_pool *pool, struct vos_key_df *akey,
				    const struct vos_view *view);
int			vos_sv_insert(struct vos_pool *pool, struct vos_key_df *akey,
				      const struct vos_sv_df *sv) MUST_CHECK;
/** As evt_piece_repoint(). */
int vos_sv_repoint(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_ext *x, uint64_t addr,
		   uint32_t flags) MUST_CHECK;
/** As vos_evt_reclaim(). */
struct vos_sv_pos {
	uint64_t epoch; /**< next to look at */
	bool	 older; /**< something before it stays */
	enum { VOS_SV_ABANDON, VOS_SV_RECLAIM, VOS_SV_DONE } phase;
};
int  vos_sv_reclaim(struct vos_pool *pool, struct vos_key_df *akey,
		    const struct vos_readers *readers, struct vos_sv_pos *pos,
		    uint32_t *credits) MUST_CHECK;
/** Free those in [lo, hi] as if they had never been, at most *credits of them. */
int  vos_sv_discard(struct vos_pool *pool, struct vos_key_df *akey, uint64_t lo, uint64_t hi,
		    uint32_t *credits, bool *ret_done) MUST_CHECK;
int  vos_sv_drain(struct vos_pool *pool, struct vos_key_df *akey, uint32_t *credits) MUST_CHECK;
bool vos_akey_is_empty(const struct vos_key_df *akey);
/** Is @iod of the kind of value the akey has, if it has one? */
bool vos_akey_suits(const struct vos_key_df *akey, const daos_iod_t *iod);
/** Sets the type and the record size. Errors: NO_PERM the akey has values of another type */
int vos_akey_admit(struct vos_pool *pool, struct vos_key_df *akey, const daos_iod_t *iod) MUST_CHECK;
/** May a new write have this type (-DER_NO_PERM) and this record size (-DER_INVAL)? */
int vos_akey_check(struct vos_cont *cont, struct vos_key_df *akey, const daos_iod_t *iod, struct vos_ver punch) MUST_CHECK;

/* ---- punches (vos_punch.c) ---- */

struct vos_punch {
	struct vos_cont	 *cont;
	daos_unit_oid_t	  oid;
	daos_epoch_t	  epoch;
	uint64_t	  flags;
	const daos_key_t *dkey;
	unsigned	  akey_nr;
	const daos_key_t *akeys;
};
int vos_punch_keys_check(const struct vos_punch *p) MUST_CHECK;
/** Epoch, keys, conditions. */
int vos_punch_check(const struct vos_punch *p) MUST_CHECK;
/** Inside a transaction. */
int vos_punch_apply(const struct vos_punch *p) MUST_CHECK;

/** May a write have this epoch? INVAL, EP_OLD */
static inline int
vos_epoch_admit(const struct vos_cont *cont, daos_epoch_t epoch)
{
	if (epoch == 0 || epoch == DAOS_EPOCH_MAX)
		return -DER_INVAL;
	return epoch <= cont->df->floor || epoch <= cont->floor ? -DER_EP_OLD : 0;
}

/* ---- visibility (vos_visible.c): does a reader at @epoch, from whom the parents hide all up to
 * @punch, see anything? ---- */

bool vos_akey_visible(struct vos_cont *cont, struct vos_key_df *akey, daos_epoch_t epoch,
		      struct vos_ver punch);
bool vos_dkey_visible(struct vos_cont *cont, struct vos_key_df *dkey, daos_epoch_t epoch,
		      struct vos_ver punch);
bool vos_obj_visible(struct vos_cont *cont, struct vos_obj_df *obj, daos_epoch_t epoch);
/** The same of the dkey, or with @akey of that. */
bool vos_name_visible(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *dkey, const daos_key_t *akey);

/* ---- damaged blocks (vos_damage.c) ---- */

/** @by_device: it is known that the device is to blame. */
void vos_damage_note(struct vos_pool *pool, uint64_t blk, bool by_device);
void vos_damage_clear(struct vos_pool *pool, uint64_t blk);
/** Replaces the unneeded blocks by the damaged ones that are in @unneeded and not in @needed. Takes both; they may be NULL. */
void vos_damage_judge(struct vos_pool *pool, uint64_t *unneeded, uint64_t *needed);
bool vos_damage_has(const struct vos_pool *pool, uint64_t blk);
/** A value has left these packed bytes: blocks that went with it count as mended. */
void vos_damage_left(struct vos_pool *pool, uint64_t addr, uint64_t bytes);
/** Forget those that were freed. */
MAY_YIELD void vos_damage_prune(struct vos_pool *pool);
int vos_damage_check(struct vos_pool *pool) MUST_CHECK;

/* vos_peers.c */
struct vos_btree vos_peer_tree(const struct vos_pool *pool);

/* vos_spared.c */
extern const struct vos_btree_class vos_spared_class;
/** Its `df` is NULL until the first record is stored. */
struct vos_btree vos_spared_tree(const struct vos_pool *pool);
/** Removes the record of a container that was destroyed. */
MAY_YIELD int vos_spared_drop(struct vos_pool *pool, const uuid_t cont) MUST_CHECK;
int           vos_spared_check(struct vos_pool *pool) MUST_CHECK;
uint32_t vos_csum_get(const struct vos_pool *pool, uint64_t blk);
/** Reads one block for a registered reader, and notes it if it is damaged (vos_csum.c). Errors: CSUM | IO it is unreadable */
MAY_YIELD int vos_block_read(struct vos_pool *pool, uint64_t blk, char *buf) MUST_CHECK;

/* ---- all versions of an akey (vos_iter_all.c) ---- */

/** Where a listing of pieces stands; zeroed to begin. */
struct vos_piece_pos {
	uint32_t live; /**< in which part */
	uint32_t level;
	uint64_t lo;
	uint64_t epoch;
};
/** A single value is a piece of one record. False: there is none any more. */
bool vos_piece_next(struct vos_pool *pool, struct vos_key_df *akey, struct vos_piece_pos *pos, struct vos_ext *ret_ext);

/** The newest change of @obj. If @epoch is a snapshot, the newest one that it sees, or 0 (vos_snap_change.c). Does not yield. */
daos_epoch_t vos_obj_change_seen(struct vos_cont *cont, daos_unit_oid_t oid, struct vos_obj_df *obj, daos_epoch_t epoch);

/* ---- checksums of blocks (vos_csum.c) ---- */

uint64_t vos_csum_bytes(uint64_t blk_nr);
/** Note those of blocks that hold @buf; inside the transaction that makes them used. @crcs: they are known, or NULL. @lost: they
 *  are to count as damaged. */
int vos_csum_put(struct vos_pool *pool, uint64_t blk_off, const void *buf, const uint32_t *crcs, uint64_t blk_nr,
		 bool lost) MUST_CHECK;
/** For looks: these are about to be set or compared. */
void vos_csum_look(const struct vos_pool *pool, uint64_t blk_off, uint64_t blk_nr);
/** Of one block; nothing is counted or noted. */
bool vos_csum_matches(const struct vos_pool *pool, uint64_t blk, const void *buf);
/** Is @buf what was written there? CSUM, and the blocks that are not are noted as damaged. */
MAY_YIELD int vos_csum_verify(struct vos_pool *pool, uint64_t blk_off, const void *buf,
		    uint64_t blk_nr) MUST_CHECK;

/* ---- looks of changes and walks (vos_look.c) ---- */

void vos_aim_look(struct vos_cont *cont, const struct vos_aim *aim);

struct vos_ahead {
	struct vos_pool *pool;
	uint32_t         credits; /**< records and values that are still to be looked at */
	daos_epoch_t     since;   /**< what has not changed after it is not entered; 0: all is */
};
/** All below a dkey or akey. */
void vos_ahead_key(struct vos_ahead *a, struct vos_key_df *key);
/** The keys of @df from the one at @pos on; NULL: from the first. */
void vos_ahead_keys(struct vos_ahead *a, struct vos_btree_df *df, const struct vos_key_pos *pos);
/** From where a walk over all of @cont stands; @oid NULL: at the beginning. */
void vos_ahead_cont(struct vos_ahead *a, struct vos_cont_df *cont, const daos_unit_oid_t *oid, const struct vos_key_pos *dkey,
		    const struct vos_key_pos *akey);

/* ---- vos_lend.c ---- */

/** If others wait here and another xstream is idle, that runs @slice while it returns true, a few times at most. It only
 *  reads the trees, as they are now; should they change first, it does not run. False: nothing was lent, and nothing yielded. */
MAY_YIELD bool vos_lend(struct vos_pool *pool, bool (*slice)(void *arg), void *arg);

/* ---- reclaim (vos_gc.c) ---- */

/** Free a few parts of a container that is not in the queue; inside a transaction. NOSPACE: it has no parts left. */
int vos_gc_cont_slice(struct vos_pool *pool, struct vos_cont_df *cont) MUST_CHECK;
/** Queue something unlinked; inside the same transaction. */
int vos_gc_add(struct vos_pool *pool, enum vos_gc_kind kind, void *what,
	       struct vos_cont_df *cont) MUST_CHECK;
