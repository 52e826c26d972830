/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * One page of the multipart uploads of a bucket, in the order of their keys and then of their IDs. The IDs are nearly in that
 * order (s3_upload_id.h), so a page reads little more than it returns. It also reads all uploads that an earlier release has begun,
 * and all whose keys share their stem with a key at one of its ends. Its memory depends only on the size of the page.
 */
#pragma once

#include "s3/s3_list.h"

struct s3_upload_row {
	char   *key;  /**< or a common prefix */
	char   *id;   /**< "" for a common prefix */
	json_t *meta; /**< as in struct s3_upload */
};

struct s3_upload_page {
	struct s3_upload_row *rows;
	uint32_t              nr;
	bool                  more;
};

/**
 * Returns 0 or an errno. In both cases, the caller frees the page with s3_upload_page_fini().
 * @param after_id  the page also has the uploads of the key args->after that have greater IDs; "": it has none of them
 */
int  s3_upload_page_read(struct s3_bucket *b, const struct s3_list_args *args, const char *after_id,
			 struct s3_upload_page *ret_page) MUST_CHECK;
void s3_upload_page_fini(struct s3_upload_page *page);
