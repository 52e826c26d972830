/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Large buffers lie in huge pages. A device takes a request as a list of physical pieces, at most some hundred in all that are
 * under way: of small pages 1 MiB is two requests, and the next one waits for room. In a huge page it is one piece.
 *
 * A page is cut into buffers of one size, and is given back with the last of them. Where the kernel gives no huge pages, this is
 * ordinary memory.
 */
#define D_LOGFAC LOG_FAC_BIO

#include <sys/mman.h>
#include "base/log.h"
#include "bio/bio_int.h"

#define PAGE_BYTES ((size_t)2 << 20)

struct huge {
	d_list_t link;
	char    *mem;
	size_t   buf_bytes;
	uint32_t free_mask, all_mask;
};

static struct huge *
huge_add(struct bio_ctx *ctx, size_t buf_bytes)
{
	size_t       bytes = MAX_OF(buf_bytes, PAGE_BYTES);
	uint32_t     mask = (1u << (bytes / buf_bytes)) - 1;
	struct huge *huge = malloc(sizeof(*huge));
	char        *mem = huge == NULL ? NULL : aligned_alloc(PAGE_BYTES, bytes);

	if (mem == NULL) {
		free(huge);
		return NULL;
	}
	(void)madvise(mem, bytes, MADV_HUGEPAGE);
	bio_reg_mem_add(ctx, mem, bytes);
	*huge = (struct huge){.mem = mem, .buf_bytes = buf_bytes, .free_mask = mask, .all_mask = mask};
	d_list_add(&huge->link, &ctx->huges);
	return huge;
}

static struct huge *
huge_with_room(struct bio_ctx *ctx, size_t buf_bytes)
{
	struct huge *huge;

	d_list_for_each(huge, &ctx->huges, link)
		if (huge->buf_bytes == buf_bytes && huge->free_mask != 0)
			return huge;
	return huge_add(ctx, buf_bytes);
}

void *
bio_huge_alloc(struct bio_ctx *ctx, size_t bytes)
{
	struct huge *huge;
	int          idx;

	D_ASSERT(bytes >= BIO_HUGE_BYTES_MIN && (bytes & (bytes - 1)) == 0);
	huge = huge_with_room(ctx, bytes);
	if (huge == NULL)
		return NULL;
	idx = __builtin_ctz(huge->free_mask);
	huge->free_mask &= ~(1u << idx);
	return huge->mem + idx * bytes;
}

void
bio_huge_free(struct bio_ctx *ctx, void *buf)
{
	size_t       off = (uintptr_t)buf % PAGE_BYTES;
	struct huge *huge;

	d_list_for_each(huge, &ctx->huges, link) {
		if (huge->mem != (char *)buf - off)
			continue;
		D_ASSERT(!(huge->free_mask & 1u << (off / huge->buf_bytes)));
		huge->free_mask |= 1u << (off / huge->buf_bytes);
		if (huge->free_mask != huge->all_mask)
			return;
		d_list_del(&huge->link);
		bio_mem_free(ctx, huge->mem);
		free(huge);
		return;
	}
	D_ASSERT(!"a buffer lies in a page of its context");
}

bool
bio_huge_contains(const struct bio_ctx *ctx, const void *ptr, size_t bytes)
{
	struct huge *huge;

	d_list_for_each(huge, &ctx->huges, link)
		if ((uintptr_t)ptr >= (uintptr_t)huge->mem &&
		    (uintptr_t)ptr + bytes <= (uintptr_t)huge->mem + MAX_OF(huge->buf_bytes, PAGE_BYTES))
			return true;
	return false;
}
