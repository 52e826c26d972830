/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The slot of a key: the name that has its current version, or that would get it. Key "a" is the file "a", or the file
 * "a/%s3key" if "a" is a directory. Key "a/" is the directory "a" unless that is implied, and otherwise a file in it.
 */
#pragma once

#include "s3/s3_object.h"

struct s3_slot {
	struct s3_bucket *b;
	dfs_obj_t        *dir;
	char              name[DFS_MAX_NAME + 1];
	struct s3_object  entry;   /**< what @name has, of any type; not open if the name is vacant */
	bool              reached; /**< false: @name is where the path to the key ends, because it is not a directory */
	dfs_obj_t        *walked;  /**< the last directory that was opened outside the transaction; NULL: the root */
	struct s3_object  folder;  /**< of a key that ends with a slash: its directory, which is in @walked */
	struct s3_object  wrapper; /**< the directory that has the name of the key's file */
};

/**
 * Finds the slot of @key, and loads what it has. A transaction @txn then conflicts with every change of the key.
 * The caller closes the slot in any case. ENOENT the key is not valid | ESTALE try again
 */
int  s3_slot_open(struct s3_bucket *b, struct dfs_txn *txn, const char *key, struct s3_slot *ret_slot) MUST_CHECK;
void s3_slot_close(struct s3_slot *slot);

/** Has the key changed since @txn opened @slot? That matters if the transaction ends without a commit. ERESTART | ESTALE */
int s3_slot_confirm(struct s3_slot *slot, struct dfs_txn *txn) MUST_CHECK;

/** The current version as s3_object_load() leaves it, or NULL. */
struct s3_object *s3_slot_current(struct s3_slot *slot);
/** The directory that has the current version. */
dfs_obj_t *s3_slot_current_dir(struct s3_slot *slot);
/** Finishes opening the current version, and hands it to the caller. ENOENT | ESTALE */
int s3_slot_take(struct s3_slot *slot, enum s3_intent intent, struct s3_object *ret_obj) MUST_CHECK;
