/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Keeps the tree sound, whatever a client believes: no name gets into a removed directory, and no directory gets below itself.
 * Every function that adds a name to a directory, removes a directory or moves one uses the functions here.
 */
#pragma once

#include "dfs/dfs_internal.h"

/** The record is a dkey of the directory that is longer than any name. Code that lists dkeys must skip such keys. */
#define DFS_RECORD_KEY_BYTES (DFS_MAX_NAME + 1)

/** The removal of a directory is one transaction over all its groups and a few more. The engines allow 1,024. */
#define DFS_DIR_GROUP_NR_MAX 1000u

/** Returns @cid, whose number of groups is resolved, with no more groups than a new directory may have. */
static inline daos_oclass_id_t
dfs_dir_class_limit(daos_oclass_id_t cid)
{
	return (uint16_t)cid > DFS_DIR_GROUP_NR_MAX ? cid - (uint16_t)cid + DFS_DIR_GROUP_NR_MAX : cid;
}

/**
 * Stores a new name with its extended attributes. This takes one request and one durable change, except for the first name of a
 * directory. EEXIST | ENOENT: @dir was removed
 */
int dfs_dir_insert(dfs_obj_t *dir, const char *name, const struct dfs_entry *entry, const struct dfs_xattr *xattrs,
		   uint32_t xattr_nr) MUST_CHECK;
/** The same for a file of dfs_open_unnamed(). Also ENOENT: the session has ended, and the file was freed */
int dfs_dir_insert_unnamed(dfs_obj_t *dir, const char *name, const struct dfs_entry *entry,
			   const struct dfs_unnamed *file) MUST_CHECK;
/**
 * Makes transaction @th, which adds @name to @dir, fail if @dir was removed. Pass @dir to the dfs_tx_run_in() that runs it.
 * Normally this sends no request, and the commit tests the record. If that test fails, the next try of the transaction
 * looks for the directory's entry here. @name is NULL if there are several. ENOENT: @dir was removed
 */
int dfs_dir_require(dfs_obj_t *dir, daos_handle_t th, const char *name) MUST_CHECK;
/** A commit has failed with EUSERS. Tries to split @head, and returns the role for the transaction that repeats the insert. */
enum dc_split_role dfs_dir_split_crowded(dfs_t *dfs, daos_obj_id_t head);
/** Transaction @th removes the entry of @dir. This checks that @dir is empty, and removes its record. ENOTEMPTY */
int dfs_dir_retire(dfs_t *dfs, daos_handle_t th, daos_obj_id_t dir) MUST_CHECK;
/** Transaction @th moves a directory. This reads the ancestors of @new_parent. EINVAL: @moved is one of them, or is @new_parent */
int dfs_dir_move_check(daos_handle_t th, daos_obj_id_t moved, const dfs_obj_t *old_parent, dfs_obj_t *new_parent) MUST_CHECK;

/** Returns where the record says that the entry of @dir is. ENOENT: there is no record */
int dfs_record_get(dfs_t *dfs, daos_handle_t th, daos_obj_id_t dir, struct dfs_place *ret_place) MUST_CHECK;
/** Writes the record of a directory that the caller knows to exist. */
int dfs_record_put(dfs_t *dfs, daos_handle_t th, daos_obj_id_t dir, const struct dfs_place *place) MUST_CHECK;
/** Makes sure that @dir has its record. ENOENT: @dir was removed */
int dfs_record_establish(dfs_obj_t *dir) MUST_CHECK;

/*
 * A trail lists the directories through which an open directory was reached. It says where to look for an ancestor that has no
 * record yet. A trail never changes, and NULL is the empty trail.
 */

struct dfs_trail *dfs_trail_get(struct dfs_trail *trail);
void              dfs_trail_put(struct dfs_trail *trail);
/** Returns @above with one more directory. Takes over the caller's reference. */
struct dfs_trail *dfs_trail_extend(struct dfs_trail *above, daos_obj_id_t dir, daos_obj_id_t parent_oid, const char *name);
/** Gives @obj, which was just opened in @parent, its trail. */
void dfs_trail_set(dfs_obj_t *obj, dfs_obj_t *parent);
