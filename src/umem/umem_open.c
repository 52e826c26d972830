/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Formatting, opening and closing a heap. Opening reads the page table, the allocator's table and the log; a large heap's other
 * pages come when they are needed, so that it serves at once, however large it is.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "platform/platform.h"
#include "umem/umem_carry.h"
#include "umem/umem_ckpt.h"
#include "umem/umem_int.h"
#include "umem/umem_log.h"
#include "umem/umem_loss.h"
#include "umem/umem_page.h"
#include "umem/umem_probe.h"

#define UMEM_BYTES_MIN   (4U * UMEM_CHUNK_BYTES)
#define UMEM_BYTES_MAX   (8ULL << 40)
#define PRELOAD_BYTES    (32ULL << 20)
#define UMEM_RING_MIN    (128U << 10)
#define CKPT_INTERVAL_S  10U
#define CKPT_LOG_PCT     60U
#define REPLAY_RATE      (250U << 20) /**< bytes a second, as long as none was measured */
#define REPLAY_RATE_MIN  (16U << 20)
#define REPLAY_MEASURE   (8U << 20) /**< a shorter log tells nothing */
#define REDO_PARTS       8U         /**< a checkpoint is due at a log of this part of a cache that the heap does not fit */
#define REPLAY_START_PCT 75U        /**< of the log that replay may take; a checkpoint takes its time, too */

MAY_YIELD static void
umem_free_all(struct umem *u)
{
	if (u->pages != NULL) {
		pages_reads_end(u->pages);
		cache_leave(u->pages);
	}
	log_destroy(u->log);
	ckpt_destroy(u->ckpt);
	heap_index_destroy(&u->heap);
	tx_fini(&u->tx);
	pages_destroy(u->pages);
	table_destroy(u->table);
	free(u);
}

/** Better now than when it has grown. */
int
umem_check_bytes(uint64_t bytes, const unsigned char uuid[16], bool has_cache)
{
	if (bytes < UMEM_BYTES_MIN || bytes > UMEM_BYTES_MAX) {
		D_ERROR("heap " DF_UUID ": %lu bytes of metadata were requested; a target supports %u to %llu", DP_UUID(uuid),
			bytes, UMEM_BYTES_MIN, UMEM_BYTES_MAX);
		return bytes < UMEM_BYTES_MIN ? -DER_INVAL : -DER_NOMEM;
	}
	if (has_cache || bytes <= plat_memory_bytes())
		return 0;
	D_ERROR("heap " DF_UUID ": %lu bytes of metadata do not fit this machine's %lu bytes of memory, where all of it is kept; "
		"create a smaller pool, or one with less metadata (--scm-size)",
		DP_UUID(uuid), bytes, plat_memory_bytes());
	return -DER_NOMEM;
}

/** Of @attr the data blob, the cache and, for a durable one with its @hdr, the meta blob are taken. */
MAY_YIELD static int
umem_new(const struct umem_attr *attr, const struct meta_hdr_df *hdr, const unsigned char uuid[16], struct umem **ret_umem)
{
	struct umem *u = calloc(1, sizeof(*u));
	int          rc;

	if (u == NULL)
		return -DER_NOMEM;
	tx_init(&u->tx);
	u->bytes = hdr != NULL ? hdr->heap_bytes : align_down(attr->bytes, UMEM_CHUNK_BYTES);
	u->data = attr->data;
	memcpy(u->uuid, uuid, sizeof(u->uuid));
	rc = pages_create(u, hdr != NULL ? hdr->page_bytes : UMEM_CHUNK_BYTES, attr->cache);
	u->heap = (struct umem_heap){.u = u, .base = u->base, .bytes = u->bytes};
	if (hdr != NULL) {
		u->heap.tab_off = hdr->chunk_tab_off;
		u->heap.first_chunk = hdr->fixed_chunk_nr;
	}
	if (rc == 0)
		rc = heap_index_create(&u->heap);
	if (rc == 0 && hdr != NULL)
		rc = table_create(u, attr->meta, hdr, &u->table);
	if (rc == 0 && hdr != NULL)
		rc = ckpt_create(u, &u->ckpt);
	if (rc != 0) {
		umem_free_all(u);
		return rc;
	}
	*ret_umem = u;
	return 0;
}

/** Format the region in memory and allocate the root. */
MAY_YIELD static int
umem_init_fresh(struct umem *u, uint32_t root_bytes)
{
	struct umem_heap_df *df = (struct umem_heap_df *)u->base;
	umem_off_t           root = UMEM_NULL;
	uint64_t             seq;
	int                  rc = 0;

	(void)pages_have(u->pages, 0, heap_table_end(&u->heap));
	heap_init_fresh(&u->heap, u->uuid);
	if (root_bytes == 0)
		return 0;
	umem_tx_begin(u);
	rc = umem_alloc(u, root_bytes, &root);
	if (rc != 0) {
		umem_tx_abort(u);
		return rc;
	}
	df->root_off = root;
	df->root_bytes = root_bytes;
	rc = umem_tx_commit_async(u, &seq);
	u->last_seq = 0;
	u->tx_nr = 0;
	return rc;
}

/* ---- format ---- */

static int
check_sizes(const struct umem_attr *attr, uint64_t heap_bytes)
{
	if (bio_blob_bytes(attr->wal) < UMEM_HDR_AREA + UMEM_RING_MIN) {
		D_ERROR("%s: %lu bytes are too few for a log", bio_blob_name(attr->wal),
			bio_blob_bytes(attr->wal));
		return -DER_INVAL;
	}
	if (umem_blob_bytes(heap_bytes) > bio_blob_bytes(attr->meta)) {
		D_ERROR("%s: a heap of %lu bytes needs a blob of %lu, this one has %lu",
			bio_blob_name(attr->meta), heap_bytes, umem_blob_bytes(heap_bytes),
			bio_blob_bytes(attr->meta));
		return -DER_INVAL;
	}
	return 0;
}

MAY_YIELD static int
format_media(struct umem *u, const struct umem_attr *attr)
{
	int rc = umem_init_fresh(u, attr->root_bytes);

	ckpt_dirty(u->ckpt, 0, UMEM_TAB_OFF + sizeof(struct umem_chunk_df));
	if (rc == 0)
		rc = table_format(u->table);
	if (rc == 0)
		rc = ckpt_write_dirty(u->ckpt);
	if (rc == 0)
		rc = table_hdr_write(u->table);
	if (rc == 0)
		rc = log_create(u, attr->wal, &u->log);
	return rc != 0 ? rc : log_format(u->log, u->table->hdr->format_id);
}

MAY_YIELD int
umem_format(const struct umem_attr *attr, const unsigned char uuid[16])
{
	struct meta_hdr_df hdr;
	struct umem       *u;
	uint64_t           bytes;
	int                rc;

	if (attr->meta == NULL || attr->wal == NULL)
		return attr->meta == attr->wal ? 0 : -DER_INVAL;
	bytes = attr->bytes != 0 ? align_down(attr->bytes, UMEM_CHUNK_BYTES) : umem_heap_bytes(bio_blob_bytes(attr->meta));
	rc = check_sizes(attr, bytes);
	if (rc == 0)
		rc = umem_check_bytes(bytes, uuid, attr->cache != NULL);
	if (rc != 0)
		return rc;
	table_hdr_init(&hdr, bytes, uuid, plat_random());
	rc = umem_new(&(struct umem_attr){.meta = attr->meta}, &hdr, uuid, &u);
	if (rc != 0)
		return rc;
	rc = format_media(u, attr);
	umem_free_all(u);
	return rc;
}

/* ---- open ---- */

enum open_mode { OPEN_INTACT, OPEN_DAMAGED, OPEN_FOR_REPAIR };

/** A small heap is read whole: its damage shows before anything is built on it. */
MAY_YIELD static int
pages_load(struct umem *u, uint64_t preload_bytes)
{
	struct umem_pages *pg = u->pages;
	int                rc = table_load(u->table);

	if (rc != 0)
		return rc;
	pages_placed(pg);
	if (pg->blank == NULL || pg->owed_nr * page_bytes(pg) <= MIN_OF(cache_room(pg->cache), preload_bytes))
		rc = pages_read_all(pg, false);
	if (rc == 0 && u->heap.tab_off == UMEM_TAB_OFF)
		return umem_keep(u, 0, heap_table_end(&u->heap));
	if (rc == 0)
		rc = umem_keep(u, 0, sizeof(struct umem_heap_df));
	return rc != 0 ? rc : umem_keep(u, u->heap.tab_off, heap_table_bytes(u->bytes));
}

/** Nothing is written, unless the log holds more than the cache does. */
MAY_YIELD static int
load_media(struct umem *u, const struct umem_attr *attr, uint64_t preload_bytes, uint64_t *ret_replay_begin_ns)
{
	int rc = log_create(u, attr->wal, &u->log);

	if (rc == 0)
		rc = log_load(u->log);
	if (rc == 0 && u->log->hdr->format_id != u->table->hdr->format_id) {
		D_ERROR("%s: does not belong to %s: one of them was formatted without the other; restore the right one",
			bio_blob_name(attr->wal), bio_blob_name(attr->meta));
		rc = -DER_DF_INVAL;
	}
	if (rc == 0)
		rc = pages_load(u, preload_bytes);
	*ret_replay_begin_ns = plat_now_ns();
	if (rc == 0)
		rc = log_replay(u->log);
	if (rc == 0)
		rc = heap_load(&u->heap, u->uuid);
	return rc == -DER_CSUM ? -DER_DF_INVAL : rc;
}

/** A checkpoint is due at as much log as is replayed in time, and as can wait in the cache for its pages. */
static void
bound_replay(struct umem *u, uint64_t replayed_bytes, uint64_t took_ns)
{
	uint64_t cache_bytes = u->pages->cache->limit_bytes;

	if (replayed_bytes >= REPLAY_MEASURE && took_ns > 0)
		u->replay_rate = MAX_OF((double)replayed_bytes * NSEC_PER_SEC / took_ns, REPLAY_RATE_MIN);
	u->log->threshold_bytes = u->replay_rate * u->replay_ms / 1000 / 100 * REPLAY_START_PCT;
	if (u->bytes > cache_bytes)
		u->log->threshold_bytes =
			MIN_OF(u->log->threshold_bytes, MAX_OF(cache_bytes / REDO_PARTS, (uint64_t)REPLAY_MEASURE));
}

/** Start to work. If pages would have to be read for a checkpoint, it is left to the background. */
MAY_YIELD static int
start_media(struct umem *u, enum open_mode mode, uint64_t replay_begin_ns)
{
	uint64_t replayed_bytes = log_used_bytes(u->log);
	bool     trim = u->pages->redo_page_nr == 0 || log_is_nearly_full(u->log);
	int      rc = table_begin(u->table);

	u->ckpt->done_seq = trim ? u->last_seq : u->log->hdr->start_seq - 1;
	if (rc == 0)
		rc = log_replay_carried(u->log);
	if (rc == 0 && trim)
		rc = pages_read_all(u->pages, true);
	if (rc == 0 && trim)
		rc = ckpt_write_dirty(u->ckpt);
	bound_replay(u, replayed_bytes, plat_now_ns() - replay_begin_ns);
	if (rc == 0)
		rc = log_begin_gen(u->log, trim);
	if (rc == 0)
		rc = log_start_writer(u->log);
	if (rc == 0 && mode != OPEN_FOR_REPAIR)
		rc = ckpt_start(u->ckpt);
	if (rc != 0) {
		log_stop_writer(u->log);
		return rc == -DER_CSUM ? -DER_DF_INVAL : rc;
	}
	if (mode == OPEN_FOR_REPAIR)
		return 0;
	if (!trim)
		ckpt_kick(u->ckpt);
	pages_loader_start(u->pages);
	if (u->replayed_tx_nr > 0)
		D_NOTE("%s: %lu transactions replayed", bio_blob_name(u->log->blob), u->replayed_tx_nr);
	return 0;
}

MAY_YIELD static int
open_durable(struct umem_attr attr, const unsigned char uuid[16], enum open_mode mode, struct umem **ret_umem)
{
	struct meta_hdr_df hdr;
	struct umem       *u;
	uint64_t           replay_begin_ns = 0;
	int                rc = table_hdr_read(attr.meta, uuid, &hdr);

	if (rc != 0)
		return rc;
	if (hdr.page_bytes < plat_page_bytes()) /* formatted on another kind of machine: this one cannot drop such pages */
		attr.cache = NULL;
	rc = umem_check_bytes(hdr.heap_bytes, uuid, attr.cache != NULL);
	if (rc == 0)
		rc = umem_new(&attr, &hdr, uuid, &u);
	if (rc != 0)
		return rc;
	rc = load_media(u, &attr, mode == OPEN_INTACT ? PRELOAD_BYTES : 0, &replay_begin_ns);
	if (rc == 0) {
		u->replay_rate = REPLAY_RATE;
		u->replay_ms = attr.replay_ms != 0 ? attr.replay_ms : UMEM_REPLAY_MS;
		umem_set_checkpoint(u, CKPT_INTERVAL_S, CKPT_LOG_PCT);
		rc = start_media(u, mode, replay_begin_ns);
	}
	if (rc != 0) {
		umem_free_all(u);
		return rc;
	}
	*ret_umem = u;
	return 0;
}

MAY_YIELD static int
open_volatile(const struct umem_attr *attr, const unsigned char uuid[16], struct umem **ret_umem)
{
	struct umem *u;
	int          rc = umem_check_bytes(attr->bytes, uuid, false);

	if (rc == 0)
		rc = umem_new(&(struct umem_attr){.data = attr->data, .bytes = attr->bytes}, NULL, uuid, &u);
	if (rc != 0)
		return rc;
	rc = umem_init_fresh(u, attr->root_bytes);
	if (rc != 0) {
		umem_free_all(u);
		return rc;
	}
	*ret_umem = u;
	return 0;
}

MAY_YIELD int
umem_open(const struct umem_attr *attr, const unsigned char uuid[16], struct umem **ret_umem)
{
	if ((attr->meta == NULL) != (attr->wal == NULL))
		return -DER_INVAL;
	return attr->meta == NULL ? open_volatile(attr, uuid, ret_umem) : open_durable(*attr, uuid, OPEN_INTACT, ret_umem);
}

MAY_YIELD int
umem_open_damaged(const struct umem_attr *attr, const unsigned char uuid[16], struct umem **ret_umem)
{
	return attr->meta == NULL || attr->wal == NULL ? -DER_INVAL : open_durable(*attr, uuid, OPEN_DAMAGED, ret_umem);
}

MAY_YIELD int
umem_open_for_repair(const struct umem_attr *attr, const unsigned char uuid[16], struct umem **ret_umem)
{
	return attr->meta == NULL || attr->wal == NULL ? -DER_INVAL : open_durable(*attr, uuid, OPEN_FOR_REPAIR, ret_umem);
}

MAY_YIELD void
umem_close(struct umem *u)
{
	int rc;

	if (u == NULL)
		return;
	if (u->log != NULL) {
		ckpt_stop(u->ckpt);
		rc = umem_checkpoint(u);
		pages_reads_end(u->pages);
		cache_leave(u->pages);
		log_stop_writer(u->log);
		carry_stop(u);
		/* The writer's last batch, a seal, may have failed. */
		if (rc == 0)
			rc = u->err;
		if (rc == 0)
			rc = log_mark_clean(u->log);
		if (rc != 0)
			D_NOTE("heap " DF_UUID ": closed without a checkpoint; the next open replays "
			       "the log",
			       DP_UUID(u->uuid));
	}
	umem_free_all(u);
}
