/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Requests that end before the kernel returns them. Nothing takes a request back from a disk that hangs, and the disk may carry it
 * out at any later time. These rules make that harmless:
 *
 *  - The kernel gets only memory whose release this folder controls. Buffers of the context are used in place, and stay in
 *    quarantine after their owner has released them. All other memory goes through a bounce buffer. So a late read changes nobody's
 *    memory, and a late write stores the bytes that it was given, like one that was in flight at a crash.
 *  - The device refuses all further requests, so a late write overtakes none.
 *  - Its descriptor stays open until the process ends. So that number never leads to another disk, and the lock keeps other
 *    engines away from this one.
 */
#define D_LOGFAC LOG_FAC_BIO

#include <string.h>
#include "base/log.h"
#include "bio/bio_int.h"

struct bio_bounce {
	struct iovec own; /**< lies behind the caller's vector, in the same allocation */
	int          nr;
	struct iovec callers[];
};

struct quarantined {
	d_list_t         link;
	void            *mem;
	size_t           bytes;
	bio_release_fn_t release;
};

/* ---- the memory that the kernel gets ---- */

static struct iovec
span_of(const struct iovec *iov, int nr)
{
	void     *start = iov[0].iov_base;
	uintptr_t end = 0;

	for (int i = 0; i < nr; i++) {
		if ((uintptr_t)iov[i].iov_base < (uintptr_t)start)
			start = iov[i].iov_base;
		end = MAX_OF(end, (uintptr_t)iov[i].iov_base + iov[i].iov_len);
	}
	return (struct iovec){start, end - (uintptr_t)start};
}

static void
bounce_copy(const struct bio_bounce *bounce, enum bio_op op)
{
	char *own = bounce->own.iov_base;

	for (const struct iovec *iov = bounce->callers; iov < bounce->callers + bounce->nr; iov++) {
		if (iov->iov_len > 0)
			memcpy(op == BIO_OP_READ ? iov->iov_base : own, op == BIO_OP_READ ? own : iov->iov_base, iov->iov_len);
		own += iov->iov_len;
	}
}

int
bio_abandon_prepare(struct bio_io *io, const struct iovec **iov, int *nr)
{
	struct iovec       span = span_of(*iov, *nr);
	struct bio_bounce *bounce;
	char              *room;

	if (bio_buf_contains(io->ctx, span.iov_base, span.iov_len) || bio_reg_mem_find(io->ctx, span.iov_base, span.iov_len) >= 0 ||
	    bio_huge_contains(io->ctx, span.iov_base, span.iov_len)) {
		io->span = span;
		return 0;
	}
	bounce = malloc(sizeof(*bounce) + *nr * sizeof(**iov) + BIO_BLOCK_BYTES + io->bytes);
	if (bounce == NULL)
		return -DER_NOMEM;
	room = (char *)&bounce->callers[*nr];
	bounce->own = (struct iovec){room + (align_up((uintptr_t)room, BIO_BLOCK_BYTES) - (uintptr_t)room), io->bytes};
	bounce->nr = *nr;
	memcpy(bounce->callers, *iov, *nr * sizeof(**iov));
	if (io->op == BIO_OP_WRITE)
		bounce_copy(bounce, BIO_OP_WRITE);
	io->bounce = bounce;
	*iov = &bounce->own;
	*nr = 1;
	return 0;
}

void
bio_bounce_deliver(const struct bio_io *io)
{
	if (io->bounce != NULL && io->op == BIO_OP_READ && io->rc == 0)
		bounce_copy(io->bounce, BIO_OP_READ);
}

/* ---- the quarantine ---- */

static bool
is_lent(const struct bio_ctx *ctx, const void *mem, size_t bytes)
{
	struct bio_io *io;

	d_list_for_each(io, &ctx->abandoned, timed_link) {
		uintptr_t start = (uintptr_t)io->span.iov_base;

		if (start < (uintptr_t)mem + bytes && (uintptr_t)mem < start + io->span.iov_len)
			return true;
	}
	return false;
}

void
bio_release_when_unused(struct bio_ctx *ctx, void *mem, size_t bytes, bio_release_fn_t release)
{
	struct quarantined *entry;

	if (!is_lent(ctx, mem, bytes)) {
		release(ctx, mem, bytes);
		return;
	}
	entry = malloc(sizeof(*entry));
	if (entry == NULL) /* the memory is never used again */
		return;
	*entry = (struct quarantined){.mem = mem, .bytes = bytes, .release = release};
	d_list_add_tail(&entry->link, &ctx->quarantine);
}

/* ---- requests ---- */

void
bio_abandon(struct bio_io *io)
{
	struct bio_ctx *ctx = io->ctx;

	D_ASSERT(io->pending > 0 && bio_dev_has_hung(io->blob->dev));
	bio_timeout_end(io);
	d_list_add_tail(&io->timed_link, &ctx->abandoned);
	ctx->has_abandoned = true;
	io->blob = NULL;
	io->rc = -DER_NVME_IO;
	ctx->in_flight--;
	if (!ctx->has_ring)
		bio_thread_replace(ctx);
	io->cb(io->arg, io->rc);
}

void
bio_abandon_end(struct bio_io *io)
{
	struct quarantined *entry, *next;

	d_list_del(&io->timed_link);
	d_list_for_each_safe(entry, next, &io->ctx->quarantine, link) {
		if (is_lent(io->ctx, entry->mem, entry->bytes))
			continue;
		d_list_del(&entry->link);
		entry->release(io->ctx, entry->mem, entry->bytes);
		free(entry);
	}
}
