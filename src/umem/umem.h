/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The transactional heap VOS lives in, addressed by offset. Each committed transaction is one redo record in the write-ahead log;
 * the checkpointer writes dirty pages to the meta blob and then trims the log. Opening replays the log.
 *
 * With a cache only part of a heap is in memory. A pointer into it is good until its ULT yields, unless it is pinned; turning an
 * offset into one reads what is absent, while the thread waits. Requests spare it that by umem_warm().
 *
 * A heap belongs to the xstream that opened it. Between umem_tx_begin() and umem_tx_commit() nothing
 * yields, so there is one transaction at a time and its effect is visible to other ULTs at commit,
 * before it is durable; umem_wait_durable() tells when it is. Reads that answer a peer may wait for
 * the heap's last sequence number, so that nobody learns what a crash could take back.
 */
#pragma once

#include "base/util.h"

struct bio_blob;
struct page_read;
struct umem;
struct umem_cache;
typedef uint64_t umem_off_t;      /**< 0: null */
#define UMEM_NULL ((umem_off_t)0)

/** Memory for the heaps of one xstream. @guards, for tests: touching a page that is absent is a crash. NOMEM */
int  umem_cache_create(uint64_t bytes, bool guards, struct umem_cache **ret_cache) MUST_CHECK;
void umem_cache_destroy(struct umem_cache *cache); /**< its heaps are closed */
#define UMEM_CACHE_PCT   60U                       /**< of a machine's memory, for all its caches, unless somebody says otherwise */
#define UMEM_MEMORY_FOLD 50U                       /**< heaps may be so many times its memory: 0.5 % of each stays there */
struct umem_cache_stat {
	uint64_t limit_bytes, used_bytes;
	uint64_t read_nr, drop_nr, write_nr; /**< pages */
	uint64_t stall_nr;                   /**< reads that the whole thread waited for */
	uint64_t lost_nr;                    /**< pages that were needed, and damaged */
};
void umem_cache_stat(const struct umem_cache *cache, struct umem_cache_stat *ret_stat);

#define UMEM_REPLAY_MS 2000u
struct umem_attr {
	struct bio_blob *meta;     /**< NULL together with wal: volatile heap */
	struct bio_blob *wal;
	struct bio_blob *data;     /**< what umem_tx_note_data() speaks of; NULL: nothing */
	struct umem_cache *cache;    /**< borrowed; NULL: all of the heap is kept in memory */
	uint64_t         bytes;    /**< heap size, for format and volatile heaps; 0: umem_heap_bytes() of the meta blob */
	uint32_t         root_bytes; /**< size of the root object, allocated by format, zeroed */
	uint32_t         replay_ms;  /**< so long may an opening after a crash take to replay the log; 0: UMEM_REPLAY_MS */
};
/** Largest heap whose checkpoints fit a meta blob of so many bytes; about 4 MiB and 0.2 % less. */
uint64_t umem_heap_bytes(uint64_t meta_blob_bytes);
/** The smallest meta blob for a heap of so many bytes. */
uint64_t umem_blob_bytes(uint64_t heap_bytes);
MAY_YIELD int  umem_format(const struct umem_attr *attr, const unsigned char uuid[16]) MUST_CHECK;
/** Errors: DF_INVAL damaged | DF_INCOMPT | NOMEM (also: no cache, and larger than the machine's memory) | IO. The uuid must be the
 *  one formatted. Volatile heaps (no blobs) are formatted by open. */
MAY_YIELD int  umem_open(const struct umem_attr *attr, const unsigned char uuid[16], struct umem **ret_umem) MUST_CHECK;
/**
 * Writes the closed heap of @attr durably to the larger blob @to, and lets it fill that blob. The copy works with the same log,
 * until the original is changed. Errors: those of umem_open() | CSUM | NOSPACE @to is hardly larger
 */
MAY_YIELD int umem_copy_larger(const struct umem_attr *attr, const unsigned char uuid[16], struct bio_blob *to) MUST_CHECK;
/** Drawn when it was formatted; 0: it is volatile. */
uint64_t umem_format_id(const struct umem *u);
/** Checkpoints, so that the next open replays nothing. */
MAY_YIELD void umem_close(struct umem *u);

/** How a struct umem begins: an operation makes dozens of pointers, and while all is in memory none costs a call. */
struct umem_front {
	uint8_t *base;
	uint64_t plain_bytes; /**< all of the heap's; 1 while pages that hold something may be absent */
};
void *umem_paged_ptr(const struct umem *u, umem_off_t off, bool is_index);

/** From @off to the end of its allocation. Asserts the range; use umem_off_valid() on bytes from disk. */
static inline void *
umem_ptr(const struct umem *u, umem_off_t off)
{
	const struct umem_front *front = (const struct umem_front *)u;

	return LIKELY(off - 1 < front->plain_bytes - 1) ? front->base + off : umem_paged_ptr(u, off, false);
}

/** The same for what many keys are found through: the cache keeps it longer. */
static inline void *
umem_index_ptr(const struct umem *u, umem_off_t off)
{
	const struct umem_front *front = (const struct umem_front *)u;

	return LIKELY(off - 1 < front->plain_bytes - 1) ? front->base + off : umem_paged_ptr(u, off, true);
}

/** Only so many bytes of it. */
void      *umem_range(const struct umem *u, umem_off_t off, size_t bytes);
umem_off_t umem_off(const struct umem *u, const void *ptr);
bool       umem_off_valid(const struct umem *u, umem_off_t off, size_t bytes);
umem_off_t umem_root(const struct umem *u);
uint32_t   umem_root_bytes(const struct umem *u);

/* ---- pages that are absent ---- */
/** May there be any? */
static inline bool
umem_is_paged(const struct umem *u)
{
	return ((const struct umem_front *)u)->plain_bytes == 1;
}

/**
 * Reads the heap as somebody is about to, changes nothing, and does not yield. What is absent is *blank* to it, all zeroes, and
 * offset 0 is such a place; it has to end all the same.
 */
typedef void (*umem_look_t)(void *arg);
/** Until @fn finds all in memory that it reads; that holds until the caller yields. CSUM, IO: some of it is lost. */
MAY_YIELD int umem_warm(struct umem *u, umem_look_t fn, void *arg) MUST_CHECK;
#define UMEM_PEEK_MAX 4u
/** Pages that one reader has to himself. Zeroed to begin. */
struct umem_peek {
	bool              saw_all; /**< the last run of the look found all that it read */
	uint32_t          nr;
	struct page_read *reads[UMEM_PEEK_MAX];
};
/** umem_warm() for who only reads. A page that nobody has needed lately stays out of a full cache: pointers lead to a copy of it,
 *  and have no umem_off(). That lasts until umem_peek_end(), which comes before he yields, also after a failure. */
MAY_YIELD int umem_peek(struct umem *u, struct umem_peek *peek, umem_look_t fn, void *arg) MUST_CHECK;
void          umem_peek_end(struct umem *u, struct umem_peek *peek);
/** Does it now? What is absent begins to be read. */
bool umem_is_warm(struct umem *u, umem_look_t fn, void *arg);
/** -DER_IO: the caller has been given blanks, in a look or since the device failed under a thread that waited; nothing that follows
 *  from what he read may be told to anybody. */
int umem_sight(const struct umem *u) MUST_CHECK;
/** @fn is told when a page is needed and lost. It must not yield. */
void umem_set_lost_fn(struct umem *u, void (*fn)(void *arg), void *arg);
/** A good pointer stays so. Pins are counted. */
void umem_pin(struct umem *u, const void *ptr, size_t bytes);
/** Read a range, however long, and pin it. CSUM, IO */
MAY_YIELD int umem_keep(struct umem *u, uint64_t off, uint64_t bytes) MUST_CHECK;
void umem_unpin(struct umem *u, const void *ptr, size_t bytes);
/** For long walks that cannot yield: pages that come into memory inside a scope may go at its end. Scopes nest. */
uint32_t umem_scope_begin(const struct umem *u);
void     umem_scope_end(const struct umem *u, uint32_t scope);

/* ---- guests: other threads that read a heap of which nothing is absent ---- */
/** A ticket. It is good until the next transaction, which waits for the guests that are in: they stay for microseconds. */
uint32_t umem_guest_invite(struct umem *u);
/** From any thread. True: the heap is as it was at the invitation, and may be read through umem_ptr() until the guest leaves. */
bool umem_guest_enter(struct umem *u, uint32_t ticket) MUST_CHECK;
void umem_guest_leave(struct umem *u);

/* ---- transactions ---- */
void umem_tx_begin(struct umem *u);
/** Allocations of the open transaction fail with NOSPACE rather than leave less than @bytes unclaimed (in whole chunks). */
void umem_tx_leave_free(struct umem *u, uint64_t bytes);
/** Before changing [ptr, ptr+bytes): keep the old bytes for abort, log the new ones at commit. Overlaps are fine. */
int  umem_tx_add(struct umem *u, void *ptr, size_t bytes) MUST_CHECK;
/** Zeroed, 16-byte aligned, logged as a whole at commit. -DER_NOSPACE -> the caller aborts. */
int  umem_alloc(struct umem *u, size_t bytes, umem_off_t *ret_off) MUST_CHECK;
/** UMEM_NO_LOG_BODY: only the parts given to umem_tx_add() are logged; what the others hold after a crash is undefined. Pointers
 *  to them come from umem_range().
 *  UMEM_NO_ZERO: the caller writes every byte itself.
 *  UMEM_APART: it is short-lived, and should leave no hole between what was allocated with it. */
enum umem_alloc_flag { UMEM_NO_LOG_BODY = 1, UMEM_NO_ZERO = 2, UMEM_APART = 4 };
int  umem_alloc_flags(struct umem *u, size_t bytes, uint32_t flags, umem_off_t *ret_off) MUST_CHECK;
/** Reusable after the commit. -DER_INVAL: no allocation begins there; releasing one twice in a transaction aborts. */
int  umem_free(struct umem *u, umem_off_t off) MUST_CHECK;
/**
 * The transaction refers to [off, off + bytes) of the data blob, whole blocks: their write is complete, but nobody need
 * have flushed it. The commit's flush does. Should a crash come first, opening finds the bytes other than @crc (CRC-32C)
 * says, and takes the transaction for one that never was.
 * The bytes must stay as they are until the transaction is proven (umem_proven_seq), even when they are freed.
 */
int  umem_tx_note_data(struct umem *u, uint64_t off, uint64_t bytes, uint32_t crc) MUST_CHECK;
#define UMEM_CARRY_BYTES_MAX (16u << 10)
/** May the next transaction carry so many bytes in all? The answer holds until the caller yields. */
bool umem_may_carry(struct umem *u, uint64_t bytes);
/** The transaction's record carries these whole blocks of the data blob; they are written there later. @buf is borrowed until the
 *  commit. Nobody else may write them until the transaction is proven. */
int  umem_tx_carry_data(struct umem *u, uint64_t off, uint64_t bytes, const void *buf) MUST_CHECK;
/** Before blocks of the data blob are read. Returns how many bytes at the start of the range are alike: being carried, and in @buf
 *  now (*ret_filled), or on the blob. */
uint64_t umem_data_recall(struct umem *u, uint64_t off, void *buf, uint64_t bytes, bool *ret_filled);
/** Inside a transaction: a root object of @bytes with the old one's contents first, zeroed behind. The old one is freed. */
int  umem_root_grow(struct umem *u, uint32_t bytes) MUST_CHECK;
/** Run when the transaction is durable (0) or aborted (error); for DRAM state beside the heap. */
int  umem_tx_on_end(struct umem *u, void (*fn)(void *arg, int rc), void *arg) MUST_CHECK;
void umem_tx_abort(struct umem *u);
/** Commit and wait until durable. -DER_IO: the log failed; the heap refuses further transactions. */
MAY_YIELD int umem_tx_commit(struct umem *u) MUST_CHECK;
/** Commit; durable once umem_wait_durable(*ret_seq) returned 0. May wait for log space. */
MAY_YIELD int umem_tx_commit_async(struct umem *u, uint64_t *ret_seq) MUST_CHECK;
MAY_YIELD int umem_wait_durable(struct umem *u, uint64_t seq) MUST_CHECK;
/** Until the batch with @seq was written, or has failed, without hastening it: it goes with the next commit that is waited for, or
 *  after some milliseconds. */
MAY_YIELD void umem_await_batch(struct umem *u, uint64_t seq);
uint64_t umem_last_seq(const struct umem *u);
/** Transactions up to it are durable, and opening will never look at the data they noted or carried again. */
uint64_t umem_proven_seq(const struct umem *u);
/** Wait for that; hastens it. */
MAY_YIELD int umem_wait_proven(struct umem *u, uint64_t seq) MUST_CHECK;

/* ---- checkpoint ---- */
/** Write dirty pages, trim the log. Runs by itself too: when the log passes its threshold or the interval ends. */
MAY_YIELD int umem_checkpoint(struct umem *u) MUST_CHECK;
void umem_set_checkpoint(struct umem *u, uint32_t interval_s, uint32_t log_pct); /**< 0, 0: only when the log is nearly full */

/** Zeroed: at the beginning. */
struct umem_scrub {
	uint32_t phase, at; /**< umem_scrub.c */
	bool     ended;
	uint64_t checked_bytes;
	uint64_t bad_nr; /**< pages that are not what was written: they are written anew if memory or parity has them */
};
/** Verifies and repairs about @bytes more of the meta blob. NOMEM, IO */
MAY_YIELD int umem_scrub(struct umem *u, struct umem_scrub *scrub, uint64_t bytes) MUST_CHECK;

/** Free bytes of the heap, and whether @bytes are free in one piece. Cheap. */
uint64_t umem_free_bytes(const struct umem *u);
bool     umem_has_span(const struct umem *u, uint64_t bytes);
/** The free bytes that are not kept for allocations of some size. */
uint64_t umem_unclaimed_bytes(const struct umem *u);
uint64_t umem_heap_size(const struct umem *u);
struct umem_stat {
	uint64_t heap_bytes, used_bytes, free_bytes, largest_free_bytes;
	uint64_t log_bytes, log_used_bytes, tx_nr, log_write_nr, log_written_bytes, checkpoint_nr, replayed_tx_nr;
	uint64_t replay_rate; /**< bytes of log a second, as the last replay was, or supposed */
	uint64_t repaired_nr; /**< damaged pages and blocks that the heap has restored by itself */
	uint64_t replay_bytes; /**< of log that start a checkpoint */
};
void umem_stat(const struct umem *u, struct umem_stat *stat);
/** Check the invariants of allocator, log and checkpointer, between transactions; -DER_DF_INVAL with a log line. */
int  umem_check(struct umem *u) MUST_CHECK;
