/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Prefetching of small files. Such a file is put into the kernel's page cache when a program opens it, which saves the kernel a
 * READ and a GETATTR. Each listing also chains its small files. When a program opens two neighbours of a chain, it is probably
 * reading the directory in order, as tar(1) and grep(1) do. Tasks then fetch the next files while the program works on the earlier
 * ones.
 */
#include "dfuse/dfuse.h"

#include "platform/platform.h"

#define SMALL_BYTES_MAX (128 << 10) /* the kernel's own readahead */
#define AHEAD_NR        16

static bool
is_small(const struct stat *st)
{
	return S_ISREG(st->st_mode) && st->st_size > 0 && st->st_size <= SMALL_BYTES_MAX;
}

/** Returns a reference, or NULL. */
static struct dfuse_inode *
inode_find(struct dfuse *d, const struct dfuse_cont *cont, daos_obj_id_t oid)
{
	struct dfuse_ientry *e = daos_obj_id_is_nil(oid) ? NULL : dfuse_itable_find(d->itable, cont, oid);

	return e == NULL ? NULL : CONTAINER_OF(e, struct dfuse_inode, ie);
}

static struct dfuse_inode *
next_find(struct dfuse *d, const struct dfuse_inode *inode)
{
	return inode_find(d, inode->cont, (daos_obj_id_t){.lo = inode->prefetch.next_lo, .hi = inode->prefetch.next_hi});
}

void
dfuse_prefetch_listed(struct dfuse *d, struct dfuse_inode *inode, const struct stat *st, daos_obj_id_t *last)
{
	struct dfuse_inode *before;

	if (!is_small(st) || inode->cont->readlease == NULL)
		return;
	before = inode_find(d, inode->cont, *last);
	*last = inode->ie.oid;
	if (before == NULL)
		return;
	before->prefetch.next_lo = inode->ie.oid.lo;
	before->prefetch.next_hi = inode->ie.oid.hi;
	dfuse_inode_put(d, before, 1);
}

/* ---- fetching ---- */

/** Has the kernel never had pages of the file? Does a lease say that the known size is right? The caller holds the inode's lock. */
static bool
is_wanted(struct dfuse_inode *inode)
{
	return is_small(&inode->st) && inode->open_nr == 0 && inode->close_ns == 0 && !inode->gone_set && inode->st_until_ns != 0 &&
	       readlease_attrs_state(inode) == READLEASE_ATTRS_EXACT;
}

/**
 * The write lock keeps the file from being opened or truncated here. So no read has locked its pages, and the kernel takes them
 * without waiting for a worker. After an error the program's own read asks again, and gets the error.
 */
static MAY_YIELD void
contents_fetch(struct dfuse *d, struct dfuse_inode *inode)
{
	struct fuse_bufvec contents = FUSE_BUFVEC_INIT(0);
	d_iov_t            iov;
	daos_size_t        got = 0;

	ult_rwlock_wrlock(&inode->lock);
	contents.buf[0].size = (size_t)inode->st.st_size;
	contents.buf[0].mem = is_wanted(inode) ? malloc(contents.buf[0].size) : NULL;
	d_iov_set(&iov, contents.buf[0].mem, contents.buf[0].size);
	if (iov.iov_buf != NULL &&
	    dfs_read(inode->cont->dfs, inode->obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, &got, NULL) == 0 &&
	    got == contents.buf[0].size && is_wanted(inode) &&
	    fuse_lowlevel_notify_store(d->session, dfuse_ino_of(d, inode), 0, &contents, 0) == 0) {
		inode->has_pages = true;
		inode->pages_at = inode->seen_at;
		inode->close_ns = plat_now_ns(); /* the next open keeps these pages */
	}
	ult_rwlock_unlock(&inode->lock);
	free(iov.iov_buf);
}

struct fetch_task {
	struct dfuse       *d;
	struct dfuse_inode *inode; /* a reference */
};

static MAY_YIELD void
fetch_task_run(void *arg)
{
	struct fetch_task *task = arg;

	contents_fetch(task->d, task->inode);
	dfuse_inode_put(task->d, task->inode, 1);
	free(task);
}

static void
fetch_task_start(struct dfuse *d, struct dfuse_inode *inode)
{
	struct fetch_task *task = malloc(sizeof(*task));

	if (task == NULL || dfuse_aside(fetch_task_run, task) != 0) {
		free(task);
		return;
	}
	*task = (struct fetch_task){d, inode};
	dfuse_itable_get(d->itable, &inode->ie);
}

/** Has the file been opened or fetched since the kernel learnt of it? This is a hint, so it needs no lock. */
static bool
was_read(const struct dfuse_inode *inode)
{
	return __atomic_load_n(&inode->close_ns, __ATOMIC_RELAXED) != 0 || __atomic_load_n(&inode->open_nr, __ATOMIC_RELAXED) > 0;
}

/** Starts tasks for the files from @inode on. Takes the reference, which may be NULL. */
static void
chain_fetch(struct dfuse *d, struct dfuse_inode *inode)
{
	for (unsigned nr = 1; inode != NULL; nr++) {
		struct dfuse_inode *next = nr < AHEAD_NR ? next_find(d, inode) : NULL;

		if (!was_read(inode) && atomic_exchange(&inode->prefetch.state, DFUSE_PREFETCH_STARTED) != DFUSE_PREFETCH_STARTED)
			fetch_task_start(d, inode);
		dfuse_inode_put(d, inode, 1);
		inode = next;
	}
}

MAY_YIELD void
dfuse_prefetch_open(struct dfuse *d, struct dfuse_inode *inode)
{
	enum dfuse_prefetch_state state = atomic_exchange(&inode->prefetch.state, DFUSE_PREFETCH_NONE);
	struct dfuse_inode       *next;

	if (inode->cont->readlease == NULL || (state == DFUSE_PREFETCH_NONE && was_read(inode)))
		return;
	next = next_find(d, inode);
	if (state != DFUSE_PREFETCH_NONE) {
		chain_fetch(d, next);
	} else if (next != NULL) {
		(void)atomic_compare_exchange_strong(&next->prefetch.state, &state, DFUSE_PREFETCH_EXPECTED);
		dfuse_inode_put(d, next, 1);
	}
	contents_fetch(d, inode);
}
