/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What the ring knows beforehand: files, so that a request need not look them up and hold them, and memory, so
 * that its pages are not looked up and pinned for each request. A table of either is registered empty when the
 * ring is made, and its entries are set one by one. Where the kernel or a limit (RLIMIT_MEMLOCK) refuses, requests
 * go without.
 *
 * Invariants, checked by bio_reg_check_invariants():
 *  1. The entry of a file is held by the open blobs of its device in this context. The ring must not keep a closed device open,
 *     because the device would stay locked.
 *  2. The registered ranges of memory are disjoint and in ascending order. bio_mem_free() ends a range together with its memory.
 */
#define D_LOGFAC LOG_FAC_BIO

#include <malloc.h>
#include <string.h>
#include "base/invariants.h"
#include "base/log.h"
#include "bio/bio_int.h"
#include "platform/platform.h"

#define GIVE_BACK_BYTES (4U << 20)
#define REG_BYTES_MIN (64u << 10)  /**< a shorter buffer has few pages */
#define REG_BYTES_MAX (64ull << 20) /**< memory of a context that stays pinned */

void
bio_reg_init(struct bio_ctx *ctx)
{
	struct bio_reg *r = &ctx->reg;

	memset(r, 0, sizeof(*r));
	r->files_on = io_uring_register_files_sparse(&ctx->ring, BIO_REG_FILE_NR) == 0;
	r->mem_on   = io_uring_register_buffers_sparse(&ctx->ring, BIO_REG_MEM_NR) == 0;
	for (uint32_t i = 0; i < BIO_REG_MEM_NR; i++)
		r->free_slots[i] = BIO_REG_MEM_NR - 1 - i;
	r->free_slot_nr = BIO_REG_MEM_NR;
}

/* ---- files ---- */

static struct bio_reg_file *
file_of(struct bio_ctx *ctx, const struct bio_dev *dev)
{
	for (uint32_t i = 0; i < BIO_REG_FILE_NR; i++) {
		if (ctx->reg.files[i].dev == dev)
			return &ctx->reg.files[i];
	}
	return NULL;
}

/** An abandoned request may look its slot up when another disk has it, and can keep the files of other slots open. */
static bool
may_register(const struct bio_ctx *ctx, const struct bio_dev *dev)
{
	return ctx->reg.files_on && dev->fd >= 0 && dev->time_limit_s == 0;
}

void
bio_reg_file_get(struct bio_ctx *ctx, struct bio_dev *dev)
{
	struct bio_reg_file *f = file_of(ctx, dev);

	if (!may_register(ctx, dev))
		return;
	if (f == NULL) {
		f = file_of(ctx, NULL);
		if (f == NULL || io_uring_register_files_update(&ctx->ring, f - ctx->reg.files, &dev->fd, 1) != 1)
			return;
		f->dev = dev;
	}
	f->refs++;
}

void
bio_reg_file_put(struct bio_ctx *ctx, struct bio_dev *dev)
{
	struct bio_reg_file *f    = file_of(ctx, dev);
	int                  none = -1;

	if (f == NULL)
		return;
	D_ASSERT(f->refs > 0);
	if (--f->refs > 0)
		return;
	(void)io_uring_register_files_update(&ctx->ring, f - ctx->reg.files, &none, 1);
	f->dev = NULL;
}

int
bio_reg_file_find(struct bio_ctx *ctx, const struct bio_dev *dev)
{
	struct bio_reg_file *f = may_register(ctx, dev) ? file_of(ctx, dev) : NULL;

	return f == NULL ? -1 : f - ctx->reg.files;
}

/* ---- memory ---- */

/** Checks that the range at index @at begins after the end of the range before it (invariant 2). */
static void
mem_check(const struct bio_reg *r, uint32_t at)
{
	D_ASSERT(r->mem_nr + r->free_slot_nr == BIO_REG_MEM_NR);
	D_ASSERT(at == 0 || at >= r->mem_nr || r->mem[at - 1].start + r->mem[at - 1].bytes <= r->mem[at].start);
}

static void
bio_reg_check_invariants(const struct bio_reg *r)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < BIO_REG_FILE_NR; i++)
		D_ASSERT((r->files[i].dev == NULL) == (r->files[i].refs == 0));
	for (uint32_t i = 0; i < r->mem_nr; i++) {
		mem_check(r, i);
		bytes += r->mem[i].bytes;
	}
	D_ASSERT(bytes == r->mem_bytes);
}

/** Number of ranges that begin at or before @ptr. */
static uint32_t
mem_bound(const struct bio_reg *r, const char *ptr)
{
	uint32_t lo = 0, hi = r->mem_nr;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;

		if (r->mem[mid].start <= ptr)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

int
bio_reg_mem_find(const struct bio_ctx *ctx, const void *ptr, size_t bytes)
{
	const struct bio_reg     *r = &ctx->reg;
	uint32_t                  n = mem_bound(r, ptr);
	const struct bio_reg_mem *m = n > 0 ? &r->mem[n - 1] : NULL;

	return m != NULL && (const char *)ptr + bytes <= m->start + m->bytes ? (int)m->slot : -1;
}

static bool
slot_set(struct bio_ctx *ctx, uint32_t slot, void *mem, size_t bytes)
{
	struct iovec iov = {mem, bytes};
	__u64        tag = 0;

	return io_uring_register_buffers_update_tag(&ctx->ring, slot, &iov, &tag, 1) == 1;
}

void
bio_reg_mem_add(struct bio_ctx *ctx, void *mem, size_t bytes)
{
	struct bio_reg *r = &ctx->reg;
	uint32_t        at, slot;

	if (!r->mem_on || r->refused || bytes < REG_BYTES_MIN || r->free_slot_nr == 0 ||
	    r->mem_bytes + bytes > REG_BYTES_MAX)
		return;
	slot = r->free_slots[r->free_slot_nr - 1];
	if (!slot_set(ctx, slot, mem, bytes)) {
		r->refused = true; /* until some memory is given back */
		return;
	}
	r->free_slot_nr--;
	at = mem_bound(r, mem);
	memmove(&r->mem[at + 1], &r->mem[at], (r->mem_nr - at) * sizeof(r->mem[0]));
	r->mem[at] = (struct bio_reg_mem){mem, bytes, slot};
	r->mem_nr++;
	r->mem_bytes += bytes;
	mem_check(r, at);
	mem_check(r, at + 1);
	D_CHECK_INVARIANTS(bio_reg_check_invariants(r));
}

static void
mem_remove(struct bio_ctx *ctx, void *mem)
{
	struct bio_reg *r  = &ctx->reg;
	uint32_t        at = mem_bound(r, mem);

	if (at == 0 || r->mem[at - 1].start != mem)
		return;
	at--;
	(void)slot_set(ctx, r->mem[at].slot, NULL, 0);
	r->free_slots[r->free_slot_nr++] = r->mem[at].slot;
	r->mem_bytes -= r->mem[at].bytes;
	r->mem_nr--;
	memmove(&r->mem[at], &r->mem[at + 1], (r->mem_nr - at) * sizeof(r->mem[0]));
	mem_check(r, at);
	D_CHECK_INVARIANTS(bio_reg_check_invariants(r));
	r->refused = false;
}

void *
bio_mem_alloc(struct bio_ctx *ctx, size_t bytes)
{
	void *mem = aligned_alloc(BIO_BLOCK_BYTES, align_up(bytes, BIO_BLOCK_BYTES));

	if (mem != NULL && ctx->has_ring)
		bio_reg_mem_add(ctx, mem, align_up(bytes, BIO_BLOCK_BYTES));
	return mem;
}

/** The C library keeps large aligned pieces that are freed, and seldom finds them fit for the next. */
static void
mem_release(struct bio_ctx *ctx, void *mem, size_t bytes)
{
	struct iovec pages = {mem, align_down(bytes, plat_page_bytes())};

	if (ctx->has_ring)
		mem_remove(ctx, mem);
	if (pages.iov_len >= GIVE_BACK_BYTES && (uintptr_t)mem % plat_page_bytes() == 0)
		plat_map_drop(&pages, 1);
	free(mem);
}

void
bio_mem_free(struct bio_ctx *ctx, void *mem)
{
	if (mem != NULL)
		bio_release_when_unused(ctx, mem, malloc_usable_size(mem), mem_release);
}
