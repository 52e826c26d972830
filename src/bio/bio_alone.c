/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A small write beside which the xstream has nothing to do: its thread writes, and flushes, itself. On the ring the same
 * takes two wake-ups more, of a kernel thread that flushes and of this one, each as long as a small write.
 *
 * Whoever comes meanwhile waits. That may happen now and then: members of a group hear of commits every few milliseconds. When
 * it happens more often, the next HOLD_NR writes go to the ring, as all do while requests overlap.
 *
 * The thread never writes to a device with a time limit itself. If that hung, the xstream would hang with it, and with the xstream
 * the engine's other devices and the report of the fault. It submits the write to the ring, and waits for at most WAIT_NS in the
 * same system call. That still saves the calls that arm and poll the network around a sleep.
 */
#define D_LOGFAC LOG_FAC_BIO

#include "bio/bio_int.h"

#define HOLD_NR      256u
#define LATE_COST    4u /**< so many writes that keep nobody waiting make up for one request that waited */
#define LATENESS_MAX 16u
#define WAIT_NS      2000000u
#define ALONE_BYTES  (64u << 10)

bool
bio_alone_take(struct bio_io *io)
{
	struct bio_ctx *ctx = io->ctx;

	if (io->op != BIO_OP_WRITE || io->bytes > MIN_OF(ALONE_BYTES, ctx->io_bytes_max) || io->seg_nr != 1 ||
	    io->retry_nr > 0 || io->segs[0].left_bytes == 0 || io->blob->dev->ram != NULL)
		return false;
	if (io->blob->dev->time_limit_s > 0 && (ctx->ring.features & IORING_FEAT_EXT_ARG) == 0) /* before Linux 5.11 */
		return false;
	if (ctx->hold_nr > 0) {
		ctx->hold_nr--;
		return false;
	}
	if (ctx->in_flight != 1)
		return false;
	D_ASSERT(ctx->alone == NULL);
	ctx->alone = io;
	return true;
}

/** errno. What is left, the ring does. */
static int
write_and_flush(struct bio_io *io)
{
	struct bio_seg *seg = &io->segs[0];
	int             fd = io->blob->dev->fd;
	ssize_t         got = pwritev(fd, seg->iov, seg->iov_nr, (off_t)seg->dev_off);

	if (got <= 0)
		return got == 0 ? EIO : errno;
	bio_seg_consume(seg, MIN_OF((uint64_t)got, seg->left_bytes));
	if (seg->left_bytes > 0 || !io->flush)
		return 0;
	/* not RWF_DSYNC: where the device can write one block through its cache, that leaves earlier writes in the cache */
	if (fdatasync(fd) != 0)
		return errno;
	io->flush = false;
	return 0;
}

int
bio_alone_run(struct bio_ctx *ctx)
{
	struct bio_io *io = ctx->alone;
	int            err;

	if (ctx->poller.late_nr > 0 && (ctx->lateness += LATE_COST * ctx->poller.late_nr) > LATENESS_MAX) {
		ctx->hold_nr = HOLD_NR;
		ctx->lateness = LATENESS_MAX;
	}
	ctx->poller.late_nr = 0;
	if (io == NULL)
		return 0;
	ctx->alone = NULL;
	if (ctx->hold_nr > 0 || ctx->in_flight != 1 || ult_has_ready()) {
		bio_io_issue(io);
		return 0;
	}
	ctx->alone_nr++;
	ctx->lateness -= ctx->lateness > 0;
	if (io->blob->dev->time_limit_s > 0) {
		bio_io_issue(io);
		bio_uring_wait(ctx, io->pending, WAIT_NS);
		ult_poller_blocked(&ctx->poller);
		return 1;
	}
	__atomic_fetch_add(&io->blob->dev->blocked_nr, 1, __ATOMIC_RELAXED);
	err = write_and_flush(io);
	__atomic_fetch_sub(&io->blob->dev->blocked_nr, 1, __ATOMIC_RELAXED);
	ult_poller_blocked(&ctx->poller);
	if (err == EINTR || err == EAGAIN)
		io->retry_nr++;
	else if (err != 0)
		bio_io_error(io, io->flush ? "write or flush" : "write", err);
	bio_io_advance(io);
	return 1;
}
