/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/dfs_acl.h"

#include <linux/posix_acl.h>
#include "dfs/dfs_format.h"

/* | version 4 | and for each entry | tag 2 | permissions 2 | user or group 4 |, sorted by tag */
#define VERSION     2
#define HEAD_BYTES  4
#define ENTRY_BYTES 8
#define TAGS_NEEDED (ACL_USER_OBJ | ACL_GROUP_OBJ | ACL_OTHER)
#define TAGS_NAMED  (ACL_USER | ACL_GROUP)

struct acl_entry {
	uint64_t tag, perms, id;
};

static struct acl_entry
entry_at(const void *acl, size_t at)
{
	struct acl_entry e;

	(void)dfs_get_le(dfs_get_le(dfs_get_le((const uint8_t *)acl + at, &e.tag, 2), &e.perms, 2), &e.id, 4);
	return e;
}

bool
dfs_acl_is_valid(const void *acl, size_t bytes)
{
	uint64_t version, seen = 0, last = 0;

	if (bytes % ENTRY_BYTES != HEAD_BYTES)
		return false;
	(void)dfs_get_le(acl, &version, HEAD_BYTES);
	for (size_t at = HEAD_BYTES; at < bytes; at += ENTRY_BYTES) {
		struct acl_entry e = entry_at(acl, at);

		if (__builtin_popcountll(e.tag) != 1 || e.tag > ACL_OTHER || e.tag < last || e.perms > 7)
			return false;
		if (e.tag & TAGS_NAMED ? e.id == UINT32_MAX : e.tag == last)
			return false;
		last = e.tag;
		seen |= e.tag;
	}
	return version == VERSION && (seen & TAGS_NEEDED) == TAGS_NEEDED && (!(seen & TAGS_NAMED) || (seen & ACL_MASK));
}

bool
dfs_acl_is_extended(size_t bytes)
{
	return bytes > HEAD_BYTES + 3 * ENTRY_BYTES;
}

/** Where the permissions for an octal digit of the mode lie: others last, before them mask or group, the owner first. */
static size_t
digit_at(size_t bytes, unsigned digit)
{
	return (digit == 2 ? HEAD_BYTES : bytes - (digit + 1) * ENTRY_BYTES) + 2;
}

mode_t
dfs_acl_to_mode(const void *acl, size_t bytes, mode_t mode)
{
	mode &= ~(mode_t)0777;
	for (unsigned digit = 0; digit < 3; digit++)
		mode |= (mode_t)((const uint8_t *)acl)[digit_at(bytes, digit)] << (3 * digit);
	return mode;
}

void
dfs_acl_from_mode(void *acl, size_t bytes, mode_t mode)
{
	for (unsigned digit = 0; digit < 3; digit++)
		((uint8_t *)acl)[digit_at(bytes, digit)] = (mode >> (3 * digit)) & 7;
}

mode_t
dfs_acl_new_mode(const void *acl, size_t bytes, mode_t mode, mode_t umask_bits)
{
	return mode & (acl == NULL ? ~umask_bits : dfs_acl_to_mode(acl, bytes, mode));
}

bool
dfs_acl_permits(const void *acl, size_t bytes, const struct stat *st, uid_t uid, bool (*is_in_group)(gid_t), unsigned want)
{
	bool in_a_group = false;

	if (uid == st->st_uid)
		return (want & ~(st->st_mode >> 6)) == 0;
	for (size_t at = HEAD_BYTES; at < bytes; at += ENTRY_BYTES) {
		struct acl_entry e = entry_at(acl, at);
		bool             enough = (want & ~(e.perms & (st->st_mode >> 3))) == 0;

		if (e.tag == ACL_USER && e.id == uid)
			return enough;
		if ((e.tag == ACL_GROUP_OBJ && is_in_group(st->st_gid)) || (e.tag == ACL_GROUP && is_in_group((gid_t)e.id))) {
			if (enough)
				return true;
			in_a_group = true;
		}
	}
	return !in_a_group && (want & ~st->st_mode) == 0;
}
