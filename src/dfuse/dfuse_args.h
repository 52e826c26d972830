/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The command line of dfuse; pure. */
#pragma once

#include <limits.h>
#include <daos_cont.h>
#include "base/util.h"

#define DFUSE_INODE_NR_DEFAULT 500000u

/** What the command line says of a feature. */
enum dfuse_choice { DFUSE_CHOICE_DEFAULT, DFUSE_CHOICE_ON, DFUSE_CHOICE_OFF };

struct dfuse_args {
	char        mountpoint[PATH_MAX];
	char        pool[DAOS_PROP_MAX_LABEL_BUF_LEN]; /**< "": not said */
	char        cont[DAOS_PROP_MAX_LABEL_BUF_LEN];
	char        path[PATH_MAX]; /**< that names pool and container; "": none */
	char              subdir[PATH_MAX];           /**< the directory that the mount shows; "": the root */
	char        sys[DAOS_SYS_NAME_MAX + 1]; /**< "": the default */
	char        fuse_opts[512]; /**< what of -o goes to the kernel's mount: ",noexec,..." */
	char              fs_name[512];   /**< of -o fsname; "": none */
	char        snap[DAOS_SNAPSHOT_MAX_LEN];                    /**< to mount; "": none by name */
	uint64_t    snap_epoch;                                     /**< 0: none by epoch */
	char        dump_handles[PATH_MAX], read_handles[PATH_MAX]; /**< "": do not share handles */
	unsigned    thread_nr;      /**< 0: as many as there are cores */
	bool              foreground, caching, multi_user, read_only, allow_other;
	bool              write_behind;        /**< dfuse buffers writes */
	bool              salvages;            /**< daos_cont_salvage() */
	bool              private_snaps;       /**< only root and the user of dfuse may enter .snapshots */
	bool        devices;             /**< device nodes can be opened */
	bool              suid;                /**< set-user-ID bits and file capabilities take effect */
	bool              squashes_root;       /**< root has the rights of the user nobody */
	bool              no_symfollow;        /**< paths do not follow symbolic links */
	bool              on_descriptor;       /**< the mount point is /dev/fd/N: the caller has mounted that device already */
	bool        local_locks;         /**< file locks hold within the mount only */
	unsigned    lock_sec;            /**< how long they outlive it; 0: the default */
	bool        atime, no_dir_atime; /**< reading sets access times; but not of directories */
	bool              strict_atime;        /**< not only the first read after a change sets it */
	bool        exported;            /**< file handles last */
	bool        leases;              /**< names and small new files are durable after fsync, not at once */
	bool              asks_for_leases;     /**< even if an unmount cannot wait for them */
	bool              read_leases;         /**< the mount caches until the engines recall */
	bool        no_io_uring;         /**< requests come through the device, whatever the kernel offers */
	bool              supervised;          /**< a supervisor replaces the daemon after a crash, or for an upgrade */
	bool              upgrade;             /**< do not mount: replace the daemon of the mount point */
	enum dfuse_choice soft_choice;         /**< calls fail after a time without the engines */
	bool              early;               /**< mount first, and then wait for the agent and the engines */
	uint32_t          inode_nr_max;        /**< 0: DFUSE_INODE_NR_DEFAULT */
	bool        show_help, show_version;
};

/**
 * Parse.
 * @param err  [err_bytes] what is wrong, if something is
 * Returns 0 or EINVAL.
 */
int dfuse_args_parse(int argc, char **argv, struct dfuse_args *ret_args, char *err, size_t err_bytes) MUST_CHECK;
/** Print the usage. */
void dfuse_args_usage(const char *program);
