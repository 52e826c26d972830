/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The time limit of requests. While requests are in flight, a timer of their context ticks once a second. The age of a request
 * is the number of ticks that it has seen, not a difference of clock readings. So a process that was stopped or suspended for
 * minutes adds one tick, and its devices are not blamed.
 *
 * A request that is too old makes its device faulty, and is abandoned (bio_abandon.c).
 */
#define D_LOGFAC LOG_FAC_BIO

#include <semaphore.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include "base/log.h"
#include "bio/bio_int.h"
#include "platform/platform.h"

#define STUCK_TICKS 2u /**< on a device that refuses all requests already */

void
bio_dev_set_time_limit(struct bio_dev *dev, uint32_t seconds)
{
	dev->time_limit_s = dev->ram == NULL || bio_ram_takes_ring(dev->ram) ? seconds : 0;
}

bool
bio_dev_has_hung(const struct bio_dev *dev)
{
	return __atomic_load_n(&dev->has_hung, __ATOMIC_RELAXED);
}

/** Is a request of this age to be abandoned? The device then counts as hung. */
static bool
note_if_overdue(struct bio_dev *dev, uint32_t age_s)
{
	if (age_s <= dev->time_limit_s && (age_s < STUCK_TICKS || !bio_dev_refuses(dev, BIO_OP_READ)))
		return false;
	bio_dev_fail(dev, BIO_FAULT_HUNG);
	if (!__atomic_exchange_n(&dev->has_hung, true, __ATOMIC_RELAXED))
		D_ERROR("%s: a request has not completed after %u s; check the device\n", dev->name, age_s - 1);
	return true;
}

/* ---- requests that a ULT or a callback waits for ---- */

/** A request that waits for room in the ring, or for a helper thread, may be held up by another device. */
static bool
is_with_kernel(const struct bio_io *io)
{
	return io->ctx->has_ring ? io->pending > 0 : __atomic_load_n(&io->on_thread, __ATOMIC_ACQUIRE);
}

static void
timeout_tick(void *arg)
{
	struct bio_ctx *ctx = arg;
	struct bio_io  *io, *next;

	d_list_for_each_safe(io, next, &ctx->timed_ios, timed_link) /* a callback can add requests, but ends none */
		if (is_with_kernel(io) && note_if_overdue(io->blob->dev, ++io->age_s))
			bio_abandon(io);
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
	__atomic_fetch_add(&latency->request_nr, 1, __ATOMIC_RELAXED);
	__atomic_fetch_add(&latency->sum_ns, plat_now_ns() - io->start_ns, __ATOMIC_RELAXED);
}

struct bio_latency
bio_dev_latency(const struct bio_dev *dev)
{
	return (struct bio_latency){.request_nr = __atomic_load_n(&dev->latency.request_nr, __ATOMIC_RELAXED),
				    .sum_ns = __atomic_load_n(&dev->latency.sum_ns, __ATOMIC_RELAXED)};
}

/* ---- calls that a whole thread waits for ---- */

/** Shared by the thread that makes the call and the thread that waits. The last one to let go frees it. */
struct timed_call {
	int      fd;
	enum bio_op    op;
	uint64_t off;
	size_t   bytes;
	void          *buf; /**< its own, since the call may end after the caller has given up */
	int      err;
	enum bio_fault fault; /**< what a patrol has found */
	sem_t    done;
	uint32_t refs;
};

static void
timed_call_put(struct timed_call *job)
{
	if (__atomic_sub_fetch(&job->refs, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	sem_destroy(&job->done);
	free(job->buf);
	free(job);
}

/** Returns an errno; ENODATA: the device is too short. */
static int
call_now(int fd, enum bio_op op, uint64_t off, char *buf, size_t bytes)
{
	if (op == BIO_OP_FLUSH)
		return fdatasync(fd) == 0 ? 0 : errno;
	for (size_t at = 0; at < bytes;) {
		ssize_t got = op == BIO_OP_READ ? pread(fd, buf + at, bytes - at, (off_t)(off + at))
						: pwrite(fd, buf + at, bytes - at, (off_t)(off + at));

		if (got > 0)
			at += got;
		else if (got == 0 || errno != EINTR)
			return got == 0 ? ENODATA : errno;
	}
	return 0;
}

static void *
timed_call_main(void *arg)
{
	struct timed_call *job = arg;

	job->err = call_now(job->fd, job->op, job->off, job->buf, job->bytes);
	sem_post(&job->done);
	timed_call_put(job);
	return NULL;
}

/** NULL: there is no memory, or no thread. */
static struct timed_call *
timed_call_start(const struct bio_dev *dev, enum bio_op op, uint64_t off, const void *buf, size_t bytes, void *(*run)(void *job))
{
	struct timed_call *job = malloc(sizeof(*job));
	pthread_t          thread;

	if (job == NULL)
		return NULL;
	*job = (struct timed_call){.fd = dev->fd, .op = op, .off = off, .bytes = bytes, .refs = 2};
	job->buf = aligned_alloc(BIO_BLOCK_BYTES, MAX_OF(bytes, (size_t)BIO_BLOCK_BYTES));
	if (job->buf != NULL && op == BIO_OP_WRITE)
		memcpy(job->buf, buf, bytes);
	sem_init(&job->done, 0, 0);
	if (job->buf != NULL && pthread_create(&thread, NULL, run, job) == 0) {
		pthread_detach(thread);
		return job;
	}
	job->refs = 1;
	timed_call_put(job);
	return NULL;
}

static bool
ends_within_a_second(struct timed_call *job)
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
bio_timeout_call(struct bio_dev *dev, enum bio_op op, uint64_t off, void *buf, size_t bytes)
{
	struct timed_call *job;
	int                err = 0;

	if (bio_dev_has_hung(dev))
		return ETIME;
	job = dev->time_limit_s > 0 ? timed_call_start(dev, op, off, buf, bytes, timed_call_main) : NULL;
	if (job == NULL)
		return call_now(dev->fd, op, off, buf, bytes);
	for (uint32_t age_s = 1; err == 0 && !ends_within_a_second(job); age_s++)
		err = note_if_overdue(dev, age_s) ? ETIME : 0;
	if (err == 0)
		err = job->err;
	if (err == 0 && op == BIO_OP_READ)
		memcpy(buf, job->buf, bytes);
	timed_call_put(job);
	return err;
}

bool
bio_ctx_is_idle(const struct bio_ctx *ctx)
{
	return ctx->in_flight == 0;
}

bool
bio_dev_blocks_a_thread(const struct bio_dev *dev)
{
	return __atomic_load_n(&dev->blocked_nr, __ATOMIC_RELAXED) > 0;
}

/* ---- devices that nobody uses ---- */

static bool
is_unreadable_at(struct timed_call *job, off_t off)
{
	ssize_t got = pread(job->fd, job->buf, job->bytes, off);

	return got == 0 || (got < 0 && errno != EINTR && errno != ENOMEM && errno != EAGAIN);
}

static bool
lacks_magic_at(struct timed_call *job, uint64_t off, uint64_t magic)
{
	return pread(job->fd, job->buf, job->bytes, (off_t)off) == (ssize_t)job->bytes && *(uint64_t *)job->buf != magic;
}

/** While one of these structures is left, a scrub repairs the others. The buffer holds the superblock that was just read. */
static bool
is_blank(struct timed_call *job)
{
	return *(uint64_t *)job->buf != BIO_SUPER_MAGIC && lacks_magic_at(job, 0, BIO_SUPER_MAGIC) &&
	       lacks_magic_at(job, job->off, BIO_SUPER_MAGIC) && lacks_magic_at(job, BIO_TABLE_OFF(0), BIO_TABLE_MAGIC) &&
	       lacks_magic_at(job, BIO_TABLE_OFF(1), BIO_TABLE_MAGIC);
}

static void *
patrol_main(void *arg)
{
	struct timed_call *job = arg;
	struct stat        st;

	*(uint64_t *)job->buf = 0;
	if (is_unreadable_at(job, 0) && is_unreadable_at(job, (off_t)job->off))
		job->fault = BIO_FAULT_DEAD;
	else if (fstat(job->fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink == 0)
		job->fault = BIO_FAULT_DELETED;
	else if (is_blank(job))
		job->fault = BIO_FAULT_BLANK;
	sem_post(&job->done);
	timed_call_put(job);
	return NULL;
}

void
bio_patrol_end(struct bio_dev *dev)
{
	if (dev->patrol != NULL)
		timed_call_put(dev->patrol);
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
		(void)note_if_overdue(dev, dev->patrol_age_s);
		return;
	}
	if (dev->patrol != NULL && dev->patrol->fault != BIO_FAULT_NONE)
		bio_dev_fail(dev, dev->patrol->fault);
	bio_patrol_end(dev);
	dev->patrol = timed_call_start(dev, BIO_OP_READ, (uint64_t)BIO_SUPER_COPY_OFF, NULL, BIO_BLOCK_BYTES, patrol_main);
}

bool
bio_dev_may_stay_locked(const struct bio_dev *dev)
{
	return bio_dev_has_hung(dev) || (dev->patrol != NULL && __atomic_load_n(&dev->patrol->refs, __ATOMIC_RELAXED) > 1);
}
