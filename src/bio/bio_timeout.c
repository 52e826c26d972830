/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The time limit of requests. While requests are in flight, a timer of their context ticks once a second. The age of a request
 * is the number of ticks that it has seen, not a difference of clock readings. So a process that was stopped or suspended for
 * minutes adds one tick, and its devices are not blamed.
 *
 * A request that is too old makes its device faulty, but stays in flight. The kernel may still read or write its buffers, and
 * nothing can take it back from a disk that hangs. Only when the content of the disk is given up do its writes end early.
 */
#define D_LOGFAC LOG_FAC_BIO

#include <semaphore.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include "base/log.h"
#include "bio/bio_int.h"
#include "platform/platform.h"

#define STUCK_TICKS 2u /**< on a device that is faulty already */

void
bio_dev_set_time_limit(struct bio_dev *dev, uint32_t seconds)
{
	dev->time_limit_s = dev->ram == NULL || bio_ram_takes_ring(dev->ram) ? seconds : 0;
}

void
bio_blob_set_stuck_fn(struct bio_blob *blob, void (*fn)(void *arg, const struct bio_blob *blob), void *arg)
{
	blob->stuck_fn = fn;
	blob->stuck_arg = arg;
}

/* ---- requests that a ULT or a callback waits for ---- */

/** A request that waits for room in the ring, or for a helper thread, may be held up by another device. */
static bool
is_with_kernel(const struct bio_io *io)
{
	return io->pending > 0 || __atomic_load_n(&io->on_thread, __ATOMIC_RELAXED);
}

bool
bio_dev_is_pinned(const struct bio_dev *dev)
{
	return __atomic_load_n(&dev->pin_nr, __ATOMIC_RELAXED) > 0;
}

void
bio_dev_abandon(struct bio_dev *dev)
{
	D_ASSERT(bio_dev_is_faulty(dev));
	__atomic_store_n(&dev->is_abandoned, true, __ATOMIC_RELAXED);
}

static bool
can_abandon(const struct bio_io *io)
{
	return io->op != BIO_OP_READ && io->pending > 0;
}

/** Returns false if there is none. The request stays allocated until the kernel returns it to bio_io_advance(). */
static bool
abandon_one(struct bio_ctx *ctx)
{
	struct bio_io *io;

	d_list_for_each(io, &ctx->timed_ios, timed_link) {
		if (!can_abandon(io) || !__atomic_load_n(&io->blob->dev->is_abandoned, __ATOMIC_RELAXED))
			continue;
		bio_timeout_end(io);
		io->blob = NULL;
		io->rc = -DER_NVME_IO;
		ctx->in_flight--;
		io->cb(io->arg, io->rc);
		return true;
	}
	return false;
}

static void
age_request(struct bio_io *io)
{
	struct bio_blob *blob = io->blob;
	void (*stuck_fn)(void *arg, const struct bio_blob *blob) = blob->stuck_fn;

	if (++io->age_s == blob->dev->time_limit_s + 1) { /* the first tick came after less than a second */
		D_ERROR("%s: a request has not completed after %u s; check the device\n", blob->name, blob->dev->time_limit_s);
		bio_dev_fail(blob->dev, BIO_FAULT_HUNG);
	}
	if (io->age_s >= STUCK_TICKS && !io->pins && !can_abandon(io)) {
		io->pins = true;
		__atomic_fetch_add(&blob->dev->pin_nr, 1, __ATOMIC_RELAXED);
	}
	if (stuck_fn == NULL || io->age_s < STUCK_TICKS || !bio_dev_is_faulty(blob->dev))
		return;
	blob->stuck_fn = NULL;
	stuck_fn(blob->stuck_arg, blob);
}

static void
timeout_tick(void *arg)
{
	struct bio_ctx *ctx = arg;
	struct bio_io  *io;

	d_list_for_each(io, &ctx->timed_ios, timed_link)
		if (is_with_kernel(io))
			age_request(io);
	/* A request that is not submitted yet names its file by a slot, which the replacement of the disk may get. */
	while (ctx->unsubmitted == 0 && abandon_one(ctx))
		;
	ctx->ticking = !d_list_empty(&ctx->timed_ios);
	if (ctx->ticking)
		ult_timer_arm(&ctx->tick, ctx->tick_ns);
}

void
bio_timeout_init(struct bio_ctx *ctx)
{
	d_list_init(&ctx->timed_ios);
	ctx->tick = (struct ult_timer){.fn = timeout_tick, .arg = ctx};
	ctx->tick_ns = NSEC_PER_SEC;
}

void
bio_timeout_start(struct bio_io *io)
{
	struct bio_ctx *ctx = io->ctx;

	io->start_ns = plat_now_ns();
	d_list_add_tail(&io->timed_link, &ctx->timed_ios);
	if (!ctx->ticking)
		ult_timer_arm(&ctx->tick, ctx->tick_ns);
	ctx->ticking = true;
}

void
bio_timeout_end(struct bio_io *io)
{
	struct bio_latency *latency = &io->blob->dev->latency;

	if (d_list_empty(&io->timed_link))
		return;
	d_list_del(&io->timed_link);
	if (io->pins)
		__atomic_fetch_sub(&io->blob->dev->pin_nr, 1, __ATOMIC_RELAXED);
	__atomic_fetch_add(&latency->request_nr, 1, __ATOMIC_RELAXED);
	__atomic_fetch_add(&latency->sum_ns, plat_now_ns() - io->start_ns, __ATOMIC_RELAXED);
}

struct bio_latency
bio_dev_latency(const struct bio_dev *dev)
{
	return (struct bio_latency){.request_nr = __atomic_load_n(&dev->latency.request_nr, __ATOMIC_RELAXED),
				    .sum_ns = __atomic_load_n(&dev->latency.sum_ns, __ATOMIC_RELAXED)};
}

/* ---- reads that a whole thread waits for ---- */

/** Shared by the thread that reads and the thread that waits. The last one to let go frees it. */
struct timed_read {
	int      fd;
	uint64_t off;
	size_t   bytes;
	void    *buf; /**< its own, since the read may end after the caller has given up */
	int      err;
	enum bio_fault fault; /**< what a patrol has found */
	sem_t    done;
	uint32_t refs;
};

static void
timed_read_put(struct timed_read *job)
{
	if (__atomic_sub_fetch(&job->refs, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	sem_destroy(&job->done);
	free(job->buf);
	free(job);
}

static void *
timed_read_main(void *arg)
{
	struct timed_read *job = arg;

	for (size_t at = 0; at < job->bytes && job->err == 0;) {
		ssize_t got = pread(job->fd, (char *)job->buf + at, job->bytes - at, (off_t)(job->off + at));

		if (got > 0)
			at += got;
		else if (got == 0 || errno != EINTR)
			job->err = got == 0 ? EIO : errno;
	}
	sem_post(&job->done);
	timed_read_put(job);
	return NULL;
}

/** NULL: there is no memory, or no thread. */
static struct timed_read *
timed_read_start(const struct bio_dev *dev, uint64_t off, size_t bytes, void *(*run)(void *job))
{
	struct timed_read *job = malloc(sizeof(*job));
	pthread_t          thread;

	if (job == NULL)
		return NULL;
	*job = (struct timed_read){.fd = dev->fd, .off = off, .bytes = bytes, .refs = 2};
	job->buf = aligned_alloc(BIO_BLOCK_BYTES, bytes);
	sem_init(&job->done, 0, 0);
	if (job->buf != NULL && pthread_create(&thread, NULL, run, job) == 0) {
		pthread_detach(thread);
		return job;
	}
	job->refs = 1;
	timed_read_put(job);
	return NULL;
}

static bool
ends_within_a_second(struct timed_read *job)
{
	struct timespec until;
	int             rc;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec++;
	do
		rc = sem_clockwait(&job->done, CLOCK_MONOTONIC, &until);
	while (rc != 0 && errno == EINTR);
	return rc == 0;
}

int
bio_timeout_pread(struct bio_dev *dev, uint64_t off, void *buf, size_t bytes)
{
	struct timed_read *job =
		dev->time_limit_s > 0 && dev->ram == NULL ? timed_read_start(dev, off, bytes, timed_read_main) : NULL;
	uint32_t           age_s = 0;
	int                rc = 0;

	if (job == NULL)
		return bio_dev_pread(dev, off, buf, bytes);
	while (rc == 0 && !ends_within_a_second(job)) {
		if (++age_s >= dev->time_limit_s)
			bio_dev_fail(dev, BIO_FAULT_HUNG);
		if (bio_dev_refuses(dev, BIO_OP_READ))
			rc = -DER_NVME_IO;
	}
	if (rc == 0 && job->err != 0) {
		D_ERROR("%s: cannot read %zu bytes at %lu: %s; check the device\n", dev->name, bytes, off, strerror(job->err));
		rc = bio_errno2der(job->err);
	}
	if (rc == 0)
		memcpy(buf, job->buf, bytes);
	timed_read_put(job);
	return rc;
}

/* ---- devices that nobody uses ---- */

static bool
is_unreadable_at(struct timed_read *job, off_t off)
{
	ssize_t got = pread(job->fd, job->buf, job->bytes, off);

	return got == 0 || (got < 0 && errno != EINTR && errno != ENOMEM && errno != EAGAIN);
}

static bool
lacks_magic_at(struct timed_read *job, uint64_t off, uint64_t magic)
{
	return pread(job->fd, job->buf, job->bytes, (off_t)off) == (ssize_t)job->bytes && *(uint64_t *)job->buf != magic;
}

/** While one of these structures is left, a scrub repairs the others. The buffer holds the superblock that was just read. */
static bool
is_blank(struct timed_read *job)
{
	return *(uint64_t *)job->buf != BIO_SUPER_MAGIC && lacks_magic_at(job, 0, BIO_SUPER_MAGIC) &&
	       lacks_magic_at(job, job->off, BIO_SUPER_MAGIC) && lacks_magic_at(job, BIO_TABLE_OFF(0), BIO_TABLE_MAGIC) &&
	       lacks_magic_at(job, BIO_TABLE_OFF(1), BIO_TABLE_MAGIC);
}

static void *
patrol_main(void *arg)
{
	struct timed_read *job = arg;
	struct stat        st;

	*(uint64_t *)job->buf = 0;
	if (is_unreadable_at(job, 0) && is_unreadable_at(job, (off_t)job->off))
		job->fault = BIO_FAULT_DEAD;
	else if (fstat(job->fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink == 0)
		job->fault = BIO_FAULT_DELETED;
	else if (is_blank(job))
		job->fault = BIO_FAULT_BLANK;
	sem_post(&job->done);
	timed_read_put(job);
	return NULL;
}

void
bio_patrol_end(struct bio_dev *dev)
{
	if (dev->patrol != NULL)
		timed_read_put(dev->patrol);
	dev->patrol = NULL;
	dev->patrol_age_s = 0;
}

void
bio_dev_patrol(struct bio_dev *dev, uint32_t period_s)
{
	if (dev->time_limit_s == 0 || dev->ram != NULL || bio_dev_is_faulty(dev))
		return;
	if (dev->patrol != NULL && sem_trywait(&dev->patrol->done) != 0) {
		dev->patrol_age_s += period_s;
		if (dev->patrol_age_s > dev->time_limit_s)
			bio_dev_fail(dev, BIO_FAULT_HUNG);
		return;
	}
	if (dev->patrol != NULL && dev->patrol->fault != BIO_FAULT_NONE)
		bio_dev_fail(dev, dev->patrol->fault);
	bio_patrol_end(dev);
	dev->patrol = timed_read_start(dev, (uint64_t)BIO_SUPER_COPY_OFF, BIO_BLOCK_BYTES, patrol_main);
}
