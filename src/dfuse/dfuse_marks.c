/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The kernel or a write-behind buffer can know more of a file than the engines do: data that is not sent yet, and times. Such
 * files are marked in memory that libpil4dfs reads (dfuse_bypass.h), from before the first change until the kernel forgets them.
 * So are directories under a lease, which a lookup at the engines would end.
 * A file that a lock may guard has a second mark, which makes both libraries ask the mount before each read.
 * The segment is removed at once, so that it ends with its last user; Linux lets others attach it all the same.
 */
#include "dfuse/dfuse.h"

#include <sys/random.h>
#include <sys/shm.h>
#include "dfuse/dfuse_bypass.h"

void
dfuse_marks_init(struct dfuse *d)
{
	int   id = shmget(IPC_PRIVATE, sizeof(*d->marks), d->args.multi_user || d->args.allow_other ? 0644 : 0600);
	void *start;

	if (id < 0) {
		D_NOTE("no shared memory (%s): libpil4dfs leaves all calls on names to this mount\n", strerror(errno));
		return;
	}
	start = shmat(id, NULL, 0);
	(void)shmctl(id, IPC_RMID, NULL);
	if ((intptr_t)start == -1)
		return;
	d->marks = start;
	d->marks_id = id;
	if (getrandom(&d->marks->token, sizeof(d->marks->token), 0) != sizeof(d->marks->token))
		dfuse_marks_fini(d);
}

void
dfuse_marks_fini(struct dfuse *d)
{
	if (d->marks != NULL)
		(void)shmdt(d->marks);
	d->marks = NULL;
}

void
dfuse_marks_retire(int id, uint64_t token)
{
	struct dfuse_bypass_marks *marks;
	struct shmid_ds            segment;

	if (shmctl(id, IPC_STAT, &segment) != 0 || segment.shm_segsz != sizeof(*marks))
		return;
	marks = shmat(id, NULL, 0);
	if ((intptr_t)marks == -1)
		return;
	for (uint32_t i = 0; marks->token == token && i < DFUSE_BYPASS_MARK_NR; i++)
		atomic_store_explicit(&marks->counts[i], 1, memory_order_relaxed);
	(void)shmdt(marks);
}

static uint32_t
idx_of(const struct dfuse_inode *inode)
{
	return dfuse_bypass_mark_idx(dfuse_inode_number(inode->cont, dfs_oid2ino(inode->ie.oid)));
}

static void
mark_count(_Atomic(_Atomic uint16_t *) *mark, _Atomic uint16_t *count)
{
	_Atomic uint16_t *none = NULL;

	++*count; /* first: who finds the inode marked goes on at once */
	if (!atomic_compare_exchange_strong(mark, &none, count))
		--*count;
}

void
dfuse_mark_set(struct dfuse *d, struct dfuse_inode *inode)
{
	if (d->marks == NULL || inode->mark != NULL || inode->cont == NULL || S_ISDIR(inode->st.st_mode) ||
	    !inode->cont->writes_behind)
		return;
	mark_count(&inode->mark, &d->marks->counts[idx_of(inode)]);
}

/** Released libraries accept only a segment of this size, so both kinds of marks share it. A collision only costs requests. */
uint32_t
dfuse_lock_mark_idx(const struct dfuse_inode *inode)
{
	return (idx_of(inode) + DFUSE_BYPASS_MARK_NR / 2) % DFUSE_BYPASS_MARK_NR;
}

void
dfuse_lock_mark_set(struct dfuse *d, struct dfuse_inode *inode)
{
	if (d->marks != NULL && inode->lock_mark == NULL)
		mark_count(&inode->lock_mark, &d->marks->counts[dfuse_lock_mark_idx(inode)]);
}

void
dfuse_mark_clear(struct dfuse_inode *inode)
{
	if (inode->mark != NULL)
		--*inode->mark;
	if (inode->lock_mark != NULL)
		--*inode->lock_mark;
}

void
dfuse_mark_kept(void *arg, ino_t dir, bool begins)
{
	const struct dfuse_cont   *cont = arg;
	struct dfuse_bypass_marks *marks = cont->lent_to->marks;

	if (marks != NULL)
		marks->counts[dfuse_bypass_mark_idx(dfuse_inode_number(cont, dir))] += begins ? 1 : -1;
}
