/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A call has up to three parts: the middle goes to the engines, what is before and after it to the kernel. The kernel gets
 *
 *   - of a read, what lies beyond the end of the file as it knows it;
 *
 *   - of a write to a file with write-back, pages that are written in part. It writes back whole pages, so another program that
 *     writes the rest of such a page at the same time would bring the old bytes back.
 *
 * The highest stored chunk gives a file its size. So a write stores its chunks beyond the end one after the other: wherever it
 * stops, no chunk is missing within the size.
 */
#include "intercept/il_io.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "base/util.h"
#include "intercept/il_client.h"
#include "intercept/il_file.h"
#include "intercept/il_memory.h"
#include "intercept/il_options.h"
#include "intercept/il_report.h"

#define CALL_BYTES_MAX ((size_t)0x7ffff000) /* Linux moves no more in one call */
#define MTIME_LAG_NS   100000000L
#ifndef SYS_cachestat
#define SYS_cachestat 451
#endif

struct call {
	int                 fd;
	bool                write;
	const struct iovec *iovs;
	int                 iov_nr;
	size_t              bytes;
	off_t               offset;
	struct statx        stx;
	struct il_file     *file;
	struct iovec       *part; /* [iov_nr] the memory of the part under way */
	int                 part_nr;
	size_t              done;  /* bytes */
	int                 error; /* what stopped it */
};

/* ---- parts: from what is done up to byte @end of the call; they return whether that was reached ---- */

static void
part_select(struct call *c, size_t end)
{
	size_t at = 0;

	c->part_nr = 0;
	for (int i = 0; i < c->iov_nr && at < end; at += c->iovs[i++].iov_len) {
		size_t from = MAX_OF(at, c->done), to = MIN_OF(at + c->iovs[i].iov_len, end);

		if (from < to)
			c->part[c->part_nr++] = (struct iovec){(char *)c->iovs[i].iov_base + (from - at), to - from};
	}
}

static bool
part_failed(struct call *c)
{
	c->error = errno;
	return false;
}

static bool
part_by_kernel_with(struct call *c, size_t end, int flags)
{
	ssize_t bytes;

	if (c->done == end)
		return true;
	part_select(c, end);
	bytes = (c->write ? pwritev2 : preadv2)(c->fd, c->part, c->part_nr, c->offset + (off_t)c->done, flags);
	if (bytes < 0)
		return part_failed(c);
	c->done += (size_t)bytes;
	return c->done == end;
}

static bool
part_by_kernel(struct call *c, size_t end)
{
	return part_by_kernel_with(c, end, 0);
}

/** With write-back the kernel takes the time of an open file from no one but its writers. Setting it costs as much as a write. */
static void
mtime_keep_up(const struct call *c)
{
	const struct statx_timestamp *known = &c->stx.stx_mtime;
	struct timespec               now;

	clock_gettime(CLOCK_REALTIME_COARSE, &now);
	if (known->tv_sec != now.tv_sec || now.tv_nsec - (long)known->tv_nsec > MTIME_LAG_NS)
		(void)futimens(c->fd, NULL); /* refused: the kernel learns it after the last close */
}

static bool
mount_tell(const struct call *c, off_t offset, size_t bytes)
{
	struct dfuse_bypass_range range = {
		.offset = (uint64_t)offset,
		.bytes = bytes,
		.size_before = c->stx.stx_size,
		.epoch = il_client_store()->written_at(c->file->object),
	};

	return ioctl(c->fd, DFUSE_IOCTL_BYPASS_WROTE, &range) == 0;
}

/** False also if the kernel does not say, as to a user who may not write the file. */
static bool
pages_are_clean(int fd, const struct dfuse_bypass_range *range)
{
	uint64_t place[] = {range->offset, range->bytes};
	struct {
		uint64_t cached_nr, dirty_nr, writeback_nr, evicted_nr, recently_evicted_nr;
	} pages;

	return il_options.pages_wait && syscall(SYS_cachestat, fd, place, &pages, 0) == 0 && pages.dirty_nr == 0 &&
	       pages.writeback_nr == 0;
}

/** An older mount needs a sync. The kernel reports a failure only once, so this call must, whatever it has done. */
static int
older_mount_ask(struct call *c)
{
	if (fdatasync(c->fd) != 0) {
		c->done = 0;
		return errno;
	}
	return !c->write || ioctl(c->fd, DFUSE_IOCTL_BYPASS_MAY_WRITE) == 0 || errno == ENOTTY ? 0 : errno;
}

/** Has the mount store what it and the kernel hold back. Returns an errno. EXDEV: the kernel must move the bytes */
static int
mount_ask(struct call *c, size_t end)
{
	struct dfuse_bypass_range range = {.offset = (uint64_t)c->offset + c->done, .bytes = end - c->done};

	if (!c->write && pages_are_clean(c->fd, &range))
		return 0;
	if (ioctl(c->fd, c->write ? DFUSE_IOCTL_BYPASS_BEGIN_WRITE : DFUSE_IOCTL_BYPASS_BEGIN_READ, &range) == 0)
		return 0;
	return errno == ENOTTY ? older_mount_ask(c) : errno;
}

/** Selects the part, if the client may move it. Otherwise the kernel must, unless the call has failed. */
static bool
part_admit(struct call *c, size_t end)
{
	int rc;

	part_select(c, end);
	for (int i = 0; i < c->part_nr; i++)
		if (!il_memory_prepare(c->part[i].iov_base, c->part[i].iov_len, !c->write))
			return false;
	rc = (c->write ? 0 : il_file_may_read(c->file, c->fd)) ?: mount_ask(c, end);
	c->error = rc == EXDEV ? 0 : rc;
	return rc == 0;
}

/** Where the step of a write ends that begins at what is done. It has at most one chunk that makes the file longer. */
static size_t
step_end(const struct call *c, size_t end)
{
	uint64_t chunk_bytes = il_client_store()->chunk_bytes(c->file->object);
	uint64_t new_from = MAX_OF((uint64_t)c->offset + c->done, (uint64_t)c->stx.stx_size);

	return MIN_OF(end, (size_t)(new_from - new_from % chunk_bytes + chunk_bytes - (uint64_t)c->offset));
}

static void
client_failed(const struct call *c, int error)
{
	il_report_fault(c->write ? "a write failed" : "a read failed", strerror(error));
	il_file_forget(c->fd);
}

/** The mount may free space. Its buffer would accept the chunk that does not fit, and store those behind it. */
static bool
write_without_space(struct call *c, size_t end)
{
	while (c->done < end)
		if (!part_by_kernel_with(c, step_end(c, end), RWF_DSYNC))
			return false;
	return true;
}

static bool
write_by_client(struct call *c, size_t end)
{
	size_t from = c->done, bytes;
	int    rc = 0;

	if (c->file->write_back)
		mtime_keep_up(c);
	while (rc == 0 && c->done < end) {
		part_select(c, il_options.unordered ? end : step_end(c, end));
		rc = il_client_store()->transfer(c->file->object, true, c->part, c->part_nr, c->offset + (off_t)c->done, &bytes);
		c->done += rc == 0 ? bytes : 0;
	}
	if (c->done > from && !mount_tell(c, c->offset + (off_t)from, c->done - from)) {
		c->done = from;
		return part_failed(c);
	}
	if (rc == 0) {
		il_report_call(true, c->bytes);
		return true;
	}
	client_failed(c, rc);
	return rc == ENOSPC ? write_without_space(c, end) : part_by_kernel(c, end);
}

static bool
read_by_client(struct call *c, size_t end)
{
	size_t bytes = 0;
	int    rc = il_client_store()->transfer(c->file->object, false, c->part, c->part_nr, c->offset + (off_t)c->done, &bytes);

	if (rc != 0) {
		client_failed(c, rc);
		return part_by_kernel(c, end);
	}
	il_report_call(false, c->bytes);
	c->done += bytes;
	return part_by_kernel(c, end); /* after a short read, only the mount knows whether the file ends here or was removed */
}

static bool
part_by_client(struct call *c, size_t end)
{
	bool is_admitted = c->write && c->done == 0; /* by call_run(), and no part has made a page dirty since */

	if (!is_admitted && !part_admit(c, end))
		return c->error == 0 && part_by_kernel(c, end);
	return c->write ? write_by_client(c, end) : read_by_client(c, end);
}

/* ---- calls ---- */

static void
parts_run(struct call *c)
{
	off_t from = c->offset, to = c->offset + (off_t)c->bytes, page = getpagesize();

	if (!c->write) {
		if (to > (off_t)c->stx.stx_size) /* it may have grown */
			(void)statx(c->fd, "", AT_EMPTY_PATH, STATX_SIZE, &c->stx);
		to = MIN_OF(to, (off_t)c->stx.stx_size);
	} else if (c->file->paged && c->file->write_back) {
		to -= to % page;
		if (from < to)
			from += (page - from % page) % page;
	}
	if (from >= to || (part_by_kernel(c, (size_t)(from - c->offset)) && part_by_client(c, (size_t)(to - c->offset))))
		(void)part_by_kernel(c, c->bytes);
}

/**
 * If another writer has taken the next range, a later write would overwrite its bytes. No call compares the position and sets it,
 * but the kernel refuses to move it beyond the largest offset. So the move there succeeds only if nobody has gone on, and nobody
 * can go on from there: a write fails until the position is back.
 */
static void
write_give_back(const struct call *c)
{
	off_t end = c->offset + (off_t)c->bytes, detour = INT64_MAX - end, reached;

	if (lseek(c->fd, 0, SEEK_CUR) != end)
		return;
	reached = lseek(c->fd, detour, SEEK_CUR);
	if (reached >= 0)
		(void)lseek(c->fd, -detour - (reached == INT64_MAX ? (off_t)(c->bytes - c->done) : 0), SEEK_CUR);
}

static void
position_give_back(const struct call *c)
{
	if (c->write)
		write_give_back(c);
	else /* a reader must skip no bytes */
		(void)lseek(c->fd, -(off_t)(c->bytes - c->done), SEEK_CUR);
}

/**
 * The position is moved before the transfer, in one step: threads and processes that share it get ranges of their own. A range
 * cannot always be given back, so a write that the client may not make takes none.
 */
static bool
call_run(struct call *c)
{
	bool at_position = c->offset == IL_AT_POSITION;

	if (c->write && !part_admit(c, c->bytes))
		return c->error != 0;
	if (at_position)
		c->offset = lseek(c->fd, (off_t)c->bytes, SEEK_CUR) - (off_t)c->bytes;
	if (c->offset < 0 || c->offset > INT64_MAX - (off_t)c->bytes)
		return false;
	parts_run(c);
	if (at_position && c->done < c->bytes)
		position_give_back(c);
	return true;
}

/** Has the kernel nothing to do for it but move bytes: to refuse it, find the end, clear set-ID bits, or enforce a limit? */
static bool
is_plain(const struct call *c)
{
	int           flags = fcntl(c->fd, F_GETFL), access = flags & O_ACCMODE;
	struct rlimit limit;

	if (flags < 0 || (flags & O_PATH) || (access != O_RDWR && access != (c->write ? O_WRONLY : O_RDONLY)))
		return false;
	if (!c->write)
		return true;
	return !(flags & O_APPEND) && !(c->stx.stx_mode & (S_ISUID | S_ISGID)) && getrlimit(RLIMIT_FSIZE, &limit) == 0 &&
	       limit.rlim_cur == RLIM_INFINITY;
}

/** 0 for what the kernel refuses. */
static size_t
bytes_of(const struct iovec *iovs, int iov_nr)
{
	size_t bytes = 0;

	for (int i = 0; iovs != NULL && iov_nr <= IOV_MAX && i < iov_nr; i++) {
		if (iovs[i].iov_len > SSIZE_MAX - bytes)
			return 0;
		bytes += iovs[i].iov_len;
	}
	return MIN_OF(bytes, CALL_BYTES_MAX);
}

static bool
call_try(struct call *c)
{
	struct il_visit visit;
	bool            taken;

	pthread_testcancel();
	if (!il_enter(&visit))
		return false;
	c->file = il_file_get(c->fd, c->bytes, &c->stx);
	c->part = c->file == NULL ? NULL : malloc((size_t)c->iov_nr * sizeof(*c->part));
	taken = c->part != NULL && call_run(c);
	free(c->part);
	il_file_put(c->file);
	il_leave(&visit);
	return taken;
}

bool
il_io(int fd, bool write, const struct iovec *iovs, int iov_nr, off_t offset, ssize_t *ret_bytes)
{
	struct call c = {
		.fd = fd, .write = write, .iovs = iovs, .iov_nr = iov_nr, .bytes = bytes_of(iovs, iov_nr), .offset = offset};
	int         saved_errno = errno;
	bool        taken = il_file_is_candidate(fd, write, c.bytes, &c.stx) && is_plain(&c) && call_try(&c);
	bool        failed = c.done == 0 && c.error != 0;

	*ret_bytes = failed ? -1 : (ssize_t)c.done;
	errno = failed ? c.error : saved_errno;
	return taken;
}

bool
il_io_is_for(int fd, bool write, size_t bytes)
{
	struct call     c = {.fd = fd, .write = write};
	struct il_visit visit;
	int             saved_errno = errno;
	bool            found = false;

	if (il_file_is_candidate(fd, write, bytes, &c.stx) && is_plain(&c) && il_enter(&visit)) {
		c.file = il_file_get(fd, bytes, &c.stx);
		found = c.file != NULL;
		il_file_put(c.file);
		il_leave(&visit);
	}
	errno = saved_errno;
	return found;
}
