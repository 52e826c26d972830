/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The records of the journal (wb_journal.h). They are a part of dfuse's saved state, so a new layout needs a new
 * RESTART_STATE_VERSION. The process can die between any two instructions. The changes of a directory are therefore numbered, and
 * the records of one change count only once the directory's record has that number.
 */
#pragma once

#include "dfs/writeback/wb_cache.h"
#include "dfs/writeback/wb_journal.h"

/** The first member of each record. They are replayed in this order. */
enum wb_record_kind { WB_RECORD_LOSS, WB_RECORD_DIR, WB_RECORD_DATA, WB_RECORD_UNLINK, WB_RECORD_NAME, WB_RECORD_KIND_NR };

#define WB_RECORD_CLAIM_OF_DIR 0xc1a1d1f0u /* Earlier releases leave padding there. */

struct wb_loss_record {
	uint32_t      kind;
	uint32_t      kinds; /**< a set of enum wb_loss; 0: @uid has lost a claim in this directory */
	daos_obj_id_t oid;
	uid_t         uid;
	uint32_t      scope; /**< WB_RECORD_CLAIM_OF_DIR, or any other value for WB_CLAIM_OF_MOUNT; updated in place */
};

/** A cached directory. With depth 0 it also stands for the lease. Updated in place. */
struct wb_dir_record {
	uint32_t         kind, depth;
	daos_obj_id_t    oid;
	struct dfs_place place;
	uint64_t         lease_serial;
	_Atomic uint64_t until_ns;
	_Atomic uint64_t last_nr; /**< the last change whose records are complete */
	_Atomic uint64_t sent_nr; /**< the engines may have the changes up to this one */
	_Atomic uint64_t done_nr; /**< the changes up to this one are stored or lost */
	uint32_t         has_record, mtime_state;
	struct timespec  mtime;
	daos_epoch_t     epoch;

	struct dc_voucher voucher; /**< of the last commit of the changes up to sent_nr */
};

/** The unsent data of a file. Updated in place: a write that was cut short had no reply, and runs again. */
struct wb_data_record {
	uint32_t         kind, mode;
	daos_obj_id_t    oid;
	uint64_t         chunk_size, capacity;
	_Atomic uint64_t size;
	struct timespec  mtime;
	char             bytes[];
};

struct wb_change {
	uint32_t      kind;
	daos_obj_id_t dir;
	uint64_t      nr;
};

struct wb_unlink_record {
	struct wb_change change;
	struct dfs_entry entry;
	bool             named, has_data, was_plain;
};

/** A dirty name. The newest record of a name counts. */
struct wb_name_record {
	struct wb_change  change;
	uint32_t          state, fields;
	struct dfs_entry  entry;
	bool              had, had_dir, is_claim, missed_quotas, lacks_data;
	uint8_t           found, fate;  /**< in the last attempt to commit; updated in place */
	bool              follows_loss; /**< wb_dir.has_lost_data; updated in place */
	struct dfs_charge charge;       /**< while the file has a data record, that has its size */
	uid_t             creator;
	daos_obj_id_t     had_oid;
	struct timespec   had_ctime;
	char              text[]; /**< the name and a NUL, then the text of a symbolic link and a NUL */
};
