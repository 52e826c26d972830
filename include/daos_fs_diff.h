/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The paths that differ between two states of a POSIX container. Not in public DAOS. docs/use/changes.md has examples.
 *
 * A state is the epoch of a snapshot or of a moment (daos_cont_resolve_moment()), or DFS_DIFF_NOW.
 * The functions wait, and return 0 or an errno. One thread at a time may use a dfs_diff_t.
 */
#ifndef __DAOS_FS_DIFF_H__
#define __DAOS_FS_DIFF_H__

#include <sys/stat.h>
#include <daos.h>

#if defined(__cplusplus)
extern "C" {
#endif

/**
 * The present state. If the container's history keeps every second, that is the next second. Otherwise the library takes a snapshot
 * "diff-...", which needs a writable handle, and destroys it when the diff moves on or is closed.
 */
#define DFS_DIFF_NOW ((daos_epoch_t)0)

/** For dfs_diff_open(): if a diff has to scan the tree, it keeps all names in memory, so that later calls need no scan. */
#define DFS_DIFF_FOLLOW 1u

enum dfs_change_kind {
	DFS_CHANGE_REMOVED,
	DFS_CHANGE_CREATED,
	DFS_CHANGE_RENAMED,  /**< The names inside a renamed directory are not reported for that. */
	DFS_CHANGE_MODIFIED, /**< A file that was renamed and modified is reported twice. */
};

enum dfs_change_part {
	DFS_CHANGED_DATA = 1 << 0,
	DFS_CHANGED_ATTRIBUTES =
		1 << 1, /**< permissions, owner, extended attributes, or a modification time that was set on a file */
};

/** Paths begin at the root of the container. All pointers are valid until the callback returns. */
struct dfs_change {
	const char *dfc_path;     /**< in the later state; for a removal, in the earlier state */
	const char *dfc_old_path; /**< of a rename, in the earlier state; otherwise NULL */
	uint32_t    dfc_kind;     /**< enum dfs_change_kind */
	uint32_t    dfc_parts;    /**< of a modification: bits of enum dfs_change_part */
	mode_t      dfc_mode;
	daos_size_t dfc_size; /**< of a regular file that was created or modified; otherwise 0 */
	/** The ascending ranges below dfc_size outside of which the file's bytes are unchanged. They may include equal bytes. */
	const daos_range_t *dfc_ranges;
	uint64_t            dfc_range_nr;
};

/** A result other than 0 ends the list, which then returns that result. */
typedef int (*dfs_change_cb_t)(const struct dfs_change *change, void *arg);

struct dfs_diff_info {
	daos_epoch_t di_from, di_to;
	uint64_t     di_visited_nr; /**< directory entries, files and directories that the client has examined */
	uint64_t     di_scanned_nr; /**< names that it has read in addition, because it had to search the tree for a path */
};

typedef struct dfs_diff dfs_diff_t;

/** Begins at state @from. The handles must stay open. EINVAL the container has no file system | EPERM */
int dfs_diff_open(daos_handle_t poh, daos_handle_t coh, daos_epoch_t from, uint32_t flags, dfs_diff_t **diff);

/**
 * Calls @cb for each change up to state @to, in the order of the paths. If that succeeds, the next call begins at @to.
 * @param info  may be NULL. It is filled in before the first callback.
 * EINVAL @to is too early | ESTALE a state is not kept | ENODATA ranks with a part of the data are excluded |
 * ENOTSUP an engine runs an earlier release | EPERM
 */
int dfs_diff_next(dfs_diff_t *diff, daos_epoch_t to, dfs_change_cb_t cb, void *arg, struct dfs_diff_info *info);

/** Frees @diff. An error means that a snapshot "diff-..." is left. */
int dfs_diff_close(dfs_diff_t *diff);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_FS_DIFF_H__ */
