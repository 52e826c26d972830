/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The versioned object store of one target: pool -> container -> object -> dkey -> akey -> values,
 * a single value or array extents, each at an epoch. Updates never overwrite: a fetch at epoch e sees
 * the newest value or extent pieces with epoch <= e that no punch at an epoch between hides.
 *
 * Everything here is called on the xstream that opened the pool, which may lend reading to others. No global state.
 */
#pragma once

#include <daos_obj.h>
#include <daos_prop.h>
#include "base/list.h"
#include "base/unit_oid.h"

struct bio_ctx;
struct bio_dev;
struct umem_cache;
struct vos_pool;
struct vos_cont;

struct vos_store {            /**< where a target keeps its pools; the engine fills it in */
	struct bio_ctx *ctx;
	struct bio_dev *wal, *meta, *data; /**< wal and meta NULL: volatile heap; data NULL: no extents, all values in the heap */
	struct bio_dev *const *devs;              /**< all of the engine's: what was made before there were so many may be on any */
	uint32_t               dev_nr;            /**< 0: there are none but those above */
	struct umem_cache     *cache;             /**< of the heaps on devices; NULL: all of each is kept in memory */
	uint32_t        tgt;
	uint32_t        replay_ms; /**< what replaying the log may take when a pool is opened after a crash; 0: 2 s */
	d_list_t        ram_pools; /**< internal: volatile pools, kept from create to destroy; zeroed by the engine */
};
struct bio_blob_id;
/** Where it lies, or would be made. NULL: it would be volatile. */
struct bio_dev *vos_store_dev(const struct vos_store *store, const struct bio_blob_id *id);
/** bio_blob_list() of all its devices; also what other targets have there. */
int             vos_store_list(const struct vos_store *store, int (*cb)(const struct bio_blob_id *id, uint64_t bytes, void *arg), void *arg);
/** Give up the volatile pools of a store; all pools are closed. */
MAY_YIELD void vos_store_fini(struct vos_store *store);
struct vos_pool_size {
	uint64_t meta_bytes; /**< meta blob; the heap is a little smaller (umem_heap_bytes); volatile: the heap */
	uint64_t wal_bytes;  /**< 0: chosen from meta */
	uint64_t data_bytes; /**< 0: no data blob */
	bool     csums;      /**< keep checksums of the data blob, 4 bytes a block in the heap; verify what is fetched */
};

/** What a pool of this size takes on the devices of its roles. */
void vos_pool_space(const struct vos_pool_size *size, struct vos_pool_size *ret_space);

/* ---- pools ---- */
MAY_YIELD int  vos_pool_create(struct vos_store *store, const uuid_t uuid, const struct vos_pool_size *size) MUST_CHECK; /**< EXIST, NOSPACE */
/** A closed pool on devices becomes empty, whatever its state, with checksums. If that is interrupted it is damaged. */
MAY_YIELD int  vos_pool_wipe(struct vos_store *store, const uuid_t uuid) MUST_CHECK;
MAY_YIELD int  vos_pool_destroy(struct vos_store *store, const uuid_t uuid) MUST_CHECK;
MAY_YIELD int  vos_pool_open(struct vos_store *store, const uuid_t uuid, struct vos_pool **ret_pool) MUST_CHECK;
MAY_YIELD void vos_pool_close(struct vos_pool *pool);
struct vos_pool_info {
	uint64_t scm_total, scm_free;   /**< metadata heap */
	uint64_t nvme_total, nvme_free; /**< data blob */
	uint64_t cont_nr, obj_nr;
	uint64_t csum_err_nr;           /**< blocks read since the opening that did not match their checksums */
	uint64_t nvme_packed;           /**< of the data blob, by small values that have left the heap */
	uint64_t shelved_nr, returned_nr; /**< values that have done so since the opening, and that have come back */
};
void vos_pool_query(struct vos_pool *pool, struct vos_pool_info *info);
enum vos_leases { VOS_LEASES_WRITE = 1 << 0, VOS_LEASES_READ = 1 << 1 };
/** Records whether clients may have leases of this kind in the container. The record is durable when this returns. */
MAY_YIELD int vos_cont_set_lent(struct vos_cont *cont, enum vos_leases kind, bool lent) MUST_CHECK;
/** What did that record say when the container was opened? */
bool vos_cont_lent_before(const struct vos_cont *cont, enum vos_leases kind);
/** Nothing in the pool is of a later epoch; the clock that gives epochs must be above it. 0: nothing was stored yet. */
daos_epoch_t vos_pool_epoch_max(const struct vos_pool *pool);
/** The changes that this target's groups share are all here up to this epoch, which is not included. 0: nobody knows;
 *  DAOS_EPOCH_MAX: all, as in a new pool. Kept for who fills targets: VOS does nothing with it. */
daos_epoch_t vos_pool_whole_to(const struct vos_pool *pool);
MAY_YIELD int vos_pool_set_whole_to(struct vos_pool *pool, daos_epoch_t epoch) MUST_CHECK;
/** Up to where versions may have been merged, in whichever container. */
daos_epoch_t vos_pool_merged_max(const struct vos_pool *pool);
/** Have vos_pool_epoch_max() above @epoch, durably, though nothing is stored there. */
MAY_YIELD int vos_pool_epoch_reserve(struct vos_pool *pool, daos_epoch_t epoch) MUST_CHECK;
/** What the log and the checkpointer did since the pool was opened. */
struct vos_pool_stats {
	uint64_t tx_nr, log_write_nr, log_written_bytes, log_used_bytes, log_bytes;
	uint64_t checkpoint_nr, replayed_tx_nr;
};
void vos_pool_stats(struct vos_pool *pool, struct vos_pool_stats *stats);
/** Lazy: changes return when they are in the log's buffer, which is written at once but not waited for. A crash loses the
 *  newest of them, never a part of one, never one before another. For caches and measurements; off by default. */
void vos_pool_set_lazy(struct vos_pool *pool, bool lazy);
/** Space kept for what must not fail (punch, aggregation); updates see NOSPACE when it would be touched. */
void vos_pool_set_reserve(struct vos_pool *pool, uint32_t percent);
/** Called by an update that finds more than VOS_FULL_PCT of metadata or data in use; again, when it was below VOS_ROOMY_PCT
 *  meanwhile. Must not yield. */
#define VOS_FULL_PCT  80u
#define VOS_ROOMY_PCT 70u
typedef void (*vos_full_fn_t)(void *arg);
void vos_pool_set_full_fn(struct vos_pool *pool, vos_full_fn_t fn, void *arg);
/** Called when a page of the metadata is needed and found damaged: what needs it fails with IO. Must not yield. */
void vos_pool_set_lost_fn(struct vos_pool *pool, void (*fn)(void *arg), void *arg);
/** IO: that has happened in the middle of something, and no answer of this pool is to be trusted until it is opened again. */
int vos_pool_sight(const struct vos_pool *pool) MUST_CHECK;
/** Values of at least this many bytes go to the data blob. Default 4096. */
void vos_pool_set_data_thresh(struct vos_pool *pool, uint32_t bytes);
/** When values of 128 bytes to 4 KiB move from the heap to the data blob; they come back when they are used. */
enum vos_shelving {
	VOS_SHELVE_NEVER, /**< the default; and all that a pool without log or data blob can do */
	VOS_SHELVE_WHEN_FULL,
	VOS_SHELVE_ALWAYS, /**< for tests */
};
/** Once after the opening. */
void vos_pool_set_shelving(struct vos_pool *pool, enum vos_shelving mode);
/** Move all that can go, used or not. NOSPACE, NOMEM, IO */
MAY_YIELD int vos_pool_shelve(struct vos_pool *pool) MUST_CHECK;

/* ---- containers ---- */
MAY_YIELD int  vos_cont_create(struct vos_pool *pool, const uuid_t uuid) MUST_CHECK;   /**< EXIST */
/** Until nobody has it open: at most for @ns, then -DER_TIMEDOUT. */
MAY_YIELD int vos_cont_wait_closed(struct vos_pool *pool, const uuid_t uuid, uint64_t ns) MUST_CHECK;
MAY_YIELD int  vos_cont_destroy(struct vos_pool *pool, const uuid_t uuid) MUST_CHECK;  /**< BUSY while open; space is reclaimed in slices afterwards */
int  vos_cont_open(struct vos_pool *pool, const uuid_t uuid, struct vos_cont **ret_cont) MUST_CHECK; /**< NONEXIST; counted */
void vos_cont_close(struct vos_cont *cont);
/** All containers, by uuid; @cb may not change anything; what it returns other than 0 ends and is returned. */
int vos_cont_list(struct vos_pool *pool, int (*cb)(const uuid_t uuid, void *arg), void *arg) MUST_CHECK;
struct vos_cont_info {
	uint64_t     obj_nr, used_bytes;
	daos_epoch_t hae;   /**< The highest aggregated epoch. */
	daos_epoch_t floor; /**< At least hae. An aggregation up to here has begun, but may have been stopped. */
	bool         busy;  /**< An aggregation or a discard is running. */
};
void vos_cont_query(struct vos_cont *cont, struct vos_cont_info *info);
/** Epochs that stay readable whatever is aggregated; to be told after
 *  each open, before aggregating, and when they change. */
int vos_cont_set_snapshots(struct vos_cont *cont, const daos_epoch_t *epochs, uint32_t nr) MUST_CHECK;
/** No change at or before @epoch from now on (EP_OLD), those under way included: what a reader at it sees stays. Forgotten when the
 *  container is closed. */
void vos_cont_set_floor(struct vos_cont *cont, daos_epoch_t epoch);
/** This is a copy of a container that was aggregated up to @epoch: readers before it would miss what was merged there. Snapshots
 *  stay readable, and older writes that are prepared can still be committed. BUSY: the container is being aggregated. */
MAY_YIELD int vos_cont_set_merged(struct vos_cont *cont, daos_epoch_t epoch) MUST_CHECK;
/** Is @epoch among those of the last vos_cont_set_snapshots()? */
bool vos_cont_has_snapshot(const struct vos_cont *cont, daos_epoch_t epoch);
/** Is what a reader at @epoch sees still there? */
bool vos_cont_epoch_kept(const struct vos_cont *cont, daos_epoch_t epoch);
/** May a snapshot be taken at @epoch? Not when what it would show was merged, or is being merged.
 */
bool vos_cont_epoch_whole(const struct vos_cont *cont, daos_epoch_t epoch);
/** Until an answer shows nothing that a crash could take back. What was prepared may be only that again: vos_dtx_mark(). */
MAY_YIELD int vos_cont_wait_durable(struct vos_cont *cont) MUST_CHECK;

/* ---- metadata that is not in memory ---- */
/** May some of its pool's be so? Then all that looks into it may yield. */
bool vos_cont_is_paged(const struct vos_cont *cont);
/** What a change is about. None of it need be valid. */
struct vos_aim {
	daos_unit_oid_t   oid;
	const daos_key_t *dkey;  /**< NULL: the object */
	unsigned          nr;    /**< of @iods, or else of @akeys */
	const daos_iod_t *iods;  /**< of an update */
	const daos_key_t *akeys; /**< of a punch */
};
/** A change never waits for metadata, its thread does. So read beforehand what it will need, while others go on. IO: it is lost. */
MAY_YIELD int vos_aim_warm(struct vos_cont *cont, const struct vos_aim *aim) MUST_CHECK;

/* ---- update and fetch ---- */
struct vos_io;
#define VOS_IOD_MAX 4096
/** Flags are the public DAOS_COND_* bits, and for updates these. */
#define VOS_UPDATE_AT_END \
	(1ull << 62) /**< alone: each array must end where its first extent begins. EXIST it is longer | NONEXIST shorter */
#define VOS_UPDATE_BEYOND (1ull << 61) /**< the same, but an array may end before that: EXIST alone */
/**
 * For updates and punches of what another member has, at whatever epoch it was. It implies JUDGED.
 * A copy that needs no data block returns before it is durable, so the caller ends with vos_cont_wait_durable().
 */
#define VOS_UPDATE_COPY   (1ull << 59)
#define VOS_UPDATE_LOST   (1ull << 58) /**< with COPY: no member can read these bytes; readers here get CSUM, too */
#define VOS_UPDATE_JUDGED (1ull << 60) /**< updates and punches of transactions: whoever leads the group found that it may happen */
#define VOS_UPDATE_QUIET  (1ull << 63) /**< is not the object's newest change (vos_obj_query_key) */
/** Fetches. Without one of the first two, parcels (vos_sealed.h) are MISMATCH. */
#define VOS_FETCH_SEALED    (1ull << 50) /**< parcels as they are, by vos_io_piece(); other values are MISMATCH */
#define VOS_FETCH_OPENED    (1ull << 49) /**< of parcels the records, verified. NOTSUPPORTED: they are compressed or encrypted */
#define VOS_FETCH_RAW       (1ull << 48) /**< also blocks that do not match their checksums */
#define VOS_FETCH_UNCHECKED (1ull << 47) /**< blocks need not be checked: the reader verifies seals, and asks again without this */
/**
 * Reserve space for an update and say where its bytes must land.
 * @param iods  [nr] borrowed until vos_update_end(); iod_size 0 = punch of that akey's value or extents
 * @param epoch any order is right, ascending is fast; of one epoch the last write counts
 * @param dkey  borrowed until vos_update_end(), as @iods are
 * Errors: NOSPACE nothing stays reserved | INVAL | EXIST, NONEXIST conditional | REC2BIG | KEY2BIG | EP_OLD at or before
 * what is aggregated (or being aggregated)
 */
MAY_YIELD int vos_update_begin(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags, const daos_key_t *dkey,
			       unsigned nr, const daos_iod_t *iods, struct vos_io **ret_io) MUST_CHECK;
/** Memory of iod @idx, in the order of its recxs: fill it (update) or read it (fetch). An iov with NULL iov_buf is a hole
 *  (fetch only), iov_buf_len bytes long. Valid until end. */
d_sg_list_t *vos_io_sgl(struct vos_io *io, unsigned idx);
/** About how much of that memory is for blocks of the data blob. */
uint64_t vos_io_blob_bytes(const struct vos_io *io);
/** Fetch: record size found (0: nothing there) and bytes that exist at the epoch. */
uint64_t vos_io_iod_size(struct vos_io *io, unsigned idx);
/** rc 0: write what must be on the data blob, commit one transaction, return when durable. Else give everything back. Frees @io. */
MAY_YIELD int vos_update_end(struct vos_io *io, int rc) MUST_CHECK;
/** Look up, and read from the data blob. Missing keys are not errors: iod_size 0. Conditional fetch flags: NONEXIST. */
MAY_YIELD int vos_fetch_begin(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags, const daos_key_t *dkey,
			      unsigned nr, const daos_iod_t *iods, struct vos_io **ret_io) MUST_CHECK;
MAY_YIELD void vos_fetch_end(struct vos_io *io);
/* Values may be *coded*: they exist as others do, but their bytes are elsewhere. A fetch that meets one fails with NOTAPPLICABLE,
 * unless it has one of these flags; to that it looks like a hole, and vos_io_stretch() tells the difference. */
#define VOS_FETCH_CODED (1ull << 56)
#define VOS_FETCH_DRY   (1ull << 55) /**< nothing is read: all looks like holes */
/** What stands behind one iov of a fetch. */
struct vos_stretch {
	daos_epoch_t epoch; /**< when it was written; 0: a hole */
	uint32_t     code;  /**< what its writer noted in place of the bytes; 0: they are here */
};
struct vos_stretch vos_io_stretch(const struct vos_io *io, unsigned idx, uint32_t iov_idx);
/** Is anything that the fetch found coded? */
bool vos_io_is_coded(const struct vos_io *io);
/** vos_obj_update() of one single value or extent that is coded; @code is not 0. */
MAY_YIELD int vos_obj_update_coded(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags,
				   const daos_key_t *dkey, const daos_iod_t *iod, uint32_t code) MUST_CHECK;
/** Record sizes alone, [nr], of what is there in the extents given; 0: nothing. Reads no data. */
MAY_YIELD int vos_fetch_sizes(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags,
			      const daos_key_t *dkey, unsigned nr, const daos_iod_t *iods, uint64_t *sizes) MUST_CHECK;
/** Both with the caller's memory: copies. Fetch sets iod_size, sg_nr_out and iov_len. */
MAY_YIELD int vos_obj_update(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags, const daos_key_t *dkey,
			     unsigned nr, const daos_iod_t *iods, const d_sg_list_t *sgls) MUST_CHECK;
MAY_YIELD int vos_obj_fetch(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags, const daos_key_t *dkey,
			    unsigned nr, daos_iod_t *iods, d_sg_list_t *sgls) MUST_CHECK;
/** Punch the object (dkey NULL), the dkey (akey_nr 0), or akeys, at @epoch. */
MAY_YIELD int vos_obj_punch(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags, const daos_key_t *dkey,
			    unsigned akey_nr, const daos_key_t *akeys) MUST_CHECK;

/** The newest change of an object was at @epoch: what was copied quietly does not say so. It is not durable yet. */
MAY_YIELD int vos_obj_note_change(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch) MUST_CHECK;

/* ---- iteration and queries ---- */
enum vos_iter_type {
	VOS_ITER_OBJ, VOS_ITER_DKEY, VOS_ITER_AKEY, VOS_ITER_SINGLE, VOS_ITER_RECX,
	VOS_ITER_SINGLE_ALL, VOS_ITER_RECX_ALL, /**< all versions in [epoch_lo, epoch], seen or not, holes too */
};
struct vos_iter_param {
	struct vos_cont *cont;
	daos_unit_oid_t  oid;
	daos_key_t       dkey, akey;   /**< as far as the type needs */
	daos_epoch_t     epoch;        /**< what is visible at it */
	daos_epoch_t     epoch_lo;     /**< OBJ, DKEY, AKEY: leave out where nothing changed since, as far as known; 0: none */
	bool             reverse;      /**< RECX: descending. RECX_ALL: what is overwritten meanwhile is not missed */
	bool             all;          /**< OBJ, DKEY, AKEY: whatever is recorded, seen or not */
	bool             takes_gaps;   /**< DKEY, AKEY: lost ranges are no error */
	bool             lends;        /**< the callback may run on another thread, while other ULTs do */
};
struct seal_note;
struct vos_punch_df;
struct vos_iter_entry {
	daos_unit_oid_t oid;
	daos_key_t      key;        /**< borrowed until the callback returns */
	daos_recx_t     recx;
	daos_epoch_t    epoch;      /**< of the value; of the newest change for keys, where known */
	daos_epoch_t    death;      /**< *_ALL: when it was overwritten; DAOS_EPOCH_MAX: not yet */
	uint64_t        rsize;      /**< record size */
	uint32_t                   code;       /**< as in struct vos_stretch */
	const struct seal_note    *note;       /**< SINGLE, RECX: if it is one; borrowed as @key is */
	uint32_t                   punch_nr;   /**< OBJ, DKEY, AKEY with `all`: when it was punched, vos_entry_punch() */
	const struct vos_punch_df *punches;
	bool            is_array;   /**< AKEY */
	bool                       is_bare;    /**< DKEY: it has no akeys, not even punched or lost ones */
	bool                       summed;     /**< DKEY, AKEY: a parcel was stored below, */
	uint32_t                   key_sum;    /**< which had this checksum of the key */
};
daos_epoch_t vos_entry_punch(const struct vos_iter_entry *ent, uint32_t idx);
/** Return 0 to go on, > 0 to stop (vos_iterate() returns 0, the anchor continues AFTER this entry), < 0 to fail
 *  (vos_iterate() returns that, the anchor continues AT this entry). May not yield, nor change anything. */
typedef int (*vos_iter_cb_t)(const struct vos_iter_entry *ent, void *arg);
/** From @anchor (zeroed: the start) on; at the end the anchor is EOF (daos_anchor_is_eof). Survives changes in between. Yields between slices of entries. */
MAY_YIELD int vos_iterate(const struct vos_iter_param *param, enum vos_iter_type type, daos_anchor_t *anchor, vos_iter_cb_t cb, void *arg) MUST_CHECK;

/** DAOS_GET_DKEY/AKEY/RECX | DAOS_GET_MAX/MIN, on integer keys as in daos_obj_query_key(). Key memory is the caller's (8 bytes).
 *  @ret_cell_size: record size of the extents found; @ret_max_write: newest change of the object; both may be NULL.
 *  Flags 0: that alone, prepared ones included; keys and recx may be NULL. -DER_NONEXIST. */
MAY_YIELD int vos_obj_query_key(struct vos_cont *cont, daos_unit_oid_t oid, uint32_t flags, daos_epoch_t epoch, daos_key_t *dkey, daos_key_t *akey,
				daos_recx_t *recx, daos_size_t *ret_cell_size, daos_epoch_t *ret_max_write) MUST_CHECK;
/** No change of the object, quiet and prepared ones included, is later than *@ret_epoch (0: there is no record of the object).
 *  *@ret_has_data: it has a visible value, or a prepared change. */
MAY_YIELD int vos_obj_last_change(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t *ret_epoch,
				  bool *ret_has_data) MUST_CHECK;

/* ---- arrays cut into chunks: cell i of the array is record i % chunk_cells of integer dkey i / chunk_cells + 1 ---- */
struct vos_array_map {
	uint64_t     chunk_cells; /**< at least 1 */
	uint64_t     from;        /**< the first cell that is asked about */
	daos_recx_t *runs;        /**< [nr_max], at least 1: stretches that have data, ascending, as cells of the array */
	uint32_t     nr_max, nr;
	uint64_t     next; /**< runs are complete up to this cell; UINT64_MAX: to the end */
};
/** Where an array has data. Looks at a bounded number of chunks: go on from @next. INVAL the dkeys are no integers. */
MAY_YIELD int vos_array_map(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *akey,
		  struct vos_array_map *map) MUST_CHECK;
/** How many cells have data: counted in the first @look_nr extents, beyond them estimated. */
MAY_YIELD int vos_array_used(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *akey,
			     uint32_t look_nr, uint64_t *ret_cells) MUST_CHECK;

/* ---- space that nobody can see any more ---- */
/** Merge and reclaim what only readers before @epoch can see, snapshots excepted, in slices that yield; @stop (may be NULL) is asked between slices. Returns 0
 *  when stopped, too: the container's hae tells. Writes at or before @epoch are refused from its start on, so it must
 *  be older than what may still be under way. BUSY: already running. */
MAY_YIELD int vos_aggregate(struct vos_cont *cont, daos_epoch_t epoch, bool (*stop)(void *arg), void *arg) MUST_CHECK;
/**
 * Take back all writes and punches of epochs in [lo, hi], of @oid (NULL: of all objects), as if they had never been; yields
 * between slices. Interrupted, it is to be repeated. Nobody should read or write in that range meanwhile.
 * Errors: EP_OLD part of the range is aggregated (all of what is may be discarded: lo 0) | BUSY aggregation or another
 * discard runs, or a transaction is prepared in the range.
 */
MAY_YIELD int vos_discard(struct vos_cont *cont, const daos_unit_oid_t *oid, daos_epoch_t lo, daos_epoch_t hi) MUST_CHECK;
/** Committed versions that another member of the group does not have. */
struct vos_surplus {
	daos_unit_oid_t   oid;
	const daos_key_t *dkey, *akey; /**< NULL: the level above is meant. */
	daos_epoch_t      lo, hi;
	enum vos_surplus_kind {
		VOS_SURPLUS_ALL,     /**< All values and punches at this level and below. */
		VOS_SURPLUS_VALUES,  /**< The values of the akey. */
		VOS_SURPLUS_PUNCHES, /**< The punches of this level. */
	} kind;
};
/** Discards them, even if their epochs are aggregated. Prepared transactions stay. BUSY: aggregation or another discard runs. */
MAY_YIELD int vos_discard_surplus(struct vos_cont *cont, const struct vos_surplus *surplus) MUST_CHECK;
/** Free what destroyed containers and aggregated punches left, at most @credits items. Returns the number left to do (0: none), or an error. */
MAY_YIELD int vos_gc(struct vos_pool *pool, unsigned credits) MUST_CHECK;
/** Where a scrub stands; zero to start. */
struct vos_scrub {
	uint64_t blk_off;
	uint64_t checked_nr, bad_nr; /**< blocks */
	bool     ended;              /**< all were looked at; the next call begins again */
	int (*bad)(void *arg, uint64_t blk_off); /**< NULL, or told of each; not 0 ends */
	void    *arg;
};
/** Read about @blk_nr more blocks that are in use, and compare them with their checksums. Those that differ, or cannot be
 *  read, are noted for vos_pool_mend(). */
MAY_YIELD int vos_pool_scrub(struct vos_pool *pool, struct vos_scrub *scrub, uint32_t blk_nr) MUST_CHECK;
struct umem_scrub;
/** The same for the pages of the metadata: umem_scrub(). */
MAY_YIELD int vos_pool_scrub_meta(struct vos_pool *pool, struct umem_scrub *scrub, uint64_t bytes) MUST_CHECK;
/** Walk all of it and check the invariants of every structure. DF_INVAL, with a log line that says what and where. */
int vos_pool_check(struct vos_pool *pool) MUST_CHECK;
struct vos_repair { uint64_t account_nr, blk_nr, ref_nr; /**< put right: counts, blocks used or free, references */ };
/** The same walk; accounts that differ from what was found are put right, in one transaction. DF_INVAL: a structure itself is
 *  damaged; nothing was changed. Nothing else may use the pool, which is to be closed afterwards. */
MAY_YIELD int vos_pool_repair(struct vos_pool *pool, struct vos_repair *done) MUST_CHECK;
