/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The response headers that say when the lifecycle rules of a bucket will remove an object or an unfinished upload. */
#pragma once

#include "s3/s3_request.h"

/** Sets x-amz-expiration if a rule expires the current version of r->key, which has @meta and @size, and was stored at @stored. */
void s3_expiry_report(struct s3_req *r, const json_t *meta, uint64_t size, time_t stored);
/** The same for an object that is open. It does not read the directories of the key, whose move can postpone the expiry. */
void s3_expiry_report_stored(struct s3_req *r, const struct s3_object *obj);
/** Sets x-amz-abort-date and x-amz-abort-rule-id if a rule aborts an upload of r->key that began at @began. */
void s3_expiry_report_abort(struct s3_req *r, time_t began);
