/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Block-aligned buffers, in sizes of powers of two, kept for reuse up to the context's limit. Those
 * who find the limit reached wait in order of arrival. One that is larger than the limit is given out alone, and not kept.
 */
#define D_LOGFAC LOG_FAC_BIO

#include <string.h>
#include "base/log.h"
#include "bio/bio_int.h"
#include "ult/ult_wait.h"

#define BIO_BUF_LIMIT ((size_t)256 << 20)
#define ALONE_TIMES   4u /**< the limit, at most */

struct buf_waiter {
	d_list_t            link;
	size_t              bytes;
	struct ult_eventual ev;
};

void
bio_buf_init(struct bio_ctx *ctx)
{
	ctx->buf_limit = BIO_BUF_LIMIT;
	d_list_init(&ctx->buf_waiters);
	d_list_init(&ctx->huges);
}

static void
drop_cached(struct bio_ctx *ctx, size_t need_bytes)
{
	for (uint32_t i = BIO_BUF_CLASS_NR; i-- > 0 && need_bytes > 0;) {
		struct bio_buf_class *c     = &ctx->bufs[i];
		size_t                bytes = (size_t)BIO_BLOCK_BYTES << i;

		while (c->head != NULL && need_bytes > 0) {
			void *buf = c->head;

			memcpy(&c->head, buf, sizeof(c->head));
			if (bytes >= BIO_HUGE_BYTES_MIN)
				bio_huge_free(ctx, buf);
			else
				bio_mem_free(ctx, buf);
			ctx->buf_cached -= bytes;
			need_bytes -= MIN_OF(need_bytes, bytes);
		}
	}
}

void
bio_buf_fini(struct bio_ctx *ctx)
{
	D_ASSERT(ctx->buf_used == 0 && d_list_empty(&ctx->buf_waiters));
	drop_cached(ctx, SIZE_MAX);
	D_ASSERT(d_list_empty(&ctx->huges) || ctx->has_abandoned);
}

static uint32_t
class_of(size_t bytes)
{
	uint32_t class_idx = 0;

	while (((size_t)BIO_BLOCK_BYTES << class_idx) < bytes)
		class_idx++;
	return class_idx;
}

static bool
fits(const struct bio_ctx *ctx, size_t bytes)
{
	return ctx->buf_used == 0 || ctx->buf_used + bytes <= ctx->buf_limit;
}

MAY_YIELD static void
wait_turn(struct bio_ctx *ctx, size_t bytes)
{
	struct buf_waiter waiter = {.bytes = bytes};

	ult_eventual_init(&waiter.ev);
	d_list_add_tail(&waiter.link, &ctx->buf_waiters);
	/* Whoever sets it has added our bytes to buf_used. */
	(void)ult_eventual_wait_patiently(&waiter.ev);
}

static void
wake_waiters(struct bio_ctx *ctx)
{
	struct buf_waiter *w;

	while ((w = d_list_first(&ctx->buf_waiters, struct buf_waiter, link)) != NULL &&
	       fits(ctx, w->bytes)) {
		d_list_del(&w->link);
		ctx->buf_used += w->bytes;
		ult_eventual_set(&w->ev, 0);
	}
	D_ASSERT(d_list_empty(&ctx->buf_waiters) || ctx->buf_used > 0); /* or nobody would wake them */
}

/** The blocks of the small buffers in use are noted by address. One that another displaces only costs a bounce buffer. */
static size_t
slot_of(const char *block)
{
	return (uintptr_t)block / BIO_BLOCK_BYTES % BIO_SMALL_NR;
}

static void
note_use(struct bio_ctx *ctx, const char *buf, size_t bytes, bool is_used)
{
	for (const char *block = buf; bytes < BIO_HUGE_BYTES_MIN && block < buf + bytes; block += BIO_BLOCK_BYTES)
		if (is_used || ctx->small_blocks[slot_of(block)] == block)
			ctx->small_blocks[slot_of(block)] = is_used ? block : NULL;
}

bool
bio_buf_contains(const struct bio_ctx *ctx, const void *ptr, size_t bytes)
{
	const char *block = ptr;

	for (size_t at = 0; at < bytes; at += BIO_BLOCK_BYTES, block += BIO_BLOCK_BYTES)
		if (block == NULL || ctx->small_blocks[slot_of(block)] != block)
			return false;
	return true;
}

MAY_YIELD int
bio_buf_get(struct bio_ctx *ctx, size_t bytes, void **ret_buf)
{
	uint32_t class_idx;
	void    *buf;

	if (bytes == 0 || bytes > ALONE_TIMES * ctx->buf_limit || (class_idx = class_of(bytes)) >= BIO_BUF_CLASS_NR)
		return bytes == 0 ? -DER_INVAL : -DER_NOMEM;
	bytes = (size_t)BIO_BLOCK_BYTES << class_idx;
	if (!d_list_empty(&ctx->buf_waiters) || !fits(ctx, bytes))
		wait_turn(ctx, bytes);
	else
		ctx->buf_used += bytes;
	buf = ctx->bufs[class_idx].head;
	if (buf != NULL) {
		memcpy(&ctx->bufs[class_idx].head, buf, sizeof(buf));
		ctx->buf_cached -= bytes;
	} else {
		if (ctx->buf_used + ctx->buf_cached > ctx->buf_limit)
			drop_cached(ctx, ctx->buf_used + ctx->buf_cached - ctx->buf_limit);
		buf = bytes >= BIO_HUGE_BYTES_MIN ? bio_huge_alloc(ctx, bytes) : bio_mem_alloc(ctx, bytes);
	}
	if (buf == NULL) {
		ctx->buf_used -= bytes;
		wake_waiters(ctx);
		return -DER_NOMEM;
	}
	note_use(ctx, buf, bytes, true);
	*ret_buf = buf;
	return 0;
}

int
bio_buf_count(const struct bio_ctx *ctx, size_t bytes, uint64_t *held_bytes)
{
	bool first = *held_bytes == 0;

	if (bytes > ALONE_TIMES * ctx->buf_limit)
		return -DER_NOMEM;
	*held_bytes += (size_t)BIO_BLOCK_BYTES << class_of(bytes);
	return !first && *held_bytes > ctx->buf_limit ? -DER_NOMEM : 0;
}

static void
keep_for_reuse(struct bio_ctx *ctx, void *buf, size_t bytes)
{
	struct bio_buf_class *class = &ctx->bufs[class_of(bytes)];

	memcpy(buf, &class->head, sizeof(buf));
	class->head = buf;
	ctx->buf_cached += bytes;
	if (bytes > ctx->buf_limit)
		drop_cached(ctx, bytes);
}

void
bio_buf_put(struct bio_ctx *ctx, void *buf, size_t bytes)
{
	if (buf == NULL)
		return;
	bytes = (size_t)BIO_BLOCK_BYTES << class_of(bytes);
	D_ASSERT(ctx->buf_used >= bytes);
	ctx->buf_used -= bytes;
	note_use(ctx, buf, bytes, false);
	bio_release_when_unused(ctx, buf, bytes, keep_for_reuse);
	wake_waiters(ctx);
}
