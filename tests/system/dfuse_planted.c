/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A dfuse with the bug that $DFUSE_PLANTED names. test_read_leases.py requires that the oracle finds each of them. */
#include "dfuse/readlease/readlease_internal.h"

#define MISSED_EACH 10

void           __real_readlease_slot_recall(struct readlease *rl, uint32_t slot);
void           __wrap_readlease_slot_recall(struct readlease *rl, uint32_t slot);
MAY_YIELD void __real_readlease_entry_cache(const struct readlease_reply *reply, struct dfuse_inode *inode,
					    struct fuse_entry_param *entry);
MAY_YIELD void __wrap_readlease_entry_cache(const struct readlease_reply *reply, struct dfuse_inode *inode,
					    struct fuse_entry_param *entry);
MAY_YIELD void __real_readlease_flush(struct readlease *rl);
MAY_YIELD void __wrap_readlease_flush(struct readlease *rl);

static bool
is_planted(const char *bug)
{
	const char *planted = getenv("DFUSE_PLANTED");

	return planted != NULL && strcmp(planted, bug) == 0;
}

/** missed_recall: some recalls are acknowledged, and nothing is dropped. */
void
__wrap_readlease_slot_recall(struct readlease *rl, uint32_t slot)
{
	static _Atomic unsigned recall_nr;

	if (!is_planted("missed_recall") || ++recall_nr % MISSED_EACH != 0)
		__real_readlease_slot_recall(rl, slot);
}

/** stale_kernel: the kernel keeps names and attributes. test_names_and_users.py also needs that, to make a race certain. */
MAY_YIELD void
__wrap_readlease_entry_cache(const struct readlease_reply *reply, struct dfuse_inode *inode, struct fuse_entry_param *entry)
{
	__real_readlease_entry_cache(reply, inode, entry);
	if (is_planted("stale_kernel"))
		entry->entry_timeout = entry->attr_timeout = DFUSE_FOREVER_TIMEOUT;
}

MAY_YIELD void
__wrap_readlease_flush(struct readlease *rl)
{
	if (!is_planted("stale_kernel"))
		__real_readlease_flush(rl);
}
