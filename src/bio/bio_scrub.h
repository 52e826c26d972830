/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Scrubbing of what a device stores outside its blobs. */
#pragma once

#include "bio/bio.h"

struct bio_dev *bio_blob_dev(const struct bio_blob *blob);
/**
 * Reads both superblocks and both blob tables of a device in use, and rewrites the damaged ones from memory. If none of them is
 * left, the device becomes faulty instead, because it may have a new owner. It blocks: call it in ult_offload().
 * Errors: NVME_IO the device is faulty | NOMEM | IO
 */
int bio_dev_scrub(struct bio_dev *dev) MUST_CHECK;
