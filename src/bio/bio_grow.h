/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Larger devices and blobs. All functions block, and the blobs that they change must be closed.
 *
 * A *successor* replaces a blob atomically, on the same device or on another one. Its role carries one of two flags:
 *
 *     BIO_ROLE_UNFINISHED ── bio_blob_set_role() ──▶ BIO_ROLE_FINISHED ── bio_successors_settle() ──▶ the blob itself
 *
 * The first arrow is the commit point. After a crash, bio_successors_settle() must run before any blob is opened.
 */
#pragma once

#include "bio/bio.h"

#define BIO_ROLE_UNFINISHED 0x100U
#define BIO_ROLE_FINISHED   0x200U

/**
 * Lets the device use @bytes, as bio_dev_attr.size_bytes gives them, if that is more than now. No blob is open.
 * Errors: NOSPACE | IO
 */
int bio_dev_enlarge(struct bio_dev *dev, uint64_t bytes) MUST_CHECK;
/** Returns 0 if the device has no such blob. Does not block. */
uint64_t bio_blob_size(struct bio_dev *dev, const struct bio_blob_id *id);
/** Makes the blob at least @bytes long. The new part has any content. Errors: NONEXIST | NOSPACE | IO */
int bio_blob_extend(struct bio_dev *dev, const struct bio_blob_id *id, uint64_t bytes) MUST_CHECK;
/** Errors: NONEXIST | EXIST | IO */
int bio_blob_set_role(struct bio_dev *dev, const struct bio_blob_id *id, uint32_t role) MUST_CHECK;
/** Destroys the unfinished successors, and lets the finished ones replace their blobs. After an error, no blob may be written. */
int bio_successors_settle(struct bio_dev *const *devs, uint32_t dev_nr) MUST_CHECK;
/**
 * The same for an engine that may run without some of its disks. A blob that still exists wins, because it may have been written
 * while its successor was away. Without @has_all, no successor is promoted, because its blob may be on an absent disk.
 */
int bio_successors_recover(struct bio_dev *const *devs, uint32_t dev_nr, bool has_all) MUST_CHECK;
