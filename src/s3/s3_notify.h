/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reports what a request changes to the webhooks that the bucket's notification rules name. One of the first three functions
 * attaches a notice to a change before its commit, and s3_notify_end() follows that commit.
 */
#pragma once

#include "s3/s3_commit.h"
#include "s3/s3_request.h"

struct s3_notice {
	struct s3_req *r;
	const char    *name; /**< of the event; NULL: the result of a deletion decides */
	const char    *etag;
	uint64_t       size;
	d_list_t       messages; /**< of the last try of the transaction */
};

/** @c stores an object. @etag is without quotes, and is borrowed. */
void s3_notify_creation(struct s3_notice *ret_notice, struct s3_req *r, struct s3_change *c, const char *etag, uint64_t size);
/** @c deletes an object or a version, or creates a delete marker. */
void s3_notify_deletion(struct s3_notice *ret_notice, struct s3_req *r, struct s3_change *c);
/** @c edits metadata. Only changes of tags and ACLs have events. */
void s3_notify_edit(struct s3_notice *ret_notice, struct s3_req *r, struct s3_change *c);
/** @param rc  the result of the commit */
void s3_notify_end(struct s3_notice *notice, int rc);
