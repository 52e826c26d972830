/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Link counts of directories: 2, and 1 for each subdirectory. A stored count would make each mkdir a transaction on one key, and
 * be wrong after older clients. So subdirectories are counted, and again when others have changed the directory. A large one has
 * the count 1, which programs know from ext4 as "not counted".
 */
#include "dfuse/dfuse.h"

#include "platform/platform.h"

#define NOT_COUNTED 1
/* A directory's time tells only who changed it last: so long a change made here may hide one by others. */
#define OWN_CHANGE_NS NSEC_PER_SEC
#define LARGE_NS      (60 * NSEC_PER_SEC) /* a large directory is taken to stay so */

static bool
count_holds(struct dfuse_inode *dir, const struct stat *st)
{
	const struct dfuse_subdirs *s = &dir->subdirs;
	uint64_t                    age_ns = plat_now_ns() - s->counted_ns;
	struct timespec             own;
	daos_epoch_t                epoch;

	if (s->link_nr == 0)
		return false;
	if (dfs_is_same_time(&s->mtime, &st->st_mtim) && dfs_is_same_time(&s->ctime, &st->st_ctim))
		return true;
	if (s->link_nr == NOT_COUNTED)
		return age_ns < LARGE_NS;
	if (dir->cont->readlease != NULL && !readlease_has_object(dir)) /* a wrong count would stay until the next recall */
		return false;
	return age_ns < OWN_CHANGE_NS && dfs_obj_changed_at(dir->obj, &epoch, &own) == 0 && epoch != 0 &&
	       dfs_is_same_time(&own, &st->st_mtim);
}

nlink_t
dfuse_subdirs_links(struct dfuse_inode *dir, const struct stat *st)
{
	struct dfuse_subdirs *s = &dir->subdirs;
	uint32_t              nr = 0;
	int                   rc = 0;

	if (count_holds(dir, st))
		return s->link_nr;
	if (st->st_nlink >= DFUSE_NEW_DIR_LINKS && s->counted_ns == 0) /* no call of ours can have overtaken that count */
		nr = (uint32_t)st->st_nlink - DFUSE_NEW_DIR_LINKS;
	else
		rc = dfs_subdirs_count(dir->obj, &nr);
	if (rc != 0 && rc != E2BIG)
		return NOT_COUNTED;
	s->link_nr = rc == 0 ? DFUSE_NEW_DIR_LINKS + nr : NOT_COUNTED;
	s->mtime = st->st_mtim;
	s->ctime = st->st_ctim;
	s->counted_ns = plat_now_ns();
	return s->link_nr;
}

MAY_YIELD void
dfuse_subdirs_changed(struct dfuse_inode *dir, int by, uint64_t begin_ns)
{
	struct dfuse_subdirs *s = &dir->subdirs;

	ult_rwlock_wrlock(&dir->lock);
	if (s->link_nr > NOT_COUNTED && s->counted_ns < begin_ns && s->link_nr + by > NOT_COUNTED) {
		s->link_nr += by;
		dir->st.st_nlink = s->link_nr;
	} else if (s->link_nr != NOT_COUNTED) { /* the count may have the change already */
		s->link_nr = 0;
		dir->st_until_ns = 0;
	}
	ult_rwlock_unlock(&dir->lock);
}
