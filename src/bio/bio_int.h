/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** bio as its own files see it. */
#pragma once

#include <liburing.h>
#include "base/list.h"
#include "bio/bio.h"
#include "bio/bio_df.h"
#include "bio/bio_fault.h"
#include "bio/bio_ram.h"
#include "ult/ult.h"

/* ---- devices ---- */

struct bio_dev {
	char               *name;
	enum bio_kind       kind;
	int                 fd;       /**< -1: RAM */
	int                   watch_fd; /**< bio_dev_writeback_err(), as the next two; -1: RAM, or direct I/O */
	int                   writeback_err;
	pthread_mutex_t       watch_lock;
	bool                  may_block; /**< its file system can wait in io_uring_enter(): kernel threads have to submit */
	struct bio_ram     *ram;
	bool                ram_owned;
	unsigned char       uuid[16], system_uuid[16];
	uint64_t            size_bytes;
	uint32_t            cluster_nr;
	uint32_t            roles;
	pthread_mutex_t     change_lock; /**< one change of the table at a time; held over I/O, by helper threads */
	pthread_mutex_t     table_lock;  /**< of what is below; never held over I/O */
	struct bio_table_df *table;
	uint32_t            table_copy;  /**< where the present table lies; the other one is written first */
	uint32_t            open_nr;     /**< blobs open */
	struct bio_dev_health health;    /**< added to by any xstream */
	struct bio_latency    latency;   /**< likewise */
	uint64_t            err_limit;   /**< 0: none */
	uint64_t            csum_limit;  /**< 0: none */
	uint32_t              time_limit_s; /**< 0: none */
	bool                  write_errors_forbidden;
	enum bio_fault        fault;  /**< atomic */
	void (*faulty_fn)(void *arg); /**< NULL: nobody wants to know */
	void *faulty_arg;

	struct timed_call *patrol; /**< bio_timeout.c, as the rest; NULL: none is in flight */
	uint32_t           patrol_age_s;
	uint32_t           blocked_nr; /**< atomic; the threads that wait for it */
	bool               has_hung;   /**< atomic; the kernel may still carry out a request that has been abandoned */
};

/** Blocking I/O on the device, for superblock and table. Memory and offsets are block aligned. */
int bio_dev_pread(struct bio_dev *dev, uint64_t off, void *buf, size_t bytes) MUST_CHECK;
int bio_dev_pwrite(struct bio_dev *dev, uint64_t off, const void *buf, size_t bytes) MUST_CHECK;
int bio_dev_sync(struct bio_dev *dev) MUST_CHECK;
/** Call this after each flush that has succeeded. An errno: the kernel has dropped a write since the opening. It does not block. */
int bio_dev_writeback_err(struct bio_dev *dev) MUST_CHECK;
/** errno of an I/O to a DER code: NOSPACE, NOMEM, NVME_IO for a device that hangs, else IO. */
int bio_errno2der(int err);

/** Superblock and blob table (bio_super.c, bio_table.c). */
int  bio_super_read(struct bio_dev *dev) MUST_CHECK;
int  bio_super_write(struct bio_dev *dev, uint32_t roles) MUST_CHECK;
/** Records the larger size @bytes. After an error, the open device keeps its old size. */
int  bio_super_resize(struct bio_dev *dev, uint64_t bytes) MUST_CHECK;
/** Gives the device of an earlier release its signature. */
int bio_super_label(struct bio_dev *dev) MUST_CHECK;
/** The copy that is not as good as the other is written anew. */
int  bio_super_heal(struct bio_dev *dev, unsigned *nr) MUST_CHECK;
int  bio_table_heal(struct bio_dev *dev, unsigned *nr) MUST_CHECK;
int  bio_table_read(struct bio_dev *dev) MUST_CHECK;
int  bio_table_format(struct bio_dev *dev) MUST_CHECK;
/** Index of the blob's entry or -1; table_lock is held. */
int  bio_table_find(const struct bio_table_df *table, const struct bio_blob_id *id);

/* ---- I/O ---- */

struct bio_blob {
	struct bio_ctx     *ctx;
	struct bio_dev     *dev;
	char               *name;
	uint64_t            bytes;
	struct bio_entry_df entry;
	uint64_t            cached_nr;                            /**< blocks of it that the context's cache has */
	bool (*known_damage_fn)(void *arg, uint64_t blk_off, uint64_t blk_nr); /**< NULL: each failed read counts */
	void *known_damage_arg;
};

enum bio_op { BIO_OP_READ, BIO_OP_WRITE, BIO_OP_FLUSH };

/** A piece of a request that is contiguous on the device. */
struct bio_seg {
	struct bio_io *io;
	struct iovec  *iov;
	int            iov_nr;
	uint64_t       dev_off;
	uint64_t       left_bytes; /**< 0: done */
};

#define BIO_IO_IOV_NR 8
#define BIO_IO_SEG_NR 2

struct bio_io {
	d_list_t       link; /**< on the context's free, backlog or done list */
	struct bio_ctx *ctx;
	struct bio_blob   *blob; /**< NULL: the request was abandoned, and only the kernel still has it */
	enum bio_op    op;
	bool           flush;    /**< a flush is still to be done */
	bool           flushes;  /**< one was asked for */
	uint64_t           off, bytes;
	uint32_t       pending;  /**< completions outstanding */
	uint32_t       retry_nr;
	d_list_t           timed_link; /**< on the context's timed_ios or abandoned, if the device has a time limit */
	uint64_t         start_ns;   /**< likewise */
	uint32_t         age_s;      /**< since the device last answered it */
	bool             on_thread;  /**< atomic; a helper thread is doing it */
	int                thread_err; /**< the errno of that thread */
	struct bio_bounce *bounce;     /**< bio_abandon.c, as the next; NULL: the kernel gets the caller's memory */
	struct iovec       span;       /**< spans that memory, if the device has a time limit */
	int            rc;
	bio_cb_t       cb;
	void          *arg;
	struct bio_seg *segs;
	uint32_t       seg_nr;
	struct iovec  *iov;
	struct bio_seg seg_inline[BIO_IO_SEG_NR];
	struct iovec   iov_inline[BIO_IO_IOV_NR + BIO_IO_SEG_NR];
};

struct bio_buf_class {
	void *head; /**< free buffers, chained by their first word */
};
#define BIO_BUF_CLASS_NR 20 /**< 4 KiB << class */

/** What the ring knows beforehand: bio_reg.c. */
#define BIO_REG_FILE_NR 16u
#define BIO_REG_MEM_NR  256u
struct bio_reg_file {
	const struct bio_dev *dev; /**< NULL: free */
	uint32_t              refs;
};
struct bio_reg_mem {
	const char *start;
	size_t      bytes;
	uint32_t    slot;
};
struct bio_reg {
	bool                files_on, mem_on;
	bool                refused; /**< a limit: not tried again before something was given back */
	struct bio_reg_file files[BIO_REG_FILE_NR];
	struct bio_reg_mem  mem[BIO_REG_MEM_NR]; /**< by address */
	uint32_t            mem_nr;
	uint64_t            mem_bytes;
	uint16_t            free_slots[BIO_REG_MEM_NR];
	uint32_t            free_slot_nr;
	uint64_t            file_io_nr, mem_io_nr; /**< submissions that made use of it */
};

#define BIO_SMALL_NR 1021u /**< a prime, because buffers lie at regular distances */

struct bio_ctx {
	struct io_uring      ring;
	bool                 has_ring;
	int                  refusal; /**< errno of the kernel that gave none; 0 */
	struct bio_reg       reg;
	uint32_t             unsubmitted;
	uint32_t             in_flight;   /**< requests */
	uint64_t             io_bytes_max; /**< one submission's limit; tests make it small */
	struct ult_poller    poller;
	struct bio_io       *alone;     /**< this thread writes it itself: bio_alone.c */
	uint32_t             hold_nr;   /**< so many go to the ring first */
	uint32_t             lateness;  /**< how often such writes kept requests waiting, lately */
	uint64_t             alone_nr;  /**< requests that it wrote */
	d_list_t             timed_ios; /**< bio_timeout.c, as the next three */
	struct ult_timer     tick;
	uint64_t             tick_ns; /**< a second; tests make it shorter */
	bool                 ticking;
	d_list_t             abandoned; /**< bio_abandon.c, as the next */
	d_list_t             quarantine;
	bool                 has_abandoned; /**< ever; memory may then have stayed allocated */
	struct bio_threads  *threads;       /**< NULL: there is a ring */
	d_list_t             free_ios;
	d_list_t             backlog; /**< waiting for a submission entry */
	d_list_t             done;    /**< RAM: to be completed by the poller */
	struct bio_buf_class bufs[BIO_BUF_CLASS_NR];
	size_t               buf_used, buf_cached, buf_limit;
	d_list_t             buf_waiters;
	const char          *small_blocks[BIO_SMALL_NR]; /**< bio_buf.c */
	d_list_t             huges; /**< bio_huge.c */
	struct bio_cache    *cache; /**< NULL: nothing was offered yet */
	uint64_t             cache_blk_max;
};

/** Buffers of a power of two of bytes, from this many on. */
#define BIO_HUGE_BYTES_MIN ((size_t)128 << 10)
void *bio_huge_alloc(struct bio_ctx *ctx, size_t bytes); /**< NULL: none */
void  bio_huge_free(struct bio_ctx *ctx, void *buf);
bool bio_huge_contains(const struct bio_ctx *ctx, const void *ptr, size_t bytes);
/** Is that memory known to lie in small buffers of bio_buf_get()? It can be false although it does. */
bool bio_buf_contains(const struct bio_ctx *ctx, const void *ptr, size_t bytes);
/** Let the ring know it, if that is possible, until bio_mem_free(). */
void bio_reg_mem_add(struct bio_ctx *ctx, void *mem, size_t bytes);

/** Make the device faulty. From any thread. */
void bio_dev_fail(struct bio_dev *dev, enum bio_fault fault);
bool bio_dev_refuses(const struct bio_dev *dev, enum bio_op op);
/** Count a request that failed with @rc, which may make the device faulty. Returns the error for the caller. */
int  bio_dev_note_error(struct bio_dev *dev, enum bio_op op, int rc) MUST_CHECK;
void bio_timeout_init(struct bio_ctx *ctx);
void bio_patrol_end(struct bio_dev *dev);
/** Watch a request of a device with a time limit, until it leaves timed_ios. */
void bio_timeout_start(struct bio_io *io);
/** The request is complete. It may or may not have been watched. */
void bio_timeout_end(struct bio_io *io);
/** Reads, writes or flushes, and blocks for at most the device's time limit. Returns an errno; ETIME: the device hangs. */
int bio_timeout_call(struct bio_dev *dev, enum bio_op op, uint64_t off, void *buf, size_t bytes) MUST_CHECK;
bool bio_dev_has_hung(const struct bio_dev *dev);

/** Makes sure that the request can be abandoned. It may replace *@iov and *@nr by a bounce buffer. Errors: NOMEM */
int bio_abandon_prepare(struct bio_io *io, const struct iovec **iov, int *nr) MUST_CHECK;
/** Copies what was read into a bounce buffer to the caller. */
void bio_bounce_deliver(const struct bio_io *io);
/** Fails a request that the kernel has. */
void bio_abandon(struct bio_io *io);
/** The kernel has returned such a request. */
void bio_abandon_end(struct bio_io *io);
typedef void (*bio_release_fn_t)(struct bio_ctx *ctx, void *mem, size_t bytes);
/** Calls @release as soon as no abandoned request uses that memory, which is usually at once. */
void bio_release_when_unused(struct bio_ctx *ctx, void *mem, size_t bytes, bio_release_fn_t release);

/** Switch copy on write off for a file that is about to be formatted, where the file system allows that. Empties the file. */
void bio_file_avoid_cow(const struct bio_dev *dev);
/** Note what the file system of an open device means for it, and warn of its risks. */
void bio_file_examine(struct bio_dev *dev);

/** Issue what is not done of the request, or complete it. */
void bio_io_advance(struct bio_io *io);
void bio_io_complete(struct bio_io *io);
/** Give it to the ring, or to those who wait for room there. */
void bio_io_issue(struct bio_io *io);
/** It failed; @err is an errno. */
void bio_io_error(struct bio_io *io, const char *what, int err);
/** True: it waits for bio_alone_run(). */
bool bio_alone_take(struct bio_io *io);
/** Write the one that waits, or give it to the ring after all. Returns how many were written. */
int  bio_alone_run(struct bio_ctx *ctx);
/** The ring. Errors of init: whatever io_uring_queue_init gave, as errno. */
int  bio_uring_init(struct bio_ctx *ctx) MUST_CHECK;
void bio_uring_fini(struct bio_ctx *ctx);
/** Queue all that is left of the request; false: no room now. */
bool bio_uring_issue(struct bio_io *io);
void bio_uring_submit(struct bio_ctx *ctx);
/** Submits, and blocks the thread until so many completions are there, or until the timeout. Needs IORING_FEAT_EXT_ARG. */
void bio_uring_wait(struct bio_ctx *ctx, uint32_t completion_nr, uint32_t timeout_ns);
int  bio_uring_poll(struct bio_ctx *ctx);
bool bio_uring_arm(struct bio_ctx *ctx);
/** A fresh ring. */
void bio_reg_init(struct bio_ctx *ctx);
/** A blob of the device was opened, closed. */
void bio_reg_file_get(struct bio_ctx *ctx, struct bio_dev *dev);
void bio_reg_file_put(struct bio_ctx *ctx, struct bio_dev *dev);
/** Index the ring has for it, or -1. */
int  bio_reg_file_find(struct bio_ctx *ctx, const struct bio_dev *dev);
int  bio_reg_mem_find(const struct bio_ctx *ctx, const void *ptr, size_t bytes);
/** Helper threads, where there is no ring. */
int bio_threads_init(struct bio_ctx *ctx) MUST_CHECK;
void bio_threads_fini(struct bio_ctx *ctx);
void bio_thread_issue(struct bio_io *io);
/** A request was abandoned, and keeps its thread. Another thread takes that one's place. */
void bio_thread_replace(struct bio_ctx *ctx);
int bio_threads_poll(struct bio_ctx *ctx);
/** Account @bytes done of a segment. */
void bio_seg_consume(struct bio_seg *seg, uint64_t bytes);

void bio_cache_blob_closes(struct bio_blob *blob);
void bio_cache_fini(struct bio_ctx *ctx);

void bio_buf_init(struct bio_ctx *ctx);
void bio_buf_fini(struct bio_ctx *ctx);

/** For tests: no ring, helper threads only. */
int  bio_ctx_create_threaded(struct bio_ctx **ret_ctx) MUST_CHECK;
/** For tests: no submission transfers more than @bytes, so that every longer one comes back short. */
void bio_ctx_limit_io(struct bio_ctx *ctx, uint64_t bytes);
