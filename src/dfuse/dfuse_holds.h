/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Keeps the files that are open on this mount when they lose their last name: dfuse_holds.c. */
#pragma once

#include <pthread.h>
#include "base/list.h"
#include "dfuse/dfuse_holder.h"

struct dfuse_inode;

/** The open files of one container. */
struct dfuse_holds {
	pthread_mutex_t     lock;  /* of the list, of the states in it, and of `has_task' */
	d_list_t            files; /* struct dfuse_hold */
	bool                has_task;
	struct dfuse_holder holder;
};

enum dfuse_hold_state {
	DFUSE_HOLD_NONE,    /* the file is not in the list */
	DFUSE_HOLD_WAITING, /* the file is open, and its hold is not due yet */
	DFUSE_HOLD_ACTIVE,  /* the task has a reference to the inode, and has taken the hold or is trying to */
};

/** A part of the inode of a regular file. */
struct dfuse_hold {
	d_list_t              link;
	enum dfuse_hold_state state;
	bool                  is_open;
	uint64_t              due_ns;    /* when the task next takes the hold or checks its holder */
	_Atomic uint32_t      name_hash; /* of the name that the inode has now */
	_Atomic uint64_t      bare_at;   /* the ctime, in ns, at which it was seen to have no extended attributes; 0: never */
	dfs_obj_t            *obj;       /* the task's own open object; NULL: it has no hold */
	uint64_t              holder_id;
	uint64_t              term;       /* of the holder when the hold was stored; 0: the hold may be missing */
	uint64_t              redrop_ns;  /* a drop has failed, and the task repeats it at this time */
	bool                  is_settled; /* the task has tried to take the hold, and has not begun to drop it */
};

void dfuse_holds_init(struct dfuse_holds *holds, dfs_t *dfs);
/** An unlink or rename has returned @rc. If it needs a hold first, this waits a moment and returns true: repeat the call. */
MAY_YIELD bool dfuse_holds_await(int rc) MUST_CHECK;
/** The file has a new name. */
void dfuse_hold_named(struct dfuse_inode *inode, const char *name);
/** The file was just found to have no extended attributes. The caller holds the inode's lock. */
void dfuse_hold_saw_no_xattrs(struct dfuse_inode *inode);
/** Another client keeps the file, which is open here and has just lost a name. This mount takes its own hold without delay. */
void dfuse_hold_hurry(struct dfuse_inode *inode);
