/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Snapshots on a mount. The root of a container has a directory that is not listed, .snapshots, with one entry for each snapshot:
 * its name, or when it was taken. They are containers that can only be read.
 */
#pragma once

#include "dfuse/dfuse.h"
#include "dfuse/dfuse_bypass.h"

#define DFUSE_SNAPS_NAME DFUSE_BYPASS_SNAPSHOTS

/** Returns the snapshot if it is open, or NULL. The caller holds the lock of @d. */
struct dfuse_cont *dfuse_snap_find(struct dfuse *d, const struct dfuse_cont *cont, daos_epoch_t epoch);
/** Mounts a past state of @cont in @snap, which gets no slot and is in no list. */
int dfuse_snap_init(struct dfuse *d, struct dfuse_cont *cont, daos_epoch_t epoch, const char *name,
		    struct dfuse_cont *snap) MUST_CHECK;
/** The snapshot of a container. @param epoch 0: the one called @name. ENOENT */
MAY_YIELD int dfuse_snap_get(struct dfuse *d, struct dfuse_cont *cont, daos_epoch_t epoch, const char *name,
			     struct dfuse_cont **ret_snap) MUST_CHECK;
/** The same by the name of its directory. */
MAY_YIELD int dfuse_snap_lookup(struct dfuse *d, struct dfuse_cont *cont, const char *name,
				struct dfuse_cont **ret_snap) MUST_CHECK;
/** Call @cb with the names of all; not 0 ends that. */
int dfuse_snap_list(struct dfuse_cont *cont, int (*cb)(void *arg, const char *name), void *arg) MUST_CHECK;
/** Is @name in @dir the directory of its snapshots? Unless something else is called so. */
bool dfuse_snap_is_dir(const struct dfuse *d, const struct dfuse_inode *dir, const char *name);
/** That directory. */
int dfuse_snap_dir(struct dfuse *d, struct dfuse_cont *cont, struct dfuse_inode **ret_inode) MUST_CHECK;
