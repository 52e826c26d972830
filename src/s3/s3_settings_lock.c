/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_settings_lock.h"

#include <errno.h>
#include <unistd.h>

#include "platform/platform.h"

#define LIFE_NS  (30 * NSEC_PER_SEC)
#define WAIT_NS  (4 * LIFE_NS)
#define PAUSE_US 20000

static const daos_obj_id_t no_file;

int
s3_settings_lock(dfs_t *dfs, struct dfs_holder *ret_holder)
{
	struct dfs_lock want = {.last = DFS_LOCK_END, .type = DFS_LOCK_WRITE}, other;
	uint64_t        until_ns = plat_now_ns() + WAIT_NS;
	int             rc;

	*ret_holder = (struct dfs_holder){0};
	rc = dfs_holder_begin(dfs, LIFE_NS, ret_holder);
	while (rc == 0 &&
	       (rc = dfs_locks_store(dfs, ret_holder, no_file, &(struct dfs_lockset){&want, 1}, &want, &other)) == EAGAIN) {
		usleep(PAUSE_US);
		rc = plat_now_ns() < until_ns ? dfs_holder_renew(dfs, ret_holder) : EBUSY;
	}
	if (rc == ENOSPC) /* a full pool must not keep an owner from changing a policy or a lifecycle rule */
		return 0;
	return rc == ENOENT ? EBUSY : rc;
}

void
s3_settings_unlock(dfs_t *dfs, const struct dfs_holder *holder)
{
	if (holder->id != 0)
		(void)!dfs_holder_end(dfs, holder);
}
