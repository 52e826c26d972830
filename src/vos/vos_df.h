/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Durable structures of VOS: what lies in the heap. Little-endian. Drawn in docs/internals/formats/vos.md,
 * whose invariants are cited as "invariant n".
 */
#pragma once

#include "base/dtx_id.h"
#include "base/unit_oid.h"
#include "umem/umem.h"

#define VOS_POOL_MAGIC   0x6c6f6f70736f6164ULL /**< "daospool" */
#define VOS_POOL_VERSION          4u
#define VOS_POOL_VERSION_SEALED   5u /**< the same, from the first parcel on: releases that know none must not open it */
#define VOS_POOL_VERSION_PACKED   6u /**< likewise from the first packed block on */
#define VOS_POOL_VERSION_CHANGES  7u /**< likewise from the first index of changes on */
#define VOS_POOL_VERSION_LOST     8u /**< likewise from the first lost range on */
#define VOS_POOL_VERSION_RELEASED 3u /**< converted when it is opened: vos_upgrade.c */

/** Root of a B+tree. The nodes' layout depends on the class, see vos_btree.h. */
struct vos_btree_df {
	umem_off_t root;
	uint32_t   nr;    /**< entries in the leaves */
	uint32_t   depth; /**< levels; 0: empty, no root */
};
static_assert(sizeof(struct vos_btree_df) == 16, "durable layout");

/** Root object of the heap. */
struct vos_pool_df {
	uint64_t      magic;
	uint32_t      version;
	uint32_t      crc; /**< CRC-32C of the bytes from @uuid up to @conts */
	unsigned char uuid[16];
	uint64_t      data_blk_nr; /**< 0: no data blob */
	umem_off_t    bitmap;      /**< of the data blob, see bio/vea.h */
	uint32_t      blk_bytes;
	uint32_t      reserved;
	struct vos_btree_df conts; /**< uuid -> vos_cont_df */
	umem_off_t    gc_head;     /**< vos_gc_df, oldest first */
	umem_off_t    gc_tail;
	uint64_t      gc_nr;
	uint64_t      obj_nr;
	umem_off_t    csums;       /**< CRC-32C of each block of the data blob, as far as in use; 0: not kept */
	uint64_t            epoch_max;   /**< nothing is stored at a later epoch */
	uint64_t            whole_to;    /**< what members of groups share is all here, of before this epoch; 0: not known */
	uint64_t            scrub[2];    /**< struct vos_scrub_mark */
	uint64_t            untidy_max;  /**< nothing later has left work for aggregation; 0: not known */
	struct vos_btree_df packs;       /**< block -> vos_pack_df */
	umem_off_t          new_table;   /**< the unfinished successor of @bitmap or @csums (vos_grow.c); 0: none */
	struct vos_btree_df peers;       /**< peer -> vos_peer_df */
};
#define VOS_POOL_BYTES_V3 offsetof(struct vos_pool_df, epoch_max)
static_assert(sizeof(struct vos_pool_df) == 192 && VOS_POOL_BYTES_V3 == 112, "durable layout");

/** See vos_peers.h. */
struct vos_peer_df {
	uint64_t peer;
	uint64_t epoch;
};
static_assert(sizeof(struct vos_peer_df) == 16, "durable layout");

struct vos_cont_df {
	unsigned char       uuid[16];
	struct vos_btree_df objs; /**< daos_unit_oid_t -> vos_obj_df */
	uint64_t            used_bytes;
	uint64_t            hae;    /**< highest aggregated epoch */
	uint64_t            floor;  /**< >= hae: aggregation up to here began; older writes are refused */
	uint32_t            op_seq; /**< of the last writing operation; orders those of one epoch */
	uint16_t            kept;   /**< 1: the last aggregation spared what snapshots see */
	uint16_t            lent;   /**< enum vos_leases: the kinds of leases that clients may have */
	struct vos_btree_df dtx_prepared;  /**< dtx_id -> vos_dtx_df */
	struct vos_btree_df dtx_committed; /**< dtx_id -> epoch */
};
static_assert(sizeof(struct vos_cont_df) == 96, "durable layout");

/** A punch: everything below at or before (epoch, seq) is gone for who reads at or after epoch. */
struct vos_punch_df {
	uint64_t epoch;
	uint32_t seq;
	uint32_t reserved;
};
static_assert(sizeof(struct vos_punch_df) == 16, "durable layout");

/** Incarnation log of an object or key: the punches that end its lives, and its newest change. */
struct vos_inc_df {
	uint64_t change_epoch; /**< newest write below that is not quiet, or punch of something below */
	uint32_t change_seq;
	uint32_t punch_nr;
	union {
		struct vos_punch_df punch; /**< punch_nr == 1 */
		struct {
			umem_off_t punches; /**< punch_nr > 1: by epoch, ascending */
			uint32_t   punch_cap;
			uint32_t   quiet; /**< OBJECT: quiet changes below are older than epoch quiet << 32 */
		};
	};
};
static_assert(sizeof(struct vos_inc_df) == 32, "durable layout");
static_assert(offsetof(struct vos_inc_df, quiet) == offsetof(struct vos_inc_df, punch.reserved), "one place for it");

struct vos_obj_df {
	daos_unit_oid_t     oid;
	struct vos_inc_df   inc;
	struct vos_btree_df dkeys;
};
static_assert(sizeof(struct vos_obj_df) == 72, "durable layout");

/** Where bytes are. */
enum vos_media {
	VOS_MEDIA_HOLE = 0,    /**< nowhere: a punched value or extent */
	VOS_MEDIA_HEAP = 1,    /**< behind a vos_blob_df */
	VOS_MEDIA_DATA = 2,    /**< data blob, byte address */
	VOS_MEDIA_CODED = 3,   /**< in cells of an erasure code, in other shards; in place of an address the size of a cell */
	VOS_MEDIA_PARCEL = 16, /**< some of the records of a vos_parcel_df, whose offset the address is */
};
#define VOS_MEDIA_MASK      19u
#define VOS_EXT_HEAD_SHARED 4u /**< DATA: the first block also holds bytes of a neighbour piece */
#define VOS_EXT_TAIL_SHARED 8u
#define VOS_EXT_PACKED      32u /**< DATA: its blocks are packed ones, and not its own */

/** The account of a packed block (vos_pack.h). */
struct vos_pack_df {
	uint64_t blk;
	uint64_t bytes; /**< in use */
};
static_assert(sizeof(struct vos_pack_df) == 16, "durable layout");

/** Bytes in the heap. */
struct vos_blob_df {
	uint32_t refs; /**< pieces of it in use */
	uint32_t bytes;
	uint8_t  data[];
};
static_assert(sizeof(struct vos_blob_df) == 8, "durable layout");

/** A parcel (vos_parcel.h): the bytes of a vos_blob_df. */
struct vos_parcel_df {
	uint64_t blk_off; /**< of the payload on the data blob */
	uint8_t  body[];  /**< the seal; VOS_PARCEL_IN_HEAP: then the payload */
};
#define VOS_PARCEL_IN_HEAP UINT64_MAX
#define VOS_PARCEL_PACKED  (1ULL << 63) /**< the other bits of blk_off are a byte address, in packed blocks */
static_assert(sizeof(struct vos_parcel_df) == 8, "durable layout");

/** A single value. */
struct vos_sv_df {
	uint64_t epoch; /**< first: the key of the history tree; 0: none */
	uint64_t addr;  /**< HEAP: offset of the bytes, an allocation of their own; DATA: byte address */
	uint64_t bytes;
	uint32_t seq;
	uint32_t flags;
};
static_assert(sizeof(struct vos_sv_df) == 32, "durable layout");

/** A piece of an array nobody has overwritten yet. */
struct vos_live_df {
	uint64_t lo; /**< record index; key */
	uint64_t hi; /**< first index behind it */
	uint64_t epoch;
	uint64_t addr;  /**< of its first byte. HEAP: heap offset; DATA: byte address */
	uint32_t seq;
	uint32_t rsize; /**< bytes a record; 0: hole */
	uint32_t delta; /**< HEAP: bytes from vos_blob_df.data to addr */
	uint32_t flags;
};
static_assert(sizeof(struct vos_live_df) == 48, "durable layout");

/** A piece of an array that was overwritten at epoch @death. */
struct vos_hist_df {
	uint32_t level; /**< 2^(level-1) < records <= 2^level; key, 1st part */
	uint32_t seq;
	uint64_t lo;    /**< key, 2nd part */
	uint64_t epoch; /**< key, 3rd part */
	uint64_t hi;
	uint64_t death; /**< visible at e if epoch <= e < death */
	uint64_t addr;
	uint32_t rsize;
	uint32_t delta;
	uint32_t flags;
	uint32_t reserved;
};
static_assert(sizeof(struct vos_hist_df) == 64, "durable layout");

struct vos_sv_root_df {
	struct vos_sv_df    cur;  /**< the newest */
	struct vos_btree_df hist; /**< epoch -> vos_sv_df, the older ones */
};

struct vos_evt_df {
	struct vos_btree_df live;   /**< lo -> vos_live_df, disjoint */
	struct vos_btree_df hist;   /**< (level, lo, epoch) -> vos_hist_df */
	uint64_t            levels; /**< bit i: a piece of level i may be in hist (63: and above) */
	uint64_t            gap_epoch; /**< readers before it may find past pieces where nothing is live */
};
static_assert(sizeof(struct vos_sv_root_df) == 48, "durable layout");
static_assert(sizeof(struct vos_evt_df) == 48, "durable layout");

enum vos_key_level { VOS_DKEY = 1, VOS_AKEY = 2 };
enum vos_akey_type { VOS_AKEY_NONE = 0, VOS_AKEY_SINGLE = 1, VOS_AKEY_ARRAY = 2 };

/** A dkey or an akey, with its key behind: at VOS_DKEY_BYTES or VOS_AKEY_BYTES. */
struct vos_key_df {
	struct vos_inc_df inc;
	uint32_t          key_bytes;
	uint32_t          rsize; /**< AKEY, array: record size last written */
	uint8_t           level; /**< enum vos_key_level */
	uint8_t           type;  /**< AKEY: enum vos_akey_type */
	uint8_t           kind;  /**< enum vos_key_kind, how it is ordered among its siblings */
	uint8_t           summed; /**< 1: a parcel was stored below */
	uint32_t          sum;    /**< then the key's checksum, from that parcel's seal */
	union {
		struct vos_btree_df   akeys; /**< DKEY */
		struct vos_sv_root_df sv;    /**< AKEY, single */
		struct vos_evt_df     evt;   /**< AKEY, array */
	};
};
#define VOS_DKEY_BYTES (offsetof(struct vos_key_df, akeys) + sizeof(struct vos_btree_df))
#define VOS_AKEY_BYTES sizeof(struct vos_key_df)
static_assert(VOS_DKEY_BYTES == 64 && VOS_AKEY_BYTES == 96, "durable layout");

/** Entry of the dkey and akey trees. */
struct vos_key_ent_df {
	uint64_t   ord; /**< hash; integer; or first eight bytes, big-endian */
	umem_off_t key; /**< vos_key_df */
};
static_assert(sizeof(struct vos_key_ent_df) == 16, "durable layout");

struct vos_obj_ent_df {
	daos_unit_oid_t oid;
	umem_off_t      obj;
};
static_assert(sizeof(struct vos_obj_ent_df) == 32, "durable layout");

struct vos_cont_ent_df {
	unsigned char uuid[16];
	umem_off_t    cont;
};
static_assert(sizeof(struct vos_cont_ent_df) == 24, "durable layout");

/** Entry of both trees of transactions. */
struct vos_dtx_ent_df {
	struct dtx_id id;
	uint64_t      value; /**< prepared: offset of vos_dtx_df; committed: epoch */
};
static_assert(sizeof(struct vos_dtx_ent_df) == 32, "durable layout");

/** A prepared transaction. */
struct vos_dtx_df {
	struct dtx_id id;
	uint64_t      epoch;
	uint64_t      bytes; /**< of values, part of the container's used_bytes */
	umem_off_t    ops;   /**< vos_dtx_op_df, in the order they are to be done */
	uint32_t      op_nr;
	uint32_t      note_bytes;
	uint8_t       note[]; /**< whoever made it keeps there what ends it */
};
static_assert(sizeof(struct vos_dtx_df) == 56, "durable layout");

/** One operation. Behind it @body_bytes: the dkey, then @part_nr times part, akey, segments; each begins at 8. */
enum vos_dtx_kind { VOS_DTX_UPDATE = 1, VOS_DTX_PUNCH = 2, VOS_DTX_UPDATE_QUIET = 3 /**< is not the object's newest change */ };
struct vos_dtx_op_df {
	umem_off_t      next;
	daos_unit_oid_t oid;
	uint32_t        kind;
	uint32_t        dkey_bytes; /**< 0: punch of the object */
	uint32_t        part_nr;    /**< 0: punch of the dkey */
	uint32_t        body_bytes;
	uint8_t         body[];
};
static_assert(sizeof(struct vos_dtx_op_df) == 48, "durable layout");

struct vos_dtx_part_df {
	uint32_t akey_bytes;
	uint32_t rsize;  /**< record size; single: bytes */
	uint32_t seg_nr; /**< 0: punch of the akey */
	uint32_t type;   /**< enum vos_akey_type */
};
static_assert(sizeof(struct vos_dtx_part_df) == 16, "durable layout");

struct vos_dtx_seg_df {
	uint64_t lo;
	uint64_t hi;
	uint64_t addr; /**< as in vos_sv_df */
	uint64_t bytes;
	uint32_t media;
	uint32_t reserved;
};
static_assert(sizeof(struct vos_dtx_seg_df) == 40, "durable layout");

/** Something unlinked whose parts are still to be freed. */
enum vos_gc_kind { VOS_GC_CONT = 1, VOS_GC_OBJ = 2, VOS_GC_KEY = 3 };
struct vos_gc_df {
	umem_off_t next;
	umem_off_t what; /**< vos_cont_df, vos_obj_df or vos_key_df */
	umem_off_t cont; /**< vos_cont_df it belonged to, for the accounts */
	uint32_t   kind;
	uint32_t   reserved;
};
static_assert(sizeof(struct vos_gc_df) == 32, "durable layout");

/** The whole root object. That of an older pool ends after @pool, and is enlarged when the pool is opened. */
struct vos_root_df {
	struct vos_pool_df  pool;
	struct vos_btree_df change_indexes; /**< offset of a vos_cont_df -> vos_change_index_ent_df */
	struct vos_btree_df lost_ranges;    /**< (container, object) -> vos_lost_ent_df */
	uint64_t            return_epoch;   /**< vos_pool_return_epoch() */
	uint64_t            damage_lost;    /**< 1: @damaged_blocks has lost entries, and no scrub has ended since */
	struct vos_btree_df damaged_blocks; /**< block / 64 -> vos_damaged_df */
};
static_assert(sizeof(struct vos_root_df) == 256, "durable layout");

/**
 * Under this key, the tree of peers has the offset of a vos_btree_df, whose entries are vos_spared_df. The root has no space for
 * it, and a larger root would take a chunk of its own.
 */
#define VOS_PEER_SPARED (UINT64_MAX - 2)

/** See vos_spared.h. A container has one entry with the epoch 0, and one for each snapshot, in which the other fields are 0. */
struct vos_spared_df {
	unsigned char cont[16];
	uint64_t      epoch;
	uint64_t      until;   /**< Before this epoch, only those snapshots and the moments of @from exist. */
	uint64_t      from[3]; /**< By enum vos_tier. */
	uint64_t      ended;   /**< A bit for each tier that had no moments at the epoch in @from. */
};
static_assert(sizeof(struct vos_spared_df) == 64, "durable layout");

struct vos_lost_ent_df {
	unsigned char   cont[16];
	daos_unit_oid_t oid;
	umem_off_t      ranges; /**< [nr] of struct vos_lost_range (vos_lost.h) */
	uint64_t        nr;
};
static_assert(sizeof(struct vos_lost_ent_df) == 56, "durable layout");

/** Bit i stands for block 64 * @word + i (vos_damage.c). */
struct vos_damaged_df {
	uint64_t word;
	uint64_t bits;
};

struct vos_change_index_ent_df {
	umem_off_t cont;
	umem_off_t index; /**< vos_change_index_df */
};

/** A container's index of changes (vos_change_index.c). */
struct vos_change_index_df {
	struct vos_btree_df changes;        /**< (epoch, seq) -> vos_change_df */
	uint64_t            complete_after; /**< Changes up to this epoch may be missing. UINT64_MAX: the index is being removed. */
	uint64_t            thin_from;      /**< Entries from this epoch on have not been thinned yet. */
};
static_assert(sizeof(struct vos_change_index_df) == 32, "durable layout");

enum vos_change_kind {
	VOS_CHANGE_OBJECT = 1, /**< The object was punched. */
	VOS_CHANGE_ORDER = 2,  /**< @dkey is the order number of the dkey. */
	VOS_CHANGE_PREFIX = 3, /**< @dkey is the offset of a copy of the dkey's first @prefix_bytes. */
};

struct vos_change_df {
	uint64_t        epoch;
	uint32_t        seq;
	uint32_t        previous_seq;
	uint64_t        previous_epoch; /**< An earlier change of the same dkey, or 0. */
	daos_unit_oid_t oid;
	uint64_t        dkey;
	uint32_t        kind; /**< enum vos_change_kind */
	uint32_t        prefix_bytes;
};
static_assert(sizeof(struct vos_change_df) == 64, "durable layout");
