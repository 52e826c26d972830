/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** With read leases, dfuse puts small files into the kernel's page cache before programs read them: dfuse_prefetch.c. */
#pragma once

#include <daos_types.h>
#include <sys/stat.h>
#include "base/util.h"

struct dfuse;
struct dfuse_inode;

enum dfuse_prefetch_state {
	DFUSE_PREFETCH_NONE,
	DFUSE_PREFETCH_EXPECTED, /**< the file before it in the listing was opened */
	DFUSE_PREFETCH_STARTED,  /**< a task fetches it, or has done so */
};

/** A part of each inode. */
struct dfuse_prefetch {
	_Atomic enum dfuse_prefetch_state state;
	_Atomic uint64_t next_lo, next_hi; /**< the object of the next small file in the last listing; only a hint */
};

/** A listing names @inode. @param last  [in, out] the last small file of this listing, or nil */
void dfuse_prefetch_listed(struct dfuse *d, struct dfuse_inode *inode, const struct stat *st, daos_obj_id_t *last);
/** A program is opening @inode to read it through the page cache. The caller has not counted that open yet. */
MAY_YIELD void dfuse_prefetch_open(struct dfuse *d, struct dfuse_inode *inode);
