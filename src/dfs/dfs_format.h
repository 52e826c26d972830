/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Names and bytes of what DFS stores; docs/internals/formats/dfs.md draws them. */
#pragma once

#include <sys/stat.h>
#include <daos_obj.h>
#include "base/util.h"

#define DFS_SB_MAGIC       0xda05df50da05df50ULL
#define DFS_SB_VERSION       4 /* while it has quotas */
#define DFS_SB_VERSION_LINKS 3
#define DFS_SB_VERSION_NEW   2 /* of a new file system, until it has what clients that know only this would damage */
#define DFS_LAYOUT_VERSION 3
#define DFS_SB_DKEY        "DFS_SB_METADATA"
#define DFS_LAYOUT_AKEY      "DFS_LAYOUT_VERSION" /* its value also has the bits of enum dfs_feature */
#define DFS_QUOTA_DKEY       "DFS_QUOTA"
#define DFS_ROOT_NAME      "/"
#define DFS_INODE_AKEY     "DFS_INODE"
#define DFS_SLINK_AKEY     "DFS_SLINK"
#define DFS_POINTER_AKEY     "DFS_LINK"
#define DFS_VALUE_AKEY       "V" /* of rows that are no entries */
#define DFS_XATTR_PREFIX   "x:"
#define DFS_XATTR_TAG      'v' /* first byte of a stored value, so that none is empty */

/** Reserved numbers: daos_obj_id_t::lo is 0, what follows is hi. */
#define DFS_OID_HI_SUPER 0
#define DFS_OID_HI_ROOT  1
#define DFS_OID_HI_TABLE 256 /* the first of the tables */
#define DFS_TABLE_NR     256

#define DFS_OID_HI_ORPHANS 576 /* the first part of the list of orphans */
#define DFS_ORPHAN_PART_NR 64u
#define DFS_OID_HI_SHELTER 640 /* holds the keys of an object that a repair rewrites */
#define DFS_OID_HI_OUTBOX  648 /* the first part of the outbox */
#define DFS_OUTBOX_PART_NR 7u  /* a prime, because the numbers of messages come from a clock that may count in tens */

/** X(field, bytes) in the order they lie in the inode. */
#define DFS_INODE_FIELDS(X)                                                                        \
	X(MODE, 4) X(OID, 16) X(MTIME, 8) X(CTIME, 8) X(CHUNK_SIZE, 8) X(OCLASS, 4)                \
	X(MTIME_NSEC, 8) X(CTIME_NSEC, 8) X(UID, 4) X(GID, 4) X(SIZE, 8) X(EPOCH, 8)         \
	X(LINK_NR, 4) X(ATIME, 8) X(ATIME_NSEC, 4)

enum dfs_field {
#define DFS_FIELD_ENUM(name, bytes) DFS_F_##name,
	DFS_INODE_FIELDS(DFS_FIELD_ENUM)
#undef DFS_FIELD_ENUM
	DFS_F_NR
};
#define DFS_FIELD(name)      (1u << DFS_F_##name)
#define DFS_FIELDS_ALL       ((1u << DFS_F_NR) - 1)
#define DFS_FIELDS_MTIME     (DFS_FIELD(MTIME) | DFS_FIELD(MTIME_NSEC) | DFS_FIELD(EPOCH))
#define DFS_FIELDS_CTIME     (DFS_FIELD(CTIME) | DFS_FIELD(CTIME_NSEC))
#define DFS_FIELDS_ATIME     (DFS_FIELD(ATIME) | DFS_FIELD(ATIME_NSEC))
#define DFS_INODE_BYTES      104
#define DFS_OID_BYTES        16
#define DFS_SIZE_ACL         1     /* it has or had an access control list, or an attribute security.* */
#define DFS_SIZE_QUOTA       0x100 /* of a directory: the container has quotas */
#define DFS_SIZE_PLACED      0x200 /* of a file: it was renamed, and a row of a table says where it is */
#define DFS_SIZE_UNLINKED    0x800 /* of a file: it has no name. Earlier releases have used 0x400. */
#define DFS_LINK_NR_MAX      65000

struct dfs_entry {
	mode_t           mode;
	daos_obj_id_t    oid;
	struct timespec  mtime;
	struct timespec  ctime;
	struct timespec  atime;
	bool             has_atime; /**< else it reads as the modification time */
	union {
		daos_size_t chunk_size; /**< of a file; of a directory: of its new files; 0: default */
		uint64_t    device;     /**< of a device node: major << 32 | minor */
	};
	daos_oclass_id_t oclass;     /**< of a directory: of what is made in it; 0: default */
	uid_t            uid;
	gid_t            gid;
	daos_size_t      size;  /**< of a symbolic link: its length; else DFS_SIZE_* bits */
	daos_epoch_t     epoch; /**< mtime counts until the data has a change after this one */
	char            *value; /**< of a symbolic link, if it was asked for */
	uint32_t         link_nr;    /**< of an entry in a table: its names; else 0 */
	bool             is_pointer; /**< only a name: the entry of @oid is in its table, and no other member is set */
};

/** The number of a file: unique in its container, 1 for the root. */
static inline ino_t
dfs_oid2ino(daos_obj_id_t oid)
{
	return (ino_t)((oid.lo << 32) | (uint32_t)oid.hi);
}

static inline bool
dfs_same_oid(daos_obj_id_t a, daos_obj_id_t b)
{
	return a.hi == b.hi && a.lo == b.lo;
}

static inline bool
dfs_is_device(mode_t mode)
{
	return S_ISCHR(mode) || S_ISBLK(mode);
}

static inline bool
dfs_entry_has_acl(const struct dfs_entry *entry)
{
	return !S_ISLNK(entry->mode) && (entry->size & DFS_SIZE_ACL);
}

static inline bool
dfs_entry_has_quota_mark(const struct dfs_entry *entry)
{
	return S_ISDIR(entry->mode) && (entry->size & DFS_SIZE_QUOTA);
}

static inline bool
dfs_file_has_flag(const struct dfs_entry *entry, daos_size_t flag)
{
	return S_ISREG(entry->mode) && (entry->size & flag);
}

/** FIFOs, sockets and device nodes: the entry is all that they have. */
static inline bool
dfs_is_special(mode_t mode)
{
	return S_ISFIFO(mode) || S_ISSOCK(mode) || dfs_is_device(mode);
}

/** Numbers of up to 8 bytes. Both return where the next one lies. */
uint8_t *dfs_put_le(uint8_t *at, uint64_t value, unsigned bytes);
const uint8_t *dfs_get_le(const uint8_t *at, uint64_t *ret_value, unsigned bytes);
void dfs_oid_encode(daos_obj_id_t oid, uint8_t bytes[DFS_OID_BYTES]);
daos_obj_id_t dfs_oid_decode(const uint8_t bytes[DFS_OID_BYTES]);
/** Where a field lies. */
void dfs_field_extent(enum dfs_field field, daos_recx_t *ret_recx);
/** Where @fields lie, in an inode and in @bytes. Returns how many they are. */
unsigned dfs_fields_extents(uint32_t fields, uint8_t bytes[DFS_INODE_BYTES], daos_recx_t ret_recxs[DFS_F_NR],
			    d_iov_t ret_iovs[DFS_F_NR]);
void dfs_inode_encode(const struct dfs_entry *entry, uint8_t bytes[DFS_INODE_BYTES]);
/** What the bytes say, sense or not. */
void dfs_inode_fields(const uint8_t bytes[DFS_INODE_BYTES], struct dfs_entry *ret_entry);
/** EIO what the bytes say cannot be: a type that does not exist, nanoseconds beyond a second, ... */
int  dfs_inode_decode(const uint8_t bytes[DFS_INODE_BYTES], struct dfs_entry *ret_entry) MUST_CHECK;
