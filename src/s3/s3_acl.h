/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Canned ACLs, and the settings of a bucket that restrict them. The owner of a bucket owns all of its objects, so each canned ACL
 * either is private or opens the bucket or object to a group. It is stored by its name as the member "acl" of the bucket's
 * configuration or of the object's metadata; a private one is not stored. Pure.
 */
#pragma once

#include <jansson.h>

#include "s3/s3_error.h"
#include "s3/s3_text.h"
#include "s3/s3_xml.h"

#define S3_CANNED_ACLS "private public-read public-read-write authenticated-read bucket-owner-read bucket-owner-full-control"

/** Does the canned ACL give rights to anybody but the owner? @acl may be NULL. */
bool s3_acl_is_public(const char *acl);
/** Does the ACL of a bucket allow @action? */
bool s3_acl_bucket_allows(const char *acl, const char *action, bool is_signed);
/** Can the ACL of an object allow @action at all? */
bool s3_acl_covers_object(const char *action);
/** Does the ACL of an object allow these actions? */
bool s3_acl_object_allows(const char *acl, bool is_signed);

/** Is @setting, such as "BlockPublicAcls", on in the public access block of the bucket's configuration? */
bool s3_acl_blocks(const json_t *config, const char *setting);
/** Is the bucket's ownership setting BucketOwnerEnforced? */
bool s3_acl_is_disabled(const json_t *config);

/** Appends the document AccessControlPolicy. */
void s3_acl_write(struct s3_text *out, const char *acl, const char *owner);
/** The elements of that document. */
extern const struct s3_xml_shape s3_acl_shapes[];
/** The canned ACL that has the grants of @doc. NULL: there is none. */
const char *s3_acl_read(const struct s3_xml *doc, const char *owner);
