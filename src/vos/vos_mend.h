/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Blocks of the data blob that readers or a scrub found damaged, and how they get their bytes back from another copy. */
#pragma once

#include "vos/vos.h"

/** Counts of blocks, since the pool was opened. */
struct vos_damage_stat {
	uint64_t found_nr; /**< that the device returned wrong, or not at all */
	uint64_t mended_nr;
	uint64_t left_nr; /**< damaged at present; also those that were copied as lost */
	uint64_t unneeded_nr; /**< of those: the last walk found that no reader sees their bytes any more */
	uint64_t version;     /**< rises whenever a block becomes damaged or stops being so */
};
void vos_pool_damage(const struct vos_pool *pool, struct vos_damage_stat *ret_stat);
/** Notes the blocks that were damaged at the last vos_pool_damage_save(). Errors: TRUNC a lost page held some | IO */
MAY_YIELD int vos_pool_damage_load(struct vos_pool *pool) MUST_CHECK;
/** vos_pool_damage_save() after a scrub of all blocks. It ends the error TRUNC. */
MAY_YIELD int vos_pool_damage_renew(struct vos_pool *pool) MUST_CHECK;
/** Forgets the damaged blocks that were freed, and stores the rest. One call at a time. Errors: NOSPACE | NOMEM | IO */
MAY_YIELD int vos_pool_damage_save(struct vos_pool *pool) MUST_CHECK;
/** Called when a block is found damaged that was not known to be. Must not yield. */
void vos_pool_set_damage_fn(struct vos_pool *pool, void (*fn)(void *arg), void *arg);

/** A single value, or one extent, as a reader at @epoch sees it. */
struct vos_wanted {
	const unsigned char *cont;
	daos_unit_oid_t      oid;
	daos_key_t           dkey;
	daos_iod_t           iod;
	daos_epoch_t         epoch;
	daos_epoch_t         written; /**< the epoch of the value itself */
	/** Only a copy will do that has reclaimed nothing of what such a reader sees, and no change that is not at least prepared
	 *  here. Else any: the bytes are compared with the block's checksum. */
	bool exact;
	/** Not 0: instead of the records the parcel that holds the first of them, seal and payload, which have so many bytes. As it
	 *  is, also if damaged, and from the other full member with this number. NONEXIST: there are fewer. */
	uint64_t parcel_bytes;
	uint32_t member; /**< For records: so many of the other full members are passed over. */
	/** With @exact: no later member answers for that one, and its own checksum must verify the bytes.
	 *  NONEXIST: there are fewer members. CSUM: its copy is damaged too. */
	bool alone;
	/** If @need_bytes is not 0, only these bytes of the value matter. Damage in its other bytes is no reason to fail. */
	uint64_t need_off, need_bytes;
};
#define VOS_MEND_MEMBER_MAX 16u
struct vos_mender {
	/** All its bytes from another copy. */
	MAY_YIELD int (*read)(void *arg, const struct vos_wanted *wanted, void *buf);
	/** A block of it stays damaged, and a reader may need it. */
	void (*failed)(void *arg, const struct vos_wanted *wanted);
	daos_epoch_t (*now)(void *arg); /**< above all that is stored */
	bool (*stop)(void *arg);
	void *arg;
	/** Does VOS know all snapshots and rollbacks of @cont? If not, or if this is NULL, its blocks count as needed. */
	MAY_YIELD bool (*knows_readers)(void *arg, const unsigned char *cont);
};
/** Find out whose the damaged blocks are, and mend those that can be; in slices that yield. NOMEM, IO */
MAY_YIELD int vos_pool_mend(struct vos_pool *pool, const struct vos_mender *mender) MUST_CHECK;
/** The same for the akey of @wanted, from its lowest record to its highest. Epochs play no part. Errors: also INVAL, KEY2BIG */
MAY_YIELD int vos_value_mend(struct vos_cont *cont, const struct vos_wanted *wanted, const struct vos_mender *mender) MUST_CHECK;

/**
 * An extent of bytes that was written at @wanted's epoch should be @bytes, though its blocks may be as they were written. What
 * differs is put right where it is, and counted. Errors: NONEXIST not all of it is there | those of a fetch
 */
MAY_YIELD int vos_extent_correct(struct vos_cont *cont, const struct vos_wanted *wanted, const char *bytes) MUST_CHECK;

/** How far scrubbing has come. Kept durably for who scrubs: VOS does nothing with it. */
struct vos_scrub_mark {
	uint64_t begun_s; /**< of the last pass, by the wall clock; 0: there was none */
	uint64_t blk_off; /**< where it goes on; 0: it has ended */
};
struct vos_scrub_mark vos_pool_scrub_mark(const struct vos_pool *pool);
MAY_YIELD int vos_pool_set_scrub_mark(struct vos_pool *pool, struct vos_scrub_mark mark) MUST_CHECK;
