/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The entry points of the write-back cache for the rest of libdfs. A mount that holds a directory's lease changes the directory in
 * memory and flushes the changes in batches (README.md). Before dfs_leases_start() these functions cache nothing.
 *
 * libdfs includes no other header of this folder. A caller holds no lock of the cache, so MAY_YIELD tells it no more than that the
 * call can wait, like any call of libdaos. scripts/check-yield therefore requires the mark only inside this folder.
 */
#pragma once

#include "dfs/dfs_internal.h"
#include "dfs/names/dfs_permit.h"

struct client_array_usage;
struct dfs_charge;

/** A result that is not an errno: the cache cannot serve the call, so the caller must send it to the engines. */
#define WB_NOT_CACHED (-1)

/** Says whether wb_setattr() sets the mtime, and whether the entry also has the newest epoch of the file's data. */
enum wb_mtime_mode {
	WB_SET_NO_MTIME,
	WB_SET_MTIME,
	WB_SET_MTIME_AND_EPOCH,
};

/** Frees the cache at unmount. */
void wb_cache_destroy(dfs_t *dfs);
/** Attaches the record of a cached file to an object that was just opened, and detaches it when the object is released. */
MAY_YIELD void wb_obj_attach(dfs_obj_t *obj);
MAY_YIELD void wb_obj_detach(dfs_obj_t *obj);

/** True if changes have outlasted their lease, now or a short while ago. A snapshot that was just taken may lack them. */
MAY_YIELD bool wb_is_late(dfs_t *dfs);

/* ---- calls that the cache serves, or answers with WB_NOT_CACHED ---- */

/** Like dfs_entry_fetch(), but sees dirty names. Never returns WB_NOT_CACHED. */
MAY_YIELD int wb_entry_fetch(dfs_obj_t *dir, const char *name, bool value, struct dfs_entry *ret_entry) MUST_CHECK;
/** Returns the cached entry of an open object. @param ret_plain  the entry is known to have no extended attributes */
MAY_YIELD int wb_entry_get(dfs_obj_t *obj, struct dfs_entry *ret_entry, bool *ret_plain) MUST_CHECK;
/** Loads the entry of @obj if the cache could change it. Waits while the entry is in flight; an error comes from that flush. */
MAY_YIELD int wb_entry_load(dfs_obj_t *obj) MUST_CHECK;
/** Returns the cached size of the object of @entry, and puts its cached mtime into @entry. */
MAY_YIELD int wb_size_get(dfs_t *dfs, struct dfs_entry *entry, struct client_array_usage *ret_data) MUST_CHECK;
/** False if the cache has nothing of @dir, so that the engines have all its names. */
MAY_YIELD bool wb_has_dir(dfs_obj_t *dir);
/** Lists all names of @dir at once. @cb must not wait. */
MAY_YIELD int wb_list(dfs_obj_t *dir, dfs_typed_cb_t cb, void *arg) MUST_CHECK;
/** Does @dir exist? Only the cache is asked. ENOENT: it was removed in the cache, or its name was lost with a batch */
MAY_YIELD int wb_dir_exists(dfs_obj_t *dir) MUST_CHECK;
MAY_YIELD int wb_insert(dfs_obj_t *dir, const char *name, const struct dfs_entry *entry) MUST_CHECK;
/** These two leave an entry that its permit does not cover to the engines. */
MAY_YIELD int wb_unlink(dfs_obj_t *dir, const char *name, mode_t type, const struct dfs_permit *permit,
			struct dfs_gone *ret_gone) MUST_CHECK;
MAY_YIELD int wb_rename(dfs_obj_t *dir, const char *name, const char *new_name, const struct dfs_permit permits[2],
			daos_obj_id_t *ret_oid, struct dfs_gone *ret_gone) MUST_CHECK;
/** Copies mode, owner, atime and ctime from @entry to the cached entry of @obj. */
MAY_YIELD int wb_setattr(dfs_obj_t *obj, const struct dfs_entry *entry, enum wb_mtime_mode how) MUST_CHECK;
/** Returns 0 if the cache will free the object's space once the unlink is stored, or if there is nothing to free. */
MAY_YIELD int wb_destroy_defer(dfs_t *dfs, const struct dfs_gone *gone) MUST_CHECK;

/** Like dfs_charge_dir(), for a cached directory. */
MAY_YIELD int wb_quota_dir(dfs_t *dfs, daos_obj_id_t dir, uint64_t *ret_dir) MUST_CHECK;
/** Returns the charge that the batch of a new file is going to store. */
MAY_YIELD int wb_charge_get(dfs_obj_t *obj, struct dfs_charge *ret_charge) MUST_CHECK;

/* When a write, read or truncate returns WB_NOT_CACHED, the engines have all earlier data of the file. */
#define WB_AT_END UINT64_MAX
/** Writes to a cached file. @param off  [in] the offset, or WB_AT_END [out] the offset that was used */
MAY_YIELD int wb_write(dfs_obj_t *obj, const d_sg_list_t *sgl, daos_off_t *off) MUST_CHECK;
MAY_YIELD int wb_read(dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off, daos_size_t *ret_bytes) MUST_CHECK;
MAY_YIELD int wb_truncate(dfs_obj_t *obj, daos_size_t size) MUST_CHECK;
/** Returns the newest epoch at which cached data of @obj was stored, or 0. */
daos_epoch_t wb_data_epoch(const dfs_obj_t *obj);

/* ---- flushing before a call goes to the engines ---- */

/** Flushes a file's data, or a directory's names and mtime. From then on the engines are the source of its size and mtime. */
MAY_YIELD int wb_obj_uncache(dfs_obj_t *obj) MUST_CHECK;
/** Flushes the dirty names of a directory. */
MAY_YIELD int wb_flush_dir(dfs_t *dfs, daos_obj_id_t dir) MUST_CHECK;
/** Flushes the dirty names of all directories. */
MAY_YIELD int wb_flush_all(dfs_t *dfs) MUST_CHECK;

/** Call it before the engines move the object of @name from directory @from to directory @to. */
MAY_YIELD int wb_move_prepare(dfs_t *dfs, daos_obj_id_t from, const char *name, daos_obj_id_t to) MUST_CHECK;
/** Flushes what a call on an entry needs, and invalidates what it changes. Call wb_bypass_end() afterwards, also after an error. */
MAY_YIELD int wb_bypass_begin(dfs_t *dfs, daos_obj_id_t dir, const char *name, enum dfs_use use) MUST_CHECK;
/** Ends what wb_bypass_begin() began. @param rc  the result of the call */
MAY_YIELD void wb_bypass_end(dfs_t *dfs, daos_obj_id_t dir, enum dfs_use use, int rc);
