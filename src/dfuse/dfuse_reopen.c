/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A file can be removed and freed between the kernel's LOOKUP and its OPEN. The open then fails with ESTALE, and the kernel looks
 * the path up again, but only once. So that this second try succeeds, lookups of that name keep their file open for a while.
 */
#include "dfuse/dfuse.h"

#include "base/crc32c.h"
#include "platform/platform.h"

#define RETRY_NS (2 * NSEC_PER_SEC)

static _Atomic uint64_t *
retry_of(struct dfuse *d, const char *name)
{
	return &d->retries_until_ns[d_crc32c(0, name, strlen(name)) % DFUSE_RETRY_NR];
}

MAY_YIELD int
dfuse_file_open(struct dfuse *d, struct dfuse_inode *inode, uint64_t fh)
{
	daos_obj_id_t dir;
	int           rc = dfuse_inode_open(d, inode, fh);

	if (rc != ESTALE)
		return rc;
	ult_rwlock_rdlock(&inode->lock);
	*retry_of(d, dfs_obj_where(inode->obj, &dir)) = plat_now_ns() + RETRY_NS;
	ult_rwlock_unlock(&inode->lock);
	return ESTALE;
}

struct kept_file {
	struct dfuse       *d;
	struct dfuse_inode *inode;
};

static MAY_YIELD void
kept_close(void *arg)
{
	struct kept_file *kept = arg;

	do
		kept->inode->keep_nr = 1;
	while (dfuse_pause(RETRY_NS) && !atomic_compare_exchange_strong(&kept->inode->keep_nr, &(uint32_t){1}, 0));
	dfuse_inode_close(kept->d, kept->inode, DFUSE_FH_PAST);
	free(kept);
}

MAY_YIELD int
dfuse_reopen_prepare(struct dfuse *d, const char *name, struct dfuse_inode *inode)
{
	struct kept_file *kept;
	int               rc;

	if (!S_ISREG(inode->st.st_mode) || LIKELY(*retry_of(d, name) < plat_now_ns()))
		return 0;
	rc = dfuse_inode_open(d, inode, DFUSE_FH_PAST);
	if (rc != 0)
		return rc == ESTALE ? ESTALE : 0;
	if (inode->keep_nr++ == 0) {
		kept = malloc(sizeof(*kept));
		if (kept != NULL && dfuse_aside(kept_close, kept) == 0) {
			*kept = (struct kept_file){d, inode};
			return 0;
		}
		free(kept);
		inode->keep_nr = 0;
	}
	dfuse_inode_close(d, inode, DFUSE_FH_PAST);
	return 0;
}
