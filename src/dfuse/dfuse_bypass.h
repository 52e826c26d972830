/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the interception library (src/intercept) and a mount tell each other, by ioctl(2) on an open file. */
#pragma once

#include <dfuse_ioctl.h>

#define DFUSE_BYPASS_MAGIC 0xda0511b1U /* another one when a meaning changes */

/** A container as a mount shows it. Bytes that are not used are 0, so two can be compared. */
struct dfuse_bypass_mount {
	uuid_t   pool, cont;
	uint32_t read_only;
	uint32_t desc_bytes;
	char     desc[256]; /**< of dfs_local2global() */
};

/** Where a file's data is. It gives no rights: who uses it connects under their own name. */
struct dfuse_bypass_file {
	uint32_t                  magic;
	uint32_t                  paged;      /**< this open file is read and written through a cache */
	uint32_t                  write_back; /**< only from earlier releases: the kernel holds changed pages back */
	struct dfuse_bypass_mount mount;
	uint32_t                  desc_bytes;
	char                      desc[6144]; /**< of dfs_obj_local2global() */
};

struct dfuse_bypass_range {
	uint64_t offset, bytes;
	uint64_t size_before; /**< of the file, as the kernel had it */
	uint64_t epoch;       /**< of the write; 0: unknown */
};

#define DFUSE_BYPASS_SNAPSHOTS ".snapshots" /* a name that a mount has, and the store has not */
#define DFUSE_BYPASS_MARK_NR   (1u << 19)

/** Shared memory of System V, which the mount writes. A file or directory whose count is 0 is stored as the kernel knows it. */
struct dfuse_bypass_marks {
	uint64_t         token; /**< random: in another namespace the segment's ID means another one */
	_Atomic uint16_t counts[DFUSE_BYPASS_MARK_NR];
};

/** Files that were made one after another lie side by side, and so take few pages. */
static inline uint32_t
dfuse_bypass_mark_idx(uint64_t ino)
{
	return (uint32_t)(ino + (ino >> 32) * 0x9e3779b1U + (ino >> 48) * 0x85ebca6bU) % DFUSE_BYPASS_MARK_NR;
}

static inline bool
dfuse_bypass_is_marked(const struct dfuse_bypass_marks *marks, uint64_t ino)
{
	return marks->counts[dfuse_bypass_mark_idx(ino)] != 0;
}

/** Where the names of a directory are. Of one that is marked, `file' has only its magic. */
struct dfuse_bypass_dir {
	struct dfuse_bypass_file file;
	uint64_t                 ino_mask; /**< by exclusive or, makes the inode numbers of the store those of the mount */
	uint64_t                 user_ns;  /**< the inode number of the namespace whose user IDs are stored */
	uint64_t                 marks_token;
	int32_t                  marks_id;
};

/** Which count of the marks is not 0 once a lock may guard a file. It is another one than dfuse_bypass_mark_idx() gives. */
struct dfuse_bypass_lock_mark {
	uint64_t marks_token; /**< 0: the mount has no marks */
	int32_t  marks_id;
	uint32_t idx;
};

/** ENOTTY: no regular file | EXDEV: use the mount, until fsync of this open file has reported a lost write */
#define DFUSE_IOCTL_BYPASS_FILE _IOR(DFUSE_IOCTL_TYPE, DFUSE_IOCTL_REPLY_BASE + 32, struct dfuse_bypass_file)
/**
 * The range was written past the mount; on return the kernel knows.
 * EBADF: not open for writing | EINVAL | ESTALE: the file was freed while the mount was evicted
 */
#define DFUSE_IOCTL_BYPASS_WROTE _IOW(DFUSE_IOCTL_TYPE, DFUSE_IOCTL_REPLY_BASE + 33, struct dfuse_bypass_range)
/** ENOTTY: no directory of a container, or the mount has no marks */
#define DFUSE_IOCTL_BYPASS_DIR _IOR(DFUSE_IOCTL_TYPE, DFUSE_IOCTL_REPLY_BASE + 35, struct dfuse_bypass_dir)
/**
 * Before a write past the mount. EIO: the file is locked here, and the mount has lost its locks | ENOTTY: an older mount |
 * EXDEV: write through the mount, which keeps the accounts of quotas however the program ends
 */
#define DFUSE_IOCTL_BYPASS_MAY_WRITE _IO(DFUSE_IOCTL_TYPE, DFUSE_IOCTL_REPLY_BASE + 34)
/**
 * After the library has connected: do the engines still accept the mount's handle? If so, a later eviction of all handles, as for
 * a rollback, ends the library's too. ENOTTY: an older mount | any other error: use the mount
 */
#define DFUSE_IOCTL_BYPASS_CONFIRM _IO(DFUSE_IOCTL_TYPE, DFUSE_IOCTL_REPLY_BASE + 36)
/**
 * Before a read past the mount, unless the count that the last reply has named is 0. EXDEV: a lock guards the file, so read through
 * the mount | EIO: the mount has lost that lock | ENOTTY: an older mount
 */
#define DFUSE_IOCTL_BYPASS_READ _IOR(DFUSE_IOCTL_TYPE, DFUSE_IOCTL_REPLY_BASE + 37, struct dfuse_bypass_lock_mark)
/*
 * The next two store the dirty pages of mappings. A sync by the library would use up the error that the program's own sync must
 * get. ENOTTY: an older mount
 */
/** Before a read of the range. Only its offset and its length count. EINVAL */
#define DFUSE_IOCTL_BYPASS_BEGIN_READ _IOW(DFUSE_IOCTL_TYPE, DFUSE_IOCTL_REPLY_BASE + 39, struct dfuse_bypass_range)
/** Before a write. It also stores the file's cached mode and times, and then does what DFUSE_IOCTL_BYPASS_MAY_WRITE does. */
#define DFUSE_IOCTL_BYPASS_BEGIN_WRITE _IO(DFUSE_IOCTL_TYPE, DFUSE_IOCTL_REPLY_BASE + 40)
