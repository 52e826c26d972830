/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An open directory. dfuse_dirs.c reads its names from the engines, and dfuse_readdir.c passes them to the kernel. */
#pragma once

#include "dfs/dir/dfs_listing.h"
#include "dfuse/dfuse.h"

struct dir_name {
	off_t  offset;
	ino_t  ino;
	mode_t type;
	char   text[];
};

struct dir_handle {
	struct dfuse_inode      *inode; /**< after a rollback, the node of the root stands for another inode */
	const struct dfuse_cont *cont;
	const dfs_obj_t         *obj;   /**< NULL: a directory that is not stored */
	int                      flags; /**< of open() */
	d_list_t                 link;  /**< in dfuse.dirs */

	struct ult_mutex  lock;  /**< of what follows; the callers of the functions below hold it */
	struct dir_name **names; /**< sorted by offset */
	size_t            nr, room;
	off_t             from;       /**< `names' lacks nothing between this offset and its last name */
	bool              end;        /**< `names' reaches to the end of the directory */
	daos_anchor_t     anchor;     /**< where to go on after these names */
	bool              is_ordered; /**< each request brings later names than the one before */
	uint64_t          ticket;     /**< for read leases, from before the first name was read */

	struct dfs_listing *page;        /**< the attributes of the names that were read last, sorted by name; NULL: none */
	uint64_t            page_ticket; /**< from before the page was read */
	daos_obj_id_t       last_small;  /**< for dfuse_prefetch_listed() */
};

static inline bool
dir_name_is_dots(const char *name)
{
	return name[0] == '.' && (name[1] == '\0' || (name[1] == '.' && name[2] == '\0'));
}

/** @param fh  from dfuse_dir_handle_open() */
struct dir_handle *dir_handle_of(uint64_t fh);

/** Prepares the handle for a listing that goes on at @off. It keeps or finds the names that it can, and sends no request. */
MAY_YIELD void dir_handle_seek(struct dir_handle *h, struct dfuse_inode *dir, off_t off);
/** Does the handle have the first name at or after @off, or know that there is none? */
bool dir_handle_reaches(const struct dir_handle *h, off_t off);
/** Reads names until dir_handle_reaches() is true. After an error the handle is empty. */
MAY_YIELD int dir_handle_fill(struct dir_handle *h, struct dfuse_inode *dir, off_t off) MUST_CHECK;
/** The index of the first name at or after @off. */
size_t dir_handle_index(const struct dir_handle *h, off_t off);
/** Where a listing goes on after name @idx. Two names with the same offset may be listed twice, but none is skipped. */
off_t dir_handle_offset_after(const struct dir_handle *h, size_t idx);

/** Replaces the names from @off on with up to @nr_max new ones, and makes their attributes the page. False: there is no page. */
MAY_YIELD bool dir_handle_read_page(struct dir_handle *h, struct dfuse_inode *dir, off_t off, uint32_t nr_max);
/** What the page has of a name, or NULL. */
const struct dfs_listed *dir_handle_page_find(const struct dir_handle *h, const char *name);
void dir_handle_page_drop(struct dir_handle *h);
