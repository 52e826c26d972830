/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Deleting a bucket without destroying data. The gateway opens the container exclusively, so that no mount, program or other
 * gateway can write to it, and only then decides that it is empty.
 */
#pragma once

#include "s3/s3_bucket.h"

/**
 * Destroy the container of @b, which the caller gives up. It waits some seconds for other users to close the container.
 * Errors, with the reason in @why: BUCKET_NOT_EMPTY | INVALID_BUCKET_STATE it is in use | NO_SUCH_BUCKET | INTERNAL
 */
enum s3_code s3_bucket_destroy(struct s3_pool *p, struct s3_bucket *b, char *why, size_t why_bytes);
