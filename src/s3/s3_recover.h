/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Recovery of the files that interrupted requests leave in S3_HIDDEN/new. Such a file is either an incomplete upload, or an
 * older version that a PUT has displaced from its key and not yet moved to the other versions (s3_version.h).
 */
#pragma once

#include "s3/s3_bucket.h"

/** Move each displaced version to the versions of its key. This is safe while requests run. Returns 0 or the first errno. */
int s3_recover_versions(struct s3_bucket *b);
/** The same, and remove incomplete uploads that last changed before @before. @config is the bucket's. */
void s3_recover_and_clean(struct s3_bucket *b, const json_t *config, time_t before);
