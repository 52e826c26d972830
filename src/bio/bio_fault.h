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
 * A request that the device leaves unanswered for @seconds makes it faulty. 0, the default: no limit. Time in which the
 * process is stopped does not count. With a limit, the thread of an xstream never waits for the device in the kernel.
 */
void bio_dev_set_time_limit(struct bio_dev *dev, uint32_t seconds);
/** The requests that the device has completed since it was opened, and their total time. Zero without a time limit. */
struct bio_latency {
	uint64_t request_nr, sum_ns;
};
struct bio_latency bio_dev_latency(const struct bio_dev *dev);
/**
 * A request ends only when the kernel returns it, because the kernel may use its buffers until then. If the device is faulty
 * and a request of @blob is stuck, @fn is called once, so that the owner can fail whatever waits behind that request.
 * It runs on the scheduler and must not yield. NULL removes it.
 */
void bio_blob_set_stuck_fn(struct bio_blob *blob, void (*fn)(void *arg, const struct bio_blob *blob), void *arg);

/** Makes a faulty device without space or blobs, which stands for the disk @attr->uuid. Errors: NOMEM */
int bio_dev_open_absent(const struct bio_dev_attr *attr, const unsigned char owner[16], struct bio_dev **ret_dev) MUST_CHECK;
/** Tests a device with a time limit, which may be idle. One thread calls this every @period_s. It does not block. */
void bio_dev_patrol(struct bio_dev *dev, uint32_t period_s);
/** Does the kernel keep a request that bio_dev_abandon() cannot end? A read may still fill its buffer at any time. */
bool bio_dev_is_pinned(const struct bio_dev *dev);
/** Gives up the content of a faulty device. Its stuck writes and flushes fail, and may later write any bytes. */
void bio_dev_abandon(struct bio_dev *dev);
