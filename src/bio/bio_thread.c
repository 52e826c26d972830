/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The backend for machines that refuse io_uring: helper threads make the blocking calls, and the context's poller collects the
 * results. They are not the threads of ult_offload(), because a disk that hangs would keep all of those.
 */
#define D_LOGFAC LOG_FAC_BIO

#include <sys/eventfd.h>
#include "base/log.h"
#include "bio/bio_int.h"
#include "platform/platform.h"

#define THREAD_NR_MAX 16u /**< without those that an abandoned request keeps */

struct bio_threads {
	pthread_mutex_t lock;
	pthread_cond_t  work;
	d_list_t        queue, done;
	uint32_t        queued_nr, idle_nr;
	bool            stopping;
	bool            has_done; /**< atomic, so that polling needs no lock */
	int             event_fd; /**< readable while has_done */

	/* Only the xstream uses these. */
	struct plat_thread **v;
	uint32_t             nr, nr_max;
};

/* ---- a helper thread ---- */

/** Returns an errno, as the next. */
static int
run_seg(int fd, enum bio_op op, struct bio_seg *seg)
{
	while (seg->left_bytes > 0) {
		ssize_t got = (op == BIO_OP_READ ? preadv : pwritev)(fd, seg->iov, MIN_OF(seg->iov_nr, 1024), (off_t)seg->dev_off);

		if (got < 0 && errno == EINTR)
			continue;
		if (got <= 0)
			return got == 0 ? EIO : errno;
		bio_seg_consume(seg, got);
	}
	return 0;
}

static int
run_request(struct bio_io *io)
{
	int fd = io->blob->dev->fd, err = 0;

	if (bio_dev_has_hung(io->blob->dev))
		return ETIME;
	__atomic_store_n(&io->on_thread, true, __ATOMIC_RELEASE); /* it can be abandoned now, and then loses its blob */
	for (uint32_t i = 0; err == 0 && i < io->seg_nr; i++)
		err = run_seg(fd, io->op, &io->segs[i]);
	return err == 0 && io->flush && fdatasync(fd) != 0 ? errno : err;
}

static void
thread_main(void *arg)
{
	struct bio_threads *threads = arg;

	pthread_mutex_lock(&threads->lock);
	while (!threads->stopping) {
		struct bio_io *io = d_list_first(&threads->queue, struct bio_io, link);

		if (io == NULL) {
			threads->idle_nr++;
			pthread_cond_wait(&threads->work, &threads->lock);
			threads->idle_nr--;
			continue;
		}
		d_list_del(&io->link);
		threads->queued_nr--;
		pthread_mutex_unlock(&threads->lock);
		io->thread_err = run_request(io);
		pthread_mutex_lock(&threads->lock);
		d_list_add_tail(&io->link, &threads->done);
		if (!__atomic_exchange_n(&threads->has_done, true, __ATOMIC_RELAXED))
			(void)eventfd_write(threads->event_fd, 1);
	}
	pthread_mutex_unlock(&threads->lock);
}

/* ---- the xstream ---- */

/** After a failure, the requests wait for the other threads. */
static void
thread_add(struct bio_threads *threads)
{
	struct plat_thread **v = reallocarray(threads->v, threads->nr + 1, sizeof(*v));

	if (v == NULL)
		return;
	threads->v = v;
	threads->nr += plat_thread_create("bio", thread_main, threads, &v[threads->nr]) == 0;
}

int
bio_threads_init(struct bio_ctx *ctx)
{
	struct bio_threads *threads = calloc(1, sizeof(*threads));

	if (threads == NULL || (threads->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0) {
		free(threads);
		return -DER_NOMEM;
	}
	pthread_mutex_init(&threads->lock, NULL);
	pthread_cond_init(&threads->work, NULL);
	d_list_init(&threads->queue);
	d_list_init(&threads->done);
	threads->nr_max = THREAD_NR_MAX;
	ctx->threads = threads;
	ctx->poller.fd = threads->event_fd;
	return 0;
}

void
bio_threads_fini(struct bio_ctx *ctx)
{
	struct bio_threads *threads = ctx->threads;

	pthread_mutex_lock(&threads->lock);
	threads->stopping = true;
	pthread_cond_broadcast(&threads->work);
	pthread_mutex_unlock(&threads->lock);
	if (!d_list_empty(&ctx->abandoned))
		return;
	for (uint32_t i = 0; i < threads->nr; i++)
		plat_thread_join(threads->v[i]);
	close(threads->event_fd);
	pthread_cond_destroy(&threads->work);
	pthread_mutex_destroy(&threads->lock);
	free(threads->v);
	free(threads);
}

void
bio_thread_issue(struct bio_io *io)
{
	struct bio_threads *threads = io->ctx->threads;

	pthread_mutex_lock(&threads->lock);
	if (threads->queued_nr >= threads->idle_nr && threads->nr < threads->nr_max)
		thread_add(threads);
	if (threads->nr > 0) {
		io->pending = 1;
		threads->queued_nr++;
		d_list_add_tail(&io->link, &threads->queue);
		pthread_cond_signal(&threads->work);
	} else { /* the poller completes it, because no callback runs inside the call */
		io->rc = -DER_NOMEM;
		d_list_add_tail(&io->link, &io->ctx->done);
	}
	pthread_mutex_unlock(&threads->lock);
}

void
bio_thread_replace(struct bio_ctx *ctx)
{
	ctx->threads->nr_max++;
	thread_add(ctx->threads);
}

int
bio_threads_poll(struct bio_ctx *ctx)
{
	struct bio_threads *threads = ctx->threads;
	struct bio_io      *io;
	eventfd_t           count;
	int                 nr = 0;
	D_LIST_HEAD(done);

	if (!__atomic_load_n(&threads->has_done, __ATOMIC_RELAXED))
		return 0;
	pthread_mutex_lock(&threads->lock);
	d_list_splice_tail(&threads->done, &done);
	__atomic_store_n(&threads->has_done, false, __ATOMIC_RELAXED);
	(void)eventfd_read(threads->event_fd, &count);
	pthread_mutex_unlock(&threads->lock);
	for (; (io = d_list_first(&done, struct bio_io, link)) != NULL; nr++) {
		d_list_del(&io->link);
		io->pending = 0;
		io->flush = false;
		if (io->thread_err != 0)
			bio_io_error(io, io->op == BIO_OP_READ ? "read" : "write or flush", io->thread_err);
		bio_io_advance(io);
	}
	return nr;
}
