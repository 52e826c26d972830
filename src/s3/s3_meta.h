/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What requests say of an object beside its bytes, and how answers say it again. */
#pragma once

#include "s3/s3_request.h"

/** Headers, user metadata and tags of a request that stores an object; json_decref(). */
enum s3_code s3_meta_read(struct s3_req *r, json_t **ret_meta);
/** The same as headers of the answer, with ETag, size's kin and times. */
void s3_meta_write(struct s3_req *r, const struct s3_object *obj);
/** Is @etag, or "*", in a list of them? */
bool s3_meta_has_etag(const char *list, const char *etag);
/** If-Match and its like. NOT_MODIFIED | PRECONDITION_FAILED. @prefix "" or "x-amz-copy-source-" */
enum s3_code s3_meta_conditions(struct s3_req *r, const char *prefix, const struct s3_object *obj);

/** "a=b&c=d", as headers have tags. */
enum s3_code s3_tags_from_header(struct s3_req *r, const char *text, json_t **ret_tags);
/** A document Tagging: an object of up to @max tags. */
enum s3_code s3_tags_from_xml(struct s3_req *r, uint32_t max, json_t **ret_tags);
void         s3_tags_to_xml(struct s3_req *r, const json_t *tags);
