/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What calls that change files do for quotas. Without quotas none of these sends a request.
 *
 * A call first keeps room with a dfs_hold_*(), which may say EDQUOT, then makes its change, then has the charge follow it. That
 * can't undo the change, so a failure is only logged. In any case the hold ends with dfs_booking_cancel().
 */
#pragma once

#include "dfs/dfs_ledger.h"

/** For a new file of @parent. */
int dfs_hold_new(dfs_obj_t *parent, const struct dfs_entry *entry, struct dfs_booking *hold) MUST_CHECK;
/** For a file to get the owners in @entry, and unless that is NULL to come into @parent. */
int dfs_hold_change(dfs_t *dfs, const struct dfs_entry *entry, const dfs_obj_t *parent, struct dfs_booking *hold) MUST_CHECK;
/**
 * For @name to move from one directory to another, and with @back_name for that one to move the other way.
 * EXDEV: they are under different quotas, and it is a directory or has hard links
 */
int dfs_hold_move(dfs_obj_t *from, const char *name, dfs_obj_t *to, const char *back_name, struct dfs_booking *hold) MUST_CHECK;
/** EXDEV: a name in @parent would put @obj under two quotas. */
int dfs_charge_link_check(dfs_obj_t *obj, const dfs_obj_t *parent) MUST_CHECK;

/** @obj was made just now in @parent, with @entry; it need not have a name. */
void dfs_charge_new(dfs_obj_t *obj, dfs_obj_t *parent, const struct dfs_entry *entry, struct dfs_booking *hold);
/** File @oid has got @name. */
void dfs_charge_moved(dfs_obj_t *parent, const char *name, daos_obj_id_t oid, struct dfs_booking *hold);
/** @obj, whose entry is @key of @oh, has other owners. */
void dfs_charge_given(dfs_obj_t *obj, daos_handle_t oh, const char *key, struct dfs_booking *hold);
/** The file is no more; nor is the quota of a directory. */
void dfs_charge_drop(dfs_t *dfs, daos_obj_id_t oid);

/** Before a write that ends at @end. EDQUOT */
int  dfs_charge_write(dfs_obj_t *obj, daos_size_t end) MUST_CHECK;
/** After it. */
void dfs_charge_wrote(dfs_obj_t *obj);
/** Run @fn, which gives the array of @obj that size, or leaves it longer; it returns a DER. EDQUOT */
int  dfs_charge_resize(dfs_obj_t *obj, daos_size_t size, int (*fn)(daos_handle_t oh, uint64_t size)) MUST_CHECK;

/** The nearest directory with a quota, @oid itself included, or the root. */
int dfs_charge_dir(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_dir) MUST_CHECK;
/** For a count: make the charge of file @oid, which is @name of @parent, right in all. */
int dfs_charge_count(dfs_obj_t *parent, const char *name, daos_obj_id_t oid, bool has_quota) MUST_CHECK;
