/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Changes of a bucket that need its container to be closed by all other clients: deleting it, and enabling object lock. */
#pragma once

#include "s3/s3_bucket.h"

/** Works on the container with the UUID @id, which is open exclusively as @coh. Returns 0 or an errno. */
typedef int (*s3_alone_fn_t)(daos_handle_t poh, const char *id, daos_handle_t coh, void *arg);

/**
 * Releases the caller's reference to @b, waits until no other client or request uses the bucket, and returns the result of @fn.
 * EBUSY: the bucket was still in use after some seconds
 */
int s3_bucket_run_alone(struct s3_pool *p, struct s3_bucket *b, s3_alone_fn_t fn, void *arg) MUST_CHECK;
