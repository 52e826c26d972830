/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A dfuse with the bug that $DFUSE_PLANTED names. test_read_leases.py requires that the oracle finds each of them. */
#include "dfuse/readlease/readlease_internal.h"

#define MISSED_EACH 10

void           __real_readlease_slot_recall(struct readlease *rl, uint32_t slot);
void           __wrap_readlease_slot_recall(struct readlease *rl, uint32_t slot);
MAY_YIELD void __real_readlease_barrier(struct dfuse_inode *inode, pid_t pid);
MAY_YIELD void __wrap_readlease_barrier(struct dfuse_inode *inode, pid_t pid);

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

/** no_barrier: the kernel keeps the old names of a directory. */
MAY_YIELD void
__wrap_readlease_barrier(struct dfuse_inode *inode, pid_t pid)
{
	if (!is_planted("no_barrier"))
		__real_readlease_barrier(inode, pid);
}
