/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What a mount adds to the quotas of libdfs, which has no thread: it tells the accounts when no further call comes, and
 * keeps writes that may not fit out of its write buffers.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include "platform/platform.h"

#define NEAR_BYTES     (1u << 30)
#define WARN_PERIOD_NS (60 * NSEC_PER_SEC)

static MAY_YIELD void
telling_run(void *arg)
{
	struct dfuse_cont *cont = arg;
	bool               goes_on;
	int                rc;

	do {
		goes_on = dfuse_pause(NSEC_PER_SEC);
		cont->quota_untold = false;
		rc = dfs_quota_flush(cont->dfs);
	} while (rc != 0 && goes_on && !dfuse_cont_is_stale(cont) && !atomic_exchange(&cont->quota_untold, true));
}

static void
on_untold(void *arg)
{
	struct dfuse_cont *cont = arg;

	if (!atomic_exchange(&cont->quota_untold, true) && dfuse_aside(telling_run, cont) != 0)
		cont->quota_untold = false;
}

void
dfuse_quota_init(struct dfuse_cont *cont)
{
	dfs_quota_watch(cont->dfs, on_untold, cont);
}

void
dfuse_quotas_stop(struct dfuse *d)
{
	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if (cont->dfs != NULL)
			dfs_quota_watch(cont->dfs, NULL, NULL);
}

bool
dfuse_quota_is_near(const struct dfuse_inode *inode, int flags)
{
	uint64_t left;

	return (flags & O_ACCMODE) != O_RDONLY && inode->cont->writes_behind && dfs_quota_left(inode->obj, &left) == 0 &&
	       left < NEAR_BYTES;
}

void
dfuse_quota_refused_pages(struct dfuse_inode *inode)
{
	uint64_t now_ns = plat_now_ns(), next_ns = inode->cont->quota_warn_ns;

	if (now_ns >= next_ns && atomic_compare_exchange_strong(&inode->cont->quota_warn_ns, &next_ns, now_ns + WARN_PERIOD_NS))
		D_WARN("cached writes to inode %ju exceed a quota; close() reports that as EIO. See `daos fs get-quota`\n",
		       (uintmax_t)dfs_oid2ino(inode->ie.oid));
}
