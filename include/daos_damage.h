/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Finding the objects and files that are affected when more hosts have failed than a container's redundancy factor allows.
 * Not in public DAOS. docs/operate/data-loss.md describes the procedure for administrators.
 */
#ifndef __DAOS_DAMAGE_H__
#define __DAOS_DAMAGE_H__

#include <daos.h>
#include <daos_changes.h>

#if defined(__cplusplus)
extern "C" {
#endif

/** Further bits of daos_rebuild_status::rs_flags. At most one is set, always together with DAOS_RSF_DEGRADED. */
enum daos_rebuild_damage_flag {
	DAOS_RSF_DATA_WAITING = 1 << 6, /**< some data of the pool is unavailable until excluded ranks return */
	DAOS_RSF_DATA_LOST = 1 << 7,    /**< the pool has lost data, and no administrator has accepted the loss yet */
};

/** The values ascend with the severity. */
enum daos_damage {
	DAOS_DAMAGE_NONE,
	DAOS_DAMAGE_WAITING, /**< the current data is only on excluded ranks; requests wait for them */
	DAOS_DAMAGE_LOST,    /**< no rank has the current data; requests fail with DER_DATA_LOSS */
};

/**
 * Find the worst state of an object's redundancy groups. The function computes it from the pool map that the client has, and
 * sends no request. daos_pool_query() refreshes that map. The object need not exist.
 * Errors: NO_HDL | INVAL | NOMEM | UNINIT
 */
int daos_obj_query_damage(daos_handle_t coh, daos_obj_id_t oid, enum daos_damage *damage);

/**
 * Call @cb for each object whose present state has a block that is corrupt in all replicas in service, as far as reads, rebuilds
 * and scrubs have found such blocks. An object may be reported more than once.
 * Errors: TRUNC a target cannot search all its keys; the other objects were reported | NO_HDL | NO_PERM | INVAL | NOMEM | UNINIT
 */
int daos_cont_list_unreadable(daos_handle_t coh, daos_obj_id_cb_t cb, void *arg);

/**
 * From now on, objects that are opened read-only through @coh do not wait for groups that are waiting or lost. Queries of sizes and
 * lists of dkeys take such groups for empty, and reads of their keys fail. So a file of the kind DFS_DAMAGE_FILE_SIZE can be read,
 * although it is too short if it was sparse. Files of the kind DFS_DAMAGE_FILE cannot be read.
 * Errors: NO_HDL | UNINIT
 */
int daos_cont_salvage(daos_handle_t coh);

/**
 * From now on, a list of keys or a pipeline through @oh leaves out the lost keys of a replica, where it would otherwise fail.
 * Call this before the handle's first use. After daos_cont_salvage(), libdfs does so for each directory that it only reads.
 * Errors: NO_HDL | UNINIT
 */
int daos_obj_salvage(daos_handle_t oh);

/**
 * Find the worst state that any object of the container can be in. Unlike DAOS_PROP_CO_STATUS, this covers objects with less
 * redundancy than rd_fac. Errors: NO_HDL | INVAL | NOMEM | UNINIT
 */
int daos_cont_query_damage(daos_handle_t coh, enum daos_damage *damage);

/**
 * After `dmg pool accept-loss`, reads of what a lost group lacks fail with DER_DATA_LOSS or EIO. This ends these errors for
 * the present and later states: lost keys are absent, and lost ranges are holes. With @only_old_copies, it only makes hidden
 * old copies readable. In a POSIX container, call dfs_settle_names() between these two steps: from the second one on, the
 * removal of a restored name frees its file. The user needs the right to write, and a pool handle that is not read-only.
 * Errors: NO_PERM | NO_HDL | NOTSUPPORTED the pool service is of an earlier release | UNINIT
 */
int daos_cont_accept_loss(daos_handle_t coh, bool only_old_copies);

/**
 * Call @cb for each remaining object with a group whose loss the pool has accepted, and the container has not. An object may be
 * reported more than once. *@may_lack_objects: there is such a loss, so other objects may be gone without a trace.
 * Errors: those of daos_cont_list_objects()
 */
int daos_cont_list_lost(daos_handle_t coh, daos_obj_id_cb_t cb, void *arg, bool *may_lack_objects);

enum dfs_damage_part {
	DFS_DAMAGE_SUPERBLOCK, /**< the file system cannot be mounted */
	DFS_DAMAGE_DIRECTORY,  /**< some or all of its names are missing */
	DFS_DAMAGE_ENTRY,      /**< a name whose attributes cannot be read, such as a hard link */
	DFS_DAMAGE_FILE,       /**< a file with an affected chunk up to its last known byte, or directly after it */
	/**
	 * A file whose affected groups hold none of its bytes, unless the file is sparse or was once longer. Opening it can
	 * fail nevertheless, because the engines cannot confirm its size.
	 */
	DFS_DAMAGE_FILE_SIZE,
};

#define DFS_DAMAGE_SIZE_UNKNOWN ((daos_size_t)-1)

struct dfs_damage {
	const char          *dd_path; /**< from the root of the container; valid until the callback returns */
	daos_obj_id_t        dd_oid;  /**< zero if the entry cannot be read */
	enum dfs_damage_part dd_part;
	enum daos_damage     dd_damage; /**< DAOS_DAMAGE_NONE: it is unreadable for another reason, such as a corrupt block */
	daos_size_t          dd_size;   /**< of a file, according to its intact chunks; else DFS_DAMAGE_SIZE_UNKNOWN */
	bool                 dd_reverted; /**< the loss was accepted, and it can be read, but may have older contents */
};

/** A result other than 0 ends the list, which then returns that result. */
typedef int (*dfs_damage_cb_t)(const struct dfs_damage *damage, void *arg);

/**
 * Walk the tree of a POSIX container, and call @cb for each affected part. The walk sends no request to an affected redundancy
 * group, so it does not wait for excluded ranks. It reads the intact part of a damaged directory, and needs no superblock.
 * After a loss was accepted, it reports each affected file and directory until that is replaced, or daos_cont_accept_loss().
 * Files whose names are missing are not reported; daos_cont_list_objects() finds their objects.
 * Returns 0 or an errno. EINVAL: the container has no file system | EMSGSIZE: the walk has ended, but files with corrupt blocks
 * may be missing, as with DER_TRUNC of daos_cont_list_unreadable()
 */
int dfs_list_damaged(daos_handle_t poh, daos_handle_t coh, dfs_damage_cb_t cb, void *arg);

/**
 * Find a file of the snapshot @epoch that cannot be read because of an accepted loss. A copy of its objects would have zeros.
 * @param examined  [in, out] 0 at first. A success sets it to the epoch of the newest loss that exceeded the container's
 *                  redundancy, if there is one. The tree is walked only for a newer loss.
 * Returns 0 if there is none. ENODATA: @path has the first one, cut to @path_bytes. It is empty in a container without
 * files, which needs daos_cont_accept_loss() | another errno
 */
int dfs_find_lost_file(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, uint64_t *examined, char *path, size_t path_bytes);

enum daos_health {
	DAOS_HEALTH_HEALTHY,
	DAOS_HEALTH_UNCLEAN, /**< DAOS_PROP_CO_STATUS says so */
	DAOS_HEALTH_DAMAGED, /**< the present state has lost blocks, or data that an accepted loss has left unreadable */
	DAOS_HEALTH_UNKNOWN, /**< a target does not reply soon, or too much would have to be read, or may not be read */
};
#define DAOS_HEALTH_QUICK 2000u

/**
 * DAOS_PROP_CO_STATUS follows only from the pool map. This function also asks each target for lost blocks. After an accepted loss
 * that exceeded the container's redundancy, it examines up to @name_nr_max names, such as DAOS_HEALTH_QUICK.
 */
enum daos_health daos_cont_examine(daos_handle_t poh, daos_handle_t coh, uint64_t name_nr_max);
/**
 * Examines all names. If they are intact, it stores the pool map's version in DAOS_PROP_CO_STATUS. Later examinations then read no
 * names, until a rollback or another loss. Errors: those of daos_cont_set_prop()
 */
int daos_cont_confirm_health(daos_handle_t poh, daos_handle_t coh, enum daos_health *ret_health);
/** Returns the status that tools show: "HEALTHY", "UNCLEAN" or "UNKNOWN". */
const char *daos_health_str(enum daos_health health);

/** What a check has found and has not repaired. */
struct dfs_findings {
	uint64_t df_orphan_nr;   /**< objects that no name leads to */
	uint64_t df_hidden_nr;   /**< files and directories with a part that readers do not see */
	uint64_t df_entry_nr;    /**< entries that make no sense */
	uint64_t df_mismatch_nr; /**< objects whose replicas differ, with DFS_CHECK_VERIFY */
	uint64_t df_disputed_nr; /**< objects whose entries contradict each other, as after an old copy has restored a name */
};

/** As dfs_cont_check(), which returns 0 whatever it has found. After a success, @findings says what remains. */
int dfs_cont_check_findings(daos_handle_t poh, const char *cont, uint64_t flags, const char *name, struct dfs_findings *findings);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_DAMAGE_H__ */
