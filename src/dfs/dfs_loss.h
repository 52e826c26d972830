/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Files that have lost data in a way that the engines cannot see. Without a loss in the pool, nothing here sends a request. */
#pragma once

#include <daos_damage.h>
#include <daos_fs.h>
#include "base/util.h"

struct accepted_loss;

/** EIO: the end of the file is lost, so a reader would take a part for the whole. */
int dfs_loss_check_end(dfs_obj_t *file) MUST_CHECK;
/** EIO: a hole in @range stands for lost data. */
int dfs_loss_check_holes(dfs_obj_t *file, daos_range_t range) MUST_CHECK;
/** EIO: the directory may have lost names. */
int dfs_loss_check_names(dfs_obj_t *dir) MUST_CHECK;

/**
 * May an old copy have given the object a name that its other entries do not count? Sends no request, and assumes the worst of
 * what the mount has not fetched. @param settled_at  the epoch of a state that had no such name, or 0
 */
bool dfs_loss_may_hide_name(dfs_t *dfs, daos_obj_id_t oid, daos_epoch_t settled_at);
/** Has any loss hit a group of the object? Sends no request, and says yes if it cannot tell. */
bool dfs_loss_has_hit(dfs_t *dfs, daos_obj_id_t oid);
/** Fetches the container's records of the losses. */
int dfs_loss_refresh(dfs_t *dfs) MUST_CHECK;

/** The losses that a client knew when it examined a file. */
struct dfs_loss_mark {
	daos_handle_t               coh;
	daos_obj_id_t               oid;
	const struct accepted_loss *newest;
};
struct dfs_loss_mark dfs_loss_mark_take(const dfs_obj_t *file);
/** For the completion of an event, which cannot send requests. DER_DATA_LOSS: a later loss has hit a group of the file */
int dfs_loss_check_since(const struct dfs_loss_mark *mark) MUST_CHECK;

/** An anchor of this type stands behind the last remaining name. The next call reports the loss in place of the end. */
#define DFS_ANCHOR_TYPE_LOSS 0x100
/** These two enclose each call of a listing. With @has_names, the error waits for the next call. */
void dfs_loss_before_list(daos_anchor_t *anchor);
int  dfs_loss_after_list(dfs_obj_t *dir, daos_anchor_t *anchor, bool has_names) MUST_CHECK;
/**
 * Calls @op with each name of @dir from @from on, or from the start if that is NULL. It does not report the loss, because its
 * callers examine or repair what remains (dfs_dir.c).
 */
int dfs_each_remaining(dfs_obj_t *dir, const daos_anchor_t *from, dfs_filler_cb_t op, void *arg) MUST_CHECK;

/** Records the end of a file that has survived a loss, so that no later hole counts as lost. A failure can only cause errors. */
void dfs_loss_before_write(dfs_obj_t *file);
/** Records that the bytes from @lo to before @hi were removed on purpose. */
int dfs_loss_punched(dfs_obj_t *file, uint64_t lo, uint64_t hi) MUST_CHECK;

/** The values ascend with the severity. */
enum dfs_loss { DFS_LOSS_NONE, DFS_LOSS_REVERTED, DFS_LOSS_UNREADABLE };
/** Finds what is left of the accepted losses in a file or a directory. */
int dfs_loss_find(dfs_obj_t *obj, enum dfs_loss *ret_loss) MUST_CHECK;

struct pl_layout;
/** Leaves @ret_layout alone unless @loss has hit a group of @oid. The caller frees it. */
int dfs_loss_layout(const struct accepted_loss *loss, daos_obj_id_t oid, struct pl_layout **ret_layout) MUST_CHECK;

/** dfs_list_damaged() under the client's map, and without corrupt blocks. E2BIG: there are more than @name_nr_max names. */
int dfs_damage_walk(daos_handle_t poh, daos_handle_t coh, uint64_t name_nr_max, dfs_damage_cb_t cb, void *arg) MUST_CHECK;
/** EIO: some bytes of the file are in a group that is waiting or lost (dfs_damage.c). */
int dfs_damage_check_file(dfs_obj_t *file) MUST_CHECK;
