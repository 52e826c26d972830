/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reports what a request has changed to the webhooks that the bucket's notification rules name. Call these after the commit. */
#pragma once

#include "s3/s3_request.h"

/** The request has stored the object r->key. @etag is without quotes. @version is NULL or "" in a bucket without versions. */
void s3_notify_created(struct s3_req *r, const char *etag, uint64_t size, const char *version);
/** The request has deleted @key or its @version, or with @marker has created the delete marker @version. */
void s3_notify_removed(struct s3_req *r, const char *key, const char *version, bool marker);
/** Call it after each operation that succeeded. It reports changes of tags and ACLs. */
void s3_notify_described(struct s3_req *r);
