/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files of the diff share. README.md describes the steps. Functions return 0 or an errno. */
#pragma once

#include "dfs/dfs_internal.h"

#include <daos_fs_diff.h>
#include "base/hash.h"

enum diff_side { DIFF_OLD, DIFF_NEW, DIFF_SIDE_NR };

/** A name that was read in both states. */
struct diff_name {
	struct d_hash_node node;
	struct diff_inode *dir;                  /**< NULL: this is the entry of the root directory */
	struct diff_inode *inodes[DIFF_SIDE_NR]; /**< NULL: the name does not exist in that state */
	struct diff_name  *next[DIFF_SIDE_NR];   /**< the next name of the same inode */
	daos_obj_id_t      dir_oid;
	char               name[];
};

/** Records [lo, hi) of each of the chunks from @first_chunk to @last_chunk. The chunk size is not known at first. */
struct diff_span {
	uint64_t first_chunk, last_chunk, lo, hi;
};

/** What the engines have reported about an inode, besides its data. */
enum diff_mark {
	DIFF_MARK_ENTRY = 1 << 0,   /**< Its entry was written, under a name or in its table. */
	DIFF_MARK_PUNCHED = 1 << 1, /**< Its head was punched, which happens only when the file is deleted. */
	DIFF_MARK_PARENT = 1 << 2,  /**< It is a directory with a name that was read. */
};

enum diff_stage {
	DIFF_UNSEEN,
	DIFF_WANTED,  /**< No hint has led to its names. */
	DIFF_LOCATED, /**< Its names are known, or they are not needed. */
	DIFF_LISTED,  /**< It is a directory, and all names in it were read. */
};

/** A file or directory that may have changed, or a directory above one. */
struct diff_inode {
	struct d_hash_node node;
	struct diff_inode *next; /**< in the order of discovery */
	ino_t              ino;
	daos_obj_id_t      oid;   /**< Until a name is known, this may be the file's tail, or zero. */
	uint32_t           marks; /**< enum diff_mark */
	enum diff_stage    stage;
	struct diff_name  *names[DIFF_SIDE_NR];
	struct dfs_entry   entries[DIFF_SIDE_NR]; /**< The mode is 0 if the entry is not known. */
	struct diff_span  *spans;
	size_t             span_nr;

	/* The results of diff_compare(). */
	uint32_t      parts; /**< enum dfs_change_part */
	daos_size_t   size;
	daos_range_t *ranges;
	size_t        range_nr;
};

/** The places of inodes, from a scan of the tree. It may also have places that are out of date. */
struct diff_catalog {
	struct d_hash inodes;
	enum { CATALOG_EMPTY, CATALOG_FILLED } state;
	bool keeps_all; /**< Otherwise a scan adds only directories and wanted inodes. */
};

/** One comparison of two states. */
struct diff_run {
	daos_handle_t         coh; /**< reads the present state */
	dfs_t                *mounts[DIFF_SIDE_NR];
	struct diff_catalog  *catalog;
	struct dfs_diff_info *info;
	struct d_hash         inodes, names;
	struct diff_inode    *first, *last;
};

/** Makes room for one more element in an array of @nr. The capacity is the next power of two. */
static inline int
diff_array_grow(void *array_ptr, size_t nr, size_t element_bytes)
{
	void *larger;

	if ((nr & (nr - 1)) != 0)
		return 0;
	larger = reallocarray(*(void **)array_ptr, nr == 0 ? 1 : 2 * nr, element_bytes);
	if (larger == NULL)
		return ENOMEM;
	*(void **)array_ptr = larger;
	return 0;
}

/* ---- diff_graph.c ---- */

void               diff_graph_init(struct diff_run *run);
void               diff_graph_fini(struct diff_run *run);
struct diff_inode *diff_inode_find(const struct diff_run *run, ino_t ino);
/** Finds or adds an inode. NULL: no memory */
struct diff_inode *diff_inode_get(struct diff_run *run, ino_t ino);
/** Reads a name in both states, unless that was done before. Its inodes get @marks. */
int diff_name_read(struct diff_run *run, daos_obj_id_t dir, const char *name, uint32_t marks) MUST_CHECK;
/** Does the same with each name that a directory has in either state. */
int diff_dir_read(struct diff_run *run, daos_obj_id_t dir, uint32_t marks) MUST_CHECK;
/** Does a path lead to @name, which may be NULL? */
bool diff_name_is_reachable(const struct diff_run *run, const struct diff_name *name, enum diff_side side);
/** Returns the path of a reachable name, which the caller frees. NULL: no memory */
char *diff_name_path(const struct diff_name *name, enum diff_side side);

/* ---- diff_catalog.c ---- */

void diff_catalog_init(struct diff_catalog *catalog, bool keeps_all);
void diff_catalog_clear(struct diff_catalog *catalog);
/** Reads the names that the catalog has for @ino. An empty catalog is filled first, by a scan of the later state. */
int diff_catalog_read_names(struct diff_run *run, ino_t ino) MUST_CHECK;
/** Brings a filled catalog to the later state of a finished run. */
int diff_catalog_advance(const struct diff_run *run) MUST_CHECK;

/* ---- diff_compare.c ---- */

/** Sets the parts, the size and the ranges of an inode whose later entry is known. */
int diff_compare(struct diff_run *run, struct diff_inode *inode) MUST_CHECK;
/** Compares the data of a file whose entry is not known. If that is not possible, the data counts as different. */
int diff_compare_unnamed(struct diff_run *run, struct diff_inode *inode) MUST_CHECK;

/* ---- diff_moment.c ---- */

/** Waits until second @time has begun. Returns a DER. NONEXIST, NOTSUPPORTED: the history does not keep that second */
int diff_moment_await(daos_handle_t coh, uint64_t time, daos_epoch_t *ret_epoch) MUST_CHECK;
/** Settles wanted inodes by the changes of the next second, if the history has that. */
int diff_look_ahead(struct diff_run *run) MUST_CHECK;

/* ---- the steps: diff_collect.c, diff_locate.c, diff_report.c ---- */

int diff_collect(struct diff_run *run) MUST_CHECK;
int diff_locate(struct diff_run *run) MUST_CHECK;
int diff_report(struct diff_run *run, dfs_change_cb_t cb, void *arg) MUST_CHECK;
