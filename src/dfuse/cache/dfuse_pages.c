/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The kernel's pages of a file, against what others change and what is written past them.
 *
 * The pages are good while no change is newer than inode->pages_at, but our own. An open, a GETATTR and a new lock check that.
 * It takes a request only after a recall. docs/internals/read-leases.md, "Pages and sizes", has the rules of the kernel.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <unistd.h>
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

#define SAME_CALL_NS (100 * 1000ULL) /* from the answer of a lookup to the open it was made for */
/* Who waits may hold a lock of the kernel that telling it needs: nobody waits for ever. */
#define OPEN_WAIT_NS (2 * NSEC_PER_SEC)
#define SYNC_POLL_NS (200 * NSEC_PER_USEC)

struct page_job {
	struct fuse_session *session;
	fuse_ino_t           ino;
	off_t                from;
	off_t                bytes; /* to drop; 0: all from there on */
	char                 byte;  /* the last one of a longer file */
	bool                 may_be_dirty;
};

/* ---- on a helper thread: the kernel waits for pages that workers have to serve ---- */

static int
drop_run(void *arg)
{
	struct page_job *job = arg;

	return -fuse_lowlevel_notify_inval_inode(job->session, job->ino, job->from, job->bytes);
}

static int
longer_run(void *arg)
{
	struct page_job   *job = arg;
	struct fuse_bufvec buf = FUSE_BUFVEC_INIT(1);

	buf.buf[0].mem = &job->byte;
	return -fuse_lowlevel_notify_store(job->session, job->ino, job->from, &buf, 0);
}

/**
 * A drop writes the dirty pages, and waits for them. Before Linux 6.16, it does not wait for a page that the kernel has just begun
 * to write by itself, because that page counts as clean.
 */
static MAY_YIELD int
page_job_run(struct dfuse *d, int (*fn)(void *arg), struct page_job *job)
{
	int rc;

	dfuse_running_waits_for_pages(&d->running, true);
	rc = ult_offload(fn, job);
	if (job->may_be_dirty && !d->awaits_write_back)
		dfuse_write_backs_await(job->ino);
	dfuse_running_waits_for_pages(&d->running, false);
	return rc;
}

MAY_YIELD void
dfuse_pages_drop_range(struct dfuse *d, struct dfuse_inode *inode, off_t from, size_t bytes)
{
	struct page_job job = {.session = d->session, .ino = dfuse_ino_of(d, inode), .from = from, .bytes = (off_t)bytes};

	job.may_be_dirty = dfuse_pages_may_be_dirty(inode);
	(void)page_job_run(d, drop_run, &job); /* ENOENT: the kernel does not know it any more */
}

MAY_YIELD void
dfuse_pages_drop(struct dfuse *d, struct dfuse_inode *inode, off_t from)
{
	inode->dropping_nr++;
	if (from == 0)
		inode->has_pages = false;
	dfuse_pages_drop_range(d, inode, from, DFUSE_TO_END);
	inode->dropping_nr--;
}

bool
dfuse_pages_exist(const struct dfuse_inode *inode)
{
	return inode->has_pages || inode->dropping_nr > 0;
}

void
dfuse_pages_note_size(struct dfuse_inode *inode, off_t size_before, off_t size)
{
	if (S_ISREG(inode->st.st_mode) && inode->open_nr > 0 && size < size_before && size_before > inode->cut_from)
		inode->cut_from = size_before;
}

MAY_YIELD void
dfuse_attrs_drop(struct dfuse *d, struct dfuse_inode *inode)
{
	struct page_job job = {.session = d->session, .ino = dfuse_ino_of(d, inode), .from = -1};

	(void)ult_offload(drop_run, &job);
}

/** The kernel takes a longer file from nobody but who stores bytes at its end. */
MAY_YIELD void
dfuse_pages_longer(struct dfuse *d, struct dfuse_inode *inode, off_t end)
{
	struct page_job job = {.session = d->session, .ino = dfuse_ino_of(d, inode), .from = end - 1};
	d_iov_t         iov;
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t     got = 0;

	d_iov_set(&iov, &job.byte, 1);
	if (dfs_read(inode->cont->dfs, inode->obj, &sgl, (daos_off_t)job.from, &got, NULL) == 0 && got == 1 &&
	    page_job_run(d, longer_run, &job) == 0)
		dfuse_file_reached(inode, end);
	if (job.from % getpagesize() == 0) /* that byte is the whole last page */
		inode->has_pages = true;
}

/* ---- opening ---- */

/** With the lock held: may pages of before be used, by their age? */
static bool
pages_young(const struct dfuse_inode *inode)
{
	uint32_t sec = inode->cont->caching.data_sec;

	if (inode->pages_passed)
		return false;
	return inode->cached_nr > 0 || (sec != 0 && inode->close_ns != 0 &&
					(sec == DFUSE_FOREVER_SEC || plat_now_ns() - inode->close_ns < sec * NSEC_PER_SEC));
}

/** With the lock held: do the known attributes count as those of now, for an open? */
static bool
attrs_suit_open(struct dfuse_inode *inode, bool in_create)
{
	bool                 is_young = plat_now_ns() - inode->asked_ns < SAME_CALL_NS;
	enum readlease_attrs state;

	if (inode->cont->live != NULL && plat_now_ns() < inode->st_until_ns)
		return true;
	if (inode->cont->readlease == NULL || in_create)
		return is_young;
	state = readlease_attrs_state(inode);
	return state == READLEASE_ATTRS_EXACT ? inode->st_until_ns != 0
					      : state == READLEASE_ATTRS_ADJUSTED && plat_now_ns() < inode->st_until_ns;
}

/** With the lock held: attributes as they are now. */
static int
attrs_of_now(struct dfuse_inode *inode, bool in_create)
{
	int rc = 0;

	if (!inode->gone_set && !attrs_suit_open(inode, in_create))
		rc = dfuse_inode_ask(inode);
	if (rc != ENOENT)
		return rc;
	inode->pages_doubted = true; /* it has lost its name since the lookup, and the open counts as made then */
	return 0;
}

MAY_YIELD int
dfuse_pages_confirm(struct dfuse_inode *inode)
{
	int rc;

	ult_rwlock_wrlock(&inode->lock);
	rc = attrs_of_now(inode, false);
	ult_rwlock_unlock(&inode->lock);
	return rc;
}

enum pages_state { PAGES_GOOD, PAGES_BEHIND };

static MAY_YIELD int
pages_state(struct dfuse_inode *inode, bool in_create, enum pages_state *ret_state)
{
	int rc = attrs_of_now(inode, in_create);

	*ret_state = PAGES_GOOD;
	if (rc != 0 || inode->gone_set)
		return rc;
	if (dfuse_inode_is_behind(inode))
		*ret_state = PAGES_BEHIND;
	/* The kernel would drop the pages after our reply. But the open may still fail, and another one may overtake it. */
	if (inode->cont->readlease != NULL && (inode->pages_doubted || inode->pages_passed || inode->pages_renewing))
		*ret_state = PAGES_BEHIND;
	return rc;
}

enum renew_cause {
	RENEW_FORCED, /* the pages are outdated, even if the file is not open */
	RENEW_IF_NEEDED,
	RENEW_IN_GETATTR, /* if needed, and the reply is going to carry the size */
};

/** After an own write, st_size may be too large. After that of an interception library, it may be too small. */
static bool
may_have_wrong_size(const struct dfuse_inode *inode)
{
	return __atomic_load_n(&inode->wrote, __ATOMIC_RELAXED) || (inode->st_until_ns == 0 && dfuse_behind_is_bypassed(inode));
}

/**
 * Drops the pages, and tells the kernel of a longer file. Neither needs a lock that the asking program may hold.
 *
 * The order matters. The kernel pads the last page of a file with zeros, which programs would read if the file then grew. So the
 * kernel learns only a size that was known before the pages were dropped. It needs to be told, because it ignores the size in a
 * reply if pages were dropped during the request.
 *
 * Only a reply can make a file shorter. So the GETATTR of a shorter file sends no notification. The kernel drops the pages.
 */
static MAY_YIELD void
pages_renew(struct dfuse *d, struct dfuse_inode *inode, enum renew_cause cause)
{
	daos_epoch_t seen;
	off_t        size, believed;
	bool         is_cut, drops;
	int          rc = 0;

	inode->pages_renewing = true;
	inode->pages_doubted = false;
	__atomic_store_n(&inode->pages_passed, false, __ATOMIC_RELAXED);
	dfuse_behind_flush(inode); /* otherwise the buffers would hide that another client has made the file shorter */
	ult_rwlock_wrlock(&inode->lock);
	believed = dfuse_file_size(inode);
	if (may_have_wrong_size(inode) && !inode->gone_set)
		rc = dfuse_inode_ask(inode);
	seen = inode->seen_at;
	size = inode->st.st_size;
	if (rc == 0)
		__atomic_compare_exchange_n(&inode->kernel_size, &believed, size, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
	dfuse_pages_note_size(inode, believed, size);
	is_cut = size < inode->cut_from;
	ult_rwlock_unlock(&inode->lock);
	drops = dfuse_pages_exist(inode);
	if (drops && is_cut && cause == RENEW_IN_GETATTR)
		inode->pages_doubted = true; /* in case the kernel ignores the reply */
	else if (drops)
		dfuse_pages_drop(d, inode, 0);
	/* Within the size that the kernel has, dfuse_pages_longer() could undo a store to a mapping. */
	if (rc == 0 && !is_cut && size > 0 && __atomic_load_n(&inode->open_nr, __ATOMIC_RELAXED) > 0 &&
	    (size > believed || (drops && !inode->has_written_back))) {
		dfuse_pages_longer(d, inode, size);
		if (__atomic_load_n(&inode->writer_nr, __ATOMIC_RELAXED) > 0) /* a program may have overwritten that last byte */
			dfuse_pages_drop(d, inode, size - 1);
	}
	ult_rwlock_wrlock(&inode->lock);
	inode->pages_at = MAX_OF(inode->pages_at, seen);
	inode->pages_renewing = false;
	ult_rwlock_unlock(&inode->lock);
}

/** Returns true if the pages were outdated. */
static MAY_YIELD bool
pages_renew_in_turn(struct dfuse *d, struct dfuse_inode *inode, enum renew_cause cause)
{
	bool was_outdated = false;

	for (; __atomic_exchange_n(&inode->looking, true, __ATOMIC_ACQUIRE); was_outdated = true)
		ult_sleep_ns(SYNC_POLL_NS);
	if (cause == RENEW_FORCED || !dfuse_pages_are_current(inode)) {
		pages_renew(d, inode, cause);
		was_outdated = true;
	}
	__atomic_store_n(&inode->looking, false, __ATOMIC_RELEASE);
	return was_outdated;
}

/** In a ULT of its own; both are of one xstream. */
struct catch_up {
	struct dfuse       *d;
	struct dfuse_inode *inode; /* a reference */
	struct ult_eventual ended; /* its value: the kernel knows */
	unsigned            ref;
};

static void
catch_up_put(struct catch_up *c)
{
	if (--c->ref > 0)
		return;
	dfuse_inode_put(c->d, c->inode, 1);
	free(c);
}

static MAY_YIELD void
catch_up_run(void *arg)
{
	struct catch_up *c = arg;

	ult_eventual_set(&c->ended, pages_renew_in_turn(c->d, c->inode, RENEW_FORCED));
	catch_up_put(c);
}

/** Returns whether the kernel knows by now. */
static MAY_YIELD bool
catch_up_within(struct dfuse *d, struct dfuse_inode *inode, uint64_t ns)
{
	struct catch_up *c = malloc(sizeof(*c));
	int              known = 0;

	if (c == NULL)
		return false;
	*c = (struct catch_up){.d = d, .inode = inode, .ref = 2};
	ult_eventual_init(&c->ended);
	dfuse_itable_get(d->itable, &inode->ie);
	if (dfuse_aside(catch_up_run, c) != 0)
		c->ref = 1;
	else if (ns > 0 && ult_eventual_timedwait(&c->ended, ns, &known) != 0)
		known = 0;
	catch_up_put(c);
	return known != 0;
}

MAY_YIELD int
dfuse_pages_open(struct dfuse *d, struct dfuse_inode *inode, bool in_create, struct fuse_file_info *fi)
{
	enum pages_state state;
	bool             young;
	int              rc;

	ult_rwlock_wrlock(&inode->lock);
	rc = pages_state(inode, in_create, &state);
	young = pages_young(inode);
	ult_rwlock_unlock(&inode->lock);
	if (rc != 0)
		return rc;
	fi->keep_cache = state == PAGES_GOOD && young;
	if (state == PAGES_BEHIND && !catch_up_within(d, inode, in_create ? 0 : OPEN_WAIT_NS)) {
		fi->direct_io = 1;
		fi->fh |= DFUSE_FH_PAST;
	}
	return 0;
}

/* ---- while it is open ---- */

MAY_YIELD bool
dfuse_pages_are_current(struct dfuse_inode *inode)
{
	bool is_behind;

	if (!S_ISREG(inode->st.st_mode))
		return true;
	ult_rwlock_rdlock(&inode->lock);
	is_behind = inode->open_nr > 0 && (inode->pages_doubted || inode->pages_renewing ||
					   (inode->pages_passed && inode->cached_nr > 0) || dfuse_inode_is_behind(inode));
	ult_rwlock_unlock(&inode->lock);
	return !is_behind;
}

MAY_YIELD bool
dfuse_pages_sync(struct dfuse *d, struct dfuse_inode *inode)
{
	bool was_outdated;

	if (!S_ISREG(inode->st.st_mode) || __atomic_load_n(&inode->open_nr, __ATOMIC_RELAXED) == 0)
		return false;
	dfuse_request_waits(true); /* the dirty pages of a mapping need room among the requests */
	was_outdated = pages_renew_in_turn(d, inode, RENEW_IN_GETATTR);
	dfuse_request_waits(false);
	return was_outdated;
}

/* ---- filling the pages ---- */

/**
 * The kernel asks for whole pages and knows where the file ends: asking for what lies beyond that would cost a search for
 * the end. At least a byte, so that a file others made shorter is noticed.
 */
static size_t
wanted(struct dfuse_inode *inode, off_t off, size_t size)
{
	off_t end = dfuse_file_size_max(inode);

	if (off >= end || (size_t)(end - off) >= size)
		return size;
	return (size_t)(end - off);
}

MAY_YIELD int
dfuse_pages_read(struct dfuse *d, struct dfuse_inode *inode, void *buf, size_t bytes, off_t off, size_t *ret_bytes)
{
	size_t asked;
	int    rc;

	inode->may_be_mapped = true;
	inode->has_pages = true;
	inode->readlease.fill_nr++;
	readlease_pages_lease(inode);
	asked = wanted(inode, off, bytes);
	rc = dfuse_file_read(d, inode, buf, asked, off, ret_bytes);
	inode->readlease.fill_nr--;
	if (rc == 0 && *ret_bytes > 0 && *ret_bytes < bytes) /* the kernel takes that for the end */
		inode->cut_from = 0;
	if (rc != 0 || *ret_bytes == asked)
		return rc;
	/*
	 * The kernel takes the end of the first short read for the end of the file, and ignores the others that are in flight. An
	 * empty read-ahead would set an end that is too late. Programs do not see its error: the kernel asks again if it needs to.
	 */
	if (*ret_bytes == 0 && off > 0 && bytes > (size_t)getpagesize() && atomic_exchange(&inode->refused_off, off) != off)
		return ESTALE;
	return 0;
}

/* ---- writing past the pages ---- */

MAY_YIELD void
dfuse_pages_passed(struct dfuse *d, struct dfuse_inode *inode, off_t asked, off_t at, size_t bytes)
{
	off_t before = dfuse_file_size(inode), end = at + (off_t)bytes, from = MIN_OF(before, MIN_OF(asked, at));
	bool  is_cached = __atomic_load_n(&inode->cached_nr, __ATOMIC_RELAXED) > 0;
	bool  is_inside = asked == at && end <= before;

	dfuse_file_reached(inode, asked + (off_t)bytes); /* what the kernel makes of it */
	dfuse_file_reached(inode, end);                  /* reads after the drop must reach that far */
	if (is_cached || inode->may_be_mapped)
		dfuse_pages_drop_range(d, inode, from, is_inside ? bytes : DFUSE_TO_END);
	if (!is_cached)
		__atomic_store_n(&inode->pages_passed, true, __ATOMIC_RELAXED);
	if (end > before && inode->has_written_back) {
		/* Until the kernel has the new size, each write-back of the last page clears the new bytes in that page. */
		dfuse_pages_longer(d, inode, end);
		dfuse_pages_drop(d, inode, from);
	}
}

MAY_YIELD void
dfuse_pages_misplaced(struct dfuse *d, struct dfuse_inode *inode)
{
	__atomic_store_n(&inode->pages_passed, true, __ATOMIC_RELAXED);
	inode->pages_doubted = true;
	(void)catch_up_within(d, inode, 0);
}

/* ---- locks ---- */

bool
dfuse_pages_may_be_dirty(const struct dfuse_inode *inode)
{
	return __atomic_load_n(&inode->wb_writer_nr, __ATOMIC_RELAXED) > 0 ||
	       (__atomic_load_n(&inode->writer_nr, __ATOMIC_RELAXED) > 0 && inode->may_be_mapped);
}

MAY_YIELD void
dfuse_pages_store(struct dfuse *d, struct dfuse_inode *inode, off_t from, size_t bytes)
{
	if (!dfuse_pages_may_be_dirty(inode) || !dfuse_pages_exist(inode))
		return;
	dfuse_request_waits(true); /* the pages need room among the requests */
	if (bytes == DFUSE_TO_END)
		dfuse_pages_drop(d, inode, from);
	else
		dfuse_pages_drop_range(d, inode, from, bytes);
	dfuse_request_waits(false);
}

MAY_YIELD int
dfuse_pages_follow(struct dfuse *d, struct dfuse_inode *inode)
{
	int rc = dfuse_inode_stat(inode, &(struct stat){0});

	if (rc == 0 && inode->cont->readlease != NULL)
		(void)pages_renew_in_turn(d, inode, RENEW_IF_NEEDED);
	else if (rc == 0 && dfuse_pages_exist(inode))
		dfuse_pages_drop(d, inode, 0);
	return rc;
}

MAY_YIELD void
dfuse_pages_refresh(struct dfuse *d, struct dfuse_inode *inode)
{
	if (!S_ISREG(inode->st.st_mode) || inode->cont->live != NULL)
		return;
	dfuse_request_waits(true);
	if (dfuse_pages_follow(d, inode) != 0 &&
	    dfuse_pages_exist(inode)) /* Then the next read gets the error, in a mapping too. */
		dfuse_pages_drop(d, inode, 0);
	dfuse_request_waits(false);
}
