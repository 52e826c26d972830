/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Recovery of the files that interrupted requests leave in S3_HIDDEN/new. Such a file is an incomplete upload, unless a gateway
 * of an earlier release has left it. That replaced a version in two steps, between which the older version was in that directory.
 */
#pragma once

#include "s3/s3_bucket.h"

/** Move each displaced version to the versions of its key. This is safe while requests run. Returns 0 or the first errno. */
int s3_recover_versions(struct s3_bucket *b);
/** The same, and remove incomplete uploads that last changed before @before, ended uploads, and dead files.
 *  @config is the bucket's. */
void s3_recover_and_clean(struct s3_bucket *b, const json_t *config, time_t before);
