/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The write-behind buffer of a file is a list of *extents*. A write is merged into the extent in which it begins, or makes a new
 * one:
 *
 *     DIRTY ---> IN_FLIGHT ---> freed
 *
 * An extent is sent when it reaches the end of its window, when it is in the way or a second old, and when a request needs it.
 * The other dirty extents of its window go with it. One task stores this *batch* with one write, which leaves the gaps untouched.
 *
 * An outage does not fail a batch. On a soft mount the client gives up after a time. That is a *stall*: the task writes the batch
 * again, and only the requests that wait for the file fail.
 *
 * Invariants, checked by behind_check_invariants():
 *   1. The extents of a file do not overlap, so the order in which they are stored does not matter.
 *   2. An extent lies within one aligned window of DFUSE_IO_BYTES, and does not change while it is in flight.
 *   3. A timer task runs for as long as the file has extents. It keeps the inode and the worker alive.
 *   4. A request that depends on the stored data first flushes the file. No reply reads from the buffer.
 *   5. After a failed extent, the next write fails. So does the next fsync of each file that was open at the time, and each close
 *      of such a file until then. A close does not use the error up, because a forked child closes the file too.
 *
 * tests/system/test_write_behind.py covers items 4 and 5.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

#define AGE_NS          NSEC_PER_SEC
#define TICK_NS         (100 * NSEC_PER_MSEC)
#define SMALL_BYTES_MIN 4096u
#define SMALL_BYTES_MAX (64u << 10) /* a larger extent takes a whole buffer of the worker */
#define DIRTY_NR_MAX    48u
#define EXTENT_NR_MAX   96u
#define FILE_BYTES_MAX  (8u << 20)
#define MOUNT_BYTES_MAX (256u << 20)
#define NOT_STORED      UINT64_MAX

enum extent_state { EXTENT_DIRTY, EXTENT_IN_FLIGHT };

struct extent {
	d_list_t             link; /* in dfuse_behind.extents, oldest first */
	struct dfuse_behind *file;
	enum extent_state    state;
	uint64_t             serial, born_ns;
	off_t                from;
	size_t               bytes, room;
	char                *buf;

	struct restart_record *record; /* its copy for the next daemon, or NULL */
};

/** The extents of one window that are stored together, in the order of their offsets. */
struct extent_batch {
	uint32_t       nr;
	struct extent *extents[EXTENT_NR_MAX];
	daos_range_t   ranges[EXTENT_NR_MAX];
	d_iov_t        iovs[EXTENT_NR_MAX];
};

/** What the next write does. */
enum behind_state {
	BEHIND_BUFFERS,
	BEHIND_FAILS,  /* an extent has failed, and no write has reported that */
	BEHIND_PROBES, /* writes go to the engines at once, until one succeeds */
};

/** The last failure of an extent. */
struct behind_failure {
	int       error; /* 0: none */
	uint64_t  fh_nr; /* the last file that was opened before; later ones get the error only if no fsync has got it */
	uint64_t *told;  /* the handles whose fsync has got it */
	size_t    told_nr;

	struct restart_record *record;
};

struct dfuse_behind {
	struct dfuse       *d;
	struct dfuse_inode *inode;
	_Atomic uint64_t    stored_ticket; /* from when the last extent was freed; NOT_STORED: it has extents */

	struct ult_mutex      lock;   /* of what follows */
	struct ult_cond       stored; /* an extent was freed */
	d_list_t              extents;
	uint32_t              extent_nr, dirty_nr;
	size_t                room; /* of all extents */
	uint64_t              last_serial;
	uint64_t              stall_nr;
	bool                  has_timer;
	_Atomic bool          is_bypassed; /* see dfuse_behind_bypass() */
	enum behind_state     state;
	struct behind_failure failure;
};

static off_t
extent_end(const struct extent *extent)
{
	return extent->from + (off_t)extent->bytes;
}

static bool
extent_overlaps(const struct extent *extent, off_t from, size_t bytes)
{
	return from < extent_end(extent) && extent->from < from + (off_t)bytes;
}

static off_t
window_of(off_t at)
{
	return at / DFUSE_IO_BYTES;
}

static bool
extent_is_dirty_in(const struct extent *extent, off_t window)
{
	return extent->state == EXTENT_DIRTY && window_of(extent->from) == window;
}

/** The caller holds the lock. */
static void
behind_check_invariants(const struct dfuse_behind *file)
{
	const struct extent *extent, *other;
	uint32_t             extent_nr = 0, dirty_nr = 0;

	d_list_for_each(extent, &file->extents, link) {
		d_list_for_each(other, &file->extents, link)
			D_ASSERT(other == extent || !extent_overlaps(other, extent->from, extent->bytes)); /* invariant 1 */
		D_ASSERT(extent->bytes <= extent->room && window_of(extent->from) == window_of(extent_end(extent) - 1));
		extent_nr++;
		dirty_nr += extent->state == EXTENT_DIRTY;
	}
	D_ASSERT(extent_nr == file->extent_nr && extent_nr <= EXTENT_NR_MAX && dirty_nr == file->dirty_nr);
	D_ASSERT(extent_nr == 0 || file->has_timer); /* invariant 3 */
	D_ASSERT((extent_nr > 0) == (file->stored_ticket == NOT_STORED));
}

/** Returns NULL if there is no memory. */
static struct dfuse_behind *
behind_get(struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_behind *file = inode->behind, *none = NULL;

	if (file != NULL)
		return file;
	file = calloc(1, sizeof(*file));
	if (file == NULL)
		return NULL;
	file->d = d;
	file->inode = inode;
	ult_mutex_init(&file->lock);
	ult_cond_init(&file->stored);
	d_list_init(&file->extents);
	if (!atomic_compare_exchange_strong(&inode->behind, &none, file))
		free(file);
	return inode->behind;
}

void
dfuse_behind_free(struct dfuse_inode *inode)
{
	struct dfuse_behind *file = inode->behind;

	if (file == NULL)
		return;
	D_ASSERT(file->extent_nr == 0);
	restart_extent_free(inode, file->failure.record);
	free(file->failure.told);
	free(file);
}

bool
dfuse_behind_overtakes(const struct dfuse_inode *inode, uint64_t ticket)
{
	const struct dfuse_behind *file = inode->behind;

	return file != NULL && file->stored_ticket > ticket;
}

bool
dfuse_behind_has_data(const struct dfuse_inode *inode)
{
	return dfuse_behind_overtakes(inode, NOT_STORED - 1);
}

/* ---- the memory of extents; the caller holds the lock ---- */

static void
extent_buf_free(struct extent *extent)
{
	if (extent->room > SMALL_BYTES_MAX)
		dfuse_io_buf_put(extent->buf);
	else
		free(extent->buf);
	extent->file->room -= extent->room;
	extent->file->d->behind_bytes -= extent->room;
}

/** Returns false if there is no memory, or the mount has buffered too much. */
static bool
extent_reserve(struct extent *extent, size_t bytes)
{
	size_t room = SMALL_BYTES_MIN;
	char  *buf;

	if (bytes <= extent->room)
		return true;
	while (room < bytes)
		room = room < SMALL_BYTES_MAX ? 2 * room : DFUSE_IO_BYTES;
	if (extent->file->d->behind_bytes + room > MOUNT_BYTES_MAX)
		return false;
	buf = room > SMALL_BYTES_MAX ? dfuse_io_buf_get() : malloc(room);
	if (buf == NULL)
		return false;
	if (extent->buf != NULL)
		memcpy(buf, extent->buf, extent->bytes);
	extent_buf_free(extent);
	extent->buf = buf;
	extent->room = room;
	extent->file->room += room;
	extent->file->d->behind_bytes += room;
	return true;
}

/* ---- storing ---- */

static int
write_at(struct dfuse_inode *inode, const void *buf, size_t bytes, off_t off)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, (void *)buf, bytes);
	return dfs_write(inode->cont->dfs, inode->obj, &sgl, (daos_off_t)off, NULL);
}

/** The caller holds the lock. */
static void
failure_record(struct dfuse_behind *file, int error, uint64_t fh_nr)
{
	if (file->state == BEHIND_BUFFERS)
		D_WARN("cannot store data that a program wrote to inode %ju: %s\n", (uintmax_t)dfs_oid2ino(file->inode->ie.oid),
		       strerror(error));
	if (file->d->phase != DFUSE_SERVING || dfuse_has_ended())
		file->d->lost_pages = true;
	file->d->loss_nr++;
	restart_loss_save(file->d, true);
	file->state = BEHIND_FAILS;
	file->failure.error = error;
	file->failure.fh_nr = fh_nr;
	file->failure.told_nr = 0;
	restart_write_error_save(file->inode, &file->failure.record, error, fh_nr);
}

/**
 * Returns the first error. An extent that fails does not keep the others from being stored, unless the pool is full. Each further
 * try would then wait a second or more for space to be reclaimed.
 */
static int
batch_write_singly(struct dfuse_inode *inode, const struct extent_batch *batch)
{
	int first_rc = 0, rc = 0;

	for (uint32_t i = 0; i < batch->nr && rc != ENOSPC; i++) {
		struct extent *extent = batch->extents[i];

		rc = write_at(inode, extent->buf, extent->bytes, extent->from);
		if (rc == 0) /* The next extent can take its voucher, so the next daemon gets none of its bytes. */
			restart_extent_save(inode, &extent->record, &(struct restart_extent){extent->from, .buf = extent->buf}, 0,
					    0);
		first_rc = first_rc != 0 ? first_rc : rc;
	}
	return first_rc;
}

static int
batch_write(struct dfuse_inode *inode, struct extent_batch *batch)
{
	dfs_iod_t   iod = {.iod_nr = batch->nr, .iod_rgs = batch->ranges};
	d_sg_list_t sgl = {.sg_nr = batch->nr, .sg_iovs = batch->iovs};
	int         rc;

	if (batch->nr == 1) /* only a single range can go to the write-back cache of libdfs */
		return batch_write_singly(inode, batch);
	for (uint32_t i = 0; i < batch->nr; i++) {
		const struct extent *extent = batch->extents[i];

		batch->ranges[i] = (daos_range_t){.rg_idx = (daos_off_t)extent->from, .rg_len = extent->bytes};
		d_iov_set(&batch->iovs[i], extent->buf, extent->bytes);
	}
	rc = dfs_writex(inode->cont->dfs, inode->obj, &iod, &sgl, NULL);
	/* Some of the extents may be within the limit that the whole batch exceeds. */
	return rc == EDQUOT || rc == ENOSPC || rc == EFBIG ? batch_write_singly(inode, batch) : rc;
}

/** What libdfs returns when the client has stopped retrying. */
static bool
is_outage(int error)
{
	return error == ETIMEDOUT || error == EHOSTUNREACH || error == EAGAIN || error == EBUSY;
}

static MAY_YIELD int
batch_store(struct dfuse_behind *file, struct extent_batch *batch)
{
	for (bool is_stored = false;;) {
		int rc = is_stored ? 0 : dfuse_locks_check(file->inode) ?: batch_write(file->inode, batch);

		is_stored = rc == 0; /* A second write would replace what other clients have written since. */
		if (is_stored)
			rc = dfuse_pin_check(file->inode);
		if (!is_outage(rc) || !dfuse_pause(TICK_NS))
			return rc;
		ult_mutex_lock(&file->lock);
		file->stall_nr++;
		ult_cond_broadcast(&file->stored);
		ult_mutex_unlock(&file->lock);
	}
}

static struct restart_record *
batch_save(struct dfuse_inode *inode, const struct extent_batch *batch)
{
	struct restart_record *records[EXTENT_NR_MAX];
	uint32_t               nr = 0;

	for (uint32_t i = 0; i < batch->nr; i++)
		if (batch->extents[i]->record != NULL)
			records[nr++] = batch->extents[i]->record;
	return restart_batch_begin(inode, records, nr);
}

static MAY_YIELD void
batch_run(void *arg)
{
	struct extent_batch *batch = arg;
	struct dfuse_behind *file = batch->extents[0]->file;
	struct dfuse_inode  *inode = file->inode;
	struct restart_record *record = batch_save(inode, batch);
	int                    rc;

	readlease_change_count(inode, 0);
	rc = batch_store(file, batch);
	if (rc != 0) { /* the kernel has pages and a size that the engines lack */
		inode->pages_doubted = true;
		readlease_attrs_forget(inode);
	}
	readlease_change_count(inode, -(int)batch->nr); /* each extent counts as one change */
	ult_mutex_lock(&file->lock);
	if (rc != 0)
		failure_record(file, rc, file->d->fh_nr);
	for (uint32_t i = 0; i < batch->nr; i++) {
		d_list_del(&batch->extents[i]->link);
		restart_extent_free(inode, batch->extents[i]->record);
		extent_buf_free(batch->extents[i]);
		free(batch->extents[i]);
	}
	restart_batch_end(inode, record);
	file->extent_nr -= batch->nr;
	if (file->extent_nr == 0)
		file->stored_ticket = readlease_ticket(inode->cont);
	ult_cond_broadcast(&file->stored);
	ult_mutex_unlock(&file->lock);
	free(batch);
	dfuse_inode_put(file->d, inode, 1);
}

static void
batch_insert(struct extent_batch *batch, struct extent *extent)
{
	uint32_t at = batch->nr++;

	D_ASSERT(at < EXTENT_NR_MAX);
	for (; at > 0 && batch->extents[at - 1]->from > extent->from; at--)
		batch->extents[at] = batch->extents[at - 1];
	batch->extents[at] = extent;
	extent->state = EXTENT_IN_FLIGHT;
}

/**
 * Sends @extent with the other dirty extents of its window. The caller holds the lock. The task starts only when the caller yields.
 * Without memory for a task the extents stay dirty, and a request that waits for them tries again.
 */
static void
extent_send(struct extent *extent)
{
	struct dfuse_behind *file = extent->file;
	struct extent_batch *batch = extent->state == EXTENT_DIRTY ? malloc(sizeof(*batch)) : NULL;
	struct extent       *other;

	if (batch == NULL || dfuse_aside(batch_run, batch) != 0) {
		free(batch);
		return;
	}
	batch->nr = 0;
	d_list_for_each(other, &file->extents, link)
		if (extent_is_dirty_in(other, window_of(extent->from)))
			batch_insert(batch, other);
	file->dirty_nr -= batch->nr;
	dfuse_itable_get(file->d->itable, &file->inode->ie);
}

/** The caller holds the lock. */
static void
oldest_send(struct dfuse_behind *file)
{
	struct extent *extent;

	d_list_for_each(extent, &file->extents, link) {
		if (extent->state == EXTENT_DIRTY) {
			extent_send(extent);
			return;
		}
	}
}

static MAY_YIELD void
progress_await(struct dfuse_behind *file)
{
	(void)!ult_cond_timedwait(&file->stored, &file->lock, TICK_NS);
}

static MAY_YIELD void
timer_run(void *arg)
{
	struct dfuse_behind *file = arg;
	struct extent       *extent;

	ult_mutex_lock(&file->lock);
	while (file->extent_nr > 0) {
		bool     is_ending = file->d->phase != DFUSE_SERVING || dfuse_has_ended() || restart_is_handing_over(file->d);
		uint64_t now_ns = plat_now_ns();

		d_list_for_each(extent, &file->extents, link)
			if (is_ending || now_ns >= extent->born_ns + AGE_NS)
				extent_send(extent);
		progress_await(file);
	}
	file->has_timer = false;
	ult_mutex_unlock(&file->lock);
	dfuse_inode_put(file->d, file->inode, 1);
}

/**
 * The caller holds the lock. Extents that are made meanwhile are not waited for, so a busy writer cannot starve the caller.
 * Returns false after a stall.
 */
static MAY_YIELD bool
extents_try_flush(struct dfuse_behind *file)
{
	uint64_t       last_serial = file->last_serial, stall_nr = file->stall_nr;
	struct extent *extent;

	while ((extent = d_list_first(&file->extents, struct extent, link)) != NULL && extent->serial <= last_serial) {
		if (file->stall_nr != stall_nr)
			return false;
		d_list_for_each(extent, &file->extents, link)
			if (extent->serial <= last_serial)
				extent_send(extent);
		progress_await(file);
	}
	return true;
}

static MAY_YIELD void
extents_flush(struct dfuse_behind *file)
{
	while (!extents_try_flush(file))
		;
}

/** EIO after a stall. */
static MAY_YIELD int
inode_try_flush(struct dfuse_inode *inode)
{
	struct dfuse_behind *file = inode->behind;
	bool                 is_flushed;

	if (LIKELY(!dfuse_behind_has_data(inode)))
		return 0;
	ult_mutex_lock(&file->lock);
	is_flushed = extents_try_flush(file);
	ult_mutex_unlock(&file->lock);
	return is_flushed ? 0 : EIO;
}

MAY_YIELD void
dfuse_behind_flush(struct dfuse_inode *inode)
{
	while (inode_try_flush(inode) != 0)
		;
}

/** The keys of the files that have extents. The table gives no references while it is walked. */
struct dirty_files {
	struct dfuse_ientry *keys;
	size_t               nr;
	int                  rc;
};

static void
dirty_file_add(struct dfuse_ientry *e, void *arg)
{
	struct dirty_files  *files = arg;
	struct dfuse_ientry *keys;

	if (!dfuse_behind_has_data(CONTAINER_OF(e, struct dfuse_inode, ie)))
		return;
	keys = realloc(files->keys, (files->nr + 1) * sizeof(*keys));
	if (keys == NULL) {
		files->rc = ENOMEM;
		return;
	}
	files->keys = keys;
	keys[files->nr++] = *e;
}

MAY_YIELD int
dfuse_behind_flush_all(struct dfuse *d)
{
	struct dirty_files files = {0};

	if (d->behind_bytes > 0)
		dfuse_itable_each(d->itable, dirty_file_add, &files);
	for (size_t i = 0; files.rc == 0 && i < files.nr; i++) {
		struct dfuse_ientry *e = dfuse_itable_find(d->itable, files.keys[i].space, files.keys[i].oid);

		if (e == NULL)
			continue;
		files.rc = inode_try_flush(CONTAINER_OF(e, struct dfuse_inode, ie));
		dfuse_inode_put(d, CONTAINER_OF(e, struct dfuse_inode, ie), 1);
	}
	free(files.keys);
	return files.rc;
}

MAY_YIELD int
dfuse_behind_bypass(struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_behind *file;

	if (!inode->cont->writes_behind || !S_ISREG(inode->st.st_mode))
		return 0;
	file = behind_get(d, inode);
	if (file == NULL)
		return ENOMEM;
	ult_mutex_lock(&file->lock);
	file->is_bypassed = true;
	extents_flush(file);
	ult_mutex_unlock(&file->lock);
	return 0;
}

bool
dfuse_behind_is_bypassed(const struct dfuse_inode *inode)
{
	return inode->behind != NULL && inode->behind->is_bypassed;
}

/* ---- buffering; the caller holds the lock ---- */

/** Returns a new extent with room for @bytes, or NULL. */
static struct extent *
extent_new(struct dfuse_behind *file, off_t from, size_t bytes)
{
	struct extent *extent;

	if (!file->has_timer) {
		if (dfuse_aside(timer_run, file) != 0)
			return NULL;
		file->has_timer = true;
		dfuse_itable_get(file->d->itable, &file->inode->ie);
	}
	extent = malloc(sizeof(*extent));
	if (extent == NULL)
		return NULL;
	*extent = (struct extent){.file = file, .serial = ++file->last_serial, .born_ns = plat_now_ns(), .from = from};
	if (!extent_reserve(extent, bytes)) {
		free(extent);
		return NULL;
	}
	d_list_add_tail(&extent->link, &file->extents);
	file->extent_nr++;
	file->dirty_nr++;
	file->stored_ticket = NOT_STORED;
	readlease_change_count(file->inode, 1);
	return extent;
}

static uint32_t
window_dirty_nr(const struct dfuse_behind *file, off_t window)
{
	const struct extent *extent;
	uint32_t             nr = 0;

	d_list_for_each(extent, &file->extents, link)
		nr += extent_is_dirty_in(extent, window);
	return nr;
}

/**
 * Should a range be merged into @extent? Appending does not give it a whole buffer while its window has other dirty extents.
 * A few pairs of interleaved records would otherwise take all the memory of the file.
 */
static bool
extent_accepts(const struct extent *extent, off_t from, size_t bytes)
{
	if (!extent_is_dirty_in(extent, window_of(from)) || from < extent->from || from > extent_end(extent))
		return false;
	return from < extent_end(extent) || extent->bytes + bytes <= MAX_OF(extent->room, (size_t)SMALL_BYTES_MAX) ||
	       bytes > SMALL_BYTES_MAX || window_dirty_nr(extent->file, window_of(from)) == 1;
}

/**
 * Finds the extent into which a range can be merged, and sends all others that overlap the range.
 * Returns false if the caller has to wait for an extent, and otherwise sets *@ret_host. NULL: the range needs a new extent.
 */
static bool
place_find(struct dfuse_behind *file, off_t from, size_t bytes, struct extent **ret_host)
{
	struct extent *extent, *host = NULL;
	bool           is_free = true;

	d_list_for_each(extent, &file->extents, link) {
		if (host == NULL && extent_accepts(extent, from, bytes)) {
			host = extent;
		} else if (extent_overlaps(extent, from, bytes)) {
			extent_send(extent);
			is_free = false;
		}
	}
	if (is_free && host == NULL && (file->extent_nr == EXTENT_NR_MAX || file->room >= FILE_BYTES_MAX)) {
		oldest_send(file);
		is_free = false;
	}
	*ret_host = host;
	return is_free;
}

static bool
may_buffer(const struct dfuse_behind *file)
{
	return file->state == BEHIND_BUFFERS && !file->is_bypassed && file->d->phase == DFUSE_SERVING;
}

/** The range lies within one window. Returns false if it cannot be buffered. */
static MAY_YIELD bool
piece_buffer(struct dfuse_behind *file, const char *buf, size_t bytes, off_t from)
{
	struct extent *extent = NULL;
	uint64_t       stall_nr = file->stall_nr;
	size_t         at;

	while (may_buffer(file) && !place_find(file, from, bytes, &extent)) {
		if (file->stall_nr != stall_nr)
			return false;
		progress_await(file);
	}
	if (!may_buffer(file))
		return false;
	if (extent == NULL)
		extent = extent_new(file, from, bytes);
	if (extent == NULL || !extent_reserve(extent, (size_t)(from - extent->from) + bytes))
		return false;
	at = (size_t)(from - extent->from);
	memcpy(extent->buf + at, buf, bytes);
	extent->bytes = MAX_OF(extent->bytes, at + bytes);
	restart_extent_save(file->inode, &extent->record,
			    &(struct restart_extent){extent->from, extent->bytes, extent->room, extent->buf}, at, bytes);
	if (extent_end(extent) % DFUSE_IO_BYTES == 0)
		extent_send(extent);
	if (file->dirty_nr > DIRTY_NR_MAX)
		oldest_send(file);
	D_CHECK_INVARIANTS(behind_check_invariants(file));
	return true;
}

/** Returns false if the caller has to store all of the range itself. */
static MAY_YIELD bool
range_buffer(struct dfuse_behind *file, const char *buf, size_t bytes, off_t from, _Atomic uint32_t *progress)
{
	for (size_t done = 0, piece; done < bytes; done += piece) {
		off_t at = from + (off_t)done;

		piece = MIN_OF(bytes - done, (size_t)(DFUSE_IO_BYTES - at % DFUSE_IO_BYTES));
		if (!piece_buffer(file, buf + done, piece, at))
			return false;
		if (progress != NULL)
			*progress += (uint32_t)piece;
	}
	return true;
}

/* ---- writes and their errors ---- */

static bool
was_open_at(const struct behind_failure *failure, uint64_t fh)
{
	return fh / DFUSE_FH_SERIAL <= failure->fh_nr;
}

/** A new file that is in the write-back cache of libdfs needs no second buffer. */
static MAY_YIELD bool
wants_buffer(struct dfuse_inode *inode, const struct fuse_file_info *fi)
{
	bool is_cached;

	if (!(fi->fh & DFUSE_FH_BUFFERED) || fi->writepage || (fi->flags & (O_DSYNC | O_DIRECT)))
		return false;
	if (dfs_vouchers_are_used(dfs_vouchers_get())) /* A dead daemon may have stored these bytes, and a buffer would not ask. */
		return false;
	if (inode->behind != NULL)
		return true;
	ult_rwlock_rdlock(&inode->lock);
	is_cached = dfs_obj_is_cached(inode->obj) || dfs_obj_is_lost(inode->obj);
	ult_rwlock_unlock(&inode->lock);
	return !is_cached;
}

/**
 * The caller holds the lock, which this releases for the write. After a failure, a program that only writes gets the error for as
 * long as its cause lasts. A short write could otherwise still find room, behind a gap in the file.
 */
static MAY_YIELD int
write_through(struct dfuse_behind *file, uint64_t fh, const void *buf, size_t bytes, off_t off)
{
	int rc = 0;

	if (!extents_try_flush(file))
		return EIO;
	if (file->state == BEHIND_FAILS && was_open_at(&file->failure, fh)) {
		file->state = BEHIND_PROBES;
		return file->failure.error;
	}
	if (file->state == BEHIND_PROBES && !(fh & DFUSE_FH_READS) && was_open_at(&file->failure, fh))
		rc = file->failure.error;
	ult_mutex_unlock(&file->lock);
	if (rc == 0 || !dfuse_write_error_persists(file->inode, rc))
		rc = write_at(file->inode, buf, bytes, off);
	ult_mutex_lock(&file->lock);
	if (rc == 0 && (file->state == BEHIND_PROBES || !was_open_at(&file->failure, fh)))
		file->state = BEHIND_BUFFERS;
	return rc;
}

static MAY_YIELD int
range_write(struct dfuse *d, struct dfuse_inode *inode, const struct fuse_file_info *fi, const void *buf, size_t bytes, off_t off,
	    _Atomic uint32_t *progress)
{
	struct dfuse_behind *file = wants_buffer(inode, fi) ? behind_get(d, inode) : NULL;
	uint64_t             last_serial;
	bool                 has_new_extent;
	int                  rc = 0;

	if (file == NULL) {
		rc = inode_try_flush(inode);
		return rc != 0 ? rc : write_at(inode, buf, bytes, off);
	}
	ult_mutex_lock(&file->lock);
	last_serial = file->last_serial;
	if (!range_buffer(file, buf, bytes, off, progress))
		rc = write_through(file, fi->fh, buf, bytes, off);
	has_new_extent = file->last_serial != last_serial;
	ult_mutex_unlock(&file->lock);
	if (has_new_extent) /* an older one keeps the gate closed already */
		dfuse_gate_close(&d->gate);
	return rc;
}

/** This daemon has already stored the bytes that its predecessor had buffered or cached for the same request. */
MAY_YIELD int
dfuse_behind_write(struct dfuse *d, struct dfuse_inode *inode, const struct fuse_file_info *fi, const void *buf, size_t bytes,
		   off_t off)
{
	_Atomic uint32_t *progress = dfs_vouchers_get() == NULL ? NULL : &dfs_vouchers_get()->taken_bytes;
	size_t            taken = progress == NULL ? 0 : *progress;
	int               rc;

	if (taken > 0 && taken >= bytes)
		return 0;
	rc = range_write(d, inode, fi, (const char *)buf + taken, bytes - taken, off + (off_t)taken, progress);
	if (rc == 0 && progress != NULL)
		*progress = (uint32_t)bytes;
	return rc;
}

static bool
failure_is_news(const struct behind_failure *failure, uint64_t fh)
{
	for (size_t i = 0; i < failure->told_nr; i++)
		if (failure->told[i] == fh)
			return false;
	return failure->error != 0;
}

MAY_YIELD int
dfuse_behind_close_error(struct dfuse_inode *inode, uint64_t fh)
{
	struct dfuse_behind *file = inode->behind;
	int                  rc;

	if (file == NULL)
		return 0;
	ult_mutex_lock(&file->lock);
	rc = was_open_at(&file->failure, fh) && failure_is_news(&file->failure, fh) ? file->failure.error : 0;
	if (rc == 0 && file->failure.told_nr > 0 && __atomic_load_n(&inode->writer_nr, __ATOMIC_RELAXED) == 1) {
		restart_extent_free(inode, file->failure.record); /* the last writer knows, so no later daemon must repeat it */
		file->failure.record = NULL;
	}
	ult_mutex_unlock(&file->lock);
	return rc;
}

static bool
failure_is_for_sync(const struct behind_failure *failure, uint64_t fh)
{
	return failure_is_news(failure, fh) && (was_open_at(failure, fh) || failure->told_nr == 0);
}

MAY_YIELD bool
dfuse_behind_has_sync_error(struct dfuse_inode *inode, uint64_t fh)
{
	struct dfuse_behind *file = inode->behind;
	bool                 has_error;

	if (file == NULL)
		return false;
	ult_mutex_lock(&file->lock);
	has_error = failure_is_for_sync(&file->failure, fh);
	ult_mutex_unlock(&file->lock);
	return has_error;
}

/** Without memory to remember @fh, it gets the error again. */
static int
failure_tell(struct behind_failure *failure, uint64_t fh)
{
	uint64_t *told;

	if (!failure_is_for_sync(failure, fh))
		return 0;
	told = realloc(failure->told, (failure->told_nr + 1) * sizeof(*told));
	if (told != NULL) {
		failure->told = told;
		told[failure->told_nr++] = fh;
	}
	return failure->error;
}

MAY_YIELD int
dfuse_behind_sync_error(struct dfuse_inode *inode, uint64_t fh)
{
	struct dfuse_behind *file = inode->behind;
	int                  rc;

	if (file == NULL)
		return 0;
	ult_mutex_lock(&file->lock);
	rc = failure_tell(&file->failure, fh);
	if (rc != 0 && file->state == BEHIND_FAILS) /* the program knows now, and its next write may have room */
		file->state = BEHIND_PROBES;
	ult_mutex_unlock(&file->lock);
	return rc;
}

/* ---- what an earlier daemon has left ---- */

MAY_YIELD int
dfuse_behind_fail(struct dfuse *d, struct dfuse_inode *inode, int error, uint64_t fh_nr)
{
	struct dfuse_behind *file = behind_get(d, inode);

	if (file == NULL)
		return ENOMEM;
	ult_mutex_lock(&file->lock);
	failure_record(file, error, fh_nr);
	ult_mutex_unlock(&file->lock);
	return 0;
}

MAY_YIELD int
dfuse_behind_replay(struct dfuse *d, struct dfuse_inode *inode, const void *buf, size_t bytes, off_t off)
{
	int rc = dfuse_locks_check(inode);

	if (rc == 0)
		rc = write_at(inode, buf, bytes, off) ?: dfuse_pin_check(inode);
	return rc == 0 || rc == ENOMEM || is_outage(rc) ? rc : dfuse_behind_fail(d, inode, rc, d->fh_nr);
}

/* ---- other requests: invariant 4 ---- */

static bool
needs_stored_data(const struct fuse_buf *buf)
{
	const struct fuse_getattr_in *getattr = dfuse_request_body(buf, sizeof(*getattr));
	const struct fuse_flush_in   *flush = dfuse_request_body(buf, sizeof(*flush));

	switch (((const struct fuse_in_header *)buf->mem)->opcode) {
	case FUSE_GETATTR: /* with an open file, the kernel asks within read(2) or lseek(2), and needs only the size */
		return getattr == NULL || !(getattr->getattr_flags & FUSE_GETATTR_FH);
	case FUSE_FLUSH:
		return flush == NULL || (flush->fh & DFUSE_FH_WRITES);
	case FUSE_OPEN:
	case FUSE_RELEASE:
	case FUSE_READ:
	case FUSE_FSYNC:
	case FUSE_SETATTR:
	case FUSE_FALLOCATE:
	case FUSE_LSEEK:
	case FUSE_COPY_FILE_RANGE:
	case FUSE_IOCTL:
		return true;
	}
	return false;
}

/** The kernel repeats neither the release of a file nor that of its locks. */
static bool
must_run(const struct fuse_buf *buf, const struct dfuse_inode *inode)
{
	uint32_t opcode = ((const struct fuse_in_header *)buf->mem)->opcode;

	return opcode == FUSE_RELEASE || (opcode == FUSE_FLUSH && dfuse_is_locked(inode));
}

MAY_YIELD int
dfuse_behind_request_begin(struct dfuse *d, const struct fuse_buf *buf, struct dfuse_behind_request *ret_request)
{
	fuse_ino_t nodes[] = {((const struct fuse_in_header *)buf->mem)->nodeid, dfuse_request_second_node(buf)};
	int        rc = 0;

	*ret_request = (struct dfuse_behind_request){0};
	if (LIKELY(d->behind_bytes == 0) || !needs_stored_data(buf))
		return 0;
	for (unsigned i = 0; i < ARRAY_NR(nodes) && nodes[i] != 0; i++) { /* the request outlives a program that is killed */
		ret_request->inodes[i] = dfuse_inode_of(d, nodes[i]);
		dfuse_itable_get(d->itable, &ret_request->inodes[i]->ie);
	}
	for (unsigned i = 0; i < ARRAY_NR(nodes) && nodes[i] != 0 && rc == 0; i++) {
		if (must_run(buf, ret_request->inodes[i]))
			dfuse_behind_flush(ret_request->inodes[i]);
		else
			rc = inode_try_flush(ret_request->inodes[i]);
	}
	return rc;
}

void
dfuse_behind_request_end(struct dfuse *d, struct dfuse_behind_request *request)
{
	for (unsigned i = 0; i < ARRAY_NR(request->inodes); i++)
		if (request->inodes[i] != NULL)
			dfuse_inode_put(d, request->inodes[i], 1);
}
