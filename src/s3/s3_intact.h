/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Objects whose file a mount has touched. The gateway serves such a file as it is, with two exceptions. The key of an encrypted
 * object would turn the new bytes into garbage. And a version ID stands for the bytes that were stored under it.
 */
#pragma once

#include "s3/s3_commit.h"
#include "s3/s3_request.h"

/**
 * Refuses these two if the file has other bytes. If only its time has changed, this reads the file to make sure, and then corrects
 * the stored metadata and @obj. INVALID_OBJECT_STATE
 * @param where  has the bucket and the key of @obj, and the version that the request names
 */
enum s3_code s3_intact_check(struct s3_req *r, struct s3_change where, struct s3_object *obj) MUST_CHECK;
/** Is it known without a request that @obj has the bytes that its version ID stands for? */
bool s3_intact_has_id(const struct s3_object *obj);
