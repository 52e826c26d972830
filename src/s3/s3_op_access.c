/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Operations on ACLs, on the public access block and on the ownership setting. s3_permit.c applies them. */
#include <string.h>

#include "s3/s3_acl.h"
#include "s3/s3_store.h"

#define XMLNS    " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\""

/* ---- ACLs ---- */

/** @holder is the configuration of the bucket or the metadata of the object. */
static enum s3_code
write_acl(struct s3_req *r, const json_t *holder)
{
	const char *owner = json_string_value(json_object_get(r->config, "owner"));
	bool        in_effect = !s3_acl_is_disabled(r->config) && !s3_acl_blocks(r->config, "IgnorePublicAcls");

	s3_text_str(&r->out, S3_XML_HEAD);
	s3_acl_write(&r->out, in_effect ? json_string_value(json_object_get(holder, "acl")) : NULL,
		     owner == NULL ? r->user.name : owner);
	return S3_OK;
}

static enum s3_code
get_bucket_acl(struct s3_req *r)
{
	return write_acl(r, r->config);
}

static enum s3_code
get_object_acl(struct s3_req *r)
{
	struct s3_object obj;
	enum s3_code     code = s3_store_open(r, &obj);

	if (code != S3_OK)
		return code;
	code = write_acl(r, obj.meta);
	s3_object_close(&obj);
	return code;
}

/** What to store for the request's ACL; NULL: it is private. s3_permit_body() has turned a body with grants into x-amz-acl. */
static enum s3_code
read_acl(struct s3_req *r, json_t **ret_value)
{
	const char  *acl = s3_header(r, "x-amz-acl");
	enum s3_code code = s3_permit_acl(r, r->config, acl);

	*ret_value = NULL;
	if (code != S3_OK || !s3_acl_is_public(acl))
		return code;
	*ret_value = json_string(acl);
	return *ret_value == NULL ? S3_INTERNAL : S3_OK;
}

static enum s3_code
put_bucket_acl(struct s3_req *r)
{
	json_t      *value;
	enum s3_code code = read_acl(r, &value);

	return code != S3_OK ? code : s3_bucket_configure(&r->gw->pool, r->b, "acl", value);
}

static enum s3_code
replace_acl(void *value, struct s3_object *obj)
{
	json_object_del(obj->meta, "acl");
	return value == NULL || json_object_set(obj->meta, "acl", value) == 0 ? S3_OK : S3_INTERNAL;
}

static enum s3_code
put_object_acl(struct s3_req *r)
{
	json_t      *value;
	enum s3_code code = read_acl(r, &value);

	if (code == S3_OK)
		code = s3_store_edit(r, replace_acl, value);
	json_decref(value);
	return code;
}

/* ---- the public access block ---- */

static const char *const block_settings[] = {"BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"};

static enum s3_code
get_access_block(struct s3_req *r)
{
	if (json_object_get(r->config, "public_access_block") == NULL)
		return S3_NO_SUCH_ACCESS_BLOCK;
	s3_text_str(&r->out, S3_XML_HEAD "<PublicAccessBlockConfiguration" XMLNS ">");
	for (size_t i = 0; i < ARRAY_NR(block_settings); i++)
		s3_text_tag(&r->out, block_settings[i], s3_acl_blocks(r->config, block_settings[i]) ? "true" : "false");
	s3_text_str(&r->out, "</PublicAccessBlockConfiguration>\n");
	return S3_OK;
}

static enum s3_code
put_access_block(struct s3_req *r)
{
	static const struct s3_xml_shape shapes[] = {
		{"PublicAccessBlockConfiguration", "BlockPublicAcls IgnorePublicAcls BlockPublicPolicy RestrictPublicBuckets"},
		{0},
	};
	struct s3_xml *doc;
	json_t        *block = json_object();
	enum s3_code   code = s3_body_document(r, shapes, &doc);

	for (const struct s3_xml *x = doc == NULL ? NULL : doc->first; code == S3_OK && x != NULL; x = x->next) {
		if (!s3_words_have("true TRUE false FALSE", x->text))
			code = s3_fail(r, S3_MALFORMED_XML, "%s must be true or false", x->name);
		else if (json_object_set_new(block, x->name, json_boolean(s3_words_have("true TRUE", x->text))) != 0)
			code = S3_INTERNAL;
	}
	s3_xml_free(doc);
	if (code == S3_OK)
		return s3_bucket_configure(&r->gw->pool, r->b, "public_access_block", block);
	json_decref(block);
	return code;
}

static enum s3_code
delete_access_block(struct s3_req *r)
{
	r->status = MHD_HTTP_NO_CONTENT;
	return s3_bucket_configure(&r->gw->pool, r->b, "public_access_block", NULL);
}

/* ---- ownership ---- */

static enum s3_code
get_ownership(struct s3_req *r)
{
	const char *ownership = json_string_value(json_object_get(r->config, "ownership"));

	if (ownership == NULL)
		return S3_NO_SUCH_OWNERSHIP;
	s3_text_str(&r->out, S3_XML_HEAD "<OwnershipControls" XMLNS "><Rule>");
	s3_text_tag(&r->out, "ObjectOwnership", ownership);
	s3_text_str(&r->out, "</Rule></OwnershipControls>\n");
	return S3_OK;
}

static enum s3_code
check_ownership(struct s3_req *r, const char *ownership, const char *bucket_acl)
{
	if (strcmp(ownership, "ObjectWriter") == 0)
		return s3_fail(r, S3_NOT_IMPLEMENTED,
			       "The owner of a bucket owns all of its objects: use BucketOwnerPreferred, which also allows ACLs");
	if (!s3_words_have("BucketOwnerEnforced BucketOwnerPreferred", ownership))
		return s3_fail(r, S3_MALFORMED_XML, "ObjectOwnership must be BucketOwnerEnforced or BucketOwnerPreferred");
	return strcmp(ownership, "BucketOwnerEnforced") == 0 && s3_acl_is_public(bucket_acl) ? S3_ACL_WITH_OWNERSHIP : S3_OK;
}

static enum s3_code
put_ownership(struct s3_req *r)
{
	static const struct s3_xml_shape shapes[] = {
		{"OwnershipControls", "Rule"},
		{"Rule", "ObjectOwnership"},
		{0},
	};
	struct s3_xml *doc;
	enum s3_code   code = s3_body_document(r, shapes, &doc);
	const char    *ownership = s3_xml_text(s3_xml_child(doc, "Rule"), "ObjectOwnership");

	if (code == S3_OK)
		code = check_ownership(r, ownership, json_string_value(json_object_get(r->config, "acl")));
	if (code == S3_OK)
		code = s3_bucket_configure(&r->gw->pool, r->b, "ownership", json_string(ownership));
	s3_xml_free(doc);
	return code;
}

static enum s3_code
delete_ownership(struct s3_req *r)
{
	r->status = MHD_HTTP_NO_CONTENT;
	return s3_bucket_configure(&r->gw->pool, r->b, "ownership", NULL);
}

/* ---- a new bucket ---- */

/** NULL: the request has none. */
static const char *
new_ownership(const struct s3_req *r)
{
	const char *ownership = s3_header(r, "x-amz-object-ownership");

	return ownership == NULL || ownership[0] == '\0' ? NULL : ownership;
}

enum s3_code
s3_access_check_new(struct s3_req *r)
{
	const struct s3_resource on = {.bucket = r->bucket, .key = ""};
	const char              *acl = s3_header(r, "x-amz-acl");
	enum s3_code             code = new_ownership(r) == NULL ? S3_OK : check_ownership(r, new_ownership(r), acl);

	return code == S3_OK && s3_acl_is_public(acl) ? s3_permit(r, "s3:PutBucketAcl", &on) : code;
}

enum s3_code
s3_access_set_new(struct s3_req *r)
{
	const char       *acl = s3_header(r, "x-amz-acl");
	struct s3_bucket *b;
	enum s3_code      code;

	if (new_ownership(r) == NULL && !s3_acl_is_public(acl))
		return S3_OK;
	code = s3_bucket_get(&r->gw->pool, r->bucket, &b);
	if (code != S3_OK)
		return code;
	if (new_ownership(r) != NULL)
		code = s3_bucket_configure(&r->gw->pool, b, "ownership", json_string(new_ownership(r)));
	if (code == S3_OK && s3_acl_is_public(acl))
		code = s3_bucket_configure(&r->gw->pool, b, "acl", json_string(acl));
	s3_bucket_put(&r->gw->pool, b);
	return code == S3_OK ? S3_OK : s3_fail(r, code, "The bucket was created, but its ACL or ownership setting was not stored");
}

const struct s3_op s3_access_ops[] = {
	{"GET", S3_BUCKET, "acl", "s3:GetBucketAcl", S3_NO_BODY, get_bucket_acl},
	{"PUT", S3_BUCKET, "acl", "s3:PutBucketAcl", S3_DOCUMENT, put_bucket_acl},
	{"GET", S3_OBJECT, "acl", "s3:GetObjectAcl", S3_NO_BODY, get_object_acl, .takes = {"versionId"}},
	{"PUT", S3_OBJECT, "acl", "s3:PutObjectAcl", S3_DOCUMENT, put_object_acl, .takes = {"versionId"}},
	{"GET", S3_BUCKET, "publicAccessBlock", "s3:GetBucketPublicAccessBlock", S3_NO_BODY, get_access_block},
	{"PUT", S3_BUCKET, "publicAccessBlock", "s3:PutBucketPublicAccessBlock", S3_DOCUMENT, put_access_block},
	{"DELETE", S3_BUCKET, "publicAccessBlock", "s3:PutBucketPublicAccessBlock", S3_NO_BODY, delete_access_block},
	{"GET", S3_BUCKET, "ownershipControls", "s3:GetBucketOwnershipControls", S3_NO_BODY, get_ownership},
	{"PUT", S3_BUCKET, "ownershipControls", "s3:PutBucketOwnershipControls", S3_DOCUMENT, put_ownership},
	{"DELETE", S3_BUCKET, "ownershipControls", "s3:PutBucketOwnershipControls", S3_NO_BODY, delete_ownership},
	{0},
};
