/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Makes the kernel forget recalled attributes before the recall is acknowledged. */
#include "dfuse/readlease/readlease_internal.h"

#include <unistd.h>
#include "platform/platform.h"

#define POLL_MAX_NS   (2 * NSEC_PER_MSEC)

/** Runs on a helper thread, because the kernel waits for an inode that it is freeing, and that may need a worker. */
static int
drops_send(void *arg)
{
	struct readlease   *rl = arg;
	struct dfuse_inode *inode;

	readlease_lock(rl);
	while ((inode = d_list_first(&rl->drops, struct dfuse_inode, readlease.drop_link)) != NULL) {
		fuse_ino_t node = dfuse_ino_of(rl->d, inode);
		uint64_t   told_ns = inode->readlease.told_ns;
		int        rc;

		d_list_del(&inode->readlease.drop_link);
		inode->readlease.told_ns = 0;
		inode->readlease.has_told_acl = false;
		rl->dropping = inode;
		do { /* a reply with these attributes may still be on its way to a new inode */
			readlease_unlock(rl);
			rc = -fuse_lowlevel_notify_inval_inode(rl->d->session, node, -1, 0);
			if (rc == ENOENT && plat_boot_ns() < told_ns + READLEASE_REPLY_NS && !fuse_session_exited(rl->d->session))
				(void)usleep(500);
			else
				rc = 0;
			readlease_lock(rl);
		} while (rc != 0 && rl->dropping != NULL);
	}
	rl->dropping = NULL;
	readlease_unlock(rl);
	return 0;
}

MAY_YIELD void
readlease_flush(struct readlease *rl)
{
	bool has_drops;

	ult_mutex_lock(&rl->drop_lock);
	readlease_lock(rl);
	has_drops = !d_list_empty(&rl->drops);
	readlease_unlock(rl);
	while (has_drops && ult_offload(drops_send, rl) != 0) /* no thread could be started */
		ult_sleep_ns(POLL_MAX_NS);
	ult_mutex_unlock(&rl->drop_lock);
}
