/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Items: an entry that was opened together with extended attributes. One request reads all of them, so they belong to one file
 * even while other clients replace the name. Items are for mounts without a write-back cache. Functions return 0 or an errno.
 */
#pragma once

#include "dfs/dfs_ext.h"
#include "dfs/dfs_format.h"

struct dfs_page_entry;
struct dfs_txn;

/** The names of the extended attributes that come with an item. */
struct dfs_item_attrs {
	const char *value; /**< its value is read */
	const char *flag;  /**< only its presence is reported */
};

struct dfs_item {
	dfs_obj_t       *obj;
	struct dfs_entry entry; /**< of a hard link: the entry that it points to */
	char            *value; /**< NULL: the item lacks that attribute */
	size_t           value_bytes;
	bool             has_flag;
	daos_epoch_t     data_epoch; /**< the newest change of the data that dfs_item_read_whole() has seen */
};

/**
 * Opens @name in @dir (NULL: the root). Symbolic links are not followed. ENOENT
 * @param txn    NULL, or a transaction that commits only if the name and its attributes stay as they are
 * @param attrs  NULL: the item has none
 */
int  dfs_item_open(dfs_t *dfs, struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_item_attrs *attrs,
		   struct dfs_item *ret_item) MUST_CHECK;
/** Opens an entry that a page of @dir has brought with its inode (dfs_sorted.h). Sends no request. */
int dfs_item_open_listed(dfs_obj_t *dir, const struct dfs_page_entry *listed, struct dfs_item *ret_item) MUST_CHECK;
/** A zeroed item may be closed, too. */
void dfs_item_close(struct dfs_item *item);

/** Asks the item's object for its size and newest change. */
int  dfs_item_stat(const struct dfs_item *item, struct stat *ret_st) MUST_CHECK;
/** The attributes that the entry alone gives, with a size of 0. Sends no request. */
void dfs_item_stat_entry(const struct dfs_item *item, struct stat *ret_st);
/** True if the object has one redundancy group. Sends no request. */
bool dfs_oid_is_compact(dfs_t *dfs, daos_obj_id_t oid);
/**
 * Reads a whole file and its attributes with one request. That works if the file has exactly @bytes bytes, no holes, one chunk and
 * one redundancy group. Otherwise the result is ESTALE. @buf must have room for @bytes + 1 bytes.
 */
int dfs_item_read_whole(struct dfs_item *item, void *buf, size_t bytes, struct stat *ret_st) MUST_CHECK;
