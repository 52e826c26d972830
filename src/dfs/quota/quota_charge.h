/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The quota accounting of calls that change files. Without quotas none of these functions sends a request.
 *
 * A call first reserves quota with a dfs_reserve_*() function, which may return EDQUOT. It announces its change with a
 * dfs_intend_*() function, makes the change, and finally updates the file's charge. If that last step fails or never comes, another
 * client does it (quota_intent.c). In every case the call ends the reservation with dfs_delta_cancel().
 */
#pragma once

#include "dfs/quota/quota_ledger.h"

/** Reserves quota for a new file in @parent. */
int dfs_reserve_new(dfs_obj_t *parent, const struct dfs_entry *entry, struct dfs_delta *reservation) MUST_CHECK;
/** Reserves quota for a file to get the owners in @entry, and to move into @parent unless that is NULL. */
int dfs_reserve_change(dfs_t *dfs, const struct dfs_entry *entry, const dfs_obj_t *parent,
		       struct dfs_delta *reservation) MUST_CHECK;
/**
 * Reserves quota for @name to become @to_name in @to, and with @exchanges for the reverse too. This also stores the intents.
 * EXDEV: the directories are under different quotas, and the file is a directory or has hard links.
 */
int dfs_reserve_move(dfs_obj_t *from, const char *name, dfs_obj_t *to, const char *to_name, bool exchanges,
		     struct dfs_delta *reservation) MUST_CHECK;
/** Returns EXDEV if a hard link in @parent would put @obj under two quotas. */
int dfs_charge_link_check(dfs_obj_t *obj, const dfs_obj_t *parent) MUST_CHECK;

/** File @oid is about to get @name in @parent. A reservation can have two intents. */
int dfs_intend_name(const dfs_obj_t *parent, const char *name, daos_obj_id_t oid, struct dfs_delta *reservation) MUST_CHECK;
/** @obj, whose entry is @key of @oh, is about to get other owners. */
int dfs_intend_chown(dfs_obj_t *obj, daos_handle_t oh, const char *key, struct dfs_delta *reservation) MUST_CHECK;
/** If transaction @th commits, dfs_charge_drop() must follow. */
int dfs_intend_drop(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid) MUST_CHECK;

/** Transaction @th gives the new object @oid its first name. This stores its charge, and adds that to @delta. */
int dfs_charge_insert(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid, const struct dfs_charge *charge,
		      struct dfs_delta *delta) MUST_CHECK;
/** Updates the charge of file @oid, whose entry was stored at @place. */
void dfs_charge_placed(dfs_t *dfs, struct dfs_place place, daos_obj_id_t oid);
/** Charges for @obj, which was just created in @parent with @entry. The object need not have a name. */
void dfs_charge_new(dfs_obj_t *obj, dfs_obj_t *parent, const struct dfs_entry *entry, struct dfs_delta *reservation);
/** Updates the charge of file @oid, which has moved to @name in @parent. */
void dfs_charge_moved(dfs_obj_t *parent, const char *name, daos_obj_id_t oid, struct dfs_delta *reservation);
/** Updates the charge of @obj after a change of owner. Its entry is @key of @oh. */
void dfs_charge_chown(dfs_obj_t *obj, daos_handle_t oh, const char *key, struct dfs_delta *reservation);
/** Removes the charge of a deleted file. For a directory it also removes the quota. */
void dfs_charge_drop(dfs_t *dfs, daos_obj_id_t oid);
/** The same, unless the container has been rolled back since @decided_at. */
void dfs_charge_drop_decided(dfs_t *dfs, daos_obj_id_t oid, daos_epoch_t decided_at);

/** Charges for a write that will end at @end. May return EDQUOT. */
int  dfs_charge_write(dfs_obj_t *obj, daos_size_t end) MUST_CHECK;
/** Notes that @obj was written, so that its charge is corrected when it is closed. */
void dfs_charge_wrote(dfs_obj_t *obj);
/** Charges for @size and runs @fn, which resizes the array of @obj or leaves it longer, and returns a DER. May return EDQUOT. */
int  dfs_charge_resize(dfs_obj_t *obj, daos_size_t size, int (*fn)(daos_handle_t oh, uint64_t size)) MUST_CHECK;

/** Finds the nearest directory with a quota, starting at @oid itself. Returns the root if there is none. */
int dfs_charge_dir(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_dir) MUST_CHECK;
/** The same without the write-back cache. */
int dfs_charge_dir_stored(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_dir) MUST_CHECK;
/** Recomputes the whole charge of file @oid, which is @name in @parent, during a recount. */
int dfs_charge_count(dfs_obj_t *parent, const char *name, daos_obj_id_t oid) MUST_CHECK;
