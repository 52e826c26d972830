/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An open heap: its root, its durability, its failure, its figures. */
#define D_LOGFAC LOG_FAC_UMEM

#include <string.h>
#include "base/log.h"
#include "platform/platform.h"
#include "umem/umem_ckpt.h"
#include "umem/umem_int.h"
#include "umem/umem_log.h"
#include "umem/umem_probe.h"

#define NOMEM_TRY_MAX  600U /* a minute, then it is a failure like others */
#define NOMEM_PAUSE_NS (100 * NSEC_PER_MSEC)

MAY_YIELD bool
umem_try_again(int rc, uint32_t *try_nr)
{
	if (rc != -DER_NOMEM || ++*try_nr > NOMEM_TRY_MAX)
		return false;
	ult_sleep_ns(NOMEM_PAUSE_NS);
	return true;
}

void
umem_fail(struct umem *u, int rc, const char *what, const struct bio_blob *blob)
{
	if (u->err != 0)
		return;
	u->err = -DER_IO;
	D_CRIT("%s: %s failed (" DF_RC "): this pool shard accepts no more writes. All data that was "
	       "acknowledged is on the device; check it and restart the engine\n",
	       bio_blob_name(blob), what, DP_RC(rc));
	if (u->log != NULL)
		log_fail(u->log);
}

MAY_YIELD int
umem_log_sync(struct umem *u)
{
	if (u->log == NULL) /* it is being formatted */
		return 0;
	/* What replay has read may lie in the device's cache alone. */
	return u->log->writer == NULL ? bio_flush(u->log->blob) : log_wait_durable(u->log, u->last_seq);
}

void
umem_set_checkpoint(struct umem *u, uint32_t interval_s, uint32_t log_pct)
{
	if (u->ckpt == NULL)
		return;
	u->ckpt->interval_ns  = interval_s == 0 ? ULT_WAIT_FOREVER : interval_s * NSEC_PER_SEC;
	u->log->threshold_pct = log_pct == 0 ? 100 : log_pct;
	if (log_pct == 0)
		u->log->threshold_bytes = UINT64_MAX;
	ckpt_wake(u->ckpt);
}

bool
umem_off_valid(const struct umem *u, umem_off_t off, size_t bytes)
{
	return off >= heap_fixed_bytes(&u->heap) && off < u->bytes && bytes <= u->bytes - off;
}

umem_off_t
umem_root(const struct umem *u)
{
	return ((const struct umem_heap_df *)u->base)->root_off;
}

uint32_t
umem_root_bytes(const struct umem *u)
{
	return ((const struct umem_heap_df *)u->base)->root_bytes;
}

int
umem_root_grow(struct umem *u, uint32_t bytes)
{
	struct umem_heap_df *df = (struct umem_heap_df *)u->base;
	umem_off_t           off;
	int                  rc;

	D_ASSERT(bytes >= df->root_bytes && df->root_off != UMEM_NULL);
	rc = umem_alloc(u, bytes, &off);
	if (rc == 0)
		rc = umem_tx_add(u, df, sizeof(*df));
	if (rc != 0)
		return rc;
	memcpy(umem_ptr(u, off), umem_ptr(u, df->root_off), df->root_bytes);
	rc = umem_free(u, df->root_off);
	df->root_off = off;
	df->root_bytes = bytes;
	return rc;
}

uint64_t
umem_last_seq(const struct umem *u)
{
	return u->last_seq;
}

MAY_YIELD int
umem_wait_durable(struct umem *u, uint64_t seq)
{
	D_ASSERT(seq <= u->last_seq);
	return u->log == NULL ? 0 : log_wait_durable(u->log, seq);
}

MAY_YIELD void
umem_await_batch(struct umem *u, uint64_t seq)
{
	D_ASSERT(seq <= u->last_seq);
	if (u->log != NULL)
		(void)!log_await(u->log, seq);
}

uint64_t
umem_format_id(const struct umem *u)
{
	return u->log == NULL ? 0 : u->log->hdr->format_id;
}

uint64_t
umem_durable_seq(const struct umem *u)
{
	return u->log == NULL ? u->last_seq : u->log->durable_seq;
}

uint64_t
umem_proven_seq(const struct umem *u)
{
	return u->log == NULL ? u->last_seq : u->log->proven_seq;
}

MAY_YIELD int
umem_wait_proven(struct umem *u, uint64_t seq)
{
	D_ASSERT(seq <= u->last_seq);
	return u->log == NULL ? 0 : log_wait_proven(u->log, seq);
}

uint64_t
umem_heap_size(const struct umem *u)
{
	return u->bytes;
}

uint64_t
umem_free_bytes(const struct umem *u)
{
	return u->bytes - heap_fixed_bytes(&u->heap) - u->heap.used_bytes;
}

uint64_t
umem_unclaimed_bytes(const struct umem *u)
{
	return (uint64_t)u->heap.free_chunk_nr * UMEM_CHUNK_BYTES;
}

bool
umem_has_span(const struct umem *u, uint64_t bytes)
{
	return bytes == 0 || heap_has_span(&u->heap, (bytes + UMEM_CHUNK_BYTES - 1) / UMEM_CHUNK_BYTES);
}

void
umem_stat(const struct umem *u, struct umem_stat *stat)
{
	memset(stat, 0, sizeof(*stat));
	stat->heap_bytes         = u->bytes;
	stat->used_bytes         = u->heap.used_bytes;
	stat->free_bytes         = umem_free_bytes(u);
	stat->largest_free_bytes = heap_largest_free(&u->heap);
	stat->tx_nr              = u->tx_nr;
	stat->replayed_tx_nr     = u->replayed_tx_nr;
	if (u->log == NULL)
		return;
	stat->log_bytes      = u->log->ring_bytes;
	stat->log_used_bytes = log_used_bytes(u->log);
	stat->log_write_nr   = u->log->write_nr;
	stat->log_written_bytes = u->log->written_bytes;
	stat->repaired_nr = u->table->repaired_nr;
	stat->checkpoint_nr = u->ckpt->checkpoint_nr;
	stat->replay_rate    = u->replay_rate;
	stat->replay_bytes   = MIN_OF(u->log->threshold_bytes, u->log->ring_bytes / 100 * u->log->threshold_pct);
}
