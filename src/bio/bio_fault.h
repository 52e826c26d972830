/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Why a device becomes faulty, and the limits that decide it. Set the limits before the first request. */
#pragma once

#include "bio/bio.h"

enum bio_fault {
	BIO_FAULT_NONE,
	/* After these two, the device still serves reads: a pool without redundancy has its only copy there. */
	BIO_FAULT_WRITE, /**< a write or a flush failed */
	BIO_FAULT_FULL,  /**< the same, because the file system or the thin volume under the device is full */
	/* After these, it refuses every request. */
	BIO_FAULT_ASKED,   /**< bio_dev_set_faulty() */
	BIO_FAULT_ERRORS,  /**< bio_dev_set_err_limit() */
	BIO_FAULT_CSUMS,   /**< bio_dev_set_csum_limit() */
	BIO_FAULT_HUNG,    /**< bio_dev_set_time_limit() */
	BIO_FAULT_DELETED, /**< its file has no name any more; as an exception, it still serves reads */
	BIO_FAULT_DEAD,    /**< it has lost its capacity, or neither of its superblocks can be read */
	BIO_FAULT_ABSENT,  /**< bio_dev_open_absent() */
	BIO_FAULT_BLANK,   /**< its superblocks and blob tables were erased; it still serves reads, which have checksums */
};

enum bio_fault bio_dev_fault(const struct bio_dev *dev);
/** The cause for a message, such as "a write failed". */
const char    *bio_fault_text(enum bio_fault fault);

/** The first write or flush that fails makes the device faulty. By default it only counts towards the error limit. */
void bio_dev_forbid_write_errors(struct bio_dev *dev);
/**
 * A failed read of @blob does not count towards the error limit if @fn knows of damage in its blocks. Otherwise the retries of one
 * bad sector would make the device faulty. @fn runs where the request completes, and must not yield.
 */
void bio_blob_set_known_damage_fn(struct bio_blob *blob, bool (*fn)(void *arg, uint64_t blk_off, uint64_t blk_nr), void *arg);
/**
 * A request that the device leaves unanswered for @seconds makes it faulty. 0, the default: no limit. Time in which the
 * process is stopped does not count. With a limit, the thread of an xstream never waits for the device in the kernel.
 * Such a request fails with NVME_IO. If its memory is from bio_buf_get() or bio_mem_alloc(), the owner may then only release it.
 */
void bio_dev_set_time_limit(struct bio_dev *dev, uint32_t seconds);
/** The requests that the device has completed since it was opened, and their total time. Zero without a time limit. */
struct bio_latency {
	uint64_t request_nr, sum_ns;
};
struct bio_latency bio_dev_latency(const struct bio_dev *dev);

/** Makes a faulty device without space or blobs, which stands for the disk @attr->uuid. Errors: NOMEM */
int bio_dev_open_absent(const struct bio_dev_attr *attr, const unsigned char owner[16], struct bio_dev **ret_dev) MUST_CHECK;
/** Tests a device with a time limit, which may be idle. One thread calls this every @period_s. It does not block. */
void bio_dev_patrol(struct bio_dev *dev, uint32_t period_s);
/** Does its content end with the process? */
bool bio_dev_is_volatile(const struct bio_dev *dev);
/** Does a whole thread wait for the device at present, as in bio_read_now()? */
bool bio_dev_blocks_a_thread(const struct bio_dev *dev);
/** Is no request of the context in flight? On its xstream. */
bool bio_ctx_is_idle(const struct bio_ctx *ctx);
/** May a request that hangs keep the disk locked after bio_dev_close(), and even after the end of the process? */
bool bio_dev_may_stay_locked(const struct bio_dev *dev);
/** Hides a closed blob of a faulty device. It may be there again when the device is next opened. Blocks. */
void bio_blob_forget(struct bio_dev *dev, const struct bio_blob_id *id);
