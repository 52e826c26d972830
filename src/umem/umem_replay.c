/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Replay: apply the log's batches from the header's start until one does not match what must come
 * next (magic, format, generation, position, sequence number, CRC).
 *
 * What does not match is either the tail, perhaps torn, which was never acknowledged; or damage to
 * what was. The writer has one batch in flight and writes the next only when it is durable, so any
 * whole batch further on, at its own position, proves damage: then opening is
 * refused and nothing is written. The seal that follows a log fallen idle makes this hold for the
 * last batch as well. That search passes a few unreadable blocks, which count as errors of the device.
 *
 * The last batch may note data that was on its way to the data blob with it: if a record's bytes are
 * not there, it and all behind it were never acknowledged and are left out. Earlier batches are not
 * asked: they were durable, data included, before the next was written, and their blocks may have
 * been given to others since. Those of the last batch have not (umem_proven_seq()).
 *
 * Blocks that records carry are kept in memory until a later batch says that they are in place. What is
 * left at the end is written when everything else was found to be sound.
 *
 * An opening need not end with a checkpoint, so the log may hold several generations. Each begins with a seal, whose number says
 * how much of the batch before it was applied.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include <string.h>
#include "base/crc32c.h"
#include "base/log.h"
#include "base/planted.h"
#include "bio/bio_group.h"
#include "umem/umem_ckpt.h"
#include "umem/umem_log.h"
#include "umem/umem_page.h"
#include "umem/umem_redo.h"

#define WINDOW_BYTES (1u << 20)
#define DATA_CHUNK   (1u << 20)
#define SKIP_NR_MAX  16u          /**< Each unreadable block counts against the whole disk, so more only fail this shard. */
#define GUESS_BYTES  (1u << 20)   /**< Each torn tail looks like a batch with a wrong length, so the guesses must be cheap. */
#define REDO_MIN     (4ULL << 20) /**< so much redo may wait in the smallest cache */

struct replay {
	struct umem_log *log;
	uint8_t         *window; /**< block aligned */
	uint64_t         window_vpos;
	size_t           window_len;
	uint64_t         flawed_to_vpos; /**< The end of the last window that had an unreadable block. */
	uint64_t         end_vpos; /**< one lap behind the start */
	uint64_t         gen;      /**< of the last batch; none of an earlier one can follow */
	uint8_t         *large;    /**< a batch longer than a window */
	size_t           large_cap;
	void            *restored; /**< the last batch that was corrected */
};

MAY_YIELD static int
window_read(struct replay *r, uint64_t vpos, size_t bytes)
{
	int rc = log_ring_io(r->log, vpos, r->window, bytes, false);

	r->window_vpos = vpos;
	r->window_len = rc == 0 ? bytes : 0;
	return rc;
}

/** Reads ahead, except near an unreadable block: that may lie in the unused part of the ring. */
MAY_YIELD static int
window_move(struct replay *r, uint64_t vpos, size_t needed_bytes)
{
	size_t bytes = MIN_OF(WINDOW_BYTES, r->end_vpos - vpos);
	int    rc;

	if (vpos >= r->flawed_to_vpos) {
		rc = window_read(r, vpos, bytes);
		if (rc != -DER_IO)
			return rc;
		r->flawed_to_vpos = vpos + bytes;
	}
	return window_read(r, vpos, needed_bytes);
}

/** A pointer to [vpos, +bytes) of the ring, read through the window or on its own. */
MAY_YIELD static int
replay_map(struct replay *r, uint64_t vpos, size_t bytes, const uint8_t **ret_ptr)
{
	if (vpos >= r->window_vpos && vpos + bytes <= r->window_vpos + r->window_len) {
		*ret_ptr = r->window + (vpos - r->window_vpos);
		return 0;
	}
	if (bytes <= WINDOW_BYTES) {
		*ret_ptr = r->window;
		return window_move(r, vpos, bytes);
	}
	if (bytes > r->large_cap) {
		free(r->large);
		r->large     = aligned_alloc(BIO_BLOCK_BYTES, bytes);
		r->large_cap = r->large == NULL ? 0 : bytes;
		if (r->large == NULL)
			return -DER_NOMEM;
	}
	*ret_ptr = r->large;
	return log_ring_io(r->log, vpos, r->large, bytes, false);
}

/** The number of bits in which @batch does not name this log and the position @vpos. */
static uint32_t
distance_of(const struct replay *r, const struct wal_batch_df *batch, uint64_t vpos)
{
	return __builtin_popcount(batch->magic ^ WAL_BATCH_MAGIC) +
	       __builtin_popcountll(batch->format_id ^ r->log->hdr->format_id) + __builtin_popcountll(batch->vpos ^ vpos);
}

/** The whole batch at @vpos, or NULL in *ret_batch when there is none. */
MAY_YIELD static int
replay_batch(struct replay *r, uint64_t vpos, const struct wal_batch_df **ret_batch)
{
	const struct wal_hdr_df   *hdr = r->log->hdr;
	const struct wal_batch_df *batch;
	const uint8_t             *ptr = NULL;
	int                        rc;

	*ret_batch = NULL;
	if (vpos + BIO_BLOCK_BYTES > r->end_vpos)
		return 0;
	rc = replay_map(r, vpos, BIO_BLOCK_BYTES, &ptr);
	if (rc != 0)
		return rc;
	batch = (const struct wal_batch_df *)ptr;
	if (batch->magic != WAL_BATCH_MAGIC || batch->format_id != hdr->format_id || batch->gen < r->gen ||
	    batch->gen > hdr->gen || batch->vpos != vpos || batch->len_bytes < sizeof(*batch) ||
	    align_up(batch->len_bytes, BIO_BLOCK_BYTES) > r->end_vpos - vpos)
		return 0;
	rc = replay_map(r, vpos, align_up(batch->len_bytes, BIO_BLOCK_BYTES), &ptr);
	if (rc != 0)
		return rc;
	batch = (const struct wal_batch_df *)ptr;
	if (batch->crc == log_batch_crc(batch))
		*ret_batch = batch;
	return 0;
}

/** Sets *@ret_batch to a corrected copy of the batch at @vpos, if that has @len_bytes. */
MAY_YIELD static int
batch_restore(struct replay *r, uint64_t vpos, uint32_t len_bytes, const struct wal_batch_df **ret_batch)
{
	const uint8_t       *ptr = NULL;
	struct wal_batch_df *copy;
	int                  rc;

	if (len_bytes < sizeof(*copy) || align_up(len_bytes, BIO_BLOCK_BYTES) > r->end_vpos - vpos)
		return 0;
	rc = replay_map(r, vpos, align_up(len_bytes, BIO_BLOCK_BYTES), &ptr);
	if (rc != 0)
		return rc;
	free(r->restored);
	copy = r->restored = malloc(len_bytes);
	if (copy == NULL)
		return -DER_NOMEM;
	memcpy(copy, ptr, len_bytes);
	copy->len_bytes = len_bytes;
	if (log_batch_correct(copy, ((const struct wal_batch_df *)ptr)->len_bytes == len_bytes) &&
	    distance_of(r, copy, vpos) == 0 && copy->gen >= r->gen && copy->gen <= r->log->hdr->gen)
		*ret_batch = copy;
	return 0;
}

/** As replay_batch(), for the place at which the log continues. One flipped bit does no harm. */
MAY_YIELD static int
replay_next(struct replay *r, uint64_t vpos, const struct wal_batch_df **ret_batch)
{
	const uint8_t *ptr = NULL;
	uint32_t       len_bytes, distance;
	int            rc = replay_batch(r, vpos, ret_batch);

	if (rc != 0 || *ret_batch != NULL || vpos + BIO_BLOCK_BYTES > r->end_vpos)
		return rc;
	rc = replay_map(r, vpos, BIO_BLOCK_BYTES, &ptr);
	if (rc != 0)
		return rc;
	len_bytes = ((const struct wal_batch_df *)ptr)->len_bytes;
	distance = distance_of(r, (const struct wal_batch_df *)ptr, vpos);
	if (distance <= 1)
		rc = batch_restore(r, vpos, len_bytes, ret_batch);
	for (uint32_t bit = 1; bit != 0 && distance == 0 && rc == 0 && *ret_batch == NULL; bit <<= 1)
		if ((len_bytes ^ bit) <= MAX_OF(len_bytes, GUESS_BYTES))
			rc = batch_restore(r, vpos, len_bytes ^ bit, ret_batch);
	return rc;
}

static bool
data_is_sound(const struct umem *u, const struct redo_data *data)
{
	uint64_t bytes = u->data == NULL ? 0 : bio_blob_bytes(u->data);

	return data->len > 0 && data->off <= bytes && data->len <= bytes - data->off;
}

/* ---- data that records carry ---- */

static int
carried_keep(struct umem *u, uint64_t seq, const uint8_t *entries, size_t bytes)
{
	struct redo_data data;

	while (redo_next_data(&entries, &bytes, &data)) {
		struct log_carried *c;

		if (data.carried == NULL)
			continue;
		if (!data_is_sound(u, &data))
			return -DER_DF_INVAL;
		c = malloc(sizeof(*c));
		if (c == NULL)
			return -DER_NOMEM;
		*c = (struct log_carried){.seq = seq, .off = data.off, .iov = {aligned_alloc(BIO_BLOCK_BYTES, data.len), data.len}};
		d_list_add_tail(&c->link, &u->log->replayed);
		if (c->iov.iov_base == NULL)
			return -DER_NOMEM;
		memcpy(c->iov.iov_base, data.carried, data.len);
	}
	return 0;
}

MAY_YIELD int
log_replay_carried(struct umem_log *log)
{
	struct bio_group    group = {0};
	struct log_carried *c;
	int                 rc;

	if (d_list_empty(&log->replayed))
		return 0;
	d_list_for_each(c, &log->replayed, link)
		bio_group_write(&group, log->u->data, c->off, &c->iov, 1);
	rc = bio_group_wait(&group);
	log_carried_drop(log, UINT64_MAX);
	return rc != 0 ? rc : bio_flush(log->u->data);
}

/* ---- data of the last batch ---- */

MAY_YIELD static int
data_crc(struct bio_blob *blob, uint64_t off, uint64_t len, uint32_t *ret_crc)
{
	size_t   chunk = MIN_OF(len, DATA_CHUNK);
	uint8_t *buf   = aligned_alloc(BIO_BLOCK_BYTES, chunk);
	uint32_t crc   = 0;
	int      rc    = buf == NULL ? -DER_NOMEM : 0;

	for (uint64_t at = 0; rc == 0 && at < len; at += chunk) {
		struct iovec iov = {buf, MIN_OF(chunk, len - at)};

		rc = bio_readv(blob, off + at, &iov, 1);
		if (rc == 0)
			crc = d_crc32c(crc, buf, iov.iov_len);
	}
	free(buf);
	*ret_crc = crc;
	return rc;
}

/** Did all data the record notes arrive? */
MAY_YIELD static int
record_data_there(struct umem *u, const uint8_t *entries, size_t bytes, bool *ret_there)
{
	struct redo_data data;
	uint32_t         crc;
	int              rc;

	*ret_there = true;
	while (*ret_there && redo_next_data(&entries, &bytes, &data)) {
		if (data.carried != NULL)
			continue;
		if (!data_is_sound(u, &data))
			return -DER_DF_INVAL;
		rc = data_crc(u->data, data.off, data.len, &crc);
		if (rc != 0)
			return rc;
		*ret_there = crc == data.crc;
	}
	return 0;
}

/** How many of the last batch's records have their data; from the first without on, none counts. */
MAY_YIELD static int
count_complete(struct umem *u, const struct wal_batch_df *batch, uint32_t *ret_nr)
{
	const uint8_t    *at   = (const uint8_t *)(batch + 1);
	size_t            left = batch->len_bytes - sizeof(*batch);
	struct wal_rec_df rec;
	bool              there = true;
	int               rc;

	for (*ret_nr = 0; *ret_nr < batch->rec_nr; (*ret_nr)++) {
		if (left < sizeof(rec))
			return -DER_DF_INVAL;
		memcpy(&rec, at, sizeof(rec));
		if (rec.len_bytes > left - sizeof(rec))
			return -DER_DF_INVAL;
		rc = record_data_there(u, at + sizeof(rec), rec.len_bytes, &there);
		if (rc != 0)
			return rc;
		if (!there)
			return 0;
		at += sizeof(rec) + rec.len_bytes;
		left -= sizeof(rec) + rec.len_bytes;
	}
	return 0;
}

/** Is @batch, which lies at @vpos, followed by another one? That tells how many of its records count: *@nr. */
MAY_YIELD static int
has_successor(struct replay *r, uint64_t vpos, const struct wal_batch_df *batch, bool *ret_has, uint32_t *nr)
{
	struct wal_batch_df        was = *batch;
	const struct wal_batch_df *next = NULL;
	int                        rc = replay_next(r, vpos + align_up(was.len_bytes, BIO_BLOCK_BYTES), &next);

	*ret_has = next != NULL && (next->gen == was.gen ? next->seq_first - was.seq_first == was.rec_nr
							 : next->seq_first - was.seq_first <= was.rec_nr);
	if (*ret_has)
		*nr = next->seq_first - was.seq_first;
	return rc;
}

/**
 * How many records of the batch at @vpos to apply. Reading on may have moved the window: *batch is
 * mapped anew.
 */
MAY_YIELD static int
records_to_apply(struct replay *r, uint64_t vpos, const struct wal_batch_df **batch,
		 uint32_t *ret_nr)
{
	struct umem *u   = r->log->u;
	bool         has = true;
	int          rc;

	*ret_nr = (*batch)->rec_nr;
	if (((*batch)->flags & WAL_BATCH_DATA) == 0)
		return 0;
	rc = has_successor(r, vpos, *batch, &has, ret_nr);
	if (rc == 0)
		rc = replay_next(r, vpos, batch);
	if (rc == 0 && *batch == NULL)
		rc = -DER_IO; /* it was there a moment ago */
	if (rc != 0 || has)
		return rc;
	rc = count_complete(u, *batch, ret_nr);
	if (rc == 0 && *ret_nr < (*batch)->rec_nr)
		D_NOTE("%s: of the last %u transactions %u are left out: their data did not arrive "
		       "before the crash. They were not acknowledged\n",
		       bio_blob_name(r->log->blob), (*batch)->rec_nr, (*batch)->rec_nr - *ret_nr);
	/* What is found may yet lie in the device's cache. */
	return rc != 0 ? rc : bio_flush(u->data);
}

/** Apply @rec_nr records of a batch whose CRC is right; its lengths are checked all the same. */
static int
apply_batch(struct umem *u, const struct wal_batch_df *batch, uint32_t rec_nr)
{
	const uint8_t    *at   = (const uint8_t *)(batch + 1);
	size_t            left = batch->len_bytes - sizeof(*batch);
	struct wal_rec_df rec;
	int               rc = 0;

	if (D_PLANTED(D_PLANTED_SHORT_REPLAY) && rec_nr > 1)
		rec_nr--;
	for (uint32_t i = 0; rc == 0 && i < rec_nr; i++) {
		if (left < sizeof(rec))
			return -DER_DF_INVAL;
		memcpy(&rec, at, sizeof(rec));
		at += sizeof(rec);
		left -= sizeof(rec);
		if (rec.len_bytes > left)
			return -DER_DF_INVAL;
		rc = redo_apply(u->bytes, at, rec.len_bytes, rec.entry_nr, pages_redo, u->pages);
		if (rc == 0)
			rc = carried_keep(u, u->last_seq + 1, at, rec.len_bytes);
		at += rec.len_bytes;
		left -= rec.len_bytes;
		u->last_seq++;
		u->replayed_tx_nr++;
	}
	log_carried_drop(u->log, batch->seq_first + batch->rec_nr - 1 - batch->unplaced_nr);
	return rc == 0 && left != 0 && rec_nr == batch->rec_nr ? -DER_DF_INVAL : rc;
}

/** Is there a whole batch behind the place where replay stopped? */
MAY_YIELD static int
check_tail(struct replay *r, uint64_t stop_vpos)
{
	const struct wal_batch_df *batch = NULL;
	uint64_t                   reach = r->log->hdr->reach_vpos;
	uint64_t                   end = reach == 0 ? r->end_vpos : MIN_OF(reach, r->end_vpos);
	uint32_t                   skipped_nr = 0;
	int                        rc = 0;

	for (uint64_t vpos = stop_vpos + BIO_BLOCK_BYTES; vpos < end; vpos += BIO_BLOCK_BYTES) {
		rc = replay_map(r, vpos, BIO_BLOCK_BYTES, &(const uint8_t *){NULL});
		/* It could only have a batch if the readable block at @stop_vpos were damaged too. */
		if (rc == -DER_IO && ++skipped_nr <= SKIP_NR_MAX)
			continue;
		if (rc == 0)
			rc = replay_batch(r, vpos, &batch);
		if (rc != 0)
			return rc;
		if (batch != NULL) {
			D_ERROR("%s: the log is damaged at byte %lu: what follows transaction %lu "
				"was durable and cannot be read. Nothing was changed; restore the "
				"device, or destroy this pool shard and rebuild it\n",
				bio_blob_name(r->log->blob),
				UMEM_HDR_AREA + stop_vpos % r->log->ring_bytes,
				r->log->u->last_seq);
			return -DER_DF_INVAL;
		}
	}
	return 0;
}

/** The log was written with more memory than there is now: what waits for its pages has to go there. */
MAY_YIELD static int
relieve(struct umem *u)
{
	int rc;

	if (u->pages->redo_bytes <= MAX_OF(u->pages->cache->limit_bytes / 2, REDO_MIN))
		return 0;
	rc = table_begin(u->table);
	return rc != 0 ? rc : pages_read_all(u->pages, true);
}

MAY_YIELD static int
replay_all(struct replay *r)
{
	struct umem               *u     = r->log->u;
	const struct wal_batch_df *batch = NULL;
	uint64_t                   vpos  = r->log->hdr->start_vpos;
	uint32_t                   rec_nr;
	int                        rc;

	for (;;) {
		rc = replay_next(r, vpos, &batch);
		if (rc != 0)
			return rc;
		if (batch == NULL || batch->seq_first != u->last_seq + 1)
			break;
		if (batch == r->restored)
			table_note_repair(u->table, "a batch of its log", UMEM_HDR_AREA + vpos % r->log->ring_bytes);
		r->gen = batch->gen;
		rc = records_to_apply(r, vpos, &batch, &rec_nr);
		if (rc == 0)
			rc = apply_batch(u, batch, rec_nr);
		if (rc == -DER_DF_INVAL) {
			D_ERROR("%s: transaction %lu in the log is malformed; nothing was changed. "
				"Restore the device, or destroy this pool shard and rebuild it\n",
				bio_blob_name(r->log->blob), u->last_seq + 1);
		}
		if (rc == 0)
			rc = relieve(u);
		if (rc != 0)
			return rc;
		vpos += align_up(batch->len_bytes, BIO_BLOCK_BYTES);
	}
	r->log->head_vpos = vpos;
	return check_tail(r, vpos);
}

MAY_YIELD int
log_replay(struct umem_log *log)
{
	struct replay r = {.log = log, .gen = log->hdr->start_gen != 0 ? log->hdr->start_gen : log->hdr->gen};
	int           rc;

	log->u->last_seq = log->hdr->start_seq - 1;
	log->head_vpos   = log->hdr->start_vpos;
	log->trim_vpos = log->hdr->start_vpos;
	if (log->hdr->clean == 1)
		return 0;
	r.end_vpos = log->hdr->start_vpos + log->ring_bytes;
	r.window   = aligned_alloc(BIO_BLOCK_BYTES, WINDOW_BYTES);
	if (r.window == NULL)
		return -DER_NOMEM;
	rc = replay_all(&r);
	free(r.window);
	free(r.large);
	free(r.restored);
	return rc;
}
